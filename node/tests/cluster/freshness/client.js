'use strict';
// Sends one request to one node, on a new connection.

const http = require('node:http');

/** Above a node's own time limit, so that a running node answers first. */
const PATIENCE_MS = 45_000;

/** @typedef {{route: string, token?: string, body?: object, headers?: Record<string, string>}} Request Without a body, it is a GET. */
/** @typedef {{status: number, body: any}} Reply Without an answer, the status is 0. */

/**
 * `sent` resolves when the node's socket has the request, even if the node is paused.
 * @param {import('../../lib/cluster').Node} node
 * @param {Request} request
 * @returns {{sent: Promise<unknown>, reply: Promise<Reply>}}
 */
function send(node, { route, token, body, headers }) {
  const request = http.request(`http://127.0.0.1:${node.http}${route}`, {
    method: body ? 'POST' : 'GET',
    headers: { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }), ...headers },
    agent: false,
    signal: AbortSignal.timeout(PATIENCE_MS),
  });
  const sent = new Promise((resolve) => request.on('finish', resolve).on('close', resolve));
  const reply = new Promise((resolve, reject) => request.on('response', resolve).on('error', reject))
    .then(async (response) => ({ status: response.statusCode, body: JSON.parse(String(Buffer.concat(await response.toArray()))) }))
    .catch((error) => ({ status: 0, body: error.message }));
  request.end(JSON.stringify(body));
  return { sent, reply };
}

module.exports = { send };
