'use strict';
// Checks what the files of release 0.3.0 hold besides the contents of 0.2.0. A stored secret is checked by a request that uses it.

const assert = require('node:assert/strict');
const { createHmac, randomUUID, verify } = require('node:crypto');
const { retry } = require('../../lib/wait');
const { Pay } = require('../../wechat/stand-in/pay');
const client = require('../client');
const { FUTURE } = require('../format-1/content');
const { ENV, FUTURE_ENV, KEY, OPERATOR, WECHAT } = require('../release-0.2.0/content');
const { cli, execute, rpc } = require('../release-0.2.0/operator');
const content = require('./content');
const { cloudPay, payOrder, payRecords, push, scan, send, withOutside } = require('./outside');

const { APP, FORM, ORDERS, RECEIVER, REFUND } = content;

/** @typedef {Record<string, (expected: any) => Promise<unknown>>} Checks By test name. Each gets the expected.json of a release. */

/** @type {(rows: any[], ...fields: string[]) => unknown[][]} */
const columns = (rows, ...fields) => rows.map((row) => fields.map((field) => row[field])).sort();
/** @type {(received: import('./outside').Received, start: string) => import('./outside').Request} */
const lastRequest = ({ requests }, start) => requests.findLast((request) => request.path.startsWith(start)) ?? assert.fail(`no request to ${start}`);
/** @type {(route: string, headers?: Record<string, string>) => Promise<string | number>} */
const read = (route, headers) => send(route, { headers }).then(async (response) => (response.ok ? response.text() : response.status));
const userToken = async () => (await client.auth(ENV, 'signin', { username: content.MAIL_USER.email, password: content.MAIL_USER.password })).access_token;

/** ENV has these at every stage. @type {Checks} */
const environment = {
  'the publishable key reads what visitors may, and the revoked one reads nothing': async (expected) => {
    const route = `${client.documentsRoute('inbox')}/public`;
    assert.equal((await client.rest(expected.publishableKey, route)).public, true);
    assert.equal(await read(route, { authorization: `Bearer ${expected.revokedPublishableKey}` }), 401);
  },

  'the lasting link serves its file': async (expected) => assert.equal(await read(expected.link), 'linked'),

  'the text index separates letters from digits': async () => {
    const { found } = await execute({ find: { collection: 'inbox', filter: { $text: { $search: 'iphone' } } } });
    assert.deepEqual(columns(found.documents, 'name'), [[content.ROW.name]]);
  },

  'the user with an e-mail address signs in, and the sender has its password': (expected) => withOutside(async ({ mail }) => {
    assert.equal((await client.rest(await userToken(), '/auth/v1/user/me')).sub, expected.mailUid);
    await rpc('CodeSenders/TestCodeSender', { env: ENV, to: 'test@example.com' });
    assert.ok(mail.includes(`AUTH PLAIN ${btoa(`\0${content.SENDER.user}\0${content.SENDER_SECRET}`)}`));
    assert.match(mail.join('\n'), /^MAIL FROM:<shop@example.com>[^]*^Your code: \d+$/m);
  }),

  'the service and the AI provider are reached with their settings': (expected) => withOutside(async (received) => {
    const token = client.apiKey(expected.key);
    await client.rest(token, `/v1/cloudrun/stock/items?env=${ENV}`);
    assert.equal(lastRequest(received, '/service').path, '/service/items');
    await client.rest(await userToken(), '/v1/ai/oracle/chat/completions', { model: 'small', messages: [] });
    const { headers, body } = lastRequest(received, '/ai/chat/completions');
    const { model, max_tokens } = JSON.parse(body.toString());
    assert.deepEqual([headers.authorization, model, max_tokens], [`Bearer ${content.AI_KEY}`, 'upstream-small', content.AI_PROVIDER.maxTokens]);
  }),

  'the HTTP function serves its routes, one of them only with credentials': async () => {
    const credentials = { authorization: `Bearer ${await userToken()}` };
    const pages = [await read(`/http/${ENV}/open/a`), await read(`/http/${ENV}/closed/a`), await read(`/http/${ENV}/closed/a`, credentials)];
    assert.deepEqual(pages, ['served /a', 401, 'served /closed/a']);
  },

  'a pushed message is decrypted and reaches its function': async () => {
    const Content = randomUUID();
    assert.equal(await push(ENV, WECHAT.appid, { Content }), 'success');
    await retry(async () => assert.ok(JSON.stringify(await cli('fn', 'logs', 'receiver')).includes(`pushed ${Content}`)));
  },
};

