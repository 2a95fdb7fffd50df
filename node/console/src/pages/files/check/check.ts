// A check of all files. It takes as long as there are files, so it goes on while people look at other pages.
import { useSyncExternalStore } from 'react';
import { ApiError } from '@/api/error';
import { pause } from '@/api/pause';
import { stream } from '@/api/stream';
import type { VerifyFilesReport } from '@/api/types';

/** How often a check begins anew whose node has died, and the pause before that. */
const ATTEMPTS_MAX = 5;
const PAUSE_MS = 1_000;

export interface Check {
  env: string;
  /** Every copy is read, too. */
  isDeep: boolean;
  state: 'running' | 'done' | 'failed';
  /** As far as it is. */
  report?: VerifyFilesReport | undefined;
  error?: unknown;
}

let current: Check | undefined;
let controller: AbortController | undefined;
const listeners = new Set<() => void>();

function change(next: Check | undefined): void {
  current = next;
  for (const listener of listeners) listener();
}

/** Begins a check; one that is under way ends. */
export async function startCheck(env: string, isDeep: boolean): Promise<void> {
  stopCheck();
  const own = new AbortController();
  controller = own;
  const { signal } = own;
  const check: Check = { env, isDeep, state: 'running' };
  change(check);
  for (let attempt = 1; !signal.aborted; attempt += 1) {
    try {
      for await (const report of stream('Storage/Verify', { env, deep: isDeep }, { signal })) {
        change({ ...check, report, state: report.isFinal ? 'done' : 'running' });
      }
      return;
    } catch (error) {
      if (signal.aborted) return;
      const isPassing = error instanceof ApiError && error.code === 'unavailable';
      if (!isPassing || attempt >= ATTEMPTS_MAX) {
        change({ ...check, report: current?.report, state: 'failed', error });
        return;
      }
      await pause(PAUSE_MS * attempt);
    }
  }
}

export function stopCheck(): void {
  controller?.abort();
  change(undefined);
}

/** The last check of `env` that was begun on this page. */
export function useCheck(env: string): Check | undefined {
  const check = useSyncExternalStore(
    (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    () => current,
  );
  return check?.env === env ? check : undefined;
}
