'use strict';
// A lost server comes back from one recovery file and its backups.

const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');
const { before, describe, test } = require('node:test');
const { run, scratch, start, write } = require('../../lib/programs');
const { BINARY } = require('../../lib/processes');
const { retry, until } = require('../../lib/wait');
const { PASSWORD, Site } = require('../../lib/operator');
const { FILE, PAGES, PASSPHRASE, SAMPLE, commandsOf, destroy, recoverByPage, saveByPage } = require('./recovery-page');
const { Shop } = require('./shop');
const { assertRows, read, stateOf } = require('./table');

const passphrase = { YUNBASE_RECOVERY_PASSPHRASE: PASSPHRASE };
/** Runs the command as on a new machine, without the variables of a site. */
const restore = (file, words, env) => run(BINARY, ['recovery', 'restore', file, ...words], { env: { ...passphrase, ...env } });

async function refused(outcome, exit, message) {
  const { status, stderr } = await outcome;
  assert.equal(status, exit, stderr);
  assert.match(stderr, message);
}

const triggers = async (site, env) => (await site.rows('policy', 'show', '--env', env)).find(({ setting }) => setting === 'triggers').value;
const findings = (site, expected) => retry(async () => assert.deepEqual(await site.findings(/recovery|backup_paused/), expected));

/** Waits until the backups of the running cluster have all that it has. */
async function archived(site) {
  await until(async () => (await site.value('backup', 'schedule', 'show')).environments.every((state) => state.until));
  const at = new Date().toISOString();
  await retry(() => site.cli('backup', 'restore', '--all', '--at', at, '--dry-run'));
}

