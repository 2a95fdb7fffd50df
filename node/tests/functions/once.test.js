'use strict';
// On one node, at most one attempt of a call, a timer or a trigger has effects, unless its function is `repeatable`.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { retry, until } = require('../lib/wait');
const { Shop } = require('./orders');

const shop = new Shop(24420, { alert_delay_s: 1 });

/** Each function credits the wallet of its name in one way, and then goes on as `rest` says. */
const crediting = (wallet, credit, rest) => `const cloud = require('wx-server-sdk');
cloud.init();
const db = cloud.database();
const [wallets, id, data] = [db.collection('wallets'), '${wallet}', { n: db.command.inc(100) }];
const isOpen = async () => (await db.collection('gates').count()).total > 0;
const gate = async () => { while (!(await isOpen())) await new Promise((resolve) => setTimeout(resolve, 200)); };
exports.main = async () => { ${credit}; ${rest}; return id; };`;

const PLAIN = 'await wallets.doc(id).update({ data })';
const CALLS = {
  plain: PLAIN,
  bulk: 'await wallets.where({ owner: id }).update({ data })',
  transaction: "await db.runTransaction((tx) => tx.collection('wallets').doc(id).update({ data }))",
  // The node handles a large request on another thread.
  large: "await wallets.doc(id).update({ data: { ...data, note: 'x'.repeat(100_000) } })",
  nested: "await cloud.callFunction({ name: 'helper' })",
};
const on = (collection, settings) => [{ name: 'inserted', type: 'change', collection, ...settings }];
const THROW = "throw new Error('no message')";
const FAILING = {
  failed: { source: crediting('failed', PLAIN, THROW), triggers: on('sales') },
  stated: { source: crediting('stated', PLAIN, THROW), triggers: on('sales', { retries: 1 }) },
  harmless: { source: crediting('harmless', '', THROW), triggers: on('sales', { retries: 0 }) },
  declared: { source: crediting('declared', PLAIN, `if ((await wallets.doc(id).get()).data.n < 200) ${THROW}`), triggers: on('sales'), repeatable: true },
};
const CUT_OFF = [...Object.keys(CALLS), 'timer', 'trigger'];

const balances = async (names) => {
  const wallets = await shop.documents('wallets');
  return Object.fromEntries(names.map((name) => [name, wallets.find(({ _id }) => _id === name).n]));
};
const all = (names, value) => Object.fromEntries(names.map((name) => [name, value]));
const letters = async () => JSON.parse(await shop.cli('fn', 'dead-letters', '-o', 'json'));

before(async () => {
  await shop.bootstrap();
  for (const name of ['wallets', 'gates', 'sales', 'orders']) await shop.cli('db', 'collection', 'create', name);
  const wallets = [...CUT_OFF, ...Object.keys(FAILING), 'again', 'waiting'].map((name) => ({ _id: name, owner: name, n: 0 }));
  await shop.cli('db', 'insert', 'wallets', JSON.stringify(wallets));
  await shop.deploy({
    ...Object.fromEntries(Object.entries(CALLS).map(([name, credit]) => [name, { source: crediting(name, credit, 'await gate()') }])),
    ...FAILING,
    helper: { source: crediting('nested', PLAIN, '') },
    again: { source: crediting('again', PLAIN, 'await gate()'), repeatable: true },
    waiting: { source: crediting('waiting', 'await gate()', PLAIN) },
    trigger: { source: crediting('trigger', PLAIN, 'await gate()'), triggers: on('orders', { retries: 3 }) },
    // Only a run for the first due time credits, so a later one cannot pass for a repetition.
    timer: {
      source: crediting('timer', `const [first = event.Time] = (await wallets.doc(id).get()).data.times ?? [];
        const times = db.command.push(event.Time);
        if (first !== event.Time) return wallets.doc(id).update({ data: { times } });
        await wallets.doc(id).update({ data: { ...data, times } })`, 'await gate()').replace('main = async ()', 'main = async (event)'),
      triggers: [{ name: 'tick', type: 'timer', config: '* * * * * * *' }],
    },
  });
});

test('a trigger that fails after a write is retried only if somebody has asked for that', async () => {
  await shop.cli('db', 'insert', 'sales', '{}');
  await retry(async () => {
    assert.deepEqual(Object.fromEntries((await letters()).map((letter) => [letter.function, letter.attempts])), { failed: 1, stated: 2, harmless: 1 });
    assert.deepEqual(await balances(Object.keys(FAILING)), { failed: 100, stated: 200, harmless: 0, declared: 200 });
  });
  assert.match((await letters()).find((letter) => letter.function === 'failed').error, /no message.*had an effect/);
});

test('after a kill, what has written is reported and not run again', async () => {
  const [node] = shop.nodes;
  const call = (name, attempt) => shop.call(node, `key-${name}`, { name, attempt });
  const firsts = [...Object.keys(CALLS), 'again', 'waiting'].map((name) => call(name, 1).catch(() => {}));
  await shop.cli('db', 'insert', 'orders', '{}');
  await retry(async () => assert.deepEqual(await balances([...CUT_OFF, 'again']), all([...CUT_OFF, 'again'], 100)));
  await node.server.stop('SIGKILL');
  await Promise.all(firsts);
  await shop.restart(node);
  await shop.cli('db', 'insert', 'gates', '{}');

  for (const name of Object.keys(CALLS)) assert.equal((await call(name, 2)).code, 'OUTCOME_UNKNOWN', name);
  assert.deepEqual([await call('again', 2), await call('waiting', 2)], ['again', 'waiting']);
  await retry(async () => assert.match((await letters()).find((letter) => letter.function === 'trigger').error, /OUTCOME_UNKNOWN/));
  const times = async () => (await shop.documents('wallets')).find(({ _id }) => _id === 'timer').times;
  await until(async () => (await times()).length > 1);
  const due = await times();
  assert.equal(new Set(due).size, due.length);
  assert.deepEqual(await balances([...CUT_OFF, 'again', 'waiting']), { ...all(CUT_OFF, 100), again: 200, waiting: 100 });

  const issues = JSON.parse((await shop.attempt(['doctor', '-o', 'json'])).stdout).filter(({ check }) => check === 'calls_cut_off');
  assert.deepEqual(issues.map(({ subject }) => subject).sort(), [...CUT_OFF].sort());
  const [{ operation }] = await shop.rows('db', 'history', 'wallets', '--origin', 'function:plain');
  assert.match(issues.find(({ subject }) => subject === 'plain').problem, new RegExp(`key-plain at \\S+, operation ${operation}`));
  await retry(async () => assert.match(await shop.cli('alert', 'firing'), /calls_cut_off.*timer/));
});
