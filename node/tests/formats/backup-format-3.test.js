'use strict';
// Opens backup repositories of formats 3 and 4, and checks what each adds. releases.test.js covers formats 1 and 2.
// It uses the same ports as the other tests in this folder.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { KEY, PICTURE, ordersAt } = require('./backup-format-3/content');
const { moments } = require('./backup-format-3/expected.json');
const { backup, bootstrap, execute } = require('./backup-format-3/operator');
const client = require('./client');

function unpack(folder) {
  fs.rmSync('repository', { recursive: true, force: true });
  fs.mkdirSync('repository');
  execFileSync('tar', ['-xzf', path.join(__dirname, folder, 'repository.tar.gz'), '--no-same-owner', '-C', 'repository']);
}

let server;
before(async () => {
  server = await bootstrap();
  unpack('backup-format-3');
});
after(() => server?.kill());

async function assertRestores(stage) {
  await backup('restore', '--as', stage, '--at', moments[stage], '--yes');
  const { found } = await execute({ find: { collection: 'orders', sort: { _id: 1 }, limit: 1000 } }, stage);
  assert.deepEqual(found.documents, ordersAt(stage));
}

test('a patched page is restored, and so is a moment inside a merged segment', async () => {
  assert.deepEqual((await backup('verify')).map(({ intact }) => intact), [true, true, true]);
  for (const stage of ['patched', 'merged']) await assertRestores(stage);
});

test('a prune keeps the page below the patches, and the file of a merged segment', async () => {
  assert.equal((await backup('prune', '--keep', '1s'))[0].deleted_backups, 2);
  await assertRestores('latest');
  assert.equal(await (await client.s3(KEY, 'GET', '/latest/picture')).text(), PICTURE);
});

test('format 4: a deferred result is restored, and a call whose result never arrived does not run again', async () => {
  unpack('backup-format-4');
  await backup('restore', '--as', 'calls', '--yes');
  const repeat = async (key) => (await client.request('/v1/functions/list?env=calls', client.apiKey(KEY), {}, { 'idempotency-key': key })).answer;
  assert.equal(await repeat('uploaded'), 'tea'.repeat(5000));
  assert.equal((await repeat('lost')).code, 'FUNCTION_CONFLICT');
});
