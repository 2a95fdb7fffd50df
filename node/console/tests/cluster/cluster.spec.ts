import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readlinkSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import { addOperator, apiOf, type Call } from '../api.ts';
import { expect, expectAccessible, expectFits, prefer, signIn, test } from '../console.ts';
import { cluster } from '../environment.ts';

const env = cluster?.env ?? '';
const HOSTILE = `<img src=x onerror=alert(1)> 'a"$(b) \u202eevil\u200b`;

/** A port of this machine that nobody uses. */
const freePort = () =>
  new Promise<number>((resolve) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const address = server.address();
      server.close(() => resolve(typeof address === 'object' && address ? address.port : 0));
    });
  });

/** Runs the command that the page shows for a new machine, on this one: with the binary, a folder and ports of its own. */
async function runOnNewMachine(command: string, folder: string): Promise<ChildProcess> {
  const binary = readlinkSync(`/proc/${cluster?.nodes[0]?.pid}/exe`);
  const own = command
    .replace('yunbase serve', `exec ${binary} serve --exit-with-parent --s3-address ''`)
    .replace('/var/lib/yunbase', folder)
    .replace('127.0.0.1:7600', `127.0.0.1:${await freePort()}`)
    .replace('127.0.0.1:7601 ', `127.0.0.1:${await freePort()} `);
  return spawn('bash', ['-c', own], { stdio: 'ignore' });
}

/** Takes out what a test has added and not removed, so that others find the nodes that they know. */
async function removeNewNodes(call: Call): Promise<void> {
  const known = new Set(cluster?.nodes.map(({ id }) => id));
  const { nodes } = await call('Cluster/Status', {});
  for (const { id } of nodes.filter((node) => !known.has(node.id))) {
    await expect
      .poll(async () => (await call('Cluster/RemoveNode', { node: id })).state, { timeout: 120_000, intervals: [1_000] })
      .toBe('REMOVED');
  }
}

const open = async (page: Page, path = `${env}/cluster`) => {
  await signIn(page);
  await page.goto(path);
  await expect(page.getByRole('heading', { level: 1 })).toBeVisible();
};

test('nodes, groups and events are there, and the leadership moves', async ({ page, allowed }) => {
  const call = await apiOf();
  const { nodes, groups } = await call('Cluster/Status', {});
  const group = groups.find(({ id, leader }) => id > 0 && leader > 0);
  const heir = group?.replicas.find(({ node, voter, reachable }) => voter && reachable && node !== group.leader)?.node;
  if (!group || !heir) throw new Error('no group can change its leader');
  await open(page);
  for (const { id, httpAddress } of nodes) {
    await expect(page.getByRole('link', { name: new RegExp(`^Up Node ${id} `) })).toContainText(httpAddress);
  }
  await expectAccessible(page);

  const cells = page.getByRole('row', { name: new RegExp(`^${group.id} `) }).getByRole('cell');
  await page.getByRole('button', { name: `Transfer leadership of group ${group.id}`, exact: true }).click();
  await expect(page.getByRole('dialog')).toContainText('Safe: this replica is up to date.');
  // The balancer of a new cluster may move the leadership at the same moment, and the request is then refused.
  allowed.push(/400.*TransferLeader/);
  await expect(async () => {
    await page.getByRole('button', { name: `Transfer to node ${heir}` }).click();
    await expect(page.getByRole('dialog')).toHaveCount(0);
  }).toPass();
  await expect(cells.nth(nodes.findIndex(({ id }) => id === heir))).toContainText('Leader');
  await expect(page.getByText(`Node ${heir} became leader of group ${group.id} (term`).first()).toBeVisible();
});

test('a machine joins by the command of the page, and is removed by its name', async ({ page }) => {
  test.setTimeout(400_000);
  const call = await apiOf();
  const folder = mkdtempSync(join(tmpdir(), 'yunbase-joins-'));
  let started: ChildProcess | undefined;
  try {
    await open(page);
    await page.getByRole('button', { name: 'Add node' }).click();
    await page.getByLabel('New node address').fill('127.0.0.1');
    await page.getByLabel('Zone').fill(HOSTILE);
    await page.getByRole('button', { name: 'Generate command' }).click();
    const command = page.getByRole('dialog').getByRole('code');
    await expect(command).toContainText('YUNBASE_JOIN_TOKEN=yb1.');
    await expectAccessible(page);
    started = await runOnNewMachine((await command.textContent()) ?? '', folder);
    const welcome = page.getByText(/Node \d+ has joined/);
    await expect(welcome).toBeVisible({ timeout: 60_000 });
    const id = /\d+/.exec((await welcome.textContent()) ?? '')?.[0];
    await page.getByRole('button', { name: 'Done' }).click();
    await expect(page.getByText(`Node ${id} joined the cluster`)).toBeVisible();

    const card = page.getByRole('link', { name: new RegExp(`^Up Node ${id} `) });
    await expect(card).toContainText('<img src=x onerror=alert(1)>');
    await expect(card.locator('[data-point="U+202E"]')).toBeVisible();
    await expect(page.locator('img[src]')).toHaveCount(0);
    await card.click();
    const panel = page.getByRole('complementary', { name: `Node ${id}` });
    await expect(panel).toContainText('Safe to stop temporarily');
    await expectAccessible(page);

    await panel.getByRole('button', { name: 'Remove node' }).click();
    const question = page.getByRole('alertdialog');
    await expect(question).toContainText('Its cluster identity');
    const remove = question.getByRole('button', { name: 'Remove', exact: true });
    await expect(remove).toHaveAttribute('aria-disabled', 'true');
    const address = (await call('Cluster/Status', {})).nodes.find((node) => node.id === Number(id))?.httpAddress ?? '';
    await question.getByRole('textbox').fill(address);
    await remove.click();
    await expect(panel.getByText(`Node ${id} does not exist`)).toBeVisible({ timeout: 200_000 });
    await expect(page.getByText(`Node ${id} was removed from the cluster`).first()).toBeVisible();
  } finally {
    await removeNewNodes(call);
    started?.kill();
    rmSync(folder, { recursive: true, force: true });
  }
});

test('a viewer sees everything and may change nothing', async ({ page }) => {
  const viewer = await addOperator(await apiOf(), 'viewer');
  await signIn(page, viewer);
  await page.goto(`${env}/cluster/1`);
  const panel = page.getByRole('complementary', { name: 'Node 1' });
  await expect(panel).toContainText('File storage');
  for (const button of [
    page.getByRole('button', { name: 'Add node' }),
    page.getByRole('button', { name: /^Transfer leadership of group/ }).first(),
    panel.getByRole('button', { name: 'Remove node' }),
  ]) {
    await expect(button).toHaveAttribute('aria-disabled', 'true');
  }
  await page.getByRole('button', { name: 'Add node' }).focus();
  await expect(page.getByRole('tooltip')).toContainText('You do not have permission to manage the cluster');
});

test('集群页面使用中文', async ({ page }) => {
  await prefer(page, { language: 'zh', theme: 'dark' });
  await page.setViewportSize({ width: 360, height: 740 });
  await open(page);
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('集群');
  await expect(page.getByRole('heading', { name: '云函数沙箱' })).toBeVisible();
  await expectFits(page);
  await page.getByRole('link', { name: /^在线 节点 1 / }).click();
  await expect(page.getByRole('complementary', { name: '节点 1' })).toContainText('可以安全停机');
  await expectAccessible(page);
});
