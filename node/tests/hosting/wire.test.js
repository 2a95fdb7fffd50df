'use strict';
// The bytes that a node sends, the encodings and timeouts of the JSON API, and searches of the function log.

const assert = require('node:assert/strict');
const { createHash } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const path = require('node:path');
const { buffer } = require('node:stream/consumers');
const { before, test } = require('node:test');
const { gunzipSync, gzipSync } = require('node:zlib');
const { scratch, write } = require('../lib/programs');
const { until } = require('../lib/wait');
const { Site } = require('../lib/operator');

const site = new Site(28740);
const { env } = site;
const key = `${site.secretId}.${site.secretKey}`;
const GZIP = { 'accept-encoding': 'gzip' };
const JSON_CALL = { 'content-type': 'application/json', authorization: `Bearer ${key}` };
const SCRIPT = Array.from({ length: 8000 }, (_, at) => `export const value${at} = ${at * at};\n`).join('');

const hash = (...seed) => createHash('sha256').update(seed.join()).digest();
const pick = (below, ...seed) => hash(...seed).readUInt32BE() % below;
const order = (at) => ({
  _id: hash('id', at).toString('hex').slice(0, 32),
  buyer: `o${hash('buyer', at).toString('base64url').slice(0, 27)}`,
  orderNo: `202605${pick(1e9, 'no', at)}`,
  status: ['paid', 'unpaid', 'shipped'][pick(3, 'status', at)],
  items: [0, 1, 2, 3].map((line) => ({
    sku: `sku-${pick(200, 'sku', at, line)}`,
    name: ['拿铁咖啡', '美式咖啡', '抹茶蛋糕', '芝士三明治', '鲜榨橙汁'][pick(5, 'name', at, line)],
    price: 100 * pick(50, 'price', at, line),
    count: 1 + pick(3, 'count', at, line),
  })),
  total: pick(30000, 'total', at),
  address: { name: '张三', phone: `138${pick(1e8, 'phone', at)}`, province: '广东省', city: '深圳市', detail: `南山区科技园路${pick(200, 'street', at)}号` },
  createdAt: 1_777_000_000_000 + pick(1e9, 'time', at),
});
const ORDERS = Array.from({ length: 20 }, (_, at) => order(at));

async function open(target, headers, body, method = body === undefined ? 'GET' : 'POST') {
  const [response] = await once(http.request(site.url + target, { method, headers, agent: false }).end(body), 'response');
  return response;
}

/** The response, with the bytes of its body as they were sent. */
async function send(...request) {
  const response = await open(...request);
  const sent = await buffer(response);
  const encoding = response.headers['content-encoding'];
  const text = (encoding === 'gzip' && sent.length ? gunzipSync(sent) : sent).toString();
  return { status: response.statusCode, headers: response.headers, encoding, sent, text };
}

const action = (members, headers = GZIP) =>
  send(`/web?env=${env}`, { 'content-type': 'application/json', ...headers }, JSON.stringify({ env, access_token: key, ...members }));
const rpc = (method, message, headers) => send(`/yunbase.v1.${method}`, { ...JSON_CALL, ...GZIP, ...headers }, Buffer.isBuffer(message) ? message : JSON.stringify(message));
const FIND = { env, find: { collection: 'orders' } };

/** The messages of a streaming call, and last its end. */
async function stream(method, message, headers, flags = 0) {
  const body = Buffer.from(Buffer.isBuffer(message) ? message : JSON.stringify(message));
  const head = Buffer.from([flags, 0, 0, 0, 0]);
  head.writeUInt32BE(body.length, 1);
  const { sent, encoding } = await rpc(method, Buffer.concat([head, body]), { 'content-type': 'application/connect+json', ...headers });
  assert.equal(encoding, undefined);
  const messages = [];
  for (let at = 0; at < sent.length; at += 5 + sent.readUInt32BE(at + 1)) messages.push(JSON.parse(sent.subarray(at + 5, at + 5 + sent.readUInt32BE(at + 1))));
  return messages;
}

