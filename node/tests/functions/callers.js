'use strict';
// Whoever calls functions: every official package, from a server and signed in as a user.

const { isLatest, newName, options, packages, pause, sdk } = require('./harness');
const { js1, js2, js3 } = require('../clients/js/apps');
const { auth: rest, newName: newUserName, wechat, PASSWORD } = require('../clients/js-sdk-3/harness');

const APPID = 'wx00000000000009';

/** What `callFunction` is given: some packages refuse data that is there and undefined. */
const asked = (name, data) => (data === undefined ? { name } : { name, data });

/** `wx-server-sdk` keeps one cluster a process, so it is pointed at the next node before each call. */
const miniProgram = (module) => async (name, data) => {
  const cloud = packages(module);
  cloud.init(options());
  const { result } = await cloud.callFunction(asked(name, data));
  return result;
};

/** Packages on a server, which call as an administrator: `(name, data) -> result`. */
const servers = {
  [`@cloudbase/node-sdk ${isLatest ? 4 : 3}`]: async (name, data) => (await sdk.init(options()).callFunction(asked(name, data))).result,
  '@cloudbase/node-sdk 2': async (name, data) => (await packages('node-sdk-2').init(options()).callFunction(asked(name, data))).result,
  'wx-server-sdk 4': miniProgram('wx-server-sdk'),
  'wx-server-sdk 3': miniProgram('wx-server-sdk-3'),
  'wx-server-sdk 2': miniProgram('wx-server-sdk-2'),
};

/** js-sdk 3 resolves also when a call fails. */
function resultOf(answer) {
  if (answer.code) throw Object.assign(new Error(answer.message), answer);
  return answer.result;
}

/** Packages of pages and apps, which call as the user of an access token: `(token, node) -> (name, data) -> result`. */
const caller = (init) => async (token, node) => {
  const app = await init(token, node && new URL(node).host);
  return async (name, data) => resultOf(await app.callFunction(asked(name, data)));
};
const pages = {
  'js-sdk 1': caller(js1),
  'js-sdk 2': caller(js2),
  'js-sdk 3': caller((accessKey, host) => js3({ accessKey }, host)),
};

async function granted(route, body) {
  const answer = await rest('POST', route, { body });
  // All tests sign their users up from one address, which is slowed down for it.
  if (answer.body.retry_after > 0) {
    await pause(answer.body.retry_after * 1000);
    return granted(route, body);
  }
  if (answer.status !== 200) throw new Error(`${route}: ${JSON.stringify(answer.body)}`);
  return answer.body;
}

/** A new user with a password. */
async function newUser() {
  const { sub, access_token } = await granted('/v1/signup', { username: newUserName(), password: PASSWORD });
  return { uid: sub, token: access_token };
}

let isWechatReady;
/** A new user of the Mini Program. */
async function newWechatUser({ hasUnionid = true } = {}) {
  isWechatReady ??= wechat(APPID);
  await isWechatReady;
  const [openid, unionid] = ['o', 'u'].map((kind) => `${kind}-${newName()}`);
  const { provider_token } = await granted('/v1/provider/token', {
    provider_id: APPID, provider_code: hasUnionid ? `${openid}+${unionid}` : openid, provider_params: { provider_code_type: 'open_id', appid: APPID },
  });
  const { sub, access_token } = await granted('/v1/signin/with/provider', { provider_token });
  return { uid: sub, openid, unionid, appid: APPID, token: access_token };
}

module.exports = { newUser, newWechatUser, pages, servers };
