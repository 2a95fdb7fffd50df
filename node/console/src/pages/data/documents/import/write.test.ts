import { beforeEach, expect, test, vi } from 'vitest';
import { ApiError } from '@/api/error';
import { stringifyJson } from '@/values/json';
import { decode } from '@/values/value';
import type { Row } from './rows';

type Stored = Record<string, unknown> & { _id: string };

// A collection that refuses what the database refuses: an `_id` twice, and here any document with a field `bad`.
const stored = vi.hoisted(() => new Map<string, Record<string, unknown>>());
const refusal = (reason: string) => new ApiError({ code: 'failed_precondition', reason, message: reason, retry: 'never' });
vi.mock('@/api/database', () => ({
  database: () => ({
    insert: async ({ documents }: { documents: Stored[] }) => {
      const ids = new Set(documents.map(({ _id }) => _id));
      if (documents.some((document) => 'bad' in document)) throw refusal('INVALID_PARAM');
      if (ids.size < documents.length || documents.some(({ _id }) => stored.has(_id))) throw refusal('DATABASE_DUPLICATE_WRITE');
      for (const document of documents) stored.set(document._id, document);
    },
    find: async ({ filter: { _id } }: { filter: { _id: { $in?: string[]; $eq: string } } }) => ({
      documents: (_id.$in ?? [_id.$eq]).flatMap((id) => stored.get(id) ?? []),
    }),
    count: async ({ filter }: { filter: Stored }) => ({ count: stored.has(filter._id) ? 1 : 0 }),
    update: async ({ filter, update, replace }: { filter: Stored; update: { $set?: object }; replace?: boolean }) => {
      const isConditional = typeof filter._id === 'object';
      const wanted = (name: string) => (filter[name] as { $eq: string }).$eq;
      const id = isConditional ? wanted('_id') : filter._id;
      if (isConditional && Object.keys(filter).some((name) => stored.get(id)?.[name] !== wanted(name))) return { matched: 0 };
      stored.set(id, { ...(replace ? update : { ...stored.get(id), ...update.$set }) });
      return { matched: 1 };
    },
  }),
}));

const { writeRows } = await import('./write');

const rows = (...documents: object[]): Row[] =>
  documents.map((document, at) => ({ number: at + 1, text: stringifyJson(document), document: decode(document) }));
const target = (policy: 'reject' | 'skip' | 'replace' | 'merge') => ({ env: 'demo', collection: 'todos', policy });
const some = () => rows({ _id: 'a', n: 'new' }, { _id: 'b', bad: 'x' }, { _id: 'c', n: 'c' }, { _id: 'c', more: 'd' });

beforeEach(() => {
  stored.clear();
  stored.set('a', { _id: 'a', n: 'old', kept: 'yes' });
});

test('what is wrong with a row is told of that row', async () => {
  const { written, skipped, rejected } = await writeRows(target('reject'), some());
  expect([written, skipped, rejected.map(({ row }) => row.number)]).toEqual([1, 0, [1, 2, 4]]);
  expect([...stored.keys()]).toEqual(['a', 'c']);
});

test.each(['reject', 'replace'] as const)('a row that an interrupted run has stored is skipped with %s', async (policy) => {
  const seeded = rows({ _id: 'a', n: 'new' }, { _id: 'c', n: 'c' }).map((row) => ({ ...row, isSeeded: true }));
  expect(await writeRows(target(policy), seeded)).toEqual({ written: 1, skipped: 1, rejected: [] });
  expect(stored.get('a')).toMatchObject({ n: 'old' });
});

test('a document that is there can stay', async () => {
  const { written, skipped, rejected } = await writeRows(target('skip'), some());
  expect([written, skipped, rejected.length]).toEqual([1, 2, 1]);
  expect(stored.get('a')).toMatchObject({ n: 'old' });
});

test('or be replaced, the last row counts', async () => {
  const { written } = await writeRows(
    target('replace'),
    rows({ _id: 'a', n: 'new' }, { _id: 'c', n: 'c' }, { _id: 'c', more: 'd' }),
  );
  expect(written).toBe(3);
  expect([...stored.values()]).toEqual([
    { _id: 'a', n: 'new' },
    { _id: 'c', more: 'd' },
  ]);
});

test('or get the fields of the row', async () => {
  const { written, rejected } = await writeRows(
    target('merge'),
    rows({ _id: 'a', n: 'new' }, { _id: 'c', n: 'c' }, { _id: 'c', more: 'd' }, { _id: 'a', 'x.y': 1 }),
  );
  expect([written, rejected.map(({ row }) => row.number)]).toEqual([3, [4]]);
  expect([...stored.values()]).toEqual([
    { _id: 'a', n: 'new', kept: 'yes' },
    { _id: 'c', n: 'c', more: 'd' },
  ]);
});

const edited = (from: string): Row[] => {
  const change = { filter: { _id: { $eq: 'a' }, n: { $eq: from } }, update: { $set: { n: 'new' } }, replace: false };
  return rows({ _id: 'a', n: 'new', kept: 'stale' }).map((row) => ({ ...row, change }));
};

test.each(['merge', 'replace'] as const)('%s writes only the edits of a table', async (policy) => {
  const deleted = rows({ _id: 'gone' }).map((row): Row => ({ ...row, change: 'deleted' }));
  expect(await writeRows(target(policy), deleted)).toEqual({ written: 0, skipped: 1, rejected: [] });
  expect(await writeRows(target(policy), edited('old'))).toEqual({ written: 1, skipped: 0, rejected: [] });
  expect([...stored.values()]).toEqual([{ _id: 'a', n: 'new', kept: 'yes' }]);
});

test('a write between reading and writing is kept, and the edit is reported', async () => {
  const { written, rejected } = await writeRows(target('merge'), edited('older'));
  expect([written, stored.get('a')?.n]).toEqual([0, 'old']);
  expect(rejected.map(({ reason }) => reason)).toMatchObject([{ message: '"a"', cells: ['n: "older" / "new" / "old"'] }]);
});

test('what concerns all rows ends the import', async () => {
  stored.set('b', {});
  const failing = vi.spyOn(stored, 'has').mockImplementation(() => {
    throw refusal('DATABASE_COLLECTION_NOT_EXIST');
  });
  await expect(writeRows(target('reject'), some())).rejects.toThrow('DATABASE_COLLECTION_NOT_EXIST');
  failing.mockRestore();
});
