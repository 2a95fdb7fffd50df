// Runs a native Mini Program without WeChat: its scripts as they are, and its WXML compiled by wcc and rendered by
// miniprogram-simulate. There is no layout, so styles and positions cannot be tested.
//
//   const phone = new Phone(projectFolder).launch();
//   phone.screen.find('input').type('Hello');
//   phone.screen.find('button', 'Send').tap();
//   await phone.until(() => phone.screen.find('.message', 'Hello'));
//   phone.close();
'use strict';

const path = require('node:path');
const { retry } = require('../../lib/wait');
const { Components } = require('./runner/components');
const { Element } = require('./runner/element');
const { asynchronous, createInterface } = require('./runner/interface');
const { createLoader, isFile, readJson } = require('./runner/scripts');
const { document, exparser, inertWx, simulate } = require('./runner/simulator');
const { createWx } = require('./wx');

const PATIENCE_MS = 30000;
/** The `wx` calls that change the page, with the `open-type` of the `<navigator>` that does the same. */
const NAVIGATION = { navigateTo: 'navigate', redirectTo: 'redirect', switchTab: 'switchTab', reLaunch: 'reLaunch', navigateBack: 'navigateBack' };

/** @type {Set<Phone>} */
const open = new Set();

/**
 * Records an error whose phone is unknown on all open phones. A program that runs faulty apps can also give it the
 * process's `uncaughtException` and `unhandledRejection` events.
 * @param {unknown} error
 */
function reportError(error) {
  for (const phone of open) phone.errors.push(error);
  return false;
}
exparser.addGlobalErrorListener(reportError);

class Phone {
  /** @type {unknown[]} What the app's handlers, timers and lifecycle functions have thrown. */
  errors = [];
  /** @type {{ level: string, values: unknown[] }[]} What the app has printed, and the runner's warnings. */
  logs = [];
  /** @type {string[]} Put files here for the next `wx.chooseMedia` or `wx.chooseImage`. */
  album = [];
  /** @type {any} The object given to `App`. */
  app;
  /** @type {any[]} The rendered pages, the visible one last. */
  #stack = [];
  /** @type {Set<any>} */
  #timers = new Set();
  #components;
  #load;

  /**
   * @param {string} project The folder of project.config.json or of app.json.
   * @param {{ wx?: any, language?: string }} [options] `wx` comes from `createWx`; the calls that it lacks are added.
   */
  constructor(project, { wx = createWx(), language = 'en' } = {}) {
    const { miniprogramRoot = '' } = readJson(path.join(project, 'project.config.json'));
    const root = [miniprogramRoot, '', 'miniprogram'].map((name) => path.resolve(project, name)).find((folder) => isFile(path.join(folder, 'app.json')));
    if (!root) throw new Error(`${project} has no app.json`);
    this.root = root;
    this.config = readJson(path.join(root, 'app.json'));
    const navigation = Object.entries(NAVIGATION).map(([name, type]) => [name, asynchronous(name, ({ url, delta }) => {
      if (open.has(this)) this.#guard(() => this.navigate(type, url, delta));
      return { eventChannel: { emit() {}, on() {} } };
    })]);
    this.wx = Object.assign(wx, { ...inertWx, ...wx }, createInterface(wx, language, this.album), Object.fromEntries(navigation));
    this.#components = new Components(root, (request) => this.#load(request), (message) => this.#warn(message));
    this.#load = createLoader(root, this.#globals());
    open.add(this);
  }

