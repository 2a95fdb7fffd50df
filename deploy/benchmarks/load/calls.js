// Sends the same requests to the function `echo` of a cluster and to the bare echo server, in turn.
'use strict';

const fs = require('node:fs');
const { compare, parseOptions } = require('./compare');
const { httpPost } = require('./generator');

const EVENT = { name: 'Ann', n: 1 };
const EXCHANGE = { request: EVENT, marker: JSON.stringify(EVENT) };

const options = parseOptions(['dev', 'echo-port', 'echo-pid']);
/** @type {{env: string, secretId: string, secretKey: string, http: string[], nodes: {pid: number}[]}} */
const dev = JSON.parse(fs.readFileSync(`${options.dev}/dev.json`, 'utf8'));
const protocol = httpPost(`/v1/functions/echo?env=${dev.env}`, [`authorization: Bearer ${dev.secretId}.${dev.secretKey}`]);
const nodes = { protocol, ports: dev.http.map((url) => Number(new URL(url).port)), pids: dev.nodes.map(({ pid }) => pid) };
const bare = { protocol, ports: [Number(options['echo-port'])], pids: [Number(options['echo-pid'])] };

compare({ yunbase: [nodes, () => EXCHANGE], peer: [bare, () => EXCHANGE] }, { nodes: dev.nodes.length, clients: 8 }, options).catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
});
