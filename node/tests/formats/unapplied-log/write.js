'use strict';
// Generates data.tar.gz from the folder of format 2, which is at feature level 1. The node writes without finalizing the upgrade, and
// is killed. The state has no write-ahead log, so those writes are only in the Raft log. It has the same requirements as
// ../format-2/write.js.
//
// The committed file was written by version 0.6.0 (commit 1db054cc), the last one that serves below level 5. It stands for data that
// users already have, so this script refuses to overwrite it.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { pack, storedState, unpack } = require('../fixture');
const { enterScratch, start } = require('../release-0.2.0/operator');
const { cli, writeTo } = require('./content');

const ARCHIVE = path.join(__dirname, 'data.tar.gz');

async function main() {
  assert.ok(!fs.existsSync(ARCHIVE), `${ARCHIVE} already exists`);
  enterScratch();
  unpack('format-2', 'data');
  const server = await start();
  const flushed = storedState('data');
  await writeTo('logged');
  assert.equal((await cli('cluster', 'upgrade', 'status')).level, 1);
  await server.kill();
  assert.deepEqual(storedState('data'), flushed);
  pack('data', ARCHIVE);
}

// An unhandled rejection ends the process, which also kills the node.
main();
