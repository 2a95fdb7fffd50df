// How much of an upload is read and sent, and how the page says that it is too much.

/** Files that are looked at; the cluster takes more, but no browser sends them. */
export const FILES_MAX = 20_000;
/** Bytes of a text that is compared, and of all of them. The cluster shows as much. */
export const TEXT_BYTES_MAX = 256 * 1024;
export const TEXTS_BYTES_MAX = 4 * 1024 * 1024;
/** Bytes of one file that is packed: it is in memory as a whole. */
export const FILE_BYTES_MAX = 100 * 1024 * 1024;
/** Bytes of a zip file that can be sent. */
export const ZIP_BYTES_MAX = 10 * 1024 * 1024;

/** Why something cannot be uploaded. The names are keys of the catalogue, below `upload.problems`. */
export class UploadError extends Error {
  override readonly name = 'UploadError';

  constructor(
    readonly problem:
      | 'empty'
      | 'tooMany'
      | 'tooLarge'
      | 'noZip'
      | 'retries'
      | 'config'
      | 'envVariables'
      | 'callers'
      | 'aclRule'
      | 'type',
  ) {
    super(problem);
  }
}
