// Partitions nodes that share a loopback interface, by routing their packets to a device that drops them.
'use strict';

const { execFile, execFileSync } = require('node:child_process');
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { promisify } = require('node:util');

const DROP_TABLE = 7;
const POLL_MS = 300;

/** @param {string[]} commands */
const ip = (commands) => execFileSync('ip', ['-batch', '-'], { input: `${commands.join('\n')}\n` });

class Network {
  /** Refuses any network namespace but a new one, whose only device is a loopback that is down. */
  constructor() {
    if (execFileSync('ip', ['link', 'show', 'up']).length) throw new Error('this network namespace is in use; run deploy/benchmark endurance, which creates one');
    ip(['link set lo up', 'link add name sink type veth peer name drain', 'link set sink up arp off', 'link set drain up']);
    fs.writeFileSync('/proc/sys/net/ipv4/conf/sink/route_localnet', '1');
    ip([`route add default dev sink src 127.0.0.1 table ${DROP_TABLE}`, 'rule add pref 100 lookup local', 'rule del pref 0']);
  }

  /**
   * Cuts a node off from its peers in both directions; clients still reach it. A packet does not name its process, so all traffic
   * of peers is dropped except for the connections between the others. A new one of those succeeds at its second SYN, after a second.
   * @param {{pid: number, peer: string}[]} nodes
   * @param {number} victim
   * @param {Promise<unknown>} end
   */
  async partition(nodes, victim, end) {
    const others = nodes.filter((_, at) => at !== victim);
    /** @param {string} address */
    const port = (address) => address.split(':')[1];
    const drops = nodes.flatMap(({ peer }) => ['sport', 'dport'].map((side) => `pref 20 ipproto tcp ${side} ${port(peer)} lookup ${DROP_TABLE}`));
    const ended = end.then(() => true, () => true);
    /** @type {string[]} */
    const rules = [];
    try {
      do {
        const { stdout } = await promisify(execFile)('ss', ['--no-header', '--tcp', '--numeric', '--processes'], { maxBuffer: Infinity });
        const passes = stdout.split('\n').flatMap((line) => {
          const [from, to] = line.split(/ +/).slice(3);
          if (!others.some(({ peer }) => peer === to) || !others.some(({ pid }) => line.includes(`pid=${pid},`))) return [];
          return [[from, to], [to, from]].map(([source, target]) => `pref 10 ipproto tcp sport ${port(source)} dport ${port(target)} lookup local`);
        });
        const added = [...new Set([...passes, ...drops])].filter((rule) => !rules.includes(rule));
        if (added.length) ip(added.map((rule) => `rule add ${rule}`));
        rules.push(...added);
      } while (!await Promise.race([ended, sleep(POLL_MS)]));
    } finally {
      ip(rules.reverse().map((rule) => `rule del ${rule}`));
    }
    await end;
  }
}

exports.Network = Network;
