// The measurements of a suite, and the figures that several reports derive from them.
'use strict';

const { integer, table } = require('./markdown');

/**
 * @typedef {Record<string, any>} Run A `name` with the fields of `yunbase bench -o jsonl`, or with the `value` of a note.
 * @typedef {{work: string, ours: Run[], theirs: Run[]}} Pair The rounds of yunbase and its peer.
 *
 * @typedef {object} Report
 * @property {string} printed All figures of the suite.
 * @property {import('./summary').Row[]} rows Its part of the summary.
 * @property {Record<string, string>} sections The figures that the summary omits, by section of the page. An empty text
 *   leaves its section unchanged.
 */

class Results {
  /** @param {Run[]} all */
  constructor(all) {
    this.all = all;
  }

  /**
   * @param {string} name
   * @param {Run} fields The values that the runs must have.
   */
  runs(name, fields = {}) {
    return this.all.filter((run) => run.name === name && Object.entries(fields).every(([key, value]) => run[key] === value));
  }

  /** @param {string} name */
  note(name) {
    return this.runs(name)[0]?.value;
  }

  /**
   * @param {string} work
   * @param {Run} fields
   * @returns {Pair}
   */
  pair(work, fields, peerFields = fields) {
    return { work, ours: this.runs('yunbase', fields), theirs: this.runs('peer', peerFields) };
  }

  caption() {
    const [settings, cache] = [this.note('settings'), this.note('mongodb_cache_gib')];
    return [
      `Measured with ${this.note('version')}, in runs of ${this.note('seconds')} s.`,
      settings && `Each node had ${settings}.`,
      cache && `Each MongoDB member had a cache of ${cache} GiB.`,
    ].filter(Boolean).join(' ');
  }

  /**
   * @param {string} peer
   * @param {number} idleDigits
   */
  memoryTable(peer, idleDigits) {
    /** @type {(state: string, digits: number) => string[]} */
    const both = (state, digits) => ['yunbase', 'peer'].map((side) => this.note(`${side}_${state}_mib`).toFixed(digits));
    return table(['', 'yunbase', peer], [['largest node idle, MiB', ...both('idle', idleDigits)], ['largest node at its peak, MiB', ...both('peak', 0)]]);
  }

  /** @param {string} peer */
  memoryLine(peer) {
    const [ours, theirs, idle] = ['yunbase_peak_mib', 'peer_peak_mib', 'peer_idle_mib'].map((name) => integer(this.note(name)));
    return `peak memory of the largest node: yunbase ${ours} MiB, ${peer} ${theirs} MiB (${idle} MiB when idle)`;
  }
}

/** @type {(runs: Run[], field: string) => number} */
const mean = (runs, field) => runs.reduce((sum, run) => sum + run[field], 0) / runs.length;
/** @param {Run[]} runs */
const cpuUs = (runs) => mean(runs, 'server_cpu_us_per_op');
/** @param {Run[][]} sides */
const errors = (...sides) => sides.flat().reduce((sum, run) => sum + run.errors, 0);
/** @param {Run[]} runs */
const latency = (runs, digits = 2, prefix = '') => ['p50_us', 'p99_us'].map((field) => (mean(runs, prefix + field) / 1000).toFixed(digits)).join(' / ');
/** @param {Pair} pair */
const ratio = ({ ours, theirs }, field = 'ops_per_s') => mean(ours, field) / mean(theirs, field);

/** @param {Pair} pair */
function ratioWithRounds(pair, field = 'ops_per_s') {
  const rounds = pair.ours.map((run, at) => (run[field] / pair.theirs[at][field]).toFixed(2));
  return `${ratio(pair, field).toFixed(2)} (${rounds.join(', ')})`;
}

/**
 * @param {string} peer
 * @param {Pair[]} pairs
 */
function latencyTable(peer, pairs) {
  const rows = pairs.map(({ work, ours, theirs }) => [work, latency(ours), latency(theirs)]);
  return table(['Work', 'yunbase p50 / p99, ms', `${peer} p50 / p99, ms`], rows);
}

exports.Results = Results;
exports.cpuUs = cpuUs;
exports.errors = errors;
exports.latency = latency;
exports.latencyTable = latencyTable;
exports.mean = mean;
exports.ratio = ratio;
exports.ratioWithRounds = ratioWithRounds;
