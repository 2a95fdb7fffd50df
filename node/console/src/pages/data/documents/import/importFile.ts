// The import as a task: reads the file, writes its rows, and keeps those that had errors.
import { call } from '@/api/call';
import { isError } from '@/api/error';
import type { Triggers } from '@/api/transport';
import type { BeginMergeRequest, CheckTriggersRequest, FinishImportRequest } from '@/api/types';
import { notify } from '@/app/notify';
import { i18next } from '@/i18n';
import { toLine } from '@/values/text';
import type { Control, Outcome } from '../tasks';
import { noteMovement } from '../transfer/audit';
import { LongText } from '../transfer/longText';
import { reasonText } from './reasons';
import { type Row, read, type Source } from './rows';
import { type Target, type Written, writeRows } from './write';

/** The most rows in one request. */
const BATCH_ROWS = 500;

/** As often as a node reads its free space. */
const ROOM_CHECK_MS = 1_000;

/** Throws if the disks have no room. Other failures do not stop an import. */
async function checkRoom(request: { env: string; importBytes?: number; sentBytes?: number }): Promise<void> {
  try {
    await call('Space/CheckRoom', request);
  } catch (error) {
    if (isError(error, 'RESOURCE_INSUFFICIENT')) throw error;
  }
}

/** Asks which triggers an import could run. The cluster refuses if there are any and `triggers` is missing. */
export function triggersRequest({ env, collection, policy }: Target, triggers: Triggers | undefined): CheckTriggersRequest {
  return { env, collection, updates: policy === 'replace' || policy === 'merge', triggers };
}

/** Has the cluster record an import, or continues an unfinished one of the same file. */
async function begin({ env, collection }: Target, key: string): Promise<FinishImportRequest> {
  const { idSeed } = await call('Bulk/BeginImport', { env, collection, key }, { repeatable: true });
  return { env, collection, key, idSeed };
}

/** Throws if the new rows of a workbook may have been added before. */
async function beginMerge(request: BeginMergeRequest): Promise<void> {
  try {
    await call('Bulk/BeginMerge', request, { repeatable: true });
  } catch (error) {
    throw isError(error, 'OBJECT_ALREADY_EXIST') ? new Error(i18next.t('data:import.mergedBefore')) : error;
  }
}

/** Imports the file that has `key`. Ends early when somebody stops it; what is written by then stays, and is not stored again by a repetition. */
export async function importFile(source: Source, key: string, target: Target, control: Control): Promise<Outcome> {
  const counts = { written: 0, skipped: 0, rejected: 0 };
  const rejects = new LongText();
  const reject = ({ number, line, text, document }: Row, reason: unknown): void => {
    counts.rejected += 1;
    const entry = { row: number, line, reason: reasonText(reason), text: document ? toLine(document) : text };
    rejects.add(`${JSON.stringify(entry)}\n`);
  };
  const writeAll = async (): Promise<void> => {
    await call('Bulk/CheckTriggers', triggersRequest(target, target.triggers));
    await checkRoom({ env: target.env, importBytes: source.file.size });
    let checkedAt = performance.now();
    const record = await begin(target, key);
    const { findings, parts } = await read({ ...source, idSeed: record.idSeed }, control.signal);
    const { additions } = findings;
    const merge = additions && { env: target.env, workbook: additions.workbook, rows: additions.rows };
    if (merge && additions.missing > 0) await beginMerge({ ...merge, collection: target.collection });
    const policy = findings.inserts_only ? 'reject' : target.policy;
    for await (const { rows, share } of parts) {
      for (let at = 0; at < rows.length; at += BATCH_ROWS) {
        const batch = rows.slice(at, at + BATCH_ROWS);
        if (performance.now() - checkedAt > ROOM_CHECK_MS) {
          await checkRoom({ env: target.env, sentBytes: Math.round(source.file.size * share) });
          checkedAt = performance.now();
        }
        const done: Written = { written: 0, skipped: 0, rejected: [] };
        const { rejected } = await writeRows({ ...target, policy }, batch, done).finally(() => {
          counts.written += done.written;
          counts.skipped += done.skipped;
        });
        for (const row of batch) if (!row.document) reject(row, row.problem);
        for (const { row, reason } of rejected) reject(row, reason);
        if (!(await control.goesOn({ documents: counts.written + counts.skipped + counts.rejected, share }))) return;
      }
    }
    if (merge) await call('Bulk/FinishMerge', merge, { repeatable: true });
    await call('Bulk/FinishImport', record, { repeatable: true });
  };
  await noteMovement('IMPORT', target);
  try {
    await writeAll();
  } catch (error) {
    if (error !== control.signal.reason) {
      if (counts.written) notify(i18next.t('data:import.failed', counts));
      throw error;
    }
  } finally {
    await noteMovement('IMPORT', target, counts.written);
  }
  const text = i18next.t('data:import.done', counts);
  if (!counts.rejected) return { text };
  const name = `${source.file.name.split('.')[0]}-errors.jsonl`;
  return { text, file: { name, label: i18next.t('data:import.saveErrors'), content: rejects.blob() } };
}
