'use strict';
// What functions expect of their surroundings: work that is not awaited, old SDKs, files, and help when they cannot be loaded.
/* global before, cloud */

const test = require('node:test');
const assert = require('node:assert/strict');
const { execSync } = require('node:child_process');
const harness = require('./harness');
const { newUser, newWechatUser } = require('./callers');
const { folderWith } = require('./runtime-folders');

const { cli, collection, dev, eventually, newFunction, refusal, rows } = harness;
const OLD_SDKS = ['0.8', '1', '2.0', '2.2'];
const SDK = "const cloud = require('wx-server-sdk'); cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });";
const names = Object.fromEntries(['unawaited', 'polling', 'busy', 'files', 'rooted', 'who', 'claimed', 'legacy', 'removed', 'assigned', 'protocols', 'variables', ...OLD_SDKS].map((key) => [key, newFunction()]));
const call = (key, data, user) => harness.call(names[key], data, { node: dev.http[0], token: user?.token });
const users = [];

const unawaited = async ({ name, delayMs }) => {
  const store = async () => {
    const { OPENID } = cloud.getWXContext();
    await cloud.database().collection(name).add({ data: { openid: OPENID, delayMs } });
    console.log(`stored for ${OPENID}`);
  };
  console.log('answering');
  if (delayMs === 0) store();
  else setTimeout(store, delayMs);
  return process.env.TCB_SEQID;
};

const polling = async ({ name, step }) => {
  globalThis.step = step;
  if (step === 3) return;
  let hasWritten = false;
  setInterval(() => {
    if (globalThis.step !== step + 1 || hasWritten) return;
    hasWritten = true;
    cloud.database().collection(name).add({ data: { step, openid: cloud.getWXContext().OPENID ?? 'none' } });
  }, 20);
};

const busy = async (event, context) => {
  // Without this declaration, the kept socket would hold the instance.
  context.callbackWaitsForEmptyEventLoop = false;
  globalThis.server ??= require('net').createServer().listen(0);
  globalThis.socket ??= require('net').connect(globalThis.server.address().port);
  globalThis.interval ??= setInterval(() => globalThis.socket.write('ping'), 50);
  setTimeout(() => {}, 20_000);
  globalThis.calls = (globalThis.calls ?? 0) + 1;
  return globalThis.calls;
};

