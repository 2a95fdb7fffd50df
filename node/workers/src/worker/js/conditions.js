'use strict';
// Finds the undefined values in database conditions, which every SDK drops before it sends the request.
const { flatMap, includes } = require('./intrinsics');
const { isOfSdk } = require('./sdk-classes');

/**
 * @typedef {object} Dropped An undefined value in a condition.
 * @property {string[]} path The field names that lead to it.
 * @property {any[]} parents The conditions that contain it.
 */

/** The options of a pattern and of a text search. They are no conditions, and `_.text` adds those that it was not given as undefined. */
const OPTIONS = ['$options', '$language', '$caseSensitive', '$diacriticSensitive'];
/** The members of a stage's argument that hold conditions. */
const CONDITIONS_OF_STAGE = new Map([
  ['geoNear', ['query']],
  ['graphLookup', ['restrictSearchWithMatch']],
  ['lookup', ['let', 'pipeline']],
  ['unionWith', ['pipeline']],
]);

/**
 * Adds the undefined values in `value` to `found`.
 * @param {any} value
 * @param {Dropped} place
 * @param {Dropped[]} found
 * @returns {void}
 */
function collect(value, place, found) {
  if (value === undefined) found.push(place);
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || includes(place.parents, value)) return;
  const [{ path }, parents] = [place, [...place.parents, value]];
  // The other members of the SDK's objects are options, as are the operands of a geographic command.
  if (isOfSdk(value)) return collect('operands' in value && !/^geo/.test(value.operator) ? value.operands : null, { path, parents }, found);
  // An expression has the field beside its value: `$.eq(['$owner', OPENID])`.
  const ofOperands = Array.isArray(value) && [...path, ...value.filter((one) => typeof one === 'string' && one[0] === '$').map((one) => one.slice(1))];
  for (const name of Object.keys(value)) {
    const member = value[name];
    if (includes(OPTIONS, name) || (member !== undefined && typeof member !== 'object')) continue;
    collect(member, { path: ofOperands || (name[0] === '$' ? path : [...path, name]), parents }, found);
  }
}

/** @param {unknown[]} conditions @returns {Dropped[]} */
function droppedIn(conditions) {
  /** @type {Dropped[]} */
  const found = [];
  for (const condition of conditions) collect(condition, { path: [], parents: [] }, found);
  return found;
}

/** @param {any} object @param {string[]} names @returns {unknown[]} */
const givenMembers = (object, names) => names.map((name) => object?.[name]).filter(Boolean);

/**
 * The parts of a stage's argument in which an undefined value is a dropped condition.
 * @param {string} stage Without its `$`.
 * @param {unknown} argument
 */
const conditionsOfStage = (stage, argument) =>
  (stage === 'match' || stage === 'facet' ? [argument] : givenMembers(argument, CONDITIONS_OF_STAGE.get(stage) ?? []));

/**
 * The conditions by which an update removes the elements of arrays.
 * @param {any} data
 * @param {unknown[]} parents
 * @returns {unknown[]}
 */
function conditionsOfUpdate(data, parents = []) {
  if (isOfSdk(data)) return data.operator === 'pull' ? [data] : [];
  if (typeof data !== 'object' || data === null || Array.isArray(data) || ArrayBuffer.isView(data) || includes(parents, data)) return [];
  const below = [...parents, data];
  return flatMap(Object.keys(data), (name) => (name === '$pull' ? [data[name]] : conditionsOfUpdate(data[name], below)));
}

/**
 * The conditions in one of MongoDB's commands, and whether it writes.
 * @param {any} command
 * @returns {{conditions: unknown[], isWrite: boolean}}
 */
function conditionsOfCommand(command) {
  const statements = [command?.updates, command?.deletes].filter(Array.isArray);
  const ofStatements = flatMap(statements, (list) => flatMap(list, (one) => [one?.q, ...conditionsOfUpdate(one?.u)]));
  const hasOutput = Array.isArray(command?.pipeline) && command.pipeline.some((/** @type {any} */ stage) => stage?.$out ?? stage?.$merge);
  return {
    conditions: [...givenMembers(command, ['filter', 'query', 'pipeline']), ...conditionsOfUpdate(command?.update), ...ofStatements],
    isWrite: statements.length > 0 || hasOutput || command?.findAndModify !== undefined,
  };
}

module.exports = { conditionsOfCommand, conditionsOfStage, conditionsOfUpdate, droppedIn };
