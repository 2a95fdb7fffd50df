'use strict';
// The continuous backup has the whole audit log of the cluster.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Shop } = require('./shop');
const { read } = require('./table');

test('all entries since the full backup outlast the loss of the server', async () => {
  const shop = new Shop(Shop.site(26600));
  const ids = async () => (await read(shop, 'audit', '_cluster')).map(({ _id }) => _id);
  await shop.site.bootstrap();
  await shop.site.cli('backup', 'schedule', 'set', '--all');
  await shop.archived();
  for (let count = 0; count < 130; count++) await shop.rpc('Cluster/JoinToken');
  const written = await ids();
  assert.ok(written.length > 130);
  await shop.rpc('Data/Execute', { env: shop.site.env, dropCollection: { collection: 'ticks' } });
  await shop.archived();
  const [{ cluster }] = await shop.site.rows('backup', 'list', '--all');

  await shop.replace();
  await shop.site.cli('backup', 'restore', '--all', '--cluster', cluster, '--yes');
  const restored = await ids();
  assert.deepEqual(written.filter((id) => !restored.includes(id)), []);
});
