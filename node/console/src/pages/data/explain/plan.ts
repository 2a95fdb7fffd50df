// How the database has carried out a query, as steps from the result back to where its documents come from.

import type { BsonDocument } from '@/api/types';
import type { NeededField } from '@/values/indexFields';
import { at, decode, type Value } from '@/values/value';
import { itemsAt, numberAt, textAt } from '../indexes/answers';
import { fieldsOf } from '../indexes/describe';

/** Where documents come from. */
export type AccessKind = 'nothing' | 'ids' | 'collection' | 'idRange' | 'count' | 'sample' | (typeof BY_INDEX)[number];
const BY_INDEX = ['index', 'near', 'merge', 'union', 'distinct', 'text'] as const;

export interface Access {
  kind: AccessKind;
  /** Of the index, where one serves. */
  index: string;
  /** The values that are looked up, in words; of many only the first. */
  bounds: readonly string[];
  /** How many stretches of the index or the collection are read. */
  ranges: number;
  /** How many entries the planner had counted or tried when it decided. */
  expected: number;
}

export interface Step {
  /** `stage` is one of a pipeline. */
  kind: 'result' | 'stage' | 'sort' | 'match' | AccessKind;
  /** The operator of a stage, the name of an index. */
  name: string;
  /** What it looked at, and what of it went on. Undefined where that means nothing. */
  examined: number | undefined;
  returned: number | undefined;
}

export interface Plan {
  access: Access;
  /** The first one is the result; each takes what the next one returns. */
  steps: readonly Step[];
  examined: number;
  returned: number;
  isSortedInMemory: boolean;
  /** What did not fit into memory. */
  spilledBytes: number;
  /** Plans that seemed to cost more. */
  others: readonly Access[];
  /** The indexes that the database suggests. That of a join is on another collection. */
  suggested: readonly { collection: string; fields: readonly NeededField[] }[];
}

const KINDS: ReadonlyMap<string, AccessKind> = new Map([
  ['nothing', 'nothing'],
  ['id lookup', 'ids'],
  ['collection scan', 'collection'],
  ['id range scan', 'idRange'],
  ['index scan', 'index'],
  ['near', 'near'],
  ['index merge', 'merge'],
  ['index union', 'union'],
  ['distinct scan', 'distinct'],
  ['text search', 'text'],
  ['stored count', 'count'],
  ['random cursor', 'sample'],
]);

function accessOf(value: Value): Access {
  return {
    kind: KINDS.get(textAt(value, 'stage')) ?? 'collection',
    index: [value, ...itemsAt(value, 'branches')].flatMap((part) => textAt(part, 'index') || []).join(', '),
    bounds: itemsAt(value, 'bounds').flatMap((bound) => ('text' in bound ? [bound.text] : [])),
    ranges: numberAt(value, 'ranges') ?? numberAt(value, 'count') ?? 0,
    expected: numberAt(value, 'expectedExamined') ?? 0,
  };
}

/**
 * Reads the answer to `explain`. A pipeline may have been explained with a `$count` behind it, so that its result need not
 * fit into an answer: `isCounted` says so, and the plan is told without it.
 */
export function readPlan(document: BsonDocument, isCounted = false): Plan {
  const value = decode(document);
  const count = (name: string) => numberAt(value, name) ?? 0;
  const access = accessOf(value);
  const examined = count('documentsExamined');
  const matched = count('documentsMatched');
  const isSortedInMemory = textAt(value, 'sort') === 'in memory';
  const links = itemsAt(value, 'stages').map((stage) => ({
    name: textAt(stage, 'stage'),
    taken: numberAt(stage, 'documentsIn') ?? 0,
  }));
  const counting = isCounted ? links.pop() : undefined;
  const returned = counting ? counting.taken : count('documentsReturned');

  const stages = links.map(
    ({ name, taken }, at): Step => ({ kind: 'stage', name, examined: taken, returned: links[at + 1]?.taken ?? returned }),
  );
  const hasIndex = BY_INDEX.some((kind) => kind === access.kind);
  const steps: Step[] = [
    { kind: 'result', name: '', examined: undefined, returned },
    ...stages.reverse(),
    // A pipeline sorts in a stage of its own.
    ...(isSortedInMemory && !links.length && !counting
      ? [{ kind: 'sort', name: '', examined: matched, returned: matched } as const]
      : []),
    { kind: 'match', name: '', examined, returned: matched },
    { kind: access.kind, name: access.index, examined: hasIndex ? count('keysExamined') : undefined, returned: examined },
  ];
  return {
    access,
    steps,
    examined,
    returned,
    isSortedInMemory,
    spilledBytes: count('spilledBytes'),
    others: itemsAt(value, 'otherPlans').map(accessOf),
    suggested: itemsAt(value, 'suggestedIndexes').map((index) => ({
      collection: textAt(index, 'collection'),
      fields: fieldsOf(index),
    })),
  };
}

/** The field by whose distance a filter sorts, if any. */
export function nearPath(filter: Value): string | undefined {
  if (filter.type !== 'object') return undefined;
  const isNear = (test: Value) => at(test, '$near') !== undefined || at(test, '$nearSphere') !== undefined;
  const own = filter.fields.find(([, test]) => isNear(test))?.[0];
  return own ?? itemsAt(filter, '$and').map(nearPath).find(Boolean);
}

/** So many documents for each one that is returned are no waste yet: by an index, and without one. */
const WASTE_FACTOR = 10;
const SCAN_WASTE_FACTOR = 2;
/** So few are read faster than an index is looked up. */
const FEW_DOCUMENTS = 100;

export type Verdict = 'good' | 'small' | 'wasteful' | 'wholeCollection' | 'sortInMemory';

/** What to think of a plan. */
export function judge({ access, examined, returned, isSortedInMemory }: Plan): Verdict {
  const isScan = access.kind === 'collection';
  const isFew = examined <= FEW_DOCUMENTS;
  if (examined > (isScan ? SCAN_WASTE_FACTOR : WASTE_FACTOR) * Math.max(returned, 1)) {
    if (isScan) return isFew ? 'small' : 'wholeCollection';
    return isFew ? 'good' : 'wasteful';
  }
  return isSortedInMemory && !isFew ? 'sortInMemory' : 'good';
}
