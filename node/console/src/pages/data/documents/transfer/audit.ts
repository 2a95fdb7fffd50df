// Reports imports and exports to the audit log, as the CLI does. A node sees only their single requests.
import { call } from '@/api/call';

/** Records the beginning, or the end if `documents` is given. The work goes on without the entry, as on a full disk. */
export async function noteMovement(
  movement: 'IMPORT' | 'EXPORT',
  { env, collection }: { env: string; collection?: string | undefined },
  documents?: number,
): Promise<void> {
  const request = { env, collection, movement, documents, begins: documents === undefined };
  await call('Audit/NoteMovement', request).catch(() => undefined);
}
