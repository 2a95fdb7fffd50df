'use strict';
// Rented servers, as namespaces on one bridge. Each has its own /etc, /run and /var/lib, what the package installs, and a stand-in
// for systemctl. This process is 10.0.0.254.

const assert = require('node:assert/strict');
const dns = require('node:dns');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { run, scratch, start, succeed, write } = require('../lib/programs');
const { BINARY, assertSuccess } = require('../lib/processes');

const GATEWAY = '10.0.0.254';
/** The folder that all servers have as /opt. */
const SHARED = path.join(scratch, 'opt');

const SYSTEMCTL = `#!/bin/bash
is_active() { ! flock --nonblock --shared /run/unit true; }
start() {
  is_active && return
  exec 9>/run/unit && flock 9
  env -i PATH=/usr/bin:/bin setsid setpriv --reuid yunbase --regid yunbase --clear-groups /run/bin/yunbase serve --config /etc/yunbase/yunbase.toml \\
    </dev/null &>>"/opt/$(</etc/hostname).log" &
  echo $! >/run/unit.pid
}
stop() { ! is_active || { kill "$(</run/unit.pid)" && flock /run/unit true; }; }
case $1 in
  is-active) is_active ;;
  show) is_active && echo SubState=running || echo SubState=dead ;;
  enable | start) start ;;
  stop) stop ;;
  restart) stop && start ;;
esac
`;

const BOOT = `
mount --bind "$SHARED" /opt
for folder in /etc /run /var/lib; do mount --types tmpfs --options mode=755 tmpfs $folder; done
mkdir -p /etc/yunbase /etc/ssl/certs /run/systemd/system /run/bin /run/runtime
printf 'root:x:0:0::/root:/bin/sh\\nyunbase:x:990:990::/var/lib/yunbase:/bin/false\\n' >/etc/passwd
printf 'root:x:0:\\nyunbase:x:990:\\n' >/etc/group
echo 'hosts: files' >/etc/nsswitch.conf
echo "$ADDRESS" >/etc/hostname
ln -s /opt/hosts /etc/hosts
ln -s /opt/authorities.pem /etc/ssl/certs/ca-certificates.crt
cp "$SAMPLE" /etc/yunbase/yunbase.toml
touch /run/bin/yunbase
mount --bind "$BINARY" /run/bin/yunbase
mount --bind --read-only "$YUNBASE_FUNCTIONS_RUNTIME" /run/runtime
# A development build loads libraries from root's cache, which the service's user cannot enter.
for library in $(ldd "$BINARY" | grep -o '=> /[^ ]*' | cut -c4- | grep -v '^/\\(usr/\\)\\?lib'); do
  touch "/run/bin/\${library##*/}"
  mount --bind "$library" "/run/bin/\${library##*/}"
done
ldconfig -X /run/bin
echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start
echo booted
sleep infinity & wait
`;

/** @type {Record<string, string>} */
const records = { localhost: '127.0.0.1' };

/** Sets DNS records, for the servers and for this process. @param {Record<string, string>} changed */
function setRecords(changed) {
  write('opt/hosts', Object.entries(Object.assign(records, changed)).map(([name, address]) => `${address} ${name}\n`).join(''));
}

async function createNetwork() {
  assert.deepEqual(Object.keys(os.networkInterfaces()), ['lo'], 'this test needs its own network namespace; run it with deploy/test');
  await succeed('sh', ['-ec', `ip link add vpc address 02:00:00:00:00:01 type bridge; ip address add ${GATEWAY}/24 dev vpc; ip link set vpc up`]);
  fs.chmodSync(write('opt/systemctl', SYSTEMCTL), 0o755);
  const { lookup } = dns;
  Object.assign(dns, { lookup: (/** @type {string} */ name, /** @type {unknown[]} */ ...rest) => Reflect.apply(lookup, dns, [records[name] ?? name, ...rest]) });
}

/** Boots the server 10.0.0.`number`. @param {number} number */
async function rent(number) {
  const [address, link] = [`10.0.0.${number}`, `server${number}`];
  const machine = start('unshare', ['--net', '--mount', '--pid', '--kill-child', '--mount-proc', 'bash', '-ec', BOOT],
    { SHARED, BINARY, ADDRESS: address, SAMPLE: path.join(__dirname, '../../../deploy/install/yunbase.toml') });
  await machine.ready(() => machine.log.includes('booted'));
  const { pid } = machine.child;
  const shell = [`--target=${pid}`, '--net', '--mount', `--pid=/proc/${pid}/ns/pid_for_children`, 'bash', '--norc', '-ec'];
  const env = { PATH: `/run/bin:/opt:${process.env.PATH}`, YUNBASE_FUNCTIONS_RUNTIME: '/run/runtime', YUNBASE_RECOVERY_PASSPHRASE: 'what the owner types' };
  const server = {
    address,
    /** Runs a script as root, whatever its outcome. @param {string} script */
    attempt: (script) => run('nsenter', [...shell, script], { env }),
    /** Runs a script that must succeed. @param {string} script */
    sh: async (script) => assertSuccess(await server.attempt(script), [address, script]),
    /** @param {string} script */
    start: (script) => start('nsenter', [...shell, script], env),
    /** Runs a command with the owner's key, and returns its output. @param {string} words */
    cli: async (words) => (await server.sh(`. /etc/yunbase/admin.env; yunbase ${words}`)).stdout,
    log: () => fs.readFileSync(path.join(SHARED, `${address}.log`), { encoding: 'utf8', flag: 'a+' }),
    /** No connection is closed, and the disk is gone. */
    async destroy() {
      await succeed('ip', ['link', 'set', link, 'nomaster']);
      await machine.kill();
    },
  };
  await succeed('sh', ['-ec', `ip link add ${link} type veth peer name eth0 netns ${pid}; ip link set ${link} master vpc up`]);
  await server.sh(`ip link set lo up; ip address add ${address}/24 dev eth0; ip link set eth0 up; ip route add default via ${GATEWAY}`);
  return server;
}

module.exports = { GATEWAY, SHARED, createNetwork, rent, setRecords };
