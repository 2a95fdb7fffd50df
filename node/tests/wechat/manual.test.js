'use strict';
// The shop of docs/guides/payments.md and the first payment of docs/start/go-live.md work as they are written, and refuse forged notices.

const test = require('node:test');
const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
require('../clients/js/own-cluster')({ portOffset: 765, count: 1 });
const harness = require('../functions/harness');
const { codeOf } = require('../lib/pages');
const { until } = require('../lib/wait');
const { setUp } = require('./fixture');

const { call, cliAside, db, folderOf } = harness;
const REFUSED = { code: 'PERMISSION_DENIED', message: /callers/ };
const documents = async (name) => (await db().collection(name).get()).data;

let wechat, cli, ann;

test.before(async () => {
  await cliAside('policy', 'preset', 'production');
  const fixture = await setUp(harness, []);
  ({ wechat, cli } = fixture);
  ann = { token: await fixture.signIn('o-ann') };
  const [{ file }, { mchId, privateKey, certificateSerial, apiV3Key, publicKey, publicKeyId }] = [fixture, wechat.pay.credentials];
  await cli('pay', 'set', mchId, '--private-key-file', file('key.pem', privateKey), '--certificate-serial', certificateSerial,
    '--api-v3-key-file', file('v3', apiV3Key), '--public-key-file', file('pub.pem', publicKey), '--public-key-id', publicKeyId);

  const [projectFile, checkout, paid] = codeOf('guides/payments.md#taking-a-payment');
  const project = folderOf({ checkout, paid });
  fs.writeFileSync(path.join(project, 'yunbase.json'), projectFile);
  await cliAside('deploy', project);
});
test.after(() => wechat.close());

/** Pays, and waits until the callback has accepted the notice. */
async function pay(payment) {
  assert.equal(await wechat.pay.send(wechat.pay.requestPayment(payment)), 204);
  await until(async () => JSON.parse((await cli('notices', '-o', 'json')).stdout).length === 0);
}

test('the shop issues one ticket for a payment, and none for a forged notice or a refund', async () => {
  await db().collection('goods').add({ _id: 'concert', name: 'Concert', price: 990 });
  const payment = await call('checkout', { item: 'concert' }, ann);
  const [{ _id: outTradeNo }] = await documents('orders');
  const notice = { resultCode: 'SUCCESS', outTradeNo, totalFee: 990 };
  await assert.rejects(call('paid', notice, ann), REFUSED);
  assert.deepEqual(await call('paid', { refundStatus: 'SUCCESS', outTradeNo, totalFee: 990 }), { errcode: 0 });
  assert.deepEqual(await documents('tickets'), []);

  await pay(payment);
  const tickets = await documents('tickets');
  assert.deepEqual(tickets.map(({ _openid, item }) => [_openid, item]), [['o-ann', 'concert']]);
  assert.deepEqual(await call('paid', notice), { errcode: 0 });
  assert.deepEqual(await documents('tickets'), tickets);
});

test('the first payment is refunded, and its forged notice is refused', async () => {
  const [, config, source] = /echo '(.*)' > pay_test.*\n.*\n([^]*?)\nEND/.exec(codeOf('start/go-live.md#first-payment')[1]);
  await cliAside('env', 'alias', 'add', 'prod');
  await cliAside('fn', 'deploy', path.join(folderOf({ pay_test: { source, ...JSON.parse(config) } }), 'pay_test'));
  await pay((await call('pay_test', {}, ann)).payment);
  await until(async () => /refund SUCCESS/.test((await cliAside('fn', 'logs', 'pay_test')).stdout));
  await assert.rejects(call('pay_test', { returnCode: 'SUCCESS', resultCode: 'SUCCESS', outTradeNo: 'forged' }, ann), REFUSED);
  await cliAside('fn', 'delete', 'pay_test', '--yes');
});
