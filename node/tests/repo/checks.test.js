'use strict';
// The checks accept a correct pair of pages, and report each defect that is put into it.

const test = require('node:test');
const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { linkProblems, resultProblems, translationProblems } = require('./checks');

const FENCE = '```';
const ENGLISH = `# Title

## 1. WeChat's \`$set_x\`

| A | B |
|---|---|
| a \\| b | c |

${FENCE}sh
#!/bin/sh
# Not a heading
get https://example.com/a#b 'x # y'  # the user's [file](none.md)
${FENCE}

### Title

${FENCE}js
call("x // y"); // once
${FENCE}
`;
const CHINESE = `# 标题

<a id="1-wechats-set_x"></a>

## 1. 微信的 \`$set_x\`

| 甲 | 乙 |
|---|---|
| a 或 b | c |

${FENCE}sh
#!/bin/sh
# 不是标题
get https://example.com/a#b 'x # y'  # 用户的文件
${FENCE}

<a id="title-1"></a>

### 小节

${FENCE}js
call("x // y"); // 一次
${FENCE}
`;

/** Writes the correct pair and then `text` as `name` into a temporary folder, and returns the path of `name`. */
function write(t, name, text) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-docs-'));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  fs.mkdirSync(path.join(folder, 'docs'));
  for (const [file, content] of Object.entries({ 'a.md': ENGLISH, 'a.zh-CN.md': CHINESE, [name]: text })) {
    fs.writeFileSync(path.join(folder, file), content);
  }
  return path.join(folder, name);
}

/** Returns the problems of `text` as a translation of the page `original`. */
function compare(t, text, original = 'a.md') {
  const file = write(t, 'a.zh-CN.md', text);
  return translationProblems(file, path.join(path.dirname(file), original));
}

test('a translation may differ in prose and comments', (t) => {
  assert.deepEqual(compare(t, CHINESE), []);
});

for (const [defect, from, to, expected] of [
  ['a missing heading', '### 小节', '小节', /^headings: 2, but 3/],
  ['an extra heading', /$/, '\n## 其他\n', /^headings: 4, but 3/],
  ['another heading level', '### 小节', '## 小节', /^line 19: heading of level 2, but 3/],
  ['a missing English anchor', '<a id="title-1"></a>', '', /put <a id="title-1">/],
  ['an outdated English anchor', 'title-1', 'old', /put <a id="title-1">/],
  ['no blank line below an anchor', '</a>\n\n###', '</a>\n###', /put <a id="title-1">/],
  ['a missing table', /^\|.*\n/gm, '', /^tables: 0, but 1/],
  ['a missing table row', '| a 或 b | c |\n', '', /^line 7: table of 2 lines, but 3/],
  ['an extra table row', '| c |\n', '| c |\n| d | e |\n', /table of 4 lines, but 3/],
  ['an extra cell', 'a 或 b', 'a | b', /line 3 of the table: 3, but 2/],
  ['a missing code block', /```js[^]*/, '', /^code blocks: 1, but 2/],
  ['code blocks in another order', /(```sh[^]*?```)([^]*)(```js[^]*```)/, '$3$2$1', /code block of 3 lines, but 5/],
  ['another language of a block', '```js', '```ts', /code block has "```ts"/],
  ['a missing line of code', '#!/bin/sh\n', '', /code block of 4 lines, but 5/],
  ['another command', 'get ', 'put ', /^line 11: code block has "put /],
  ['a translated command', 'get ', '获取 ', /^line 11: code block has "获取 /],
  ['other indentation', 'call(', ' call(', /code block has " call/],
  ['another interpreter', '/bin/sh', '/bin/bash', /code block has .*bash/],
  ['a change after // in a URL', 'example.com', 'example.org', /code block has .*example\.org/],
  ['a change after # in a URL', 'a#b', 'a#c', /code block has .*a#c/],
  ['a change after # in a string', 'x # y', 'x # z', /code block has .*x # z/],
  ['a change after // in a string', 'x // y', 'x // z', /code block has .*x \/\/ z/],
  ['a missing comment', '// 一次', '', /code block has "call/],
]) {
  test(`a translation fails with ${defect}`, (t) => {
    assert.match(compare(t, CHINESE.replace(from, to)).join('\n'), expected);
  });
}

test('a translation fails without an English page', (t) => {
  assert.deepEqual(compare(t, CHINESE, 'b.md'), ['the English page does not exist']);
});

test('an unclosed code block fails, because it would hide the rest of the page', (t) => {
  assert.throws(() => linkProblems(write(t, 'b.md', `${FENCE}sh\n[a](none.md)\n`)), /b\.md:1: the code block is not closed/);
});

test('valid links, absolute URLs and links inside code pass', (t) => {
  const text = `${ENGLISH}
[a](#title) [a](../a.md "Title") [a](../docs) [a](../a.md#1-wechats-set_x) [a](../a.md#title-1)
[a](../a.zh-CN.md#title-1) [a](../a.zh-CN.md#小节) [a](../a.zh-CN.md#${encodeURIComponent('小节')})
[a](https://example.com/none.md) \`list[0](x)\` \`\` \`[a](none.md)\` \`\``;
  assert.deepEqual(linkProblems(write(t, 'docs/b.md', text)), []);
});

for (const [defect, text, expected] of [
  ['a missing page', '[a](none.md)', 'line 1: no such file: none.md'],
  ['a page of another folder', '[a](a.md)', 'line 1: no such file: a.md'],
  ['a missing image', '![a](none.png)', 'line 1: no such file: none.png'],
  ['a missing image in HTML', '<img src="none.png">', 'line 1: no such file: none.png'],
  ['a missing page in a definition', '[a]\n\n[a]: none.md', 'line 3: no such file: none.md'],
  ['a missing page between wrapped code spans', '`a\nb` [`c`\nd](none.md) `e`', 'line 3: no such file: none.md'],
  ['a missing anchor of its own page', '[a](#title)', 'line 1: no such anchor: #title'],
  ['a missing anchor of another page', '[a](../a.md#title-2)', 'line 1: no such anchor: ../a.md#title-2'],
  ['a comment in a code block', '[a](../a.md#not-a-heading)', 'line 1: no such anchor: ../a.md#not-a-heading'],
]) {
  test(`a link fails if it names ${defect}`, (t) => {
    assert.deepEqual(linkProblems(write(t, 'docs/b.md', text)), [expected]);
  });
}

test('a block of benchmark results fails if it is empty or not closed', (t) => {
  const block = (name, text) => `<!-- benchmark:${name} -->${text}<!-- /benchmark:${name} -->\n`;
  const problems = (text) => resultProblems(write(t, 'b.md', text));
  const filled = block('a', '\n5/s\n');
  assert.deepEqual(problems(`${filled}${FENCE}\n${block('example', '')}${FENCE}\n`), []);
  for (const empty of ['', '\n', '\n \n\n']) {
    assert.deepEqual(problems(filled + block('a-b', empty)), ['line 4: the block a-b is empty; publish its results or delete it']);
  }
  assert.deepEqual(problems(`<!-- benchmark:b -->\n${filled}`), ['line 1: the block b is not closed']);
});
