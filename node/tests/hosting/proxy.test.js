'use strict';
// One node behind reverse proxies that cannot carry gRPC: the commands, the errors, and the findings of `doctor`.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const http2 = require('node:http2');
const net = require('node:net');
const path = require('node:path');
const { Duplex } = require('node:stream');
const { buffer } = require('node:stream/consumers');
const { after, before, test } = require('node:test');
const { nodeSdk } = require('../lib/clients');
const { Cluster } = require('../lib/cluster');
const { createCertificate, scratch, start, write } = require('../lib/programs');
const { BINARY, jsonLines } = require('../lib/processes');
const { retry } = require('../lib/wait');

const PORT = 24800;
const NODE = `http://127.0.0.1:${PORT + 10}`;
const NAMES = ['bare', 'tls', 'hasty', 'small', 'tiny', 'down', 'slow', 'login', 'redirect', 'password', 'silent', 'closed', 'lossy', 'prefix'];
const ports = Object.fromEntries(NAMES.map((name, index) => [name, PORT + 20 + index]));
const urlOf = (name) => (name === 'tls' ? `https://localhost:${ports.tls}` : `http://127.0.0.1:${ports[name]}`);
const cluster = new Cluster(PORT, NODE, { public_url: `https://localhost:${PORT}` });
const certificate = createCertificate('nginx');
const TLS = `ssl http2; ssl_certificate ${certificate.cert}; ssl_certificate_key ${certificate.key}`;

