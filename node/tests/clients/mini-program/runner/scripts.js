// Finds and runs the scripts of a Mini Program. Each loader has its own globals and module cache.
//
// Scripts run in this process's realm, because the simulator recognizes types such as `Array` by identity. This is not
// a sandbox.
'use strict';

const { readFileSync, statSync } = require('node:fs');
const path = require('node:path');
const vm = require('node:vm');
const { packages } = require('./simulator');

/** Globals of Node.js and jsdom that a phone lacks. Libraries test for them to choose an implementation. */
const ABSENT = ['Buffer', 'Blob', 'FormData', 'TextDecoder', 'TextEncoder', 'URL', 'URLSearchParams', 'WebSocket', 'crypto',
  'document', 'fetch', 'navigator', 'performance', 'process', 'setImmediate', 'window'];
const MODULE_SYNTAX = /(^|[;}])\s*(import\s*[\w{*'"]|export\s*(\{|\*|default|const|let|var|function|class|async))/m;

/** @param {string} file */
function isFile(file) {
  try {
    return statSync(file).isFile();
  } catch {
    return false;
  }
}

/**
 * @param {string} file
 * @returns {Record<string, any>} An empty object if the file is missing or empty.
 */
function readJson(file) {
  return isFile(file) ? JSON.parse(readFileSync(file, 'utf8').trim() || '{}') : {};
}

/**
 * Lists where an npm package's file may be: built by WeChat DevTools, or only installed.
 * @param {string} folder
 * @param {string} request
 * @returns {string[]}
 */
function packagePaths(folder, request) {
  const [, name = request, inner = ''] = request.match(/^((?:@[^/]+\/)?[^/]+)\/?(.*)$/) ?? [];
  const installed = path.join(folder, 'node_modules', name);
  const { miniprogram = 'miniprogram_dist', main = 'index' } = readJson(path.join(installed, 'package.json'));
  const here = [path.join(folder, 'miniprogram_npm', request), path.join(installed, miniprogram, inner), path.join(installed, inner || main)];
  const parent = path.dirname(folder);
  return parent === folder ? here : [...here, ...packagePaths(parent, request)];
}

/**
 * Resolves a module or component path as WeChat does.
 * @param {string} root The folder of app.json.
 * @param {string} from The file that contains the reference.
 * @param {string} request
 * @param {string[]} endings
 */
function resolve(root, from, request, endings) {
  const folder = path.dirname(from);
  const bases = [path.join(request.startsWith('/') ? root : folder, request)];
  if (!/^[./]/.test(request)) bases.push(...packagePaths(folder, request), path.join(root, request));
  return bases.flatMap((base) => [base, path.join(base, 'index')]).flatMap((base) => endings.map((ending) => base + ending)).find(isFile);
}

/**
 * @param {string} root The folder of app.json.
 * @param {Record<string, unknown>} globals
 * @returns {(request: string, from?: string) => any} The app's `require`.
 */
function createLoader(root, globals) {
  const scope = Object.create(globalThis);
  const names = { ...Object.fromEntries(ABSENT.map((name) => [name, undefined])), ...globals, global: scope, globalThis: scope };
  Object.defineProperties(scope, Object.getOwnPropertyDescriptors(names));
  /** @type {Map<string, { exports: any }>} */
  const modules = new Map();

  /** @type {(request: string, from?: string) => any} */
  const load = (request, from = path.join(root, 'app.js')) => {
    const file = resolve(root, from, request, ['.js', '.ts', '']);
    if (!file) throw new Error(`module '${request}' is not defined; it is required by ${path.relative(root, from)}`);
    const cached = modules.get(file);
    if (cached) return cached.exports;
    const module = { exports: {} };
    modules.set(file, module);
    let code = readFileSync(file, 'utf8');
    if (file.endsWith('.ts') || MODULE_SYNTAX.test(code)) {
      const transforms = file.endsWith('.ts') ? ['typescript', 'imports'] : ['imports'];
      code = packages('sucrase').transform(code, { transforms, filePath: file }).code;
    }
    const run = vm.compileFunction(code, ['require', 'module', 'exports'], { filename: file, contextExtensions: [scope] });
    run.call(module.exports, (/** @type {string} */ name) => load(name, file), module, module.exports);
    return module.exports;
  };
  return load;
}

module.exports = { createLoader, isFile, readJson, resolve };
