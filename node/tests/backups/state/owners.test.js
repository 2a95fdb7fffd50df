'use strict';
// Whose the restored documents are when WeChat accounts have been linked and unlinked since the restored moment.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { scratch, write } = require('../../lib/programs');
const { until } = require('../../lib/wait');
const { startOutside } = require('./outside');
const { PASSWORD, PRELUDE, Shop } = require('./shop');
const { read } = require('./table');

const shop = new Shop(Shop.site(26560));
const env = 'prod';
const NAMES = ['annie', 'bella', 'carol', 'daisy', 'ellen', 'fiona', 'grace', 'helen', 'irene', 'julia'];
/** They sign up after the restored moment. The first takes Fiona's name, and the second Julia's openid. */
const BANNED = ['o-vandal', 'o-julia'];
const users = {};
let at, cluster, successor;

const cli = (...words) => shop.site.cli(...words);
const signIn = (username) => shop.auth('signin', { username, password: PASSWORD });
const uid = (name) => users[name].sub;
const link = async (session, openid) => shop.request(`/auth/v1/user/provider/bind?client_id=${env}`, await shop.grant(openid), session.access_token);
const owners = async (collection) => Object.fromEntries((await shop.site.documents(collection)).map(({ _id, _openid }) => [_id, _openid]));
const ordersOf = async (session) => (await shop.documents(session.access_token, 'orders')).list.map(({ _id }) => _id);
const members = async () => (await shop.site.documents('teams'))[0].members;
const byDevice = (name) => shop.request(`/auth/v1/signin/anonymously?client_id=${env}`, {}, undefined, { 'x-device-id': `the-device-of-${name}` });
/** These have an account at the restored moment. It is deleted, and their second one is disabled. */
const RETURNING = { karen: () => byDevice('karen'), laura: () => shop.signIn('o-laura'), maria: () => shop.signIn('o-maria') };
const VISITORS = { ...RETURNING, device: () => byDevice('a-vandal'), masked: async () => shop.auth('signin/anonymously', await shop.grant('o-masked')) };
const restore = (...words) => cli('backup', 'restore', '--at', at, ...words, '--yes');

async function unlink(name, { waits = false } = {}) {
  const rows = await shop.site.rows('user', 'address', name);
  await cli('user', 'address', name, '--remove', rows.find(({ address }) => address.startsWith('wechat:')).address);
  if (!waits) await cli('user', 'address', name, '--remove', 'wechat', '--leave-data');
}

async function exportedOrders(id, from = 'orders') {
  const out = path.join(fs.mkdtempSync(path.join(scratch, 'export-')), 'out');
  await cli('user', 'export', id, '--out', out);
  const lines = fs.readFileSync(path.join(out, 'documents.jsonl'), 'utf8').trim().split('\n').map((line) => JSON.parse(line));
  return lines.filter(({ collection }) => collection === from).map(({ document }) => document._id);
}

/** The owners of the orders under their present `_openid`. */
const expected = () => ({
  annie: uid('annie'), bella: 'o-carol', carol: uid('carol'), daisy: 'o-ellen', ellen: 'o-daisy', fiona: uid('fiona'), grace: uid('grace'), irene: uid('irene'),
  julia: uid('julia'), plain: 'o-plain',
});

async function assertBansHold() {
  // She was deleted after the restored moment.
  await assert.rejects(signIn('fiona'), /user_blocked/);
  await cli('user', 'enable', uid('fiona'));
  assert.equal((await signIn('fiona')).sub, uid('fiona'));
  assert.equal((await shop.site.rows('user', 'list')).filter(({ username }) => username === 'fiona').length, 1);
  for (const openid of BANNED) {
    await assert.rejects(shop.signIn(openid), /user_blocked/);
    await cli('user', 'enable', openid);
    const session = await shop.signIn(openid);
    assert.deepEqual([session.sub, await ordersOf(session)], [uid(openid), []]);
  }
  for (const [name, visit] of Object.entries(VISITORS)) {
    await assert.rejects(visit(), /user_blocked/, name);
    await cli('user', 'enable', uid(name));
    assert.equal((await visit()).sub, uid(name));
  }
}

