'use strict';
/*
 * Gives each instance of a shared worker its own working directory and `/tmp`, and shows it its package at the usual path. The
 * functions of `fs` translate their paths by the running instance. A translated path is not translated again.
 */
const { ChildProcess } = require('node:child_process');
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const os = require('node:os');
const path = require('node:path');
const { fileURLToPath } = require('node:url');
const { promisify } = require('node:util');
const { endsWith, includes, startsWith } = require('./intrinsics');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/** @typedef {import('./instances').Instance} Instance */
/** @typedef {import('./instances').Definition} Definition */

/** The functions of `fs` whose first argument is a path. Streams open their files through `open`. */
const ONE_PATH = [
  'access', 'appendFile', 'chmod', 'chown', 'exists', 'lchown', 'lstat', 'lutimes', 'mkdir', 'mkdtemp', 'mkdtempDisposable', 'mkstemp',
  'open', 'openAsBlob', 'opendir', 'readFile', 'readdir', 'readlink', 'realpath', 'rm', 'rmdir', 'stat', 'statfs', 'truncate', 'unlink',
  'unwatchFile', 'utimes', 'watch', 'watchFile', 'writeFile',
];
const TWO_PATHS = ['copyFile', 'cp', 'link', 'rename', 'symlink'];

const { mkdirSync, rm } = fs;
/** The worker's folder for temporary files; empty if that is the machine's, which processes share too. */
let tmp = '';
let instancesTmp = '';
let lastNumber = 0;

/** @type {(file: string, folder: string) => boolean} */
const isIn = (file, folder) => startsWith(file, folder) && (file.length === folder.length || file[folder.length] === path.sep);

/** @type {(version: Definition, file: string) => string} The path by which a function knows a file of its package. */
const shown = ({ folder, shownFolder }, file) => (isIn(file, folder) ? shownFolder + file.slice(folder.length) : file);

/** @type {(version: Definition, file: string) => string} The reverse. */
const inPackage = ({ folder, shownFolder }, file) => (isIn(file, shownFolder) ? folder + file.slice(shownFolder.length) : file);

/** @type {(version: Definition, file: string) => boolean} */
const isTemporary = (version, file) => tmp !== '' && isIn(file, tmp) && !isIn(file, version.folder);

/** @param {Instance} instance @param {string} given */
function real(instance, given) {
  // The end of a path can matter, as in `mkdtemp('/tmp/')`.
  const file = path.resolve(instance.cwd, given) + (endsWith(given, path.sep) && given !== path.sep ? path.sep : '');
  if (!isTemporary(instance.version, file) || isIn(file, instancesTmp)) return inPackage(instance.version, file);
  if (instance.tmp === undefined) {
    instance.tmp = path.join(instancesTmp, String(++lastNumber));
    mkdirSync(instance.tmp, { recursive: true });
  }
  return instance.tmp + file.slice(tmp.length);
}

/** @param {Instance} instance @param {unknown} value */
function translate(instance, value) {
  if (value instanceof URL && value.protocol === 'file:') return real(instance, fileURLToPath(value));
  return (typeof value === 'string' || Buffer.isBuffer(value)) && value.length > 0 ? real(instance, value.toString()) : value;
}

/** @param {any} original @param {string} name @returns {any} */
function translating(original, name) {
  const count = includes(TWO_PATHS, name) ? 2 : 1;
  /** @type {(this: unknown, ...values: unknown[]) => unknown} */
  const translated = function translated(...values) {
    const instance = calls.instance();
    // A relative target of a link is relative to the link.
    const first = name === 'symlink' && !path.isAbsolute(String(values[0])) ? 1 : 0;
    for (let at = first; instance && at < count && at < values.length; at++) values[at] = translate(instance, values[at]);
    return Reflect.apply(original, this, values);
  };
  for (const member of ['native', promisify.custom]) {
    const variant = original[member];
    if (variant) Object.assign(translated, { [member]: variant === original ? translated : translating(variant, name) });
  }
  // Among the others is the symbol by which `promisify` names results.
  return Object.setPrototypeOf(translated, original);
}

/** A package that is first loaded during a call can start a process before the function is moved to its own. */
function translateChildProcesses() {
  const prototype = /** @type {{spawn(options: {cwd?: string, args?: string[], file: string}): unknown}} */ (/** @type {unknown} */ (ChildProcess.prototype));
  const { spawn } = prototype;
  prototype.spawn = function spawnTranslated(options) {
    const instance = calls.instance();
    if (!instance) return spawn.call(this, options);
    /** @param {string} text */
    const inText = (text) => text.replace(/(?<=^|[\s='":])\/(tmp|var\/user)(?![\w.-])(\/\.instances)?/g, (found) => real(instance, found));
    return spawn.call(this, { ...options, cwd: real(instance, options.cwd ?? '.'), file: inText(options.file), args: options.args?.map(inText) });
  };
}

/** @param {boolean} hasOwnTmp */
function start(hasOwnTmp) {
  tmp = hasOwnTmp ? os.tmpdir() : '';
  instancesTmp = path.join(os.tmpdir(), '.instances');
  for (const name of [...ONE_PATH, ...TWO_PATHS]) {
    for (const [owner, member] of /** @type {Array<[any, string]>} */ ([[fs, name], [fs, `${name}Sync`], [fs.promises, name]])) {
      if (typeof owner[member] === 'function') owner[member] = translating(owner[member], name);
    }
  }
  const { cwd } = process;
  process.cwd = () => calls.instance()?.cwd ?? cwd();
  process.chdir = (folder) => {
    fs.opendirSync(folder).closeSync();
    if (calls.instance()) calls.instance().cwd = path.resolve(folder);
  };
  translateChildProcesses();
  syncBuiltinESMExports();
}

/** Deletes an instance's temporary files. @param {Instance} instance */
function release(instance) {
  const folder = instance.tmp;
  if (folder !== undefined) calls.within(undefined, () => rm(folder, { recursive: true, force: true }, () => {}));
}

module.exports = { inPackage, isTemporary, real, release, shown, start };
