'use strict';
// Opens a data folder written by version 0.1.0 (format 1) and checks everything in it through public interfaces.
//
// A failure means that this build cannot read data that users already have. Fix the build, not the fixture.
// Needs YUNBASE_BIN, YUNBASE_NPM_DIR, YUNBASE_FUNCTIONS_RUNTIME and the loopback ports 17900 to 17903.
// The tests share one node and run in order: reads first, then writes, then restarts.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { retry } = require('../lib/wait');
const client = require('./client');
const content = require('./format-1/content');
const expected = require('./format-1/expected.json');
const { readListings } = require('./listings');
const { HTTP_ADDRESS, startServer } = require('./server');

const { ENV, FUTURE_ENV, ROOT_KEY, STAGES, int } = content;
const DUPLICATE = { code: 'DATABASE_DUPLICATE_WRITE' };
const DENIED = { code: 'DATABASE_PERMISSION_DENIED' };

const root = client.apiKey(ROOT_KEY);
const rpc = (method, body) => client.rpc(root, method, body);
const execute = (operation, env = ENV) => client.execute(root, env, operation);
const insert = (collection, ...documents) => execute({ insert: { collection, documents } });
const find = async (collection, filter = {}, env = ENV) => (await execute({ find: { collection, filter, limit: 1000 } }, env)).found.documents;
const describe = async (operation, env) => (await execute(operation, env)).described.documents;
const ids = (documents) => documents.map((document) => document._id).sort();

async function download(filePath, env = ENV) {
  const { fileContent } = await client.sdk(ROOT_KEY, env).downloadFile({ fileID: `cloud://${env}.${env}/${filePath}` });
  return fileContent;
}

/** Returns `actual` without the object fields that `model` lacks, because later versions may add fields to an answer. */
function withFieldsOf(model, actual) {
  if (Array.isArray(model) && Array.isArray(actual)) return actual.map((element, at) => withFieldsOf(model[at], element));
  if (model?.constructor !== Object || actual?.constructor !== Object) return actual;
  return Object.fromEntries(Object.keys(model).map((field) => [field, withFieldsOf(model[field], actual[field])]));
}

const assertFields = (actual, model) => assert.deepEqual(withFieldsOf(model, actual), model);

/** Compares documents exactly, including the order of their fields. */
function assertDocuments(actual, documents) {
  assert.deepEqual(actual, documents);
  assert.equal(JSON.stringify(actual), JSON.stringify(documents));
}

async function assertValues(stage) {
  const documents = await find(`${stage}_values`);
  // The JSON API of 0.1.0 prints generic binary data as an array of bytes. The query below checks the stored type.
  const binary = documents.find(({ _id }) => _id === 'binary');
  if (Array.isArray(binary?.value)) binary.value = { $binary: { base64: Buffer.from(binary.value).toString('base64'), subType: '00' } };
  assertDocuments(documents, content.VALUES);
  assert.deepEqual(ids(await find(`${stage}_values`, { value: { $type: 'binData' } })), ['binary', 'binaryUuid']);
}

/** Returns the events that a stage's listener function has received since the test began. */
async function listenerEvents(stage) {
  const calls = await client.cli(ROOT_KEY, ENV, 'fn', 'logs', `${stage}-listener`, '--limit', '1000');
  const recent = calls.filter((call) => Date.parse(call.started) >= startedAt);
  return recent.flatMap((call) => call.lines).map((line) => JSON.parse(line.text));
}

const signIns = {};
const signIn = (stage) => (signIns[stage] ??= client.auth(ENV, 'signin', content.accounts(stage).user));

const startedAt = Date.now();
let dataDir;
let server;

before(async () => {
  dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-formats-'));
  execFileSync('tar', ['-xzf', path.join(__dirname, 'format-1', 'data.tar.gz'), '--no-same-owner', '-C', dataDir]);
  server = await startServer(dataDir);
});

after(async () => {
  await server?.kill();
  fs.rmSync(dataDir, { recursive: true, force: true });
});

test('environments, keys, operators, audit logs, users, files and functions are listed as they were written', async (t) => {
  const listings = await readListings();
  for (const [name, listing] of Object.entries(expected.listings)) {
    // A later version may add audit entries of its own when it opens the folder.
    if (name.endsWith('.audit')) listings[name].entries = listings[name].entries.filter(({ id }) => listing.entries.some((old) => old.id === id));
    await t.test(name, () => assertFields(listings[name], listing));
  }
});

test('the first operator signs in as an owner', async () => {
  assertFields((await client.rpc(undefined, 'Operators/SignIn', content.ROOT_OPERATOR)).roles, [{ role: 'owner', env: '' }]);
});

