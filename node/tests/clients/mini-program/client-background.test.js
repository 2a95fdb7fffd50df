'use strict';
// The app is hidden, the network changes, and requests compete for places.

const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const { before, test } = require('node:test');
const { setImmediate: turn } = require('node:timers/promises');
const { until } = require('../../lib/wait');
const { cli, createCollection, createEnv, createPhone, deploy, env, fails, launch, newName, same, urls, watching } = require('./client-harness');
const { createProxy } = require('./client-proxy');
const { createWx } = require('./wx');

const MINUTE_MS = 60000;

let name;
let orders;
before(async () => {
  await createEnv();
  [name, orders] = await Promise.all([createCollection(), createCollection()]);
  await cli('rules', 'set', orders, 'readonly');
  await deploy({
    // Adds a document, and returns once the test has added the one that `until` names.
    order: `async ({ id, until }) => {
      const cloud = require('wx-server-sdk');
      cloud.init();
      const orders = cloud.database().collection('${orders}');
      const { _id } = await orders.add({ data: { id } });
      while (until && (await orders.where({ _id: until }).count()).total === 0) await new Promise((resolve) => setTimeout(resolve, 100));
      return _id;
    }`,
    nothing: 'async () => {}',
  }, { timeout: 60 });
});

/** A signed-in app with a single address, and the same user on a second phone that is never hidden. */
async function start({ speed, direct, ...options } = {}) {
  const proxy = await createProxy(urls[0]);
  const devUser = newName();
  const app = launch({ wx: createWx({ backgroundMs: 0, ...options }), install: { url: direct ? urls[0] : proxy.url, devUser }, speed });
  const items = app.db.collection(name);
  await items.count();
  return { ...app, phone: app.wx.phone, proxy, items, other: launch({ install: { url: urls[0], devUser } }).db };
}

/** Starts a call, and hides the app when the server has answered but the answer has not arrived. */
async function interrupt({ phone, proxy }, pattern, call) {
  proxy.hold = pattern;
  const outcome = call();
  await until(() => proxy.held.length > 0);
  await phone.hide();
  proxy.release();
  await turn();
  return { outcome };
}

const sent = (phone, pattern) => phone.requests.filter(({ url, data }) => pattern.test(`${url} ${data}`));
const ordersOf = async (db, id) => (await db.collection(orders).where({ id }).get()).data.map((doc) => doc._id);

for (const game of [false, true]) {
  test(`a function that is running when the ${game ? 'game' : 'app'} is hidden runs once, and its result arrives`, async () => {
    // Without the proxy, the server sees the connection close.
    const { cloud, phone, other, advance } = await start({ game, direct: true });
    const [id, gate] = [newName(), newName()];
    const call = cloud.callFunction({ name: 'order', data: { id, until: gate } });
    await until(async () => (await ordersOf(other, id)).length > 0);
    await phone.hide();
    await other.collection(orders).add({ data: { _id: gate } });
    advance(180 * MINUTE_MS);
    phone.show();
    const { result } = await call;
    same(await ordersOf(other, id), [result]);
    const keys = sent(phone, /functions\/order/).map(({ header }) => header['idempotency-key']);
    assert.ok(keys.length > 1);
    assert.equal(new Set(keys).size, 1);
  });
}

test('calls that begin while the app is hidden wait until it is shown', async () => {
  const { cloud, phone, items, advance } = await start();
  await phone.hide();
  const calls = Promise.all([items.add({ data: { _id: 'hidden' } }), items.where({ n: 1 }).get(), cloud.uploadFile({ cloudPath: 'hidden', filePath: phone.tempFile('x') })]);
  await turn();
  assert.ok(phone.refused > 0);
  advance(2 * MINUTE_MS);
  phone.show();
  const [added, found, uploaded] = await calls;
  same([added._id, found.data, uploaded.statusCode], ['hidden', [], 204]);
  assert.equal((await items.count()).total, 1);
});

test('an app that is hidden before it has signed in does so when it is shown', async () => {
  const { wx, client, warnings } = createPhone({ wx: createWx({ backgroundMs: 0 }) });
  const cloud = client.install({ url: urls[0] });
  await wx.phone.hide();
  cloud.init({ env });
  const counted = cloud.database().collection(name).count();
  await turn();
  assert.equal(wx.phone.logins, 1);
  wx.phone.show();
  assert.equal((await counted).total, 0);
  assert.deepEqual(warnings, []);
});

test('interruptions do not use up the attempts of a call', async () => {
  const { phone, proxy, items } = await start();
  proxy.hold = /addDocument/;
  const added = items.add({ data: {} });
  for (let attempts = 1; attempts <= 8; attempts++) {
    await until(() => proxy.held.length >= attempts);
    await phone.hide();
    // A suspended app may learn of the failure only after it is shown.
    if (attempts % 2) await turn();
    phone.show();
  }
  proxy.release();
  const { _id } = await added;
  same((await items.get()).data.map((doc) => doc._id), [_id]);
});

