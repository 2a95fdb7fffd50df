'use strict';
/*
 * At `concurrency` 1, an instance or process belongs to one call until that call's work has ended, so that work that is not awaited
 * never sees the module variables of a later call. The answer is sent at once, after a frame that says that the call is held.
 *
 * Work is either in progress, like a request, or only possible, like a timer. At its capacity, the node may give a new call to an
 * instance that has only the second kind. `work.js`, `requests.js` and `connections.js` find the work.
 */
const { afterTurn, withoutTracking } = require('./loop');

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const calls = load('./calls');
const frames = load('./frames');

/**
 * @typedef {(call: Call, now: number) => number} Work Returns `IN_PROGRESS`, `NONE`, `ENDED`, or the time for which it waits. That is
 *   `call.until` if it may never end.
 */

/**
 * @typedef {object} Scope Of `calls.js`.
 * @property {boolean} isOneAtATime
 * @property {boolean} isEnded
 * @property {number} timeLimitMs
 * @property {Call} [latest]
 * @property {Call} outside The context of code that no call has started. It collects work until the first call.
 * @property {Map<unknown, Work>} connections They outlive calls, as do the pauses before a driver connects again.
 * @property {{number: number}} [version]
 * @property {() => void} [onEnter] Its code is about to run.
 * @property {(isReusable: boolean) => void} [onRelease]
 * @property {boolean} [hasDatabase] It has had a connection whose protocol is known.
 */

/**
 * @typedef {object} Call
 * @property {number} id
 * @property {number} flags
 * @property {Scope} scope
 * @property {string} user Equal for the calls of one user.
 * @property {number} until The end of its time limit.
 * @property {number} [untilMax] How far that can move because other functions compute.
 * @property {number} pausedMs How far it has moved because the call waited for indexes.
 * @property {boolean} isOver It has been answered.
 * @property {number} requests Those on the channel that are not answered.
 * @property {boolean} hasOtherWork It has started something that can call back later, or one of its requests has had an effect.
 * @property {Map<unknown, Work>} [work]
 * @property {number} [pruneAt]
 * @property {number} [due] While it is held: `IN_PROGRESS`, or the time for which it waits.
 * @property {number} [waitingSince] When it began to have no work in progress.
 * @property {boolean} [isCheckDue]
 * @property {{callbackWaitsForEmptyEventLoop?: unknown}} [context] The handler's second argument, at `concurrency` 1.
 * @property {boolean} [hasConnection] At the last check, it had work whose end cannot be recognized.
 * @property {boolean} [isConnectionReported] The node was last told that such work holds it.
 * @property {boolean} [mayBeQueued] At the last check, a driver was about to connect, and may have had a request in its queue.
 * @property {boolean} [wasDisplaced] A later call took its instance while it was held.
 * @property {boolean} isFirst Of its scope.
 * @property {boolean} [hasResumed] It has sent a request after a wait.
 * @property {boolean} [wasLate] It has sent one during a later call.
 */

const [IN_PROGRESS, NONE, ENDED] = [0, Infinity, -1];
/** The flags of a call: its intervals hold its instance too; it may take an instance that only waits for a timer. */
const [HOLDS_INTERVALS, MAY_REUSE] = [1, 2];
/** Most work is checked right after its callback. This finds the rest. */
const CHECK_EVERY_MS = 25;
/** A wait of this length that ends without a request suggests a forgotten timer. */
const FORGOTTEN_AFTER_MS = 200;
/** The first call of an instance often starts a loop that serves all calls. One that still goes on after this time is taken for that. */
const LOOP_AFTER_MS = 3000;
/** The node's `OPEN_ENDED`. */
const OPEN_ENDED_MS = 24 * 3600_000;
const FIRST_STEP_MS = 250;
const PRUNE_AT_MIN = 64;
const LATE_WARNING = 'a timer or callback of this call sent a request after a later call had begun, and may have used the module '
  + 'variables of that call; await this work, or keep the user in a local variable';
const WARN_LEVEL = 2;

const { clearInterval, setInterval } = globalThis;

/** @type {Set<Call>} */
const held = new Set();
/** @type {NodeJS.Timeout | undefined} */
let checker;

/**
 * A handler is about to run. It may wait for what its modules have started, so that is its work too.
 * It gets the vendor's switch for a call that leaves a connection open.
 * @param {Call} call
 * @param {NonNullable<Call['context']>} context
 */
