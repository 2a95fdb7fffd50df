'use strict';
// Runs the built client in a context that has only what a phone has, against an environment of its own.

const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const test = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const vm = require('node:vm');
const { createWx } = require('./wx');

const DIST = path.join(__dirname, '../../../client/js/dist');
const PATIENCE_MS = 60000;

const devFile = process.env.YUNBASE_DEV_JSON;
if (!devFile) throw new Error('set YUNBASE_DEV_JSON to the dev.json of a running cluster');
/** @type {string[]} */
const urls = JSON.parse(fs.readFileSync(devFile, 'utf8')).http;
const devFolder = path.dirname(path.resolve(devFile));

let names = 0;
const newName = () => `c${Date.now().toString(36)}${process.pid.toString(36)}-${++names}`;
const env = newName();

/** @type {(() => unknown)[]} */
const cleanups = [];
test.after(() => Promise.all(cleanups.map((cleanup) => cleanup())));

/**
 * Runs the command line in this file's environment, and returns the JSON values that it prints.
 * @param {string[]} words
 * @returns {Promise<any[]>}
 */
async function cli(...words) {
  const options = { env: { ...process.env, YUNBASE_ENV: env } };
  const { stdout } = await promisify(execFile)(process.env.YUNBASE_BIN || 'yunbase', [...words, '--target', devFolder, '-o', 'jsonl'], options);
  return stdout.split('\n').filter(Boolean).map((line) => JSON.parse(line));
}

/**
 * Repeats `check` until it neither throws nor returns a falsy value other than `undefined`.
 * @param {() => unknown} check
 */
async function until(check) {
  for (const deadline = Date.now() + PATIENCE_MS; ; await sleep(20)) {
    try {
      const result = await check();
      return assert.ok(result === undefined || result, `timed out waiting for ${check}`);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/** Creates an environment, and waits until every node knows it. */
async function createEnv(name = env) {
  await cli('env', 'create', name);
  await knownEverywhere(name);
}

/** @param {string} name An environment or an alias. */
async function knownEverywhere(name) {
  const body = JSON.stringify({ action: 'auth.isUsernameRegistered', env: name, username: 'nobody' });
  for (const url of urls) {
    await until(async () => assert.doesNotMatch(await (await fetch(`${url}/web`, { method: 'POST', body })).text(), /"code"/));
  }
}

/** Creates a collection and returns its name. New collections are private. */
async function createCollection(inEnv = env) {
  const name = newName();
  await cli('db', 'collection', 'create', name, '--env', inEnv);
  return name;
}

/** @param {Record<string, string>} sources The expression of each function's handler, by name. */
async function deploy(sources, config = {}) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-client-'));
  cleanups.push(() => fs.rmSync(folder, { recursive: true }));
  for (const [name, source] of Object.entries(sources)) {
    fs.mkdirSync(path.join(folder, name));
    fs.writeFileSync(path.join(folder, name, 'index.js'), `exports.main = ${source};`);
    fs.writeFileSync(path.join(folder, name, 'config.json'), JSON.stringify(config));
  }
  await cli('deploy', folder);
}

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

let turn = 0;

/**
 * Starts an app as a new user, on the next node in turn.
 * @param {Parameters<typeof createPhone>[0] & {install?: object, init?: object}} [options]
 */
function launch({ install, init = { env }, ...options } = {}) {
  const phone = createPhone(options);
  phone.client.install({ url: urls[turn++ % urls.length], ...install });
  phone.wx.cloud.init(init);
  const db = phone.wx.cloud.database();
  return { ...phone, cloud: phone.wx.cloud, db, _: db.command };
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
    await until(() => (errors.length > 0 ? true : assert.deepEqual(snapshots.at(-1)?.docs.map((/** @type {any} */ doc) => doc._id), ids)));
    assert.deepEqual(errors.map((error) => error.errMsg), []);
  };
  return { snapshots, errors, shows, close: () => listener.close() };
}

module.exports = {
  DIST, cleanups, cli, createCollection, createEnv, createPhone, deploy, env, fails, knownEverywhere, launch, load, newName, same,
  until, urls, watching,
};
