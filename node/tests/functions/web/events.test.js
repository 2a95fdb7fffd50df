'use strict';
// Express and Koa apps that `serverless-http` wraps, as functions that handle events.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http2 = require('node:http2');
const { before, test } = require('node:test');
const { cli, createEnv, env, moduleOf, project, request, urls } = require('./harness');

const MINE = 'https://mine.example';

function expressApp(origin) {
  const app = require('express')();
  app.use(require('cors')({ origin, credentials: true }));
  app.use((req, res) => res.cookie('a', '1').cookie('b', '2').json({ query: req.query, headers: req.headers, ip: req.ip }));
  exports.main = require('serverless-http')(app);
}

function koaApp() {
  // Koa 4 calls `socket.off`, which the stand-in socket of serverless-http 4.0.0 lacks.
  const app = new (require('koa-3'))();
  app.use((ctx) => {
    ctx.cookies.set('a', '1');
    ctx.body = { ip: ctx.ip };
  });
  exports.main = require('serverless-http')(app);
}

const at = (name) => `${urls[0]}/http/${env}/${name}`;

before(async () => {
  await createEnv();
  const wrapped = (name, source) => ({ 'index.js': source, 'package.json': {}, 'config.json': { triggers: [{ type: 'http', path: `/${name}` }] } });
  await cli('deploy', project({ express: wrapped('express', moduleOf(expressApp, MINE)), koa: wrapped('koa', moduleOf(koaApp)) }));
});

test('every cookie of a response is sent', async () => {
  assert.deepEqual((await request(at('express'))).headers['set-cookie'], ['a=1; Path=/', 'b=2; Path=/']);
  assert.deepEqual((await request(at('koa'))).headers['set-cookie'], ['a=1; path=/; secure; httponly']);
});

test('cookies that HTTP/2 has split are joined with semicolons', async (t) => {
  const session = http2.connect(urls[0]);
  t.after(() => session.close());
  const stream = session.request({ ':path': `/http/${env}/express`, cookie: ['a=1', 'b=2'] });
  await once(stream, 'response');
  assert.equal(JSON.parse(Buffer.concat(await stream.toArray())).headers.cookie, 'a=1; b=2');
});

test('a repeated query parameter has all its values', async () => {
  assert.deepEqual((await request(at('express?id=1&id=2&t[]=a&t[]=%E8%8C%B6'))).json.query, { 'id': ['1', '2'], 't[]': ['a', '茶'] });
});

test('a function answers a preflight, unless it sends no CORS headers', async () => {
  const preflight = { method: 'OPTIONS', headers: { 'origin': MINE, 'access-control-request-method': 'POST' } };
  const own = (await request(at('express'), preflight)).headers;
  assert.deepEqual([own['access-control-allow-origin'], own['access-control-allow-credentials']], [MINE, 'true']);
  const nodes = (await request(at('koa'), preflight)).headers;
  assert.deepEqual([nodes['access-control-allow-origin'], nodes['access-control-allow-credentials']], [MINE, undefined]);
});

test('the address of the client is the true one, and a claimed identity is removed', async () => {
  // The test is on loopback, so the node takes it for a proxy that has appended the last address.
  const headers = { 'x-forwarded-for': '203.0.113.9, 198.51.100.7', 'x-real-ip': '203.0.113.9', 'x-wx-openid': 'forged', 'x_wx_openid': 'forged' };
  const { json, text } = await request(at('express'), { headers });
  assert.deepEqual([json.ip, json.headers['x-forwarded-for'], json.headers['x-real-ip']], Array(3).fill('198.51.100.7'));
  assert.doesNotMatch(text, /forged/);
  assert.equal((await request(at('koa'))).json.ip, '127.0.0.1');
});
