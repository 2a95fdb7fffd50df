'use strict';
// The shop of docs/guides/payments.md on three nodes of `yunbase dev`, which has a test merchant and an outbox, and then under
// `yunbase serve`, which has neither. The tests run in order.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const test = require('node:test');
const { createPhone } = require('../clients/mini-program/client-phone');
const { Site } = require('../lib/operator');
const { codeOf } = require('../lib/pages');
const { BINARY } = require('../lib/processes');
const { run, scratch, start, succeed, write } = require('../lib/programs');
const { retry } = require('../lib/wait');

const PORT = 27960;
const STAFF = `const cloud = require('wx-server-sdk');
cloud.init();
exports.main = async ({ method, request }) => {
  const call = method === 'send' ? cloud.openapi.subscribeMessage.send(request) : cloud.cloudPay[method](request);
  return call.catch(({ errCode, errMsg }) => ({ threw: errCode, errMsg }));
};`;
const REFUNDED = `const cloud = require('wx-server-sdk');
cloud.init();
exports.main = async ({ outRefundNo, refundStatus }) => {
  await cloud.database().collection('refunds').add({ data: { _id: outRefundNo, refundStatus } });
  return { errcode: 0 };
};`;
const MESSAGE = { touser: 'dev-ann', templateId: 'shipped', page: 'pages/order', data: { thing1: { value: 'Concert' } } };
const ONLY_DEV = /only on a development node/;

const folder = path.join(scratch, 'cluster');
const repo = ['--repo', path.join(scratch, 'backups')];
const dev = (...words) => succeed(BINARY, ['dev', ...words, '--dir', folder]);
const startDev = () => dev('--detach', '--nodes', '3', '--port', String(PORT + 10));
const site = new Site(PORT);
/** What the development cluster had when it was copied. */
let left;

const staff = (method, request, on = site) => on.value('fn', 'invoke', 'staff', '-d', JSON.stringify({ method, request }));
const refund = (outTradeNo, outRefundNo) => staff('refund', { outTradeNo, outRefundNo, totalFee: 990, refundFee: 90, functionName: 'refunded' });
const orders = () => site.rows('wechat', 'test-orders');
const stateOf = async (number) => (await orders()).find((order) => order.number === number).state;
const hasTickets = (count) => retry(async () => assert.equal((await site.ids('tickets')).length, count));

/** A phone whose user answers every question with `phone.agrees`. */
function launch(devUser, url) {
  const { wx, client } = createPhone();
  const phone = { wx, agrees: true, questions: [], native: [] };
  Object.defineProperties(wx, {
    requestPayment: { configurable: true, value: (options) => phone.native.push(options) },
    showModal: {
      value({ title, content, success }) {
        phone.questions.push(`${title}: ${content}`);
        success({ confirm: phone.agrees });
      },
    },
  });
  client.install({ url, devUser });
  wx.cloud.init({ env: site.env });
  return phone;
}

/** Places an order as the page of the manual does. */
async function checkout({ wx } = launch('ann', site.url)) {
  const { result: payment } = await wx.cloud.callFunction({ name: 'checkout', data: { item: 'concert' } });
  return { payment, number: (await orders())[0].number };
}

test.before(async () => {
  await startDev();
  const { env, secretId, secretKey } = JSON.parse(fs.readFileSync(path.join(folder, 'dev.json'), 'utf8'));
  Object.assign(site, { env, secretId, secretKey });
  site.variables.YUNBASE_ENV = env;

  const [projectFile, checkoutSource, paid] = codeOf('guides/payments.md#taking-a-payment');
  const project = JSON.parse(projectFile);
  project.collections.refunds = { rules: 'ADMINONLY' };
  Object.assign(project.functions, { staff: { timeout: 20 }, refunded: { callers: ['@wechat'], timeout: 20 } });
  write('shop/yunbase.json', JSON.stringify(project));
  for (const [name, source] of Object.entries({ checkout: checkoutSource, paid, staff: STAFF, refunded: REFUNDED })) write(`shop/${name}/index.js`, source);
  write('shop/staff/config.json', JSON.stringify({ permissions: { openapi: ['subscribeMessage.send'] } }));
  await site.cli('deploy', path.join(scratch, 'shop'));
  await site.cli('db', 'insert', 'goods', JSON.stringify({ _id: 'concert', name: 'Concert', price: 990 }));
});
test.after(() => run(BINARY, ['dev', 'stop', '--dir', folder]));

