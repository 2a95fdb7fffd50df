'use strict';
// The stand-in's server APIs. As at WeChat, an error is HTTP 200 with `{errcode, errmsg}`.
//
// A code of `issueLoginCode` is valid once, as at WeChat; for short tests, an openid also serves as its own login code.
// Openids start with `o`, and the user `o-unsubscribed` has agreed to no message.
// Text and images that contain `risky` fail the security checks.

const { randomBytes } = require('node:crypto');

/** @typedef {import('../stand-in').Request} Request */
/** @typedef {import('../stand-in').Reply} Reply */
/** @typedef {(argument: any, call: {appid: string, query: Record<string, string>}) => object | Buffer} Endpoint */

/** A JPEG file of one grey pixel; decoders ignore what follows it. It is not valid UTF-8, so it shows whether bytes are preserved. */
const JPEG = Buffer.from(
  '/9j/2wBDAAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQH/'
  + 'wAALCAABAAEBAREA/8QAFAABAAAAAAAAAAAAAAAAAAAAAP/EABQQAQAAAAAAAAAAAAAAAAAAAAD/2gAIAQEAAD8AP//Z',
  'base64',
);
const IMAGE_BYTES_MAX = 1 << 20;
const SCENE = /^[\w!#$&'()*+,/:;=?@.~-]{1,32}$/;
/** The only image that the stand-in recognizes by its URL. It downloads nothing. */
const IMAGE_URL = 'https://media.test/a%20b.jpg?sign=1&t=2';

/** @type {(errcode: number, errmsg: string) => object} */
const error = (errcode, errmsg) => ({ errcode, errmsg });
/** @type {(members?: object) => object} */
const ok = (members) => ({ errcode: 0, errmsg: 'ok', ...members });
/** @type {(text: string) => Buffer} */
const image = (text) => Buffer.concat([JPEG, Buffer.from(text)]);
/** @type {(openid: unknown) => boolean} */
const isOpenid = (openid) => typeof openid === 'string' && openid.startsWith('o');
/** @type {Endpoint} */
const codeOfPath = ({ path }) => (path ? image(path) : error(40159, 'invalid length for path'));

/**
 * By method and path. An endpoint whose key starts with FORM gets the parts of a form, with files as `{type, bytes}`.
 * @type {Record<string, Endpoint>}
 */
const ENDPOINTS = {
  'POST /cgi-bin/message/subscribe/send': ({ touser, template_id, data }) => {
    if (!isOpenid(touser)) return error(40003, 'invalid openid');
    if (!template_id) return error(40037, 'invalid template_id');
    if (!data || Object.values(data).some((item) => !item.value)) return error(47003, 'argument invalid');
    return touser === 'o-unsubscribed' ? error(43101, 'user refuse to accept the msg') : ok({ msgid: 1 });
  },
  'GET /wxaapi/newtmpl/gettemplate': () => ok({ data: [{ priTmplId: 'T1', title: 'Order shipped' }] }),
  'POST /wxaapi/newtmpl/addtemplate': ({ tid, kidList }) => (tid && kidList ? ok({ priTmplId: 'T2' }) : error(200011, 'invalid kidList')),
  'POST /wxaapi/newtmpl/deltemplate': ({ priTmplId }) => (priTmplId ? ok() : error(20001, 'invalid priTmplId')),
  'POST /wxa/msg_sec_check': ({ content, version, openid }) => {
    const risky = String(content).includes('risky');
    if (version !== 2) return risky ? error(87014, 'risky content') : ok();
    return isOpenid(openid) ? ok({ result: { suggest: risky ? 'risky' : 'pass' }, trace_id: 't' }) : error(40003, 'invalid openid');
  },
  'FORM /wxa/img_sec_check': ({ media }) => {
    if (!media?.bytes) return error(41005, 'media data missing');
    if (media.bytes.length > IMAGE_BYTES_MAX) return error(40006, 'invalid media size');
    return media.bytes.includes('risky') ? error(87014, 'risky content') : ok();
  },
  'POST /wxa/media_check_async': ({ media_url }) => (media_url ? ok({ trace_id: 't' }) : error(47001, 'data format error')),
  'POST /wxa/getwxacodeunlimit': ({ scene, page }) => {
    if (typeof scene !== 'string' || !SCENE.test(scene)) return error(40169, 'invalid length for scene, or the data is not json string');
    return page?.startsWith('/') ? error(41030, 'invalid page') : image(scene);
  },
  'POST /wxa/getwxacode': codeOfPath,
  'POST /cgi-bin/wxaapp/createwxaqrcode': codeOfPath,
  'POST /wxa/business/getuserphonenumber': ({ code }, { appid }) => (code
    ? ok({ phone_info: { phoneNumber: '13800000000', purePhoneNumber: '13800000000', countryCode: '86', watermark: { appid } } }) : error(40029, 'invalid code')),
  'POST /wxa/generatescheme': () => ok({ openlink: 'weixin://dl/business/?t=1' }),
  'POST /wxa/generate_urllink': () => ok({ url_link: 'https://link.test/1' }),
  'POST /wxa/genwxashortlink': ({ page_url }) => ok({ link: `#link/${page_url}` }),
  'POST /cgi-bin/message/custom/send': ({ touser }) => (isOpenid(touser) ? ok() : error(40003, 'invalid openid')),
  'FORM /cgi-bin/media/upload': ({ media }, { query }) => {
    if (query.type !== 'image') return error(40004, 'invalid media type');
    return media?.bytes ? { type: 'image', media_id: `${media.type}:${media.bytes.toString('hex')}` } : error(41005, 'media data missing');
  },
  'GET /cgi-bin/media/get': ({ media_id }) => (media_id ? image(media_id) : error(40007, 'invalid media_id')),
  'FORM /cv/ocr/idcard': ({ img }) => (img?.bytes ? ok({ type: 'Front', id: img.bytes.toString('hex') }) : error(101002, 'decode image failed')),
  'POST /cv/ocr/idcard': (_, { query }) => (query.img_url === IMAGE_URL ? ok({ type: 'Back', valid_date: '20200101-20400101' }) : error(101000, 'invalid image url')),
  'POST /wxa/sec/order/upload_shipping_info': ({ order_key, shipping_list }) => (
    order_key?.transaction_id && shipping_list?.[0]?.item_desc ? ok() : error(47001, 'data format error')),
  'POST /wxaapi/broadcast/goods/add': ({ goodsInfo }) => (goodsInfo?.coverImgUrl ? ok({ goodsId: 5 }) : error(47001, 'data format error')),
  'POST /cgi-bin/material/batchget_material': () => ({ total_count: 0, item_count: 0, item: [] }),
};

/**
 * The argument of an endpoint; `undefined` if the body is not JSON.
 * @param {Request} request
 * @param {string} kind
 * @returns {Promise<any>}
 */
async function argumentOf({ query, headers, body }, kind) {
  if (kind === 'GET') return query;
  const content = new Response(new Uint8Array(body), { headers: { 'content-type': headers['content-type'] ?? '' } });
  if (kind === 'POST') return content.json().catch(() => undefined);
  /** @type {Record<string, unknown>} */
  const parts = {};
  for (const [name, part] of await content.formData()) {
    parts[name] = typeof part === 'string' ? part : { type: part.type, bytes: Buffer.from(await part.arrayBuffer()) };
  }
  return parts;
}

class Api {
  /** Each appid's current token. @type {Map<string, string>} */
  #tokens = new Map();
  /** @type {Map<string, {openid: string, data: object}>} */
  #openData = new Map();
  /** @type {Map<string, {openid: string, isUsed: boolean}>} */
  #loginCodes = new Map();
  /** Errors that replace the next responses of a path, in order. @type {Record<string, number[]>} */
  failures = {};

  /** @param {Record<string, string>} apps */
  constructor(apps) {
    this.apps = apps;
  }

  /** Invalidates all access tokens, as `force_refresh` does. */
  revokeTokens() {
    this.#tokens.clear();
  }

  /**
   * Returns what `wx.login` gives this user.
   * @param {string} openid
   */
  issueLoginCode(openid) {
    const code = randomBytes(16).toString('hex');
    this.#loginCodes.set(code, { openid, isUsed: false });
    return code;
  }

  /**
   * Returns a cloud ID that stands for `data`.
   * @param {string} openid
   * @param {object} data
   */
  issueCloudId(openid, data) {
    const id = randomBytes(12).toString('base64url');
    this.#openData.set(id, { openid, data });
    return id;
  }

  /**
   * @param {Request} request
   * @returns {Promise<Reply>}
   */
  async handle(request) {
    const result = await this.#result(request);
    if (Buffer.isBuffer(result)) return { headers: { 'content-type': 'image/jpeg' }, body: result };
    return { headers: { 'content-type': 'application/json; encoding=utf-8' }, body: JSON.stringify(result) };
  }

  /** @param {Request} request */
  async #result(request) {
    const { path, query } = request;
    const failure = this.failures[path]?.shift();
    if (failure) return error(failure, 'injected failure');
    const kind = request.headers['content-type']?.startsWith('multipart/') ? 'FORM' : request.method;
    const argument = await argumentOf(request, kind);
    if (!argument) return error(47001, 'data format error');
    const key = `${kind} ${path}`;
    if (key === 'GET /sns/jscode2session') return this.#refusal(query) ?? this.#session(query.js_code);
    if (key === 'POST /cgi-bin/stable_token') return this.#refusal(argument) ?? this.#token(argument);
    const [appid] = [...this.#tokens].find(([, token]) => token === query.access_token) ?? [];
    if (!appid) return error(40001, 'invalid credential, access_token is invalid or not latest');
    if (key === 'POST /wxa/getopendata') return this.#open(query.openid, argument.cloudid_list);
    return ENDPOINTS[key]?.(argument, { appid, query }) ?? error(40066, 'invalid url');
  }

  /** @param {Record<string, string>} credentials */
  #refusal({ appid, secret }) {
    if (!Object.hasOwn(this.apps, appid)) return error(40013, 'invalid appid');
    return this.apps[appid] === secret ? undefined : error(40125, 'invalid appsecret');
  }

  /** @param {string} code */
  #session(code) {
    const issued = this.#loginCodes.get(code);
    if (!issued) return isOpenid(code) ? { openid: code, session_key: 'k' } : error(40029, 'invalid code');
    if (issued.isUsed) return error(40163, 'code been used');
    issued.isUsed = true;
    return { openid: issued.openid, session_key: 'k' };
  }

  /** @param {Record<string, string>} argument */
  #token({ appid, grant_type }) {
    if (grant_type !== 'client_credential') return error(40002, 'invalid grant_type');
    if (!this.#tokens.has(appid)) this.#tokens.set(appid, randomBytes(24).toString('base64'));
    return { access_token: this.#tokens.get(appid), expires_in: 7200 };
  }

  /**
   * @param {string} openid
   * @param {string[]} ids
   */
  #open(openid, ids) {
    const list = ids.map((cloudID) => {
      const issued = this.#openData.get(cloudID);
      const refusal = issued ? { errCode: -601007, errMsg: 'cloudID of another user' } : { errCode: -601005, errMsg: 'invalid cloudID' };
      return { cloud_id: cloudID, json: JSON.stringify({ cloudID, ...(issued?.openid === openid ? { data: issued.data } : refusal) }) };
    });
    return ok({ data_list: list });
  }
}

module.exports = { Api, IMAGE_URL, image };
