// A closed-loop load generator on plain sockets. It shares the cores with the servers, so it does the same small amount
// of work for both protocols: it finds the end of each response and looks for one marker in it.
'use strict';

const fs = require('node:fs');
const net = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');
const { BSON } = require('./driver');

/**
 * @typedef {object} Protocol
 * @property {(request: object) => Buffer | string} encode
 * @property {(received: Buffer) => number} length Of the first response; Infinity while it is not known.
 *
 * @typedef {{protocol: Protocol, ports: number[], pids: number[]}} Servers
 * @typedef {{request: object, marker: Buffer | string}} Exchange A request, and bytes that only a correct response has.
 * @typedef {{rate: number, cpuUs: number, p99Ms: number}} Figures
 */

const CLIENTS = 64;
const TICK_US = 10_000;
const OP_MSG = 2013;
const RESPONSE_TIMEOUT_MS = 30_000;
const IDLE_WAIT_SECONDS_MAX = 120;

/** @type {Protocol} The action protocol, as the Mini Program client uses it. */
const HTTP = {
  encode(request) {
    const body = JSON.stringify(request);
    return `POST /web HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
  },
  length(received) {
    const end = received.indexOf('\r\n\r\n');
    return end < 0 ? Infinity : end + 4 + Number(/content-length: (\d+)/.exec(received.toString('latin1', 0, end))?.[1]);
  },
};

/** @type {Protocol} */
const MONGODB = {
  encode(request) {
    const message = Buffer.concat([Buffer.alloc(21), BSON.serialize(request)]);
    message.writeInt32LE(message.length, 0);
    message.writeInt32LE(OP_MSG, 12);
    return message;
  },
  length: (received) => (received.length < 4 ? Infinity : received.readInt32LE(0)),
};

/** @param {(number | string)[]} pids */
const cpuUs = (pids) => TICK_US * pids
  .flatMap((pid) => fs.readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/.*\) /, '').split(' ').slice(11, 13))
  .reduce((sum, field) => sum + Number(field), 0);

/**
 * Waits until each process uses less than a tenth of a core, so that compaction after loading is not measured.
 * @param {(number | string)[]} pids
 */
async function awaitIdle(pids) {
  for (let second = 0; second < IDLE_WAIT_SECONDS_MAX; second++) {
    const before = pids.map((pid) => cpuUs([pid]));
    await sleep(1000);
    if (pids.every((pid, at) => cpuUs([pid]) - before[at] < 100_000)) return;
  }
  console.error(`warning: the databases are still busy after ${IDLE_WAIT_SECONDS_MAX} s`);
}

/**
 * Sends one request after the other on one connection.
 * @param {Protocol} protocol
 * @param {number} port
 * @param {() => Exchange} next
 * @param {number} until
 * @returns {Promise<number[]>} The latencies.
 */
function client(protocol, port, next, until) {
  return new Promise((resolve, reject) => {
    const socket = net.connect({ host: '127.0.0.1', port, noDelay: true, timeout: RESPONSE_TIMEOUT_MS });
    const latencies = /** @type {number[]} */ ([]);
    /** @type {Buffer | undefined} */
    let received;
    let exchange = next();
    let began = performance.now();
    socket.write(protocol.encode(exchange.request));
    socket.on('data', (/** @type {Buffer} */ data) => {
      received = received ? Buffer.concat([received, data]) : data;
      if (received.length < protocol.length(received)) return;
      if (!received.includes(exchange.marker)) {
        socket.destroy(new Error(`unexpected response: ${JSON.stringify(received.toString('latin1', 0, 800))}`));
        return;
      }
      const now = performance.now();
      latencies.push(now - began);
      if (now >= until) {
        resolve(latencies);
        socket.destroy();
        return;
      }
      [received, exchange, began] = [undefined, next(), now];
      socket.write(protocol.encode(exchange.request));
    });
    socket.on('timeout', () => socket.destroy(new Error(`no response from port ${port} in ${RESPONSE_TIMEOUT_MS} ms`)));
    socket.on('error', reject).on('close', () => reject(new Error(`the server on port ${port} closed the connection`)));
  });
}

/**
 * @param {Servers} servers
 * @param {() => Exchange} next
 * @param {number} seconds
 * @returns {Promise<Figures>}
 */
async function load({ protocol, ports, pids }, next, seconds) {
  const [began, before] = [performance.now(), cpuUs(pids)];
  const clients = Array.from({ length: CLIENTS }, (_, n) => client(protocol, ports[n % ports.length], next, began + seconds * 1000));
  const results = await Promise.all(clients);
  const [tookMs, usedUs] = [performance.now() - began, cpuUs(pids) - before];
  const latencies = Float64Array.from(results.flat()).sort();
  const count = latencies.length;
  return { rate: (count * 1000) / tookMs, cpuUs: usedUs / count, p99Ms: latencies[Math.floor(count * 0.99)] };
}

module.exports = { HTTP, MONGODB, awaitIdle, load };
