import type { Browser, Page } from '@playwright/test';
import { addOperator, apiOf, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const home = { level: 1, name: 'Home' } as const;

/** Asks for a QR code, and answers with what it says: the address that a phone opens. */
async function showCode(page: Page, button: string): Promise<string> {
  const begun = page.waitForResponse('**/yunbase.v1.Operators/BeginScan');
  await page.getByRole('button', { name: button }).click();
  await expect(page.getByRole('img', { name: 'Sign-in QR code' })).toBeVisible();
  return `scan#${((await (await begun).json()) as { code: string }).code}`;
}

/** Another browser, in which somebody is signed in. */
async function phone(browser: Browser, baseURL = ''): Promise<Page> {
  const context = await browser.newContext({ baseURL, viewport: { width: 360, height: 740 }, hasTouch: true });
  const page = await context.newPage();
  await prefer(page, {});
  await signIn(page);
  return page;
}

test('a phone lets another browser in, once', async ({ page, browser, baseURL }) => {
  await page.goto('');
  const link = await showCode(page, 'Sign in with a phone');
  await expectAccessible(page);

  const scanner = await phone(browser, baseURL);
  await scanner.goto(link);
  await expect(scanner.getByText(/^Chrome · /)).toBeVisible();
  await expect(scanner.getByText(`as ${cluster?.operator.username}`)).toBeVisible();
  await expectFits(scanner);
  await expectAccessible(scanner);
  await scanner.getByRole('button', { name: 'Confirm' }).click();
  await expect(scanner.getByRole('heading', { name: 'Signed in' })).toBeVisible();
  await expect(page.getByRole('heading', home)).toBeVisible();

  // Nobody else gets in by the same code.
  await scanner.reload();
  await expect(scanner.getByRole('alert')).toContainText('display a new code in the browser');
  await scanner.context().close();
});

test('a phone refuses', async ({ page, browser, baseURL }) => {
  await page.goto('');
  const link = await showCode(page, 'Sign in with a phone');
  const scanner = await phone(browser, baseURL);
  await scanner.goto(link);
  await scanner.getByRole('button', { name: 'Deny' }).click();
  await expect(scanner.getByRole('heading', { name: 'Denied' })).toBeVisible();
  await expect(page.getByText('The sign-in request was denied on the phone.')).toBeVisible();
  expect(await showCode(page, 'New code')).not.toBe(link);
  await scanner.context().close();
});

test('a cluster that is set up gets no other first operator', async ({ page }) => {
  await page.goto('setup#made-up');
  await expect(page.getByText('This cluster is already set up.')).toBeVisible();
  await expectAccessible(page);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await expect(page.getByLabel('Password')).toBeVisible();
});

test('新环境带有示例数据和代码', async ({ page }) => {
  const name = newName('env');
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto('setup');
  await page.getByLabel('环境名称').fill(name);
  await expectAccessible(page);
  await page.getByRole('button', { name: '下一步' }).click();
  await expect(page.getByText(`wx.cloud.init({ env: '${name}' })`)).toBeVisible();
  await expectAccessible(page);
  const call = await apiOf();
  const { found } = await call('Data/Execute', { env: name, find: { collection: 'todos' } });
  expect(found?.documents).toHaveLength(4);
  expect((await call('Policies/GetPolicy', { env: name })).preset).toBe('production');
  await page.getByRole('button', { name: '进入控制台' }).click();
  await expect(page).toHaveURL(new RegExp(`/console/${name}/home$`));
});

test('a viewer makes no environment', async ({ page }) => {
  await signIn(page, await addOperator(await apiOf(), 'viewer'));
  await page.goto('setup');
  const next = page.getByRole('button', { name: 'Continue' });
  await expect(next).toHaveAttribute('aria-disabled', 'true');
  await next.focus();
  await expect(page.getByRole('tooltip')).toContainText('Required role: owner.');
});
