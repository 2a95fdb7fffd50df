'use strict';
/*
 * Compiles a function's `.ts` files to CommonJS as they are loaded, one by one, so that `__dirname` and `require` keep their meaning.
 * The compiler is the runtime's esbuild. It runs as a child inside the sandbox, takes about 10 ms for a file, and leaves nothing in the
 * worker's memory. It checks no types. Node.js itself only strips types: it has no enums, and would load these files as ES modules.
 * oxc emits no CommonJS either, Sucrase drops namespaces, and TypeScript 6 or SWC would add a quarter of a second and 40 MiB to a worker.
 */
const { spawnSync } = require('node:child_process');
const { createHash } = require('node:crypto');
const { existsSync, readFileSync } = require('node:fs');
const path = require('node:path');
const inspection = require('./inspection');
const { endsWith, startsWith } = require('./intrinsics');
const stacks = require('./stacks');

/** @type {any} Its internals have no types. */
const Module = require('node:module');

const OPTIONS = [
  '--loader=ts', '--format=cjs', '--platform=node', `--target=node${process.versions.node}`, '--banner="use strict";', '--sourcemap=inline',
  // This turns `import()` into `require`, which a shared worker can evaluate for each instance.
  '--supported:dynamic-import=false',
  '--define:import.meta.dirname=__dirname', '--define:import.meta.filename=__filename',
  // Otherwise the rest of `import.meta`, and assignments to `exports` beside `export`, would silently do nothing.
  '--log-override:empty-import-meta=error', '--log-override:commonjs-variable-in-esm=error',
  '--log-level=error', '--log-limit=1', '--color=false',
];
/** Less than a worker has for loading its function. */
const TIMEOUT_MS = 20_000;
const OUTPUT_BYTES_MAX = 64 << 20;

let compiler = '';
/** @type {Map<string, WeakRef<stacks.Script>>} By the digest of the compiler's input, so that a new version compiles only what has changed. */
const scripts = new Map();
const collected = new FinalizationRegistry((/** @type {string} */ key) => scripts.get(key)?.deref() ?? scripts.delete(key));

/** @param {string} file */
const isTypeScript = (file) => endsWith(file, '.ts');

/** @param {string} file */
const read = (file) => readFileSync(file, 'utf8').replace(/^\uFEFF/, '');

/** The text of the nearest `tsconfig.json` in the package. @param {string} folder @param {string} file */
function settingsFor(folder, file) {
  for (let above = path.dirname(file); startsWith(above, folder); above = path.dirname(above)) {
    if (existsSync(path.join(above, 'tsconfig.json'))) return read(path.join(above, 'tsconfig.json'));
  }
  return '{}';
}

/** The first error of the compiler, with its file, its line and the text there. @param {string} file @param {string} printed */
function syntaxError(file, printed) {
  const [, what, name, line, text] = /\[ERROR\] (.*)\s+(\S.*):(\d+):\d+:\r?\n(.*\n.*)/.exec(printed) ?? [];
  const place = name === path.basename(file) ? file : `tsconfig.json of ${file}`;
  const message = what === undefined ? `${file}: ${printed.trim()}` : `${place}:${line}: ${what}\n${text}`;
  return Object.assign(new SyntaxError(message), { stack: message });
}

/** @param {string} file @param {string} source @param {string[]} options */
function run(file, source, options) {
  if (!existsSync(compiler)) {
    throw new Error(`${path.basename(file)} needs the TypeScript compiler, which this node's function runtime lacks; run \`yunbase fn setup\` for the node`);
  }
  // The sandbox limits threads, and Go would start one for each core.
  const { error, status, signal, stdout, stderr } = spawnSync(compiler, options, {
    input: source, env: { GOMAXPROCS: '1' }, encoding: 'utf8', maxBuffer: OUTPUT_BYTES_MAX, timeout: TIMEOUT_MS, windowsHide: true,
  });
  if (status === 0) return stdout;
  throw status === 1 ? syntaxError(file, stderr) : new Error(`the compiler failed for ${file}: ${error?.message ?? signal ?? stderr}`);
}

/**
 * Compiles a file of the package in `folder`. Stack traces show its own lines for as long as the result is kept.
 * @param {string} folder
 * @param {string} file
 */
function compile(folder, file) {
  const source = read(file);
  const options = [
    ...OPTIONS, `--sourcefile=${path.basename(file)}`, `--sources-content=${inspection.isOpen()}`, `--tsconfig-raw=${settingsFor(folder, file)}`,
  ];
  const key = createHash('sha256').update([path.relative(folder, file), ...options, source].join('\0')).digest('base64');
  let script = scripts.get(key)?.deref();
  if (script === undefined) {
    script = stacks.add(inspection.named(file, run(file, source, options)));
    scripts.set(key, new WeakRef(script));
    collected.register(script, key);
  }
  return script;
}

/** What a request in a `.ts` file may mean, in order. `./config` is `config.ts` rather than `config.json`. @param {string} request */
function candidates(request) {
  if (endsWith(request, '.js')) return [request, `${request.slice(0, -2)}ts`];
  const files = startsWith(request, '.') ? [`${request}.js`, `${request}.ts`, request] : [request, `${request}.ts`];
  return [...files, `${request}/index.ts`];
}

/** @param {string | undefined} runtime The folder that `yunbase fn setup` has filled, as this process sees it. */
function start(runtime) {
  const program = process.platform === 'win32' ? 'esbuild.exe' : 'bin/esbuild';
  if (runtime !== undefined) compiler = path.resolve(__dirname, runtime, `node_modules/@esbuild/${process.platform}-${process.arch}`, program);
  stacks.start();
  const resolve = Module._resolveFilename;
  /** @type {(request: string, parent?: {filename?: string}, ...rest: unknown[]) => string} */
  Module._resolveFilename = function resolveTypeScript(request, parent, ...rest) {
    for (const candidate of isTypeScript(parent?.filename ?? '') ? candidates(request) : []) {
      try {
        return resolve.call(this, candidate, parent, ...rest);
      } catch {
        // The error for the request itself is thrown below.
      }
    }
    return resolve.call(this, request, parent, ...rest);
  };
}

/** Lets `require` load `.ts` files in a process that has only the function in `folder`. @param {string} folder */
function extendRequire(folder) {
  /** @type {Set<stacks.Script>} */
  const kept = new Set();
  /** @type {(module: any, file: string) => void} */
  const load = (module, file) => {
    const script = compile(folder, file);
    kept.add(script);
    module._compile(script.code, file, 'commonjs');
  };
  // Node.js tries the enumerable extensions for every request, which could change what JavaScript files get.
  Object.defineProperty(Module._extensions, '.ts', { value: load, configurable: true, writable: true });
}

module.exports = { compile, extendRequire, isTypeScript, start };
