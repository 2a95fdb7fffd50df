'use strict';
// Supplies what widely used packages need of Node.js 16 and later releases have removed, and hides globals that mislead them.
const buffer = require('node:buffer');
const crypto = require('node:crypto');
const fs = require('node:fs');
const { ServerResponse } = require('node:http');
const stream = require('node:stream');
const util = require('node:util');

/** @type {(name: string) => any} The members that are replaced here have no types. */
const load = require;
const Module = load('node:module');
const { Url } = load('node:url');

/** A URL up to the first colon after its host name, the rest of its host, and a final port. */
const INVALID_PORT = /^(\s*(?:[a-z\d.+-]+:)?(?:\/\/)?(?:[^/?#]*@)?[^:/?#]*)(:[^/?#]*?)(:\d*)?(?=[/?#]|$)/i;
/** Packages take these as the sign of a browser, and all functions of a shared worker would have one `sessionStorage`. */
const WEB_STORAGE = ['localStorage', 'sessionStorage', 'Storage'];
/** Node.js gives these globals no setter, but older code assigns them, as in an undeclared `crypto = require('crypto')`. */
const READ_ONLY_GLOBALS = ['crypto', 'navigator'];

/** @type {Map<string, unknown>} */
const MODULES = new Map(Object.entries({
  _stream_duplex: stream.Duplex,
  _stream_passthrough: stream.PassThrough,
  _stream_readable: stream.Readable,
  _stream_transform: stream.Transform,
  _stream_writable: stream.Writable,
}));

/** The removed module of Node.js that a request names, if any. @param {string} request */
const moduleFor = (request) => MODULES.get(String(request).replace(/^node:/, ''));

/** `jsonwebtoken` reads its prototype while it loads. @param {number} size */
function SlowBuffer(size) {
  return Buffer.allocUnsafeSlow(size);
}
Object.setPrototypeOf(SlowBuffer.prototype, Uint8Array.prototype);

/** @this {ServerResponse} @param {unknown[]} values */
function writeHeader(...values) {
  return Reflect.apply(this.writeHead, this, values);
}

/**
 * The key and IV that OpenSSL's EVP_BytesToKey derives from a password, with MD5, one round and no salt.
 * @param {string} algorithm
 * @param {string | NodeJS.ArrayBufferView} password
 * @returns {[Buffer, Buffer | null]}
 */
function derive(algorithm, password) {
  const { keyLength = 0, ivLength = 0 } = crypto.getCipherInfo(algorithm) ?? {};
  let [bytes, block] = [Buffer.alloc(0), Buffer.alloc(0)];
  while (bytes.length < keyLength + ivLength) {
    block = crypto.createHash('md5').update(block).update(password).digest();
    bytes = Buffer.concat([bytes, block]);
  }
  return [bytes.subarray(0, keyLength), ivLength > 0 ? bytes.subarray(keyLength, keyLength + ivLength) : null];
}

/** @type {Record<string, (algorithm: string, password: string | NodeJS.ArrayBufferView, options?: object) => unknown>} */
const CRYPTO = {
  createCipher: (algorithm, password, options) => crypto.createCipheriv(algorithm, ...derive(algorithm, password), options),
  createDecipher: (algorithm, password, options) => crypto.createDecipheriv(algorithm, ...derive(algorithm, password), options),
};

/** @type {Record<string, (value: unknown) => unknown>} */
const UTIL = {
  isBoolean: (value) => typeof value === 'boolean',
  isBuffer: Buffer.isBuffer,
  isDate: util.types.isDate,
  isError: (value) => value instanceof Error || util.types.isNativeError(value),
  isFunction: (value) => typeof value === 'function',
  isNull: (value) => value === null,
  isNullOrUndefined: (value) => value === null || value === undefined,
  isNumber: (value) => typeof value === 'number',
  isObject: (value) => value !== null && typeof value === 'object',
  isPrimitive: (value) => Object(value) !== value,
  isRegExp: util.types.isRegExp,
  isString: (value) => typeof value === 'string',
  isSymbol: (value) => typeof value === 'symbol',
  isUndefined: (value) => value === undefined,
  log: (...values) => console.log(...values),
};

/** @param {object} module @param {object} functions */
function supply(module, functions) {
  for (const [name, value] of Object.entries(functions)) if (!(name in module)) Object.assign(module, { [name]: value });
}

function supplyModules() {
  const { _load: original } = Module;
  Module._load = function loadRemoved(/** @type {string} */ request, /** @type {unknown[]} */ ...rest) {
    return moduleFor(request) ?? Reflect.apply(original, this, [request, ...rest]);
  };
}

/** Only a directory is removed recursively. For anything else, the plain `rmdir` reports the error. */
function supplyRecursiveRmdir() {
  const { lstatSync } = fs;
  /** @param {fs.PathLike} file */
  const isDirectory = (file) => {
    try {
      return lstatSync(file).isDirectory();
    } catch {
      return false;
    }
  };
  for (const [owner, suffix] of /** @type {Array<[any, string]>} */ ([[fs, ''], [fs, 'Sync'], [fs.promises, '']])) {
    const [original, rm] = [owner[`rmdir${suffix}`], owner[`rm${suffix}`]];
    /** @type {(file: fs.PathLike, ...rest: any[]) => unknown} */
    owner[`rmdir${suffix}`] = function rmdir(file, ...rest) {
      if (rest[0]?.recursive === undefined) return original(file, ...rest);
      return rest[0].recursive && isDirectory(file) ? rm(file, ...rest) : original(file, ...rest.slice(1));
    };
  }
}

/** What is no port becomes the start of the path. Drivers pass lists of hosts, as in `mongodb://a:1,b:2/shop`. */
function acceptInvalidPorts() {
  const { parse } = Url.prototype;
  Url.prototype.parse = function parseLeniently(/** @type {string} */ text, /** @type {unknown[]} */ ...rest) {
    try {
      return parse.call(this, text, ...rest);
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code !== 'ERR_INVALID_ARG_VALUE') throw error;
      return parse.call(Object.assign(this, new Url()), text.replace(INVALID_PORT, '$1$3/$2'), ...rest);
    }
  };
}

/** The global keeps its getter until it is assigned. @param {string} name */
function makeAssignable(name) {
  Object.defineProperty(globalThis, name, {
    configurable: true,
    set(value) {
      Object.defineProperty(this, name, { value, writable: true, enumerable: true, configurable: true });
    },
  });
}

function start() {
  const { F_OK, R_OK, W_OK, X_OK } = fs.constants;
  supply(buffer, { SlowBuffer });
  supply(crypto, CRYPTO);
  supply(fs, { F_OK, R_OK, W_OK, X_OK });
  supply(ServerResponse.prototype, { writeHeader });
  supply(util, UTIL);
  supplyModules();
  supplyRecursiveRmdir();
  acceptInvalidPorts();
  for (const name of WEB_STORAGE) Reflect.deleteProperty(globalThis, name);
  for (const name of READ_ONLY_GLOBALS) makeAssignable(name);
  Module.syncBuiltinESMExports();
  // Libraries pass these arguments on to threads, which refuse an option of the whole process.
  process.execArgv = process.execArgv.filter((option) => !/^--(openssl-legacy-provider|max-semi-space-size)/.test(option));
}

module.exports = { moduleFor, start };
