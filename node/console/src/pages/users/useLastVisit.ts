import { useQuery } from '@tanstack/react-query';
import { call } from '@/api/call';
import { usePlace } from '@/app/place';

/** Rows that appear within this time share one request. */
const GATHER_MS = 50;
const UIDS_MAX = 1000;

interface Batch {
  env: string;
  uids: string[];
  visits: Promise<Map<string, number>>;
}

let gathering: Batch | undefined;

function startBatch(env: string): Batch {
  const uids: string[] = [];
  const send = async () => {
    await new Promise((resolve) => setTimeout(resolve, GATHER_MS));
    if (gathering?.uids === uids) gathering = undefined;
    const { visits } = await call('Visits/GetLastVisits', { env, uids });
    return new Map(visits.map(({ uid, atMs }) => [uid, atMs]));
  };
  return { env, uids, visits: send() };
}

async function lastVisit(env: string, uid: string): Promise<number> {
  if (gathering?.env !== env || gathering.uids.length >= UIDS_MAX) gathering = startBatch(env);
  gathering.uids.push(uid);
  return (await gathering.visits).get(uid) ?? 0;
}

/** When a user was last active: 0 if no visit is recorded, undefined while it is unknown. */
export function useLastVisit(uid: string): number | undefined {
  const { env } = usePlace();
  return useQuery({ queryKey: ['Visits/GetLastVisits', env, uid], queryFn: () => lastVisit(env, uid) }).data;
}
