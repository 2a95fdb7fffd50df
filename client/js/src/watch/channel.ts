// The watches of one session. They share a socket, because WeChat allows five; it is open while there are watches, and
// is replaced, on any node, when it fails.

import { asFailure, type Failure } from '../errors';
import { onWake, pause, trackHiding } from '../phone';
import type { Session } from '../session';
import { READ_ROUNDS } from '../transport';
import { type Message, Socket } from './socket';

/** With the pauses below, about five minutes without a connection end the watches. */
export const FAILURES_MAX = 32;
const FIRST_PAUSE_MS = 250;
const PAUSE_MS_MAX = 10_000;

/** Randomized, so that the clients of a failed node do not all return at once. */
export const backoffMs = (failures: number): number => Math.min(PAUSE_MS_MAX, FIRST_PAUSE_MS * 2 ** failures) * (0.75 + Math.random() / 2);

export interface Subscriber {
  readonly id: string;
  connected(socket: Socket): void;
  receive(message: Message): void;
  /** Whether the response to its request is due. */
  isWaiting(): boolean;
  /** The socket closed while that response was due. */
  interrupted(reason: Failure, timedOut: boolean): void;
  /** No socket could be opened. Unless `final` is set, the channel tries again. */
  disconnected(reason: Failure, final: boolean): void;
}

const channels = new WeakMap<Session, Channel>();

export class Channel {
  private readonly subscribers = new Map<string, Subscriber>();
  private socket?: Socket;
  private running = false;
  /** How many sockets in a row were lost before their results arrived. */
  private losses = 0;

  private constructor(private readonly session: Session) {
    // A socket may have died unnoticed while the app was suspended, or with the previous network.
    onWake(() => this.socket?.close());
  }

  static of(session: Session): Channel {
    const channel = channels.get(session) ?? new Channel(session);
    channels.set(session, channel);
    return channel;
  }

  add(subscriber: Subscriber): void {
    this.subscribers.set(subscriber.id, subscriber);
    if (this.socket?.isOpen()) subscriber.connected(this.socket);
    else if (!this.running) void this.run();
  }

  remove({ id }: Subscriber): void {
    if (!this.subscribers.delete(id)) return;
    if (this.subscribers.size === 0) this.socket?.close();
    else this.socket?.send({ watchId: id, requestId: 'close', msgType: 'CLOSE_WATCH', msgData: null });
  }

  private async run(): Promise<void> {
    this.running = true;
    this.losses = 0;
    for (let failures = 0; this.subscribers.size > 0; ) {
      try {
        await this.serve(await this.session.run(READ_ROUNDS, (attempt) => Socket.open(attempt)));
        failures = 0;
      } catch (error) {
        const reason = asFailure(error);
        const final = ++failures >= FAILURES_MAX || !reason.transient;
        for (const subscriber of Array.from(this.subscribers.values())) subscriber.disconnected(reason, final);
      }
      if (this.subscribers.size > 0) await pause(backoffMs(failures + this.losses));
    }
    this.running = false;
  }

  /** Resolves when the socket closes. */
  private serve(socket: Socket): Promise<unknown> {
    return new Promise((resolve) => {
      if (this.subscribers.size === 0) socket.close();
      if (!socket.isOpen()) resolve(undefined);
      this.socket = socket;
      socket.losses = this.losses;
      const waiting = () => Array.from(this.subscribers.values()).filter((subscriber) => subscriber.isWaiting());
      const wasHidden = trackHiding();
      socket.onClose = (reason) => {
        const interrupted = wasHidden() ? [] : waiting();
        if (interrupted.length > 0) this.losses++;
        for (const subscriber of interrupted) subscriber.interrupted(reason, socket.timedOut);
        resolve(undefined);
      };
      socket.onMessage = (message) => {
        this.subscribers.get(message.watchId ?? '')?.receive(message);
        if (this.losses > 0 && waiting().length === 0) socket.losses = this.losses = 0;
      };
      this.subscribers.forEach((subscriber) => subscriber.connected(socket));
    });
  }
}
