'use strict';
// Clients for the node's public interfaces: JSON API, end-user REST API, S3, command line and official SDK.
// Every refusal is thrown as an error with a `code` property.

// Without this, the official SDK queries the vendor's metadata service.
process.env.TENCENTCLOUD = 'true';

const { createHash, createHmac } = require('node:crypto');
const { once } = require('node:events');
const http = require('node:http');
const { createRequire } = require('node:module');
const path = require('node:path');
const { succeed } = require('../lib/processes');
const { HTTP_ADDRESS, S3_ADDRESS, WECHAT_PORT, cleanEnvironment, requiredVariable } = require('./server');

const cloudbase = createRequire(path.resolve(requiredVariable('YUNBASE_NPM_DIR'), 'package.json'))('@cloudbase/node-sdk');

const BASE_URL = `http://${HTTP_ADDRESS}`;
const WECHAT_URL = `http://127.0.0.1:${WECHAT_PORT}`;
// A pooled connection would break when the node restarts.
const NO_KEEP_ALIVE = { connection: 'close' };

/** @typedef {{secretId: string, secretKey: string}} Key */

/**
 * @param {string} code
 * @param {string} request
 * @param {unknown} answer
 */
const refusal = (code, request, answer) => Object.assign(new Error(`${request}: ${JSON.stringify(answer)}`), { code });

/** @param {string | Buffer} content */
const sha256 = (content) => createHash('sha256').update(content).digest('hex');

/**
 * Returns the bearer token for a secret key.
 * @param {Key} key
 */
const apiKey = (key) => `${key.secretId}.${key.secretKey}`;

/**
 * @param {string} route
 * @param {string | undefined} token
 * @param {unknown} [body] Sent as JSON by POST; without it the request is a GET.
 * @param {Record<string, string>} [headers]
 * @returns {Promise<{ok: boolean, answer: any}>}
 */
async function request(route, token, body, headers) {
  const response = await fetch(BASE_URL + route, {
    method: body === undefined ? 'GET' : 'POST',
    headers: { ...headers, ...NO_KEEP_ALIVE, 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) },
    body: JSON.stringify(body),
  });
  return { ok: response.ok, answer: await response.json() };
}

/**
 * Calls the JSON API. Errors carry the Connect code, such as `unauthenticated`.
 * @param {string | undefined} token
 * @param {string} method For example `Cluster/ListKeys`.
 * @param {object} [body]
 * @param {Record<string, string>} [headers]
 * @returns {Promise<any>}
 */
async function rpc(token, method, body = {}, headers = {}) {
  const { ok, answer } = await request(`/yunbase.v1.${method}`, token, body, headers);
  if (!ok) throw refusal(answer.code, method, answer);
  return answer;
}

/**
 * Runs one database operation through the JSON API. Errors carry the CloudBase code.
 * @param {string} token
 * @param {string} env
 * @param {object} operation
 * @returns {Promise<any>}
 */
async function execute(token, env, operation) {
  const answer = await rpc(token, 'Data/Execute', { env, ...operation });
  if (answer.failure) throw refusal(answer.failure.code, JSON.stringify(operation), answer.failure);
  return answer;
}

/**
 * Calls the REST API that the browser SDK uses.
 * @param {string | undefined} token
 * @param {string} route
 * @param {unknown} [body]
 * @param {Record<string, string>} [headers]
 * @returns {Promise<any>}
 */
async function rest(token, route, body, headers) {
  const { ok, answer } = await request(route, token, body, headers);
  if (!ok) throw refusal(answer.error ?? answer.code, route, answer);
  return answer;
}

/**
 * Calls an end-user sign-in route.
 * @param {string} env
 * @param {string} route For example `signin/anonymously`.
 * @param {object} [body]
 */
const auth = (env, route, body = {}) => rest(undefined, `/auth/v1/${route}?client_id=${env}`, body);

/**
 * Returns the REST route of a collection's documents.
 * @param {string} collection
 */
const documentsRoute = (collection) => `/v1/database/instances/(default)/databases/(default)/collections/${collection}/documents`;

/**
 * Requests an upload or download address for one file as an end user.
 * @param {string} token
 * @param {'upload' | 'download'} direction
 * @param {object} file
 * @returns {Promise<any>}
 */
async function transferInfo(token, direction, file) {
  const [info] = await rest(token, `/v1/storages/get-objects-${direction}-info`, [file]);
  if (info.code) throw refusal(info.code, direction, info);
  return info;
}

