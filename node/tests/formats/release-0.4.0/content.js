'use strict';
// What the files of release 0.4.0 hold besides the contents of 0.3.0. All credentials are for these tests only.

const { COPY_ENV, ENV, FUTURE_ENV } = require('../release-0.2.0/content');
const { AI_PROVIDER } = require('../release-0.3.0/content');

const MASTER_KEY = 'test-only-master-key-0123456789abcdefghijklmnopqrstuvwxyz';
const PASSPHRASE = 'test-only-recovery-passphrase';

const POLICIES = {
  [ENV]: { anonymous_idle_days: '30' },
  [COPY_ENV]: { outside_calls: 'false' },
  [FUTURE_ENV]: { files_url: 'https://files.example.com', invoke_triggered: 'false', shared_workers: 'true' },
};
const REASONING_PROVIDER = { ...AI_PROVIDER, name: 'thinker', maxTokensMember: 'max_completion_tokens', extraBody: '{"enable_thinking":false}' };
const SENDER_NOTICE = 'Your address has changed.';
const TRANSFER_SETTINGS = { rateLimit: 'off', fullAt: '03:00+08:00' };
const LABELLED_FIELD = { name: 'state', label: 'State', kind: 'choice', required: false, choices: ['1'], choiceLabels: { byChoice: { 1: 'Listed' } } };

/** The collections that each erasure keeps, by user name. Each user had a document in `inbox` with that name as its id. */
const ERASURES = { erased: [], detached: ['inbox'] };
/** Of two users of FUTURE_ENV who linked WeChat after writing a document. The second was then deleted. */
const OPENIDS = { linked: 'o-linked', removed: 'o-removed' };
const ADDRESSES = { former: 'old@example.com', present: 'new@example.com' };

/** @typedef {{isUser?: boolean, isNumbered?: boolean, fails?: boolean}} Call */
/** Calls of the function `dice`, by idempotency key. @type {Record<string, Call>} */
const CALLS = {
  administrator: {},
  user: { isUser: true },
  failure: { isUser: true, fails: true },
  'first-attempt': { isUser: true, isNumbered: true },
};

/** The amounts of each order and each refund whose callback is the function `cashier`. */
const ORDER_FEN = 500;
const REFUND_FEN = 60;
const VIRTUAL_PAYMENT = { MsgType: 'event', Event: 'xpay_goods_deliver_notify', OpenId: 'o-ann', OutTradeNo: 'virtual-order' };

module.exports = {
  ADDRESSES, CALLS, ERASURES, LABELLED_FIELD, MASTER_KEY, OPENIDS, ORDER_FEN, PASSPHRASE, POLICIES, REASONING_PROVIDER, REFUND_FEN, SENDER_NOTICE,
  TRANSFER_SETTINGS, VIRTUAL_PAYMENT,
};
