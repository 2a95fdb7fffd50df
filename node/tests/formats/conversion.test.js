'use strict';
// Opens a data folder and a backup in which release 0.6.0 left environments at each `compatibility` under both presets, and checks
// how their policies are converted. It uses the same ports as the other tests in this folder.

const assert = require('node:assert/strict');
const { after, before, describe, test } = require('node:test');
const { retry } = require('../lib/wait');
const { Pay } = require('../wechat/stand-in/pay');
const client = require('./client');
const { DELETED_ENV, DELETED_SWITCHES, DOCUMENTS, LIVE_ENVS, ORDERED, OVERRIDES, POLICIES } = require('./conversion/content');
const expected = require('./conversion/expected.json');
const { call, openOrders, refusedEvents, signIn } = require('./conversion/requests');
const { unpack } = require('./fixture');
const { KEY } = require('./release-0.2.0/content');
const { backup, bootstrap, enterScratch, execute, rpc, start } = require('./release-0.2.0/operator');
const { APP, OUTSIDE_URL } = require('./release-0.3.0/content');
const { payOrder, push, withOutside } = require('./release-0.3.0/outside');
const { HTTP_ADDRESS } = require('./server');

const IS_FULL = Boolean(process.env.YUNBASE_TEST_FULL);
const CONFIGURATION = { YUNBASE_ALERT_DELAY_S: '1', YUNBASE_PUBLIC_URL: `http://${HTTP_ADDRESS}` };
const CHOICES = ['shared_workers', 'auto_indexes', 'env.result_bytes'];
const FOUR_GIB = String(4 * 2 ** 30);

const listsOf = (list, names) => Object.fromEntries(names.map((name) => [name, list]));
/** Under `production`, users keep only a callback that has a rule of its own or that one of them has called with success. */
const CLOSED = ['barred', 'byNumber', 'kiosk', 'paid', 'receiver', 'refunded'];
const SHARED = ['byStatus', 'ruled', 'shop'];
const HELPERS = ['settle', 'ticket'];
const PRODUCTION_LISTS = { ...listsOf('@wechat', CLOSED), ...listsOf('@users,@wechat', SHARED) };
/** Under `open`, only a rule of `false` closed a callback. That also held when another function passed a user's event on. */
const OPEN_LISTS = { ...listsOf('@users,@wechat', [...CLOSED, ...SHARED]), barred: '@wechat' };

/** The lists that the conversion adds, and the values of CHOICES. Helpers get a list where `strict_callbacks` was on. */
const RESULTS = {
  'none-open': { lists: { ...OPEN_LISTS, ...listsOf('@users,@wechat', HELPERS) }, choices: ['false', 'false', 'unlimited'] },
  'none-production': { lists: PRODUCTION_LISTS, choices: ['true', 'false', '1048576'] },
  'v05-open': { lists: OPEN_LISTS, choices: ['true', 'true', FOUR_GIB] },
  'v05-production': { lists: { ...PRODUCTION_LISTS, ...listsOf('@wechat', HELPERS) }, choices: ['true', 'false', FOUR_GIB] },
  'v06-open': { lists: {}, choices: ['true', 'true', FOUR_GIB] },
  'v06-production': { lists: {}, choices: ['true', 'false', FOUR_GIB] },
  [DELETED_ENV]: { lists: PRODUCTION_LISTS, choices: ['false', 'false', 'unlimited'] },
};
const isConverted = (env) => Object.keys(RESULTS[env].lists).length > 0;
const CONVERTED_ENVS = LIVE_ENVS.filter(isConverted);

const pay = new Pay('1900000110', [APP.appid]);
const find = async (env, collection) => (await execute({ find: { collection, sort: { _id: 1 } } }, env)).found.documents;
const setPolicy = (env, name, value) => rpc('Policies/UpdatePolicy', { env, set: [{ name, value }] });
const conversionsOf = async (env) => (await rpc('Audit/ReadAudit', { action: 'policy.convert' })).entries.filter(({ target }) => target === env);
const alertsOf = async (env) => (await rpc('Alerts/ListAlerts')).alerts.filter((alert) => alert.env === env && alert.kind === 'callers_unconfirmed');
const namedIn = (text, env) => Object.keys(RESULTS[env].lists).filter((name) => new RegExp(`\\b${name}\\b`).test(text));

