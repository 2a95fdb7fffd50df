// An SVG bar chart of the ratios in the summary.
'use strict';

const WIDTH = 870;
const MARGIN = 20;
const PLOT = { left: 340, right: 840, top: 66 };
const ROW_HEIGHT = 22;
const TICKS_MAX = 8;
const COLORS = { text: '#1f2328', grid: '#e4e7eb', bar: '#4a8fd9' };

/** @type {(x: number, y: number, content: string, attributes?: string) => string} */
const text = (x, y, content, attributes = '') =>
  `<text x="${x}" y="${y}" ${attributes}>${content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</text>`;
/** @type {(x: number, y: number, width: number, height: number, color: string) => string} */
const box = (x, y, width, height, color) => `<rect x="${x}" y="${y}" width="${width}" height="${height}" fill="${color}"/>`;
/** @type {(x: number, y: number) => string} */
const parityMark = (x, y) => box(x, y, 1, ROW_HEIGHT, COLORS.text);

/** @param {import('./summary').Row[]} rows Those with failed requests are omitted. */
function chart(rows) {
  const bars = rows.flatMap(({ group, work, bar, errors }) => (bar && !errors && Number.isFinite(bar.ratio) ? [{ group, work, ...bar }] : []));
  const largest = Math.max(1, ...bars.map(({ ratio }) => ratio));
  const step = Math.ceil(largest / TICKS_MAX);
  const steps = Math.ceil(largest / step);
  const ticks = Array.from({ length: steps + 1 }, (_, n) => n * step);
  const x = (/** @type {number} */ ratio) => Math.round(PLOT.left + ((PLOT.right - PLOT.left) * ratio) / (steps * step));

  const parts = [
    text(MARGIN, 32, "yunbase's rate as a multiple of its peer's (higher is better)", 'font-size="16" font-weight="bold"'),
    parityMark(MARGIN, 43), text(MARGIN + 9, 58, 'Same rate as the peer'),
  ];
  let y = PLOT.top;
  for (const [at, { group, work, ratio }] of bars.entries()) {
    if (group !== bars[at - 1]?.group) {
      y += ROW_HEIGHT + 10;
      parts.push(text(MARGIN, y - 7, group, 'font-weight="bold"'));
    }
    parts.push(
      ...ticks.map((tick) => box(x(tick), y, 1, ROW_HEIGHT, COLORS.grid)),
      text(MARGIN, y + 15, work),
      text(PLOT.left - 8, y + 15, `${ratio.toFixed(2)}×`, 'text-anchor="end"'),
      box(PLOT.left, y + 4, x(ratio) - PLOT.left, ROW_HEIGHT - 8, COLORS.bar),
      parityMark(x(1), y),
    );
    y += ROW_HEIGHT;
  }
  const height = y + 2 * MARGIN;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}"`,
    `  font-family="Helvetica, Arial, sans-serif" font-size="13" fill="${COLORS.text}">`,
    box(0, 0, WIDTH, height, '#fff'),
    ...parts,
    ...ticks.map((tick) => text(x(tick), y + MARGIN, `${tick}×`, 'text-anchor="middle"')),
    '</svg>\n',
  ].join('\n');
}

module.exports = { COLORS, box, chart, text };
