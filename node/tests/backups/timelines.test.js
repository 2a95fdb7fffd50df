'use strict';
// One repository and several histories: a disk that is rolled back, a clone, a second cluster, and a wrong clock.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { before, describe, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { Site, stop } = require('../lib/operator');

const [site, clone, second] = [new Site(24300), new Site(24320), new Site(24340)];
const repo = ['--repo', path.join(scratch, 'repository')];
const manual = ['--repo', path.join(scratch, 'manual'), '--all'];
const image = path.join(scratch, 'image');
const restore = (...words) => ['backup', 'restore', ...repo, '--as', 'copy', '--yes', ...words];
const insert = (cluster, _id) => cluster.cli('db', 'insert', 'orders', JSON.stringify({ _id }));
const timelines = async () => [...new Set((await site.rows('backup', 'list', ...repo)).map(({ timeline }) => timeline))];
let node;

async function restored(...words) {
  await site.cli(...restore(...words));
  return site.ids('orders', 'copy');
}

async function copyDisk(from, to) {
  await stop(node);
  fs.rmSync(to, { recursive: true, force: true });
  fs.cpSync(from, to, { recursive: true });
  await site.restart(node);
}

before(async () => {
  node = await site.bootstrap();
  await site.cli('db', 'collection', 'create', 'orders');
  await site.cli('user', 'create', 'alice');
  await site.cli('backup', 'create', ...repo);
  await site.cli('backup', 'schedule', 'set', ...repo, '--keep', '1s');
  await site.archived(...repo);
});

test('a rollback starts a new timeline, and the old one and the manual backup are kept', async () => {
  await copyDisk(node.data, image);
  for (const id of ['undone1', 'undone2', 'undone3']) await insert(site, id);
  await site.cli('user', 'disable', 'alice');
  await site.cli('env', 'create', 'late');
  await site.cli('backup', 'create', ...manual);
  await site.archived(...repo);
  const [first, ...others] = await timelines();
  assert.deepEqual(others, []);

  await copyDisk(image, node.data);
  await insert(site, 'kept');
  await site.archived(...repo);
  // A moment after the listed end was restorable only while the lost history could confirm that nothing had changed.
  const { until: earlier } = (await site.rows('backup', 'list', ...repo)).findLast(({ timeline }) => timeline === first);
  assert.deepEqual(await restored(), ['kept']);
  assert.deepEqual(await restored('--at', earlier), ['undone1', 'undone2', 'undone3']);
  assert.deepEqual(await restored('--timeline', first), ['undone1', 'undone2', 'undone3']);
  assert.equal((await site.rows('backup', 'list', ...repo)).length, 3);
  await site.refuses(restore('--timeline', 'absent'), 4, /no backup in that timeline/);
});

test('what only the lost timeline has is restored: a revocation, and an environment', async () => {
  assert.equal((await site.value('user', 'list', '--env', 'copy')).disabled, true);
  await site.cli('backup', 'create', ...manual);
  assert.deepEqual((await site.rows('backup', 'restore', ...manual, '--dry-run')).map(({ environment }) => environment), ['_cluster', 'copy', 'late', 'prod']);
});

