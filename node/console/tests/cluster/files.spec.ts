import type { Locator, Page } from '@playwright/test';
import { addOperator, apiOf, type Call, createOpenEnvironment, newName } from '../api.ts';
import { expect, expectAccessible, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';
const HOSTILE = '<img src=x onerror=alert(1)> \u202eevil\u202c a\u200bb.txt';
const PIXEL = Buffer.from(
  'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==',
  'base64',
);

const text = (content: string) => Buffer.from(content).toString('base64');
const picture = (name: string) => ({ name, mimeType: 'image/png', buffer: PIXEL });
const panelOf = (page: Page, name: string) => page.getByRole('complementary', { name });
const uploads = (page: Page) => page.getByRole('region', { name: 'Uploads' });

/** Stores files below a folder of their own, which it answers. */
async function store(call: Call, files: Record<string, string>): Promise<string> {
  const folder = newName('files');
  for (const [path, content] of Object.entries(files)) {
    await call('Storage/Put', { env, file: { path: `${folder}/${path}` }, content: text(content) });
  }
  return folder;
}

/** The paths that there are below a folder, without it. */
async function pathsIn(call: Call, folder: string): Promise<string[]> {
  const { files } = await call('Storage/List', { env, prefix: `${folder}/` });
  return files.map(({ path }) => path.slice(folder.length + 1));
}

async function upload(page: Page, files: { name: string; mimeType: string; buffer: Buffer }[]): Promise<void> {
  const chooser = page.waitForEvent('filechooser');
  await page.getByRole('button', { name: 'Upload', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Upload files' }).click();
  await (await chooser).setFiles(files);
}

/** Chooses the row of a file or folder. */
const choose = (page: Page, name: string) =>
  page.getByRole('row').filter({ hasText: name }).getByRole('checkbox').click({ force: true });

async function confirm(question: Locator, name: string): Promise<void> {
  await question.getByRole('textbox').fill(name);
  await question.getByRole('button', { name: 'Delete' }).click();
}

test('files are uploaded, looked at and shared', async ({ page }) => {
  const folder = newName('files');
  await signIn(page);
  await page.goto(`${env}/files`);
  await page.getByRole('button', { name: 'New folder' }).click();
  const form = page.getByRole('dialog', { name: 'New folder' });
  await form.getByLabel('Name').fill(folder);
  await form.getByRole('button', { name: 'Create' }).click();
  await expect(page.getByText('This folder is empty')).toBeVisible();
  await expectAccessible(page);

  const json = { name: 'a.json', mimeType: 'application/json', buffer: Buffer.from('{"colour": "<b>blue</b>"}') };
  const odd = { name: HOSTILE, mimeType: 'text/html', buffer: Buffer.from('<script>document.title = "run"</script>') };
  await upload(page, [picture('a.png'), json, odd]);
  await expect(uploads(page).getByText('Uploaded')).toBeVisible();
  await uploads(page).getByRole('button', { name: 'Close list' }).click();

  await page.getByRole('link', { name: 'a.png' }).click();
  const panel = panelOf(page, 'a.png');
  const image = panel.getByRole('img', { name: 'a.png' });
  await expect.poll(() => image.evaluate((element: HTMLImageElement) => element.naturalWidth)).toBe(1);
  await expect(panel.getByText(`cloud://${env}.${env}/${folder}/a.png`)).toBeVisible();
  await expect(panel.getByText(/^Every chunk has|^Some chunks have only/)).toBeVisible();
  await expectAccessible(page);

  await panel.getByRole('button', { name: 'Temporary link' }).click();
  const share = page.getByRole('dialog', { name: 'Temporary link' });
  await share.getByLabel('Valid for').selectOption({ label: '1 hour' });
  await expect(share.getByRole('img', { name: 'Link QR code' })).toBeVisible();
  const shared = await fetch((await share.locator('pre').textContent()) ?? '');
  expect(Buffer.from(await shared.arrayBuffer()).equals(PIXEL)).toBe(true);
  await expectAccessible(page);
  await share.getByRole('button', { name: 'Close' }).click();

  await page.getByRole('link', { name: 'a.json' }).click();
  await expect(panelOf(page, 'a.json').getByText('"<b>blue</b>"')).toBeVisible();
  await page.getByRole('link', { name: /<img src=x/ }).click();
  // Uploaded pages are shown as what they are, and never run.
  await expect(page.getByText('<script>document.title = "run"</script>')).toBeVisible();
  await expect(page).not.toHaveTitle('run');
  await expect(page.locator('[data-point="U+202E"]').first()).toBeVisible();
  await expect(page.locator('img[src="x"]')).toHaveCount(0);
});

test('a name that is taken is a question', async ({ page }) => {
  const call = await apiOf();
  const folder = await store(call, { 'a.png': 'old', 'b.png': 'old', 'c.png': 'old' });
  await signIn(page);
  await page.goto(`${env}/files/${folder}`);
  await upload(page, ['a.png', 'b.png', 'c.png', 'd.png'].map(picture));
  await uploads(page).getByRole('button', { name: 'Keep both' }).click();
  await uploads(page).getByLabel('Apply to all conflicts').check();
  await uploads(page).getByRole('button', { name: 'Replace' }).click();
  await expect(uploads(page).getByText('Uploaded')).toBeVisible();
  await expect(page.getByRole('link', { name: /\(2\)/ })).toBeVisible();
  const { files } = await call('Storage/List', { env, prefix: `${folder}/` });
  expect(files.filter(({ bytes }) => bytes === PIXEL.length)).toHaveLength(4);
  expect(files.filter(({ bytes }) => bytes === 3)).toHaveLength(1);
  const deleted = await call('Storage/ListDeleted', { env, prefix: `${folder}/` });
  expect(deleted.files.map(({ file }) => file?.bytes)).toEqual([3, 3]);
});

test('an upload goes on when the node that served the page dies', async ({ page, allowed }) => {
  allowed.push(/ERR_FAILED/);
  const call = await apiOf();
  const folder = await store(call, { 'first.txt': 'x' });
  await signIn(page);
  await page.goto(`${env}/files/${folder}`);
  await expect(page.getByRole('link', { name: 'first.txt' })).toBeVisible();
  const first = new URL(cluster?.http[0] ?? '').host;
  await page.route(
    (url) => url.host === first,
    (route) => route.abort(),
  );
  await upload(page, [picture('a.png')]);
  await expect(uploads(page).getByText('Uploaded')).toBeVisible({ timeout: 30_000 });
  await expect(page.getByRole('link', { name: 'a.png' })).toBeVisible();
  expect(await pathsIn(call, folder)).toEqual(['a.png', 'first.txt']);
});

test('files are found, copied, moved, described, deleted and restored', async ({ page }) => {
  const call = await apiOf();
  const folder = await store(call, { 'folder-x/1.txt': 'one', 'folder-x/y/2.txt': 'two', '3.md': 'three' });
  await signIn(page);
  await page.goto(`${env}/files/${folder}`);
  await expect(page.getByRole('link', { name: 'folder-x' })).toBeVisible();
  await page.keyboard.press('/');
  await page.keyboard.type('*.txt');
  await page.getByRole('link', { name: 'folder-x/y/2.txt' }).click();
  const panel = panelOf(page, '2.txt');
  await panel.getByRole('button', { name: 'More', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Copy…' }).click();
  const form = page.getByRole('dialog');
  await form.getByLabel('New path').fill(`${folder}/copy of 2.txt`);
  await expectAccessible(page);
  await form.getByRole('button', { name: 'Copy', exact: true }).click();
  // Earlier runs have stored the same content.
  await expect(panelOf(page, 'copy of 2.txt').getByText(/^Stored once, used by \d+ files$/)).toBeVisible();

  const copy = panelOf(page, 'copy of 2.txt');
  await copy.getByRole('button', { name: 'More', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Edit properties' }).click();
  await form.getByLabel('Type', { exact: true }).fill('text/markdown');
  await form.getByRole('button', { name: 'Save' }).click();
  await expect(copy.getByText('text/markdown')).toBeVisible();
  await copy.getByRole('button', { name: 'Close' }).click();

  // A folder goes with all that is in it.
  await choose(page, 'folder-x');
  await page.getByRole('button', { name: 'Move…' }).click();
  await form.getByLabel('New path').fill(`${folder}/folder-z`);
  await form.getByRole('button', { name: 'Move', exact: true }).click();
  await expect(page.getByText('2 files moved')).toBeVisible();
  expect(await pathsIn(call, folder)).toEqual(['3.md', 'copy of 2.txt', 'folder-z/1.txt', 'folder-z/y/2.txt']);
  expect((await call('Storage/ListDeleted', { env, prefix: `${folder}/` })).files).toEqual([]);

  await choose(page, 'folder-z');
  await page.keyboard.press('Delete');
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('2 files, 6 B');
  await expectAccessible(page);
  await confirm(question, 'folder-z');
  await expect(page.getByText('2 files deleted')).toBeVisible();
  expect(await pathsIn(call, folder)).toEqual(['3.md', 'copy of 2.txt']);
  await page.getByRole('button', { name: 'Undo' }).click();
  await expect(page.getByText('2 files restored')).toBeVisible();

  const { file } = await call('Storage/Stat', { env, path: `${folder}/3.md` });
  await call('Storage/Delete', { env, path: `${folder}/3.md` });
  await page.getByRole('tab', { name: 'Deleted' }).click();
  await page.getByRole('searchbox').fill(folder);
  await choose(page, '3.md');
  await expectAccessible(page);
  await page.getByRole('button', { name: 'Restore 1' }).click();
  await expect(page.getByText('1 file restored')).toBeVisible();
  expect((await call('Storage/Stat', { env, path: `${folder}/3.md` })).file?.version).toBe(file?.version);
});

test('rules of files are tried and set', async ({ page }) => {
  const call = await apiOf();
  // Of its own: until somebody sets rules, there are others.
  const own = newName('env');
  await createOpenEnvironment(call, own);
  await call('Storage/Put', { env: own, file: { path: 'a.txt', owner: 'ann' }, content: text('a') });
  await signIn(page);
  await page.goto(`${own}/files?tab=rules`);
  await expect(page.getByRole('radio', { checked: true })).toHaveCount(1);
  const tryIt = async () => {
    await page.getByLabel('Path', { exact: true }).fill('a.txt');
    await page.getByLabel('OpenID').fill('bob');
    await page.getByRole('button', { name: 'Run test', exact: true }).click();
  };
  await tryIt();
  await expect(page.getByRole('status').filter({ hasText: 'Allowed' })).toBeVisible();
  await page.getByRole('radio').first().check();
  await tryIt();
  await expect(page.getByRole('status').filter({ hasText: 'Denied' })).toBeVisible();
  await expectAccessible(page);
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Save' }).click();
  await expect(page.getByRole('dialog')).toHaveCount(0);
  const { described } = await call('Data/Execute', { env: own, getAccess: { collection: '_sys.files' } });
  expect(JSON.stringify(described?.documents)).toContain('"PRIVATE"');
});

test('all files are checked', async ({ page }) => {
  test.slow();
  await store(await apiOf(), { 'a.txt': 'a' });
  await signIn(page);
  await page.goto(`${env}/files?tab=storage`);
  await page.getByLabel('Also read every copy').check();
  await page.getByRole('button', { name: 'Check now' }).click();
  await expect(page.getByText(/No problems found|Repair in progress/)).toBeVisible({ timeout: 60_000 });
  await expect(page.getByText('Checked', { exact: true })).toBeVisible();
  await expectAccessible(page);
});

test('中文界面可以上传和删除文件', async ({ page, allowed }) => {
  // The panel looks once more for its file before it closes.
  allowed.push(/404/);
  const call = await apiOf();
  const folder = await store(call, { '旧 文件.txt': '你好' });
  await prefer(page, { language: 'zh' });
  await signIn(page);
  await page.goto(`${env}/files/${folder}`);
  const chooser = page.waitForEvent('filechooser');
  await page.getByRole('button', { name: '上传', exact: true }).click();
  await page.getByRole('menuitem', { name: '上传文件', exact: false }).first().click();
  await (await chooser).setFiles([picture('图 片.png')]);
  await expect(page.getByText('上传完成')).toBeVisible();
  await page.getByRole('link', { name: '旧 文件.txt' }).click();
  const panel = panelOf(page, '旧 文件.txt');
  await expect(panel.getByText('你好')).toBeVisible();
  await expectAccessible(page);
  await panel.getByRole('button', { name: '更多' }).click();
  await page.getByRole('menuitem', { name: '删除…' }).click();
  const question = page.getByRole('alertdialog');
  await question.getByRole('textbox').fill('旧 文件.txt');
  await question.getByRole('button', { name: '删除' }).click();
  await expect(page.getByText('已删除 1 个文件')).toBeVisible();
  expect(await pathsIn(call, folder)).toEqual(['图 片.png']);
});

test('a viewer sees usage and rules, and no files', async ({ page }) => {
  await signIn(page, await addOperator(await apiOf(), 'viewer'));
  await page.goto(`${env}/files`);
  await expect(page.getByText(/^You do not have permission to read documents, files and logs/)).toBeVisible();
  await page.getByRole('tab', { name: 'Rules' }).click();
  await expect(page.getByRole('radio').first()).toBeDisabled();
  await expectAccessible(page);
  await page.getByRole('tab', { name: 'Storage' }).click();
  await expect(page.getByText('Incomplete uploads')).toBeVisible();
  const check = page.getByRole('button', { name: 'Check now' });
  await expect(check).toHaveAttribute('aria-disabled', 'true');
  await check.hover();
  await expect(page.getByRole('tooltip')).toContainText('Required role: owner or developer.');
  await expectAccessible(page);
});
