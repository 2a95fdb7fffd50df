'use strict';
// A missing OPENID never widens a query, whatever the field, SDK or transport, and optional filters keep working.
// The tests run in order: first without `compatibility`, then the same functions at 0.6.

const test = require('node:test');
const assert = require('node:assert/strict');
const { writeFileSync } = require('node:fs');
const path = require('node:path');
const { js2 } = require('../clients/js/apps');
const { ANEW, call, cli, cliAside, collection, dev, eventually, folderOf, install, newFunction } = require('./harness');
const { newUser, newWechatUser } = require('./callers');

const PROVIDED = ['wx-server-sdk', '@cloudbase/node-sdk'];
/** One for each release of `@cloudbase/database` that the provided ones lack. */
const OWN = ['wx-server-sdk-0.8', 'wx-server-sdk-1', 'wx-server-sdk-2.0', 'wx-server-sdk-2.2', 'wx-server-sdk-2', 'node-sdk-2.4'];
const REFUSED = /condition on `[\w.]+` is undefined.*no OPENID/;
const DECLARE = /set the variable OPENID_OPTIONAL to true/;

/** Runs in a function, and returns the number of documents or the error of each named case. `source` is how it reads the caller's id. */
async function run({ sdk = 'wx-server-sdk', name, cases, transport = 'direct', source = 'context', uid }, others) {
  process.env.DATABASE_TRANSPORT = transport;
  const [cloud, isWechat] = [require(sdk), sdk.startsWith('wx-')];
  const app = cloud.init({ env: process.env.TCB_ENV });
  const context = () => (isWechat ? cloud : require('wx-server-sdk')).getWXContext();
  const OPENID = {
    context: () => context().OPENID,
    union: () => context().UNIONID,
    copy: () => ({ ...context() }).OPENID,
    json: () => JSON.parse(JSON.stringify(context())).OPENID,
    variable: () => process.env.WX_OPENID,
    cloudbase: () => require('@cloudbase/node-sdk').getCloudbaseContext().WX_OPENID,
    unread: () => void [context().ENV, require('util').inspect(context()), require('@cloudbase/node-sdk').init().auth().getUserInfo()],
    ...others,
  }[source]();
  const db = (isWechat ? cloud : app).database();
  const [orders, _, mine] = [db.collection(name), db.command, () => ({ _openid: OPENID, state: 'open' })];
  const closed = isWechat ? { data: { state: 'closed' } } : { state: 'closed' };
  const all = {
    get: () => orders.where(mine()).get(),
    count: () => orders.where(mine()).count(),
    update: () => orders.where(mine()).update(closed),
    remove: () => orders.where(mine()).remove(),
    equal: () => orders.where({ _openid: _.eq(OPENID), state: 'open' }).get(),
    among: () => orders.where({ _openid: _.in([OPENID]) }).get(),
    either: () => orders.where(_.or([{ _openid: OPENID }, { state: 'public' }])).get(),
    nested: () => orders.where({ buyer: { openId: OPENID }, state: 'open' }).get(),
    match: () => orders.aggregate().match(mine()).end(),
    expression: () => orders.aggregate().match(_.expr(_.aggregate.eq(['$_openid', OPENID]))).end(),
    pipeline: () => orders.aggregate().lookup({ from: name, as: 'all', pipeline: _.aggregate.pipeline().match(mine()).done() }).end(),
    rawLookup: () => orders.aggregate().lookup({ from: name, as: 'all', pipeline: [{ $match: mine() }] }).end(),
    rawPipeline: () => orders.options({ raw: true }).aggregate([{ $match: mine() }]).end(),
    transaction: () => db.runTransaction((transaction) => transaction.collection(name).where(mine()).get()),
    owner: () => orders.where({ owner: OPENID, state: 'open' }).get(),
    ownerUpdate: () => orders.where({ owner: OPENID, state: 'open' }).update(closed),
    ownerEqual: () => orders.where({ owner: _.eq(OPENID), state: 'open' }).get(),
    ownerMatch: () => orders.aggregate().match({ owner: OPENID, state: 'open' }).end(),
    ownerOrUid: () => orders.where(_.or([{ owner: OPENID, state: 'open' }, { owner: uid }])).get(),
    ownerAndComment: () => orders.where({ $comment: uid, owner: OPENID }).get(),
    unionid: () => orders.where({ unionid: OPENID, state: 'open' }).get(),
    optional: () => orders.where({ color: undefined, state: 'open' }).get(),
    own: () => orders.where({ owner: OPENID || uid, color: undefined }).get(),
    ownAnd: () => orders.where(_.and([{ owner: _.eq(OPENID || uid) }, { color: undefined, state: 'open' }])).get(),
    chained: () => orders.where({ owner: OPENID, state: 'open' }).orderBy('state', 'asc').skip(0).limit(9).field({ state: true }).update(closed),
    returning: () => orders.where(mine()).options({ multiple: false }).updateAndReturn(closed),
    transactionWrite: () => db.runTransaction((transaction) => transaction.collection(name).where(mine()).remove()),
    output: () => orders.options({ raw: true }).aggregate([{ $match: mine() }, { $limit: 1 }, { $out: name }]).end(),
    replaced: () => orders.where(mine()).where({ state: 'none' }).remove(),
    optionalUpdate: () => orders.where({ color: undefined, state: 'none' }).update(closed),
    // The number of the older guard's modules and hooks in this thread.
    legacy: () => {
      const modules = Object.keys(require(['mod', 'ule'].join(''))._cache).filter((file) => /legacy.(openid|authored|child)/.test(file));
      return { total: modules.length + !String(JSON.parse).includes('[native code]') + ('SOURCE' in {}) };
    },
    branch: () => orders.where(_.and([{ state: 'open' }, _.or([{ no: 9 }, { phone: undefined }])])).update(closed),
    clear: () => orders.where(_.and([{ kind: undefined }, { shop: undefined }])).remove(),
    pattern: () => orders.where({ state: db.RegExp({ regexp: '^op' }) }).get(),
  };
  const outcomes = {};
  for (const one of cases) {
    try {
      const result = await all[one]();
      outcomes[one] = result.total ?? result.stats?.updated ?? result.stats?.removed ?? result.deleted ?? (result.list ?? result.data).length;
    } catch (error) {
      outcomes[one] = error.message;
    }
  }
  return outcomes;
}

