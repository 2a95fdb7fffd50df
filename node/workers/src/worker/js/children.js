'use strict';
/*
 * The network of what a function starts. Child processes find the egress proxy in their environment. The function's own
 * environment does not name it, because libraries that see a proxy there often use it incorrectly. Threads are routed like this one.
 */
const childProcess = require('node:child_process');
const { syncBuiltinESMExports } = require('node:module');
const path = require('node:path');
const threads = require('node:worker_threads');
const { find } = require('./intrinsics');

/** The key under which threads inherit the settings of `network.js`. */
const SETTINGS = 'yunbase:network';

let onStart = () => {};

/** Has `callback` called before each child process or thread starts. It throws to prevent that. @param {() => void} callback */
const beforeStart = (callback) => void (onStart = callback);

/**
 * Sets variables in every child process.
 * @param {(own: Record<string, string | undefined>) => Record<string, string>} variablesFor Gets those that the function has given it.
 */
function setVariables(variablesFor) {
  // `spawn`, `exec`, `execFile` and `fork` all end in this method.
  const prototype = /** @type {{spawn(options: {envPairs?: string[]}): unknown}} */ (/** @type {unknown} */ (childProcess.ChildProcess.prototype));
  const { spawn } = prototype;
  prototype.spawn = function spawnWithVariables(options) {
    onStart();
    const own = Object.fromEntries((options.envPairs ?? []).map((pair) => pair.split(/=(.*)/s, 2)));
    options.envPairs = Object.entries({ ...own, ...variablesFor(own) }).map((pair) => pair.join('='));
    return spawn.call(this, options);
  };

  for (const name of /** @type {const} */ (['spawnSync', 'execSync', 'execFileSync'])) {
    const original = childProcess[name];
    /** @type {(command: string, ...rest: any[]) => unknown} */
    const withVariables = (command, ...rest) => {
      onStart();
      const options = find(rest, (value) => typeof value === 'object' && value !== null && !Array.isArray(value));
      const own = { ...(options?.env ?? process.env) };
      const env = { ...own, ...variablesFor(own) };
      return Reflect.apply(original, childProcess, [command, ...rest.filter(Array.isArray), { ...options, env }]);
    };
    Object.assign(childProcess, { [name]: withVariables });
  }
  syncBuiltinESMExports();
}

/**
 * Gives child processes the proxy variables that the function has not set itself.
 * @param {string} proxy Its URL.
 */
function routeProcesses(proxy) {
  const direct = '127.0.0.1,localhost';
  const variables = {
    HTTP_PROXY: proxy, HTTPS_PROXY: proxy, NO_PROXY: direct, http_proxy: proxy, https_proxy: proxy, no_proxy: direct, NODE_USE_ENV_PROXY: '1',
  };
  setVariables((own) => Object.fromEntries(Object.entries(variables).filter(([name]) => !Object.hasOwn(own, name))));
}

/**
 * Makes every new thread run `thread.js` first.
 * @param {object} settings
 */
function routeThreads(settings) {
  threads.setEnvironmentData(SETTINGS, settings);
  const preload = `--require=${path.join(__dirname, 'thread.js')}`;
  class Worker extends threads.Worker {
    /**
     * @param {string | URL} file
     * @param {threads.WorkerOptions} [options]
     */
    constructor(file, options) {
      onStart();
      super(file, { ...options, execArgv: [preload, ...(options?.execArgv ?? [])] });
    }
  }
  Object.assign(threads, { Worker });
}

module.exports = { SETTINGS, beforeStart, routeProcesses, routeThreads, setVariables };
