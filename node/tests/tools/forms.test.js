'use strict';
// An editor changes the fields of a form, and can do nothing else.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { dirname } = require('node:path');
const { before, test } = require('node:test');
const { deflateSync, gzipSync } = require('node:zlib');
const { BINARY, runSync } = require('../lib/processes');
const { retry } = require('../lib/wait');
const { cli, createCollection, createEnv, deploy, env, launch, newName, urls } = require('../clients/mini-program/client-harness');
const { addOperator, nextUrl, post } = require('./operators');

const PNG = 'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';
const FIELDS = ['name:text', 'price:number', 'state:choice', 'photo:image'].flatMap((field) => ['--field', field])
  .concat('--required', 'name', '--choice', 'state=draft', '--choice', 'state=listed');
const DENIED = { code: 'permission_denied' };
const INVALID = { code: 'invalid_argument' };
const GOODS = [{ _id: 'a', name: 'Green tea', price: 12, cost: 'secret' }, { _id: 'b', name: 'Cups (.*)', state: 'draft', _openid: 'ann' }];
let editor;

/** A new collection with `GOODS` and a form, and the calls of that form. */
async function createForm(flags = ['--can-add', '--can-remove'], { operator = editor, inEnv = env } = {}) {
  const collection = await createCollection(inEnv);
  await cli('db', 'insert', collection, JSON.stringify(GOODS), '--env', inEnv);
  const set = (...more) => cli('form', 'set', collection, ...FIELDS, ...more, '--env', inEnv);
  await set('--editor', operator.name, ...flags);
  const use = (method, request, as = operator) => as.call(`Forms/${method}`, { env: inEnv, collection, ...request });
  return {
    collection,
    set,
    use,
    ids: async (request, as) => (await use('ListFormRows', request, as)).rows.map((row) => row._id),
    save: async (previous, values, images) => (await use('SaveFormRow', { previous, values, images })).row,
    stored: async (_id) => (await cli('db', 'find', collection, JSON.stringify({ _id }), '--env', inEnv))[0],
  };
}

before(async () => {
  await createEnv();
  editor = await addOperator('editor');
});

test('an editor lists and searches only the fields of the form', async () => {
  const { collection, ids, use } = await createForm();
  const { forms } = await editor.call('Forms/ListForms');
  assert.deepEqual(forms.map((form) => [form.env, form.collection, form.editors]), [[env, collection, []]]);
  assert.deepEqual((await cli('form', 'list'))[0].editors, [editor.name]);
  assert.deepEqual(await use('ListFormRows'), {
    rows: [{ _id: 'b', name: 'Cups (.*)', state: 'draft' }, { _id: 'a', name: 'Green tea', price: { $numberInt: '12' } }],
    total: 2,
  });
  assert.deepEqual(await ids({ offset: 1, limit: 1 }), ['a']);
  for (const [search, found] of [['GREEN', ['a']], ['draft', ['b']], ['.*', ['b']], ['(', ['b']], ['^G', []], ['\\', []], ['secret', []], ['ann', []]]) {
    assert.deepEqual(await ids({ search }), found, search);
  }
  await assert.rejects(ids({ limit: 101 }), INVALID);
  await assert.rejects(ids({ collection: await createCollection() }), DENIED);
});

