'use strict';
// Text generation through every SDK, with a stand-in for the provider that OpenAI's own client accepts.

const assert = require('node:assert/strict');
const path = require('node:path');
const { before, test } = require('node:test');
const { open } = require('../../clients/browser/chromium');
const { js3 } = require('../../clients/js/apps');
const { retry, until } = require('../../lib/wait');
const harness = require('./harness');
const { KEY, PIECES, startProvider } = require('./provider');

const { cli, createEnv, env, moduleOf, packages, project, request, signedIn, urls, write } = harness;
const { OpenAI } = packages('openai');
const POEM = PIECES.join('');
const ask = (content, model = 'small') => ({ model, messages: [{ role: 'user', content }] });
const keyFile = (key) => path.join(write({ key }), 'key');

async function joined(pieces) {
  let text = '';
  for await (const piece of pieces) text += piece.choices ? (piece.choices[0]?.delta.content ?? '') : piece;
  return text;
}

function poet() {
  const cloud = require('wx-server-sdk');
  cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
  exports.main = async ({ input, isStreamed, usesNodeSdk, returnsUsage }) => {
    const model = (usesNodeSdk ? require('@cloudbase/node-sdk').init({ env: process.env.TCB_ENV }) : cloud).ai().createModel('cloudbase');
    if (!isStreamed) return (await model.generateText(input)).text;
    let text = '';
    const { textStream, usage } = await model.streamText(input);
    for await (const piece of textStream) text += piece;
    return returnsUsage ? usage : text;
  };
}

let provider, user;
before(async () => {
  await createEnv();
  provider = await startProvider();
  harness.cleanups.push(provider.close);
  await cli('ai', 'set', 'cloudbase', '--base-url', provider.baseUrl, '--key-file', keyFile(KEY), '--model', 'small=s-1', '--max-tokens', '500');
  await cli('deploy', project({ poet: { 'index.js': moduleOf(poet), 'config.json': { timeout: 30 } } }));
  user = await signedIn();
});

const openai = (baseURL, apiKey) => new OpenAI({ baseURL, apiKey, maxRetries: 0 }).chat.completions;
const inFunction = (usesNodeSdk) => ({ cloud }) => async (input, isStreamed) =>
  (await cloud.callFunction({ name: 'poet', data: { input, isStreamed, usesNodeSdk } })).result;

/** For each SDK: `phone -> (input, isStreamed) -> text`. */
const sdks = {
  'wx.cloud.extend.AI': ({ cloud }) => async (data, isStreamed) => {
    const model = cloud.extend.AI.createModel('cloudbase');
    return isStreamed ? joined((await model.streamText({ data })).textStream) : (await model.generateText(data)).choices[0].message.content;
  },
  'js-sdk': ({ token }) => async (input, isStreamed) => {
    const model = (await js3({ env, accessKey: token })).ai().createModel('cloudbase');
    return isStreamed ? joined((await model.streamText(input)).textStream) : (await model.generateText(input)).text;
  },
  'cloud.ai()': inFunction(false),
  'node-sdk': inFunction(true),
  'openai': ({ token }) => async (input, stream) => {
    const answer = await openai(`${urls[0]}/v1/ai/cloudbase`, token).create({ ...input, stream });
    return stream ? joined(answer) : answer.choices[0].message.content;
  },
};

test("OpenAI's client accepts the stand-in", async () => {
  const direct = openai(provider.baseUrl, KEY);
  assert.equal((await direct.stream(ask('poem')).finalChatCompletion()).choices[0].message.content, POEM);
  const { tool_calls: [call] } = (await direct.stream(ask('tool')).finalChatCompletion()).choices[0].message;
  assert.deepEqual(JSON.parse(call.function.arguments), { city: '杭州' });
  await assert.rejects(direct.create(ask('busy')), OpenAI.RateLimitError);
});

for (const [name, clientOf] of Object.entries(sdks)) {
  test(`OT03 ${name} generates and streams text, and gets the provider's error as an error`, async () => {
    const generate = clientOf(user);
    for (const isStreamed of [false, true]) {
      assert.equal(await generate(ask('poem'), isStreamed), POEM);
      // node-sdk's `generateText` keeps only the status of an error.
      const message = !isStreamed && ['cloud.ai()', 'node-sdk'].includes(name) ? /status code 502/ : /status 429.*Rate limit reached/;
      await assert.rejects(generate(ask('busy'), isStreamed), { message });
      await assert.rejects(generate(ask('gemini'), isStreamed), { message: /status (code )?400/ });
    }
  });
}

