// One server: a node with its own network namespace and file system, under the chaos harness's shim for disks and clocks.
'use strict';

const fs = require('node:fs');
const { BINARY, assertSuccess, jsonLines, run, start, succeed, succeedSync } = require('../../../node/tests/lib/processes');
const { HOSTS } = require('./network');

/** Large enough that the default reserves raise no alert. */
const DISK_BYTES = 8 * 2 ** 30;
/** Positions of the settings in `struct page` of shim.c, in words. The next word counts the calls that a setting affected. */
const SHIM_WORDS = { clockOffset: 1, syncDelay: 5, writeDelay: 9 };
const SHIM_PAGE_BYTES = 4096;

/** @param {string} folder */
const compileShim = (folder) => succeed('cc', ['-shared', '-fPIC', '-o', `${folder}/shim.so`, `${__dirname}/../../../jepsen-style-tests/src/cluster/shim.c`, '-ldl']);

class Host {
  /** @type {ReturnType<typeof start>[]} Each start of the node, the latest first. */
  servers = [];
  /** @type {NodeJS.ProcessEnv} The node's configuration. */
  settings = {};

  /**
   * @param {number} id The id that the node gets, because nodes join in order.
   * @param {string} folder
   * @param {string} namespace
   * @param {NodeJS.ProcessEnv} credentials For the command line.
   */
  constructor(id, folder, namespace, credentials) {
    this.id = id;
    this.address = HOSTS[id - 1];
    this.url = `http://${this.address}:7600`;
    this.disk = `${folder}/disk${id}`;
    this.page = `${folder}/page${id}`;
    this.program = [`--net=${namespace}`, BINARY];
    this.nsenter = succeedSync('which', ['nsenter']).trim();
    this.credentials = { ...credentials, YUNBASE_TARGET: this.url };
    this.variables = {
      PATH: process.env.PATH, HOME: folder, TMPDIR: folder, LD_PRELOAD: `${folder}/shim.so`, YUNBASE_CHAOS_PAGE: this.page, YUNBASE_CHAOS_FOLDER: this.disk,
    };
    fs.writeFileSync(this.page, Buffer.alloc(SHIM_PAGE_BYTES));
    succeedSync('mount', ['--mkdir', '--types', 'tmpfs', '--options', `size=${DISK_BYTES}`, 'tmpfs', this.disk]);
  }

  /** @param {NodeJS.ProcessEnv} [changes] Variables for this start only. */
  async start(changes) {
    const words = ['serve', '--data-dir', `${this.disk}/data`, '--http-address', `${this.address}:7600`, '--peer-address', `${this.address}:7601`];
    this.servers.unshift(start(this.nsenter, [...this.program, ...words], { env: { ...this.variables, ...this.settings, ...changes } }));
    await this.servers[0].ready(this.url);
  }

  /** @param {NodeJS.ProcessEnv} [changes] */
  async restart(changes) {
    await this.servers[0].stop('SIGTERM');
    await this.start(changes);
  }

  /**
   * Runs the command line on this host, and so with its clock, whatever the outcome.
   * @param {string[]} words
   */
  attempt(...words) {
    return run(this.nsenter, [...this.program, ...words], { env: { ...this.variables, ...this.credentials } });
  }

  /** @param {string[]} words */
  async cli(...words) {
    return assertSuccess(await this.attempt(...words), words).stdout;
  }

  /** @param {string[]} words */
  async rows(...words) {
    return jsonLines(await this.cli(...words, '-o', 'jsonl'));
  }

  /**
   * Changes a setting of the shim. Returns the repair, which tells whether any call was affected.
   * @param {keyof typeof SHIM_WORDS} setting
   * @param {number} seconds
   */
  disturb(setting, seconds) {
    const position = 8 * SHIM_WORDS[setting];
    const write = (/** @type {number} */ value) => {
      const file = fs.openSync(this.page, 'r+');
      fs.writeSync(file, BigInt64Array.of(BigInt(value * 1e9), 0n), 0, 16, position);
      fs.closeSync(file);
    };
    write(seconds);
    return () => {
      const affected = fs.readFileSync(this.page).readBigUInt64LE(position + 8);
      write(0);
      return affected > 0;
    };
  }

  /**
   * Shrinks the file system, and returns the repair.
   * @param {number} freeBytes
   */
  async leaveFree(freeBytes) {
    const resize = (/** @type {number} */ bytes) => succeed('mount', ['--options', `remount,size=${bytes}`, this.disk]);
    const { blocks, bfree, bsize } = fs.statfsSync(this.disk);
    await resize((blocks - bfree) * bsize + freeBytes);
    return () => resize(DISK_BYTES);
  }

  /** Returns what the node has logged since the last call. */
  takeLog() {
    const log = this.servers.map((server) => server.log).reverse().join('');
    this.servers.splice(1);
    for (const server of this.servers) server.log = '';
    return log;
  }

  async remove() {
    await this.servers[0]?.kill();
    await succeed('umount', ['--lazy', this.disk]);
  }
}

exports.Host = Host;
exports.compileShim = compileShim;
