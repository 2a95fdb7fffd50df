'use strict';
// The manual and the server's source agree with the table of state.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { BACKED_UP, ROOT, TABLE } = require('./table');

const linesOf = (page) => fs.readFileSync(path.join(ROOT, 'docs', page), 'utf8').split('\n').filter((line) => line.startsWith('| '));
/** The cells of the lines of a page's tables that name a collection in the given column. */
const naming = (page, name, column) => linesOf(page).map((line) => line.slice(2, -2).split(' | ')).filter((cells) => cells[column]?.includes(`\`${name}\``));

/** What the manual says of a restore into an existing environment, and of one as a new environment. */
const WORDING = {
  RollBack: /^Those of the backup$/,
  Merge: /^The present ones, and those that only another history/,
  Keep: /^The present ones$/,
  Revocable: /^The present ones, except/,
  KeepSecret: /^The present ones if the backup has the same encryption key/,
  cluster: /^The present ones\./,
  Carry: /^(Those of the backup|The same)/,
  Drop: /no (jobs|sign-in)|^None in a copy/,
  Without: /without editors/,
};

test('state.md describes each row that backups have as it is declared', () => {
  for (const { name, home, restore, copy } of BACKED_UP) {
    const lines = naming('internals/state.md', name, 0);
    assert.equal(lines.length, 1, `${name} is in ${lines.length} lines`);
    const [[, inPlace, asNew]] = lines;
    if (home === 'Cluster') assert.match(inPlace, WORDING.cluster, name);
    else if (restore !== 'Custom') assert.match(inPlace, WORDING[restore], name);
    assert.match(asNew, WORDING[home === 'Cluster' || copy === 'Warn' ? 'Carry' : copy], name);
  }
});

for (const page of ['operate/personal-data.md', 'zh-CN/operate/personal-data.md']) {
  test(`${page} names each row that outlasts an erasure`, () => {
    const remaining = TABLE.filter(({ user }) => ['Expires', 'Retain'].includes(user));
    assert.ok(remaining.length > 0);
    assert.deepEqual(remaining.filter(({ name }) => naming(page, name, 1).length === 0), []);
  });
}

test('each system collection that the source names has a row', () => {
  const files = fs.readdirSync(path.join(ROOT, 'node'), { recursive: true }).filter((file) => /\.rs$/.test(file) && !/(^|\/)tests\/|(tests|_test)\.rs$/.test(file));
  const names = new Set(files.flatMap((file) => {
    const [source] = fs.readFileSync(path.join(ROOT, 'node', file), 'utf8').split(/#\[cfg\(test\)\]\nmod \w+ \{/);
    return source.match(/(?<=")_sys\.(?!restore\.")[^"$]+(?=")/g) ?? [];
  }));
  assert.deepEqual([...names].sort(), TABLE.filter(({ home }) => home === 'Environment').map(({ name }) => name).sort());
});
