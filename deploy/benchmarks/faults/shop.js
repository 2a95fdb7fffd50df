// A shop on three hosts with the policy of a new project, a stand-in for WeChat and a receiver of alerts.
'use strict';

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const net = require('node:net');
const { pipeline } = require('node:stream');
const { json } = require('node:stream/consumers');
const { retry } = require('../../../node/tests/lib/wait');
const { startStandIn } = require('../../../node/tests/wechat/stand-in');
const { applyPolicy } = require('../policy');
const { Host, compileShim } = require('./host');
const { BRIDGE } = require('./network');

const ENV = 'prod';
const APPID = 'wx0000000000000001';
/** The default of 30 s is longer than a fault lasts. */
const ALERT_DELAY_S = 3;
const RECOVERY = { timeoutMs: 90_000, intervalMs: 700 };

/**
 * A function that stores an order under its request id, as docs/guides/functions.md recommends, waits as for WeChat Pay, and confirms it.
 * @param {boolean} addsPlainly Whether it first stores a copy with a plain `add`, which makes it unsafe to repeat.
 */
const orderFunction = (addsPlainly) => `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const db = cloud.database();
exports.main = async ({ batch, number, workMs }, context) => {
  const order = { batch, number, createdAt: db.serverDate() };
  const { OPENID: openid } = cloud.getWXContext();
  const key = { _id: openid + '-' + context.request_id };
  const { _id } = ${addsPlainly ? "await db.collection('plain').add({ data: order })" : 'key'};
  try {
    await db.collection('keyed').add({ data: { ...key, ...order } });
  } catch (error) {
    if ((await db.collection('keyed').where(key).count()).total === 0) throw error;
  }
  await new Promise((resolve) => setTimeout(resolve, workMs));
  await db.collection('${addsPlainly ? 'plain' : 'keyed'}').doc(_id).update({ data: { isConfirmed: true } });
  return { number, openid };
};
`;
const ORDER_FUNCTION = orderFunction(true);
const FUNCTIONS = { order: { source: ORDER_FUNCTION, config: {} }, repeatable: { source: orderFunction(false), config: { repeatable: true } } };

/** @param {net.Server} server */
async function listen(server) {
  await once(server.listen(0, BRIDGE), 'listening');
  return `http://${BRIDGE}:${/** @type {net.AddressInfo} */ (server.address()).port}`;
}

class Shop {
  /** @type {{id: string, status: string, kind: string, node: number | null, summary: string, receivedAt: number}[]} */
  alerts = [];
  secretId = `AKID${randomBytes(16).toString('hex')}`;
  secret = randomBytes(16).toString('hex');

  /**
   * @param {import('./network').Network} network
   * @param {string} work
   */
  constructor(network, work) {
    this.network = network;
    this.folder = fs.mkdtempSync(`${work}/shop-`);
    const credentials = { YUNBASE_ENV: ENV, YUNBASE_SECRET_ID: this.secretId, YUNBASE_SECRET_KEY: this.secret };
    this.hosts = network.namespaces.map((namespace, at) => new Host(at + 1, this.folder, namespace, credentials));
  }

