'use strict';
// Lists the public items of the Rust SDK, and compares them with the record of a release. It compiles nothing.
// `node surface.js ROOT > VERSION.txt` writes a record: each path, followed by its facts, which are indented.

const { implFacts, itemFacts } = require('./facts');
const { pathOf } = require('./items');
const { Module, Workspace, isPrivate } = require('./modules');

/** @typedef {import('./modules').Target} Target */

const SDK = 'yunbase_client';
/** A record has all such facts of a type on one line. */
const PLAIN_IMPL = /^impl \w+( \+ \w+)*$/;

/** The methods and traits of each type. @param {Workspace} workspace */
function implementations({ modules }) {
  /** @type {Map<Target, string[]>} */
  const byType = new Map();
  for (const item of modules.flatMap(({ impls }) => impls)) {
    const { type, trait, facts } = implFacts(item);
    if (trait.some((_, at) => item.scope.resolve(pathOf(trait.slice(at))).some(isPrivate))) continue;
    for (const target of item.scope.resolve(pathOf(type))) byType.set(target, [...(byType.get(target) ?? []), ...facts]);
  }
  return byType;
}

/** Every public path, with its facts. @param {string} root */
function surface(root) {
  const workspace = new Workspace(root);
  const implemented = implementations(workspace);
  /** @type {{path: string, target: Target, facts: string[]}[]} */
  const found = [];
  /** @type {(path: string, target: Target, ancestors: Module[]) => void} */
  const visit = (path, target, ancestors) => {
    if (typeof target === 'string') return void found.push({ path, target, facts: [`use ${target}`] });
    if (!(target instanceof Module)) return void found.push({ path, target, facts: [...itemFacts(target), ...(implemented.get(target) ?? []).sort()] });
    found.push({ path, target, facts: ['mod'] });
    if (ancestors.includes(target)) return;
    for (const name of [...target.names.keys()].sort()) {
      target.names.get(name)?.forEach(({ isPublic }, inner) => isPublic && visit(`${path}::${name}`, inner, [...ancestors, target]));
    }
  };
  visit(SDK, /** @type {Module} */ (workspace.crates.get(SDK)), []);
  return found;
}

/** Hidden items are omitted, and an item with several paths has its members only under the first. @param {string} root */
function record(root) {
  const seen = new Set();
  return surface(root).map(({ path, target, facts: [first, ...rest] }) => {
    const members = seen.has(target) ? [] : rest;
    seen.add(target);
    const traits = members.filter((fact) => PLAIN_IMPL.test(fact)).sort().join('').replace(/(?<!^)impl /g, ' + ');
    return `${[`${path} ${first}`, traits, ...members.filter((fact) => !PLAIN_IMPL.test(fact))].filter(Boolean).join('\n  ')}\n`;
  }).join('');
}

/** Each fact of a record, after its path. @param {string} recorded */
function factsOf(recorded) {
  let path = '';
  return recorded.trimEnd().split('\n').flatMap((line) => {
    path = line.split(' ')[0] || path;
    const fact = line.slice(line.indexOf(' ')).trim();
    const facts = PLAIN_IMPL.test(fact) ? fact.replaceAll(' + ', '\nimpl ').split('\n') : [fact];
    return facts.map((one) => `${path} ${one}`);
  });
}

/** The facts that hold in a source tree. @param {string} root */
const presentIn = (root) => new Set(surface(root).flatMap(({ path, facts }) => facts.map((fact) => `${path} ${fact}`)));

if (require.main === module) process.stdout.write(record(process.argv[2] ?? '.'));

module.exports = { factsOf, presentIn, record };
