'use strict';
// What the tests of this folder share: the stand-in, a Mini Program that uses it, its users, and the relay function
// deployed with wx-server-sdk 2 and 4.

const { readFileSync, writeFileSync } = require('node:fs');
const path = require('node:path');
const { startStandIn } = require('./stand-in');

const APPID = 'wx00000000000001';
const OTHER_APPID = 'wx00000000000002';
const SECRETS = { [APPID]: 'secret-1', [OTHER_APPID]: 'secret-2' };
/** The version of wx-server-sdk in each relay function. */
const RELAYS = { relay2: '2.7.2', relay4: '4.0.2' };

/**
 * @param {any} harness `../functions/harness`, which binds to a cluster when it is first required.
 * @param {string[]} openapi The methods that the relay functions declare.
 */
async function setUp(harness, openapi) {
  const wechat = await startStandIn({ apps: SECRETS });
  const files = harness.folderOf({});

  /** Returns the path of a new file. @type {(name: string, content: string) => string} */
  const file = (name, content) => {
    writeFileSync(path.join(files, name), content);
    return path.join(files, name);
  };

  /** Runs `yunbase auth wechat` without blocking the stand-in. @type {(...words: string[]) => Promise<{stdout: string, stderr: string}>} */
  const cli = (...words) => harness.cliAside('auth', 'wechat', ...words);

  /** @type {(appid: string, secret: string, ...flags: string[]) => ReturnType<typeof cli>} */
  const setApp = (appid, secret, ...flags) => cli('set', appid, '--secret-file', file('secret', secret), '--base-url', wechat.url, ...flags);

  /** Returns the status and the members of the response. @type {(route: string, body: object, token?: string) => Promise<any>} */
  const post = async (route, body, token) => {
    const headers = { 'content-type': 'application/json', ...harness.ANEW, ...(token && { authorization: `Bearer ${token}` }) };
    const response = await fetch(`${harness.dev.http[0]}${route}`, { method: 'POST', headers, body: JSON.stringify(body) });
    return { status: response.status, .../** @type {object} */ (await response.json()) };
  };

  /** Returns the access token of a WeChat user. @type {(openid: string, appid?: string) => Promise<string>} */
  const signIn = async (openid, appid = APPID) => {
    const query = `?client_id=${harness.dev.env}`;
    const code = { provider_id: appid, provider_code: openid, provider_params: { provider_code_type: 'open_id', appid } };
    const { provider_token } = await post(`/auth/v1/provider/token${query}`, code);
    const session = await post(`/auth/v1/signin/with/provider${query}`, { provider_token });
    if (!session.access_token) throw new Error(`cannot sign in: ${JSON.stringify(session)}`);
    return session.access_token;
  };

  const relay = { source: readFileSync(path.join(__dirname, 'relay.js'), 'utf8'), timeout: 30, permissions: { openapi } };
  const functions = harness.folderOf({ relay2: relay, relay4: relay, echo: 'exports.main = async (event) => event' });
  for (const [name, version] of Object.entries(RELAYS)) {
    writeFileSync(path.join(functions, name, 'package.json'), JSON.stringify({ dependencies: { 'wx-server-sdk': version } }));
    harness.install(path.join(functions, name));
  }
  await Promise.all([harness.cliAside('deploy', functions), setApp(APPID, SECRETS[APPID])]);
  return { wechat, cli, file, post, setApp, signIn };
}

module.exports = { APPID, OTHER_APPID, RELAYS, SECRETS, setUp };
