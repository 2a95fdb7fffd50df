'use strict';
// The values that write.js stored in data.tar.gz and that formats.test.js expects to read back.
// They describe released data, so they must not change. All credentials are for this fixture only.

const { createHash } = require('node:crypto');

/**
 * Most content is written twice, under names that contain the stage. The `flushed` copy is in the
 * database tables. The `logged` copy is only in the Raft log.
 * @typedef {'flushed' | 'logged'} Stage
 * @type {Stage[]}
 */
const STAGES = ['flushed', 'logged'];

const ENV = 'shop';
/** Holds everything that expires. It was first written with the clock set to FUTURE. */
const FUTURE_ENV = 'future';
const FUTURE = '2100-01-01 00:00:00';

const ROOT_KEY = { secretId: 'AKIDformat1testonly00000000000000000', secretKey: 'format1testonly00000000000000000' };
const ROOT_OPERATOR = { name: 'root', password: 'test-only-root-1' };
/** Signed in at FUTURE. Only its refresh token is usable before then. */
const FUTURE_OPERATOR = { name: 'future-operator', password: 'test-only-future-1' };

// Documents are in canonical Extended JSON, which preserves the BSON type of every value.

/** @param {number} value */
const int = (value) => ({ $numberInt: String(value) });
/** @param {string} value */
const long = (value) => ({ $numberLong: value });
/** @param {string} value */
const double = (value) => ({ $numberDouble: value });
/** @param {string} iso */
const date = (iso) => ({ $date: long(String(Date.parse(iso))) });
/**
 * @param {string} base64
 * @param {string} subType
 */
const binary = (base64, subType) => ({ $binary: { base64, subType } });
/**
 * @param {string} longitude
 * @param {string} latitude
 */
const point = (longitude, latitude) => ({ type: 'Point', coordinates: [double(longitude), double(latitude)] });

/** Every supported BSON type. Decimal128, JavaScript, Symbol, DBPointer and Undefined cannot be stored. */
const VALUES = Object.entries({
  array: [int(1), 'two', [null], { three: true }],
  arrayEmpty: [],
  binary: binary('AAEC/f7/', '00'),
  binaryUuid: binary('ASNFZ4mrze8BI0VniavN7w==', '04'),
  booleanFalse: false,
  booleanTrue: true,
  date: date('2024-02-29T12:34:56.789Z'),
  dateBefore1970: date('1960-01-01T00:00:00Z'),
  document: { z: int(1), a: { nested: 'order is kept' } },
  documentEmpty: {},
  double: double('-1.5'),
  doubleInfinity: double('Infinity'),
  doubleNaN: double('NaN'),
  doubleNegativeZero: double('-0.0'),
  int32Max: int(2147483647),
  int32Min: int(-2147483648),
  int64Max: long('9223372036854775807'),
  int64Min: long('-9223372036854775808'),
  maxKey: { $maxKey: 1 },
  minKey: { $minKey: 1 },
  null: null,
  objectId: { $oid: '0123456789abcdef01234567' },
  regex: { $regularExpression: { pattern: '^a.*z$', options: 'im' } },
  string: 'text 云开发 🙂 \u0000 end',
  stringEmpty: '',
  timestamp: { $timestamp: { t: 1700000000, i: 7 } },
}).map(([_id, value]) => ({ _id, value }));

/** One document for each common type of `_id`, in `_id` order. */
const IDS = [int(-7), double('2.5'), long('9007199254740993'), 'text', { $oid: '0123456789abcdef01234567' }].map((_id) => ({ _id }));

/** Enough documents that the planner prefers an index to a collection scan. */
const ITEMS = Array.from({ length: 60 }, (_, n) => ({
  _id: `item-${String(n).padStart(2, '0')}`,
  sku: `sku-${n}`,
  price: int(n * 10),
  rank: int(n),
  maker: { name: `maker-${n % 20}` },
  year: int(2000 + n),
  tags: [`tag-${n}`, `tag-${n + 1}`],
  code: `code-${n % 30}`,
  active: n < 30,
  place: point(`${100 + n}.5`, '30.5'),
  expires: date(`${2200 + n}-01-01T00:00:00Z`),
  ...(n % 20 === 0 && { coupon: `coupon-${n}` }),
}));

/** The indexes on ITEMS. Each comes with a query that must use it and the positions in ITEMS of the results. */
const INDEXES = [
  { index: { name: 'single', fields: [{ path: 'price' }] }, filter: { price: { $gte: 100, $lt: 130 } }, finds: [10, 11, 12] },
  { index: { name: 'descending', fields: [{ path: 'rank', descending: true }] }, filter: { rank: { $gt: 57 } }, finds: [58, 59] },
  {
    index: { name: 'compound', fields: [{ path: 'maker.name' }, { path: 'year', descending: true }] },
    filter: { 'maker.name': 'maker-3', year: { $gt: 2010 } },
    finds: [23, 43],
  },
  { index: { name: 'unique', fields: [{ path: 'sku' }], unique: true }, filter: { sku: 'sku-7' }, finds: [7] },
  { index: { name: 'multikey', fields: [{ path: 'tags' }] }, filter: { tags: 'tag-5' }, finds: [4, 5] },
  { index: { name: 'sparse', fields: [{ path: 'coupon' }], unique: true, sparse: true }, filter: { coupon: 'coupon-20' }, finds: [20] },
  {
    index: { name: 'partial', fields: [{ path: 'code' }], unique: true, partial: { active: true } },
    filter: { code: 'code-9', active: true },
    finds: [9],
  },
  {
    index: { name: 'ttl', fields: [{ path: 'expires' }], expireAfterSeconds: 3600 },
    filter: { expires: date('2202-01-01T00:00:00Z') },
    finds: [2],
  },
  {
    index: { name: 'geo', fields: [{ path: 'place', geo: true }] },
    filter: { place: { $nearSphere: { $geometry: point('106.5', '30.5'), $maxDistance: 100_000 } } },
    finds: [5, 6, 7],
  },
];

