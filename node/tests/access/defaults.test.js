'use strict';
// However an environment is made, it is closed to anonymous users, to forged notices and to writes with an empty branch of `or`.
// deploy/quickstart makes its environment with `dev`, and changes no policy.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { after, before, describe, test } = require('node:test');
const oldBackup = require('../formats/backup-format-3/content');
const { Cluster } = require('../lib/cluster');
const { BINARY } = require('../lib/processes');
const { run, scratch, start, succeed, write } = require('../lib/programs');

const [SERVE_PORT, DEV_PORT, SETUP_PORT] = [24100, 24130, 24140];
const PASSWORD = 'a long password 1';
const NOTICE = { resultCode: 'SUCCESS', outTradeNo: 'no-1' };
const SOURCE = "exports.main = async () => 'served'";
const TRIGGERS = { plain: [{ type: 'http', path: '/plain' }], paid: [], nightly: [{ name: 'yearly', type: 'timer', config: '0 0 3 1 1 * 2099' }] };
const served = new Cluster(SERVE_PORT, `http://127.0.0.1:${SERVE_PORT + 10}`, { metrics_token_file: '' });
const devFolder = path.join(scratch, 'dev');

/** The requests to one environment, given the cluster's `url` and key. */
function clientOf({ url, secretId, secretKey }, env) {
  const key = `${secretId}.${secretKey}`;
  const variables = { YUNBASE_TARGET: url, YUNBASE_ENV: env, YUNBASE_SECRET_ID: secretId, YUNBASE_SECRET_KEY: secretKey };
  async function post(route, token, body = {}) {
    const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
    const response = await fetch(url + route, { method: 'POST', headers, body: JSON.stringify(body) });
    return { status: response.status, body: await response.json() };
  }
  return {
    env,
    key,
    post,
    cli: (...words) => succeed(BINARY, words, { env: variables }),
    auth: (route, body) => post(`/auth/v1/${route}?client_id=${env}`, undefined, body),
    call: (name, token, event) => post(`/v1/functions/${name}?env=${env}`, token, event),
    async rpc(method, message, token = key) {
      const { status, body } = await post(`/yunbase.v1.${method}`, token, message);
      assert.equal(status, 200, JSON.stringify(body));
      return body;
    },
  };
}

const devCluster = () => JSON.parse(fs.readFileSync(path.join(devFolder, 'dev.json'), 'utf8'));
const devClient = (env) => clientOf({ ...devCluster(), url: devCluster().http[0] }, env);

/** Each makes an environment, and returns its client. */
const WAYS = {
  '`dev`': () => devClient(devCluster().env),
  '`serve` with `bootstrap_env`': () => clientOf(served, served.env),
  async '`env create`'() {
    await served.cli('env', 'create', 'created');
    return clientOf(served, 'created');
  },
  async "the console's request"() {
    const [client, { operator }] = [devClient('console'), devCluster()];
    const { accessToken } = await client.rpc('Operators/SignIn', { name: operator.username, password: operator.password }, '');
    await client.rpc('Cluster/CreateEnvironment', { name: client.env }, accessToken);
    return client;
  },
  async 'a copy of an environment that had no policy'() {
    const repository = fs.mkdtempSync(path.join(scratch, 'repository-'));
    await succeed('tar', ['-xzf', path.join(__dirname, '../formats/backup-format-3/repository.tar.gz'), '--no-same-owner', '-C', repository]);
    const source = ['--repo', repository, '--password-file', write('password', oldBackup.PASSWORD), '--env', oldBackup.ENV];
    await served.cli('backup', 'restore', ...source, '--as', 'copy', '--yes');
    return clientOf(served, 'copy');
  },
  // The command line always sends the policy of its backup, so only these requests can leave it out.
  async 'a restore without a policy'() {
    const client = clientOf(served, 'restored');
    const restore = { env: client.env, plan: 'ab', run: 1 };
    await client.rpc('BackupData/BeginRestore', { restore, createsEnvironment: true });
    await client.rpc('BackupData/FinishRestore', { restore, source: client.env });
    return client;
  },
  async '`setup`'() {
    const [url, etc] = [`http://127.0.0.1:${SETUP_PORT}`, path.join(scratch, 'setup/etc')];
    const config = path.join(etc, 'yunbase.toml');
    await succeed(BINARY, ['setup', '--config', config, '--data-dir', path.join(scratch, 'setup/data'), '--url', url, '--no-backup', '--groups=1',
      '--chunk-reserve-mib=16', '--disk-reserve-mib=0', '--s3-address=', `--peer-address=127.0.0.1:${SETUP_PORT + 1}`, `--metrics-address=127.0.0.1:${SETUP_PORT + 3}`]);
    await start(BINARY, ['serve', '--config', config]).ready(url);
    const secretId = await succeed('sh', ['-c', `. ${etc}/admin.env && printf %s "$YUNBASE_SECRET_ID"`]);
    return clientOf({ url, secretId, secretKey: fs.readFileSync(path.join(etc, 'secret.key'), 'utf8').trim() }, 'prod');
  },
};

