'use strict';
// Which values of one piece of state may decide a request, given when and where it was sent.

/** How long a node trusts its own copy of a function. */
const FUNCTION_LAG_MS = 2000;

/**
 * @typedef {object} Change
 * @property {unknown} value
 * @property {number} acknowledgedAt Infinity until then. All times are those of `performance.now()`.
 * @property {Set<object>} knownTo The server processes that have confirmed it, or were seen to act on it.
 */

class History {
  /** @type {Change[]} */
  #changes = [];

  /** @param {number} lagMs How long after its acknowledgment a change is in force on all nodes. */
  constructor(lagMs) {
    this.lagMs = lagMs;
  }

  get latest() {
    return this.#changes[this.#changes.length - 1];
  }

  /** Records a change that is about to be sent. From now on, it may decide requests. @param {unknown} value */
  begin(value) {
    this.#changes.push({ value, acknowledgedAt: Infinity, knownTo: new Set() });
  }

  /** @param {object} [server] The process that has confirmed the change. */
  acknowledge(server) {
    this.latest.acknowledgedAt = performance.now();
    if (server) this.latest.knownTo.add(server);
  }

  /**
   * Call it before sending a request to `server`, and its result after the answer, for the values that may have decided it.
   * @param {object} server
   */
  permitted(server) {
    const now = performance.now();
    const oldest = this.#changes.findLastIndex(({ acknowledgedAt, knownTo }) => acknowledgedAt + this.lagMs <= now || knownTo.has(server));
    return () => this.#changes.slice(Math.max(oldest, 0)).map(({ value }) => value);
  }
}

exports.FUNCTION_LAG_MS = FUNCTION_LAG_MS;
exports.History = History;
