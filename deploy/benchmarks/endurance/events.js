// Deploys, drills, kills and partitions, at the same times in the quarters that are compared.
'use strict';

const { execFile } = require('node:child_process');
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const { waitFor } = require('./shop');

/** @typedef {{kind: string, from: number, until: number, node?: number, error?: string}} Event Outages have a node, counted from 1. */

const CYCLE_SECONDS_MAX = 600;
/** A drill takes minutes, and no backup is pruned meanwhile. */
const DRILL_EVERY_SECONDS_MIN = 1800;
/**
 * A drill yields to calls, so that of a large shop would fill the run. This keeps it within a quarter of an hour, and leaves time for a
 * prune after its lock has expired.
 */
const DRILL_SECONDS_MAX = 840;
/** Longer than a request waits for a quorum, and than the lease of a running call. */
const OUTAGE_SECONDS_MAX = 20;

/** @param {number} seconds A very short run has no time for a cycle in each quarter. */
const cyclesOf = (seconds) => (seconds < CYCLE_SECONDS_MAX ? 2 : 4 * Math.ceil(seconds / 4 / CYCLE_SECONDS_MAX));

/**
 * @param {import('./shop').OpenShop} shop
 * @param {import('./network').Network} network
 * @param {import('./main').Clock} clock
 * @param {number} seconds
 */
async function runEvents(shop, network, clock, seconds) {
  const cycles = cyclesOf(seconds);
  const cycleSeconds = seconds / cycles;
  const outage = () => sleep(1000 * Math.min(OUTAGE_SECONDS_MAX, cycleSeconds / 12));
  const recovery = () => waitFor('a healthy cluster', () => shop.cli('status', '--check'));
  /** @type {Event[]} */
  const events = [];
  let spared = -1;

  /** @type {(name: string, work: () => Promise<unknown>, node?: number) => Promise<void>} */
  const record = async (name, work, node) => {
    const from = clock.now();
    const failure = await work().then(() => undefined, (thrown) => thrown);
    const isStopped = failure?.code === 'ABORT_ERR';
    const kind = isStopped ? `stopped ${name}` : name;
    const error = failure && !isStopped ? `${failure.message} ${failure.stdout ?? ''}`.replace(/\s+/g, ' ') : undefined;
    events.push({ kind, from, until: clock.now(), node, error });
    console.error(`${Math.round(from)} to ${Math.round(clock.now())} s: ${kind}${node ? ` of node ${node}` : ''}${error ? ` failed: ${error}` : ''}`);
  };

  /** @param {number} cycle */
  function deploy(cycle) {
    const folder = `${shop.options.work}/functions`;
    for (const name of ['f1', 'order', 'paid', 'cancel']) fs.appendFileSync(`${folder}/${name}/index.js`, `// Version ${cycle}\n`);
    return shop.cli('deploy', folder);
  }

  /** @param {number} victim */
  async function kill(victim) {
    process.kill(shop.nodes()[victim].pid, 'SIGKILL');
    await outage();
    await promisify(execFile)(shop.options.yunbase, ['dev', 'restart-node', String(victim + 1), '--dir', shop.folder]);
    await recovery();
  }

  /** @param {number} leader */
  async function partition(leader) {
    await network.partition(shop.nodes(), leader, outage().then(() => waitFor('another leader', async () => await shop.leader((leader + 1) % 3) !== leader)));
    await recovery();
  }

  async function disturb() {
    for (let cycle = 0; cycle < cycles; cycle++) {
      await clock.reach((cycle + 0.1) * cycleSeconds);
      await record('deploy', () => deploy(cycle));
      await clock.reach((cycle + 0.4) * cycleSeconds);
      let leader = await shop.leader();
      // The leader does the most work, so it is the one that is left to age.
      if (spared < 0 && cycle >= cycles / 4) spared = leader;
      const victim = leader === spared ? (leader + 1 + cycle % 2) % 3 : leader;
      await record('kill', () => kill(victim), victim + 1);
      await clock.reach((cycle + 0.7) * cycleSeconds);
      leader = await shop.leader();
      await record('partition', () => partition(leader), leader + 1);
    }
  }

  async function drill() {
    for (let second = 0; second < seconds && clock.now() < seconds; second += Math.max(DRILL_EVERY_SECONDS_MIN, seconds / 4)) {
      await clock.reach(second + 0.05 * cycleSeconds);
      await record('drill', () => shop.backupUntil(AbortSignal.timeout(1000 * DRILL_SECONDS_MAX), ['drill']));
    }
  }

  await Promise.all([disturb(), drill()]);
  return { events, spared };
}

module.exports = { cyclesOf, runEvents };
