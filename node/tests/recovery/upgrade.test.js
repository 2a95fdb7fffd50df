'use strict';
// Three nodes are upgraded one by one under load. A variable makes the program stand in for the next release.

const assert = require('node:assert/strict');
const { after, before, test } = require('node:test');
const { until } = require('../mini-program/client-phone');
const { Site, stop } = require('./operator');

const NEXT_RELEASE = { YUNBASE_TEST_LEVELS_AHEAD: '1' };
const site = new Site(19850);
const levels = async () => {
  const { level, available_level: available, nodes } = await site.value('cluster', 'upgrade', 'status');
  return [level, available, nodes.map((node) => node.level)];
};

let isLoading = true;
let load;
before(async () => {
  await site.startThree();
  await site.cli('db', 'collection', 'create', 'counters');
  await site.cli('db', 'insert', 'counters', '{"_id": "c", "n": 0}');
  load = (async () => {
    let n = 0;
    for (; isLoading; n++) await site.cli('db', 'update', 'counters', '{"_id": "c"}', '{"$inc": {"n": 1}}');
    return n;
  })();
  // The last test reports a failure.
  load.catch(() => {});
});
after(() => void (isLoading = false));

async function replace(number, release) {
  await until(() => site.cli('cluster', 'can-stop', String(number)).then(() => true));
  await stop(site.nodes[number - 1]);
  await site.refuses(['cluster', 'can-stop', String((number % 3) + 1)], 6, /needs 2 voters for a quorum/);
  await site.restart(site.nodes[number - 1], release);
}

test('an upgrade cannot be finalized before all nodes have it', async () => {
  assert.deepEqual(await levels(), [1, 1, [1, 1, 1]]);
  await replace(1, NEXT_RELEASE);
  await replace(2, NEXT_RELEASE);
  await until(async () => assert.deepEqual(await levels(), [1, 1, [2, 2, 1]]));
  await site.refuses(['cluster', 'upgrade', 'finalize'], 5, /node 3 is unreachable or has not been upgraded/);
});

test('until then a node can go back', async () => {
  await replace(3, NEXT_RELEASE);
  await until(async () => assert.deepEqual(await levels(), [1, 2, [2, 2, 2]]));
  await replace(1);
  await until(async () => assert.deepEqual(await levels(), [1, 1, [1, 2, 2]]));
});

test('afterwards the previous release refuses to start, and no client has seen an error', async () => {
  await replace(1, NEXT_RELEASE);
  await until(async () => assert.deepEqual(await levels(), [1, 2, [2, 2, 2]]));
  assert.equal((await site.value('cluster', 'upgrade', 'finalize')).level, 2);
  await stop(site.nodes[0]);
  assert.match(await site.startRefused(site.nodes[0]), /cluster is at feature level 2, but this release supports levels up to 1/);
  await site.restart(site.nodes[0], NEXT_RELEASE);

  isLoading = false;
  const n = await load;
  assert.deepEqual(await site.documents('counters'), [{ _id: 'c', n }]);
  await site.cli('cluster', 'digest');
});
