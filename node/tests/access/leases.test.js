'use strict';
// Open work ends with its credential, its rule, its target and its environment, and outlasts a lost quorum.

const assert = require('node:assert/strict');
const { createHash, createHmac, randomBytes } = require('node:crypto');
const { on, once } = require('node:events');
const http = require('node:http');
const http2 = require('node:http2');
const path = require('node:path');
const { before, describe, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { field } = require('./client');
const { cleanups } = require('../clients/mini-program/client-phone');
const { Site } = require('../lib/operator');
const { scratch, write } = require('../lib/programs');
const { viewPath } = require('../lib/views');

const site = new Site(21700);
const { env, secretId, secretKey } = site;
process.env.YUNBASE_DEV_JSON = write('dev.json', JSON.stringify({ env, secretId, secretKey, http: [site.url] }));
const { js2, js3 } = require('../clients/js/apps');
const { Door, Watch } = require('../clients/js/watching');
const { retry } = require('../lib/wait');

/** Longer than the interval between two checks of a lease. */
const CHECKED_MS = 4000;
/** For this long, the rule that has admitted a response is not checked again. */
const UNCHECKED_MS = 60_000;
const ROOT = `${secretId}.${secretKey}`;
let names = 0;
const newName = () => `name${++names}`;

/** A server of endless responses, and of slow ones. It is also the source of an HTTP function, so it uses nothing of this file. */
function endless(port) {
  const repeat = (to, text) => {
    const timer = setInterval(() => to.write(text), 100);
    to.on('close', () => clearInterval(timer)).on('error', () => {});
  };
  return require('node:http').createServer(({ url }, response) => {
    if (url === '/cached') response.writeHead(200, { 'cache-control': 'public, max-age=60' }).end();
    else if (url.startsWith('/slow-plain')) setTimeout(() => response.end('whole answer'), 8000);
    else if (url.startsWith('/slow-stream')) response.write('whole ', () => setTimeout(() => response.end('answer'), 8000));
    else if (url !== '/silent') repeat(response.writeHead(200, { 'content-type': 'text/event-stream' }), 'data: {"choices":[{"index":0,"delta":{"content":"a"}}]}\n\n');
  }).on('upgrade', (_, socket) => {
    socket.on('end', () => socket.destroy()).write('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n');
    repeat(socket, Buffer.from([0x81, 1, 0x61]));
  }).listen(port, '127.0.0.1');
}

async function post(route, body, token) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  return (await fetch(site.url + route, { method: 'POST', headers, body: JSON.stringify(body) })).json();
}

async function createUser() {
  const username = newName();
  const [{ password }] = await site.rows('user', 'create', username);
  const answer = await post(`/auth/v1/signin?client_id=${env}`, { username, password });
  assert.ok(answer.access_token, JSON.stringify(answer));
  return { username, token: answer.access_token, uid: answer.sub };
}

async function createKey() {
  const [key] = await site.rows('key', 'create', '--env', env);
  return { id: key.secret_id, token: `${key.secret_id}.${key.secret_key}` };
}

// Each kind of grant is opened with a token, and returns a function that says whether it still works.

/** @param {string} route */
async function stream(route, token, { headers, body } = {}) {
  const request = http.request(site.url + route, { method: body ? 'POST' : 'GET', agent: false, headers: { authorization: `Bearer ${token}`, ...headers } });
  const [response, socket] = await Promise.race([once(request.end(body), 'response'), once(request, 'upgrade')]);
  if (response.statusCode > 200) assert.fail(`${route}: ${Buffer.concat(await response.toArray())}`);
  const source = (socket ?? response).on('error', () => {}).resume();
  cleanups.push(() => source.destroy());
  return () => !source.destroyed && !source.readableEnded;
}

const UPGRADE = { headers: { connection: 'upgrade', upgrade: 'websocket' } };
const CHAT = { body: JSON.stringify({ model: 'm', stream: true, messages: [{ role: 'user', content: 'hi' }] }) };

