import { describe, expect, test } from 'vitest';
import { summary } from '@/values/text';
import { idOf } from './id';
import { DocumentPager, type Read } from './pager';

/** A collection whose `_id`s are its rows; a cursor is the `_id` that it goes on after. */
function collection(size: number, most = 1_000) {
  const asked: Parameters<Read>[0][] = [];
  const read: Read = async (find) => {
    asked.push(find);
    const { sort, skip = 0, limit = most, after } = find;
    const isDown = sort?._id === -1;
    const first = (after === undefined ? 0 : Number(after) + 1) + skip;
    const rows = Array.from({ length: Math.min(limit, most) }, (_, at) => (isDown ? size - 1 - skip - at : first + at));
    const documents = rows.filter((row) => row >= 0 && row < size).map((_id) => ({ _id: { $numberInt: String(_id) } }));
    const last = first + documents.length - 1;
    return { documents, next: !sort && documents.length && last < size - 1 ? String(last) : '' };
  };
  return { read, asked };
}

const signal = new AbortController().signal;

async function ids(pager: DocumentPager, row: number, limit = 100): Promise<(string | undefined)[]> {
  const documents = await pager.page(row, limit, signal);
  return [documents[0], documents.at(-1)].map((document) => document && summary(idOf(document)));
}

describe('a million documents', () => {
  const million = () => {
    const { read, asked } = collection(1_000_000);
    const pager = new DocumentPager(read, true, 100);
    pager.total = 1_000_000;
    return { pager, asked };
  };
  const skipped = (asked: Parameters<Read>[0][]) => asked.reduce((sum, { skip = 0 }) => sum + skip, 0);

  test('pages in a row skip nothing', async () => {
    const { pager, asked } = million();
    for (let row = 0; row < 1_000; row += 100) expect(await ids(pager, row)).toEqual([`${row}`, `${row + 99}`]);
    expect(skipped(asked)).toBe(0);
  });

  test('after a jump, its surroundings are near', async () => {
    const { pager, asked } = million();
    expect(await ids(pager, 500_000)).toEqual(['500000', '500099']);
    asked.length = 0;
    expect(await ids(pager, 499_900)).toEqual(['499900', '499999']);
    expect(await ids(pager, 500_100)).toEqual(['500100', '500199']);
    expect(skipped(asked)).toBeLessThan(5_000);
  });

  test('the end is read from the end', async () => {
    const { pager, asked } = million();
    expect(await ids(pager, 999_900)).toEqual(['999900', '999999']);
    expect(await ids(pager, 999_800)).toEqual(['999800', '999899']);
    expect(skipped(asked)).toBe(100);
  });
});

test('large documents come in parts', async () => {
  const { read, asked } = collection(250, 30);
  const pager = new DocumentPager(read, true, 100);
  expect(await ids(pager, 0)).toEqual(['0', '99']);
  expect(asked).toHaveLength(4);
});

test('a result that nobody has counted grows until its end', async () => {
  const pager = new DocumentPager(collection(250).read, true, 100);
  expect([pager.count, pager.isCounted]).toEqual([100, false]);
  await pager.page(0, 100, signal);
  expect(pager.count).toBe(200);
  await pager.page(100, 100, signal);
  await pager.page(200, 100, signal);
  expect([pager.count, pager.isCounted]).toEqual([250, true]);
});

test('fewer than were counted leave no rows without content', async () => {
  const pager = new DocumentPager(collection(40).read, true, 100);
  pager.total = 50;
  await pager.page(0, 50, signal);
  expect(pager.count).toBe(40);
});

test('more than were counted do not hide the first row', async () => {
  const pager = new DocumentPager(collection(4).read, true, 100);
  pager.total = 3;
  expect(await ids(pager, 0)).toEqual(['0', '3']);
  expect(pager.count).toBe(4);
});

test('another order is skipped through', async () => {
  const { read, asked } = collection(250);
  const pager = new DocumentPager(read, false, 100);
  expect(await ids(pager, 200)).toEqual(['200', '249']);
  expect(asked).toEqual([{ skip: 200, limit: 100 }]);
  expect(pager.count).toBe(250);
});
