// What an undo is about: one operation, or what an origin wrote in a period.
import type { HistoryChange, HistoryOperation, UndoRequest } from '@/api/types';
import type { Value } from '@/values/value';

export interface Subject {
  selection: Pick<UndoRequest, 'operations' | 'origin' | 'sinceMs' | 'untilMs'>;
  origin: string;
  onBehalf: string;
  /** When it wrote. Without `toMs`, a period lasts until now. */
  fromMs: number;
  toMs?: number | undefined;
  /** The fields that it is known to have updated. */
  fields: readonly string[];
  /** The number of its changes, if known. */
  changes?: number;
  /** The `_id` of the document on which it was chosen. */
  documentId?: Value;
}

export function ofOperation(operation: HistoryOperation): Subject {
  const { id, origin, onBehalf, firstMs, lastMs, fields, inserted, updated, removed } = operation;
  const changes = inserted + updated + removed;
  return { selection: { operations: [id] }, origin, onBehalf, fromMs: firstMs, toMs: lastMs, fields, changes };
}

/** The whole operation that made this change of a document. */
export function ofChange({ operation, origin, onBehalf, atMs }: HistoryChange, documentId: Value, fields: string[]): Subject {
  return { selection: { operations: [operation] }, origin, onBehalf, fromMs: atMs, toMs: atMs, fields, documentId };
}
