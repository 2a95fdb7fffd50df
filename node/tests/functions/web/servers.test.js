'use strict';
// What the cluster does around HTTP functions and services: identity, rules, failures, timeouts and unknown routes.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { js3 } = require('../../clients/js/apps');
const { retry } = require('../../lib/wait');
const harness = require('./harness');

const { cli, createCollection, createEnv, env, fails, listen, moduleOf, packages, project, request, same, secretId, secretKey, server, signedIn, urls, write } = harness;
const CLAIMS = ['x-wx-openid', 'X_WX_OPENID', 'x-wx-appid', 'x-wx-unionid', 'x-wx-source', 'x-wx-env', 'x-wx-from-openid', 'x-cloudbase-context', 'x-original-forwarded-for', 'x-authmethod', 'x-tcb-integration-id'];
const FORGED = Object.fromEntries(CLAIMS.map((name) => [name, 'forged']));

/** The same server is the function and the service. */
async function handle(req, res) {
  const route = req.url.split('?')[0].split('/').at(-1);
  if (route === 'silent') return undefined;
  if (route === 'stalls') return res.write('begun');
  if (route === 'exit') return process.exit(3);
  if (route === 'redirect') {
    const location = new URLSearchParams(req.url.split('?')[1]).get('to').replace('HOST', req.headers.host).replace('PORT', req.socket.localPort);
    return res.writeHead(307, { location }).end();
  }
  if (route === 'flood') {
    const piece = Buffer.alloc(1 << 16);
    const send = () => res.write(piece, (error) => error || setImmediate(send, (globalThis.flooded += piece.length)));
    globalThis.flooded = 0;
    return send();
  }
  const body = Buffer.concat(await req.toArray()).toString();
  res.setHeader('content-type', 'application/json');
  if (route === 'count') {
    const cloud = require('wx-server-sdk');
    cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
    return res.end(JSON.stringify((await cloud.database().collection(body).count()).total));
  }
  if (route === 'ticket') return res.end(JSON.stringify(require('@cloudbase/node-sdk').init(JSON.parse(body)).auth().createTicket('admin-1')));
  if (process.env.TCB_ENV) console.log(`\x1b[32mserved\x1b[39m \x1b[38;5;3m${req.url}\x1b[0m`);
  return res.end(JSON.stringify({ url: req.url, method: req.method, headers: req.headers, body, flooded: globalThis.flooded }));
}

function vendorCall() {
  exports.main = async () => {
    const authorization = `TC3-HMAC-SHA256 Credential=${process.env.TENCENTCLOUD_SECRETID}/2026-01-01/scf/tc3_request`;
    // Should the guard fail, the request still goes nowhere.
    const createConnection = () => new (require('node:stream').PassThrough)();
    try {
      require('node:http').request({ host: 'scf.tencentcloudapi.com', headers: { authorization }, createConnection }).on('error', () => {}).destroy();
      return 'sent';
    } catch (error) {
      return error.message;
    }
  };
}

const source = `require('node:http').createServer(${handle}).listen(9000);`;
let service, user;

before(async () => {
  await createEnv();
  service = await listen(handle);
  const triggers = [{ type: 'http', path: '/open/*' }, { type: 'http', path: '/closed/*', auth: true }, { type: 'http', path: '/admin' }, { type: 'http', path: '/web' }];
  await cli('deploy', project({
    echo: server(source, { triggers }),
    hasty: server(source, { timeout: 1 }),
    plain: { 'index.js': moduleOf(vendorCall) },
  }));
  await cli('service', 'set', 'orders', '--url', `${service.url}/base`);
  await cli('service', 'set', 'slow', '--url', service.url, '--idle-timeout', '1');
  user = await signedIn();
});

const bearer = () => ({ authorization: `Bearer ${user.token}` });
const host = `${env}.localhost`;
const hasty = (route) => [`/v1/functions/hasty/${route}?webfn=true`, `/v1/cloudrun/slow/${route}`].map((target) => urls[0] + target);

