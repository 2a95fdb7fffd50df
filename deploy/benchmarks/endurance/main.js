// Runs the suite `endurance`, in network and PID namespaces of its own.
'use strict';

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const { startStandIn } = require('../../../node/tests/wechat/stand-in');
const { Cluster } = require('../busy-day/sides');
const { parseOptions } = require('../load/compare');
const { buildOf } = require('../report/build');
const { imbalances } = require('./balance');
const { Customers } = require('./customers');
const { cyclesOf, runEvents } = require('./events');
const { meter } = require('./meter');
const { Network } = require('./network');
const { plot } = require('./plot');
const { DRIFT_SECONDS_MIN, report } = require('./report');
const { APP, OpenShop, waitFor } = require('./shop');

/** @typedef {{now: () => number, reach: (second: number) => Promise<void>}} Clock Seconds since the load began. */

const [SAMPLES_MAX, SAMPLE_SECONDS_MIN] = [720, 5];
/** Adding up the files takes CPU time, so the disks and live data are measured less often. */
const LIVE_SAMPLES = 40;
/** Covers an outage and the takeover of the run that it interrupted. */
const TIMER_GAP_MS_MAX = 120_000;
const INDEX_WAIT_MS = 1_200_000;

const options = parseOptions(['yunbase', 'dev', 'work', 'out', 'port', 'rate', 'orders', 'functions', 'kept', 'prepare']);
const seconds = Number(options.seconds);
/** @type {(name: string, content: string) => void} */
const save = (name, content) => fs.writeFileSync(`${options.out}/${name}`, content);
/** @param {string} step */
const progress = (step) => console.error(`after ${Math.round(process.uptime())} s: ${step}`);

/** @param {Record<string, string>} changes */
async function startShop(changes) {
  const cluster = new Cluster({ ...options, ...changes }, []);
  await cluster.start();
  await cluster.pids;
  return new OpenShop({ ...options, ...changes });
}

/**
 * Leaves a stopped cluster with the shop's data in its folder.
 * @param {import('./customers').WeChat} wechat
 */
async function prepare(wechat) {
  const { yunbase, dev, kept } = options;
  /** @type {(from: string, to: string) => void} */
  const copy = (from, to) => {
    fs.mkdirSync(path.dirname(to), { recursive: true });
    fs.rmSync(`${to}.partial`, { recursive: true, force: true });
    execFileSync('cp', ['--archive', from, `${to}.partial`]);
    fs.renameSync(`${to}.partial`, to);
  };
  if (fs.existsSync(kept)) {
    copy(kept, dev);
    // A node that knows of its long shutdown delays all expiry.
    for (const node of [1, 2, 3]) fs.rmSync(`${dev}/node${node}/data/retention-clock`, { force: true });
    return;
  }
  await (await startShop({ nodes: '3' })).fill(wechat);
  execFileSync(yunbase, ['dev', 'stop', '--dir', dev]);
  if (kept) copy(dev, kept);
}

/**
 * The timer's query for overdue orders causes this index. The lists use the built-in one on `_openid`.
 * @param {OpenShop} shop
 */
const hasIndex = async (shop) => !shop.hasAutomaticIndexes
  || (await shop.automaticIndexes()).some(({ name, state }) => name === 'auto_status_1_createdAt_1' && state === 'ready');

/**
 * Each interval begins on time, whether or not the calls of earlier ones have ended.
 * @param {Customers} customers
 * @param {Clock} clock
 * @returns {Promise<any[]>}
 */
async function runLoad(customers, clock) {
  const step = Math.max(SAMPLE_SECONDS_MIN, Math.ceil(seconds / SAMPLES_MAX));
  const [count, measure] = [Math.ceil(seconds / step), meter(customers.shop)];
  await measure(false);
  return Promise.all(Array.from({ length: count }, async (_, n) => {
    const second = Math.min(seconds, (n + 1) * step);
    await clock.reach(n * step);
    const [{ calls, errors, wrong, p50_us, p99_us, failures }, usage] = await Promise.all([
      customers.visit(second - n * step), clock.reach(second).then(() => measure(n % Math.ceil(count / LIVE_SAMPLES) === 0)),
    ]);
    const sample = { second, calls, errors, wrong, p50_us, p99_us, failures, ...usage };
    fs.appendFileSync(`${options.out}/samples.jsonl`, `${JSON.stringify(sample)}\n`);
    return sample;
  }));
}

/**
 * Each check returns its problems or throws one.
 * @param {Customers} customers
 * @param {number} beganMs
 * @param {import('./events').Event[]} events
 * @returns {Record<string, () => Promise<string[] | void>>}
 */
