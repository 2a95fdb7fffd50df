'use strict';
// Generates data.tar.gz, repository.tar.gz and expected.json. It has the same requirements as ../release-0.2.0/write.js.
//
// The committed files were written by version 0.6.0 (commit 1db054cc), the last one whose `compatibility` selected behavior. They
// stand for data that users already have, so this script refuses to overwrite them.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { until } = require('../../lib/wait');
const client = require('../client');
const { futureClock, pack, storedState } = require('../fixture');
const { KEY } = require('../release-0.2.0/content');
const { backup, bootstrap, enterScratch, execute, rpc, start } = require('../release-0.2.0/operator');
const { createCollection, deploy } = require('../release-0.2.0/write');
const { APP, OUTSIDE_URL, PUSH } = require('../release-0.3.0/content');
const { cloudPay, send, withOutside } = require('../release-0.3.0/outside');
const { additions, inFuture, pay } = require('../release-0.3.0/write');
const { DELETED_ENV, DOCUMENTS, FUNCTIONS, LIVE_ENVS, ORDERED, OVERRIDES, POLICIES } = require('./content');
const { ENTRIES, EVENTS, call, openOrders, refusedEvents, signIn } = require('./requests');

const EXPECTED = path.join(__dirname, 'expected.json');

/** @param {string} env */
async function writeEnvironment(env) {
  const { preset, overrides } = POLICIES[env];
  await rpc('Cluster/CreateEnvironment', { name: env });
  await rpc('Policies/UpdatePolicy', { env, preset, set: Object.entries({ ...OVERRIDES, ...overrides }).map(([name, value]) => ({ name, value })) });
  await createCollection(env, 'orders', DOCUMENTS);
  await execute({ createCollection: { collection: 'tickets' } }, env);
  for (const [name, source] of Object.entries(FUNCTIONS)) await deploy(name, source, name === 'relay' ? { httpPaths: ['/relay'] } : {}, env);
  await rpc('Auth/SetWechat', { env, ...APP, baseUrl: OUTSIDE_URL });
  await rpc('Wechat/SetPayMerchant', { env, ...pay.credentials, baseUrl: OUTSIDE_URL });
  await rpc('MessagePush/SetPushApp', { env, appid: APP.appid, ...PUSH });
  // Creates the signing key on the real clock, so that it is already valid when the test runs.
  await signIn(env);
}

/** Whether a function's log has a call. The command line cannot sign for a node in the future. @param {string} env @param {string} name */
async function isLogged(env, name) {
  const request = Buffer.from(JSON.stringify({ env, name }));
  const envelope = Buffer.alloc(5);
  envelope.writeUInt32BE(request.length, 1);
  const headers = { authorization: `Bearer ${client.apiKey(KEY)}`, 'content-type': 'application/connect+json' };
  const response = await send('/yunbase.v1.Functions/Logs', { method: 'POST', headers, body: Buffer.concat([envelope, request]) });
  return (await response.text()).includes(`"${name}"`);
}

/** Fills the function logs, and places the orders. @param {string} env */
async function writeOrders(env) {
  const user = await signIn(env);
  await call({ env, token: client.apiKey(KEY) }, 'kiosk', { action: 'list' });
  await assert.rejects(call(user, 'kiosk', {}));

  // Workers have the real clock, so the node would refuse the signature of an order that a function places.
  for (const name of ORDERED) {
    const order = { body: 'tea', out_trade_no: `order-${name}`, total_fee: 100, openid: 'o-ann', env_id: env, function_name: name };
    const placed = await cloudPay('unifiedOrder', order, env);
    assert.ok(placed.payment, JSON.stringify(placed));
  }
  assert.equal((await openOrders(env)).length, ORDERED.length);
  // The conversion ignores a call that precedes the first order.
  for (const name of ['byStatus', 'page', 'shop']) await call(user, name, { action: 'list' });
  // Logs are stored in the background, and this call was the last.
  await until(() => isLogged(env, 'shop'));
}

/** The forged events that this release refuses, by function and entry. @param {string} env */
async function refusals(env) {
  const user = await signIn(env);
  /** @type {Record<string, string>} */
  const refused = {};
  for (const name of Object.keys(FUNCTIONS).filter((one) => !['checkout', 'relay'].includes(one))) {
    for (const way of Object.keys(ENTRIES).map((entry) => `${name} ${entry}`)) {
      const events = await refusedEvents(user, way, Object.keys(EVENTS));
      if (events.length > 0) refused[way] = events.join(' ');
    }
  }
  return refused;
}

/** @param {string[]} envs @param {(env: string) => Promise<unknown>} work */
async function byEnvironment(envs, work) {
  /** @type {Record<string, unknown>} */
  const results = {};
  for (const env of envs) results[env] = await work(env);
  return results;
}

async function main() {
  assert.ok(!fs.existsSync(EXPECTED), `${EXPECTED} already exists`);
  enterScratch();
  const envs = Object.keys(POLICIES);
  let server = await bootstrap(KEY, { YUNBASE_GROUPS: '1' });
  await withOutside(() => byEnvironment(envs, writeEnvironment));
  await server.stop();

  server = await start({ ...futureClock(), ...additions.variables });
  const flushed = storedState('data');
  await inFuture(() => byEnvironment(envs, writeOrders));
  await rpc('Deletions/DeleteEnvironment', { name: DELETED_ENV });
  // The orders and the function logs stay in the Raft log, so a conversion finds them only after they are applied.
  await server.kill();
  assert.deepEqual(storedState('data'), flushed);
  pack('data', path.join(__dirname, 'data.tar.gz'));

  server = await start();
  await backup('create', '--all');
  await server.kill();
  pack('repository', path.join(__dirname, 'repository.tar.gz'));

  // This is last, because a forged event that is served would count as a user's call. The relay needs the node on the real clock.
  server = await start({ FAKETIME: '+0' });
  const refused = await withOutside(() => byEnvironment(LIVE_ENVS, refusals));
  await server.kill();
  fs.writeFileSync(EXPECTED, `${JSON.stringify({ refused }, null, 2)}\n`);
}

// An unhandled rejection ends the process, which also kills the node.
main();
