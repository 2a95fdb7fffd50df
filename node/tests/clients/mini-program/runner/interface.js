// The `wx` calls that pages need beyond those of ../wx.js. Dialogs are answered as a cooperative user would.
'use strict';

const { statSync } = require('node:fs');
const { inertWx } = require('./simulator');

/**
 * Makes an asynchronous `wx` call: it uses callbacks if there are any, and otherwise returns a promise.
 * @param {string} name
 * @param {(options: Record<string, any>) => object | void} respond Throws to fail.
 */
function asynchronous(name, respond) {
  return (/** @type {Record<string, any>} */ options = {}) => {
    const outcome = new Promise((resolve) => setImmediate(resolve)).then(() => respond(options)).then(
      (result) => ({ ...result, errMsg: `${name}:ok` }),
      (error) => Promise.reject({ errMsg: `${name}:fail ${error.message}` }),
    );
    const { success, fail, complete } = options;
    if (!success && !fail && !complete) return outcome;
    /** @type {(callback?: Function) => (result: object) => void} */
    const finish = (callback) => (result) => {
      callback?.(result);
      complete?.(result);
    };
    outcome.then(finish(success), finish(fail));
    return undefined;
  };
}

/** There is no layout, so `select` finds a box of size 0 and `selectAll` finds nothing. */
function createSelectorQuery() {
  /** @type {{ result: unknown, callback?: Function }[]} */
  const requests = [];
  /** @type {(result: unknown) => object} */
  const selection = (result) => {
    const measure = (/** @type {Function | undefined} */ callback) => {
      requests.push({ result, callback });
      return query;
    };
    return { boundingClientRect: measure, scrollOffset: measure, fields: (/** @type {object} */ _, /** @type {Function=} */ callback) => measure(callback) };
  };
  const box = { left: 0, right: 0, top: 0, bottom: 0, width: 0, height: 0, scrollLeft: 0, scrollTop: 0 };
  /** @type {Record<string, Function>} */
  const query = {
    in: () => query,
    select: () => selection(box),
    selectAll: () => selection([]),
    selectViewport: () => selection(box),
    exec: (/** @type {Function | undefined} */ done) => void setImmediate(() => {
      for (const { result, callback } of requests) callback?.(result);
      done?.(requests.map(({ result }) => result));
    }),
  };
  return query;
}

/**
 * @param {any} wx From `createWx`. Calls are recorded in its `phone.calls`.
 * @param {string} language
 * @param {string[]} album Files that the next chooser returns. It takes them out of the list.
 */
function createInterface(wx, language, album) {
  /** @param {{ count?: number }} options */
  const choose = ({ count = 9 }) => {
    if (!album.length) throw new Error('cancel');
    const tempFilePaths = album.splice(0, count);
    const tempFiles = tempFilePaths.map((path) => ({ path, tempFilePath: path, size: statSync(path).size, fileType: 'image' }));
    return { type: 'image', tempFilePaths, tempFiles };
  };
  const systemInfo = () => ({ ...inertWx.getSystemInfoSync(), language });
  /** @type {Record<string, (options: any) => object | void>} */
  const responses = {
    chooseImage: choose,
    chooseMedia: choose,
    chooseMessageFile: choose,
    compressImage: ({ src }) => ({ tempFilePath: src }),
    getStorage({ key }) {
      if (!wx.phone.storage.has(key)) throw new Error('data not found');
      return { data: wx.getStorageSync(key) };
    },
    setStorage: ({ key, data }) => wx.setStorageSync(key, data),
    removeStorage: ({ key }) => wx.removeStorageSync(key),
    clearStorage: () => wx.clearStorageSync(),
    getSystemInfo: systemInfo,
    showActionSheet: () => ({ tapIndex: 0 }),
    showModal: () => ({ confirm: true, cancel: false }),
  };
  const recorded = Object.entries(responses).map(([name, respond]) => [name, asynchronous(name, (options) => {
    wx.phone.calls.push({ api: name, options });
    return respond(options);
  })]);
  return {
    ...Object.fromEntries(recorded),
    createSelectorQuery,
    getAppBaseInfo: () => ({ ...inertWx.getAppBaseInfo(), language }),
    getSystemInfoSync: systemInfo,
  };
}

module.exports = { asynchronous, createInterface };
