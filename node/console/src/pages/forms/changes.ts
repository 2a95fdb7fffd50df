// What a row's dialog sends: only the fields that were changed.
import type { BsonDocument, Form, FormImage } from '@/api/types';
import { makeObject } from '@/values/json';
import { encode } from '@/values/value';
import { inputOf, parseInput, storedIn } from './inputs';

/** The text of an input, a new picture, or null to remove the value. */
export type Edit = string | FormImage | null;

export interface Changes {
  values: BsonDocument;
  images: FormImage[];
  /** The names of the fields whose text cannot be stored. */
  invalid: string[];
  isEmpty: boolean;
}

/** `row` is undefined for a new row. */
export function changesOf(form: Form, row: BsonDocument | undefined, edits: ReadonlyMap<string, Edit>, isUtc: boolean): Changes {
  const values: [string, unknown][] = [];
  const images: FormImage[] = [];
  const invalid: string[] = [];
  for (const field of form.fields) {
    const stored = storedIn(row, field);
    const edit = edits.get(field.name);
    if (edit === undefined) {
      // An unticked box means no.
      if (!row && field.kind === 'boolean') values.push([field.name, false]);
    } else if (edit === null) {
      if (stored.type !== 'null') values.push([field.name, null]);
    } else if (typeof edit !== 'string') {
      images.push(edit);
    } else if (edit !== (inputOf(field, stored, isUtc) ?? '')) {
      const value = parseInput(field, edit, stored, isUtc);
      if (value) values.push([field.name, encode(value)]);
      else invalid.push(field.name);
    }
  }
  return { values: makeObject(values), images, invalid, isEmpty: !values.length && !images.length };
}
