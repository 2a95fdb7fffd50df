// Turns the record of an entry into figures, and compares a row's figures with the targets.
'use strict';

/** @typedef {{number: number, createdAt: number, isConfirmed?: boolean}} Order */

/** The kinds of calls that place an order, each through the function of that name. */
const ORDER_KINDS = ['order', 'repeatable'];
/** How long the cluster and the client have to get around a fault. */
const GRACE_MS = 10_000;
/** How far `serverDate()` may lie outside its call. */
const DATE_TOLERANCE_MS = 5000;
/** @type {Record<string, number>} */
const WAIT_S_MAX = { urls: 10, nginx: 20, Caddy: 20 };
const REFUSED = 6;

/** @param {number[]} waitsMs */
const longest = (waitsMs) => waitsMs.reduce((most, ms) => Math.max(most, ms), 0) / 1000;
/** @param {Order[]} orders */
const repeated = (orders) => new Set(orders.map(({ number }) => number).filter((number, at, all) => all.indexOf(number) < at)).size;

/**
 * A lasting watch counts as one call, which is due when it fails. An order counts as cut off, and not as failed, if its function is
 * not `repeatable`, its caller was told that the outcome is unknown, and its first write is stored.
 * @param {Pick<import('./customers').Customers, 'calls' | 'watches'>} record
 * @param {Order[]} plain The stored orders of a plain `add`.
 * @param {Order[]} keyed Those whose `_id` is the request id.
 * @param {number} faultAt
 */
function figuresOf({ calls, watches }, plain, keyed, faultAt) {
  const cutOff = calls.filter(({ kind, number, code }) => kind === 'order' && code === 'OUTCOME_UNKNOWN' && plain.some((order) => order.number === number));
  const failures = [...calls.filter((call) => !cutOff.includes(call)), ...watches.map(({ endedAt = 0, error }) => ({ kind: 'lasting watch', dueAt: endedAt, error }))].filter(({ error }) => error);
  const placed = calls.filter(({ kind, error }) => ORDER_KINDS.includes(kind) && !error);
  const isStored = (/** @type {{kind: string, number: number}} */ { kind, number }) => keyed.some((order) => order.number === number)
    && (kind === 'order' ? plain : keyed).some((order) => order.number === number && order.isConfirmed);
  const misdated = calls.filter(({ number, dueAt, endedAt, error }) => [...plain, ...keyed].some((order) => order.number === number
    && (order.createdAt < dueAt - DATE_TOLERANCE_MS || order.createdAt > (error ? Date.now() : endedAt) + DATE_TOLERANCE_MS)));
  const late = (/** @type {{dueAt: number}[]} */ some) => some.filter(({ dueAt }) => dueAt >= faultAt + GRACE_MS).length;
  return {
    calls: calls.length + watches.length,
    failed: failures.length,
    failed_late: late(failures),
    failed_repeatable: failures.filter(({ kind }) => kind === 'repeatable').length,
    cut_off: cutOff.length,
    failed_kinds: [...new Set(failures.map(({ kind }) => kind))],
    call_wait_s: longest(calls.map(({ dueAt, endedAt, workMs }) => endedAt - dueAt - workMs)),
    watch_wait_s: longest(watches.flatMap((watch) => placed.map(({ number, endedAt }) => (watch.seenAt.get(number) ?? watch.endedAt ?? Date.now()) - endedAt))),
    orders: placed.length,
    lost: placed.filter((call) => !isStored(call)).length,
    twice_plain: repeated(plain),
    twice_keyed: repeated(keyed),
    misdated: misdated.length,
    misdated_late: late(misdated),
  };
}

/**
 * Describes each target that a row missed.
 * @param {import('./faults').Row} row
 * @param {import('./trial').Result} result
 * @param {number} [slack] Multiplies the permitted waits. Above 1, calls through a proxy may also fail in the first seconds of a fault.
 */
function missesOf({ fault, role, mayGoUnreported }, { entries, nodes, alerts }, slack = 1) {
  /** @type {unknown[]} */
  const misses = [];
  for (const [entry, figures] of Object.entries(entries)) {
    const { failed, failed_late, cut_off, lost, twice_plain, twice_keyed, misdated_late } = figures;
    const wait = Math.max(figures.call_wait_s, figures.watch_wait_s);
    const always = [lost && `${lost} lost`, twice_plain && `${twice_plain} placed twice`, twice_keyed && `${twice_keyed} placed twice with the request id`];
    const ofOneNode = [
      slack === 1 || entry === 'urls' || fault === 'restart' ? failed && `${failed} failed` : failed_late && `${failed_late} failed late`,
      wait > slack * WAIT_S_MAX[entry] && `a wait of ${wait.toFixed(1)} s`,
      fault === 'restart' && cut_off && `${cut_off} cut off`,
      misdated_late && `${misdated_late} misdated late`,
    ];
    misses.push(...[...always, ...role === 'all' ? [] : ofOneNode].map((miss) => miss && `${miss} through ${entry}`));
  }
  if (role === 'all') {
    misses.push(...nodes.map(({ id, readyz }) => readyz.some(({ status }) => status === 503) && `node ${id} went out of service`));
  } else if (!mayGoUnreported) {
    misses.push(!alerts.some(({ node }) => node) && 'no alert names a node');
    for (const { id, check, can_stop } of nodes) {
      misses.push(check?.status === 0 && `\`status --check\` passed on node ${id}`);
      misses.push(can_stop && can_stop.status !== REFUSED && `\`can-stop\` exited with ${can_stop.status} on node ${id}`);
    }
  }
  return misses.filter(Boolean).map(String);
}

module.exports = { ORDER_KINDS, figuresOf, missesOf };
