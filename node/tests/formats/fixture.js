'use strict';
// Writes and unpacks the archives of fixtures.

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { FUTURE } = require('./format-1/content');

/** Returns the environment variables that set a process's wall clock to FUTURE. */
function futureClock() {
  const library = execFileSync('faketime', ['-m', 'now', 'printenv', 'LD_PRELOAD'], { encoding: 'utf8' }).trim();
  return { LD_PRELOAD: library, FAKETIME: `@${FUTURE}`, FAKETIME_DONT_FAKE_MONOTONIC: '1' };
}

/**
 * Archives the contents of a folder. File times follow the clock of this process, which may be set back.
 * @param {string} folder
 * @param {string} archive
 */
function pack(folder, archive) {
  // LOG files are RocksDB's diagnostics. The numbered *.log files hold the Raft log and must stay. A node makes its ballast again.
  execFileSync('tar', [
    '--create', '--sparse', '--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--exclude=LOG', '--exclude=LOG.old.*',
    '--exclude=./ballast', `--mtime=${new Date().toISOString()}`, '--use-compress-program=gzip -9n', '--file', archive, '--directory', folder, '.',
  ]);
}

/**
 * Extracts an archive of a fixture into a new folder.
 * @param {string} fixture Its folder, such as `format-2`.
 * @param {string} name The archive, without `.tar.gz`.
 */
function unpack(fixture, name, folder = name) {
  fs.mkdirSync(folder);
  execFileSync('tar', ['-xzf', path.join(__dirname, fixture, `${name}.tar.gz`), '--no-same-owner', '-C', folder]);
}

/**
 * The contents of the tables and write-ahead logs of all groups. While they stay the same, new writes are only in the Raft log.
 * @param {string} dataDir
 */
function storedState(dataDir) {
  const folder = path.join(dataDir, 'state');
  const names = fs.readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => /\.(sst|blob|log)$/.test(name));
  return Object.fromEntries(names.map((name) => [name, fs.readFileSync(path.join(folder, name))]));
}

module.exports = { futureClock, pack, storedState, unpack };
