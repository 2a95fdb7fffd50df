'use strict';
// Generates repository.tar.gz with the yunbase binary in YUNBASE_BIN: the results of two calls, `uploaded` and `lost`, are deferred, and
// the second never arrives. It refuses to overwrite the committed file, which stands for backups that users already have.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { retry } = require('../../lib/wait');
const { ENV } = require('../backup-format-3/content');
const { backup, bootstrap, cli } = require('../backup-format-3/operator');
const { futureClock, pack } = require('../fixture');

const ARCHIVE = path.join(__dirname, 'repository.tar.gz');

const outputs = () => fs.readdirSync('repository', { recursive: true, encoding: 'utf8' }).filter((name) => /\/output\/\w+$/.test(name));

async function main() {
  assert.ok(!fs.existsSync(ARCHIVE), `${ARCHIVE} already exists`);
  // For the node and the command line, so that the records do not expire.
  Object.assign(process.env, futureClock());
  const server = await bootstrap({ YUNBASE_BOOTSTRAP_ENV: ENV });
  fs.mkdirSync('functions/list', { recursive: true });
  fs.writeFileSync('functions/list/index.js', 'exports.main = async ({ text }) => text.repeat(5000);');
  await cli('deploy', 'functions');
  await backup('schedule', 'set', '--rate-limit', '100kbit');
  await retry(async () => assert.equal((await backup('list')).length, 1));
  /** @type {string[]} */
  let earlier = [];
  for (const id of ['uploaded', 'lost']) {
    earlier = outputs();
    await cli('fn', 'invoke', 'list', '--data', '{"text": "tea"}', '--request-id', id);
    await retry(async () => assert.equal(outputs().length, earlier.length + 1));
  }
  const [{ until }] = await backup('list');
  await retry(async () => assert.notEqual((await backup('list'))[0].until, until));
  await server.stop();
  for (const name of outputs()) if (!earlier.includes(name)) fs.rmSync(path.join('repository', name));
  pack('repository', ARCHIVE);
}

main();