/** Runs in a function, and has a thread make the query with the id from a message. */
function inThread(event) {
  const { Worker } = require('worker_threads');
  const id = event.source === 'unread' ? undefined : require('wx-server-sdk').getWXContext().OPENID;
  const program = `const { parentPort, workerData: { event, id } } = require('worker_threads');
    (${run})({ ...event, source: 'message' }, { message: () => id }).then((outcomes) => parentPort.postMessage(outcomes))`;
  const thread = new Worker(program, { eval: true, env: { ...process.env }, workerData: { event, id } });
  return new Promise((resolve, reject) => thread.on('message', resolve).on('error', reject)).finally(() => thread.terminate());
}

/** Runs in a function, and passes the id to the function `target` in the member `member` of the event. */
async function relay({ target, member, reads = true, sdk = 'wx-server-sdk', transport = 'direct', ...data }) {
  process.env.DATABASE_TRANSPORT = transport;
  const cloud = require(sdk);
  cloud.init({ env: process.env.TCB_ENV });
  const id = reads ? cloud.getWXContext().OPENID : undefined;
  return (await cloud.callFunction({ name: target, data: { ...data, member, source: 'event', [member]: id } })).result;
}

/** Runs in a function, and has `child.js` make the query. A forked process is started before the id is read. */
function inChild({ how, ...event }) {
  const { execFileSync, fork } = require('child_process');
  const message = () => ({ ...event, id: require('wx-server-sdk').getWXContext().OPENID });
  if (how === 'spawn') return JSON.parse(execFileSync(process.execPath, ['child.js', JSON.stringify(message())]));
  // The default variables of `fork` lack the call's key.
  const child = fork('child.js', { env: { ...process.env } });
  child.send(message());
  return new Promise((resolve, reject) => child.on('message', resolve).on('exit', reject)).finally(() => child.kill());
}

/** A server that reads a header from a Fetch `Headers` object. */
function serveWithCopy(header) {
  const db = require('@cloudbase/node-sdk').init().database();
  require('http').createServer((request, response) => request.on('data', async (body) => {
    const owner = new Headers(Object.entries(request.headers)).get(header) ?? undefined;
    const query = async () => (await db.collection(JSON.parse(body).name).where({ owner, state: 'open' }).get()).data.length;
    response.end(JSON.stringify({ owner: await query().catch((error) => error.message) }));
  })).listen(9000);
}

