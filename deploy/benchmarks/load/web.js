// Measures the rate, the first byte and the memory of open streams of `express-app.js`, through a node and directly.
'use strict';

const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const { compare, parseOptions } = require('./compare');
const { memoryMib } = require('./cpu');
const { httpPost } = require('./generator');

const BODY = { name: 'Ann', n: 1 };
const EXCHANGE = { request: BODY, marker: JSON.stringify(BODY) };
const FIRST_BYTES = 300;
const STREAMS = 2000;

const options = parseOptions(['dev', 'direct-port', 'direct-pid']);
/** @type {{env: string, http: string[], nodes: {pid: number}[]}} */
const dev = JSON.parse(fs.readFileSync(`${options.dev}/dev.json`, 'utf8'));
const [{ pid }] = dev.nodes;
const bases = { yunbase: new URL(`${dev.http[0]}/http/${dev.env}/web/`), peer: new URL(`http://127.0.0.1:${options['direct-port']}/`) };

/** @type {(name: string, value: number) => void} */
const note = (name, value) => console.log(JSON.stringify({ name, value }));
/** @type {(base: URL, pids: number[]) => import('./compare').Side} */
const side = (base, pids) => [{ protocol: httpPost(`${base.pathname}echo`), ports: [Number(base.port)], pids }, () => EXCHANGE];
const nodeMib = () => Number(/^Pss: +(\d+)/m.exec(fs.readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) / 1024;

/**
 * Opens a stream on a new connection, and waits for its first event.
 * @param {URL} base
 * @returns {Promise<http.IncomingMessage>}
 */
async function openStream(base) {
  const [response] = await once(http.get(new URL('events', base), { agent: false }), 'response');
  const [first] = await once(response, 'data');
  if (response.statusCode !== 200) throw new Error(`a stream got status ${response.statusCode}: ${first}`);
  return response;
}

async function main() {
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
