'use strict';
// Backups to a bucket behind an uplink of 3 Mbit/s.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const { after, before, test } = require('node:test');
const { write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { Site } = require('../lib/operator');
const { CountingBucket } = require('./counting-bucket');
const { Uplink } = require('./uplink');

const LINE = 375_000;
const [site, spare, bucket, uplink] = [new Site(26700), new Site(26720), new CountingBucket(), new Uplink(LINE)];
const [video, clip] = [randomBytes(6 << 20), randomBytes(1 << 20)];
const repo = (port, name) => ['--repo', `s3://bucket/${name}?endpoint=http://127.0.0.1:${port}`];
/** The operator's commands reach the bucket directly. */
const direct = (name = 'shop') => repo(bucket.server.address().port, name);
let relay;

before(async () => {
  for (const { variables } of [site, spare]) Object.assign(variables, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' });
  await Promise.all([site.bootstrap(), spare.bootstrap(), once(bucket.server.listen(0, '127.0.0.1'), 'listening')]);
  relay = await uplink.relay(bucket.server.address().port, 'requests');
  await site.cli('db', 'collection', 'create', 'orders');
  await site.cli('storage', 'cp', write('clip', 'the earlier clip'), ':clip');
  // The schedule copies files concurrently, and would defer this one if it reached the video first.
  await site.cli('backup', 'create', ...direct());
  await site.cli('storage', 'cp', write('video', video), ':video');
});
after(() => {
  uplink.close();
  bucket.server.close().closeAllConnections();
});

test('orders are stored ahead of the files of the first backup and of a new file, at less than a third of the line', async () => {
  const set = await site.value('backup', 'schedule', 'set', ...repo(relay.port, 'shop'));
  assert.equal(set.rate_limit, 'auto');
  await until(async () => (await site.value('backup', 'schedule', 'show')).environments[0].pending_bytes >= 4 << 20);
  assert.equal((await site.value('storage', 'purge', '--yes')).space, 'freed when the continuous backup has caught up');
  const [bytes, began] = [relay.bytes, performance.now()];
  await site.cli('storage', 'cp', write('clip', clip), ':clip');
  await site.cli('db', 'insert', 'orders', '{"_id": "new"}');
  const at = new Date().toISOString();
  await retry(() => site.cli('backup', 'restore', ...direct(), '--at', at, '--dry-run'));
  await until(() => relay.bytes - bytes > 300_000);
  const share = (relay.bytes - bytes) / LINE / (performance.now() - began) * 1000;
  assert.ok(share < 1 / 3, `the backup took ${share} of the line`);
  assert.deepEqual(bucket.keys(/probe/), []);
  // From here on, no large block arrives.
  bucket.intercept = () => bucket.requests.at(-1).bytes >= 1 << 20 && new Promise(() => {});
});

test('a restore names the files that have not arrived, and keeps their earlier versions', async () => {
  const { status, stderr } = await spare.attempt(['backup', 'restore', ...direct(), '--yes']);
  assert.equal(status, 1, stderr);
  assert.match(stderr, /warning: up to 3 blocks of files have not reached the repository/);
  assert.match(stderr, /complete, except that the content of file `clip` had not reached .* file `video` had not reached/);
  assert.deepEqual(await spare.ids('orders'), ['new']);
  assert.deepEqual((await spare.rows('storage', 'ls')).map(({ path }) => path), ['clip']);
  assert.equal(String(await spare.download('clip')), 'the earlier clip');
  await site.refuses(['backup', 'verify', ...direct()], 1, /./);
});

test('the cluster that has those files keeps them in a restore', async () => {
  await site.cli('backup', 'restore', ...direct(), '--as', 'copy', '--yes');
  assert.ok((await site.download('video', 'copy')).equals(video));
  assert.ok((await site.download('clip', 'copy')).equals(clip));
});

test('the upload goes on after a crash, and stores each object once', async () => {
  await site.cli('backup', 'schedule', 'set', ...repo(relay.port, 'shop'), '--rate-limit', 'off');
  await site.nodes[0].server.kill();
  const stored = new Set(bucket.keys(/\/objects\//));
  [uplink.bytesPerSecond, bucket.intercept] = [Infinity, undefined];
  const requests = await bucket.during(async () => {
    await site.restart(site.nodes[0]);
    await until(() => bucket.keys(/\/pending\//).length === 0);
  });
  const puts = requests.filter(({ method, key }) => method === 'PUT' && key.includes('/objects/')).map(({ key }) => key);
  assert.deepEqual(puts, [...new Set(puts)].filter((key) => !stored.has(key)));
  await site.cli('backup', 'schedule', 'remove');
  await spare.cli('backup', 'restore', ...direct(), '--as', 'whole', '--yes');
  assert.ok((await spare.download('video', 'whole')).equals(video));
  assert.ok((await spare.download('clip', 'whole')).equals(clip));
});

test('a set rate holds for a manual backup, and wrong settings are refused', async () => {
  const times = [];
  bucket.intercept = (method, key) => void (method === 'PUT' && key.startsWith('manual/environments/') && times.push(performance.now()));
  await site.cli('backup', 'create', ...direct('manual'), '--rate-limit', '30mbit');
  const bytes = video.length + clip.length;
  assert.ok(times.at(-1) - times[0] > 0.9 * 1000 * bytes * 8 / 30e6, 'it was faster than its limit');
  const set = ['backup', 'schedule', 'set', ...direct('manual')];
  await site.refuses([...set, '--rate-limit', '5'], 2, /use auto, off, or a rate of at least 100kbit/);
  await site.refuses([...set, '--full-at', '03:00'], 2, /with its zone/);
  await site.refuses([...set, '--full-at', '03:00+08:00', '--every', '6h'], 2, /at least 1d/);
  const { rate_limit: rate, full_at: at } = await site.value(...set, '--rate-limit', '1.5mbit', '--full-at', '03:00+08:00');
  assert.deepEqual([rate, at], ['1.5mbit', '03:00+08:00']);
});
