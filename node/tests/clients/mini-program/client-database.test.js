'use strict';
// The database API of the client.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { cli, createCollection, createEnv, fails, launch, same } = require('./client-harness');

let name;
before(async () => {
  await createEnv();
  name = await createCollection();
});

let users = 0;

/** A new user's view of the private collection, holding `documents`. Their ids get a prefix that `ids` removes. */
async function user(documents = {}) {
  const devUser = `user${++users}`;
  const app = launch({ install: { devUser } });
  const items = app.db.collection(name);
  const id = (short) => `${devUser}-${short}`;
  for (const [short, fields] of Object.entries(documents)) await items.add({ data: { _id: id(short), ...fields } });
  const ids = async (query) => Array.from((await query.get()).data, (doc) => doc._id.slice(id('').length)).join('');
  const fieldsOf = async (short) => (await items.doc(id(short)).field({ _id: false, _openid: false }).get()).data;
  return { ...app, items, id, ids, fieldsOf, openid: `dev-${devUser}` };
}

test('add, get, update, set and remove have the native results', async () => {
  const { items, id, openid } = await user();
  const added = await items.add({ data: { a: 1, b: 2 } });
  assert.match(added._id, /^[0-9a-f]{32}$/);
  same(added, { _id: added._id, errMsg: 'collection.add:ok' });
  const doc = items.doc(added._id);
  const stored = { _id: added._id, _openid: openid };
  same(await doc.get(), { data: { ...stored, a: 1, b: 2 }, errMsg: 'document.get:ok' });
  same(await doc.update({ data: { a: 3 } }), { stats: { updated: 1 }, errMsg: 'document.update:ok' });
  same(await items.get(), { data: [{ ...stored, a: 3, b: 2 }], errMsg: 'collection.get:ok' });
  same(await doc.set({ data: { c: 1 } }), { _id: added._id, stats: { updated: 1, created: 0 }, errMsg: 'document.set:ok' });
  same((await doc.get()).data, { ...stored, c: 1 });
  same((await items.doc(id('new')).set({ data: { c: 2 } })).stats, { updated: 0, created: 1 });
  same(await items.count(), { total: 2, errMsg: 'collection.count:ok' });
  same(await doc.remove(), { stats: { removed: 1 }, errMsg: 'document.remove:ok' });
  same((await doc.remove()).stats, { removed: 0 });
  same((await items.add({ data: { _id: 7 } }))._id, 7);
  same((await items.doc(7).get()).data, { _id: 7, _openid: openid });
});

test('a missing document fails unless throwOnNotFound is false', async () => {
  const { items, cloud } = await user();
  await fails(items.doc('none').get(), -1, /^document\.get:fail Error: cannot find document with _id none/);
  same((await cloud.database({ throwOnNotFound: false }).collection(name).doc('none').get()).data, null);
});

test('where().update() and where().remove() change every match', async () => {
  const { items, ids, _ } = await user({ a: { n: 1 }, b: { n: 2 }, c: { n: 3 } });
  same(await items.where({ n: _.gt(1) }).update({ data: { n: _.mul(10) } }), { stats: { updated: 2 }, errMsg: 'collection.update:ok' });
  same(await items.where({ n: _.gte(20) }).remove(), { stats: { removed: 2 }, errMsg: 'collection.remove:ok' });
  assert.equal(await ids(items), 'a');
});

test('a write whose condition would match more than it says is refused', async () => {
  const { items, ids, _ } = await user({ a: { n: 1 }, b: { n: 2 } });
  await fails(items.where({ n: {} }).remove(), -401002, /would match all documents/);
  const widened = [
    { goods: undefined }, { goods: undefined, n: _.gt(0) }, { goods: { id: undefined }, n: 1 }, _.and({ n: 1 }, { goods: undefined }),
    { goods: _.neq(undefined) }, { goods: _.nin([undefined]) }, { goods: _.not(_.elemMatch({ id: undefined, count: 1 })) }, { goods: { $ne: undefined } },
  ];
  for (const condition of widened) {
    await fails(items.where(condition).remove(), -401002, /condition on goods\S* is undefined/);
    await fails(items.where(condition).update({ data: { n: 0 } }), -401002, /condition on goods\S* is undefined/);
  }
  await fails(items.doc('a').update({ data: { list: _.pull({ id: undefined, count: 1 }) } }), -401002, /condition on id is undefined/);
  const outside = _.geoWithin({ centerSphere: [[0, 0], 0.1] });
  assert.equal((await items.where({ place: outside }).remove()).stats.removed, 0);
  await fails(items.where(_.or({ n: 9 }, { m: undefined })).update({ data: { n: 0 } }), -401002);
  await fails(items.where({ n: _.gt(0) }).limit(1).remove(), -401002, /limit\(\)/);
  await fails(items.doc(undefined).remove(), -401003);
  await fails(items.where('{}').remove(), -401003);
  await fails(items.where('{}').update({ data: { n: 0 } }), -401003);
  await fails(items.where('{"n":1}').get(), -401003);
  assert.equal(await ids(items.where('{}')), 'ab');
  assert.equal((await items.where('{}').count()).total, 2);
  assert.equal(await ids(items.where({ n: _.gt(0), m: undefined })), 'ab');
});

