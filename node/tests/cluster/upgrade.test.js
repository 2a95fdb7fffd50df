'use strict';
// Three nodes are upgraded one by one while clients, a Mini Program and a continuous backup use them.
//
// YUNBASE_PREVIOUS_BIN names the program of the previous release, which must have a lower feature level. Without it, a
// variable makes this build stand in for that release: it then supports one level less.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { scratch, start, write } = require('../lib/programs');
const { BINARY } = require('../lib/processes');
const { retry, until } = require('../lib/wait');
const { cleanups } = require('../clients/mini-program/client-phone');
const { replaceShop } = require('../clients/mini-program/board');
const { Phone } = require('../clients/mini-program/runner');
const { createWx } = require('../clients/mini-program/wx');
const { startStandIn } = require('../wechat/stand-in');
const { Site, stop } = require('../lib/operator');

const { YUNBASE_PREVIOUS_BIN } = process.env;
const PREVIOUS = YUNBASE_PREVIOUS_BIN ? { binary: path.resolve(YUNBASE_PREVIOUS_BIN) } : { binary: BINARY, env: { YUNBASE_TEST_LEVELS_AHEAD: '-1' } };
const NEXT = { binary: BINARY };
const APPID = 'wx00000000000001';
/** Keeps the clients from taking all CPU time from the nodes. */
const ROUND_PAUSE_MS = 200;
const COUNTER = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const db = cloud.database();
exports.main = () => db.collection('counters').doc('calls').update({ data: { n: db.command.inc(1) } });`;

const site = new Site(19850);
// The command line is upgraded last.
site.binary = PREVIOUS.binary;
site.nodeVariables = { ...PREVIOUS.env };
site.variables.YUNBASE_BACKUP_REPO = path.join(scratch, 'repository');
const picture = randomBytes(100000);
const contentOf = (round) => Buffer.concat([Buffer.from(String(round)), picture]);
const backupFormat = () => JSON.parse(fs.readFileSync(path.join(scratch, 'repository/config'), 'utf8')).version;
let firstLevel;
let phones;
let beforeUpgrade;

/** One round of each client. Any error that reaches it fails the test. */
const CLIENTS = {
  documents: () => site.cli('db', 'update', 'counters', '{"_id": "writes"}', '{"$inc": {"n": 1}}'),
  // Only a call with an id may be sent again when a node closes its connection.
  functions: (round) => site.cli('fn', 'invoke', 'count', '--request-id', `round-${round}`),
  async files(round) {
    await site.cli('storage', 'cp', write('upload', contentOf(round)), `:load/${round}`);
    assert.ok(contentOf(round).equals(await site.download(`load/${round}`)));
  },
  async miniProgram(round) {
    const [author, reader] = phones;
    const shows = async (phone, check) => {
      await retry(() => phone.page.data.error || check());
      assert.deepEqual([phone.page.data.error, phone.errors], ['', []]);
    };
    author.screen.find('.draft').type(`Post ${round}.`);
    author.album.push(author.wx.phone.tempFile(contentOf(round), '.png'));
    author.screen.find('.choose').tap();
    await shows(author, () => author.screen.find('.thumbnail'));
    author.screen.find('.send').tap();
    await shows(author, () => assert.equal(author.screen.find('.draft').attribute('value'), ''));
    await shows(reader, () => reader.screen.find('.post', `Post ${round}.`));
    assert.equal((await reader.wx.cloud.downloadFile({ fileID: reader.page.data.posts[0].image })).statusCode, 200);
    reader.screen.find('.call').tap();
    await shows(reader, () => assert.deepEqual(reader.screen.all('.number').map(({ text }) => Number(text)), [round + 1, 0]));
  },
};
const rounds = {};
const errors = [];
let isLoading = true;
let load;

async function repeat([name, client]) {
  try {
    for (rounds[name] = 0; isLoading; rounds[name]++) await client(rounds[name]).then(() => sleep(ROUND_PAUSE_MS));
  } catch (error) {
    errors.push(`${name}: ${error.errMsg ?? error.message}`);
  }
}

/** Waits until each client has completed another round. */
async function clientsProceed() {
  const earlier = { ...rounds };
  await until(() => errors.length > 0 || Object.keys(rounds).every((name) => rounds[name] > earlier[name]));
  assert.deepEqual(errors, []);
}

/** Waits until the backup has the present, and returns its last moment. */
async function archived() {
  const now = new Date();
  let found;
  await retry(async () => {
    await site.cli('db', 'insert', 'ticks', '{}');
    found = (await site.rows('backup', 'list')).find((backup) => new Date(backup.until) > now);
    assert.ok(found, 'the backup does not advance');
  });
  return found.until;
}

/** Waits for the active level, the available one and those of the nodes: 0 is the first level, and 1 a higher one. */
const reachesLevels = (...expected) => retry(async () => {
  const { level, available_level: available, nodes } = await site.value('cluster', 'upgrade', 'status');
  const relative = (absolute) => Math.sign(absolute - firstLevel);
  assert.deepEqual([relative(level), relative(available), nodes.map((node) => relative(node.level))], expected);
});

/** Declares that the project needs this release, and returns the body of the response. */
async function requireThisRelease() {
  const headers = { authorization: `Bearer ${site.secretId}.${site.secretKey}`, 'content-type': 'application/json', connection: 'close' };
  const body = JSON.stringify({ env: site.env, set: [{ name: 'compatibility', value: '0.8' }] });
  return (await fetch(`${site.url}/yunbase.v1.Policies/UpdatePolicy`, { method: 'POST', headers, body })).text();
}

async function stopSafely(number) {
  await retry(() => site.cli('cluster', 'can-stop', String(number)));
  await stop(site.nodes[number - 1]);
}

async function replace(number, { env, binary }) {
  await stopSafely(number);
  await site.refuses(['cluster', 'can-stop', String((number % 3) + 1)], 6, /needs 2 voters for a quorum/);
  await site.restart(site.nodes[number - 1], env, binary);
  await clientsProceed();
}

async function launchSample() {
  const wechat = await startStandIn({ apps: { [APPID]: 'app-secret' } });
  cleanups.push(wechat.close);
  await site.cli('auth', 'wechat', 'set', APPID, '--secret-file', write('app.secret', 'app-secret'), '--base-url', wechat.url);
  const project = path.join(scratch, 'sample');
  await site.cli('init', project, '--env', site.env, '--url', site.urls().join(','));
  replaceShop(project);
  await site.cli('deploy', project);
  phones = ['o-ann', 'o-bo'].map((openid) => new Phone(project, { wx: createWx({ appid: APPID, loginCode: () => openid }) }).launch());
  cleanups.push(() => phones.forEach((phone) => phone.close()));
  await until(() => phones.every(({ page }) => page.data.summary.total === 0));
}

before(async () => {
  await site.startThree();
  firstLevel = (await site.value('cluster', 'upgrade', 'status')).level;
  for (const name of ['counters', 'ticks']) await site.cli('db', 'collection', 'create', name);
  await site.cli('db', 'insert', 'counters', '[{"_id": "calls", "n": 0}, {"_id": "writes", "n": 0}]');
  await site.deploy({ count: { source: COUNTER } });
  await site.cli('backup', 'schedule', 'set', '--all');
  await launchSample();
  beforeUpgrade = await archived();
  load = Promise.all(Object.entries(CLIENTS).map(repeat));
  await clientsProceed();
});
after(() => void (isLoading = false));

test('an upgrade cannot be finalized before all nodes have it', async () => {
  await reachesLevels(0, 0, [0, 0, 0]);
  await replace(1, NEXT);
  await replace(2, NEXT);
  await reachesLevels(0, 0, [1, 1, 0]);
  await site.refuses(['cluster', 'upgrade', 'finalize'], 5, /node 3 is unreachable or has not been upgraded/);
});

test('until then a node can go back, and the previous release reads the backup', async () => {
  await replace(3, NEXT);
  await reachesLevels(0, 1, [1, 1, 1]);
  await archived();
  assert.equal(backupFormat(), 6);
  assert.match(await requireThisRelease(), /needs feature level 7, but the cluster is at 6/);
  await replace(1, PREVIOUS);
  await reachesLevels(0, 0, [0, 1, 1]);
});

test('afterwards the previous release refuses to start', async () => {
  await replace(1, NEXT);
  await reachesLevels(0, 1, [1, 1, 1]);
  site.binary = NEXT.binary;
  const { level } = await site.value('cluster', 'upgrade', 'finalize');
  await reachesLevels(1, 1, [1, 1, 1]);
  assert.match(await requireThisRelease(), /"preset"/);
  await stopSafely(1);
  const refused = start(PREVIOUS.binary, ['serve', '--config', site.nodes[0].config], PREVIOUS.env);
  await retry(() => assert.match(refused.log, new RegExp(`cluster is at feature level ${level}, but this release supports levels up to ${firstLevel}`)));
  await until(() => refused.child.exitCode > 0);
  await site.restart(site.nodes[0]);
  await clientsProceed();
});

test('no client has seen an error, and each request took effect once', async (context) => {
  isLoading = false;
  await load;
  context.diagnostic(`rounds: ${JSON.stringify(rounds)}`);
  assert.deepEqual(errors, []);
  assert.deepEqual(await site.documents('counters'), [{ _id: 'calls', n: rounds.functions }, { _id: 'writes', n: rounds.documents }]);
  assert.equal((await site.documents('posts')).length, rounds.miniProgram);
  await site.cli('cluster', 'digest');
});

test('the backup restores the present, and a moment before the upgrade', async () => {
  await archived();
  await site.cli('backup', 'verify', '--all');
  await site.cli('backup', 'restore', '--as', 'after', '--yes');
  for (const name of ['counters', 'posts']) assert.deepEqual(await site.documents(name, 'after'), await site.documents(name));
  assert.deepEqual(await site.rows('user', 'list', '--env', 'after'), await site.rows('user', 'list'));
  const folder = path.join(scratch, 'restored');
  await site.cli('storage', 'sync', ':load', folder, '--env', 'after');
  for (let round = 0; round < rounds.files; round++) assert.ok(contentOf(round).equals(fs.readFileSync(path.join(folder, String(round)))));

  await site.cli('backup', 'restore', '--as', 'before', '--at', beforeUpgrade, '--yes');
  await site.cli('fn', 'invoke', 'count', '--env', 'before');
  assert.deepEqual(await site.documents('counters', 'before'), [{ _id: 'calls', n: 1 }, { _id: 'writes', n: 0 }]);
});
