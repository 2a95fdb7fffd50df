'use strict';
/*
 * Packages that most functions use, such as `wx-server-sdk`, and that take long to load: the node has a copy of its own, and some
 * workers load it before they know their function.
 *
 * `require` gives that copy where a function's package brings none, or the very same version. Any other version is its own.
 */
const fs = require('node:fs');
const Module = require('node:module');
const path = require('node:path');
const { pathToFileURL } = require('node:url');
const { startsWith } = require('./intrinsics');

const versionIn = (folder) => {
  try {
    return JSON.parse(fs.readFileSync(path.join(folder, 'package.json'), 'utf8')).version;
  } catch {
    return undefined;
  }
};

/** The package that a request such as `name/part` or `@scope/name/part` is for. */
const packageOf = (request) => /^(@[^/]+\/)?[^/]+/.exec(request)?.[0];

/** Offers the packages `names` below `folder`, and whatever else is there; loads them at once if `isAhead`. */
function offer({ folder, names, isAhead }) {
  folder = path.resolve(__dirname, folder);
  const ours = path.join(folder, 'node_modules') + path.sep;
  const versions = new Map(names.map((name) => [name, versionIn(ours + name)]));
  const find = Module._resolveFilename;
  const findOurs = (request) => find(request, null, false, { paths: [folder] });

  Module._resolveFilename = function resolve(request, ...rest) {
    const name = packageOf(request);
    let found;
    try {
      found = find.call(this, request, ...rest);
    } catch (error) {
      // A path, or not there at all: the error names what the function has asked for.
      if (name === undefined || startsWith(name, '.')) throw error;
      try {
        return findOurs(request);
      } catch {
        throw error;
      }
    }
    if (!versions.has(name) || startsWith(found, ours)) return found;
    const inside = path.normalize(`/node_modules/${name}`);
    const own = found.slice(0, found.lastIndexOf(inside) + inside.length);
    return versionIn(own) === versions.get(name) ? findOurs(request) : found;
  };
  // `import` has a search of its own.
  Module.registerHooks({
    resolve(request, context, next) {
      try {
        return next(request, context);
      } catch (error) {
        if (error.code !== 'ERR_MODULE_NOT_FOUND' || /^([./]|file:)/.test(request)) throw error;
        try {
          return { url: pathToFileURL(findOurs(request)).href, shortCircuit: true };
        } catch {
          throw error;
        }
      }
    },
  });
  if (isAhead) for (const name of names) require(findOurs(name));
}

module.exports = { offer };
