// The sum of the parts of a preview or an undo.
import type { UndoConflict, UndoResponse } from '@/api/types';
import { at, decode } from '@/values/value';

/** Conflicts that are kept and shown. All of them are counted. */
export const CONFLICTS_SHOWN = 100;
/** The most fields or counters that a request can name. */
export const FIELDS_MAX = 100;

const NUMBERS: ReadonlySet<string | undefined> = new Set(['int', 'long', 'double', 'decimal']);

/** `conflicts` has only the first ones, and `next` says where to continue. */
export interface Tally extends Omit<UndoResponse, 'operation'> {
  /** The number of conflicts for each reason. */
  reasons: Readonly<Record<string, number>>;
  /** Fields in conflict whose three values are numbers, which a counter would resolve. */
  numericFields: readonly string[];
}

export const NO_PARTS: Tally = {
  reverted: 0,
  restored: 0,
  removed: 0,
  unchanged: 0,
  kept: 0,
  conflicts: [],
  reasons: {},
  numericFields: [],
  triggers: [],
  otherCollections: [],
  heldNotices: [],
  next: '',
  reachMs: 0,
  untilMs: 0,
};

function isNumeric({ values }: UndoConflict): boolean {
  const known = decode(values);
  return ['before', 'written', 'current'].every((name) => NUMBERS.has(at(known, name)?.type));
}

export function addPart(sum: Tally, part: UndoResponse): Tally {
  const reasons = { ...sum.reasons };
  for (const { reason } of part.conflicts) reasons[reason] = (reasons[reason] ?? 0) + 1;
  const numericFields = new Set([...sum.numericFields, ...part.conflicts.filter(isNumeric).map(({ field }) => field)]);
  const triggers = sum.triggers.map((trigger) => ({ ...trigger }));
  for (const trigger of part.triggers) {
    const known = triggers.find((one) => one.function === trigger.function && one.name === trigger.name);
    if (known) known.runs += trigger.runs;
    else triggers.push({ ...trigger });
  }
  return {
    reverted: sum.reverted + part.reverted,
    restored: sum.restored + part.restored,
    removed: sum.removed + part.removed,
    unchanged: sum.unchanged + part.unchanged,
    kept: sum.kept + part.kept,
    conflicts: [...sum.conflicts, ...part.conflicts].slice(0, CONFLICTS_SHOWN),
    reasons,
    numericFields: [...numericFields].slice(0, FIELDS_MAX),
    triggers,
    otherCollections: [...sum.otherCollections, ...part.otherCollections],
    heldNotices: [...new Set([...sum.heldNotices, ...part.heldNotices])],
    next: part.next,
    reachMs: part.reachMs,
    untilMs: part.untilMs,
  };
}

export const written = ({ reverted, restored, removed }: Tally): number => reverted + restored + removed;

export const conflictCount = ({ reasons }: Tally): number => Object.values(reasons).reduce((sum, count) => sum + count, 0);

export const examined = (tally: Tally): number => written(tally) + tally.unchanged + tally.kept + conflictCount(tally);

export const runsTriggers = ({ triggers }: Tally): boolean => triggers.some(({ runs }) => runs > 0);
