'use strict';
// Reads the modules of the SDK's crates, and resolves the names in them.

const fs = require('node:fs');
const path = require('node:path');
const { parseItems, parseUse, withoutHidden } = require('./items');
const { expand } = require('./macros');
const { tokenize } = require('./tokens');

/** @typedef {import('./tokens').Token} Token */
/** @typedef {import('./items').Item & {scope: Module}} Definition */
/** @typedef {Module | Definition | string} Target A string is the path of something that is not a known item. */

/** The folders of the SDK and of the protocol, whose items it exports. */
const CRATES = ['client', 'client/proto'];

/** @param {string[]} parts */
const read = (...parts) => fs.readFileSync(path.join(...parts), 'utf8');
/** Hidden items are not promised. @param {string} file */
const tokensOf = (file) => withoutHidden(tokenize(read(file)));

/** @param {Target} target */
const isPrivate = (target) => typeof target === 'object' && 'isPublic' in target && !target.isPublic;

class Module {
  /** A name can stand for both a module and a function. @type {Map<string, Map<Target, {isPublic: boolean}>>} */
  names = new Map();
  /** @type {{name: string, path: string[], isPublic: boolean}[]} */
  imports = [];
  /** @type {Definition[]} */
  impls = [];
  /** @type {Module} */
  root;
  /** @type {Map<string, Token[]>} */
  macros;

  /** @param {Workspace} workspace @param {string} crateFolder @param {Module} [parent] */
  constructor(workspace, crateFolder, parent) {
    this.workspace = workspace;
    this.crateFolder = crateFolder;
    this.parent = parent;
    this.root = parent?.root ?? this;
    this.macros = new Map(parent?.macros);
    workspace.modules.push(this);
  }

  /** @param {Token[]} tokens @param {string} folder Where the files of its submodules are. */
  load(tokens, folder) {
    for (const item of parseItems(tokens)) {
      const { kind, name, body, isPublic } = item;
      const macro = this.macros.get(kind);
      if (macro) this.load(expand(macro, body), folder);
      else if (kind === 'macro_rules!') this.macros.set(`${name}!`, body);
      else if (kind === 'include_proto!') this.#loadProtocol();
      else if (kind === 'use') this.imports.push(...parseUse(item.tokens.slice(1)).map((one) => ({ ...one, isPublic })));
      else if (kind === 'impl') this.impls.push({ ...item, scope: this });
      else if (kind === 'mod') this.bind(name, this.#loadChild(item, path.join(folder, name)), isPublic);
      else this.bind(name, { ...item, scope: this }, isPublic);
    }
    return this;
  }

  /** @param {import('./items').Item} item @param {string} folder @returns {Module} */
  #loadChild({ tokens, body }, folder) {
    const file = fs.existsSync(`${folder}.rs`) ? `${folder}.rs` : path.join(folder, 'mod.rs');
    return new Module(this.workspace, this.crateFolder, this).load(tokens.length > 2 ? body : tokensOf(file), folder);
  }

  /** The declarations of the crate's protocol stand for the code that is generated from them. */
  #loadProtocol() {
    const folder = this.crateFolder;
    const files = fs.readdirSync(folder, { recursive: true, encoding: 'utf8' });
    for (const item of files.filter((file) => file.endsWith('.proto')).flatMap((file) => parseItems(tokenize(read(folder, file))))) {
      if (['message', 'enum', 'service'].includes(item.kind)) this.bind(item.name, { ...item, kind: 'protocol', isPublic: true, scope: this }, true);
    }
  }

  /** @param {string} name @param {Target} target @param {boolean} isPublic */
  bind(name, target, isPublic) {
    const targets = this.names.get(name) ?? new Map();
    if (name === '_' || (targets.has(target) && targets.get(target).isPublic >= isPublic)) return;
    this.names.set(name, targets.set(target, { isPublic }));
    this.workspace.bindings++;
  }

  /** @param {string[]} path @returns {Target[]} */
  resolve([name, ...rest], isFirst = true) {
    const relative = new Map([['crate', this.root], ['self', this], ['super', this.parent]]).get(name);
    const targets = relative ? [relative] : [...(this.names.get(name)?.keys() ?? [])];
    const crate = isFirst && this.workspace.crates.get(name);
    if (crate) targets.push(crate);
    return rest.length === 0 ? targets : targets.flatMap((target) => (target instanceof Module ? target.resolve(rest, false) : []));
  }

  /** Binds the imports that can be resolved so far. @param {Set<string>} explicit The names that shadow those of globs. */
  link(explicit) {
    for (const { name, path: imported, isPublic } of this.imports) {
      for (const target of this.resolve(imported)) {
        if (name !== '*') this.bind(name, target, isPublic && !isPrivate(target));
        if (name !== '*' || !(target instanceof Module)) continue;
        for (const [inner, targets] of target.names) {
          if (!explicit.has(inner)) targets.forEach((binding, one) => this.bind(inner, one, isPublic && binding.isPublic));
        }
      }
    }
  }
}

class Workspace {
  /** @type {Map<string, Module>} */
  crates = new Map();
  /** @type {Module[]} */
  modules = [];
  bindings = 0;

  /** @param {string} root */
  constructor(root) {
    for (const folder of CRATES.map((crate) => path.join(root, crate))) {
      const name = String(/^name = "(.*)"/m.exec(read(folder, 'Cargo.toml'))?.[1]).replaceAll('-', '_');
      this.crates.set(name, new Module(this, folder).load(tokensOf(path.join(folder, 'src/lib.rs')), path.join(folder, 'src')));
    }
    const explicit = this.modules.map(({ names, imports }) => new Set([...names.keys(), ...imports.map(({ name }) => name)]));
    this.#link(explicit);
    // What is still unresolved comes from another project, or from generated code.
    for (const module of this.modules) {
      for (const { name, path: imported, isPublic } of module.imports) {
        if (isPublic && module.resolve(imported).length === 0) module.bind(name, imported[imported.length - 1], true);
      }
    }
    this.#link(explicit);
  }

  /** @param {Set<string>[]} explicit */
  #link(explicit) {
    for (let known = -1; known < this.bindings; ) {
      known = this.bindings;
      this.modules.forEach((module, at) => module.link(explicit[at]));
    }
  }
}

exports.Module = Module;
exports.Workspace = Workspace;
exports.isPrivate = isPrivate;
