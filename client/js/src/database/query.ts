// Queries and document references. Both are immutable: each builder method returns a new one.

import { api } from '../api';
import { failure, invalid, requireText, wrongType } from '../errors';
import type { Members } from '../objects';
import { watch, type WatchQuery } from '../watch/watch';
import { type Collection, PAGE_DOCUMENTS } from './collection';
import { encodeDocument, encodeFilter, encodeProjection, encodeUpdate } from './encode';
import { parse } from './values';

const NOT_FOUND_ADVICE = 'please make sure that the document exists and you have the corresponding access permission';

type WriteOptions = Partial<DB.IUpdateDocumentOptions>;

interface Clauses {
  where?: unknown;
  order?: { field: unknown; direction: unknown }[];
  limit?: unknown;
  skip?: unknown;
  fields?: unknown;
}

function countOf(name: string, value: unknown): number {
  if (value === undefined) return 0;
  if (!Number.isInteger(value) || (value as number) < 0) throw wrongType(`the argument of ${name}()`, 'a non-negative integer');
  return value as number;
}

function orderOf({ order = [] }: Clauses): WatchQuery['order'] {
  return order.map(({ field, direction = 'asc' }) => {
    const lower = String(direction).toLowerCase();
    if (lower !== 'asc' && lower !== 'desc') throw invalid(`the direction of orderBy() must be asc or desc, not ${lower}`);
    return { field: requireText('the field of orderBy()', field), direction: lower };
  });
}

function find(collection: Collection, parameters: Members, fields: unknown, options: IAPIParam): Promise<DB.IDocumentData[]> {
  const projection = fields === undefined ? undefined : encodeProjection(fields);
  const found = collection.read<{ list: string[] }>('getDocument', { ...parameters, projection }, options);
  return found.then(({ list }) => list.map(parse) as DB.IDocumentData[]);
}

/** The calls that queries and document references share. `kind` begins their `errMsg`. */
function writes(collection: Collection, kind: 'collection' | 'document', filter: () => Members) {
  const multi = kind === 'collection';
  return {
    update: api(`${kind}.update`, (options: WriteOptions) => {
      const parameters = { query: filter(), data: encodeUpdate(options.data), multi };
      return collection.write<{ updated: number }>('updateDocument', parameters, options).then(({ updated }) => ({ stats: { updated } }));
    }),
    remove: api(`${kind}.remove`, (options: IAPIParam) => {
      const written = collection.write<{ deleted: number }>('deleteDocument', { query: filter(), multi }, options);
      return written.then(({ deleted }) => ({ stats: { removed: deleted } }));
    }),
  };
}

export function createQuery(collection: Collection, clauses: Clauses): DB.Query {
  const refined = (changes: Clauses) => createQuery(collection, { ...clauses, ...changes });
  const filter = (forWrite = false) => encodeFilter('where' in clauses ? clauses.where : {}, forWrite);
  return {
    where: (where) => refined({ where }),
    orderBy: (field, direction) => refined({ order: [...(clauses.order ?? []), { field, direction }] }),
    limit: (limit) => refined({ limit }),
    skip: (skip) => refined({ skip }),
    field: (fields) => refined({ fields }),

    get: api('collection.get', (options: IAPIParam) => {
      const limit = Math.min(countOf('limit', clauses.limit) || PAGE_DOCUMENTS, PAGE_DOCUMENTS);
      const parameters = { query: filter(), order: orderOf(clauses), offset: countOf('skip', clauses.skip), limit };
      return find(collection, parameters, clauses.fields, options).then((data) => ({ data }));
    }),
    count: api('collection.count', (options: IAPIParam) => collection.read<{ total: number }>('countDocument', { query: filter() }, options)),
    ...writes(collection, 'collection', () => {
      // The server would ignore them and change every match.
      if (clauses.limit !== undefined || clauses.skip) throw invalid('limit() and skip() cannot be used with update() or remove()');
      return filter(true);
    }),

    watch: (options) =>
      watch(collection, options, () => {
        if (clauses.skip) throw invalid('skip() cannot be used with watch()');
        return { filter: filter(), order: orderOf(clauses), limit: countOf('limit', clauses.limit) || undefined };
      }),
  };
}

export function createDocument(collection: Collection, id: DB.DocumentId, throwOnNotFound: boolean, fields?: unknown): DB.DocumentReference {
  const filter = () => ({ _id: Number.isFinite(id) ? id : requireText('the document id', id) });
  return {
    field: (selected) => createDocument(collection, id, throwOnNotFound, selected),

    get: api('document.get', (options: IAPIParam) =>
      find(collection, { query: filter(), limit: 1 }, fields, options).then(([data = null]) => {
        if (!data && throwOnNotFound) throw failure(-1, `cannot find document with _id ${id}, ${NOT_FOUND_ADVICE}`);
        // The typings do not know `throwOnNotFound`.
        return { data: data as DB.IDocumentData };
      }),
    ),
    set: api('document.set', (options: WriteOptions) => {
      const parameters = { query: filter(), data: encodeDocument(options.data), merge: false, upsert: true };
      const written = collection.write<{ updated: number; upserted_id?: unknown }>('updateDocument', parameters, options);
      return written.then((result) => ({ _id: id, stats: { updated: result.updated, created: result.upserted_id === undefined ? 0 : 1 } }));
    }),
    ...writes(collection, 'document', filter),

    watch: (options) => watch(collection, options, () => ({ filter: filter(), order: [] })),
  };
}
