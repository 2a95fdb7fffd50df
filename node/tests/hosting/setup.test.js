'use strict';
// `yunbase setup` on a machine without systemd: one server from its interrupted first run to its loss, and one at a terminal.

const assert = require('node:assert/strict');
const { execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const path = require('node:path');
const { after, before, test } = require('node:test');
const { run, scratch, start, succeed, write } = require('../lib/programs');
const { BINARY } = require('../lib/processes');
const { retry, until } = require('../lib/wait');

const PORT = 28720;
const SLOW = { timeout: 300_000 };
const CHINESE = { LANG: 'zh_CN.UTF-8' };
const PASSPHRASE = 'a passphrase for the safe';
const WEBHOOK = `http://127.0.0.1:${PORT + 9}/hook?key=token-of-the-bot`;
const REPO = path.join(scratch, 'backups');

/** The places and ports of one server. */
function server(name, port) {
  const [root, url] = [path.join(scratch, name), `http://127.0.0.1:${port}`];
  const [etc, data] = [path.join(root, 'etc'), path.join(root, 'data')];
  const config = path.join(etc, 'yunbase.toml');
  // Setup looks only at these versions, and these tests call no function.
  const runtime = path.join(scratch, 'runtime');
  for (const [sdk, version] of [['wx-server-sdk', '4.0.2'], ['@cloudbase/node-sdk', '3.18.3']]) {
    write(`runtime/node_modules/${sdk}/package.json`, JSON.stringify({ version }));
  }
  const flags = ['setup', '--config', config, '--data-dir', data, '--groups=1', '--chunk-reserve-mib=16', '--disk-reserve-mib=0', '--s3-address=',
    '--functions-runtime', runtime, `--peer-address=127.0.0.1:${port + 1}`, `--metrics-address=127.0.0.1:${port + 3}`];
  return { root, url, etc, data, config, flags, read: (file) => fs.readFileSync(path.join(etc, file), 'utf8') };
}

const shop = server('shop', PORT);
const BACKUP = ['--repo', REPO, '--passphrase-file', write('padded.txt', `\r\n${PASSPHRASE} \r\n`)];
write('passphrase.txt', PASSPHRASE);
const ALL = [...shop.flags, '--url', shop.url, ...BACKUP, '--alert-url-file', write('webhook.txt', ` \r\n${WEBHOOK} \r\n`)];

/** The content of all files below the folders. */
function contents(...folders) {
  const files = folders.flatMap((folder) => fs.readdirSync(folder, { recursive: true }).map((name) => path.join(folder, name)));
  return Object.fromEntries(files.filter((file) => fs.statSync(file).isFile()).map((file) => [file, fs.readFileSync(file, 'latin1')]));
}

async function refused(words, status, message, env) {
  const ended = await run(BINARY, words, { env });
  assert.deepEqual([ended.status, ended.stdout], [status, ''], `${words.slice(-4).join(' ')}\n${ended.stderr}`);
  assert.match(ended.stderr, message);
  return ended.stderr;
}

/** Runs a command at a terminal, and types the answer. */
function atTerminal(words, answer, env) {
  const command = [BINARY, ...words].map((word) => `'${word}'`).join(' ');
  return run('sh', ['-c', 'echo "$1" | script --quiet --return --command "$2" /dev/null', 'sh', answer, command], { env });
}

const alerts = [];
const receiver = http.createServer(async (request, response) => {
  alerts.push(JSON.parse(Buffer.concat(await request.toArray())));
  response.end();
});
before(() => once(receiver.listen(PORT + 9, '127.0.0.1'), 'listening'));
after(() => receiver.close());

test('bad answers change nothing', SLOW, async () => {
  const trial = ['--url', shop.url, '--no-backup'];
  for (const [words, status, message] of [
    [['--no-backup'], 2, /specify the address/],
    [['--url', shop.url], 2, /--repo, or add --no-backup/],
    [['--url', `${shop.url}/api`, '--no-backup'], 2, /without a path/],
    [['--url', 'https://127.0.0.1', '--no-backup'], 2, /needs a domain/],
    [['--url', `http://127.0.0.1:${PORT + 9}`, '--no-backup'], 5, /cannot listen on .* add --proxy/],
    [['--url', `http://127.0.0.1:${PORT + 1}`, '--no-backup'], 5, /--url and --peer-address .* the same port/],
    [[...trial, '--env', 'no good'], 2, /environment/],
    [[...trial, '--operator-password-file', write('short.txt', 'short')], 2, /at least 10/],
    [[...trial, '--metrics-token', 'in-the-open'], 2, /--metrics-token-file/],
    [[...trial, '--bootstrap'], 2, /does not apply/],
    [[...trial, '--grow'], 2, /cannot be used with/],
    [[`--join=127.0.0.1:${PORT + 9}`], 2, /needs a token/],
    [[`--join=127.0.0.1:${PORT + 9}`, '--join-token=in-the-open'], 2, /--join-token-file/],
    [[...trial, '--total-memory-mib', '7'], 2, /total_memory_mib/],
    [[...trial, '--alert-url-file', write('ftp.txt', 'ftp://127.0.0.1/in-the-open')], 2, /webhook/],
    [['--url', shop.url, '--repo', REPO], 2, /needs a passphrase/],
    [['--url', shop.url, '--repo', REPO, '--passphrase-file', 'short.txt'], 2, /at least 12/],
    [['--url', shop.url, ...BACKUP.with(1, 'backups')], 2, /absolute path/],
    [['--url', shop.url, ...BACKUP.with(1, path.join(shop.data, 'backups'))], 2, /would be lost/],
    [['--url', shop.url, ...BACKUP.with(1, `s3://b/p?endpoint=http://127.0.0.1:${PORT + 8}`)], 2, /needs a key/],
  ]) {
    assert.doesNotMatch(await refused([...shop.flags, ...words], status, message), /in-the-open/);
  }
  const short = shop.flags.map((flag) => flag.replace('--disk-reserve-mib=0', '--disk-reserve-mib=4000000000'));
  await refused([...short, ...trial, '--dry-run'], 7, /MiB free, but a new cluster needs 4000000256 MiB/);
  await refused([...shop.flags, '--no-backup'], 2, /未做任何更改[^]*请指定应用访问的地址/, CHINESE);
  assert.deepEqual([shop.root, REPO].filter(fs.existsSync), []);
});

test('a dry run shows the keys of each kind of HTTPS, and its result is the same in Chinese', SLOW, async () => {
  const dry = [...shop.flags, '--url', 'api.example.com', '--no-backup', '--dry-run', `--http-address=127.0.0.1:${PORT}`];
  const own = await run(BINARY, dry);
  assert.match(own.stderr, /acme_domains = "api.example.com"[^]*public_url = "https:\/\/api.example.com"[^]*restrict_wechat_urls = true[^]*total_memory_mib = [^]*accepts the terms/);
  const behindProxy = await run(BINARY, [...dry, '--proxy'], { env: CHINESE });
  assert.match(behindProxy.stderr, /创建密钥[^]*public_url = "https:\/\/api.example.com"/);
  assert.doesNotMatch(behindProxy.stderr, /acme/);
  assert.deepEqual([own.status, behindProxy.status, behindProxy.stdout], [0, 0, own.stdout]);
  assert.equal(fs.existsSync(shop.root), false);
});

test('certificate files are checked before the first change', SLOW, async () => {
  for (const name of ['a', 'b']) {
    await succeed('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=shop',
      '-addext', `subjectAltName=DNS:*.${name}.example`, '-keyout', `${name}.key`, '-out', `${name}.pem`]);
  }
  const https = [...shop.flags, '--url', 'api.a.example', '--no-backup', `--http-address=127.0.0.1:${PORT}`];
  const using = (chain, key) => [...https, '--tls-cert-file', chain, '--tls-key-file', key];
  const empty = write('empty.pem', '');
  await refused(using(empty, 'a.key'), 2, /nothing was changed[^]*no PEM certificate/);
  for (const [words, message] of [
    [using('absent.pem', 'a.key'), /failed to read tls_cert_file/],
    [using('a.pem', empty), /no unencrypted PEM private key/],
    [using('a.pem', 'b.key'), /does not belong/],
    [[...https, '--acme-ca-file', empty], /acme_ca_file/],
  ]) await refused([...words, '--dry-run'], 2, message);
  for (const name of ['a', 'b']) {
    const { status, stderr } = await run(BINARY, [...using(`${name}.pem`, `${name}.key`), '--dry-run']);
    assert.deepEqual([status, stderr.includes('not for api.a.example')], [0, name === 'b'], stderr);
  }
  assert.equal(fs.existsSync(shop.root), false);
});

