import { expect, test } from 'vitest';
import { beginsWith, coveredBy, describeIndex, isUnused } from './describe';
import { createIndexOf, emptyDraft, type IndexDraft, inUnits, problemOf } from './draft';

const described = (name: string, fields: [string, number | string][], more: object = {}) =>
  describeIndex({
    name,
    fields: fields.map(([path, direction]) => ({
      path,
      direction: typeof direction === 'number' ? { $numberInt: String(direction) } : direction,
    })),
    unique: false,
    state: 'ready',
    sizeEstimate: { $numberLong: '2048' },
    usedCount: { $numberLong: '0' },
    ...more,
  });

test('an index is read with its options', () => {
  const index = described('old', [['at', -1]], {
    expireAfterSeconds: { $numberLong: '86400' },
    state: 'building',
    progress: { $numberDouble: '0.25' },
  });
  expect(index).toMatchObject({ fields: [{ path: 'at', descending: true }], expireAfterSeconds: 86_400, progress: 0.25 });
  expect(index).toMatchObject({ state: 'building', bytes: 2048, uses: 0, isUnique: false, error: '' });
  expect(described('places', [['where', '2dsphere']]).fields).toEqual([{ path: 'where', geo: true }]);
});

test('the owner is not told to drop an automatic index, or to rely on one', () => {
  const all = [described('auto_a_1', [['a', 1]], { cause: 'count {"a":"?"}' }), described('a_1', [['a', 1]])];
  expect(all.map((index) => coveredBy(index, all))).toEqual([undefined, undefined]);
  expect(all.map(isUnused)).toEqual([false, true]);
});

test('an order can be read from both ends', () => {
  const fields = [{ path: 'a' }, { path: 'b', descending: true }, { path: 'c' }];
  expect(beginsWith(fields, [{ path: 'a' }, { path: 'b', descending: true }])).toBe(true);
  expect(beginsWith(fields, [{ path: 'a', descending: true }, { path: 'b' }])).toBe(true);
  expect(beginsWith(fields, [{ path: 'a' }, { path: 'b' }])).toBe(false);
  expect(beginsWith(fields, [{ path: 'b' }])).toBe(false);
});

test('what another index does as well is found, but only one of two', () => {
  const city = described('city', [['city', 1]]);
  const longer = described('city_age', [
    ['city', 1],
    ['age', 1],
  ]);
  const again = described('city_too', [['city', -1]]);
  const all = [city, longer, again];
  expect(all.map((index) => coveredBy(index, all)?.name)).toEqual(['city_age', undefined, 'city']);
});

test('an index with a duty of its own stays', () => {
  const unique = described('unique', [['city', 1]], { unique: true });
  const plain = described('plain', [['city', 1]]);
  const part = described('part', [['city', 1]], { partialFilterExpression: { open: true } });
  const building = described('building', [['town', 1]], { state: 'building' });
  const town = described('town', [['town', 1]]);
  const all = [unique, plain, part, building, town];
  expect(all.map((index) => coveredBy(index, all)?.name)).toEqual([undefined, 'unique', 'unique', undefined, undefined]);
  expect(all.filter(isUnused).map(({ name }) => name)).toEqual(['plain', 'part', 'town']);
});

const draft = (changes: Partial<IndexDraft>): IndexDraft => ({ ...emptyDraft([{ path: 'a' }]), ...changes });

test.each([
  [{ fields: [{ path: 'a' }, { path: ' ' }] }, 'noField'],
  [{ fields: [{ path: 'a' }, { path: 'a ', descending: true }] }, 'twice'],
  [{ fields: [{ path: 'a', geo: true }], isUnique: true }, 'placeUnique'],
  [{ fields: [{ path: 'a', geo: true }], isSparse: true }, 'placeSparse'],
  [
    {
      fields: [
        { path: 'a', geo: true },
        { path: 'b', geo: true },
      ],
    },
    'twoPlaces',
  ],
  [{ isSparse: true, partial: '{"b": 1}' }, 'sparsePartial'],
  [{ partial: '{}' }, 'partial'],
  [{ partial: '{"b": ' }, 'partial'],
  [{ expiry: { amount: '1.5', unit: 'days' } }, 'expiryAmount'],
  [{ expiry: { amount: '30000', unit: 'days' } }, 'expiryAmount'],
  [{ fields: [{ path: '_id' }], expiry: { amount: '1', unit: 'days' } }, 'expiryFields'],
  [{ partial: '{"b": 1}', isUnique: true, expiry: { amount: '1', unit: 'days' } }, undefined],
] as [Partial<IndexDraft>, string | undefined][])('%j: %s', (changes, problem) => {
  expect(problemOf(draft(changes))).toBe(problem);
});

test('a draft becomes a request', () => {
  const fields = [{ path: ' city ' }, { path: 'at', descending: true }];
  expect(createIndexOf('todos', draft({ fields, isSparse: true }))).toEqual({
    collection: 'todos',
    name: 'city_1_at_-1',
    fields: [{ path: 'city' }, { path: 'at', descending: true }],
    sparse: true,
  });
  const whole = createIndexOf('todos', draft({ partial: '{"n": 1}', expiry: { amount: '2', unit: 'hours' }, name: 'mine' }));
  expect(whole).toMatchObject({ name: 'mine', partial: { n: { $numberInt: '1' } }, expireAfterSeconds: 7200 });
});

test('a time to live is told in the unit that fits', () => {
  expect([0, 90, 7200, 2_592_000].map(inUnits)).toEqual([
    { amount: 0, unit: 'seconds' },
    { amount: 90, unit: 'seconds' },
    { amount: 2, unit: 'hours' },
    { amount: 30, unit: 'days' },
  ]);
});
