// One signed-in WebSocket to one node.

import { asFailure, type Failure, serverFailure, unreachable } from '../errors';
import type { Members } from '../objects';
import type { Attempt } from '../session';

/** Short enough to replace the socket of a silent node within 10 seconds. */
const HEARTBEAT_MS = 3000;
/** A socket from which nothing arrives for this long is dead, even if its node answers probes. */
const SILENCE_MS_MAX = 15_000;
/** Each part of a long message begins with one of these. */
const MORE_PARTS = '+';
const LAST_PART = '.';

export interface Message {
  watchId?: string;
  requestId: string;
  msgType: string;
  msgData: Members | null;
}

export const failureOfMessage = ({ msgData }: Message): Failure => serverFailure(String(msgData?.code), String(msgData?.message));

export class Socket {
  onMessage?: (message: Message) => void;
  onClose?: (reason: Failure) => void;
  /** The real name, because sockets do not accept aliases. */
  readonly env: string;
  /** How many sockets in a row were lost before their results arrived. */
  losses?: number;
  /** Whether it was closed because nothing arrived. */
  timedOut = false;
  private readonly task: WechatMiniprogram.SocketTask;
  private readonly heartbeat: number;
  /** Set while a message is due. */
  private endWait?: () => void;
  private closed = false;

  private constructor(private readonly attempt: Attempt) {
    this.env = attempt.credentials.env;
    const url = `${attempt.base.replace(/^http/, 'ws')}/realtime`;
    const lost = (why: string) => this.close(unreachable(`the connection to ${url} failed: ${why}`));
    let [silenceMs, parts, hasAnswered] = [0, '', false];
    this.task = wx.connectSocket({ url: `${url}?parts`, timeout: SILENCE_MS_MAX, fail: ({ errMsg }) => setTimeout(() => lost(errMsg), 0) });
    this.task.onError(({ errMsg }) => lost(errMsg));
    this.task.onClose(({ code, reason }) => lost(`closed with code ${code} ${reason}`));
    this.task.onMessage(({ data }) => {
      if (this.closed) return;
      silenceMs = 0;
      hasAnswered = true;
      this.endWait?.();
      const text = data as string;
      const mark = text.charAt(0);
      if (mark === MORE_PARTS) {
        parts += text.slice(1);
        return;
      }
      const whole = mark === LAST_PART ? parts + text.slice(1) : text;
      parts = '';
      this.onMessage?.(JSON.parse(whole) as Message);
    });
    this.heartbeat = setInterval(() => {
      silenceMs += HEARTBEAT_MS;
      this.timedOut = silenceMs >= SILENCE_MS_MAX;
      if (this.timedOut) lost('no response');
      else if (hasAnswered) this.send({ requestId: 'ping', msgType: 'PING', msgData: null });
      this.expectMessage();
    }, HEARTBEAT_MS);
    this.expectMessage();
  }

  static open(attempt: Attempt): Promise<Socket> {
    return attempt.action<Members>('auth.wsWebSign', {}).then(({ signStr, secretVersion }) => new Promise((resolve, reject) => {
      const socket = new Socket(attempt);
      socket.onClose = reject;
      socket.onMessage = (message) => {
        if (message.msgData?.code) socket.close(failureOfMessage(message));
        else resolve(socket);
      };
      const login = { requestId: 'login', msgType: 'LOGIN', msgData: { envId: socket.env }, exMsgData: { signStr, secretVersion } };
      // WeChat cannot close a socket that is still connecting.
      socket.task.onOpen(() => (socket.closed ? socket.release() : socket.send(login)));
    }));
  }

  isOpen(): boolean {
    return !this.closed;
  }

  send(message: Message): void {
    if (!this.closed) this.task.send({ data: JSON.stringify(message), fail: ({ errMsg }) => this.close(unreachable(errMsg)) });
  }

  close(reason = unreachable('the connection was closed')): void {
    if (this.closed) return;
    this.closed = true;
    clearInterval(this.heartbeat);
    this.endWait?.();
    this.release();
    this.onClose?.(reason);
  }

  private release(): void {
    // This fails if the socket is closed already, which WeChat would otherwise log.
    this.task.close({ code: 1000, fail: () => undefined });
  }

  /** Closes the socket if its node falls silent before the next message. */
  private expectMessage(): void {
    if (this.closed || this.endWait) return;
    const arrival = this.attempt.guard((resolve, reject) => {
      this.endWait = () => {
        this.endWait = undefined;
        if (this.closed) reject(unreachable('closed'));
        else resolve(undefined);
      };
      return undefined;
    }, this.losses);
    arrival.catch((error: unknown) => this.close(asFailure(error)));
  }
}
