'use strict';
// Nothing that a call sends leaves its worker before the call's mark is stored, and a call that sends nothing asks for none.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const dgram = require('node:dgram');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const http = require('node:http');
const http2 = require('node:http2');
const net = require('node:net');
const path = require('node:path');
const { after, before, test } = require('node:test');
const tls = require('node:tls');
const { write } = require('../lib/programs');
const { Host } = require('./worker-host');

/** Runs in a function. Each way sends the call's key to its server, and returns the reply. */
async function send({ way, key, ports, route = '/', headers }) {
  const [host, first] = ['127.0.0.1', async (emitter, name) => String((await require('events').once(emitter, name))[0])];
  const over = (socket) => first(socket.end(key), 'data');
  const plain = (port) => require('net').connect(port, host);
  const request = (port) => new Promise((resolve, reject) => {
    require('http').get({ host, port, path: route, headers: { key, ...headers } }, (response) => resolve(first(response, 'data'))).on('error', reject);
  });
  const fetched = async (port) => (await fetch(`http://${host}:${port}${route}`, { headers: { key, ...headers } })).text();
  const program = `require('net').connect(${ports.tcp}, '${host}').end('${key}').pipe(process.stdout)`;
  // A literal name would keep the function out of a shared worker.
  const ofProcess = (name) => require(name);
  const ways = {
    tcp: () => over(plain(ports.tcp)),
    tls: () => over(require('tls').connect({ host, port: ports.tls, rejectUnauthorized: false })),
    startTls: () => over(require('tls').connect({ socket: plain(ports.tls), rejectUnauthorized: false })),
    http: () => request(ports.http),
    fetch: () => fetched(ports.http),
    async udp() {
      const socket = require('dgram').createSocket('udp4');
      socket.send(key, ports.udp, host);
      return first(socket, 'message').finally(() => socket.close());
    },
    async http2() {
      const session = require('http2').connect(`http://${host}:${ports.http2}`).on('error', () => {});
      await first(session, 'connect');
      return first(session.request({ key }), 'data').finally(() => session.close());
    },
    process: () => String(ofProcess('child_process').execFileSync(process.execPath, ['-e', program])),
    thread: () => first(new (ofProcess('worker_threads').Worker)(program, { eval: true, stdout: true }).stdout, 'data'),
    lastingThread() {
      global.lasting ??= new (ofProcess('worker_threads').Worker)('setInterval(() => {}, 1000)', { eval: true });
      global.lasting.unref();
      return 'ok';
    },
    read: () => first(plain(ports.greeter), 'data'),
    httpToCluster: () => request(ports.gateway),
    fetchToCluster: () => fetched(ports.gateway),
    nothing: () => 'ok',
  };
  return ways[way]();
}

const SOURCE = `exports.main = ${send}`;
const SOCKETS = ['tcp', 'tls', 'startTls', 'http', 'fetch', 'udp', 'http2'];
const ports = {};
const servers = [];
/** Marks and arrivals, in their order. */
const events = [];
const eventsOf = (key) => events.filter((event) => event.key === key).map(({ what }) => what);
let keys = 0;
const newKey = (kind = 'granted') => `${kind}${++keys}`;

function mark(authorization) {
  const key = authorization.replace('Bearer fn-', '');
  events.push({ key, what: 'mark' });
  return key.startsWith('refused') ? { code: 'SERVER_TIMEOUT', message: 'taken over' } : {};
}

function arrive(key) {
  events.push({ key: String(key), what: 'arrival' });
  return 'ok';
}

before(async () => {
  const pem = write('server.pem', '');
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=test', '-keyout', pem, '-out', `${pem}.crt`], { stdio: 'ignore' });
  const echo = (socket) => socket.on('error', () => {}).once('data', (key) => socket.end(arrive(key)));
  const respond = ({ url, headers }, response) => {
    const keyOfSdk = headers['x-sdk-version'] && /(?:fn|own)-(\w+)/.exec(headers.authorization)[1];
    if (keyOfSdk) response.end(JSON.stringify({ total: 1, data: { arrival: arrive(keyOfSdk) } }));
    else response.end(url === '/mark' ? JSON.stringify(mark(headers.authorization)) : arrive(headers.key));
  };
  const udp = dgram.createSocket('udp4').on('message', (key, { port, address }) => udp.send(arrive(key), port, address));
  const all = {
    tcp: net.createServer(echo),
    tls: tls.createServer({ key: readFileSync(pem), cert: readFileSync(`${pem}.crt`) }, echo),
    http: http.createServer(respond),
    gateway: http.createServer(respond),
    http2: http2.createServer(respond),
    greeter: net.createServer((socket) => socket.end('ok')),
    udp,
  };
  for (const [name, server] of Object.entries(all)) {
    Object.assign(server, { keepAliveTimeout: 0 });
    await once(server === udp ? udp.bind(0, '127.0.0.1') : server.listen(0, '127.0.0.1'), 'listening');
    ports[name] = server.address().port;
    servers.push(server);
  }
});
after(() => servers.forEach((server) => server.close()));

