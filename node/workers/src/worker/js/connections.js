'use strict';
/*
 * Connections, child processes and threads outlive the call that created them, and Node.js runs their callbacks in its context.
 * Promises need no correction: each continuation runs in the context of the code that waits.
 *
 * A connection whose protocol `wire.js` follows holds its instance exactly while a reply is outstanding. Any other may reply at any
 * time: it holds for as long as it is open, unless the function declares it idle. Then `estimates.js` decides.
 * Where a callback could also be another call's, it runs without a user.
 */
const { ChildProcess } = require('node:child_process');
const { subscribe } = require('node:diagnostics_channel');
const { Socket } = require('node:net');
const { Worker } = require('node:worker_threads');
const { Estimate } = require('./estimates');
const holds = require('./holds');
const { isInEndless } = require('./intervals');
const { hidden } = require('./intrinsics');
const { afterTurn } = require('./loop');
const requests = require('./requests');
const wire = require('./wire');

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const calls = load('./calls');
const frames = load('./frames');

/** @typedef {import('./holds').Call} Call */
/** @typedef {import('./holds').Scope} Scope */

/**
 * @typedef {object} State Of one connection.
 * @property {Scope} scope The last one that used it.
 * @property {wire.Follower | null} [follower] Absent before the first bytes, and `null` for an unknown protocol.
 * @property {Call | null} [sender] Of the outstanding requests, or else of the last. `null` if that is not one known call.
 * @property {InstanceType<typeof Estimate>} estimate
 * @property {boolean} [isOfFetch] It carries HTTP/1 for `fetch` or the package `undici`.
 * @property {import('node:http2').Http2Session} [session] It carries HTTP/2.
 * @property {boolean} [isClosed]
 */

const { ENDED, IN_PROGRESS, NONE } = holds;

/** @type {WeakMap<object, State>} */
const states = new WeakMap();
/** @type {WeakMap<object, ChildProcess>} */
const childOfPipe = new WeakMap();
/** @type {WeakSet<object>} Connections that do not keep the process running, which is how pools mark idle ones. */
const unreferenced = new WeakSet();
/** @type {Scope | undefined} Set for the rest of a turn in which one of its connections has failed or closed. */
let disconnected;

/** A pipe is part of its child process, and TLS continues the socket that it has taken over. @param {any} stream @returns {any} */
const connectionOf = (stream) => childOfPipe.get(stream) ?? (stream._parent instanceof Socket ? stream._parent : stream);

/** The socket of an HTTP agent serves one request after another, of any instance. @param {any} socket */
const isOfAgent = (socket) => socket.listenerCount('agentRemove') > 0;

/** @param {any} connection */
const isHttp = (connection) => Boolean(connection._httpMessage) || isOfAgent(connection);

/** @param {any} connection */
const hasExited = (connection) => connection.threadId === -1 || connection._closesGot >= connection._closesNeeded;

/** @param {any} connection @param {State} state @param {Scope} scope @returns {import('./holds').Work} */
const workOf = (connection, state, scope) => (call, now) => {
  const isBusy = state.follower?.isBusy();
  if (state.isClosed || hasExited(connection) || (state.scope !== scope && !isBusy)) return ENDED;
  if (isBusy) return IN_PROGRESS;
  if (unreferenced.has(connection) || isHttp(connection)) return NONE;
  // A driver fails its queued requests when the socket has closed.
  if (connection.destroyed) return IN_PROGRESS;
  if (state.follower) return connection.writableEnded ? IN_PROGRESS : NONE;
  // Its parser pauses at a response that nobody reads.
  if (state.isOfFetch) return hidden(connection, 'parser')?.paused ? NONE : IN_PROGRESS;
  if (!holds.holdsConnections(call)) {
    const isOpening = Boolean(connection.connecting || connection.secureConnecting);
    call.mayBeQueued ||= isOpening;
    return state.estimate.due(call, now, { isOpening, awaitsEnd: connection instanceof ChildProcess && connection.listenerCount('close') > 0 });
  }
  // `work.js` finds the streams of a session.
  return state.session?.pendingSettingsAck === false ? NONE : holds.forConnection(call);
};

