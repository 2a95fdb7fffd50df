// Measures the time of a new thumbnail beside sharp's, and the rate of a cached one beside a file of the same size.
'use strict';

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { createRequire } = require('node:module');
const { Yunbase } = require('../query-benchmark/yunbase');
const { compare, parseOptions } = require('./compare');
const { httpPost } = require('./generator');
const { signIn } = require('./shop');
const { fileUrl } = require('./users');

const [WIDTH, HEIGHT, THUMBNAIL, RENDERS] = [4000, 3000, 400, 15];
const MARKER_BYTES = 32;

const options = parseOptions(['dev', 'yunbase', 'packages']);
const sharp = createRequire(`${options.packages}/package.json`)('sharp');
const yunbase = new Yunbase(options.dev);

/** @type {(name: string, value: number) => void} */
const note = (name, value) => console.log(JSON.stringify({ name, value }));

/** @type {(name: string, content: Buffer) => Promise<string>} Returns the URL that a user gets. */
async function store(name, content) {
  fs.writeFileSync(`${options.dev}/${name}`, content);
  execFileSync(options.yunbase, ['storage', 'cp', `${options.dev}/${name}`, `:${name}`, '--target', options.dev], { stdio: 'pipe' });
  return fileUrl(yunbase, await signIn(yunbase, 0), name);
}

/** @param {string} url */
async function download(url) {
  const response = await fetch(url);
  if (!response.ok) throw new Error(`${new URL(url).pathname} got status ${response.status}: ${await response.text()}`);
  return Buffer.from(await response.arrayBuffer());
}

/** @type {(url: string, content: Buffer) => import('./compare').Side} */
const side = (url, content) => {
  const { port, pathname, search } = new URL(url);
  const protocol = { ...httpPost(''), encode: () => `GET ${pathname}${search} HTTP/1.1\r\nhost: localhost\r\n\r\n` };
  const exchange = { request: {}, marker: content.subarray(-MARKER_BYTES) };
  return [{ protocol, ports: [Number(port)], pids: yunbase.pids }, () => exchange];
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
  const url = `${await store('photo.jpg', source)}&imageMogr2/thumbnail/${THUMBNAIL}x`;
  note('source_bytes', source.length);
  sharp.cache(false);
  // Another quality is another thumbnail, so none comes from the cache.
  /** @type {Record<string, (quality: number) => Promise<Buffer>>} */
  const renderers = {
    yunbase: (quality) => download(`${url}/quality/${quality}`),
    peer: (quality) => sharp(source).resize(THUMBNAIL).jpeg({ quality }).toBuffer(),
  };
  for (const [name, render] of Object.entries(renderers)) {
    const times = new Float64Array(RENDERS);
    for (const at of times.keys()) {
      const began = performance.now();
      const picture = await render(70 + at);
      times[at] = performance.now() - began;
      const { width } = await sharp(picture).metadata();
      if (width !== THUMBNAIL) throw new Error(`a thumbnail of ${name} is ${width} pixels wide instead of ${THUMBNAIL}`);
    }
    note(`${name}_render_ms`, times.sort()[RENDERS >> 1]);
  }
  const small = await download(url);
  await compare({ yunbase: side(url, small), peer: side(await store('small.jpg', small), small) }, { clients: 32 }, options);
}

main().catch((error) => {
  console.error(`error: ${error.message}`);
  process.exit(1);
});