async function start(t, isShared, concurrency, source = SOURCE) {
  const host = await new Host().start(t, { isShared, gatewayPort: ports.gateway });
  // The pause gives bytes that are not held the time to arrive first.
  host.on('action', ([, authorization], reply) => setTimeout(() => reply(mark(authorization)), 20));
  const call = await host.define(source, concurrency);
  return (event) => call({ ports, ...event });
}

for (const [isShared, concurrency] of [[false, 1], [false, 4], [true, 1]]) {
  const where = `${isShared ? 'a shared worker' : 'a process'} at concurrency ${concurrency}`;

  test(`${where} sends only after the mark, and never after its refusal`, async (t) => {
    const call = await start(t, isShared, concurrency);
    for (const way of isShared || concurrency > 1 ? SOCKETS : [...SOCKETS, 'process', 'thread']) {
      // The refused call finds the pooled connection of the first.
      const [first, refused, last] = [newKey(), newKey('refused'), newKey()];
      assert.deepEqual(await call({ way, key: first }), { outcome: 'result', value: 'ok' }, way);
      const { outcome, value } = await call({ way, key: refused });
      assert.equal(outcome, 'threw', way);
      if (way !== 'fetch') assert.match(value.message, /nothing was sent.*taken over/, way);
      assert.deepEqual(await call({ way, key: last }), { outcome: 'result', value: 'ok' }, way);
      assert.deepEqual([first, refused, last].map(eventsOf), [['mark', 'arrival'], ['mark'], ['mark', 'arrival']], way);
    }
  });

  test(`${where} asks for no mark to read, or for a request that the node fences`, async (t) => {
    const call = await start(t, isShared, concurrency);
    const isMarked = async (event) => {
      const key = newKey();
      assert.deepEqual(await call({ ...event, key }), { outcome: 'result', value: 'ok' });
      return eventsOf(key).includes('mark');
    };
    for (const way of ['nothing', 'read']) assert.equal(await isMarked({ way }), false, way);
    for (const way of ['httpToCluster', 'fetchToCluster']) {
      assert.equal(await isMarked({ way, headers: { authorization: 'TC3-HMAC-SHA256 Credential=fn-a/2026' } }), false, way);
      assert.equal(await isMarked({ way, route: '/storage/demo/a.png' }), false, way);
      assert.equal(await isMarked({ way, headers: { authorization: 'Bearer AKID.secret' } }), true, way);
    }
  });
}

/** Runs in a function. `shared` is an app of node-sdk 4 that all its calls use. */
async function withSdk({ way, key, ports }, sdk, shared) {
  const node = `http://127.0.0.1:${ports.gateway}`;
  const endpoints = (app) => ['GATEWAY', 'CLOUD_API'].map((name) => app.request.getBaseEndPoint(name));
  if (way === 'endpoints') return endpoints(shared);
  if (way === 'elsewhere') return endpoints(sdk.init({ serviceUrl: `http://127.0.0.1:${ports.http}/admin` }));
  const app = way === 'ownKey' ? sdk.init({ accessKey: `own-${key}`, serviceUrl: node }) : shared;
  require('assert').deepEqual(endpoints(app), [node, node]);
  if (way === 'user') return (await app.auth().getEndUserInfo('user-1')).userInfo.arrival;
  return (await app.database().collection('orders').count()).total;
}

test('node-sdk 4 sends each request to the node with the key of its call, and waits for the mark if it has another key', async (t) => {
  const sdk = JSON.stringify(path.join(process.env.YUNBASE_FUNCTIONS_DIR || __dirname, 'node_modules/node-sdk-4'));
  const source = `const sdk = require(${sdk}); const shared = sdk.init(); exports.main = (event) => (${withSdk})(event, sdk, shared)`;
  for (const [isShared, concurrency] of [[false, 4], [true, 1]]) {
    const host = await new Host().start(t, { isShared, gatewayPort: ports.gateway });
    const reasons = [];
    host.on('action', ([, authorization], reply) => reply(mark(authorization))).on('alone', (why) => reasons.push(why));
    const call = await host.define(source, concurrency);
    const outcome = (event) => call({ ports, ...event });
    for (const [way, value] of [['count', 1], ['user', 'ok']]) {
      const overlapping = [newKey(), newKey()];
      assert.deepEqual(await Promise.all(overlapping.map((key) => outcome({ way, key }))), Array(2).fill({ outcome: 'result', value }), way);
      assert.deepEqual(overlapping.map(eventsOf), [['arrival'], ['arrival']], way);
    }
    const [granted, refused] = [newKey(), newKey('refused')];
    assert.deepEqual(await outcome({ way: 'ownKey', key: granted }), { outcome: 'result', value: 1 });
    assert.match((await outcome({ way: 'ownKey', key: refused })).value.message, /nothing was sent.*taken over/);
    assert.deepEqual([granted, refused].map(eventsOf), [['mark', 'arrival'], ['mark']]);
    if (!isShared) continue;

    const neighbour = await host.define(source, concurrency);
    const both = (port) => Array(2).fill(`http://127.0.0.1:${port}`);
    assert.deepEqual((await neighbour({ ports, way: 'elsewhere' })).value, both(ports.http));
    assert.deepEqual((await outcome({ way: 'endpoints' })).value, both(ports.gateway));
    assert.deepEqual(reasons, []);
  }
});

