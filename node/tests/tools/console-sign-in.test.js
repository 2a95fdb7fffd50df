'use strict';
// Sign-in to the console by a scan, with the script that nodes serve and the stand-in for WeChat. Each step of a scan goes to
// another node.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { before, beforeEach, test } = require('node:test');
const vm = require('node:vm');
const { until } = require('../lib/wait');
const { cleanups, cli, createEnv, env, newName } = require('../clients/mini-program/client-harness');
const { startStandIn } = require('../wechat/stand-in');
const { image } = require('../wechat/stand-in/api');
const { addOperator, call, nextUrl, post, signIn } = require('./operators');

const APPID = 'wx00000000000001';
const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-scan-'));
const secretFile = path.join(folder, 'secret');
const CONFIRMED = 'Confirmed. Return to the browser.';
let wechat;
let script;

async function startWechat() {
  const standIn = await startStandIn({ apps: { [APPID]: 'secret' } });
  cleanups.push(standIn.close);
  return standIn;
}

const useWechat = ({ url }) => cli('auth', 'wechat', 'set', APPID, '--secret-file', secretFile, '--base-url', url);
const turnOn = (...flags) => cli('operator', 'wechat', 'set', env, APPID, ...flags);
const links = async () => (await cli('operator', 'wechat', 'show'))[0].links.map((link) => `${link.operator} ${link.openid}`);

let browsers = 0;

/** Displays a code: one that links an account to `operator`, or else one that signs in. */
async function display(operator) {
  // A network may have only 10 codes, so each browser is behind the local proxy with an address of its own.
  const from = `192.0.2.${++browsers}`;
  const [request, headers] = [{ browser: 'Firefox' }, { 'x-forwarded-for': from }];
  const shown = await (operator
    ? operator.call('WechatSignIn/BeginWechatLink', { ...request, password: operator.password }, headers)
    : call('WechatSignIn/BeginWechatScan', request, headers));
  // The stand-in's picture of a code ends with its scene.
  const scene = Buffer.from(shown.image, 'base64').subarray(image('').length).toString();
  return { ...shown, from, scene, take: () => call('WechatSignIn/TakeWechatScan', { secret: shown.secret }) };
}

/** Starts the Mini Program. `answer` gets the options of each dialog, and returns its result. */
function startApp({ login, answer, language = 'en' }) {
  const listeners = [];
  const requests = [];
  const wx = {
    onAppShow: (listener) => listeners.push(listener),
    getAppBaseInfo: () => ({ language }),
    login: ({ success }) => success({ code: login() }),
    showModal: (options) => options.success(answer(options)),
    request({ url, method, data, success, fail }) {
      requests.push(url);
      fetch(url, { method, body: JSON.stringify(data), headers: { 'content-type': 'application/json' } })
        .then(async (response) => success({ statusCode: response.status, data: await response.json() })).catch(fail);
    },
  };
  const module = { exports: {} };
  const parsingContext = vm.createContext({ wx }, { codeGeneration: { strings: false } });
  vm.compileFunction(script, ['module', 'exports'], { parsingContext })(module, module.exports);
  module.exports.install({ url: nextUrl() });
  return { requests, show: (query) => listeners.forEach((listener) => listener({ query })) };
}

/** Scans a code as `openid` and agrees to everything. Returns the last message, and adds each dialog to `dialogs`. */
function scan({ scene, number }, openid, { code = wechat.api.issueLoginCode(openid), dialogs = [], language } = {}) {
  return new Promise((resolve) => {
    const answer = (options) => {
      dialogs.push(options);
      if (options.showCancel === false) resolve(options.content);
      return { confirm: true, content: options.editable ? number : undefined };
    };
    startApp({ login: () => code, answer, language }).show({ scene });
  });
}

async function link(operator, openid = `o${newName()}`) {
  const code = await display(operator);
  assert.equal(await scan(code, openid), CONFIRMED);
  assert.deepEqual(await code.take(), { state: 'linked' });
  return { ...operator, openid };
}

const linkedOperator = async () => link(await addOperator(`viewer@${env}`));

async function confirmed({ openid }) {
  const code = await display();
  assert.equal(await scan(code, openid), CONFIRMED);
  return code;
}

