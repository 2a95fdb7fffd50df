import type { Page } from '@playwright/test';
import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { write } from '../editor.ts';
import { fake } from '../fake.ts';
import { scrollThrough } from '../work.ts';

async function gallery(page: Page): Promise<void> {
  await fake(page);
  await page.goto('gallery');
  await expect(page.locator('.cm-content').first()).toBeVisible();
}

for (const theme of ['light', 'dark'] as const) {
  test(`components are accessible when it is ${theme}`, async ({ page }) => {
    // All of them are on one page.
    test.slow();
    await prefer(page, { theme });
    await gallery(page);
    await expectAccessible(page);
  });
}

test('components fit on a phone', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await gallery(page);
  await expectFits(page);
});

test('text from data is text', async ({ page }) => {
  // A dialog from `alert` would be on the console, too, and stop the page.
  await gallery(page);
  await expect(page.getByText('<img src=x onerror=alert(1)>').first()).toBeVisible();
  await expect(page.locator('[data-point="U+202E"]').first()).toBeVisible();
  await expect(page.locator('[data-point="U+200B"]').first()).toBeVisible();
  await expect(page.locator('img[src]')).toHaveCount(0);
});

test('a million rows scroll @speed', async ({ page }) => {
  await gallery(page);
  const grid = page.getByRole('grid', { name: 'A million rows' });
  await grid.scrollIntoViewIfNeeded();
  await expect(grid.getByText('Task 3', { exact: true })).toBeVisible();
  await scrollThrough(page, '[role=grid][aria-label="A million rows"]');
  await grid.focus();
  await page.keyboard.press('Control+End');
  await page.keyboard.press('Home');
  await expect(grid.getByText('d999999', { exact: true })).toBeVisible();
  await page.keyboard.press('Control+Home');
  await expect(grid.getByText('d0', { exact: true })).toBeVisible();
});

test('rows are chosen one by one, in ranges, and all', async ({ page }) => {
  await gallery(page);
  const grid = page.getByRole('grid', { name: 'A million rows' });
  await grid.getByText('Task 3', { exact: true }).click();
  await page.keyboard.press('Space');
  await expect(page.getByText('1 selected')).toBeVisible();
  for (let row = 0; row < 4; row += 1) await page.keyboard.press('Shift+ArrowDown');
  await expect(page.getByText('5 selected')).toBeVisible();
  await page.getByRole('checkbox', { name: 'Select all' }).click();
  await expect(page.getByText('0 selected')).toBeVisible();
  await page.getByRole('checkbox', { name: 'Select all' }).click();
  await expect(page.getByText('1,000,000 selected')).toBeVisible();
});

test('suggestions that are left while they open are gone at once', async ({ page }) => {
  await gallery(page);
  // Animations nearly stand still, so the list is opening for as long as the test lasts.
  const devTools = await page.context().newCDPSession(page);
  await devTools.send('Animation.setPlaybackRate', { playbackRate: 0.001 });
  const field = page.getByRole('combobox', { name: 'Combo box' });
  await field.fill('tit');
  await expect(page.getByRole('listbox')).toHaveCount(1);
  await field.press('Tab');
  await expect(page.getByRole('listbox')).toHaveCount(0);
});

test('what is lost has to be named', async ({ page }) => {
  await gallery(page);
  await page.getByRole('button', { name: 'Confirm by name' }).click();
  const dialog = page.getByRole('alertdialog');
  await expect(dialog).toContainText('12,034 documents');
  await expectAccessible(page);
  // Forced, because the test would wait for the button to be enabled.
  await dialog.getByRole('button', { name: 'Drop' }).click({ force: true });
  await expect(dialog.getByRole('alert')).toHaveCount(0);
  await dialog.getByRole('textbox').fill('todos');
  await dialog.getByRole('button', { name: 'Drop' }).click();
  await expect(dialog.getByRole('alert')).toContainText('No leader');
  await page.keyboard.press('Escape');
  await expect(dialog).toHaveCount(0);
});

test('two versions stand beside each other', async ({ page }) => {
  await gallery(page);
  await page.getByRole('button', { name: 'Conflict' }).click();
  const dialog = page.getByRole('dialog', { name: 'Edit conflict' });
  await expect(dialog.locator('.cm-content')).toHaveCount(2);
  await expect(dialog.locator('.cm-changedText').first()).toBeVisible();
});

test('the editor marks what is no document', async ({ page }) => {
  await gallery(page);
  await write(page, 'Document', '{"a": 1 "b": 2}');
  await expect(page.locator('.cm-lintRange-error')).toBeVisible();
  await page.locator('.cm-lintRange-error').hover();
  await expect(page.getByText('Expected a comma or }')).toBeVisible();
});
