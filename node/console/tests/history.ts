// The history of a made-up collection, in which one update has overwritten prices and stock.
import type { HistoryChange, HistoryOperation, UndoRequest, UndoResponse } from '../src/api/types.ts';
import { documentAnswers, HOSTILE } from './documents.ts';
import type { Answers } from './fake.ts';

const HOUR_MS = 3_600_000;
export const NOW_MS = Date.UTC(2026, 11, 19, 8);
export const REACH_MS = NOW_MS - 7 * 24 * HOUR_MS;
export const MISTAKE = '5c1f0e9a7b3d2c48';

const operation = (id: string, hours: number, origin: string, some: Partial<HistoryOperation>): HistoryOperation => ({
  id: id.padStart(16, '0'),
  origin,
  onBehalf: '',
  firstMs: NOW_MS - hours * HOUR_MS,
  lastMs: NOW_MS - hours * HOUR_MS,
  inserted: 0,
  updated: 0,
  removed: 0,
  fields: [],
  isPartial: false,
  ...some,
});

const operations = [
  operation('1', 1, 'function:order', { onBehalf: 'user:oX4kP5b2Lq9', updated: 1, fields: ['stock'] }),
  operation('2', 2, 'undo', { onBehalf: 'operator:ann', inserted: 3 }),
  operation(MISTAKE, 3, 'operator:ann', { updated: 1_200, inserted: 4, fields: ['price', 'stock'] }),
  operation('4', 4, `function:${HOSTILE}`, { updated: 2, fields: [HOSTILE, ...'abcdefghij'] }),
  operation('5', 168, 'ttl', { removed: 310, isPartial: true }),
];

const change = ({ id, origin, onBehalf, firstMs }: HistoryOperation, some: Partial<HistoryChange>): HistoryChange => ({
  operation: id,
  origin,
  onBehalf,
  atMs: firstMs,
  kind: 'update',
  isUndone: false,
  cutFields: [],
  partialArrays: [],
  ...some,
});

const changes = [
  { before: { stock: 999 }, after: { stock: 997 } },
  { kind: 'insert' },
  { before: { price: 12.5, stock: 50 }, after: { price: 1, stock: 999 } },
  { before: { address: { city: '杭州' } }, after: { address: { city: HOSTILE }, tags: ['home'] }, isUndone: true },
  { kind: 'remove', before: { _id: '00000003', title: 'Water the plants' } },
].flatMap((some, at) => operations.slice(at, at + 1).map((one) => change(one, some)));

/** An undo in two parts. Unless `stock` is a counter, the second has a conflict in it. */
export function undoPart({ after, counters = [], removeInserted }: UndoRequest): UndoResponse {
  const sold = {
    document: { _id: 'tea' },
    reason: 'changed',
    field: 'stock',
    values: { before: 50, written: 999, current: 997 },
  };
  const conflicts = [
    ...(counters.includes('stock') ? [] : [sold]),
    { document: { _id: HOSTILE }, reason: 'removed', field: '', values: {} },
  ];
  const shared = {
    restored: 0,
    unchanged: 0,
    heldNotices: [],
    operation: '00000000000000ff',
    reachMs: REACH_MS,
    untilMs: NOW_MS,
  };
  const triggers = [{ function: 'wallet', name: 'credit', runs: 6 }];
  const inserted = { removed: removeInserted ? 2 : 0, kept: removeInserted ? 0 : 2 };
  return after
    ? { ...shared, ...inserted, reverted: 700 - conflicts.length, conflicts, triggers, otherCollections: [], next: '' }
    : { ...shared, ...inserted, reverted: 500, conflicts: [], triggers, otherCollections: ['orders'], next: 'second' };
}

export const history = {
  ...documentAnswers(),
  'History/ListOperations': ({ field, origin = '' }) => ({
    operations: operations.filter((one) => one.origin.startsWith(origin) && (!field || one.fields.includes(field))),
    reachMs: REACH_MS,
  }),
  'History/ListDocumentChanges': ({ after }) => ({
    changes: after ? changes.slice(4) : changes.slice(0, 4),
    next: after ? '' : '4',
    reachMs: REACH_MS,
  }),
  'History/Undo': undoPart,
} satisfies Answers;
