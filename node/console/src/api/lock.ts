// One tab at a time. Browsers have Web Locks for that, but only on pages that came by HTTPS or from this machine.
import { pause } from './pause';

/** How long another tab may hold the lease before it counts as gone. */
const LEASE_MS = 10_000;
/** Two tabs that take the lease in the same instant see each other after this. */
const SETTLE_MS = 40;

/** Runs `task` while no other tab of this origin runs one under the same name. */
export async function withLock<T>(name: string, task: () => Promise<T>): Promise<T> {
  if (navigator.locks) return navigator.locks.request(name, task);
  const key = `lock.${name}`;
  const own = `${Math.random()}`;
  for (;;) {
    const [holder, since] = (localStorage.getItem(key) ?? '').split(' ');
    if (!holder || Date.now() - Number(since) > LEASE_MS) {
      localStorage.setItem(key, `${own} ${Date.now()}`);
      await pause(SETTLE_MS);
      if (localStorage.getItem(key)?.startsWith(`${own} `)) break;
    }
    await pause(SETTLE_MS);
  }
  try {
    return await task();
  } finally {
    localStorage.removeItem(key);
  }
}
