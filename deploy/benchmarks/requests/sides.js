// Gives each system the same users and orders: a running cluster, and `../shop/server.js` on a running MongoDB.
'use strict';

const { execFile } = require('node:child_process');
const fs = require('node:fs');
const { promisify } = require('node:util');
const { startStandIn } = require('../../../node/tests/wechat/stand-in');
const { APP, signIn, waitFor } = require('../endurance/shop');
const { loadMongoDb, loadYunbase } = require('../load/shop');
const { signInUsers } = require('../load/users');
const { applyPolicy } = require('../policy');
const { BSON, MongoClient } = require('../query-benchmark/driver');
const { Yunbase } = require('../query-benchmark/yunbase');
const { issueToken } = require('../shop/token');

/**
 * @typedef {object} Side
 * @property {number[]} ports
 * @property {number[]} pids
 * @property {string} env
 * @property {import('../load/shop').User[]} users
 * @property {(collection: string, value: string | number) => Promise<number>} sum Adds up an expression over all documents.
 * @property {{version: string, settings: string}} [build]
 */

/** @param {string | number} value */
const summing = (value) => [{ $group: { _id: null, sum: { $sum: value } } }];

/**
 * Sets the policy that this release's own `init` writes.
 * @param {string} program
 * @param {string} project A new folder.
 * @param {(...words: string[]) => Promise<string>} cli
 */
async function applyPolicyOfInit(program, project, cli) {
  await promisify(execFile)(program, ['init', project]);
  const { preset, policy } = JSON.parse(fs.readFileSync(`${project}/yunbase.json`, 'utf8'));
  return applyPolicy(cli, { preset, ...policy });
}

/**
 * @param {{program: string, folder: string, pids: string}} cluster
 * @param {string[]} openids
 * @param {string} orders A BSON file.
 * @returns {Promise<Side>}
 */
async function openCluster({ program, folder, pids }, openids, orders) {
  const api = Object.assign(new Yunbase(folder), { pids: pids.split(' ').map(Number) });
  /** @param {string[]} words */
  const cli = async (...words) => (await promisify(execFile)(program, [...words, '--target', folder])).stdout;
  for (const url of api.dev.http) await waitFor(`the node at ${url}`, async () => (await fetch(`${url}/readyz`)).ok);
  const settings = (await applyPolicyOfInit(program, `${folder}/project`, cli)).join(' ');

  const wechat = await startStandIn({ apps: { [APP.appid]: APP.secret } });
  fs.writeFileSync(`${folder}/secret`, APP.secret);
  await cli('auth', 'wechat', 'set', APP.appid, '--secret-file', `${folder}/secret`, '--base-url', wechat.url);
  const users = await signInUsers(api, openids.length, async (node, n) =>
    ({ openid: openids[n], token: await waitFor('a sign-in', () => signIn(node, openids[n], n)) }));
  wechat.close();

  await api.execute({ createCollection: { collection: 'payments' } });
  await cli('deploy', `${__dirname}/../shop/functions`);
  await loadYunbase(api, program, orders);
  await cli('rules', 'set', 'orders', 'private');
  return {
    ports: api.dev.http.map((/** @type {string} */ url) => Number(new URL(url).port)),
    pids: api.pids,
    env: api.dev.env,
    users,
    build: { version: (await promisify(execFile)(program, ['--version'])).stdout.trim(), settings },
    async sum(collection, value) {
      const { found } = await new Yunbase(folder).execute({ aggregate: { collection, pipeline: summing(value) } });
      return BSON.EJSON.deserialize(found.documents ?? [])[0]?.sum ?? 0;
    },
  };
}

/**
 * @param {Record<string, string>} options
 * @param {string[]} openids
 * @param {string} orders A BSON file.
 * @param {string} env Unused by the peer, but part of the requests.
 * @returns {Promise<Side>}
 */
async function openPeer(options, openids, orders, env) {
  await loadMongoDb(options, orders);
  return {
    ports: [Number(options['peer-port'])],
    pids: options['peer-pids'].split(' ').map(Number),
    env,
    users: openids.map((openid) => ({ openid, token: issueToken(options['peer-key'], openid) })),
    async sum(collection, value) {
      const client = new MongoClient(options.uri);
      const rows = await client.db('shop').collection(collection).aggregate(summing(value)).toArray().finally(() => client.close());
      return rows[0]?.sum ?? 0;
    },
  };
}

module.exports = { openCluster, openPeer };
