'use strict';
// Generates data.tar.gz, repository.tar.gz and expected.json in the same way as ../release-0.2.0/write.js, whose contents they include.
//
// The committed files were written by version 0.3.0 (commit 1a3529e5). They stand for data that users already have, so this
// script refuses to overwrite them.

const assert = require('node:assert/strict');
const { createPublicKey } = require('node:crypto');
const fs = require('node:fs');
const { retry } = require('../../lib/wait');
const { Pay } = require('../../wechat/stand-in/pay');
const client = require('../client');
const { FUTURE } = require('../format-1/content');
const { ENV, FUTURE_ENV, KEY, OPERATOR, WECHAT } = require('../release-0.2.0/content');
const { cli, execute, rpc } = require('../release-0.2.0/operator');
const { deploy, file, putFile, write } = require('../release-0.2.0/write');
const { HTTP_ADDRESS } = require('../server');
const content = require('./content');
const { cloudPay, push, scan, withOutside } = require('./outside');

const { APP, EDITOR, ORDERS, OUTSIDE_URL, REFUND } = content;
const pay = new Pay('1900000110', [APP.appid]);

/** @param {string} number @param {number} fen @param {string} callback @returns {Promise<Record<string, string>>} */
async function placeOrder(number, fen, callback) {
  const placed = await cloudPay('unifiedOrder', { body: '茶', out_trade_no: number, total_fee: fen, openid: 'o-ann', env_id: FUTURE_ENV, function_name: callback });
  assert.ok(placed.payment, JSON.stringify(placed));
  return placed.payment;
}

async function writePayments() {
  const env = FUTURE_ENV;
  await rpc('Auth/SetWechat', { env, ...APP, baseUrl: OUTSIDE_URL });
  await rpc('Wechat/SetPayMerchant', { env, ...pay.credentials, baseUrl: OUTSIDE_URL });
  await deploy('receiver', "exports.main = async (event) => { if (/undelivered/.test(JSON.stringify(event))) throw new Error('not now'); return { errcode: 0 }; };", {}, env);
  for (const [number, fen] of Object.entries(ORDERS)) {
    const payment = await placeOrder(number, fen, 'receiver');
    if (number === 'open-order') continue;
    const notice = pay.requestPayment(payment);
    assert.equal(await pay.send(notice), 204);
    if (number === 'delivered-order') await pay.send({ ...notice, resource: { ...notice.resource, out_trade_no: 'unknown-order' } });
  }
  // A payment that is refunded before its delivery may be held.
  await retry(async () => assert.equal((await rpc('Payments/ListFinishedPayNotices', { env })).notices.length, 2));
  const refund = { out_trade_no: 'refunded-order', out_refund_no: REFUND.number, total_fee: ORDERS['refunded-order'], refund_fee: REFUND.fen, function_name: 'receiver' };
  assert.ok((await cloudPay('refund', refund)).refund_id);
  await rpc('MessagePush/SetPushApp', { env, appid: APP.appid, ...content.PUSH });
  await push(env, APP.appid, { Content: 'undelivered' });
  return createPublicKey(pay.credentials.privateKey).export({ type: 'spki', format: 'pem' });
}

async function writeExpiringRecords() {
  const env = FUTURE_ENV;
  const merchantKey = await writePayments();
  await rpc('Upstreams/SetAiProvider', { env, provider: content.AI_PROVIDER, key: content.AI_KEY });
  await client.rest(client.apiKey(KEY), `/v1/ai/oracle/chat/completions?env=${env}`, { model: 'small', messages: [] });
  const exported = { env, file_path: 'export.json', query: 'db.collection("things").get()' };
  const { job_id: exportJob } = await client.rest(undefined, `/tcb/databasemigrateexport?access_token=${client.apiKey(KEY)}`, exported);
  await retry(() => rpc('Storage/Stat', { env, path: exported.file_path }));
  return { merchantKey, exportJob };
}

/** WeChat's signatures include the time, so the stand-in needs the node's clock. @param {() => Promise<object | void>} work */
async function inFuture(work) {
  const { now } = Date;
  const offset = Date.parse(`${FUTURE}Z`) - now();
  Date.now = () => now() + offset;
  return withOutside(work, pay).finally(() => (Date.now = now));
}

