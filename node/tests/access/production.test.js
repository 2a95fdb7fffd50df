'use strict';
// What strangers and users can do under the production preset, on a node with certificate files.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const { before, test } = require('node:test');
const { retry } = require('../lib/wait');
const { launch, nodeSdk, rclone, registerMiniProgram } = require('../lib/clients');
const { Cluster } = require('../lib/cluster');
const { certificateAt, createCertificate, write } = require('../lib/programs');

const PORT = 19200;
const url = `https://localhost:${PORT + 10}`;
const s3Url = `https://localhost:${PORT + 12}`;
const certificate = createCertificate('first');
const cluster = new Cluster(PORT, url, { public_url: url, tls_cert_file: certificate.cert, tls_key_file: certificate.key, trusted_proxies: [] });
const { env } = cluster;

async function post(route, body, headers) {
  const response = await fetch(url + route, { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) });
  return { status: response.status, ...(await response.json()) };
}

const web = (action, members) => post(`/web?env=${env}`, { action, env, ...members });
const upload = ({ wx }, cloudPath, bytes) => wx.cloud.uploadFile({ cloudPath, filePath: wx.phone.tempFile(randomBytes(bytes)) });
const refusedWith = (call, pattern) => assert.rejects(call, ({ errMsg }) => assert.match(errMsg, pattern) ?? true);
const files = async () => JSON.parse(await cluster.cli('storage', 'ls', '-o', 'json')).map(({ path }) => path);

/** Overrides settings for one test. */
async function override(t, ...settings) {
  await cluster.cli('policy', 'set', ...settings);
  t.after(() => cluster.cli('policy', 'unset', ...settings.map((setting) => setting.split('=')[0])));
}

before(async () => {
  cluster.caFile = certificate.ca;
  await cluster.bootstrap();
  await cluster.cli('db', 'collection', 'create', 'notes');
  await registerMiniProgram(cluster);
  const source = 'exports.main = async () => "ran"';
  await cluster.deploy({
    hello: { source },
    page: { source, triggers: [{ type: 'http', path: '/page' }] },
    nightly: { source, triggers: [{ name: 'yearly', type: 'timer', config: '0 0 3 1 1 * *' }] },
  });
});

test('a stranger can neither sign in anonymously nor sign up', async () => {
  for (const [route, body, setting] of [
    ['signin/anonymously', {}, /`sign_in\.anonymous`/],
    ['signup', { username: 'admin', password: 'Correct-horse-7' }, /`sign_up`/],
  ]) {
    const refused = await post(`/auth/v1/${route}?client_id=${env}`, body, { 'x-device-id': 'stranger-device' });
    assert.equal(refused.error, 'provider_not_enabled');
    assert.match(refused.error_description, setting);
  }
  assert.match((await web('auth.signInAnonymously')).message, /`sign_in\.anonymous`/);
  assert.equal(await cluster.cli('user', 'list'), '');
});

test('a stranger can run no function', async () => {
  assert.equal((await web('functions.invokeFunction', { function_name: 'hello' })).code, 'CHECK_LOGIN_FAILED');
  assert.equal((await post(`/v1/functions/hello?env=${env}`, {})).status, 401);
  const page = await post(`/http/${env}/page`, {});
  assert.deepEqual([page.status, page.code], [403, 'PERMISSION_DENIED']);
  assert.match(page.message, /invoke\.page=/);
  assert.equal(await cluster.cli('fn', 'logs'), '');
});

test('a stranger can store nothing', async () => {
  assert.equal((await web('database.insertDocument', { collectionName: 'notes', data: ['{}'] })).code, 'CHECK_LOGIN_FAILED');
  assert.equal((await web('storage.getUploadMetadata', { path: 'a.txt' })).code, 'CHECK_LOGIN_FAILED');
  for (const target of [`${url}/storage/${env}/a.txt`, `${s3Url}/${env}/a.txt`]) {
    assert.equal((await fetch(target, { method: 'PUT', body: 'a' })).status, 403, target);
  }
  assert.equal(await cluster.cli('db', 'find', 'notes'), '');
  assert.deepEqual(await files(), []);
});