test('queries and aggregations return 20 documents by default, and queries at most 20', async () => {
  const { items } = await user();
  same((await items.add({ data: Array.from({ length: 30 }, (_, n) => ({ n })) }))._ids.length, 30);
  assert.equal((await items.get()).data.length, 20);
  assert.equal((await items.limit(100).get()).data.length, 20);
  same((await items.orderBy('n', 'desc').skip(25).limit(3).get()).data.map((doc) => doc.n), [4, 3, 2]);
  assert.equal((await items.aggregate().end()).list.length, 20);
  assert.equal((await items.aggregate().limit(25).end()).list.length, 25);
  assert.equal((await items.aggregate().sample({ size: 2 }).end()).list.length, 2);
  assert.equal((await items.limit(1).count()).total, 30);
});

test('query commands', async () => {
  const { items, ids, db, _ } = await user({
    a: { n: 1, m: 1, s: 'Apple', tags: ['x', 'y'], o: { p: 1, q: 2 }, parts: [{ k: 1, v: 5 }], scores: [1, 9] },
    b: { n: 2, m: 5, s: 'banana', tags: ['y'], o: { p: 1 }, parts: [{ k: 1, v: 1 }, { k: 2, v: 5 }], scores: [5] },
    c: { n: 3, m: 0, s: 'cherry', at: new Date(1000) },
  });
  const $ = _.aggregate;
  const cases = [
    [{ n: _.eq(1) }, 'a'], [{ n: _.neq(1) }, 'bc'], [{ n: _.lt(2) }, 'a'], [{ n: _.lte(2) }, 'ab'], [{ n: _.gt(2) }, 'c'],
    [{ n: _.gte(2) }, 'bc'], [{ n: _.in([1, 3]) }, 'ac'], [{ n: _.nin([1, 3]) }, 'b'], [{ n: _.mod(2, 0) }, 'b'],
    [{ at: _.exists(true) }, 'c'], [{ at: null }, 'ab'], [{ at: _.lt(new Date(2000)) }, 'c'], [{ at: _.lt(db.serverDate()) }, 'c'],
    [{ n: _.gt(1).lt(3) }, 'b'], [{ n: _.gt(1).and(_.lt(3)), m: 5 }, 'b'], [{ n: _.lt(2).or(_.gt(2)) }, 'ac'],
    [{ n: _.or([_.eq(1), _.eq(2)]), m: _.or(0, 5) }, 'b'], [{ n: _.nor([_.eq(1), _.eq(2)]) }, 'c'],
    [{ n: _.not(_.gt(1)) }, 'a'], [{ n: _.not(_.gt(1).lt(3)) }, 'ac'], [{ n: _.not(_.eq(1).or(_.eq(2))) }, 'c'], [{ s: _.not(/^b/) }, 'ac'],
    [_.or([{ n: 1 }, { m: 0 }]), 'ac'], [_.or({ n: 1 }, { m: 0 }).and({ s: 'cherry' }), 'c'], [_.nor([{ n: 1 }, { m: 0 }]), 'b'],
    [_.and([_.or({ n: 1 }, { n: 2 }), _.or({ m: 5 }, { m: 0 })]), 'b'], [_.not({ n: 1 }), 'bc'],
    [{ $or: [{ o: { q: 2 } }, { n: { $gt: 2 } }] }, 'ac'],
    [{ tags: 'y' }, 'ab'], [{ tags: ['y'] }, 'b'], [{ 'tags.0': 'x' }, 'a'], [{ tags: _.all(['x', 'y']) }, 'a'], [{ tags: _.size(1) }, 'b'],
    [{ parts: _.elemMatch({ k: 1, v: _.gt(2) }) }, 'a'], [{ scores: _.elemMatch(_.gt(2).lt(8)) }, 'b'],
    [{ parts: _.all([_.elemMatch({ k: 1 }), _.elemMatch({ k: 2 })]) }, 'b'],
    [{ o: { p: 1 } }, 'ab'], [{ o: _.eq({ p: 1 }) }, 'b'], [{ o: { q: _.gt(1) } }, 'a'],
    [{ s: /^a/i }, 'a'], [{ s: db.RegExp({ regexp: '^A|RR', options: 'i' }) }, 'ac'], [{ s: new db.RegExp({ regexp: 'an' }) }, 'b'],
    [{ s: _.in([/^b/, 'cherry']) }, 'bc'], [{ s: { $regex: 'APP', $options: 'i' } }, 'a'],
    [_.expr($.gt(['$m', '$n'])), 'b'], [_.jsonSchema({ required: ['at'] }), 'c'], [{ _openid: '{openid}' }, 'abc'], [{ n: NaN }, ''],
  ];
  const found = await Promise.all(cases.map(([condition]) => ids(items.where(condition).orderBy('n', 'asc')).catch((error) => error.errMsg)));
  assert.deepEqual(found.map((one, at) => `${at} ${one}`), cases.map(([, expected], at) => `${at} ${expected}`));
});

