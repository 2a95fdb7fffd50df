'use strict';
// What the files of release 0.3.0 hold besides the contents of 0.2.0. All credentials are for these tests only.

/** The files record the addresses of the servers outside the cluster, so their ports are fixed. */
const OUTSIDE_PORT = 17904;
const SMTP_PORT = 17905;
const OUTSIDE_URL = `http://127.0.0.1:${OUTSIDE_PORT}`;

const EDITOR = { name: 'lin', password: 'test-only-editor-1' };
const FORM = {
  collection: 'inbox',
  title: '商品',
  fields: [
    { name: 'name', label: 'Name', kind: 'text', required: true, choices: [] },
    { name: 'state', label: 'State', kind: 'choice', required: false, choices: ['draft', 'listed'] },
    { name: 'photo', label: 'Photo', kind: 'image', required: false, choices: [] },
  ],
  editors: [EDITOR.name],
  canAdd: true,
  canRemove: false,
};
const ROW = { name: 'iPhone15', state: 'listed' };
/** A GIF of one pixel, in base64. */
const PICTURE = 'R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7';

const MAIL_USER = { email: 'mei@example.com', password: 'test-only-user-3' };
const SENDER = { channel: 'email', provider: 'smtp', url: `smtp+plain://127.0.0.1:${SMTP_PORT}`, from: 'shop@example.com', user: 'mailer', template: 'Your code: {code}' };
const SENDER_SECRET = 'test-only-smtp-password';
const SERVICE = { name: 'stock', url: `${OUTSIDE_URL}/service` };
const AI_PROVIDER = { name: 'oracle', baseUrl: `${OUTSIDE_URL}/ai`, models: [{ name: 'small', upstream: 'upstream-small' }], maxTokens: 77 };
const AI_KEY = 'test-only-ai-key';
const PUSH = { token: 'testonlytoken', aesKey: 'testonlyabcdefghijklmnopqrstuvwxyz01234567A', routes: [{ kind: 'text', function: 'receiver' }] };
const RECEIVER = { name: 'ops', url: `${OUTSIDE_URL}/hook`, format: 'feishu', language: 'zh', secret: 'test-only-bot-secret' };
/** Longer than any date on which the test runs. */
const DRILL_EVERY_S = 36_500 * 86_400;

/** The Mini Program of FUTURE_ENV, which takes payments and signs operators in. */
const APP = { appid: 'wx0000000000000004', secret: 'test-only-app-secret-2' };
const OPERATOR_OPENID = 'o-operator';
/** The amount of each order in fen, by its number, which says what became of it. */
const ORDERS = { 'open-order': 100, 'delivered-order': 200, 'undelivered-order': 300, 'refunded-order': 400 };
const REFUND = { number: 'open-refund', fen: 50 };

module.exports = {
  AI_KEY, AI_PROVIDER, APP, DRILL_EVERY_S, EDITOR, FORM, MAIL_USER, OPERATOR_OPENID, ORDERS, OUTSIDE_PORT, OUTSIDE_URL, PICTURE, PUSH, RECEIVER,
  REFUND, ROW, SENDER, SENDER_SECRET, SERVICE, SMTP_PORT,
};
