'use strict';
/*
 * Refuses a database condition that is undefined because the caller has no OPENID or UNIONID. Every SDK drops such a condition
 * before it sends the request, so a function that was written for WeChat users would serve the documents of all users.
 *
 * An undefined value does not show its origin, and optional filters are undefined too. So a condition is refused if its field is
 * named like an openid, or if the call has read the missing id and the query is not limited to the caller's own documents.
 * With the variable `OPENID_OPTIONAL`, a function declares that it handles such callers, and its reads do not count.
 *
 * The SDK's objects are found by a member that every release assigns. Unlike a file name, that also finds a copy in a minified bundle.
 */
const { AsyncLocalStorage } = require('node:async_hooks');
const http = require('node:http');
const { inspect } = require('node:util');
const threads = require('node:worker_threads');
const { markAuthored } = require('./authored');
const { endsWith, includes, startsWith } = require('./intrinsics');

/**
 * @typedef {object} Notes What is noted for one call.
 * @property {boolean} [hasReadMissingId]
 * @property {boolean} [hasWarnedOfId]
 * @property {boolean} [hasHiddenId] A WeChat user's event cannot hold her id. She counts as a user without an OPENID.
 * @property {boolean} [hasDroppedId] A function that it called has read the missing id, and returned an undefined value.
 * @property {Parameters<typeof markAuthored>[3]} [eventOrigin]
 */

/**
 * @typedef {object} Caller
 * @property {Notes} call
 * @property {string} [openid]
 * @property {string} [uid]
 * @property {boolean} [lacksNotice] A client calls a payment callback or a push handler, which may query by an absent order number.
 * @property {boolean} [isPrivileged] An administrator or the node itself, which may see the documents of all users anyway.
 */

