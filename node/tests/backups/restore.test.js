'use strict';
// What a restore brings back, and what it keeps from the present.

const assert = require('node:assert/strict');
const path = require('node:path');
const { before, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { Site } = require('../lib/operator');

const site = new Site(24400);
const repo = ['--repo', path.join(scratch, 'repository')];
const restore = (...words) => ['backup', 'restore', ...repo, '--yes', ...words];

async function auth(route, body, env = 'prod') {
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ client_id: env, ...body }) };
  return (await fetch(`${site.url}/auth/v1/${route}`, init)).json();
}
const signIn = (username, env, password = 'password-1') => auth('signin', { username, password }, env);
const refreshes = async (session, env) => 'access_token' in (await auth('token', { grant_type: 'refresh_token', refresh_token: session.refresh_token }, env));
const isSignedIn = async (session) => (await fetch(`${site.url}/auth/v1/user/me?client_id=prod`, { headers: { authorization: `Bearer ${session.access_token}` } })).ok;

async function createUser(name) {
  await site.cli('user', 'create', name, '--password-file', write('password', 'password-1'));
  return signIn(name);
}

before(() => site.bootstrap());

test('revoked credentials stay revoked, in place and in a copy', async () => {
  const { private_key_id: ticketKey } = JSON.parse(await site.cli('auth', 'ticket-key', 'create'));
  const sessions = {};
  for (const name of ['alice', 'bobby', 'carol', 'david', 'loyal']) sessions[name] = await createUser(name);
  await site.cli('backup', 'create', ...repo);
  await site.cli('auth', 'ticket-key', 'delete', ticketKey);
  await site.cli('user', 'revoke', 'alice');
  await site.cli('user', 'disable', 'bobby');
  await site.cli('user', 'reset-password', 'carol', '--password-file', write('password', 'password-2'));
  await site.cli('user', 'delete', 'david');
  sessions.newer = await createUser('newer');
  await site.cli('policy', 'set', 'sign_in.custom=false');

  await site.cli('env', 'create', 'empty');
  for (const env of ['copy', 'empty', 'prod']) {
    if (env === 'prod') await site.refuses(restore('--access', 'backup'), 0, /earlier values: sign_in.custom=true\n/);
    else await site.cli(...restore('--as', env));
    assert.deepEqual(await site.rows('auth', 'ticket-key', 'list', '--env', env), []);
    for (const [name, session] of Object.entries(sessions)) {
      if (env === 'prod') assert.equal(await isSignedIn(session), name === 'loyal', name);
      assert.equal(await refreshes(session, env), name === 'loyal' && env !== 'empty', `${name} in ${env}`);
      assert.equal('access_token' in (await signIn(name, env)), ['alice', 'loyal'].includes(name), `${name} in ${env}`);
    }
    assert.ok((await signIn('carol', env, 'password-2')).access_token);
  }
  await site.cli('user', 'enable', 'david');
  assert.ok((await signIn('david')).access_token);
  await site.cli('env', 'delete', 'empty', '--yes');
  await site.refuses(restore('--as', 'empty', '--dry-run'), 5, /belongs to a deleted environment/);
});

test('a restore in place changes rules and access settings only if the owner chooses that', async () => {
  const own = ['--repo', path.join(scratch, 'access')];
  const inPlace = (...words) => ['backup', 'restore', ...own, '--yes', ...words];
  const state = async () => [
    (await site.value('rules', 'get', 'profiles')).mode,
    (await site.value('rules', 'get', '_sys.files')).mode,
    'access_token' in (await auth('signin/anonymously', {})),
    await site.ids('profiles'),
  ];
  await site.cli('db', 'collection', 'create', 'profiles');
  await site.cli('rules', 'set', 'profiles', 'readonly');
  await site.cli('policy', 'set', 'sign_in.anonymous=true');
  await site.cli('backup', 'create', ...own);
  const earlier = await state();
  await site.cli('rules', 'set', 'profiles', 'private');
  await site.cli('rules', 'set', '_sys.files', 'adminonly');
  await site.cli('policy', 'set', 'sign_in.anonymous=false', 'invoke.report=false');
  await site.cli('db', 'insert', 'profiles', '{"_id": "later"}');

  const differing = /--access present.*differ for: profiles, _sys.files, invoke.report, sign_in.anonymous\n/;
  await site.refuses(inPlace('--dry-run'), 0, differing);
  await site.refuses(inPlace(), 6, differing);
  await site.refuses(inPlace('--collection', 'profiles'), 6, /differ for: profiles\n/);
  assert.deepEqual(await state(), ['PRIVATE', 'ADMINONLY', false, ['later']]);
  for (const words of [['--collection', 'profiles'], []]) {
    await site.cli(...inPlace('--access', 'present', ...words));
    assert.deepEqual(await state(), ['PRIVATE', 'ADMINONLY', false, []]);
  }
  assert.match(await site.cli('policy', 'show'), /invoke\.report/);
  await site.cli(...inPlace('--access', 'backup'));
  assert.deepEqual(await state(), earlier);
  assert.deepEqual([earlier[0], earlier[2]], ['READONLY', true]);
});

