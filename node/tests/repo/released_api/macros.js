'use strict';
// Expands the `macro_rules!` macros that declare public items. It supports macros with one rule.

const { before } = require('./tokens');

/** @typedef {import('./tokens').Token} Token */
/** @typedef {{values: Record<string, Token[]>, repeats: Bindings[]}} Bindings */

/** Takes the rest of `$(...) SEPARATOR *` from the front of `tokens`. @param {Token[]} tokens */
function takeRepetition(tokens) {
  const [{ inner }, ...rest] = tokens.splice(0, tokens.findIndex(({ text }) => ['*', '+', '?'].includes(text)) + 1);
  return { inner, separator: rest.slice(0, -1) };
}

/**
 * Takes what matches a pattern from the front of `input`, and returns whether all of the pattern matched.
 * @param {Token[]} pattern
 * @param {Token[]} input
 * @param {Bindings} bindings
 * @returns {boolean}
 */
function match([...pattern], input, bindings) {
  for (let token; (token = pattern.shift()); ) {
    if (token.text === '$') {
      const { inner, separator } = takeRepetition(pattern);
      for (let repeat; input.length > 0 && match(inner, input, (repeat = { values: {}, repeats: [] })); ) {
        bindings.repeats.push(repeat);
        input.splice(0, separator.length);
      }
    } else if (token.text.startsWith('$')) {
      const isSingle = ['ident', 'literal', 'tt'].includes(pattern.splice(0, 2)[1].text);
      bindings.values[token.text] = input.splice(0, isSingle ? 1 : before(input, ',', ';', '=>').length);
    } else if (token.text !== input[0]?.text || !match(token.inner, [...input.splice(0, 1)[0].inner], bindings)) {
      return false;
    }
  }
  return true;
}

/** @param {Token[]} template @param {Bindings} bindings @returns {Token[]} */
function substitute([...template], bindings) {
  const output = [];
  for (let token; (token = template.shift()); ) {
    if (token.text === '$') {
      const { inner, separator } = takeRepetition(template);
      for (const { values, repeats } of bindings.repeats) output.push(...substitute(inner, { values: { ...bindings.values, ...values }, repeats }), ...separator);
    } else {
      output.push(...(token.text.startsWith('$') && bindings.values[token.text] || [{ text: token.text, inner: substitute(token.inner, bindings) }]));
    }
  }
  return output;
}

/** Returns nothing if the rule does not match. @param {Token[]} definition @param {Token[]} input */
function expand([pattern, , template], [...input]) {
  const bindings = { values: {}, repeats: [] };
  return match(pattern.inner, input, bindings) && input.length === 0 ? substitute(template.inner, bindings) : [];
}

module.exports = { expand };
