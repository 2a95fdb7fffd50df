import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { asOperator, Failure, fake } from '../fake.ts';
import { answers, lin } from '../views/users.ts';

test('a user is found by any id, and the search stays while the panel is open', async ({ page }) => {
  await fake(page, answers);
  await asOperator(page);
  await page.goto('demo/users');
  await expect(page.getByText('66 users')).toBeVisible();
  await expect(page.getByText('Warehouse <b>2</b>')).toBeVisible();
  await page.keyboard.press('/');
  await page.keyboard.type(lin.unionid.slice(3, 12));
  await expect(page.getByText('1 user', { exact: true })).toBeVisible();
  await page.getByRole('link', { name: 'lin.xiaoyu' }).click();
  await expect(page).toHaveURL(new RegExp(`/users/${lin.uid}\\?q=`));
  const panel = page.getByRole('complementary', { name: 'lin.xiaoyu' });
  await expect(panel.getByText('Disabled a user')).toBeVisible();
  await expectAccessible(page);
  await page.keyboard.press('Escape');
  await expect(panel).toHaveCount(0);
  await expect(page.getByRole('searchbox')).toHaveValue(lin.unionid.slice(3, 12));
});

test('a wrong value stays in the form, with what the cluster says of it', async ({ page, allowed }) => {
  allowed.push(/409/);
  await fake(page, {
    ...answers,
    'Auth/CreateUser': () => new Failure(409, { code: 'already_exists', message: 'somebody has this name', requestId: 'r1' }),
  });
  await asOperator(page);
  await page.goto('demo/users');
  await expect(page.getByText('66 users')).toBeVisible();
  await page.keyboard.press('n');
  const form = page.getByRole('dialog', { name: 'New user' });
  await form.getByLabel('Username').fill('lin.xiaoyu');
  await form.getByRole('button', { name: 'Generate' }).click();
  await form.getByRole('button', { name: 'Create' }).click();
  await expect(form.getByRole('alert')).toContainText('somebody has this name');
  await expect(form.getByLabel('Username')).toHaveValue('lin.xiaoyu');
  await expectAccessible(page);
});

test('users and ways to sign in fit on a phone', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { theme: 'dark' });
  await fake(page, answers);
  await asOperator(page);
  for (const place of ['', `/${lin.uid}`, '/sign-in']) {
    await page.goto(`demo/users${place}`);
    await expect(page.getByRole('tab', { name: 'Sign-in methods' })).toBeVisible();
    await expectFits(page);
    await expectAccessible(page);
  }
});
