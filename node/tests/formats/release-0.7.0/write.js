'use strict';
// Generates data.tar.gz, repository.tar.gz, yunbase.recovery and expected.json in the same way as ../release-0.6.0/write.js, whose
// contents they include. It also generates workbook.xlsx and project.tar.gz.
//
// The committed files were written by version 0.7.0 (commit ec179c97). They stand for data that users already have, so this
// script refuses to overwrite them.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { succeed } = require('../../lib/processes');
const { retry } = require('../../lib/wait');
const client = require('../client');
const { DELETED_SWITCHES } = require('../conversion/content');
const { pack, storedState } = require('../fixture');
const { DELETED_ENV, ENV, FUNCTION_SETTINGS, FUTURE_ENV, USER } = require('../release-0.2.0/content');
const { cli, execute, rpc } = require('../release-0.2.0/operator');
const { createCollection, deploy, file, write } = require('../release-0.2.0/write');
const { inFuture } = require('../release-0.3.0/write');
const { SWITCHES } = require('../release-0.5.0/content');
const { DECLARATIONS } = require('../release-0.6.0/content');
const previous = require('../release-0.6.0/write');
const { cleanEnvironment, requiredVariable } = require('../server');
const content = require('./content');
const requests = require('./requests');

const { ARTICLE, ARTICLE_VERSIONS, DIGEST, FUNCTIONS, TEAS } = content;
const { TOKEN, call, delayedCalls, find, readFeed, revisionOf, update } = requests;
const env = FUTURE_ENV;

const SOURCE = `const cloud = require('wx-server-sdk');
cloud.init();
exports.main = async ({ DocumentId, note = DocumentId, hangs }) => {
  await cloud.database().collection('notes').add({ data: { note } });
  if (hangs) await new Promise((resolve) => setTimeout(resolve, 60_000));
};`;
/** Schedules a call of itself. A function has the real clock, and the signature of that request needs the node's, which is `now`. */
const REMINDER = `const cloud = require('wx-server-sdk');
cloud.init();
exports.main = async ({ delayed, now, note }) => {
  if (note) return console.log(note);
  if (!delayed) throw new Error('no note');
  const RealDate = Date;
  globalThis.Date = class extends RealDate {
    constructor(...parts) { super(...parts.length ? parts : [now]); }
    static now() { return now; }
  };
  try {
    await cloud.openapi.cloudbase.addDelayedFunctionTask({ functionName: 'reminder', data: JSON.stringify(delayed), delayTime: 86400 });
  } finally {
    globalThis.Date = RealDate;
  }
};`;
/** The most that the change log of a group holds. */
const CHANGE_LOG_BYTES = 256 * 2 ** 20;
const FILLER_BYTES = 2 ** 19;

/** @type {(target: string, settings: Record<string, string>) => Promise<any>} */
const setPolicy = (target, settings) => rpc('Policies/UpdatePolicy', { env: target, set: Object.entries(settings).map(([name, value]) => ({ name, value })) });

/** @param {object} operation @param {Record<string, string>} headers */
async function executeWith(operation, headers) {
  assert.equal((await client.rpc(TOKEN, 'Data/Execute', { env, ...operation }, headers)).failure, undefined);
}

async function writeFunctions() {
  await execute({ createCollection: { collection: 'notes' } }, env);
  await createCollection(env, 'tickets', content.TICKETS);
  for (const [name, repeatable] of Object.entries(FUNCTIONS)) {
    await deploy(name, SOURCE, { timeoutS: 120, repeatable, changes: name === 'clerk' ? [content.TRIGGER] : [] }, env);
  }
  await deploy('retired', SOURCE, {}, env);
  await rpc('Functions/Configure', { env, name: 'retired', ...FUNCTION_SETTINGS });
  await rpc('Functions/Delete', { env, name: 'retired' });
}

/** Cuts off a call of each function after its write. @param {() => Promise<void>} crash */
async function writeCutOffCalls(crash) {
  const names = Object.keys(FUNCTIONS);
  const calls = names.map((name) => assert.rejects(call(name, { note: `cut-off-${name}`, hangs: true }, 1)));
  await retry(async () => assert.equal((await find('notes')).length, names.length));
  await crash();
  await Promise.all(calls);
}

