'use strict';
// Requests to the cluster over the worker's channel, and the reports from which the node learns what calls are waiting for.

const holds = require('./holds');
const { mayPause } = require('./inspection');
const { afterTurn, withoutTracking } = require('./loop');

/** @typedef {holds.Call & {scope: {requests: number, isQuiet?: () => boolean}}} Call */

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const calls = load('./calls');
const frames = load('./frames');

/** Of one scope: the node's `DIRECT_REQUESTS_MAX`. */
const REQUESTS_MAX = 64;
/** Of all instances of a shared worker: the node's `SHARED_REQUESTS_MAX`. */
const SHARED_REQUESTS_MAX = 2048;
/** Longer than the node lets a debugger hold a call. A request must not time out because this or a called function is paused. */
const PAUSE_MAX_MS = 960_000;
// A function may replace the globals, for example with fake timers.
const { clearTimeout, setTimeout } = globalThis;
const { getActiveResourcesInfo } = process;

/**
 * @typedef {object} Request
 * @property {string} frame
 * @property {Call} call
 * @property {NodeJS.Timeout} [timer] Keeps the process running. It is unset once the request has timed out.
 * @property {(body: string | undefined) => void} resolve
 * @property {(error: Error) => void} reject
 */

/**
 * By number. A `Map` replaces its table as keys come and go, and V8 links the old table to the new one. Under load, that chain would
 * carry every request and its response into the old generation.
 * @type {Array<Request | undefined>}
 */
const sent = [];
/** @type {number[]} The numbers of answered requests, which are used again. */
const freeNumbers = [];
/** @type {Set<Request>} */
const queued = new Set();
let timers = 0;
let isReportDue = false;

const sentCount = () => sent.length - freeNumbers.length;

/** @param {Request} request */
const hasRoom = ({ call }) => call.scope.requests < REQUESTS_MAX && sentCount() < SHARED_REQUESTS_MAX;

/**
 * Whether a call may send a nested call. That holds its place until the called function ends, which may run in this worker, so half
 * of the places are kept for other requests.
 * @param {Call} call
 */
const mayNest = (call) => call.scope.requests < REQUESTS_MAX / 2 && sentCount() < SHARED_REQUESTS_MAX / 2;

/** @param {Request} request */
function transmit(request) {
  request.call.scope.requests += 1;
  const number = freeNumbers.pop() ?? sent.length;
  sent[number] = request;
  frames.send(frames.ACTION, number, request.frame);
}

/**
 * The time that its call waits for an index is added.
 * @param {Request} request
 * @param {number} ms
 * @param {() => Error} timeoutError
 * @returns {void}
 */
function startTimer(request, ms, timeoutError) {
  const { call } = request;
  const { pausedMs } = call;
  request.timer = withoutTracking(() => setTimeout(() => {
    if (call.pausedMs > pausedMs) return startTimer(request, call.pausedMs - pausedMs, timeoutError);
    stopTimer(request);
    if (queued.delete(request)) call.requests -= 1;
    if (!call.scope.isEnded) request.reject(timeoutError());
  }, ms));
}

/** @param {Request} request */
function stopTimer(request) {
  if (request.timer === undefined) return;
  clearTimeout(request.timer);
  request.timer = undefined;
  timers -= 1;
}

/**
 * Sends a request to `POST /admin`.
 * @param {Call} call
 * @param {string} frame A line with the request's id, a line with its authorization, and its body.
 * @param {number} timeoutMs
 * @param {() => Error} timeoutError
 * @returns {Promise<string | undefined>} The response body, or `undefined` if the request must be sent over HTTP.
 */
function send(call, frame, timeoutMs, timeoutError) {
  holds.noteRequest(true);
  return ask(call, frame, timeoutMs, timeoutError);
}

/** @type {typeof send} The same for a request of the worker itself. */
function ask(call, frame, timeoutMs, timeoutError) {
  return new Promise((resolve, reject) => {
    /** @type {Request} */
    const request = { frame, call, resolve, reject };
    startTimer(request, mayPause() ? Math.max(timeoutMs, PAUSE_MAX_MS) : timeoutMs, timeoutError);
    timers += 1;
    call.requests += 1;
    if (hasRoom(request)) transmit(request);
    else queued.add(request);
  });
}

/**
 * Takes the node's answer to a request.
 * @param {number} type
 * @param {number} number
 * @param {Buffer} payload
 */
function receive(type, number, payload) {
  const request = sent[number];
  if (request === undefined) return;
  sent[number] = undefined;
  freeNumbers.push(number);
  stopTimer(request);
  const { call } = request;
  call.requests -= 1;
  call.scope.requests -= 1;
  if (type !== frames.REPLY) call.hasOtherWork = true;
  // The code of an instance that has ended must not continue.
  if (!call.scope.isEnded) {
    call.scope.onEnter?.();
    holds.checkSoon(call);
    if (type === frames.LOST) request.reject(Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' }));
    else request.resolve(type === frames.DECLINED ? undefined : payload.toString());
  }
  for (const next of queued) {
    if (!hasRoom(next) || !queued.delete(next) || next.call.scope.isEnded) continue;
    transmit(next);
    break;
  }
  reportWaiting();
}

function report() {
  isReportDue = false;
  if (sentCount() === 0 && !(calls.isIdle() && holds.isEmpty())) frames.send(frames.WAITING, 0, '');
}

/** Tells the node if, after this turn, calls wait for something other than its replies. */
function reportWaiting() {
  if (!isReportDue) afterTurn(report);
  isReportDue = true;
}

/**
 * Whether nothing is left that could do further work for an answered call.
 * @param {Call} call
 */
function isSettled(call) {
  if (call.requests > 0 || call.hasOtherWork) return false;
  // Timers and threads from before the call may work for it too. The channel is a pipe.
  return call.scope.isQuiet?.() ?? getActiveResourcesInfo().filter((kind) => kind !== 'PipeWrap').length <= timers;
}

module.exports = { ask, isSettled, mayNest, receive, reportWaiting, send };
