'use strict';
/*
 * A shared worker: many functions in one process. An instance is one evaluation of a function's modules, and serves `concurrency`
 * calls at a time. It has its own modules (`modules.js`), globals (`globals.js`), files (`paths.js`), timers and sockets
 * (`resources.js`), all found through the asynchronous context of the running code. `worker/shared.rs` is the other end.
 *
 * Instances prevent accidents, not attacks. A function that needs more than an instance is reported, and the node gives it its own
 * processes.
 */
const globals = require('./globals');
const holds = require('./holds');
const { at, includes } = require('./intrinsics');
const memory = require('./memory');
const modules = require('./modules');
const openid = require('./openid');
const paths = require('./paths');
const resources = require('./resources');
const sdkCopies = require('./sdk-copies');
const turns = require('./turns');

/** @type {(name: string) => any} These modules have no types. */
const load = require;
const calls = load('./calls');
const frames = load('./frames');
const printing = load('./printing');

/**
 * @typedef {object} Definition What the node says about a version.
 * @property {string} folder Its package.
 * @property {string} shownFolder Where a function expects its package.
 * @property {string} module
 * @property {string} member
 * @property {Record<string, string>} environment
 * @property {number} concurrency
 * @property {number} timeoutMs
 */

/**
 * @typedef {object} VersionState
 * @property {number} number
 * @property {Instance[]} free The instances that have room for a call. The last one was used last.
 * @property {Array<[number, string]>} lines What it has printed outside its calls.
 * @property {modules.Code} code
 * @property {number} loads
 * @property {boolean} isLimited
 * @property {number} callBytes The most memory that one of its calls has taken, if that was much.
 * @property {string} [whyAlone]
 * @typedef {Definition & VersionState} Version
 */

/**
 * @typedef {object} Instance A scope of `calls.js`.
 * @property {Version} version
 * @property {Set<any>} open
 * @property {holds.Call} [latest]
 * @property {boolean} isEnded
 * @property {boolean} isClosed It takes no further call.
 * @property {boolean} isBroken It ends with its last call, without waiting for work that was not awaited.
 * @property {number} sinceMs
 * @property {number} usedMs
 * @property {number} served
 * @property {number} callBytes How much the process has grown in its turns since its last call began.
 * @property {string} cwd
 * @property {string} [tmp]
 * @property {Map<unknown, unknown>} values
 * @property {Map<PropertyKey, unknown>} globals
 * @property {resources.Held} held
 * @property {import('node:events').EventEmitter} [events] Its listeners on `process`.
 * @property {{module: any, member: string}} [target]
 * @property {(why: string) => void} needsOwnProcess
 * @property {(why: string) => void} onHarm The same, for a reason that the node remembers.
 * @property {() => void} onOutOfMemory
 * @property {() => Instance[]} busySiblings The other instances of its version that have calls, oldest first.
 * @property {(elapsedMs: number) => void} onLongTurn
 * @property {() => void} onEnter Its code is about to run.
 * @property {(status: unknown) => never} exit
 */

/**
 * @typedef {object} Settings
 * @property {Record<string, string>} environment The variables that apply to the whole process.
 * @property {string[]} processVariables The names of all such variables.
 * @property {boolean} hasOwnTmp
 * @property {number} memoryBytes
 * @property {number} idleMs
 * @property {number} ageMs
 * @property {number} callsMax
 * @property {(id: number, payload: Buffer, instance: Instance) => void} invoke
 * @property {(call: unknown, thrown: unknown) => void} fail
 */

const SWEEP_EVERY_MS = 1000;
/** After this long without a call, an instance ends unless it is the last one of its version. */
const SPARE_IDLE_MS = 30_000;
/** Lines that a version has printed outside its calls and that are kept for its next call. */
const KEPT_LINES_MAX = 100;
/** The node allows only few instances of a version that takes more CPU time than this to evaluate again. */
const CHEAP_LOAD_US = 100_000;
/** Well within the life of a call's key. */
const EXTENSION_MS_MAX = 10_000;

const { setInterval } = globalThis;
const { cpuUsage } = process;

