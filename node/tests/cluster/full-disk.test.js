'use strict';
// Nodes with the default reserve of 256 MiB on small file systems. With YUNBASE_TEST_FULL, three nodes do the same as one.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const test = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { scratch, succeed, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { startOutside } = require('../backups/state/outside');
const { PASSWORD, Shop } = require('../backups/state/shop');
const { read } = require('../backups/state/table');
const { MIB, SmallDisk } = require('./small-disk');

const skip = process.getuid() !== 0 && 'mounting a file system needs root';
const OWNER = { name: 'owner', password: PASSWORD };
const REFUSAL = /the disk is nearly full, so this write is refused: the leader has \d+ MiB free, and writes resume when it and most nodes have 288 MiB/;
const RESTART = /a write ran out of disk space; the node is restarting/;

async function open(t, port, count, settings) {
  const site = Shop.site(port);
  Object.assign(site.settings, settings);
  const disks = Array.from({ length: count }, (_, index) => new SmallDisk(path.join(scratch, `${port}/node${index + 1}`)));
  t.after(async () => {
    await Promise.all(site.nodes.map(({ server }) => server.kill()));
    await Promise.all(disks.map((disk) => disk.unmount()));
  });
  await Promise.all(disks.map((disk) => disk.mount(768)));
  await (count === 1 ? site.bootstrap() : site.startThree());
  const shop = new Shop(site);
  const { env } = site;
  async function execute(operation, token) {
    const { failure } = await shop.rpc('Data/Execute', { env, ...operation }, token);
    if (failure) throw Object.assign(new Error(failure.message), { code: failure.code });
  }
  const insert = (collection, document) => execute({ insert: { collection, documents: [document] } });
  await shop.rpc('Operators/AddOperator', { ...OWNER, roles: [{ role: 'owner' }] });
  for (const collection of ['orders', 'payments', 'shipments']) await execute({ createCollection: { collection } });

  const acknowledged = [];
  async function order() {
    const _id = randomBytes(8).toString('hex');
    await insert('orders', { _id });
    acknowledged.push(_id);
  }
  const ballastMib = ({ folder }) => fs.statSync(path.join(folder, 'ballast')).blocks * 512 / MIB;
  const hasBallast = () => until(() => disks.every((disk) => ballastMib(disk) >= 128));
  await hasBallast();
  return {
    site, shop, disks, execute, insert, order, hasBallast,
    leave: (mib) => Promise.all(disks.map((disk) => disk.leave(mib))),
    clear: () => disks.forEach((disk) => disk.clear()),
    signIn: async () => (await shop.rpc('Operators/SignIn', OWNER, '')).accessToken,
    refuses: (request) => retry(() => assert.rejects(request, REFUSAL)),
    async assertNothingLost() {
      const stored = new Set(await site.ids('orders'));
      assert.deepEqual(acknowledged.filter((id) => !stored.has(id)), []);
    },
    assertRunning() {
      for (const { server } of site.nodes) assert.equal(server.child.exitCode, null, server.log);
    },
  };
}

/** Repeats each request, whatever its outcome, until `during` has ended. */
async function underLoad(requests, during) {
  let isOver = false;
  const loops = requests.map(async (request) => {
    while (!isOver) await request().catch(() => sleep(100));
  });
  try {
    await during();
  } finally {
    isOver = true;
    await Promise.all(loops);
  }
}

async function fillsUnderLoad({ site, disks, execute, insert, order, leave, signIn, assertNothingLost }) {
  await execute({ createCollection: { collection: 'events' } });
  await leave(256 + 64);
  await underLoad([() => order().then(() => sleep(50))], async () => {
    const event = () => insert('events', { text: randomBytes(384 << 10).toString('base64') });
    let failure;
    // A change of leader can fail a write in other ways.
    for (let count = 0; count < 1000 && failure?.code !== 'RESOURCE_INSUFFICIENT'; count++) failure = await event().catch((error) => error);
    assert.match(String(failure), REFUSAL);
    assert.ok((await site.ids('orders')).length > 0);
    await execute({ dropCollection: { collection: 'events' } }, await signIn());
    await site.cli('db', 'collection', 'purge', 'events', '--yes');
    await retry(order);
    await until(() => disks.every((disk) => disk.freeMib > 256 + 40));
  });
  await assertNothingLost();
  for (const { server } of site.nodes) assert.doesNotMatch(server.log, RESTART);
}

