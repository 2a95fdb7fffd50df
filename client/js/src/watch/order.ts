// Sorts the documents of a watch as the server sorts those of a query. Events do not say where a document belongs.

import { classOf, flatten, isList, isObject, type Members } from '../objects';

export interface SortKey {
  field: string;
  direction: 'asc' | 'desc';
}

/** Values of different types sort in this order, after null and missing values. */
const TYPE_ORDER = ['Number', 'String', 'Object', 'Array', 'ArrayBuffer', 'Boolean', 'Date'];

function compare(a: unknown, b: unknown): number {
  const byType = TYPE_ORDER.indexOf(classOf(a)) - TYPE_ORDER.indexOf(classOf(b));
  if (byType !== 0 || a === null || a === undefined) return byType;
  if (typeof a === 'string') return compareText(a, b as string);
  if (typeof a !== 'object' || classOf(a) === 'Date') return Number(a) - Number(b);
  const [left, right] = [a, b].map((one) => flatten<unknown>(Object.entries(one as Members))) as [unknown[], unknown[]];
  for (let at = 0; at < left.length && at < right.length; at++) {
    const order = compare(left[at], right[at]);
    if (order !== 0) return order;
  }
  return left.length - right.length;
}

/** By code point, which is the order of UTF-8. */
function compareText(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}

/** The values at a path. An array contributes each of its elements. */
function valuesAt(value: unknown, path: string[]): unknown[] {
  const [name, ...rest] = path;
  if (name === undefined) return isList(value) ? value : [value];
  if (!isList(value)) return valuesAt(isObject(value) ? value[name] : undefined, rest);
  if (/^\d+$/.test(name)) return valuesAt(value[Number(name)], rest);
  return flatten(value.map((element) => valuesAt(element, path)));
}

export function sorted(documents: Members[], order: SortKey[]): Members[] {
  if (order.length === 0) return documents;
  const keys = [...order, { field: '_id', direction: 'asc' }].map(({ field, direction }) => ({
    path: field.split('.'),
    sign: direction === 'asc' ? 1 : -1,
  }));
  const rows = documents.map((document) => ({
    document,
    values: keys.map(({ path, sign }) => valuesAt(document, path).slice().sort((a, b) => sign * compare(a, b))[0]),
  }));
  rows.sort((a, b) => keys.reduce((found, { sign }, at) => found || sign * compare(a.values[at], b.values[at]), 0));
  return rows.map((row) => row.document);
}
