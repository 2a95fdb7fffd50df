'use strict';
// Generated functions, called by many users at once: every identity that they read, store or pass on must be the caller's.
// YUNBASE_SEEDS=FIRST-LAST chooses the programs.

const test = require('node:test');
const assert = require('node:assert/strict');
const http = require('node:http');
const https = require('node:https');
const { setTimeout: sleep } = require('node:timers/promises');

const HOST = '127.0.0.2';
// With fewer processes than users, a call is always waiting for one that becomes free.
require('../clients/js/own-cluster')({ portOffset: 1270, count: 1, env: { YUNBASE_FUNCTIONS_ALLOWED_NETWORKS: `${HOST}/32`, YUNBASE_FUNCTIONS_WORKERS_MAX: '5' } });
const { until } = require('../lib/wait');
const harness = require('./harness');
const { newWechatUser } = require('./callers');
const { BRANCHES, PREAMBLE, STEPS, program } = require('./identity-programs');
const { listen, mysql, newCertificate, redis } = require('./network-servers');
const { folderWith } = require('./runtime-folders');

const [FIRST, LAST = FIRST] = (process.env.YUNBASE_SEEDS ?? `1-${process.env.YUNBASE_TEST_FULL ? 200 : Object.keys(STEPS).length}`).split('-').map(Number);
const SEEDS = Array.from({ length: LAST - FIRST + 1 }, (_, at) => FIRST + at);
const [USERS, AT_ONCE] = [8, 4];
const users = [];
const NEEDED_TIMER = 'async ({ run }) => void setTimeout(() => readings.add({ data: { run } }), 250)';

function serve(request, response) {
  const [, kind, ms] = request.url.split('/');
  if (kind === 'silent') return;
  response.write('begun');
  setTimeout(() => (kind === 'broken' ? response.destroy() : response.end()), Number(ms) + 1);
}

test.before(async () => {
  const pem = newCertificate();
  const servers = {
    ca: pem,
    http: `http://${HOST}:${await listen(http.createServer({ keepAliveTimeout: 600_000 }, serve), HOST)}`,
    https: `https://${HOST}:${await listen(https.createServer({ key: pem, cert: pem, keepAliveTimeout: 600_000 }, serve), HOST)}`,
    mysql: { host: HOST, port: await listen(mysql(harness.packages('mysql2')), HOST), user: 'app' },
    redis: { host: HOST, port: await listen(redis(), HOST) },
  };
  const generated = (config) => ({
    preamble: `${PREAMBLE}\nconst programs = {\ntimer: ${NEEDED_TIMER},\n${SEEDS.map((seed) => `${seed}: ${program(seed)}`).join(',\n')}\n};`,
    main: '(event, context, callback) => programs[event.seed](event, callback)',
    packages: ['bluebird', 'mysql2', 'q', 'request', 'request-promise'],
    files: { 'servers.json': JSON.stringify(servers) },
    config,
  });
  harness.cli('policy', 'set', 'shared_workers=true');
  harness.cli('deploy', folderWith(harness, {
    alone: generated({ sharedWorker: false }), shared: generated(), neighbour: generated(), who: { main: async () => process.env.WX_OPENID },
    pooled: {
      preamble: 'let [pool, calls] = [undefined, 0];',
      // With `maxIdle`, the pool renews a timer for ever.
      main: `async ({ awaits }) => {
        pool ??= require('mysql2/promise').createPool(${JSON.stringify({ ...servers.mysql, maxIdle: 5 })});
        if (awaits) await Promise.all([pool.query('SLEEP 1'), pool.query('SLEEP 2')]);
        else pool.query('SLEEP 5000');
        return ++calls;
      }`,
      packages: ['mysql2'],
      config: { timeout: 2 },
    },
    native: {
      preamble: `const [bcrypt, cloud] = [require('bcrypt'), require('wx-server-sdk')]; cloud.init(); let openid;`,
      main: `({ caller }, context, answer) => {
        openid = cloud.getWXContext().OPENID;
        bcrypt.hash('a', 4, () => {
          setTimeout(() => cloud.database().collection('readings').add({ data: { run: 'native', caller, seen: [openid, cloud.getWXContext().OPENID] } }), 500);
          answer(null, 1);
        });
      }`,
      packages: ['bcrypt'],
      config: { sharedWorker: false },
    },
  }));
  await harness.db().createCollection('readings');
  while (users.length < USERS) users.push(await newWechatUser());
});

/** Until a timer of a version has sent a request, its timers give way to a call that has waited long, as on a slow machine. */
async function showThatTimersAreNeeded(name) {
  await harness.call(name, { seed: 'timer', run: name });
  await until(async () => (await harness.db().collection('readings').where({ run: name }).remove()).deleted, { description: `the timer of ${name} has run` });
}

/** Returns what the calls of one program have read wrongly. */
async function mistakesOf(seed, functions) {
  const run = `${seed} ${functions}`;
  await harness.together(USERS, AT_ONCE, (at) => {
    const { openid, token } = users[at];
    return harness.call(functions[at % functions.length], { seed, run, caller: openid }, { token }).catch((error) => assert.match(error.message, /planned/));
  });
  const readings = () => harness.db().collection('readings').where({ run });
  const wrong = (stored) => stored.flatMap(({ caller, branch, seen }) => seen.filter(({ who }) => who !== caller).map((one) => ({ caller, branch, ...one })));
  const stored = await until(async () => {
    const { data } = await readings().get();
    return (data.length === USERS * BRANCHES.length || wrong(data).length > 0) && data;
  }, { timeoutMs: 20_000, intervalMs: 50, description: `all branches of seed ${seed} have stored their readings:\n${program(seed)}` });
  await readings().remove();
  return wrong(stored);
}

test('a pool is reused unless a query is outstanding at the time limit', async () => {
  const counts = [];
  for (const awaits of [true, true, false]) counts.push(await harness.call('pooled', { awaits }));
  assert.deepEqual(counts, [1, 2, 3]);
  await sleep(2500);
  assert.equal(await harness.call('pooled', { awaits: true }), 1);
});

test('the callback of a native module belongs to its call, and so does the work that it starts', async () => {
  for (const { openid, token } of users.slice(0, 2)) await harness.call('native', { caller: openid }, { token });
  const stored = await until(async () => {
    const { data } = await harness.db().collection('readings').where({ run: 'native' }).get();
    return data.length === 2 && data;
  }, { description: 'both calls have stored their readings' });
  for (const { caller, seen } of stored) assert.deepEqual(seen, [caller, caller]);
});

test.describe('generated functions', { concurrency: true }, () => {
  for (const [where, functions] of [['a shared worker', ['shared', 'neighbour']], ['its own processes', ['alone']]]) {
    test(`a function in ${where} never runs as another user`, async () => {
      for (const name of functions) await showThatTimersAreNeeded(name);
      for (const seed of SEEDS) {
        const mistakes = await mistakesOf(seed, functions);
        assert.deepEqual(mistakes, [], `seed ${seed}: ${JSON.stringify(mistakes.slice(0, 3))}\n${program(seed)}`);
      }
      assert.deepEqual(harness.rows('fn', 'list').filter((row) => !row.shared).map((row) => row.function), ['alone', 'native']);
    });
  }
});
