// What the tests run on: which browser, and which cluster if any.
import { existsSync, readFileSync } from 'node:fs';
import type { LaunchOptions } from '@playwright/test';

/** `dev.json` as `yunbase dev` writes it. */
export interface Cluster {
  env: string;
  http: string[];
  secretId: string;
  secretKey: string;
  operator: { username: string; password: string };
  nodes: { id: number; pid: number; http: string }[];
}

const file = process.env.YUNBASE_DEV_JSON;
export const cluster = file ? (JSON.parse(readFileSync(file, 'utf8')) as Cluster) : undefined;

const executablePath = [
  process.env.YUNBASE_CHROMIUM,
  '/usr/bin/chromium-headless-shell',
  '/usr/bin/chromium',
  '/usr/bin/google-chrome',
].find((path) => path && existsSync(path));

/** The machine's own Chromium. As root it cannot have its sandbox; and to play a graphics card takes more time than to paint. */
export const chromium: LaunchOptions = {
  ...(executablePath ? { executablePath } : {}),
  args: ['--disable-gpu', ...(process.getuid?.() === 0 ? ['--no-sandbox'] : [])],
};

/** Whether speed targets are checked: `deploy/benchmark responsiveness` sets it. */
export const isBenchmark: boolean = Boolean(process.env.YUNBASE_BENCH);
