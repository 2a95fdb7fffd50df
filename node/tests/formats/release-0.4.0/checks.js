'use strict';
// Checks what the files of release 0.4.0 hold besides the contents of 0.2.0. It extends the checks of 0.3.0.

const assert = require('node:assert/strict');
const { retry } = require('../../lib/wait');
const client = require('../client');
const { COPY_ENV, ENV, FUTURE_ENV, KEY, OPERATOR, USER } = require('../release-0.2.0/content');
const { execute, rpc } = require('../release-0.2.0/operator');
const previous = require('../release-0.3.0/checks');
const { cloudPay, payRecords, withOutside } = require('../release-0.3.0/outside');
const content = require('./content');
const { configure, recoveryFileIn } = require('./recovery');
const { accessToken, makeCalls, pushVirtualPayment } = require('./requests');

/** @typedef {import('../release-0.3.0/checks').Checks} Checks */

const { columns, lastRequest, pay } = previous;
const { ADDRESSES, OPENIDS, ORDER_FEN, REFUND_FEN } = content;

/** @type {(env: string, collection: string, filter?: object) => Promise<any[]>} */
const find = async (env, collection, filter) => (await execute({ find: { collection, filter } }, env)).found.documents;

/** Checks that ENV, or a copy that was restored after the erasures, has nothing of their users. @param {string} env @param {any} expected */
async function assertErased(env, { erasedUids }) {
  const filter = { _id: { $in: Object.keys(erasedUids) } };
  assert.deepEqual(columns(await find(COPY_ENV, 'inbox', filter), '_id', '_openid'), Object.entries(erasedUids).sort());
  const left = await find(env, 'inbox', filter);
  assert.deepEqual(columns(left, '_id'), [['detached']]);
  assert.notEqual(left[0]._openid, erasedUids.detached);
  const { users } = await rpc('Auth/ListUsers', { env });
  assert.deepEqual(columns(users, 'uid').flat().filter((uid) => Object.values(erasedUids).includes(uid)), []);
}

/** ENV has these at every stage. @type {Checks} */
const environment = {
  'the erased users are gone, except for the document that was kept': (expected) => assertErased(ENV, expected),

  'the second AI provider has its members, and the sender its notice': () => withOutside(async (received) => {
    const { name, maxTokens } = content.REASONING_PROVIDER;
    await client.rest(client.apiKey(KEY), `/v1/ai/${name}/chat/completions?env=${ENV}`, { model: 'small', messages: [], max_tokens: maxTokens });
    const { max_completion_tokens, enable_thinking } = JSON.parse(lastRequest(received, '/ai/chat/completions').body.toString());
    assert.deepEqual([max_completion_tokens, enable_thinking], [maxTokens, false]);
    assert.deepEqual(columns((await rpc('CodeSenders/ListCodeSenders', { env: ENV })).senders, 'notice'), [[content.SENDER_NOTICE]]);
  }),
};

