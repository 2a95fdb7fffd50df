'use strict';
// Describes an item as facts that programs can depend on. A compatible change only adds facts, so all members of an
// exhaustive type form one fact, and each member of an extensible type is a fact of its own.

const { parseItems, parseList } = require('./items');
const { after, before, elements, find, print, tokenize } = require('./tokens');

/** @typedef {import('./items').Declaration} Declaration */
/** @typedef {import('./items').Item} Item */

/** @param {Declaration} declaration */
const isExhaustive = ({ attributes }) => !attributes.some(([{ text }]) => text === 'non_exhaustive');
/** @param {Item} item */
const header = ({ tokens }) => print(before(tokens, '{', '('));
/** @param {Item} item */
const derived = ({ attributes }) => attributes.flatMap(([{ text }, list]) => (text === 'derive' ? elements(list.inner) : [])).map((name) => `impl ${print(name)}`);

/** A declaration without its body, its value and the names of its parameters. @param {Item} item */
function signature({ kind, tokens }) {
  if (kind === 'type') return print(tokens);
  if (kind !== 'fn') return print(before(tokens, '='));
  const at = find(tokens, '(');
  const types = parseList(tokens[at].inner).map(({ tokens: parameter }) => {
    const name = print(before(parameter, ':'));
    return /\bself$/.test(name) ? print(parameter).replace(/^mut /, '') : print(after(parameter, ':'));
  });
  return print(before(tokens, '{').with(at, { text: '(', inner: tokenize(types.join()) }));
}

/** The fields of a struct or variant. Those of a tuple are named by position. @param {Declaration} declaration */
function fieldsOf({ tokens }) {
  const list = tokens.find(({ text }) => text === '{') ?? tokens[find(tokens, '(')];
  return parseList(list?.inner ?? []).map((field, at) => ({ isPublic: field.isPublic, text: (list.text === '(' ? `${at}: ` : '') + print(field.tokens) }));
}

/** @param {Item} item */
function structFacts(item) {
  const fields = fieldsOf(item);
  const visible = fields.filter(({ isPublic }) => isPublic).map(({ text }) => text).sort();
  return isExhaustive(item) && visible.length === fields.length ? [`all fields { ${visible.join(', ')} }`] : visible.map((text) => `field ${text}`);
}

/** @param {Item} item */
function enumFacts(item) {
  const variants = parseList(item.body).map((variant) => {
    const fields = [...fieldsOf(variant).map(({ text }) => text).sort(), ...(isExhaustive(variant) ? [] : ['..'])];
    return fields.length > 0 ? `${variant.tokens[0].text} { ${fields.join(', ')} }` : print(variant.tokens);
  });
  return isExhaustive(item) ? [`all variants { ${variants.join(', ')} }`] : variants.map((text) => `variant ${text}`);
}

/** @param {Item} item */
function traitFacts({ body }) {
  const members = parseItems(body);
  const required = members.filter(({ tokens }) => find(tokens, '{', '=') === tokens.length).map(({ name }) => name);
  return [`all required { ${required.sort().join(', ')} }`, ...members.map(signature)];
}

/** The first fact names the item. @param {Item} item */
function itemFacts(item) {
  switch (item.kind) {
    case 'struct': return [header(item), ...structFacts(item), ...derived(item)];
    case 'enum': return [header(item), ...enumFacts(item), ...derived(item)];
    case 'trait': return [header(item), ...traitFacts(item)];
    case 'protocol': return [print(item.tokens)];
    default: return [signature(item)];
  }
}

/** The tokens that name the type and the trait of an `impl`, and its facts. @param {Item} item */
function implFacts({ tokens, body }) {
  const head = before(after(tokens, 'impl'), '{', 'where');
  const named = head[0].text === '<' ? after(head, '>') : head;
  const [type, members] = [after(named, 'for'), parseItems(body)];
  if (type.length === 0) return { type: named, trait: [], facts: members.filter(({ isPublic }) => isPublic).map(signature) };
  const trait = before(named, 'for');
  const associated = members.filter(({ kind }) => kind === 'type').map(signature);
  return { type, trait, facts: [[`impl ${print(trait)}`, ...associated].join(', ')] };
}

module.exports = { implFacts, itemFacts };
