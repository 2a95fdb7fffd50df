'use strict';
// What the owner sees of a node's disk and traffic, the limits on the results of calls, and the room checks of imports and index builds.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { retry } = require('../lib/wait');
const { Site, filesIn, stop } = require('../lib/operator');

const MIB = 1 << 20;
const site = new Site(27400);
const rows = (count) => Array.from({ length: count }, (_, n) => `${JSON.stringify({ _id: n, n, text: randomBytes(500).toString('hex') })}\n`).join('');
const space = async () => JSON.parse(await site.cli('status', '-o', 'json')).nodes[0].space;

/** Writes a small document, and prints and returns text that compresses only to half. */
const LIST = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const text = (bytes) => require('crypto').randomBytes(bytes / 2).toString('hex');
exports.main = async ({ returns, prints = 0 }) => {
  await cloud.database().collection('visits').add({ data: {} });
  for (let printed = 0; printed < prints; printed += 1000) console.log(text(1000));
  return { text: text(returns) };
};`;
const inShop = (...words) => site.cli(...words, '--env', 'shop');
const post = (route, body, headers) => fetch(site.url + route, { method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', connection: 'close', ...headers } }).then((response) => response.json());
const list = (key, event, { token = `${site.secretId}.${site.secretKey}`, attempt, env = 'shop' } = {}) =>
  post(`/v1/functions/list?env=${env}`, event, { authorization: `Bearer ${token}`, 'idempotency-key': key, ...(attempt && { 'x-yunbase-attempt': attempt }) });

/** Restarts the node with a reserve of this many times the free space. */
async function restartWithReserve(factor) {
  const [node] = site.nodes;
  await stop(node);
  const { bavail, bsize } = fs.statfsSync(node.data);
  await site.restart(node, { YUNBASE_DISK_RESERVE_MIB: String(Math.round((bavail * bsize * factor) / MIB)) });
  await retry(async () => assert.ok((await space()).disks[0].parts.documents > 0));
}

before(async () => {
  await site.bootstrap();
  await site.cli('db', 'import', 'orders', write('orders.jsonl', rows(1000)));
  await site.cli('db', 'import', 'carts', write('carts.jsonl', rows(300)));
  await site.cli('db', 'collection', 'drop', 'carts', '--yes');
  await site.cli('storage', 'cp', write('kept.bin', randomBytes(2 * MIB)), ':kept.bin');
  await site.cli('storage', 'cp', write('deleted.bin', randomBytes(MIB)), ':deleted.bin');
  await site.cli('storage', 'rm', ':deleted.bin');
});

test('status shows what takes the disk', async () => {
  await retry(async () => {
    const { disks: [disk], environments, collections } = await space();
    assert.deepEqual([disk.name, disk.reserve_bytes, disk.days_left], ['data_dir', 256 * MIB, null]);
    assert.equal(disk.parts.deleted_files, MIB);
    assert.ok(disk.parts.files >= 2 * MIB && disk.parts.raft_log > MIB && disk.parts.other_programs > 0);
    assert.deepEqual(environments.map(({ env, file_bytes }) => [env, file_bytes]), [['prod', 3 * MIB]]);
    assert.deepEqual(collections.slice(0, 2).map(({ name, dropped }) => [name, dropped]), [['orders', false], ['carts', true]]);
    assert.ok(disk.parts.dropped_collections > 0 && disk.parts.dropped_collections <= collections[1].bytes);
  });
  assert.match(await site.cli('status'), /data_dir .* unknown\n[^]*deleted files +1\.00 MiB[^]*largest collections: prod\/orders .* prod\/carts \(dropped\)/);
});

test('sent bytes are counted by kind', async () => {
  const sent = (await space()).sent_bytes;
  await site.download('kept.bin');
  await site.documents('orders');
  const now = (await space()).sent_bytes;
  assert.deepEqual(['files', 'database', 'sites'].map((kind) => Math.round((now[kind] - sent[kind]) / MIB)), [2, 1, 0]);
  const metrics = await fetch(`${site.url}/metrics`, { headers: { authorization: `Bearer ${site.metricsToken}` } });
  assert.ok((await metrics.text()).includes(`yunbase_sent_bytes_total{kind="files"} ${now.files}\n`));
});

test('on a slow line, results and logs stay out of the uploads that orders wait for, and no call runs again after a restore', async () => {
  const repository = path.join(scratch, 'repository');
  const backup = (...words) => inShop('backup', ...words, '--repo', repository);
  const sizes = (folder) => filesIn(repository).filter((file) => file.includes(`/${folder}/`)).map((file) => fs.statSync(file).size);
  const bytesIn = (folder) => sizes(folder).reduce((sum, size) => sum + size, 0);
  await site.cli('env', 'create', 'shop');
  await inShop('db', 'collection', 'create', 'visits');
  write('functions/list/index.js', LIST);
  write('functions/list/config.json', '{"timeout": 60}');
  await inShop('deploy', path.join(scratch, 'functions'));
  await list('early', { returns: 100_000 }, { attempt: 1 });
  await backup('schedule', 'set', '--rate-limit', '140kbit');
  await retry(async () => assert.equal(filesIn(repository).filter((file) => file.endsWith('/head')).length, 1));
  assert.ok(bytesIn('objects') < 20_000, `${bytesIn('objects')} bytes`);

  const explicit = await list('explicit', { returns: 20_000 });
  assert.equal(explicit.text.length, 20_000);
  const keys = Array.from({ length: 20 }, () => randomBytes(16).toString('hex'));
  for (const [n, key] of keys.entries()) await list(key, { returns: 12_000, prints: n < 2 ? 10_000 : 0 }, { attempt: 1 + (n % 2) });
  const endedAt = Date.now();
  await retry(async () => assert.ok(Date.parse(JSON.parse(await backup('list')).until) > endedAt && bytesIn('output') > 20_000));
  assert.ok(bytesIn('log') / keys.length < 300, `${bytesIn('log') / keys.length} bytes a call`);
  assert.ok(bytesIn('output') < 25_000, `${bytesIn('output')} bytes`);
  await site.cli('backup', 'schedule', 'remove');

  assert.equal(JSON.parse(await backup('drill')).compared_with_live, true);
  await backup('restore', '--as', 'copy', '--yes');
  assert.deepEqual(await list('explicit', {}, { env: 'copy' }), explicit);
  for (const key of ['early', keys[0], keys[1]]) assert.equal((await list(key, {}, { env: 'copy', attempt: 3 })).code, 'FUNCTION_CONFLICT');
  assert.equal((await site.ids('visits', 'copy')).length, keys.length + 2);
});

test("a user's stored results end at her quota, and those of her explicit keys stay", async () => {
  await inShop('policy', 'set', 'user.bytes_per_day=5MiB', 'sign_in.anonymous=true', 'invoke.list=true');
  const { access_token: token } = await post('/auth/v1/signin/anonymously?client_id=shop', {});
  const [event, answers] = [{ returns: 500_000 }, []];
  for (let n = 0; n < 15; n++) answers.push(await list(`key-${n}`, event, { token }));
  assert.deepEqual(answers.map(({ code }) => code), [...Array(11), ...Array(4).fill('EXCEED_REQUEST_LIMIT')]);
  assert.match(answers.at(-1).message, /user\.bytes_per_day/);
  assert.ok((await list('key-0', event, { token })).text === answers[0].text);
  for (let n = 0; n < 11; n++) assert.equal((await list(`numbered-${n}`, event, { token, attempt: 1 })).text.length, 500_000);
  for (const [n, code] of [[9, undefined], [10, 'FUNCTION_CONFLICT']]) assert.equal((await list(`numbered-${n}`, event, { token, attempt: 2 })).code, code);

  await inShop('policy', 'set', 'env.result_bytes=1MiB');
  await retry(async () => assert.match((await list(`key-${Date.now()}`, { returns: 2 })).message, /env\.result_bytes/));
});

test('an import that does not fit is refused before it creates anything', async () => {
  const file = write('huge.jsonl', '');
  const { blocks, bsize } = fs.statfsSync(file);
  fs.truncateSync(file, blocks * bsize);
  await site.refuses(['db', 'import', 'huge', file], 7, /the import needs about \d+ MiB, but node 1 has \d+ MiB of free disk space and must keep 320 MiB; delete/);
  await site.refuses(['db', 'count', 'huge'], 4, /does not exist/);
});

test('just above the reserve, writes work, but imports and index builds are refused', async () => {
  const hourly = Array.from({ length: 25 }, (_, hour) => hour * MIB);
  fs.writeFileSync(path.join(site.nodes[0].data, 'disk-history'), JSON.stringify({ data_dir: hourly }));
  await restartWithReserve(0.89);
  await site.cli('db', 'insert', 'orders', '{"n": -1}');
  await site.refuses(['db', 'index', 'create', 'orders', 'n'], 7, /the index build needs about 1 MiB, but node 1 has/);
  await site.refuses(['db', 'import', 'more', write('more.jsonl', rows(1)), '--no-room-check'], 7, /the import was stopped/);
  await retry(async () => {
    const [disk] = (await space()).disks;
    assert.deepEqual([disk.state, disk.growth_bytes_per_day], ['nearly_full', 24 * MIB]);
    // The free space is newer than the forecast, and other programs use the same disk.
    assert.ok(Math.abs(disk.days_left / ((disk.free_bytes - disk.reserve_bytes) / (24 * MIB)) - 1) < 0.3);
  });
  assert.deepEqual(await site.findings(/^disk_/), ['disk_nearly_full']);
});

test('status and doctor name a full disk', async () => {
  await restartWithReserve(1.5);
  const { status, stdout } = await site.attempt(['status', '--check']);
  assert.equal(status, 1);
  assert.match(stdout, /^degraded: the disk is full on node 1[^]*data_dir +full/);
  assert.match((await site.attempt(['doctor'])).stdout, /"disk_full","node":1,.*the disk of data_dir is full, so new data is refused: \d+ MiB are free.*other programs: \d+ MiB/);
});