/**
 * Returns an app of the official server SDK.
 * @param {Key} key
 * @param {string} env
 * @param {object} [options]
 * @returns {any}
 */
const sdk = (key, env, options) => cloudbase.init({ ...key, env, serviceUrl: `${BASE_URL}/admin`, timeout: 60_000, keepalive: false, ...options });

/**
 * Signs in with a ticket that the official SDK creates from a custom login key.
 * @param {string} env
 * @param {{privateKeyId: string, privateKey: string}} ticketKey
 * @param {string} customId
 */
function signInWithTicket(env, ticketKey, customId) {
  const credentials = { env_id: env, private_key_id: ticketKey.privateKeyId, private_key: ticketKey.privateKey };
  const ticket = sdk({ secretId: 'unused', secretKey: 'unused' }, env, { credentials }).auth().createTicket(customId);
  return auth(env, 'signin/custom', { ticket });
}

/**
 * Signs in through a local mock of WeChat, which accepts only the given app ID and secret.
 * @param {string} env
 * @param {{appid: string, secret: string, openid: string, unionid: string}} wechat
 */
async function signInWithWechat(env, { appid, secret, openid, unionid }) {
  const mock = http.createServer((incoming, response) => {
    const query = new URL(incoming.url ?? '', WECHAT_URL).searchParams;
    const accepted = query.get('appid') === appid && query.get('secret') === secret;
    response.writeHead(200, NO_KEEP_ALIVE);
    response.end(JSON.stringify(accepted ? { openid, unionid, session_key: 'unused' } : { errcode: 40125, errmsg: 'invalid appsecret' }));
  });
  await once(mock.listen(WECHAT_PORT, '127.0.0.1'), 'listening');
  try {
    const grant = await auth(env, 'provider/token', {
      provider_id: appid,
      provider_code: 'code',
      provider_params: { provider_code_type: 'open_id', appid },
    });
    return await auth(env, 'signin/with/provider', { provider_token: grant.provider_token });
  } finally {
    await once(mock.close(), 'close');
  }
}

/**
 * Sends an S3 request with a version 4 signature.
 * @param {Key} key
 * @param {string} method
 * @param {string} resource `/bucket/key`, with query parameters in sorted order. Nothing in it may need escaping.
 * @param {{headers?: Record<string, string>, body?: string}} [options] Header names are in lower case.
 * @returns {Promise<Response>}
 */
async function s3(key, method, resource, { headers, body } = {}) {
  const url = new URL(`http://${S3_ADDRESS}${resource}`);
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = [time.slice(0, 8), 'us-east-1', 's3', 'aws4_request'];
  const bodyHash = sha256(body ?? '');
  /** @type {Record<string, string>} */
  const signed = { ...headers, host: url.host, 'x-amz-content-sha256': bodyHash, 'x-amz-date': time };
  const names = Object.keys(signed).sort();
  const canonical = [method, url.pathname, url.search.slice(1), ...names.map((name) => `${name}:${signed[name]}`), '', names.join(';'), bodyHash];
  const text = ['AWS4-HMAC-SHA256', time, scope.join('/'), sha256(canonical.join('\n'))].join('\n');
  let signature = Buffer.from(`AWS4${key.secretKey}`);
  for (const part of [...scope, text]) signature = createHmac('sha256', signature).update(part).digest();
  const authorization = `AWS4-HMAC-SHA256 Credential=${key.secretId}/${scope.join('/')}, SignedHeaders=${names.join(';')}, Signature=${signature.toString('hex')}`;

  const response = await fetch(url, { method, headers: { ...signed, ...NO_KEEP_ALIVE, authorization }, body });
  if (!response.ok) throw refusal(String(response.status), `${method} ${resource}`, await response.text());
  return response;
}

/**
 * Runs the command line and returns its JSON output.
 * @param {Key} key
 * @param {string} env
 * @param {...string} args
 * @returns {Promise<any>}
 */
async function cli(key, env, ...args) {
  const variables = { YUNBASE_TARGET: BASE_URL, YUNBASE_ENV: env, YUNBASE_SECRET_ID: key.secretId, YUNBASE_SECRET_KEY: key.secretKey };
  const options = { env: { ...cleanEnvironment(), ...variables } };
  return JSON.parse(await succeed(requiredVariable('YUNBASE_BIN'), [...args, '-o', 'json'], options));
}

module.exports = {
  WECHAT_URL, apiKey, auth, cli, documentsRoute, execute, request, rest, rpc, s3, sdk, sha256, signInWithTicket, signInWithWechat, transferInfo,
};