test('each environment has exactly its own collections', async () => {
  const names = async (env) => {
    const collections = await describe({ listCollections: {} }, env);
    return collections.map(({ name }) => name).filter((name) => !name.startsWith('_sys.')).sort();
  };
  const perStage = ['values', 'ids', 'items', 'strict', 'warn', 'edited', 'accounts', 'orders', ...Object.keys(content.ACCESS)];
  assert.deepEqual(await names(ENV), ['both', ...STAGES.flatMap((stage) => perStage.map((name) => `${stage}_${name}`))].sort());
  assert.deepEqual(await names(FUTURE_ENV), ['counters']);
});

test('the log is applied once on top of the flushed tables', async () => {
  assertDocuments(await find('both'), [{ _id: 'kept', n: int(1) }, { _id: 'updated', n: int(2) }]);
});

for (const stage of STAGES) {
  const generated = expected[stage];
  const accounts = content.accounts(stage);
  const items = `${stage}_items`;

  test(`${stage}: documents keep their values and types`, async () => {
    await assertValues(stage);
    assertDocuments(await find(items), content.ITEMS);
    assert.equal((await execute({ count: { collection: items } })).counted.count, content.ITEMS.length);
    assertDocuments(await find(`${stage}_ids`), content.IDS);
    for (const document of content.IDS) assertDocuments(await find(`${stage}_ids`, document), [document]);
  });

  test(`${stage}: updates, removals and transactions have taken effect`, async () => {
    assertDocuments(await find(`${stage}_edited`), [
      { _id: 'a', n: int(2) },
      { _id: 'b', n: int(2) },
      { _id: 'c', replaced: true },
      { _id: 'g', list: ['upserted'] },
    ]);
    const { data } = await client.sdk(ROOT_KEY, ENV).database().collection(`${stage}_accounts`).get();
    assertDocuments(data, [{ _id: 'a', balance: 70 }, { _id: 'b', balance: 30 }, { _id: 'report', accounts: 2 }]);
  });

  test(`${stage}: every index keeps its definition and serves its query`, async () => {
    const described = (await describe({ listIndexes: { collection: items } })).filter(({ name }) => name !== '_openid_1');
    assert.deepEqual(described.map(({ name }) => name), content.INDEXES.map(({ index }) => index.name));
    for (const [at, { index, filter, finds }] of content.INDEXES.entries()) {
      assertFields(described[at], {
        state: 'ready',
        fields: index.fields.map((field) => ({ path: field.path, direction: field.geo ? '2dsphere' : int(field.descending ? -1 : 1) })),
        unique: index.unique ?? false,
        multikey: index.name === 'multikey',
        sparse: index.sparse,
        partialFilterExpression: index.partial,
        expireAfterSeconds: index.expireAfterSeconds && { $numberLong: String(index.expireAfterSeconds) },
      });
      const [plan] = await describe({ explain: { find: { collection: items, filter } } });
      assert.equal(plan.index, index.name);
      assert.deepEqual(ids(await find(items, filter)), ids(finds.map((n) => content.ITEMS[n])), index.name);
    }
  });

  test(`${stage}: values of every type are found through their index keys`, async () => {
    const collection = `${stage}_values`;
    for (const { _id, value } of content.VALUES) {
      const filter = { value: { $eq: value } };
      const [plan] = await describe({ explain: { find: { collection, filter } } });
      assert.equal(plan.index, 'value', _id);
      assert.deepEqual(ids(await find(collection, filter)), [_id]);
    }
  });

  test(`${stage}: unique and TTL indexes are enforced`, async () => {
    await assert.rejects(insert(items, { _id: 'item-00', sku: 'new' }), DUPLICATE);
    await assert.rejects(insert(items, { sku: 'sku-7' }), DUPLICATE);
    await assert.rejects(insert(items, { sku: 'sku-59' }), DUPLICATE);
    await assert.rejects(insert(items, { sku: 'new', coupon: 'coupon-40' }), DUPLICATE);
    await assert.rejects(insert(items, { sku: 'new', code: 'code-9', active: true }), DUPLICATE);
    // The sparse and the partial index do not cover this document.
    await insert(items, { _id: 'new', sku: 'new', code: 'code-9', active: false });

    await insert(items, content.EXPIRED_ITEM);
    await retry(async () => assert.deepEqual(ids(await find(items)), [...ids(content.ITEMS), 'new']));
  });

  test(`${stage}: validators are enforced`, async () => {
    const collections = await describe({ listCollections: {} });
    for (const level of ['strict', 'warn']) {
      assert.deepEqual(collections.find(({ name }) => name === `${stage}_${level}`).validator, { level, schema: content.SCHEMA });
    }
    await assert.rejects(insert(`${stage}_strict`, { _id: 'invalid', name: 1 }), { code: 'DATABASE_REQUEST_FAILED' });
    await insert(`${stage}_strict`, { _id: 'new', name: 'b' });
    await insert(`${stage}_warn`, { _id: 'invalid', name: 1 });
    assert.deepEqual(ids(await find(`${stage}_strict`)), ['new', 'valid']);
    assert.deepEqual(ids(await find(`${stage}_warn`)), ['invalid', 'valid']);
  });

  test(`${stage}: retried session writes return their first outcomes`, async () => {
    const { increment, duplicate } = content.sessionWrites(stage, generated.session);
    assertFields((await execute(increment, FUTURE_ENV)).updated, { matched: 1, modified: 1 });
    await assert.rejects(execute(duplicate, FUTURE_ENV), DUPLICATE);
    assertDocuments(await find('counters', { _id: { $in: [stage, `${stage}-taken`] } }, FUTURE_ENV), [{ _id: stage, count: int(1) }]);
  });

  test(`${stage}: end users sign in as themselves`, async () => {
    assert.equal((await signIn(stage)).sub, generated.uids.user);
    assert.equal((await client.signInWithTicket(ENV, generated.ticketKey, accounts.customId)).sub, generated.uids.custom);
    assert.equal((await client.signInWithWechat(ENV, accounts.wechat)).sub, generated.uids.wechat);
    await assert.rejects(client.auth(ENV, 'signin', { ...accounts.user, password: 'wrong-password-1' }), { code: 'invalid_username_or_password' });
    await assert.rejects(client.auth(ENV, 'signin', accounts.disabledUser), { code: 'user_blocked' });
  });

  test(`${stage}: the operator signs in and is limited to its roles`, async () => {
    const { name, password, roles } = accounts.operator;
    const signedIn = await client.rpc(undefined, 'Operators/SignIn', { name, password });
    assertFields(signedIn.roles, roles);
    await client.execute(signedIn.accessToken, ENV, { count: { collection: items } });
    await assert.rejects(client.execute(signedIn.accessToken, FUTURE_ENV, { find: { collection: 'counters' } }), { code: 'PERMISSION_DENIED' });
    await assert.rejects(client.rpc(signedIn.accessToken, 'Cluster/CreateKey'), { code: 'permission_denied' });
  });

  test(`${stage}: the key opens only its environment, and the revoked key opens nothing`, async () => {
    assert.equal((await client.sdk(generated.key, ENV).database().collection('both').count()).total, 2);
    await assert.rejects(client.rpc(client.apiKey(generated.key), 'Auth/ListUsers', { env: FUTURE_ENV }), { code: 'permission_denied' });
    await assert.rejects(client.rpc(client.apiKey(generated.revokedKey), 'Auth/ListUsers', { env: ENV }), { code: 'unauthenticated' });
  });

  test(`${stage}: database rules are enforced`, async () => {
    for (const [name, access] of Object.entries(content.ACCESS)) {
      const collection = `${stage}_${name}`;
      assert.deepEqual((await describe({ getAccess: { collection } }))[0].access, access);
      assert.deepEqual(await find(collection), [{ _id: 'by-admin', public: true }, { _id: 'by-user', public: false, _openid: generated.uids.user }]);
    }
    const token = (await signIn(stage)).access_token;
    const route = (name) => client.documentsRoute(`${stage}_${name}`);
    const visible = async (name, query = {}) => ids((await client.rest(token, `${route(name)}?query=${encodeURIComponent(JSON.stringify(query))}`)).list);
    assert.deepEqual(await visible('private'), ['by-user']);
    assert.deepEqual(await visible('readonly'), ['by-admin', 'by-user']);
    assert.deepEqual(await visible('custom', { public: true }), ['by-admin']);
    await assert.rejects(visible('custom', { public: false }), DENIED);
    await assert.rejects(visible('adminonly'), DENIED);
    await assert.rejects(client.rest(token, route('adminwrite'), { data: [{ _id: 'new' }] }), DENIED);
  });

  test(`${stage}: files keep their bytes, and the deleted file stays deleted`, async () => {
    for (const [filePath, bytes] of Object.entries(content.files(stage))) {
      assert.equal(client.sha256(await download(filePath)), client.sha256(bytes), filePath);
    }
    assert.equal((await rpc('Storage/Stat', { env: ENV, path: `${stage}/deleted.txt` })).file, undefined);
  });

  test(`${stage}: S3 objects keep their bytes and metadata`, async () => {
    for (const name of ['s3-object', 's3-multipart']) {
      const response = await client.s3(generated.key, 'GET', `/${ENV}/${stage}/${name}`);
      assert.equal(await response.text(), content.S3_OBJECT.body);
      assertFields(Object.fromEntries(response.headers), content.S3_OBJECT.headers);
    }
  });

  test(`${stage}: storage rules are enforced`, async () => {
    assert.deepEqual((await describe({ getAccess: { collection: '_sys.files' } }))[0].access, content.FILE_ACCESS);
    const token = (await signIn(stage)).access_token;
    const link = (name) => client.transferInfo(token, 'download', { cloudObjectId: `cloud://${ENV}.${ENV}/${stage}/${name}` });
    assert.equal(await (await fetch((await link('owned.txt')).downloadUrl)).text(), `owned ${stage}`);
    await assert.rejects(link('chunks.txt'), { code: 'STORAGE_EXCEED_AUTHORITY' });
  });

  test(`${stage}: both versions of a function run with its variable and secret`, async () => {
    const name = `${stage}-greeter`;
    const { variables, secrets } = content.greeterSettings(stage);
    const settings = { greeting: variables.GREETING, token: secrets.TOKEN };
    const call = async () => (await client.sdk(ROOT_KEY, ENV).callFunction({ name, data: { text: 'hi' } })).result;

    assert.deepEqual(await call(), { version: 2, event: 'hi', ...settings });
    assert.deepEqual(await (await fetch(`http://${HTTP_ADDRESS}/http/${ENV}/${stage}`)).json(), { version: 2, ...settings });
    await rpc('Functions/Rollback', { env: ENV, name });
    assert.deepEqual(await call(), { version: 1, event: 'hi', ...settings });
    for (const number of [1, 2]) {
      const { files } = await rpc('Functions/Source', { env: ENV, name, number });
      assertFields(files, [{ path: 'index.js', text: content.greeterSource(number) }]);
    }
  });

  test(`${stage}: the timer and the database trigger fire`, async () => {
    await insert(`${stage}_orders`, { _id: 'unpaid', paid: false }, { _id: 'paid', paid: true });
    await retry(async () => {
      const events = await listenerEvents(stage);
      assertFields(events.find((event) => event.Type === 'Timer'), { TriggerName: 'tick', Message: `tick ${stage}` });
      assertFields(events.filter((event) => event.Type === 'Database'), [{ TriggerName: 'paid', Operation: 'insert', DocumentId: 'paid' }]);
    });
  });
}

