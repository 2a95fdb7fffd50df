'use strict';
// A stuck database trigger raises an alert, and gets every change although the change log has dropped them.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { write } = require('../lib/programs');
const { retry } = require('../lib/wait');

const PORT = 23640;
/** Together they are more than a trigger reads ahead, and fill several segments of the log. */
const [DOCUMENTS, DOCUMENT_BYTES] = [60, 200_000];

const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`, { alert_delay_s: 1 });
// The log keeps changes for this long, and a trigger counts as behind after it.
cluster.nodeVariables = { YUNBASE_TEST_RETENTION_S: '2' };

const credit = {
  source: `const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV }); const db = cloud.database();
    exports.main = async ({ DocumentId }) => {
      while (!(await db.collection('gate').count()).total) await new Promise((resolve) => setTimeout(resolve, 200));
      await db.collection('credits').add({ data: { payment: DocumentId } });
    };`,
  triggers: [{ name: 'paid', type: 'change', collection: 'payments' }],
};

const json = async (...words) => JSON.parse(await cluster.cli(...words, '-o', 'json'));
const ids = Array.from({ length: DOCUMENTS }, (_, n) => `d${String(n).padStart(2, '0')}`);

test('a change stays until its trigger has handled it', async () => {
  await cluster.bootstrap();
  for (const name of ['payments', 'articles', 'gate', 'credits']) await cluster.cli('db', 'collection', 'create', name);
  await cluster.deploy({ credit });
  const file = write('large.jsonl', ids.map((_id) => `${JSON.stringify({ _id, text: 'x'.repeat(DOCUMENT_BYTES) })}\n`).join(''));
  await cluster.cli('db', 'import', 'payments', file, '--triggers', 'run');
  await retry(async () => assert.match(await cluster.cli('alert', 'firing', '-o', 'json'), /trigger_behind[^]*credit/));

  await cluster.cli('db', 'import', 'articles', file);
  await cluster.cli('db', 'insert', 'gate', '{}');
  await retry(async () => assert.deepEqual((await json('db', 'find', 'credits', '--limit', '0')).map(({ payment }) => payment).sort(), ids));
  assert.deepEqual(await json('fn', 'dead-letters'), []);
  await retry(async () => assert.doesNotMatch(await cluster.cli('alert', 'firing'), /trigger_behind/));
});
