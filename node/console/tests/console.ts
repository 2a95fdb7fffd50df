// What tests of the console import: `test`, which also fails on errors of the page and on requests to others, and helpers.
import AxeBuilder from '@axe-core/playwright';
import { test as base, expect, type Page } from '@playwright/test';
import type { SignInResponse } from '../src/api/types.ts';
import { cluster } from './environment.ts';
import { keepSession } from './fake.ts';

export { expect };

/** Errors that a test causes on purpose: `allowed.push(/503/)`. */
export const test = base.extend<{ allowed: RegExp[] }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright reads the names of fixtures from the pattern.
  allowed: async ({}, use) => use([]),
  page: async ({ page, baseURL, allowed }, use) => {
    const faults: string[] = [];
    const known = new Set([baseURL ?? '', ...(cluster?.http ?? [])].filter(Boolean).map((url) => new URL(url).host));
    page.on('console', (message) => {
      if (message.type() === 'error' || message.type() === 'warning')
        faults.push(`${message.text()} (${message.location().url})`);
    });
    page.on('pageerror', (error) => faults.push(String(error)));
    page.on('request', (request) => {
      const url = new URL(request.url());
      if (url.protocol.startsWith('http') && !known.has(url.host)) faults.push(`request to ${url.host}`);
    });
    await use(page);
    expect(faults.filter((fault) => !allowed.some((pattern) => pattern.test(fault)))).toEqual([]);
  },
});

export interface Visitor {
  language?: 'en' | 'zh';
  theme?: 'light' | 'dark';
}

/** What somebody has chosen in the console before. Call it before the page is opened. */
export async function prefer(page: Page, { language = 'en', theme = 'light' }: Visitor): Promise<void> {
  await page.addInitScript((value) => localStorage.setItem('yunbase.preferences', value), JSON.stringify({ language, theme }));
}

/** Signs in at the cluster of YUNBASE_DEV_JSON without the form. Call it before the page is opened. */
export async function signIn(page: Page, operator = cluster?.operator): Promise<void> {
  if (!operator || !cluster) throw new Error('YUNBASE_DEV_JSON names no cluster');
  const answer = await page.request.post(`${cluster.http[0]}/yunbase.v1.Operators/SignIn`, {
    data: { name: operator.username, password: operator.password },
  });
  expect(answer.ok(), await answer.text()).toBe(true);
  await keepSession(page, (await answer.json()) as SignInResponse);
}

/** No fault that keeps people from using the page. */
export async function expectAccessible(page: Page): Promise<void> {
  // What is announced names buttons that may be gone a moment later.
  const scan = new AxeBuilder({ page }).exclude('[data-live-announcer]');
  // By default, axe describes every element that passes, and opens a second page to merge results from frames of other origins.
  scan.options({ resultTypes: ['violations'] }).setLegacyMode();
  const { violations } = await scan.analyze();
  const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
  expect(serious.map(({ id, nodes }) => `${id}: ${nodes.map(({ target }) => target.join(' ')).join(', ')}`)).toEqual([]);
}

/** Nothing is cut at the sides of the window. */
export async function expectFits(page: Page): Promise<void> {
  const overflow = await page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
  expect(overflow).toBeLessThanOrEqual(0);
}
