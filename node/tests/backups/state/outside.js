'use strict';
// The parties outside the shop's cluster: WeChat, WeChat Pay, a mail server, and one web server that is a service, a model's
// provider and the receiver of alerts.

const { createCipheriv, createHash } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const net = require('node:net');
const { createInterface } = require('node:readline');
const test = require('node:test');
const { startStandIn } = require('../../wechat/stand-in');

const APP = { appid: 'wx0000000000000007', secret: 'test-only-app-secret' };
const PUSH = { token: 'testonlytoken', aesKey: 'testonlyabcdefghijklmnopqrstuvwxyz01234567A' };
const ANSWER = { choices: [{ message: { role: 'assistant', content: 'hello' } }], usage: { prompt_tokens: 3, completion_tokens: 5 } };

/** @type {(() => unknown)[]} */
const stops = [];
test.after(() => stops.forEach((stop) => stop()));

/** Returns the server's address. @param {net.Server} server */
async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  stops.push(() => server.close());
  return `127.0.0.1:${/** @type {net.AddressInfo} */ (server.address()).port}`;
}

/** `mail` has the lines that the mail server has read, and `requests` the path and the `Authorization` of each web request. */
async function startOutside() {
  /** @type {[string[], string[]]} */
  const [mail, requests] = [[], []];
  const wechat = await startStandIn({ apps: { [APP.appid]: APP.secret } });
  stops.push(wechat.close);
  const handle = wechat.api.handle.bind(wechat.api);
  // The user `o-NAME` has the unionid `union-NAME`.
  wechat.api.handle = async (request) => {
    const reply = await handle(request);
    return request.path === '/sns/jscode2session' ? { ...reply, body: String(reply.body).replace(/"openid":"o-(.*?)"/, '$&,"unionid":"union-$1"') } : reply;
  };
  const web = await listen(http.createServer((request, response) => {
    requests.push(`${request.url} ${request.headers.authorization ?? ''}`.trim());
    request.resume().on('end', () => response.writeHead(200, { 'content-type': 'application/json', connection: 'close' }).end(JSON.stringify(ANSWER)));
  }));
  const smtp = await listen(net.createServer((socket) => {
    let inMessage = false;
    socket.unref().write('220 ready\r\n');
    createInterface({ input: socket }).on('error', () => {}).on('line', (line) => {
      mail.push(line);
      if (inMessage && line !== '.') return;
      inMessage = line === 'DATA';
      socket.write(`${{ EHLO: '250-hello\r\n250 AUTH PLAIN', AUTH: '235 ok', DATA: '354 go on', QUIT: '221 bye' }[line.slice(0, 4)] ?? '250 ok'}\r\n`);
    });
  }));
  return { wechat, mail, requests, webUrl: `http://${web}`, smtpUrl: `smtp+plain://${smtp}` };
}

/** Pushes a customer's message as WeChat does in safe mode, and returns the response. @param {string} url @param {object} message */
async function push(url, message) {
  const timestamp = String(Math.floor(Date.now() / 1000));
  const text = Buffer.from(JSON.stringify({ ToUserName: 'gh_1', CreateTime: Number(timestamp), MsgType: 'text', ...message }));
  const head = Buffer.alloc(20);
  head.writeUInt32BE(text.length, 16);
  const plain = Buffer.concat([head, text, Buffer.from(APP.appid)]);
  const padding = 32 - (plain.length % 32);
  const key = Buffer.from(PUSH.aesKey, 'base64');
  const cipher = createCipheriv('aes-256-cbc', key, key.subarray(0, 16)).setAutoPadding(false);
  const Encrypt = Buffer.concat([cipher.update(plain), cipher.update(Buffer.alloc(padding, padding))]).toString('base64');
  const sign = (/** @type {string} */ part) => createHash('sha1').update([PUSH.token, timestamp, '1', part].sort().join('')).digest('hex');
  const query = new URLSearchParams({ timestamp, nonce: '1', signature: sign(''), msg_signature: sign(Encrypt) });
  const init = { method: 'POST', headers: { connection: 'close' }, body: JSON.stringify({ ToUserName: 'gh_1', Encrypt }) };
  return (await fetch(`${url}?${query}`, init)).text();
}

module.exports = { APP, PUSH, push, startOutside };
