'use strict';
// A purge returns the space of the documents and of both logs, but takes no change from a backup or a trigger.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { scratch, write } = require('../lib/programs');
const { retry } = require('../lib/wait');
const { Site } = require('../lib/operator');

const MIB = 1 << 20;
const [plain, backedUp, triggered] = [new Site(25100), new Site(25120), new Site(25140)];
const repository = path.join(scratch, 'repository');
const RECORDER = {
  source: `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
exports.main = (event) => cloud.database().collection('seen').add({ data: { _id: event.DocumentId } });`,
  triggers: [{ name: 'seen', type: 'change', collection: 'inbox', kinds: ['insert'] }],
};

/** The size of the files of a node, each of which may have several names. */
function storedBytes(site, folder = '') {
  const data = path.join(site.nodes[0].data, folder);
  const files = fs.readdirSync(data, { recursive: true }).map((name) => fs.statSync(path.join(data, name), { throwIfNoEntry: false }));
  return [...new Map(files.filter(Boolean).map(({ ino, size }) => [ino, size])).values()].reduce((sum, size) => sum + size, 0);
}

/** Imports `mib` of documents that do not compress. */
function importOrders(site, mib) {
  const lines = Array.from({ length: mib * 16 }, () => JSON.stringify({ text: randomBytes(48 << 10).toString('base64') }));
  return site.cli('db', 'import', 'orders', write(`${site.port}/orders.json`, lines.join('\n')));
}

async function pauseTrigger(site) {
  await site.cli('db', 'collection', 'create', 'seen');
  await site.deploy({ recorder: RECORDER });
  await site.cli('policy', 'set', 'triggers=false');
}

async function hideRepository(site) {
  await site.cli('backup', 'schedule', 'set', '--repo', repository);
  await site.archived('--repo', repository, '--as', 'copy');
  fs.renameSync(repository, `${repository}.away`);
  fs.writeFileSync(repository, '');
}

/** Has `stall` stop a reader of the change log, and makes changes that it cannot read. */
async function holdUp(site, stall) {
  await site.cli('db', 'collection', 'create', 'inbox');
  await stall(site);
  await site.cli('db', 'insert', 'inbox', '{"_id": "unread"}');
  await importOrders(site, 10);
}

before(() => Promise.all([plain, backedUp, triggered].map((site) => site.bootstrap())));

test('each database has a thread to flush on', () => {
  const tasks = `/proc/${plain.nodes[0].server.child.pid}/task`;
  const names = fs.readdirSync(tasks).flatMap((id) => {
    try {
      return [fs.readFileSync(path.join(tasks, id, 'comm'), 'utf8').trim()];
    } catch {
      return [];
    }
  });
  const count = (name) => names.filter((one) => one === name).length;
  // Two groups, the Raft log and the index of the chunks.
  assert.ok(count('rocksdb:high') >= 4, names.join());
  assert.equal(count('rocksdb:low'), 2);
});

test('a purge returns the space, except for the changes that a backup or a trigger has not read', async () => {
  const empty = storedBytes(plain);
  await Promise.all([importOrders(plain, 32), holdUp(backedUp, hideRepository), holdUp(triggered, pauseTrigger)]);
  // The Raft log of an idle group is cut behind a snapshot, which then shares the files of the documents.
  await retry(() => assert.ok(storedBytes(plain, 'consensus') < 16 * MIB));
  assert.ok(storedBytes(plain, 'snapshots') > 32 * MIB);

  for (const site of [backedUp, triggered, plain]) {
    for (const step of ['drop', 'purge']) await site.cli('db', 'collection', step, 'orders', '--yes');
  }
  // Any one copy of the documents would exceed this.
  await retry(() => assert.ok(storedBytes(plain) < empty + 24 * MIB, `${storedBytes(plain) - empty} bytes remain`));
  for (const site of [backedUp, triggered]) assert.ok(storedBytes(site, 'state') > 10 * MIB);

  fs.rmSync(repository);
  fs.renameSync(`${repository}.away`, repository);
  await triggered.cli('policy', 'set', 'triggers=true');
  await retry(async () => assert.deepEqual(await triggered.ids('seen'), ['unread']));
  await backedUp.archived('--repo', repository, '--as', 'copy');
  assert.doesNotMatch(backedUp.nodes[0].server.log, /starts over|has no backup of this/);
});
