'use strict';
// A cluster grows from three to six nodes, doubles its groups, balances itself and shrinks again, under load.
// With YUNBASE_TEST_FULL, it starts with 8 groups and 200 environments.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { after, before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { write } = require('../lib/programs');
const { until } = require('../lib/wait');
const { Site, stop } = require('../lib/operator');

const [GROUPS, ENVIRONMENTS, CLIENTS] = process.env.YUNBASE_TEST_FULL ? [8, 200, 16] : [2, 8, 2];
const site = new Site(20100, { groups: GROUPS });
const names = Array.from({ length: ENVIRONMENTS }, (_, n) => `app${n}`);
const content = randomBytes(300000);
const load = { urls: [], clients: [], failures: [], requests: 0, slowestMs: 0 };

async function act(env, action, members) {
  const body = { action: `database.${action}`, env, collectionName: 'counters', access_token: `${site.secretId}.${site.secretKey}`, ...members };
  const [url, began] = [load.urls[load.requests++ % load.urls.length], Date.now()];
  const response = await fetch(`${url}/web`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
  const { code, message, data } = await response.json();
  assert.equal(code, undefined, `${action} in ${env} through ${url}: ${code}: ${message}`);
  load.slowestMs = Math.max(load.slowestMs, Date.now() - began);
  return data;
}

/** Increments a counter in each of its environments and reads it back through another node. It never retries. */
async function client(own) {
  const query = { _id: 'counter' };
  for (let n = 1; !load.isOver; n++) {
    for (const env of own) {
      await act(env, 'updateDocument', { query, data: { $inc: { n: 1 } } });
      assert.equal((await act(env, 'countDocument', { query: { ...query, n } })).total, 1, `${env} is not at ${n}`);
      await sleep(30);
    }
  }
}

/** Waits for `condition`, and fails as soon as a client does. */
async function untilUnderLoad(condition) {
  await until(() => load.failures.length > 0 || condition(), { timeoutMs: 300_000, intervalMs: 1000, failOnError: true, description: String(condition) });
  assert.deepEqual(load.failures, []);
}

async function isBalanced() {
  const { stderr } = await site.attempt(['cluster', 'balance']);
  return stderr.includes('is balanced') && (await site.rows('env', 'moves')).every(({ state }) => state === 'done');
}

async function openGroups(url) {
  const page = await (await fetch(`${url}/metrics`, { headers: { authorization: `Bearer ${site.metricsToken}` } })).text();
  return [...page.matchAll(/^yunbase_group_term\{group="(\d+)"/gm)].map(([, id]) => Number(id)).sort((a, b) => a - b);
}

before(async () => {
  await site.startThree();
  load.urls = site.urls();
  for (const env of names) {
    await site.cli('env', 'create', env);
    await act(env, 'addCollection');
    await act(env, 'addDocument', { data: { _id: 'counter', n: 0 } });
  }
  await site.cli('storage', 'cp', write('file', content), ':file');
  load.clients = Array.from({ length: CLIENTS }, (_, k) =>
    client(names.filter((_, n) => n % CLIENTS === k)).catch((error) => load.failures.push(error.message)));
});

after(() => {
  load.isOver = true;
});

test('bad requests and dry runs change nothing', async () => {
  await site.refuses(['env', 'move', 'prod', '--group', '0'], 4, /group 0 is not one of the data groups/);
  await site.refuses(['env', 'move', '_cluster', '--group', '1'], 4, /does not exist/);
  await site.refuses(['cluster', 'groups', '65'], 2, /between 1 and 64, not 65/);
  assert.match(await site.cli('env', 'move', 'prod', '--group', '2', '--dry-run'), /from group 1 to group 2/);
  await site.cli('cluster', 'groups', '20', '--dry-run');
  assert.deepEqual([(await site.rows('cluster', 'groups')).length, await site.rows('env', 'moves')], [GROUPS, []]);
});

test('an environment moves with its files and dropped collections', async () => {
  await site.cli('db', 'collection', 'create', 'old');
  await site.cli('db', 'insert', 'old', '{"_id": 1}');
  await site.cli('db', 'collection', 'drop', 'old', '--yes');
  assert.equal((await site.value('env', 'move', 'prod', '--group', '2')).state, 'done');
  await site.cli('db', 'collection', 'restore', 'old');
  assert.deepEqual([await site.documents('old'), await site.download('file')], [[{ _id: 1 }], content]);
});

test('the name of a moved environment can be used again after a purge', async () => {
  const { group } = await site.value('env', 'create', 'reused');
  await site.cli('env', 'move', 'reused', '--group', String((group % GROUPS) + 1));
  await site.cli('env', 'delete', 'reused', '--yes');
  await site.cli('env', 'purge', 'reused', '--yes');
  await site.cli('env', 'create', 'reused');
  await site.cli('db', 'collection', 'create', 'fresh', '--env', 'reused');
  assert.deepEqual(await site.documents('fresh', 'reused'), []);
});

test('the cluster grows and balances itself', async (t) => {
  await site.grow(3);
  load.urls = site.urls();
  assert.equal((await site.value('cluster', 'groups', String(2 * GROUPS))).created, GROUPS);
  assert.ok((await site.rows('cluster', 'balance')).some(({ move, to }) => move === 'environment' && to > GROUPS));
  await site.cli('cluster', 'balance', 'on');
  await untilUnderLoad(isBalanced);
  await site.cli('cluster', 'balance', 'off');
  const groups = await site.rows('cluster', 'groups');
  const counts = groups.map(({ environments }) => environments);
  assert.ok(Math.min(...counts) >= Math.floor(ENVIRONMENTS / GROUPS / 3), `${counts}`);
  const heldBy = (rows, k) => rows.filter(({ nodes }) => nodes.includes(k + 1)).map(({ group }) => group);
  const held = load.urls.map((_, k) => heldBy(groups, k));
  assert.ok(held.every(({ length }) => Math.abs(length - GROUPS) <= GROUPS / 2), JSON.stringify(held));
  for (const [k, url] of load.urls.entries()) {
    await untilUnderLoad(async () => `${await openGroups(url)}` === `${[0, ...heldBy(await site.rows('cluster', 'groups'), k)]}`);
  }
  t.diagnostic(`environments per group: ${counts}; replicas per node: ${held.map(({ length }) => length)}`);
});

test('it shrinks again, and no request has failed', async (t) => {
  await site.cli('cluster', 'groups', String(GROUPS));
  await site.cli('cluster', 'balance', 'on');
  await untilUnderLoad(isBalanced);
  assert.ok((await site.rows('env', 'list')).every(({ group }) => group <= GROUPS));
  for (const id of [6, 5, 4]) {
    load.urls.pop();
    await site.cli('cluster', 'remove', String(id));
  }
  await untilUnderLoad(isBalanced);
  load.isOver = true;
  await Promise.all(load.clients);
  assert.deepEqual([load.failures, await site.download('file')], [[], content]);
  const pausedMs = Math.max(...(await site.rows('env', 'moves')).map((move) => move.paused_ms));
  t.diagnostic(`${load.requests} requests, the slowest ${load.slowestMs} ms; longest pause of the last 100 moves: ${pausedMs} ms`);
});

test('a survivor recovers an environment in an added group', async () => {
  await site.cli('cluster', 'balance', 'off');
  await site.cli('cluster', 'groups', String(2 * GROUPS));
  await site.cli('env', 'move', 'prod', '--group', String(2 * GROUPS));
  await site.cli('cluster', 'digest');
  for (const node of site.nodes.slice(0, 3)) await stop(node);
  await site.cli('cluster', 'recover', '--data-dir', site.nodes[0].data, '--yes');
  await site.restart(site.nodes[0]);
  assert.deepEqual(await site.documents('old'), [{ _id: 1 }]);
});
