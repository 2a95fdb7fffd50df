'use strict';
// Splits tokens into the items that a release build for Linux has.

const { after, elements, print, tokenize } = require('./tokens');

/** @typedef {import('./tokens').Token} Token */
/** @typedef {{attributes: Token[][], isPublic: boolean, tokens: Token[]}} Declaration `tokens` follow the visibility. */
/** @typedef {Declaration & {kind: string, name: string, body: Token[]}} Item */

const QUALIFIERS = /^(async|unsafe|extern|".*")$/;
/** `fake-server` is a default feature of the SDK. */
const ENABLED = ['feature = "fake-server"', 'unix', 'target_os = "linux"', 'target_arch = "x86_64"'];

/** Evaluates the condition of a `cfg`. @param {Token[]} condition @returns {boolean} */
function holds(condition) {
  const [{ text }, list] = condition;
  if (text === 'not') return !holds(list.inner);
  if (text === 'any') return elements(list.inner).some(holds);
  return text === 'all' ? elements(list.inner).every(holds) : ENABLED.includes(print(condition));
}

/** @param {Declaration} declaration */
const isEnabled = ({ attributes }) => attributes.every(([name, list]) => name.text !== 'cfg' || holds(list.inner));

/** Takes attributes and the visibility from the front of `tokens`. @param {Token[]} tokens @returns {Declaration} */
function takePrefix(tokens) {
  const attributes = [];
  while (tokens[0]?.text === '#') {
    if (tokens[1].text === '!') tokens.splice(0, 3);
    else attributes.push(tokens.splice(0, 2)[1].inner);
  }
  const hasVisibility = tokens[0]?.text === 'pub';
  const isRestricted = hasVisibility && /^(crate|super|self|in)$/.test(tokens[1].inner[0]?.text);
  if (hasVisibility) tokens.splice(0, isRestricted ? 2 : 1);
  return { attributes, isPublic: hasVisibility && !isRestricted, tokens };
}

/** Parses fields, variants or parameters. @param {Token[]} tokens */
const parseList = (tokens) => elements(tokens).map(takePrefix).filter(isEnabled);

/** The kind of an item is its keyword, or the name of the macro that it invokes with a `!`. @param {Token[]} source */
function parseItems([...source]) {
  /** @type {Item[]} */
  const items = [];
  for (let prefix; (prefix = takePrefix(source)).tokens.length > 0; ) {
    let at = 0;
    while (QUALIFIERS.test(source[at].text) || (source[at].text === 'const' && source[at + 2].text !== ':')) at++;
    while (source[at].text !== 'use' && source[at + 1]?.text === '::') at += 2;
    const kind = source[at + 1]?.text === '!' ? `${source[at++].text}!` : source[at].text;
    const endsWithBlock = !['use', 'const', 'static', 'type'].includes(kind);
    const tokens = source.splice(0, source.findIndex(({ text }) => text === ';' || (endsWithBlock && text === '{')) + 1 || source.length);
    if (tokens.at(-1)?.text === ';') tokens.pop();
    items.push({ ...prefix, tokens, kind, name: tokens[at + 1]?.text, body: tokens.at(-1)?.inner ?? [] });
  }
  return items.filter(isEnabled);
}

/** Makes items with `#[doc(hidden)]` private, and disables such members of traits and enums. @param {Token[]} source @returns {Token[]} */
function withoutHidden(source) {
  const tokens = source.map((token) => ({ ...token, inner: withoutHidden(token.inner) }));
  for (let at = 0; at < tokens.length; at++) {
    if (tokens[at].text !== '#' || print(tokens[at + 1].inner) !== 'doc(hidden)') continue;
    let next = at;
    while (tokens[next].text === '#') next += 2;
    if (tokens[next].text !== 'pub') tokens[at + 1].inner = tokenize('cfg(any())');
    else if (tokens[next + 1].text !== '(') tokens.splice(next, 1);
  }
  return tokens;
}

/** The segments of the path at the front of `tokens`. @param {Token[]} tokens @returns {string[]} */
function pathOf([first, next, ...rest]) {
  return [first.text, ...(next?.text === '::' ? pathOf(rest) : [])];
}

/**
 * Flattens the tree of a `use`. A glob has the name `*`.
 * @param {Token[]} tokens
 * @param {string[]} prefix
 * @returns {{name: string, path: string[]}[]}
 */
function parseUse(tokens, prefix = []) {
  const path = [...prefix, ...pathOf(tokens)];
  const last = path[path.length - 1];
  if (['{', '*', 'self'].includes(last)) path.pop();
  if (last === '{') return elements(tokens[tokens.length - 1].inner).flatMap((tree) => parseUse(tree, path));
  return [{ name: last === '*' ? last : (after(tokens, 'as')[0]?.text ?? path.at(-1)), path }];
}

module.exports = { parseItems, parseList, parseUse, pathOf, withoutHidden };
