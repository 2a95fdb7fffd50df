// Zip files in the browser. The library is loaded with the first one. It works in the page itself, file by file: the page's
// policy allows no workers.
import type { DroppedFile } from '@/ui/droppedFiles';
import { FILE_BYTES_MAX, FILES_MAX, TEXT_BYTES_MAX, TEXTS_BYTES_MAX, UploadError, ZIP_BYTES_MAX } from './limits';

/** Bytes of compressed texts that are unpacked to be shown. Each becomes a thousand at most, whatever the file claims. */
const PACKED_TEXTS_BYTES_MAX = 1024 * 1024;

const STORED = 0;
const DEFLATED = 8;

export interface ZipEntry {
  path: string;
  bytes: number;
  /** Absent of long files, and where there is too much. */
  content?: Uint8Array | undefined;
}

/** What is in a zip file; the contents of short files too. */
export async function readZip(zip: Uint8Array): Promise<ZipEntry[]> {
  const { unzipSync } = await import('fflate');
  const entries: ZipEntry[] = [];
  let packedLeft = PACKED_TEXTS_BYTES_MAX;
  let textsLeft = TEXTS_BYTES_MAX;
  try {
    const contents = unzipSync(zip, {
      filter: ({ name, size, originalSize, compression }) => {
        if (name.endsWith('/')) return false;
        if (entries.length >= FILES_MAX) throw new UploadError('tooMany');
        entries.push({ path: name, bytes: originalSize });
        const isShown =
          (compression === STORED || compression === DEFLATED) &&
          !name.includes('node_modules/') &&
          originalSize <= Math.min(TEXT_BYTES_MAX, textsLeft) &&
          size <= packedLeft;
        if (!isShown) return false;
        packedLeft -= size;
        textsLeft -= originalSize;
        return true;
      },
    });
    return entries.map((entry) => ({
      ...entry,
      content: Object.hasOwn(contents, entry.path) ? contents[entry.path] : undefined,
    }));
  } catch (error) {
    throw error instanceof UploadError ? error : new UploadError('noZip');
  }
}

/** Packs files one after the other; the page stays usable in between. */
export async function packZip(
  files: readonly DroppedFile[],
  onProgress: (share: number) => void,
): Promise<Uint8Array<ArrayBuffer>> {
  const { Zip, ZipDeflate } = await import('fflate');
  const parts: Uint8Array<ArrayBuffer>[] = [];
  let bytes = 0;
  const zip = new Zip((error, part) => {
    if (error) throw error;
    parts.push(part);
    bytes += part.length;
  });
  for (const [index, { path, file }] of files.entries()) {
    if (file.size > FILE_BYTES_MAX) throw new UploadError('tooLarge');
    const entry = new ZipDeflate(path, { level: 6 });
    zip.add(entry);
    entry.push(new Uint8Array(await file.arrayBuffer()), true);
    if (bytes > ZIP_BYTES_MAX) throw new UploadError('tooLarge');
    onProgress((index + 1) / files.length);
  }
  zip.end();
  if (bytes > ZIP_BYTES_MAX) throw new UploadError('tooLarge');
  const packed = new Uint8Array(bytes);
  let at = 0;
  for (const part of parts) {
    packed.set(part, at);
    at += part.length;
  }
  return packed;
}

/** As requests have bytes. */
export async function base64(bytes: Uint8Array<ArrayBuffer>): Promise<string> {
  const reader = new FileReader();
  const done = new Promise((resolve, reject) => {
    reader.onload = resolve;
    reader.onerror = () => reject(reader.error ?? new Error('cannot read the file'));
  });
  reader.readAsDataURL(new Blob([bytes]));
  await done;
  return String(reader.result).replace(/^.*,/, '');
}
