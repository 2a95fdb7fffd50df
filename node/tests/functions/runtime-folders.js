'use strict';
// Functions that are written as ordinary functions in a test, with copies of the installed packages that they need.

const { mkdirSync, renameSync, rmSync, writeFileSync } = require('node:fs');
const path = require('node:path');

/**
 * @typedef {object} Definition
 * @property {string} [preamble] Code before the handler.
 * @property {Function} main The handler. It is deployed as text, so it sees no variable of the test.
 * @property {string[]} [packages] Names in package.json. `wx-server-sdk-VERSION` is deployed as `wx-server-sdk`.
 * @property {Record<string, string | Buffer>} [files]
 * @property {object} [config]
 */

/**
 * A folder to deploy.
 * @param {{folderOf(functions: object): string, install(folder: string): void}} harness
 * @param {Record<string, Definition>} functions
 */
function folderWith(harness, functions) {
  const entries = Object.entries(functions);
  const root = harness.folderOf(Object.fromEntries(entries.map(([name, { preamble = '', main, config }]) => (
    [name, { source: `${preamble}\nexports.main = ${main};`, timeout: 60, ...config }]))));
  for (const [name, { packages = [], files = {} }] of entries) {
    const inside = (/** @type {string[]} */ ...parts) => path.join(root, name, ...parts);
    writeFileSync(inside('package.json'), JSON.stringify({ dependencies: Object.fromEntries(packages.map((one) => [one, '0'])) }));
    harness.install(inside());
    rmSync(inside('package.json'));
    const sdk = packages.find((one) => one.startsWith('wx-server-sdk-'));
    if (sdk) renameSync(inside('node_modules', sdk), inside('node_modules', 'wx-server-sdk'));
    for (const [file, content] of Object.entries(files)) {
      mkdirSync(path.dirname(inside(file)), { recursive: true });
      writeFileSync(inside(file), content);
    }
  }
  return root;
}

module.exports = { folderWith };
