'use strict';
// Follows docs/start/three-servers.md while phones order and upload: a shop made by `setup` grows to three servers behind HAProxy, loses
// the first for good, and replaces it. With YUNBASE_PREVIOUS_BIN, that release sets up the first server.

const assert = require('node:assert/strict');
const { randomBytes } = require('node:crypto');
const fs = require('node:fs');
const net = require('node:net');
const path = require('node:path');
const { pipeline } = require('node:stream');
const { before, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const vm = require('node:vm');
const { Cluster } = require('../lib/cluster');
const { codeOf } = require('../lib/pages');
const { succeed, trust, write } = require('../lib/programs');
const { jsonLines } = require('../lib/processes');
const { retry, until } = require('../lib/wait');
const { cleanups, createPhone } = require('../clients/mini-program/client-phone');
const { createWx } = require('../clients/mini-program/wx');
const { startStandIn } = require('../wechat/stand-in');
const { GATEWAY, SHARED, createNetwork, rent, setRecords } = require('./servers');

const [GROW, JOIN, CHECK, ADD_NAMES, INSTALL, GROW_AGAIN, REMOVE, ...unknown] = codeOf('start/three-servers.md');
const [DOMAIN, APPID] = ['api.example.com', 'wx00000000000001'];
const POLL = { intervalMs: 1000, timeoutMs: 90_000 };
/** Calls that begin this long after the loss of a server must succeed. */
const FAILOVER_MS = 10_000;

/** The page's table. */
const HAPROXY = `global
  maxconn 400
listen shop
  mode tcp
  bind :443
  timeout connect 5s
  timeout client 900s
  timeout server 900s
  option httpchk GET /readyz
  default-server check inter 2s fall 2 rise 2
${[1, 2, 3, 4].map((number) => `  server s${number} 10.0.0.${number}:443\n`).join('')}`;

const SHOP = `const cloud = require('wx-server-sdk');
cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
exports.main = async ({ order, fileID, pay, outTradeNo }) => {
  const orders = cloud.database().collection('orders');
  if (order) return orders.add({ data: { order } });
  if (fileID) return (await cloud.getTempFileURL({ fileList: [fileID] })).fileList[0].tempFileURL;
  if (pay) return cloud.cloudPay.unifiedOrder({ body: 'Tea', outTradeNo: pay, totalFee: 1, spbillCreateIp: '127.0.0.1', envId: 'prod', functionName: 'paid' });
  await orders.doc(outTradeNo).set({ data: { paid: true } });
  return { errcode: 0 };
};`;

let first, second, third, spare, provider, wechat, lines, earlyPayment;
const [phones, orders, pictures] = [[], [], []];

function launch(install) {
  const openid = `o-${phones.length}`;
  const { client, wx } = createPhone({ wx: createWx({ appid: APPID, loginCode: () => openid }) });
  vm.runInNewContext(install, { require: () => client });
  wx.cloud.init({ env: 'prod' });
  phones.push(wx);
}

const call = async (wx, data) => (await wx.cloud.callFunction({ name: 'shop', data })).result;

async function order(wx) {
  const id = randomBytes(8).toString('hex');
  await call(wx, { order: id });
  orders.push(id);
}

async function upload(wx) {
  const content = randomBytes(50_000);
  const { fileID } = await wx.cloud.uploadFile({ cloudPath: `${content.toString('hex', 0, 8)}.jpg`, filePath: wx.phone.tempFile(content) });
  pictures.push({ content, link: await call(wx, { fileID }) });
}

/** Runs `work` under three calls a second, of which none may fail after `graceMs`. */
async function underLoad(t, work, graceMs = 0) {
  const [calls, failures, began] = [[], [], Date.now()];
  let longestMs = 0;
  const timer = setInterval(() => {
    const [due, phone, action] = [Date.now(), calls.length % phones.length, calls.length % 3 ? order : upload];
    calls.push(action(phones[phone])
      .catch((error) => failures.push({ atMs: due - began, phone, error: error.errMsg ?? String(error) }))
      .then(() => void (longestMs = Math.max(longestMs, Date.now() - due))));
  }, 333);
  await work().finally(() => clearInterval(timer));
  await Promise.all(calls);
  t.diagnostic(`${failures.length} of ${calls.length} calls failed; the longest took ${longestMs} ms`);
  assert.deepEqual(failures.filter(({ atMs }) => atMs >= graceMs), []);
}

async function refused(server, script, status, message) {
  const ended = await server.attempt(script);
  assert.equal(ended.status, status, ended.stderr);
  assert.match(ended.stderr, message);
}

const status = async (server) => JSON.parse(await server.cli('status -o json'));
const filesOf = async (server) => (await server.sh('find /etc/yunbase /var/lib -mindepth 1')).stdout;
const closePort = (server, from) => server.sh(`nft 'table ip wall { chain in { type filter hook input priority 0; ip saddr ${from.address} tcp dport 7601 drop; }; }'`);
const openPort = (server) => server.sh('nft delete table ip wall');

async function assertVoters(server, nodes) {
  for (const { replicas } of (await status(server)).groups) assert.deepEqual(replicas.filter(({ voter }) => voter).map(({ node }) => node), nodes);
}

async function assertOrders(server, env = 'prod') {
  const acknowledged = [...orders];
  const stored = jsonLines(await server.cli(`db find orders --limit 1000 --env ${env}`)).map((one) => one.order).filter(Boolean);
  assert.deepEqual(acknowledged.filter((id) => !stored.includes(id)), []);
  return stored;
}

async function assertPictures() {
  for (const { link, content } of [...pictures]) {
    assert.ok(link.startsWith(`https://${DOMAIN}/`), link);
    assert.ok(content.equals(Buffer.from(await (await fetch(link)).arrayBuffer())), link);
  }
}

async function startAuthority() {
  const [ca, caKey, cert, key] = ['authorities.pem', 'ca.key', 'pebble.pem', 'pebble.key'].map((name) => path.join(SHARED, name));
  const request = (...words) => succeed('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', ...words]);
  await request('-subj', '/CN=Test authority', '-keyout', caKey, '-out', ca);
  await request('-subj', '/CN=pebble', '-keyout', key, '-out', cert, '-CA', ca, '-CAkey', caKey,
    '-addext', `subjectAltName=IP:${provider.address}`, '-addext', 'basicConstraints=critical,CA:FALSE');
  trust(ca);
  const pebble = { listenAddress: ':14000', managementListenAddress: ':15000', certificate: cert, privateKey: key, tlsPort: 443 };
  provider.start(`PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 pebble -config ${write('pebble.json', JSON.stringify({ pebble }))}`);
  fs.appendFileSync(ca, await retry(async () => (await fetch(`https://${provider.address}:15000/roots/0`)).text()));
  trust(ca);
}

