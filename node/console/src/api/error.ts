import type { ErrorAnswer, ErrorCause } from './types';

/** What kind of failure it is, by Connect's table. */
export type ErrorCode = NonNullable<ErrorAnswer['code']>;

export interface ErrorDetails {
  code: string;
  message: string;
  /** The code that the CloudBase clients know, such as `DATABASE_COLLECTION_NOT_EXIST`. */
  reason?: string | undefined;
  requestId?: string | undefined;
  /** `safe`: nothing happened, it may be sent again. */
  retry?: string | undefined;
  cause?: ErrorCause | undefined;
}

/** Why a call to the cluster has no answer. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly code: string;
  readonly reason: string;
  readonly requestId: string;
  readonly retry: string;
  /** The kind and parameters of a common error. */
  readonly known: ErrorCause | undefined;
  /** The value that a unique index has refused, if it was found. */
  duplicate: string | undefined;
  /** Whether a change was sent of which nobody knows if it took effect. */
  readonly outcomeUnknown: boolean;

  constructor(details: ErrorDetails, outcomeUnknown = false) {
    super(details.message);
    this.code = details.code;
    this.reason = details.reason ?? '';
    this.requestId = details.requestId ?? '';
    this.retry = details.retry ?? 'never';
    this.known = details.cause;
    this.outcomeUnknown = outcomeUnknown;
  }
}

/** Whether `error` came from the cluster with one of these codes or reasons. */
export function isError(error: unknown, ...codes: string[]): error is ApiError {
  return error instanceof ApiError && (codes.includes(error.code) || codes.includes(error.reason));
}

/** No node could be reached. */
export function unreachable(): ApiError {
  return new ApiError({ code: 'unavailable', reason: 'UNREACHABLE', message: 'Cannot reach any node in the cluster.' });
}

/** The error of an answer that is none, whatever a proxy in between has made of it. */
export function errorOfAnswer(status: number, text: string, requestId: string | null): ApiError {
  let details: Partial<ErrorDetails> = {};
  try {
    details = (JSON.parse(text) as Partial<ErrorDetails> | null) ?? {};
  } catch {
    // Not ours: the status has to say it.
  }
  return new ApiError({
    ...details,
    code: details.code ?? codeOfStatus(status),
    message: details.message ?? `HTTP status ${status}`,
    requestId: details.requestId ?? requestId ?? undefined,
  });
}

function codeOfStatus(status: number): string {
  const codes: Record<number, string> = {
    400: 'internal',
    401: 'unauthenticated',
    403: 'permission_denied',
    404: 'unimplemented',
    413: 'resource_exhausted',
    429: 'unavailable',
    502: 'unavailable',
    503: 'unavailable',
    504: 'unavailable',
  };
  return codes[status] ?? 'unknown';
}
