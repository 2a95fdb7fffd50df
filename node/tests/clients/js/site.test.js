'use strict';
// Static sites through the command line and HTTP, on three nodes that collect unreferenced chunks within seconds.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const http = require('node:http');
const os = require('node:os');
const path = require('node:path');
const test = require('node:test');
const { BINARY, assertSuccess, runSync } = require('../../lib/processes');
const { until } = require('../../lib/wait');

const cluster = require('./own-cluster')({
  portOffset: 600,
  env: { YUNBASE_CHUNK_GRACE_S: '8', YUNBASE_CHUNK_PIN_LEASE_S: '3', YUNBASE_CHUNK_COLLECT_INTERVAL_S: '1' },
});

const dev = JSON.parse(fs.readFileSync(process.env.YUNBASE_DEV_JSON, 'utf8'));
const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-site-'));
test.after(() => fs.rmSync(scratch, { recursive: true }));

const video = randomBytes(3 * 2 ** 20 + 17);
const FILES = {
  'index.html': '<h1>one</h1>',
  '404.html': '<h1>missing</h1>',
  'admin/index.html': 'admin',
  'assets/app.3f2a1b9c.js': 'console.log(1)',
  '文档/说明 100%.txt': '你好',
  'video.mp4': video,
  '.well-known/security.txt': 'contact',
  '.env': 'SECRET=1',
  '.git/config': 'secret',
};

function directory(files) {
  const dir = fs.mkdtempSync(path.join(scratch, 'site-'));
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(path.dirname(path.join(dir, name)), { recursive: true });
    fs.writeFileSync(path.join(dir, name), content);
  }
  return dir;
}

function run(...words) {
  const target = ['--target', path.dirname(process.env.YUNBASE_DEV_JSON), '-o', 'json'];
  return runSync(BINARY, [...words, ...target]);
}

const yunbase = (...words) => JSON.parse(assertSuccess(run(...words), words).stdout);

/** Sends the path as it is, under the site's host name unless `headers` has another. */
function request(target, { node = 0, method = 'GET', headers = {}, body } = {}) {
  const { hostname, port } = new URL(dev.http[node]);
  const options = { hostname, port, method, path: target, agent: false, headers: { host: `demo.localhost:${port}`, ...headers } };
  return new Promise((resolve, reject) => {
    const receive = async (response) => {
      const bytes = Buffer.concat(await response.toArray());
      return { status: response.statusCode, headers: response.headers, bytes, text: bytes.toString() };
    };
    http.request(options, (response) => resolve(receive(response))).on('error', reject).end(body);
  });
}

async function assertOnAllNodes(target, status, text) {
  for (const node of [2, 1, 0]) {
    const response = await request(target, { node });
    assert.deepEqual([response.status, response.text], [status, text], `${target} on node ${node + 1}`);
  }
}

test('a dry run and an invalid deploy publish nothing', async () => {
  const dir = directory(FILES);
  const planned = yunbase('site', 'deploy', dir, '--dry-run');
  assert.deepEqual([planned.dry_run, planned.version, planned.added, planned.uploaded_bytes], [true, 1, 7, planned.bytes]);
  const refused = run('site', 'deploy', dir, '--fallback', 'app.html');
  assert.equal(refused.status, 2);
  assert.match(refused.stderr, /fallback page `app.html`/);
  assert.equal(run('site', 'deploy', path.join(dir, 'absent')).status, 4);
  assert.equal(run('site', 'deploy', dir, '--env', 'absent').status, 4);
  assert.equal(run('site', 'rollback').status, 4);
  assert.deepEqual(yunbase('site', 'versions'), []);
  assert.equal((await request('/')).status, 404);
});

