'use strict';
// Purging deleted files returns their space. YUNBASE_TEST_FILE_NODES=3 runs it on three nodes.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { Site, filesIn } = require('../lib/operator');
const { CountingBucket } = require('../backups/counting-bucket');

const MIB = 1 << 20;
const FILES = 12;
const TIMING = { timeoutMs: 120_000, intervalMs: 500 };
const site = new Site(27840, { chunk_audit_interval_s: 1 });
const contents = Array.from({ length: FILES }, () => randomBytes(MIB));
// A third of the files, so that no segment becomes half dead.
const isDeleted = (number) => number % 3 === 0;
const nameOf = (number) => `pictures/${number}.bin`;

const allocated = ({ data }) => filesIn(path.join(data, 'chunks/segments')).reduce((sum, file) => sum + fs.statSync(file).blocks * 512, 0);
const chunks = async () => JSON.parse(await site.cli('status', '-o', 'json')).nodes.map((node) => node.chunks);

before(async () => {
  await (process.env.YUNBASE_TEST_FILE_NODES === '3' ? site.startThree() : site.bootstrap());
  const folder = path.join(scratch, 'pictures');
  fs.mkdirSync(folder);
  contents.forEach((content, number) => fs.writeFileSync(path.join(folder, `${number}.bin`), content));
  await site.cli('storage', 'cp', '-r', folder, ':pictures');
  await site.cli('storage', 'cp', `:${nameOf(0)}`, ':copy.bin');
  await site.cli('storage', 'rm', ...[...contents.keys()].filter(isDeleted).map((number) => `:${nameOf(number)}`));
});

test('a purge needs confirmation, and a dry run changes nothing', async () => {
  const what = `permanently delete 4 deleted files with ${4 * MIB} bytes`;
  assert.deepEqual(await site.value('storage', 'purge', '--dry-run'), { dry_run: true, would: what });
  await site.refuses(['storage', 'purge'], 6, new RegExp(what));
  assert.match((await site.value('storage', 'purge', ':pict', '--dry-run')).would, /delete 0 /);
  assert.equal((await site.value('storage', 'usage')).deleted_files, 4);
});

test('a purge frees the space of deleted files, keeps shared content, and is audited', async () => {
  await retry(() => site.nodes.forEach((node) => assert.ok(allocated(node) >= FILES * MIB)), TIMING);
  assert.deepEqual(await site.value('storage', 'purge', ':pictures', '--yes'), { purged: 4, bytes: 4 * MIB, space: 'freed within about a minute' });
  assert.equal((await site.value('storage', 'usage')).deleted_files, 0);
  await retry(async () => {
    // Three files are freed, less the blocks that hold record headers.
    for (const node of site.nodes) assert.ok(allocated(node) < (FILES - 2.4) * MIB, `${allocated(node)}`);
    const reported = (await chunks()).map((one) => one.stored_bytes);
    site.nodes.forEach((node, at) => assert.ok(Math.abs(reported[at] - allocated(node)) < MIB / 8, `${reported[at]}`));
  }, TIMING);
  assert.ok((await site.download('copy.bin')).equals(contents[0]));
  assert.ok((await site.download(nameOf(1))).equals(contents[1]));
  await site.cli('storage', 'verify', '--deep');
  const entries = (await site.rows('audit', '--env', site.env)).filter(({ action }) => action === 'file.purge');
  assert.deepEqual(entries.map(({ target, detail }) => [target, detail]), [['pictures', `4 files, ${4 * MIB} bytes`]]);
});

test('the replica check does not repeat while nothing happens', async () => {
  // The node has been running for many intervals of one second: the purge alone took 15.
  for (const { audits } of await chunks()) assert.ok(audits <= 2 * site.nodes.length ** 2 + 1, `${audits}`);
});

test('the expiry of anonymous users is off by default and needs at least a day', async () => {
  assert.match(await site.cli('policy', 'show'), /anonymous_idle_days.*unlimited/);
  await site.refuses(['policy', 'set', 'anonymous_idle_days=0'], 2, /at least 1/);
});

test('a backup is complete although a purge frees content that it has yet to read', async (t) => {
  const [shop, bucket, release] = [new Site(27880), new CountingBucket(), new AbortController()];
  Object.assign(shop.variables, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' });
  const [node] = await Promise.all([shop.bootstrap(), once(bucket.server.listen(0, '127.0.0.1'), 'listening')]);
  t.after(() => bucket.server.close().closeAllConnections());
  const repo = ['--repo', `s3://bucket/shop?endpoint=http://127.0.0.1:${bucket.server.address().port}`];
  // A backup reads eight blocks of 4 MiB at once.
  await shop.cli('storage', 'cp', write('video', randomBytes(40 * MIB)), ':video');
  const released = once(release.signal, 'abort');
  const isBlock = ({ key, bytes }) => key.includes('/objects/') && bytes >= MIB;
  bucket.intercept = () => isBlock(bucket.requests.at(-1)) && released;
  const backup = shop.attempt(['backup', 'create', ...repo, '--rate-limit', 'off']);
  await until(() => bucket.requests.some(isBlock));
  await shop.cli('storage', 'cp', write('video', 'the new video'), ':video');
  await shop.cli('storage', 'purge', '--yes');
  await until(() => allocated(node) < 8 * MIB, TIMING);
  release.abort();

  const { status, stderr } = await backup;
  assert.equal(status, 0, stderr);
  assert.deepEqual((await shop.rows('backup', 'list', ...repo)).map((one) => one.damaged_files), [undefined]);
  await shop.cli('backup', 'restore', ...repo, '--as', 'copy', '--yes');
  assert.equal(String(await shop.download('video', 'copy')), 'the new video');
});