test('OT03 a page streams a Chinese answer whose characters are split between packets', async (t) => {
  const chromium = await open([3]);
  t.after(() => chromium.close());
  const page = await chromium.visit(3);
  const outcome = await page.evaluate(async ({ options, host, inputs }) => {
    const app = globalThis.cloudbase.init(options);
    app.registerHost(host, 'http');
    const model = app.ai().createModel('cloudbase');
    const pieces = [];
    for await (const piece of (await model.streamText(inputs[0])).textStream) pieces.push(piece);
    const errors = await Promise.all([model.generateText(inputs[1]), model.streamText(inputs[1])].map((call) =>
      call.then(() => 'no error', (error) => error.message ?? JSON.stringify(error))));
    return { pieces, errors };
  }, { options: { env, accessKey: user.token }, host: new URL(urls[1]).host, inputs: [ask('poem'), ask('busy')] });
  assert.deepEqual(outcome.pieces.filter(Boolean), PIECES);
  for (const error of outcome.errors) assert.match(error, /Rate limit reached/);
});

test('the clients run tools and ask again', async () => {
  const weather = { name: 'weather', description: 'd', parameters: { type: 'object' }, fn: ({ city }) => `${city}晴` };
  const model = user.cloud.extend.AI.createModel('cloudbase');
  assert.equal(await joined((await model.streamText({ data: ask('tool'), tools: { list: [weather] } })).textStream), '天气：杭州晴');
  assert.equal((await model.generateText({ ...ask('tool'), tools: { list: [weather] } })).choices[0].message.content, '天气：杭州晴');
  const ai = (await js3({ env, accessKey: user.token })).ai();
  ai.registerFunctionTool(weather);
  assert.match((await ai.createModel('cloudbase').generateText({ ...ask('tool'), tools: [weather] })).text, /^天气：.*杭州晴/);
});

test('the provider gets the mapped model, the length limit and no header of the caller', async () => {
  const generate = sdks.openai(user);
  await generate({ ...ask('poem'), max_tokens: 9000 }, false);
  const { asked, headers } = provider.requests.at(-1);
  assert.deepEqual([asked.model, asked.max_tokens], ['s-1', 500]);
  assert.deepEqual(Object.keys(headers).sort(), ['authorization', 'content-length', 'content-type', 'host', 'user-agent']);
  await assert.rejects(generate(ask('poem', 'large'), false), /has no model `large`; use one of small/);
});

test('only SDKs and callers who ask get the usage event', async () => {
  const totals = async (options) => {
    const found = [];
    const stream = await openai(`${urls[0]}/v1/ai/cloudbase`, user.token).create({ ...ask('poem'), stream: true, stream_options: options });
    for await (const { choices, usage } of stream) if (choices.length === 0) found.push(usage.total_tokens);
    return found;
  };
  assert.deepEqual(await Promise.all([undefined, { include_usage: false }, { include_usage: true }].map(totals)), [[], [], [100]]);

  const web = await (await js3({ env, accessKey: user.token })).ai().createModel('cloudbase').streamText(ask('poem'));
  await joined(web.textStream);
  const usages = [await web.usage];
  const { eventStream } = await user.cloud.extend.AI.createModel('cloudbase').streamText({ data: ask('poem') });
  for await (const { json } of eventStream) if (json?.usage) usages.push(json.usage);
  for (const usesNodeSdk of [false, true]) {
    const data = { input: ask('poem'), isStreamed: true, usesNodeSdk, returnsUsage: true };
    usages.push((await user.cloud.callFunction({ name: 'poet', data })).result);
  }
  assert.deepEqual(usages.map((usage) => usage.total_tokens), [100, 100, 100, 100]);
});

test("a provider's settings name the length limit and add members", async () => {
  const thinking = { type: 'disabled' };
  await cli('ai', 'set', 'strict', '--base-url', provider.baseUrl, '--key-file', keyFile(KEY),
    '--max-tokens-member', 'max_completion_tokens', '--extra-body', JSON.stringify({ thinking }));
  await cli('ai', 'set', 'strict', '--max-tokens', '500');
  await assert.rejects(cli('ai', 'set', 'strict', '--extra-body', '{"model": "large"}'), /cannot set `model`/);
  const sent = async (members) => {
    await openai(`${urls[0]}/v1/ai/strict`, user.token).create({ ...ask('poem', 'o3'), ...members });
    return provider.requests.at(-1).asked;
  };
  for (const members of [{}, { max_completion_tokens: 9000 }, { max_tokens: 9000, thinking: { type: 'enabled' } }]) {
    assert.deepEqual(await sent(members), { ...ask('poem', 'o3'), max_completion_tokens: 500, thinking });
  }
  await cli('ai', 'set', 'strict', '--extra-body', '{}');
  assert.deepEqual(await sent({ max_tokens: 7 }), { ...ask('poem', 'o3'), max_completion_tokens: 7 });
});

