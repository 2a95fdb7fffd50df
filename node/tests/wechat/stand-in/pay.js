'use strict';
// The stand-in's WeChat Pay API v3, for one merchant. It verifies the signature of every request, signs every response,
// and signs and encrypts its notices. The merchant is switching from a platform certificate to a public key: a request selects
// the key of its response, and a notice can have either.

const crypto = require('node:crypto');
const { gzipSync } = require('node:zlib');

/** @typedef {import('../stand-in').Request} Request */
/** @typedef {import('../stand-in').Reply} Reply */
/** @typedef {[status: number, body?: object]} Outcome */
/** @typedef {{url: string, type: string, resource: Record<string, any>}} Notice */
/** @typedef {{certificate?: boolean, foreignKey?: boolean, probe?: boolean, ageS?: number}} Signing */

const SCHEME = 'WECHATPAY2-SHA256-RSA2048 ';
const CLOCK_SKEW_S_MAX = 300;
/** WeChat Pay requires HTTPS. The exception for loopback lets tests run without TLS. */
const NOTIFY_URL = /^(https:\/\/|http:\/\/(127\.0\.0\.1|localhost)[:/])[^?]+$/;
const PLATFORM_SERIAL = '3C5A0E71B2D94F68A1C07E5539B8D2F4066A91CE';
const SUCCESS_TIME = '2026-03-04T05:06:07+08:00';
const HOUR_MS = 3_600_000;
const BILL_LIFE_MS = 92 * 24 * HOUR_MS;
const LINK_LIFE_S = 300;

const newKeyPair = () => crypto.generateKeyPairSync('rsa', {
  modulusLength: 2048, publicKeyEncoding: { type: 'spki', format: 'pem' }, privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
});
/** @type {(lines: unknown[]) => Buffer} */
const message = (lines) => Buffer.from(lines.map((line) => `${line}\n`).join(''));
/** @type {(status: number, code: string, text: string) => Outcome} */
const error = (status, code, text) => [status, { code, message: text }];
/** @type {(amount: unknown) => boolean} */
const isFen = (amount) => Number.isInteger(amount) && Number(amount) > 0;
const nowS = () => Math.floor(Date.now() / 1000);

class Pay {
  /** Where the stand-in listens. */
  url = '';
  #merchantKeys = newKeyPair();
  #ownKeys = newKeyPair();
  #certificateKeys = newKeyPair();
  /** By `out_trade_no`. @type {Map<string, any>} */
  #orders = new Map();
  /** By `out_refund_no`. @type {Map<string, any>} */
  #refunds = new Map();
  /** By the token of their link. @type {Map<string, {file: Buffer, untilS: number}>} */
  #billFiles = new Map();
  /** The text of trade bills, by date and type, such as `2026-03-04 ALL`. @type {Map<string, string>} */
  bills = new Map();
  /** Makes the files of bills lose their last byte. */
  truncateBills = false;
  /** Makes responses carry the signature of another key. */
  forgeResponses = false;
  /** Makes requests take effect and then fail with an internal error. */
  loseResponses = false;
  /** Makes requests for refunds take effect and then fail with status 429. */
  limitRefunds = false;
  /** The time that WeChat Pay wants between two refunds of one order. 0 turns the limit off. */
  refundIntervalMs = 60_000;

  /**
   * @param {string} mchId
   * @param {string[]} appids The Mini Programs that the merchant is bound to.
   */
  constructor(mchId, appids) {
    this.appids = appids;
    /** What the merchant platform gives to a merchant. */
    this.credentials = {
      mchId,
      privateKey: this.#merchantKeys.privateKey,
      certificateSerial: crypto.randomBytes(20).toString('hex').toUpperCase(),
      apiV3Key: crypto.randomBytes(16).toString('hex'),
      publicKey: this.#ownKeys.publicKey,
      publicKeyId: `PUB_KEY_ID_01${mchId}`,
    };
  }

