import { useMemo } from 'react';
import { call } from '@/api/call';
import type { EndUser } from '@/api/types';
import { usePlace } from '@/app/place';
import { oneOf, text, useUrlState } from '@/app/urlState';
import { type GrowingRows, useGrowingRows } from '@/ui/grid/growingRows';
import { useSettled } from '@/ui/useSettled';
import type { Cursor } from './find/newestFirst';
import { matches, searchUsers, type Wanted } from './find/search';

const HOUR_MS = 3600 * 1000;
const AGES_MS = { all: 0, hour: HOUR_MS, day: 24 * HOUR_MS, week: 7 * 24 * HOUR_MS, month: 30 * 24 * HOUR_MS };

/** The ways in which a user comes to be. */
export const ORIGINS = ['ANONYMOUS', 'USERNAME', 'EMAIL', 'PHONE', 'CUSTOM', 'WECHAT'] as const;

const VIEW = {
  q: text(),
  from: oneOf('all', ...ORIGINS),
  made: oneOf('all', 'hour', 'day', 'week', 'month'),
  state: oneOf('all', 'disabled'),
};

/** What the list shows, as the address has it. */
export function useUserView() {
  return useUrlState(VIEW);
}

/** The users whom the address asks for. */
export function useUserList(): GrowingRows<EndUser, Cursor> {
  const { env } = usePlace();
  const [view] = useUserView();
  const query = useSettled(view.q);
  const wanted = useMemo(
    (): Wanted => ({
      text: query,
      from: view.from === 'all' ? '' : view.from,
      onlyDisabled: view.state === 'disabled',
      sinceMs: view.made === 'all' ? 0 : Date.now() - AGES_MS[view.made],
    }),
    [query, view.from, view.state, view.made],
  );
  return useGrowingRows(
    JSON.stringify([env, wanted]),
    searchUsers((request, signal) => call('Auth/ListUsers', request, { signal }), env, wanted),
    (user) => matches(wanted, user),
  );
}
