// AppSecrets, merchants and methods of `cloud.openapi`, with a stand-in for WeChat.
import type { Page } from '@playwright/test';
import { addOperator, apiOf, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';
import { type StandIn, startStandIn } from '../wechat.ts';

const env = cluster?.env ?? '';
const [APPID, SECRET] = ['wx0123456789abcdef', 'very-secret'];
const TOKEN_PATH = '/cgi-bin/stable_token';
const [NOT_IN_ALLOWLIST, BUSY, WRONG_SECRET] = [40164, -1, 40125];

let wechat: StandIn;
test.beforeAll(async () => {
  wechat = await startStandIn({ apps: { [APPID]: SECRET } });
});
test.afterAll(() => wechat.close());

const save = (page: Page) => page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();

test('an AppSecret is verified when it is saved', async ({ page }) => {
  const call = await apiOf();
  await signIn(page);
  await page.goto(`${env}/users/sign-in`);
  await page.getByRole('button', { name: 'Add Mini Program' }).click();
  const form = page.getByRole('dialog');
  await form.getByLabel('AppID').fill(APPID);
  await form.getByLabel('AppSecret', { exact: true }).fill(SECRET);
  await form.getByLabel('WeChat API URL').fill(wechat.url);
  await save(page);
  await expect(page.getByRole('note')).toContainText(`WeChat accepted the AppSecret of ${APPID}`);
  await expectAccessible(page);

  // A wrong secret does not replace the one that works.
  const app = page.getByRole('row', { name: APPID });
  await app.getByRole('button', { name: 'Replace AppSecret' }).click();
  await expect(form.getByLabel('WeChat API URL')).toHaveValue(wechat.url);
  await form.getByLabel('AppSecret', { exact: true }).fill('mistyped');
  await save(page);
  await expect(form.getByRole('alert')).toContainText('WeChat rejected this AppID or AppSecret, so nothing was saved.');
  expect(await call('Wechat/VerifyAppSecret', { env, appid: APPID })).toMatchObject({ verdict: 'valid' });

  wechat.api.failures[TOKEN_PATH] = [NOT_IN_ALLOWLIST, BUSY, WRONG_SECRET];
  await form.getByLabel('AppSecret', { exact: true }).fill(SECRET);
  await save(page);
  await expect(page.getByRole('note')).toContainText('is not verified: WeChat refused this server');
  await app.getByRole('button', { name: 'Verify AppSecret' }).click();
  await expect(page.getByRole('note')).toContainText('is not verified: WeChat is unreachable or busy');
  await app.getByRole('button', { name: 'Verify AppSecret' }).click();
  await expect(page.getByRole('alert').filter({ hasText: APPID })).toContainText('Its users cannot sign in');

  await app.getByRole('button', { name: 'Remove Mini Program' }).click();
  await page.getByRole('alertdialog').getByRole('textbox').fill(APPID);
  await page.getByRole('alertdialog').getByRole('button', { name: 'Remove' }).click();
  await expect(app).toHaveCount(0);
});

test('the keys of a merchant are saved and never shown again', async ({ page, allowed }) => {
  allowed.push(/400/);
  const { credentials } = wechat.pay;
  await signIn(page);
  await page.goto(`${env}/wechat/pay`);
  await expect(page.getByRole('definition')).toContainText(`/wechat/pay/${env}`);
  await page.getByRole('button', { name: 'Add merchant' }).click();
  const form = page.getByRole('dialog');
  await form.getByLabel('Merchant ID').fill(credentials.mchId);
  await form.getByLabel('Certificate serial number').fill(credentials.certificateSerial);
  await form.getByLabel('Merchant private key').fill('not a key');
  await form.getByLabel('APIv3 key').fill(credentials.apiV3Key);
  await form.getByLabel('Public key ID').fill(credentials.publicKeyId);
  await form.getByLabel('WeChat Pay public key').fill(credentials.publicKey);
  await form.getByLabel('WeChat Pay API URL').fill(wechat.url);
  await save(page);
  await expect(form.getByRole('alert')).toContainText('private key');
  await expectAccessible(page);
  await form.getByLabel('Merchant private key').fill(credentials.privateKey);
  await save(page);
  const merchant = page.getByRole('row', { name: credentials.certificateSerial });
  await expect(merchant).toContainText(credentials.publicKeyId);

  await merchant.getByRole('button', { name: 'Replace credentials' }).click();
  await expect(form.getByLabel('Merchant ID')).toHaveValue(credentials.mchId);
  await expect(form.getByLabel('Merchant private key')).toHaveValue('');
  await expect(form.getByLabel('APIv3 key')).toHaveValue('');
  await form.getByRole('button', { name: 'Cancel' }).click();
  await merchant.getByRole('button', { name: 'Remove merchant' }).click();
  await page.getByRole('alertdialog').getByRole('textbox').fill(credentials.mchId);
  await page.getByRole('alertdialog').getByRole('button', { name: 'Remove' }).click();
  await expect(page.getByRole('heading', { name: 'No merchants yet' })).toBeVisible();
  await page.goto(`${env}/home`);
  await expect(page.getByText('Removed a merchant').first()).toBeVisible();
});

test('云调用接口可以添加、移除和恢复', async ({ page }) => {
  const call = await apiOf();
  const name = `custom.${newName('m').replaceAll('-', '')}`;
  const stored = async () => (await call('Wechat/ListOpenApiMethods', { env })).methods.find((one) => one.name === name);
  const method = { name, path: '/wxa/custom', encoding: 'multipart', query: ['type', 'media_id'], builtIn: false };
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto(`${env}/wechat/openapi`);
  await page.getByRole('searchbox').fill('subscribeMessage.send');
  await expect(page.getByRole('row', { name: 'subscribeMessage.send' }).getByRole('button')).toHaveAccessibleName('编辑接口');
  await page.getByRole('searchbox').fill(name);
  await page.getByRole('button', { name: '添加接口' }).click();
  const form = page.getByRole('dialog');
  await form.getByLabel('接口名称').fill(name);
  await form.getByLabel('微信接口路径').fill(method.path);
  await form.getByLabel('请求格式').selectOption('multipart');
  await form.getByLabel('URL 查询参数').fill('type，media_id');
  await form.getByRole('button', { name: '保存' }).click();
  const row = page.getByRole('row', { name });
  await expect(row).toContainText('自定义');
  expect(await stored()).toEqual(method);
  await expectFits(page);
  await expectAccessible(page);

  await row.getByRole('button', { name: '移除接口' }).click();
  await expect(row).toHaveCount(0);
  expect(await stored()).toBeUndefined();
  await page.getByRole('button', { name: '撤销' }).click();
  await expect(row).toBeVisible();
  expect(await stored()).toEqual(method);
});

test('a viewer is told why the page is closed', async ({ page }) => {
  await signIn(page, await addOperator(await apiOf(), 'viewer'));
  await page.goto(`${env}/wechat/pay`);
  await expect(page.getByText('Required role: owner or developer.')).toBeVisible();
});

test('message push is set up, and its routes change without the secrets', async ({ page }) => {
  const call = await apiOf();
  await call('Policies/UpdatePolicy', {
    env,
    set: ['support', 'other'].map((name) => ({ name: `callers.${name}`, value: '@wechat' })),
  });
  await signIn(page);
  await page.goto(`${env}/wechat/push`);
  await page.getByRole('button', { name: 'Add Mini Program' }).click();
  const form = page.getByRole('dialog');
  await form.getByLabel('AppID').fill(APPID);
  await form.getByLabel('Token').fill('token');
  await form.getByLabel('EncodingAESKey').fill('k'.repeat(43));
  await form.getByLabel('Routes').fill('text=support\n*=other');
  await save(page);
  const app = page.getByRole('row', { name: APPID });
  await expect(app).toContainText('*=other, text=support');
  await expect(page.getByText(`/wechat/push/${env}`)).toBeVisible();
  await expectAccessible(page);

  await app.getByRole('button', { name: 'Change message push' }).click();
  await form.getByLabel('Routes').fill('image=support');
  await save(page);
  await expect(app).toContainText('image=support');

  await app.getByRole('button', { name: 'Remove message push' }).click();
  await page.getByRole('alertdialog').getByRole('textbox').fill(APPID);
  await page.getByRole('alertdialog').getByRole('button', { name: 'Remove' }).click();
  await expect(app).toHaveCount(0);
});
