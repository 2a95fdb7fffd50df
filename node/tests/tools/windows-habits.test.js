'use strict';
// What users of Windows and of the npm launcher rely on, as far as Linux shows it. deploy/install/test-windows has the rest.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { BINARY, runSync, start, succeedSync } = require('../lib/processes');
const { until } = require('../lib/wait');

const PORT = 28700;
const cwd = fs.mkdtempSync(path.join(os.tmpdir(), 'yunbase 目录-'));
const ENCODINGS = {
  'UTF-8 with a byte order mark': (text) => Buffer.from(`\ufeff${text}\r\n`),
  'UTF-16': (text) => Buffer.from(`\ufeff${text}\r\n`, 'utf16le'),
};

function write(name, content) {
  fs.mkdirSync(path.dirname(path.join(cwd, name)), { recursive: true });
  fs.writeFileSync(path.join(cwd, name), content);
  return name;
}

const yunbase = (words, { env, ...options } = {}) => succeedSync(BINARY, words, { cwd, env: { ...process.env, ...env }, ...options });

let launcher, dev;
let hasEnded = false;
before(async () => {
  const modules = path.join(cwd, 'node_modules');
  const platform = `@yunbase/${process.platform}-${process.arch}`;
  write('node_modules/yunbase/launcher.js', fs.readFileSync(path.join(__dirname, '../../../deploy/install/npm/launcher.js')));
  write('node_modules/yunbase/package.json', JSON.stringify({ version: '1.0.0', optionalDependencies: { [platform]: '1.0.0' } }));
  write(`node_modules/${platform}/package.json`, '{"version": "1.0.0"}');
  fs.mkdirSync(path.join(modules, platform, 'bin'));
  fs.symlinkSync(path.resolve(BINARY), path.join(modules, platform, 'bin/yunbase'));
  launcher = start(process.execPath, [path.join(modules, 'yunbase/launcher.js'), 'dev', '--port', String(PORT)], { cwd });
  // `dev` shares these pipes, so they close only when it has ended too.
  launcher.child.on('close', () => (hasEnded = true));
  await launcher.ready(() => launcher.log.includes('is ready'));
  dev = JSON.parse(fs.readFileSync(path.join(cwd, '.yunbase/dev.json'), 'utf8'));
  yunbase(['db', 'collection', 'create', 'notes']);
});
after(() => {
  launcher.child.kill();
  runSync(BINARY, ['dev', 'stop'], { cwd });
  fs.rmSync(cwd, { recursive: true });
});

for (const [index, [name, encode]] of Object.entries(ENCODINGS).entries()) {
  test(`secrets, JSON and settings may be ${name}`, () => {
    const env = { YUNBASE_SECRET_ID: dev.secretId, YUNBASE_SECRET_KEY_FILE: write('key.txt', encode(dev.secretKey)) };
    yunbase(['db', 'insert', 'notes', '-', '--target', dev.http[0], '--env', 'demo'], { env, input: encode(`{"text": "管道${index}"}`) });
    yunbase(['db', 'insert', 'notes', '--file', write('note.json', encode(`{"text": "文件${index}"}`))]);
    assert.match(yunbase(['db', 'find', 'notes']), new RegExp(`管道${index}[^]*文件${index}|文件${index}[^]*管道${index}`));
    yunbase(['rules', 'set', 'notes', 'custom', '--file', write('rule.json', encode('{"read": true, "write": false}'))]);
    assert.match(yunbase(['config', 'explain', '--config', write('node.toml', encode('groups = 7'))]), /groups\W+(value\W+)?7/);

    const project = `project${index}`;
    const functions = [{ name: project, timeout: 60, envVariables: { FROM_ENV: '{{env.WORD}}' } }];
    write(`${project}/cloudbaserc.json`, encode(JSON.stringify({ functions })));
    write(`${project}/.env`, encode('WORD=你好'));
    write(`${project}/functions/${project}/.yunbaseignore`, encode('notes.txt'));
    write(`${project}/functions/${project}/notes.txt`, '');
    write(`${project}/functions/${project}/index.js`,
      "exports.main = async (event) => [event.n, process.env.FROM_ENV, process.env.TOKEN, require('fs').existsSync(__dirname + '/notes.txt')]");
    yunbase(['deploy', project]);
    yunbase(['fn', 'config', project, '--secret', `TOKEN=@${write('token.txt', encode('密钥'))}`]);
    const result = yunbase(['fn', 'invoke', project, '--data', '-', '-o', 'json'], { input: encode('{"n": 1}') });
    assert.deepEqual(JSON.parse(result), [1, '你好', '密钥', false]);
  });
}

test('a backup whose password began with a byte order mark still opens with its file', () => {
  const password = '\ufeffa long enough password';
  yunbase(['backup', 'create', '--repo', 'backups'], { env: { YUNBASE_BACKUP_PASSWORD: password } });
  assert.match(yunbase(['backup', 'list', '--repo', 'backups', '--password-file', write('password.txt', password)]), /demo/);
});

test('JSON arguments may use single quotes', () => {
  yunbase(['db', 'insert', 'notes', "{'_id':'tea'}"]);
  yunbase(['db', 'update', 'notes', "{'_id':'tea'}", String.raw`{'\u0024set':{'done':true}}`]);
  assert.deepEqual(JSON.parse(yunbase(['db', 'find', 'notes', "{'done':true}"])), { _id: 'tea', done: true });
});

test('in a new project, the runtime goes where dev looks, unless the machine is a server', () => {
  yunbase(['init', 'app']);
  const folder = fs.existsSync('/var/lib/yunbase') ? '/var/lib/yunbase' : '.yunbase';
  assert.ok(yunbase(['fn', 'setup', '--dry-run'], { cwd: path.join(cwd, 'app') }).includes(`into ${folder}/functions-runtime`));
});

test('killing the launcher ends dev and its node', async () => {
  launcher.child.kill('SIGKILL');
  await until(() => hasEnded);
  await assert.rejects(fetch(`${dev.http[0]}/readyz`));
});
