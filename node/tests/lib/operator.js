'use strict';
// What the tests of backups, recovery and upgrades do as an operator.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { Cluster } = require('./cluster');
const { scratch, start } = require('./programs');
const { BINARY, jsonLines } = require('./processes');
const { retry } = require('./wait');

/** @typedef {import('./cluster').Node} Node */

const PASSWORD = 'correct horse battery';
/** Unreferenced chunks are deleted within seconds. */
const EAGER_COLLECTION = { chunk_grace_s: 3, chunk_pin_lease_s: 3, chunk_collect_interval_s: 1 };

/** A cluster over plain HTTP, whose command line knows the repositories' password. */
class Site extends Cluster {
  /**
   * @param {number} port
   * @param {Record<string, unknown>} [settings]
   */
  constructor(port, settings) {
    super(port, `http://127.0.0.1:${port + 10}`, settings);
    this.variables.YUNBASE_BACKUP_PASSWORD = PASSWORD;
  }

  /** Starts three nodes, all of which the command line uses. @param {Record<string, unknown>} [settings] */
  async startThree(settings) {
    await this.bootstrap(settings);
    await this.grow();
    this.variables.YUNBASE_TARGET = this.urls().join(',');
  }

  urls() {
    return this.nodes.map(({ http }) => `http://127.0.0.1:${http}`);
  }

  /**
   * Runs a command that must succeed, and returns the lines of its output, parsed.
   * @param {string[]} words
   * @returns {Promise<any[]>}
   */
  async rows(...words) {
    return jsonLines(await this.cli(...words));
  }

  /** @param {string[]} words */
  async value(...words) {
    return (await this.rows(...words))[0];
  }

  /**
   * Runs a command that must fail.
   * @param {string[]} words
   * @param {number} exit
   * @param {RegExp} message
   * @param {NodeJS.ProcessEnv} [env]
   */
  async refuses(words, exit, message, env) {
    const { status, stderr } = await this.attempt(words, env);
    assert.equal(status, exit, `${words.join(' ')}: ${stderr}`);
    assert.match(stderr, message);
  }

  /**
   * All documents of a collection.
   * @param {string} collection
   * @param {string} [env]
   */
  documents(collection, env = this.env) {
    return this.rows('db', 'find', collection, '--limit', '0', '--env', env);
  }

  /**
   * The content of a file.
   * @param {string} name
   * @param {string} [env]
   */
  async download(name, env = this.env) {
    const copy = path.join(fs.mkdtempSync(path.join(scratch, 'download-')), 'file');
    await this.cli('storage', 'cp', `:${name}`, copy, '--env', env);
    return fs.readFileSync(copy);
  }

  /** The `_id`s of all documents of a collection. @param {string} collection @param {string} [env] */
  async ids(collection, env) {
    return (await this.documents(collection, env)).map(({ _id }) => _id);
  }

  /** The checks of `doctor` that find something and whose names match. @param {RegExp} names */
  async findings(names) {
    /** @type {{check: string}[]} */
    const all = JSON.parse((await this.attempt(['doctor', '-o', 'json'])).stdout);
    return all.map(({ check }) => check).filter((check) => names.test(check));
  }

  /** The value of a metric for the first environment. @param {string} name */
  async metric(name) {
    const response = await fetch(`${this.url}/metrics`, { headers: { authorization: `Bearer ${this.metricsToken}` } });
    const prefix = `yunbase_${name}{env="${this.env}"} `;
    return Number((await response.text()).split('\n').find((line) => line.startsWith(prefix))?.slice(prefix.length));
  }

  /** Waits until the idle present can be restored, and returns it. @param {string[]} words The repository, and other options. */
  async archived(...words) {
    let at = '';
    await retry(() => this.cli('backup', 'restore', ...words, '--at', (at = new Date().toISOString()), '--dry-run'));
    return at;
  }

  /** The node that leads the group of the environments. */
  async leader() {
    const { groups, nodes } = JSON.parse(await this.cli('status', '-o', 'json'));
    const leader = nodes.find((/** @type {any} */ { id }) => id === groups[1].leader);
    return /** @type {Node} */ (this.nodes.find(({ http }) => JSON.stringify(leader).includes(`:${http}"`)));
  }

  /** Starts a node that must exit by itself, and returns its log. @param {Node} node */
  async startRefused({ config }) {
    const server = start(BINARY, ['serve', '--config', config]);
    const [code] = await once(server.child, 'close');
    assert.notEqual(code, 0);
    return server.log;
  }
}

/** Stops a node as a supervisor does. @param {Node} node */
async function stop({ server }) {
  assert.deepEqual(await server.stop('SIGTERM'), [0, null], server.log);
}

/** The paths of all files below a folder. @param {string} folder */
function filesIn(folder) {
  const entries = fs.readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return entries.map((name) => path.join(folder, name)).filter((file) => fs.statSync(file).isFile());
}

exports.EAGER_COLLECTION = EAGER_COLLECTION;
exports.PASSWORD = PASSWORD;
exports.Site = Site;
exports.filesIn = filesIn;
exports.stop = stop;
