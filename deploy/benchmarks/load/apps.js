// Calls the functions of `../shop` as signed-in users of a Mini Program do, and sends the peer the same requests.
// Without --uri, there is no peer. With `--peer untraced`, the peer is the same cluster with traces turned off.
'use strict';

const { execFileSync } = require('node:child_process');
const { Yunbase } = require('../query-benchmark/yunbase');
const { compare, parseOptions } = require('./compare');
const { awaitIdle, memoryMib } = require('./cpu');
const { HEADERS, httpPost } = require('./generator');
const { ORDERS_PER_USER, PAGE, USERS, id, loadMongoDb, loadYunbase, random, writeOrders } = require('./shop');
const { callHeaders, signInUsers } = require('./users');

const ORDERS = USERS * ORDERS_PER_USER;

/** @type {{workload: string, name: string, exchange: (position: number) => {request: object, marker: string}}[]} */
const WORKLOADS = [
  { workload: "A user's newest 20", name: 'newest', exchange: (n) => ({ request: {}, marker: id((n % USERS) + (ORDERS_PER_USER - PAGE) * USERS) }) },
  { workload: 'Get, update and add', name: 'pay', exchange: (n) => ({ request: { order: id(n) }, marker: '"updated":1' }) },
];

async function main() {
  const options = parseOptions(['dev', 'file', 'yunbase', 'mongorestore', 'uri', 'peer', 'peer-port', 'peer-pids', 'only']);
  const yunbase = new Yunbase(options.dev);
  const users = await signInUsers(yunbase, USERS);
  const cli = (/** @type {string[]} */ ...words) => execFileSync(options.yunbase, [...words, '--target', options.dev], { stdio: 'pipe' });

  writeOrders(options.file, users);
  await loadYunbase(yunbase, options.yunbase, options.file);
  await yunbase.execute({ createCollection: { collection: 'payments' } });
  const nodes = { ports: yunbase.dev.http.map((/** @type {string} */ url) => Number(new URL(url).port)), pids: yunbase.pids };
  /** @type {Record<string, typeof nodes>} */
  const servers = { yunbase: nodes };
  if (options.uri) {
    await loadMongoDb(options, options.file);
    servers.peer = { ports: [Number(options['peer-port'])], pids: options['peer-pids'].split(' ').map(Number) };
  }

  // Any other value of --only is meant for another suite.
  const chosen = WORKLOADS.filter(({ name }) => name === options.only);
  for (const { workload, name, exchange } of chosen.length ? chosen : WORKLOADS) {
    const protocol = httpPost(`/v1/functions/${name}`);
    const next = () => {
      const position = random(ORDERS);
      const [{ request, marker }, user] = [exchange(position), users[position % USERS]];
      const headers = `${callHeaders(user)}x-openid: ${user.openid}\r\n`;
      return { request: { ...request, [HEADERS]: headers }, marker };
    };
    const sides = Object.entries(servers).map(([side, server]) => [side, [{ protocol, ...server }, next]]);
    // Workers that are still starting must not slow the other side.
    const settle = () => awaitIdle(Object.values(servers).flatMap(({ pids }) => pids));
    if (options.peer === 'untraced') {
      /** @type {import('./compare').Side} */
      const side = [{ protocol, ...nodes }, next];
      await compare({ yunbase: side, peer: side }, { workload, clients: 32 }, options, (measured) => {
        cli('policy', 'set', `traces=${measured === 'yunbase'}`);
        return settle();
      });
      continue;
    }
    await compare(Object.fromEntries(sides), { workload, clients: 32 }, options, settle);
    await compare(Object.fromEntries(sides), { workload, clients: 1 }, { ...options, 'warmup-seconds': 0 }, settle);
    for (const [side, { pids }] of Object.entries(servers)) console.log(JSON.stringify({ name: `${side}_mib`, workload, value: memoryMib(pids) }));
    // Its workers would count as memory of the next workload.
    cli('fn', 'delete', name, '--yes');
  }
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
});
