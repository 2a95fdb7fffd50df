'use strict';
// Opens the data folder, the backup repository and any recovery file that each release since 0.2.0 wrote, and checks their contents.
// Each node was killed, so its folder has committed entries that are only in the Raft log.
// A failure means that this build cannot read data that users already have. Fix the build, not the fixture.
// It uses the same ports as the other tests in this folder.

const assert = require('node:assert/strict');
const http = require('node:http');
const { text } = require('node:stream/consumers');
const { after, before, describe, test } = require('node:test');
const { retry } = require('../lib/wait');
const { Pay } = require('../wechat/stand-in/pay');
const client = require('./client');
const { DELETED_SWITCHES } = require('./conversion/content');
const fixture = require('./fixture');
const content = require('./release-0.2.0/content');
const { archived, backup, backupCommand, bootstrap, cli, enterScratch, execute, rpc, start } = require('./release-0.2.0/operator');
const checks030 = require('./release-0.3.0/checks');
const checks040 = require('./release-0.4.0/checks');
const { assertRecoveredFiles, recover } = require('./release-0.4.0/recovery');
const checks050 = require('./release-0.5.0/checks');
const checks060 = require('./release-0.6.0/checks');
const checks070 = require('./release-0.7.0/checks');
const { HTTP_ADDRESS } = require('./server');

const { COPY_ENV, DELETED_ENV, ENV, FUTURE_ENV, KEY, PURGED_ENV, STAGES } = content;
/** The checks of what each release adds to the contents of 0.2.0. */
const RELEASES = { '0.2.0': {}, '0.3.0': checks030, '0.4.0': checks040, '0.5.0': checks050, '0.6.0': checks060, '0.7.0': checks070 };
/** The generated values of the release that is unpacked. */
let expected;
/** The lists of callers that its environments have after the conversion. */
let expectedLists;

const names = (rows) => rows.map(({ name }) => name).filter((name) => !name.startsWith('_')).sort();
const find = async (env, collection, filter) => (await execute({ find: { collection, filter, sort: { _id: 1 } } }, env)).found.documents;
const insert = (env, collection, document) => execute({ insert: { collection, documents: [document] } }, env);
const described = async (env, operation) => (await execute(operation, env)).described.documents;
const download = async (env, name) => (await client.s3(KEY, 'GET', `/${env}/${name}`)).text();
const setting = async (env, wanted) => (await rpc('Policies/GetPolicy', { env })).settings.find(({ name }) => name === wanted).value;
const homePage = (env) => new Promise((resolve, reject) => {
  http.get(`http://${HTTP_ADDRESS}/`, { headers: { host: `${env}.localhost` }, agent: false }, (response) => resolve(text(response))).on('error', reject);
});

function unpack(release, ...folders) {
  expected = require(`./release-${release}/expected.json`);
  expectedLists = RELEASES[release].lists ?? {};
  enterScratch();
  for (const folder of folders) fixture.unpack(`release-${release}`, folder);
}

async function assertDatabase(env, { collections, orders, mode }) {
  assert.deepEqual(names(await described(env, { listCollections: {} })), collections);
  assert.deepEqual(await find(env, 'orders'), orders);
  assert.deepEqual(await find(env, collections.includes('notes') ? 'notes' : 'drafts'), [{ _id: 'drafts' }]);
  assert.deepEqual(names(await described(env, { listIndexes: { collection: 'orders' } })), names(content.INDEXES));
  for (const duplicate of [{ sku: orders[0].sku }, { sku: 'other', lines: orders[0].lines }]) {
    await assert.rejects(insert(env, 'orders', duplicate), { code: 'DATABASE_DUPLICATE_WRITE' });
  }
  await assert.rejects(insert(env, 'orders', { _id: 'invalid' }), /sku/);
  for (const [collection, access] of Object.entries({ orders: { mode }, inbox: content.CUSTOM_RULES })) {
    assert.deepEqual((await described(env, { getAccess: { collection } }))[0].access, access);
  }
}