async function assertPolicy(env) {
  const { lists, choices } = RESULTS[env];
  const added = Object.fromEntries(Object.entries(lists).map(([name, list]) => [`callers.${name}`, list]));
  const kept = Object.entries({ ...OVERRIDES, ...POLICIES[env].overrides }).filter(([name]) => ![...DELETED_SWITCHES, 'compatibility'].includes(name));
  const pinned = isConverted(env) ? CHOICES.map((name, at) => [name, choices[at]]) : [];
  const valuesOf = (settings) => Object.fromEntries(settings.map(({ name, value }) => [name, value]));
  await retry(async () => {
    const { preset, settings } = await rpc('Policies/GetPolicy', { env });
    const values = valuesOf(settings);
    // A list counts as an override once the owner has confirmed it.
    assert.deepEqual(valuesOf(settings.filter(({ kind, overridden }) => kind === 'callers' && !overridden)), added);
    // A restore pauses the triggers.
    assert.deepEqual(valuesOf(settings.filter(({ name, overridden }) => overridden && name !== 'triggers')), Object.fromEntries([...kept, ...pinned]));
    assert.deepEqual([preset, values.compatibility, CHOICES.map((name) => values[name])], [POLICIES[env].preset, '0.6', choices]);
    assert.deepEqual(DELETED_SWITCHES.filter((name) => name in values), []);
  });
}

async function assertData(env) {
  assert.deepEqual([await find(env, 'orders'), await find(env, 'tickets')], [DOCUMENTS, []]);
  assert.deepEqual(await openOrders(env), ORDERED.map((name) => `order-${name}`).sort());
}

/** Sends the forged events that release 0.6.0 refused, by the entries that match. */
async function assertRefusals(env, entries) {
  const user = await signIn(env);
  const [refused, earlier] = [{}, {}];
  for (const [way, events] of Object.entries(expected.refused[env]).filter(([one]) => entries.test(one))) {
    earlier[way] = events.split(' ');
    refused[way] = await refusedEvents(user, way, earlier[way]);
  }
  assert.deepEqual(refused, earlier);
}

/** Pays the open orders of these callbacks. The fixture does not have the keys of WeChat Pay, so the merchant gets new ones. */
async function assertNotices(env, callbacks) {
  await rpc('Wechat/SetPayMerchant', { env, ...pay.credentials, baseUrl: OUTSIDE_URL });
  for (const name of callbacks) await payOrder(pay, env, `order-${name}`, 100);
  // The second helper of `paid` writes this.
  assert.deepEqual(await find(env, 'tickets'), [{ _id: 'order-paid', isPaid: true }]);
}

/** Each function that runs costs a process, so the gate runs all of them in `thoroughEnvs` only. */
function testEnvironments(thoroughEnvs) {
  for (const env of LIVE_ENVS) {
    const isThorough = IS_FULL || thoroughEnvs.includes(env);
    test(`${env}: the policy ${isConverted(env) ? 'gets its lists, and keeps its preset and its choices' : 'loses only the deleted switches'}`, () => assertPolicy(env));
    test(`${env}: the documents and the open orders are unchanged`, () => assertData(env));
    test(`${env}: the forged events that 0.6.0 refused are refused`, () => withOutside(() => assertRefusals(env, isThorough ? /./ : /direct/)));
    if (!isThorough) continue;
    test(`${env}: an open order gets its notice, also through helpers`, () => withOutside(async () => {
      await setPolicy(env, 'triggers', 'true');
      await assertNotices(env, IS_FULL ? ORDERED : ['paid']);
    }, pay));
  }

  test('each conversion is audited once, and raises an alert that names its lists', async () => {
    for (const env of CONVERTED_ENVS) {
      const names = Object.keys(RESULTS[env].lists);
      assert.deepEqual((await conversionsOf(env)).map(({ detail }) => namedIn(detail, env)), [names]);
      await retry(async () => assert.deepEqual((await alertsOf(env)).map(({ summary, description }) => namedIn(`${summary} ${description}`, env)), [names]));
    }
    for (const env of LIVE_ENVS.filter((one) => !isConverted(one))) assert.deepEqual([await conversionsOf(env), await alertsOf(env)], [[], []]);
  });
}

