'use strict';
// A shop whose functions are not safe to repeat keeps its books through kills, pauses, repeated notices, undos, restores and a recovery,
// which strike between the steps of those functions. Each payment is credited once and its order is not cancelled, unless its notice is
// held or its order was placed after the last backup. Nothing is stored, credited or refunded twice.
//
// YUNBASE_SEEDS=FIRST-LAST chooses the plans, and YUNBASE_FAULTS=kill,undoRefund keeps only those of their scenes.

const { describe, test } = require('node:test');
const plans = require('./books/plan');
const { Store } = require('./books/store');

const SEEDS = process.env.YUNBASE_SEEDS ?? (process.env.YUNBASE_TEST_FULL ? '1-6' : undefined);
const [FIRST, LAST = FIRST] = (SEEDS ?? '1-3').split('-').map(Number);
/** A whole plan takes over a minute, so the gate divides the faults among its seeds. */
const GATE_FAULTS = { 1: 'undoCallback,repeatNotice,recover', 2: 'kill,undoRemoval,undoRefund', 3: 'pause,restoreCollection' };
/** A shop mostly waits, for timers and for the leases of killed nodes. */
const SHOPS_AT_ONCE = 3;
const STORY_LINES = 25;

describe('the books', { concurrency: SHOPS_AT_ONCE }, () => {
  const freePorts = Array.from({ length: SHOPS_AT_ONCE }, (_, at) => 27400 + 50 * at);
  for (let seed = FIRST; seed <= LAST; seed++) {
    const plan = plans.planOf(seed);
    const faults = process.env.YUNBASE_FAULTS ?? (SEEDS ? undefined : GATE_FAULTS[seed]);
    test(`seed ${seed}: ${plan.nodes > 1 ? 'three nodes' : 'one node'}, and the callback ${plan.callback}`, async (t) => {
      const store = new Store(freePorts.pop(), plan);
      t.after(async () => {
        await store.close();
        freePorts.push(store.site.port);
      });
      try {
        await store.start();
        for (const scene of plan.scenes.filter(({ fault }) => faults?.split(',').includes(fault) ?? true)) {
          const began = Date.now();
          store.log(`scene: ${plans.describe(scene)}`);
          await store.sell(scene);
          t.diagnostic(`${plans.describe(scene)}: ${Date.now() - began} ms`);
        }
        await store.closeBooks();
      } catch (error) {
        const scene = store.story.findLastIndex((line) => line.includes(' scene: '));
        for (const line of store.story.slice(Math.max(0, Math.min(scene, store.story.length - STORY_LINES)))) t.diagnostic(line);
        t.diagnostic(`repeat it with YUNBASE_SEEDS=${seed}${faults ? ` YUNBASE_FAULTS=${faults}` : ''}`);
        throw error;
      }
    });
  }
});