test('the client asks its user to pay or cancel, and leaves other orders to WeChat', async () => {
  const [ann, bob] = ['ann', 'bob'].map((name, index) => launch(name, `http://127.0.0.1:${PORT + 20 + 10 * index}`));
  const { payment, number } = await checkout();
  await assert.rejects(bob.wx.requestPayment(payment), { errMsg: /^requestPayment:fail .*placed for `dev-ann`/ });
  await assert.rejects(ann.wx.requestPayment({ ...payment, signType: 'MD5' }), { errMsg: /signature does not match/ });
  await assert.rejects(ann.wx.requestPayment({ ...payment, nonceStr: 'other' }), { errMsg: /signature does not match/ });
  ann.agrees = false;
  const cancelled = await new Promise((fail) => assert.equal(ann.wx.requestPayment({ ...payment, fail }), undefined));
  assert.equal(cancelled.errMsg, 'requestPayment:fail cancel');
  assert.equal(await stateOf(number), 'NOTPAY');

  ann.agrees = true;
  assert.equal((await ann.wx.requestPayment(payment)).errMsg, 'requestPayment:ok');
  await hasTickets(1);
  await assert.rejects(ann.wx.requestPayment(payment), { errMsg: /paid already/ });
  assert.deepEqual([ann.questions.length, bob.questions.length], [2, 0]);
  assert.match(ann.questions[0], /Concert ¥9\.90/);

  const real = { ...payment, package: 'prepay_id=wx201410272009395522657a690389285100' };
  ann.wx.requestPayment(real);
  assert.deepEqual(ann.native, [real]);
  assert.deepEqual(await site.findings(/^pay_/), []);
});

test('subscription messages go to the outbox', async () => {
  for (const value of ['first', 'second']) assert.equal((await staff('send', { ...MESSAGE, data: { thing1: { value } } })).errCode, 0);
  assert.equal((await staff('send', { ...MESSAGE, data: { thing1: { value: 'x'.repeat(21) } } })).threw, 47003);
  const messages = (await site.rows('wechat', 'outbox')).map(({ touser, template_id, page, data }) => [touser, template_id, page, data]);
  assert.deepEqual(messages, ['second', 'first'].map((thing1) => ['dev-ann', 'shipped', 'pages/order', { thing1 }]));
});

test('an order outlasts a restart, and is paid from the command line and refunded', async () => {
  const { number } = await checkout();
  await dev('stop');
  await startDev();
  await site.refuses(['wechat', 'test-orders', '--pay', 'absent'], 4, /no order `absent`/);
  assert.match((await site.value('wechat', 'test-orders', '--pay', number)).transaction_id, /^\d{28}$/);
  await hasTickets(2);
  assert.equal((await refund(number, 'refund-1')).resultCode, 'SUCCESS');
  await retry(async () => assert.deepEqual(await site.documents('refunds'), [{ _id: 'refund-1', refundStatus: 'SUCCESS' }]));
  assert.deepEqual((await orders()).map(({ state, refunded }) => [state, refunded]), [['REFUND', 90], ['SUCCESS', 0]]);
});

test("a restore takes back neither the merchant's orders nor the outbox", async () => {
  const { number } = await checkout();
  await site.cli('backup', 'create', ...repo);
  await site.cli('wechat', 'test-orders', '--pay', number);
  await hasTickets(3);
  await retry(async () => assert.deepEqual(await site.rows('wechat', 'notices'), []));
  await staff('send', MESSAGE);
  await site.cli('backup', 'restore', ...repo, '--yes');
  assert.equal((await site.ids('tickets')).length, 2);
  assert.equal((await staff('queryOrder', { outTradeNo: number })).tradeState, 'SUCCESS');
  assert.equal((await site.rows('wechat', 'outbox')).length, 3);
  await site.cli('wechat', 'notices', '--retry', 'undone');
  await hasTickets(3);
});