/** Returns a function that gives the status of a request. After the first upload, the file's existence is the only objection. */
async function uploadUrl(token, inEnv = env) {
  const answer = await post(`/v1/storages/get-objects-upload-info?env=${inEnv}`, [{ objectId: newName() }], token);
  const { uploadUrl: url, authorization } = answer[0] ?? assert.fail(JSON.stringify(answer));
  return async () => (await fetch(url, { method: 'PUT', headers: { authorization }, body: 'x' })).status;
}

async function viewUrl(token) {
  const { data } = await post(`/web?env=${env}`, { action: 'storage.getViewToken', signs: true, env, access_token: token });
  return async () => (await fetch(site.url + viewPath(env, 'shared.txt', data))).status;
}

/** Opens the socket of watches. */
async function logIn(token) {
  const { data: { signStr } } = await post(`/web?env=${env}`, { action: 'auth.wsWebSign', env, access_token: token });
  const socket = new WebSocket(`ws://127.0.0.1:${site.nodes[0].http}/realtime`);
  socket.on('close', (code) => void (socket.closedWith = code));
  socket.tell = (msgType, msgData) => socket.send(JSON.stringify({ msgType, requestId: 'r', watchId: 'w', msgData, exMsgData: { signStr } }), () => {});
  socket.ask = async (...message) => {
    socket.tell(...message);
    for await (const [text] of on(socket, 'message')) {
      const { msgType, msgData } = JSON.parse(text);
      if (msgType !== 'PONG') return msgData;
    }
  };
  await once(socket, 'open');
  await socket.ask('LOGIN', { envId: env });
  const ping = setInterval(() => socket.tell('PING'), 10000);
  cleanups.push(() => clearInterval(ping), () => socket.terminate());
  return socket;
}

const isAdmitted = (status) => async () => (await status()) !== 403;

const GRANTS = {
  service: (token, name = 'outside', inEnv = env) => stream(`/v1/cloudrun/${name}/?env=${inEnv}`, token),
  socket: (token, name = 'outside', inEnv = env) => stream(`/v1/cloudrun/${name}/?env=${inEnv}`, token, UPGRADE),
  model: (token, name = 'outside') => stream(`/v1/ai/${name}/chat/completions?env=${env}`, token, CHAT),
  function: (token, name = 'web') => stream(`/v1/functions/${name}?webfn=true&env=${env}`, token),
  route: (token, name = 'web') => stream(`/http/${env}/${name}`, token, UPGRADE),
  upload: async (token, _, inEnv) => isAdmitted(await uploadUrl(token, inEnv)),
  view: async (token) => isAdmitted(await viewUrl(token)),
  async watch(token) {
    const socket = await logIn(token);
    return () => socket.closedWith !== 3050;
  },
};
const OF_USERS = Object.keys(GRANTS);
const OF_FUNCTIONS = ['service', 'socket', 'function', 'route'];
const STREAMS = ['service', 'socket', 'model', 'function'];

/** Opens grants, and returns a function that lists those that still work. */
async function open(kinds, ...given) {
  const checks = await Promise.all(kinds.map((kind) => GRANTS[kind](...given)));
  return async () => {
    const results = await Promise.all(checks.map((check) => check()));
    return kinds.filter((_, at) => results[at]);
  };
}

/** Asserts that the grants outlast a check of their lease, and do not outlast `end`. */
async function assertEnds(end, kinds, ...given) {
  const working = await open(kinds, ...given);
  await sleep(CHECKED_MS);
  assert.deepEqual(await working(), kinds);
  await end();
  await retry(async () => assert.deepEqual(await working(), []));
}

/** Asserts that the WebSockets among these streams end once `refuse` has run, and the responses only after their first minute. */
async function assertRefused(refuse, kinds, ...given) {
  const [began, responses] = [Date.now(), kinds.filter((kind) => !['socket', 'route'].includes(kind))];
  const working = await open(kinds, ...given);
  await sleep(CHECKED_MS);
  assert.deepEqual(await working(), kinds);
  await refuse();
  await retry(async () => assert.deepEqual((await working()).filter((kind) => !responses.includes(kind)), []));
  await sleep(CHECKED_MS);
  const left = await working();
  if (Date.now() - began < UNCHECKED_MS) assert.deepEqual(left, responses);
  if (!process.env.YUNBASE_TEST_FULL) return;
  await sleep(Math.max(0, began + UNCHECKED_MS - Date.now()));
  await retry(async () => assert.deepEqual(await working(), []));
}

