// A new user's first hour with the npm package: `init`, `dev`, purchases on a phone, a refund, the staff page in Chromium and
// `npm test`. Then the client for browsers, on a page of another origin. YUNBASE_SCREENSHOTS names a folder for pictures of the staff page.
/* global cloud */
'use strict';

const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const os = require('node:os');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { BINARY, jsonLines, run, succeed } = require('../../lib/processes');
const { retry, until } = require('../../lib/wait');
const { Phone } = require('../mini-program/runner');
const { createWx } = require('../mini-program/wx');
const { launch } = require('./chromium');

const PORT = Number(process.env.YUNBASE_TEST_PORT || 17600) + 1400;
const URL = `http://127.0.0.1:${PORT}`;
const SITE = `http://demo.localhost:${PORT}/`;
const PASSWORD = 'tea-shop-2027';
const ADDRESS = '西湖 <img src=x onerror="document.title=1"> & <b>1</b>';
const LANGUAGES = {
  en: { phone: 'en', paid: 'Paid', refunded: 'Refunded', shipped: 'Shipped', ship: 'Ship', empty: 'No such orders.', wrong: /password is wrong/ },
  'zh-CN': { phone: 'zh_CN', paid: '已付款', refunded: '已退款', shipped: '已发货', ship: '发货', empty: '没有这类订单。', wrong: /密码不正确/ },
};

/** There is no registry here, so the download of the runtime links the one that all tests use. Other commands go to npm. */
const NPM = `#!/bin/sh -e
case " $* " in *" --prefix "*) ;; *) exec "$(PATH='${process.env.PATH}' command -v npm)" "$@" ;; esac
until [ "$1" = --prefix ]; do shift; done
[ -L "$2" ] || { rmdir "$2" && ln -s '${process.env.YUNBASE_FUNCTIONS_RUNTIME}' "$2"; }
`;
const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-shop-'));
const project = path.join(scratch, 'shop');
const prefix = path.join(scratch, 'npm');
const env = { HOME: scratch, PATH: [`${prefix}/bin`, `${scratch}/bin`, process.env.PATH].join(':'), npm_config_update_notifier: 'false' };
const yunbase = (...words) => succeed('yunbase', words, { cwd: project, env });
const rows = async (...words) => jsonLines(await yunbase(...words));

let chromium;
before(async () => {
  const pack = async (...words) => (await succeed(path.join(__dirname, '../../../../deploy/install/npm/pack'), [scratch, '1.2.3', ...words],
    { env: { ...process.env, GZIP_LEVEL: '1' } })).trim();
  const tarballs = [await pack(), await pack(`${process.platform}-${process.arch}`, fs.realpathSync(BINARY))];
  await succeed('npm', ['install', '--global', '--offline', '--prefix', prefix, ...tarballs], { env });
  for (const folder of [project, `${scratch}/bin`]) fs.mkdirSync(folder);
  fs.writeFileSync(`${scratch}/bin/npm`, NPM, { mode: 0o755 });
  await yunbase('init', '--url', URL);
  await yunbase('dev', '--detach', '--port', String(PORT));
  chromium = await launch();
});
after(async () => {
  await chromium?.close();
  await run('yunbase', ['dev', 'stop'], { cwd: project, env });
  fs.rmSync(scratch, { recursive: true });
});

async function visit(t, url, options) {
  const context = await chromium.browser.newContext(options);
  const page = await context.newPage();
  const faults = [];
  page.on('pageerror', ({ message }) => faults.push(message));
  page.on('request', (request) => /^http:\/\/(demo\.localhost|127\.0\.0\.1):/.test(request.url()) || faults.push(request.url()));
  t.after(async () => {
    await context.close();
    assert.deepEqual(faults, []);
  });
  await page.goto(url);
  return page;
}

async function signIn(page, username, password) {
  await page.fill('[name=username]', username);
  await page.fill('[name=password]', password);
  await page.click('#sign-in button');
}

const picture = (page, name) => process.env.YUNBASE_SCREENSHOTS && page.screenshot({ path: path.join(process.env.YUNBASE_SCREENSHOTS, `${name}.png`) });

