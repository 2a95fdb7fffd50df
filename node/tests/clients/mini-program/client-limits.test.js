'use strict';
// One runtime for all subpackages, six connections to a host, and WeChat's ration of logins. All times are simulated.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { fails, load } = require('./client-phone');
const { BALANCER, FILE_ID, Simulation, URLS } = require('./client-simulation');

const query = (cloud) => cloud.database().collection('items').count();
const container = (cloud) => cloud.callContainer({ service: 'shop', method: 'POST' });
const download = (cloud) => cloud.downloadFile({ fileID: FILE_ID });
const times = (count, call) => Array.from({ length: count }, call);
const codesOf = (net) => net.sent(/provider_code/).map(({ data }) => JSON.parse(data).provider_code);

/** Launches an app, whose sign-in begins with these settings. */
function launch(urls, settings) {
  const net = Object.assign(new Simulation(), { loginMs: 100 }, settings);
  return { net, cloud: net.launch(urls) };
}

async function signedIn(urls, settings) {
  const { net, cloud } = launch(urls);
  await net.pass(1000);
  return { net: Object.assign(net, { requests: [] }, settings), cloud };
}

test('install with equal options keeps the client, also from the copy in an independent subpackage', async () => {
  const { net, cloud } = await signedIn([BALANCER]);
  const { wx, Page } = net.globals;
  const copy = load('wx-cloud.js', net.globals);
  for (const options of [{ urls: [BALANCER] }, { url: `${BALANCER}/` }]) assert.equal(copy.install(options), cloud);
  assert.deepEqual([wx.cloud, wx.cloud.config.env, net.globals.Page], [cloud, 'demo', Page]);
  await net.time(query(wx.cloud));
  assert.equal(net.logins.length, 1);
  assert.equal(copy.fileUrl(FILE_ID), `${BALANCER}/storage/demo/a?viewer=t`);

  const wrapped = (wx.cloud = { ...cloud, callFunction() {} });
  assert.deepEqual([copy.install({ url: BALANCER }), wx.cloud], [wrapped, wrapped]);
});

test('install with other options replaces the client, and wraps Page only once', async () => {
  const { net } = await signedIn([BALANCER]);
  const { wx, Page } = net.globals;
  const copy = load('wx-cloud.js', net.globals);
  for (const [change, env] of [[{ env: 'prod' }, 'prod'], [{ devUser: 'ann' }, undefined], [{ devUser: 'ann', url: URLS[0] }, undefined]]) {
    const { database } = wx.cloud;
    assert.notEqual(copy.install({ url: BALANCER, ...change }).database, database);
    assert.deepEqual([wx.cloud.config.env, net.globals.Page], [env, Page]);
  }
});

test('slow services, downloads and a slow query do not make a healthy node count as silent', async () => {
  for (const [containers, downloads] of [[5, 0], [2, 3], [8, 8]]) {
    const { net, cloud } = await signedIn(URLS, { workMs: 8000, queryMs: 8000 });
    const files = times(downloads, () => download(cloud));
    await net.pass(100);
    await net.time(Promise.all([...files, ...times(containers, () => container(cloud)), query(cloud)]));
    assert.deepEqual(net.sent(/cloudrun|\/storage\/|database/).map(({ node }) => node), Array(containers + downloads + 1).fill(0));
    assert.deepEqual(net.sent(/healthz/).filter(({ node }) => node !== 0), []);
  }
});

test('behind a balancer, six stuck queries leave a silent node after 4 seconds', async () => {
  const { net, cloud } = await signedIn([BALANCER], { states: ['silent', 'fit', 'fit'], choices: Array(6).fill(0) });
  const queries = Promise.all(times(6, () => query(cloud)));
  await net.pass(100);
  net.choices = Array(100).fill(1);
  assert.equal(await net.time(queries), 4050);
});

test('slow services and downloads do not hold up a query', async () => {
  const { net, cloud } = await signedIn(URLS, { workMs: 8000 });
  const others = [...times(8, () => download(cloud)), ...times(8, () => container(cloud))];
  await net.pass(1000);
  assert.equal(await net.time(query(cloud)), 50);
  await net.time(Promise.all(others));
});

for (const [fault, settings, errCode] of [
  ['a refused connection', { states: Array(3).fill('dead') }, -1],
  ['an unlisted domain', { errMsg: 'request:fail url not in domain list' }, -1],
  ['an expired certificate', { errMsg: 'request:fail net::ERR_CERT_DATE_INVALID' }, -1],
  ['a node that is out of service', { states: Array(3).fill('unfit') }, -501002],
]) {
  test(`${fault} costs one login, however many calls fail`, async (t) => {
    t.mock.method(console, 'warn', () => {});
    for (const urls of [[BALANCER], URLS]) {
      const { net, cloud } = launch(urls, settings);
      for (let calls = 0; calls < 3; calls++) await fails(net.time(query(cloud)), errCode);
      Object.assign(net, { states: Array(3).fill('fit'), errMsg: undefined });
      await net.time(query(cloud));
      assert.equal(net.logins.length, 1);
    }
  });
}

test('a code that a node may have used is not sent again, and logins are 300 ms apart in all environments', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const { net, cloud } = launch([BALANCER], { errMsg: 'request:fail net::ERR_CONNECTION_RESET' });
  await net.time(Promise.all([cloud, new cloud.Cloud({ resourceEnv: 'other' })].map((one) => fails(query(one), -1))));
  assert.deepEqual([codesOf(net).length, new Set(codesOf(net)).size], [18, 18]);
  assert.equal(Math.min(...net.logins.slice(1).map((at, index) => at - net.logins[index])), 300);
});

test('a kept code is replaced before it expires, and when a node rejects it', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const { net, cloud } = launch([BALANCER], { states: Array(3).fill('dead') });
  await net.pass(400000);
  await fails(net.time(query(cloud)), -1);
  assert.deepEqual([...new Set(codesOf(net))], ['code-1', 'code-2']);
  Object.assign(net, { states: Array(3).fill('fit'), invalidCodes: ['code-2'], requests: [] });
  await net.time(query(cloud));
  assert.deepEqual(codesOf(net), ['code-2', 'code-3']);

  const refused = launch([BALANCER], { invalidCodes: ['code-1'] });
  await fails(refused.net.time(query(refused.cloud)), -1, /invalid code/);
  assert.equal(refused.net.logins.length, 1);
});
