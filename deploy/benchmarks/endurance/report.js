// The verdict of a run, and its text.
'use strict';

const { integer, list, paragraphs, table } = require('../report/markdown');
const { descriptorsByQuarter, drift, sum } = require('./drift');

/**
 * @typedef {object} Run
 * @property {string} caption
 * @property {number} seconds
 * @property {(import('./drift').Sample & {wrong: number, failures: Record<string, {count: number, example?: string}>})[]} samples
 * @property {import('./events').Event[]} events
 * @property {number} spared
 * @property {Record<string, {calls: number, errors: number}>} kinds
 * @property {Record<string, string[]>} checks The problems that each of the final checks found.
 */

const [FAILED_SHARE_MAX, FAILED_OUTSIDE_OUTAGES_SHARE_MAX] = [0.02, 0.001];
/** In the output of a drill that reached a verdict, which no outage excuses. */
const DRILL_VERDICT = /"passed": ?false/;
/** In a shorter run, caches and logs are still filling in the second quarter. */
const DRIFT_SECONDS_MIN = 3600;
const PROBLEMS_SHOWN = 10;

/** @param {Run} run */
function report({ caption, seconds, samples, events, spared, kinds, checks }) {
  /** @type {(from: number, until: number) => boolean} */
  const hasOutage = (from, until) => events.some((event) => event.node && event.from <= until && from <= event.until);
  /** @type {Record<string, [code: string, during: number, outside: number, example: string]>} */
  const failures = {};
  for (const [at, sample] of samples.entries()) {
    for (const [code, { count, example = '' }] of Object.entries(sample.failures)) {
      (failures[code] ??= [code, 0, 0, example.replace(/[\s|]+/g, ' ')])[hasOutage(samples[at - 1]?.second ?? 0, sample.second) ? 1 : 2] += count;
    }
  }
  const [calls, errors, wrong] = /** @type {const} */ (['calls', 'errors', 'wrong']).map((field) => sum(samples.map((sample) => sample[field])));
  const outside = sum(Object.values(failures).map((failure) => failure[2]));
  const operations = [...new Set(events.map(({ kind }) => kind))].map((kind) => events.filter((event) => event.kind === kind));
  const counts = Object.entries({
    ...kinds, ...Object.fromEntries(operations.map((all) => [all[0].kind, { calls: all.length, errors: all.filter(({ error }) => error).length }])),
  });
  const verdicts = drift(samples, seconds, spared);
  const results = Object.entries({
    ...checks,
    service: [
      ...(wrong ? [`${wrong} answers were wrong`] : []),
      ...(errors > FAILED_SHARE_MAX * calls ? [`${errors} of ${calls} calls failed`] : []),
      ...(outside > FAILED_OUTSIDE_OUTAGES_SHARE_MAX * calls ? [`${outside} of ${calls} calls failed outside outages`] : []),
      ...counts.filter(([, count]) => count.errors === count.calls).map(([kind]) => `no ${kind} succeeded`),
      ...events.filter(({ error, node, from, until }) => error && (node || DRILL_VERDICT.test(error) || !hasOutage(from, until))).map(({ kind }) => `a ${kind} failed`),
    ],
    ...(seconds >= DRIFT_SECONDS_MIN && { drift: verdicts.filter(({ passed }) => !passed).map(({ name }) => name) }),
  });
  const text = paragraphs(
    caption,
    table(['Work', 'Count', 'Failed'], counts.map(([kind, count]) => [kind, integer(count.calls), integer(count.errors)])),
    errors ? table(['Failure', 'During outages', 'At other times', 'Example'], Object.values(failures)) : '',
    list(events.filter(({ error }) => error).map(({ kind, from, error }) => `the ${kind} at ${integer(from)} s failed: ${error}`)),
    table(['Drift', 'Second quarter', 'Last quarter', 'Limit', 'Within it'],
      verdicts.map(({ name, before, after, limit, passed }) => [name, ...[before, after, limit].map(integer), passed ? 'yes' : 'no'])),
    table([`Descriptors of node ${spared + 1}`, 'First quarter', 'Second', 'Third', 'Last'],
      descriptorsByQuarter(samples, seconds, spared).map(({ kind, medians }) => [kind, ...medians.map(integer)])),
    seconds < DRIFT_SECONDS_MIN ? `Drift does not fail a run of under ${DRIFT_SECONDS_MIN} s.` : '',
    list(results.map(([name, problems]) => `${name}: ${problems.length ? `FAILED (${problems.length}): ${problems.slice(0, PROBLEMS_SHOWN).join('; ')}` : 'passed'}`)),
  );
  return { text, passed: results.every(([, problems]) => problems.length === 0) };
}

module.exports = { DRIFT_SECONDS_MIN, report };
