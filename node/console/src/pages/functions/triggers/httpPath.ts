// HTTP paths of functions, by the rules of `node/services/functions/src/config.rs`.

const CHARS_MAX = 256;

/** Whether the function gets `event.path` relative to this path. */
export const isRelative = (path: string): boolean => path.endsWith('/*');

/** Precedes a path that is closed to callers without credentials. */
export const AUTH_PREFIX = 'auth:';

export const needsAuth = (path: string): boolean => path.startsWith(AUTH_PREFIX);

/** The path without its `AUTH_PREFIX`. */
export const bare = (path: string): string => (needsAuth(path) ? path.slice(AUTH_PREFIX.length) : path);

/** The path that requests start with. */
export const prefixOf = (path: string): string => (isRelative(path) ? bare(path).slice(0, -2) || '/' : bare(path));

/** Letters, digits, `-`, `_`, `.` and `~`, with `/` between segments and an optional `/*` at the end. */
export const isHttpPath = (path: string): boolean =>
  /^(?:\/(?!\.{1,2}(?:\/|$))[\w.~-]+)+(?:\/\*)?$|^\/\*?$/.test(path) && path.length <= CHARS_MAX;
