'use strict';
// Chooses the rule on undefined conditions for a process and its threads. Only older projects load anything from `legacy`.
const threads = require('node:worker_threads');

/**
 * @typedef {object} Guard Each thread calls one of the `start` methods, before any code of a function.
 * @property {(runningCode: () => {folder: string}) => void} startForCalls
 * @property {(findings?: boolean) => void} startForRequests For an HTTP function. Gets the result of `examineServer`.
 * @property {() => void} startForThread
 * @property {() => void} startForChild
 * @property {(folder: string) => boolean} [examineServer]
 * @property {(text: string, source?: string) => unknown} parseEvent Gets the JSON of the current call's event, and its `TCB_SOURCE`.
 * @property {(text: string, name: string) => string} nestedEvent The JSON of an event, as the current call sends it to a function.
 * @property {(call: any, value: unknown) => string | undefined} resultJson
 */

/** The node sets this variable from compatibility 0.6 on. Functions with different values never share a process. */
const COMPATIBILITY = 'YUNBASE_COMPATIBILITY';

/** @type {Guard | undefined} */
let chosen;

/** The first use decides. @param {Record<string, string | undefined>} [variables] The function's, unless they are those of the process. */
function guard(variables) {
  if (chosen) return chosen;
  const compatibility = threads.getEnvironmentData(COMPATIBILITY) ?? (variables ?? process.env)[COMPATIBILITY] ?? '';
  threads.setEnvironmentData(COMPATIBILITY, compatibility);
  return (chosen = compatibility ? require('./openid') : require('./legacy/openid'));
}

module.exports = { guard };