  #globals() {
    /** @type {(start: Function) => Function} */
    const timer = (start) => (/** @type {Function} */ callback, /** @type {number} */ delay, /** @type {unknown[]} */ ...values) => {
      if (!open.has(this)) return 0;
      const handle = start(() => {
        if (start === setTimeout) this.#timers.delete(handle);
        if (typeof callback === 'function') this.#guard(() => callback(...values));
      }, delay);
      this.#timers.add(handle);
      return Number(handle);
    };
    const levels = Object.keys(console).map((level) => [level, (/** @type {unknown[]} */ ...values) => void this.logs.push({ level, values })]);
    return {
      ...this.#components.globals,
      App: (/** @type {object} */ app) => void (this.app = app),
      getApp: () => this.app,
      getCurrentPages: () => this.#stack.map((page) => page.instance),
      console: Object.fromEntries(levels),
      requirePlugin: (/** @type {string} */ name) => this.#plugin(name),
      setInterval: timer(setInterval),
      setTimeout: timer(setTimeout),
      wx: this.wx,
      __wxConfig: { ...this.config, envVersion: 'develop' },
    };
  }

  /**
   * WeChat downloads plugins, so their code is not in the project. The functions of this substitute only warn.
   * @param {string} name
   */
  #plugin(name) {
    return new Proxy({}, { get: (_, member) => () => this.#warn(`${String(member)} of plugin ${name} was not run`) });
  }

  /** @param {string} message */
  #warn(message) {
    this.logs.push({ level: 'warn', values: [message] });
  }

  /**
   * Runs the app's code. As on a phone, an error is recorded and the app continues.
   * @param {() => any} action
   */
  #guard(action) {
    const record = (/** @type {unknown} */ error) => void this.errors.push(error);
    try {
      Promise.resolve(action()).catch(record);
    } catch (error) {
      record(error);
    }
  }

  /**
   * Runs app.js and opens a page. From then on, `wx.phone.hide()` and `wx.phone.show()` reach the app and its page.
   * @param {string} [url] The first page of app.json by default.
   */
  launch(url = this.config.entryPagePath ?? this.config.pages[0]) {
    const options = { path: url.replace(/^\/|\?.*/g, ''), query: queryOf(url), scene: this.wx.getLaunchOptionsSync().scene, referrerInfo: {} };
    this.#load('/app');
    this.#guard(() => this.app?.onLaunch?.(options));
    this.#guard(() => this.app?.onShow?.(options));
    this.navigate('reLaunch', url);
    this.wx.onAppHide(() => {
      this.#notify(this.#stack.at(-1), 'onHide', 'hide');
      this.#guard(() => this.app?.onHide?.());
    });
    this.wx.onAppShow(() => {
      this.#guard(() => this.app?.onShow?.(options));
      this.#notify(this.#stack.at(-1), 'onShow', 'show');
    });
    return this;
  }

  /**
   * Changes the page.
   * @param {string} type The `open-type` of a `<navigator>`.
   * @param {string} url A path, absolute or relative to the current page, with an optional query.
   * @param {number} [delta] How many pages to go back.
   */
  navigate(type, url, delta = 1) {
    if (type === 'navigateBack') {
      this.#unload(Math.min(delta, this.#stack.length - 1));
      this.#notify(this.#stack.at(-1), 'onShow', 'show');
      return;
    }
    const from = path.posix.dirname(`/${this.page?.route ?? ''}`);
    const route = path.posix.resolve(from, url.split('?')[0]).slice(1);
    const id = this.#components.register(path.join(this.root, route));
    if (type === 'navigate') this.#notify(this.#stack.at(-1), 'onHide', 'hide');
    else this.#unload(type === 'redirect' ? 1 : this.#stack.length);

    const options = queryOf(url);
    const page = simulate.render(id, options);
    const eventChannel = { emit() {}, on() {}, once() {}, off() {} };
    Object.assign(page.instance, { route, __route__: route, options, getOpenerEventChannel: () => eventChannel, getTabBar: () => page.tabBar?.instance });
    this.#stack.push(page);
    const { custom, list = [] } = this.config.tabBar ?? {};
    if (custom && list.some((/** @type {{ pagePath: string }} */ tab) => tab.pagePath === route)) {
      page.tabBar = simulate.render(this.#components.register(path.join(this.root, 'custom-tab-bar/index')));
    }
    page.attach(document.body);
    page.tabBar?.attach(document.body);
    this.#guard(() => page.instance.onLoad?.(options));
    this.#notify(page, 'onShow', 'show');
    this.#guard(() => page.instance.onReady?.());
  }

  /**
   * @param {any} page
   * @param {string} method The page's lifecycle function.
   * @param {string} lifetime The same in the `pageLifetimes` of its components.
   */
  #notify(page, method, lifetime) {
    page?.triggerPageLifeTime(lifetime);
    this.#guard(() => page?.instance[method]?.());
  }

  /** @param {number} count */
  #unload(count) {
    for (const page of this.#stack.splice(this.#stack.length - count).reverse()) {
      this.#guard(() => page.instance.onUnload?.());
      page.tabBar?.detach();
      page.detach();
    }
  }

  /** The visible page as its script sees it, with `data`, `route` and its methods. */
  get page() {
    return this.#stack.at(-1)?.instance;
  }

  /** The root element of the visible page. */
  get screen() {
    return new Element(this.#stack.at(-1)._exparserNode, (type, url) => this.navigate(type, url));
  }

  /**
   * Repeats `check` until it does not throw, and returns its result.
   * @template T
   * @param {() => T | Promise<T>} check
   * @param {number} [patienceMs]
   * @returns {Promise<T>}
   */
  retry(check, patienceMs = PATIENCE_MS) {
    return retry(check, { timeoutMs: patienceMs }).catch((error) => {
      throw new AggregateError([error, ...this.errors], `${error}\nThe screen shows: ${this.screen.text}`);
    });
  }

  /** Unloads the pages and stops the app's timers. */
  close() {
    this.#unload(this.#stack.length);
    open.delete(this);
    for (const timer of this.#timers) clearTimeout(timer);
    this.wx.phone.close();
  }
}

/**
 * The query of a page's address. As in WeChat, values are not decoded.
 * @param {string} url
 * @returns {Record<string, string>}
 */
function queryOf(url) {
  const query = url.match(/\?(.*)/s)?.[1] ?? '';
  return Object.fromEntries([...query.matchAll(/([^&=]+)=?([^&]*)/g)].map(([, name, value]) => [name, value]));
}

module.exports = { Phone, reportError };