async function connectWeChat() {
  wechat = await startStandIn({ apps: { [APPID]: 'app-secret' } });
  const relay = net.createServer((client) => pipeline(client, net.connect(new URL(wechat.url).port, '127.0.0.1'), client, () => {})).listen(8000, GATEWAY);
  cleanups.push(wechat.close, () => relay.close());
  const { mchId, privateKey, certificateSerial, apiV3Key, publicKey, publicKeyId } = wechat.pay.credentials;
  await first.cli(`wechat set ${APPID} --secret-file ${write('app.secret', 'app-secret')} --base-url http://${GATEWAY}:8000`);
  await first.cli(`wechat pay set ${mchId} --private-key-file ${write('merchant.pem', privateKey)} --certificate-serial ${certificateSerial} \
    --api-v3-key-file ${write('v3', apiV3Key)} --public-key-file ${write('public.pem', publicKey)} --public-key-id ${publicKeyId}`);
}

before(async () => {
  assert.deepEqual(unknown, [], 'the page has a block that is not run');
  await createNetwork();
  [first, second, third, spare, provider] = await Promise.all([1, 2, 3, 4, 9].map(rent));
  setRecords({ [DOMAIN]: first.address });
  const bucket = new Cluster(28800, '');
  await Promise.all([bucket.bootstrap({ s3_address: `${GATEWAY}:9000` }), startAuthority()]);
  const previous = process.env.YUNBASE_PREVIOUS_BIN;
  if (previous) await first.sh(`mount --bind ${previous} /run/bin/yunbase`);
  await first.sh(`yunbase setup --url https://${DOMAIN} --acme-directory https://${provider.address}:14000/dir --acme-ca-file /opt/authorities.pem \
    --repo 's3://prod/backups?endpoint=http://${GATEWAY}:9000' --s3-key-id ${bucket.secretId} --s3-secret-file ${write('bucket.key', bucket.secretKey)}`);
  if (previous) {
    await first.sh('umount --lazy /run/bin/yunbase');
    await first.sh('systemctl restart yunbase');
    await retry(() => first.cli('cluster upgrade finalize'), POLL);
  }
  for (const name of ['shop', 'paid']) {
    write(`opt/functions/${name}/index.js`, SHOP);
    write(`opt/functions/${name}/config.json`, JSON.stringify({ timeout: 20, callers: [name === 'paid' ? '@wechat' : '@users'] }));
  }
  await Promise.all([connectWeChat(), first.cli('deploy /opt/functions'), first.cli('db collection create orders')]);
  launch(`require().install({ url: 'https://${DOMAIN}' })`);
  await upload(phones[0]);
  earlyPayment = (await call(phones[0], { pay: 'early-order' })).payment;
});

