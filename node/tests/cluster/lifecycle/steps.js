'use strict';
// All kinds of steps. A step is plain data, so a sequence can be drawn, printed and shortened without a node.

const { Model } = require('./model');

/**
 * @typedef {object} Step It has `id`, `kind`, and the arguments that its kind takes.
 * @property {number} id
 * @property {string} kind
 * @property {string} env
 * @property {string} target
 * @property {string} alias
 * @property {string} collection
 * @property {string} to
 * @property {string} document
 * @property {string} file
 * @property {string} username
 * @property {string} mode
 * @property {number} group
 * @property {number} token
 * @property {number} [moment] Without it, the last restorable one.
 *
 * @typedef {object} Kind
 * @property {number} weight How often it is drawn.
 * @property {(keyof Step)[]} takes
 * @property {(model: Model, step: Step) => unknown} when Whether the step is possible.
 * @property {(system: import('./system').System, step: Step, model: Model) => Promise<unknown>} run Runs before `apply`.
 *   Its result is kept in `system.created`.
 * @property {(model: Model, step: Step) => unknown} [apply] Without it, the step must have no visible effect.
 */

/** @type {Record<string, Kind>} */
const KINDS = {
  ...require('./steps/data'), ...require('./steps/users'), ...require('./steps/cluster'), ...require('./steps/backups'), ...require('./steps/clone'),
  ...require('./steps/features'),
};

/** Applies a step to the model if it is possible, and returns whether it was. @param {Model} model @param {Step} step */
function advance(model, step) {
  if (!KINDS[step.kind].when(model, step)) return false;
  KINDS[step.kind].apply?.(model, step);
  model.advanceSchedule(step.id);
  return true;
}

/** Removes the steps that depend on missing ones. @param {Step[]} steps */
function possible(steps) {
  const model = new Model();
  return steps.filter((step) => advance(model, step));
}

module.exports = { KINDS, advance, possible };
