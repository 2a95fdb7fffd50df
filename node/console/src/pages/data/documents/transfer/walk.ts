// Goes through all documents that are chosen, a thousand at most at a time.
import { database, type OperationInput } from '@/api/database';
import type { BsonDocument } from '@/api/types';
import { isSelected, type Selection } from '@/ui/grid/selection';
import { stringifyJson } from '@/values/json';
import { decode, encode } from '@/values/value';
import { keyOf, readId } from '../id';

/** As many as the database answers with at once. */
export const PART_MAX = 1_000;

/** The most documents of a bulk action. So many `_id`s are read in a few seconds, and take a few megabytes. */
export const LISTED_MAX = 100_000;

/** What is chosen of the matches of a query. */
export interface Chosen {
  env: string;
  find: OperationInput<'find'>;
  selection: Selection;
}

/** What an update or a deletion covers. */
export interface Target extends Chosen {
  /** The `_id`s that were chosen when the user was asked. Documents that have come to match since are not among them. */
  ids: readonly unknown[];
}

/** The documents by their `_id`s. `part` can say what is needed of them, and that fewer are to come at once. */
export async function* walk(
  { env, find, selection }: Chosen,
  signal: AbortSignal,
  part: Pick<OperationInput<'find'>, 'projection' | 'limit'> = {},
): AsyncGenerator<BsonDocument[]> {
  const { collection } = find;
  const shared = { collection, limit: PART_MAX, ...part };
  for (const filter of filters(find.filter, selection)) {
    let after: string | undefined;
    do {
      const found = await database(env).find({ ...shared, filter, ...(after ? { after } : {}) }, { signal });
      // The `_id`s that were named are chosen already; of all others some may be left out.
      const documents = selection.all
        ? found.documents.filter((document) => isSelected(selection, keyOf(decode({ _id: document._id }))))
        : found.documents;
      if (documents.length) yield documents;
      after = found.next;
    } while (after);
  }
}

/** Lists what is chosen; undefined if that is more than `LISTED_MAX` documents. */
export async function listTarget(chosen: Chosen, signal: AbortSignal): Promise<Target | undefined> {
  // A document that is changed meanwhile can move ahead in the index that is being read, where it is found again.
  const ids = new Map<string, unknown>();
  for await (const documents of walk(chosen, signal, { projection: { _id: 1 } })) {
    for (const { _id } of documents) ids.set(stringifyJson(_id), _id);
    if (ids.size > LISTED_MAX) return undefined;
  }
  return { ...chosen, ids: [...ids.values()] };
}

/** The filters for the parts of a target, each with the documents up to its end. One that no longer matches is left out. */
export function* partsOf({ find, selection, ids }: Target): Generator<{ filter: BsonDocument; covered: number }> {
  for (let at = 0; at < ids.length; at += PART_MAX) {
    const named = { _id: { $in: ids.slice(at, at + PART_MAX) } };
    yield { filter: selection.all ? { $and: [find.filter ?? {}, named] } : named, covered: Math.min(at + PART_MAX, ids.length) };
  }
}

/** One filter for all that is chosen. */
export function filterOf({ find: { filter = {} }, selection: { all, keys } }: Chosen): BsonDocument {
  const ids = [...keys].map((key) => encode(readId(key)));
  if (!all) return { _id: { $in: ids } };
  return ids.length ? { $and: [filter, { _id: { $nin: ids } }] } : filter;
}

/** All matches by the query's own filter, or single documents by their `_id`s. */
function* filters(filter: BsonDocument = {}, { all, keys }: Selection): Generator<BsonDocument> {
  if (all) {
    yield filter;
    return;
  }
  const ids = [...keys].map((key) => encode(readId(key)));
  for (let at = 0; at < ids.length; at += PART_MAX) yield { _id: { $in: ids.slice(at, at + PART_MAX) } };
}
