// History and undo, with the cases that real nodes do not produce on demand.
import type { Page } from '@playwright/test';
import type { UndoRequest, UndoResponse } from '../../src/api/types.ts';
import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { documentAnswers } from '../documents.ts';
import { asOperator, Failure, fake, holdBack } from '../fake.ts';
import { history, MISTAKE, NOW_MS, undoPart } from '../history.ts';

test.use({ timezoneId: 'Asia/Shanghai' });

/** Opens a tab of the collection, and returns the requests of previews and undos as they are sent. */
async function open(
  page: Page,
  path = 'history',
  answer: (request: UndoRequest) => UndoResponse | Failure = undoPart,
): Promise<UndoRequest[]> {
  const asked: UndoRequest[] = [];
  await fake(page, {
    ...history,
    'History/Undo': (request) => {
      asked.push(request);
      return answer(request);
    },
  });
  await asOperator(page);
  await page.goto(`demo/data/todos/${path}`);
  return asked;
}

const writes = (asked: UndoRequest[]) => asked.filter(({ dryRun }) => !dryRun);
const dialogOf = (page: Page) => page.getByRole('dialog', { name: 'Undo changes in todos' });
const button = (page: Page, name: string | RegExp) => dialogOf(page).getByRole('button', { name });
const counts = (page: Page) => dialogOf(page).locator('dl > div');
const openMistake = (page: Page) => page.getByRole('row', { name: /1,200/ }).getByRole('button').click();
const withoutTriggers = (request: UndoRequest) => ({ ...undoPart(request), triggers: [] });

test('operations are listed and filtered, and one that is partly too old cannot be undone', async ({ page }) => {
  await open(page);
  const rows = page.getByRole('region', { name: 'Operations' }).locator('tbody tr');
  await expect(rows).toHaveCount(5);
  await expect(page.getByText('The history reaches back to 12 Dec 2026, 16:00:00.')).toBeVisible();
  await expect(rows.first()).toContainText(/Function order.*called by User oX4kP5b2Lq9.*1 updated.*stock/);
  await expect(rows.nth(3)).toContainText('<img src=x onerror=alert(1)>');
  await expect(rows.last().getByRole('button')).toHaveAttribute('aria-disabled', 'true');
  await expectAccessible(page);

  const bySize = page.waitForRequest((sent) => sent.url().endsWith('/ListOperations') && sent.postDataJSON().largest);
  await page.getByRole('radio', { name: 'Largest' }).check();
  await bySize;
  await page.getByRole('combobox', { name: 'Origin' }).selectOption('Function');
  await expect(rows).toHaveCount(2);
  await page.getByRole('combobox', { name: 'Field' }).click();
  await page.getByRole('option', { name: 'price' }).click();
  await expect(page).toHaveURL(/order=largest&origin=function&field=price/);
  await page.getByRole('button', { name: 'Show all operations' }).click();
  await expect(rows).toHaveCount(5);
});

test('an undo needs a choice about triggers, and sends what was previewed', async ({ page }) => {
  const asked = await open(page);
  await openMistake(page);
  const dialog = dialogOf(page);
  await expect(counts(page)).toHaveText(['To revert1,198', 'In conflict2', 'Added, and kept4']);
  await expect(dialog.getByRole('row', { name: /tea/ }).getByRole('cell')).toHaveText(['tea', 'stock', '50', '999', '997']);
  await expect(dialog.getByRole('row', { name: /<img src=x/ })).toContainText('Deleted since');
  await expect(dialog).toContainText('Trigger “credit” of function “wallet” would run 12 times.');
  await expect(dialog).toContainText('What triggers wrote for the mistake remains.');
  await expect(dialog.getByRole('note').filter({ hasText: 'also changed' })).toContainText('orders');
  await expect(button(page, 'Undo in 1,198 documents')).toHaveAttribute('aria-disabled', 'true');
  await expectAccessible(page);

  await dialog.getByRole('radio', { name: 'Run triggers' }).check();
  const letGo = await holdBack(page, 'History/Undo');
  await button(page, 'Treat “stock” as a counter').click();
  await dialog.getByRole('checkbox', { name: 'Delete added documents' }).check();
  await dialog.getByRole('checkbox', { name: 'Overwrite later changes' }).check();
  await expect(dialog.getByRole('progressbar', { name: 'Examining documents' })).toBeVisible();
  await expect(button(page, /^Undo/)).toHaveAttribute('aria-disabled', 'true');
  letGo();
  await button(page, 'Undo in 1,203 documents').click();
  await expect(dialog).toContainText('1 document is in conflict and was left as it is');
  await expect(counts(page)).toHaveText(['Reverted1,199', 'Deleted4', 'In conflict1']);
  const request = { operations: [MISTAKE], counters: ['stock'], removeInserted: true, overwrite: true, triggers: 'run' };
  expect(writes(asked)).toMatchObject([
    { ...request, after: '' },
    { ...request, after: 'second' },
  ]);

  await button(page, 'Resolve conflicts').click();
  await expect(button(page, 'Undo in 1,203 documents')).toHaveAttribute('aria-disabled', 'true');
});

