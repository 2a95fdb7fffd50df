'use strict';
// Follows docs/start/first-app.md, and its translation under a Chinese locale.
// An `sh` block is run, and a `text` block after it is its output. A `js` block replaces, and a `diff`
// block edits, the file that is named just before it.

const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const path = require('node:path');
const { test } = require('node:test');
const { stripVTControlCharacters } = require('node:util');
const { codeOf, examplesOf, patternOf } = require('../lib/pages');
const { scratch, write } = require('../lib/programs');
const { BINARY } = require('../lib/processes');

const PAGE = 'start/first-app.md';
const DEFAULT_PORT = 7600;
const SPARE_PORT = 28490;

/** Stands in for the download of the runtime: links the one that `fn setup` has installed for all tests. */
const NPM = `#!/bin/sh -e
until [ "$1" = --prefix ]; do shift; done
[ -L "$2" ] || { rmdir "$2" && ln -s '${process.env.YUNBASE_FUNCTIONS_RUNTIME}' "$2"; }
`;
const ENV = {
  HOME: scratch,
  PATH: [path.join(scratch, 'bin'), path.dirname(path.resolve(BINARY)), process.env.PATH].join(':'),
};

/** Each lane has its own network. A run without root shares the machine's, where a developer's node may have the default port. */
async function withFreePort(blocks) {
  const server = net.createServer().listen(DEFAULT_PORT, '127.0.0.1');
  if (await once(server, 'listening').catch(() => false)) {
    await once(server.close(), 'close');
    return blocks;
  }
  const moved = (text) => text.replaceAll('dev --detach', `$& --port ${SPARE_PORT}`).replaceAll(`:${DEFAULT_PORT}`, `:${SPARE_PORT}`);
  return blocks.map((block) => ({ ...block, text: moved(block.text) }));
}

/** Runs a command on a terminal, because the output in a pipe is JSON. */
function runOnTerminal(command, cwd, locale) {
  const { error, status, stdout } = spawnSync('script', ['--quiet', '--return', '--command', command, '/dev/null'],
    { cwd, env: { ...ENV, LANG: locale }, encoding: 'utf8', timeout: 120_000 });
  assert.ifError(error);
  return { status, output: stripVTControlCharacters(stdout).replaceAll('\r\n', '\n') };
}

/** Runs a block, and returns the directory in which it ends. Its last command must fail if the page shows an error; no other may. */
function runCommands(text, shown, directory, locale) {
  const commands = text.split('\n');
  let printed = '';
  for (const [index, command] of commands.entries()) {
    if (command.startsWith('cd ')) {
      directory = path.join(directory, command.slice('cd '.length));
      continue;
    }
    const { status, output } = runOnTerminal(command, directory, locale);
    const mustFail = index === commands.length - 1 && /^(error: |错误：)/m.test(shown);
    assert.equal(status !== 0, mustFail, `${command} ended with ${status}:\n${output}`);
    printed += output;
  }
  assert.ok(patternOf(shown).test(printed), `the page shows:\n${shown}\nbut the commands printed:\n${printed}`);
  return directory;
}

function applyDiff(file, diff) {
  const without = (sign) => diff.split('\n').filter((line) => line[0] !== sign).map((line) => `${line.slice(1)}\n`).join('');
  const parts = fs.readFileSync(file, 'utf8').split(without('+'));
  assert.equal(parts.length, 2, `${file} must have these lines once:\n${without('+')}`);
  fs.writeFileSync(file, parts.join(without('-')));
}

/** Follows a page, and runs `beforeStop` in the project before the last block. */
async function follow(t, page, locale, beforeStop) {
  fs.chmodSync(write('bin/npm', NPM), 0o755);
  const home = fs.mkdtempSync(path.join(scratch, 'home-'));
  let directory = home;
  t.after(() => runOnTerminal('yunbase dev stop --dir my-app/.yunbase', home));

  const blocks = await withFreePort(examplesOf(page));
  while (blocks.length > 0) {
    if (blocks.length === 1) beforeStop((command) => runOnTerminal(command, directory, locale).output);
    const { file, kind, text } = blocks.shift();
    if (kind === 'sh') directory = runCommands(text, blocks[0]?.kind === 'text' ? blocks.shift().text : '...', directory, locale);
    else if (kind === 'js' && file) fs.writeFileSync(path.join(directory, file), `${text}\n`);
    else if (kind === 'diff' && file) applyDiff(path.join(directory, file), text);
    else assert.fail(`this block is neither commands, their output, nor an edit of a named file:\n${text}`);
  }
}

test('the tutorial gives the output that it shows, and doctor faults none of its functions', (t) => follow(t, PAGE, 'C.UTF-8', (run) => {
  const findings = run('yunbase doctor');
  assert.match(findings, /problems? found/);
  assert.doesNotMatch(findings, /`(checkout|paid|cancel|refund|refunded|notify|like|sales)`/);
}));

test('so does its translation, and JSON stays English', (t) => follow(t, `zh-CN/${PAGE}`, 'zh_CN.UTF-8', (run) => {
  const json = run('yunbase trace first-like | cat') + run('yunbase deploy -o json');
  assert.match(json, /"fix":"create the collection[^]*"change": "unchanged"/);
  assert.doesNotMatch(json, /\p{Script=Han}/u);
}));

test('the commands use only syntax that bash and PowerShell share', () => {
  const commands = examplesOf(PAGE).filter(({ kind }) => kind === 'sh').flatMap(({ text }) => text.split('\n'));
  for (const command of commands) assert.match(command, /^(yunbase|cd)( [\w-]+| "[^"$`\\!]+")+$/);
});

test("the README's first `yunbase` commands are those of the tutorial", () => {
  const opening = codeOf('../README.md').find((text) => /^yunbase /m.test(text));
  assert.equal(opening.replace(/ +# .*/g, ''), codeOf(PAGE)[0]);
});
