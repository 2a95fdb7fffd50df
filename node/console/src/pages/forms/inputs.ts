// Converts between the stored values of a form's fields and the texts of their inputs.
import type { BsonDocument, FormField } from '@/api/types';
import { parseScalar } from '@/values/parse';
import { dateMs, decode, type Scalar, type Value } from '@/values/value';

const MINUTE_MS = 60_000;
const NULL: Scalar = { type: 'null', text: 'null' };
const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;

/** The value of a field in a row; null if the row has none. */
export const storedIn = (row: BsonDocument | undefined, { name }: FormField): Value =>
  row && Object.hasOwn(row, name) ? decode(row[name]) : NULL;

/** The text of a `datetime-local` input, if that can hold the moment. */
function dateInput(ms: number, isUtc: boolean): string | undefined {
  const shifted = new Date(ms - (isUtc ? 0 : new Date(ms).getTimezoneOffset() * MINUTE_MS));
  const year = shifted.getUTCFullYear();
  return year >= 1 && year <= 9999 ? shifted.toISOString().slice(0, 19).replace(/:00$/, '') : undefined;
}

/** The text that an input starts with; undefined if the value does not fit the field. */
export function inputOf({ kind, choices }: FormField, value: Value, isUtc: boolean): string | undefined {
  switch (value.type) {
    case 'null':
      return '';
    case 'string':
      if (kind === 'choice') return !value.text || choices.includes(value.text) ? value.text : undefined;
      if (kind === 'image') return !value.text || value.text.startsWith('cloud://') ? value.text : undefined;
      return kind === 'text' || kind === 'long_text' ? value.text : undefined;
    case 'int':
    case 'long':
      return kind === 'number' ? value.text : undefined;
    case 'double':
      return kind === 'number' && Number.isFinite(Number(value.text)) ? String(Number(value.text)) : undefined;
    case 'bool':
      return kind === 'boolean' ? value.text : undefined;
    case 'date':
      return kind === 'date' ? dateInput(dateMs(value.text), isUtc) : undefined;
    default:
      return undefined;
  }
}

/** Keeps the stored type where it holds the number exactly. Integers are never rounded. */
function parseNumber(typed: string, stored: Value): Scalar | undefined {
  // Chinese keyboards may write full-width digits.
  const text = typed.normalize('NFKC').trim();
  if (!NUMBER.test(text) || !Number.isFinite(Number(text))) return undefined;
  const isDouble = !/^[+-]?\d+$/.test(text) || (stored.type === 'double' && Number.isSafeInteger(Number(text)));
  if (isDouble) return { type: 'double', text: String(Number(text)) };
  return parseScalar(stored.type === 'long' ? 'long' : 'int', BigInt(text).toString());
}

/** The value to store for the text of an input; undefined if the text is invalid. Null removes the field. */
export function parseInput({ kind }: FormField, text: string, stored: Value, isUtc: boolean): Scalar | undefined {
  if (kind === 'text' || kind === 'long_text') return { type: 'string', text };
  if (!text.trim()) return NULL;
  if (kind === 'number') return parseNumber(text, stored);
  if (kind === 'date') return parseScalar('date', isUtc ? `${text}Z` : text);
  return { type: kind === 'boolean' ? 'bool' : 'string', text };
}
