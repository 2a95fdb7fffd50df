'use strict';
// Draws the sales of a shop from a seed, each with one fault and the step at which it strikes.

const { createHash } = require('node:crypto');

/**
 * @typedef {object} Scene
 * @property {string} fault
 * @property {string} at The step at which it strikes.
 * @property {string} [collection] The one that is restored, or in which an operation is undone.
 * @property {string} [backupAt] The step at which a backup is taken. Without it, a restore takes an earlier one.
 *
 * @typedef {{nodes: number, callback: string, scenes: Scene[]}} Plan
 */

/** The steps of a sale, in order. Those with a dot are inside the function of that name, and the others are between functions. */
const STEPS = [
  'start', 'checkout.begin', 'checkout.stored', 'checkout.end',
  'ordered', 'paid.begin', 'paid.middle', 'paid.end', 'points.begin', 'points.end',
  'paid', 'refund.begin', 'refund.sent', 'refund.end',
  'refunded', 'cancel.begin', 'cancel.end',
];
const CALLBACKS = ['marksFirst', 'creditsFirst', 'nested'];
const COLLECTIONS = ['orders', 'wallets', 'points', 'refunds'];

const INSIDE = STEPS.filter((step) => step.includes('.'));
/** @type {(first: string) => string[]} */
const from = (first) => STEPS.slice(STEPS.indexOf(first));

/** Every plan has each of these once, so every whole plan fails without the fence, and without the hold after an undo. */
const DECK = [
  { fault: 'kill', steps: ['checkout.stored', 'checkout.end', 'paid.end', 'points.end', 'cancel.end'] },
  { fault: 'kill', steps: INSIDE },
  { fault: 'pause', steps: INSIDE },
  { fault: 'repeatNotice', steps: from('paid.begin') },
  // The trigger does not run for an order that is missing.
  { fault: 'undoRemoval', steps: from('paid.begin').filter((step) => !step.startsWith('points.')) },
  { fault: 'undoUpdate', steps: from('paid.begin') },
  { fault: 'undoCallback', steps: from('paid.end'), collections: COLLECTIONS.slice(0, 3) },
  { fault: 'undoRefund', steps: from('refund.end') },
  { fault: 'restoreCollection', steps: from('checkout.stored'), collections: COLLECTIONS },
  { fault: 'restoreEnvironment', steps: from('checkout.stored') },
];

/**
 * @param {number} seed
 * @returns {Plan}
 */
function planOf(seed) {
  let draws = 0;
  const below = (/** @type {number} */ limit) => createHash('sha256').update(`${seed}/${draws++}`).digest().readUInt32BE() % limit;
  const pick = (/** @type {string[]} */ choices) => choices[below(choices.length)];

  const nodes = seed % 4 === 3 ? 3 : 1;
  // Nobody can take over from a single node while it is paused.
  const deck = DECK.filter(({ fault }) => nodes > 1 || fault !== 'pause');
  const cards = Array.from({ length: deck.length }, () => deck.splice(below(deck.length), 1)[0]);
  // A recovery leaves one node, and a repository with two clusters, so it comes last.
  cards.push({ fault: 'recover', steps: from('checkout.stored') });
  const scenes = cards.map(({ fault, steps, collections }) => {
    const at = pick(steps);
    const backupAt = /^(restore|recover)/.test(fault) && below(4) > 0 ? pick(STEPS.slice(0, STEPS.indexOf(at) + 1)) : undefined;
    return { fault, at, collection: collections && pick(collections), backupAt };
  });
  return { nodes, callback: CALLBACKS[seed % CALLBACKS.length], scenes };
}

/** @param {Scene} scene */
const describe = ({ fault, at, collection, backupAt }) => `${fault}${collection ? ` (${collection})` : ''} at ${at}${backupAt ? `, with a backup at ${backupAt}` : ''}`;

module.exports = { INSIDE, describe, planOf };
