'use strict';
// Message push on three nodes. Tencent's own library signs, encrypts and decrypts in WeChat's place.

const assert = require('node:assert/strict');
const { writeFileSync } = require('node:fs');
const path = require('node:path');
const test = require('node:test');
require('../clients/js/own-cluster')({ portOffset: 780 });
const harness = require('../functions/harness');

const { decrypt, encrypt, getSignature } = require(path.join(process.env.YUNBASE_FUNCTIONS_DIR, 'node_modules/@wecom/crypto'));
const { db, dev, eventually, rows } = harness;
const [APPID, TOKEN, KEY] = ['wx0123456789abcdef', 'token1', 'abcdefghijklmnopqrstuvwxyz0123456789ABCDEFG'];
const RECEIVER = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
exports.main = async (event) => {
  const db = cloud.database();
  if ((await db.collection('broken').where({ mark: event.mark }).count()).total > 0) throw new Error('not now');
  const { OPENID, APPID, SOURCE } = cloud.getWXContext();
  await db.collection('messages').add({ data: { mark: event.mark, identity: [OPENID, APPID, SOURCE] } });
  return event.answer;
};`;

const cli = (...words) => harness.cliAside('auth', 'wechat', ...words);
const soon = (check) => eventually(1, check, 60_000);
const received = async (mark) => (await db().collection('messages').where({ mark }).get()).data;
let marks = 0;
const message = (members) => ({ ToUserName: 'gh_1', FromUserName: 'o-ann', CreateTime: 1, MsgType: 'text', mark: ++marks, ...members });
const event = (Event, members) => message({ MsgType: 'event', Event, ...members });

function urlOf({ token = TOKEN, age = 0, node = 0, encrypted = '', ...more } = {}) {
  const timestamp = String(Math.floor(Date.now() / 1000) - age);
  const sign = (text) => getSignature(token, timestamp, '42', text);
  const query = new URLSearchParams({ timestamp, nonce: '42', signature: sign(''), msg_signature: sign(encrypted), ...more });
  return `${dev.http[node]}/wechat/push/${dev.env}?${query}`;
}

async function post(url, body) {
  const response = await fetch(url, { method: 'POST', body, headers: harness.ANEW });
  const text = await response.text();
  if (!text.includes('Encrypt')) return [response.status, response.ok ? text : ''];
  const { Encrypt, MsgSignature, TimeStamp, Nonce } = JSON.parse(text);
  assert.equal(MsgSignature, getSignature(TOKEN, TimeStamp, Nonce, Encrypt));
  const { message: answer, id } = decrypt(KEY, Encrypt);
  assert.equal(id, APPID);
  return [response.status, JSON.parse(answer)];
}

function push(content, { key = KEY, appid = APPID, ...options } = {}) {
  const encrypted = encrypt(key, typeof content === 'string' ? content : JSON.stringify(content), appid);
  return post(urlOf({ encrypted, ...options }), JSON.stringify({ ToUserName: 'gh_1', Encrypt: encrypted }));
}

test.before(async () => {
  const files = harness.folderOf({});
  for (const [name, text] of Object.entries({ token: TOKEN, key: KEY })) writeFileSync(path.join(files, name), `${text}\n`);
  await Promise.all(['messages', 'broken'].map((name) => db().createCollection(name)));
  await harness.cliAside('deploy', harness.folderOf({ receiver: { source: RECEIVER, timeout: 30, callers: ['@wechat'] } }));
  await cli('push', 'set', APPID, '--token-file', path.join(files, 'token'), '--aes-key-file', path.join(files, 'key'), '--route', '*=receiver');
});

test('the check of the URL is answered only with the right token', async () => {
  assert.equal(await (await fetch(urlOf({ echostr: '<b>' }))).text(), '<b>');
  assert.equal((await fetch(urlOf({ echostr: '<b>', token: 'other' }))).status, 401);
  const [{ url, routes }] = rows('auth', 'wechat', 'push', 'show');
  assert.deepEqual([new URL(url).pathname, routes], [`/wechat/push/${dev.env}`, { '*': 'receiver' }]);
});

test('a message reaches its function once, as its sender, whichever nodes get its repetitions', async () => {
  const text = message({ userInfo: { openId: 'o-forged' } });
  // Two ids that are equal as doubles.
  const withId = (id) => JSON.stringify(text).replace('{', `{"MsgId":${id},`);
  const answers = await Promise.all([0, 1, 2].map((node) => push(withId('9007199254740993'), { node })));
  assert.deepEqual(answers, Array(3).fill([200, 'success']));
  await push(withId('9007199254740992'));
  await soon(() => assert.deepEqual(rows('auth', 'wechat', 'notices'), []));
  assert.deepEqual((await received(text.mark)).map(({ identity }) => identity), Array(2).fill(['o-ann', APPID, 'wx_push']));
});

test("the function's result is the answer where WeChat expects one", async () => {
  // On a busy machine, a function can miss WeChat's five seconds.
  await soon(async () => {
    const [, answer] = await push(message({ answer: { MsgType: 'transfer_customer_service' } }));
    assert.deepEqual({ ...answer, CreateTime: 0 }, { MsgType: 'transfer_customer_service', ToUserName: 'o-ann', FromUserName: 'gh_1', CreateTime: 0 });
  });
  const answer = { ErrCode: 0, ErrMsg: '已发货' };
  await soon(async () => assert.deepEqual(await push(event('xpay_goods_deliver_notify', { answer })), [200, answer]));
  assert.deepEqual(await push(event('wxa_media_check', { answer: { secret: 1 } })), [200, 'success']);
});

test('each of the three copies of an iOS refund query gets the answer', async () => {
  const answer = { ErrCode: 0, IosRefundQueryResponse: { result_code: 1, result_info: 'used', evidence: 'log' } };
  const query = event('xpay_subscribe_ios_refund_query_notify', { answer });
  for (const node of [0, 1, 2]) await soon(async () => assert.deepEqual(await push(query, { node }), [200, answer]));
  assert.equal((await received(query.mark)).length, 1);
});

test('goods count as delivered only if the function returns ErrCode 0', async () => {
  const paid = event('xpay_goods_deliver_notify');
  assert.deepEqual([await push(paid), await push({ ...paid, RetryTimes: 1 })], [[503, ''], [503, '']]);
  await soon(async () => assert.ok((await received(paid.mark)).length > 1));
  const [{ id, last_error: error }] = rows('auth', 'wechat', 'notices');
  assert.match(error, /did not return \{ErrCode: 0\}/);
  await cli('notices', '--discard', id);
});

test('a failed delivery is listed and repeated, and a virtual payment is acknowledged only afterwards', async () => {
  const [paid, checked] = [event('xpay_coin_pay_notify', { answer: { ErrCode: 0 } }), event('wxa_media_check')];
  for (const { mark } of [paid, checked]) await db().collection('broken').add({ mark });
  assert.deepEqual([await push(paid), await push({ ...paid, RetryTimes: 1 }), await push(checked)], [[503, ''], [503, ''], [200, 'success']]);
  await soon(() => assert.deepEqual(rows('auth', 'wechat', 'notices').map(({ id }) => id.split('/')[0]), ['push', 'push']));
  for (const { mark } of [paid, checked]) await db().collection('broken').where({ mark }).remove();
  await soon(() => assert.deepEqual(rows('auth', 'wechat', 'notices'), []));
  assert.deepEqual(await push({ ...paid, RetryTimes: 2 }), [200, { ErrCode: 0 }]);
  for (const { mark } of [paid, checked]) assert.equal((await received(mark)).length, 1);
});

test('what is not in safe mode, or not from WeChat, is refused and listed', async () => {
  const forged = message();
  const [encrypted, signed] = [forged, message()].map((one) => encrypt(KEY, JSON.stringify(one), APPID));
  for (const send of [
    () => post(urlOf(), JSON.stringify(forged)),
    () => post(urlOf({ encrypted: signed }), JSON.stringify({ Encrypt: encrypted })),
    () => post(urlOf({ encrypted }), `<xml><Encrypt>${encrypted}</Encrypt></xml>`),
    ...[{ token: 'other' }, { age: 400 }, { key: 'k'.repeat(43) }, { appid: 'wxother' }].map((options) => () => push(forged, options)),
  ]) assert.deepEqual(await send(), [401, ''], String(send));
  assert.deepEqual(await received(forged.mark), []);
  assert.match(rows('auth', 'wechat', 'notices', '--refused').find(({ id }) => id === `push/${APPID}`).reason, /select safe mode/);
});

test('the event of a virtual payment is refused and listed until it has a route', async () => {
  await cli('push', 'set', APPID, '--route', 'text=receiver');
  const refund = event('xpay_refund_notify', { answer: { ErrCode: 0 } });
  assert.deepEqual(await push(refund), [503, '']);
  await soon(() => assert.match(rows('auth', 'wechat', 'notices')[0].last_error, /--route xpay_refund_notify=FUNCTION/));
  assert.equal(rows('auth', 'wechat', 'pay', 'status')[0].late_notices, 1);
  await cli('push', 'set', APPID, '--route', 'xpay_refund_notify=receiver');
  await soon(async () => assert.deepEqual(await push(refund), [200, { ErrCode: 0 }]));
  assert.equal((await received(refund.mark)).length, 1);
});

test('routes change without the secrets, and a removed Mini Program is refused', async () => {
  await cli('push', 'set', APPID, '--route', 'image=receiver');
  const [text, image] = [message(), message({ MsgType: 'image' })];
  for (const one of [text, image]) assert.deepEqual(await push(one), [200, 'success']);
  await soon(async () => assert.equal((await received(image.mark)).length, 1));
  assert.deepEqual(await received(text.mark), []);
  await assert.rejects(cli('push', 'set', 'wxother', '--route', '*=receiver'), /give its token/);
  await assert.rejects(cli('push', 'set', APPID, '--route', 'a=x', '--route', 'a=y'), /two routes/);
  await cli('push', 'remove', APPID);
  assert.deepEqual(await push(message({ MsgType: 'image' })), [401, '']);
});