test('a command that retries says why', async () => {
  await refused(['db', 'count', 'c', '--target', shop.url, '--env=prod', '--timeout=4'], 8, /^note: retrying: .*refused.*\nerror: /);
});

test('it warns of a disk without room for files, and takes or names each variable', SLOW, async () => {
  const flags = shop.flags.toSpliced(shop.flags.indexOf('--functions-runtime'), 2).map((flag) => flag.replace('mib=16', 'mib=4000000000'));
  const env = { YUNBASE_FUNCTIONS_RUNTIME: 'own-runtime', YUNBASE_ZONE: 'beijing' };
  const { status, stderr } = await run(BINARY, [...flags, '--url', shop.url, '--no-backup', '--dry-run'], { env });
  assert.equal(status, 0, stderr);
  assert.match(stderr, /functions_runtime = "\/\S+\/own-runtime"[^]*uploads fail below chunk_reserve_mib = 4000000000[^]*ignores YUNBASE_ZONE/);
});

test('a first run that is killed is finished by the next, with the same keys', SLOW, async () => {
  write('shop/etc/yunbase.toml', fs.readFileSync(path.join(__dirname, '../../../deploy/install/yunbase.toml')));
  // As Notepad saves it.
  fs.writeFileSync(path.join(shop.etc, 'secret.key'), `\ufeff${'0123456789abcdef'.repeat(4)}\r\n`, { mode: 0o600 });
  const first = start(BINARY, ALL);
  await until(() => first.child.exitCode !== null || fs.existsSync(path.join(shop.data, 'identity')));
  assert.equal(first.child.exitCode, null, first.log);
  await first.kill();
  const written = contents(shop.etc);

  const { status, stdout, stderr } = await run(BINARY, ALL);
  assert.equal(status, 0, stderr);
  for (const [file, content] of Object.entries(written)) assert.equal(contents(shop.etc)[file], content, file);
  const { findings, ...result } = JSON.parse(stdout);
  assert.deepEqual(result, {
    url: shop.url, config: shop.config, created: true, running: false, environments: ['prod'], operators: ['admin'],
    password_file: path.join(shop.etc, 'first.password'),
    variables_file: path.join(shop.etc, 'admin.env'),
    recovery_file: path.join(shop.etc, 'yunbase.recovery'),
  });
  assert.ok(findings.includes('no_https'), stderr);
  assert.deepEqual(findings.filter((check) => /backup|recovery|key|metrics|open_|sign_|quota/.test(check) && check !== 'open_files_low'), [], stderr);
  assert.match(stderr, /fix: [^]*yunbase serve --config/);
  assert.equal(alerts.filter((alert) => alert.test).length, 1);

  assert.doesNotMatch(shop.read('yunbase.toml'), /bootstrap/);
  assert.match(shop.read('yunbase.toml.sample'), /bootstrap/);
  const secrets = ['master.key', 'secret.key', 'backup.password', 'first.password'];
  for (const file of [...secrets, 'admin.env', 'yunbase.recovery']) assert.equal(fs.statSync(path.join(shop.etc, file)).mode & 0o777, 0o600, file);
  const said = first.log + stdout + stderr;
  for (const secret of [...secrets.map((file) => shop.read(file).trim()), PASSPHRASE, 'token-of-the-bot']) assert.ok(!said.includes(secret));
});

