'use strict';
// The servers outside the cluster that the files of release 0.3.0 name, and the requests that write.js and checks.js both send.

const assert = require('node:assert/strict');
const { createCipheriv, createHash, randomInt } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const net = require('node:net');
const { createInterface } = require('node:readline');
const { buffer } = require('node:stream/consumers');
const { until } = require('../../lib/wait');
const { Api, image } = require('../../wechat/stand-in/api');
const client = require('../client');
const { FUTURE_ENV, KEY } = require('../release-0.2.0/content');
const { rpc } = require('../release-0.2.0/operator');
const { HTTP_ADDRESS } = require('../server');
const { APP, OPERATOR_OPENID, OUTSIDE_PORT, OUTSIDE_URL, PUSH, SMTP_PORT } = require('./content');

/** @typedef {import('../../wechat/stand-in').Request} Request */
/** @typedef {{requests: Request[], mail: string[]}} Received `mail` has the lines that the SMTP server has read. */

/** Accepted by each client: a service, a model's provider and a Feishu bot. */
const ANSWER = { code: 0, choices: [{ message: { role: 'assistant', content: 'hello' } }], usage: { prompt_tokens: 3, completion_tokens: 5 } };

/** @param {string[]} mail */
const smtpServer = (mail) => net.createServer((socket) => {
  let inMessage = false;
  socket.write('220 ready\r\n');
  createInterface({ input: socket }).on('error', () => {}).on('line', (line) => {
    mail.push(line);
    if (inMessage && line !== '.') return;
    inMessage = line === 'DATA';
    socket.write(`${{ EHLO: '250-hello\r\n250 AUTH PLAIN', AUTH: '235 ok', DATA: '354 go on', QUIT: '221 bye' }[line.slice(0, 4)] ?? '250 ok'}\r\n`);
  });
});

/**
 * Runs `work` beside the servers.
 * @template T
 * @param {(received: Received) => Promise<T>} work
 * @param {import('../../wechat/stand-in/pay').Pay} [pay] Without it, requests to WeChat Pay are only recorded.
 */
async function withOutside(work, pay) {
  /** @type {Received} */
  const received = { requests: [], mail: [] };
  const api = new Api({ [APP.appid]: APP.secret });
  const web = http.createServer(async (incoming, response) => {
    const { method = '', url: target = '', headers } = incoming;
    const { pathname: path, searchParams } = new URL(target, OUTSIDE_URL);
    const request = { method, target, path, query: Object.fromEntries(searchParams), headers, body: await buffer(incoming) };
    received.requests.push(request);
    const standIn = path.startsWith('/v3/') ? pay : /^\/(cgi-bin|sns|wxa)\//.test(path) ? api : undefined;
    const reply = await standIn?.handle(request) ?? { headers: { 'content-type': 'application/json' }, body: JSON.stringify(ANSWER) };
    response.writeHead(reply.status ?? 200, { ...reply.headers, connection: 'close' }).end(reply.body);
  });
  const servers = [web.listen(OUTSIDE_PORT, '127.0.0.1'), smtpServer(received.mail).listen(SMTP_PORT, '127.0.0.1')];
  await Promise.all(servers.map((server) => once(server, 'listening')));
  try {
    return await work(received);
  } finally {
    for (const server of servers) server.close();
  }
}

/** @type {(route: string, options?: RequestInit & {headers?: Record<string, string>}) => Promise<Response>} */
const send = (route, options) => fetch(`http://${HTTP_ADDRESS}${route}`, { ...options, headers: { ...options?.headers, connection: 'close' } });

/** Calls a method of `cloudPay`, as wx-server-sdk does. @param {string} method @param {object} request @returns {Promise<any>} */
async function cloudPay(method, request, env = FUTURE_ENV) {
  const body = new FormData();
  for (const [name, value] of Object.entries({ action: 'wx.wxPayApi', envName: env, apiName: method })) body.append(name, value);
  body.append('requestData', new Blob([JSON.stringify(request)]));
  return (await send('/admin', { method: 'POST', body, headers: { authorization: `Bearer ${client.apiKey(KEY)}` } })).json();
}

/** Lists orders or notices. @param {string} method @returns {Promise<any[]>} */
async function payRecords(method, env = FUTURE_ENV) {
  const { orders, notices } = await rpc(method, { env });
  return orders ?? notices.map((/** @type {any} */ row) => row.notice ?? row);
}

/**
 * Pays an open order of a fixture, and waits until its callback has accepted the notice. The merchant must have the keys of `pay`.
 * @param {import('../../wechat/stand-in/pay').Pay} pay
 * @param {string} env
 * @param {string} number
 * @param {number} fen
 */
async function payOrder(pay, env, number, fen) {
  const resource = {
    appid: APP.appid, mchid: pay.credentials.mchId, out_trade_no: number, transaction_id: `42${randomInt(2 ** 47)}`, trade_state: 'SUCCESS',
    trade_type: 'JSAPI', success_time: '2026-03-04T05:06:07+08:00', amount: { total: fen, payer_total: fen, currency: 'CNY' }, payer: { openid: 'o-ann' },
  };
  assert.equal(await pay.send({ url: `http://${HTTP_ADDRESS}/wechat/pay/${env}`, type: 'TRANSACTION.SUCCESS', resource }), 204);
  await until(async () => (await payRecords('Payments/ListFinishedPayNotices', env)).some(({ outTradeNo }) => outTradeNo === number), { intervalMs: 100 });
}

/** Pushes a message as WeChat does in safe mode, and returns the response. @param {string} env @param {string} appid @param {object} message */
async function push(env, appid, message) {
  const text = Buffer.from(JSON.stringify({ ToUserName: 'gh_1', FromUserName: 'o-ann', CreateTime: 1, MsgType: 'text', ...message }));
  const head = Buffer.alloc(20);
  head.writeUInt32BE(text.length, 16);
  const plain = Buffer.concat([head, text, Buffer.from(appid)]);
  const padding = 32 - (plain.length % 32);
  const key = Buffer.from(PUSH.aesKey, 'base64');
  const cipher = createCipheriv('aes-256-cbc', key, key.subarray(0, 16)).setAutoPadding(false);
  const Encrypt = Buffer.concat([cipher.update(plain), cipher.update(Buffer.alloc(padding, padding))]).toString('base64');
  const timestamp = String(Math.floor(Date.now() / 1000));
  const sign = (/** @type {string} */ part) => createHash('sha1').update([PUSH.token, timestamp, '1', part].sort().join('')).digest('hex');
  const query = new URLSearchParams({ timestamp, nonce: '1', signature: sign(''), msg_signature: sign(Encrypt) });
  return (await send(`/wechat/push/${env}?${query}`, { method: 'POST', body: JSON.stringify({ ToUserName: 'gh_1', Encrypt }) })).text();
}

/** Scans a code of the console with the operator's WeChat account, and returns the outcome. @param {any} shown */
async function scan(shown) {
  // The stand-in's picture of a code ends with its scene.
  const scene = Buffer.from(shown.image, 'base64').subarray(image('').length).toString();
  await client.rest(undefined, '/auth/v1/console/confirm', { scene, code: OPERATOR_OPENID, number: shown.number });
  return client.rpc(undefined, 'WechatSignIn/TakeWechatScan', { secret: shown.secret });
}

module.exports = { cloudPay, payOrder, payRecords, push, scan, send, withOutside };
