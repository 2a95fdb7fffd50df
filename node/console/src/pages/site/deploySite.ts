// Publishes files as the live version of a site: their chunks first, then the list of files.
import { blake3 } from '@noble/hashes/blake3.js';
import { call } from '@/api/call';
import type { Condition } from '@/api/transport';
import type { DeploySiteResponse, SiteSettings } from '@/api/types';
import type { DroppedFile } from '@/ui/droppedFiles';

/** Hashing one chunk blocks the page, so chunks are small. */
const CHUNK_BYTES = 256 << 10;
/** A batch is sent when it reaches one of these; both are well below what a node accepts in one message. */
const BATCH_BYTES = 1 << 20;
const BATCH_CHUNKS = 1024;
/** A piece is a chunk's hash, its size (little-endian) and its ticket. */
const HASH_BYTES = 32;
const TICKET_BYTES = 16;
const PIECE_BYTES = HASH_BYTES + 4 + TICKET_BYTES;
const UPLOAD_ID_BYTES = 16;
const TRANSFER_MS = 120_000;

export interface Deployment {
  env: string;
  files: readonly DroppedFile[];
  settings: SiteSettings;
  condition?: Condition | undefined;
  signal: AbortSignal;
  onProgress: (sentBytes: number) => void;
}

const toBase64 = (bytes: Uint8Array) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
const fromBase64 = (text: string) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));

export async function deploySite({
  env,
  files,
  settings,
  condition,
  signal,
  onProgress,
}: Deployment): Promise<DeploySiteResponse> {
  const upload = toBase64(crypto.getRandomValues(new Uint8Array(UPLOAD_ID_BYTES)));
  const repeatable = { signal, repeatable: true, timeoutMs: TRANSFER_MS };
  // A wrong path or setting is reported before a long upload.
  await call('Sites/Deploy', { env, upload, settings, files: files.map(({ path }) => ({ path })), dryRun: true }, repeatable);

  let batch: { content: Uint8Array; piece: Uint8Array }[] = [];
  let [readBytes, sentBytes] = [0, 0];
  const flush = async () => {
    const chunks = batch.map(({ content }) => toBase64(content));
    const tickets = fromBase64((await call('Storage/PutChunks', { env, upload, chunks }, repeatable)).tickets);
    for (const [at, { piece }] of batch.entries()) {
      piece.set(tickets.subarray(at * TICKET_BYTES, (at + 1) * TICKET_BYTES), PIECE_BYTES - TICKET_BYTES);
    }
    [batch, sentBytes] = [[], readBytes];
    onProgress(sentBytes);
  };

  const listed = files.map(({ path, file }) => ({
    path,
    file,
    pieces: new Uint8Array(Math.ceil(file.size / CHUNK_BYTES) * PIECE_BYTES),
  }));
  for (const { file, pieces } of listed) {
    for (let at = 0; at * CHUNK_BYTES < file.size; at += 1) {
      const content = new Uint8Array(await file.slice(at * CHUNK_BYTES, (at + 1) * CHUNK_BYTES).arrayBuffer());
      const piece = pieces.subarray(at * PIECE_BYTES, (at + 1) * PIECE_BYTES);
      piece.set(blake3(content));
      new DataView(piece.buffer, piece.byteOffset).setUint32(HASH_BYTES, content.length, true);
      batch.push({ content, piece });
      readBytes += content.length;
      if (readBytes - sentBytes >= BATCH_BYTES || batch.length >= BATCH_CHUNKS) await flush();
    }
  }
  if (batch.length) await flush();
  const named = listed.map(({ path, pieces }) => ({ path, pieces: toBase64(pieces) }));
  signal.throwIfAborted();
  return call('Sites/Deploy', { env, upload, settings, files: named }, { condition, timeoutMs: TRANSFER_MS });
}
