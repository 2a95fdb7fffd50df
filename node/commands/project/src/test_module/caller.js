// Runs a copy of the Mini Program client for one caller. `yunbase init --tests` replaces this file.
'use strict';

const { setMaxListeners } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { createNetwork } = require('./network');

/** @typedef {Record<string, any>} Members */
/** @typedef {{url: string | string[], env: string, appid: string, dir: string, settled: () => Promise<void>}} Node */

const SESSION_KEY = 'yunbase:session:';
/** Taken now, because a test may replace them with fake timers. */
const { setTimeout, setInterval, clearTimeout, clearInterval } = globalThis;

/**
 * The client's timers, which end when it is closed.
 * @param {AbortSignal} closed
 */
function createTimers(closed) {
  /** @type {Set<NodeJS.Timeout>} */
  const timers = new Set();
  closed.addEventListener('abort', () => timers.forEach((timer) => clearTimeout(timer)));
  /** @type {(set: (callback: () => void, ms: number) => NodeJS.Timeout) => Function} */
  const tracked = (set) => (/** @type {() => void} */ callback, /** @type {number} */ ms) => {
    const timer = set(callback, ms);
    if (closed.aborted) clearTimeout(timer);
    else timers.add(timer);
    return timer;
  };
  return { setTimeout: tracked(setTimeout), setInterval: tracked(setInterval), clearTimeout, clearInterval };
}

/**
 * @param {Node} node
 * @param {{devUser: string} | {accessToken: string, refreshToken?: string}} identity A WeChat user, or a session that exists.
 */
function createCaller({ url, env, appid, dir, settled }, identity) {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  const devUser = 'devUser' in identity ? identity.devUser : undefined;
  let session = devUser === undefined ? JSON.stringify({ ...identity, env, refreshAt: Number.MAX_SAFE_INTEGER, signInId: 'test' }) : '';
  /** @type {{isShown: boolean} | undefined} Set while the user means to close the cashier. */
  let cancelled;
  /** @type {any} */
  const wx = {
    ...createNetwork(dir, controller.signal),
    getAccountInfoSync: () => ({ miniProgram: { appId: appid } }),
    getStorageSync: (/** @type {string} */ key) => (key.startsWith(SESSION_KEY) ? session : ''),
    setStorageSync(/** @type {string} */ key, /** @type {string} */ value) {
      if (key.startsWith(SESSION_KEY)) session = value;
    },
    // A caller whose session was revoked must not continue as a WeChat user.
    login: (/** @type {Members} */ { success, fail }) =>
      (devUser === undefined ? fail({ errMsg: "this caller's session has ended" }) : success({ code: 'test' })),
    showModal(/** @type {Members} */ { success }) {
      if (cancelled) cancelled.isShown = true;
      success({ confirm: !cancelled, cancel: !!cancelled });
    },
    // The client handles the orders of the test merchant before they get here.
    requestPayment(/** @type {unknown} */ payment) {
      throw new Error(`not the \`payment\` that unifiedOrder returned: ${JSON.stringify(payment)}`);
    },
  };

  const module = { exports: /** @type {Members} */ ({}) };
  const scope = { module, exports: module.exports, wx, ...createTimers(controller.signal) };
  const file = path.join(__dirname, 'wx-cloud.js');
  new Function(...Object.keys(scope), `${fs.readFileSync(file, 'utf8')}\n//# sourceURL=wx-cloud.js`)(...Object.values(scope));
  const cloud = module.exports.install({ urls: [url].flat(), env, devUser });

  /** @type {Omit<import('./index').WechatUser, 'uid' | 'openid'>} */
  const caller = {
    wx,
    cloud,
    db: cloud.database(),
    call: async (name, data) => (await cloud.callFunction({ name, data })).result,
    async pay(payment) {
      await wx.requestPayment(payment);
      await settled();
    },
    async cancelPayment(payment) {
      const cashier = (cancelled = { isShown: false });
      try {
        await wx.requestPayment(payment);
      } catch (error) {
        if (!cashier.isShown) throw error;
      } finally {
        cancelled = undefined;
      }
    },
  };
  return {
    caller,
    /** The user whom the session belongs to. */
    uid: () => String(JSON.parse(Buffer.from(JSON.parse(session).accessToken.split('.')[1], 'base64url').toString()).sub),
    close: () => controller.abort(),
  };
}

module.exports = { createCaller };
