// The policy of all benchmarks. Usage: policy.js BINARY TARGET [NAME=VALUE ...] applies it, and prints its settings for a caption.
'use strict';

const { execFileSync } = require('node:child_process');
const { NEWEST } = require('../../node/tests/lib/compatibility');

/** What `yunbase setup` turns on, for a release that lacks `compatibility`. */
const EARLIER_SWITCHES = ['shared_workers', 'auto_indexes'];

/**
 * Gives an environment the `compatibility` of a new project, and returns the settings that the release has taken.
 * @param {(...words: string[]) => string | Promise<string>} cli
 * @param {Record<string, string | boolean>} [overrides] `preset` chooses the preset. Turning on a switch that the release lacks fails.
 */
async function applyPolicy(cli, { preset, ...overrides } = {}) {
  const known = await cli('policy', 'show');
  const earlier = Object.fromEntries(EARLIER_SWITCHES.filter((name) => known.includes(name)).map((name) => [name, true]));
  // A development cluster would keep the payloads in its traces.
  const wanted = { ...(known.includes('compatibility') ? { compatibility: NEWEST } : earlier), trace_payloads: false, ...overrides };
  const settings = Object.entries(wanted)
    .filter(([name, value]) => String(value) === 'true' || known.includes(name.startsWith('callers.') ? 'compatibility' : name))
    .map(([name, value]) => `${name}=${value}`);
  if (preset) await cli('policy', 'preset', String(preset));
  if (settings.length) await cli('policy', 'set', ...settings);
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
