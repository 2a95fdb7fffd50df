'use strict';
// Generates format-1/data.tar.gz and format-1/expected.json with the yunbase binary in YUNBASE_BIN.
//
// The committed files were written by version 0.1.0 (commit 8dd9c7e). Do not regenerate them with a later
// version: they stand for data that users already have. This script refuses to overwrite them.
//
// Needs YUNBASE_NPM_DIR, YUNBASE_FUNCTIONS_RUNTIME, GNU tar and faketime. RocksDB records the host name in
// its tables, so run it under a neutral one (`unshare --uts`).

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { retry } = require('../lib/wait');
const client = require('./client');
const { futureClock, pack } = require('./fixture');
const content = require('./format-1/content');
const { readListings } = require('./listings');
const { startServer } = require('./server');

const { ENV, FUTURE_ENV, FUTURE_OPERATOR, ROOT_KEY, ROOT_OPERATOR } = content;
/** @typedef {import('./format-1/content').Stage} Stage */

const DATA_DIR = '/tmp/yunbase-format-1';
const ARCHIVE = path.join(__dirname, 'format-1', 'data.tar.gz');
const EXPECTED = path.join(__dirname, 'format-1', 'expected.json');

const root = client.apiKey(ROOT_KEY);
/** @type {(method: string, body?: object) => Promise<any>} */
const rpc = (method, body) => client.rpc(root, method, body);
/** @type {(operation: object, env?: string) => Promise<any>} */
const execute = (operation, env = ENV) => client.execute(root, env, operation);

/**
 * @param {string} collection
 * @param {object[]} [documents]
 * @param {string} [env]
 */
async function createCollection(collection, documents = [], env = ENV) {
  await execute({ createCollection: { collection } }, env);
  if (documents.length > 0) await execute({ insert: { collection, documents } }, env);
}

/**
 * Creates an index and waits until it is built.
 * @param {string} collection
 * @param {object} index
 */
async function createIndex(collection, index) {
  await execute({ createIndex: { collection, ...index } });
  await retry(async () => {
    const { described } = await execute({ listIndexes: { collection } });
    for (const { state } of described.documents) assert.equal(state, 'ready');
  });
}

/**
 * @param {string} env
 * @param {string} filePath
 * @param {string} text
 */
const putFile = (env, filePath, text) => rpc('Storage/Put', { env, file: { path: filePath }, content: Buffer.from(text).toString('base64') });

/** Creates the main environment, which must be in a group that the future clock has not reached. */
async function createEnvironment() {
  await rpc('Cluster/CreateEnvironment', { name: ENV });
  const { environments } = await rpc('Cluster/ListEnvironments');
  assert.notEqual(environments[0].group, environments[1].group);
}

/** Writes the records that expire. Runs with the clock in the future, so they stay valid until then. */
async function writeExpiringRecords() {
  const first = await client.auth(FUTURE_ENV, 'signin/anonymously');
  const second = await client.auth(FUTURE_ENV, 'token', { grant_type: 'refresh_token', refresh_token: first.refresh_token });

  // The sign-in throttle blocks this name and client address until FUTURE, so the test must not share either.
  await rpc('Operators/AddOperator', { ...FUTURE_OPERATOR, roles: [{ role: 'viewer' }] });
  const operator = await client.rpc(undefined, 'Operators/SignIn', FUTURE_OPERATOR, { 'x-forwarded-for': '192.0.2.1' });

  await putFile(FUTURE_ENV, 'restorable.txt', 'deleted, then restored');
  await rpc('Storage/Delete', { env: FUTURE_ENV, path: 'restorable.txt' });
  await createCollection('counters', [], FUTURE_ENV);

  return { anonymousUid: first.sub, userRefreshToken: second.refresh_token, operatorRefreshToken: operator.refreshToken };
}

