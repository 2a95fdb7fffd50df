// A bridge that connects the network namespaces of three hosts, and drops chosen packets between them.
'use strict';

const fs = require('node:fs');
const { succeed, succeedSync } = require('../../../node/tests/lib/processes');

/** The addresses in the files of deploy/install/proxy. */
const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
/** The address of the phones, the proxies and the stand-ins. */
const BRIDGE = '10.0.0.254';

class Network {
  /**
   * Refuses any network namespace but a new one, whose only device is a loopback that is down.
   * @param {string} folder
   */
  constructor(folder) {
    if (succeedSync('ip', ['link', 'show', 'up'])) throw new Error('this network namespace is in use; run deploy/benchmark faults, which creates one');
    /** @type {(device: string, address: string) => string} */
    const configure = (device, address) => `link set lo up\naddress add ${address}/24 dev ${device}\nlink set ${device} up\n`;
    succeedSync('ip', ['-batch', '-'], { input: `link add br0 type bridge\n${configure('br0', BRIDGE)}` });
    this.namespaces = HOSTS.map((address, at) => {
      const file = `${folder}/net${at}`;
      fs.writeFileSync(file, '');
      succeedSync('unshare', [`--net=${file}`, 'true']);
      succeedSync('ip', ['-batch', '-'], { input: `link add port${at} type veth peer name eth0 netns ${file}\nlink set port${at} master br0 up\n` });
      succeedSync('nsenter', [`--net=${file}`, 'ip', '-batch', '-'], { input: configure('eth0', address) });
      return file;
    });
    this.rules = `${folder}/rules.nft`;
  }

  /**
   * Drops the packets that match any of these nftables expressions. Returns the repair, which fails if none was dropped.
   * @param {string[]} matches
   */
  async drop(...matches) {
    const rules = matches.map((match) => `${match} counter drop\n`).join('');
    const chains = ['prerouting', 'output'].map((hook) => `chain ${hook} {\ntype filter hook ${hook} priority 0\n${rules}}\n`);
    fs.writeFileSync(this.rules, `table bridge fault {\n${chains.join('')}}\n`);
    await succeed('nft', ['--file', this.rules]);
    return async () => {
      const counters = await succeed('nft', ['list', 'ruleset']);
      await this.heal();
      if (!/packets [1-9]/.test(counters)) throw new Error(`no packet matched ${matches.join(' or ')}`);
    };
  }

  heal() {
    return succeed('nft', ['flush', 'ruleset']);
  }
}

exports.BRIDGE = BRIDGE;
exports.HOSTS = HOSTS;
exports.Network = Network;