const IS_STAFF = 'get(`database.staff.${auth.uid}`).until > now';

const execute = async (operation) => {
  const answer = await post('/yunbase.v1.Data/Execute', { env, ...operation }, ROOT);
  assert.equal(answer.code, undefined, JSON.stringify(answer));
};
const add = (collection, ...documents) => execute({ insert: { collection, documents } });
const set = (collection, _id, $set) => execute({ update: { collection, filter: { _id }, update: { $set } } });
const setRules = (collection, rules) => site.cli('rules', 'set', collection, 'custom', '--file', write(`${newName()}.json`, JSON.stringify(rules)));
const tomorrow = () => Date.now() + 86400000;

async function createClerk() {
  const { uid, token } = await createUser();
  await add('staff', { _id: uid, until: tomorrow() });
  return {
    token,
    dismiss: () => site.cli('db', 'delete', 'staff', JSON.stringify({ _id: uid })),
    employUntil: (until) => set('staff', uid, { until }),
  };
}

async function createCollection(read) {
  const name = newName();
  await site.cli('db', 'collection', 'create', name);
  await setRules(name, { read });
  return name;
}

let upstream;
const addOutside = (name) => Promise.all([
  site.cli('service', 'set', name, '--url', upstream),
  site.cli('ai', 'set', name, '--base-url', upstream, '--key-file', write('provider.key', 'sk-test'), '--model', 'm'),
]);

before(async () => {
  const server = endless(0);
  await once(server, 'listening');
  cleanups.push(() => server.close().closeAllConnections());
  upstream = `http://127.0.0.1:${server.address().port}`;
  await site.bootstrap({ bootstrap_preset: 'open' });
  const functions = ['web', 'doomed', 'guarded', 'listed'];
  for (const name of functions) {
    write(`project/functions/${name}/scf_bootstrap`, '#!/bin/bash\nnode app.js\n');
    write(`project/functions/${name}/app.js`, `(${endless})(process.env.PORT || 9000);`);
  }
  const routes = functions.map((name) => ({ path: `/${name}`, target: `function:${name}`, enableAuth: true }));
  write('project/cloudbaserc.json', JSON.stringify({ functionRoot: 'functions', gateway: { routes } }));
  await Promise.all([
    site.cli('deploy', path.join(scratch, 'project')),
    site.cli('policy', 'set', 'unsigned_file_urls=false'),
    site.cli('storage', 'cp', write('shared.txt', 'shared'), ':shared.txt'),
    site.cli('db', 'collection', 'create', 'notes'),
    site.cli('db', 'collection', 'create', 'staff'),
    addOutside('outside'),
  ]);
});

