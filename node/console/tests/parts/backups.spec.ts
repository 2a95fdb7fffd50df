import type { Locator, Page } from '@playwright/test';
import type { GetBackupScheduleResponse, RestoreJob, RunRestoreRequest, SetBackupScheduleRequest } from '../../src/api/types.ts';
import { backupAnswers, dryRun, HOUR_MS, job, NOW } from '../backups.ts';
import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { asOperator, Failure, fake } from '../fake.ts';

test.use({ timezoneId: 'Asia/Shanghai' });

/** A moment as the field has it in Shanghai. */
const local = (ms: number): string => new Date(ms + 8 * HOUR_MS).toISOString().slice(0, 19);

/** Opens the page, and returns the requests to `RunRestore` as they arrive. */
async function open(page: Page, restores: RestoreJob[] = []): Promise<RunRestoreRequest[]> {
  const sent: RunRestoreRequest[] = [];
  await fake(page, {
    ...backupAnswers,
    'Backups/ListRestores': () => ({ restores }),
    'Restores/RunRestore': (request) => {
      sent.push(request);
      if (!request.restore?.dryRun) restores.splice(0, 1, job(request.restore?.target ?? '', 'running'));
      return dryRun(request);
    },
  });
  await asOperator(page);
  await page.goto('demo/backups');
  return sent;
}

async function openForm(page: Page): Promise<Locator> {
  await page.getByRole('button', { name: 'Restore demo' }).click();
  return page.getByRole('dialog');
}

test('a folder that only one node has is pointed out', async ({ page }) => {
  await fake(page, { ...backupAnswers, 'Restores/GetTransferSettings': () => ({ pending: [], folderNodes: [1] }) });
  await asOperator(page);
  await page.goto('demo/backups');
  await expect(page.getByText('The backup folder is only on node 1')).toBeVisible();
});

test('a schedule is set, changed without its secrets, and removed', async ({ page, allowed }) => {
  allowed.push(/400/);
  let stored: GetBackupScheduleResponse = { states: [] };
  const sent: SetBackupScheduleRequest[] = [];
  await fake(page, {
    'Backups/GetBackupSchedule': () => stored,
    'Restores/ListStoredBackups': () => ({ backups: [], damaged: [] }),
    'Backups/SetBackupSchedule': (request) => {
      if (request.password === 'not the one') return new Failure(400, { code: 'invalid_argument', message: 'wrong password' });
      sent.push(request);
      stored = { schedule: request.schedule, states: [] } as GetBackupScheduleResponse;
      return {};
    },
    'Backups/RemoveBackupSchedule': () => {
      stored = { states: [] };
      return { removed: true };
    },
  });
  await asOperator(page);
  await page.goto('demo/backups');
  await page.getByRole('button', { name: 'Set schedule' }).click();
  const form = page.getByRole('dialog');
  const save = form.getByRole('button', { name: 'Save' });
  await form.getByLabel('Repository', { exact: true }).fill('backups');
  await expect(form).toContainText('Enter an absolute path');
  await form.getByLabel('Repository', { exact: true }).fill('s3://backups/a');
  await form.getByLabel('Repository password').fill('not the one');
  await form.getByLabel('S3 access key ID').fill('key-id');
  await expect(save).toHaveAttribute('aria-disabled', 'true');
  await form.getByLabel('S3 secret access key').fill('key-secret');
  await expectAccessible(page);
  await save.click();
  await expect(form.getByRole('alert')).toContainText('wrong password');
  await form.getByLabel('Repository password').fill('correct horse');
  await save.click();
  await expect(page.getByText('7 days')).toBeVisible();

  await page.getByRole('button', { name: 'Change schedule' }).click();
  await expect(form.getByLabel('Repository password')).toHaveValue('');
  const every = form.getByRole('group', { name: 'Full backup interval' });
  await every.getByRole('combobox').selectOption('seconds');
  await expect(form).toContainText('the minimum is 1 minute');
  await every.getByRole('combobox').selectOption('hours');
  await form.getByLabel('Back up all environments').uncheck();
  await expect(save).toHaveAttribute('aria-disabled', 'true');
  await form.getByLabel('prod').check();
  await save.click();
  await expect(page.getByText('1 hour')).toBeVisible();
  const schedule = { repository: 's3://backups/a', environments: [], everyS: 86_400, keepS: 604_800, continuous: true };
  expect(sent).toEqual([
    { schedule, password: 'correct horse', s3AccessKeyId: 'key-id', s3SecretAccessKey: 'key-secret' },
    { schedule: { ...schedule, environments: ['prod'], everyS: 3_600 }, password: '', s3AccessKeyId: '', s3SecretAccessKey: '' },
  ]);

  await page.getByRole('button', { name: 'Remove schedule' }).click();
  await form.getByRole('button', { name: 'Remove schedule' }).click();
  await expect(page.getByText('No backup schedule')).toBeVisible();
});

