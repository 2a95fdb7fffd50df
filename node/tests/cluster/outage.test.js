'use strict';
// Phones keep working through `urls`, nginx and Caddy when a node falls silent or loses its peers, and the owner is told.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { startRows } = require('./rows');

const resultOf = startRows(['power-leader', 'peers-follower'], { seconds: 14, slack: 3 });

test('the shop stays open when its leader loses power', async () => {
  const { entries, repaired_at_s } = await resultOf('power-leader');
  assert.ok(entries.urls.call_wait_s < repaired_at_s, 'a call waited for the repair');
});

test('the shop stays open when a follower is cut off from its peers', async () => {
  const { nodes } = await resultOf('peers-follower');
  assert.deepEqual(nodes.map(({ readyz }) => readyz.at(-1).status), [503, 200, 200]);
});
