'use strict';
// `app.storage.from(bucket)` of the unmodified package: files of the one bucket that an environment has.

const test = require('node:test');
const assert = require('node:assert/strict');
const { PASSWORD, dev, newName, nextHost, ownNode, packagesOf } = require('./harness');
const { administrator, newUser } = require('./http');

const packages = packagesOf('YUNBASE_JS3_DIR', __dirname);
const cloudbase = packages('@cloudbase/js-sdk').default ?? packages('@cloudbase/js-sdk');

/** What an answer brought. */
const good = ({ data, error }) => {
  assert.equal(error, null);
  return data;
};
/** The code of a refusal. */
const code = ({ data, error }) => {
  assert.equal(data, null);
  return error.statusCode;
};

/** The storage for whoever has `accessKey`, each time by way of the next node. All apps of an environment share what was made last. */
const storageFor = (accessKey, env = dev.env, host = nextHost) => () => {
  const app = cloudbase.init({ env, accessKey });
  app.registerHost(host(), 'http');
  return app.storage;
};
const asAdministrator = () => storageFor(administrator);
const asUser = async () => storageFor((await newUser()).token);

test('js-sdk 3: FS10: files of the signed-in user go in and out of the bucket as they are', async () => {
  const app = cloudbase.init({ env: dev.env });
  const hop = () => app.registerHost(nextHost(), 'http');
  const { username } = await newUser();
  hop();
  assert.equal((await app.auth().signInWithPassword({ username, password: PASSWORD })).error, null);
  const bucket = () => {
    hop();
    return app.storage.from(dev.env);
  };
  const folder = newName();
  const large = Buffer.alloc(20 << 20, 'yunbase ');
  for (const [name, body, options, bytes] of [
    ['图 片%.txt', 'words', undefined, 'words'],
    ['b.png', new Blob(['pixels'], { type: 'image/png' }), { metadata: { by: '安' }, cacheControl: '60' }, 'pixels'],
    ['c.bin', Buffer.from([0, 255, 13, 10]), { contentType: 'image/x-own' }, Buffer.from([0, 255, 13, 10])],
    ['empty', new Blob([]), undefined, ''],
    ['large', new Blob([large]), undefined, large],
  ]) {
    const path = `${folder}/${name}`;
    const { id, fullPath } = good(await bucket().upload(`/${path}`, body, options));
    assert.deepEqual([id, fullPath], [`cloud://${dev.env}.${dev.env}/${path}`, `${dev.env}/${path}`]);
    const back = good(await bucket().download(path));
    assert.ok(Buffer.from(await back.arrayBuffer()).equals(Buffer.from(bytes)), name);
  }
  const info = good(await bucket().info(`${folder}/b.png`));
  assert.deepEqual(
    [info.bucketId, info.size, info.contentType, info.cacheControl, info.metadata],
    [dev.env, 6, 'image/png', 'max-age=60', { by: '安' }],
  );
  assert.equal(good(await bucket().info(`${folder}/c.bin`)).contentType, 'image/x-own');
  const stream = good(await bucket().download(`${folder}/large`).asStream());
  let size = 0;
  for await (const piece of stream) size += piece.length;
  assert.equal(size, large.length);

  const path = `${folder}/b.png`;
  assert.equal(code(await bucket().upload(path, 'x')), 'OBJECT_ALREADY_EXIST');
  good(await bucket().upload(path, 'second', { upsert: true }));
  good(await bucket().update(path, 'third'));
  assert.equal(await good(await bucket().download(path)).text(), 'third');
  assert.equal(good(await bucket().copy(path, `${folder}/d`)).path, `${dev.env}/${folder}/d`);
  assert.equal(code(await bucket().copy(path, `${folder}/d`)), 'OBJECT_ALREADY_EXIST');
  good(await bucket().move(`${folder}/d`, `${folder}/e`));
  assert.deepEqual([good(await bucket().exists(`${folder}/d`)), good(await bucket().exists(`${folder}/e`))], [false, true]);
  assert.deepEqual(good(await bucket().remove([`${folder}/e`, `${folder}/none`])).map(({ name }) => name), [`${folder}/e`]);
  assert.equal(code(await bucket().info(`${folder}/e`)), 'OBJECT_NOT_EXIST');
  await app.auth().signOut();
});

test('js-sdk 3: FS10: lists go by prefix, folder and page, and users see what is theirs', async () => {
  const [ann, bob, root] = [await asUser(), await asUser(), asAdministrator()];
  const folder = newName();
  for (const name of ['a/1', 'a/2', 'b', 'c']) good(await ann().from(dev.env).upload(`${folder}/${name}`, 'x'));
  good(await bob().from(dev.env).upload(`${folder}/d`, 'x'));
  const list = async (who, options) => good(await who().from(dev.env).list(`${folder}/`, options));
  const names = (entries) => entries.map(({ name }) => name.slice(folder.length + 1));
  const found = [];
  for (let cursor, hasNext = true; hasNext;) {
    const page = await list(root, { limit: 2, cursor });
    assert.ok(page.objects.length <= 2);
    found.push(...names(page.objects));
    ({ hasNext, nextCursor: cursor } = page);
  }
  assert.deepEqual(found, ['a/1', 'a/2', 'b', 'c', 'd']);
  const top = await list(ann, { withDelimiter: true, sortBy: { column: 'name', order: 'asc' } });
  assert.deepEqual([names(top.folders), names(top.objects)], [['a/'], ['b', 'c']]);
  assert.deepEqual(names((await list(bob)).objects), ['d']);
  const sorted = await ann().from(dev.env).list(folder, { sortBy: { column: 'created_at', order: 'desc' } });
  assert.equal(code(sorted), 'INVALID_PARAM');
  assert.match(sorted.error.message, /sortBy/);
});

