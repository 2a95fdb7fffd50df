import { pause } from '@/api/pause';

/** Rows that appear within this time share one request. */
const GATHER_MS = 50;
const UIDS_MAX = 1000;

interface Batch<Row> {
  env: string;
  uids: string[];
  rows: Promise<Map<string, Row>>;
}

/** Turns a request for many users into a lookup of one, which returns null if the response has no row for that user. */
export function batchByUser<Row extends { uid: string }>(request: (env: string, uids: string[]) => Promise<Row[]>) {
  let gathering: Batch<Row> | undefined;

  function startBatch(env: string): Batch<Row> {
    const uids: string[] = [];
    const send = async () => {
      await pause(GATHER_MS);
      if (gathering?.uids === uids) gathering = undefined;
      return new Map((await request(env, uids)).map((row) => [row.uid, row]));
    };
    return { env, uids, rows: send() };
  }

  return async (env: string, uid: string): Promise<Row | null> => {
    if (gathering?.env !== env || gathering.uids.length >= UIDS_MAX) gathering = startBatch(env);
    gathering.uids.push(uid);
    return (await gathering.rows).get(uid) ?? null;
  };
}
