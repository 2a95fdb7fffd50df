'use strict';
// A cluster that is drawn from a seed is recovered on a new server. All that the API lists is equal, apart from what the plan
// names, and every name leads where it did. YUNBASE_SEEDS=FIRST-LAST chooses the clusters; seed 0 has only an original and its copy.

const assert = require('node:assert/strict');
const { createHash } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { isDeepStrictEqual } = require('node:util');
const { run, scratch, write } = require('../../lib/programs');
const { BINARY } = require('../../lib/processes');
const { retry } = require('../../lib/wait');
const { FILE, PAGES, PASSPHRASE, destroy, recoverByPage, saveByPage } = require('./recovery-page');
const { Shop } = require('./shop');
const { ROOT } = require('./table');

const [FIRST, LAST = FIRST] = (process.env.YUNBASE_SEEDS ?? (process.env.YUNBASE_TEST_FULL ? '0-10' : '0-2')).split('-').map(Number);
const STEPS = 30;
const ENVS = ['alpha', 'beta', 'dev', 'prod', 'staging', 'zoo'];
const NAMES = [...ENVS, 'cloud1-abc', 'cloud2-def'];

/** Lists of the nodes' own work and history, which are no part of what an owner has set up. */
const OF_NODES = /^(Jobs|Traces|QueryAdvice|Workers|Placement)\/|\/List(Backups|StoredBackups|Restores|OpenRestores|Alerts|JoinTokens)$/;
/** The lists that may differ, each with the line of the plan that says so. */
const NAMED = {
  'Deletions/ListDeletedEnvironments': /do not have the dropped collections and deleted environments/,
  'Deletions/ListDroppedCollections': /do not have the dropped collections and deleted environments/,
  'Operators/ListOperatorSessions': /not in a backup .*operator_sessions/,
};
/** The plan names this collection too. */
const SIGNING_KEYS = '_sys.keys';
/** Estimates, counters of one replica, and the progress of backups and drills. A restore creates each collection anew. */
const VOLATILE = new Set(['sizeEstimate', 'indexSizeEstimate', 'usedCount', 'createdAt', 'revision', 'states', 'drills', 'next', 'requested', 'pending']);

/** Each method of the API that lists something, and whether it takes an environment. */
const LISTS = ['client/proto', 'node/common/server-proto'].flatMap((folder) => {
  const protos = path.join(ROOT, folder, 'yunbase/v1');
  const source = fs.readdirSync(protos).map((file) => fs.readFileSync(path.join(protos, file), 'utf8')).join('\n');
  return [...source.matchAll(/^service (\w+) \{([^]*?)^\}/gm)].flatMap(([, service, body]) =>
    [...body.matchAll(/rpc (List\w*|Get(?:Policy|BackupSchedule|TransferSettings|PayStatus|WechatSignIn))\((\w+)\)/g)].map(([, method, request]) => ({
      method: `${service}/${method}`,
      takesEnv: new RegExp(`message ${request} \\{[^}]*string env =`).test(source),
    })));
}).filter(({ method }) => !OF_NODES.test(method));

class Owner {
  live = ['prod'];
  /** @type {string[]} Their names are still taken. */
  deleted = [];
  #draws = 0;

  constructor(shop, seed) {
    Object.assign(this, { shop, seed, site: shop.site });
  }

  pick(choices) {
    return choices[createHash('sha256').update(`${this.seed}/${this.#draws++}`).digest().readUInt32BE() % choices.length];
  }

  cli(env, ...words) {
    return this.site.cli(...words, '--env', env);
  }

  async furnish(env) {
    await this.cli(env, 'policy', 'set', 'sign_in.anonymous=true');
    await this.cli(env, 'db', 'collection', 'create', 'goods');
  }

