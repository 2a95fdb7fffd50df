'use strict';
// The requests in WeChat's protocols: its server API for cloud development, calls that go on to WeChat, and its notices.

const { createCipheriv, createHash, randomBytes } = require('node:crypto');
const { until } = require('../../lib/wait');
const { ENV, NOBODY, form, get, post, send } = require('../client');
const { must } = require('../outcome');
const { APPID, APP_SECRET, OPENID, PUSH, SHOWS_SECRET: shows, callers, execute, newFile, newName, newOrder, servers, withSetting } = require('../shop');

/** @typedef {import('../client').Caller} Caller */
/** @typedef {import('../client').Reply} Reply */
/** @typedef {import('../outcome').Request} Request */

/** These methods have no error number for a key of another environment, or a read-only one. */
const WRONG_KEY = /the key is for environment `other`|this key is read-only/;
const APP_SECRET_OFF = /an AppSecret gives no access/;
const CREDENTIALS = { grant_type: 'client_credential', appid: APPID, secret: APP_SECRET };

/** @type {(caller: Caller, name: string, members: object) => Promise<Reply>} */
const callTcb = ({ token = '' }, name, members) => post(NOBODY, `/tcb/${name}?env=${ENV}&name=coupon&access_token=${token}`, members);
/** @param {string} chain */
const orders = (chain) => ({ query: `db.collection("orders").${chain}` });
/** @param {string} name */
const idOf = (name) => `cloud://${ENV}.${ENV}/${name}`;
const exporting = () => ({ file_path: newName(), ...orders('get()') });

/** A node runs only two jobs at a time. @param {() => Promise<Reply>} start */
async function finished(start) {
  const reply = await start();
  const { job_id } = reply.json;
  if (job_id) await until(async () => (await must(callTcb(callers.key, 'databasemigratequeryinfo', { job_id }))).status !== 'loading');
  return reply;
}

/** @type {Record<string, Partial<Request> & {members: (prepared: any) => object}>} */
const methods = {
  invokecloudfunction: { members: () => ({}), shows },
  databasequery: { members: () => orders('doc("first").get()'), shows },
  databasecount: { members: () => orders('count()') },
  databaseaggregate: { members: () => orders('aggregate().match({_id: "first"}).end()'), shows },
  databaseadd: { members: () => orders('add({data: {note: "new"}})') },
  databaseupdate: { members: () => orders('doc("first").update({data: {count: _.inc(1)}})') },
  databasedelete: { prepare: newOrder, members: (id) => orders(`doc("${id}").remove()`) },
  databasecollectionadd: { members: () => ({ collection_name: newName() }) },
  databasecollectiondelete: { prepare: () => execute({ createCollection: { collection: 'spare' } }), members: () => ({ collection_name: 'spare' }) },
  databasecollectionget: { members: () => ({}) },
  updateindex: { members: () => ({ collection_name: 'ledger', create_indexes: [{ name: newName(), keys: [{ name: newName(), direction: '1' }] }] }) },
  databasemigrateimport: { prepare: () => newFile(newName(), '{}'), members: (file_path) => ({ collection_name: 'ledger', file_path }) },
  databasemigrateexport: { members: exporting },
  databasemigratequeryinfo: {
    prepare: () => must(finished(() => callTcb(callers.key, 'databasemigrateexport', exporting()))),
    members: ({ job_id }) => ({ job_id }),
  },
  uploadfile: { members: () => ({ path: newName() }) },
  batchdownloadfile: { members: () => ({ file_list: [{ fileid: idOf('id.gif'), max_age: 60 }] }) },
  batchdeletefile: { prepare: newFile, members: (name) => ({ fileid_list: [idOf(name)] }) },
};

/** @type {(caller: Caller, action: string, apiName: string, requestData: string) => Promise<Reply>} */
const callWechat = (caller, action, apiName, requestData) => send(caller, 'POST', '/admin', form({ action, envName: ENV, apiName, requestData }));

/** @param {Caller} caller */
const placeOrder = (caller) => callWechat(caller, 'wx.wxPayApi', 'unifiedOrder', JSON.stringify({
  body: 'tea', out_trade_no: `order-${newName()}`, total_fee: 990, openid: OPENID, function_name: 'on_paid',
}));

const paidOrder = async () => servers.wechat.pay.requestPayment((await must(placeOrder(callers.key))).payment);

/** @type {(options: object) => Request['send']} */
const notify = (options) => async (_, notice) => ({ status: await servers.wechat.pay.send(notice, options), text: '' });

