'use strict';
/*
 * The CommonJS loader of a shared worker's instances. A file is resolved and compiled once, and evaluated once for each instance.
 * The lower layers of the SDK are loaded by Node.js, once for the process. So are native modules and ES modules, whose variables
 * instances would share; a function that has one gets its own processes.
 */
const { createHash } = require('node:crypto');
const { readFileSync } = require('node:fs');
const path = require('node:path');
const vm = require('node:vm');
const callSites = require('./call-sites');
const globals = require('./globals');
const { endsWith, find, includes } = require('./intrinsics');
const paths = require('./paths');
const removedApis = require('./removed-apis');
const sdkCopies = require('./sdk-copies');
const sources = require('./sources');
const turns = require('./turns');
const typescript = require('./typescript');

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const Module = load('node:module');
const calls = load('./calls');
const { locate } = load('./load');

/** @typedef {import('./instances').Instance} Instance */

/**
 * @typedef {object} Unit A file, ready to be evaluated.
 * @property {string} file
 * @property {string} shownFile The path by which the function knows it.
 * @property {Function} [run] Unset if Node.js loads the file.
 * @property {import('./stacks').Script} [script] Set for TypeScript, whose stack traces need it.
 * @property {string} [problem] Set if it is an ES module or loads one.
 * @property {boolean} [isSdk] The top module of an SDK, whose other modules are shared.
 * @property {any} [parent] What Node.js resolves the file's requests from.
 * @property {Map<string, string | Error>} resolved
 */

/**
 * @typedef {object} Code What the instances of one version share.
 * @property {string} [entry]
 * @property {Map<string, Unit>} units
 * @property {Set<string>} deleted The globals that these files may delete.
 */

const PARAMETERS = ['exports', 'require', 'module', '__filename', '__dirname'];
/**
 * Without `module-sync`, by which a package offers an ES module to `require`. Its CommonJS build lets the function share a worker.
 * Most functions have such a package, through `get-intrinsic`.
 */
const COMMONJS_EXPORTS = { conditions: new Set(['node', 'node-addons', 'require']) };
/** Common packages that always load `child_process` but rarely use it. `urllib` and `tenpay` bring `address`. */
const RARELY_SPAWNING = /[\\/]node_modules[\\/](address|nodemailer)[\\/](?!(.*[\\/])?node_modules[\\/])/;

/** @type {Map<string, WeakRef<Function>>} By path and digest, so that equal files of different functions are compiled once. */
const compiled = new Map();
const collected = new FinalizationRegistry((/** @type {string} */ key) => compiled.get(key)?.deref() ?? compiled.delete(key));
/** @type {Map<string, PropertyDescriptorMap>} */
const builtinMembers = new Map();

/** @type {Map<string, Instance>} By package: the instance that has last used one of its ES modules. */
const esModuleUsers = new Map();

/** @returns {Code} */
const newCode = () => ({ entry: undefined, units: new Map(), deleted: new Set() });

/** Whether a loaded file contains one of these texts. @param {Code} code @param {string[]} texts */
const defines = ({ units }, texts) => [...units.values()].some(({ run }) => texts.some((text) => includes(String(run), text)));

/** @param {Unit} unit @param {string} source */
function compile({ file, shownFile }, source) {
  const key = `${shownFile} ${createHash('sha1').update(source).digest('base64')}`;
  let run = compiled.get(key)?.deref();
  if (run !== undefined) return run;
  if (endsWith(file, '.json')) {
    run = (/** @type {unknown[]} */ ...values) => Object.assign(/** @type {object} */ (values[2]), { exports: JSON.parse(source) });
  } else {
    run = vm.compileFunction(source, PARAMETERS, { filename: shownFile });
  }
  compiled.set(key, new WeakRef(run));
  collected.register(run, key);
  return run;
}

