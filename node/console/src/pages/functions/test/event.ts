import { JsonError, makeObject, parseJson } from '@/values/json';
import { fromText } from '@/values/parse';
import type { Value } from '@/values/value';

/** The event of a test call, written as JSON or as in code. Throws `JsonError`. */
export function readEvent(text: string): unknown {
  try {
    return text.trim() ? parseJson(text) : {};
  } catch {
    return jsonOf(fromText(text));
  }
}

/** Events are plain JSON, in which a date is a string. */
function jsonOf(value: Value): unknown {
  if (value.type === 'object') return makeObject(value.fields.map(([name, field]) => [name, jsonOf(field)]));
  if (value.type === 'array') return value.items.map(jsonOf);
  if (value.type === 'string' || value.type === 'date') return value.text;
  if (value.type === 'bool') return value.text === 'true';
  if (value.type === 'null') return null;
  if (['int', 'long', 'double'].includes(value.type) && Number.isFinite(Number(value.text))) return Number(value.text);
  throw new JsonError('type', 0);
}
