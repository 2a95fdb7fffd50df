// The page of `--phone-check`, under the `production` preset, with the faults that phones meet.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { before, test } = require('node:test');
const { BINARY, succeedSync } = require('../../lib/processes');
const { until } = require('../../lib/wait');
const { startStandIn } = require('../../wechat/stand-in');
const { cleanups, cli, createEnv, env, urls } = require('./client-harness');
const { createProxy } = require('./client-proxy');
const { Phone } = require('./runner');
const { createWx } = require('./wx');

const APPID = 'wx0123456789abcdef';
/** The phone sends requests for this address to the test's proxy. */
const ORIGIN = 'https://api.example.com';
const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-phone-check-'));
const yunbase = (...words) => succeedSync(BINARY, words);

function create(url, ...options) {
  const folder = fs.mkdtempSync(path.join(scratch, 'app-'));
  yunbase('init', folder, '--url', url, '--appid', APPID, ...options);
  return folder;
}

let project;
let wechat;
before(async () => {
  wechat = await startStandIn({ apps: { [APPID]: 'secret' } });
  cleanups.push(wechat.close, () => fs.rmSync(scratch, { recursive: true }));
  await createEnv();
  fs.writeFileSync(path.join(scratch, 'secret'), 'secret');
  await cli('auth', 'wechat', 'set', APPID, '--secret-file', path.join(scratch, 'secret'), '--base-url', wechat.url);
  project = create(ORIGIN, '--env', env, '--phone-check');
});

/** Opens the page. `prepare` gets the phone's `wx` and its proxy first. */
async function open(t, { folder = project, appid = APPID, envVersion = 'trial', language = 'en', platform = 'android', enableDebug = false, prepare } = {}) {
  const proxy = await createProxy(urls[0]);
  const route = (url) => url.replace(/^(http|ws)s?:\/\/[^/]+/, proxy.url.replace('http', '$$1'));
  const phone = new Phone(folder, { wx: createWx({ loginCode: () => wechat.api.issueLoginCode('oOwner') }) });
  t.after(() => phone.close());
  const { wx } = phone;
  wx.getAccountInfoSync = () => ({ miniProgram: { appId: appid, envVersion } });
  wx.getAppBaseInfo = () => ({ language, enableDebug, SDKVersion: '3.8.0' });
  wx.getDeviceInfo = () => ({ platform });
  for (const api of ['request', 'uploadFile', 'downloadFile', 'connectSocket']) {
    const native = wx[api];
    wx[api] = (options) => native({ ...options, url: route(options.url) });
  }
  prepare?.(wx, proxy);
  phone.launch('yunbase-check/index');

  /** Loads the picture as the `image` component does, and returns the text of each row that has a warning or has failed. */
  async function problems() {
    await phone.retry(async () => {
      for (const image of phone.screen.all('image')) {
        const src = image.attribute('src');
        const response = await fetch(route(src), { headers: { connection: 'close' } });
        const isPicture = (await response.text()).includes('PNG');
        image.trigger(isPicture ? 'load' : 'error', isPicture ? {} : { errMsg: `GET ${src} ${response.status}` });
      }
      phone.screen.find('.yb-again');
    }, 60000);
    assert.deepEqual(phone.errors, []);
    return Object.fromEntries(['.yb-failed', '.yb-warning'].flatMap((state) => phone.screen.all(state)).map((row) => [row.attribute('id'), row.text]));
  }
  async function shows(expected) {
    const found = await problems();
    assert.deepEqual(Object.keys(found).sort(), Object.keys(expected).sort(), phone.screen.text);
    for (const [step, pattern] of Object.entries(expected)) assert.match(found[step], pattern);
  }
  return { phone, wx, proxy, shows, again: () => phone.screen.find('.yb-again').tap() };
}

const check = async (t, options, expected) => (await open(t, options)).shows(expected);
const storedFiles = () => cli('storage', 'ls', '--recursive');

test('before the deploy, the page asks for it', (t) => check(t, {}, { query: /Run `yunbase deploy`/, function: /Run `yunbase deploy`/ }));

test('after the deploy every step passes, and nothing stays or is opened', async (t) => {
  await cli('deploy', project);
  // The sample opens no files.
  const closed = await open(t);
  await closed.shows({ upload: /The rules for files refuse this/ });
  await cli('storage', 'cp', path.join(scratch, 'secret'), ':export/orders.csv');
  const { fileList: [link] } = await closed.wx.cloud.getTempFileURL({ fileList: [`cloud://${env}.bucket/export/orders.csv`] });
  assert.deepEqual([link.status, Boolean(link.tempFileURL)], [-503002, false]);
  await cli('storage', 'rm', ':export/orders.csv');
  await cli('rules', 'set', '_sys.files', 'readonly');
  await cli('db', 'insert', 'yunbase_check', '{"_openid": "oOther"}');
  const { phone, wx, shows } = await open(t);
  await shows({});
  assert.equal(phone.screen.find('.yb-summary').text, 'All checks passed.');
  assert.equal(phone.screen.all('.yb-passed').length, 13);
  assert.deepEqual([...new Set(wx.phone.requests.flatMap(({ url }) => url.match(/(?<=\/v1\/functions\/).*/) ?? []))], ['yunbase-check']);
  assert.deepEqual(await storedFiles(), []);
  assert.ok(!fs.existsSync(path.join(wx.env.USER_DATA_PATH, 'yunbase-check.png')));
  await until(() => wx.phone.sockets.size === 0);
  const collection = wx.cloud.database().collection('yunbase_check');
  await assert.rejects(collection.add({ data: {} }), { errCode: -502003 });
  await assert.rejects(collection.get(), { errCode: -502003 });
});

