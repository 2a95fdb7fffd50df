'use strict';
// A restored copy takes over the name of its original while a page is signed in.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { open } = require('../browser/chromium');
const { cli, createCollection, createEnv, env, knownEverywhere, newName, secretFile, urls, write } = require('./harness');

test('js-sdk 3 renews its token and keeps its user', async (t) => {
  const [chromium] = await Promise.all([open([3]), createEnv()]);
  t.after(() => chromium.close());
  const notes = await createCollection();
  const page = await chromium.visit(3);
  await page.evaluate(async (options) => {
    const app = globalThis.cloudbase.init({ env: options.env });
    app.registerHost(options.host, 'http');
    await app.auth().signInAnonymously();
    globalThis.notes = app.database().collection(options.notes);
    await globalThis.notes.add({ text: 'mine' });
  }, { env, notes, host: new URL(urls[0]).host });

  const [repo, copy] = [['--repo', write({}), '--password-file', secretFile('a long backup password')], newName()];
  await cli('backup', 'create', ...repo, '--env', env);
  await cli('backup', 'restore', ...repo, '--env', env, '--as', copy, '--yes');
  await cli('env', 'delete', env, '--yes');
  await cli('env', 'purge', env, '--yes');
  await cli('env', 'alias', 'add', env, '--env', copy);
  await knownEverywhere(env);
  const found = await page.evaluate(() => globalThis.notes.get().catch((error) => ({ error: error.message ?? JSON.stringify(error) })));
  assert.deepEqual(found.data?.map(({ text }) => text), ['mine'], JSON.stringify(found));
});
