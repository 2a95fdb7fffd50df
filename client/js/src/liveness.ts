// Tells a silent node from a slow function or a slow line. While a request waits, it probes `/healthz`, one probe at a time.
//
// With several addresses, a node is silent if it misses a probe both before and after another node has answered one. With one address, a
// balancer hides which node has the request, so a request is abandoned only while the cluster reports a silent member.

import { cannotReach, type Failure } from './errors';
import { probes } from './limiter';
import { headerOf, type Members } from './objects';

const TICK_MS = 500;
/** The wait before the first probe, and between probes. */
const PROBE_AFTER_MS = 2000;
const PROBE_TIMEOUT_MS = 1500;
/** How long requests skip a silent address. */
const SKIP_MS = 10_000;
/** With one address, how long each attempt may wait. Later attempts are never abandoned, so a slow request still completes. */
const PATIENCE_MS = [4000, 4000, 8000];

/** Starts a request. It calls `progress` at each sign of life, with `true` if the rest of the response will give none. */
export type Start<T> = (
  resolve: (result: T) => void,
  reject: (error: Failure) => void,
  progress: (isLast?: boolean) => void,
) => { abort?(): void } | undefined;

interface Wait {
  base: string;
  /** When the wait becomes too long, on the clock of the ticks. */
  lateAt: number;
  probeAt: number;
  abandon(): void;
}

interface Probe {
  statusCode?: number;
  header?: Members;
  errMsg: string;
}

export function probe(url: string, timeout = 2 * PROBE_TIMEOUT_MS): Promise<Probe> {
  return probes.run(() => new Promise((resolve) => wx.request({ url, data: '', timeout, success: resolve, fail: resolve })));
}

/** A stopping node refuses connections while it finishes its requests. */
const isAlive = ({ statusCode, errMsg }: Probe) => !!statusCode || /refused/i.test(errMsg);

export class Liveness {
  private readonly waits = new Set<Wait>();
  private readonly silentAt = new Map<string, number>();
  /** The addresses that have shown a sign of life since the current check began. */
  private readonly heard = new Set<string>();
  /** Counts ticks, so it stands still while the app is suspended. */
  private now = 0;
  private timer?: number;
  private isChecking = false;

  constructor(private readonly urls: string[]) {}

  /** Runs a request to `base`, and aborts it if its node is silent. `abandoned` counts the earlier attempts that ended so. */
  guard<T>(base: string, abandoned: number, start: Start<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const why = 'the node does not respond';
      if (Math.abs(Date.now() - (this.silentAt.get(base) ?? -Infinity)) < SKIP_MS) throw cannotReach(base, why, true);
      const isBalanced = this.urls.length === 1;
      const patienceMs = isBalanced ? (PATIENCE_MS[abandoned] ?? Infinity) : PROBE_AFTER_MS;
      const wait: Wait = {
        base,
        lateAt: this.now + patienceMs,
        probeAt: 0,
        abandon: () => {
          fail(Object.assign(cannotReach(base, why), { silent: true }));
          task?.abort?.();
        },
      };
      const progress = (isLast?: boolean) => {
        this.heard.add(base);
        wait.lateAt = isLast && isBalanced ? Infinity : this.now + patienceMs;
      };
      let hasEnded = false as boolean;
      const end = () => {
        hasEnded = true;
        if (this.waits.delete(wait) && this.waits.size === 0) clearInterval(this.timer ?? 0);
      };
      const fail = (error: Failure) => {
        end();
        reject(error);
      };
      const succeed = (result: T) => {
        progress();
        end();
        resolve(result);
      };
      const task = start(succeed, fail, progress);
      if (!hasEnded && this.waits.add(wait).size === 1) this.timer = setInterval(() => this.tick(), TICK_MS);
    });
  }

  private tick(): void {
    this.now += TICK_MS;
    const base = Array.from(this.waits).find((wait) => this.now >= Math.max(wait.lateAt, wait.probeAt))?.base;
    if (!base || this.isChecking) return;
    this.isChecking = true;
    void this.isSilent(base).then((isSilent) => {
      this.isChecking = false;
      for (const wait of Array.from(this.waits)) {
        if (wait.base !== base) continue;
        wait.probeAt = this.now + PROBE_AFTER_MS;
        if (isSilent && (this.urls.length > 1 || this.now >= wait.lateAt)) wait.abandon();
      }
    });
  }

  private async isSilent(base: string): Promise<boolean> {
    const own = `${base}/healthz`;
    if (this.urls.length === 1) return !!headerOf((await probe(own)).header, 'x-yunbase-silent');
    this.heard.clear();
    if (isAlive(await probe(own, PROBE_TIMEOUT_MS))) return false;
    for (const other of this.urls) {
      const began = Date.now();
      if (other === base || (await probe(`${other}/healthz`)).statusCode !== 200) continue;
      this.silentAt.delete(other);
      // The line may have been down during the first probe, or may be slow.
      const tookMs = Math.min(Math.abs(Date.now() - began), 2 * PROBE_TIMEOUT_MS);
      if (isAlive(await probe(own, PROBE_TIMEOUT_MS + 2 * tookMs)) || this.heard.has(base)) return false;
      this.silentAt.set(base, Date.now());
      return true;
    }
    return false;
  }
}
