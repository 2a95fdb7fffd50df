'use strict';
// A burst of calls that each hold much memory never takes a shared worker to its limit, so the calls of other functions succeed.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { test } = require('node:test');
const { until } = require('../lib/wait');
const { Host } = require('./worker-host');

const [LIMIT_MIB, PICTURE_MIB, CALLS] = [320, 20, 16];

/** Waits at the gate `begin`, takes its picture, and holds it until the gate `end` opens. */
async function withPicture({ url, mib, isFetched }) {
  const pass = (gate) => new Promise((resolve) => require('http').get(url + gate, (response) => resolve(response.resume())));
  await pass('begin');
  const picture = isFetched ? await (await fetch(`${url}picture`)).arrayBuffer() : Buffer.alloc(mib << 20, 1);
  await pass('end');
  return picture.byteLength >> 20;
}

/** Only waits at the gate `other`. */
function waits({ url }) {
  return new Promise((resolve) => require('http').get(`${url}other`, (response) => resolve(response.resume().statusCode)));
}

/** The pages of Node.js itself do not count against a worker's limit. */
function privatePeakMib() {
  const status = require('fs').readFileSync('/proc/self/status', 'utf8');
  const [peak, files] = [/VmHWM:\s*(\d+)/, /RssFile:\s*(\d+)/].map((line) => Number(line.exec(status)[1]));
  return (peak - files) >> 10;
}

/** Starts a worker in which another function's call is waiting, and a server whose gates hold requests until they are opened. */
async function start(t) {
  const [waiting, opened, picture] = [{ '/begin': [], '/end': [], '/other': [] }, new Set(), Buffer.alloc(PICTURE_MIB << 20, 1)];
  const server = http.createServer(({ url }, response) => {
    if (url === '/picture') response.end(picture);
    else if (opened.has(url)) response.end();
    else waiting[url].push(response);
  }).listen(0, '127.0.0.1');
  // An idle connection that the server closes could fail a request that reuses it.
  server.keepAliveTimeout = 0;
  await once(server, 'listening');
  t.after(() => server.close().closeAllConnections());
  const host = await new Host().start(t, { isShared: true, memoryMib: LIMIT_MIB });
  host.on('action', (_, reply) => reply({}));
  const [call, peak] = [await host.define(`exports.main = ${withPicture}`), await host.define(`exports.main = ${privatePeakMib}`)];
  const [outcomes, url] = [[], `http://127.0.0.1:${server.address().port}/`];
  const open = (gate) => opened.add(gate) && waiting[gate].splice(0).forEach((response) => response.end());
  const other = (await host.define(`exports.main = ${waits}`))({ url });
  await until(() => waiting['/other'].length === 1);
  return {
    waiting,
    opened,
    outcomes,
    open,
    async assertOtherSucceeds() {
      open('/other');
      assert.deepEqual(await other, { outcome: 'result', value: 200 });
    },
    call: (event) => call({ url, mib: PICTURE_MIB, ...event }).then(({ outcome }) => outcomes.push(outcome)),
    peakMib: async () => (await peak()).value,
  };
}

for (const isFetched of [false, true]) {
  test(`calls that have begun before the first one ${isFetched ? 'fetches' : 'allocates'} its picture fail alone`, async (t) => {
    const { assertOtherSucceeds, call, open, outcomes, peakMib, waiting } = await start(t);
    const calls = Array.from({ length: CALLS }, () => call({ isFetched }));
    await until(() => waiting['/begin'].length === CALLS);
    open('/begin');
    await until(() => waiting['/end'].filter((response) => !response.destroyed).length + outcomes.length >= CALLS, { timeoutMs: 150_000 });
    open('/end');
    await Promise.all(calls);
    assert.deepEqual([...new Set(outcomes)].filter((outcome) => outcome !== 'result'), ['out of memory']);
    // Downloads grow together, so that none may complete.
    assert.ok(isFetched || outcomes.includes('result'));
    await assertOtherSucceeds();
    const peak = await peakMib();
    assert.ok(peak < LIMIT_MIB, `${peak} MiB`);
  });
}

test('after one such call, the calls of a burst that would not fit go elsewhere, and none fails', async (t) => {
  const { assertOtherSucceeds, call, open, opened, outcomes, peakMib, waiting } = await start(t);
  ['/begin', '/end'].forEach(open);
  await call();
  opened.clear();
  const calls = Array.from({ length: CALLS }, () => call());
  await until(() => waiting['/begin'].length + outcomes.length === CALLS + 1);
  ['/begin', '/end'].forEach(open);
  await Promise.all(calls);
  assert.deepEqual([...new Set(outcomes)].sort(), ['refused', 'result']);
  await assertOtherSucceeds();
  assert.ok(await peakMib() < LIMIT_MIB);
});
