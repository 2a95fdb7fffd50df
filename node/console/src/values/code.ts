// Parses values as developers write them in JavaScript. Nothing is evaluated: `calls` lists the functions that are known.
// The result is Extended JSON in which numbers are `NumberText` and query commands are `Command`.
import { callFunction, computed, numberOf, TAKES_ARITHMETIC } from './calls';
import { Command, chain } from './commands';
import { JsonError, type JsonProblem, makeObject, NumberText } from './json';

/** Deepest nesting, and longest chain of commands. */
const DEPTH_MAX = 200;

const BLANK = /(?:\s+|\/\/.*|\/\*[\s\S]*?\*\/)*/y;
const NAME = /[\p{ID_Start}_$][\p{ID_Continue}$]*/uy;
/** A field name without quotes; unlike in JavaScript it may be a dotted path. */
const FIELD = /[\p{ID_Continue}$]+(?:\.[\p{ID_Continue}$]+)*/uy;
const NUMBER = /[+-]?(?:0[xX][\da-fA-F]+|(?:(?:0|[1-9](?:_?\d)*)(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?)/y;
const STRING = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"|'[^'\\\n]*(?:\\.[^'\\\n]*)*'|`[^`\\]*(?:\\.[^`\\]*)*`/sy;
const PATTERN = /\/(?:[^/\\[\n]|\\.|\[(?:[^\]\\\n]|\\.)*\])+\/[a-z]*/y;
const ESCAPE = /\\(?:u\{([\da-fA-F]{1,6})\}|u([\da-fA-F]{4})|x([\da-fA-F]{2})|(0(?!\d)|[^0]|0\d))/g;
const ESCAPED = new Map(Object.entries({ n: '\n', r: '\r', t: '\t', b: '\b', f: '\f', v: '\v', 0: '\0', '\n': '' }));
const FULL_WIDTH = /[，：；（）｛｝［］【】“”‘’＜＞＝《》！]/;
const COMPARISON = /===?|!==?|<>|[<>]=?|=/y;
const OPERATORS: Record<string, string> = { '>': '$gt', '>=': '$gte', '<': '$lt', '<=': '$lte' };

/** Parses one value. Throws `JsonError`. */
export function parseCode(text: string): unknown {
  const parser = new CodeParser(text);
  return parser.whole(parser.value());
}

/** Parses a value, the fields of an object without its braces, or comparisons such as `price > 15 && done == true`. */
export function parseCondition(text: string): unknown {
  const parser = new CodeParser(text);
  return parser.whole(parser.condition());
}

class CodeParser {
  private at = 0;
  private depth = 0;
  /** Arithmetic is read only in the arguments of dates, so that an unquoted `2026-12-19` is an error and not 1995. */
  private allowsArithmetic = false;

  constructor(private readonly text: string) {}

  whole(value: unknown): unknown {
    this.match(/;/y);
    if (this.next() < this.text.length) this.fail('rest');
    return value;
  }

  condition(): unknown {
    const start = this.next();
    const hasField = this.match(FIELD) ?? this.match(STRING);
    const isComparison = this.text[start] === '(' || (hasField && this.match(COMPARISON));
    const isFields = hasField && !isComparison && this.takes(':');
    this.at = start;
    if (isComparison) return this.joined('||');
    return isFields ? this.fields('') : this.value();
  }

  value(): unknown {
    return this.allowsArithmetic ? this.arithmetic(/[+-]/y, () => this.arithmetic(/[*/]/y, () => this.single())) : this.single();
  }

  private fail(problem: JsonProblem, at = this.next()): never {
    throw new JsonError(FULL_WIDTH.test(this.text[at] ?? '') ? 'fullWidth' : problem, at);
  }

  /** Skips blanks and comments, and returns the position of the next token. */
  private next(): number {
    BLANK.lastIndex = this.at;
    this.at += BLANK.exec(this.text)?.[0].length ?? 0;
    return this.at;
  }

  private match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.next();
    const found = pattern.exec(this.text)?.[0];
    this.at += found?.length ?? 0;
    return found;
  }

  private takes(token: string): boolean {
    const isNext = this.text.startsWith(token, this.next());
    if (isNext) this.at += token.length;
    return isNext;
  }

  /** Whether `close` is next; the empty string stands for the end of the text. */
  private closes(close: string): boolean {
    return close ? this.takes(close) : this.next() === this.text.length;
  }

  private nested<T>(read: () => T): T {
    this.depth += 1;
    if (this.depth > DEPTH_MAX) this.fail('depth');
    const value = read();
    this.depth -= 1;
    return value;
  }

  /** Items separated by commas, with an optional comma after the last. */
  private list<T>(close: string, problem: JsonProblem, read: () => T): T[] {
    const items: T[] = [];
    while (!this.closes(close)) {
      items.push(this.nested(read));
      if (this.takes(',')) continue;
      if (this.closes(close)) break;
      this.fail(problem);
    }
    return items;
  }

  private group(read: () => unknown): unknown {
    const value = this.nested(read);
    if (!this.takes(')')) this.fail('commaCall');
    return value;
  }

  private joined(symbol: '||' | '&&'): unknown {
    const start = this.next();
    const parts: unknown[] = [];
    do parts.push(symbol === '||' ? this.joined('&&') : this.comparison());
    while (this.takes(symbol));
    return parts.length === 1 ? parts[0] : new Command(symbol === '||' ? '$or' : '$and', parts, start);
  }

  private comparison(): unknown {
    if (this.takes('(')) return this.group(() => this.joined('||'));
    const field = this.field();
    const symbol = this.match(COMPARISON) ?? this.fail('filter');
    const value = this.value();
    return makeObject([[field, symbol.startsWith('=') ? value : { [OPERATORS[symbol] ?? '$ne']: value }]]);
  }

  private arithmetic(symbols: RegExp, operand: () => unknown): unknown {
    const start = this.next();
    let value = operand();
    for (let symbol = this.match(symbols); symbol; symbol = this.match(symbols)) {
      const [left, right] = [numberOf(value, start), numberOf(operand(), start)];
      value = computed({ '+': left + right, '-': left - right, '*': left * right }[symbol] ?? left / right);
    }
    return value;
  }

  private single(): unknown {
    const start = this.next();
    if (this.takes('{')) return this.fields('}');
    if (this.takes('[')) return this.list(']', 'commaArray', () => this.value());
    if (this.allowsArithmetic && this.takes('(')) return this.group(() => this.value());
    if (/["'`]/.test(this.text[start] ?? '')) return this.string();
    const pattern = this.match(PATTERN);
    if (pattern) {
      const end = pattern.lastIndexOf('/');
      return callFunction('RegExp', [pattern.slice(1, end), pattern.slice(end + 1)], start);
    }
    const special = this.match(/(?:-?Infinity|NaN)\b/y);
    if (special) return { $numberDouble: special };
    return this.number() ?? this.named();
  }

  private number(): NumberText | undefined {
    const start = this.next();
    const written = this.match(NUMBER);
    if (!written) return undefined;
    if ((this.allowsArithmetic ? /[\w.]/ : /[\w.+-]/).test(this.text[this.at] ?? '')) this.fail('number', start);
    const [, sign = '', digits = ''] = /^\+?(-?)(.*)/.exec(written.replaceAll('_', '')) ?? [];
    return new NumberText(sign + (/^0x/i.test(digits) ? BigInt(digits) : digits));
  }

  private string(): string {
    const start = this.next();
    const quoted = this.match(STRING) ?? this.fail('string');
    if (quoted.startsWith('`') && quoted.replace(/\\./gs, '').includes('${')) this.fail('variable', start);
    return quoted.slice(1, -1).replace(ESCAPE, (_, long?: string, short?: string, byte?: string, other: string = '') => {
      const point = Number.parseInt(long ?? short ?? byte ?? '', 16);
      if (point <= 0x10ffff) return String.fromCodePoint(point);
      // JavaScript would drop the backslash of an unknown escape such as `\d`, which is rarely what was meant.
      return ESCAPED.get(other) ?? (/^["'`\\/$]$/.test(other) ? other : this.fail('string', start));
    });
  }

  private field(): string {
    return /["']/.test(this.text[this.next()] ?? '') ? this.string() : (this.match(FIELD) ?? this.fail('name'));
  }

  private fields(close: string): unknown {
    const names = new Set<string>();
    const fields = this.list(close, 'commaObject', () => {
      const start = this.next();
      const name = this.field();
      if (names.has(name)) this.fail('duplicate', start);
      names.add(name);
      if (!this.takes(':')) this.fail('colon');
      return [name, this.value()] as const;
    });
    return makeObject(fields);
  }

  /** A keyword, or a call with the calls that are chained to it. */
  private named(): unknown {
    const start = this.next();
    this.match(/new\s/y);
    let name = this.match(NAME) ?? this.fail('value');
    if (/^(?:true|false|null)$/.test(name)) return JSON.parse(name);
    while (this.takes('.')) name += `.${this.match(NAME) ?? this.fail('call')}`;
    if (!this.takes('(')) this.fail('variable', start);
    let value = callFunction(name, this.arguments(TAKES_ARITHMETIC.test(name)), start);
    for (let links = 0; this.takes('.'); links += 1) {
      const at = this.next();
      if (links === DEPTH_MAX) this.fail('depth');
      const method = this.match(NAME);
      if (!method || !(value instanceof Command) || !this.takes('(')) this.fail('call', at);
      value = chain(value, method, this.arguments(false), at);
    }
    return value;
  }

  private arguments(allowsArithmetic: boolean): unknown[] {
    const outer = this.allowsArithmetic;
    this.allowsArithmetic = allowsArithmetic;
    const values = this.list(')', 'commaCall', () => this.value());
    this.allowsArithmetic = outer;
    return values;
  }
}
