'use strict';
// The database requests and calls of functions over the worker's channel: the same outcomes as over HTTP, each caller's own identity, fresh reads,
// and what follows for repeated calls and for the number of workers.

const test = require('node:test');
const assert = require('node:assert/strict');
const { readFileSync, writeFileSync } = require('node:fs');
const http = require('node:http');
const path = require('node:path');

require('../clients/js/own-cluster')({ portOffset: 1300, env: { YUNBASE_FUNCTIONS_ALLOWED_NETWORKS: '127.0.0.2/32' } });
const { ANEW, call, cli, collection, db, dev, eventually, folderOf, install, newName, packages, pause, together } = require('./harness');
const { newWechatUser } = require('./callers');
const { listen } = require('./network-servers');
const { until } = require('../lib/wait');

/** The node provides the first two. Together they contain every release in `sdk.js`. */
const PROVIDED = ['wx-server-sdk', '@cloudbase/node-sdk'];
const OWN = ['wx-server-sdk-2', 'node-sdk-2', 'node-sdk-2.4', 'node-sdk-2.9'];

/** The function runs the code that it is sent, with `cloud`, `db` and `event`. */
const RUNS_CODE = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
const db = cloud.database();
exports.main = async (event) => eval(event.code)(event);`;
/* global cloud */
const run = (code, data, { name = 'single', ...options } = {}) => call(name, { code: String(code), ...data }, options);
const attempt = (key, number) => ({ 'idempotency-key': key, 'x-yunbase-attempt': String(number) });

const named = async (documents) => (await collection(documents))();

async function outside(handle) {
  return `http://127.0.0.2:${await listen(http.createServer(handle), '127.0.0.2')}`;
}

/** Repeats the request that `prepare` returns until it takes at most `most` read barriers. Background jobs and slow calls only add some. */
async function untilBarriers(node, most, prepare) {
  // Group 0 has no data of apps.
  const barriers = async () => (await (await fetch(`${node}/metrics`, { headers: ANEW })).text())
    .matchAll(/group_reads_total\{group="[1-9]\d*"\} (\d+)/g).reduce((sum, [, count]) => sum + Number(count), 0);
  await until(async () => {
    const [request, before] = [await prepare(), await barriers()];
    await request();
    const taken = await barriers() - before;
    return taken >= 1 && taken <= most;
  }, { failOnError: true });
}

test.before(async () => {
  const cases = readFileSync(path.join(__dirname, 'transport-cases.js'), 'utf8');
  const helpers = Array.from({ length: 3000 }, (_, n) => `exports.f${n} = (function () { return ${n}; });`).join('\n');
  const folder = folderOf({
    cases: { source: cases, timeout: 60, memorySize: 512 },
    single: { source: RUNS_CODE, timeout: 60 },
    shared: { source: RUNS_CODE, timeout: 60, concurrency: 16 },
    overHttp: { source: RUNS_CODE, envVariables: { DATABASE_TRANSPORT: 'http' } },
    waits: { source: RUNS_CODE, timeout: 60 },
    computes: 'exports.main = async () => { for (const end = Date.now() + 2; Date.now() < end;); return performance.timeOrigin; }',
    large: `${helpers}
      const folder = require('module').getCompileCacheDir();
      const entries = require('fs').readdirSync(folder).length;
      exports.main = async (exits) => (exits ? process.exit() : [entries, require('fs').existsSync(folder)]);`,
  });
  writeFileSync(path.join(folder, 'cases/package.json'), JSON.stringify({ dependencies: Object.fromEntries(OWN.map((name) => [name, '2'])) }));
  install(path.join(folder, 'cases'));
  cli('deploy', folder);
  cli('env', 'alias', 'add', 'former');
  const typed = [{ $oid: '0123456789abcdef01234567' }, { $numberLong: '9007199254740993' }, { $binary: { base64: 'YWI=', subType: '00' } },
    { $regularExpression: { pattern: 'a.b', options: 'i' } }, { $timestamp: { t: 1, i: 2 } }];
  writeFileSync(path.join(folder, 'typed.jsonl'), typed.map((value, _id) => JSON.stringify({ _id: `t${_id}`, value, n: _id })).join('\n'));
  await db().createCollection('typed');
  cli('db', 'import', 'typed', path.join(folder, 'typed.jsonl'));
});