test('an undo that fails continues with the failed part', async ({ page, allowed }) => {
  allowed.push(/500/);
  let isBroken = true;
  const asked = await open(page, 'history', (request) =>
    isBroken && request.after && !request.dryRun
      ? new Failure(500, { code: 'internal', message: 'the disk has failed' })
      : { ...undoPart(request), triggers: [{ function: 'wallet', name: 'credit', runs: 0 }] },
  );
  await openMistake(page);
  await expect(dialogOf(page)).toContainText('What triggers wrote for the mistake remains.');
  await button(page, 'Undo in 1,198 documents').click();
  await expect(dialogOf(page).getByRole('alert')).toContainText('the disk has failed');
  await expect(counts(page).first()).toHaveText('Reverted500');
  isBroken = false;
  await button(page, 'Continue').click();
  await expect(counts(page).first()).toHaveText('Reverted1,198');
  expect(writes(asked).map(({ after, triggers }) => `${triggers} ${after}`)).toEqual(['skip ', 'skip second', 'skip second']);
});

test('an undo stops after its current part, and Escape does not close it', async ({ page }) => {
  const asked = await open(page, 'history', withoutTriggers);
  await openMistake(page);
  await button(page, 'Undo in 1,198 documents').waitFor();
  const letGo = await holdBack(page, 'History/Undo');
  await button(page, 'Undo in 1,198 documents').click();
  await expect(dialogOf(page).getByRole('progressbar', { name: 'Undoing' })).toBeVisible();
  await page.keyboard.press('Escape');
  await button(page, 'Stop').click();
  letGo();
  await expect(dialogOf(page)).toContainText('The undo is not complete.');
  await expect(counts(page).first()).toHaveText('Reverted500');
  expect(writes(asked)).toHaveLength(1);
});

test('a period must be within the reach, and ends where its preview ended', async ({ page }) => {
  const asked = await open(page, 'history?origin=function:order', withoutTriggers);
  await page.getByRole('button', { name: 'Undo a period…' }).click();
  const form = page.getByRole('dialog', { name: 'Undo a period' });
  await form.getByLabel('From').fill('2026-12-12T15:59:59');
  await expect(form).toContainText('The history begins at 12 Dec 2026, 16:00:00.');
  await expect(form.getByRole('button', { name: 'Preview' })).toHaveAttribute('aria-disabled', 'true');
  await form.getByLabel('From').fill('2026-12-19T09:00:05');
  await form.getByRole('button', { name: 'Preview' }).click();
  await dialogOf(page).getByRole('group', { name: 'Only these fields' }).getByRole('checkbox', { name: 'stock' }).check();
  const filter = dialogOf(page).getByRole('textbox');
  await filter.fill('{ city: ');
  await expect(dialogOf(page)).toContainText('Correct the filter to see the preview.');
  await expect(button(page, /^Undo/)).toHaveAttribute('aria-disabled', 'true');
  await filter.fill("city == '杭州'");
  await button(page, 'Undo in 1,198 documents').click();
  await button(page, 'Resolve conflicts').waitFor();
  expect(writes(asked)[0]).toMatchObject({
    origin: 'function:order',
    sinceMs: Date.UTC(2026, 11, 19, 1, 0, 5),
    untilMs: NOW_MS,
    fields: ['stock'],
    filter: { city: '杭州' },
  });
});

test("a document's change leads to the undo of its operation", async ({ page }) => {
  const asked = await open(page, 'documents/00000003', withoutTriggers);
  await page.getByRole('radio', { name: 'History' }).check();
  const changes = page.getByRole('list', { name: 'Changes of the document' }).locator('> li');
  await expect(changes.nth(2).locator('tbody tr')).toHaveText(['price12.51', 'stock50999']);
  await expect(changes.nth(3)).toContainText(/Undone.*address\.city杭州<img src=x/);
  await page.getByRole('button', { name: 'Show earlier changes' }).click();
  await expect(changes.nth(4)).toContainText(/Deleted.*TTL index.*Water the plants/);
  await expectAccessible(page);

  await changes.nth(2).getByRole('button').click();
  await button(page, 'Undo in 1,198 documents').waitFor();
  await page.keyboard.press('Escape');
  await changes.nth(2).getByRole('button').click();
  await dialogOf(page).getByRole('checkbox', { name: 'Only the open document' }).check();
  await button(page, 'Undo in 1,198 documents').click();
  await button(page, 'Resolve conflicts').waitFor();
  expect(writes(asked)[0]).toMatchObject({ operations: [MISTAKE], filter: { _id: '00000003' } });
});

test('a deletion says that it can be undone', async ({ page }) => {
  await open(page, 'documents');
  await page.getByRole('gridcell', { name: 'Select row 1', exact: true }).click();
  await page.getByRole('button', { name: 'Delete', exact: true }).click();
  await expect(page.getByRole('alertdialog')).toContainText('You can undo this on the History tab');
});

test('a viewer sees no history, and asks for none', async ({ page }) => {
  // A request for it would get a 404, which fails the test.
  await fake(page, documentAnswers());
  await asOperator(page, 'viewer');
  await page.goto('demo/data/todos/history');
  await expect(page.getByRole('tabpanel')).toContainText(/developer/i);
  await expect(page.getByRole('button', { name: /Undo/ })).toHaveCount(0);
});

test('the list and the preview fit on a phone, in Chinese', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh', theme: 'dark' });
  await open(page);
  await expect(page.getByRole('tab', { name: '历史' })).toBeVisible();
  await openMistake(page);
  await expect(page.getByRole('button', { name: '把 stock 视为计数器' })).toBeVisible();
  await expectFits(page);
  await expectAccessible(page);
});