async function writeOperators() {
  await rpc('Operators/AddOperator', { ...EDITOR, roles: [{ role: 'editor' }] });
  await rpc('Forms/SetForm', { form: { env: ENV, ...content.FORM } });
  await rpc('Forms/SaveFormRow', { env: ENV, collection: 'inbox', values: content.ROW, images: [{ field: 'photo', content: content.PICTURE }] });
  await rpc('WechatSignIn/SetWechatSignIn', { app: { env: FUTURE_ENV, appid: APP.appid } });
  const { accessToken } = await client.rpc(undefined, 'Operators/SignIn', OPERATOR);
  assert.equal((await scan(await client.rpc(accessToken, 'WechatSignIn/BeginWechatLink', { password: OPERATOR.password }))).state, 'linked');
  await rpc('Alerts/SetAlertReceiver', content.RECEIVER);
}

/** @param {string[]} mail */
async function writeMailUser(mail) {
  const { email } = content.MAIL_USER;
  await rpc('CodeSenders/SetCodeSender', { env: ENV, sender: content.SENDER, secret: content.SENDER_SECRET });
  await cli('policy', 'set', 'sign_up_by_code=true');
  const { verification_id } = await client.auth(ENV, 'verification', { email });
  const code = await retry(async () => /** @type {string[]} */ (mail.join().match(/Your code: (\d+)/))[1]);
  const { verification_token } = await client.auth(ENV, 'verification/verify', { verification_id, verification_code: code });
  const { sub } = await client.auth(ENV, 'signup', { ...content.MAIL_USER, verification_token });
  return sub;
}

async function writeHttpFunction() {
  fs.chmodSync(file('web/scf_bootstrap', '#!/bin/bash\nnode app.js\n'), 0o755);
  file('web/app.js', "require('http').createServer((request, response) => response.end(`served ${request.url}`)).listen(9000);");
  const routes = [{ path: '/open', target: 'function:web' }, { path: '/closed', target: 'function:web', enablePathTransmission: true, enableAuth: true }];
  file('project/cloudbaserc.json', JSON.stringify({ functionRoot: 'functions', functions: [{ name: 'web', type: 'HTTP', timeout: 30 }], gateway: { routes } }));
  fs.cpSync('web', 'project/functions/web', { recursive: true });
  await cli('deploy', 'project');
  await cli('policy', 'set', 'invoke.web=true');
}

const lasting = () => withOutside(async ({ mail }) => {
  await writeOperators();
  const mailUid = await writeMailUser(mail);
  await writeHttpFunction();
  await rpc('Upstreams/SetService', { env: ENV, service: content.SERVICE });
  await rpc('Upstreams/SetAiProvider', { env: ENV, provider: content.AI_PROVIDER, key: content.AI_KEY });
  await deploy('receiver', 'exports.main = async ({ Content }) => console.log(`pushed ${Content}`);');
  await rpc('MessagePush/SetPushApp', { env: ENV, appid: WECHAT.appid, ...content.PUSH });
  await cli('db', 'index', 'create', 'inbox', 'name', '--text', '--wait');
  await execute({ insert: { collection: 'inbox', documents: [{ _id: 'public', public: true }] } });

  const { key: publishableKey } = await rpc('PublishableKeys/CreatePublishableKey', { env: ENV });
  const { key: revokedPublishableKey } = await rpc('PublishableKeys/CreatePublishableKey', { env: ENV });
  await rpc('PublishableKeys/DeletePublishableKey', { env: ENV, key: revokedPublishableKey });
  await putFile(ENV, 'linked.txt', 'linked');
  const [link] = (await rpc('FileLinks/GetLastingLinks', { env: ENV, paths: ['linked.txt'] })).links;
  return { mailUid, publishableKey, revokedPublishableKey, link };
});

/** With a result for every environment, no drill is due when the test opens the folder. */
async function last() {
  await rpc('Restores/SetDrillInterval', { everyS: content.DRILL_EVERY_S });
  const { environments } = await rpc('Cluster/ListEnvironments');
  for (const { name } of environments) await rpc('Restores/RequestDrill', { env: name });
  return retry(async () => {
    const { drills, requested } = await rpc('Restores/ListDrills');
    assert.deepEqual([drills.length, requested], [environments.length, []]);
    return { drills };
  });
}

const additions = { variables: { YUNBASE_PUBLIC_URL: `http://${HTTP_ADDRESS}` }, expiring: () => inFuture(writeExpiringRecords), lasting, last };

if (require.main === module) write(__dirname, additions);

module.exports = { additions, inFuture, pay, placeOrder };
