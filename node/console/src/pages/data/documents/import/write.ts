// Writes rows of a file into a collection: many at once as long as nothing is wrong, and one by one where something is.
import { database } from '@/api/database';
import { ApiError, isError } from '@/api/error';
import type { Triggers } from '@/api/transport';
import type { BsonDocument } from '@/api/types';
import { makeObject } from '@/values/json';
import { at, decode, encode, encodeDocument, type Value } from '@/values/value';
import { canBeNamed } from '../fields';
import { writeId } from '../id';
import { EditConflict, writeEdit } from './edit';
import type { Row } from './rows';

/** What becomes of a row whose `_id` exists already. `merge` sets its fields in the document that is there. */
export const POLICIES = ['reject', 'skip', 'replace', 'merge'] as const;
export type Policy = (typeof POLICIES)[number];

export interface Target {
  env: string;
  collection: string;
  policy: Policy;
  /** Makes all writes of the import one operation in the history. */
  operation?: string;
  triggers?: Triggers | undefined;
}

export interface Written {
  written: number;
  skipped: number;
  rejected: { row: Row; reason: unknown }[];
}

/** A row whose `_id` exists already. */
export class IdExists extends Error {
  override readonly name = 'IdExists';
}

/** A field that cannot be set by its name, because that would mean another place. */
export class NameCannotBeSet extends Error {
  override readonly name = 'NameCannotBeSet';
}

/** Rows that are written at the same time when they are written one by one. */
const AT_ONCE = 16;

interface Ready {
  row: Row;
  document: BsonDocument;
  id: Value | undefined;
  /** Equal for equal `_id`s. */
  key: string | undefined;
}

/** Refusals that concern the whole import and not a row. */
const OF_ALL = /COLLECTION_NOT_EXIST|INVALID_ENV|INVALID_ACTION|PERMISSION|SESSION/;

const isAboutRow = (error: unknown): error is ApiError =>
  error instanceof ApiError &&
  error.retry === 'never' &&
  !OF_ALL.test(error.reason) &&
  !isError(error, 'unavailable', 'unauthenticated', 'permission_denied', 'unimplemented', 'internal', 'unknown');

/** Writes rows that have documents. Throws when the import cannot go on; `result` then has what was done. */
export async function writeRows(
  target: Target,
  rows: readonly Row[],
  result: Written = { written: 0, skipped: 0, rejected: [] },
): Promise<Written> {
  const ready = rows.flatMap((row): Ready[] => {
    if (!row.document) return [];
    const id = at(row.document, '_id');
    return [{ row, document: encodeDocument(row.document), id, key: id && writeId(id) }];
  });
  // A row that the node has paired with a document is not inserted, even if that document is gone.
  const paired = ready.filter(({ row }) => row.change);
  await writeEach(target, paired, () => true, result);
  const others = ready.filter(({ row }) => !row.change);
  if (await insert(target, others)) {
    result.written += others.length;
    return result;
  }

  const known = await existing(target, others);
  const isKnown = ({ key }: Ready) => key !== undefined && known.has(key);
  const fresh = others.filter((one) => !isKnown(one));
  let left = others.filter(isKnown);
  if (fresh.length < others.length && (await insert(target, fresh))) result.written += fresh.length;
  else left = others;
  await writeEach(target, left, isKnown, result);
  return result;
}

async function writeEach(
  target: Target,
  ready: readonly Ready[],
  isKnown: (one: Ready) => boolean,
  result: Written,
): Promise<void> {
  await inTurns(ready, async (one) => {
    try {
      result[await writeOne(target, one, isKnown(one))] += 1;
    } catch (reason) {
      if (!isAboutRow(reason) && ![IdExists, NameCannotBeSet, EditConflict].some((kind) => reason instanceof kind)) throw reason;
      result.rejected.push({ row: one.row, reason });
    }
  });
  result.rejected.sort((a, b) => a.row.number - b.row.number);
}

/** Inserts all or, if one of them is refused, none. */
async function insert({ env, collection, operation, triggers }: Target, ready: readonly Ready[]): Promise<boolean> {
  if (!ready.length) return true;
  try {
    await database(env, operation, triggers).insert({ collection, documents: ready.map(({ document }) => document) });
    return true;
  } catch (error) {
    if (isAboutRow(error)) return false;
    throw error;
  }
}

/** The `_id`s of these rows that exist already. */
async function existing({ env, collection }: Target, ready: readonly Ready[]): Promise<Set<string>> {
  const ids = ready.flatMap(({ id }) => (id ? [encode(id)] : []));
  if (!ids.length) return new Set();
  const find = { collection, filter: { _id: { $in: ids } }, projection: { _id: 1 }, limit: ids.length };
  const { documents } = await database(env).find(find);
  return new Set(documents.map(({ _id }) => writeId(decode(_id))));
}

async function writeOne(target: Target, one: Ready, isKnown: boolean): Promise<'written' | 'skipped'> {
  const { env, collection } = target;
  const { document, id, row } = one;
  const policy = row.isSeeded ? 'skip' : target.policy;
  const own = database(env, target.operation, target.triggers);
  if (row.change) {
    if (typeof row.change !== 'object') return 'skipped';
    await writeEdit(own, collection, row.change);
    return 'written';
  }
  if (id && policy === 'replace') {
    await own.update({ collection, filter: { _id: encode(id) }, update: document, replace: true, upsert: true });
    return 'written';
  }
  if (id && policy === 'merge' && isKnown) {
    const fields = row.document?.type === 'object' ? row.document.fields.filter(([name]) => name !== '_id') : [];
    const odd = fields.find(([name]) => !canBeNamed([name]));
    if (odd) throw new NameCannotBeSet(odd[0]);
    if (!fields.length) return 'skipped';
    const $set = makeObject(fields.map(([name, value]) => [name, encode(value)]));
    await own.update({ collection, filter: { _id: encode(id) }, update: { $set }, upsert: true });
    return 'written';
  }
  if (!isKnown) {
    try {
      await own.insert({ collection, documents: [document] });
      return 'written';
    } catch (error) {
      // A unique index may have the value as well; that is for people to decide.
      const isTaken = isError(error, 'DATABASE_DUPLICATE_WRITE') && id;
      if (!isTaken || !(await own.count({ collection, filter: { _id: encode(id) } })).count) throw error;
    }
  }
  // An earlier row may have had the same one.
  if (policy === 'merge') return writeOne(target, one, true);
  if (policy === 'skip') return 'skipped';
  throw new IdExists();
}

/** Works on some at a time; those of one `_id` come after each other, so that the last one stays. */
async function inTurns(ready: readonly Ready[], work: (one: Ready) => Promise<void>): Promise<void> {
  const groups = new Map<unknown, Ready[]>();
  for (const one of ready) groups.set(one.key ?? one, [...(groups.get(one.key) ?? []), one]);
  const waiting = [...groups.values()];
  const next = async () => {
    for (let group = waiting.shift(); group; group = waiting.shift()) for (const one of group) await work(one);
  };
  const turns = Array.from({ length: AT_ONCE }, next);
  try {
    await Promise.all(turns);
  } finally {
    // After a failure, the rows in flight are awaited and counted.
    waiting.length = 0;
    await Promise.allSettled(turns);
  }
}
