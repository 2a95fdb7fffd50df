'use strict';
// What the worker adds to the official SDKs: special values are stored in every operator, and node-sdk 4 and js-sdk 3 act for their call.

const assert = require('node:assert/strict');
const { writeFileSync } = require('node:fs');
const path = require('node:path');
const test = require('node:test');
const { ANEW, call, cliAside, collection, dev, folderOf, install, newFunction, pause, rows } = require('./harness');
const { newUser, newWechatUser } = require('./callers');

const OLD = ['wx-server-sdk-0.8', 'wx-server-sdk-1', 'wx-server-sdk-2.0', 'wx-server-sdk-2.2', 'wx-server-sdk-2', 'node-sdk-2.4'];
const CURRENT = ['wx-server-sdk', '@cloudbase/node-sdk', 'node-sdk-4'];
const DAY_MS = 86_400_000;

/** Runs in a function, and updates the document `sdk` through that package. */
async function store({ sdk, name, way }) {
  const [cloud, isWechat] = [require(sdk), sdk.startsWith('wx-')];
  const app = cloud.init({ env: process.env.TCB_ENV });
  const db = (isWechat ? cloud : app).database();
  const [_, logs, change] = [db.command, db.collection(name), (data) => (isWechat ? { data } : data)];
  const [now, tomorrow] = [db.serverDate(), db.serverDate({ offset: 86_400_000 })];
  const entry = { at: now, since: new Date(5), place: new db.Geo.Point(1, 2), pattern: /a/i, plain: { offset: 0 } };
  const line = new db.Geo.LineString([new db.Geo.Point(1, 2), new db.Geo.Point(3, 4)]);
  const ways = {
    set: () => logs.doc(sdk).update(change({ list: _.set([entry]), nested: { one: _.set(entry) }, line: _.set(line), appended: _.push([entry]), plain: entry })),
    operators: () => logs.where({ _id: sdk }).update(change({
      pushed: _.push({ each: [entry], slice: -50 }),
      added: _.addToSet({ $each: [entry] }),
      first: _.unshift([entry]),
      latest: _.max(now),
      earliest: _.min(now),
      expiring: _.pull({ at: _.lt(tomorrow) }),
    })),
    raw: () => logs.doc(sdk).update(change({ $set: { raw: entry } })),
    transaction: () => db.runTransaction((transaction) => transaction.collection(name).doc(sdk).update(change({ committed: _.set([entry]) }))),
    element: async () => (await logs.where({ _id: sdk, list: _.elemMatch({ at: _.lt(tomorrow) }) }).count()).total,
    async stage() {
      const found = await logs.aggregate().match({ _id: sdk }).project({ isPast: _.aggregate.lt(['$plain.at', tomorrow]), now: _.aggregate.literal(now) }).end();
      const [{ isPast, now: stamp }] = found.list ?? found.data;
      return isPast && stamp instanceof Date;
    },
    command: () => logs.doc(sdk).update(change({ list: _.set([{ count: _.inc(1) }]) })),
  };
  return ways[way]();
}

/** Runs in a function. It first checks that no request can leave for the vendor. */
async function act(app, { way, name, target, uid, key }) {
  for (const endpoint of ['GATEWAY', 'CLOUD_API']) require('assert').match(app.request.getBaseEndPoint(endpoint), /^http:\/\/127\.0\.0\.1:/);
  const ways = {
    caller: () => app.auth().getUserInfo(),
    nested: async () => (await app.callFunction({ name: target, data: {} })).result,
    user: async () => (await app.auth().getEndUserInfo(uid)).userInfo.uid,
    add: async () => (await app.database().collection(name).add({ _id: uid })).id,
    remove: () => app.database().collection(name).where({ no: undefined, _id: app.database().command.exists(true) }).remove(),
    async credit() {
      const db = app.database();
      while ((await db.collection(name).where({ isOpen: true }).count()).total === 0) await require('timers/promises').setTimeout(50);
      return (await db.collection(name).doc('wallet').update({ n: db.command.inc(100) })).updated;
    },
    ticket: () => require('@cloudbase/js-sdk').init({ credentials: key }).auth().createTicket('admin-1'),
  };
  return ways[way]();
}

const [storing, inner, latest, direct, server] = Array.from({ length: 5 }, newFunction);
let ann, webUser;

test.before(async () => {
  const acting = (load) => ({ source: `${load}; const app = sdk.init(); exports.main = (event) => (${act})(app, event)`, timeout: 60, concurrency: 4 });
  const folder = folderOf({
    [storing]: { source: `exports.main = ${store}`, timeout: 60, memorySize: 512 },
    [inner]: "const cloud = require('wx-server-sdk'); exports.main = () => ({ openid: cloud.getWXContext().OPENID, source: cloud.getWXContext().SOURCE })",
    [latest]: acting("const sdk = require('@cloudbase/node-sdk')"),
    [direct]: acting("const sdk = require('@cloudbase/js-sdk')"),
    [server]: `const app = require('@cloudbase/node-sdk').init(); require('http').createServer((request, response) => request.on('data', (body) =>
      (${act})(app, JSON.parse(body)).catch((error) => error.message).then((result) => response.end(JSON.stringify(result))))).listen(9000)`,
  });
  writeFileSync(path.join(folder, server, 'scf_bootstrap'), '#!/bin/bash\nnode index.js\n');
  const packages = {
    [storing]: Object.fromEntries([...OLD, 'node-sdk-4'].map((sdk) => [sdk, '0'])),
    [latest]: { '@cloudbase/node-sdk': '4' },
    [direct]: { '@cloudbase/js-sdk': '3', '@cloudbase/signature-nodejs': '2' },
    [server]: { '@cloudbase/node-sdk': '4' },
  };
  for (const [name, dependencies] of Object.entries(packages)) {
    writeFileSync(path.join(folder, name, 'package.json'), JSON.stringify({ dependencies }));
    install(path.join(folder, name));
  }
  await cliAside('deploy', folder);
  [ann, webUser] = await Promise.all([newWechatUser(), newUser()]);
});

