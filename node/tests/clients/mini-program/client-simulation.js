'use strict';
// Runs the built client against three simulated nodes, on a simulated clock. As on a phone, requests and downloads share six
// connections to a host.

const assert = require('node:assert/strict');
const { setImmediate: turn } = require('node:timers/promises');
const vm = require('node:vm');
const { load } = require('./client-phone');

const URLS = ['https://a.test', 'https://b.test', 'https://c.test'];
const BALANCER = 'https://balancer.test';
const TOKEN = `x.${Buffer.from('{"aud":"demo"}').toString('base64url')}.x`;
const CONNECTIONS_PER_HOST = 6;
const FILE_ID = 'cloud://demo.files/a';
/** Serves as the response to every request. */
const BODY = JSON.stringify({
  access_token: TOKEN,
  expires_in: 7200,
  data: {
    total: 1, _id: 'a', env: 'demo', aliases: [], expiresIn: 7200, token: 't', fileId: FILE_ID,
    download_list: [{ fileID: FILE_ID, code: 'SUCCESS', tempFileURL: '?sign' }],
  },
});

/** @typedef {Record<string, any>} Members */

class Simulation {
  now = 0;
  /** @type {string[]} Of each node: `fit`, `unfit`, `silent`, or `dead` if it refuses connections. */
  states = ['fit', 'fit', 'fit'];
  roundTripMs = 50;
  /** How long a function, a service or a transfer takes. */
  workMs = 0;
  queryMs = 0;
  loginMs = 0;
  /** @type {number[]} When `wx.login` was called. */
  logins = [];
  /** @type {string | undefined} If set, every request fails with this message. */
  errMsg;
  /** @type {string[]} The login codes that the nodes reject. */
  invalidCodes = [];
  /** @type {Members} The globals of the app that was launched last. */
  globals = {};
  /** The size of a watch's result, and the speed at which it arrives. */
  resultBytes = 10;
  bytesPerMs = 1000;
  /** @type {number[]} The balancer's next choices. After them it takes all nodes in turn, whatever their state. */
  choices = [];
  /** @type {Members[]} */
  requests = [];
  /** @type {Members[]} */
  sockets = [];
  #turn = 0;
  #active = 0;
  #ids = 0;
  /** @type {{host: string, connect: () => void}[]} The first six of each host are connected. */
  #pool = [];
  /** @type {Map<number, {at: number, run: Function}>} */
  #timers = new Map();
  /** @type {Map<string, {node: number, endsAt: number}>} Function calls by key. */
  #runs = new Map();

  /** @param {string[]} urls @param {Map<string, string>} [storage] By default, it makes the phone use `urls` in order. */
  launch(urls, storage = new Map([[`yunbase:order:${urls.join(' ')}`, JSON.stringify(urls)]])) {
    const exchange = this.#exchange.bind(this);
    const wx = {
      request: exchange,
      uploadFile: (/** @type {Members} */ options) => exchange(options, false),
      downloadFile: exchange,
      connectSocket: this.#connect.bind(this),
      login: (/** @type {Members} */ { success }) => this.#after(success.bind(null, { code: `code-${this.logins.push(this.now)}` }), this.loginMs),
      getAccountInfoSync: () => ({ miniProgram: { appId: 'wx1' } }),
      getStorageSync: storage.get.bind(storage),
      setStorageSync: storage.set.bind(storage),
    };
    const clear = this.#timers.delete.bind(this.#timers);
    const context = vm.createContext({
      wx, console, setTimeout: this.#after.bind(this), setInterval: this.#every.bind(this), clearTimeout: clear, clearInterval: clear,
      Page: (/** @type {Members} */ definition) => definition,
    });
    this.globals = context;
    vm.runInContext('Date', context).now = () => this.now;
    const cloud = load('wx-cloud.js', context).install({ urls });
    cloud.init({ env: 'demo' });
    return cloud;
  }

  /** Runs until `isDone`, and returns the time that passed. @param {() => unknown} isDone */
  async until(isDone) {
    const began = this.now;
    for (await turn(); !isDone(); await turn()) {
      const [id, timer] = [...this.#timers].reduce((first, other) => (other[1].at < first[1].at ? other : first));
      this.#timers.delete(id);
      this.now = timer.at;
      assert.ok(this.now - began < 600000, 'still waiting after 10 minutes');
      timer.run();
    }
    return this.now - began;
  }

  /** Returns how long a call takes from now, or throws its error. @param {Promise<unknown>} call */
  async time(call) {
    let isDone = false;
    Promise.allSettled([call]).then(() => (isDone = true));
    const ms = await this.until(() => isDone);
    await call;
    return ms;
  }

  /** @param {number} ms */
  pass(ms) {
    return this.time(new Promise((resolve) => this.#after(resolve, ms)));
  }

  /** @param {RegExp} pattern */
  sent(pattern) {
    return this.requests.filter(({ url, data }) => pattern.test(`${url} ${data}`));
  }

  /** @param {Function} run @param {number} ms */
  #after(run, ms, id = ++this.#ids) {
    this.#timers.set(id, { at: this.now + ms, run });
    return id;
  }

  /** @param {Function} run @param {number} ms @returns {number} */
  #every(run, ms, id = ++this.#ids) {
    return this.#after(() => run(this.#every(run, ms, id)), ms, id);
  }

  /** @param {string} url */
  #nodeOf(url) {
    const index = URLS.indexOf(`https://${new URL(url).host}`);
    return index >= 0 ? index : this.choices.shift() ?? this.#turn++ % URLS.length;
  }

