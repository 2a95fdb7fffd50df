'use strict';
// Runs a sequence on a new node, and compares the node with the model after each step.

const { compare } = require('./compare');
const { Model } = require('./model');
const { shrink } = require('./shrinker');
const { KINDS, advance } = require('./steps');
const { System } = require('./system');

/** @typedef {import('./steps').Step} Step */
/** @typedef {{steps: Step[], check: string, message: string}} Failure The last of its steps failed. */

const LOG_LINES_SHOWN = 5;

/** @param {Step[]} steps @returns {Promise<Failure | undefined>} */
async function run(steps) {
  const [system, model] = [new System(), new Model()];
  try {
    await system.start();
    for (const [at, step] of steps.entries()) {
      try {
        system.created[step.id] = await KINDS[step.kind].run(system, step, model);
        advance(model, step);
        await compare(system, model);
      } catch (/** @type {any} */ error) {
        const log = system.nodes[0].server.log.trimEnd().split('\n').slice(-LOG_LINES_SHOWN).join('\n');
        const message = error.check ? error.message : `${error.message}\nThe node's log ends with:\n${log}`;
        return { steps: steps.slice(0, at + 1), check: error.check ?? step.kind, message };
      }
    }
    return undefined;
  } finally {
    await system.remove();
  }
}

/**
 * Runs a sequence. If it fails, throws an error with the shrunk sequence as JSON lines.
 * @param {Step[]} steps
 * @param {number} shrinkSeconds
 */
async function verify(steps, shrinkSeconds) {
  const failure = await run(steps);
  if (!failure) return;
  const shrunk = await shrink(failure, run, Date.now() + shrinkSeconds * 1000);
  const lines = shrunk.steps.map((step) => JSON.stringify(step));
  throw new Error([shrunk.message, `After these ${lines.length} steps, shrunk from ${failure.steps.length}:`, ...lines].join('\n'));
}

module.exports = { verify };
