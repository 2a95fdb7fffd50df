// The shop of `years` with stock and a merchant account: how it is set up, and how its books are read.
'use strict';

const { execFile } = require('node:child_process');
const { createHash } = require('node:crypto');
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const { applyPolicy } = require('../policy');
const { BSON } = require('../query-benchmark/driver');
const { Shop } = require('../years/shop');

const APP = { appid: 'wx0000000000000001', secret: 'benchmark' };
const STOCK = Object.fromEntries(Array.from({ length: 20 }, (_, n) => [`item${n}`, 1_000_000]));
/** Sorts after the hexadecimal ids of the imported orders. */
const ORDER_PREFIX = 'order-';
const ACCOUNTS_PER_BUYER = 5;
const SIGN_INS_AT_ONCE = 64;
const PATIENCE_MS = 180_000;
/** The lock of a killed node expires after ten minutes. */
const LOCK_WAIT_MS = 660_000;

/** @param {Buffer} content */
const hash = (content) => createHash('sha256').update(content).digest('hex');

/**
 * Repeats a check until it returns something true, and returns that.
 * @param {string} what
 * @param {() => Promise<any>} check
 */
async function waitFor(what, check, patienceMs = PATIENCE_MS) {
  let reason = '';
  for (const deadline = performance.now() + patienceMs; performance.now() < deadline; await sleep(1000)) {
    const result = await check().catch((error) => void (reason = `: ${error.message}`));
    if (result) return result;
  }
  throw new Error(`waited ${patienceMs / 1000} s for ${what}${reason}`);
}

/**
 * @param {import('../query-benchmark/yunbase').Yunbase} node
 * @param {string} openid
 * @param {number} n Chooses the address. New users are limited by address, so they arrive from many, as through a proxy.
 * @returns {Promise<string>} The access token.
 */
async function signIn(node, openid, n) {
  /** @type {(route: string, body: object) => Promise<any>} */
  const post = (route, body) => node.request(`/auth/v1/${route}?client_id=${node.dev.env}`, '', body, { 'x-forwarded-for': `198.18.${n % 16}.${1 + n % 251}` });
  const { provider_token } = await post('provider/token', { provider_id: APP.appid, provider_code: openid, provider_params: { provider_code_type: 'open_id', appid: APP.appid } });
  return (await post('signin/with/provider', { provider_token })).access_token;
}

class OpenShop extends Shop {
  isIndexed = false;
  /** Releases before 0.5.0 have none. `configure` finds out. */
  hasAutomaticIndexes = false;

  /** @param {number} n */
  owner(n) {
    // WeChat's openids begin with this letter.
    return `o${super.owner(n).slice(1)}`;
  }

  /** @type {(...words: string[]) => Promise<any[]>} */
  rows = async (...words) => (await this.cli(...words, '-o', 'jsonl')).split('\n').filter(Boolean).map((line) => JSON.parse(line));

  /** @type {(collection: string, filter?: object) => Promise<any[]>} */
  find = (collection, filter = {}) => this.rows('db', 'export', collection, '--filter', JSON.stringify(filter));

  /** @returns {{pid: number, peer: string, dir: string}[]} A restart changes the process id. */
  nodes() {
    return JSON.parse(fs.readFileSync(`${this.folder}/dev.json`, 'utf8')).nodes;
  }

  /** @returns {Promise<{collection: string, name: string, state: string}[]>} */
  async automaticIndexes() {
    /** @type {{name: string, automaticIndexes?: {name: string, state: string}[]}[]} */
    const collections = BSON.EJSON.deserialize((await this.execute({ listCollections: {} })).described.documents);
    return collections.flatMap(({ name, automaticIndexes = [] }) => automaticIndexes.map((index) => ({ ...index, collection: name })));
  }

  /** Asks one node for the position of the node that leads the environment's group. */
  async leader(asked = 0) {
    const env = { ...process.env, YUNBASE_TARGET: this.dev.http[asked], YUNBASE_SECRET_ID: this.dev.secretId, YUNBASE_SECRET_KEY: this.dev.secretKey };
    /** @param {string[]} words */
    const ask = async (...words) => JSON.parse((await promisify(execFile)(this.options.yunbase, [...words, '-o', 'json'], { env })).stdout);
    const { peer } = await waitFor('a leader', async () => {
      const [[{ group }], { groups, nodes }] = await Promise.all([ask('env', 'list'), ask('status')]);
      return nodes.find((/** @type {{id: number}} */ { id }) => id === groups[group].leader);
    });
    return this.nodes().findIndex((node) => node.peer === peer);
  }

