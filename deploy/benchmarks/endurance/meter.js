// Samples what the nodes use. /proc is read on another thread, because reading it would delay calls.
'use strict';

const { execFile } = require('node:child_process');
const { once } = require('node:events');
const { promisify } = require('node:util');
const { Worker, parentPort, workerData } = require('node:worker_threads');
const { cpuUs, memoryMib } = require('../load/cpu');
const { descriptorsByKind } = require('./descriptors');
const { sum } = require('./drift');

/**
 * `du` counts a file only for the first folder that contains it. It fails if a file vanishes meanwhile, but still prints the totals.
 * @param {{dir: string}} node
 */
async function diskOf({ dir }) {
  const { stdout } = await promisify(execFile)('du', ['--summarize', '--block-size=1K', 'consensus', 'chunks', '.'], { cwd: `${dir}/data` }).catch((error) => error);
  const [raft_mib, chunks_mib, rest] = String(stdout).split('\n').map((line) => parseInt(line, 10) / 1024);
  return { disk_mib: chunks_mib + rest, chunks_mib, raft_mib };
}

/** @param {{pid: number}} node */
function usageOf({ pid }) {
  try {
    const by_kind = descriptorsByKind(pid);
    return { pid, descriptors: sum(Object.values(by_kind)), by_kind, cpu_us: cpuUs([pid]), memory_mib: memoryMib([pid]) };
  } catch {
    // The node is down, or one of its workers has just exited.
    return null;
  }
}

/**
 * Returns a function that takes a sample.
 * @param {import('./shop').OpenShop} shop
 */
function meter(shop) {
  /** @type {Map<number, number>} */
  const cpuByPid = new Map();

  async function nodes() {
    /** @type {ReturnType<typeof usageOf>[][]} */
    const [all] = await once(new Worker(__filename, { workerData: shop.nodes() }), 'message');
    return all.map((usage) => {
      if (!usage) return null;
      const before = cpuByPid.get(usage.pid) ?? 0;
      cpuByPid.set(usage.pid, usage.cpu_us);
      return { ...usage, cpu_us: Math.max(0, usage.cpu_us - before) };
    });
  }

  async function liveData() {
    const [collections, [files]] = await Promise.all([shop.rows('db', 'collection', 'list', '--all'), shop.rows('storage', 'usage')]);
    const live_bytes = { files: files.bytes, ...Object.fromEntries(collections.map(({ name, size, indexSizeEstimate }) => [name, size + indexSizeEstimate])) };
    return { live_bytes, deleted_files: files.deleted_files, files_mib: files.bytes / 2 ** 20, live_mib: sum(Object.values(live_bytes)) / 2 ** 20 };
  }

  /** @param {boolean} withSizes */
  return async (withSizes) => {
    const all = await nodes();
    if (!withSizes) return { nodes: all };
    for (const [at, node] of shop.nodes().entries()) Object.assign(all[at] ?? {}, await diskOf(node));
    return { nodes: all, ...await liveData().catch(() => ({})) };
  };
}

parentPort?.postMessage(workerData.map(usageOf));

module.exports = { meter };
