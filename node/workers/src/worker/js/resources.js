'use strict';
/*
 * The timers, connections and `process` listeners of each instance of a shared worker. They end with their instance, as they would
 * with a process, and an instance that has ended gets no new ones.
 */
const { EventEmitter } = require('node:events');
const { syncBuiltinESMExports } = require('node:module');
const net = require('node:net');
const timers = require('node:timers');
const { isOfAgent, isUnreferenced, userOf } = require('./connections');
const { isPoll } = require('./intervals');
const requests = require('./requests');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/** @typedef {import('./instances').Instance} Instance */

/**
 * @typedef {object} Held
 * @property {Set<any>} timers Some may have fired or been cleared.
 * @property {number} pruneAt
 * @property {Set<net.Socket>} sockets
 * @property {Set<import('node:http').ClientRequest>} requests
 * @property {AbortController} [fetches]
 * @property {number} fetching
 */

const PRUNE_AT_MIN = 16;
const { clearImmediate, clearTimeout } = timers;
const ignore = () => {};

/** @returns {Held} */
const newHeld = () => ({ timers: new Set(), pruneAt: PRUNE_AT_MIN, sockets: new Set(), requests: new Set(), fetches: undefined, fetching: 0 });

/** @param {Held} held */
function prune(held) {
  for (const timer of held.timers) if (timer._destroyed) held.timers.delete(timer);
  held.pruneAt = Math.max(PRUNE_AT_MIN, held.timers.size * 2);
  return held.timers;
}

/** @param {any} timer */
const clear = (timer) => ('_onImmediate' in timer ? clearImmediate(timer) : clearTimeout(timer));

/** @param {Held} held */
const hasOwnSockets = ({ sockets }) => sockets.size > 0 && ![...sockets].every(isOfAgent);

/** Whether the instance keeps a connection or an interval, of which a worker can hold only few. @param {Instance} instance */
const isPermanent = ({ held }) => hasOwnSockets(held) || [...prune(held)].some((timer) => timer._repeat && timer.hasRef() && !isPoll(timer));

/** Whether nothing could make the instance's code run again. @param {Instance & {requests?: number}} instance */
const isQuiet = ({ held, requests }) => !requests && held.fetching === 0 && held.requests.size === 0 && prune(held).size === 0 && !hasOwnSockets(held);

/** Closes a request or a socket without running its listeners. @param {EventEmitter & {destroy(): unknown}} stream */
function closeSilently(stream) {
  stream.removeAllListeners().on('error', ignore).destroy();
}

/** @param {Instance} instance One that has ended. */
function release(instance) {
  const { held } = instance;
  held.timers.forEach(clear);
  held.timers.clear();
  // The pool of `fetch` may connect again at once, and that connection belongs to no instance.
  calls.within(undefined, () => held.fetches?.abort());
  held.requests.forEach(closeSilently);
  for (const socket of held.sockets) {
    // A pooled socket may serve another instance now. Its pool must learn of its end.
    if (Reflect.get(socket, '_httpMessage') || (userOf(socket) ?? instance) !== instance) continue;
    if (isUnreferenced(socket)) socket.destroy();
    else if (!isOfAgent(socket)) closeSilently(socket);
  }
}

/** @param {Instance} instance @param {import('node:http').ClientRequest} request One that it has just made. */
function addRequest({ held, isEnded }, request) {
  if (isEnded) return process.nextTick(closeSilently, request);
  held.requests.add(request);
  request.once('close', () => held.requests.delete(request));
}

/**
 * Calls an instance's listeners on `process`. What they throw no longer matters.
 * @param {Instance} instance
 * @param {string[]} names
 * @param {unknown} [value]
 */
function notify(instance, names, value) {
  for (const name of instance.events ? names : []) {
    try {
      calls.within(instance, () => instance.events?.emit(name, value ?? (name === 'exit' ? 0 : name)));
    } catch {
      continue;
    }
  }
}