before(async () => {
  await site.bootstrap();
  await site.cli('policy', 'set', 'invoke.page=true', 'invoke.server=true');
  await site.cli('db', 'collection', 'create', 'orders');
  await site.cli('db', 'insert', 'orders', JSON.stringify(ORDERS));
  write('site/index.html', '<p>你好</p>'.repeat(200));
  write('site/app.js', SCRIPT);
  write('site/old.js.gz', gzipSync(SCRIPT));
  write('site/picture.png', SCRIPT);
  await site.cli('site', 'deploy', path.join(scratch, 'site'), '--fallback', 'index.html');
  write('functions/server/scf_bootstrap', '#!/bin/bash\nnode index.js\n');
  await site.deploy({
    echo: { source: 'exports.main = async (event) => { console.log(event.log); await new Promise((end) => setTimeout(end, event.ms)); return event; }' },
    page: {
      source: `exports.main = async (event) => ({ statusCode: 200, headers: { 'content-type': 'text/html', ...event.queryStringParameters }, body: 'a'.repeat(5000) })`,
      triggers: [{ type: 'http', path: '/page' }],
    },
    server: {
      source: `require('http').createServer(({ url }, response) => {
        const text = JSON.stringify('a'.repeat(200000));
        if (url.endsWith('events')) response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: ' + text + '\\n\\n');
        else if (url.endsWith('own')) response.writeHead(200, { 'content-type': 'application/json', 'content-encoding': 'gzip' }).end(require('zlib').gzipSync(text, { level: 0 }));
        else response.writeHead(200, { 'content-type': 'application/json' }).end(text);
      }).listen(9000);`,
      triggers: [{ type: 'http', path: '/server' }],
    },
  });
});

test('a list of 20 orders takes at most 3.5 kB on every protocol', async (t) => {
  const query = JSON.stringify({ env, query: 'db.collection("orders").limit(20).get()' });
  const lists = {
    web: (headers) => action({ action: 'database.getDocument', collectionName: 'orders', limit: 20 }, headers),
    rest: (headers) => send(`/v1/database/instances/(default)/databases/(default)/collections/orders/documents?env=${env}&limit=20`, { ...JSON_CALL, ...headers }),
    tcb: (headers) => send(`/tcb/databasequery?access_token=${key}`, { 'content-type': 'application/json', ...headers }, query),
    json: (headers) => rpc('Data/Execute', FIND, headers),
    function: (headers) => send(`/v1/functions/echo?env=${env}`, { ...JSON_CALL, ...headers }, JSON.stringify({ orders: ORDERS })),
  };
  for (const [name, list] of Object.entries(lists)) {
    const [small, plain] = [await list(GZIP), await list({ 'accept-encoding': 'gzip;q=0, br' })];
    t.diagnostic(`${name}: ${plain.sent.length} bytes, ${small.sent.length} with gzip`);
    assert.deepEqual([small.encoding, plain.encoding], ['gzip', undefined], `${name}: ${plain.text}`);
    assert.ok(small.sent.length <= 3500, `${name}: ${small.sent.length}`);
    assert.equal(Number(small.headers['content-length']), small.sent.length);
    for (const { text, headers } of [small, plain]) {
      for (const { _id } of ORDERS) assert.ok(text.includes(_id), name);
      assert.match(headers.vary, /accept-encoding/);
    }
  }
});