  async open() {
    await compileShim(this.folder);
    fs.writeFileSync(`${this.folder}/secret`, this.secret, { mode: 0o600 });
    await this.#startNodes();
    await Promise.all([this.#deploy(), this.#connectWeChat(), this.#receiveAlerts()]);
  }

  async #startNodes() {
    const [first, ...others] = this.hosts;
    const common = {
      YUNBASE_FUNCTIONS_RUNTIME: process.env.YUNBASE_FUNCTIONS_RUNTIME,
      YUNBASE_MASTER_KEY_FILE: `${this.folder}/secret`,
      YUNBASE_TOTAL_MEMORY_MIB: '1536',
      YUNBASE_TRUSTED_PROXIES: BRIDGE,
      YUNBASE_ALERT_DELAY_S: String(ALERT_DELAY_S),
    };
    first.settings = {
      ...common,
      YUNBASE_BOOTSTRAP: 'true',
      YUNBASE_BOOTSTRAP_ENV: ENV,
      YUNBASE_BOOTSTRAP_SECRET_ID: this.secretId,
      YUNBASE_BOOTSTRAP_SECRET_KEY: this.secret,
    };
    await first.start();
    const token = await retry(() => first.cli('cluster', 'token', '--expires', '1h'));
    for (const host of others) {
      host.settings = { ...common, YUNBASE_JOIN: `${first.address}:7601`, YUNBASE_JOIN_TOKEN: token.trim() };
      await host.start();
    }
  }

  async #deploy() {
    const [[first], folder] = [this.hosts, `${this.folder}/functions`];
    await applyPolicy((...words) => first.cli(...words), { preset: 'production' });
    await Promise.all(['items', 'plain', 'keyed'].map(async (collection) => {
      await first.cli('db', 'collection', 'create', collection);
      await first.cli('rules', 'set', collection, 'readonly');
    }));
    await first.cli('db', 'index', 'create', 'keyed', 'batch');
    await first.cli('db', 'insert', 'items', '{"_id": "tea"}');
    for (const [name, { source, config }] of Object.entries(FUNCTIONS)) {
      fs.mkdirSync(`${folder}/${name}`, { recursive: true });
      fs.writeFileSync(`${folder}/${name}/index.js`, source);
      fs.writeFileSync(`${folder}/${name}/config.json`, JSON.stringify({ timeout: 20, ...config }));
    }
    await first.cli('deploy', folder);
  }

  async #connectWeChat() {
    // The stand-in listens on loopback, which the hosts do not share.
    const { url } = await startStandIn({ apps: { [APPID]: this.secret } });
    const relay = net.createServer((socket) => pipeline(socket, net.connect(Number(new URL(url).port), '127.0.0.1'), socket, () => {}));
    await this.hosts[0].cli('wechat', 'set', APPID, '--secret-file', `${this.folder}/secret`, '--base-url', await listen(relay));
  }

  async #receiveAlerts() {
    const receiver = http.createServer(async (request, response) => {
      /** @type {any} A fault can cut a message off. */
      const message = await json(request).catch(() => ({ alerts: [] }));
      for (const alert of message.alerts) {
        if (!this.alerts.some(({ id, status }) => id === alert.id && status === alert.status)) this.alerts.push({ ...alert, receivedAt: Date.now() });
      }
      response.end();
    });
    await this.hosts[0].cli('alert', 'set', 'owner', '--url', await listen(receiver));
  }

  /** Waits until all nodes serve, vote and lead, and returns the groups. */
  healthy() {
    return retry(async () => {
      for (const { url } of this.hosts) assert.ok((await fetch(`${url}/readyz`, { signal: AbortSignal.timeout(5000) })).ok, `${url} is not ready`);
      const { status, stdout, stderr } = await this.hosts[0].attempt('status', '--check', '-o', 'json');
      /** @type {{sentence: string, groups: {leader: number, replicas: {voter: boolean}[]}[]}} */
      const { sentence, groups } = stdout ? JSON.parse(stdout) : { sentence: stderr };
      assert.equal(status, 0, sentence);
      assert.ok(groups.every(({ replicas }) => replicas.filter(({ voter }) => voter).length === 3), 'a group lacks voters');
      assert.ok(this.hosts.every(({ id }) => groups.some(({ leader }) => leader === id)), 'a node leads no group');
      return groups;
    }, RECOVERY);
  }

  /** Waits until no alert of a node is firing, because it would hide that of the next fault. */
  quiet() {
    return retry(async () => assert.deepEqual((await this.hosts[0].rows('alert', 'firing')).filter(({ node }) => node), []), RECOVERY);
  }

  /** The app's group, and its hosts with the leader first. The leader of group 0 is next, as the follower whose loss matters more. */
  async roles() {
    const [[{ group }], groups] = await Promise.all([this.hosts[0].rows('env', 'list'), this.healthy()]);
    const ids = new Set([groups[group].leader, groups[0].leader, ...this.hosts.map(({ id }) => id)]);
    return { group, hosts: [...ids].map((id) => this.hosts[id - 1]) };
  }

  async close() {
    await Promise.all(this.hosts.map((host) => host.remove()));
    await this.network.heal();
  }
}

exports.APPID = APPID;
exports.ENV = ENV;
exports.ORDER_FUNCTION = ORDER_FUNCTION;
exports.Shop = Shop;
