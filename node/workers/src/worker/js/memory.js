'use strict';
/*
 * Keeps one function from exhausting the memory of a shared worker. V8 cannot say who holds memory, so each version is charged with
 * the growth of the process during its turns. When memory gets short, the version with most of it gets no further call here. If its
 * running calls still grow, they fail one by one, before the kernel would end all calls.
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
const TOO_MUCH = 'it holds too much memory';

const { memoryUsage } = process;

let [limit, resident, grown] = [0, 0, 0];
/** @type {Map<Version, number>} */
const charges = new Map();
/** @type {() => void} */
let collectGarbage;

/** The share of the limit that is in use after a collection. */
function liveShare() {
  collectGarbage();
  grown = 0;
  const { heapUsed, external, rss } = memoryUsage();
  // The pages of a buffer that was never written take no memory.
  return Math.min(heapUsed + external, rss) / limit;
}

/** Whose memory was freed is unknown, so all charges shrink alike. @param {number} bytes */
function discharge(bytes) {
  const total = [...charges.values()].reduce((sum, charge) => sum + charge, 0);
  if (bytes >= total) charges.clear();
  for (const [version, charge] of charges) charges.set(version, charge * (1 - bytes / total));
}

/** Charges the growth since the last measurement. @param {Instance} [instance] The one that has just run. */
function measure(instance) {
  const growth = -resident + (resident = memoryUsage.rss());
  if (growth < 0) discharge(-growth);
  if (growth <= 0 || instance === undefined) return;
  const charge = (charges.get(instance.version) ?? 0) + growth;
  charges.set(instance.version, charge);
  grown += growth;
  if (resident < limit * HIGH || charge < limit * CULPRIT_MIN || grown < limit * COLLECT_AFTER) return;
  const live = liveShare();
  if (live > LIVE_MAX) instance.onHarm(TOO_MUCH);
  if (live > LIVE_CRITICAL) instance.onOutOfMemory();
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
}

module.exports = { TOO_MUCH, isExhausted, isHigh, measure, start };
