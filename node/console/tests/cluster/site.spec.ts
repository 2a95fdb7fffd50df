import { randomBytes } from 'node:crypto';
import type { Page } from '@playwright/test';
import { addOperator, apiOf } from '../api.ts';
import { runCommands } from '../cli.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';

/** Deploys one version for each text, with the command that the page shows. */
async function deploy(page: Page, texts: string[]): Promise<void> {
  const command = await page.locator('pre', { hasText: 'yunbase site deploy' }).innerText();
  for (const text of texts) await runCommands(test.info().outputPath('site'), { 'dist/index.html': `<p>${text}</p>` }, command);
  await page.reload();
}

test.beforeEach(async () => {
  await (await apiOf())('Sites/Delete', { env });
});

test('a folder is uploaded without its hidden files', async ({ page, context }) => {
  const large = randomBytes(700_000).toString('hex');
  const files = { 'index.html': '<p>uploaded</p>', 'assets/large.txt': large, 'empty.txt': '', '.env': 'SECRET=1' };
  const folder = test.info().outputPath('dist');
  await runCommands(folder, files, 'true');
  await signIn(page);
  await page.goto(`${env}/site`);
  await page.locator('input[type=file]').setInputFiles(folder);
  const dialog = page.getByRole('dialog');
  await expect(dialog).toContainText(/has 3 files .* Left out: 1 hidden file\./);
  await dialog.getByLabel('Fallback page').fill('index.html');
  await dialog.getByRole('button', { name: 'Publish' }).click();
  await expect(page.getByText(/^Version \d+ is live/)).toBeVisible();

  const site = await context.newPage();
  await site.goto(new URL('orders/7', (await (await apiOf())('Sites/Describe', { env })).site?.url).href);
  await expect(site.getByText('uploaded')).toBeVisible();
  expect((await site.evaluate(async () => (await fetch('/assets/large.txt')).text())) === large).toBe(true);
});

test('a site is deployed, opened, rolled back and deleted', async ({ page, context }) => {
  await signIn(page);
  await page.goto(`${env}/site`);
  await expect(page.getByRole('heading', { name: 'No site yet' })).toBeVisible();
  await expectAccessible(page);
  await deploy(page, ['first', 'second']);
  const versions = page.getByRole('region', { name: 'Versions' }).locator('tbody tr');
  await expect(versions).toHaveText([/Live/, /Roll back/]);
  await expectAccessible(page);

  const opened = context.waitForEvent('page');
  await page.getByRole('definition').getByRole('link').click();
  const site = await opened;
  await expect(site.getByText('second')).toBeVisible();
  expect(new URL(site.url()).origin).not.toBe(new URL(page.url()).origin);
  const served = async () => (await site.reload())?.text();

  await page.getByRole('button', { name: 'Roll back' }).click();
  const plan = page.getByRole('dialog', { name: 'Make version 1 live?' });
  await expect(plan.getByRole('row', { name: /index\.html/ })).toBeVisible();
  await expectAccessible(page);
  await plan.getByRole('button', { name: 'Make live' }).click();
  await expect(versions).toHaveText([/Make live/, /Live/]);
  expect(await served()).toBe('<p>first</p>');
  await page.getByRole('button', { name: 'Undo' }).click();
  await expect(versions).toHaveText([/Live/, /Roll back/]);
  expect(await served()).toBe('<p>second</p>');

  await page.getByRole('button', { name: 'Delete site' }).click();
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('The site and its 2 versions');
  await question.getByRole('textbox').fill(env);
  await question.getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByRole('heading', { name: 'No site yet' })).toBeVisible();
  expect((await (await apiOf())('Sites/Describe', { env })).site?.live).toBe(0);
});

test('观察者可以查看网站版本，但不能回滚', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh' });
  await signIn(page, await addOperator(await apiOf(), 'viewer'));
  await page.goto(`${env}/site`);
  await deploy(page, ['一', '二']);
  await expect(page.getByRole('button', { name: '回滚' })).toHaveAttribute('aria-disabled', 'true');
  await expectFits(page);
  await expectAccessible(page);
});
