'use strict';
// Sends one request as one caller, in each of the node's protocols. No SDK is used, because an SDK would not send the
// credentials that an entry must refuse.

const { once } = require('node:events');
const http = require('node:http');
const http2 = require('node:http2');
const { buffer } = require('node:stream/consumers');

const ENV = 'prod';
const PORTS = { nginx: 23700, nginxS3: 23701, nginxControl: 23702, http: 23710, s3: 23712 };
const ORIGIN = `http://127.0.0.1:${PORTS.http}`;
/** The gRPC status codes that are refusals, as HTTP statuses. */
const GRPC_STATUSES = new Map([['0', 200], ['7', 403], ['16', 401]]);

/**
 * @typedef {object} Caller
 * @property {string} [token] Its bearer token.
 * @property {() => Promise<Caller>} [another] Creates a caller of the same kind, for a request that changes the account.
 * @property {any} [account] What its sign-in returned.
 * @property {string} [address] The client address that it keeps. That is all that identifies a visitor.
 * @property {string} [cache] Sends its requests through nginx, to the part of the cache that has this name.
 */

/** @typedef {{status: number, text: string, json?: any, method?: string, headers?: http.IncomingHttpHeaders}} Reply */
/** @typedef {{body?: unknown, headers?: Record<string, string>, s3?: boolean}} Options */

/** @type {Caller} */
const NOBODY = {};
const agent = new http.Agent({ keepAlive: true, timeout: 2000 });
let requests = 0;

/** @param {string} text */
function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * Sends a request with the caller's token as its bearer token. A body other than text or bytes is sent as JSON.
 * @param {Caller} caller
 * @param {string} method
 * @param {string} target A path, or a URL of the node.
 * @param {Options} [options]
 * @returns {Promise<Reply>}
 */
async function send({ token, address, cache }, method, target, { body, headers, s3 } = {}) {
  const isJson = body !== undefined && typeof body !== 'string' && !Buffer.isBuffer(body);
  const content = Buffer.from(isJson ? JSON.stringify(body) : /** @type {string} */ (body ?? ''));
  const [direct, proxied] = s3 ? [PORTS.s3, PORTS.nginxS3] : [PORTS.http, PORTS.nginx];
  const request = http.request({
    agent,
    method,
    host: '127.0.0.1',
    port: cache ? proxied : direct,
    path: target.replace(ORIGIN, ''),
    headers: {
      // Other requests each claim their own network, so that the limits on sign-ins and codes from one address do not apply.
      'x-forwarded-for': address ?? `2001:db8:${(++requests % 0x10000).toString(16)}::1`,
      'content-length': content.length,
      ...(isJson && { 'content-type': 'application/json' }),
      ...(token && { authorization: `Bearer ${token}` }),
      ...(cache && { 'x-cache-part': cache }),
      ...headers,
    },
  });
  const [response] = await once(request.end(content), 'response');
  const text = (await buffer(response)).toString();
  return { method, status: response.statusCode, headers: response.headers, text, json: parse(text) };
}

/** @type {(caller: Caller, target: string, headers?: Record<string, string>) => Promise<Reply>} */
const get = (caller, target, headers) => send(caller, 'GET', target, { headers });

/** @type {(caller: Caller, target: string, body?: unknown, headers?: Record<string, string>) => Promise<Reply>} */
const post = (caller, target, body = {}, headers = {}) => send(caller, 'POST', target, { body, headers });

/** A unary RPC, as JSON. @type {(caller: Caller, method: string, message?: object) => Promise<Reply>} */
const rpc = (caller, method, message) => post(caller, `/yunbase.v1.${method}`, message);

/** An action on `/admin`. @type {(caller: Caller, action: string, members?: object) => Promise<Reply>} */
const admin = (caller, action, members) => post(caller, '/admin', { action, envName: ENV, ...members });

/** An action on `/web`. @type {(caller: Caller, action: string, members?: object) => Promise<Reply>} */
const web = ({ token, address }, action, members) => post({ address }, '/web', { action, env: ENV, access_token: token, ...members });

/** A request below `/auth/v1`. @type {(caller: Caller, method: string, path: string, body?: object) => Promise<Reply>} */
const auth = (caller, method, path, body) => send(caller, method, `/auth/v1/${path}${path.includes('?') ? '&' : '?'}env=${ENV}`, { body });

/** A message of gRPC or Connect, with its flags and length. @param {Buffer} message */
function envelope(message) {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

/**
 * An RPC with a stream of responses, as JSON. The reply is the first response or the error.
 * @param {Caller} caller
 * @param {string} method
 * @param {object} message
 * @param {boolean} [isEndless] Whether to leave the stream after that, instead of waiting for its end.
 * @returns {Promise<Reply>}
 */
async function rpcStream({ token }, method, message, isEndless) {
  const headers = { 'content-type': 'application/connect+json', ...(token && { authorization: `Bearer ${token}` }) };
  const request = http.request(`${ORIGIN}/yunbase.v1.${method}`, { method: 'POST', headers, agent: false });
  const [response] = await once(request.end(envelope(Buffer.from(JSON.stringify(message)))), 'response');
  let received = Buffer.alloc(0);
  for await (const piece of response) {
    received = Buffer.concat([received, piece]);
    if (isEndless && received.length >= 5 && received.length >= 5 + received.readUInt32BE(1)) break;
  }
  const text = received.subarray(5, 5 + received.readUInt32BE(1)).toString();
  const json = JSON.parse(text);
  return { status: response.statusCode, text, json: json.error ?? json };
}

/** A protobuf field of fewer than 128 bytes. @type {(number: number, ...content: (string | Buffer)[]) => Buffer} */
function field(number, ...content) {
  const bytes = Buffer.concat(content.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from([number << 3 | 2, bytes.length]), bytes]);
}

/**
 * An RPC over gRPC itself, which is the only form of those with a stream of requests.
 * @param {Caller} caller
 * @param {string} method
 * @param {Buffer[]} fields Those of the only request.
 * @returns {Promise<Reply>}
 */
async function grpc({ token }, method, ...fields) {
  const session = http2.connect(ORIGIN);
  try {
    const headers = { 'content-type': 'application/grpc', te: 'trailers', ...(token && { authorization: `Bearer ${token}` }) };
    const stream = session.request({ ':method': 'POST', ':path': `/yunbase.v1.${method}`, ...headers });
    /** @type {Record<string, string>} */
    const metadata = {};
    for (const event of ['response', 'trailers']) stream.on(event, (received) => Object.assign(metadata, received));
    const body = await buffer(stream.end(envelope(Buffer.concat(fields))));
    return { status: GRPC_STATUSES.get(metadata['grpc-status']) ?? 500, text: `${body}${metadata['grpc-message'] ?? ''}` };
  } finally {
    session.destroy();
  }
}

/** A `multipart/form-data` body. @type {(parts: Record<string, string>) => Options} */
function form(parts) {
  const encoded = Object.entries(parts).map(([name, value]) => (
    `--part\r\nContent-Disposition: form-data; name="${name}"${name === 'file' ? '; filename="file"' : ''}\r\n\r\n${value}\r\n`));
  return { body: `${encoded.join('')}--part--\r\n`, headers: { 'content-type': 'multipart/form-data; boundary=part' } };
}

module.exports = { ENV, NOBODY, ORIGIN, PORTS, admin, auth, field, form, get, grpc, post, rpc, rpcStream, send, web };