before(async () => {
  await shop.site.bootstrap();
  shop.outside = await startOutside();
  await shop.connectWechat();
  await cli('policy', 'set', 'sign_in.anonymous=true');
  for (const collection of ['orders', 'teams', 'carts']) await shop.rpc('Data/Execute', { env, createCollection: { collection } });
  for (const username of NAMES) {
    await shop.rpc('Auth/CreateUser', { env, username, password: PASSWORD });
    const session = users[username] = await signIn(username);
    await shop.documents(session.access_token, 'orders', { _id: username });
    if (username === 'annie') await shop.upload(session, 'annie.txt', 'hers');
    if (username !== 'bella') await link(session, `o-${username}`);
  }
  for (const [name, visit] of Object.entries(RETURNING)) users[name] = await visit();
  users.plain = await shop.signIn('o-plain');
  await shop.documents(users.plain.access_token, 'orders', { _id: 'plain' });
  await shop.documents(users.plain.access_token, 'teams', { members: ['o-annie', uid('bella'), 'o-carol', 'o-helen'] });
  await cli('db', 'insert', 'carts', JSON.stringify([{ _id: 'o-annie', member: 'union-annie' }]));
  await cli('rules', 'set', 'teams', 'custom', '--file', write('teams.json', JSON.stringify({ read: 'auth.openid in doc.members' })));
  await cli('backup', 'create', '--all');
  const listed = await shop.site.rows('backup', 'list', '--all');
  [at, { cluster }] = [listed.find(({ environment }) => environment === env).until, listed[0]];

  await assert.rejects(unlink('annie'), /`_id` of the document .*o-annie.* in `carts`/);
  await shop.rpc('Data/Execute', { env, remove: { collection: 'carts', filter: { _id: 'o-annie' } } });
  for (const name of ['annie', 'carol', 'daisy', 'ellen', 'fiona', 'helen', 'irene', 'julia']) await unlink(name);
  successor = await shop.signIn('o-annie');
  await link(users.bella, 'o-carol');
  await link(await signIn('daisy'), 'o-ellen');
  await link(await signIn('ellen'), 'o-daisy');
  for (const name of ['fiona', 'grace', 'plain']) await cli('user', 'delete', uid(name));
  await shop.rpc('Auth/CreateUser', { env, username: 'fiona', password: PASSWORD });
  await link(await signIn('fiona'), 'o-vandal');
  for (const openid of BANNED) {
    users[openid] = await shop.signIn(openid);
    await cli('user', 'disable', uid(openid));
  }
  for (const [name, visit] of Object.entries(VISITORS)) {
    if (name in RETURNING) await cli('user', name === 'maria' ? 'erase' : 'delete', uid(name), '--yes');
    const session = await visit();
    // An erased account never returns.
    if (!(name in RETURNING) || name === 'maria') users[name] = session;
    await cli('user', 'disable', session.sub);
  }
  await cli('user', 'erase', 'helen', '--keep', 'teams', '--yes');
  await shop.signIn('o-irene');
  await cli('user', 'erase', 'o-irene', '--yes');
  await shop.renew(users.bella);
  await cli('backup', 'create', '--all');
});

test("one restored collection has its owners' present _openid, and the users stay", async () => {
  const present = await shop.site.rows('user', 'list');
  for (const collection of ['orders', 'teams']) await restore('--collection', collection);
  assert.deepEqual(await shop.site.rows('user', 'list'), present);
  assert.deepEqual(await owners('orders'), expected());
  assert.deepEqual(await members(), [uid('annie'), 'o-carol', uid('carol'), uid('helen')]);
  assert.deepEqual(await ordersOf(successor), []);
  assert.deepEqual(await ordersOf(await signIn('annie')), ['annie']);
  assert.deepEqual(await ordersOf(users.bella), ['bella']);
  assert.deepEqual(await ordersOf(await shop.signIn('o-plain')), ['plain']);
});

test('after a whole restore, an openid names only the user who has it now', async () => {
  await restore();
  assert.deepEqual(await shop.site.documents('carts'), [{ _id: uid('annie'), member: uid('annie') }]);
  // Grace was deleted with her WeChat account, and returns with it.
  assert.deepEqual(await owners('orders'), { ...expected(), grace: 'o-grace' });
  assert.deepEqual(await members(), [uid('annie'), 'o-carol', uid('carol'), uid('helen')]);
  assert.deepEqual(await ordersOf(users.bella), ['bella']);
  assert.deepEqual([await exportedOrders('o-carol'), await exportedOrders('union-carol'), await exportedOrders('annie')], [['bella'], ['bella'], ['annie']]);
  for (const id of ['o-fiona', 'union-fiona']) await shop.site.refuses(['user', 'export', id, '--out', path.join(scratch, id)], 4, /no user/);

  await cli('user', 'erase', 'o-annie', '--yes');
  assert.deepEqual(await ordersOf(await signIn('annie')), ['annie']);
  await cli('user', 'export', 'annie', '--out', path.join(scratch, 'annie'));
  assert.equal(fs.readFileSync(path.join(scratch, 'annie/files/annie.txt'), 'utf8'), 'hers');
  for (const name of ['grace', 'plain']) await cli('user', 'enable', uid(name));
  for (const [openid, name] of [['o-carol', 'bella'], ['o-daisy', 'ellen'], ['o-grace', 'grace'], ['o-plain', 'plain']]) {
    const session = await shop.signIn(openid);
    assert.deepEqual([session.sub, await ordersOf(session)], [uid(name), [name]]);
  }
  for (const openid of ['o-annie', 'o-fiona']) assert.deepEqual(await ordersOf(await shop.signIn(openid)), []);
});

test('a user who signed up and was disabled after the moment stays disabled', assertBansHold);

