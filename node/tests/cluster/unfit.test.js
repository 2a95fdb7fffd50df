'use strict';
// A node that still answers, but has a fault of its network, disk, clock or runtime. Each row must meet the targets of
// docs/reference/benchmarks.md: no late failure, no long wait, no lost, repeated or misdated order, and a failing `status --check` on every node.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { startRows } = require('./rows');

const SHARED = ['syncs-all', 'runtime-all', 'ahead-all'];
const resultOf = startRows(['peers-follower', 'port-leader', 'syncs-leader', 'runtime-follower', 'behind-follower', 'ahead-leader', ...SHARED], { seconds: 24, slack: 2 });

const readiness = ({ nodes }) => nodes.map(({ readyz }) => readyz.at(-1).status);
const figures = ({ entries }, name) => Object.values(entries).map((entry) => entry[name]);

function assertNamed({ nodes, alerts }, fault) {
  for (const { check } of nodes) {
    assert.match(check.text, new RegExp(`node ${nodes[0].id}`));
    assert.match(check.text, fault);
  }
  assert.deepEqual([...new Set(alerts.filter(({ kind }) => kind === 'node_unfit').map(({ node }) => node))], [nodes[0].id]);
}

test('calls and watches leave a node that is cut off from its peers', async () => {
  const result = await resultOf('peers-follower');
  assert.deepEqual(readiness(result), [503, 200, 200]);
  for (const wait of figures(result, 'watch_wait_s')) assert.ok(wait < 20, `a watch waited ${wait} s`);
});

test('a leader that no peer can dial hands over', async () => {
  assert.deepEqual(readiness(await resultOf('port-leader')), [503, 200, 200]);
});

test('a hung disk is reported, and `can-stop` refuses to stop another node', async () => {
  const result = await resultOf('syncs-leader');
  assert.deepEqual(readiness(result), [503, 200, 200]);
  assertNamed(result, /disk/);
  assert.deepEqual(result.nodes.map(({ can_stop }) => can_stop.status), [6, 6, 6]);
});

test('a node without the runtime is reported, and forwards its calls', async () => {
  const result = await resultOf('runtime-follower');
  assert.deepEqual(readiness(result), [200, 200, 200]);
  assertNamed(result, /runtime|functions/);
  assert.deepEqual(figures(result, 'failed'), [0, 0, 0]);
});

for (const row of ['behind-follower', 'ahead-leader']) {
  test(`a node with a wrong clock is reported, and stops dating orders: ${row}`, async () => {
    const result = await resultOf(row);
    assert.deepEqual(readiness(result), [503, 200, 200]);
    assertNamed(result, /clock/);
    assert.deepEqual(figures(result, 'misdated_late'), [0, 0, 0]);
  });
}

for (const row of SHARED) {
  test(`a fault of all nodes takes none out of service: ${row}`, async () => {
    assert.deepEqual(readiness(await resultOf(row)), [200, 200, 200]);
  });
}