test('forged identity headers reach neither a function nor a service', async () => {
  const open = await request(`${urls[0]}/http/${env}/open/a`, { headers: FORGED });
  assert.doesNotMatch(open.text, /forged/);
  assert.deepEqual([open.json.url, open.json.headers['x-wx-openid'], open.json.headers['x-cloudbase-context']], ['/a', undefined, undefined]);
  const header = { ...FORGED, Authorization: 'Bearer of-the-app' };
  for (const call of [user.cloud.callHTTPFunction({ name: 'echo', header }), user.cloud.callContainer({ service: 'orders', path: '/', header })]) {
    const { headers } = (await call).data;
    assert.doesNotMatch(JSON.stringify(headers), new RegExp(`forged|${user.token}`));
    assert.match(headers['x-wx-openid'], /^dev-/);
    assert.deepEqual([headers['x-wx-env'], headers['x-wx-source'], headers.authorization], [env, 'wx_client', 'Bearer of-the-app']);
    assert.equal(JSON.parse(atob(headers['x-cloudbase-context'])).envId, env);
  }
});

test('a path with auth needs credentials, and a secret key does not reach the function', async () => {
  const url = `${urls[1]}/http/${env}/closed/a`;
  assert.equal((await request(url, { headers: FORGED })).status, 401);
  assert.match((await request(url, { headers: bearer() })).json.headers['x-wx-openid'], /^dev-/);
  const { status, text } = await request(url, { headers: { authorization: `Bearer ${secretId}.${secretKey}` } });
  assert.equal(status, 200);
  assert.ok(!text.includes(secretKey));
  assert.equal((await request(urls[1], { path: `/http/${env}/open/../closed/a` })).json.code, 'INVALID_PARAM');
});

test('a server that decodes Authorization finds no other user there, and an app keeps its own tokens', async () => {
  const claimsOf = (token) => JSON.parse(Buffer.from(token.split('.')[1], 'base64'));
  const unsigned = (claims) => `Bearer e30.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.x`;
  const other = await signedIn();
  const [own, victim] = [claimsOf(user.token), claimsOf(other.token)];
  assert.notEqual(own.sub, victim.sub);
  const forged = [{ sub: victim.sub }, { sub: [victim.sub] }, { sub: own.sub, openid: victim.openid }, { uid: ` ${victim.sub}` }, { sub: own.sub, provider_sub: victim.openid }, { sub: 'nobody', provider_sub: 'o-unknown' }];
  const ofApp = [{ sub: 'customer-77', role: 'staff' }, { sub: 77 }, { sub: own.sub, openid: own.openid }, { openid: 'o-unknown' }];
  for (const route of ['/v1/functions/echo/a?webfn=true', '/v1/cloudrun/orders/a', `/http/${env}/closed/a`]) {
    const seen = async (headers) => (await request(urls[0] + route, { headers })).json.headers.authorization;
    const beside = (authorization) => seen({ authorization, 'x-yunbase-authorization': `Bearer ${user.token}` });
    assert.equal(await seen(bearer()), route.includes('cloudrun') ? undefined : `Bearer ${user.token}`, route);
    for (const value of [...forged.map(unsigned), `Bearer ${other.token}`]) assert.equal(await beside(value), undefined, `${route} ${value}`);
    assert.equal(await seen({ authorization: [`Bearer ${user.token}`, unsigned(forged[0])] }), undefined, route);
    for (const value of ofApp.map(unsigned)) assert.equal(await beside(value), value, route);
  }
});

test('FN08 js-sdk and the Mini Program client call a service and open its WebSocket', async () => {
  const app = await js3({ env, accessKey: user.token });
  const answer = await app.callContainer({ name: 'orders', path: '/pay', data: { n: 1 } });
  const { url, method, body } = answer.result ?? answer;
  assert.deepEqual([url, method, body], ['/base/pay', 'POST', '{"n":1}']);

  new (packages('ws').WebSocketServer)({ server: service.server }).on('connection', (socket, { url: seen, headers }) =>
    socket.send(`${seen} ${headers['x-wx-openid']}`));
  const { socketTask } = await user.cloud.connectContainer({ service: 'orders', path: '/live' });
  assert.match((await new Promise((resolve) => socketTask.onMessage(resolve))).data, /^\/base\/live dev-/);
  socketTask.close({});
});

test('an HTTP function uses the database, answers callFunction and has logs without colours', async () => {
  const name = await createCollection();
  await user.db.collection(name).add({ data: { n: 1 } });
  assert.equal((await user.cloud.callHTTPFunction({ name: 'echo', path: '/count', method: 'POST', data: name })).data, 1);
  const { result } = await user.cloud.callFunction({ name: 'echo', data: { n: 2 } });
  same([result.method, result.url, JSON.parse(result.body).n], ['POST', '/', 2]);
  await retry(async () => assert.match(JSON.stringify(await cli('fn', 'logs', 'echo')), /served \/a/));
});

