// Calls of the database as code for the official SDKs: `db.collection('todos').where({ … }).get()`.
import { summary } from '@/values/text';
import { decode, type Value } from '@/values/value';
import type { InvokeFunctionRequest, Request } from '../types';

/** Operators of queries and updates by their names in `db.command`. */
const COMMANDS: Record<string, string> = {
  $eq: 'eq',
  $ne: 'neq',
  $gt: 'gt',
  $gte: 'gte',
  $lt: 'lt',
  $lte: 'lte',
  $in: 'in',
  $nin: 'nin',
  $exists: 'exists',
  $all: 'all',
  $size: 'size',
  $elemMatch: 'elemMatch',
  $and: 'and',
  $or: 'or',
  $nor: 'nor',
  $not: 'not',
};

const name = (text: string) => (/^[A-Za-z_$][\w$]*$/.test(text) ? text : literal(text));
/** Characters that are not seen, or that turn the text around them: in code they would deceive whoever reads it. */
const UNSEEN = /[\p{Cf}\p{Zl}\p{Zp}\u007f-\u009f]/gu;
const escaped = (character: string) => `\\u{${character.codePointAt(0)?.toString(16)}}`;
export const literal = (text: string) =>
  `'${JSON.stringify(text).slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'").replace(UNSEEN, escaped)}'`;

/** `isRaw`: operators stay as they are instead of becoming functions of `db.command`. */
function code(value: Value, isRaw = false): string {
  if (value.type === 'array') return `[${value.items.map((item) => code(item, isRaw)).join(', ')}]`;
  if (value.type === 'object') {
    const operators = isRaw ? [] : value.fields.filter(([field]) => field in COMMANDS);
    if (operators.length && operators.length === value.fields.length) {
      const commands = operators.map(([field, operand]) => `_.${COMMANDS[field]}(${code(operand)})`);
      return commands.length === 1 ? (commands[0] ?? '') : `_.and(${commands.join(', ')})`;
    }
    return value.fields.length
      ? `{ ${value.fields.map(([field, inner]) => `${name(field)}: ${code(inner, isRaw)}`).join(', ')} }`
      : '{}';
  }
  if (value.type === 'string' || value.type === 'objectId') return literal(value.text);
  if (value.type === 'date') return `new Date(${literal(value.text)})`;
  if (value.type === 'regex') return value.text;
  return summary(value);
}

/** A value as JavaScript, with its operators as they are. */
export const rawCode = (value: Value) => code(value, true);

const document = (json: unknown) => code(decode(json ?? {}));

/** A call of a cloud function from an app. */
export function callFunction({ name: own = '', event }: InvokeFunctionRequest): string {
  return `const { result } = await app.callFunction({ name: ${literal(own)}, data: ${document(event)} });`;
}

/** The code for a request; undefined when the SDKs have no call for it. */
export function sdk(request: Request): string | undefined {
  const { find, count, aggregate, insert, update, remove } = request;
  const target = find ?? count ?? aggregate ?? insert ?? update ?? remove;
  if (!target) return undefined;
  const collection = `db.collection(${literal(target.collection ?? '')})`;
  if (insert) {
    const [first, ...others] = insert.documents ?? [];
    return `await ${collection}.add(${others.length ? document(insert.documents) : document(first)});`;
  }
  if (aggregate) {
    // The SDKs have no functions for some stages, and in expressions their commands mean something else.
    const stages = (aggregate.pipeline ?? []).map((stage) => `\n  ${rawCode(decode(stage))},`);
    return `const { data } = await ${collection}.options({ raw: true }).aggregate([${stages.join('')}\n]).end();`;
  }
  const filter =
    'filter' in target && target.filter && Object.keys(target.filter).length ? `.where(${document(target.filter)})` : '';
  if (count) return `await ${collection}${filter}.count();`;
  if (remove) return `await ${collection}${filter}.remove();`;
  if (update) {
    const set = (update.update as { $set?: unknown } | undefined)?.$set;
    return set ? `await ${collection}${filter}.update(${document(set)});` : undefined;
  }
  const sort = Object.entries(find?.sort ?? {}).map(([path, direction]) => {
    const isDown = decode(direction).type !== 'object' && summary(decode(direction)).startsWith('-');
    return `.orderBy(${literal(path)}, '${isDown ? 'desc' : 'asc'}')`;
  });
  const skip = find?.skip ? `.skip(${find.skip})` : '';
  const limit = find?.limit === undefined ? '' : `.limit(${find.limit})`;
  return `const { data } = await ${collection}${filter}${sort.join('')}${skip}${limit}.get();`;
}
