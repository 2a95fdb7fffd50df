'use strict';
// Stops functions between their steps. A function connects to the port of a step, and goes on when the connection ends.
// It sends nothing, because a write to a socket or to the database would be an effect of its call.

const { once } = require('node:events');
const net = require('node:net');

/** In a sandbox, 127.0.0.1 is the sandbox itself. */
const HOST = '127.0.0.2';

class Steps {
  /** What a function reads at each step. @type {unknown} */
  reply = null;
  /** @type {Record<string, number>} */
  #ports = {};
  /** @type {Record<string, number>} */
  #arrivals = {};
  /** @type {Map<string, () => Promise<unknown>>} */
  #actions = new Map();
  /** @type {net.Server[]} */
  #servers = [];

  /** @param {string[]} names */
  async listen(names) {
    for (const name of names) {
      const server = net.createServer(async (socket) => {
        // The node may be killed meanwhile.
        socket.on('error', () => {}).resume().unref();
        const action = this.#actions.get(name);
        this.#actions.delete(name);
        this.#arrivals[name] = this.arrivals(name) + 1;
        await action?.();
        socket.end(JSON.stringify(this.reply));
      });
      await once(server.listen(0, HOST), 'listening');
      this.#servers.push(server);
      this.#ports[name] = /** @type {net.AddressInfo} */ (server.address()).port;
    }
  }

  /** The source of `step(name)`, for the functions. */
  get source() {
    return `const step = (name) => require('node:stream/consumers').json(require('node:net').connect(${JSON.stringify(this.#ports)}[name], '${HOST}'));\n`;
  }

  /** How many runs have reached a step. @param {string} name */
  arrivals(name) {
    return this.#arrivals[name] ?? 0;
  }

  /**
   * Holds the next run that reaches a step for the time of `action`, which must not throw. Later runs pass.
   * @param {string} name
   * @param {() => Promise<unknown>} action
   */
  hold(name, action) {
    this.#actions.set(name, action);
  }

  close() {
    for (const server of this.#servers) server.close();
  }
}

module.exports = { HOST, Steps };
