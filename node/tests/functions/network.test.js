'use strict';
// Outbound connections of functions, with the packages that real functions use, to servers on loopback.

const test = require('node:test');
const assert = require('node:assert/strict');
const { createHash, randomBytes } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const http2 = require('node:http2');
const https = require('node:https');
const net = require('node:net');

require('../clients/js/own-cluster')({ portOffset: 1250, count: 1, env: { YUNBASE_FUNCTIONS_ALLOWED_NETWORKS: '127.0.0.1/32,127.0.0.2/32' } });
const harness = require('./harness');
const { newWechatUser } = require('./callers');
const { listen, mysql, newCertificate, redis, smtp } = require('./network-servers');
const { folderWith } = require('./runtime-folders');

const { cli, dev, packages } = harness;
const AXIOS = ['axios-0.18', 'axios-0.19', 'axios-0.21', 'axios-0.27', 'axios-1'];
/** With the dot, the node resolves it. Without, it means the sandbox itself. */
const NAME = 'localhost.';
const ADDRESS = '127.0.0.2';
const pem = newCertificate();
const credentials = { key: pem, cert: pem };
const hello = (request, response) => response.end(`hello ${request.url}`);

/** Runs `work(values)` in a deployed function. */
const runIn = (name) => (work, values) => harness.call(name, { work: String(work), values }, { node: dev.http[0] });
const run = runIn('open');
const runListed = runIn('listed');

test.before(() => {
  const definition = {
    preamble: "require('tls').setDefaultCACertificates([require('fs').readFileSync('./ca.pem', 'utf8')]);",
    main: async ({ work, values }) => eval(work)(values),
    files: { 'ca.pem': pem },
  };
  cli('deploy', folderWith(harness, {
    open: { ...definition, packages: [...AXIOS, 'nodemailer', 'mysql2', 'ioredis', 'ws', 'urllib'] },
    listed: { ...definition, packages: ['nodemailer'], config: { allowedHosts: ['localhost'] } },
    overlapping: { ...definition, config: { concurrency: 2 } },
    who: {
      main: async () => {
        const cloud = require('wx-server-sdk');
        cloud.init();
        const { OPENID, SOURCE } = cloud.getWXContext();
        const query = async () => cloud.database().collection('overlaps').where({ _openid: OPENID, paid: true }).count();
        return [OPENID ?? 'none', SOURCE, await query().then(() => 'served', () => 'refused')];
      },
    },
    brief: { ...definition, config: { timeout: 3 } },
    alone: { ...definition, config: { sharedWorker: false } },
  }));
});

test('every axios version, urllib and fetch reach a server by HTTP and HTTPS', async () => {
  const urls = [];
  for (const host of [NAME, ADDRESS]) {
    const address = host === NAME ? '127.0.0.1' : host;
    urls.push(`http://${host}:${await listen(http.createServer(hello), address)}/a`);
    urls.push(`https://${host}:${await listen(https.createServer(credentials, hello), address)}/a`);
  }
  for (const url of urls) {
    const bodies = await run(async ({ url, axios }) => [
      ...await Promise.all(axios.map(async (name) => (await require(name).get(url)).data)),
      String((await require('urllib').request(url, { timeout: 30000 })).data),
      await (await fetch(url)).text(),
    ], { url, axios: AXIOS });
    assert.deepEqual(bodies, Array(AXIOS.length + 2).fill('hello /a'), url);
  }
});

test('a custom agent presents its client certificate, and verifies the server', async () => {
  const server = https.createServer({ ...credentials, ca: pem, requestCert: true }, (request, response) => {
    response.end(request.socket.getPeerCertificate().subject.CN);
  });
  const url = `https://${NAME}:${await listen(server)}/`;
  const post = async ({ url, axios, options }) => {
    const httpsAgent = new (require('https').Agent)(options);
    return Promise.all(axios.map((name) => require(name).post(url, 'refund', { httpsAgent }).then(({ data }) => data, ({ code }) => code)));
  };
  assert.deepEqual(await run(post, { url, axios: AXIOS, options: { ...credentials, ca: pem } }), AXIOS.map(() => 'merchant'));
  const distrusting = { ...credentials, ca: newCertificate() };
  assert.deepEqual(await run(post, { url, axios: ['axios-1'], options: distrusting }), ['DEPTH_ZERO_SELF_SIGNED_CERT']);
});

