'use strict';
// A node, a leader and a worker die under load, on a cluster of its own: whoever calls gets a result or an error with a name, and soon all is well.

const test = require('node:test');
const assert = require('node:assert/strict');
const { readFileSync, readdirSync } = require('node:fs');
const { nodes, run, status } = require('../clients/js/own-cluster')({ portOffset: 450 });
const { call, db, deploy, deployWithoutPackages, eventually, newFunction, newName, pause } = require('./harness');

const CALLERS = 6;
/** Longest that a call may take here: the nodes notice a dead leader within a few seconds. */
const ANSWER_MS_MAX = 20000;
/** Longest that some dozen calls may take. */
const SERVED_MS_MAX = 30000;

/** The text of a file below `/proc`; nothing when its process is gone. */
function read(file) {
  try {
    return readFileSync(`/proc/${file}`, 'utf8');
  } catch {
    return '';
  }
}

/** The threads of a process; none when it is gone. */
function threads(pid) {
  try {
    return readdirSync(`/proc/${pid}/task`);
  } catch {
    return [];
  }
}

/** The processes that a process has started, whichever of its threads did, and theirs. */
function family(pid) {
  const children = threads(pid).flatMap((thread) => read(`${pid}/task/${thread}/children`).split(' ').filter(Boolean));
  return children.flatMap((child) => [child, ...family(child)]);
}

/** One that has ended may stay in the list until somebody asks how, but has no command line any more. */
const isAlive = (pid) => read(`${pid}/cmdline`) !== '';

const echo = newFunction();
const urlOf = (node) => `http://${node.http}`;
const note = (about, node) => call('journal', { about }, { node, headers: { 'idempotency-key': about } });

test.before(async () => {
  await db().createCollection('journal');
  deployWithoutPackages('journal');
  deploy({ [echo]: 'exports.main = async (event) => event' });
});

/** Calls through all nodes before, while and after `kill` happens. Only the node `mortal` may be silent then. */
async function underLoad(kill, mortal) {
  const urls = nodes().map(urlOf);
  const seen = { results: 0, refusals: new Map(), written: new Map() };
  let over = false;
  let dead;
  const caller = async (seed) => {
    for (let n = 0; !over; n++) {
      const node = urls[(seed + n) % urls.length];
      const about = newName();
      const began = Date.now();
      try {
        if (n % 4 === 0) seen.written.set(about, await note(about, node));
        else assert.deepEqual(await call(echo, { about }, { node }), { about });
        seen.results += 1;
      } catch (error) {
        if (error instanceof assert.AssertionError) throw error;
        if (error.code === undefined) assert.equal(node, dead, error.cause?.message ?? error.message);
        else assert.match(error.code, /^[A-Z][A-Z_]+$/);
        seen.refusals.set(error.code, (seen.refusals.get(error.code) || 0) + 1);
        if (error.code === undefined) await pause(20);
      }
      assert.ok(Date.now() - began < ANSWER_MS_MAX, `${Date.now() - began} ms`);
    }
  };
  const ended = Promise.all(Array.from({ length: CALLERS }, (unused, seed) => caller(seed)));
  // A slow machine has its time, so that there is a load whatever the machine.
  const served = async (number) => {
    for (const begun = Date.now(); seen.results < number; await pause(20)) {
      assert.ok(Date.now() - begun < SERVED_MS_MAX, JSON.stringify({ results: seen.results, refusals: [...seen.refusals] }));
    }
  };
  let finished;
  try {
    await Promise.race([served(60), ended]);
    finished = [...seen.written];
    dead = mortal && urlOf(mortal);
    kill();
    await Promise.race([Promise.all([pause(3000), served(seen.results + 30)]), ended]);
  } finally {
    over = true;
  }
  await ended;

  assert.ok(finished.length > 0);
  for (const node of urls.filter((url) => url !== dead)) {
    await eventually(5, async () => assert.equal(await call(echo, 1, { node }), 1));
    for (const [about, first] of finished) assert.equal(await note(about, node), first, `${about} has run again`);
  }
  return seen.written;
}

for (const leads of [false, true]) {
  test(`calls survive the death of a ${leads ? 'leader' : 'follower'}, which takes its functions along`, async () => {
    const { leader } = status().groups.find(({ environments }) => environments.length > 0);
    const victim = nodes().find(({ id }) => (id === leader) === leads);
    let orphans;
    const written = await underLoad(() => {
      orphans = family(victim.pid);
      process.kill(victim.pid, 'SIGKILL');
    }, victim);
    assert.ok(orphans.length > 0, 'a node runs its functions in processes of their own');
    await eventually(1, () => assert.deepEqual(orphans.filter(isAlive), []));
    run('restart-node', String(victim.id));
    await eventually(5, async () => assert.equal(await call(echo, 1, { node: urlOf(victim) }), 1));
    for (const [about, id] of [...written].slice(-50)) {
      const { data } = await db().collection('journal').where({ about }).get();
      assert.ok(data.some((entry) => entry._id === id), `${about} was answered and is not there`);
    }
  });
}

test('calls survive the death of all workers of a node', async () => {
  await underLoad(() => {
    const workers = family(nodes()[0].pid).filter((pid) => read(`${pid}/cmdline`).includes('worker.js'));
    assert.ok(workers.length > 0);
    for (const pid of workers) {
      try {
        process.kill(Number(pid), 'SIGKILL');
      } catch (error) {
        if (error.code !== 'ESRCH') throw error;
      }
    }
  });
});
