import type { Page } from '@playwright/test';
import { Failure } from '../fake.ts';
import type { View } from './index.ts';

const KEY = /Keyboard shortcuts|键盘快捷键/;

/** The rail; on a small screen it comes when it is asked for. */
async function openRail(page: Page): Promise<void> {
  await page.locator('h1').waitFor();
  const button = page.getByRole('button', { name: /Open menu|打开菜单/ });
  if (await button.isVisible()) await button.click();
}

export const views: View[] = [
  { name: 'shell-rail', path: '{env}/settings', prepare: openRail },
  {
    name: 'shell-environments',
    path: '{env}/settings',
    prepare: async (page) => {
      await openRail(page);
      await page.getByRole('button', { name: /^(Environment|环境) demo/ }).click();
    },
  },
  {
    name: 'shell-you',
    path: '{env}/settings',
    prepare: async (page) => {
      await openRail(page);
      await page.getByRole('button', { name: 'ann' }).click();
    },
  },
  {
    name: 'shell-palette',
    path: '{env}/settings',
    answers: {
      'Data/Execute': ({ find }) => ({
        id: 0,
        leader: '',
        ...(find
          ? { found: { documents: [], next: '' } }
          : { described: { documents: [{ name: 'orders' }, { name: '<b>odd</b> \u202eevil\u202c' }] } }),
      }),
    },
    prepare: async (page) => {
      await page.keyboard.press('Control+k');
      await page.getByRole('combobox', { name: /collections|集合/ }).fill('o');
    },
  },
  {
    name: 'shell-keys',
    path: '{env}/settings',
    prepare: async (page) => {
      await page.locator('h1').waitFor();
      await page.keyboard.press('?');
      await page.getByRole('dialog', { name: KEY }).waitFor();
    },
  },
  { name: 'shell-nowhere', path: '{env}/nowhere' },
  {
    name: 'shell-down',
    path: '{env}/home',
    answers: {
      'Cluster/Status': () => new Failure(503, { code: 'unavailable', message: 'no node answers', reason: 'UNREACHABLE' }),
    },
    // The rail says it, too, and comes first.
    prepare: (page) =>
      page
        .getByText(/No nodes are responding|所有节点均无响应/)
        .last()
        .waitFor(),
  },
  ...['Controls', 'Messages', 'Figures', 'Values and code', 'DataGrid: a million rows'].map(
    (name, at): View => ({
      name: `gallery-${at + 1}`,
      path: 'gallery',
      isSignedOut: true,
      prepare: async (page) => {
        await page.locator('.cm-content').first().waitFor();
        await page.getByRole('heading', { name, exact: true }).evaluate((heading) => heading.scrollIntoView({ block: 'start' }));
      },
    }),
  ),
];