describe('the data folder', () => {
  const env = 'v05-production';
  let server;
  before(async () => {
    enterScratch();
    unpack('conversion', 'data');
    server = await start(CONFIGURATION);
  });
  after(() => server?.kill());

  testEnvironments(CONVERTED_ENVS);

  test('users keep a checkout that they have called, and the refusal by another names the entry to add', () => withOutside(async () => {
    const user = await signIn(env);
    assert.equal(await call(user, 'page', { action: 'list' }), 'listed');
    const buy = (name) => call(user, name, { action: 'buy', number: `later-${name}` });
    assert.ok((await buy('shop')).payment);
    assert.ok((await buy('checkout')).payment);
    await assert.rejects(buy('kiosk'), /@users.*`kiosk`/);
    await setPolicy(env, 'callers.kiosk', '@users,@wechat');
    assert.ok((await buy('kiosk')).payment);
  }, pay));

  test('a bare order number reaches no callback until the owner has listed users', () => withOutside(async () => {
    for (const one of CONVERTED_ENVS) {
      const user = await signIn(one);
      for (const name of SHARED) assert.deepEqual(await refusedEvents(user, `${name} direct`, ['number']), ['number'], `${name} in ${one}`);
    }
    const forge = async () => call(await signIn(env), 'ruled', { outTradeNo: 'order-ruled' });
    await assert.rejects(forge, /policy set callers\.ruled=@users,@wechat/);
    await setPolicy(env, 'callers.ruled', '@users,@wechat');
    assert.deepEqual(await forge(), { errcode: 0, outTradeNo: 'order-ruled' });
  }));

  test('a pushed message reaches its handler', async () => {
    assert.equal(await push(env, APP.appid, { Content: 'hello' }), 'success');
    await retry(async () => assert.match(JSON.stringify(await client.cli(KEY, env, 'fn', 'logs', 'receiver')), /pushed hello/), { intervalMs: 200 });
  });

  test('the owner confirms each list by setting or unsetting it', async () => {
    await rpc('Policies/UpdatePolicy', { env, unset: ['callers.ticket'] });
    for (const [name, list] of Object.entries(RESULTS[env].lists)) if (name !== 'ticket') await setPolicy(env, `callers.${name}`, list);
    const { settings } = await rpc('Policies/GetPolicy', { env });
    assert.deepEqual(settings.filter(({ name, kind, overridden }) => name === 'callers.ticket' || (kind === 'callers' && !overridden)), []);
  });

  // It waits for the next round of alerts.
  if (IS_FULL) {
    test('the alert then ends, and a restart converts nothing again', async () => {
      await retry(async () => assert.deepEqual(await alertsOf(env), []));
      const confirmed = await rpc('Policies/GetPolicy', { env });
      await server.kill();
      server = await start(CONFIGURATION);
      assert.deepEqual([await rpc('Policies/GetPolicy', { env }), (await conversionsOf(env)).length], [confirmed, 1]);
    });
  }

  test('an undeleted environment is converted, although it has the most overrides that a policy may have', () => withOutside(async () => {
    await rpc('Deletions/RestoreEnvironment', { name: DELETED_ENV });
    await assert.rejects(call(await signIn(DELETED_ENV), 'paid', { outTradeNo: 'order-paid' }), { code: 'PERMISSION_DENIED' });
    await assertPolicy(DELETED_ENV);
    await assertData(DELETED_ENV);
    assert.equal((await conversionsOf(DELETED_ENV)).length, 1);
  }));
});

describe('the backup repository, with a new cluster', () => {
  let server;
  before(async () => {
    enterScratch();
    unpack('conversion', 'repository');
    server = await bootstrap(KEY, { ...CONFIGURATION, YUNBASE_GROUPS: '1' });
    await backup('restore', '--all', '--yes');
  });
  after(() => server?.kill());

  testEnvironments(['v05-production']);

  test('a restore in place keeps a list that the owner has corrected', async () => {
    const env = 'none-production';
    await setPolicy(env, 'callers.kiosk', '@users,@wechat');
    // With a merchant, a restore in place does not go back so far.
    await rpc('Wechat/RemovePayMerchant', { env, mchId: pay.credentials.mchId });
    await backup('restore', '--env', env, '--yes');
    const user = await withOutside(() => signIn(env));
    assert.equal(await call(user, 'kiosk', { action: 'list' }), 'listed');
    await assert.rejects(call(user, 'paid', { outTradeNo: 'order-paid' }), { code: 'PERMISSION_DENIED' });
  });
});
