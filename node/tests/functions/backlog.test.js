'use strict';
// A database trigger that is behind raises an alert, and gets every change although other writes have filled the change log.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { write } = require('../lib/programs');
const { retry } = require('../lib/wait');

const PORT = 23640;
/** The log has two copies of this for each update, so 17 updates exceed its 256 MiB, and two make a backlog large. */
const LARGE_BYTES = 8 << 20;

const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`, { alert_delay_s: 1 });
const credit = {
  source: `const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
    exports.main = ({ DocumentId }) => cloud.database().collection('credits').add({ data: { payment: DocumentId } });`,
  triggers: [{ name: 'paid', type: 'change', collection: 'payments', kinds: ['insert'] }],
};
const ids = Array.from({ length: 20 }, (_, n) => `p${String(n).padStart(2, '0')}`);

const json = async (...words) => JSON.parse(await cluster.cli(...words, '-o', 'json'));
const pay = (some) => cluster.cli('db', 'insert', 'payments', JSON.stringify(some.map((_id) => ({ _id }))));

async function rewrite(collection, times) {
  for (let time = 0; time < times; time++) await cluster.cli('db', 'update', collection, '{"_id": "large"}', '{"$inc": {"n": 1}}');
}

test('a change stays until its trigger has handled it', async () => {
  await cluster.bootstrap();
  const file = write('large.jsonl', JSON.stringify({ _id: 'large', text: 'x'.repeat(LARGE_BYTES) }));
  for (const name of ['payments', 'articles']) await cluster.cli('db', 'import', name, file);
  await cluster.cli('db', 'collection', 'create', 'credits');
  await cluster.cli('policy', 'set', 'triggers=false');
  await cluster.deploy({ credit });

  await pay(ids.slice(0, 10));
  await rewrite('payments', 2);
  await pay(ids.slice(10));
  await rewrite('articles', 18);
  await retry(async () => assert.match(await cluster.cli('alert', 'firing', '-o', 'json'), /trigger_behind/));

  await cluster.cli('policy', 'set', 'triggers=true');
  await retry(async () => assert.deepEqual((await json('db', 'find', 'credits', '--limit', '0')).map(({ payment }) => payment).sort(), ids));
  assert.deepEqual(await json('fn', 'dead-letters'), []);
  await retry(async () => assert.doesNotMatch(await cluster.cli('alert', 'firing'), /trigger_behind/));
});
