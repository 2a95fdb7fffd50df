'use strict';
// The leading example of each page in docs/guides, and each recipe for rules, works as it is written. The translations have the same code.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { latest } = require('../clients/js/latest');
const { createPhone } = require('../clients/mini-program/client-phone');
const { createWx } = require('../clients/mini-program/wx');
const { KEY, PIECES, startProvider } = require('../functions/web/provider');
const { DOCS, codeOf, patternOf, readPage } = require('../lib/pages');
const { jsonLines } = require('../lib/processes');
const { retry, until } = require('../lib/wait');
const { startStandIn } = require('../wechat/stand-in');
const { Reader, evaluate, fill } = require('./guides-harness');

// Otherwise js-sdk queries the vendor's metadata service.
process.env.TENCENTCLOUD = 'true';

const DENIED = { errCode: -502003 };
const SDK = "const cloud = require('wx-server-sdk');\ncloud.init();\n";
/** Its example installs an extension into VS Code. */
const WITHOUT_TEST = ['editor.md'];

const home = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-guides-'));
const demo = new Reader(home, 'demo');
const tested = [];
const ids = async (query) => (await query.get()).data.map(({ _id }) => _id);

/** Tests a guide in an environment of its name. `body` gets a reader, and a function that returns the code blocks of a section. */
function guide(name, title, body) {
  tested.push(`${name}.md`);
  test(`${name}.md: ${title}`, async (t) => {
    const reader = new Reader(home, name);
    t.after(() => reader.close());
    await demo.cli('env', 'create', name);
    await body(reader, (anchor = '') => codeOf(`guides/${name}.md#${anchor}`), t);
  });
}

// The first commands of functions.md start the node for all guides.
before(async () => {
  const [commands] = codeOf('guides/functions.md#writing-and-calling-a-function');
  demo.write({ 'yunbase.json': {} });
  await demo.shell(fill(commands, { '--detach': '--detach --ephemeral --port 0', ' -f': '' }));
  await demo.cli('init', '--tests');
});
after(async () => {
  await demo.attempt('dev', 'stop');
  fs.rmSync(home, { recursive: true, force: true });
});

test('each guide has a test', () => {
  const pages = fs.readdirSync(path.join(DOCS, 'guides')).filter((name) => name.endsWith('.md'));
  assert.deepEqual([...tested, ...WITHOUT_TEST].sort(), pages.sort());
});

guide('ai', 'a page streams and generates text through the provider', async (reader, blocks, t) => {
  const provider = await startProvider();
  t.after(provider.close);
  reader.write({ 'key.txt': KEY });
  await reader.shell(fill(blocks('adding-a-provider')[0], { 'https://api.deepseek.com/v1': provider.baseUrl }));
  const printed = [];
  const answer = await evaluate(blocks('calling-a-model')[0], { wx: reader.open('ann').wx, console: { log: (text) => printed.push(text) } }, 'answer');
  assert.deepEqual([printed.join(''), answer.choices[0].message.content], Array(2).fill(PIECES.join('')));
  assert.deepEqual(provider.requests.map(({ asked }) => [asked.max_tokens, asked.thinking]), Array(2).fill([2000, { type: 'disabled' }]));
});

guide('console', 'the node serves it, and the script changes the unpaid orders', async (reader, blocks) => {
  assert.match(await (await fetch(`${reader.node.url}/console/`)).text(), /<!doctype html>/i);
  await reader.deploy({ 'yunbase.json': { collections: { orders: {} } } });
  const orders = reader.open().db.collection('orders');
  for (const paid of [true, false]) await orders.add({ data: { _id: paid ? 'paid' : 'unpaid', paid } });
  await reader.cli('db', 'run', blocks('finding-out-why-a-request-failed')[0], '--yes');
  assert.deepEqual(await ids(orders.where({ state: 'expired' })), ['unpaid']);
});