function begin(call, context) {
  const { outside } = call.scope;
  if (outside.work) [call.work, outside.work] = [new Map([...outside.work, ...(call.work ?? [])]), undefined];
  if (!call.scope.isOneAtATime) return;
  context.callbackWaitsForEmptyEventLoop = true;
  call.context = context;
}

/** Whether work whose end cannot be recognized holds the instance for as long as it may go on. @param {Call} call */
const holdsConnections = (call) => Boolean(call.context?.callbackWaitsForEmptyEventLoop);

/** The result of `Work` for such work. @param {Call} call */
function forConnection(call) {
  call.hasConnection = true;
  return IN_PROGRESS;
}

/** `console` no longer prints to the log of a call at its time limit. @param {Call} call */
const warnOfConnection = (call) => frames.send(frames.LINE + WARN_LEVEL, call.id, 'this call left a connection of an unknown protocol, a child process, a '
  + `thread or a native callback open, so its instance was occupied until the time limit of ${call.scope.timeLimitMs} ms and is not used again; close `
  + 'it, call unref() on a subscription or one-way connection, or await every reply and set `context.callbackWaitsForEmptyEventLoop = false` in the handler');

/** @param {Map<unknown, Work> | undefined} all @param {Call} call @param {number} now */
function earliest(all, call, now) {
  let first = NONE;
  for (const [key, work] of all ?? []) {
    const due = work(call, now);
    if (due === ENDED) all?.delete(key);
    else if (due < first) first = due;
  }
  return first;
}

/** A timer that is due after the time limit holds nothing: it will have neither a user nor a key. @param {Call} call */
function dueOf(call) {
  if (call.requests > 0) return IN_PROGRESS;
  const now = calls.uptimeMs();
  [call.hasConnection, call.mayBeQueued] = [false, false];
  const due = Math.min(earliest(call.work, call, now), earliest(call.scope.connections, call, now));
  if (due > call.until) return NONE;
  const isLoop = call.isFirst && call.hasResumed && now - (call.until - call.scope.timeLimitMs) > LOOP_AFTER_MS;
  return isLoop && due !== IN_PROGRESS ? call.until : due;
}

/**
 * The time to wait for something that may come at any moment. The longer it has taken, the further away it is expected.
 * @param {number} since
 * @param {Call} call
 * @param {number} now
 */
function expected(since, call, now) {
  let step = FIRST_STEP_MS;
  while (since + step <= now) step *= 2;
  return Math.min(since + step, call.until - 1);
}

/** @param {Call} call @param {unknown} key @param {Work} work */
function insert(call, key, work) {
  call.work ??= new Map();
  if (call.work.size >= (call.pruneAt ?? PRUNE_AT_MIN)) {
    earliest(call.work, call, calls.uptimeMs());
    call.pruneAt = Math.max(PRUNE_AT_MIN, call.work.size * 2);
  }
  call.work.set(key, work);
}

/** Whether work that starts now belongs to the first call of this scope, which has not begun. @param {Scope} scope */
const isLoading = (scope) => scope.latest === undefined && scope.isOneAtATime && scope.timeLimitMs > 0;

/** Notes work of the running code, if its call still has its instance. @param {unknown} key @param {Work} work */
function add(key, work) {
  const [call, { scope }] = [calls.current(), calls.context()];
  if (scope.isOneAtATime && call !== undefined && call === scope.latest) return insert(call, key, work);
  if (!isLoading(scope)) return;
  // A module may start a stream that serves all calls, and would otherwise end each instance after its first.
  const until = calls.uptimeMs() + scope.timeLimitMs;
  insert(scope.outside, key, (first, now) => (now < until || holdsConnections(first) ? work(first, now) : ENDED));
}

/** @param {Call} call @param {{areForgotten?: true, neededMs?: number, wasLate?: true}} finding The node's `Timers`. */
const report = (call, finding) => frames.send(frames.TIMERS, call.scope.version?.number ?? 0, JSON.stringify(finding));

/**
 * The running code sends a request. After a wait, that shows that the function's timers are not forgotten.
 * @param {boolean} isOfSdk Libraries send other requests from intervals of their own, for no particular call.
 */
