'use strict';
/*
 * Decides, for the policy setting `hold_connections`, whether a connection may still reply to a call that has been answered.
 *
 * The end of a reply cannot be recognized, so one that was not awaited counts until its connection closes. At the time limit the
 * instance ends with its connections: a later reply could only run among the module variables of another call.
 */
const { executionAsyncResource } = require('node:async_hooks');
const { subscribe } = require('node:diagnostics_channel');
const holds = require('./holds');
const waiters = require('./waiters');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/** @typedef {import('./holds').Call} Call */

/**
 * @typedef {object} Use How the last call has used a connection.
 * @property {Call} call
 * @property {Set<object>} promises They wait for replies.
 * @property {number} pruneAt
 * @property {number} unanswered Messages, less one for each read or for each promise that a read has settled.
 * @property {boolean} [mayBeQueued] A message may have come from a driver's queue, long after its promise.
 * @property {boolean} isOpening Other code has opened the connection, and its handshake continues during this call.
 * @property {boolean} [endsAtReply] The last message holds only until something arrives.
 * @property {boolean} [awaitsReply] Nothing has arrived since the last message.
 * @property {boolean} [hasPromise] One waits for the reply to the last message.
 * @property {boolean} [isPartial] None does, and the last read has neither settled a promise nor answered the call.
 * @property {boolean} [isUnawaited] Something has arrived after the call's answer.
 */

const SHORT_BYTES_MAX = 2048;
const PRUNE_AT_MIN = 64;
/** MongoDB's driver sends these commands by itself. Each is the first member of an OP_MSG or an OP_QUERY. */
const MONGODB_HANDSHAKE = /^.{12}(\xdd.{13}|\xd4.{7}admin\.\$cmd.{14})(hello|is[mM]aster|saslStart|saslContinue)\0/s;
/** The server replies to such a `hello` without end. */
const MONGODB_MONITOR = /maxAwaitTimeMS\0/;

/** @type {WeakMap<object, Use>} */
const uses = new WeakMap();
/** @type {WeakMap<object, string>} The last message that was sent for no call. */
const heartbeats = new WeakMap();
/** @type {WeakSet<object>} `requests.js` knows when their responses end. */
const socketsOfFetch = new WeakSet();

/** The text of a short message, or else an empty one. @param {unknown} data */
function textOf(data) {
  if (typeof data === 'string') return data.length > SHORT_BYTES_MAX ? '' : data;
  return Buffer.isBuffer(data) && data.length <= SHORT_BYTES_MAX ? data.toString('latin1') : '';
}

/** Begins or continues the running call's use of a connection, unless the running code works for no call. @param {any} connection */
function useOf(connection) {
  const [call, last] = [calls.current(), uses.get(connection)];
  if (!holds.holdsConnections(call) || call.isReleased) return undefined;
  if (last?.call === call) return last;
  const isOwn = calls.context() === call;
  // The driver answers its peer, for example with a pong.
  if (!isOwn && last && !last.isOpening) return undefined;
  const plain = uses.get(connection._parent);
  /** @type {Use} */
  const use = plain && plain.call === call ? plain : { call, promises: new Set(), pruneAt: PRUNE_AT_MIN, unanswered: 0, isOpening: !isOwn };
  uses.set(connection, use);
  return use;
}

/** Whether a timer that holds no instance is running. */
function isInBackgroundTimer() {
  /** @type {any} */
  const timer = executionAsyncResource();
  return timer._onTimeout !== undefined && (!timer.hasRef() || calls.context() === calls.context().scope.outside);
}

/** @param {Use} use @param {boolean} mayBeQueued */
function addWaiters(use, mayBeQueued) {
  const { promises } = use;
  if (promises.size >= use.pruneAt) {
    for (const promise of promises) if (!waiters.isWaiting(promise)) promises.delete(promise);
    use.pruneAt = Math.max(PRUNE_AT_MIN, promises.size * 2);
  }
  const promise = waiters.current();
  use.hasPromise = promise !== undefined;
  if (promise) promises.add(promise);
  else use.mayBeQueued ||= mayBeQueued;
}

