'use strict';
// Three nodes obtain a certificate from pebble, Let's Encrypt's test authority, and renew it while clients use them.

const assert = require('node:assert/strict');
const net = require('node:net');
const { pipeline } = require('node:stream');
const { before, test } = require('node:test');
const { retry } = require('../../lib/wait');
const { cleanups } = require('../../clients/mini-program/client-phone');
const { prepare, rounds } = require('../../lib/clients');
const { Cluster } = require('../../lib/cluster');
const { certificateAt, createCertificate, start, trust, write } = require('../../lib/programs');

const PORT = 19000;
const [S3_PORT, CHALLENGE_PORT, ACME_PORT, PEBBLE_ADMIN_PORT] = [1, 2, 3, 4].map((offset) => PORT + offset);
/** Renewal begins after two thirds of this. */
const LIFETIME_S = 75;

const pebbleTls = createCertificate('pebble');
const cluster = new Cluster(PORT, `https://localhost:${PORT}`, {
  public_url: `https://localhost:${PORT}`,
  acme_domains: ['localhost'],
  acme_directory: `https://localhost:${ACME_PORT}/dir`,
  acme_ca_file: pebbleTls.ca,
});

/** Forwards each connection to the port that `choose` returns, as a TCP load balancer does. */
function forward(port, choose) {
  const server = net.createServer((client) => pipeline(client, net.connect(choose(), '127.0.0.1'), client, () => {}));
  server.listen(port, '127.0.0.1');
  cleanups.push(() => server.close());
}

/** The nodes that clients reach, and the node that received each challenge. */
let serving = [];
const challenged = [];
let turn = 0;
const next = () => serving[turn++ % serving.length];
const orders = (node) => node.server.log.split('ordering a TLS certificate').length - 1;

/** Waits until both ports of all nodes serve one certificate other than `previous`, and returns its serial number. */
async function sharedCertificate(previous) {
  let serials;
  await retry(async () => {
    const certificates = await Promise.all(cluster.nodes.flatMap(({ http, s3 }) => [http, s3]).map(certificateAt));
    serials = [...new Set(certificates.map(({ serialNumber }) => serialNumber))];
    assert.ok(serials.length === 1 && serials[0] !== previous, cluster.nodes.map(({ server }) => server.log).join('\n'));
  });
  return serials[0];
}

before(async () => {
  const pebble = {
    listenAddress: `127.0.0.1:${ACME_PORT}`,
    managementListenAddress: `127.0.0.1:${PEBBLE_ADMIN_PORT}`,
    certificate: pebbleTls.cert,
    privateKey: pebbleTls.key,
    tlsPort: CHALLENGE_PORT,
    certificateValidityPeriod: LIFETIME_S,
  };
  const predictable = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0', PEBBLE_AUTHZREUSE: '0' };
  start('pebble', ['-config', write('pebble.json', JSON.stringify({ pebble }))], predictable);
  await retry(async () => {
    const root = await fetch(`https://localhost:${PEBBLE_ADMIN_PORT}/roots/0`);
    cluster.caFile = write('root.pem', await root.text());
  });
  trust(cluster.caFile);

  forward(PORT, () => next().http);
  forward(S3_PORT, () => next().s3);
  forward(CHALLENGE_PORT, () => {
    const node = serving.find((one) => orders(one) === 0) ?? cluster.nodes[0];
    challenged.push({ hasOrdered: node === cluster.nodes[0] || orders(node) > 0 });
    return node.http;
  });
  serving = [await cluster.bootstrap()];
  await sharedCertificate();
  await cluster.grow();
  // Readiness does not include the certificate, because a node must be reachable to obtain the first one.
  await sharedCertificate();
  serving = cluster.nodes;
  await prepare(cluster);
});

function testClients(when) {
  for (const [client, round] of Object.entries(rounds)) test(`${client} works ${when}`, () => round(cluster, `https://localhost:${S3_PORT}`));
}

let first;
test('all nodes serve the same certificate', async () => {
  first = await sharedCertificate();
});

testClients('over HTTPS');

test('the command line needs the authority, from --ca-file or from the system', async () => {
  for (const words of [['status'], ['db', 'count', 'notes'], ['storage', 'ls']]) {
    const refused = await cluster.attempt([...words, '--timeout', '2']);
    assert.notEqual(refused.status, 0);
    assert.match(refused.stderr, /--ca-file/);
    const trusted = await cluster.attempt(words, { SSL_CERT_FILE: cluster.caFile });
    assert.equal(trusted.status, 0, trusted.stderr);
  }
});

test('the certificate is renewed, with the challenge answered by a node that did not order it', async () => {
  await sharedCertificate(first);
  assert.ok(challenged.some(({ hasOrdered }) => !hasOrdered));
  for (const { server } of cluster.nodes) assert.doesNotMatch(server.log, /failed to obtain|PRIVATE KEY/);
});

test('with backups, drills and a recovery file, doctor finds nothing', async () => {
  const password = write('backup.password', 'long enough');
  await cluster.cli('backup', 'schedule', 'set', '--all', '--drill-every', '7d', '--repo', `${password}.repository`, '--password-file', password);
  const save = ['recovery', 'save', `${password}.recovery`, '--config', cluster.nodes[0].config, '--repo', `${password}.repository`, '--password-file', password];
  assert.equal((await cluster.attempt(save, { YUNBASE_RECOVERY_PASSPHRASE: 'long enough as well' })).status, 0);
  // The first drill yields to other work on the machine.
  await retry(async () => assert.equal(await cluster.cli('doctor'), ''), { timeoutMs: 600_000, intervalMs: 1000 });
});

testClients('after the renewal');