/** The URL and the body of a message from WeChat, signed with `token`. @param {string} token */
function pushed(token) {
  const key = Buffer.from(PUSH.aesKey, 'base64');
  const message = Buffer.from(JSON.stringify({ FromUserName: OPENID, MsgType: 'text', MsgId: newName() }));
  const plain = Buffer.concat([randomBytes(16), Buffer.from([0, 0, 0, message.length]), message, Buffer.from(APPID)]);
  const padding = 32 - (plain.length % 32);
  const cipher = createCipheriv('aes-256-cbc', key, key.subarray(0, 16)).setAutoPadding(false);
  const Encrypt = cipher.update(Buffer.concat([plain, Buffer.alloc(padding, padding)])).toString('base64');
  const [timestamp, nonce] = [String(Math.floor(Date.now() / 1000)), newName()];
  const sign = (text = '') => createHash('sha1').update([token, timestamp, nonce, text].sort().join('')).digest('hex');
  const query = new URLSearchParams({ timestamp, nonce, signature: sign(), msg_signature: sign(Encrypt), echostr: 'echo' });
  return { url: `/wechat/push/${ENV}?${query}`, body: { Encrypt } };
}

/** @type {(token: string) => Request} */
const push = (token) => ({ prepare: async () => pushed(token), send: (caller, { url, body }) => post(caller, url, body) });
/** @type {(token: string) => Request} */
const checkPushUrl = (token) => ({ send: (caller) => get(caller, pushed(token).url) });

/**
 * The two rows of a route that takes the AppSecret.
 * @param {string} name
 * @param {Request['send']} request
 * @returns {Record<string, Request>}
 */
function byAppSecret(name, request) {
  const control = `${name}, if \`appsecret_access\``;
  return {
    [name]: { send: request, refusal: APP_SECRET_OFF, control },
    [control]: { send: (caller) => withSetting('appsecret_access', () => request(caller, undefined)) },
  };
}

/** @type {Record<string, Request>} */
const requests = {
  ...byAppSecret('/cgi-bin/token', (caller) => get(caller, `/cgi-bin/token?${new URLSearchParams({ env: ENV, ...CREDENTIALS })}`)),
  ...byAppSecret('/cgi-bin/stable_token', (caller) => post(caller, `/cgi-bin/stable_token?env=${ENV}`, CREDENTIALS)),
  ...byAppSecret('/wechat/api/{env}/{*path}', (caller) => get(caller, `/wechat/api/${ENV}/wxaapi/newtmpl/gettemplate?${new URLSearchParams(CREDENTIALS)}`)),
  "/wechat/api/{env}/{*path}, /tcb with the caller's token": {
    send: ({ token = '' }) => post(NOBODY, `/wechat/api/${ENV}/tcb/databasequery?access_token=${token}`, orders('doc("first").get()')),
    shows,
    refusal: WRONG_KEY,
  },

  '/admin wx.openApi': { send: (caller) => callWechat(caller, 'wx.openApi', 'subscribeMessage.getTemplateList', ''), shows: /Order shipped/ },
  '/admin wx.wxPayApi': { send: placeOrder, shows: /prepay/ },

  '/v1/functions/{name}, a payment callback': { prepare: paidOrder, send: (caller) => post(caller, `/v1/functions/on_paid?env=${ENV}`), shows },

  '/wechat/pay/{env}': { prepare: paidOrder, send: notify({}) },
  '/wechat/pay/{env}, a wrong signature': { prepare: paidOrder, send: notify({ foreignKey: true }), control: '/wechat/pay/{env}' },
  '/wechat/pay/{env}, a wrong APIv3 key': { prepare: paidOrder, send: notify({ apiV3Key: 'x'.repeat(32) }), control: '/wechat/pay/{env}' },
  '/wechat/push/{env}': push(PUSH.token),
  '/wechat/push/{env}, a wrong token': { ...push('wrong'), control: '/wechat/push/{env}' },
  '/wechat/push/{env}, the check of the URL': checkPushUrl(PUSH.token),
  '/wechat/push/{env}, the check with a wrong token': { ...checkPushUrl('wrong'), control: '/wechat/push/{env}, the check of the URL' },
};
for (const [name, { members, ...more }] of Object.entries(methods)) {
  requests[`/tcb ${name}`] = { send: (caller, prepared) => finished(() => callTcb(caller, name, members(prepared))), refusal: WRONG_KEY, ...more };
}

module.exports = requests;
