'use strict';
/*
 * DNS inside a sandbox, which has no name server. Libraries that resolve a name before they connect get its addresses from the
 * egress proxy, which then lets the function connect to them as it would to the name.
 */
const dns = require('node:dns');
const net = require('node:net');
const os = require('node:os');
const { promisify } = require('node:util');
const egress = require('./egress');
const { startsWith } = require('./intrinsics');

/** Hosts that mean the sandbox itself. */
const LOCAL = new Set(['localhost', 'function', '127.0.0.1', '0.0.0.0', '::1', '::', '::ffff:127.0.0.1']);
/** Stands for 127.0.0.1 of the node's machine when a name resolves to it, because that address means the sandbox here. */
const MACHINE = '127.255.255.254';
/** The system's resolver does not report how long an answer is valid. */
const TTL_S = 30;

/** @param {string} host */
const isLocal = (host) => LOCAL.has(host.toLowerCase());

/**
 * The host as the proxy knows it.
 * @param {string} host
 */
const outside = (host) => (host === MACHINE ? '127.0.0.1' : host);

/**
 * @param {string} host
 * @param {number} family 4, 6, or 0 for both.
 * @param {string} code Of the error when the name has no such address.
 */
async function find(host, family, code) {
  const all = isLocal(host)
    ? ['127.0.0.1']
    : (await egress.addresses(host)).map((address) => (address === '127.0.0.1' ? MACHINE : address)).filter((address) => !isLocal(address));
  const found = all.map((address) => ({ address, family: net.isIP(address) })).filter((one) => !family || one.family === family);
  if (found.length === 0) throw egress.failure(code, `${host} has no ${family ? `IPv${family} ` : ''}address`, host);
  return found;
}

/**
 * `dns.promises.lookup` for a name outside.
 * @param {string} host
 * @param {number | dns.LookupOptions} [options]
 */
async function lookup(host, options) {
  const { family, all } = typeof options === 'number' ? { family: options, all: false } : (options ?? {});
  const found = await find(host, Number(String(family ?? 0).replace('IPv', '')), 'ENOTFOUND');
  return all ? found : found[0];
}

/**
 * `dns.promises.resolve`, with the options of `resolve4`.
 * @param {string} host
 * @param {string} [type]
 * @param {{ttl?: boolean}} [options]
 */
async function resolve(host, type = 'A', options = {}) {
  if (type !== 'A' && type !== 'AAAA') {
    const message = `cannot query the ${type} records of ${host}: functions can resolve only A and AAAA records; name the server directly`;
    throw egress.failure('ENOTIMP', message, host);
  }
  const found = await find(host, type === 'A' ? 4 : 6, 'ENODATA');
  return found.map(({ address }) => (options?.ttl ? { address, ttl: TTL_S } : address));
}

/**
 * The callback form of a function. The callback runs outside the promise, so what it throws is an uncaught exception.
 * @param {(...values: any[]) => Promise<any>} promised
 * @param {(result: any) => unknown[]} spread
 */
const withCallback = (promised, spread = (result) => [result]) => (/** @type {any[]} */ ...values) => {
  const callback = values.pop();
  if (typeof callback !== 'function') throw new TypeError('The "callback" argument must be of type function');
  promised(...values).then(
    (result) => process.nextTick(callback, null, ...spread(result)),
    (error) => process.nextTick(callback, error),
  );
};

function replaceLookup() {
  const isOutside = (/** @type {unknown} */ host) => typeof host === 'string' && host !== '' && !net.isIP(host) && !isLocal(host);
  /** @type {(inside: Function, proxied: Function) => (...values: unknown[]) => unknown} */
  const either = (inside, proxied) => (...values) => (isOutside(values[0]) ? proxied : inside)(...values);
  const promised = either(dns.promises.lookup, lookup);
  const called = either(dns.lookup, withCallback(lookup, (found) => (Array.isArray(found) ? [found] : [found.address, found.family])));
  Object.assign(dns.promises, { lookup: promised });
  Object.assign(dns, { lookup: Object.assign(called, { [promisify.custom]: promised }) });
}

function replaceResolvers() {
  const types = new Map([['resolve4', 'A'], ['resolve6', 'AAAA']]);
  for (const name of Object.keys(dns.promises).filter((key) => startsWith(key, 'resolve'))) {
    const type = types.get(name) ?? name.slice('resolve'.length).toUpperCase();
    /** @type {(host: string, options?: {ttl?: boolean}) => Promise<unknown>} */
    const ofType = (host, options) => resolve(host, type, options);
    const promised = name === 'resolve' ? resolve : ofType;
    for (const owner of [dns.promises, dns.promises.Resolver.prototype]) Object.assign(owner, { [name]: promised });
    for (const owner of [dns, dns.Resolver.prototype]) Object.assign(owner, { [name]: withCallback(promised) });
  }
}

/** Some libraries, such as nodemailer, discard the addresses of a family for which there is no external interface. */
function addInterface() {
  const { networkInterfaces } = os;
  os.networkInterfaces = () => {
    const all = networkInterfaces();
    return { ...all, eth0: all.lo?.filter(({ family }) => family === 'IPv4').map((one) => ({ ...one, internal: false })) ?? [] };
  };
}

/** Makes the `dns` module ask the proxy. */
function start() {
  replaceLookup();
  replaceResolvers();
  addInterface();
}

module.exports = { isLocal, outside, start };
