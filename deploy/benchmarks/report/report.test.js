// The summary table, the chart and publishing, on fixed measurements.
'use strict';

const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const os = require('node:os');
const { test } = require('node:test');
const { httpPost, load } = require('../load/generator');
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
    '| 30 functions, warm | 100 | 800 | 0 / 0 | 0 / 0 | 5.0 / 20 (0.25) | 300 / 400 (0.75) |',
    '| 30 functions, warm | 100 | 800 | 800 of 800 (3 in the warm-up) / 0 | 700 / 0 | none / 20 | 400 / 400 (1.00) |',
  ]);
  assert.ok(lines.includes('* Served at three times that rate: 450/s (90%)'));
  assert.deepEqual(sections['busy-day'].match(/^\*\*.*/gm), ['**One node, with `shared_workers`**', '**Three nodes, with `shared_workers`**']);
});

test('the requests of http are compared with the peer and the previous release, each if it ran', () => {
  const [get, steady] = [{ row: 'get', nodes: 1 }, { row: 'steady-nested', nodes: 3, rate: 100, calls: 5000, errors: 0, server_cpu_us_per_op: 900 }];
  const ours = [
    ...notes({ version: 'yunbase 2', seconds: 3, yunbase_build: { settings: 'a=1', orders: 50_000 } }),
    ...[3000, 5000].map((rate) => ({ name: 'yunbase', ...get, ...run(rate) })),
    { name: 'yunbase_warmup', ...get, errors: 2 },
    { name: 'yunbase_stored', ...get, errors: 1 },
    { name: 'yunbase', ...steady, p50_us: 1500, p99_us: 8000 },
  ];
  const others = [
    ...notes({ previous_build: { version: 'yunbase 1', settings: 'b=1' } }),
    ...[250, 150].map((us) => ({ name: 'previous', ...get, ...run(2000), server_cpu_us_per_op: us })),
    ...[0, 4].map((errors) => ({ name: 'peer', ...get, ...run(1000, errors), server_cpu_us_per_op: 400 })),
    { name: 'previous', ...steady, p50_us: 6000, p99_us: 20_000 },
    { name: 'peer', ...steady, p50_us: 2000, p99_us: 4000 },
  ];
  const report = (runs) => require('../suites/http').report(new Results(runs));
  const figures = (runs) => report(runs).printed.match(/^(\*\*|\| (An|The) ).*/gm);
  assert.deepEqual(figures([...ours, ...others]), [
    '**One node, 32 clients**',
    '| An order by id, from a page | 4,000 / 2,000 / 1,000 | 4.00 (3.00, 5.00) | 100 / 200 / 400 | 0.50 (0.40, 0.67) | 3 / 0 / 4 |',
    '**Three nodes, 5,000 calls at 100 a second**',
    '| The newest 20, through a nested call | 1.50 / 6.00 / 2.00 | 0.75 | 8.00 / 20.00 / 4.00 | 2.00 | 900 / 900 / 900 | 0 / 0 / 0 |',
  ]);
  assert.match(report([...ours, ...others]).printed, /is yunbase 1, with `b=1`\. Figures are yunbase \/ previous release \/ peer\./);
  assert.equal(figures(ours)[1], '| An order by id, from a page | 4,000 | 100 | 3 |');

  // Publishing one part of the suite must not erase the other.
  const alone = ['Get by id', "A user's newest 20", 'Update one', 'Insert one']
    .flatMap((workload) => ['yunbase', 'peer'].map((name) => ({ name, workload, orders: 1000, ...run(1000) })));
  const published = (runs) => Object.entries(report(runs).sections).filter(([, text]) => text).map(([name]) => name);
  assert.deepEqual([ours, alone, [...ours, ...alone]].map(published), [['http-requests'], ['http'], ['http', 'http-requests']]);
  assert.deepEqual([ours, [...ours, ...alone]].map((runs) => report(runs).rows.length), [0, 4]);
});

