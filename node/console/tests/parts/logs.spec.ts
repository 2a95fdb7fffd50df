import { expect, expectAccessible, expectFits, test } from '../console.ts';
import { type Answers, asOperator, fake } from '../fake.ts';
import { events } from '../figures.ts';
import { acts, calls, denials } from '../logEntries.ts';
import { span } from '../views/traces.ts';

// The same for whoever opens the same address.
const made = calls();
const answers: Answers = {
  'Functions/Logs': ({ requestId }) => made.filter((call) => !requestId || call.requestId === requestId),
  'Cluster/RecentDenials': () => ({ denials: denials() }),
  'Audit/ReadAudit': ({ env }) => ({ entries: env ? acts() : [] }),
  'Insight/Events': () => ({ events: events() }),
};

test('whoever draws over the histogram sees that time, and can go back', async ({ page }) => {
  await fake(page, answers);
  await asOperator(page);
  await page.goto('demo/logs?live=0');
  const shown = page.getByRole('status').filter({ hasText: /of \d+ records/ });
  // The sources of the records load separately.
  const all = '170 of 170 records';
  await expect(shown).toHaveText(all);
  const box = await page.getByRole('img', { name: /records over time/ }).boundingBox();
  if (!box) throw new Error('the histogram is not there');
  await page.mouse.move(box.x + box.width * 0.3, box.y + 20);
  await page.mouse.down();
  await page.mouse.move(box.x + box.width * 0.5, box.y + 20, { steps: 4 });
  await page.mouse.up();
  await expect(page).toHaveURL(/from=\d+&to=\d+/);
  await expect(shown).not.toHaveText(all);
  await expect(page.getByRole('log').getByRole('button').first()).toBeVisible();
  await page.goBack();
  await expect(shown).toHaveText(all);
});

test('facets, search and an open record are in the address', async ({ page, context }) => {
  await fake(page, answers);
  await asOperator(page);
  await page.goto('demo/logs?live=0');
  const facets = page.getByRole('region', { name: 'Filters' });
  await facets.getByRole('checkbox', { name: 'Error' }).check();
  await facets.getByRole('checkbox', { name: 'checkout' }).check();
  await page.getByRole('searchbox').fill('UNDEFINED');
  const rows = page.getByRole('log').getByRole('button', { expanded: false });
  await expect(rows.first()).toContainText('TypeError: cannot read properties of undefined');
  await rows.first().click();
  await expect(page.getByRole('log')).toContainText('paid');
  await expectAccessible(page);

  const colleague = await context.newPage();
  await fake(colleague, answers);
  await asOperator(colleague);
  await colleague.goto(page.url());
  await expect(colleague.getByRole('checkbox', { name: 'Error' })).toBeChecked();
  await expect(colleague.getByRole('searchbox')).toHaveValue('UNDEFINED');
  await expect(colleague.getByRole('log').getByRole('button', { expanded: true })).toHaveCount(1);
});

test('a search that stops early says so, and is continued', async ({ page }) => {
  const stoppedMs = Date.now() - 600_000;
  const old = made.slice(0, 1).map((call) => ({ ...call, startedAtMs: stoppedMs - 1000, outcome: 'FAILED', message: 'rare' }));
  await fake(page, {
    ...answers,
    'Traces/SearchFunctionLogs': ({ untilMs }) =>
      untilMs === stoppedMs ? old.map((entry) => ({ entry, continueUntilMs: 0 })) : [{ continueUntilMs: stoppedMs }],
  });
  await asOperator(page);
  await page.goto('demo/logs?live=0&everywhere=1&text=rare');
  await expect(page.getByText('Older calls were not searched.')).toBeVisible();
  await page.getByRole('button', { name: 'Search older calls' }).click();
  await expect(page.getByRole('log')).toContainText('rare');
  await expect(page.getByText('Older calls were not searched.')).toHaveCount(0);
});

test('a page that stands still counts what comes, and a request is shown by itself', async ({ page }) => {
  const all = denials();
  await fake(page, { ...answers, 'Functions/Logs': () => [], 'Cluster/RecentDenials': () => ({ denials: all }) });
  await asOperator(page);
  await page.setViewportSize({ width: 360, height: 740 });
  await page.goto('demo/logs');
  const rows = page.getByRole('log').getByRole('button').filter({ hasText: 'Denied' });
  await expect(rows).toHaveCount(3);
  await expectFits(page);
  await page.keyboard.press('p');
  const [first] = all;
  if (first) all.push({ ...first, atMs: Date.now() + 1_000, requestId: 'new' });
  await expect(page.getByRole('button', { name: '1 new' })).toBeVisible();
  await expect(rows).toHaveCount(3);
  await page.getByRole('button', { name: '1 new' }).click();
  await expect(rows).toHaveCount(4);

  await rows.last().click();
  await page.getByRole('link', { name: 'View all logs for this request' }).click();
  await expect(page).toHaveURL(/request=new/);
  await expect(rows).toHaveCount(1);
  await expectAccessible(page);
});

test('a viewer sees what is open to him, and why the rest is not', async ({ page }) => {
  await fake(page, answers);
  await asOperator(page, 'viewer');
  await page.goto('demo/logs?range=week');
  await expect(page.getByRole('note')).toContainText('Not shown: Functions, Rule denials.');
  await expect(page.getByRole('log')).toContainText('Node 3 stopped responding');
});

test('the index link of a join leads to the joined collection', async ({ page }) => {
  const join = span({ code: 'SERVER_TIMEOUT', target: 'orders', fix: 'add_index', subject: 'users' });
  await fake(page, {
    'Traces/GetTrace': () => ({ spans: [join], calls: [], omitted: 0, keepsPayloads: false, silentNodes: [] }),
  });
  await asOperator(page);
  await page.goto('demo/logs/trace/join');
  await expect(page.getByRole('link', { name: 'Add an index' })).toHaveAttribute('href', /data\/users\/indexes$/);
});
