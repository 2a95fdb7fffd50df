'use strict';
// A proxy in front of one node, which refuses requests, loses or holds responses and goes down on demand.

const http = require('node:http');
const net = require('node:net');
const { cleanups } = require('./client-harness');

/** @param {string} target The node's URL. */
async function createProxy(target) {
  /** @type {Set<import('node:stream').Duplex>} */
  const connections = new Set();
  const proxy = {
    url: '',
    /** @type {string[]} The codes with which the next requests are refused, as by a node that lacks capacity. */
    refusals: [],
    /** The `Retry-After` of those refusals. */
    retryAfterS: 2,
    /** @type {string | undefined} Their `X-Yunbase-Overload`, which release 0.6.0 does not send. */
    overload: undefined,
    /** @type {(() => unknown) | undefined} Called when a request is refused. */
    onRefusal: undefined,
    /** @type {RegExp | undefined} The next request whose path or body matches is forwarded, but its response is lost. */
    lose: undefined,
    /** @type {(() => unknown) | undefined} Called when a response is lost. */
    onLoss: undefined,
    lost: 0,
    /** @type {RegExp | undefined} Requests whose path or body matches are forwarded, but their responses wait for `release()`. */
    hold: undefined,
    /** @type {(() => void)[]} */
    held: [],
    release() {
      proxy.hold = undefined;
      proxy.held.splice(0).forEach((respond) => respond());
    },
    /** Whether connections are reset, as by a machine whose node has died. */
    down: false,
    passesWebSockets: true,
    /** @type {RegExp | undefined} Requests whose method and path match get the proxy's own 404 page. */
    intercept: undefined,
    stop() {
      proxy.down = true;
      connections.forEach((connection) => connection.destroy());
    },
  };

  const server = http.createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray().catch(() => []));
    if (proxy.intercept?.test(`${request.method} ${request.url}`)) return void response.writeHead(404).end('<h1>404 Not Found</h1>');
    const code = proxy.refusals.shift();
    if (code) {
      proxy.onRefusal?.();
      if (proxy.overload) response.setHeader('x-yunbase-overload', proxy.overload);
      return void response.writeHead(429, { 'retry-after': String(proxy.retryAfterS) }).end(JSON.stringify({ code, message: 'try again later' }));
    }
    const summary = `${request.url} ${body.subarray(0, 1000)}`;
    const lose = proxy.lose?.test(summary);
    if (lose) proxy.lose = undefined;
    const forwarded = http.request(target + request.url, { method: request.method, headers: request.headers, agent: false }, (answer) => {
      const respond = () => void answer.pipe(response.writeHead(Number(answer.statusCode), answer.headers));
      if (proxy.hold?.test(summary)) return void proxy.held.push(respond);
      if (!lose) return respond();
      proxy.lost++;
      proxy.onLoss?.();
      answer.resume();
      response.destroy();
    });
    forwarded.on('error', () => response.destroy()).end(body);
  });
  server.on('connection', (connection) => {
    if (proxy.down) return void connection.destroy();
    connections.add(connection.on('close', () => connections.delete(connection)));
  });
  server.on('upgrade', (request, connection) => {
    if (!proxy.passesWebSockets) return void connection.on('error', () => {}).end('HTTP/1.1 400 Bad Request\r\n\r\n');
    const { hostname, port } = new URL(target);
    const node = net.connect(Number(port), hostname);
    const headers = Object.entries(request.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    node.write(`GET ${request.url} HTTP/1.1\r\n${headers.join('')}\r\n`);
    for (const [from, to] of [[node, connection], [connection, node]]) from.on('error', () => {}).on('close', () => to.destroy()).pipe(to);
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(undefined)));
  proxy.url = `http://127.0.0.1:${/** @type {net.AddressInfo} */ (server.address()).port}`;
  cleanups.push(() => {
    proxy.stop();
    server.close();
  });
  return proxy;
}

module.exports = { createProxy };