const files = async ({ mib }) => {
  const fs = require('fs');
  const block = Buffer.alloc(1 << 20, 1);
  for (let count = 0; count < mib; count++) {
    await fs.promises.appendFile('/tmp/large', block);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  const { blocks, bsize } = fs.statfsSync('/tmp');
  const written = fs.statSync('/tmp/large').size >> 20;
  fs.rmSync('/tmp/large');
  return { folder: process.cwd(), text: fs.readFileSync('./data.txt', 'utf8'), written, size: (blocks * bsize) >> 20 };
};

const oldSdk = async ({ name, other, claims }) => {
  if (claims) return (await cloud.callFunction({ name: other, data: { userInfo: { openId: 'own' } } })).result;
  const { OPENID, APPID } = cloud.getWXContext();
  const notes = cloud.database().collection(name);
  const { _id } = await notes.add({ data: { openid: OPENID } });
  const { data } = await notes.doc(_id).get();
  const { fileID } = await cloud.uploadFile({ cloudPath: `${name}/${_id}.txt`, fileContent: Buffer.from(OPENID) });
  const { fileContent } = await cloud.downloadFile({ fileID });
  const { fileList } = await cloud.getTempFileURL({ fileList: [fileID] });
  const fetched = await (await fetch(fileList[0].tempFileURL)).text();
  const deleted = await cloud.deleteFile({ fileList: [fileID] });
  const { result } = await cloud.callFunction({ name: other, data: {} });
  // The oldest version sends this one by HTTPS. The node refuses it, since the function has no such permission.
  const refused = await cloud.openapi.subscribeMessage.send({ touser: OPENID }).catch((error) => error.errCode);
  return { openids: [OPENID, data.openid, String(fileContent), fetched, result], appid: APPID, deleted: deleted.fileList[0].status, refused };
};

const legacy = async ({ pfx }) => {
  const [crypto, util] = [require('crypto'), require('util')];
  const run = (cipher, text, from, to) => cipher.update(text, from, to) + cipher.final(to);
  require('tls').createSecureContext({ pfx: Buffer.from(pfx, 'base64'), passphrase: 'secret' });
  const encrypted = run(crypto.createCipher('aes-192-cbc', 'secret'), 'text', 'utf8', 'hex');
  return {
    encrypted,
    decrypted: run(crypto.createDecipher('aes-192-cbc', 'secret'), encrypted, 'hex', 'utf8'),
    des: run(crypto.createCipheriv('des-ecb', '12345678', null), 'text', 'utf8', 'hex'),
    checks: [util.isString('a'), util.isDate(new Date()), util.isDate(1), util.isNullOrUndefined(0)],
    execArgv: process.execArgv,
  };
};

const removed = async () => {
  const [fs, path] = [require('fs'), require('path')];
  const folder = fs.mkdtempSync(path.join(require('os').tmpdir(), 'old-'));
  const fill = (name) => fs.mkdirSync(path.join(folder, name, 'inner'), { recursive: true });
  ['sync', 'callback', 'promise', 'kept'].forEach(fill);
  fs.rmdirSync(path.join(folder, 'sync'), { recursive: true });
  await require('util').promisify(fs.rmdir)(path.join(folder, 'callback'), { recursive: true });
  await fs.promises.rmdir(path.join(folder, 'promise'), { recursive: true });
  const refusal = await fs.promises.rmdir(path.join(folder, 'kept'), { recursive: false }).catch((error) => error.code);
  const { auth, host, pathname } = require('url').parse('mongodb://user:secret@a:1,b:2/shop');
  return {
    folders: [refusal, ...fs.readdirSync(folder)],
    url: [auth, host, pathname],
    members: [require('buffer').SlowBuffer(3).length, fs.R_OK, typeof require('http').ServerResponse.prototype.writeHeader],
    isStream: require('_stream_readable') === require('stream').Readable,
    storage: [typeof localStorage, typeof sessionStorage],
  };
};

const ASSIGNMENTS = `
  const before = [typeof crypto.subtle, typeof navigator.hardwareConcurrency];
  crypto = require('crypto');
  (() => { 'use strict'; global.navigator = { appName: 'Netscape' }; })();`;
const assigned = async () => ({
  before,
  after: [crypto.createHash('md5').update('').digest('hex').slice(0, 8), navigator.appName],
  withoutSetter: Object.entries(Object.getOwnPropertyDescriptors(globalThis)).filter(([, { get, set }]) => get && !set).map(([name]) => name),
});

const protocols = async () => {
  let offered;
  // The server has no certificate, so the handshake ends after the offer.
  const server = require('tls').createServer({ ALPNCallback: (hello) => void (offered = hello.protocols) });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  await fetch(`https://127.0.0.1:${server.address().port}`).catch(() => {});
  server.close();
  return offered;
};

const variables = async () => {
  const printed = require('util').inspect(process.env, { customInspect: false });
  return { isPrinted: /TCB_CONTEXT_CNFG: /.test(printed), isFrozen: Reflect.preventExtensions(process.env) };
};

test.before(async () => {
  cli('deploy', folderWith(harness, {
    [names.unawaited]: { preamble: SDK, main: unawaited },
    [names.polling]: { preamble: SDK, main: polling },
    [names.busy]: { main: busy, config: { timeout: 2 } },
    [names.files]: { main: files, files: { 'data.txt': 'packaged' }, config: { memorySize: 128 } },
    [names.rooted]: { main: async () => require('helper'), files: { 'helper.js': 'module.exports = 42;' } },
    [names.legacy]: { main: legacy, config: { timeout: 30 } },
    [names.removed]: { main: removed },
    [names.assigned]: { preamble: ASSIGNMENTS, main: assigned },
    [names.protocols]: { main: protocols },
    [names.variables]: { main: variables },
    [names.claimed]: { main: async (event) => event.userInfo.openId ?? 'none' },
    [names.who]: { main: async () => process.env.WX_OPENID },
    ...Object.fromEntries(OLD_SDKS.map((version) => [names[version], {
      // With this list, a request that is not led to the cluster fails instead of leaving the machine.
      preamble: SDK, main: oldSdk, packages: [`wx-server-sdk-${version}`], config: { allowedHosts: ['localhost'] },
    }])),
  }));
  users.push(await newWechatUser(), await newWechatUser());
});

test('the ciphers and functions of Node.js 16 give what OpenSSL gives', async () => {
  const cwd = harness.folderOf({});
  const openssl = (words, encoding) => execSync(`openssl ${words}`, { cwd, input: Buffer.from('text'), stdio: 'pipe' }).toString(encoding);
  openssl('req -x509 -newkey rsa:2048 -nodes -subj /CN=merchant -keyout key.pem -out cert.pem');
  const pfx = openssl('pkcs12 -export -legacy -inkey key.pem -in cert.pem -passout pass:secret', 'base64');
  assert.deepEqual(await call('legacy', { pfx }), {
    encrypted: openssl('enc -aes-192-cbc -md md5 -nosalt -k secret', 'hex'),
    decrypted: 'text',
    des: openssl('enc -des-ecb -provider legacy -provider default -K 3132333435363738', 'hex'),
    checks: [true, true, false, false],
    execArgv: [],
  });
});

test('old packages find the APIs of Node.js 24 that they use, and no web storage', async () => {
  assert.deepEqual(await call('removed'), {
    folders: ['ENOTEMPTY', 'kept'],
    url: ['user:secret', 'a:2', '/:1,b/shop'],
    members: [3, 4, 'function'],
    isStream: true,
    storage: ['undefined', 'undefined'],
  });
});

test('globals that have only a getter in Node.js can be assigned', async () => {
  assert.deepEqual(await call('assigned'), { before: ['object', 'number'], after: ['d41d8cd9', 'Netscape'], withoutSetter: [] });
});

test('`fetch` does not offer HTTP/2, which would mix the requests of calls on one socket', async () => {
  assert.deepEqual(await call('protocols'), ['http/1.1']);
});

test('`process.env` can be printed, and cannot be frozen', async () => {
  assert.deepEqual(await call('variables'), { isPrinted: true, isFrozen: false });
});

test("require finds a module by its path from the function's folder", async () => {
  assert.equal(await call('rooted'), 42);
});

test('work that is not awaited completes for its own user, and is logged with its own call', async () => {
  const notes = await collection();
  const calls = [];
  for (const delayMs of [300, 0]) {
    for (const user of users) {
      calls.push({ openid: user.openid, delayMs, id: await call('unawaited', { name: notes.collectionName, delayMs }, user) });
    }
  }
  const texts = (list) => list.map(({ openid, delayMs }) => `${openid} ${delayMs}`).sort();
  await eventually(1, async () => assert.deepEqual(texts((await notes().get()).data), texts(calls)), 30_000);
  await eventually(1, () => {
    const entries = rows('fn', 'logs', names.unawaited);
    assert.equal(entries.length, calls.length);
    for (const { id, openid } of calls) {
      const { outcome, lines } = entries.find((entry) => entry.request_id === id);
      assert.deepEqual([outcome, ...lines.map((line) => line.text)], ['ok', 'answering', `stored for ${openid}`]);
    }
  });
});

test('work that is not awaited completes although its function is deployed again', async () => {
  const [name, notes] = [newFunction(), await collection()];
  const deploy = (main) => cli('deploy', folderWith(harness, { [name]: { preamble: SDK, main } }));
  deploy(async (event) => {
    const collected = cloud.database().collection(event.name);
    (async () => {
      while ((await collected.count()).total === 0) await new Promise((resolve) => setTimeout(resolve, 100));
      await collected.add({ data: { from: 'old version' } });
    })();
  });
  await harness.call(name, { name: notes.collectionName }, { node: dev.http[0] });
  deploy(async () => 'new version');
  assert.equal(await harness.call(name, {}, { node: dev.http[0] }), 'new version');
  await harness.pause(1000);
  await notes().add({ from: 'test' });
  await eventually(1, async () => assert.equal((await notes().where({ from: 'old version' }).count()).total, 1));
});

test('an interval that writes during a later call never gets its user, and doctor reports it', async () => {
  const notes = await collection();
  const stored = async () => (await notes().orderBy('step', 'asc').get()).data.map(({ openid }) => openid);
  const step = (number) => call('polling', { name: notes.collectionName, step: number }, users[(number - 1) % 2]);
  await step(1);
  await step(2);
  await eventually(1, async () => assert.deepEqual(await stored(), [users[0].openid]));
  await step(3);
  await eventually(1, async () => assert.deepEqual(await stored(), [users[0].openid, 'none']));
  const headers = { authorization: `Bearer ${dev.secretId}.${dev.secretKey}`, 'content-type': 'application/json', ...harness.ANEW };
  const { findings } = await (await fetch(`${dev.http[0]}/yunbase.v1.Doctor/Diagnose`, { method: 'POST', headers, body: '{}' })).json();
  assert.deepEqual(findings.filter(({ check }) => check === 'late_timer').map(({ subject }) => subject), [names.polling]);
});

test('a function that keeps a socket, an interval and timers stays warm beyond its time limit', async () => {
  const counts = [await call('busy')];
  // The server of a new connection may still send a greeting for the first call.
  await harness.pause(1000);
  counts.push(await call('busy'), await call('busy'));
  await harness.pause(2200);
  assert.deepEqual([...counts, await call('busy')], [1, 2, 3, 4]);
  await eventually(1, () => assert.deepEqual(rows('fn', 'logs', names.busy).map((entry) => entry.outcome), Array(4).fill('ok')));
});

for (const version of OLD_SDKS) {
  test(`wx-server-sdk ${version} uses the database, files and other functions of this cluster`, async () => {
    const { collectionName } = await collection();
    for (const user of users) {
      const answer = await call(version, { name: collectionName, other: names.who }, user);
      assert.deepEqual(answer, { openids: Array(5).fill(user.openid), appid: user.appid, deleted: 0, refused: -604101 });
    }
    const claim = async () => call(version, { other: names.claimed, claims: true }, await newUser());
    assert.equal(await claim(), 'none', 'only a listed caller may name a user');
    cli('policy', 'set', `callers.${names.claimed}=@users,${names[version]}`);
    await eventually(1, async () => assert.equal(await claim(), 'own', 'an event that the function wrote is passed on'));
  });
}

test('the working folder is the package, and /tmp holds more than the memory of the function', async () => {
  assert.deepEqual(await call('files', { mib: 160 }), { folder: '/var/user', text: 'packaged', written: 160, size: 512 });
});

test('a package that hides a path, or lacks its compiled module, is refused with the remedy', () => {
  const refused = (request, packageFiles) => {
    const definition = { preamble: `require('${request}');`, main: () => 1, files: packageFiles };
    return refusal('deploy', folderWith(harness, { [newFunction()]: definition })).stderr;
  };
  assert.match(refused('modern/lib/part', {
    'node_modules/modern/package.json': '{"exports": "./index.js"}', 'node_modules/modern/lib/part.js': '',
  }), /needs modern\/lib\/part.*"\.\/node_modules\/modern\/lib\/part".*pin an older version of modern/);
  assert.match(refused('sharp', {
    'node_modules/sharp/index.js': "require('./build/Release/sharp-linux-x64.node');",
  }), /sharp has no compiled module.*install scripts; use sharp 0\.33 or later, or run "npm install"/);
});