/** One call has failed and is held. The other waits, and is overdue when the test runs. */
async function writeDelayedCalls() {
  const files = [{ path: 'index.js', text: REMINDER }, { path: 'config.json', text: '{"permissions": {"openapi": ["cloudbase.addDelayedFunctionTask"]}}' }];
  await rpc('Functions/DeploySource', { env: ENV, name: 'reminder', force: true, config: { timeoutS: 30 }, files });
  const schedule = (/** @type {object} */ delayed) => rpc('Functions/Invoke', { env: ENV, name: 'reminder', event: { delayed, now: Date.now() } });
  await schedule({});
  const [{ id }] = await delayedCalls(ENV);
  await rpc('DelayedCalls/RunDelayedCall', { env: ENV, id });
  await schedule({ note: content.DELAYED_NOTE });
  const calls = await delayedCalls(ENV);
  assert.deepEqual(calls.map(({ held }) => held), [true, false]);
  return calls;
}

/** Erases a disabled user, and unlinks WeChat from another one. The unlink has not settled. */
async function writeUsers() {
  const { sub: banned } = await requests.signInFromBannedDevice();
  await rpc('Auth/SetUserDisabled', { env, uid: banned, disabled: true });
  await rpc('PersonalData/EraseUser', { env, user: banned });

  const { user: { uid } } = await rpc('Auth/CreateUser', { env, ...USER, username: 'unlinked' });
  const { access_token } = await client.auth(env, 'signin', { ...USER, username: 'unlinked' });
  await client.rest(access_token, `/auth/v1/user/provider/bind?client_id=${env}`, await requests.wechatGrant(content.UNLINKED_OPENID));
  const { addresses: [{ address }] } = await rpc('UserAddresses/ListUserAddresses', { env, user: uid });
  await rpc('UserAddresses/SetUserAddress', { env, user: uid, address, remove: true });
}

/** Returns the position of the feed before the updates. */
async function writeArticle() {
  await createCollection(env, 'articles', [ARTICLE]);
  const { position } = await readFeed({ collection: 'articles' });
  for (const change of [{ $set: { title: ARTICLE_VERSIONS[1].title } }, { $push: { lines: 'appended' } }, { $pull: { lines: ARTICLE.lines[7] } }]) {
    await update('articles', ARTICLE._id, change);
  }
  return position;
}

/** Returns the seed of an unfinished import. */
async function writeTransfers() {
  await createCollection(env, 'teas', [TEAS.exported]);
  const merge = { env, workbook: DIGEST, rows: DIGEST };
  await rpc('Bulk/BeginMerge', { ...merge, collection: 'teas' });
  await rpc('Bulk/FinishMerge', merge);
  return (await rpc('Bulk/BeginImport', { env, collection: 'teas', key: DIGEST })).idSeed;
}

async function writeWorkbook() {
  await cli('db', 'export', 'teas', '-f', requests.workbookIn(__dirname), '--env', env);
  await update('teas', TEAS.stored._id, { $set: { state: TEAS.stored.state } });
}

async function writeSettings() {
  await setPolicy(env, content.POLICY);
  await createCollection(env, 'parcels', [content.PARCEL]);
  await execute({ createCollection: { collection: 'staff' } }, env);
  await execute({ setAccess: { collection: 'parcels', access: content.RULES } }, env);
  await rpc('Forms/SetForm', { form: { env, collection: 'tickets', title: 'Tickets', fields: [content.REFERENCE_FIELD] } });
}

/** Deploys two functions to DELETED_ENV, and gives one of them the trigger. @param {string} triggered */
async function deployListeners(triggered) {
  for (const name of ['listener', 'successor']) {
    file(`listeners/cloudfunctions/${name}/index.js`, 'exports.main = async ({ DocumentId }) => console.log(DocumentId);');
  }
  file('listeners/yunbase.json', JSON.stringify({ functions: { [triggered]: { triggers: [{ type: 'change', ...content.BACKLOG_TRIGGER }] } } }));
  await cli('deploy', 'listeners', '--env', DELETED_ENV);
}

