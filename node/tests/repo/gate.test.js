'use strict';
// Runs deploy/test in a repository that has a small plan, and a stand-in for each program other than Node.js.

const assert = require('node:assert/strict');
const { execFileSync, spawnSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { test } = require('node:test');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { ROOT, parse } = require('../../../deploy/lib/gate/plan');
const { count, summarize } = require('../../../deploy/lib/gate/results');
const { limitSeconds, schedule } = require('../../../deploy/lib/gate/slots');
const { start } = require('../lib/processes');
const { until } = require('../lib/wait');

const PLAN = `formatting gate own 1
warnings gate own 1
rust:a gate own 1
rust:a@slow full own 9 9 3
chaos:set:pause gate exclusive 1
js/a.test.js gate cluster 1
js/b.test.js full own 1 1 4
node/console/tests/parts/a.spec.ts gate own 1`;
const PROGRAMS = [
  ...['cargo', 'clippy-driver', 'python3'].map((name) => `bin/${name}`), 'node/console/run',
  ...['debug', 'release'].flatMap((profile) => [`target/${profile}/yunbase`, `target/${profile}/jepsen-style-tests`]),
];
const WITHOUT_INSTALLING = `
  ensure_packages() { :; }; unpack_packages() { :; }; install_tool() { :; }; ensure_chromium() { chromium=; }
  npm_packages() { echo "$1"; }; python_packages() { echo "$1"; }`;
const TEST_FILE = "require('node:test')('a', () => require('fs').appendFileSync(process.env.CALLS, `${__filename}\\n`));";

function project(t) {
  const root = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-gate-')));
  t.after(() => fs.rmSync(root, { recursive: true }));
  const at = (file) => path.join(root, file);
  const write = (file, text = '', mode) => {
    fs.mkdirSync(path.dirname(at(file)), { recursive: true });
    fs.appendFileSync(at(file), text, { mode });
  };
  const install = (program) => write(program, fs.readFileSync(path.join(__dirname, 'stand-in.sh')), 0o755);
  const env = { PATH: `${root}/bin:${process.env.PATH}`, HOME: root, TMPDIR: os.tmpdir(), CALLS: at('calls'), CARGO_TARGET_DIR: at('target'), ROCKSDB_LIB_DIR: root };
  const git = (...words) => execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@localhost', ...words], { cwd: root, env, stdio: 'pipe' });
  const commit = () => git('commit', '--allow-empty', '--message', 'Empty');

  for (const file of ['deploy/test', 'deploy/cargo', 'deploy/lib', 'node/tests/clients/compat']) fs.cpSync(path.join(ROOT, file), at(file), { recursive: true });
  write('deploy/lib/common.sh', WITHOUT_INSTALLING);
  write('node/tests/plan.tsv', PLAN);
  write('.gitignore', '.cache\ncalls\n');
  for (const { file } of parse(PLAN)) if (file) write(file, TEST_FILE);
  for (const file of ['Cargo.lock', 'calls', '.cache/yunbase/functions-runtime/installed-26']) write(file);
  PROGRAMS.forEach(install);
  git('init');
  commit();

  function run(words, variables, script = 'deploy/test') {
    fs.writeFileSync(env.CALLS, '');
    const { status, stdout, stderr } = spawnSync(at(script), words.split(' ').filter(Boolean), { env: { ...env, ...variables }, encoding: 'utf8' });
    return { status, stdout, stderr, calls: fs.readFileSync(env.CALLS, 'utf8'), last: stdout.trimEnd().split('\n').at(-1) };
  }
  const isHanging = () => spawnSync('flock', ['--nonblock', env.CALLS, 'true']).status !== 0;
  return { at, commit, env, install, isHanging, run, write };
}

test('a run takes the gate rows part by part, counts the others, and also works without namespaces', (t) => {
  const { install, run } = project(t);
  install('bin/unshare');
  const { status, calls, stdout, stderr } = run('', { FAIL: '^unshare' });
  assert.equal(status, 0, stdout + stderr);
  assert.match(calls, /cargo fmt.*binary_id\(=a\) - test\(slow\).*suite --only set:pause.*dev --nodes 3.*a\.test\.js.*dev stop.*a\.spec\.ts/s);
  assert.doesNotMatch(calls, /b\.test\.js|& test\(slow\)/);
  assert.match(stdout, /^omitted 7 tests in 2 rows that were not selected.*\n\d+ passed, 0 failed\n$/m);
  assert.match(run('--full', { FAIL: '^unshare' }).calls, /--release.*& test\(slow\).*b\.test\.js/s);
});

test('--binary replaces the release build, and --resume notices another binary', (t) => {
  const { at, run, write } = project(t);
  const words = '--full --only chaos,js/a.test.js --binary';
  const binary = at('.cache/shipped');
  write('.cache/shipped', '#!/bin/sh\necho "shipped $*" >>"$CALLS"\n', 0o755);
  const { status, calls, stderr } = run(`${words} ${path.relative('.', binary)}`);
  assert.equal(status, 0, stderr);
  assert.match(calls, /suite --only set:pause.*shipped dev --nodes 3/s);
  assert.doesNotMatch(calls, /--release/);
  fs.appendFileSync(binary, '\n');
  assert.match(run(`${words} ${binary} --resume`).stdout, /^passed with an earlier binary or source: chaos/m);
  assert.match(run(words).stderr, /--binary needs the path/);
});

test('a failure stops the run, only --resume remembers it, and the selection never changes', (t) => {
  const { commit, run } = project(t);
  const listed = run('--list').stdout;
  const failed = run('', { FAIL: 'suite' });
  assert.equal(failed.status, 1);
  assert.match(failed.stdout, /^omitted at least 2 tests in 2 rows because the run ended early.*\nfailed rows: chaos:set:pause\n\d+ passed, 1 failed\n$/m);
  commit();
  assert.equal(run('--list', { YUNBASE_TEST_SLICE: '3', CI: 'true' }).stdout, listed);

  const resumed = run('--resume');
  assert.equal(resumed.status, 0);
  assert.match(resumed.calls, /suite.*a\.test\.js/s);
  assert.doesNotMatch(resumed.calls, /cargo fmt|nextest run/);
  assert.match(resumed.stdout, /^passed with an earlier binary or source: formatting,warnings,rust:a$/m);

  const again = run('--keep-going', { COMPILER_OUTPUT: 'warning: unused' });
  assert.equal(again.status, 1);
  assert.match(again.stdout, /^failed rows: warnings$/m);
  assert.match(again.calls, /cargo fmt.*a\.spec\.ts/s);
});

test('a failed check ends the build, and a failed build ends a run that keeps going', async (t) => {
  const { isHanging, run } = project(t);
  const check = run('', { FAIL: 'cargo fmt', HANG: 'cargo build' });
  assert.deepEqual([check.status, check.last], [1, '0 passed, 1 failed']);
  await until(() => !isHanging());
  const build = run('--keep-going', { FAIL: 'cargo build' });
  assert.deepEqual([build.status, build.last], [1, '1 passed, 1 failed']);
  assert.doesNotMatch(build.calls, /nextest|suite/);
});

test('a signal or its time limit ends a row with its processes', async (t) => {
  const { at, env, isHanging, run, write } = project(t);
  const running = start(at('deploy/test'), ['--only', 'formatting'], { env: { ...env, HANG: 'cargo fmt' } });
  await until(isHanging);
  assert.deepEqual(await running.stop('SIGTERM'), [1, null]);
  await until(() => !isHanging());

  assert.deepEqual([1, 100].map((seconds) => limitSeconds({ seconds }, false)), [180, 500]);
  write('deploy/lib/gate/slots.js', 'module.exports.limitSeconds = () => 0.5;');
  assert.match(run('--only formatting', { HANG: 'cargo fmt' }).stdout, /stopped at its limit.*0 passed, 1 failed\n$/s);
  await until(() => !isHanging());
});

test('source checks need no build, --record writes the plan, and a missing file fails', (t) => {
  const { at, run } = project(t);
  assert.doesNotMatch(run('--only formatting').calls, /cargo build/);
  fs.rmSync(at('node/tests/js/a.test.js'));
  assert.equal(run('--only js --keep-going --record').last, '1 passed, 1 failed');
  assert.match(fs.readFileSync(at('node/tests/plan.tsv'), 'utf8'), /^js\/a.test.js gate cluster 1\njs\/b.test.js\tfull\town\t\d+\t\d+\t1$/m);
});

test('only the content of a file makes it new to cargo, and `fmt` runs in the clone', (t) => {
  const { at, run, write } = project(t);
  const copy = (file) => at(`.cache/yunbase/source/${file}`);
  const cargo = (words) => run(words, {}, 'deploy/cargo').calls;
  for (const file of ['same.rs', 'changed.rs', 'removed.rs']) write(file, 'a');
  assert.equal(cargo('build'), `cargo build --manifest-path ${copy('Cargo.toml')}\n`);
  fs.writeFileSync(at('changed.rs'), 'b');
  for (const file of [copy('same.rs'), copy('changed.rs'), at('changed.rs')]) fs.utimesSync(file, 1, 1);
  fs.rmSync(at('removed.rs'));
  cargo('build');
  assert.deepEqual(['same.rs', 'changed.rs'].map((file) => fs.statSync(copy(file)).mtimeMs > 1000), [false, true]);
  assert.deepEqual(['removed.rs', 'calls', 'target', '.git'].filter((file) => fs.existsSync(copy(file))), []);
  assert.equal(cargo('fmt'), 'cargo fmt\n');
});

test('rows start longest first in two slots, and exclusive ones alone', async () => {
  const [running, starts] = [new Set(), []];
  await schedule(parse('x gate exclusive 9\na gate own 1\nb gate own 3\nc gate own 2\ny gate exclusive 1'), async ({ item }) => {
    starts.push([...running.add(item)].join(''));
    await nextTurn();
    running.delete(item);
  }, 2);
  assert.deepEqual(starts, ['b', 'bc', 'ca', 'x', 'y']);
});

test('the output of each runner is counted', () => {
  for (const [status, output, expected] of [
    [100, '    test result: FAILED. 0 passed; 1 failed;\n     Summary [ 1.0s] 13 tests run: 12 passed (1 slow), 1 failed, 5 skipped', [12, 1, 0]],
    [0, 'test result: ok. 17 passed; 0 failed; 0 ignored', [17, 0, 0]],
    [1, 'ok 1 - a # SKIP needs root\n# pass 2\n# fail 3', [2, 3, 1]],
    [1, '  2 failed\n  1 skipped\n  10 passed (3.1s)', [10, 2, 1]],
    [0, ' Test Files  8 passed (8)\n      Tests  44 passed (44)', [44, 0, 0]],
    [null, '# pass 2\n# fail 0', [2, 1, 0]],
    [0, 'ok 1 - /empty.test.js\n# pass 1', [0, 1, 0]],
    [77, '', [0, 0, 6]],
  ]) {
    const { passed, failed, skipped } = count({ tests: 6 }, status, output);
    assert.deepEqual([passed, failed, skipped], expected, output);
  }
});

test('a slow row is named, and a slow machine is not', () => {
  const rows = parse('a gate own 10\nb gate own 100');
  const lines = (...times) => summarize(rows, rows, new Map(rows.map(({ item }, at) => [item, { item, seconds: times[at], passed: 1, failed: 0, skipped: 0 }]))).lines;
  assert.deepEqual(lines(30, 300), ['2 passed, 0 failed']);
  assert.deepEqual(lines(30, 100), ['took twice their usual share of the run: a', '2 passed, 0 failed']);
});

test('the compatibility table needs a result for each row, unless an omitted file names it', (t) => {
  const { at, write } = project(t);
  const { sections } = require('../clients/compat/surface.json');
  const [first, ...ids] = sections.flatMap(({ rows }) => Object.keys(rows));
  write('results', JSON.stringify({ ids, passed: true }));
  write('failure', JSON.stringify({ ids: [first], passed: false }));
  write('omitted', `test('${first}')`);
  const table = (options, ...results) =>
    spawnSync(process.execPath, [path.join(__dirname, '../clients/compat/table.js'), ...options, path.join(ROOT, 'docs/reference/compatibility.md'), ...results.map(at)]);
  assert.match(table([], 'results').stderr.toString(), new RegExp(`^${first}: no passing test`));
  assert.equal(table(['--omitted', at('omitted')], 'results').stderr.toString(), '');
  assert.equal(table(['--omitted', at('omitted')], 'results', 'failure').status, 1);
});
