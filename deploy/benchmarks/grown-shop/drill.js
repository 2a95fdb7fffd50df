// The row `drill`: the latency of calls on three nodes, before and during a backup drill.
'use strict';

const { offer, progress } = require('./load');

const CALM_SECONDS = 15;
/** The nodes compact the drill's copy away after its end. */
const AFTER_SECONDS = 20;

/** @type {import('./main').Row} */
async function drill({ shop, wechat, rate, seconds, save }) {
  await shop.open(wechat);
  progress('taking a backup');
  await shop.backup('create');
  // Workers that are still cold would raise the median before the drill, and so lower the ratio.
  for (let round = 0; round < 2; round++) await shop.warmUp(rate);
  save('calm', await offer(shop, { work: 'Three nodes, before a drill', rate, seconds: Math.min(CALM_SECONDS, seconds) }));

  let has_ended = false;
  const drilled = shop.cli('backup', 'drill').then((result) => {
    has_ended = true;
    progress(`the drill has ended: ${result.trim()}`);
  });
  const load = offer(shop, { work: 'Three nodes, during a drill', rate, seconds, isDone: () => has_ended });
  const run = await Promise.race([load, drilled.then(() => load)]);
  save('drill', { ...run, has_ended, worst_p50_ms: Math.max(...[run, ...run.intervals].map(({ p50_ms }) => p50_ms ?? Infinity)) });
  if (has_ended) save('drilled', await offer(shop, { work: 'Three nodes, just after it', rate, seconds: Math.min(AFTER_SECONDS, seconds) }));
}

module.exports = { drill };