test('errors and gaps are shown, and the timeline leads to a moment', async ({ page }) => {
  const sent = await open(page);
  const states = page.getByRole('region', { name: 'Environments' });
  await expect(states.getByRole('row', { name: /^prod/ })).toContainText('the repository is out of space');
  await expect(states.getByRole('row', { name: /^old-shop/ })).toContainText('Not scheduled');
  for (const name of ['Restore _cluster', 'Restore staging'])
    await expect(page.getByRole('button', { name })).toHaveAttribute('aria-disabled', 'true');
  await page.getByText('demo: 1 gap').click();
  await expect(page.getByText('Gap of 6 hrs')).toBeVisible();
  await expectAccessible(page);

  // 29 of 72 hours ago, just inside the gap.
  const bar = page.locator('svg[data-env=demo]');
  await bar.click({ position: { x: ((await bar.boundingBox())?.width ?? 0) * (43 / 72), y: 5 } });
  await page.getByLabel('New environment name').fill('copy');
  await page.getByRole('button', { name: 'Show plan' }).click();
  await expect.poll(() => sent[0]?.restore?.atMs).toBe(NOW - 30 * HOUR_MS);
});

test('a copy is restored to a second in the time zone of the viewer', async ({ page }) => {
  const restores: RestoreJob[] = [];
  const sent = await open(page, restores);
  const form = await openForm(page);
  await form.getByLabel('Moment').selectOption('chosen');
  await form.getByLabel('Date and time (Asia/Shanghai)').fill(local(NOW - 25 * HOUR_MS + 7_000));
  await expect(form).toContainText('No backup contains this moment');
  const atMs = NOW - 2 * HOUR_MS + 7_000;
  await form.getByLabel('Date and time').fill(local(atMs));
  await form.getByLabel('New environment name').fill('prod');
  await expect(form).toContainText('already exists');
  await form.getByLabel('New environment name').fill('copy');
  await expectAccessible(page);
  await form.getByRole('button', { name: 'Show plan' }).click();
  await expect(form.getByRole('row', { name: /^orders/ })).toContainText('48,210');
  await expect(form).toContainText('starts with its timers, triggers, payment notices and TTL expiry paused');
  await expect(form).not.toContainText('_sys.');
  await form.getByRole('button', { name: 'Start restore' }).click();
  await expect(page.getByRole('progressbar')).toHaveAttribute('aria-valuenow', '25');
  const request = { env: 'demo', target: 'copy', atMs, collection: '' };
  expect(sent.map(({ restore }) => restore)).toEqual([{ ...request, dryRun: true }, request]);
  restores[0] = job('copy', 'done', { problems: ['index `a` of `todos` was not restored'] });
  await expect(page.getByRole('list', { name: 'Restores' })).toContainText(/Completed.*index `a`/);
});

test('a restore in place needs the name, and uses the moment and the timeline of its plan', async ({ page }) => {
  const sent = await open(page);
  const form = await openForm(page);
  await form.getByLabel('Destination').selectOption('inPlace');
  await form.getByRole('button', { name: 'Show plan' }).click();
  await expect(form.getByRole('row', { name: /^<img/ })).toContainText('Drop');
  await expect(form).not.toContainText('paused');
  await expectAccessible(page);
  await form.getByRole('button', { name: 'Continue' }).click();
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('2 collections (documents: 1,234)');
  await expect(question.getByRole('button', { name: 'Restore' })).toHaveAttribute('aria-disabled', 'true');
  await question.getByRole('textbox').fill('demo');
  await question.getByRole('button', { name: 'Restore' }).click();
  await expect(page.getByRole('progressbar')).toBeVisible();
  expect(sent.map(({ restore, timeline }) => [restore?.atMs, timeline, restore?.dryRun])).toEqual([
    [0, '', true],
    [NOW, 'demo-t1', undefined],
  ]);
});

test('a restore in place waits for a choice between differing rules', async ({ page }) => {
  const sent: RunRestoreRequest[] = [];
  await fake(page, {
    ...backupAnswers,
    'Restores/RunRestore': (request) => {
      sent.push(request);
      return { ...dryRun(request), notes: [{ kind: 'access', text: '', subjects: ['profiles'], count: 1 }] };
    },
  });
  await asOperator(page);
  await page.goto('demo/backups');
  const form = await openForm(page);
  await form.getByLabel('Destination').selectOption('inPlace');
  await form.getByRole('button', { name: 'Show plan' }).click();
  await expect(form).toContainText('differ from those of the backup: profiles');
  await expect(form.getByRole('button', { name: 'Continue' })).toHaveAttribute('aria-disabled', 'true');
  await form.getByLabel('Rules and access settings').selectOption('present');
  await form.getByRole('button', { name: 'Continue' }).click();
  const question = page.getByRole('alertdialog');
  await question.getByRole('textbox').fill('demo');
  await question.getByRole('button', { name: 'Restore' }).click();
  await expect.poll(() => sent.map(({ access }) => access)).toEqual([undefined, 'present']);
});