test("a provider's reason is quoted, its pings are skipped, and an invalid request is not retried", async () => {
  assert.equal(await sdks.openai(user)(ask('ping'), true), POEM);
  const retrying = new OpenAI({ baseURL: `${urls[0]}/v1/ai/cloudbase`, apiKey: user.token }).chat.completions;
  for (const stream of [false, true]) {
    await assert.rejects(sdks.openai(user)(ask('minimax'), stream), /failed: insufficient balance$/);
    const earlier = provider.requests.length;
    await assert.rejects(retrying.create({ ...ask('gemini'), stream }), { status: 400, code: 'UPSTREAM_FAILED', message: /contents is not specified$/ });
    await assert.rejects(retrying.create({ ...ask('fastapi'), stream }), { status: 502, message: /Model not found; check the model/ });
    assert.equal(provider.requests.length, earlier + 2);
  }
});

test('a key is never shown, and is not sent to a new address', async () => {
  await cli('ai', 'set', 'wrong', '--base-url', provider.baseUrl, '--key-file', keyFile('sk-wrong-key'));
  assert.doesNotMatch(JSON.stringify(await cli('ai', 'list')), /sk-/);
  const error = await openai(`${urls[0]}/v1/ai/wrong`, user.token).create(ask('poem')).catch((caught) => caught);
  assert.match(error.message, /refused the configured key/);
  assert.doesNotMatch(error.message, /sk-wrong/);
  await assert.rejects(cli('ai', 'set', 'wrong', '--base-url', `${provider.baseUrl}/other`), /key/);
});

test('the rule decides who may call a provider', async () => {
  await cli('ai', 'set', 'closed', '--base-url', provider.baseUrl, '--key-file', keyFile(KEY), '--rule', 'false');
  await assert.rejects(openai(`${urls[0]}/v1/ai/closed`, user.token).create(ask('poem')), OpenAI.PermissionDeniedError);
  assert.equal((await request(`${urls[0]}/v1/ai/cloudbase/chat/completions?env=${env}`, { method: 'POST', body: '{}' })).status, 401);
});

test('the request to the provider ends when the caller leaves', async () => {
  const { textStream, abort } = await user.cloud.extend.AI.createModel('cloudbase').streamText({ data: ask('hang') });
  const seen = provider.requests.at(-1);
  await textStream[Symbol.asyncIterator]().next();
  assert.equal(seen.isClosed, false);
  abort();
  await until(() => seen.isClosed);
});

test('an answer that breaks off or stalls is an error', async () => {
  for (const name of ['wx.cloud.extend.AI', 'openai', 'js-sdk']) {
    await assert.rejects(sdks[name](user)(ask('cut'), true), { message: name === 'js-sdk' ? /./ : /before the end of its answer/ }, name);
  }
  await cli('ai', 'set', 'hasty', '--base-url', provider.baseUrl, '--key-file', keyFile(KEY), '--idle-timeout', '1');
  await assert.rejects(joined(await openai(`${urls[0]}/v1/ai/hasty`, user.token).create({ ...ask('hang'), stream: true })), /timed out after 1 s/);
});

test('a quota stops one user, also through a function, and usage is recorded', async () => {
  await cli('policy', 'set', 'user.ai_tokens_per_day=250');
  const [spender, other] = [await signedIn(), await signedIn()];
  const generate = sdks.openai(spender);
  for (let n = 0; n < 3; n++) assert.equal(await generate(ask('poem'), n > 0), POEM);
  await assert.rejects(generate(ask('poem'), false), /user\.ai_tokens_per_day/);
  await assert.rejects(sdks['cloud.ai()'](spender)(ask('poem'), true), { message: /user\.ai_tokens_per_day/ });
  assert.equal(await sdks.openai(other)(ask('poem'), false), POEM);
  await retry(async () => {
    const totals = (await cli('ai', 'usage', '--users')).map((row) => [row.requests, row.prompt_tokens, row.completion_tokens].join());
    assert.ok(totals.includes('3,120,180') && totals.includes('1,40,60'), totals.join(' '));
  });
});

test('thinking counts against a quota', async () => {
  await cli('policy', 'set', 'user.ai_tokens_per_day=3000');
  const generate = sdks.openai(await signedIn());
  assert.equal(await generate(ask('think'), true), POEM);
  await retry(async () => assert.ok((await cli('ai', 'usage', '--users')).some((row) => row.completion_tokens === 3005)));
  await assert.rejects(generate(ask('think'), true), /user\.ai_tokens_per_day/);
});

test('an open request holds the quota only until it ends', async () => {
  await cli('policy', 'set', 'user.ai_tokens_per_day=250');
  const waiter = await signedIn();
  const stream = await openai(`${urls[0]}/v1/ai/cloudbase`, waiter.token).create({ ...ask('hang'), stream: true });
  await assert.rejects(sdks.openai(waiter)(ask('poem'), false), /open requests may use the rest/);
  stream.controller.abort();
  await until(() => sdks.openai(waiter)(ask('poem'), false));
});

test('deleting the environment ends its answers', async () => {
  const reading = sdks.openai(await signedIn())(ask('endless'), true);
  const ended = assert.rejects(reading, /its environment was deleted/);
  await until(() => provider.requests.at(-1).asked.messages[0].content === 'endless');
  await cli('env', 'delete', env, '--yes');
  await ended;
});
