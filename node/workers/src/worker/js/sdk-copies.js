'use strict';
/*
 * One copy of each SDK version for all instances of a shared worker, from the first package that brings it. Only an SDK's top
 * module, which holds the settings of `init`, is evaluated for each instance. The little state below it is kept by instance here.
 *
 * A release that is built on js-sdk is not shared, because that keeps its settings, addresses and sessions in module variables.
 */
const { readFileSync } = require('node:fs');
const path = require('node:path');
const globals = require('./globals');
const { includes, startsWith } = require('./intrinsics');

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const Module = load('node:module');
const calls = load('./calls');

const NAMES = ['wx-server-sdk', '@cloudbase/node-sdk', 'tcb-admin-node'];
const MODULES = `${path.sep}node_modules${path.sep}`;

/** @type {Map<string, string>} The folder that serves a release, by its name and version and those of its node-sdk. */
const folders = new Map();
/** @type {Map<string, string>} The top module in each of these folders. */
const tops = new Map();
/** @type {Map<string, unknown>} */
const loaded = new Map();

/** The folder of the package that a file belongs to. @param {string} file */
function packageFolder(file) {
  const start = file.lastIndexOf(MODULES);
  if (start < 0) return '';
  const parts = file.slice(start + MODULES.length).split(path.sep);
  return file.slice(0, start + MODULES.length) + parts.slice(0, startsWith(parts[0], '@') ? 2 : 1).join(path.sep);
}

/** @param {string} folder @returns {{name?: string, version?: string, dependencies?: Record<string, string>}} */
function manifestOf(folder) {
  try {
    return JSON.parse(readFileSync(path.join(folder, 'package.json'), 'utf8'));
  } catch {
    return {};
  }
}

/**
 * The file to load in place of `file`: the same file in the worker's copy, if it is part of an SDK.
 * @param {string} request
 * @param {string} file
 */
function choose(request, file) {
  const own = /sdk|tcb/.test(request) ? packageFolder(file) : '';
  const { name = '', version, dependencies = {} } = own === '' ? {} : manifestOf(own);
  if (!includes(NAMES, name) || '@cloudbase/js-sdk' in dependencies) return file;
  const { resolve } = Module.createRequire(path.join(own, 'package.json'));
  const below = NAMES.filter((other) => other in dependencies).map((other) => manifestOf(packageFolder(resolve(other))).version);
  const release = [name, version, ...below].join(' ');
  if (!folders.has(release)) {
    folders.set(release, own);
    tops.set(own, resolve('./'));
  }
  return folders.get(release) + file.slice(own.length);
}

/** @param {string} file @returns {'top' | 'lower' | undefined} */
function partOf(file) {
  const top = tops.get(packageFolder(file));
  return top === undefined ? undefined : (top === file ? 'top' : 'lower');
}

/** Has Node.js load a module for all instances. @param {string} file */
function loadShared(file) {
  if (!loaded.has(file)) {
    if (calls.instance()) globals.adopt(calls.instance());
    try {
      loaded.set(file, calls.within(undefined, () => load(file)));
    } finally {
      globals.record();
    }
  }
  return loaded.get(file);
}

/** Moves the module variables of a loaded SDK module into the instances. @param {string} file @param {any} members */
function separateState(file, members) {
  if (!includes(file, `${MODULES}@cloudbase${path.sep}`) || typeof members !== 'object' || members === null) return;
  if (typeof members.Db === 'function') globals.separate(members.Db, 'reqClass');
  if (typeof members.CloudBase === 'function') globals.separate(members.CloudBase, 'scfContext');
  const { setThrowOnCode, processReturn } = members;
  if (typeof setThrowOnCode !== 'function' || typeof processReturn !== 'function') return;
  const state = { throwOnCode: true };
  globals.separate(state, 'throwOnCode');
  members.setThrowOnCode = (/** @type {boolean} */ value) => void (state.throwOnCode = value);
  members.processReturn = (/** @type {unknown} */ result) => (state.throwOnCode ? processReturn(result) : result);
}

function start() {
  for (const [file, module] of Object.entries(require.cache)) separateState(file, module?.exports);
  const original = Module.prototype.load;
  /** @type {(this: NodeJS.Module, file: string) => void} */
  Module.prototype.load = function loadSeparated(file) {
    original.call(this, file);
    separateState(file, this.exports);
  };
}

module.exports = { choose, loadShared, partOf, start };