  /**
   * Pays as `wx.requestPayment` does, and returns the notice about it, which is not sent yet.
   * @param {Record<string, string>} payment
   * @returns {Notice}
   */
  requestPayment({ appId, timeStamp, nonceStr, package: prepay, signType, paySign }) {
    if (signType !== 'RSA' || typeof timeStamp !== 'string' || !this.#isMerchants([appId, timeStamp, nonceStr, prepay], paySign)) {
      throw new Error('requestPayment:fail the signature is invalid');
    }
    const order = [...this.#orders.values()].find((one) => `prepay_id=${one.prepayId}` === prepay && one.appid === appId);
    if (order?.state !== 'NOTPAY') throw new Error('requestPayment:fail the order is not open');
    Object.assign(order, { state: 'SUCCESS', transactionId: `42${crypto.randomInt(2 ** 47)}` });
    return { url: order.notify_url, type: 'TRANSACTION.SUCCESS', resource: this.#transaction(order) };
  }

  /**
   * Completes a refund, and returns the notice about it, which is not sent yet.
   * @param {string} outRefundNo
   * @param {'SUCCESS' | 'CLOSED' | 'ABNORMAL'} [status]
   * @returns {Notice}
   */
  completeRefund(outRefundNo, status = 'SUCCESS') {
    const { url, refund } = this.#refunds.get(outRefundNo);
    Object.assign(refund, { status, success_time: status === 'SUCCESS' ? SUCCESS_TIME : undefined });
    const resource = { ...refund, mchid: this.credentials.mchId, refund_status: status, status: undefined, channel: undefined };
    return { url, type: `REFUND.${status}`, resource };
  }

  /**
   * Refunds an order as the merchant's staff do on the merchant platform.
   * @param {string} outTradeNo
   */
  refundOnPlatform(outTradeNo) {
    const { amount } = this.#orders.get(outTradeNo);
    this.#refund({ out_trade_no: outTradeNo, out_refund_no: crypto.randomUUID(), amount: { ...amount, refund: amount.total } });
  }

  /**
   * Sends a notice, and returns the HTTP status of the response. `certificate` signs it with the platform certificate, and
   * `probe` with the wrong signature by which WeChat Pay tests merchants. The other options forge it.
   * @param {Notice} notice
   * @param {Signing & {apiV3Key?: string}} [options]
   */
  async send({ url, type, resource }, { apiV3Key = this.credentials.apiV3Key, ...signing } = {}) {
    const nonce = crypto.randomBytes(6).toString('hex');
    const associated = type.split('.')[0].toLowerCase();
    const cipher = crypto.createCipheriv('aes-256-gcm', apiV3Key, nonce).setAAD(Buffer.from(associated));
    const ciphertext = Buffer.concat([cipher.update(JSON.stringify(resource)), cipher.final(), cipher.getAuthTag()]).toString('base64');
    const body = JSON.stringify({
      id: crypto.randomUUID(),
      event_type: type,
      resource_type: 'encrypt-resource',
      resource: { algorithm: 'AEAD_AES_256_GCM', original_type: associated, associated_data: associated, nonce, ciphertext },
    });
    const headers = { ...this.#signedHeaders(body, signing), connection: 'close' };
    const response = await fetch(url, { method: 'POST', headers, body });
    await response.arrayBuffer();
    return response.status;
  }

  /**
   * @param {Request} request
   * @returns {Reply}
   */
  handle(request) {
    const outcome = this.#refusal(request) ?? this.#route(request);
    const [status, result] = this.loseResponses ? error(500, 'SYSTEM_ERROR', 'internal error') : outcome;
    // The file of a bill is the one response without a signature.
    if (Buffer.isBuffer(result)) return { status, headers: { 'content-type': 'text/plain;charset=utf-8' }, body: result };
    const certificate = request.headers['wechatpay-serial'] !== this.credentials.publicKeyId;
    const body = result ? JSON.stringify(result) : '';
    return { status, headers: this.#signedHeaders(body, { certificate, foreignKey: this.forgeResponses }), body };
  }

  /** @type {(lines: unknown[], signature: string) => boolean} */
  #isMerchants = (lines, signature) => crypto.verify('sha256', message(lines), this.#merchantKeys.publicKey, Buffer.from(signature, 'base64'));

  /**
   * @param {string} body
   * @param {Signing} signing
   */
  #signedHeaders(body, { certificate, foreignKey, probe, ageS = 0 }) {
    const [timestamp, nonce] = [String(nowS() - ageS), crypto.randomBytes(16).toString('hex')];
    const [serial, keys] = certificate ? [PLATFORM_SERIAL, this.#certificateKeys] : [this.credentials.publicKeyId, this.#ownKeys];
    const { privateKey } = foreignKey ? this.#merchantKeys : keys;
    return {
      'content-type': 'application/json; charset=utf-8',
      'wechatpay-serial': serial,
      'wechatpay-timestamp': timestamp,
      'wechatpay-nonce': nonce,
      'wechatpay-signature-type': SCHEME.trim(),
      'wechatpay-signature': (probe ? 'WECHATPAY/SIGNTEST/' : '') + crypto.sign('sha256', message([timestamp, nonce, body]), privateKey).toString('base64'),
    };
  }

  /** @param {Request} request */
  #refusal({ method, target, headers, body }) {
    if (!headers['user-agent'] || !headers.accept) return error(400, 'INVALID_REQUEST', 'User-Agent and Accept are required');
    const { authorization = '' } = headers;
    const fields = Object.fromEntries([...authorization.matchAll(/(\w+)="([^"]*)"/g)].map(([, name, value]) => [name, value]));
    const { mchId, certificateSerial } = this.credentials;
    const genuine = authorization.startsWith(SCHEME) && fields.mchid === mchId && fields.serial_no === certificateSerial
      && Math.abs(nowS() - Number(fields.timestamp)) <= CLOCK_SKEW_S_MAX
      && this.#isMerchants([method, target, fields.timestamp, fields.nonce_str, body], fields.signature ?? '');
    return genuine ? undefined : error(401, 'SIGN_ERROR', 'the signature is invalid');
  }

  /**
   * @param {Request} request
   * @returns {Outcome}
   */
  #route({ method, path, query, body }) {
    const argument = method === 'GET' ? query : JSON.parse(body.toString());
    const route = `${method} ${path}`;
    if (route === 'POST /v3/refund/domestic/refunds') {
      const outcome = this.#refund(argument);
      return this.limitRefunds ? error(429, 'FREQUENCY_LIMITED', 'too many requests') : outcome;
    }
    if (route === 'GET /v3/bill/tradebill') return this.#tradeBill(query);
    if (route === 'GET /v3/billdownload/file') {
      const link = this.#billFiles.get(query.token);
      return link && nowS() <= link.untilS ? [200, link.file] : error(400, 'INVALID_REQUEST', 'the link is invalid');
    }
    const [, refundNo] = route.match(/^GET \/v3\/refund\/domestic\/refunds\/([^/]+)$/) ?? [];
    if (refundNo) {
      const found = this.#refunds.get(decodeURIComponent(refundNo));
      return found ? [200, found.refund] : error(404, 'RESOURCE_NOT_EXISTS', 'no such refund');
    }
    if (argument.mchid !== this.credentials.mchId) return error(400, 'PARAM_ERROR', 'mchid is wrong');
    if (route === 'POST /v3/pay/transactions/jsapi') return this.#place(argument);
    const [, by, number, close] = path.match(/^\/v3\/pay\/transactions\/(id|out-trade-no)\/([^/]+)(\/close)?$/) ?? [];
    if (!by || method !== (close ? 'POST' : 'GET')) return error(404, 'NOT_FOUND', 'no such endpoint');
    const order = this.#find({ [by === 'id' ? 'transaction_id' : 'out_trade_no']: decodeURIComponent(number) });
    if (!order) return error(404, 'ORDER_NOT_EXIST', 'no such order');
    if (!close) return [200, this.#transaction(order)];
    if (order.transactionId) return error(400, 'ORDERPAID', 'the order is paid');
    order.state = 'CLOSED';
    return [204];
  }

  /**
   * A bill exists from 10:00 on the next day, for three months. Its digest is that of the uncompressed text.
   * @param {Record<string, string>} query
   * @returns {Outcome}
   */
  #tradeBill({ bill_date, bill_type = 'ALL', tar_type }) {
    const isValid = /^\d{4}-\d\d-\d\d$/.test(bill_date) && /^(ALL|SUCCESS|REFUND)$/.test(bill_type) && (tar_type ?? 'GZIP') === 'GZIP';
    if (!isValid) return error(400, 'PARAM_ERROR', 'a parameter is invalid');
    const ageMs = Date.now() - Date.parse(`${bill_date}T00:00:00+08:00`);
    if (ageMs > BILL_LIFE_MS) return error(400, 'INVALID_REQUEST', 'the date is over three months ago');
    if (ageMs < 34 * HOUR_MS) return error(400, 'STATEMENT_CREATING', 'the bill is being created');
    const text = this.bills.get(`${bill_date} ${bill_type}`);
    if (!text) return error(400, 'NO_STATEMENT_EXIST', 'no such bill');
    const [token, content] = [crypto.randomUUID(), Buffer.from(this.truncateBills ? text.slice(0, -1) : text)];
    this.#billFiles.set(token, { file: tar_type ? gzipSync(content) : content, untilS: nowS() + LINK_LIFE_S });
    const hash_value = crypto.createHash('sha1').update(text).digest('hex');
    return [200, { hash_type: 'SHA1', hash_value, download_url: `${this.url}/v3/billdownload/file?token=${token}` }];
  }

  /** @param {Record<string, string>} numbers */
  #find({ transaction_id, out_trade_no }) {
    return transaction_id ? [...this.#orders.values()].find((one) => one.transactionId === transaction_id) : this.#orders.get(out_trade_no);
  }

  /**
   * @param {any} order
   * @returns {Outcome}
   */
  #place(order) {
    if (!this.appids.includes(order.appid)) return error(400, 'APPID_MCHID_NOT_MATCH', 'the appid is not bound to the merchant');
    const complete = order.description && order.payer?.openid && isFen(order.amount?.total)
      && /^[\w|*-]{6,32}$/.test(order.out_trade_no) && NOTIFY_URL.test(order.notify_url);
    if (!complete) return error(400, 'PARAM_ERROR', 'a parameter is missing or invalid');
    const earlier = this.#orders.get(order.out_trade_no);
    if (earlier?.transactionId) return error(400, 'ORDERPAID', 'the order is paid');
    if (earlier && (earlier.state !== 'NOTPAY' || earlier.amount.total !== order.amount.total)) {
      return error(403, 'OUT_TRADE_NO_USED', 'the order number is in use');
    }
    const prepayId = `wx${crypto.randomBytes(16).toString('hex')}`;
    this.#orders.set(order.out_trade_no, { ...order, prepayId, state: 'NOTPAY' });
    return [200, { prepay_id: prepayId }];
  }

  /** @param {any} order */
  #transaction({ appid, mchid, out_trade_no, attach, state, transactionId, amount, payer }) {
    const paid = transactionId && {
      transaction_id: transactionId, trade_type: 'JSAPI', bank_type: 'OTHERS', success_time: SUCCESS_TIME, payer,
      amount: { ...amount, payer_total: amount.total, payer_currency: 'CNY' },
    };
    return { appid, mchid, out_trade_no, attach, trade_state: state, trade_state_desc: state.toLowerCase(), amount, ...paid };
  }

  /**
   * @param {any} request
   * @returns {Outcome}
   */
  #refund(request) {
    const { out_refund_no, notify_url, amount } = request;
    if (!out_refund_no || !isFen(amount?.refund) || amount.currency !== 'CNY') return error(400, 'PARAM_ERROR', 'a parameter is invalid');
    const order = this.#find(request);
    if (!order?.transactionId) return error(404, 'RESOURCE_NOT_EXISTS', 'no such paid order');
    if (this.#refunds.has(out_refund_no)) return [200, this.#refunds.get(out_refund_no).refund];
    const refunded = (order.refunded ?? 0) + amount.refund;
    if (amount.total !== order.amount.total || refunded > amount.total) return error(400, 'INVALID_REQUEST', 'the amount does not fit the order');
    if (Date.now() - (order.refundedAtMs ?? 0) < this.refundIntervalMs) return error(429, 'FREQUENCY_LIMITED', 'the order has just had a refund');
    Object.assign(order, { refunded, refundedAtMs: Date.now(), state: 'REFUND' });
    const refund = {
      refund_id: `50${crypto.randomInt(2 ** 47)}`, out_refund_no, transaction_id: order.transactionId, out_trade_no: order.out_trade_no,
      channel: 'ORIGINAL', status: 'PROCESSING', amount: { ...amount, payer_total: amount.total, payer_refund: amount.refund },
    };
    this.#refunds.set(out_refund_no, { url: notify_url, refund });
    return [200, refund];
  }
}

exports.Pay = Pay;
