// The policy, the doctor and join tokens, in environments of their own.
import { addOperator, apiOf, createOpenEnvironment, newName } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

async function openEnvironment() {
  const call = await apiOf();
  const env = newName('policy');
  await createOpenEnvironment(call, env);
  const policy = () => call('Policies/GetPolicy', { env });
  const stored = async (name: string) => (await policy()).settings.find((setting) => setting.name === name)?.value;
  return { call, env, policy, stored };
}

test('the doctor leads to the policy, and the production preset clears its findings', async ({ page }) => {
  const { env, policy } = await openEnvironment();
  await signIn(page);
  await page.goto(`${cluster?.env}/doctor`);
  await page.getByRole('button', { name: 'Show them' }).click();
  const findings = page.locator('section', { has: page.getByRole('heading', { name: `Environment ${env}` }) });
  const anonymous = findings.getByRole('listitem').filter({ hasText: 'Anybody can sign in anonymously' });
  await expect(anonymous).toContainText(`sign_in.anonymous=true --env ${env}`);
  await expectAccessible(page);
  await anonymous.getByRole('link', { name: 'Open the policy' }).click();

  await page.getByRole('button', { name: 'Switch to this preset' }).click();
  const dialog = page.getByRole('dialog');
  await expect(dialog.getByRole('row', { name: 'File size' }).getByRole('cell')).toHaveText([
    'File size (per user)',
    'Unlimited',
    '100 MiB',
  ]);
  expect((await policy()).preset).toBe('open');
  await dialog.getByRole('button', { name: 'Apply preset' }).click();
  await expect(dialog).toHaveCount(0);
  expect((await policy()).preset).toBe('production');

  await page.getByRole('link', { name: 'Doctor' }).click();
  await page.getByRole('button', { name: 'Show them' }).click();
  await expect(page.getByText('Anybody can sign in as any development user').first()).toBeVisible();
  await expect(findings).toHaveCount(0);
});

test('switches, rules and quotas are overridden and reset', async ({ page, allowed }) => {
  allowed.push(/400/);
  const { env, stored } = await openEnvironment();
  await signIn(page);
  await page.goto(`${env}/policy`);
  const row = (name: string) => page.getByRole('listitem').filter({ has: page.getByText(name, { exact: true }) });
  const dialog = page.getByRole('dialog');
  const save = dialog.getByRole('button', { name: 'Save' });

  await row('sign_up').getByRole('switch').click();
  await expect(row('sign_up')).toContainText('Overridden');
  expect(await stored('sign_up')).toBe('false');
  await expectAccessible(page);
  await row('sign_up').getByRole('button', { name: 'Reset' }).click();
  await expect(row('sign_up').getByRole('switch')).toBeChecked();

  const cutOff = page.getByText('Timers and triggers are on, but outside calls are off.');
  await expect(cutOff).toHaveCount(0);
  await row('outside_calls').getByRole('switch').click();
  await expect(cutOff).toBeVisible();
  await row('triggers').getByRole('switch').click();
  await expect(cutOff).toHaveCount(0);

  await row('user.file_bytes').getByRole('button', { name: 'Edit' }).click();
  await dialog.getByRole('checkbox', { name: 'Unlimited' }).uncheck();
  await dialog.getByRole('textbox').fill('2');
  await dialog.getByLabel('Unit').selectOption('GiB');
  await save.click();
  await expect(row('user.file_bytes')).toContainText('2 GiB');
  expect(await stored('user.file_bytes')).toBe(String(2 * 1024 ** 3));

  await row('files_url').getByRole('button', { name: 'Edit' }).click();
  await dialog.getByRole('textbox').fill('img.example.com');
  await save.click();
  await expect(dialog.getByRole('textbox')).toHaveAccessibleDescription(/expected a URL without a path/);
  await dialog.getByRole('textbox').fill('https://img.example.com/');
  await save.click();
  await expect(dialog).toHaveCount(0);
  expect(await stored('files_url')).toBe('https://img.example.com');

  await page.getByRole('button', { name: 'Add a rule for a function' }).click();
  await dialog.getByLabel('Function name').fill('report');
  const rule = dialog.getByRole('textbox', { name: 'Rule' });
  await rule.fill('doc.owner == auth.uid');
  await save.click();
  await expect(rule).toHaveAccessibleDescription(/an invoke rule cannot use `doc`/);
  await rule.fill('false');
  await save.click();
  await expect(dialog).toHaveCount(0);
  expect(await stored('invoke.report')).toBe('false');
  await row('invoke.report').getByRole('button', { name: 'Remove' }).click();
  await expect(row('invoke.report')).toHaveCount(0);
  await expect(page.getByText('Removed: Rule of function report')).toBeVisible();
  await page.getByRole('button', { name: 'Undo' }).last().click();
  await expect(row('invoke.report')).toContainText('false');
});

