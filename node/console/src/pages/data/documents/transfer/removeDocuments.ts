import { database } from '@/api/database';
import { newOperation } from '@/api/operation';
import type { Control } from '../tasks';
import { reportStop } from './stopped';
import { partsOf, type Target } from './walk';

/**
 * Removes what is chosen, in parts, so that it can be followed and stopped. A document that does not match any more when its
 * turn comes stays. Answers how many are gone.
 */
export async function removeDocuments(target: Target, { goesOn }: Control): Promise<number> {
  const { collection } = target.find;
  const own = database(target.env, newOperation());
  let removed = 0;
  try {
    for (const { filter, covered } of partsOf(target)) {
      removed += (await own.remove({ collection, filter, multi: true })).removed;
      if (!(await goesOn({ documents: removed, share: covered / target.ids.length }))) break;
    }
  } catch (error) {
    throw reportStop(error, removed);
  }
  return removed;
}
