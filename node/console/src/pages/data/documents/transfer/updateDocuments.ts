import { call } from '@/api/call';
import { database } from '@/api/database';
import { newOperation } from '@/api/operation';
import type { Triggers } from '@/api/transport';
import type { BsonDocument, TriggerRuns } from '@/api/types';
import type { Control } from '../tasks';
import { reportStop } from './stopped';
import { type Chosen, filterOf, partsOf, type Target } from './walk';

/** The check reads every chosen document. */
const CHECK_MS = 60_000;

/** Tries the update on all chosen documents, and writes nothing. Fails as the update would, or returns the triggers that would run. */
export async function checkUpdate(chosen: Chosen, update: BsonDocument): Promise<TriggerRuns[]> {
  const write = { collection: chosen.find.collection, filter: filterOf(chosen), update, multi: true };
  return (await call('Bulk/CheckWrite', { env: chosen.env, update: write }, { timeoutMs: CHECK_MS })).triggers;
}

/** Updates the chosen documents in parts, so that the work can be followed and stopped. Returns how many have changed. */
export async function updateDocuments(
  target: Target,
  { update, triggers }: { update: BsonDocument; triggers: Triggers | undefined },
  { goesOn }: Control,
): Promise<number> {
  const { collection } = target.find;
  const own = database(target.env, newOperation(), triggers);
  let modified = 0;
  try {
    for (const { filter, covered } of partsOf(target)) {
      modified += (await own.update({ collection, filter, update, multi: true })).modified;
      if (!(await goesOn({ documents: covered, share: covered / target.ids.length }))) break;
    }
  } catch (error) {
    throw reportStop(error, modified);
  }
  return modified;
}
