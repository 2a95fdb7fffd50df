'use strict';
// Evaluates the integer constants of a Rust or TypeScript file from its text, so that private constants need no export and no build.

const vm = require('node:vm');

/** A name, unless it follows a digit or a dot. `Type::NAME` is an associated constant. */
const NAME = /(?<![\w.])[A-Za-z]\w*(?:::\w+)?/g;

/**
 * Returns the expression that defines a constant, the default of a field, or the default of a configuration key.
 * @param {string} source
 * @param {string} qualified
 */
function definitionOf(source, qualified) {
  const [name, type] = qualified.split('::').reverse();
  const scope = type ? (new RegExp(`^impl .*\\b${type} \\{$[^]*?^\\}`, 'm').exec(source)?.[0] ?? '') : source;
  const forms = [`\\bconst ${name}(?:: [^=;]+)? =\\s+([^;]+);`, `(?<!pub(?:\\(\\w+\\))? )\\b${name}: ((?:\\d|Duration::|[A-Z_]{2,}).*?)(?:,| \\})`, `key\\(\\s*"${name}",\\s*"(\\d+)"`];
  const found = forms.flatMap((form) => [...scope.matchAll(new RegExp(form, 'g'))]);
  if (found.length !== 1) throw new Error(`${qualified} has ${found.length} definitions`);
  return found[0][1];
}

/**
 * Translates an expression into JavaScript without names. A `Duration` becomes milliseconds, and a range `{start, end}`.
 * @param {string} source
 * @param {string} expression
 * @returns {string}
 */
function translate(source, expression) {
  return expression
    .replace(/^if cfg!\(test\) \{.*\} else \{(.*)\}$/, '$1')
    .replace(/(?:std::time::)?Duration::from_(secs|millis)/g, (_, unit) => (unit === 'secs' ? '1000 * ' : ''))
    .replace(/ as \w+/g, '')
    .replace(/\b(\d[\d_]*)(?:\.0\b)?/g, '$1n')
    .replace(NAME, (name) => `(${translate(source, definitionOf(source, name))})`)
    .replace(/^(\w+)\.\.=(\w+)$/, '{ start: $1, end: $2 }');
}

/**
 * Evaluates an expression with the constants of a file, without those of its tests.
 * @param {string} text
 * @param {string} expression
 */
function evaluate(text, expression) {
  const [source] = text.split(/^#\[cfg\(test\)\]\nmod \w+ \{/m);
  const value = vm.runInNewContext(translate(source, expression));
  if (typeof value !== 'bigint') throw new Error(`${expression} is not an integer`);
  return Number(value);
}

module.exports = { evaluate };