test('a text search, as the manual writes it', async () => {
  const { items, ids, _ } = await user({ a: { title: '红苹果' }, b: { title: '香蕉' } });
  await cli('db', 'index', 'create', name, 'title', '--text', '--wait');
  for (const search of [{ $text: _.text({ search: '苹果' }) }, _.text('苹果')]) {
    assert.equal(await ids(items.where(search)), 'a');
    assert.equal((await items.aggregate().match(search).end()).list.length, 1);
  }
});

test('update commands', async () => {
  const list = () => [1, 2, 3];
  const { items, id, fieldsOf, _ } = await user({
    a: {
      merged: { p: 1, q: 1 }, replaced: { p: 1, q: 1 }, gone: 1, inc: 1, mul: 2, min: 5, max: 5, old: 1, bit: 6, kept: 1, array: list(),
      push: list(), pushOne: list(), pushAt: list(), pop: list(), shift: list(), unshift: list(), set: list(), setEach: list(),
      pull: list(), pullIf: list(), pullDoc: [{ k: 1, v: 1 }, { k: 2 }], pullAll: list(), index: list(),
    },
  });
  await items.doc(id('a')).update({
    data: {
      merged: { p: _.inc(1), r: { s: 1 } }, replaced: _.set({ p: 2 }), gone: _.remove(), inc: _.inc(2), mul: _.mul(3), min: _.min(4),
      max: _.max(6), old: _.rename('renamed'), bit: _.bit({ and: 3 }), kept: undefined, array: [{ a: 1 }],
      push: _.push([4, 5]), pushOne: _.push({ a: 1 }), pushAt: _.push({ each: [9], position: 1, slice: 3 }), pop: _.pop(), shift: _.shift(),
      unshift: _.unshift(0), set: _.addToSet(4), setEach: _.addToSet({ $each: [3, 4] }),
      pull: _.pull(2), pullIf: _.pull(_.gt(1).lt(3)), pullDoc: _.pull({ k: _.lt(2) }), pullAll: _.pullAll([1, 3]), 'index.1': 7,
    },
  });
  same(await fieldsOf('a'), {
    merged: { p: 2, q: 1, r: { s: 1 } }, replaced: { p: 2 }, inc: 3, mul: 6, min: 4, max: 6, renamed: 1, bit: 2, kept: 1, array: [{ a: 1 }],
    push: [1, 2, 3, 4, 5], pushOne: [1, 2, 3, { a: 1 }], pushAt: [1, 9, 2], pop: [1, 2], shift: [2, 3], unshift: [0, 1, 2, 3],
    set: [1, 2, 3, 4], setEach: [1, 2, 3, 4], pull: [1, 3], pullIf: [1, 3], pullDoc: [{ k: 2 }], pullAll: [2], index: [1, 7, 3],
  });
  same((await items.doc(id('a')).update({ data: { merged: {} } })).stats, { updated: 0 });
});

test('positional updates', async () => {
  const { items, id, fieldsOf, _ } = await user({ a: { parts: [{ k: 1 }, { k: 2 }], list: [1, 2], nested: [{ n: 1 }] } });
  same((await items.where({ 'parts.k': 2 }).update({ data: { 'parts.$.v': 'x' } })).stats, { updated: 1 });
  await items.doc(id('a')).update({ data: { 'list.$[]': _.inc(10), nested: { '$[]': { n: 0 } } } });
  same(await fieldsOf('a'), { parts: [{ k: 1 }, { k: 2, v: 'x' }], list: [11, 12], nested: [{ n: 0 }] });
  same((await items.where({ list: 12 }).field({ _id: false, 'list.$': true }).get()).data, [{ list: [12] }]);
});

