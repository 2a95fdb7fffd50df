'use strict';
// A local stand-in for WeChat's server APIs and WeChat Pay API v3, written from their documentation.
//
//   const wechat = await startStandIn({ apps: { wx123: 'secret' } });
//   yunbase auth wechat set wx123 --secret-file FILE --base-url ${wechat.url}
//
// It runs in the calling process, so that process must not block while a node waits for a response.

const http = require('node:http');
const { buffer } = require('node:stream/consumers');
const { Api } = require('./stand-in/api');
const { Pay } = require('./stand-in/pay');

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} target The path with its query, as sent.
 * @property {string} path
 * @property {Record<string, string>} query
 * @property {http.IncomingHttpHeaders} headers
 * @property {Buffer} body
 */

/** @typedef {{status?: number, headers: Record<string, string>, body: string | Buffer}} Reply */

/**
 * Starts the stand-in on a free loopback port. `requests` holds everything that it has received.
 * @param {{apps: Record<string, string>, mchId?: string}} options `apps` maps appids to their secrets.
 */
async function startStandIn({ apps, mchId = '1900000109' }) {
  const api = new Api(apps);
  const pay = new Pay(mchId, Object.keys(apps));
  /** @type {Request[]} */
  const requests = [];
  // On a busy machine, the close of an idle connection could cross the next request.
  const server = http.createServer({ keepAliveTimeout: 0 }, async (incoming, response) => {
    const { method = '', url: target = '', headers } = incoming;
    try {
      const { pathname: path, searchParams } = new URL(target, 'http://stand-in');
      const request = { method, target, path, query: Object.fromEntries(searchParams), headers, body: await buffer(incoming) };
      requests.push(request);
      const reply = path.startsWith('/v3/') ? pay.handle(request) : await api.handle(request);
      response.writeHead(reply.status ?? 200, reply.headers).end(reply.body);
    } catch (error) {
      response.writeHead(500).end(String(error));
    }
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(undefined)));
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  const close = () => server.close().closeAllConnections();
  pay.url = `http://127.0.0.1:${port}`;
  return { url: pay.url, api, pay, requests, close };
}

module.exports = { startStandIn };
