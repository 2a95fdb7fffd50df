'use strict';
const test = require('node:test');
const assert = require('node:assert/strict');
const { PASSWORD, auth: rest, cli, dev, isLatest, newName, nextHost, packagesOf, serverSdk, wechat } = require('./harness');

const packages = packagesOf('YUNBASE_JS3_DIR', __dirname);
const cloudbase = packages('@cloudbase/js-sdk').default ?? packages('@cloudbase/js-sdk');
const server = serverSdk();
const APPID = 'wx00000000000003';

const app = cloudbase.init({ env: dev.env });
const auth = app.auth();
/** Lets the app talk to the next node: every step of a test goes to another one. */
const hop = () => app.registerHost(nextHost(), 'http');
const oauth = () => auth.oauthInstance.authApi;

/** A new user, signed in. */
async function signUp(username = newName()) {
  hop();
  await oauth().signUp({ username, password: PASSWORD, name: 'A Name' });
  return username;
}

/** On Node.js, the latest release has replaced `auth.getUserInfo` with the server's method of that name. */
const userInfo = () => (isLatest ? oauth() : auth).getUserInfo();
const token = async () => (await auth.getAccessToken()).accessToken;
const serverSide = () => server.init({ env: dev.env, secretId: dev.secretId, secretKey: dev.secretKey, serviceUrl: `http://${nextHost()}/admin` });

test('AU01 AU08 AU09 AU10: an anonymous user stays the same on its device', async () => {
  hop();
  const first = await auth.signInAnonymously();
  assert.ok(!first.error);
  hop();
  const state = await auth.getLoginState();
  assert.ok(state);
  const info = await userInfo();
  assert.equal(info.name, 'anonymous');
  const uid = info.uid;
  const { claims } = (await auth.getClaims()).data;
  assert.equal(claims.sub, uid);
  assert.equal(claims.aud, dev.env);
  const old = await token();
  assert.equal((await auth.signOut()).error, null);
  const refused = await rest('GET', '/v1/user/me', { token: old });
  assert.deepEqual([refused.status, refused.body.error], [401, 'unauthenticated']);
  hop();
  await auth.signInAnonymously();
  assert.equal((await userInfo()).uid, uid);
  await auth.signOut();
});

test('AU02 AU03 AU08 AU15: sign-up and sign-in with a name and a password', async () => {
  const username = await signUp();
  const uid = (await userInfo()).uid;
  hop();
  assert.equal(await auth.isUsernameRegistered(username), true);
  assert.equal(await auth.isUsernameRegistered(`${username}x`.slice(0, 24)), false);
  const found = await auth.queryUser({ username });
  assert.deepEqual([found.total, found.data[0].sub], [1, uid]);
  await auth.signOut();
  hop();
  const wrong = await auth.signInWithPassword({ username, password: 'wrong-horse-1' });
  assert.equal(wrong.error.status, 'invalid_username_or_password');
  const unknown = await auth.signInWithPassword({ username: `${username}_x`.slice(0, 24), password: PASSWORD });
  assert.equal(unknown.error.status, 'invalid_username_or_password');
  assert.equal(unknown.error.message, wrong.error.message);
  hop();
  const right = await auth.signInWithPassword({ username, password: PASSWORD });
  assert.equal(right.error, null);
  assert.equal(right.data.user.id ?? right.data.user.uid, uid);
  await assert.rejects(() => signUp(username), (error) => error.error === 'already_exists');
  await assert.rejects(() => oauth().signUp({ username: newName(), password: 'weak' }), (error) => error.error === 'invalid_argument');
  await auth.signOut();
});

test('AU11: apps hear of signing in and out', async () => {
  hop();
  const heard = [];
  const { data } = auth.onAuthStateChange((event) => heard.push(event));
  await signUp();
  await auth.refreshTokenForce();
  await auth.signOut();
  for (let tries = 0; tries < 50 && !heard.includes('SIGNED_OUT'); tries++) await new Promise((resolve) => setTimeout(resolve, 20));
  data.subscription.unsubscribe();
  assert.ok(heard.includes('SIGNED_OUT'), heard.join());
  const before = heard.length;
  hop();
  await auth.signInAnonymously();
  await auth.signOut();
  assert.equal(heard.length, before, 'not after it has unsubscribed');
});

