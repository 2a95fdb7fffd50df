'use strict';
/*
 * Finds the undefined values in database conditions, which every SDK drops before it sends the request, and passes them to a rule.
 *
 * The SDK's objects are found by a member that every release assigns. Unlike a file name, that also finds a copy in a minified bundle.
 */
const { includes } = require('./intrinsics');

/**
 * @typedef {object} Dropped An undefined value in a condition.
 * @property {string[]} path The field names that lead to it.
 * @property {unknown[]} parents The conditions that contain it.
 */

/** @typedef {(dropped: Dropped[]) => Error | undefined} Rule Throws to refuse a query. Returns an error to refuse only its writes. */

/** For each such member, the methods of its class that take conditions. `_pipe` also takes the stages of a raw pipeline. */
const METHODS = { _fieldFilters: ['where'], _stages: ['match', 'geoNear', 'lookup', '_pipe'] };
/** The methods of a query that return another with the same conditions. A second `where` replaces them. */
const REFINEMENTS = ['field', 'limit', 'options', 'orderBy', 'skip'];
const WRITES = ['remove', 'update', 'updateAndReturn'];
const WRITING_STAGE = /^\$?(merge|out)$/;
/** The options of a pattern and of a text search. They are no conditions, and `_.text` adds those that it was not given as undefined. */
const OPTIONS = ['$options', '$language', '$caseSensitive', '$diacriticSensitive'];

/** @param {any} value @returns {boolean} Whether this is a command, a pattern, a date or a shape of the SDK, and not data that imitates one. */
function isOfSdk(value) {
  const type = value?._internalType !== undefined && Object.getPrototypeOf(value)?.constructor;
  return typeof type === 'function' && type !== Object;
}

/**
 * Adds the undefined values in `value` to `found`.
 * @param {any} value
 * @param {Dropped} place
 * @param {Dropped[]} found
 * @returns {void}
 */
function collect(value, place, found) {
  if (value === undefined) found.push(place);
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || includes(place.parents, value)) return;
  const [{ path }, parents] = [place, [...place.parents, value]];
  // The other members of the SDK's objects are options, as are the operands of a geographic command.
  if (isOfSdk(value)) return collect(/^geo/.test(value.operator) ? null : (value.operands ?? null), { path, parents }, found);
  // An expression has the field beside its value: `$.eq(['$owner', OPENID])`.
  const ofOperands = Array.isArray(value) && [...path, ...value.filter((one) => typeof one === 'string' && one[0] === '$').map((one) => one.slice(1))];
  for (const name of Object.keys(value)) {
    const member = value[name];
    if (includes(OPTIONS, name) || (member !== undefined && typeof member !== 'object')) continue;
    collect(member, { path: ofOperands || (name[0] === '$' ? path : [...path, name]), parents }, found);
  }
}

/**
 * The parts of an argument in which an undefined value is a dropped condition.
 * @param {string} stage
 * @param {any} argument
 */
function conditionsOf(stage, argument) {
  if (stage === 'lookup') return [argument?.let, argument?.pipeline].filter(Boolean);
  if (stage === 'geoNear') return [argument?.query].filter(Boolean);
  return stage === 'where' || stage === 'match' ? [argument].filter(Boolean) : [];
}

/**
 * Makes the writes of one query or pipeline throw, and those of the queries that are derived from it.
 * @param {any} query
 * @param {Error} error
 */
function readOnly(query, error) {
  for (const name of [...REFINEMENTS, ...WRITES, '_pipe']) {
    const original = Object.getPrototypeOf(query)[name];
    if (typeof original !== 'function') continue;
    const value = (/** @type {unknown[]} */ ...values) => {
      if (includes(WRITES, name) || (name === '_pipe' && WRITING_STAGE.test(String(values[0])))) throw error;
      return readOnly(Reflect.apply(original, query, values), error);
    };
    Object.defineProperty(query, name, { value, writable: true, configurable: true });
  }
  return query;
}

/**
 * Guards the methods of an object's class, if it is one of the SDK's.
 * @param {object} instance
 * @param {string} member
 * @param {string[]} methods
 * @param {Rule} rule
 */
function guardClass(instance, member, methods, rule) {
  let prototype = Object.getPrototypeOf(instance);
  while (prototype !== null && !Object.hasOwn(prototype, methods[0])) prototype = Object.getPrototypeOf(prototype);
  if (prototype === null || !Reflect.defineProperty(prototype, member, { writable: true, configurable: true })) return;
  for (const name of methods.filter((one) => typeof prototype[one] === 'function')) {
    const original = prototype[name];
    /** @param {unknown[]} values */
    prototype[name] = function guarded(...values) {
      const [stage, argument] = name === '_pipe' ? [String(values[0]).replace(/^\$/, ''), values[1]] : [name, values[0]];
      /** @type {Dropped[]} */
      const dropped = [];
      for (const condition of conditionsOf(stage, argument)) collect(condition, { path: [], parents: [] }, dropped);
      const writeError = dropped.length > 0 && rule(dropped);
      const query = Reflect.apply(original, this, values);
      return writeError ? readOnly(query, writeError) : query;
    };
  }
}

/**
 * Reports each object that is assigned `member` and does not have or inherit it yet.
 * @param {string} member
 * @param {(object: object) => void} found
 */
function onAssignment(member, found) {
  Object.defineProperty(Object.prototype, member, {
    configurable: true,
    get: () => undefined,
    set(value) {
      if (Object(this) !== this) return;
      Reflect.defineProperty(this, member, { value, writable: true, enumerable: true, configurable: true });
      found(this);
    },
  });
}

/** @param {Rule} rule Gets the conditions of this thread that have undefined values. */
function applyRule(rule) {
  // A guarded class has the member itself, so its later objects do not come here.
  for (const [member, methods] of Object.entries(METHODS)) onAssignment(member, (instance) => guardClass(instance, member, methods, rule));
}

module.exports = { applyRule };
