'use strict';
// Three nodes of the previous release are upgraded one by one as the manual says, behind the shipped nginx file. Phones with that
// release's client send calls at a fixed rate, and only that client repeats a request. One more buys all the time.
//
// YUNBASE_PREVIOUS_BIN names the previous release. deploy/test sets it to the result of deploy/lib/previous-release.
// YUNBASE_PREVIOUS_RUNTIME names what its `fn setup` has installed, which the nodes keep through the upgrade.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const vm = require('node:vm');
const { Customers } = require('../../../deploy/benchmarks/faults/customers');
const { APPID, ORDER_FUNCTION } = require('../../../deploy/benchmarks/faults/shop');
const { Shop } = require('../backups/state/shop');
const { Site, filesIn, stop } = require('../lib/operator');
const { BINARY } = require('../lib/processes');
const { createCertificate, scratch, start, succeed, write } = require('../lib/programs');
const { retry } = require('../lib/wait');
const { startStandIn } = require('../wechat/stand-in');
const { Buyer, FUNCTIONS } = require('./rolling-upgrade/buyer');
const { SELL, assertForwarding } = require('./rolling-upgrade/forwarding');

const { YUNBASE_PREVIOUS_BIN, YUNBASE_PREVIOUS_RUNTIME, YUNBASE_UPGRADE_RATE = 6 } = process.env;
const PREVIOUS = path.resolve(YUNBASE_PREVIOUS_BIN || assert.fail('set YUNBASE_PREVIOUS_BIN to the result of deploy/lib/previous-release'));
const PORT = 24550;
const PUBLIC_URL = `https://localhost:${PORT}`;
const MIX = ['order', 'read', 'write', 'upload', 'order', 'read', 'sign-in', 'order', 'write', 'watch'];
/** Longer than a stopping node keeps its ports open for new requests. */
const SLOW_ORDER_MS = 12_000;
const SLOW_ORDERS = 6;
/** How long the cluster serves in each state. */
const STAGE_MS = 5000;
const POLLING = { intervalMs: 500 };
const SAMPLE = path.join(scratch, 'sample');
const LISTS = { paid: '@wechat', shop: '@users,@wechat' };
/** The routes that are tried after each node's upgrade. They have each pair of releases, in both directions. */
const ROUTES = [
  [{ entry: 1, leader: 2 }, { entry: 2, leader: 1 }],
  [{ entry: 1, leader: 2 }, { entry: 2, leader: 3 }, { entry: 3, leader: 1 }],
  [{ entry: 3, leader: 2 }],
];

const site = new Site(PORT, { groups: 8, public_url: PUBLIC_URL, trusted_proxies: ['127.0.0.1'] });
site.binary = PREVIOUS;
if (YUNBASE_PREVIOUS_RUNTIME) site.nodeVariables.YUNBASE_FUNCTIONS_RUNTIME = YUNBASE_PREVIOUS_RUNTIME;
site.variables.YUNBASE_BACKUP_REPO = path.join(scratch, 'repository');
const shop = new Shop(site);
const certificate = createCertificate('nginx');

