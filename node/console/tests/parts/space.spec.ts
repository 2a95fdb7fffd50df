import { expect, expectAccessible, expectFits, prefer, test } from '../console.ts';
import { asOperator, fake } from '../fake.ts';
import { nodeSpace } from '../space.ts';

const MIB = 1024 ** 2;

test('the home page says why writes are refused, and leads to what takes the space', async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await prefer(page, { language: 'zh' });
  const nodes = [nodeSpace(1, { state: 'nearly_full' }), nodeSpace(2, { state: 'full', freeBytes: 200 * MIB })];
  await fake(page, { 'Space/GetSpace': () => ({ nodes }) });
  await asOperator(page);
  await page.goto('demo/home');
  const note = page.getByRole('alert');
  await expect(note).toContainText(/节点 2 的磁盘已满.*200\sMiB.*256\sMiB/);
  await expect(note.getByRole('link', { name: '清除已删除的文件' })).toHaveAttribute('href', /files\?tab=deleted$/);
  await note.getByRole('link', { name: '查看空间占用' }).click();
  const disk = page.getByRole('region', { name: '节点 2 的磁盘' });
  await expect(disk).toContainText(/已满.*文件24\sGiB.*其他程序8\sGiB/);
  await expect(disk.getByRole('link', { name: 'prod/orders' })).toHaveAttribute('href', /prod\/data\/orders$/);
  await expect(page.getByText('节点 3 未上报')).toBeVisible();
  await expectFits(page);
  await expectAccessible(page);
});

for (const [name, text, links] of [
  ['data_dir', 'refuses even sign-ins and deletions', 1],
  ['chunk_dirs', 'you can still sign in and delete', 3],
] as const) {
  test(`the home page says whether deletions work when ${name} has no space at all`, async ({ page }) => {
    await fake(page, { 'Space/GetSpace': () => ({ nodes: [nodeSpace(1, { name, state: 'full', freeBytes: 0 })] }) });
    await asOperator(page);
    await page.goto('demo/home');
    await expect(page.getByRole('alert')).toContainText(text);
    await expect(page.getByRole('alert').getByRole('link')).toHaveCount(links);
  });
}

test('the cluster page has the days left of each disk and the traffic of all nodes', async ({ page }) => {
  const growing = { growthBytesPerDay: 500 * MIB, daysLeft: 40 };
  const nodes = [nodeSpace(1), nodeSpace(2, growing), nodeSpace(3, { growthBytesPerDay: -5 })];
  await fake(page, { 'Space/GetSpace': () => ({ nodes }) });
  await asOperator(page);
  await page.goto('demo/cluster');
  await expect(page.getByRole('region', { name: /^Disk of node/ })).toContainText([
    /Unknown/,
    /40, at 500\sMiB a day/,
    /Not growing/,
  ]);
  await expect(page.getByRole('region', { name: 'Outbound traffic' }).locator('tbody tr')).toHaveText([
    /^Files21\sGiB70%2\.09 Mbit\/s$/,
    /^Database6\sGiB20%/,
    /^Between nodes3\sGiB10%/,
  ]);
});
