'use strict';
/*
 * Connections, child processes, threads and intervals outlive the call that created them, and Node.js runs their callbacks in its
 * context. Promises need no correction: each continuation runs in the context of the code that waits.
 *
 * The protocol of a connection is unknown, so messages are counted: it works for the call that sent the last one, and holds that
 * call's instance until a reply has come. Where a callback could also be another call's, it runs without a user.
 * With the policy setting `hold_connections`, `replies.js` holds the instance for longer.
 */
const { ChildProcess } = require('node:child_process');
const { syncBuiltinESMExports } = require('node:module');
const { Socket } = require('node:net');
const timers = require('node:timers');
const { Worker } = require('node:worker_threads');
const holds = require('./holds');
const replies = require('./replies');
const requests = require('./requests');
const waiters = require('./waiters');

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const calls = load('./calls');
const frames = load('./frames');

/** @typedef {import('./holds').Call} Call */

/**
 * @typedef {object} Exchange The state of one connection.
 * @property {import('./holds').Scope} scope
 * @property {Call} [call] The last one that sent a message.
 * @property {number} until The end of its time limit.
 * @property {number} [sentAt]
 * @property {boolean} [hasMessages] Something has been sent, at any time.
 * @property {boolean} [hasReplied] Something has arrived, at any time.
 * @property {boolean} [isReused] More than one call has used it.
 * @property {boolean} [isWriteOnly] Nothing had arrived when a second call used it.
 * @property {boolean} [wasSilent] Since something last arrived, a message has had no reply for `REPLY_MS`.
 * @property {boolean} [miscounts] It has become idle while `unanswered` was above 0.
 * @property {number} unanswered An upper bound, since several replies can arrive together.
 * @property {boolean} awaitsReply Nothing has arrived since the last message.
 * @property {number} quietAt Until then more may arrive.
 * @property {number} [idleAt] After a reply that was not awaited: until then more is still possible.
 * @property {number} sharedUntil Until then a reply may be for an earlier call.
 */

const { ENDED, HOLDS_INTERVALS, IN_PROGRESS, NONE } = holds;
/** How long a server's greeting is waited for, or the next part of a reply. */
const QUIET_MS = 250;
/** A peer that has sent nothing for this long counts as idle. A collector of logs or a message broker may never reply. */
const REPLY_MS = 3000;

/** @type {WeakMap<object, Exchange>} */
const exchanges = new WeakMap();
/** @type {WeakMap<object, ChildProcess>} */
const childOfPipe = new WeakMap();
/** @type {WeakSet<object>} Connections that do not keep the process running, which is how pools mark idle ones. */
const unreferenced = new WeakSet();
/** @type {WeakSet<object>} Intervals that end themselves. */
const polls = new WeakSet();
let isInInterval = false;

/** The socket of an HTTP agent serves one request after another, of any instance. @param {any} socket */
const isOfAgent = (socket) => socket.listenerCount('agentRemove') > 0;

/** @param {any} connection */
const hasEnded = (connection) => connection.destroyed || connection.threadId === -1 || connection._closesGot >= connection._closesNeeded;

/** @param {any} connection */
const isHttp = (connection) => Boolean(connection._httpMessage) || isOfAgent(connection);

/** A child process that takes one message after another is not expected to end. @param {any} child @param {Exchange} exchange */
const isServer = (child, { hasMessages }) => hasMessages && (child.connected || child.stdin?.writable);

