'use strict';
// Generates data.tar.gz, repository.tar.gz and expected.json with the yunbase binary in YUNBASE_BIN. It has the same
// requirements as ../write.js. Run it with the clock two years back (libfaketime with FAKETIME=-2y), so that every
// retention period is already over and the test behaves the same on any later date.
//
// The committed files were written by version 0.2.0 (commit 07189be8). They stand for data that users already have, so this
// script refuses to overwrite them. The script of a later release calls `write` with what that release adds.

const assert = require('node:assert/strict');
const { generateKeyPairSync } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const client = require('../client');
const { futureClock, pack } = require('../fixture');
const content = require('./content');
const { archived, backup, bootstrap, cli, enterScratch, execute, rpc, start } = require('./operator');

const { DELETED_ENV, ENV, FUTURE_ENV, KEY, PURGED_ENV, STAGES, USER, WECHAT } = content;
const CENTURY = '36500d';

/** Writes a temporary file and returns its path. @param {string} name @param {string | Buffer} bytes */
function file(name, bytes) {
  fs.mkdirSync(path.dirname(name), { recursive: true });
  fs.writeFileSync(name, bytes);
  return name;
}

/** @param {string} env @param {string} collection @param {object[]} documents */
async function createCollection(env, collection, documents = [{ _id: collection }]) {
  await execute({ createCollection: { collection } }, env);
  await execute({ insert: { collection, documents } }, env);
}

/** @type {(env: string, name: string, text: string) => Promise<any>} */
const putFile = (env, name, text) => rpc('Storage/Put', { env, file: { path: name }, content: btoa(text) });

/** @type {(name: string, text: string, config?: object, env?: string) => Promise<any>} */
const deploy = (name, text, config, env = ENV) =>
  rpc('Functions/DeploySource', { env, name, force: true, config: { timeoutS: 30, ...config }, files: [{ path: 'index.js', text }] });

/** Returns the group of the environment. It gets the preset `open`, which was the default before 0.7.0. @param {string} name */
async function createEnvironment(name) {
  const { group } = await rpc('Cluster/CreateEnvironment', { name });
  await rpc('Policies/UpdatePolicy', { env: name, preset: 'open' });
  return group;
}

async function writeEnvironments() {
  for (const name of [FUTURE_ENV, DELETED_ENV, PURGED_ENV]) {
    await createEnvironment(name);
    await createCollection(name, 'things');
    await putFile(name, 'name.txt', name);
  }
  // Creates the signing key on the real clock, so that it is already valid when the test runs.
  await client.auth(FUTURE_ENV, 'signin/anonymously');
  await backup('create', '--env', PURGED_ENV);
  await rpc('Deletions/DeleteEnvironment', { name: PURGED_ENV });
  await rpc('Deletions/PurgeEnvironment', { name: PURGED_ENV });
}

async function writeExpiringRecords() {
  const live = await client.auth(FUTURE_ENV, 'signin/anonymously');
  const ended = await client.auth(FUTURE_ENV, 'signin/anonymously');
  await rpc('Auth/RevokeSessions', { env: FUTURE_ENV, uid: ended.sub });
  await execute({ dropCollection: { collection: 'things' } }, FUTURE_ENV);
  await rpc('Storage/Delete', { env: FUTURE_ENV, path: 'name.txt' });
  await rpc('Deletions/DeleteEnvironment', { name: DELETED_ENV });
  return { uid: live.sub, live: live.refresh_token, ended: ended.refresh_token };
}

async function writeAccounts() {
  await rpc('Operators/AddOperator', { ...content.OPERATOR, roles: [{ role: 'owner' }] });
  for (const user of [USER, content.DISABLED_USER]) await rpc('Auth/CreateUser', { env: ENV, ...user });
  await rpc('Auth/SetUserDisabled', { env: ENV, username: content.DISABLED_USER.username, disabled: true });
  await rpc('Auth/SetWechat', { env: ENV, appid: WECHAT.appid, secret: WECHAT.secret, baseUrl: client.WECHAT_URL });
  const ticketKey = await rpc('Auth/CreateTicketKey', { env: ENV });
  const key = await rpc('Cluster/CreateKey', { env: ENV });
  const revokedKey = await rpc('Cluster/CreateKey', { env: ENV });
  const uids = {
    password: (await client.auth(ENV, 'signin', USER)).sub,
    ticket: (await client.signInWithTicket(ENV, ticketKey, 'custom')).sub,
    wechat: (await client.signInWithWechat(ENV, WECHAT)).sub,
  };
  return { ticketKey, key, revokedKey, uids };
}

async function writeSettings() {
  await cli('env', 'alias', 'add', content.ALIAS);
  await rpc('Policies/UpdatePolicy', { env: ENV, preset: 'production' });
  await cli('auth', 'wechat', 'api', 'set', 'shortlink.generate', '--path', '/wxa/genwxashortlink');
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  await cli(
    'auth', 'wechat', 'pay', 'set', content.MERCHANT, '--certificate-serial', '5157F09E', '--public-key-id', 'PUB_KEY_ID_01',
    '--private-key-file', file('key.pem', privateKey.export({ type: 'pkcs8', format: 'pem' })),
    '--public-key-file', file('pub.pem', publicKey.export({ type: 'spki', format: 'pem' })),
    '--api-v3-key-file', file('v3', 'k'.repeat(32)), '--base-url', client.WECHAT_URL,
  );
}

