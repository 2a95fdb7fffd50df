import { useCallback, useEffect, useRef, useState } from 'react';
import { call } from '@/api/call';
import type { UndoRequest } from '@/api/types';
import { addPart, NO_PARTS, type Tally } from './tally';

/** A part takes about a second, and longer while a leader is elected. */
const PART_MS = 60_000;

/** One preview or one undo. */
export interface Pass {
  request: UndoRequest;
  /** Of the parts that have been answered. */
  tally: Tally;
  state: 'running' | 'stopped' | 'failed' | 'done';
  error?: unknown;
}

export interface Passes {
  pass: Pass | undefined;
  /** Sends the parts of `request`, after those of `from`, in place of the current pass. Resolves with its last state. */
  start: (request: UndoRequest, from?: Tally) => Promise<Pass>;
  /** Stops after the current part, whose writes are then counted. */
  stop: () => void;
}

/** Runs one pass at a time, and stops it when the component goes. */
export function usePass(): Passes {
  const [pass, setPass] = useState<Pass>();
  const current = useRef<AbortController>(undefined);
  const stop = useCallback(() => current.current?.abort(), []);
  useEffect(() => stop, [stop]);

  const start = useCallback(async (request: UndoRequest, from = NO_PARTS) => {
    current.current?.abort();
    const own = new AbortController();
    current.current = own;
    // No change is reverted twice, so a part without an answer goes to the next node.
    const options = { repeatable: true, timeoutMs: PART_MS, signal: request.dryRun ? own.signal : undefined };
    let latest: Pass = { request, tally: from, state: 'running' };
    setPass(latest);
    while (latest.state === 'running') {
      try {
        const part = await call('History/Undo', { ...request, after: latest.tally.next }, options);
        const state = !part.next ? 'done' : own.signal.aborted ? 'stopped' : 'running';
        latest = { request, tally: addPart(latest.tally, part), state };
      } catch (error) {
        latest = { ...latest, state: options.signal?.aborted ? 'stopped' : 'failed', error };
      }
      if (current.current === own) setPass(latest);
    }
    return latest;
  }, []);

  return { pass, start, stop };
}