test('projections', async () => {
  const { items, _ } = await user({ a: { o: { p: 1, q: 2 }, list: [1, 2, 3], parts: [{ k: 1 }, { k: 2 }], other: 1 } });
  const fields = { _id: 0, o: { p: true }, list: _.project.slice([1, 1]), parts: _.project.elemMatch({ k: _.gt(1) }) };
  same((await items.field(fields).get()).data, [{ o: { p: 1 }, list: [2], parts: [{ k: 2 }] }]);
});

test('values survive the round trip', async () => {
  const { items, id, fieldsOf, db } = await user();
  const kept = { at: new Date(-5), nested: [{ at: new Date(1e12) }], text: '云 "😀"\n', big: 2 ** 53 - 1, half: 0.5, nan: NaN, zero: -0, none: null, empty: {} };
  const data = { _id: id('a'), ...kept, dropped: undefined, holes: [undefined], yunbaseFiles: { token: 'secret' } };
  const adding = items.add({ data });
  data.text = 'changed after the call';
  await adding;
  same(await fieldsOf('a'), { ...kept, holes: [null] });
  same((await items.aggregate().project({ _id: 0, _openid: 0, holes: 0 }).end()).list, [kept]);

  const start = Date.now();
  await items.doc(id('a')).set({ data: { now: db.serverDate(), later: new db.serverDate({ offset: 60000 }) } });
  const { now, later } = await fieldsOf('a');
  assert.ok(now.getTime() >= start && now.getTime() <= Date.now());
  assert.equal(later - now, 60000);
});

test('an ArrayBuffer is stored as binary data', async () => {
  const lists = [0, 1, 2, 3, 256].map((length) => Array.from({ length }, (_, at) => 255 - at));
  const buffers = lists.map((list) => Uint8Array.from(list).buffer);
  const typed = lists.map((list) => ({ $binary: { base64: Buffer.from(list).toString('base64'), subType: '80' } }));
  const { items, ids, fieldsOf } = await user({ a: { buffers, typed }, b: { buffers: lists } });
  const found = await fieldsOf('a');
  same(found.buffers, buffers);
  same(found.typed, buffers);
  assert.equal(await ids(items.where({ buffers: buffers[3] })), 'a');
});

test('Geo values are made with or without new, and are read back as such', async () => {
  const { db, _ } = await user();
  const places = db.collection(await createCollection());
  await cli('db', 'index', 'create', places.collectionName, 'at', '--geo', '--wait');
  const { Point, LineString, Polygon, MultiPoint, MultiLineString, MultiPolygon } = db.Geo;
  const corners = [[0, 0], [2, 0], [2, 2], [0, 2], [0, 0]];
  const ring = LineString(corners.map(([x, y]) => Point(x, y)));
  const square = new Polygon([ring]);
  const shapes = {
    LineString: [ring, corners],
    Polygon: [square, [corners]],
    MultiPoint: [MultiPoint({ type: 'MultiPoint', coordinates: corners }), corners],
    MultiLineString: [new MultiLineString([ring]), [corners]],
    MultiPolygon: [MultiPolygon([square]), [[corners]]],
  };
  const notGeo = { type: 'Point', coordinates: [1, 2, 3] };
  await places.add({ data: { _id: 'in', at: Point(1, 1.5), shapes: Object.values(shapes).map(([shape]) => shape), notGeo } });
  await places.add({ data: { _id: 'out', at: new Point({ type: 'Point', coordinates: [10, 10] }) } });

  const { data } = await places.doc('in').get();
  assert.ok(data.at instanceof Point);
  same(data.at, { longitude: 1, latitude: 1.5 });
  same(data.notGeo, notGeo);
  Object.entries(shapes).forEach(([type, [, coordinates]], at) => {
    assert.ok(data.shapes[at] instanceof db.Geo[type]);
    same(data.shapes[at].toJSON(), { type, coordinates });
  });
  const ids = async (at) => Array.from((await places.where({ at }).get()).data, (doc) => doc._id);
  assert.deepEqual(await ids(_.geoNear({ geometry: Point(9, 9) })), ['out', 'in']);
  assert.deepEqual(await ids(_.geoNear({ geometry: Point(9, 9), minDistance: 0, maxDistance: 200000 })), ['out']);
  assert.deepEqual(await ids(_.geoWithin({ geometry: square })), ['in']);
  assert.deepEqual(await ids(_.geoWithin({ centerSphere: [[10, 10], 0.001] })), ['out']);
  assert.deepEqual(await ids(_.geoIntersects({ geometry: square })), ['in']);
  const near = places.aggregate().geoNear({ near: Point(10, 10), spherical: true, distanceField: 'd', query: { _id: _.neq('in') } });
  same((await near.project({ d: 1 }).end()).list, [{ _id: 'out', d: 0 }]);
  assert.throws(() => Point(0, 91), /latitude must be between -90 and 90/);
  assert.throws(() => Polygon([LineString([Point(0, 0), Point(1, 1)])]), /must end at its first point/);
});