test('overlapping calls that share a pool each wait for their own mark', async (t) => {
  for (const [isShared, concurrency] of [[false, 4], [true, 1]]) {
    const call = await start(t, isShared, concurrency);
    for (const way of ['http', 'fetch', 'http', 'fetch']) {
      const all = [newKey(), newKey('refused'), newKey()];
      const outcomes = await Promise.all(all.map((key) => call({ way, key })));
      assert.deepEqual(outcomes.map(({ outcome }) => outcome), ['result', 'threw', 'result'], way);
      assert.deepEqual(all.map(eventsOf), [['mark', 'arrival'], ['mark'], ['mark', 'arrival']], way);
    }
  }
});

test('a call that can use a running thread is marked before its handler', async (t) => {
  const call = await start(t, false, 1);
  await call({ way: 'lastingThread', key: newKey() });
  assert.equal((await call({ way: 'nothing', key: newKey() })).outcome, 'result');
  assert.equal((await call({ way: 'nothing', key: newKey('refused') })).outcome, 'threw');
});

test('a call that can use a native module is marked before its handler, or before it loads the module', async (t) => {
  const load = `require(${JSON.stringify(path.join(process.env.YUNBASE_FUNCTIONS_DIR || __dirname, 'node_modules/bcrypt'))})`;
  for (const isLazy of [false, true]) {
    const call = await start(t, false, 1, `${isLazy ? '' : load}; exports.main = async ({ loads }) => void (loads && ${load});`);
    const outcome = async (event) => (await call(event)).outcome;
    assert.equal(await outcome({ key: newKey('refused') }), isLazy ? 'result' : 'threw');
    assert.equal(await outcome({ key: newKey('refused'), loads: true }), 'threw');
    assert.equal(await outcome({ key: newKey(), loads: true }), 'result');
    assert.equal(await outcome({ key: newKey('refused') }), 'threw');
  }
});

test('a timer or promise that a module has started never runs what one user has queued as another user', async (t) => {
  const loops = ['setInterval(flush, 1)', "(async () => { for (;;) flush(await require('timers/promises').setTimeout(1)); })()"];
  for (const [isShared, loop] of [false, true].flatMap((isShared) => loops.map((loop) => [isShared, loop]))) {
    const call = await start(t, isShared, 1, `
      const [queue, seen] = [[], []];
      const flush = () => queue.length > 1 && queue.splice(0).forEach((job) => job());
      ${loop};
      exports.main = async ({ waits }) => {
        const done = new Promise((resolve) => queue.push(() => resolve(seen.push(process.env.WX_OPENID ?? null))));
        if (waits) await done;
        return [process.env.WX_OPENID, ...seen.splice(0)];
      };`);
    const second = async (...users) => {
      await call({ openid: users[0] });
      return (await call({ openid: users[1], waits: true })).value;
    };
    assert.deepEqual(await second('ann', 'ann'), ['ann', 'ann', 'ann'], loop);
    assert.deepEqual(await second('ann', 'bob'), ['bob', null, null], loop);
  }
});

test('a reply on a connection that is declared idle never runs as a later user', async (t) => {
  for (const isShared of [false, true]) {
    const call = await start(t, isShared, 1, `
      const net = require('net');
      const server = net.createServer((peer) => peer.on('data', () => peer.write('.'))).listen(0, '127.0.0.1').unref();
      const listening = require('events').once(server, 'listening');
      let socket;
      exports.main = async (event, context) => {
        context.callbackWaitsForEmptyEventLoop = false;
        await listening;
        socket ??= net.connect(server.address().port, '127.0.0.1');
        const inCallback = await new Promise((resolve) => socket.once('data', () => resolve(process.env.WX_OPENID ?? null)).write('a'));
        return [inCallback, process.env.WX_OPENID];
      };`);
    const seen = [];
    for (const openid of ['ann', 'ann', 'bob']) seen.push((await call({ openid })).value);
    assert.deepEqual(seen, [['ann', 'ann'], ['ann', 'ann'], [null, 'bob']]);
  }
});
