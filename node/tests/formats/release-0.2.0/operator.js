'use strict';
// What write.js and the test both do as an operator. Paths are relative to a temporary working directory.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { retry } = require('../../lib/wait');
const client = require('../client');
const { startServer } = require('../server');
const { BACKUP_PASSWORD, ENV, KEY, REPOSITORY } = require('./content');

/** @type {(method: string, body?: object) => Promise<any>} */
const rpc = (method, body) => client.rpc(client.apiKey(KEY), method, body);
/** @type {(operation: object, env?: string) => Promise<any>} */
const execute = (operation, env = ENV) => client.execute(client.apiKey(KEY), env, operation);
/** @type {(...args: string[]) => Promise<any>} */
const cli = (...args) => client.cli(KEY, ENV, ...args);
/** @type {(...args: string[]) => Promise<any>} */
const backup = (...args) => client.cli(KEY, ENV, ...backupCommand(...args));
/** @type {(...args: string[]) => string[]} */
const backupCommand = (...args) => ['backup', ...args, '--repo', REPOSITORY, '--password-file', 'password'];

/** Changes to a new working directory, which is removed at exit. */
function enterScratch() {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-formats-'));
  process.on('exit', () => fs.rmSync(folder, { recursive: true, force: true }));
  process.chdir(folder);
  fs.writeFileSync('password', BACKUP_PASSWORD);
}

/** Starts a node on the folder `data`. @param {Record<string, string>} [variables] */
const start = (variables) => startServer(path.resolve('data'), variables);

/** Creates a cluster without environments. @param {import('../client').Key} key @param {Record<string, string>} [variables] */
const bootstrap = ({ secretId, secretKey }, variables) =>
  start({ YUNBASE_BOOTSTRAP: 'true', YUNBASE_GROUPS: '3', YUNBASE_BOOTSTRAP_SECRET_ID: secretId, YUNBASE_BOOTSTRAP_SECRET_KEY: secretKey, ...variables });

/**
 * Waits until the schedule has stored a moment of an environment, and returns the last restorable one.
 * @param {number} moment
 * @returns {Promise<string>}
 */
const archived = (moment, env = ENV) => retry(async () => {
  const { until } = (await backup('list', '--env', env)).at(-1);
  assert.ok(Date.parse(until) > moment, `the backup ends at ${until}`);
  return until;
});

module.exports = { archived, backup, backupCommand, bootstrap, cli, enterScratch, execute, rpc, start };
