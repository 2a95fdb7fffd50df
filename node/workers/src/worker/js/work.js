'use strict';
// Finds the timers, file operations and jobs in the thread pool that a call has started, from the resources that Node.js reports.

const { AsyncResource, asyncWrapProviders, createHook, executionAsyncResource } = require('node:async_hooks');
const { getCallSites } = require('node:util');
const { hasJustDisconnected, isUnreferenced, noteHttp2 } = require('./connections');
const holds = require('./holds');
const { isPoll } = require('./intervals');
const { find, hidden, startsWith } = require('./intrinsics');
const loop = require('./loop');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/** @typedef {import('./holds').Work} Work */

const { ENDED, HOLDS_INTERVALS, IN_PROGRESS, NONE } = holds;

/** Operations that call back once. */
const OPERATIONS = /^(FSREQ|FILEHANDLECLOSEREQ|GET(ADDR|NAME)INFOREQWRAP|QUERYWRAP)/;
/** So do these, unless they run synchronously. */
const CRYPTO_JOBS = /^(?!HTTP).*REQUEST$/;
/** The timers of these files close idle connections and monitor servers. */
const POOLS = /node_modules.(pg-pool.index|sequelize-pool.lib.Pool|mysql2.lib.(base.)?pool|mongodb.lib.(sdam.monitor|cmap.connection_pool))\.js$/;
/** Enough to reach the caller of `setTimeout` from the hook. */
const FRAMES_MAX = 12;

/** @type {WeakSet<object>} The resources that have called back. */
const called = new WeakSet();
/** @type {WeakSet<object>} Those that can outlive their call, and serve later ones. */
const handles = new WeakSet();
/** @type {WeakMap<object, object>} The context in which a native module has started work. Node.js does not restore it for the callback. */
const origins = new WeakMap();

/** @param {any} timer @returns {Work} */
function ofTimer(timer) {
  let [start, due] = [timer._idleStart, calls.uptimeMs() + timer._idleTimeout];
  return (call, now) => {
    if (timer._destroyed) return ENDED;
    if (!timer.hasRef() || (timer._repeat && !isPoll(timer) && !(call.flags & HOLDS_INTERVALS))) return NONE;
    // It has been refreshed or repeated.
    if ((start ??= timer._idleStart) !== timer._idleStart) [start, due] = [timer._idleStart, now + timer._idleTimeout];
    return due;
  };
}

/** @param {any} handle @returns {any} The object through which a function uses it. */
const ownerOf = (handle) => hidden(handle, 'owner_symbol');

/** @param {object} handle @param {number} since @returns {Work} */
const ofHttp2Stream = (handle, since) => (call, now) => {
  const stream = ownerOf(handle);
  if (stream?.destroyed !== false) return ENDED;
  const isRead = stream.readableFlowing !== null || stream.readableLength === 0;
  const mayReply = holds.holdsConnections(call) && isRead && !stream.closed && !isUnreferenced(hidden(stream.session, 'socket'));
  return mayReply ? holds.forConnection(call) : holds.expected(since, call, now);
};

/** @param {string} type @param {any} resource @returns {Work | undefined} */
function workOf(type, resource) {
  if (type === 'Timeout') return ofTimer(resource);
  if (type === 'Immediate') return () => (resource._destroyed ? ENDED : IN_PROGRESS);
  if (resource instanceof AsyncResource) return undefined;
  if (OPERATIONS.test(type)) return () => (called.has(resource) ? ENDED : IN_PROGRESS);
  if (CRYPTO_JOBS.test(type)) return () => (called.has(resource) || !resource.ondone ? ENDED : IN_PROGRESS);
  handles.add(resource);
  if (type === 'ZLIB') return () => (ownerOf(resource)?._handle !== resource ? ENDED : resource.buffer ? IN_PROGRESS : NONE);
  // A stream can stay open for later calls, and a resource of a native module need not call back at all.
  const since = calls.uptimeMs();
  if (type === 'HTTP2STREAM') return ofHttp2Stream(resource, since);
  if (type in asyncWrapProviders) return undefined;
  origins.set(resource, calls.context());
  return (call, now) => (called.has(resource) ? ENDED : holds.holdsConnections(call) ? holds.forConnection(call) : holds.expected(since, call, now));
}

