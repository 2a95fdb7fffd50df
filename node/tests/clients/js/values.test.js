'use strict';
// Random values of every type are written through each protocol and read through each. YUNBASE_TEST_SEED chooses the seed.

const test = require('node:test');
const assert = require('node:assert/strict');
const { mkdirSync, mkdtempSync, rmSync, writeFileSync } = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { collection, db, dev, failure, newName, yunbase } = require('./cluster');
const { Watch } = require('./watching');
const { credential, js2, js3 } = require('./apps');
const { asJavaScript, comparable, generator, parseRelaxed } = require('./values');

const SEED = Number(process.env.YUNBASE_TEST_SEED || 1);
const DOCUMENTS_PER_WRITER = 12;

const folder = mkdtempSync(path.join(os.tmpdir(), 'yunbase-values-'));
const echo = newName().replaceAll('_', '-');

test.before(() => {
  mkdirSync(path.join(folder, 'functions', echo), { recursive: true });
  const source = 'exports.main = async ({ value, thrown }) => { if (thrown) throw new Error("😀"[0]); return { value, cut: "😀"[0] }; };';
  writeFileSync(path.join(folder, 'functions', echo, 'index.js'), source);
  yunbase('deploy', path.join(folder, 'functions'));
});
test.after(() => rmSync(folder, { recursive: true }));

// `yunbase` blocks this process, which would notice too late that a node has closed an idle connection.
const post = (route, body, type = 'application/json') => fetch(`${dev.http[0]}/${route}`, {
  method: 'POST', headers: { 'content-type': type, authorization: `Bearer ${credential()}`, connection: 'close' }, body,
});

async function execute(operation) {
  const answer = await (await post('yunbase.v1.Data/Execute', JSON.stringify({ env: dev.env, ...operation }))).json();
  assert.equal((answer.failure ?? answer).message, undefined);
  return answer;
}

const insert = (name, documents) => execute({ insert: { collection: name, documents } });
const find = async (name, rest) => (await execute({ find: { collection: name, ...rest } })).found.documents;
const call = async (event) => (await post(`v1/functions/${echo}`, JSON.stringify(event))).json();
const lines = (text) => text.split('\n').map(parseRelaxed);

function importText(name, text) {
  const file = path.join(folder, `${name}.jsonl`);
  writeFileSync(file, text);
  yunbase('db', 'import', name, file);
}

/** The documents of the first event of `Data/Watch`. */
async function watchedByApi(name) {
  const request = Buffer.from(`\0\0\0\0\0${JSON.stringify({ env: dev.env, collection: name })}`);
  request.writeUInt32BE(request.length - 5, 1);
  let received = Buffer.alloc(0);
  for await (const piece of (await post('yunbase.v1.Data/Watch', request, 'application/connect+json')).body) {
    received = Buffer.concat([received, piece]);
    if (received.length >= 5 && received.length >= 5 + received.readUInt32BE(1)) break;
  }
  return JSON.parse(received.subarray(5, 5 + received.readUInt32BE(1))).changes.map((change) => change.document);
}

async function watchedBySdk(name) {
  const watch = new Watch(db().collection(name).where({}));
  const { docs } = await watch.until('the first result', ({ last }) => last);
  await watch.close();
  return docs;
}

async function exportedAndImported(name, precision) {
  const copy = newName();
  importText(copy, yunbase('db', 'export', name, '--precision', precision));
  return find(copy);
}

const sdks = { 'node-sdk': async () => db(), 'js-sdk 2': async () => (await js2()).database(), 'js-sdk 3': async () => (await js3()).database() };
const add = (sdk) => async (name, documents) => {
  const own = (await sdks[sdk]()).collection(name);
  await Promise.all(documents.map(async (document) => assert.equal((await own.add(asJavaScript(document))).id, document._id)));
};
const get = (sdk) => async (name) => (await (await sdks[sdk]()).collection(name).limit(1000).get()).data;

const writers = {
  'the JSON API': insert,
  'node-sdk': add('node-sdk'),
  'js-sdk 2': add('js-sdk 2'),
  'js-sdk 3': add('js-sdk 3'),
  'db insert': (name, documents) => yunbase('db', 'insert', name, JSON.stringify(documents)),
  'db import': (name, documents) => importText(name, documents.map((document) => JSON.stringify(document)).join('\n')),
  'a function call': async (name, documents) => insert(name, (await call({ value: documents.map((one) => asJavaScript(one, false)) })).value),
};

