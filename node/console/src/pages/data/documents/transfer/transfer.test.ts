import { describe, expect, test, vi } from 'vitest';
import type { BsonDocument } from '@/api/types';
import { EVERYTHING, NOTHING, type Selection, select } from '@/ui/grid/selection';
import type { Control } from '../tasks';

// A collection of 2,500 documents, read as the database reads it.
const asked = vi.hoisted(() => [] as Record<string, unknown>[]);
const stored = vi.hoisted(() => ({ count: 2_500 }));
vi.mock('@/api/database', () => ({
  database: () => ({
    find: async (find: { filter: { _id?: { $in: string[] } }; after?: string; limit: number }) => {
      asked.push(find);
      const named = find.filter._id?.$in;
      const [first, count] = [Number(find.after ?? 0), named?.length ?? stored.count];
      const end = Math.min(first + find.limit, count);
      const documents = Array.from({ length: end - first }, (_, at) => ({ _id: named?.[first + at] ?? `d${first + at}` }));
      return { documents, next: end < count ? String(end) : '' };
    },
    remove: async (remove: { filter: { _id?: { $in: string[] }; $and?: [BsonDocument, { _id: { $in: string[] } }] } }) => {
      asked.push(remove);
      return { removed: (remove.filter.$and?.[1] ?? remove.filter)._id?.$in.length };
    },
  }),
}));

const { removeDocuments } = await import('./removeDocuments');
const { LISTED_MAX, listTarget } = await import('./walk');

const find = { collection: 'todos', filter: { done: true } };
const control = (parts = Number.POSITIVE_INFINITY): Control => {
  let left = parts;
  return {
    signal: new AbortController().signal,
    goesOn: async () => {
      left -= 1;
      return left > 0;
    },
  };
};

async function target(selection: Selection) {
  const listed = await listTarget({ env: 'demo', find, selection }, control().signal);
  if (!listed) throw new Error('too many documents');
  return listed;
}

describe('removing', () => {
  test('all matches but some, each only if it still matches', async () => {
    const selection = select(EVERYTHING, ['d1', 'd2'], false);
    expect(await removeDocuments(await target(selection), control())).toBe(2_498);
    const { filter } = asked.find((request) => 'multi' in request) as { filter: { $and: [unknown, { _id: { $in: string[] } }] } };
    expect(filter.$and[0]).toEqual({ done: true });
    expect(filter.$and[1]._id.$in.slice(0, 2)).toEqual(['d0', 'd3']);
  });

  test('only the matches that the question counted', async () => {
    stored.count = 2;
    const listed = await target(EVERYTHING);
    stored.count = 2_500;
    expect(await removeDocuments(listed, control())).toBe(2);
    expect(asked.at(-1)?.filter).toEqual({ $and: [{ done: true }, { _id: { $in: ['d0', 'd1'] } }] });
  });

  test('nothing if the matches are too many to list', async () => {
    stored.count = LISTED_MAX + 1;
    await expect(target(EVERYTHING)).rejects.toThrow('too many documents');
    expect((await target(select(EVERYTHING, ['d1'], false))).ids).toHaveLength(LISTED_MAX);
    stored.count = 2_500;
  });

  test('some by their ids, until it is stopped', async () => {
    const ids = Array.from({ length: 1_200 }, (_, at) => `x${at}`);
    const chosen = await target(select(NOTHING, ids, true));
    expect(await removeDocuments(chosen, control())).toBe(1_200);
    expect(await removeDocuments(chosen, control(1))).toBe(1_000);
  });
});