/** @param {any} connection @param {Exchange} exchange @returns {import('./holds').Work} */
const workOf = (connection, exchange) => (call, now) => {
  if (hasEnded(connection) || exchanges.get(connection) !== exchange) return ENDED;
  if (unreferenced.has(connection) || isHttp(connection)) return NONE;
  if (replies.mayReply(connection, call)) return replies.isOfFetch(connection) ? IN_PROGRESS : holds.forConnection(call);
  if ((exchange.call ?? call) !== call) return NONE;
  const [since, isStrict] = [exchange.sentAt ?? now, holds.holdsConnections(call)];
  const awaitsEnd = exchange.call && connection instanceof ChildProcess && connection.listenerCount('close') > 0 && !(isStrict && isServer(connection, exchange));
  if (isStrict && (awaitsEnd || connection.connecting || connection.secureConnecting)) return holds.forConnection(call);
  if (!(exchange.awaitsReply || awaitsEnd || connection.connecting || connection.secureConnecting)) {
    if (exchange.idleAt && exchange.unanswered > 0 && !exchange.miscounts) {
      if (now < Math.min(exchange.idleAt, call.until)) return IN_PROGRESS;
      exchange.miscounts = true;
    }
    // A connection that only this call has used is more likely in the middle of a reply than idle in a pool.
    const { idleAt = 0, isReused, quietAt } = exchange;
    const restAt = isReused || idleAt <= now ? idleAt : Math.min(idleAt, holds.expected(idleAt - REPLY_MS, call, now));
    const due = quietAt > now ? quietAt : restAt;
    return due > now ? Math.min(due, call.until - 1) : NONE;
  }
  exchange.wasSilent ||= now >= Math.min(since + REPLY_MS, exchange.until);
  if (exchange.until <= now || (exchange.isWriteOnly && !exchange.hasReplied)) return NONE;
  if (!exchange.wasSilent) return IN_PROGRESS;
  return exchange.hasReplied || awaitsEnd ? holds.expected(since, call, now) : call.until;
};

/** The running code uses a connection. @param {any} connection */
function use(connection) {
  const [context, now] = [calls.context(), calls.uptimeMs()];
  const { scope } = context;
  let exchange = exchanges.get(connection);
  if (exchange === undefined || exchange.scope !== scope) {
    exchange = { scope, call: undefined, until: now + scope.timeLimitMs, unanswered: 0, awaitsReply: false, quietAt: 0, sharedUntil: 0 };
    exchanges.set(connection, exchange);
    scope.connections.delete(connection);
    // TLS has taken over that socket.
    exchanges.delete(connection._parent);
  }
  if (scope.isOneAtATime && scope.timeLimitMs > 0 && !scope.connections.has(connection)) scope.connections.set(connection, workOf(connection, exchange));
  exchange.sentAt = now;
  const call = context.withoutUserOf ? undefined : calls.current();
  if (call === undefined || call === exchange.call) return exchange;
  if (exchange.call && (exchange.unanswered > 0 || exchange.quietAt > now)) exchange.sharedUntil = Math.max(exchange.sharedUntil, exchange.until);
  // A reply can also come after the time limit.
  if (holds.holdsConnections(exchange.call) && exchange.unanswered > 0 && !replies.isOfFetch(connection)) exchange.sharedUntil = Infinity;
  exchange.isReused = exchange.call !== undefined;
  exchange.isWriteOnly = exchange.isReused && exchange.awaitsReply && !exchange.hasReplied;
  return Object.assign(exchange, { call, until: call.until, unanswered: 0, quietAt: 0, idleAt: 0 });
}

/** @param {Socket} socket */
function noteOpened(socket) {
  use(socket);
  replies.noteOpened(socket);
}

/** @param {any} stream @param {unknown} [data] */
function noteSent(stream, data) {
  if (stream._httpMessage || stream.server || frames.isChannel(stream)) return;
  const connection = childOfPipe.get(stream) ?? stream;
  if (isInInterval) return replies.noteHeartbeat(connection);
  if (replies.noteSent(connection, data)) return void exchanges.get(connection)?.scope.connections.delete(connection);
  const exchange = use(connection);
  // Node.js repeats such a write when the socket has connected.
  if (!stream.connecting) exchange.unanswered += 1;
  [exchange.awaitsReply, exchange.hasMessages] = [true, true];
}

/**
 * A read before the call's answer was awaited only if it settles a promise or answers the call. Otherwise more may follow.
 * @param {object} connection
 * @param {Exchange} exchange
 */
