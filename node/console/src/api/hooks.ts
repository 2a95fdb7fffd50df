// The API in components. Reads: `useCall`, `useDatabase`; changes: `useChange`; streams: `useStream`.
import {
  keepPreviousData,
  QueryClient,
  type UseMutationResult,
  type UseQueryResult,
  useMutation,
  useQuery,
  useQueryClient,
} from '@tanstack/react-query';
import { useEffect, useEffectEvent, useState } from 'react';
import { notifyError } from '@/app/notify';
import { stringifyJson } from '@/values/json';
import { type Answer, call, type Request } from './call';
import { database, type Operation, type OperationInput, type OperationResult } from './database';
import { ApiError } from './error';
import { pause } from './pause';
import { type StreamMethod, stream } from './stream';
import type { Method } from './transport';
import type { StreamMethods } from './types';

export const queryClient = new QueryClient({
  defaultOptions: {
    queries: {
      // The order of keys means something in documents, so it must count here too.
      queryKeyHashFn: stringifyJson,
      // Calls go on to other nodes by themselves.
      retry: false,
      // Whether the browser thinks that it is online says nothing about a cluster on this machine.
      networkMode: 'always',
      staleTime: 5_000,
    },
    mutations: { retry: false, networkMode: 'always' },
  },
});

export interface ReadOptions {
  /** Ask again after this long, while the page is visible. */
  everyMs?: number | false | undefined;
  /** For how long an answer counts as new; 5 s by default. */
  staleMs?: number | undefined;
  /** Show the last answer while another request is under way. */
  keepLast?: boolean | undefined;
  /** How long one node may take before the next one is asked. */
  timeoutMs?: number | undefined;
}

const queryOptions = ({ everyMs, staleMs, keepLast }: ReadOptions) => ({
  refetchInterval: everyMs ?? false,
  ...(staleMs === undefined ? {} : { staleTime: staleMs }),
  ...(keepLast ? { placeholderData: keepPreviousData } : {}),
});

/** What a method answers. Asks nothing while `request` is undefined. */
export function useCall<M extends Method>(
  method: M,
  request: Request<M> | undefined,
  options: ReadOptions = {},
): UseQueryResult<Answer<M>, ApiError> {
  return useQuery<Answer<M>, ApiError>({
    queryKey: [method, request],
    queryFn: ({ signal }) => call(method, request as Request<M>, { signal, timeoutMs: options.timeoutMs }),
    enabled: request !== undefined,
    ...queryOptions(options),
  });
}

/** What the database of `env` answers: `useDatabase(env, 'find', { collection, limit: 50 })`. */
export function useDatabase<O extends Operation>(
  env: string,
  operation: O,
  input: OperationInput<O> | undefined,
  options: ReadOptions = {},
): UseQueryResult<OperationResult<O>, ApiError> {
  return useQuery<OperationResult<O>, ApiError>({
    queryKey: ['Data/Execute', env, operation, input],
    queryFn: ({ signal }) => database(env)[operation](input as OperationInput<O>, { signal, timeoutMs: options.timeoutMs }),
    enabled: input !== undefined,
    // Sharing parts of equal answers would lose the order of keys.
    structuralSharing: false,
    ...queryOptions(options),
  });
}

export interface ChangeOptions<A> {
  /** Methods whose answers are old now, such as `Functions/List`. `Data/Execute` stands for the whole database. */
  refreshes?: Method[];
  onDone?: (answer: A) => void;
  /** The caller shows errors itself; else they appear as a notice. */
  quiet?: boolean;
}

/** Something that changes the cluster: `const remove = useChange((name: string) => call(…))`, then `remove.mutate(name)`. */
export function useChange<I = void, A = unknown>(
  change: (input: I) => Promise<A>,
  { refreshes = [], onDone, quiet = false }: ChangeOptions<A> = {},
): UseMutationResult<A, ApiError, I> {
  const client = useQueryClient();
  return useMutation<A, ApiError, I>({
    mutationFn: change,
    // Also after an error: it may have taken effect in part, or all the same.
    onSettled: () => Promise.all(refreshes.map((method) => client.invalidateQueries({ queryKey: [method] }))),
    onSuccess: onDone ?? (() => undefined),
    onError: (error) => {
      if (!quiet) notifyError(error);
    },
  });
}

/** How a stream is: `waiting` = it broke and is opened again soon. */
export type StreamState = 'opening' | 'open' | 'waiting' | 'ended' | 'failed';

const AGAIN_MS_MIN = 500;
const AGAIN_MS_MAX = 10_000;

/**
 * Follows a stream while the component is there, and opens it again when it breaks. `request` is asked for each time, so
 * that it can say where to go on; nothing is opened while it is undefined. `key` opens the stream anew when it changes.
 */
export function useStream<M extends StreamMethod>(
  method: M,
  key: string,
  request: (() => StreamMethods[M]['request']) | undefined,
  onMessage: (message: StreamMethods[M]['answer']) => void,
): { state: StreamState; error: ApiError | undefined } {
  const [state, setState] = useState<StreamState>('opening');
  const [error, setError] = useState<ApiError>();
  const nextRequest = useEffectEvent(() => request?.());
  const deliver = useEffectEvent(onMessage);
  const enabled = request !== undefined;

  // biome-ignore lint/correctness/useExhaustiveDependencies: the key stands for the request.
  useEffect(() => {
    if (!enabled) return;
    const controller = new AbortController();
    const { signal } = controller;
    const follow = async () => {
      let wait = AGAIN_MS_MIN;
      while (!signal.aborted) {
        try {
          setState('opening');
          const asked = nextRequest();
          if (!asked) return;
          const onOpen = () => {
            setState('open');
            setError(undefined);
          };
          for await (const message of stream(method, asked, { signal, onOpen })) {
            wait = AGAIN_MS_MIN;
            deliver(message);
          }
          setState('ended');
          return;
        } catch (cause) {
          if (signal.aborted) return;
          const problem = cause instanceof ApiError ? cause : new ApiError({ code: 'unknown', message: String(cause) });
          setError(problem);
          if (problem.code !== 'unavailable' && problem.retry !== 'safe') {
            setState('failed');
            return;
          }
          setState('waiting');
          await pause(wait);
          wait = Math.min(wait * 2, AGAIN_MS_MAX);
        }
      }
    };
    void follow();
    return () => controller.abort();
  }, [method, key, enabled]);

  return { state, error };
}