async function servesFromTheReserve({ site, shop, order, leave, clear, signIn, refuses }) {
  const { env } = site;
  const s3 = (method) => succeed('curl', [
    '--silent', '--fail-with-body', '--request', method, '--aws-sigv4', 'aws:amz:us-east-1:s3', '--user', `${site.secretId}:${site.secretKey}`,
    '--header', 'x-amz-content-sha256: UNSIGNED-PAYLOAD', `http://127.0.0.1:${site.nodes.at(-1).s3}/${env}/second.txt`,
  ]);
  await retry(order);
  shop.outside = await startOutside();
  await Promise.all([shop.connectWechat(), shop.deploy('only')]);
  await shop.rpc('Policies/UpdatePolicy', { env, set: [{ name: 'sign_in.anonymous', value: 'true' }, { name: 'callers.events', value: '@wechat' }] });
  const [customer, deleted, erased] = await Promise.all(['o-ann', 'o-bob', 'o-cat'].map(shop.signIn));
  const payment = await shop.order(customer, 'order-1');
  const key = await site.value('key', 'create', '-o', 'jsonl');
  await site.cli('env', 'create', 'spare');
  await site.cli('rules', 'set', 'orders', 'private');
  await site.cli('db', 'insert', 'shipments', '[{"_id":"a"},{"_id":"b"}]');
  await site.cli('db', 'index', 'create', 'shipments', 'at', '--name', 'by_time', '--wait');
  for (const name of ['first.txt', 'second.txt']) await site.cli('storage', 'cp', write(name, name), `:${name}`);
  await site.cli('backup', 'schedule', 'set', '--all');

  // The first half of the reserve also serves end users.
  await leave(192);
  await refuses(order);
  // With this timeout, a command that kept retrying would outlast the test.
  const writes = [['db', 'insert', 'shipments', '{}'], ['storage', 'cp', 'first.txt', ':third.txt']];
  await Promise.all(writes.map((words) => assert.rejects(site.cli(...words, '--timeout=3600'), /the disk is nearly full[^]*the disk of a node/)));
  await shop.auth('signin/anonymously');
  await shop.renew(await shop.signIn('o-dan'));
  const isWithoutFigures = ({ message }) => /the disk is nearly full/.test(message) && !/MiB/.test(message);
  await assert.rejects(shop.documents(customer.access_token, 'orders', { _id: 'of-a-user' }), isWithoutFigures);
  await assert.rejects(shop.order(customer, 'order-2'));

  // The second half does not.
  await leave(80);
  await retry(() => assert.rejects(shop.auth('signin/anonymously'), isWithoutFigures));
  assert.equal(await shop.outside.wechat.pay.send(shop.outside.wechat.pay.requestPayment(payment)), 204);
  await signIn();
  for (const command of [
    'db delete shipments {"_id":"a"}', 'db index drop shipments by_time', 'db delete shipments {} --many --yes',
    'db collection drop shipments --yes', 'db collection purge shipments --yes', 'storage rm :first.txt --yes', 'fn delete checkout --yes',
    'env delete spare --yes', 'env purge spare --yes', `user revoke ${customer.sub}`, `user delete ${deleted.sub}`,
    `user erase ${erased.sub} --yes`, `key delete ${key.secret_id}`, 'backup schedule remove',
  ]) await site.cli(...command.split(' '));
  await s3('DELETE');
  assert.deepEqual(await read(shop, '_sys.files'), []);
  assert.ok((await read(shop, '_sys.audit')).some(({ action }) => action === 'user.erase'));
  assert.match(await site.cli('audit', '-o', 'jsonl'), /key\.delete/);
  await assert.rejects(order, REFUSAL);
  const [notice] = await read(shop, '_sys.pay_notices');
  assert.deepEqual([Number(notice.attempts), await site.ids('payments')], [0, []]);

  clear();
  await retry(async () => assert.deepEqual(await site.ids('payments'), ['order-1']));
}

/** Takes the last byte under load until a write has failed for it. The node may notice in time, so this can take several tries. */
function runOutOfSpace({ site, insert, order, leave, clear }, documentKib) {
  const hasRestarted = () => site.nodes.some(({ server }) => RESTART.test(server.log));
  // The log writes into space that it has preallocated, so large writes are needed to reach the end of that.
  const bulk = () => insert('payments', { text: randomBytes(documentKib << 10).toString('base64') });
  return underLoad([order, bulk, bulk], () => until(async () => {
    clear();
    await retry(order);
    await leave(0);
    await retry(() => (hasRestarted() ? undefined : assert.rejects(order, REFUSAL)));
    return hasRestarted();
  }));
}