/** @param {Instance} instance @param {string} file @returns {Unit} */
function prepare(instance, file) {
  const { version } = instance;
  const sdkPart = sdkCopies.partOf(file);
  /** @type {Unit} */
  const unit = { file, shownFile: sdkPart ? file : paths.shown(version, file), isSdk: sdkPart === 'top', resolved: new Map() };
  if (endsWith(file, '.node')) instance.needsOwnProcess(`it loads the native module ${path.basename(file)}`);
  if (sdkPart === 'lower' || endsWith(file, '.node')) return unit;
  if (typescript.isTypeScript(file)) unit.script = typescript.compile(version.folder, file);
  const source = unit.script?.code ?? readFileSync(file, 'utf8').replace(/^\uFEFF/, '');
  if (!unit.isSdk && !endsWith(file, '.json')) {
    const problem = sources.guardedAdditionIn(source);
    if (problem !== undefined) instance.needsOwnProcess(`${path.relative(version.folder, file)} ${problem}`);
    for (const name of sources.deletedGlobalsIn(source)) version.code.deleted.add(name);
  }
  try {
    if (!endsWith(file, '.mjs')) unit.run = compile(unit, source);
  } catch (error) {
    // Node.js loads it if it is an ES module, and otherwise reports the error.
    if (!(error instanceof SyntaxError)) throw error;
  }
  if (unit.run === undefined) unit.problem = 'is not a CommonJS module';
  else if (!endsWith(file, '.json') && sources.usesImport(source)) Object.assign(unit, { run: undefined, problem: 'uses import()' });
  if (unit.problem !== undefined) instance.needsOwnProcess(`${path.relative(version.folder, file)} ${unit.problem}`);
  return unit;
}

/**
 * An ES module that is first required during a call is found too late for the calls that have begun in this worker. It serves one
 * instance at a time, because the others would see the variables of that one's user.
 * @param {Instance} instance
 * @param {Unit} unit
 */
function reserveEsModules(instance, { file, problem }) {
  const { folder } = instance.version;
  const user = esModuleUsers.get(folder) ?? instance;
  if (user === instance || user.isEnded) return void esModuleUsers.set(folder, instance);
  throw new Error(`${path.relative(folder, file)} ${problem}, so calls in a shared worker cannot use it together, and the function now has `
    + 'its own processes; call it again, and require that file at the top of the module');
}

/** @param {string} request @param {any} parent @returns {string} */
function fileOf(request, parent) {
  try {
    return Module._resolveFilename(request, parent, false, COMMONJS_EXPORTS);
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code !== 'ERR_PACKAGE_PATH_NOT_EXPORTED') throw error;
    return Module._resolveFilename(request, parent, false);
  }
}

/** @param {Instance} instance @param {Unit} unit @param {string} request @returns {string} */
function search({ version }, unit, request) {
  unit.parent ??= Object.assign(new Module(unit.file), { filename: unit.file, paths: Module._nodeModulePaths(path.dirname(unit.file)) });
  try {
    return sdkCopies.choose(request, fileOf(paths.inPackage(version, request), unit.parent));
  } catch (error) {
    // As in `root.js`, the function's own folder is searched last.
    const isBare = !/^[./]/.test(request) && /** @type {NodeJS.ErrnoException} */ (error).code === 'MODULE_NOT_FOUND';
    return (isBare && Module._findPath(path.join(version.folder, request), [])) || /** @type {string} */ (error);
  }
}

/** @param {Instance} instance @param {Unit} unit @param {string} request */
function resolve(instance, unit, request) {
  let found = unit.resolved.get(request);
  if (found === undefined) {
    found = calls.within(undefined, () => search(instance, unit, request));
    // A function may write a module to /tmp, or build requests from its input.
    if (typeof found === 'string' || unit.resolved.size < 64) unit.resolved.set(request, /** @type {string | Error} */ (found));
  }
  if (typeof found !== 'string') throw found;
  return found;
}

/**
 * A module of Node.js, as an object of the instance's own, so that replacing a member affects no other instance.
 * @param {Instance} instance
 * @param {string} request
 */
function builtin(instance, request) {
  const name = request.replace(/^node:/, '');
  if (includes(sources.PROCESS_MODULES, name)) instance.needsOwnProcess(`it uses the module ${name}`);
  const original = load(request);
  if (typeof original !== 'object' || name === 'process' || name === 'console') return original;
  if (!instance.values.has(original)) {
    if (!builtinMembers.has(name)) builtinMembers.set(name, Object.getOwnPropertyDescriptors(original));
    instance.values.set(original, Object.create(Object.getPrototypeOf(original), builtinMembers.get(name) ?? {}));
  }
  return instance.values.get(original);
}

/**
 * The module `child_process`, which gives a function its own processes only once it is used.
 * @param {Instance} instance
 */
