'use strict';
// Runs rows of the plan side by side. As root, each has its own network, mounts and processes, so nothing of it outlives it.

const { spawn, spawnSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { SLOTS, longestFirst } = require('./plan');

/** @typedef {import('./plan').Row} Row */

const UNSHARE = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const isIsolated = spawnSync('unshare', [...UNSHARE, 'true']).status === 0;

/** @type {(row: Row, isFull: boolean) => number} `--full` enlarges some tests far beyond their recorded size. */
const limitSeconds = (row, isFull) => Math.max(5 * row.seconds, isFull ? 1800 : 180);

/**
 * Runs one row, and appends its output to `log`.
 * @param {Row} row
 * @param {{log: string, limit: number, signal: AbortSignal}} options `limit` is in seconds.
 * @returns {Promise<{status: number | null, seconds: number}>}
 */
async function execute(row, { log, limit, signal }) {
  const began = performance.now();
  const temporary = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-'));
  // Some tests change to another user.
  fs.chmodSync(temporary, 0o1777);
  const output = fs.openSync(log, 'a');
  const [program, ...words] = [...(isIsolated ? ['unshare', ...UNSHARE] : []), path.join(__dirname, 'run-row'), row.item, row.step, row.needs, row.file ?? ''];
  const child = spawn(program, words, { stdio: ['ignore', output, output], detached: true, env: { ...process.env, TMPDIR: temporary } });
  // Without namespaces, the row must stop its own nodes.
  const stop = () => process.kill(-Number(child.pid), isIsolated ? 'SIGKILL' : 'SIGTERM');
  const timer = setTimeout(() => {
    fs.writeSync(output, `\nnot ok - stopped at its limit of ${limit} s; the plan records ${row.seconds} s\n`);
    stop();
  }, limit * 1000);
  signal.addEventListener('abort', stop);
  const [status] = await once(child, 'exit');
  signal.removeEventListener('abort', stop);
  clearTimeout(timer);
  fs.closeSync(output);
  await fs.promises.rm(temporary, { recursive: true, force: true, maxRetries: 5 })
    .catch((error) => console.error(`warning: cannot remove ${temporary}: ${error.message}`));
  return { status, seconds: (performance.now() - began) / 1000 };
}

/**
 * Calls `run` for each row, longest first, and then for the exclusive ones in turn.
 * @param {Row[]} rows
 * @param {(row: Row) => Promise<void>} run
 * @param {number} slots Without network namespaces, two rows would compete for ports.
 */
async function schedule(rows, run, slots = isIsolated ? SLOTS : 1) {
  const waiting = longestFirst(rows.filter((row) => row.needs !== 'exclusive')).values();
  await Promise.all(Array.from({ length: slots }, async () => {
    for (const row of waiting) await run(row);
  }));
  for (const row of rows.filter(({ needs }) => needs === 'exclusive')) await run(row);
}

module.exports = { execute, isIsolated, limitSeconds, schedule };
