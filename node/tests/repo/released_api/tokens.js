'use strict';
// Splits Rust and Protocol Buffers source into token trees, and prints them independently of their formatting.

/** @typedef {{text: string, inner: Token[]}} Token A bracket has its contents in `inner`. */

const TOKEN = /\/\/.*|\/\*[^]*?\*\/|[bc]?r(#*)"[^]*?"\1|[bc]?"(?:\\[^]|[^"\\])*"|b?'(?:\\.[^']*|[^'\\])'|(?:r#|['$])?\w+|::|->|=>|\S/gu;
const CLOSING = new Map([['(', ')'], ['[', ']'], ['{', '}']]);

/** @param {string} source */
function tokenize(source) {
  /** @type {Token[][]} */
  const open = [[]];
  for (const [text] of source.matchAll(TOKEN)) {
    if (text.startsWith('//') || text.startsWith('/*')) continue;
    if (text === ')' || text === ']' || text === '}') {
      open.pop();
      continue;
    }
    const token = { text, inner: [] };
    open[open.length - 1].push(token);
    if (CLOSING.has(text)) open.push(token.inner);
  }
  if (open.length !== 1) throw new Error(`unbalanced brackets in the source that begins with ${source.slice(0, 200)}`);
  return open[0];
}

/** The position of the first of `texts` outside angle brackets, or the length. @param {Token[]} tokens @param {string[]} texts */
function find(tokens, ...texts) {
  let depth = 0;
  for (const [at, { text }] of tokens.entries()) {
    if (text === '>') depth--;
    if (depth <= 0 && texts.includes(text)) return at;
    if (text === '<') depth++;
  }
  return tokens.length;
}

/** @param {Token[]} tokens @param {string[]} texts */
const before = (tokens, ...texts) => tokens.slice(0, find(tokens, ...texts));
/** @param {Token[]} tokens @param {string} text */
const after = (tokens, text) => tokens.slice(find(tokens, text) + 1);
/** The elements of a list with commas. @type {(tokens: Token[]) => Token[][]} */
const elements = (tokens) => (tokens.length > 0 ? [before(tokens, ','), ...elements(after(tokens, ','))] : []);

/** @type {(tokens: Token[]) => string} */
const spaced = (tokens) => tokens.map(({ text, inner }) => (CLOSING.has(text) ? `${text} ${spaced(inner)} ${CLOSING.get(text)}` : text)).join(' ');

/** Omits module paths and trailing commas, which can change without changing a type. @param {Token[]} tokens */
const print = (tokens) => spaced(tokens)
  .replace(/\b[a-z_][a-z\d_]* :: /g, '')
  .replace(/ ,(?= [)>}\]]|$)/g, '')
  .replace(/(?<=[(<[&]|::) +| +(?=[)<>\],;:])|(?<=\w|[^-]>) (?=\()/g, '');

module.exports = { after, before, elements, find, print, tokenize };