test('a reference shows, finds and accepts the documents of another collection by their label alone', async () => {
  const [classes, collection] = [await createCollection(), await createCollection()];
  const many = Array.from({ length: 501 }, (_, at) => ({ _id: `m${at}`, title: 'Spin' }));
  await cli('db', 'insert', classes, JSON.stringify([{ _id: 'y', title: 'Yoga', cost: 'secret' }, { _id: 7, title: 'Judo' }, ...many]));
  await cli('db', 'insert', collection, JSON.stringify([{ _id: 'a', name: 'Ann', classId: 'y' }, { _id: 'b', name: 'Bo', classId: 7 }]));
  const set = (target) => cli('form', 'set', collection, '--field', 'name:text', '--field', 'classId:reference', '--reference', `classId=${target}.title`, '--editor', editor.name);
  await assert.rejects(set('missing'), /missing/);
  assert.deepEqual((await set(classes))[0].fields[1].reference, { collection: classes, label_field: 'title' });
  const use = (method, request) => editor.call(`Forms/${method}`, { env, collection, ...request });
  const list = (request) => use('ListFormRows', request);
  assert.deepEqual((await list({ targetsOf: 'classId', only: [{ _id: 'y' }] })).rows, [{ _id: 'y', title: 'Yoga' }]);
  assert.equal((await list({ targetsOf: 'classId', search: 'secret' })).total, 0);
  await assert.rejects(list({ targetsOf: 'name' }), INVALID);
  for (const [search, ids, stoppedEarly] of [['yoga ann', ['a']], ['judo', ['b']], ['judo ann', []], ['secret', []], ['spin', [], true]]) {
    const found = await list({ search });
    assert.deepEqual([found.rows.map((row) => row._id), found.stoppedEarly], [ids, stoppedEarly], search);
  }
  const save = (classId) => use('SaveFormRow', { previous: { _id: 'a', classId: 'y' }, values: { classId } });
  await assert.rejects(save('7'), INVALID);
  assert.deepEqual((await save(7)).row.classId, { $numberInt: '7' });

  await cli('db', 'collection', 'drop', classes, '--yes');
  const dropped = { message: new RegExp(`refers to collection .${classes}., which no longer exists`) };
  await assert.rejects(list({ targetsOf: 'classId' }), dropped);
  await assert.rejects(use('SaveFormRow', { previous: { _id: 'b', classId: 7 }, values: { classId: 'y' } }), dropped);
  assert.deepEqual((await list({ search: 'ann' })).rows.map((row) => row._id), ['a']);
});

test('a form keeps the times of the CMS current, in their stored types', async () => {
  const { collection, save, stored } = await createForm();
  const old = 1_700_000_000_000;
  const rows = [{ _id: 'cms', _createTime: old, _updateTime: old }, { _id: 'cms2', _updateTime: old }, { _id: 'day', _updateTime: '2023-11-15' }, { _id: 'odd', _updateTime: 'never' }];
  await cli('db', 'insert', collection, JSON.stringify(rows));
  const began = Date.now();
  const saved = async (previous) => stored((await save(previous, { name: 'Pot' }))._id);
  const [changed, added] = [await saved({ _id: 'cms' }), await saved()];
  assert.deepEqual([changed._createTime, added._createTime], [old, added._updateTime]);
  assert.ok(began <= changed._updateTime && changed._updateTime <= added._updateTime && added._updateTime <= Date.now());
  assert.match((await saved({ _id: 'day' }))._updateTime, /^(?!2023)\d{4}-\d\d-\d\d$/);
  assert.equal((await saved({ _id: 'odd' }))._updateTime, 'never');
});

test('an editor adds, changes and removes rows, and the audit log says so', async () => {
  const { collection, save, stored, use } = await createForm();
  const added = await save(undefined, { name: 'Pot', state: 'listed', price: null });
  assert.deepEqual(await stored(added._id), { _id: added._id, name: 'Pot', state: 'listed' });
  assert.deepEqual(await save({ _id: 'a', name: 'Green tea', price: 12 }, { name: 'Black tea', price: null }), { _id: 'a', name: 'Black tea' });
  assert.deepEqual(await stored('a'), { _id: 'a', name: 'Black tea', cost: 'secret' });
  await use('RemoveFormRow', { row: added });
  assert.equal(await stored(added._id), undefined);
  await assert.rejects(use('RemoveFormRow', { row: added }), { code: 'not_found' });
  await assert.rejects(save(added, { name: 'Lid' }), { code: 'not_found' });
  await cli('form', 'remove', collection);
  await assert.rejects(use('ListFormRows'), DENIED);

  const entries = (await cli('audit', '--env', env, '--limit', '1000')).filter(({ action, target }) => action.startsWith('form.') && target.startsWith(collection));
  assert.deepEqual(entries.map(({ action, target, detail, by }) => [action, target, detail, by.includes(editor.name)]).sort(), [
    ['form.add_row', `${collection}/${added._id}`, 'name, state, price', true],
    ['form.change_row', `${collection}/a`, 'name, price', true],
    ['form.remove', collection, '', false],
    ['form.remove_row', `${collection}/${added._id}`, '', true],
    ['form.set', collection, `editors: ${editor.name}`, false],
  ]);
});

