'use strict';
/*
 * The network of what a function starts. Child processes find the egress proxy in their environment. The function's own
 * environment does not name it, because libraries that see a proxy there often use it incorrectly. Threads are routed like this one.
 */
const childProcess = require('node:child_process');
const path = require('node:path');
const threads = require('node:worker_threads');

/** The key under which threads inherit the settings of `network.js`. */
const SETTINGS = 'yunbase:network';

/**
 * Gives child processes the proxy variables that the function has not set itself.
 * @param {string} proxy Its URL.
 */
function routeProcesses(proxy) {
  const direct = '127.0.0.1,localhost';
  const variables = {
    HTTP_PROXY: proxy, HTTPS_PROXY: proxy, NO_PROXY: direct, http_proxy: proxy, https_proxy: proxy, no_proxy: direct, NODE_USE_ENV_PROXY: '1',
  };

  // `spawn`, `exec`, `execFile` and `fork` all end in this method.
  const prototype = /** @type {{spawn(options: {envPairs?: string[]}): unknown}} */ (/** @type {unknown} */ (childProcess.ChildProcess.prototype));
  const { spawn } = prototype;
  prototype.spawn = function spawnWithProxy(options) {
    const own = options.envPairs ?? [];
    const missing = Object.entries(variables).filter(([name]) => !own.some((pair) => pair.startsWith(`${name}=`)));
    options.envPairs = [...own, ...missing.map((pair) => pair.join('='))];
    return spawn.call(this, options);
  };

  for (const name of /** @type {const} */ (['spawnSync', 'execSync', 'execFileSync'])) {
    const original = childProcess[name];
    /** @type {(command: string, ...rest: any[]) => unknown} */
    const withProxy = (command, ...rest) => {
      const options = rest.find((value) => typeof value === 'object' && value !== null && !Array.isArray(value));
      const env = { ...variables, ...(options?.env ?? process.env) };
      return Reflect.apply(original, childProcess, [command, ...rest.filter(Array.isArray), { ...options, env }]);
    };
    Object.assign(childProcess, { [name]: withProxy });
  }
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
      super(file, { ...options, execArgv: [preload, ...(options?.execArgv ?? [])] });
    }
  }
  Object.assign(threads, { Worker });
}

module.exports = { SETTINGS, routeProcesses, routeThreads };
