import { afterEach, expect, test, vi } from 'vitest';
import { call } from './call';
import { accessToken, adopt, session, signOut } from './session';

const MINUTE_MS = 60_000;

/** Signs in as a developer at a cluster that gives these responses, by method. */
function signInAt(respond: (method: string) => Response) {
  const stored = new Map<string, string>();
  vi.stubGlobal('localStorage', {
    getItem: (key: string) => stored.get(key) ?? null,
    setItem: (key: string, value: string) => stored.set(key, value),
    removeItem: (key: string) => stored.delete(key),
  });
  vi.stubGlobal('navigator', { locks: { request: (_: string, task: () => unknown) => task() } });
  vi.stubGlobal('fetch', async (url: string) => respond(url.replace(/.*\//, '')));
  adopt({ name: 'ann', roles: [{ role: 'developer', env: '' }], accessToken: 'a', accessUntilMs: 0, refreshToken: 'r' });
}

afterEach(async () => {
  vi.useRealTimers();
  vi.stubGlobal('fetch', async () => Response.json({}));
  await signOut();
  vi.unstubAllGlobals();
});

test('a changed role is adopted after a refused request, and stored for the next load', async () => {
  const roles = [{ role: 'viewer', env: 'shop' }];
  signInAt((method) => (method === 'WhoAmI' ? Response.json({ operator: 'ann', roles }) : Response.json({}, { status: 403 })));
  await expect(call('Functions/List', { env: 'other' })).rejects.toMatchObject({ code: 'permission_denied' });
  await expect.poll(() => session()?.roles).toEqual(roles);
  expect(localStorage.getItem('yunbase.session')).toContain('viewer');
});

test('a token that cannot be refreshed is used until it is refused', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  signInAt(() => Response.json({ code: 'deadline_exceeded' }, { status: 504 }));
  vi.setSystemTime(Date.now() + 25 * MINUTE_MS);
  expect(await accessToken()).toBe('a');
  vi.setSystemTime(Date.now() + 600 * MINUTE_MS);
  expect(await accessToken()).toBe('a');
  await expect(accessToken('a')).rejects.toMatchObject({ code: 'deadline_exceeded' });
});
