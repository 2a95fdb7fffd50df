'use strict';
// Functions on machines that are not as a node expects.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { scratch, start, write } = require('../lib/programs');
const { BINARY } = require('../lib/processes');
const { retry } = require('../lib/wait');
const { Site, stop } = require('../lib/operator');

const hello = path.dirname(write('hello/index.js', 'exports.main = async () => 42;'));

test('where no node can run functions, deploy and invoke give the reason', async () => {
  const site = new Site(19900, { functions_node: path.join(scratch, 'absent') });
  await site.bootstrap();
  const deployed = await site.attempt(['fn', 'deploy', hello]);
  assert.match(deployed.stderr, /warning: a node cannot run functions: .*absent/);
  const { status, stderr } = await site.attempt(['fn', 'invoke', 'hello']);
  assert.notEqual(status, 0);
  assert.match(stderr, /no node can run functions .*absent/);
  assert.doesNotMatch(stderr, /tried for/);
});

test('a node with Node.js 24 runs no function, and says what to run', async () => {
  const old = write('old/node', `#!/bin/sh\n[ "$1" = --version ] && exec echo v24.11.0\nexec '${process.execPath}' "$@"\n`);
  fs.chmodSync(old, 0o755);
  const site = new Site(19960, { functions_node: old });
  const { server } = await site.bootstrap();
  const advice = /is Node\.js v24\.11\.0, but functions need version 26 or later; run `yunbase fn setup --dir \//;
  await retry(async () => assert.match(server.log, advice));
  assert.match((await site.attempt(['fn', 'deploy', hello])).stderr, advice);
  const { status, stderr } = await site.attempt(['fn', 'invoke', 'hello']);
  assert.notEqual(status, 0);
  assert.match(stderr, advice);
});

test('functions run after an upgrade has replaced the program of a running node', async () => {
  const [site, program] = [new Site(19930), path.join(scratch, 'yunbase')];
  const node = await site.bootstrap();
  await stop(node);
  fs.copyFileSync(BINARY, program);
  node.server = start(program, ['serve', '--config', node.config]);
  await retry(() => site.cli('status', '--check'));
  fs.rmSync(program);
  await site.cli('fn', 'deploy', hello);
  assert.match(await site.cli('fn', 'invoke', 'hello'), /42/);
});
