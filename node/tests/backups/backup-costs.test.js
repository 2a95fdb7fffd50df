'use strict';
// What backups cost in bytes, requests and objects when little has changed, and that they restore exactly all the same.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { until } = require('../lib/wait');
const { Site } = require('../lib/operator');
const { CountingBucket } = require('./counting-bucket');

const [site, bucket] = [new Site(27600), new CountingBucket()];
const BUCKET_PORT = 27640;
const [ORDERS, FILES] = [8000, 500];
const backup = (...words) => ['backup', ...words, '--repo', `s3://shop/backups?endpoint=http://127.0.0.1:${BUCKET_PORT}`];
const create = () => bucket.during(() => site.cli(...backup('create')));
const uploaded = (requests) => requests.reduce((sum, { bytes }) => sum + bytes, 0);
const intact = async () => (await site.rows(...backup('verify'))).map((row) => row.intact);
/** Changes 0.1% of the orders, evenly spread, so that nearly every page has one. */
const change = (day) => {
  const ids = Array.from({ length: ORDERS / 1000 }, (_, n) => `o${n * 1000 + 100 * day}`);
  return site.cli('db', 'update', 'orders', JSON.stringify({ _id: { $in: ids } }), JSON.stringify({ $set: { day } }), '--many');
};

before(async () => {
  Object.assign(site.variables, { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'test' });
  await Promise.all([site.bootstrap(), once(bucket.server.listen(BUCKET_PORT, '127.0.0.1'), 'listening')]);
  const order = (_, n) => JSON.stringify({ _id: `o${n}`, _openid: `o-buyer-${n}-x`, note: randomBytes(100).toString('hex'), lines: 'tea '.repeat(115) });
  await site.cli('db', 'import', 'orders', write('orders.jsonl', Array.from({ length: ORDERS }, order).join('\n')));
});
after(() => bucket.server.close().closeAllConnections());

let firstBytes;
test('after 0.1% of the documents changed, a backup uploads under 5%, and needs no earlier one', async () => {
  const first = await create();
  firstBytes = uploaded(first);
  const objects = bucket.keys(/\/objects\//).length;
  for (const day of [1, 2]) {
    await change(day);
    const next = await create();
    assert.ok(uploaded(next) <= firstBytes * 0.05, `${uploaded(next)} of ${firstBytes} bytes`);
    assert.ok(next.length <= 2 * first.length, `${next.length} requests after ${first.length}`);
    assert.ok(bucket.keys(/\/objects\//).length <= (day + 1) * objects);
  }
  for (const { id } of (await site.rows(...backup('list'))).slice(0, 2)) await site.cli(...backup('delete', id, '--yes'));
  const { passed, compared_with_live: isLive } = await site.value(...backup('drill'));
  assert.deepEqual([passed, isLive], [true, true]);
});

test("once the earlier backups are gone, no object is left that had an erased user's order", async () => {
  await site.cli('db', 'insert', 'orders', '{"_id": "o4000a", "_openid": "o-buyer-4000-x"}');
  await site.cli('db', 'delete', 'orders', '{"_id": "o4000"}');
  assert.ok(uploaded(await create()) <= firstBytes * 0.05);
  const large = () => bucket.keys(/\/objects\//).filter((key) => bucket.objects.get(key).body.length > 5000);
  const pages = large();
  await site.cli('user', 'erase', 'o-buyer-4000-x', '--yes');
  await create();
  for (const { id } of (await site.rows(...backup('list'))).slice(0, -1)) await site.cli(...backup('delete', id, '--yes'));
  assert.deepEqual([pages.filter((key) => !bucket.objects.has(key)).length, large().length], [1, pages.length]);
  assert.deepEqual(await intact(), [true]);
});

test('500 unchanged files cost at most one request, and one that the repository lost is stored again', async () => {
  for (let n = 0; n < FILES; n++) write(`pictures/${n}`, randomBytes(300));
  await site.cli('env', 'create', 'album');
  const album = () => bucket.during(() => site.cli(...backup('create', '--env', 'album')));
  await site.cli('storage', 'cp', write('cover', 'cover'), ':cover', '--env', 'album');
  await album();
  const without = await album();
  await site.cli('storage', 'cp', '--recursive', path.join(scratch, 'pictures'), ':pictures/', '--env', 'album');
  await album();
  const unchanged = await album();
  // The head of each earlier backup is read too.
  const counted = (requests) => requests.filter(({ key }) => !key.endsWith('/head')).length;
  assert.ok(counted(unchanged) - counted(without) <= FILES / 500, `${counted(unchanged)} requests after ${counted(without)}`);

  const [lost, emptied] = bucket.keys(/album\/objects\//).filter((key) => Math.abs(bucket.objects.get(key).body.length - 360) < 15);
  bucket.objects.delete(lost);
  bucket.objects.get(emptied).body = Buffer.alloc(0);
  await album();
  for (const key of [lost, emptied]) assert.ok(bucket.objects.get(key).body.length > 300);
});

test('segments are merged beside a running restore, and every moment stays as it was', async (t) => {
  await site.cli('env', 'create', 'till');
  const till = (...words) => site.cli(...words, '--env', 'till');
  await till('db', 'collection', 'create', 'sales');
  await till(...backup('schedule', 'set', '--every', '1m'));
  await until(async () => bucket.keys(/till\/backups\/.*\/head$/).length > 0);
  const [sales, moments] = [[], []];
  const segmentsPut = () => bucket.requests.filter(({ method, key }) => method === 'PUT' && /till\/.*\/log\/.*-data/.test(key)).length;
  async function sell() {
    const stored = segmentsPut();
    sales.push(`s${String(sales.length).padStart(2, '0')}`);
    await till('db', 'insert', 'sales', JSON.stringify({ _id: sales.at(-1) }));
    moments.push(new Date().toISOString());
    await until(() => segmentsPut() > stored && bucket.requests.findLast(({ method }) => method === 'PUT').key.endsWith('/head'));
  }
  for (let n = 0; n < 4; n++) await sell();

  let [isLocked, held, release] = [false];
  const released = new Promise((resolve) => (release = resolve));
  t.after(() => release());
  bucket.intercept = (method, key) => {
    isLocked ||= method === 'PUT' && key.includes('/locks/backup-restore-');
    if (!isLocked || held || method !== 'GET' || !key.includes('/log/')) return undefined;
    held = key;
    return released;
  };
  const restoring = till(...backup('restore', '--at', moments[2], '--as', 'during', '--yes'));
  await Promise.race([restoring, until(() => Boolean(held))]);
  // With a full backup every minute, seven segments are merged.
  while (sales.length < 7) await sell();
  await until(() => bucket.keys(/merged_data/).length > 0 && (held.includes('merged') || !bucket.objects.has(held)));
  release();
  await restoring;
  assert.deepEqual(await site.ids('sales', 'during'), sales.slice(0, 3));
  await till(...backup('restore', '--at', moments[4], '--as', 'after', '--yes'));
  assert.deepEqual(await site.ids('sales', 'after'), sales.slice(0, 5));
  await till(...backup('verify'));
});
