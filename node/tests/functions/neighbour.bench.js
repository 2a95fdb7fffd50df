'use strict';
// What each hostile function costs its neighbour on the same node, as a markdown table; fails if one more than doubles the
// neighbour's p99. Run by `deploy/benchmark functions --hostile`.

const { call, deploy, dev, newFunction, options, pause, sdk } = require('./harness');
const { deployHostile, names, neighbour } = require('./hostile');

const SLOWDOWN_MAX = 2;
const LOOK_MS = Number(process.argv[2]) * 1000;
/** Of these the median counts. */
const ROUNDS = 3;
/** For the compilers of client and worker, and the attacks of each node on its own sandbox. */
const WARMUP_MS = 20_000;
/** Until the workers that an attack has used up are replaced. */
const REST_MS = 500;
/** From one hostile call to the next at least. Thousands a second are load, whatever the function does: the last two rows show it. */
const PERIOD_MS = 50;

const [node] = dev.http;
const app = sdk.init(options({ serviceUrl: `${node}/admin` }));

/** The p99 in ms of calls of the neighbour by the official package, one after the other. */
async function look(ms) {
  const times = [];
  for (const until = performance.now() + ms; performance.now() < until;) {
    const began = performance.now();
    await app.callFunction({ name: neighbour, data: { n: 1 } });
    times.push(performance.now() - began);
  }
  return times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)];
}

async function round(name, periodMs) {
  const alone = await look(LOOK_MS);
  let over = false;
  const attack = (async () => {
    while (!over) await Promise.all([call(name, {}, { node }).catch(() => {}), periodMs && pause(periodMs)]);
  })();
  const beside = await look(LOOK_MS);
  over = true;
  await attack;
  await pause(REST_MS);
  return { alone, beside, ratio: beside / alone };
}

/** Prints the row of a function; gives its ratio. */
async function row(title, name, periodMs) {
  const rounds = [];
  while (rounds.length < ROUNDS) rounds.push(await round(name, periodMs));
  const each = rounds.map(({ ratio }) => ratio.toFixed(1)).join(', ');
  const { alone, beside, ratio } = rounds.sort((a, b) => a.ratio - b.ratio)[Math.floor(ROUNDS / 2)];
  console.log(`| ${title} | ${alone.toFixed(2)} | ${beside.toFixed(2)} | ${ratio.toFixed(1)} | ${each} |`);
  return ratio;
}

async function main() {
  const harmless = newFunction();
  deploy({ [harmless]: 'exports.main = async () => "well"' });
  deployHostile();
  await look(WARMUP_MS);
  console.log('| beside a function that | p99 alone, ms | p99 beside it, ms | ratio | of each round |\n|---|---|---|---|---|');
  for (const [title, name] of Object.entries(names)) {
    if (await row(title, name, PERIOD_MS) > SLOWDOWN_MAX) process.exitCode = 1;
  }
  await row('is harmless, called without a pause', harmless, 0);
  await row('throws a text, called without a pause', names['throws a text'], 0);
}

main();
