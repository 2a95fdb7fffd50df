'use strict';
/*
 * Adds the function's own line to the errors of `wx-server-sdk`. That SDK rejects its promises by hand, so V8 cannot follow them to
 * the code that waits, and a stack has only the SDK's frames. The frames are read after a failure, from the chain of `await`s,
 * because reading them at every call would slow down those that succeed.
 */
const Module = require('node:module');
const { endsWith, replaceAll } = require('./intrinsics');

const TOP_MODULE = '/wx-server-sdk/index.js';
const FUNCTIONS = ['callFunction', 'uploadFile', 'downloadFile', 'getTempFileURL', 'deleteFile'];
const DATABASE_METHODS = ['add', 'get', 'set', 'update', 'remove', 'count', 'end'];

// The function may replace them.
const { apply, getPrototypeOf } = Reflect;
const { captureStackTrace } = Error;
const { hasOwn } = Object;
const OwnPromise = Promise;

/** @param {Promise<unknown>} promise */
async function withCallSite(promise) {
  try {
    return await promise;
  } catch (/** @type {any} */ error) {
    const site = { stack: '' };
    captureStackTrace(site);
    const frames = String(site.stack).split('\n').slice(2);
    if (frames.length > 0 && typeof error?.stack === 'string') Reflect.set(error, 'stack', [error.stack, ...frames].join('\n'));
    throw error;
  }
}

/** @param {any} owner @param {string[]} names */
function wrap(owner, names) {
  for (const name of names.filter((one) => hasOwn(owner, one))) {
    const original = owner[name];
    owner[name] = function located(/** @type {unknown[]} */ ...values) {
      const result = apply(original, this, values);
      return result instanceof OwnPromise ? withCallSite(result) : result;
    };
  }
}

/** The SDK exports no classes, so they are found through objects of them. @param {any} database */
function wrapDatabase(database) {
  const collection = database.collection('any');
  for (const object of [collection, getPrototypeOf(collection), collection.doc('any'), collection.aggregate()]) {
    wrap(getPrototypeOf(object), DATABASE_METHODS);
  }
}

/** Takes a module that has just been evaluated, and ignores all but the SDK. @param {string} file @param {any} cloud Its exports. */
function adapt(file, cloud) {
  if (!endsWith(replaceAll(file, '\\', '/'), TOP_MODULE) || typeof cloud?.database !== 'function') return;
  wrap(cloud, FUNCTIONS);
  const original = cloud.database;
  let isWrapped = false;
  cloud.database = function database(/** @type {unknown[]} */ ...values) {
    const made = apply(original, this, values);
    try {
      if (!isWrapped) wrapDatabase(made);
    } catch {
      // A release with another structure keeps its stacks.
    }
    isWrapped = true;
    return made;
  };
}

/** Watches the modules that Node.js loads from now on. */
function start() {
  const prototype = /** @type {{load(this: NodeJS.Module, file: string): void}} */ (/** @type {unknown} */ (Module.prototype));
  const original = prototype.load;
  prototype.load = function loadWithCallSites(file) {
    original.call(this, file);
    adapt(file, this.exports);
  };
}

module.exports = { adapt, start };