/** @type {Settings} */
let settings;
/** @type {Record<string, string | undefined>} */
let baseVariables;
/** @type {Map<number, Version>} */
const versions = new Map();
/** @type {Set<Instance>} */
const instances = new Set();
/** @type {Array<[number, number, Buffer]>} Frames that wait until the channel is flushed. */
const deferred = [];
let hasServed = false;
let isGuarded = false;

/** @param {Version} version @param {string} why @param {number} type Of the frame that reports it. */
function exclude(version, why, type = frames.ALONE) {
  if (version.whyAlone !== undefined) return;
  version.whyAlone = why;
  frames.send(type, version.number, why);
  for (const instance of [...version.free]) close(instance);
}

/** @param {Version} version */
function limit(version) {
  if (!version.isLimited) frames.send(frames.LIMITED, version.number, '');
  version.isLimited = true;
}

/** @param {Instance} instance */
function close(instance) {
  const { free } = instance.version;
  if (includes(free, instance)) free.splice(free.indexOf(instance), 1);
  instance.isClosed = true;
}

/** @param {Instance} instance */
function end(instance) {
  if (!instances.delete(instance)) return;
  close(instance);
  resources.notify(instance, ['SIGTERM', 'exit']);
  instance.isEnded = true;
  resources.release(instance);
  paths.release(instance);
}

/** The instance is in an unknown state. @param {Instance} instance */
function abandon(instance) {
  close(instance);
  instance.isBroken = true;
  if (instance.open.size === 0) end(instance);
}

/** Ends an instance, and answers its calls with a frame. @param {Instance} instance @param {number} type @param {string} text */
function abort(instance, type, text) {
  for (const call of [...instance.open]) {
    printing.finish(call);
    calls.end(call);
    frames.send(type, call.id, text);
  }
  end(instance);
}

/** @param {Instance} instance @param {unknown} status @returns {never} */
function exit(instance, status) {
  exclude(instance.version, 'it calls process.exit');
  abort(instance, frames.EXITED, `exit status: ${Number(status ?? 0) & 0xff}`);
  throw new Error('process.exit was called');
}

/** @param {Instance} instance */
function onAnswer(instance) {
  instance.usedMs = calls.uptimeMs();
  instance.served += 1;
  if (instance.isBroken) return abandon(instance);
  if (instance.served === 1 && resources.isPermanent(instance)) limit(instance.version);
  if (instance.served >= settings.callsMax || instance.usedMs - instance.sinceMs >= settings.ageMs) close(instance);
}

/** A call's work has ended, or its time limit has passed. @param {Instance} instance @param {boolean} isReusable */
function onRelease(instance, isReusable) {
  const { version } = instance;
  if (!isReusable) return end(instance);
  if (version.whyAlone !== undefined || !versions.has(version.number)) close(instance);
  if (!instance.isClosed && !includes(version.free, instance)) version.free.push(instance);
}

/** Gives the work of other versions back the time that this one took, as the node does for their calls. @param {Version} version @param {number} ms */
function extendOthers(version, ms) {
  for (const { version: other, latest: call } of instances) {
    if (other === version || call === undefined || (call.isOver && call.due === undefined)) continue;
    call.untilMax ??= call.until + EXTENSION_MS_MAX;
    call.until = Math.min(call.until + ms, call.untilMax);
  }
}