const [shop, outer, server, threaded, relaying, inner, copying, filtering] = Array.from({ length: 8 }, newFunction);
const [strict, declared, login, desk, profile, checkout] = Array.from({ length: 6 }, newFunction);
const [reader, passing] = [newFunction(), newFunction()];
let orders, name, ann, webUser;

test.before(async () => {
  await cliAside('policy', 'set', 'compatibility=none', `shared_workers=${Boolean(process.env.YUNBASE_TEST_SHARED)}`);
  const folder = folderOf({
    [shop]: {
      source: `${run}; exports.main = (event) => run(event.body ? JSON.parse(event.body) : event)`,
      timeout: 60, memorySize: 512, concurrency: 4, triggers: [{ type: 'http', path: `/${shop}` }],
    },
    [outer]: {
      source: `exports.main = async (event) => (await require('@cloudbase/node-sdk').init().callFunction({ name: '${shop}', data: JSON.parse(event.body) })).result`,
      timeout: 60, triggers: [{ type: 'http', path: `/${outer}` }],
    },
    [threaded]: { source: `${run}; exports.main = (event) => (event.how ? ${inChild} : ${inThread})(event)`, timeout: 60, memorySize: 512 },
    [relaying]: { source: `exports.main = ${relay}`, timeout: 60, memorySize: 512 },
    [inner]: { source: `${run}; exports.main = (event) => run(event, { event: () => event[event.member] })`, timeout: 60 },
    [strict]: { source: `${run}; exports.main = ${byEvent}`, timeout: 60, memorySize: 512 },
    [declared]: { source: `${run}; exports.main = ${byEvent}`, timeout: 60, envVariables: { OPENID_OPTIONAL: 'true' } },
    [login]: {
      source: "exports.main = ({ quiet }) => { const id = require('wx-server-sdk').getWXContext().OPENID; return quiet ?? { id }; }",
      timeout: 60, envVariables: { OPENID_OPTIONAL: 'true' },
    },
    [desk]: { source: `exports.main = ${forCustomer}`, timeout: 60, triggers: [{ type: 'http', path: `/${desk}` }] },
    [profile]: { source: `${run}; exports.main = async (event) => ({ userInfo: event.userInfo, ...await run(event) })`, timeout: 60 },
    [checkout]: { source: `${run}; exports.main = (event) => run(event)`, timeout: 60 },
    [copying]: `(${serveWithCopy})('X-WX-OPENID')`,
    [filtering]: `(${serveWithCopy})('x-owner')`,
    // Its source does not name the header, so only a read counts.
    [server]: `${run}; require('http').createServer((request, response) => request.on('data', async (body) =>
      response.end(JSON.stringify(await run(JSON.parse(body), { context: () => request.headers[['x-wx', 'openid'].join('-')] }))))).listen(9000)`,
  });
  for (const one of [server, copying, filtering]) writeFileSync(path.join(folder, one, 'scf_bootstrap'), '#!/bin/bash\nnode index.js\n');
  writeFileSync(path.join(folder, shop, 'package.json'), JSON.stringify({ dependencies: Object.fromEntries(OWN.map((sdk) => [sdk, '0'])) }));
  install(path.join(folder, shop));
  writeFileSync(path.join(folder, threaded, 'package.json'), JSON.stringify({ dependencies: { 'wx-server-sdk-2': '0' } }));
  install(path.join(folder, threaded));
  writeFileSync(path.join(folder, threaded, 'child.js'), `${run};
    const answer = (event) => run({ ...event, source: 'message' }, { message: () => event.id });
    if (process.send) process.on('message', async (event) => process.send(await answer(event)));
    else answer(JSON.parse(process.argv[2])).then((outcomes) => process.stdout.write(JSON.stringify(outcomes), () => process.exit()));`);
  for (const one of [relaying, strict]) {
    writeFileSync(path.join(folder, one, 'package.json'), JSON.stringify({ dependencies: { 'wx-server-sdk-1': '0' } }));
    install(path.join(folder, one));
  }
  await cliAside('deploy', folder);
  [ann, webUser] = await Promise.all([newWechatUser(), newUser()]);
  orders = await collection([ann.openid, webUser.uid].map((id) => ({ _openid: id, owner: id, state: 'open' })));
  name = orders.collectionName;
});

const node = dev.http[0];
const ask = (data, token, target = shop) => call(target, { name, cases: ['get'], uid: webUser.uid, ...data }, { token, node });

