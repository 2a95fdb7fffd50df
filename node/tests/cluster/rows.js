'use strict';
// Runs rows of `deploy/benchmark faults` for a test file, under a light load.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const { selectRows } = require('../../../deploy/benchmarks/faults/faults');
const { missesOf } = require('../../../deploy/benchmarks/faults/figures');
const { run } = require('../lib/processes');

const RATE = 2;

/**
 * Starts the rows. The returned function waits for them, asserts that one met its targets, and gives its result.
 * @param {string[]} ids
 * @param {{seconds: number, slack: number}} options The length of each fault, and the factor for the permitted waits.
 * @returns {(id: string) => Promise<import('../../../deploy/benchmarks/faults/trial').Result>}
 */
function startRows(ids, { seconds, slack }) {
  const work = fs.mkdtempSync(`${os.tmpdir()}/yunbase-faults-`);
  const out = fs.mkdtempSync(`${process.env.YUNBASE_TEST_RUN ?? os.tmpdir()}/faults-`);
  const words = Object.entries({ work, out, only: ids, seconds, rate: RATE }).map(([name, value]) => `--${name}=${value}`);
  const finished = run(`${__dirname}/../../../deploy/benchmarks/faults/run`, words).finally(() => fs.rmSync(work, { recursive: true }));
  return async (id) => {
    const { stderr } = await finished;
    assert.ok(fs.existsSync(`${out}/${id}/result.json`), stderr);
    const result = JSON.parse(fs.readFileSync(`${out}/${id}/result.json`, 'utf8'));
    const misses = result.error ? [result.error] : missesOf(selectRows(id)[0], result, slack);
    assert.deepEqual(misses, [], `${misses.join('; ')}; the logs are in ${out}/${id}`);
    return result;
  };
}

module.exports = { startRows };
