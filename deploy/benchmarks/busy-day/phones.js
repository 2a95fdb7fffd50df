// Calls functions with the requests and retries of the Mini Program client (`client/js/src/functions.ts` and `transport.ts`), over
// a pool of plain sockets. The client itself would take more CPU time than the servers.
'use strict';

const { randomUUID } = require('node:crypto');
const net = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');
const tls = require('node:tls');
const { httpPost } = require('../load/generator');

/**
 * @typedef {{name: string, user: import('../load/shop').User, event: object}} Call
 * @typedef {{body?: Buffer, code?: string, message?: string, retryAfterS?: number, overload?: string[]}} Reply The body of a success, or the code of a failure.
 * @typedef {{socket: net.Socket, settle?: (reply: Reply) => void}} Connection
 * @typedef {{localAddress?: string, servername?: string, timeout?: number, rejectUnauthorized?: boolean, secureContext?: tls.SecureContext}} SocketOptions A context selects TLS.
 */

const CALL_TIMEOUT_MS = 60_000;
const ROUNDS = 3;
const FIRST_PAUSE_MS = 200;
const BUSY_RETRIES_MAX = 2;
const FIRST_BUSY_PAUSE_MS = 2000;
const RETRY_AFTER_S_MAX = 10;
const NO_WORKER = 'FUNCTION_EXCEED_RESOURCE_LIMIT';
const BUSY_CODES = [NO_WORKER, 'EXCEED_CONCURRENT_REQUEST_LIMIT'];
const NO_RESPONSE = 'no response';
const WITHHELD = 'withheld by the client';
const TRANSIENT_CODES = [
  NO_RESPONSE, 'SYS_ERR', 'SERVER_TIMEOUT', 'UNAVAILABLE', 'RESOURCE_NOT_INITIAL', 'RESOURCE_UNAVAILABLE', 'ACCESS_CHANGED', 'FUNCTION_STATUS_ABNORMAL',
];
/** Keeps the generator and the server below common limits on open files. Further requests wait for a connection. */
const CONNECTIONS_MAX = 8000;

const { length: responseLength } = httpPost('');
/** All sockets read into this buffer, which costs less than a stream. */
const READ_BUFFER = Buffer.alloc(65_536);

/**
 * @param {Buffer} response
 * @returns {Reply}
 */
function replyOf(response) {
  if (response.toString('latin1', 9, 12) === '200') return { body: response.subarray(response.indexOf('\r\n\r\n') + 4) };
  const text = response.toString();
  const [message, retryAfterS] = [text.slice(text.indexOf('\r\n\r\n') + 4), Number(/\r\nretry-after: (\d+)/.exec(text)?.[1])];
  return { code: /"code":"(\w+)"/.exec(message)?.[1] ?? `HTTP ${text.slice(9, 12)}`, message, retryAfterS, overload: /\r\nx-yunbase-overload: (\w+)=(\d+)/.exec(text)?.slice(1) };
}

/** The keep-alive connections to one address. */
class Pool {
  /** @type {Set<Connection>} */
  all = new Set();
  /** @type {Connection[]} */
  idle = [];
  /** @type {(() => void)[]} */
  waiting = [];
  isClosed = false;

  /**
   * @param {number} port
   * @param {SocketOptions} options
   */
  constructor(port, options) {
    this.options = { host: '127.0.0.1', port, timeout: CALL_TIMEOUT_MS, ...options };
  }

  /**
   * @param {Buffer | string} request
   * @returns {Promise<Reply>}
   */
  async send(request) {
    while (!this.idle.length && this.all.size >= CONNECTIONS_MAX) await new Promise((resolve) => this.waiting.push(() => resolve(undefined)));
    if (this.isClosed) return { code: NO_RESPONSE };
    const connection = this.idle.pop() ?? this.connect();
    return new Promise((resolve) => {
      connection.settle = resolve;
      connection.socket.write(request);
    });
  }

