'use strict';
// The packaged extension, in a mock editor, drives the CLI in YUNBASE_BIN against the cluster of YUNBASE_DEV_JSON.

const test = require('node:test');
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { openEditor } = require('./mock');

const { YUNBASE_BIN, YUNBASE_DEV_JSON } = process.env;
assert.ok(YUNBASE_BIN && YUNBASE_DEV_JSON, 'set YUNBASE_BIN and YUNBASE_DEV_JSON');
const CLUSTER = path.dirname(YUNBASE_DEV_JSON);
const ENV = `editor-${process.pid}`;
const ECHO = 'cloudfunctions/echo';
const ECHO_SOURCE = `exports.main = async (event) => {
  console.log('received', event.text);
  if (event.error) throw new Error(event.error);
  return { text: event.text };
};`;

const work = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-editor-')));
const extension = path.join(work, 'extension');
// A shell would split or expand this name.
const root = path.join(work, `小程序 $HOME & "it's" %PATH%`);
delete process.env.YUNBASE_TARGET;
process.env.XDG_CACHE_HOME = process.env.XDG_CONFIG_HOME = path.join(work, 'home');

function write(file, text) {
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, text, { mode: 0o755 });
  return file;
}

function yunbase(...args) {
  return execFileSync(YUNBASE_BIN, [...args, '--target', CLUSTER], { encoding: 'utf8', stdio: 'pipe' });
}

function open(t, settings = {}, options = {}) {
  const editor = openEditor(extension, { root, settings: { path: YUNBASE_BIN, env: ENV, ...settings }, ...options });
  t.after(editor.close);
  return editor;
}

/** Replaces a property until the test ends. */
function override(t, object, key, value) {
  const original = Object.getOwnPropertyDescriptor(object, key);
  Object.defineProperty(object, key, { ...original, value });
  t.after(() => Object.defineProperty(object, key, original));
}

async function until(condition) {
  for (const deadline = Date.now() + 20_000; !condition(); await sleep(20)) assert.ok(Date.now() < deadline, `timed out: ${condition}`);
}

/** Installs the npm package's layout in `prefix`, with a binary that prints its arguments. */
function installNpmPackage(prefix, platform, binary) {
  const modules = path.join(work, prefix, 'node_modules');
  write(path.join(modules, `@yunbase/${platform}/package.json`), '{}');
  write(path.join(modules, `@yunbase/${platform}/bin`, binary), '#!/bin/sh\nprintf "<%s>" "$@"');
  return write(path.join(modules, 'yunbase/launcher.js'), '#!/bin/sh\nexit 1');
}

test.before(() => {
  const vsix = execFileSync(path.join(__dirname, 'run'), ['package', work], { encoding: 'utf8' }).trim();
  execFileSync('unzip', ['-q', vsix, '-d', work]);
  fs.symlinkSync(CLUSTER, path.join(work, '.yunbase'));
  write(path.join(root, 'project.config.json'), '{"cloudfunctionRoot": "cloudfunctions"}');
  write(path.join(root, ECHO, 'index.js'), ECHO_SOURCE);
  yunbase('env', 'create', ENV);
  yunbase('fn', 'deploy', path.join(root, ECHO), '--env', ENV);
});
test.after(() => fs.rmSync(work, { recursive: true }));

