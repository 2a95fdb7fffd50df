'use strict';
// Forwards the connections between the nodes of a cluster, and can hold back all that one node sends and receives.

const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');

/** @typedef {import('../../lib/cluster').Node} Node */

/** @param {number | undefined} port The loopback address in the notation of /proc/net/tcp. */
const inTable = (port) => `0100007F:${Number(port).toString(16).toUpperCase().padStart(4, '0')}`;

/** Whether a process has a socket open. It may close files, or end, at any time. @param {number | undefined} pid @param {string} inode */
function owns(pid, inode) {
  /** @type {(check: () => boolean) => boolean} */
  const unlessGone = (check) => {
    try {
      return check();
    } catch {
      return false;
    }
  };
  const folder = `/proc/${pid}/fd`;
  return unlessGone(() => fs.readdirSync(folder).some((name) => unlessGone(() => fs.readlinkSync(`${folder}/${name}`) === `socket:[${inode}]`)));
}

class Network {
  /** Pieces of data that the present cut holds back. */
  held = 0;
  /** @type {Node | undefined} */
  #isolated;
  #healed = Promise.resolve();
  #heal = () => {};
  /** @type {net.Server[]} */
  #listeners = [];

  /** @param {Node[]} nodes The cluster's own list, which may grow. */
  constructor(nodes) {
    this.nodes = nodes;
  }

  /**
   * Forwards a port to the node that will have `index` in the list, and returns the address for its `peer_advertise`.
   * @param {number} port
   * @param {number} index
   */
  async listen(port, index) {
    const listener = net.createServer({ noDelay: true }, (socket) => this.#connect(socket, this.nodes[index]));
    this.#listeners.push(listener);
    await once(listener.listen(port, '127.0.0.1'), 'listening');
    return `127.0.0.1:${port}`;
  }

  /** @param {Node} node */
  cut(node) {
    this.held = 0;
    this.#isolated = node;
    this.#healed = new Promise((resolve) => (this.#heal = resolve));
  }

  heal() {
    this.#isolated = undefined;
    this.#heal();
  }

  close() {
    this.heal();
    for (const listener of this.#listeners) listener.close();
  }

  /** All nodes have one address, so only the owner of the other socket tells who connects. @param {net.Socket} socket */
  #origin({ remotePort, localPort }) {
    const row = fs.readFileSync('/proc/net/tcp', 'utf8').split('\n').find((line) => line.includes(`${inTable(remotePort)} ${inTable(localPort)}`));
    return row && this.nodes.find(({ server }) => owns(server.child.pid, row.trim().split(/\s+/)[9]));
  }

  /** @param {net.Socket} incoming @param {Node} target */
  #connect(incoming, target) {
    // A node that is killed resets its connections. Reading from them fails too, which ends both directions.
    incoming.on('error', () => {});
    const origin = this.#origin(incoming);
    if (!origin) return void incoming.destroy();
    const outgoing = net.connect({ host: '127.0.0.1', port: target.peer, noDelay: true }).on('error', () => {});
    /** @type {(from: net.Socket, to: net.Socket) => Promise<void>} */
    const copy = async (from, to) => {
      for await (const piece of from) {
        while (this.#isolated === origin || this.#isolated === target) {
          this.held++;
          await this.#healed;
        }
        to.write(piece);
      }
    };
    for (const [from, to] of [[incoming, outgoing], [outgoing, incoming]]) copy(from, to).then(() => to.end(), () => to.destroy());
  }
}

module.exports = { Network };
