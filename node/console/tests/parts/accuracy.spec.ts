// What the console says is so, and it leaves a way out.
import type { EraseUserRequest } from '../../src/api/types.ts';
import { expect, expectFits, test } from '../console.ts';
import { dataTools } from '../dataTools.ts';
import { asOperator, Failure, fake } from '../fake.ts';
import { deleted } from '../lifecycle.ts';
import { policy } from '../policy.ts';
import { status } from '../status.ts';
import { answers as access } from '../views/access.ts';
import { answers as functions } from '../views/functions.ts';
import { lin, answers as users } from '../views/users.ts';

const described = (...documents: Record<string, unknown>[]) => ({ id: 0, leader: '', described: { documents } });

const quotaRefusal = {
  fix: 'raise_quota',
  subject: 'env.calls_per_day',
  reason: '',
  caution: '',
  count: 3,
  lastAtMs: 1,
  requestId: '',
  edits: [],
};

test('a status that cannot be read is not replaced by the last one', async ({ page, allowed }) => {
  allowed.push(/504/);
  let isLost = false;
  const timeout = new Failure(504, { code: 'deadline_exceeded', message: 'no majority' });
  await fake(page, { 'Cluster/Status': () => (isLost ? timeout : status({ down: [3] })) });
  await asOperator(page);
  await page.goto('demo/cluster');
  await expect(page.getByText('The cluster remains available')).toBeVisible();
  isLost = true;
  await expect(page.getByRole('link', { name: 'The status cannot be read' })).toBeVisible();
  await expect(page.getByText('The cluster remains available')).toHaveCount(0);
  await expect(page.getByRole('link', { name: /^Up Node/ })).toHaveCount(0);
});

test('without a majority, the status is shown after the access token has expired', async ({ page, allowed }) => {
  allowed.push(/504/);
  await fake(page, {
    'Operators/Refresh': () => new Failure(504, { code: 'deadline_exceeded', message: 'no majority' }),
    'Cluster/Status': () => ({ ...status({ down: [2, 3] }), healthy: false }),
  });
  await asOperator(page);
  await page.clock.setFixedTime(Date.now() + 3_600_000);
  await page.goto('demo/cluster');
  await expect(page.getByRole('link', { name: /^1 of 3 nodes are up/ })).toBeVisible();
  await expect(page.getByText('The cluster remains available')).toHaveCount(0);
});

test('a role in a deleted environment keeps its scope', async ({ page }) => {
  await fake(page, { ...access, 'Cluster/ListEnvironments': () => ({ environments: [{ name: 'demo', group: 1 }] }) });
  await asOperator(page);
  await page.goto('demo/access/operators/chen.wei');
  await page.getByRole('button', { name: 'Change roles' }).click();
  await expect(page.getByRole('dialog').getByLabel('Scope').nth(1).locator('option:checked')).toHaveText('staging (deleted)');
});

test('the home page of a deleted environment leads to its restore', async ({ page, allowed }) => {
  allowed.push(/404/);
  await fake(page, {
    'Data/Execute': () => new Failure(404, { code: 'not_found', message: 'environment `demo` does not exist' }),
    'Deletions/ListDeletedEnvironments': () => ({ environments: [deleted('demo')] }),
  });
  await asOperator(page);
  await page.goto('demo');
  await page.getByRole('link', { name: 'Restore it' }).click();
  await expect(page.getByRole('button', { name: 'Restore demo' })).toBeVisible();
});

test('the home page lists calls that failed on a quota', async ({ page }) => {
  await fake(page, { 'Traces/ListRefusals': () => ({ refusals: [quotaRefusal], omitted: 0, silentNodes: [] }) });
  await asOperator(page);
  await page.goto('demo');
  await expect(page.getByText('Quotas that were used up')).toBeVisible();
  await expect(page.getByText('No request has failed so far')).toHaveCount(0);
});

test('an AppSecret that is not verified is pointed out when the page is opened', async ({ page }) => {
  await fake(page, {
    ...users,
    'Wechat/VerifyAppSecret': () => ({ verdict: 'blocked', message: 'the address is not allowed', errcode: 40_164 }),
  });
  await asOperator(page);
  await page.goto('demo/wechat');
  await expect(page.getByText('The AppSecret of wx8f3a1c05d2e97b64 is not verified')).toBeVisible();
});

test('the removal of a WeChat identity names its effect', async ({ page }) => {
  const addresses = [{ address: 'wechat:oLin', isFormer: false, changedAtMs: 1 }];
  await fake(page, { ...users, 'UserAddresses/ListUserAddresses': () => ({ uid: lin.uid, addresses }) });
  await asOperator(page);
  await page.goto(`demo/users/${lin.uid}`);
  await page.getByRole('button', { name: 'Remove address' }).click();
  await expect(page.getByRole('dialog')).toContainText('The next sign-in with this account creates a new user');
});

test('an operator gets her present roles, and can leave if they open no environment', async ({ page }) => {
  await fake(page, {
    'Cluster/ListEnvironments': () => ({ environments: [] }),
    'Operators/WhoAmI': () => ({
      operator: 'ann',
      roles: [{ role: 'viewer', env: 'gone' }],
      secretId: '',
      env: '',
      session: '',
      readOnly: false,
    }),
  });
  await asOperator(page);
  await page.goto('');
  await expect(page.getByRole('heading', { name: 'No environment' })).toBeVisible();
  await page.getByRole('button', { name: 'Sign out' }).click();
  await expect(page.getByRole('heading', { name: 'Sign in' })).toBeVisible();
});

