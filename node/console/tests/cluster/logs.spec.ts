import { readFile } from 'node:fs/promises';
import type { Page } from '@playwright/test';
import { addOperator, apiOf, type Call, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';
const HOSTILE = '<img src=x onerror=alert(1)> \u202eevil\u200b';

/** A function that prints what it is told, and fails when it is told so. */
async function addFunction(call: Call): Promise<string> {
  const name = newName('told');
  const text = `exports.main = async ({ say, fail }) => {
  console.log(say)
  if (fail) throw new Error(fail)
}
`;
  await call('Functions/DeploySource', { env, name, files: [{ path: 'index.js', text }], base: 0 });
  return name;
}

const invoke = (call: Call, name: string, event: object, requestId = newName('call')) =>
  call('Functions/Invoke', { env, name, event, requestId });

/** Has rules refuse an end user to read a collection, and answers with the collection. */
async function beRefused(call: Call): Promise<string> {
  const collection = newName('closed');
  await call('Data/Execute', { env, createCollection: { collection } });
  await call('Data/Execute', { env, setAccess: { collection, access: { mode: 'ADMINONLY' } } });
  const user = { username: newName('u'), password: 'right-horse-1' };
  await call('Auth/CreateUser', { env, ...user });
  const entered = await fetch(`${cluster?.http[0]}/auth/v1/signin?client_id=${env}`, {
    method: 'POST',
    body: JSON.stringify(user),
  });
  const { access_token: token } = (await entered.json()) as { access_token: string };
  // Any node may be asked, and each remembers what it has refused itself.
  const path = `/v1/database/instances/(default)/databases/(default)/collections/${collection}/documents?query={}`;
  const asked = await fetch(`${cluster?.http.at(-1)}${path}`, { headers: { authorization: `Bearer ${token}` } });
  expect(asked.status).toBeGreaterThanOrEqual(400);
  return collection;
}

const rows = (page: Page, text: string) => page.getByRole('log').getByRole('button').filter({ hasText: text });

test('calls are found, opened and followed through their request', async ({ page }) => {
  const call = await apiOf();
  const name = await addFunction(call);
  const requestId = newName('failed');
  await expect(invoke(call, name, { say: HOSTILE, fail: `broken by ${HOSTILE}` }, requestId)).rejects.toThrow('broken by');
  await invoke(call, name, { say: 'all is well' });
  await signIn(page);
  await page.goto(`${env}/logs`);
  await page.getByRole('searchbox').fill(name);
  await expect(rows(page, 'all is well')).toHaveCount(1);
  await page.getByRole('region', { name: 'Filters' }).getByRole('checkbox', { name: 'Error' }).check();
  await expect(rows(page, 'all is well')).toHaveCount(0);
  const failed = rows(page, 'broken by');
  await failed.click();
  await expect(page.getByRole('log').getByText('<img src=x onerror=alert(1)>').first()).toBeVisible();
  await expect(page.getByRole('log').locator('[data-point="U+202E"]').first()).toBeVisible();
  await expect(page.locator('img[src]')).toHaveCount(0);
  await expectAccessible(page);

  await page.getByRole('link', { name: 'View all logs for this request' }).click();
  await expect(page).toHaveURL(new RegExp(`request=${requestId}`));
  await expect(rows(page, 'broken by')).toHaveCount(1);
  await expect(page.getByRole('log').getByRole('button', { expanded: false })).toHaveCount(1);

  const download = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Export results' }).click();
  await page.getByRole('menuitem', { name: /^JSON/ }).click();
  const lines = (await readFile(await (await download).path(), 'utf8')).trim().split('\n');
  expect(lines.map((line) => JSON.parse(line) as object)).toMatchObject([{ log: 'function', function: name, requestId }]);
});

test('what comes is shown at once, unless the page was asked to stand still', async ({ page }) => {
  const call = await apiOf();
  const name = await addFunction(call);
  await signIn(page);
  await page.goto(`${env}/logs?name=${name}`);
  await expect(page.getByRole('img', { name: 'Live' })).toBeVisible();
  await invoke(call, name, { say: 'first' });
  await expect(rows(page, 'first')).toHaveCount(1);
  await page.getByRole('button', { name: 'Pause' }).click();
  await invoke(call, name, { say: 'second' });
  await page.getByRole('button', { name: /^\d+ new$/ }).click();
  await expect(rows(page, 'second')).toHaveCount(1);
});

test('refusals, changes and events stand beside each other', async ({ page }) => {
  const call = await apiOf();
  const collection = await beRefused(call);
  await signIn(page);
  await page.goto(`${env}/logs?text=${collection}`);
  await expect(rows(page, `Not allowed to read ${collection}`)).toHaveCount(1);
  const filters = page.getByRole('region', { name: 'Filters' });
  await filters.getByRole('checkbox', { name: 'Audit log' }).check();
  await expect(rows(page, collection).first()).toContainText('Change');
  await expect(rows(page, 'Not allowed')).toHaveCount(0);
  await page.getByRole('button', { name: 'Clear filters' }).click();
  await page.getByRole('radio', { name: '1 week' }).check();
  await filters.getByRole('checkbox', { name: 'Cluster events' }).check();
  // They are the oldest, and only what is in sight of a long list is there.
  await page.getByRole('searchbox').fill('joined the cluster');
  await expect(rows(page, 'joined the cluster').first()).toBeVisible();
});

test('a viewer sees changes and events, and why not the rest', async ({ page }) => {
  const viewer = await addOperator(await apiOf(), 'viewer');
  await signIn(page, viewer);
  await page.goto(`${env}/logs?range=week`);
  await expect(page.getByRole('note')).toContainText('Not shown: Functions, Rule denials.');
  await expect(rows(page, 'Cluster').first()).toBeVisible();
  await expectAccessible(page);
});

test('日志页面使用中文', async ({ page }) => {
  const call = await apiOf();
  const name = await addFunction(call);
  await invoke(call, name, { say: '你好，世界' });
  await prefer(page, { language: 'zh', theme: 'dark' });
  await page.setViewportSize({ width: 360, height: 740 });
  await signIn(page);
  await page.goto(`${env}/logs?name=${name}`);
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('日志');
  await rows(page, '你好，世界').click();
  await expect(page.getByRole('link', { name: '查看该请求的全部日志' })).toBeVisible();
  await expectFits(page);
  await page.getByRole('button', { name: '筛选', exact: true }).click();
  await expect(page.getByRole('checkbox', { name: '云函数', exact: true })).toBeVisible();
  await expectAccessible(page);
});
