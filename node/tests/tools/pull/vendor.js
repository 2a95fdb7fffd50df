'use strict';
// A local stand-in for the vendor with one environment, written from the vendor's documentation and packages. One server is
// WeChat's HTTP API, Tencent's API, the bucket and the hosts of download links.
//
//   const vendor = await startVendor({ collections: { todos: { documents: [{ _id: 'a', due: new Date() }] } } });
//   vendor.files['a.txt'] = { content: 'text', type: 'text/plain' };
//
// The options set the members of `Vendor`, which a test can also change at any time. The stand-in runs in the calling process,
// so that process must not block while a client waits for a response.

const { once } = require('node:events');
const http = require('node:http');
const querystring = require('node:querystring');
const { buffer } = require('node:stream/consumers');
const { pipeline } = require('node:stream/promises');
const { setImmediate } = require('node:timers/promises');
const { Bucket } = require('./vendor/bucket');
const { Database } = require('./vendor/database');
const { Keys } = require('./vendor/keys');
const { Links } = require('./vendor/links');
const { Refusal, encodePath, randomHex } = require('./vendor/protocol');
const { Tencent } = require('./vendor/tencent');
const { WeChat } = require('./vendor/wechat');

/** @typedef {import('./vendor/protocol').Call} Call */
/** @typedef {import('./vendor/protocol').Reply} Reply */
/** @typedef {import('./vendor/protocol').Request} Request */
/** @typedef {import('./vendor/protocol').Service} Service */

/** @typedef {'READONLY' | 'PRIVATE' | 'ADMINWRITE' | 'ADMINONLY' | object} Rule A mode, or custom rules. */

/**
 * Selects calls by members of their log entries, and ends after `times` of them.
 * @typedef {Partial<Pick<Call, 'service' | 'subject' | 'key'>> & {times?: number}} Selection
 */

class Vendor {
  url = '';
  env = 'shop-1a2b3c';
  region = 'ap-shanghai';
  appid = 'wx0123456789abcdef';
  secret = randomHex(16);
  /** The account's permanent key pair. */
  key = { secretId: `AKID${randomHex(16)}`, secretKey: randomHex(16) };

  /** @type {Record<string, import('./vendor/database').Collection>} */
  collections = {};
  /** By path. A path that ends with a slash is a folder marker. @type {Record<string, import('./vendor/bucket').File>} */
  files = {};
  /** @type {Rule} */
  fileRule = 'READONLY';
  /** @type {unknown} */
  functionRules = { '*': { invoke: 'auth != null' } };
  /** @type {Record<string, import('./vendor/tencent').CloudFunction>} */
  functions = {};
  /** @type {import('./vendor/tencent').Route[]} */
  routes = [];
  /** Members that replace the defaults in the description of the environment. */
  envSettings = {};
  /** The same for the sign-in settings. */
  signIn = {};
  /** The same for the domains of routes, by name. @type {Record<string, object>} */
  domains = {};
  /** The web domains that the owner has allowed. @type {string[]} */
  webDomains = [];

  /** The Mini Program's IP allowlist, if it has one. @type {string[] | undefined} */
  allowedAddresses;
  /** The statuses that an export reports, one for each query, before its last one. */
  exportStatuses = ['waiting'];
  /** Shortens the pages of all listings, whatever the client asks for. */
  pageMax = Infinity;
  /** The rate limit of each action of Tencent's API. */
  callsPerSecond = 20;

  /** Every call, in the order of arrival. @type {Call[]} */
  requests = [];
  /** Awaited before each call is authenticated and answered. @type {((call: Call) => unknown) | undefined} */
  before;

  #server = http.createServer((incoming, response) => this.#serve(incoming, response));
  #aheadS = 0;
  /** @type {Set<Selection & {action: string, refusal?: Refusal}>} */
  #refusals = new Set();
  /** @type {Set<Selection & {action: string, bytes: number, pause?: () => unknown}>} */
  #cuts = new Set();
  /** The first that recognizes a request serves it. @type {Service[]} */
  #services;

  constructor() {
    const keys = new Keys(this);
    const links = new Links(this);
    const database = new Database(this, links);
    const bucket = new Bucket(this, keys);
    this.#services = [bucket, ...links.services(bucket, database), new Tencent(this, keys, database), new WeChat(this, keys, database, links)];
  }

  /** The vendor names a bucket after the environment and the number of the account. */
  get bucket() { return `${Buffer.from(this.env).toString('hex', 0, 2)}-${this.env}-1250000000`; }

  /** The calls that asked for a change. All of them were refused. */
  get writes() { return this.requests.filter((call) => call.writes); }

  /** @param {string} path */
  fileId(path) { return `cloud://${this.env}.${this.bucket}/${path}`; }

  /** The public URL of a file, as documents contain it. It does not lead to the stand-in. @param {string} path */
  fileUrl(path) { return `https://${this.bucket}.tcb.qcloud.la/${encodePath(path)}`; }