/** An item that the TTL index removes at once. */
const EXPIRED_ITEM = { _id: 'expired', sku: 'expired', expires: date('2001-01-01T00:00:00Z') };

const SCHEMA = { bsonType: 'object', required: ['name'], properties: { name: { bsonType: 'string' } } };

/** Access rules by collection. */
const ACCESS = {
  private: { mode: 'PRIVATE' },
  readonly: { mode: 'READONLY' },
  adminwrite: { mode: 'ADMINWRITE' },
  adminonly: { mode: 'ADMINONLY' },
  custom: { mode: 'CUSTOM', rule: { read: 'doc.public == true', write: 'doc._openid == auth.openid' } },
};
const FILE_ACCESS = { mode: 'CUSTOM', rule: { read: 'resource.openid == auth.openid', write: 'resource.openid == auth.openid' } };

/**
 * Returns `length` bytes that repeat a pseudo-random block of `period` bytes.
 * @param {string} seed
 * @param {number} period
 * @param {number} length
 */
const repeating = (seed, period, length) => Buffer.alloc(length, createHash('shake256', { outputLength: period }).update(seed).digest());

/**
 * Returns the contents of a stage's files by path.
 * @param {Stage} stage
 * @returns {Record<string, Buffer>}
 */
const files = (stage) => ({
  [`${stage}/empty`]: Buffer.alloc(0),
  [`${stage}/小 文件.txt`]: Buffer.from(`tiny ${stage}`),
  [`${stage}/incompressible.bin`]: repeating(stage, 12_000, 12_000),
  [`${stage}/chunks.txt`]: Buffer.from(Array.from({ length: 6000 }, (_, n) => `${stage} line ${n} ${'-'.repeat(50)}\n`).join('')),
});

/** Has more than 4096 chunks, so its manifest refers to chunk lists. The seed makes each period one chunk. */
const HUGE_FILE = { path: 'huge.bin', content: () => repeating('huge-9', 8448, 8448 * 4110) };

const S3_OBJECT = {
  body: 'stored through S3',
  headers: {
    'cache-control': 'max-age=60',
    'content-disposition': 'attachment; filename="report.csv"',
    'content-type': 'text/csv',
    'x-amz-meta-colour': 'green',
  },
};

/**
 * Returns a stage's end users, operator and WeChat app.
 * @param {Stage} stage
 */
const accounts = (stage) => ({
  user: { username: `${stage}_user`, password: `test-only-${stage}-1` },
  disabledUser: { username: `${stage}_disabled`, password: `test-only-${stage}-2` },
  customId: `${stage}-custom`,
  wechat: { appid: `wx-${stage}`, secret: `test-only-${stage}-3`, openid: `openid-${stage}`, unionid: `unionid-${stage}` },
  operator: {
    name: `${stage}-operator`,
    password: `test-only-${stage}-4`,
    roles: [{ role: 'developer', env: ENV }, { role: 'viewer', env: FUTURE_ENV }],
  },
});

/** @param {number} version */
const greeterSource = (version) =>
  `exports.main = async (event) => ({ version: ${version}, event: event.text, greeting: process.env.GREETING, token: process.env.TOKEN });\n`;

/** @param {Stage} stage */
const greeterSettings = (stage) => ({ variables: { GREETING: `hello ${stage}` }, secrets: { TOKEN: `test-only-${stage}-5` } });

const LISTENER_SOURCE = 'exports.main = async (event) => { console.log(JSON.stringify(event)); };\n';

/** @param {Stage} stage */
const listenerConfig = (stage) => ({
  timers: [{ name: 'tick', cron: '*/3 * * * * * *', timeZone: 'Europe/Berlin', missed: 'skip', message: `tick ${stage}` }],
  changes: [{ name: 'paid', collection: `${stage}_orders`, kinds: ['insert'], filter: '{"paid":true}', retries: 3 }],
});

/**
 * Returns two writes for an exactly-once session. The first succeeds and the second fails with a duplicate key.
 * @param {Stage} stage
 * @param {number} session
 */
const sessionWrites = (stage, session) => ({
  increment: { session, sequence: 1, update: { collection: 'counters', filter: { _id: stage }, update: { $inc: { count: 1 } } } },
  duplicate: { session, sequence: 2, insert: { collection: 'counters', documents: [{ _id: `${stage}-taken` }] } },
});

module.exports = {
  ACCESS, ENV, EXPIRED_ITEM, FILE_ACCESS, FUTURE, FUTURE_ENV, FUTURE_OPERATOR, HUGE_FILE, IDS, INDEXES, ITEMS, LISTENER_SOURCE,
  ROOT_KEY, ROOT_OPERATOR, S3_OBJECT, SCHEMA, STAGES, VALUES, accounts, files, greeterSettings, greeterSource, int,
  listenerConfig, sessionWrites,
};