test('small responses, credentials and stored files are sent as they are', async () => {
  assert.equal((await action({ action: 'database.calculateDocument', collectionName: 'orders' })).encoding, undefined);
  await site.cli('storage', 'cp', write('list.json', JSON.stringify(ORDERS)), ':list.json');
  const link = new URL((await site.cli('storage', 'url', ':list.json')).match(/http[^"\s]+/)[0]);
  for (const { status, sent, encoding, text } of [
    await send(link.pathname + link.search, GZIP),
    await action({ action: 'storage.getUploadMetadata', path: 'a'.repeat(400) }),
    await rpc('Auth/CreateTicketKey', { env }),
    await send(`/http/${env}/page?set-cookie=a`, GZIP),
  ]) {
    assert.deepEqual([status, sent.length > 1024, encoding], [200, true, undefined], text);
  }
});

test("a function's page is compressed once, unless it is a stream or its headers forbid that", async () => {
  const page = await send(`/http/${env}/page`, GZIP);
  assert.deepEqual([page.encoding, page.text], ['gzip', 'a'.repeat(5000)]);
  for (const own of ['cache-control=no-transform', 'etag="1"']) assert.equal((await send(`/http/${env}/page?${encodeURI(own)}`, GZIP)).encoding, undefined, own);
  const [chunked, own] = [await send(`/http/${env}/server`, GZIP), await send(`/http/${env}/server/own`, GZIP)];
  for (const { encoding, text } of [chunked, own]) assert.deepEqual([encoding, JSON.parse(text).length], ['gzip', 200_000]);
  assert.ok(chunked.sent.length < 5000 && own.sent.length > 200_000);
  const events = await open(`/http/${env}/server/events`, GZIP);
  const [first] = await once(events, 'data');
  events.destroy();
  assert.match(first.toString(), /^data: /);
});

test("a site's text is compressed, with tags, ranges and HEAD that agree", async () => {
  const get = (file, headers, method) => send(file, { host: `${env}.localhost`, ...headers }, undefined, method);
  const described = ({ status, encoding, headers }) => [status, encoding, headers.etag, headers['accept-ranges'], /accept-encoding/.test(headers.vary)];
  const [plain, small] = [await get('/app.js'), await get('/app.js', GZIP)];
  const [strong, weak] = [plain.headers.etag, `W/${plain.headers.etag}`];
  assert.deepEqual(described(plain), [200, undefined, strong, 'bytes', true]);
  assert.deepEqual(described(small), [200, 'gzip', weak, undefined, true]);
  assert.ok(small.text === SCRIPT && small.sent.length < SCRIPT.length / 3);
  const head = await get('/app.js', GZIP, 'HEAD');
  assert.deepEqual([...described(head), head.headers['content-length']], [...described(small), undefined]);
  assert.equal((await get('/app.js', {}, 'HEAD')).headers['content-length'], String(SCRIPT.length));
  assert.deepEqual(described(await get('/app.js', { ...GZIP, 'if-none-match': weak })), [304, undefined, weak, undefined, true]);
  const part = await get('/app.js', { ...GZIP, range: 'bytes=100-4099' });
  assert.deepEqual([...described(part), part.text], [206, undefined, strong, 'bytes', true, SCRIPT.slice(100, 4100)]);
  assert.equal((await get('/app.js', { ...GZIP, range: 'bytes=100-', 'if-range': weak })).text, SCRIPT);
  assert.equal((await get('/old.js.gz', GZIP)).text, SCRIPT);
  assert.equal((await get('/picture.png', GZIP)).encoding, undefined);
  const fallback = await get('/some/route', GZIP);
  assert.deepEqual([fallback.encoding, fallback.headers.vary.split(', ').sort()], ['gzip', ['accept', 'accept-encoding']]);
});

test('the JSON API inflates requests within a bound, and refuses other encodings', async () => {
  const post = async (body, encoding = 'gzip') => {
    const { status, text } = await rpc('Data/Execute', body, { 'content-encoding': encoding });
    return { status, ...JSON.parse(text) };
  };
  const find = gzipSync(JSON.stringify(FIND));
  assert.equal((await post(find)).found.documents.length, 20);
  const refused = await post(find, 'br');
  assert.deepEqual([refused.status, refused.code], [501, 'unimplemented']);
  assert.match(refused.message, /gzip and identity/);
  assert.match((await post(find.subarray(0, -4))).message, /not valid gzip/);
  assert.equal((await post(gzipSync(Buffer.alloc(32 << 20, ' ')))).reason, 'EXCEED_REQUEST_SIZE_LIMIT');

  const logs = gzipSync(JSON.stringify({ env, name: 'none' }));
  assert.deepEqual(await stream('Functions/Logs', logs, { 'connect-content-encoding': 'gzip' }, 1), [{}]);
  assert.equal((await stream('Functions/Logs', logs, { 'connect-content-encoding': 'br' }, 1))[0].error.code, 'unimplemented');
  assert.equal((await stream('Functions/Logs', logs, {}, 1))[0].error.code, 'invalid_argument');
});

test('Connect-Timeout-Ms ends calls and streams', async () => {
  const within = (ms) => ({ 'connect-timeout-ms': ms });
  const late = await rpc('Functions/Invoke', { env, name: 'echo', event: { ms: 30_000 } }, within('200'));
  assert.deepEqual([late.status, JSON.parse(late.text).code], [504, 'deadline_exceeded']);
  assert.equal((await stream('Functions/Logs', { env, follow: true }, within('500'))).at(-1).error.code, 'deadline_exceeded');
  assert.equal((await rpc('Data/Execute', FIND, within('9999999999'))).status, 200);
  for (const wrong of ['1s', '-1', '+1', '', '12345678901']) assert.equal((await rpc('Data/Execute', FIND, within(wrong))).status, 400, wrong);
});

test('fn logs searches a period', async () => {
  const found = (...flags) => site.rows('fn', 'logs', 'echo', '--grep', 'mark-', '-o', 'jsonl', ...flags);
  const marks = async (...flags) => (await found(...flags)).map(({ lines }) => lines[0].text);
  const log = async (text) => {
    await send(`/v1/functions/echo?env=${env}`, JSON_CALL, JSON.stringify({ log: text }));
    await until(async () => (await marks()).includes(text));
  };
  await log('mark-1');
  const between = new Date().toISOString();
  await log('mark-2');
  assert.deepEqual([await marks('--until', between), await marks('--since', between), await marks('--until', '1h')], [['mark-1'], ['mark-2'], []]);
  assert.deepEqual(await marks('--request-id', (await found())[0].request_id), ['mark-1']);
  await site.refuses(['fn', 'logs', '--since', '1h', '--until', '2h'], 2, /ends before it begins/);
  await site.refuses(['fn', 'logs', '--until', 'yesterday'], 2, /a time with its zone/);
});
