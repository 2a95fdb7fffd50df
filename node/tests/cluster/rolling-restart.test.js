'use strict';
// Three nodes restart in turn behind an nginx without health checks. The callers never retry, like the official SDKs.

const assert = require('node:assert/strict');
const path = require('node:path');
const { test } = require('node:test');
const { ONCE, ORDER, Shop } = require('../functions/orders');
const { start, write } = require('../lib/programs');
const { stop } = require('../lib/operator');

const PORT = 24500;

test('no call fails or runs twice', async (t) => {
  const shop = new Shop(PORT, { trusted_proxies: ['127.0.0.1'] });
  await shop.startThree();
  await shop.cli('db', 'collection', 'create', 'steps');
  await shop.deploy({ order: { source: ORDER } });
  const folder = path.dirname(write('nginx/nginx.pid', ''));
  const config = `daemon off; master_process off; pid ${folder}/nginx.pid; error_log stderr warn; events {}
    http {
      access_log off; ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${folder}/${kind};`).join(' ')}
      upstream nodes { ${shop.nodes.map(({ http }) => `server 127.0.0.1:${http};`).join(' ')} keepalive 64; }
      server {
        listen 127.0.0.1:${PORT};
        location / { proxy_pass http://nodes; proxy_http_version 1.1; proxy_request_buffering off; proxy_set_header Connection ""; }
      }
    }`;
  const nginx = start('nginx', ['-e', 'stderr', '-c', write('nginx/nginx.conf', config)]);
  await nginx.ready(`http://127.0.0.1:${PORT}`);

  const results = new Map();
  let isOver = false;
  const callers = [0, 0, 0, 500, 12_000, 12_000, 12_000].map(async (ms, caller) => {
    for (let count = 0; !isOver; count++) {
      const key = `call-${caller}-${count}`;
      results.set(key, await shop.call({ http: PORT }, key, { ms }).catch(String));
    }
  });
  try {
    await shop.begun('call-4-0', 'call-5-0', 'call-6-0');
    for (const node of shop.nodes) {
      await stop(node);
      await shop.restart(node);
    }
  } finally {
    isOver = true;
  }
  await Promise.all(callers);
  t.diagnostic(`${results.size} calls`);
  assert.deepEqual([...results].filter(([key, result]) => result !== key), []);
  assert.deepEqual(new Set((await shop.steps(...results.keys())).map(String)), new Set([String(ONCE)]));
});