guide('database', 'the page shows each user her own tasks, and the commands see all', async (reader, blocks) => {
  const [project, script] = blocks('from-a-page');
  await reader.deploy({ 'yunbase.json': project });
  const [ann, bob] = await Promise.all(['ann', 'bob'].map(async (name) => {
    const { wx, db } = reader.open(name);
    const page = { db, setData: (changes) => Object.assign(page.data, changes) };
    await evaluate(script, { wx, Page: (members) => Object.assign(page, members) });
    page.onLoad();
    return page;
  }));
  const titles = (docs) => docs.map(({ title }) => title).sort().join();
  await Promise.all([bob.add('rice'), ann.add('milk'), ann.add('tea')]);
  await until(() => titles(ann.data.open) === 'milk,tea' && titles(bob.data.open) === 'rice');
  await ann.db.collection('todos').where({ title: 'tea' }).update({ data: { done: true } });
  await until(() => titles(ann.data.open) === 'milk');
  await Promise.all([ann.showDone(), bob.showDone()]);
  assert.deepEqual([titles(ann.data.done), titles(bob.data.done)], ['tea', '']);
  for (const page of [ann, bob]) page.onUnload();

  assert.match(await reader.shell(blocks('from-the-command-line')[0]), /"milk".*\n.*"rice".*\n.*"write report".*\n.*"count":3/);
});

guide('debugging', 'doctor reports what the page shows, and applies its fix', async (reader, blocks) => {
  await reader.deploy({
    'yunbase.json': { collections: { orders: { rules: 'PRIVATE' } }, functions: { report: { timeout: 1 } } },
    'cloudfunctions/report/index.js': 'exports.main = () => new Promise((resolve) => setTimeout(resolve, 600_000));',
  });
  const [ann, bob] = [reader.open('ann'), reader.open('bob')];
  await ann.db.collection('orders').add({ data: { _id: 'a' } });
  await assert.rejects(bob.db.collection('orders').doc('a').get());
  await assert.rejects(ann.call('report'), /time limit/);

  const [shown, commands] = blocks('the-running-app');
  const id = await retry(async () => {
    const { stdout } = await reader.attempt('doctor', '-o', 'table');
    assert.match(stdout, patternOf(`...\n${fill(shown, { '0 min': '... min', '29a9ca': '...' })}\n...`));
    return /\[(report-\w+)\]/.exec(stdout)[1];
  });
  await reader.shell(fill(commands, { 'report-29a9ca': id }));
  assert.match(await reader.cli('fn', 'list'), /"timeout\w*":60\b/);
});

guide('deploying', 'the commands publish the project file and a function', async (reader, blocks) => {
  reader.write({ 'yunbase.json': blocks('the-project-file')[0], 'cloudfunctions/pay/index.js': "exports.main = () => 'paid';" });
  await reader.shell(blocks()[0]);
  assert.equal(await reader.open('ann').call('pay'), 'paid');
  assert.match(await reader.cli('db', 'index', 'list', 'todos'), /"by_date"/);
});

guide('files', 'a page uploads a file and gets its URL', async (reader, blocks) => {
  reader.write({ 'picture.png': 'a picture' });
  const scope = { wx: reader.open('ann').wx, filePath: path.join(reader.folder, 'picture.png') };
  const [{ tempFileURL }] = await evaluate(blocks('uploading-images-and-other-files')[0], scope, 'fileList');
  assert.equal(await (await fetch(tempFileURL)).text(), 'a picture');
});

guide('forms', 'the editor signs in and adds a row with the required field', async (reader, blocks) => {
  const printed = await reader.shell(blocks('creating-a-form')[0]);
  const post = async (route, body, token) => {
    const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
    return (await fetch(`${reader.node.url}/${route}`, { method: 'POST', headers, body: JSON.stringify(body) })).json();
  };
  const { access_token: token } = await post('operators/v1/sign-in', { name: 'lin', password: /"password": ?"(.+?)"/.exec(printed)[1] });
  const save = (values) => post('yunbase.v1.Forms/SaveFormRow', { env: reader.env, collection: 'goods', values }, token);
  assert.match((await save({ price: 5 })).message, /name.*required/i);
  await save({ name: 'Tea', price: 5, state: 'listed' });
  assert.deepEqual(jsonLines(await reader.cli('db', 'find', 'goods')).map(({ name, price, state }) => [name, price, state]), [['Tea', 5, 'listed']]);
});

guide('functions', 'dev deploys the handler when it is saved', async (_, blocks) => {
  const [commands, handler] = blocks('writing-and-calling-a-function');
  demo.write({ 'cloudfunctions/hello/index.js': handler });
  await retry(async () => assert.deepEqual(JSON.parse(await demo.shell(/.* invoke .*/.exec(commands)[0])), { greeting: 'Hello, Ann' }));
});

