'use strict';
/*
 * Replaces the transport of database requests and function calls in known releases of `@cloudbase/node-sdk`, on which `wx-server-sdk`
 * is built, wherever a function loads one from. The SDK still builds each request, and turns the response into its result or error.
 * Any request with a setting that concerns HTTP, such as another key or address, is left to the SDK.
 *
 * Many functions may use one copy of the SDK at once, so everything about a request comes from its call and its arguments.
 */
const Module = require('node:module');
const direct = require('./direct');
const { acceptObjects, skipCopies } = require('./ejson');
const { endsWith, find, includes, replaceAll, startsWith } = require('./intrinsics');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/**
 * @typedef {object} Family Releases with the same structure. `node/tests/functions/transports.test.js` runs each of them.
 * @property {string[]} versions
 * @property {string} file The module with the class whose `send` makes database requests.
 * @property {string} name The name of that class.
 * @property {string} requester The module that sends all other requests.
 * @property {string} request The name of the function with which it does.
 * @property {(config: any) => object} members What the SDK adds to the body.
 * @property {(utils: any, config: any, failure: object) => unknown} fail Throws or returns an error response, as configured.
 * @property {string} timeoutMessage
 */

/** @type {Family[]} */
const FAMILIES = [
  {
    versions: ['2.4.7', '2.9.1', '2.10.0', '2.11.0'],
    file: '/lib/utils/dbRequest.js',
    name: 'DBRequest',
    requester: '/lib/utils/httpRequest.js',
    request: 'default',
    members: () => ({}),
    fail: (utils, config, failure) => utils.processReturn(config.throwOnCode, failure),
    timeoutMessage: 'ESOCKETTIMEDOUT',
  },
  {
    versions: ['3.17.2', '3.18.3', '3.20.0'],
    file: '/dist/utils/tcbdbapirequester.js',
    name: 'TcbDBApiHttpRequester',
    requester: '/dist/utils/tcbapirequester.js',
    request: 'request',
    members: ({ instance, database }) => ({ instance, database }),
    fail: (utils, _config, failure) => utils.processReturn(failure),
    timeoutMessage: 'request timeout',
  },
];

const HTTP_SETTINGS = ['secretId', 'accessKey', 'sessionToken', 'getCrossAccountInfo', 'serviceUrl', 'proxy', 'retries', 'debug'];
const DEFAULT_TIMEOUT_MS = 15_000;
/** A longer body could exceed the size of a frame. */
const BODY_LENGTH_MAX = 1 << 20;
const INVOKE = 'functions.invokeFunction';
// A function may replace the globals, for example with fake timers.
const { now } = Date;

/** The variable that tells the SDK where the cluster is, as the node has set it. */
let ownContext = '';
let requests = 0;

/**
 * @param {any} config
 * @param {any} options Of one request.
 */
function needsHttp(config, options) {
  // With `user`, even an empty one, the SDK must not act with the function's key.
  return HTTP_SETTINGS.some((name) => config[name]) || (config.user ?? null) !== null || Object.keys(config.headers ?? {}).length > 0
    || options?.retryOptions || options?.getCrossAccountInfo || process.env.CLOUDBASE_APIKEY
    || process.env.TCB_CONTEXT_CNFG !== ownContext || process.env.DATABASE_TRANSPORT === 'http';
}

/**
 * What both kinds of request need of a copy of the SDK; `undefined` if it is not a known release.
 * @param {NodeJS.Module} module One in its folder `utils`.
 * @param {Family} family
 */
