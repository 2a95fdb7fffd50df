// `callFunction`, and the markers that its data may contain.

import { api } from './api';
import type { SessionOf } from './client';
import { asFailure, invalid, requireText, wrongType } from './errors';
import { deleteFiles, signFiles, uploadContent, uploadPath } from './files';
import { bytesOf, isList, isObject, type Members, randomId } from './objects';
import type { Attempt, Session } from './session';
import { failureOf, READ_ROUNDS, type Response } from './transport';
import { withFileIds } from './views/marked-urls';
import { VIEW_DATA } from './views/state';

const CLOUD_IDS_MAX = 5;
/** The longest that WeChat waits for a response. */
const CALL_TIMEOUT_MS = 60_000;
/** The server remembers a call's key for 24 hours (`RUN_LIFE`). */
const KEY_LIFE_MS = 23 * 3_600_000;
/** The function has not run. The limit on depth has this code too, but only functions can reach it. */
const NO_WORKER = 'FUNCTION_EXCEED_RESOURCE_LIMIT';
const CDN_FOLDER = 'yunbase-cdn-temp';

/** Marks a top-level member that the server replaces with the open data it stands for. */
export class CloudId {
  constructor(readonly cloudID: string) {}
}

/** Marks content that is uploaded separately. The function receives its URL. */
export class Cdn {
  constructor(readonly target: string | ArrayBuffer | ICloud.ICDNFilePathSpec) {}
}

interface Event {
  text: string;
  /** The names of the members that are cloud ids. */
  cloudIds: string[];
  /** Content to upload, by the path that stands for it in `text`. */
  uploads: Map<string, Cdn>;
}

export function functionApis(sessionOf: SessionOf): Pick<WxCloud, 'callFunction'> {
  return {
    callFunction: api('cloud.callFunction', async ({ name, data, config }: Partial<ICloud.CallFunctionParam>) => {
      const path = `/v1/functions/${encodeURIComponent(requireText('name', name))}`;
      const event = eventOf(data ?? {});
      const session = sessionOf('functions', config);
      const uploaded: string[] = [];
      try {
        for (const [cloudPath, { target }] of Array.from(event.uploads)) {
          const fileID = await uploadTarget(session, cloudPath, target);
          uploaded.push(fileID);
          const [link] = await signFiles(session, [fileID]);
          if (link?.failure) throw link.failure;
          event.text = event.text.replace(cloudPath, () => String(link?.url));
        }
        return await invoke(session, path, event);
      } finally {
        if (uploaded.length > 0) {
          deleteFiles(session, uploaded).catch(() => console.warn(`yunbase: cannot delete ${uploaded.join(', ')}`));
        }
      }
    }),
  };
}

function eventOf(data: unknown): Event {
  if (typeof data !== 'object') throw wrongType('data', 'an object');
  const cloudIds: string[] = [];
  const uploads = new Map<string, Cdn>();
  const text = JSON.stringify(data, function (this: unknown, name: string, value: unknown) {
    if (name === VIEW_DATA) return undefined;
    if (typeof value === 'string') return withFileIds(value);
    if (value instanceof CloudId) {
      if (this !== data) throw invalid(`the CloudID in \`${name}\` must be a top-level member of data`);
      if (cloudIds.push(name) > CLOUD_IDS_MAX) throw invalid(`data may contain at most ${CLOUD_IDS_MAX} CloudID members`);
      return requireText(`the CloudID in \`${name}\``, value.cloudID);
    }
    if (value instanceof Cdn) {
      const cloudPath = `${CDN_FOLDER}/${randomId()}`;
      uploads.set(cloudPath, value);
      return cloudPath;
    }
    // The form that `Buffer.from` accepts in the function.
    const bytes = bytesOf(value);
    return bytes ? { type: 'Buffer', data: Array.from(bytes) } : value;
  });
  return { text, cloudIds, uploads };
}

function uploadTarget(session: Session, cloudPath: string, target: unknown): Promise<string> {
  const bytes = bytesOf(target);
  if (bytes) return uploadContent(session, cloudPath, bytes.slice().buffer);
  if (typeof target === 'string') return uploadContent(session, cloudPath, target);
  if (!isObject(target)) throw wrongType('the argument of CDN', "a string, an ArrayBuffer or { type: 'filePath', filePath }");
  return uploadPath(session, cloudPath, requireText('filePath', target.filePath));
}

function invoke(session: Session, path: string, event: Event) {
  const header: Record<string, string> = { 'Idempotency-Key': randomId() };
  if (event.cloudIds.length > 0) header['X-Yunbase-Cloud-Ids'] = encodeURIComponent(JSON.stringify(event.cloudIds));
  let attempts = 0;
  const settle = (response: Response) => {
    if (response.status === 200) return resultOf(response);
    const failed = failureOf(response);
    // No attempt has run, so the call starts anew. A later attempt of the same key would cost the busy node a read and two writes.
    if (failed.code === NO_WORKER && attempts === 1) {
      attempts = 0;
      header['Idempotency-Key'] = randomId();
    }
    failed.busy = failed.code === NO_WORKER || failed.code === 'EXCEED_CONCURRENT_REQUEST_LIMIT';
    throw failed;
  };
  const fail = (error: unknown) => {
    // A refused attempt has not used the key, so the next one can still be the first.
    const { refused, withheld } = asFailure(error);
    if (refused || withheld) attempts--;
    throw error;
  };
  const call = (attempt: Attempt) => {
    header['X-Yunbase-Attempt'] = String(++attempts);
    const authorization = `Bearer ${attempt.credentials.accessToken}`;
    return attempt.send({ path, body: event.text, header: { ...header, authorization }, timeoutMs: CALL_TIMEOUT_MS }).then(settle, fail);
  };
  return session.run(READ_ROUNDS, call, KEY_LIFE_MS);
}

function resultOf(response: Response) {
  const result = JSON.parse(response.text || 'null', response.text.includes('"Buffer"') ? reviveBuffer : undefined) as Members;
  return { result, requestID: response.requestID };
}

/** A Buffer in a function's result, such as a Mini Program code, reaches the page as an ArrayBuffer. */
function reviveBuffer(_name: string, value: unknown): unknown {
  const isBuffer = isObject(value) && value.type === 'Buffer' && isList(value.data) && Object.keys(value).length === 2;
  return isBuffer ? new Uint8Array(value.data as number[]).buffer : value;
}
