'use strict';
/*
 * The program of every worker: a process that serves one version of one function, or after SHARE many (`instances.js`).
 *
 * Its life: START prepares it before anybody knows what for; ASSIGN gives it its function, once; then every INVOKE is one call.
 * Nothing here trusts the function to behave, and nobody outside trusts what is here: once a function is loaded it can change
 * all of this, so the host checks each frame and each time limit again.
 */
const addons = require('./addons');
const callSites = require('./call-sites');
const calls = require('./calls');
const compiled = require('./compiled');
const connections = require('./connections');
const direct = require('./direct');
const effects = require('./effects');
const frames = require('./frames');
const holds = require('./holds');
const inspection = require('./inspection');
const intervals = require('./intervals');
const { includes } = require('./intrinsics');
const { load } = require('./load');
const network = require('./network');
const openid = require('./openid');
const packages = require('./packages');
const printing = require('./printing');
const removedApis = require('./removed-apis');
const requests = require('./requests');
const sdk = require('./sdk');
const tickets = require('./tickets');
const server = require('./server');
const typescript = require('./typescript');
const work = require('./work');

/** The function: `{ module, member }`, called as a method as the module itself would do. */
let target = null;
/** What START has said. */
let machine = null;
/** Set in a shared worker. */
let instances = null;
/** Bytes that a result may have. */
let resultBytesMax = 0;

const STORE_COMPILED_AFTER_MS = 1000;

const isPromise = (value) => typeof value?.then === 'function';

/** Prepares the process: `{environment, network, preload: {folder, names, isAhead}, python, lineBytesMax, logBytesMax, resultBytesMax}`. */
function start(options) {
  Object.assign(process.env, options.environment);
  machine = options;
  resultBytesMax = options.resultBytesMax;
  removedApis.start();
  addons.start();
  printing.start(options);
  effects.start(options.network);
  network.start(options.network);
  requests.start();
  connections.start();
  intervals.start();
  work.start();
  sdk.start();
  callSites.start();
  tickets.start();
  typescript.start(options.preload?.folder);
  compiled.start(options.network.proxyPort !== null, resultBytesMax);
  const loaded = compiled.begin();
  if (options.preload !== null) packages.offer(options.preload);
  loaded();
  frames.send(frames.READY, 0, process.version);
}

/** Loads the function: `{folder, module, member, environment, concurrency, timeoutMs, allowedHosts, server, inspection}`. */
async function assign(options) {
  Object.assign(process.env, options.environment);
  calls.start(options.concurrency, options.timeoutMs);
  machine.network.allowedHosts = options.allowedHosts;
  try {
    process.chdir(options.folder);
    if (options.module === addons.CHECK) {
      addons.check(options.folder);
      return frames.send(frames.LOADED, 0, '');
    }
    if (options.server !== null) {
      await server.start(machine, options);
      return frames.send(frames.LOADED, 0, '');
    }
    openid.startForCalls();
    inspection.start(options);
    const loaded = compiled.begin();
    target = await load(options);
    frames.send(frames.LOADED, 0, '');
    // The first calls do not wait for this.
    setTimeout(loaded, STORE_COMPILED_AFTER_MS).unref();
  } catch (error) {
    frames.send(frames.NOT_LOADED, 0, `${error.fault ?? ''}\n${error.message}`);
  }
}

/** Ends a call with a result, unless it has ended. */
function succeed(call, value, isAwaited, isUrgent = false) {
  if (call.isOver) return;
  let json;
  let problem = '';
  try {
    json = JSON.stringify(value ?? null);
    if (json === undefined) problem = `a ${typeof value} is not JSON`;
  } catch (error) {
    // A circle, a BigInt, a `toJSON` that throws, or more text than a string can hold.
    problem = String(error?.message ?? error).split('\n').slice(0, 4).join(' ');
  }
  if (!problem && json.length * 3 > resultBytesMax) {
    const bytes = Buffer.byteLength(json);
    if (bytes > resultBytesMax) problem = `it has ${bytes} bytes of JSON; ${resultBytesMax} are allowed`;
  }
  printing.finish(call);
  calls.end(call);
  holds.answer(call, isUrgent, () => {
    if (problem) frames.send(frames.BAD_RESULT, call.id, problem);
    else frames.send(isAwaited && direct.isSettled(call) ? frames.SETTLED_RESULT : frames.RESULT, call.id, json);
  });
}

/** Ends a call with what it threw, unless it has ended. */
function fail(call, thrown, isUrgent = true) {
  if (call.isOver) return;
  printing.finish(call);
  calls.end(call);
  const description = JSON.stringify(printing.describe(thrown));
  holds.answer(call, isUrgent, () => frames.send(frames.THREW, call.id, description));
}