/** FUTURE_ENV has these. @type {Checks} */
const expiring = {
  'a repeated call gets its stored result or error': async ({ linkedUser, outcomes }) => {
    assert.deepEqual(await makeCalls(await accessToken(linkedUser.refreshToken), 2), outcomes);
  },

  'a repeated virtual payment gets its stored answer': async ({ pushAnswer }) => assert.deepEqual(await pushVirtualPayment(), pushAnswer),

  'the payment callback is closed to users': async ({ linkedUser }) => {
    await assert.rejects(client.rest(await accessToken(linkedUser.refreshToken), '/v1/functions/cashier', {}), /callers/);
  },

  'the linked user and the removed user own their documents, and a former address is known': async ({ linkedUser, removedUid }) => {
    for (const [user, openid] of [[linkedUser.uid, OPENIDS.linked], [removedUid, OPENIDS.removed]]) {
      const { owners } = await rpc('PersonalData/EraseUser', { env: FUTURE_ENV, user, dryRun: true });
      assert.deepEqual(columns(await find(FUTURE_ENV, 'profiles', { _openid: { $in: owners } }), '_id'), [[openid]]);
    }
    const { addresses } = await rpc('UserAddresses/ListUserAddresses', { env: FUTURE_ENV, user: USER.username });
    assert.deepEqual(columns(addresses, 'address', 'isFormer'), [[ADDRESSES.present, false], [ADDRESSES.former, true]]);
  },

  'the open, held and settled payments and refunds are listed': async ({ addedPayIds }) => {
    /** @type {(method: string) => Promise<any[]>} */
    const list = async (method) => (await payRecords(method)).filter(({ id }) => addedPayIds.includes(id));
    assert.deepEqual(columns(await list('Payments/ListPayOrders'), 'number', 'amount'), [['late-order', ORDER_FEN], ['late-refund', REFUND_FEN]]);
    const held = await list('Wechat/ListPayNotices');
    assert.deepEqual(columns(held, 'outTradeNo', 'amount', 'function'), [['held-order', ORDER_FEN, 'cashier']]);
    assert.match(held[0].lastError, /^held/);
    assert.deepEqual(columns(await list('Payments/ListFinishedPayNotices'), 'outTradeNo', 'outRefundNo', 'amount'), [
      ['settled-order', '', ORDER_FEN], ['settled-order', 'settled-refund', REFUND_FEN], [content.VIRTUAL_PAYMENT.Event, '', 0],
    ]);
  },

  'a refund is found by the number of its order': () => withOutside(async (received) => {
    await cloudPay('queryRefund', { out_trade_no: 'held-order' });
    assert.equal(lastRequest(received, '/v3/refund').path, '/v3/refund/domestic/refunds/silent-refund');
  }),
};

/** @type {Checks} */
const payments = {
  'late notices and the retried held one reach their callback': async ({ lateNotices }) => {
    const env = FUTURE_ENV;
    await withOutside(async () => {
      const { id } = (await payRecords('Wechat/ListPayNotices')).find(({ outTradeNo }) => outTradeNo === 'held-order');
      await rpc('Wechat/RetryPayNotice', { env, id });
      for (const notice of lateNotices) assert.equal(await pay.send(notice), 204);
      const [order, refund] = [String(ORDER_FEN), String(REFUND_FEN)];
      await retry(async () => assert.deepEqual(columns(await find(env, 'receipts'), 'number', 'fen'), [
        ['held-order', order], ['late-order', order], ['late-refund', refund],
      ]));
    }, pay);
  },
};

/** The cluster and its backups have these. @type {Checks} */
const settings = {
  'the policies have their settings, and one function does not share its worker': async ({ addedFunctions = [] }) => {
    for (const [env, values] of Object.entries(content.POLICIES)) {
      const policy = Object.fromEntries(columns((await rpc('Policies/GetPolicy', { env })).settings, 'name', 'value'));
      assert.deepEqual(policy, { ...policy, ...values });
    }
    const { functions } = await rpc('Workers/ListSharing', { env: FUTURE_ENV });
    const sharing = ['cashier', 'dice', 'receiver', ...addedFunctions].map((name) => [name, true]);
    assert.deepEqual(columns(functions, 'name', 'shared'), [['goods', false], ...sharing].sort());
  },

  'the form has its labels, the schedule its transfer settings, and the cluster its audit log': async () => {
    assert.deepEqual((await rpc('Forms/ListForms', { env: FUTURE_ENV })).forms[0].fields, [content.LABELLED_FIELD]);
    assert.deepEqual((await rpc('Restores/GetTransferSettings')).settings, content.TRANSFER_SETTINGS);
    const { entries } = await rpc('Audit/ReadAudit', { action: 'operator.add' });
    assert.ok(columns(entries, 'target').flat().includes(OPERATOR.name), JSON.stringify(entries));
  },
};

module.exports = {
  assertCopy: assertErased,
  backedUp: { ...previous.settings, ...settings },
  cluster: { ...previous.cluster, ...settings },
  configure,
  environment: { ...previous.environment, ...environment },
  expiring: { ...previous.expiring, ...expiring },
  // This release closes triggered functions in FUTURE_ENV.
  lists: { ...previous.lists, [FUTURE_ENV]: { cashier: '@wechat', goods: '@wechat', receiver: '@wechat' } },
  payments: { ...previous.payments, ...payments },
  recoveryFile: recoveryFileIn(__dirname),
};
