import type { Page } from '@playwright/test';
import { addOperator, apiOf, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';

/** Something that the charts have to tell of. Nodes keep figures every five seconds, and tell of them two seconds later. */
async function makeTraffic(): Promise<void> {
  const call = await apiOf();
  const collection = newName('traffic');
  await call('Data/Execute', { env, createCollection: { collection } });
  for (let at = 0; at < 20; at += 1) {
    await call('Data/Execute', { env, insert: { collection, documents: [{ at }] } });
    await call('Data/Execute', { env, find: { collection, filter: { at } } });
  }
}

/** The span in the address, in minutes. */
function minutes(page: Page): number {
  const { searchParams } = new URL(page.url());
  return (Number(searchParams.get('to')) - Number(searchParams.get('from'))) / 60_000;
}

const chart = (page: Page, name: string) =>
  page.getByRole('figure').filter({ has: page.getByRole('img', { name, exact: true }) });

test('one span of time is for all charts', async ({ page }) => {
  await makeTraffic();
  await signIn(page);
  await page.goto(`${env}/metrics`);
  const documents = chart(page, 'Document operations');
  await expect(documents).toContainText('Reads');
  for (const name of ['Memory', 'Free disk space', 'Replication lag (log entries)', 'Live queries']) {
    await expect(chart(page, name)).toBeVisible();
  }
  await expectAccessible(page);

  await page.getByRole('radio', { name: 'Last 24 hours' }).check();
  await expect(page).toHaveURL(/range=day/);
  await page.getByRole('radio', { name: 'Last hour' }).check();
  await page.getByRole('button', { name: 'Earlier' }).click();
  await expect(page).toHaveURL(/from=\d+&to=\d+/);
  expect(minutes(page)).toBeCloseTo(60, 0);
  await page.getByRole('button', { name: 'Zoom out' }).click();
  await expect.poll(() => minutes(page)).toBeCloseTo(120, 0);
  await page.getByRole('button', { name: 'Later', exact: true }).click();
  await page.goBack();
  await page.getByRole('radio', { name: 'Last hour' }).check();
  await expect(page).not.toHaveURL(/from=/);
});

test('nodes are compared with each other and with the time before', async ({ page }) => {
  await signIn(page);
  await page.goto(`${env}/metrics`);
  await page.getByRole('checkbox', { name: 'By node' }).check();
  for (const node of cluster?.nodes ?? []) await expect(chart(page, 'Memory')).toContainText(`Node ${node.id}`);
  await page.getByRole('checkbox', { name: 'Compare with previous period' }).check();
  await expect(chart(page, 'Memory')).toContainText('Node 1, previous');
  await page.getByRole('combobox', { name: 'Scope' }).selectOption('All environments');
  await expect(page).toHaveURL(/nodes=1&before=1&of=cluster/);
  await expect(page.getByRole('list', { name: 'Events in this period' })).toContainText(/Node \d|Deployed to/);
  await expect(page.getByText('job_name: yunbase')).toContainText(new URL(cluster?.http[0] ?? '').host);
});

test('the figures of a chart are a table, too', async ({ page, context }) => {
  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  await signIn(page);
  await page.goto(`${env}/metrics`);
  await page.getByRole('button', { name: 'Memory: show as table' }).click();
  const panel = page.getByRole('complementary', { name: 'Memory' });
  await expect(panel.getByRole('region', { name: 'Memory' }).getByRole('row').nth(1)).toContainText(/[MG]iB/);
  await expect(panel.getByText('sum(yunbase_resident_memory_bytes)')).toBeVisible();
  await expectAccessible(page);
  await panel.getByRole('button', { name: 'Copy as TSV' }).click();
  await expect(panel.getByText('Copied')).toBeAttached();
  expect(await page.evaluate(() => navigator.clipboard.readText())).toMatch(/^Time\tAll nodes\n\d{4}-/);
  await page.keyboard.press('Escape');
  await expect(panel).toHaveCount(0);
});

test('it is the same in Chinese, on a phone', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh', theme: 'dark' });
  await signIn(page);
  await page.goto(`${env}/metrics`);
  await expect(chart(page, '内存')).toBeVisible();
  await page.getByRole('radio', { name: '最近 7 天' }).check();
  await expect(page.getByRole('checkbox', { name: '没有更早的数据可对比' })).toBeDisabled();
  await expectFits(page);
  await expectAccessible(page);
});

test('a viewer of one environment sees its figures, and not those of the cluster', async ({ page }) => {
  await makeTraffic();
  await signIn(page, await addOperator(await apiOf(), 'viewer', env));
  await page.goto(`${env}/metrics?of=cluster`);
  await expect(chart(page, 'Document operations')).toBeVisible();
  await expect(page.getByText(`your role is limited to ${env}.`)).toBeVisible();
  await expect(page.getByRole('combobox', { name: 'Scope' })).toHaveCount(0);
  await expectAccessible(page);
});
