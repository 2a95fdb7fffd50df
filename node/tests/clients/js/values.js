'use strict';
// Random documents in canonical Extended JSON, and their comparison with what a client returns.

const { createHash } = require('node:crypto');

const DOUBLES = ['0.0', '-0.0', 'NaN', 'Infinity', '-Infinity', '5e-324', '2.2250738585072014e-308', '1.7976931348623157e308', '7.0', '1e21'];
const LONGS = ['0', '9007199254740993', '9223372036854775807', '-9223372036854775808'];
const DATES = ['0', '-1', '253402300799999', '253402300800000', '-62167219200001', '8640000000000000', ...LONGS];
const LETTERS = ['a', ' ', '"', '\\', '/', '\n', '\u007f', 'é', '云', '\u2028', '😀', '\\ud83d', '\ud83d', '\ude00'];
const SUBTYPES = ['00', '00', '01', '80'];
/** The range of a JavaScript Date. */
const DATE_MS_MAX = 8.64e15;

/**
 * Returns a function that makes documents, each with a value of every type.
 * @param {number} seed
 */
function generator(seed) {
  let counter = 0;
  const bytes = () => createHash('sha256').update(`${seed} ${counter++}`).digest();
  const below = (/** @type {number} */ bound) => bytes().readUInt32BE() % bound;
  const pick = (/** @type {any[]} */ choices) => choices[below(choices.length)];
  const text = (letters = LETTERS) => Array.from({ length: below(6) }, () => pick(letters)).join('');
  /** @type {(() => any)[]} */
  const scalars = [
    () => pick([null, true, false]),
    () => text([...LETTERS, '\0']),
    () => ({ $numberInt: String(bytes().readInt32BE()) }),
    () => ({ $numberLong: pick([...LONGS, String(bytes().readBigInt64BE())]) }),
    () => ({ $numberDouble: pick(DOUBLES) }),
    () => ({ $numberDouble: String(bytes().readDoubleBE()) }),
    () => ({ $numberDouble: String(bytes().readUIntBE(0, 6) / 1e11) }),
    () => ({ $date: { $numberLong: pick([...DATES, String(bytes().readIntBE(0, 6))]) } }),
    () => ({ $binary: { base64: bytes().toString('base64', 0, below(20)), subType: pick(SUBTYPES) } }),
    () => ({ $oid: bytes().toString('hex', 0, 12) }),
    () => ({ $regularExpression: { pattern: `^${text(['a', '"', '云', '😀', '\\d', '\\/'])}`, options: pick(['', 'i', 'ims']) } }),
    () => ({ $timestamp: { t: bytes().readUInt32BE(), i: bytes().readUInt32BE() } }),
    () => pick([{ $minKey: 1 }, { $maxKey: 1 }]),
  ];
  /** @type {(depth: number) => any} */
  const any = (depth) => {
    if (depth === 0 || below(3) === 0) return pick(scalars)();
    const values = Array.from({ length: below(4) }, () => any(depth - 1));
    return below(2) ? values : Object.fromEntries(values.map((value, at) => [at ? `k${at}${text()}` : '', value]));
  };
  return (/** @type {string} */ _id) => ({ _id, scalars: scalars.map((make) => make()), nested: any(3) });
}

/** The name of the wrapper that `value` is, if it is one. */
const wrapperOf = (/** @type {any} */ value) => Object.keys(Object(value)).find((name) => name.startsWith('$'));

/**
 * Uses JavaScript's own numbers and dates wherever a client sends them with the same type.
 * @param {any} value
 * @returns {any}
 */
function asJavaScript(value, withDates = true) {
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map((element) => asJavaScript(element, withDates));
  if (!wrapperOf(value)) return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, asJavaScript(field, withDates)]));
  if (value.$numberInt) return Number(value.$numberInt);
  const double = Number(value.$numberDouble);
  if (Number.isFinite(double) && (!Number.isInteger(double) || Math.abs(double) > 2 ** 64)) return double;
  const ms = Number(value.$date?.$numberLong);
  return withDates && Math.abs(ms) <= DATE_MS_MAX ? new Date(ms) : value;
}

