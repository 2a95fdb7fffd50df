'use strict';
// A stale or a repeated request overwrites nothing, for every RPC of conditional-rows.js.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { ENV: env, post } = require('./client');
const { CREATING, OF_COLLECTIONS, REMOVING, REPLACING, UNNAMED, mismatches } = require('./conditional-rows');
const { must } = require('./outcome');
const shop = require('./shop');

const { PASSWORD, callers, execute, manage, servers } = shop;
const IF_ABSENT = { 'if-none-match': '*' };

/** @type {(method: string, message: object, headers?: Record<string, string>) => ReturnType<typeof post>} */
const send = (method, message, headers) => post(callers['key*'], `/yunbase.v1.${method.split(' ')[0]}`, message, headers);

/** The condition that things are as a read finds them now. @param {[string, object]} read */
async function asRead([method, message]) {
  const reply = await send(method, message);
  assert.match(reply.headers?.etag ?? '', /^"[\w.-]*"$/, reply.text);
  return { 'if-match': String(reply.headers?.etag) };
}

/** @type {(sent: ReturnType<typeof post>, reason: string) => Promise<void>} */
async function refused(sent, reason) {
  const { status, json, text } = await sent;
  assert.deepEqual([status, json.reason], [409, reason], text);
}

before(async () => {
  await shop.open();
  await manage('Operators/AddOperator', { name: 'colleague', password: PASSWORD, roles: [{ role: 'viewer' }] });
});

test('every RPC has a row', () => assert.deepEqual(mismatches(), []));

for (const [method, { read, message }] of Object.entries(REPLACING)) {
  test(`${method} replaces only what was read`, async () => {
    await must(send(method, message(0)));
    const stale = await asRead(read);
    await must(send(method, message(1), stale));
    const present = await asRead(read);
    assert.notDeepEqual(present, stale);

    await refused(send(method, message(2), stale), 'REVISION_CHANGED');
    await refused(send(method, message(2), IF_ABSENT), 'NAME_EXISTS');
    // A repetition is refused, or finds nothing left to do.
    await send(method, message(1), stale);
    assert.deepEqual(await asRead(read), present);

    const racing = await Promise.all([2, 4].map((n) => send(method, message(n), present)));
    assert.equal(racing.filter(({ status }) => status === 200).length, 1, racing.map(({ text }) => text).join('\n'));
  });
}

for (const [method, list] of Object.entries(UNNAMED)) {
  test(`${method} creates one key for each idempotency key`, async () => {
    const count = async () => (await manage(list, list.startsWith('Cluster') ? {} : { env })).keys.length;
    const earlier = await count();
    await must(send(method, { env }, { 'idempotency-key': 'first' }));
    await refused(send(method, { env }, { 'idempotency-key': 'first' }), 'NAME_EXISTS');
    await must(send(method, { env }, { 'idempotency-key': 'second' }));
    assert.equal(await count(), earlier + 2);
  });
}

for (const [method, { read, stable, prepare, message, send: own }] of Object.entries(CREATING)) {
  test(`${method} leaves what has the name`, async () => {
    const shown = () => manage(...read).then(stable ?? ((response) => ({ ...response, leader: undefined })));
    const prepared = await prepare?.();
    const request = (/** @type {number} */ n) => (own ? own(message(n, prepared)) : send(method, message(n, prepared)));
    await must(request(0));
    const created = await shown();
    await request(1);
    assert.deepEqual(await shown(), created);
  });
}

for (const [method, operation] of Object.entries(OF_COLLECTIONS)) {
  test(`${method} changes only the collection that was read`, async () => {
    const collection = shop.newName();
    const revision = async () => {
      if (method.endsWith('set_access')) return (await execute({ getAccess: { collection } })).described.documents[0].version;
      const { documents } = (await execute({ listCollections: {} })).described;
      return documents.find((/** @type {any} */ { name }) => name === collection)?.revision;
    };
    /** @type {(n: number, read: any) => Promise<string | undefined>} */
    const failureOf = async (n, read) => {
      const { status, json, text } = await send(method, { env, ...operation(collection, n) }, { 'if-match': `"${read.$numberLong ?? read}"` });
      assert.equal(status, 200, text);
      return json.failure?.code;
    };
    await execute({ createCollection: { collection } });
    const stale = await revision();
    assert.equal(await failureOf(0, stale), undefined);
    // Another collection takes the name of one that has gone.
    if (!await revision()) await execute({ createCollection: { collection } });
    const present = await revision();
    assert.equal(await failureOf(1, stale), 'REVISION_CHANGED');
    assert.deepEqual(await revision(), present);
    assert.equal(await failureOf(1, present), undefined);
  });
}

