'use strict';
// One node with something to protect behind every entry, and one caller of each kind.
//
// `prod` has the `production` preset and private files, and the WeChat user owns its orders and files. `gallery` has the same
// preset and files that every user may read. `other` has the `open` preset.

const { once } = require('node:events');
const http = require('node:http');
const path = require('node:path');
const { text } = require('node:stream/consumers');
const { Cluster } = require('../lib/cluster');
const { scratch, write } = require('../lib/programs');
const { cleanups } = require('../clients/mini-program/client-phone');
const { startStandIn } = require('../wechat/stand-in');
const { ENV, NOBODY, ORIGIN, PORTS, auth, post, rpc, send, web } = require('./client');
const { must } = require('./outcome');

/** @typedef {import('./client').Caller} Caller */

const APPID = 'wx00000000000001';
const APP_SECRET = 'app-secret';
const OPENID = 'o-customer';
const PASSWORD = 'password-1';
const PUSH = { appid: APPID, token: 'token1', aesKey: 'abcdefghijklmnopqrstuvwxyz0123456789ABCDEFG' };
/** The content of everything that some callers must not see. */
const SECRET = 'confidential';
const SHOWS_SECRET = new RegExp(SECRET);
const PICTURE = `GIF89a${SECRET}`;

const cluster = new Cluster(PORTS.http - 10, ORIGIN, { public_url: ORIGIN });
const clusterKey = { token: `${cluster.secretId}.${cluster.secretKey}` };
/** By the names of the matrix's columns. @type {Record<string, Caller>} */
const callers = {};
const servers = {
  /** The URL of a server that plays a service, an AI provider, an SMS provider and a receiver of alerts. */
  upstream: '',
  wechat: /** @type {Awaited<ReturnType<typeof startStandIn>>} */ ({}),
};
/** The last code that each phone number was sent. @type {Map<string, string>} */
const codes = new Map();

let names = 0;
const newName = () => `name${++names}`;
/** @param {string} content */
const base64 = (content) => Buffer.from(content).toString('base64');

/** An RPC that must succeed, with the key for all environments. @type {(method: string, message?: object) => Promise<any>} */
const manage = (method, message) => must(rpc(clusterKey, method, message));

/** @type {(operation: object) => Promise<any>} */
const execute = (operation) => manage('Data/Execute', { env: ENV, ...operation });

/** Runs `work` while a setting of the policy is on. @type {<T>(name: string, work: () => Promise<T>) => Promise<T>} */
async function withSetting(name, work) {
  await manage('Policies/UpdatePolicy', { env: ENV, set: [{ name, value: 'true' }] });
  try {
    return await work();
  } finally {
    await manage('Policies/UpdatePolicy', { env: ENV, unset: [name] });
  }
}

/** Returns the id of a new order of the WeChat user. */
async function newOrder(_id = newName()) {
  await execute({ insert: { collection: 'orders', documents: [{ _id, _openid: OPENID, note: SECRET }] } });
  return _id;
}

/** Returns the path of a new file of the WeChat user. */
async function newFile(name = newName(), content = SECRET, env = ENV) {
  await manage('Storage/Put', { env, file: { path: name, owner: OPENID }, content: base64(content) });
  return name;
}

/** @type {(account: any, another?: () => Promise<Caller>) => Caller} */
const signedIn = (account, another) => ({ token: account.access_token, account, another });

/** @returns {Promise<Caller>} */
const newAnonymousUser = () => withSetting('sign_in.anonymous', async () => (
  signedIn(await must(auth(NOBODY, 'POST', 'signin/anonymously', {})), newAnonymousUser)));

/** @returns {Promise<Caller>} */
async function newWebUser(env = ENV) {
  const username = newName();
  await manage('Auth/CreateUser', { env, username, password: PASSWORD });
  const account = await must(auth(NOBODY, 'POST', 'signin', { client_id: env, username, password: PASSWORD }));
  return signedIn({ ...account, username }, env === ENV ? newWebUser : undefined);
}

/** The token that proves a WeChat identity. @type {(openid?: string) => Promise<string>} */
const providerToken = async (openid = `o-${newName()}`) => (
  (await must(auth(NOBODY, 'POST', 'provider/token', { provider_id: APPID, provider_code: openid }))).provider_token);

/** @type {(openid?: string) => Promise<Caller>} */
const newWechatUser = async (openid) => (
  signedIn(await must(auth(NOBODY, 'POST', 'signin/with/provider', { provider_token: await providerToken(openid) })), newWechatUser));

