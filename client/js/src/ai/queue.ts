// An async iterable that is filled from outside. It is written by hand, because ES5 has no async generators.

interface Step<T> {
  done: boolean;
  value?: T;
}

export class Queue<T> {
  /** Whether the app has begun to read it. */
  isRead = false;
  private readonly items: T[] = [];
  private readonly waiting: (() => void)[] = [];
  private outcome?: { error?: Error };

  /** `onLeave` is called when the reader leaves its loop early. */
  constructor(private readonly onLeave: () => void) {
    // Compilers for older phones look for the second name.
    const self = () => this;
    Object.assign(this, { [(Symbol as { asyncIterator?: symbol }).asyncIterator ?? '@@asyncIterator']: self });
  }

  push(item: T): void {
    this.items.push(item);
    this.waiting.splice(0).forEach((wake) => wake());
  }

  /** The reader gets `error` after the remaining items. */
  end(error?: Error): void {
    this.outcome ??= { error };
    this.waiting.splice(0).forEach((wake) => wake());
  }

  next(): Promise<Step<T>> {
    this.isRead = true;
    if (this.items.length > 0) return Promise.resolve({ done: false, value: this.items.shift() });
    if (this.outcome) return this.outcome.error ? Promise.reject(this.outcome.error) : Promise.resolve({ done: true });
    return new Promise<void>((wake) => this.waiting.push(wake)).then(() => this.next());
  }

  return(): Promise<Step<T>> {
    this.onLeave();
    return Promise.resolve({ done: true });
  }
}
