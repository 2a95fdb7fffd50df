'use strict';
/*
 * Only one attempt of a call may have effects, and whatever a call sends to the outside may be one. So its first bytes wait until the
 * node has stored the call's mark, after which no other attempt runs. If the mark is refused, they are never sent.
 *
 * Connecting and reading cost nothing. Neither do requests that carry a function's key to the cluster: the node marks for those.
 */
const { ChildProcess, spawnSync } = require('node:child_process');
const dgram = require('node:dgram');
const { Socket } = require('node:net');
const children = require('./children');
const direct = require('./direct');
const { find, includes, startsWith } = require('./intrinsics');
const { withoutTracking } = require('./loop');
const requests = require('./requests');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/**
 * @typedef {object} Marking What is noted for one call.
 * @property {string} [keyId] As the node has sent it; a function may overwrite the variable.
 * @property {boolean} [isMarked]
 * @property {Promise<void>} [marking]
 * @typedef {direct.Call & Marking} Call
 */

/** The body by which `inside/fenced.rs` recognizes the request, and its path over HTTP. */
const [MARK, MARK_PATH] = ['mark', '/mark'];
/** As long as the SDKs wait for a write. */
const TIMEOUT_MS = 15_000;
/** The head of a request to the cluster that needs no mark from here: it has a function's key, or downloads a file. */
const FENCED_OR_DOWNLOAD = /^(GET|HEAD) \/storage\/|\r\nauthorization:[^\r]*[ =]fn-/i;

let gatewayPort = 0;
/** @type {WeakMap<object, boolean>} The sockets that a function has connected, and whether to the cluster. */
const connected = new WeakMap();
/** @type {WeakMap<object, Promise<unknown>>} The marks for which a socket or a session waits. */
const awaited = new WeakMap();
/** @type {Set<object>} The child processes and threads that are running. */
const helpers = new Set();
/** A native module cannot be unloaded. */
let hasNativeModule = false;

/** @param {Call | undefined} call @returns {call is Call} */
const needsMark = (call) => call !== undefined && !call.isMarked && !call.scope.isEnded && startsWith(call.keyId ?? '', 'fn-');

/** @param {string} why */
const refusal = (why) => Object.assign(new Error(`nothing was sent, because this call could not be recorded as having an effect: ${why}`), { code: 'ECANCELED' });

/** @param {Call} call @param {string | undefined} response */
function settle(call, response) {
  if (!response) throw refusal('the node does not answer');
  const { code, message } = JSON.parse(response);
  if (code) throw refusal(message);
  call.isMarked = true;
}

/** @param {Call} call */
function mark(call) {
  const request = () => direct.ask(call, `${MARK}\nBearer ${call.keyId}\n${MARK}`, TIMEOUT_MS, () => refusal('the cluster does not answer'));
  return (call.marking ??= request().then((response) => settle(call, response)).finally(() => (call.marking = undefined)));
}

/** @param {object} [context] @returns {Call | undefined} */
const callOf = (context) => (context ? calls.runIn(context, calls.current, undefined, []) : calls.current());

/** A driver sends what it has queued in the context of any call, so these may all be behind a write to its connection. @returns {Call[]} */
function possibleSenders() {
  const { scope } = calls.context();
  return [calls.current(), ...scope.open, ...(scope.latest?.due === undefined ? [] : [scope.latest])];
}

/** Makes the output of `channel` wait for the marks of these calls. @param {object} channel @param {Array<Call | undefined>} senders */
function hold(channel, senders) {
  const marks = senders.filter(needsMark).map(mark);
  if (marks.length === 0) return;
  const all = Promise.all([awaited.get(channel), ...marks]);
  awaited.set(channel, all);
  const forget = () => awaited.get(channel) === all && awaited.delete(channel);
  all.then(forget, forget);
}

/** Calls `send` once `channel` waits for no mark. @param {object} channel @param {() => void} send @param {(error: Error) => void} fail */
function whenMarked(channel, send, fail) {
  const marks = awaited.get(channel);
  if (marks === undefined) send();
  else marks.then(() => whenMarked(channel, send, fail)).catch(fail);
}

/** @param {any} owner @param {string} name @param {(self: any, proceed: () => any, values: any[]) => unknown} around */
function wrap(owner, name, around) {
  const original = owner[name];
  /** @param {unknown[]} values */
  owner[name] = function wrapped(...values) {
    return around(this, () => Reflect.apply(original, this, values), values);
  };
}

/** TLS continues the socket that it has taken over. @param {any} socket @returns {boolean | undefined} */
const isToCluster = (socket) => connected.get(socket) ?? (socket._parent ? isToCluster(socket._parent) : undefined);

/** @param {Socket} socket @param {string} head @param {object} [context] That in which the request was made. */
function holdRequest(socket, head, context) {
  if (!isToCluster(socket) || !FENCED_OR_DOWNLOAD.test(head)) hold(socket, [callOf(context)]);
}

/** @param {any} socket */
function noteWrite(socket) {
  if (isToCluster(socket) === undefined || requests.contextOfFetch(socket)) return;
  const request = socket._httpMessage;
  if (request) holdRequest(socket, request._header ?? '', requests.contextOf(request));
  else hold(socket, possibleSenders());
}

