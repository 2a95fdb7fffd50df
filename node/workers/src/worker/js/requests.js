'use strict';
/*
 * HTTP requests and `fetch`. Their sockets are pooled, also between instances, which saves TLS handshakes and connections. So a
 * request belongs to the code that made it, whoever opened its socket, and all its events run in that context.
 */
const { AsyncLocalStorage } = require('node:async_hooks');
const { subscribe } = require('node:diagnostics_channel');
const http = require('node:http');
const { isReadable } = require('node:stream');
const holds = require('./holds');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

const { ENDED, IN_PROGRESS, NONE } = holds;

/** @type {WeakMap<object, {scope: unknown}>} */
const contexts = new WeakMap();
/** @type {WeakMap<object, import('./holds').Call | undefined>} The same for the requests of `fetch`, and for their sockets. */
const fetchContexts = new WeakMap();
/** @type {AsyncLocalStorage<object>} A shared worker runs `fetch` as its own code, so this keeps the context of its caller. */
const fetching = new AsyncLocalStorage();

/** The context in which a request was made. @param {object} request */
const contextOf = (request) => contexts.get(request);

/** A response that nobody reads never ends, and runs no code. @param {any} request */
function progressOf({ _closed: isClosed, res: response }) {
  if (!response) return isClosed ? ENDED : IN_PROGRESS;
  if (response.readableEnded || response.closed) return ENDED;
  return response.readableFlowing === null ? NONE : IN_PROGRESS;
}

/** @param {http.ClientRequest} request */
function track(request) {
  if (contexts.has(request)) return;
  contexts.set(request, calls.context());
  holds.add(request, () => progressOf(request));
  holds.noteRequest(Boolean(request.hasHeader?.('x-sdk-version')));
  calls.instance()?.onRequest(request);
}

/** @param {any} prototype @param {(emitter: any) => object} requestOf */
function bindEvents(prototype, requestOf) {
  const inherited = Object.getPrototypeOf(prototype);
  /** @param {unknown[]} values */
  prototype.emit = function emit(...values) {
    return calls.runIn(contexts.get(requestOf(this)) ?? calls.context(), inherited.emit, this, values);
  };
}

function trackRequests() {
  /** @type {any[]} */
  const [agent, request] = [http.Agent.prototype, http.ClientRequest.prototype];
  const [{ addRequest }, { onSocket }] = [agent, request];
  /** @param {any[]} values */
  agent.addRequest = function addTracked(...values) {
    const added = Reflect.apply(addRequest, this, values);
    track(values[0]);
    return added;
  };
  // This finds the requests of other agents, and those without one.
  /** @param {any[]} values */
  request.onSocket = function onTrackedSocket(...values) {
    track(this);
    return calls.runIn(contexts.get(this), onSocket, this, values);
  };
  bindEvents(request, (self) => self);
  bindEvents(http.IncomingMessage.prototype, (response) => response.req);
}

/** @param {any} body Of a response of `fetch`. */
const progressOfBody = (body) => (!body || !isReadable(body) ? ENDED : body.locked ? IN_PROGRESS : NONE);

/** The context of the last request of `fetch` or `undici` on a socket, whose bytes other code may write. @param {object} socket */
const contextOfFetch = (socket) => fetchContexts.get(socket);

/** @param {(socket: any, head: string, context?: object) => void} observe Called before such a request is written. */
function beforeFetchSends(observe) {
  subscribe('undici:request:create', (/** @type {any} */ { request }) => fetchContexts.set(request, fetching.getStore() ?? calls.context()));
  subscribe('undici:client:sendHeaders', (/** @type {any} */ { request, headers, socket }) => {
    const context = fetchContexts.get(request);
    fetchContexts.set(socket, request.upgrade ? undefined : context);
    observe(socket, headers, context);
  });
}

/** Wraps the present `fetch`. A shared worker does that again, around its own wrapper. */
function trackFetch() {
  const original = globalThis.fetch;
  globalThis.fetch = async function fetch(input, options) {
    let progress = () => IN_PROGRESS;
    holds.add(progress, () => progress());
    holds.noteRequest('X-SDK-Version' in Object(options?.headers));
    try {
      // In a shared worker, the inner of the two wrappers no longer knows the instance.
      const context = (calls.instance() ? undefined : fetching.getStore()) ?? calls.context();
      const response = await fetching.run(context, original, input, options);
      progress = () => progressOfBody(response.body);
      return response;
    } catch (error) {
      progress = () => ENDED;
      throw error;
    }
  };
}

function start() {
  trackRequests();
  trackFetch();
}

module.exports = { beforeFetchSends, contextOf, contextOfFetch, start, trackFetch };