/** Each step needs those before it. */
let hasFailed = false;
const step = (name, body) => test(name, async (t) => {
  assert.ok(!hasFailed, 'an earlier step has failed');
  await body(t).catch((error) => {
    hasFailed = true;
    for (const server of [first, second, third, spare]) t.diagnostic(`${server.address}:\n${server.log().slice(-8000)}`);
    throw error;
  });
});

step('the first server is prepared without a restart', (t) => underLoad(t, async () => {
  const state = async () => (await first.sh('cat /run/unit.pid; stat -c "%U %G %a" /etc/yunbase/yunbase.toml')).stdout;
  const earlier = await state();
  await refused(first, 'yunbase setup --grow 10.0.0.2', 2, /not an address of this machine/);
  await refused(second, GROW, 8, /is not running/);
  assert.match((await first.sh('LANG=zh_CN.UTF-8 yunbase setup --grow --dry-run')).stderr, /无需重启[^]*peer_address = "10.0.0.1:7601"/);
  assert.equal((await status(first)).nodes[0].peer, '127.0.0.1:7601');
  const { stdout, stderr } = await first.sh(GROW);
  t.diagnostic(stderr);
  lines = JSON.parse(stdout).commands;
  assert.deepEqual(lines.map((line) => line.replace(/yb2\S+/, 'yb2...')), [JOIN, JOIN]);
  assert.equal(await state(), earlier);
}));

step('a closed port, another token or a dry run changes nothing', (t) => underLoad(t, async () => {
  const [files, token] = [await filesOf(second), (await first.cli('cluster token')).trim()];
  await Promise.all([closePort(second, first), closePort(first, third), closePort(spare, first)]);
  const manual = spare.start(`echo $$ >/run/manual.pid; YUNBASE_JOIN_TOKEN=${token} exec yunbase serve --data-dir /run/manual --peer-address 10.0.0.4:7601 --join 10.0.0.1:7601`);
  await Promise.all([
    refused(second, lines[0], 8, /nothing was changed[^]*node 1 cannot connect to the new node at 10.0.0.2:7601/),
    refused(third, `LANG=zh_CN.UTF-8 ${lines[1]}`, 8, /未做任何更改[^]*安全组.*the member at 10.0.0.1:7601/),
    manual.ready(() => /cannot join yet.*cannot connect to the new node at 10.0.0.4:7601/.test(manual.log)),
  ]);
  await spare.sh('kill "$(</run/manual.pid)"');
  await manual.exited;
  await Promise.all([first, second, spare].map(openPort));
  await refused(second, lines[0].replace(/yb2\S+/, token), 2, /setup --grow/);
  await refused(second, `${lines[0]} --public-url https://other.example.com`, 5, /must be equal/);
  await refused(second, `${lines[0]} --chunk-reserve-mib 999999`, 7, /uploads fail below/);
  assert.match((await second.sh(`${lines[1]} --dry-run`)).stderr, /acme_domains = "api.example.com"[^]*http_advertise = "10.0.0.2:443"/);
  assert.deepEqual([await filesOf(second), await filesOf(third), (await status(first)).nodes.length], [files, files, 1]);
}));

