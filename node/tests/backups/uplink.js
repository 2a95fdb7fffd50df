'use strict';
// A server's uplink: TCP relays that share one rate in one direction, and count what each of them carries.

const { once } = require('node:events');
const net = require('node:net');
const { pipeline } = require('node:stream/promises');
const { setTimeout: sleep } = require('node:timers/promises');

const SLICE_BYTES = 4096;
/** A late slice may catch up by this much, which makes up for the granularity of timers. */
const CATCH_UP_MS = 10;

class Uplink {
  /** When the slices that have been admitted end. */
  #busyUntil = 0;
  /** @type {Set<{destroy(): unknown}>} */
  #open = new Set();

  /** @param {number} bytesPerSecond */
  constructor(bytesPerSecond) {
    this.bytesPerSecond = bytesPerSecond;
  }

  /**
   * Starts a relay to a port of this machine.
   * @param {number} port
   * @param {'requests' | 'responses'} limited The direction that leaves the server.
   */
  async relay(port, limited) {
    const relay = { port: 0, bytes: 0 };
    const server = net.createServer({ noDelay: true }, (client) => {
      const upstream = net.connect({ port, host: '127.0.0.1', noDelay: true });
      const [from, to] = limited === 'requests' ? [client, upstream] : [upstream, client];
      this.#open.add(client).add(upstream);
      Promise.all([pipeline(from, (chunks) => this.#paced(chunks, relay), to), pipeline(to, from)]).catch(() => {
        client.destroy();
        upstream.destroy();
      });
    });
    this.#open.add({ destroy: () => server.close() });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    relay.port = /** @type {net.AddressInfo} */ (server.address()).port;
    return relay;
  }

  close() {
    for (const one of this.#open) one.destroy();
  }

  /** @param {AsyncIterable<Buffer>} chunks @param {{bytes: number}} relay */
  async *#paced(chunks, relay) {
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length; at += SLICE_BYTES) {
        const [slice, now] = [chunk.subarray(at, at + SLICE_BYTES), performance.now()];
        this.#busyUntil = Math.max(this.#busyUntil, now - CATCH_UP_MS) + 1000 * slice.length / this.bytesPerSecond;
        if (this.#busyUntil > now) await sleep(this.#busyUntil - now);
        relay.bytes += slice.length;
        yield slice;
      }
    }
  }
}

module.exports = { Uplink };
