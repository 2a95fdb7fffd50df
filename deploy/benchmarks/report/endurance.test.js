// The verdicts of the endurance run, on fixed books and samples.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { imbalances } = require('../endurance/balance');
const { kindOf } = require('../endurance/descriptors');
const { descriptorsByQuarter, drift } = require('../endurance/drift');
const { report } = require('../endurance/report');

const order = { _openid: 'ann', item: 'tea', count: 2, amount: 990 };
const payment = { amount: 990, transaction: 't1' };

/** Order a is paid, b is canceled, and the call for c failed. */
function balanceAfter(change) {
  const orders = Object.fromEntries(['a', 'b', 'c'].map((number) => [number, { ...order, isAcknowledged: number !== 'c' }]));
  const ledger = { imported: 5, stock: { tea: 10 }, orders, payments: { a: payment }, files: { f: 'h' } };
  const books = {
    imported: 5,
    items: [{ _id: 'tea', stock: 8 }],
    orders: [{ _id: 'a', ...order, status: 'paid' }, { _id: 'b', ...order, status: 'canceled' }],
    receipts: [{ number: 'a', ...payment }],
    files: { f: 'h' },
  };
  change(books, ledger);
  return imbalances(ledger, books);
}

test('the books balance with or without an unacknowledged order', () => {
  assert.deepEqual(balanceAfter(() => {}), []);
  assert.deepEqual(balanceAfter(({ orders }) => orders.push({ ...orders[1], _id: 'c' })), []);
});

test('each lost, repeated or changed record is an imbalance', () => {
  for (const [change, ...expected] of [
    [({ items }) => items[0].stock--, 'the stock of tea is 7 instead of 8'],
    [({ orders }) => orders.pop(), 'b was acknowledged and is missing'],
    [({ orders }) => orders.push({ ...orders[1], _id: 'd' }), 'd was never sent'],
    [({ orders }) => (orders[0]._openid = 'bob'), 'the _openid of a is bob instead of ann'],
    [({ receipts }) => receipts.push(receipts[0]), 'a has a second receipt'],
    [({ receipts }) => receipts[0].amount++, 'the receipt of a is 991 in t1 instead of 990 in t1'],
    [(_, { payments }) => (payments.b = payment), 'the status of b is canceled instead of paid', 'the receipt of b is missing instead of 990 in t1'],
    [(_, { payments }) => delete payments.a, 'the status of a is paid instead of canceled', 'a has a receipt and no payment'],
    [({ files }) => delete files.f, 'the hash of file f is missing instead of h'],
    [(books) => books.imported--, 'the number of imported orders is 4 instead of 5'],
  ]) assert.deepEqual(balanceAfter(change), expected);
});

/** Three samples for each quarter of two hours. Those from the position `from` on have changes, to node 1 and to the sample. */
function samplesWith(ofNode, ofSample, from = 9) {
  const usage = { memory_mib: 100, descriptors: 100, cpu_us: 1000, disk_mib: 1000, chunks_mib: 200, raft_mib: 20, by_kind: { Sockets: 100 } };
  return Array.from({ length: 12 }, (_, n) => ({
    second: 600 * (n + 1), calls: 100, errors: 0, wrong: 0, failures: {}, live_mib: 500, files_mib: 200,
    nodes: [{ ...usage, ...(n >= from && ofNode) }, usage, usage], ...(n >= from && ofSample),
  }));
}
const drifted = (...changes) => drift(samplesWith(...changes), 7200, 0).filter(({ passed }) => !passed).map(({ name }) => name);

test('growth of over a fifth is drift, even if only the spared node has it', () => {
  assert.deepEqual(drifted({ memory_mib: 120, descriptors: 120, cpu_us: 1600 }), []);
  assert.deepEqual(drifted({ memory_mib: 121 }), ['Memory of node 1, MiB']);
  assert.deepEqual(drifted({ descriptors: 161 }), ['Descriptors of all nodes', 'Descriptors of node 1']);
  assert.deepEqual(drifted({ cpu_us: 1601 }), ['CPU time per call, µs']);
});

test('descriptors are reported by kind and quarter', () => {
  assert.deepEqual(['/d/7.sst', '/d/8.blob', '/d/7.sst (deleted)', '/d/LOCK', 'socket:[5]', 'pipe:[6]'].map(kindOf),
    ['RocksDB tables', 'RocksDB tables', 'Deleted files', 'Other files', 'Sockets', 'Pipes and event queues']);
  assert.deepEqual(descriptorsByQuarter(samplesWith({ by_kind: { Sockets: 90, 'Deleted files': 4 } }), 7200, 0),
    [{ kind: 'Deleted files', medians: [0, 0, 0, 4] }, { kind: 'Sockets', medians: [100, 100, 100, 90] }]);
});

test('the disk may grow only with live data, or briefly', () => {
  assert.deepEqual(drifted({ disk_mib: 1100, raft_mib: 600 }), ['Disk of node 1, MiB', 'Raft log of node 1, MiB']);
  assert.deepEqual(drifted({ disk_mib: 1100 }, { live_mib: 600 }), []);
  assert.deepEqual(drifted({ disk_mib: 1100, chunks_mib: 300 }, { live_mib: 600 }), ['Chunks of node 1, MiB']);
  assert.deepEqual(drifted({ disk_mib: 2000 }, {}, 10), []);
});

test('a quarter without samples fails every verdict', () => {
  assert.deepEqual(drift(samplesWith().slice(0, 9), 7200, 0).filter(({ passed }) => passed), []);
});

test('an imbalance, drift, wrong answers, many failures or a failed drill fail the run', () => {
  const passes = (changes) => report({ caption: '', seconds: 7200, samples: samplesWith(), events: [], spared: 0, kinds: {}, checks: {}, ...changes }).passed;
  const drills = [{ kind: 'drill', from: 1, until: 2 }, { kind: 'drill', from: 5, until: 7, error: 'no leader' }];
  const events = [...drills, { kind: 'kill', node: 2, from: 6, until: 9 }];
  assert.ok(passes({ events }));
  for (const changes of [
    { checks: { balance: ['a is missing'] } }, { events: drills }, { events: [...events, { ...drills[1], error: '{"passed":false}' }] },
    { samples: samplesWith({}, { errors: 1, failures: { UNAVAILABLE: { count: 1 } } }) },
    { samples: samplesWith({ memory_mib: 121 }) }, { samples: samplesWith({}, { wrong: 1 }) }, { samples: samplesWith({}, { errors: 9 }) },
  ]) assert.equal(passes(changes), false);
});
