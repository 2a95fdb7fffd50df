'use strict';
// One node with little memory and a process for each call: nested calls, a burst, more calls than it can serve, and its budget.

const test = require('node:test');
const assert = require('node:assert/strict');
const { readFileSync, readdirSync } = require('node:fs');

const TOTAL_MIB = 512;
const { nodes } = require('../clients/js/own-cluster')({ portOffset: 480, count: 1, env: { YUNBASE_TOTAL_MEMORY_MIB: String(TOTAL_MIB) } });
const { call, deploy, eventually, pause } = require('./harness');

const HOGS = ['a', 'b', 'c', 'd', 'e', 'f'].map((letter) => `hog-${letter}`);
const HOG_MIB = 100;

/** Reads below `/proc`, where a process may be gone at any time. */
function proc(reader, file, gone) {
  try {
    return reader(`/proc/${file}`, 'utf8');
  } catch {
    return gone;
  }
}
const read = (file) => proc(readFileSync, file, '');

function descendants(pid) {
  const threads = proc(readdirSync, `${pid}/task`, []);
  const children = threads.flatMap((thread) => read(`${pid}/task/${thread}/children`).split(' ').filter(Boolean));
  return children.flatMap((child) => [child, ...descendants(child)]);
}

const privateMib = (pid) => Number(read(`${pid}/status`).match(/RssAnon:\s*(\d+)/)?.[1] ?? 0) / 1024;
const times = (count, each) => Array.from({ length: count }, (_, number) => each(number));

test.before(() => {
  const hog = `const held = Buffer.alloc(${HOG_MIB} << 20, 1); exports.main = async () => held.length >> 20`;
  deploy({
    echo: { timeout: 60, source: 'let last; exports.main = async ({ n }) => { last = n; await null; return last }' },
    slow: { timeout: 5, source: 'exports.main = async () => { await new Promise((done) => setTimeout(done, 1000)); return 1 }' },
    router: {
      timeout: 60,
      source: `const cloud = require('wx-server-sdk');
        cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
        exports.main = async ({ n, depth }) =>
          (depth === 0 ? n : (await cloud.callFunction({ name: 'router', data: { n, depth: depth - 1 } })).result);`,
    },
    ...Object.fromEntries(HOGS.map((name) => [name, { timeout: 60, source: hog }])),
  });
});

test('idle workers end until the node and its workers are within the budget', async () => {
  for (const name of HOGS) assert.equal(await call(name), HOG_MIB);
  const [{ pid }] = nodes();
  await eventually(1, () => {
    const workersMib = descendants(pid).reduce((sum, child) => sum + privateMib(child), 0);
    assert.ok(workersMib <= Math.max(TOTAL_MIB - privateMib(pid), 256), `workers hold ${workersMib} MiB`);
  }, 60000);
  assert.equal(await call(HOGS[0]), HOG_MIB);
});

test('the kernel would end any worker before the node', async () => {
  await call('echo', { n: 0 });
  const [{ pid }] = nodes();
  const workers = descendants(pid).filter((child) => read(`${child}/cmdline`).includes('worker.js'));
  const scores = workers.map((worker) => read(`${worker}/oom_score_adj`).trim()).filter(Boolean);
  assert.deepEqual([...new Set(scores)], ['1000']);
  assert.equal(read(`${pid}/oom_score_adj`), read('self/oom_score_adj'));
});

test('a function that calls itself answers more callers than it may have workers', async () => {
  for (const depth of [1, 3]) {
    const answers = await Promise.all(times(60, (n) => call('router', { n, depth })));
    assert.deepEqual(answers, times(60, (n) => n));
  }
});

test('a burst of 1,000 calls is queued', async () => {
  assert.deepEqual(await Promise.all(times(1000, (n) => call('echo', { n }))), times(1000, (n) => n));
});

test('past its capacity the node refuses calls without queuing them, and serves the others', async () => {
  const outcomes = [];
  const pending = [];
  const isEarly = (outcome) => /a new call would wait \d+ s/.test(outcome.message);
  // 20 workers serve at most 20 calls a second.
  while (!outcomes.some(isEarly)) {
    assert.ok(pending.length < 2000, 'no call was refused');
    pending.push(...times(5, () => call('slow').catch((error) => error).then((outcome) => outcomes.push(outcome))));
    await pause(100);
  }
  await Promise.all(pending);
  assert.ok(outcomes.includes(1));
  for (const outcome of outcomes) if (outcome !== 1) assert.equal(outcome.code, 'FUNCTION_EXCEED_RESOURCE_LIMIT', outcome.message);
  assert.equal(await call('slow'), 1);
});
