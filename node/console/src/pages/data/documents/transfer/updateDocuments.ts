import { database } from '@/api/database';
import { newOperation } from '@/api/operation';
import type { BsonDocument } from '@/api/types';
import { stringifyJson } from '@/values/json';
import type { Control } from '../tasks';
import { type Chosen, walk } from './walk';

/** Updates the chosen documents in parts, so that the work can be followed and stopped. Returns how many have changed. */
export async function updateDocuments(chosen: Chosen, update: BsonDocument, total: number, control: Control): Promise<number> {
  const { env, find, selection } = chosen;
  const { collection, filter = {} } = find;
  // An update can move a document ahead in the index that is being read, where it would be found again.
  const seen = new Set<string>();
  const own = database(env, newOperation());
  let modified = 0;
  for await (const documents of walk(chosen, control.signal, { projection: { _id: 1 } })) {
    const fresh = documents.map(({ _id }) => _id).filter((id) => !seen.has(stringifyJson(id)));
    for (const id of fresh) seen.add(stringifyJson(id));
    const ids = { _id: { $in: fresh } };
    const both = selection.all ? { $and: [filter, ids] } : ids;
    modified += (await own.update({ collection, filter: both, update, multi: true })).modified;
    if (!(await control.goesOn({ documents: seen.size, share: total ? Math.min(seen.size / total, 1) : undefined }))) break;
  }
  return modified;
}