guide('http-functions', 'the server streams events to anybody', async (reader, blocks) => {
  const commands = fill(blocks('writing-an-http-function')[0], { 'http://127.0.0.1:7600/http/demo': `${reader.node.url}/http/${reader.env}` });
  assert.match(await reader.shell(`${commands} | head -n 1`), /^data: \d{4}-/m);
});

guide('import', 'the commands import a workbook once', async (reader, blocks) => {
  reader.write({ 'people.csv': '_id,name\na,Ann\nb,Bob\n' });
  await reader.shell('yunbase db import people people.csv; yunbase db export people -f members.xlsx');
  await reader.shell(blocks('importing-a-file')[0]);
  assert.deepEqual(jsonLines(await reader.cli('db', 'find', 'members')), [{ _id: 'a', name: 'Ann' }, { _id: 'b', name: 'Bob' }]);
});

function ticketShop() {
  const [project, checkout, paid] = codeOf('guides/payments.md#taking-a-payment');
  return { 'yunbase.json': project, 'cloudfunctions/checkout/index.js': checkout, 'cloudfunctions/paid/index.js': paid };
}

guide('payments', 'the page pays and shows the ticket, but cannot call the callback', async (reader, blocks) => {
  await reader.deploy(ticketShop());
  await reader.open().db.collection('goods').add({ data: { _id: 'concert', name: 'Concert', price: 990 } });
  const ann = reader.open('ann');
  const shown = {};
  await evaluate(blocks('taking-a-payment')[3], { wx: ann.wx, this: { setData: (changes) => Object.assign(shown, changes) } });
  await until(() => shown.tickets?.length);
  assert.deepEqual(shown.tickets.map(({ _openid, item }) => [_openid, item]), [['dev-ann', 'concert']]);
  await assert.rejects(ann.call('paid', {}), /does not accept calls from users/);
});

guide('policies', 'the commands set two settings and unset one', async (reader, blocks) => {
  await reader.shell(blocks()[0]);
  const policy = await reader.cli('policy', 'show', '-o', 'table');
  assert.match(policy, /user\.bytes_per_day +52428800 /);
  assert.match(policy, /sign_in\.anonymous +false/);
});

guide('sites', 'the site serves its files and its fallback page', async (reader, blocks) => {
  reader.write({ 'dist/index.html': 'the app\n', 'dist/app.js': 'its script\n' });
  await reader.shell(blocks()[0]);
  const { url } = reader.node;
  assert.equal(await reader.shell(`curl --fail --header 'Host: ${reader.env}.localhost' ${url}/app.js ${url}/orders/7`), 'its script\nthe app\n');
});

guide('tcb-api', 'curl queries with an API key', async (reader, blocks) => {
  await reader.deploy({ 'yunbase.json': { collections: { orders: {} } } });
  for (const total of [50, 150]) await reader.open().db.collection('orders').add({ data: { total } });
  const { url, apiKey } = reader.node;
  const { errcode, data } = JSON.parse(await reader.shell(fill(blocks()[0], { 'https://db.example.com': url, $TOKEN: apiKey, prod: reader.env })));
  assert.deepEqual([errcode, data.map((text) => JSON.parse(text).total)], [0, [150]]);
});