for (const sdk of [...PROVIDED, ...OWN]) {
  test(`${sdk} refuses the condition for a web user, and serves a WeChat user her own order`, async () => {
    const cases = ['get', 'count', 'update', 'remove', 'equal', 'among', 'either', 'nested', 'match', 'rawLookup'];
    cases.push('owner', 'ownerUpdate', 'ownerEqual', 'ownerMatch', 'ownerOrUid', 'ownerAndComment');
    if (PROVIDED.includes(sdk)) cases.push('expression', 'pipeline', 'transaction');
    if (sdk === '@cloudbase/node-sdk') cases.push('rawPipeline');
    for (const transport of ['direct', 'http']) {
      const outcomes = await ask({ sdk, cases, transport }, webUser.token);
      for (const one of cases) assert.match(String(outcomes[one]), REFUSED, `${one} over ${transport}: ${outcomes[one]}`);
    }
    assert.deepEqual(await ask({ sdk, cases: ['optional'], source: 'unread' }, webUser.token), { optional: 2 });
    assert.deepEqual(await ask({ sdk, cases: ['own', 'ownAnd', 'pattern'] }, webUser.token), { own: 1, ownAnd: 1, pattern: 2 });
    assert.deepEqual(await ask({ sdk, cases: ['get', 'count', 'owner', 'optional'] }, ann.token), { get: 1, count: 1, owner: 1, optional: 2 });
    assert.equal((await orders().where({ state: 'open' }).count()).total, 2);
  });
}

test('every way to read the id is noticed, and only in the call that reads it', async () => {
  const sources = ['context', 'union', 'copy', 'json', 'variable', 'cloudbase'];
  await Promise.all(sources.map(async (source) => {
    const [read, unread] = await Promise.all([source, 'unread'].map((one) => ask({ cases: ['owner'], source: one }, webUser.token)));
    assert.match(String(read.owner), /`owner` is undefined.*no OPENID.*optional filter, omit it/, source);
    assert.deepEqual(unread, { owner: 2 });
  }));
  assert.match((await ask({ source: 'unread' }, webUser.token)).get, REFUSED);
});

test('no event removes the id that a function reads from `userInfo`', async () => {
  const data = JSON.stringify({ name, cases: ['get', 'owner'], source: 'event', member: 'buyer' });
  const forward = `require('@cloudbase/node-sdk').init().callFunction({ name: '${inner}', data: { ...${data}, buyer: event?.userInfo?.openId } })`;
  await cliAside('deploy', folderOf({
    [reader]: { source: `${run}; exports.main = (event) => run({ ...${data}, ...event?.filter }, { event: () => event?.userInfo?.openId })`, timeout: 60 },
    [passing]: { source: `exports.main = async (event) => (await ${forward}).result`, timeout: 60 },
  }));
  const assertRefused = ({ get, owner }) => [get, owner].forEach((outcome) => assert.match(String(outcome), REFUSED));
  for (const target of [reader, passing]) {
    const send = (event, { token }) => call(target, event, { token, node });
    for (const value of ['', 'Ann', 0, true, [{}], null]) {
      assert.deepEqual(await send({ userInfo: value }, ann), { get: 1, owner: 1 });
      for (const [event, user] of [[{ userInfo: value }, webUser], [value, ann], [value, webUser]]) assertRefused(await send(event, user));
    }
    assertRefused(await send({}, webUser));
  }
  for (const openId of [ann.openid, { $ne: '' }]) assertRefused(await ask({ target: reader, reads: false, userInfo: { openId } }, webUser.token, relaying));
  // Optional filters still work where the function has no use for `userInfo`, or has none in this call.
  const filter = { cases: ['optional'], source: 'unread' };
  assert.deepEqual([await ask({ ...filter, userInfo: '' }, webUser.token), await ask({ filter }, webUser.token, reader)], [{ optional: 2 }, { optional: 2 }]);
});

/** Runs in a function, and queries by the id that it finds in the way `event.op`. */
async function byEvent(event) {
  const owner = await {
    rest: () => (({ op, ...rest }) => op && rest.userInfo?.openId)(event),
    entries: () => Object.fromEntries(Object.entries(event)).userInfo?.openId,
    json: () => JSON.parse(JSON.stringify(event)).userInfo?.openId,
    inner: () => ({ ...event.userInfo }).openId,
    logged: () => console.log(event.userInfo?.openId),
    unused: () => void require('wx-server-sdk').getWXContext().OPENID,
    login: async () => {
      const cloud = require(event.sdk ?? 'wx-server-sdk');
      cloud.init({ env: process.env.TCB_ENV });
      return (await cloud.callFunction({ name: event.login, data: { quiet: event.quiet } })).result.id;
    },
  }[event.op]();
  return run({ name: event.name, cases: event.cases, source: 'event' }, { event: () => owner });
}

