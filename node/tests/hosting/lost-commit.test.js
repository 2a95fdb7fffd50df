'use strict';
// js-sdk 3 behind each proxy file in deploy/install/proxy, when a stand-in for the node fails during a transaction.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { createRequire } = require('node:module');
const path = require('node:path');
const { test } = require('node:test');
const { FILES, startProxy } = require('./proxy-files');

process.env.TENCENTCLOUD = 'true';
const cloudbase = createRequire(path.resolve(process.env.YUNBASE_JS3_DIR || `${__dirname}/../clients/js-sdk-3`, 'package.json'))('@cloudbase/js-sdk');

const PORT = 24870;
const HOST = `127.0.0.1:${PORT}`;

/** Starts the stand-in and a proxy. The stand-in drops the requests that match `drops`. */
async function behind(t, file, drops) {
  const node = http.createServer((request, response) => {
    if (drops?.test(request.url)) return void request.socket.destroy();
    if (request.url.endsWith('/commit')) node.commits++;
    response.statusCode = request.url.includes('/busy/') ? 503 : 200;
    response.setHeader('content-type', 'application/json').end(JSON.stringify({ transactionId: 't', updated: 1 }));
  });
  Object.assign(node, { commits: 0, stop: () => node.close().closeAllConnections() });
  t.after(node.stop);
  await once(node.listen(0, '127.0.0.1'), 'listening');
  await startProxy(t, file, PORT, Array(3).fill('127.0.0.1'), node.address().port);
  const app = cloudbase.init({ env: 'demo', accessKey: 'key' });
  app.registerHost(HOST, 'http');
  return { node, db: app.database() };
}

const update = (db) => db.collection('items').doc('a').update({ stock: 1 });
const add = (db) => db.collection('items').add({ stock: 1 });
function remove(db) {
  const item = db.collection('items').doc('a');
  return item.remove ? item.remove() : item.delete();
}

for (const file of FILES) {
  test(`${file}: a commit throws if the node has stopped, and other responses stay`, async (t) => {
    const { node, db } = await behind(t, file);
    await db.runTransaction(update);
    assert.equal(node.commits, 1);
    const refusal = await fetch(`http://${HOST}/v1/database/instances/i/databases/d/transactions/busy/commit`, { method: 'POST' });
    assert.deepEqual([refusal.status, (await refusal.json()).transactionId], [503, 't']);
    await assert.rejects(db.runTransaction((transaction) => update(transaction).then(node.stop)), /fetch failed/);
    assert.ok([502, 503].includes((await fetch(`http://${HOST}/v1/functions/a`)).status));
  });

  test(`${file}: a commit throws if the node fails while it has it`, async (t) => {
    const { db } = await behind(t, file, /commit/);
    await assert.rejects(db.runTransaction(update), /fetch failed/);
  });

  test(`${file}: a lost write throws, inside and outside a transaction`, async (t) => {
    const { node, db } = await behind(t, file, /documents/);
    for (const change of [update, add, remove]) {
      await assert.rejects(change(db), Error, change.name);
      await assert.rejects(db.runTransaction(change), Error, `${change.name} in a transaction`);
    }
    assert.equal(node.commits, 0);
  });
}
