// HTTP requests to the cluster, and their repetition across its addresses.

import { asFailure, failure, type Failure, refusalOf, requestFailure, serverFailure, unreachable } from './errors';
import { requests, runSlowRequest } from './limiter';
import { Liveness, probe, type Start } from './liveness';
import { headerOf, isList, isObject, type Members } from './objects';
import { Overloads } from './overload';
import { isCutOff, noteInterruption, pause, trackHiding, untilShown } from './phone';
import { load, save } from './store';

const RETRY_MS_MAX = 60_000;
/** Longer than the server's own deadline of 14 seconds, whose error says more than a timeout does. */
const REQUEST_TIMEOUT_MS = 16_000;
/** The server's deadline begins when the body has arrived, so a second is added for this many characters of it. */
const SLOW_CHARACTERS_PER_S = 4096;
/** The pause after every address has failed once. It doubles with each round. */
const FIRST_PAUSE_MS = 200;
/** The mean pause after a busy node's first refusal, which means seconds of backlog. It doubles with each refusal. */
const FIRST_BUSY_PAUSE_MS = 2000;
/** About 6 seconds of pauses. Each retry takes time from the calls that are served. */
const BUSY_RETRIES_MAX = 2;
/** A node that has no retry to grant asks for a longer pause than this, and the call fails at once. */
const RETRY_AFTER_S_MAX = 10;
/** The pause after a refusal by a node that is out of service. It grows by this much each time. */
const REFUSAL_PAUSE_MS = 50;
/** About 10 seconds of pauses, in which a balancer's health check drops the node. */
const REFUSALS_MAX = 20;
/** A single address may be a balancer, so a round tries it this often if no node answers. */
const BALANCED_NODES = 3;

export const READ_ROUNDS = 3;
/** About six seconds of pauses, which covers an election or the restart of a node. */
export const WRITE_ROUNDS = 6;

export interface Request {
  path: string;
  body: string | ArrayBuffer;
  method?: 'POST' | 'PUT';
  header?: Record<string, string>;
  /** Whether a repetition says how old it is, so that a server that has forgotten its key does not apply it again. */
  statesAge?: boolean;
  /** Only for requests that may take long. */
  timeoutMs?: number;
}

export interface Response {
  status: number;
  text: string;
  requestID?: string;
}

/** The limits that all attempts of one call share. */
export class Budget {
  private deadline?: number;
  private wasHidden = trackHiding();
  firstSentAt?: number;
  lastFailure?: Failure;
  /** How many attempts were abandoned because a node was silent. */
  abandoned = 0;
  /** The `Retry-After` of the last response. */
  retryAfterS = 0;
  /** Whether the last response was a refusal for overload. */
  metOverload = false;

  /** `rounds` is how often each address may be tried. `keyLifeMs` is how long the server recognizes a repetition. */
  constructor(
    readonly rounds: number,
    private readonly keyLifeMs = Infinity,
  ) {}

  /** The clock starts with the first request, so time in the queue does not count, and again after the app was hidden. */
  remainingMs(): number {
    if (this.deadline === undefined || this.wasHidden()) {
      this.deadline = Date.now() + RETRY_MS_MAX;
      this.wasHidden = trackHiding();
    }
    return this.deadline - Date.now();
  }

  /** Starts the clock again, because a long upload or function may have used up the time before its node fell silent. */
  noteAbandoned(): void {
    this.abandoned++;
    this.deadline = undefined;
  }

  /** The header with the time since the first request, if there has been one. */
  age(): Record<string, string> {
    return this.firstSentAt === undefined ? {} : { 'X-Yunbase-Age': String(Math.abs(Date.now() - this.firstSentAt)) };
  }

  /** Throws if no more requests may be sent. Otherwise returns the remaining time. */
  admit(): number {
    this.firstSentAt ??= Date.now();
    if (Math.abs(Date.now() - this.firstSentAt) > this.keyLifeMs) {
      throw failure(-1, 'the outcome is unknown: the call was interrupted too long ago to be repeated; check whether it took effect');
    }
    const remainingMs = this.remainingMs();
    if (remainingMs <= 0) throw this.lastFailure ?? failure(-501002, `no response within ${RETRY_MS_MAX} ms`);
    return remainingMs;
  }
}

const isInterruption = (message: string) => message.includes('interrupted');

/** The addresses in this phone's order. It is random, so the phones of a failed node spread too, and stored, so URLs of files stay cached. */
function orderOf(urls: string[], key: string): string[] {
  const order: string[] = [];
  new Set(urls).forEach((url) => order.splice(Math.floor(Math.random() * (order.length + 1)), 0, url));
  if (order.length === 1) return order;
  const stored = load(key);
  if (isList(stored) && stored.length === order.length && order.every((url) => stored.includes(url))) return stored as string[];
  save(key, order);
  return order;
}

export class Transport {
  /** The address that answered last. */
  working: string;
  onWorkingChange?: () => void;
  /** Distinguishes the stored values of this cluster from those of others that the app has used. */
  readonly name: string;
  readonly liveness: Liveness;
  private readonly order: string[];
  private readonly overloads = new Overloads();
  private next: string;

  constructor(readonly urls: string[]) {
    this.name = urls.join(' ');
    this.order = orderOf(urls, `order:${this.name}`);
    this.liveness = new Liveness(this.order);
    const [first, key] = [String(this.order[0]), `url:${this.name}`];
    const stored = load(key);
    this.working = this.next = urls.find((url) => url === stored) ?? first;
    // The next launch returns to a node that has recovered. Otherwise, each restart would leave a node without phones.
    if (this.next !== first) void probe(`${first}/readyz`).then(({ statusCode }) => statusCode === 200 && save(key, first));
  }

