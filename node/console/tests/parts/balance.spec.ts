import { move, unbalanced } from '../balance.ts';
import { expect, expectAccessible, test } from '../console.ts';
import { asOperator, fake } from '../fake.ts';

test('an owner turns on balancing, sets the number of groups and moves an environment', async ({ page }) => {
  const balance = { ...unbalanced };
  const moves = [move('prod', 'failed')];
  await fake(page, {
    'Placement/GetBalance': () => balance,
    'Placement/ListMoves': () => ({ moves }),
    'Placement/SetBalancing': ({ automatic = false }) => {
      balance.automatic = automatic;
      return {};
    },
    'Placement/SetGroupCount': ({ count = 0 }) => {
      balance.groupCount = count;
      return { created: 0 };
    },
    'Placement/MoveEnvironment': ({ env = '', group = 0 }) => {
      const moved = { ...move(env, 'done'), toGroup: group };
      moves.unshift(moved);
      return moved;
    },
  });
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  await asOperator(page);
  await page.goto('demo/cluster');
  await button('Balance').click();
  await expect(page.getByText('first 10 of 2,002 steps')).toBeVisible();
  await expect(page.getByRole('note')).toContainText('a node is unreachable');
  await expect(page.getByRole('row', { name: /^prod/ })).toContainText('group 2 has no leader');
  await expectAccessible(page);

  await button('Turn on').click();
  await expect(page.getByRole('row', { name: 'Group 3 Being emptied' })).toBeVisible();

  await button('Set number of groups').click();
  await page.getByRole('spinbutton').fill('0');
  await expect(button('Save')).toHaveAttribute('aria-disabled', 'true');
  await page.getByRole('spinbutton').fill('3');
  await button('Save').click();

  await button('Move environment').click();
  await expect(page.getByLabel('Target group').getByRole('option')).toHaveText([/Choose/, /Group 2/, /Group 3/]);
  await page.getByLabel('Target group').selectOption('3');
  await button('Move').click();
  await expect(page.getByRole('row', { name: 'demo 1 → 3 Done' })).toContainText('42');
});

test('a viewer cannot change the balance', async ({ page }) => {
  await fake(page);
  await asOperator(page, 'viewer');
  await page.goto('demo/cluster/balance');
  for (const name of ['Turn on', 'Set number of groups', 'Move environment']) {
    await expect(page.getByRole('button', { name })).toHaveAttribute('aria-disabled', 'true');
  }
});

test('an operator of one environment cannot see the balance', async ({ page }) => {
  await fake(page);
  await asOperator(page, 'developer', 'demo');
  await page.goto('demo/cluster/balance');
  await expect(page.getByText('requires a role for the whole cluster')).toBeVisible();
});
