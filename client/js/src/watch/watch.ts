// One watch. After an interruption it resumes from its last event, so the app sees each change once.

import { callApp } from '../api';
import type { Collection } from '../database/collection';
import { failure, type Failure, nativeError, requireText, wrongType } from '../errors';
import { type Members, randomId } from '../objects';
import { backoffMs, Channel, FAILURES_MAX, type Subscriber } from './channel';
import type { SortKey } from './order';
import { Result, type ServerEvent } from './result';
import { failureOfMessage, type Message, type Socket } from './socket';

const START_FAILED = -402002;
const RECONNECT_FAILED = -402003;
const RESUME_FAILED = -402004;
const SERVER_ERROR = -402006;

/** A watch that has not started yet reports its failure early, as other calls do. */
const START_FAILURES_MAX = 3;
/** How many sockets may be lost before the first result, or time out before any response. They take about four minutes to time out. */
const LOSSES_MAX = 4;

export interface WatchQuery {
  filter: Members;
  order: SortKey[];
  limit?: number;
}

type Listeners = Partial<DB.IWatchOptions>;

export function watch(collection: Collection, listeners: Listeners | undefined, describe: () => WatchQuery): DB.RealtimeListener {
  if (typeof listeners?.onChange !== 'function') throw nativeError('watch', wrongType('onChange', 'a function'));
  let started: Watch | undefined;
  try {
    started = new Watch(Channel.of(collection.sessionOf()), requireText('the collection name', collection.name), describe(), listeners);
  } catch (error) {
    setTimeout(() => report(listeners, error), 0);
  }
  return { close: () => Promise.resolve(started?.close()) };
}

function report({ onError }: Listeners, error: unknown): void {
  callApp(onError ?? ((unhandled: unknown) => console.error(unhandled)), nativeError('watch', error));
}

class Watch implements Subscriber {
  readonly id = randomId();
  private readonly result: Result;
  private socket?: Socket;
  /** Where to resume. */
  private position?: { queryID: string; eventID: number };
  /** The request whose response is due. Events that arrive before it belong to an earlier request. */
  private awaited?: string;
  private started = false;
  private failures = 0;
  /** The used part of the allowance for sockets that are lost before a response. */
  private lost = 0;
  private timer?: number;

  constructor(
    private readonly channel: Channel,
    private readonly collName: string,
    private readonly query: WatchQuery,
    private readonly listeners: Listeners,
  ) {
    this.result = new Result(query.order);
    channel.add(this);
  }

  close(): void {
    this.cancelTimer();
    this.channel.remove(this);
  }

  connected(socket: Socket): void {
    this.socket = socket;
    this.request();
  }

  disconnected(reason: Failure, final: boolean): void {
    if (final || !this.started) this.fail(RECONNECT_FAILED, reason);
  }

  isWaiting(): boolean {
    return !!this.awaited;
  }

  interrupted(reason: Failure, timedOut: boolean): void {
    this.lost += 1 / (timedOut || !this.started ? LOSSES_MAX : FAILURES_MAX);
    if (this.lost >= 1) this.fail(RECONNECT_FAILED, reason);
  }

  receive(message: Message): void {
    const isResponse = message.requestId === this.awaited;
    if (this.awaited && !isResponse) return;
    this.awaited = undefined;
    this.lost = 0;
    if (message.msgType === 'ERROR') {
      this.recover(failureOfMessage(message), isResponse);
      return;
    }
    const { queryID, currEvent, events = [] } = message.msgData as { queryID: string; currEvent: number; events?: ServerEvent[] };
    const last = this.position?.eventID ?? 0;
    const isWhole = message.msgType === 'INIT_EVENT' || events[0]?.QueueType === 'init';
    const unseen = events.filter((event) => event.ID > last);
    if (!isWhole && last + unseen.length < currEvent) {
      // The server has dropped events, or announces more of them.
      this.request();
      return;
    }
    this.position = { queryID, eventID: isWhole ? currEvent : Math.max(last, currEvent) };
    this.started = true;
    this.failures = 0;
    const snapshot = isWhole ? this.result.reset(events) : this.result.apply(unseen);
    if (snapshot) callApp(this.listeners.onChange, snapshot);
  }

  private request(): void {
    this.cancelTimer();
    const { filter, order, limit } = this.query;
    const orderBy: Members = {};
    for (const { field, direction } of order) orderBy[field] = direction;
    const requestId = (this.awaited = randomId());
    this.socket?.send({
      watchId: this.id,
      requestId,
      msgType: this.position ? 'REBUILD_WATCH' : 'INIT_WATCH',
      msgData: { envId: this.socket.env, collName: this.collName, ...(this.position ?? { query: JSON.stringify(filter), orderBy, limit }) },
    });
  }

  private recover(error: Failure, isResponse: boolean): void {
    const forgotten = error.code === 'QUERYID_INVALID_ERROR';
    if (forgotten) this.position = undefined;
    if (!isResponse && error.code === 'COLLECTION_PERMISSION_DENIED') {
      // The user's session may have ended. A new socket signs in again, and the server then decides again.
      this.socket?.close();
    } else if ((forgotten || error.transient) && this.failures < (this.started ? FAILURES_MAX : START_FAILURES_MAX)) {
      this.cancelTimer();
      // A node that keeps failing may be cut off from the others; opening a new socket finds one that is not.
      const reconnect = this.failures % START_FAILURES_MAX === START_FAILURES_MAX - 1;
      this.timer = setTimeout(() => (reconnect && this.socket?.isOpen() ? this.socket.close() : this.request()), backoffMs(this.failures++));
    } else {
      this.fail(isResponse ? RESUME_FAILED : SERVER_ERROR, error);
    }
  }

  private fail(errCode: number, { message }: Failure): void {
    this.close();
    report(this.listeners, failure(this.started ? errCode : START_FAILED, message));
  }

  private cancelTimer(): void {
    if (this.timer !== undefined) clearTimeout(this.timer);
    this.timer = undefined;
  }
}
