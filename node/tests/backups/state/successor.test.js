'use strict';
// A new cluster takes the place of a lost one without a recovery file.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { scratch, write } = require('../../lib/programs');
const { retry, until } = require('../../lib/wait');
const { startOutside } = require('./outside');
const { PRELUDE, Shop, bearer } = require('./shop');
const { BACKED_UP, read, stateOf } = require('./table');

const idsOf = (documents) => documents.map(({ _id }) => _id);

const acceptPayments = (shop, tag) => Promise.all([
  shop.connectWechat(), shop.deploy(tag), shop.site.cli('db', 'collection', 'create', 'payments'), shop.site.cli('policy', 'set', 'callers.events=@users,@wechat'),
]);

test('a restore into a fresh environment that is in use adds what the lost one had, once', async (t) => {
  const shop = new Shop(Shop.site(26320));
  t.after(() => {
    fs.rmSync(path.join(scratch, 'functions'), { recursive: true });
    return shop.site.nodes[0].server.kill();
  });
  await shop.site.bootstrap();
  const clients = await shop.open();
  const [{ state: lost }, [{ cluster }]] = [await shop.stored(), await shop.site.rows('backup', 'list')];

  await shop.replace();
  const { site, rpc, site: { env } } = shop;
  await acceptPayments(shop, 'fresh');
  await shop.pay(await shop.order(await shop.signIn('o-early'), 'test-payment'));
  const fresh = await stateOf(shop);
  const restore = ['backup', 'restore', '--all', '--cluster', cluster, '--yes'];
  await site.refuses(restore, 0, /added to the present ones in: _sys\.sessions, .*_sys\.audit, .*_sys\.pay_orders/);

  const state = await stateOf(shop);
  const lacking = (from, names) => names.flatMap((name) => idsOf(from[name]).filter((id) => !idsOf(state[name]).includes(id)).map((id) => `${name} ${id}`));
  // The jobs of /tcb have ended with their cluster.
  assert.deepEqual(lacking(lost, BACKED_UP.map(({ name }) => name).filter((name) => !['_sys.transfer_jobs', '_sys.undo_checks'].includes(name))), []);
  assert.deepEqual(lacking(fresh, ['_sys.audit', '_sys.pay_orders', '_sys.pay_notices']), []);
  assert.deepEqual((await rpc('Payments/ListPayOrders', { env })).orders.map(({ number }) => number).sort(), ['open-first', 'refund-paid-1']);
  await site.cli('policy', 'set', 'triggers=true');
  await shop.pay(clients.openOrder);
  await shop.assertOpen(clients);

  await rpc('PublishableKeys/DeletePublishableKey', { env, key: clients.publishableKey });
  await rpc('Cluster/DeleteKey', { secretId: clients.key.secretId });
  await rpc('Auth/RevokeSessions', { env, uid: clients.web.sub });
  await rpc('Auth/SetUserDisabled', { env, uid: clients.anonymous.sub, disabled: true });
  await rpc('Auth/DeleteTicketKey', { env, privateKeyId: (await rpc('Auth/ListTicketKeys', { env })).keys[0].privateKeyId });
  await rpc('Upstreams/RemoveService', { env, name: 'stock-first' });
  await rpc('Forms/RemoveForm', { env, collection: 'products' });
  await rpc('Operators/RemoveOperator', { name: 'editor-first' });
  await rpc('Alerts/RemoveAlertReceiver', { name: 'first' });
  const revoked = await stateOf(shop);
  await site.cli(...restore);
  const again = await stateOf(shop);
  const access = (all) => Object.fromEntries(['_sys.sessions', '_sys.ticket_keys', '_sys.services', 'keys', 'forms', 'operators', 'operator_wechat_links', 'alert_receivers']
    .map((name) => [name, idsOf(all[name])]));
  for (const token of [clients.publishableKey, bearer(clients.key)]) await assert.rejects(shop.documents(token, 'products'), { status: 401 });
  for (const session of [clients.web, clients.anonymous]) await assert.rejects(shop.renew(session));
  await shop.renew(clients.customer.session);
  assert.deepEqual(access(again), access(revoked));
});

