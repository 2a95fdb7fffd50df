'use strict';
// Transactions that must end alike with every SDK, on a server, in a page and in a function.

/**
 * Runs a transaction that has a conflict at a step and then at its commit, rolls one back, and adds a duplicate `_id`.
 * It uses nothing outside its body, because pages and functions get its source.
 * @param {any} db
 * @param {string} name An empty collection.
 */
async function provokeConflicts(db, name) {
  const items = db.collection(name);
  /** @type {(call: Promise<any>) => Promise<string>} */
  const codeOf = (call) => call.then((result) => result?.code ?? 'no error', (error) => error.code);
  await items.add({ _id: 'a', n: 0 });

  let runs = 0;
  const result = await db.runTransaction(async (/** @type {any} */ transaction) => {
    runs += 1;
    const item = transaction.collection(name).doc('a');
    await item.get();
    if (runs === 1) await items.doc('a').update({ n: 10 });
    await item.update({ n: db.command.inc(1) });
    if (runs === 2) await items.doc('a').update({ n: 20 });
    return 'done';
  });

  const dropped = await db.startTransaction();
  await dropped.collection(name).add({ _id: 'dropped', n: 1 });
  await dropped.rollback();

  const duplicate = await codeOf(items.add({ _id: 'a', n: 2 }));
  const duplicateInside = await codeOf(db.runTransaction(async (/** @type {any} */ transaction) => {
    await transaction.collection(name).add({ _id: 'partial', n: 3 });
    return transaction.collection(name).add({ _id: 'a', n: 3 });
  }));
  const { data } = await items.get();
  return { result, runs, duplicate, duplicateInside, stored: data.map((/** @type {any} */ { _id, n }) => [_id, n]) };
}

/** @param {string} code Of a duplicate `_id`. */
const outcome = (code) => ({ result: 'done', runs: 3, duplicate: code, duplicateInside: code, stored: [['a', 21]] });
/** What it returns with js-sdk 3 and node-sdk 4. */
const OUTCOME = outcome('DATABASE_DUPLICATE_WRITE');
const OUTCOME_OF_NODE_SDK_3 = outcome('DATABASE_REQUEST_FAILED');

module.exports = { OUTCOME, OUTCOME_OF_NODE_SDK_3, provokeConflicts };