/** The older form of an identity in the context, which has no way to write a `;`. */
function environ(identity) {
  let pairs = '';
  for (const name in identity) {
    const value = identity[name];
    if (!includes(value, ';')) pairs += pairs === '' ? `${name}=${value}` : `;${name}=${value}`;
  }
  return pairs;
}

/** One call. The payload: flags (u8), two lengths (u32), then the identity, the context and the event, each JSON. */
function invoke(id, payload, instance) {
  const identityEnd = 9 + payload.readUInt32LE(1);
  const contextEnd = identityEnd + payload.readUInt32LE(5);
  const environment = payload.toString('utf8', 9, identityEnd);
  const identity = JSON.parse(environment);
  holds.displace(instance ?? calls.ownScope);
  const [contextText, text] = [payload.toString('utf8', identityEnd, contextEnd), payload.toString('utf8', contextEnd)];
  const handle = (call) => {
    try {
      instance?.onCall();
      const context = JSON.parse(contextText);
      context.environment = environment;
      context.environ = environ(identity);
      const event = openid.parseEvent(text);
      const { module, member } = instance?.target ?? target;
      const answer = (error, value) => (error ? fail(call, error) : succeed(call, value, false, true));
      holds.begin(call, context);
      const returned = module[member](event, context, answer);
      if (isPromise(returned)) returned.then((value) => succeed(call, value, true), (error) => fail(call, error, false));
      // Only who asks for the callback is waited for.
      else if (returned !== undefined || module[member].length < 3) succeed(call, returned);
    } catch (error) {
      fail(call, error, false);
    }
  };
  const keyId = identity.TENCENTCLOUD_SECRETID;
  calls.run({ id, flags: payload[0], identity, keyId, printed: 0, cut: 0, isOver: false, requests: 0, pausedMs: 0, hasOtherWork: false, scope: instance }, (call) => {
    effects.begin(call, () => handle(call), (error) => fail(call, error, false));
  });
  direct.reportWaiting();
}

/** Makes this a shared worker. */
function share(options) {
  machine.network.allowedHosts = options.allowedHosts;
  instances = require('./instances');
  instances.start({ ...options, invoke, fail });
}

/** The host wants this process to end: whoever listens may tidy up for a moment, as with any other service. */
function end() {
  instances?.endAll();
  if (process.listenerCount('SIGTERM') === 0) process.exit(0);
  process.emit('SIGTERM', 'SIGTERM');
}

// Thrown in a timer or an event: nobody waits for it, and its call might never end. What else it has broken is not known.
process.on('uncaughtException', (error) => {
  if (instances !== null) return instances.onUncaught(error);
  // First, so that no further call comes here.
  frames.send(frames.SPOILED, 0, '');
  const call = calls.current();
  const wasAnswered = call?.isOver;
  for (const broken of call ? [call] : calls.running()) fail(broken, error);
  if (!call || wasAnswered) console.error('Uncaught', error);
});
// A promise that nobody looked at does not fail the call: much existing code forgets an `await`.
process.on('unhandledRejection', (error, promise) => {
  console.error('Unhandled rejection:', error);
  calls.instance()?.events?.emit('unhandledRejection', error, promise);
});

function receive(type, id, payload) {
  if (type === frames.INVOKE) invoke(id, payload);
  else if ((type >= frames.REPLY && type <= frames.LOST) || type === frames.REPLY_AFTER_EFFECT) direct.receive(type, id, payload);
  else if (type > frames.SHARE) instances.receive(type, id, payload);
  else if (type === frames.EXTEND) calls.extend(instances?.openCall(id) ?? calls.running().find((call) => call.id === id), payload.readUInt32LE(0));
  else if (type === frames.SHARE) share(JSON.parse(payload.toString()));
  else if (type === frames.USE_COMPILED) compiled.receive(payload);
  else if (type === frames.START) start(JSON.parse(payload.toString()));
  else if (type === frames.ASSIGN) assign(JSON.parse(payload.toString()));
  else if (type === frames.DRAIN) frames.whenIdle(() => frames.send(frames.DRAINED, 0, ''));
  else if (type === frames.END) end();
}

// A function may replace the globals.
const { setImmediate } = globalThis;

// In a shared worker each frame gets a turn of its own, so that the promises of different functions do not continue together.
frames.listen((type, id, payload) => (instances === null ? receive(type, id, payload) : setImmediate(receive, type, id, Buffer.from(payload))));