test('the owner can sign in, and a second run keeps the keys and all changes', SLOW, async (t) => {
  fs.appendFileSync(shop.config, '# Mine.\nzone = "shanghai"');
  const node = start(BINARY, ['serve', '--config', shop.config], { YUNBASE_FUNCTIONS_RUNTIME: undefined });
  t.after(node.kill);
  await node.ready(shop.url);
  await succeed(BINARY, ['login', '--target', shop.url, '--username', 'admin', '--password-file', path.join(shop.etc, 'first.password')]);
  const cli = (...words) => succeed('sh', ['-c', `. ${shop.etc}/admin.env && exec "$@"`, 'sh', BINARY, ...words]);
  assert.match(await cli('backup', 'schedule', 'show'), /"full_at":"03:00\+08:00"/);
  assert.match(await cli('backup', 'schedule', 'show'), /"next_drill":"[\d-]+T19:00:00/);
  assert.match(await cli('policy', 'show'), /"auto_indexes","value":"true"/);
  assert.match(await cli('policy', 'set', 'shared_workers=false'), /"from":"true"/);
  await cli('alert', 'set', 'ops', '--url', WEBHOOK, '--language', 'zh');
  const kept = () => ({ ...contents(shop.etc), [path.join(shop.etc, 'yunbase.recovery')]: undefined });
  const earlier = kept();

  await refused([...shop.flags, '--url', `http://localhost:${PORT}`], 5, /replaces no setting/);
  await refused([...shop.flags, '--repo', `${REPO}-2`], 5, /nothing was changed[^]*already backs up to/);
  const { status, stdout, stderr } = await run(BINARY, ALL, { env: CHINESE });
  assert.equal(status, 0, stderr);
  assert.match(stderr, /服务器已配置完成/);
  const { created, running, findings } = JSON.parse(stdout);
  assert.deepEqual([created, running, findings.filter((check) => check.startsWith('recovery'))], [false, true, []]);
  assert.deepEqual(kept(), earlier);
  assert.match(await cli('policy', 'show'), /"shared_workers","value":"false"/);
  assert.match(await cli('alert', 'list'), /"language":"zh"/);

  await t.test('growing warns of the backup folder, and revokes its earlier lines', async () => {
    const grow = () => run(BINARY, ['setup', '--config', shop.config, '--grow=127.0.0.1']);
    const runs = [await grow(), await grow()];
    assert.match(runs[0].stderr, /warning: backups go to the folder/);
    const [revoked, valid] = runs.map((one) => ({ YUNBASE_JOIN_TOKEN: one.stdout.match(/yb2\S+/)[0] }));
    const second = server('second', PORT + 30);
    const join = [...second.flags, `--http-address=127.0.0.1:${PORT + 30}`, `--join=127.0.0.1:${PORT + 1}`];
    await refused(join, 3, /was replaced/, revoked);
    assert.match((await run(BINARY, join, { env: valid })).stderr, /is node 2[^]*yunbase serve --config/);
    assert.doesNotMatch(second.read('yunbase.toml'), /join|zone/);
    assert.equal(second.read('admin.env'), shop.read('admin.env').replaceAll(shop.etc, second.etc).replace(shop.url, second.url));
    await cli('cluster', 'remove', '2');
  });

  await t.test('refusals name their cause, and a logout names the operator who remains', async () => {
    const env = { YUNBASE_TARGET: shop.url, YUNBASE_ENV: 'prod' };
    const stderrOf = async (...words) => (await run(BINARY, words, { env })).stderr;
    await cli('operator', 'add', 'eve', '--role=viewer', '--password-file=passphrase.txt');
    assert.equal(await stderrOf('login', '--username=eve', '--password-file=passphrase.txt'), '');
    for (const words of [['storage', 'ls'], ['fn', 'invoke', 'f']]) await refused(words, 3, /^error: PERMISSION_DENIED: operator `eve`/, env);
    for (const command of ['logout', 'whoami']) assert.match(await stderrOf(command), /commands run as `admin`/);
    assert.equal(await stderrOf('whoami', '--operator=admin'), '');
    assert.equal(await stderrOf('logout'), '');
    await refused(['db', 'count', 'c'], 3, /UNAUTHENTICATED.*yunbase login/, env);
  });

  const env = { YUNBASE_TARGET: shop.url, YUNBASE_ENV: 'prod' };
  await t.test('the refusal of a change, and the warning of its dry run, name the permission of the change', async () => {
    await succeed(BINARY, ['login', '--username=admin', '--password-file', path.join(shop.etc, 'first.password')], { env });
    const { status, stderr } = await run(BINARY, ['login', '--username=eve', '--password-file=padded.txt'], { env });
    assert.deepEqual([status, /padded.txt begins or ends with white space/.test(stderr)], [0, true], stderr);
    write('site/index.html', 'hello');
    await cli('db', 'collection', 'create', 'c');
    for (const [permission, commands] of Object.entries({
      'data.read': ['storage cp :a a'],
      'data.write': ['db insert c {}', 'storage cp padded.txt :a', 'storage sync site :site/', 'storage rm -r :a/ --yes', 'wechat orders --discard=a'],
      'schema.change': ['db collection create d', 'db index create c n', 'env alias add other'],
      'rules.change': ['form remove c'],
      'function.change': ['site deploy site', 'fn config f --set=A=b', 'fn delete f --yes', 'wechat api remove a.b'],
      'user.change': ['user delete ann', 'user address ann --set=a@example.com'],
      'login.change': ['auth rotate-signing-key', 'auth wechat pay remove 1', 'key create --publishable'],
      'key.change': ['key create'],
      'environment.change': ['env create other'],
      'operator.change': ['operator password admin'],
      'cluster.change': ['cluster balance off', 'backup schedule remove'],
    })) {
      const reason = `.*may not perform \`${permission}\``;
      for (const words of commands.map((command) => command.split(' '))) {
        const [real, dry] = await Promise.all([words, [...words, '--dry-run']].map((line) => run(BINARY, line, { env })));
        // The refused request may be a preparatory one.
        const refusal = new RegExp(`(needs the permission \`${permission}\`\nerror: .*may not perform|error: ${reason})`);
        assert.deepEqual([real.status, refusal.test(real.stderr)], [3, true], `${words}\n${real.stderr}`);
        assert.match(dry.stderr, new RegExp(`^warning: the real run would be refused: ${reason}`));
      }
    }
    for (const command of ['operator password eve', 'db collection list', 'user delete ann --operator=admin', 'user delete ann']) {
      const dry = await run(BINARY, [...command.split(' '), '--dry-run'], { env });
      assert.deepEqual([dry.status, dry.stderr.includes('warning')], [0, command === 'user delete ann'], dry.stderr);
    }
  });

  await t.test('at a terminal, `user delete` asks, and `logout` ends the earlier session too', async () => {
    for (const [flags, answer, status] of [[[], 'y', 0], [['--yes'], 'n', 0], [[], '', 6]]) {
      await cli('user', 'create', 'ann_1');
      const ended = await atTerminal(['user', 'delete', 'ann_1', '--operator=admin', ...flags], answer, env);
      assert.deepEqual([ended.status, (await cli('user', 'list')).includes('ann_1')], [status, status !== 0], ended.stdout);
    }
    assert.match(await cli('user', 'delete', 'ann_1'), /"deleted":true/);
    assert.match((await atTerminal(['logout'], '', env)).stdout, /Sign `admin` out too/);
    await refused(['whoami'], 3, /no credentials/, env);
  });
});

test('a repeated run on a full disk fails before it starts the node', SLOW, async () => {
  const config = write('shop/etc/full.toml', shop.read('yunbase.toml').replace('disk_reserve_mib = 0', 'disk_reserve_mib = 4000000000'));
  await refused(['setup', '--config', config, '--no-backup'], 7, /nothing was changed[^]*needs 250000000 MiB to start/);
  fs.rmSync(path.join(shop.etc, 'full.toml'));
});

test('a recovery file keeps secrets from /dev/shm, and names those that it cannot keep', SLOW, async (t) => {
  const folder = fs.mkdtempSync('/dev/shm/yunbase-');
  t.after(() => fs.rmSync(folder, { recursive: true }));
  const password = path.join(folder, 'password');
  fs.writeFileSync(password, shop.read('backup.password'));
  const save = ['recovery', 'save', 'unwritten', '--config', shop.config, ...BACKUP, '--password-file', password, '--dry-run'];
  const { stdout, stderr } = await run(BINARY, save, { env: { YUNBASE_SECRET_KEY_FILE: '/dev/stdin' } });
  assert.match(stderr, /will not recreate `\/dev\/stdin`/);
  assert.deepEqual(JSON.parse(stdout).files, [path.join(shop.etc, 'master.key'), password]);
});

test('data that has lost a key or its configuration gets no new one', SLOW, async () => {
  const whole = contents(shop.etc);
  for (const [file, message] of [
    ['etc/master.key', /master key .* is missing/],
    ['etc/secret.key', /makes no new key/],
    ['etc/backup.password', /does not have its password/],
    ['etc/yunbase.toml', /is not its configuration/],
    ['data/identity', /has data but no file `identity`/],
  ]) {
    const [place, away] = [path.join(shop.root, file), path.join(scratch, 'away')];
    fs.renameSync(place, away);
    await refused([...shop.flags, '--url', shop.url, '--repo', REPO], 6, message);
    assert.equal(fs.existsSync(place), false);
    fs.renameSync(away, place);
  }
  assert.deepEqual(contents(shop.etc), whole);
});

test('backups and a recovery file lead to a recovery', SLOW, async () => {
  fs.rmSync(shop.data, { recursive: true });
  const left = contents(shop.root, REPO);
  await refused(ALL, 6, /mount its disk.*yunbase recovery restore .*yunbase\.recovery/);
  const other = server('other', PORT + 10);
  await refused([...other.flags, '--url', other.url, ...BACKUP], 6, /holds the backups of another cluster.*yunbase recovery restore/);
  assert.deepEqual(contents(shop.root, REPO), left);
  assert.equal(fs.existsSync(other.root), false);

  const file = path.join(scratch, 'shop.recovery');
  fs.renameSync(path.join(shop.etc, 'yunbase.recovery'), file);
  const anew = [...shop.flags, '--url', shop.url, '--no-backup', '--dry-run'];
  await refused(anew, 6, /has been set up before.*move \S+admin\.env, \S+yunbase\.toml away/);
  await refused(['serve', '--config', shop.config], 1, /mount its data disk.*recovery restore/);
  fs.rmSync(path.join(shop.etc, 'admin.env'));
  await refused(anew, 6, /move \S+yunbase\.toml away/);
  const config = shop.read('yunbase.toml');
  fs.writeFileSync(shop.config, config.replace(/^#.*\n/, ''));
  await refused(anew, 6, /move \S+secret\.key away/);
  fs.rmSync(shop.config);
  await succeed(BINARY, anew);
  // The password is still there, and opens the repository.
  await refused(ALL, 6, /holds the backups of another cluster/);
  fs.writeFileSync(shop.config, config);

  const restore = ['recovery', 'restore', file, '--passphrase-file', 'passphrase.txt', '--dry-run'];
  // The configuration differs from the saved one only in its comments and its order.
  await succeed(BINARY, restore);
  await refused([...restore, '--zone=beijing'], 5, /other content: \S+yunbase\.toml;/);
  fs.rmSync(shop.root, { recursive: true });
  await refused([...restore.with(-1, '--yes'), '--disk-reserve-mib=4000000000'], 7, /the disk of \S+\/shop\/data has \d+ MiB free/);
  assert.equal(fs.existsSync(shop.root), false);
  const { status, stderr } = await run(BINARY, restore.with(-1, '--yes'));
  assert.equal(status, 0, stderr);
  assert.match(stderr, /master\.key[^]*secret\.key[^]*prod, backed up until[^]*recovery save \S+ --config \S+yunbase\.toml/);
  const { created, environments } = JSON.parse(await succeed(BINARY, [...ALL, '--recovery-file', file]));
  assert.deepEqual([created, environments], [false, ['prod']]);
});

test('at a terminal it asks, repeats a question after a bad answer, and shows no secret', SLOW, async (t) => {
  const trial = server('trial', PORT + 20);
  const command = `tty; exec ${[BINARY, ...trial.flags].map((word) => `'${word}'`).join(' ')}`;
  const child = spawn('script', ['--quiet', '--return', '--echo=always', '--command', command, '/dev/null'], { env: { PATH: process.env.PATH, ...CHINESE } });
  t.after(() => child.kill('SIGKILL'));
  const closed = once(child, 'close');
  let [screen, read] = ['', 0];
  child.stdout.setEncoding('utf8').on('data', (text) => void (screen += text));
  const isHidden = () => / -echo /.test(execFileSync('stty', ['-a', '-F', screen.split('\r')[0]], { encoding: 'utf8' }));
  for (const [question, answer, hidden = false] of [
    ['应用访问的域名', 'not a domain'],
    ['不是有效的地址', trial.url],
    ['第一个环境的名称 [prod]', 'shop'],
    ['你的控制台账号 [admin]', ''],
    ['该账号的密码', 'a typed password', true],
    ['请再输入一次', 'a mistyped password', true],
    ['两次输入不一致', 'a typed password', true],
    ['请再输入一次', 'a typed password', true],
    ['备份仓库', ''],
    ['Webhook', WEBHOOK, true],
    ['是否继续', ''],
  ]) {
    await retry(() => assert.ok(screen.includes(question, read) && /: $/.test(screen) && isHidden() === hidden, `${question}\n${screen}`));
    assert.equal(fs.existsSync(trial.root), false);
    read = screen.length;
    child.stdin.write(`${answer}\n`);
  }
  assert.equal((await closed)[0], 0, screen);
  assert.match(screen, /正在创建集群和环境 shop[^]*以 admin 登录\r/);
  assert.doesNotMatch(screen, /typed password|token-of-the-bot/);
  assert.match(alerts.findLast((alert) => alert.test).text, /\p{Script=Han}/u);
  assert.deepEqual(fs.readdirSync(trial.etc).sort(), ['admin.env', 'master.key', 'secret.key', 'yunbase.toml']);
});