for (const [locale, words] of Object.entries(LANGUAGES)) {
  test(`a buyer pays for two orders and has one refunded, and the staff page ships the other (${locale})`, async (t) => {
    const wx = Object.assign(createWx(), { requestPayment: () => assert.fail('the real cashier was opened'), requestSubscribeMessage() {} });
    const phone = new Phone(project, { wx, language: words.phone }).launch();
    t.after(() => phone.close());
    const shows = (...states) => phone.retry(() => {
      assert.deepEqual([phone.page.data.error, phone.page.data.busy], ['', false]);
      assert.deepEqual(phone.screen.all('.order .muted').map(({ text }) => text), states);
    });
    await phone.retry(() => phone.screen.find('.item', 'Green tea'));
    phone.screen.find('.address').type(ADDRESS);
    phone.screen.find('.item', 'Green tea').find('.buy').tap();
    await shows(`¥9.90 · ${words.paid}`);
    phone.screen.find('.item', 'Cup').find('.buy').tap();
    await shows(`¥25.00 · ${words.paid}`, `¥9.90 · ${words.paid}`);
    const [cup, tea] = phone.page.data.orders;

    const page = await visit(t, SITE, { locale, viewport: locale === 'en' ? { width: 900, height: 520 } : { width: 390, height: 640 } });
    await signIn(page, 'annie', 'not-her-password');
    await page.getByText(words.wrong).waitFor();
    await picture(page, `sign-in.${locale}`);
    await signIn(page, 'annie', PASSWORD);
    await until(async () => await page.locator('li').count() === 2);
    assert.deepEqual(await page.locator('li span').allTextContents(), [ADDRESS, ADDRESS]);
    await picture(page, `orders.${locale}`);

    phone.screen.find('.order', 'Cup').find('.refund').tap();
    await shows(`¥25.00 · ${words.refunded}`, `¥9.90 · ${words.paid}`);
    await page.getByText(cup._id).waitFor({ state: 'detached' });
    await page.reload();
    await page.locator('li', { hasText: tea._id }).getByRole('button', { name: words.ship }).click();
    await page.getByText(words.empty).waitFor();
    await shows(`¥25.00 · ${words.refunded}`, `¥9.90 · ${words.shipped}`);
    await retry(async () => assert.match(await yunbase('wechat', 'outbox'), new RegExp(tea._id)));
    await page.selectOption('#state', 'shipped');
    await page.getByText(tea._id).waitFor();
    assert.equal(await page.locator('li button').count(), 0);

    await page.click('#sign-out');
    await page.locator('#sign-in').waitFor();
    assert.doesNotMatch(await page.evaluate(() => JSON.stringify(localStorage)), /accessToken/);
    assert.deepEqual(phone.errors, []);
  });
}