test('AU04: a ticket of the developer\'s own server signs in', async () => {
  const key = cli('auth', 'ticket-key', 'create');
  const other = cli('auth', 'ticket-key', 'create');
  assert.equal(key.env_id, dev.env);
  const customId = newName().replaceAll('_', '-');
  const tickets = (credentials, env = dev.env) => server.init({ env, credentials: { ...credentials, env_id: env } }).auth();
  hop();
  const first = await auth.signInWithCustomTicket(async () => tickets(key).createTicket(customId, { refresh: 3600000, expire: Date.now() + 86400000 }));
  assert.equal(first.error, null);
  const uid = (await userInfo()).uid;
  await auth.signOut();
  hop();
  const again = await auth.signInWithCustomTicket(async () => tickets(key).createTicket(customId));
  assert.equal(again.error, null);
  assert.equal((await userInfo()).uid, uid);
  await auth.signOut();
  const mixed = await auth.signInWithCustomTicket(async () => tickets({ ...key, private_key: other.private_key }).createTicket(customId));
  assert.equal(mixed.error.status, 'invalid_argument');
  const elsewhere = await auth.signInWithCustomTicket(async () => tickets(key, 'elsewhere').createTicket(customId));
  assert.equal(elsewhere.error.status, 'invalid_argument');
  cli('auth', 'ticket-key', 'delete', key.private_key_id);
  const ids = cli('auth', 'ticket-key', 'list').map((one) => one.private_key_id);
  assert.ok(ids.includes(other.private_key_id) && !ids.includes(key.private_key_id));
  const withdrawn = await auth.signInWithCustomTicket(async () => tickets(key).createTicket(customId));
  assert.equal(withdrawn.error.status, 'invalid_argument');
  cli('auth', 'ticket-key', 'delete', other.private_key_id);
});

test('AU06 AU07: WeChat users sign in by openid and unionid, and are linked', async () => {
  hop();
  const unset = await oauth().grantProviderToken({ provider_id: 'wxunset', provider_code: 'x' }).catch((error) => error);
  assert.equal(unset.error, 'provider_not_enabled');
  const asked = await wechat(APPID);
  const openid = `o-${newName()}`;
  const grant = (code, kind) => oauth().grantProviderToken({
    provider_id: APPID, provider_code: code, provider_params: { provider_code_type: kind, appid: APPID },
  });
  const granted = await grant(`${openid}+u-${openid}`, 'open_id');
  assert.ok(!JSON.stringify(granted).includes('hush'));
  assert.deepEqual(asked[0], { appid: APPID, secret: 'app-secret', js_code: `${openid}+u-${openid}`, grant_type: 'authorization_code' });
  hop();
  await auth.signInWithProvider({ provider_token: granted.provider_token });
  const info = await userInfo();
  assert.equal(info.loginType, 'WECHAT');
  const claims = (await auth.getClaims()).data.claims;
  assert.equal(claims.openid, openid);
  const used = await auth.signInWithProvider({ provider_token: granted.provider_token }).catch((error) => error);
  assert.equal(used.error, 'invalid_argument');
  hop();
  const union = await grant(`${openid}-elsewhere+u-${openid}`, 'union_id');
  await auth.signInWithProvider({ provider_token: union.provider_token });
  assert.equal((await userInfo()).uid, info.uid, 'one person');
  const providers = await auth.getProviders();
  assert.ok(providers.data.some((one) => one.id === APPID && one.provider_user_id === openid));
  const bad = await grant('bad', 'open_id').catch((error) => error);
  assert.equal(bad.error, 'invalid_argument');
  await auth.signOut();

  await signUp();
  const uid = (await userInfo()).uid;
  const own = `o-${newName()}`;
  await auth.bindWithProvider({ provider_token: (await grant(own, 'open_id')).provider_token });
  await auth.signOut();
  hop();
  await auth.signInWithProvider({ provider_token: (await grant(own, 'open_id')).provider_token });
  assert.equal((await userInfo()).uid, uid);
  // The package cannot send DELETE and PATCH from Node; js-sdk 2 does, in its own tests.
  const unbound = await rest('DELETE', `/v1/user/provider/${APPID}`, { token: await token() });
  assert.equal(unbound.status, 200);
  assert.equal((await auth.getProviders()).total, 0);
  await auth.signOut();
});

