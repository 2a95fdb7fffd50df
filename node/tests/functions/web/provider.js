'use strict';
// A stand-in for an OpenAI-compatible provider, after OpenAI's reference of chat completions. The last message chooses what it does.

const { once } = require('node:events');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');

const KEY = 'sk-test-0123456789';
const PIECES = ['春眠', '不觉晓，', '处处闻啼鸟🐦'];
const USAGE = { prompt_tokens: 40, completion_tokens: 60, total_tokens: 100 };
const TOOL_CALL = { id: 'call_1', type: 'function', function: { name: 'weather', arguments: '{"city":"杭州"}' } };
/** @type {Record<string, [number, unknown] | undefined>} The status and body of other providers' errors. */
const ERRORS = {
  minimax: [200, { choices: null, base_resp: { status_code: 1008, status_msg: 'insufficient balance' } }],
  gemini: [400, [{ error: { code: 400, message: 'contents is not specified', status: 'INVALID_ARGUMENT' } }]],
  fastapi: [404, { detail: 'Model not found' }],
};

/** @typedef {{model: string, stream?: boolean, stream_options?: {include_usage: boolean}, messages: {role: string, content: string}[]}} Asked */

/**
 * Sends an event in two packets, cut inside a character if it has one of several bytes.
 * @param {import('node:http').ServerResponse} response
 * @param {unknown} data
 */
async function sendEvent(response, data) {
  const bytes = Buffer.from(`data: ${typeof data === 'string' ? data : JSON.stringify(data)}\n\n`);
  const cut = bytes.findIndex((byte) => byte > 127) + 1 || 3;
  response.write(bytes.subarray(0, cut));
  await sleep(5);
  response.write(bytes.subarray(cut));
}

/**
 * @param {import('node:http').ServerResponse} response
 * @param {Asked} asked
 */
async function answer(response, { model, stream, stream_options: options, messages }) {
  const { role, content } = messages[messages.length - 1];
  const pieces = role === 'tool' ? ['天气：', content] : PIECES;
  const callsTool = content === 'tool';
  // Some providers count their thinking only in the total.
  const usage = content === 'think' ? { prompt_tokens: 10, completion_tokens: 5, total_tokens: 3015 } : USAGE;
  const head = { id: 'chatcmpl-1', created: 1, model };
  const reason = callsTool ? 'tool_calls' : 'stop';
  if (!stream) {
    const message = { role: 'assistant', ...(callsTool ? { content: null, tool_calls: [TOOL_CALL] } : { content: pieces.join('') }) };
    response.setHeader('content-type', 'application/json');
    return response.end(JSON.stringify({ ...head, object: 'chat.completion', choices: [{ index: 0, message, finish_reason: reason }], usage }));
  }
  const chunk = (/** @type {object} */ members) => sendEvent(response, { ...head, object: 'chat.completion.chunk', ...members });
  const delta = (/** @type {object} */ value, /** @type {string | null} */ end = null) => chunk({ choices: [{ index: 0, delta: value, finish_reason: end }] });
  response.writeHead(200, { 'content-type': 'text/event-stream' }).write(': keep-alive\n\n');
  await delta({ role: 'assistant', content: '' });
  if (content === 'ping') response.write('event: ping\ndata: 2026-01-01 08:00:00\n\ndata: {"type": "ping"}\n\n');
  if (callsTool) {
    const { name, arguments: text } = TOOL_CALL.function;
    await delta({ tool_calls: [{ index: 0, ...TOOL_CALL, function: { name, arguments: text.slice(0, 5) } }] });
    await delta({ tool_calls: [{ index: 0, function: { arguments: text.slice(5) } }] });
  } else {
    for (const piece of pieces) await delta({ content: piece });
  }
  while (content === 'endless' && !response.destroyed) await delta({ content: '.' });
  if (content === 'hang') return undefined;
  if (content === 'cut') return response.destroy();
  await delta({}, reason);
  if (options?.include_usage) await chunk({ choices: [], usage });
  await sendEvent(response, '[DONE]');
  return response.end();
}

async function startProvider() {
  /** @type {{asked: Asked, headers: object, isClosed: boolean}[]} */
  const requests = [];
  const server = http.createServer(async (request, response) => {
    const refuse = (/** @type {number} */ status, /** @type {string} */ code, /** @type {string} */ message) =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify({ error: { message, type: 'invalid_request_error', code } }));
    const seen = { asked: JSON.parse(Buffer.concat(await request.toArray()).toString()), headers: request.headers, isClosed: false };
    requests.push(seen);
    response.on('close', () => (seen.isClosed = true));
    const { authorization } = request.headers;
    if (request.url !== '/v1/chat/completions') return refuse(404, 'unknown_url', 'Unknown request URL');
    if (authorization !== `Bearer ${KEY}`) return refuse(401, 'invalid_api_key', `Incorrect API key provided: ${authorization}`);
    if (seen.asked.messages.at(-1).content === 'busy') return refuse(429, 'rate_limit_exceeded', 'Rate limit reached');
    if (seen.asked.model === 'o3' && 'max_tokens' in seen.asked) return refuse(400, 'unsupported_parameter', "Unsupported parameter: 'max_tokens'");
    const error = ERRORS[seen.asked.messages.at(-1).content];
    if (error) return response.writeHead(error[0], { 'content-type': 'application/json' }).end(JSON.stringify(error[1]));
    return answer(response, seen.asked);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  return { baseUrl: `http://127.0.0.1:${port}/v1`, requests, close: () => server.close().closeAllConnections() };
}

module.exports = { KEY, PIECES, startProvider };
