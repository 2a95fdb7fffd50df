// Checks the documents that the function `unawaited` adds after it has answered.
'use strict';

const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');
const { UNAWAITED_MS } = require('./project');

/**
 * @typedef {import('./arrivals').CheckedCall} CheckedCall
 * @typedef {{call: string, _openid?: string, contextOpenid?: string}} Visit The openids are from a module variable and from the SDK.
 */

const STORED_WITHIN_MS = 10_000;

class Visits {
  run = randomUUID();
  /** @type {Map<string, string>} The openid of each call. */
  callers = new Map();
  /** @type {Set<string>} */
  answered = new Set();

  /**
   * Gives a call the id that its visit is to have.
   * @param {CheckedCall} plain
   * @returns {CheckedCall}
   */
  track(plain) {
    const call = String(this.callers.size);
    this.callers.set(call, plain.user.openid);
    /** @param {Buffer} answer */
    const isCorrect = (answer) => plain.isCorrect(answer) && Boolean(this.answered.add(call));
    return { ...plain, event: { visit: { run: this.run, call } }, isCorrect };
  }

  /**
   * Each answered call must have one visit under its user. A call that failed may have one.
   * @param {{visitsOf: (run: string) => Promise<Visit[]>}} side
   * @returns {Promise<Record<string, {count: number, example: string}>>} The faults by kind.
   */
  async faults(side, waitMs = STORED_WITHIN_MS) {
    const deadline = performance.now() + waitMs;
    for (;;) {
      await sleep(UNAWAITED_MS);
      const visits = await side.visitsOf(this.run);
      const byCall = new Map(visits.map((visit) => [visit.call, visit]));
      const lost = [...this.answered].filter((call) => !byCall.has(call)).map((call) => ({ call }));
      if (lost.length && performance.now() < deadline) continue;
      const kinds = {
        'work lost': lost,
        'work repeated': visits.filter((visit) => byCall.get(visit.call) !== visit),
        'work stored under another user': visits.filter(({ call, _openid, contextOpenid }) => _openid !== this.callers.get(call) || contextOpenid !== _openid),
      };
      return Object.fromEntries(Object.entries(kinds).filter(([, all]) => all.length).map(([kind, all]) =>
        [kind, { count: all.length, example: `${this.callers.get(all[0].call)}: ${JSON.stringify(all[0])}` }]));
    }
  }
}

module.exports = { Visits };