test('the data of a WeChat user outlasts her deletion, and can be erased by her id', async ({ page }) => {
  const asked: EraseUserRequest[] = [];
  await fake(page, {
    ...users,
    'PersonalData/EraseUser': (request) => {
      asked.push(request);
      return { uid: '', owners: [], collections: [], functions: [], silentNodes: [], mentions: [], wasDisabled: false };
    },
  });
  await asOperator(page);
  await page.goto('demo/users');
  await page.getByText('王磊').first().click();
  await page.getByRole('button', { name: 'Delete', exact: true }).click();
  await expect(page.getByRole('alertdialog')).toContainText('the user owns them again');

  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto('demo/users');
  await page.getByRole('button', { name: 'Former user' }).click();
  await expectFits(page);
  await page.getByLabel('User ID or OpenID').fill('oWang');
  await page.getByRole('button', { name: 'Show what remains' }).click();
  await expect(page.getByRole('heading', { name: 'Erase this user?' })).toBeVisible();
  await page.getByLabel('Type oWang to confirm').fill('oWang');
  await page.getByRole('button', { name: 'Erase', exact: true }).click();
  await expect(page.getByText('User erased')).toBeVisible();
  expect(asked.filter(({ dryRun }) => !dryRun).map(({ user }) => user)).toEqual(['oWang']);
});

test('a call as a user keeps its user, and has its output without traces', async ({ page }) => {
  await fake(page, {
    ...functions,
    'Trials/CallAsUser': () => ({ requestId: 'r', code: '', message: '', result: '1' }),
    'Traces/GetTrace': () => ({ spans: [], calls: [], omitted: 0, keepsPayloads: false, silentNodes: [] }),
  });
  await asOperator(page);
  await page.goto('demo/functions/pay-order/test');
  const user = page.getByRole('combobox', { name: 'Run as user' });
  await user.fill('annie');
  await user.blur();
  await page.getByRole('tab', { name: 'Triggers' }).click();
  await page.getByRole('tab', { name: 'Test' }).click();
  await expect(user).toHaveValue('annie');
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await expect(page.locator('a[href*="/logs?request="]')).toBeVisible();
});

test('a rule without a function, and a timer that closes its function, are pointed out', async ({ page }) => {
  const info = { name: 'login', variables: {}, secrets: [], updatedAtMs: 0 };
  await fake(page, {
    ...functions,
    'Functions/Describe': () => ({ function: info, versions: [] }),
    'Policies/GetPolicy': () => policy('production', { 'invoke.pay-order': 'true', 'invoke.logn': 'true' }),
  });
  await asOperator(page);
  await page.goto('demo/policy');
  await expect(page.getByRole('listitem').filter({ hasText: 'no function has this name' })).toContainText('invoke.logn');
  await page.goto('demo/functions/login/triggers');
  await page.getByRole('button', { name: 'Add', exact: true }).first().click();
  await expect(page.getByRole('dialog')).toContainText('users can no longer call this function');
});

test('rules are shown by their constants, and as yunbase.json declares them', async ({ page }) => {
  await fake(page, dataTools);
  await asOperator(page);
  await page.goto('demo/data/todos/rules');
  await page.getByRole('radio', { name: /^Read-only ADMINWRITE/ }).check();
  await page.getByRole('button', { name: 'Save' }).click();
  await expect(page.getByRole('dialog')).toContainText('"todos": {"rules":"ADMINWRITE"}');
});

test('a unique index over duplicates names two documents, and the missing field', async ({ page, allowed }) => {
  allowed.push(/409/);
  const group = { _id: [null], count: 2, absent: 2, one: 'first', other: 'second' };
  await fake(page, {
    'Data/Execute': ({ createIndex, aggregate, find, listCollections }) => {
      if (createIndex)
        return new Failure(409, { code: 'already_exists', reason: 'DATABASE_DUPLICATE_WRITE', message: 'duplicate' });
      if (!aggregate && !find) return listCollections ? described({ name: 'todos' }) : described();
      return {
        id: 0,
        leader: '',
        found: { documents: JSON.stringify(aggregate ?? '').includes('$group') ? [group] : [], next: '' },
      };
    },
  });
  await asOperator(page);
  await page.goto('demo/data/todos/indexes');
  await page.getByRole('button', { name: 'New index' }).first().click();
  const field = page.getByRole('dialog').locator('input[role=combobox]').first();
  await field.fill('phone');
  await field.blur();
  await page.getByRole('button', { name: 'Create', exact: true }).click();
  await expect(page.getByRole('dialog')).toContainText(/phone = null.*first, second.*counts as null/s);
});

test('doctor counts what did not work, as the command line does', async ({ page }) => {
  const finding = { check: 'development_cluster', node: 0, env: '', subject: '', problem: '', fix: '' };
  await fake(page, {
    'Doctor/Diagnose': () => ({ findings: [finding] }),
    'Traces/ListRefusals': ({ env }) => ({ refusals: env === 'demo' ? [quotaRefusal] : [], omitted: 0, silentNodes: [] }),
  });
  await asOperator(page);
  await page.goto('demo/doctor');
  await expect(page.getByText('1 problem found')).toBeVisible();
  await page.getByRole('link', { name: 'What did not work in the app of demo: 1' }).click();
  await expect(page.getByText('Quotas that were used up')).toBeVisible();
});

test('a space at the end of a collection name is visible', async ({ page }) => {
  await fake(page, { 'Data/Execute': () => described({ name: 'old orders' }, { name: 'orders ' }) });
  await asOperator(page);
  await page.goto('demo/data');
  await expect(page.getByRole('table').locator('[data-point="U+0020"]')).toHaveCount(1);
});
