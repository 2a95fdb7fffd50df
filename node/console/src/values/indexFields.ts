// The fields of an index, as a name and as JSON.
import { keysOf, parseJson } from './json';

export interface NeededField {
  path: string;
  descending?: boolean;
  geo?: boolean;
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** The name of an index of these fields, as the command line and the SDKs give it. */
export function indexName(fields: readonly NeededField[]): string {
  const nameOf = ({ path, descending, geo }: NeededField) =>
    isTextPath(path) ? `${withoutText(path)}_text` : `${path}_${geo ? '2dsphere' : descending ? -1 : 1}`;
  return fields.map(nameOf).join('_');
}

/** Marks a field of an index as text. */
export const TEXT_PREFIX = '$text.';
export const isTextPath = (path: string): boolean => path.startsWith(TEXT_PREFIX);
export const withoutText = (path: string): string => (isTextPath(path) ? path.slice(TEXT_PREFIX.length) : path);

/** Reads a text such as `{"done":1,"at":-1}`; undefined if it is invalid. */
export function readFields(text: string): NeededField[] | undefined {
  let written: unknown;
  try {
    written = parseJson(text);
  } catch {
    return undefined;
  }
  if (!isObject(written)) return undefined;
  const ways = written;
  const fields = keysOf(ways).map((path): NeededField => {
    const way = ways[path];
    return way === '2dsphere' ? { path, geo: true } : way === -1 ? { path, descending: true } : { path };
  });
  return fields.length ? fields : undefined;
}
