'use strict';
// The latest js-sdk in Chromium: the examples of the console and the manual run as they are written, against an IP address.

const assert = require('node:assert/strict');
const { after, before, test } = require('node:test');
const { codeOf } = require('../../lib/pages');
const { cli, dev } = require('../js-sdk-3/harness');
const { add, administrator, newCollection } = require('../js-sdk-3/http');
const { OUTCOME, provokeConflicts } = require('../js/conflicts');
const { consoleModule } = require('../js/latest');
const { open } = require('./chromium');

const url = new URL(dev.http[0]);

let chromium;
before(async () => {
  chromium = await open(['latest']);
});
after(() => chromium.close());

/** Runs an example for a new visitor, and returns the value of the expression `result`. The page has already imported the SDK. */
async function run(code, result) {
  const page = await chromium.visit('latest');
  const value = await page.evaluate(`(async () => {\n${code.replace(/^import .*/, '')}\nreturn ${result};\n})()`);
  assert.deepEqual(page.errors, []);
  return value;
}

test('LS04: the example of the console reads documents', async () => {
  cli('db', 'collection', 'create', 'todos');
  cli('rules', 'set', 'todos', 'readonly');
  await add({ token: administrator }, 'todos', { _id: 'first' });
  assert.deepEqual(await run(consoleModule('enter/snippets.ts').snippets(dev.env, url).web.code, 'data'), [{ _id: 'first' }]);
});

test('LS02: with the example of the manual, conflicts are retried, and a duplicate _id has its code', async () => {
  const example = codeOf('reference/api.md#browsers')[0].replace("'prod'", `'${dev.env}'`).replace("'db.example.com', 'https'", `'${url.host}', 'http'`);
  assert.deepEqual(await run(example, `(${provokeConflicts})(app.database(), '${await newCollection()}')`), OUTCOME);
});
