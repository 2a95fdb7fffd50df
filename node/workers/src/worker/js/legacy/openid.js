'use strict';
/*
 * The rule on undefined conditions below compatibility 0.6. It is frozen: a looser rule would reopen access, and a stricter one would
 * break programs.
 *
 * An undefined value does not show its origin, and optional filters are undefined too. So a condition is refused if its field is
 * named like an openid, or if the call has read the missing id and the query is not limited to the caller's own documents.
 * With the variable `OPENID_OPTIONAL`, a function declares that it handles such callers, and its reads do not count.
 */
const { inspect } = require('node:util');
const threads = require('node:worker_threads');
const { callerOfVariables, followCalls, followRequests } = require('../caller');
const children = require('../children');
const { applyRule, isOfSdk, onAssignment } = require('../conditions');
const { endsWith, find, includes, startsWith } = require('../intrinsics');
const { LACKS, isOnOpenid, isOnUnionid, refusal, warn } = require('../refusals');
const { markAuthored } = require('./authored');

/**
 * @typedef {object} Notes What else is noted for one call.
 * @property {boolean} [hasReadMissingId]
 * @property {boolean} [hasDroppedId] A function that it called has read the missing id, and returned an undefined value.
 * @property {Parameters<typeof markAuthored>[3]} [eventOrigin]
 */

/** @typedef {import('../caller').Caller & {call: Notes}} Caller */
/** @typedef {{folder: string, matches?: Map<RegExp, boolean>}} Code A version of a function. */

/** Names that an SDK sends unchanged. A caller who supplies a filter could make it discard an operator or a dotted path. */
const PLAIN_FIELD = /^(_id|_openid|\p{L}[\p{L}\d_]*)$/u;
/** The names of the ids in `getWXContext()`, the environment, an event and the headers. */
const ID_NAME = /^(WX_|x-wx-|_)?(from[_-])?(open|union)id$/i;
/** The SDK's `getUserInfo` reads `WX_OPENID` for every caller, but returns an empty string, which is not dropped. */
const USER_INFO_FRAME = /\.get(End)?UserInfo .*[\\/]node_modules[\\/].*[\\/]auth[\\/]index\.js/;
/**
 * Follows the opening bracket of a nested call's event if the calling function has read the missing id. Nodes pass the text on
 * unchanged, `JSON.stringify` never writes white space there, and every parser skips it.
 */
