// The query commands of `db.command`, and their translation to a filter.
import { entriesOf, isObject, JsonError, makeObject } from './json';

/** A query operator with its operand, written at position `at`. */
export class Command {
  constructor(
    readonly operator: string,
    readonly operand: unknown,
    readonly at: number,
  ) {}
}

const ONE_OPERAND = /^(?:eq|neq|gte?|lte?|exists|size|elemMatch|not|expr|jsonSchema)$/;
const MANY_OPERANDS = /^(?:in|nin|all|mod|and|or|nor)$/;
const LOGICAL = /^\$(?:and|or|nor)$/;
/** Operators that apply to the whole document. */
const FIELDLESS = /^\$(?:expr|jsonSchema|text)$/;
/** Commands that take an object of options: their operator, and the options of which one is required. */
const WITH_OPTIONS = new Map([
  ['geoNear', { operator: '$nearSphere', needs: ['geometry'] }],
  ['geoWithin', { operator: '$geoWithin', needs: ['geometry', 'centerSphere'] }],
  ['geoIntersects', { operator: '$geoIntersects', needs: ['geometry'] }],
  ['text', { operator: '$text', needs: ['search'] }],
]);

/** The command `_.name(...values)`. */
export function command(name: string, values: readonly unknown[], at: number): Command {
  const [first] = values;
  const withOptions = WITH_OPTIONS.get(name);
  if (MANY_OPERANDS.test(name)) {
    const operands = values.length === 1 && Array.isArray(first) ? first : values;
    if (!operands.length && LOGICAL.test(`$${name}`)) throw new JsonError('arguments', at);
    return new Command(`$${name}`, operands, at);
  }
  if (!withOptions && !ONE_OPERAND.test(name)) throw new JsonError('call', at);
  if (values.length !== 1) throw new JsonError('arguments', at);
  if (!withOptions) return new Command(name === 'neq' ? '$ne' : `$${name}`, first, at);
  const options = name === 'text' && typeof first === 'string' ? { search: first } : first;
  if (!isObject(options) || !withOptions.needs.some((option) => option in options)) throw new JsonError('arguments', at);
  return new Command(withOptions.operator, makeObject(entriesOf(options).map(([key, value]) => [`$${key}`, value])), at);
}

/** The command `first.name(...values)`, which adds a condition. */
export function chain(first: Command, name: string, values: readonly unknown[], at: number): Command {
  const next = command(name, values, at);
  if (!LOGICAL.test(next.operator)) return new Command('$and', [first, next], at);
  return new Command(next.operator, [first, ...(next.operand as unknown[])], at);
}

/** The first command inside a value. */
export function commandIn(json: unknown): Command | undefined {
  if (json instanceof Command) return json;
  for (const part of Array.isArray(json) ? json : isObject(json) ? Object.values(json) : []) {
    const found = commandIn(part);
    if (found) return found;
  }
  return undefined;
}

/** A filter with its commands replaced by operators. Commands in places that take a value remain. */
export function withoutCommands(json: unknown): unknown {
  const first = commandIn(json);
  return first ? filterOf(json, { path: '', isElement: false, at: first.at }) : json;
}

/** What a condition applies to: a field, or without a path the document or an array element. */
interface Subject {
  path: string;
  isElement: boolean;
  /** The position to report for a condition that lacks a field. */
  at: number;
}
type Clause = readonly [name: string, value: unknown];

const WRAPPER = /^\$(?:date|oid|binary|timestamp|regularExpression|tcb_server_date|number\w+)$/;
const isValue = (json: unknown) => !isObject(json) || Object.keys(json).some((key) => WRAPPER.test(key));
const isOperators = (json: unknown): json is Record<string, unknown> =>
  isObject(json) && !isValue(json) && Object.keys(json).length > 0 && Object.keys(json).every((key) => key.startsWith('$'));

function filterOf(json: unknown, subject: Subject): Record<string, unknown> {
  const clauses = clausesOf(json, subject);
  const merged = new Map<string, unknown>();
  for (const [name, value] of clauses) {
    const earlier = merged.get(name);
    if (!merged.has(name)) merged.set(name, value);
    else if (
      !name.startsWith('$') &&
      isOperators(earlier) &&
      isOperators(value) &&
      !Object.keys(value).some((key) => key in earlier)
    ) {
      merged.set(name, { ...earlier, ...value });
    } else return { $and: clauses.map((clause) => makeObject([clause])) };
  }
  return makeObject(merged);
}

/** The conditions that must all hold. */
function clausesOf(json: unknown, subject: Subject): Clause[] {
  const { path } = subject;
  if (json instanceof Command) return commandClauses(json, subject);
  if (path && !commandIn(json)) return [[path, json]];
  if (!isObject(json) || isValue(json)) {
    const operator = isObject(json) && '$regularExpression' in json ? '$regex' : '$eq';
    return commandClauses(new Command(operator, json, subject.at), subject);
  }
  return entriesOf(json).flatMap(([name, value]): Clause[] => {
    if (!name.startsWith('$')) return clausesOf(value, { ...subject, path: path ? `${path}.${name}` : name });
    if (!path && !commandIn(value)) return [[name, value]];
    return commandClauses(new Command(name, value, subject.at), subject);
  });
}

function commandClauses({ operator, operand, at }: Command, subject: Subject): Clause[] {
  if (LOGICAL.test(operator) && Array.isArray(operand)) {
    if (operator === '$and') return operand.flatMap((one) => clausesOf(one, subject));
    return [[operator, operand.map((one) => filterOf(one, subject))]];
  }
  if (FIELDLESS.test(operator)) return [[operator, operand]];
  const onField = (value: unknown): Clause[] => {
    if (!subject.path && !subject.isElement) throw new JsonError('field', at);
    return [subject.path ? [subject.path, { [operator]: value }] : [operator, value]];
  };
  const inner = { path: '', isElement: true, at };
  if (operator === '$elemMatch') return onField(filterOf(operand, inner));
  if (operator === '$all' && Array.isArray(operand)) {
    return onField(operand.map((one) => (one instanceof Command ? filterOf(one, inner) : one)));
  }
  if (operator !== '$not') return onField(operand);
  // `$not` takes only operators on one field; `$nor` negates any filter.
  const negated = filterOf(operand, inner);
  const isSimple = isOperators(negated) && !Object.keys(negated).some((key) => LOGICAL.test(key) || FIELDLESS.test(key));
  return isSimple ? onField(negated) : [['$nor', [filterOf(operand, subject)]]];
}
