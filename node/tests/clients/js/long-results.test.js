'use strict';
// A result that is longer than one response arrives whole, or says that it was cut.

const test = require('node:test');
const assert = require('node:assert/strict');
const path = require('node:path');
const { BINARY, assertSuccess, jsonLines, run } = require('../../lib/processes');
const { collection, db, dev, failure, options, packages } = require('./cluster');

const ASCENDING = Array.from({ length: 3500 }, (_, i) => i);
const DESCENDING = [...ASCENDING].reverse();
const NEAR = JSON.stringify({ at: { $near: { $geometry: { type: 'Point', coordinates: [0, 0] } } } });
let name;

async function cli(...words) {
  const target = ['--target', path.dirname(process.env.YUNBASE_DEV_JSON), '-o', 'jsonl'];
  const { stdout, stderr } = assertSuccess(await run(BINARY, [...words, ...target]), words);
  return { numbers: jsonLines(stdout).map(({ i }) => i), stderr };
}

async function execute(request, node = 0) {
  const response = await fetch(`${dev.http[node % dev.http.length]}/yunbase.v1.Data/Execute`, {
    method: 'POST',
    headers: { authorization: `Bearer ${dev.secretId}.${dev.secretKey}`, 'content-type': 'application/json' },
    body: JSON.stringify({ env: dev.env, ...request }),
  });
  const body = await response.json();
  assert.ok(response.ok && !body.failure, JSON.stringify(body));
  return body.found;
}

test.before(async () => {
  const documents = ASCENDING.map((i) => ({ _id: String(10000 + i), i, g: i % 2, at: { type: 'Point', coordinates: [i / 1000, 0] } }));
  name = (await collection(documents)).collectionName;
});

test('db find prints a sorted result up to its limit, and notes if there is more', async () => {
  const find = (...words) => cli('db', 'find', name, ...words);
  const stderr = 'output truncated; use --limit 0 to print all documents\n';
  for (const limit of ['0', '3500']) assert.deepEqual(await find('--sort', '{"i":-1}', '--limit', limit), { numbers: DESCENDING, stderr: '' });
  const byGroup = [0, 1].flatMap((g) => ASCENDING.filter((i) => i % 2 === g));
  for (const limit of [3000, 1000]) {
    assert.deepEqual(await find('--sort', '{"g":1}', '--limit', String(limit)), { numbers: byGroup.slice(0, limit), stderr });
  }
  assert.deepEqual(await find(), { numbers: ASCENDING.slice(0, 20), stderr });
  assert.deepEqual(await find('--sort', '{"i":1}', '--skip', '3480'), { numbers: ASCENDING.slice(3480), stderr: '' });
});

test('db find and db export return all of a result that is ordered by distance', async () => {
  await cli('db', 'index', 'create', name, '{"at":"2dsphere"}', '--wait');
  assert.deepEqual((await cli('db', 'find', name, NEAR, '--limit', '0')).numbers, ASCENDING);
  assert.deepEqual((await cli('db', 'export', name, '--filter', NEAR)).numbers, ASCENDING);
});

test('Data/Execute continues a sorted result through any node', async () => {
  const find = { collection: name, sort: { i: -1 } };
  const pages = [await execute({ find: { ...find, skip: 5 } })];
  while (pages.at(-1).next) pages.push(await execute({ find: { ...find, after: pages.at(-1).next } }, pages.length));
  assert.deepEqual(pages.flatMap(({ documents }) => documents.map(({ i }) => Number(i.$numberInt))), DESCENDING.slice(5));
  assert.ok(!(await execute({ find: { collection: name, filter: { i: 7 }, limit: 1 } })).next);
});

test('a transaction refuses a sorted page beyond what it can read', async () => {
  const transaction = await db().startTransaction();
  await transaction.collection(name).add({ i: 9999 });
  const page = (skip) => transaction.collection(name).orderBy('i', 'asc').skip(skip).limit(2).get();
  assert.deepEqual((await page(998)).data.map(({ i }) => i), [998, 999]);
  assert.equal((await failure(page(999))).code, 'EXCEED_REQUEST_LIMIT');
  await transaction.rollback();
});

test('storage ls and audit note that their limit was reached', async () => {
  const app = packages('@cloudbase/node-sdk').init(options());
  const fileList = [];
  for (const file of 'ab') fileList.push((await app.uploadFile({ cloudPath: `${name}/${file}`, fileContent: Buffer.from(file) })).fileID);
  for (const flags of [[], ['--deleted']]) {
    if (flags.length) await app.deleteFile({ fileList });
    assert.match((await cli('storage', 'ls', `${name}/`, '--limit', '1', ...flags)).stderr, /output truncated/);
    assert.equal((await cli('storage', 'ls', `${name}/`, '--limit', '2', ...flags)).stderr, '');
  }
  assert.match((await cli('audit', '--env', dev.env, '--limit', '1')).stderr, /reached --limit 1;/);
});

test('Data/Execute returns generic binary data as Extended JSON', async () => {
  const { collectionName } = await collection();
  const stored = { _id: 'a', bytes: { $binary: { base64: 'YWI=', subType: '00' } } };
  await cli('db', 'insert', collectionName, JSON.stringify(stored));
  const { documents } = await execute({ find: { collection: collectionName } });
  assert.deepEqual(documents, [stored]);
});