/** @param {Stage} stage */
async function writeDocuments(stage) {
  await createCollection(`${stage}_values`, content.VALUES);
  await createIndex(`${stage}_values`, { name: 'value', fields: [{ path: 'value' }] });
  await createCollection(`${stage}_ids`, content.IDS);

  // Half of the index entries come from the index build, half from later inserts.
  const items = `${stage}_items`;
  await createCollection(items, content.ITEMS.slice(0, 30));
  for (const { index } of content.INDEXES) await createIndex(items, index);
  await execute({ insert: { collection: items, documents: [...content.ITEMS.slice(30), content.EXPIRED_ITEM] } });
  await retry(async () => assert.equal((await execute({ count: { collection: items } })).counted.count, content.ITEMS.length));
  await createIndex(items, { name: 'dropped', fields: [{ path: 'year' }] });
  await execute({ dropIndex: { collection: items, name: 'dropped' } });
  await assert.rejects(execute({ insert: { collection: items, documents: [{ _id: 'refused', sku: 'sku-7' }] } }), { code: 'DATABASE_DUPLICATE_WRITE' });

  for (const level of ['STRICT', 'WARN']) {
    const collection = `${stage}_${level.toLowerCase()}`;
    await createCollection(collection, [{ _id: 'valid', name: 'a' }]);
    await execute({ setValidator: { collection, schema: content.SCHEMA, level } });
  }

  await createCollection(`${stage}_dropped`, [{ _id: 'gone' }]);
  await execute({ dropCollection: { collection: `${stage}_dropped` } });

  const collection = `${stage}_before_rename`;
  await createCollection(collection, ['a', 'b', 'c', 'd', 'e', 'f'].map((_id) => ({ _id, n: 1 })));
  await execute({ update: { collection, filter: { _id: { $lt: 'c' } }, update: { $inc: { n: 1 } }, multi: true } });
  await execute({ update: { collection, filter: { _id: 'c' }, update: { replaced: true }, replace: true } });
  await execute({ update: { collection, filter: { _id: 'g' }, update: { $push: { list: 'upserted' } }, upsert: true } });
  await execute({ remove: { collection, filter: { _id: 'd' } } });
  await execute({ remove: { collection, filter: { n: 1 }, multi: true } });
  await execute({ renameCollection: { collection, to: `${stage}_edited` } });
}

/**
 * Commits a transaction that reads by ID and one that runs a query, and rolls a third back.
 * @param {Stage} stage
 */
async function writeTransactions(stage) {
  const name = `${stage}_accounts`;
  await createCollection(name, [{ _id: 'a', balance: 100 }, { _id: 'b', balance: 0 }]);
  const db = client.sdk(ROOT_KEY, ENV).database();

  const transfer = await db.startTransaction();
  await transfer.collection(name).doc('a').update({ balance: 70 });
  await transfer.collection(name).doc('b').update({ balance: 30 });
  await transfer.commit();

  const report = await db.startTransaction();
  const { data } = await report.collection(name).where({ balance: db.command.gt(0) }).get();
  await report.collection(name).add({ _id: 'report', accounts: data.length });
  await report.commit();

  const abandoned = await db.startTransaction();
  await abandoned.collection(name).doc('a').remove();
  await abandoned.rollback();
}

/** @param {Stage} stage */
async function writeAccounts(stage) {
  const { user, disabledUser, customId, wechat, operator } = content.accounts(stage);
  const signedUp = await client.auth(ENV, 'signup', user);
  await rpc('Auth/CreateUser', { env: ENV, ...disabledUser, name: 'Disabled User' });
  await rpc('Auth/SetUserDisabled', { env: ENV, username: disabledUser.username, disabled: true });
  const anonymous = await client.auth(ENV, 'signin/anonymously');
  const ticketKey = await rpc('Auth/CreateTicketKey', { env: ENV });
  const custom = await client.signInWithTicket(ENV, ticketKey, customId);
  await rpc('Auth/SetWechat', { env: ENV, appid: wechat.appid, secret: wechat.secret, baseUrl: client.WECHAT_URL });
  const wechatUser = await client.signInWithWechat(ENV, wechat);

  await rpc('Operators/AddOperator', operator);
  const createKey = async () => {
    const { secretId, secretKey } = await rpc('Cluster/CreateKey', { env: ENV });
    return { secretId, secretKey };
  };
  const key = await createKey();
  const revokedKey = await createKey();
  await rpc('Cluster/DeleteKey', { secretId: revokedKey.secretId });

  const uids = { user: signedUp.sub, anonymous: anonymous.sub, custom: custom.sub, wechat: wechatUser.sub };
  return { userToken: signedUp.access_token, generated: { uids, ticketKey, key, revokedKey } };
}