function open(module, family) {
  const local = Module.createRequire(module.filename);
  const { name, version } = local('../../package.json');
  if (name !== '@cloudbase/node-sdk' || !includes(family.versions, version)) return undefined;
  const [utils, { SYMBOL_CURRENT_ENV }] = [local('./utils'), local('../const/symbol')];
  return {
    local,
    timeoutError: () => Object.assign(new Error(family.timeoutMessage), { code: 'ESOCKETTIMEDOUT' }),
    /**
     * The authorization and the body of a request; `undefined` if it must be sent over HTTP.
     * @param {any} call
     * @param {any} config
     * @param {any} options
     * @param {object} members
     */
    encode(call, config, options, members) {
      const { TENCENTCLOUD_SECRETID: id, TENCENTCLOUD_SECRETKEY: secret, TCB_ENV } = (call && calls.identityOf(call)) ?? {};
      const envName = !config.envName || config.envName === SYMBOL_CURRENT_ENV ? TCB_ENV : config.envName;
      if (!id || !secret || typeof envName !== 'string' || needsHttp(config, options)) return undefined;
      const body = JSON.stringify({ ...members, envName });
      return body.length <= BODY_LENGTH_MAX ? `Bearer ${id}.${secret}\n${body}` : undefined;
    },
    /** @type {(config: any, text: string) => unknown} */
    decode(config, text) {
      const response = JSON.parse(text);
      return response.code ? family.fail(utils, config, response) : response;
    },
  };
}

/** @type {(config: any, options: any) => number} */
const timeoutOf = (config, options) => options?.timeout || config.timeout || DEFAULT_TIMEOUT_MS;

/**
 * @param {NodeJS.Module} module The module that `family.file` names.
 * @param {Family} family
 */
function replaceDatabaseTransport(module, family) {
  const sdk = open(module, family);
  if (!sdk) return;
  const ofDatabase = Module.createRequire(sdk.local.resolve('@cloudbase/database'));
  const plainDocuments = startsWith(ofDatabase('bson/package.json').version, '4.');
  if (plainDocuments) acceptObjects(ofDatabase('bson').EJSON);
  skipCopies(ofDatabase('./util').Util);

  const { prototype } = module.exports[family.name];
  const overHttp = prototype.send;
  /** @type {(this: {config: any}, action: string, data: object, options?: {timeout?: number}) => Promise<unknown>} */
  prototype.send = async function send(action, data, options) {
    const [{ config }, call] = [this, calls.current()];
    const request = startsWith(action, 'database.') && sdk.encode(call, config, options, { ...data, action, ...family.members(config), plainDocuments });
    if (request) {
      const frame = `${call.identity.TCB_SEQID}-${(++requests).toString(16)}\n${request}`;
      const text = await direct.send(call, frame, timeoutOf(config, options), sdk.timeoutError);
      if (text !== undefined) return sdk.decode(config, text);
    }
    return overHttp.call(this, action, data, options);
  };
}

/**
 * @param {NodeJS.Module} module The module that `family.requester` names.
 * @param {Family} family
 */
function replaceCallTransport(module, family) {
  const [sdk, overHttp] = [open(module, family), module.exports[family.request]];
  if (!sdk) return;
  /** @type {(args: {config: any, params?: {action: string}, opts?: object}) => Promise<unknown>} */
  module.exports[family.request] = async (args) => {
    const [{ config, params, opts }, call] = [args, calls.current()];
    // The node knows a nested call by `action`, which these releases put first.
    const request = params?.action === INVOKE && sdk.encode(call, config, opts, params);
    if (request && direct.mayNest(call)) {
      // As the SDK forms it. The log of the called function is found by this id, so other processes must not repeat it.
      const id = `${call.identity.TCB_SEQID}-${now().toString(16)}_${(++requests).toString(16)}`;
      const text = await direct.send(call, `${id}\n${request}`, timeoutOf(config, opts), sdk.timeoutError);
      if (text !== undefined) return sdk.decode(config, text);
    }
    return overHttp(args);
  };
}

/** Watches the modules that are loaded from now on. */
function start() {
  ownContext = process.env.TCB_CONTEXT_CNFG ?? '';
  const prototype = /** @type {{load(this: NodeJS.Module, file: string): void}} */ (/** @type {unknown} */ (Module.prototype));
  const original = prototype.load;
  prototype.load = function loadWithTransport(file) {
    original.call(this, file);
    const name = replaceAll(file, '\\', '/');
    const family = find(FAMILIES, (one) => endsWith(name, one.file) || endsWith(name, one.requester));
    try {
      if (family) (endsWith(name, family.file) ? replaceDatabaseTransport : replaceCallTransport)(this, family);
    } catch {
      // A modified or incomplete copy of the SDK keeps its own transport.
    }
  };
}

module.exports = { start };
