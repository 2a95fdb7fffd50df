'use strict';
// Opens a data folder at feature level 1 whose last writes are only in the Raft log. The level rises by itself, and those writes
// must still get the results that they had when they were committed. It uses the same ports as the other tests in this folder.

const assert = require('node:assert/strict');
const { after, before, test } = require('node:test');
const { unpack } = require('./fixture');
const { enterScratch, start } = require('./release-0.2.0/operator');
const { cli, resultsIn, writeTo } = require('./unapplied-log/content');

let server;
before(async () => {
  enterScratch();
  unpack('unapplied-log', 'data');
  server = await start();
});
after(() => server?.kill());

test('the level has risen when the node is ready', async () => {
  const { level, available_level: available } = await cli('cluster', 'upgrade', 'status');
  assert.ok(level >= 5 && level === available, `level ${level} of ${available}`);
});

test('the entries of the log are applied once, under level 1', async () => {
  assert.deepEqual(await resultsIn('logged'), { marked: [['上海', 'first']], foundByLetters: 0, operations: 0 });
});

test('the same writes now have the results of the new level', async () => {
  await writeTo('later');
  assert.deepEqual(await resultsIn('later'), { marked: [['重庆', 'first']], foundByLetters: 2, operations: 2 });
});
