'use strict';
// The links of the READMEs and of docs/ lead somewhere, each translation has the structure of its English page, the list of
// pages is complete, and no block of benchmark results is empty.

const test = require('node:test');
const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { TRANSLATION, linkProblems, resultProblems, translationProblems } = require('./checks');

const ROOT = path.join(__dirname, '../../..');
const docs = fs.readdirSync(path.join(ROOT, 'docs'), { recursive: true }).filter((name) => name.endsWith('.md'));

for (const page of ['README.md', 'README.zh-CN.md', ...docs.map((name) => `docs/${name}`)]) {
  const file = path.join(ROOT, page);
  test(`${page} has no broken links`, () => assert.deepEqual(linkProblems(file), []));
  if (page.endsWith(TRANSLATION)) test(`${page} matches its English page`, () => assert.deepEqual(translationProblems(file), []));
}

test('docs/README.md lists every page', () => {
  const list = fs.readFileSync(path.join(ROOT, 'docs/README.md'), 'utf8');
  const pages = docs.filter((name) => path.dirname(name) === '.' && name !== 'README.md' && !name.endsWith(TRANSLATION));
  assert.deepEqual(pages.filter((name) => !list.includes(`](${name})`)), []);
});

test('each block of docs/benchmarks.md has results', () => assert.deepEqual(resultProblems(path.join(ROOT, 'docs/benchmarks.md')), []));
