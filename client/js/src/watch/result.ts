// The current result of a watch, and the snapshots that its events produce.

import { parse } from '../database/values';
import type { Members } from '../objects';
import { sorted, type SortKey } from './order';

export interface ServerEvent {
  ID: number;
  DataType: DB.DataType;
  QueueType: DB.QueueType;
  DocID: string;
  /** The whole document as JSON text; empty if it is gone. */
  Doc: string;
  UpdatedFields?: string;
  removedFields?: string;
}

export class Result {
  /** Kept as text, so that an app that modifies a snapshot does not affect later ones. */
  private documents?: Map<string, string>;
  private lastId = -1;

  constructor(private readonly order: SortKey[]) {}

  /** Replaces the whole result. Returns no snapshot if the app has exactly this result already. */
  reset(all: ServerEvent[]): DB.ISnapshot | undefined {
    // On resuming, the server represents an empty result by a placeholder with an empty id.
    const events = all.filter((event) => event.DocID !== '');
    const known = this.documents;
    if (known?.size === events.length && events.every((event) => known.get(event.DocID) === event.Doc)) return undefined;
    this.documents = new Map(events.map((event) => [event.DocID, event.Doc]));
    this.lastId++;
    return { ...this.snapshot(events.map((event) => this.changeOf(event, event.Doc))), type: 'init' };
  }

  apply(events: ServerEvent[]): DB.ISnapshot | undefined {
    const documents = this.documents;
    if (!documents || events.length === 0) return undefined;
    const changes = events.map((event) => {
      const text = event.Doc || (documents.get(event.DocID) ?? '{}');
      if (event.QueueType === 'dequeue') documents.delete(event.DocID);
      else documents.set(event.DocID, text);
      this.lastId++;
      return this.changeOf(event, text);
    });
    return this.snapshot(changes);
  }

  private changeOf(event: ServerEvent, text: string): DB.ISingleDBEvent {
    const change: DB.ISingleDBEvent = {
      id: this.lastId,
      dataType: event.DataType,
      queueType: event.QueueType,
      docId: event.DocID,
      doc: parse(text) as Members,
    };
    if (event.UpdatedFields) change.updatedFields = parse(event.UpdatedFields) as Members;
    if (event.removedFields) change.removedFields = parse(event.removedFields) as string[];
    return change;
  }

  private snapshot(docChanges: DB.ISingleDBEvent[]): DB.ISnapshot {
    const documents = Array.from(this.documents?.values() ?? [], (text) => parse(text) as Members);
    return { id: this.lastId, docChanges, docs: sorted(documents, this.order) };
  }
}
