// Remembers an import until it has finished, so that repeating it after an interruption stores no row twice.
import type { Source } from './rows';

const KEY = 'yunbase.unfinishedImports';
/** The oldest records make room for new ones. */
const RECORDS_MAX = 50;

/** The name of an import, and the seed from which its rows without an `_id` get theirs. */
type Entry = [name: string, seed: string];

const nameOf = ({ env, file, options }: Source): string =>
  JSON.stringify([env, options.collection, file.name, file.size, file.lastModified]);

function load(): Entry[] {
  try {
    return JSON.parse(localStorage.getItem(KEY) ?? '[]') as Entry[];
  } catch {
    return [];
  }
}

function save(source: Source, seed?: string): void {
  const name = nameOf(source);
  const entries = load().filter(([other]) => other !== name);
  if (seed) entries.push([name, seed]);
  try {
    localStorage.setItem(KEY, JSON.stringify(entries.slice(-RECORDS_MAX)));
  } catch {
    // A browser that stores nothing can still import.
  }
}

/** The time in 12 hexadecimal digits, and 20 random ones. */
function newSeed(): string {
  const random = Array.from(crypto.getRandomValues(new Uint8Array(10)), (byte) => byte.toString(16).padStart(2, '0'));
  return Date.now().toString(16).padStart(12, '0') + random.join('');
}

/** Records an import, or continues one of the same file, and returns its seed. */
export function begin(source: Source): string {
  const seed = new Map(load()).get(nameOf(source)) ?? newSeed();
  save(source, seed);
  return seed;
}

/** Forgets an import, so that the same file can be added again on purpose. */
export function finish(source: Source): void {
  save(source);
}
