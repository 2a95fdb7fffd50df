// Uploads of this page, a few at a time. They go on while people look at other pages, and when nodes die.
import { ApiError, isError } from '@/api/error';
import { pause } from '@/api/pause';
import type { StoredFile } from '@/api/types';
import type { DroppedFile } from '@/ui/droppedFiles';
import { nextName } from '../paths';
import type { Sending } from './send';

/** Files on their way together. Browsers open six connections to a node, and the page needs some itself. */
const AT_ONCE = 4;
/** How often a file is sent again that no node could take, and the pauses before that. */
const ATTEMPTS_MAX = 8;
const PAUSE_MS = 500;
const PAUSE_MS_MAX = 10_000;
/** How often the page hears of progress. */
const TELL_MS = 100;

/** `asking`: there is a file of its name, and somebody has to say what shall be. */
export type UploadState = 'waiting' | 'sending' | 'asking' | 'stored' | 'skipped' | 'failed';
export type Answer = 'replace' | 'rename' | 'skip';

export interface Upload {
  readonly id: number;
  /** Files that came together have the same; an answer may be for all of them. */
  readonly batch: number;
  readonly env: string;
  readonly file: File;
  path: string;
  state: UploadState;
  sentBytes: number;
  answer?: Answer | undefined;
  /** What is there under its name. */
  existing?: StoredFile | undefined;
  error?: unknown;
  /** It was sent to where nothing was, and the node did not answer. */
  mayBeStored?: boolean;
}

export interface QueueOptions {
  /** The file at a path, if there is one. */
  find: (env: string, path: string, signal: AbortSignal) => Promise<StoredFile | undefined>;
  send: (sending: Sending) => Promise<void>;
  /** A file has come to be. */
  onStored: (upload: Upload) => void;
  pause?: (ms: number) => Promise<void>;
}

export class UploadQueue {
  /** Nothing is sent until somebody wants to go on. */
  isPaused = false;
  private list: readonly Upload[] = [];
  private readonly running = new Map<Upload, AbortController>();
  private readonly answers = new Map<number, Answer>();
  private readonly listeners = new Set<() => void>();
  private questioned: Upload | undefined;
  private lastId = 0;
  private version = 0;
  private telling: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly options: QueueOptions) {}

  get uploads(): readonly Upload[] {
    return this.list;
  }

  /** The upload to ask about. It stays until that is answered, so that nobody answers for another one by accident. */
  get question(): Upload | undefined {
    if (this.questioned?.state !== 'asking' || !this.list.includes(this.questioned)) {
      this.questioned = this.list.find(({ state }) => state === 'asking');
    }
    return this.questioned;
  }

  /** Something would be lost if the page were closed. */
  get isBusy(): boolean {
    return this.list.some(({ state }) => state === 'waiting' || state === 'sending');
  }

  /** Uploads files into a folder, which has an empty path or one that ends with `/`. */
  add(env: string, folder: string, files: readonly DroppedFile[]): void {
    this.lastId += 1;
    const batch = this.lastId;
    const added = files.map(({ path, file }): Upload => {
      this.lastId += 1;
      // Some systems take letters and their accents apart, and nobody else would find such names.
      const whole = `${folder}${path}`.normalize('NFC');
      return { id: this.lastId, batch, env, file, path: whole, state: 'waiting', sentBytes: 0 };
    });
    this.list = [...this.list, ...added];
    this.goOn();
  }

  pause(): void {
    this.isPaused = true;
    for (const controller of this.running.values()) controller.abort();
    this.changed();
  }

  resume(): void {
    this.isPaused = false;
    this.goOn();
  }

  /** Says what shall be of a file whose name is taken, or of all that came with it. */
  answer(upload: Upload, answer: Answer, isForAll: boolean): void {
    if (isForAll) this.answers.set(upload.batch, answer);
    for (const other of this.list) {
      const isMeant = other === upload || (isForAll && other.batch === upload.batch);
      if (!isMeant || other.state !== 'asking') continue;
      other.answer = answer;
      other.state = 'waiting';
    }
    this.goOn();
  }

  /** Sends again what has failed. */
  retry(): void {
    for (const upload of this.list) if (upload.state === 'failed') upload.state = 'waiting';
    this.goOn();
  }

  /** Forgets an upload; one that is under way ends. */
  remove(upload: Upload): void {
    this.running.get(upload)?.abort();
    this.list = this.list.filter((other) => other !== upload);
    this.changed();
  }

  /** Forgets all of them. */
  clear(): void {
    for (const controller of this.running.values()) controller.abort();
    this.list = [];
    this.isPaused = false;
    this.changed();
  }

  subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };

  snapshot = (): number => this.version;

  private changed(): void {
    clearTimeout(this.telling);
    this.telling = undefined;
    this.version += 1;
    for (const listener of this.listeners) listener();
  }

  /** Says soon that something has gone on by itself. */
  private tellSoon(): void {
    this.telling ??= setTimeout(() => this.changed(), TELL_MS);
  }

  /** After somebody has done something. */
  private goOn(): void {
    this.begin();
    this.changed();
  }

  private begin(): void {
    if (this.isPaused) return;
    for (const upload of this.list) {
      if (this.running.size >= AT_ONCE) return;
      if (upload.state === 'waiting' && !this.running.has(upload)) void this.carry(upload);
    }
  }

  private async carry(upload: Upload): Promise<void> {
    const controller = new AbortController();
    this.running.set(upload, controller);
    upload.state = 'sending';
    upload.error = undefined;
    try {
      upload.state = await this.store(upload, controller.signal);
      if (upload.state === 'stored') this.options.onStored(upload);
    } catch (error) {
      upload.state = controller.signal.aborted ? 'waiting' : 'failed';
      upload.error = error;
      upload.sentBytes = 0;
    }
    this.running.delete(upload);
    this.begin();
    this.tellSoon();
  }

  private async store(upload: Upload, signal: AbortSignal): Promise<UploadState> {
    const { env, file } = upload;
    let failures = 0;
    for (;;) {
      try {
        const answer = upload.answer ?? this.answers.get(upload.batch);
        const existing = await this.options.find(env, upload.path, signal);
        if (existing && answer !== 'replace') {
          // What was lost is only the answer to the last attempt.
          if (upload.mayBeStored && existing.bytes === file.size) return 'stored';
          if (answer === 'skip') return 'skipped';
          if (answer === undefined) {
            upload.existing = existing;
            return 'asking';
          }
          upload.path = nextName(upload.path);
          continue;
        }
        const onProgress = (bytes: number) => {
          upload.sentBytes = bytes;
          this.tellSoon();
        };
        await this.options.send({ env, path: upload.path, file, replaces: existing !== undefined, signal, onProgress });
        upload.sentBytes = file.size;
        return 'stored';
      } catch (error) {
        upload.mayBeStored ||= error instanceof ApiError && error.outcomeUnknown;
        signal.throwIfAborted();
        // Somebody was faster: there is a file of that name now.
        if (isError(error, 'OBJECT_ALREADY_EXIST', 'STORAGE_CONDITION_FAILED')) continue;
        failures += 1;
        if (!isError(error, 'unavailable') || failures >= ATTEMPTS_MAX) throw error;
        upload.sentBytes = 0;
        this.tellSoon();
        await this.wait(Math.min(PAUSE_MS * 2 ** (failures - 1), PAUSE_MS_MAX));
        signal.throwIfAborted();
      }
    }
  }

  private wait(ms: number): Promise<void> {
    return this.options.pause?.(ms) ?? pause(ms);
  }
}
