'use strict';
// What the first moments of an app look like: views before the token, chained components, and single-page mode.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const vm = require('node:vm');
const { retry, until } = require('../../lib/wait');
const { cli, createCollection, createEnv, createPhone, env, fails, launch, load, newName, same, urls } = require('./client-harness');
const { createProxy } = require('./client-proxy');
const { createWx } = require('./wx');

const wxs = load('wx-cloud.wxs', vm.createContext({}));
const install = { url: urls[0] };

let goods;
let id;
before(async () => {
  await createEnv();
  goods = await createCollection();
  await cli('rules', 'set', goods, 'readonly');
  await cli('rules', 'set', '_sys.files', 'readonly');
  await cli('policy', 'set', 'unsigned_file_urls=false');
  const { wx, cloud, db } = launch({ install });
  id = (await cloud.uploadFile({ cloudPath: 'picture', filePath: wx.phone.tempFile('picture') })).fileID;
  await db.collection(goods).add({ data: { image: id } });
  await until(async () => (await fetch(`${urls[0]}/storage/${env}/picture`)).status === 403);
});

const read = async (url) => (await fetch(url)).text();

/** A view that records each `src` that its image gets. */
function viewOf(data) {
  const view = { data, sources: [wxs.url(id, data.yunbaseFiles)] };
  view.setData = (changes) => view.sources.push(wxs.url(id, Object.assign(data, changes).yunbaseFiles));
  return view;
}

function pageOf({ globals }) {
  const { data, onLoad } = globals.Page({});
  const page = viewOf(data);
  onLoad.call(page);
  return page;
}

test('an image has an empty src until the token is there, also after hours in the background', async () => {
  const app = launch({ install });
  const page = pageOf(app);
  assert.equal(app.client.fileUrl(id), '');
  await until(() => page.sources.length > 1);
  assert.deepEqual(page.sources, ['', app.client.fileUrl(id)]);
  assert.equal(await read(page.sources[1]), 'picture');

  app.wx.phone.hide();
  app.advance(3 * 3600000);
  app.wx.phone.show();
  assert.deepEqual(page.sources.slice(2), ['']);
  assert.equal(app.client.fileUrl('cloud://other.b/x'), `${urls[0]}/storage/other/x`);
  await until(() => page.sources.length > 3);
  assert.equal(await read(page.sources[3]), 'picture');
});

test('an id from a result has a URL, even if the token arrives after the result', async () => {
  const proxy = await createProxy(urls[0]);
  proxy.hold = /getViewToken/;
  const wx = createWx();
  const { request } = wx;
  let answered = false;
  wx.request = (options) => request({ ...options, complete: () => (answered ||= options.data.includes(goods)) });
  const { db, client } = launch({ wx, install: { url: proxy.url } });
  const url = db.collection(goods).get().then(({ data }) => client.fileUrl(data[0].image));
  await until(() => answered);
  proxy.release();
  assert.equal(await read(await url), 'picture');
});

test('images stay empty while the server cannot be reached, and load when the network returns', async () => {
  const proxy = await createProxy(urls[0]);
  proxy.stop();
  const app = launch({ install: { url: proxy.url } });
  const page = pageOf(app);
  await until(() => app.warnings.length > 0);
  assert.deepEqual(page.sources, ['']);
  proxy.down = false;
  app.wx.phone.setNetwork('4g');
  await app.db.collection(goods).count();
  await until(() => page.sources.length > 1);
  assert.equal(await read(page.sources[1]), 'picture');
});

test('if no token is to be expected, URLs have none, which is enough for public files', async () => {
  const plain = `${urls[0]}/storage/${env}/picture`;
  const withoutInit = createPhone();
  withoutInit.client.install(install);
  assert.deepEqual(pageOf(withoutInit).sources, [plain]);
  const page = pageOf(launch({ install, wx: createWx({ loginCode: () => assert.fail('refused') }) }));
  await retry(() => assert.deepEqual(page.sources, ['', plain]));
});

/** The part of glass-easel's builder that matters here: every step adds to the earlier ones. */
function createBuilder() {
  const steps = { data: [], attached: [], detached: [], methods: [], options: [] };
  const step = (name) => function (value) {
    steps[name].push(value);
    return this;
  };
  return {
    data: step('data'),
    methods: step('methods'),
    options: step('options'),
    lifetime(name, listener) {
      return step(name).call(this, listener);
    },
    register: () => steps,
  };
}

test('a chained component converts ids like any other', async () => {
  const { globals, client } = createPhone();
  globals.Component = createBuilder;
  client.install(install).init({ env });
  const steps = globals.Component()
    .options({ pureDataPattern: /^[_y]/ })
    .data(() => ({ pic: id }))
    .methods({ onShareTimeline: () => ({ imageUrl: id }) })
    .register();
  const create = () => viewOf(Object.assign({}, ...steps.data.map((data) => data())));
  const [shown, removed] = [create(), create()];
  for (const [view, lifetime] of [[shown, 'attached'], [removed, 'attached'], [removed, 'detached']]) {
    for (const listener of steps[lifetime]) listener.call(view);
  }
  await until(() => shown.sources.length > 1);
  const url = client.fileUrl(shown.data.pic);
  assert.equal(await read(url), 'picture');
  assert.deepEqual([shown.sources, removed.sources, create().sources], [['', url], [''], [url]]);
  same(steps.methods[0].onShareTimeline(), { imageUrl: url });
  assert.deepEqual(['year', 'yunbaseFiles'].map((name) => steps.options[0].pureDataPattern.test(name)), [true, false]);
});

const fromMoments = (storage) => launch({ install, wx: createWx({ scene: 1154, storage }) });

test('a page opened from Moments reads as an anonymous user', async () => {
  const { wx, db, client, warnings } = fromMoments();
  const { data } = await db.collection(goods).get();
  assert.equal(await read(client.fileUrl(data[0].image)), 'picture');
  assert.deepEqual([wx.phone.logins, warnings], [0, []]);
});

test('single-page mode and normal launches never share a session', async () => {
  const storage = new Map();
  const notes = await createCollection();
  const addAndList = async ({ db }, _id) => {
    await db.collection(notes).add({ data: { _id } });
    return (await db.collection(notes).orderBy('_id', 'asc').get()).data.map((doc) => doc._id);
  };
  same(await addAndList(fromMoments(storage), 'a'), ['a']);
  const normal = launch({ install, storage });
  assert.equal(normal.client.fileUrl(id), '');
  same(await addAndList(normal, 'b'), ['b']);
  assert.equal(normal.wx.phone.logins, 1);
  same(await addAndList(fromMoments(storage), 'c'), ['a', 'c']);
});

test('if the policy refuses anonymous users, the error names the setting', async () => {
  const closed = newName();
  await createEnv(closed);
  await cli('policy', 'set', 'sign_in.anonymous=false', '--env', closed);
  await retry(async () => {
    const { db } = launch({ install, init: { env: closed }, wx: createWx({ scene: 1154 }) });
    await fails(db.collection(goods).get(), -1, /yunbase policy set sign_in\.anonymous=true.*opened from Moments/);
  });
});