test('a new cluster takes the unlinking from the newest backup, and no later link', async () => {
  await shop.replace();
  await restore('--cluster', cluster);
  assert.deepEqual(await owners('orders'), { ...expected(), bella: uid('bella'), daisy: uid('daisy'), ellen: uid('ellen'), grace: 'o-grace' });
  assert.deepEqual(await ordersOf(await shop.renew(users.bella)), ['bella']);
  await shop.site.refuses(['user', 'export', 'o-annie', '--out', path.join(scratch, 'o-annie')], 4, /no user/);
  for (const openid of ['o-annie', 'o-carol', 'o-fiona']) assert.deepEqual(await ordersOf(await shop.signIn(openid)), []);
});

test('a new cluster takes those bans from the newest backup', assertBansHold);

test('an undo, a dropped collection and a deleted file give the next user of an openid nothing', async () => {
  await shop.rpc('Auth/CreateUser', { env, username: 'nancy', password: PASSWORD });
  await link(await signIn('nancy'), 'o-nancy');
  const nancy = await signIn('nancy');
  for (const collection of ['notes', 'wishes']) {
    await shop.rpc('Data/Execute', { env, createCollection: { collection } });
    await cli('db', 'insert', collection, JSON.stringify([{ _id: 'o-nancy', _openid: 'o-nancy' }, { _id: 'other', _openid: 'o-other' }]));
  }
  await shop.rpc('Data/Execute', { env, remove: { collection: 'notes', filter: {}, multi: true } });
  await shop.rpc('Data/Execute', { env, dropCollection: { collection: 'wishes' } });
  await shop.upload(nancy, 'faces/o-nancy.txt', 'hers');
  const { version } = (await read(shop, '_sys.files')).find(({ _id }) => _id === 'faces/o-nancy.txt');
  await shop.rpc('Storage/Delete', { env, path: 'faces/o-nancy.txt' });
  await unlink('nancy');

  const { operations: [removal] } = await shop.rpc('History/ListOperations', { env, collection: 'notes' });
  const { conflicts } = await shop.rpc('History/Undo', { env, collection: 'notes', operations: [removal.id], overwrite: true });
  assert.deepEqual([conflicts.map(({ reason }) => reason), await owners('notes')], [['unlinked'], { other: 'o-other' }]);
  await cli('db', 'collection', 'restore', 'wishes');
  assert.deepEqual(await owners('wishes'), { [nancy.sub]: nancy.sub, other: 'o-other' });
  await cli('storage', 'restore', version);
  const faces = (await read(shop, '_sys.files')).filter(({ _id }) => _id.startsWith('faces/'));
  assert.deepEqual(faces.map(({ _id, _openid }) => [_id, _openid]), [[`faces/${nancy.sub}.txt`, nancy.sub]]);
});

test('payments and their records stay with the user who ordered before an unlink', async () => {
  const checkout = `${PRELUDE}exports.main = ({ outTradeNo, totalFee }) => cloud.cloudPay.unifiedOrder({ body: 'credit', outTradeNo, totalFee, functionName: 'paid' });`;
  const paid = `${PRELUDE}exports.main = async ({ totalFee }) => {
    await db.collection('wallets').where({ _openid: cloud.getWXContext().OPENID }).update({ data: { fen: db.command.inc(totalFee) } });
    return { errcode: 0 };
  };`;
  await shop.site.deploy({ checkout: { source: checkout }, paid: { source: paid } });
  await cli('policy', 'set', 'callers.paid=@wechat', 'triggers=true', 'outside_calls=true');
  await shop.rpc('Data/Execute', { env, createCollection: { collection: 'wallets' } });
  const open = (_id) => cli('db', 'insert', 'wallets', JSON.stringify({ _id, _openid: 'o-olive', fen: 0 }));
  const order = async (outTradeNo, totalFee) => (await shop.request('/v1/functions/checkout', { outTradeNo, totalFee }, (await shop.signIn('o-olive')).access_token)).payment;
  const { pay } = shop.outside.wechat;

  await shop.rpc('Auth/CreateUser', { env, username: 'olive', password: PASSWORD });
  await link(await signIn('olive'), 'o-olive');
  await open('former');
  const earlier = await order('earlier', 77);
  await unlink('olive', { waits: true });
  await assert.rejects(shop.signIn('o-olive'), /previous user's data is still being separated/);
  for (const user of ['olive', 'o-olive']) await assert.rejects(cli('user', 'address', user, '--remove', 'wechat'), /calls that began before the unlink/);
  await assert.rejects(cli('user', 'address', 'nobody', '--remove', 'wechat'), /no user has the id/);
  await cli('user', 'address', 'olive', '--remove', 'wechat', '--leave-data');
  const later = await order('another', 5);
  await open('next');
  for (const payment of [earlier, later]) assert.equal(await pay.send(pay.requestPayment(payment)), 204);
  await until(async () => (await shop.site.rows('wechat', 'notices')).length === 0);
  assert.deepEqual(Object.fromEntries((await shop.site.documents('wallets')).map(({ _id, fen }) => [_id, fen])), { former: 77, next: 5 });

  const numbers = async (id) => (await exportedOrders(id, '_sys.pay_orders')).map((one) => one.split('/').at(-1));
  assert.deepEqual([await numbers('olive'), await numbers('o-olive')], [['earlier'], ['another']]);
});
