import type { Value } from '@/values/value';

export interface ChangedField {
  /** With dots. */
  path: string;
  /** Undefined if the document did not have the field. */
  before: Value | undefined;
  after: Value | undefined;
}

/** The fields of an update, from the parts of the document that the history has. An array is a single value. */
export function changedFields(before: Value | undefined, after: Value | undefined, path?: string): ChangedField[] {
  if (before?.type !== 'object' || after?.type !== 'object') return [{ path: path ?? '', before, after }];
  const [olds, news] = [new Map(before.fields), new Map(after.fields)];
  return [...new Set([...olds.keys(), ...news.keys()])].flatMap((name) =>
    changedFields(olds.get(name), news.get(name), path === undefined ? name : `${path}.${name}`),
  );
}