  connect() {
    const options = { ...this.options, onread: { buffer: READ_BUFFER, callback: (/** @type {number} */ bytes) => read(READ_BUFFER.subarray(0, bytes)) } };
    /** @type {net.Socket} */
    const socket = (options.secureContext ? tls.connect(options) : net.connect(options)).setNoDelay();
    /** @type {Connection} */
    const connection = { socket };
    /** @type {Buffer | undefined} */
    let received;
    let message = 'the connection was closed';
    /** @param {Reply} reply */
    const settle = (reply) => {
      connection.settle?.(reply);
      connection.settle = received = undefined;
      this.waiting.shift()?.();
    };
    /** @type {(data: Buffer) => true} */
    const read = (data) => {
      received = received ? Buffer.concat([received, data]) : Buffer.from(data);
      if (received.length < responseLength(received)) return true;
      const reply = replyOf(received);
      if (reply.code && received.includes('\r\nconnection: close\r\n')) socket.destroy();
      else this.idle.push(connection);
      settle(reply);
      return true;
    };
    socket.on('timeout', () => socket.destroy(new Error(`timed out after ${CALL_TIMEOUT_MS} ms`)));
    socket.on('error', (error) => (message = error.message)).on('close', () => {
      this.all.delete(connection);
      if (!connection.settle) this.idle = this.idle.filter((other) => other !== connection);
      settle({ code: NO_RESPONSE, message });
    });
    this.all.add(connection);
    return connection;
  }

  close() {
    this.isClosed = true;
    const all = [...this.all];
    this.all.clear();
    this.idle = [];
    for (const { socket } of all) socket.destroy();
    for (const wake of this.waiting.splice(0)) wake();
  }
}

class Phones {
  turn = 0;
  /** Includes retries. */
  requests = 0;
  /** @type {Map<string, number>} Until when a user's phone fails calls by itself, by address and by function, if for only one. */
  pauses = new Map();

  /**
   * @param {number[]} ports Calls are spread over them.
   * @param {SocketOptions & {retries?: boolean, remembers?: boolean}} options The client of release 0.6.0 remembers no refusal.
   */
  constructor(ports, { retries = true, remembers = retries, ...options } = {}) {
    this.pools = ports.map((port) => new Pool(port, options));
    this.retries = retries;
    this.remembers = remembers;
  }

  /**
   * The position of the first address from `first` on that has not just refused such a call.
   * @param {Call} call
   * @param {number} first
   */
  addressFor({ name, user }, first) {
    if (!this.pauses.size) return first;
    const now = performance.now();
    for (let at = first; at < first + this.pools.length; at++) {
      const origin = `${user.openid} ${at % this.pools.length} `;
      if (now >= (this.pauses.get(origin) ?? 0) && now >= (this.pauses.get(origin + name) ?? 0)) return at;
    }
  }

  /**
   * @param {Call} call
   * @returns {Promise<Reply & {requests: number}>} The last reply.
   */
  async call(call) {
    const [{ name, user, event }, first] = [call, this.addressFor(call, this.turn++)];
    if (first === undefined) return { code: WITHHELD, message: 'the node has just refused such a call', requests: 0 };
    const body = JSON.stringify(event);
    const head = `POST /v1/functions/${name} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\nauthorization: Bearer ${user.token}\r\n`
      + `x-openid: ${user.openid}\r\ncontent-length: ${Buffer.byteLength(body)}\r\n`;
    const [deadline, count] = [performance.now() + CALL_TIMEOUT_MS, this.pools.length];
    let [key, attempt, tried, refused] = ['', 0, 0, 0];
    for (let requests = 1; ; requests++) {
      if (attempt++ === 0) key = randomUUID().replaceAll('-', '');
      const at = (first + requests - 1) % count;
      const pool = this.pools[at];
      this.requests++;
      const reply = await pool.send(`${head}idempotency-key: ${key}\r\nx-yunbase-attempt: ${attempt}\r\n\r\n${body}`);
      const code = reply.code ?? '';
      if (reply.overload && this.remembers) {
        const [scope, seconds] = reply.overload;
        this.pauses.set(`${user.openid} ${at} ${scope === 'node' ? '' : name}`, performance.now() + (0.5 + Math.random()) * 1000 * Number(seconds));
      }
      let pauseMs;
      if (BUSY_CODES.includes(code) && refused < BUSY_RETRIES_MAX) {
        pauseMs = (0.5 + Math.random()) * FIRST_BUSY_PAUSE_MS * 2 ** refused++;
        if (code === NO_WORKER && attempt === 1) attempt = 0;
      } else if (TRANSIENT_CODES.includes(code) && ++tried < ROUNDS * count) {
        pauseMs = tried % count === 0 ? FIRST_PAUSE_MS * 2 ** (tried / count - 1) : 0;
      }
      if (Number(reply.retryAfterS) > RETRY_AFTER_S_MAX) pauseMs = undefined;
      if (pauseMs === undefined || !this.retries || pool.isClosed || performance.now() + pauseMs >= deadline) return { ...reply, requests };
      await sleep(pauseMs);
    }
  }

  /** Calls that are in progress fail. */
  close() {
    for (const pool of this.pools) pool.close();
  }
}

exports.Phones = Phones;
