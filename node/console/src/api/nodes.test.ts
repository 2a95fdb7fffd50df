import { afterEach, expect, test, vi } from 'vitest';
import { Nodes } from './nodes';

const REFUSES = -1;
const HANGS = 60_000;

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
});

test.each([
  ['the first node, if it responds', [10, 1], '0', 10],
  ['the next node at once, if the first refuses', [REFUSES, 10], '1', 10],
  ['the next node, if the first hangs', [HANGS, 10], '1', 2_010],
  ['the only node on a slow line', [9_000], '0', 9_000],
  ['the first node on a slow line', [5_000, 5_000, 5_000], '0', 5_000],
  ['no node, if all refuse', [REFUSES, REFUSES], '', 0],
  ['no node, if all hang', [HANGS, HANGS], '', 22_000],
])('a change goes to %s', async (_, delays, origin, ms) => {
  vi.useFakeTimers();
  // The real one does not use the fake clock.
  vi.spyOn(AbortSignal, 'timeout').mockImplementation((limit) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(), limit);
    return controller.signal;
  });
  vi.stubGlobal('fetch', (url: string, { signal }: RequestInit) => {
    const delay = delays[Number.parseInt(url, 10)];
    if (delay === REFUSES) return Promise.reject(new TypeError('refused'));
    return new Promise((resolve, reject) => {
      setTimeout(resolve, delay);
      signal?.addEventListener('abort', reject);
    });
  });
  const [nodes, began] = [new Nodes(Object.keys(delays)), Date.now()];
  const outcome = nodes.alive().then((found) => [found, Date.now() - began]);
  await vi.runAllTimersAsync();
  expect(await outcome).toEqual([origin, ms]);
  expect(nodes.current).toBe(origin || '0');
});
