'use strict';
// `yunbase dev --lan`. The file runs itself again in a network namespace whose only interface is loopback.

const test = require('node:test');
const assert = require('node:assert/strict');
const { execFileSync, spawnSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');
const { BINARY, assertSuccess, runSync } = require('../lib/processes');
const { until } = require('../lib/wait');
const { write } = require('./deploy-kit');

const ADDRESS = '192.168.77.5';
const LAN = `http://${ADDRESS}:7600`;
const LOOPBACK = 'http://127.0.0.1:7600';

/** The addresses that listen on the three ports of node 1, in the hexadecimal form of the kernel. */
const listeners = () => fs.readFileSync('/proc/net/tcp', 'utf8').split('\n').map((line) => line.trim().split(/\s+/))
  .filter(([, local, , state]) => state === '0A' && /:1DB[012]$/.test(local)).map(([, local]) => local).sort();

const signIn = async (url) => (await fetch(`${url}/auth/v1/provider/token`, {
  method: 'POST',
  headers: { 'content-type': 'application/json', 'x-device-id': 'phone', connection: 'close' },
  body: JSON.stringify({ client_id: 'demo', provider_id: 'touristappid', provider_code: 'code', development: true }),
})).status;

async function check() {
  const folder = write({
    'photo.txt': 'photo',
    'link/index.js': `const cloud = require('wx-server-sdk');
      cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
      exports.main = async () => {
        const { fileID } = await cloud.uploadFile({ cloudPath: 'made.txt', fileContent: Buffer.from('made') });
        return (await cloud.getTempFileURL({ fileList: [fileID] })).fileList[0].tempFileURL;
      }`,
    'link/config.json': { timeout: 60 },
  });
  const dir = path.join(folder, 'cluster');
  const run = (...words) => runSync(BINARY, words);
  const ok = (...words) => assertSuccess(run(...words), words);
  const devJson = () => JSON.parse(fs.readFileSync(path.join(dir, 'dev.json'), 'utf8'));

  const offline = run('dev', '--lan', '--detach', '--dir', dir);
  assert.equal(offline.status, 1);
  assert.match(offline.stderr, /no private IPv4 address.*--lan=ADDRESS/);
  execFileSync('ip', ['address', 'add', `${ADDRESS}/32`, 'dev', 'lo']);
  try {
    const { stderr } = ok('dev', '--lan', '--detach', '--dir', dir);
    assert.ok(stderr.includes(`yunbase migrate DIR --url ${LAN}\n`), stderr);
    assert.match(stderr, /warning: .*sign in as any development user/);
    assert.deepEqual(listeners(), ['00000000:1DB0', '0100007F:1DB1', '0100007F:1DB2']);
    const withLan = devJson();
    assert.deepEqual(withLan.http, [LOOPBACK]);
    assert.equal(await signIn(LAN), 200);

    ok('storage', 'cp', path.join(folder, 'photo.txt'), ':photo.txt', '--target', dir);
    ok('fn', 'deploy', path.join(folder, 'link'), '--target', dir);
    const urls = {
      photo: ok('storage', 'url', ':photo.txt', '--target', dir).stdout.trim(),
      made: JSON.parse(ok('fn', 'invoke', 'link', '--target', dir, '-o', 'json').stdout),
    };
    for (const [content, url] of Object.entries(urls)) {
      assert.ok(url.startsWith(`${LAN}/`), url);
      assert.equal(await (await fetch(url, { headers: { connection: 'close' } })).text(), content);
    }

    process.kill(withLan.nodes[0].pid, 'SIGKILL');
    await until(() => listeners().length === 0);
    ok('dev', 'restart-node', '1', '--dir', dir);
    assert.equal(await signIn(LAN), 200);

    ok('dev', 'stop', '--dir', dir);
    assert.doesNotMatch(ok('dev', '--detach', '--dir', dir).stderr, /--lan|phone/);
    assert.deepEqual(listeners(), ['0100007F:1DB0', '0100007F:1DB1', '0100007F:1DB2']);
    assert.deepEqual(Object.keys(devJson()), Object.keys(withLan));
    assert.ok(ok('storage', 'url', ':photo.txt', '--target', dir).stdout.startsWith(`${LOOPBACK}/`));
    assert.equal(await signIn(LOOPBACK), 200);
  } finally {
    run('dev', 'stop', '--dir', dir);
  }
}

if (process.argv[2] === 'inside') {
  check().catch((error) => {
    console.error(error);
    process.exitCode = 1;
  });
} else {
  const skip = spawnSync('unshare', ['--net', 'true']).status !== 0 && 'creating a network namespace needs root';
  test('--lan opens only the HTTP port, with the development sign-in and file URLs for a phone', { skip }, () => {
    const words = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', process.execPath, __filename, 'inside'];
    const { status, stderr } = spawnSync('unshare', words, { encoding: 'utf8' });
    assert.equal(status, 0, stderr);
  });
}
