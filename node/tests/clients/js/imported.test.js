'use strict';
// Exports of other products, imported with the CLI, then read and updated through the official SDK.

const test = require('node:test');
const assert = require('node:assert/strict');
const { mkdtempSync, rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const path = require('node:path');
const { collection, db, yunbase, _ } = require('./cluster');

const id = '66a0c1000000000000000007';
const iso = '2024-07-01T02:30:00.250Z';
const [longitude, latitude] = [104.06, 30.67];
const geoJson = { type: 'Point', coordinates: [longitude, latitude] };

const folder = mkdtempSync(path.join(tmpdir(), 'imported-'));
test.after(() => rmSync(folder, { recursive: true }));

const line = (value) => `${JSON.stringify(value)}\n`;
const indented = (value) => JSON.stringify(value, null, 2);

const parseObject = {
  objectId: id,
  createdAt: iso,
  updatedAt: iso,
  stock: 3,
  at: { __type: 'Date', iso },
  loc: { __type: 'GeoPoint', latitude, longitude },
  shop: { __type: 'Pointer', className: 'Shop', objectId: 's1' },
};
const parseFields = { createdAt: new Date(iso), updatedAt: new Date(iso), shop: 's1' };

// Each export holds the same document. `fields` are the additional fields that it must have after the import.
const samples = {
  'wx.cloud': {
    text: line({ _id: id, _openid: 'o1', stock: 3, at: { $date: iso }, loc: geoJson }),
    fields: { _openid: 'o1' },
  },
  LeanCloud: {
    text: `#filetype:JSON-streaming {"type":"Class","class":"Tea"}\n${line(parseObject)}`,
    fields: parseFields,
  },
  Parse: { text: indented({ results: [parseObject] }), fields: parseFields },
  uniCloud: {
    text: line({ _id: { $oid: id }, stock: 3, at: { $date: iso }, loc: geoJson }),
    flags: ['--product', 'unicloud'],
  },
  'uniCloud db_init.json': {
    text: indented({ cups: { data: [{ size: 1 }] }, teas: { data: [{ _id: id, stock: 3, at: { $date: iso }, loc: geoJson }] } }),
    flags: ['--from', 'teas'],
  },
  'old mongoexport': {
    text: line({ _id: { $oid: id }, stock: { $numberLong: '3' }, at: { $date: '2024-07-01T10:30:00.250+0800' }, loc: geoJson }),
    flags: ['--convert', 'object-id'],
  },
  'new mongoexport': {
    text: indented([{ _id: { $oid: id }, stock: { $numberInt: '3' }, at: { $date: { $numberLong: `${Date.parse(iso)}` } }, loc: geoJson }]),
    flags: ['--convert', 'object-id'],
  },
  Firestore: {
    text: indented({
      __collections__: {
        teas: {
          [id]: {
            stock: 3,
            at: { __datatype__: 'timestamp', value: { _seconds: 1719801000, _nanoseconds: 250000000 } },
            loc: { __datatype__: 'geopoint', value: { _latitude: latitude, _longitude: longitude } },
            __collections__: {},
          },
        },
      },
    }),
  },
  'Firestore REST': {
    text: indented({
      documents: [{
        name: `projects/p/databases/(default)/documents/teas/${id}`,
        fields: { stock: { integerValue: '3' }, at: { timestampValue: iso }, loc: { geoPointValue: { latitude, longitude } } },
      }],
    }),
  },
};

for (const [product, { text, flags = [], fields = {} }] of Object.entries(samples)) {
  test(`an export of ${product} can be read, queried and updated`, async () => {
    const teas = await collection();
    const file = path.join(folder, `${teas.collectionName}.json`);
    writeFileSync(file, text);
    yunbase('db', 'import', teas.collectionName, file, ...flags);

    const { Point } = db().Geo;
    const [{ loc, ...rest }] = (await teas().doc(id).get()).data;
    assert.deepEqual(rest, { _id: id, stock: 3, at: new Date(iso), ...fields });
    assert.ok(loc instanceof Point);
    assert.deepEqual([loc.longitude, loc.latitude], [longitude, latitude]);

    const matching = teas().where({ at: _.gte(new Date(iso)), loc: _.geoWithin({ centerSphere: [[104, 30.6], 0.01] }) });
    assert.equal((await matching.count()).total, 1);

    assert.equal((await teas().doc(id).update({ stock: _.inc(1) })).updated, 1);
    assert.equal((await teas().doc(id).get()).data[0].stock, 4);
  });
}
