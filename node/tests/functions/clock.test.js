'use strict';
// A node that starts once with its clock 30 days ahead: nothing is purged, and its timers resume by themselves.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const { before, test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { succeed, write } = require('../lib/programs');
const { retry } = require('../lib/wait');

const PORT = 23600;
const DAY_MS = 86_400_000;
const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`);
const tick = { source: 'exports.main = async ({ Time }) => console.log(Time)', triggers: [{ name: 'often', type: 'timer', config: '* * * * * * *' }] };

const json = async (...words) => JSON.parse(await cluster.cli(...words, '-o', 'json'));

async function restart(variables) {
  const [node] = cluster.nodes;
  node.server.child.kill();
  await once(node.server.child, 'exit');
  await cluster.restart(node, variables);
}

before(async () => {
  await cluster.bootstrap();
  await cluster.deploy({ tick });
  await cluster.cli('db', 'collection', 'create', 'orders');
  await cluster.cli('db', 'insert', 'orders', '{"n": 1}');
  await cluster.cli('db', 'collection', 'drop', 'orders', '--yes');
  await cluster.cli('storage', 'cp', write('note.txt', 'kept'), ':note.txt');
  await cluster.cli('storage', 'rm', ':note.txt');
  await cluster.cli('env', 'create', 'old');
  await cluster.cli('env', 'delete', 'old', '--yes');

  const library = (await succeed('faketime', ['-m', '-f', '+0', 'printenv', 'LD_PRELOAD'])).trim();
  const ahead = { LD_PRELOAD: library, FAKETIME: '+30d', DONT_FAKE_MONOTONIC: '1' };
  await restart(ahead);
  cluster.variables = ahead;
  // Purges are tried every second, so several runs of the timer are time enough.
  const month = Date.now() + 30 * DAY_MS;
  await retry(async () => {
    const times = (await cluster.cli('fn', 'logs', 'tick', '--limit', '5')).match(/\d{4}-\d\d-\d\dT[\d:]+Z/g) ?? [];
    assert.ok(times.some((time) => Date.parse(time) > month + 3000));
  });
  cluster.variables = {};
  await restart();
});

test('a dropped collection, a deleted file and a deleted environment are still there', async () => {
  await cluster.cli('db', 'collection', 'restore', 'orders');
  assert.deepEqual((await json('db', 'find', 'orders')).map(({ n }) => n), [1]);
  assert.match(await cluster.cli('storage', 'ls', '--deleted'), /note\.txt/);
  await cluster.cli('env', 'restore', 'old');
});

test('the timer runs again at the corrected time, without a deploy', async () => {
  const corrected = Date.now();
  await retry(async () => {
    const times = (await cluster.cli('fn', 'logs', 'tick', '--limit', '1000', '-o', 'json')).match(/\d{4}-\d\d-\d\dT[\d:]+Z/g) ?? [];
    assert.ok(times.map(Date.parse).some((time) => time > corrected && time < corrected + DAY_MS));
  });
  assert.equal((await json('fn', 'list'))[0].version, 1);
});