/** Writes the shipped file with local addresses. */
function configureNginx() {
  const servers = fs.readFileSync(path.join(__dirname, '../../../deploy/install/proxy/nginx.conf'), 'utf8')
    .replace(/10\.0\.0\.(\d):(\d+)/g, (_, number, port) => `127.0.0.1:${site.nodes[number - 1][port === '7600' ? 'http' : 's3']}`)
    .replaceAll('listen 443', `listen 127.0.0.1:${PORT}`).replace('listen 7443', `listen 127.0.0.1:${PORT + 1}`)
    .replace(/\S+fullchain\.pem/g, certificate.cert).replace(/\S+privkey\.pem/g, certificate.key);
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${scratch}/${kind};`);
  // Workers must be able to enter the scratch folder. Without root, nginx ignores `user`.
  return write('nginx.conf', `daemon off; user root; pid ${scratch}/nginx.pid; error_log stderr notice; events {}
    http { access_log off; ${folders.join(' ')}\n${servers}\n}`);
}

/** Gives an environment its WeChat settings, its collections and its functions. */
async function fill(env, wechat, collections, functions) {
  await shop.rpc('Wechat/SetPayMerchant', { env, ...wechat.pay.credentials, baseUrl: wechat.url });
  await site.cli('wechat', 'set', APPID, '--secret-file', write('app.secret', 'app-secret'), '--base-url', wechat.url, '--env', env);
  for (const collection of collections) {
    await site.cli('db', 'collection', 'create', collection, '--env', env);
    await site.cli('rules', 'set', collection, 'readonly', '--env', env);
  }
  for (const [name, text] of Object.entries(functions)) {
    await shop.rpc('Functions/DeploySource', { env, name, config: { timeoutS: 60 }, files: [{ path: 'index.js', text }] });
  }
}

/** Returns what loads the client that the previous release puts into a project. */
async function openShops(t, wechat) {
  await site.startThree();
  await site.cli('policy', 'set', ...Object.entries(LISTS).map(([name, list]) => `callers.${name}=${list}`));
  await fill(site.env, wechat, ['items', 'plain', 'keyed', 'notes', 'payments'], { ...FUNCTIONS, order: ORDER_FUNCTION, sell: SELL });
  await site.cli('db', 'insert', 'items', '{"_id": "tea"}');

  await site.cli('init', SAMPLE, '--env', 'sample', '--url', PUBLIC_URL);
  const client = fs.readFileSync(filesIn(SAMPLE).find((file) => file.endsWith('/wx-cloud.js')), 'utf8');
  t.diagnostic(client.split('\n')[0]);
  return vm.compileFunction(client, ['module', 'exports', 'wx', 'console']);
}

async function policyOf(env) {
  return Object.fromEntries((await site.rows('policy', 'show', '--env', env)).map(({ setting, value }) => [setting, value]));
}

async function signIn(env) {
  const code = { provider_id: APPID, provider_code: 'o-ann', provider_params: { provider_code_type: 'open_id', appid: APPID } };
  const { provider_token } = await shop.auth('provider/token', code, env);
  return shop.auth('signin/with/provider', { provider_token }, env);
}

/** Each node must refuse a buyer who reports her own order as paid, whatever its release. */
async function assertForgeriesRefused({ env }) {
  const headers = { authorization: `Bearer ${(await signIn(env)).access_token}`, 'content-type': 'application/json', connection: 'close' };
  for (const url of site.urls()) {
    for (const [name, event] of [['paid', {}], ['shop', { resultCode: 'SUCCESS' }]]) {
      const response = await fetch(`${url}/v1/functions/${name}`, { method: 'POST', headers, body: JSON.stringify({ outTradeNo: 'forged', ...event }) });
      assert.equal(response.status, 403, `${url} ${env} ${name}: ${await response.text()}`);
    }
  }
}

async function upgrade(t, customers, buyer) {
  const user = await signIn(site.env);
  const examine = async (routes) => {
    for (const route of routes) {
      t.diagnostic(`forwarding from node ${route.entry} to node ${route.leader}`);
      await assertForwarding(site, user, route);
    }
    await assertForgeriesRefused(buyer);
  };
  await examine([{ entry: 1, leader: 2 }]);
  await site.cli('backup', 'create', '--all');
  for (const [at, node] of site.nodes.entries()) {
    await retry(() => site.cli('cluster', 'can-stop', String(at + 1)), POLLING);
    for (let sent = 0; sent < SLOW_ORDERS; sent++) customers.send('order', Date.now(), SLOW_ORDER_MS);
    // Some of them are running on this node when it is told to stop.
    await sleep(500);
    await stop(node);
    await sleep(STAGE_MS);
    await site.restart(node, {}, BINARY);
    // The command lines of both releases meet a mixed cluster.
    if (at === 1) site.binary = BINARY;
    await examine(ROUTES[at]);
  }
  const { level, available_level: available } = await site.value('cluster', 'upgrade', 'status');
  assert.deepEqual([level, available, (await site.value('cluster', 'upgrade', 'finalize')).level], [6, 7, 7]);
  await examine([{ entry: 1, leader: 3 }]);
  await sleep(STAGE_MS);
}

/** The project that `init` of the previous release wrote is deployed with its command line. */
async function assertPreviousProjectDeploys() {
  await site.cli('env', 'create', 'sample');
  const env = { YUNBASE_TARGET: site.url, YUNBASE_ENV: 'sample', YUNBASE_SECRET_ID: site.secretId, YUNBASE_SECRET_KEY: site.secretKey };
  await succeed(PREVIOUS, ['deploy', SAMPLE], { env });
  assert.deepEqual((await shop.rpc('Functions/Invoke', { env: 'sample', name: 'checkout' })).result, { error: 'wechatOnly' });
}

async function assertPayments(t, buyer) {
  await buyer.settle();
  t.diagnostic(`${buyer.env}: ${buyer.numbers.length} payments`);
  await retry(async () => assert.deepEqual((await site.ids('payments', buyer.env)).sort(), buyer.numbers.toSorted()), POLLING);
  const policy = await policyOf(buyer.env);
  const lists = Object.entries(policy).filter(([name]) => name.startsWith('callers.')).map(([name, list]) => [name.slice('callers.'.length), list]);
  assert.deepEqual(Object.fromEntries(lists), LISTS);
}

test('no call or watch fails, no notice is lost, and each order and write is stored once', async (t) => {
  const wechat = await startStandIn({ apps: { [APPID]: 'app-secret' } });
  t.after(() => wechat.close());
  const loadClient = await openShops(t, wechat);
  const customers = new Customers('load', [PUBLIC_URL], loadClient);
  const buyer = new Buyer(site.env, { url: PUBLIC_URL, loadClient, pay: wechat.pay });
  const nginx = start('nginx', ['-e', 'stderr', '-c', configureNginx()]);
  t.after(() => {
    customers.leave();
    buyer.wx.phone.close();
    return nginx.stop('SIGTERM');
  });
  await nginx.ready(() => nginx.log.includes('start worker process'));
  await customers.enter();
  // These orders stay open until the upgrade is finalized.
  await buyer.order();

  const end = new AbortController();
  const load = [customers.visit(Number(YUNBASE_UPGRADE_RATE), end.signal, MIX), buyer.buy(end.signal)];
  await Promise.all([...load, upgrade(t, customers, buyer).then(() => end.abort())]).finally(() => end.abort());

  await assertPayments(t, buyer);
  assert.deepEqual(await site.findings(/pay_und|app_/), []);
  await assertPreviousProjectDeploys();
  const callsOf = (kind) => customers.calls.filter((call) => call.kind === kind);
  for (const kind of new Set(MIX)) {
    const waits = callsOf(kind).map(({ dueAt, endedAt, workMs }) => endedAt - dueAt - workMs);
    t.diagnostic(`${kind}: ${waits.length} calls, the longest wait ${Math.max(...waits)} ms`);
  }
  assert.deepEqual([...customers.calls, ...customers.watches].filter(({ error }) => error), []);
  // `plain` has a document for each run of the function.
  for (const [collection, kind] of [['keyed', 'order'], ['notes', 'write'], ['plain', 'order']]) {
    const stored = (await site.documents(collection)).filter(({ batch }) => batch === customers.batch).map(({ number }) => number);
    assert.deepEqual({ [collection]: stored.sort((a, b) => a - b) }, { [collection]: callsOf(kind).map(({ number }) => number) });
  }
  const uploads = path.join(scratch, 'uploads');
  await site.cli('storage', 'sync', `:${customers.batch}`, uploads);
  assert.deepEqual(new Set(fs.readdirSync(uploads).map(Number)), new Set(callsOf('upload').map(({ number }) => number)));
  await site.cli('cluster', 'digest');
});
