'use strict';
// Pictures behind the nginx recipe in deploy/install/proxy, and the cache of thumbnails on disk. The tests run in order.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const { createRequire } = require('node:module');
const path = require('node:path');
const { before, test } = require('node:test');
const vm = require('node:vm');
const { nodeSdk, registerMiniProgram } = require('../lib/clients');
const { Cluster } = require('../lib/cluster');
const { scratch, start, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { cleanups, createPhone, load } = require('../clients/mini-program/client-phone');
const { createWx } = require('../clients/mini-program/wx');

const PORT = 28300;
const ORIGIN_PORT = PORT + 1;
const USERS = 100;
const DOT = Buffer.from('iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==', 'base64');
const cdn = `http://127.0.0.1:${PORT}`;
const api = `http://127.0.0.1:${PORT + 10}`;
const cluster = new Cluster(PORT, api, { public_url: api });
const s3 = createRequire(path.resolve(process.env.YUNBASE_S3_DIR || path.join(__dirname, '../clients/s3'), 'package.json'))('@aws-sdk/client-s3');
const wxs = load('wx-cloud.wxs', vm.createContext({}));

/** The status of each response that nginx got from the node. */
const pulls = [];
let bucket;
let ann;
let bob;

function startOrigin() {
  const server = http.createServer(({ url, method, headers }, response) => {
    const request = http.request(api + url, { method, headers }, (answer) => {
      pulls.push(answer.statusCode);
      // Some commercial CDNs ignore `Vary` and `s-maxage`, which nginx obeys.
      delete answer.headers.vary;
      answer.headers['cache-control'] &&= answer.headers['cache-control'].replace(/, *s-maxage=\d+/, '');
      answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    });
    request.on('error', () => response.destroy()).end();
  });
  cleanups.push(() => server.close().closeAllConnections());
  return once(server.listen(ORIGIN_PORT, '127.0.0.1'), 'listening');
}

async function startNginx() {
  const recipe = fs.readFileSync(path.join(__dirname, '../../../deploy/install/proxy/nginx-cache.conf'), 'utf8')
    .replace('10.0.0.1:7600', `127.0.0.1:${ORIGIN_PORT}`)
    .replace('listen 443 ssl', `listen 127.0.0.1:${PORT}`)
    .replace(/^ *ssl_.*$/gm, '')
    .replace('/var/cache/nginx-yunbase', `${scratch}/cache`);
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${scratch}/${kind};`);
  const config = `daemon off; master_process off; pid ${scratch}/nginx.pid; error_log stderr warn; events {}
    http { access_log off; ${folders.join(' ')}\n${recipe} }`;
  const nginx = start('nginx', ['-e', 'stderr', '-c', write('nginx.conf', config)]);
  await nginx.ready(async () => (await fetch(cdn)).status === 404);
}

/** Starts the app, and waits until it has stored the node's current answer for views. */
async function launch(user, storage = new Map()) {
  for (const key of storage.keys()) if (key.includes('files') && !key.endsWith('uploads')) storage.delete(key);
  const { client, wx, globals, warnings } = createPhone({ wx: createWx({ appid: 'wx00000000000001', loginCode: () => `o-${user}`, storage }) });
  client.install({ url: api });
  wx.cloud.init({ env: cluster.env });
  const files = () => globals.Page({}).data.yunbaseFiles;
  await until(() => files().env !== '' || warnings.length > 0);
  assert.deepEqual(warnings, []);
  return {
    again: () => launch(user, storage),
    cloud: wx.cloud,
    src: (name) => wxs.url(idOf(name), files()),
    /** What earlier releases of the client show. */
    tokenSrc: (name) => wxs.url(idOf(name), { ...files(), shared: undefined }),
    link: async (name) => (await wx.cloud.getTempFileURL({ fileList: [idOf(name)] })).fileList[0].tempFileURL,
    upload: (cloudPath, content) => wx.cloud.uploadFile({ cloudPath, filePath: wx.phone.tempFile(content) }),
  };
}

const idOf = (name) => `cloud://${cluster.env}.${cluster.env}/${name}`;
const put = (Key, Body, more) => bucket.send(new s3.PutObjectCommand({ Bucket: cluster.env, Key, Body, ...more }));
const atNode = (url) => url.replace(cdn, api);
const atCdn = (url) => url.replace(api, cdn);
const caching = async (url) => (await fetch(url, { method: 'HEAD', redirect: 'manual' })).headers.get('cache-control');
const serverLink = async (file) => (await nodeSdk(cluster).getTempFileURL({ fileList: [file] })).fileList[0].tempFileURL;
const setRules = (mode) => cluster.cli('rules', 'set', '_sys.files', mode);

async function read(url) {
  const response = await fetch(url);
  const text = await response.text();
  return response.ok ? text : response.status;
}

/** Asserts that nginx asks the node for `url` every time. */
async function assertNeverCached(url, expected) {
  pulls.length = 0;
  assert.deepEqual([await read(atCdn(url)), await read(atCdn(url))], [expected, expected], url);
  assert.equal(pulls.length, 2, url);
}

before(async () => {
  const [node] = await Promise.all([cluster.bootstrap(), startOrigin(), startNginx()]);
  const credentials = { accessKeyId: cluster.secretId, secretAccessKey: cluster.secretKey };
  bucket = new s3.S3Client({ endpoint: `http://127.0.0.1:${node.s3}`, region: 'any', forcePathStyle: true, credentials });
  cleanups.push(() => bucket.destroy());
  await registerMiniProgram(cluster);
  await Promise.all([put('a.txt', 'a'), put('b.txt', 'b'), put('dot.png', DOT)]);
  [ann, bob] = await Promise.all([launch('ann'), launch('bob')]);
});

let storedLink;

test('without a host, a view has one signed URL for all users and launches, which opens no other path', async () => {
  const src = ann.src('a.txt');
  assert.ok(src.startsWith(`${api}/`), src);
  assert.deepEqual([bob.src('a.txt'), (await ann.again()).src('a.txt')], [src, src]);
  assert.deepEqual([await read(src), await caching(src)], ['a', 'public, max-age=600']);
  for (const url of [src.replace('a.txt', 'b.txt'), src.split('?')[0]]) assert.equal(await read(url), 403);
  for (const name of ['相册/图 1+😀.png', 'a%20b', 'what?#&=.txt', 'x'.repeat(64), 'x'.repeat(65), 'x'.repeat(1024)]) {
    await ann.upload(name, name);
    assert.equal(await read(bob.src(name)), name);
  }
  assert.equal(await caching(ann.tokenSrc('a.txt')), 'private, no-cache');
  storedLink = await ann.link('a.txt');
});

test('the host is validated, all clients use it, and stored links keep working', async () => {
  const refused = await cluster.attempt(['policy', 'set', 'files_url=img.example.com/x']);
  assert.match(refused.stderr, /expected a URL without a path/);
  write('project/yunbase.json', JSON.stringify({ policy: { files_url: `${cdn}/` } }));
  await cluster.cli('deploy', path.join(scratch, 'project'));
  await retry(async () => assert.equal(await serverLink(idOf('a.txt')), atCdn(storedLink)));
  [ann, bob] = await Promise.all([ann.again(), bob.again()]);
  assert.equal(await bob.link('a.txt'), atCdn(storedLink));
  const name = '图 a+b (1).txt';
  await put(name, name);
  const link = await serverLink(idOf(name));
  assert.deepEqual([await bob.link(name), await read(link), await read(encodeURI(link))], [link, name, name]);
  assert.equal(await read(storedLink), 'a');
  for (const url of [storedLink, atCdn(storedLink)]) assert.equal(await caching(url), 'public, max-age=3600');
  assert.equal(await caching(atNode(ann.src('a.txt'))), 'public, max-age=3600');
  assert.equal(fs.readFileSync((await bob.cloud.downloadFile({ fileID: idOf('a.txt') })).tempFilePath, 'utf8'), 'a');
});

test(`${USERS} users who view a picture, or its thumbnail, cause one download from the node`, async () => {
  const phones = [];
  while (phones.length < USERS) phones.push(...(await Promise.all([0, 1, 2, 3].map((at) => launch(`user-${phones.length + at}`)))));
  const thumbnail = 'imageMogr2/thumbnail/8x';
  for (const urlOf of [(phone) => phone.src('dot.png'), (phone) => `${phone.src('dot.png')}&${thumbnail}`, (phone) => `${phone.tokenSrc('dot.png')}?${thumbnail}`]) {
    pulls.length = 0;
    const responses = await Promise.all(phones.map((phone) => fetch(urlOf(phone))));
    const widths = await Promise.all(responses.map(async (response) => Buffer.from(await response.arrayBuffer()).readUInt32BE(16)));
    assert.deepEqual(new Set(widths), new Set([urlOf(ann).includes(thumbnail) ? 8 : 1]));
    assert.deepEqual(responses.filter(({ url }) => !url.startsWith(`${cdn}/`) || url.includes('viewer')), []);
    assert.deepEqual(pulls, [200]);
  }
});

test('a web page may read a picture that the cache stored for a phone or for another page', async () => {
  for (const [name, headers] of [['phone.png', {}], ['page.png', { origin: 'https://first.example' }]]) {
    await put(name, DOT);
    for (const url of [await ann.link(name), ann.src(name), `${ann.src(name)}&imageMogr2/thumbnail/8x`]) {
      await (await fetch(url, { headers })).arrayBuffer();
      const response = await fetch(url, { headers: { origin: 'https://second.example' } });
      assert.deepEqual(['x-cache', 'access-control-allow-origin'].map((header) => response.headers.get(header)), ['HIT', '*'], url);
    }
  }
});

test('private files, links that expire and errors are never cached', async () => {
  await bob.upload('own.txt', 'own');
  const [link, src] = [await bob.link('own.txt'), ann.src('own.txt')];
  await bucket.send(new s3.PutObjectAclCommand({ Bucket: cluster.env, Key: 'own.txt', ACL: 'private' }));
  const owner = await launch('bob');
  for (const url of [owner.src('own.txt'), await owner.link('own.txt'), await serverLink(idOf('own.txt'))]) {
    assert.ok(url.startsWith(`${api}/`), url);
    await assertNeverCached(url, 'own');
  }
  await assertNeverCached(await serverLink({ fileID: idOf('a.txt'), maxAge: 600 }), 'a');
  for (const url of [link, src, ann.tokenSrc('own.txt'), ann.src('a.txt').split('?')[0]]) await assertNeverCached(url, 403);
  await assertNeverCached(ann.src('missing'), 404);
  await assertNeverCached(`${ann.src('a.txt')}&imageMogr2/blur/1`, 400);
});

test('after an overwrite, new links and the views of the uploader have the new content at once', async () => {
  await ann.upload('avatar', 'old');
  const [link, src] = [await bob.link('avatar'), bob.src('avatar')];
  assert.deepEqual([await read(link), await read(src), await read(ann.src('avatar'))], ['old', 'old', 'old']);
  const shown = ann.src('avatar');
  await ann.upload('avatar', 'new');
  assert.notEqual(ann.src('avatar'), shown);
  assert.equal((await fetch(ann.src('avatar'))).url, await bob.link('avatar'));
  for (const url of [await bob.link('avatar'), ann.src('avatar'), (await ann.again()).src('avatar'), atNode(link), atNode(src)]) assert.equal(await read(url), 'new', url);
  assert.equal(await read(src), 'old');
});

test('when its time is over, the cache revalidates, and learns of an overwrite, a rule change and a deletion', async () => {
  const brief = { CacheControl: 'public, max-age=1' };
  await put('brief', 'first', brief);
  const src = ann.src('brief');
  pulls.length = 0;
  await until(async () => (await read(src)) === 'first' && pulls.length > 1);
  assert.deepEqual(pulls, [200, 304]);
  await put('brief', 'second', brief);
  await until(async () => (await read(src)) === 'second');

  await setRules('private');
  for (const url of [atNode(src), storedLink, ann.tokenSrc('brief')]) assert.equal(await read(url), 403);
  await until(async () => (await read(src)) === 403);
  const own = (await ann.again()).src('avatar');
  assert.ok(own.startsWith(`${api}/`), own);
  await assertNeverCached(own, 'new');

  await setRules('readonly');
  assert.equal(await read(src), 'second');
  await bucket.send(new s3.DeleteObjectCommand({ Bucket: cluster.env, Key: 'brief' }));
  await until(async () => (await read(src)) === 404);
});

test('under a custom rule, only a file that is open whoever asks gets a link, and loses it with another owner', async (t) => {
  t.after(() => setRules('readonly'));
  const setRead = (rule) => cluster.cli('rules', 'set', '_sys.files', 'custom', '--file', write('rules.json', JSON.stringify({ read: rule, write: true })));
  await put('banner', 'shop');
  const view = atNode(bob.src('banner'));
  await setRead('resource.openid == auth.openid || resource.openid == null');
  const phone = await launch('ann');
  const link = await phone.link('banner');
  assert.ok(link.startsWith(`${cdn}/`), link);
  assert.equal((await fetch(phone.src('banner'))).url, link);
  assert.equal(await read(view), 'shop');
  for (const url of [phone.src('avatar'), await phone.link('avatar')]) await assertNeverCached(url, 'new');
  for (const name of ['avatar', 'missing']) assert.equal(await read(atNode(bob.src(name))), 403);

  await bucket.send(new s3.DeleteObjectCommand({ Bucket: cluster.env, Key: 'banner' }));
  await phone.upload('banner', 'mine');
  for (const url of [atNode(link), view]) assert.equal(await read(url), 403);

  await setRead("auth.openid != 'o-bob'");
  await assertNeverCached(await phone.link('a.txt'), 'a');
  assert.equal(await read(storedLink), 403);
});

test('thumbnails are read from disk after a restart, unless they are torn or their file is gone', async () => {
  const [node] = cluster.nodes;
  const folder = path.join(node.data, 'thumbnails');
  const link = atNode(await serverLink(idOf('dot.png')));
  const made = [];
  for (const width of [20, 21]) {
    const [url, earlier] = [`${link}&imageMogr2/thumbnail/${width}x`, fs.readdirSync(folder)];
    const content = await read(url);
    made.push({ url, content, file: path.join(folder, fs.readdirSync(folder).find((name) => !earlier.includes(name))) });
  }
  await node.server.kill();
  const [whole, torn] = made;
  const stored = fs.readFileSync(torn.file);
  fs.truncateSync(torn.file, stored.length - 1);
  await cluster.restart(node);
  await until(async () => (await read(storedLink)) === 'a');

  // With its quota used up, the node can answer only from its caches.
  assert.equal(await read(torn.url), torn.content);
  assert.deepEqual(fs.readFileSync(torn.file), stored);
  const statuses = [];
  for (let width = 100; width < 170; width++) statuses.push((await fetch(`${link}&imageMogr2/thumbnail/${width}x1!`, { method: 'HEAD' })).status);
  assert.deepEqual(statuses, [...Array(63).fill(200), ...Array(7).fill(503)]);
  assert.equal(await read(whole.url), whole.content);
  assert.equal((await fetch(`${await serverLink({ fileID: idOf('dot.png'), maxAge: 60 })}&imageMogr2/thumbnail/22x`)).status, 200);

  // A size that another picture uses is still made.
  await put('other.png', Buffer.from(await (await fetch(whole.url)).arrayBuffer()));
  for (const [url, status] of [[link, 503], [atNode(await serverLink(idOf('other.png'))), 200], [link, 200]]) {
    assert.equal((await fetch(`${url}&imageMogr2/thumbnail/23x`)).status, status, url);
  }

  await bucket.send(new s3.DeleteObjectCommand({ Bucket: cluster.env, Key: 'dot.png' }));
  assert.equal(await read(whole.url), 404);
});

test('a restore keeps the present host, and a copy has none', async () => {
  const repository = ['--repo', path.join(scratch, 'repository'), '--password-file', write('backup.password', 'long enough')];
  const hostOf = async (env) => JSON.parse(await cluster.cli('policy', 'show', '--env', env, '-o', 'json')).find(({ setting }) => setting === 'files_url').value;
  await cluster.cli('backup', 'create', ...repository);
  await cluster.cli('backup', 'restore', ...repository, '--as', 'copy', '--yes');
  assert.equal(await hostOf('copy'), 'none');
  await cluster.cli('policy', 'set', 'files_url=https://new.example.com');
  await cluster.cli('backup', 'restore', ...repository, '--yes');
  assert.equal(await hostOf(cluster.env), 'https://new.example.com');
});
