'use strict';
// The nginx recipe in deploy/install/proxy, in front of three nodes.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { retry } = require('../../lib/wait');
const { nodeSdk, prepare, rounds } = require('../../lib/clients');
const { Cluster } = require('../../lib/cluster');
const { createCertificate, scratch, start, write } = require('../../lib/programs');

const PORT = 19100;
const S3_PORT = PORT + 1;
const PLAIN_PORT = PORT + 2;
const url = `https://localhost:${PORT}`;
const cluster = new Cluster(PORT, url, { public_url: url });

/** The recipe with this test's addresses and certificate, inside a minimal main configuration. */
function nginxConfig({ cert, key }) {
  const recipe = fs.readFileSync(path.join(__dirname, '../../../../deploy/install/proxy/nginx.conf'), 'utf8')
    .replace(/10\.0\.0\.(\d):760(\d)/g, (_, node, offset) => `127.0.0.1:${PORT + 10 * node + Number(offset)}`)
    .replaceAll('listen 443', `listen 127.0.0.1:${PORT}`)
    .replaceAll('listen 7443', `listen 127.0.0.1:${S3_PORT}`)
    .replaceAll('api.example.com', 'localhost')
    .replaceAll('/etc/ssl/yunbase/fullchain.pem', cert)
    .replaceAll('/etc/ssl/yunbase/privkey.pem', key);
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${scratch}/${kind};`);
  return `daemon off; master_process off; pid ${scratch}/nginx.pid; error_log stderr warn; events {}
    http { access_log off; ${folders.join(' ')}\n${recipe}
    server { listen 127.0.0.1:${PLAIN_PORT}; location / { proxy_pass http://yunbase_http; } } }`;
}

let nginx;
before(async () => {
  const certificate = createCertificate('nginx');
  // `doctor` connects to the proxy.
  cluster.nodeVariables = { SSL_CERT_FILE: certificate.ca };
  const { http } = await cluster.bootstrap();
  cluster.url = `http://127.0.0.1:${http}`;
  await cluster.grow();
  Object.assign(cluster, { url, caFile: certificate.ca });
  nginx = start('nginx', ['-e', 'stderr', '-c', write('nginx.conf', nginxConfig(certificate))]);
  await nginx.ready(url);
  await prepare(cluster);
});

for (const [client, round] of Object.entries(rounds)) test(`${client} works through nginx`, () => round(cluster, `https://localhost:${S3_PORT}`));

test('the CLI prints public URLs also when it connects to a node directly', async () => {
  await cluster.cli('storage', 'cp', write('direct.txt', 'direct'), ':direct.txt');
  const printed = await cluster.cli('storage', 'url', ':direct.txt', '--target', `http://127.0.0.1:${cluster.nodes[0].http}`);
  assert.ok(printed.startsWith(`${url}/storage/`), printed);
});

test('no body was buffered on disk', () => assert.doesNotMatch(nginx.log, /buffered to a temporary file/));

test('the command line works through a proxy that spreads plain HTTP requests over the nodes', async () => {
  const cli = (...words) => cluster.cli(...words, '--target', `http://127.0.0.1:${PLAIN_PORT}`);
  const content = randomBytes(1_500_000);
  await cli('status', '--check');
  await cli('db', 'insert', 'notes', '{"_id":"plain"}');
  await cli('storage', 'cp', write('plain.bin', content), ':plain.bin');
  await cli('storage', 'cp', ':plain.bin', 'plain.copy');
  assert.ok(content.equals(fs.readFileSync(path.join(scratch, 'plain.copy'))));
});

test('the JSON API shares its paths with gRPC', async () => {
  const response = await fetch(`${url}/yunbase.v1.Data/Execute`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${cluster.secretId}.${cluster.secretKey}`, origin: url },
    body: JSON.stringify({ env: cluster.env, find: { collection: 'notes', filter: { text: '你好' } } }),
  });
  assert.match(await response.text(), /你好/);
  assert.equal(response.status, 200);
});

test("the node's compression passes through", async () => {
  const response = await fetch(`${url}/sdk/wx-cloud.js`, { headers: { 'accept-encoding': 'gzip' } });
  assert.equal(response.headers.get('content-encoding'), 'gzip');
  assert.match(await response.text(), /install/);
});

test('the console names no address of a node', async () => {
  const response = await fetch(`${url}/console/`);
  assert.equal(response.status, 200);
  assert.match(response.headers.get('content-security-policy'), /connect-src/);
  assert.doesNotMatch(`${[...response.headers].join('\n')}\n${await response.text()}`, /127\.0\.0\.1/);
});

test('/metrics is not exposed, even with the token', async () => {
  const response = await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${cluster.metricsToken}` } });
  assert.equal(response.status, 404);
});

test('with backups, drills and a recovery file, doctor finds nothing', async () => {
  const password = write('backup.password', 'long enough');
  await cluster.cli('backup', 'schedule', 'set', '--all', '--drill-every', '7d', '--repo', `${password}.repository`, '--password-file', password);
  const save = ['recovery', 'save', `${password}.recovery`, '--config', cluster.nodes[0].config, '--repo', `${password}.repository`, '--password-file', password];
  assert.equal((await cluster.attempt(save, { YUNBASE_RECOVERY_PASSPHRASE: 'long enough as well' })).status, 0);
  // The first drill yields to other work on the machine.
  await retry(async () => assert.equal(await cluster.cli('doctor'), ''), { timeoutMs: 600_000, intervalMs: 1000 });
});

test('requests go to the other nodes when one is killed', async () => {
  await cluster.nodes[2].server.kill();
  const notes = nodeSdk(cluster).database().collection('notes');
  for (let request = 0; request < 2 * cluster.nodes.length; request++) assert.equal((await notes.where({ text: '你好' }).count()).total, 1);
});