test('a file with chunk lists keeps its bytes', async () => {
  assert.equal(client.sha256(await download(content.HUGE_FILE.path)), client.sha256(content.HUGE_FILE.content()));
});

test('a deleted file can be restored', async () => {
  const [{ file }] = expected.listings.deletedFiles.files;
  await rpc('Storage/Restore', { env: FUTURE_ENV, version: file.version });
  assert.equal(String(await download(file.path, FUTURE_ENV)), 'deleted, then restored');
});

test('every stored chunk is intact', async () => {
  // The command fails if a chunk is missing or damaged.
  for (const env of [ENV, FUTURE_ENV]) await client.cli(ROOT_KEY, env, 'storage', 'verify', '--deep');
});

test('refresh tokens continue their sessions', async () => {
  const user = await client.auth(FUTURE_ENV, 'token', { grant_type: 'refresh_token', refresh_token: expected.userRefreshToken });
  assert.equal((await client.rest(user.access_token, '/auth/v1/user/me')).sub, expected.anonymousUid);

  const operator = await client.rpc(undefined, 'Operators/Refresh', { refreshToken: expected.operatorRefreshToken });
  assert.equal((await client.rpc(operator.accessToken, 'Operators/WhoAmI')).operator, content.FUTURE_OPERATOR.name);
});

