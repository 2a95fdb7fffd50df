'use strict';
/*
 * The client of the node's egress proxy, which is the only way out of a sandbox. `egress/proxy.rs` is the other end.
 *
 * A tunnel takes two connections from one source address. The first sends CONNECT and receives the answer. The second is the
 * function's own socket, and carries nothing but the bytes of the remote host. No library, and no TLS layer, ever sees the proxy.
 */
const net = require('node:net');
const { domainToASCII } = require('node:url');
const { includes, startsWith } = require('./intrinsics');

const HOST = '127.0.0.1';
/** Requests in progress. The proxy queues 64, and must keep accepting the second connections of those that it has answered. */
const REQUESTS_MAX = 32;
/** Taken before `network.js` replaces it. */
const { connect } = net.Socket.prototype;

let proxyPort = 0;
let sources = 0;
let requests = 0;
/** @type {Array<(value?: unknown) => void>} */
const queue = [];

/** @param {number} port Where the proxy listens. */
function start(port) {
  proxyPort = port;
}

/**
 * A loopback address that no other tunnel is being opened from.
 * @param {number} thread Threads count separately.
 */
function nextSource(thread) {
  sources = (sources + 1) % 0xffff;
  return `127.${1 + (thread % 254)}.${sources >> 8}.${sources & 0xff}`;
}

/**
 * An error with the members that those of Node.js have.
 * @param {string} code
 * @param {string} message
 * @param {string} hostname
 */
const failure = (code, message, hostname) => Object.assign(new Error(message), { code, hostname });

/**
 * The host as it is written in a request.
 * @param {string} host
 */
function encode(host) {
  if (net.isIPv6(host)) return `[${host}]`;
  const name = /^[\w.-]+$/.test(host) ? host : domainToASCII(host);
  if (!/^[\w.-]+$/.test(name)) throw failure('ENOTFOUND', `${JSON.stringify(host)} is not a valid host name`, host);
  return name;
}

/**
 * Sends a request. Resolves to the head and body of a successful response.
 * @param {net.Socket} socket A new socket, which is left open.
 * @param {{host: string, request: string, localAddress?: string}} options
 * @returns {Promise<{head: string, body: string}>}
 */
async function exchange(socket, { host, request, localAddress }) {
  if (requests >= REQUESTS_MAX) await new Promise((resolve) => queue.push(resolve));
  else requests += 1;
  try {
    return await new Promise((resolve, reject) => {
      const closed = () => reject(failure('ECONNRESET', `the node closed the connection for ${host}`, host));
      if (socket.destroyed) return closed();
      let received = '';
      socket.setEncoding('latin1').on('error', reject).on('close', closed);
      socket.on('data', (text) => {
        received += text;
        const end = received.indexOf('\r\n\r\n');
        if (end < 0) return;
        const [head, body] = [received.slice(0, end), received.slice(end + 4)];
        if (body.length < Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0)) return;
        if (startsWith(head, 'HTTP/1.1 200')) return resolve({ head, body });
        const why = Buffer.from(body, 'latin1').toString().trim();
        const code = /^yunbase-error: (\w+)/im.exec(head)?.[1] ?? 'ECONNREFUSED';
        reject(failure(code, includes(why, host) ? why : `cannot connect to ${host}: ${why}`, host));
      });
      Reflect.apply(connect, socket, [{ host: HOST, port: proxyPort, localAddress, noDelay: true }]);
      socket.write(`${request}\r\n\r\n`);
    });
  } finally {
    const next = queue.shift();
    if (next) next();
    else requests -= 1;
  }
}

/**
 * Has the proxy connect to a host and wait for `socket`, which must then connect from `source`. Resolves to the host's address.
 * @param {net.Socket} socket
 * @param {{host: string, port: number, source: string}} target
 */
async function reserve(socket, { host, port, source }) {
  const request = `CONNECT ${encode(host)}:${port} HTTP/1.1\r\nyunbase-tunnel: next-connection`;
  const control = new net.Socket();
  // Once the socket has connected, the proxy closes the other connection. Closing it here could discard what the socket has sent.
  const cancel = () => control.destroy();
  socket.once('close', cancel).once('connect', () => socket.off('close', cancel));
  try {
    const { head } = await exchange(control, { host, request, localAddress: source });
    return /^yunbase-address: (\S+)/im.exec(head)?.[1];
  } catch (error) {
    cancel();
    throw error;
  }
}

/**
 * The addresses of a name that the function may connect to.
 * @param {string} host
 */
async function addresses(host) {
  const control = new net.Socket();
  try {
    const { body } = await exchange(control, { host, request: `GET /addresses/${encode(host)} HTTP/1.1` });
    return body.split('\n').filter(Boolean);
  } finally {
    control.destroy();
  }
}

module.exports = { HOST, addresses, failure, nextSource, reserve, start };
