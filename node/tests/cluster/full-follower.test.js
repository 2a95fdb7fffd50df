'use strict';
// One of three nodes has a full disk. It stores nothing but still forwards requests, so it must learn of changes to access.

const assert = require('node:assert/strict');
const path = require('node:path');
const test = require('node:test');
const { Shop } = require('../backups/state/shop');
const { scratch } = require('../lib/programs');
const { jsonLines } = require('../lib/processes');
const { retry, until } = require('../lib/wait');
const { Site } = require('../lib/operator');
const { SmallDisk } = require('./small-disk');

const PORT = 29500;
const UNAUTHENTICATED = 3;
const NOT_FOUND = 4;

test('a follower with a full disk', { skip: process.getuid() !== 0 && 'mounting a file system needs root' }, async (t) => {
  const site = new Site(PORT, { groups: 2 });
  const disk = new SmallDisk(path.join(scratch, `${PORT}/node3`));
  t.after(async () => {
    await Promise.all(site.nodes.map(({ server }) => server.kill()));
    await disk.unmount();
  });
  await disk.mount(768);
  await site.bootstrap();
  await site.grow();
  const follower = { YUNBASE_TARGET: site.urls()[2] };

  async function onFollower(words, variables) {
    const { status, stdout, stderr } = await site.attempt(words, { ...follower, ...variables });
    assert.equal(status, 0, stderr);
    return jsonLines(stdout);
  }
  /** Returns the variables that send a new key of `env` to the follower. */
  async function createKey(env) {
    const { secret_id: secretId, secret_key: secretKey } = await site.value('key', 'create', '--env', env);
    return { ...follower, YUNBASE_ENV: env, YUNBASE_SECRET_ID: secretId, YUNBASE_SECRET_KEY: secretKey };
  }
  async function createEnv(env) {
    await retry(() => site.cli('env', 'create', env));
    await site.cli('db', 'collection', 'create', 'orders', '--env', env);
  }
  const count = ['db', 'count', 'orders'];
  const refuses = (key) => site.refuses(count, UNAUTHENTICATED, /UNAUTHENTICATED/, key);

  for (const env of ['shop', 'staging']) await createEnv(env);
  const [first, second, staging] = await Promise.all(['shop', 'shop', 'staging'].map(createKey));
  for (const key of [first, second, staging]) await onFollower(count, key);
  // The node releases its ballast, so the disk is filled until the replica of group 0 falls behind.
  await until(async () => {
    await disk.leave(60);
    await createKey('shop');
    const { groups } = JSON.parse(await site.cli('status', '-o', 'json'));
    const applied = groups[0].replicas.map((replica) => replica.applied);
    return disk.freeMib < 64 && applied[0] - applied[2] > 20;
  });

  await t.test('refuses a key that another node has revoked, and accepts a new one', async () => {
    await site.cli('key', 'delete', first.YUNBASE_SECRET_ID);
    await retry(() => refuses(first));
    assert.deepEqual(await onFollower(count, await createKey('shop')), [{ count: 0 }]);
  });

  await t.test('applies a revocation before it confirms it', async () => {
    await onFollower(['key', 'delete', second.YUNBASE_SECRET_ID]);
    await refuses(second);
  });

  await t.test('stops serving a deleted environment, and writes to its successor', async () => {
    await site.cli('env', 'delete', 'staging', '--yes');
    await retry(() => site.refuses(count, NOT_FOUND, /INVALID_ENV/, staging));
    await onFollower(['env', 'purge', 'staging', '--yes']);
    await createEnv('staging');
    await onFollower(['db', 'insert', 'orders', '{"_id": "new"}', '--env', 'staging']);
    assert.deepEqual(await site.ids('orders', 'staging'), ['new']);
    await refuses(staging);
  });

  await t.test('learns of the revocations again after a restart, and catches up when there is room', async () => {
    await site.nodes[2].server.kill();
    await site.restart(site.nodes[2]);
    await refuses(first);
    disk.clear();
    await retry(() => site.cli('status', '--check'));
    for (const key of [first, second, staging]) await refuses(key);
    assert.deepEqual(await onFollower([...count, '--env', 'staging']), [{ count: 1 }]);
  });

  await t.test('fails no write if its disk fills while it leads', async () => {
    const { rpc } = new Shop(site);
    const leads = async () => JSON.parse(await site.cli('status', '-o', 'json')).groups.slice(1).map(({ leader }) => Number(leader) === 3);
    await retry(async () => {
      for (const group of [1, 2]) await rpc('Cluster/TransferLeader', { group, node: 3 });
      assert.deepEqual(await leads(), [true, true]);
    });
    let hasLeft = false;
    const write = async () => {
      while (!hasLeft) await rpc('Data/Execute', { env: 'shop', insert: { collection: 'orders', documents: [{}] } });
    };
    const fill = async () => {
      await disk.leave(60);
      await until(async () => !(await leads()).includes(true));
    };
    await Promise.all([write(), write(), write(), fill().finally(() => (hasLeft = true))]);
  });
});