test('a deploy is served by every node, without hidden files and outside links', async () => {
  const dir = directory(FILES);
  fs.writeFileSync(path.join(scratch, 'private.txt'), 'secret');
  fs.symlinkSync('../private.txt', path.join(dir, 'link.txt'));
  const { stdout, stderr } = run('site', 'deploy', dir);
  assert.match(stderr, /skipping "link.txt": it links outside/);
  const deployed = JSON.parse(stdout);
  assert.ok(dev.http.map((url) => `http://demo.localhost:${new URL(url).port}/`).includes(deployed.url), deployed.url);
  assert.deepEqual([deployed.version, deployed.files], [1, 7]);
  await assertOnAllNodes('/', 200, FILES['index.html']);
  await assertOnAllNodes(encodeURI('/文档/说明 100%.txt'), 200, '你好');
  await assertOnAllNodes('/.well-known/security.txt', 200, 'contact');
  for (const target of ['/.env', '/.git/config', '/link.txt', '/../private.txt', '/%2e%2e%2fprivate.txt', '/assets/', '/absent']) {
    await assertOnAllNodes(target, 404, FILES['404.html']);
  }
  const redirect = await request('/admin?tab=1');
  assert.deepEqual([redirect.status, redirect.headers.location], [301, '/admin/?tab=1']);
});

test('responses have media types, caching headers, ETags and ranges', async () => {
  const page = await request('/');
  assert.deepEqual([page.headers['content-type'], page.headers['cache-control']], ['text/html; charset=utf-8', 'no-cache']);
  assert.equal((await request('/', { node: 1, headers: { 'if-none-match': page.headers.etag } })).status, 304);
  assert.equal((await request('/assets/app.3f2a1b9c.js')).headers['cache-control'], 'public, max-age=31536000, immutable');
  const head = await request('/video.mp4', { method: 'HEAD' });
  assert.deepEqual([head.headers['content-type'], head.headers['content-length'], head.text], ['video/mp4', `${video.length}`, '']);
  const part = await request('/video.mp4', { headers: { range: 'bytes=131000-400000' } });
  assert.equal(part.status, 206);
  assert.ok(part.bytes.equals(video.subarray(131000, 400001)));
});

test('the site and the console never share an origin', async () => {
  for (const host of [new URL(dev.http[0]).host, 'localhost', 'cloud.example.com']) {
    const home = await request('/', { headers: { host } });
    assert.deepEqual([home.status, home.headers.location], [307, '/console/'], host);
    assert.equal((await request('/console/', { headers: { host } })).status, 200, host);
    const page = await request('/index.html', { headers: { host, origin: 'https://app.example.com' } });
    assert.deepEqual([page.status, page.headers['access-control-allow-origin']], [404, 'https://app.example.com'], host);
  }
  assert.equal((await request('/console/')).status, 404);
  assert.equal((await request('/', { headers: { host: 'demo.example.com' } })).text, FILES['index.html']);
});