test('a restore backward and then forward undoes neither a disabling nor a password reset', async () => {
  const own = ['--repo', path.join(scratch, 'forward')];
  const backUp = async () => (await site.value('backup', 'create', ...own)).from;
  const earlier = await backUp();
  const sessions = [await createUser('banned'), await createUser('robbed')];
  await createUser('honest');
  const later = await backUp();
  await site.cli('user', 'disable', 'banned');
  await site.cli('user', 'reset-password', 'robbed', '--password-file', write('password', 'password-2'));

  await site.cli('backup', 'restore', ...own, '--at', earlier, '--yes');
  assert.doesNotMatch(await site.cli('user', 'list'), /banned|robbed|honest/);
  await site.cli('backup', 'restore', ...own, '--at', later, '--yes');
  const attempts = [signIn('banned'), signIn('robbed'), signIn('robbed', 'prod', 'password-2'), signIn('honest')];
  assert.deepEqual((await Promise.all(attempts)).map((outcome) => 'access_token' in outcome), [false, false, true, true]);
  for (const session of sessions) assert.equal(await refreshes(session), false);
});

test('a pause outlasts a restore, and a time that has fired does not fire again', async () => {
  await site.cli('db', 'collection', 'create', 'fired');
  await site.cli('policy', 'set', 'triggers=false');
  const source = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
exports.main = (event) => cloud.database().collection('fired').add({ data: { _id: event.Time } });`;
  await site.deploy({ tick: { source, triggers: [{ name: 'tick', type: 'timer', config: '*/2 * * * * * *' }] } });
  await site.cli('policy', 'set', 'triggers=true');
  const { from } = await site.value('backup', 'create', ...repo);
  await until(async () => (await site.ids('fired')).some((time) => new Date(time) > new Date(from)));
  await site.cli('fn', 'delete', 'tick', '--yes');
  await site.cli('policy', 'set', 'triggers=false');

  const began = new Date();
  await site.cli(...restore());
  assert.match((await site.attempt(['doctor', '-o', 'jsonl'])).stdout, /"triggers_paused","node":null,"env":"prod"/);
  await site.cli('policy', 'set', 'triggers=true');
  await until(async () => (await site.ids('fired')).some((time) => new Date(time) > began));
  assert.deepEqual((await site.ids('fired')).filter((time) => new Date(time) > new Date(from) && new Date(time) < began), []);
  await site.cli('fn', 'delete', 'tick', '--yes');
});

test('documents of a copy do not expire until its triggers are started', async () => {
  const insertExpired = () => site.cli('db', 'insert', 'carts', '{"_id": "cart", "at": {"$date": "2020-01-01T00:00:00Z"}}');
  await site.cli('policy', 'set', 'triggers=false');
  await site.cli('db', 'collection', 'create', 'carts');
  await site.cli('db', 'index', 'create', 'carts', 'at', '--ttl', '20', '--wait');
  await insertExpired();
  await site.cli('backup', 'create', ...repo);
  await site.refuses(restore('--as', 'paused'), 0, /TTL indexes delete the expired documents of: carts/);
  await site.cli('rules', 'set', 'carts', 'adminonly');
  await site.refuses(restore('--collection', 'carts', '--access', 'backup', '--dry-run'), 0, /earlier access rules return for: carts\n/);
  // Both are in one group, so expiry has had its turns when the original's document is gone twice.
  await site.cli('policy', 'set', 'triggers=true');
  await retry(insertExpired);
  await retry(insertExpired);
  assert.deepEqual(await site.ids('carts', 'paused'), ['cart']);
  await site.cli('policy', 'set', 'triggers=true', '--env', 'paused');
  await until(async () => (await site.ids('carts', 'paused')).length === 0);
});

test('the plan names each index, schema, variable and trigger that the restore changes, and no value', async () => {
  const source = 'exports.main = () => 1;';
  const deploy = (trigger) => site.deploy({ tick: { source, triggers: [trigger] } });
  await site.cli('db', 'collection', 'create', 'goods');
  await site.cli('db', 'index', 'create', 'goods', 'price', '--name', 'by_price', '--wait');
  await site.cli('db', 'index', 'create', 'goods', 'code', '--name', 'by_code', '--wait');
  await deploy({ name: 'yearly', type: 'timer', config: '0 0 0 1 1 * 2099' });
  await site.cli('fn', 'config', 'tick', '--set', 'DISCOUNT=0.9', '--set', 'MODE=live');
  await site.cli('backup', 'create', ...repo);
  const differences = async (...words) => (await site.attempt(restore('--dry-run', ...words))).stderr.match(/(?<=these ).* are (added|removed|changed): .*/g);
  assert.equal(await differences(), null);

  for (const name of ['by_price', 'by_code']) await site.cli('db', 'index', 'drop', 'goods', name);
  await site.cli('db', 'index', 'create', 'goods', 'code', '--name', 'by_code', '--unique', '--wait');
  await site.cli('db', 'index', 'create', 'goods', 'sku', '--name', 'by_sku', '--unique', '--wait');
  await site.cli('db', 'collection', 'validator', 'goods', '{"required": ["sku"]}');
  await deploy({ name: 'restock', type: 'change', collection: 'goods' });
  await site.cli('fn', 'config', 'tick', '--set', 'DISCOUNT=0.09', '--secret', `KEY=@${write('key', 'test-only')}`);
  const ofCollection = [
    'indexes are added: goods/by_price (price)', 'indexes are changed: goods/by_code (code UNIQUE → code)',
    'indexes are removed: goods/by_sku (sku UNIQUE)', 'schemas are removed: goods',
  ];
  assert.deepEqual(await differences('--collection', 'goods'), ofCollection);
  assert.deepEqual(await differences(), [
    ...ofCollection, 'function versions are removed: tick/2', 'functions are changed: tick (v2 → v1)',
    'timers are added: tick/yearly', 'triggers are removed: tick/restock', 'variables are changed: tick/DISCOUNT',
  ]);
  await site.cli(...restore());
  assert.equal(await differences(), null);
  await site.cli('fn', 'delete', 'tick', '--yes');
});

test('a change of the schedule keeps the omitted values, and prints its differences', async () => {
  const set = (...words) => ['backup', 'schedule', 'set', '--repo', path.join(scratch, 'kept'), ...words];
  const settings = async () => {
    const { every_s, keep_s, drill_every_s, rate_limit, full_at } = await site.value('backup', 'schedule', 'show');
    return [every_s / 86400, keep_s / 86400, drill_every_s / 86400, rate_limit, full_at];
  };
  await site.cli(...set('--keep', '90d', '--every', '2d', '--rate-limit', '2mbit'));
  await site.refuses(set('--full-at', '03:00+08:00'), 0, /^change --full-at: any → 03:00\+08:00\n$/);
  await site.refuses(set('--keep', '7d', '--drill-every', '36h', '--dry-run'), 0, /--keep: 90d → 7d\n.*--drill-every: off → 36h\n.*deletes .* older than 7d/);
  assert.deepEqual(await settings(), [2, 90, 0, '2mbit', '03:00+08:00']);
  await site.cli(...set('--full-at', 'any', '--rate-limit', 'auto'));
  assert.deepEqual(await settings(), [2, 90, 0, 'auto', null]);
  await site.cli('backup', 'schedule', 'remove');
});

test('--all restores the environments and documents that existed at the moment', async () => {
  const all = ['--repo', path.join(scratch, 'continuous'), '--all'];
  const restored = async (...words) => (await site.rows('backup', 'restore', ...all, ...words)).map(({ environment }) => environment);
  const insert = (_id) => site.cli('db', 'insert', 'carts', JSON.stringify({ _id }));
  await insert('removed');
  await site.cli('key', 'create', '--env', 'paused');
  await site.cli('backup', 'create', ...repo, '--all');
  await site.cli('backup', 'schedule', 'set', ...all);
  await until(async () => (await site.rows('backup', 'list', ...all)).length === 4);
  for (const env of ['copy', 'paused']) await site.cli('env', 'delete', env, '--yes');
  await site.cli('env', 'purge', 'paused', '--yes');
  await site.cli('db', 'delete', 'carts', '{"_id": "removed"}');
  await insert('added');
  const at = new Date().toISOString();
  await site.cli('env', 'create', 'later');
  await insert('too late');
  await retry(async () => assert.deepEqual(await restored('--dry-run'), ['_cluster', 'later', 'prod']));
  await site.archived(...all);
  assert.deepEqual(await restored('--at', at, '--yes'), ['_cluster', 'prod']);
  assert.deepEqual((await site.ids('carts')).filter((id) => id !== 'cart'), ['added']);
  await site.cli('backup', 'schedule', 'remove');

  await site.refuses(restore('--all'), 0, /skip environment copy: it is deleted[^]*skip environment paused: it was purged.*`yunbase backup restore --env NAME`/);
  assert.deepEqual((await site.rows('env', 'list')).map(({ environment }) => environment), ['later', 'prod']);
  await site.cli(...restore('--env', 'paused'));
  assert.doesNotMatch(await site.cli('key', 'list'), /paused/);
});

test('a document of the largest size is restored', async () => {
  const big = { _id: 'big', s: 'x'.repeat(16777176) };
  await site.cli('db', 'collection', 'create', 'large', '--env', 'later');
  await site.cli('db', 'insert', 'large', '--file', write('big.json', JSON.stringify(big)), '--env', 'later');
  await site.cli('backup', 'create', ...repo, '--env', 'later');
  await site.cli(...restore('--env', 'later', '--as', 'large'));
  assert.ok((await site.documents('large', 'large'))[0].s === big.s);
});

test('a function keeps its rotated secret, in place and in a copy, and a deleted one also its old callers', async () => {
  const source = 'exports.main = async () => [process.env.KEY, process.env.OLD].join()';
  const setSecret = (name, secret, value) => site.cli('fn', 'config', name, '--secret', `${secret}=@${write('secret', value)}`);
  const secretsOf = async (name, env) => JSON.parse(await site.cli('fn', 'invoke', name, '--env', env));
  const own = ['--repo', path.join(scratch, 'secrets')];
  await site.deploy({ living: { source }, deleted: { source } });
  for (const name of ['living', 'deleted']) for (const secret of ['KEY', 'OLD']) await setSecret(name, secret, 'leaked');
  assert.equal(await secretsOf('living', 'prod'), 'leaked,leaked');
  await site.cli('policy', 'set', 'callers.deleted=@wechat');
  await site.cli('backup', 'create', ...own);
  const [{ until: at }] = await site.rows('backup', 'list', ...own);

  await site.cli('policy', 'set', 'callers.deleted=@users,@wechat');
  await site.cli('fn', 'config', 'deleted', '--unset', 'OLD');
  await site.cli('backup', 'create', ...own);
  await setSecret('deleted', 'KEY', 'rotated');
  await site.cli('fn', 'delete', 'deleted', '--yes');
  await setSecret('living', 'KEY', 'rotated');
  await site.cli('fn', 'config', 'living', '--unset', 'OLD');
  for (const env of ['with-secrets', 'prod']) {
    await site.cli('backup', 'restore', ...own, '--at', at, '--as', env, '--yes');
    assert.deepEqual([await secretsOf('living', env), await secretsOf('deleted', env)], ['rotated,', 'rotated,'], env);
    assert.equal((await site.rows('fn', 'list', '--env', env)).find((row) => row.function === 'deleted').callers, '@wechat', env);
  }
});
