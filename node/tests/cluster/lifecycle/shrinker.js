'use strict';
// Shortens a failing sequence by removing runs of steps, first long ones and then single steps.

const { possible } = require('./steps');

/** @typedef {import('./runner').Failure} Failure */

/**
 * Returns the shortest sequence that it finds to fail the same check. It starts no run after the deadline.
 * @param {Failure} failure
 * @param {(steps: Failure['steps']) => Promise<Failure | undefined>} run
 * @param {number} deadline
 */
async function shrink(failure, run, deadline) {
  const tried = new Set();
  for (let size = Math.ceil(failure.steps.length / 2); size > 0; size = Math.floor(size / 2)) {
    for (let end = failure.steps.length - 1; end > 0 && Date.now() < deadline; end = Math.min(end - size, failure.steps.length - 1)) {
      const steps = possible(failure.steps.filter((_, at) => at < end - size || at >= end));
      const ids = steps.map(({ id }) => id).join();
      if (steps.at(-1) !== failure.steps.at(-1) || tried.has(ids)) continue;
      tried.add(ids);
      const shorter = await run(steps);
      if (shorter?.check === failure.check) failure = shorter;
    }
  }
  return failure;
}

module.exports = { shrink };