test('a file is served at its signed URL only', async () => {
  const app = nodeSdk(cluster);
  const { fileID } = await app.uploadFile({ cloudPath: 'report.txt', fileContent: Buffer.from('report') });
  const [{ tempFileURL }] = (await app.getTempFileURL({ fileList: [fileID] })).fileList;
  assert.equal(await (await fetch(tempFileURL)).text(), 'report');
  for (const target of [tempFileURL.split('?')[0], `${s3Url}/${env}/report.txt`]) assert.equal((await fetch(target)).status, 403, target);
});

test('a user can call an ordinary function, and one with a timer only after its rule allows it', async (t) => {
  const [ann, bo] = [launch(cluster), launch(cluster)];
  const call = async ({ wx }, name) => (await wx.cloud.callFunction({ name, data: { Type: 'Timer' } })).result;
  assert.equal(await call(ann, 'hello'), 'ran');
  await refusedWith(call(ann, 'nightly'), /`invoke_triggered`/);
  await override(t, `invoke.nightly=auth.openid == '${ann.openid}'`, 'invoke.page=true');
  assert.equal(await call(ann, 'nightly'), 'ran');
  await refusedWith(call(bo, 'nightly'), /`invoke\.nightly`/);
  assert.match(await (await fetch(`${url}/http/${env}/page`)).text(), /ran/);
});

test('an anonymous user can run no function, even where anonymous sign-in is on', async (t) => {
  await override(t, 'sign_in.anonymous=true');
  const { access_token } = await post(`/auth/v1/signin/anonymously?client_id=${env}`, {}, { 'x-device-id': 'stranger-device' });
  for (const name of ['hello', 'nightly']) {
    const refused = await post(`/v1/functions/${name}`, { Type: 'Timer' }, { authorization: `Bearer ${access_token}` });
    assert.deepEqual([refused.status, refused.code], [403, 'PERMISSION_DENIED']);
  }
});

test('limits on the uploads of a user name their setting', async (t) => {
  await override(t, 'user.file_bytes=100KiB', 'user.bytes_per_day=150KiB');
  await refusedWith(upload(launch(cluster), 'refused-large', 101 << 10), /`user\.file_bytes` of 102400/);
  const ann = launch(cluster);
  await upload(ann, 'first', 100 << 10);
  await refusedWith(upload(ann, 'refused-second', 100 << 10), /`user\.bytes_per_day` of 153600/);
  await upload(launch(cluster), 'other', 100 << 10);
  assert.deepEqual(await files(), ['first', 'other', 'report.txt']);
});

test('daily quotas of documents and calls name their setting', async (t) => {
  await override(t, 'user.documents_per_day=1', 'user.calls_per_day=1');
  const { cloud } = launch(cluster).wx;
  for (const [use, setting] of [
    [() => cloud.database().collection('notes').add({ data: {} }), /`user\.documents_per_day` of 1/],
    [() => cloud.callFunction({ name: 'hello' }), /`user\.calls_per_day` of 1/],
  ]) {
    await use();
    await refusedWith(use(), setting);
  }
});

test('env.file_bytes also applies to the S3 port', async (t) => {
  await override(t, 'env.file_bytes=1KiB');
  const put = (name, bytes) => rclone(cluster, s3Url, 'copyto', write(name, randomBytes(bytes)), `yb:${env}/${name}`);
  assert.equal((await put('fits', 1024)).status, 0);
  assert.match((await put('refused', 1025)).stderr, /EntityTooLarge.*`env\.file_bytes` of 1024/);
  assert.ok(!(await files()).includes('refused'));
});

test('plain HTTP is answered for the probes only', async () => {
  const plain = url.replace('https:', 'http:');
  assert.equal((await fetch(`${plain}/healthz`)).status, 200);
  const response = await fetch(`${plain}/console/`);
  assert.deepEqual([response.status, await response.text()], [400, 'this port requires HTTPS; use an https:// URL\n']);
});

test('certificate files are reloaded, but only as a matching pair', async () => {
  const [{ http, s3, server }] = cluster.nodes;
  const served = async () => (await Promise.all([http, s3].map(certificateAt))).map(({ subject }) => subject.CN);
  const second = createCertificate('second');
  fs.renameSync(second.cert, certificate.cert);
  await retry(() => assert.match(server.log, /keeping the previous TLS certificate/));
  assert.deepEqual(await served(), ['first', 'first']);
  fs.renameSync(second.key, certificate.key);
  await retry(async () => assert.deepEqual(await served(), ['second', 'second']));
});
