'use strict';
// Holds the commonest requests of a Mini Program and of the JSON API to recorded numbers of allocations, database reads and Raft entries, on one node
// with the settings of a new project. Times vary between machines, but these counts do not. After a saving, lower the numbers.

const test = require('node:test');
const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const path = require('node:path');
const { scratch, write } = require('../lib/programs');
const { Site } = require('../lib/operator');
const { startStandIn } = require('../wechat/stand-in');

const RECORDED = {
  'a document by id': { allocations: 158, reads: 2, entries: 0 },
  'the newest 20': { allocations: 277, reads: 22, entries: 0 },
  'an echo call': { allocations: 235, reads: 2, entries: 0 },
  'the newest 20 through a function': { allocations: 481, reads: 23, entries: 0 },
  'the newest 20 through a nested call': { allocations: 706, reads: 24, entries: 0 },
  'get, update and add through a function': { allocations: 1297, reads: 11, entries: 3 },
  'a document by id through the JSON API': { allocations: 128, reads: 1, entries: 0 },
  'a search by distance through the JSON API': { allocations: 2902, reads: 10, entries: 0 },
};
/** For buffers that grow in other steps, and for the thread on which a search runs. */
const ALLOCATIONS_MARGIN = 1.1;
/** Background work only adds to a count, so the least of many is that of the request. */
const SAMPLES = 60;
const APP = { appid: 'wx0000000000000011', secret: 'test-only-app-secret' };
const OPENID = 'o-ann';

const handler = (body) => ({ source: `const cloud = require('wx-server-sdk');
cloud.init();
const db = cloud.database();
exports.main = async (event) => { ${body} };` });
const FUNCTIONS = {
  echo: handler('return event.n;'),
  newest: handler(`return (await db.collection('orders').where({ _openid: cloud.getWXContext().OPENID }).orderBy('at', 'desc').limit(20).get()).data;`),
  nested: handler(`return (await cloud.callFunction({ name: event.name, data: {} })).result;`),
  buy: handler(`const tea = db.collection('goods').doc('tea');
    const { price } = (await tea.get()).data;
    await tea.update({ data: { sold: db.command.inc(1) } });
    await db.collection('sales').add({ data: { price } });
    return price;`),
};

const site = new Site(31800);
let token;
let isCounting;

async function post(route, body, headers) {
  const response = await fetch(site.url + route, { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) });
  const answer = await response.json();
  assert.ok(response.ok && !answer.code, JSON.stringify(answer));
  return answer;
}

/** A query, as the Mini Program client sends it. */
const query = async (clauses) => (await post('/web', { action: 'database.getDocument', env: site.env, access_token: token, collectionName: 'orders', ...clauses })).data.list;
/** A call, as it sends it. */
const call = (name, event = {}, key = randomUUID(), attempt = 1) => (
  post(`/v1/functions/${name}`, event, { authorization: `Bearer ${token}`, 'idempotency-key': key, 'x-yunbase-attempt': String(attempt) }));
/** An administrator's operation. Returns its documents. */
const execute = async (operation) => (
  (await post('/yunbase.v1.Data/Execute', { env: site.env, ...operation }, { authorization: `Bearer ${site.secretId}.${site.secretKey}` })).found.documents);

const REQUESTS = {
  'a document by id': async () => assert.equal((await query({ query: '{"_id":"order-7"}', limit: 1 })).length, 1),
  'the newest 20': async () => assert.equal((await query({ query: '{}', order: [{ field: 'at', direction: 'desc' }], limit: 20 })).length, 20),
  'an echo call': async () => assert.equal(await call('echo', { n: 7 }), 7),
  'the newest 20 through a function': async () => assert.equal((await call('newest'))[19].at, 20),
  'the newest 20 through a nested call': async () => assert.equal((await call('nested', { name: 'newest' }))[19].at, 20),
  'get, update and add through a function': async () => assert.equal(await call('buy'), 12),
  'a document by id through the JSON API': async () => assert.equal((await execute({ find: { collection: 'goods', filter: { _id: 'tea' } } })).length, 1),
  'a search by distance through the JSON API': async () => {
    const filter = { place: { $near: { $geometry: { type: 'Point', coordinates: [116.5, 39.5] } } } };
    assert.equal((await execute({ find: { collection: 'stores', filter } })).length, 1);
  },
};

