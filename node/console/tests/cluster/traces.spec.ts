// From the request id in a client's error to its cause, and trying requests as a user.
import type { Page } from '@playwright/test';
import { addOperator, apiOf, type Call, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { write } from '../editor.ts';
import { cluster } from '../environment.ts';
import { runInMiniProgram } from '../miniProgram.ts';

const env = cluster?.env ?? '';
const HOSTILE = '<img src=x onerror=alert(1)>';
const RULE = "doc.owner == auth.openid && doc.state != 'hidden'";

/** Returns the request id of the error with which `request`, an expression, fails in a page of a Mini Program. */
async function failInApp(page: Page, request: string): Promise<string> {
  const client = await (await page.request.get('/sdk/wx-cloud.js')).text();
  const code = `require('./wx-cloud.js').install({ url: '${cluster?.http.at(-1)}', devUser: 'xiaoming' });
wx.cloud.init({ env: '${env}' });
${request}.then(() => console.error('the request succeeded'), (error) => console.log(error.requestID));`;
  return (await runInMiniProgram(client, code)) as string;
}

async function addCollection(call: Call, access: object, documents: object[] = [{ stock: 0 }]): Promise<string> {
  const collection = newName('orders');
  await call('Data/Execute', { env, createCollection: { collection } });
  await call('Data/Execute', { env, setAccess: { collection, access: { ...access } } });
  await call('Data/Execute', { env, insert: { collection, documents: documents.map((one) => ({ ...one })) } });
  return collection;
}

async function addUser(call: Call): Promise<string> {
  const username = newName('u');
  await call('Auth/CreateUser', { env, username, password: 'right-horse-1' });
  return username;
}

async function openTrace(page: Page, requestId: string): Promise<void> {
  await page.goto(`${env}/logs`);
  await page.getByRole('textbox', { name: '请求 ID' }).fill(` ${requestId} `);
  await page.keyboard.press('Enter');
  await expect(page).toHaveURL(new RegExp(`/logs/trace/${requestId}$`));
}

async function chooseUser(page: Page, username: string): Promise<void> {
  const field = page.getByRole('combobox', { name: 'Run as user' });
  // The list opens only for text that is typed after the users have loaded.
  await expect(async () => {
    await field.clear();
    await field.fill(username);
    await page.getByRole('option', { name: username }).click({ timeout: 5000 });
  }).toPass();
}

test('从客户端错误的请求 ID 找到抛出异常的那一行', async ({ page }) => {
  const call = await apiOf();
  const collection = await addCollection(call, { mode: 'ADMINONLY' });
  const name = newName('checkout');
  const index = `const cloud = require('wx-server-sdk');
const { reserve } = require('./lib/stock');
cloud.init();
exports.main = async ({ item }) => {
  console.log('下单', item);
  const { data } = await cloud.database().collection('${collection}').get();
  return reserve(data[0], item);
};
`;
  const stock = `${'\n'.repeat(119)}exports.reserve = ({ stock }, item) => {\n  if (!stock) throw new Error('库存不足：' + item);\n};\n`;
  const files = [
    { path: 'index.js', text: index },
    { path: 'lib/stock.js', text: stock },
  ];
  await call('Functions/DeploySource', { env, name, files, base: 0 });
  const requestId = await failInApp(page, `wx.cloud.callFunction({ name: '${name}', data: { item: '${HOSTILE}' } })`);

  await prefer(page, { language: 'zh' });
  await signIn(page);
  await openTrace(page, requestId);
  const main = page.getByRole('main');
  await expect(main).toContainText('dev-xiaoming');
  const called = main.getByRole('listitem').filter({ hasText: `云函数 ${name}` });
  await expect(called).toContainText(`下单 ${HOSTILE}`);
  await expect(called.getByRole('figure')).toContainText(`"item":"${HOSTILE}"`);
  await expect(called.getByRole('listitem').filter({ hasText: collection })).toContainText(/^database\..*\d/);
  await expect(page.locator('img[src]')).toHaveCount(0);
  await expectAccessible(page);

  await page.getByRole('link', { name: '打开出错的代码：stock.js 第 121 行' }).click();
  await expect(page.locator('.cm-markedLine')).toContainText("throw new Error('库存不足");
  await expect(page.locator('.cm-markedLine')).toBeInViewport();

  await page.getByRole('tab', { name: '日志' }).click();
  await page.getByRole('button', { name: /库存不足/ }).click();
  await page.getByRole('link', { name: '查看调用链' }).click();
  await expect(main).toContainText('dev-xiaoming');
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page);
  await page.getByRole('link', { name: /index\.js:7:/ }).click();
  await expect(page.locator('.cm-markedLine')).toContainText('return reserve');
});

test('从客户端错误的请求 ID 找到拒绝查询的规则', async ({ page }) => {
  const collection = await addCollection(await apiOf(), { mode: 'CUSTOM', rule: { read: RULE, write: false } });
  const requestId = await failInApp(page, `wx.cloud.database().collection('${collection}').get()`);
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await openTrace(page, requestId);
  await expect(page.getByRole('alert')).toContainText('安全规则不允许此数据库操作');
  await expect(page.getByRole('figure').filter({ hasText: '拒绝该请求的安全规则' })).toContainText(RULE);
  await page.getByRole('link', { name: '修改安全规则' }).click();
  await expect(page).toHaveURL(new RegExp(`/data/${collection}/rules$`));
  await expect(page.getByRole('main')).toContainText(RULE);
});

