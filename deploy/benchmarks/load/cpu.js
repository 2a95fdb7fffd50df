// The CPU time and memory of servers, from /proc.
'use strict';

const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const TICK_US = 10_000;
const IDLE_WAIT_SECONDS_MAX = 120;

/** @returns {{pid: number, parent: number, ticks: number, ownTicks: number}[]} `ticks` includes those of children that have exited. */
function processes() {
  return fs.readdirSync('/proc').map(Number).filter(Boolean).flatMap((pid) => {
    try {
      const fields = fs.readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/.*\) /, '').split(' ').map(Number);
      return [{ pid, parent: fields[1], ticks: fields.slice(11, 15).reduce((sum, ticks) => sum + ticks), ownTicks: fields[11] + fields[12] }];
    } catch {
      // The process has exited since the listing.
      return [];
    }
  });
}

/**
 * Some processes and their descendants, such as function workers.
 * @param {(number | string)[]} pids
 */
function treeOf(pids) {
  const all = processes();
  const tree = all.filter(({ pid }) => pids.map(Number).includes(pid));
  if (tree.length < pids.length) throw new Error(`one of the server processes ${pids.join(', ')} has exited`);
  for (const { pid } of tree) tree.push(...all.filter(({ parent }) => parent === pid));
  return tree;
}

/** @param {(number | string)[]} pids Their descendants are included. */
const cpuUs = (pids) => TICK_US * treeOf(pids).reduce((sum, { ticks }) => sum + ticks, 0);

/** @param {number} pid */
function descendantsCpuUs(pid) {
  const tree = treeOf([pid]);
  return TICK_US * tree.reduce((sum, { ticks }) => sum + ticks, -tree[0].ownTicks);
}

/**
 * The proportional set size of some processes and their descendants, which counts a shared page once.
 * @param {(number | string)[]} pids
 */
function memoryMib(pids) {
  const sizes = treeOf(pids).map(({ pid }) => {
    try {
      return Number(/^Pss: +(\d+)/m.exec(fs.readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1] ?? 0);
    } catch {
      return 0;
    }
  });
  return sizes.reduce((sum, kib) => sum + kib) / 1024;
}

/**
 * Waits until each process uses less than a tenth of a core, so that compaction after loading is not measured.
 * @param {(number | string)[]} pids
 */
async function awaitIdle(pids, secondsMax = IDLE_WAIT_SECONDS_MAX) {
  for (let second = 0; second < secondsMax; second++) {
    const before = pids.map((pid) => cpuUs([pid]));
    await sleep(1000);
    if (pids.every((pid, at) => cpuUs([pid]) - before[at] < 100_000)) return;
  }
  console.error(`warning: the databases are still busy after ${secondsMax} s`);
}

module.exports = { awaitIdle, cpuUs, descendantsCpuUs, memoryMib, treeOf };
