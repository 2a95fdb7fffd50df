// Calls functions at a fixed rate with `hold_connections` on and off, and prints each run as a line of JSON.
'use strict';

const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const { setTimeout: sleep } = require('node:timers/promises');
const { offer } = require('../busy-day/arrivals');
const { Yunbase } = require('../query-benchmark/yunbase');
const { parseOptions } = require('./compare');
const { descendantsCpuUs } = require('./cpu');
const { PAGE, order, random } = require('./shop');
const { signInUsers } = require('./users');

const USERS = 20;
const TIME_LIMIT_S = 3;
/** Bounds the length of a run whose calls queue. */
const PATIENCE_MS = 10_000;
const WORKLOADS = [
  { work: 'Echo', name: 'echo' },
  { work: "A user's newest 20", name: 'newest' },
  { work: 'Kept connection, declared idle', name: 'declared' },
  { work: 'Kept connection, not declared', name: 'undeclared', isHeld: true },
];

const options = parseOptions(['dev', 'yunbase', 'work', 'host', 'rate']);
const yunbase = new Yunbase(options.dev);
/** @param {string[]} words */
const cli = (...words) => execFileSync(options.yunbase, [...words, '--target', options.dev], { stdio: 'pipe' });

/** Each function answers with its caller's openid. */
async function deploy() {
  const server = net.createServer({ noDelay: true }, (socket) => socket.on('error', () => {}).pipe(socket));
  await once(server.listen(0, options.host), 'listening');
  /** @param {string} declaration */
  const connected = (declaration) => `let socket;
exports.main = (event, context) => new Promise((resolve) => {
  ${declaration}
  socket ??= require('net').connect(${/** @type {net.AddressInfo} */ (server.address()).port}, '${options.host}').setNoDelay().setEncoding('utf8');
  socket.once('data', resolve).write(event.openid);
});`;
  const sources = {
    echo: 'exports.main = async (event) => event;',
    newest: fs.readFileSync(`${__dirname}/../shop/functions/newest/index.js`),
    declared: connected('context.callbackWaitsForEmptyEventLoop = false;'),
    undeclared: connected(''),
  };
  for (const [name, source] of Object.entries(sources)) {
    const folder = `${options.work}/functions/${name}`;
    fs.mkdirSync(folder, { recursive: true });
    fs.writeFileSync(`${folder}/index.js`, source);
    fs.writeFileSync(`${folder}/config.json`, JSON.stringify({ timeout: TIME_LIMIT_S }));
  }
  cli('deploy', `${options.work}/functions`);
}

/** @param {import('./shop').User[]} users */
async function addOrders(users) {
  const [collection, fields] = ['orders', [{ path: '_openid' }, { path: 'createdAt', descending: true }]];
  await yunbase.execute({ createCollection: { collection } });
  await yunbase.execute({ createIndex: { collection, name: 'newest', fields } });
  const documents = Array.from({ length: USERS * PAGE }, (_, n) => ({ _openid: users[n % USERS].openid, ...order(n) }));
  await yunbase.execute({ insert: { collection, documents } });
}

/**
 * The client's retries would hide refusals.
 * @param {import('../busy-day/phones').Call} call
 */
async function call({ name, user, event }) {
  try {
    const headers = { authorization: `Bearer ${user.token}`, 'content-type': 'application/json' };
    const request = { method: 'POST', headers, body: JSON.stringify(event), signal: AbortSignal.timeout(PATIENCE_MS) };
    const response = await fetch(`${yunbase.dev.http[0]}/v1/functions/${name}`, request);
    const body = Buffer.from(await response.arrayBuffer());
    return response.ok ? { body, requests: 1 } : { code: `HTTP ${response.status}`, message: String(body), requests: 1 };
  } catch (error) {
    return { code: 'no response', message: String(error), requests: 1 };
  }
}

async function main() {
  const users = await signInUsers(yunbase, USERS);
  await addOrders(users);
  await deploy();
  for (const { work, name, isHeld } of WORKLOADS) {
    console.error(work);
    let [rate, seconds, rounds] = [options.rate, options.seconds, options.rounds].map(Number);
    if (isHeld) [rate, seconds, rounds] = [rate / 10, seconds * 3, rounds / 2];
    const next = () => {
      const user = users[random(USERS)];
      return { name, user, event: { openid: user.openid }, isCorrect: (/** @type {Buffer} */ answer) => answer.includes(user.openid) };
    };
    cli('policy', 'set', 'hold_connections=false');
    await offer({ call }, { rate, seconds: Number(options['warmup-seconds']), next });
    for (let round = 0; round < rounds; round++) {
      for (const side of round % 2 ? ['off', 'on'] : ['on', 'off']) {
        cli('policy', 'set', `hold_connections=${side === 'on'}`);
        // Without the setting, the instances that the previous run has ended would be warm.
        if (isHeld && side === 'off') await offer({ call }, { rate, seconds: 1, next });
        const before = descendantsCpuUs(yunbase.pids[0]);
        const run = await offer({ call }, { rate, seconds, next });
        // Ending the held instances is part of the cost.
        if (isHeld && side === 'on') await sleep(1000 * (TIME_LIMIT_S + 1));
        const worker_cpu_us_per_call = (descendantsCpuUs(yunbase.pids[0]) - before) / (run.calls - run.errors);
        const first_failure = isHeld && !run.wrong ? undefined : Object.keys(run.failures)[0];
        console.log(JSON.stringify({ name: side, work, ...run, worker_cpu_us_per_call, first_failure }));
      }
    }
  }
}

// The connections of the workers would keep the process alive.
main().then(() => process.exit(), (error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
