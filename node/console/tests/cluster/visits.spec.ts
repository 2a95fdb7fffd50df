import { apiOf, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';

test('a sign-in appears as the last visit and among the active users', async ({ page }) => {
  const call = await apiOf();
  const user = { username: newName('u'), password: 'right-horse-1' };
  const uid = (await call('Auth/CreateUser', { env, ...user })).user?.uid ?? '';
  await fetch(`${cluster?.http[0]}/auth/v1/signin?client_id=${env}`, { method: 'POST', body: JSON.stringify(user) });
  await expect.poll(async () => (await call('Visits/GetLastVisits', { env, uids: [uid] })).visits).toHaveLength(1);

  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto(`${env}/users?q=${user.username}`);
  await expect(page.getByRole('columnheader', { name: '最近访问' })).toBeVisible();
  await expect(page.getByRole('row', { name: user.username }).locator('time')).toHaveCount(2);
  await page.getByRole('link', { name: user.username }).click();
  await expect(page.locator('dl > div').filter({ hasText: '最近访问' }).locator('time')).toBeVisible();

  await page.getByRole('tab', { name: '活跃统计' }).click();
  await expect(page.getByRole('img', { name: '最近 30 天每日用户数' })).toBeVisible();
  await expect(page.getByRole('region', { name: '活跃统计' }).getByRole('row')).toHaveCount(31);
  const last = (await call('Visits/ListActiveUsers', { env })).days.findLast(({ active }) => active > 0);
  await expect(page.getByRole('row', { name: `${last?.day} ${last?.active} ${last?.created}` })).toBeVisible();
  await expectAccessible(page);
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page);
});