test('an account that is not staff sees no order, and nobody can create an account', async (t) => {
  await succeed('yunbase', ['user', 'create', 'bobby', '--password-file', '-'], { cwd: project, env, input: PASSWORD });
  const page = await visit(t, SITE, { locale: 'en' });
  await signIn(page, 'bobby', PASSWORD);
  await page.getByText('is not in the collection').waitFor();
  assert.equal(await page.locator('li').count(), 0);

  const body = JSON.stringify({ username: 'carol', password: PASSWORD });
  const response = await fetch(`${URL}/auth/v1/signup?client_id=demo`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  assert.match((await response.json()).error_description, /sign_up/);
});

test('the staff page asks for the password again when its session is revoked', async (t) => {
  const page = await visit(t, SITE, { locale: 'en' });
  await signIn(page, 'annie', PASSWORD);
  await page.getByText(LANGUAGES.en.empty).waitFor();
  await yunbase('user', 'revoke', 'annie');
  await page.locator('#sign-in').waitFor();
});

test('npm test passes, and leaves the data of dev alone', async () => {
  const orders = await rows('db', 'find', 'orders');
  assert.match(await succeed('npm', ['test'], { cwd: project, env }), /pass 7\n.*fail 0\n/);
  assert.deepEqual(await rows('db', 'find', 'orders'), orders);
});

test('an identityless page with a publishable key is a visitor, and needs no anonymous sign-in', async (t) => {
  const [key] = /pk_\w+/.exec(await yunbase('key', 'create', '--publishable', '--env', 'demo'));
  const page = await visit(t, SITE, { locale: 'en' });
  await page.addScriptTag({ url: `${SITE}sdk/web.js?publishableKey=` });
  const keyless = await page.evaluate(() => new cloud.Cloud({ identityless: true }).callFunction({ name: 'checkout' }).catch(({ errMsg }) => errMsg));
  assert.match(keyless, /key create --publishable/);
  await page.addScriptTag({ url: `${SITE}sdk/web.js?publishableKey=${key}` });
  const use = () => page.evaluate(async () => {
    const app = new cloud.Cloud({ identityless: true, resourceEnv: 'old-name' });
    const goods = app.database().collection('goods');
    const watched = await new Promise((onChange, onError) => goods.watch({ onChange, onError }));
    const called = await app.callFunction({ name: 'checkout' }).then(({ result }) => result, ({ errMsg }) => /invoke/.test(errMsg) && 'refused');
    return [(await goods.get()).data.length > 0, watched.docs.length > 0, called, app.isSignedIn()];
  });
  await yunbase('policy', 'set', 'invoke.checkout=auth != null');
  assert.deepEqual(await use(), [true, true, 'refused', false]);
  await yunbase('policy', 'set', 'invoke.checkout=true');
  assert.deepEqual(await use(), [true, true, { error: 'wechatOnly' }, false]);
});

test("a page of another origin uses the calls of WeChat's Web SDK", async (t) => {
  const html = `<!doctype html><link rel="icon" href="data:,"><script>window.wx = {}</script><script src="${URL}/sdk/web.js"></script>`;
  const server = http.createServer((_, response) => response.setHeader('content-type', 'text/html').end(html)).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const page = await visit(t, `http://127.0.0.1:${server.address().port}/`);
  await yunbase('db', 'collection', 'create', 'notes');
  await yunbase('rules', 'set', 'notes', 'private');
  const add = (options) => page.evaluate(async (options) => {
    const app = new cloud.Cloud({ resourceAppid: 'wx0', resourceEnv: 'demo', ...options });
    await app.init();
    const notes = app.database().collection('notes');
    return notes.add({ data: { at: new Date(5) } }).then(({ _id }) => notes.doc(_id).get()).then(({ data }) => data.at.getTime(), ({ errMsg }) => errMsg);
  }, options);
  assert.match(await add({}), /no user is signed in/);
  assert.match(await add({ identityless: true }), /sign_in\.anonymous/);
  await yunbase('policy', 'set', 'sign_in.anonymous=true', 'invoke.checkout=true');
  assert.equal(await add({ identityless: true }), 5);

  await yunbase('rules', 'set', '_sys.files', 'private');
  assert.deepEqual(await page.evaluate(async () => {
    await cloud.init({ env: 'demo' });
    const { fileID } = await cloud.uploadFile({ cloudPath: '图/a.txt', file: new Blob(['茶'], { type: 'text/plain' }) });
    const text = new TextDecoder().decode((await cloud.downloadFile({ fileID })).data);
    const { fileList: [{ status }] } = await cloud.deleteFile({ fileList: [fileID] });
    return [text, status, (await cloud.callFunction({ name: 'checkout' })).result];
  }), ['茶', 0, { error: 'wechatOnly' }]);

  const echo = path.join(scratch, 'echo');
  fs.mkdirSync(echo);
  fs.writeFileSync(`${echo}/scf_bootstrap`, '#!/bin/sh\nnode app.js\n', { mode: 0o755 });
  fs.writeFileSync(`${echo}/app.js`, `require('http').createServer(async (request, response) =>
    response.end(JSON.stringify([request.url, await require('stream/consumers').text(request)]))).listen(9000)`);
  await yunbase('fn', 'deploy', echo);
  await yunbase('policy', 'set', 'invoke.echo=true');
  assert.deepEqual(await page.evaluate(async () => {
    const app = new globalThis.wx.cloud.Cloud({ identityless: true, resourceEnv: 'demo' });
    const call = (service, method) => app.callContainer({ header: { 'X-WX-SERVICE': service }, path: '/a', method, data: { n: 1 } })
      .then(({ data }) => data, ({ errMsg }) => errMsg.split(' ')[0]);
    let sent;
    await new Promise((success, fail) => app.uploadFile({ cloudPath: 'b.txt', file: new Blob(['abc']), success, fail })
      .onProgressUpdate(({ progress, totalBytesSent }) => (sent = [progress, totalBytesSent])));
    return [await call('echo', 'GET'), await call('echo', 'POST'), await call('absent', 'GET'), sent];
  }), [['/a?n=1', ''], ['/a', '{"n":1}'], 'cloud.callContainer:fail', [100, 3]]);
});