  /** A repeated call waits for the first run, unless its node is silent. @param {string} key @param {number} node */
  #runMs(key, node) {
    let run = this.#runs.get(key);
    if (!run || this.states[run.node] !== 'fit') this.#runs.set(key, (run = { node, endsAt: this.now + this.workMs }));
    return Math.max(0, run.endsAt - this.now);
  }

  /** @param {Members} options @param {number} node */
  #serveMs({ url, header, data }, node) {
    if (url.includes('/functions/')) return this.#runMs(header['Idempotency-Key'], node);
    if (/\/(storage|cloudrun)\//.test(url)) return this.workMs;
    return /"database\./.test(data) ? this.queryMs : 0;
  }

  /** @param {Members} options */
  #exchange(options, isPooled = true) {
    const { url, success, fail, timeout = 60000 } = options;
    assert.ok(++this.#active <= 10, 'more than 10 concurrent requests');
    const node = this.#nodeOf(url);
    this.requests.push({ ...options, node });
    /** @type {Members} */
    const listeners = {};
    const end = (/** @type {Function} */ callback, /** @type {Members} */ value) => {
      if (timers.length === 0) return;
      timers.splice(0).forEach((id) => this.#timers.delete(id));
      this.#active--;
      const place = peers().indexOf(connection);
      this.#pool = this.#pool.filter((other) => other !== connection);
      if (isPooled && place < CONNECTIONS_PER_HOST) peers()[CONNECTIONS_PER_HOST - 1]?.connect();
      callback(value);
    };
    const respond = () => {
      if (this.errMsg) return end(fail, { errMsg: this.errMsg });
      if (this.states[node] === 'silent') return;
      if (this.states[node] === 'dead') return end(fail, { errMsg: 'net::ERR_CONNECTION_REFUSED' });
      const isRefused = this.states[node] === 'unfit' && !url.endsWith('/healthz');
      const header = isRefused ? { 'X-Yunbase-Refused': 'unfit' } : this.states.includes('silent') ? { 'X-Yunbase-Silent': '1' } : {};
      listeners.headers?.({ header });
      if (this.invalidCodes.some((code) => String(options.data).includes(`"${code}"`))) {
        return end(success, { statusCode: 400, header, data: '{"error":"invalid_argument","error_description":"invalid code"}' });
      }
      end(success, { statusCode: isRefused ? 503 : 200, header, data: BODY });
    };
    const timers = [this.#after(() => end(fail, { errMsg: 'timeout' }), timeout)];
    const connect = () => {
      timers.push(this.#after(respond, this.roundTripMs + this.#serveMs(options, node)));
      timers.push(this.#every(() => this.states[node] === 'fit' && listeners.progress?.({}), 1000));
    };
    const connection = { host: new URL(url).host, connect };
    const peers = () => this.#pool.filter(({ host }) => host === connection.host);
    if (!isPooled || peers().length < CONNECTIONS_PER_HOST) connect();
    if (isPooled) this.#pool.push(connection);
    return {
      abort: () => end(fail, { errMsg: 'abort' }),
      onHeadersReceived: (/** @type {Function} */ listener) => (listeners.headers = listener),
      onProgressUpdate: (/** @type {Function} */ listener) => (listeners.progress = listener),
    };
  }

  /** @param {Members} options */
  #connect({ url }) {
    /** @type {Members} */
    const socket = { node: this.#nodeOf(url), isDead: false };
    this.sockets.push(socket);
    let busyUntil = 0;
    const emit = (/** @type {string} */ event, data = '') => {
      busyUntil = Math.max(busyUntil, this.now + this.roundTripMs) + data.length / this.bytesPerMs;
      this.#after(() => socket.isDead || this.states[socket.node] === 'silent' || socket[event]({ data }), busyUntil - this.now);
    };
    emit(this.states[socket.node] === 'fit' ? 'onOpen' : 'onError');
    const send = (/** @type {Members} */ { data }) => {
      const { watchId, requestId } = JSON.parse(data);
      if (!watchId) return emit('onMessage', JSON.stringify({ requestId }));
      // Each socket has another result, so that the app hears of it.
      const Doc = JSON.stringify({ _id: 'a', socket: this.sockets.length, text: 'x'.repeat(this.resultBytes) });
      const text = JSON.stringify({ watchId, requestId, msgType: 'INIT_EVENT', msgData: { queryID: 'q', currEvent: 1, events: [{ ID: 1, DocID: 'a', Doc }] } });
      if (!url.endsWith('?parts')) return emit('onMessage', text);
      text.match(/.{1,8192}/g)?.forEach((part, index, all) => emit('onMessage', (index + 1 < all.length ? '+' : '.') + part));
    };
    const events = ['onOpen', 'onError', 'onClose', 'onMessage'].map((event) => [event, (/** @type {Function} */ listener) => (socket[event] = listener)]);
    return { ...Object.fromEntries(events), send, close: () => (socket.isDead = true) };
  }
}

module.exports = { BALANCER, FILE_ID, Simulation, URLS };