describe('open work ends', { concurrency: true }, () => {
  test('when its user signs out', async () => {
    const { token } = await createUser();
    await assertEnds(() => post(`/auth/v1/user/signout?client_id=${env}`, {}, token), OF_USERS, token);
  });

  for (const verb of ['disable', 'delete']) {
    test(`after user ${verb}`, async () => {
      const { username, token } = await createUser();
      await assertEnds(() => site.cli('user', verb, username), OF_USERS, token);
    });
  }

  test('when its key is revoked, also before the response has begun', async () => {
    const { id, token } = await createKey();
    const waiting = fetch(`${site.url}/v1/cloudrun/outside/silent`, { headers: { authorization: `Bearer ${token}` } });
    await assertEnds(() => site.cli('key', 'delete', id), OF_USERS.filter((kind) => kind !== 'view'), token);
    assert.equal((await waiting).status, 401);
  });

  test('when its operator is removed', async () => {
    const [{ password }] = await site.rows('operator', 'add', 'leaver', '--role', `developer@${env}`);
    const answer = await post('/operators/v1/sign-in', { name: 'leaver', password });
    const token = answer.access_token ?? assert.fail(JSON.stringify(answer));
    await assertEnds(() => site.cli('operator', 'remove', 'leaver'), [...STREAMS, 'upload'], token);
  });

  test('when its service or provider is removed', async () => {
    await addOutside('brief');
    const remove = () => Promise.all(['service', 'ai'].map((kind) => site.cli(kind, 'remove', 'brief')));
    await assertEnds(remove, ['service', 'socket', 'model'], ROOT, 'brief');
  });

  test('when the rule of its function, service or provider stops holding', async () => {
    const { token, dismiss } = await createClerk();
    await addOutside('ruled');
    await site.cli('ai', 'set', 'ruled', '--rule', IS_STAFF);
    await site.cli('policy', 'set', `invoke.ruled=${IS_STAFF}`, `invoke.guarded=${IS_STAFF}`);
    const expiring = await createClerk();
    await Promise.all([
      assertRefused(dismiss, ['service', 'socket', 'model'], token, 'ruled'),
      assertRefused(() => expiring.employUntil(Date.now() + 500), OF_FUNCTIONS, expiring.token, 'guarded'),
    ]);
  });

  test('but a short response completes, also if its rule has stopped holding', async () => {
    const [{ token, dismiss }, server] = [await createClerk(), endless(0)];
    let arrived = 0;
    await once(server.on('request', () => arrived++), 'listening');
    cleanups.push(() => server.close().closeAllConnections());
    await site.cli('service', 'set', 'metered', '--url', `http://127.0.0.1:${server.address().port}`);
    await site.cli('policy', 'set', `invoke.metered=${IS_STAFF}`);
    const ask = (route) => fetch(`${site.url}/v1/cloudrun/metered/${route}?env=${env}`, { headers: { authorization: `Bearer ${token}` } });
    const answers = ['slow-plain', 'slow-stream'].map(async (route) => (await ask(route)).text());
    await retry(() => assert.equal(arrived, answers.length));
    await dismiss();
    assert.equal((await ask('cached')).status, 403);
    assert.deepEqual(await Promise.all(answers), ['whole answer', 'whole answer']);
  });

  test('when its function stops listing users, unless a key opened it', async () => {
    const { token } = await createUser();
    await site.cli('policy', 'set', 'callers.listed=@users');
    const ofKey = await open(OF_FUNCTIONS, ROOT, 'listed');
    await assertRefused(() => site.cli('policy', 'set', 'callers.listed=@none'), OF_FUNCTIONS, token, 'listed');
    assert.deepEqual(await ofKey(), OF_FUNCTIONS);
  });

  test('when the read rule of its watch stops holding, also after it has resumed', async () => {
    const orders = { envId: env, collName: await createCollection(IS_STAFF) };
    const [dismissed, expiring, staying] = await Promise.all([1, 2, 3].map(async () => {
      const clerk = await createClerk();
      const sockets = [await logIn(clerk.token), await logIn(clerk.token)];
      const { queryID, currEvent } = await sockets[0].ask('INIT_WATCH', { ...orders, query: '{}' });
      const resume = () => sockets[1].ask('REBUILD_WATCH', { ...orders, queryID, eventID: currEvent });
      await resume();
      const received = [[], []];
      sockets.forEach((socket, at) => socket.on('message', (text) => {
        const { msgType, msgData } = JSON.parse(text);
        if (msgType !== 'PONG') received[at].push(...(msgData.events?.map(({ DocID }) => DocID) ?? [msgData.code]));
      }));
      return { ...clerk, resume, gets: (...all) => retry(() => assert.deepEqual(received, [all, all])) };
    }));
    const REFUSED = 'COLLECTION_PERMISSION_DENIED';
    await staying.employUntil(tomorrow());
    await dismissed.dismiss();
    await add(orders.collName, { _id: 'first' });
    await expiring.gets('first');
    await expiring.employUntil(Date.now() + 1000);
    await expiring.gets('first', REFUSED);
    await add(orders.collName, { _id: 'second' });
    await Promise.all([staying.gets('first', 'second'), expiring.gets('first', REFUSED), dismissed.gets(REFUSED)]);
    assert.equal((await dismissed.resume()).code, REFUSED);
  });

  test('but a watch only loses a document that expires', async () => {
    const [coupons, { token }] = await Promise.all([createCollection('doc.until > now'), createUser()]);
    await add(coupons, { _id: 'brief', until: { $date: tomorrow() } }, { _id: 'lasting', until: { $date: tomorrow() } });
    // Each SDK keeps one socket for an environment, and the last test needs that of js-sdk 3.
    const db = (await js2(token)).database();
    const watch = new Watch(db.collection(coupons).where({ until: db.command.gt(db.serverDate()) }));
    await watch.until('the first result', ({ docs }) => docs.length === 2);
    await set(coupons, 'brief', { until: { $date: Date.now() + 1000 } });
    await watch.until('the expiry', ({ docs }) => docs.length === 1);
    await set(coupons, 'brief', { code: 'secret' });
    await set(coupons, 'lasting', { code: 'open' });
    await watch.until('the change', ({ docs }) => docs[0].code === 'open');
    assert.doesNotMatch(JSON.stringify(watch.snapshots), /secret/);
    await watch.close();
  });

  test('when its function is deleted', async () => {
    await assertEnds(() => site.cli('fn', 'delete', 'doomed', '--yes'), OF_FUNCTIONS, ROOT, 'doomed');
  });
});

