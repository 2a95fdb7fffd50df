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
  'restoring.md': {
    RollBack: /^Those of the backup$/,
    Merge: /^The present ones, and those that only another history/,
    Keep: /^The present ones$/,
    Revocable: /^The present ones, except/,
    KeepSecret: /^The present ones if the backup has the same encryption key/,
    cluster: /^The present ones\./,
    Carry: /^(Those of the backup|The same)/,
    Drop: /no (jobs|sign-in)|^None in a copy/,
    Without: /without editors/,
  },
  'restoring.zh-CN.md': {
    RollBack: /^取自备份$/,
    Merge: /^保持现状，并补入/,
    Keep: /^保持现状$/,
    Revocable: /^保持现状，但/,
    KeepSecret: /^备份使用同一加密密钥时保持现状/,
    cluster: /^保持现状。/,
    Carry: /^(取自备份|同左|备份中)/,
    Drop: /没有/,
    Without: /编辑/,
  },
};

for (const [page, wording] of Object.entries(WORDING)) {
  test(`${page} describes each row that backups have as it is declared`, () => {
    for (const { name, home, restore, copy } of BACKED_UP) {
      const lines = naming(page, name, 0);
      assert.equal(lines.length, 1, `${name} is in ${lines.length} lines`);
      const [[, inPlace, asNew]] = lines;
      if (home === 'Cluster') assert.match(inPlace, wording.cluster, name);
      else if (restore !== 'Custom') assert.match(inPlace, wording[restore], name);
      assert.match(asNew, wording[home === 'Cluster' || copy === 'Warn' ? 'Carry' : copy], name);
    }
  });
}

for (const page of ['personal-data.md', 'personal-data.zh-CN.md']) {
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
