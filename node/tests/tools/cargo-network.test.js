'use strict';
// `deploy/cargo` runs tests without a network. A script that prints its network stands in for cargo.

const assert = require('node:assert/strict');
const { execFileSync, spawnSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { test } = require('node:test');

const skip = spawnSync('unshare', ['--net', 'true']).status !== 0 && 'creating a network namespace needs root';

test('tests have only loopback; fetching and building keep the network', { skip }, (t) => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-cargo-'));
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const script = `#!/bin/sh
    if [ "$(readlink /proc/self/ns/net)" = '${fs.readlinkSync('/proc/self/ns/net')}' ]; then echo "$1 outside"
    else echo "$1 $(ip -brief link show up | cut -d' ' -f1)"; fi`;
  fs.writeFileSync(path.join(folder, 'cargo'), script, { mode: 0o755 });
  const env = { ...process.env, PATH: `${folder}:${process.env.PATH}`, YUNBASE_CACHE: folder, CARGO_TARGET_DIR: folder, ROCKSDB_LIB_DIR: folder };
  const cargo = (...words) => execFileSync(path.join(__dirname, '../../../deploy/cargo'), words, { env, encoding: 'utf8' });
  assert.equal(cargo('test'), 'fetch outside\ntest lo\n');
  assert.equal(cargo('nextest', 'run', '--offline'), 'nextest lo\n');
  assert.equal(cargo('build'), 'build outside\n');
});
