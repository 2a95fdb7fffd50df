'use strict';
// Workers without a sandbox, which start in the same way on Linux, Windows and macOS. The tests run in order on one node.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { commandWithoutShell } = require('../../workers/src/worker/js/windows');
const { write } = require('../functions/deploy-kit');
const { BINARY, start, succeed } = require('../lib/processes');
const { retry, until } = require('../lib/wait');

const PORT = 28520;
/** Runs its arguments under a filter that kills on `landlock_create_ruleset`, so that no level of the sandbox starts. */
const WITHOUT_SANDBOX = `
import ctypes, os, struct, sys
steps = [(0x20, 0, 0, 0), (0x15, 0, 1, 444), (6, 0, 0, 0x80000000), (6, 0, 0, 0x7fff0000)]
code = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *step) for step in steps))
prctl = ctypes.CDLL(None).prctl
assert prctl(38, 1, 0, 0, 0) == 0 and prctl(22, 2, struct.pack('HP', len(steps), ctypes.addressof(code)), 0, 0) == 0
os.execvp(sys.argv[1], sys.argv[1:])`;

const notes = (version) => `const cloud = require('wx-server-sdk');
  cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
  exports.main = async ({ text, padding = '' }) => {
    const collection = cloud.database().collection('notes');
    const { _id } = await collection.add({ data: { text } });
    console.log('stored', text);
    return { version: ${version}, text: (await collection.doc(_id).get()).data.text, padding, secret: process.env.YUNBASE_CHANNEL ?? null };
  };`;
const RUDE = `exports.main = async ({ act, file }) => {
  const child = require('child_process').spawn(process.execPath, ['-e', 'setTimeout(() => {}, 120000)']);
  require('fs').appendFileSync(file, process.pid + ' ' + child.pid + '\\n');
  console.log('before', act);
  if (act === 'exit') process.exit(7);
  for (const end = Date.now() + 120000; Date.now() < end;);
};`;

const root = write({});
const functions = write({
  'notes/index.js': notes(1),
  'notes/config.json': { timeout: 60 },
  'short/index.js': RUDE,
  'short/config.json': { timeout: 3 },
  'long/index.js': RUDE,
  'long/config.json': { timeout: 60 },
  'web/scf_bootstrap': '#!/bin/bash\r\nexport PORT=9000\r\n/var/lang/node18/bin/node app.js\r\n',
  'web/app.js': "require('http').createServer((request, response) => response.end(JSON.stringify(request.url))).listen(9000);",
}, path.join(root, '我的 函数'));
const dir = path.join(root, '开发 数据');
let dev, settings;

const cli = (...words) => succeed(BINARY, [...words, '--target', dir]);

async function call(name, event) {
  const response = await fetch(`http://127.0.0.1:${PORT}/v1/functions/${name}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${settings.secretId}.${settings.secretKey}`, 'content-type': 'application/json', connection: 'close' },
    body: JSON.stringify(event),
  });
  return response.json();
}

function isAlive(id) {
  try {
    return !/\) Z /.test(fs.readFileSync(`/proc/${id}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

/** Waits until the worker and the child of one call have ended. */
async function assertEnded(file) {
  const ids = fs.readFileSync(file, 'utf8').trim().split(/\s+/);
  assert.equal(ids.length, 2, 'the call has run once');
  await until(() => !ids.some(isAlive));
}

before(async () => {
  const command = [BINARY, 'dev', '--dir', dir, '--port', String(PORT), '--functions', functions];
  dev = start('python3', ['-c', WITHOUT_SANDBOX, ...command], { env: { ...process.env, YUNBASE_FUNCTIONS_ISOLATION: 'none' } });
  await dev.ready(() => fs.existsSync(path.join(dir, 'dev.json')));
  await retry(async () => assert.match(await cli('fn', 'list'), /long[^]*notes[^]*short[^]*web/, dev.log));
  settings = JSON.parse(fs.readFileSync(path.join(dir, 'dev.json'), 'utf8'));
  await cli('db', 'collection', 'create', 'notes');
});

after(async () => {
  dev.child.kill();
  await until(() => dev.child.exitCode !== null || dev.child.signalCode !== null);
});

test('an event function uses the database, prints, and is reloaded on save', async () => {
  assert.match(await cli('status', '-o', 'json'), /"isolation": ?"none"/);
  const padding = '云'.repeat(300_000);
  assert.deepEqual(await call('notes', { text: '你好', padding }), { version: 1, text: '你好', padding, secret: null });
  await retry(() => assert.match(dev.log, /stored 你好/));
  write({ 'notes/index.js': notes(2) }, functions);
  await retry(async () => assert.equal((await call('notes', { text: 'again' })).version, 2));
});

test('an HTTP function serves requests', async () => {
  assert.equal(await call('web/orders?webfn=true', {}), '/orders');
});

for (const [act, message] of [['loop', /time limit/], ['exit', /exit status: 7/]]) {
  test(`a call that ends its worker (${act}) keeps its output and leaves no child`, async () => {
    const file = path.join(root, act);
    assert.match((await call(act === 'loop' ? 'short' : 'long', { act, file })).message, message);
    await assertEnded(file);
    await retry(() => assert.ok(dev.log.includes(`before ${act}`), dev.log));
  });
}

test('a blocked worker and its child end when the node is killed', async () => {
  const file = path.join(root, 'killed');
  const failed = assert.rejects(call('long', { act: 'loop', file }));
  await until(() => fs.readFileSync(file, 'utf8').endsWith('\n'));
  process.kill(settings.nodes[0].pid, 'SIGKILL');
  await failed;
  await assertEnded(file);
});

test('the usual scf_bootstrap runs without a shell, and any other is refused by name', () => {
  const run = (text) => {
    const env = { PORT: '1234', PATH: 'C:\\bin;D:\\bin' };
    return [...commandWithoutShell(text, env, () => 'python.exe'), env];
  };
  const script = '#!/bin/bash\r\nset -e\r\ncd "$(dirname "$0")"\r\nexport A="a (b)" B=\'$A\' # note\r\nexport PATH=./bin:$PATH\r\n'
    + 'C=${C:-c} exec /var/lang/node18/bin/node \\\r\n  "/var/user/my app.js" --port=$PORT\r\n';
  const env = { PORT: '1234', PATH: './bin;C:\\bin;D:\\bin', A: 'a (b)', B: '$A', C: 'c' };
  assert.deepEqual(run(script), [process.execPath, ['./my app.js', '--port=1234'], env]);
  assert.deepEqual(run('/var/lang/python310/bin/python3.10 -u app.py').slice(0, 2), ['python.exe', ['-u', 'app.py']]);
  for (const line of ['npm start', 'node a.js | tee log', 'node a.js &', 'A=$(date)', 'node "`pwd`/a.js"', 'node first.js']) {
    assert.throws(() => run(`${line}\nnode a.js`), (error) => error.message.startsWith(`scf_bootstrap has the line "${line}"; Windows has no shell`));
  }
  assert.throws(() => run('export A=1'), /starts no program/);
});