/** FUTURE_ENV has these. @type {Checks} */
const expiring = {
  'the orders, the refund and the notices are listed': async (expected) => {
    /** @type {(method: string) => Promise<any[]>} */
    const list = async (method) => (await payRecords(method)).filter(({ id }) => !expected.addedPayIds?.includes(id));
    assert.deepEqual(columns(await list('Payments/ListPayOrders'), 'kind', 'number', 'amount'), [
      ['payment', 'open-order', ORDERS['open-order']], ['refund', REFUND.number, REFUND.fen],
    ]);
    assert.deepEqual(columns(await list('Wechat/ListPayNotices'), 'kind', 'outTradeNo', 'amount', 'function'), [
      ['message', 'text', 0, 'receiver'], ['payment', 'undelivered-order', ORDERS['undelivered-order'], 'receiver'],
    ]);
    const finished = await list('Payments/ListFinishedPayNotices');
    assert.deepEqual(columns(finished, 'outTradeNo', 'amount'), [['delivered-order', ORDERS['delivered-order']], ['refunded-order', ORDERS['refunded-order']]]);
    assert.deepEqual(columns(await list('Payments/ListRefusedPayNotices'), 'id'), [['payment/1900000110/unknown-order']]);
  },

  'the merchant signs with its key': (expected) => withOutside(async (received) => {
    await cloudPay('queryOrder', { out_trade_no: 'delivered-order' });
    const { target, headers } = lastRequest(received, '/v3/pay/transactions/out-trade-no/delivered-order');
    const fields = Object.fromEntries([...String(headers.authorization).matchAll(/(\w+)="([^"]*)"/g)].map(([, name, value]) => [name, value]));
    const signed = Buffer.from(`GET\n${target}\n${fields.timestamp}\n${fields.nonce_str}\n\n`);
    assert.ok(verify('sha256', signed, expected.merchantKey, Buffer.from(fields.signature, 'base64')));
  }),

  'the last visit, the used tokens and the export job are known': async (expected) => {
    const { visits } = await rpc('Visits/GetLastVisits', { env: FUTURE_ENV, uids: [expected.sessions.uid] });
    assert.equal(new Date(visits[0].atMs).toISOString().slice(0, 10), FUTURE.slice(0, 10));
    const { models } = await rpc('Upstreams/GetAiUsage', { env: FUTURE_ENV });
    assert.deepEqual(columns(models, 'day', 'subject', 'promptTokens', 'completionTokens'), [[FUTURE.slice(0, 10), 'oracle/upstream-small', 3, 5]]);
    const job = await client.rest(undefined, `/tcb/databasemigratequeryinfo?access_token=${client.apiKey(KEY)}`, { env: FUTURE_ENV, job_id: expected.exportJob });
    assert.deepEqual([job.status, job.record_success], ['success', 1]);
  },
};

/** The files do not have the keys of WeChat Pay, so the merchant gets those of this stand-in. */
const pay = new Pay('1900000110', [APP.appid]);

/** These follow the other checks of FUTURE_ENV, because they replace the merchant's keys and finish its orders. @type {Checks} */
const payments = {
  'the open order gets its notice': () => withOutside(async () => {
    await rpc('Wechat/SetPayMerchant', { env: FUTURE_ENV, ...pay.credentials, baseUrl: content.OUTSIDE_URL });
    await rpc('Policies/UpdatePolicy', { env: FUTURE_ENV, set: [{ name: 'triggers', value: 'true' }] });
    await payOrder(pay, FUTURE_ENV, 'open-order', ORDERS['open-order']);
  }, pay),
};

/** The cluster has these. Backups have them from release 0.4.0. @type {Checks} */
const settings = {
  'the editor uses the form, and nothing else': async () => {
    const { accessToken } = await client.rpc(undefined, 'Operators/SignIn', content.EDITOR);
    const { forms } = await rpc('Forms/ListForms', { env: ENV });
    assert.deepEqual(columns(forms, 'env', ...Object.keys(FORM)), [[ENV, ...Object.values(FORM)]]);
    const form = { env: ENV, collection: FORM.collection };
    const { rows } = await client.rpc(accessToken, 'Forms/ListFormRows', { ...form, search: content.ROW.name });
    assert.deepEqual(columns(rows, ...Object.keys(content.ROW)), [Object.values(content.ROW)]);
    assert.equal((await client.rpc(accessToken, 'Forms/ReadFormImage', { ...form, row: { _id: rows[0]._id }, field: 'photo' })).content, content.PICTURE);
    await assert.rejects(client.rpc(accessToken, 'Storage/Stat', { env: ENV, path: 'large' }), { code: 'permission_denied' });
  },

  'the linked operator signs in with WeChat': () => withOutside(async () => {
    const { state, signedIn } = await scan(await client.rpc(undefined, 'WechatSignIn/BeginWechatScan'));
    assert.deepEqual([state, signedIn.name], ['signed_in', OPERATOR.name]);
  }),

  'the alert receiver gets a message in its language, signed with its secret': () => withOutside(async (received) => {
    assert.equal((await rpc('Alerts/TestAlertReceiver', { name: RECEIVER.name })).error, '');
    const { timestamp, sign, content: { text } } = JSON.parse(lastRequest(received, '/hook').body.toString());
    assert.equal(sign, createHmac('sha256', `${timestamp}\n${RECEIVER.secret}`).digest('base64'));
    assert.match(text, /\p{Script=Han}/u);
  }),
};

/** Only the data folder has these. @type {Checks} */
const status = {
  'the drills have their interval and their results': async (expected) => {
    const { everyS, drills } = await rpc('Restores/ListDrills');
    const fields = Object.keys(expected.drills[0]);
    assert.deepEqual([everyS, columns(drills, ...fields)], [content.DRILL_EVERY_S, columns(expected.drills, ...fields)]);
  },
};

/** The lists that the conversion gives to the push handlers and callbacks. FUTURE_ENV has the preset `open`. */
const lists = { [ENV]: { receiver: '@wechat' }, [FUTURE_ENV]: { receiver: '@users,@wechat' } };

module.exports = { cluster: { ...settings, ...status }, columns, environment, expiring, lastRequest, lists, pay, payments, settings };
