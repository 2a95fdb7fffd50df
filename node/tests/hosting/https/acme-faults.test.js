'use strict';
// One node and an ACME authority that fails, limits, revokes, or requires an external account.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { describe, test } = require('node:test');
const tls = require('node:tls');
const { retry } = require('../../lib/wait');
const { Authority, problem } = require('./acme-authority');
const { Cluster } = require('../../lib/cluster');
const { createCertificate, write } = require('../../lib/programs');

const [API, WWW] = ['api.example.test', 'www.example.test'];
/** pebble's names for its resources. */
const [NEW_ORDER, ORDER, FINALIZE, DOWNLOAD] = ['order-plz', 'my-order', 'finalize-order', 'certZ'];
const DAY_MS = 86400000;
let nextPort = 21500;

/** Starts an authority with the properties in `behavior`, and a node that uses it. */
async function setUp(context, { pebble, settings, ...behavior } = {}) {
  const port = (nextPort += 20);
  const authority = Object.assign(new Authority(port), behavior);
  await authority.start(port + 10, pebble);
  const cluster = new Cluster(port, `http://127.0.0.1:${port + 10}`, { acme_domains: [API, WWW], ...authority.settings, ...settings });
  const node = await cluster.bootstrap();
  context.after(() => node.server.kill());
  const call = async (method) => {
    const headers = { authorization: `Bearer ${cluster.secretId}.${cluster.secretKey}`, 'content-type': 'application/json' };
    const response = await fetch(`${cluster.url}/yunbase.v1.${method}`, { method: 'POST', headers, body: '{}' });
    assert.equal(response.status, 200);
    return response.json();
  };
  return {
    authority, cluster, node,
    renew: async (...flags) => JSON.parse(await cluster.cli('cert', 'renew', ...flags)),
    findings: async () => (await call('Doctor/Diagnose')).findings.filter(({ check }) => check.startsWith('certificate')).map(({ check, subject }) => [check, subject]),
    async failToRenew(code, message, ...flags) {
      const { status, stderr } = await cluster.attempt(['cert', 'renew', ...flags]);
      assert.equal(status, code, stderr);
      assert.match(stderr, message);
    },
    async statusWhen(isReached) {
      let status;
      await retry(async () => {
        status = await call('Certificates/GetCertificateStatus');
        assert.ok(isReached(status), `${JSON.stringify(status)}\n${node.server.log}`);
      });
      return status;
    },
    async restart(env) {
      await node.server.kill();
      await cluster.restart(node, env);
    },
  };
}

