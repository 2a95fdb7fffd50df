// Cells of CSV as values: each column has a type, found out from the first rows and then chosen by people.
import { JsonError } from '@/values/json';
import { fromText, parseScalar } from '@/values/text';
import type { Value } from '@/values/value';

/** `skip` leaves the column out. */
export const CELL_TYPES = ['string', 'number', 'bool', 'date', 'objectId', 'json', 'skip'] as const;
export type CellType = (typeof CELL_TYPES)[number];

export interface CsvColumn {
  /** A name with dots is a path into documents. */
  name: string;
  type: CellType;
}

/** A cell that has no value of its column's type. */
export class CellError extends Error {
  override readonly name = 'CellError';

  constructor(
    readonly column: CsvColumn,
    readonly cell: string,
  ) {
    super(`${column.name}: ${cell}`);
  }
}

/** Digits with a leading zero are a name (a postcode), not a number, and so are those that a number would cut. */
const NUMBER = /^-?(?:0|[1-9]\d{0,17})(?:\.\d{1,15})?(?:[eE][+-]?\d{1,3})?$/;
const DATE = /^\d{4}-\d{2}-\d{2}(?:[T ]\d{2}:\d{2}(?::\d{2}(?:\.\d{1,9})?)?(?:Z|[+-]\d{2}:?\d{2})?)?$/;
const FRACTION = /^-?(?:0|[1-9]\d*)\.\d+(?:[eE][+-]?\d{1,3})?$/;

const significantDigits = (text: string) => text.replace(/[eE].*|\D/g, '').replace(/^0+/, '');

/** A longer fraction is a number if a double has exactly these digits, as in an exported file. */
const isNumber = (text: string) =>
  NUMBER.test(text) || (FRACTION.test(text) && significantDigits(text) === significantDigits(String(Number(text))));

/** The type that all of these cells have. */
export function guessType(cells: readonly string[]): CellType {
  const filled = cells.filter(Boolean);
  const all = (test: (cell: string) => boolean) => filled.length > 0 && filled.every(test);
  if (all((cell) => cell === 'true' || cell === 'false')) return 'bool';
  if (all(isNumber)) return 'number';
  if (all((cell) => DATE.test(cell) && !Number.isNaN(Date.parse(cell)))) return 'date';
  if (all((cell) => /^[{[]/.test(cell) && isJson(cell))) return 'json';
  return 'string';
}

function isJson(text: string): boolean {
  try {
    fromText(text);
    return true;
  } catch {
    return false;
  }
}

function cellValue(column: CsvColumn, cell: string): Value {
  const { type } = column;
  const text = cell.trim();
  try {
    if (type === 'string') return { type, text: cell };
    if (type === 'json') return fromText(text);
    const value = type === 'number' ? isNumber(text) && fromText(text) : type !== 'skip' && parseScalar(type, text);
    if (value) return value;
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
  }
  throw new CellError(column, cell);
}

interface Tree extends Map<string, Value | Tree> {}

/** The document of a record. An empty cell is a field that is not there. */
export function documentOf(columns: readonly CsvColumn[], record: readonly string[]): Value {
  const root: Tree = new Map();
  columns.forEach((column, at) => {
    const cell = record[at] ?? '';
    if (cell === '' || column.type === 'skip') return;
    const steps = column.name.split('.');
    const last = steps.pop() ?? '';
    let tree = root;
    for (const step of steps) {
      const inner = tree.get(step) ?? new Map();
      // The field is a value and a document at once.
      if (!(inner instanceof Map)) throw new CellError(column, cell);
      tree.set(step, inner);
      tree = inner;
    }
    if (tree.has(last)) throw new CellError(column, cell);
    tree.set(last, cellValue(column, cell));
  });
  return built(root);
}

function built(tree: Tree): Value {
  return { type: 'object', fields: [...tree].map(([name, value]) => [name, value instanceof Map ? built(value) : value]) };
}
