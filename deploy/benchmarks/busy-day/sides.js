// The two systems of the suite: a development cluster, and the peer's server on a running MongoDB.
'use strict';

const { execFile, execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');
const { BSON, MongoClient } = require('../query-benchmark/driver');
const { Yunbase } = require('../query-benchmark/yunbase');
const { SECRET_NAME, secretOf } = require('./project');

const PORT_STEP = 10;
const READY_POLL_MS = 10;

/**
 * @param {number[]} ports
 * @param {Promise<unknown>} process Rejects if the server cannot start.
 */
async function awaitReady(ports, process) {
  /** @type {Error | undefined} */
  let failure;
  process.catch((error) => (failure = error));
  for (const port of ports) {
    const status = () => new Promise((resolve) => {
      http.get({ host: '127.0.0.1', port, path: '/readyz', agent: false }, (response) => resolve(response.resume().statusCode)).on('error', resolve);
    });
    while (await status() !== 200) {
      if (failure) throw failure;
      await sleep(READY_POLL_MS);
    }
  }
}

class Cluster {
  name = 'yunbase';
  /** @type {Promise<number[]>} Known a moment after the nodes are ready. */
  pids = Promise.resolve([]);
  /** @type {boolean | undefined} Unknown at first, because an earlier run may have left either state. */
  hasSecrets;

  /**
   * @param {Record<string, string>} options
   * @param {string[]} withSecret
   */
  constructor({ yunbase, dev, nodes, port }, withSecret) {
    this.program = yunbase;
    this.folder = dev;
    this.withSecret = withSecret;
    this.ports = Array.from({ length: Number(nodes) }, (_, at) => Number(port) + at * PORT_STEP);
  }

  /** Returns as soon as every node is ready. */
  async start() {
    const words = ['dev', '--nodes', String(this.ports.length), '--port', String(this.ports[0]), '--dir', this.folder, '--detach'];
    this.pids = promisify(execFile)(this.program, words).then(() => this.api().pids);
    await awaitReady(this.ports, this.pids);
  }

  async stop() {
    await this.pids;
    await promisify(execFile)(this.program, ['dev', 'stop', '--dir', this.folder]);
  }

  /** Keeps the stopped nodes from loading the functions of earlier rows. */
  forgetFunctionsInUse() {
    for (let node = 1; node <= this.ports.length; node++) fs.rmSync(`${this.folder}/node${node}/data/functions/in-use`, { force: true });
  }

  api() {
    return new Yunbase(this.folder);
  }

  /** @param {string[]} words */
  cli(words, input = '') {
    return execFileSync(this.program, [...words, '--target', this.folder], { input, stdio: 'pipe', encoding: 'utf8' });
  }

  /**
   * The cluster must be stopped, and is so afterwards.
   * @param {boolean} wanted
   */
  async setSecrets(wanted) {
    if (this.hasSecrets === wanted) return;
    await this.start();
    await this.pids;
    for (const name of this.withSecret) {
      if (this.cli(['fn', 'config', name]).includes(SECRET_NAME) === wanted) continue;
      this.cli(['fn', 'config', name, wanted ? '--secret' : '--unset', SECRET_NAME], wanted ? secretOf(name) : '');
    }
    this.hasSecrets = wanted;
    await this.stop();
  }

  /** @param {{_id: string, stock: number}} item */
  async addItem(item) {
    await this.api().execute({ insert: { collection: 'items', documents: [item] } });
  }

  /**
   * @param {string} _id
   * @returns {Promise<number>}
   */
  async stockOf(_id) {
    const { found } = await this.api().execute({ find: { collection: 'items', filter: { _id } } });
    return BSON.EJSON.deserialize(found.documents[0]).stock;
  }

  /**
   * @param {string} run
   * @returns {Promise<import('./visits').Visit[]>}
   */
  async visitsOf(run) {
    const words = ['db', 'export', 'visits', '--filter', JSON.stringify({ run }), '--target', this.folder];
    const { stdout } = await promisify(execFile)(this.program, words, { maxBuffer: Infinity });
    return stdout.split('\n').filter(Boolean).map((line) => JSON.parse(line));
  }
}

class Peer {
  name = 'peer';
  /** @type {Promise<number[]>} */
  pids = Promise.resolve([]);
  /** @type {import('node:child_process').ChildProcess | undefined} */
  server;
  hasSecrets = true;

  /**
   * @param {Record<string, string>} options
   * @param {string[]} withSecret
   */
  constructor(options, withSecret) {
    this.options = options;
    this.withSecret = withSecret;
    this.ports = [Number(options['peer-port'])];
  }

  async start() {
    const { node, uri, 'mongodb-pids': members } = this.options;
    const words = [`${__dirname}/peer.js`, String(this.ports[0]), uri, ...(this.hasSecrets ? this.withSecret : [])];
    this.server = spawn(node, words, { stdio: ['pipe', 'ignore', 'inherit'] });
    this.pids = Promise.resolve([this.server.pid, ...members.split(' ')].map(Number));
    await awaitReady(this.ports, once(this.server, 'exit').then(() => Promise.reject(new Error("the peer's server did not start"))));
  }

  async stop() {
    if (this.server?.kill()) await once(this.server, 'exit');
  }

  /** @param {boolean} wanted */
  async setSecrets(wanted) {
    this.hasSecrets = wanted;
  }

  /**
   * @param {string} name
   * @param {(collection: any) => Promise<any>} work
   */
  async withCollection(name, work) {
    const client = new MongoClient(this.options.uri);
    return work(client.db('shop').collection(name)).finally(() => client.close());
  }

  /** @param {{_id: string, stock: number}} item */
  async addItem(item) {
    await this.withCollection('items', (items) => items.insertOne(item));
  }

  /**
   * @param {string} _id
   * @returns {Promise<number>}
   */
  async stockOf(_id) {
    return (await this.withCollection('items', (items) => items.findOne({ _id }))).stock;
  }

  /**
   * @param {string} run
   * @returns {Promise<import('./visits').Visit[]>}
   */
  async visitsOf(run) {
    return this.withCollection('visits', (visits) => visits.find({ run }).toArray());
  }
}

exports.Cluster = Cluster;
exports.Peer = Peer;