/**
 * @param {Stage} stage
 * @param {string} userToken
 */
async function writeRules(stage, userToken) {
  for (const [name, access] of Object.entries(content.ACCESS)) {
    const collection = `${stage}_${name}`;
    await createCollection(collection, [{ _id: 'by-admin', public: true }]);
    await client.rest(userToken, client.documentsRoute(collection), { data: [{ _id: 'by-user', public: false }] });
    await execute({ setAccess: { collection, access } });
  }
}

/**
 * @param {Stage} stage
 * @param {string} userToken
 */
async function writeFiles(stage, userToken) {
  const app = client.sdk(ROOT_KEY, ENV);
  for (const [cloudPath, fileContent] of Object.entries(content.files(stage))) await app.uploadFile({ cloudPath, fileContent });
  assert.ok((await rpc('Storage/Describe', { env: ENV, path: `${stage}/chunks.txt` })).chunks > 2);

  await putFile(ENV, `${stage}/deleted.txt`, 'deleted');
  await rpc('Storage/Delete', { env: ENV, path: `${stage}/deleted.txt` });

  const { uploadUrl, authorization } = await client.transferInfo(userToken, 'upload', { objectId: `${stage}/owned.txt` });
  assert.ok((await fetch(uploadUrl, { method: 'PUT', headers: { authorization }, body: `owned ${stage}` })).ok);

  await client.s3(ROOT_KEY, 'PUT', `/${ENV}/${stage}/s3-object`, content.S3_OBJECT);
  const resource = `/${ENV}/${stage}/s3-multipart`;
  const created = await client.s3(ROOT_KEY, 'POST', `${resource}?uploads=`, { headers: content.S3_OBJECT.headers });
  const uploadId = /<UploadId>(.*)<\/UploadId>/.exec(await created.text())?.[1];
  const part = await client.s3(ROOT_KEY, 'PUT', `${resource}?partNumber=1&uploadId=${uploadId}`, { body: content.S3_OBJECT.body });
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.get('etag')}</ETag></Part></CompleteMultipartUpload>`;
  await (await client.s3(ROOT_KEY, 'POST', `${resource}?uploadId=${uploadId}`, { body })).text();
}

/** @param {Stage} stage */
async function writeFunctions(stage) {
  /** @type {(name: string, text: string, base: number, config: object) => Promise<any>} */
  const deploy = (name, text, base, config) => rpc('Functions/DeploySource', { env: ENV, name, base, config, files: [{ path: 'index.js', text }] });

  const greeter = `${stage}-greeter`;
  await deploy(greeter, content.greeterSource(1), 0, { timeoutS: 20 });
  await deploy(greeter, content.greeterSource(2), 1, { timeoutS: 30, memoryMib: 128, httpPaths: [`/${stage}`] });
  await rpc('Functions/Configure', { env: ENV, name: greeter, ...content.greeterSettings(stage) });
  // Leaves a run record and a log entry. Both expire, so the test only needs them not to get in the way.
  await rpc('Functions/Invoke', { env: ENV, name: greeter, requestId: `${stage}-call` });

  await createCollection(`${stage}_orders`);
  await deploy(`${stage}-listener`, content.LISTENER_SOURCE, 0, { timeoutS: 30, ...content.listenerConfig(stage) });
}

/**
 * Writes through an exactly-once session and returns its ID. The group's clock is already in the future and
 * never goes back, so the session does not become idle.
 * @param {Stage} stage
 * @returns {Promise<number>}
 */
async function writeSession(stage) {
  const documents = [{ _id: stage, count: 0 }, { _id: `${stage}-taken` }];
  await execute({ insert: { collection: 'counters', documents } }, FUTURE_ENV);
  const { session } = (await execute({ openSession: {} }, FUTURE_ENV)).sessionOpened;
  const { increment, duplicate } = content.sessionWrites(stage, session);
  await execute(increment, FUTURE_ENV);
  await assert.rejects(execute(duplicate, FUTURE_ENV), { code: 'DATABASE_DUPLICATE_WRITE' });
  // From here on the insert would succeed, so only its saved outcome can make a retry fail.
  await execute({ remove: { collection: 'counters', filter: { _id: `${stage}-taken` } } }, FUTURE_ENV);
  return session;
}

/** @param {Stage} stage */
async function writeStage(stage) {
  await writeDocuments(stage);
  await writeTransactions(stage);
  const { userToken, generated } = await writeAccounts(stage);
  await writeRules(stage, userToken);
  await writeFiles(stage, userToken);
  await writeFunctions(stage);
  return { ...generated, session: await writeSession(stage) };
}

/** Writes what only the flushed stage has. */
async function writeFlushedOnly() {
  await execute({ setAccess: { collection: '_sys.files', access: content.FILE_ACCESS } });
  await client.sdk(ROOT_KEY, ENV).uploadFile({ cloudPath: content.HUGE_FILE.path, fileContent: content.HUGE_FILE.content() });
  assert.ok((await rpc('Storage/Describe', { env: ENV, path: content.HUGE_FILE.path })).chunks > 4096);
  // The first request for an environment's usage creates its running total.
  await rpc('Storage/Usage', { env: ENV });
  await createCollection('both', ['kept', 'removed', 'updated'].map((_id) => ({ _id, n: 1 })));
}

/** Changes flushed documents from the log. The increment shows whether the log is applied exactly once. */
async function writeLoggedOnly() {
  await execute({ remove: { collection: 'both', filter: { _id: 'removed' } } });
  await execute({ update: { collection: 'both', filter: { _id: 'updated' }, update: { $inc: { n: 1 } } } });
}

/** Lists the table files of the replicated databases. A flush adds to them. */
const tableFiles = () => fs.readdirSync(DATA_DIR, { recursive: true, encoding: 'utf8' }).filter((name) => /state-.*\.sst$/.test(name)).sort();

async function main() {
  assert.ok(!fs.existsSync(ARCHIVE), `${ARCHIVE} already exists`);
  fs.mkdirSync(DATA_DIR);

  let server = await startServer(DATA_DIR, {
    YUNBASE_BOOTSTRAP: 'true',
    YUNBASE_BOOTSTRAP_ENV: FUTURE_ENV,
    YUNBASE_BOOTSTRAP_SECRET_ID: ROOT_KEY.secretId,
    YUNBASE_BOOTSTRAP_SECRET_KEY: ROOT_KEY.secretKey,
    YUNBASE_BOOTSTRAP_OPERATOR: ROOT_OPERATOR.name,
    YUNBASE_BOOTSTRAP_OPERATOR_PASSWORD: ROOT_OPERATOR.password,
  });
  // Creates the first signing key on the real clock, so that it is already valid when the test runs.
  await client.auth(FUTURE_ENV, 'signin/anonymously');
  await server.stop();

  server = await startServer(DATA_DIR, futureClock());
  const expiring = await writeExpiringRecords();
  await server.stop();

  server = await startServer(DATA_DIR);
  await createEnvironment();
  const flushed = await writeStage('flushed');
  await writeFlushedOnly();
  await server.stop();

  server = await startServer(DATA_DIR);
  // RocksDB compacts some tables right after it opens. Let it finish, so that any later change means a flush.
  await sleep(5000);
  const tables = tableFiles();
  assert.ok(tables.length > 0);
  const logged = await writeStage('logged');
  const listings = await readListings();
  await writeLoggedOnly();
  await server.kill();
  assert.deepEqual(tableFiles(), tables, 'the logged stage must not be flushed');

  pack(DATA_DIR, ARCHIVE);
  fs.writeFileSync(EXPECTED, `${JSON.stringify({ ...expiring, flushed, logged, listings }, null, 2)}\n`);
  fs.rmSync(DATA_DIR, { recursive: true });
}

main().catch((error) => {
  console.error(error);
  // Exiting also kills the node.
  process.exit(1);
});
