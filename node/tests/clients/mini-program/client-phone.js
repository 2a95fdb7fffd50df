'use strict';
// Runs the built client in a context that has only what a phone has.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const test = require('node:test');
const vm = require('node:vm');
const { retry } = require('../../lib/wait');
const { createWx } = require('./wx');

const DIST = path.join(__dirname, '../../../../client/js/dist');

/** @type {(() => unknown)[]} */
const cleanups = [];
test.after(() => Promise.all(cleanups.map((cleanup) => cleanup())));

/**
 * Evaluates a file of dist/ as a CommonJS module.
 * @param {string} file
 * @param {vm.Context} context
 * @returns {any}
 */
function load(file, context) {
  const module = { exports: {} };
  vm.compileFunction(fs.readFileSync(path.join(DIST, file), 'utf8'), ['module', 'exports'], { parsingContext: context })(module, module.exports);
  return module.exports;
}

/**
 * A phone on which the client is loaded but not installed.
 * @param {{wx?: any, storage?: Map<string, string>, speed?: number}} [options] `speed` makes `setTimeout` that much faster.
 */
function createPhone({ storage, wx = createWx({ storage }), speed = 1 } = {}) {
  /** @type {{warnings: string[], thrown: any[]}} What the client has logged, and what would reach `App.onError`. */
  const log = { warnings: [], thrown: [] };
  /** @type {Set<NodeJS.Timeout>} */
  const timers = new Set();
  let closed = false;
  const timer = (/** @type {Function} */ start, /** @type {number} */ factor) => (/** @type {Function} */ callback, /** @type {number} */ ms) => {
    if (closed) return 0;
    const handle = start(() => {
      try {
        callback();
      } catch (error) {
        log.thrown.push(error);
      }
    }, ms / factor);
    timers.add(handle);
    return Number(handle);
  };
  const record = (/** @type {unknown} */ message) => log.warnings.push(String(message));
  const register = (/** @type {unknown} */ definition) => definition;
  /** @type {Record<string, any>} */
  const globals = {
    wx,
    Page: register,
    Component: register,
    console: { warn: record, error: record },
    setTimeout: timer(setTimeout, speed),
    setInterval: timer(setInterval, 1),
    clearTimeout,
    clearInterval,
  };
  vm.createContext(globals, { codeGeneration: { strings: false, wasm: false } });
  cleanups.push(() => {
    closed = true;
    timers.forEach(clearTimeout);
    wx.phone.close();
  });
  /** Moves the phone's clock forward. */
  const advance = (/** @type {number} */ ms) => vm.runInContext(`{ const now = Date.now; Date.now = () => now() + ${ms}; }`, globals);
  return { wx, globals, advance, ...log, client: load('wx-cloud.js', globals) };
}

/** Strict deep equality for values from the phone's realm. */
const same = (/** @type {unknown} */ actual, /** @type {unknown} */ expected) => assert.deepEqual(structuredClone(actual), expected);

/**
 * Asserts that a call fails in the native way, and returns the error.
 * @param {Promise<unknown>} call
 * @param {number} errCode
 * @param {RegExp} [errMsg]
 */
async function fails(call, errCode, errMsg = /:fail /) {
  const error = await call.then((result) => assert.fail(`the call succeeded with ${JSON.stringify(result)}`), (reason) => reason);
  assert.equal(error.errCode, errCode, error.errMsg);
  assert.match(error.errMsg, errMsg);
  return error;
}

/**
 * Starts a watch and records what it reports.
 * @param {any} query
 */
function watching(query) {
  /** @type {{snapshots: any[], errors: any[]}} */
  const { snapshots, errors } = { snapshots: [], errors: [] };
  const listener = query.watch({
    onChange: (/** @type {unknown} */ snapshot) => snapshots.push(structuredClone(snapshot)),
    onError: (/** @type {unknown} */ error) => errors.push(error),
  });
  /** Waits until the latest snapshot has the documents with these ids, in this order. */
  const shows = async (/** @type {unknown[]} */ ...ids) => {
    await retry(() => (errors.length > 0 ? undefined : assert.deepEqual(snapshots.at(-1)?.docs.map((/** @type {any} */ doc) => doc._id), ids)));
    assert.deepEqual(errors.map((error) => error.errMsg), []);
  };
  return { snapshots, errors, shows, close: () => listener.close() };
}

module.exports = { DIST, cleanups, createPhone, fails, load, same, watching };