test('js-sdk 3: FS10: addresses and tokens open one file for a while', async () => {
  const storage = await asUser();
  const bucket = () => storage().from(dev.env);
  const path = `${newName()}/图 a.txt`;
  const { token, fullSignedURL } = good(await bucket().createSignedUploadUrl(path));
  // Whoever has the token needs no credentials.
  const stranger = storageFor();
  assert.equal(code(await stranger().from(dev.env).uploadToSignedUrl(`${path}x`, token, 'x')), 'STORAGE_EXCEED_AUTHORITY');
  assert.equal(good(await stranger().from(dev.env).uploadToSignedUrl(path, token, new Blob(['by token']))).fullPath, `${dev.env}/${path}`);
  assert.equal((await fetch(fullSignedURL, { method: 'PUT', body: 'again' })).status, 409);

  const signed = good(await bucket().createSignedUrl(path, 2, { download: 'b.txt' }));
  const answer = await fetch(signed.fullSignedURL);
  assert.equal(await answer.text(), 'by token');
  assert.match(answer.headers.get('content-disposition'), /^attachment; .*b%2Etxt$/);
  const [one, none] = good(await bucket().createSignedUrls([path, `${path}x`], 60));
  assert.equal(await (await fetch(one.fullSignedURL)).text(), 'by token');
  assert.deepEqual([none.fullSignedURL, typeof none.error], [null, 'string']);
  assert.equal(code(await bucket().createSignedUrl(path, 1e9)), 'INVALID_PARAM');
  await new Promise((resolve) => setTimeout(resolve, 3100));
  assert.equal((await fetch(signed.fullSignedURL)).status, 403);

  const open = bucket().getPublicUrl(path).data.publicUrl;
  assert.equal(await (await fetch(open)).text(), 'by token');
});

test('js-sdk 3: FS10: an environment has one bucket, and says so', async () => {
  const root = asAdministrator();
  const [bucket, ...others] = good(await root().listBuckets({ limit: 10, search: dev.env }));
  assert.deepEqual([bucket.id, bucket.public, others], [dev.env, true, []]);
  assert.ok(Date.parse(bucket.created_at) <= Date.now());
  assert.deepEqual(good(await root().getBucket(dev.env)), bucket);
  const photos = () => root().from('photos');
  for (const refused of [
    await root().getBucket('photos'), await photos().upload('a', 'x'), await photos().list(), await photos().info('a'),
    await photos().remove(['a']), await photos().createSignedUrl('a', 60),
    await photos().createSignedUploadUrl('a'), await root().from(dev.env).copy('a', 'b', { destinationBucket: 'photos' }),
  ]) {
    assert.equal(code(refused), 'STORAGE_BUCKET_NOT_EXIST');
    assert.match(refused.error.message, new RegExp(`\`photos\`.*from\\("${dev.env}"\\)`));
  }
  // Of an answer without a body the package tells nothing, but it is an error and not `false`.
  assert.deepEqual([(await photos().exists('a')).data, (await photos().exists('a')).error.name], [null, 'StorageError']);
  // All that it tells of a download is its status.
  assert.equal((await photos().download('a')).error.status, 422);
  for (const refused of [await root().createBucket('photos'), await root().updateBucket(dev.env, { public: false }), await root().deleteBucket(dev.env)]) {
    assert.equal(code(refused), 'INVALID_ACTION');
    assert.match(refused.error.message, /yunbase env create/);
  }
});

test('js-sdk 3: FS10 FS11: the rules of files hold for the bucket too', async () => {
  const [ann, bob] = [await asUser(), await asUser()];
  const [hers, his] = [() => ann().from(dev.env), () => bob().from(dev.env)];
  const path = `${newName()}/a`;
  good(await hers().upload(path, 'hers'));
  assert.equal(await good(await his().download(path)).text(), 'hers');
  const DENIED = 'STORAGE_EXCEED_AUTHORITY';
  assert.equal(code(await his().update(path, 'his')), DENIED);
  assert.equal(code(await his().remove([path])), DENIED);
  assert.equal(code(await his().move(path, `${path}-his`)), DENIED);
  assert.equal(code(await his().createSignedUploadUrl(path, { upsert: true })), DENIED);
  await ownNode({}, async (own, cli) => {
    const host = () => new URL(own.http[0]).host;
    const root = storageFor(`${own.secretId}.${own.secretKey}`, own.env, host);
    good(await root().from(own.env).upload('a', 'ours'));
    const open = root().from(own.env).getPublicUrl('a').data.publicUrl;
    assert.equal((await fetch(open)).status, 200);
    cli('rules', 'set', '_sys.files', 'private');
    assert.equal((await fetch(open)).status, 403);
    assert.equal(good(await root().getBucket(own.env)).public, false);
    // Administrators are not bound.
    assert.equal(await good(await root().from(own.env).download('a')).text(), 'ours');
  });
});
