// Which binary a result is from.
'use strict';

const { execFileSync } = require('node:child_process');

const COMMIT_DIGITS = 8;

/**
 * The checksum tells builds of one commit apart. `version` is the text for captions.
 * @param {string} binary A path, or a command on PATH.
 */
function buildOf(binary) {
  const commit = process.env.YUNBASE_BIN_COMMIT?.slice(0, COMMIT_DIGITS);
  const release = String(execFileSync(binary, ['--version'])).trim();
  const [checksum] = String(execFileSync('sh', ['-c', 'cksum "$(command -v "$0")"', binary])).split(' ');
  return { version: `${release} (${commit ? `commit \`${commit}\`` : 'unknown commit'})`, commit, checksum };
}

/**
 * Lists the results that are not from one binary with a known commit. Rows that are saved separately name their own.
 * @param {{suite: string, runs: import('./results').Run[]}[]} suites
 */
function buildWarnings(suites) {
  const builds = suites.flatMap(({ suite, runs }) => {
    const named = runs.filter((run) => run.name === 'version' || run.version);
    return named.length ? named.map(({ commit, checksum }) => ({ suite, build: commit && `commit ${commit} with checksum ${checksum}` })) : [{ suite, build: '' }];
  });
  const first = builds.find(({ build }) => build);
  return [...new Set(builds.flatMap(({ suite, build }) => {
    if (!first || !build) return `a result of ${suite} names no commit; measure it again from a clean checkout, or with YUNBASE_BIN and YUNBASE_BIN_COMMIT`;
    if (build === first.build) return [];
    return `the results are from different builds: ${first.suite} from ${first.build}, and ${suite} from ${build}; measure the older ones again, or delete them`;
  }))];
}

module.exports = { buildOf, buildWarnings };
