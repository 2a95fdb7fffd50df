// Decides whether yunbase's answer is as correct as MongoDB's. An order or a choice that the query leaves open may differ.
'use strict';

/** @typedef {import('../query-benchmark/shapes').Query} Query */

/** Sums and distances may be rounded differently. */
const TOLERANCE = 1e-6;

/** @type {(a: any, b: any, name?: string) => boolean} */
function isSame(a, b, name) {
  // Each server sets `updatedAt` from its own clock.
  if (a instanceof Date || b instanceof Date) return a instanceof Date && b instanceof Date && (name === 'updatedAt' || +a === +b);
  if (typeof a === 'number' && typeof b === 'number') return a === b || (!Number.isInteger(b) && Math.abs(a - b) <= TOLERANCE * Math.abs(b));
  if (!a || !b || typeof a !== 'object' || typeof b !== 'object') return a === b;
  return Array.isArray(a) === Array.isArray(b) && Object.keys(a).length === Object.keys(b).length
    && Object.keys(a).every((key) => isSame(a[key], b[key], key));
}

/** @type {(ours: any[], theirs: any[]) => boolean} */
function isSameSet(ours, theirs) {
  /** @param {any[]} documents */
  const byId = (documents) => documents.toSorted((a, b) => String(JSON.stringify(a._id)).localeCompare(JSON.stringify(b._id)));
  return isSame(byId(ours), byId(theirs));
}

/**
 * @param {Query} query
 * @param {any} ours
 * @param {any} theirs
 * @param {(query: Query) => Promise<any>} ask Runs a query in MongoDB.
 */
async function isCorrect(query, ours, theirs, ask) {
  if (isSame(ours, theirs)) return true;
  if (!Array.isArray(ours) || ours.length !== theirs.length) return false;
  const stage = /** @type {any} */ (query.pipeline?.findLast((one) => '$sort' in one || '$geoNear' in one));
  const keys = stage?.$geoNear ? [stage.$geoNear.distanceField] : Object.keys(query.sort ?? stage?.$sort ?? {});
  if (!ours.every((document, at) => keys.every((key) => isSame(document[key], theirs[at][key])))) return false;
  if (query.op !== 'find') return isSameSet(ours, theirs);
  // Other documents are correct too, if they match the filter.
  const filter = { $and: [query.filter, { _id: { $in: ours.map(({ _id }) => _id) } }] };
  return isSameSet(ours, await ask({ ...query, filter, sort: undefined, skip: 0 }));
}

module.exports = { isCorrect };