async function signsIn(operator) {
  const { state, signedIn } = await (await confirmed(operator)).take();
  assert.equal(state, 'signed_in');
  assert.equal((await call('Operators/WhoAmI', {}, { authorization: `Bearer ${signedIn.accessToken}` })).operator, operator.name);
}

async function isNotLinked(openid) {
  const code = await display();
  assert.match(await scan(code, openid), /is not linked/);
  assert.deepEqual(await code.take(), { state: 'not_linked' });
}

before(async () => {
  cleanups.push(() => fs.rmSync(folder, { recursive: true }), () => cli('operator', 'wechat', 'off'));
  fs.writeFileSync(secretFile, 'secret');
  wechat = await startWechat();
  script = await (await fetch(`${nextUrl()}/sdk/console-sign-in.js`)).text();
  await createEnv();
});

beforeEach(async () => {
  await useWechat(wechat);
  await turnOn();
});

test('an operator links an account, and then signs in with it', async () => {
  const operator = await linkedOperator();
  assert.deepEqual(await links(), [`${operator.name} ${operator.openid}`]);
  const code = await display();
  assert.deepEqual([code.contentType, await code.take()], ['image/jpeg', { state: 'waiting' }]);
  const dialogs = [];
  assert.equal(await scan(code, operator.openid, { dialogs, language: 'zh_CN' }), '已确认，请回到浏览器。');
  assert.equal(dialogs[0].title, '登录 yunbase 控制台');
  assert.ok(dialogs[0].content.startsWith(`Firefox (${code.from})`), dialogs[0].content);
  const { signedIn } = await code.take();
  assert.deepEqual([signedIn.name, signedIn.roles], [operator.name, [{ role: 'viewer', env }]]);
  await signsIn(operator);

  const actions = (await cli('audit', '--by', operator.name)).map((entry) => entry.action);
  assert.deepEqual([...new Set(actions)].sort(), ['operator.scan_confirm', 'operator.sign_in', 'operator.wechat_link']);
});

test("the script ignores the app's own scenes and a repeated one, and sends no answer after Cancel", async (t) => {
  const code = await display();
  const answer = t.mock.fn(() => ({ confirm: false }));
  const app = startApp({ login: assert.fail, answer });
  for (const query of [{}, { scene: 'table=7' }, { scene: code.scene }, { scene: code.scene }]) app.show(query);
  await until(() => answer.mock.callCount() === 1);
  assert.deepEqual(await code.take(), { state: 'waiting' });
  assert.deepEqual(app.requests.map((url) => new URL(url).pathname), ['/auth/v1/console/describe']);
});

test('an account that is not linked signs nobody in', () => isNotLinked('o-stranger'));

test('a scene, a login code and a secret each work once', async () => {
  const operator = await linkedOperator();
  const [code, next] = [await display(), await display()];
  const login = wechat.api.issueLoginCode(operator.openid);
  assert.equal(await scan(code, operator.openid, { code: login }), CONFIRMED);
  assert.match(await scan(code, operator.openid), /has been used/);
  assert.notEqual(await scan(next, operator.openid, { code: login }), CONFIRMED);
  assert.deepEqual(await next.take(), { state: 'waiting' });

  // Whoever sees the code must not be able to take the session.
  await assert.rejects(call('WechatSignIn/TakeWechatScan', { secret: code.scene.slice('yb.'.length) }), { code: 'not_found' });
  const takes = await Promise.allSettled([code.take(), code.take(), code.take()]);
  assert.equal(takes.filter(({ value }) => value?.signedIn).length, 1);
  await assert.rejects(code.take(), { code: 'not_found' });
  assert.match(await scan(code, operator.openid), /has expired/);
});

test('a wrong number ends a scan, even if the right one follows', async () => {
  const operator = await linkedOperator();
  for (const code of [await display(), await display(await addOperator('editor'))]) {
    assert.match(await scan({ ...code, number: code.number === '0000' ? '0001' : '0000' }, operator.openid), /number is wrong/);
    const right = { scene: code.scene, number: code.number, code: wechat.api.issueLoginCode(operator.openid) };
    assert.equal((await post('/auth/v1/console/confirm', right)).body.error, 'already_exists');
    assert.deepEqual(await code.take(), { state: 'wrong_number' });
  }
});

