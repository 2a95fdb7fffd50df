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
    calls: 6, failed: 3, failed_late: 2, failed_repeatable: 0, cut_off: 0, failed_kinds: ['order', 'lasting watch'], call_wait_s: 1, watch_wait_s: 30,
    orders: 3, lost: 1, twice_plain: 1, twice_keyed: 0, misdated: 1, misdated_late: 1,
  });
});

test('only a plain order with an unknown outcome and a stored write counts as cut off', () => {
  const failure = (number, code, kind = 'order') => ({ ...call(number, 0, 'failed'), code, kind });
  const calls = [failure(0, 'OUTCOME_UNKNOWN'), failure(1, 'OUTCOME_UNKNOWN'), failure(2, 'SERVER_TIMEOUT'), failure(3, 'OUTCOME_UNKNOWN', 'repeatable'),
    ...[4, 5].map((number) => ({ ...call(number, 0), kind: 'repeatable' }))];
  const keyed = [order(3), order(4), { ...order(5), isConfirmed: false }];
  const { cut_off, failed, failed_repeatable, orders, lost } = figuresOf({ calls, watches: [] }, [order(0), order(2)], keyed, 0);
  assert.deepEqual({ cut_off, failed, failed_repeatable, orders, lost }, { cut_off: 1, failed: 3, failed_repeatable: 1, orders: 2, lost: 1 });
});

test('the targets depend on the entry and the row', () => {
  const figures = { failed: 1, failed_late: 0, call_wait_s: 1, watch_wait_s: 11, cut_off: 1 };
  const result = { entries: { nginx: figures }, nodes: [{ id: 1, readyz: [{ status: 503 }], check: { status: 1 } }], alerts: [{ node: 1 }] };
  const misses = (id, changes, slack) => missesOf(selectRows(id)[0], { ...result, ...changes }, slack);
  assert.deepEqual([misses('kill-leader'), misses('kill-leader', {}, 2)], [['1 failed through nginx'], []]);
  assert.deepEqual(misses('kill-leader', { entries: { urls: figures } }), ['1 failed through urls', 'a wait of 11.0 s through urls']);
  assert.deepEqual(misses('restart-leader'), ['1 failed through nginx', '1 cut off through nginx']);
  assert.deepEqual(misses('syncs-all', { entries: { nginx: { ...figures, twice_plain: 1 } } }), ['1 placed twice through nginx', 'node 1 went out of service']);
  assert.deepEqual(misses('syncs-leader', { alerts: [], nodes: [{ id: 1, check: { status: 0 }, can_stop: { status: 0 } }] }),
    ['1 failed through nginx', 'no alert names a node', '`status --check` passed on node 1', '`can-stop` exited with 0 on node 1']);
});

test('rows are selected by fault, role or both', () => {
  const ids = (only) => selectRows(only).map(({ id }) => id).join();
  assert.equal(ids('saturated,power-leader,kill'), 'kill-leader,kill-follower,power-leader,saturated-all');
  assert.equal(ids('all'), 'syncs-all,runtime-all,ahead-all');
  assert.throws(() => ids('kill-all'), /unknown row kill-all/);
});
