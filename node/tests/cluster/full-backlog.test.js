'use strict';
// A disk that stays full costs the largest backlog of a trigger and no other, and a dead letter marks the gap.

const assert = require('node:assert/strict');
const path = require('node:path');
const { test } = require('node:test');
const { Site } = require('../lib/operator');
const { scratch, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { SmallDisk } = require('./small-disk');

const PORT = 27250;
/** The log has two copies of this for each update, so 17 updates exceed its 256 MiB, and two make a backlog large. */
const LARGE_BYTES = 8 << 20;
/** The node deletes a backlog after two minutes of shortage. */
const DISCARD_TIMEOUT_MS = 300_000;

/** A function that records each insert into `collection`. @param {string} collection */
const recorder = (collection) => ({
  source: `const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
    exports.main = ({ DocumentId }) => cloud.database().collection('handled').add({ data: { _id: DocumentId } });`,
  triggers: [{ name: 'inserted', type: 'change', collection, kinds: ['insert'] }],
});

test('a disk that stays full gives up the large backlog', { skip: process.getuid() !== 0 && 'mounting a file system needs root' }, async (t) => {
  const [site, disk] = [new Site(PORT), new SmallDisk(path.join(scratch, `${PORT}/node1`))];
  t.after(async () => {
    await Promise.all(site.nodes.map(({ server }) => server.kill()));
    disk.clear();
    await disk.unmount();
  });
  await disk.mount(2048);
  await site.bootstrap();
  const file = write('large.jsonl', JSON.stringify({ _id: 'large', text: 'x'.repeat(LARGE_BYTES) }));
  for (const name of ['views', 'articles']) await site.cli('db', 'import', name, file);
  for (const name of ['payments', 'handled']) await site.cli('db', 'collection', 'create', name);
  await site.cli('policy', 'set', 'triggers=false');
  await site.deploy({ count: recorder('views'), credit: recorder('payments') });

  await site.cli('db', 'insert', 'views', '{"_id": "lost view"}');
  await site.cli('db', 'insert', 'payments', '{"_id": "payment"}');
  for (const name of [...Array(3).fill('views'), ...Array(18).fill('articles')]) await site.cli('db', 'update', name, '{"_id": "large"}', '{"$inc": {"n": 1}}');
  disk.hold(192);
  const [{ server }] = site.nodes;
  await until(() => /deleting changes that a trigger has not handled.*prod\/views/.test(server.log), { timeoutMs: DISCARD_TIMEOUT_MS, intervalMs: 500 });
  disk.clear();

  await retry(() => site.cli('db', 'insert', 'views', '{"_id": "later view"}'));
  await site.cli('policy', 'set', 'triggers=true');
  await retry(async () => assert.deepEqual(await site.ids('handled'), ['later view', 'payment']));
  const letters = JSON.parse(await site.cli('fn', 'dead-letters', '-o', 'json'));
  assert.deepEqual(letters.map((letter) => [letter.function, letter.operation]), [['count', 'lost']]);
});
