'use strict';
// Documents that one request adds are listed in the given order, because their ids ascend.

const assert = require('node:assert/strict');
const path = require('node:path');
const { before, test } = require('node:test');
const { retry } = require('../../lib/wait');
const { cli, createCollection, createEnv, deploy, env, request, secretId, secretKey, urls, write } = require('./harness');

const numbers = Array.from({ length: 40 }, (_, n) => n);
const data = numbers.map((n) => ({ n }));
const statement = (collection) => `db.collection("${collection}").add({data: ${JSON.stringify(data)}})`;

async function tcb(name, body) {
  const { json } = await request(`${urls[0]}/tcb/${name}?access_token=${secretId}.${secretKey}`, { method: 'POST', body: JSON.stringify({ env, ...body }) });
  assert.equal(json.errcode, 0, json.errmsg);
  return json;
}

const ENTRIES = {
  async "a function's add"(collection) {
    await deploy({ batch: "({ collection, data }) => { const cloud = require('wx-server-sdk'); cloud.init(); return cloud.database().collection(collection).add({ data }); }" });
    await cli('fn', 'invoke', 'batch', '-d', JSON.stringify({ collection, data }));
  },
  databaseadd: (collection) => tcb('databaseadd', { query: statement(collection) }),
  async databasemigrateimport(collection) {
    const folder = write({ 'batch.json': data.map((document) => JSON.stringify(document)).join('\n') });
    await cli('storage', 'cp', path.join(folder, 'batch.json'), ':batch.json');
    const { job_id } = await tcb('databasemigrateimport', { collection_name: collection, file_path: 'batch.json' });
    await retry(async () => assert.equal((await tcb('databasemigratequeryinfo', { job_id })).status, 'success'));
  },
  'db run': (collection) => cli('db', 'run', statement(collection)),
};

before(() => createEnv());

for (const [name, add] of Object.entries(ENTRIES)) {
  test(name, async () => {
    const collection = await createCollection();
    await add(collection);
    assert.deepEqual((await cli('db', 'find', collection, '--limit', '0')).map(({ n }) => n), numbers);
  });
}