  /** The time in seconds by which tokens, temporary keys and links expire. */
  now() { return Math.floor(Date.now() / 1000) + this.#aheadS; }

  /** Ages tokens, temporary keys, links and quotas. The timestamps of signatures are still compared with the real time. @param {number} seconds */
  advance(seconds) { this.#aheadS += seconds; }

  /**
   * Makes authenticated calls of an action fail. Returns a function that ends this.
   * @param {string} action
   * @param {string | number | {code?: string | number, message?: string, status?: number}} [error] A code of the action's service;
   *   by default the one for a missing permission. A status without a code gives an error page, as a proxy sends it.
   * @param {Selection} [selection]
   */
  refuse(action, error, selection) {
    const { code, message = 'refused', status } = typeof error === 'object' ? error : { code: error };
    const fault = { action, refusal: error === undefined ? undefined : new Refusal(code, message, status), ...selection };
    this.#refusals.add(fault);
    return () => void this.#refusals.delete(fault);
  }

  /**
   * Makes the next response of an action stop after some bytes of its body, await `pause`, and lose its connection. Returns a
   * function that ends this.
   * @param {string} action
   * @param {Selection & {bytes: number, pause?: () => unknown}} cut
   */
  cut(action, cut) {
    const fault = { action, times: 1, ...cut };
    this.#cuts.add(fault);
    return () => void this.#cuts.delete(fault);
  }

  async listen() {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    this.url = `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (this.#server.address()).port}`;
  }

  close() {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  /** @type {(incoming: http.IncomingMessage, response: http.ServerResponse) => Promise<void>} */
  async #serve(incoming, response) {
    try {
      const request = await read(incoming);
      for (const service of this.#services) {
        const call = service.recognize(request);
        if (!call) continue;
        this.requests.push(call);
        await this.before?.(call);
        const reply = this.#reply(service, request, call);
        return await send(response, reply, take(this.#cuts, call));
      }
    } catch (error) {
      // A client may leave at any time. Any other error is a fault of the test or of the stand-in, and must fail the test.
      const code = /** @type {NodeJS.ErrnoException} */ (error).code ?? '';
      response.destroy();
      if (!/^(ECONNRESET|EPIPE|ERR_STREAM_)/.test(code)) throw error;
    }
  }

  /** @type {(service: Service, request: Request, call: Call) => Reply} */
  #reply(service, request, call) {
    try {
      service.authenticate(request, call);
      const fault = take(this.#refusals, call);
      if (fault || call.writes) throw fault?.refusal ?? service.denied;
      return service.answer(request, call);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      call.error = error.code ?? error.status;
      if (error.code !== undefined) return service.failure(error);
      return { status: error.status, headers: { 'content-type': 'text/html' }, body: `<h1>${error.message}</h1>` };
    }
  }
}

/**
 * Splits the target itself, because `URL` would remove dot segments, which are valid in the path of a file. A client that uses
 * the stand-in as its proxy sends an absolute URL.
 * @type {(incoming: http.IncomingMessage) => Promise<Request>}
 */
async function read(incoming) {
  const { method = '', url = '', headers, socket } = incoming;
  const [, target, search] = /^(?:http:\/\/[^/]+)?([^?]*)\??(.*)$/.exec(url) ?? [];
  return {
    method,
    host: (headers.host ?? '').replace(/:\d+$/, ''),
    path: querystring.unescape(target),
    query: Object.fromEntries(new URLSearchParams(search)),
    headers: /** @type {Record<string, string>} */ (headers),
    body: await buffer(incoming),
    address: socket.remoteAddress ?? '',
  };
}

/**
 * Finds the fault that applies to a call, and counts its use.
 * @template {Selection & {action: string}} T
 * @param {Set<T>} faults
 * @param {Call} call
 */
function take(faults, call) {
  const members = /** @type {const} */ (['action', 'service', 'subject', 'key']);
  const fault = [...faults].find((each) => members.every((name) => each[name] === undefined || each[name] === call[name]));
  if (fault?.times !== undefined && --fault.times === 0) faults.delete(fault);
  return fault;
}

/**
 * A client that reads fast never makes a write wait, so a long body would keep all other requests waiting.
 * @param {Iterable<Buffer>} chunks
 */
async function* inTurns(chunks) {
  for (const chunk of chunks) yield await setImmediate(chunk);
}

/** @type {(response: http.ServerResponse, reply: Reply, cut?: {bytes: number, pause?: () => unknown}) => Promise<void>} */
async function send(response, { status = 200, headers, body }, cut) {
  const whole = typeof body === 'string' ? Buffer.from(body) : body;
  response.writeHead(status, Buffer.isBuffer(whole) ? { ...headers, 'content-length': whole.length } : headers);
  if (!cut) return Buffer.isBuffer(whole) ? void response.end(whole) : pipeline(inTurns(whole), response);
  response.flushHeaders();
  let left = cut.bytes;
  for (const chunk of Buffer.isBuffer(whole) ? [whole] : whole) {
    await new Promise((resolve) => response.write(chunk.subarray(0, left), resolve));
    left -= chunk.length;
    if (left <= 0) break;
  }
  await cut.pause?.();
  response.destroy();
}

/**
 * Starts the stand-in on a free loopback port.
 * @param {Partial<Vendor>} [options]
 */
async function startVendor(options) {
  const vendor = Object.assign(new Vendor(), options);
  await vendor.listen();
  return vendor;
}

exports.Vendor = Vendor;
exports.startVendor = startVendor;
