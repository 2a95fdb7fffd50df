import { expect, expectFits, test } from '../console.ts';
import { asOperator, fake } from '../fake.ts';
import { payStatus } from '../operations.ts';
import { answers } from '../views/wechat.ts';

test('notices come in pages that fit on a phone, and a refund is named by its own number', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await fake(page, answers);
  await asOperator(page);
  await page.goto('demo/wechat/notices');
  await expect(page.getByRole('cell', { name: '¥129.00' })).toBeVisible();
  await page.getByRole('button', { name: 'Next page' }).click();
  await expect(page.getByRole('row', { name: 'Refund R-0017' })).toContainText('¥9.05');
  await expect(page.getByRole('button', { name: 'Next page' })).toHaveCount(0);
  await expectFits(page);
  await page.getByRole('button', { name: 'Discard' }).click();
  await expect(page.getByRole('alertdialog')).toContainText('R-0017');
  await page.getByRole('button', { name: 'Cancel' }).click();
  await page.getByRole('button', { name: 'First page' }).click();
  await expect(page.getByRole('cell', { name: '¥129.00' })).toBeVisible();
});

test('one action delivers all notices that a restore has undone', async ({ page }) => {
  let held = 3;
  await fake(page, {
    ...answers,
    'Payments/GetPayStatus': () => payStatus({ abandonedNotices: held, undoneNotices: held }),
    'Wechat/RetryPayNotice': ({ id }) => {
      if (id === 'undone') held = 0;
      return { found: true };
    },
  });
  await asOperator(page);
  await page.goto('demo/wechat/notices');
  await expect(page.getByRole('note')).toHaveText('A restore or an undo has taken back the delivery of 3 notices');
  await page.getByRole('button', { name: 'Deliver undone notices' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Deliver undone notices' }).click();
  await expect(page.getByText('undone')).toHaveCount(0);
});

test('a cluster without a public URL says that it cannot take orders', async ({ page }) => {
  await fake(page, { 'Wechat/ListPayMerchants': () => ({ merchants: [], notifyUrl: '' }) });
  await asOperator(page);
  await page.goto('demo/wechat/pay');
  await expect(page.getByRole('note')).toContainText('Set public_url');
});

test('each count leads to the first page of its list', async ({ page }) => {
  await fake(page, answers);
  await asOperator(page);
  await page.goto('demo/wechat/notices?after=n1');
  await expect(page.getByRole('row', { name: 'R-0017' })).toContainText('Abandoned');
  await page.getByRole('link', { name: '1 notice was refused' }).click();
  await expect(page).toHaveURL(/refused$/);
  await expect(page.getByRole('row', { name: '12 unverified requests' })).toContainText('the signature is missing');
  await page.getByRole('link', { name: 'The lookup of 1 order keeps failing' }).click();
  await expect(page.getByRole('row', { name: '¥45.00' })).toContainText('WeChat Pay is unreachable');
});