  async copy(env, to) {
    const repo = ['--repo', path.join(scratch, `copies-${this.seed}-${this.#draws++}`)];
    await this.cli(env, 'backup', 'create', ...repo);
    await this.cli(env, 'backup', 'restore', ...repo, '--as', to, '--yes');
    if (!this.live.includes(to)) this.live.push(to);
  }

  async deploy(env, tag) {
    const name = this.pick(['ship', 'bill']);
    const triggers = [{ name: `t${tag}`, type: 'timer', config: '0 0 0 1 1 * 2099' }, { name: `c${tag}`, type: 'change', collection: 'goods', kinds: ['delete'] }];
    write(`${name}/config.json`, JSON.stringify({ triggers }));
    await this.cli(env, 'fn', 'deploy', path.dirname(write(`${name}/index.js`, `exports.main = () => ${tag};`)));
    await this.cli(env, 'fn', 'config', name, '--set', `V${tag}=${env}`);
  }

  /** Takes one random step. */
  async step(tag) {
    const [env, { rpc }] = [this.pick(this.live), this.shop];
    const other = this.pick(ENVS.filter((name) => name !== env && !this.deleted.includes(name)));
    const addAlias = () => rpc('Aliases/AddAlias', { env, alias: this.pick(NAMES) });
    const copy = () => other && this.copy(env, other);
    await this.pick([
      addAlias, addAlias, addAlias, copy, copy,
      async () => {
        const { aliases } = await rpc('Aliases/ListAliases', { env });
        if (aliases?.length) await rpc('Aliases/RemoveAlias', { env, alias: this.pick(aliases) });
      },
      async () => {
        if (!other || this.live.includes(other)) return;
        const { status, stderr } = await this.site.attempt(['env', 'create', other]);
        if (status !== 0) return assert.match(stderr, /is an alias of/);
        await this.furnish(other);
        this.live.push(other);
      },
      async () => {
        if (this.live.length < 3) return;
        await this.site.cli('env', 'delete', env, '--yes');
        this.live.splice(this.live.indexOf(env), 1);
        if (this.pick([true, false])) await this.site.cli('env', 'purge', env, '--yes');
        else this.deleted.push(env);
      },
      () => this.cli(env, 'db', 'index', 'create', 'goods', `f${tag}`, ...this.pick([[], ['--unique', '--sparse'], ['--ttl', '3600']]), '--wait'),
      () => this.cli(env, 'db', 'collection', 'validator', 'goods', JSON.stringify({ properties: { [`f${tag}`]: { bsonType: 'string' } } })),
      () => this.cli(env, 'rules', 'set', 'goods', this.pick(['readonly', 'private', 'adminonly'])),
      () => this.cli(env, 'db', 'insert', 'goods', JSON.stringify({ _id: `g${tag}` })),
      () => this.cli(env, 'policy', 'set', this.pick(['triggers=false', 'triggers=true', 'outside_calls=false', 'sign_up=true', 'shared_workers=false'])),
      () => this.deploy(env, tag),
      () => rpc('Cluster/CreateKey', { env }),
      () => rpc('Operators/AddOperator', { name: `op${tag}`, password: 'test-only-password-1', roles: [{ role: 'viewer', env }] }),
    ])();
  }

  /** The environment in which a phone signs in under each name. */
  async reached() {
    const reached = {};
    for (const name of NAMES) {
      const session = await this.shop.request(`/auth/v1/signin/anonymously?client_id=${name}`, {}).catch(() => undefined);
      reached[name] = session ? JSON.parse(Buffer.from(session.access_token.split('.')[1], 'base64url')).aud : null;
    }
    return reached;
  }