test('many fresh HTTPS connections at once are all answered', async () => {
  const url = `https://${NAME}:${await listen(https.createServer(credentials, hello))}/`;
  const statuses = await run(async (url) => {
    const get = (options) => new Promise((resolve, reject) => {
      require('https').get(url, options, (response) => response.resume().on('end', () => resolve(response.statusCode))).on('error', reject);
    });
    return Promise.all(Array.from({ length: 200 }, (_, index) => get(index % 2 ? { agent: false } : {})));
  }, url);
  assert.deepEqual(statuses, Array(200).fill(200));
});

test('no byte is lost when the server speaks first, or when the function leaves at once', async () => {
  const greeting = randomBytes(300_000);
  const port = await listen(net.createServer((socket) => socket.end(greeting)), ADDRESS);
  const seen = await run(({ host, port }) => Promise.all(Array.from({ length: 20 }, async () => {
    const socket = require('net').connect(port, host);
    await require('events').once(socket, 'connect');
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    return [peer, require('crypto').createHash('sha256').update(Buffer.concat(await socket.toArray())).digest('hex')];
  })), { host: ADDRESS, port });
  assert.deepEqual(seen, Array(20).fill([`${ADDRESS}:${port}`, createHash('sha256').update(greeting).digest('hex')]));

  const sink = net.createServer();
  const received = new Promise((resolve) => sink.on('connection', (socket) => resolve(socket.toArray())));
  await run(({ host, port }) => {
    const socket = require('net').connect(port, host);
    socket.write('last words', () => socket.destroy());
  }, { host: ADDRESS, port: await listen(sink, ADDRESS) });
  // The servers alone would let this process end.
  const alive = setTimeout(() => {}, 30_000);
  assert.equal(String(Buffer.concat(await received)), 'last words');
  clearTimeout(alive);
});

test('nodemailer sends with STARTTLS and with TLS to an allowed host', async () => {
  const inbox = [];
  for (const secure of [false, true]) {
    const options = { host: NAME, port: await listen(smtp(pem, inbox, secure)), secure };
    const accepted = await runListed(async (options) => {
      const mail = { from: 'shop@example.com', to: 'ann@example.com', subject: 'Order', text: 'It is on its way.' };
      return (await require('nodemailer').createTransport(options).sendMail(mail)).accepted;
    }, options);
    assert.deepEqual(accepted, ['ann@example.com']);
  }
  assert.deepEqual(inbox.map(({ text, isSecure }) => [text.includes('It is on its way.'), isSecure]), [[true, true], [true, true]]);
});

test('mysql2 runs a query', async () => {
  const rows = await run(async (options) => {
    const connection = await require('mysql2/promise').createConnection(options);
    const [found] = await connection.query('SELECT 1');
    connection.destroy();
    return found;
  }, { host: NAME, port: await listen(mysql(packages('mysql2'))), user: 'app' });
  assert.deepEqual(rows, [{ sql: 'SELECT 1' }]);
});

test('a Redis connection serves later calls, and its callbacks run as the call that uses it', async () => {
  const options = { host: NAME, port: await listen(redis()), enableReadyCheck: false, disableClientInfo: true };
  const first = await run(async (options) => {
    globalThis.redis = new (require('ioredis'))(options);
    await globalThis.redis.set('a', 'kept');
    return process.env.TCB_SEQID;
  }, options);
  const [value, own, inEvent] = await run(async () => {
    const seen = new Promise((resolve) => globalThis.redis.stream.once('data', () => resolve(process.env.TCB_SEQID ?? 'none')));
    const answer = [await globalThis.redis.get('a'), process.env.TCB_SEQID, await seen];
    globalThis.redis.disconnect();
    return answer;
  });
  assert.deepEqual([value, inEvent], ['kept', own]);
  assert.ok(own && own !== first);
});

