'use strict';
// Functions as pages: any method, any client, at `/http/<environment>/<path>` of every node.

const test = require('node:test');
const assert = require('node:assert/strict');
const { ANEW, deploy, deployProject, dev, newFunction, nextNode } = require('./harness');
const { newUser } = require('./callers');

const ask = (path, { headers, ...options } = {}, node = nextNode()) =>
  fetch(`${node}/http/${dev.env}${path}`, { redirect: 'manual', ...options, headers: { ...ANEW, ...headers } });

test.before(() => deployProject('page'));

test('FN07: a page, with its status, headers and text', async () => {
  for (const node of dev.http) {
    const response = await ask('/page?name=%E4%BA%91&name2=', {}, node);
    assert.equal(response.status, 200);
    assert.equal(response.headers.get('content-type'), 'text/html; charset=utf-8');
    assert.equal(response.headers.get('set-cookie'), 'seen=1');
    assert.equal(await response.text(), '<h1>你好, 云</h1>');
  }
  const moved = await ask('/page/old');
  assert.deepEqual([moved.status, moved.headers.get('location')], [302, '/new']);
  assert.deepEqual(await (await ask('/page/plain')).json(), { plain: true });
});

test('FN07: bytes that are no text go both ways', async () => {
  const picture = await ask('/page/pixel.gif');
  assert.equal(picture.headers.get('content-type'), 'image/gif');
  const bytes = Buffer.from(await picture.arrayBuffer());
  assert.deepEqual([bytes.length, bytes.subarray(0, 6).toString()], [42, 'GIF89a']);
  const body = Buffer.from([0xff, 0xfe, 0, 1, 2, 0x80]);
  const sent = await ask('/page/upload', { method: 'POST', body, headers: { 'content-type': 'image/x-own' } });
  assert.deepEqual([sent.status, sent.headers.get('x-kind')], [201, 'image/x-own']);
  assert.deepEqual(await sent.json(), { length: 6, hex: 'fffe00010280' });
  const text = await ask('/page/upload', { method: 'POST', body: '云' });
  assert.deepEqual(await text.json(), { length: 3, hex: 'e4ba91' });
});

test('FN07: the function sees the request, and the user whose token comes with it', async () => {
  const name = newFunction();
  const source = 'exports.main = async (event) => ({ event, uid: process.env.TCB_UUID || null })';
  deploy({ [name]: { source, triggers: [{ type: 'http', path: `/${name}` }] } });
  const user = await newUser();
  const response = await ask(`/${name}/a/b?x=1&y=%26`, { method: 'PUT', body: '{"z":2}', headers: { 'x-own': 'yes', authorization: `Bearer ${user.token}` } });
  const { event, uid } = await response.json();
  assert.equal(uid, user.uid);
  assert.deepEqual([event.path, event.httpMethod, event.headers['x-own'], event.body, event.isBase64Encoded], [`/${name}/a/b`, 'PUT', 'yes', '{"z":2}', false]);
  assert.deepEqual(event.queryStringParameters, { x: '1', y: '&' });
  assert.equal((await (await ask(`/${name}`)).json()).uid, null);
});

test('FN07: what no function answers is not found, and a function that fails is an error of the server', async () => {
  const name = newFunction();
  deploy({ [name]: { source: 'exports.main = async () => { throw new Error("inside") }', triggers: [{ type: 'http', path: `/${name}` }] } });
  assert.equal((await ask(`/no-such-${name}`)).status, 404);
  // A path is one by its parts, not by its letters.
  assert.equal((await ask(`/${name}more`)).status, 404);
  const failed = await ask(`/${name}`);
  assert.equal(failed.status, 500);
  assert.equal((await failed.json()).code, 'FUNCTION_INVOCATION_FAILED');
});

test("a function's CORS headers are sent unchanged, and the node's only if it sets none", async () => {
  const name = newFunction();
  const source = 'exports.main = async (event) => ({ statusCode: 200, headers: event.queryStringParameters })';
  deploy({ [name]: { source, triggers: [{ type: 'http', path: `/${name}` }] } });
  const origin = 'https://other.example';
  const sent = async (own) => {
    const { headers } = await ask(`/${name}?${new URLSearchParams(own)}`, { headers: { origin } });
    return Object.fromEntries([...headers].filter(([header]) => header.startsWith('access-control-')));
  };
  const credentials = { 'access-control-allow-credentials': 'true' };
  for (const own of [
    { ...credentials, 'access-control-allow-origin': 'https://mine.example' },
    credentials,
    { 'access-control-allow-origin': '*', 'access-control-expose-headers': 'x-total' },
  ]) assert.deepEqual(await sent(own), own);
  assert.deepEqual(await sent({}), { 'access-control-allow-origin': origin, 'access-control-expose-headers': 'x-request-id,x-tcb-trace,x-yunbase-error,x-yunbase-refused,x-yunbase-overload,etag,retry-after' });
});
