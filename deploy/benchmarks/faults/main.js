// Runs rows of the table of faults, and saves result.json and the logs of each in a folder under --out. Start it with `run`.
'use strict';

const { createHash } = require('node:crypto');
const fs = require('node:fs');
const { parseArgs } = require('node:util');
const vm = require('node:vm');
const { BINARY } = require('../../../node/tests/lib/processes');
const { buildOf } = require('../report/build');
const { selectRows } = require('./faults');
const { missesOf } = require('./figures');
const { Network } = require('./network');
const { Shop } = require('./shop');
const { runRow } = require('./trial');

/** Longer than any permitted wait, so that the repair does not hide a miss. */
const FAULT_SECONDS = 24;
const RATE = 6;
const ROOT = `${__dirname}/../../..`;

/** Returns whether every row ran to its end and neither lost an order nor stored one twice. */
async function main() {
  const names = ['work', 'out', 'only', 'seconds', 'rate', 'client', 'proxies'];
  const options = /** @type {Record<string, string>} */ (parseArgs({ options: Object.fromEntries(names.map((name) => [name, { type: 'string' }])) }).values);
  const rows = selectRows(options.only);
  const client = fs.readFileSync(options.client || `${ROOT}/client/js/dist/wx-cloud.js`, 'utf8');
  const loadClient = vm.compileFunction(client, ['module', 'exports', 'wx', 'console']);
  const [rate, proxies] = [Number(options.rate || RATE), options.proxies || `${ROOT}/deploy/install/proxy`];
  const binary = buildOf(BINARY);
  const build = createHash('sha256').update(client).update(binary.checksum).digest('hex');
  process.env.TMPDIR = options.work;
  const network = new Network(options.work);
  /** @type {Shop | undefined} */
  let shop;
  let isValid = true;
  for (const row of rows) {
    const [out, seconds, began] = [`${options.out}/${row.id}`, Number(options.seconds || row.seconds || FAULT_SECONDS), Date.now()];
    fs.rmSync(out, { recursive: true, force: true });
    fs.mkdirSync(out, { recursive: true });
    let result, error;
    try {
      if (!shop) await (shop = new Shop(network, options.work)).open();
      result = await runRow(shop, row, { seconds, rate, loadClient, proxies, out });
    } catch (failure) {
      error = String(failure);
    }
    for (const host of shop?.hosts ?? []) fs.writeFileSync(`${out}/node${host.id}.log`, host.takeLog());
    fs.writeFileSync(`${out}/result.json`, `${JSON.stringify({ name: row.id, ...binary, build, seconds, rate, error, ...result })}\n`);
    console.error(`${row.id} (${Math.round((Date.now() - began) / 1000)} s): ${result ? missesOf(row, result).join('; ') || 'meets the targets' : error}`);
    if (!result || Object.values(result.entries).some(({ lost, twice_plain, twice_keyed }) => lost + twice_plain + twice_keyed > 0)) isValid = false;
    // A shared fault can have effects that outlast it, such as dates in the future.
    if (!result || row.role === 'all') {
      await shop?.close();
      shop = undefined;
    }
  }
  return isValid;
}

// The nodes end with the namespace.
main().catch((error) => console.error(`error: ${error.message}`)).then((isValid) => process.exit(isValid ? 0 : 1));