test('the callers of a function are declared, changed and removed', async ({ page }) => {
  const { call, env, stored } = await openEnvironment();
  const files = [{ path: 'index.js', text: 'exports.main = async () => {}' }];
  await call('Functions/DeploySource', { env, name: 'pushed', files, base: 0 });
  await signIn(page);
  await page.goto(`${env}/policy`);
  const row = (name: string) => page.getByRole('listitem').filter({ has: page.getByText(name, { exact: true }) });
  const dialog = page.getByRole('dialog');
  const finish = async (name: string) => {
    await dialog.getByRole('button', { name }).click();
    await expect(dialog).toHaveCount(0);
  };

  await page.getByRole('button', { name: "Declare a function's callers" }).click();
  await dialog.getByLabel('Function name').fill('pushed');
  await dialog.getByRole('checkbox', { name: 'WeChat' }).check();
  await dialog.getByLabel('Other functions').fill('@users');
  await expect(dialog.getByRole('button', { name: 'Save' })).toHaveAttribute('aria-disabled', 'true');
  await dialog.getByLabel('Other functions').fill('retry，audit');
  await finish('Save');
  expect(await stored('callers.pushed')).toBe('@wechat,audit,retry');

  await page.goto(`${env}/functions/pushed/settings`);
  await expect(page.getByText('Function retry')).toBeVisible();
  await expect(page.getByText('No invoke rule applies')).toBeVisible();
  await page.getByRole('link', { name: 'Change the callers' }).click();
  await dialog.getByLabel('Users').selectOption('Users, with any event');
  await expect(dialog.getByRole('note')).toContainText('forged payment notice');
  await expectAccessible(page);
  await finish('Save');
  expect(await stored('callers.pushed')).toBe('@users:any-event,@wechat,audit,retry');

  await row('callers.pushed').getByRole('button', { name: 'Remove' }).click();
  await expect(page.getByText('No function has a list.')).toBeVisible();
});

test('观察者只能查看环境策略', async ({ page }) => {
  const { call, env } = await openEnvironment();
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh' });
  await signIn(page, await addOperator(call, 'viewer', env));
  await page.goto(`${env}/policy`);
  await expect(page.getByRole('switch', { name: '匿名登录' })).toBeDisabled();
  for (const name of ['切换到此预设', '修改：默认调用规则'])
    await expect(page.getByRole('button', { name })).toHaveAttribute('aria-disabled', 'true');
  await expectFits(page);
});

test('a new node gets a join token that expires and can be revoked', async ({ page }) => {
  const call = await apiOf();
  const tokens = async () => (await call('JoinTokens/ListJoinTokens', {})).tokens;
  const before = (await tokens()).map(({ id }) => id);
  const permanent = (await call('Cluster/JoinToken', {})).token;
  await signIn(page);
  await page.goto(`${cluster?.env}/cluster`);
  await page.getByRole('button', { name: 'Add node' }).click();
  await page.getByLabel('New node address').fill('127.0.0.1');
  await page.getByRole('button', { name: 'Generate command' }).click();
  const dialog = page.getByRole('dialog');
  await expect(dialog).toContainText('YUNBASE_JOIN_TOKEN=yb1.');
  await expect(dialog).not.toContainText(permanent);
  await page.keyboard.press('Escape');
  const created = (await tokens()).filter(({ id }) => !before.includes(id));
  expect(created.map(({ createdAtMs, expiresAtMs }) => expiresAtMs - createdAtMs)).toEqual([3_600_000]);

  for (const id of [created[0]?.id ?? '', 'permanent']) {
    await page.getByRole('row', { name: id }).getByRole('button', { name: 'Revoke' }).click();
    await dialog.getByRole('button', { name: 'Revoke' }).click();
    await expect(dialog).toHaveCount(0);
  }
  expect((await tokens()).map(({ id }) => id)).toEqual(before);
  await expect.poll(async () => (await call('Cluster/JoinToken', {})).token).not.toBe(permanent);
});
