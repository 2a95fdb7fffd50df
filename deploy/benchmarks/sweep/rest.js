// What it costs when there is nothing to do: commands that find no change, and an idle cluster.
'use strict';

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { writeFunction } = require('../busy-day/project');
const { awaitIdle, cpuUs } = require('../load/cpu');
const { writeFiles } = require('./growth');
const { medianMs, record } = require('./measure');

/** @typedef {import('../query-benchmark/yunbase').Yunbase} Yunbase */

const [FUNCTIONS, FILES] = [12, 10_000];
const [SETTLE_MS, IDLE_MS] = [10_000, 10_000];

/**
 * Compares the commands with reading the size and time of each file.
 * @param {Yunbase} yunbase
 * @param {string} work
 */
async function unchanged(yunbase, work) {
  const [project, folder] = [`${work}/installed`, `${work}/files`];
  for (let n = 0; n < FUNCTIONS; n++) {
    writeFunction(project, `installed${n}`, `const result = ${n};`);
    // The MongoDB driver stands for the packages of a function.
    fs.cpSync(`${process.env.NODE_PATH}/..`, `${project}/installed${n}`, { recursive: true });
  }
  // The row `files` may have uploaded them already.
  if (!fs.existsSync(folder)) writeFiles(folder, 0, FILES);
  /** @type {[work: string, source: string, words: string[]][]} */
  const commands = [
    ['`deploy` of 12 functions with installed packages', project, ['deploy', project]],
    ['`storage sync` of 10,000 files', folder, ['storage', 'sync', folder, ':files/']],
  ];
  await yunbase.cli('storage', 'sync', folder, ':files/', '--jobs', '64');
  await yunbase.cli('deploy', project);
  await awaitIdle(yunbase.pids, 5);
  for (const [name, source, words] of commands) {
    const ours = await medianMs(() => yunbase.cli(...words));
    const theirs = await medianMs(() => execFileSync('find', [source, '-printf', '%s %T@\n'], { stdio: 'ignore' }));
    record('unchanged', { work: name, ours, theirs });
  }
}

/**
 * Measures the share of a core that a node takes with its workers, after one call of a function.
 * @param {Yunbase} yunbase
 * @param {string} work
 */
async function idle(yunbase, work) {
  writeFunction(`${work}/idle`, 'hello', 'const result = 1;');
  await yunbase.cli('deploy', `${work}/idle`);
  await yunbase.cli('fn', 'invoke', 'hello');
  await sleep(SETTLE_MS);
  const [before, began, nodes] = [cpuUs(yunbase.pids), performance.now(), yunbase.pids.length];
  await sleep(IDLE_MS);
  record('idle', { nodes, share: (cpuUs(yunbase.pids) - before) / 1000 / (performance.now() - began) / nodes });
}

module.exports = { idle, unchanged };