function holdSockets() {
  wrap(Socket.prototype, 'connect', (socket, proceed, given) => {
    const [first, second] = Array.isArray(given[0]) ? given[0] : given;
    const { host, port } = typeof first === 'object' && first !== null ? first : { host: second, port: first };
    connected.set(socket, Number(port) === gatewayPort && includes(['127.0.0.1', 'localhost'], host));
    return proceed();
  });
  // A stream may pass buffered data on in another context, so the sender is found here and the data is held below.
  for (const name of ['write', 'end']) {
    wrap(Socket.prototype, name, (socket, proceed, [data]) => {
      if (typeof data !== 'function' && data !== undefined && data !== null) noteWrite(socket);
      return proceed();
    });
  }
  for (const name of ['_write', '_writev']) {
    wrap(Socket.prototype, name, (socket, proceed, values) => {
      if (!awaited.has(socket)) return proceed();
      const done = values[values.length - 1];
      return whenMarked(socket, () => (socket.destroyed ? done(refusal('the socket was closed first')) : proceed()), done);
    });
  }
}

function holdDatagrams() {
  wrap(dgram.Socket.prototype, 'send', (socket, proceed, values) => {
    hold(socket, possibleSenders());
    whenMarked(socket, proceed, find(values, (value) => typeof value === 'function') ?? ((error) => socket.emit('error', error)));
  });
  wrap(dgram.Socket.prototype, 'close', (socket, proceed) => {
    // `send` looks its address up in the next tick.
    const close = () => setImmediate(proceed);
    if (awaited.has(socket)) whenMarked(socket, close, close);
    else proceed();
    return socket;
  });
}

/**
 * HTTP/2 writes past its socket. A session queues its requests while it connects, so it is made to look like one that does.
 * @param {any} session
 * @param {() => unknown} request
 */
function holdStream(session, request) {
  hold(session, possibleSenders());
  if (!awaited.has(session)) return request();
  const fail = (/** @type {Error} */ error) => session.destroy(error);
  const { once } = session;
  Object.defineProperty(session, 'connecting', { configurable: true, value: true });
  /** @type {(name: string, send: () => void) => unknown} */
  session.once = (name, send) => {
    const release = () => whenMarked(session, () => (session.connecting ? once.call(session, name, release) : send()), fail);
    return name === 'connect' ? release() : once.call(session, name, send);
  };
  try {
    return request();
  } finally {
    delete session.connecting;
    delete session.once;
  }
}

function holdHttp2() {
  wrap(load('node:http2'), 'connect', (_, proceed) => {
    const session = proceed();
    wrap(session, 'request', holdStream);
    return session;
  });
}

/**
 * Starting a process or a thread cannot be put off, so another process asks for the mark while this one is blocked.
 * @param {Call | undefined} call
 */
function markNow(call) {
  if (!needsMark(call)) return;
  const options = { host: '127.0.0.1', port: gatewayPort, method: 'POST', path: MARK_PATH, headers: { authorization: `Bearer ${call.keyId}` } };
  const input = `require('http').request(${JSON.stringify(options)}, (response) => response.pipe(process.stdout)).end()`;
  const env = { SystemRoot: process.env.SystemRoot };
  settle(call, withoutTracking(() => spawnSync(process.execPath, [], { input, env, encoding: 'utf8', timeout: TIMEOUT_MS })).stdout);
}

/** @param {import('node:events').EventEmitter} helper */
function noteHelper(helper) {
  helpers.add(helper);
  helper.once('exit', () => helpers.delete(helper));
}

/** What child processes and threads send cannot be seen, so using one counts as an effect. */
function markForHelpers() {
  children.beforeStart(() => markNow(calls.current()));
  wrap(ChildProcess.prototype, 'spawn', (child, proceed) => {
    const outcome = proceed();
    if (child.pid !== undefined) noteHelper(child);
    return outcome;
  });
  process.on('worker', noteHelper);
}

/** Neither can what a native module sends. The calls that are running while it is loaded may all go on to use it. */
function markForNativeModules() {
  wrap(process, 'dlopen', (_, proceed) => {
    possibleSenders().forEach(markNow);
    proceed();
    hasNativeModule = true;
  });
}

/**
 * Runs a call's handler. A native module, or a child process or thread that is already running, may work for it, so then the mark comes first.
 * @param {Call} call
 * @param {() => void} handler
 * @param {(error: Error) => void} fail
 */
function begin(call, handler, fail) {
  if ((hasNativeModule || helpers.size > 0) && needsMark(call)) mark(call).then(handler, fail);
  else handler();
}

/** Call this before `network.start`, so that it sees where connections are routed. @param {{gatewayPort: number}} settings */
function start(settings) {
  ({ gatewayPort } = settings);
  holdSockets();
  requests.beforeFetchSends(holdRequest);
  holdDatagrams();
  holdHttp2();
  markForHelpers();
  markForNativeModules();
}

module.exports = { begin, start };
