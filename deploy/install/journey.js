// Follows a new user on Linux, macOS or Windows: `init`, `dev` and `deploy` serve a message board, in a folder with a space and
// Chinese characters. Usage: node deploy/install/journey.js, with yunbase installed globally from its npm tarballs.
//   YUNBASE_FUNCTIONS_RUNTIME  a directory that stands in for `fn setup`
//   JOURNEY_PORT    first of three free ports, 17650 by default
//   JOURNEY_REMOTE  JSON with the url, env, secretId and secretKey of a Linux node, to which the board then moves
//   JOURNEY_CTRL_C  on Windows, a program that runs a command in a new console and presses Ctrl-C there when its input ends
'use strict';

const assert = require('node:assert/strict');
const { execSync, spawn } = require('node:child_process');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { replaceShop } = require('../../node/tests/clients/mini-program/board');
const { createWx } = require('../../node/tests/clients/mini-program/wx');

const IS_WINDOWS = process.platform === 'win32';
const IS_LINUX = process.platform === 'linux';
const PORT = process.env.JOURNEY_PORT ?? '17650';
const URL = `http://127.0.0.1:${PORT}`;
const WAIT_MS = 180_000;
/** A package with a binary for each platform. */
const NATIVE = { '@node-rs/crc32': '1.10.6' };

// Wine's cmd echoes the first line of npm.cmd.
const [modules] = execSync('npm root --global', { encoding: 'utf8' }).trim().split('\n').slice(-1);
const launcher = [process.execPath, path.join(modules, 'yunbase', 'launcher.js')];
const binary = require.resolve(`@yunbase/${process.platform}-${process.arch}/bin/yunbase${IS_WINDOWS ? '.exe' : ''}`, { paths: [launcher[1]] });
const work = fs.mkdtempSync(path.join(os.tmpdir(), '云 开发-'));
const app = path.join(work, '我的 应用');
const image = randomBytes(200_000);
/** @type {Set<import('node:child_process').ChildProcess>} */
const children = new Set();

/**
 * Starts a command. `closed` waits for every process that shares its output.
 * @param {string[]} command
 * @param {string} [cwd]
 */
function start([program, ...words], cwd = app) {
  const child = spawn(program, words, { cwd });
  const run = { child, stdout: '', stderr: '', closed: once(child, 'close').finally(() => children.delete(child)) };
  children.add(child);
  child.stdout.setEncoding('utf8').on('data', (text) => (run.stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text) => (run.stderr += text));
  return run;
}

/**
 * Runs yunbase to its end.
 * @param {string[]} words
 * @param {{status?: number, cwd?: string, input?: Buffer}} [options]
 */
async function yunbase(words, { status = 0, cwd, input } = {}) {
  const run = start([...launcher, ...words], cwd);
  run.child.stdin.end(input);
  const [code] = await run.closed;
  assert.equal(code, status, `yunbase ${words.join(' ')}\n${run.stdout}${run.stderr}`);
  return run;
}