test('AU10: refresh tokens turn over; one that is used again later ends the session everywhere', async () => {
  await signUp();
  const first = await auth.getCredentials();
  hop();
  const second = await auth.refreshTokenForce();
  assert.notEqual(second.refresh_token, first.refresh_token);
  assert.equal((await userInfo()).uid, first.sub);
  hop();
  const third = await auth.refreshTokenForce();
  const grant = (refresh_token) => rest('POST', '/v1/token', { body: { client_id: dev.env, grant_type: 'refresh_token', refresh_token } });
  const repeated = await grant(second.refresh_token);
  assert.equal(repeated.status, 200, 'a repeated request is answered again');
  assert.equal(repeated.body.refresh_token, third.refresh_token);
  const stolen = await grant(first.refresh_token);
  assert.deepEqual([stolen.status, stolen.body.error], [400, 'invalid_grant']);
  for (const host of dev.http) {
    const me = await rest('GET', '/v1/user/me', { token: third.access_token, host: new URL(host).host });
    assert.equal(me.status, 401);
  }
  assert.equal((await grant(third.refresh_token)).status, 400);
});

test('AU12 AU13 AU16: users change their profile and password and leave', async () => {
  const username = await signUp();
  hop();
  await auth.updateUserBasicInfo({ nickname: 'Somebody', gender: 'FEMALE', avatar_url: 'https://example.com/a.png' });
  hop();
  const info = await userInfo();
  assert.deepEqual([info.name, info.gender, info.picture], ['Somebody', 'FEMALE', 'https://example.com/a.png']);
  await rest('PATCH', '/v1/user/profile', { token: await token(), body: { locale: 'zh-CN' } });
  assert.equal((await userInfo()).locale, 'zh-CN');
  const elsewhere = (await rest('POST', '/v1/signin', { body: { username, password: PASSWORD } })).body;
  await assert.rejects(() => auth.sudo({ password: 'wrong-horse-1' }), (error) => error.error === 'invalid_password');
  const { sudo_token } = await auth.sudo({ password: PASSWORD });
  hop();
  const changed = await rest('POST', '/v1/user/password', {
    token: await token(), headers: { 'x-http-method-override': 'PATCH' }, body: { new_password: 'another-horse-2', sudo_token },
  });
  assert.equal(changed.status, 200);
  assert.equal((await rest('GET', '/v1/user/me', { token: elsewhere.access_token })).status, 401, 'other sessions end');
  assert.equal((await userInfo()).username, username, 'this one goes on');
  await rest('POST', '/v1/user/basic/edit', { token: await token(), body: { password: 'another-horse-2', new_password: 'third-horse-3' } });
  const again = await auth.sudo({ password: 'third-horse-3' });
  const last = await token();
  hop();
  assert.equal((await rest('DELETE', `/v1/user/me?sudo_token=${again.sudo_token}`, { token: last })).status, 200);
  assert.equal((await rest('GET', '/v1/user/me', { token: last })).status, 401);
  const gone = await auth.signInWithPassword({ username, password: 'third-horse-3' });
  assert.equal(gone.error.status, 'invalid_username_or_password');
});

test('AU17 AU18: what needs a captcha or a QR code says so', async () => {
  hop();
  for (const [method, route, error] of [
    ['GET', '/v1/captcha/init', 'provider_not_enabled'],
    ['POST', '/v1/qrcode/generate', 'unimplemented'], ['POST', '/v2/signin/publichkey', 'unimplemented'],
  ]) {
    const answer = await rest(method, route, method === 'POST' ? { body: {} } : {});
    assert.equal(answer.body.error, error, route);
    assert.ok(answer.body.error_description.length > 10);
  }
});