/** For each such member, the methods of its class that take conditions. `_pipe` also takes the stages of a raw pipeline. */
const METHODS = { _fieldFilters: ['where'], _stages: ['match', 'geoNear', 'lookup', '_pipe'] };
const OPENID_FIELD = /open_?ids?$/i;
const UNIONID_FIELD = /union_?ids?$/i;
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
  if (caller.openid && !UNIONID_FIELD.test(name)) return;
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
function markEvent(text, name) {
  const caller = currentCaller();
  const { eventOrigin, hasReadMissingId } = caller.call;
  const marked = eventOrigin ? markAuthored(text, name, caller, eventOrigin) : text;
  return lacksId(caller) && hasReadMissingId ? marked.replace(/^[{[]/, `$&${READ_MARK}`) : marked;
}

/**
 * The JSON of a call's result.
 * @param {Notes & {identity: Record<string, string>}} call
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
 * @param {(pattern: RegExp) => boolean} mentions Searches the source of the function.
 */
function parseEvent(text, source, mentions) {
  const [event, caller] = [JSON.parse(text), currentCaller()];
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

/** @type {(value: any) => boolean} Whether this is a command, a pattern, a date or a shape of the SDK, and not data that imitates one. */
const isOfSdk = (value) => value?._internalType !== undefined && !includes([Object.prototype, WATCHER], Object.getPrototypeOf(value));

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

/**
 * The path of the first undefined value in a condition that may be an id that the caller lacks.
 * @param {any} value
 * @param {Caller} caller
 * @param {string[]} path The field names that lead to `value`.
 * @param {unknown[]} parents
 * @returns {string[] | undefined}
 */
function missingId(value, caller, path, parents) {
  if (value === undefined) {
    if (!caller.openid && path.some((name) => OPENID_FIELD.test(name))) return path;
    // Many WeChat users have no UNIONID, and many functions read it in passing, so for them the field's name must match too.
    const hasRead = caller.call.hasReadMissingId && (!caller.openid || path.some((name) => UNIONID_FIELD.test(name)));
    const isDeclared = process.env.OPENID_OPTIONAL === 'true' && !caller.call.hasHiddenId && !path.some((name) => UNIONID_FIELD.test(name));
    const isSuspect = caller.lacksNotice || caller.call.hasDroppedId || (hasRead && !isDeclared);
    return isSuspect && !parents.some((parent) => isLimitedTo(parent, caller)) ? path : undefined;
  }
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || includes(parents, value)) return undefined;
  const inside = [...parents, value];
  // The other members of the SDK's objects are options, as are the operands of a geographic command.
  if (isOfSdk(value)) return missingId(/^geo/.test(value.operator) ? null : (value.operands ?? null), caller, path, inside);
  // An expression has the field beside its value: `$.eq(['$owner', OPENID])`.
  const operands = Array.isArray(value) ? value.filter((one) => typeof one === 'string' && one[0] === '$').map((one) => one.slice(1)) : undefined;
  for (const [name, member] of Object.entries(value)) {
    if (name === '$options') continue;
    const found = missingId(member, caller, [...path, ...(operands ?? (name[0] === '$' ? [] : [name]))], inside);
    if (found !== undefined) return found;
  }
  return undefined;
}

/**
 * The parts of an argument in which an undefined value is a dropped condition.
 * @param {string} stage
 * @param {any} argument
 */
function conditionsOf(stage, argument) {
  if (stage === 'lookup') return [argument?.let, argument?.pipeline].filter(Boolean);
  if (stage === 'geoNear') return [argument?.query].filter(Boolean);
  return stage === 'where' || stage === 'match' ? [argument].filter(Boolean) : [];
}

/** @param {unknown[]} conditions */
function check(conditions) {
  const caller = currentCaller();
  if (caller.openid && !caller.lacksNotice && !caller.call.hasReadMissingId && !caller.call.hasDroppedId) return;
  const path = missingId(conditions, caller, [], []);
  if (path === undefined) return;
  const problem = `${path.length > 0 ? `the condition on \`${path.join('.')}\`` : 'a condition'} is undefined, and would match the documents of all users`;
  if (!caller.isPrivileged) {
    let remedy = caller.openid ? 'no UNIONID, so test for that first' : 'no OPENID, so test for that first, or admit only WeChat users to the function';
    let otherwise = '';
    if (caller.lacksNotice) remedy = 'no notice from WeChat, so test SOURCE first';
    else if (caller.call.hasHiddenId) remedy = 'no OPENID in its event, so send objects as the event and as its `userInfo`';
    else if (caller.call.hasDroppedId) remedy = 'no OPENID in the result of a function that it called, so test for that first';
    else if (!path.some((name) => OPENID_FIELD.test(name) || UNIONID_FIELD.test(name))) otherwise = ', or set the variable OPENID_OPTIONAL to true';
    const message = `${problem}; this call has ${remedy}; if the condition is an optional filter, omit it when it has no value${otherwise}`;
    throw Object.assign(new Error(message), { code: 'INVALID_PARAM' });
  }
  if (!caller.call.hasWarnedOfId) console.warn(`${problem}; if that is intended, omit the condition`);
  caller.call.hasWarnedOfId = true;
}

/**
 * Guards the methods of an object's class, if it is one of the SDK's.
 * @param {object} instance
 * @param {string} member
 * @param {string[]} methods
 */
function guardClass(instance, member, methods) {
  let prototype = Object.getPrototypeOf(instance);
  while (prototype !== null && !Object.hasOwn(prototype, methods[0])) prototype = Object.getPrototypeOf(prototype);
  if (prototype === null || !Reflect.defineProperty(prototype, member, { writable: true, configurable: true })) return;
  for (const name of methods.filter((one) => typeof prototype[one] === 'function')) {
    const original = prototype[name];
    /** @param {unknown[]} values */
    prototype[name] = function guarded(...values) {
      const [stage, argument] = name === '_pipe' ? [String(values[0]).replace(/^\$/, ''), values[1]] : [name, values[0]];
      check(conditionsOf(stage, argument));
      return Reflect.apply(original, this, values);
    };
  }
}

/**
 * Reports each object that is assigned `member` and does not have or inherit it yet.
 * @param {string} member
 * @param {(object: object) => void} found
 */
function onAssignment(member, found) {
  Object.defineProperty(Object.prototype, member, {
    configurable: true,
    get: () => undefined,
    set(value) {
      if (Object(this) !== this) return;
      Reflect.defineProperty(this, member, { value, writable: true, enumerable: true, configurable: true });
      found(this);
    },
  });
}

/** @param {() => Caller} caller */
function start(caller) {
  currentCaller = caller;
  threads.setEnvironmentData(FLAGS, flags);
  // A guarded class has the member itself, so its later objects do not come here.
  for (const [member, methods] of Object.entries(METHODS)) onAssignment(member, (instance) => guardClass(instance, member, methods));
  // `getWXContext()` ends with these two members.
  onAssignment('SOURCE', (object) => Object.hasOwn(object, 'ENV') && Object.getPrototypeOf(object) === Object.prototype && watchContext(object));
  // `getCloudbaseContext()` copies this variable. The SDK calls it for every request, so WeChat users are spared the cost.
  onAssignment('WX_CONTEXT_KEYS', (object) => currentCaller().openid || watch(object));
  Reflect.setPrototypeOf(process.env, WATCHER);
  watchResults();
}

/**
 * The caller that the node has described in variables.
 * @param {Caller['call']} call
 * @param {Record<string, string | undefined>} identity
 * @returns {Caller}
 */
function callerOfVariables(call, identity) {
  const lacksNotice = Boolean(identity.YUNBASE_CALL_WITHOUT_NOTICE);
  if (call.hasHiddenId) return { call, lacksNotice, uid: identity.WX_OPENID };
  return { call, lacksNotice, openid: identity.WX_OPENID, uid: identity.TCB_UUID, isPrivileged: Boolean(identity.YUNBASE_PRIVILEGED_CALL) };
}

/** @param {{current(): Caller['call'] & {identity?: object} | undefined, identityOf(call: object): Record<string, string>}} calls */
function startForCalls(calls) {
  start(() => {
    const call = calls.current();
    return call?.identity ? callerOfVariables(call, calls.identityOf(call)) : unknownCaller();
  });
}

/** For a thread, which gets its values in messages and may serve several calls. */
function startForThread() {
  const creator = callerOfVariables({}, { ...process.env });
  start(() => (Atomics.load(flags, WAS_READ) || Atomics.load(flags, WAS_OFFERED) ? { call: { hasReadMissingId: true } } : creator));
}

/**
 * The variables that guard a Node.js process which the current call starts. Only a caller without an OPENID needs any.
 * @param {Record<string, string | undefined>} variables Those that the process has been given.
 * @param {() => boolean} mentionsId Whether the function may read the id later, and send it to the process.
 * @returns {Record<string, string>}
 */
function variablesForChild(variables, mentionsId) {
  const caller = currentCaller();
  if (!lacksId(caller)) return {};
  return {
    NODE_OPTIONS: `--require=${JSON.stringify(`${__dirname}/child.js`)} ${variables.NODE_OPTIONS ?? ''}`,
    YUNBASE_ID_WAS_READ: String(caller.call.hasReadMissingId || mentionsId()),
  };
}

/** For such a process. */
function startForChild() {
  const call = { hasReadMissingId: process.env.YUNBASE_ID_WAS_READ === 'true' };
  start(() => callerOfVariables(call, { ...process.env }));
}

/**
 * The caller that the node has described in the headers of a request.
 * @param {http.IncomingHttpHeaders} headers
 * @returns {Caller}
 */
function callerOfHeaders(headers) {
  const caller = { call: {}, openid: headers['x-wx-openid']?.toString() };
  try {
    const { uid, source } = JSON.parse(Buffer.from(String(headers['x-cloudbase-context']), 'base64').toString());
    return { ...caller, uid, isPrivileged: uid === undefined && !includes(['wx_http', 'wx_unknown'], source) };
  } catch {
    return caller;
  }
}

/**
 * For an HTTP function, whose callers differ from request to request.
 * @param {boolean} mentionsHeader Its source names the header of an id. That counts as a read, which a copy of the headers would hide.
 */
function startForRequests(mentionsHeader) {
  /** @type {AsyncLocalStorage<Caller>} */
  const storage = new AsyncLocalStorage();
  /** @type {WeakMap<object, Caller>} A server may emit one request again. */
  const callers = new WeakMap();
  const { emit } = http.Server.prototype;
  /** @type {(this: http.Server, name: string, ...values: any[]) => boolean} */
  http.Server.prototype.emit = function emitForCaller(name, ...values) {
    const deliver = () => Reflect.apply(emit, this, [name, ...values]);
    if (name !== 'request' && name !== 'upgrade') return deliver();
    const [request] = values;
    const caller = callers.get(request) ?? callerOfHeaders({ ...request.headers });
    callers.set(request, caller);
    watch(request.headers);
    if (mentionsHeader && lacksId(caller)) caller.call.hasReadMissingId = true;
    raise(caller, WAS_OFFERED);
    // The events of the body, and of an upgraded connection, come from the socket, which knows no request.
    for (const emitter of values.slice(0, name === 'request' ? 1 : 2)) {
      const own = emitter.emit;
      emitter.emit = (/** @type {unknown[]} */ ...event) => storage.run(caller, Reflect.apply, own, emitter, event);
    }
    return storage.run(caller, deliver);
  };
  start(() => storage.getStore() ?? unknownCaller());
}

module.exports = { markEvent, parseEvent, resultJson, startForCalls, startForChild, startForRequests, startForThread, variablesForChild };
