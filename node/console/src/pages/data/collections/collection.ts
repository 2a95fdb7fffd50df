// Collections as `listCollections` describes them.
import type { BsonDocument } from '@/api/types';
import { at, dateMs, decode, type Value } from '@/values/value';
import { itemsAt, textAt } from '../indexes/answers';

/** The built-in index on `_openid` is not counted, like the one on `_id`. */
const isCreated = (index: Value) => textAt(index, 'name') !== '_openid_1' || textAt(index, 'sparse') !== 'true';

/** What end users may do with a collection, by the names of the CloudBase clients. */
export const ACCESS_MODES = ['READONLY', 'PRIVATE', 'ADMINWRITE', 'ADMINONLY', 'CUSTOM'] as const;
export type AccessMode = (typeof ACCESS_MODES)[number];

export interface Collection {
  name: string;
  documents: number;
  /** Of the documents, before compression. */
  bytes: number;
  indexes: number;
  indexBytes: number;
  createdAtMs: number;
  access: AccessMode;
  /** For a change that must not reach another collection of this name. */
  revision?: number | undefined;
}

/** Users, keys and the like: they are listed, but nobody may read them. */
const SYSTEM_PREFIX = '_sys.';
const NAME_BYTES_MAX = 255;

export const isSystem = (name: string): boolean => name.startsWith(SYSTEM_PREFIX);

export function collectionOf(described: BsonDocument): Collection {
  const value = decode(described);
  const text = (path: string) => {
    const found = at(value, path);
    return found && 'text' in found ? found.text : '';
  };
  return {
    name: text('name'),
    documents: Number(text('count')),
    bytes: Number(text('size')),
    indexes: itemsAt(value, 'indexes').filter(isCreated).length + itemsAt(value, 'automaticIndexes').length,
    indexBytes: Number(text('indexSizeEstimate')),
    createdAtMs: dateMs(text('createdAt')) || 0,
    // Nobody but its creator may see a document as long as nobody has said anything else.
    access: ACCESS_MODES.find((mode) => mode === text('access.mode')) ?? 'PRIVATE',
    revision: text('revision') ? Number(text('revision')) : undefined,
  };
}

/** The collections that are there for people. */
export function collectionsOf(described: readonly BsonDocument[]): Collection[] {
  return described.map(collectionOf).filter(({ name }) => !isSystem(name));
}

/** Why a collection cannot have this name; a key of `data:nameProblem`. */
export type NameProblem = 'taken' | 'dollar' | 'system' | 'long' | 'nul';

export function nameProblem(name: string, others: readonly Collection[]): NameProblem | undefined {
  if (others.some((other) => other.name === name)) return 'taken';
  if (name.startsWith('$')) return 'dollar';
  if (isSystem(name)) return 'system';
  if (name.includes('\0')) return 'nul';
  return new TextEncoder().encode(name).length > NAME_BYTES_MAX ? 'long' : undefined;
}

export type CollectionOrder = 'name' | 'documents' | 'size';

/** Those whose names have `find` in them, in the order that was asked for. */
export function listed(collections: readonly Collection[], find: string, order: CollectionOrder): Collection[] {
  const wanted = find.trim().toLowerCase();
  const found = collections.filter(({ name }) => name.toLowerCase().includes(wanted));
  const byName = (a: Collection, b: Collection) => a.name.localeCompare(b.name);
  return found.sort((a, b) => {
    if (order === 'documents') return b.documents - a.documents || byName(a, b);
    return order === 'size' ? b.bytes - a.bytes || byName(a, b) : byName(a, b);
  });
}
