'use strict';
// The latest official SDKs, and the examples with which the console and the manual introduce them.

const { createRequire } = require('node:module');
const path = require('node:path');

/** The folder whose `node_modules` has them. */
const LATEST_DIR = path.resolve(process.env.YUNBASE_JS_SDK_LATEST_DIR || path.join(__dirname, 'js-sdk-latest'));
/** Loads one of them. node-sdk 4 and js-sdk are one object, with one signed-in user and one address for each environment. */
const latest = createRequire(path.join(LATEST_DIR, 'package.json'));
/** Whether this is a row `latest-sdks:FILE`, in which they take the place of js-sdk 3.7 and node-sdk 3. */
const isLatest = Boolean(process.env.YUNBASE_TEST_LATEST);

// Each `init` opens such a channel and never closes it, which would keep a test's process alive.
globalThis.BroadcastChannel = class extends BroadcastChannel {
  /** @param {string} name */
  constructor(name) {
    super(name);
    this.unref();
  }
};

/**
 * The exports of a module of the console that builds examples.
 * @param {string} file Below `node/console/src/pages`.
 * @returns {Record<string, any>}
 */
function consoleModule(file) {
  const esbuild = createRequire(path.resolve(process.env.YUNBASE_BROWSER_DIR || path.join(__dirname, '../browser'), 'package.json'))('esbuild');
  const entryPoints = [path.join(__dirname, '../../../console/src/pages', file)];
  const [{ text }] = esbuild.buildSync({ entryPoints, bundle: true, write: false, format: 'cjs', external: ['@/*'], tsconfigRaw: {} }).outputFiles;
  const loaded = { exports: {} };
  // Building an example uses none of the console's other modules.
  new Function('module', 'require', text)(loaded, () => ({}));
  return loaded.exports;
}

module.exports = { LATEST_DIR, consoleModule, isLatest, latest };
