// Converts between JavaScript values and the server's extended JSON.

import { fromBase64, toBase64 } from '../base64';
import { invalid, mistake, wrongType } from '../errors';
import { bytesOf, classOf, emptyObject, isList, isObject, type Members, shareAcrossCopies } from '../objects';
import { withFileIds } from '../views/marked-urls';
import { VIEW_DATA } from '../views/state';
import { Condition, Operator, UpdateOperator } from './commands';
import { geometryOf } from './geo';

/** The server's limit. Deeper values are in practice circular. */
const DEPTH_MAX = 100;

export class ServerDate {
  readonly options: { offset: number };

  constructor(options?: { offset?: number }) {
    this.options = { offset: options?.offset ?? 0 };
  }
}

export class Pattern {
  readonly regexp: string;
  readonly options: string;

  constructor({ regexp, options }: { regexp: unknown; options?: string }) {
    // Search boxes pass numbers and empty strings.
    if (typeof regexp !== 'string' && typeof regexp !== 'number') throw wrongType('regexp', 'a string');
    this.regexp = String(regexp);
    this.options = options ?? '';
  }
}

for (const [name, type] of Object.entries({ Operator, UpdateOperator, Condition, ServerDate, Pattern })) shareAcrossCopies(type, name);

export const isPattern = (value: unknown): boolean => value instanceof Pattern || classOf(value) === 'RegExp';

/** Whether a value is an object whose members are fields, rather than a single value or a command. */
export function isDocument(value: unknown): value is Members {
  if (classOf(value) !== 'Object' || typeof (value as Members).toJSON === 'function') return false;
  return !(value instanceof Operator || value instanceof ServerDate || value instanceof Pattern);
}

/** Whether an object is written in the server's notation, such as `{ $gt: 1 }`. */
export const hasOperator = (document: Members): boolean => Object.keys(document).some((name) => /^\$[a-z]/.test(name));

/** The members of an object that are sent. As in JSON, undefined members and functions are left out. */
export function fieldsOf(document: Members, depth: number): [string, unknown][] {
  checkDepth(depth);
  return Object.entries(document).filter(([name, value]) => value !== undefined && typeof value !== 'function' && name !== VIEW_DATA);
}

export function checkDepth(depth: number): void {
  if (depth > DEPTH_MAX) throw mistake(-402001, `the value is circular or nested more than ${DEPTH_MAX} levels deep`);
}

type EncodeOperator = (operator: Operator, depth: number) => unknown;

function refuseOperator({ name }: Operator): never {
  throw invalid(`the command ${name} cannot be used inside a stored value`);
}

export function encode(value: unknown, depth = 0, encodeOperator: EncodeOperator = refuseOperator): unknown {
  checkDepth(depth);
  if (typeof value === 'string') return withFileIds(value);
  if (typeof value === 'boolean') return value;
  // JSON.stringify drops the sign of -0.
  if (Object.is(value, -0)) return { $numberDouble: '-0.0' };
  if (typeof value === 'number') return isFinite(value) ? value : { $numberDouble: String(value) };
  if (value === null || value === undefined) return null;
  if (isList(value)) return value.map((element) => encode(element, depth + 1, encodeOperator));
  if (isDocument(value)) {
    const encoded = emptyObject();
    for (const [name, member] of fieldsOf(value, depth)) encoded[name] = encode(member, depth + 1, encodeOperator);
    return encoded;
  }
  if (value instanceof Operator) return encodeOperator(value, depth + 1);
  if (value instanceof ServerDate) return { $date: value.options };
  if (value instanceof Pattern) return { $regex: value.regexp, $options: value.options };
  const kind = classOf(value);
  if (kind === 'RegExp') return { $regex: (value as RegExp).source, $options: (value as RegExp).flags };
  if (kind === 'Date') {
    if (isNaN(Number(value))) throw invalid('a Date is invalid');
    return { $date: Number(value) };
  }
  const bytes = bytesOf(value);
  if (bytes) return { $binary: { base64: toBase64(bytes), subType: '00' } };
  if (kind === 'Object') return encode((value as { toJSON(): unknown }).toJSON(), depth + 1, encodeOperator);
  throw mistake(-401003, `a value of type ${kind} cannot be stored; convert it to an object, an array or a string`);
}

/** Converts a parsed response in place. */
function decode(value: unknown): unknown {
  if (isList(value)) return value.map(decode);
  if (!isObject(value)) return value;
  const number = value.$numberInt ?? value.$numberLong ?? value.$numberDouble;
  if (number !== undefined) return Number(number);
  if (value.$date !== undefined) return new Date(decode(value.$date) as number);
  if (isObject(value.$binary)) return fromBase64(String(value.$binary.base64)).buffer;
  if (isObject(value.$regularExpression)) {
    return new Pattern({ regexp: value.$regularExpression.pattern, options: String(value.$regularExpression.options) });
  }
  if (typeof value.$regex === 'string') return new Pattern({ regexp: value.$regex, options: String(value.$options) });
  for (const name of Object.keys(value)) value[name] = decode(value[name]);
  return geometryOf(value) ?? value;
}

export const parse = (text: string): unknown => decode(JSON.parse(text));