test('aggregation stages and operators', async () => {
  const { items, _ } = await user({
    a: { kind: 'x', n: 1, tags: ['p', 'q'], at: new Date(0) },
    b: { kind: 'x', n: 2, tags: ['q'] },
    c: { kind: 'y', n: 4, tags: [] },
  });
  const $ = _.aggregate;
  const list = async (pipeline) => (await pipeline.end()).list;
  same(await items.aggregate().match({ n: _.gt(0).lt(9) }).group({ _id: '$kind', sum: $.sum('$n') }).sort({ sum: -1 }).end(), {
    list: [{ _id: 'y', sum: 4 }, { _id: 'x', sum: 3 }],
    errMsg: 'collection.aggregate:ok',
  });
  same(await list(items.aggregate().unwind('$tags').sortByCount('$tags').skip(1)), [{ _id: 'p', count: 1 }]);
  same(await list(items.aggregate().match({ n: $.gt(1) }).count('total')), [{ total: 2 }]);
  same(await list(items.aggregate().bucket({ groupBy: '$n', boundaries: [0, 3, 9] })), [{ _id: 0, count: 2 }, { _id: 3, count: 1 }]);
  same(await list(items.aggregate().bucketAuto({ groupBy: '$n', buckets: 1 })), [{ _id: { min: 1, max: 4 }, count: 3 }]);
  const out = { day: $.dateToString({ date: '$at', format: '%Y-%m-%d' }), next: $.add(['$at', 5]), pick: $.cond({ if: $.neq(['$n', 1]), then: 1, else: 0 }) };
  same(await list(items.aggregate().match({ n: 1 }).addFields({ out }).replaceRoot({ newRoot: '$out' })), [{ day: '1970-01-01', next: new Date(5), pick: 0 }]);
  const pipeline = $.pipeline().match(_.expr($.and([$.eq(['$kind', '$$kind']), $.gt(['$n', 1])]))).project({ _id: 0, n: 1 }).done();
  const joined = items.aggregate().match({ n: 1 }).lookup({ from: name, let: { kind: '$kind' }, pipeline, as: 'peers' });
  same(await list(joined.project({ _id: 0, peers: 1 })), [{ peers: [{ n: 2 }] }]);
  const viaCallback = await new Promise((success) => items.aggregate().count('n').end({ success }));
  same(viaCallback.list, [{ n: 3 }]);
});

test('failures have the native codes', async () => {
  const { items, id, db, _ } = await user({ a: {} });
  await fails(db.collection('absent').get(), -502005, /^collection\.get:fail Error: errCode: -502005 database collection not exists \| errMsg: .*absent/);
  await fails(items.add({ data: { _id: id('a') } }), -502001, /^collection\.add:fail/);
  await fails(items.where({ n: { $nonsense: 1 } }).get(), -502002);
  await fails(items.doc(id('a')).update({ data: { _id: 'other' } }), -501007);
  const closed = await createCollection();
  await cli('rules', 'set', closed, 'adminonly');
  await fails(db.collection(closed).add({ data: {} }), -502003);
  await fails(items.add({ n: 1 }), -401003, /data must be an object/);
  await fails(items.add({ data: { n: _.inc(1) } }), -401002);
  await fails(items.add({ data: { at: new Date(NaN) } }), -401002);
  await fails(items.add({ data: { map: new Map() } }), -401003, /Map/);
  await fails(items.limit(-1).get(), -401003);
  await fails(items.orderBy('n', 'up').get(), -401002);
  const circular = {};
  circular.self = circular;
  await fails(items.add({ data: circular }), -402001);
  await fails(items.where(circular).get(), -402001);
  await fails(items.doc(id('a')).update({ data: circular }), -402001);
  assert.equal((await items.count()).total, 1);
});
