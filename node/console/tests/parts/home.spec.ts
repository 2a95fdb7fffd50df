import { expect, expectAccessible, test } from '../console.ts';
import { asOperator, fake } from '../fake.ts';
import { status } from '../status.ts';
import { views } from '../views/home.ts';

const answers = views[0]?.answers;

for (const theme of ['light', 'dark'] as const) {
  test(`the first page is accessible when it is ${theme}`, async ({ page }) => {
    await page.emulateMedia({ colorScheme: theme });
    await fake(page, answers);
    await asOperator(page);
    await page.goto('demo/home');
    await expect(page.getByRole('region', { name: 'Slow queries' })).toBeVisible();
    await expectAccessible(page);
  });
}

test('a slow query proposes the index that it needs', async ({ page }) => {
  await fake(page, answers);
  await asOperator(page);
  await page.goto('demo/home');
  // The others have theirs.
  const button = page.getByRole('button', { name: 'Create index' });
  await expect(button).toHaveCount(1);
  await expect(page.getByText('complete only since')).toHaveCount(0);
  await button.click();
  await expect(page).toHaveURL(/\/data\/orders\/indexes\?fields=/);
  expect(new URL(page.url()).searchParams.get('fields')).toBe('{"paid":1,"at":-1}');
  await expect(page.getByRole('dialog')).toBeVisible();
});

test('the slow queries say since when they count if a node has just started', async ({ page }) => {
  const cluster = status();
  Object.assign(cluster.nodes[1] ?? {}, { uptimeS: 300 });
  await fake(page, { ...answers, 'Cluster/Status': () => cluster });
  await asOperator(page);
  await page.clock.setFixedTime(new Date(2024, 11, 19, 16, 5));
  await page.goto('demo/home');
  await expect(page.getByRole('region', { name: 'Slow queries' })).toContainText('orders');
  await expect(page.getByText('complete only since 19 Dec 2024, 16:00, when node 2 started')).toBeVisible();
});

for (const path of ['demo/home', 'demo/functions']) {
  test(`${path} says what a host lacks for functions, with the remedy`, async ({ page }) => {
    const cluster = status();
    cluster.nodes[1]?.functions?.protections.push(
      { name: 'host_user_namespaces', state: 'absent', why: 'switched off', fix: 'echo user.max_user_namespaces=10000' },
      { name: 'host_of_a_newer_node', state: 'absent', why: 'something new', fix: 'do this' },
    );
    await fake(page, { ...answers, 'Cluster/Status': () => cluster });
    await asOperator(page);
    await page.goto(path);
    const note = page.getByRole('note').filter({ hasText: 'Node 2 · The function sandbox cannot start' });
    await expect(note).toContainText('user.max_user_namespaces=10000');
    await expect(page.getByRole('note').filter({ hasText: 'something new; do this' })).toBeVisible();
    await expectAccessible(page);
  });
}