test("a site's pages cannot call the management API", async () => {
  const status = async (target, body, headers) => (await request(target, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${dev.secretId}.${dev.secretKey}`, ...headers },
    body: JSON.stringify(body),
  })).status;
  const calls = [['/yunbase.v1.Sites/Describe', { env: 'demo' }], ['/operators/v1/sign-in', { name: dev.operator.username, password: dev.operator.password }]];
  for (const [target, body] of calls) {
    for (const page of [{ origin: 'https://demo.example.com' }, { origin: 'null' }, { 'sec-fetch-site': 'same-origin' }]) {
      assert.equal(await status(target, body, { host: 'demo.example.com', ...page }), 403, target);
    }
    assert.equal(await status(target, body, { host: 'cloud.example.com', origin: 'https://cloud.example.com' }), 200, target);
  }
});

test("the app API works on the site's host, and reaches no site content", async () => {
  const post = (target, body, headers) =>
    request(target, { method: 'POST', headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) });
  const signedIn = await post('/auth/v1/signin/anonymously?client_id=demo', {});
  assert.equal(signedIn.status, 200, signedIn.text);
  const user = { authorization: `Bearer ${JSON.parse(signedIn.text).access_token}` };
  assert.equal((await post('/yunbase.v1.Sites/Delete', { env: 'demo' }, user)).status, 401);
  assert.equal((await request('/index.html', { method: 'PUT', headers: user, body: 'changed' })).status, 404);
  assert.equal((await request('/storage/demo/index.html')).status, 404);
  assert.deepEqual(yunbase('storage', 'ls'), []);
  await assertOnAllNodes('/', 200, FILES['index.html']);

  const described = await post('/yunbase.v1.Sites/Describe', { env: 'demo' }, { authorization: `Bearer ${dev.secretId}.${dev.secretKey}` });
  assert.equal(JSON.parse(described.text).site.url, `http://demo.localhost:${new URL(dev.http[0]).port}/`);
});

test('a second version uploads only what changed, and a rollback restores the first', async () => {
  const same = yunbase('site', 'deploy', directory(FILES));
  assert.deepEqual([same.unchanged, same.version, same.uploaded_bytes], [true, 1, 0]);

  const { etag } = (await request('/')).headers;
  const files = { ...FILES, 'index.html': '<h1>two</h1>', 'new.txt': 'new' };
  delete files['admin/index.html'];
  const next = yunbase('site', 'deploy', directory(files), '--fallback', 'index.html', '--cache-control', '*.mp4=max-age=60');
  assert.deepEqual([next.version, next.added, next.changed, next.removed, next.uploaded_bytes], [2, 1, 2, 1, 15]);
  for (const target of ['/', '/orders/7', '/admin', '/auth/callback']) await assertOnAllNodes(target, 200, '<h1>two</h1>');
  await assertOnAllNodes('/assets/absent.js', 404, FILES['404.html']);
  assert.equal((await request('/', { headers: { 'if-none-match': etag } })).status, 200);
  assert.equal((await request('/video.mp4', { method: 'HEAD' })).headers['cache-control'], 'max-age=60');

  assert.match(yunbase('site', 'rollback', '--dry-run').would, /version 1 live instead of version 2/);
  await assertOnAllNodes('/new.txt', 200, 'new');
  assert.equal(yunbase('site', 'rollback').version, 1);
  await assertOnAllNodes('/', 200, FILES['index.html']);
  await assertOnAllNodes('/new.txt', 404, FILES['404.html']);
  assert.deepEqual(yunbase('site', 'versions').map(({ version, live }) => [version, live]), [[2, false], [1, true]]);
  assert.equal(run('site', 'rollback', '--to', '9').status, 4);
  assert.equal(yunbase('site', 'rollback', '--to', '2').version, 2);
  await assertOnAllNodes('/new.txt', 200, 'new');

  const entries = yunbase('audit', '--env', 'demo', '--action', 'site').filter(({ outcome }) => outcome === 'ok');
  const actions = entries.map(({ action }) => action).sort();
  assert.deepEqual(actions, ['site.deploy', 'site.deploy', 'site.deploy', 'site.rollback', 'site.rollback']);
});

test("collection deletes another environment's deleted site and spares the kept versions", async () => {
  const polling = { timeoutMs: 90_000, intervalMs: 300, failOnError: true };
  const everyNodeHas = (count) => () => cluster.status().nodes.every((node) => node.chunks?.chunks === count);
  const kept = yunbase('storage', 'verify').chunks;
  yunbase('env', 'create', 'shop');
  yunbase('site', 'deploy', directory({ 'index.html': 'shop', 'video.mp4': video }), '--env', 'shop');
  assert.equal((await request('/', { headers: { host: 'shop.example.com' } })).text, 'shop');
  await until(everyNodeHas(kept + 2), { ...polling, description: "the shop's page and index are stored" });

  assert.equal(run('site', 'delete', '--env', 'shop').status, 6);
  assert.deepEqual(yunbase('site', 'delete', '--env', 'shop', '--yes'), { deleted: true });
  assert.equal((await request('/', { headers: { host: 'shop.example.com' } })).status, 404);
  await until(everyNodeHas(kept), { ...polling, description: "the shop's page and index are collected" });

  const report = yunbase('storage', 'verify', '--deep');
  assert.deepEqual([report.chunks, report.lost_chunks, report.missing_copies], [kept, 0, 0]);
  yunbase('site', 'rollback');
  await assertOnAllNodes('/admin/', 200, 'admin');
  for (const node of [0, 1, 2]) assert.ok((await request('/video.mp4', { node })).bytes.equals(video));
});

test('the site stays up without a quorum', async () => {
  const before = await request('/');
  for (const { pid } of cluster.nodes().slice(1)) process.kill(pid, 'SIGKILL');
  const { status, text } = await request('/');
  assert.deepEqual([status, text], [200, before.text]);
});