test('changes of one field conflict, and changes of different fields do not', async () => {
  const { save, stored } = await createForm();
  const opened = { _id: 'a', name: 'Green tea', price: 12 };
  const outcomes = await Promise.allSettled([13, 14, 15].map((price) => save(opened, { price })));
  assert.deepEqual(outcomes.map(({ reason }) => reason?.code ?? 'saved').sort(), ['aborted', 'aborted', 'saved']);
  await assert.rejects(save(opened, { price: 20, state: 'draft' }), { code: 'aborted' });
  await save(opened, { name: 'Tea' });
  assert.deepEqual(await stored('a'), { _id: 'a', name: 'Tea', price: 13 + outcomes.findIndex(({ value }) => value), cost: 'secret' });
});

test('values outside the form are refused, and a row is never a query', async () => {
  const { collection, save, use } = await createForm();
  const row = { _id: 'a', name: 'Green tea', price: 12 };
  for (const values of [
    {}, { cost: 'x' }, { _id: 'c' }, { _openid: 'ann' }, { 'name.x': 'x' }, { $set: { cost: 'x' } }, { name: null }, { name: ' ' }, { name: 1 },
    { price: '1' }, { price: { $numberDouble: 'NaN' } }, { state: 'sold' }, { photo: `cloud://${env}/private.png` },
  ]) await assert.rejects(save(row, values), INVALID, JSON.stringify(values));
  await assert.rejects(save(undefined, { price: 1 }), INVALID);
  await assert.rejects(save({ ...row, price: { $gt: 0 } }, { price: 1 }), { code: 'aborted' });
  for (const _id of [{ $ne: null }, { $regularExpression: { pattern: '.', options: '' } }]) {
    await assert.rejects(use('RemoveFormRow', { row: { _id } }), { code: 'not_found' });
  }
  // A guess at a hidden field must not change the outcome.
  await save({ ...row, cost: 'a wrong guess' }, { price: 12 });
  assert.deepEqual(await cli('db', 'find', collection, '--sort', '{"_id": 1}'), GOODS);
});

test('a form without --can-add and --can-remove only changes rows', async () => {
  const { ids, save, use } = await createForm([]);
  await assert.rejects(save(undefined, { name: 'Pot' }), DENIED);
  await assert.rejects(save({ _id: 'c' }, { name: 'Pot' }), { code: 'not_found' });
  await assert.rejects(use('RemoveFormRow', { row: { _id: 'a' } }), DENIED);
  await save({ _id: 'a' }, { state: 'listed' });
  assert.deepEqual(await ids(), ['b', 'a']);
});

test('writes obey the schema and fire triggers, whatever the rules', async () => {
  const { collection, save } = await createForm();
  await cli('rules', 'set', collection, 'adminonly');
  await cli('db', 'collection', 'validator', collection, '{"properties": {"price": {"minimum": 0}}}');
  await deploy({ changed: '(event) => console.log(JSON.stringify(event))' }, { triggers: [{ name: 'goods', type: 'change', collection }] });
  await assert.rejects(save(undefined, { name: 'Pot', price: -1 }), /price/);
  await save(undefined, { name: 'Kettle', price: 1 });
  await retry(async () => assert.match(JSON.stringify(await cli('fn', 'logs', 'changed')), /Kettle/));
});

test('a search takes all punctuation literally', async () => {
  const { ids, save } = await createForm();
  const search = '!"#$%&\'()*+,-./:;<=>?@[\\]^_`{|}~ 茶';
  const row = await save(undefined, { name: `a${search}b` });
  assert.deepEqual(await ids({ search }), [row._id]);
});

test('a refused write is the fault of the request, and reveals no other field', async () => {
  const { collection, save } = await createForm();
  await cli('db', 'index', 'create', collection, 'name', '--unique');
  await retry(() => assert.rejects(save({ _id: 'b', name: 'Cups (.*)' }, { name: 'Green tea' }), { code: 'already_exists', message: /the same `name`/ }));
  await cli('db', 'insert', collection, '{"_id": "c", "name": "Pot", "margin": 98765}');
  await cli('db', 'collection', 'validator', collection, '{"properties": {"price": {"minimum": 0}}, "dependencies": {"price": {"properties": {"margin": {"maximum": 5}}}}}');
  await assert.rejects(save({ _id: 'b' }, { price: -1 }), INVALID);
  await assert.rejects(save({ _id: 'c' }, { price: 1 }), (error) => {
    assert.equal(error.code, 'failed_precondition');
    assert.doesNotMatch(error.message + JSON.stringify(error), /98765|margin/);
    return true;
  });
});

