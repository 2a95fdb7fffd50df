// Measures the rate, the first byte and the memory of open streams of `express-app.js`, through a node and directly.
// The requests are those of `wx.cloud.callHTTPFunction`.
'use strict';

const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const { Yunbase } = require('../query-benchmark/yunbase');
const { compare, parseOptions } = require('./compare');
const { memoryMib } = require('./cpu');
const { HEADERS, httpPost } = require('./generator');
const { MANY_USERS, signInUsers } = require('./users');

const FIRST_BYTES = 300;
const STREAMS = 2000;

const options = parseOptions(['dev', 'direct-port', 'direct-pid']);
const yunbase = new Yunbase(options.dev);
const [pid] = yunbase.pids;
/** @type {import('./shop').User[]} */
const users = [];
let requests = 0;
const bases = { yunbase: new URL(`${yunbase.url}/v1/functions/web/`), peer: new URL(`http://127.0.0.1:${options['direct-port']}/`) };

/** @type {(name: string, value: number) => void} */
const note = (name, value) => console.log(JSON.stringify({ name, value }));
const nextAuthorization = () => `Bearer ${users[requests++ % users.length].token}`;
const nextEcho = () => {
  const name = `call ${requests}`;
  return { request: { name, [HEADERS]: `x-yunbase-authorization: ${nextAuthorization()}\r\n` }, marker: `{"name":"${name}"}` };
};
/** @type {(base: URL, pids: number[]) => import('./compare').Side} */
const side = (base, pids) => [{ protocol: httpPost(`${base.pathname}echo?webfn=true`), ports: [Number(base.port)], pids }, nextEcho];
const nodeMib = () => Number(/^Pss: +(\d+)/m.exec(fs.readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) / 1024;

/**
 * Opens a stream on a new connection, and waits for its first event.
 * @param {URL} base
 * @returns {Promise<http.IncomingMessage>}
 */
async function openStream(base) {
  const headers = { 'x-yunbase-authorization': nextAuthorization() };
  const [response] = await once(http.get(new URL('events?webfn=true', base), { agent: false, headers }), 'response');
  const [first] = await once(response, 'data');
  if (response.statusCode !== 200 || !first.includes('data: first')) throw new Error(`a stream got status ${response.statusCode}: ${first}`);
  return response;
}

async function main() {
  users.push(...await signInUsers(yunbase, MANY_USERS));
  await compare({ yunbase: side(bases.yunbase, [pid]), peer: side(bases.peer, [Number(options['direct-pid'])]) }, { clients: 32 }, options);
  for (const [name, base] of Object.entries(bases)) {
    const times = new Float64Array(FIRST_BYTES);
    for (const at of times.keys()) {
      const began = performance.now();
      const stream = await openStream(base);
      times[at] = performance.now() - began;
      stream.destroy();
    }
    note(`${name}_first_byte_ms`, times.sort()[FIRST_BYTES / 2]);
  }
  const [nodeBefore, allBefore] = [nodeMib(), memoryMib([pid])];
  const streams = [];
  while (streams.length < STREAMS) streams.push(await openStream(bases.yunbase));
  const added = nodeMib() - nodeBefore;
  note('streams', streams.filter((stream) => !stream.destroyed).length);
  note('node_mib', added);
  note('servers_mib', memoryMib([pid]) - allBefore - added);
  for (const stream of streams) stream.destroy();
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
