// Reads any part of a long result. By `_id` the database can go on after a document, so the pager remembers such places; an
// order by something else can only be skipped through.
import type { OperationInput, OperationResult } from '@/api/database';
import { decode, type Value } from '@/values/value';

type Find = Pick<OperationInput<'find'>, 'sort' | 'projection' | 'skip' | 'limit' | 'after'>;
export type Read = (find: Find, signal: AbortSignal) => Promise<OperationResult<'find'>>;

/** After a jump far down, so many rows above it can be reached without going through everything again. */
const BACK_ROWS = 5_000;
/** What is this near to the end is read from there. */
const END_ROWS = 5_000;

export class DocumentPager {
  /** How many documents match, once they are counted. */
  total: number | undefined;
  /** The same, once the last one was seen. */
  private end: number | undefined;
  private reached = 0;
  /** Where the database goes on with a row. */
  private readonly cursors = new Map<number, string>();

  constructor(
    private readonly read: Read,
    /** Whether documents come by their `_id`s. */
    private readonly isById: boolean,
    private readonly pageSize: number,
  ) {}

  /** Rows to show. While nobody has counted them, some more than were seen. */
  get count(): number {
    return this.end ?? this.total ?? this.reached + this.pageSize;
  }

  /** Whether `count` is how many there are. */
  get isCounted(): boolean {
    return (this.end ?? this.total) !== undefined;
  }

  /** After a change: places and ends may be others now. */
  forget(): void {
    this.cursors.clear();
    this.end = undefined;
  }

  async page(row: number, limit: number, signal: AbortSignal): Promise<Value[]> {
    if (!this.isById) {
      const { documents } = await this.read({ skip: row, limit }, signal);
      this.saw(row + documents.length, documents.length < limit);
      return documents.map(decode);
    }
    const [start, after] = this.nearest(row);
    const below = (this.total ?? Number.POSITIVE_INFINITY) - row - limit;
    // Reading from the end depends on the total, which may be outdated, so it must save some skipping.
    const isEndNearer = below < END_ROWS && Math.max(below, 0) < row - start;
    if (isEndNearer) return this.fromTheEnd(Math.max(below, 0), limit + Math.min(below, 0), signal);
    return this.onward(row, limit, start, after, signal);
  }

  private async fromTheEnd(skip: number, limit: number, signal: AbortSignal): Promise<Value[]> {
    if (limit <= 0) return [];
    const { documents } = await this.read({ sort: { _id: -1 }, skip, limit }, signal);
    return documents.map(decode).reverse();
  }

  private async onward(
    row: number,
    limit: number,
    start: number,
    after: string | undefined,
    signal: AbortSignal,
  ): Promise<Value[]> {
    let at = start;
    let cursor = after;
    if (row - at > BACK_ROWS) {
      const skip = row - at - BACK_ROWS;
      const { next } = await this.read({ ...from(cursor), skip: skip - 1, limit: 1, projection: { _id: 1 } }, signal);
      if (next) {
        at += skip;
        cursor = next;
        this.cursors.set(at, next);
      }
    }
    const rows: Value[] = [];
    // A page of large documents may come in several parts.
    do {
      const skip = row + rows.length - at;
      const found = await this.read({ ...from(cursor), skip, limit: limit - rows.length }, signal);
      rows.push(...found.documents.map(decode));
      at = row + rows.length;
      cursor = found.next;
      if (cursor) this.cursors.set(at, cursor);
    } while (cursor && rows.length < limit);
    this.saw(at, !cursor);
    return rows;
  }

  private nearest(row: number): [row: number, cursor: string | undefined] {
    let found = 0;
    for (const at of this.cursors.keys()) if (at <= row && at > found) found = at;
    return [found, this.cursors.get(found)];
  }

  private saw(row: number, isEnd: boolean): void {
    this.reached = Math.max(this.reached, row);
    if (isEnd) this.end = row;
  }
}

const from = (after: string | undefined): Find => (after ? { after } : {});