test('a restore in place repeats the revocations of the lost timeline, and keeps an owner', async () => {
  const [shop, place, snapshot] = [new Site(24380), ['--repo', path.join(scratch, 'revocations')], path.join(scratch, 'snapshot')];
  const server = await shop.bootstrap();
  const copy = async (from, to) => {
    await stop(server);
    fs.rmSync(to, { recursive: true, force: true });
    fs.cpSync(from, to, { recursive: true });
    await shop.restart(server);
  };
  const post = async (route, body, more) => (await fetch(shop.url + route, { method: 'POST', headers: { 'content-type': 'application/json', ...more }, body: JSON.stringify(body) })).json();
  const signIn = (headers) => post('/auth/v1/signin/anonymously', { client_id: 'prod' }, headers);
  const regular = { 'x-device-id': 'the-device-of-a-regular' };
  const refreshes = async ({ refresh_token }) => 'access_token' in await post('/auth/v1/token', { client_id: 'prod', grant_type: 'refresh_token', refresh_token });
  const ticketKey = async () => JSON.parse(await shop.cli('auth', 'ticket-key', 'create')).private_key_id;
  const addOperator = async (name, role) => ({ name, password: (await shop.value('operator', 'add', name, '--role', role)).password });
  const enters = async (operator) => 'access_token' in await post('/operators/v1/sign-in', operator);

  await shop.cli('policy', 'set', 'sign_in.anonymous=true');
  const [kept, ended, keptKey, deletedKey] = [await signIn(regular), await signIn(), await ticketKey(), await ticketKey()];
  const [owner, leaver, stayer] = [await addOperator('first', 'owner'), await addOperator('leaver', 'developer'), await addOperator('stayer', 'viewer')];
  const { secret_id } = await shop.value('key', 'create');
  const setForm = (collection, ...editors) => shop.cli('form', 'set', collection, '--field', 'name:text', ...editors.flatMap((name) => ['--editor', name]));
  const setSecret = (value) => shop.cli('fn', 'config', 'pay', '--secret', `KEY=@${write('secret', value)}`);
  const setService = (name, folder) => shop.cli('service', 'set', name, '--url', `${shop.url}/${folder}`);
  const isAccepted = async ({ access_token }) => (await fetch(`${shop.url}/auth/v1/user/me`, { headers: { authorization: `Bearer ${access_token}` } })).ok;
  for (const collection of ['goods', 'menu']) await shop.cli('db', 'collection', 'create', collection);
  await setForm('goods', 'stayer');
  await shop.deploy({ pay: { source: 'exports.main = async () => process.env.KEY' } });
  await setSecret('leaked');
  await shop.cli('policy', 'set', 'callers.pay=@users,@wechat');
  for (const name of ['moved', 'contested']) await setService(name, 'stale');
  await copy(server.data, snapshot);

  await setForm('goods');
  await setSecret('rotated');
  await shop.cli('policy', 'set', 'callers.pay=@wechat');
  for (const name of ['moved', 'contested']) await setService(name, `${name}-lost`);
  await shop.cli('auth', 'rotate-signing-key');
  await shop.cli('user', 'revoke', ended.sub);
  await shop.cli('auth', 'ticket-key', 'delete', deletedKey);
  await shop.cli('key', 'delete', secret_id);
  const planted = await addOperator('planted', 'owner');
  for (const name of ['first', 'leaver']) await shop.cli('operator', 'remove', name);
  const { timeline } = (await shop.rows('backup', 'create', ...place, '--all')).find(({ environment }) => environment === 'prod');
  await copy(snapshot, server.data);

  const [newer, newerKey] = [await signIn(regular), await ticketKey()];
  const words = ['backup', 'restore', ...place, '--timeline', timeline, '--yes'];
  await setService('contested', 'contested-newer');
  await setForm('menu');
  const joinToken = await shop.cli('cluster', 'token');
  assert.equal(await isAccepted(kept), true);
  await shop.refuses(words, 6, /nothing was restored: .*yunbase operator add/);
  await shop.cli(...words, '--as', 'copy');
  assert.deepEqual([await enters(owner), await enters(leaver)], [true, true]);
  const successor = await addOperator('successor', 'owner');
  await shop.refuses(words, 0, new RegExp(`revoked: ${deletedKey}\n[^]*newer passwords: first, leaver\n`));

  assert.equal(await isAccepted(kept), false);
  assert.equal(await isAccepted(await signIn()), true);
  assert.notEqual(await shop.cli('cluster', 'token'), joinToken);
  const forms = await shop.cli('form', 'list');
  assert.deepEqual(['goods', 'menu', 'stayer'].map((word) => forms.includes(word)), [true, true, false]);
  const services = await shop.cli('service', 'list');
  assert.deepEqual(['moved-lost', 'contested-newer', 'stale'].map((word) => services.includes(word)), [true, true, false]);
  assert.equal(JSON.parse(await shop.cli('fn', 'invoke', 'pay')), 'rotated');
  assert.doesNotMatch(await shop.cli('policy', 'show'), /@users,@wechat/);
  assert.deepEqual([await refreshes(kept), await refreshes(ended), await refreshes(newer)], [true, false, true]);
  const ticketKeys = await shop.cli('auth', 'ticket-key', 'list');
  assert.deepEqual([keptKey, deletedKey, newerKey].map((id) => ticketKeys.includes(id)), [true, false, true]);
  assert.equal((await shop.cli('key', 'list')).includes(secret_id), false);
  for (const operator of [owner, leaver, planted, stayer, successor]) {
    assert.equal(await enters(operator), [stayer, successor].includes(operator), operator.name);
  }
  await stop(server);
});