/** Each reader, and the form in which it returns values; see `comparable`. */
const readers = {
  'the JSON API': [find, 'exact'],
  'Data/Watch': [watchedByApi, 'exact'],
  'node-sdk': [get('node-sdk'), 'bson'],
  'js-sdk 2': [get('js-sdk 2'), 'json'],
  'js-sdk 3': [get('js-sdk 3'), 'bson'],
  'a watch of node-sdk': [watchedBySdk, 'watch'],
  'db find': [(name) => lines(yunbase('db', 'find', name, '--limit', '0')), 'relaxed'],
  'a canonical export and import': [(name) => exportedAndImported(name, 'canonical'), 'exact'],
  'a relaxed export and import': [(name) => exportedAndImported(name, 'relaxed'), 'relaxed'],
};

test(`values survive every pair of protocols (seed ${SEED})`, async (t) => {
  const { collectionName } = await collection();
  const nextDocument = generator(SEED);
  const written = [];
  for (const [writer, write] of Object.entries(writers)) {
    await t.test(`written through ${writer}`, async () => {
      const documents = Array.from({ length: DOCUMENTS_PER_WRITER }, (_, n) => nextDocument(`${writer} ${n}`));
      await write(collectionName, documents);
      written.push(...documents);
    });
  }
  for (const [reader, [read, form]] of Object.entries(readers)) {
    await t.test(`read through ${reader}`, async () => {
      const found = new Map((await read(collectionName)).map((document) => [document._id, document]));
      assert.equal(found.size, written.length);
      for (const document of written) {
        const [actual, expected] = comparable(found.get(document._id), document, form);
        assert.equal(JSON.stringify(actual), JSON.stringify(expected));
      }
    });
  }
});

test('binary data that an SDK reads and writes back is preserved, or refused if the SDK drops the bytes', async () => {
  const { collectionName } = await collection();
  const stored = { _id: 'a', bytes: { $binary: { base64: 'YWI=', subType: '00' } } };
  await insert(collectionName, [stored]);
  for (const sdk of Object.keys(sdks)) {
    const [{ bytes }] = await get(sdk)(collectionName);
    const setting = (await sdks[sdk]()).collection(collectionName).doc('a').set({ bytes, sdk });
    if (sdk === 'node-sdk') assert.match((await failure(setting)).message, /TypedArray/);
    else assert.equal((await setting).updated, 1);
    assert.deepEqual((await find(collectionName))[0].bytes, stored.bytes, sdk);
  }
});

test('node-sdk writes the doubles at the ends of the range of 64-bit integers', async () => {
  const numbers = await collection([{ _id: 'a', ends: [2 ** 63, -(2 ** 63)] }]);
  assert.deepEqual((await numbers().get()).data, [{ _id: 'a', ends: [2 ** 63, -(2 ** 63)] }]);
});

test('an unpaired surrogate becomes U+FFFD in the filter of a watch and in the outcome of a function', async () => {
  const notes = await collection([{ _id: 'a', text: '\ufffd' }]);
  const watch = new Watch(notes().where({ text: '\ud83d' }));
  await watch.until('the document', ({ docs }) => docs.length === 1);
  await watch.close();
  assert.deepEqual(await call({ value: '\ude00' }), { value: '\ufffd', cut: '\ufffd' });
  assert.match((await call({ thrown: true })).message, /\ufffd/);
});

test('Data/Execute stores _id first, generates ascending ids, and takes a limit of 0 as none', async () => {
  const { collectionName } = await collection();
  const documents = Array.from({ length: 8 }, (_, n) => ({ n: `${n}` }));
  await insert(collectionName, [...documents, { n: '8', _id: 'last' }]);
  const found = await find(collectionName, { limit: 0 });
  assert.equal(found.map(({ n }) => n).join(''), '012345678');
  for (const document of found) assert.deepEqual(Object.keys(document), ['_id', 'n']);
  assert.match(found[0]._id, /^[0-9a-f]{32}$/);
});
