// Requests that the cluster passes on to a server: an HTTP function, a service or an AI provider. Unlike other calls, one is
// repeated only if it cannot have reached that server.

import { aborted, asFailure, failure, refusalOf, requestFailure } from './errors';
import { runSlowRequest } from './limiter';
import type { Start } from './liveness';
import { bytesOf, headerOf, type Members } from './objects';
import type { Attempt, Session } from './session';
import { failureOf, READ_ROUNDS } from './transport';

/** The options of `wx.request`, with a path in place of the URL. */
export interface Proxied {
  path: string;
  method?: string;
  header?: Members;
  data?: unknown;
  dataType?: string;
  responseType?: string;
  timeout?: number;
  /** Gets the headers of the server's response. */
  onHeaders?: (event: WechatMiniprogram.RequestTaskOnHeadersReceivedListenerResult) => void;
  /** Makes the response arrive in pieces. */
  onChunk?: (event: { data: ArrayBuffer }) => void;
  /** Gets each native request that is started. */
  onTask?: (task: WechatMiniprogram.RequestTask) => void;
}

export type Result = ICloud.CallContainerResult & { cookies?: string[] };

/** `header` with the user's token beside any `Authorization` of the app's own. */
export function withToken(header: Members | undefined, { credentials }: Attempt): Members {
  return { ...header, 'X-Yunbase-Authorization': `Bearer ${credentials.accessToken}` };
}

/** UTF-8 in the form that `decodeURIComponent` reads. Such pieces can be joined, even if they split a character. */
export function percentEncoded(data: unknown): string {
  let text = '';
  bytesOf(data)?.forEach((byte) => (text += byte < 128 && byte !== 37 ? String.fromCharCode(byte) : `%${byte.toString(16)}`));
  return text;
}

const isNodeError = (header: Members) => !!(headerOf(header, 'x-yunbase-error') ?? refusalOf(header));

export function proxied(session: Session, request: Proxied): Promise<Result> {
  const lost = ({ base }: Attempt, why: string) => {
    session.transport.avoid(base);
    return failure(-1, `the request to ${base} failed, and may have taken effect: ${why}`);
  };
  const start = (attempt: Attempt): Start<Result> => (resolve, reject, progress) => {
    const { path, method, header, onHeaders, onChunk, onTask, ...others } = request;
    let isRefused = false;
    let refusal = '';
    const task = wx.request({
      ...(others as object),
      url: attempt.base + path.replace(/[^!-~]+/g, encodeURIComponent),
      method: (method ?? 'GET').toUpperCase() as 'GET',
      header: withToken(header, attempt),
      enableChunked: !!onChunk,
      success: (result) => {
        const callID = headerOf(result.header, 'x-request-id') ?? '';
        if (!isNodeError(result.header)) {
          resolve({ ...result, callID });
          return;
        }
        const { data } = result;
        const text = decodeURIComponent(refusal + percentEncoded(data)) || (typeof data === 'string' ? data : JSON.stringify(data));
        reject(refusalOf(result.header) ?? failureOf({ status: result.statusCode, text, requestID: callID }));
      },
      fail: ({ errMsg }) => {
        const failed = requestFailure(attempt.base, errMsg);
        if (/abort/.test(errMsg)) reject(aborted());
        else reject(failed.unsent ? failed : lost(attempt, errMsg));
      },
    });
    task.onHeadersReceived((event) => {
      isRefused = isNodeError(event.header);
      if (!isRefused) onHeaders?.(event);
    });
    if (onChunk) {
      task.onChunkReceived((event) => {
        progress();
        if (isRefused) refusal += percentEncoded(event.data);
        else onChunk(event);
      });
    }
    onTask?.(task);
    return task;
  };
  // It cannot be repeated, so it is abandoned only if its own node is known to be silent.
  const send = (attempt: Attempt) =>
    attempt.guard(start(attempt), Infinity).catch((error: unknown) => {
      throw asFailure(error).silent ? lost(attempt, 'the node does not respond') : error;
    });
  return session.run(READ_ROUNDS, (attempt) => runSlowRequest(() => send(attempt)));
}