/** The running code opens a connection or sends a message. @param {any} connection */
function use(connection) {
  const { scope } = calls.context();
  const known = states.get(connection);
  /** @type {State} */
  const state = known ?? { scope, follower: scope.isOneAtATime && connection instanceof Socket ? undefined : null, estimate: new Estimate(scope.timeLimitMs) };
  if (state.scope !== scope) Object.assign(state, { scope, estimate: new Estimate(scope.timeLimitMs) });
  if (known === undefined) states.set(connection, state);
  if (scope.isOneAtATime && scope.timeLimitMs > 0 && !scope.connections.has(connection)) scope.connections.set(connection, workOf(connection, state, scope));
  if (state.follower?.isBusy() === false) state.sender = undefined;
  if (isInEndless() || scope.latest === undefined) return state;
  const call = calls.isUserInDoubt() ? undefined : calls.current();
  state.sender = call && (state.sender === undefined || state.sender === call) ? call : null;
  state.estimate.noteUse(call);
  return state;
}

/** @param {Socket} socket */
function noteOpened(socket) {
  if (states.get(socket)?.isClosed) states.delete(socket);
  use(socket);
}

/** A message of an unknown protocol is sent. @param {State} state */
function noteMessage({ estimate }) {
  if (isInEndless()) return;
  [estimate.awaitsReply, estimate.unanswered] = [true, estimate.unanswered + 1];
}

/**
 * Data counts from the call of `write`, because a socket may buffer it past the end of the turn.
 * @param {any} socket
 * @param {unknown} data
 * @param {unknown} encoding
 */
function noteWrite(socket, data, encoding) {
  if (socket._httpMessage || socket.server || socket._isStdio || frames.isChannel(socket) || !socket.writable) return;
  if (typeof data !== 'string' && !(data instanceof Uint8Array)) return;
  const state = use(connectionOf(socket));
  if (state.follower !== null) {
    const bytes = typeof data === 'string'
      ? Buffer.from(data, typeof encoding === 'string' ? encoding : socket._writableState.defaultEncoding)
      : Buffer.from(data.buffer, data.byteOffset, data.length);
    state.follower = wire.advance(state.follower, 'sent', bytes);
  }
  // Corked writes are parts of one message.
  if (!state.follower && !(socket.writableCorked && socket.writableLength > 0)) noteMessage(state);
}

/** @param {object} stream @param {unknown} [data] `null` at its end. */
function noteReceived(stream, data) {
  const connection = connectionOf(stream);
  const state = states.get(connection);
  if (state === undefined) return;
  if (Buffer.isBuffer(data)) state.follower = wire.advance(state.follower, 'received', data);
  holds.checkSoon(state.scope.latest);
  if (state.follower) state.scope.hasDatabase = true;
  else state.estimate.noteReceived(data !== null && state.scope.isOneAtATime && !state.isOfFetch && !isHttp(connection));
}

/** A process or thread that a call starts is expected to send something. @param {import('node:events').EventEmitter} connection */
function noteStarted(connection) {
  use(connection).estimate.awaitsReply = calls.current() !== undefined;
}

/** @param {any} connection */
function noteClosed(connection) {
  const state = states.get(connection);
  if (state === undefined) return;
  state.isClosed = true;
  state.scope.connections.delete(connection);
  holds.checkSoon(state.scope.latest);
}

/** @param {any} connection */
function noteDisconnected(connection) {
  const state = states.get(connection);
  if (state === undefined || state.isOfFetch || (!state.follower && unreferenced.has(connection))) return;
  disconnected = state.scope;
  afterTurn(() => (disconnected = undefined));
}

/** A driver destroys a connection whose handshake has failed. @param {any} socket */
function noteDestroyed(socket) {
  const connection = connectionOf(socket);
  if (!socket.destroyed && states.get(connection)?.follower) noteDisconnected(connection);
}

/** @param {any} connection */
function contextOf(connection) {
  const state = states.get(connection);
  const context = calls.context();
  const { latest, isOneAtATime, outside } = state?.scope ?? context.scope;
  if (latest === undefined) return context;
  if (state?.follower) return state.sender === latest || latest.isFirst ? latest : calls.withoutUserOf(latest);
  const call = (isOneAtATime && state?.estimate.call) || (context.withoutUserOf ?? context);
  // The first call may have queued a message behind the handshake of a connection that its module has opened.
  if (call === outside && isOneAtATime && (latest.isFirst || state === undefined)) return context;
  const isShared = state !== undefined && (state.estimate.hasSeveralUsers || state.estimate.sharedUntil > calls.uptimeMs());
  if (call === latest && !call.hasOverlapped && !isShared) return call;
  return calls.withoutUserOf(call.isOver === false ? call : latest);
}

/** The end of a process or thread completes `exec`, whose callback belongs to the call that started it. @param {object} connection */
const contextOfEnd = (connection) => (calls.context().scope.isOneAtATime ? states.get(connection)?.estimate.call : undefined);