test('callbacks of a connection and an interval never have the user of an overlapping call', async () => {
  const server = net.createServer((socket) => socket.pipe(socket));
  const [port, connected] = [await listen(server, ADDRESS), once(server, 'connection')];
  const [ann, bob] = [await newWechatUser(), await newWechatUser()];
  const as = ({ token }, work, values) => harness.call('overlapping', { work: String(work), values }, { node: dev.http[0], token });
  const first = as(ann, ({ port, host }) => new Promise((resolve) => {
    const driver = (globalThis.driver = { socket: require('net').connect(port, host), ticks: [], end: resolve });
    driver.interval = setInterval(() => driver.ticks.shift()?.(), 5);
  }).then(() => process.env.WX_OPENID), { port, host: ADDRESS });
  await connected;
  const seen = await as(bob, async () => {
    const { socket, ticks, interval, end } = globalThis.driver;
    const user = () => process.env.WX_OPENID ?? 'none';
    const inData = await new Promise((resolve) => socket.once('data', () => resolve(user())).write('a'));
    const inTick = await new Promise((resolve) => ticks.push(() => resolve(user())));
    clearInterval(interval);
    socket.destroy();
    end();
    return [inData, inTick, user()];
  });
  assert.deepEqual([seen, await first], [['none', 'none', bob.openid], ann.openid]);
});

test('a function that such a callback calls has no user and no privilege, on either transport', async () => {
  const [ann, bob] = [await newWechatUser(), await newWechatUser()];
  await harness.db().createCollection('overlaps');
  const as = ({ token }, work, values) => harness.call('overlapping', { work: String(work), values }, { node: dev.http[0], token });
  for (const [creator, ofCreator] of [[ann, [ann.openid, 'wx_client,scf', 'served']], [{}, ['none', 'server,scf', 'refused']]]) {
    const server = net.createServer((socket) => socket.pipe(socket));
    const [port, connected] = [await listen(server, ADDRESS), once(server, 'connection')];
    const first = as(creator, async ({ port, host }) => {
      const sdk = require('@cloudbase/node-sdk');
      // A header keeps the SDK on HTTP.
      const apps = [sdk.init(), sdk.init({ headers: { 'x-transport': 'http' } })];
      const ask = () => Promise.all(apps.map(async (app) => (await app.callFunction({ name: 'who', data: {} })).result));
      const count = async () => (await apps[0].database().collection('overlaps').count()).total;
      await new Promise((end) => (globalThis.driver = { socket: require('net').connect(port, host), ask, count, end }));
      return ask();
    }, { port, host: ADDRESS });
    await connected;
    const seen = await as(bob, async () => {
      const { socket, ask, count, end } = globalThis.driver;
      try {
        return await new Promise((resolve) => socket.once('data', () => resolve(Promise.all([ask(), count()]))).write('a'));
      } finally {
        socket.destroy();
        end();
      }
    });
    const nobody = ['none', 'wx_unknown,scf', 'refused'];
    assert.deepEqual([seen, await first], [[[nobody, nobody], 0], [ofCreator, ofCreator]]);
  }
});

/** Has a function open a connection and leave it open. Returns the call, and a promise of the connection's end. */
async function holdConnection(name, hangs) {
  const server = net.createServer();
  const [port, connected] = [await listen(server, ADDRESS), once(server, 'connection')];
  const call = runIn(name)(({ port, host, hangs }) => new Promise((resolve) => {
    require('net').connect(port, host).on('error', () => {}).write('a', () => hangs || resolve());
  }), { port, host: ADDRESS, hangs });
  call.catch(() => {});
  const [socket] = await connected;
  return { call, closed: new Promise((resolve) => socket.ref().resume().on('close', resolve)) };
}

test('a timeout closes the connections of the call', { timeout: 60_000 }, async () => {
  const { call, closed } = await holdConnection('brief', true);
  await assert.rejects(call, /time limit/);
  await closed;
});

test('WebSocket and HTTP/2', async () => {
  const server = https.createServer(credentials);
  new (packages('ws').Server)({ server }).on('connection', (socket) => socket.on('error', () => {}).send('welcome'));
  const urls = [`wss://${NAME}:${await listen(server)}`, `https://${NAME}:${await listen(http2.createSecureServer(credentials, hello))}`];
  const answers = await run(async ([ws, h2]) => {
    const socket = new (require('ws'))(ws);
    const [message] = await require('events').once(socket, 'message');
    socket.terminate();
    const session = require('http2').connect(h2);
    const body = await session.request({ ':path': '/two' }).toArray();
    session.close();
    return [String(message), body.join('')];
  }, urls);
  assert.deepEqual(answers, ['welcome', 'hello /two']);
});

