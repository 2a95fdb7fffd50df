// The faults, and the rows of the table. Each is injected from outside the binary, and only into the suite's own hosts.
'use strict';

const assert = require('node:assert/strict');
const os = require('node:os');
const { setTimeout: sleep } = require('node:timers/promises');
const { start } = require('../../../node/tests/lib/processes');

/**
 * @typedef {import('./host').Host} Host
 *
 * @typedef {object} Target
 * @property {Host} host
 * @property {Host[]} others The last one is a follower.
 * @property {import('./network').Network} network
 * @property {import('./customers').Customers[]} entries
 * @property {() => Promise<unknown>} regainRole
 *
 * @typedef {object} Fault
 * @property {string} title
 * @property {(target: Target) => Promise<() => unknown>} inject Returns the repair.
 * @property {string[]} [roles] By default, a leader and a follower.
 * @property {number} [seconds] How long it lasts by default.
 * @property {boolean} [mayGoUnreported] Neither `status --check` nor an alert has to name it.
 * @property {boolean} [isDown] The node answers nothing.
 * @property {boolean} [hangsDisk]
 *
 * @typedef {Fault & {id: string, fault: string, role: string}} Row
 */

const ALSO_SHARED = ['leader', 'follower', 'all'];
const HOUR_S = 3600;
/** Longer than the 10 s after which 0.4.0 cut a call off. */
const SLOW_ORDER_MS = 12_000;
const SPINNERS_PER_CORE = 4;

/** @type {(host: Host, others: Host[]) => string[]} */
const between = (host, others) => others.flatMap(({ address }) => [`ip saddr ${host.address} ip daddr ${address}`, `ip saddr ${address} ip daddr ${host.address}`]);

/** @type {(seconds: number, ...settings: Parameters<Host['disturb']>[0][]) => Fault['inject']} */
const shimmed = (seconds, ...settings) => async ({ host }) => {
  const repairs = settings.map((setting) => host.disturb(setting, seconds));
  return () => repairs.map((repair) => repair()).includes(true);
};

/** @type {(changes: NodeJS.ProcessEnv) => Fault['inject']} */
const restartedWith = (changes) => async ({ host, regainRole }) => {
  await host.restart(changes);
  await regainRole();
  return () => host.restart();
};

/** @type {Record<string, Fault>} A repair returns `false` if its fault affected nothing. */
const FAULTS = {
  restart: {
    title: 'Planned restart',
    seconds: 15,
    mayGoUnreported: true,
    async inject({ host, entries }) {
      for (const entry of entries) for (let count = 0; count < 3; count++) entry.send('order', Date.now(), SLOW_ORDER_MS);
      await sleep(1000);
      const restarted = host.restart();
      // The repair reports the error.
      restarted.catch(() => {});
      return () => restarted;
    },
  },
  kill: {
    title: '`kill -9`',
    isDown: true,
    async inject({ host }) {
      await host.servers[0].kill();
      return () => host.start();
    },
  },
  power: {
    title: 'Power loss',
    isDown: true,
    async inject({ host, network }) {
      const reconnect = await network.drop(`ip saddr ${host.address}`, `ip daddr ${host.address}`);
      await host.servers[0].kill();
      return () => reconnect().then(() => host.start());
    },
  },
  pause: {
    title: 'SIGSTOP',
    isDown: true,
    async inject({ host: { servers: [{ child }] } }) {
      assert.ok(child.kill('SIGSTOP'), 'the node is not running');
      return () => child.kill('SIGCONT');
    },
  },
  peers: { title: 'Cut off from its peers', inject: ({ host, others, network }) => network.drop(...between(host, others)) },
  link: { title: 'Link to a follower cut', inject: ({ host, others, network }) => network.drop(...between(host, others.slice(-1))) },
  port: { title: 'Port 7601 closed inbound', inject: ({ host, network }) => network.drop(`ip daddr ${host.address} tcp dport 7601`) },
  loss: {
    title: '20% of sent packets lost',
    mayGoUnreported: true,
    inject: ({ host, network }) => network.drop(`ip saddr ${host.address} numgen random mod 100 < 20`),
  },
  frozen: { title: 'Writes and syncs hang', hangsDisk: true, inject: shimmed(HOUR_S, 'writeDelay', 'syncDelay') },
  syncs: { title: 'Syncs hang', roles: ALSO_SHARED, hangsDisk: true, inject: shimmed(HOUR_S, 'syncDelay') },
  full: { title: '60 MiB free', inject: ({ host }) => host.leaveFree(60 * 2 ** 20) },
  nodejs: { title: 'No Node.js', inject: restartedWith({ YUNBASE_FUNCTIONS_RUNTIME: undefined, PATH: '/nonexistent' }) },
  runtime: { title: 'No runtime', roles: ALSO_SHARED, inject: restartedWith({ YUNBASE_FUNCTIONS_RUNTIME: undefined }) },
  behind: { title: 'Clock 5 min behind', inject: shimmed(-300, 'clockOffset') },
  ahead: { title: 'Clock 8 h ahead', roles: ALSO_SHARED, inject: shimmed(8 * HOUR_S, 'clockOffset') },
  saturated: {
    title: 'Cores saturated',
    roles: ['all'],
    seconds: 300,
    async inject({ others }) {
      const length = Math.ceil(SPINNERS_PER_CORE * os.availableParallelism() / (others.length + 1));
      const spinners = Array.from({ length }, () => start('sh', ['-c', 'while :; do :; done']));
      return () => Promise.all(spinners.map((spinner) => spinner.kill()));
    },
  },
};

/** @type {Row[]} Shared faults come last. */
const ROWS = Object.entries(FAULTS)
  .flatMap(([fault, details]) => (details.roles ?? ['leader', 'follower']).map((role) => ({ ...details, id: `${fault}-${role}`, fault, role })))
  .sort((one, other) => Number(one.role === 'all') - Number(other.role === 'all'));

/**
 * The row `saturated` slows everything else on the machine, so it runs only by its name.
 * @param {string} [only] Faults, roles and rows, separated by commas.
 */
function selectRows(only) {
  const names = (only || ALSO_SHARED.join()).split(',');
  const namesOf = (/** @type {Row} */ { id, fault, role }) => (fault === 'saturated' ? [id, fault] : [id, fault, role]);
  const unknown = names.filter((name) => !ROWS.flatMap(namesOf).includes(name));
  if (unknown.length) throw new Error(`unknown row ${unknown}; name a fault (${Object.keys(FAULTS).join(', ')}), a role (${ALSO_SHARED.join(', ')}) or FAULT-ROLE`);
  return ROWS.filter((row) => namesOf(row).some((name) => names.includes(name)));
}

module.exports = { ROWS, selectRows };