function expectRest(connection, exchange) {
  const { call, scope } = exchange;
  if (!call || call.isOver || !scope.isOneAtATime || holds.holdsConnections(call) || isHttp(connection) || replies.isOfFetch(connection)) return;
  exchange.idleAt = calls.uptimeMs() + REPLY_MS;
  waiters.watch(call);
  waiters.ifTurnSettles(call, () => (exchange.idleAt = 0));
}

/** @param {object} stream @param {unknown} [data] `null` at its end. */
function noteReceived(stream, data) {
  const connection = childOfPipe.get(stream) ?? stream;
  const exchange = exchanges.get(connection);
  if (exchange === undefined) return;
  if (data !== null) replies.noteReceived(connection, unreferenced.has(connection) || isHttp(connection));
  exchange.unanswered = Math.max(0, exchange.unanswered - 1);
  [exchange.awaitsReply, exchange.hasReplied, exchange.wasSilent] = [false, true, false];
  // A handler that waits for a reply returns only when it has all of it. Otherwise more may follow.
  const [{ call, unanswered }, now] = [exchange, calls.uptimeMs()];
  const isUnawaited = call !== undefined && (call.due !== undefined || (call.flags & HOLDS_INTERVALS) !== 0);
  exchange.quietAt = isUnawaited || unanswered > 0 ? now + QUIET_MS : 0;
  exchange.idleAt = isUnawaited ? now + REPLY_MS : 0;
  if (call && unanswered > 0 && !isUnawaited && holds.holdsConnections(call)) waiters.ifTurnSettles(call, () => (exchange.quietAt = 0));
  if (!isUnawaited && unanswered === 0 && data !== null) expectRest(connection, exchange);
  // If a request follows, the node learns that this function's replies are worth waiting for.
  if (call?.due !== undefined) call.waitingSince ??= now;
}

/** A process or thread that a call starts is expected to send something. @param {object} connection */
function noteStarted(connection) {
  use(connection).awaitsReply = calls.current() !== undefined;
  if (calls.context() !== calls.context().scope.outside) replies.noteSent(connection);
}

/** A call's handler is about to run. @param {Call} call */
function noteCall(call) {
  if (!holds.holdsConnections(call)) return;
  const needsWaiters = (/** @type {any} */ connection) => !isHttp(connection) && !replies.isOfFetch(connection);
  if (call.isFirst || [...call.scope.connections.keys()].some(needsWaiters)) waiters.watchFromStart(call);
}

/** @param {any} connection */
function contextOf(connection) {
  const exchange = exchanges.get(childOfPipe.get(connection) ?? connection);
  const context = calls.context();
  const { latest, isOneAtATime, outside } = exchange?.scope ?? context.scope;
  const call = (isOneAtATime && exchange?.call) || (context.withoutUserOf ?? context);
  if (latest === undefined || (call === outside && isOneAtATime)) return context;
  if (call === latest && !call.hasOverlapped && !(Number(exchange?.sharedUntil) > calls.uptimeMs())) return call;
  return calls.withoutUserOf(call.isOver === false ? call : latest);
}

/** @param {any} prototype @param {(emitter: any, name: unknown) => object | undefined} choose The context of an event, if it needs one. */
function bindEvents(prototype, choose) {
  const inherited = Object.getPrototypeOf(prototype);
  /** @param {unknown[]} values */
  prototype.emit = function emit(...values) {
    const context = choose(this, values[0]);
    return context ? calls.runIn(context, inherited.emit, this, values) : Reflect.apply(inherited.emit, this, values);
  };
}

/** Calls `note` before a method. @param {any} owner @param {string} name @param {(self: any, first: unknown, second: unknown) => unknown} note */
function observe(owner, name, note) {
  const original = owner[name];
  /** @param {unknown[]} values */
  owner[name] = function observed(...values) {
    note(this, values[0], values[1]);
    return Reflect.apply(original, this, values);
  };
}