/** @param {Caller} user */
const disable = (user) => manage('Auth/SetUserDisabled', { env: ENV, uid: user.account.sub, disabled: true });

/** @type {(role: string, env?: string) => Promise<Caller>} */
async function newOperator(role, env) {
  const name = newName();
  await manage('Operators/AddOperator', { name, password: PASSWORD, roles: [{ role, env }] });
  return signedIn(await must(post(NOBODY, '/operators/v1/sign-in', { name, password: PASSWORD })), () => newOperator(role, env));
}

/** @type {(env: string, readOnly?: boolean) => Promise<Caller>} */
async function newKey(env, readOnly = false) {
  const account = await manage('Cluster/CreateKey', { env, readOnly });
  return { token: `${account.secretId}.${account.secretKey}`, account };
}

/** The caller to use for a request that changes an end user's own account. @param {Caller} caller */
const spareUser = async (caller) => (caller.account?.sub && caller.another ? caller.another() : caller);

/** The caller to use for a request that changes an operator's own account. @param {Caller} caller */
const spareOperator = async (caller) => (caller.account?.operator && caller.another ? caller.another() : caller);

/** An action on `/web` in the environment that the caller belongs to. @type {typeof web} */
const inOwnEnvironment = (caller, action, members) => web(caller, action, { env: [clusterKey.token, callers['read*'].token].includes(caller.token) ? ENV : undefined, ...members });

async function startServers() {
  const upstream = http.createServer(async (request, response) => {
    const body = await text(request);
    if (request.headers['x-tc-action']) {
      const { PhoneNumberSet: [phone], TemplateParamSet: [code] } = JSON.parse(body);
      codes.set(phone.slice(-11), code);
    }
    const answer = { choices: [{ message: { role: 'assistant', content: SECRET } }], Response: { SendStatusSet: [{ Code: 'Ok' }] } };
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
  });
  await once(upstream.listen(0, '127.0.0.1'), 'listening');
  servers.upstream = `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (upstream.address()).port}`;
  servers.wechat = await startStandIn({ apps: { [APPID]: APP_SECRET } });
  cleanups.push(servers.wechat.close, () => upstream.close().closeAllConnections());
}

/**
 * Deploys each function with code that returns `result`. Only HTTP functions state a lifetime for their responses.
 * @param {string} result
 * @param {Record<string, object[]>} triggers By function. Those named `server*` are HTTP functions.
 */
async function deploy(result, triggers) {
  for (const [name, list] of Object.entries(triggers)) {
    write(`${result}/${name}/config.json`, JSON.stringify({ timeout: 60, triggers: list }));
    if (name.startsWith('server')) {
      write(`${result}/${name}/scf_bootstrap`, '#!/bin/sh\nexec node app.js\n');
      const respond = `(_, response) => response.setHeader('cache-control', 'max-age=3600').end('"${result}"')`;
      write(`${result}/${name}/app.js`, `require('http').createServer(${respond}).listen(process.env.PORT || 9000);`);
    } else {
      write(`${result}/${name}/index.js`, `exports.main = async () => '${result}';`);
    }
  }
  await cluster.cli('deploy', path.join(scratch, result));
}

async function addFunctions() {
  const paths = (/** @type {string} */ name) => [{ type: 'http', path: `/${name}` }, { type: 'http', path: `/${name}-member`, auth: true }];
  await deploy('retired', { coupon: [], nightly: [], server: [] });
  await deploy(SECRET, {
    coupon: [{ type: 'http', path: '/' }],
    nightly: [{ name: 'yearly', type: 'timer', config: '0 0 3 1 1 * 2099' }],
    open: paths('open'),
    send_code: [],
    on_message: [],
    on_paid: [],
    server: [{ type: 'http', path: '/server' }],
    server_open: paths('open-server'),
  });
  const set = { 'invoke.open': 'true', 'invoke.server_open': 'true', 'callers.on_message': '@wechat', 'callers.on_paid': '@wechat' };
  await manage('Policies/UpdatePolicy', { env: ENV, set: Object.entries(set).map(([name, value]) => ({ name, value })) });
}

