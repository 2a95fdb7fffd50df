'use strict';
// What the nginx files must do under a panel such as Baota: pass the host of an HTTP/3 request, and serve a balancer's health check.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const net = require('node:net');
const { text } = require('node:stream/consumers');
const { test } = require('node:test');
const { startProxy } = require('./proxy-files');

const PORT = 24884;

/** Starts a proxy in front of a stand-in for the node, which responds with the `Host` that it got. Without a `status`, it hangs. */
async function behind(t, file) {
  const server = http.createServer({ requireHostHeader: false }, (request, response) => {
    node.paths.push(request.url);
    if (node.status) response.writeHead(node.status).end(request.headers.host);
  });
  const node = { status: 200, paths: [], stop: () => server.close().closeAllConnections() };
  t.after(node.stop);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await startProxy(t, file, PORT, Array(3).fill('127.0.0.1'), server.address().port);
  return node;
}

/** Sends a request of HTTP/1.0, which needs no `Host`. */
async function send(line, header = '', port = PORT) {
  const socket = net.connect(port, '127.0.0.1');
  socket.write(`${line} HTTP/1.0\r\n${header}\r\n`);
  const [head, body] = (await text(socket)).split('\r\n\r\n');
  return { status: Number(head.split(' ')[1]), body };
}

for (const [file, ports] of [['baota.conf', [PORT]], ['nginx.conf', [PORT, PORT + 1]]]) {
  test(`${file}: the node gets the host with its port, and also from a request without the header`, async (t) => {
    await behind(t, file);
    for (const port of ports) {
      for (const path of ['/', '/v1/database/a', '/yunbase.v1.Tunnel/a']) {
        assert.deepEqual(await send(`GET ${path}`, 'Host: shop.example.com:8443\r\n', port), { status: 200, body: 'shop.example.com:8443' });
        // As under HTTP/3, which the tests' nginx lacks, this sets $host and leaves $http_host empty.
        assert.deepEqual(await send(`GET http://shop.example.com${path}`, '', port), { status: 200, body: 'shop.example.com' });
      }
    }
  });
}

test('baota-health.conf: the port follows the state of the node, and forwards nothing else', async (t) => {
  const node = await behind(t, 'baota-health.conf');
  const check = async (method = 'GET') => (await send(`${method} /readyz`)).status;
  for (node.status of [200, 503, 200]) assert.deepEqual([await check(), await check('HEAD')], [node.status, node.status]);
  for (const path of ['/', '/metrics', '/console/', '/web', '/readyz/a']) assert.equal((await send(`GET ${path}`)).status, 404);
  assert.deepEqual([...new Set(node.paths)], ['/readyz']);
  node.status = undefined;
  assert.equal(await check(), 504);
  node.stop();
  assert.equal(await check(), 502);
});
