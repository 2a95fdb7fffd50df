'use strict';
// Alert receivers, supervised jobs, and the alerts of a single node.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { BINARY } = require('../lib/processes');
const { retry, until } = require('../lib/wait');
const { Cluster } = require('../lib/cluster');
const { createCertificate, scratch, start, succeed, write } = require('../lib/programs');
const { Webhooks } = require('./webhooks');

const PORT = 22000;
const url = `https://localhost:${PORT + 10}`;
const certificate = createCertificate('node');
const cluster = new Cluster(PORT, url, { public_url: url, alert_delay_s: 1, tls_cert_file: certificate.cert, tls_key_file: certificate.key });
const hooks = new Webhooks(PORT);
const signed = ['--secret-file', write('secret', `${hooks.secret}\n`)];
const KEY = `${cluster.secretId}.${cluster.secretKey}`;

const json = async (...words) => JSON.parse(await cluster.cli(...words, '-o', 'json'));
const attempt = (...words) => cluster.attempt([...words, '--ca-file', certificate.ca]);
const set = (format, ...more) => cluster.cli('alert', 'set', format, '--url', hooks.urls[format], '--format', format, ...more);
const statuses = (kind) => hooks.alerts(kind).map(({ status }) => status);
const rpc = (method, body, token = KEY) => fetch(`${url}/yunbase.v1.${method}`,
  { method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', authorization: `Bearer ${token}` } });

/** Replaces the node's certificate by one on the last of its 90 days. */
async function ageCertificate() {
  const day = (offset) => new Date(Date.now() + offset * 86400000).toISOString().replace(/[-:T]|\.\d+/g, '');
  write('index.txt', '');
  write('ca.cnf', '[ca]\ndefault_ca=own\n[own]\ndatabase=index.txt\nnew_certs_dir=.\nserial=serial\ndefault_md=sha256\ncopy_extensions=copy\npolicy=any\n[any]\nCN=supplied\n');
  await succeed('openssl', ['req', '-new', '-key', certificate.key, '-subj', '/CN=old', '-addext', 'subjectAltName=DNS:localhost', '-out', 'old.csr']);
  await succeed('openssl', ['ca', '-batch', '-notext', '-rand_serial', '-config', 'ca.cnf', '-cert', certificate.ca, '-keyfile', 'ca.key',
    '-startdate', day(-89), '-enddate', day(1), '-in', 'old.csr', '-out', certificate.cert]);
}

before(async () => {
  cluster.caFile = certificate.ca;
  await hooks.listen();
  await cluster.bootstrap();
});

test('bad settings are refused, and neither they nor a dry run store anything', async () => {
  for (const [words, exit, message] of [
    [['set', 'a b', '--url', hooks.urls.json], 2, /1 to 64 letters/],
    [['set', 'a', '--url', `${hooks.urls.json}#x`], 2, /the URL must have the form/],
    [['set', 'a', '--url', hooks.urls.wecom, '--format', 'wecom', ...signed], 2, /`wecom` has no signing secret/],
    [['set', 'a', '--url', hooks.urls.json, '--dry-run'], 0, /^$/],
    [['test', 'a'], 4, /`a` does not exist/],
    [['remove', 'a'], 4, /`a` does not exist/],
  ]) {
    const { status, stderr } = await attempt('alert', ...words);
    assert.equal(status, exit, stderr);
    assert.match(stderr, message);
  }
  assert.deepEqual(await json('alert', 'list'), []);
});

test('a refusal with status 200 fails the test message', async () => {
  for (const [format, code] of [['dingtalk', 310000], ['feishu', 19021]]) {
    await set(format);
    const { status, stderr } = await attempt('alert', 'test', format);
    assert.equal(status, 1);
    assert.match(stderr, new RegExp(`code ${code}: sign`));
  }
});

test('each format accepts the test message', async () => {
  await Promise.all([
    cluster.cli('alert', 'set', 'json', '--url-file', write('url', `${hooks.urls.json}\n`)),
    set('wecom', '--language', 'zh'), set('dingtalk', ...signed), set('feishu', ...signed),
  ]);
  // The format, the language and the secret stay when only the URL is given.
  for (const format of ['wecom', 'dingtalk']) await cluster.cli('alert', 'set', format, '--url', hooks.urls[format]);
  for (const format of Object.keys(hooks.urls)) {
    await cluster.cli('alert', 'test', format);
    const text = format === 'wecom' ? '【测试】此集群的告警将发送到这里。' : '[TEST] The alerts of this cluster will arrive here.';
    assert.ok(hooks.texts(format).includes(`yunbase ${url}\n\n${text}`), format);
  }
  await cluster.cli('alert', 'remove', 'feishu');
  await cluster.cli('alert', 'remove', 'json', '--dry-run');
  assert.deepEqual((await json('alert', 'list')).map((one) => [one.name, one.signed]), [['dingtalk', true], ['json', false], ['wecom', false]]);
});

test('only an owner changes receivers, and a role in one environment sees no alerts', async () => {
  const calls = Object.entries({
    'Jobs/ListJobs': {},
    'Alerts/ListAlerts': {},
    'Alerts/ListAlertReceivers': {},
    'Alerts/SetAlertReceiver': { name: 'other', url: hooks.urls.json, dryRun: true },
    'Alerts/TestAlertReceiver': { name: 'json' },
    'Alerts/RemoveAlertReceiver': { name: 'json', dryRun: true },
  });
  const outcomes = (token) => Promise.all(calls.map(async ([method, body]) => (await rpc(method, body, token)).status));
  assert.deepEqual(await outcomes('no.key'), calls.map(() => 401));
  for (const [role, env, allowed] of [['owner', '', 6], ['developer', '', 3], ['viewer', '', 3], ['developer', 'prod', 1]]) {
    const account = { name: role + env, password: 'correct horse battery 9' };
    await rpc('Operators/AddOperator', { ...account, roles: [{ role, env }] });
    const { accessToken } = await (await rpc('Operators/SignIn', account)).json();
    assert.deepEqual(await outcomes(accessToken), calls.map((_, index) => (index < allowed ? 200 : 403)), account.name);
  }
});

test('a failing function and an expiring certificate begin and end once, and a refused message is retried', async () => {
  await cluster.deploy({ pay: { source: 'exports.main = async ({ ok }) => { if (!ok) throw new Error("private"); }' } });
  const invoke = (count, ok) => Promise.all(Array.from({ length: count }, () => attempt('fn', 'invoke', 'pay', '-d', JSON.stringify({ ok }))));
  const kinds = ['function_failing', 'certificate_expiring'];
  const renewed = fs.readFileSync(certificate.cert);
  hooks.busy.add('wecom');
  await ageCertificate();
  await invoke(3, false);
  await retry(async () => assert.match((await (await rpc('Alerts/ListAlertReceivers', {})).json()).receivers[2].lastError, /code 45009/));
  hooks.busy.clear();
  await until(() => hooks.texts('wecom').join().includes('【告警】环境 prod 的云函数 pay 持续失败\n近期 100% 的调用失败'));
  await retry(() => assert.deepEqual(kinds.map(statuses), [['firing'], ['firing']]));
  assert.ok((await json('alert', 'firing')).some(({ summary }) => summary === 'Function pay of environment prod is failing'));

  await set('json');
  assert.equal((await json('alert', 'list'))[1].pending, 0);
  fs.writeFileSync(certificate.cert, renewed);
  await invoke(5, true);
  await retry(() => assert.deepEqual(kinds.map(statuses), [['firing', 'resolved'], ['firing', 'resolved']]));
  const [began, ended] = hooks.alerts('function_failing');
  assert.deepEqual([ended.id, ended.env, ended.subject], [began.id, 'prod', 'pay']);
  assert.doesNotMatch(JSON.stringify(hooks.messages), /private/);
});

test('deleting a function ends its alert', async () => {
  await Promise.all([1, 2, 3].map(() => attempt('fn', 'invoke', 'pay', '-d', '{}')));
  await retry(async () => assert.match(await cluster.cli('alert', 'firing'), /function_failing/));
  await cluster.cli('fn', 'delete', 'pay', '--yes');
  await retry(async () => assert.doesNotMatch(await cluster.cli('alert', 'firing'), /function_failing/));
});

test('resuming triggers leaves outside calls paused, and the command, doctor and an alert say so until the owner chooses', async () => {
  const doctor = async () => (await attempt('doctor', '-o', 'jsonl')).stdout;
  await cluster.cli('policy', 'set', 'triggers=false', 'outside_calls=paused');
  const { stderr } = await attempt('policy', 'set', 'triggers=true');
  await retry(() => assert.deepEqual(statuses('outside_calls_paused'), ['firing']));
  await until(() => /【告警】环境 prod 的对外调用已暂停\n.*outside_calls=true --env prod/.test(hooks.texts('wecom').join()));
  assert.match(await doctor(), /"outside_calls_paused".*outside_calls=true --env prod/);
  assert.equal((await json('policy', 'show')).find(({ setting }) => setting === 'outside_calls').value, 'paused');

  // A staging copy runs its timers without outside calls.
  await cluster.cli('policy', 'set', 'outside_calls=false');
  await retry(() => assert.deepEqual(statuses('outside_calls_paused'), ['firing', 'resolved']));
  assert.doesNotMatch(await doctor(), /outside_calls/);
  await cluster.cli('policy', 'set', 'outside_calls=true');
  assert.match(stderr, /outside_calls=true/);
});

test('changes are audited, and no output, log or file has a URL or a secret', async () => {
  const [{ server, data }] = cluster.nodes;
  const audit = JSON.parse((await cluster.attempt(['audit', '-o', 'json', '--ca-file', certificate.ca], { YUNBASE_ENV: undefined })).stdout);
  const ofFeishu = audit.filter(({ target }) => target === 'feishu').map(({ action, outcome }) => `${action} ${outcome}`);
  assert.deepEqual(ofFeishu.sort(), ['alert.remove ok', 'alert.set ok', 'alert.set ok', 'alert.test OPERATION_FAIL', 'alert.test ok']);
  const shown = JSON.stringify(audit) + await cluster.cli('alert', 'list') + server.log;
  await server.kill();
  const files = fs.readdirSync(data, { recursive: true }).map((name) => path.join(data, name)).filter((file) => fs.lstatSync(file).isFile());
  const stored = Buffer.concat(files.map((file) => fs.readFileSync(file)));
  assert.ok(stored.includes('encrypted_url'));
  for (const secret of [hooks.token, hooks.secret]) assert.ok(!shown.includes(secret) && !stored.includes(secret));
});

test('a critical job that panics stops the node', async () => {
  const server = start(BINARY, ['serve', '--config', cluster.nodes[0].config], { YUNBASE_TEST_PANIC_JOB: 'groups' });
  await retry(() => assert.equal(server.child.exitCode, 1));
  await retry(() => assert.match(server.log, /node cannot continue.*background job `groups` panicked: injected fault/));
});

test('a job that panics is restarted and reported, even while the disk is too full for writes', async () => {
  const [node] = cluster.nodes;
  const { bavail, bsize } = fs.statfsSync(scratch);
  const reserve = String(Math.round(1.3 * bavail * bsize / 2 ** 20));
  node.server = start(BINARY, ['serve', '--config', node.config], { YUNBASE_TEST_PANIC_JOB: 'timers', YUNBASE_DISK_RESERVE_MIB: reserve });
  await retry(() => assert.deepEqual([statuses('job_failing'), statuses('disk_low').at(-1)], [['firing'], 'firing']));
  assert.equal(hooks.alerts('job_failing')[0].summary, 'Background job timers keeps failing on node 1');
  assert.match(node.server.log, /background job failed; restarting job="timers" reason="panicked: injected fault" pause_s=2/);

  const [{ jobs }] = (await json('status')).nodes;
  assert.deepEqual(jobs.filter(({ failures }) => failures).map(({ name, failing }) => [name, failing]), [['timers', true]]);
  assert.equal(new Set(jobs.map(({ name }) => name)).size, jobs.length);
  const { status, stdout } = await attempt('status', '--check', '--jobs');
  assert.equal(status, 1);
  assert.match(stdout, /timers: \w+, keeps failing.*\n +triggers: running\n/);
  const page = await (await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${cluster.metricsToken}` } })).text();
  for (const line of ['disk_shortage 1', 'job_failing{name="timers"} 1', 'job_running{name="triggers"} 1', 'job_failures_total{name="triggers"} 0']) {
    assert.ok(page.includes(`\nyunbase_${line}\n`), line);
  }
});
