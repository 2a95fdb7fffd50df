'use strict';
// The latest node-sdk on a server: the examples of the console and the manual run as they are written, against an IP address.

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { after, test } = require('node:test');
const { promisify } = require('node:util');
const { codeOf } = require('../../lib/pages');
const { auth, cli } = require('../js-sdk-3/harness');
const { newUser } = require('../js-sdk-3/http');
const { collection, db, dev, initLatest, newName, options } = require('./cluster');
const { OUTCOME, provokeConflicts } = require('./conflicts');
const { LATEST_DIR, consoleModule } = require('./latest');

const url = new URL(dev.http[0]);
const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-latest-'));
fs.symlinkSync(path.join(LATEST_DIR, 'node_modules'), path.join(folder, 'node_modules'));
after(() => fs.rmSync(folder, { recursive: true }));

/** Runs an example as a program of its own, and returns the value of the expression `result`. */
async function run(code, result, variables) {
  const file = path.join(folder, `${newName()}.mjs`);
  fs.writeFileSync(file, `${code}\nprocess.stdout.write(JSON.stringify(${result}), () => process.exit());`);
  const { stdout } = await promisify(execFile)(process.execPath, [file], { env: { ...process.env, ...variables } });
  return JSON.parse(stdout);
}

function newKey() {
  const { secret_id, secret_key } = cli('key', 'create', '--env', dev.env);
  return { YUNBASE_SECRET_ID: secret_id, YUNBASE_SECRET_KEY: secret_key };
}

test('LS01: the example of the console reads documents, retries conflicts and looks up a user', async () => {
  assert.equal(url.hostname, '127.0.0.1');
  await db().createCollection('todos');
  await db().collection('todos').add({ _id: 'first' });
  const [{ uid }, { collectionName }] = [await newUser(), await collection()];
  const { code } = consoleModule('enter/snippets.ts').snippets(dev.env, url).node;
  const result = `[data, await (${provokeConflicts})(app.database(), '${collectionName}'), (await app.auth().getEndUserInfo('${uid}')).userInfo.uuid]`;
  assert.deepEqual(await run(code, result, newKey()), [[{ _id: 'first' }], OUTCOME, uid]);
});

test('LS04: the example of the manual stores a file and looks up a user, also by an alias of the environment', async () => {
  const [{ uid }, { collectionName }, alias] = [await newUser(), await collection([{ _id: 'a' }]), `old-${process.pid}`];
  cli('env', 'alias', 'add', alias, '--env', dev.env);
  const example = codeOf('reference/api.md#servers').at(-1).replaceAll('db.example.com', url.host).replaceAll('https', 'http');
  const result = `[
    (await app.database().collection('${collectionName}').get()).data,
    String((await app.downloadFile(await app.uploadFile({ cloudPath: '${newName()}', fileContent: Buffer.from('text') }))).fileContent),
    (await app.auth().getEndUserInfo('${uid}')).userInfo.uuid,
  ]`;
  for (const env of [dev.env, alias]) {
    assert.deepEqual(await run(example.replace("'prod'", `'${env}'`), result, newKey()), [[{ _id: 'a' }], 'text', uid], env);
  }
});

test('AU04: the example of the console makes a ticket that signs a user in', async () => {
  const { KEY_FILE, ticketCode } = consoleModule('users/signIn/snippets.ts');
  fs.writeFileSync(path.join(folder, KEY_FILE), JSON.stringify({ ...cli('auth', 'ticket-key', 'create'), env_id: dev.env }));
  const ticket = await run(ticketCode(dev.env), 'ticket');
  const { status, body } = await auth('POST', '/v1/signin/custom', { body: { provider_id: 'custom', ticket } });
  assert.equal(status, 200, JSON.stringify(body));
});

test('LS05: a read by _id throws if the document is missing, or has a field named code', async () => {
  const { collectionName } = await collection([{ _id: 'coupon', code: 'SPRING' }]);
  const own = initLatest(options()).database();
  const items = own.collection(collectionName);
  await assert.rejects(items.doc('absent').get(), { code: 'DOCUMENT_NOT_FOUND' });
  await assert.rejects(items.where({ _id: 'absent' }).get(), { code: 'DOCUMENT_NOT_FOUND' });
  await assert.rejects(items.doc('coupon').get(), { code: 'SPRING' });
  const found = async (id) => (await items.where({ _id: own.command.in([id]) }).get()).data;
  assert.deepEqual([await found('absent'), await found('coupon')], [[], [{ _id: 'coupon', code: 'SPRING' }]]);
});
