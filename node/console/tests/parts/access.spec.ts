import { expect, expectAccessible, expectFits, test } from '../console.ts';
import { asOperator, Failure, fake, signedIn } from '../fake.ts';
import { answers } from '../views/access.ts';

test('the audit log asks for what the address says', async ({ page }) => {
  const asked: unknown[] = [];
  await fake(page, {
    ...answers,
    'Audit/ReadAudit': (request) => {
      asked.push(request);
      return { entries: [] };
    },
  });
  await asOperator(page);
  await page.goto('demo/access/audit?of=cluster&by=ann&action=key&from=1000&to=2000');
  await expect(page.getByText('No entries')).toBeVisible();
  expect(asked).toContainEqual({ env: '', by: 'ann', action: 'key', sinceMs: 1000, untilMs: 2000, limit: 200 });
  await page.getByRole('radio', { name: 'demo' }).check();
  await expect(page).toHaveURL(/audit\?by=ann&from=1000&to=2000$/);
  await expectAccessible(page);
});

test('a new password keeps the browser signed in, and a wrong one is tried once', async ({ page, allowed }) => {
  allowed.push(/401/);
  const tried: string[] = [];
  await fake(page, {
    ...answers,
    'Operators/SetOperatorPassword': ({ presentPassword = '' }) => {
      tried.push(presentPassword);
      if (presentPassword === 'right') return {};
      return new Failure(401, { code: 'unauthenticated', message: 'the current password is wrong' });
    },
    'Operators/SignIn': ({ password = '' }) => ({ ...signedIn(), accessToken: `yop_${password}` }),
  });
  await asOperator(page);
  await page.goto('demo/access/you');
  await page.getByLabel('New password').fill('another-horse-2');
  await page.getByLabel('Current password').fill('wrong');
  await page.getByRole('button', { name: 'Change password' }).click();
  await expect(page.getByText('the current password is wrong')).toBeVisible();
  await page.getByLabel('Current password').fill('right');
  await page.getByRole('button', { name: 'Change password' }).click();
  await expect(page.getByText('Password changed')).toBeVisible();
  expect(tried).toEqual(['wrong', 'right']);
  expect(await page.evaluate(() => localStorage.getItem('yunbase.session'))).toContain('yop_another-horse-2');
});

test('every tab fits on a phone', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await fake(page, answers);
  await asOperator(page);
  for (const tab of ['operators', 'operators/chen.wei', 'keys', 'roles', 'audit', 'you']) {
    await page.goto(`demo/access/${tab}`);
    await expect(page.getByRole('tab', { selected: true })).toBeVisible();
    await expect(page.getByRole('status', { name: 'Loading' })).toHaveCount(0);
    await expectFits(page);
    await expectAccessible(page);
  }
});
