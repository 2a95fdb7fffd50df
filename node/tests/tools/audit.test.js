'use strict';
// A change that fails is audited with its error code. A dry run is not audited.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { cli, createCollection, createEnv, env } = require('../clients/mini-program/client-harness');
const { OPEN_COMMANDS } = require('../lib/open');
const { addOperator } = require('./operators');

let owner;
before(async () => {
  await createEnv();
  owner = await addOperator('owner');
});

const fail = (method, request) => assert.rejects(owner.call(method, { env, ...request }));
const entriesOf = async (wanted) => (await cli('audit', '--env', env, '--limit', '1000'))
  .filter(({ action }) => action === wanted).map(({ target, detail, outcome }) => [target, detail, outcome]);

test('a refused change of the policy', async () => {
  const set = [{ name: 'sign_up', value: 'maybe' }];
  await fail('Policies/UpdatePolicy', { set, dryRun: true });
  await fail('Policies/UpdatePolicy', { set });
  assert.deepEqual((await entriesOf('policy.update')).slice(OPEN_COMMANDS.length), [[env, 'sign_up=maybe', 'INVALID_PARAM']]);
});

test('the removal of a service that does not exist', async () => {
  await fail('Upstreams/RemoveService', { name: 'absent', dryRun: true });
  await fail('Upstreams/RemoveService', { name: 'absent' });
  assert.deepEqual(await entriesOf('service.remove'), [['absent', '', 'PATH_NOT_FOUND']]);
});

test('the deletion of an unknown publishable key, whose text is left out', async () => {
  await fail('PublishableKeys/DeletePublishableKey', { key: 'a-secret-pasted-by-mistake' });
  const [[target, detail, outcome], ...others] = await entriesOf('login.delete_publishable_key');
  assert.deepEqual([target, detail, others], ['', '', []]);
  assert.notEqual(outcome, 'ok');
});

test('the restore of a collection under a name that is taken', async () => {
  const [dropped, taken] = [await createCollection(), await createCollection()];
  await owner.call('Data/Execute', { env, dropCollection: { collection: dropped } });
  const { collections: [{ id }] } = await owner.call('Deletions/ListDroppedCollections', { env });
  await fail('Deletions/RestoreCollection', { id, name: taken });
  assert.deepEqual(await entriesOf('collection.restore'), [[taken, '', 'DATABASE_COLLECTION_ALREADY_EXIST']]);
});
