import type { RenewCertificateRequest } from '../../src/api/types.ts';
import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { asOperator, fake } from '../fake.ts';
import { certificate, troubled } from '../operations.ts';

test('alerts are requested in the language of the page, and a viewer cannot change receivers', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh' });
  await fake(page, troubled);
  await asOperator(page, 'viewer');
  await page.goto('demo/alerts');
  await expect(page.getByRole('link', { name: '节点 2 的任务 timers 持续失败' })).toHaveAttribute('href', /cluster\/2$/);
  await expect(page.getByRole('row', { name: 'timers' })).toContainText('请运行 yunbase status。');
  const row = page.getByRole('row', { name: 'on-call' });
  await expect(row).toContainText(/发送失败.*sign not match/);
  await expect(row.locator('button[aria-disabled=true]')).toHaveCount(3);
  await expectFits(page);
  await expectAccessible(page);
});

test('without a sender the page does not claim that nothing is firing', async ({ page }) => {
  await fake(page, { 'Alerts/ListAlerts': () => ({ alerts: [], sender: 0 }) });
  await asOperator(page);
  await page.goto('demo/alerts');
  await expect(page.getByText('may be out of date')).toBeVisible();
  await expect(page.getByText('No alerts are firing')).toHaveCount(0);
});

test('a role in one environment sees neither alerts nor the certificate', async ({ page }) => {
  await fake(page);
  await asOperator(page, 'owner', 'demo');
  await page.goto('demo/alerts');
  await expect(page.getByText('requires a role for the whole cluster')).toBeVisible();
  await page.goto('demo/cluster');
  await expect(page.getByText('No node reports a failed job')).toBeVisible();
  await expect(page.getByText('TLS certificate')).toHaveCount(0);
});

test('a failed job leads to all jobs of its node', async ({ page }) => {
  await fake(page, troubled);
  await asOperator(page);
  await page.goto('demo/cluster');
  await expect(page.getByText('Node 3 does not report its jobs')).toBeVisible();
  const failed = page.getByRole('region', { name: 'Failed jobs' }).locator('tbody tr');
  await expect(failed).toHaveText([/Node 1.*purge.*no leader.*Running.*0$/, /Node 2.*timers.*Restarting.*Keeps failing.*4$/]);
  await failed.last().getByRole('link').click();
  await expect(page.getByRole('row', { name: 'groups Critical' })).toContainText('Running');
});

test('a renewal that the authority has asked to delay must be forced', async ({ page }) => {
  const sent: RenewCertificateRequest[] = [];
  const requested = certificate({ renewalRequested: true });
  await fake(page, {
    'Certificates/GetCertificateStatus': () => (sent.length ? requested : troubled['Certificates/GetCertificateStatus']()),
    'Certificates/RenewCertificate': (request) => {
      sent.push(request);
      return requested;
    },
  });
  await asOperator(page);
  await page.goto('demo/cluster');
  await expect(page.getByRole('main')).toContainText(/Expires soon.*www.example.com.*too many certificates/);
  await page.getByRole('button', { name: 'Renew' }).click();
  const renew = page.getByRole('dialog').getByRole('button', { name: 'Renew' });
  await expect(renew).toHaveAttribute('aria-disabled', 'true');
  await page.getByLabel('Order anyway').check();
  await renew.click();
  await expect(page.getByRole('definition').filter({ hasText: 'Renewal in progress' })).toBeVisible();
  expect(sent).toEqual([{ force: true }]);
});
