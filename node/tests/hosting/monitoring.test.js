'use strict';
// The metrics of real nodes, and the alert rules and the dashboard in deploy/install/monitoring.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { retry, until } = require('../lib/wait');
const { nodeSdk, rclone } = require('../lib/clients');
const { Cluster } = require('../lib/cluster');
const { createCertificate, scratch, succeed, write } = require('../lib/programs');

const PORT = 19300;
const url = `https://localhost:${PORT + 10}`;
const certificate = createCertificate('node');
const cluster = new Cluster(PORT, url, { public_url: url, tls_cert_file: certificate.cert, tls_key_file: certificate.key });

const fileOf = (name) => path.join(__dirname, '../../../deploy/install/monitoring', name);
const read = (name) => fs.readFileSync(fileOf(name), 'utf8');
const metrics = async () => (await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${cluster.metricsToken}` } })).text();
const matches = (text, pattern) => [...text.matchAll(pattern)].map(([, found]) => found);

before(async () => {
  cluster.caFile = certificate.ca;
  await cluster.bootstrap();
  await cluster.cli('backup', 'schedule', 'set', '--repo', path.join(scratch, 'backups'), '--password-file', write('password', 'long enough'));
  await cluster.deploy({ hello: { source: 'exports.main = async () => 1' } });
  const app = nodeSdk(cluster);
  await app.callFunction({ name: 'hello' });
  await assert.rejects(app.database().collection('absent').get());
  const { status, stderr } = await rclone(cluster, `https://localhost:${PORT + 12}`, 'copyto', write('a.txt', 'a'), `yb:${cluster.env}/a.txt`);
  assert.equal(status, 0, stderr);
});

test('/metrics requires the token', async () => {
  for (const headers of [{}, { authorization: 'Bearer wrong' }]) assert.equal((await fetch(`${url}/metrics`, { headers })).status, 401);
});

test('the metrics count the traffic, and promtool accepts them', async () => {
  const page = await metrics();
  assert.match(page, /^yunbase_http_responses_total\{port="http",status="2xx"\} [1-9]/m);
  assert.match(page, /^yunbase_http_responses_total\{port="s3",status="2xx"\} [1-9]/m);
  assert.match(page, /^yunbase_request_errors_total\{.*\} 1$/m);
  assert.match(page, /^yunbase_function_calls_total\{env="prod",function="hello".*\} 1$/m);
  await succeed('promtool', ['check', 'metrics'], { input: page });
});

test('every alert has a test, and the tests pass', async () => {
  assert.deepEqual(matches(read('alerts.test.yml'), /alertname: (\w+)/g), matches(read('alerts.yml'), /alert: (\w+)/g));
  await succeed('promtool', ['check', 'rules', fileOf('alerts.yml')]);
  await succeed('promtool', ['test', 'rules', fileOf('alerts.test.yml')]);
});

test('the queries of the dashboard are valid', async () => {
  const targets = JSON.parse(read('grafana-dashboard.json')).panels.flatMap((panel) => panel.targets);
  const rules = targets.map(({ expr }, index) => ({ record: `query${index}`, expr: expr.replaceAll('$__rate_interval', '5m') }));
  await succeed('promtool', ['check', 'rules', write('dashboard.yml', JSON.stringify({ groups: [{ name: 'dashboard', rules }] }))]);
});

test('a node has every metric that the alerts and the dashboard use', async () => {
  const used = matches(read('alerts.yml') + read('grafana-dashboard.json'), /\b(yunbase_\w+)/g);
  assert.ok(used.includes('yunbase_ready'));
  await retry(async () => {
    const present = matches(await metrics(), /^(yunbase_\w+)/gm);
    assert.deepEqual(used.filter((name) => !present.includes(name)), []);
  });
});

test('a lost peer and a lost quorum appear in the metrics, in `status --check` and once in the log', async () => {
  await cluster.grow();
  const [{ server }, second, third] = cluster.nodes;
  const start = server.log.length;
  const logged = (text) => server.log.slice(start).split(text).length - 1;
  const shows = (pattern) => retry(async () => assert.match(await metrics(), pattern));
  const check = async () => (await cluster.attempt(['status', '--check', '--ca-file', certificate.ca])).status;

  await third.server.kill();
  await shows(/^yunbase_peer_reachable\{peer="3"\} 0$/m);
  await retry(async () => assert.equal(await check(), 1));
  await second.server.kill();
  await shows(/^yunbase_group_quorum\{group="0"\} 0$/m);
  await shows(/^yunbase_ready 0$/m);

  await Promise.all([cluster.restart(second), cluster.restart(third)]);
  await until(() => logged('peer is reachable again') >= 2);
  await retry(async () => assert.equal(await check(), 0));
  assert.deepEqual(['peer is unreachable', 'peer is reachable again', 'quorum lost', 'quorum restored'].map(logged), [2, 2, 1, 1]);
});
