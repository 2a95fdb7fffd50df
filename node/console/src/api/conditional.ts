// Changes that the cluster refuses if they would overwrite what the operator has not seen: `node/protocols/api/src/preconditions.rs`.
import { useRef, useState } from 'react';
import { call, type Request } from './call';
import { ApiError, isError } from './error';
import { queryClient } from './hooks';
import { type Condition, type Method, revisionOf } from './transport';

/** The condition that the thing to be changed is as the page has it from this read. */
export function asShown<M extends Method>(read: M, request: Request<M>): Condition | undefined {
  return ifUnchanged(queryClient.getQueryData([read, request]));
}

/** The condition that the thing to be changed is as it was in this answer. */
export function ifUnchanged(answer: unknown): Condition | undefined {
  const revision = revisionOf(answer);
  return revision === undefined ? undefined : { 'if-match': revision };
}

/** The condition that rules have this `version`, or that a collection has this `revision`. */
export function ifRevision(revision: number | undefined): Condition | undefined {
  return revision === undefined ? undefined : { 'if-match': `"${revision}"` };
}

/** `asShown` at the moment when `isOpen` last became true, for a dialog that its page keeps mounted. */
export function useAsOpened<M extends Method>(isOpen: boolean, read: M, request: Request<M>): Condition | undefined {
  const [opened, setOpened] = useState<{ condition: Condition | undefined }>();
  if (isOpen !== (opened !== undefined)) setOpened(isOpen ? { condition: asShown(read, request) } : undefined);
  return opened?.condition;
}

/** The condition that nothing has the name yet. */
export const IF_ABSENT: Condition = { 'if-none-match': '*' };

/**
 * `call` for a form that was filled from `read`. It saves only if the thing is as it was when the form opened, however often the page
 * has read it since; with `isNew`, only if nothing has the name.
 */
export function useConditionalCall<R extends Method>(read: R, request: Request<R>, isNew = false): typeof call {
  const [opened] = useState(() => asShown(read, request));
  return async (method, change, options) => {
    try {
      return await call(method, change, { ...options, condition: isNew ? IF_ABSENT : opened });
    } finally {
      // The page must show what is in the way, and the next form needs the new revision.
      void queryClient.invalidateQueries({ queryKey: [read] });
    }
  };
}

/** `call` for creating something that has no name, such as a key. Repeating a request that failed cannot create a second one. */
export function useCallOnce(): typeof call {
  const key = useRef<string>(undefined);
  return async (method, request, options) => {
    // `crypto.randomUUID` does not exist on plain HTTP.
    key.current ??= crypto.getRandomValues(new Uint32Array(4)).join('-');
    try {
      const answer = await call(method, request, { ...options, condition: { 'idempotency-key': key.current } });
      key.current = undefined;
      return answer;
    } catch (error) {
      if (!isError(error, 'NAME_EXISTS')) throw error;
      key.current = undefined;
      throw new ApiError({ code: error.code, reason: 'ALREADY_CREATED', message: error.message, requestId: error.requestId });
    }
  };
}
