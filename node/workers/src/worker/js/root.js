'use strict';
// Lets `require('lib/a')` find `lib/a.js` in the function's own folder, which is on the vendor's module path.
// It is the last place searched, so that a function's file never hides a package.

/** @type {{_resolveFilename: (request: string, ...rest: unknown[]) => string}} */
const Module = /** @type {any} */ (require('node:module'));
const path = require('node:path');

/** @param {string} folder The function's package. */
function searchLast(folder) {
  const resolve = Module._resolveFilename;
  Module._resolveFilename = function resolveInFolder(request, ...rest) {
    try {
      return resolve.call(this, request, ...rest);
    } catch (error) {
      if (/^[./]/.test(request) || /** @type {NodeJS.ErrnoException} */ (error).code !== 'MODULE_NOT_FOUND') throw error;
      try {
        return resolve.call(this, path.join(folder, request), ...rest);
      } catch {
        throw error;
      }
    }
  };
}

module.exports = { searchLast };
