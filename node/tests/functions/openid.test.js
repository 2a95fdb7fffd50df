'use strict';
// An undefined value never widens a write or a read by an id, nor does a missing OPENID widen any query, whatever the SDK or transport.
// Optional filters of reads keep working.

const test = require('node:test');
const assert = require('node:assert/strict');
const { writeFileSync } = require('node:fs');
const path = require('node:path');
const { js2 } = require('../clients/js/apps');
const { ANEW, _, call, cli, cliAside, collection, dev, eventually, failure, folderOf, install, newFunction } = require('./harness');
const { newUser, newWechatUser } = require('./callers');

const PROVIDED = ['wx-server-sdk', '@cloudbase/node-sdk'];
/** One for each release of the database classes that the provided ones lack. */
const OWN = ['wx-server-sdk-0.8', 'wx-server-sdk-1', 'wx-server-sdk-2.0', 'wx-server-sdk-2.2', 'wx-server-sdk-2', 'node-sdk-2.4', 'node-sdk-4'];
/** Those with raw pipelines, and those with conditions in transactions. */
const RAW = ['@cloudbase/node-sdk', 'node-sdk-4'];
const CURRENT = ['wx-server-sdk', ...RAW];
const REFUSED = /condition on `[\w.]+` is undefined.*no OPENID/;
const WIDENED_WRITE = /is undefined, so the write would change more than it names.*omit it when it has no value, as in `\{ \.\.\./;
const MISSING_ID = /is undefined.*no value for that id/;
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
    unread: () => undefined,
    ...others,
  }[source]();
  const db = (isWechat ? cloud : app).database();
  const [orders, _, mine] = [db.collection(name), db.command, () => ({ _openid: OPENID, state: 'open' })];
  const change = (data) => (isWechat ? { data } : data);
  const [closed, event] = [change({ state: 'closed' }), {}];
  const commands = (command) => db.runCommands({ commands: [command] });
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
    replaced: () => orders.where({ color: undefined, state: 'open' }).where({ state: 'none' }).remove(),
    text: () => orders.where({ $text: _.text({ search: 'open' }) }).get(),
    textMatch: () => orders.aggregate().match({ $text: _.text({ search: 'open' }) }).end(),
    noText: () => orders.where({ $text: _.text({ search: undefined }) }).get(),
    optionalUpdate: () => orders.where({ color: undefined, state: 'none' }).update(closed),
    byId: () => orders.where({ _id: event.id, state: 'open' }).get(),
    byIdCount: () => orders.where({ _id: _.neq(event.id) }).count(),
    byIdMatch: () => orders.aggregate().match({ _id: event.id, state: 'open' }).end(),
    byNestedId: () => orders.where(_.and([{ 'goods._id': event.id }, { state: 'open' }])).get(),
    byBuyer: () => orders.where({ buyer_openid: event.openid, state: 'open' }).get(),
    byIdUpdate: () => orders.where({ _id: event.id, state: 'open' }).update(closed),
    byIdRemove: () => orders.where({ _id: event.id, state: 'open' }).remove(),
    byIdFacet: () => orders.options({ raw: true }).aggregate([{ $facet: { own: [{ $match: { _id: event.id } }] } }]).end(),
    byIdCommand: () => commands({ find: name, filter: { _id: event.id } }),
    amongIds: () => orders.where({ _id: _.in([uid, event.id]) }).get(),
    documentRemove: () => orders.doc(event.id).remove(),
    numberUpdate: () => orders.where(_.and([{ no: event.no }])).update(closed),
    numberRemove: () => orders.where({ no: event.no, state: 'open' }).remove(),
    othersRemove: () => orders.where({ no: _.nin([event.no]) }).remove(),
    elementUpdate: () => orders.where({ items: _.elemMatch({ sku: event.sku, count: 1 }) }).update(closed),
    numberTransaction: () => db.runTransaction((transaction) => transaction.collection(name).where({ no: event.no, state: 'open' }).update(closed)),
    numberReturning: () => orders.where({ no: event.no, state: 'open' }).updateAndReturn(closed),
    numberOutput: () => orders.options({ raw: true }).aggregate([{ $match: { no: event.no } }, { $limit: 1 }, { $out: name }]).end(),
    numberCommand: () => commands({ delete: name, deletes: [{ q: { no: event.no }, limit: 0 }] }),
    pull: () => orders.doc(uid).update(change({ items: _.pull({ sku: event.sku }) })),
    rawPull: () => orders.where({ state: 'open' }).update(change({ $pull: { items: { sku: event.sku } } })),
    omitted: () => orders.where({ ...(event.no !== undefined && { no: event.no }), state: 'none' }).remove(),
    branch: () => orders.where(_.and([{ state: 'open' }, _.or([{ no: 9 }, {}])])).update(closed),
    clear: () => orders.where(_.and([{}, {}])).remove(),
    closeAll: () => orders.where(_.and([{}])).update(closed),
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
  const id = require('wx-server-sdk').getWXContext().OPENID;
  const program = `const { parentPort, workerData: { event, id } } = require('worker_threads');
    (${run})({ ...event, source: 'message' }, { message: () => id }).then((outcomes) => parentPort.postMessage(outcomes))`;
  const thread = new Worker(program, { eval: true, env: { ...process.env }, workerData: { event, id } });
  return new Promise((resolve, reject) => thread.on('message', resolve).on('error', reject)).finally(() => thread.terminate());
}

/** Runs in a function, and passes the id to the function `target` in the member `member` of the event. */
async function relay({ target, member, sdk = 'wx-server-sdk', transport = 'direct', ...data }) {
  process.env.DATABASE_TRANSPORT = transport;
  const cloud = require(sdk);
  cloud.init({ env: process.env.TCB_ENV });
  const id = cloud.getWXContext().OPENID;
  return (await cloud.callFunction({ name: target, data: { ...data, member, source: 'event', [member]: id } })).result;
}

/** Runs in a function, and has `child.js` make the query. */
function inChild({ how, ...event }) {
  const { execFileSync, fork } = require('child_process');
  const message = () => ({ ...event, id: require('wx-server-sdk').getWXContext().OPENID });
  if (how === 'spawn') return JSON.parse(execFileSync(process.execPath, ['child.js', JSON.stringify(message())]));
  // The default variables of `fork` lack the call's key.
  const child = fork('child.js', { env: { ...process.env } });
  child.send(message());
  return new Promise((resolve, reject) => child.on('message', resolve).on('exit', reject)).finally(() => child.kill());
}

const [shop, outer, server, threaded, relaying, inner] = Array.from({ length: 6 }, newFunction);
const [declared, desk, reader, passing] = Array.from({ length: 4 }, newFunction);
let orders, name, ann, webUser;

test.before(async () => {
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
    [declared]: { source: `${run}; exports.main = (event) => run(event, { userInfo: () => event.userInfo?.openId })`, timeout: 60, envVariables: { OPENID_OPTIONAL: 'true' } },
    [desk]: { source: `exports.main = ${forCustomer}`, timeout: 60, triggers: [{ type: 'http', path: `/${desk}` }] },
    [server]: `${run}; require('http').createServer((request, response) => request.on('data', async (body) =>
      response.end(JSON.stringify(await run(JSON.parse(body), { context: () => request.headers['x-wx-openid'] }))))).listen(9000)`,
  });
  writeFileSync(path.join(folder, server, 'scf_bootstrap'), '#!/bin/bash\nnode index.js\n');
  writeFileSync(path.join(folder, shop, 'package.json'), JSON.stringify({ dependencies: Object.fromEntries(OWN.map((sdk) => [sdk, '0'])) }));
  install(path.join(folder, shop));
  writeFileSync(path.join(folder, threaded, 'package.json'), JSON.stringify({ dependencies: { 'wx-server-sdk-2': '0' } }));
  install(path.join(folder, threaded));
  writeFileSync(path.join(folder, threaded, 'child.js'), `${run};
    const answer = (event) => run({ ...event, source: 'message' }, { message: () => event.id });
    if (process.send) process.on('message', async (event) => process.send(await answer(event)));
    else answer(JSON.parse(process.argv[2])).then((outcomes) => process.stdout.write(JSON.stringify(outcomes), () => process.exit()));`);
  writeFileSync(path.join(folder, relaying, 'package.json'), JSON.stringify({ dependencies: { 'wx-server-sdk-1': '0' } }));
  install(path.join(folder, relaying));
  await cliAside('deploy', folder);
  [ann, webUser] = await Promise.all([newWechatUser(), newUser()]);
  orders = await collection([ann.openid, webUser.uid].map((id) => ({ _id: id, _openid: id, owner: id, state: 'open', items: [{ sku: 'a', count: 1 }] })));
  name = orders.collectionName;
});

const node = dev.http[0];
const ask = (data, token, target = shop) => call(target, { name, cases: ['get'], uid: webUser.uid, ...data }, { token, node });

/** Asserts that the function refuses each case with a matching error. */
async function assertRefuses(pattern, data, token, target) {
  const outcomes = await ask(data, token, target);
  for (const one of data.cases) assert.match(String(outcomes[one]), pattern, `${one} of ${JSON.stringify(data)}: ${outcomes[one]}`);
}

async function assertUnchanged() {
  const { data } = await orders().field({ _id: false, state: true, items: true }).get();
  assert.deepEqual(data, Array(2).fill({ state: 'open', items: [{ sku: 'a', count: 1 }] }));
}

for (const sdk of [...PROVIDED, ...OWN]) {
  test(`${sdk} refuses a web user and a key every undefined condition, and serves a WeChat user her own order`, async () => {
    const reads = ['get', 'count', 'equal', 'among', 'either', 'nested', 'match', 'rawLookup', 'optional'];
    reads.push('owner', 'ownerEqual', 'ownerMatch', 'ownerOrUid', 'ownerAndComment', 'own', 'ownAnd');
    const writes = ['update', 'remove', 'ownerUpdate', 'chained'];
    if (CURRENT.includes(sdk)) {
      reads.push('expression', 'pipeline', 'transaction');
      writes.push('transactionWrite');
    }
    if (RAW.includes(sdk)) {
      reads.push('rawPipeline');
      writes.push('returning', 'output');
    }
    for (const transport of ['direct', 'http']) await assertRefuses(REFUSED, { sdk, transport, cases: [...reads, ...writes] }, webUser.token);
    await assertRefuses(/is undefined.*--as/, { sdk, cases: [...reads, ...writes] });
    assert.deepEqual(await ask({ sdk, cases: ['pattern'] }, webUser.token), { pattern: 2 });
    assert.deepEqual(await ask({ sdk, cases: ['get', 'count', 'owner', 'optional', 'pattern'] }, ann.token), { get: 1, count: 1, owner: 1, optional: 2, pattern: 2 });
    await assertUnchanged();
  });

  test(`${sdk} refuses a WeChat user a write with an undefined condition, and a read with an undefined id`, async () => {
    const byId = ['byId', 'byIdCount', 'byIdMatch', 'byNestedId', 'byBuyer', 'byIdUpdate', 'byIdRemove'];
    const writes = ['numberUpdate', 'numberRemove', 'othersRemove', 'rawPull'];
    if (CURRENT.includes(sdk)) writes.push('elementUpdate', 'numberTransaction', 'pull');
    if (RAW.includes(sdk)) {
      byId.push('byIdFacet');
      writes.push('numberReturning', 'numberOutput');
    }
    if (sdk === 'node-sdk-4') {
      byId.push('byIdCommand');
      writes.push('numberCommand');
    }
    await assertRefuses(MISSING_ID, { sdk, cases: byId }, ann.token);
    await assertRefuses(WIDENED_WRITE, { sdk, cases: writes }, ann.token);
    await assertRefuses(/docId|`_id` is undefined/, { sdk, cases: ['documentRemove'] }, ann.token);
    assert.deepEqual(await ask({ sdk, cases: ['amongIds', 'omitted', 'replaced'] }, ann.token), { amongIds: 1, omitted: 0, replaced: 0 });
    await assertUnchanged();
  });
}

test('an optional filter needs OPENID_OPTIONAL, whether or not the function reads the id', async () => {
  for (const source of ['context', 'unread']) {
    for (const target of [shop, server]) await assertRefuses(DECLARE, { source, cases: ['optional'] }, webUser.token, target);
    assert.deepEqual(await ask({ source, cases: ['optional'] }, webUser.token, declared), { optional: 2 });
  }
});

test('the options that the SDK adds to a text search are no conditions', async () => {
  await cliAside('db', 'index', 'create', name, 'state', '--text', '--wait');
  for (const sdk of PROVIDED) {
    const { noText, ...found } = await ask({ sdk, cases: ['text', 'textMatch', 'noText'] }, webUser.token);
    assert.deepEqual(found, { text: 2, textMatch: 2 }, sdk);
    assert.match(String(noText), /a condition is undefined/);
  }
});

test('OPENID_OPTIONAL allows no write, and no condition on an id', async () => {
  for (const token of [ann.token, webUser.token, undefined]) {
    await assertRefuses(WIDENED_WRITE, { cases: ['optionalUpdate', 'numberRemove'] }, token, declared);
    await assertRefuses(MISSING_ID, { cases: ['byId', 'byIdMatch'] }, token, declared);
  }
  const { get } = await ask({}, webUser.token, declared);
  assert.match(String(get), REFUSED);
  assert.doesNotMatch(get, DECLARE);
  await assertRefuses(/--as/, { cases: ['remove'] }, undefined, declared);
  for (const { token } of [ann, webUser]) await assertRefuses(/`unionid` is undefined/, { source: 'unread', cases: ['unionid'] }, token, declared);
});

test('no event removes the id that a function reads from `userInfo`', async () => {
  const data = JSON.stringify({ name, cases: ['get', 'owner'], source: 'event', member: 'buyer' });
  const forward = `require('@cloudbase/node-sdk').init().callFunction({ name: '${inner}', data: { ...${data}, buyer: event?.userInfo?.openId } })`;
  await cliAside('deploy', folderOf({
    [reader]: { source: `${run}; exports.main = (event) => run(${data}, { event: () => event?.userInfo?.openId })`, timeout: 60 },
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
  for (const openId of [ann.openid, { $ne: '' }]) assertRefused(await ask({ target: reader, userInfo: { openId } }, webUser.token, relaying));
  assert.match((await call(reader, 'Ann', { token: ann.token, node })).owner, /no OPENID in its event/);
  assert.match((await call(passing, 'Ann', { token: ann.token, node })).owner, /this call has no OPENID/);
});

/** Runs in a function, and passes a request's body on. */
async function forCustomer({ body }) {
  const { target, ...data } = JSON.parse(body);
  return (await require('@cloudbase/node-sdk').init().callFunction({ name: target, data })).result;
}

test('a client cannot name a user in `userInfo`, even through another function', async () => {
  const claim = { name, cases: ['get'], source: 'userInfo', userInfo: { openId: ann.openid } };
  const body = JSON.stringify({ target: declared, ...claim });
  const response = await fetch(`${node}/http/${dev.env}/${desk}`, { method: 'POST', headers: ANEW, body });
  for (const { get } of [await response.json(), await ask({ body }, webUser.token, desk), await ask(claim, webUser.token, declared)]) {
    assert.match(String(get), REFUSED);
  }
});

test('a WeChat user without a UNIONID is refused a condition on it, and keeps her optional filters', async () => {
  const { token } = await newWechatUser({ hasUnionid: false });
  const { unionid, optional } = await ask({ cases: ['unionid', 'optional'], source: 'union' }, token);
  assert.match(String(unionid), /`unionid` is undefined.*no UNIONID/);
  assert.equal(optional, 2);
});

test('a thread refuses the condition too, and any optional filter, because it may work for any caller', async () => {
  const sdk = 'wx-server-sdk-2';
  await assertRefuses(REFUSED, { sdk, cases: ['get', 'owner'] }, webUser.token, threaded);
  const { optional, owner } = await ask({ sdk, cases: ['optional', 'owner'] }, ann.token, threaded);
  assert.match(String(optional), DECLARE);
  assert.equal(owner, 1);
});

test('an HTTP function and a child process decide by each caller', async () => {
  const sdk = 'wx-server-sdk-2';
  await Promise.all([[server, {}], [threaded, { sdk, how: 'fork' }], [threaded, { sdk, how: 'spawn' }]].map(async ([target, data]) => {
    const [, wechat, administrator] = await Promise.all([
      assertRefuses(REFUSED, { ...data, cases: ['get', 'owner', 'optional'] }, webUser.token, target),
      ask({ ...data, cases: ['get', 'owner', 'optional', 'numberRemove'] }, ann.token, target),
      ask({ ...data, cases: ['remove', 'get', 'owner'] }, undefined, target),
    ]);
    const { numberRemove, ...reads } = wechat;
    assert.deepEqual(reads, { get: 1, owner: 1, optional: 2 });
    assert.match(String(numberRemove), WIDENED_WRITE);
    for (const outcome of Object.values(administrator)) assert.match(String(outcome), /--as/);
  }));
});

test('a called function refuses the condition too', async () => {
  const through = (data, token) => ask({ target: inner, member: 'buyer', cases: ['owner'], ...data }, token, relaying);
  for (const data of [{}, { transport: 'http' }, { sdk: 'wx-server-sdk-1', member: 'openid' }]) {
    assert.match(String((await through(data, webUser.token)).owner), REFUSED, JSON.stringify(data));
    assert.deepEqual(await through({ ...data, cases: ['owner', 'optional'] }, ann.token), { owner: 1, optional: 2 });
    assert.match(String((await through(data)).owner), /--as/);
  }
});

test('it is refused for a stranger on an HTTP path, also in a function that this one calls', async () => {
  for (const target of [shop, outer]) {
    const response = await fetch(`${node}/http/${dev.env}/${target}`, { method: 'POST', headers: ANEW, body: JSON.stringify({ name, cases: ['owner'] }) });
    assert.match((await response.json()).owner, REFUSED);
  }
});

test('a timer and a server with a key are refused a read too', async () => {
  const timer = newFunction();
  const source = `${run}; exports.main = async () => console.log('found', (await run({ name: '${name}', cases: ['get'] })).get)`;
  cli('deploy', folderOf({ [timer]: { source, timeout: 60, triggers: [{ name: 'tick', type: 'timer', config: '* * * * * * *' }] } }));
  try {
    await eventually(1, () => assert.match(cli('fn', 'logs', timer), /found the condition on `_openid` is undefined.*--as/), 60_000);
  } finally {
    cli('fn', 'delete', timer, '--yes');
  }
  const query = new URLSearchParams({ access_token: `${dev.secretId}.${dev.secretKey}`, env: dev.env, name: shop });
  const response = await fetch(`${node}/tcb/invokecloudfunction?${query}`, { method: 'POST', headers: ANEW, body: JSON.stringify({ name, cases: ['get'] }) });
  assert.match((await response.json()).resp_data, /`_openid` is undefined.*--as/);
});

const EMPTY_BRANCH = /alternative of `or` is empty/;

/** Sends a raw command whose filter has an emptied alternative. */
async function commandWithBranch(target) {
  const updates = [{ q: { state: 'open', $or: [{ no: 9 }, { phone: undefined }] }, u: { $set: { state: 'closed' } }, multi: true }];
  const headers = { ...ANEW, authorization: `Bearer ${dev.secretId}.${dev.secretKey}`, 'content-type': 'application/json' };
  const body = JSON.stringify({ commands: [{ update: target, updates }] });
  return (await fetch(`${node}/v1/database/instances/(default)/databases/(default)/commands`, { method: 'POST', headers, body })).text();
}

test('no caller or declaration allows a write with an empty alternative, or with only empty conditions', async () => {
  for (const token of [ann.token, webUser.token, undefined]) {
    await assertRefuses(EMPTY_BRANCH, { cases: ['branch'] }, token, declared);
    await assertRefuses(/every condition of `and`/, { cases: ['clear', 'closeAll'] }, token, declared);
  }
  assert.match(await commandWithBranch(name), EMPTY_BRANCH);
  const db = (await js2(webUser.token, new URL(node).host)).database();
  const query = db.collection(name).where(db.command.and([{ state: 'open' }, db.command.or([{ no: 9 }, { phone: undefined }])]));
  assert.match((await query.update({ state: 'closed' }).catch((error) => error)).message, EMPTY_BRANCH);
  const onServer = await failure(orders().where(_.and([{ no: undefined }])).update({ state: 'closed' }));
  assert.equal(onServer.code, 'INVALID_PARAM');
  await assertUnchanged();
});