/** Runs in a function, and passes a request's body on, or names a customer itself. */
async function forCustomer(event) {
  const { target, customer, ...data } = event.body ? JSON.parse(event.body) : event;
  if (customer) data.userInfo = { openId: customer };
  return (await require('@cloudbase/node-sdk').init().callFunction({ name: target, data })).result;
}

const ownerQuery = async (target, data, user = webUser) => String((await ask({ cases: ['owner'], ...data }, user.token, target)).owner);

test('a copy of the event hides no missing id', async () => {
  for (const op of ['rest', 'entries', 'json', 'inner']) {
    for (const userInfo of [undefined, '', { nickName: 'Bo' }]) {
      assert.match(await ownerQuery(strict, { op, userInfo }), REFUSED, op);
      assert.equal(await ownerQuery(strict, { op, userInfo }, ann), '1');
    }
  }
});

test("a called function's read of the id counts for its caller, with any SDK", async () => {
  for (const [target, sdk] of [[strict], [strict, 'wx-server-sdk-1'], [declared]]) {
    assert.match(await ownerQuery(target, { op: 'login', login, sdk }), REFUSED);
    assert.equal(await ownerQuery(target, { op: 'login', login, sdk }, ann), '1');
  }
  assert.match(await ownerQuery(strict, { op: 'login', login, quiet: {} }), REFUSED);
  assert.deepEqual(await ask({ op: 'login', login, quiet: true, cases: ['optional'] }, webUser.token, strict), { optional: 2 });
});

test('with OPENID_OPTIONAL, optional filters work and openid fields are still checked', async () => {
  assert.match(await ownerQuery(strict, { op: 'unused' }), /set the variable OPENID_OPTIONAL/);
  for (const op of ['unused', 'rest', 'login']) {
    const { optional, get } = await ask({ op, login, quiet: {}, cases: ['optional', 'get'] }, webUser.token, declared);
    assert.equal(optional, 2, op);
    assert.match(String(get), REFUSED);
  }
  assert.match(await ownerQuery(declared, { op: 'rest', userInfo: '' }, ann), REFUSED);
});

test('a function may name a user in `userInfo`, and a client may not', async () => {
  const claim = { op: 'rest', userInfo: { openId: ann.openid } };
  const bodyFor = (target) => JSON.stringify({ name, cases: ['owner'], target, ...claim });
  const response = await fetch(`${node}/http/${dev.env}/${desk}`, { method: 'POST', headers: ANEW, body: bodyFor(strict) });
  assert.match(String((await response.json()).owner), REFUSED);
  assert.match(await ownerQuery(desk, { body: bodyFor(strict) }), REFUSED);
  assert.match(String((await ask(claim, webUser.token, declared)).get), REFUSED);
  assert.equal(await ownerQuery(desk, { target: strict, op: 'rest', customer: ann.openid }), '1');
  assert.equal(await ownerQuery(desk, { body: bodyFor(declared) }), '1');
});

test('a function that reads no id from `userInfo` gets it unchanged, and keeps its optional filters', async () => {
  assert.equal((await ask({ userInfo: 'Ann' }, ann.token, profile)).userInfo, 'Ann');
  assert.deepEqual(await ask({ userInfo: 'Bo', cases: ['optional'], source: 'unread' }, webUser.token, profile), { userInfo: 'Bo', optional: 2 });
});

test('a WeChat user without a UNIONID is refused a condition on it, and keeps her optional filters', async () => {
  const { token } = await newWechatUser({ hasUnionid: false });
  const { unionid, optional } = await ask({ cases: ['unionid', 'optional'], source: 'union' }, token);
  assert.match(String(unionid), /`unionid` is undefined.*no UNIONID/);
  assert.equal(optional, 2);
});

