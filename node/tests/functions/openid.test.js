'use strict';
// A condition on an undefined openid never widens a query for a caller who has no OPENID, with any SDK or transport.

const test = require('node:test');
const assert = require('node:assert/strict');
const { writeFileSync } = require('node:fs');
const path = require('node:path');
const { ANEW, call, cli, cliAside, collection, dev, eventually, folderOf, install, newFunction } = require('./harness');
const { newUser, newWechatUser } = require('./callers');

const PROVIDED = ['wx-server-sdk', '@cloudbase/node-sdk'];
/** One for each release of `@cloudbase/database` that the provided ones lack. */
const OWN = ['wx-server-sdk-0.8', 'wx-server-sdk-1', 'wx-server-sdk-2.0', 'wx-server-sdk-2.2', 'wx-server-sdk-2', 'node-sdk-2.4'];
const REFUSED = /condition on `\w+` is undefined.*no OPENID/;

/** Runs in a function, and returns the number of documents or the error of each named case. */
async function run({ sdk = 'wx-server-sdk', name, cases, transport = 'direct' }, OPENID) {
  process.env.DATABASE_TRANSPORT = transport;
  const [cloud, isWechat] = [require(sdk), sdk.startsWith('wx-')];
  const app = cloud.init({ env: process.env.TCB_ENV });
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
    otherField: () => orders.where({ color: undefined, state: 'open' }).get(),
  };
  const outcomes = {};
  for (const one of cases) {
    try {
      const result = await all[one]();
      outcomes[one] = result.total ?? (result.list ?? result.data).length;
    } catch (error) {
      outcomes[one] = error.message;
    }
  }
  return outcomes;
}

const [shop, outer, server] = [newFunction(), newFunction(), newFunction()];
let orders, name, ann, webUser;

test.before(async () => {
  const folder = folderOf({
    [shop]: {
      source: `${run}; exports.main = (event) => run(event.body ? JSON.parse(event.body) : event, require('wx-server-sdk').getWXContext().OPENID)`,
      timeout: 60, memorySize: 512, concurrency: 4, triggers: [{ type: 'http', path: `/${shop}` }],
    },
    [outer]: {
      source: `exports.main = async (event) => (await require('@cloudbase/node-sdk').init().callFunction({ name: '${shop}', data: JSON.parse(event.body) })).result`,
      timeout: 60, triggers: [{ type: 'http', path: `/${outer}` }],
    },
    [server]: `${run}; require('http').createServer((request, response) => request.on('data', async (body) =>
      response.end(JSON.stringify(await run(JSON.parse(body), request.headers['x-wx-openid']))))).listen(9000)`,
  });
  writeFileSync(path.join(folder, server, 'scf_bootstrap'), '#!/bin/bash\nnode index.js\n');
  writeFileSync(path.join(folder, shop, 'package.json'), JSON.stringify({ dependencies: Object.fromEntries(OWN.map((sdk) => [sdk, '0'])) }));
  install(path.join(folder, shop));
  await cliAside('deploy', folder);
  [ann, webUser] = await Promise.all([newWechatUser(), newUser()]);
  orders = await collection([ann.openid, 'o-bob'].map((_openid) => ({ _openid, state: 'open' })));
  name = orders.collectionName;
});

const node = dev.http[0];
const ask = (data, token, target = shop) => call(target, { name, cases: ['get'], ...data }, { token, node });

for (const sdk of [...PROVIDED, ...OWN]) {
  test(`${sdk} refuses the condition for a web user, and serves a WeChat user her own order`, async () => {
    const cases = ['get', 'count', 'update', 'remove', 'equal', 'among', 'either', 'nested', 'match', 'rawLookup'];
    if (PROVIDED.includes(sdk)) cases.push('expression', 'pipeline', 'transaction');
    if (sdk === '@cloudbase/node-sdk') cases.push('rawPipeline');
    for (const transport of ['direct', 'http']) {
      const outcomes = await ask({ sdk, cases, transport }, webUser.token);
      for (const one of cases) assert.match(String(outcomes[one]), REFUSED, `${one} over ${transport}: ${outcomes[one]}`);
    }
    assert.deepEqual(await ask({ sdk, cases: ['otherField'] }, webUser.token), { otherField: 2 });
    assert.deepEqual(await ask({ sdk, cases: ['get', 'count'] }, ann.token), { get: 1, count: 1 });
    assert.equal((await orders().where({ state: 'open' }).count()).total, 2);
  });
}

test('it is refused for a stranger on an HTTP path, also in a function that this one calls', async () => {
  for (const target of [shop, outer]) {
    const response = await fetch(`${node}/http/${dev.env}/${target}`, { method: 'POST', headers: ANEW, body: JSON.stringify({ name, cases: ['get'] }) });
    assert.match((await response.json()).get, REFUSED);
  }
});

test('an HTTP function decides by each request', async () => {
  const [web, wechat, administrator] = await Promise.all([webUser.token, ann.token, undefined].map((token) => ask({}, token, server)));
  assert.match(web.get, REFUSED);
  assert.deepEqual([wechat, administrator], [{ get: 1 }, { get: 2 }]);
});

test('an administrator and a timer still get all documents, and the log warns', async () => {
  const timer = newFunction();
  const source = `${run}; exports.main = async () => console.log('found', (await run({ name: '${name}', cases: ['get'] })).get)`;
  cli('deploy', folderOf({ [timer]: { source, timeout: 60, triggers: [{ name: 'tick', type: 'timer', config: '* * * * * * *' }] } }));
  try {
    await eventually(1, () => assert.match(cli('fn', 'logs', timer), /`_openid` is undefined.*if that is intended[^]*found 2/), 60_000);
  } finally {
    cli('fn', 'delete', timer, '--yes');
  }
  assert.deepEqual(await ask({}), { get: 2 });
  const query = new URLSearchParams({ access_token: `${dev.secretId}.${dev.secretKey}`, env: dev.env, name: shop });
  const response = await fetch(`${node}/tcb/invokecloudfunction?${query}`, { method: 'POST', headers: ANEW, body: JSON.stringify({ name, cases: ['get'] }) });
  assert.equal((await response.json()).resp_data, '{"get":2}');
});