test('collections gain their _openid index', async () => {
  for (const stage of STAGES) {
    const filter = { _openid: expected[stage].uids.user };
    const collection = `${stage}_custom`;
    await retry(async () => {
      const [plan] = await describe({ explain: { count: { collection, filter } } });
      assert.equal(plan.index, '_openid_1');
    });
    assert.deepEqual(ids(await find(collection, filter)), ['by-user']);
  }
});

for (const [ending, description] of [['kill', 'a crash'], ['stop', 'a graceful restart']]) {
  test(`old and new data survive ${description}`, async () => {
    const name = `before_${ending}`;
    await execute({ createCollection: { collection: name } });
    await insert(name, { _id: 'new' });
    await insert('flushed_items', { _id: name, sku: name });
    await client.sdk(ROOT_KEY, ENV).uploadFile({ cloudPath: name, fileContent: Buffer.from(name) });

    await server[ending]();
    server = await startServer(dataDir);

    assertDocuments(await find(name), [{ _id: 'new' }]);
    assertDocuments(await find('flushed_items', { sku: name }), [{ _id: name, sku: name }]);
    assert.equal(String(await download(name)), name);
    assertDocuments(await find('both'), [{ _id: 'kept', n: int(1) }, { _id: 'updated', n: int(2) }]);
    for (const stage of STAGES) {
      await assertValues(stage);
      const filePath = `${stage}/chunks.txt`;
      assert.equal(client.sha256(await download(filePath)), client.sha256(content.files(stage)[filePath]));
    }
    await retry(async () => assert.equal((await rpc('Cluster/Status')).healthy, true));
  });
}
