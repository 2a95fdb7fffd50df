import { readFile } from 'node:fs/promises';
import { addOperator, apiOf, type Call, type Credentials, newName } from '../api.ts';
import { expect, expectAccessible, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';
const HOSTILE = '<img src=x onerror=alert(1)> \u202eevil\u202c a\u200bb';

/** Signs an end user in, as an app does; answers with the status. */
async function enter({ username, password }: Credentials): Promise<number> {
  const answer = await fetch(`${cluster?.http[0]}/auth/v1/signin?client_id=${env}`, {
    method: 'POST',
    body: JSON.stringify({ username, password }),
  });
  return answer.status;
}

async function addUser(call: Call, name = ''): Promise<Credentials & { uid: string }> {
  const user = { username: newName('u'), password: 'right-horse-1' };
  const answer = await call('Auth/CreateUser', { env, ...user, name });
  return { ...user, uid: answer.user?.uid ?? '' };
}

test('a user is found, signed out, disabled and enabled again', async ({ page }) => {
  const call = await apiOf();
  const user = await addUser(call, HOSTILE);
  for (let device = 0; device < 3; device += 1) expect(await enter(user)).toBe(200);

  await signIn(page);
  await page.goto(`${env}/users`);
  await page.getByRole('searchbox').fill(user.username);
  const link = page.getByRole('link', { name: user.username });
  await expect(page.getByText('<img src=x onerror=alert(1)>').first()).toBeVisible();
  await expect(page.locator('[data-point="U+202E"]').first()).toBeVisible();
  await expectAccessible(page);
  await link.click();
  await expect(page).toHaveURL(new RegExp(`/users/${user.uid}\\?q=`));

  const panel = page.getByRole('complementary', { name: user.username });
  const endOne = panel.getByRole('button', { name: 'End session' });
  await expect(endOne).toHaveCount(3);
  await expectAccessible(page);
  await endOne.first().click();
  await expect(endOne).toHaveCount(2);
  await panel.getByRole('button', { name: 'End all' }).click();
  await expect(panel.getByText('No active sessions.')).toBeVisible();

  await panel.getByRole('button', { name: 'Disable' }).click();
  await expect(panel.getByRole('button', { name: 'Enable' })).toBeVisible();
  expect(await enter(user)).toBe(403);
  await page.getByRole('button', { name: 'Undo' }).click();
  await expect(panel.getByRole('button', { name: 'Disable' })).toBeVisible();
  expect(await enter(user)).toBe(200);
  await expect(panel.getByText('Enabled a user')).toBeVisible();
});

test('a former address finds its user and is restored', async ({ page }) => {
  const call = await apiOf();
  const { uid, username, password } = await addUser(call);
  const [own, other] = [`${username}@example.com`, `${username}@example.org`];
  for (const address of [own, other]) await call('UserAddresses/SetUserAddress', { env, user: uid, address });

  await signIn(page);
  await page.goto(`${env}/users`);
  await page.getByRole('searchbox').fill(own);
  const listed = page.getByRole('row').filter({ has: page.getByRole('link', { name: username }) });
  await expect(listed).toContainText(other);
  await page.getByRole('link', { name: username }).click();
  await page.getByRole('button', { name: 'Restore this address' }).click();
  await expectAccessible(page);
  await page.getByRole('dialog').getByRole('button', { name: 'Set address' }).click();
  await expect(listed).toContainText(own);
  await expect(page.getByRole('row').filter({ hasText: other })).toContainText('Replaced');
  expect([await enter({ username: own, password }), await enter({ username: other, password })]).toEqual([200, 400]);
});

test('a user is created, gets another password and is deleted', async ({ page }) => {
  const username = newName('u');
  await signIn(page);
  await page.goto(`${env}/users`);
  // An environment without users offers it twice.
  await page.getByRole('button', { name: 'New user' }).first().click();
  const form = page.getByRole('dialog', { name: 'New user' });
  await form.getByLabel('Username').fill(username);
  await form.getByRole('button', { name: 'Generate' }).click();
  const first = await form.getByLabel('Password', { exact: true }).inputValue();
  await expectAccessible(page);
  await form.getByRole('button', { name: 'Create' }).click();

  const panel = page.getByRole('complementary', { name: username });
  await expect(panel).toBeVisible();
  expect(await enter({ username, password: first })).toBe(200);
  await panel.getByRole('button', { name: 'Reset password' }).click();
  const reset = page.getByRole('dialog', { name: 'Reset password' });
  await reset.getByLabel('New password').fill('another-horse-2');
  await reset.getByRole('button', { name: 'Set password' }).click();
  await expect(reset).toHaveCount(0);
  expect(await enter({ username, password: first })).not.toBe(200);
  expect(await enter({ username, password: 'another-horse-2' })).toBe(200);

  await panel.getByRole('button', { name: 'Delete' }).click();
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('documents and files are kept.');
  await expectAccessible(page);
  await question.getByRole('textbox').fill(username);
  await question.getByRole('button', { name: 'Delete' }).click();
  await expect(panel).toHaveCount(0);
  await expect(page.getByRole('link', { name: username })).toHaveCount(0);
  expect(await enter({ username, password: 'another-horse-2' })).not.toBe(200);
});

test('a user is exported and erased, and kept documents lose their owner', async ({ page }) => {
  const call = await apiOf();
  const { uid, username, password } = await addUser(call);
  const [notes, orders, carts] = [newName('notes'), newName('orders'), newName('carts')];
  await call('Data/Execute', { env, createCollection: { collection: carts } });
  await call('Data/Execute', { env, insert: { collection: carts, documents: [{ buyer: uid }] } });
  for (const collection of [notes, orders]) {
    await call('Data/Execute', { env, createCollection: { collection } });
    await call('Data/Execute', { env, insert: { collection, documents: [{ _id: 'hers', _openid: uid }, { _id: 'other' }] } });
  }
  const exported = async (user: string) => (await call('PersonalData/ExportUser', { env, user })).documents;

  await signIn(page);
  await page.goto(`${env}/users`);
  await page.getByRole('searchbox').fill(username);
  await page.getByRole('link', { name: username }).click();
  const panel = page.getByRole('complementary', { name: username });
  const download = page.waitForEvent('download');
  await panel.getByRole('button', { name: 'Export' }).click();
  const archive = await readFile(await (await download).path(), 'utf8');
  expect(archive).toContain(`{"collection":"${notes}","document":{"_id":"hers","_openid":"${uid}"}}\n`);
  expect(archive).not.toMatch(/"other"|argon2/);

  await panel.getByRole('button', { name: 'Erase' }).click();
  const dialog = page.getByRole('dialog', { name: 'Erase this user?' });
  await dialog.getByRole('row').filter({ hasText: orders }).getByText('Keep').click();
  await dialog.getByRole('row').filter({ hasText: carts }).getByText('Remove').click();
  await dialog.getByRole('textbox').fill(username);
  await expectAccessible(page);
  await dialog.getByRole('button', { name: 'Erase' }).click();
  await expect(panel).toHaveCount(0);
  expect(await enter({ username, password })).not.toBe(200);
  await expect(exported(uid)).rejects.toThrow(/no user, document or file/);
  const counts = [notes, orders, carts].map((collection) => call('Data/Execute', { env, find: { collection } }));
  expect((await Promise.all(counts)).map(({ found }) => found?.documents.length)).toEqual([1, 2, 0]);
});

test('the ban of a deleted user is lifted', async ({ page }) => {
  const call = await apiOf();
  const { uid } = await addUser(call);
  const username = `${newName('eve')}@example.com`;
  await call('UserAddresses/SetUserAddress', { env, user: uid, address: username });
  await call('Auth/SetUserDisabled', { env, uid, disabled: true });
  await call('Auth/DeleteUser', { env, uid });
  const takeAddress = async () =>
    call('UserAddresses/SetUserAddress', { env, user: (await addUser(call)).uid, address: username });
  await expect(takeAddress()).rejects.toThrow();

  await signIn(page);
  await page.goto(`${env}/users`);
  await page.getByRole('button', { name: 'Lift a ban' }).click();
  const dialog = page.getByRole('dialog', { name: 'Lift a ban' });
  await dialog.getByRole('textbox').fill(username);
  await dialog.getByRole('button', { name: 'Lift a ban' }).click();
  await expect(dialog).toHaveCount(0);
  await takeAddress();
});

test('an app learns how its users sign in', async ({ page }) => {
  await signIn(page);
  await page.goto(`${env}/users`);
  await page.getByRole('tab', { name: 'Sign-in methods' }).click();
  await expect(page.getByText(`require('./wx-cloud.js').install({ url: '${cluster?.http[0]}' })`)).toBeVisible();
  await expectAccessible(page);

  await page.getByRole('button', { name: 'Create key' }).click();
  const download = page.waitForEvent('download');
  await page.getByRole('button', { name: 'Download tcb_custom_login.json' }).click();
  const file = JSON.parse(await readFile(await (await download).path(), 'utf8')) as Record<string, string>;
  expect(file.env_id).toBe(env);
  expect(file.private_key).toContain('BEGIN PRIVATE KEY');
  await page.getByRole('button', { name: 'I have saved the key' }).click();
  const id = file.private_key_id ?? '';
  await page.getByRole('row', { name: id }).getByRole('button', { name: 'Delete key' }).click();
  await page.getByRole('alertdialog').getByRole('textbox').fill(id);
  await page.getByRole('alertdialog').getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByRole('row', { name: id })).toHaveCount(0);

  await page.getByRole('button', { name: 'Rotate signing key' }).click();
  await expect(page.getByRole('dialog')).toContainText('Users do not need to sign in again.');
  await page.getByRole('button', { name: 'Rotate now' }).click();
  await expect(page.getByText('Signing key rotated')).toBeVisible();
});

test('中文界面可以查找和禁用用户', async ({ page }) => {
  const user = await addUser(await apiOf(), '韩梅梅');
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto(`${env}/users`);
  await page.getByRole('searchbox', { name: '按名称、OpenID 或任意 ID 搜索' }).fill('韩梅梅');
  await page.getByRole('link', { name: user.username }).click();
  const panel = page.getByRole('complementary', { name: user.username });
  await panel.getByRole('button', { name: '禁用' }).click();
  await expect(panel.getByText('已禁用')).toBeVisible();
  expect(await enter(user)).toBe(403);
  await expectAccessible(page);
});

test('a viewer sees no users, and is told why', async ({ page }) => {
  await signIn(page, await addOperator(await apiOf(), 'viewer'));
  await page.goto(`${env}/users`);
  await expect(page.getByText('You do not have permission to view end users. Required role: owner or developer.')).toBeVisible();
  await expectAccessible(page);
});
