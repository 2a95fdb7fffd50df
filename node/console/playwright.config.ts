// With YUNBASE_DEV_JSON (the `dev.json` of running nodes) the whole console is tested against them: `tests/cluster`.
// Without it the parts of the page are, against answers that the tests make up: `tests/parts`.
import { defineConfig } from '@playwright/test';
import { chromium, cluster, isBenchmark } from './tests/environment.ts';

const port = 5199;
// `deploy/test` runs each file by itself, and the first one builds the page for all.
const built = process.env.YUNBASE_CONSOLE_PARTS;
const site = JSON.stringify(built ?? 'test-results/site');
const preview = `npx vite preview --outDir ${site} --host 127.0.0.1 --port ${port} --strictPort`;
const serve = built ? preview : `npm run build-parts -- --outDir ${site} && ${preview}`;

export default defineConfig({
  testDir: cluster ? 'tests/cluster' : 'tests/parts',
  outputDir: cluster ? 'test-results/cluster' : 'test-results/parts',
  // `@speed` tests also check a speed target in the benchmark; `@benchmark` tests check nothing else.
  ...(isBenchmark ? { grep: /@speed/ } : { grepInvert: /@benchmark/ }),
  workers: 1,
  // A test that checks the accessibility of six pages takes over a minute on a busy machine.
  timeout: 180_000,
  expect: { timeout: 15_000 },
  reporter: 'list',
  use: {
    baseURL: cluster ? `${cluster.http[0]}/console/` : `http://127.0.0.1:${port}/console/`,
    launchOptions: chromium,
    locale: 'en-GB',
    contextOptions: { reducedMotion: 'reduce' },
    // Recording a trace slows every test down. Repeat a failed one with `--trace on`.
    screenshot: 'only-on-failure',
  },
  ...(cluster ? {} : { webServer: { command: serve, port, timeout: 600_000, reuseExistingServer: true } }),
});
