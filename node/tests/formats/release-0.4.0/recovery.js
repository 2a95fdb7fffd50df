'use strict';
// Saves a recovery file and rebuilds a server from one. The file stores absolute paths, so it gets ones that lead to the working
// directory, as REPOSITORY does. It has no secret files of the command line, because a recovery cannot move those.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { succeed } = require('../../lib/processes');
const { BACKUP_PASSWORD, REPOSITORY } = require('../release-0.2.0/content');
const { SETTINGS, cleanEnvironment, requiredVariable, serve } = require('../server');
const { MASTER_KEY, PASSPHRASE } = require('./content');

const CONFIG_FILE = '/proc/self/cwd/yunbase.toml';
const MASTER_KEY_FILE = '/proc/self/cwd/master.key';
const MASTER_KEY_SETTING = `master_key_file = "${MASTER_KEY_FILE}"`;

/** @param {string} folder */
const recoveryFileIn = (folder) => path.join(folder, 'yunbase.recovery');

/** @type {(args: string[], variables?: Record<string, string>) => Promise<string>} */
const recovery = (args, variables) =>
  succeed(requiredVariable('YUNBASE_BIN'), ['recovery', ...args], { env: { ...cleanEnvironment(), YUNBASE_RECOVERY_PASSPHRASE: PASSPHRASE, ...variables } });

/** Writes the node's configuration file and master key, and returns the variables that select them. */
function configure() {
  fs.writeFileSync(MASTER_KEY_FILE, MASTER_KEY, { mode: 0o600 });
  fs.writeFileSync(CONFIG_FILE, `${MASTER_KEY_SETTING}\n`);
  return { YUNBASE_CONFIG: CONFIG_FILE };
}

/** @param {string} file */
const save = (file) =>
  recovery(['save', file, '--config', CONFIG_FILE, '--data-dir', 'data', '--repo', REPOSITORY], { ...SETTINGS, YUNBASE_BACKUP_PASSWORD: BACKUP_PASSWORD });

/** Rebuilds the server in the working directory, and starts it with the recovered configuration. @param {string} file */
async function recover(file) {
  await recovery(['restore', file, '--yes', '--data-dir', 'data', '--functions-runtime', requiredVariable('YUNBASE_FUNCTIONS_RUNTIME')]);
  return serve({ YUNBASE_CONFIG: CONFIG_FILE });
}

function assertRecoveredFiles() {
  assert.equal(fs.readFileSync(MASTER_KEY_FILE, 'utf8'), MASTER_KEY);
  const lines = fs.readFileSync(CONFIG_FILE, 'utf8').split('\n');
  for (const line of [MASTER_KEY_SETTING, `audit_retention_days = ${SETTINGS.YUNBASE_AUDIT_RETENTION_DAYS}`]) assert.ok(lines.includes(line), line);
}

module.exports = { assertRecoveredFiles, configure, recover, recoveryFileIn, save };