/** @param {Version} version @returns {Instance} */
function newInstance(version) {
  const now = calls.uptimeMs();
  const variables = { ...baseVariables, ...version.environment };
  /** @type {Instance} */
  const instance = Object.assign(calls.newScope(version.concurrency, version.timeoutMs, variables), {
    version,
    isClosed: false,
    isBroken: false,
    sinceMs: now,
    usedMs: now,
    served: 0,
    callBytes: 0,
    cwd: version.shownFolder,
    tmp: undefined,
    values: new Map(),
    globals: new Map(),
    held: resources.newHeld(),
    events: undefined,
    target: undefined,
    needsOwnProcess: (/** @type {string} */ why) => exclude(version, why),
    onHarm: (/** @type {string} */ why) => exclude(version, why, frames.HARMFUL),
    onOutOfMemory: () => abort(instance, frames.OUT_OF_MEMORY, ''),
    busySiblings: () => [...instances].filter((other) => other !== instance && other.version === version && other.open.size > 0),
    onLongTurn: (/** @type {number} */ elapsedMs) => extendOthers(version, elapsedMs),
    onEnter: () => turns.enter(instance),
    onRelease: (/** @type {boolean} */ isReusable) => onRelease(instance, isReusable),
    onRequest: (/** @type {import('node:http').ClientRequest} */ request) => resources.addRequest(instance, request),
    exit: (/** @type {unknown} */ status) => exit(instance, status),
    isQuiet: () => resources.isQuiet(instance),
    onAnswer: () => onAnswer(instance),
    onCall() {
      turns.enter(instance);
      instance.callBytes = 0;
      for (const [level, text] of version.lines.splice(0)) printing.print(level, text);
    },
    onVariable(/** @type {string} */ name, /** @type {string} */ value) {
      if (includes(settings.processVariables, name) && value !== baseVariables[name]) exclude(version, `it sets the variable ${name}`);
    },
    keepLine(/** @type {number} */ level, /** @type {string} */ text) {
      if (!instance.isEnded && version.lines.length < KEPT_LINES_MAX) version.lines.push([level, text]);
    },
  });
  instances.add(instance);
  return instance;
}

/**
 * Evaluates a version's modules once more. A version that fails here is loaded in a process of its own, which reports the error.
 * @param {Version} version
 */
function addInstance(version) {
  const isFirst = version.loads++ === 0;
  const [instance, before] = [newInstance(version), cpuUsage()];
  try {
    instance.target = turns.loading(instance, () => modules.loadHandler(instance));
  } catch (error) {
    exclude(version, `it cannot be loaded there: ${printing.describe(error).message.split('\n')[0]}`);
  }
  if (version.whyAlone !== undefined) return end(instance);
  if (!isFirst && cpuUsage(before).user > CHEAP_LOAD_US) limit(version);
  version.free.push(instance);
}

/**
 * @param {number} id
 * @param {Buffer} payload The version's number, and then an invocation unless the version is only to be loaded.
 */
function begin(id, payload) {
  const version = versions.get(payload.readUInt32LE(0));
  if (version && !memory.hasRoomFor(version, instances)) exclude(version, `its calls take up to ${version.callBytes >> 20} MiB each, and many have come at once`);
  if (version?.free.length === 0 && version.whyAlone === undefined) {
    /** @type {any} */
    const waiting = payload[4] & holds.MAY_REUSE && holds.furthest((other) => other.version === version && !other.isClosed);
    if (waiting) {
      holds.displace(waiting);
      version.free.push(waiting);
    } else {
      addInstance(version);
    }
  }
  const instance = at(version?.free ?? [], -1);
  if (instance === undefined) return frames.send(frames.REFUSED, id, '');
  // The node passes a call to another worker unless it has received this frame.
  frames.send(frames.BEGUN, id, '');
  turns.noteReported(instance.version.number);
  if (payload.length === 4) return;
  if (instance.open.size === instance.version.concurrency - 1) instance.version.free.pop();
  hasServed = true;
  const invoke = () => settings.invoke(id, payload.subarray(4), instance);
  if (frames.isFlushed()) invoke();
  else frames.whenFlushed(invoke);
}

/** A map of calls would burden the garbage collector, as `direct.js` explains, and few calls are looked for. @param {number} id */
function openCall(id) {
  for (const { open } of instances) for (const call of open) if (call.id === id) return call;
  return undefined;
}

/** A call has exceeded its time limit, and the node has answered it. @param {number} id */
function discard(id) {
  const call = openCall(id);
  if (call === undefined) return;
  Object.assign(call, { identity: {}, identityWithoutUser: {} });
  call.scope.isBroken = true;
  calls.end(call);
}

function startGuard() {
  isGuarded = true;
  openid.startForCalls();
  globals.record();
}

