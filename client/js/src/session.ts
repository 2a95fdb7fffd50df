// The user's sign-in to one environment. It happens on first use, and concurrent calls share it.

import { fromBase64 } from './base64';
import { asFailure } from './errors';
import type { Start } from './liveness';
import { withLoginCode } from './login';
import { isObject, type Members, randomId } from './objects';
import { isSinglePage } from './phone';
import { load, save } from './store';
import { bodyOf, Budget, READ_ROUNDS, type Request, type Response, type Transport } from './transport';

/** The part of an access token's life after which it is refreshed. */
const REFRESH_AFTER = 0.9;
/** The server rejects these before it does anything, so the call can be repeated with another token. */
const TOKEN_REJECTED = ['ACCESS_TOKEN_EXPIRED', 'INVALID_ACCESS_TOKEN', 'INVALID_CREDENTIALS', 'CHECK_LOGIN_FAILED'];

export interface Credentials {
  accessToken: string;
  refreshToken: string;
  refreshAt: number;
  /** The environment's real name; the app may know it by an alias. */
  env: string;
  /** Stays the same when the tokens are refreshed, and changes with each sign-in. */
  signInId: string;
}

/** One attempt of a call: an address, and the credentials to present there. */
export class Attempt {
  constructor(
    private readonly transport: Transport,
    readonly base: string,
    readonly credentials: Credentials,
    private readonly budget: Budget,
  ) {}

  send(request: Request): Promise<Response> {
    return this.transport.send(this.base, this.budget, request, this.credentials.signInId);
  }

  /** Runs another kind of request to this address; see `Liveness.guard`. */
  guard<T>(start: Start<T>, abandoned = this.budget.abandoned): Promise<T> {
    return this.transport.liveness.guard(this.base, abandoned, start);
  }

  /** Runs an action of `POST /web` and returns its `data`. */
  action<T>(action: string, parameters: Members, header?: Record<string, string>): Promise<T> {
    const body = JSON.stringify({ action, env: this.credentials.env, access_token: this.credentials.accessToken, ...parameters });
    return this.send({ path: '/web', body, header, statesAge: header?.['Idempotency-Key'] !== undefined }).then((response) => bodyOf(response).data as T);
  }
}

export class Session {
  protected readonly key: string;
  protected credentials?: Credentials;
  private renewal?: Promise<Credentials>;

  constructor(
    readonly transport: Transport,
    readonly env: string | undefined,
    private readonly deviceId: string,
  ) {
    this.key = `session:${transport.name}:${env ?? ''}:${deviceId}`;
    const stored = load(this.key);
    if (isObject(stored) && typeof stored.accessToken === 'string') this.credentials = stored as unknown as Credentials;
  }

  /** Runs `work` as the user, trying each address up to `rounds` times, and never later than `keyLifeMs` after the first. */
  run<T>(rounds: number, work: (attempt: Attempt) => Promise<T>, keyLifeMs?: number): Promise<T> {
    const budget = new Budget(rounds, keyLifeMs);
    const runAs = (credentials: Credentials) => this.transport.retry(budget, (base) => work(new Attempt(this.transport, base, credentials, budget)));
    return this.validCredentials().then((credentials) =>
      runAs(credentials).catch((error: unknown) => {
        if (!TOKEN_REJECTED.includes(asFailure(error).code ?? '')) throw error;
        credentials.refreshAt = 0;
        return this.validCredentials().then(runAs);
      }),
    );
  }

  /** Signs in without the stored session, which is kept if that fails. Resolves to the environment's name. */
  signInAgain(): Promise<string> {
    const budget = new Budget(1);
    return this.transport.retry(budget, (base) => this.signIn(base, budget)).then((credentials) => {
      save(this.key, (this.credentials = credentials));
      return credentials.env;
    });
  }

  private validCredentials(): Promise<Credentials> {
    if (this.credentials && Date.now() < this.credentials.refreshAt) return Promise.resolve(this.credentials);
    return (this.renewal ??= this.renew());
  }

  private async renew(): Promise<Credentials> {
    const budget = new Budget(READ_ROUNDS);
    try {
      // A login code is valid once, so every attempt starts from the beginning.
      this.credentials = await this.transport.retry(budget, (base) => this.refresh(base, budget));
      save(this.key, this.credentials);
      return this.credentials;
    } finally {
      this.renewal = undefined;
    }
  }

  /** Falls back to signing in. */
  protected refresh(base: string, budget: Budget): Promise<Credentials> {
    if (!this.credentials) return this.signIn(base, budget);
    const { refreshToken, signInId } = this.credentials;
    return this.post(base, budget, 'token', { grant_type: 'refresh_token', refresh_token: refreshToken }).then(
      (body) => credentialsOf(body, signInId),
      (error: unknown) => {
        if (asFailure(error).transient) throw error;
        this.credentials = undefined;
        return this.signIn(base, budget);
      },
    );
  }

  protected signIn(base: string, budget: Budget): Promise<Credentials> {
    if (isSinglePage()) return this.signInAnonymously(base, budget);
    // The developer tools report no AppID for a project that has none.
    const appid = wx.getAccountInfoSync().miniProgram.appId || 'touristappid';
    return withLoginCode((code) => this.post(base, budget, 'provider/token', { provider_id: appid, provider_code: code, development: true }))
      .then((grant) => this.post(base, budget, 'signin/with/provider', { provider_token: grant.provider_token }))
      .then((body) => credentialsOf(body, randomId()));
  }

  /** If the policy refuses, the server's message names the setting. */
  private signInAnonymously(base: string, budget: Budget): Promise<Credentials> {
    return this.post(base, budget, 'signin/anonymously', {}).then(
      (body) => credentialsOf(body, randomId()),
      (error: unknown) => {
        const failed = asFailure(error);
        failed.message += ' (a page opened from Moments signs in anonymously)';
        throw failed;
      },
    );
  }

  protected post(base: string, budget: Budget, route: string, members: Members): Promise<Members> {
    const body = JSON.stringify({ client_id: this.env, ...members });
    return this.transport.send(base, budget, { path: `/auth/v1/${route}`, body, header: { 'x-device-id': this.deviceId } }).then(bodyOf);
  }
}

export function credentialsOf(body: Members, signInId: string): Credentials {
  const accessToken = String(body.access_token);
  const claims = String.fromCharCode(...Array.from(fromBase64(accessToken.split('.')[1] ?? '')));
  return {
    accessToken,
    refreshToken: String(body.refresh_token),
    // From the lifetime rather than the expiry time, because the phone's clock may be wrong.
    refreshAt: Date.now() + Number(body.expires_in) * 1000 * REFRESH_AFTER,
    env: String((JSON.parse(claims) as Members).aud),
    signInId,
  };
}