test('a released or unknown version runs no step', async (t) => {
  for (const envVersion of ['release', null]) {
    const { phone, wx } = await open(t, { envVersion });
    await phone.page.check();
    assert.equal(phone.screen.text, 'This page works only in development and trial versions.');
    assert.deepEqual(wx.phone.requests.filter(({ url }) => /healthz|yunbase-check/.test(url)), []);
  }
});

test('what hides a fault gives a warning', (t) => Promise.all([
  check(t, { enableDebug: true, language: 'zh_CN' }, { device: /注意.*关闭调试/ }),
  check(t, { platform: 'devtools', appid: 'touristappid' }, { device: /not a phone/, function: /sign-in through WeChat was not tested/ }),
]));

test('each missing domain list is named', (t) => {
  const without = (...lists) => ({ prepare: (wx) => lists.forEach((list) => (wx.phone.domains[list] = [])) });
  const remedy = /服务器域名/;
  return Promise.all([
    check(t, without('request', 'socket'), { server: remedy, domains: /code\.request: https:\/\/api\.example\.com socket: wss:\/\/api\.example\.com$/ }),
    check(t, without('uploadFile', 'socket'), { upload: remedy, watch: remedy, domains: /code\.uploadFile: \S+ socket: \S+$/ }),
    check(t, without('downloadFile'), { download: remedy, domains: /code\.downloadFile: \S+$/ }),
  ]);
});

test('a connection that fails gets the remedy for its cause', async (t) => {
  const failing = (why, host = '') => (wx) => {
    const { request } = wx;
    wx.request = (options) => (options.url.includes(host) ? setImmediate(options.fail ?? options.complete, { errMsg: `request:fail ${why}` }) : request(options));
  };
  const at = (url) => create(url, '--env', env, '--phone-check');
  for (const [why, server] of [
    ['errcode:-202 cronet_error_code:-202 error_msg:net::ERR_CERT_AUTHORITY_INVALID', /full chain/],
    ['发生了SSL错误，无法建立与该服务器的安全连接。', /full chain/],
    ['-105:net::ERR_NAME_NOT_RESOLVED', /DNS record/],
    ['-101:net::ERR_CONNECTION_RESET', /security group.*ICP filing/],
  ]) await check(t, { prepare: failing(why) }, { server });
  await check(t, { folder: at('http://127.0.0.1:7600'), prepare: failing('-102:net::ERR_CONNECTION_REFUSED') }, { address: /phone itself/, server: /--lan/ });
  await check(t, { folder: at(`${ORIGIN},https://ssl.example.com:443`), prepare: failing('timeout', '//ssl.') }, { address: /leave out :443/, server: /firewall.*ssl\.example/ });
  await check(t, { prepare: (_, proxy) => (proxy.intercept = /./) }, { server: /other than yunbase/ });
});

test("a stored session does not hide WeChat's refusal", async (t) => {
  const { shows, again } = await open(t);
  await shows({});
  t.after(() => (wechat.api.failures = {}));
  for (const [code, signIn] of [[40125, /wechat set wx0123456789abcdef/], [40164, /IP 白名单/], [40029, /AppID in project\.config\.json/]]) {
    wechat.api.failures['/sns/jscode2session'] = Array(10).fill(code);
    again();
    await shows({ signIn });
  }
});

test('a missing client and an unknown environment are named', async (t) => {
  const folder = create(ORIGIN, '--env', 'no-such-env', '--phone-check');
  await check(t, { folder }, { signIn: /set `env` in the install call/ });
  fs.writeFileSync(path.join(folder, 'miniprogram/app.js'), 'App({});');
  await check(t, { folder }, { client: /keep the install call first/ });
});

test('a proxy without WebSockets, and with its own rule for pictures', async (t) => {
  const prepare = (_, proxy) => Object.assign(proxy, { passesWebSockets: false, intercept: /^GET .*\.png/ });
  // The picture's URL is shown without its token.
  await check(t, { prepare }, { watch: /must pass WebSockets/, picture: /rules for \.png.*\.png 404$/, download: /rules for \.png/ });
  assert.deepEqual(await storedFiles(), []);
});

test('the next check deletes a file that was left', async (t) => {
  const { wx, shows, again } = await open(t);
  const refusal = t.mock.method(wx.cloud, 'deleteFile', () => Promise.reject(new Error('timeout')));
  await shows({ cleanup: /still stored/ });
  assert.equal((await storedFiles()).length, 1);
  refusal.mock.restore();
  again();
  await shows({});
  assert.deepEqual(await storedFiles(), []);
});

test("the owner's rules apply to the check", async (t) => {
  await cli('policy', 'set', 'invoke_default=false');
  await cli('rules', 'set', '_sys.files', 'adminwrite');
  await check(t, {}, { upload: /Warning.*If that is intended/, function: /invoke\.yunbase-check=/ });
});

test('migrate adds what init adds, and removes it', () => {
  const contents = (folder) => Object.fromEntries(fs.readdirSync(folder, { recursive: true }).map((name) => {
    const text = fs.statSync(path.join(folder, name)).isFile() ? fs.readFileSync(path.join(folder, name), 'utf8') : '';
    return [name, name.endsWith('.json') ? JSON.parse(text) : text];
  }));
  const [plain, added, removed] = [create(ORIGIN), create(ORIGIN, '--phone-check'), create(ORIGIN, '--phone-check')];
  const expected = contents(plain);
  expected['project.config.json'].condition = { miniprogram: { list: [] } };
  yunbase('migrate', removed, '--remove-phone-check');
  assert.deepEqual(contents(removed), expected);
  for (const folder of [plain, added]) assert.match(yunbase('migrate', folder, '--url', ORIGIN, '--phone-check'), /compile mode yunbase-check/);
  assert.deepEqual(contents(plain), contents(added));
});