  /** Runs `attempt` until it succeeds, fails for a lasting reason, or has used up the budget while the app was shown. */
  async retry<T>(budget: Budget, attempt: (base: string) => Promise<T>): Promise<T> {
    const count = this.order.length;
    let base = this.next;
    for (let tried = 0, triedHidden = 0, busy = 0, refused = 0, withheld = 0, unanswered = 0; ; ) {
      const wasHidden = trackHiding();
      try {
        const result = await attempt(base);
        this.answered(base);
        return result;
      } catch (error) {
        const failed = (budget.lastFailure = asFailure(error));
        if (!failed.transient) {
          if (failed.code) this.answered(base);
          throw failed;
        }
        if (wasHidden() && isInterruption(failed.message)) {
          await untilShown();
          continue;
        }
        base = this.avoid(base);
        if (failed.withheld) {
          if (++withheld >= count) throw failed;
          continue;
        }
        if (failed.code && budget.retryAfterS > RETRY_AFTER_S_MAX) throw failed;
        if (failed.silent) budget.noteAbandoned();
        if (failed.refused) {
          if (refused === REFUSALS_MAX) throw failed;
          await pause(REFUSAL_PAUSE_MS * refused++);
          continue;
        }
        if (count === 1 && !failed.code && ++unanswered % BALANCED_NODES !== 0) continue;
        if (wasHidden()) {
          if (++triedHidden % count === 0) await untilShown();
          continue;
        }
        if (failed.busy || (failed.code && budget.metOverload)) {
          // Random, so that the phones that were refused together do not return together.
          const pauseMs = (0.5 + Math.random()) * FIRST_BUSY_PAUSE_MS * 2 ** busy;
          if (++busy > BUSY_RETRIES_MAX || pauseMs >= budget.remainingMs()) throw failed;
          await pause(pauseMs);
          continue;
        }
        if (++tried >= budget.rounds * count || budget.remainingMs() <= 0) throw failed;
        if (tried % count === 0) await pause(FIRST_PAUSE_MS * 2 ** (tried / count - 1));
      }
    }
  }

  /** A node refuses some users and serves others, so refusals are remembered for each `user`. */
  send(base: string, budget: Budget, request: Request, user = ''): Promise<Response> {
    const start: Start<Response> = (resolve, reject, progress) => {
      // A write that is held back here has not been sent, so it can wait for any length of time.
      if (isCutOff()) throw unreachable('interrupted', true);
      const age = request.statesAge ? budget.age() : {};
      const remainingMs = budget.admit();
      const length = typeof request.body === 'string' ? request.body.length : 0;
      const task = wx.request({
        url: base + request.path,
        method: request.method ?? 'POST',
        header: { 'content-type': 'application/json', ...request.header, ...age },
        data: request.body,
        dataType: '其他',
        timeout: request.timeoutMs ?? Math.min(REQUEST_TIMEOUT_MS + 1000 * Math.floor(length / SLOW_CHARACTERS_PER_S), remainingMs),
        success: ({ statusCode, data, header }) => {
          budget.retryAfterS = Number(headerOf(header, 'retry-after'));
          const overload = headerOf(header, 'x-yunbase-overload');
          budget.metOverload = !!overload;
          if (overload) this.overloads.note(user + base, request.path, overload);
          const refusal = refusalOf(header);
          if (refusal) reject(refusal);
          else resolve({ status: statusCode, text: data as string, requestID: headerOf(header, 'x-request-id') });
        },
        fail: ({ errMsg }) => {
          if (isInterruption(errMsg)) noteInterruption();
          reject(requestFailure(base, errMsg));
        },
      }) as Partial<WechatMiniprogram.RequestTask> | undefined;
      // An app may have replaced `wx.request` with a wrapper that returns no task.
      task?.onHeadersReceived?.(() => progress(true));
      return task;
    };
    const run = () => {
      // A call that has been sent goes on: the node has granted its retry, or its outcome is still unknown.
      const refusal = budget.firstSentAt === undefined && this.overloads.refusal(user + base, request.path);
      return refusal ? Promise.reject(refusal) : this.liveness.guard(base, budget.abandoned, start);
    };
    return request.timeoutMs ? runSlowRequest(run) : requests.run(run);
  }

  /** Makes later calls begin with the address after `base`, and returns that. */
  avoid(base: string): string {
    const following = this.order[(this.order.indexOf(base) + 1) % this.order.length] ?? base;
    if (this.next === base) this.next = following;
    return following;
  }

  private answered(base: string): void {
    // A slow response from an address that has failed since then does not bring it back.
    if (base !== this.next || base === this.working) return;
    this.working = base;
    save(`url:${this.name}`, base);
    this.onWorkingChange?.();
  }
}

/** The JSON object of a successful response. Throws the failure that any other response describes. */
export function bodyOf(response: Response): Members {
  const body = parseObject(response.text);
  if (response.status !== 200 || !body || body.code) throw failureOf(response);
  return body;
}

export function failureOf({ status, text, requestID }: Response): Failure {
  const { code, message, error, error_description: description, error_kind: named } = parseObject(text) ?? {};
  if (typeof code === 'string') return serverFailure(code, String(message), requestID);
  // A proxy in front of a stopped node answers with one of these.
  const transient = [502, 503, 504].includes(status);
  if (typeof error !== 'string') return failure(-1, `unexpected response with HTTP status ${status}; check the URL`, { transient, foreignStatus: status });
  const why = String(description).replace('pass `client_id`', 'pass `env` to install() or wx.cloud.init()');
  const kind = typeof named === 'string' ? named : undefined;
  return failure(kind === 'environment_unknown' ? -501005 : -1, `sign-in failed: ${why}`, { code: error, kind, requestID, transient });
}

function parseObject(text: string): Members | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
