import { parseJson, stringifyJson } from '@/values/json';
import { END, EnvelopeReader, enclose } from './envelope';
import { ApiError, type ErrorDetails, errorOfAnswer, isError, unreachable } from './error';
import { nodes } from './nodes';
import { accessToken } from './session';
import type { StreamMethods } from './types';

export type StreamMethod = keyof StreamMethods;

/**
 * Calls a method that answers with many messages: `for await (const event of stream('Data/Watch', request, { signal }))`.
 * Ends when the cluster has no more, throws when it breaks; `useStream` opens it again by itself.
 */
export async function* stream<M extends StreamMethod>(
  method: M,
  request: StreamMethods[M]['request'],
  { signal, onOpen }: { signal?: AbortSignal | undefined; onOpen?: () => void } = {},
): AsyncGenerator<StreamMethods[M]['answer'], void> {
  const body = enclose(new TextEncoder().encode(stringifyJson(request)));
  const token = await accessToken();
  let began = false;
  try {
    for await (const message of messages(method, body, token, signal, onOpen)) {
      began = true;
      yield message as StreamMethods[M]['answer'];
    }
  } catch (error) {
    if (began || !isError(error, 'unauthenticated')) throw error;
    yield* messages(method, body, await accessToken(token), signal, onOpen) as AsyncGenerator<StreamMethods[M]['answer'], void>;
  }
}

async function* messages(
  method: StreamMethod,
  body: Uint8Array<ArrayBuffer>,
  token: string,
  signal: AbortSignal | undefined,
  onOpen: (() => void) | undefined,
): AsyncGenerator<unknown, void> {
  const answer = await open(method, body, token, signal);
  onOpen?.();
  const reader = answer.getReader();
  const envelopes = new EnvelopeReader();
  try {
    for (;;) {
      const { done, value } = await reader.read().catch((cause: unknown) => {
        signal?.throwIfAborted();
        throw broken(cause);
      });
      if (done) throw broken();
      for (const { flags, message } of envelopes.push(value)) {
        const content = parseJson(new TextDecoder().decode(message));
        if (!(flags & END)) {
          yield content;
          continue;
        }
        const { error } = content as { error?: ErrorDetails };
        if (error) throw new ApiError(error);
        return;
      }
    }
  } finally {
    // Tells the node that nobody listens any more.
    await reader.cancel().catch(() => undefined);
  }
}

/** The answer of the first node that takes the request. */
async function open(
  method: StreamMethod,
  body: Uint8Array<ArrayBuffer>,
  token: string,
  signal: AbortSignal | undefined,
): Promise<ReadableStream<Uint8Array>> {
  let last = unreachable();
  for (const origin of nodes.order()) {
    try {
      const answer = await fetch(`${origin}/yunbase.v1.${method}`, {
        method: 'POST',
        headers: { 'content-type': 'application/connect+json', authorization: `Bearer ${token}` },
        body,
        signal: signal ?? null,
      });
      nodes.answered(origin);
      if (answer.ok && answer.body) return answer.body;
      last = errorOfAnswer(answer.status, await answer.text(), answer.headers.get('x-request-id'));
    } catch {
      signal?.throwIfAborted();
      nodes.failed(origin);
      continue;
    }
    if (last.code !== 'unavailable') throw last;
  }
  throw last;
}

function broken(cause?: unknown): ApiError {
  const error = new ApiError({ code: 'unavailable', reason: 'STREAM_BROKEN', message: 'The connection to the node was lost.' });
  error.cause = cause;
  return error;
}
