'use strict';
// Plays the node for one worker process, so that a test decides when and how its requests are answered. It needs no server binary.

const { spawn } = require('node:child_process');
const { EventEmitter, once } = require('node:events');
const net = require('node:net');
const path = require('node:path');
const { write } = require('../lib/programs');

const PROGRAM = path.join(__dirname, '../../workers/src/worker/js/worker.js');
/** The types of `frames.js`. */
const TO_WORKER = { start: 1, assign: 2, invoke: 3, reply: 6, share: 48, define: 49, call: 50 };
const [LOADED, ACTION, ALONE] = [17, 26, 68];
/** @type {Record<number, string>} */
const OUTCOMES = { 19: 'result', 25: 'result', 21: 'threw', 67: 'refused', 71: 'out of memory' };
const SECRET = 'secret';
let folders = 0;

/** Emits `action` with the lines of a request and a function that answers it, and `alone` with the reason why a function cannot share a worker. */
class Host extends EventEmitter {
  #calls = 0;
  #versions = 0;
  #isShared = false;
  #socket = new net.Socket();

  /**
   * Starts a worker, which ends with the test.
   * @param {import('node:test').TestContext} t
   * @param {{isShared: boolean, gatewayPort?: number, memoryMib?: number}} options
   */
  async start(t, { isShared, gatewayPort = 1, memoryMib = 768 }) {
    const server = net.createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const env = { PATH: process.env.PATH, YUNBASE_CHANNEL: `${/** @type {net.AddressInfo} */ (server.address()).port}:${SECRET}` };
    const child = spawn(process.execPath, [PROGRAM], { env, stdio: ['ignore', 'inherit', 'inherit'] });
    t.after(() => child.kill('SIGKILL'));
    [this.#socket] = await once(server, 'connection');
    server.close();
    this.#listen();
    this.setMaxListeners(0);
    this.#isShared = isShared;
    const network = { gatewayPort, origins: [], proxyPort: null };
    const environment = { TCB_CONTEXT_CNFG: JSON.stringify({ URL: `http://127.0.0.1:${gatewayPort}/admin` }), SCF_NAMESPACE: 'demo', TENCENTCLOUD_REGION: 'test' };
    this.#send(TO_WORKER.start, 0, { environment, network, preload: null, lineBytesMax: 1e4, logBytesMax: 1e5, resultBytesMax: 1e5 });
    const sharing = { environment: {}, processVariables: [], allowedHosts: [], memoryBytes: memoryMib << 20, idleMs: 1e6, ageMs: 1e6, callsMax: 1e6 };
    if (isShared) this.#send(TO_WORKER.share, 0, sharing);
    return this;
  }

  /**
   * Gives the worker a function, and returns what calls it. The key of a call is `fn-` and the member `key` of its event, and its user is the member `openid`.
   * @param {string} source
   * @returns {Promise<(event?: any) => Promise<{outcome: string, value: any}>>}
   */
  async define(source, concurrency = 1) {
    const folder = path.dirname(write(`worker-host/${++folders}/index.js`, source));
    const definition = { folder, shownFolder: folder, module: 'index', member: 'main', environment: {}, concurrency, timeoutMs: 300_000 };
    const version = this.#versions++;
    if (this.#isShared) {
      this.#send(TO_WORKER.define, version, definition);
    } else {
      this.#send(TO_WORKER.assign, 0, { ...definition, allowedHosts: [], server: null });
      await once(this, 'loaded');
    }
    return async (event = {}) => {
      const identity = JSON.stringify({ TENCENTCLOUD_SECRETID: `fn-${event.key}`, TENCENTCLOUD_SECRETKEY: SECRET, WX_OPENID: event.openid });
      const [id, head] = [++this.#calls, Buffer.alloc(13)];
      head.writeUInt32LE(version, 0);
      head.writeUInt32LE(identity.length, 5);
      head.writeUInt32LE('{}'.length, 9);
      const payload = Buffer.concat([head, Buffer.from(`${identity}{}${JSON.stringify(event)}`)]);
      if (this.#isShared) this.#send(TO_WORKER.call, id, payload);
      else this.#send(TO_WORKER.invoke, id, payload.subarray(4));
      return (await once(this, `outcome ${id}`))[0];
    };
  }

  /** @param {number} type @param {number} id @param {object} content */
  #send(type, id, content) {
    const [payload, header] = [Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content)), Buffer.alloc(9)];
    header.writeUInt32LE(payload.length, 0);
    header[4] = type;
    header.writeUInt32LE(id, 5);
    this.#socket.write(Buffer.concat([header, payload]));
  }

  #listen() {
    let [bytes, at] = [Buffer.alloc(0), SECRET.length];
    this.#socket.on('error', () => {}).on('data', (/** @type {Buffer} */ chunk) => {
      bytes = Buffer.concat([bytes, chunk]);
      while (bytes.length >= at + 9 && bytes.length >= at + 9 + bytes.readUInt32LE(at)) {
        const end = at + 9 + bytes.readUInt32LE(at);
        this.#receive(bytes[at + 4], bytes.readUInt32LE(at + 5), bytes.toString('utf8', at + 9, end));
        at = end;
      }
    });
  }

  /** @param {number} type @param {number} id @param {string} text */
  #receive(type, id, text) {
    if (type === LOADED) this.emit('loaded');
    else if (type === ALONE) this.emit('alone', text);
    else if (type === ACTION) this.emit('action', text.split('\n'), (/** @type {object} */ body) => this.#send(TO_WORKER.reply, id, body));
    else if (type in OUTCOMES) this.emit(`outcome ${id}`, { outcome: OUTCOMES[type], value: text && JSON.parse(text) });
  }
}

module.exports = { Host };
