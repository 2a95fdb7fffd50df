// Bulk writes and imports through the command line, node-sdk and the JSON API: they are checked first, and run no trigger unasked.
'use strict';

const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { writeFileSync } = require('node:fs');
const path = require('node:path');
const test = require('node:test');
const { ANEW, binary, cli, cliAside, db, deploy, dev, folderOf, nextNode, refusal, rows, target, _ } = require('./harness');
const { retry } = require('../lib/wait');

const PRICES = 3000;
/** A function that records each run of its trigger on `orders`. */
const recorder = (name, kinds) => ({
  source: `const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
    exports.main = ({ DocumentId, Document }) => cloud.database().collection('runs').add({ data: { by: '${name}', order: DocumentId, step: Document.step } });`,
  triggers: [{ name: 'paid', type: 'change', collection: 'orders', kinds, filter: { paid: true } }],
});

const count = (collection, filter = {}) => rows('db', 'count', collection, JSON.stringify(filter))[0].count;
const update = (collection, filter, change) => ['db', 'update', collection, JSON.stringify(filter), JSON.stringify(change), '--many'];
function fileOf(documents) {
  const file = path.join(folderOf({}), 'rows.jsonl');
  writeFileSync(file, documents.map((document) => `${JSON.stringify(document)}\n`).join(''));
  return file;
}
async function execute(operation, headers = {}) {
  const response = await fetch(`${nextNode()}/yunbase.v1.Data/Execute`, {
    method: 'POST',
    headers: { authorization: `Bearer ${dev.secretId}.${dev.secretKey}`, 'content-type': 'application/json', ...ANEW, ...headers },
    body: JSON.stringify({ env: dev.env, ...operation }),
  });
  return response.json();
}

test.before(() => {
  cli('db', 'import', 'prices', fileOf(Array.from({ length: PRICES }, (unused, n) => ({ _id: n, price: n === 2600 ? '12.5' : 2 }))));
  cli('db', 'import', 'orders', fileOf([{ _id: 'a', paid: true }, { _id: 'b', paid: true }, { _id: 'c', paid: false }]));
  cli('db', 'collection', 'create', 'runs');
  deploy({ notify: recorder('notify', ['enter']), journal: recorder('journal', ['update']) });
});

test('one wrong value stops a bulk update before its first write, whoever sends it', async () => {
  const named = /nothing was written: cannot change the document with _id 2600: /;
  const toCents = { $mul: { price: 100 } };
  assert.match(refusal(...update('prices', {}, toCents), '--dry-run').stderr, named);
  assert.match(refusal(...update('prices', {}, toCents)).stderr, named);
  await assert.rejects(db().collection('prices').where({ price: _.exists(true) }).update({ price: _.mul(100) }), named);
  for (const node of dev.http) {
    const { failure } = await execute({ update: { collection: 'prices', filter: {}, update: toCents, multi: true } });
    assert.deepEqual([failure.cause.kind, failure.cause.cause.parameters.id], ['nothing_written', '2600'], node);
  }
  assert.equal(count('prices', { price: 2 }), PRICES - 1);

  cli(...update('prices', { _id: 2600 }, { $set: { price: 2 } }));
  assert.match(rows(...update('prices', {}, toCents), '--dry-run')[0].would, /^update 3000 of 3000 /);
  assert.match(rows('db', 'delete', 'prices', '{}', '--many', '--dry-run')[0].would, /^remove 3000 of 3000 /);
  cli(...update('prices', {}, toCents));
  assert.equal(count('prices', { price: 200 }), PRICES);
});

test('a $merge that fails later says how much it wrote, and that is undone', () => {
  cli('db', 'insert', 'prices', '{"_id": "last", "price": "12.5"}');
  const merge = [{ $merge: { into: 'prices', whenMatched: [{ $set: { price: { $multiply: ['$price', 2] } } }] } }];
  const { stderr } = refusal('db', 'aggregate', 'prices', JSON.stringify([{ $match: { _id: { $in: [1, 2, 'last'] } } }, ...merge]));
  const [, changed, operation] = /DATABASE_PARTIAL_WRITE: the write stopped after changing (\d+) documents; remove the cause and repeat it only for the remaining documents; operation (\w+)/.exec(stderr);
  assert.deepEqual([Number(changed), count('prices', { price: 400 })], [2, 2]);
  cli('db', 'undo', 'prices', '--operation', operation, '--yes');
  assert.equal(count('prices', { price: 200 }), PRICES);
});

test('the JSON API guesses no filter, and does not ignore an idempotency key', async () => {
  const before = count('prices', { price: 200 });
  const raise = { collection: 'prices', update: { $inc: { price: 100 } } };
  for (const operation of [{ remove: { collection: 'prices', filter: null, multi: true } }, { remove: { collection: 'prices' } }, { update: raise }]) {
    assert.match((await execute(operation)).failure.message, /`filter` is missing or null/);
  }
  const keyed = await execute({ update: { ...raise, filter: { _id: 1 } } }, { 'idempotency-key': 'k1' });
  assert.deepEqual([keyed.code, count('prices', { price: 200 })], ['invalid_argument', before]);
  assert.equal((await execute({ remove: { collection: 'prices', filter: {}, multi: true } })).removed.removed, PRICES + 1);
});

