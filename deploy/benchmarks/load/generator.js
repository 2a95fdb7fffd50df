// A closed-loop load generator on plain sockets. It shares the cores with the servers, so it does the same small amount
// of work for every protocol: it finds the end of each response and looks for one marker in it.
'use strict';

const net = require('node:net');
const { cpuUs } = require('./cpu');

/**
 * @typedef {object} Protocol
 * @property {(request: object) => Buffer | string} encode
 * @property {(received: Buffer) => number} length Of the first response; Infinity while it is not known.
 *
 * @typedef {{protocol: Protocol, ports: number[], pids: number[]}} Servers
 * @typedef {{request: object, marker: Buffer | string | ((response: Buffer) => boolean)}} Exchange A request, and bytes that only a
 *   correct response has, or a function that recognizes one.
 */

const RESPONSE_TIMEOUT_MS = 30_000;

/** The member of a request that holds its own header lines. It is not part of the body. */
const HEADERS = Symbol('headers');

/**
 * @param {string} route
 * @param {string[]} headers
 * @returns {Protocol} JSON requests over HTTP/1.1.
 */
function httpPost(route, headers = []) {
  const head = [`POST ${route} HTTP/1.1`, 'host: localhost', 'content-type: application/json', ...headers].join('\r\n');
  return {
    encode(/** @type {{[HEADERS]?: string}} */ request) {
      const body = JSON.stringify(request);
      return `${head}\r\n${request[HEADERS] ?? ''}content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
    },
    length(received) {
      const end = received.indexOf('\r\n\r\n');
      return end < 0 ? Infinity : end + 4 + Number(/content-length: (\d+)/i.exec(received.toString('latin1', 0, end))?.[1]);
    },
  };
}

/**
 * Sends one request after the other on one connection.
 * @param {Protocol} protocol
 * @param {number} port
 * @param {() => Exchange} next
 * @param {number} until
 * @param {(response: Buffer) => void} onFailure
 * @returns {Promise<number[]>} The latencies of correct responses.
 */
function client(protocol, port, next, until, onFailure) {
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
      const now = performance.now();
      const { marker } = exchange;
      if (typeof marker === 'function' ? marker(received) : received.includes(marker)) latencies.push(now - began);
      else onFailure(received);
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
 * @param {number} connections
 * @param {number} seconds
 * @returns The fields of `yunbase bench`, and the first wrong response. Rejects if a connection fails or no response is correct.
 */
async function load({ protocol, ports, pids }, next, connections, seconds) {
  /** @type {{errors: number, first_failure?: string}} */
  const failures = { errors: 0 };
  /** @param {Buffer} response */
  const onFailure = (response) => {
    failures.errors++;
    failures.first_failure ??= response.toString('latin1', 0, 800);
  };
  const [before, began] = [cpuUs(pids), performance.now()];
  const clients = Array.from({ length: connections }, (_, n) => client(protocol, ports[n % ports.length], next, began + seconds * 1000, onFailure));
  const results = await Promise.all(clients);
  const [tookMs, usedUs] = [performance.now() - began, cpuUs(pids) - before];
  const latencies = Float64Array.from(results.flat()).sort();
  const count = latencies.length;
  if (!count) throw new Error(`no response was correct; the first was ${JSON.stringify(failures.first_failure)}`);
  const [p50_us, p99_us] = [0.5, 0.99].map((share) => 1000 * latencies[Math.floor(count * share)]);
  return { ops_per_s: (count * 1000) / tookMs, server_cpu_us_per_op: usedUs / count, p50_us, p99_us, ...failures };
}

module.exports = { HEADERS, httpPost, load };
