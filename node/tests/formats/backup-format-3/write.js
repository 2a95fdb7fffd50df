'use strict';
// Generates repository.tar.gz and expected.json with the yunbase binary in YUNBASE_BIN. It refuses to overwrite the committed
// files, which stand for backups that users already have.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { retry } = require('../../lib/wait');
const { pack } = require('../fixture');
const { ENV, PICTURE, STAGES, idOf, order } = require('./content');
const { backup, bootstrap, cli, execute } = require('./operator');

const ARCHIVE = path.join(__dirname, 'repository.tar.gz');

/** @param {keyof typeof STAGES} stage */
async function change(stage) {
  for (const number of STAGES[stage]) {
    await cli('db', 'update', 'orders', JSON.stringify({ _id: idOf(number) }), JSON.stringify({ $set: { text: order(number, stage).text, stage } }), '--upsert');
  }
}

/** Waits until the schedule has stored the present, and returns the last restorable moment. @returns {Promise<string>} */
function archived() {
  const now = Date.now();
  return retry(async () => {
    const { until } = (await backup('list')).at(-1);
    assert.ok(Date.parse(until) > now);
    return until;
  });
}

const segments = () => fs.readdirSync('repository', { recursive: true, encoding: 'utf8' }).filter((name) => name.includes('/log/'));

async function main() {
  assert.ok(!fs.existsSync(ARCHIVE), `${ARCHIVE} already exists`);
  const server = await bootstrap({ YUNBASE_BOOTSTRAP_ENV: ENV });
  /** @type {Record<string, string>} */
  const moments = {};
  await cli('db', 'collection', 'create', 'orders');
  await execute({ insert: { collection: 'orders', documents: STAGES.whole.map((number) => order(number, 'whole')) } });
  moments.whole = (await backup('create'))[0].from;
  await change('patched');
  moments.patched = (await backup('create'))[0].from;
  await change('twice');
  await backup('schedule', 'set');
  moments.twice = await archived();

  fs.writeFileSync('picture', PICTURE);
  await cli('storage', 'cp', 'picture', ':picture');
  for (const stage of /** @type {const} */ (['merged', 'later'])) {
    await change(stage);
    moments[stage] = await archived();
  }
  // A schedule that resumes a backup merges its segments.
  await backup('schedule', 'set');
  await retry(async () => assert.match(segments().join(), /^[^,]*merged_files[^,]*$/));
  await change('latest');
  moments.latest = await archived();
  await server.stop();

  pack('repository', ARCHIVE);
  fs.writeFileSync(path.join(__dirname, 'expected.json'), `${JSON.stringify({ moments }, null, 2)}\n`);
}

main();
