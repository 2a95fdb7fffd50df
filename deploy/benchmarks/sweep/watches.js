// Many watches of one user, without the memory and CPU time of as many Mini Program clients.
'use strict';

const { EventEmitter, once } = require('node:events');

const WATCHES_PER_SOCKET = 200;
const WAIT_MS = 30_000;
/** The node closes a socket that stays silent. */
const PING_MS = 10_000;
const PING = JSON.stringify({ requestId: 'ping', msgType: 'PING', msgData: null });

class Watches {
  /** @type {WebSocket[]} */
  #sockets = [];
  #count = 0;
  /** Emits each message under the id of its watch, or else of its request. */
  #messages = new EventEmitter();

  /**
   * @param {import('../query-benchmark/yunbase').Yunbase} yunbase
   * @param {import('../load/shop').User} user
   */
  constructor(yunbase, user) {
    this.yunbase = yunbase;
    this.user = user;
  }

  /** @param {string} id */
  async nextEvent(id) {
    const [{ msgData }] = await once(this.#messages, id, { signal: AbortSignal.timeout(WAIT_MS) });
    if (msgData?.code) throw new Error(`${id} failed: ${msgData.code}: ${msgData.message}`);
  }

  async #connect() {
    const { env } = this.yunbase.dev;
    const { signStr, secretVersion } = (await this.yunbase.request('/web', '', { action: 'auth.wsWebSign', env, access_token: this.user.token })).data;
    const socket = new WebSocket(`${this.yunbase.url}/realtime`);
    this.#sockets.unshift(socket);
    socket.onmessage = ({ data }) => {
      const message = JSON.parse(data);
      this.#messages.emit(message.watchId || message.requestId, message);
    };
    socket.onopen = () => socket.send(JSON.stringify({ requestId: 'login', msgType: 'LOGIN', msgData: { envId: env }, exMsgData: { signStr, secretVersion } }));
    await this.nextEvent('login');
    const pings = setInterval(() => socket.send(PING), PING_MS).unref();
    socket.onclose = () => clearInterval(pings);
  }

  /**
   * Resolves at the first snapshot.
   * @param {string} watchId
   * @param {string} collName
   * @param {object} filter
   */
  async open(watchId, collName, filter) {
    if (this.#count++ % WATCHES_PER_SOCKET === 0) await this.#connect();
    const msgData = { envId: this.yunbase.dev.env, collName, query: JSON.stringify(filter) };
    this.#sockets[0].send(JSON.stringify({ watchId, requestId: watchId, msgType: 'INIT_WATCH', msgData }));
    await this.nextEvent(watchId);
  }

  close() {
    for (const socket of this.#sockets) socket.close();
  }
}

exports.Watches = Watches;
