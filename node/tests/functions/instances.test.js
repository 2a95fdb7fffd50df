'use strict';
// What the instances in a shared worker keep apart, which functions get their own processes, and what one function can cost the others.

const assert = require('node:assert/strict');
const path = require('node:path');
const { after, before, describe, test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { scratch, write } = require('../lib/programs');
const { retry, until } = require('../lib/wait');
const { startStandIn } = require('../wechat/stand-in');
const { FUNCTIONS, listing } = require('./instances-functions');

const PORT = 23900;
const APPID = 'wx00000000000001';
/** The most instances of a function that keeps intervals or connections. */
const LIMITED_MAX = 20;
const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`, { total_memory_mib: 4096 });
const KEY = `${cluster.secretId}.${cluster.secretKey}`;

/** Four WeChat users, as `{openid, token}`. */
const users = [];
let meetings = 0;
let wechat;

async function post(route, body, token) {
  const headers = { 'content-type': 'application/json', connection: 'close', ...(token && { authorization: `Bearer ${token}` }) };
  const response = await fetch(cluster.url + route, { method: 'POST', headers, body: JSON.stringify(body) });
  const answer = await response.json();
  if (!response.ok) throw new Error(`${route}: ${JSON.stringify(answer)}`);
  return answer;
}

/** Returns `{worker, instance, calls, value}`. */
const call = (name, event = {}, token = KEY) => post(`/v1/functions/${name}?env=${cluster.env}`, event, token);
const valuesOf = (answers) => answers.map(({ value }) => value);
const distinct = (answers, member) => new Set(answers.map((answer) => answer[member])).size;
const marks = async (tag) => (await call('marks', { tag })).value;

/** Makes calls, each `[name, event, token]`, that all wait for each other in one worker. */
async function overlapping(calls) {
  const meeting = { tag: `meeting-${++meetings}`, count: calls.length };
  const answers = await Promise.all(calls.map(([name, event, token]) => call(name, { ...event, ...meeting }, token)));
  assert.equal(distinct(answers, 'worker'), 1, 'the calls share a worker');
  return answers;
}

/** `true`, or the reason that `fn list` gives why a function does not share. */
async function sharing(name) {
  const row = JSON.parse(await cluster.cli('fn', 'list', '-o', 'json')).find((one) => one.function === name);
  return row.shared || row.why_not;
}

/** Asserts that a function returns `value` from a process of its own, for `reason`. */
async function assertAlone(name, value, reason) {
  const answer = await call(name);
  assert.deepEqual(answer.value, value, name);
  assert.notEqual(answer.worker, (await call('plain')).worker, name);
  assert.match(String(await sharing(name)), reason);
}

async function deploy(env, functions) {
  for (const [name, { source, files, ...config }] of Object.entries(functions)) {
    const all = { ...files, 'index.js': source, 'config.json': JSON.stringify(config) };
    for (const [file, text] of Object.entries(all)) write(`${env}/${name}/${file}`, text);
  }
  await cluster.cli('deploy', path.join(scratch, env), '--env', env);
}

before(async () => {
  await cluster.bootstrap();
  await deploy(cluster.env, FUNCTIONS);
  await call('marks', { create: true });
  wechat = await startStandIn({ apps: { [APPID]: 'secret' } });
  await cluster.cli('auth', 'wechat', 'set', APPID, '--secret-file', write('app-secret', 'secret'), '--base-url', wechat.url);
  const auth = (route, body) => post(`/auth/v1/${route}?client_id=${cluster.env}`, body);
  for (const openid of ['o-ann', 'o-bob', 'o-cai', 'o-dan']) {
    const { provider_token } = await auth('provider/token', { provider_id: APPID, provider_code: openid, provider_params: { provider_code_type: 'open_id', appid: APPID } });
    users.push({ openid, token: (await auth('signin/with/provider', { provider_token })).access_token });
  }
});
after(() => wechat?.close());

test('concurrent calls have their own identity, module variables, globals, variables, working directory and /tmp', async () => {
  const calls = ['state-a', 'state-b'].flatMap((name) => users.map(({ openid, token }) => [name, { me: `${name}-${openid}`, openid }, token]));
  const answers = await overlapping(calls);
  assert.equal(distinct(answers, 'instance'), calls.length);
  assert.deepEqual(valuesOf(answers), calls.map(([name, { me, openid }]) => ({
    openid, variable: me, store: me, declared: me, undeclared: me, env: me, tmp: me, relative: me, cwd: `/tmp/${me}`, listing: ['same.txt', me], configured: name,
  })));
  const bystander = await call('no-state');
  assert.equal(bystander.worker, answers[0].worker);
  assert.deepEqual(bystander.value, ['undefined', 'undefined', 'undefined', 'undefined', '/var/user', []]);
});

test('each function keeps its settings of cloud.init and setThrowOnCode', async () => {
  assert.deepEqual(valuesOf(await overlapping([['init-strict'], ['init-lenient']])), ['threw', 'returned']);
  assert.deepEqual(valuesOf(await overlapping([['code-strict'], ['code-lenient']])), [['threw', 'threw'], ['returned', 'returned']]);
});

test('database dates are instances of Date, with the Format of the function that reads them', async () => {
  const answers = await overlapping([['date-year'], ['date-month'], ['date-none'], ['date-year'], ['date-month']]);
  assert.deepEqual(valuesOf(answers), [[true, 2020], [true, 3], [true, null], [true, 2020], [true, 3]]);
});

test('TZ and NODE_TLS_REJECT_UNAUTHORIZED apply only to the function that sets them', async () => {
  const plain = await call('plain');
  const [offset] = plain.value;
  assert.notEqual(offset, -540);
  for (const [name, value] of [['zone-configured', [-540, null]], ['tls-configured', [offset, '0']]]) {
    const answer = await call(name);
    assert.deepEqual([answer.value, answer.worker === plain.worker, await sharing(name)], [value, false, true]);
  }
  await assertAlone('zone-in-code', [-540, null], /index\.js sets the variable TZ/);
  await assertAlone('zone-in-package', [-540, null], /sets the variable TZ/);
  await assertAlone('tls-in-code', [offset, '0'], /sets the variable NODE_TLS_REJECT_UNAUTHORIZED/);
  const { worker, value } = await call('plain');
  assert.deepEqual([worker, value], [plain.worker, [offset, null]]);
});

test('an ES module gives a function its own processes, also one in a package', async () => {
  await assertAlone('es-own', 42, /own\.mjs is not a CommonJS module/);
  const pair = users.slice(0, 2);
  for (const [name, reason] of [['es-package', /modern.index\.js is not a CommonJS/], ['es-in-package', /old.index\.js uses import/], ['es-evaluated', /uses import/]]) {
    const answers = await Promise.all(pair.map(({ token }) => call(name, { tag: name, count: pair.length }, token)));
    assert.deepEqual(valuesOf(answers), pair.map(({ openid }) => openid), name);
    assert.match(String(await sharing(name)), reason);
  }
  assert.deepEqual([(await call('es-mentioned')).value, await sharing('es-mentioned')], [42, true]);
});

test('a package that offers both an ES module and CommonJS to require lets its function share', async () => {
  assert.deepEqual([(await call('es-or-commonjs')).value, await sharing('es-or-commonjs')], [42, true]);
  await assertAlone('es-sync-only', 42, /sync\.mjs is not a CommonJS module/);
});

test('an ES module that is required during overlapping calls serves only one of them', async () => {
  const pair = users.slice(0, 2);
  const answer = ({ openid, token }) => call('es-late', { tag: 'es-late', count: pair.length }, token).then(({ value }) => value === openid, (error) => /cannot use it together/.test(error.message) && 'refused');
  assert.deepEqual((await Promise.all(pair.map(answer))).sort(), ['refused', true]);
  assert.deepEqual(await Promise.all(pair.map(answer)), [true, true]);
});

test('import() gives a function its own processes', async () => {
  await assertAlone('es-imported', 42, /uses import\(\)/);
});

test('child processes and a large memorySize give a function its own processes', async () => {
  await assertAlone('child', 42, /uses the module child_process/);
  await assertAlone('child-in-package', 42, /uses the module child_process/);
  await assertAlone('large', 42, /memory limit is above 512 MiB/);
});

test('functions with Bluebird, address or nodemailer share, until they start a process', async () => {
  const names = ['promises-a', 'promises-b', 'child-in-address', 'child-in-nodemailer'];
  assert.deepEqual(valuesOf(await overlapping(names.map((name) => [name]))), [true, true, 42, 42]);
  for (const name of names) assert.equal(await sharing(name), true, name);
  assert.equal((await call('child-in-nodemailer', { run: true })).value, 42);
  await assertAlone('child-in-nodemailer', 42, /uses the module child_process/);
});

test('each function finds its own read-only package at /var/user', async () => {
  const answers = [await call('files-a'), await call('files-b')];
  assert.equal(distinct(answers, 'worker'), 1);
  assert.deepEqual(valuesOf(answers), ['a', 'b'].map((text) => ['/var/user', '/var/user', 'EROFS', text, text, text, text]));
});

test('a worker has no package or secret of another environment, or of a function with other secrets', async () => {
  await cluster.cli('env', 'create', 'other');
  await deploy('other', { 'open-a': listing('foreign') });
  for (const name of ['secret-a', 'secret-b']) {
    const rpc = (method, message) => post(`/yunbase.v1.Functions/${method}`, { env: cluster.env, name, ...message }, KEY);
    await rpc('Configure', { secrets: { KEY: `key of ${name}` } });
    // The first version had no secret, so its package is in the worker of the others.
    await rpc('DeploySource', { force: true, files: [{ path: 'label.txt', text: name }] });
  }
  const callAll = async () => [
    ...await Promise.all(['open-a', 'open-b', 'secret-a', 'secret-b'].map((name) => call(name))),
    JSON.parse(await cluster.cli('fn', 'invoke', 'open-a', '--env', 'other')),
  ];
  await callAll();
  const answers = await callAll();
  assert.equal(distinct(answers, 'worker'), 4);
  assert.deepEqual(valuesOf(answers), [
    { labels: ['open-a', 'open-b'], secret: null },
    { labels: ['open-a', 'open-b'], secret: null },
    { labels: ['secret-a'], secret: 'key of secret-a' },
    { labels: ['secret-b'], secret: 'key of secret-b' },
    { labels: ['foreign'], secret: null },
  ]);
});

test('a callback that has lost its context has the identity of its instance\'s only call, or none', async () => {
  for (const [name, isRecovered] of [['lost', true], ['lost-concurrent', false]]) {
    const answers = await overlapping(users.map(({ token }) => [name, {}, token]));
    assert.deepEqual(valuesOf(answers), users.map(({ openid }) => [isRecovered ? openid : null, openid]), name);
  }
});

test('a call that times out while it waits costs only its instance', async () => {
  const [neighbour, first] = [await call('plain'), await call('waits')];
  await assert.rejects(call('waits', { hang: true }), /TIME_LIMIT|time limit|timed out/i);
  const next = await call('waits');
  assert.deepEqual([next.worker, next.instance === first.instance, next.calls], [first.worker, false, 1]);
  // The ticks are counted on a function of Node.js, which outlives the instance.
  const [ticks] = next.value;
  assert.ok(ticks > 0);
  assert.deepEqual((await call('waits', { ms: 50 })).value, [ticks, false]);
  const { worker, instance, calls } = await call('plain');
  assert.deepEqual([worker, instance, calls], [first.worker, neighbour.instance, neighbour.calls + 1]);
  assert.equal(await sharing('waits'), true);
});

test('a function that keeps an interval gets few instances, and its other calls wait', async () => {
  await call('intervals');
  // A worker looks for intervals once a second, in instances that have been idle for a second.
  await call('intervals-peer', { ms: 2500 });
  const answers = await Promise.all(Array.from({ length: 2 * LIMITED_MAX }, () => call('intervals', { ms: 1000 })));
  for (const worker of new Set(answers.map((answer) => answer.worker))) {
    const instances = distinct(answers.filter((answer) => answer.worker === worker), 'instance');
    assert.ok(instances <= LIMITED_MAX, `${instances} instances`);
  }
  assert.equal(await sharing('intervals'), true);
});

/** Asserts that a function has been moved out of its peer's worker, and that both work. */
async function assertSeparated(name, reason) {
  await retry(async () => assert.match(String(await sharing(name)), reason));
  assert.notEqual((await call(name)).worker, (await call(`${name}-peer`)).worker);
  assert.equal(await sharing(`${name}-peer`), true);
}

/** Starts a call of a function's peer that waits in their worker. Returns a function that lets it finish and returns its outcome. */
async function waitingPeer(name) {
  assert.equal((await call(name)).worker, (await call(`${name}-peer`)).worker);
  const tag = `${name}-peer`;
  const outcome = call(`${name}-peer`, { tag, count: 2 }).then(() => 'answered', () => 'failed');
  await until(async () => await marks(tag) === 1);
  return async () => {
    await call('marks', { tag, add: true });
    const result = await outcome;
    assert.equal(await marks(tag), 2, 'the waiting call has run once');
    return result;
  };
}

describe('harmful functions', { concurrency: true }, () => {
  test('a function that exits ends up alone, and fails only its own call', async () => {
    const finish = await waitingPeer('exits');
    await assert.rejects(call('exits', { harm: 'exit' }), /exit status: 3/);
    assert.deepEqual([await finish(), await marks('exit')], ['answered', 1]);
    await assertSeparated('exits', /calls process\.exit/);
  });

  test('a function that loops is found at once, and no call runs twice', async () => {
    const finish = await waitingPeer('loops');
    await assert.rejects(call('loops', { harm: 'loops' }));
    await assertSeparated('loops', /computes for over a second/);
    assert.deepEqual([await finish(), await marks('loops')], ['failed', 1]);
  });

  test('a function that kills its process is found among the suspects, and no call runs twice', async () => {
    const finish = await waitingPeer('kills');
    await assert.rejects(call('kills', { harm: 'kills-1' }));
    assert.equal(await finish(), 'failed');
    await retry(async () => assert.notEqual((await call('kills')).worker, (await call('kills-peer')).worker));
    await assert.rejects(call('kills', { harm: 'kills-2' }));
    assert.deepEqual([await marks('kills-1'), await marks('kills-2')], [1, 1]);
    await assertSeparated('kills', /crashed a shared worker/);
  });

  test('a function that leaks ends up alone, and no call runs twice', async () => {
    assert.equal((await call('leaks')).worker, (await call('leaks-peer')).worker);
    let sent = 0;
    await until(async () => {
      sent += 1;
      await call('leaks', { harm: 'leak' }).catch((error) => assert.match(error.message, /memory/i));
      // Starting the command line for each of about ten rounds would take most of the time limit on a busy machine.
      const { functions } = await post('/yunbase.v1.Workers/ListSharing', { env: cluster.env, name: 'leaks' }, KEY);
      return Boolean(functions[0].reason);
    });
    assert.equal(await marks('leak'), sent);
    await assertSeparated('leaks', /memory/);
  });
});
