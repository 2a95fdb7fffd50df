'use strict';
/*
 * Adapts the database classes of every official SDK that a thread loads. Their methods pass the undefined values in conditions to a
 * rule, and encode the special values that the SDK would miss.
 */
const { conditionsOfCommand, conditionsOfStage, conditionsOfUpdate, droppedIn } = require('./conditions');
const { includes } = require('./intrinsics');
const { writeRefusal } = require('./refusals');
const { onFirstObject, wrapMethods } = require('./sdk-classes');
const { encodeAll, encodeOperands } = require('./special-values');

/** @typedef {import('./conditions').Dropped} Dropped */

/** The methods of a query that return another with the same conditions. A second `where` replaces them. */
const REFINEMENTS = ['field', 'limit', 'options', 'orderBy', 'skip'];
const UPDATES = ['update', 'updateAndReturn'];
const WRITES = [...UPDATES, 'remove'];
const WRITING_STAGE = /^\$?(merge|out)$/;

/** @type {(dropped: Dropped[]) => void} Throws unless a read may drop these conditions. No write may. */
let checkRead;

/**
 * Makes the writes of one query or pipeline throw, and those of the queries that are derived from it.
 * @param {any} query
 * @param {Dropped} dropped
 */
function readOnly(query, dropped) {
  for (const name of [...REFINEMENTS, ...WRITES, '_pipe']) {
    const original = Object.getPrototypeOf(query)[name];
    if (typeof original !== 'function') continue;
    const value = (/** @type {unknown[]} */ ...values) => {
      if (includes(WRITES, name) || (name === '_pipe' && WRITING_STAGE.test(String(values[0])))) throw writeRefusal(dropped);
      return readOnly(Reflect.apply(original, query, values), dropped);
    };
    Object.defineProperty(query, name, { value, writable: true, configurable: true });
  }
  return query;
}

/**
 * Builds a query or a pipeline, which may yet be used to read or to write.
 * @param {unknown[]} conditions
 * @param {() => unknown} build
 */
function guarded(conditions, build) {
  const dropped = droppedIn(conditions);
  if (dropped.length === 0) return build();
  checkRead(dropped);
  return readOnly(build(), dropped[0]);
}

/** @param {unknown[]} conditions */
function checkWrite(conditions) {
  const [dropped] = droppedIn(conditions);
  if (dropped) throw writeRefusal(dropped);
}

/** @param {object} prototype */
function adaptUpdates(prototype) {
  wrapMethods(prototype, UPDATES, (_, proceed, [data, ...rest]) => {
    checkWrite(conditionsOfUpdate(data));
    return proceed(encodeOperands(data), ...rest);
  });
}

/** @param {object} prototype */
function adaptQuery(prototype) {
  wrapMethods(prototype, ['where'], (_, proceed, [condition]) => guarded([condition], () => proceed(encodeOperands(condition))));
  adaptUpdates(prototype);
}

/** @param {object} prototype */
function adaptDocument(prototype) {
  // The oldest releases accept `doc(undefined)`, and then take any document.
  wrapMethods(prototype, ['get', 'set', 'update', 'remove'], ({ id }, proceed, values) => {
    if (id === undefined) checkRead([{ path: ['_id'], parents: [] }]);
    return proceed(...values);
  });
  adaptUpdates(prototype);
}

/** @param {object} prototype */
function adaptPipeline(prototype) {
  // `_pipe` adds every stage, also those of a raw pipeline. But `match` drops undefined values first, and the oldest releases lack it.
  wrapMethods(prototype, ['match', 'geoNear', 'lookup'], (_, proceed, [argument], stage) =>
    guarded(conditionsOfStage(stage, argument), () => proceed(argument)));
  wrapMethods(prototype, ['_pipe'], (_, proceed, [stage, argument, ...rest]) =>
    guarded(conditionsOfStage(String(stage).replace(/^\$/, ''), argument), () => proceed(stage, encodeAll(argument), ...rest)));
}

/** @param {object} prototype */
function adaptCommands(prototype) {
  wrapMethods(prototype, ['runCommands'], (_, proceed, [request]) => {
    for (const command of Array.isArray(request?.commands) ? request.commands : []) {
      const { conditions, isWrite } = conditionsOfCommand(command);
      const dropped = droppedIn(conditions);
      if (dropped.length > 0 && isWrite) throw writeRefusal(dropped[0]);
      if (dropped.length > 0) checkRead(dropped);
    }
    return proceed(encodeAll(request));
  });
}

/** @param {typeof checkRead} rule */
function start(rule) {
  checkRead = rule;
  onFirstObject('_coll', [
    { methods: ['where', 'orderBy', 'update', 'remove'], adapt: adaptQuery },
    { methods: ['create', 'get', 'set', 'update'], adapt: adaptDocument },
  ]);
  onFirstObject('_stages', [{ methods: ['match', 'unwind', 'unwrap'], adapt: adaptPipeline }]);
  onFirstObject('logicCommand', [{ methods: ['runCommands'], adapt: adaptCommands }]);
}

module.exports = { start };
