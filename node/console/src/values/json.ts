// JSON whose objects keep the order of their keys. JavaScript moves keys that look like numbers to the front, which in a
// document changes what it is; such objects remember their order beside their fields.

const ORDER = Symbol('order of keys');
const INDEX_LIKE = /^(?:0|[1-9]\d{0,9})$/;

/** Deepest nesting that is read; the database takes less. */
const DEPTH_MAX = 200;

/** Why a text cannot be parsed. The names are keys of `syntax.json`. */
export type JsonProblem =
  | 'value'
  | 'string'
  | 'number'
  | 'name'
  | 'colon'
  | 'commaObject'
  | 'commaArray'
  | 'commaCall'
  | 'depth'
  | 'rest'
  | 'type'
  | 'duplicate'
  | 'fullWidth'
  | 'variable'
  | 'call'
  | 'arguments'
  | 'date'
  | 'position'
  | 'command'
  | 'field'
  | 'filter'
  | 'document'
  | 'serverDate';

export class JsonError extends SyntaxError {
  constructor(
    readonly problem: JsonProblem,
    /** Where in the text. */
    readonly at: number,
  ) {
    super(`${problem} at ${at}`);
  }
}

/** A number as it was written, so that `1` and `1.0` stay different. */
export class NumberText {
  constructor(readonly text: string) {}
}

/** An object of these fields, in this order. */
export function makeObject(fields: Iterable<readonly [string, unknown]>): Record<string, unknown> {
  const object: Record<string, unknown> = {};
  const keys: string[] = [];
  let reordered = false;
  for (const [key, value] of fields) {
    // Assigning `__proto__` would set the prototype.
    if (key === '__proto__') Object.defineProperty(object, key, { value, enumerable: true, configurable: true, writable: true });
    else object[key] = value;
    keys.push(key);
    reordered ||= INDEX_LIKE.test(key);
  }
  if (reordered) Object.defineProperty(object, ORDER, { value: [...new Set(keys)] });
  return object;
}

/** The keys of an object in the order in which they came. */
export function keysOf(object: object): string[] {
  return (object as { [ORDER]?: string[] })[ORDER] ?? Object.keys(object);
}

/** The fields of an object in their order. */
export const entriesOf = (object: Record<string, unknown>) => keysOf(object).map((key) => [key, object[key]] as const);

/** Whether it is a plain object, and not an array or an instance of a class. */
export const isObject = (json: unknown): json is Record<string, unknown> =>
  typeof json === 'object' && json !== null && Object.getPrototypeOf(json) === Object.prototype;

/** Reads JSON. Throws `JsonError`, or `SyntaxError` where the browser's own parser is enough. */
export function parseJson(text: string): unknown {
  const mayBeReordered = /"\d+"\s*:/.test(text);
  return mayBeReordered ? new Parser(text).whole() : (JSON.parse(text) as unknown);
}

/** Writes JSON, with the keys in their order. */
export function stringifyJson(value: unknown): string {
  if (value === undefined || value === null || typeof value !== 'object') return JSON.stringify(value) ?? 'null';
  if (Array.isArray(value)) return `[${value.map(stringifyJson).join(',')}]`;
  const fields = keysOf(value)
    .map((key) => [key, (value as Record<string, unknown>)[key]] as const)
    .filter(([, field]) => field !== undefined);
  return `{${fields.map(([key, field]) => `${JSON.stringify(key)}:${stringifyJson(field)}`).join(',')}}`;
}

class Parser {
  private at = 0;
  private depth = 0;

  constructor(private readonly text: string) {}

  whole(): unknown {
    const value = this.value();
    this.skip();
    if (this.at < this.text.length) throw new JsonError('rest', this.at);
    return value;
  }

  private skip(): void {
    while (/[ \t\r\n]/.test(this.text[this.at] ?? '')) this.at += 1;
  }

  /** Whether the next character is `wanted`, which is then passed. */
  private takes(wanted: string): boolean {
    this.skip();
    if (this.text[this.at] !== wanted) return false;
    this.at += 1;
    return true;
  }

  /** What `pattern` matches right here. */
  private match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text)?.[0];
    if (found !== undefined) this.at += found.length;
    return found;
  }

  private value(): unknown {
    if (this.takes('{')) return this.nested(() => this.object());
    if (this.takes('[')) return this.nested(() => this.array());
    if (this.text[this.at] === '"') return this.string('string');
    const start = this.at;
    const word = this.match(/true\b|false\b|null\b/y);
    if (word) return JSON.parse(word) as unknown;
    const number = this.match(/-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y);
    if (number === undefined) throw new JsonError('value', start);
    if (/[\w.+-]/.test(this.text[this.at] ?? '')) throw new JsonError('number', start);
    return Number(number);
  }

  private nested<T>(read: () => T): T {
    this.depth += 1;
    if (this.depth > DEPTH_MAX) throw new JsonError('depth', this.at);
    const value = read();
    this.depth -= 1;
    return value;
  }

  private object(): Record<string, unknown> {
    const fields: [string, unknown][] = [];
    if (this.takes('}')) return {};
    do {
      this.skip();
      if (this.text[this.at] !== '"') throw new JsonError('name', this.at);
      const name = this.string('name');
      if (!this.takes(':')) throw new JsonError('colon', this.at);
      fields.push([name, this.value()]);
    } while (this.takes(','));
    if (!this.takes('}')) throw new JsonError('commaObject', this.at);
    return makeObject(fields);
  }

  private array(): unknown[] {
    const items: unknown[] = [];
    if (this.takes(']')) return items;
    do items.push(this.value());
    while (this.takes(','));
    if (!this.takes(']')) throw new JsonError('commaArray', this.at);
    return items;
  }

  private string(problem: JsonProblem): string {
    const start = this.at;
    // biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids them in strings.
    const quoted = this.match(/"(?:[^"\\\u0000-\u001f]|\\.)*"/y);
    try {
      if (quoted !== undefined) return JSON.parse(quoted) as string;
    } catch {
      // An escape that there is not.
    }
    throw new JsonError(problem, start);
  }
}
