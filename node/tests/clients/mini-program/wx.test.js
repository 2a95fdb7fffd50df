'use strict';
// The rules of WeChat that the stand-in for `wx` enforces.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { after, before, test } = require('node:test');
const { until } = require('../../lib/wait');
const { createWx } = require('./wx');

// `/open` is never answered.
const server = http.createServer((request, response) => request.url === '/open' || response.end(request.headers.referer));
before(() => once(server.listen(0, '127.0.0.1'), 'listening'));
after(() => server.close().closeAllConnections());

function start(t, options) {
  const wx = createWx(options);
  t.after(() => wx.phone.close());
  const call = (api, path, more) => new Promise((resolve) => {
    wx[api]({ url: `http://127.0.0.1:${server.address().port}${path}`, ...more, complete: ({ errMsg, data }) => resolve(data ?? errMsg) });
  });
  return { wx, phone: wx.phone, call };
}

test('a hidden app loses its requests, and starts none until it is shown', async (t) => {
  const { phone, call } = start(t, { backgroundMs: 0 });
  const open = call('request', '/open');
  await phone.hide();
  const outcomes = await Promise.all([open, call('downloadFile', '/'), call('connectSocket', '/')]);
  assert.deepEqual(outcomes, ['request', 'downloadFile', 'connectSocket'].map((api) => `${api}:fail interrupted`));
  phone.show();
  assert.equal(await call('downloadFile', '/'), 'downloadFile:ok');
});

test('apps and games have their own names for the events', (t) => {
  for (const [game, name, absent] of [[false, 'App', ''], [true, '', 'App']]) {
    const { wx, phone } = start(t, { game });
    const events = [];
    for (const event of ['Hide', 'Show']) wx[`on${name}${event}`](() => events.push(event));
    phone.hide();
    phone.show();
    assert.deepEqual([events, wx[`on${absent}Show`]], [['Hide', 'Show'], undefined]);
  }
});

test('at most 10 requests are open, and a change of network ends them', async (t) => {
  const { wx, phone, call } = start(t);
  const changes = [];
  wx.onNetworkStatusChange((change) => changes.push(change));
  const open = Array.from({ length: 10 }, () => call('request', '/open'));
  assert.equal(await call('downloadFile', '/'), 'downloadFile:fail exceed max task count');
  phone.setNetwork('none');
  for (const outcome of await Promise.all([...open, call('request', '/')])) assert.match(outcome, /^request:fail net::/);
  assert.deepEqual(changes, [{ isConnected: false, networkType: 'none' }]);
});

test('requests and downloads share six connections to a host', async (t) => {
  const { phone, call } = start(t);
  const held = [];
  const hold = (request, response) => request.url === '/open' && held.push(response);
  server.on('request', hold);
  t.after(() => server.off('request', hold));
  const open = ['request', 'downloadFile'].flatMap((api) => [1, 2, 3].map(() => call(api, '/open')));
  await until(() => held.length === 6);
  assert.equal(await call('request', '/', { timeout: 100 }), 'request:fail timeout');
  assert.match(await call('request', '/', { enableHttp2: true }), /servicewechat/);
  assert.match(await call('uploadFile', '/', { filePath: phone.tempFile('a') }), /servicewechat/);
  const queued = call('request', '/');
  held[0].end();
  assert.match(await queued, /servicewechat/);
  phone.setNetwork('none');
  await Promise.all(open);
});

test('the highest rate of logins is recorded', async (t) => {
  const { wx, phone } = start(t);
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  for (now of [0, 500, 999, 1000, 5000]) await wx.login();
  assert.deepEqual([phone.logins, phone.loginsPerSecondMax], [5, 3]);
});

test('the Referer cannot be set', async (t) => {
  const { call } = start(t, { appid: 'wx1' });
  assert.equal(await call('request', '/', { header: { Referer: 'mine' } }), 'https://servicewechat.com/wx1/0/page-frame.html');
});

test('single-page mode has no login', async (t) => {
  await assert.rejects(start(t, { scene: 1154 }).wx.login(), { errMsg: /^login:fail/ });
});
