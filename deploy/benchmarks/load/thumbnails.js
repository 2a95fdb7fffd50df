// Measures the time of a new thumbnail beside sharp's, and the rate of a cached one beside a file of the same size.
'use strict';

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { createRequire } = require('node:module');
const { compare, parseOptions } = require('./compare');
const { httpPost } = require('./generator');

const [WIDTH, HEIGHT, THUMBNAIL, RENDERS] = [4000, 3000, 400, 15];

const options = parseOptions(['dev', 'yunbase', 'packages']);
const sharp = createRequire(`${options.packages}/package.json`)('sharp');
/** @type {{env: string, http: string[], nodes: {pid: number}[]}} */
const dev = JSON.parse(fs.readFileSync(`${options.dev}/dev.json`, 'utf8'));
const base = new URL(`${dev.http[0]}/storage/${dev.env}/`);

/** @type {(name: string, value: number) => void} */
const note = (name, value) => console.log(JSON.stringify({ name, value }));

/** @type {(name: string, content: Buffer) => void} */
function store(name, content) {
  fs.writeFileSync(`${options.dev}/${name}`, content);
  execFileSync(options.yunbase, ['storage', 'cp', `${options.dev}/${name}`, `:${name}`, '--target', options.dev], { stdio: 'pipe' });
}

/** @param {string} name */
async function download(name) {
  const response = await fetch(new URL(name, base));
  if (!response.ok) throw new Error(`${name} got status ${response.status}: ${await response.text()}`);
  return Buffer.from(await response.arrayBuffer());
}

/** @type {(name: string) => import('./compare').Side} */
const side = (name) => {
  const protocol = { ...httpPost(''), encode: () => `GET ${base.pathname}${name} HTTP/1.1\r\nhost: localhost\r\n\r\n` };
  return [{ protocol, ports: [Number(base.port)], pids: [dev.nodes[0].pid] }, () => ({ request: {}, marker: 'image/jpeg' })];
};

/** Smooth shapes with fine grain, which compress about as well as a phone's photograph. */
async function photograph() {
  /** @type {(shrink: number, sigma: number) => any} */
  const noise = (shrink, sigma) => sharp({ create: { width: WIDTH / shrink, height: HEIGHT / shrink, channels: 3, noise: { type: 'gaussian', mean: 128, sigma } } });
  const shapes = await noise(40, 50).png().toBuffer();
  const grain = { input: await noise(1, 6).png().toBuffer(), blend: 'overlay' };
  return sharp(shapes).resize(WIDTH).composite([grain]).jpeg({ quality: 90 }).toBuffer();
}

async function main() {
  const source = await photograph();
  store('photo.jpg', source);
  note('source_bytes', source.length);
  sharp.cache(false);
  // Another quality is another thumbnail, so none comes from the cache.
  /** @type {Record<string, (quality: number) => Promise<Buffer>>} */
  const renderers = {
    yunbase: (quality) => download(`photo.jpg?imageMogr2/thumbnail/${THUMBNAIL}x/quality/${quality}`),
    peer: (quality) => sharp(source).resize(THUMBNAIL).jpeg({ quality }).toBuffer(),
  };
  for (const [name, render] of Object.entries(renderers)) {
    const times = new Float64Array(RENDERS);
    for (const at of times.keys()) {
      const began = performance.now();
      await render(70 + at);
      times[at] = performance.now() - began;
    }
    note(`${name}_render_ms`, times.sort()[RENDERS >> 1]);
  }
  const cached = `photo.jpg?imageMogr2/thumbnail/${THUMBNAIL}x`;
  store('small.jpg', await download(cached));
  await compare({ yunbase: side(cached), peer: side('small.jpg') }, { clients: 32 }, options);
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
