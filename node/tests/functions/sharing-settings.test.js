'use strict';
// What decides whether a function shares a worker, how that is reported, and what a restarted node loads.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { scratch, write } = require('../lib/programs');
const { retry } = require('../lib/wait');

const PORT = 23700;
const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`);
const project = path.join(scratch, 'project');
const SOURCE = `const loadedAt = Date.now();
let calls = 0;
exports.main = async () => ({ process: performance.timeOrigin, loadedAt, calls: ++calls });`;
const OPTED_OUT = 'its `sharedWorker` is false';

async function post(route, body) {
  const headers = { authorization: `Bearer ${cluster.secretId}.${cluster.secretKey}`, 'content-type': 'application/json', connection: 'close' };
  return (await fetch(`${cluster.url}${route}`, { method: 'POST', headers, body: JSON.stringify(body) })).json();
}

async function call(name) {
  const result = await post(`/v1/functions/${name}`, {});
  assert.ok(result.process, result.message);
  return result;
}
const share = async (one, other) => (await call(one)).process === (await call(other)).process;
const rpc = (method, message) => post(`/yunbase.v1.${method}`, { env: cluster.env, ...message });
const setPolicy = (value) => cluster.cli('policy', 'set', `shared_workers=${value}`);

/** For each function, `true` or the reason why it does not share. */
async function listed() {
  const rows = JSON.parse(await cluster.cli('fn', 'list', '-o', 'json'));
  return Object.fromEntries(rows.map((row) => [row.function, row.shared || row.why_not]));
}

function deploy(entries) {
  write('project/cloudbaserc.json', JSON.stringify({ functionRoot: 'functions', functions: entries }));
  return cluster.attempt(['deploy', project]);
}

before(() => cluster.bootstrap());

test('with the setting off, functions have their own processes', async () => {
  await setPolicy(false);
  for (const [name, config] of Object.entries({ cart: {}, shop: {}, idle: {}, own: { sharedWorker: false }, listed: {}, overruled: { sharedWorker: false } })) {
    write(`project/functions/${name}/index.js`, SOURCE);
    write(`project/functions/${name}/config.json`, JSON.stringify(config));
  }
  write('project/functions/web/scf_bootstrap', '#!/bin/sh\nexec node -e "require(\'http\').createServer((_, response) => response.end()).listen(9000)"\n');
  const invalid = await deploy([{ name: 'listed', sharedWorker: 'no' }]);
  assert.match(invalid.stderr, /`sharedWorker` must be true or false/);
  const { status, stderr } = await deploy([{ name: 'listed', sharedWorker: false }, { name: 'overruled', sharedWorker: true }]);
  assert.equal(status, 0, stderr);
  assert.equal((await listed()).cart, '`shared_workers` is off');
  assert.equal(await share('cart', 'shop'), false);
});

test('the policy applies to the next calls, each time that it changes', async () => {
  for (const value of [true, false, true]) {
    const before = await call('cart');
    await setPolicy(value);
    assert.notEqual((await call('cart')).process, before.process);
    await retry(async () => assert.equal(await share('cart', 'shop'), value));
  }
  assert.deepEqual(await listed(), { cart: true, shop: true, idle: true, overruled: true, own: OPTED_OUT, listed: OPTED_OUT, web: 'it is an HTTP function' });
  assert.deepEqual([await share('cart', 'own'), await share('cart', 'listed'), await share('cart', 'overruled')], [false, false, true]);
});

test('an opt-out belongs to the version: it survives an edit, and a rollback restores it', async () => {
  const edit = (name, file, text) => rpc('Functions/DeploySource', { name, force: true, files: [{ path: file, text }] });
  const reason = async (name) => (await rpc('Workers/ListSharing', { name })).functions[0].reason;
  assert.equal((await edit('listed', 'index.js', `${SOURCE}\n`)).functions[0].name, 'listed');
  assert.equal(await reason('listed'), 'setting');
  assert.match((await edit('own', 'config.json', '{"sharedWorker": 1}')).message, /config\.json: `sharedWorker` must be true or false/);
  await edit('own', 'config.json', '{}');
  assert.deepEqual([await reason('own'), await share('cart', 'own')], ['', true]);
  await cluster.cli('fn', 'rollback', 'own');
  assert.deepEqual([await reason('own'), await share('cart', 'own')], ['setting', false]);
});

test('only functions with the same secrets share a worker', async () => {
  const give = (name, value) => rpc('Functions/Configure', { name, secrets: { KEY: value } });
  await give('cart', 'one');
  assert.equal(await share('cart', 'shop'), false);
  await give('shop', 'two');
  assert.equal(await share('cart', 'shop'), false);
  await give('shop', 'one');
  assert.equal(await share('cart', 'shop'), true);
});

test('a node that was killed loads the functions that were in use, and calls none', async () => {
  const [node] = cluster.nodes;
  const used = ['cart', 'shop', 'own', 'listed', 'overruled'];
  await retry(() => {
    const file = readFileSync(path.join(node.data, 'functions/in-use'), 'utf8');
    for (const name of used) assert.ok(file.includes(`"${name}"`), name);
  });
  node.server.child.kill('SIGKILL');
  await once(node.server.child, 'exit');
  await cluster.restart(node);
  await retry(() => assert.match(node.server.log, /loaded the functions that were in use/));
  const warmAt = Date.now();
  for (const name of [...used, 'idle']) {
    const { loadedAt, calls } = await call(name);
    assert.deepEqual([name, loadedAt < warmAt, calls], [name, name !== 'idle', 1]);
  }
});
