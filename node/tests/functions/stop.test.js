'use strict';
// A planned stop of a single node cuts off no work, and waits for nothing else.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const { text } = require('node:stream/consumers');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { write } = require('../lib/programs');
const { until } = require('../lib/wait');
const { stop } = require('../lib/operator');
const { ONCE, ORDER, PRELUDE, Shop } = require('./orders');

/** Far above `drain_timeout_ms`, which is all that a quick stop allows. */
const WORK_MS = 1500;
const shop = new Shop(24300, { drain_timeout_ms: 200 });
let node;

const SERVER = `require('http').createServer((request, response) => {
  response.write('got ');
  request.pipe(response);
}).on('upgrade', (request, socket) => {
  socket.write('HTTP/1.1 101 Switching Protocols\\r\\nconnection: upgrade\\r\\nupgrade: websocket\\r\\n\\r\\n');
}).listen(process.env.PORT);`;

const toServer = (method, headers) => http.request(`${shop.url}/v1/functions/web?webfn=true&env=${shop.env}`, { method, headers: { authorization: shop.authorization, ...headers } });

before(async () => {
  node = await shop.bootstrap();
  await shop.cli('db', 'collection', 'create', 'steps');
  write('functions/web/app.js', SERVER);
  write('functions/web/config.json', '{"timeout":60}');
  fs.chmodSync(write('functions/web/scf_bootstrap', '#!/bin/sh\nexec node app.js\n'), 0o755);
  const source = `${PRELUDE} exports.main = async ({ Time }) => { await step(Time, 'tick'); await sleep(700); await step(Time, 'tock'); };`;
  await shop.deploy({ order: { source: ORDER }, tick: { source, triggers: [{ name: 'tick', type: 'timer', config: '* * * * * * *' }] } });
});

test('calls, timers and streams finish, and the node serves until they have', { timeout: 50_000 }, async () => {
  const [, socket] = await once(toServer('GET', { connection: 'upgrade', upgrade: 'websocket' }).end(), 'upgrade');
  socket.on('error', () => {}).resume();
  const upload = toServer('POST');
  upload.write('first ');
  const [response] = await once(upload, 'response');
  const early = shop.call(node, 'early', { ms: WORK_MS, attempt: 1 });
  await shop.begun('early');

  const stopped = stop(node);
  await until(async () => (await fetch(`${shop.url}/readyz`)).status === 503);
  await sleep(WORK_MS / 2);
  const late = shop.call(node, 'late', { ms: WORK_MS });
  await shop.begun('late');
  upload.end('last');
  assert.deepEqual(await Promise.all([early, late, text(response)]), ['early', 'late', 'got first last']);
  await stopped;
  const stoppedAt = Date.now();

  await shop.restart(node);
  assert.equal(await shop.call(node, 'early', { attempt: 2 }), 'early');
  assert.deepEqual(await shop.steps('early', 'late'), [ONCE, ONCE]);
  assert.match(await shop.cli('fn', 'logs', 'order', '-o', 'jsonl'), /"late"/);
  const times = (await shop.documents('steps')).map(({ key }) => key).filter((key) => Date.parse(key) < stoppedAt);
  await until(async () => (await shop.steps(...times)).every((names) => names.includes('tock')));
  assert.deepEqual(new Set((await shop.steps(...times)).map(String)), new Set(['tick,tock']));
  await shop.cli('fn', 'delete', 'tick', '--yes');
});

for (const shared of ['true', 'false']) {
  test(`work that was not awaited finishes, with shared_workers=${shared}`, async () => {
    await shop.cli('policy', 'set', `shared_workers=${shared}`);
    assert.equal(await shop.call(node, shared, { ms: 700, isAwaited: false }), shared);
    await stop(node);
    await shop.restart(node);
    assert.deepEqual(await shop.steps(shared), [ONCE]);
  });
}

test('SIGINT ends the wait', { timeout: 30_000 }, async () => {
  const cut = shop.call(node, 'cut', { ms: 50_000 }).catch(() => 'failed');
  await shop.begun('cut');
  node.server.child.kill('SIGTERM');
  await until(() => node.server.log.includes('stopping'));
  assert.deepEqual(await node.server.stop('SIGINT'), [0, null]);
  assert.notEqual(await cut, 'cut');
});
