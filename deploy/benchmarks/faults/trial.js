// Runs one row: load through all entries, the fault, what the owner sees, the repair, and the count of stored orders.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { retry } = require('../../../node/tests/lib/wait');
const { Customers } = require('./customers');
const { ORDER_KINDS, figuresOf } = require('./figures');
const { PROXY_URLS, startProxies } = require('./proxies');

/**
 * @typedef {import('./host').Host} Host
 * @typedef {{status: unknown, text: string}} Answer The exit code and the message of a command.
 * @typedef {{at_s: number, status: number}[]} Readiness Each change of `/readyz`. The status is 0 if there was no response.
 *
 * @typedef {object} Result Its `at_s` count from the fault.
 * @property {string} fault_at
 * @property {number} repaired_at_s
 * @property {Record<string, ReturnType<typeof figuresOf>>} entries
 * @property {{id: number, readyz: Readiness, check?: Answer, can_stop?: Answer}[]} nodes The faulty one is first.
 * @property {{at_s: number, kind: string, node: number | null, summary: string}[]} alerts
 *
 * @typedef {{seconds: number, rate: number, loadClient: Function, proxies: string, out: string}} Options
 */

/** The load before the fault, and after the recovery. */
const MARGIN_MS = 1500;
const PROBE_INTERVAL_MS = 500;
const PROBE_TIMEOUT_MS = 3000;
/** A fault lasts up to this long if its alert has not arrived. */
const ALERT_WAIT_MS = 40_000;
/** The owner's commands start this long before the repair, which waits for them. */
const INSPECTION_MS = 4000;
/** At the usual rates, few faults would meet an order between its writes. These orders are halfway through their wait when it begins. */
const EXPOSED_ORDER_MS = 1000;
const EXPOSED_ORDERS = 3;

/**
 * @param {Host} host
 * @param {number} faultAt
 * @param {AbortSignal} end
 */
async function probeReadiness({ url }, faultAt, end) {
  /** @type {Readiness} */
  const changes = [];
  for (; !end.aborted; await sleep(PROBE_INTERVAL_MS)) {
    const at_s = (Date.now() - faultAt) / 1000;
    const status = await fetch(`${url}/readyz`, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }).then((response) => response.text().then(() => response.status)).catch(() => 0);
    if (!end.aborted && status !== changes.at(-1)?.status) changes.push({ at_s, status });
  }
  return changes;
}

/** @type {(host: Host, ...words: string[]) => Promise<Answer>} */
async function ask(host, ...words) {
  const { status, stdout, stderr } = await host.attempt(...words, '--timeout', '15', '-o', 'table');
  return { status, text: (stdout.split('\n\n')[0] || stderr).trim() };
}

/**
 * Injects the fault, observes the cluster as its owner would, and repairs it.
 * @param {import('./shop').Shop} shop
 * @param {import('./faults').Row} row
 * @param {Customers[]} entries
 * @param {number} seconds
 */
async function holdFault(shop, row, entries, seconds) {
  const { group, hosts: [leader, follower, third] } = await shop.roles();
  const hosts = row.role === 'follower' ? [follower, leader, third] : [leader, follower, third];
  const regainRole = async () => row.role === 'leader' && retry(() => third.cli('cluster', 'transfer', String(group), String(leader.id)), { intervalMs: PROBE_INTERVAL_MS });
  const [earlierAlerts, end] = [shop.alerts.length, new AbortController()];
  const fired = () => shop.alerts.slice(earlierAlerts).filter(({ status }) => status === 'firing');
  for (const entry of entries) {
    for (const kind of ORDER_KINDS) for (let count = 0; count < EXPOSED_ORDERS; count++) entry.send(kind, Date.now(), EXPOSED_ORDER_MS);
  }
  await sleep(EXPOSED_ORDER_MS / 2);
  const repairs = [];
  for (const host of row.role === 'all' ? hosts : [hosts[0]]) {
    repairs.push(await row.inject({ host, others: hosts.filter((other) => other !== host), network: shop.network, entries, regainRole }));
  }
  const faultAt = Date.now();
  const probes = hosts.map((host) => probeReadiness(host, faultAt, end.signal));

  await sleep(Math.max(0, 1000 * seconds - INSPECTION_MS));
  const needsAlert = row.role !== 'all' && !row.mayGoUnreported;
  while (needsAlert && !fired().some(({ node }) => node) && Date.now() < faultAt + ALERT_WAIT_MS) await sleep(PROBE_INTERVAL_MS);
  const answers = await Promise.all(hosts.map((host, at) => (at === 0 && (row.isDown || row.fault === 'restart') ? [] : Promise.all([
    ask(host, 'status', '--check'),
    row.hangsDisk ? ask(host, 'cluster', 'can-stop', String(third.id)) : undefined,
  ]))));
  await sleep(Math.max(0, faultAt + 1000 * seconds - Date.now()));
  end.abort();

  const alerts = fired().map(({ receivedAt, kind, node, summary }) => ({ at_s: (receivedAt - faultAt) / 1000, kind, node, summary }));
  const repaired_at_s = (Date.now() - faultAt) / 1000;
  const effects = [];
  for (const repair of repairs) effects.push(await repair());
  assert.ok(effects.some((effect) => effect !== false), 'the fault affected nothing');
  const nodes = (await Promise.all(probes)).map((readyz, at) => ({ id: hosts[at].id, readyz, check: answers[at][0], can_stop: answers[at][1] }));
  return { fault_at: new Date(faultAt).toISOString(), repaired_at_s, nodes, alerts };
}