/** Parses relaxed Extended JSON without rounding integers or confusing them with doubles. */
function parseRelaxed(/** @type {string} */ text) {
  const wrap = (/** @type {string} */ token) => {
    if (token.startsWith('"')) return token;
    return `{"${/[.e]/.test(token) ? '$numberDouble' : '$numberLong'}":"${token}"}`;
  };
  return JSON.parse(text.replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.e+-]*/g, wrap));
}

/** The bits of a double. Extended JSON has only one NaN. */
function bits(/** @type {number} */ double) {
  const buffer = Buffer.alloc(8);
  buffer.writeDoubleBE(double);
  return Number.isNaN(double) ? 'NaN' : buffer.toString('hex');
}

/** The content of a number that may be wrapped. */
const unwrapped = (/** @type {any} */ value) => (typeof value === 'object' ? Object.values(value ?? {})[0] : value);

/**
 * Describes a value in Extended JSON, or the object that an SDK has made of it, by what `form` preserves of it.
 * @param {string} type The wrapper of the value that was written.
 * @param {any} value
 * @param {string} form
 */
function describe(type, value, form) {
  const inJavaScript = form !== 'exact' && form !== 'relaxed';
  switch (type) {
    case '$numberInt':
    case '$numberLong':
    case '$numberDouble': {
      if (value === null) return 'null';
      const number = Number(unwrapped(value));
      // The SDK copies watched documents in a way that drops the sign of zero.
      if (inJavaScript) return bits(form === 'watch' && number === 0 ? 0 : number);
      if (value?.$numberDouble) return `double ${bits(number)}`;
      return `${form === 'exact' ? wrapperOf(value) : 'integer'} ${unwrapped(value)}`;
    }
    case '$date': {
      const content = value instanceof Date ? value.getTime() : unwrapped(value?.$date);
      const ms = typeof value?.$date === 'string' ? Date.parse(content) : content;
      return `date ${inJavaScript ? new Date(Number(ms)).getTime() : ms}`;
    }
    case '$binary':
      if (value?.$binary) return `binary ${parseInt(value.$binary.subType, 16)} ${value.$binary.base64}`;
      return `binary ${value?.sub_type} ${value?.buffer?.toString('base64')}`;
    case '$regularExpression': {
      const { pattern = value?.$regex, options = value?.$options } = value?.$regularExpression ?? value ?? {};
      return `/${pattern}/${options}`;
    }
    case '$timestamp':
      // The clients of the JSON family turn a timestamp into an invalid Date.
      if (form === 'json') return 'timestamp';
      return `timestamp ${unwrapped(value?.$timestamp?.t ?? value?.high >>> 0)} ${unwrapped(value?.$timestamp?.i ?? value?.low >>> 0)}`;
    default:
      // The SDKs that use the `bson` package strip the content from ObjectId, MinKey and MaxKey.
      return form === 'bson' ? typeof value : `${wrapperOf(value)} ${unwrapped(unwrapped(value))}`;
  }
}

/**
 * Returns `[actual, expected]` as plain JSON that shows the order of fields and the bits of doubles.
 * @param {any} actual What a reader returned.
 * @param {any} written
 * @param {string} form `exact`; `relaxed`, which has one integer type; or `bson`, `json` or `watch` for JavaScript values.
 * @returns {[any, any]}
 */
function comparable(actual, written, form) {
  if (typeof written === 'string') return [actual, wellFormed(written)];
  if (written === null || typeof written !== 'object') return [actual, written];
  const type = wrapperOf(written);
  if (type) return [describe(type, actual, form), describe(type, written, form)];
  const pairs = Object.values(written).map((value, at) => comparable(Object.values(actual ?? {})[at], value, form));
  return [
    [Array.isArray(actual), actual && Object.keys(actual), pairs.map((pair) => pair[0])],
    [Array.isArray(written), Object.keys(written).map(wellFormed), pairs.map((pair) => pair[1])],
  ];
}

const wellFormed = (/** @type {string} */ text) => Buffer.from(text).toString();

module.exports = { asJavaScript, comparable, generator, parseRelaxed };