async function assertUsers(env, { orders, mode }) {
  const user = await client.auth(env, 'signin', content.USER);
  const ticket = (await client.signInWithTicket(env, expected.ticketKey, 'custom')).sub;
  const wechat = (await client.signInWithWechat(env, content.WECHAT)).sub;
  assert.deepEqual({ password: user.sub, ticket, wechat }, expected.uids);
  await assert.rejects(client.auth(env, 'signin', content.DISABLED_USER), /disabled/);
  const read = await client.rest(user.access_token, client.documentsRoute('orders')).then(({ list }) => list.length, ({ code }) => code);
  assert.equal(read, mode === 'ADMINONLY' ? 'DATABASE_PERMISSION_DENIED' : orders.length);
}

/** The copy has the alias too, and comes first in the alphabet. */
async function assertAliasLeadsToOriginal() {
  const { access_token: token } = await client.auth(content.ALIAS, 'signin', content.USER);
  assert.equal(JSON.parse(Buffer.from(token.split('.')[1], 'base64url')).aud, ENV);
}

/** Checks that the conversion has kept the preset, and has given a list to each push handler and callback. */
const assertConverted = (env, preset, lists = {}) => retry(async () => {
  const policy = await rpc('Policies/GetPolicy', { env });
  const found = policy.settings.filter(({ kind }) => kind === 'callers').map(({ name, value }) => [name.replace('callers.', ''), value]);
  assert.deepEqual([policy.preset, Object.fromEntries(found)], [preset, lists]);
  assert.deepEqual(names(policy.settings).filter((name) => DELETED_SWITCHES.includes(name)), []);
});

const assertFutureConverted = () => assertConverted(FUTURE_ENV, 'open', expectedLists[FUTURE_ENV]);

/** Checks that an environment has everything that ENV had at a stage. */
async function assertStage(env, stage) {
  await assertDatabase(env, STAGES[stage]);
  await assertUsers(env, STAGES[stage]);
  await assertConverted(env, 'production', expectedLists[ENV]);
  assert.equal(await download(env, 'stage.txt'), stage);
  assert.equal(client.sha256(await download(env, 'large')), client.sha256(content.LARGE_FILE));
  assert.equal((await client.s3(KEY, 'HEAD', `/${env}/object`)).headers.get('x-amz-meta-color'), 'red');
  assert.equal(await homePage(env), stage);
  const { variables, secrets } = content.FUNCTION_SETTINGS;
  assert.deepEqual((await rpc('Functions/Invoke', { env, name: 'greeter' })).result, [stage, variables.GREETING, secrets.TOKEN]);
  assert.deepEqual([await setting(env, 'sign_up'), await setting(env, 'invoke.greeter')], ['false', `auth.uid == '${stage}'`]);
  assert.deepEqual((await rpc('Aliases/ListAliases', { env })).aliases.sort(), env === ENV ? [content.ALIAS] : [content.ALIAS, ENV]);
  assert.ok(JSON.stringify(await cli('auth', 'wechat', 'pay', 'show', '--env', env)).includes(content.MERCHANT));
  assert.match(JSON.stringify(await cli('auth', 'wechat', 'api', 'list', '--env', env)), /genwxashortlink[^}]*"built_in":false/);
}

async function assertKeys() {
  assert.ok((await client.rpc(undefined, 'Operators/SignIn', content.OPERATOR)).refreshToken);
  const stat = (key) => client.rpc(client.apiKey(key), 'Storage/Stat', { env: ENV, path: 'large' });
  assert.equal((await stat(expected.key)).file.path, 'large');
  await assert.rejects(stat(expected.revokedKey), { code: 'unauthenticated' });
}

async function assertSessions() {
  const renew = (token) => client.auth(FUTURE_ENV, 'token', { grant_type: 'refresh_token', refresh_token: token });
  assert.equal((await renew(expected.sessions.live)).sub, expected.sessions.uid);
  await assert.rejects(renew(expected.sessions.ended), { code: 'invalid_grant' });
}