for (const sdk of [...PROVIDED, ...OWN]) {
  test(`${sdk} gives the same results and errors over both transports`, async () => {
    const through = (transport) => call('cases', { sdk, transport, name: newName() }, { node: dev.http[0] });
    const [plain, direct] = [await through('http'), await through('direct')];
    // A development node lists the collections that exist, and each run adds one.
    const comparable = ({ outcomes }) => Object.entries(outcomes).map(([name, text]) => [name, text.replaceAll(/an existing one: [^"]*/g, '')]);
    assert.deepEqual(comparable(direct), comparable(plain));
    assert.match(direct.outcomes.readsItsWrite, /value: 8\b/);
    assert.match(direct.outcomes.all, /2023-11-14T22:13:20\.123Z/);
    assert.match(direct.outcomes.otherEnvironment, /the key is for environment/);
    assert.match(direct.outcomes.callContext, /,scf/);
    assert.match(direct.outcomes.callMissing, /`absent` does not exist/);
    // `wx-server-sdk` ignores a key in a later `init`.
    assert.deepEqual(direct.overHttp, sdk.startsWith('wx-') ? ['callLarge', 'large'] : ['callLarge', 'large', 'wrongKey']);
    assert.ok(plain.overHttp.length > 20, String(plain.overHttp));
  });
}

test('the error of an awaited call of wx-server-sdk has the line of the function', async () => {
  const stacks = await run(async () => {
    const absent = cloud.database().collection('absent');
    const requests = [() => absent.get(), () => absent.doc('a').get(), () => absent.add({ data: {} }), () => cloud.callFunction({ name: 'absent' })];
    async function ownCode(request) {
      await request();
    }
    return Promise.all(requests.map((request) => ownCode(request).catch((error) => error.stack)));
  });
  assert.equal(stacks.length, 4);
  for (const stack of stacks) assert.match(stack, /\n +at async ownCode /);
});

test('the faster parser of documents agrees with that of the bson package', (t) => {
  // The package gives the current time for a date that it cannot read.
  t.mock.timers.enable({ apis: ['Date'] });
  const original = packages('bson').EJSON.parse;
  const EJSON = { parse: original };
  require('../../workers/src/worker/js/ejson').acceptObjects(EJSON);
  const names = ['a', '', '__proto__', '$date', '$numberInt', '$numberLong', '$numberDouble', '$undefined', '$ref', '$id', '$regex', '$x'];
  const leaves = ['1', '-1.5', 'null', 'true', '"7"', '"-0"', '"NaN"', '""', '"9007199254740993"', '"2020-01-01T00:00:00Z"', '[]', '{}'];
  const objects = (values) => names.flatMap((name) => values.flatMap((value) => [`{"${name}":${value}}`, `{"b":[${value}],"${name}":${value}}`]));
  const outcome = (parse, text) => {
    try {
      return require('node:util').inspect(parse(text), { depth: null });
    } catch (error) {
      return `throws ${error.message}`;
    }
  };
  for (const text of [...objects(leaves), ...objects(objects(leaves))]) {
    for (const parse of [EJSON.parse, (json) => EJSON.parse(JSON.parse(json))]) assert.equal(outcome(parse, text), outcome(original, text), text);
  }
});

test('a document that is not copied equals the copy that the SDK would make', () => {
  const { Util } = packages('@cloudbase/database/dist/commonjs/util');
  const skipping = { formatField: Util.formatField };
  require('../../workers/src/worker/js/ejson').skipCopies(skipping);
  const { EJSON } = packages('bson');
  const names = ['a', '0', '__proto__', 'constructor', 'type', 'coordinates', '$date'];
  const leaves = [
    '0', '5', 'null', '"a"', '[]', '{}', '{"$date":5}', '{"$oid":"0123456789abcdef01234567"}', '{"$numberDecimal":"1.5"}',
    '{"$binary":{"base64":"AQ==","subType":"00"}}', '{"type":"Point","coordinates":[1,2]}', '{"type":"LineString","coordinates":[[1,2],[3,4]]}',
  ];
  const objects = (values) => names.flatMap((name) => values.flatMap((value) => [`{"${name}":${value}}`, `{"b":1,"${name}":[${value}]}`]));
  const outcome = (owner, parse, text) => {
    try {
      return require('node:util').inspect(owner.formatResDocumentData([parse(text)]), { depth: null });
    } catch (error) {
      return `throws ${error.message}`;
    }
  };
  // The package gives the current time for a date that it cannot read, so those are parsed as plain JSON only.
  for (const text of [...leaves, ...objects(leaves), ...objects(objects(leaves))]) {
    const parsers = /"\$date":(?!5})/.test(text) ? [JSON.parse] : [JSON.parse, EJSON.parse];
    for (const parse of parsers) assert.equal(outcome(skipping, parse, text), outcome(Util, parse, text), text);
  }
  const order = { _id: 'a', at: new Date(), items: [{ count: 1 }] };
  assert.equal(skipping.formatResDocumentData([order])[0], order);
});

test('concurrent calls in one worker keep their own identity across requests', async () => {
  const users = await Promise.all([1, 2, 3, 4].map(newWechatUser));
  const name = (await named()).name;
  const code = async ({ name, n }) => {
    const notes = db.collection(name);
    const seen = [];
    for (let step = 0; step < 3; step++) {
      await notes.add({ data: { n, by: cloud.getWXContext().OPENID } });
      const { data } = await notes.where({ n }).get();
      seen.push(cloud.getWXContext().OPENID, ...data.map(({ by }) => by));
    }
    const { requestId } = await require('@cloudbase/node-sdk').init({ env: process.env.TCB_ENV }).database().collection(name).count();
    return { seen: [...new Set(seen)], isOwnRequest: requestId.startsWith(process.env.TCB_SEQID) };
  };
  await together(80, 16, async (n) => {
    const { token, openid } = users[n % users.length];
    assert.deepEqual(await run(code, { name, n }, { name: 'shared', token, node: dev.http[0] }), { seen: [openid], isOwnRequest: true });
  });
});

test('a query reflects a write that the function or its nested call has just heard of, on every node', async () => {
  const counters = await named([{ _id: 'c', n: 0 }]);
  let n = 0;
  const url = await outside(async (_, response) => {
    await counters.doc('c').update({ n: ++n });
    response.setHeader('connection', 'close').end(String(n));
  });
  const code = async ({ name, url, isNested }) => {
    const counter = db.collection(name).doc('c');
    const hear = async (event) => Number(await (await fetch(event.url)).text());
    await counter.get();
    const announced = isNested ? (await cloud.callFunction({ name: 'shared', data: { code: String(hear), url } })).result : await hear({ url });
    return (await counter.get()).data.n - announced;
  };
  for (let round = 0; round < 60; round++) assert.equal(await run(code, { name: counters.name, url, isNested: round % 2 === 1 }), 0);
});

test('the queries of a call and of its nested calls share one read barrier', async () => {
  const { name } = await named([{ _id: 'c' }]);
  const code = async (event) => {
    const read = async (given) => (await db.collection(given.name).doc('c').get()).data._id;
    const first = await read(event);
    const { result } = await cloud.callFunction({ name: 'shared', data: { code: String(read), name: event.name } });
    return first + result + await read(event);
  };
  for (const node of dev.http) {
    await untilBarriers(node, 1, async () => async () => assert.equal(await run(code, { name }, { node }), 'ccc'));
  }
});

test("a user's first call loads her quota and her ids behind the barrier of her session check", async (t) => {
  cli('policy', 'set', 'user.calls_per_day=1000000');
  t.after(() => cli('policy', 'set', 'user.calls_per_day=unlimited'));
  const [node] = dev.http;
  // Her quota and her ids would take three more. A new user usually also causes one in the background.
  await untilBarriers(node, 2, async () => {
    const { token } = await newWechatUser();
    return () => run(() => 1, {}, { token, node });
  });
});

test('a revoked session is refused while the calls of a function are queued', async () => {
  const [busy, revoked] = [await newWechatUser(), await newWechatUser()];
  let isOver = false;
  const load = together(12, 12, async () => {
    while (!isOver) await call('computes', {}, { token: busy.token, node: dev.http[2] });
  });
  try {
    await call('computes', {}, { token: revoked.token, node: dev.http[2] });
    const headers = { 'content-type': 'application/json' };
    await fetch(`${dev.http[0]}/auth/v1/revoke`, { method: 'POST', headers, body: JSON.stringify({ token: revoked.token }) });
    await assert.rejects(call('computes', {}, { token: revoked.token, node: dev.http[2] }), /session has ended/);
  } finally {
    isOver = true;
    await load;
  }
});

test('a request that takes too long fails as over HTTP', async () => {
  const { name } = await named([{ _id: 'a' }]);
  const code = ({ name, transport }) => {
    process.env.DATABASE_TRANSPORT = transport;
    const slow = require('@cloudbase/node-sdk').init({ env: process.env.TCB_ENV, timeout: 5 }).database().collection(name).aggregate();
    const sum = (input) => ({ $sum: { $map: { input: { $range: [0, 1000] }, in: input } } });
    return slow.project({ n: sum(sum('$$this')) }).end().then(() => 'finished', ({ code, message }) => `${code} ${message}`)
      .finally(() => delete process.env.DATABASE_TRANSPORT);
  };
  assert.equal(await run(code, { name, transport: 'direct' }), 'ESOCKETTIMEDOUT request timeout');
  assert.match(await run(code, { name, transport: 'http' }), /^E(SOCKET)?TIMEDOUT (request|connect) timeout$/);
});

test('a nested call has the same user, depth and time limit over both transports', async () => {
  const { token, openid } = await newWechatUser();
  const code = async ({ code, transport, depth = 0 }) => {
    const app = require('@cloudbase/node-sdk').init({ env: process.env.TCB_ENV });
    const send = (data, options) => {
      process.env.DATABASE_TRANSPORT = transport;
      return app.callFunction({ name: 'shared', data }, options).finally(() => delete process.env.DATABASE_TRANSPORT);
    };
    const deepest = await send({ code, transport, depth: depth + 1 })
      .then(({ result }) => result, ({ message }) => [depth, cloud.getWXContext().OPENID, message]);
    if (depth > 0) return deepest;
    const late = await send({ code: '() => new Promise((done) => setTimeout(done, 3000))' }, { timeout: 500 }).catch((error) => error);
    return [...deepest, late.code, late.message];
  };
  const through = (transport) => run(code, { transport }, { token, node: dev.http[0] });
  const direct = await through('direct');
  assert.deepEqual(direct, await through('http'));
  assert.match(direct.join(' '), new RegExp(`${openid} function call depth reached .* ESOCKETTIMEDOUT`));
});

test('a nested call goes on when its parent exits', async () => {
  const journal = await named();
  const code = ({ name }) => {
    cloud.callFunction({ name: 'shared', data: { code: `() => db.collection('${name}').add({ data: {} })` } });
    return new Promise(() => setImmediate(() => process.exit()));
  };
  await assert.rejects(run(code, { name: journal.name }), /exited/);
  await eventually(1, async () => assert.equal((await journal.count()).total, 1));
});

test('nested calls leave room on the channel for queries', async () => {
  const [{ name }, held] = [await named(), []];
  let isOpen = false;
  const url = await outside((request, response) => {
    held.push(response);
    isOpen ||= request.url === '/open';
    if (isOpen) held.splice(0).forEach((one) => one.setHeader('connection', 'close').end());
  });
  const code = async ({ name, url }) => {
    const app = require('@cloudbase/node-sdk').init({ env: process.env.TCB_ENV, timeout: 50_000 });
    const waits = () => app.callFunction({ name: 'shared', data: { code: '({ url }) => fetch(url).then(() => 1)', url } });
    const all = Promise.all(Array.from({ length: 70 }, waits));
    await new Promise(setImmediate);
    await db.collection(name).count();
    await fetch(`${url}/open`);
    return (await all).length;
  };
  assert.equal(await run(code, { name, url }), 70);
});

test('a function that waits one second for an outside server serves 20 calls at once', async () => {
  let [open, most] = [0, 0];
  const url = await outside(async (_, response) => {
    most = Math.max(most, ++open);
    await pause(1000);
    open -= 1;
    response.end();
  });
  const deadline = Date.now() + 90_000;
  await together(20, 20, async () => {
    while (most < 20 && Date.now() < deadline) {
      // A call may wait too long for its worker on a slow machine.
      await run(({ url }) => fetch(url).then(() => 0), { url }, { name: 'waits', node: dev.http[0] })
        .catch((error) => assert.equal(error.code, 'FUNCTION_EXCEED_RESOURCE_LIMIT'));
    }
  });
  assert.equal(most, 20);
  cli('fn', 'delete', 'waits', '--yes');
});

test('a function that only computes does not get a worker for each caller', async () => {
  const workers = new Set();
  await together(600, 32, async () => workers.add(await call('computes', {}, { node: dev.http[1] })));
  assert.ok(workers.size <= Math.min(19, 2 * require('node:os').availableParallelism() + 2), `${workers.size} workers`);
});

test('a later attempt of a call gets the outcome of the first, on any node and at any time', async () => {
  const journal = await named();
  const effects = {
    awaited: async ({ name, key }) => (await db.collection(name).add({ data: { key } })) && Math.random(),
    slow: async ({ name, key }) => (await new Promise((done) => setTimeout(done, 300, true))) && (await db.collection(name).add({ data: { key } })) && Math.random(),
    unawaited: async ({ name, key }) => db.collection(name).add({ data: { key } }) && Math.random(),
    later: async ({ name, key }) => setTimeout(() => db.collection(name).add({ data: { key } }), 50) && Math.random(),
    threadPool: async ({ name, key }) => require('zlib').gzip(key, () => db.collection(name).add({ data: { key } })) ?? Math.random(),
    unreferenced: async ({ name, key }) => setTimeout(() => db.collection(name).add({ data: { key } }), 20).unref() && Math.random(),
    nested: ({ name, key }) => cloud.callFunction({ name: 'shared', data: { code: `() => db.collection('${name}').add({ data: { key: '${key}' } })` } }).then(Math.random),
  };
  for (const [title, code] of Object.entries(effects)) {
    const send = (key, number, node) => run(code, { name: journal.name, key }, { headers: attempt(key, number), node: dev.http[node] });
    const [raced, overtaken] = [newName(), newName()];
    const results = [...await Promise.all([send(raced, 1, 0), send(raced, 2, 1), send(raced, 3, 2)]), await send(raced, 4, 1)];
    assert.equal(new Set(results).size, 1, title);
    assert.equal(await send(overtaken, 2, 1), await send(overtaken, 1, 0), title);
    const after = newName();
    const first = await send(after, 1, 0);
    assert.deepEqual([await send(after, 1, 0), await send(after, 2, 2)], [first, first], title);
    for (const key of [raced, overtaken, after]) await eventually(1, async () => assert.equal((await journal.where({ key }).count()).total, 1));
  }
});

test('a first attempt that only queries stores nothing, and one that calls outside or fails does', async () => {
  const [{ name }, url] = [await named(), await outside((_, response) => response.setHeader('connection', 'close').end())];
  const isRepeated = async (code, headers = attempt, fn = 'single') => {
    const key = newName();
    const send = (number) => run(code, { name, url }, { name: fn, headers: headers(key, number), node: dev.http[2] }).catch(({ message }) => message);
    return await send(1) !== await send(2);
  };
  const queries = ({ name }) => db.collection(name).count().then(Math.random);
  // Until the connections and timers of earlier tests have ended, the node cannot rule out an effect.
  await eventually(1, async () => assert.equal(await isRepeated(queries), true), 30_000);
  assert.equal(await isRepeated(queries, (key) => ({ 'idempotency-key': key })), false);
  assert.equal(await isRepeated(queries, attempt, 'overHttp'), false);
  assert.equal(await isRepeated(({ url }) => fetch(url).then(Math.random)), false);
  assert.equal(await isRepeated(() => Promise.reject(new Error(Math.random()))), false);
  await assert.rejects(run(queries, { name }, { headers: attempt('key', 0) }), /X-Yunbase-Attempt/);
});

test('the next worker of a function gets the compiled code of the first', async () => {
  const node = dev.http[0];
  // The cache's folder is removed when the code has been sent.
  await eventually(1, async () => assert.deepEqual(await call('large', false, { node }), [0, false]));
  await assert.rejects(call('large', true, { node }), /exited/);
  assert.ok((await call('large', false, { node }))[0] > 0);
});

// This is last, because calls that name no environment need there to be only one.
test('a call from a purged environment leaves neither its outcome nor its log in a new one of the same name', async () => {
  let respond;
  const waiting = new Promise((resolve) => (respond = resolve));
  const url = await outside((_, response) => respond(response));
  const folder = folderOf({ late: { source: RUNS_CODE, timeout: 60 } });
  const create = () => [cli('env', 'create', 'reused'), cli('deploy', folder, '--env', 'reused')];
  const send = (number, code) => run(code, { url }, { name: 'late?env=reused', headers: attempt('key', number), node: dev.http[0] });
  create();
  const first = send(1, async ({ url }) => console.log('old secret') ?? (await fetch(url)).text());
  const response = await waiting;
  cli('env', 'delete', 'reused', '--yes');
  cli('env', 'purge', 'reused', '--yes');
  create();
  response.end('old');
  assert.equal(await first, 'old');
  assert.equal(await send(2, () => console.log('new line') ?? 'new'), 'new');
  await eventually(1, () => assert.match(cli('fn', 'logs', 'late', '--env', 'reused'), /new line/));
  assert.doesNotMatch(cli('fn', 'logs', 'late', '--env', 'reused'), /old secret/);
});
