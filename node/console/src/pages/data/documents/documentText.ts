// Documents as somebody has written them.
import { JsonError } from '@/values/json';
import { fromText } from '@/values/parse';
import type { ObjectValue, Value } from '@/values/value';

/** Something that is no document: a number, or an array. */
export class NoDocument extends JsonError {
  constructor() {
    super('document', 0);
  }
}

function checked(value: Value | undefined): ObjectValue {
  if (value?.type !== 'object') throw new NoDocument();
  return value;
}

/** Reads one document. Throws `JsonError`. */
export function readDocument(text: string): ObjectValue {
  return checked(fromText(text));
}

/** Reads one document, or several in an array. */
export function readDocuments(text: string): ObjectValue[] {
  const value = fromText(text);
  return value.type === 'array' && value.items.length ? value.items.map(checked) : [checked(value)];
}