/** @param {number} type @param {number} id @param {Buffer} payload */
function handle(type, id, payload) {
  if (type === frames.CALL) {
    begin(id, payload);
  } else if (type === frames.DEFINE) {
    const state = { number: id, free: [], lines: [], code: modules.newCode(), loads: 0, isLimited: false, callBytes: 0, whyAlone: undefined };
    const version = { ...JSON.parse(payload.toString()), ...state };
    versions.set(id, version);
    if (!isGuarded) startGuard();
  } else if (type === frames.FORGET) {
    for (const instance of [...(versions.get(id)?.free ?? [])]) close(instance);
    versions.delete(id);
  }
}

function resume() {
  while (deferred.length > 0 && frames.isFlushed()) handle(.../** @type {[number, number, Buffer]} */ (deferred.shift()));
  if (deferred.length > 0) frames.whenFlushed(resume);
}

/** Takes a frame from the node. @param {number} type @param {number} id @param {Buffer} payload */
function receive(type, id, payload) {
  if (type === frames.PING) frames.send(frames.PONG, 0, '');
  else if (type === frames.DISCARD) discard(id);
  else if (deferred.length === 0 && frames.isFlushed()) handle(type, id, payload);
  else if (deferred.push([type, id, payload]) === 1) frames.whenFlushed(resume);
}

/** @param {unknown} error */
function onUncaught(error) {
  /** @type {Instance | undefined} */
  const instance = calls.instance();
  if (instance === undefined) {
    frames.send(frames.SPOILED, 0, '');
    return console.error('Uncaught', error);
  }
  if (instance.isEnded) return;
  const call = calls.current();
  const wasAnswered = call?.isOver;
  close(instance);
  for (const broken of call ? [call] : [...instance.open]) settings.fail(broken, error);
  if (!call || wasAnswered) console.error('Uncaught', error);
  resources.notify(instance, ['uncaughtException'], error);
}

/**
 * Ends the instances that are no longer needed. Work that a call did not await has until that call's time limit.
 * @param {number} spareIdleMs
 */
function endUnused(spareIdleMs) {
  const now = calls.uptimeMs();
  for (const instance of instances) {
    if (instance.open.size > 0 || instance.latest?.due !== undefined) continue;
    const { version, usedMs } = instance;
    if (resources.isPermanent(instance) && now - usedMs > SWEEP_EVERY_MS) limit(version);
    if (now - usedMs >= (at(version.free, -1) === instance ? settings.idleMs : spareIdleMs)) close(instance);
    if (instance.isClosed && (now - usedMs >= version.timeoutMs || (now - usedMs >= SWEEP_EVERY_MS && resources.isQuiet(instance)))) end(instance);
  }
}

/** A package has changed built-in objects during a call. A new function is found in the source that defines it. */
function reportChanges() {
  const why = 'it changes built-in objects during calls';
  const values = globals.changedValues();
  if (values.length === 0) return;
  const texts = values.filter((value) => typeof value === 'function').map(String);
  const culprits = [...versions.values()].filter((version) => modules.defines(version.code, texts));
  for (const version of culprits) exclude(version, why, frames.HARMFUL);
  frames.send(frames.SPOILED, 0, culprits.length > 0 ? '' : why);
}

function sweep() {
  const isHigh = memory.isHigh();
  endUnused(Math.min(settings.idleMs, isHigh ? SWEEP_EVERY_MS : SPARE_IDLE_MS));
  if (!hasServed) return;
  hasServed = !calls.isIdle();
  reportChanges();
  if (isHigh && memory.isExhausted()) frames.send(frames.SPOILED, 0, memory.TOO_MUCH);
}

/** @param {Settings} options */
function start(options) {
  settings = options;
  Object.assign(process.env, options.environment);
  baseVariables = { ...process.env };
  memory.start(options.memoryBytes);
  calls.ownScope.onEnter = () => turns.enter();
  setInterval(sweep, SWEEP_EVERY_MS).unref();
  paths.start(options.hasOwnTmp);
  resources.start();
  sdkCopies.start();
  globals.start();
}

module.exports = { endAll: () => instances.forEach(end), onUncaught, openCall, receive, start };
