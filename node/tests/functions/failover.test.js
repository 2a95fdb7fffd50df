'use strict';
// Calls on three nodes, of which one lacks the runtime, is paused, loses its peers or is stopped.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { scratch } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { stop } = require('../lib/operator');
const { ONCE, ORDER, PLACE_ONCE, Shop } = require('./orders');

const RUNTIME = process.env.YUNBASE_FUNCTIONS_RUNTIME;
const shop = new Shop(24400);
const absent = path.join(scratch, 'runtime');

const signal = (name, ...nodes) => nodes.forEach(({ server }) => server.child.kill(name));
const others = (node) => shop.nodes.filter((other) => other !== node);
const healthy = async () => {
  await retry(() => shop.cli('status', '--check'));
  for (const { server, http } of shop.nodes) await server.ready(`http://127.0.0.1:${http}`);
};

before(async () => {
  shop.nodeVariables = { YUNBASE_FUNCTIONS_RUNTIME: absent, YUNBASE_FUNCTIONS_NODE: process.execPath };
  await shop.bootstrap();
  for (const name of ['steps', 'orders']) await shop.cli('db', 'collection', 'create', name);
});

test('a single node without the runtime runs what it can, and names the cause of the rest', async () => {
  await shop.deploy({ plain: { source: 'exports.main = () => 1' }, lazy: { source: 'exports.main = () => typeof require("wx-server-sdk")' } });
  assert.equal(await shop.call(shop.nodes[0], 'plain', { name: 'plain' }), 1);
  assert.match((await shop.call(shop.nodes[0], 'lazy', { name: 'lazy' })).message, /^the function runtime .* is missing.*yunbase fn setup/);
  await assert.rejects(shop.deploy({ order: { source: ORDER } }), /yunbase fn setup/);
});

test('with peers it forwards calls, is reported, and notices its repair', async () => {
  const [[node], without] = [shop.nodes, shop.nodeVariables];
  shop.nodeVariables = {};
  await stop(node);
  await shop.restart(node);
  await shop.grow();
  await stop(node);
  await shop.restart(node, without);
  await shop.deploy({ order: { source: ORDER }, again: { source: ORDER, repeatable: true }, place: { source: PLACE_ONCE, repeatable: true } });
  assert.equal(await shop.call(node, 'forwarded', { attempt: 1 }), 'forwarded');
  assert.deepEqual(await shop.steps('forwarded'), [ONCE]);
  await retry(async () => assert.match((await shop.attempt(['status', '--check'])).stdout, /unfit \(runtime\)/));
  fs.symlinkSync(RUNTIME, absent);
  await healthy();
  assert.equal(await shop.call(node, 'repaired'), 'repaired');
});

test("the manual's function places one order, however often it runs", async () => {
  const results = await Promise.all(shop.nodes.map((node) => shop.call(node, 'same', { name: 'place' })));
  const [orderId, ...more] = await shop.ids('orders');
  assert.deepEqual([results, more], [Array(3).fill({ orderId }), []]);
});

for (const role of ['leader', 'follower']) {
  const victim = async () => {
    await healthy();
    const leader = await shop.leader();
    return role === 'leader' ? leader : others(leader)[0];
  };

  test(`a ${role} that wakes from a pause finishes the calls that have written, and no other`, async (t) => {
    const node = await victim();
    const [peer, third] = others(node);
    const keys = ['running', 'claimed', 'repeatable', 'unwritten', 'unread', 'alive'].map((name) => `${name}-${role}`);
    const [running, claimed, repeatable, unwritten, unread, alive] = keys;
    const call = (to, key, options) => shop.call(to, key, { name: key === repeatable ? 'again' : 'order', ...options });
    const gate = `gate-${role}`;
    const firsts = [call(node, unwritten, { attempt: 1, before: gate }), call(third, alive, { attempt: 1, ms: 6000 })];
    firsts.push(...[[running, 1], [claimed, 2], [repeatable, 1]].map(([key, attempt]) => call(node, key, { attempt, after: gate })));
    await shop.begun(running, claimed, repeatable, alive);
    signal('SIGSTOP', node);
    t.after(() => signal('SIGCONT', node));
    firsts.push(call(node, unread, { attempt: 1 }));
    await sleep(3000);
    const began = Date.now();
    await Promise.all(keys.map(async (key) => {
      const result = await call(peer, key, { attempt: 3 });
      assert.equal(result.code ?? result, [running, claimed].includes(key) ? 'OUTCOME_UNKNOWN' : key);
      t.diagnostic(`${key}: answered in ${Date.now() - began} ms`);
    }));
    await call(peer, 'opening', { parent: gate });
    signal('SIGCONT', node);
    await Promise.allSettled(firsts);
    await healthy();
    await sleep(1000);
    assert.deepEqual(await shop.steps(repeatable, unwritten, unread, alive), [['began', ...ONCE], ONCE, ONCE, ONCE]);
    // The node may give them up when it finds that it has lost contact.
    for (const steps of await shop.steps(running, claimed)) assert.deepEqual(steps, ONCE.filter((name) => steps.includes(name)));
    assert.equal((await shop.rows('storage', 'ls')).filter((file) => JSON.stringify(file).includes(unwritten)).length, 1);
  });

  test(`a stopping ${role} finishes its calls, and their repetitions wait`, async () => {
    const [node, key] = [await victim(), `stopped-${role}`];
    const first = shop.call(node, key, { attempt: 1, ms: 12_000 });
    await shop.begun(key);
    const stopped = stop(node);
    await until(async () => (await fetch(`http://127.0.0.1:${node.http}/readyz`)).status === 503);
    const calls = [first, shop.call(others(node)[0], key, { attempt: 2 }), shop.call(node, role)];
    assert.deepEqual(await Promise.all(calls), [key, key, role]);
    await stopped;
    await shop.restart(node);
    assert.deepEqual(await shop.steps(key, role), [ONCE, ONCE]);
  });
}

test('a call that fails because its node lost its peers runs again only if it is repeatable', async (t) => {
  await healthy();
  const [node, ...peers] = shop.nodes;
  const firsts = ['order', 'again'].map((name) => shop.call(node, `cut-${name}`, { name, attempt: 1, after: 'never' }));
  await shop.begun('cut-order', 'cut-again');
  signal('SIGSTOP', ...peers);
  t.after(() => signal('SIGCONT', ...peers));
  for (const first of firsts) assert.equal((await first).code, 'SERVER_TIMEOUT');
  // Until the function's requests have failed.
  await sleep(7000);
  signal('SIGCONT', ...peers);
  await healthy();
  assert.equal((await shop.call(peers[0], 'cut-order', { attempt: 2 })).code, 'OUTCOME_UNKNOWN');
  assert.equal(await shop.call(peers[0], 'cut-again', { name: 'again', attempt: 2 }), 'cut-again');
  assert.deepEqual(await shop.steps('cut-order', 'cut-again'), [['began'], ['began', ...ONCE]]);
});
