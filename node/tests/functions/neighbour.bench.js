'use strict';
// What each hostile function costs its neighbour on the same node, as a markdown table. Run by `deploy/bench-functions`.

const { call, dev, options, pause, sdk } = require('./harness');
const { deployHostile, names, neighbour } = require('./hostile');

const LOOK_MS = Number(process.argv[2]) * 1000;
/** Until the workers that an attack has used up are replaced. */
const REST_MS = 500;

const [node] = dev.http;
const app = sdk.init(options({ serviceUrl: `${node}/admin` }));

/** The p99 in ms of calls of the neighbour by the official package, one after the other. */
async function look() {
  const times = [];
  for (const until = performance.now() + LOOK_MS; performance.now() < until;) {
    const began = performance.now();
    await app.callFunction({ name: neighbour, data: { n: 1 } });
    times.push(performance.now() - began);
  }
  return times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)];
}

async function main() {
  deployHostile();
  // For the compilers of client and worker, and the attacks of each node on its own sandbox.
  for (let round = 0; round < 3; round++) await look();
  console.log('| beside a function that | p99 alone, ms | p99 beside it, ms | ratio |\n|---|---|---|---|');
  for (const [title, name] of Object.entries(names)) {
    const alone = await look();
    let over = false;
    const attack = (async () => {
      while (!over) await call(name, {}, { node }).catch(() => {});
    })();
    const beside = await look();
    over = true;
    await attack;
    console.log(`| ${title} | ${alone.toFixed(2)} | ${beside.toFixed(2)} | ${(beside / alone).toFixed(1)} |`);
    await pause(REST_MS);
  }
}

main();
