import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { call } from '@/api/call';
import type { Form } from '@/api/types';
import { useSettled } from '@/ui/useSettled';

/** Pictures are loaded at their full size. */
const PAGE_ROWS = 20;
const SEARCH_CHARS_MAX = 100;

/** One page of the rows that match `typed`, and the ways to other pages. */
export function useRows({ env, collection }: Form, typed: string) {
  const search = useSettled([...typed.replace(/\p{Cc}/gu, ' ').trim()].slice(0, SEARCH_CHARS_MAX).join(''));
  // Large rows make a page shorter, so the offset of each page that was passed is kept.
  const [passed, setPassed] = useState({ search, offsets: [] as number[] });
  const { offsets } = passed;
  const move = (next: number[]) => setPassed({ search, offsets: next });
  if (passed.search !== search) move([]);

  const request = { env, collection, search, offset: offsets.at(-1) ?? 0, limit: PAGE_ROWS };
  const { data, error, refetch, isPlaceholderData } = useQuery({
    queryKey: ['Forms/ListFormRows', request],
    queryFn: async ({ signal }) => ({ ...(await call('Forms/ListFormRows', request, { signal })), offset: request.offset }),
    placeholderData: keepPreviousData,
    // Rows are sent back as they were listed, including the order of keys.
    structuralSharing: false,
  });
  const page = isPlaceholderData ? undefined : data;
  const back = () => move(offsets.slice(0, -1));
  // The last row of this page was removed.
  if (page && !page.rows.length && offsets.length) back();
  const end = page ? page.offset + page.rows.length : 0;
  return {
    data,
    error,
    refetch,
    first: () => move([]),
    previous: offsets.length ? back : undefined,
    next: page && end < page.total ? () => move([...offsets, end]) : undefined,
  };
}
