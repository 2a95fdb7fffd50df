import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { asOperator, fake, holdBack } from '../fake.ts';
import { answers } from '../views/files.ts';

const TABS = ['/photos', '/photos?find=jpg', '/photos?open=photos%2Fcover.svg', '?tab=deleted', '?tab=rules', '?tab=storage'];

for (const theme of ['light', 'dark'] as const) {
  test(`files are accessible when it is ${theme}`, async ({ page }) => {
    await prefer(page, { theme });
    await fake(page, answers);
    await asOperator(page);
    for (const tab of TABS) {
      await page.goto(`demo/files${tab}`);
      await expect(page.getByRole('tabpanel')).toHaveAccessibleName(/./);
      await expect(page.getByRole('tabpanel').getByRole('status', { name: 'Loading' })).toHaveCount(0);
      await expectAccessible(page);
    }
  });
}

test('files fit on a phone', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await fake(page, answers);
  await asOperator(page);
  for (const tab of TABS) {
    await page.goto(`demo/files${tab}`);
    await expect(page.getByRole('tabpanel').getByRole('button').first()).toBeAttached();
    await expectFits(page);
  }
});

test('folders lead into each other, and names are text', async ({ page }) => {
  await fake(page, answers);
  await asOperator(page);
  await page.goto('demo/files');
  await page.getByRole('link', { name: 'photos', exact: true }).click();
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('photos');
  await expect(page.getByRole('link', { name: /<img src=x/ })).toBeVisible();
  await expect(page.locator('[data-point="U+202E"]').first()).toBeVisible();
  await expect(page.locator('img[src]')).toHaveCount(0);
  await page.getByRole('link', { name: 'cover.svg' }).click();
  await expect(page).toHaveURL(/\/files\/photos\?open=photos%2Fcover\.svg$/);
  await expect(page.getByRole('complementary', { name: 'cover.svg' }).getByText('Stored once, used by 4 files')).toBeVisible();
  await page.keyboard.press('Escape');
  await expect(page.getByRole('complementary', { name: 'cover.svg' })).toHaveCount(0);
  await page.keyboard.press('Backspace');
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('Files');
});

test('an upload survives its node, and asks before it replaces anything', async ({ page, allowed }) => {
  allowed.push(/ERR_FAILED/);
  const sent: string[] = [];
  await fake(page, answers);
  await asOperator(page);
  await page.route('**/v1/storages/**', (route) => {
    const request = route.request();
    sent.push(`${new URL(request.url()).pathname.replace(/.*\/object\//, '')} ${request.headers()['x-upsert']}`);
    return sent.length === 1 ? route.abort() : route.fulfill({ json: {} });
  });
  await page.goto('demo/files/photos');
  const buffer = Buffer.from('{}');
  const files = ['new 1.json', 'settings.json'].map((name) => ({ name, mimeType: 'application/json', buffer }));
  await page.locator('input[type=file]').first().setInputFiles(files);
  const panel = page.getByRole('region', { name: 'Uploads' });
  await expect(panel.getByText('A file with this name already exists:')).toBeVisible();
  await expectAccessible(page);
  await panel.getByRole('button', { name: 'Replace' }).click();
  await expect(panel.getByText('Uploaded')).toBeVisible();
  expect(sent).toEqual(['demo/photos/new%201.json false', 'demo/photos/new%201.json false', 'demo/photos/settings.json true']);
});

test('deleting says what is lost, asks for the name, and can be undone', async ({ page }) => {
  const done: string[] = [];
  await fake(page, {
    ...answers,
    'Storage/Delete': ({ path }) => {
      done.push(`deleted ${path}`);
      return { deleted: true };
    },
    'Storage/Restore': () => {
      done.push('restored');
      return {};
    },
  });
  await asOperator(page);
  await page.goto('demo/files/photos?open=photos%2Fsettings.json');
  await page.getByRole('button', { name: 'More', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Delete…' }).click();
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('1 file, 1.18 KiB');
  await expectAccessible(page);
  await question.getByRole('textbox').fill('settings.json');
  await question.getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByRole('complementary', { name: 'settings.json' })).toHaveCount(0);
  await page.getByRole('button', { name: 'Undo' }).click();
  await expect(page.getByText('1 file restored')).toBeVisible();
  expect(done).toEqual(['deleted photos/settings.json', 'restored']);
});

test('the check of files stays in its place when the figures above it come', async ({ page }) => {
  await fake(page, answers);
  const letGo = await holdBack(page, 'Storage/Usage');
  await asOperator(page);
  await page.goto('demo/files?tab=storage');
  const deep = page.getByLabel('Also read every copy');
  const before = await deep.boundingBox();
  letGo();
  await expect(page.getByRole('definition').last()).toContainText('%');
  expect(await deep.boundingBox()).toEqual(before);
});

test('deleted files are counted, and purged after the name of the environment is typed', async ({ page }) => {
  const dryRuns: boolean[] = [];
  await fake(page, {
    ...answers,
    'FilePurge/PurgeFiles': ({ dryRun = false }) => {
      dryRuns.push(dryRun);
      return { files: 214, bytes: 3 << 20, unreachableNodes: [3], waitsForBackup: false };
    },
  });
  await asOperator(page);
  await page.goto('demo/files?tab=deleted');
  await page.getByRole('button', { name: 'Delete all permanently' }).click();
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('214 files');
  await question.getByRole('textbox').fill('demo');
  await question.getByRole('button', { name: 'Delete permanently' }).click();
  await expect(page.getByText('when all nodes respond')).toBeVisible();
  expect(dryRuns).toEqual([true, false]);
});