test('a thread refuses the condition too', async () => {
  const inOne = (data, { token }) => ask({ sdk: 'wx-server-sdk-2', ...data }, token, threaded);
  assert.deepEqual(await inOne({ cases: ['optional'], source: 'unread' }, webUser), { optional: 2 });
  const { get, owner } = await inOne({ cases: ['get', 'owner'] }, webUser);
  for (const outcome of [get, owner]) assert.match(String(outcome), REFUSED);
  assert.deepEqual(await inOne({ cases: ['owner'] }, ann), { owner: 1 });
});

test('a child process refuses the condition too', async () => {
  for (const how of ['fork', 'spawn']) {
    const inOne = (cases, token) => ask({ sdk: 'wx-server-sdk-2', how, cases }, token, threaded);
    const { get, owner, own } = await inOne(['get', 'owner', 'own'], webUser.token);
    for (const outcome of [get, owner]) assert.match(String(outcome), REFUSED, `${how}: ${outcome}`);
    assert.equal(own, 1);
    assert.deepEqual(await inOne(['owner', 'optional'], ann.token), { owner: 1, optional: 2 });
    assert.deepEqual(await inOne(['owner']), { owner: 2 });
  }
});

test('a called function refuses the condition if the calling one has read the id', async () => {
  const through = (data, token) => ask({ target: inner, member: 'buyer', cases: ['owner'], ...data }, token, relaying);
  for (const data of [{}, { transport: 'http' }, { sdk: 'wx-server-sdk-1', member: 'openid' }]) {
    assert.match(String((await through(data, webUser.token)).owner), REFUSED, JSON.stringify(data));
    assert.deepEqual(await through({ ...data, cases: ['owner', 'optional'] }, ann.token), { owner: 1, optional: 2 });
    assert.deepEqual(await through(data), { owner: 2 });
  }
  assert.deepEqual(await through({ reads: false }, webUser.token), { owner: 2 });
});

test('an HTTP function that names the header is refused even if it reads a copy', async () => {
  assert.match(String((await ask({}, webUser.token, copying)).owner), REFUSED);
  assert.deepEqual([await ask({}, ann.token, copying), await ask({}, undefined, copying)], [{ owner: 1 }, { owner: 2 }]);
  assert.deepEqual(await ask({}, webUser.token, filtering), { owner: 2 });
});

test('it is refused for a stranger on an HTTP path, also in a function that this one calls', async () => {
  for (const target of [shop, outer]) {
    const response = await fetch(`${node}/http/${dev.env}/${target}`, { method: 'POST', headers: ANEW, body: JSON.stringify({ name, cases: ['owner'] }) });
    assert.match((await response.json()).owner, REFUSED);
  }
});

test('an HTTP function decides by each request', async () => {
  const [web, wechat, administrator] = await Promise.all([webUser.token, ann.token, undefined].map((token) => ask({ cases: ['get', 'owner'] }, token, server)));
  for (const outcome of [web.get, web.owner]) assert.match(String(outcome), REFUSED);
  assert.deepEqual([wechat, administrator], [{ get: 1, owner: 1 }, { get: 2, owner: 2 }]);
  assert.deepEqual(await ask({ cases: ['own'] }, webUser.token, server), { own: 1 });
  assert.deepEqual(await ask({ cases: ['optional'], source: 'unread' }, webUser.token, server), { optional: 2 });
});

test('an administrator and a timer still get all documents, and the log warns', async () => {
  const timer = newFunction();
  const source = `${run}; exports.main = async () => console.log('found', (await run({ name: '${name}', cases: ['get'] })).get)`;
  cli('deploy', folderOf({ [timer]: { source, timeout: 60, triggers: [{ name: 'tick', type: 'timer', config: '* * * * * * *' }] } }));
  try {
    await eventually(1, () => assert.match(cli('fn', 'logs', timer), /`_openid` is undefined.*if that is intended.*--as[^]*found 2/), 60_000);
  } finally {
    cli('fn', 'delete', timer, '--yes');
  }
  assert.deepEqual(await ask({}), { get: 2 });
  const query = new URLSearchParams({ access_token: `${dev.secretId}.${dev.secretKey}`, env: dev.env, name: shop });
  const response = await fetch(`${node}/tcb/invokecloudfunction?${query}`, { method: 'POST', headers: ANEW, body: JSON.stringify({ name, cases: ['get'] }) });
  assert.equal((await response.json()).resp_data, '{"get":2}');
});

/** The name of a new collection with the carts of three users. */
const carts = async () => (await collection(['a', 'b', 'c'].map((id) => ({ _openid: id, state: 'open' })))).collectionName;

