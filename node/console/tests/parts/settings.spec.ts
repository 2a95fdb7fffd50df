import { expect, expectAccessible, expectFits, test } from '../console.ts';
import { asOperator, fake, holdBack } from '../fake.ts';

test('an environment is made, and says how apps reach it', async ({ page }) => {
  const environments = [{ name: 'demo', group: 1 }];
  await fake(page, {
    'Cluster/ListEnvironments': () => ({ environments }),
    'Cluster/CreateEnvironment': ({ name = '' }) => {
      environments.push({ name, group: 2 });
      return { created: true, group: 2 };
    },
  });
  await asOperator(page);
  await page.goto('demo/settings');
  await expect(page.getByRole('link', { name: 'demo' })).toBeVisible();
  await page.keyboard.press('n');
  const form = page.getByRole('dialog', { name: 'New environment' });
  await form.getByRole('textbox').fill('demo');
  await expect(form).toContainText('An environment with this name already exists');
  await form.getByRole('textbox').fill('shop');
  await expectAccessible(page);
  await page.keyboard.press('Enter');
  const panel = page.getByRole('complementary', { name: 'Connect an app to shop' });
  await expect(panel).toContainText("wx.cloud.init({ env: 'shop' })");
  await expect(page).toHaveURL(/\/settings\/connect\/shop$/);
  await expectAccessible(page);
});

test('what people choose is in force at once and stays', async ({ page }) => {
  await fake(page);
  await asOperator(page);
  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto('demo/settings');
  await page.getByRole('radio', { name: 'Compact' }).check();
  await page.getByRole('radio', { name: 'Dark' }).check();
  await page.getByRole('radio', { name: '中文' }).check();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('设置');
  await expectFits(page);
  await page.reload();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('设置');
  await expect(page.locator('html[data-theme=dark][data-density=compact]')).toHaveCount(1);
  await expectAccessible(page);
});

test('a choice is ticked by the end of the press', async ({ page }) => {
  await fake(page);
  await asOperator(page);
  await page.goto('demo/settings');
  const isTicked = await page.getByRole('radio', { name: 'UTC', exact: true }).evaluate((radio: HTMLInputElement) => {
    radio.click();
    return radio.checked;
  });
  expect(isTicked).toBe(true);
});

test('a press is not lost when the environments come in the middle of it', async ({ page }) => {
  await fake(page);
  const letGo = await holdBack(page, 'Cluster/ListEnvironments');
  await asOperator(page);
  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto('demo/settings');
  const utc = page.getByRole('radio', { name: 'UTC', exact: true });
  await utc.hover();
  await page.mouse.down();
  letGo();
  await expect(page.getByRole('link', { name: 'staging' })).toBeVisible();
  await page.mouse.up();
  await expect(utc).toBeChecked();
});
