// Operators sign in by a WeChat scan, with a stand-in for WeChat.
import type { Page } from '@playwright/test';
import { addOperator, apiOf } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';
import { type StandIn, startStandIn } from '../wechat.ts';

const env = cluster?.env ?? '';
const [APPID, SECRET] = ['wx00000000c0501e00', 'very-secret'];
const APP = { env, appid: APPID, page: '', version: '' };

let wechat: StandIn;
test.beforeAll(async () => {
  wechat = await startStandIn({ apps: { [APPID]: SECRET } });
});
test.beforeEach(async ({ page }) => {
  await (await apiOf())('Auth/SetWechat', { env, appid: APPID, secret: SECRET, baseUrl: wechat.url });
  await prefer(page, { language: 'zh' });
});
test.afterAll(async () => {
  const call = await apiOf();
  await call('WechatSignIn/SetWechatSignIn', {});
  await call('Auth/SetWechat', { env, appid: APPID, secret: '' });
  wechat.close();
});

const codes = () => wechat.requests.filter(({ path }) => path === '/wxa/getwxacodeunlimit');

/** Answers the code on the page as the phone of `openid` does. */
async function scan(page: Page, openid: string, typed = (digits: string) => digits): Promise<void> {
  await expect(page.getByRole('img', { name: '小程序码' })).toHaveJSProperty('naturalWidth', 1);
  const number = typed(await page.getByRole('strong').innerText());
  const { scene } = JSON.parse(String(codes().at(-1)?.body)) as { scene: string };
  const answer = await page.request.post('/auth/v1/console/confirm', { data: { scene, code: openid, number } });
  expect(answer.ok(), await answer.text()).toBe(true);
}

test('an owner turns it on, links and unlinks an account, sees a problem and turns it off', async ({ page, allowed }) => {
  allowed.push(/401/);
  const call = await apiOf();
  const owner = await addOperator(call, 'owner');
  await signIn(page, owner);
  await page.goto(`${env}/access/wechat`);
  await page.getByRole('button', { name: '开启' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('小程序', { exact: true }).selectOption(APPID);
  await dialog.getByLabel('页面').fill('/pages/me/me');
  await dialog.getByLabel('版本').selectOption('trial');
  await dialog.getByRole('button', { name: '保存' }).click();
  await expect(dialog).toHaveCount(0);
  expect((await call('WechatSignIn/GetWechatSignIn', {})).app).toEqual({ ...APP, page: 'pages/me/me', version: 'trial' });
  const file = await page.getByRole('link', { name: '下载 console-sign-in.js' }).getAttribute('href');
  expect(await (await page.request.get(file ?? '')).text()).toContain('/auth/v1/console/');

  await page.getByRole('tab', { name: '我的账号' }).click();
  await page.getByRole('button', { name: '绑定微信' }).click();
  await dialog.getByLabel('登录密码').fill('wrong-horse-1');
  await page.keyboard.press('Enter');
  await expect(dialog.getByRole('alert')).toContainText('当前密码不正确');
  await dialog.getByLabel('登录密码').fill(owner.password);
  await page.keyboard.press('Enter');
  await scan(page, `o-${owner.username}`);
  await expect(page.getByText('修改密码后需重新绑定')).toBeVisible();

  await call('Auth/SetWechat', { env, appid: APPID, secret: SECRET, baseUrl: `${wechat.url}/other` });
  await page.goto(`${env}/access/wechat`);
  await expect(page.getByRole('alert')).toContainText('目前无法扫码登录');
  await expectAccessible(page);
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page);
  await page.getByRole('row', { name: owner.username }).getByRole('button', { name: '解绑' }).click();
  await expect(page.getByRole('row', { name: owner.username })).toHaveCount(0);
  await page.getByRole('button', { name: '关闭微信登录' }).click();
  await expect(page.getByText('微信登录尚未开启')).toBeVisible();
  await call('Operators/RemoveOperator', { name: owner.username });
});

test('an editor links an account and signs in with it, after two refusals and an expired code', async ({ page, allowed }) => {
  allowed.push(/404/);
  const call = await apiOf();
  await call('WechatSignIn/SetWechatSignIn', { app: APP });
  const editor = await addOperator(call, 'editor');
  const openid = `o-${editor.username}`;
  const choose = async (name: string) => {
    await page.getByRole('button', { name: editor.username }).click();
    await page.getByRole('menuitem', { name }).click();
  };
  await signIn(page, editor);
  await page.goto('');
  await choose('我的账号');
  await page.getByRole('button', { name: '绑定微信' }).click();
  await page.getByLabel('登录密码').fill(editor.password);
  await page.keyboard.press('Enter');
  await scan(page, openid);
  await expect(page.getByRole('button', { name: '解绑' })).toBeVisible();
  await page.getByRole('dialog').getByRole('button', { name: '关闭' }).click();
  await choose('退出登录');

  const drawn = codes().length;
  await expect(page.getByRole('button', { name: '微信扫码登录' })).toBeVisible();
  expect(codes()).toHaveLength(drawn);
  await page.getByRole('button', { name: '微信扫码登录' }).click();
  const again = async (refusal: string) => {
    await expect(page.getByRole('alert')).toContainText(refusal);
    await page.getByRole('button', { name: '重新获取二维码' }).click();
  };
  await scan(page, 'o-stranger');
  await expectAccessible(page);
  await again('尚未绑定');
  await scan(page, openid, (digits) => (digits === '1234' ? '4321' : '1234'));
  await expect(page.getByRole('alert')).toBeVisible();
  // The cluster answers an unknown secret as it does an expired one.
  await page.route('**/TakeWechatScan', (route) => route.continue({ postData: { secret: 'unknown' } }), { times: 1 });
  await again('数字不正确');
  await again('已过期');
  await scan(page, openid);
  await expect(page.getByText('还没有你可以使用的表单')).toBeVisible();
});