/** Sends the first byte of `body` once the node has asked for it. Returns a function that sends the rest and gives the status. */
async function hold(method, url, headers, body = 'xy') {
  const request = http.request(url, { method, agent: false, headers: { ...headers, expect: '100-continue', 'content-length': body.length } });
  cleanups.push(() => request.destroy());
  const responded = once(request, 'response');
  const [early] = await Promise.race([once(request, 'continue'), responded]);
  assert.equal(early?.statusCode, undefined, `${method} ${url}`);
  request.write(body[0]);
  return async () => {
    request.end(body.slice(1));
    return (await responded)[0].resume().statusCode;
  };
}

/** The URL and headers of an S3 request, whose query must be in canonical form. */
function signS3(token, method, name, query = '') {
  const [id, secret] = token.split('.');
  const [host, time] = [`127.0.0.1:${site.nodes[0].s3}`, new Date().toISOString().replace(/[-:]|\.\d+/g, '')];
  const headers = { host, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', 'x-amz-date': time };
  const [signed, scope] = [Object.keys(headers).join(';'), `${time.slice(0, 8)}/local/s3/aws4_request`];
  const canonical = [method, `/${env}/${name}`, query, ...Object.entries(headers).map((pair) => pair.join(':')), '', signed, 'UNSIGNED-PAYLOAD'];
  const text = ['AWS4-HMAC-SHA256', time, scope, createHash('sha256').update(canonical.join('\n')).digest('hex')].join('\n');
  const signature = [...scope.split('/'), text].reduce((key, part) => createHmac('sha256', key).update(part).digest(), `AWS4${secret}`).toString('hex');
  const authorization = `AWS4-HMAC-SHA256 Credential=${id}/${scope}, SignedHeaders=${signed}, Signature=${signature}`;
  return [`http://${host}/${env}/${name}?${query}`, { ...headers, authorization }];
}

/** Each begins an upload of the file `name`, and returns a function that ends it and gives the status. */
const UPLOADS = {
  async url(token, name) {
    const [{ uploadUrl: url, authorization }] = await post(`/v1/storages/get-objects-upload-info?env=${env}`, [{ objectId: name }], token);
    return hold('PUT', url, { authorization });
  },
  direct: (token, name) => hold('POST', `${site.url}/v1/storages/object/${env}/${name}`, { authorization: `Bearer ${token}` }),
  async signed(token, name) {
    const route = `/v1/storages/object/upload/sign/${env}/${name}`;
    return hold('PUT', `${site.url}${route}?token=${(await post(route, {}, token)).token}`);
  },
  async grpc(token, name) {
    const session = http2.connect(site.url);
    cleanups.push(() => session.destroy());
    const call = session.request({ ':method': 'POST', ':path': '/yunbase.v1.Storage/Commit', 'content-type': 'application/grpc', te: 'trailers', authorization: `Bearer ${token}` });
    const metadata = {};
    for (const event of ['response', 'trailers']) call.on(event, (received) => Object.assign(metadata, received));
    const message = Buffer.concat([field(1, env), field(2, randomBytes(16)), field(3, field(1, name))]);
    await new Promise((written) => { call.write(Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]), written); });
    return async () => {
      await call.end().toArray();
      // The node does not signal that it has admitted the call, so the first check may be the one that refuses it.
      return { 0: 200, 7: 403, 16: 403 }[metadata['grpc-status']];
    };
  },
  s3: (token, name) => hold('PUT', ...signS3(token, 'PUT', name)),
  async multipart(token, name) {
    const send = (method, query, body) => {
      const [url, headers] = signS3(token, method, name, query);
      return fetch(url, { method, headers, body });
    };
    const upload = `uploadId=${/<UploadId>(.*)<\/UploadId>/.exec(await (await send('POST', 'uploads=')).text())[1]}`;
    const etag = (await send('PUT', `partNumber=1&${upload}`, 'xy')).headers.get('etag');
    const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
    return hold('POST', ...signS3(token, 'POST', name, upload), parts);
  },
};

