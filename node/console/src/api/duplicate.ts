// Finds the value that a unique index has refused. The server's message leaves it out, because end users receive the
// same message and may not be allowed to read the value.
import { describeIndex, type IndexInfo } from '@/pages/data/indexes/describe';
import { makeObject } from '@/values/json';
import { summary } from '@/values/text';
import { decode, encode, replaceAt, type Value } from '@/values/value';
import type { Database } from './database';
import type { BsonDocument, Request as DataRequest } from './types';

/** Most index keys of one request that are looked up. */
const KEYS_MAX = 100;
const NULL: Value = { type: 'null', text: 'null' };

type Index = Pick<IndexInfo, 'fields' | 'isSparse' | 'partial'>;
/** A value for each field of an index; undefined where the document has none. */
type Key = readonly (readonly [path: string, value: Value | undefined])[];

export const keyText = (key: Key): string =>
  key
    .map(([path, value = NULL]) => `${path} = ${value.type === 'string' ? JSON.stringify(summary(value)) : summary(value)}`)
    .join(', ');

function valuesAt(value: Value | undefined, steps: readonly string[]): (Value | undefined)[] {
  const [step, ...rest] = steps;
  if (value?.type === 'array' && /^\d+$/.test(step ?? '')) return valuesAt(value.items[Number(step)], rest);
  if (value?.type === 'array' && value.items.length) return value.items.flatMap((item) => valuesAt(item, steps));
  if (step === undefined) return [value];
  return value?.type === 'object' ? valuesAt(value.fields.find(([name]) => name === step)?.[1], rest) : [undefined];
}

function keysOf(document: Value, { fields, isSparse }: Index): Key[] {
  let keys: Key[] = [[]];
  for (const { path } of fields) {
    const values = valuesAt(document, path.split('.')).slice(0, KEYS_MAX);
    keys = keys.flatMap((key) => values.map((value): Key => [...key, [path, value]])).slice(0, KEYS_MAX);
  }
  return keys.filter((key) => !isSparse || key.some(([, value]) => value));
}

/** The documents that the request would have stored. */
async function written(database: Database, collection: string, { insert, update }: DataRequest): Promise<Value[]> {
  if (!update) return (insert?.documents ?? []).map(decode);
  const [stored] = (await database.find({ collection, filter: update.filter, limit: 1 })).documents;
  if (!stored) return [];
  if (update.replace) return [decode({ ...update.update, _id: stored._id })];
  const { $set = {}, $unset = {} } = (update.update ?? {}) as Record<string, BsonDocument>;
  const changes = [
    ...Object.entries($set).map(([path, value]) => [path, decode(value)] as const),
    ...Object.keys($unset).map((path) => [path, undefined] as const),
  ];
  const stepsOf = (path: string) => path.split('.').map((step) => (/^\d+$/.test(step) ? Number(step) : step));
  return [changes.reduce((document, [path, value]) => replaceAt(document, stepsOf(path), value), decode(stored))];
}

/** The key of an insert or update that is already in the index `name` (in `_id` without a name), as text. */
export async function findDuplicate(database: Database, request: DataRequest, name?: string): Promise<string | undefined> {
  const collection = (request.insert ?? request.update)?.collection;
  if (!collection) return undefined;
  const index: Index | undefined = name
    ? (await database.listIndexes({ collection })).documents.map(describeIndex).find((one) => one.name === name)
    : { fields: [{ path: '_id' }], isSparse: true, partial: undefined };
  if (!index) return undefined;
  const documents = await written(database, collection, request);
  const candidates = documents.flatMap((document) => keysOf(document, index).map((key) => ({ document, key })));
  const earlier = new Map<string, Value>();
  for (const { document, key } of candidates.slice(0, KEYS_MAX)) {
    const equal = makeObject(key.map(([path, value = NULL]) => [path, { $eq: encode(value) }]));
    const identity = JSON.stringify(equal);
    // Whether a new document matches a partial filter is not known here.
    if (!index.partial && (earlier.get(identity) ?? document) !== document) return keyText(key);
    earlier.set(identity, document);
    const conditions: unknown[] = [equal, ...(index.partial ? [encode(index.partial)] : [])];
    if (request.update) conditions.push({ _id: { $ne: encode(valuesAt(document, ['_id'])[0] ?? NULL) } });
    const found = await database.find({ collection, filter: { $and: conditions }, projection: { _id: 1 }, limit: 1 });
    if (found.documents.length) return keyText(key);
  }
  return undefined;
}
