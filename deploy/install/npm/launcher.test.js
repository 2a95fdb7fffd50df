// Tests the packed launcher, with a shell script in place of the binary.
'use strict';

const assert = require('node:assert/strict');
const { execFileSync, spawn, spawnSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { test } = require('node:test');

const PLATFORM = `${process.platform}-${process.arch}`;

// Unpacks the launcher and, if there is a script, a platform package. Returns the arguments of node that run the launcher.
function install(t, script, { platform = PLATFORM, version = '1.2.3', shell = '/bin/sh' } = {}) {
  const work = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase launcher-'));
  t.after(() => fs.rmSync(work, { recursive: true }));
  const unpack = (name, ...args) => {
    const tarball = execFileSync(path.join(__dirname, 'pack'), [work, ...args], { encoding: 'utf8' }).trim();
    const cwd = path.join(work, 'node_modules', name);
    fs.mkdirSync(cwd, { recursive: true });
    execFileSync('tar', ['--extract', '--strip-components=1', '--file', tarball], { cwd });
  };
  unpack('yunbase', '1.2.3');
  if (script) {
    fs.writeFileSync(`${work}/binary`, `#!${shell}\n${script}\n`);
    unpack(`@yunbase/${platform}`, version, platform, `${work}/binary`);
  }
  const [system, arch] = platform.split('-');
  fs.writeFileSync(`${work}/platform.js`, `Object.defineProperties(process, { platform: { value: '${system}' }, arch: { value: '${arch}' } });`);
  return ['--require', `${work}/platform.js`, `${work}/node_modules/yunbase/launcher.js`];
}

const run = (args, input) => spawnSync(process.execPath, args, { encoding: 'utf8', input });

function assertFails(launcher, message) {
  const { status, stderr } = run(launcher);
  assert.equal(status, 1);
  assert.ok(stderr.includes(message), stderr);
}

test('passes on arguments, standard streams and the exit code', (t) => {
  const launcher = install(t, 'printf "[%s]" "$@"; cat >&2; exit 5');
  const { status, stdout, stderr } = run([...launcher, '--help', '', 'a "b" $c *', '文档'], 'input');
  assert.deepEqual([status, stdout, stderr], [5, '[--help][][a "b" $c *][文档]', 'input']);
});

test('passes on signals and waits for the binary', { timeout: 60_000 }, async (t) => {
  const launcher = install(t, 'trap "exit 7" "$1"; echo ready; for i in $(seq 300); do sleep 0.1; done');
  for (const signal of ['HUP', 'INT', 'TERM']) {
    const child = spawn(process.execPath, [...launcher, signal]);
    await once(child.stdout, 'data');
    child.kill(`SIG${signal}`);
    assert.deepEqual(await once(child, 'exit'), [7, null]);
  }
});

test('ends with the signal that ended the binary', (t) => {
  const launcher = install(t, 'kill -s "$1" $$');
  assert.equal(run([...launcher, 'TERM']).signal, 'SIGTERM');
  assert.equal(run([...launcher, 'KILL']).signal, 'SIGKILL');
  assert.equal(run([...launcher, 'PIPE']).status, 141);
});

test('finds the binary in the package for Windows', (t) => {
  assert.match(run(install(t, 'echo "$0"', { platform: 'win32-x64' })).stdout, /win32-x64\/bin\/yunbase\.exe\n/);
});

test('refuses an old Node.js', (t) => {
  const old = "data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.1.0' })";
  assertFails(['--import', old, ...install(t, 'true')], 'needs Node.js 26 or later, but this is 24.1.0');
});

test('names an unsupported platform', (t) => {
  assertFails(install(t, null, { platform: 'freebsd-x64' }), 'no binary for freebsd-x64; the supported platforms are darwin-arm64, ');
});

test('names a missing optional package', (t) => {
  assertFails(install(t, null), `the optional package @yunbase/${PLATFORM} is not installed`);
});

test('refuses the binary of another version', (t) => {
  assertFails(install(t, 'true', { version: '1.2.2' }), 'has version 1.2.2 instead of 1.2.3');
});

test('explains a missing loader', (t) => {
  assertFails(install(t, 'true', { shell: '/nonexistent' }), 'needs a system with glibc');
});
