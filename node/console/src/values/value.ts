// Values of documents with their BSON types. Answers have them as canonical Extended JSON, in which nothing is lost;
// `decode` makes a `Value` of that, `encode` the same JSON again.
import { keysOf, makeObject } from './json';

export type ScalarType =
  | 'string'
  | 'int'
  | 'long'
  | 'double'
  | 'decimal'
  | 'bool'
  | 'null'
  | 'date'
  | 'objectId'
  | 'binary'
  | 'regex'
  | 'timestamp'
  | 'other';
export type ValueType = ScalarType | 'object' | 'array';

/**
 * One value that holds no others. `text` is all of it, as people write it: digits, `true`, an ISO time, hex, base64,
 * `/pattern/options`.
 */
export interface Scalar {
  readonly type: ScalarType;
  readonly text: string;
  /** Kind of a `binary`, in hex; of `other` types the Extended JSON itself. */
  readonly detail?: unknown;
}
export interface ObjectValue {
  readonly type: 'object';
  readonly fields: readonly (readonly [name: string, value: Value])[];
}
export interface ArrayValue {
  readonly type: 'array';
  readonly items: readonly Value[];
}
export type Value = Scalar | ObjectValue | ArrayValue;

/** Dates that ISO text of four digits can tell. */
const ISO_MS_MAX = Date.UTC(9999, 11, 31, 23, 59, 59, 999);
const ISO_MS_MIN = Date.UTC(0, 0, 1);

/** A date as text: ISO, or milliseconds since 1970 where ISO has no year for it. */
function dateText(digits: string): string {
  const ms = Number(digits);
  return ms >= ISO_MS_MIN && ms <= ISO_MS_MAX ? new Date(ms).toISOString() : digits;
}

/** The milliseconds of such a text as digits, which stay exact beyond 2^53. */
export function dateDigits(text: string): string {
  return /^-?\d+$/.test(text) ? text : String(Date.parse(text));
}

/** The milliseconds of such a text; NaN when it is none. */
export function dateMs(text: string): number {
  return Number(dateDigits(text));
}

const scalar = (type: ScalarType, text: string, detail?: unknown): Scalar =>
  detail === undefined ? { type, text } : { type, text, detail };

/** What `{"$…": …}` stands for; undefined when it is an ordinary object. */
function special(json: Record<string, unknown>, key: string): Scalar | undefined {
  const content = json[key];
  switch (key) {
    case '$numberInt':
      return scalar('int', String(content));
    case '$numberLong':
      return scalar('long', String(content));
    case '$numberDouble':
      return scalar('double', String(content));
    case '$numberDecimal':
      return scalar('decimal', String(content));
    case '$oid':
      return scalar('objectId', String(content));
    case '$date': {
      const digits = String(typeof content === 'string' ? Date.parse(content) : numberOf(content));
      return Number.isNaN(Number(digits)) ? undefined : scalar('date', dateText(digits));
    }
    case '$regularExpression': {
      const { pattern, options } = content as { pattern: string; options: string };
      return scalar('regex', `/${pattern}/${options}`);
    }
    case '$binary': {
      const { base64, subType } = content as { base64: string; subType: string };
      return scalar('binary', base64, subType);
    }
    case '$timestamp': {
      const { t, i } = content as { t: unknown; i: unknown };
      return scalar('timestamp', `${String(numberOf(t))}:${String(numberOf(i))}`);
    }
    case '$tcb_server_date':
      return scalar('other', 'db.serverDate()', json);
    case '$undefined':
    case '$minKey':
    case '$maxKey':
    case '$symbol':
    case '$code':
    case '$dbPointer':
      return scalar('other', key === '$symbol' || key === '$code' ? String(content) : key.slice(1), json);
    default:
      return undefined;
  }
}

/** A number that may be wrapped in Extended JSON. */
function numberOf(json: unknown): unknown {
  return json && typeof json === 'object' ? Object.values(json)[0] : json;
}