test('a clone that runs beside the original never mixes its writes in', async () => {
  await copyDisk(node.data, image);
  const config = fs.readFileSync(node.config, 'utf8').replaceAll(':2431', ':2433').replace(node.data, image);
  Object.assign(clone, { secretId: site.secretId, secretKey: site.secretKey });
  const cloned = { http: 24330, config: write('clone.toml', config) };
  await clone.restart(cloned);
  for (const n of [1, 2, 3]) await Promise.all([insert(site, `real${n}`), insert(clone, `clone${n}`)]);
  await until(async () => (await timelines()).length === 3);
  await Promise.all([insert(site, 'real4'), insert(clone, 'clone4')]);
  await retry(async () => {
    const contents = [];
    for (const timeline of (await timelines()).slice(1)) contents.push((await restored('--timeline', timeline)).join(' '));
    assert.deepEqual(contents.sort(), ['clone1 clone2 clone3 clone4 kept', 'kept real1 real2 real3 real4']);
  });
  await site.refuses(restore(), 6, /several histories[^]*the history of this cluster/);
  await stop(cloned);
});

test('a choice between two clusters is refused until one is named', async () => {
  repo[1] = path.join(scratch, 'shared');
  await site.cli('backup', 'schedule', 'set', ...repo);
  await Promise.all([site.archived(...repo), second.bootstrap({ bootstrap_env: '' })]);
  const { cluster } = await second.value('backup', 'restore', ...repo, '--all', '--yes');
  assert.deepEqual(await second.findings(/backup|paused/), ['backup_schedule', 'triggers_paused']);
  await second.cli('backup', 'schedule', 'set', ...repo);
  await until(async () => (await timelines()).length === 2);
  assert.equal(new Set((await site.rows('backup', 'list', ...repo)).map((backup) => backup.cluster)).size, 2);
  await Promise.all([insert(site, 'x-first'), insert(second, 'x-second')]);
  const at = await site.archived(...repo, '--cluster', cluster);
  await retry(() => site.refuses(restore('--at', at), 6, /several histories[^]*another cluster/));
  assert.deepEqual((await restored('--at', at, '--cluster', cluster)).filter((id) => id.startsWith('x')), ['x-first']);
  // Neither schedule holds a lock while it follows its changes.
  assert.equal((await site.value('backup', 'prune', ...repo)).deleted_backups, 0);
});

test('the empty backup of a replacement server is not preferred to that of the lost one', async () => {
  const [replacement, place] = [new Site(24360), ['--repo', path.join(scratch, 'replaced')]];
  const [{ cluster }] = await site.rows('backup', 'create', ...place, '--all');
  await replacement.bootstrap();
  await replacement.cli('backup', 'create', ...place, '--all');
  for (const scope of [['--all'], ['--env', 'prod']]) {
    await replacement.refuses(['backup', 'restore', ...place, ...scope, '--yes'], 6, new RegExp(`several histories[^]*of cluster ${cluster}, until \\S+ another cluster`));
  }
  await replacement.cli('backup', 'drill', ...place);
  await replacement.cli('backup', 'restore', ...place, '--all', '--cluster', cluster, '--yes');
  assert.deepEqual(await replacement.ids('orders'), await site.ids('orders'));

  // The lost server had backed up only an environment that the replacement lacks.
  place[1] += '-one';
  await site.cli('backup', 'create', ...place, '--env', 'copy');
  await replacement.cli('env', 'delete', 'copy', '--yes');
  await replacement.cli('backup', 'create', ...place, '--all');
  await replacement.refuses(['backup', 'restore', ...place, '--all', '--yes'], 6, /several histories[^]*environment `copy` of cluster/);
  await stop(replacement.nodes[0]);
});

