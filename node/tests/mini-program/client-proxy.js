'use strict';
// A proxy in front of one node, which loses responses and goes down on demand.

const http = require('node:http');
const net = require('node:net');
const { cleanups } = require('./client-harness');

/** @param {string} target The node's URL. */
async function createProxy(target) {
  /** @type {Set<import('node:stream').Duplex>} */
  const connections = new Set();
  const proxy = {
    url: '',
    /** @type {RegExp | undefined} The next request whose path or body matches is forwarded, but its response is lost. */
    lose: undefined,
    /** @type {(() => unknown) | undefined} Called when a response is lost. */
    onLoss: undefined,
    lost: 0,
    /** Whether connections are reset, as by a machine whose node has died. */
    down: false,
    stop() {
      proxy.down = true;
      connections.forEach((connection) => connection.destroy());
    },
  };

  const server = http.createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray().catch(() => []));
    const lose = proxy.lose?.test(`${request.url} ${body.subarray(0, 1000)}`);
    if (lose) proxy.lose = undefined;
    const forwarded = http.request(target + request.url, { method: request.method, headers: request.headers, agent: false }, (answer) => {
      if (!lose) return void answer.pipe(response.writeHead(Number(answer.statusCode), answer.headers));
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