async function served(node) {
  const socket = tls.connect({ host: '127.0.0.1', port: node.http, servername: API, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const certificate = socket.getPeerCertificate();
  socket.destroy();
  return certificate;
}

const isIssued = ({ serial }) => serial;
const hasFailed = ({ lastError }) => lastError;

// The tests mostly wait.
describe('ACME', { concurrency: 4 }, () => {
  test('a dead name is left out close to expiry, reported, and added again', async (context) => {
    const { authority, node, findings, statusWhen, cluster } = await setUp(context, { pebble: { certificateValidityPeriod: 15 } });
    await statusWhen(({ names }) => names.length === 2);
    authority.deadNames = [WWW];
    const status = await statusWhen(({ leftOut }) => leftOut.length);
    assert.deepEqual([status.names, status.leftOut], [[API], [WWW]]);
    assert.match(status.lastError, /^www.example.test failed validation .*port 443/);
    await retry(async () => assert.equal((await served(node)).subjectaltname, `DNS:${API}`));
    await retry(async () => assert.deepEqual(await findings(), [['certificate_incomplete', WWW]]));

    authority.deadNames = [];
    await cluster.cli('cert', 'renew', '--wait', '0');
    await statusWhen(({ names, leftOut, lastError }) => names.length === 2 && !leftOut.length && !lastError);
  });

  test('a refused name does not prevent the first certificate', async (context) => {
    const { statusWhen, failToRenew } = await setUp(context, { pebble: { domainBlocklist: [WWW] } });
    assert.deepEqual((await statusWhen(isIssued)).names, [API]);
    await failToRenew(1, /the new certificate lacks www.example.test: www.example.test was refused/);
  });

  test('a failing name stays in a young certificate, and doctor reports the failures', async (context) => {
    const { authority, findings, statusWhen, failToRenew, renew } = await setUp(context);
    const { serial } = await statusWhen(isIssued);
    const body = JSON.stringify({ type: 'urn:ietf:params:acme:error:compound', subproblems: [{ identifier: { type: 'dns', value: WWW } }] });
    authority.faults[NEW_ORDER] = (forward, { identifiers }) => (identifiers.length > 1 ? { status: 403, body } : forward());
    for (let attempt = 0; attempt < 4; attempt++) await failToRenew(1, /not renewed: www.example.test was refused/);
    assert.equal((await statusWhen(hasFailed)).serial, serial);
    await retry(async () => assert.deepEqual(await findings(), [['certificate_renewal_failing', '']]));
    authority.faults = {};
    await renew();
    await retry(async () => assert.deepEqual(await findings(), []));
  });

  test('an issued certificate survives failed requests and a crash', async (context) => {
    const times = [];
    const busyOnce = (forward) => (times.push(Date.now()) > 1 ? forward() : { status: 503, headers: { 'retry-after': '2' }, body: '<h1>Busy</h1>' });
    const { authority, node, statusWhen, failToRenew, renew, restart } = await setUp(context, { faults: { [DOWNLOAD]: busyOnce } });
    const counts = () => [NEW_ORDER, FINALIZE].map((resource) => authority.requests(resource).length);
    await statusWhen(isIssued);
    assert.deepEqual(counts(), [1, 1]);
    assert.ok(times[1] - times[0] >= 1990);

    // The authority issues, but its response is lost.
    authority.faults = { [FINALIZE]: (forward) => forward().then(() => problem(503, 'serverInternal', { 'retry-after': '3600' })) };
    await failToRenew(1, /503 Service Unavailable/);
    await node.server.kill();
    const files = fs.readdirSync(node.data, { recursive: true }).filter((file) => file.endsWith('.log'));
    const stored = files.map((file) => fs.readFileSync(path.join(node.data, file), 'latin1')).join('');
    assert.deepEqual([stored.includes(`/${ORDER}/`), stored.includes('PRIVATE KEY')], [true, false]);
    await restart();
    const { serial } = await renew('--force');
    assert.deepEqual(counts(), [2, 2]);
    await retry(async () => assert.equal((await served(node)).serialNumber, serial));
  });

  test('an order that the authority has forgotten is replaced', async (context) => {
    const faults = { [DOWNLOAD]: () => problem(503, 'serverInternal', { 'retry-after': '3600' }) };
    const { authority, statusWhen, renew } = await setUp(context, { faults });
    await statusWhen(hasFailed);
    authority.faults = { [ORDER]: (forward) => (authority.requests(NEW_ORDER).length > 1 ? forward() : problem(404, 'malformed')) };
    await renew('--force');
    assert.equal(authority.requests(NEW_ORDER).length, 2);
  });

  test('Retry-After is obeyed, also after a restart', async (context) => {
    const startMs = Date.now();
    const faults = { [NEW_ORDER]: () => problem(429, 'rateLimited', { 'retry-after': '86400' }) };
    const { authority, node, statusWhen, failToRenew, restart } = await setUp(context, { faults });
    const status = await statusWhen(hasFailed);
    assert.ok(status.nextAttemptAtMs >= startMs + DAY_MS && status.nextAttemptAtMs <= Date.now() + DAY_MS);
    await retry(() => assert.match(node.server.log, /failed to obtain a TLS certificate.*429.*rateLimited/));
    assert.doesNotMatch(node.server.log, /port 443/);

    await restart();
    await failToRenew(7, /asked to wait until/);
    await failToRenew(7, /asked to wait until/, '--dry-run');
    assert.deepEqual(await statusWhen(hasFailed), status);
    await failToRenew(1, /rateLimited/, '--force');
    assert.equal(authority.requests(NEW_ORDER).length, 2);
  });

  test('a revoked certificate is replaced, and so is one that the operator renews', async (context) => {
    const laterMs = Date.now() + 40 * DAY_MS;
    const windowOf = (index) => (index === 0 ? [Date.now() - 7200000, Date.now() - 3600000] : [laterMs, laterMs + DAY_MS]);
    const { authority, cluster, statusWhen, renew } = await setUp(context, { windowOf });
    const replaced = () => authority.requests(NEW_ORDER).map(({ replaces }) => replaces);
    await statusWhen(({ nextAttemptAtMs }) => nextAttemptAtMs >= laterMs && nextAttemptAtMs <= laterMs + DAY_MS);
    const [first, second] = authority.certificates;
    assert.deepEqual(replaced(), [undefined, first.id]);
    assert.equal(authority.requests('renewal-info').length, 2);

    assert.equal((await renew('--dry-run')).dry_run, true);
    const status = JSON.parse(await cluster.cli('cert', 'status'));
    assert.deepEqual([status.source, status.names.sort(), status.serial, Date.parse(status.expires), status.last_error, status.requested],
      ['acme', [API, WWW], second.serial, second.expiresMs, null, false]);

    authority.faults[NEW_ORDER] = (forward, { replaces }) => (replaces ? problem(409, 'alreadyReplaced') : forward());
    assert.equal((await renew()).serial, authority.certificates[2].serial);
    assert.deepEqual(replaced().slice(2), [second.id, undefined]);
    assert.match(await cluster.cli('audit'), /cluster.renew_certificate/);
  });

  test('an external account is bound', async (context) => {
    const key = randomBytes(32).toString('base64url');
    const pebble = { externalAccountBindingRequired: true, externalAccountMACKeys: { customer: key } };
    const { cluster, node, statusWhen, restart } = await setUp(context, { pebble });
    assert.match((await statusWhen(hasFailed)).lastError, /externalAccountRequired.*set acme_eab_key_id and acme_eab_hmac_key/);
    await restart({ YUNBASE_ACME_EAB_KEY_ID: 'customer', YUNBASE_ACME_EAB_HMAC_KEY_FILE: write('eab.key', `${key}\n`) });
    await statusWhen(isIssued);
    const { stdout } = await cluster.attempt(['config', 'explain', '--config', node.config], { YUNBASE_ACME_EAB_KEY_ID: 'customer', YUNBASE_ACME_EAB_HMAC_KEY: key });
    assert.match(stdout, /customer/);
    assert.ok(!`${stdout}${node.server.log}`.includes(key));
  });

  test('a certificate from files is shown but not renewed', async (context) => {
    const { cert, key } = createCertificate('files');
    const { node, statusWhen, failToRenew } = await setUp(context, { settings: { acme_domains: [], tls_cert_file: cert, tls_key_file: key } });
    const { source, names, serial } = await statusWhen(isIssued);
    assert.deepEqual([source, names, serial], ['files', ['localhost'], (await served(node)).serialNumber]);
    await failToRenew(5, /does not use ACME/);
  });
});
