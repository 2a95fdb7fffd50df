// Collects a user's documents and files in one archive, laid out as `yunbase user export` writes them.
import { call } from '@/api/call';
import { unreachable } from '@/api/error';
import { nodes } from '@/api/nodes';
import type { UserMentions } from '@/api/types';

/** The archive is built in the page's memory. */
export const FILE_BYTES_MAX = 256 << 20;

/** An export and an erasure read every collection. */
export const TIMEOUT_MS = 120_000;

export class ExportTooLarge extends Error {}

/** Users choose their paths, and none may lead out of the folder that the archive is unpacked into. */
export function entryName(path: string): string {
  const escaped = (part: string) => (/^\.*$/.test(part) ? `%${part}` : part.replace(/[%\\:]/g, encodeURIComponent));
  return `files/${path.split('/').map(escaped).join('/')}`;
}

async function content(env: string, path: string): Promise<Uint8Array> {
  const { pathAndQuery } = await call('Storage/Link', { env, path });
  const origin = await nodes.alive();
  const response = origin === undefined ? undefined : await fetch(`${origin}${pathAndQuery}`);
  if (!response?.ok) throw unreachable();
  return new Uint8Array(await response.arrayBuffer());
}

/** The archive, and the documents that name the user but are not in it. Those of the collections in `include` are. */
export async function exportUser(
  env: string,
  user: string,
  include: string[],
): Promise<{ archive: Blob; mentions: UserMentions[] }> {
  const mentions: UserMentions[] = [];
  const lines: string[] = [];
  const files: { _id: string; size: number }[] = [];
  let after = '';
  do {
    const page = await call(
      'PersonalData/ExportUser',
      { env, user, after, include },
      { repeatable: true, timeoutMs: TIMEOUT_MS },
    );
    for (const document of page.documents) {
      lines.push(`{"collection":${JSON.stringify(page.collection)},"document":${document}}\n`);
      if (page.collection === '_sys.files') files.push(JSON.parse(document));
    }
    mentions.push(...page.mentions);
    after = page.next;
  } while (after);
  if (files.reduce((bytes, { size }) => bytes + size, 0) > FILE_BYTES_MAX) throw new ExportTooLarge();

  const entries: Record<string, Uint8Array> = { 'documents.jsonl': new TextEncoder().encode(lines.join('')) };
  const isFolderToo = (path: string) => files.some(({ _id }) => _id.startsWith(`${path}/`));
  for (const { _id: path } of files) {
    if (!path.endsWith('/')) entries[entryName(path) + (isFolderToo(path) ? '%' : '')] = await content(env, path);
  }
  const { zipSync } = await import('fflate');
  const archive = new Blob([zipSync(entries, { level: 0 }) as Uint8Array<ArrayBuffer>], { type: 'application/zip' });
  return { archive, mentions };
}