/** Asserts that uploads which end before `end` are stored, and that those which began before it and end after it are not. */
async function assertNotStored(end, kinds, token) {
  const begin = (kind) => {
    const name = newName();
    return UPLOADS[kind](token, name).then((finish) => async () => {
      const status = await finish();
      return [kind, status, (await fetch(`${site.url}/v1/storages/object/${env}/${name}`, { headers: { authorization: `Bearer ${ROOT}` } })).ok];
    });
  };
  const finishAll = (uploads) => Promise.all(uploads.map((finish) => finish()));
  const held = await Promise.all(kinds.map(begin));
  assert.deepEqual(await finishAll(await Promise.all(kinds.map(begin))), kinds.map((kind) => [kind, 200, true]));
  await end();
  assert.deepEqual(await finishAll(held), kinds.map((kind) => [kind, 403, false]));
}

describe('an upload in flight is not stored', () => {
  const OVER_HTTP = ['url', 'direct', 'signed'];

  test('after a sign-out', async () => {
    const { token } = await createUser();
    await assertNotStored(() => post(`/auth/v1/user/signout?client_id=${env}`, {}, token), OVER_HTTP, token);
  });

  for (const [verb, ...flags] of [['disable'], ['erase', '--yes']]) {
    test(`after user ${verb}`, async () => {
      const { username, token } = await createUser();
      await assertNotStored(() => site.cli('user', verb, username, ...flags), OVER_HTTP, token);
    });
  }

  test('after the storage rules have stopped allowing it', async (t) => {
    const { token, dismiss } = await createClerk();
    await setRules('_sys.files', { read: true, write: `auth.loginType != 'ANONYMOUS' && ${IS_STAFF}` });
    t.after(() => site.cli('rules', 'set', '_sys.files', 'readonly'));
    await assertNotStored(dismiss, OVER_HTTP, token);
  });

  test('after key delete', async () => {
    const { id, token } = await createKey();
    await assertNotStored(() => site.cli('key', 'delete', id), Object.keys(UPLOADS), token);
  });

  test('after operator remove', async () => {
    const [{ password }] = await site.rows('operator', 'add', 'uploader', '--role', `developer@${env}`);
    const { access_token: token } = await post('/operators/v1/sign-in', { name: 'uploader', password });
    await assertNotStored(() => site.cli('operator', 'remove', 'uploader'), [...OVER_HTTP, 'grpc'], token);
  });
});

test('a watch delivers nothing that is written after its key is deleted', async () => {
  await site.cli('db', 'collection', 'create', 'watched');
  const { id, token } = await createKey();
  const socket = await logIn(token);
  await socket.ask('INIT_WATCH', { envId: env, collName: 'watched', query: '{}' });
  let received = '';
  socket.on('message', (message) => void (received += message));
  const insert = (_id) => post('/yunbase.v1.Data/Execute', { env, insert: { collection: 'watched', documents: [{ _id }] } }, ROOT);
  await insert('earlier');
  await retry(() => assert.match(received, /earlier/));
  assert.deepEqual(await post('/yunbase.v1.Cluster/DeleteKey', { secretId: id }, ROOT), { deleted: true });
  await insert('later');
  await retry(() => assert.equal(socket.closedWith, 3050));
  assert.doesNotMatch(received, /later/);
});

