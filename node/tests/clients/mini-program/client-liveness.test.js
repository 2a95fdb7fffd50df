'use strict';
// Silent and unfit nodes, slow functions and slow lines. All times are simulated.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { fails, watching } = require('./client-phone');
const { BALANCER, FILE_ID, Simulation, URLS } = require('./client-simulation');

const items = (cloud) => cloud.database().collection('items');
const invoke = (cloud) => cloud.callFunction({ name: 'order' });
const upload = (cloud) => cloud.uploadFile({ cloudPath: 'a', filePath: 'a' });
const container = (cloud) => cloud.callContainer({ service: 'shop', method: 'POST' });
/** Each call, and its last request. */
const CALLS = {
  function: [invoke, /order/],
  query: [(cloud) => items(cloud).count(), /database/],
  write: [(cloud) => items(cloud).add({ data: {} }), /database/],
  upload: [upload, /\/storage\//],
  download: [(cloud) => cloud.downloadFile({ fileID: FILE_ID }), /\/storage\//],
};

async function start(urls, settings) {
  const net = new Simulation();
  const cloud = net.launch(urls);
  await net.pass(1000);
  return { net: Object.assign(net, { requests: [] }, settings), cloud };
}

/** Silences the node that gets the first such request, `afterMs` later. */
async function silence(net, pattern, afterMs = 0) {
  await net.until(() => net.sent(pattern).length > 0);
  await net.pass(afterMs);
  net.states[net.sent(pattern)[0].node] = 'silent';
}

const within = (ms, limitMs) => assert.ok(ms <= limitMs, `${ms} ms exceeds ${limitMs} ms`);
const headers = (net, pattern, name) => net.sent(pattern).map(({ header }) => header[name]);
const countKeys = (net, pattern) => new Set(headers(net, pattern, 'Idempotency-Key')).size;
/** The balancer's health check has found the faults. */
const avoidFaults = (net) => (net.choices = Array(1000).fill(net.states.indexOf('fit')));

for (const [entry, urls] of [['several addresses', URLS], ['a balancer', [BALANCER]]]) {
  for (const [name, [call, pattern]] of Object.entries(CALLS)) {
    test(`${entry}: the ${name} leaves a silent node, and keeps its key`, async () => {
      const { net, cloud } = await start(urls);
      const outcome = call(cloud);
      await silence(net, pattern);
      avoidFaults(net);
      within(await net.time(outcome), 6000);
      assert.equal(net.sent(pattern).length, 2);
      if (name !== 'download') assert.equal(countKeys(net, pattern), 1);
      within(await net.time(call(cloud)), 100);
    });
  }

  test(`${entry}: a sign-in leaves a silent node with a new code`, async () => {
    const net = new Simulation();
    const outcome = invoke(net.launch(urls));
    await silence(net, /provider_code/);
    avoidFaults(net);
    within(await net.time(outcome), 6000);
    assert.equal(new Set(net.sent(/provider_code/).map(({ data }) => data)).size, 2);
  });

  test(`${entry}: running and queued calls move together, within WeChat's limit`, async () => {
    const { net, cloud } = await start(urls, { workMs: 500, choices: Array(100).fill(0) });
    const uploads = Array.from({ length: 4 }, () => upload(cloud));
    await silence(net, /\/storage\//);
    const others = Array.from({ length: 8 }, () => [invoke(cloud), items(cloud).count()]).flat();
    await net.pass(1000);
    avoidFaults(net);
    within(await net.time(Promise.all([...uploads, ...others])), 7000);
  });

  test(`${entry}: a function of 50 s is sent once, on a fast or a slow line`, async () => {
    for (const roundTripMs of [50, 1600, 2900, 6000]) {
      const { net, cloud } = await start(urls, { workMs: 50000, roundTripMs });
      assert.equal(await net.time(invoke(cloud)), 50000 + roundTripMs);
      assert.equal(net.sent(/order/).length, 1);
    }
  });

  test(`${entry}: another node's silence delays no slow function or upload`, async () => {
    const { net, cloud } = await start(urls, { workMs: 50000, states: ['fit', 'fit', 'silent'] });
    avoidFaults(net);
    within(await net.time(Promise.all([invoke(cloud), upload(cloud)])), 50100);
    assert.deepEqual(headers(net, /order/, 'X-Yunbase-Attempt'), urls === URLS ? ['1'] : ['1', '2', '3', '4']);
    assert.equal(countKeys(net, /order/), 1);
  });

  test(`${entry}: an upload whose node falls silent after 90 s starts again`, async () => {
    const { net, cloud } = await start(urls, { workMs: 100000 });
    const outcome = upload(cloud);
    await silence(net, /\/storage\//, 90000);
    avoidFaults(net);
    within(await net.time(outcome), 106000);
  });

  test(`${entry}: a watch leaves a silent node, at any point of its heartbeat`, async () => {
    for (let idleMs = 3000; idleMs < 6000; idleMs += 250) {
      const { net, cloud } = await start(urls);
      const { snapshots } = watching(items(cloud));
      await net.pass(idleMs);
      net.states[net.sockets[0].node] = 'silent';
      avoidFaults(net);
      within(await net.until(() => snapshots.length === 2), 9000);
    }
  });

  test(`${entry}: a watch leaves a node that is out of service`, async () => {
    const { net, cloud } = await start(urls);
    const { snapshots } = watching(items(cloud));
    await net.pass(1000);
    net.states[net.sockets[0].node] = 'unfit';
    net.sockets[0].onClose({ code: 1012 });
    within(await net.until(() => snapshots.length === 2), 1000);
  });

  test(`${entry}: a watch of 830 kB starts at 40 kB/s`, async () => {
    const { net, cloud } = await start(urls, { resultBytes: 830000, bytesPerMs: 40 });
    const { snapshots } = watching(items(cloud));
    within(await net.until(() => snapshots.length > 0), 22000);
    assert.deepEqual([net.sockets.length, snapshots[0].docs[0].text.length], [1, 830000]);
    // Its node still answers probes.
    net.sockets[0].isDead = true;
    within(await net.until(() => net.sockets.length > 1), 16000);
  });
}

test('a watch whose result never arrives fails', async () => {
  const { net, cloud } = await start(URLS, { resultBytes: 830000, bytesPerMs: 0.1 });
  const { errors } = watching(items(cloud));
  within(await net.until(() => errors.length > 0), 240000);
  assert.deepEqual([errors[0].errCode, net.sockets.length], [-402002, 4]);
});

test('a gap in reception moves no call', async () => {
  const { net, cloud } = await start(URLS, { workMs: 10000, states: Array(3).fill('silent') });
  const outcome = invoke(cloud);
  await net.pass(3000);
  net.states.fill('fit');
  await net.time(outcome);
  assert.equal(net.sent(/order/).length, 1);
});

test('a balancer without health checks may choose the silent node three times', async () => {
  const { net, cloud } = await start([BALANCER], { states: ['silent', 'fit', 'fit'], choices: [0, 1, 0, 1, 0, 1, 1] });
  within(await net.time(invoke(cloud)), 17000);
});

test('refused calls are repeated until a balancer chooses another node', async () => {
  for (const [call, pattern] of [...Object.values(CALLS), [container, /cloudrun/]]) {
    const refusal = pattern.test('/storage/') ? [1, 0] : [0];
    const { net, cloud } = await start([BALANCER], { states: ['unfit', 'fit', 'fit'], choices: [...Array(10).fill(refusal).flat(), 1, 1] });
    within(await net.time(call(cloud)), 4000);
    assert.equal(net.sent(pattern).length, 11);
    if (call === invoke) assert.deepEqual([countKeys(net, pattern), ...new Set(headers(net, pattern, 'X-Yunbase-Attempt'))], [1, '1']);
  }
});

test('a refusal does not make a later attempt the first', async () => {
  const { net, cloud } = await start(URLS, { states: ['silent', 'unfit', 'fit'] });
  await net.time(invoke(cloud));
  assert.deepEqual(headers(net, /order/, 'X-Yunbase-Attempt'), ['1', '2', '2']);
});

test('endless refusals and failed connections end a call', async () => {
  for (const [state, errCode, attempts] of [['unfit', -501002, 21], ['dead', -1, 9]]) {
    const { net, cloud } = await start([BALANCER], { states: Array(3).fill(state) });
    await fails(net.time(invoke(cloud)), errCode);
    assert.equal(net.sent(/order/).length, attempts);
  }
});

test('a request to a service fails on a silent node, and is not repeated', async () => {
  const { net, cloud } = await start(URLS, { states: ['silent', 'fit', 'fit'] });
  within(await net.time(fails(container(cloud), -1, /may have taken effect/)), 6000);
  await net.time(container(cloud));
  assert.deepEqual(net.sent(/cloudrun/).map(({ node }) => node), [0, 1]);
});

test('phones spread over the addresses, and return to their own after a fault', async () => {
  /** The nodes that one launch sends its calls to. */
  const launch = async (storage, unfit) => {
    const net = new Simulation();
    net.states = net.states.map((state, node) => (node === unfit ? 'unfit' : state));
    await net.time(invoke(net.launch(URLS, storage)));
    return net.sent(/order/).map(({ node }) => node);
  };
  const moves = new Set();
  for (let phones = 0; moves.size < 6; phones++) {
    assert.ok(phones < 200, [...moves].join());
    const storage = new Map();
    const [own] = await launch(storage);
    const [, other] = await launch(storage, own);
    moves.add(`${own} to ${other}`);
    if (phones === 0) assert.deepEqual([await launch(storage, own), await launch(storage), await launch(storage)], [[other], [other], [own]]);
  }
});
