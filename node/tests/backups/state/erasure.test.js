'use strict';
// A customer asks for a copy of her data, and then for its erasure. The tests run in order on one shop.

const assert = require('node:assert/strict');
const { sign } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { examplesOf } = require('../../lib/pages');
const { scratch } = require('../../lib/programs');
const { retry } = require('../../lib/wait');
const { filesIn } = require('../../lib/operator');
const { PASSWORD, Shop } = require('./shop');
const { BACKED_UP, assertRows, read, stateOf } = require('./table');

const [EMAIL, PHONE] = ['mei@example.com', '+86 13800000001'];
const shop = new Shop(Shop.site(26360));
const { rpc } = shop;
const env = 'prod';
let mei, uid, other, at, requestId;

const isHers = (document) => [uid, mei.openid, 'union-mei', 'of mei', EMAIL, '13800000001'].some((id) => JSON.stringify(document).includes(id));
const column = async (collection, field, name) => (await read(shop, collection, name)).map((document) => document[field]).sort();
const erasures = async () => (await read(shop, '_sys.erasures')).filter(isHers);

async function exported(id, ...flags) {
  const out = path.join(fs.mkdtempSync(path.join(scratch, 'export-')), 'out');
  await shop.site.cli('user', 'export', id, '--out', out, ...flags);
  const lines = fs.readFileSync(path.join(out, 'documents.jsonl'), 'utf8').trim().split('\n').map((line) => JSON.parse(line));
  const files = filesIn(out).filter((file) => file.includes('/files/')).map((file) => [path.relative(out, file), fs.readFileSync(file, 'utf8')]);
  // An export adds an entry to the audit log.
  return { lines: lines.filter(({ collection }) => collection !== '_sys.audit'), audit: lines.filter(({ collection }) => collection === '_sys.audit'), files };
}

/** Checks that only what the manual lists remains of her, and that the other customer has lost nothing. */
async function assertErased(name = env) {
  const state = await stateOf(shop, name);
  for (const collection of ['orders', 'messages', 'invoices']) state[collection] = await read(shop, collection, name);
  const remaining = Object.keys(state).filter((collection) => state[collection].some(isHers));
  assert.deepEqual(remaining, ['_sys.erasures', '_sys.audit', '_sys.pay_orders', '_sys.pay_notices']);
  assert.doesNotMatch(JSON.stringify(state), /mei@|13800000001|of mei|union-mei/);
  assert.deepEqual(state.orders.map(({ _openid }) => _openid), [other.openid, other.openid]);
  assert.deepEqual(state.invoices.map(({ _openid, fen }) => [_openid, fen]), [[`erased:${state['_sys.erasures'].find(isHers)._id}`, 100], [other.openid, 200]]);
  assert.equal(String(await shop.site.download(`pictures/${other.session.sub}.txt`, name)), `picture of ${other.name}`);
  return state;
}

const reviewsAreErased = (name) => retry(async () => assert.deepEqual(await column('reviews', 'author', name), [other.openid]));

before(async () => {
  const { site } = shop;
  await site.bootstrap();
  ({ customer: other } = await shop.open());
  ({ sub: uid } = await shop.signIn('o-mei'));
  for (const address of [EMAIL, PHONE]) await rpc('UserAddresses/SetUserAddress', { env, user: uid, address });
  await rpc('Auth/ResetPassword', { env, uid, password: PASSWORD });
  mei = await shop.customer('mei');
  requestId = 'request-of-a-customer';
  await shop.request('/v1/functions/checkout', { method: 'queryOrder', request: {} }, mei.session.access_token, { 'x-request-id': requestId }).catch(() => {});
  const collections = {
    invoices: [{ _id: 'a', _openid: mei.openid, fen: 100 }, { _id: 'b', _openid: other.openid, fen: 200 }],
    reviews: [{ author: mei.openid }, { author: other.openid }],
    carts: [{ _openid: mei.openid }, { _openid: other.openid }],
  };
  for (const [collection, documents] of Object.entries(collections)) {
    await rpc('Data/Execute', { env, createCollection: { collection } });
    await rpc('Data/Execute', { env, insert: { collection, documents } });
  }
  await site.cli('db', 'collection', 'drop', 'carts', '--yes');
  const source = examplesOf('operate/personal-data.md').find(({ kind }) => kind === 'js').text;
  await site.deploy({ forget: { source, triggers: [{ name: 'forget', type: 'change', collection: '_sys.erasures' }] } });
  await shop.settle(mei);
  at = await shop.archived();
});