function childProcessOnUse(instance) {
  const members = Object.keys(load('child_process'));
  return Object.fromEntries(members.map((name) => [name, (/** @type {unknown[]} */ ...values) => builtin(instance, 'child_process')[name](...values)]));
}

/** The module `worker_threads`, likewise. @param {Instance} instance */
const threadsOnUse = (instance) => Object.defineProperty({ ...load('worker_threads') }, 'Worker', { get: () => builtin(instance, 'worker_threads').Worker });

/** The modules of one instance. */
class Loader {
  /** @type {Record<string, any>} `require.cache` */
  cache = Object.create(null);
  depth = 0;

  /** @param {Instance} instance */
  constructor(instance) {
    this.instance = instance;
  }

  /** @param {Unit} unit @param {any} module */
  requireOf(unit, module) {
    const { instance, cache } = this;
    /** @param {string} request */
    const require = (request) => {
      if (/^(node:)?child_process$/.test(request) && RARELY_SPAWNING.test(unit.file)) return childProcessOnUse(instance);
      if (/^(node:)?worker_threads$/.test(request) && !sources.startsThreads(unit.file)) return threadsOnUse(instance);
      if (Module.isBuiltin(request)) return unit.isSdk ? load(request) : builtin(instance, request);
      if (removedApis.moduleFor(request)) return removedApis.moduleFor(request);
      if (paths.isTemporary(instance.version, request)) return calls.within(undefined, load.bind(undefined, paths.real(instance, request)));
      const file = resolve(instance, unit, request);
      if (unit.isSdk && sdkCopies.partOf(file) !== 'top') return sdkCopies.loadShared(file);
      const isFirstLoad = this.depth === 0 && !instance.version.code.units.has(file);
      return isFirstLoad ? turns.loading(instance, () => this.evaluate(file, module)) : this.evaluate(file, module);
    };
    const resolveShown = (/** @type {string} */ request) => paths.shown(instance.version, resolve(instance, unit, request));
    return Object.assign(require, { resolve: resolveShown, cache, main: process.mainModule, extensions: { ...Module._extensions } });
  }

  /** @param {string} file @param {any} [parent] */
  evaluate(file, parent) {
    const { instance, cache } = this;
    const { units } = instance.version.code;
    let unit = units.get(file);
    if (unit === undefined) units.set(file, unit = calls.within(undefined, () => prepare(instance, file)));
    const { problem, run, shownFile } = /** @type {Unit} */ (unit);
    if (instance.target === undefined && instance.version.whyAlone !== undefined) throw new Error(instance.version.whyAlone);
    if (problem !== undefined) reserveEsModules(instance, /** @type {Unit} */ (unit));
    if (run === undefined) return sdkCopies.loadShared(file);
    if (shownFile in cache) return cache[shownFile].exports;
    /** @type {any} */
    const module = { id: shownFile, filename: shownFile, path: path.dirname(shownFile), exports: {}, loaded: false, parent, children: [], paths: [] };
    module.require = this.requireOf(/** @type {Unit} */ (unit), module);
    cache[shownFile] = module;
    this.depth += 1;
    try {
      run.call(module.exports, module.exports, module.require, module, shownFile, module.path);
    } catch (error) {
      delete cache[shownFile];
      throw error;
    } finally {
      if (--this.depth === 0) globals.adopt(instance);
    }
    module.loaded = true;
    callSites.adapt(file, module.exports);
    return module.exports;
  }
}

/**
 * Evaluates a function's modules for a new instance.
 * @param {Instance} instance
 * @returns {{module: any, member: string}}
 */
function loadHandler(instance) {
  const { code, folder, module: name, member } = instance.version;
  const entry = code.entry ?? /** @type {string} */ (locate(folder, name));
  const why = code.entry === undefined ? sources.whyAlone(folder, entry) : undefined;
  code.entry = entry;
  if (why !== undefined) instance.needsOwnProcess(why);
  const loaded = calls.within(instance, () => new Loader(instance).evaluate(entry, process.mainModule));
  const module = find([loaded, loaded?.default], (one) => typeof one?.[member] === 'function');
  if (module === undefined) throw new Error(`it exports no function "${member}"`);
  return { module, member };
}

module.exports = { defines, loadHandler, newCode };
