// Writes the edits of a table's row. The node has merged them; this only sends its update, and reports if that came too late.
import type { Database } from '@/api/database';
import type { BsonDocument } from '@/api/types';
import { toLine } from '@/values/text';
import { at, decode, type Value } from '@/values/value';
import type { Edit } from './rows';

/** Another write has changed what a row edits, after the node read it. The message is the `_id`. */
export class EditConflict extends Error {
  override readonly name = 'EditConflict';

  /** Each of `cells` is a field with its former, its edited and its present value. */
  constructor(
    id: string,
    readonly cells: string[],
  ) {
    super(id);
  }
}

const shown = (value: Value | undefined): string => (value ? toLine(value) : '-');
const decoded = (json: unknown): Value | undefined => (json === undefined ? undefined : decode(json));
const expected = (condition: unknown): Value | undefined => decoded((condition as BsonDocument).$eq);

export async function writeEdit(own: Database, collection: string, edit: Edit): Promise<void> {
  if ((await own.update({ collection, ...edit })).matched) return;
  const { _id, ...conditions } = edit.filter;
  const { documents } = await own.find({ collection, filter: { _id }, limit: 1 });
  const [current, set] = [decoded(documents[0]), (edit.update.$set ?? {}) as BsonDocument];
  const cells = Object.entries(edit.replace ? {} : conditions).flatMap(([path, condition]) => {
    const values = [expected(condition), decoded(set[path]), at(current, path)].map(shown);
    return values[0] === values[2] ? [] : [`${path}: ${values.join(' / ')}`];
  });
  throw new EditConflict(shown(expected(_id)), cells);
}