async function losesTheLastByte(cluster) {
  const { site, order, clear, hasBallast, assertNothingLost, assertRunning } = cluster;
  await runOutOfSpace(cluster, 768);
  clear();
  await retry(order);
  await retry(() => site.cli('storage', 'cp', write('after.txt', 'after'), ':after.txt'));
  await retry(async () => assert.match(await site.cli('fn', 'invoke', 'events'), /errcode/));
  await assertNothingLost();
  assertRunning();
  await hasBallast();
}

async function startsOnAFullDisk({ site, disks, execute, order, leave, clear, signIn, refuses, assertNothingLost }) {
  await Promise.all(site.nodes.map(({ server }) => server.kill()));
  await leave(0);
  for (const disk of disks) assert.throws(() => fs.writeFileSync(path.join(disk.others, 'more'), Buffer.alloc(MIB)), { code: 'ENOSPC' });
  await Promise.all(site.nodes.map((node) => site.restart(node)));
  await refuses(order);
  await execute({ dropCollection: { collection: 'payments' } }, await signIn());
  await site.cli('db', 'collection', 'purge', 'payments', '--yes');
  clear();
  await retry(order);
  await assertNothingLost();
}

/** The leader has room, and must keep the reserve of its followers for the owner. */
async function followersFillFirst({ site, disks, order, clear, signIn, refuses }) {
  const { leader } = JSON.parse(await site.cli('status', '-o', 'json')).groups.at(-1);
  const followers = disks.filter((_, index) => index + 1 !== leader);
  assert.equal(followers.length, 2);
  await Promise.all(followers.map((disk) => disk.leave(80)));
  await refuses(order);
  await until(signIn);
  await site.cli('db', 'delete', 'orders', '{}');
  clear();
  await retry(order);
}

/** Small write buffers make a flush fail before the log does. The chunks have a disk of their own. */
async function failsToFlush(t) {
  const chunks = new SmallDisk(path.join(scratch, 'chunk-disk'));
  t.after(() => chunks.unmount());
  await chunks.mount(256);
  const cluster = await open(t, 29200, 1, { groups: 8, write_buffer_mib: 1, chunk_dirs: [path.join(chunks.folder, 'chunks')] });
  const { site, order, clear, signIn, assertNothingLost, assertRunning } = cluster;
  const [node] = site.nodes;
  const upload = (name) => site.cli('storage', 'cp', write(name, name), `:${name}`);
  await upload('before.txt');

  await runOutOfSpace(cluster, 192);
  await until(signIn);
  clear();
  await retry(order);

  await node.server.kill();
  await chunks.leave(0);
  await site.restart(node);
  assert.doesNotMatch(node.server.log, /too full to start/);
  assert.equal(String(await site.download('before.txt')), 'before.txt');
  chunks.clear();
  await retry(() => upload('later.txt'));
  await assertNothingLost();
  assertRunning();
}

const allSteps = (port, count) => async (t) => {
  const cluster = await open(t, port, count);
  const step = (name, run) => t.test(name, () => run(cluster).catch((error) => {
    for (const { server } of cluster.site.nodes) t.diagnostic(server.log.slice(-6000));
    throw error;
  }).finally(cluster.clear));
  await step('sign-in, deletions and payment notices use the reserve, and end users only half of it', servesFromTheReserve);
  await step('writes resume after another program has taken the last byte', losesTheLastByte);
  await step('after a start on a completely full disk, the owner signs in and deletes', startsOnAFullDisk);
  if (count > 1) await step('the owner can delete when only the followers are full', followersFillFirst);
};

// Side by side, because they mostly wait.
test.describe('one node', { concurrency: true }, () => {
  test.it('the disk fills under load, the owner deletes, and writes resume without a restart', { skip }, async (t) => fillsUnderLoad(await open(t, 29000, 1)));
  test.it('another program fills the disk', { skip }, allSteps(29100, 1));
  test.it('a database flush and a chunk disk run out of space', { skip }, failsToFlush);
});

test.describe('three nodes', () => {
  const options = { skip: skip || (!process.env.YUNBASE_TEST_FULL && 'it takes minutes') };
  test.it('the disks fill under load, the owner deletes, and writes resume without a restart', options, async (t) => fillsUnderLoad(await open(t, 29300, 3)));
  test.it('another program fills the disks', options, allSteps(29400, 3));
});
