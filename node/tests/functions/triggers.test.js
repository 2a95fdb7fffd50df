'use strict';
// Functions that run by themselves, and calls that are asked for twice: each runs once in the cluster.

const test = require('node:test');
const assert = require('node:assert/strict');
const { call, cli, db, deployWithoutPackages, eventually, newName, pause, together } = require('./harness');

/** Long enough for a second run to show, had there been one. */
const QUIET_MS = 500;
const ARTICLES = 30;
/** A change whose call fails, as on a busy machine, is given again after pauses that double. */
const DELIVERED_MS = 60000;

test.before(async () => {
  for (const name of ['journal', 'reminders', 'articles']) {
    await db().createCollection(name).catch((error) => {
      if (error.code !== 'DATABASE_COLLECTION_ALREADY_EXIST') throw error;
    });
  }
  deployWithoutPackages('journal');
});

const entries = async (query) => (await db().collection('journal').where(query).limit(1000).get()).data;

test('FN06: a timer runs once for each due time, whatever the number of nodes', async () => {
  const runs = async () => (await db().collection('reminders').orderBy('Time', 'asc').limit(1000).get()).data;
  deployWithoutPackages('remind');
  try {
    await eventually(1, async () => assert.ok((await runs()).length >= 3));
  } finally {
    cli('fn', 'delete', 'remind', '--yes');
  }
  const seen = await runs();
  const times = seen.map((run) => Date.parse(run.Time));
  assert.equal(new Set(times).size, times.length, JSON.stringify(seen));
  for (const time of times) assert.equal(time % 2000, 0, `${new Date(time).toISOString()} was not due`);
  assert.ok(seen.every((run) => run.Type === 'Timer' && run.TriggerName === 'everyTwoSeconds' && run.Time.endsWith('Z')));
  // One that had begun may still end; no other begins.
  await pause(2000 + QUIET_MS);
  assert.ok((await runs()).length <= seen.length + 1);
});

test('a trigger sees each new document once, and nothing else', async () => {
  const articles = () => db().collection('articles');
  const run = newName();
  const ids = Array.from({ length: ARTICLES }, (unused, n) => `${run}-${n}`);
  await together(ARTICLES - 10, 4, (n) => articles().add({ _id: ids[n], text: `${n}` }));
  await articles().add(ids.slice(-10).map((_id) => ({ _id, text: 'one of ten' })));
  await articles().doc(ids[0]).update({ text: 'changed' });
  await articles().doc(ids[1]).remove();
  const about = { about: new RegExp(`^${run}-`) };
  await eventually(1, async () => assert.equal((await entries(about)).length, ARTICLES), DELIVERED_MS);
  await pause(QUIET_MS);
  const seen = await entries(about);
  assert.deepEqual(seen.map((entry) => entry.about).sort(), [...ids].sort());
  const event = JSON.parse(seen.find((entry) => entry.about === ids[0]).event);
  assert.deepEqual([event.TriggerName, event.Collection, event.Operation, event.Document.text], ['newArticle', 'articles', 'insert', '0']);
});

test('FN01: a call with an idempotency key runs once, through whichever nodes it is asked for', async () => {
  const about = newName();
  const headers = { 'idempotency-key': about };
  const first = await Promise.all(Array.from({ length: 6 }, () => call('journal', { about }, { headers })));
  first.push(await call('journal', { about }, { headers }));
  assert.equal(new Set(first).size, 1);
  assert.deepEqual((await entries({ about })).map((entry) => entry._id), [first[0]]);
  await call('journal', { about });
  assert.equal((await entries({ about })).length, 2);
});

test('a call that the command line names runs once', async () => {
  const about = newName();
  const invoke = () => cli('fn', 'invoke', 'journal', '--data', JSON.stringify({ about }), '--request-id', about);
  assert.equal(invoke(), invoke());
  assert.deepEqual((await entries({ about })).map((entry) => entry.requestId), [about]);
});