/** @param {any} prototype @param {(emitter: any, name: unknown) => object | undefined} choose The context of an event, if it needs one. */
function bindEvents(prototype, choose) {
  const inherited = Object.getPrototypeOf(prototype);
  /** @param {unknown[]} values */
  prototype.emit = function emit(...values) {
    const context = choose(this, values[0]);
    return context ? calls.runIn(context, inherited.emit, this, values) : Reflect.apply(inherited.emit, this, values);
  };
}

/** Calls `note` before a method. @param {any} owner @param {string} name @param {(self: any, ...values: any[]) => unknown} note */
function observe(owner, name, note) {
  const original = owner[name];
  /** @param {unknown[]} values */
  owner[name] = function observed(...values) {
    note(this, ...values);
    return Reflect.apply(original, this, values);
  };
}

/** Notes an event of a socket, and returns its context. @param {any} socket @param {unknown} name */
function onSocketEvent(socket, name) {
  if (name === 'newListener' || name === 'removeListener' || frames.isChannel(socket)) return undefined;
  if (name === 'close') noteClosed(socket);
  if (socket._httpMessage) return requests.contextOf(socket._httpMessage);
  if (isOfAgent(socket)) return undefined;
  const connection = connectionOf(socket);
  if (childOfPipe.has(socket)) return name === 'data' ? contextOf(connection) : contextOfEnd(connection);
  if (name === 'connect' || name === 'secureConnect') states.get(connection)?.estimate.noteConnected();
  if (name === 'close' || name === 'error') noteDisconnected(connection);
  return contextOf(connection);
}

function trackSockets() {
  observe(Socket.prototype, 'connect', noteOpened);
  for (const name of ['write', 'end']) observe(Socket.prototype, name, noteWrite);
  observe(Socket.prototype, 'push', noteReceived);
  observe(Socket.prototype, 'destroy', noteDestroyed);
  bindEvents(Socket.prototype, onSocketEvent);
  subscribe('undici:client:sendHeaders', (/** @type {any} */ { request, socket }) => {
    Object.assign(states.get(connectionOf(socket)) ?? {}, { isOfFetch: !request.upgrade });
  });
}

function trackProcessesAndThreads() {
  const prototype = /** @type {any} */ (ChildProcess.prototype);
  const { spawn } = prototype;
  /** @param {unknown} options */
  prototype.spawn = function spawnTracked(options) {
    const outcome = spawn.call(this, options);
    for (const pipe of this.stdio ?? []) if (pipe) childOfPipe.set(pipe, this);
    if (this.send) observe(this, 'send', (child) => noteMessage(use(child)));
    noteStarted(this);
    return outcome;
  };
  process.on('worker', noteStarted);
  observe(Worker.prototype, 'postMessage', (thread) => noteMessage(use(thread)));
  for (const [owner, last] of [[prototype, 'close'], [Worker.prototype, 'exit']]) {
    bindEvents(owner, (connection, name) => {
      if (name === last) noteClosed(connection);
      if (name !== 'message') return contextOfEnd(connection);
      noteReceived(connection);
      return contextOf(connection);
    });
  }
}

/** @param {any} stream @param {boolean} isReferenced */
function noteReference(stream, isReferenced) {
  if (childOfPipe.has(stream)) return;
  const connection = connectionOf(stream);
  if (isReferenced) return void unreferenced.delete(connection);
  unreferenced.add(connection);
  holds.checkSoon(states.get(connection)?.scope.latest);
}

function start() {
  trackSockets();
  trackProcessesAndThreads();
  for (const { prototype } of [Socket, ChildProcess, Worker]) {
    observe(prototype, 'ref', (stream) => noteReference(stream, true));
    observe(prototype, 'unref', (stream) => noteReference(stream, false));
  }
}

/** @param {import('node:http2').Http2Session} session */
function noteHttp2(session) {
  const socket = hidden(session, 'socket');
  Object.assign((socket && states.get(connectionOf(socket))) ?? {}, { session });
}

/** The scope that has used a socket last. @param {Socket} socket @returns {unknown} */
const userOf = (socket) => states.get(socket)?.scope;

/** @param {Socket | undefined} socket */
const isUnreferenced = (socket) => socket !== undefined && unreferenced.has(connectionOf(socket));

/** Whether a timer that is set now may be a driver's pause before it connects again and sends what it has queued. @param {Scope} scope */
const hasJustDisconnected = (scope) => scope === disconnected;

module.exports = { hasJustDisconnected, isOfAgent, isUnreferenced, noteHttp2, start, userOf };