// This example starts a node of its own.
guide('testing', 'the test passes with the seed', async (reader, blocks) => {
  reader.write({ ...ticketShop(), 'tests/tickets.test.js': blocks('a-test')[0], 'seed.json': blocks('seeds')[0] });
  assert.match(await reader.shell('yunbase init --tests; node --test --test-reporter=tap'), /^# pass 1$/m);
});

guide('web-sign-in', 'a visitor reads public goods and writes nothing', async (reader, blocks) => {
  await reader.deploy({ 'yunbase.json': { collections: { goods: { rules: 'READONLY' } } } });
  await reader.open().db.collection('goods').add({ data: { _id: 'tea' } });
  const [command, script] = blocks('publishable-keys');
  const [key] = /pk_[\w.-]+/.exec(await reader.shell(fill(command, { prod: reader.env })));
  const local = fill(script, { prod: reader.env, 'pk_...': key, "'db.example.com', 'https'": `'${new URL(reader.node.url).host}', 'http'` });
  const sdk = latest('@cloudbase/js-sdk');
  const goods = (await evaluate(local, { cloudbase: sdk.default ?? sdk }, 'app')).database().collection('goods');
  await assert.rejects(goods.add({ _id: 'cup' }), { code: 'DATABASE_PERMISSION_DENIED' });
  assert.deepEqual(await ids(goods), ['tea']);
});

guide('wechat', 'a function sends its caller a message', async (reader, blocks, t) => {
  const [command, config, statement] = blocks('server-apis');
  const [appid] = /wx\w+/.exec(command);
  const wechat = await startStandIn({ apps: { [appid]: 'app-secret' } });
  t.after(wechat.close);
  reader.write({ 'secret.txt': 'app-secret' });
  await reader.shell(`${command} --base-url ${wechat.url}`);
  await reader.deploy({ 'cloudfunctions/notify/config.json': config, 'cloudfunctions/notify/index.js': `${SDK}exports.main = async () => {\n${statement}\n};` });
  const { client, wx } = createPhone({ wx: createWx({ appid, loginCode: () => 'o-ann' }) });
  client.install({ url: reader.node.url, env: reader.env });
  await wx.cloud.callFunction({ name: 'notify' });
  const sent = wechat.requests.filter((request) => request.path === '/cgi-bin/message/subscribe/send').map(({ body }) => JSON.parse(body));
  assert.deepEqual(sent, [{ touser: 'o-ann', template_id: 'TEMPLATE_ID', data: { thing1: { value: 'Concert' } } }]);
});

/** By anchor. Each gets the recipe's collection as `admin`, `ann` and `bob` see it, and makes requests that are allowed and refused. */
const RECIPES = {
  async 'own-orders'({ admin, ann }) {
    for (const name of ['ann', 'bob']) await admin.add({ data: { _id: name, _openid: `dev-${name}` } });
    assert.deepEqual(await ids(ann.where({ _openid: '{openid}' })), ['ann']);
    await assert.rejects(ann.where({ _openid: 'dev-bob' }).get(), DENIED);
    await assert.rejects(ann.add({ data: { price: 1 } }), DENIED);
  },

  async 'public-goods'({ admin, ann }) {
    for (const listed of [true, false]) await admin.add({ data: { _id: listed ? 'tea' : 'draft', listed } });
    assert.deepEqual(await ids(ann.where({ listed: true })), ['tea']);
    await assert.rejects(ann.where({ listed: false }).get(), DENIED);
    await assert.rejects(ann.doc('tea').update({ data: { price: 1 } }), DENIED);
  },

  async comments({ ann, bob }) {
    const { _id } = await ann.add({ data: { goodsId: 'tea', text: 'Good' } });
    await assert.rejects(ann.add({ data: { goodsId: 'tea', text: 'Good', likes: 99 } }), DENIED);
    await ann.doc(_id).update({ data: { text: 'Fine' } });
    await assert.rejects(ann.doc(_id).update({ data: { goodsId: 'cup' } }), DENIED);
    await assert.rejects(ann.doc(_id).set({ data: { text: 'Bad' } }), DENIED);
    await assert.rejects(bob.doc(_id).update({ data: { text: 'Bad' } }), DENIED);
    await assert.rejects(bob.doc(_id).remove(), DENIED);
    assert.deepEqual(await ids(bob.where({ text: 'Fine' })), [_id]);
    assert.equal((await ann.doc(_id).remove()).stats.removed, 1);
  },

  async staff({ admin, ann, bob }, reader, [, command]) {
    await reader.shell(fill(command, { OPENID: 'dev-ann' }));
    for (const state of ['paid', 'unpaid']) await admin.add({ data: { _id: state, _openid: 'dev-bob', state } });
    assert.deepEqual(await ids(ann), ['paid', 'unpaid']);
    await assert.rejects(bob.get(), DENIED);
    const data = { state: 'shipped', trackingNo: '7' };
    await assert.rejects(bob.doc('paid').update({ data }), DENIED);
    await assert.rejects(ann.doc('unpaid').update({ data }), DENIED);
    await assert.rejects(ann.doc('paid').update({ data: { state: 'refunded' } }), DENIED);
    await assert.rejects(ann.doc('paid').update({ data: { ...data, fee: 1 } }), DENIED);
    await ann.doc('paid').update({ data });
    assert.deepEqual(await ids(bob.where({ _openid: '{openid}', ...data })), ['paid']);
  },

  async 'a-field-that-users-must-not-change'({ admin, ann }, reader) {
    await assert.rejects(ann.add({ data: { points: 99 } }), DENIED);
    await ann.add({ data: { _id: 'ann', name: 'Ann' } });
    await admin.doc('ann').update({ data: { points: 5 } });
    const _ = reader.open().db.command;
    for (const points of [99, null, _.inc(1), _.remove()]) await assert.rejects(ann.doc('ann').update({ data: { points } }), DENIED);
    await assert.rejects(ann.doc('ann').set({ data: { name: 'Annie' } }), DENIED);
    await assert.rejects(ann.doc('ann').remove(), DENIED);
    await ann.doc('ann').update({ data: { name: 'Annie' } });
    assert.deepEqual((await ann.doc('ann').get()).data, { _id: 'ann', _openid: 'dev-ann', name: 'Annie', points: 5 });
  },
};

guide('auth-and-rules', 'the modes, the custom rule and the recipes allow and refuse what the page says', async (reader, blocks, t) => {
  const users = { admin: reader.open(), ann: reader.open('ann'), bob: reader.open('bob') };
  const viewsOf = (collection) => Object.fromEntries(Object.entries(users).map(([name, { db }]) => [name, db.collection(collection)]));

  await t.test('access-rules', async () => {
    await reader.deploy({ 'yunbase.json': blocks('access-rules')[0] });
    const [todos, banners] = ['todos', 'banners'].map(viewsOf);
    await todos.ann.add({ data: { _id: 'milk' } });
    await banners.admin.add({ data: { _id: 'sale' } });
    await assert.rejects(banners.ann.add({ data: {} }), DENIED);
    assert.deepEqual([await ids(todos.ann), await ids(todos.bob), await ids(banners.bob)], [['milk'], [], ['sale']]);
  });

  await t.test('custom-rules', async () => {
    const [project, refused, message, allowed] = blocks('custom-rules');
    await reader.deploy({ 'yunbase.json': project });
    for (const name of ['ann', 'bob']) await viewsOf('orders').admin.add({ data: { _id: name, _openid: `dev-${name}`, state: 'paid' } });
    const query = (statement) => evaluate(`return ${statement}`, { db: users.ann.db });
    await assert.rejects(query(refused), ({ errCode, errMsg }) => errCode === DENIED.errCode && patternOf(message).test(`${errMsg}\n`));
    assert.deepEqual((await query(allowed)).data.map(({ _id }) => _id), ['ann']);
  });

  const { headings } = readPage(path.join(DOCS, 'guides/auth-and-rules.md'));
  const following = headings.slice(headings.findIndex(({ anchor }) => anchor === 'recipes') + 1);
  assert.deepEqual(following.slice(0, following.findIndex(({ level }) => level === 2)).map(({ anchor }) => anchor), [...Object.keys(RECIPES), 'rules-for-files']);
  const collections = Object.fromEntries(Object.keys(RECIPES).map((anchor) => [`of-${anchor}`, { rules: JSON.parse(blocks(anchor)[0]) }]));
  await reader.deploy({ 'yunbase.json': { ...JSON.parse(blocks('rules-for-files')[0]), collections: { ...collections, staff: { rules: 'ADMINONLY' } } } });
  for (const [anchor, check] of Object.entries(RECIPES)) await t.test(anchor, () => check(viewsOf(`of-${anchor}`), reader, blocks(anchor)));

  await t.test('rules-for-files', async () => {
    reader.write({ picture: 'a picture' });
    const upload = ({ cloud }, cloudPath) => cloud.uploadFile({ cloudPath, filePath: path.join(reader.folder, 'picture') });
    const download = async ({ cloud }, { fileID }) => fs.readFileSync((await cloud.downloadFile({ fileID })).tempFilePath, 'utf8');
    const { ann, bob } = users;
    const [avatar, receipt] = [await upload(ann, 'avatars/ann.png'), await upload(ann, 'receipts/1.png')];
    assert.deepEqual([await download(bob, avatar), await download(ann, receipt)], ['a picture', 'a picture']);
    await assert.rejects(download(bob, receipt), { errCode: -503002 });
    await assert.rejects(upload(bob, 'avatars/ann.png'), { errCode: -503002 });
  });
});
