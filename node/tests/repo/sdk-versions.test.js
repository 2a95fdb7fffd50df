'use strict';
// The console and the manual name only versions of the official SDKs that the tests install.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { succeedSync } = require('../lib/processes');

const ROOT = path.join(__dirname, '../../..');
const SDK = '@cloudbase/(?:js|node)-sdk|wx-server-sdk';

const read = (file) => fs.readFileSync(path.join(ROOT, file), 'utf8');
const filesOf = (...patterns) => succeedSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...patterns], { cwd: ROOT })
  .split('\0').filter((file) => file && fs.existsSync(path.join(ROOT, file)));

/** The dependencies of a package as `NAME@VERSION`, with aliases resolved. */
const dependenciesOf = (file) => Object.entries(JSON.parse(read(file)).dependencies ?? {})
  .map(([name, version]) => (version.startsWith('npm:') ? version.slice('npm:'.length) : `${name}@${version}`));

const tested = new Set(filesOf('node/tests/*/package.json', ':!*/cloudfunctions/*').flatMap(dependenciesOf));

test('every command that installs an SDK names a tested version', () => {
  const found = [];
  for (const file of filesOf('README*.md', 'docs/*.md', 'client/*.md', 'node/console/src', 'node/commands/project/src/init')) {
    for (const [command] of read(file).matchAll(/\b(?:npm|pnpm|yarn) (?:install|i|add) [^\n`'\\]*/g)) {
      for (const [named] of command.matchAll(new RegExp(`(?:${SDK})(?:@\\S+)?`, 'g'))) {
        assert.ok(tested.has(named), `${file} installs ${named}; name a version that a package.json in node/tests has`);
        found.push(named);
      }
    }
  }
  assert.ok(found.length >= 2, 'the commands of the console were not found');
});

test('the compatibility page lists tested versions, among them the latest', () => {
  const rows = read('docs/reference/compatibility.md').matchAll(new RegExp(`^\\| \`(${SDK})\` \\|(.*)`, 'gm'));
  const listed = [...rows].flatMap(([, name, versions]) => versions.match(/\d+\.\d+\.\d+/g).map((version) => `${name}@${version}`));
  assert.deepEqual(listed.filter((one) => !tested.has(one)), []);
  const latest = dependenciesOf('node/tests/clients/js/js-sdk-latest/package.json').filter((one) => new RegExp(SDK).test(one));
  assert.deepEqual(latest.filter((one) => !listed.includes(one)), []);
});
