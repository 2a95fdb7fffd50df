// The files of a picked folder that belong in a site, by the rules of `yunbase site deploy`.
import type { DroppedFile } from '@/ui/droppedFiles';

const isHidden = (path: string) => path.split('/').some((name, at) => name.startsWith('.') && (at > 0 || name !== '.well-known'));

/** Paths relative to the picked folder, without hidden files such as `.env`. */
export function siteFiles(picked: readonly DroppedFile[]): DroppedFile[] {
  return picked
    .map(({ path, file }) => ({ path: path.slice(path.indexOf('/') + 1), file }))
    .filter(({ path }) => !isHidden(path));
}
