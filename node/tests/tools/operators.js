'use strict';
// Operators of a test's own, and calls of the JSON API. Each request goes to the next node in turn.

const assert = require('node:assert/strict');
const { cleanups, cli, newName, urls } = require('../clients/mini-program/client-harness');

let turn = 0;
const nextUrl = () => urls[turn++ % urls.length];

/**
 * @param {string} route
 * @param {object} body
 * @param {Record<string, string>} [headers]
 * @returns {Promise<{status: number, body: any}>}
 */
async function post(route, body, headers) {
  const response = await fetch(`${nextUrl()}${route}`, {
    method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers },
  });
  return { status: response.status, body: await response.json() };
}

/**
 * Returns the response of a method, or throws an error that has its `code`.
 * @param {string} method For example `Forms/ListForms`.
 * @param {object} [request]
 * @param {Record<string, string>} [headers]
 */
async function call(method, request = {}, headers = {}) {
  const { status, body } = await post(`/yunbase.v1.${method}`, request, headers);
  if (status !== 200) throw Object.assign(new Error(body.message), { code: body.code });
  return body;
}

/** Signs an operator in. @type {(name: string, password: string) => Promise<Operator>} */
async function signIn(name, password) {
  const { status, body } = await post('/operators/v1/sign-in', { name, password });
  assert.equal(status, 200, JSON.stringify(body));
  const headers = { authorization: `Bearer ${body.access_token}` };
  return { name, password, headers, call: (method, request, more) => call(method, request, { ...headers, ...more }) };
}

/** @typedef {{name: string, password: string, headers: Record<string, string>, call: typeof call}} Operator */

/** @type {Set<string>} */
const added = new Set();
cleanups.push(async () => {
  for (const name of added) await cli('operator', 'remove', name);
});

/**
 * Adds an operator for the duration of the test file, and signs it in.
 * @param {string} role
 */
async function addOperator(role, name = newName()) {
  const [{ password }] = await cli('operator', 'add', name, '--role', role);
  added.add(name);
  return signIn(name, password);
}

module.exports = { addOperator, call, nextUrl, post, signIn };