test('a list that is too long for a revision of each item must be unchanged as a whole', async () => {
  const set = (/** @type {number} */ at, path = '/shop') => ({ env: 'other', method: { name: `shop.m${at}`, path, encoding: 'json' } });
  await Promise.all(Array.from({ length: 7 }, async (_, lane) => {
    for (let at = lane; at < 301; at += 7) await manage('Wechat/SetOpenApiMethod', set(at));
  }));
  const read = await asRead(['Wechat/ListOpenApiMethods', { env: 'other' }]);
  assert.match(read['if-match'], /^"301\./);
  await must(send('Wechat/SetOpenApiMethod', set(5, '/first'), read));
  await refused(send('Wechat/SetOpenApiMethod', set(5, '/second'), read), 'REVISION_CHANGED');
});

test('a deletion or a purge does not reach a later environment of the same name', async () => {
  const name = { name: 'reused' };
  const [live, deleted] = ['Cluster/ListEnvironments', 'Deletions/ListDeletedEnvironments'].map((method) => () => asRead([method, {}]));
  await manage('Cluster/CreateEnvironment', name);
  const first = await live();
  await must(send('Deletions/DeleteEnvironment', name, first));
  const firstDeleted = await deleted();
  await must(send('Deletions/PurgeEnvironment', name, firstDeleted));

  await manage('Cluster/CreateEnvironment', name);
  await refused(send('Deletions/DeleteEnvironment', name, first), 'REVISION_CHANGED');
  assert.equal((await send('Deletions/RestoreEnvironment', name)).status, 404);
  await manage('Deletions/DeleteEnvironment', name);
  await refused(send('Deletions/PurgeEnvironment', name, firstDeleted), 'REVISION_CHANGED');
  await manage('Deletions/RestoreEnvironment', name);
});

test('a new environment takes neither the name nor the alias of another', async () => {
  await manage('Aliases/AddAlias', { env: 'other', alias: 'nickname' });
  for (const name of ['other', 'nickname']) await refused(send('Cluster/CreateEnvironment', { name }, IF_ABSENT), 'NAME_EXISTS');
  await refused(send('Cluster/CreateEnvironment', { name: 'nickname' }), 'NAME_EXISTS');
  assert.equal((await must(send('Cluster/CreateEnvironment', { name: 'third' }, IF_ABSENT))).created, true);
});

test('a revision is about the one thing that is written, which may have been removed', async () => {
  const service = (/** @type {string} */ name) => ({ env, service: { name, url: servers.upstream } });
  await must(send('Upstreams/SetService', service('one'), IF_ABSENT));
  const read = await asRead(['Upstreams/ListServices', { env }]);
  await must(send('Upstreams/SetService', service('two'), read));
  await must(send('Upstreams/SetService', service('one'), { 'if-match': `W/${read['if-match']}` }));
  await manage('Upstreams/RemoveService', { env, name: 'one' });
  await refused(send('Upstreams/SetService', service('one'), read), 'REVISION_CHANGED');
});

test('a change of a deleted function does not reach another of the same name and version', async () => {
  const deployment = (/** @type {string} */ text, base = 0) => ({ env, name: 'again', base, files: [{ path: 'index.js', text: `exports.main = () => '${text}';` }] });
  await manage('Functions/DeploySource', deployment('old'));
  const old = await asRead(['Functions/Describe', { env, name: 'again' }]);
  await manage('Functions/Delete', { env, name: 'again' });
  await manage('Functions/DeploySource', deployment('new'));
  await refused(send('Functions/DeploySource', deployment('older', 1), old), 'REVISION_CHANGED');
});

test('a deleted environment stays in the backup schedule, but an unknown one cannot be added', async () => {
  const request = /** @type {any} */ (REPLACING['Backups/SetBackupSchedule'].message(0));
  const listing = (/** @type {string[]} */ ...environments) => ({ ...request, schedule: { ...request.schedule, environments } });
  await manage('Cluster/CreateEnvironment', { name: 'paused' });
  await manage('Backups/SetBackupSchedule', listing('paused'));
  await manage('Deletions/DeleteEnvironment', { name: 'paused' });
  await manage('Backups/SetBackupSchedule', listing('gallery', 'paused'));
  assert.deepEqual((await manage('Backups/GetBackupSchedule')).schedule.environments, ['gallery', 'paused']);
  assert.equal((await send('Backups/SetBackupSchedule', listing('unknown'))).status, 400);
});

test('a condition that would be ignored is refused', async () => {
  /** @type {[string, Record<string, string>][]} */
  const cases = [
    ['Aliases/RemoveAlias', { 'if-match': '""' }],
    ['Data/Execute', { 'if-match': '"text"' }],
    ['Upstreams/SetService', { 'idempotency-key': 'first' }],
    ['Upstreams/SetService', { 'if-match': '*' }],
    ['Upstreams/SetService', { 'if-match': '""', ...IF_ABSENT }],
  ];
  for (const [method, headers] of cases) {
    const { status, json } = await send(method, { env }, headers);
    assert.equal(status, 400);
    assert.match(json.message, /`(If-Match|Idempotency-Key)/);
  }
});

// These come last, because the other tests need what they remove.
for (const [method, [setter, removal]] of Object.entries(REMOVING)) {
  test(`${method} removes only what was read`, async () => {
    const { read, message } = REPLACING[setter];
    await must(send(setter, message(0)));
    const stale = await asRead(read);
    await must(send(setter, message(1)));
    const present = await asRead(read);
    await refused(send(method, removal(), stale), 'REVISION_CHANGED');
    assert.deepEqual(await asRead(read), present);
    await must(send(method, removal(), present));
    assert.notEqual((await send(...read)).headers?.etag, present['if-match']);
  });
}