/** A value from Extended JSON, canonical or relaxed. */
export function decode(json: unknown): Value {
  if (json === null || json === undefined) return scalar('null', 'null');
  if (typeof json === 'string') return scalar('string', json);
  if (typeof json === 'boolean') return scalar('bool', String(json));
  if (typeof json === 'number') return scalar(Number.isInteger(json) ? 'int' : 'double', String(json));
  if (Array.isArray(json)) return { type: 'array', items: json.map(decode) };
  const object = json as Record<string, unknown>;
  const keys = keysOf(object);
  const first = keys[0];
  if (first?.startsWith('$') && keys.length <= 2) {
    const found = special(object, first);
    if (found) return found;
  }
  return { type: 'object', fields: keys.map((key) => [key, decode(object[key])]) };
}

/** The canonical Extended JSON of a value. */
export function encode(value: Value): unknown {
  switch (value.type) {
    case 'object':
      return makeObject(value.fields.map(([name, field]) => [name, encode(field)]));
    case 'array':
      return value.items.map(encode);
    case 'string':
      return value.text;
    case 'bool':
      return value.text === 'true';
    case 'null':
      return null;
    case 'int':
      return { $numberInt: value.text };
    case 'long':
      return { $numberLong: value.text };
    case 'double':
      return { $numberDouble: value.text };
    case 'decimal':
      return { $numberDecimal: value.text };
    case 'date':
      return { $date: { $numberLong: dateDigits(value.text) } };
    case 'objectId':
      return { $oid: value.text };
    case 'binary':
      return { $binary: { base64: value.text, subType: value.detail ?? '00' } };
    case 'regex': {
      const end = value.text.lastIndexOf('/');
      return { $regularExpression: { pattern: value.text.slice(1, end), options: value.text.slice(end + 1) } };
    }
    case 'timestamp': {
      const [t, i] = value.text.split(':').map(Number);
      return { $timestamp: { t, i } };
    }
    case 'other':
      return value.detail;
  }
}

/** Encodes a document, for requests. */
export function encodeDocument(value: Value): Record<string, unknown> {
  if (value.type !== 'object') throw new TypeError('a document must be an object');
  return encode(value) as Record<string, unknown>;
}

/** The value at a path such as `address.lines.0`. */
export function at(value: Value | undefined, path: string): Value | undefined {
  let found = value;
  for (const step of path.split('.')) {
    if (found?.type === 'object') found = found.fields.find(([name]) => name === step)?.[1];
    else if (found?.type === 'array') found = found.items[Number(step)];
    else return undefined;
  }
  return found;
}

/** `root` with another value in the place that `steps` lead to; `undefined` removes what is there. */
export function replaceAt(root: Value, steps: readonly (string | number)[], next: Value | undefined): Value {
  const [step, ...rest] = steps;
  if (step === undefined) return next ?? root;
  if (root.type === 'array') {
    const items = root.items.flatMap((item, index) => {
      if (index !== step) return [item];
      if (rest.length) return [replaceAt(item, rest, next)];
      return next ? [next] : [];
    });
    if (step === root.items.length && next && !rest.length) items.push(next);
    return { type: 'array', items };
  }
  if (root.type !== 'object') return root;
  const fields = root.fields.flatMap((field): (readonly [string, Value])[] => {
    const [name, value] = field;
    if (name !== step) return [field];
    if (rest.length) return [[name, replaceAt(value, rest, next)]];
    return next ? [[name, next]] : [];
  });
  const isNew = !rest.length && next && !root.fields.some(([name]) => name === step);
  return { type: 'object', fields: isNew ? [...fields, [String(step), next]] : fields };
}

/** Whether two values are the same, types and order included. */
export function isSame(a: Value, b: Value): boolean {
  if (a.type === 'object' && b.type === 'object') {
    return (
      a.fields.length === b.fields.length &&
      a.fields.every(([name, value], index) => {
        const other = b.fields[index];
        return other !== undefined && other[0] === name && isSame(value, other[1]);
      })
    );
  }
  if (a.type === 'array' && b.type === 'array') {
    return a.items.length === b.items.length && a.items.every((item, index) => isSame(item, b.items[index] as Value));
  }
  return a.type === b.type && 'text' in a && 'text' in b && a.text === b.text;
}
