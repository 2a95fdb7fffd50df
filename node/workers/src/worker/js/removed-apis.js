'use strict';
// Supplies the functions of `crypto` and `util` that Node.js 16 has and later releases have removed.
const crypto = require('node:crypto');
const util = require('node:util');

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

function start() {
  supply(crypto, CRYPTO);
  supply(util, UTIL);
  // Libraries pass these arguments on to threads, which refuse an option of the whole process.
  process.execArgv = process.execArgv.filter((option) => !/^--(openssl-legacy-provider|max-semi-space-size)/.test(option));
}

module.exports = { start };