test('a failed request leads to its fix, and an unknown id says why it has no trace', async ({ page }) => {
  const collection = newName('missing');
  await failInApp(page, `wx.cloud.database().collection('${collection}').get()`);
  await signIn(page);
  await page.goto(`${env}/logs`);
  await page.getByRole('button', { name: 'Failed requests' }).click();
  const row = page.getByRole('row').filter({ hasText: collection });
  await expect(row).toContainText('User');
  await expectAccessible(page);
  await row.getByRole('link', { name: 'Create the collection' }).click();
  await page.getByRole('button', { name: 'New collection' }).last().click();
  await expect(page.getByRole('dialog').getByRole('textbox')).toHaveValue(collection);

  await page.goto(`${env}/logs/trace/${encodeURIComponent(HOSTILE)}`);
  await expect(page.getByText(`This environment has no trace of ${HOSTILE}.`)).toBeVisible();
});

test('a viewer is told why traces are closed', async ({ page }) => {
  await signIn(page, await addOperator(await apiOf(), 'viewer'));
  await page.goto(`${env}/logs/failed`);
  await expect(page.getByText(/^You do not have permission to read documents/)).toBeVisible();
});

test('the logs leave out what happened in other environments', async ({ page }) => {
  const call = await apiOf();
  const [other, name] = [newName('other'), newName('deployed')];
  await call('Cluster/CreateEnvironment', { name: other });
  await call('Functions/DeploySource', { env: other, name, files: [{ path: 'index.js', text: 'exports.main = () => 1' }] });
  await signIn(page);
  await page.goto(`${other}/logs?source=event&text=${name}`);
  await expect(page.getByRole('log')).toContainText(name);
  await page.goto(`${env}/logs?text=${other}`);
  await expect(page.getByText('No matching records')).toBeVisible();
});

test('a function is tested as a user', async ({ page }) => {
  const call = await apiOf();
  // The app signs its user in.
  await failInApp(page, "wx.cloud.callFunction({ name: 'absent' })");
  const name = newName('who');
  const text = "exports.main = async () => { console.log('asked'); return require('wx-server-sdk').getWXContext(); }";
  await call('Functions/DeploySource', { env, name, files: [{ path: 'index.js', text }], base: 0 });
  await signIn(page);
  await page.goto(`${env}/functions/${name}/test`);
  await chooseUser(page, 'dev-xiaoming');
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  const outcome = page.getByRole('region', { name: 'Test result' });
  await expect(outcome).toContainText('"OPENID": "dev-xiaoming"');
  await expect(outcome).toContainText('asked');
  await outcome.getByRole('link', { name: 'View trace' }).click();
  await expect(page.getByRole('definition').filter({ hasText: 'dev-xiaoming' })).toBeVisible();
  expect((await call('Audit/ReadAudit', { env })).entries).toContainEqual(
    expect.objectContaining({ action: 'user.impersonate', detail: `call ${name}` }),
  );
});

test('a script counts a change before it is confirmed, and runs as a user', async ({ page }) => {
  const call = await apiOf();
  const collection = await addCollection(call, { mode: 'ADMINONLY' }, [{ paid: false }, { paid: false }, { paid: true }]);
  const username = await addUser(call);
  const unpaid = async () =>
    (await call('Data/Execute', { env, find: { collection, filter: { paid: false } } })).found?.documents;
  const run = async (statement: string) => {
    await write(page, 'Script', `db.collection('${collection}').${statement}`);
    await page.getByRole('button', { name: 'Run', exact: true }).click();
  };
  const result = page.getByRole('region', { name: 'Result' });
  const question = page.getByRole('alertdialog');
  await signIn(page);
  await page.goto(`${env}/data`);
  await page.getByRole('button', { name: 'Script' }).click();
  await run('get()');
  await expect(result).toContainText('Returned 3 documents.');
  await expectAccessible(page);

  const update = 'where({ paid: false }).update({ data: { paid: true } })';
  await run(update);
  await expect(question).toContainText(`This updates 2 documents in ${collection}.`);
  await question.getByRole('button', { name: 'Cancel' }).click();
  expect(await unpaid()).toHaveLength(2);
  await run(update);
  await question.getByRole('button', { name: 'Apply' }).click();
  await expect(result).toContainText('Changed 2 documents.');
  expect(await unpaid()).toHaveLength(0);

  await run('get(');
  await expect(result.getByRole('alert')).toContainText('cannot parse the script');
  await chooseUser(page, username);
  await run('get()');
  await result.getByRole('link', { name: 'View trace' }).click();
  await expect(page.getByRole('figure')).toContainText('ADMINONLY');
});

test('the home page lists a refusal in Chinese until it is fixed or hidden', async ({ page }) => {
  const call = await apiOf();
  const collection = await addCollection(call, { mode: 'ADMINONLY' });
  const read = (name: string) => failInApp(page, `wx.cloud.database().collection('${name}').get()`);
  await read(collection);
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto(`${env}/home`);
  const list = page.locator('section', { has: page.getByRole('heading', { name: '未成功的请求' }) });
  await list.getByRole('button', { name: '隐藏' }).click();
  await expect(list).toHaveCount(0);

  await read(collection);
  await read(HOSTILE);
  await page.reload();
  await expect(list).toContainText('异常的名称');
  const noted = list.getByRole('group').filter({ hasText: collection });
  await expect(noted.getByRole('listitem')).toContainText([/get \{\}被拒绝2 次/, `collections.${collection}.rules`]);
  await expect(noted).not.toContainText('ADMINWRITE');
  await expect(noted.getByRole('link', { name: '修改安全规则' })).toHaveAttribute('href', new RegExp(`${collection}/rules$`));
  await expectAccessible(page);
  await call('Data/Execute', { env, setAccess: { collection, access: { mode: 'READONLY' } } });
  await page.reload();
  await expect(list).toContainText('异常的名称');
  await expect(noted).toHaveCount(0);
});
