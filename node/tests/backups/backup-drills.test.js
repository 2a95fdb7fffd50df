'use strict';
// What a drill downloads, and drills and restores on a small disk. With YUNBASE_TEST_FULL, it also waits
// for the alert, and for the removal of a dead drill's copy.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const path = require('node:path');
const { after, before, describe, it } = require('node:test');
const { scratch, start, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { Site } = require('../lib/operator');
const { CountingBucket } = require('./counting-bucket');
const { MIB, SmallDisk } = require('../cluster/small-disk');

const skip = process.getuid() !== 0 && 'mounting a file system needs root';
const isFull = Boolean(process.env.YUNBASE_TEST_FULL);
/** The target of the drills of `prod`. */
const SCRATCH = 'backup-drill-af7f83c3b4df6b29';
const [FILES, FILE_BYTES] = [64, 64 << 10];
const [site, bucket, disk] = [new Site(26740), new CountingBucket(), new SmallDisk(path.join(scratch, '26740/node1'))];
const backup = (...words) => ['backup', ...words, '--repo', `s3://bucket/shop?endpoint=http://127.0.0.1:${bucket.server.address().port}`];
const isBlock = (key) => Math.abs(bucket.objects.get(key)?.body.length - FILE_BYTES) < 1000;
const isOpen = async (env) => (await site.attempt(['backup', 'cancel', '--env', env, '--dry-run'])).status === 0;

/** Runs a drill, and returns its report and the blocks that it downloaded. */
async function drill(...words) {
  let report;
  const requests = await bucket.during(async () => (report = await site.value(...backup('drill', ...words))));
  return { ...report, read: requests.map(({ key }) => key).filter(isBlock).sort() };
}

/** Holds all downloads of blocks back until `work` has ended, which starts with the first. */
function atFirstBlock(work) {
  let done;
  bucket.intercept = (method, key) => method === 'GET' && isBlock(key) && (done ??= work());
}

/** Keeps this much free, and waits until the node knows. */
async function leave(mib) {
  disk.hold(mib);
  await until(async () => {
    const response = await fetch(`${site.url}/metrics`, { headers: { authorization: `Bearer ${site.metricsToken}` } });
    return Math.abs(/^yunbase_disk_free_bytes (\S+)/m.exec(await response.text())[1] / MIB - disk.freeMib) < 2;
  });
}

// In a suite, so that the disk is unmounted before the scratch folder is removed.
describe('drills', () => {
  before(async () => {
    if (!skip) await disk.mount(1024);
    Object.assign(site.variables, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' });
    await Promise.all([site.bootstrap(), once(bucket.server.listen(0, '127.0.0.1'), 'listening')]);
    for (let number = 0; number < FILES; number++) write(`pictures/${number}.jpg`, randomBytes(FILE_BYTES));
    await site.cli('storage', 'cp', '-r', path.join(scratch, 'pictures'), ':pictures');
    const orders = Array.from({ length: 40 }, (_, _id) => JSON.stringify({ _id, note: 'x'.repeat(200_000) }));
    await site.cli('db', 'import', 'orders', write('orders.jsonl', orders.join('\n')));
    await site.cli(...backup('create'));
  });
  after(async () => {
    bucket.server.close().closeAllConnections();
    await site.nodes[0]?.server.kill();
    if (!skip) await disk.unmount();
  });

  it('a drill downloads a bounded sample that differs each time, and a complete one each file once', async () => {
    const [first, second] = [await drill('--sample-mib', '1'), await drill('--sample-mib', '1')];
    for (const { passed, sampled, content_bytes: compared, listed_bytes: listed, read } of [first, second]) {
      assert.deepEqual([passed, sampled, compared], [true, true, read.length * FILE_BYTES]);
      assert.ok(compared > 0 && compared <= MIB && listed >= FILES * FILE_BYTES - compared, `${compared} and ${listed} bytes`);
    }
    assert.notDeepEqual(first.read, second.read);
    const { sampled, content_bytes: compared, read } = await drill('--complete');
    assert.deepEqual([sampled, compared, read], [false, FILES * FILE_BYTES, bucket.keys(/./).filter(isBlock)]);
  });

  it('a drill finds a missing file outside its sample', async (t) => {
    const key = bucket.keys(/./).find(isBlock);
    const stored = bucket.objects.get(key);
    bucket.objects.delete(key);
    t.after(() => bucket.objects.set(key, stored));
    await site.refuses(backup('drill', '--sample-mib', '0'), 1, /lacks the content of `pictures\/\d+\.jpg`/);
  });

  it('a scheduled drill that is interrupted three times counts as failed, and is not started again', async () => {
    const state = async () => (await site.value('backup', 'schedule', 'show')).environments[0];
    let isHeld = false;
    bucket.intercept = (method, key) => method === 'PUT' && /backup-restore-/.test(key) && new Promise(() => (isHeld = true));
    await site.cli('backup', 'schedule', 'set', '--drill-every', '7d', '--repo', backup().at(-1).replace('shop', 'other'));
    for (let starts = 0; starts < 3; starts++) {
      await until(() => isHeld);
      await site.nodes[0].server.kill();
      isHeld = false;
      await site.restart(site.nodes[0]);
    }
    await until(async () => /interrupted 3 times/.test((await state()).drill_error));
    const { drilled, next_drill: next } = await state();
    assert.deepEqual([Date.parse(next) - Date.parse(drilled), isHeld], [3_600_000, false]);
    bucket.intercept = () => false;
    await site.cli('backup', 'schedule', 'remove');
  });

  it('without room, a restore is refused, and a drill records its error while writes go on', { skip }, async () => {
    await leave(290);
    const refusal = /needs about 1[67] MiB on node 1, which has \d+ MiB of free disk space and must keep 320 MiB .*; delete and purge data, enlarge the disk/;
    await site.refuses(backup('restore', '--as', 'copy', '--yes'), 7, refusal);
    await site.cli(...backup('schedule', 'set'));
    await site.refuses(backup('drill'), 1, refusal);
    assert.match((await site.value('backup', 'schedule', 'show')).environments[0].drill_error, refusal);
    if (isFull) await retry(async () => assert.match(await site.cli('alert', 'firing'), /drill_failed/));
    await site.cli('db', 'insert', 'orders', '{"_id": "new"}');
    await site.cli('backup', 'schedule', 'remove');
  });

  it('when the disk runs low, a drill and a restore stop above the reserve and remove their copies', { skip }, async () => {
    for (const [words, exit, target] of [[['drill'], 1, SCRATCH], [['restore', '--as', 'copy', '--yes'], 7, 'copy']]) {
      await leave(500);
      let wasOpen;
      atFirstBlock(async () => {
        wasOpen = await isOpen(target);
        await leave(290);
      });
      await site.refuses(backup(...words), exit, /was stopped, because node 1 has \d+ MiB of free disk space and must keep 320 MiB/);
      assert.equal(wasOpen, true);
      await until(async () => !(await isOpen(target)));
      await site.cli('db', 'insert', 'orders', JSON.stringify({ _id: target }));
    }
    disk.clear();
  });

  it('the copy of a drill that died with its node is removed', { skip: skip || (!isFull && 'it takes a minute') }, async () => {
    await leave(500);
    const variables = { YUNBASE_ENV: site.env, YUNBASE_TARGET: site.url, YUNBASE_SECRET_ID: site.secretId, YUNBASE_SECRET_KEY: site.secretKey };
    let isHeld = false;
    atFirstBlock(() => new Promise(() => (isHeld = true)));
    const command = start(site.binary, backup('drill'), { ...site.variables, ...variables });
    await until(() => isHeld);
    await Promise.all([command.kill(), site.nodes[0].server.kill()]);
    await site.restart(site.nodes[0]);
    assert.equal(await isOpen(SCRATCH), true);
    await until(async () => !(await isOpen(SCRATCH)));
  });
});