test('a redirect gets the prefix of its route', async () => {
  const located = async (start) => (await request(`${urls[0]}${start}/redirect?to=/m/index.html`, { headers: bearer() })).headers.location;
  assert.equal(await located(`/http/${env}/open`), `/http/${env}/open/m/index.html`);
  assert.equal(await located('/v1/cloudrun/echo'), '/v1/cloudrun/echo/m/index.html');
});

test('a caller that follows a redirect reaches the same server', async () => {
  for (const [start, base] of [['/v1/functions/echo/redirect?webfn=true&', ''], ['/v1/cloudrun/echo/redirect?', ''], ['/v1/cloudrun/orders/redirect?', '/base'], [`/http/${env}/open/redirect?`, '']]) {
    for (const origin of ['', 'http://HOST', 'http://0.0.0.0:PORT', 'http://127.0.0.1:PORT']) {
      const url = `${urls[0]}${start}${new URLSearchParams({ to: `${origin}${base}/items/?page=2` })}`;
      const next = new URL((await request(url, { headers: bearer() })).headers.location, url);
      assert.equal(next.origin, urls[0], url);
      assert.equal((await request(next.href, { headers: bearer() })).json.url, `${base}/items/?page=2`, url);
    }
  }
});

test('a redirect may lead to the site or to another route', async () => {
  const located = async (to) => (await request(`${urls[0]}/open/redirect?to=${to}`, { headers: { host } })).headers.location;
  assert.equal(await located('/'), '/open/');
  await cli('site', 'deploy', write({ 'index.html': 'home', 'redirect/index.html': 'other' }));
  await retry(async () => assert.equal(await located('/'), '/'));
  assert.deepEqual(await Promise.all(['/closed/a', '/login', '/redirect/', 'http://0.0.0.0:9000/'].map(located)),
    ['/closed/a', '/open/login', '/open/redirect/', `http://${host}/open/`]);
});

test('on the host of a site, the path of an event function gets what the site has no page for', async () => {
  const triggers = [{ type: 'http', path: '/desk' }, { type: 'http', path: '/staff', auth: true }, { type: 'http', path: '/*' }];
  const code = 'exports.main = async (event) => [event.httpMethod, event.path].join();';
  await cli('deploy', project({ desk: { 'index.js': code, 'config.json': { triggers } } }));
  await cli('site', 'deploy', write({ 'index.html': 'home', 'desk/help.html': 'help' }), '--fallback', 'index.html');
  const send = (path, method = 'GET', accept = '*/*') => request(urls[0] + path, { method, headers: { host, accept } });
  await retry(async () => assert.equal((await send('/desk/help.html')).text, 'help'));
  await retry(async () => assert.equal((await send('/desk/loans', 'POST')).text, 'POST,/desk/loans'));
  assert.equal((await send('/desk/loans.json')).text, 'GET,/desk/loans.json');
  for (const accept of ['*/*', 'application/json, text/plain, */*', 'image/*']) {
    const { text, headers } = await send('/desk/loans', 'GET', accept);
    assert.equal(text, 'GET,/desk/loans');
    assert.ok(headers.vary.split(', ').includes('accept'), headers.vary);
  }
  assert.equal((await send('/desk/loans', 'GET', 'text/html,*/*;q=0.8')).text, 'home');
  assert.equal((await send('/orders/7')).text, 'home');
  assert.equal((await send('/staff')).status, 401);
  assert.equal((await send('/staff', 'POST')).status, 401);
  assert.equal((await send('/missing.png')).status, 404);
});

test('the routes /admin and /web get what is no SDK call', async () => {
  const send = async (path, body, headers, method = 'POST') => (await request(urls[0] + path, { method, body, headers: { host, ...headers } })).json;
  const form = `--b\r\nContent-Disposition: form-data; name="action"\r\n\r\n${'x'.repeat(1 << 20)}\r\n--b--\r\n`;
  for (const path of ['/admin', '/web']) {
    for (const body of ['', 'name=tea', '["$K1"]', '{"action": "save"}']) assert.equal((await send(path, body)).body, body);
    assert.ok((await send(path, form, { 'content-type': 'multipart/form-data; boundary=b' })).body === form);
    assert.equal((await send(path, '{}', {}, 'PUT')).method, 'PUT');
    assert.ok((await send(path, '{"action": "other.report"}', { 'x-sdk-version': '@cloudbase/js-sdk/2.25.6' })).code);
  }
  const call = { action: 'database.countDocument', collectionName: await createCollection() };
  for (const padding of ['', 'x'.repeat(200_000)]) {
    assert.equal((await send('/web', JSON.stringify({ padding, ...call, access_token: user.token }))).data.total, 0);
    assert.equal((await send('/admin', JSON.stringify({ padding, ...call }), { authorization: `Bearer ${secretId}.${secretKey}` })).data.total, 0);
  }
});

