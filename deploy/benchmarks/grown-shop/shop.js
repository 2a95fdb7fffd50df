// The cluster of a row: its prepared data, its settings, its callers and its indexes.
'use strict';

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { Cluster } = require('../busy-day/sides');
const { OpenShop, signIn, waitFor } = require('../endurance/shop');
const { awaitIdle } = require('../load/cpu');
const { writeBson } = require('../query-benchmark/data');
const { writeApp } = require('./app');
const { Data, INDEXES } = require('./data');
const { offer, progress } = require('./load');

const SIGN_INS_AT_ONCE = 32;
const SETTLE_SECONDS_MAX = 15;
const WARM_UP_SECONDS = 10;

class GrownShop extends OpenShop {
  data = new Data(this.orders);
  /** The orders that are known to be stored. */
  loaded = Number(this.options.loaded);
  /** @type {number[]} */
  ports = this.dev.http.map((/** @type {string} */ url) => Number(new URL(url).port));
  /** @type {import('./app').Caller[]} */
  callers = [];

  async importData() {
    const { data, loaded, options } = this;
    for (const collection of ['users', 'orders', 'receipts']) await this.execute({ createCollection: { collection } });
    if (options.indexes === 'declared') await this.declareIndexes();
    /** @type {(collection: string, count: number, make: (n: number) => object) => Promise<void>} */
    const store = async (collection, count, make) => {
      const file = `${options.work}/${collection}.bson`;
      progress(`writing ${count} ${collection}`);
      writeBson(file, count, make);
      progress('importing them');
      await this.cli('db', 'import', collection, file);
      fs.rmSync(file);
    };
    await store('users', data.usersAt(loaded), (n) => data.user(n));
    await store('orders', loaded, (n) => data.order(n, loaded));
    await awaitIdle(this.pids);
  }

  /** @param {import('../endurance/customers').WeChat} wechat */
  async open(wechat, callers = this.data.callers) {
    progress('deploying the functions');
    await this.configure(wechat);
    if (!this.hasAutomaticIndexes) progress('warning: this build has no automatic indexes');
    writeApp(`${this.options.work}/functions`);
    await this.cli('deploy', `${this.options.work}/functions`);
    progress(`signing ${callers} users in`);
    let next = 0;
    await Promise.all(Array.from({ length: SIGN_INS_AT_ONCE }, async () => {
      for (let position = next++; position < callers; position = next++) {
        const openid = this.data.openid(position);
        this.callers.push({ position, openid, token: await waitFor('a sign-in', () => signIn(this, openid, position)) });
      }
    }));
    wechat.requests.length = 0;
    await this.settle();
  }

  settle() {
    return awaitIdle(this.pids, Math.min(SETTLE_SECONDS_MAX, Number(this.options.seconds)));
  }

  /** @param {number} rate */
  warmUp(rate) {
    return offer(this, { work: 'Warm-up', rate, seconds: Math.min(WARM_UP_SECONDS, Number(this.options.seconds)) });
  }

  /** @returns {Promise<number>} The seconds until all are ready. */
  async declareIndexes() {
    progress('building the four indexes');
    const began = performance.now();
    for (const createIndex of INDEXES) await this.execute({ createIndex });
    for (const collection of ['orders', 'users']) await this.awaitIndexes(collection);
    const seconds = (performance.now() - began) / 1000;
    progress(`built them in ${seconds.toFixed(1)} s`);
    return seconds;
  }

  stop() {
    return new Cluster(this.options, []).stop();
  }
}

/** @param {Record<string, string>} options */
async function start(options) {
  const cluster = new Cluster(options, []);
  await cluster.start();
  await cluster.pids;
  return new GrownShop(options);
}

/**
 * Returns the folder of a stopped cluster with the row's data, and creates it if necessary.
 * @param {Record<string, string>} options
 */
async function prepare(options) {
  const folder = `${options.kept}/${options.nodes}-${options.loaded}-of-${options.orders}-${options.indexes}`;
  if (fs.existsSync(folder)) return folder;
  fs.mkdirSync(options.kept, { recursive: true });
  fs.rmSync(`${folder}.partial`, { recursive: true, force: true });
  const shop = await start({ ...options, dev: `${folder}.partial` });
  await shop.importData();
  await shop.stop();
  fs.renameSync(shop.folder, folder);
  return folder;
}

/**
 * Starts a new copy of the prepared cluster.
 * @param {Record<string, string>} options
 */
async function startCopy(options) {
  const folder = await prepare(options);
  progress('copying the prepared cluster');
  fs.rmSync(options.dev, { recursive: true, force: true });
  execFileSync('cp', ['--archive', folder, options.dev]);
  // Otherwise the node's syncs would wait for the copy to reach the disk.
  execFileSync('find', [options.dev, '-type', 'f', '-exec', 'sync', '{}', '+']);
  // A node that knows of its long shutdown delays all expiry.
  for (let node = 1; node <= Number(options.nodes); node++) fs.rmSync(`${options.dev}/node${node}/data/retention-clock`, { force: true });
  return start(options);
}

exports.GrownShop = GrownShop;
exports.prepare = prepare;
exports.startCopy = startCopy;
