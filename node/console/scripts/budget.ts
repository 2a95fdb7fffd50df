// Fails when the page loads more than it may before it can be used. Run after a build.
import { readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';

/** What the first page may load, compressed. */
const FIRST_LOAD_KIB_MAX = 240;
/** Imports that an entry needs at once, as opposed to `import(…)`. */
const IMPORT = /(?:import|from)\s*["']\.\/([^"']+\.js)["']/g;

const dist = new URL('../dist/', import.meta.url);
const html = readFileSync(new URL('index.html', dist), 'utf8');
const needed = new Set<string>();

function add(name: string): void {
  if (needed.has(name)) return;
  needed.add(name);
  if (!name.endsWith('.js')) return;
  for (const [, other] of readFileSync(new URL(name, dist), 'utf8').matchAll(IMPORT)) add(`assets/${other}`);
}

for (const [, name] of html.matchAll(/(?:src|href)="\/console\/([^"]+\.(?:js|css))"/g)) if (name) add(name);
const later = (/name="yunbase-later" content="([^"]*)"/.exec(html)?.[1] ?? '')
  .split(' ')
  .map((path) => path.replace('/console/', ''));
// Most people see the first page next, and everybody needs the words of one language.
for (const name of later) if (name.startsWith('assets/home-')) add(name);
const words = later.filter((name) => /\/(en|zh)-/.test(name));
const sizes = [...needed].map((name) => [name, sizeOf(name)] as const);
const largestWords = Math.max(0, ...words.map(sizeOf));
const total = sizes.reduce((sum, [, size]) => sum + size, largestWords);

function sizeOf(name: string): number {
  return gzipSync(readFileSync(new URL(name, dist)), { level: 9 }).length / 1024;
}

for (const [name, size] of sizes.sort((a, b) => b[1] - a[1])) console.log(`${size.toFixed(1).padStart(7)} KiB  ${name}`);
console.log(`${largestWords.toFixed(1).padStart(7)} KiB  translations for one language`);
console.log(`${total.toFixed(1).padStart(7)} KiB  first load, of ${FIRST_LOAD_KIB_MAX}`);
if (total > FIRST_LOAD_KIB_MAX) {
  console.error('The initial bundle exceeds the size budget: load more code on demand.');
  process.exit(1);
}