test('an address that was resolved from an allowed name can be connected to', async () => {
  const port = await listen(net.createServer((socket) => socket.end('hi')));
  const answers = await runListed(async ({ name, port }) => {
    const dns = require('dns');
    const { address } = await require('util').promisify(dns.lookup)(name, { family: 4 });
    const [resolved] = await new dns.promises.Resolver().resolve4(name);
    const lookup = (_host, _options, callback) => callback(null, address, 4);
    const targets = [{ host: address }, { host: resolved }, { host: 'pinned', lookup }];
    return Promise.all(targets.map(async (target) => (await require('net').connect({ ...target, port }).toArray()).join('')));
  }, { name: NAME, port });
  assert.deepEqual(answers, ['hi', 'hi', 'hi']);
});

test('a connection that fails names the host and the remedy', async () => {
  let connections = 0;
  const counting = () => net.createServer(() => { connections += 1; });
  const attempt = (target) => new Promise((resolve) => require('net').connect(target).on('error', ({ code, message }) => resolve(`${code} ${message}`)));
  const [blocked, unlisted] = [await listen(counting(), '127.0.0.3'), await listen(counting(), ADDRESS)];
  assert.match(await run(attempt, { host: '127.0.0.3', port: blocked }), /^EACCES .*127\.0\.0\.3:\d+.*127\.0\.0\.3\/32 to functions_allowed_networks/);
  assert.match(await runListed(attempt, { host: ADDRESS, port: unlisted }), /^EACCES .*allowed hosts; add "127\.0\.0\.2"/);
  assert.equal(connections, 0);

  const closed = net.createServer();
  const port = await listen(closed, ADDRESS);
  closed.close();
  assert.match(await run(attempt, { host: ADDRESS, port }), /^ECONNREFUSED cannot connect to 127\.0\.0\.2:\d+/);
  assert.match(await run(attempt, { host: 'a b\r\n', port }), /^ENOTFOUND .* is not a valid host name/);
  assert.match(await run((name) => require('dns').promises.resolveSrv(name).catch(({ message }) => message), NAME), /only A and AAAA/);
});

test('child processes and threads connect, and only child processes see a proxy', async () => {
  const url = `http://${ADDRESS}:${await listen(http.createServer(hello), ADDRESS)}/child`;
  const answers = await run(async (url) => {
    const { execFile, execFileSync } = require('child_process');
    const fetching = `fetch('${url}').then((response) => response.text())`;
    const words = ['-e', `${fetching}.then((text) => process.stdout.write(text))`];
    const thread = new (require('worker_threads').Worker)(`${fetching}.then((text) => require('worker_threads').parentPort.postMessage(text))`, { eval: true });
    return [
      ...await require('events').once(thread, 'message'),
      String(execFileSync(process.execPath, words)),
      (await require('util').promisify(execFile)(process.execPath, words, { env: { ...process.env, A: '1' } })).stdout,
      Object.keys(process.env).filter((name) => /proxy/i.test(name)),
    ];
  }, url);
  assert.deepEqual(answers, ['hello /child', 'hello /child', 'hello /child', []]);
});

test('a function reaches a server of its own, and its files whatever its allowed hosts are', async () => {
  const answers = await runListed(async () => {
    const server = require('http').createServer((_, response) => response.end('own')).listen(0).unref();
    const cloud = require('wx-server-sdk');
    cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
    const { fileID } = await cloud.uploadFile({ cloudPath: 'network.txt', fileContent: Buffer.from('stored') });
    const { fileList } = await cloud.getTempFileURL({ fileList: [fileID] });
    return Promise.all([`http://localhost:${server.address().port}`, fileList[0].tempFileURL].map(async (url) => (await fetch(url)).text()));
  });
  assert.deepEqual(answers, ['own', 'stored']);
});

test('deleting the environment ends the processes of its functions', { timeout: 120_000 }, async () => {
  const { call, closed } = await holdConnection('alone', false);
  await call;
  await harness.cliAside('env', 'delete', dev.env, '--yes');
  await closed;
});