test('a trigger receives the changes of a new cluster, whose log repeats the positions of the old one', async () => {
  const [lost, successor, place] = [new Site(24760), new Site(24780), ['--repo', path.join(scratch, 'positions'), '--all']];
  const ids = (prefix) => Array.from({ length: 30 }, (_, n) => `${prefix}${n}`);
  const source = `const cloud = require('wx-server-sdk');
    cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
    exports.main = (event) => cloud.database().collection('seen').add({ data: { _id: event.DocumentId } });`;
  await Promise.all([lost.bootstrap(), successor.bootstrap({ bootstrap_env: '' })]);
  for (const name of ['orders', 'seen']) await lost.cli('db', 'collection', 'create', name);
  await lost.deploy({ seen: { source, triggers: [{ name: 'seen', type: 'change', collection: 'orders', kinds: ['insert'] }] } });
  for (const id of ids('old')) await insert(lost, id);
  await retry(async () => assert.equal((await lost.ids('seen')).length, 30));
  await lost.cli('backup', 'create', ...place);
  await successor.cli('backup', 'restore', ...place, '--yes');
  // Without deliveries in between, these take consecutive positions.
  for (const id of ids('new')) await insert(successor, id);
  await successor.cli('policy', 'set', 'triggers=true');
  await retry(async () => assert.equal((await successor.ids('seen')).length, 60));
  await Promise.all([lost, successor].map(({ nodes }) => stop(nodes[0])));
});

describe('a clock that was wrong for a moment', { concurrency: true }, () => {
  for (const [number, offset] of ['+8h', '+30d', '-8h'].entries()) {
    test(`after ${offset}, a restore has all orders, and an earlier moment only its own`, async () => {
      const shop = new Site(24700 + 20 * number, { alert_delay_s: 1 });
      const variables = { ...shop.variables, YUNBASE_BACKUP_REPO: path.join(scratch, `clock${number}`) };
      const LD_PRELOAD = execFileSync('faketime', ['-m', 'now', 'printenv', 'LD_PRELOAD'], { encoding: 'utf8' }).trim();
      let orders = 0;
      const order = (count) => shop.cli('db', 'insert', 'orders', JSON.stringify(Array.from({ length: count }, () => ({ _id: `o${orders++}` }))));
      const count = async (...words) => {
        await shop.cli('backup', 'restore', '--as', 'copy', '--yes', ...words);
        return (await shop.ids('orders', 'copy')).length;
      };
      const restart = async (clock) => {
        await stop(shop.nodes[0]);
        shop.variables = { ...variables, ...clock };
        await shop.restart(shop.nodes[0], clock);
      };
      const reported = () => retry(async () => {
        assert.deepEqual(await shop.findings(/ahead/), ['backup_ahead']);
        assert.match(await shop.cli('alert', 'firing'), /backup_ahead/);
      });

      shop.variables = variables;
      await shop.bootstrap();
      await shop.cli('db', 'collection', 'create', 'orders');
      await shop.cli('backup', 'schedule', 'set');
      await shop.archived();
      await order(5);
      const early = await shop.archived();
      await order(5);
      await shop.archived();

      await restart({ LD_PRELOAD, FAKETIME: offset, FAKETIME_DONT_FAKE_MONOTONIC: '1' });
      await order(1);
      await until(async () => (await count()) === 11);
      if (offset.startsWith('-')) await reported();
      await restart({});
      if (offset.startsWith('+')) await reported();
      await until(async () => Date.parse((await shop.rows('backup', 'list')).at(-1).from) < Date.now());
      await order(100);
      assert.deepEqual([await count('--at', await shop.archived()), await count(), await count('--at', early)], [111, 111, 5]);

      await shop.cli('backup', 'schedule', 'remove');
      await order(1);
      await shop.cli('backup', 'create');
      assert.equal(await count(), 112);
      await retry(() => shop.cli('backup', 'prune', '--keep', '1s'));
      assert.equal(await count(), 112);
      await stop(shop.nodes[0]);
    });
  }
});
