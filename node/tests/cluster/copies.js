'use strict';
// Copies the data directories of nodes, and starts them at other addresses.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { BINARY } = require('../lib/processes');
const { scratch, start, succeed, write } = require('../lib/programs');
const { until } = require('../lib/wait');

/** @typedef {import('../lib/cluster').Node} Node */

let nextPort = 0;

/**
 * Starts `node`'s configuration on other ports, with the data directory `data`.
 * @param {Node} node
 * @param {string} data
 * @param {Record<string, unknown>} [settings]
 * @param {string} [binary]
 */
function startElsewhere(node, data, settings = {}, binary = BINARY) {
  nextPort = (nextPort || node.http + 40) + 2;
  const [http, peer] = [nextPort, nextPort + 1];
  const own = { data_dir: data, http_address: `127.0.0.1:${http}`, peer_address: `127.0.0.1:${peer}`, s3_address: '', ...settings };
  const kept = fs.readFileSync(node.config, 'utf8').split('\n').filter((line) => !(line.split(' ')[0] in own));
  const config = write(`${http}.toml`, [...kept, ...Object.entries(own).map(([key, value]) => `${key} = ${JSON.stringify(value)}`)].join('\n'));
  return { http, peer, s3: 0, data, config, server: start(binary, ['serve', '--config', config]) };
}

/** Pauses a node, and copies its data directory. @param {Node} node */
async function pauseAndCopy({ server, data }) {
  server.child.kill('SIGSTOP');
  await until(() => /^State:\tT/m.test(fs.readFileSync(`/proc/${server.child.pid}/status`, 'utf8')));
  const copy = fs.mkdtempSync(path.join(scratch, 'copy-'));
  await succeed('cp', ['-aT', data, copy]);
  return copy;
}

/**
 * Waits until a node has exited.
 * @param {Node} node
 * @param {number} code
 * @param {RegExp} message
 */
async function assertRefused({ server }, code, message) {
  await until(() => server.child.exitCode !== null && message.test(server.log)).catch(() => assert.fail(server.log));
  assert.equal(server.child.exitCode, code, server.log);
}

module.exports = { assertRefused, pauseAndCopy, startElsewhere };
