'use strict';
// The suite `faults` counts what went wrong, and selects its rows.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { selectRows } = require('../faults/faults');
const { figuresOf, missesOf } = require('../faults/figures');

const call = (number, dueAt, error) => ({ kind: 'order', number, dueAt, endedAt: dueAt + 1400, workMs: 400, error });
const order = (number, createdAt = 0) => ({ number, createdAt, isConfirmed: true });

test('failed calls, waits, and lost, repeated and misdated orders are counted', () => {
  const calls = [call(0, 0), call(1, 0), call(2, 11_000), call(3, 9999, 'refused'), call(4, 10_000, 'refused')];
  const watches = [{ seenAt: new Map([[0, 100]]), endedAt: 31_400, error: 'closed' }];
  assert.deepEqual(figuresOf({ calls, watches }, [order(0), order(0), order(2, 300_000)], [order(0), order(1), order(2, 11_000)], 0), {
    calls: 6, failed: 3, failed_late: 2, failed_kinds: ['order', 'lasting watch'], call_wait_s: 1, watch_wait_s: 30,
    orders: 3, lost: 1, twice_plain: 1, twice_keyed: 0, misdated: 1, misdated_late: 1,
  });
});

test('the targets depend on the entry and the row', () => {
  const figures = { failed: 1, failed_late: 0, call_wait_s: 1, watch_wait_s: 11, twice_plain: 1 };
  const result = { entries: { nginx: figures }, nodes: [{ id: 1, readyz: [{ status: 503 }], check: { status: 1 } }], alerts: [{ node: 1 }] };
  const misses = (id, changes) => missesOf(selectRows(id)[0], { ...result, ...changes });
  assert.deepEqual(misses('kill-leader'), []);
  assert.deepEqual(misses('kill-leader', { entries: { urls: figures } }), ['1 failed through urls', 'a wait of 11.0 s through urls']);
  assert.deepEqual(misses('restart-leader'), ['1 failed through nginx', '1 placed twice through nginx']);
  assert.deepEqual(misses('syncs-all'), ['node 1 went out of service']);
  assert.deepEqual(misses('syncs-leader', { alerts: [], nodes: [{ id: 1, check: { status: 0 }, can_stop: { status: 0 } }] }),
    ['no alert names a node', '`status --check` passed on node 1', '`can-stop` exited with 0 on node 1']);
});

test('rows are selected by fault, role or both', () => {
  const ids = (only) => selectRows(only).map(({ id }) => id).join();
  assert.equal(ids('saturated,power-leader,kill'), 'kill-leader,kill-follower,power-leader,saturated-all');
  assert.equal(ids('all'), 'syncs-all,runtime-all,ahead-all');
  assert.throws(() => ids('kill-all'), /unknown row kill-all/);
});
