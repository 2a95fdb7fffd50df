'use strict';
/*
 * Methods that JavaScript gained after much code had defined its own with another meaning: `excel-export`, for example, has an
 * `Array.prototype.find` that returns an index. The worker's code uses these copies, and the linter checks that.
 */

const { apply } = Reflect;
/** @type {(method: Function) => (self: unknown, ...values: unknown[]) => any} */
const copy = (method) => (self, ...values) => apply(method, self, values);

const find = copy(Array.prototype.find);
const [inList, inText] = [copy(Array.prototype.includes), copy(String.prototype.includes)];

module.exports = {
  /** @type {<T>(list: readonly T[], index: number) => T | undefined} */
  at: copy(Array.prototype.at),
  /** @type {(text: string, end: string) => boolean} */
  endsWith: copy(String.prototype.endsWith),
  /** @type {<T>(list: readonly T[], matches: (item: T) => unknown) => T | undefined} */
  find,
  /** @type {<T, U>(list: readonly T[], expand: (item: T) => U[]) => U[]} */
  flatMap: copy(Array.prototype.flatMap),
  /** @type {(object: any, name: string) => any} A member that Node.js or a library keeps under a symbol. */
  hidden: (object, name) => object?.[find(Object.getOwnPropertySymbols(object), (/** @type {symbol} */ symbol) => symbol.description === name) ?? ''],
  /** @type {(whole: string | readonly unknown[], part: unknown) => boolean} */
  includes: (whole, part) => (typeof whole === 'string' ? inText(whole, part) : inList(whole, part)),
  /** @type {(text: string, part: string, replacement: string) => string} */
  replaceAll: copy(String.prototype.replaceAll),
  /** @type {(text: string, start: string) => boolean} */
  startsWith: copy(String.prototype.startsWith),
};
