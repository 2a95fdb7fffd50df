// What a view needs to convert file ids to URLs, kept current in every page and component.

import { holdResults } from '../api';
import type { Client } from '../client';
import { asFailure, type Failure } from '../errors';
import { isList, isObject, type Members } from '../objects';
import { onWake } from '../phone';
import { load, save } from '../store';
import { READ_ROUNDS } from '../transport';
import { filePath, url, type Upload, type ViewData } from './file-url.wxs';

/**
 * The member of each page's data. Apps often store `this.data` whole, so members of this name are left out of
 * documents and function calls: the key must not reach other users.
 */
export const VIEW_DATA = 'yunbaseFiles';

const RETRY_MS = 15_000;
/** A failed attempt may include `wx.login`, which WeChat rations. */
const RETRY_MS_MAX = 120_000;
/** Also how long a change from public to private files may go unnoticed. */
const RENEW_MS_MAX = 30 * 60_000;
/** How long caches may serve the former content of a view link: an hour in a shared cache, and another on the phone. */
const STALE_MS = 2 * 3600_000;
const UPLOADS_MAX = 32;

export interface View {
  data?: Members;
  setData(data: Members): void;
}

interface Grant extends Omit<ViewData, 'url' | 'waiting' | 'uploads'> {
  expiresAt: number;
  signInId: string;
}

export class Views {
  private readonly attached = new Set<View>();
  private grant?: Grant;
  /** Infinite until the environment is known. */
  private renewAt = Infinity;
  private renewal?: Promise<void>;
  private timer?: number;
  private failures = 0;
  /** Whether the first grant is on its way. Without one, URLs have no token, which is enough for public files. */
  private expected = false;
  /** The latest uploads from this phone. They get new URLs and bypass caches, because they may have replaced a file. */
  private uploads: Upload[] = [];

  constructor(private client: Client) {
    this.use(client);
    // Timers do not run while the app is in the background.
    onWake(() => {
      if (this.failures > 0) this.renewAt = 0;
      void this.renewIfDue();
      this.publish();
    });
    // Apps pass the ids in a result to `fileUrl` at once.
    holdResults(() => (this.failures === 0 && this.data().waiting ? this.renewIfDue() : undefined));
  }

  use(client: Client): void {
    this.client = client;
    this.renewAt = Infinity;
    this.renewal = undefined;
    this.failures = 0;
    this.expected = false;
    const stored = load(this.key());
    this.grant = isObject(stored) && isList(stored.aliases) ? (stored as unknown as Grant) : undefined;
    const uploads = load(`${this.key()}:uploads`);
    this.uploads = isList(uploads) ? (uploads as Upload[]) : [];
    client.transport.onWorkingChange = () => this.publish();
    this.publish();
  }

  /** Signs in and obtains the token in the background. */
  start(): void {
    this.renewAt = 0;
    this.expected ||= this.failures === 0;
    void this.renewIfDue();
    this.publish();
  }

  data(): ViewData {
    const { env = '', aliases = [], token = '', key, expiresAt = 0, shared } = this.grant ?? {};
    const expired = Date.now() >= expiresAt;
    const waiting = this.grant ? expired && (token !== '' || shared !== undefined) : this.expected;
    const uploads = this.uploads.filter(({ at }) => Date.now() - at < STALE_MS);
    const data: ViewData = { url: this.client.transport.working, env, aliases, token: expired ? '' : token, key, waiting, uploads };
    if (shared && !expired) data.shared = { ...shared, except: shared.except.concat(uploads.map(({ path }) => path)) };
    return data;
  }

  uploaded(id: string): void {
    this.uploads = this.uploads.concat({ path: filePath(id), at: Date.now() }).slice(-UPLOADS_MAX);
    save(`${this.key()}:uploads`, this.uploads);
    this.publish();
  }

  /** For uses that get no second chance: a URL without the token is better than none. */
  url<T>(id: T): T | string {
    return url(id, { ...this.data(), waiting: false });
  }

  /** A promise to wait for if URLs would lack a token that is on its way. It never rejects. */
  pending(): Promise<void> | undefined {
    const renewal = this.renewIfDue();
    return this.grant && Date.now() < this.grant.expiresAt ? undefined : renewal;
  }

  attach(view: View): void {
    this.attached.add(view);
    this.update(view);
    void this.renewIfDue();
  }

  detach(view: View): void {
    this.attached.delete(view);
  }

  private key(): string {
    return `files:${this.client.transport.name}:${this.client.deviceId}`;
  }

  private publish(): void {
    this.attached.forEach((view) => this.update(view));
  }

  private update(view: View): void {
    const data = this.data();
    if (JSON.stringify(view.data?.[VIEW_DATA]) !== JSON.stringify(data)) view.setData({ [VIEW_DATA]: data });
  }

  private renewIfDue(): Promise<void> | undefined {
    if (Date.now() >= this.renewAt) this.renewal ??= this.renew(this.client);
    return this.renewal;
  }

  private async renew(client: Client): Promise<void> {
    let delayMs = Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** this.failures);
    let grant: Grant | undefined;
    let failed: Failure | undefined;
    try {
      grant = await fetchGrant(client);
    } catch (error) {
      failed = asFailure(error);
    }
    if (client !== this.client) return;
    if (failed) {
      if (!failed.transient) this.expected = false;
      if (this.failures++ === 0) console.warn(`yunbase: files that are not public cannot be shown: ${failed.message}`);
    }
    if (grant) {
      const lifeMs = grant.expiresAt - Date.now();
      const old = this.grant;
      // A new token changes every URL and so reloads every image. The old one is kept while it has enough life left.
      if (old?.token && grant.token && old.signInId === grant.signInId && old.expiresAt - Date.now() > lifeMs / 2) {
        grant = { ...grant, token: old.token, key: old.key, expiresAt: old.expiresAt };
      }
      this.grant = grant;
      this.failures = 0;
      save(this.key(), grant);
      delayMs = Math.max(RETRY_MS, Math.min(RENEW_MS_MAX, lifeMs / 4));
    }
    this.renewal = undefined;
    this.schedule(delayMs);
    this.publish();
  }

  private schedule(delayMs: number): void {
    this.renewAt = Date.now() + delayMs;
    if (this.timer !== undefined) clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      if (this.renewAt !== Infinity) this.start();
    }, delayMs);
    // When an app's tests run on Node.js, this timer must not keep the process alive.
    (this.timer as { unref?: () => void }).unref?.();
  }
}

function fetchGrant(client: Client): Promise<Grant> {
  return client.session('storage').run(READ_ROUNDS, (attempt) =>
    attempt.action<Grant & { expiresIn: number }>('storage.getViewToken', { signs: true }).then((grant) => {
      return { ...grant, expiresAt: Date.now() + grant.expiresIn * 1000, signInId: attempt.credentials.signInId };
    }),
  );
}