test('a picture is stored as a file that users can read, and stays when it is replaced', async () => {
  const { collection, save, use } = await createForm();
  const photo = (content) => [{ field: 'photo', content }];
  const files = async () => (await cli('storage', 'usage'))[0].files;
  const row = await save({ _id: 'a' }, {}, photo(PNG));
  assert.match(row.photo, new RegExp(`^cloud://[^/]+/forms/${collection}/\\w+\\.png$`));
  assert.deepEqual(await use('ReadFormImage', { row, field: 'photo' }), { field: 'photo', content: PNG, contentType: 'image/png' });
  const { fileList: [{ tempFileURL }] } = await launch().cloud.getTempFileURL({ fileList: [row.photo] });
  assert.equal(Buffer.from(await (await fetch(tempFileURL)).arrayBuffer()).toString('base64'), PNG);

  // The stored document decides which file is read, not the request.
  await assert.rejects(use('ReadFormImage', { row: { _id: 'b', photo: row.photo }, field: 'photo' }), { code: 'not_found' });
  await assert.rejects(save(row, {}, photo(btoa('<svg xmlns="http://www.w3.org/2000/svg"/>'))), INVALID);
  await assert.rejects(save(row, {}, photo(Buffer.concat([Buffer.from('GIF89a'), Buffer.alloc(5 << 20)]).toString('base64'))), INVALID);
  await assert.rejects(save(row, {}, [{ field: 'name', content: PNG }]), INVALID);
  await assert.rejects(save({ _id: 'a' }, {}, photo(PNG)), { code: 'aborted' });
  assert.equal(await files(), 1);
  assert.notEqual((await save(row, {}, photo(PNG))).photo, row.photo);
  assert.equal(await files(), 2);
});

test('a row gives an editor no picture that the rules keep from other users', async () => {
  const { collection, save, use } = await createForm();
  const { cloud, wx } = launch();
  const upload = async (cloudPath) => (await cloud.uploadFile({ cloudPath, filePath: wx.phone.tempFile(Buffer.from(PNG, 'base64')) })).fileID;
  const photos = { passport: await upload('passport.png'), planted: await upload(`forms/${collection}/planted.png`) };
  await cli('db', 'insert', collection, JSON.stringify(Object.entries(photos).map(([_id, photo]) => ({ _id, photo }))));
  await save({ _id: 'a' }, {}, [{ field: 'photo', content: PNG }]);
  const readable = (as) => Promise.all(['a', 'passport', 'planted'].map((_id) =>
    use('ReadFormImage', { row: { _id }, field: 'photo' }, as).then(({ content }) => content === PNG, ({ code }) => code)));
  assert.deepEqual(await readable(editor), [true, true, true]);
  await cli('rules', 'set', '_sys.files', 'private');
  assert.deepEqual(await readable(editor), [true, DENIED.code, DENIED.code]);
  assert.deepEqual(await readable(await addOperator(`developer@${env}`)), [true, true, true]);
  await cli('rules', 'set', '_sys.files', 'readonly');
});