/** @param {() => unknown} check Repeated until it does not throw. */
async function until(check) {
  for (const deadline = Date.now() + WAIT_MS; ; await sleep(200)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/**
 * Writes files of the project with CRLF.
 * @param {Record<string, string | Buffer>} files
 */
function write(files) {
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(path.dirname(path.join(app, name)), { recursive: true });
    fs.writeFileSync(path.join(app, name), typeof content === 'string' ? content.replaceAll('\n', '\r\n') : content);
  }
}

/** @param {string} text Encoded as by `>` in Windows PowerShell. */
const utf16 = (text) => Buffer.from(`\ufeff${text}\r\n`, 'utf16le');
/** @param {string[]} words */
const invoke = async (...words) => JSON.parse((await yunbase(['fn', 'invoke', ...words, '-o', 'json'])).stdout);
/** @param {string} text */
const passed = (text) => console.log(`ok: ${text}`);

/**
 * Opens the board's page on a stand-in for a phone.
 * @param {(page: any, wx: any) => Promise<void>} use
 */
async function onPhone(use) {
  const wx = Object.assign(createWx(), { getAppBaseInfo: () => ({ language: 'zh_CN' }) });
  const folder = path.join(app, 'miniprogram');
  /** @type {any} */
  let page;
  Object.assign(globalThis, { wx, App: (/** @type {any} */ own) => own.onLaunch(), Page: (/** @type {any} */ own) => (page = own) });
  for (const file of Object.keys(require.cache)) if (file.includes('miniprogram')) delete require.cache[file];
  require(path.join(folder, 'app.js'));
  require(path.join(folder, 'pages', 'board', 'board.js'));
  page.setData = (/** @type {object} */ data) => Object.assign(page.data, data);
  page.onLoad();
  try {
    await until(() => assert.ok(page.data.live, `the watch has no snapshot: ${page.data.error}`));
    await use(page, wx);
  } finally {
    page.onUnload();
    wx.phone.close();
  }
}

/**
 * Checks that the watch shows the post with its image, and that the function counts it.
 * @param {any} page
 * @param {any} wx
 */
async function showsPost(page, wx) {
  await until(() => assert.equal(page.data.posts[0]?.text, '你好'));
  const { tempFilePath } = await wx.cloud.downloadFile({ fileID: page.data.posts[0].image });
  assert.ok(fs.readFileSync(tempFilePath).equals(image), 'the image differs from the uploaded file');
  await page.callSummary();
  assert.deepEqual([page.data.error, page.data.summary.total], ['', 1]);
}

/**
 * Starts `dev` in the foreground, and returns it with the processes that must end with it.
 * @param {string[]} program
 */
async function startDev(program) {
  const run = start([...program, 'dev']);
  await until(() => assert.match(run.stderr, /is ready/));
  return { run, pids: await processes() };
}

/** The node and a worker. On Linux a worker has process ids of its own. */
async function processes() {
  const { pid } = await invoke('native');
  const { nodes } = JSON.parse(fs.readFileSync(path.join(app, '.yunbase', 'dev.json'), 'utf8'));
  return IS_LINUX ? [nodes[0].pid] : [nodes[0].pid, pid];
}

/** @param {number[]} pids */
const areGone = (pids) => until(() => pids.forEach((pid) => assert.throws(() => process.kill(pid, 0), `process ${pid} is still running`)));

async function createProject() {
  assert.match(execSync('yunbase --version', { encoding: 'utf8' }), /^yunbase /);
  const { stderr } = await yunbase(['init', path.basename(app), '--url', URL], { cwd: work });
  execSync(`${/^ {2}(cd .*)$/m.exec(stderr)?.[1]} && echo entered>entered.txt`, { cwd: work });
  assert.ok(fs.existsSync(path.join(app, 'entered.txt')), stderr);
  // The board has an image, which the shop lacks.
  replaceShop(app);
  write({
    'cloudfunctions/summary/config.json': utf16('{"timeout": 60}'),
    'cloudfunctions/native/config.json': '\ufeff{"timeout": 60}\n',
    'cloudfunctions/native/package.json': JSON.stringify({ dependencies: NATIVE }),
    'cloudfunctions/native/.yunbaseignore': utf16('*.txt'),
    'cloudfunctions/native/lib/版本.js': 'module.exports = 1;\n',
    'cloudfunctions/native/index.js': `const { crc32 } = require('@node-rs/crc32');
      exports.main = async (event) => ({ crc: crc32('a'), version: require('./lib/版本'), pid: process.pid, name: event.name });\n`,
  });
  passed('init');
}

async function serveDetached() {
  if (!IS_LINUX) assert.match((await yunbase(['dev', '--nodes', '3'], { status: 2 })).stderr, /--nodes.*needs Linux/);
  const { stderr } = await yunbase(['dev', '--detach', '--port', PORT]);
  assert.equal(/no sandbox/.test(stderr), !IS_LINUX, stderr);
  await yunbase(['dev', '--detach'], { status: 5 });
  await yunbase(['deploy']);
  await yunbase(['status']);
  assert.match(await (await fetch(`${URL}/console/`)).text(), /<script/);
  assert.match(await (await fetch(`${URL}/console/manual/zh-CN/start/first-app`)).text(), /yunbase init my-app/);
  passed('dev, deploy, the console and the manual');

  await onPhone(async (page, wx) => {
    page.setData({ draft: '你好', draftImage: wx.phone.tempFile(image, '.png') });
    await page.send();
    assert.equal(page.data.error, '');
    await showsPost(page, wx);
  });
  passed("the board's document, file, watch and function");

  const { crc, name } = await invoke('native', '--data', "{'name':'安'}");
  assert.deepEqual([crc, name], [0xe8b7be43, '安']);
  assert.match((await yunbase(['fn', 'invoke', 'native', '--data', '-'], { input: utf16('{"name":"波"}') })).stdout, /波/);
  write({ '相 册/夏天/海.txt': 'sea' });
  await yunbase(['storage', 'cp', '-r', path.toNamespacedPath(path.join(app, '相 册')), ':album/']);
  assert.equal((await yunbase(['storage', 'cp', ':album/夏天/海.txt', '-'])).stdout, 'sea');
  await yunbase(['storage', 'cp', '-r', ':album/', path.join(work, 'copy')]);
  assert.equal(fs.readFileSync(path.join(work, 'copy', '夏天', '海.txt'), 'utf8'), 'sea');
  passed('a native package, UTF-16 input, and a folder of files');

  let pids = await processes();
  process.kill(pids[0], 'SIGKILL');
  await areGone(pids);
  await yunbase(['dev', '--detach', '--lan=127.0.0.1']);
  await onPhone(showsPost);
  passed('the data survives a kill');

  pids = await processes();
  await yunbase(['dev', 'stop']);
  await areGone(pids);
  assert.match(fs.readFileSync(path.join(app, '.yunbase', 'node1', 'node.log'), 'utf8'), /stopping[^]*stopped/);
  passed('dev stop leaves no process');
}

async function serveInForeground() {
  let { run, pids } = await startDev(launcher);
  write({ 'cloudfunctions/native/lib/版本.js': 'module.exports = 2;\n' });
  await until(async () => assert.equal((await invoke('native')).version, 2, run.stderr));
  passed('a saved function reloads');

  const ends = async (/** @type {string} */ how) => {
    await areGone(pids);
    await until(() => assert.ok(!children.has(run.child), `dev is still running:\n${run.stderr}`));
    passed(`${how} leaves no process`);
  };
  run.child.kill('SIGKILL');
  await ends('killing the launcher');

  ({ run, pids } = await startDev([binary]));
  run.child.kill('SIGKILL');
  await ends('killing dev');

  const keyboard = process.env.JOURNEY_CTRL_C;
  if (IS_WINDOWS && !keyboard) return console.log('skipped: Ctrl-C, which Node.js cannot send on Windows');
  ({ run, pids } = await startDev(keyboard ? [keyboard, ...launcher] : launcher));
  if (keyboard) run.child.stdin.end();
  else run.child.kill('SIGINT');
  await ends('Ctrl-C');
  assert.deepEqual([(await run.closed)[0], /stopping; data is kept/.test(run.stderr)], [0, true], run.stderr);
}

/** @param {Record<string, string>} remote */
async function moveToServer({ url, env, secretId, secretKey }) {
  write({
    'secret.txt': utf16(secretKey),
    'cloudfunctions/web/config.json': '{"timeout": 60}',
    'cloudfunctions/web/scf_bootstrap': '#!/bin/bash\nexport PORT=9000\n/var/lang/node18/bin/node app.js\n',
    'cloudfunctions/web/app.js': "require('http').createServer((request, response) => response.end('served')).listen(process.env.PORT);\n",
  });
  Object.assign(process.env, { YUNBASE_SECRET_ID: secretId, YUNBASE_SECRET_KEY_FILE: path.join(app, 'secret.txt') });
  const target = ['--target', url, '--env', env];
  await yunbase(['migrate', app, '--url', url]);
  assert.ok(fs.readFileSync(path.join(app, 'miniprogram', 'app.js'), 'utf8').includes(url));
  // A deploy waits until each function has loaded, and an HTTP function until its server listens.
  const { stderr } = await yunbase(['deploy', app, ...target]);
  assert.doesNotMatch(stderr, /^warning/m);
  await yunbase(['db', 'insert', 'posts', '-', ...target], { input: utf16('{"text": "你好"}') });
  assert.equal((await invoke('summary', ...target)).total, 1);
  assert.equal((await invoke('native', ...target)).crc, 0xe8b7be43);
  assert.match((await yunbase(['fn', 'invoke', 'web', ...target])).stdout, /served/);
  passed(`migrate and deploy reach ${url}`);
}

async function main() {
  try {
    // The checks read messages, which follow the system's language.
    process.env.LANGUAGE = 'en';
    // For the stand-in of a phone.
    fs.writeFileSync(path.join(work, 'package.json'), '{}');
    execSync('npm install --ignore-scripts --loglevel=error ws@8.23.4', { cwd: work });
    process.env.YUNBASE_MINI_PROGRAM_DIR = work;
    await createProject();
    await serveDetached();
    await serveInForeground();
    if (process.env.JOURNEY_REMOTE) await moveToServer(JSON.parse(process.env.JOURNEY_REMOTE));
    console.log('journey: ok');
  } catch (error) {
    console.error(error);
    const log = path.join(app, '.yunbase', 'node1', 'node.log');
    if (fs.existsSync(log)) console.error(`The end of the node's log:\n${fs.readFileSync(log, 'utf8').slice(-4000)}`);
    process.exitCode = 1;
  }
  for (const child of children) child.kill('SIGKILL');
  await start([binary, 'dev', 'stop', '--dir', path.join(app, '.yunbase')], os.tmpdir()).closed;
  fs.rmSync(work, { recursive: true, maxRetries: 10 });
  process.exit();
}

main();
