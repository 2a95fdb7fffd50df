'use strict';
/*
 * Routes every TCP connection of a worker. All of them begin in `net.Socket.prototype.connect`, whatever the library.
 *
 * A connection to one of the cluster's own addresses goes to the node's gateway. One to the sandbox itself stays there. Any other
 * is tunnelled through the egress proxy. This is a convenience, not a boundary: a function that undoes it reaches nothing.
 */
const http = require('node:http');
const https = require('node:https');
const { syncBuiltinESMExports } = require('node:module');
const net = require('node:net');
const tls = require('node:tls');
const { getCallSites } = require('node:util');
const { threadId } = require('node:worker_threads');
const children = require('./children');
const egress = require('./egress');
const { find, includes, startsWith } = require('./intrinsics');
const names = require('./names');
const vendor = require('./vendor');

/**
 * @typedef {object} Settings
 * @property {number} gatewayPort Where the node serves its HTTP API on 127.0.0.1.
 * @property {string[]} origins URLs that mean this cluster.
 * @property {number | null} proxyPort `null` if the worker shares the machine's network.
 * @property {string[]} [allowedHosts] Set once the worker has its function.
 */

/** Idle connections to one host that the default agents keep. They count against the proxy's limit, so a burst must release some. */
const IDLE_SOCKETS_MAX = 16;
/** Enough to reach the caller of `tls.connect` through the wrappers of other packages. */
const FRAMES_MAX = 5;

/** @type {(host: string, port: unknown) => string} */
const keyOf = (host, port) => `${host.replace(/^\[|\]$/g, '').toLowerCase()} ${Number(port)}`;

/**
 * The options and the callback in the arguments of a `connect`.
 * @param {any[]} given
 * @returns {[any, (() => void) | undefined]}
 */
function parse(given) {
  // `net.connect` passes a list of both.
  const values = Array.isArray(given[0]) ? given[0] : given;
  const positional = typeof values[0] === 'object' ? {} : { port: values[0], host: typeof values[1] === 'string' ? values[1] : undefined };
  const options = find(values, (value) => typeof value === 'object' && value !== null);
  return [{ ...positional, ...options }, find(values, (value) => typeof value === 'function')];
}

/**
 * The address that a socket's own `lookup` option gives.
 * @param {net.TcpSocketConnectOpts & {host: string}} options
 * @returns {Promise<string>}
 */
const chosenHost = ({ host, lookup, family }) => new Promise((resolve, reject) => {
  if (typeof lookup !== 'function' || net.isIP(host)) return resolve(host);
  lookup(host, { family, hints: 0 }, (error, found) => (error ? reject(error) : resolve(Array.isArray(found) ? found[0]?.address : found)));
});

/**
 * Options that connect `socket` through the proxy. The tunnel is opened in place of the name lookup, so the socket is
 * `connecting` until the remote host has accepted, and fails with the proxy's explanation.
 * @param {net.Socket} socket
 * @param {net.TcpSocketConnectOpts & {host: string}} options
 * @param {number} proxyPort
 */
function tunnelled(socket, options, proxyPort) {
  // An HTTP function may have several processes.
  const source = egress.nextSource(process.pid + threadId);
  const port = Number(options.port);
  const open = async () => {
    const host = names.outside(await chosenHost(options));
    if (socket.destroyed) return;
    const address = await egress.reserve(socket, { host, port, source });
    const peer = { remoteAddress: address, remotePort: port, remoteFamily: `IPv${net.isIP(address ?? '')}` };
    for (const [name, value] of Object.entries(peer)) Object.defineProperty(socket, name, { configurable: true, value });
  };
  /** @type {net.LookupFunction} */
  const lookup = (_host, _options, callback) => {
    // TLS over an existing socket verifies the certificate against this member, which is about to be a placeholder.
    if (net.isIP(options.host)) Object.assign(socket, { _host: options.host });
    open().then(() => process.nextTick(callback, null, egress.HOST, 4), (error) => process.nextTick(callback, error));
  };
  // An address would skip the lookup.
  const host = net.isIP(options.host) ? 'tunnel' : options.host;
  return { ...options, host, port: proxyPort, localAddress: source, localPort: undefined, family: 4, autoSelectFamily: false, lookup };
}