/** The running code opens a connection. @param {object} connection */
function noteOpened(connection) {
  const use = useOf(connection);
  if (use) addWaiters(use, false);
}

/** A message is sent for no call, so what arrives next need not be for one. @param {object} connection */
function noteHeartbeat(connection) {
  const use = uses.get(connection);
  if (use && !use.awaitsReply) use.endsAtReply = true;
}

/**
 * @param {any} connection
 * @param {unknown} [data]
 * @returns {boolean} Whether the message only continues monitoring, and is to be ignored.
 */
function noteSent(connection, data) {
  const { latest } = calls.context().scope;
  if (latest && !holds.holdsConnections(latest)) return false;
  const text = textOf(data);
  const isHandshake = MONGODB_HANDSHAKE.test(text);
  const isRepeated = text !== '' && heartbeats.get(connection) === text && !uses.has(connection) && calls.context() !== latest;
  if (isRepeated || (isHandshake && MONGODB_MONITOR.test(text))) {
    uses.delete(connection);
    return latest !== undefined;
  }
  const use = isInBackgroundTimer() ? undefined : useOf(connection);
  if (use === undefined) {
    heartbeats.set(connection, text);
    noteHeartbeat(connection);
    return false;
  }
  const isExempt = isHandshake || socketsOfFetch.has(connection);
  if (isExempt) {
    use.isUnawaited = false;
    use.promises.clear();
  } else {
    if (!connection.connecting) use.unanswered += 1;
    waiters.watch(use.call);
    addWaiters(use, use.isOpening || use.awaitsReply === true);
  }
  [use.awaitsReply, use.endsAtReply] = [true, isExempt || use.isOpening];
  return false;
}

/** A socket has connected. Its server may greet it at any later time. @param {object} socket */
function noteConnected(socket) {
  const use = uses.get(socket);
  if (use?.call.isOver && !use.isOpening && !use.endsAtReply) use.isUnawaited = true;
}

/** @param {object} connection @param {boolean} isIdle It holds nothing, whatever arrives. */
function noteReceived(connection, isIdle) {
  const use = uses.get(connection);
  if (use === undefined) return;
  [use.awaitsReply, use.unanswered] = [false, Math.max(0, use.unanswered - 1)];
  if (use.mayBeQueued) waiters.countSettled((count) => (use.unanswered = Math.max(0, use.unanswered - Math.max(0, count - 1))));
  const isReply = !isIdle && !use.endsAtReply && !use.isOpening;
  use.isPartial = isReply && use.hasPromise === false;
  if (use.isPartial) waiters.ifTurnSettles(use.call, () => (use.isPartial = false));
  if (!isReply || !use.call.isOver) return;
  use.isUnawaited = true;
  holds.resume(use.call);
}

/** @param {any} connection @param {Call} call */
function mayReply(connection, call) {
  const use = uses.get(connection);
  if (use?.call !== call) return false;
  if (use.isUnawaited || use.isPartial || use.awaitsReply || connection.connecting || connection.secureConnecting) return true;
  // Libraries also leave promises that never settle, so a pending one alone proves no queued message.
  return [...use.promises].some(waiters.isWaiting) || (use.mayBeQueued === true && use.unanswered > 0 && waiters.hasQueued(call));
}

function start() {
  subscribe('undici:client:sendHeaders', (/** @type {any} */ { request, socket }) => {
    if (request.upgrade) socketsOfFetch.delete(socket);
    else socketsOfFetch.add(socket);
  });
}

/** @param {object} socket */
const isOfFetch = (socket) => socketsOfFetch.has(socket);

module.exports = { isOfFetch, mayReply, noteConnected, noteHeartbeat, noteOpened, noteReceived, noteSent, start };