async function assertTriggers() {
  const began = Date.now();
  await insert(ENV, 'inbox', { _id: 'from-change' });
  await retry(async () => {
    const logs = JSON.stringify(await cli('fn', 'logs', 'listener', '--since', `${Math.ceil((Date.now() - began) / 1000)}s`));
    for (const source of [/from-timer/, /from-change/]) assert.match(logs, source);
  });
}

function testEach(checks) {
  for (const [name, check] of Object.entries(checks)) test(name, () => check(expected));
}

for (const [release, added] of Object.entries(RELEASES)) {
  // The gate reads everything of each release. Further restores, and backups into its repository, take seconds each.
  const isThorough = process.env.YUNBASE_TEST_FULL || release === Object.keys(RELEASES).at(-1);
  const slowTest = isThorough ? test : () => {};

  describe(`the data folder of ${release}`, () => {
    let server;
    before(async () => {
      unpack(release, 'data', 'repository');
      server = await start(added.configure?.());
    });
    after(() => server?.kill());

    test('the level has risen by itself if it was below 6', async () => {
      const { level, availableLevel } = await rpc('Upgrades/GetUpgradeStatus');
      assert.equal(level, added.level ?? availableLevel);
    });

    test('the moved environment has its latest contents', async () => {
      const [{ env, fromGroup, toGroup, state }] = (await rpc('Placement/ListMoves')).moves;
      assert.deepEqual([env, fromGroup, toGroup, state], [ENV, 2, 3, 'done']);
      await assertStage(ENV, 'latest');
    });

    test('the restored copy has its contents, and is still paused', async () => {
      await assertStage(COPY_ENV, 'full');
      assert.equal(await setting(COPY_ENV, 'triggers'), 'false');
    });

    test('the operator and the key work, and the revoked key does not', assertKeys);
    test('the live session is renewed, and the ended one is not', assertSessions);
    test('the timer and the change trigger run', assertTriggers);

    test('the environment with orders keeps its preset, and has its lists', assertFutureConverted);

    testEach({ ...added.environment, ...added.expiring, ...added.payments, ...added.cluster });

    test('the dropped collection, the deleted file and the deleted environment come back', async () => {
      assert.deepEqual(names((await rpc('Cluster/ListEnvironments')).environments), [COPY_ENV, FUTURE_ENV, ENV]);
      assert.deepEqual(names((await rpc('Deletions/ListDeletedEnvironments')).environments), [DELETED_ENV]);
      await cli('db', 'collection', 'restore', 'things', '--env', FUTURE_ENV);
      const [{ file }] = (await rpc('Storage/ListDeleted', { env: FUTURE_ENV })).files;
      await rpc('Storage/Restore', { env: FUTURE_ENV, version: file.version });
      await rpc('Deletions/RestoreEnvironment', { name: DELETED_ENV });
      for (const env of [FUTURE_ENV, DELETED_ENV]) {
        assert.deepEqual([await find(env, 'things'), await download(env, 'name.txt')], [[{ _id: 'things' }], env]);
      }
      await assertConverted(DELETED_ENV, 'open');
    });

    testEach({ ...added.undeleted });

    slowTest('the schedule stores new changes in its repository', async () => {
      await insert(ENV, 'added', { _id: 'today' });
      await archived(Date.now());
      await backup('restore', '--as', 'today', '--yes');
      await assertDatabase('today', STAGES.latest);
      assert.deepEqual(await find('today', 'added'), [{ _id: 'added' }, { _id: 'today' }]);
    });

    slowTest('an earlier moment is restored in place, without the key that was revoked later', async () => {
      // A shop with a merchant could have had payments since, of which no record is left.
      await assert.rejects(backup('restore', '--at', expected.moments.earlier, '--dry-run'));
      await rpc('Wechat/RemovePayMerchant', { env: ENV, mchId: content.MERCHANT });
      await backup('restore', '--at', expected.moments.earlier, '--access', 'backup', '--yes');
      await rpc('Wechat/SetPayMerchant', { env: ENV, ...new Pay(content.MERCHANT, []).credentials, baseUrl: client.WECHAT_URL });
      await assertStage(ENV, 'earlier');
      await assertKeys();
      for (const check of Object.values(added.environment ?? {})) await check(expected);
    });
  });

  describe(`the backup repository of ${release}, with a new cluster`, () => {
    const newKey = { secretId: 'AKIDsuccessor', secretKey: 'test-only-secret-key-of-successor' };
    const verified = async () => (await backup('verify', '--all')).map(({ intact }) => intact);
    let server;
    before(async () => {
      unpack(release, 'repository');
      server = await bootstrap(newKey);
    });
    after(() => server?.kill());

    test('all backups are listed and intact', async () => {
      const fields = Object.keys(expected.backups[0]);
      assert.deepEqual(JSON.parse(JSON.stringify(await backup('list', '--all'), fields)), expected.backups);
      assert.deepEqual(await verified(), expected.backups.map(() => true));
    });

    test('the latest moment of the whole cluster is restored', async () => {
      await client.cli(newKey, ENV, ...backupCommand('restore', '--all', '--yes'));
      await assertStage(ENV, 'latest');
      await assertStage(COPY_ENV, 'full');
      await assertAliasLeadsToOriginal();
      await assertKeys();
      await assertSessions();
    });

    test('the timer and the change trigger run once they are started', async () => {
      assert.equal(await setting(ENV, 'triggers'), 'false');
      await cli('policy', 'set', 'triggers=true');
      await assertTriggers();
    });

    test('the environment with orders keeps its preset, and has its lists', assertFutureConverted);

    testEach({ ...added.environment, ...added.expiring, ...added.payments, ...added.backedUp });

    for (const [stage, moment] of Object.entries(require(`./release-${release}/expected.json`).moments)) {
      (stage === 'full' ? slowTest : test)(`the moment "${stage}" is restored as a copy`, async () => {
        await backup('restore', '--as', stage, '--at', moment, '--yes');
        await assertStage(stage, stage);
        await added.assertCopy?.(stage, expected);
      });
    }

    test('a purged environment is restored by name', async () => {
      await backup('restore', '--env', PURGED_ENV, '--as', 'unpurged', '--yes');
      assert.deepEqual([await find('unpurged', 'things'), await download('unpurged', 'name.txt')], [[{ _id: 'things' }], PURGED_ENV]);
    });

    slowTest('a new backup is added, and is restored after older ones are pruned', async () => {
      await insert(ENV, 'added', { _id: 'today' });
      const [{ from }] = await backup('create');
      assert.deepEqual(await verified(), [...expected.backups.map(() => true), true]);
      assert.ok((await backup('prune', '--keep', '1s'))[0].deleted_backups > 0);
      await backup('restore', '--as', 'today', '--at', from, '--yes');
      await assertStage('today', 'latest');
      assert.deepEqual(await find('today', 'added'), [{ _id: 'added' }, { _id: 'today' }]);
    });
  });

  if (!added.recoveryFile) continue;
  describe(`the recovery file of ${release}, on an empty machine`, () => {
    let server;
    before(async () => {
      unpack(release, 'repository');
      server = await recover(added.recoveryFile);
    });
    after(() => server?.kill());

    test('the configuration and the master key are written', assertRecoveredFiles);

    test('the environments, the operator, the keys and the sessions are restored', async () => {
      assert.deepEqual(names((await rpc('Cluster/ListEnvironments')).environments), [COPY_ENV, FUTURE_ENV, ENV]);
      await assertStage(ENV, 'latest');
      await assertDatabase(COPY_ENV, STAGES.full);
      await assertAliasLeadsToOriginal();
      await assertKeys();
      await assertSessions();
    });

    testEach(added.backedUp);

    test('the triggers and the backups continue, and the copy stays paused', async () => {
      assert.deepEqual([await setting(ENV, 'triggers'), await setting(COPY_ENV, 'triggers')], ['true', 'false']);
      await archived(Math.max(...expected.backups.map(({ until }) => Date.parse(until))));
    });
  });
}