test('a restore to an earlier moment keeps the later payments, and a copy gets none of them', async (t) => {
  const shop = new Shop(Shop.site(26380));
  t.after(() => {
    fs.rmSync(path.join(scratch, 'functions'), { recursive: true });
    return shop.site.nodes[0].server.kill();
  });
  await shop.site.bootstrap();
  shop.outside = await startOutside();
  await acceptPayments(shop, 'first');
  const ann = await shop.signIn('o-ann');
  const early = await shop.order(ann, 'placed-before');
  await shop.site.cli('backup', 'schedule', 'set', '--all');
  await shop.archived();
  const at = await shop.archived();
  await shop.pay(early);
  await shop.pay(await shop.order(ann, 'placed-after'));
  const open = await shop.order(ann, 'still-open');
  const finished = async () => (await read(shop, '_sys.pay_notices')).filter((notice) => notice.finished_at);
  await retry(async () => assert.equal((await finished()).length, 2));
  await shop.archived();

  await shop.replace({ bootstrap_env: '' });
  const { site } = shop;
  // The orders also have a record of their callback function.
  const numbers = async (collection, env) => idsOf(await read(shop, collection, env)).filter((id) => !id.startsWith('callback/')).map((id) => id.split('/').at(-1)).sort();
  await site.refuses(['backup', 'restore', '--all', '--at', at, '--yes'], 0, /later payment callbacks are undone; their notices \(2\)/);
  assert.deepEqual(await numbers('_sys.pay_orders'), ['placed-after', 'placed-before', 'still-open']);
  assert.deepEqual(await numbers('_sys.pay_lookups'), ['still-open']);
  assert.deepEqual([await finished(), (await site.value('wechat', 'pay', 'status')).undone_notices], [[], 2]);
  // The first notice is from after the moment, and so is its collection.
  const { collections } = await shop.rpc('BackupData/BeginBackup', { env: 'prod' });
  const definitions = collections.map((one) => Buffer.from(one, 'base64').toString());
  assert.match(definitions.find((one) => one.includes('_sys.pay_notices')), /by_due/);

  await site.cli('policy', 'set', 'triggers=true');
  assert.equal(await shop.outside.wechat.pay.send(shop.outside.wechat.pay.requestPayment(open)), 204);
  const held = await until(async () => (await site.rows('wechat', 'notices')).find((one) => one.out_trade_no === 'still-open' && one.abandoned));
  await site.cli('wechat', 'notices', '--retry', held.id);
  await retry(async () => assert.deepEqual(await numbers('payments'), ['still-open']));
  for (const { id } of await site.rows('wechat', 'notices', '--finished')) await site.cli('wechat', 'notices', '--redeliver', id);
  await retry(async () => assert.deepEqual(await numbers('payments'), ['placed-after', 'placed-before', 'still-open']));

  await site.cli('backup', 'restore', '--env', 'prod', '--as', 'copy', '--at', at, '--yes');
  assert.deepEqual(await numbers('_sys.pay_orders', 'copy'), ['placed-before']);
});

test('unhandled changes are listed, and a revoked first key stays revoked', async () => {
  const shop = new Shop(Shop.site(26340));
  await shop.site.bootstrap();
  let { site } = shop;
  const first = { secretId: site.secretId, secretKey: site.secretKey };
  const owner = await shop.rpc('Cluster/CreateKey');
  Object.assign(site, { secretId: owner.secretId, secretKey: owner.secretKey });
  await site.cli('key', 'delete', first.secretId);

  for (const name of ['orders', 'attempts']) await site.cli('db', 'collection', 'create', name);
  const source = `${PRELUDE}exports.main = async ({ DocumentId }) => {
    await db.collection('attempts').doc(DocumentId).set({ data: { done: true } });
    if (DocumentId === 'failing') throw new Error('not now');
  };`;
  await site.deploy({ ship: { source, triggers: [{ name: 'ship', type: 'change', collection: 'orders', kinds: ['insert'], filter: { paid: true }, retries: 20 }] } });
  await site.cli('backup', 'schedule', 'set', '--all');
  await shop.archived();
  for (const order of [{ _id: 'handled', paid: true }, { _id: 'unpaid' }, { _id: 'failing', paid: true }]) {
    await site.cli('db', 'insert', 'orders', JSON.stringify(order));
    if (order.paid) await until(async () => idsOf(await read(shop, 'attempts')).includes(order._id));
  }
  const single = `${site.variables.YUNBASE_BACKUP_REPO}-single`;
  await site.cli('backup', 'create', '--repo', single);
  await shop.archived();
  assert.deepEqual(await read(shop, '_sys.function_dead_letters'), []);

  await shop.replace({ bootstrap_env: '', bootstrap_secret_id: first.secretId, bootstrap_secret_key_file: write('kept.key', first.secretKey) });
  site = Object.assign(shop.site, first);
  await site.refuses(['backup', 'restore', '--all', '--yes'], 0, new RegExp(`were revoked.*${first.secretId}[^]*fn dead-letters\` lists, for: orders`));
  await site.refuses(['key', 'list'], 3, /./);
  Object.assign(site, { secretId: owner.secretId, secretKey: owner.secretKey });
  await site.cli('backup', 'restore', '--repo', single, '--as', 'single', '--yes');
  for (const env of ['prod', 'single']) {
    const letters = (await read(shop, '_sys.function_dead_letters', env)).map(({ event }) => JSON.parse(event));
    assert.deepEqual(letters.map(({ Collection, Operation, DocumentId }) => [Collection, Operation, DocumentId]), [['orders', 'write', 'failing']], env);
  }
  await site.nodes[0].server.kill();
  await site.restart(site.nodes[0]);
  await assert.rejects(shop.rpc('Cluster/ListKeys', {}, bearer(first)), { status: 401 });
});
