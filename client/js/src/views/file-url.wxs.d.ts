// Views and scripts share one implementation: the WXS module is also valid JavaScript.

/** The value of `yunbaseFiles` in a page's data. */
export interface ViewData {
  /** The address of a working node. */
  url: string;
  env: string;
  aliases: string[];
  /** Names the user whose rules apply, in base64url. Empty if files are public. */
  token: string;
  /** Signs the path of each file that `token` is to open. */
  key?: number[];
  /** A token is needed, or may be, and has not arrived. */
  waiting: boolean;
  /** Present if every user may read files, which then have the same URL for all users. */
  shared?: Shared;
  /** The recent uploads from this phone, oldest first. */
  uploads?: Upload[];
}

export interface Upload {
  path: string;
  /** Milliseconds since 1970. */
  at: number;
}

export interface Shared {
  /** Signs paths. */
  key: number[];
  /** The environment's host for files; empty if it has none. */
  url: string;
  /** The paths that use the token instead. */
  except: string[];
}

export function url<T>(id: T, files: ViewData): T | string;
export function filePath(id: string): string;
export function storagePath(id: string, env: string): string;
