'use strict';
// Generates data.tar.gz, repository.tar.gz, yunbase.recovery and expected.json in the same way as ../release-0.3.0/write.js, whose
// contents they include. Run it as root: the recovery file names the node's user, who must exist wherever root runs the test.
//
// The committed files were written by version 0.4.0 (commit c5a7ee3c). They stand for data that users already have, so this
// script refuses to overwrite them.

const assert = require('node:assert/strict');
const { retry } = require('../../lib/wait');
const client = require('../client');
const { COPY_ENV, ENV, FUTURE_ENV, USER } = require('../release-0.2.0/content');
const { archived, execute, rpc } = require('../release-0.2.0/operator');
const { createCollection, deploy, write } = require('../release-0.2.0/write');
const { AI_KEY, APP, PUSH, SENDER, SENDER_SECRET } = require('../release-0.3.0/content');
const { cloudPay, payRecords } = require('../release-0.3.0/outside');
const { additions: previous, inFuture, pay, placeOrder } = require('../release-0.3.0/write');
const content = require('./content');
const { configure, recoveryFileIn, save } = require('./recovery');
const { accessToken, makeCalls, pushVirtualPayment } = require('./requests');

const { ERASURES, OPENIDS, ORDER_FEN, REFUND_FEN } = content;

/** No two runs have the same outcome. Its timer counts as an effect, without which a first attempt is not stored. */
const DICE = `exports.main = async ({ fails }) => {
  await new Promise((resolve) => setTimeout(resolve, 1));
  const roll = Math.random().toFixed(15);
  if (fails) throw new Error('rolled ' + roll);
  return { roll, text: '骰子' };
};`;
/** Records the notices that are delivered during the test. */
const CASHIER = `exports.main = async ({ outTradeNo, outRefundNo, totalFee, refundFee }) => {
  const data = { number: outRefundNo || outTradeNo, fen: String(refundFee || totalFee) };
  if (!data.number.startsWith('settled')) {
    const cloud = require('wx-server-sdk');
    cloud.init();
    await cloud.database().collection('receipts').add({ data });
  }
  return { errcode: 0 };
};`;

/** @param {keyof typeof content.POLICIES} env */
const writePolicy = (env) => rpc('Policies/UpdatePolicy', { env, set: Object.entries(content.POLICIES[env]).map(([name, value]) => ({ name, value })) });

/** Creates a user who writes a document and then links WeChat. @param {string} openid */
async function writeLinkedUser(openid) {
  const { sub: uid, access_token, refresh_token: refreshToken } = await client.auth(FUTURE_ENV, 'signin/anonymously');
  await execute({ insert: { collection: 'profiles', documents: [{ _id: openid, _openid: uid }] } }, FUTURE_ENV);
  const code = { provider_id: APP.appid, provider_code: openid, provider_params: { provider_code_type: 'open_id', appid: APP.appid } };
  const { provider_token } = await client.auth(FUTURE_ENV, 'provider/token', code);
  await client.rest(access_token, `/auth/v1/user/provider/bind?client_id=${FUTURE_ENV}`, { provider_token });
  return { uid, refreshToken: (await client.auth(FUTURE_ENV, 'token', { grant_type: 'refresh_token', refresh_token: refreshToken })).refresh_token };
}

async function writeUsers() {
  const env = FUTURE_ENV;
  await createCollection(env, 'profiles');
  const linkedUser = await writeLinkedUser(OPENIDS.linked);
  const { uid: removedUid } = await writeLinkedUser(OPENIDS.removed);
  await rpc('Auth/DeleteUser', { env, uid: removedUid });
  await rpc('Auth/CreateUser', { env, ...USER });
  for (const address of Object.values(content.ADDRESSES)) await rpc('UserAddresses/SetUserAddress', { env, user: USER.username, address });
  return { linkedUser, removedUid };
}

/** @param {string} userToken */
async function writeCalls(userToken) {
  await deploy('dice', DICE, {}, FUTURE_ENV);
  const outcomes = await makeCalls(userToken, 1);
  assert.ok(Object.values(outcomes).every(({ roll }) => roll), JSON.stringify(outcomes));
  return outcomes;
}

/** @param {string} order @param {string} number @param {string} [callback] */
async function refund(order, number, callback, fen = REFUND_FEN) {
  const request = { out_trade_no: order, out_refund_no: number, total_fee: ORDER_FEN, refund_fee: fen, function_name: callback };
  assert.ok((await cloudPay('refund', request)).refund_id);
}