/** Inserts a document for a paused trigger, fills the change log until it has dropped that change, and moves the trigger. */
async function writeBacklog() {
  const { collection } = content.BACKLOG_TRIGGER;
  await createCollection(DELETED_ENV, 'filler', [{ _id: 'filler', text: 'x'.repeat(FILLER_BYTES) }]);
  await execute({ createCollection: { collection } }, DELETED_ENV);
  await setPolicy(DELETED_ENV, { triggers: 'false' });
  await deployListeners('listener');
  const { position: after } = await readFeed({ env: DELETED_ENV, collection });
  await execute({ insert: { collection, documents: [{ _id: content.BACKLOG_ID }] } }, DELETED_ENV);
  // The limit counts both images of an update, although only their difference is stored.
  for (let bytes = 0; bytes <= CHANGE_LOG_BYTES; bytes += 2 * FILLER_BYTES) await update('filler', 'filler', { $inc: { count: 1 } }, DELETED_ENV);
  await assert.rejects(readFeed({ env: DELETED_ENV, collection, after }, 1), /POSITION_TOO_OLD/);
  await deployListeners('successor');
}

/** Leaves each new kind of command only in the Raft log, and returns the revision that the last one has made. */
async function writeUnappliedCommands() {
  const flushed = storedState('data');
  await call('clerk', { note: 'fenced' }, 1);
  const repeated = await requests.updateFromWeb(TOKEN, ['tickets', 'paid'], { $push: { marks: 'repeated' } }, { 'idempotency-key': 'repeated', 'x-yunbase-age': '1' });
  assert.equal(repeated.code, undefined);
  await executeWith({ update: { collection: 'tickets', filter: { _id: 'skipped' }, update: { $set: { state: 'paid' } } } }, { 'yunbase-triggers': 'skip' });
  await executeWith({ setValidator: { collection: 'tickets', schema: { required: ['state'] }, level: 'STRICT' } }, { 'if-match': `"${await revisionOf('tickets')}"` });
  const revision = await revisionOf('tickets');
  assert.deepEqual(storedState('data'), flushed);
  return revision;
}

async function writeProject() {
  await succeed(requiredVariable('YUNBASE_BIN'), ['init', 'sample'], { env: { ...cleanEnvironment(), LC_ALL: 'C.UTF-8', LANGUAGE: '' } });
  for (const unread of ['miniprogram', 'tests']) fs.rmSync(`sample/${unread}`, { recursive: true });
  pack('sample', path.join(__dirname, 'project.tar.gz'));
}

const earlier = previous.additions(__dirname, Object.fromEntries(Object.entries(SWITCHES).filter(([name]) => !DELETED_SWITCHES.includes(name))));

/** @param {() => Promise<void>} crash */
async function expiring(crash) {
  await writeFunctions();
  // The clock starts again after a crash, so this comes before the other records.
  await writeCutOffCalls(crash);
  // Orders and push routes can name only functions that have their lists.
  await setPolicy(env, DECLARATIONS);
  const values = await earlier.expiring();
  await inFuture(writeUsers);
  return { ...values, feedPosition: await writeArticle(), importSeed: await writeTransfers(), addedFunctions: Object.keys(FUNCTIONS) };
}

async function lasting() {
  await setPolicy(ENV, { 'callers.receiver': '@wechat' });
  // The project of 0.3.0 is deployed beside a function that has triggers.
  file('project/yunbase.json', JSON.stringify({ otherFunctions: ['listener'] }));
  const values = await earlier.lasting();
  await writeWorkbook();
  await writeSettings();
  await writeProject();
  return { ...values, delayedCalls: await writeDelayedCalls(), readOnlyKey: await requests.createReadOnlyKey() };
}

const last = async () => ({ ...await earlier.last(), revision: await writeUnappliedCommands() });

write(__dirname, { ...earlier, first: writeBacklog, expiring, lasting, last });
