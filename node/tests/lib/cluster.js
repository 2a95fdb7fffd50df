'use strict';
// A cluster of `yunbase serve` nodes, configured as for production.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const path = require('node:path');
const { BINARY } = require('./processes');
const { retry } = require('./wait');
const { run, scratch, start, succeed, write } = require('./programs');

const ENV = 'prod';

/** @typedef {{http: number, peer: number, s3: number, data: string, config: string, server: ReturnType<typeof start>}} Node */

class Cluster {
  env = ENV;
  /** The program for new nodes and for the command line. */
  binary = BINARY;
  secretId = `AKID${randomBytes(16).toString('hex')}`;
  secretKey = randomBytes(16).toString('hex');
  metricsToken = randomBytes(16).toString('hex');
  /** @type {Node[]} */
  nodes = [];
  /** More variables for the command line. @type {NodeJS.ProcessEnv} */
  variables = {};
  /** More variables for new nodes. @type {NodeJS.ProcessEnv} */
  nodeVariables = {};
  /** The authority that the command line is given. @type {string | undefined} */
  caFile;

  /**
   * @param {number} port Node K uses three ports from `port + 10 * K`.
   * @param {string} url The address at which clients reach the cluster.
   * @param {Record<string, unknown>} [settings] More configuration keys for all nodes.
   */
  constructor(port, url, settings) {
    this.port = port;
    this.url = url;
    this.settings = {
      groups: 1,
      chunk_reserve_mib: 16,
      master_key_file: write(`${port}/master.key`, randomBytes(32).toString('hex')),
      metrics_token_file: write(`${port}/metrics.token`, this.metricsToken),
      ...settings,
    };
  }

  /**
   * Starts the first node, which creates the cluster.
   * @param {Record<string, unknown>} [settings] More configuration keys for it.
   */
  bootstrap(settings) {
    return this.#add({
      bootstrap: true,
      bootstrap_env: ENV,
      bootstrap_secret_id: this.secretId,
      bootstrap_secret_key_file: write(`${this.port}/secret.key`, this.secretKey),
      ...settings,
    });
  }

  /** Adds one node, and waits until it is ready. */
  async join() {
    return this.#add(await this.#joinSettings());
  }

  async #joinSettings() {
    const token = write(`${this.port}/join.token`, await this.cli('cluster', 'token', '--expires', '1h'));
    return { join: [`127.0.0.1:${this.nodes[0].peer}`], join_token_file: token };
  }

  /** Adds nodes, and waits until each data group has three voters. */
  async grow(count = 2) {
    const settings = await this.#joinSettings();
    for (let added = 0; added < count; added++) await this.#add(settings);
    await retry(async () => {
      const { groups } = JSON.parse(await this.cli('status', '--check', '-o', 'json'));
      for (const { replicas } of groups.slice(this.nodes.length > 3 ? 1 : 0)) assert.deepEqual(replicas.map((/** @type {any} */ { voter }) => voter), [true, true, true]);
    });
  }

  /** @param {Record<string, unknown>} own */
  async #add(own) {
    const number = this.nodes.length + 1;
    const [http, peer, s3] = [0, 1, 2].map((offset) => this.port + 10 * number + offset);
    const addresses = { http_address: `127.0.0.1:${http}`, peer_address: `127.0.0.1:${peer}`, s3_address: `127.0.0.1:${s3}` };
    const data = path.join(scratch, `${this.port}/node${number}`);
    const settings = { data_dir: data, ...addresses, ...this.settings, ...own };
    const config = write(`${this.port}/node${number}.toml`, Object.entries(settings).map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`).join(''));
    const node = { http, peer, s3, data, config, server: start(this.binary, ['serve', '--config', config], this.nodeVariables) };
    this.nodes.push(node);
    await ready(node);
    return node;
  }

  /**
   * Starts a node again after it was killed.
   * @param {Node} node
   * @param {NodeJS.ProcessEnv} [env]
   * @param {string} [binary]
   */
  async restart(node, env, binary = this.binary) {
    node.server = start(binary, ['serve', '--config', node.config], env);
    await ready(node);
  }

  get #variables() {
    return { YUNBASE_TARGET: this.url, YUNBASE_ENV: ENV, YUNBASE_SECRET_ID: this.secretId, YUNBASE_SECRET_KEY: this.secretKey, ...this.variables };
  }

  /**
   * Runs the command line without `--ca-file`, whatever its outcome.
   * @param {string[]} words
   * @param {NodeJS.ProcessEnv} [env]
   */
  attempt(words, env) {
    return run(this.binary, words, { env: { ...this.#variables, ...env } });
  }

  /** Runs a command that must succeed, and returns its output. @param {string[]} words */
  cli(...words) {
    return succeed(this.binary, this.caFile ? [...words, '--ca-file', this.caFile] : words, { env: this.#variables });
  }

  /** @param {Record<string, {source: string, triggers?: object[], permissions?: object}>} functions */
  async deploy(functions) {
    for (const [name, { source, triggers = [], ...settings }] of Object.entries(functions)) {
      write(`functions/${name}/index.js`, source);
      write(`functions/${name}/config.json`, JSON.stringify({ timeout: 60, triggers, ...settings }));
    }
    await this.cli('deploy', path.join(scratch, 'functions'));
  }
}

/** @param {Node} node */
const ready = ({ http, server }) => server.ready(`http://127.0.0.1:${http}`);

exports.Cluster = Cluster;
