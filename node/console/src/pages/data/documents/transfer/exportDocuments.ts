// Documents as a file. JSON lines are written here, part by part. A node writes tables, with the writer that the CLI uses.
import { database } from '@/api/database';
import { stringifyJson } from '@/values/json';
import { toLine } from '@/values/text';
import { at, dateMs, decode } from '@/values/value';
import type { Field } from '../fields';
import type { Control } from '../tasks';
import { noteMovement } from './audit';
import { LongText } from './longText';
import type { Problem } from './problem';
import { checkSize, send } from './send';
import type { Sink } from './sink';
import { type Chosen, PART_MAX, walk } from './walk';

/** About as much is read at once, so that the page has no long work with it. */
const PART_BYTES = 2 * 1024 * 1024;
/** The summary that follows a table has a few notes, and the name of each column at most once. */
const SUMMARY_BYTES_MAX = 8 * 1024 * 1024;

/** `excel` is CSV with a byte order mark, in which no text runs as a formula. `csv` has neither. */
export const FORMATS = ['jsonl', 'xlsx', 'excel', 'csv'] as const;
export type Format = (typeof FORMATS)[number];

export type ExportColumn = Pick<Field, 'steps' | 'path'>;

export interface Export {
  chosen: Chosen;
  total: number;
  /** Of a document. */
  averageBytes: number;
}

/** Passes each part of the chosen documents to `write`, and returns their number. */
async function readAll(
  { chosen, total, averageBytes }: Export,
  control: Control,
  write: (part: object[]) => unknown,
): Promise<number> {
  const limit = Math.ceil(Math.min(PART_BYTES / Math.max(averageBytes, 1), PART_MAX));
  const place = { env: chosen.env, collection: chosen.find.collection };
  await noteMovement('EXPORT', place);
  let documents = 0;
  for await (const part of walk(chosen, control.signal, { limit })) {
    await write(part);
    documents += part.length;
    if (!(await control.goesOn({ documents, share: total ? documents / total : undefined }))) break;
  }
  await noteMovement('EXPORT', place, documents);
  return documents;
}

/** Writes JSON lines into `sink`, and returns their number. */
export function exportLines(what: Export, sink: Sink, control: Control): Promise<number> {
  return readAll(what, control, (part) => sink.write(part.map((document) => `${toLine(decode(document))}\n`).join('')));
}

export interface ExportedTable {
  file: Blob;
  documents: number;
  notes: Problem[];
}

/** Identifies the collection, so that an import into it can tell a workbook's edits from later changes. */
async function sourceOf({ env, find }: Chosen): Promise<{ name: string; created_ms: number } | undefined> {
  const { documents } = await database(env).listCollections({});
  const described = documents.find(({ name }) => name === find.collection);
  const created = described && at(decode(described), 'createdAt');
  return created?.type === 'date' ? { name: String(find.collection), created_ms: dateMs(created.text) } : undefined;
}

/** A table with `columns`, or with the fields of all documents if there are none. */
export async function exportTable(
  what: Export,
  format: Format,
  columns: readonly ExportColumn[],
  control: Control,
): Promise<ExportedTable> {
  const source = format === 'xlsx' ? await sourceOf(what.chosen) : undefined;
  const lines = new LongText();
  let chars = 0;
  await readAll(what, control, (part) => {
    const text = part.map((document) => `${stringifyJson(document)}\n`).join('');
    chars += text.length;
    checkSize(chars);
    lines.add(text);
  });
  const options = {
    format: format === 'xlsx' ? 'xlsx' : 'csv',
    unguarded: format === 'csv',
    fields: columns.map(({ steps }) => steps.map((step) => String(step).replaceAll('.', '\\.')).join('.')),
    timezone: Intl.DateTimeFormat().resolvedOptions().timeZone,
    source,
  };
  const result = await send(
    'WriteFile',
    { env: what.chosen.env, options: JSON.stringify(options) },
    lines.blob(),
    control.signal,
  );
  const tail = new Uint8Array(await result.slice(-SUMMARY_BYTES_MAX).arrayBuffer());
  const summary = tail.subarray(tail.lastIndexOf(0x0a));
  return {
    ...(JSON.parse(new TextDecoder().decode(summary)) as Omit<ExportedTable, 'file'>),
    file: result.slice(0, -summary.length),
  };
}
