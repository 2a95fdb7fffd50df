'use strict';
// Runs examples of the manual on one development node. Each reader has a project folder and an environment, so examples do not meet.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { BINARY, run, succeed } = require('../lib/processes');

/** @typedef {Record<string, any>} Members */

const AsyncFunction = Object.getPrototypeOf(async () => {}).constructor;

/**
 * Replaces an example's placeholders, each of which must occur.
 * @param {string} text
 * @param {Record<string, string>} replacements
 */
function fill(text, replacements) {
  return Object.entries(replacements).reduce((result, [placeholder, value]) => {
    assert.ok(result.includes(placeholder), `the example has no ${placeholder}:\n${text}`);
    return result.replaceAll(placeholder, () => value);
  }, text);
}

/**
 * Runs an example as the body of an async function.
 * @param {string} code
 * @param {Members} scope The variables that the page assumes, and `this`.
 * @param {string} [result] An expression to return.
 */
function evaluate(code, { this: self, ...variables }, result = '') {
  return new AsyncFunction(...Object.keys(variables), `${code}\nreturn ${result};`).apply(self, Object.values(variables));
}

/** Someone who follows a guide. */
class Reader {
  /** @type {(() => void)[]} */
  #closers = [];

  /**
   * @param {string} home Holds the folders of all readers. That of `demo` has the node and the test module.
   * @param {string} env
   */
  constructor(home, env) {
    this.home = home;
    this.env = env;
    this.folder = path.join(home, env);
    fs.mkdirSync(this.folder, { recursive: true });
  }

  get nodeFolder() {
    return path.join(this.home, 'demo/.yunbase');
  }

  /** @returns {{url: string, apiKey: string}} */
  get node() {
    const { http: [url], secretId, secretKey } = JSON.parse(fs.readFileSync(path.join(this.nodeFolder, 'dev.json'), 'utf8'));
    return { url, apiKey: `${secretId}.${secretKey}` };
  }

  get #options() {
    const { PATH, TMPDIR, YUNBASE_FUNCTIONS_RUNTIME } = process.env;
    const target = this.env === 'demo' ? {} : { YUNBASE_TARGET: this.nodeFolder, YUNBASE_ENV: this.env };
    const env = { HOME: this.home, PATH: `${path.dirname(path.resolve(BINARY))}:${PATH}`, TMPDIR, YUNBASE_FUNCTIONS_RUNTIME, ...target };
    return { cwd: this.folder, env: { ...env, YUNBASE_DEV_OWNER_PID: String(process.pid) } };
  }

  /** Writes files of the project. @param {Record<string, string | object>} files An object is written as JSON. */
  write(files) {
    for (const [name, content] of Object.entries(files)) {
      const file = path.join(this.folder, name);
      fs.mkdirSync(path.dirname(file), { recursive: true });
      fs.writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content));
    }
  }

  /** Runs commands that must all succeed, and returns their standard output. @param {string} commands */
  shell(commands) {
    assert.doesNotMatch(commands, /https?:\/\/(?!127\.0\.0\.1:)/, 'replace the address with that of a local server');
    return succeed('bash', ['-ec', commands], this.#options);
  }

  /** Runs `yunbase`, whatever its outcome. @param {string[]} words */
  attempt(...words) {
    return run('yunbase', words, this.#options);
  }

  /** Runs `yunbase`, which must succeed, and returns its standard output. @param {string[]} words */
  cli(...words) {
    return succeed('yunbase', words, this.#options);
  }

  /** Writes files and deploys the project. @param {Record<string, string | object>} files */
  deploy(files) {
    this.write(files);
    return this.cli('deploy');
  }

  /**
   * Starts the Mini Program client as the WeChat user `dev-NAME`, or as an administrator.
   * @param {string} [name]
   * @returns {import('../../commands/project/src/test_module').Caller}
   */
  open(name) {
    const { createCaller } = require(path.join(this.home, 'demo/tests/yunbase/caller.js'));
    const { url, apiKey } = this.node;
    const { caller, close } = createCaller({ url, env: this.env, appid: 'touristappid', dir: this.folder }, name ? { devUser: name } : { accessToken: apiKey });
    this.#closers.push(close);
    return caller;
  }

  close() {
    for (const close of this.#closers) close();
  }
}

exports.Reader = Reader;
exports.evaluate = evaluate;
exports.fill = fill;