test('a write is repeated only while the server remembers its key', async () => {
  const app = await start();
  const { phone, items, advance, _ } = app;
  const { _id } = await items.add({ data: { n: 0 } });
  const increment = () => interrupt(app, /updateDocument/, () => items.doc(_id).update({ data: { n: _.inc(1) } }));

  const soon = await increment();
  advance(2 * MINUTE_MS);
  phone.show();
  same((await soon.outcome).stats, { updated: 1 });

  const late = await increment();
  const unsent = items.doc(_id).update({ data: { n: _.inc(10) } });
  await turn();
  const requests = sent(phone, /updateDocument/).length;
  advance(4 * MINUTE_MS + 1);
  phone.show();
  await fails(late.outcome, -1, /the outcome is unknown/);
  await unsent;
  assert.equal(sent(phone, /updateDocument/).length, requests + 1);
  assert.equal((await items.doc(_id).get()).data.n, 12);
});

test('a function call is repeated only while the server remembers its key, and a query at any time', async () => {
  const app = await start();
  const { cloud, phone, items, advance, other } = app;
  const id = newName();
  const { outcome } = await interrupt(app, /functions\/order/, () => cloud.callFunction({ name: 'order', data: { id } }));
  const counted = items.count();
  await turn();
  advance(23 * 60 * MINUTE_MS + 1);
  phone.show();
  await fails(outcome, -1, /the outcome is unknown/);
  assert.equal((await counted).total, 0);
  assert.equal((await ordersOf(other, id)).length, 1);
});

test('transfers start again when the app is shown', async () => {
  const app = await start();
  const { cloud, phone, advance } = app;
  const resumed = async (call) => {
    const { outcome } = await interrupt(app, /^\/storage/, call);
    advance(10 * MINUTE_MS);
    phone.show();
    return outcome;
  };
  const { fileID } = await resumed(() => cloud.uploadFile({ cloudPath: 'resumed', filePath: phone.tempFile('content') }));
  assert.equal(readFileSync((await resumed(() => cloud.downloadFile({ fileID }))).tempFilePath, 'utf8'), 'content');
});

test('a watch waits while the app is hidden, and then catches up', async () => {
  const { phone, items, other } = await start({ speed: 1000 });
  const watch = watching(items);
  await watch.shows();
  await phone.hide();
  await until(() => phone.refused > 0);
  const { _id } = await other.collection(name).add({ data: {} });
  // The other may be the renewal of the view token.
  assert.ok(phone.refused <= 2);
  phone.show();
  await watch.shows(_id);
  assert.deepEqual(watch.snapshots.map(({ type }) => type), ['init', undefined]);
});

for (const [event, leave, back] of [
  ['the app is shown', (phone) => phone.hide(), (phone) => phone.show()],
  ['the network returns', (phone) => phone.setNetwork('none'), (phone) => phone.setNetwork('4g')],
]) {
  test(`a watch reconnects without a pause when ${event}`, async () => {
    const { phone, items, other, globals } = await start();
    const watch = watching(items);
    await watch.shows();
    // From here on, no pause ends by itself.
    globals.setTimeout = () => 0;
    await leave(phone);
    await until(() => phone.sockets.size === 0);
    const { _id } = await other.collection(name).add({ data: {} });
    back(phone);
    await watch.shows(_id);
  });
}

test('a watch replaces a socket that has died unnoticed', async () => {
  const { phone, items, other, globals } = await start();
  globals.setInterval = () => 0;
  const watch = watching(items);
  await watch.shows();
  for (const socket of phone.sockets) socket.pause();
  const { _id } = await other.collection(name).add({ data: {} });
  phone.show();
  await watch.shows(_id);
});

test('a call survives a change of network, and fails without one', async () => {
  const { phone, proxy, items } = await start();
  proxy.hold = /addDocument/;
  const added = items.add({ data: {} });
  await until(() => proxy.held.length > 0);
  phone.setNetwork('4g');
  proxy.release();
  await added;
  assert.equal((await items.count()).total, 1);
  phone.setNetwork('none');
  await fails(items.count(), -1, /cannot reach .*DISCONNECTED/);
});

test('slow functions leave a place for the database', async () => {
  const { cloud, phone, proxy, items } = await start();
  proxy.hold = /functions\/nothing/;
  const calls = Promise.all(Array.from({ length: 8 }, () => cloud.callFunction({ name: 'nothing' })));
  await until(() => proxy.held.length >= 4);
  assert.equal((await items.count()).total, 0);
  assert.equal(sent(phone, /functions\/nothing/).length, 4);
  proxy.release();
  await calls;
});