test('the manifest declares every command, and both languages have every text', (t) => {
  const read = (file) => fs.readFileSync(path.join(extension, file), 'utf8');
  const { activationEvents, contributes } = JSON.parse(read('package.json'));
  const commands = [...open(t).commands.keys()];
  assert.deepEqual(contributes.commands.map(({ command }) => command), commands);
  assert.deepEqual(activationEvents, commands.map((command) => `onCommand:${command}`));
  assert.equal(contributes.configuration.properties['yunbase.path'].scope, 'machine');

  const sources = fs.readdirSync(path.join(extension, 'src')).map((file) => read(`src/${file}`));
  const uses = [read('package.json'), ...sources].join('').matchAll(/(?<="%)[\w.]+(?=%")|(?<=message\(')[\w.]+/g);
  const keys = [...new Set([...uses].flat())].sort();
  for (const file of ['package.nls.json', 'package.nls.zh-cn.json']) assert.deepEqual(Object.keys(JSON.parse(read(file))).sort(), keys);
});

test('a deploy saves the files of the function first', async (t) => {
  const editor = open(t);
  const file = write(path.join(root, 'cloudfunctions/draft/index.js'), 'exports.main = () => "old";');
  editor.documents.push(
    { isDirty: true, uri: { fsPath: file }, save: async () => Boolean(write(file, 'exports.main = () => "new";')) },
    { isDirty: true, uri: { fsPath: path.join(root, 'cloudfunctions/draft2/index.js') }, save: assert.fail },
  );
  await editor.run('deploy', 'cloudfunctions/draft');
  assert.deepEqual([editor.errors, editor.infos], [[], ['Deployed draft.']]);
  assert.equal(JSON.parse(yunbase('fn', 'invoke', 'draft', '--env', ENV)), 'new');
});

test('cloudbaserc.json names a function that has its own directory', async (t) => {
  const editor = open(t);
  write(path.join(root, 'other/cloudbaserc.json'), '{"functions": [{"name": "pay", "dir": "./build/out", "handler": "pay.run"}]}');
  write(path.join(root, 'other/build/out/pay.js'), 'exports.run = () => "paid";');
  await editor.run('deploy', 'other/build/out');
  assert.deepEqual([editor.errors, editor.infos], [[], ['Deployed pay.']]);
  assert.equal(JSON.parse(yunbase('fn', 'invoke', 'pay', '--env', ENV)), 'paid');
});

test('a folder that cannot be deployed gives an error', async (t) => {
  const editor = open(t);
  write(path.join(root, 'cloudfunctions/--all/index.js'), ECHO_SOURCE);
  write(path.join(root, 'cloudfunctions/broken/index.js'), 'exports.main = (');
  for (const [folder, error] of [
    ['cloudfunctions', /^cloudfunctions is not a function/],
    ['cloudfunctions/--all', /"--all" is not a valid function name/],
    ['cloudfunctions/broken', /SyntaxError|Unexpected end/],
    [undefined, /context menu/],
  ]) {
    await editor.run('deploy', folder);
    assert.match(editor.errors.pop(), error);
  }
  assert.deepEqual(editor.infos, []);
});

test('a call passes the event unchanged and offers it again', async (t) => {
  const editor = open(t);
  const text = '你好 $(echo x) `y` & %PATH% "\'\\';
  editor.input = JSON.stringify({ text });
  await editor.run('invoke', ECHO);
  assert.deepEqual(editor.errors, []);
  assert.ok(editor.channels.yunbase.includes(`"text": ${JSON.stringify(text)}`), editor.channels.yunbase);

  const output = editor.channels.yunbase;
  editor.input = undefined;
  await editor.run('invoke', ECHO);
  assert.equal(editor.channels.yunbase, output);
  const { value, validateInput } = editor.prompts[1];
  assert.deepEqual([value, validateInput(value), validateInput('{text')], [JSON.stringify({ text }), undefined, 'The event is not valid JSON.']);
});

test('a failed call shows its error without links', async (t) => {
  const editor = open(t);
  editor.input = '{"error": "see [this](command:yunbase.deploy)"}';
  await editor.run('invoke', ECHO);
  assert.match(editor.errors[0], /^FUNCTION_INVOCATION_FAILED: see \[this\] \(command:/);
});

test('the error of a call leads to its trace', async (t) => {
  const editor = open(t);
  Object.assign(editor, { input: '{"text": "traced", "error": "no stock"}', pressesButtons: true });
  await editor.run('invoke', ECHO);
  assert.deepEqual(editor.errors.slice(1), []);
  assert.match(editor.channels.yunbase, /Loading the trace of \w+\n[^]*no stock/);
});

test('logs are followed until they are replaced, stopped, or the editor closes', async (t) => {
  const editor = open(t);
  const first = editor.run('followLogs', ECHO);
  const second = editor.run('followLogs', ECHO);
  await first;
  yunbase('fn', 'invoke', 'echo', '--data', '{"text": "followed"}', '--env', ENV);
  await until(() => editor.channels['yunbase logs'].includes('received followed'));
  assert.equal(editor.isStatusVisible, true);
  await Promise.all([editor.run('stopLogs'), second]);
  assert.equal(editor.isStatusVisible, false);

  const third = editor.run('followLogs', ECHO);
  editor.close();
  await third;
  assert.deepEqual(editor.errors, []);
});

test('cancelling stops the CLI and reports nothing', async (t) => {
  const editor = open(t, { path: write(path.join(work, 'slow'), '#!/bin/sh\necho started\nexec sleep 60') });
  const deploy = editor.run('deploy', ECHO);
  await until(() => editor.channels.yunbase.includes('started'));
  editor.cancel();
  await deploy;
  assert.deepEqual([editor.errors, editor.infos], [[], []]);
});

test('the console of the target is opened', async (t) => {
  const editor = open(t);
  for (const target of ['', 'https://a.example/, https://b.example', 'missing']) {
    editor.settings.target = target;
    await editor.run('openConsole');
  }
  const [node] = JSON.parse(fs.readFileSync(YUNBASE_DEV_JSON, 'utf8')).http;
  assert.deepEqual(editor.openedUrls, [`${node}/console/`, 'https://a.example/console/']);
  assert.match(editor.errors.join(), /^No development cluster was found in .*missing/);
  assert.equal((await fetch(editor.openedUrls[0])).status, 200);
});

test('nothing runs in an untrusted workspace, and the error is in the language of the editor', async (t) => {
  const editor = open(t, {}, { isTrusted: false, language: 'zh-cn' });
  for (const command of ['deploy', 'invoke', 'followLogs', 'openConsole', 'showTrace']) {
    await editor.run(command, ECHO);
    assert.match(editor.errors.pop(), /请先信任此工作区/);
  }
  assert.deepEqual([editor.channels, editor.prompts, editor.openedUrls], [{ yunbase: '', 'yunbase 日志': '' }, [], []]);
});

test('a relative path does not select a program', async (t) => {
  const relative = path.relative('.', write(path.join(work, 'relative/yunbase'), '#!/bin/sh'));
  override(t, process, 'env', { PATH: path.dirname(relative) });
  for (const setting of ['', relative]) {
    const editor = open(t, { path: setting });
    await editor.run('deploy', ECHO);
    assert.match(editor.errors.join(), /^The yunbase command was not found/);
  }
});

test('the binary of the npm package runs without its launcher', async (t) => {
  fs.symlinkSync(installNpmPackage('unix', `${process.platform}-${process.arch}`, 'yunbase'), path.join(work, 'unix/yunbase'));
  const editor = open(t, { path: '' });
  override(t, process, 'env', { PATH: [work, path.join(work, 'unix')].join(path.delimiter) });
  editor.input = ' --help ';
  await editor.run('showTrace');
  assert.match(editor.channels.yunbase, /<trace><--output=table><--><--help>$/);
});

test('on Windows, the binary runs without its .cmd shim', async (t) => {
  installNpmPackage('windows', 'win32-x64', 'yunbase.exe');
  write(path.join(work, 'windows/yunbase'), '#!/bin/sh\nexit 1');
  const shim = write(path.join(work, 'windows/yunbase.cmd'), '"%_prog%"  "%dp0%\\node_modules\\yunbase\\launcher.js" %*\r\n');
  const editor = open(t, { path: '' });
  override(t, process, 'env', { PATH: path.dirname(shim) });
  override(t, process, 'platform', 'win32');
  editor.input = 'a&b';
  await editor.run('showTrace');
  assert.match(editor.channels.yunbase, /<trace><--output=table><--><a&b>$/);

  write(shim, '@other.exe %*');
  await editor.run('showTrace');
  assert.match(editor.errors.join(), /^Cannot find the yunbase binary/);
});