before(async () => {
  for (const [name, triggers] of Object.entries(TRIGGERS)) {
    write(`functions/${name}/index.js`, SOURCE);
    write(`functions/${name}/config.json`, JSON.stringify({ timeout: 60, triggers }));
  }
  await Promise.all([served.bootstrap(), succeed(BINARY, ['dev', '--port', String(DEV_PORT), '--dir', devFolder, '--ephemeral', '--detach'])]);
});
after(() => run(BINARY, ['dev', 'stop', '--dir', devFolder]));

for (const [way, make] of Object.entries(WAYS)) {
  describe(`an environment from ${way}`, () => {
    let client, user;
    before(async () => {
      client = await make();
      await client.cli('deploy', path.join(scratch, 'functions'));
      await client.cli('user', 'create', 'buyer', '--password-file', write('user.password', PASSWORD));
      user = (await client.auth('signin', { username: 'buyer', password: PASSWORD })).body.access_token;
    });

    test('is closed to anonymous users', async () => {
      const { env, auth, call, post, rpc } = client;
      assert.equal((await rpc('Policies/GetPolicy', { env })).preset, 'production');
      assert.match(JSON.stringify((await auth('signin/anonymously')).body), /sign_in\.anonymous/);
      assert.match(JSON.stringify((await auth('signup', { username: 'stranger', password: PASSWORD })).body), /sign_up/);
      const visitor = (await rpc('PublishableKeys/CreatePublishableKey', { env })).key;
      assert.deepEqual([(await call('plain', visitor)).status, (await post(`/http/${env}/plain`)).status], [403, 403]);
      assert.deepEqual([(await call('plain', user)).body, (await call('nightly', user)).status], ['served', 403]);
    });

    test('is closed to forged notices', async () => {
      const { env, call, key, post, rpc } = client;
      assert.equal((await call('paid', user, NOTICE)).status, 403);
      const push = { env, appid: 'wx00000000000001', token: 'token', aesKey: 'A'.repeat(43), routes: [{ kind: '*', function: 'paid' }] };
      assert.match((await post('/yunbase.v1.MessagePush/SetPushApp', key, push)).body.message, /does not list WeChat/);
      await rpc('Policies/UpdatePolicy', { env, set: [{ name: 'callers.paid', value: '@wechat' }] });
      await rpc('MessagePush/SetPushApp', push);
      assert.equal((await call('paid', user, { outTradeNo: NOTICE.outTradeNo })).status, 403);
    });

    test('refuses a write with an empty branch of `or`', async () => {
      const { env, key, post, rpc } = client;
      const documents = [{ _id: 'a', state: 'open' }];
      for (const operation of [{ createCollection: { collection: 'carts' } }, { insert: { collection: 'carts', documents } }]) await rpc('Data/Execute', { env, ...operation });
      const updates = [{ q: { state: 'open', $or: [{ no: 9 }, {}] }, u: { $set: { state: 'closed' } }, multi: true }];
      const { body } = await post(`/v1/database/instances/(default)/databases/(default)/commands?env=${env}`, key, { commands: [{ update: 'carts', updates }] });
      assert.match(JSON.stringify(body), /alternative of `or` is empty/);
      assert.deepEqual((await rpc('Data/Execute', { env, find: { collection: 'carts' } })).found.documents, documents);
    });
  });
}

test('on `dev`, a refusal by the preset names the line of yunbase.json that allows the request', async () => {
  const { auth, call, cli, env, rpc } = devClient('advised');
  await cli('env', 'create', env);
  write('project/nightly/index.js', SOURCE);
  write('project/nightly/config.json', JSON.stringify({ timeout: 60, triggers: TRIGGERS.nightly }));
  const policy = {};
  /** Deploys the project with the member of `policy` that a refusal names. */
  async function follow({ body }) {
    const text = body.message ?? body.error_description;
    assert.match(text, /yunbase\.json/);
    const [, name, value] = /"([a-z_.]+)": (true|"[^"]+")/.exec(text) ?? assert.fail(text);
    policy[name] = JSON.parse(value);
    write('project/yunbase.json', JSON.stringify({ functionRoot: '.', policy }));
    await cli('deploy', path.join(scratch, 'project'));
  }
  await follow(await auth('signin/anonymously'));
  const { access_token: token } = (await auth('signin/anonymously')).body;
  await follow(await call('nightly', token));
  assert.equal((await call('nightly', token)).body, 'served');
  assert.equal((await rpc('Policies/GetPolicy', { env })).preset, 'production');
});

test('without a token, `serve` does not have /metrics on the port of its clients', async () => {
  const response = await fetch(`${served.url}/metrics`);
  assert.equal(response.status, 404);
  assert.doesNotMatch(await response.text(), /yunbase_/);
});
