'use strict';
// Automatic indexes with invented queries, and builds that meet a nearly full disk, a move, a restore or a leader's death.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { launch, registerMiniProgram } = require('../lib/clients');
const { scratch } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { stop } = require('../lib/operator');
const { IndexingSite } = require('./indexing');

const ORDERS = 60_000;
const UPDATE = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
exports.main = ({ filter }) => cloud.database().collection('goods').where(filter).update({ data: { seen: true } });`;

const site = new IndexingSite(28650, { groups: 2 });
site.variables.YUNBASE_BACKUP_REPO = path.join(scratch, 'repository');
const stateOf = async (field) => (await site.indexOn('orders', field))?.state;

/** Returns as soon as a node has started to build the index on `field`. */
async function startBuild(field) {
  const hasStarted = () => site.nodes.some(({ server }) => server.log.includes(`auto_${field}_1`));
  const queries = until(async () => hasStarted() || !(await site.query('orders', { [field]: 7 })));
  await Promise.race([queries, until(hasStarted, { intervalMs: 2 })]);
}

/** Asserts that the index on `field` is used, and has every order. */
async function assertComplete(field, env = site.env) {
  const count = (filter) => site.cli('db', 'count', 'orders', JSON.stringify({ [field]: filter }), '--env', env);
  const uses = async () => (await site.automatic('orders', env)).find(({ name }) => name === `auto_${field}_1`).usedCount;
  const earlier = await uses();
  const step = ORDERS / 10;
  for (let from = 0; from < ORDERS; from += step) assert.match(await count({ $gte: from, $lt: from + step }), new RegExp(`\\b${step}\\b`));
  assert.ok(await uses() > earlier);
}

async function finishes(field) {
  await until(async () => await stateOf(field) === 'ready', { intervalMs: 250, timeoutMs: 120_000 });
  await assertComplete(field);
}

before(async () => {
  await site.bootstrap();
  await site.cli('policy', 'set', 'invoke.update=true');
  await Promise.all([site.fill('orders', ORDERS), site.fill('goods', 1200), registerMiniProgram(site)]);
});

test('on a nearly full disk, a build waits and no other starts', async () => {
  const [node] = site.nodes;
  await startBuild('a');
  await node.server.kill();
  // Writes still work with this reserve, but builds have no room.
  const { bavail, bsize } = fs.statfsSync(node.data);
  await site.restart(node, { YUNBASE_DISK_RESERVE_MIB: String(Math.round((bavail * bsize * 0.89) / 2 ** 20)) });
  await until(async () => await site.query('goods', { a: 7 }) && node.server.log.includes('an automatic index was not built'));
  await sleep(1000);
  const waiting = await site.indexOn('orders', 'a');
  assert.equal(waiting.state, 'building');
  await site.cli('db', 'insert', 'goods', '{}');
  await sleep(3000);
  assert.deepEqual(await site.indexOn('orders', 'a'), waiting);
  assert.deepEqual(await site.automatic('goods'), []);
  await stop(node);
  await site.restart(node);
  await finishes('a');
});

test('a build continues in another group', async () => {
  for (const [field, group] of [['b', '2'], ['c', '1']]) {
    await startBuild(field);
    await site.cli('env', 'move', site.env, '--group', group);
    await finishes(field);
  }
});

test('a restore finishes a build that only the continuous backup has', async () => {
  for (const field of 'abc') await site.cli('db', 'index', 'drop', 'orders', `auto_${field}_1`);
  await site.cli('backup', 'schedule', 'set');
  await site.archived();
  await startBuild('d');
  const at = new Date().toISOString();
  await retry(() => site.cli('backup', 'restore', '--at', at, '--dry-run'), { intervalMs: 250 });
  await site.cli('backup', 'schedule', 'remove');
  for (const [env, ...words] of [['copy', '--as', 'copy'], [site.env, '--collection', 'orders']]) {
    await site.cli('backup', 'restore', '--at', at, ...words, '--yes');
    await assertComplete('d', env);
    assert.equal((await site.value('db', 'collection', 'stats', 'orders', '--env', env)).declinedIndexes.length, 3);
  }
});

test('a build survives the death of its leader', async () => {
  await site.grow();
  const leader = await site.leader();
  site.url = site.urls().find((url) => !url.endsWith(`:${leader.http}`));
  await startBuild('e');
  await leader.server.kill();
  await finishes('e');
  await site.restart(leader);
  site.url = `http://127.0.0.1:${leader.http}`;
  await finishes('e');
});

test('a user who invents 1,000 queries gets two indexes, and the app still gets its own', async () => {
  await site.cli('rules', 'set', 'goods', 'readonly');
  await site.deploy({ update: { source: UPDATE } });
  // A follower forwards the updates, with their user.
  const leader = await site.leader();
  site.url = site.urls().find((url) => !url.endsWith(`:${leader.http}`));
  const [inventor, ...customers] = Array.from({ length: 4 }, () => launch(site).wx.cloud);
  const find = (cloud, filter) => cloud.database().collection('goods').where(filter).get();
  const update = (cloud, filter) => cloud.callFunction({ name: 'update', data: { filter } });
  for (let n = 0; n < 1000; n++) {
    // On three nodes, two scans are enough for an index.
    await Promise.all([1, 2].map((value) => retry(() => (n % 20 ? find : update)(inventor, { [`invented${n}`]: value }))));
  }
  await site.cause('goods', 'g', () => Promise.all(customers.map((cloud) => update(cloud, { g: 7 }))));
  await until(async () => {
    await Promise.all(customers.map((cloud) => update(cloud, { g: 7 })));
    return !(await site.indexOn('goods', 'g')).requester;
  });
  const invented = (await site.automatic('goods')).filter(({ name }) => name.includes('invented'));
  assert.deepEqual(invented.map(({ requester }) => Boolean(requester)), [true, true]);
  const { events } = await site.rpc('Insight/Events');
  assert.equal(events.filter(({ detail }) => detail?.includes('invented')).length, 2);
  for (const url of site.urls()) {
    const { queries } = await site.rpc('QueryAdvice/ListAdvisedQueries', { env: site.env, limit: 200 }, url);
    assert.ok(queries.some(({ suggestedIndexes }) => suggestedIndexes[0]?.keys.includes('invented')));
  }
});