/** The settings that lead to other servers, as the requests of the RPCs that set them. */
function settings() {
  const { upstream: url, wechat } = servers;
  const sms = { channel: 'sms', provider: 'tencent', url, user: 'id', from: 'Shop', template: '1', appId: '1400000000' };
  return {
    'Auth/SetWechat': { env: ENV, appid: APPID, secret: APP_SECRET, baseUrl: wechat.url },
    'Wechat/SetPayMerchant': { env: ENV, ...wechat.pay.credentials, baseUrl: wechat.url },
    'MessagePush/SetPushApp': { env: ENV, ...PUSH, routes: [{ kind: '*', function: 'on_message' }] },
    'WechatSignIn/SetWechatSignIn': { app: { env: ENV, appid: APPID } },
    'CodeSenders/SetCodeSender': { env: ENV, sender: sms, secret: 'secret' },
    'Upstreams/SetService': { env: ENV, service: { name: 'stock', url } },
    'Upstreams/SetAiProvider': { env: ENV, provider: { name: 'model', baseUrl: url } },
  };
}

async function addCallers() {
  const [anonymous, webUser, wechat, disabled, foreign, editor, viewer, developer, outsider, owner, key, otherKey, reader] = await Promise.all([
    newAnonymousUser(), newWebUser(), newWechatUser(OPENID), newWebUser(), newWebUser('other'),
    newOperator('editor'), newOperator('viewer'), newOperator('developer'), newOperator('developer', 'other'), newOperator('owner'),
    newKey(ENV), newKey('other'), newKey('', true),
  ]);
  await disable(disabled);
  const visitor = { token: (await manage('PublishableKeys/CreatePublishableKey', { env: ENV })).key, address: '192.0.2.1' };
  Object.assign(callers, {
    nobody: NOBODY, visitor, anon: anonymous, web: webUser, wechat, off: { ...disabled, another: undefined }, 'user@o': foreign,
    editor, viewer, dev: developer, 'dev@o': outsider, owner, key, 'key@o': otherKey, 'key*': clusterKey, 'read*': reader,
  });
}

/** The form that the editor is named in, or one without editors. */
const formOf = (collection = 'goods') => ({
  env: ENV,
  collection,
  fields: [{ name: 'note', kind: 'text' }, { name: 'photo', kind: 'image' }],
  editors: collection === 'goods' ? [callers.editor.account.operator] : [],
  canAdd: true,
  canRemove: true,
});

async function addData() {
  for (const [collection, mode] of [['orders'], ['goods', 'ADMINWRITE'], ['ledger', 'ADMINONLY']]) {
    await execute({ createCollection: { collection } });
    if (mode) await execute({ setAccess: { collection, access: { mode } } });
    await execute({ insert: { collection, documents: [{ _id: 'first', _openid: OPENID, note: SECRET, photo: `cloud://${ENV}.${ENV}/id.gif` }] } });
  }
  for (const collection of ['goods', 'ledger']) await manage('Forms/SetForm', { form: formOf(collection) });
  await execute({ setAccess: { collection: '_sys.files', access: { mode: 'PRIVATE' } } });
  // js-sdk 3 stores this lifetime with every upload.
  const headers = { 'cache-control': 'max-age=3600', 'content-type': 'image/gif' };
  await must(send(callers.wechat, 'POST', `/v1/storages/object/${ENV}/id.gif`, { body: PICTURE, headers }));
  await newFile('id.gif', PICTURE, 'gallery');
  await newFile('id.gif', PICTURE, 'other');
}

async function open() {
  await Promise.all([cluster.bootstrap(), startServers()]);
  for (const name of ['other', 'gallery']) await manage('Cluster/CreateEnvironment', { name });
  await manage('Policies/UpdatePolicy', { env: 'other', preset: 'open' });
  await addFunctions();
  for (const [method, message] of Object.entries(settings())) await manage(method, message);
  await manage('CodeSenders/SetCodeSender', { env: ENV, sender: { channel: 'email', provider: 'function', function: 'send_code' } });
  await addCallers();
  await addData();
  await cluster.cli('site', 'deploy', path.dirname(write('site/index.html', 'welcome')));
}

module.exports = {
  APPID, APP_SECRET, OPENID, PASSWORD, PICTURE, PUSH, SECRET, SHOWS_SECRET,
  base64, callers, cluster, codes, disable, execute, formOf, inOwnEnvironment, manage, newAnonymousUser, newFile, newKey, newName, newOperator, newOrder,
  newWebUser, newWechatUser, open, providerToken, servers, settings, spareOperator, spareUser, withSetting,
};