test('open work does not pass to a later environment of the same name', async () => {
  const create = async () => {
    await site.cli('env', 'create', 'passing');
    await site.cli('service', 'set', 'outside', '--url', upstream, '--env', 'passing');
  };
  await create();
  const working = await open(['service', 'socket', 'upload'], ROOT, 'outside', 'passing');
  for (const verb of ['delete', 'purge']) await site.cli('env', verb, 'passing', '--yes');
  await retry(create);
  await retry(async () => assert.deepEqual(await working(), []));
});

test('an import stops when its key is revoked', async () => {
  const rows = 200000;
  await site.cli('db', 'collection', 'create', 'imported');
  await site.cli('storage', 'cp', write('rows.json', Array.from({ length: rows }, (_, n) => `{"_id":"${n}"}\n`).join('')), ':rows.json');
  const { id, token } = await createKey();
  const asked = { env, collection_name: 'imported', file_path: 'rows.json', conflict_mode: 2, stop_on_error: false };
  const { job_id } = await post(`/tcb/databasemigrateimport?access_token=${token}`, asked);
  await site.cli('key', 'delete', id);
  await retry(async () => {
    const job = await post(`/tcb/databasemigratequeryinfo?access_token=${ROOT}`, { env, job_id });
    assert.deepEqual([job.status, job.record_fail], ['fail', 1]);
    assert.match(job.err_msg, /the key has been revoked/);
  });
});

test('a function can hand out an upload URL that outlasts its call', async () => {
  write('signer/index.js', `exports.main = () => require('@cloudbase/node-sdk').init().getUploadMetadata({ cloudPath: 'later.txt' });`);
  write('signer/config.json', '{"timeout": 20}');
  await site.cli('fn', 'deploy', path.join(scratch, 'signer'));
  const { data: { authorization } } = await post(`/v1/functions/signer?env=${env}`, {}, ROOT);
  // The function's key would take too long to expire, so this reads the ticket, which follows a signature of 16 bytes.
  assert.equal(JSON.parse(Buffer.from(authorization, 'base64url').subarray(16)).issuer, 'nobody');
  assert.equal((await fetch(`${site.url}/storage/${env}/later.txt`, { method: 'PUT', headers: { authorization }, body: 'x' })).status, 200);
});

test('an upload URL ends with the exchanged token that asked for it, which names no key', async () => {
  const { access_token: token } = await post(`/auth/v1/token/clientCredential?env=${env}`, {}, ROOT);
  const [{ authorization }] = await post(`/v1/storages/get-objects-upload-info?env=${env}`, [{ objectId: newName() }], token);
  const leftS = JSON.parse(Buffer.from(authorization, 'base64url').subarray(16)).until_s - Date.now() / 1000;
  assert.ok(leftS > 0 && leftS <= 60, `${leftS} s`);
});

test('no shared cache may keep a response that needed credentials or an expiring signature', async () => {
  const { token } = await createUser();
  const headers = { authorization: `Bearer ${token}` };
  const object = `/v1/storages/object/${env}/dot.png`;
  const body = Buffer.from('iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==', 'base64');
  await fetch(site.url + object, { method: 'POST', body, headers: { ...headers, 'cache-control': 'public, max-age=60, s-maxage=600' } });
  const signed = (await site.cli('storage', 'url', ':dot.png', '--life', '1h')).trim();
  const { data } = await post(`/web?env=${env}`, { action: 'storage.getViewToken', signs: true, env, access_token: token });
  const PRIVATE = 'private, max-age=60';
  for (const [url, sent, status, caching] of [
    [object, headers, 200, PRIVATE],
    [object, { ...headers, 'if-none-match': '*' }, 304, PRIVATE],
    [object, { ...headers, range: 'bytes=0-1' }, 206, PRIVATE],
    [object, { ...headers, range: 'bytes=999-' }, 416, 'no-store'],
    [object, {}, 401, 'no-store'],
    [signed, {}, 200, PRIVATE],
    [`${signed}&imageMogr2/thumbnail/2x`, {}, 200, PRIVATE],
    [viewPath(env, 'dot.png', data), {}, 200, PRIVATE],
    [`/storage/${env}/dot.png`, {}, 403, 'no-store'],
    ['/v1/cloudrun/outside/cached', headers, 200, PRIVATE],
    [`/http/${env}/web/cached`, headers, 200, PRIVATE],
    ['/v1/database/instances/(default)/databases/(default)/collections/notes/documents', headers, 200, 'no-store'],
    [`/v1/storages/object/info/${env}/dot.png`, headers, 200, 'no-store'],
    ['/readyz', {}, 200, 'no-store'],
    ['/no/such/route', {}, 404, 'no-store'],
  ]) {
    const response = await fetch(new URL(url, site.url), { headers: sent });
    assert.deepEqual([response.status, response.headers.get('cache-control')], [status, caching], url);
  }
});

