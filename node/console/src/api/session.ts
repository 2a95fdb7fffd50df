// Who is signed in. The tokens are shared by all tabs of this origin, and refreshed by one of them at a time, because a
// refresh token is used once.
import { useSyncExternalStore } from 'react';
import { ApiError, isError } from './error';
import { withLock } from './lock';
import { pause } from './pause';
import { post } from './transport';
import type { Role, SignInResponse } from './types';

const KEY = 'yunbase.session';
/** Access tokens last for 30 minutes; after this long the next one is fetched before it is needed. */
const REFRESH_AFTER_MS = 20 * 60 * 1000;
/** How long a refresh is awaited before the old token is tried. Without a majority, that token still shows the status. */
const REFRESH_WAIT_MS = 2_000;
/** The roles are read again after a request if they are older than this. */
const ROLES_MS = 4_000;

export interface Session {
  name: string;
  roles: Role[];
  accessToken: string;
  refreshToken: string;
  /** By this machine's clock, which may not agree with the cluster's. */
  receivedAtMs: number;
}

/** Why nobody is signed in any more: the operator left, or the cluster ended it. */
export type Ended = 'left' | 'expired' | undefined;

let current = read();
let ended: Ended;
const listeners = new Set<() => void>();

function read(): Session | undefined {
  try {
    return (JSON.parse(localStorage.getItem(KEY) ?? 'null') as Session | null) ?? undefined;
  } catch {
    return undefined;
  }
}

function changed(next: Session | undefined): void {
  current = next;
  for (const listener of listeners) listener();
}

globalThis.addEventListener?.('storage', (event) => {
  if (event.key === KEY || event.key === null) changed(read());
});

function store(next: Session | undefined): void {
  if (next) localStorage.setItem(KEY, JSON.stringify(next));
  else localStorage.removeItem(KEY);
  changed(next);
}

/** Signs in with what `SignIn`, `Refresh`, `AddFirstOperator` or `TakeScan` has answered. */
export function adopt(answer: SignInResponse): void {
  const { name, roles, accessToken, refreshToken } = answer;
  ended = undefined;
  store({ name, roles, accessToken, refreshToken, receivedAtMs: Date.now() });
}

export async function signIn(name: string, password: string): Promise<void> {
  adopt(await post('Operators/SignIn', { name, password }));
}

/** Forgets the sign-in here at once, and ends it on the cluster as far as that can be reached. */
export async function signOut(): Promise<void> {
  const token = current?.accessToken;
  ended = 'left';
  store(undefined);
  if (token) await post('Operators/SignOut', {}, { token }).catch(() => undefined);
}

/** Whoever is signed in. */
export function session(): Session | undefined {
  return current;
}

export function whyEnded(): Ended {
  return ended;
}

/**
 * An access token that is still good for a while, or the last one if the cluster cannot refresh it.
 * `refused` is one that the cluster did not take: it is never given
 * again. Throws `unauthenticated` when the sign-in has ended.
 */
export async function accessToken(refused?: string): Promise<string> {
  if (current && isGood(current, refused)) return current.accessToken;
  if (!current || current.accessToken === refused) return refresh(refused);
  early ??= refresh(refused).finally(() => {
    early = undefined;
  });
  await Promise.race([early.catch(() => undefined), pause(REFRESH_WAIT_MS)]);
  if (!current) throw notSignedIn();
  return current.accessToken;
}

/** The refresh of a token that has not been refused. */
let early: Promise<string> | undefined;

const notSignedIn = () => new ApiError({ code: 'unauthenticated', message: 'You are not signed in.' });

function isGood(candidate: Session, refused: string | undefined): boolean {
  const age = Date.now() - candidate.receivedAtMs;
  return candidate.accessToken !== refused && age >= 0 && age < REFRESH_AFTER_MS;
}

function refresh(refused: string | undefined): Promise<string> {
  return withLock('yunbase.refresh', async () => {
    // Another tab may have done it while this one waited.
    const latest = read();
    if (latest && isGood(latest, refused)) {
      changed(latest);
      return latest.accessToken;
    }
    if (!latest) throw notSignedIn();
    try {
      adopt(await post('Operators/Refresh', { refreshToken: latest.refreshToken }));
    } catch (error) {
      if (isError(error, 'unauthenticated', 'permission_denied', 'not_found')) {
        ended = 'expired';
        store(undefined);
      }
      throw error;
    }
    return current?.accessToken ?? '';
  });
}

let rolesReadAtMs = 0;
let isReadingRoles = false;

/** Adopts the roles that the operator has now. Unless `atOnce`, it asks only if they were not read recently. */
export async function followRoles(token: string, atOnce: boolean): Promise<void> {
  if (isReadingRoles || (!atOnce && Math.abs(Date.now() - rolesReadAtMs) < ROLES_MS)) return;
  isReadingRoles = true;
  // The request that came before has reported whatever makes this one fail.
  const answer = await post('Operators/WhoAmI', {}, { token }).catch(() => undefined);
  [isReadingRoles, rolesReadAtMs] = [false, Date.now()];
  // Another tab may have stored newer tokens.
  const latest = read();
  if (latest?.accessToken !== token || latest.name !== answer?.operator) return;
  if (JSON.stringify(answer.roles) !== JSON.stringify(latest.roles)) store({ ...latest, roles: answer.roles });
}

const subscribe = (listener: () => void) => {
  listeners.add(listener);
  return () => listeners.delete(listener);
};

/** Whoever is signed in, followed as it changes, in other tabs too. */
export function useSession(): Session | undefined {
  return useSyncExternalStore(subscribe, session);
}
