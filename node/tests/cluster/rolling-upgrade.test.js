'use strict';
// Three nodes are upgraded as docs/operate/upgrading.md says, behind the shipped nginx file. Phones with the previous release's client
// send calls at a fixed rate, and only that client repeats a request. The project then moves to the newest `compatibility`, as
// docs/operate/older-projects.md says.
//
// YUNBASE_PREVIOUS_BIN names the previous release. Without it, this build stands in for both.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const vm = require('node:vm');
const { Customers } = require('../../../deploy/benchmarks/faults/customers');
const { APPID, ORDER_FUNCTION } = require('../../../deploy/benchmarks/faults/shop');
const { createCertificate, scratch, start, write } = require('../lib/programs');
const { NEWEST } = require('../lib/compatibility');
const { BINARY } = require('../lib/processes');
const { retry, until } = require('../lib/wait');
const { Site, filesIn, stop } = require('../lib/operator');
const { PRELUDE, Shop } = require('../backups/state/shop');
const { startStandIn } = require('../wechat/stand-in');

const { YUNBASE_PREVIOUS_BIN, YUNBASE_UPGRADE_RATE = 6 } = process.env;
const PORT = 24550;
const PUBLIC_URL = `https://localhost:${PORT}`;
const MIX = ['order', 'read', 'write', 'upload', 'order', 'read', 'sign-in', 'order', 'write', 'watch'];
/** Longer than a stopping node of 0.4.0 waits for a call. */
const SLOW_ORDER_MS = 12_000;
const SLOW_ORDERS = 6;
/** How long the cluster serves in each state. */
const STAGE_MS = 5000;
const POLLING = { intervalMs: 500 };
const CHECKOUT = `${PRELUDE}exports.main = (event) => cloud.cloudPay.unifiedOrder({ body: 'tea', outTradeNo: event.number, totalFee: 100, functionName: 'paid' });`;
const PAID = `${PRELUDE}exports.main = async ({ outTradeNo }) => {
  await db.collection('payments').doc(outTradeNo).set({ data: { isPaid: true } });
  return { errcode: 0 };
};`;

const site = new Site(PORT, { groups: 8, public_url: PUBLIC_URL, trusted_proxies: ['127.0.0.1'] });
site.binary = path.resolve(YUNBASE_PREVIOUS_BIN || BINARY);
site.variables.YUNBASE_BACKUP_REPO = path.join(scratch, 'repository');
const shop = new Shop(site);
const certificate = createCertificate('nginx');

