'use strict';
// A stand-in for the `wx` object of a phone. It has WeChat's limits where a client could break them unnoticed: the
// documented HTTP methods, 10 concurrent requests, and 5 sockets.

const fs = require('node:fs');
const http = require('node:http');
const https = require('node:https');
const { createRequire } = require('node:module');
const os = require('node:os');
const path = require('node:path');

const METHODS = ['OPTIONS', 'GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'TRACE', 'CONNECT'];
const REQUESTS_MAX = 10;
const SOCKETS_MAX = 5;
const TIMEOUT_MS = 60000;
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
  const listeners = { progress: [], headers: [] };
  return {
    signal: controller.signal,
    emit: (/** @type {string} */ event, /** @type {Members} */ value) => listeners[event].forEach((listener) => listener(value)),
    task: {
      abort: () => controller.abort(),
      onProgressUpdate: (/** @type {Function} */ listener) => void listeners.progress.push(listener),
      onHeadersReceived: (/** @type {Function} */ listener) => void listeners.headers.push(listener),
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
 * @returns {any}
 */
function createWx({ appid = 'touristappid', storage = new Map(), loginCode = () => 'the code is a mock one' } = {}) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase-phone-'));
  let files = 0;
  let active = 0;

  const phone = {
    storage,
    /** @type {{api: string, method: string, url: string, header: Members, data: any}[]} */
    requests: [],
    /** @type {{api: string, options: Members}[]} */
    calls: [],
    /** @type {Members[]} What each audio player was given. */
    players: [],
    /** @type {Set<any>} */
    sockets: new Set(),
    /** @type {Function[]} */
    showListeners: [],
    logins: 0,
    concurrentMax: 0,
    /** Writes a temporary file, as choosing a photo does, and returns its path. */
    tempFile(/** @type {string | Uint8Array} */ content, extension = '') {
      const file = path.join(folder, `tmp_${++files}${extension}`);
      fs.writeFileSync(file, content);
      return file;
    },
    /** Brings the app to the foreground. */
    show: () => phone.showListeners.forEach((listener) => listener({})),
    dropSockets: () => phone.sockets.forEach((socket) => socket.terminate()),
    close() {
      phone.dropSockets();
      fs.rmSync(folder, { recursive: true, force: true });
    },
  };

  /**
   * @param {string} api
   * @param {Members} options
   * @param {ReturnType<typeof createTask>} control
   * @param {{method: string, header?: Members, body?: Buffer}} request
   * @returns {Promise<Reply>}
   */
  async function exchange(api, options, { signal, emit }, { method, header, body = Buffer.alloc(0) }) {
    if (!METHODS.includes(method)) throw new Error(`invalid method ${method}`);
    if (!/^https?:\/\/[!-~]+$/.test(options.url)) throw new Error(`invalid url "${options.url}"`);
    if (active >= REQUESTS_MAX) throw new Error('exceed max task count');
    /** @type {Members} */
    const headers = { 'content-length': body.length };
    for (const [name, value] of Object.entries({ ...header, ...options.header })) headers[name.toLowerCase()] = value;
    phone.requests.push({ api, method, url: options.url, header: headers, data: options.data });
    phone.concurrentMax = Math.max(phone.concurrentMax, ++active);
    const timeout = AbortSignal.timeout(options.timeout ?? TIMEOUT_MS);
    const progress = (/** @type {number} */ done, /** @type {number} */ total) => Math.floor((100 * done) / total);
    try {
      return await new Promise((resolve, reject) => {
        const request = (options.url.startsWith('https:') ? https : http).request(options.url, { method, headers, agent: false }, (response) => {
          emit('headers', { header: response.headers });
          const total = Number(response.headers['content-length']);
          /** @type {Buffer[]} */
          const chunks = [];
          let done = 0;
          response.on('data', (chunk) => {
            chunks.push(chunk);
            done += chunk.length;
            if (api === 'downloadFile') emit('progress', { progress: progress(done, total), totalBytesWritten: done, totalBytesExpectedToWrite: total });
          });
          response.on('error', reject);
          response.on('end', () => resolve({ status: Number(response.statusCode), header: response.headers, body: Buffer.concat(chunks) }));
        });
        request.on('error', reject);
        const stop = (/** @type {string} */ why) => () => {
          reject(new Error(why));
          request.destroy();
        };
        signal.addEventListener('abort', stop('abort'));
        timeout.addEventListener('abort', stop('timeout'));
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
      active--;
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

    request: network('request', async ({ method = 'GET', data = '', dataType = 'json', responseType }, send) => {
      const isRaw = typeof data === 'string' || Object.prototype.toString.call(data) === '[object ArrayBuffer]';
      const { status, header, body } = await send({ method, header: { 'content-type': 'application/json' }, body: bytesOf(isRaw ? data : JSON.stringify(data)) });
      const result = { statusCode: status, header, cookies: [] };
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
      const socket = phone.sockets.size < SOCKETS_MAX ? new WebSocket(options.url, { headers: options.header }) : undefined;
      settle('connectSocket', { complete() {}, ...options }, () => (socket ? {} : Promise.reject(new Error('exceed max task count'))));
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
      return { code: loginCode() };
    }),
    getAccountInfoSync: () => ({ miniProgram: { appId: appid, envVersion: 'develop', version: '' } }),
    getSystemInfoSync: () => ({ platform: 'devtools', SDKVersion: '3.8.0', windowWidth: 375, windowHeight: 667, pixelRatio: 2 }),
    onAppShow: (/** @type {Function} */ listener) => void phone.showListeners.push(listener),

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
  for (const api of RECORDED) {
    wx[api] = call(api, (options) => {
      phone.calls.push({ api, options });
      return {};
    });
  }
  return wx;
}

module.exports = { createWx };
