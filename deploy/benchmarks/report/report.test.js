// The summary table, the chart and publishing, on fixed measurements.
'use strict';

const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const os = require('node:os');
const { test } = require('node:test');
const { NEWEST } = require('../../../node/tests/lib/compatibility');
const { httpPost, load } = require('../load/generator');
const { applyPolicy } = require('../policy');
const { chart } = require('./chart');
const { replaceSection } = require('./markdown');
const { Results } = require('./results');
const { comparison, summaryTable } = require('./summary');

/** @param {number} rate */
const run = (rate, errors = 0) => ({ ops_per_s: rate, server_cpu_us_per_op: 100, errors });
const row = (ours = [run(2000), run(4000)]) => comparison('A & B', { work: 'Get', ours, theirs: [run(1000), run(1000)] });
/** @type {(name: string, text: string) => string} */
const section = (name, text) => `<!-- benchmark:${name} -->\n\n${text}\n\n<!-- /benchmark:${name} -->\n`;
const notes = (values) => Object.entries(values).map(([name, value]) => ({ name, value }));

test('the summary has one heading per group', () => {
  const line = '| Get | 3,000/s | 1,000/s | 3.00 (2.00, 4.00) | 100 / 100 |';
  assert.deepEqual(summaryTable([row(), row()]).split('\n').slice(2), ['| **A & B** | | | | |', line, line]);
});

test('a comparison with failed requests is marked invalid and has no bar', () => {
  const rows = [row([run(9000, 2), run(9000)])];
  assert.match(summaryTable(rows), /^\| Get \(invalid: 2 failed\) \|/m);
  assert.doesNotMatch(chart(rows), /Get|NaN/);
});

test('bars are proportional to ratios, and labels are escaped', () => {
  const svg = chart([row(), row([run(1500), run(1500)])]);
  assert.deepEqual([...svg.matchAll(/width="(\d+)" height="14"/g)].map((match) => match[1]), ['500', '250']);
  assert.match(svg, />A &amp; B</);
});

test('only the named section is replaced, with literal text', () => {
  assert.equal(replaceSection(section('ab', 'x') + section('a', 'y'), 'a', '$&'), section('ab', 'x') + section('a', '$&'));
});

test('missing, unclosed and repeated markers are errors', () => {
  for (const page of ['', '<!-- benchmark:a -->', section('a', 'x').repeat(2)]) assert.throws(() => replaceSection(page, 'a', 'y'), /needs one/);
});

/** Saves a result of the suite `memory`, with Node.js as its binary, and publishes it into a page. `faults` are the rows of a second suite. */
function publish(t, page, { commit = '0123abcd4567', faults } = {}) {
  const folder = fs.mkdtempSync(`${os.tmpdir()}/benchmark-`);
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const input = notes({ idle_mib: 51.5, idle_anonymous_mib: 21.5, peak_mib: 601.5 }).map((note) => JSON.stringify(note)).join('\n');
  spawnSync(process.execPath, [`${__dirname}/main.js`, 'save', folder, 'memory', process.execPath], { input, env: { ...process.env, YUNBASE_BIN_COMMIT: commit } });
  const note = JSON.parse(fs.readFileSync(`${folder}/memory.json`, 'utf8')).at(-1);
  if (faults) fs.writeFileSync(`${folder}/faults.json`, JSON.stringify([note, ...faults.map((changes) => ({ ...note, name: 'row', version: note.value, ...changes }))]));
  fs.writeFileSync(`${folder}/benchmarks.md`, page);
  const { status, stderr } = spawnSync(process.execPath, [`${__dirname}/main.js`, 'publish', folder, folder], { encoding: 'utf8' });
  return { status, stderr, page: fs.readFileSync(`${folder}/benchmarks.md`, 'utf8'), hasChart: fs.existsSync(`${folder}/benchmarks.svg`) };
}

test('publishing saved results writes each figure once and keeps other sections', (t) => {
  const { status, page, hasChart } = publish(t, section('summary', 'old') + section('memory', 'old') + section('http', 'kept'));
  assert.equal(status, 0);
  assert.deepEqual(page.replace(process.version, '').match(/\d+\.5|old|kept/g), ['51.5', '601.5', '21.5', 'kept']);
  assert.match(page, /Measured with \S+ \(commit `0123abcd`\)/);
  assert.ok(hasChart);
});

test('results of several builds or of an unknown commit are published with a warning', (t) => {
  const page = section('summary', 'old') + section('memory', 'old') + section('faults', 'old');
  assert.doesNotMatch(publish(t, page, { faults: [{}] }).stderr, /warning|error/);
  for (const [options, message] of [
    [{ commit: '' }, /memory names no commit/],
    [{ faults: [{}, { commit: undefined }] }, /faults names no commit/],
    [{ faults: [{ commit: 'ffffffff' }] }, /different builds: memory from commit 0123abcd .* faults from commit ffffffff/],
    [{ faults: [{}, { checksum: '1' }] }, /different builds/],
  ]) {
    const { status, stderr, page: published } = publish(t, page, options);
    assert.equal(status, 0);
    assert.match(published, /601\.5/);
    assert.match(stderr, message);
  }
});

test('the generator counts wrong responses, and fails if none is correct', async (t) => {
  let requests = 0;
  const server = http.createServer((_, response) => response.end(++requests <= 2 ? 'refused' : 'served')).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const expecting = (marker) => load({ protocol: httpPost('/'), ports: [server.address().port], pids: [] }, () => ({ request: {}, marker }), 3, 0);
  const { errors, first_failure } = await expecting('served');
  assert.equal(errors, 2);
  assert.match(first_failure, /refused$/);
  await assert.rejects(expecting('other'), /no response was correct/);
});