test('a paused environment keeps a stored notice, an unsent one and an unpaid order', async () => {
  await retry(async () => assert.deepEqual(await site.rows('wechat', 'notices'), []));
  const [delivered] = await orders();
  await site.cli('policy', 'set', 'triggers=false');
  const [paid, unpaid] = [await checkout(), await checkout()];
  await site.cli('wechat', 'test-orders', '--pay', paid.number);
  assert.equal((await refund(delivered.number, 'refund-2')).resultCode, 'SUCCESS');
  assert.deepEqual([(await site.rows('wechat', 'notices')).length, (await site.rows('wechat', 'orders')).length], [1, 2]);
  await site.cli('backup', 'create', ...repo);
  await dev('stop');
  left = { delivered, unpaid };
});

/** Resumes the environment, and checks that nothing of the test merchant or the outbox works in it. */
async function assertNoTestPayment(on) {
  const { delivered, unpaid } = left;
  await on.refuses(['wechat', 'test-orders', '--pay', unpaid.number], 5, ONLY_DEV);
  await on.refuses(['wechat', 'test-orders'], 5, ONLY_DEV);
  await on.refuses(['wechat', 'outbox'], 5, ONLY_DEV);
  const body = JSON.stringify({ access_token: '', payment: unpaid.payment, confirm: true });
  assert.equal((await fetch(`${on.url}/wechat/test-pay/${on.env}`, { method: 'POST', body })).status, 404);
  for (const subMchId of [undefined, 'test-merchant']) {
    const order = { subMchId, body: 'Concert', outTradeNo: 'under-serve', totalFee: 990, openid: 'dev-ann', functionName: 'paid' };
    assert.equal((await staff('unifiedOrder', order, on)).threw, -601001);
  }
  assert.equal((await staff('send', MESSAGE, on)).threw, -601001);

  const [pending, open] = [await on.rows('wechat', 'notices'), await on.rows('wechat', 'orders')];
  assert.deepEqual([pending.length, open.length], [1, 2]);
  await on.cli('policy', 'set', 'triggers=true');
  await on.cli('wechat', 'notices', '--redeliver', `payment/test-merchant/${delivered.number}`);
  for (const { id } of open) await on.attempt(['wechat', 'orders', '--look-up', id]);
  await retry(async () => assert.deepEqual([await on.rows('wechat', 'notices'), await on.rows('wechat', 'orders')], [[], []]));
  const finished = await on.rows('wechat', 'notices', '--finished');
  assert.equal(finished.filter((notice) => /from the test merchant/.test(JSON.stringify(notice))).length, 2);
  assert.deepEqual([(await on.ids('tickets')).length, await on.ids('refunds')], [3, ['refund-1']]);
}

test('serve makes and delivers no test payment from a copy of the folder', async () => {
  const copy = path.join(scratch, 'copy');
  fs.cpSync(folder, copy, { recursive: true, verbatimSymlinks: true, filter: (file) => !fs.lstatSync(file).isSocket() });
  fs.rmSync(folder, { recursive: true });
  const servers = [1, 2, 3].map((number) => {
    const config = path.join(copy, `node${number}/yunbase.toml`);
    fs.writeFileSync(config, fs.readFileSync(config, 'utf8').replaceAll(folder, copy));
    return start(BINARY, ['serve', '--config', config]);
  });
  await Promise.all(servers.map((server, index) => server.ready(`http://127.0.0.1:${PORT + 10 + 10 * index}`)));
  await assertNoTestPayment(site);
  await Promise.all(servers.map((server) => server.kill()));
});

test('nor from a restored backup', async () => {
  const server = new Site(PORT + 40);
  server.variables.YUNBASE_ENV = server.env = site.env;
  await server.bootstrap({ bootstrap_env: '' });
  await server.cli('backup', 'restore', ...repo, '--yes');
  await assertNoTestPayment(server);
});
