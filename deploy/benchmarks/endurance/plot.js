// An SVG plot of a run over time.
'use strict';

const { COLORS, box, text } = require('../report/chart');

/** @typedef {import('./drift').Sample} Sample */
/** @typedef {[label: string, value: (sample: Sample) => number | null | undefined]} Series */

const [WIDTH, LEFT, RIGHT, TOP, PANEL_HEIGHT, PLOT_HEIGHT] = [900, 70, 870, 70, 170, 110];
const LINE_COLORS = ['#0072b2', '#d55e00', '#009e73', COLORS.text];
/** @type {Record<string, string>} */
const EVENT_COLORS = { kill: '#f8d7da', partition: '#fdeab7', deploy: '#8e6bbf', drill: '#8c959f' };

/** @type {(field: keyof import('./drift').Usage) => Series[]} */
const byNode = (field) => [0, 1, 2].map((at) => [`node ${at + 1}`, ({ nodes }) => nodes[at]?.[field]]);

/** @type {[title: string, series: Series[], isLogarithmic?: boolean][]} */
const PANELS = [
  ['Memory with workers, MiB', byNode('memory_mib')],
  ['Disk without the Raft log, MiB', [...byNode('disk_mib'), ['live data', ({ live_mib }) => live_mib]]],
  ['Raft log, MiB', byNode('raft_mib')],
  ['Descriptors', byNode('descriptors')],
  ['Latency, ms (logarithmic)', [['p50', ({ p50_us }) => p50_us && p50_us / 1000], ['p99', ({ p99_us }) => p99_us && p99_us / 1000]], true],
  ['Failed calls, %', [['all kinds', ({ calls, errors }) => 100 * errors / calls]]],
];

/** @param {Pick<import('./report').Run, 'samples' | 'events' | 'seconds'>} run */
function plot({ samples, events, seconds }) {
  const x = (/** @type {number} */ second) => Math.round(LEFT + (RIGHT - LEFT) * Math.min(1, second / seconds));
  /** @type {(event: import('./events').Event, top: number, height: number) => string} */
  const band = ({ kind, from, until }, top, height) => box(x(from), top, Math.max(1, x(until) - x(from)), height, EVENT_COLORS[kind.replace('stopped ', '')]);
  /** @type {(at: number, y: number, label: string, color: string) => string} */
  const legend = (at, y, label, color) => box(RIGHT - 350 + 90 * at, y - 10, 10, 10, color) + text(RIGHT - 335 + 90 * at, y, label);

  const panels = PANELS.flatMap(([title, series, isLogarithmic], position) => {
    const top = TOP + position * PANEL_HEIGHT;
    const largest = Math.max(4, ...series.flatMap(([, value]) => samples.map((sample) => value(sample) ?? 0)));
    const unit = 10 ** Math.floor(Math.log10(largest / 4));
    const ticks = isLogarithmic ? [1, 10, 100, 1e3, 1e4, 1e5] : [0, 1, 2, 3, 4].map((n) => n * unit * Math.ceil(largest / 4 / unit));
    const scale = (/** @type {number} */ value) => (isLogarithmic ? Math.log10(Math.max(1, value)) : value);
    const y = (/** @type {number} */ value) => Math.round(top + PLOT_HEIGHT * (1 - scale(value) / scale(ticks[ticks.length - 1])));
    return [
      text(LEFT, top - 16, title, 'font-weight="bold"'),
      ...events.map((event) => (event.node ? band(event, top, PLOT_HEIGHT) : band(event, top - (event.kind.endsWith('drill') ? 4 : 8), 3))),
      ...ticks.map((tick) => box(LEFT, y(tick), RIGHT - LEFT, 1, COLORS.grid) + text(LEFT - 6, y(tick) + 4, String(tick), 'text-anchor="end"')),
      ...[0, 1, 2, 3, 4].map((quarter) => quarter * seconds / 4).map((second) =>
        box(x(second), top, 1, PLOT_HEIGHT, COLORS.grid) + text(x(second), top + PLOT_HEIGHT + 17, `${Number((second / 60).toFixed(2))} min`, 'text-anchor="middle"')),
      ...series.map(([label, value], at) => {
        const points = samples.filter((sample) => Number.isFinite(value(sample))).map((sample) => `${x(sample.second)},${y(Number(value(sample)))}`);
        return `${legend(at, top - 16, label, LINE_COLORS[at])}<polyline points="${points.join(' ')}" fill="none" stroke="${LINE_COLORS[at]}" stroke-width="1.5"/>`;
      }),
    ];
  });
  const height = TOP + PANELS.length * PANEL_HEIGHT;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}"`,
    `  font-family="Helvetica, Arial, sans-serif" font-size="13" fill="${COLORS.text}">`,
    box(0, 0, WIDTH, height, '#fff'),
    text(LEFT, 24, 'Endurance run', 'font-size="16" font-weight="bold"'),
    ...Object.entries(EVENT_COLORS).map(([kind, color], at) => legend(at, 24, kind, color)),
    ...panels,
    '</svg>\n',
  ].join('\n');
}

module.exports = { plot };
