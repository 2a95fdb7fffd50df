'use strict';
// A call whose only effect is outside the database is not run again after a kill, and one that has only asked WeChat Pay is.

const assert = require('node:assert/strict');
const { test } = require('node:test');
const { write } = require('../lib/programs');
const { retry } = require('../lib/wait');
const { startStandIn } = require('../wechat/stand-in');
const { Shop } = require('./orders');

const APPID = 'wx00000000000001';
const shop = new Shop(24620);

/** Runs in a function: does one thing, and waits until the gate has a document. */
async function act({ way, key }) {
  const cloud = require('wx-server-sdk');
  cloud.init();
  const { TCB_CONTEXT_CNFG, TCB_ENV, TENCENTCLOUD_SECRETID, TENCENTCLOUD_SECRETKEY } = process.env;
  const toService = (authorization) => fetch(new URL(`/v1/cloudrun/outside/${way}?env=${TCB_ENV}`, JSON.parse(TCB_CONTEXT_CNFG).URL), { headers: { authorization } });
  const order = { outTradeNo: `order-${way}`, subMchId: '1900000109', nonceStr: 'n' };
  await {
    message: () => cloud.openapi.subscribeMessage.send({ touser: 'o-ann', templateId: 't', data: { thing1: { value: 'a' } } }),
    closing: () => cloud.cloudPay.closeOrder(order),
    query: () => cloud.cloudPay.queryOrder(order),
    service: () => toService(`Bearer ${TENCENTCLOUD_SECRETID}.${TENCENTCLOUD_SECRETKEY}`),
    // The node cannot tell whose this request is, so only the worker marks the call.
    socket: () => toService(key),
    upload: () => cloud.uploadFile({ cloudPath: `upload-${Date.now()}`, fileContent: Buffer.from('a') }),
  }[way]().catch(console.error);
  while ((await cloud.database().collection('gates').count()).total === 0) await new Promise((resolve) => setTimeout(resolve, 200));
  return way;
}

test('after a kill, a call that has sent something is not run again', async (t) => {
  const wechat = await startStandIn({ apps: { [APPID]: 'secret' } });
  t.after(wechat.close);
  const merchant = wechat.pay.credentials;
  await shop.bootstrap();
  await shop.cli('wechat', 'set', APPID, '--secret-file', write('app-secret', 'secret'), '--base-url', wechat.url);
  await shop.cli('wechat', 'pay', 'set', merchant.mchId, '--private-key-file', write('key', merchant.privateKey), '--certificate-serial', merchant.certificateSerial,
    '--api-v3-key-file', write('v3', merchant.apiV3Key), '--public-key-file', write('public', merchant.publicKey), '--public-key-id', merchant.publicKeyId);
  await shop.cli('service', 'set', 'outside', '--url', wechat.url);
  await shop.cli('db', 'collection', 'create', 'gates');
  await shop.deploy({ act: { source: `exports.main = ${act}`, permissions: { openapi: ['subscribeMessage.send'] } } });

  const paths = { message: '/subscribe/send', closing: '/close', query: '/order-query', service: '/service', socket: '/socket' };
  const once = { message: 1, closing: 1, query: 1, service: 1, socket: 1, upload: 1 };
  const counts = async () => ({
    ...Object.fromEntries(Object.entries(paths).map(([way, end]) => [way, wechat.requests.filter(({ path }) => path.endsWith(end)).length])),
    upload: (await shop.rows('storage', 'ls')).length,
  });
  const [node] = shop.nodes;
  const call = (way, attempt) => shop.call(node, `key-${way}`, { name: 'act', attempt, way, key: shop.authorization });
  const firsts = Object.keys(once).map((way) => call(way, 1).catch(() => {}));
  await retry(async () => assert.deepEqual(await counts(), once));
  await node.server.stop('SIGKILL');
  await Promise.all(firsts);
  await shop.restart(node);
  await shop.cli('db', 'insert', 'gates', '{}');

  for (const way of Object.keys(once)) {
    const answer = await call(way, 2);
    assert.equal(answer.code ?? answer, way === 'query' ? way : 'OUTCOME_UNKNOWN', way);
  }
  assert.deepEqual(await counts(), { ...once, query: 2 });
});
