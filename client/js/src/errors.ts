// Failures, and their translation to the `errCode` and `errMsg` of the native API.

import { headerOf, type Members } from './objects';

export interface Failure extends Error {
  errCode: number;
  /** The server's name for the failure. */
  code?: string;
  /** What went wrong, where the code says too little: the server's kind of the failure, or one of the client's. */
  kind?: string;
  /** The HTTP status of a response that is not the server's, such as a proxy's. */
  foreignStatus?: number;
  requestID?: string;
  /** Whether another attempt, or another node, may succeed. */
  transient?: boolean;
  /** Whether the node refused a function call for lack of capacity. */
  busy?: boolean;
  /** Whether the node is out of service, and refused the request before it had any effect. */
  refused?: boolean;
  /** Whether the client did not send the request, because the node has just refused one like it. */
  withheld?: boolean;
  /** Whether the request is known not to have left the phone. */
  unsent?: boolean;
  /** Whether the client abandoned the request because a node is silent. */
  silent?: boolean;
  /** The name of the call that has failed, once the app has received the error. */
  call?: string;
}

/** The texts that the native API has for its codes. Apps search `errMsg` for some of them. */
const TITLES: Record<number, string | undefined> = {
  [-401002]: 'api parameter error',
  [-401003]: 'api parameter type error',
  [-402001]: 'circular reference',
  [-402002]: 'realtime listener init watch fail',
  [-402003]: 'realtime listener reconnect ws fail',
  [-402004]: 'realtime listener rebuild watch fail',
  [-402006]: 'realtime listener receive server error msg',
  [-501000]: 'FunctionName parameter could not be found',
  [-501001]: 'resource system error',
  [-501002]: 'resource server timeout',
  [-501003]: 'exceed request limit',
  [-501004]: 'exceed concurrent request limit',
  [-501005]: 'Environment not found',
  [-501007]: 'invalid parameters',
  [-501009]: 'resource not initialized',
  [-502001]: 'database request fail',
  [-502002]: 'database invalid command',
  [-502003]: 'database permission denied',
  [-502005]: 'database collection not exists',
  [-503001]: 'storage request fail',
  [-503002]: 'storage permission denied',
  [-503003]: 'storage file not exists',
  [-504001]: 'functions request fail',
  [-504002]: 'functions execute fail',
  [-504003]: 'functions time limit exceeded',
};

const NUMBERS: Record<string, number | undefined> = {
  FUNCTION_NOT_FOUND: -501000,
  SERVER_TIMEOUT: -501002,
  EXCEED_REQUEST_LIMIT: -501003,
  EXCEED_RATELIMIT: -501003,
  EXCEED_CONCURRENT_REQUEST_LIMIT: -501004,
  FUNCTION_EXCEED_RESOURCE_LIMIT: -501004,
  INVALID_ENV: -501005,
  INVALID_PARAM: -501007,
  EXCEED_REQUEST_SIZE_LIMIT: -501007,
  FUNCTION_PARAM_INVALID: -501007,
  RESOURCE_NOT_INITIAL: -501009,
  DATABASE_INVALID_OPERRATOR: -502002,
  DATABASE_PERMISSION_DENIED: -502003,
  DATABASE_COLLECTION_NOT_EXIST: -502005,
  STORAGE_EXCEED_AUTHORITY: -503002,
  STORAGE_FILE_NONEXIST: -503003,
  FUNCTION_TIME_LIMIT_EXCEEDED: -504003,
  UPSTREAM_TIMEOUT: -501002,
};

/** For codes without a number of their own, by their first word. */
const SERVICE_NUMBERS: Record<string, number | undefined> = { DATABASE: -502001, STORAGE: -503001, FUNCTION: -504002 };

const TRANSIENT_CODES = [
  'SYS_ERR',
  'SERVER_TIMEOUT',
  'UNAVAILABLE',
  'RESOURCE_NOT_INITIAL',
  'RESOURCE_UNAVAILABLE',
  'ACCESS_CHANGED',
  'WATCH_INTERRUPTED',
  'SIGN_EXPIRED_ERROR',
  'EXCEED_CONCURRENT_REQUEST_LIMIT',
  'FUNCTION_EXCEED_RESOURCE_LIMIT',
  'FUNCTION_STATUS_ABNORMAL',
];

/** How the platforms report that no connection was made. */
const NOT_CONNECTED = /refused|unreachable|not_resolved|disconnected|(failed to|could not) connect|err_cert_\w*invalid|not in domain list|合法域名/i;

export function failure(errCode: number, message: string, details: Partial<Failure> = {}): Failure {
  return Object.assign(new Error(message), details, { errCode });
}

let observer: ((mistake: Failure) => void) | undefined;

export function observeMistakes(observe: typeof observer): void {
  observer = observe;
}

/** The failure of a call that the client refuses without sending it. */
export function mistake(errCode: number, message: string): Failure {
  const made = failure(errCode, message);
  observer?.(made);
  return made;
}

export const invalid = (message: string): Failure => mistake(-401002, message);
export const wrongType = (name: string, expected: string): Failure => mistake(-401003, `${name} must be ${expected}`);
export const unreachable = (message: string, unsent?: boolean): Failure => failure(-1, message, { transient: true, unsent });
export const cannotReach = (base: string, why: string, unsent?: boolean): Failure =>
  Object.assign(unreachable(`cannot reach ${base}: ${why}`, unsent), { kind: 'unreachable' });
export const aborted = (): Failure => failure(-1, 'abort', { kind: 'aborted' });
/** The failure of a `wx.request`. */
export const requestFailure = (base: string, errMsg: string): Failure => cannotReach(base, errMsg, NOT_CONNECTED.test(errMsg));
export const unsupported = (name: string): Failure => mistake(-1, `${name} is not supported by yunbase`);

export function serverFailure(code: string, message = code, requestID?: string): Failure {
  const errCode = NUMBERS[code] ?? SERVICE_NUMBERS[code.replace(/_.*/, '')] ?? -501001;
  return failure(errCode, message, { code, requestID, transient: TRANSIENT_CODES.includes(code) });
}

/** The failure that a response with these headers stands for, if its node is out of service. */
export function refusalOf(header: Members): Failure | undefined {
  const why = headerOf(header, 'x-yunbase-refused');
  return why ? failure(-501002, `the node is out of service (${why}); retry later`, { transient: true, refused: true }) : undefined;
}

export function asFailure(error: unknown): Failure {
  if (!(error instanceof Error)) return failure(-1, String(error));
  return 'errCode' in error ? (error as Failure) : failure(-1, error.message);
}

/** The error that the app receives from the call named `api`. */
export function nativeError(api: string, error: unknown): Failure & IAPIError {
  const cause = asFailure(error);
  const { errCode, message, requestID } = cause;
  cause.call = api;
  const detail = errCode === -1 ? message : `errCode: ${errCode} ${TITLES[errCode] ?? 'error'} | errMsg: ${message}`;
  const errMsg = cause.kind === 'aborted' ? `${api}:fail abort` : `${api}:fail Error: ${detail}`;
  const native = Object.assign(failure(errCode, errMsg, requestID ? { requestID } : {}), { errMsg });
  // The phone check reads it. It is not enumerable, because the native errors have no such member.
  return Object.defineProperty(native, 'cause', { value: cause });
}

export function requireText(name: string, value: unknown): string {
  if (typeof value !== 'string' || value === '') throw wrongType(name, 'a non-empty string');
  return value;
}
