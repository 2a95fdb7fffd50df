'use strict';
// A cluster runs the previous release, which YUNBASE_PREVIOUS_BIN names, but has never finalized it. An upgraded node refuses to serve,
// and both ways of the manual lead to this release with every acknowledged write.

const assert = require('node:assert/strict');
const path = require('node:path');
const { test } = require('node:test');
const { Site, stop } = require('../../lib/operator');
const { BINARY } = require('../../lib/processes');
const { scratch, start } = require('../../lib/programs');
const { retry, until } = require('../../lib/wait');

const PREVIOUS = path.resolve(process.env.YUNBASE_PREVIOUS_BIN || assert.fail('set YUNBASE_PREVIOUS_BIN to the result of deploy/lib/previous-release'));
const REFUSAL = /node 2 runs an earlier release.*return this node to that release and run `yunbase cluster upgrade finalize` first/;
const POLLING = { intervalMs: 200 };

/** Returns three nodes of the previous release at the level of the release before it, with the note `before`. */
async function unfinalized(port) {
  const site = new Site(port, { groups: 1 });
  site.binary = PREVIOUS;
  site.nodeVariables = { YUNBASE_TEST_LEVELS_AHEAD: '-1' };
  await site.startThree();
  await site.cli('db', 'collection', 'create', 'notes');
  await site.cli('db', 'insert', 'notes', '{"_id": "before"}');
  await replaceEach(site, PREVIOUS);
  await reachesLevels(site, 5, 6);
  return site;
}

async function replaceEach(site, binary) {
  for (const [at, node] of site.nodes.entries()) {
    await retry(() => site.cli('cluster', 'can-stop', String(at + 1)), POLLING);
    await stop(node);
    await site.restart(node, {}, binary);
  }
}

/** Waits for the active level and the available one. */
const reachesLevels = (site, ...expected) => retry(async () => {
  const { level, available_level: available } = await site.value('cluster', 'upgrade', 'status');
  assert.deepEqual([level, available], expected);
}, POLLING);

async function assertUpgraded(site, notes) {
  site.binary = BINARY;
  await reachesLevels(site, 7, 7);
  await site.cli('db', 'insert', 'notes', '{"_id": "after"}');
  assert.deepEqual((await site.ids('notes')).sort(), ['after', ...notes].sort());
  await site.cli('cluster', 'digest');
  await Promise.all(site.nodes.map(stop));
}

/** Makes a node lead the group of the environment. */
const makeLeader = (site, number) => until(async () => {
  const present = JSON.parse((await site.attempt(['status', '-o', 'json'], { YUNBASE_TARGET: site.urls()[1] })).stdout).groups[1].leader;
  if (present && present !== number) await site.attempt(['cluster', 'transfer', '1', String(number)], { YUNBASE_TARGET: site.urls()[present - 1] });
  return present === number;
}, POLLING);

test('an upgraded node refuses, and can return so that the cluster is finalized first', async () => {
  const site = await unfinalized(26400);
  const [[first], [upgraded, previous]] = [site.nodes, site.urls().map((url) => ({ YUNBASE_TARGET: url }))];
  await stop(first);
  first.server = start(BINARY, ['serve', '--config', first.config]);
  await retry(async () => {
    const response = await fetch(`${upgraded.YUNBASE_TARGET}/readyz`);
    assert.match(`${response.status} ${await response.text()}`, new RegExp(`^503 .*${REFUSAL.source}`));
  }, POLLING);
  await makeLeader(site, 2);
  await site.cli('db', 'insert', 'notes', '{"_id": "meanwhile"}', '--target', previous.YUNBASE_TARGET);

  const assertRefused = async (words, env, message) => {
    const { status, stderr } = await site.attempt(words, env);
    assert.notEqual(status, 0);
    assert.match(stderr, message);
  };
  await assertRefused(['db', 'insert', 'notes', '{"_id": "refused"}'], upgraded, REFUSAL);
  // It also refuses what the others forward while it leads. A write succeeds if another node has taken over again.
  const notes = ['before', 'meanwhile'];
  await retry(async () => {
    await makeLeader(site, 1);
    const _id = `note ${notes.length}`;
    const headers = { authorization: `Bearer ${site.secretId}.${site.secretKey}`, 'content-type': 'application/json', connection: 'close' };
    const body = JSON.stringify({ env: site.env, insert: { collection: 'notes', documents: [{ _id }] } });
    const answer = await (await fetch(`${previous.YUNBASE_TARGET}/yunbase.v1.Data/Execute`, { method: 'POST', headers, body })).json();
    if (answer.inserted) notes.push(_id);
    assert.match(JSON.stringify(answer), /start every node with the same release/);
  }, POLLING);

  await stop(first);
  await site.restart(first, {}, PREVIOUS);
  await reachesLevels(site, 5, 6);
  site.binary = BINARY;
  await assertRefused(['backup', 'create', '--repo', path.join(scratch, 'repository')], {}, /is at feature level 5, and this release needs level 6/);
  site.binary = PREVIOUS;
  await site.cli('cluster', 'upgrade', 'finalize');
  await replaceEach(site, BINARY);
  await reachesLevels(site, 6, 7);
  await site.cli('cluster', 'upgrade', 'finalize');
  await assertUpgraded(site, notes);
});

test('with all nodes stopped, the level rises by itself', async () => {
  const site = await unfinalized(26450);
  await Promise.all(site.nodes.map(stop));
  await Promise.all(site.nodes.map((node) => site.restart(node, {}, BINARY)));
  await assertUpgraded(site, ['before']);
});
