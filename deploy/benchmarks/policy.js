// The policy of all benchmarks. Usage: policy.js BINARY TARGET [NAME=VALUE ...] applies it, and prints its settings for a caption.
'use strict';

const { execFileSync } = require('node:child_process');
const { NEWEST } = require('../../node/tests/lib/compatibility');

/**
 * Sets the policy of an environment, and returns the settings.
 * @param {(...words: string[]) => string | Promise<string>} cli
 * @param {Record<string, string | boolean>} [overrides] `preset` chooses the preset. It is `open` by default, because most loads exceed a user's quotas.
 */
async function applyPolicy(cli, { preset = 'open', ...overrides } = {}) {
  // The previous release needs `compatibility` to behave like this one. A development cluster would keep the payloads in its traces.
  const settings = Object.entries({ compatibility: NEWEST, trace_payloads: false, ...overrides }).map(([name, value]) => `${name}=${value}`);
  await cli('policy', 'preset', String(preset));
  await cli('policy', 'set', ...settings);
  return settings;
}

if (require.main === module) {
  const [binary, target, ...overrides] = process.argv.slice(2);
  /** @param {string[]} words */
  const cli = (...words) => execFileSync(binary, [...words, '--target', target], { stdio: 'pipe', encoding: 'utf8' });
  applyPolicy(cli, Object.fromEntries(overrides.map((one) => one.split('=')))).then((settings) => console.log(settings.join(' ')), (error) => {
    console.error(`error: ${error.message}`);
    process.exitCode = 1;
  });
}

module.exports = { applyPolicy };
