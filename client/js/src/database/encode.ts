// Encodes filters, updates, projections and expressions. In filters and updates, a nested object addresses the fields
// inside a document; `_.eq` and `_.set` address the object as a whole.

import { invalid, wrongType } from '../errors';
import { emptyObject, flatten, isList, type Members } from '../objects';
import { Condition, Operator, UpdateOperator } from './commands';
import { checkDepth, encode, fieldsOf, hasOperator, isDocument, isPattern } from './values';

const LOGICAL = ['$and', '$or', '$nor'];
/** Operators that apply to the whole document, wherever they are written. */
const FIELDLESS = ['$expr', '$jsonSchema', '$text'];

const join = (path: string, name: string) => (path ? `${path}.${name}` : name);

/** A value that may contain query and aggregation commands. */
export function encodeExpression(value: unknown, depth = 0): unknown {
  return encode(value, depth, (operator, below) => {
    if (operator instanceof UpdateOperator) throw invalid(`the update command ${operator.name} can be used only in update()`);
    if (operator instanceof Condition) return new FilterEncoder(false).filter(operator, '', below);
    return { [operator.name]: encodeExpression(operator.operand, below) };
  });
}

/** Options that commands set to undefined if they are not given. */
const OPTION = /^\$(options|language|\w+Sensitive|m..Distance|geometry|centerSphere)$/;

/** The condition of a write must not silently become wider because a variable is undefined. */
function requireDefined(value: unknown, path: string, depth: number): void {
  checkDepth(depth);
  if (value === undefined) throw invalid(`the condition on ${path || 'a field'} is undefined; to omit it, write { ...(value && { field: value }) }`);
  if (value instanceof Operator) requireDefined(value.operand, path, depth + 1);
  if (!isList(value) && !isDocument(value)) return;
  for (const [name, member] of Object.entries(value)) {
    if (!OPTION.test(name)) requireDefined(member, isList(value) ? path : join(path, name), depth + 1);
  }
}

class FilterEncoder {
  constructor(private readonly forWrite: boolean) {}

  /** The filter that `condition` places on the field `path`, or on the document or array element if that is empty. */
  filter(condition: unknown, path: string, depth: number): Members {
    const clauses = this.clauses(condition, path, depth + 1);
    if (this.forWrite && clauses.length === 0 && Object.keys(condition as Members).length > 0) {
      throw invalid('every value of a condition is empty, so it would match all documents');
    }
    const merged = emptyObject();
    for (const clause of clauses) {
      for (const [name, value] of Object.entries(clause)) {
        if (name in merged) return { $and: clauses };
        merged[name] = value;
      }
    }
    return merged;
  }

  /** Filters that must all match. */
  private clauses(condition: unknown, path: string, depth: number): Members[] {
    if (condition instanceof Condition) return this.commandClauses(condition, path, depth);
    if (!isDocument(condition) || (path && hasOperator(condition))) {
      const value = encodeExpression(condition, depth);
      if (path) return [{ [path]: value }];
      return [condition instanceof Operator || isPattern(condition) ? (value as Members) : { $eq: value }];
    }
    const clauses: Members[] = [];
    for (const [name, value] of fieldsOf(condition, depth)) {
      if (LOGICAL.includes(name) && isList(value)) clauses.push(...this.commandClauses(new Condition(name, value), path, depth));
      // In `{ $text: _.text(...) }`, the member and the command name the same operator.
      else if (value instanceof Condition && value.name === name && FIELDLESS.includes(name)) clauses.push(...this.commandClauses(value, path, depth));
      else if (!path && name.startsWith('$')) clauses.push({ [name]: encodeExpression(value, depth) });
      else clauses.push(...this.clauses(value, join(path, name), depth + 1));
    }
    return clauses;
  }

  private commandClauses({ name, operand }: Condition, path: string, depth: number): Members[] {
    const onField = (value: unknown) => [path ? { [path]: { [name]: value } } : { [name]: value }];
    if (name === '$and') return flatten((operand as unknown[]).map((one) => this.clauses(one, path, depth + 1)));
    if (LOGICAL.includes(name)) return [{ [name]: (operand as unknown[]).map((one) => this.filter(one, path, depth)) }];
    if (FIELDLESS.includes(name)) return [{ [name]: encodeExpression(operand, depth) }];
    if (name === '$elemMatch') return onField(this.filter(operand, '', depth));
    if (name !== '$not') return onField(encodeExpression(operand, depth));
    // `$not` takes only operators on one field; `$nor` negates any filter.
    const negated = this.filter(operand, '', depth);
    const names = Object.keys(negated);
    const simple = names.length > 0 && names.every((one) => one.startsWith('$') && !LOGICAL.includes(one) && !FIELDLESS.includes(one));
    return simple ? onField(negated) : [{ $nor: [this.filter(operand, path, depth)] }];
  }
}

export function encodeFilter(condition: unknown, forWrite = false): Members {
  // Published apps rely on WeChat accepting this text.
  if (condition === '{}' && !forWrite) return {};
  if (!isDocument(condition) && !(condition instanceof Operator)) throw wrongType('the condition', 'an object or a command');
  if (forWrite) requireDefined(condition, '', 0);
  return new FilterEncoder(forWrite).filter(condition, '', 0);
}

export function encodeDocument(data: unknown): unknown {
  if (!isDocument(data)) throw wrongType('data', 'an object');
  return encode(data);
}

export function encodeUpdate(data: unknown): Members {
  if (!isDocument(data)) throw wrongType('data', 'an object');
  const update: Record<string, Members> = {};
  const visit = (document: Members, prefix: string, depth: number) => {
    for (const [field, value] of fieldsOf(document, depth)) {
      const path = join(prefix, field);
      if (isDocument(value) && !hasOperator(value)) {
        visit(value, path, depth + 1);
        continue;
      }
      const { name, operand } = value instanceof UpdateOperator ? value : { name: '$set', operand: value };
      const isCondition = name === '$pull' && (isDocument(operand) || operand instanceof Condition);
      (update[name] ??= emptyObject())[path] = isCondition ? encodeFilter(operand, true) : encode(operand, depth);
    }
  };
  visit(data, '', 0);
  return update;
}

export function encodeProjection(fields: unknown): Members {
  if (!isDocument(fields)) throw wrongType('the argument of field()', 'an object');
  const projection = emptyObject();
  const visit = (document: Members, prefix: string, depth: number) => {
    for (const [name, value] of fieldsOf(document, depth)) {
      if (isDocument(value) && !hasOperator(value)) visit(value, join(prefix, name), depth + 1);
      else projection[join(prefix, name)] = value && typeof value === 'object' ? encodeExpression(value) : Number(Boolean(value));
    }
  };
  visit(fields, '', 0);
  return projection;
}