  /** @type {(name: string, content: string) => string[]} Passes a secret in a file. */
  #file = (name, content) => {
    fs.writeFileSync(`${this.options.work}/${name}`, content);
    return [`--${name}-file`, `${this.options.work}/${name}`];
  };

  /** @param {string} url */
  #useWeChat(url) {
    return this.cli('auth', 'wechat', 'set', APP.appid, ...this.#file('secret', APP.secret), '--base-url', url);
  }

  /** @param {import('./customers').WeChat} wechat */
  async fill({ url, requests }) {
    console.error(`loading ${this.orders} orders`);
    await this.withOrders();
    console.error(`loading ${this.pictures} pictures`);
    await this.withPictures();
    const accounts = ACCOUNTS_PER_BUYER * this.users;
    console.error(`signing ${accounts} users in`);
    await this.#useWeChat(url);
    let next = 0;
    await Promise.all(Array.from({ length: SIGN_INS_AT_ONCE }, async () => {
      for (let n = next++; n < accounts; n = next++) {
        await waitFor('a sign-in', () => signIn(this, n < this.users ? this.owner(n) : `o-visitor-${n}`, n));
        requests.length = 0;
      }
    }));
  }

  /** @param {import('./customers').WeChat} wechat */
  async configure({ url, pay: { credentials } }) {
    const file = this.#file;
    await applyPolicy((...words) => this.cli(...words), { preset: 'production', 'callers.paid': '@wechat' });
    this.hasAutomaticIndexes = (await this.cli('policy', 'show')).includes('auto_indexes');
    await this.#useWeChat(url);
    await this.cli('auth', 'wechat', 'pay', 'set', credentials.mchId, '--certificate-serial', credentials.certificateSerial, '--public-key-id', credentials.publicKeyId,
      ...file('private-key', credentials.privateKey), ...file('api-v3-key', credentials.apiV3Key), ...file('public-key', credentials.publicKey));
  }

  /** @param {import('./customers').WeChat} wechat */
  async open(wechat) {
    await this.configure(wechat);
    if (!this.hasAutomaticIndexes) await this.indexOrders();
    for (const collection of ['items', 'receipts', 'ticks', 'payments']) await this.cli('db', 'collection', 'create', collection);
    // The function `wait` fills this collection, which is not part of the books.
    await this.cli('db', 'index', 'create', 'payments', 'at', '--ttl', '30');
    await this.cli('db', 'insert', 'items', JSON.stringify(Object.entries(STOCK).map(([_id, stock]) => ({ _id, stock }))));
    await this.cli('rules', 'set', 'items', 'readonly');
    await this.cli('deploy', `${this.options.work}/functions`);
  }

  /** @param {string[]} words */
  backup(...words) {
    return this.backupUntil(undefined, words);
  }

  /**
   * Runs `yunbase backup`, and repeats it after a conflict, as when a prune has locked the repository.
   * @param {AbortSignal | undefined} signal
   * @param {string[]} words
   */
  async backupUntil(signal, words) {
    for (const deadline = performance.now() + LOCK_WAIT_MS; ; await sleep(5000)) {
      try {
        return await this.cliUntil(signal, ['backup', ...words]);
      } catch (/** @type {any} */ error) {
        if (error.code !== 5 || performance.now() > deadline) throw error;
      }
    }
  }

  /** Waits until the continuous backup has the present. */
  async archived() {
    const now = Date.now();
    await waitFor('the backup', async () => {
      const [{ until, error, pending_bytes }] = (await this.rows('backup', 'schedule', 'show'))[0].environments;
      if (error) throw new Error(error);
      return Date.parse(until) > now && pending_bytes === 0;
    }, 10 * PATIENCE_MS);
  }

  /** @returns {Promise<import('./balance').Books>} */
  async books() {
    const folder = fs.mkdtempSync(`${this.options.work}/kept-`);
    await this.cli('storage', 'sync', ':kept/', folder);
    const [{ count }] = (await this.rows('db', 'collection', 'list')).filter(({ name }) => name === 'orders');
    const orders = await this.find('orders', { _id: { $gte: ORDER_PREFIX } });
    return {
      imported: count - orders.length,
      items: await this.find('items'),
      orders,
      receipts: await this.find('receipts'),
      files: Object.fromEntries(fs.readdirSync(folder).map((name) => [name, hash(fs.readFileSync(`${folder}/${name}`))])),
    };
  }
}

exports.APP = APP;
exports.ORDER_PREFIX = ORDER_PREFIX;
exports.OpenShop = OpenShop;
exports.STOCK = STOCK;
exports.hash = hash;
exports.signIn = signIn;
exports.waitFor = waitFor;
