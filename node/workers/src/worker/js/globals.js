'use strict';
/*
 * Gives each instance of a shared worker its own globals, and its own additions to built-in objects such as `Date.prototype.Format`.
 * All instances use one realm, so `instanceof` and these additions also work on what the SDK returns.
 *
 * A new global, declared or not, reaches a proxy in the prototype chain of the global object. A member of a built-in object becomes
 * an accessor that looks up the running instance: beforehand if the function's source assigns it, or else after the load that did.
 */
const http = require('node:http');
const https = require('node:https');
const vm = require('node:vm');

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const calls = load('./calls');
const frames = load('./frames');

/** @typedef {import('./instances').Instance} Instance */

/** The globals whose members, and whose prototypes' members, are watched. */
const BUILTINS = [
  'Array', 'BigInt', 'Boolean', 'Buffer', 'Date', 'Error', 'Function', 'JSON', 'Map', 'Math', 'Number', 'Object', 'Promise', 'Reflect',
  'RegExp', 'Set', 'String', 'Symbol', 'console', 'process',
];
/** Globals of Node.js that are used too often to become accessors without need. */
const FREQUENT = /^(Buffer|global|process|queueMicrotask|(set|clear)(Timeout|Interval|Immediate))$/;
/** Members that Node.js changes, that packages change for a moment, or that the first copy of Bluebird defines for all its copies. */
const VOLATILE = new Set([
  '_eventsCount', '_events', '_exiting', 'domain', 'prepareStackTrace', 'stackTraceLimit', 'title', 'debugPort', '__BluebirdErrorTypes__',
]);

/** Stands for a name that is computed. */
const ANY_NAME = '*';

const { defineProperty, getOwnPropertyDescriptor, ownKeys } = Reflect;
/** @type {Map<any, {name: string, members: Map<PropertyKey, PropertyDescriptor>, isFixed: boolean}>} */
const watched = new Map();
/** @type {WeakSet<object>} The getters that `separate` has made. */
const getters = new WeakSet();
/** @type {Set<string>} Such as `Date.prototype.getTime`. */
const standardMembers = new Set();
/** @type {Record<string, any>} */
const builtins = {};

/** @param {PropertyDescriptor | undefined} descriptor */
const isSeparated = (descriptor) => descriptor?.get !== undefined && getters.has(descriptor.get);

/** @param {any} owner @param {PropertyKey} name */
const canSeparate = (owner, name) =>
  typeof name === 'string' && name !== 'constructor' && name !== 'then' && owner !== Object.prototype && !watched.get(owner)?.isFixed;

/**
 * Makes a member hold a value for each instance, and its present value for those that have assigned none.
 * @param {any} owner
 * @param {string} name
 * @returns {boolean} Whether that is possible.
 */
function separate(owner, name) {
  const original = getOwnPropertyDescriptor(owner, name);
  if (isSeparated(original) || VOLATILE.has(name)) return true;
  if (!canSeparate(owner, name) || original?.configurable === false) return false;
  let lazy = original?.get;
  let common = lazy ? undefined : owner[name];
  /** @type {PropertyDescriptor & {get(): unknown}} */
  const accessor = {
    configurable: true,
    enumerable: original?.enumerable ?? false,
    get() {
      const values = calls.instance()?.values;
      if (values?.has(accessor)) return values.get(accessor);
      if (lazy === undefined) return common;
      // The lazy getters of Node.js replace themselves.
      [common, lazy] = [calls.within(undefined, () => lazy?.call(owner)), undefined];
      defineProperty(owner, name, accessor);
      return common;
    },
    set(value) {
      if (this !== owner && owner !== globalThis) defineProperty(Object(this), name, { value, writable: true, enumerable: true, configurable: true });
      else if (calls.instance()) calls.instance().values.set(accessor, value);
      else [common, lazy] = [value, undefined];
    },
  };
  getters.add(accessor.get);
  watched.get(owner)?.members.set(name, accessor);
  return defineProperty(owner, name, accessor);
}

/**
 * Prepares for an assignment in a function's source, such as `Date.prototype.Format = `.
 * @param {string} builtin One of `BUILTINS`, or `global`.
 * @param {boolean} isOfPrototype
 * @param {string} name
 * @returns {boolean} Whether each instance can have its own value.
 */
function expectAssignment(builtin, isOfPrototype, name) {
  if (!(builtin in builtins)) return !Object.hasOwn(globalThis, name) || separate(globalThis, name);
  const owner = isOfPrototype ? builtins[builtin].prototype : builtins[builtin];
  return owner === undefined || (owner === process && (name === 'env' || name === 'exitCode')) || separate(owner, name);
}

