// A rendered element: what a user reads, taps and types into.
'use strict';

const { exparser } = require('./simulator');

const FORM_FIELDS = ['input', 'textarea', 'picker', 'slider', 'switch', 'radio-group', 'checkbox-group'];

/**
 * The elements and texts displayed directly inside a node, looking through slots, loops and conditions.
 * @param {any} node
 * @returns {any[]}
 */
function childrenOf(node) {
  return (node.__wxSlotChildren ?? []).flatMap((/** @type {any} */ child) => (child.__virtual ? childrenOf(child) : [child]));
}

/** @type {(node: any) => string} */
const textOf = (node) => (node instanceof exparser.TextNode ? node.textContent : childrenOf(node).map(textOf).join(''));

class Element {
  /**
   * @param {any} node Its node in the component system.
   * @param {(type: string, url: string) => void} navigate Follows a `<navigator>`.
   * @param {Element} [parent]
   */
  constructor(node, navigate, parent) {
    this.node = node;
    this.navigate = navigate;
    this.parent = parent;
  }

  /** @returns {string} */
  get tag() {
    return this.node._vt.tagName;
  }

  /** The text inside it, with white space collapsed. */
  get text() {
    return textOf(this.node).replace(/\s+/g, ' ').trim();
  }

  /** @returns {string[]} The names of the events that the view binds on it. */
  get events() {
    return Object.keys(this.node._vt.event);
  }

  /**
   * The current value of an attribute, such as `src`.
   * @param {string} name
   */
  attribute(name) {
    return this.node._vt.attrs.find((/** @type {{ name: string }} */ attribute) => attribute.name === name)?.value;
  }

  /** @param {string} selector One step of a selector. */
  #matches(selector) {
    return (selector.match(/[.#]?[^.#]+/g) ?? []).every((part) => {
      if (part.startsWith('#')) return this.attribute('id') === part.slice(1);
      if (part.startsWith('.')) return String(this.attribute('class') ?? '').split(/[\s,]+/).includes(part.slice(1));
      return part === '*' || part === this.tag;
    });
  }

  /** @returns {Element[]} */
  #descendants() {
    return childrenOf(this.node).filter((child) => !(child instanceof exparser.TextNode)).flatMap((child) => {
      const element = new Element(child, this.navigate, this);
      return [element, ...element.#descendants()];
    });
  }

  /**
   * This element or the nearest one around it that matches.
   * @param {string} selector One step of a selector.
   * @returns {Element | undefined}
   */
  closest(selector) {
    return this.#matches(selector) ? this : this.parent?.closest(selector);
  }

  /**
   * The elements inside this one that match, also inside custom components.
   * @param {string} selector Steps such as `view.card#first` or `*`, separated by spaces.
   * @param {string} [text] Text that they must contain.
   */
  all(selector, text = '') {
    /** @type {Element[]} */
    let found = [this];
    for (const step of selector.trim().split(/\s+/)) {
      const matching = found.flatMap((element) => element.#descendants()).filter((element) => element.#matches(step));
      found = [...new Map(matching.map((element) => [element.node, element])).values()];
    }
    return text ? found.filter((element) => element.text.includes(text)) : found;
  }

  /**
   * The first of `all`; throws if there is none.
   * @param {string} selector
   * @param {string} [text]
   */
  find(selector, text) {
    const [first] = this.all(selector, text);
    if (!first) throw new Error(`no element matches ${selector}${text ? ` with the text "${text}"` : ''} in: ${this.text}`);
    return first;
  }

  /**
   * Sends an event, such as `change` of a picker, to the handlers on this element.
   * @param {string} name
   * @param {object} [detail]
   * @param {boolean} [bubbles] Whether the elements around it receive the event too.
   */
  trigger(name, detail = {}, bubbles = false) {
    const options = { bubbles, composed: bubbles, capturePhase: bubbles, extraFields: { touches: [], changedTouches: [] } };
    exparser.Event.dispatchEvent(this.node, exparser.Event.create(name, detail, options));
  }

  /** Taps it. A submit button also submits its form, and a navigator opens its page. */
  tap() {
    const button = this.closest('button');
    if (button?.attribute('disabled')) return;
    this.trigger('tap', { x: 0, y: 0 }, true);
    const form = button?.closest('form');
    if (form && (button?.attribute('form-type') ?? button?.attribute('formType')) === 'submit') form.#submit();
    const link = this.closest('navigator');
    if (link) this.navigate(link.attribute('open-type') || 'navigate', link.attribute('url'));
  }

  /**
   * Replaces the text of an input or textarea.
   * @param {string} value
   */
  type(value) {
    this.node.typedValue = value;
    this.trigger('input', { value, cursor: value.length });
    this.trigger('blur', { value });
  }

  #submit() {
    const fields = this.#descendants().filter((field) => FORM_FIELDS.includes(field.tag) && field.attribute('name'));
    const values = fields.map((field) => [field.attribute('name'), field.node.typedValue ?? field.attribute('value') ?? '']);
    this.trigger('submit', { value: Object.fromEntries(values) });
  }
}

module.exports = { Element };
