'use strict';
// A server with a backup folder grows to three nodes. With YUNBASE_PREVIOUS_BIN, that release stores the schedule.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { before, test } = require('node:test');
const { write } = require('../lib/programs');
const { BINARY } = require('../lib/processes');
const { retry, until } = require('../lib/wait');
const { Site, stop } = require('../lib/operator');

const site = new Site(25400, { alert_delay_s: 1 });
/** Each node has its own working directory, so this path differs between them as it does between servers. */
const FOLDER = '/proc/self/cwd/backups';
const folderOf = ({ config }) => `${config}.d/backups`;
const repo = () => ['--repo', folderOf(site.nodes[0])];
const schedule = (...words) => ['backup', 'schedule', 'set', '--all', '--repo', FOLDER, ...words];
const show = () => site.value('backup', 'schedule', 'show');
const findings = () => site.findings(/backup_(folder|failing|repository)/);

function inOwnDirectory(name, binary) {
  const script = write(name, `#!/bin/sh\n[ "$1" = serve ] && mkdir -p "$3.d" && cd "$3.d"\nexec '${binary}' "$@"\n`);
  fs.chmodSync(script, 0o755);
  return script;
}

/** Calls the second node as the console does. */
async function rpc(method, request = {}) {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${site.secretId}.${site.secretKey}` };
  const response = await fetch(`${site.urls()[1]}/yunbase.v1.${method}`, { method: 'POST', headers, body: JSON.stringify(request) });
  const answer = await response.json();
  assert.ok(response.ok, answer.message);
  return answer;
}

async function backUp(id) {
  await site.cli('db', 'insert', 'orders', JSON.stringify({ _id: id }));
  await site.archived(...repo());
}

before(async () => {
  const previous = process.env.YUNBASE_PREVIOUS_BIN;
  site.binary = inOwnDirectory('first', previous ?? BINARY);
  const first = await site.bootstrap();
  await site.cli('db', 'collection', 'create', 'orders');
  await site.cli(...schedule());
  await backUp('alone');
  if (previous) {
    await stop(first);
    site.binary = inOwnDirectory('current', BINARY);
    await site.restart(first);
    await retry(() => site.cli('cluster', 'upgrade', 'finalize'));
  }
  await site.grow();
  site.variables.YUNBASE_TARGET = site.urls()[1];
});

test('backups continue while a node without the folder leads, with a warning', async () => {
  for (const group of [0, 1]) {
    await until(async () => {
      const { leader } = JSON.parse(await site.cli('status', '-o', 'json')).groups[group];
      return leader > 1 || site.cli('cluster', 'transfer', String(group), '3', '--target', site.url);
    });
  }
  await backUp('grown');
  await site.refuses(['backup', 'schedule', 'show'], 0, /warning: the backup folder is only on node 1/);
  const { folder_nodes: nodes, environments } = await show();
  assert.deepEqual([nodes, environments.map(({ error }) => error)], [[1], [null, null]]);
  assert.deepEqual(await findings(), ['backup_folder_local']);
});

test('a node without the folder lists, drills and restores', async () => {
  assert.equal((await rpc('Restores/ListStoredBackups')).backups.length, 2);
  await rpc('Restores/RequestDrill', { env: 'prod' });
  await assert.rejects(rpc('Restores/RunRestore', { restore: { env: 'unknown' } }), /`unknown`/);
  await rpc('Restores/RunRestore', { restore: { env: 'prod', target: 'copy' } });
  await until(async () => (await rpc('Backups/ListRestores')).restores[0].state === 'done');
  assert.deepEqual(await site.ids('orders', 'copy'), ['alone', 'grown']);
  await retry(async () => assert.deepEqual((await rpc('Restores/ListDrills')).drills.map(({ problems }) => problems), [[]]));
});

test('changing the schedule through such a node keeps the repository', async () => {
  await site.refuses(schedule(), 2, /password does not open/, { YUNBASE_BACKUP_PASSWORD: 'another password' });
  assert.deepEqual((await site.value(...schedule('--keep', '3d'))).folder_nodes, [1]);
  assert.ok(!fs.existsSync(folderOf(site.nodes[1])));
});

test('the schedule prunes the folder', async () => {
  const ids = async () => (await site.rows('backup', 'list', ...repo())).map(({ id }) => id);
  const [oldest] = await ids();
  await site.cli(...schedule('--every', '60s', '--keep', '1s'));
  await until(async () => !(await ids()).includes(oldest), { timeoutMs: 180_000, intervalMs: 3000 });
});

test('the loss of that server raises an alert', async () => {
  await site.nodes[0].server.kill();
  await retry(async () => assert.match(await site.cli('alert', 'firing'), /backup_folder_lost/), { intervalMs: 300 });
  assert.match((await show()).environments[0].error, /no reachable node has the backup folder/);
  await assert.rejects(rpc('Restores/ListStoredBackups'), /on node 1, which does not respond/);
});

test('backups fail over to nodes that mount the folder', async () => {
  const [first, second, third] = site.nodes.map(folderOf);
  fs.symlinkSync(first, third);
  await backUp('mounted-once');
  fs.symlinkSync(first, second);
  await until(async () => (await show()).folder_nodes === null, { intervalMs: 300 });
  await backUp('mounted-everywhere');
  await retry(async () => assert.doesNotMatch(await site.cli('alert', 'firing'), /backup_folder_lost/), { intervalMs: 300 });
});