/**
 * @param {Set<string>} cluster Destinations that the gateway serves.
 * @param {Settings} settings
 */
function routeSockets(cluster, { gatewayPort, proxyPort }) {
  const { connect } = net.Socket.prototype;
  /** @param {any[]} given */
  net.Socket.prototype.connect = function routedConnect(...given) {
    const [options, callback] = parse(given);
    const host = options.host || 'localhost';
    const port = Number(options.port);
    let routed;
    // Node.js handles Unix sockets and reports invalid arguments.
    if (!options.path && typeof host === 'string' && Number.isInteger(port) && port > 0 && port <= 0xffff) {
      if (cluster.has(keyOf(host, port))) routed = { ...options, host: egress.HOST, port: gatewayPort };
      else if (proxyPort !== null && !names.isLocal(host)) routed = tunnelled(this, options, proxyPort);
    }
    return Reflect.apply(connect, this, routed ? [routed, callback] : given);
  };
}

/**
 * The gateway has no certificate for the cluster's `https` origins, and needs none on loopback. Their clients get a plain socket.
 * @param {(host: string, port: unknown) => boolean} isCluster
 * @param {number} gatewayPort
 */
function skipTls(isCluster, gatewayPort) {
  const { connect } = tls;
  /** @param {any[]} given */
  const routedConnect = (...given) => {
    const [options, callback] = parse(given);
    if (options.socket || !isCluster(String(options.host), options.port)) return Reflect.apply(connect, tls, given);
    const socket = net.connect({ host: egress.HOST, port: gatewayPort, noDelay: true }, () => socket.emit('secureConnect'));
    if (callback) socket.once('secureConnect', callback);
    return Object.assign(socket, { encrypted: true, authorized: true, alpnProtocol: false, getPeerCertificate: () => ({}) });
  };
  Object.assign(tls, { connect: routedConnect });
}

/**
 * Keeps the `fetch` of Node.js on HTTP/1.1. The worker attributes a socket to the call whose request it carries, and HTTP/2 would
 * put the requests of several calls and instances on one socket at once.
 */
function keepFetchOnHttp1() {
  const { connect } = tls;
  /** @param {any[]} given */
  const connectForHttp1 = (...given) => {
    const offersHttp2 = Array.isArray(given[0]?.ALPNProtocols) && includes(given[0].ALPNProtocols, 'h2');
    const isOfFetch = offersHttp2 && find(getCallSites(FRAMES_MAX), ({ scriptName }) => startsWith(scriptName, 'node:internal/deps/undici/'));
    if (isOfFetch) given[0] = { ...given[0], ALPNProtocols: ['http/1.1'] };
    return Reflect.apply(connect, tls, given);
  };
  Object.assign(tls, { connect: connectForHttp1 });
}

/**
 * Takes over the connections of this thread.
 * @param {Settings} settings
 */
function start(settings) {
  const urls = [...settings.origins, ...vendor.ORIGINS].filter((origin) => URL.canParse(origin)).map((origin) => new URL(origin));
  /** @type {(protocol: string, port: number) => Set<string>} */
  const keys = (protocol, port) => new Set(urls.filter((url) => url.protocol === protocol).map((url) => keyOf(url.hostname, url.port || port)));
  routeSockets(keys('http:', 80), settings);
  const secure = keys('https:', 443);
  /** @type {(host: string, port: unknown) => boolean} */
  const isCluster = (host, port) => secure.has(keyOf(host, port)) || (Number(port) === 443 && vendor.isGateway(host, settings.allowedHosts));
  skipTls(isCluster, settings.gatewayPort);
  keepFetchOnHttp1();
  vendor.guard((host) => isCluster(host, 443));
  children.routeThreads(settings);
  if (settings.proxyPort !== null) {
    egress.start(settings.proxyPort);
    names.start();
    children.routeProcesses(`http://${egress.HOST}:${settings.proxyPort}`);
    for (const { globalAgent } of [http, https]) globalAgent.maxFreeSockets = IDLE_SOCKETS_MAX;
  }
  syncBuiltinESMExports();
}

module.exports = { start };
