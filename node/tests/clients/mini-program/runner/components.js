// Provides `Page`, `Component` and `Behavior`, and registers an app's definitions and views with the simulator.
'use strict';

const path = require('node:path');
const { isDeepStrictEqual } = require('node:util');
const { isFile, readJson, resolve } = require('./scripts');
const { simulate } = require('./simulator');
const { compileView } = require('./views');

/** @typedef {Record<string, any>} Definition */

/** The simulator has one registry, so ids must differ between phones. */
let lastId = 0;

/**
 * Copies plain objects and arrays, as WeChat does for each instance of a page.
 * @param {any} value
 * @returns {any}
 */
function copy(value) {
  if (Array.isArray(value)) return value.map(copy);
  if (value?.constructor !== Object) return value;
  return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, copy(member)]));
}

/**
 * Expresses a page as a component: its functions become methods, and its other members fields of each instance.
 * @param {Definition} page
 */
function pageAsComponent({ data, behaviors, options, observers, ...members }) {
  const methods = Object.fromEntries(Object.entries(members).filter(([, value]) => typeof value === 'function'));
  const fields = Object.fromEntries(Object.entries(members).filter(([, value]) => typeof value !== 'function'));
  return {
    data, behaviors, options, observers, methods,
    created() {
      Object.defineProperties(this, Object.getOwnPropertyDescriptors(copy(fields)));
    },
  };
}

/**
 * The simulator gives a component new copies of its objects whenever the parent is rendered. WeChat calls the observer
 * of a property only if the value differs, and an observer that updates the parent depends on that to end.
 * @param {Definition} properties
 */
function observingChanges(properties) {
  return Object.fromEntries(Object.entries(properties).map(([name, property]) => {
    if (!property?.observer) return [name, property];
    /** @type {(this: Definition, ...values: unknown[]) => void} */
    const observer = function (...values) {
      if (isDeepStrictEqual(values[0], values[1])) return;
      (typeof property.observer === 'string' ? this[property.observer] : property.observer)?.apply(this, values);
    };
    return [name, { ...property, observer }];
  }));
}

class Components {
  /** @type {Map<string, string>} Ids by path without extension. */
  #ids = new Map();
  /** @type {Set<string>} */
  #registered = new Set();
  /** @type {Definition | undefined} What the running script has defined. */
  #defined;

  /** The constructors that scripts call. */
  globals = {
    Page: (/** @type {Definition} */ page) => void (this.#defined = pageAsComponent(page)),
    Component: (/** @type {Definition} */ component) => void (this.#defined = component),
    Behavior: simulate.behavior,
  };

  /**
   * @param {string} root The folder of app.json.
   * @param {(request: string) => unknown} load Runs a script.
   * @param {(message: string) => void} warn
   */
  constructor(root, load, warn) {
    this.root = root;
    this.load = load;
    this.warn = warn;
  }

  /** @param {string} base */
  #idOf(base) {
    const id = this.#ids.get(base) ?? `component${++lastId}`;
    this.#ids.set(base, id);
    return id;
  }

  /**
   * Registers the components that a view uses. One that cannot be found is rendered as a plain view.
   * @param {string} base
   * @param {Set<string>} tags
   */
  #registerUsed(base, tags) {
    /** @type {Record<string, string>} */
    const ids = {};
    for (const config of [path.join(this.root, 'app.json'), `${base}.json`]) {
      for (const [tag, request] of Object.entries(readJson(config).usingComponents ?? {})) {
        if (!tags.has(tag)) continue;
        const view = resolve(this.root, config, request, ['.wxml']);
        if (!view) this.warn(`${path.relative(this.root, config)}: component ${request} was not found`);
        ids[tag] = view ? this.register(view.slice(0, -'.wxml'.length)) : 'view';
      }
    }
    return ids;
  }

  /**
   * Registers a page or component, once.
   * @param {string} base Its absolute path without extension.
   * @returns {string} Its id in the simulator.
   */
  register(base) {
    const id = this.#idOf(base);
    if (this.#registered.has(base)) return id;
    const name = path.relative(this.root, base);
    const view = compileView(this.root, `${name}.wxml`);
    this.#defined = undefined;
    if (isFile(`${base}.js`) || isFile(`${base}.ts`)) this.load(`/${name}`);
    const definition = /** @type {Definition | undefined} */ (this.#defined) ?? {};
    // Marked before the components that it uses, because they may use it in turn.
    this.#registered.add(base);
    // The simulator finds related components by id, and `getRelationNodes` finds the id by path.
    const relations = Object.entries(definition.relations ?? {}).map(([key, relation]) => {
      const file = relation.target ? undefined : resolve(this.root, base, key, ['.wxml']);
      const target = file && this.#idOf(file.slice(0, -'.wxml'.length));
      return target ? [target, { ...relation, target }] : [key, relation];
    });
    simulate.load({
      ...definition,
      id,
      path: base,
      template: view.render,
      methods: { groupSetData: (/** @type {Function} */ update) => void update(), ...definition.methods },
      properties: observingChanges(definition.properties ?? {}),
      relations: Object.fromEntries(relations),
      usingComponents: this.#registerUsed(base, view.tags),
    });
    return id;
  }
}

module.exports = { Components };
