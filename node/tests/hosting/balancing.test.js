'use strict';
// The nginx and Caddy files in front of three stand-ins for nodes, which become unfit, fall silent and die.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { describe, test } = require('node:test');
const { retry } = require('../lib/wait');
const { startProxy } = require('./proxy-files');

const ADDRESSES = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];

async function startNode(t, address, port) {
  const server = http.createServer(async (request, response) => {
    const body = (await request.toArray().catch(() => [])).join('');
    if (request.url !== '/readyz') node.received.push(`${request.method} ${request.url} ${body}`);
    if (node.state === 'silent') return;
    if (request.url === '/crash') return void request.socket.destroy();
    response.statusCode = node.state === 'unfit' && request.url !== '/console' ? 503 : 200;
    response.end(address);
  });
  const node = { state: 'fit', received: [], stop: () => server.close().closeAllConnections() };
  t.after(node.stop);
  await once(server.listen(port, address), 'listening');
  return node;
}

describe('balancing', { concurrency: true }, () => {
  for (const [file, port] of [['nginx.conf', 24874], ['Caddyfile', 24877]]) {
    test(file, async (t) => {
      const nodes = await Promise.all(ADDRESSES.map((address) => startNode(t, address, port + 2)));
      await startProxy(t, file, port, ADDRESSES, port + 2);
      const received = () => nodes.flatMap((node) => node.received.splice(0));
      /** Returns the address of the node that served the request, or else the status. */
      const post = async (path, timeoutMs = 10000) => {
        const headers = { 'idempotency-key': 'k' };
        const response = await fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST', headers, body: '{}', signal: AbortSignal.timeout(timeoutMs) });
        const text = await response.text();
        return response.ok ? text : response.status;
      };
      const servedBy = async (addresses, path = '/web', timeoutMs) => {
        const outcomes = await Promise.all(Array.from({ length: 40 }, () => post(path, timeoutMs)));
        assert.deepEqual([...new Set(outcomes)].sort(), addresses);
      };
      /** nginx checks before each request, and Caddy each second. */
      const avoidsFirst = () => (file === 'Caddyfile' ? retry(() => servedBy(ADDRESSES.slice(1), '/web', 1000)) : servedBy(ADDRESSES.slice(1)));

      await t.test("methods and paths arrive unchanged, also under a panel's cache", async () => {
        await retry(() => servedBy(ADDRESSES));
        received();
        for (const at of [port, port + 1]) {
          for (const path of ['/a%2Fb/%E8%8C%B6%20+?x=%26', '/v1/database/a%2Fb?x']) {
            await fetch(`http://127.0.0.1:${at}${path}`, { method: 'HEAD' });
            assert.deepEqual(received(), [`HEAD ${path} `]);
          }
        }
      });

      await t.test('a silent node is avoided until it answers again', async () => {
        nodes[0].state = 'silent';
        await avoidsFirst();
        nodes[0].state = 'fit';
        await retry(() => servedBy(ADDRESSES));
      });

      await t.test('an unfit node is avoided', async () => {
        nodes[0].state = 'unfit';
        await avoidsFirst();
        await servedBy(ADDRESSES.slice(1), '/v1/database/a');
      });

      await t.test('if no node is ready, all are used', async () => {
        for (const node of nodes) node.state = 'unfit';
        await retry(() => servedBy(ADDRESSES, '/console'));
        assert.equal(received().at(-1), 'POST /console {}');
        for (const node of nodes) node.state = 'fit';
        await retry(() => servedBy(ADDRESSES, '/v1/database/a'));
      });

      await t.test('a dead node takes no other node out of use', async () => {
        nodes[0].stop();
        const outcomes = [];
        while (outcomes.length < 30) outcomes.push(await post('/v1/database/a'));
        assert.ok(outcomes.filter((outcome) => ADDRESSES.includes(outcome)).length >= 10, outcomes.join());
        await avoidsFirst();
      });

      await t.test('a POST that a node has received is not sent again', async () => {
        received();
        assert.equal(await post('/crash'), 502);
        assert.deepEqual(received(), ['POST /crash {}']);
      });
    });
  }
});