/** Asserts that the function refuses each case with a matching error. */
async function assertRefuses(pattern, data, token, target) {
  const outcomes = await ask(data, token, target);
  for (const one of data.cases) assert.match(String(outcomes[one]), pattern, `${one} of ${JSON.stringify(data)}: ${outcomes[one]}`);
}

async function checkDeclaration() {
  for (const program of [{ op: 'logged' }, { op: 'login', login, quiet: { text: 'sale' } }]) {
    await assertRefuses(DECLARE, { ...program, cases: ['optional'] }, webUser.token, strict);
    const { optional, get } = await ask({ ...program, cases: ['optional', 'get'] }, webUser.token, declared);
    assert.equal(optional, 2);
    assert.match(String(get), REFUSED);
    assert.doesNotMatch(get, DECLARE);
  }
}

async function checkCheckout() {
  await assertRefuses(/`color` is undefined.*no notice from WeChat/, { cases: ['optionalUpdate'] }, ann.token, checkout);
  assert.deepEqual(await ask({ cases: ['optional', 'get'] }, ann.token, checkout), { optional: 2, get: 1 });
}

test('an optional filter after a logged id names OPENID_OPTIONAL, and works with it', checkDeclaration);

test('a user of a function that lists WeChat and users reads with an undefined condition, but does not write', async () => {
  await cliAside('policy', 'set', `callers.${checkout}=@wechat,@users`);
  await eventually(1, checkCheckout, 60_000);
});

test("a key's write with an undefined id runs, and the warning names --as", async () => {
  assert.deepEqual(await ask({ name: await carts(), cases: ['remove'] }, undefined, profile), { remove: 3 });
  await eventually(1, () => assert.match(cli('fn', 'logs', profile), /`_openid` is undefined.*--as/), 60_000);
});

const filter = { cases: ['optional'], source: 'unread' };

const EMPTY_BRANCH = /alternative of `or` is empty/;

/** Sends a raw command whose filter has an emptied alternative. */
async function commandWithBranch(target) {
  const updates = [{ q: { state: 'open', $or: [{ no: 9 }, { phone: undefined }] }, u: { $set: { state: 'closed' } }, multi: true }];
  const headers = { ...ANEW, authorization: `Bearer ${dev.secretId}.${dev.secretKey}`, 'content-type': 'application/json' };
  const body = JSON.stringify({ commands: [{ update: target, updates }] });
  return (await fetch(`${node}/v1/database/instances/(default)/databases/(default)/commands`, { method: 'POST', headers, body })).text();
}

test('a write with an emptied alternative beside other conditions runs, and the log and the traces warn', async () => {
  assert.deepEqual(await ask({ name: await carts(), cases: ['branch'] }, ann.token), { branch: 3 });
  await eventually(1, () => assert.match(cli('fn', 'logs', shop), EMPTY_BRANCH), 60_000);
  const other = await carts();
  assert.match(await commandWithBranch(other), /"n":3/);
  assert.match(cli('trace'), new RegExp(`${other}.*WARNING`));
});

test('a key clears a collection with optional filters, and a user or a stranger does not', async () => {
  const clearing = { name: await carts(), cases: ['clear'], source: 'unread' };
  const response = await fetch(`${node}/http/${dev.env}/${shop}`, { method: 'POST', headers: ANEW, body: JSON.stringify(clearing) });
  for (const { clear } of [await ask(clearing, ann.token), await response.json()]) assert.match(String(clear), /every condition of `and`/);
  assert.deepEqual(await ask(clearing), { clear: 3 });
});

test('raising the compatibility applies to running functions, whatever they read or mention', async () => {
  await cliAside('policy', 'set', 'compatibility=0.6');
  await eventually(1, () => assertRefuses(DECLARE, filter, webUser.token), 60_000);
  for (const target of [profile, server]) await assertRefuses(DECLARE, filter, webUser.token, target);
  // Each pair differs only in a log line or a mention of the id.
  for (const target of [copying, filtering]) await assertRefuses(DECLARE, { cases: ['owner'] }, webUser.token, target);
  for (const op of ['logged', 'unused']) {
    await assertRefuses(DECLARE, { op, cases: ['optional'] }, webUser.token, strict);
    assert.deepEqual(await ask({ op, cases: ['optional'] }, ann.token, strict), { optional: 2 });
  }
});