/** Writes the shipped file with local addresses. The node with the number `down` gets no requests. */
function configureNginx(down) {
  const servers = fs.readFileSync(path.join(__dirname, '../../../deploy/install/proxy/nginx.conf'), 'utf8')
    .replace(/10\.0\.0\.(\d):(\d+)/g, (_, number, port) =>
      `127.0.0.1:${site.nodes[number - 1][port === '7600' ? 'http' : 's3']}${Number(number) === down ? ' down' : ''}`)
    .replaceAll('listen 443', `listen 127.0.0.1:${PORT}`).replace('listen 7443', `listen 127.0.0.1:${PORT + 1}`)
    .replace(/\S+fullchain\.pem/g, certificate.cert).replace(/\S+privkey\.pem/g, certificate.key);
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${scratch}/${kind};`);
  // Workers must be able to enter the scratch folder. Without root, nginx ignores `user`.
  return write('nginx.conf', `daemon off; user root; pid ${scratch}/nginx.pid; error_log stderr notice; events {}
    http { access_log off; ${folders.join(' ')}\n${servers}\n}`);
}

async function reload(nginx, down) {
  const logged = nginx.log.length;
  configureNginx(down);
  nginx.child.kill('SIGHUP');
  await until(() => nginx.log.includes('gracefully shutting down', logged));
}

/** Returns customers with the client that the previous release puts into a project. */
async function openShop(t) {
  await site.startThree();
  const wechat = await startStandIn({ apps: { [APPID]: 'app-secret' } });
  t.after(() => wechat.close());
  shop.outside = { wechat };
  await shop.rpc('Wechat/SetPayMerchant', { env: site.env, ...wechat.pay.credentials, baseUrl: wechat.url });
  await site.cli('wechat', 'set', APPID, '--secret-file', write('app.secret', 'app-secret'), '--base-url', wechat.url);
  await site.cli('policy', 'set', 'shared_workers=true');
  for (const collection of ['items', 'plain', 'keyed', 'notes', 'payments']) {
    await site.cli('db', 'collection', 'create', collection);
    await site.cli('rules', 'set', collection, 'readonly');
  }
  await site.cli('db', 'insert', 'items', '{"_id": "tea"}');
  await site.deploy({ order: { source: ORDER_FUNCTION }, checkout: { source: CHECKOUT }, paid: { source: PAID } });
  const project = path.join(scratch, 'sample');
  await site.cli('init', project, '--env', site.env, '--url', PUBLIC_URL);
  const client = fs.readFileSync(filesIn(project).find((file) => file.endsWith('/wx-cloud.js')), 'utf8');
  t.diagnostic(client.split('\n')[0]);
  return new Customers('load', [PUBLIC_URL], vm.compileFunction(client, ['module', 'exports', 'wx', 'console']));
}

async function upgrade(t, nginx, customers) {
  await site.cli('backup', 'create', '--all');
  for (const [at, node] of site.nodes.entries()) {
    for (let sent = 0; sent < SLOW_ORDERS; sent++) customers.send('order', Date.now(), SLOW_ORDER_MS);
    // Some of them are running on this node when it leaves the proxy.
    await sleep(500);
    await reload(nginx, at + 1);
    // An owner waits for the longest timeout of a function instead.
    const earlier = [...customers.calls];
    await until(() => earlier.every(({ endedAt }) => endedAt < Infinity));
    await retry(() => site.cli('cluster', 'can-stop', String(at + 1)), POLLING);
    await stop(node);
    await sleep(STAGE_MS);
    await site.restart(node, YUNBASE_PREVIOUS_BIN ? {} : { YUNBASE_TEST_LEVELS_AHEAD: '1' }, BINARY);
    // The command lines of both releases meet a mixed cluster.
    if (at === 1) site.binary = BINARY;
    await reload(nginx);
    await sleep(STAGE_MS);
  }
  const { level, available_level: available } = await site.value('cluster', 'upgrade', 'status');
  assert.ok(available > level, `level ${available} is available at level ${level}`);
  assert.equal((await site.value('cluster', 'upgrade', 'finalize')).level, available);
  t.diagnostic(`from level ${level} to ${available}`);
  await sleep(2 * STAGE_MS);
}

async function raiseCompatibility() {
  await site.cli('policy', 'show');
  await site.refuses(['policy', 'set', `compatibility=${NEWEST}`, '--dry-run'], 2, /"paid": {"callers": \["@wechat"\]}/);
  write('yunbase.json', JSON.stringify({ policy: { compatibility: NEWEST }, functions: { paid: { callers: ['@wechat'] } } }));
  await site.cli('deploy', scratch);
  assert.equal((await site.rows('policy', 'show')).find(({ setting }) => setting === 'compatibility').value, NEWEST);
  await sleep(2 * STAGE_MS);
}

/** One payment is begun before the upgrade, and one after the last step. */
async function operate(t, nginx, customers) {
  const call = (name, data) => customers.phones[0].wx.cloud.callFunction({ name, data });
  const checkOut = async (number) => (await call('checkout', { number })).result.payment;
  const earlier = await checkOut('earlier-order');
  await upgrade(t, nginx, customers);
  await raiseCompatibility();
  for (const payment of [earlier, await checkOut('later-order')]) await shop.pay(payment);
  assert.deepEqual(await site.findings(/pay_(und|call)|callback|app_/), []);
  await assert.rejects(call('paid', { outTradeNo: 'forged-order' }), /callers/);
  assert.deepEqual(await site.ids('payments'), ['earlier-order', 'later-order']);
}

test('no call or watch fails, and each order and write is stored once', async (t) => {
  const customers = await openShop(t);
  const nginx = start('nginx', ['-e', 'stderr', '-c', configureNginx()]);
  t.after(() => {
    customers.leave();
    return nginx.stop('SIGTERM');
  });
  await nginx.ready(() => nginx.log.includes('start worker process'));
  await customers.enter();
  const end = new AbortController();
  await Promise.all([customers.visit(Number(YUNBASE_UPGRADE_RATE), end.signal, MIX), operate(t, nginx, customers).finally(() => end.abort())]);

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