/** @param {any} owner */
const namesOf = (owner) => ownKeys(owner).filter((name) => (typeof name === 'string' ? !VOLATILE.has(name) : owner !== globalThis && owner !== process));

/** Takes the present state of the built-in objects as the one that all instances expect. */
function record() {
  for (const [owner, { members }] of watched) {
    members.clear();
    for (const name of namesOf(owner)) members.set(name, getOwnPropertyDescriptor(owner, name) ?? {});
  }
}

/** @returns {Array<{owner: any, name: PropertyKey, before?: PropertyDescriptor, now?: PropertyDescriptor}>} */
function changes() {
  const found = [];
  for (const [owner, { members }] of watched) {
    let kept = 0;
    for (const name of namesOf(owner)) {
      const [before, now] = [members.get(name), getOwnPropertyDescriptor(owner, name)];
      if (before !== undefined) kept += 1;
      // A lazy getter of Node.js that has replaced itself is no change.
      if (before?.get !== undefined && !isSeparated(before) && now?.get === undefined) members.set(name, now ?? {});
      else if (before === undefined || !Object.is(before.value, now?.value) || before.get !== now?.get) found.push({ owner, name, before, now });
    }
    if (kept === members.size) continue;
    for (const [name, before] of members) if (!Object.hasOwn(owner, name)) found.push({ owner, name, before });
  }
  return found;
}

/**
 * Makes what a load has changed in the built-in objects the instance's own, or undoes it and excludes the function.
 * @param {Instance} instance The running one.
 */
function adopt(instance) {
  for (const { owner, name, before, now } of changes()) {
    const isUndone = before === undefined ? Reflect.deleteProperty(owner, name) : defineProperty(owner, name, before);
    if (isUndone && now !== undefined && 'value' in now && typeof name === 'string' && separate(owner, name)) {
      owner[name] = now.value;
      continue;
    }
    instance.needsOwnProcess(`it changes ${watched.get(owner)?.name}.${String(name)}`);
    if (isUndone) continue;
    watched.get(owner)?.members.set(name, now ?? {});
    frames.send(frames.SPOILED, 0, '');
  }
}

/** What code has put into the built-in objects for all instances since the last look. @returns {unknown[]} */
function changedValues() {
  const found = changes();
  if (found.length > 0) record();
  return found.map(({ now }) => now?.get ?? now?.value);
}

/** `delete` never reaches the proxy, so a global that the source deletes needs a process. @param {PropertyKey} name @param {unknown} value */
function setNewGlobal(name, value) {
  /** @type {Instance | undefined} */
  const instance = calls.instance();
  if (instance === undefined) return defineProperty(globalThis, name, { value, writable: true, enumerable: true, configurable: true });
  const { deleted } = instance.version.code;
  if (typeof name === 'string' && (deleted.has(name) || deleted.has(ANY_NAME))) instance.needsOwnProcess(`it deletes the global ${name}`);
  instance.globals.set(name, value);
  return true;
}

/** Puts the instance's globals between the global object and its prototype. */
function interceptNewGlobals() {
  /** @type {() => Map<PropertyKey, unknown> | undefined} */
  const own = () => calls.instance()?.globals;
  Object.setPrototypeOf(globalThis, new Proxy(Object.getPrototypeOf(globalThis), {
    has: (inherited, name) => own()?.has(name) || name in inherited,
    get: (inherited, name, receiver) => (own()?.has(name) ? own()?.get(name) : Reflect.get(inherited, name, receiver)),
    set: (_, name, value) => setNewGlobal(name, value),
  }));
}

function start() {
  /** @type {(owner: any, name: string, isFixed?: boolean) => unknown} */
  const watch = (owner, name, isFixed = false) => owner && watched.set(owner, { name, members: new Map(), isFixed });
  watch(globalThis, 'global');
  for (const name of BUILTINS) {
    builtins[name] = Reflect.get(globalThis, name);
    watch(builtins[name], name);
    watch(builtins[name].prototype, `${name}.prototype`);
  }
  for (const [name, { globalAgent }] of Object.entries({ http, https })) watch(Reflect.get(globalAgent, 'options'), `${name}.globalAgent.options`, true);
  const standard = new Set(vm.runInNewContext('Object.getOwnPropertyNames(globalThis)'));
  for (const name of Object.getOwnPropertyNames(globalThis)) if (!standard.has(name) && !FREQUENT.test(name)) separate(globalThis, name);
  interceptNewGlobals();
  record();
  for (const { name, members } of watched.values()) for (const member of members.keys()) standardMembers.add(`${name}.${String(member)}`);
}

module.exports = { ANY_NAME, BUILTINS, adopt, changedValues, expectAssignment, record, separate, standardMembers, start };
