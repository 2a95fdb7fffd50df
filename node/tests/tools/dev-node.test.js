'use strict';
// The node that `yunbase dev` starts on every system.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const { test } = require('node:test');
const { Cluster } = require('../lib/cluster');
const { write } = require('../lib/programs');
const { BINARY, start } = require('../lib/processes');

const PORT = 28460;

test('a node recovers from a kill, and stops cleanly when its input closes', { timeout: 180_000 }, async (t) => {
  const cluster = new Cluster(PORT, `http://127.0.0.1:${PORT + 10}`);
  // Its input is empty, which does not stop a node without the flag.
  const node = await cluster.bootstrap();
  await cluster.cli('db', 'collection', 'create', 'notes');
  await cluster.cli('db', 'insert', 'notes', '{"_id":"kept"}');
  await cluster.cli('storage', 'cp', write('upload', 'content'), ':file');
  await node.server.kill();

  const server = start(BINARY, ['dev-node', '--config', node.config, '--stop-on-eof'], { env: { PATH: process.env.PATH }, stdio: ['pipe', 'ignore', 'pipe'] });
  t.after(server.kill);
  const closed = once(server.child, 'close');
  server.child.stdin.write('input is no request to stop\n');
  await server.ready(cluster.url);
  assert.match(await cluster.cli('db', 'find', 'notes'), /"kept"/);
  const copy = `${node.config}.download`;
  await cluster.cli('storage', 'cp', ':file', copy);
  assert.equal(fs.readFileSync(copy, 'utf8'), 'content');

  server.child.stdin.end();
  assert.deepEqual(await closed, [0, null], server.log);
  assert.match(server.log, /stopping reason="end of input"[^]*stopped/);
});
