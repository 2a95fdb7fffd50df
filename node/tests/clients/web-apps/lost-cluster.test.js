'use strict';
// Signed-in clients carry on when a new cluster, restored from a backup, takes the place of a lost one.

const assert = require('node:assert/strict');
const path = require('node:path');
const { test } = require('node:test');
const { open } = require('../browser/chromium');
const { BINARY, succeed } = require('../../lib/processes');
const { createPhone, openApp, request, secretFile, write } = require('./harness');

const port = Number(process.env.YUNBASE_TEST_PORT || 17600) + 480;
const [env, host] = ['shop', `127.0.0.1:${port}`];

/** Starts an empty cluster at `host`, and returns its command line. */
async function start(t) {
  const dir = path.join(write({}), 'dev');
  const run = (...words) => succeed(BINARY, words);
  await run('dev', '--nodes', '1', '--port', String(port), '--dir', dir, '--detach');
  const stop = () => run('dev', 'stop', '--dir', dir);
  t.after(() => stop().catch(() => {}));
  return { stop, cli: (...words) => run(...words, '--target', dir) };
}

const post = (route, body, token) => request(`http://${host}${route}`, {
  method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) },
});

test('js-sdk 1, 2 and 3 and the Mini Program client keep their users', async (t) => {
  const [lost, chromium] = await Promise.all([start(t), open([1, 2, 3])]);
  t.after(() => chromium.close());
  await lost.cli('env', 'create', env);
  await lost.cli('policy', 'preset', 'open', '--env', env);
  await lost.cli('db', 'collection', 'create', 'notes', '--env', env);
  const pages = [];
  for (const major of [1, 2, 3]) {
    const page = await openApp(chromium, { major, env, host });
    await page.evaluate(async (by) => {
      const { app, auth } = globalThis;
      await (by === 1 ? auth.anonymousAuthProvider().signIn() : auth.signInAnonymously());
      globalThis.notes = app.database().collection('notes');
      await globalThis.notes.add({ by });
    }, major);
    pages.push(page);
  }
  const phone = createPhone();
  phone.client.install({ url: `http://${host}` });
  phone.wx.cloud.init({ env });
  const notes = phone.wx.cloud.database().collection('notes');
  await notes.add({ data: { by: 'phone' } });
  const { access_token, refresh_token } = (await post(`/auth/v1/signin/anonymously?client_id=${env}`, {})).json;

  const repo = ['--repo', write({}), '--password-file', secretFile('a long backup password'), '--env', env];
  await lost.cli('backup', 'create', ...repo);
  await lost.stop();
  const successor = await start(t);
  await successor.cli('backup', 'restore', ...repo, '--yes');

  const call = async (token) => (await post('/v1/functions/absent', {}, token)).json.code;
  const me = async (token) => (await request(`http://${host}/auth/v1/user/me`, { headers: { authorization: `Bearer ${token}` } })).status;
  assert.equal(await call(access_token), 'ACCESS_TOKEN_EXPIRED');
  // js-sdk signs its user out if this request is refused.
  assert.equal(await me(access_token), 200);
  const forged = `${access_token.slice(0, access_token.lastIndexOf('.'))}.${'A'.repeat(86)}`;
  assert.equal(await me(forged), 401);
  const read = { action: 'database.queryDocument', env, collectionName: 'notes', access_token: forged };
  assert.equal((await post('/web', read)).json.code, 'ACCESS_TOKEN_EXPIRED');

  for (const [at, page] of pages.entries()) {
    const found = await page.evaluate(async () => {
      await globalThis.auth.getUserInfo();
      return globalThis.notes.get();
    });
    assert.deepEqual(found.data?.map(({ by }) => by), [at + 1], JSON.stringify(found));
  }
  assert.deepEqual(Array.from((await notes.get()).data, ({ by }) => by), ['phone']);

  await successor.cli('auth', 'rotate-signing-key', '--env', env);
  assert.equal(await me(access_token), 401);
  const renewed = await post(`/auth/v1/token?client_id=${env}`, { grant_type: 'refresh_token', refresh_token });
  assert.equal(await call(renewed.json.access_token), 'FUNCTION_NOT_FOUND');
});
