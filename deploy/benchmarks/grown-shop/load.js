// An open-loop load that prints its progress, can end on a condition, and measures who used the cores.
'use strict';

const os = require('node:os');
const { setImmediate: readSockets, setTimeout: sleep } = require('node:timers/promises');
const { slowestOf } = require('../busy-day/arrivals');
const { Phones } = require('../busy-day/phones');
const { cpuUs } = require('../load/cpu');
const { WRONG_ANSWER, browse } = require('./app');

/**
 * @typedef {object} Load
 * @property {string} work Its name in the report.
 * @property {number} rate Visits per second.
 * @property {number} seconds Rounded up.
 * @property {import('./app').Visit} [visit]
 * @property {boolean} [retries]
 * @property {boolean} [remembers]
 * @property {number} [spreadMs] The visits of each second are due in this first part of it.
 * @property {boolean} [abandons] Waits at the end only as long as an answer can be timely.
 * @property {(calmSeconds: number) => boolean} [isDone] Asked each second, with the time since the last failed or late visit.
 */

const TIMELY_MS = 3000;
const PROGRESS_SECONDS = 5;
const EXAMPLE_LENGTH = 600;
/** A generator that is late must still read answers, or each overdue visit opens a connection and delays it further. */
const VISITS_BETWEEN_READS = 32;
/** Loads that measure a rate send in steps of this length, because each wakeup costs as much as a request. */
const TICK_MS = 5;

/** @param {string} text */
const progress = (text) => console.error(`${String(Math.round(process.uptime())).padStart(5)} s  ${text}`);

/** @param {number[]} values */
function percentiles(values) {
  const sorted = Float64Array.from(values).sort();
  return [0.5, 0.99].map((share) => (sorted.length ? sorted[Math.floor(sorted.length * share)] : null));
}

/**
 * Returns a function that gives the shares of all cores since this call.
 * @param {number[]} pids
 */
function meterCpu(pids) {
  const read = () => {
    const [{ user, system }, cores] = [process.cpuUsage(), os.cpus()];
    return [1000 * performance.now() * cores.length, cpuUs(pids), user + system, 1000 * cores.reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0)];
  };
  const before = read();
  return () => {
    const [all, nodes, generator, busy] = read().map((us, at) => us - before[at]);
    return { nodes: nodes / all, generator: generator / all, other: Math.max(0, busy - nodes - generator) / all };
  };
}

/** The outcomes of a load, by the second in which they ended. */
class Tally {
  began = performance.now();
  /** @type {{latencies: number[], timely: number, errors: number}[]} */
  seconds = [];
  /** @type {Record<string, {count: number, example?: string}>} */
  failures = {};
  /** @type {import('../busy-day/arrivals').Answered[]} */
  answered = [];
  retries = 0;
  lastFailureS = 0;
  lastLateS = 0;

  /**
   * @param {number} dueMs
   * @param {import('./app').Outcome} outcome
   */
  add(dueMs, { code, message, name = '', retries, slowestMs }) {
    const now = performance.now();
    const endedS = (now - this.began) / 1000;
    const second = (this.seconds[Math.floor(endedS)] ??= { latencies: [], timely: 0, errors: 0 });
    this.retries += retries;
    if (code) {
      second.errors++;
      this.lastFailureS = endedS;
      (this.failures[code] ??= { count: 0, example: message?.slice(0, EXAMPLE_LENGTH) }).count++;
      return;
    }
    second.latencies.push(now - dueMs);
    this.answered.push({ name, due_ms: Math.round(dueMs - this.began), ms: now - dueMs });
    if (slowestMs <= TIMELY_MS) second.timely++;
    else this.lastLateS = endedS;
  }

  /**
   * @param {number} from
   * @param {number} until
   */
  between(from, until) {
    const seconds = this.seconds.slice(from, until);
    const latencies = seconds.flatMap((second) => second.latencies);
    const [p50_ms, p99_ms] = percentiles(latencies);
    /** @param {'timely' | 'errors'} field */
    const sum = (field) => seconds.reduce((total, second) => total + second[field], 0);
    return { served_per_s: latencies.length / (until - from), timely_per_s: sum('timely') / (until - from), errors: sum('errors'), p50_ms, p99_ms };
  }
}

