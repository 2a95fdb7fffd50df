// Values as people read and write them in an editor: JSON in which types are still told apart.
//
// | written | means |
// |---|---|
// | `5` | int, or long when it is too large for that |
// | `5.0`, `1e3` | double |
// | `{"$numberLong": "5"}` | a long that would fit an int |
// | `{"$date": "2026-12-19T08:00:00.000Z"}` | date |
// | everything else | as in Extended JSON |
import { keysOf } from './json';
import { encode, type Scalar, type Value } from './value';

const INT_MAX = 2 ** 31 - 1;
const INT_MIN = -(2 ** 31);
/** Objects and arrays up to this length stand on one line. */
const LINE_CHARS_MAX = 60;

export const isInt = (text: string) => {
  const number = Number(text);
  return /^-?\d+$/.test(text) && number >= INT_MIN && number <= INT_MAX;
};

function scalarText(value: Scalar): string {
  const { type, text } = value;
  if (type === 'int' || (type === 'long' && !isInt(text))) return text;
  if (type === 'double' && /^-?\d/.test(text)) return /[.eE]/.test(text) ? text : `${text}.0`;
  if (type === 'date') return `{ "$date": ${/^-?\d+$/.test(text) ? `{ "$numberLong": "${text}" }` : JSON.stringify(text)} }`;
  return spaced(encode(value));
}

/** JSON on one line, with spaces inside of braces as in the rest of the text. */
function spaced(json: unknown): string {
  if (json === null || typeof json !== 'object') return JSON.stringify(json);
  const fields = keysOf(json).map((key) => `${JSON.stringify(key)}: ${spaced((json as Record<string, unknown>)[key])}`);
  return `{ ${fields.join(', ')} }`;
}

/** The text of a value for an editor. */
export function toText(value: Value, indent = ''): string {
  if ('text' in value) return scalarText(value);
  const inner = `${indent}  `;
  const [open, close] = value.type === 'object' ? ['{', '}'] : ['[', ']'];
  const parts =
    value.type === 'object'
      ? value.fields.map(([name, field]) => `${JSON.stringify(name)}: ${toText(field, inner)}`)
      : value.items.map((item) => toText(item, inner));
  if (!parts.length) return open + close;
  const line = parts.join(', ');
  // A document itself is easier to read with a field a line.
  if (indent && line.length <= LINE_CHARS_MAX && !line.includes('\n')) {
    return value.type === 'object' ? `{ ${line} }` : `[${line}]`;
  }
  return `${open}\n${parts.map((part) => inner + part).join(',\n')}\n${indent}${close}`;
}

/** The same on one line, whatever its length: for filters and files of JSON lines. */
export function toLine(value: Value): string {
  if ('text' in value) return scalarText(value);
  if (value.type === 'array') return `[${value.items.map(toLine).join(', ')}]`;
  const fields = value.fields.map(([name, field]) => `${JSON.stringify(name)}: ${toLine(field)}`);
  return fields.length ? `{ ${fields.join(', ')} }` : '{}';
}

/** A value on one line, cut where it gets long: for cells and lists. */
export function summary(value: Value, charsMax = 120, textOf = (scalar: Scalar) => scalar.text): string {
  const cut = (text: string) => (text.length > charsMax ? `${text.slice(0, charsMax)}…` : text);
  if ('text' in value) return cut(textOf(value));
  const isObject = value.type === 'object';
  const parts: string[] = [];
  let length = 2;
  for (const part of isObject ? value.fields : value.items.map((item) => ['', item] as const)) {
    if (length > charsMax) {
      parts.push('…');
      break;
    }
    const [name, inner] = part;
    const text = inner.type === 'string' ? JSON.stringify(summary(inner, charsMax)) : summary(inner, charsMax - length, textOf);
    parts.push(isObject ? `${name}: ${text}` : text);
    length += text.length + name.length + 4;
  }
  return isObject ? `{ ${parts.join(', ')} }` : `[${parts.join(', ')}]`;
}
