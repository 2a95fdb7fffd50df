'use strict';
// Each row of the table of state behaves as it is declared. The tests run in order on one shop.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { retry } = require('../../lib/wait');
const { APP } = require('./outside');
const { Shop, bearer } = require('./shop');
const { BACKED_UP, TABLE, assertRows, read, stateOf, withSettings } = require('./table');

/** These have one document, which never changes. Only an interrupted undo leaves one in `_sys.undo_checks`. */
const CONSTANT = ['_sys.settings', '_sys.file_link_keys', '_sys.notice_receivers', '_sys.undo_checks', 'operator_wechat_settings', 'backup_schedule'];

const shop = new Shop(Shop.site(26300));
const custom = (row, cases) => cases[row.name] ?? assert.fail(`the test does not say what becomes of ${row.name}`);
const callsOutside = ({ wechat, mail, requests } = shop.outside) => [...wechat.requests.map(({ path }) => path), ...mail, ...requests.filter((one) => one !== '/alerts')];
let clients, first, at;

/** Checks that an environment has nothing of the rows that backups lack. */
async function assertLacks(env) {
  const { described } = await shop.rpc('Data/Execute', { env, listCollections: {} });
  const lacked = TABLE.filter((row) => row.home === 'Environment' && !row.isBackedUp).map(({ name }) => name);
  assert.deepEqual(described.documents.filter(({ name }) => lacked.includes(name)), []);
}

async function restore(...words) {
  const { status, stderr } = await shop.site.attempt(['backup', 'restore', ...words, '--yes']);
  assert.equal(status, 0, stderr);
  return stderr;
}

/** Checks that exactly these payments are held and missing from the data, and delivers them. The app may lack the orders of `later`. */
async function deliverUndone(numbers, later = numbers) {
  const { site } = shop;
  const held = async () => (await shop.rpc('Wechat/ListPayNotices', { env: site.env })).notices.map(({ outTradeNo }) => outTradeNo);
  const paid = async () => (await read(shop, 'payments')).map(({ _id }) => _id).filter((id) => numbers.includes(id));
  assert.deepEqual([await held(), await paid()], [numbers, []]);
  const status = await site.value('wechat', 'pay', 'status');
  assert.deepEqual([status.undone_notices, status.abandoned_notices], [numbers.length, numbers.length]);
  assert.deepEqual(await site.findings(/pay_und/), ['pay_undone']);
  const { status: exit, stderr } = await site.attempt(['wechat', 'notices', '--retry', 'undone']);
  const ids = /stay held.*: (.*)\n/.exec(stderr)?.[1].split(', ') ?? [];
  assert.deepEqual([exit, ids.map((id) => id.split('/').at(-1))], [0, later]);
  await retry(async () => assert.deepEqual(await held(), later));
  for (const id of ids) await site.cli('wechat', 'notices', '--retry', id);
  await retry(async () => assert.deepEqual([await held(), await paid()], [[], numbers]));
}

before(async () => {
  await shop.site.bootstrap();
  clients = await shop.open();
  ({ state: first, at } = await shop.stored());
});

test('the shop fills every collection that backups have', () => {
  assert.deepEqual(BACKED_UP.map(({ name }) => name).filter((name) => first[name].length === 0), ['_sys.undo_checks']);
});

test('a drill calls no merchant, sender or service', async () => {
  // Only the original may follow the open orders.
  await shop.site.cli('policy', 'set', 'triggers=false');
  const calls = callsOutside();
  // The schedule's first drill may still be running.
  await retry(() => shop.site.cli('backup', 'drill', '--env', 'prod'));
  assert.deepEqual(callsOutside(), calls);
  await shop.site.cli('policy', 'unset', 'triggers');
});

