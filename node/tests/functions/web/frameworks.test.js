'use strict';
// Unmodified Express, Koa, ws, socket.io and Flask apps as HTTP functions, in Chromium and through the Mini Program client.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { open } = require('../../clients/browser/chromium');
const { retry } = require('../../lib/wait');
const { cli, createEnv, env, launch, moduleOf, packages, project, request, same, server, urls } = require('./harness');

function expressApp(version) {
  const express = require('express');
  const app = express();
  const streams = new Set();
  app.use(require('express-session')({ secret: 'test', resave: false, saveUninitialized: false }));
  app.get('/', (req, res) => res.send(`<meta charset="utf-8"><p>${req.session.name ?? 'nobody'}</p>
    <form method="post" action="/login"><input name="name"><button id="login">login</button></form>
    <form method="post" action="/upload" enctype="multipart/form-data"><input type="file" name="file"><button id="upload">upload</button></form>`));
  app.post('/login', express.urlencoded(), express.json(), (req, res) => {
    req.session.name = req.body.name;
    res.redirect('/');
  });
  app.post('/upload', require('multer')().single('file'), (req, res) =>
    res.send(`<p>${require('node:crypto').createHash('md5').update(req.file.buffer).digest('hex')}</p>`));
  app.post('/bytes', express.raw({ type: () => true }), (req, res) => res.send(req.body.reverse()));
  app.get('/version', (req, res) => res.json({ version, query: req.query, openid: req.get('x-wx-openid') }));
  app.get('/events', (req, res) => {
    res.type('text/event-stream').write(`data: 版本${version}\n\n`);
    streams.add(res);
  });
  const sockets = new (require('ws').WebSocketServer)({ server: app.listen(9000), path: '/socket' });
  sockets.on('connection', (socket, req) => socket.on('message', (text) => {
    if (String(text) === 'finish') for (const res of streams) res.end(`data: 结束${version}\n\n`);
    socket.send(`${version} ${text} ${req.headers['x-wx-openid'] ? 'user' : 'visitor'}`);
  }));
}

function koaApp() {
  const app = new (require('koa'))({ keys: ['test'] });
  app.use(require('koa-session').createSession(app));
  app.use((ctx) => {
    if (ctx.path === '/count') ctx.body = { views: (ctx.session.views = (ctx.session.views ?? 0) + 1) };
  });
  app.listen(process.env.PORT, '0.0.0.0');
}

function chatApp() {
  const id = require('node:crypto').randomUUID();
  const io = new (require('socket.io').Server)(9000, { serveClient: false });
  io.on('connection', (socket) => socket.on('process', (answer) => answer(id)));
}

const FLASK = `
from flask import Flask, Response, request, session
app = Flask(__name__)
app.secret_key = 'test'

@app.route('/flask/count')
def count():
    session['views'] = session.get('views', 0) + 1
    return {'views': session['views'], 'openid': request.headers.get('X-WX-OPENID'), 'version': VERSION}

@app.route('/flask/items/')
def items():
    return []

@app.route('/flask/stream')
def stream():
    return Response((word for word in ['你', '好']), mimetype='text/plain')

app.run(host='0.0.0.0', port=9000)
`;

async function deploy(version) {
  const folder = project({
    shop: { ...server(moduleOf(expressApp, version)), 'package.json': {} },
    koa: { ...server(`${moduleOf(koaApp)} // ${version}`), 'package.json': {} },
    flask: {
      'scf_bootstrap': '#!/bin/bash\r\nexport PYTHONPATH=./third_party\r\n/var/lang/python310/bin/python3.10 app.py\r\n',
      'app.py': FLASK.replace('VERSION', version),
    },
  }, {
    functions: [{ name: 'shop', type: 'HTTP', protocolType: 'WS' }, { name: 'koa', type: 'HTTP' }, { name: 'flask', type: 'HTTP', runtime: 'Python3.10' }],
    gateway: {
      routes: [
        { path: '/', target: 'function:shop' },
        { path: '/koa', target: 'function:koa' },
        { path: '/flask', target: 'function:flask', enablePathTransmission: true },
      ],
    },
  });
  fs.cpSync(process.env.YUNBASE_FLASK_DIR, path.join(folder, 'functions/flask/third_party'), { recursive: true });
  await cli('deploy', folder);
}

const origin = urls[0].replace('127.0.0.1', `${env}.localhost`);
const phone = () => launch({ install: { url: urls[0] } }).cloud;
let chromium;

before(async () => {
  await createEnv();
  [chromium] = await Promise.all([open([3]), deploy(1)]);
});
after(() => chromium.close());

async function visit(route) {
  const page = await chromium.visit(3);
  await page.goto(origin + route);
  return page;
}

test('Express keeps a session and receives an upload in Chromium', async () => {
  const page = await visit('/');
  await page.fill('[name=name]', '小明');
  await page.click('#login');
  await page.getByText('小明').waitFor();
  const buffer = require('node:crypto').randomBytes(12 << 20);
  await page.setInputFiles('[name=file]', { name: 'a.bin', mimeType: 'application/octet-stream', buffer });
  await page.click('#upload');
  await page.getByText(require('node:crypto').createHash('md5').update(buffer).digest('hex')).waitFor();
  assert.equal(await (await visit('/')).textContent('p'), 'nobody');
});

