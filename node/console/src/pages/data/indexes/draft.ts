// An index while somebody puts it together.
import type { CreateIndex } from '@/api/types';
import { indexName, isTextPath, type NeededField, withoutText } from '@/values/indexFields';
import { storedFilterFromText } from '@/values/parse';
import { encodeDocument, type Value } from '@/values/value';

const SECONDS = { seconds: 1, minutes: 60, hours: 3600, days: 86_400 } as const;
/** As the database has it. */
const EXPIRE_SECONDS_MAX = 2 ** 31 - 1;

export type ExpiryUnit = keyof typeof SECONDS;
export const EXPIRY_UNITS = Object.keys(SECONDS) as ExpiryUnit[];

export interface IndexDraft {
  fields: readonly NeededField[];
  /** Empty = made of the fields. */
  name: string;
  isUnique: boolean;
  isSparse: boolean;
  /** The text of a filter; undefined = all documents. */
  partial: string | undefined;
  /** How long after the date documents go; undefined = they stay. */
  expiry: { amount: string; unit: ExpiryUnit } | undefined;
}

export const emptyDraft = (fields: readonly NeededField[] = [{ path: '' }]): IndexDraft => ({
  fields,
  name: '',
  isUnique: false,
  isSparse: false,
  partial: undefined,
  expiry: undefined,
});

/** What keeps the database from taking it; keys of the catalogue, below `index.problems`. */
export type DraftProblem =
  | 'noField'
  | 'twice'
  | 'text'
  | 'twoPlaces'
  | 'placeUnique'
  | 'placeSparse'
  | 'sparsePartial'
  | 'partial'
  | 'expiryFields'
  | 'expiryAmount';

export function problemOf(draft: IndexDraft): DraftProblem | undefined {
  const { fields, isUnique, isSparse, partial, expiry } = draft;
  const paths = fields.map(({ path }) => withoutText(path).trim());
  const texts = fields.filter(({ path }) => isTextPath(path)).length;
  const places = fields.filter(({ geo }) => geo).length;
  if (!paths.length || paths.includes('')) return 'noField';
  if (new Set(paths).size < paths.length) return 'twice';
  if (texts && (texts < fields.length || isUnique || partial !== undefined || expiry)) return 'text';
  if (places > 1) return 'twoPlaces';
  if (places && isUnique) return 'placeUnique';
  if (places && isSparse) return 'placeSparse';
  if (isSparse && partial !== undefined) return 'sparsePartial';
  if (partial !== undefined && !filterOf(partial)) return 'partial';
  if (!expiry) return undefined;
  if (paths.length > 1 || places || paths[0] === '_id') return 'expiryFields';
  return secondsOf(expiry) === undefined ? 'expiryAmount' : undefined;
}

function filterOf(text: string): Value | undefined {
  try {
    const filter = storedFilterFromText(text);
    return filter.fields.length ? filter : undefined;
  } catch {
    return undefined;
  }
}

function secondsOf({ amount, unit }: NonNullable<IndexDraft['expiry']>): number | undefined {
  const seconds = Number(amount) * SECONDS[unit];
  return /^\d+$/.test(amount) && seconds <= EXPIRE_SECONDS_MAX ? seconds : undefined;
}

/** The request for a draft without a problem. */
export function createIndexOf(collection: string, draft: IndexDraft): CreateIndex {
  const fields = draft.fields.map((field) => ({ ...field, path: field.path.trim() }));
  const partial = draft.partial === undefined ? undefined : filterOf(draft.partial);
  return {
    collection,
    name: draft.name.trim() || indexName(fields),
    fields,
    ...(draft.isUnique ? { unique: true } : {}),
    ...(draft.isSparse ? { sparse: true } : {}),
    ...(partial ? { partial: encodeDocument(partial) } : {}),
    ...(draft.expiry ? { expireAfterSeconds: secondsOf(draft.expiry) } : {}),
  };
}

/** A time to live in the largest unit that says it in whole numbers. */
export function inUnits(seconds: number): { amount: number; unit: ExpiryUnit } {
  const unit = EXPIRY_UNITS.findLast((name) => seconds && seconds % SECONDS[name] === 0) ?? 'seconds';
  return { amount: seconds / SECONDS[unit], unit };
}