test('edited and new rows have the types of migrated data, and a field that cannot hold its values is named', async () => {
  const collection = await createCollection();
  const photo = ['cloud://old/a.png', 'cloud://old/b.png'];
  const row = { _id: 'f3a1', name: '龙井 250g 礼盒', code: 6901234567892, at: 1772325000000, day: '2026-03-01', state: 1, on: 1, photo, tags: ['a'] };
  await cli('db', 'insert', collection, JSON.stringify(row));
  const fields = ['name:text', 'code:number', 'at:date', 'day:date', 'state:choice', 'on:boolean', 'photo:image', 'tags:text'];
  const { stderr } = runSync(BINARY, [
    'form', 'set', collection, ...fields.flatMap((field) => ['--field', field]), '--choice', 'state=0', '--choice', 'state=1',
    '--choice-label', 'state=1=在售', '--editor', editor.name, '--can-add', '--env', env, '--target', dirname(process.env.YUNBASE_DEV_JSON),
  ]);
  assert.deepEqual(stderr.match(/field `.*"/g), ['field `tags` of kind text cannot hold its value in 1 of 1 checked documents, such as "f3a1"']);
  const use = (method, request) => editor.call(`Forms/${method}`, { env, collection, ...request });
  for (const [search, total] of [['6901234567892', 1], ['龙井 礼盒', 1], ['礼盒　６９０１２３４５６７８９２', 1], ['在售', 1], ['龙井 散装', 0], ['a '.repeat(50), 0]]) {
    assert.equal((await use('ListFormRows', { search })).total, total, search);
  }

  const images = [{ field: 'photo', content: PNG }];
  const other = ['cloud://old/private.png'];
  await assert.rejects(use('SaveFormRow', { previous: row, values: { photo: other } }), INVALID);
  await assert.rejects(use('SaveFormRow', { values: { photo } }), INVALID);
  await assert.rejects(use('SaveFormRow', { previous: { ...row, photo: other }, values: { photo: other } }), { code: 'aborted' });
  const date = { $date: '2026-03-01T20:00:00Z' };
  const values = { at: date, day: date, state: '0', on: false };
  const { row: edited } = await use('SaveFormRow', { previous: row, values, images });
  const { row: added } = await use('SaveFormRow', { values, images: [...images, ...images] });
  const found = await cli('db', 'find', collection, JSON.stringify({ at: Date.parse(date.$date), day: '2026-03-02', state: 0, on: 0 }));
  assert.deepEqual(found.map((one) => [one._id, one.photo.length]), [[added._id, 2], [row._id, 3]]);
  assert.deepEqual(edited.photo.slice(0, 2), photo);
  assert.equal((await use('ReadFormImage', { row, field: 'photo', index: 2 })).content, PNG);
  const { row: moved } = await use('SaveFormRow', { previous: edited, values: { photo: [null, photo[1]] }, images });
  assert.match(moved.photo.join(), /^[^,]+\/forms\/[^,]+,cloud:\/\/old\/b.png$/);
  assert.deepEqual((await use('ListFormRows', { only: [added] })).rows, [added]);
});

test('a date keeps the unit of its field, and a price that is a text keeps its digits', async () => {
  const collection = await createCollection();
  const usual = { ms: 1772325000000, sec: 1772325000, price: '9.90' };
  const ambiguous = { ...usual, _id: 'a', ms: Date.parse('1970-02-01'), sec: Date.parse('2999-12-31') / 1000 };
  await cli('db', 'insert', collection, JSON.stringify([ambiguous, usual, usual]));
  await cli('form', 'set', collection, '--editor', editor.name, ...['ms:date', 'sec:date', 'price:number', 'count:number'].flatMap((field) => ['--field', field]));
  const save = (values) => editor.call('Forms/SaveFormRow', { env, collection, previous: ambiguous, values });
  const date = (day) => ({ $date: `${day}T00:00:00Z` });
  for (const day of ['1970-02-01', '1970-01-01', '1969-12-01']) await assert.rejects(save({ ms: date(day) }), /`ms` is stored in milliseconds/);
  for (const day of ['2999-12-31', '1971-01-01']) await assert.rejects(save({ sec: date(day) }), /`sec` is stored in seconds/);
  for (const values of [{ price: 'NaN' }, { count: '1.0' }]) await assert.rejects(save(values), INVALID);
  await save({ ms: date('2026-05-01'), sec: date('2026-05-01'), price: '19.90' });
  assert.deepEqual(await cli('db', 'find', collection, '{"_id": "a"}'), [{ _id: 'a', ms: 1777593600000, sec: 1777593600, price: '19.90' }]);
});

test('a field of links gets a link to the configured host', async () => {
  const inEnv = newName();
  await createEnv(inEnv);
  const { collection, save, use } = await createForm([], { inEnv });
  const previous = { _id: 'c', photo: `https://other.example/storage/${inEnv}/a.png` };
  await cli('db', 'insert', collection, JSON.stringify(previous), '--env', inEnv);
  const replace = () => save(previous, {}, [{ field: 'photo', content: PNG }]);
  await assert.rejects(replace(), { code: 'failed_precondition', message: /public_url/ });
  await cli('policy', 'set', 'files_url=https://img.example', '--env', inEnv);
  let row;
  await retry(async () => { row = await replace(); });
  const { origin, pathname, search } = new URL(row.photo);
  assert.equal(origin, 'https://img.example');
  assert.equal((await fetch(nextUrl() + pathname + search)).status, 200);
  assert.equal((await use('ReadFormImage', { row, field: 'photo' })).content, PNG);
});

/** A square PNG that cannot be compressed, with a location in its metadata. */
function noise(side) {
  const number = (value) => Buffer.from(value.toString(16).padStart(8, '0'), 'hex');
  const chunk = (type, ...parts) => {
    const body = Buffer.concat([type, ...parts].map((part) => Buffer.from(part)));
    // The trailer of gzip has the same checksum.
    return Buffer.concat([number(body.length - 4), body, gzipSync(body, { level: 0 }).subarray(-8, -4).reverse()]);
  };
  const lines = Array.from({ length: side }, () => randomBytes(1 + 3 * side).fill(0, 0, 1));
  return Buffer.concat([
    Buffer.from(PNG, 'base64').subarray(0, 8), chunk('IHDR', number(side), number(side), [8, 2, 0, 0, 0]),
    chunk('tEXt', 'exif:GPSLatitude\0N30'), chunk('IDAT', deflateSync(Buffer.concat(lines), { level: 0 })), chunk('IEND'),
  ]);
}

test('a picture loses its location, a large one is scaled down, and a stored large one is shown', async () => {
  const { collection, save, use } = await createForm();
  const { cloud, wx } = launch();
  const add = (file) => save(undefined, { name: 'Pot' }, [{ field: 'photo', content: file.toString('base64') }]);
  const large = noise(1340);
  for (const [file, width] of [[noise(8), 8], [large, 1280]]) {
    const { fileList: [{ tempFileURL }] } = await cloud.getTempFileURL({ fileList: [(await add(file)).photo] });
    const stored = Buffer.from(await (await fetch(tempFileURL)).arrayBuffer());
    assert.deepEqual([stored.includes('GPSLatitude'), stored.readUInt32BE(16)], [false, width]);
  }
  await assert.rejects(add(Buffer.from('\0\0\0\x18ftypheic\0\0\0\0mif1heic')), /HEIC/);
  const { fileID } = await cloud.uploadFile({ cloudPath: 'large.png', filePath: wx.phone.tempFile(large) });
  await cli('db', 'insert', collection, JSON.stringify({ _id: 'c', photo: fileID }));
  const { content } = await use('ReadFormImage', { row: { _id: 'c' }, field: 'photo', preview: true });
  assert.equal(Buffer.from(content, 'base64').readUInt32BE(16), 320);
});

test('access ends with the place in the form, and does not pass to a later operator of that name', async () => {
  const first = await addOperator('editor');
  const { ids, set } = await createForm([], { operator: first });
  const isRefused = async (operator) => {
    for (const url of urls) await assert.rejects(ids({}, operator), DENIED, url);
    assert.deepEqual((await operator.call('Forms/ListForms')).forms, []);
  };
  await ids();
  await set();
  await isRefused(first);
  await set('--editor', first.name);
  await cli('operator', 'remove', first.name);
  await retry(() => assert.rejects(ids(), { code: 'unauthenticated' }));
  await isRefused(await addOperator('editor', first.name));

  const viewer = await addOperator(`viewer@${env}`);
  await isRefused(viewer);
  await set('--editor', viewer.name);
  assert.deepEqual(await ids({}, viewer), ['b', 'a']);
  assert.deepEqual(await ids({}, await addOperator(`developer@${env}`)), ['b', 'a']);
});

test("a form keeps its collection from going, and does not pass to a later environment of its name", async () => {
  const inEnv = newName();
  await createEnv(inEnv);
  const { collection, ids } = await createForm([], { inEnv });
  const create = () => cli('db', 'collection', 'create', collection, '--env', inEnv);
  for (const words of [['rename', collection, 'renamed'], ['drop', collection, '--yes']]) {
    await assert.rejects(cli('db', 'collection', ...words, '--env', inEnv), /because it has a form/);
  }
  await cli('db', 'delete', collection, '{}', '--many', '--yes', '--env', inEnv);
  assert.deepEqual(await ids(), []);

  await cli('env', 'delete', inEnv, '--yes');
  await retry(() => assert.rejects(ids(), DENIED));
  assert.deepEqual((await editor.call('Forms/ListForms', { env: inEnv })).forms, []);
  await cli('env', 'restore', inEnv);
  await retry(async () => assert.deepEqual(await ids(), []));
  await cli('env', 'delete', inEnv, '--yes');
  await cli('env', 'purge', inEnv, '--yes');
  await retry(() => createEnv(inEnv));
  await create();
  for (const url of urls) await assert.rejects(ids(), DENIED, url);
});

test("the endpoints of the SDKs refuse an editor's token", async () => {
  const { collection } = await createForm();
  const documents = `/v1/database/instances/(default)/databases/(default)/collections/${collection}/documents?env=${env}`;
  const attempts = (headers) => Promise.all([
    ...[
      { action: 'database.getDocument', collectionName: collection },
      { action: 'database.insertDocument', collectionName: collection, data: ['{"name": "Pot"}'] },
      { action: 'storage.getUploadMetadata', path: 'forms/a.png' },
    ].map(async (body) => (await post('/admin', { envName: env, ...body }, headers)).body.code),
    fetch(`${nextUrl()}${documents}`, { headers }).then((response) => response.json()).then(({ code }) => code),
    post(documents, { data: [{ name: 'Pot' }] }, headers).then(({ body }) => body.code),
  ]);
  assert.deepEqual(await attempts((await addOperator(`developer@${env}`)).headers), Array(5).fill(undefined));
  for (const code of await attempts(editor.headers)) assert.match(code, /PERMISSION_DENIED|EXCEED_AUTHORITY/);
});

/** The error code of a method, also if it streams its response or reports a failure in it. */
async function codeOf(operator, method, request, streams) {
  if (!streams) return operator.call(method, request).then(({ failure }) => failure?.code.toLowerCase(), (error) => error.code);
  const message = Buffer.from(JSON.stringify(request));
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  const response = await fetch(`${nextUrl()}/yunbase.v1.${method}`, {
    method: 'POST', body: Buffer.concat([head, message]), headers: { 'content-type': 'application/connect+json', ...operator.headers },
    signal: AbortSignal.timeout(20000),
  });
  return JSON.parse(Buffer.from(await response.arrayBuffer()).subarray(5)).error?.code;
}

test('every other method of the API refuses an editor', async () => {
  const open = {
    Forms: ['ListForms', 'ListFormRows', 'SaveFormRow', 'RemoveFormRow', 'ReadFormImage'],
    Operators: [
      'SignIn', 'Refresh', 'FirstRun', 'AddFirstOperator', 'BeginScan', 'DescribeScan', 'ConfirmScan', 'TakeScan', 'SignOut', 'WhoAmI',
      'SetOperatorPassword', 'ListOperatorSessions', 'RevokeOperatorSessions',
    ],
    WechatSignIn: ['GetWechatSignInOffer', 'GetWechatSignIn', 'BeginWechatScan', 'BeginWechatLink', 'TakeWechatScan', 'UnlinkWechat'],
  };
  const operator = await addOperator('editor');
  const { collection } = await createForm(undefined, { operator });
  // Requests that would otherwise fail before the permission is checked, or end the session.
  const members = {
    'Audit/NoteMovement': { movement: 'EXPORT' },
    'Data/Execute': { find: { collection } },
    'Documents/Execute': { distinct: { collection, path: 'name' } },
    'Forms/SetForm': { form: { env, collection } },
    'Operators/RevokeOperatorSessions': { session: 'absent' },
  };
  const { paths, components } = await (await fetch(`${nextUrl()}/openapi.json`)).json();
  const methods = Object.keys(paths).map((path) => path.replace('/yunbase.v1.', ''));
  assert.ok(methods.length > 150);
  const admitted = {};
  for (const method of methods.filter((one) => one !== 'Operators/SignOut')) {
    const operation = paths[`/yunbase.v1.${method}`].post;
    const [{ schema }] = Object.values(operation.requestBody.content);
    const { properties = {} } = components.schemas[schema.$ref.split('/').pop()];
    const request = Object.fromEntries(Object.entries({ env, collection }).filter(([name]) => properties[name]?.type === 'string'));
    const code = await codeOf(operator, method, { ...request, ...members[method] }, operation['x-stream']);
    if (code !== 'permission_denied') admitted[method] = code;
  }
  for (const method of ['Operators/SetOperatorPassword', 'Operators/ListOperatorSessions', 'Operators/RevokeOperatorSessions', 'WechatSignIn/UnlinkWechat']) {
    await assert.rejects(operator.call(method, { name: editor.name }), DENIED, method);
  }
  admitted['Operators/SignOut'] = await operator.call('Operators/SignOut');
  const expected = Object.entries(open).flatMap(([service, names]) => names.map((name) => `${service}/${name}`));
  assert.deepEqual(Object.keys(admitted).sort(), expected.sort(), JSON.stringify(admitted, (_, code) => code ?? 'ok'));
});
