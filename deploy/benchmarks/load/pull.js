// Pulls a generated environment twice, and prints the times and the command's peak memory as JSON.
// Usage: pull.js YUNBASE DEV_DIR EMPTY_DIR DOCUMENTS
'use strict';

const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { createHash, randomBytes } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { text } = require('node:stream/consumers');
const { startVendor } = require('../../../node/tests/tools/pull/vendor');

const [yunbase, dev, project] = process.argv.slice(2);
const documents = Number(process.argv[5]);
const files = Math.ceil(documents / 100);
const FILE_BYTES = 20 << 10;

/** @type {(number: number) => string} */
const pathOf = (number) => `pictures/${number % files}.jpg`;

/** @type {(vendor: import('../../../node/tests/tools/pull/vendor').Vendor) => Generator<string>} */
function* orders(vendor) {
  for (let number = 0; number < documents; number++) {
    yield JSON.stringify({
      _id: createHash('md5').update(String(number)).digest('hex'),
      _openid: `o${String(number % 5000).padStart(27, '0')}`,
      createdAt: { $date: new Date(1.7e12 + number * 1000).toISOString() },
      items: [{ name: '龙井', count: 2, price: 35.5 }, { name: '普洱', count: 1, price: 80 }],
      note: number % 10 ? 'x'.repeat(80) : `<img src="${vendor.fileUrl(pathOf(number / 10))}">`,
    });
  }
}

/** The kernel keeps the peak only while the process lives, so it is sampled. @type {(pid?: number) => number} */
function peakMib(pid) {
  const status = fs.existsSync(`/proc/${pid}`) ? fs.readFileSync(`/proc/${pid}/status`, 'utf8') : '';
  return Number(/VmHWM:\s*(\d+)/.exec(status)?.[1] ?? 0) / 1024;
}

/** @type {(vendor: import('../../../node/tests/tools/pull/vendor').Vendor) => Promise<{seconds: number, mib: number}>} */
async function pull(vendor) {
  const began = performance.now();
  const child = spawn(yunbase, [
    'migrate', project, '--url', 'https://api.example.com', '--target', dev, '-o', 'json',
    '--pull', vendor.env, '--appid', vendor.appid, '--secret-file', '-', '--base-url', vendor.url,
  ]);
  child.stdin.end(vendor.secret);
  let mib = 0;
  const sampler = setInterval(() => { mib = Math.max(mib, peakMib(child.pid)); }, 50);
  child.once('exit', () => clearInterval(sampler));
  const [report, log, [status]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
  assert.equal(status, 0, log + report);
  const { pulled } = JSON.parse(report);
  assert.deepEqual([pulled.collections.orders.here, pulled.files.here], [documents, files]);
  return { seconds: (performance.now() - began) / 1000, mib };
}

async function main() {
  fs.writeFileSync(path.join(project, 'app.json'), '{}');
  fs.writeFileSync(path.join(project, 'app.js'), 'App({});\n');
  const vendor = await startVendor();
  vendor.collections.orders = { documents: { count: documents, [Symbol.iterator]: () => orders(vendor) } };
  const noise = randomBytes(FILE_BYTES + files);
  for (let number = 0; number < files; number++) {
    vendor.files[pathOf(number)] = { content: noise.subarray(number, number + FILE_BYTES), type: 'image/jpeg' };
  }
  const [first, second] = [await pull(vendor), await pull(vendor)];
  vendor.close();
  console.log(JSON.stringify({ documents, files, seconds: first.seconds, repeat_seconds: second.seconds, peak_mib: Math.max(first.mib, second.mib) }));
}

main();
