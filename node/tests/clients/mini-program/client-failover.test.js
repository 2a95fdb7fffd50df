'use strict';
// Lost responses and dead nodes, simulated by a proxy in front of each node.

const assert = require('node:assert/strict');
const { readFileSync } = require('node:fs');
const { before, test } = require('node:test');
const { until } = require('../../lib/wait');
const { cli, createCollection, createEnv, deploy, fails, launch, newName, same, urls, watching } = require('./client-harness');
const { createProxy } = require('./client-proxy');
const { createWx } = require('./wx');

let name;
let runs;
before(async () => {
  await createEnv();
  [name, runs] = await Promise.all([createCollection(), createCollection()]);
  await deploy({
    random: `async ({ tag }) => {
      const cloud = require('wx-server-sdk');
      cloud.init();
      await cloud.database().collection('${runs}').add({ data: { tag } });
      return Math.random();
    }`,
  }, { timeout: 60 });
});

async function start(count, options) {
  const proxies = await Promise.all(urls.slice(0, count).map(createProxy));
  const install = { urls: proxies.map((proxy) => proxy.url) };
  const app = launch({ install, ...options });
  return { ...app, proxies, install, items: app.db.collection(name) };
}

for (const count of [1, 3]) {
  test(`a write whose response is lost takes effect once, with ${count} of the addresses`, async () => {
    const { items, proxies, _ } = await start(count);
    const losing = (turn, pattern) => (proxies[turn % count].lose = pattern);
    losing(0, /addDocument/);
    const { _id } = await items.add({ data: { n: 0 } });
    losing(1, /updateDocument/);
    same((await items.doc(_id).update({ data: { n: _.inc(1) } })).stats, { updated: 1 });
    same((await items.get()).data.map((doc) => [doc._id, doc.n]), [[_id, 1]]);
    losing(2, /deleteDocument/);
    same((await items.doc(_id).remove()).stats, { removed: 1 });
    assert.equal(proxies.reduce((sum, proxy) => sum + proxy.lost, 0), 3);
  });
}

test('the repetition of a write states its age', async () => {
  const { wx, items, proxies, advance } = await start(3);
  Object.assign(proxies[0], { lose: /addDocument/, onLoss: () => advance(20000) });
  await items.add({ data: {} });
  const [first, second] = wx.phone.requests.filter(({ data }) => data.includes('addDocument')).map(({ header }) => header['x-yunbase-age']);
  assert.ok(first === undefined && Number(second) >= 20000, second);
  assert.equal((await items.count()).total, 1);
});

test('a write is not repeated after 60 seconds', async () => {
  const { wx, items, proxies, advance } = await start(3);
  Object.assign(proxies[0], { lose: /addDocument/, onLoss: () => advance(60000) });
  await fails(items.add({ data: {} }), -1, /cannot reach/);
  assert.equal(wx.phone.requests.filter(({ data }) => data.includes('addDocument')).length, 1);
});

for (const count of [1, 3]) {
  test(`a function call whose response is lost runs once, with ${count} of the addresses`, async () => {
    const { wx, cloud, proxies } = await start(count);
    const data = { tag: newName() };
    const countRuns = async () => (await cli('db', 'find', runs, JSON.stringify(data))).length;
    proxies[0].lose = /random/;
    const { result } = await cloud.callFunction({ name: 'random', data });
    assert.equal(await countRuns(), 1);
    const [lost, repeated] = wx.phone.requests.filter(({ url }) => url.endsWith('/random'));
    assert.ok(repeated.url.startsWith(proxies[1 % count].url));
    // Only a later attempt may go to another node: attempt 1 does not look for a stored outcome.
    const headers = { ...lost.header, 'x-yunbase-attempt': '3' };
    const replayed = await fetch(`${urls[2]}/v1/functions/random`, { method: 'POST', headers, body: lost.data });
    assert.equal(await replayed.json(), result);
    assert.equal(await countRuns(), 1);
    assert.notEqual((await cloud.callFunction({ name: 'random', data })).result, result);
    assert.equal(await countRuns(), 2);
  });
}

test('a write from onHide moves to a working address without waiting for the app to be shown', async () => {
  const { wx, items, proxies } = await start(2, { wx: createWx({ backgroundMs: 3600000 }) });
  await items.count();
  proxies[0].stop();
  wx.phone.hide();
  await items.add({ data: {} });
  assert.equal((await items.count()).total, 1);
});

test('sign-in, queries, files, views and watches move to a working address', async () => {
  const storage = new Map();
  const { wx, cloud, globals, items, proxies, install } = await start(3, { storage });
  proxies[0].lose = /signin\/with\/provider/;
  const page = { ...globals.Page({}), setData: (changes) => Object.assign(page.data, changes) };
  page.onLoad();
  const watch = watching(items);
  await watch.shows();
  assert.equal(wx.phone.logins, 2);
  assert.equal(page.data.yunbaseFiles.url, proxies[1].url);

  proxies[1].stop();
  const { _id } = await items.add({ data: {} });
  await watch.shows(_id);
  assert.deepEqual(watch.snapshots.map((snapshot) => snapshot.type), ['init', undefined]);
  assert.equal(page.data.yunbaseFiles.url, proxies[2].url);
  assert.equal(launch({ storage, install }).globals.Page({}).data.yunbaseFiles.url, proxies[2].url);

  proxies[2].lose = /^\/storage/;
  const { fileID } = await cloud.uploadFile({ cloudPath: 'moved', filePath: wx.phone.tempFile('content') });
  proxies[0].lose = /^\/storage/;
  assert.equal(readFileSync((await cloud.downloadFile({ fileID })).tempFilePath, 'utf8'), 'content');
  assert.deepEqual(proxies.map((proxy) => proxy.lost), [2, 0, 1]);
});

test('without any working address calls and watches fail, and work again later', async () => {
  const { items, proxies } = await start(2, { speed: 1000 });
  const watch = watching(items);
  await watch.shows();
  for (const proxy of proxies) proxy.stop();
  await fails(items.get(), -1, /^collection\.get:fail Error: cannot reach http/);
  const late = watching(items);
  await until(() => watch.errors.length > 0 && late.errors.length > 0);
  assert.deepEqual([watch, late].map(({ errors }) => errors.map((error) => error.errCode)), [[-402003], [-402002]]);
  proxies[1].down = false;
  await watching(items).shows();
});
