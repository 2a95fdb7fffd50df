import { database } from '@/api/database';

/** A collection to look at on the first day. */
export const SAMPLE_COLLECTION = 'todos';

const DAY_MS = 24 * 3600 * 1000;

/** Documents with one of each kind of value that apps use most, in Extended JSON. */
export function sampleDocuments(now = Date.now()): Record<string, unknown>[] {
  const todos: [title: string, priority: number, isDone: boolean, tags: string[]][] = [
    ['Learn yunbase', 3, true, ['cloud']],
    ['写一个小程序', 2, false, ['wechat', 'app']],
    ['Kill a node and watch the app keep running', 1, false, ['cloud', 'fun']],
    ['Invite a colleague', 2, false, []],
  ];
  return todos.map(([title, priority, done, tags], at) => ({
    title,
    priority: { $numberInt: String(priority) },
    done,
    tags,
    due: { $date: { $numberLong: String(now + at * DAY_MS) } },
  }));
}

/** Adds the sample to an environment unless it is there already. */
export async function addSample(env: string): Promise<void> {
  const known = await database(env).listCollections({});
  if (known.documents.some(({ name }) => name === SAMPLE_COLLECTION)) return;
  await database(env).createCollection({ collection: SAMPLE_COLLECTION });
  // All end users may read it, so that the first lines of an app find something.
  await database(env).setAccess({ collection: SAMPLE_COLLECTION, access: { mode: 'READONLY' } });
  await database(env).insert({ collection: SAMPLE_COLLECTION, documents: sampleDocuments() });
}