  async listed() {
    const listed = {};
    const add = async (key, method, request) => {
      const outcome = await this.shop.rpc(method, request).catch(({ status }) => ({ status }));
      listed[key] = JSON.parse(JSON.stringify(outcome, (name, value) => (VOLATILE.has(name) ? undefined : value)));
    };
    for (const { method, takesEnv } of LISTS.filter(({ method }) => !NAMED[method])) {
      for (const env of takesEnv ? this.live : [undefined]) await add(`${method} ${env ?? ''}`, method, { env });
    }
    // The keys of a deleted environment go with it.
    listed['Cluster/ListKeys '].keys = listed['Cluster/ListKeys '].keys.filter(({ env }) => !this.deleted.includes(env));
    for (const env of this.live) {
      await add(`collections ${env}`, 'Data/Execute', { env, listCollections: {} });
      const { described } = listed[`collections ${env}`];
      described.documents = described.documents.filter(({ name }) => name !== SIGNING_KEYS);
      // The audit log records the recovery, and the triggers get positions in the new change log.
      for (const one of described.documents) {
        if (one.name === '_sys.audit') delete one.count;
        if (['_sys.audit', '_sys.function_changes'].includes(one.name)) delete one.size;
      }
      listed[`goods ${env}`] = await this.site.documents('goods', env);
      // The recovery starts the triggers by removing the override.
      delete listed[`Policies/GetPolicy ${env}`].settings.find(({ name }) => name === 'triggers').overridden;
    }
    return listed;
  }
}

for (let seed = FIRST; seed <= LAST; seed++) {
  test(`seed ${seed}`, async (t) => {
    const shop = new Shop(Shop.site(26820 + 20 * (seed - FIRST)));
    const [{ site }, owner] = [shop, new Owner(shop, seed)];
    t.after(async () => {
      await site.nodes[0].server.kill();
      fs.rmSync(FILE, { force: true });
    });
    await site.bootstrap();
    // Every cluster begins with an original whose copy comes first in the alphabet.
    await owner.furnish('prod');
    await site.cli('env', 'alias', 'add', 'cloud1-abc');
    await site.cli('db', 'index', 'create', 'goods', 'sku', '--unique', '--sparse', '--wait');
    await owner.deploy('prod', 0);
    await owner.copy('prod', 'dev');
    for (let tag = 1; tag <= (seed === 0 ? 0 : STEPS); tag++) await owner.step(tag);
    const options = [['--keep', owner.pick(['30d', '90d'])], ['--full-at', owner.pick(['any', '03:00+08:00'])], ['--rate-limit', owner.pick(['auto', 'off'])]];
    await site.cli('backup', 'schedule', 'set', '--all', '--full-only', ...options.flat());

    const reached = await owner.reached();
    const listed = await owner.listed();
    t.diagnostic(JSON.stringify({ live: owner.live, deleted: owner.deleted, reached }));
    assert.ok(Object.values(reached).some(Boolean) && listed[`Functions/List ${owner.live[0]}`].status === undefined);
    await retry(async () => assert.ok((await site.value('backup', 'schedule', 'show')).environments.every(({ until }) => until)));
    await retry(() => site.cli('backup', 'create', '--all'));
    await saveByPage(PAGES[0], site);
    await destroy(site);

    const plan = await run(BINARY, ['recovery', 'restore', FILE], { env: { YUNBASE_RECOVERY_PASSPHRASE: PASSPHRASE } });
    assert.equal(plan.status, 6, plan.stderr);
    assert.deepEqual(plan.stderr.match(/(?<=^create environment )\S+/gm).sort(), owner.live.toSorted());
    for (const line of [...Object.values(NAMED), new RegExp(`not in a backup .*: ${SIGNING_KEYS}`)]) assert.match(plan.stderr, line);
    await recoverByPage(PAGES[0], site);
    const recovered = await owner.listed();
    const differing = Object.keys(listed).filter((key) => !isDeepStrictEqual(recovered[key], listed[key]));
    assert.deepEqual(differing.map((key) => `${key}: ${JSON.stringify(listed[key])} became ${JSON.stringify(recovered[key])}`), []);
    assert.deepEqual(await owner.reached(), reached);
    if (seed === 0) assert.equal(reached['cloud1-abc'], 'prod');
  });
}