/** Later calls queue their requests while a driver pauses before it connects again, so that timer is their work too. @param {object} timer */
function noteReconnection(timer) {
  const { scope } = calls.context();
  if (!scope.isOneAtATime || !scope.latest || !hasJustDisconnected(scope)) return;
  const work = ofTimer(timer);
  scope.connections.set(timer, /** @type {Work} */ (call, now) => {
    const due = work(call, now);
    if (due === ENDED || due === NONE) return due;
    call.mayBeQueued = true;
    return Math.min(due, call.until - 1);
  });
}

/** Whether the code that is setting a timer maintains a pool. @param {import('./holds').Call} call */
function isInPool({ isFirst, scope }) {
  // Reading the stack takes time, so other functions do it only in their first call.
  if (!scope.isOneAtATime || !(isFirst || scope.hasDatabase)) return false;
  const caller = find(getCallSites(FRAMES_MAX), ({ scriptName }) => !startsWith(scriptName, 'node:') && !startsWith(scriptName, __dirname));
  return POOLS.test(caller?.scriptName ?? '');
}

/** Of what a module starts, timers and the resources of native modules often last for ever. @type {(id: number, type: string, resource: object) => void} */
function noteLoadingWork(id, type, resource) {
  const ends = type === 'Immediate' || type === 'ZLIB' || OPERATIONS.test(type) || CRYPTO_JOBS.test(type);
  const work = ends && holds.isLoading(calls.context().scope) ? workOf(type, resource) : undefined;
  if (work) holds.add(id, work);
}

/** @type {(id: number, type: string, trigger: number, resource: object) => void} */
function init(id, type, _trigger, resource) {
  if (type === 'TickObject') return loop.countTick();
  if (type === 'Timeout' && !loop.isOwn()) noteReconnection(resource);
  if (type === 'HTTP2SESSION') loop.afterTurn(() => noteHttp2(ownerOf(resource)));
  if (type === 'Microtask' || loop.isOwn()) return;
  const call = calls.current();
  if (call === undefined) return noteLoadingWork(id, type, resource);
  call.hasOtherWork = true;
  // A timer that renews itself since the module was loaded is an interval.
  const isOfCall = call.context ? calls.context() !== call.scope.outside : calls.context() === call;
  if (call !== call.scope.latest || (type === 'Timeout' && (!isOfCall || isInPool(call)))) return;
  const work = call.scope.isOneAtATime ? workOf(type, resource) : undefined;
  if (work) holds.add(id, work);
}

/** @param {number} id Of the resource whose callback is about to run. */
function before(id) {
  const resource = executionAsyncResource();
  const origin = origins.get(resource);
  if (origin && origins.delete(resource)) calls.enter(origin);
  const context = calls.context();
  const { scope } = context;
  if (scope.version) scope.onEnter();
  if ((scope.latest ?? scope.outside).work?.has(id)) called.add(resource);
  if (context === scope.latest || context === scope.outside) holds.checkSoon(scope.latest);
  else if (context.isOver && handles.has(resource)) calls.enter(calls.withoutUserOf(scope.latest));
}

/** Tracks jobs that have a promise but no resource. @param {any} owner @param {string[]} names Its methods that start one. */
function trackJobs(owner, names) {
  for (const name of names) {
    const original = owner[name];
    /** @type {(this: unknown, ...values: unknown[]) => Promise<unknown>} */
    owner[name] = function tracked(...values) {
      let due = IN_PROGRESS;
      const result = Reflect.apply(original, this, values).finally(() => (due = ENDED));
      holds.add(result, () => due);
      return result;
    };
  }
}

function start() {
  createHook({ init, before, trackPromises: false }).enable();
  const webCrypto = Object.getPrototypeOf(globalThis.crypto.subtle);
  trackJobs(webCrypto, Object.keys(webCrypto));
  trackJobs(Reflect.get(globalThis, 'WebAssembly'), ['compile', 'instantiate']);
}

module.exports = { start };
