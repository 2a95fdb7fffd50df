import { expect, expectAccessible, expectFits, test } from '../console.ts';
import { asOperator, Failure, fake } from '../fake.ts';
import { history, status } from '../status.ts';

test('the leadership moves where somebody wants it', async ({ page }) => {
  const leaders = [1, 2, 3, 1, 2];
  await fake(page, {
    'Cluster/Status': () => status({ leaders }),
    'Insight/Events': () => ({ events: history() }),
    'Cluster/TransferLeader': ({ group = 0, node = 0 }) => {
      leaders[group] = node;
      return {};
    },
  });
  await asOperator(page);
  await page.goto('demo/cluster');
  const cells = page.getByRole('row', { name: /^3 staging/ }).getByRole('cell');
  await expect(cells.nth(0)).toContainText('Leader');
  await expect(page.getByText('Node 3 had stopped responding.').first()).toBeVisible();
  await expectAccessible(page);

  await page.getByRole('button', { name: 'Transfer leadership of group 3' }).click();
  await expect(page.getByRole('dialog')).toContainText('Safe: this replica is up to date.');
  await expectAccessible(page);
  await page.getByRole('button', { name: 'Transfer to node 2' }).click();
  await expect(page.getByRole('dialog')).toHaveCount(0);
  await expect(cells.nth(1)).toContainText('Leader');
  await expect(cells.nth(0)).toContainText('Voter');

  await page.getByRole('button', { name: 'Transfer leadership of group 4' }).click();
  await expect(page.getByRole('button', { name: 'Transfer to node 3' })).toHaveAttribute('aria-disabled', 'true');
  await expect(page.getByRole('dialog')).toContainText('this replica is 3200 log entries behind');
});

test('an unfit node is named with its fault', async ({ page }) => {
  await fake(page, {
    'Cluster/Status': () => ({
      ...status({}),
      condition: { state: 'degraded', faults: [{ node: 2, fault: 'clock' }], fullNodes: [] },
    }),
    'Insight/Events': () => ({ events: [] }),
  });
  await asOperator(page);
  await page.goto('demo/cluster');
  await expect(page.getByRole('region', { name: 'Health' })).toContainText(/Node 2 has a fault.*The clock of node 2 differs/);
});

test('the cluster has the last word on who may go', async ({ page, allowed }) => {
  allowed.push(/412|400/);
  let refuses = true;
  let leaving = 0;
  await fake(page, {
    'Cluster/Status': () => status({ leaving, nodes: 4 }),
    'Insight/Events': () => ({ events: [] }),
    'Cluster/RemoveNode': ({ node = 0, dryRun }) => {
      const rest = { groups: [1, 4], groupsWithFiles: [1], missingCopies: 7, olderUploads: 0, problems: [] };
      if (refuses) return new Failure(400, { code: 'failed_precondition', message: 'group 1 would lose its quorum' });
      if (!dryRun) leaving = node;
      return { ...rest, state: leaving ? 'LEAVING' : 'POSSIBLE' };
    },
  });
  await asOperator(page);
  await page.goto('demo/cluster/3');
  const panel = page.getByRole('complementary', { name: 'Node 3' });
  await expect(panel).toContainText('can still tolerate one node failure');
  await panel.getByRole('button', { name: 'Remove node' }).click();
  await expect(panel.getByRole('alert')).toContainText('group 1 would lose its quorum');

  refuses = false;
  await panel.getByRole('button', { name: 'Remove node' }).click();
  const question = page.getByRole('alertdialog');
  await expect(question).toContainText('Its replicas of 5 groups');
  await expectAccessible(page);
  await question.getByRole('textbox').fill('10.0.0.3:7600');
  await question.getByRole('button', { name: 'Remove', exact: true }).click();
  await expect(panel).toContainText('Groups 1, 4 still have a replica on this node');
  await expect(panel).toContainText('7 chunks left to copy');
});

test('a new node gets its command, and is welcomed', async ({ page }) => {
  let nodes = 3;
  await fake(page, {
    'Cluster/Status': () => status({ nodes }),
    'Insight/Events': () => ({ events: [] }),
    'JoinTokens/CreateJoinToken': () => ({
      token: 'yb1.c.s.00',
      info: { id: '5ec2e7c0ffee', createdAtMs: Date.now(), expiresAtMs: Date.now() + 3_600_000 },
    }),
  });
  await asOperator(page);
  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto('demo/cluster');
  await expect(page.getByRole('link', { name: /^Up Node 1/ })).toBeVisible();
  await expectFits(page);
  await page.getByRole('button', { name: 'Add node' }).click();
  await expect(page.getByText('yunbase setup --grow')).toBeVisible();
  await page.getByLabel('New node address').fill('10.0.0.4');
  await page.getByRole('button', { name: 'Generate command' }).click();
  await expect(page.getByText('YUNBASE_JOIN_TOKEN=yb1.c.s.00 \\ yunbase serve')).toBeVisible();
  await expectFits(page);
  await expectAccessible(page);
  nodes = 4;
  await expect(page.getByText('Node 4 has joined.')).toBeVisible();
  await expect(page.getByText('YUNBASE_JOIN_TOKEN')).toHaveCount(0);
});
