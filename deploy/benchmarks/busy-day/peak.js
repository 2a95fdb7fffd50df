// The peak proportional set size of servers. It is read on a thread of its own, because reading it would delay calls.
'use strict';

const { once } = require('node:events');
const { Worker, isMainThread, parentPort, workerData } = require('node:worker_threads');
const { memoryMib } = require('../load/cpu');

const INTERVAL_MS = 500;
/** The kernel walks the page tables for each sample. Many processes get longer intervals, so that this takes a tenth of a core at most. */
const PAUSE_PER_SAMPLE_TIME = 9;

/**
 * Samples some processes and their descendants until the returned function is called, which gives the peak in MiB.
 * @param {number[]} pids
 * @returns {() => Promise<number>}
 */
function watchPeak(pids) {
  const thread = new Worker(__filename, { workerData: pids });
  const peak = once(thread, 'message');
  // A server that has exited is reported to the caller of the returned function.
  peak.catch(() => {});
  return async () => {
    thread.postMessage('stop');
    return (await peak.finally(() => thread.terminate()))[0];
  };
}

if (!isMainThread) {
  let peak = 0;
  const sample = () => {
    const began = performance.now();
    peak = Math.max(peak, memoryMib(workerData));
    setTimeout(sample, Math.max(INTERVAL_MS, PAUSE_PER_SAMPLE_TIME * (performance.now() - began)));
  };
  sample();
  parentPort?.once('message', () => parentPort?.postMessage(Math.max(peak, memoryMib(workerData))));
}

module.exports = { watchPeak };
