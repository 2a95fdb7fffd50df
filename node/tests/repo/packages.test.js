'use strict';
// Our npm packages require Node.js 26, and their lock files name no registry.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { succeedSync } = require('../lib/processes');

const ROOT = path.join(__dirname, '../../..');

/** The files that match git's `patterns`, each as its path and its parsed content. */
function read(...patterns) {
  const listed = succeedSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...patterns], { cwd: ROOT });
  const files = listed.split('\0').slice(0, -1).filter((file) => fs.existsSync(path.join(ROOT, file)));
  assert.notEqual(files.length, 0);
  return files.map((file) => ({ file, json: JSON.parse(fs.readFileSync(path.join(ROOT, file), 'utf8')) }));
}

test('every package requires Node.js 26', () => {
  // The extension runs on the editor's own Node.js, and the functions stand for those that users have written for the vendor.
  const manifests = read('*/package.json', 'deploy/install/npm/launcher.json', ':!client/editor', ':!node/tests/*/cloudfunctions/*');
  const others = manifests.filter(({ json }) => json.engines?.node !== '>=26').map(({ file }) => file);
  assert.deepEqual(others, [], `add "engines": { "node": ">=26" } to ${others}`);
});

test('no lock file has the URL of a package', () => {
  const hasUrl = ({ json }) => Object.values(json.packages).some(({ resolved }) => URL.canParse(resolved));
  const files = read('*/package-lock.json').filter(hasUrl).map(({ file }) => file);
  assert.deepEqual(files, [], `run \`npm install --package-lock-only --omit-lockfile-registry-resolved\` for ${files}`);
});
