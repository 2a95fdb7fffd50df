// Sends the same calls of WeChat users to the function `echo` of a cluster and to the bare echo server, in turn.
'use strict';

const { Yunbase } = require('../query-benchmark/yunbase');
const { compare, parseOptions } = require('./compare');
const { HEADERS, httpPost } = require('./generator');
const { MANY_USERS, callHeaders, signInUsers } = require('./users');

async function main() {
  const options = parseOptions(['dev', 'echo-port', 'echo-pid']);
  const yunbase = new Yunbase(options.dev);
  const users = await signInUsers(yunbase, MANY_USERS);
  const protocol = httpPost('/v1/functions/echo');
  const nodes = { protocol, ports: yunbase.dev.http.map((/** @type {string} */ url) => Number(new URL(url).port)), pids: yunbase.pids };
  const bare = { protocol, ports: [Number(options['echo-port'])], pids: [Number(options['echo-pid'])] };
  let calls = 0;
  const next = () => {
    const name = `call ${++calls}`;
    return { request: { name, [HEADERS]: callHeaders(users[calls % users.length]) }, marker: `"name":"${name}"` };
  };
  await compare({ yunbase: [nodes, next], peer: [bare, next] }, { nodes: nodes.pids.length, clients: 8 }, options);
  await compare({ yunbase: [nodes, next] }, { nodes: nodes.pids.length, clients: 1 }, { ...options, 'warmup-seconds': 0, rounds: 1 });
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
});
