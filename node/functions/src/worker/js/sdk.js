'use strict';
/*
 * Replaces the transport of database requests in known releases of `@cloudbase/node-sdk`, on which `wx-server-sdk` is built, wherever
 * a function loads one from. The SDK still builds each request, and turns the response into its result or error. Any request with
 * a setting that concerns HTTP, such as another key or address, is left to the SDK.
 */
const Module = require('node:module');
const direct = require('./direct');
const { acceptObjects } = require('./ejson');

/** @type {(name: string) => any} This module has no types. */
const load = require;
const calls = load('./calls');

/**
 * @typedef {object} Family Releases with the same structure. `node/tests/functions/transports.test.js` runs each of them.
 * @property {string[]} versions
 * @property {string} file The module with the class whose `send` makes database requests.
 * @property {string} name The name of that class.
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
    members: () => ({}),
    fail: (utils, config, failure) => utils.processReturn(config.throwOnCode, failure),
    timeoutMessage: 'ESOCKETTIMEDOUT',
  },
  {
    versions: ['3.17.2', '3.18.3'],
    file: '/dist/utils/tcbdbapirequester.js',
    name: 'TcbDBApiHttpRequester',
    members: ({ instance, database }) => ({ instance, database }),
    fail: (utils, _config, failure) => utils.processReturn(failure),
    timeoutMessage: 'request timeout',
  },
];

const HTTP_SETTINGS = ['secretId', 'accessKey', 'sessionToken', 'getCrossAccountInfo', 'serviceUrl', 'proxy', 'retries', 'debug'];
const DEFAULT_TIMEOUT_MS = 15_000;
/** A longer body could exceed the size of a frame. */
const BODY_LENGTH_MAX = 1 << 20;

/** The variable that tells the SDK where the cluster is, as the node has set it. */
let ownContext = '';
let requests = 0;

/**
 * @param {any} config
 * @param {any} options Of one request.
 */
function needsHttp(config, options) {
  return HTTP_SETTINGS.some((name) => config[name]) || Object.keys(config.headers ?? {}).length > 0
    || options?.retryOptions || options?.getCrossAccountInfo
    || process.env.TCB_CONTEXT_CNFG !== ownContext || process.env.DATABASE_TRANSPORT === 'http';
}

/**
 * @param {NodeJS.Module} module The module that `family.file` names.
 * @param {Family} family
 */
function replaceTransport(module, family) {
  const local = Module.createRequire(module.filename);
  const { name, version } = local('../../package.json');
  if (name !== '@cloudbase/node-sdk' || !family.versions.includes(version)) return;
  const [utils, { SYMBOL_CURRENT_ENV }] = [local('./utils'), local('../const/symbol')];
  const ofDatabase = Module.createRequire(local.resolve('@cloudbase/database'));
  const plainDocuments = ofDatabase('bson/package.json').version.startsWith('4.');
  if (plainDocuments) acceptObjects(ofDatabase('bson').EJSON);
  const timeoutError = () => Object.assign(new Error(family.timeoutMessage), { code: 'ESOCKETTIMEDOUT' });

  const { prototype } = module.exports[family.name];
  const overHttp = prototype.send;
  /** @type {(this: {config: any}, action: string, data: object, options?: {timeout?: number}) => Promise<unknown>} */
  prototype.send = async function send(action, data, options) {
    const [{ config }, call] = [this, calls.current()];
    const { TENCENTCLOUD_SECRETID: id, TENCENTCLOUD_SECRETKEY: secret, TCB_ENV, TCB_SEQID } = call?.identity ?? {};
    const envName = !config.envName || config.envName === SYMBOL_CURRENT_ENV ? TCB_ENV : config.envName;
    const isDirect = id && secret && typeof envName === 'string' && action.startsWith('database.') && !needsHttp(config, options);
    const body = isDirect && JSON.stringify({ ...data, action, ...family.members(config), envName, plainDocuments });
    if (body && body.length <= BODY_LENGTH_MAX) {
      const frame = `${TCB_SEQID}-${(++requests).toString(16)}\nBearer ${id}.${secret}\n${body}`;
      const text = await direct.send(call, frame, options?.timeout || config.timeout || DEFAULT_TIMEOUT_MS, timeoutError);
      if (text !== undefined) {
        const response = JSON.parse(text);
        return response.code ? family.fail(utils, config, response) : response;
      }
    }
    return overHttp.call(this, action, data, options);
  };
}

/** Watches the modules that are loaded from now on. */
function start() {
  ownContext = process.env.TCB_CONTEXT_CNFG ?? '';
  const prototype = /** @type {{load(this: NodeJS.Module, file: string): void}} */ (/** @type {unknown} */ (Module.prototype));
  const original = prototype.load;
  prototype.load = function loadWithTransport(file) {
    original.call(this, file);
    const family = FAMILIES.find((one) => file.endsWith(one.file));
    try {
      if (family) replaceTransport(this, family);
    } catch {
      // A modified or incomplete copy of the SDK keeps its own transport.
    }
  };
}

module.exports = { start };
