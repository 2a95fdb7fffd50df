import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { asOperator, fake } from '../fake.ts';

test('the keyboard reaches everything', async ({ page }) => {
  await fake(page, {
    'Data/Execute': (request) => ({
      id: 0,
      leader: '',
      ...(request.find
        ? { found: { documents: [], next: '' } }
        : { described: { documents: [{ name: 'todos' }, { name: '<i>odd</i>' }] } }),
    }),
    'Functions/List': () => ({ functions: [] }),
    'Auth/ListUsers': () => ({ users: [], more: false }),
  });
  await asOperator(page);
  await page.goto('demo/home');
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Home');
  await page.keyboard.press('g');
  await page.keyboard.press('m');
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Metrics');
  await expect(page.getByRole('heading', { level: 1 })).toBeFocused();

  await page.keyboard.press('Control+k');
  await page.getByRole('combobox', { name: /^Pages, collections/ }).fill('odd');
  await expect(page.getByRole('option', { name: '<i>odd</i>' })).toBeVisible();
  await expectAccessible(page);
  await page.keyboard.press('Enter');
  await expect(page).toHaveURL(/\/console\/demo\/data\/%3Ci%3Eodd%3C%2Fi%3E$/);

  await page.keyboard.press('?');
  await expect(page.getByRole('dialog', { name: 'Keyboard shortcuts' })).toContainText('Metrics');
  await page.keyboard.press('Escape');
  await expect(page.getByRole('dialog')).toHaveCount(0);
});

test('another environment keeps the page', async ({ page }) => {
  await fake(page);
  await asOperator(page);
  await page.goto('demo/metrics');
  await page.getByRole('button', { name: 'Environment demo' }).click();
  await page.getByRole('menuitem', { name: 'staging' }).click();
  await expect(page).toHaveURL(/\/console\/staging\/metrics$/);
});

test('language and theme change without a reload', async ({ page }) => {
  await fake(page);
  await asOperator(page);
  await page.goto('demo/home');
  await page.evaluate(() => Object.assign(window, { isSamePage: true }));
  await page.getByRole('button', { name: 'ann' }).click();
  await page.getByRole('menuitem', { name: '中文' }).click();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('概览');
  await page.getByRole('button', { name: 'ann' }).click();
  await page.getByRole('menuitem', { name: '深色' }).click();
  await expect(page.locator('html')).toHaveAttribute('data-theme', 'dark');
  expect(await page.evaluate(() => 'isSamePage' in window)).toBe(true);
});

for (const theme of ['light', 'dark'] as const) {
  test(`a small ${theme} screen has the menu in a drawer`, async ({ page }) => {
    await page.setViewportSize({ width: 360, height: 740 });
    await prefer(page, { theme });
    await fake(page);
    await asOperator(page);
    await page.goto('demo/home');
    await expectFits(page);
    await page.getByRole('button', { name: 'Open menu' }).click();
    await expectAccessible(page);
    const link = page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Cluster' });
    await link.click();
    await expect(page.getByRole('heading', { level: 1 })).toHaveText('Cluster');
    await expect(link).toBeHidden();
  });
}

test('a viewer is told why a page is closed', async ({ page }) => {
  await fake(page);
  await asOperator(page, 'viewer');
  await page.goto('demo/users');
  await expect(page.getByText('You do not have permission to view end users. Required role: owner or developer.')).toBeVisible();
});

test('a refusal names the environment if the operator has the role in another one', async ({ page }) => {
  await fake(page);
  await asOperator(page, 'developer', 'other');
  await page.goto('demo/users');
  await expect(page.getByText('view end users in demo. Required role in that environment: owner or developer.')).toBeVisible();
});

test('the page goes on with another node', async ({ page, allowed }) => {
  allowed.push(/ERR_FAILED/, /localhost/);
  await fake(page);
  await asOperator(page);
  await page.route('**/console/demo/home', async (route) => {
    const answer = await route.fetch();
    await route.fulfill({ response: answer, body: (await answer.text()).replace('%NODES%', 'localhost:5199') });
  });
  await page.goto('demo/home');
  await expect(page.getByRole('link', { name: 'All 3 nodes are up', exact: true })).toBeVisible();
  await page.route('http://127.0.0.1:5199/yunbase.v1.*/*', (route) => route.abort());
  await expect(page.getByText('Switched to http://localhost:5199')).toBeVisible({ timeout: 15_000 });
  await expect(page.getByRole('link', { name: 'All 3 nodes are up', exact: true })).toBeVisible();
});
