'use strict';
// One server grows to three. It works alone until three nodes can vote, and can be lost once `status` is healthy.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { write } = require('../lib/programs');
const { retry } = require('../lib/wait');
const { Site } = require('../lib/operator');

const [s3, site] = [new Site(25300), new Site(25320, { groups: 2 })];
const repo = ['--repo', 's3://prod/backups?endpoint=http://127.0.0.1:25312'];
const files = new Map();
const through = (id) => ['--target', site.urls()[id - 1]];

/** The distinct sets of voters among the groups. */
async function voters() {
  const { groups } = JSON.parse(await site.cli('status', '-o', 'json'));
  return [...new Set(groups.map(({ replicas }) => replicas.filter(({ voter }) => voter).map(({ node }) => node).join()))];
}

async function assertServes(name, id = 1) {
  files.set(name, randomBytes(300_000));
  await site.cli('db', 'insert', 'orders', JSON.stringify({ _id: name }), ...through(id));
  await site.cli('storage', 'cp', write(name, files.get(name)), `:${name}`, ...through(id));
  assert.ok(files.get(name).equals(await site.download(name)));
  assert.equal((await fetch(`${site.urls()[id - 1]}/readyz`)).status, 200);
}

before(async () => {
  await Promise.all([s3.bootstrap(), site.bootstrap()]);
  Object.assign(site.variables, { AWS_ACCESS_KEY_ID: s3.secretId, AWS_SECRET_ACCESS_KEY: s3.secretKey });
  await site.cli('db', 'collection', 'create', 'orders');
  await site.cli('backup', 'schedule', 'set', '--all', ...repo);
  await assertServes('alone');
});

test('the second node gets every copy and no vote, also in new groups', async () => {
  await site.join();
  await assertServes('through-second', 2);
  await site.cli('cluster', 'groups', '6');
  await retry(() => site.cli('status', '--check'));
  await site.cli('storage', 'verify');
  await retry(() => site.cli('cluster', 'digest'));
  assert.deepEqual(await voters(), ['1']);
});

test('the first node works, restarts and removes the second while that is silent or off', async () => {
  const [first, second] = site.nodes;
  second.server.child.kill('SIGSTOP');
  await assertServes('silent');
  await site.deploy({ hello: { source: 'exports.main = () => "hello";' } });
  assert.match(await site.cli('fn', 'invoke', 'hello'), /hello/);
  // Long enough for a verdict on the fitness of both.
  await sleep(4000);
  await assertServes('long-silent');
  await Promise.all([first.server.kill(), second.server.kill()]);
  await site.restart(first);
  await assertServes('off');
  await site.cli('cluster', 'remove', '2');
  await retry(() => site.cli('status', '--check'));
});

test('a third node gets no vote while the second is dead', async () => {
  await (await site.join()).server.kill();
  const third = await site.join();
  await assertServes('through-third', 4);
  assert.deepEqual(await voters(), ['1']);
  await third.server.kill();
  await assertServes('both-off');
  for (const node of site.nodes.slice(2)) await site.restart(node);
  await retry(async () => assert.deepEqual(await voters(), ['1,3,4']));
});

test('once the cluster is healthy, files, functions and backups survive the first server', async () => {
  await retry(() => site.cli('status', '--check'));
  await site.nodes[0].server.kill();
  site.variables.YUNBASE_TARGET = site.urls()[2];
  await retry(() => site.cli('db', 'count', 'orders'));
  for (const [name, content] of files) assert.ok(content.equals(await site.download(name)), name);
  assert.match(await site.cli('fn', 'invoke', 'hello'), /hello/);
  await assertServes('survivors', 3);
  await site.archived(...repo);
  await site.cli('backup', 'restore', ...repo, '--as', 'copy', '--yes');
  assert.deepEqual(await site.ids('orders', 'copy'), [...files.keys()].sort());
});

test('after the removal of a dead node, both others still store each write', async () => {
  await site.cli('cluster', 'remove', '1');
  assert.deepEqual(await voters(), ['3,4']);
  await assertServes('two-voters', 3);
  await site.cli('storage', 'verify');
});
