// Changes of single files. A node may die after it has done one and before it has said so; so each of these can tell, from
// what is there now, whether it has taken effect, and goes on with another node.
import { call } from '@/api/call';
import { ApiError, isError } from '@/api/error';
import type { StoredFile } from '@/api/types';

/** What answers of these are old after a change of files. */
export const CHANGED = ['Storage/List', 'Storage/ListDeleted', 'Storage/Usage', 'Storage/Describe'] as const;

const present = async (env: string, path: string) => (await call('Storage/Stat', { env, path })).file;
const isUnknown = (error: unknown) => error instanceof ApiError && error.outcomeUnknown;

/** Deletes this version of a file. That it is gone already is as good. */
export async function deleteFile(env: string, { path, version }: StoredFile): Promise<void> {
  try {
    await call('Storage/Delete', { env, path, condition: { version } }, { repeatable: true });
  } catch (error) {
    if (!isError(error, 'STORAGE_CONDITION_FAILED') || (await present(env, path))) throw error;
  }
}

/** Gives the content of a file another name too, with all that is said about it. Without `replaces` nothing may be there. */
export async function copyFile(env: string, from: StoredFile, path: string, replaces: boolean): Promise<void> {
  const request = { env, from: from.path, fromVersion: from.version, keepProperties: true };
  if (replaces) {
    const old = await present(env, path);
    // Deleted content can be restored, and overwritten content cannot.
    if (old && old.etag !== from.etag && path !== from.path) await deleteFile(env, old);
    await call('Storage/Copy', { ...request, to: { path } }, { repeatable: true });
    return;
  }
  try {
    await call('Storage/Copy', { ...request, to: { path, condition: { absent: true } } });
  } catch (error) {
    if (!isUnknown(error) || (await present(env, path))?.etag !== from.etag) throw error;
  }
}

/** Gives a file another name instead of its own. */
export async function moveFile(env: string, from: StoredFile, path: string, replaces: boolean): Promise<void> {
  try {
    await call('FileMoves/MoveFile', { env, from: from.path, fromVersion: from.version, to: path, replaces });
  } catch (error) {
    if (!isUnknown(error) || (await present(env, from.path)) || (await present(env, path))?.etag !== from.etag) throw error;
  }
}

/** Brings a deleted file back. */
export async function restoreFile(env: string, { path, version }: StoredFile): Promise<void> {
  try {
    await call('Storage/Restore', { env, version });
  } catch (error) {
    // It comes back as the version that it was.
    if (!isUnknown(error) || (await present(env, path))?.version !== version) throw error;
  }
}
