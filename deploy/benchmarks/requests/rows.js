// The rows that the suite `http` compares with a Node.js server, in the order in which they run.
'use strict';

/**
 * @typedef {object} Row
 * @property {string} row Its name for `--only`.
 * @property {string} work
 * @property {'get' | 'list' | 'newest' | 'nested' | 'pay'} request
 * @property {boolean} [isSteady] Calls arrive at a fixed rate. Otherwise each client sends its next request when the last one is answered.
 */

const CLIENTS = 32;

/** @type {Row[]} `pay` is last, because the other rows expect the orders as they were loaded. */
const ROWS = [
  { row: 'get', work: 'An order by id, from a page', request: 'get' },
  { row: 'list', work: 'The newest 20, from a page', request: 'list' },
  { row: 'newest', work: 'The newest 20, through a function', request: 'newest' },
  { row: 'nested', work: 'The newest 20, through a nested call', request: 'nested' },
  { row: 'steady-newest', work: 'The newest 20, through a function', request: 'newest', isSteady: true },
  { row: 'steady-nested', work: 'The newest 20, through a nested call', request: 'nested', isSteady: true },
  { row: 'pay', work: 'Get, update and add, through a function', request: 'pay' },
];

module.exports = { CLIENTS, ROWS };