/** @param {ReturnType<Tally['between']>} part */
const describe = ({ timely_per_s, errors, p50_ms, p99_ms }) =>
  `${Math.round(timely_per_s)} timely/s, ${errors} failed, p50 ${p50_ms?.toFixed(1) ?? '-'} ms, p99 ${p99_ms?.toFixed(1) ?? '-'} ms`;

/**
 * The rates of the result are those of the second half. Its latencies are those of all correct answers.
 * @param {import('./shop').GrownShop} shop
 * @param {Load} load
 */
async function offer(shop, { work, rate, seconds: secondsMax, visit = browse, retries, remembers, spreadMs = 1000, abandons, isDone }) {
  const [phones, shares, tally] = [new Phones(shop.ports, { retries, remembers, ...abandons && { timeout: 0 } }), meterCpu(shop.pids), new Tally()];
  const [delays, intervals] = [/** @type {number[]} */ ([]), /** @type {ReturnType<Tally['between']>[]} */ ([])];
  let [seconds, visits, pending, isOver] = [0, 0, 0, false];
  do {
    const from = tally.began + 1000 * seconds++;
    for (const due of Float64Array.from({ length: Math.round(rate * seconds) - visits }, () => from + spreadMs * Math.random()).sort()) {
      while (performance.now() < due) await sleep(Math.max(abandons ? TICK_MS : 0, Math.ceil(due - performance.now())));
      if (visits % VISITS_BETWEEN_READS === 0) await readSockets();
      delays.push(performance.now() - due);
      pending++;
      visit(shop, phones, due, visits++).then((outcome) => {
        pending--;
        if (!isOver) tally.add(due, outcome);
      });
    }
    await sleep(Math.max(0, from + 1000 - performance.now()));
    if (seconds % PROGRESS_SECONDS === 0) {
      const interval = tally.between(seconds - PROGRESS_SECONDS, seconds);
      intervals.push(interval);
      const kinds = Object.entries(tally.failures).map(([kind, { count }]) => `; so far ${count} ${kind}`).join('');
      progress(`  ${seconds} s, ${shop.loaded} orders: ${describe(interval)}, ${pending} waiting${kinds}`);
    }
  } while (seconds < secondsMax && !isDone?.(seconds - Math.max(tally.lastFailureS, tally.lastLateS)));

  const [cpu, requests_per_s] = [shares(), phones.requests / seconds];
  for (const deadline = performance.now() + (abandons ? TIMELY_MS : Infinity); pending && performance.now() < deadline;) await sleep(20);
  for (let n = 0; n < pending; n++) tally.add(0, { code: 'unanswered', retries: 0, slowestMs: Infinity });
  isOver = true;
  phones.close();

  const { served_per_s, timely_per_s } = tally.between(Math.floor(seconds / 2), seconds);
  const run = {
    work, rate, seconds, visits, timely: tally.seconds.reduce((sum, { timely }) => sum + timely, 0), requests_per_s, ...tally.between(0, Infinity), served_per_s, timely_per_s, retries: tally.retries,
    failures: tally.failures, last_failure_s: tally.lastFailureS, cpu, delay_p99_ms: percentiles(delays)[1], intervals, slowest: slowestOf(tally.answered),
  };
  progress(`${work}, ${Math.round(rate)}/s: ${describe(run)}; CPU: ${Object.entries(cpu).map(([who, share]) => `${who} ${Math.round(100 * share)}%`).join(', ')}`);
  for (const [kind, { count, example = '' }] of Object.entries(run.failures)) progress(`  ${count} ${kind} ${example}`);
  if (run.failures[WRONG_ANSWER]) process.exitCode = 1;
  return run;
}

module.exports = { offer, progress };
