// Indexes as the database describes them, and which of them could go.
import type { BsonDocument } from '@/api/types';
import type { NeededField } from '@/values/indexFields';
import { at, decode, isSame, type Value } from '@/values/value';
import { itemsAt, numberAt, textAt } from './answers';

export interface IndexInfo {
  name: string;
  fields: readonly NeededField[];
  isUnique: boolean;
  isSparse: boolean;
  /** Only documents that match it have an entry. */
  partial: Value | undefined;
  expireAfterSeconds: number | undefined;
  state: 'building' | 'ready' | 'failed';
  /** Of a build, from 0 to 1, where it is known. */
  progress: number | undefined;
  /** Why its build has failed. */
  error: string;
  bytes: number;
  /** Queries that it has served on the node that answered, since that started. */
  uses: number;
  /** The query that caused an automatic index; undefined for a declared one. */
  cause: string | undefined;
}

function fieldOf(value: Value): NeededField {
  const path = textAt(value, 'path');
  const direction = textAt(value, 'direction');
  return direction === '2dsphere' ? { path, geo: true } : direction === '-1' ? { path, descending: true } : { path };
}

export const fieldsOf = (index: Value): NeededField[] => itemsAt(index, 'fields').map(fieldOf);

export function describeIndex(document: BsonDocument): IndexInfo {
  const value = decode(document);
  const state = textAt(value, 'state');
  return {
    name: textAt(value, 'name'),
    fields: fieldsOf(value),
    isUnique: textAt(value, 'unique') === 'true',
    isSparse: textAt(value, 'sparse') === 'true',
    partial: at(value, 'partialFilterExpression'),
    expireAfterSeconds: numberAt(value, 'expireAfterSeconds'),
    state: state === 'building' || state === 'failed' ? state : 'ready',
    progress: numberAt(value, 'progress'),
    error: textAt(value, 'error'),
    bytes: numberAt(value, 'sizeEstimate') ?? 0,
    uses: numberAt(value, 'usedCount') ?? 0,
    cause: at(value, 'cause') && textAt(value, 'cause'),
  };
}

/** The indexes of a collection in an answer to `listCollections`; undefined if the collection is not there. */
export function indexesOf(
  collections: readonly BsonDocument[] | undefined,
  collection: string,
  lists: readonly ('indexes' | 'automaticIndexes' | 'declinedIndexes')[] = ['indexes', 'automaticIndexes'],
): IndexInfo[] | undefined {
  const described = collections?.find(({ name }) => name === collection);
  return described && lists.flatMap((list) => (described[list] ?? []) as BsonDocument[]).map(describeIndex);
}

export const isAutomatic = ({ cause }: IndexInfo): boolean => cause !== undefined;

const isSameField = (a: NeededField, b: NeededField | undefined, isReversed = false) =>
  a.path === b?.path && !a.geo === !b.geo && !a.descending === (isReversed ? !!b.descending : !b.descending);

/** Whether an index that begins with these fields is in the order of `wanted`, forwards or backwards. */
export function beginsWith(fields: readonly NeededField[], wanted: readonly NeededField[]): boolean {
  return [false, true].some((isReversed) =>
    wanted.every((field, at) => isSameField(field, fields[at], isReversed && !field.geo)),
  );
}

/** Whether the index does something besides serving queries. */
const hasDuty = ({ isUnique, expireAfterSeconds }: IndexInfo) => isUnique || expireAfterSeconds !== undefined;

function holdsAllOf(other: IndexInfo, index: IndexInfo): boolean {
  if (!other.isSparse && !other.partial) return true;
  const isSamePart = other.partial && index.partial ? isSame(other.partial, index.partial) : other.partial === index.partial;
  return isSamePart && other.isSparse === index.isSparse;
}

/** Another index that serves every query which `index` serves, so that `index` only costs room and writes. */
export function coveredBy(index: IndexInfo, all: readonly IndexInfo[]): IndexInfo | undefined {
  if (hasDuty(index) || isAutomatic(index)) return undefined;
  const place = all.indexOf(index);
  return all.find((other, at) => {
    if (other === index || other.state !== 'ready' || !beginsWith(other.fields, index.fields)) return false;
    // The database may remove an automatic index at any time.
    if (isAutomatic(other) || !holdsAllOf(other, index)) return false;
    // Of two that can stand in for each other the older one stays.
    const isMutual = other.fields.length === index.fields.length && holdsAllOf(index, other) && !hasDuty(other);
    return !isMutual || at < place;
  });
}

/** Whether no query has been served by it, and it does nothing else. */
export const isUnused = (index: IndexInfo): boolean =>
  index.state === 'ready' && !index.uses && !hasDuty(index) && !isAutomatic(index);

/** Whether it is the index on `_openid` that every collection has, in working order. */
export const isBuiltIn = ({ name, isSparse, isUnique, state }: IndexInfo): boolean =>
  name === '_openid_1' && isSparse && !isUnique && state === 'ready';