const READ_MARK = '\t';
/** Precedes a nested call's result if the called function has read the missing id. The second is for `hasDroppedId`. */
const [RESULT_MARK, DROPPED_MARK] = ['\t\r\t', '\t\r\t\r'];
/** Source that has both may read `event.userInfo.openId`. The second matches a member access and destructuring. */
const ID_IN_EVENT = [/\buserInfo\b/, /[.'"`]openId\b|\bopenId\b[^{};]*\}\s*(=|(,[^(){};]*)?\)\s*(=>|\{))|\buserInfo\s*:\s*\{[^}]*\bopenId\b/];
const ID_IN_SOURCE = /(OPEN|UNION)ID|\bopenId\b/;
const ID_HEADER = /x-wx-(from-)?(open|union)id/i;
/** Source that may clone its event, which fails for a proxy. */
const CLONES = /\b(structuredClone|postMessage|workerData|v8)\b/;

/**
 * Threads and code that has lost its call may work for any caller. For them, these flags tell whether any user without an OPENID
 * has had it read, or has had an object without it that could be sent to a thread.
 */
const [WAS_READ, WAS_OFFERED] = [0, 1];
const FLAGS = 'yunbase:openid';
const flags = /** @type {Int32Array | undefined} */ (threads.getEnvironmentData(FLAGS)) ?? new Int32Array(new SharedArrayBuffer(8));

/** @type {() => Caller} */
let currentCaller;
/** @type {() => Code} */
let runningCode;

/** @type {(code: Code, pattern: RegExp) => boolean} Whether the source of a version has a match of a constant pattern. */
function hasMatch(code, pattern) {
  code.matches ??= new Map();
  if (!code.matches.has(pattern)) code.matches.set(pattern, require('../sources').mentions(code.folder, pattern));
  return Boolean(code.matches.get(pattern));
}

/** @returns {Caller} */
const unknownCaller = () => ({ call: { hasReadMissingId: Atomics.load(flags, WAS_READ) === 1 } });

/** @type {(caller: Caller) => boolean} Whether this is a user or a visitor without an OPENID. */
const lacksId = (caller) => !caller.openid && !caller.isPrivileged;

/** @type {(caller: Caller, flag: number) => void} */
function raise(caller, flag) {
  if (lacksId(caller)) Atomics.store(flags, flag, 1);
}

/** @param {string} name Of an id that the function has looked for and not found. */
function noteRead(name) {
  const caller = currentCaller();
  if (caller.openid && !/unionid$/i.test(name)) return;
  caller.call.hasReadMissingId = true;
  raise(caller, WAS_READ);
}

/** As a prototype, this sees the reads of absent members. Unlike an accessor, it leaves `'OPENID' in context` false. */
const WATCHER = new Proxy(Object.prototype, {
  get: function get(prototype, name, receiver) {
    if (typeof name === 'string' && ID_NAME.test(name)) {
      const trace = { stack: '' };
      if (name === 'WX_OPENID') Error.captureStackTrace(trace, get);
      if (!USER_INFO_FRAME.test(String(trace.stack).split('\n')[1] ?? '')) noteRead(name);
    } else if (Object.hasOwn(receiver, COPIED)) {
      if (name === 'toJSON') noteRead('OPENID');
      // Keeps the symbol out of logs.
      if (name === inspect.custom) return () => Object.fromEntries(Object.entries(receiver));
    }
    return Reflect.get(prototype, name, receiver);
  },
});
/** A member that only a copy such as `{...context}` reads. Reads of the copy cannot be seen, so making it counts as one. */
const COPIED = Symbol('copied');

/** @param {unknown} holder A plain object that has the caller's ids if there are any. */
function watch(holder) {
  if (typeof holder !== 'object' || holder === null) return;
  if (includes([Object.prototype, null], Object.getPrototypeOf(holder))) Reflect.setPrototypeOf(holder, WATCHER);
}

/** @type {(text: string, name: string) => string} The JSON of an event, as the current call sends it to another function. */
function nestedEvent(text, name) {
  const caller = currentCaller();
  const { eventOrigin, hasReadMissingId } = caller.call;
  const marked = eventOrigin ? markAuthored(text, name, caller, eventOrigin) : text;
  return lacksId(caller) && hasReadMissingId ? marked.replace(/^[{[]/, `$&${READ_MARK}`) : marked;
}

/**
 * The JSON of a call's result.
 * @param {Caller['call'] & {identity: Record<string, string>}} call
 * @param {unknown} value
 * @returns {string | undefined}
 */
function resultJson(call, value) {
  if (!endsWith(call.identity.TCB_SOURCE ?? '', ',scf') || !lacksId(callerOfVariables(call, call.identity))) return JSON.stringify(value ?? null);
  let hasDropped = call.hasDroppedId || value === undefined;
  const json = JSON.stringify(value ?? null, (_, member) => {
    hasDropped ||= member === undefined || (isObject(member) && COPIED in member);
    return member;
  });
  const mayLackId = hasDropped || typeof value === 'object';
  return json && call.hasReadMissingId && mayLackId ? (hasDropped ? DROPPED_MARK : RESULT_MARK) + json : json;
}

/** Counts a called function's read for its caller. Every release of every SDK, bundled or not, passes a result to `JSON.parse`. */
function watchResults() {
  const original = JSON.parse;
  JSON.parse = function parse(text, reviver) {
    if (typeof text === 'string' && startsWith(text, RESULT_MARK)) {
      noteRead('OPENID');
      currentCaller().call.hasDroppedId ||= startsWith(text, DROPPED_MARK);
    }
    return original(text, reviver);
  };
}

/** @type {(value: unknown) => boolean} */
const isObject = (value) => typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * `holder`, which reports each read of `member`, and each listing of its members, with which every copy begins.
 * @param {object} holder
 * @param {string} member
 * @param {() => void} onRead
 */
function observed(holder, member, onRead) {
  /** @type {<T>(name: string | symbol, result: T) => T} */
  const seen = (name, result) => {
    if (name === member) onRead();
    return result;
  };
  return new Proxy(holder, {
    get: (target, name) => seen(name, Reflect.get(target, name)),
    has: (target, name) => seen(name, Reflect.has(target, name)),
    ownKeys: (target) => seen(member, Reflect.ownKeys(target)),
  });
}

/**
 * The event of the current call.
 * @param {string} text Its JSON.
 * @param {string | undefined} source The call's `TCB_SOURCE`.
 */
function parseEvent(text, source) {
  const [event, caller, code] = [JSON.parse(text), currentCaller(), runningCode()];
  const mentions = (/** @type {RegExp} */ pattern) => hasMatch(code, pattern);
  caller.call.eventOrigin = { text, mentions };
  const info = event?.userInfo;
  watch(info);
  if (caller.isPrivileged) return event;
  const onRead = () => {
    caller.call.hasHiddenId = Boolean(caller.openid);
    caller.call.hasReadMissingId = true;
    raise(caller, WAS_READ);
  };
  if (endsWith(source ?? '', ',scf')) {
    if (text[1] === READ_MARK) onRead();
    // A bundled SDK sends no mark. Without a uid, the first caller may be an administrator on an HTTP path.
    else if (!caller.openid && caller.uid) watch(event);
  }
  if (isObject(info) && Object.hasOwn(info, 'openId')) return event;
  // A WeChat user who has displaced her id is observed whatever the source says, because a dependency may read it.
  if (!(caller.openid && isObject(event)) && !ID_IN_EVENT.every((pattern) => mentions(pattern))) return event;
  if (!isObject(event) || mentions(CLONES)) onRead();
  else if (isObject(info)) event.userInfo = observed(info, 'openId', onRead);
  else return observed(event, 'userInfo', onRead);
  return event;
}

/** @param {object} context A result of `getWXContext()`. */
function watchContext(context) {
  if (Object.hasOwn(context, 'UNIONID')) return;
  watch(context);
  if (Object.hasOwn(context, 'OPENID')) return;
  Reflect.defineProperty(context, COPIED, { enumerable: true, configurable: true, get: () => noteRead('OPENID') });
  raise(currentCaller(), WAS_OFFERED);
}

/**
 * Whether a condition matches only documents in which a field equals the caller's own id.
 * @param {any} condition
 * @param {Caller} caller
 * @returns {boolean}
 */
function isLimitedTo(condition, caller) {
  if (typeof condition !== 'object' || condition === null) return false;
  if (isOfSdk(condition)) return condition.operator === 'and' && condition.operands.some((/** @type {unknown} */ one) => isLimitedTo(one, caller));
  return Object.entries(condition).some(([name, member]) => {
    const value = isOfSdk(member) && member.operator === 'eq' ? member.operands[0] : member;
    return Boolean(value) && (value === caller.uid || value === caller.openid) && PLAIN_FIELD.test(name);
  });
}

/** @type {(dropped: import('../conditions').Dropped, caller: Caller) => boolean} Whether it may be an id that the caller lacks. */
function isMissingId(dropped, caller) {
  if (!caller.openid && isOnOpenid(dropped)) return true;
  // Many WeChat users have no UNIONID, and many functions read it in passing, so for them the field's name must match too.
  const hasRead = caller.call.hasReadMissingId && (!caller.openid || isOnUnionid(dropped));
  const isDeclared = process.env.OPENID_OPTIONAL === 'true' && !caller.call.hasHiddenId && !isOnUnionid(dropped);
  const isSuspect = caller.withoutNotice === 'true' || caller.call.hasDroppedId || (hasRead && !isDeclared);
  return Boolean(isSuspect) && !dropped.parents.some((parent) => isLimitedTo(parent, caller));
}

/** @type {import('../conditions').Rule} */
function rule(dropped) {
  const caller = currentCaller();
  const refused = find(dropped, (one) => isMissingId(one, caller));
  if (!refused) return caller.withoutNotice === 'writes' ? refusal(dropped[0], LACKS.notice) : undefined;
  if (caller.isPrivileged) return void warn(refused, caller.call);
  if (caller.withoutNotice === 'true') throw refusal(refused, LACKS.notice);
  if (caller.call.hasHiddenId) throw refusal(refused, LACKS.idInEvent);
  if (caller.call.hasDroppedId) throw refusal(refused, 'no OPENID in the result of a function that it called, so test for that first');
  throw refusal(refused, caller.openid ? LACKS.unionid : LACKS.openid, !isOnOpenid(refused) && !isOnUnionid(refused));
}

/** @param {() => Caller | undefined} caller */
function start(caller) {
  currentCaller = () => caller() ?? unknownCaller();
  threads.setEnvironmentData(FLAGS, flags);
  applyRule(rule);
  // `getWXContext()` ends with these two members.
  onAssignment('SOURCE', (object) => Object.hasOwn(object, 'ENV') && Object.getPrototypeOf(object) === Object.prototype && watchContext(object));
  // `getCloudbaseContext()` copies this variable. The SDK calls it for every request, so WeChat users are spared the cost.
  onAssignment('WX_CONTEXT_KEYS', (object) => currentCaller().openid || watch(object));
  Reflect.setPrototypeOf(process.env, WATCHER);
  watchResults();
}

/** @param {() => Code} code */
function startForCalls(code) {
  runningCode = code;
  const caller = followCalls();
  start(caller);
  children.setVariables((own) => variablesForChild(own, caller()));
}

/** For a thread, which gets its values in messages and may serve several calls. */
function startForThread() {
  const creator = callerOfVariables({}, { ...process.env });
  start(() => (Atomics.load(flags, WAS_READ) || Atomics.load(flags, WAS_OFFERED) ? { call: { hasReadMissingId: true } } : creator));
}

/**
 * The variables that guard a Node.js process which the current call starts. Most callers need none.
 * @param {Record<string, string | undefined>} variables Those that the process has been given.
 * @param {Caller | undefined} caller
 * @returns {Record<string, string>}
 */
function variablesForChild(variables, caller) {
  if (!caller || (!lacksId(caller) && caller.withoutNotice !== 'writes')) return {};
  return {
    NODE_OPTIONS: `--require=${JSON.stringify(`${__dirname}/child.js`)} ${variables.NODE_OPTIONS ?? ''}`,
    // The function may read the id later, and send it to the process.
    YUNBASE_ID_WAS_READ: String(lacksId(caller) && (caller.call.hasReadMissingId || hasMatch(runningCode(), ID_IN_SOURCE))),
  };
}

/** For such a process. */
function startForChild() {
  /** @type {Caller['call']} */
  const call = { hasReadMissingId: process.env.YUNBASE_ID_WAS_READ === 'true' };
  start(() => callerOfVariables(call, { ...process.env }));
}

/** @type {(folder: string) => boolean} */
const examineServer = (folder) => hasMatch({ folder }, ID_HEADER);

/**
 * For an HTTP function, whose callers differ from request to request.
 * @param {boolean} [mentionsHeader] Its source names the header of an id. That counts as a read, which a copy of the headers would hide.
 */
function startForRequests(mentionsHeader) {
  start(followRequests((request, /** @type {Caller} */ caller) => {
    watch(request.headers);
    if (mentionsHeader && lacksId(caller)) caller.call.hasReadMissingId = true;
    raise(caller, WAS_OFFERED);
  }));
}

module.exports = { examineServer, nestedEvent, parseEvent, resultJson, startForCalls, startForChild, startForRequests, startForThread };
