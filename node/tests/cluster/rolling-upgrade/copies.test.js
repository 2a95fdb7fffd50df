'use strict';
// A copy of a node is started while it or its original runs the previous release, which YUNBASE_PREVIOUS_BIN names.

const assert = require('node:assert/strict');
const path = require('node:path');
const { before, test } = require('node:test');
const { BINARY } = require('../../lib/processes');
const { retry } = require('../../lib/wait');
const { Site, stop } = require('../../lib/operator');
const { assertRefused, pauseAndCopy, startElsewhere } = require('../copies');

const PREVIOUS = path.resolve(process.env.YUNBASE_PREVIOUS_BIN || assert.fail('set YUNBASE_PREVIOUS_BIN to the result of deploy/lib/previous-release'));
const site = new Site(26400);
site.binary = PREVIOUS;

const healthy = () => retry(async () => JSON.parse(await site.cli('status', '--check', '-o', 'json')));

async function assertAddress(asked, id, { peer }) {
  const { stdout } = await site.attempt(['status', '-o', 'json'], { YUNBASE_TARGET: `http://127.0.0.1:${asked.http}` });
  assert.equal(JSON.parse(stdout).nodes[id - 1].peer, `127.0.0.1:${peer}`);
}

before(async () => {
  await site.startThree();
  await site.cli('db', 'collection', 'create', 'notes');
});

test('a copy does not replace an original of the previous release', async () => {
  const original = site.nodes[1];
  const data = await pauseAndCopy(original);
  original.server.child.kill('SIGCONT');
  await assertRefused(startElsewhere(original, data), 6, /node 2 already runs at/);
});

test('a running node restores the record that a copy of the previous release has taken', async () => {
  for (const node of site.nodes) {
    await stop(node);
    await site.restart(node, {}, BINARY);
    await healthy();
  }
  // The copy writes its record through the leader that it remembers.
  const id = (await healthy()).groups[0].leader === 3 ? 2 : 3;
  const original = site.nodes[id - 1];
  const others = site.nodes.filter((node) => node !== original);
  const copy = startElsewhere(original, await pauseAndCopy(original), {}, PREVIOUS);
  for (const node of others) await retry(() => assertAddress(node, id, copy));
  await Promise.all([copy, ...others].map(({ server }) => server.kill()));
  await Promise.all(others.map((node) => site.restart(node, {}, BINARY)));
  original.server.child.kill('SIGCONT');
  await retry(() => assertAddress(others[0], id, original));
  await healthy();
  await others[1].server.kill();
  await site.cli('db', 'insert', 'notes', '{"_id": "after"}');
});
