'use strict';
// Runs first in every Node.js process of an HTTP function, and gives it the network and the packages that a worker has.

const net = require('node:net');
const { isMainThread } = require('node:worker_threads');
const { includes } = require('./intrinsics');

/** @type {(name: string) => any} Some of these modules have no types. */
const load = require;

const VENDOR_PORT = 9000;
const PROXY_VARIABLES = ['HTTP_PROXY', 'HTTPS_PROXY', 'http_proxy', 'https_proxy'];

/**
 * Makes a server that asks for the vendor's port listen on `port` of the loopback device. The worker shares the machine's network.
 * @param {number} port
 */
function movePort(port) {
  const { listen } = net.Server.prototype;
  /** @param {any[]} given */
  net.Server.prototype.listen = function listenOnOwnPort(...given) {
    if (!includes([VENDOR_PORT, port], Number(given[0]?.port ?? given[0]))) return Reflect.apply(listen, this, given);
    return Reflect.apply(listen, this, [port, '127.0.0.1', ...given.filter((value) => typeof value === 'function')]);
  };
}

// `thread.js` prepares threads.
if (isMainThread && process.env.YUNBASE_SERVER) {
  if (parseInt(process.versions.node, 10) < 26) {
    throw new Error(`${process.execPath} is Node.js ${process.versions.node}, but functions need version 26 or later; start the server with \`node\``);
  }
  const { network, preload, port } = JSON.parse(process.env.YUNBASE_SERVER);
  // The worker has set these for programs that it cannot route. Libraries that see them often use them incorrectly.
  for (const name of PROXY_VARIABLES) if (process.env[name] === `http://127.0.0.1:${network.proxyPort}`) delete process.env[name];
  load('./removed-apis').start();
  load('./addons').start();
  load('./network').start(network);
  load('./openid').startForRequests();
  load('./tickets').start();
  if (preload !== null) load('./packages').offer({ ...preload, isAhead: false });
  if (port !== VENDOR_PORT) movePort(port);
}
