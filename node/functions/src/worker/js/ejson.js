'use strict';
// Lets `EJSON.parse` of the `bson` package 4 take a document that has been parsed as JSON already. Its own parser passes every value
// through a reviver, which takes ten times as long.

const DOLLAR = 36;

/**
 * Converts a parsed object or array in place.
 * @param {any} value
 * @param {(text: string) => unknown} original Converts any object with a name that begins with `$`, unless that is a date.
 * @returns {any}
 */
function revive(value, original) {
  const names = Array.isArray(value) ? undefined : Object.keys(value);
  const count = (names ?? value).length;
  for (let at = 0; names && at < count; at++) {
    if (names[at].charCodeAt(0) !== DOLLAR) continue;
    return count === 1 && typeof value.$date === 'number' ? new Date(value.$date) : original(JSON.stringify(value));
  }
  for (let at = 0; at < count; at++) {
    const name = names ? names[at] : at;
    const member = value[name];
    if (typeof member !== 'object' || member === null) continue;
    const revived = revive(member, original);
    if (revived !== member) value[name] = revived;
  }
  return value;
}

/** @type {WeakSet<object>} */
const extended = new WeakSet();

/** @param {{parse: (text: unknown, options?: unknown) => unknown}} EJSON */
function acceptObjects(EJSON) {
  if (extended.has(EJSON)) return;
  extended.add(EJSON);
  const original = EJSON.parse;
  /** @type {typeof original} */
  EJSON.parse = (text, options) => (
    typeof text === 'object' && text !== null && Object.getPrototypeOf(text) === Object.prototype ? revive(text, original) : original(text, options));
}

module.exports = { acceptObjects };