test('a suite without a block is named, and stays out of the page and its summary', (t) => {
  const page = section('summary', 'kept');
  const { stderr, ...result } = publish(t, page);
  assert.deepEqual(result, { status: 0, page, hasChart: false });
  assert.match(stderr, /^skipped memory: /);
});

test('a block that has lost a marker fails the publishing', (t) => {
  const page = `${section('summary', 'kept')}<!-- /benchmark:memory -->`;
  const { stderr, ...result } = publish(t, page);
  assert.deepEqual(result, { status: 1, page, hasChart: false });
  assert.match(stderr, /needs one <!-- benchmark:memory -->/);
});

test('a caption names the settings that the suite noted', () => {
  const caption = (more) => new Results(notes({ version: 'yunbase 1.0.0', seconds: 3, ...more })).caption();
  const first = 'Measured with yunbase 1.0.0, in runs of 3 s.';
  assert.equal(caption({}), first);
  assert.equal(caption({ settings: 'default caches', mongodb_cache_gib: 0.5 }),
    `${first} Each node had default caches. Each MongoDB member had a cache of 0.5 GiB.`);
});

test('a busy day compares each mode with the same run of the peer, and shows failures', () => {
  const steady = { nodes: 1, row: 'thirty', rate: 100, calls: 800, errors: 0, retried: 0, p99_us: 20_000, peak_mib: 400 };
  const { printed, sections } = require('../suites/busy-day').report(new Results([
    { name: 'peer', ...steady },
    { name: 'yunbase', mode: 'shared', ...steady, p99_us: 5000, peak_mib: 300 },
    { name: 'yunbase', mode: 'processes', ...steady, errors: 800, warmup_errors: 3, retried: 700, p99_us: null },
    { name: 'yunbase', mode: 'shared', nodes: 3, row: 'capacity', highest_rate: 500, served_per_s: 450, peak_mib: 900 },
  ]));
  const lines = printed.split('\n');
  assert.deepEqual(lines.filter((line) => line.startsWith('| 30')), [
    '| 30 functions, warm | 100 | 0 / 0 | 0 / 0 | 5.0 / 20 (0.25) | 300 / 400 (0.75) |',
    '| 30 functions, warm | 100 | 800 of 800 (3 in the warm-up) / 0 | 700 / 0 | none / 20 | 400 / 400 (1.00) |',
  ]);
  assert.ok(lines.includes('* Served at three times that rate: 450/s (90%)'));
  assert.deepEqual(sections['busy-day'].match(/^\*\*.*/gm), ['**One node, with `shared_workers`**', '**Three nodes, with `shared_workers`**']);
});

test('busy-day finds unawaited work that is lost, repeated or stored under another user', async () => {
  const visits = new (require('../busy-day/visits').Visits)();
  const [ann, bob, cat] = ['ann', 'bob', 'cat', 'refused'].map((openid) => {
    const call = visits.track({ user: { openid }, isCorrect: () => true });
    if (openid !== 'refused') call.isCorrect();
    return { ...call.event.visit, _openid: openid, contextOpenid: openid };
  });
  const counts = async (...stored) => Object.entries(await visits.faults({ visitsOf: async () => stored }, 0)).map(([kind, { count }]) => `${count} ${kind}`);
  assert.deepEqual(await counts(ann, bob, cat), []);
  assert.deepEqual(await counts(ann, { ...ann, contextOpenid: 'bob' }, { ...cat, call: bob.call }), ['1 work lost', '1 work repeated', '2 work stored under another user']);
});

test('grown-shop relates each figure to its base in the same row', () => {
  const load = { work: 'Load', seconds: 20, rate: 1, timely_per_s: 0, retries: 0, failures: {}, p50_ms: null, p99_ms: null, delay_p99_ms: 1, cpu: { nodes: 0.8, generator: 0.1, other: 0 } };
  const { printed } = require('../suites/grown-shop').report(new Results([
    { name: 'automatic', p99_ms: 30 },
    { name: 'declared', p99_ms: 20 },
    { name: 'imported', orders: 1000, errors: 7, failures: { SERVER_TIMEOUT: { count: 7 } }, build_s: 10, last_failure_s: 20, has_recovered: false },
    { name: 'purchases', row: 'purchases', served_per_s: 900, timely_per_s: 900 },
    { name: 'purchases', row: 'overload', served_per_s: 200, timely_per_s: 100 },
    { name: 'purchases', row: 'overload', served_per_s: 150, timely_per_s: 50, is_overload: true },
  ].map((run) => ({ ...load, ...run }))));
  for (const part of [/is 1\.50 times/, /\| 7 `SERVER_TIMEOUT` \|/, /2\.00 times as long.*before the node had recovered/, /150 a second, 75%.* 50 a second, 50%/]) assert.match(printed, part);
  assert.doesNotMatch(printed, /NaN|undefined/);
});

test('a binary gets the newest compatibility, or else the switches that it has', async () => {
  const applied = (known, overrides) => applyPolicy(() => known, { 'callers.paid': '@wechat', ...overrides });
  assert.match(NEWEST, /^\d+\.\d+$/);
  assert.deepEqual(await applied('shared_workers auto_indexes compatibility'), [`compatibility=${NEWEST}`, 'callers.paid=@wechat']);
  assert.deepEqual(await applied('shared_workers auto_indexes', { shared_workers: false }), ['shared_workers=false', 'auto_indexes=true']);
  assert.deepEqual(await applied('trace_payloads', { shared_workers: false }), ['trace_payloads=false']);
  // The node refuses this, so that no figure is labelled with a setting that it lacked.
  assert.deepEqual(await applied('', { shared_workers: true }), ['shared_workers=true']);
});
