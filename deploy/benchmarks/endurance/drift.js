// Compares the last quarter of a run with its second. The first is for filling caches.
'use strict';

/**
 * @typedef {{memory_mib: number, descriptors: number, cpu_us: number, disk_mib?: number, chunks_mib?: number, raft_mib?: number}} Usage A node with its workers.
 *   `cpu_us` counts from the previous sample, and `disk_mib` excludes the Raft log.
 * @typedef {{second: number, nodes: (Usage & {by_kind?: Record<string, number>} | null)[], live_mib?: number, files_mib?: number, calls: number, errors: number, p50_us: number | null, p99_us: number | null}} Sample
 *   The interval that ends at `second`. A node that was down is null.
 * @typedef {{name: string, before: number, after: number, limit: number, passed: boolean}} Verdict
 */

const GROWTH_MAX = 1.2;
/** The size of the write buffers, whose flushes make the disk grow in steps. */
const DISK_SLACK_MIB = 64;
/** The most that a leader keeps for a follower. */
const RAFT_MIB_MAX = 512;

/** @param {number[]} values */
const sum = (values) => values.reduce((total, value) => total + value, 0);
/** @type {(values: (number | null | undefined)[], share: number) => number} Without values it is NaN, which passes no comparison. */
const quantile = (values, share) => {
  const known = Float64Array.from(values.flatMap((value) => value ?? [])).sort();
  return known[Math.floor(known.length * share)] ?? NaN;
};
/** @type {(samples: Sample[], seconds: number, quarter: number) => Sample[]} */
const quarterOf = (samples, seconds, quarter) => samples.filter(({ second }) => Math.ceil(4 * second / seconds) === quarter);

/**
 * @param {Sample[]} samples
 * @param {number} seconds
 * @param {number} spared The node that was not killed after the first quarter. Restarts hide the leaks of the others.
 * @returns {Verdict[]}
 */
function drift(samples, seconds, spared) {
  const quarters = [2, 4].map((quarter) => quarterOf(samples, seconds, quarter));
  /** @type {(name: string, measure: (part: Sample[]) => number, limitOf?: (before: number) => number) => Verdict} */
  const judge = (name, measure, limitOf = (before) => GROWTH_MAX * before) => {
    const [before, after] = quarters.map(measure);
    return { name, before, after, limit: limitOf(before), passed: Number.isFinite(before) && after <= limitOf(before) };
  };
  const all = [...samples[0].nodes.keys()];
  /** @type {(field: keyof Usage, share: number, positions: number[]) => (part: Sample[]) => number} */
  const usage = (field, share, positions) => (part) => sum(positions.map((at) => quantile(part.map(({ nodes }) => nodes[at]?.[field]), share)));
  /** @param {Sample[]} part */
  const cpuPerCall = (part) => sum(part.flatMap(({ nodes }) => nodes.map((node) => node?.cpu_us ?? 0))) / sum(part.map(({ calls, errors }) => calls - errors));
  /** @type {(field: 'live_mib' | 'files_mib') => (before: number) => number} */
  const growingWith = (field) => (before) => {
    const [liveBefore, liveAfter] = quarters.map((part) => quantile(part.map((sample) => sample[field]), 0));
    return before + GROWTH_MAX * Math.max(0, liveAfter - liveBefore) + DISK_SLACK_MIB;
  };
  return [
    judge('Memory of all nodes, MiB', usage('memory_mib', 0.5, all)),
    judge(`Memory of node ${spared + 1}, MiB`, usage('memory_mib', 0.5, [spared])),
    judge('Descriptors of all nodes', usage('descriptors', 0.5, all)),
    judge(`Descriptors of node ${spared + 1}`, usage('descriptors', 0.5, [spared])),
    judge('CPU time per call, µs', cpuPerCall),
    // Drills and compactions take space for a while, so the lowest sizes are compared.
    ...all.map((at) => judge(`Disk of node ${at + 1}, MiB`, usage('disk_mib', 0, [at]), growingWith('live_mib'))),
    // Documents are counted before compression, so their allowance could hide chunks that are never freed.
    ...all.map((at) => judge(`Chunks of node ${at + 1}, MiB`, usage('chunks_mib', 0, [at]), growingWith('files_mib'))),
    ...all.map((at) => judge(`Raft log of node ${at + 1}, MiB`, usage('raft_mib', 0, [at]), () => RAFT_MIB_MAX)),
  ];
}

/**
 * For each kind of a node's descriptors, the median of each quarter.
 * @param {Sample[]} samples
 * @param {number} seconds
 * @param {number} node
 */
function descriptorsByQuarter(samples, seconds, node) {
  const quarters = [1, 2, 3, 4].map((quarter) => quarterOf(samples, seconds, quarter).flatMap(({ nodes }) => nodes[node] ?? []).map(({ by_kind }) => by_kind ?? {}));
  const kinds = [...new Set(quarters.flat().flatMap(Object.keys))].sort();
  return kinds.map((kind) => ({ kind, medians: quarters.map((part) => quantile(part.map((counts) => counts[kind] ?? 0), 0.5)) }));
}

module.exports = { descriptorsByQuarter, drift, sum };
