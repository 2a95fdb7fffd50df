// What the documents tab shows: a filter and an order, as they stand in the address and in requests.
import type { OperationInput } from '@/api/database';
import { fromText } from '@/values/parse';
import { toLine } from '@/values/text';
import { encode, encodeDocument, type ObjectValue, type Value } from '@/values/value';

export interface SortKey {
  path: string;
  isDown: boolean;
}

export interface Query {
  collection: string;
  filter: ObjectValue;
  sort: readonly SortKey[];
}

export const EVERYTHING_MATCHES: ObjectValue = { type: 'object', fields: [] };

/** Conditions by distance bring documents in their own order, and only so many. */
export function isByDistance(filter: Value): boolean {
  if (filter.type === 'array') return filter.items.some(isByDistance);
  if (filter.type !== 'object') return false;
  return filter.fields.some(([name, value]) => /^\$(near|nearSphere|geoNear)$/.test(name) || isByDistance(value));
}

/** Reads `{"created": -1}`. What is no order counts as none. */
export function readSort(text: string): SortKey[] {
  try {
    const sort = fromText(text || '{}');
    if (sort.type !== 'object') return [];
    return sort.fields.map(([path, way]) => ({ path, isDown: 'text' in way && way.text.startsWith('-') }));
  } catch {
    return [];
  }
}

const sortValue = (sort: readonly SortKey[]): ObjectValue => ({
  type: 'object',
  fields: sort.map(({ path, isDown }) => [path, { type: 'int', text: isDown ? '-1' : '1' }]),
});

export function writeSort(sort: readonly SortKey[]): string {
  return sort.length ? toLine(sortValue(sort)) : '';
}

/**
 * The order after a press on the head of a column: up, down, none. With `adds` the other columns stay in it, else this one
 * takes their place.
 */
export function nextSort(sort: readonly SortKey[], path: string, adds: boolean): SortKey[] {
  const present = sort.find((key) => key.path === path);
  const others = adds ? sort.filter((key) => key.path !== path) : [];
  if (present?.isDown) return others;
  const next = { path, isDown: present !== undefined };
  return adds && present ? sort.map((key) => (key.path === path ? next : key)) : [...others, next];
}

/** The query as the database takes it. Without an order documents come by their `_id`s, which is the fastest. */
export function findOf({ collection, filter, sort }: Query): OperationInput<'find'> {
  const isById = sort.length === 1 && sort[0]?.path === '_id' && !sort[0].isDown;
  return {
    collection,
    ...(filter.fields.length ? { filter: encodeDocument(filter) } : {}),
    ...(sort.length && !isById ? { sort: encodeDocument(sortValue(sort)) } : {}),
  };
}

/** The document of this `_id`. */
export function findById(collection: string, id: Value): OperationInput<'find'> {
  return { collection, filter: { _id: encode(id) }, limit: 1 };
}