test('a route and createTicket take an alias of their environment', async () => {
  await cli('env', 'alias', 'add', `${env}-old`);
  await retry(async () => assert.equal((await request(`${urls[0]}/http/${env}-old/open/a`)).json.headers['x-wx-env'], env));
  const [credentials] = await cli('auth', 'ticket-key', 'create');
  const post = async (route, body) => (await fetch(urls[0] + route, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })).json();
  const ticket = await post(`/http/${env}/open/ticket`, { env: `${env}-old`, credentials });
  assert.ok((await post(`/auth/v1/signin/custom?client_id=${env}-old`, { ticket })).access_token);
});

test('invoke rules apply to HTTP functions and services', async (t) => {
  await cli('policy', 'set', 'invoke.echo=false', 'invoke.orders=false');
  t.after(() => cli('policy', 'set', 'invoke.echo=true', 'invoke.orders=true'));
  for (const target of ['functions/echo?webfn=true', 'cloudrun/orders']) {
    await retry(async () => assert.equal((await request(`${urls[0]}/v1/${target}`, { headers: bearer() })).status, 403));
  }
});

test('a silent server gets a timeout, before or during its response', async () => {
  for (const url of hasty('silent')) {
    const { status, json } = await request(url, { headers: bearer() });
    assert.deepEqual([status, json.code], [504, 'UPSTREAM_TIMEOUT']);
  }
  for (const url of hasty('stalls')) await assert.rejects(request(url, { headers: bearer() }), { code: 'ECONNRESET' });
});

test('a caller that does not read holds the server back', async () => {
  for (const url of hasty('flood')) {
    const [response] = await once(http.get(url, { headers: bearer(), agent: false }), 'response');
    response.on('error', () => {});
    await sleep(2000);
    const { flooded } = (await request(url.replace('flood', 'state'), { headers: bearer() })).json;
    assert.ok(flooded > 0 && flooded < 64 << 20, `the server has sent ${flooded} bytes`);
    response.destroy();
  }
});

test('a server that exits fails its request, and the next request starts another', async () => {
  await fails(user.cloud.callHTTPFunction({ name: 'hasty', path: '/exit' }), -501001, /function `hasty` did not respond/);
  await retry(async () => assert.equal((await user.cloud.callHTTPFunction({ name: 'hasty' })).statusCode, 200));
});

test('a server that cannot start fails its deploy with its output', async () => {
  await assert.rejects(cli('deploy', project({ broken: server("throw new Error('no database URL')") })), /instead of listening[^]*no database URL/);
});

test('a missing or unreachable server is named', async () => {
  const gone = await listen(handle);
  gone.server.close();
  await cli('service', 'set', 'gone', '--url', gone.url);
  await fails(user.cloud.callContainer({ service: 'gone', path: '/' }), -501001, /service `gone` cannot be reached/);
  await cli('service', 'remove', 'gone');
  await fails(user.cloud.callContainer({ service: 'gone', path: '/' }), -501001, /no service or HTTP function `gone`/);
  await assert.rejects(user.cloud.callHTTPFunction({ name: 'plain' }), { errMsg: /`plain` is not an HTTP function/ });
});

test('an unknown route fails by name', async () => {
  for (const [route, why] of [['/v1/model/prod/a/list', /data models/], ['/v1/rdb/rest/a', /MySQL/], ['/v1/aibot/bots', /agents/], ['/v9', /no such route/]]) {
    const { status, json } = await request(urls[0] + route, { method: 'POST', headers: bearer() });
    assert.deepEqual([status, json.code], [404, 'PATH_NOT_FOUND']);
    assert.ok(json.message.includes(route));
    assert.match(json.message, why);
  }
  const app = await js3({ env, accessKey: user.token });
  // On Node.js, js-sdk returns an error as the result.
  assert.match((await app.callContainer({ name: 'absent', path: '/' })).message, /no service or HTTP function `absent`/);
});

test("a function's key is not sent to the vendor", async () => {
  assert.match((await user.cloud.callFunction({ name: 'plain' })).result, /scf\.tencentcloudapi\.com was not sent/);
});
