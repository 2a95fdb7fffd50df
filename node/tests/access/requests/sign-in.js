'use strict';
// The requests by which end users sign in and manage their accounts: `/auth/v1`, and the actions of js-sdk 1.

const { sign } = require('node:crypto');
const { ENV, NOBODY, admin, auth, post, web } = require('../client');
const { must } = require('../outcome');
const shop = require('../shop');

const { APPID, PASSWORD, callers, codes, manage, newAnonymousUser, newName, newWechatUser, providerToken, spareUser, withSetting } = shop;

/** @typedef {import('../client').Caller} Caller */
/** @typedef {import('../outcome').Request} Request */

/** How a method that the policy has switched off is refused. */
const SWITCHED_OFF = /is disabled in this environment/;
const WRONG_PASSWORD = /invalid_username_or_password/;
const WRONG_CODE = /invalid_verification_code/;
const WRONG_TICKET = /its key does not belong to this environment/;

let phones = 13800000000;
const newPhone = () => String(++phones);
/** @type {Record<string, Promise<any>>} */
const ticketKeys = {};

/** A ticket of a developer's server for a new user of `prod`, signed with a key of `env`. */
async function ticket(env = ENV) {
  const { privateKeyId, privateKey } = await (ticketKeys[env] ??= manage('Auth/CreateTicketKey', { env }));
  const claims = [{ alg: 'RS256', typ: 'JWT' }, { env: ENV, uid: newName(), exp: Date.now() + 600_000 }];
  const signed = claims.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${privateKeyId}/@@/${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`;
}

/** Has a code sent to a new number, and returns the request that verifies it. */
async function sentCode(phone_number = newPhone()) {
  const { verification_id } = await withSetting('sign_up_by_code', () => must(auth(NOBODY, 'POST', 'verification', { phone_number })));
  return { verification_id, verification_code: codes.get(phone_number), phone_number };
}

/** A number and the proof of it. */
async function verifiedPhone(phone_number = newPhone()) {
  const sent = await sentCode(phone_number);
  const { verification_token } = await must(auth(NOBODY, 'POST', 'verification/verify', sent));
  return { phone_number, verification_token };
}

/** The number of a new user, and an unused proof of it. An operator sets the number, since it gets only one code a minute. */
async function userWithPhone() {
  const proof = await verifiedPhone();
  await manage('UserAddresses/SetUserAddress', { env: ENV, user: (await newWechatUser()).account.sub, address: proof.phone_number });
  return proof;
}

/** The proof of the caller's password, if it has one. @param {Caller} caller */
const sudoToken = async (caller) => (await auth(caller, 'POST', 'user/sudo', { password: PASSWORD })).json.sudo_token;

/** @type {(method: string, path: string, body?: (prepared: any) => object, more?: Partial<Request>) => Request} */
const request = (method, path, body, more) => ({ send: (caller, prepared) => auth(caller, method, path, body?.(prepared)), ...more });
/** A request that changes the caller's account. @type {typeof request} */
const change = (method, path, body, more) => ({ send: async (caller, prepared) => auth(await spareUser(caller), method, path, body?.(prepared)), ...more });
/** @type {(name: string, members?: (prepared: any) => object, more?: Partial<Request>) => Request} */
const action = (name, members, more) => ({ send: (caller, prepared) => web(caller, `auth.${name}`, members?.(prepared)), ...more });
/** @type {typeof action} */
const changeAction = (name, members, more) => ({ send: async (caller, prepared) => web(await spareUser(caller), `auth.${name}`, members?.(prepared)), ...more });

/**
 * The two rows of a way in that the `production` preset closes.
 * @param {string} name
 * @param {string} setting
 * @param {Request} closed
 * @returns {Record<string, Request>}
 */
function switchedOff(name, setting, closed) {
  const control = `${name}${name.includes(',') ? '' : ','} if \`${setting}\``;
  return {
    [name]: { ...closed, refusal: SWITCHED_OFF, control },
    [control]: { ...closed, send: (caller, prepared) => withSetting(setting, () => closed.send(caller, prepared)) },
  };
}

const newAccount = () => ({ username: newName(), password: PASSWORD });
/** @type {(caller: string) => {username: string, password: string}} */
const accountOf = (caller) => ({ username: callers[caller].account.username, password: PASSWORD });
/** @type {(user: Caller) => object} */
const refreshing = ({ account }) => ({ grant_type: 'refresh_token', refresh_token: account.refresh_token });

/** @type {Record<string, Request>} */
module.exports = {
  ...switchedOff('/auth POST signin/anonymously', 'sign_in.anonymous', request('POST', 'signin/anonymously', () => ({}))),
  '/auth POST signin': request('POST', 'signin', () => accountOf('web')),
  '/auth POST signin, a wrong password': request('POST', 'signin', () => ({ ...accountOf('web'), password: 'wrong-password-1' }), {
    refusal: WRONG_PASSWORD, control: '/auth POST signin',
  }),
  "/auth POST signin, a disabled user's password": request('POST', 'signin', () => accountOf('off'), { refusal: /user_blocked/, control: '/auth POST signin' }),
  "/auth POST signin, another environment's user": request('POST', 'signin', () => accountOf('user@o'), { refusal: WRONG_PASSWORD, control: '/auth POST signin' }),
  ...switchedOff('/auth POST signup', 'sign_up', request('POST', 'signup', newAccount)),
  ...switchedOff('/auth POST signup, from anonymous', 'sign_up', request('POST', 'signup', ({ token }) => ({ ...newAccount(), anonymous_token: token }), {
    prepare: newAnonymousUser,
  })),
  ...switchedOff('/auth POST signup, by code', 'sign_up_by_code', request('POST', 'signup', (proof) => proof, { prepare: verifiedPhone })),
  '/auth POST signin/custom': request('POST', 'signin/custom', (text) => ({ ticket: text }), { prepare: ticket }),
  "/auth POST signin/custom, another environment's key": request('POST', 'signin/custom', (text) => ({ ticket: text }), {
    prepare: () => ticket('other'), refusal: WRONG_TICKET, control: '/auth POST signin/custom',
  }),
  '/auth POST provider/token': request('POST', 'provider/token', () => ({ provider_id: APPID, provider_code: 'o-new' })),
  '/auth POST provider/token, the development sign-in': {
    send: (caller) => post(caller, `/auth/v1/provider/token?env=${ENV}`, { provider_id: APPID, provider_code: 'wrong', development: true }, { 'x-device-id': 'a-device-of-a-developer' }),
    refusal: /the login code is invalid/,
    control: '/auth POST provider/token',
  },
  '/auth POST signin/with/provider': request('POST', 'signin/with/provider', (provider_token) => ({ provider_token }), { prepare: providerToken }),
  ...switchedOff('/auth POST verification, a new address', 'sign_up_by_code', request('POST', 'verification', () => ({ phone_number: newPhone() }))),
  '/auth POST verification/verify': request('POST', 'verification/verify', (sent) => sent, { prepare: sentCode }),
  '/auth POST verification/verify, a wrong code': request('POST', 'verification/verify', (sent) => ({ ...sent, verification_code: 'wrong' }), {
    prepare: sentCode, refusal: WRONG_CODE, control: '/auth POST verification/verify',
  }),
  '/auth POST reset': request('POST', 'reset', (proof) => ({ ...proof, new_password: PASSWORD }), { prepare: userWithPhone }),
  '/auth POST reset, the proof of another address': request('POST', 'reset', (proof) => ({ ...proof, new_password: PASSWORD }), {
    prepare: async () => ({ ...await verifiedPhone(), phone_number: (await userWithPhone()).phone_number }), refusal: WRONG_CODE, control: '/auth POST reset',
  }),
  '/auth POST token': request('POST', 'token', refreshing, { prepare: newWechatUser }),
  "/auth POST token, a disabled user's": request('POST', 'token', () => refreshing(callers.off), { refusal: /invalid_grant/, control: '/auth POST token' }),
  "/auth POST token, another environment's": request('POST', 'token', () => refreshing(callers['user@o']), { refusal: /invalid_grant/, control: '/auth POST token' }),
  '/auth POST revoke': request('POST', 'revoke', ({ account }) => ({ token: account.refresh_token }), { prepare: newWechatUser }),
  '/auth GET checkUsername': request('GET', 'checkUsername?username=somebody'),
  '/auth GET checkIfUserExist': request('GET', 'checkIfUserExist?username=somebody'),

  '/auth GET user/me': request('GET', 'user/me'),
  '/auth GET user/profile': request('GET', 'user/profile'),
  '/auth GET user/provider': request('GET', 'user/provider'),
  '/auth GET user/query': { send: (caller) => auth(caller, 'GET', `user/query?id=${callers.wechat.account.sub}`) },
  '/auth PATCH user/profile': request('PATCH', 'user/profile', () => ({ name: 'Ann' })),
  '/auth POST user/basic/edit': request('POST', 'user/basic/edit', () => ({ nickname: 'Ann' })),
  '/auth POST user/basic/edit, a name and a password': change('POST', 'user/basic/edit', () => ({ ...newAccount(), new_password: 'password-2' }), { refusal: SWITCHED_OFF }),
  '/auth PATCH user/password': change('PATCH', 'user/password', () => ({ old_password: PASSWORD, new_password: 'password-2' }), { refusal: SWITCHED_OFF }),
  '/auth POST user/sudo': request('POST', 'user/sudo', () => ({ password: PASSWORD }), { refusal: /password_not_set/ }),
  '/auth PATCH user/contact': {
    prepare: verifiedPhone,
    async send(caller, proof) {
      const user = await spareUser(caller);
      return auth(user, 'PATCH', 'user/contact', { ...proof, sudo_token: await sudoToken(user) });
    },
    refusal: SWITCHED_OFF,
  },
  '/auth POST user/provider/bind': change('POST', 'user/provider/bind', (provider_token) => ({ provider_token }), { prepare: providerToken }),
  '/auth DELETE user/provider/': {
    async send(caller) {
      const user = await spareUser(caller);
      await auth(user, 'POST', 'user/provider/bind', { provider_token: await providerToken() });
      return auth(user, 'DELETE', `user/provider/${APPID}`);
    },
    fails: /only sign-in method/,
  },
  '/auth POST user/signout': change('POST', 'user/signout'),
  '/auth DELETE user/revoke/all': change('DELETE', 'user/revoke/all'),
  '/auth DELETE user/me': {
    async send(caller) {
      const user = await spareUser(caller);
      return auth(user, 'DELETE', 'user/me', { sudo_token: await sudoToken(user) });
    },
  },
  '/auth/v1/token/clientCredential': { send: (caller) => post(caller, `/auth/v1/token/clientCredential?env=${ENV}`) },

  '/admin auth.getUserInfoForAdmin': { send: (caller) => admin(caller, 'auth.getUserInfoForAdmin', { uuid: callers.wechat.account.sub }) },
  ...switchedOff('/web auth.signInAnonymously', 'sign_in.anonymous', action('signInAnonymously')),
  '/web auth.signInWithTicket': action('signInWithTicket', (text) => ({ ticket: text }), { prepare: ticket }),
  '/web auth.signIn': action('signIn', () => ({ loginType: 'USERNAME', ...accountOf('web') })),
  "/web auth.signIn, a disabled user's password": action('signIn', () => ({ loginType: 'USERNAME', ...accountOf('off') }), { control: '/web auth.signIn' }),
  ...switchedOff('/web auth.signIn, signing up', 'sign_up', action('signIn', () => ({ loginType: 'USERNAME', signMethod: 'SIGNUP', ...newAccount() }))),
  '/web auth.getJwt': action('getJwt', refreshing, { prepare: newWechatUser }),
  '/web auth.fetchAccessTokenWithRefreshToken': action('fetchAccessTokenWithRefreshToken', refreshing, { prepare: newWechatUser }),
  '/web auth.logout': action('logout', refreshing, { prepare: newWechatUser }),
  '/web auth.isUsernameRegistered': action('isUsernameRegistered', () => ({ username: 'somebody' })),
  '/web auth.getUserInfo': action('getUserInfo'),
  '/web auth.updateUserInfo': action('updateUserInfo', () => ({ nickName: 'Ann' })),
  '/web auth.updateUsername': changeAction('updateUsername', newAccount, { refusal: SWITCHED_OFF }),
  '/web auth.updatePassword': changeAction('updatePassword', () => ({ oldPassword: PASSWORD, newPassword: 'password-2' }), { refusal: SWITCHED_OFF }),
  '/web auth.linkWithTicket': changeAction('linkWithTicket', (text) => ({ ticket: text, refresh_token: 'none' }), { prepare: ticket, refusal: /INVALID_REFRESH_TOKEN/ }),
  '/web auth.linkAndRetrieveDataWithTicket': changeAction('linkAndRetrieveDataWithTicket', (text) => ({ ticket: text, refresh_token: 'none' }), {
    prepare: ticket, refusal: /INVALID_REFRESH_TOKEN/,
  }),
};