test('a lasting link does not serve the file that another user stores at its path', async () => {
  const [ann, bob] = await Promise.all([createUser(), createUser()]);
  const store = ({ token }, body) => fetch(`${site.url}/v1/storages/object/${env}/avatar.txt`, { method: 'PUT', body, headers: { authorization: `Bearer ${token}` } });
  const act = async (action, members) => (await post(`/web?env=${env}`, { action: `storage.${action}`, env, access_token: ann.token, ...members })).data;
  const fileid = `cloud://${env}.${env}/avatar.txt`;
  const linkNow = async () => (await act('batchGetDownloadUrl', { file_list: [{ fileid }] })).download_list[0].tempFileURL;
  const read = async (url) => fetch(url).then((response) => (response.ok ? response.text() : response.status));
  await store(ann, 'first');
  const link = await linkNow();
  await store(ann, 'second');
  assert.equal(await read(link), 'second');
  await act('batchDeleteFile', { fileid_list: [fileid] });
  await store(bob, 'of bob');
  assert.deepEqual([await read(link), await read(await linkNow())], [404, 'of bob']);
});

test('15 seconds without a quorum admit nothing new, and end only the sockets of watches, which resume', async () => {
  await site.grow();
  await setRules('notes', { read: IS_STAFF });
  await site.cli('policy', 'set', `invoke.outside=${IS_STAFF}`, `invoke.web=${IS_STAFF}`);
  const [{ token }, other] = await Promise.all([createClerk(), createClerk()]);
  const kinds = [...STREAMS, 'route', 'watch'];
  const [working, upload, view] = await Promise.all([open(kinds, token), uploadUrl(token), viewUrl(token)]);
  const door = await Door.open(new URL(site.url).host);
  cleanups.push(() => door.close());
  const [resuming, notes] = [await logIn(token), { envId: env, collName: 'notes' }];
  const { queryID, currEvent } = await resuming.ask('INIT_WATCH', { ...notes, query: '{}' });
  const watch = new Watch((await js3({ accessKey: other.token }, door.host)).database().collection('notes').where({}));
  await watch.until('the first result', ({ snapshots }) => snapshots.length > 0);

  const signal = (name) => site.nodes.slice(1).forEach(({ server }) => server.child.kill(name));
  signal('SIGSTOP');
  resuming.tell('REBUILD_WATCH', { ...notes, queryID, eventID: currEvent });
  const [statuses] = await Promise.all([Promise.all([upload(), view()]), sleep(15000)]);
  signal('SIGCONT');
  for (const status of statuses) assert.ok(status >= 500, String(status));
  assert.equal(resuming.closedWith, 1012, 'the official SDKs retry after a closed socket, but not after an error');

  await retry(async () => assert.deepEqual([await upload(), await view()], [200, 200]));
  await site.cli('db', 'insert', 'notes', '{"_id": "after"}');
  await watch.until('the change', ({ docs }) => docs.length === 1, 60000);
  assert.deepEqual([await working(), watch.errors], [kinds, []]);
  await other.dismiss();
  await watch.until('an error', ({ errors }) => errors.length > 0);
  await watch.close();
});
