// One signed-in WebSocket to one node.

import { type Failure, serverFailure, unreachable } from '../errors';
import type { Members } from '../objects';
import type { Attempt } from '../session';

/** A socket that has not signed in, or has not answered a ping, after this long is dead. */
const HEARTBEAT_MS = 10_000;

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
  private readonly task: WechatMiniprogram.SocketTask;
  private readonly heartbeat: number;
  private heard = false;
  private closed = false;

  /** `env` is the real name, because sockets do not accept aliases. */
  private constructor(
    url: string,
    readonly env: string,
  ) {
    const lost = (why: string) => this.close(unreachable(`the connection to ${url} failed: ${why}`));
    this.task = wx.connectSocket({ url, fail: ({ errMsg }) => setTimeout(() => lost(errMsg), 0) });
    this.task.onError(({ errMsg }) => lost(errMsg));
    this.task.onClose(({ code, reason }) => lost(`closed with code ${code} ${reason}`));
    this.task.onMessage(({ data }) => {
      this.heard = true;
      if (!this.closed) this.onMessage?.(JSON.parse(data as string) as Message);
    });
    this.heartbeat = setInterval(() => {
      if (this.heard) this.send({ requestId: 'ping', msgType: 'PING', msgData: null });
      else lost('no response');
      this.heard = false;
    }, HEARTBEAT_MS);
  }

  static async open(attempt: Attempt): Promise<Socket> {
    const { signStr, secretVersion } = await attempt.action<Members>('auth.wsWebSign', {});
    const socket = new Socket(`${attempt.base.replace(/^http/, 'ws')}/realtime`, attempt.credentials.env);
    return new Promise((resolve, reject) => {
      socket.onClose = reject;
      socket.onMessage = (message) => {
        if (message.msgData?.code) socket.close(failureOfMessage(message));
        else resolve(socket);
      };
      const login = { requestId: 'login', msgType: 'LOGIN', msgData: { envId: socket.env }, exMsgData: { signStr, secretVersion } };
      socket.task.onOpen(() => socket.send(login));
    });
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
    // This fails if the socket is closed already, which WeChat would otherwise log.
    this.task.close({ code: 1000, fail: () => undefined });
    this.onClose?.(reason);
  }
}
