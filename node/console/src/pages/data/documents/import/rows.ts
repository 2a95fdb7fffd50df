// The rows of a file as documents. A node reads the file with the importer that the CLI uses.
import type { BsonDocument } from '@/api/types';
import { parseJson } from '@/values/json';
import { at, decode, type Value } from '@/values/value';
import { type Problem, Refusal } from '../transfer/problem';
import { send } from '../transfer/send';

/** The flags of `yunbase db import`, with underscores in their names. What is absent is detected. */
export type Options = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

/** A file and how to read it. */
export interface Source {
  env: string;
  file: File;
  options: Options;
  /** Gives an `_id` to each row that has none. */
  idSeed?: string | undefined;
}

/** What was detected. */
export interface Findings {
  format: 'jsonl' | 'json' | 'csv' | 'bson' | 'xlsx';
  encoding: string | null;
  sheet: string | null;
  timezone: string | null;
  columns: { name: string; type: string }[];
  /** A row without a change must not overwrite a document, because that was created after the table was compared. */
  inserts_only?: boolean;
  /** Identifies the new rows of an exported workbook to `Bulk/BeginMerge`. `missing` of them have no document. */
  additions?: { workbook: string; rows: string; missing: number };
  notes: Problem[];
}

/** An update. Unless the base is ignored, it matches only while the fields that it changes have the values that the node read. */
export interface Edit {
  filter: BsonDocument;
  update: BsonDocument;
  replace: boolean;
}

/** What a merge or a replacement does with a table's row whose document is stored, or was exported. */
interface Changes {
  change?: Edit | 'unchanged' | 'deleted';
}

/** A row as the node sends it. */
interface SentRow extends Changes {
  row: number;
  line: number | null;
  document?: unknown;
  new_id?: string;
  error?: Problem;
  text?: string;
}

export interface Row extends Changes {
  /** From 1; the header of a table does not count. */
  number: number;
  /** Where a row of a table starts. */
  line?: number | undefined;
  /** The row as the node returned it, or the beginning of an invalid row. */
  text: string;
  /** Undefined when there is a problem. */
  document?: Value;
  problem?: unknown;
  /** The `_id` is from the import's seed, so a document that has it is this row, stored by an interrupted run. */
  isSeeded?: boolean;
}

export interface Reading {
  findings: Findings;
  /** Identifies the file to `Bulk/BeginImport`. */
  importKey: string;
  /** Some rows at a time, with the share of all rows that has been returned. */
  parts: AsyncGenerator<{ rows: Row[]; share: number }>;
}

/** The bytes of rows that are decoded without giving the page a turn. */
const PART_BYTES = 128 * 1024;

/** Has a node read the first `limit` rows, or all. Throws if it refuses the file. */
export async function read({ env, file, options, idSeed }: Source, signal: AbortSignal, limit?: number): Promise<Reading> {
  const query = { env, name: file.name, options: JSON.stringify(options), ...(limit ? { limit: String(limit) } : {}) };
  const result = await send('ReadFile', idSeed ? { ...query, id_seed: idSeed } : query, file, signal);
  const first = await linesFrom(result, 0);
  const head = JSON.parse(first.lines.shift() ?? '') as { findings: Findings; import_key: string };
  async function* parts(): Reading['parts'] {
    for (let part = first; ; part = await linesFrom(result, part.end)) {
      yield { rows: part.lines.map(rowOf), share: part.end / result.size };
      if (part.end >= result.size) return;
    }
  }
  return { findings: head.findings, importKey: head.import_key, parts: parts() };
}

/** What an import writes for a row, if anything. The unedited cells of a row with a change may be out of date, and are not written. */
export function writeOf({ document, change }: Row): Value | undefined {
  if (!change) return document;
  if (typeof change !== 'object') return undefined;
  const [id, update] = [at(document, '_id'), decode(change.update)];
  if (change.replace || !id || update.type !== 'object') return update;
  return { ...update, fields: [['_id', id], ...update.fields] };
}

/** At least one whole line from the offset `start`, and the offset after the last. */
async function linesFrom(result: Blob, start: number): Promise<{ lines: string[]; end: number }> {
  for (let size = PART_BYTES; ; size *= 4) {
    const bytes = new Uint8Array(await result.slice(start, start + size).arrayBuffer());
    const last = bytes.lastIndexOf(0x0a);
    if (last >= 0) return { lines: new TextDecoder().decode(bytes.subarray(0, last)).split('\n'), end: start + last + 1 };
    if (bytes.length < size) throw new Error('the response of the node ends inside a row');
  }
}

function rowOf(text: string): Row {
  const row = parseJson(text) as SentRow;
  const place = { number: row.row, line: row.line ?? undefined };
  if (row.error) return { ...place, text: row.text ?? '', problem: new Refusal(row.error) };
  const document = decode(row.document);
  if (!row.new_id || document.type !== 'object') return { ...row, ...place, text, document };
  return { ...place, text, isSeeded: true, document: { ...document, fields: [['_id', decode(row.new_id)], ...document.fields] } };
}
