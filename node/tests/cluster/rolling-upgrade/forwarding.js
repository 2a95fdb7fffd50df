'use strict';
// Uses each kind of request that nodes forward to each other: history, undo, management commands, transactions
// and errors. The outcomes must not depend on the releases of the node that gets a request and of the leader that it forwards to.

const assert = require('node:assert/strict');
const { PRELUDE } = require('../../backups/state/shop');
const { retry, until } = require('../../lib/wait');

/** @typedef {import('../../lib/operator').Site} Site */

/** Simultaneous sales of one item, whose transactions conflict and take turns. */
const SALES = 3;
const SELL = `${PRELUDE}exports.main = ({ collection, search }) => search
  ? db.collection(collection).where({ $text: { $search: search } }).update({ data: { isFound: true } }).catch(() => 'failed')
  : db.runTransaction(async (transaction) => {
    const tea = transaction.collection(collection).doc('tea');
    await tea.update({ data: { left: (await tea.get()).data.left - 1 } });
  }, 20);`;

let probes = 0;

/** The requests that one node gets about a new collection. */
class Probe {
  collection = `probe${++probes}`;

  /** @param {Site} site @param {number} node @param {{sub: string, access_token: string}} user */
  constructor(site, node, user) {
    this.site = site;
    this.url = site.urls()[node - 1];
    this.user = user;
    this.key = `${site.secretId}.${site.secretKey}`;
  }

  /** Returns the body of the response, also of an error. @type {(route: string, token: string, body: object, id?: string) => Promise<any>} */
  async post(route, token, body, id) {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json', connection: 'close', ...(id && { 'x-request-id': id }) };
    return (await fetch(this.url + route, { method: 'POST', headers, body: JSON.stringify(body) })).json();
  }

  /** @type {(method: string, body?: object) => Promise<any>} */
  rpc = (method, body) => this.post(`/yunbase.v1.${method}`, this.key, { env: this.site.env, ...body });
  /** @type {(operation: string, members?: object) => Promise<any>} */
  execute = (operation, members) => this.rpc('Data/Execute', { [operation]: { collection: this.collection, ...members } });
  /** @type {(method: string, body?: object) => Promise<any>} */
  history = (method, body) => this.rpc(`History/${method}`, { collection: this.collection, ...body });
  /** @type {(name: string, event?: object, id?: string) => Promise<any>} */
  call = (name, event, id) => this.post(`/v1/functions/${name}`, this.user.access_token, { collection: this.collection, ...event }, id);
  /** @type {(...words: string[]) => Promise<string>} */
  cli = (...words) => this.site.cli(...words, '--target', this.url);

  async assertTransactionsAndUndo() {
    await this.execute('createCollection');
    await this.execute('insert', { documents: [{ _id: 'tea', left: 5, price: 'right' }] });
    await this.execute('update', { filter: {}, update: { $set: { price: 'wrong' } }, multi: true });
    await Promise.all(Array.from({ length: SALES }, () => this.call('sell')));
    const [mistake] = (await this.history('ListOperations', { field: 'price' })).operations;
    assert.equal((await this.history('Undo', { operations: [mistake.id] })).reverted, 1);

    const key = `key:${this.site.secretId}`;
    const authors = [['undo', key], ...Array(SALES).fill(['function:sell', `user:${this.user.sub}`]), [key, ''], [key, '']];
    const { changes } = await this.history('ListDocumentChanges', { document: { _id: 'tea' } });
    assert.deepEqual(changes.map((/** @type {any} */ { origin, onBehalf }) => [origin, onBehalf]), authors);
  }

  async assertManagement() {
    await this.execute('dropCollection');
    await this.cli('db', 'collection', 'restore', this.collection);
    assert.deepEqual(JSON.parse(await this.cli('db', 'find', this.collection)), { _id: 'tea', left: 5 - SALES, price: 'right' });
    // Under load, the replicas of a group may never be at the same position. Those that are must agree.
    await this.cli('cluster', 'digest').catch((/** @type {Error} */ error) => assert.match(error.message, /ended with 8:[^]*different log indexes/));
  }

  /** A client translates an error by its `cause`. */
  async assertCauses() {
    const [{ collection }, { env }] = [this, this.site];
    const answers = [
      (await this.execute('insert', { documents: [{ _id: 'tea' }] })).failure,
      (await this.execute('insert', { collection: 'absent', documents: [{}] })).failure,
      (await this.execute('createCollection')).failure,
      await this.history('ListOperations', { collection: 'absent' }),
    ];
    assert.deepEqual(answers.map(({ cause }) => cause), [
      { kind: 'duplicate_id', parameters: { collection } },
      { kind: 'collection_missing', parameters: { collection: 'absent', env } },
      { kind: 'collection_exists', parameters: { collection, env } },
      { kind: 'history_collection_missing', parameters: { collection: 'absent' } },
    ]);
  }

  /** @param {Probe} reader Of another node, which must name the fixes for the failures that this one has recorded. */
  async assertFixes(reader) {
    const { collection } = this;
    const documentsOf = (/** @type {string} */ name) => `/v1/database/instances/(default)/databases/(default)/collections/${name}/documents`;
    await this.cli('rules', 'set', collection, 'adminonly');
    await retry(async () => assert.equal((await this.post(documentsOf(collection), this.user.access_token, { data: [{}] })).code, 'DATABASE_PERMISSION_DENIED'));
    await this.post(documentsOf(`${collection}-absent`), this.user.access_token, { data: [{}] });
    await this.call('sell', { search: 'tea' }, `${collection}-search`);
    await this.call('paid', {}, `${collection}-forgery`);

    /** @type {(rows: {fix: string, subject: string}[]) => string[]} */
    const fixes = (rows) => [...new Set(rows.filter(({ fix }) => fix).map(({ fix, subject }) => `${fix} ${subject}`))].sort();
    const traced = async (/** @type {string} */ name) => fixes((await reader.rpc('Traces/GetTrace', { requestId: `${collection}-${name}` })).spans);
    await retry(async () => {
      const listed = fixes((await reader.rpc('Traces/ListRefusals')).refusals).filter((row) => row.replace('-absent', '').endsWith(collection));
      assert.deepEqual([listed, await traced('search'), await traced('forgery')], [
        [`change_rules ${collection}`, `create_collection ${collection}-absent`], [`add_index ${collection}`], ['keep_closed paid'],
      ]);
    }, { intervalMs: 300 });
  }
}

/**
 * Makes `leader` lead the group of the cluster and that of the environment, and sends all kinds of requests to the node `entry`.
 * @param {Site} site
 * @param {{sub: string, access_token: string}} user
 * @param {{entry: number, leader: number}} route
 */
async function assertForwarding(site, user, { entry, leader }) {
  const [probe, reader] = [new Probe(site, entry, user), new Probe(site, leader, user)];
  const { environments } = await probe.post('/yunbase.v1.Cluster/ListEnvironments', probe.key, {});
  const { group: own } = environments.find((/** @type {any} */ { name }) => name === site.env);
  for (const group of [0, own]) {
    await until(async () => {
      const present = JSON.parse(await site.cli('status', '-o', 'json')).groups[group].leader;
      // Only the present leader can hand over.
      if (present !== leader) await site.cli('cluster', 'transfer', String(group), String(leader), '--target', site.urls()[present - 1]);
      return present === leader;
    }, { intervalMs: 200 });
  }
  await probe.assertTransactionsAndUndo();
  await probe.assertManagement();
  await probe.assertCauses();
  await probe.assertFixes(reader);
}

module.exports = { SELL, assertForwarding };