/** The end of a process or thread completes `exec`, whose callback belongs to the call that started it. @param {object} connection */
const contextOfEnd = (connection) => (calls.context().scope.isOneAtATime ? exchanges.get(connection)?.call : undefined);

function trackSockets() {
  observe(Socket.prototype, 'connect', noteOpened);
  observe(Socket.prototype, '_writeGeneric', (socket, _isList, data) => noteSent(socket, data));
  observe(Socket.prototype, 'push', noteReceived);
  bindEvents(Socket.prototype, (socket, name) => {
    if (name === 'newListener' || name === 'removeListener' || frames.isChannel(socket)) return undefined;
    const exchange = exchanges.get(socket);
    if (name === 'close') exchange?.scope.connections.delete(socket);
    if (socket._httpMessage) return requests.contextOf(socket._httpMessage);
    if (isOfAgent(socket)) return undefined;
    if (exchange && (name === 'connect' || name === 'secureConnect')) {
      exchange.quietAt = calls.uptimeMs() + QUIET_MS;
      replies.noteConnected(socket);
    }
    const child = childOfPipe.get(socket);
    return child && name !== 'data' ? contextOfEnd(child) : contextOf(socket);
  });
}

function trackProcessesAndThreads() {
  const prototype = /** @type {any} */ (ChildProcess.prototype);
  const { spawn } = prototype;
  /** @param {unknown} options */
  prototype.spawn = function spawnTracked(options) {
    const outcome = spawn.call(this, options);
    for (const pipe of this.stdio ?? []) if (pipe) childOfPipe.set(pipe, this);
    if (this.send) observe(this, 'send', noteSent);
    noteStarted(this);
    return outcome;
  };
  process.on('worker', noteStarted);
  observe(Worker.prototype, 'postMessage', noteSent);
  for (const owner of [prototype, Worker.prototype]) {
    bindEvents(owner, (connection, name) => {
      if (name !== 'message') return contextOfEnd(connection);
      noteReceived(connection);
      return contextOf(connection);
    });
  }
}

/** An interval keeps its call. It loses the user to a later call that starts none, whose callbacks it may be running from a queue. */
function guardIntervals() {
  const original = timers.setInterval;
  /** @type {(callback: any, ...rest: any[]) => NodeJS.Timeout} */
  const setInterval = (callback, ...rest) => {
    /** @type {(this: unknown, ...values: unknown[]) => void} */
    const guarded = function guarded(...values) {
      const context = calls.context();
      const { latest, isOneAtATime } = context.scope;
      const isShared = context.identity && (isOneAtATime ? !latest.hasInterval : context !== latest || context.hasOverlapped);
      isInInterval = !polls.has(interval);
      try {
        calls.runIn(isShared ? calls.withoutUserOf(context) : context, callback, this, values);
      } finally {
        isInInterval = false;
      }
    };
    calls.context().hasInterval = true;
    const interval = original(typeof callback === 'function' ? guarded : callback, ...rest);
    if (/\bclearInterval\b/.test(String(callback))) polls.add(interval);
    return interval;
  };
  for (const owner of [timers, globalThis]) Object.assign(owner, { setInterval });
}

function start() {
  replies.start();
  trackSockets();
  trackProcessesAndThreads();
  for (const { prototype } of [Socket, ChildProcess, Worker]) {
    observe(prototype, 'ref', (connection) => unreferenced.delete(connection));
    observe(prototype, 'unref', (connection) => unreferenced.add(connection));
  }
  guardIntervals();
  syncBuiltinESMExports();
}

/** The scope that has used a socket last. @param {Socket} socket @returns {unknown} */
const userOf = (socket) => exchanges.get(socket)?.scope;

/** @param {Socket} socket */
const isUnreferenced = (socket) => unreferenced.has(socket);

/** Such an interval is work of its call, like a timeout. @param {object} timer */
const isPoll = (timer) => polls.has(timer);

module.exports = { isOfAgent, isPoll, isUnreferenced, noteCall, start, userOf };
