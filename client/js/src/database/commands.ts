// `db.command`. A command only records its arguments; it is encoded by the call that uses it.

import { isList, isObject, type Members } from '../objects';

/** An operator and its operand in an update, a projection or an aggregation expression. */
export class Operator {
  constructor(
    readonly name: string,
    readonly operand: unknown,
  ) {}
}

export class UpdateOperator extends Operator {}

/** A query operator. Every chained method adds a further condition. */
export class Condition extends Operator {
  and(...others: unknown[]): Chainable {
    return condition('$and', [this, ...listOf(others)]);
  }

  or(...others: unknown[]): Chainable {
    return condition('$or', [this, ...listOf(others)]);
  }

  nor(...others: unknown[]): Chainable {
    return condition('$nor', [this, ...listOf(others)]);
  }
}

type Chainable = Condition & FieldConditions;

interface GeoOptions {
  geometry?: unknown;
  centerSphere?: unknown;
  maxDistance?: number;
  minDistance?: number;
}

/** Commands accept either one array or several arguments. */
function listOf(args: unknown[]): unknown[] {
  return args.length === 1 && isList(args[0]) ? args[0] : args;
}

const condition = (name: string, operand: unknown) => new Condition(name, operand) as Chainable;
const unary = (name: string) => (operand: unknown) => condition(name, operand);
const variadic = (name: string) => (...operands: unknown[]) => condition(name, listOf(operands));

type FieldConditions = {
  [Name in 'eq' | 'neq' | 'gt' | 'gte' | 'lt' | 'lte' | 'exists' | 'size' | 'elemMatch' | 'not']: (operand: unknown) => Chainable;
} & { [Name in 'in' | 'nin' | 'all' | 'mod']: (...operands: unknown[]) => Chainable } & {
  [Name in 'geoNear' | 'geoWithin' | 'geoIntersects']: (options: GeoOptions) => Chainable;
};

const fieldConditions: FieldConditions = {
  eq: unary('$eq'),
  neq: unary('$ne'),
  gt: unary('$gt'),
  gte: unary('$gte'),
  lt: unary('$lt'),
  lte: unary('$lte'),
  exists: unary('$exists'),
  size: unary('$size'),
  elemMatch: unary('$elemMatch'),
  not: unary('$not'),
  in: variadic('$in'),
  nin: variadic('$nin'),
  all: variadic('$all'),
  mod: variadic('$mod'),
  geoNear: ({ geometry, maxDistance, minDistance }) =>
    condition('$nearSphere', { $geometry: geometry, $maxDistance: maxDistance, $minDistance: minDistance }),
  geoWithin: ({ geometry, centerSphere }) => condition('$geoWithin', { $geometry: geometry, $centerSphere: centerSphere }),
  geoIntersects: ({ geometry }) => condition('$geoIntersects', { $geometry: geometry }),
};

for (const [name, create] of Object.entries(fieldConditions) as [string, (...args: unknown[]) => Condition][]) {
  (Condition.prototype as unknown as Members)[name] = function (this: Condition, ...args: unknown[]) {
    return this.and(create(...args));
  };
}

const update = (name: string) => (operand: unknown) => new UpdateOperator(name, operand);

function push(...values: unknown[]): UpdateOperator {
  const [first] = values;
  if (values.length !== 1 || !isObject(first) || !isList(first.each ?? first.$each)) return update('$push')({ $each: listOf(values) });
  const modifiers: Members = {};
  for (const [name, value] of Object.entries(first)) modifiers[name.replace(/^\$?/, '$$')] = value;
  return update('$push')(modifiers);
}

function addToSet(value: unknown): UpdateOperator {
  const several = isObject(value) && isList(value.each) && Object.keys(value).length === 1;
  return update('$addToSet')(several ? { $each: value.each } : value);
}

const AGGREGATE_OPERATORS = [
  'abs', 'add', 'addToSet', 'allElementsTrue', 'and', 'anyElementTrue', 'arrayElemAt', 'arrayToObject', 'avg', 'ceil', 'cmp',
  'concat', 'concatArrays', 'cond', 'convert', 'dateFromParts', 'dateFromString', 'dateToParts', 'dateToString', 'dayOfMonth',
  'dayOfWeek', 'dayOfYear', 'divide', 'eq', 'exp', 'filter', 'first', 'floor', 'gt', 'gte', 'hour', 'ifNull', 'in',
  'indexOfArray', 'indexOfBytes', 'indexOfCP', 'isArray', 'isoDayOfWeek', 'isoWeek', 'isoWeekYear', 'last', 'let', 'literal',
  'ln', 'log', 'log10', 'lt', 'lte', 'ltrim', 'map', 'max', 'mergeObjects', 'meta', 'millisecond', 'min', 'minute', 'mod',
  'month', 'multiply', 'neq', 'not', 'objectToArray', 'or', 'pow', 'push', 'range', 'reduce', 'reverseArray', 'round', 'rtrim',
  'second', 'setDifference', 'setEquals', 'setIntersection', 'setIsSubset', 'setUnion', 'size', 'slice', 'split', 'sqrt',
  'stdDevPop', 'stdDevSamp', 'strLenBytes', 'strLenCP', 'strcasecmp', 'substr', 'substrBytes', 'substrCP', 'subtract', 'sum',
  'switch', 'toBool', 'toDate', 'toDecimal', 'toDouble', 'toInt', 'toLong', 'toLower', 'toObjectId', 'toString', 'toUpper',
  'trim', 'trunc', 'type', 'week', 'year', 'zip',
] as const;

export const aggregateOperators = {} as Record<(typeof AGGREGATE_OPERATORS)[number], (...operands: unknown[]) => Operator>;
for (const name of AGGREGATE_OPERATORS) {
  aggregateOperators[name] = (...operands) => new Operator(name === 'neq' ? '$ne' : `$${name}`, operands.length > 1 ? operands : operands[0]);
}

export const commands = {
  ...fieldConditions,
  and: variadic('$and'),
  or: variadic('$or'),
  nor: variadic('$nor'),
  expr: unary('$expr'),
  jsonSchema: unary('$jsonSchema'),
  text: (search: string | Members) => {
    const options = typeof search === 'string' ? { search } : search;
    const { language, caseSensitive, diacriticSensitive } = options;
    return condition('$text', { $search: options.search, $language: language, $caseSensitive: caseSensitive, $diacriticSensitive: diacriticSensitive });
  },

  set: update('$set'),
  remove: () => update('$unset')(''),
  inc: update('$inc'),
  mul: update('$mul'),
  min: update('$min'),
  max: update('$max'),
  rename: update('$rename'),
  bit: update('$bit'),
  push,
  pop: () => update('$pop')(1),
  shift: () => update('$pop')(-1),
  unshift: (...values: unknown[]) => update('$push')({ $each: listOf(values), $position: 0 }),
  addToSet,
  pull: update('$pull'),
  pullAll: update('$pullAll'),

  project: {
    slice: (range: unknown) => new Operator('$slice', range),
    elemMatch: unary('$elemMatch'),
  },
};