async function writeData() {
  await createCollection(ENV, 'orders', STAGES.full.orders);
  for (const name of ['drafts', 'inbox', 'scrap']) await createCollection(ENV, name);
  for (const index of content.INDEXES) await execute({ createIndex: { collection: 'orders', ...index } });
  await execute({ setValidator: { collection: 'orders', schema: { required: ['sku'] }, level: 'STRICT' } });
  await execute({ setAccess: { collection: 'inbox', access: content.CUSTOM_RULES } });
  await cli('storage', 'cp', file('large', content.LARGE_FILE), ':large');
  await client.s3(KEY, 'PUT', `/${ENV}/object`, { body: 'from S3', headers: { 'x-amz-meta-color': 'red' } });
  await deploy('listener', 'exports.main = async (event) => { console.log(JSON.stringify(event)); };', {
    timers: [{ name: 'tick', cron: '*/3 * * * * * *', missed: 'skip', message: 'from-timer' }],
    changes: [{ name: 'arrived', collection: 'inbox', kinds: ['insert'] }],
  });
}

/** Writes the name of a stage to a document, a file, a function, the site and the policy. @param {keyof typeof STAGES} stage */
async function writeStage(stage) {
  await execute({ update: { collection: 'orders', filter: { _id: 'updated' }, update: { $set: { sku: stage } } } });
  await execute({ setAccess: { collection: 'orders', access: { mode: STAGES[stage].mode } } });
  await putFile(ENV, 'stage.txt', stage);
  await deploy('greeter', `exports.main = async () => ['${stage}', process.env.GREETING, process.env.TOKEN];`);
  await cli('site', 'deploy', path.dirname(file('site/index.html', stage)));
  await rpc('Policies/UpdatePolicy', { env: ENV, set: [{ name: 'invoke.greeter', value: `auth.uid == '${stage}'` }] });
}

/** Writes the three stages, and returns their moments. @param {import('../client').Key} revokedKey */
async function writeHistory(revokedKey) {
  await writeStage('full');
  await rpc('Functions/Configure', { env: ENV, name: 'greeter', ...content.FUNCTION_SETTINGS });
  const [{ from: full }] = await backup('create');
  await backup('restore', '--as', content.COPY_ENV, '--yes');
  await backup('create', '--all');
  await backup('schedule', 'set', '--all', '--every', CENTURY, '--keep', CENTURY);

  await execute({ remove: { collection: 'orders', filter: { _id: 'removed' } } });
  await execute({ renameCollection: { collection: 'drafts', to: 'notes' } });
  await writeStage('earlier');
  const earlier = await archived(Date.now());

  await cli('env', 'move', ENV, '--group', '3');
  await rpc('Cluster/DeleteKey', { secretId: revokedKey.secretId });
  await execute({ insert: { collection: 'orders', documents: [STAGES.latest.orders[1]] } });
  await execute({ dropCollection: { collection: 'scrap' } });
  await createCollection(ENV, 'added');
  await writeStage('latest');
  await archived(Date.now());
  return { full, earlier };
}

/**
 * What a later release adds in each phase. The results are saved in expected.json.
 * @typedef {object} Additions
 * @property {() => Record<string, string>} [configure] Writes the files that the node needs, and returns the variables of every start.
 * @property {Record<string, string>} [variables] For the node, while its clock is in the future.
 * @property {() => Promise<void>} [first] Runs when FUTURE_ENV and DELETED_ENV exist, before the clock is in the future.
 * @property {(crash: () => Promise<void>) => Promise<object | void>} [expiring] Runs while the node's clock is in the future. `crash` kills the
 *   node and starts it again.
 * @property {() => Promise<object | void>} [lasting] Runs before the first backup of ENV.
 * @property {() => Promise<object | void>} [last] Runs when the schedule has stored all stages.
 */

/** @param {string} destination @param {Additions} additions */
async function write(destination, { configure, variables, first, expiring, lasting, last } = {}) {
  const expected = path.join(destination, 'expected.json');
  assert.ok(!fs.existsSync(expected), `${expected} already exists`);
  enterScratch();
  const configuration = configure?.();
  let server = await bootstrap(KEY, configuration);
  await writeEnvironments();
  await first?.();
  await server.stop();

  const startInFuture = () => start({ ...configuration, ...futureClock(), ...variables });
  const crash = async () => {
    await server.kill();
    server = await startInFuture();
  };
  server = await startInFuture();
  const added = { ...await expiring?.(crash) };
  const sessions = await writeExpiringRecords();
  await server.stop();

  server = await start(configuration);
  // The clock of group 1 stays in the future.
  assert.equal(await createEnvironment(ENV), 2);
  const accounts = await writeAccounts();
  await writeSettings();
  await writeData();
  Object.assign(added, await lasting?.());
  const moments = await writeHistory(accounts.revokedKey);
  Object.assign(added, await last?.());
  // The last writes stay in the Raft log, and the schedule's locks stay in the repository.
  await server.kill();

  const backups = await backup('list', '--all');
  for (const folder of ['data', 'repository']) pack(folder, path.join(destination, `${folder}.tar.gz`));
  fs.writeFileSync(expected, `${JSON.stringify({ sessions, ...accounts, moments, backups, ...added }, null, 2)}\n`);
}

// An unhandled rejection ends the process, which also kills the node.
if (require.main === module) write(__dirname);

module.exports = { createCollection, deploy, file, putFile, write };