test('a copy', async () => {
  assert.match(await restore('--as', 'copy', '--at', at), /calls no merchant.*outside_calls=true` in: copy/);
  assertRows(await stateOf(shop, 'copy'), ({ name, home, copy, emptied }) => {
    if (home === 'Cluster') return first[name];
    if (name === 'policies') return withSettings(first[name], { triggers: 'false', outside_calls: 'false' });
    if (name === 'aliases') return [...first[name], { _id: 'prod' }];
    if (copy === 'Without') return first[name].map((document) => ({ ...document, [emptied]: [] }));
    return copy === 'Drop' ? [] : first[name];
  });
  await assertLacks('copy');
});

test('outside_calls=false keeps a copy from every outside party, also after another restore', async () => {
  const token = bearer(shop.site);
  const admin = (action, fields) => {
    const body = new FormData();
    for (const [name, value] of Object.entries({ action, envName: 'copy', ...fields })) body.append(name, value);
    return fetch(`${shop.site.url}/admin`, { method: 'POST', body, headers: { authorization: `Bearer ${token}` } }).then((response) => response.text());
  };
  const attempts = {
    '/v3/pay/transactions/out-trade-no/paid-1': () => admin('wx.wxPayApi', { apiName: 'queryOrder', requestData: new Blob(['{"out_trade_no": "paid-1"}']) }),
    '/wxaapi/newtmpl/gettemplate': () => admin('wx.openApi', { apiName: 'subscribeMessage.getTemplateList', requestData: new Blob([]) }),
    'RCPT TO:<copy@example.com>': () => shop.rpc('CodeSenders/TestCodeSender', { env: 'copy', to: 'copy@example.com' }),
    '/stock/copy?env=copy': () => shop.request('/v1/cloudrun/stock/copy?env=copy', undefined, token),
    '/ai/chat/completions Bearer test-only-ai-key': () => shop.ask(token, 'copy'),
  };
  const count = (call) => callsOutside().filter((one) => one === call).length;
  await shop.site.cli('policy', 'set', 'outside_calls=true', '--env', 'copy');
  for (const [call, attempt] of Object.entries(attempts)) {
    const before = count(call);
    const outcome = await attempt();
    assert.equal(count(call), before + 1, `${call}: ${JSON.stringify(outcome)}`);
  }
  const plan = await restore('--as', 'copy', '--at', at, '--dry-run');
  const [warning] = plan.match(/outside_calls=false --env copy.*/) ?? assert.fail(plan);
  for (const party of ['senders', 'server APIs', 'services', 'AI providers', 'merchants']) assert.ok(warning.includes(party), warning);
  await shop.site.cli('policy', 'set', 'outside_calls=false', '--env', 'copy');
  await restore('--as', 'copy', '--at', at);
  for (const [call, attempt] of Object.entries(attempts)) {
    const before = count(call);
    assert.match(JSON.stringify(await attempt().catch(String)), /outside_calls/, call);
    assert.equal(count(call), before, call);
  }
  await assert.rejects(shop.auth('verification', { email: 'copy@example.com' }, 'copy'));
  assert.equal(count('RCPT TO:<copy@example.com>'), 1);
  await shop.site.cli('env', 'delete', 'copy', '--yes');
  await shop.site.cli('env', 'purge', 'copy', '--yes');
});

test('a restore in place', async () => {
  await shop.trade('second');
  const second = await stateOf(shop);
  const unchanged = BACKED_UP.map(({ name }) => name).filter((name) => JSON.stringify(first[name]) === JSON.stringify(second[name]));
  assert.deepEqual(unchanged, CONSTANT);
  const plan = await restore('--at', at, '--access', 'backup');
  assert.match(plan, /notices \(1\) are held .*: payment\/\d+\/paid-2\n/);
  // The plan names each setting that only the present has, whatever its kind.
  const named = plan.split('\n').filter((line) => / are removed: /.test(line)).flatMap((line) => line.split(' are removed: ')[1].split(', '));
  const settings = TABLE.filter(({ name, home, restore, user }) => home === 'Environment' && ['RollBack', 'Custom'].includes(restore) && user === 'Unrelated' && name !== '_sys.visit_days');
  const lost = settings.flatMap(({ name }) => second[name].filter(({ _id }) => !first[name].some((one) => one._id === _id)).map(({ _id }) => _id));
  assert.ok(lost.length > 0);
  assert.deepEqual(named.sort(), lost.sort());
  assert.match(plan, /functions are changed: events \(v2 → v1\)\n[^]*sites are changed: site \(v2 → v1\)\n/);

  const state = await stateOf(shop);
  const uids = first['_sys.users'].map(({ _id }) => _id);
  const removed = state['_sys.removed_users'].map(({ _id }) => _id);
  const unknown = second['_sys.users'].map(({ _id }) => _id).filter((uid) => !uids.includes(uid));
  assert.deepEqual(removed.toSorted(), [...second['_sys.removed_users'].map(({ _id }) => _id), ...unknown].sort());
  assertRows(state, (row) => {
    const [past, present] = [first[row.name], second[row.name]];
    if (['_sys.removed_users', '_sys.pay_notices'].includes(row.name)) return undefined;
    if (row.restore === 'RollBack') return past;
    if (row.name === '_sys.pay_orders') return present.map((one) => (/^payment\/.*\/(paid-2|open-second)$/.test(one._id) ? { ...one, may_be_lost: true } : one));
    if (row.name === '_sys.pay_refunds') return present.map((one) => (one.stored_by_ms > Date.parse(at) ? { ...one, unanswered_at_ms: Date.UTC(9999, 0) } : one));
    if (row.restore === 'Revocable') return present.filter(({ uid }) => !unknown.includes(uid));
    if (row.restore !== 'Custom') return present;
    return custom(row, {
      '_sys.users': past, '_sys.identities': past, '_sys.function_timers': past, '_sys.function_changes': past, '_sys.function_dead_letters': past,
      '_sys.delayed_calls': past, policies: past, aliases: present, keys: present, operators: present, audit: present,
    });
  });
  const others = (all) => all['_sys.pay_notices'].filter(({ out_trade_no }) => out_trade_no !== 'paid-2');
  assert.deepEqual(others(state), others(second));
  await deliverUndone(['paid-2']);
  assert.equal((await shop.documents(clients.customer.session.access_token, 'orders')).list.length, 2);
  await shop.assertOpen(clients);
});

test('the restore of one collection holds the later payments', async () => {
  const settled = () => retry(async () => assert.equal((await shop.rpc('Payments/GetPayStatus', { env: 'prod' })).undeliveredNotices, 0));
  const repo = ['--repo', `${shop.site.variables.YUNBASE_BACKUP_REPO}-single`];
  await settled();
  const early = await shop.order(clients.customer.session, 'undone-1');
  await shop.site.cli('backup', 'create', ...repo);
  await shop.pay(early);
  const later = ['undone-2', 'undone-3'];
  for (const number of later) await shop.pay(await shop.order(clients.customer.session, number));
  await settled();
  const plan = await restore(...repo, '--collection', 'payments');
  assert.match(plan, /notices \(3\) are held/);
  // Only callbacks have written to this collection, so it loses no order.
  assert.doesNotMatch(plan, /orders were placed/);
  await deliverUndone(['undone-1', ...later], []);
});

test("a user's deletion", async () => {
  const customer = await shop.customer('bea');
  await shop.settle(customer);
  const [before, uid] = [await stateOf(shop), customer.session.sub];
  await shop.site.cli('user', 'delete', uid);
  const state = await stateOf(shop);
  assertRows(state, ({ name, user }) => {
    if (name === '_sys.removed_users') return undefined;
    if (user !== 'Account') return before[name];
    const others = before[name].filter((document) => !JSON.stringify(document).includes(uid));
    assert.notEqual(others.length, before[name].length, name);
    return others;
  });
  assert.deepEqual(state['_sys.removed_users'].find(({ _id }) => _id === uid).owners.toSorted(), [uid, customer.openid].sort());
});

test('a new cluster', async () => {
  const { state: lost } = await shop.stored();
  await shop.replace({ bootstrap_env: '' });
  const plan = await restore('--all');
  assert.match(plan, /not in a backup .*: _sys\.keys\n/);
  assert.match(plan, /not in a backup .*: acme\n/);
  assertRows(await stateOf(shop), ({ name }) => (name === 'policies' ? withSettings(lost[name], { triggers: 'false' }) : lost[name]));
  assert.equal((await shop.site.value('backup', 'schedule', 'show')).paused, true);
  await shop.site.cli('policy', 'set', 'triggers=true');
  await assertLacks('prod');
  await assert.rejects(shop.documents(clients.anonymous.access_token, 'products'), /ACCESS_TOKEN_EXPIRED/);
  await shop.assertOpen(clients);
});

test('a purge', async () => {
  const { site, rpc } = shop;
  await site.cli('backup', 'schedule', 'resume');
  const statuses = async () => [...(await rpc('Restores/ListDrills')).drills ?? [], ...(await rpc('Backups/GetBackupSchedule')).states].filter(({ env }) => env === 'prod');
  await retry(async () => assert.equal((await statuses()).length, 2));
  const before = await stateOf(shop);
  await site.cli('env', 'delete', 'prod', '--yes');
  await site.cli('env', 'purge', 'prod', '--yes');
  await retry(async () => assert.deepEqual(await statuses(), []));

  for (const env of ['prod', 'unused']) await site.cli('env', 'create', env);
  const [state, unused] = [await stateOf(shop), await stateOf(shop, 'unused')];
  const revoked = [...before.revoked_keys, ...before.keys].map(({ _id }) => _id);
  assert.deepEqual(state.revoked_keys.map(({ _id }) => _id).sort(), revoked.sort());
  assert.deepEqual(state['_sys.audit'].filter(({ _id }) => before['_sys.audit'].some((entry) => entry._id === _id)), []);
  // A new environment gets a secret of its own here.
  assert.notDeepEqual(state['_sys.settings'], before['_sys.settings']);
  assertRows(state, ({ name, home }) => {
    if (['revoked_keys', '_sys.settings'].includes(name)) return undefined;
    return home === 'Cluster' ? before[name] : name === 'policies' ? unused[name] : [];
  });
  assert.deepEqual(await read(shop, 'orders'), []);
  assert.notEqual((await rpc('WechatSignIn/GetWechatSignInOffer', {}, '')).appid, APP.appid);
  assert.ok(!(await fetch(clients.customer.link)).ok);
});