step('two servers join, and no call fails', (t) => underLoad(t, async () => {
  // The cluster admits the node, which then cannot store its identity.
  await second.sh('install -d -o yunbase -g yunbase /var/lib/yunbase{,/identity.partial}');
  await refused(second, lines[0], 1, /joining the cluster[^]*run the command again/);
  await second.sh('rmdir /var/lib/yunbase/identity.partial');
  for (let run = 0; run < 2; run++) assert.equal(JSON.parse((await second.sh(lines[0])).stdout).node, 2);
  await assertVoters(second, [1]);

  await refused(third, lines[0], 3, /used by another server/);
  await closePort(third, second);
  await refused(third, lines[1], 8, /node 2 cannot connect to the new node/);
  await openPort(third);
  const { stderr } = await third.sh(lines[1]);
  t.diagnostic(stderr);
  await assertVoters(third, [1, 2, 3]);
  await retry(() => first.sh(CHECK), POLL);

  const keysOf = async (server) => (await server.sh('cd /etc/yunbase; cat master.key secret.key backup.password admin.env; stat -c "%U %G %a" *.key *.env *.toml')).stdout;
  const keys = await keysOf(first);
  assert.equal(await keysOf(third), keys);
  for (const secret of keys.split('\n', 3)) assert.ok(!(stderr + first.log() + third.log()).includes(secret));
  await retry(() => third.cli('doctor').catch(({ stdout }) => assert.doesNotMatch(stdout, /"check":"[^"]*(backup|recovery|https|certificate|url|key|degraded)/)), POLL);
}));

step('the domain moves to a balancer, and each server gets a name', (t) => underLoad(t, async () => {
  const balancer = provider.start(`haproxy -db -f ${write('haproxy.cfg', HAPROXY)}`);
  await balancer.ready(() => balancer.log.includes('s4 is DOWN'));
  setRecords({ [DOMAIN]: provider.address, 'n1.example.com': first.address, 'n2.example.com': second.address, 'n3.example.com': third.address });
  for (const server of [first, second, third]) await server.sh(ADD_NAMES);
  for (const name of ['n1', 'n2', 'n3']) await until(async () => (await fetch(`https://${name}.example.com/readyz`)).ok, POLL);
  launch(INSTALL);
  await order(phones[1]);
  await retry(() => first.sh(CHECK), POLL);
  const stored = await assertOrders(first);
  assert.equal(new Set(stored).size, stored.length, 'an order was placed twice');
}));

step('without the first server, orders, payment notices, pictures and backups continue', async (t) => {
  await underLoad(t, async () => {
    await first.destroy();
    await sleep(2 * FAILOVER_MS);
  }, FAILOVER_MS);
  await Promise.all([assertOrders(second), assertPictures()]);
  for (const payment of [earlyPayment, (await call(phones[1], { pay: 'late-order' })).payment]) {
    const notice = wechat.pay.requestPayment(payment);
    assert.equal(new URL(notice.url).host, DOMAIN);
    assert.ok(await wechat.pay.send(notice) < 300);
  }
  await until(async () => jsonLines(await third.cli('db find orders \'{"paid":true}\'')).length === 2, POLL);

  const now = new Date();
  await retry(async () => {
    const { environments } = JSON.parse(await third.cli('backup schedule show -o json'));
    assert.ok(new Date(environments.find(({ environment }) => environment === 'prod').until) > now, JSON.stringify(environments));
  }, POLL);
  await third.cli('backup restore --env prod --as copy --yes');
  await assertOrders(third, 'copy');
});

step('a survivor invites the replacement', (t) => underLoad(t, async () => {
  const { stdout, stderr } = await third.sh(GROW_AGAIN);
  const [line, ...more] = JSON.parse(stdout).commands;
  assert.deepEqual(more, []);
  for (const said of [stderr, (await spare.sh(line)).stderr]) assert.match(said, /yunbase cluster remove 1\n/);
  await spare.sh(REMOVE);
  setRecords({ 'n1.example.com': spare.address });
  await retry(() => spare.sh(CHECK), POLL);
  await assertVoters(spare, [2, 3, 4]);
  assert.ok((await fetch('https://n1.example.com/readyz')).ok);
  await Promise.all([assertOrders(spare), assertPictures()]);
}));