describe('one server with its backups in a bucket', () => {
  const [bucket, site] = [new Site(26100), Shop.site(26120)];
  const repo = `s3://prod/backups?endpoint=http://127.0.0.1:${bucket.port + 12}`;
  const elsewhere = ['--data-dir', path.join(scratch, 'elsewhere'), '--config', path.join(scratch, 'elsewhere.toml')];
  const firstFile = `${FILE}.first`;
  const shop = new Shop(site);
  let node, clients, revoked;

  before(async () => {
    [, node] = await Promise.all([bucket.bootstrap(), site.bootstrap()]);
    Object.assign(site.variables, {
      AWS_ACCESS_KEY_ID: bucket.secretId, AWS_SECRET_ACCESS_KEY: bucket.secretKey,
      YUNBASE_BACKUP_REPO: repo, YUNBASE_BACKUP_PASSWORD_FILE: write(`${site.port}/backup.password`, PASSWORD),
    });
    await site.cli('env', 'create', 'staging');
    await site.cli('policy', 'set', 'triggers=false', '--env', 'staging');
    clients = await shop.open();
  });

  test('doctor says when the file is missing, and when it is outdated', async () => {
    await findings(site, ['recovery_file_missing']);
    await saveByPage(PAGES[0], site);
    await findings(site, []);
    fs.appendFileSync(node.config, 'zone = "east"\n');
    await findings(site, ['recovery_file_outdated']);
    await saveByPage(PAGES[0], site);
    await findings(site, []);
    const key = await bucket.value('key', 'create');
    Object.assign(site.variables, { AWS_ACCESS_KEY_ID: key.secret_id, AWS_SECRET_ACCESS_KEY: key.secret_key });
    await site.cli('backup', 'schedule', 'set', '--all');
    await findings(site, ['recovery_file_outdated']);
    await saveByPage(PAGES[0], site);
    await findings(site, []);
    fs.copyFileSync(FILE, firstFile);
  });

  test('nothing is changed without the passphrase, over other files, or beside a running server', async () => {
    const wrong = { YUNBASE_RECOVERY_PASSPHRASE: 'another passphrase' };
    await refused(restore(FILE, ['--yes'], wrong), 3, /passphrase does not open/);
    await site.refuses(['recovery', 'save', FILE, '--config', node.config], 3, /passphrase does not open/, wrong);
    await site.refuses(['recovery', 'save', node.config, '--config', node.config], 2, /not a recovery file/, passphrase);
    await refused(restore(FILE, ['--yes']), 5, /already belongs to a node/);
    await refused(restore(FILE, ['--yes', ...elsewhere.slice(0, 2)]), 5, /exist with other content: \S+node1.toml;/);
    await refused(restore(FILE, elsewhere), 6, /add --yes/);
    await refused(restore(FILE, ['--yes', ...elsewhere]), 6, /still writes backups/);
    assert.deepEqual(fs.readdirSync(scratch).filter((name) => name.startsWith('elsewhere')), []);
    assert.deepEqual(fs.readFileSync(FILE), fs.readFileSync(firstFile));
  });

  test('the first key is revoked after the file was saved', async () => {
    const key = await site.value('key', 'create');
    revoked = { YUNBASE_SECRET_ID: site.secretId, YUNBASE_SECRET_KEY: site.secretKey };
    Object.assign(site, { secretId: key.secret_id, secretKey: key.secret_key });
    await site.cli('key', 'delete', revoked.YUNBASE_SECRET_ID);
  });

  for (const page of PAGES) {
    test(`the commands of ${page} bring a destroyed shop back into service`, async () => {
      const kept = ['master.key', 'metrics.token', 'secret.key', 'backup.password'].map((name) => path.join(path.dirname(node.config), name));
      const contents = kept.map((file) => fs.readFileSync(file, 'utf8'));
      const { state: lost } = await shop.stored();
      await destroy(site);
      assert.match(await recoverByPage(page, site), /left to do:\n {2}1\. start the node[^]*yunbase setup --config .*admin\.env[^]*repeat any erasure[^]*yunbase doctor/);

      assert.deepEqual(kept.map((file) => fs.readFileSync(file, 'utf8')), contents);
      for (const file of [...kept, node.config]) assert.equal(fs.statSync(file).mode & 0o077, 0, file);
      assert.deepEqual(fs.readFileSync(`${node.config}.sample`), fs.readFileSync(SAMPLE));
      assert.match(fs.readFileSync(node.config, 'utf8'), /^zone = "east"$/m);
      assert.doesNotMatch(fs.readFileSync(node.config, 'utf8'), /bootstrap/);
      await site.refuses(['key', 'list'], 3, /./, revoked);
      assert.deepEqual((await site.rows('key', 'list')).map((key) => key.secret_id).sort(), [site.secretId, clients.key.secretId].sort());
      const state = await stateOf(shop);
      // The command has revoked the key that it made for itself.
      assert.equal(state.revoked_keys.length, lost.revoked_keys.length + 1);
      state.revoked_keys = state.revoked_keys.filter(({ _id }) => lost.revoked_keys.some((key) => key._id === _id));
      assertRows(state, ({ name }) => lost[name]);
      assert.equal(await triggers(site, 'staging'), 'false');
      await shop.assertOpen(clients);
      assert.equal((await site.value('backup', 'schedule', 'show')).paused, false);

      await findings(site, ['recovery_file_missing']);
      // The file supplies the repository and its secrets.
      await saveByPage(page, { nodes: site.nodes, variables: {} });
      await findings(site, []);
    });
  }

  test('a rehearsal at an earlier moment refunds nothing, and holds the later payment', async () => {
    const [{ session }, outTradeNo] = [clients.customer, 'after-the-moment'];
    const at = await shop.archived();
    await shop.pay(await shop.order(session, outTradeNo));
    await shop.stored();
    await destroy(site);
    const { status, stderr } = await restore(FILE, ['--at', at, '--paused', '--yes']);
    assert.equal(status, 0, stderr);
    assert.match(stderr, /left to do:[^]*\(1\): yunbase wechat notices --retry undone --env prod\n.*orders of prod with the merchant's bill/);
    await site.restart(site.nodes[0]);

    const refunds = () => shop.outside.wechat.requests.filter(({ path }) => path.endsWith('/refunds')).length;
    const [sent, buyer] = [refunds(), await shop.signIn(clients.customer.openid)];
    await assert.rejects(shop.cloudPay(buyer, 'refund', { outTradeNo, outRefundNo: 'rehearsed', totalFee: 100, refundFee: 100 }), /outside_calls/);
    assert.equal(refunds(), sent);

    const isPaid = async () => (await read(shop, 'payments')).some(({ _id }) => _id === outTradeNo);
    assert.equal(await isPaid(), false);
    for (const command of stderr.split('left to do:')[1].match(/(?<=: yunbase ).* --env prod$/gm)) await site.cli(...command.split(' '));
    // The order was placed after the moment, so its notice needs its own retry.
    await site.cli('wechat', 'notices', '--retry', (await site.value('wechat', 'notices')).id);
    await until(isPaid);
  });

  test('an old file does not choose between its cluster and the later ones', async () => {
    await refused(restore(firstFile, ['--yes', ...elsewhere]), 6, /several histories; choose one with --cluster:[^]*the file was saved from it/);
  });
});

describe('a cluster of three', () => {
  const site = new Site(26200);
  const [repository, file] = ['repository', 'three.recovery'].map((name) => path.join(scratch, name));
  const words = ['--address', '127.0.0.1', '--paused', '--yes'];
  // Root restores for the user of the service, who must be able to reach the program and the repository.
  const isRoot = process.getuid() === 0;
  const handOver = (folder) => isRoot && execFileSync('chown', ['-R', 'nobody:', folder]);
  const program = path.join(scratch, 'yunbase');
  const variables = { ...passphrase, LD_LIBRARY_PATH: scratch };
  let node, uid;

  before(async () => {
    fs.chmodSync(scratch, 0o711);
    const binary = execFileSync('sh', ['-c', 'command -v "$0"', BINARY], { encoding: 'utf8' }).trim();
    const libraries = execFileSync('ldd', [binary], { encoding: 'utf8' }).match(/(?<==> )\/(?!usr\/|lib)\S+/g) ?? [];
    for (const part of [binary, ...libraries]) execFileSync('sh', ['-c', 'ln -L "$0" "$1" 2>/dev/null || cp "$0" "$1"', part, scratch]);
    site.variables.YUNBASE_BACKUP_REPO = repository;
    await site.startThree();
    node = site.nodes[1];
    await site.cli('db', 'collection', 'create', 'orders');
    await site.cli('db', 'insert', 'orders', '{"_id": "first"}');
    await site.cli('backup', 'schedule', 'set', '--all');
    await archived(site);
    await Promise.all(site.nodes.map(({ server }) => server.kill()));
    // As on a machine whose address no other one has.
    fs.writeFileSync(node.config, fs.readFileSync(node.config, 'utf8').replaceAll('127.0.0.1', '192.0.2.1'));
    for (const folder of [node.data, repository]) handOver(folder);
    uid = fs.statSync(node.data).uid;
    const saved = await site.attempt(['recovery', 'save', file, '--config', node.config], passphrase);
    assert.equal(saved.status, 0, saved.stderr);
    await destroy(site);
  });

  test('the file of a node that joined recovers on another address, also after an interruption', async () => {
    await refused(restore(file, ['--yes']), 2, /192\.0\.2\.1:\d+, which is not an address of this machine; give the new one with --address/);
    const interrupted = start(program, ['recovery', 'restore', file, ...words], variables);
    interrupted.child.stderr.on('data', () => interrupted.log.includes('create environment prod') && interrupted.kill());
    assert.deepEqual(await once(interrupted.child, 'exit'), [null, 'SIGKILL'], interrupted.log);
    await refused(run(BINARY, ['serve', '--data-dir', node.data]), 6, /recovery into \S+ has not finished/);
    await refused(restore(file, [...words, '--at', new Date().toISOString()]), 6, /restores another history/);
    const { status, stderr } = await run(program, ['recovery', 'restore', file, ...words], { env: variables });
    assert.equal(status, 0, stderr);
    assert.match(stderr, /left to do:[^]*outside_calls=true --env prod[^]*triggers=true --env prod/);
    assert.equal(execFileSync('find', [node.data, '!', '-uid', String(uid)], { encoding: 'utf8' }), '');

    site.nodes = [node];
    site.variables.YUNBASE_TARGET = site.urls()[0];
    // `serve` would act as that user, whose workers cannot reach the libraries of a development build.
    if (isRoot) execFileSync('chown', ['-R', 'root:', node.data]);
    await site.restart(node);
    assert.deepEqual(await site.ids('orders'), ['first']);
    assert.deepEqual((await site.rows('key', 'list')).map((key) => key.secret_id), [site.secretId]);
  });

  test('with --paused, triggers, outside calls and backups wait for the commands of the page', async () => {
    const clusters = async () => new Set((await site.rows('backup', 'list')).map(({ cluster }) => cluster)).size;
    assert.deepEqual([await triggers(site, 'prod'), (await site.value('backup', 'schedule', 'show')).paused], ['false', true]);
    await findings(site, ['recovery_file_missing', 'backup_paused']);
    assert.equal(await clusters(), 1);
    const outsideCalls = async () => (await site.rows('policy', 'show')).find(({ setting }) => setting === 'outside_calls').value;
    assert.equal(await outsideCalls(), 'paused');
    for (const command of commandsOf(PAGES[0], 'triggers-backups-and-the-old-server')) await site.cli(...command.split(' ').slice(1));
    assert.deepEqual([await triggers(site, 'prod'), await outsideCalls()], ['true', 'true']);
    await until(async () => (await clusters()) === 2);
  });

  test('new nodes join the recovered one', async () => {
    site.port += 40;
    await site.grow();
    site.variables.YUNBASE_TARGET = site.urls()[2];
    assert.deepEqual(await site.ids('orders'), ['first']);
  });
});
