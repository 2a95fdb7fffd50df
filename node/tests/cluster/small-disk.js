'use strict';
// A small ext4 file system of a node's own, and another program that takes its space. Mounting it needs root.

const { spawnSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { run, succeed } = require('../lib/programs');

const MIB = 2 ** 20;

class SmallDisk {
  #fillers = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #holding;

  /** @param {string} folder */
  constructor(folder) {
    this.folder = folder;
    this.others = path.join(folder, 'other-program');
  }

  /** @param {number} mib */
  async mount(mib) {
    const image = `${this.folder}.ext4`;
    fs.mkdirSync(this.folder, { recursive: true });
    fs.writeFileSync(image, '');
    fs.truncateSync(image, mib * MIB);
    // Without reserved blocks, a full disk is full for root too.
    await succeed('mkfs.ext4', ['-q', '-F', '-m', '0', image]);
    await succeed('mount', ['-o', 'loop', image, this.folder]);
  }

  unmount() {
    clearInterval(this.#holding);
    return run('umount', ['--lazy', this.folder]);
  }

  get freeMib() {
    const { bavail, bsize } = fs.statfsSync(this.folder);
    return bavail * bsize / MIB;
  }

  /** Takes all free space but `mib`. With 0, it takes the last block. @param {number} mib */
  async leave(mib) {
    fs.mkdirSync(this.others, { recursive: true });
    const file = path.join(this.others, String(this.#fillers++));
    const bytes = Math.floor((this.freeMib - mib) * MIB);
    // A request that is too large takes what there is, and fails.
    if (bytes > 0 || mib === 0) await run('fallocate', ['--length', String(mib === 0 ? bytes + 256 * MIB : bytes), file]);
  }

  /** Keeps `mib` free until `clear`, while the node writes, or frees tens of MiB by purging its Raft log. @param {number} mib */
  hold(mib) {
    fs.mkdirSync(this.others, { recursive: true });
    const file = path.join(this.others, 'held');
    fs.appendFileSync(file, '');
    const adjust = () => {
      const excess = Math.trunc(this.freeMib - mib) * MIB;
      const size = Math.max(0, fs.statSync(file).size + excess);
      if (excess > 0) spawnSync('fallocate', ['--length', String(size), file]);
      if (excess < 0) fs.truncateSync(file, size);
    };
    clearInterval(this.#holding);
    adjust();
    this.#holding = setInterval(adjust, 20);
  }

  /** Returns all that `leave` and `hold` took. */
  clear() {
    clearInterval(this.#holding);
    fs.rmSync(this.others, { recursive: true, force: true });
  }
}

module.exports = { MIB, SmallDisk };