const finalChecks = ({ shop, ledger, devices }, beganMs, events) => ({
  async settlement() {
    await waitFor('a healthy cluster', () => shop.cli('status', '--check'));
    await waitFor('every order to be paid or canceled', async () => (await shop.rows('db', 'find', 'orders', '{"status":"open"}')).length === 0);
    await waitFor('the delivery of all notices', async () => (await shop.rows('auth', 'wechat', 'notices')).length === 0);
    if (Object.keys(ledger.payments).length === 0) throw new Error('no order was paid');
  },
  'balance in the cluster': async () => imbalances(ledger, await shop.books()),
  'automatic index': async () => (await hasIndex(shop) ? [] : ['it was removed']),
  async watches() {
    const errors = devices.flatMap(({ watchError }) => watchError ?? []);
    if (errors.length) return errors;
    /** @param {{_id: string, stock: number}[]} items */
    const shown = (items) => items.map(({ _id, stock }) => `${_id} ${stock}`).sort().join();
    const stock = shown(await shop.find('items'));
    await waitFor('every watch to show the final stock', async () => devices.every(({ items }) => shown(items) === stock));
  },
  async timer() {
    const times = [beganMs, Date.now(), ...(await shop.find('ticks')).map(({ ms }) => ms).filter((ms) => ms > beganMs)].sort((a, b) => a - b);
    return times.slice(1).map((ms, at) => ms - times[at]).filter((gap) => gap > TIMER_GAP_MS_MAX).map((gap) => `it did not run for ${gap} ms`);
  },
  // Drift counts records that fail to expire as live data.
  async expiry() {
    await waitFor('the purge of deleted files', async () => (await shop.rows('storage', 'usage'))[0].deleted_files === 0);
    await waitFor('the TTL index to empty its collection', async () => (await shop.find('payments')).length === 0);
  },
  async pruning() {
    const backups = (await shop.backup('list')).trim().split('\n').map((line) => JSON.parse(line));
    // A drill locks the repository, and drills can fill a short run.
    return seconds >= DRIFT_SECONDS_MIN && backups.some(({ from }) => Date.parse(from) < beganMs) ? ['the first backup still exists'] : [];
  },
  async 'balance in a restore'() {
    await shop.archived();
    await shop.cli('backup', 'schedule', 'remove');
    save('backups.jsonl', await shop.backup('list'));
    const restored = await startShop({ nodes: '1', dev: `${options.work}/restored`, port: String(Number(options.port) + 100) });
    await restored.backup('restore', '--env', shop.dev.env, '--yes');
    return imbalances(ledger, await restored.books());
  },
  async 'complete drill'() {
    if (events.some(({ kind, error }) => kind === 'drill' && !error)) return;
    // The timer's queries would slow the drill down.
    await shop.cli('fn', 'delete', 'cancel', '--yes');
    await shop.backup('drill');
  },
});

async function main() {
  const network = new Network();
  fs.mkdirSync(options.out, { recursive: true });
  for (const name of ['samples.jsonl', 'backups.jsonl', 'plot.svg', 'run.json', 'report.md']) fs.rmSync(`${options.out}/${name}`, { force: true });
  const wechat = await startStandIn({ apps: { [APP.appid]: APP.secret } });
  await prepare(wechat);
  if (options.prepare) return true;
  const shop = await startShop({ nodes: '3' });
  process.on('exit', () => shop.nodes().forEach(({ dir }, at) => fs.copyFileSync(`${dir}/node.log`, `${options.out}/node${at + 1}.log`)));
  progress('deploying the functions');
  await shop.open(wechat);
  progress('waiting for the automatic index');
  await waitFor('the automatic index', () => hasIndex(shop), INDEX_WAIT_MS);
  progress('taking the first backup');
  const every = `${Math.max(60, Math.round(seconds / cyclesOf(seconds)))}s`;
  await shop.backup('schedule', 'set', '--every', every, '--keep', every);
  await shop.archived();
  const customers = new Customers(shop, wechat);
  await customers.enter();

  progress(`running for ${seconds} s; the results go to ${options.out}`);
  const [began, beganMs] = [performance.now(), Date.now()];
  /** @type {Clock} */
  const clock = { now: () => (performance.now() - began) / 1000, reach: (second) => sleep(Math.max(0, 1000 * (second - clock.now()))) };
  const [samples, { events, spared }] = await Promise.all([runLoad(customers, clock), runEvents(shop, network, clock, seconds)]);
  save('plot.svg', plot({ samples, events, seconds }));

  /** @type {Record<string, string[]>} */
  const checks = {};
  for (const [name, check] of Object.entries(finalChecks(customers, beganMs, events))) {
    progress(`checking the ${name}`);
    checks[name] = await check().catch((error) => [error.message]) ?? [];
  }
  const caption = `Measured with ${buildOf(options.yunbase).version} from ${new Date(beganMs).toISOString()}, for ${seconds} s `
    + `at ${options.rate} calls a second, on ${options.orders} orders. ${Object.keys(customers.ledger.payments).length} new orders were paid.`;
  const run = { caption, seconds, events, spared, kinds: customers.kinds, checks };
  save('run.json', JSON.stringify({ ...run, ledger: customers.ledger }));
  const { text, passed } = report({ ...run, samples });
  save('report.md', `${text}\n\n![Resources and latency over time](plot.svg)\n`);
  console.log(text);
  return passed;
}

main().then((passed) => process.exit(passed ? 0 : 1), (error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
