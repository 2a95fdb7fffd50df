'use strict';
// Servers that are made from images of others, and commands that root runs on the service's data.

const assert = require('node:assert/strict');
const { before, test } = require('node:test');
const { retry, until } = require('../lib/wait');
const { createNetwork, rent, setRecords } = require('./servers');

const DATA = '/var/lib/yunbase';
const SERVE = 'yunbase serve --config /etc/yunbase/yunbase.toml';
const AS_SERVICE = 'setpriv --reuid yunbase --regid yunbase --clear-groups';
let first, second, third, lines;

async function refused(server, script, status, message) {
  const ended = await server.attempt(script);
  assert.equal(ended.status, status, ended.stderr);
  assert.match(ended.stderr, message);
}

const joinedAs = async (server, line) => JSON.parse((await server.sh(line)).stdout).node;
const foreignFiles = async (server, folder) => (await server.sh(`find ${folder} ! -user yunbase`)).stdout;
const saveImage = (server, name) => server.sh(`systemctl stop; tar -C / -cf /opt/${name}.tar etc/yunbase var/lib/yunbase; systemctl start`);
const wipe = (server) => server.sh(`rm -rf ${DATA} /etc/yunbase/*`);

before(async () => {
  await createNetwork();
  setRecords({});
  [first, second, third] = await Promise.all([1, 2, 3].map(rent));
  await first.sh(`yunbase setup --url http://${first.address}:7600 --no-backup --groups=1 --chunk-reserve-mib=16`);
});

test('root serves and recovers as the owner of the data directory', async () => {
  await first.sh('systemctl stop; echo picture >/run/picture');
  const manual = first.start(`echo $$ >/run/manual.pid; exec ${SERVE}`);
  await manual.ready(`http://${first.address}:7600`);
  await first.cli('storage cp /run/picture :picture');
  await first.sh('kill "$(</run/manual.pid)"');
  await manual.exited;
  await first.sh(`umask 027; yunbase cluster recover --data-dir ${DATA} --dry-run`);
  assert.equal(await foreignFiles(first, DATA), '');
  await first.sh('systemctl start');
  await retry(() => first.cli('storage cp :picture /run/copy'));
  await first.sh('cmp /run/picture /run/copy');
});

test('a start that fails on permissions names the file and a command that helps', async () => {
  await first.sh('systemctl stop');
  for (const file of ['LOCK', 'identity', 'consensus/CURRENT', 'chunks']) {
    await first.sh(`chown root ${DATA}/${file}; chmod go= ${DATA}/${file}`);
    const { status, stderr } = await first.attempt(`${AS_SERVICE} timeout 60 ${SERVE}`);
    assert.equal(status, 1, stderr);
    assert.ok(stderr.includes(`user yunbase cannot use ${DATA}/${file}; run \`chown -R yunbase ${DATA}\` as root`), stderr);
    await first.sh(`chown -R yunbase ${DATA}`);
  }
  await first.sh('systemctl start');
  await until(async () => (await fetch(`http://${first.address}:7600/readyz`)).ok);
});

test('a server made from an image of any member is refused, and joins once the data is moved away', async () => {
  await saveImage(first, 'alone');
  await retry(() => first.cli('status --check'));
  await first.sh(`yunbase setup --grow ${first.address}`);
  await saveImage(first, 'first');
  await retry(() => first.cli('status --check'));
  lines = JSON.parse((await first.sh('yunbase setup --grow')).stdout).commands;
  assert.equal(await joinedAs(second, lines[0]), 2);
  await saveImage(second, 'second');

  const readdress = 'sed -i /^peer_address/s/10.0.0.2/10.0.0.3/ /etc/yunbase/yunbase.toml';
  for (const [image, edit, line, node, evidence] of [
    ['alone', '', lines[1], 1, 'this line has not been used yet'],
    ['first', '', lines[1], 1, '10.0.0.1:7601 is not an address of this server'],
    ['second', '', lines[1], 2, '10.0.0.2:7601 is not an address of this server'],
    ['second', '', lines[0], 2, '10.0.0.2:7601 is not an address of this server'],
    ['second', readdress, lines[0], 2, 'that node runs at 10.0.0.2:7601'],
  ]) {
    await third.sh(`tar -C / -xf /opt/${image}.tar; ${edit}`);
    await refused(third, line, 6, new RegExp(`data of node ${node}, but ${evidence};.* move ${DATA} and the files in /etc/yunbase/? away`));
    await wipe(third);
  }
  assert.equal(await joinedAs(third, lines[1]), 3);
});

test('a line succeeds again on the server that used it, whether or not its node runs', async () => {
  assert.equal(await joinedAs(second, lines[0]), 2);
  await second.sh('systemctl stop');
  assert.equal(await joinedAs(second, lines[0]), 2);
  assert.equal(JSON.parse(await retry(() => first.cli('status --check -o json'))).nodes.length, 3);
});