test('Koa and Flask keep their sessions in Chromium', async () => {
  const page = await visit('/');
  for (const route of ['/koa/count', '/flask/count']) {
    const views = () => page.evaluate(async (url) => (await (await fetch(url)).json()).views, route);
    assert.deepEqual([await views(), await views()], [1, 2], route);
  }
});

test('FN08 the Mini Program client reaches Express, Koa and Flask as its user', async () => {
  const cloud = phone();
  const { data, statusCode } = await cloud.callHTTPFunction({ name: 'shop', path: '/version?a=1&a=2', method: 'get', data: { b: '茶' } });
  assert.match(data.openid, /^dev-/);
  same({ statusCode, data }, { statusCode: 200, data: { version: 1, query: { a: ['1', '2'], b: '茶' }, openid: data.openid } });

  const login = await cloud.callHTTPFunction({ name: 'shop', path: '/login', method: 'POST', data: { name: '小红' } });
  const home = await cloud.callHTTPFunction({ name: 'shop', header: { cookie: login.cookies[0].split(';')[0] } });
  assert.match(home.data, /<p>小红<\/p>/);
  const bytes = await cloud.callHTTPFunction({ name: 'shop', path: '/bytes', method: 'POST', data: Uint8Array.of(0, 255, 7).buffer, responseType: 'arraybuffer' });
  assert.deepEqual([...new Uint8Array(bytes.data)], [7, 255, 0]);

  same((await cloud.callContainer({ path: '/count', header: { 'X-WX-SERVICE': 'koa' } })).data, { views: 1 });
  assert.equal((await cloud.callHTTPFunction({ name: 'koa', path: '/absent' })).statusCode, 404);
  same((await cloud.callHTTPFunction({ name: 'flask', path: '/flask/count' })).data, { views: 1, openid: data.openid, version: 1 });
  const pieces = [];
  await cloud.callHTTPFunction({ name: 'flask', path: '/flask/stream', enableChunked: true, onChunkedReceived: (piece) => pieces.push(Buffer.from(piece.data)) });
  assert.equal(Buffer.concat(pieces).toString(), '你好');
});

test("Flask's redirect to a final slash stays in the function", async () => {
  const { statusCode, header } = await phone().callHTTPFunction({ name: 'flask', path: '/flask/items?page=2' });
  assert.deepEqual([statusCode, header.location], [308, `${urls[0]}/v1/functions/flask/flask/items/?page=2&webfn=true`]);
});

test('socket.io clients with the websocket transport connect to several processes', async (t) => {
  const config = { concurrency: 3, triggers: [{ type: 'http', path: '/socket.io' }] };
  await cli('deploy', project({ chat: { ...server(moduleOf(chatApp), config), 'package.json': {} } }));
  const options = { transports: ['websocket'], path: `/http/${env}/socket.io`, forceNew: true, reconnection: false, timeout: 60_000 };
  const sockets = Array.from({ length: 6 }, () => packages('socket.io-client').io(urls[0], options));
  t.after(() => sockets.forEach((socket) => socket.close()));
  const processes = await Promise.all(sockets.map((socket) => socket.timeout(60_000).emitWithAck('process')));
  assert.ok(new Set(processes).size > 1);
});

test('every node serves the routes below /http', async () => {
  assert.match((await request(`${urls[0]}/http/${env}/`)).text, /<p>nobody/);
  for (const url of urls) assert.equal((await request(`${url}/http/${env}/version`)).json.version, 1);
});

test('a deploy sends new requests to the new version, and lets open streams and sockets finish', async () => {
  const page = await visit('/');
  await page.evaluate(() => new Promise((resolve) => {
    const heard = (globalThis.heard = []);
    const events = new globalThis.EventSource('/events');
    events.onmessage = ({ data }) => heard.push(data);
    events.onerror = () => events.close();
    globalThis.socket = new WebSocket(`ws://${globalThis.location.host}/socket`);
    globalThis.socket.onmessage = ({ data }) => heard.push(data);
    globalThis.socket.onopen = resolve;
  }));
  const heard = () => page.evaluate(() => globalThis.heard.toSorted());
  await retry(async () => assert.deepEqual(await heard(), ['版本1']));
  const cloud = phone();
  const { socketTask } = await cloud.connectContainer({ service: 'shop', path: '/socket' });
  const received = [];
  socketTask.onMessage(({ data }) => received.push(data));
  await new Promise((resolve) => socketTask.onOpen(resolve));

  let isDeployed = false;
  const statuses = new Set();
  const polling = (async () => {
    while (!isDeployed) for (const route of ['version', 'koa/count', 'flask/count']) statuses.add((await request(`${urls[0]}/http/${env}/${route}`)).status);
  })();
  await deploy(2).finally(() => (isDeployed = true));
  await polling;
  assert.deepEqual([...statuses], [200]);
  assert.equal((await cloud.callHTTPFunction({ name: 'shop', path: '/version' })).data.version, 2);
  assert.equal(await page.evaluate(async () => (await (await fetch('/flask/count')).json()).version), 2);

  socketTask.send({ data: '还在' });
  await retry(() => assert.deepEqual(received, ['1 还在 user']));
  await page.evaluate(() => globalThis.socket.send('finish'));
  await retry(async () => assert.deepEqual(await heard(), ['1 finish visitor', '版本1', '结束1']));
});
