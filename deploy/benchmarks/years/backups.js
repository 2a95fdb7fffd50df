// What backups send to a bucket, what they keep there, and how they share a thin line.
'use strict';

const { once } = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');
const { CountingBucket } = require('../../../node/tests/backups/counting-bucket');
const { Uplink } = require('../../../node/tests/backups/uplink');
const { id, random } = require('../load/shop');
const { fileUrl } = require('../load/users');

/** @typedef {import('./shop').Shop} Shop */

const CHANGED_SHARE = 0.001;
const LINE_BYTES_PER_S = 3e6 / 8;
const [PICTURE_BYTES, VIDEO_BYTES] = [200_000, 40 << 20];
const VIEWS = 15;
const MERGE_SECONDS_MAX = 900;

/** @type {(port: number) => string[]} */
const repository = (port) => ['--repo', `s3://bucket/shop?endpoint=http://127.0.0.1:${port}`];
/** @type {(requests: {bytes: number}[]) => number} */
const uploaded = (requests) => requests.reduce((sum, { bytes }) => sum + bytes, 0);

/**
 * @template T
 * @param {(bucket: CountingBucket, port: number) => Promise<T>} work
 */
async function withBucket(work) {
  const bucket = new CountingBucket();
  await once(bucket.server.listen(0, '127.0.0.1'), 'listening');
  try {
    return await work(bucket, /** @type {import('node:net').AddressInfo} */ (bucket.server.address()).port);
  } finally {
    bucket.server.close().closeAllConnections();
  }
}

/** @param {Shop} shop */
const backup = (shop) => withBucket(async (bucket, port) => {
  const create = () => bucket.during(() => shop.cli('backup', 'create', ...repository(port)));
  await shop.withOrders();
  const first = await create();
  await shop.withPictures();
  const ofPictures = new Set((await create()).filter(({ method, key }) => method === 'PUT' && key.includes('/objects/')).map(({ key }) => key));
  for (let n = 0; n < shop.orders * CHANGED_SHARE; n++) {
    await shop.execute({ update: { collection: 'orders', filter: { _id: id(random(shop.orders)) }, update: { $inc: { amount: 1 } } } });
  }
  const next = await create();
  // A listing has no key.
  const forFiles = next.filter(({ key }) => key === '' || ofPictures.has(key));
  return { first_bytes: uploaded(first), next_bytes: uploaded(next), requests: next.length, file_requests: forFiles.length };
});

/**
 * Loads a picture once a second.
 * @param {string} url
 * @returns {Promise<number[]>} The times, sorted.
 */
async function view(url) {
  const times = await Promise.all(Array.from({ length: VIEWS }, async (_, n) => {
    await sleep(1000 * n);
    const began = performance.now();
    const { byteLength } = await (await fetch(url)).arrayBuffer();
    if (byteLength !== PICTURE_BYTES) throw new Error(`the picture has ${byteLength} bytes instead of ${PICTURE_BYTES}`);
    return performance.now() - began;
  }));
  return times.sort((a, b) => a - b);
}

/** @param {Shop} shop */
const line = (shop) => withBucket(async (_, port) => {
  const uplink = new Uplink(LINE_BYTES_PER_S);
  try {
    const [toBucket, toPhones] = [await uplink.relay(port, 'requests'), await uplink.relay(Number(new URL(shop.url).port), 'responses')];
    await shop.store('picture.jpg', PICTURE_BYTES);
    await shop.store('video.mp4', VIDEO_BYTES);
    const { pathname, search } = new URL(await fileUrl(shop, shop.activeUsers[0], 'picture.jpg'));
    const url = `http://127.0.0.1:${toPhones.port}${pathname}${search}`;
    const idle = await view(url);
    await shop.cli('backup', 'schedule', 'set', ...repository(toBucket.port));
    await sleep(15_000);
    const [bytes, began] = [toBucket.bytes, performance.now()];
    const busy = await view(url);
    const backup_bits_per_s = 8000 * (toBucket.bytes - bytes) / (performance.now() - began);
    await shop.cli('backup', 'schedule', 'remove');
    return { idle_ms: idle[VIEWS >> 1], busy_ms: busy[VIEWS >> 1], slowest_ms: busy[VIEWS - 1], backup_bits_per_s };
  } finally {
    uplink.close();
  }
});

/**
 * Writes once a second until the first merge has replaced its parts.
 * @param {Shop} shop
 */
const segments = (shop) => withBucket(async (bucket, port) => {
  await shop.execute({ createCollection: { collection: 'sales' } });
  await shop.cli('backup', 'schedule', 'set', ...repository(port));
  let [began, parts] = [0, 0];
  for (let second = 0; second < MERGE_SECONDS_MAX; second++) {
    await Promise.all([shop.execute({ insert: { collection: 'sales', documents: [{ second }] } }), sleep(1000)]);
    const kept = bucket.keys(/\/log\//).length;
    if (kept > 0) began ||= performance.now();
    if (kept < parts / 10) {
      await shop.cli('backup', 'schedule', 'remove');
      return { parts, seconds: (performance.now() - began) / 1000 };
    }
    parts = Math.max(parts, kept);
  }
  throw new Error(`${parts} segments were not merged within ${MERGE_SECONDS_MAX} s`);
});

module.exports = { backup, line, segments };