test('AU20 MG05: administrators see, disable and delete users', async () => {
  const username = newName();
  const made = cli('user', 'create', username, '--name', 'By Hand');
  assert.ok(made.password.length >= 8);
  hop();
  const signedIn = await auth.signInWithPassword({ username, password: made.password });
  assert.equal(signedIn.error, null);
  const seen = (await serverSide().auth().getEndUserInfo(made.uid)).userInfo;
  assert.deepEqual([seen.uuid, seen.username, seen.nickName], [made.uid, username, 'By Hand']);
  const byName = (await serverSide().auth().queryUserInfo({ platform: 'USERNAME', platformId: username })).userInfo;
  assert.equal(byName.uuid, made.uid);
  assert.equal(cli('user', 'list', '--username', username)[0].uid, made.uid);
  assert.equal(cli('user', 'sessions', username).length, 1);
  const own = await token();
  cli('user', 'disable', username, '--dry-run');
  assert.equal((await rest('GET', '/v1/user/me', { token: own })).status, 200);
  assert.equal(cli('user', 'disable', username).disabled, true);
  assert.equal((await rest('GET', '/v1/user/me', { token: own })).status, 401);
  assert.equal((await auth.signInWithPassword({ username, password: made.password })).error.status, 'user_blocked');
  cli('user', 'enable', username);
  const fresh = cli('user', 'reset-password', username).password;
  assert.equal((await auth.signInWithPassword({ username, password: fresh })).error, null);
  assert.equal(cli('user', 'revoke', username).revoked, 1);
  assert.equal(cli('user', 'delete', username).deleted, true);
  assert.throws(() => cli('user', 'sessions', username), (error) => error.status === 4);
});

test('a withdrawn signing key is withdrawn on every node, and clients go on', async () => {
  await signUp();
  const old = await token();
  cli('auth', 'rotate-signing-key');
  for (const host of dev.http) {
    let me;
    // Every node follows the cluster's own group; one may be some milliseconds behind.
    for (let tries = 0; tries < 50; tries++) {
      me = await rest('GET', '/v1/user/me', { token: old, host: new URL(host).host });
      if (me.status === 401) break;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    assert.equal(me.status, 401);
  }
  await auth.refreshTokenForce();
  assert.ok((await userInfo()).uid);
  await auth.signOut();
});

test('system collections are closed, to administrators too', async () => {
  for (const name of ['_sys.users', '_sys.keys', '_sys.sessions', '_cluster.nodes']) {
    const refused = await serverSide().database().collection(name).get().catch((error) => error);
    assert.equal(refused.code, 'DATABASE_PERMISSION_DENIED', name);
  }
  const written = await serverSide().database().collection('_sys.users').add({ _id: 'x' }).catch((error) => error);
  assert.equal(written.code, 'DATABASE_PERMISSION_DENIED');
});

test('browsers get CORS answers, and guessing is slowed down on all nodes together', async () => {
  const preflight = await fetch(`http://${nextHost()}/auth/v1/signin`, {
    method: 'OPTIONS',
    headers: { origin: 'https://app.example', 'access-control-request-method': 'POST', 'access-control-request-headers': 'x-device-id' },
  });
  assert.ok(preflight.ok);
  assert.equal(preflight.headers.get('access-control-allow-origin'), 'https://app.example');
  const username = await signUp();
  const errors = [];
  // The delay doubles with each failure, so it soon exceeds the time of an attempt on any machine.
  while (errors.length < 15 && !errors.includes('resource_exhausted')) {
    const answer = await rest('POST', '/v1/signin', { body: { username, password: 'wrong-horse-1' } });
    errors.push(answer.body.error);
    if (answer.status === 429) assert.ok(Number(answer.headers.get('retry-after')) >= 1);
  }
  assert.ok(errors.includes('resource_exhausted'), errors.join());
  await auth.signOut();
});
