// Which index serves a query: from its filter and its order, by the rule that fields to be equal come first, then the
// order, then a range.
import { keysOf, makeObject, parseJson, stringifyJson } from './json';

export interface NeededField {
  path: string;
  descending?: boolean;
  geo?: boolean;
}

/** What a condition asks of an index; `none` = all of it would have to be read. */
type Kind = 'equal' | 'geo' | 'range' | 'none';

const OPERATORS: ReadonlyMap<string, Kind> = new Map([
  ...['$eq', '$in', '$all'].map((name) => [name, 'equal'] as const),
  ...['$near', '$nearSphere', '$geoNear', '$geoWithin', '$geoIntersects'].map((name) => [name, 'geo'] as const),
  ...['$gt', '$gte', '$lt', '$lte'].map((name) => [name, 'range'] as const),
  ...['$ne', '$nin', '$exists', '$type', '$not', '$regex', '$size', '$mod', '$elemMatch'].map((name) => [name, 'none'] as const),
]);
/** Slow queries are told without what looks like somebody's id, also in paths. */
const HAS_HIDDEN_PART = /(^|\.)\?(\.|$)/;

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

function kindOf(condition: unknown): Kind {
  const kinds = isObject(condition) ? keysOf(condition).flatMap((name) => OPERATORS.get(name) ?? []) : [];
  // Without operators it is a value to be equal to, also one whose type looks like an operator, such as `$date`.
  return kinds.length ? ((['equal', 'geo', 'range'] as const).find((kind) => kinds.includes(kind)) ?? 'none') : 'equal';
}

/** The conditions that all have to hold. Alternatives would need an index each. */
function conditions(filter: unknown): (readonly [path: string, kind: Kind])[] {
  if (!isObject(filter)) return [];
  return keysOf(filter).flatMap((path) => {
    const condition = filter[path];
    if (path === '$and' && Array.isArray(condition)) return condition.flatMap(conditions);
    return path.startsWith('$') || HAS_HIDDEN_PART.test(path) ? [] : [[path, kindOf(condition)] as const];
  });
}

/** The fields of the index that a query needs, in their order; none when no single index would help. */
export function neededIndex(filter: unknown, sort?: unknown): NeededField[] {
  const asked = conditions(filter);
  const first = (wanted: Kind) => asked.find(([, kind]) => kind === wanted)?.[0];
  const fields = new Map<string, NeededField>();
  const add = (field: NeededField) => fields.has(field.path) || fields.set(field.path, field);
  for (const [path, kind] of asked) if (kind === 'equal') add({ path });
  const place = first('geo');
  if (place !== undefined) {
    // What is near comes in its own order.
    add({ path: place, geo: true });
    return [...fields.values()];
  }
  for (const [path, way] of isObject(sort) ? keysOf(sort).map((key) => [key, sort[key]] as const) : []) {
    const descending = JSON.stringify(way).includes('-');
    if (!HAS_HIDDEN_PART.test(path)) add(descending ? { path, descending } : { path });
  }
  const range = first('range');
  if (range !== undefined) add({ path: range });
  return [...fields.values()];
}

/** The same for a pipeline: what it begins with is what an index can serve. */
export function neededIndexOfPipeline(pipeline: readonly unknown[]): NeededField[] {
  const [first, second] = pipeline.filter(isObject);
  return first?.$match ? neededIndex(first.$match, second?.$sort) : neededIndex({}, first?.$sort);
}

/** The same for a slow query, from its form as `Insight/SlowQueries` tells it. */
export function neededIndexOfForm({ form, sort }: { form: string; sort: string }): NeededField[] {
  const asked = parseJson(form);
  return Array.isArray(asked) ? neededIndexOfPipeline(asked) : neededIndex(asked, sort && parseJson(sort));
}

/** The name of an index of these fields, as the command line and the SDKs give it. */
export function indexName(fields: readonly NeededField[]): string {
  const nameOf = ({ path, descending, geo }: NeededField) =>
    isTextPath(path) ? `${withoutText(path)}_text` : `${path}_${geo ? '2dsphere' : descending ? -1 : 1}`;
  return fields.map(nameOf).join('_');
}

/** Marks a field of an index as text. */
export const TEXT_PREFIX = '$text.';
export const isTextPath = (path: string): boolean => path.startsWith(TEXT_PREFIX);
export const withoutText = (path: string): string => (isTextPath(path) ? path.slice(TEXT_PREFIX.length) : path);

/** The fields as a text for the address of a page: `{"done":1,"at":-1}`. */
export function writeFields(fields: readonly NeededField[]): string {
  return stringifyJson(makeObject(fields.map(({ path, descending, geo }) => [path, geo ? '2dsphere' : descending ? -1 : 1])));
}

/** Reads such a text; undefined when it is none. */
export function readFields(text: string): NeededField[] | undefined {
  let written: unknown;
  try {
    written = parseJson(text);
  } catch {
    return undefined;
  }
  if (!isObject(written)) return undefined;
  const ways = written;
  const fields = keysOf(ways).map((path): NeededField => {
    const way = ways[path];
    return way === '2dsphere' ? { path, geo: true } : way === -1 ? { path, descending: true } : { path };
  });
  return fields.length ? fields : undefined;
}
