'use strict';
// Environments that share a name: a purged one and its successor, an original and its copy.

const assert = require('node:assert/strict');
const path = require('node:path');
const { before, describe, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { until } = require('../lib/wait');
const { Site } = require('../lib/operator');

async function post(url, body, headers) {
  const response = await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) });
  return response.json();
}

/** Repeats the request while the node asks for that, as it may on a busy machine. */
const signIn = (site, name) => until(async () => {
  const answer = await post(`${site.url}/auth/v1/signin/anonymously`, { client_id: name }, { 'x-device-id': 'a-test-device' });
  return answer.error !== 'unavailable' && answer;
}, { failOnError: true });

async function tokenOf(site, name) {
  const answer = await signIn(site, name);
  return answer.access_token ?? assert.fail(JSON.stringify(answer));
}

const web = (url, env, token, action, members) => post(`${url}/web?env=${env}`, { action, env, access_token: token, ...members });
const keyOf = ({ secretId, secretKey }) => `${secretId}.${secretKey}`;
const PAY = { collectionName: 'pay', query: '{}' };

describe('the successor of a purged environment', () => {
  // With four nodes, each group has a node without a replica.
  const site = new Site(24000, { groups: 3 });
  const repo = ['--repo', path.join(scratch, 'purged')];
  const inShop = (...words) => site.cli(...words, '--env', 'shop');
  const call = (...rest) => web(site.url, 'shop', ...rest);
  const issued = {};
  let user;

  /** Takes the same steps each time, so that the rules get the same versions in both groups. */
  async function createShop(mode) {
    const { group } = await site.value('env', 'create', 'shop');
    await inShop('db', 'collection', 'create', 'pay');
    await inShop('rules', 'set', 'pay', mode);
    await inShop('db', 'collection', 'create', 'notes');
    await inShop('policy', 'set', 'sign_in.anonymous=true', 'invoke_default=true', 'unsigned_file_urls=true', 'env.calls_per_day=1');
    await inShop('storage', 'cp', write('a.txt', mode), ':a.txt');
    await inShop('rules', 'set', '_sys.files', mode);
    const source = 'exports.main = async () => ({ secretId: process.env.TENCENTCLOUD_SECRETID, secretKey: process.env.TENCENTCLOUD_SECRETKEY });';
    await inShop('fn', 'deploy', path.dirname(write('key/index.js', source)));
    user = await tokenOf(site, 'shop');
    return group;
  }

  const link = async () => /http[^"\s]+/.exec(await inShop('storage', 'url', ':a.txt'))[0];
  const functionKey = async () => keyOf(JSON.parse(await inShop('fn', 'invoke', 'key')));

  before(async () => {
    await site.bootstrap();
    await site.grow(3);
    const group = await createShop('readonly');
    for (const url of site.urls()) {
      assert.equal((await web(url, 'shop', user, 'database.getDocument', PAY)).code, undefined);
      // A denial makes every node ask the group for the rules, and remember the answer.
      const denied = await web(url, 'shop', user, 'database.insertDocument', { ...PAY, data: ['{"_openid": "another"}'] });
      assert.equal(denied.code, 'DATABASE_PERMISSION_DENIED');
    }
    assert.equal((await fetch(`${site.url}/storage/shop/a.txt`)).status, 200);
    await site.cli('operator', 'add', 'ann', '--role', 'developer@shop', '--role', 'viewer@prod');
    await inShop('key', 'create');
    await inShop('backup', 'create', ...repo);
    issued.link = await link();
    issued.key = await functionKey();
    issued.transactionId = (await call(keyOf(site), 'database.startTransaction')).transactionId;
    const insert = { collectionName: 'notes', data: '{"_id": "late"}', transactionId: issued.transactionId };
    assert.equal((await call(keyOf(site), 'database.insertDocInTransaction', insert)).code, undefined);

    await site.cli('env', 'delete', 'shop', '--yes');
    await site.cli('env', 'purge', 'shop', '--yes');
    await site.cli('env', 'create', 'other');
    assert.notEqual(await createShop('adminonly'), group);
  });

  test('does not list its denials', async () => {
    assert.equal(await inShop('rules', 'denials'), '');
  });

  test('does not run under its rules, on any node', async () => {
    for (const url of site.urls()) {
      assert.equal((await web(url, 'shop', user, 'database.getDocument', PAY)).code, 'DATABASE_PERMISSION_DENIED', url);
    }
    assert.equal((await fetch(`${site.url}/storage/shop/a.txt`)).status, 403);
  });

  test('does not commit its transactions', async () => {
    const { code } = await call(keyOf(site), 'database.commitTransaction', { transactionId: issued.transactionId });
    assert.equal(code, 'DATABASE_TRANSACTION_NOT_EXIST');
  });

  test('does not accept its signed links', async () => {
    assert.equal((await fetch(issued.link)).status, 403);
    assert.equal(await (await fetch(await link())).text(), 'adminonly');
  });

  test('does not accept the keys of its functions', async () => {
    assert.notEqual((await call(issued.key, 'database.getDocument', PAY)).code, undefined);
  });

  test('starts with unused quotas', async () => {
    assert.equal((await call(await functionKey(), 'database.getDocument', PAY)).code, undefined);
    await assert.rejects(functionKey(), /env\.calls_per_day/);
  });

  test('gets neither its operators nor, from a backup, its keys', async () => {
    assert.deepEqual((await site.cli('operator', 'list')).match(/\w+@\w+/g), ['viewer@prod']);
    await inShop('backup', 'restore', ...repo, '--access', 'backup', '--yes');
    assert.doesNotMatch(await site.cli('key', 'list'), /"shop"/);
  });

  test('and a restore of the purged one bring back no access that it had revoked', async () => {
    const own = ['--repo', path.join(scratch, 'revoked')];
    const cli = (...words) => site.cli(...words, '--env', 'gone');
    const auth = (route, body) => post(`${site.url}/auth/v1/${route}`, { client_id: 'gone', ...body });
    const enter = (username) => auth('signin', { username, password: 'password-1' });
    const setSecret = (value) => cli('fn', 'config', 'pay', '--secret', `KEY=@${write('secret', value)}`);
    await site.cli('env', 'create', 'gone');
    for (const name of ['alice', 'bobby']) await cli('user', 'create', name, '--password-file', write('password', 'password-1'));
    const { refresh_token } = await enter('alice');
    assert.ok(refresh_token);
    await cli('key', 'create', '--publishable');
    await cli('fn', 'deploy', path.dirname(write('pay/index.js', 'exports.main = async () => process.env.KEY')));
    await setSecret('leaked');
    await cli('backup', 'create', ...own);
    const [{ until: at }] = await site.rows('backup', 'list', ...own, '--env', 'gone');
    await cli('user', 'disable', 'bobby');
    await setSecret('rotated');
    await cli('fn', 'delete', 'pay', '--yes');
    await cli('backup', 'create', ...own);
    // No backup has this.
    await cli('user', 'revoke', 'alice');

    for (const hasSuccessor of [true, false]) {
      for (const verb of ['delete', 'purge']) await site.cli('env', verb, 'gone', '--yes');
      if (hasSuccessor) await site.cli('env', 'create', 'gone');
      await cli('backup', 'restore', ...own, '--at', at, '--yes');
      const answers = [await auth('token', { grant_type: 'refresh_token', refresh_token }), await enter('bobby'), await enter('alice')];
      assert.deepEqual(answers.map((answer) => 'access_token' in answer), [false, false, true], `successor: ${hasSuccessor}`);
      assert.doesNotMatch(await cli('key', 'list', '--publishable'), /pk_/);
      assert.equal(JSON.parse(await cli('fn', 'invoke', 'pay')), 'rotated');
    }
  });
});

describe('a copy', () => {
  const site = new Site(24100);
  const repo = ['--repo', path.join(scratch, 'copied')];
  const files = async (env) => (await site.rows('storage', 'ls', '--env', env)).map((file) => file.path);

  /** The environments that apps sign in to by the original's name, by its alias, and without a name. */
  async function reached() {
    const environments = [];
    for (const name of ['prod', 'cloud1', undefined]) {
      const { access_token } = await signIn(site, name);
      environments.push(access_token ? JSON.parse(Buffer.from(access_token.split('.')[1], 'base64url')).aud : null);
    }
    return environments;
  }

  before(async () => {
    await site.bootstrap();
    await site.cli('policy', 'set', 'sign_in.anonymous=true');
    await site.cli('env', 'alias', 'add', 'cloud1');
    await site.cli('db', 'collection', 'create', 'pay');
    await site.cli('storage', 'cp', write('a', 'a'), write('b', 'b'), write('c', 'c'), ':');
    await site.cli('backup', 'create', ...repo);
    await site.cli('backup', 'restore', ...repo, '--as', 'drill', '--yes');
  });

  test('is what a file id of the original means when the copy is selected', async () => {
    await site.cli('storage', 'rm', 'cloud://prod.prod/a', '--env', 'drill');
    assert.equal((await site.attempt(['storage', 'rm', 'cloud://prod.prod/b'], { YUNBASE_ENV: 'drill' })).status, 0);
    assert.deepEqual([await files('prod'), await files('drill')], [['a', 'b', 'c'], ['c']]);
  });

  test('is selected by its own file ids, but not against --env', async () => {
    const remove = ['rm', 'cloud://drill.drill/c'];
    await site.refuses(['storage', ...remove, '--env', 'prod'], 2, /neither `prod` nor one of its aliases/);
    await site.refuses(['storage', '--env', 'prod', ...remove], 2, /neither `prod` nor one of its aliases/);
    await site.cli('storage', ...remove);
    assert.deepEqual([await files('prod'), await files('drill')], [['a', 'b', 'c'], []]);
  });

  test('does not stand in for a deleted original', async () => {
    await site.cli('env', 'delete', 'prod', '--yes');
    assert.deepEqual(await reached(), [null, null, null]);
    assert.equal((await web(site.url, 'prod', keyOf(site), 'database.getDocument', PAY)).code, 'INVALID_ENV');
    const access_token = await tokenOf(site, 'drill');
    assert.equal((await web(site.url, 'prod', access_token, 'database.getDocument', PAY)).code, undefined);
    await site.cli('env', 'restore', 'prod');
    assert.deepEqual(await reached(), ['prod', 'prod', null]);
  });

  test('takes over a name of a purged original only when the alias is added again', async () => {
    await site.cli('env', 'delete', 'prod', '--yes');
    await site.cli('env', 'purge', 'prod', '--yes');
    assert.deepEqual(await reached(), [null, null, null]);
    const access_token = await tokenOf(site, 'drill');
    assert.equal((await web(site.url, 'prod', access_token, 'database.getDocument', PAY)).code, undefined);
    for (const added of [true, false]) assert.equal((await site.value('env', 'alias', 'add', 'prod', '--env', 'drill')).added, added);
    assert.deepEqual(await reached(), ['drill', null, 'drill']);

    const takesName = /`prod` is an alias of environment `drill`/;
    assert.match((await site.attempt(['env', 'create', 'prod'])).stderr, takesName);
    assert.deepEqual(await reached(), ['drill', null, 'drill']);
    await site.refuses(['backup', 'restore', ...repo, '--yes'], 0, takesName);
    assert.deepEqual(await reached(), ['prod', 'prod', null]);
    await site.refuses(['env', 'alias', 'add', 'prod', '--env', 'drill'], 0, /environment `prod` exists/);
  });
});
