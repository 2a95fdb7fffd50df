'use strict';
// The links of the READMEs, the changelog and docs/ lead somewhere, each translation has the structure of its English page, the
// list of pages is complete, no block of benchmark results is empty, and the README's Rust example is compiled.

const test = require('node:test');
const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { examplesOf } = require('../lib/pages');
const { linkProblems, resultProblems, translationProblems } = require('./checks');

const ROOT = path.join(__dirname, '../../..');
const docs = fs.readdirSync(path.join(ROOT, 'docs'), { recursive: true }).filter((name) => name.endsWith('.md'));

for (const page of ['README.md', 'README.zh-CN.md', 'CHANGELOG.md', 'CHANGELOG.zh-CN.md', 'client/README.md', 'client/README.zh-CN.md', 'client/js/README.md', 'client/js/README.zh-CN.md', 'node/tests/README.md', ...docs.map((name) => `docs/${name}`)]) {
  const file = path.join(ROOT, page);
  test(`${page} has no broken links`, () => assert.deepEqual(linkProblems(file), []));
  const original = path.join(ROOT, page.replace(/[./]zh-CN/, ''));
  if (original !== file) test(`${page} matches its English page`, () => assert.deepEqual(translationProblems(file, original), []));
}

test('docs/README.md lists every page, or architecture.md if it is about a subsystem', () => {
  const [list, subsystems] = ['README.md', 'internals/architecture.md'].map((name) => fs.readFileSync(path.join(ROOT, 'docs', name), 'utf8'));
  const isListed = (name) => list.includes(`](${name})`) || subsystems.includes(`](${path.relative('internals', name)}) |`);
  const pages = docs.filter((name) => name !== 'README.md' && !name.startsWith('zh-CN/'));
  assert.deepEqual(pages.filter((name) => !isListed(name)), []);
});

test('each block of docs/reference/benchmarks.md has results', () => assert.deepEqual(resultProblems(path.join(ROOT, 'docs/reference/benchmarks.md')), []));

// Rustdoc cannot compile the README itself, because the example awaits outside a function.
test("the README's Rust example is a doctest of the SDK", () => {
  const doctests = fs.readFileSync(path.join(ROOT, 'client/src/builder.rs'), 'utf8').replace(/^ *\/\/\/ ?/gm, '');
  const examples = examplesOf('../README.md').filter(({ kind }) => kind === 'rust');
  assert.deepEqual(examples.map(({ text }) => doctests.includes(`\n${text}\n`)), [true], 'make the same change to the example of `from_dev_json`');
});