/** Starts an nginx that, like Baota's, has a cache for all sites. */
async function nginx(name, port, servers) {
  const folder = path.dirname(write(`${name}/nginx.pid`, ''));
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${folder}/${kind};`);
  const config = `daemon off; master_process off; pid ${folder}/nginx.pid; error_log stderr warn; events {}
    http { access_log off; ${folders.join(' ')} proxy_cache_path ${folder}/cache keys_zone=all:1m; proxy_cache all;\n${servers}\n}`;
  const server = start('nginx', ['-e', 'stderr', '-c', write(`${name}/nginx.conf`, config)]);
  await server.ready(async () => {
    const socket = net.connect(port, '127.0.0.1');
    await once(socket, 'connect');
    socket.destroy();
    return true;
  });
  return server;
}

const silent = http.createServer(() => {});
after(() => silent.close().closeAllConnections());

before(async () => {
  cluster.nodeVariables = { SSL_CERT_FILE: certificate.ca };
  cluster.variables = { YUNBASE_CA_FILE: certificate.ca };
  const pass = `proxy_pass ${NODE};`;
  const locations = {
    bare: `${pass} proxy_cache_valid 10m;`,
    tls: `${pass} proxy_set_header Host 127.0.0.1; proxy_set_header X-Forwarded-For 192.0.2.7;`,
    prefix: `${pass} proxy_set_header Host $http_host; rewrite ^/cloud(/.*) $1 break;`,
    hasty: `${pass} proxy_read_timeout 300ms;`,
    small: `${pass} client_max_body_size 40k;`,
    tiny: `${pass} client_max_body_size 1k;`,
    down: `proxy_pass ${urlOf('closed')};`,
    slow: `proxy_pass ${urlOf('silent')}; proxy_read_timeout 100ms;`,
    login: "default_type text/html; return 200 '<form>Sign in</form>';",
    redirect: 'return 302 /login;',
    password: `${pass} auth_basic staff; auth_basic_user_file ${write('users', '')};`,
  };
  const servers = Object.entries(locations).map(([name, location]) => (
    `server { listen 127.0.0.1:${ports[name]} ${name === 'tls' ? TLS : ''}; location / { ${location} } }`));
  silent.listen(ports.silent, '127.0.0.1');
  [cluster.nginx] = await Promise.all([nginx('plain', ports.bare, servers.join('\n')), cluster.bootstrap()]);
  await cluster.cli('db', 'collection', 'create', 'notes');
});

const attempt = (name, words, env) => cluster.attempt([...words, '--target', urlOf(name)], env);
const through = (name) => (...words) => cluster.cli(...words, '--target', urlOf(name));

async function copies(cli, name, bytes) {
  const content = randomBytes(bytes);
  await cli('storage', 'cp', write(name, content), `:${name}`);
  await cli('storage', 'cp', `:${name}`, `${name}.copy`);
  assert.ok(content.equals(fs.readFileSync(path.join(scratch, `${name}.copy`))));
}

test('every kind of RPC passes an nginx that has only proxy_pass, with messages above its body limit', async () => {
  const cli = through('bare');
  assert.equal(JSON.parse(await cli('status', '-o', 'json')).nodes.length, 1);

  const documents = [{ _id: 'large', text: 'x'.repeat(1_200_000) }, { _id: 'small', text: '你好' }];
  await cli('db', 'import', 'notes', write('notes.jsonl', documents.map((document) => JSON.stringify(document)).join('\n')));
  assert.deepEqual(jsonLines(await cli('db', 'export', 'notes')), documents);

  await copies(cli, 'large.bin', 2_500_000);
  await cli('storage', 'verify');

  write('functions/size/data.bin', randomBytes(1_200_000));
  write('functions/size/index.js', "exports.main = async () => require('fs').statSync(`${__dirname}/data.bin`).size;");
  await cli('deploy', 'functions');
  assert.match(await cli('fn', 'invoke', 'size'), /1200000/);
  await cli('site', 'deploy', path.dirname(write('site/index.html', 'hello')));

  const repository = ['--repo', 'repository', '--password-file', write('password', 'long enough')];
  await cli('backup', 'create', ...repository);
  await cli('backup', 'restore', ...repository, '--as', 'copy', '--yes');
  assert.deepEqual(jsonLines(await cli('db', 'find', 'notes', '{"_id":"small"}', '--env', 'copy')), [documents[1]]);
  assert.doesNotMatch(cluster.nginx.log, /too large body/);
});

test('with TLS, HTTP/2 for clients and another Host, keys are checked and the audit log has the client', async () => {
  const cli = through('tls');
  await cli('db', 'collection', 'create', 'audited');
  await copies(cli, 'tls.bin', 1000);
  await retry(async () => assert.match(jsonLines(await cli('audit', '--env', 'prod')).map(JSON.stringify).find((row) => row.includes('audited')), /"192\.0\.2\.7"/));
  for (const words of [['status'], ['db', 'count', 'notes'], ['storage', 'ls']]) {
    const { status, stderr } = await attempt('tls', words, { YUNBASE_SECRET_KEY: 'wrong' });
    assert.equal(status, 3, stderr);
  }
});

test("a call outlasts the proxy's read timeout, and logs are followed", async (t) => {
  await cluster.deploy({ slow: { source: "exports.main = () => new Promise((done) => setTimeout(() => done(console.log('woke') ?? 'rested'), 1000));" } });
  const variables = { YUNBASE_ENV: cluster.env, YUNBASE_SECRET_ID: cluster.secretId, YUNBASE_SECRET_KEY: cluster.secretKey };
  const follower = start(BINARY, ['fn', 'logs', 'slow', '--follow', '--target', urlOf('hasty')], variables);
  t.after(() => follower.kill());
  assert.match(await through('hasty')('fn', 'invoke', 'slow'), /rested/);
  await retry(() => assert.match(follower.log, /woke/));
  assert.match(cluster.nginx.log, /upstream timed out/);
});

test('bodies shrink to a smaller limit', () => copies(through('small'), 'small.bin', 200_000));

test('a write happens once although responses are lost', async (t) => {
  const seen = new Set();
  const lossy = http.createServer(async (request, response) => {
    try {
      const headers = Object.fromEntries(Object.entries(request.headers).filter(([name]) => name.startsWith('yunbase-')));
      const reply = await fetch(`${NODE}${request.url}`, { method: 'POST', headers, body: await buffer(request) });
      const body = Buffer.from(await reply.arrayBuffer());
      const step = JSON.stringify([request.url, headers]);
      const isLost = !request.url.endsWith('/Open') && !seen.has(step);
      seen.add(step);
      response.writeHead(isLost ? 502 : reply.status, isLost ? {} : Object.fromEntries(reply.headers)).end(isLost ? '' : body);
    } catch {
      response.destroy();
    }
  }).listen(ports.lossy, '127.0.0.1');
  t.after(() => lossy.close().closeAllConnections());
  const keys = async () => jsonLines(await cluster.cli('key', 'list')).length;
  const before = await keys();
  await through('lossy')('key', 'create');
  await through('lossy')('db', 'update', 'notes', '{"_id":"small"}', '{"$inc":{"n":1}}');
  assert.equal(await keys(), before + 1);
  assert.equal(JSON.parse(await cluster.cli('db', 'find', 'notes', '{"_id":"small"}')).n, 1);
});

test("a proxy's refusal names its cause and the remedy", async () => {
  const cases = [
    ['down', 8, /HTTP 502.*cannot reach the node.*proxy_pass/],
    ['slow', 8, /HTTP 504.*proxy_read_timeout/],
    ['login', 3, /HTTP 200.*login page/],
    ['redirect', 3, /HTTP 302.*https:\/\//],
    ['password', 3, /HTTP 401.*login or firewall/],
  ];
  for (const [name, code, message] of cases) {
    await Promise.all([['status'], ['db', 'count', 'notes'], ['storage', 'ls']].map((words) => retry(async () => {
      const { status, stderr } = await attempt(name, code === 8 ? [...words, '--timeout', '1'] : words);
      assert.match(stderr, message);
      assert.equal(status, code, stderr);
    })));
  }
  const { stderr } = await attempt('tiny', ['storage', 'cp', write('refused.bin', randomBytes(50_000)), ':refused.bin']);
  assert.match(stderr, /HTTP 413.*client_max_body_size/);
});

test('a tunnel serves only the public gRPC services', async (t) => {
  const step = (name, id, offset, body) => fetch(`${NODE}/yunbase.v1.Tunnel/${name}`, { method: 'POST', headers: { 'yunbase-tunnel': id, 'yunbase-offset': offset }, body });
  const id = (await step('Open', 'new', 0)).headers.get('yunbase-tunnel');
  let [sent, received] = [0, 0];
  const socket = new Duplex({
    write: (bytes, _, done) => void step('Send', id, (sent += bytes.length) - bytes.length, bytes).then(() => done(), done),
    read: () => void step('Receive', id, received).then(async (response) => {
      const bytes = Buffer.from(await response.arrayBuffer());
      received += bytes.length;
      socket.push(response.ok ? bytes : null);
    }).catch(() => socket.destroy()),
  });
  const session = http2.connect(NODE, { createConnection: () => socket });
  t.after(() => session.destroy());
  const call = async (target, type = 'application/grpc') => {
    const [headers] = await once(session.request({ ':method': 'POST', ':path': target, 'content-type': type }).end(Buffer.alloc(5)).resume(), 'response');
    return headers['grpc-status'] ?? headers[':status'];
  };
  assert.equal(await call('/yunbase.v1.Cluster/Status'), '16');
  assert.equal(await call('/yunbase.v1.Cluster/Status', 'application/json'), 404);
  for (const target of ['/metrics', '/yunbase.peer.v1.Tunnels/Step', '/yunbase.v1.Tunnel/Open']) assert.equal(await call(target), 404, target);
  for (const [name, other, offset, status] of [['Send', `${id}0`, 0, 410], ['Send', '9-1', 0, 410], ['Send', id, 1e9, 410], ['Send', id, 'x', 400], ['Other', id, 0, 400]]) {
    assert.equal((await step(name, other, offset)).status, status, `${name} ${other} ${offset}`);
  }
});

test('behind a path prefix, the signature error of node-sdk names the path', async () => {
  const { env, secretId, secretKey } = cluster;
  const count = (prefix) => nodeSdk({ env, secretId, secretKey, url: urlOf('prefix') + prefix }).database().collection('notes').count();
  await count('');
  await assert.rejects(count('/cloud'), { code: 'SIGN_PARAM_INVALID', message: /the path unchanged; a prefix such as \/cloud\// });
});

const RECIPE = fs.readFileSync(path.join(__dirname, '../../../deploy/install/proxy/baota.conf'), 'utf8').replace('http://127.0.0.1:7600', NODE);

function changed(from, to) {
  const recipe = RECIPE.replace(from, to);
  assert.notEqual(recipe, RECIPE);
  return recipe;
}

async function findings() {
  const all = JSON.parse((await cluster.attempt(['doctor', '-o', 'json'])).stdout);
  return all.filter(({ check }) => /^(proxy|public_url)_/.test(check));
}

const CACHING = 'proxy_buffering on; proxy_ignore_headers Cache-Control; proxy_cache_valid 1m;';
for (const [index, [setting, locations, expected]] of [
  ['the Baota recipe', RECIPE, []],
  ['another Host', changed('Host $yunbase_host', 'Host 127.0.0.1'), ['proxy_host']],
  ['a Host without its port', changed('Host $yunbase_host', 'Host $host'), ['proxy_host']],
  ['no Upgrade', changed(/proxy_set_header Upgrade .*/, ''), ['proxy_websocket']],
  ["Baota's body limit", changed('size 0', 'size 50m'), ['proxy_body_size 100 MiB']],
  ['no X-Forwarded-For', changed(/proxy_set_header X-Forwarded-For .*/, ''), ['proxy_client_address']],
  ['an untrusted address', changed('proxy_cache off;', 'proxy_bind 127.0.0.2;'), ['proxy_untrusted']],
  ['a cache that obeys Cache-Control', changed(/proxy_buffering off;\s*proxy_cache off;/, 'proxy_cache_valid 1m;'), []],
  ['a cache that ignores it', changed(/proxy_buffering off;\s*proxy_cache off;/, CACHING), ['proxy_cache']],
  ['a lifetime for images', changed('proxy_cache off;', 'if ($uri ~ png$) { expires 1m; }'), ['proxy_cache']],
  ['only proxy_pass', `location / { proxy_pass ${NODE}; }`, ['proxy_host', 'proxy_websocket', 'proxy_body_size 2 MiB', 'proxy_client_address']],
  ['a redirect, which it does not follow', `return 302 ${NODE}$request_uri;`, [`public_url_unreachable https://localhost:${PORT}`]],
].entries()) {
  test(`doctor judges a proxy with ${setting}`, async (t) => {
    const server = await nginx(`doctor${index}`, PORT, `server { listen 127.0.0.1:${PORT} ${TLS};\n${locations}\n}`);
    t.after(() => server.kill());
    await retry(async () => assert.deepEqual((await findings()).map(({ check, subject }) => (subject ? `${check} ${subject}` : check)), expected));
  });
}

test('doctor says that it cannot reach public_url, also in Chinese', async () => {
  const [{ check, problem }, ...others] = await findings();
  assert.deepEqual([check, others], ['public_url_unreachable', []]);
  assert.match(problem, /the proxy was not tested: Connection refused/);
  assert.match((await cluster.attempt(['doctor', '-o', 'table'], { LANG: 'zh_CN.UTF-8' })).stdout, /未能检查代理/);
});