test('a bulk update or an import runs a trigger only if told to, and an app is not asked', async () => {
  const setStep = (step) => update('orders', {}, { $set: { step } });
  assert.deepEqual(rows(...setStep(1), '--dry-run')[0].trigger_runs, { 'journal/paid': 2 });
  const refused = refusal(...setStep(1));
  assert.match(refused.stderr, /would run 2 times[^]*--triggers run or --triggers skip/);
  const byApi = (step) => ({ update: { collection: 'orders', filter: {}, update: { $set: { step } }, multi: true } });
  assert.equal((await execute(byApi(1))).failure.code, 'TRIGGERS_UNDECIDED');
  const old = fileOf([{ _id: 'old', paid: true, step: 0 }]);
  assert.match(cli('db', 'import', 'orders', old, '--dry-run'), /"would_write":1/);
  assert.deepEqual([refused.status, refusal('db', 'import', 'orders', old).status, count('orders', { step: { $exists: true } })], [6, 6, 0]);

  // No trigger would run for this one.
  cli(...update('orders', { paid: false }, { $set: { step: 1 } }));
  cli(...setStep(2), '--triggers', 'skip');
  for (const [n, node] of dev.http.entries()) assert.equal((await execute(byApi(10 + n), { 'yunbase-triggers': 'skip' })).updated.modified, 3, node);
  cli('db', 'import', 'orders', old, '--triggers', 'skip');
  cli(...setStep(3), '--triggers', 'run');
  await db().collection('orders').where({ step: 3 }).update({ step: 4, paid: true });

  // The changes of a document arrive in order, so any other run would have come before these.
  const runs = (by) => rows('db', 'find', 'runs', JSON.stringify({ by })).map(({ order, step }) => `${order}${step}`).sort();
  await retry(async () => assert.deepEqual([runs('journal'), runs('notify')], [['a3', 'a4', 'b3', 'b4', 'c4', 'old3', 'old4'], ['c4']]));
});

test('a script and a $merge run a trigger only if told to, and /tcb is not asked', async () => {
  const script = (step) => ['db', 'run', `db.collection("orders").where({paid: true}).update({data: {step: ${step}}})`, '--yes'];
  const merge = (step) => ['db', 'aggregate', 'orders', JSON.stringify([{ $match: { _id: 'a' } }, { $set: { step } }, { $merge: 'orders' }])];
  for (const words of [script(20), merge(20)]) {
    const { status, stderr } = refusal(...words);
    assert.deepEqual([status, /--triggers run or --triggers skip/.test(stderr)], [6, true], stderr);
    assert.match((await cliAside(...words, '--dry-run')).stderr, /trigger paid of function journal (would run 4 times|could run)/);
  }
  cli(...merge(20), '--dry-run', '--triggers', 'run');
  assert.equal(count('orders', { step: 20 }), 0);
  cli(...script(21), '--triggers', 'skip');
  cli(...merge(22), '--triggers', 'skip');
  assert.deepEqual([count('orders', { step: 21 }), count('orders', { step: 22 })], [3, 1]);

  cli(...merge(23), '--triggers', 'run');
  cli('db', 'run', 'db.collection("orders").doc("b").update({data: {step: 24}})');
  cli(...script(25), '--triggers', 'run');
  const query = 'db.collection("orders").where({_id: _.in(["c"])}).update({data: {step: 26}})';
  await fetch(`${nextNode()}/tcb/databaseupdate?access_token=${dev.secretId}.${dev.secretKey}`, { method: 'POST', body: JSON.stringify({ env: dev.env, query }) });
  const runs = () => rows('db', 'find', 'runs', '{"step": {"$gte": 20}}').map(({ order, step }) => `${order}${step}`).sort();
  await retry(async () => assert.deepEqual(runs(), ['a23', 'a25', 'b24', 'b25', 'c25', 'c26', 'old25']));
});

test('an interrupted import that is repeated on another machine stores no row twice', () => {
  const input = '{"n":1}\n{"n":1}\n{"n":}\n{"n":2}\n';
  /** Each run has its own home directory and its own copy of the file. */
  const importing = (collection, ...flags) => {
    const home = folderOf({});
    writeFileSync(path.join(home, 'rows.jsonl'), input);
    const words = ['db', 'import', collection, collection === 'piped' ? '-' : path.join(home, 'rows.jsonl'), ...flags, ...target, '-o', 'jsonl'];
    const { stdout } = spawnSync(binary, words, { input, encoding: 'utf8', env: { ...process.env, HOME: home, XDG_STATE_HOME: home } });
    return stdout && JSON.parse(stdout);
  };
  const checkpoint = ['--resume', path.join(folderOf({}), 'progress.json')];
  for (const [collection, flags] of [['copied', []], ['piped', []], ['resumed', checkpoint]]) {
    // The rows of a batch are stored before its rejections stop the import.
    importing(collection, '--limit', '3', '--max-rejected', '0', ...flags);
    const { written, skipped, rejected } = importing(collection);
    assert.deepEqual([written, skipped, rejected], [1, 2, 1], collection);
    assert.deepEqual(rows('db', 'find', collection).map(({ n }) => n), [1, 1, 2]);
  }
  assert.equal(importing('copied').written, 3, 'a finished import is forgotten');
});

test('a collection that a trigger follows cannot be renamed', async () => {
  const refused = refusal('db', 'collection', 'rename', 'orders', 'sales');
  assert.deepEqual([refused.status, /trigger `paid` of function `journal` follows it/.test(refused.stderr)], [5, true]);
  assert.equal((await execute({ renameCollection: { collection: 'orders', to: 'sales' } })).failure.code, 'DATABASE_COLLECTION_IN_USE');
  cli('db', 'collection', 'rename', 'prices', 'costs');
});

test('an error shows the escape sequences of a stored value as text', () => {
  cli('db', 'insert', 'costs', JSON.stringify({ _id: '\u001b[2J', price: '\u001b]0;x\u0007' }));
  const { stderr } = refusal(...update('costs', {}, [{ $set: { price: { $toInt: '$price' } } }]));
  assert.ok(stderr.includes('\\u001b[2J') && !stderr.includes('\u001b') && !stderr.includes('\u0007'), JSON.stringify(stderr));
});
