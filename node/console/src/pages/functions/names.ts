// Names of functions, by the rule of `node/services/functions/src/config.rs`, and of who has deployed them.

const CHARS_MAX = 60;

export const isFunctionName = (name: string) => name.length <= CHARS_MAX && /^[A-Za-z][\w-]*[A-Za-z0-9]$/.test(name);

/** A name for a function that comes in a folder or file of this name; empty when nothing of it can be used. */
export function nameFrom(name: string): string {
  const plain = name.replace(/[^\w-]+/g, '-').slice(0, CHARS_MAX);
  const made = plain.replace(/^[^A-Za-z]+/, '').replace(/[^A-Za-z0-9]+$/, '');
  return isFunctionName(made) ? made : '';
}

/** Who has deployed a version, in a sentence: `ann` for `operator:ann`. */
export const personName = (by: string) => by.replace(/^(?:operator|key):/, '');