const counts = async () => (await fetch(`${site.url}/costs`)).json();

async function leastCost(request) {
  const least = {};
  for (let sample = 0; sample < SAMPLES; sample++) {
    const before = await counts();
    await request();
    for (const [name, count] of Object.entries(await counts())) least[name] = Math.min(least[name] ?? Infinity, count - before[name]);
  }
  return least;
}

test.before(async () => {
  site.nodeVariables.YUNBASE_TEST_COSTS = '1';
  await site.bootstrap();
  isCounting = (await fetch(`${site.url}/costs`)).ok;
  const wechat = await startStandIn({ apps: { [APP.appid]: APP.secret } });
  await site.cli('auth', 'wechat', 'set', APP.appid, '--secret-file', write('app.secret', APP.secret), '--base-url', wechat.url);
  const auth = (route, body) => post(`/auth/v1/${route}?client_id=${site.env}`, body);
  const grant = await auth('provider/token', { provider_id: APP.appid, provider_code: OPENID, provider_params: { provider_code_type: 'open_id', appid: APP.appid } });
  token = (await auth('signin/with/provider', { provider_token: grant.provider_token })).access_token;
  wechat.close();

  const orders = { rules: 'PRIVATE', indexes: [{ name: 'newest', keys: { _openid: 1, at: -1 } }] };
  const policy = { invoke_default: "auth.loginType == 'WECHAT'" };
  write('shop/yunbase.json', JSON.stringify({ preset: 'production', policy, collections: { orders, goods: {}, sales: {}, stores: { indexes: [{ keys: { place: '2dsphere' } }] } } }));
  for (const [name, { source }] of Object.entries(FUNCTIONS)) {
    write(`shop/cloudfunctions/${name}/index.js`, source);
    write(`shop/cloudfunctions/${name}/config.json`, '{"timeout": 60}');
  }
  await site.cli('deploy', path.join(scratch, 'shop'));
  const rows = Array.from({ length: 40 }, (_, at) => JSON.stringify({ _id: `order-${at}`, _openid: OPENID, at, status: 'paid', items: [{ name: 'tea', count: 2 }] }));
  await site.cli('db', 'import', 'orders', write('orders.jsonl', rows.join('\n')));
  await site.cli('db', 'insert', 'goods', '{"_id": "tea", "price": 12, "sold": 0}');
  await site.cli('db', 'insert', 'stores', '{"place": {"type": "Point", "coordinates": [116.4, 39.9]}}');
});

for (const [name, recorded] of Object.entries(RECORDED)) {
  test(`${name} costs no more than is recorded`, async (t) => {
    if (!isCounting) return t.skip('only a development build counts');
    const [cost, ofCounting] = [await leastCost(REQUESTS[name]), await leastCost(() => {})];
    cost.allocations -= ofCounting.allocations;
    t.diagnostic(JSON.stringify(cost));
    assert.ok(cost.allocations <= recorded.allocations * ALLOCATIONS_MARGIN, `${cost.allocations} allocations; ${recorded.allocations} are recorded`);
    assert.deepEqual({ ...cost, allocations: recorded.allocations }, recorded);
  });
}

test('a call whose nested call writes is not repeated', async () => {
  const [key, before] = [randomUUID(), (await site.documents('sales')).length];
  for (const attempt of [1, 2]) assert.equal(await call('nested', { name: 'buy' }, key, attempt), 12);
  assert.equal((await site.documents('sales')).length, before + 1);
});
