'use strict';
/*
 * Keeps one function from exhausting the memory of a shared worker. V8 cannot say who holds memory, so each version is charged with
 * the growth of the process during its turns. When memory gets short, the version with most of it gets no further call here. If its
 * running calls still grow, they fail one by one, before the kernel would end all calls. A version leaves earlier if a burst of calls
 * like its largest would not fit, so that those calls need not fail.
 */
const v8 = require('node:v8');
const vm = require('node:vm');

/** @typedef {import('./instances').Instance} Instance */
/** @typedef {import('./instances').Version} Version */

/** Shares of the limit: above the first, garbage is collected; the second may remain in use; above the third, calls fail. */
const [HIGH, LIVE_MAX, LIVE_CRITICAL] = [0.6, 0.45, 0.7];
/** The share that a version must have been charged to be the cause. */
const CULPRIT_MIN = 0.25;
/** A collection takes long, so it is repeated only after this much growth. */
const COLLECT_AFTER = 0.03;
/** Less growth during one call may be that of the heap, which all calls share. */
const LARGE_CALL_BYTES = 16 << 20;
/** If another call that grows as the last one has would exceed the first share, that one fails; above the second, others do too. */
const [PEAK_HIGH, PEAK_MAX] = [0.8, 0.9];
const TOO_MUCH = 'it holds too much memory';

const { memoryUsage } = process;

let [limit, resident, grown] = [0, 0, 0];
/** The pages of Node.js itself are resident, but do not count against the limit. */
let programBytes = 0;
/** @type {Map<Version, number>} */
const charges = new Map();
/** @type {() => void} */
let collectGarbage;

/** The share of the limit that is in use after a collection. */
function liveShare() {
  collectGarbage();
  grown = 0;
  const { heapUsed, external, rss } = memoryUsage();
  // Otherwise what has been freed would hide the next growth.
  if (rss < resident) discharge(resident - rss);
  resident = rss;
  // The pages of a buffer that was never written take no memory.
  return Math.min(heapUsed + external, rss) / limit;
}

/** Whose memory was freed is unknown, so all charges shrink alike. @param {number} bytes */
function discharge(bytes) {
  const total = [...charges.values()].reduce((sum, charge) => sum + charge, 0);
  if (bytes >= total) charges.clear();
  for (const [version, charge] of charges) charges.set(version, charge * (1 - bytes / total));
}

/**
 * Fails calls of a version until the process is safe. The memory of a failed call can stay in use for a while, as when a request
 * refers to it; further calls then fail only near the limit.
 * @param {Instance} instance The one that has just grown, which fails first.
 * @param {number} growth
 */
function relieve(instance, growth) {
  const victims = [instance, ...instance.busySiblings().reverse()];
  for (let live = liveShare(); victims.length > 0; live = liveShare()) {
    // Small buffers that have been freed stay resident, and a large one cannot use their space.
    const peak = victims.length > 1 ? (resident - programBytes + growth) / limit : 0;
    const isCritical = victims[0] === instance ? live > LIVE_CRITICAL || peak > PEAK_HIGH : peak > PEAK_MAX;
    if (isCritical || live > LIVE_MAX) instance.onHarm(TOO_MUCH);
    if (!isCritical) return;
    victims.shift()?.onOutOfMemory();
  }
}

/**
 * Charges the growth since the last measurement.
 * @param {Instance} [instance] The one that has just run.
 * @param {boolean} [hasLoaded] It has loaded modules, which most calls do not.
 */
function measure(instance, hasLoaded) {
  const growth = -resident + (resident = memoryUsage.rss());
  if (growth < 0) discharge(-growth);
  if (growth <= 0 || instance === undefined) return;
  const charge = (charges.get(instance.version) ?? 0) + growth;
  charges.set(instance.version, charge);
  grown += growth;
  if (!hasLoaded) instance.callBytes += growth;
  if (instance.callBytes >= LARGE_CALL_BYTES) instance.version.callBytes = Math.max(instance.version.callBytes, instance.callBytes);
  if (resident + growth >= limit * HIGH && charge >= limit * CULPRIT_MIN && grown >= limit * COLLECT_AFTER) relieve(instance, growth);
}

/**
 * Whether one more call of a version fits, if each running call takes as much as the largest of its version has.
 * @param {Version} version
 * @param {Iterable<Instance>} instances
 */
function hasRoomFor(version, instances) {
  if (version.callBytes === 0) return true;
  const expected = [...instances].reduce((sum, one) => sum + one.open.size * one.version.callBytes, 0);
  return expected === 0 || expected + version.callBytes <= limit * LIVE_MAX;
}

function isHigh() {
  measure();
  return resident > limit * HIGH;
}

/** Whether too much stays in use, although no version that has been sent away accounts for it. */
function isExhausted() {
  const isExplained = [...charges].some(([version, charge]) => version.whyAlone !== undefined && charge >= limit * CULPRIT_MIN);
  return liveShare() > LIVE_MAX && !isExplained;
}

/** @param {number} limitBytes */
function start(limitBytes) {
  limit = limitBytes;
  // V8 sizes its heap by the machine, and would let garbage grow to several times what is in use.
  v8.setFlagsFromString('--heap-growing-percent=40');
  // After a burst of calls, V8 would allocate the objects of all later ones in the old generation, where they keep their responses alive.
  v8.setFlagsFromString('--no-allocation-site-pretenuring');
  v8.setFlagsFromString('--expose-gc');
  const gc = vm.runInNewContext('gc');
  v8.setFlagsFromString('--no-expose-gc');
  // Buffers are freed by another thread, which the next collection waits for.
  collectGarbage = () => [gc(), gc({ type: 'minor' })];
  measure();
  const { heapTotal, external } = memoryUsage();
  programBytes = Math.max(0, resident - heapTotal - external);
}

module.exports = { TOO_MUCH, hasRoomFor, isExhausted, isHigh, measure, start };
