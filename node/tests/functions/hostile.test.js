'use strict';
// Functions that are meant to bring the service down: each ends with its documented error, and the functions of others hardly notice.

const test = require('node:test');
const assert = require('node:assert/strict');
const { readdirSync, readFileSync } = require('node:fs');
const { call, dev, eventually, failure, rows } = require('./harness');
const { BOMB, TIMEOUT_S, deployHostile, functions, names, neighbour } = require('./hostile');

/** Longest that an answer may take beyond the function's own time: the start of a process, and what a busy machine adds. */
const GRACE_MS = 5000;
const LOOK_MS = 1000;

test.before(deployHostile);

/** Processes of this machine with `text` in their command line. */
const processes = (text) => readdirSync('/proc').filter((pid) => {
  try {
    return /^\d+$/.test(pid) && readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(text);
  } catch {
    return false;
  }
});

/** A node moves a function out of its shared worker when it has seen the harm, so all calls go to the same one. */
const FIRST_NODE = { node: dev.http[0] };

for (const [title, [codes, words, , settings]] of Object.entries(functions)) {
  test(`FN02: a function that ${title} ${codes ? 'fails by name' : 'harms nobody'}`, async () => {
    const began = Date.now();
    if (codes) {
      const failed = await failure(call(names[title], {}, FIRST_NODE));
      assert.ok(codes.split(' ').includes(failed.code), `${failed.code}: ${failed.message}`);
      assert.match(failed.message, words);
      assert.ok(failed.requestId);
    } else {
      assert.equal(await call(names[title], {}, FIRST_NODE), 'well');
    }
    const took = Date.now() - began;
    assert.ok(took < (settings?.timeout ?? TIMEOUT_S) * 1000 + GRACE_MS, `${took} ms`);
    assert.equal(await call(neighbour, title, FIRST_NODE), title);
  });
}

test('nothing is left of their processes', async () => {
  await eventually(1, () => assert.deepEqual(processes(BOMB), []));
});

test('FN11: of what is printed without end the beginning is kept, and the rest is counted', async () => {
  await eventually(1, () => {
    const [entry] = rows('fn', 'logs', names['prints without end']);
    const kept = entry.lines.reduce((bytes, line) => bytes + line.text.length, 0);
    assert.ok(kept > 1000 && kept <= 1 << 20 && entry.cut_bytes > 0, `${kept} bytes kept, ${entry.cut_bytes} cut`);
  });
});

/** Calls the neighbour through the first node, for `ms` and at least ten times. `deploy/benchmark functions --hostile` measures its latency. */
async function look(ms) {
  for (let calls = 0, until = Date.now() + ms; calls < 10 || Date.now() < until; calls++) {
    assert.equal(await call(neighbour, 1, FIRST_NODE), 1);
  }
}

/** Some at the same time, so that a node has every kind of trouble. */
const rounds = [
  ['never returns', 'prints without end'],
  ['allocates bytes without end', 'allocates objects without end'],
  ['returns 100 MB', 'ends its process', 'starts processes without end'],
];

for (const titles of rounds) {
  test(`another function is still answered while one ${titles.join(', and one ')}`, async () => {
    let over = false;
    const attacks = titles.map(async (title) => {
      while (!over) await call(names[title], {}, FIRST_NODE).catch(() => {});
    });
    await look(LOOK_MS).finally(() => (over = true));
    await Promise.all(attacks);
  });
}