function trackTimers() {
  for (const name of /** @type {const} */ (['setTimeout', 'setInterval', 'setImmediate'])) {
    const original = timers[name];
    /** @param {unknown[]} values */
    const tracked = (...values) => {
      const timer = Reflect.apply(original, undefined, values);
      /** @type {Instance | undefined} */
      const instance = calls.instance();
      if (instance?.isEnded) clear(timer);
      else if (instance && instance.held.timers.add(timer).size >= instance.held.pruneAt) prune(instance.held);
      return timer;
    };
    // `promisify` finds its variant through the prototype.
    for (const owner of [timers, globalThis]) Object.assign(owner, { [name]: Object.setPrototypeOf(tracked, original) });
  }
}

function trackConnections() {
  const { connect } = net.Socket.prototype;
  /** @param {any[]} values */
  net.Socket.prototype.connect = function trackedConnect(...values) {
    /** @type {Instance | undefined} */
    const instance = calls.instance();
    if (instance?.isEnded) return this;
    if (instance?.held.sockets.add(this)) this.once('close', () => instance.held.sockets.delete(this));
    return Reflect.apply(connect, this, values);
  };
}

/** A body arrives in a turn of the worker's own code, and the function continues in that turn. */
function trackBodies() {
  for (const name of /** @type {const} */ (['arrayBuffer', 'blob', 'formData', 'json', 'text'])) {
    const original = Response.prototype[name];
    /** @this {Response} */
    const tracked = function tracked() {
      return Reflect.apply(original, this, []).finally(calls.instance()?.onEnter);
    };
    Object.assign(Response.prototype, { [name]: tracked });
  }
}

/** What arrives for a `fetch` is a turn of the instance that has called it, which is thereby charged with the memory. */
function trackArrivals() {
  const { push } = net.Socket.prototype;
  /** @param {unknown[]} values */
  net.Socket.prototype.push = function trackedPush(...values) {
    requests.contextOfFetch(this)?.scope.onEnter?.();
    return Reflect.apply(push, this, values);
  };
}

/** The connections and timers of `fetch` serve all instances, so it runs as the worker's own code. */
function trackFetch() {
  const original = globalThis.fetch;
  const never = () => new Promise(ignore);
  let isLoaded = false;
  globalThis.fetch = async function fetch(input, options) {
    /** @type {Instance | undefined} */
    const instance = calls.instance();
    if (instance === undefined) return original(input, options);
    if (instance.isEnded) return never();
    // Node.js loads `fetch` on first use.
    if (!isLoaded) calls.within(undefined, trackBodies);
    isLoaded = true;
    const { held } = instance;
    Object.assign(calls.current() ?? {}, { hasOtherWork: true });
    const given = options?.signal ?? (input instanceof Request ? input.signal : undefined);
    const signal = AbortSignal.any([(held.fetches ??= new AbortController()).signal, ...(given ? [given] : [])]);
    held.fetching += 1;
    return calls.within(undefined, () => original(input, { ...options, signal })).finally(() => {
      held.fetching -= 1;
      instance.onEnter();
      return instance.isEnded ? never() : undefined;
    });
  };
}

function trackProcess() {
  for (const name of /** @type {const} */ (['on', 'once', 'addListener', 'prependListener', 'prependOnceListener', 'off', 'removeListener', 'removeAllListeners'])) {
    const original = process[name];
    /** @param {unknown[]} values */
    const tracked = (...values) => {
      /** @type {Instance | undefined} */
      const instance = calls.instance();
      if (instance === undefined) return Reflect.apply(original, process, values);
      instance.events ??= new EventEmitter();
      Reflect.apply(instance.events[name], instance.events, values);
      return process;
    };
    Object.assign(process, { [name]: tracked });
  }
  const { exit } = process;
  process.exit = (status) => /** @type {Instance | undefined} */ (calls.instance())?.exit(status) ?? exit(status);
}

function start() {
  trackTimers();
  trackConnections();
  trackArrivals();
  trackFetch();
  requests.trackFetch();
  trackProcess();
  syncBuiltinESMExports();
}

module.exports = { addRequest, isPermanent, isQuiet, newHeld, notify, release, start };