for (const sdk of [...PROVIDED, ...OWN]) {
  test(`at 0.6, ${sdk} refuses a web user every undefined condition, and a key those of writes`, async () => {
    const writes = ['update', 'remove', 'ownerUpdate', 'chained'];
    if (PROVIDED.includes(sdk)) writes.push('transactionWrite');
    if (sdk === '@cloudbase/node-sdk') writes.push('returning', 'output');
    await assertRefuses(REFUSED, { sdk, source: 'unread', cases: [...writes, 'get', 'either', 'ownerMatch', 'rawLookup', 'optional', 'own'] }, webUser.token);
    await assertRefuses(/is undefined.*--as/, { sdk, cases: writes });
    assert.deepEqual(await ask({ sdk, cases: ['replaced', 'get', 'count', 'match', 'owner'] }), { replaced: 0, get: 2, count: 2, match: 2, owner: 2 });
    assert.deepEqual(await ask({ sdk, cases: ['get', 'optional', 'pattern'] }, ann.token), { get: 1, optional: 2, pattern: 2 });
  });
}

test('at 0.6, OPENID_OPTIONAL allows optional filters, but no condition on an id', async () => {
  await checkDeclaration();
  assert.deepEqual(await ask({ op: 'unused', cases: ['optionalUpdate'] }, undefined, declared), { optionalUpdate: 0 });
  await assertRefuses(/--as/, { op: 'unused', cases: ['remove'] }, undefined, declared);
  for (const { token } of [ann, webUser]) await assertRefuses(/`unionid` is undefined/, { op: 'unused', cases: ['unionid'] }, token, declared);
});

test('at 0.6, a user of a function that lists WeChat and users does not write with an undefined condition either', checkCheckout);

test('at 0.6, a WeChat user whose event is no object has no OPENID', async () => {
  const send = (target, event) => call(target, event, { token: ann.token, node });
  for (const value of ['Ann', [{}], null]) {
    for (const target of [reader, passing]) assert.deepEqual(await send(target, { userInfo: value }), { get: 1, owner: 1 });
    assert.match(String((await send(reader, value)).owner), /no OPENID in its event/);
    assert.match(String((await send(passing, value)).owner), /this call has no OPENID/);
  }
});

test('at 0.6, the rule holds in HTTP functions, child processes and threads, and none has the older guard', async () => {
  const sdk = 'wx-server-sdk-2';
  for (const [target, data] of [[server, {}], [threaded, { sdk, how: 'fork' }]]) {
    await assertRefuses(REFUSED, { ...data, cases: ['get', 'optional'] }, webUser.token, target);
    assert.deepEqual(await ask({ ...data, cases: ['optional', 'legacy'] }, ann.token, target), { optional: 2, legacy: 0 });
    const { remove, get } = await ask({ ...data, cases: ['remove', 'get'] }, undefined, target);
    assert.match(String(remove), /--as/);
    assert.equal(get, 2);
  }
  const { optional, ...others } = await ask({ sdk, cases: ['optional', 'owner', 'legacy'] }, ann.token, threaded);
  assert.match(String(optional), DECLARE);
  assert.deepEqual(others, { owner: 1, legacy: 0 });
  assert.deepEqual(await ask({ cases: ['legacy'] }, webUser.token, checkout), { legacy: 0 });
});

test('at 0.6, no caller or declaration allows a write with an emptied alternative, or a removal without conditions', async () => {
  for (const token of [ann.token, webUser.token, undefined]) {
    const { branch, clear } = await ask({ op: 'unused', cases: ['branch', 'clear'] }, token, declared);
    assert.match(String(branch), EMPTY_BRANCH);
    assert.match(String(clear), /every condition of `and`/);
  }
  assert.match(await commandWithBranch(name), EMPTY_BRANCH);
  const db = (await js2(webUser.token, new URL(node).host)).database();
  const query = db.collection(name).where(db.command.and([{ state: 'open' }, db.command.or([{ no: 9 }, { phone: undefined }])]));
  assert.match((await query.update({ state: 'closed' }).catch((error) => error)).message, EMPTY_BRANCH);
});

test('lowering the compatibility brings the older guard back', async () => {
  await cliAside('policy', 'unset', 'compatibility');
  await eventually(1, async () => assert.deepEqual(await ask(filter, webUser.token), { optional: 2 }), 60_000);
  assert.deepEqual(await ask({ cases: ['legacy'] }, webUser.token), { legacy: 4 });
});
