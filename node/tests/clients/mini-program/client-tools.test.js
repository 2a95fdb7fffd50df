'use strict';
// Streamed tool calls in the shapes that providers send.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { json } = require('node:stream/consumers');
const { before, test } = require('node:test');
const { cleanups, cli, createEnv, launch, urls } = require('./client-harness');

/** Streams the pieces in the first message as tool calls, and answers their results with the messages that it was sent. */
const provider = http.createServer(async (request, response) => {
  const { messages: [first, ...rest] } = await json(request);
  const deltas = rest.length > 0 ? [{ content: JSON.stringify(rest) }] : JSON.parse(first.content).map((piece) => ({ tool_calls: [piece] }));
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  for (const delta of deltas) response.write(`data: ${JSON.stringify({ choices: [{ index: 0, delta }] })}\n\n`);
  response.end('data: [DONE]\n\n');
});

let model;
before(async () => {
  await Promise.all([createEnv(), once(provider.listen(0, '127.0.0.1'), 'listening')]);
  cleanups.push(() => provider.close().closeAllConnections());
  const { cloud, wx } = launch({ install: { url: urls[0] } });
  await cli('ai', 'set', 'echo', '--base-url', `http://127.0.0.1:${provider.address().port}`, '--key-file', wx.phone.tempFile('sk-test-0123456789'));
  model = cloud.extend.AI.createModel('echo');
});

const call = (id, text) => ({ id, type: 'function', function: { name: 'double', arguments: text } });
const more = (text) => ({ function: { arguments: text } });
const at = (index, piece) => ({ index, ...piece });
const [A, B] = [call('a', '{"n":1}'), call('b', '{"n":2}')];
const SIGNED = { extra_content: { google: { thought_signature: 'c2ln' } } };

for (const [name, pieces, expected] of [
  ['two ids with one index', [at(0, A), at(0, call('b', '{"n"')), at(0, more(':2}'))], [A, B]],
  ['a first index of 1', [at(1, call('a', '')), at(1, more('{"n":1}'))], [A]],
  ['interleaved calls', [at(0, call('a', '{"n"')), at(2, call('b', '{"n"')), at(0, more(':1}')), at(2, more(':2}'))], [A, B]],
  ['no index', [call('a', '{"n"'), call('a', ':1}'), call('b', '{"n"'), more(':2}')], [A, B]],
  ['a new or null id in later pieces', [at(0, call('a', '{')), at(0, { id: 'x', ...more('"n"') }), at(0, { id: null, type: null, ...more(':1}') })], [A]],
  ["the provider's own members", [at(0, { ...A, ...SIGNED }), at(0, { extra_content: null }), at(1, B)], [{ ...A, ...SIGNED }, B]],
]) {
  test(`streamed tool calls: ${name}`, async () => {
    const data = { model: 'any', messages: [{ role: 'user', content: JSON.stringify(pieces) }] };
    const { textStream } = await model.streamText({ data, tools: { list: [{ name: 'double', fn: ({ n }) => 2 * n }] } });
    let text = '';
    for await (const piece of textStream) text += piece;
    const results = expected.map(({ id }) => ({ role: 'tool', tool_call_id: id, content: { a: '2', b: '4' }[id] }));
    assert.deepEqual(JSON.parse(text), [{ role: 'assistant', content: '', tool_calls: expected }, ...results]);
  });
}