const node = dev.http[0];

for (const sdk of [...CURRENT, ...OLD]) {
  test(`${sdk} stores special values inside every operator, and a plain offset as it is`, async () => {
    const kept = { at: new Date(Date.now() + 9 * DAY_MS) };
    const logs = await collection([{ _id: sdk, expiring: [{ at: new Date(5) }, kept], latest: new Date(5), earliest: kept.at }]);
    const run = (way) => call(storing, { sdk, name: logs.collectionName, way }, { node });
    const [hasOperators, isCurrent] = [sdk !== 'wx-server-sdk-0.8', CURRENT.includes(sdk)];
    for (const way of ['set', 'raw', ...(hasOperators ? ['operators', 'transaction'] : [])]) await run(way);
    await assert.rejects(run('command'), /`inc` cannot be used inside an array or another command/);

    const [stored] = (await logs().doc(sdk).get()).data;
    const assertIsNow = (date) => assert.ok(date instanceof Date && Math.abs(date - Date.now()) < DAY_MS, JSON.stringify(date));
    const lists = hasOperators ? ['list', 'appended', 'pushed', 'added', 'first', 'committed'] : ['list', 'appended'];
    for (const { at, since, place, plain } of [stored.nested.one, stored.plain, stored.raw, ...lists.map((field) => stored[field][0])]) {
      assertIsNow(at);
      assert.deepEqual([since, place.toJSON(), plain], [new Date(5), { type: 'Point', coordinates: [1, 2] }, { offset: 0 }]);
    }
    assert.deepEqual(stored.line.toJSON(), { type: 'LineString', coordinates: [[1, 2], [3, 4]] });
    assert.equal((await logs().where({ 'list.0.pattern': { $type: 'regex' } }).count()).total, 1);
    if (!hasOperators) return;
    [stored.latest, stored.earliest].forEach(assertIsNow);
    assert.deepEqual(stored.expiring, [kept]);
    assert.equal(await run('element'), 1);
    if (isCurrent) assert.equal(await run('stage'), true);
  });
}

for (const [title, target] of Object.entries({ 'node-sdk 4': latest, 'js-sdk 3': direct })) {
  test(`one app of ${title} acts for each of the calls that overlap`, async () => {
    const users = [ann, await newWechatUser(), webUser];
    const each = (event) => Promise.all(users.map(({ token }) => call(target, event, { token, node })));
    assert.deepEqual((await each({ way: 'caller' })).map(({ uid }) => uid), users.map(({ uid }) => uid));
    const ofWechat = ({ openid }) => ({ openid, source: 'wx_client,scf' });
    assert.deepEqual(await each({ way: 'nested', target: inner }), [ofWechat(users[0]), ofWechat(users[1]), { source: 'web_client,scf' }]);
    assert.deepEqual(await each({ way: 'user', uid: webUser.uid }), Array(3).fill(webUser.uid));
  });

  test(`${title} writes as its function, and not with an undefined condition`, async () => {
    const orders = await collection();
    const run = (way) => call(target, { way, name: orders.collectionName, uid: 'first' }, { token: ann.token, node });
    assert.equal(await run('add'), 'first');
    await assert.rejects(run('remove'), /`no` is undefined, so the write/);
    assert.equal(rows('db', 'history', orders.collectionName, '--origin', `function:${target}`).length, 1);
    assert.equal((await orders().count()).total, 1);
  });

  test(`only one attempt of a call writes through ${title}`, async () => {
    const wallets = await collection([{ _id: 'wallet', n: 0 }]);
    const name = wallets.collectionName;
    const attempt = (number) => call(target, { way: 'credit', name }, { node: dev.http[number - 1], headers: { 'idempotency-key': name, 'x-yunbase-attempt': number } });
    await Promise.all(dev.http.slice(0, 2).map((other) => call(target, { way: 'caller' }, { node: other })));
    // The pauses let both attempts run before either may write. The outcome is the same if they do not.
    const first = attempt(1).catch(() => {});
    await pause(200);
    const second = attempt(2);
    await pause(200);
    await wallets().add({ isOpen: true });
    assert.equal(await second, 1);
    await first;
    assert.equal(await attempt(3), 1);
    assert.equal((await wallets().doc('wallet').get()).data[0].n, 100);
  });
}

test('node-sdk 4 reaches the node from an HTTP function, with the same guard', async () => {
  const orders = await collection();
  const run = async (way) => {
    const body = JSON.stringify({ way, name: orders.collectionName, uid: webUser.uid });
    return (await fetch(`${node}/v1/functions/${server}`, { method: 'POST', headers: { ...ANEW, authorization: `Bearer ${ann.token}` }, body })).json();
  };
  assert.deepEqual([await run('add'), await run('user')], [webUser.uid, webUser.uid]);
  assert.match(await run('remove'), /`no` is undefined, so the write/);
});

test('node-sdk 4 signs a ticket with a key file that names the environment differently', async () => {
  const [key] = rows('auth', 'ticket-key', 'create');
  const ticket = await call(latest, { way: 'ticket', key: { ...key, env_id: 'cloud1-old' } }, { node });
  const headers = { ...ANEW, 'content-type': 'application/json' };
  const response = await fetch(`${node}/auth/v1/signin/custom?client_id=${dev.env}`, { method: 'POST', headers, body: JSON.stringify({ ticket }) });
  assert.equal(response.status, 200, await response.text());
});