test('an export has her data under each of her ids, and no secret', async () => {
  const found = await exported(uid);
  const [state, ids] = [await stateOf(shop), (documents) => documents.map(({ _id }) => _id).sort()];
  for (const collection of ['orders', 'messages', 'invoices']) state[collection] = await read(shop, collection);
  // Her payments are exported from the orders, which outlast their notices.
  state['_sys.pay_notices'] = state['_sys.pay_notices'].filter(({ _id }) => _id.startsWith('push/'));
  const names = ['orders', 'messages', 'invoices', ...BACKED_UP.filter(({ user }) => ['Account', 'Content', 'Retain'].includes(user)).map(({ name }) => name)];
  const expected = names.filter((name) => name !== '_sys.audit').map((name) => [name, ids(state[name].filter(isHers))]).filter(([, hers]) => hers.length > 0);
  const collections = [...new Set(found.lines.map(({ collection }) => collection))];
  const documentsOf = (name) => found.lines.filter(({ collection }) => collection === name).map(({ document }) => document);
  assert.deepEqual(Object.fromEntries(collections.map((name) => [name, ids(documentsOf(name))])), Object.fromEntries(expected));
  assert.deepEqual(collections, [
    '_sys.ai_usage', '_sys.files', '_sys.identities', '_sys.pay_notices', '_sys.pay_orders', '_sys.sessions', '_sys.users', '_sys.visits', 'invoices', 'messages', 'orders',
  ]);
  for (const name of ['orders', 'messages', 'invoices']) assert.deepEqual(documentsOf(name), state[name].filter(isHers));
  assert.deepEqual(found.files, [[`files/pictures/${uid}.txt`, 'picture of mei']]);
  assert.ok(found.audit.length > 0 && found.audit.every(({ document }) => document.target === uid));
  assert.deepEqual(JSON.stringify(found.lines).match(/.{0,30}(\$argon2|\$binary|password"|hash|secret|ann-first).{0,30}/g), null);
  for (const id of [EMAIL, PHONE, mei.openid, 'union-mei']) assert.deepEqual({ ...await exported(id), audit: [] }, { ...found, audit: [] }, id);
  await shop.site.refuses(['user', 'export', 'o-nobody', '--out', path.join(scratch, 'nobody')], 4, /no user/);
  await shop.site.refuses(['user', 'export', uid, '--out', scratch], 5, /not empty/);
});

test('a user name and a custom id name a user too', async () => {
  const { user } = await rpc('Auth/CreateUser', { env, username: 'carla', password: PASSWORD });
  const { privateKeyId, privateKey } = await rpc('Auth/CreateTicketKey', { env });
  const signed = [{ alg: 'RS256', typ: 'JWT' }, { env, uid: 'member-7', exp: Date.now() + 600_000 }].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const { sub } = await shop.auth('signin/custom', { ticket: `${privateKeyId}/@@/${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}` });
  for (const [id, expected] of [['carla', user.uid], ['member-7', sub]]) {
    assert.deepEqual((await exported(id)).lines.filter(({ collection }) => collection === '_sys.users').map(({ document }) => document._id), [expected]);
  }
});

test('a dry run counts, and nothing changes without --yes or with a wrong --keep', async () => {
  const before = await stateOf(shop);
  const rows = await shop.site.rows('user', 'erase', EMAIL, '--keep', 'invoices', '--dry-run');
  const own = rows.filter(({ collection }) => !collection.startsWith('_sys.')).map(({ collection, dropped, documents, action }) => [collection, dropped, documents, action]);
  assert.deepEqual(own.sort(), [['carts', true, 1, 'remove'], ['invoices', false, 1, 'detach'], ['messages', false, 1, 'remove'], ['orders', false, 2, 'remove'], ['reviews', false, 1, 'undecided']]);
  await shop.site.refuses(['user', 'erase', EMAIL], 6, /add --yes/);
  await shop.site.refuses(['user', 'erase', EMAIL, '--keep', 'invoice', '--yes'], 2, /no collection `invoice`/);
  assertRows(await stateOf(shop), ({ name }) => before[name]);
  assert.equal((await shop.documents(mei.session.access_token, 'orders')).list.length, 2);
});

test("an erasure removes her data and nobody else's", async () => {
  const { site } = shop;
  const before = await stateOf(shop);
  // No end user can begin an upload in parts, and she has had neither an earlier account, an erasure nor an unlink.
  const lacking = BACKED_UP.filter(({ name, user }) => !['Unrelated', 'Expires'].includes(user) && !before[name].some(isHers));
  assert.deepEqual(lacking.map(({ name }) => name), ['_sys.removed_users', '_sys.bans', '_sys.erasures', '_sys.unlinks', '_sys.file_uploads']);
  assert.match(await site.cli('trace', requestId), /o-mei/);
  await site.refuses(['user', 'erase', EMAIL, '--keep', 'invoices', '--keep', 'reviews', '--yes'], 0, /these functions receive the erasure: forget/);

  const state = await assertErased();
  const without = (documents) => documents.filter((document) => !isHers(document));
  const calls = (all) => all['_sys.function_logs'].flatMap((page) => page.calls).filter((call) => JSON.stringify(call).includes('checkout of'));
  assert.deepEqual(calls(state), without(calls(before)));
  assertRows(state, ({ name, user }) => {
    // The trigger adds to these.
    if (['_sys.erasures', '_sys.function_logs', '_sys.function_runs'].includes(name)) return undefined;
    if (name === '_sys.pay_notices') return before[name].filter((notice) => !isHers(notice) || !notice._id.startsWith('push/'));
    return ['Retain', 'Expires'].includes(user) ? before[name] : without(before[name]);
  });
  for (const outcome of without(before['_sys.function_runs'])) assert.ok(state['_sys.function_runs'].some(({ _id }) => _id === outcome._id), outcome._id);
  await reviewsAreErased();
  await site.refuses(['trace', requestId], 4, /./);
  assert.deepEqual((await site.cli('fn', 'logs', 'checkout')).match(/checkout of [\w-]+/g).filter((line) => !line.endsWith(other.openid)), []);
  assert.deepEqual([(await fetch(mei.link)).status, (await fetch(other.link)).status], [404, 200]);
  await assert.rejects(shop.documents(mei.session.access_token, 'orders'), { status: 401 });
  await site.cli('db', 'collection', 'restore', 'carts');
  assert.deepEqual(await column('carts', '_openid'), [other.openid]);
});

test('it outlasts a restore as a copy, in place, and of one collection', async () => {
  const { site } = shop;
  await site.cli('backup', 'restore', '--at', at, '--as', 'copy', '--yes');
  await assertErased('copy');
  await site.cli('policy', 'set', 'triggers=true', '--env', 'copy');
  await reviewsAreErased('copy');
  await site.cli('env', 'delete', 'copy', '--yes');

  const { stderr } = await site.attempt(['backup', 'restore', '--at', at, '--yes']);
  assert.doesNotMatch(stderr, /can sign in again/);
  await assertErased();
  await reviewsAreErased();
  for (const collection of ['orders', 'invoices', 'reviews']) await site.cli('backup', 'restore', '--at', at, '--collection', collection, '--yes');
  await assertErased();
  await reviewsAreErased();
  assert.equal((await erasures())[0].restored_collection, 'reviews');
});

test('it outlasts a restore of an earlier moment on a new cluster', async () => {
  await shop.archived();
  await shop.replace({ bootstrap_env: '' });
  await shop.site.cli('backup', 'restore', '--all', '--at', at, '--yes');
  await assertErased();
  await shop.site.cli('policy', 'set', 'triggers=true');
  await reviewsAreErased();
});

test('she returns as a new user, and a later restore keeps what she writes', async () => {
  const session = await shop.signIn(mei.openid);
  assert.notEqual(session.sub, uid);
  assert.deepEqual((await shop.documents(session.access_token, 'orders')).list ?? [], []);
  await shop.documents(session.access_token, 'orders', { _id: 'after-returning' });
  await rpc('Data/Execute', { env, insert: { collection: 'reviews', documents: [{ author: mei.openid }] } });
  const repo = ['--repo', path.join(scratch, 'later')];
  await shop.site.cli('backup', 'create', ...repo);
  for (const words of [[], ['--collection', 'orders']]) {
    await shop.site.cli('backup', 'restore', ...repo, ...words, '--yes');
    assert.deepEqual((await shop.documents(session.access_token, 'orders')).list.map(({ _id }) => _id), ['after-returning']);
  }
  // Erasures reach the trigger in order, so it has had its turn when this one is done.
  await shop.site.cli('user', 'delete', other.session.sub);
  const { lines } = await exported(other.session.sub);
  assert.equal(lines.filter(({ collection }) => collection === 'orders').length, 2);
  await shop.site.cli('user', 'erase', other.session.sub, '--keep', 'reviews', '--yes');
  await retry(async () => assert.deepEqual(await column('reviews', 'author'), [mei.openid]));
  assert.deepEqual(await column('orders', '_id'), ['after-returning']);
});

test('documents of a user who never signed in are erased by the openid', async () => {
  await rpc('Data/Execute', { env, insert: { collection: 'orders', documents: [{ _id: 'migrated', _openid: 'o-migrated' }] } });
  assert.deepEqual((await exported('o-migrated')).lines, [{ collection: 'orders', document: { _id: 'migrated', _openid: 'o-migrated' } }]);
  await shop.site.cli('user', 'erase', 'o-migrated', '--yes');
  assert.deepEqual(await column('orders', '_id'), ['after-returning']);
});

test('an erasure refuses until the owner has decided about each collection that names her in any field', async () => {
  const { site } = shop;
  const { sub } = await shop.signIn('o-lan');
  const collections = {
    baskets: [{ _id: 'o-lan' }, { _id: 'o-other' }],
    addresses: [{ _id: 'a', openid: 'o-lan', street: 'Tea Road' }, { _id: 'b', to: [{ buyer: `user/${sub}` }] }, { _id: 'hers', _openid: 'o-lan' }, { _id: 'other', openid: 'o-lana' }],
    teams: [{ _id: 'a', _openid: 'o-other', likes: { 'o-lan': true } }, { _id: 'b', _openid: ['o-other', 'o-lan'] }],
  };
  for (const [collection, documents] of Object.entries(collections)) {
    await rpc('Data/Execute', { env, createCollection: { collection } });
    await rpc('Data/Execute', { env, insert: { collection, documents } });
  }
  const repo = ['--repo', path.join(scratch, 'mentions')];
  await site.cli('backup', 'create', ...repo);
  const left = () => Promise.all(Object.keys(collections).map((collection) => column(collection, '_id')));

  const { stderr } = await site.attempt(['user', 'export', sub, '--dry-run']);
  const found = [...stderr.matchAll(/documents of (\w+) that name the user \((\d+)\) .* '(.*)'/g)];
  assert.deepEqual(found.map(([, collection, count]) => [collection, Number(count)]), [['addresses', 2], ['baskets', 1], ['teams', 2]]);
  for (const [, collection, count, filter] of found) assert.equal((await site.rows('db', 'find', collection, filter)).length, Number(count));
  const { lines } = await exported(sub, '--include', 'addresses', '--include', 'baskets');
  assert.deepEqual(lines.filter(({ collection }) => collection in collections).map(({ document }) => document._id), ['hers', 'a', 'b', 'o-lan']);

  const [erase, before] = [['user', 'erase', sub, '--yes', '--remove', 'addresses'], await left()];
  await site.refuses(erase, 6, /`baskets` \(1 in _id\), `teams` \(2 in /);
  await site.refuses([...erase, '--keep', 'addresses'], 2, /both/);
  await assert.rejects(rpc('PersonalData/EraseUser', { env, user: sub }), /nothing was erased/);
  assert.deepEqual(await left(), before);
  assert.equal((await shop.signIn('o-lan')).sub, sub);

  await site.cli(...erase, '--remove', 'baskets', '--keep', 'teams');
  const expected = [['o-other'], ['other'], ['a', 'b']];
  assert.deepEqual(await left(), expected);
  assert.deepEqual(await site.rows('db', 'history', 'addresses', 'b'), []);
  await site.cli('backup', 'restore', ...repo, '--yes');
  assert.deepEqual(await left(), expected);
});

test('her addresses, her unionid, an openid inside an id and overwritten values are found, also when a restore repeats the erasure', async () => {
  const { site } = shop;
  const { sub } = await shop.signIn('o-yun');
  for (const address of ['yun@example.com', '+86 13800000007']) await rpc('UserAddresses/SetUserAddress', { env, user: sub, address });
  const hers = [{ _id: 'mail', to: 'Yun <Yun@example.com>' }, { _id: 'o-yun_2026-01-05' }, { _id: 'phone', tel: '138 0000 0007' }, { _id: 'union-yun' }];
  const others = [{ _id: 'other', to: 'xiaoyun@example.com', tel: '13800000008' }, { _id: 'passed-on', buyer: 'o-other', street: 'Silk Road' }];
  await site.cli('db', 'collection', 'create', 'parcels');
  await site.cli('db', 'insert', 'parcels', JSON.stringify([...hers, others[0], { _id: 'passed-on', buyer: 'o-yun', street: 'Tea Road' }]));
  await site.cli('db', 'update', 'parcels', '{"_id": "passed-on"}', '{"$set": {"buyer": "o-other", "street": "Silk Road"}}');
  const repo = ['--repo', path.join(scratch, 'addresses')];
  await site.cli('backup', 'create', ...repo);
  assert.match(await site.cli('db', 'history', 'parcels', 'passed-on'), /Tea Road/);

  const { lines } = await exported(sub, '--include', 'parcels');
  assert.deepEqual(lines.filter(({ collection }) => collection === 'parcels').map(({ document }) => document), hers);
  await site.refuses(['user', 'erase', sub, '--yes'], 6, /`parcels` \(4 in _id, tel, to\)/);
  await site.cli('user', 'erase', sub, '--remove', 'parcels', '--yes');
  assert.deepEqual(await read(shop, 'parcels'), others);
  for (const id of ['mail', 'passed-on']) assert.deepEqual(await site.rows('db', 'history', 'parcels', id), []);
  assert.doesNotMatch(JSON.stringify(await read(shop, '_sys.erasures')), /yun@|13800000007/);
  for (const words of [['--collection', 'parcels'], []]) {
    await site.cli('backup', 'restore', ...repo, ...words, '--yes');
    assert.deepEqual(await read(shop, 'parcels'), others);
  }
});
