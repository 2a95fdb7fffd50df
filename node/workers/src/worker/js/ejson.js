'use strict';
/*
 * Shortens the two steps in which the SDK turns a response into documents:
 * - `EJSON.parse` of the `bson` package 4 passes every value through a reviver, which takes ten times as long as `JSON.parse`. Here
 *   it learns to take a document that has been parsed as JSON already.
 * - `@cloudbase/database` copies each document to convert its geographic shapes. Here it skips those that have nothing to convert.
 */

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

/** Whether the SDK's copy of a parsed value would equal it. @param {unknown} value @returns {boolean} */
function isFinal(value) {
  if (typeof value !== 'object' || value === null || value instanceof Date) return true;
  return Array.isArray(value) ? value.every(isFinal) : isFinalObject(value);
}

/**
 * Every shape has `coordinates`. Assigning `__proto__` runs a setter.
 * @param {string} name
 */
const needsCopy = (name) => name === 'coordinates' || name === '$date' || name === '__proto__';

/** @param {any} value */
function isFinalObject(value) {
  if (value?.constructor !== Object) return false;
  // This form of the loop is faster than one over `Object.keys`.
  for (const name in value) {
    if (Object.prototype.hasOwnProperty.call(value, name) && (needsCopy(name) || !isFinal(value[name]))) return false;
  }
  return true;
}

/** @param {{formatField: (document: unknown) => unknown, formatResDocumentData: (documents: unknown[]) => unknown[]}} Util */
function skipCopies(Util) {
  Util.formatResDocumentData = (documents) => documents.map((document) => (isFinalObject(document) ? document : Util.formatField(document)));
}

module.exports = { acceptObjects, skipCopies };
