'use strict';
// A stand-in for the group bots of WeCom, DingTalk and Feishu, and for a plain webhook. It follows their documentation:
// tokens, signatures, and limits on size and rate. The bots report a refusal with status 200.

const { createHmac, randomBytes } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const { text } = require('node:stream/consumers');

const HOUR_MS = 3600000;

/** @typedef {'json' | 'wecom' | 'dingtalk' | 'feishu'} Format */
/** @typedef {[code: number, reason: string] | undefined} Refusal */

const hmac = (/** @type {string} */ key, /** @type {string} */ signed) => createHmac('sha256', key).update(signed).digest('base64');

class Webhooks {
  token = randomBytes(16).toString('hex');
  secret = `SEC${randomBytes(32).toString('hex')}`;
  /** The accepted messages. @type {{format: Format, at: number, body: any}[]} */
  messages = [];
  /** The formats that refuse all messages, as under overload. @type {Set<Format>} */
  busy = new Set();
  #server = http.createServer((request, response) => {
    text(request).then((body) => this.#respond(request, body, response)).catch(() => response.writeHead(400).end());
  });

  /** @param {number} port */
  constructor(port) {
    this.port = port;
    const origin = `http://127.0.0.1:${port}`;
    this.urls = {
      json: `${origin}/hook/${this.token}`,
      wecom: `${origin}/cgi-bin/webhook/send?key=${this.token}`,
      dingtalk: `${origin}/robot/send?access_token=${this.token}`,
      feishu: `${origin}/open-apis/bot/v2/hook/${this.token}`,
    };
  }

  async listen() {
    await once(this.#server.listen(this.port, '127.0.0.1').unref(), 'listening');
  }

  /** The texts that a bot has accepted. @param {Format} format */
  texts(format) {
    return this.messages.filter((one) => one.format === format).map(({ body }) => body.content?.text ?? body.text.content ?? body.text);
  }

  /** The changes of one kind of alert that the plain webhook has accepted. @param {string} kind */
  alerts(kind) {
    return this.messages.flatMap(({ body }) => body.alerts ?? []).filter((alert) => alert.kind === kind);
  }

  /**
   * @param {http.IncomingMessage} request
   * @param {string} raw
   * @param {http.ServerResponse} response
   */
  #respond(request, raw, response) {
    const { pathname, searchParams } = new URL(request.url ?? '', this.urls.json);
    const formats = /** @type {Format[]} */ (Object.keys(this.urls));
    const format = formats.find((name) => new URL(this.urls[name]).pathname === pathname);
    if (!format || request.method !== 'POST') return response.writeHead(404).end();
    if (!request.headers['content-type']?.startsWith('application/json')) return response.writeHead(415).end();
    const [body, bytes] = [JSON.parse(raw), Buffer.byteLength(raw)];
    const refusal = {
      json: () => (this.busy.has('json') ? [503] : undefined),
      wecom: () => this.#wecom(searchParams, body),
      dingtalk: () => this.#dingtalk(searchParams, body, bytes),
      feishu: () => this.#feishu(body, bytes),
    }[format]();
    if (!refusal) this.messages.push({ format, at: Date.now(), body });
    if (format === 'json') return response.writeHead(refusal?.[0] ?? 204).end();
    const [code, reason] = refusal ?? [0, 'ok'];
    const reply = format === 'feishu' ? { code, msg: reason, data: {} } : { errcode: code, errmsg: reason };
    return response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(reply));
  }

  /** @param {Format} format @param {number} count @param {number} spanMs */
  #exceeds(format, count, spanMs) {
    return this.busy.has(format) || this.messages.filter((one) => one.format === format && one.at > Date.now() - spanMs).length >= count;
  }

  /** @param {URLSearchParams} query @param {any} body @returns {Refusal} */
  #wecom(query, body) {
    if (query.get('key') !== this.token) return [93000, 'invalid webhook url'];
    if (body.msgtype !== 'text') return [40008, 'invalid message type'];
    if (Buffer.byteLength(body.text.content) > 2048) return [40058, 'text.content exceed max length 2048'];
    return this.#exceeds('wecom', 20, 60000) ? [45009, 'api freq out of limit'] : undefined;
  }

  /** @param {URLSearchParams} query @param {any} body @param {number} bytes @returns {Refusal} */
  #dingtalk(query, body, bytes) {
    const timestamp = Number(query.get('timestamp'));
    if (query.get('access_token') !== this.token) return [300005, 'token is not exist'];
    if (query.get('sign') !== hmac(this.secret, `${timestamp}\n${this.secret}`)) return [310000, 'sign not match'];
    if (Math.abs(Date.now() - timestamp) > HOUR_MS) return [310000, 'invalid timestamp'];
    if (body.msgtype !== 'text' || !body.text.content) return [400105, 'unsupported message type'];
    if (bytes > 20000) return [460101, 'message too long, exceed 20000 bytes'];
    return this.#exceeds('dingtalk', 20, 60000) ? [130101, 'send too fast, exceed 20 times per minute'] : undefined;
  }

  /** @param {any} body @param {number} bytes @returns {Refusal} */
  #feishu(body, bytes) {
    if (body.msg_type !== 'text' || !body.content.text || bytes > 20480) return [9499, 'Bad Request'];
    if (body.sign !== hmac(`${body.timestamp}\n${this.secret}`, '') || Math.abs(Date.now() - body.timestamp * 1000) > HOUR_MS) {
      return [19021, 'sign match fail or timestamp is not within one hour from current time'];
    }
    return this.#exceeds('feishu', 100, 60000) || this.#exceeds('feishu', 5, 1000) ? [11232, 'frequency limited'] : undefined;
  }
}

module.exports = { Webhooks };