for (const [change, make] of Object.entries({
  'an unlink': ({ name }) => cli('operator', 'wechat', 'unlink', name),
  'a new password': ({ name }) => cli('operator', 'password', name),
  'removing and adding the operator': ({ name }) => cli('operator', 'remove', name).then(() => addOperator(`viewer@${env}`, name)),
})) {
  test(`${change} ends the link, and a confirmed scan with it`, async () => {
    const operator = await linkedOperator();
    const code = await confirmed(operator);
    await make(operator);
    assert.deepEqual(await code.take(), { state: 'revoked' });
    await isNotLinked(operator.openid);
  });
}

test('linking needs the password, and a session that lasts until the scan', async () => {
  const operator = await addOperator('editor');
  await assert.rejects(display({ ...operator, password: 'not the password' }), /password/);
  await assert.rejects(call('WechatSignIn/BeginWechatLink', { password: operator.password }), { code: 'unauthenticated' });
  const code = await display(operator);
  await operator.call('Operators/SignOut');
  assert.match(await scan(code, 'o-late'), /has signed out/);
  await isNotLinked('o-late');
  await signsIn(await link(await signIn(operator.name, operator.password)));
});

test('an account belongs to one operator, and an operator has one account', async () => {
  const [first, second] = [await linkedOperator(), await linkedOperator()];
  const code = await display(second);
  assert.match(await scan(code, first.openid), /linked to another operator/);
  assert.deepEqual(await code.take(), { state: 'linked_to_another' });
  await signsIn(first);
  await signsIn(await link(second));
  await isNotLinked(second.openid);
});

test("a developer cannot choose the Mini Program, or see or remove another's link", async () => {
  const [other, developer] = [await linkedOperator(), await link(await addOperator('developer'))];
  for (const [method, request] of [['SetWechatSignIn', { app: { env, appid: APPID } }], ['SetWechatSignIn', {}], ['UnlinkWechat', { name: other.name }]]) {
    await assert.rejects(developer.call(`WechatSignIn/${method}`, request), { code: 'permission_denied' }, method);
  }
  assert.deepEqual((await developer.call('WechatSignIn/GetWechatSignIn')).links.map(({ operator }) => operator), [developer.name]);
  await developer.call('WechatSignIn/UnlinkWechat');
  await isNotLinked(developer.openid);
});

test('a changed base URL stops scans until an owner chooses the Mini Program again', async () => {
  const operator = await linkedOperator();
  const [code, other] = [await display(), await startWechat()];
  await useWechat(other);
  assert.match(await scan(code, operator.openid, { code: other.api.issueLoginCode(operator.openid) }), /base URL has changed/);
  assert.deepEqual([await code.take(), other.requests], [{ state: 'waiting' }, []]);
  await assert.rejects(display(), { code: 'failed_precondition' });
  assert.match((await cli('operator', 'wechat', 'show'))[0].problem, /base URL has changed/);
  await turnOn();
  assert.equal(await scan(await display(), operator.openid, { code: other.api.issueLoginCode(operator.openid) }), CONFIRMED);
});

test('settings that WeChat refuses are not stored', async () => {
  await turnOn('--page', 'pages/a/a', '--app-version', 'trial');
  wechat.api.failures['/wxa/getwxacodeunlimit'] = [41030];
  await assert.rejects(turnOn('--page', 'pages/absent'), /no such page/);
  const { scene } = await display();
  assert.deepEqual(JSON.parse(wechat.requests.at(-1).body), { scene, page: 'pages/a/a', env_version: 'trial', check_path: false });
});

test('turning the feature off ends all scans, and keeps the links', async () => {
  const operator = await linkedOperator();
  const [waiting, answered] = [await display(), await confirmed(operator)];
  assert.deepEqual(await call('WechatSignIn/GetWechatSignInOffer'), { enabled: true });
  await cli('operator', 'wechat', 'off');
  assert.deepEqual(await call('WechatSignIn/GetWechatSignInOffer'), { enabled: false });
  assert.match(await scan(waiting, operator.openid), /is off/);
  assert.deepEqual([await waiting.take(), await answered.take()], [{ state: 'waiting' }, { state: 'revoked' }]);
  await assert.rejects(display(), { code: 'failed_precondition' });
  await turnOn();
  await signsIn(operator);
});