test('a list is correct only with exactly its orders, and a sample is compared in full', () => {
  const { PARSED_ONE_IN, listCheck } = require('../requests/answers');
  const order = (n) => ({ _id: `order${n}`, amount: n, at: new Date(n) });
  const checker = () => {
    const check = listCheck((n) => order(n)._id, order);
    return (answer) => check(Buffer.from(JSON.stringify(answer)), [2, 1]);
  };
  const extended = (n) => JSON.stringify({ _id: `order${n}`, amount: { $numberInt: String(n) }, at: { $date: { $numberLong: String(n) } } });
  for (const answerOf of [(positions) => positions.map(order), (positions) => ({ data: { list: positions.map(extended) } })]) {
    for (const [positions, isCorrect] of [[[2, 1], true], [[1, 2], false], [[2], false], [[2, 3], false], [[2, 1, 0], false], [[], false]]) {
      const check = checker();
      assert.deepEqual([check(answerOf(positions)), check(answerOf(positions))], [isCorrect, isCorrect], String(positions));
    }
  }
  assert.equal(checker()({ code: 'PERMISSION_DENIED' }), false);
  const check = checker();
  const verdicts = Array.from({ length: 2 * PARSED_ONE_IN }, () => check([order(2), { ...order(1), amount: 7 }]));
  assert.equal(verdicts.filter((isCorrect) => !isCorrect).length, 2);
});

test('the peer accepts only unexpired tokens of its own key', (t) => {
  const { issueToken, openidOf } = require('../shop/token');
  const token = issueToken('key', 'ann');
  assert.equal(openidOf('key', token), 'ann');
  for (const wrong of [issueToken('other', 'ann'), '']) assert.throws(() => openidOf('key', wrong), /signature/);
  t.mock.method(Date, 'now', () => Infinity);
  assert.throws(() => openidOf('key', token), /expired/);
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
    { name: 'imported', orders: 1000, errors: 7, failures: { SERVER_TIMEOUT: { count: 7 } }, last_failure_s: 20, has_recovered: false },
    { name: 'step', row: 'overload', timely_per_s: 500 },
    { name: 'burst', row: 'overload', visits: 480, errors: 0, timely: 470 },
    { name: 'mix', row: 'overload', timely_per_s: 450 },
    { name: 'overload', row: 'overload', timely_per_s: 400, notices: { sent: 8, refused: 0, delivered: 8, slowest_ms: 9 } },
    { name: 'purchases', row: 'purchases', served_per_s: 900, timely_per_s: 900 },
    { name: 'purchases', row: 'overload', served_per_s: 200, timely_per_s: 100 },
    { name: 'purchases', row: 'overload', served_per_s: 150, timely_per_s: 50, is_overload: true },
  ].map((run) => ({ ...load, ...run }))));
  for (const part of [/is 1\.50 times/, /\| 7 `SERVER_TIMEOUT` \|/, /failed after 20 s.*before the node had recovered/, /150 a second, 75%.* 50 a second, 50%/]) assert.match(printed, part);
  for (const part of [/480 calls, 0 failed and 470 were timely/, /400 a second, 80% of the most.*generator took 10%/]) assert.match(printed, part);
  assert.doesNotMatch(printed, /NaN|undefined/);
});

test('the sweep counts a failed query, and keeps it and the tuned rows out of its mean', () => {
  const query = (id, ours, theirs) => ({ name: 'query', orders: 1000, id, work: id, ours, theirs, first_ours: 9, first_theirs: 1 });
  const { sweep } = require('../suites/sweep').report(new Results([
    query('fast', 1, 32), query('slow', 8, 1), query('short', 4, 1), { name: 'query', orders: 1000, id: 'wrong', work: 'wrong', first_failure: 'different' },
    { name: 'work', orders: 1000, work: 'tuned', ours: 1, theirs: 1000 },
  ])).sections;
  for (const line of ['| Wrong or failed | 1 |', "over MongoDB's | 1.00 |", 'first run of each | 9.00 |', "twice MongoDB's time | `slow` |", '`wrong`: wrong | failed |']) {
    assert.ok(sweep.includes(line), line);
  }
  assert.doesNotMatch(sweep, /`fast`/);
});

test('the sweep accepts another order or choice only where the query leaves it open', async () => {
  const { isCorrect } = require('../sweep/answers');
  const [a, b, c] = [1, 2, 3].map((n) => ({ _id: n, n }));
  const ask = async ({ filter }) => [a, b, c].filter(({ _id }) => filter.$and[1]._id.$in.includes(_id));
  const check = (ours, sort) => isCorrect({ op: 'find', filter: {}, limit: 2, sort }, ours, [a, b], ask);
  assert.equal(await check([c, a]), true);
  assert.equal(await check([b, a], { n: 1 }), false);
  for (const wrong of [[a], [a, a], [a, { ...b, n: 5 }], [a, { _id: 4, n: 4 }]]) assert.equal(await check(wrong), false, JSON.stringify(wrong));
});