/** Returns the notices that WeChat Pay has yet to send. */
async function writePayments() {
  const paid = async (/** @type {string} */ number) => pay.requestPayment(await placeOrder(number, ORDER_FEN, 'cashier'));
  const pending = async () => (await payRecords('Wechat/ListPayNotices')).filter((notice) => notice.function === 'cashier');
  const deliver = async (/** @type {import('../../wechat/stand-in/pay').Notice} */ notice) => {
    assert.equal(await pay.send(notice), 204);
    await retry(async () => assert.deepEqual(await pending(), []));
  };
  await execute({ createCollection: { collection: 'receipts' } }, FUTURE_ENV);
  await deploy('cashier', CASHIER, {}, FUTURE_ENV);
  await deliver(await paid('settled-order'));
  await refund('settled-order', 'settled-refund', 'cashier');
  await deliver(pay.completeRefund('settled-refund'));

  const held = await paid('held-order');
  // From 0.5.0, only a full refund holds a payment. In the files of 0.4.0, this one is of REFUND_FEN.
  await refund('held-order', 'silent-refund', undefined, ORDER_FEN);
  assert.equal(await pay.send(held), 204);
  await retry(async () => assert.match((await pending())[0].lastError, /^held/));

  pay.refundIntervalMs = 0;
  await refund('settled-order', 'late-refund', 'cashier');
  return [await paid('late-order'), pay.completeRefund('late-refund')];
}

async function writeVirtualPayment() {
  const files = [
    { path: 'index.js', text: 'exports.main = async () => ({ ErrCode: 0, ErrMsg: String(Math.random()) });' },
    { path: 'config.json', text: '{"sharedWorker": false}' },
  ];
  await rpc('Functions/DeploySource', { env: FUTURE_ENV, name: 'goods', force: true, config: { timeoutS: 30 }, files });
  const routes = [...PUSH.routes, { kind: content.VIRTUAL_PAYMENT.Event, function: 'goods' }];
  await rpc('MessagePush/SetPushApp', { env: FUTURE_ENV, appid: APP.appid, ...PUSH, routes });
  return pushVirtualPayment();
}

async function payIds() {
  const lists = await Promise.all(['Payments/ListPayOrders', 'Wechat/ListPayNotices', 'Payments/ListFinishedPayNotices'].map((method) => payRecords(method)));
  return lists.flat().map(({ id }) => id);
}

async function writeExpiringRecords() {
  const earlierIds = await payIds();
  await writePolicy(FUTURE_ENV);
  const users = await writeUsers();
  const outcomes = await writeCalls(await accessToken(users.linkedUser.refreshToken));
  const pushAnswer = await writeVirtualPayment();
  const lateNotices = await writePayments();
  return { ...users, outcomes, pushAnswer, lateNotices, addedPayIds: (await payIds()).filter((id) => !earlierIds.includes(id)) };
}

const expiring = async () => ({ ...await previous.expiring(), ...await inFuture(writeExpiringRecords) });

async function lasting() {
  const earlier = await previous.lasting();
  await writePolicy(ENV);
  await rpc('Upstreams/SetAiProvider', { env: ENV, provider: content.REASONING_PROVIDER, key: AI_KEY });
  await rpc('CodeSenders/SetCodeSender', { env: ENV, sender: { ...SENDER, notice: content.SENDER_NOTICE }, secret: SENDER_SECRET });
  await rpc('Forms/SetForm', { form: { env: FUTURE_ENV, collection: 'profiles', title: 'Profiles', fields: [content.LABELLED_FIELD] } });
  /** @type {Record<string, string>} */
  const erasedUids = {};
  for (const username of Object.keys(ERASURES)) {
    erasedUids[username] = (await rpc('Auth/CreateUser', { env: ENV, username, password: USER.password })).user.uid;
    await execute({ insert: { collection: 'inbox', documents: [{ _id: username, _openid: erasedUids[username] }] } });
  }
  return { ...earlier, erasedUids };
}

/** The erasures follow all stages, so a restore of any stage must repeat them. @param {string} destination */
async function last(destination) {
  for (const [user, keep] of Object.entries(ERASURES)) await rpc('PersonalData/EraseUser', { env: ENV, user, keep });
  await writePolicy(COPY_ENV);
  await rpc('Restores/SetTransferSettings', { settings: content.TRANSFER_SETTINGS });
  await save(recoveryFileIn(destination));
  const changed = Date.now();
  const drills = await previous.last();
  for (const env of [ENV, COPY_ENV]) await archived(changed, env);
  return drills;
}

/** @param {string} destination */
const additions = (destination) => ({ ...previous, configure, expiring, lasting, last: () => last(destination) });

if (require.main === module) write(__dirname, additions(__dirname));

module.exports = { additions };
