'use strict';
// Deploys the projects that `yunbase init` of each release since 0.5.0 wrote. Their archives omit the folders `miniprogram` and `tests`,
// which a deploy does not read. It uses the same ports as the other tests in this folder.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { after, before, test } = require('node:test');
const { unpack } = require('./fixture');
const { KEY } = require('./release-0.2.0/content');
const { bootstrap, cli, enterScratch, execute, rpc } = require('./release-0.2.0/operator');

let server;
before(async () => {
  enterScratch();
  server = await bootstrap(KEY, { YUNBASE_GROUPS: '1' });
});
after(() => server?.kill());

/** Unpacks the project of a release, and creates an environment with the name of its folder. */
async function prepare(release, env) {
  unpack(`release-${release}`, 'project', env);
  await rpc('Cluster/CreateEnvironment', { name: env });
}

async function assertDeploys(env) {
  await cli('deploy', env, '--env', env);
  assert.deepEqual((await rpc('Functions/Invoke', { env, name: 'summary' })).result, { openid: '', total: 0, own: 0 });
  const { preset, settings } = await rpc('Policies/GetPolicy', { env });
  assert.deepEqual([preset, settings.find(({ name }) => name === 'invoke_default').value], ['production', "auth.loginType == 'WECHAT'"]);
}

test('the project of 0.7.0 deploys unchanged', async () => {
  const env = 'shop';
  await prepare('0.7.0', env);
  await cli('deploy', env, '--env', env);
  assert.deepEqual((await rpc('Functions/Invoke', { env, name: 'checkout' })).result, { error: 'wechatOnly' });
  const { preset, settings } = await rpc('Policies/GetPolicy', { env });
  const policy = Object.fromEntries(settings.map(({ name, value }) => [name, value]));
  assert.deepEqual([preset, policy.access_without_rules, policy['callers.paid']], ['production', 'false', '@wechat']);
  const { functions } = await rpc('Functions/List', { env });
  const configs = Object.fromEntries(functions.map(({ name, version }) => [name, version.config]));
  assert.deepEqual([configs.paid.repeatable, configs.notify.changes[0].kinds], [true, ['enter']]);
  const { rules } = JSON.parse(fs.readFileSync(`${env}/yunbase.json`, 'utf8')).collections.orders;
  assert.deepEqual((await execute({ getAccess: { collection: 'orders' } }, env)).described.documents[0].access, { mode: 'CUSTOM', rule: rules });
});

test('the project of 0.6.0 deploys unchanged', async () => {
  await prepare('0.6.0', 'newer');
  await assertDeploys('newer');
});

test('the project of 0.5.0 is refused with the step to take, and deploys after it', async () => {
  const env = 'older';
  await prepare('0.5.0', env);
  await assert.rejects(cli('deploy', env, '--env', env), { code: 2, stderr: /`(hold_connections|prefix_redirects|strict_callbacks)`[^]*remove/i });
  assert.deepEqual(await cli('fn', 'list', '--env', env), []);

  const file = `${env}/yunbase.json`;
  const project = JSON.parse(fs.readFileSync(file, 'utf8'));
  for (const name of ['hold_connections', 'prefix_redirects', 'strict_callbacks']) delete project.policy[name];
  // The sample has no callback, so it needs no `callers`.
  project.policy.compatibility = '0.6';
  fs.writeFileSync(file, JSON.stringify(project));
  await assertDeploys(env);
});