/** @type {(host: Host, collection: string, batch: string) => Promise<import('./figures').Order[]>} */
async function storedOrders(host, collection, batch) {
  const orders = await host.rows('db', 'export', collection, '--filter', JSON.stringify({ batch }));
  return orders.map((order) => {
    const createdAt = Number(new Date(order.createdAt.$date));
    assert.ok(createdAt, `an order has no date: ${JSON.stringify(order)}`);
    return { ...order, createdAt };
  });
}

/**
 * Writes the calls and the logs of phones and proxies into `out`, also if it fails.
 * @param {import('./shop').Shop} shop
 * @param {import('./faults').Row} row
 * @param {Options} options
 * @returns {Promise<Result>}
 */
async function runRow(shop, row, { seconds, rate, loadClient, proxies: shipped, out }) {
  // Proxies and phones are new in each row, because they remember failures.
  const proxies = startProxies(shipped, shop.folder);
  const addresses = { urls: shop.hosts.map(({ url }) => url), nginx: [PROXY_URLS.nginx], Caddy: [PROXY_URLS.Caddy] };
  const entries = new Map(Object.entries(addresses).map(([name, urls]) => [name, new Customers(`${row.id}-${name}`, urls, loadClient)]));
  const [customers, end] = [[...entries.values()], new AbortController()];
  try {
    await Promise.all([proxies.nginx.ready(PROXY_URLS.nginx), proxies.Caddy.ready(PROXY_URLS.Caddy)]);
    await Promise.all([shop.healthy(), shop.quiet(), ...customers.map((entry) => entry.enter(ORDER_KINDS))]);
    const visits = customers.map((entry) => entry.visit(rate, end.signal));
    await sleep(MARGIN_MS);
    const observed = await holdFault(shop, row, customers, seconds);
    await shop.healthy();
    await sleep(MARGIN_MS);
    end.abort();
    await Promise.all(visits);
    const figures = await Promise.all([...entries].map(async ([name, entry]) => {
      const [plain, keyed] = await Promise.all(['plain', 'keyed'].map((collection) => storedOrders(shop.hosts[0], collection, entry.batch)));
      return [name, figuresOf(entry, plain, keyed, Date.parse(observed.fault_at))];
    }));
    return { ...observed, entries: Object.fromEntries(figures) };
  } finally {
    end.abort();
    for (const [name, entry] of entries) {
      entry.leave();
      const calls = entry.calls.map(({ dueAt, endedAt, openid, kind, error }) => `${new Date(dueAt).toISOString()} ${openid} ${kind} ${endedAt - dueAt} ms ${error ? `FAILED ${JSON.stringify(error)}` : 'succeeded'}`);
      const watches = entry.watches.flatMap(({ endedAt, error }) => (endedAt ? `${new Date(endedAt).toISOString()} lasting watch FAILED ${JSON.stringify(error)}` : []));
      fs.writeFileSync(`${out}/phones-${name}.log`, `${[...calls, ...watches, ...entry.log].sort().join('\n')}\n`);
    }
    for (const [name, proxy] of Object.entries(proxies)) {
      await proxy.kill();
      fs.writeFileSync(`${out}/${name}.log`, proxy.log);
    }
  }
}

module.exports = { runRow };
