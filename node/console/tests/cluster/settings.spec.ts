import { addOperator, apiOf, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';

test('a new environment is made and connected', async ({ page }) => {
  const call = await apiOf();
  const name = newName('shop');
  await signIn(page);
  await page.goto(`${env}/settings`);
  await page.getByRole('button', { name: 'New environment' }).click();
  const form = page.getByRole('dialog', { name: 'New environment' });
  await form.getByRole('textbox').fill(`<b>${name}</b>`);
  await expect(form).toContainText('Use only letters, digits, - and _');
  await expectAccessible(page);
  await form.getByRole('textbox').fill(name);
  await form.getByRole('button', { name: 'Create' }).click();
  const panel = page.getByRole('complementary', { name: `Connect an app to ${name}` });
  await expect(panel).toContainText(`wx.cloud.init({ env: '${name}' })`);
  expect((await call('Policies/GetPolicy', { env: name })).preset).toBe('production');
  await panel.getByRole('tab', { name: 'Web' }).click();
  await expect(panel).toContainText('signs in anonymously, which is turned off');
  await panel.getByRole('tab', { name: 'Node.js' }).click();
  await expect(panel).toContainText(`yunbase key create --env ${name}`);
  await expectAccessible(page);
  expect((await call('Cluster/ListEnvironments', {})).environments.map((one) => one.name)).toContain(name);

  await page.keyboard.press('Escape');
  await page.getByRole('table').getByRole('link', { name }).click();
  await expect(page).toHaveURL(new RegExp(`/console/${name}/home$`));
});

test('what runs here can be looked up', async ({ page }) => {
  const { clusterId, nodes } = await (await apiOf())('Cluster/Status', {});
  await signIn(page);
  await page.goto(`${env}/settings`);
  await expect(page.getByText(clusterId)).toBeVisible();
  await expect(page.getByText(nodes[0]?.version ?? 'a version', { exact: true })).toBeVisible();
  const described = await page.getByRole('link', { name: '/openapi.json' }).getAttribute('href');
  const metrics = await page.getByRole('link', { name: '/metrics' }).getAttribute('href');
  expect(await (await page.request.get(described ?? '')).json()).toMatchObject({ openapi: '3.1.0' });
  expect(await (await page.request.get(metrics ?? '')).text()).toContain('# TYPE');
});

test('观察者可以更改偏好，但不能新建环境', async ({ page }) => {
  const viewer = await addOperator(await apiOf(), 'viewer');
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh' });
  await signIn(page, viewer);
  await page.goto(`${env}/settings`);
  await expect(page.getByRole('button', { name: '新建环境' })).toHaveAttribute('aria-disabled', 'true');
  await page.getByRole('radio', { name: 'UTC', exact: true }).check();
  await page.getByRole('radio', { name: '深色' }).check();
  await expect(page.locator('html')).toHaveAttribute('data-theme', 'dark');
  await expectFits(page);
  await expectAccessible(page);
});