test('one collection needs a confirmation only if it exists', async ({ page }) => {
  await open(page);
  const form = await openForm(page);
  await form.getByLabel('Scope').selectOption('collection');
  await form.getByLabel('Existing environment name').fill('copy');
  await expect(form).toContainText('an environment that exists');
  await form.getByLabel('Destination').selectOption('inPlace');
  await form.getByRole('textbox', { name: 'Collection' }).fill('orders');
  await form.getByRole('button', { name: 'Show plan' }).click();
  await expect(form.getByRole('button', { name: 'Start restore' })).toBeVisible();
  await form.getByRole('button', { name: 'Back' }).click();
  await form.getByRole('textbox', { name: 'Collection' }).fill('todos');
  await form.getByRole('button', { name: 'Show plan' }).click();
  await form.getByRole('button', { name: 'Continue' }).click();
  await expect(page.getByRole('alertdialog')).toContainText('Type todos to confirm');
});

for (const state of ['failed', 'interrupted']) {
  test(`a restore that is ${state} resumes with the same moment`, async ({ page }) => {
    const stopped = job('copy', state);
    const sent = await open(page, [stopped]);
    await page.getByRole('button', { name: 'Resume copy' }).click();
    await page.getByLabel('Skip damaged').check();
    await page.getByRole('button', { name: 'Show plan' }).click();
    await page.getByRole('button', { name: 'Start restore' }).click();
    await expect(page.getByRole('progressbar')).toBeVisible();
    expect(sent.at(-1)).toEqual({ restore: { ...stopped.request, dryRun: undefined }, timeline: 'demo-t1', skipsDamaged: true });
  });
}

test('a timeline is chosen, and the plan shows its source and notes', async ({ page }) => {
  const sent = await open(page);
  await expect(page.getByRole('row', { name: 'prod-50' })).toContainText(/prod-t2.*c2/);
  await expect(page.getByRole('row', { name: 'prod-60' })).toContainText('This cluster');
  await page.getByRole('button', { name: 'Restore prod' }).click();
  const form = page.getByRole('dialog');
  await form.getByLabel('Timeline').selectOption('prod-t2');
  await form.getByLabel('Moment').selectOption('chosen');
  await form.getByLabel('Date and time').fill(local(NOW - 55 * HOUR_MS + 7_000));
  await expect(form).toContainText('No backup contains this moment');
  await form.getByLabel('Moment').selectOption('latest');
  await form.getByLabel('Destination').selectOption('inPlace');
  await form.getByRole('button', { name: 'Show plan' }).click();
  await expect(form.getByRole('note')).toHaveText([
    /get their newer passwords: ann, <img.*, 3 more$/,
    'Indexes that will be removed: goods/sku (sku UNIQUE)',
    'a warning of a newer node',
  ]);
  await expect(form).toContainText('prod-t2');

  // A timeline belongs to one environment.
  await form.getByRole('button', { name: 'Back' }).click();
  await form.getByLabel('Environment').selectOption('demo');
  await form.getByRole('button', { name: 'Show plan' }).click();
  await expect.poll(() => sent.map(({ timeline }) => timeline)).toEqual(['prod-t2', '']);
});

test('damaged backups and failed drills show their problems', async ({ page }) => {
  await open(page);
  await expect(page.getByRole('region', { name: 'Damaged backups' })).toContainText(/prod-80.*its head is missing/);
  const drills = page.getByRole('region', { name: 'Drills' }).locator('tbody tr');
  await expect(drills).toHaveText([/demo.*Passed.*live environment/, /prod.*Failed.*`orders` differs/, /staging.*None yet/]);
  await expect(drills.first()).toContainText('2031');
});

test('an unfinished restore is cancelled, even without a schedule', async ({ page }) => {
  let restores = ['copy', 'prod'].map((env) => ({ env, beganAtMs: NOW }));
  await fake(page, {
    'Restores/ListOpenRestores': () => ({ restores }),
    'RestoreData/CancelRestore': (request) => {
      restores = restores.filter(({ env }) => env !== request.env);
      return { cancelled: true };
    },
  });
  await asOperator(page);
  await page.goto('demo/backups');
  await page.getByRole('button', { name: 'Cancel restore copy' }).click();
  await page.getByRole('button', { name: 'Discard restore' }).click();
  await expect(page.getByRole('button', { name: 'Cancel restore' })).toHaveText(['Cancel restore prod']);
});

test('the page fits a phone in Chinese', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh', theme: 'dark' });
  await open(page, [job('copy', 'interrupted')]);
  await expect(page.getByText('1 处中断').first()).toBeVisible();
  await expectFits(page);
  await expectAccessible(page);
});

test('only owners of the cluster see backups', async ({ page }) => {
  await fake(page);
  await asOperator(page, 'developer');
  await page.goto('demo/backups');
  await expect(page.getByRole('main')).toContainText('manage the cluster');
  await expect(page.getByRole('button', { name: 'Set schedule' })).toHaveCount(0);
});
