'use strict';
/*
 * Writes server dates, shapes, patterns and dates in the server's notation, wherever the SDKs may not. They convert such a value only as
 * the value of a field and in a few commands, and elsewhere send its members: `_.set([db.serverDate()])` would store `[{offset: 0}]`.
 */
const { isDate, isRegExp } = require('node:util/types');
const { includes } = require('./intrinsics');
const { isOfSdk } = require('./sdk-classes');

/** These commands join conditions, which the SDK encodes like a whole query. */
const LOGICAL = ['and', 'or', 'nor', 'not'];
const UPDATES = ['addToSet', 'bit', 'inc', 'max', 'min', 'mul', 'pop', 'pull', 'pullAll', 'push', 'remove', 'rename', 'set', 'shift', 'unshift'];

/**
 * An object with its members replaced. The function may use its own again, so that is copied if any member changes.
 * @param {any} object
 * @param {string[]} names
 * @param {(member: any, name: string) => unknown} replace
 */
function withMembers(object, names, replace) {
  let result = object;
  for (const name of names) {
    const member = object[name];
    const value = typeof member === 'object' && member !== null ? replace(member, name) : member;
    if (Object.is(value, member)) continue;
    if (result === object) result = Array.isArray(object) ? [...object] : Object.create(Object.getPrototypeOf(object), copiedMembers(object));
    Object.defineProperty(result, name, { value, writable: true, enumerable: true, configurable: true });
  }
  return result;
}

/** The members of a copy, which can be changed even if the object is frozen. @param {object} object */
function copiedMembers(object) {
  const descriptors = Object.getOwnPropertyDescriptors(object);
  for (const descriptor of Object.values(descriptors)) descriptor.configurable = true;
  return descriptors;
}

/** @param {any} command @param {boolean} isOperand @param {unknown[]} parents @returns {unknown} */
function encodeCommand(command, isOperand, parents) {
  const { operator } = command;
  if (isOperand && includes(UPDATES, operator)) {
    const message = `the command \`${operator}\` cannot be used inside an array or another command; give it a field of its own, such as "list.0.count"`;
    throw Object.assign(new Error(message), { code: 'INVALID_PARAM' });
  }
  // The SDK reads the shapes of a geographic command itself.
  if (/^geo/.test(operator)) return command;
  return withMembers(command, ['operands'], (operands) => (includes(LOGICAL, operator)
    ? withMembers(operands, Object.keys(operands), (condition) => encode(condition, isOperand, parents))
    : encode(operands, true, parents)));
}

/**
 * @param {any} value
 * @param {boolean} isOperand Whether it is inside an array or an operator. Outside them, the SDK takes an object for a list of fields.
 * @param {unknown[]} parents
 * @returns {any}
 */
function encode(value, isOperand, parents) {
  // The SDK reports a circular value.
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || includes(parents, value)) return value;
  if (isDate(value)) return isOperand ? { $date: { $numberLong: String(value.getTime()) } } : value;
  if (isRegExp(value)) return isOperand ? { $regularExpression: { pattern: value.source, options: value.flags } } : value;
  const below = [...parents, value];
  if (isOfSdk(value)) {
    if ('operands' in value) return encodeCommand(value, isOperand, below);
    return isOperand ? (value.toJSON?.() ?? value.parse?.() ?? value) : value;
  }
  // These have an encoding of their own, which may read their members.
  if (!Array.isArray(value) && (typeof value.toJSON === 'function' || value._bsontype !== undefined)) return value;
  return withMembers(value, Object.keys(value), (member, name) => encode(member, isOperand || Array.isArray(value) || name[0] === '$', below));
}

module.exports = {
  /** @type {(fields: unknown) => unknown} For a condition or an update, which the SDK has yet to encode. */
  encodeOperands: (fields) => encode(fields, false, []),
  /** @type {(value: unknown) => unknown} For what the SDK sends as it is. */
  encodeAll: (value) => encode(value, true, []),
};
