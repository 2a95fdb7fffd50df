'use strict';
// A stand-in for the `wx` object of a phone. It has the rules of WeChat that a client could break unnoticed:
//
// * Only the documented HTTP methods, 10 concurrent requests and transfers, 5 sockets, and a fixed Referer.
// * Requests and downloads share six connections to a host, unless `enableHttp2` is set. The others wait, while their timeout runs.
// * `phone.loginsPerSecondMax` records the rate of `wx.login`. WeChat allows 4, but answers more with a warning, not a failure.
// * Five seconds after `phone.hide()`, requests fail with `interrupted` and sockets close. None starts until `phone.show()`.
//   Unlike on a phone, the app's timers keep running.
// * `phone.setNetwork()` ends all connections, and on `none` no new one succeeds.
// * With `enableChunked`, a response arrives in pieces that are cut anywhere, and its result has no data.
// * The domain lists in `phone.domains` are enforced.
// * In single-page mode (scene 1154), `wx.login` fails.

const fs = require('node:fs');
const http = require('node:http');
const https = require('node:https');
const { createRequire } = require('node:module');
const os = require('node:os');
const path = require('node:path');

const METHODS = ['OPTIONS', 'GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'TRACE', 'CONNECT'];
const REQUESTS_MAX = 10;
const CONNECTIONS_PER_HOST = 6;
const SOCKETS_MAX = 5;
const TIMEOUT_MS = 60000;
const BACKGROUND_MS = 5000;
const SINGLE_PAGE_SCENE = 1154;
/** Not a multiple of three, so that Chinese characters are split. */
const PIECE_BYTES = 7;
const UPLOAD_CHUNK_BYTES = 64 << 10;
/** Calls that only show something. They succeed, and are recorded in `wx.phone.calls`. */
const RECORDED = [
  'previewImage', 'previewMedia', 'showToast', 'hideToast', 'showLoading', 'hideLoading', 'showModal', 'navigateTo',
  'navigateBack', 'redirectTo', 'switchTab', 'reLaunch', 'setNavigationBarTitle', 'stopPullDownRefresh',
];

/** @typedef {Record<string, any>} Members */
/** @typedef {{status: number, header: http.IncomingHttpHeaders, body: Buffer}} Reply */

/**
 * Reports an outcome as `wx` does: to the callbacks, or as a promise if there are none.
 * @param {string} name
 * @param {Members} options
 * @param {() => Members | Promise<Members>} work
 */
function settle(name, options, work) {
  const outcome = (async () => work())().then(
    (result) => ({ ...result, errMsg: `${name}:ok` }),
    (error) => Promise.reject({ errMsg: `${name}:fail ${error.message}` }),
  );
  if (!options.success && !options.fail && !options.complete) return outcome;
  const finish = (/** @type {Function | undefined} */ callback) => (/** @type {Members} */ value) => {
    callback?.(value);
    options.complete?.(value);
  };
  outcome.then(finish(options.success), finish(options.fail));
  return undefined;
}

/** The task of a request or transfer, and the means to drive it. */
function createTask() {
  const controller = new AbortController();
  /** @type {Record<string, Function[]>} */
  const listeners = { progress: [], headers: [], chunk: [] };
  return {
    signal: controller.signal,
    emit: (/** @type {string} */ event, /** @type {Members} */ value) => listeners[event].forEach((listener) => listener(value)),
    task: {
      abort: () => controller.abort(),
      onProgressUpdate: (/** @type {Function} */ listener) => void listeners.progress.push(listener),
      onHeadersReceived: (/** @type {Function} */ listener) => void listeners.headers.push(listener),
      onChunkReceived: (/** @type {Function} */ listener) => void listeners.chunk.push(listener),
    },
  };
}

/** A player whose properties, like the native ones, cannot be redefined. `native` shows what it was given. */
function createPlayer() {
  /** @type {Members} */
  const native = { src: '', coverImgUrl: '', title: '', paused: true };
  const player = {};
  for (const name of Object.keys(native)) {
    Object.defineProperty(player, name, { enumerable: true, get: () => native[name], set(value) { native[name] = value; } });
  }
  for (const name of ['play', 'pause', 'stop']) Object.defineProperty(player, name, { value: () => void (native.paused = name !== 'play') });
  return { player, native };
}

/**
 * Creates a `wx`. Its extra member `phone` lets a test observe and control the device; call `phone.close()` at the end.
 * @param {object} [options]
 * @param {string} [options.appid]
 * @param {Map<string, string>} [options.storage] Share it between two objects to simulate a second launch.
 * @param {() => string} [options.loginCode] Gives the result of `wx.login`, or throws.
 * @param {number} [options.scene] How the app was opened.
 * @param {boolean} [options.game] A Mini Game has `onShow` and `onHide` instead of `onAppShow` and `onAppHide`.
 * @param {number} [options.backgroundMs] How long a hidden app keeps its connections.
 * @returns {any}
 */
function createWx({
  appid = 'touristappid', storage = new Map(), loginCode = () => 'the code is a mock one', scene = 1001, game = false, backgroundMs = BACKGROUND_MS,
} = {}) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-phone-'));
  let files = 0;
  /** @type {Set<(why: string) => void>} Ends each open request. */
  const active = new Set();
  /** @type {Record<string, Set<Function>>} */
  const listeners = { show: new Set(), hide: new Set(), network: new Set() };
  const notify = (/** @type {string} */ event, /** @type {Members} */ value) => [...listeners[event]].forEach((listener) => listener(value));
  const launchOptions = () => ({ path: '', query: {}, scene, referrerInfo: {} });
  const pooled = { maxSockets: CONNECTIONS_PER_HOST, maxCachedSessions: 0 };
  const pools = new Map([[http, new http.Agent(pooled)], [/** @type {any} */ (https), new https.Agent(pooled)]]);
  /** @type {number[]} The times of the last second's logins. */
  let recentLogins = [];
  let networkType = 'wifi';
  let suspended = false;
  /** @type {NodeJS.Timeout | undefined} */
  let suspension;

  /** Why no connection can be made now, if so. */
  const obstacle = () => (suspended ? 'interrupted' : networkType === 'none' ? 'net::ERR_INTERNET_DISCONNECTED' : undefined);
  /** @type {(list: string, url: string) => string | undefined} */
  const unlisted = (list, url) => (phone.domains[list]?.includes(new URL(url).origin) === false ? 'url not in domain list' : undefined);
  const disconnect = (/** @type {string} */ why) => {
    active.forEach((stop) => stop(why));
    phone.dropSockets();
  };

  const phone = {
    storage,
    /** @type {Record<string, string[]>} The allowed origins for `request`, `uploadFile`, `downloadFile` and `socket`. Without a list, all are allowed. */
    domains: {},
    /** @type {{api: string, method: string, url: string, header: Members, data: any}[]} */
    requests: [],
    /** @type {{api: string, options: Members}[]} */
    calls: [],
    /** @type {Members[]} What each audio player was given. */
    players: [],
    /** @type {Set<any>} */
    sockets: new Set(),
    /** How many requests and sockets could not start because the app was hidden or the phone offline. */
    refused: 0,
    logins: 0,
    loginsPerSecondMax: 0,
    concurrentMax: 0,
    /** Writes a temporary file, as choosing a photo does, and returns its path. */
    tempFile(/** @type {string | Uint8Array} */ content, extension = '') {
      const file = path.join(folder, `tmp_${++files}${extension}`);
      fs.writeFileSync(file, content);
      return file;
    },
    /** Brings the app to the foreground. */
    show() {
      clearTimeout(suspension);
      suspended = false;
      notify('show', launchOptions());
    },
    /** Sends the app to the background. Resolves when it loses its connections, so never if it is shown before that. */
    hide() {
      clearTimeout(suspension);
      notify('hide', {});
      return new Promise((resolve) => {
        suspension = setTimeout(() => {
          suspended = true;
          resolve(disconnect('interrupted'));
        }, backgroundMs);
      });
    },
    /** @param {string} type Such as `wifi`, `4g` or `none`. */
    setNetwork(type) {
      networkType = type;
      disconnect('net::ERR_NETWORK_CHANGED');
      notify('network', { isConnected: type !== 'none', networkType });
    },
    dropSockets: () => phone.sockets.forEach((socket) => socket.terminate()),
    close() {
      clearTimeout(suspension);
      phone.dropSockets();
      fs.rmSync(folder, { recursive: true, force: true });
    },
  };

  /**
   * @param {string} api
   * @param {Members} options
   * @param {ReturnType<typeof createTask>} control
   * @param {{method: string, url?: string, header?: Members, body?: Buffer}} request
   * @returns {Promise<Reply>}
   */
  async function exchange(api, options, { signal, emit }, { method, url = options.url, header, body = Buffer.alloc(0) }) {
    if (!METHODS.includes(method)) throw new Error(`invalid method ${method}`);
    if (!/^https?:\/\/[!-~]+$/.test(options.url)) throw new Error(`invalid url "${options.url}"`);
    if (unlisted(api, url)) throw new Error(unlisted(api, url));
    if (obstacle()) {
      phone.refused++;
      throw new Error(obstacle());
    }
    if (active.size >= REQUESTS_MAX) throw new Error('exceed max task count');
    /** @type {Members} */
    const headers = { 'content-length': body.length };
    for (const [name, value] of Object.entries({ ...header, ...options.header })) headers[name.toLowerCase()] = value;
    headers.referer = `https://servicewechat.com/${appid}/0/page-frame.html`;
    phone.requests.push({ api, method, url: options.url, header: headers, data: options.data });
    /** @type {(why: string) => void} */
    let stop = () => {};
    const timeout = AbortSignal.timeout(options.timeout ?? TIMEOUT_MS);
    const progress = (/** @type {number} */ done, /** @type {number} */ total) => Math.floor((100 * done) / total);
    try {
      return await new Promise((resolve, reject) => {
        const protocol = options.url.startsWith('https:') ? https : http;
        const agent = api === 'uploadFile' || options.enableHttp2 ? false : pools.get(protocol);
        const request = protocol.request(url, { method, headers: { connection: 'close', ...headers }, agent }, (response) => {
          emit('headers', { header: response.headers, statusCode: response.statusCode, cookies: response.headers['set-cookie'] ?? [] });
          const total = Number(response.headers['content-length']);
          /** @type {Buffer[]} */
          const chunks = [];
          let done = 0;
          response.on('data', (chunk) => {
            if (!options.enableChunked) chunks.push(chunk);
            else for (let at = 0; at < chunk.length; at += PIECE_BYTES) emit('chunk', { data: new Uint8Array(chunk.subarray(at, at + PIECE_BYTES)).buffer });
            done += chunk.length;
            if (api === 'downloadFile') emit('progress', { progress: progress(done, total), totalBytesWritten: done, totalBytesExpectedToWrite: total });
          });
          response.on('error', reject);
          response.on('end', () => resolve({ status: Number(response.statusCode), header: response.headers, body: Buffer.concat(chunks) }));
        });
        request.on('error', reject);
        stop = (why) => {
          reject(new Error(why));
          request.destroy();
        };
        phone.concurrentMax = Math.max(phone.concurrentMax, active.add(stop).size);
        signal.addEventListener('abort', () => stop('abort'));
        timeout.addEventListener('abort', () => stop('timeout'));
        const write = (/** @type {number} */ from) => {
          if (from >= body.length) return void request.end();
          const done = Math.min(from + UPLOAD_CHUNK_BYTES, body.length);
          request.write(body.subarray(from, done), (error) => {
            if (error) return;
            if (api === 'uploadFile') emit('progress', { progress: progress(done, body.length), totalBytesSent: done, totalBytesExpectedToSend: body.length });
            if (!request.destroyed) write(done);
          });
        };
        write(0);
      });
    } finally {
      active.delete(stop);
    }
  }

  /** Defines a network call. These always return a task, never a promise. */
  const network = (/** @type {string} */ api, /** @type {(options: Members, send: (request: any) => Promise<Reply>) => Promise<Members>} */ work) =>
    (/** @type {Members} */ options) => {
      const control = createTask();
      settle(api, { complete() {}, ...options }, () => work(options, (request) => exchange(api, options, control, request)));
      return control.task;
    };

  /** Defines an asynchronous call. */
  const call = (/** @type {string} */ api, /** @type {(options: Members) => Members | Promise<Members>} */ work) => (options = {}) =>
    settle(api, options, () => work(options));

  const bytesOf = (/** @type {any} */ data, /** @type {BufferEncoding} */ encoding = 'utf8') =>
    typeof data === 'string' ? Buffer.from(data, encoding) : Buffer.from(new Uint8Array(data));
  const readFile = (/** @type {string} */ file, /** @type {BufferEncoding=} */ encoding) =>
    encoding ? fs.readFileSync(file, encoding) : new Uint8Array(fs.readFileSync(file)).buffer;
  const newPlayer = () => {
    const { player, native } = createPlayer();
    phone.players.push(native);
    return player;
  };
  /** @type {object | undefined} */
  let backgroundPlayer;

  /** @type {Members} */
  const wx = {
    phone,
    env: { USER_DATA_PATH: folder },
    cloud: {
      init() {
        throw new Error("the vendor's wx.cloud was called");
      },
    },

    request: network('request', async ({ url, method = 'GET', data = '', dataType = 'json', responseType }, send) => {
      const isRaw = typeof data === 'string' || Object.prototype.toString.call(data) === '[object ArrayBuffer]';
      const sent = method === 'GET' && !isRaw
        ? { url: `${url}${url.includes('?') ? '&' : '?'}${new URLSearchParams({ ...data })}` }
        : { body: bytesOf(isRaw ? data : JSON.stringify(data)) };
      const { status, header, body } = await send({ method, header: { 'content-type': 'application/json' }, ...sent });
      const result = { statusCode: status, header, cookies: header['set-cookie'] ?? [] };
      if (responseType === 'arraybuffer') return { ...result, data: new Uint8Array(body).buffer };
      try {
        return { ...result, data: dataType === 'json' ? JSON.parse(body.toString()) : body.toString() };
      } catch {
        return { ...result, data: body.toString() };
      }
    }),

    uploadFile: network('uploadFile', async ({ filePath, name, formData = {} }, send) => {
      if (!fs.existsSync(filePath)) throw new Error('file not found');
      const boundary = `WABoundary${Math.random().toString(36).slice(2)}`;
      const part = (/** @type {string} */ disposition) => `--${boundary}\r\nContent-Disposition: form-data; ${disposition}\r\n`;
      const fields = Object.entries(formData).map(([field, value]) => `${part(`name="${field}"`)}\r\n${value}\r\n`);
      const head = `${fields.join('')}${part(`name="${name}"; filename="${path.basename(filePath)}"`)}Content-Type: application/octet-stream\r\n\r\n`;
      const body = Buffer.concat([Buffer.from(head), fs.readFileSync(filePath), Buffer.from(`\r\n--${boundary}--\r\n`)]);
      const reply = await send({ method: 'POST', header: { 'content-type': `multipart/form-data; boundary=${boundary}` }, body });
      return { statusCode: reply.status, data: reply.body.toString() };
    }),

    downloadFile: network('downloadFile', async ({ url }, send) => {
      const { status, body } = await send({ method: 'GET' });
      return { statusCode: status, tempFilePath: phone.tempFile(body, path.extname(new URL(url).pathname)) };
    }),

    getImageInfo: call('getImageInfo', async ({ src }) => {
      const { status, body } = await exchange('getImageInfo', { url: src }, createTask(), { method: 'GET' });
      if (status !== 200) throw new Error('download image fail');
      return { path: phone.tempFile(body), width: 1, height: 1 };
    }),

    connectSocket(/** @type {Members} */ options) {
      const WebSocket = createRequire(path.resolve(process.env.YUNBASE_MINI_PROGRAM_DIR || __dirname, 'package.json'))('ws');
      if (obstacle()) phone.refused++;
      const refusal = unlisted('socket', options.url) ?? obstacle() ?? (phone.sockets.size < SOCKETS_MAX ? undefined : 'exceed max task count');
      const socket = refusal ? undefined : new WebSocket(options.url, options.protocols, { headers: options.header, handshakeTimeout: options.timeout ?? TIMEOUT_MS });
      settle('connectSocket', { complete() {}, ...options }, () => (socket ? {} : Promise.reject(new Error(refusal))));
      if (socket) phone.sockets.add(socket.on('error', () => {}).on('close', () => phone.sockets.delete(socket)));
      const on = (/** @type {string} */ event, /** @type {(...args: any[]) => Members} */ describe) => (/** @type {Function} */ listener) =>
        void socket?.on(event, (/** @type {any[]} */ ...args) => listener(describe(...args)));
      const whenOpen = (/** @type {string} */ api, /** @type {(options: Members) => void} */ work) => (given = {}) =>
        settle(api, { complete() {}, ...given }, () => {
          if (socket?.readyState !== WebSocket.OPEN) throw new Error('SocketTask.readyState is not OPEN');
          work(given);
          return {};
        });
      return {
        onOpen: on('open', () => ({ header: {} })),
        onMessage: on('message', (data) => ({ data: data.toString() })),
        onError: on('error', (error) => ({ errMsg: error.message })),
        onClose: on('close', (code, reason) => ({ code, reason: reason.toString() })),
        send: whenOpen('sendSocketMessage', ({ data }) => socket.send(data)),
        close: whenOpen('closeSocket', ({ code = 1000, reason }) => socket.close(code, reason)),
      };
    },

    login: call('login', () => {
      phone.logins++;
      recentLogins = [...recentLogins.filter((at) => performance.now() - at < 1000), performance.now()];
      phone.loginsPerSecondMax = Math.max(phone.loginsPerSecondMax, recentLogins.length);
      if (scene === SINGLE_PAGE_SCENE) throw new Error('not available in single-page mode');
      if (obstacle()) throw new Error(obstacle());
      return { code: loginCode() };
    }),
    getAccountInfoSync: () => ({ miniProgram: { appId: appid, envVersion: 'develop', version: '' } }),
    getSystemInfoSync: () => ({ platform: 'devtools', SDKVersion: '3.8.0', windowWidth: 375, windowHeight: 667, pixelRatio: 2 }),
    getLaunchOptionsSync: launchOptions,
    getEnterOptionsSync: launchOptions,
    getNetworkType: call('getNetworkType', () => ({ networkType })),

    getStorageSync: (/** @type {string} */ key) => JSON.parse(storage.get(key) ?? '""'),
    setStorageSync: (/** @type {string} */ key, /** @type {unknown} */ value) => void storage.set(key, JSON.stringify(value)),
    removeStorageSync: (/** @type {string} */ key) => void storage.delete(key),
    clearStorageSync: () => storage.clear(),

    getFileSystemManager: () => ({
      readFileSync: readFile,
      readFile: call('readFile', ({ filePath, encoding }) => ({ data: readFile(filePath, encoding) })),
      writeFileSync: (/** @type {string} */ file, /** @type {any} */ data, /** @type {BufferEncoding=} */ encoding) => fs.writeFileSync(file, bytesOf(data, encoding)),
      unlinkSync: (/** @type {string} */ file) => fs.unlinkSync(file),
    }),

    createInnerAudioContext: newPlayer,
    getBackgroundAudioManager: () => (backgroundPlayer ??= newPlayer()),
  };
  const prefix = game ? '' : 'App';
  for (const [name, event] of [[`${prefix}Show`, 'show'], [`${prefix}Hide`, 'hide'], ['NetworkStatusChange', 'network']]) {
    wx[`on${name}`] = (/** @type {Function} */ listener) => void listeners[event].add(listener);
    wx[`off${name}`] = (/** @type {Function=} */ listener) => void (listener ? listeners[event].delete(listener) : listeners[event].clear());
  }
  for (const api of RECORDED) {
    wx[api] = call(api, (options) => {
      phone.calls.push({ api, options });
      return {};
    });
  }
  return wx;
}

module.exports = { createWx };