function noteRequest(isOfSdk) {
  const context = calls.context();
  /** @type {Call} */
  const call = context.withoutUserOf ?? context;
  if (!call.scope.isOneAtATime || call !== calls.current()) return;
  if (call !== call.scope.latest) {
    if (call.wasLate || !(isOfSdk || call.wasDisplaced)) return;
    call.wasLate = true;
    report(call, { wasLate: true });
    console.warn(LATE_WARNING);
  } else if (call.waitingSince !== undefined && held.has(call)) {
    // Rounded, so that the node rarely has a new finding to store.
    report(call, { neededMs: FIRST_STEP_MS * Math.ceil((calls.uptimeMs() - call.waitingSince) / FIRST_STEP_MS) });
    [call.hasResumed, call.waitingSince] = [true, undefined];
  }
}

/** @param {Call} call @param {number} due */
function hold(call, due) {
  const isConnection = Boolean(call.hasConnection);
  if (call.due === due && call.isConnectionReported === isConnection) return;
  const now = calls.uptimeMs();
  [call.due, call.isConnectionReported] = [due, isConnection];
  if (due !== IN_PROGRESS) call.waitingSince ??= now;
  held.add(call);
  checker ??= withoutTracking(() => setInterval(checkAll, CHECK_EVERY_MS).unref());
  const wait = due === call.until ? OPEN_ENDED_MS : Math.max(0, Math.ceil(due - now));
  frames.send(frames.HELD, call.id, due !== IN_PROGRESS ? String(wait) : isConnection ? 'connection' : '');
}

/** @param {Call} call */
function forget(call) {
  [call.due, call.work] = [undefined, undefined];
  if (held.delete(call)) frames.send(frames.RELEASED, call.id, '');
}

/** @param {Call} call @param {boolean} isReusable */
function release(call, isReusable) {
  if (call.scope.onRelease) call.scope.onRelease(isReusable);
  else if (!isReusable) frames.send(frames.SPOILED, 0, '');
  forget(call);
}

/** @param {Call} call One that is held. */
function check(call) {
  if (call.scope.isEnded) return forget(call);
  const [due, now] = [dueOf(call), calls.uptimeMs()];
  if (due !== NONE && now < call.until) return hold(call, due);
  const isReusable = due !== IN_PROGRESS && !call.mayBeQueued;
  if (call.hasConnection) warnOfConnection(call);
  // The node may answer this report by sending a waiting call here, before it has read that the instance must end.
  if (isReusable && !call.hasResumed && now - (call.waitingSince ?? now) >= FORGOTTEN_AFTER_MS) report(call, { areForgotten: true });
  release(call, isReusable);
}

function checkAll() {
  held.forEach(check);
  if (held.size > 0) return;
  clearInterval(checker);
  checker = undefined;
}

/** Some work of a call may end in this turn. @param {Call | undefined} call */
function checkSoon(call) {
  if (call?.due === undefined || call.isCheckDue) return;
  call.isCheckDue = true;
  afterTurn(() => {
    call.isCheckDue = false;
    if (held.has(call)) check(call);
  });
}

/**
 * Answers a call that has ended, once it is known whether it has left work.
 * @param {Call} call
 * @param {boolean} isUrgent The function's code goes on in this turn, and may take long or exit, so the answer does not wait.
 * @param {() => void} send
 */
function answer(call, isUrgent, send) {
  const decide = () => {
    const due = !call.scope.isOneAtATime ? NONE : isUrgent ? IN_PROGRESS : dueOf(call);
    if (due === NONE) release(call, true);
    else hold(call, due);
    send();
  };
  if (!isUrgent) return afterTurn(decide);
  decide();
  checkSoon(call);
}

/** A new call takes this scope. @param {Scope} scope */
function displace({ latest }) {
  if (latest?.due === undefined) return;
  latest.wasDisplaced = true;
  forget(latest);
}

/**
 * Among the scopes that only wait for a timer, the one whose timer is furthest away.
 * @param {(scope: any) => boolean} isCandidate
 */
function furthest(isCandidate) {
  /** @type {Call | undefined} */
  let best;
  for (const call of held) if (Number(call.due) > (best?.due ?? IN_PROGRESS) && isCandidate(call.scope)) best = call;
  return best?.scope;
}

const isEmpty = () => held.size === 0;

module.exports = {
  ENDED, HOLDS_INTERVALS, IN_PROGRESS, MAY_REUSE, NONE,
  add, answer, begin, checkSoon, displace, expected, forConnection, furthest, holdsConnections, isEmpty, isLoading, noteRequest,
};
