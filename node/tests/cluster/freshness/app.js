'use strict';
// The environment under test: its pieces of state, the requests that show each, and the changes to them.

const assert = require('node:assert/strict');
const { retry } = require('../../lib/wait');
const { send } = require('./client');
const { FUNCTION_LAG_MS, History } = require('./oracle');

/** @typedef {import('../../lib/cluster').Node} Node */
/** @typedef {import('./client').Request} Request */
/** @typedef {{uid: string, token: string}} User */
/**
 * A request that is served only under one value, `needs`, or whose answer `shows` the value.
 * @typedef {{name: string, request: Request, needs?: unknown, shows?: (body: any) => unknown}} Probe
 */
/**
 * A piece of state. `change` returns its next value, and the request that sets it. `held` returns a call that waits for the URL `gate`.
 * @typedef {{name: string, history: History, probes: () => Probe[], change?: () => Change, held?: (gate: string) => Probe}} Fact
 * @typedef {{value: unknown, request: Request, acknowledged?: (body: any) => void}} Change
 */

/** The value of a revoked session and of a deleted function, under which nothing is served. */
const NONE = 'none';
const RELAYS = ['relay0', 'relay1', 'relay2'];
const SDK = "const cloud = require('wx-server-sdk');\ncloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });\n";
const RELAY = `${SDK}exports.main = async ({ name }) => (await cloud.callFunction({ name, data: {} })).result;`;
const ECHO = 'exports.main = async () => ({});';
const FUNCTIONS = {
  ...Object.fromEntries(RELAYS.map((name) => [name, RELAY])),
  echo: ECHO,
  ruled: ECHO,
  listed: ECHO,
  sender: ECHO,
  read: `${SDK}exports.main = async () => (await cloud.database().collection('data').doc('one').get()).data;`,
  held: `${SDK}const query = async () => (await cloud.database().collection('data').doc('one').get()).data;
  exports.main = async ({ gate, way }) => {
    const read = way === 'query' ? query : async () => (await cloud.callFunction({ name: 'read', data: {} })).result;
    await read();
    await new Promise((resolve, reject) => require('http').get(gate, (response) => response.resume().on('end', resolve)).on('error', reject));
    return read();
  };`,
  write: `${SDK}exports.main = async ({ key, way }) => {
    if (way === 'deep') return cloud.callFunction({ name: 'write', data: { key } });
    await cloud.database().collection('runs').add({ data: { key } });
    if (way === 'failing') throw new Error('after the write');
  };`,
  order: `${SDK}exports.main = async ({ key, way }) => {
    const written = cloud.callFunction({ name: 'write', data: { key, way } }).catch(() => {});
    if (way !== 'unawaited') await written;
    if (way === 'before a read') await cloud.callFunction({ name: 'read', data: {} });
    return { run: require('crypto').randomUUID() };
  };`,
};
/** The choices that a run must make, each at least once. */
const WAYS = {
  session: ['sign out', 'revoke', 'disable', 'delete'],
  function: ['deploy', 'roll back', 'delete'],
  'held read': ['query', 'nested call'],
  'nested write': ['plain', 'deep', 'failing', 'unawaited', 'before a read'],
};

class App {
  /** Rules admit one of them at a time. @type {User[]} */
  #users = [];
  /** Those whose sessions are revoked, the newest last. @type {User[]} */
  #guests = [];
  /** Of the function `versioned`. @type {{number: string, label: string}[]} */
  #versions = [];
  /** @type {{key: string, way: string, run: string, attempts: number} | undefined} */
  #order;
  #serial = 0;

  /**
   * @param {import('../../lib/operator').Site} site
   * @param {(topic: string, options: string[]) => string} choose
   */
  constructor(site, choose) {
    this.site = site;
    this.choose = choose;
    this.key = `${site.secretId}.${site.secretKey}`;
    this.facts = {
      session: this.#session(),
      data: this.#data(),
      rule: this.#rule(),
      function: this.#function(),
      invoke: this.#invoke(),
      callers: this.#callers(),
      sender: this.#sender(),
      outcome: this.#outcome(),
    };
  }

  /** @param {string} method @param {object} body @returns {Request} */
  rpc(method, body) {
    return { route: `/yunbase.v1.${method}`, token: this.key, body };
  }

  /** @param {string} method @param {object} body */
  #inEnv(method, body) {
    return this.rpc(method, { env: this.site.env, ...body });
  }

  /** @param {Record<string, string>} settings */
  #policy(settings) {
    return this.#inEnv('Policies/UpdatePolicy', { set: Object.entries(settings).map(([name, value]) => ({ name, value })) });
  }

  /** @param {string} name @param {string} text */
  #deploy(name, text) {
    return this.#inEnv('Functions/DeploySource', { name, force: true, config: { timeoutS: 60 }, files: [{ path: 'index.js', text }] });
  }

  /** @param {string} collection @param {string} token @returns {Request} */
  #read(collection, token) {
    return { route: `/v1/database/instances/(default)/databases/(default)/collections/${collection}/documents`, token };
  }

  /** @param {string} name @param {string} token @returns {Request} */
  #call(name, token, event = {}) {
    return { route: `/v1/functions/${name}?env=${this.site.env}`, token, body: event };
  }

  /**
   * A call that the receiving node decides, for state that differs between nodes. No node relays a request with `Upgrade`.
   * @param {string} name @param {string} token @returns {Request}
   */
  #callHere(name, token, event = {}) {
    return { ...this.#call(name, token, event), headers: { upgrade: 'none' } };
  }

  /** Repeats a request until it succeeds, and returns its answer. @param {Node} node @param {Request} request */
  succeed(node, request) {
    return retry(async () => {
      const { status, body } = await send(node, request).reply;
      assert.ok(status === 200 && !body.failure, `${request.route}: ${status} ${JSON.stringify(body)}`);
      return body;
    });
  }

  /** @param {Node} node @returns {Promise<User>} */
  async #signIn(node) {
    const { sub, access_token } = await this.succeed(node, { route: `/auth/v1/signin/anonymously?client_id=${this.site.env}`, body: {} });
    return { uid: sub, token: access_token };
  }

  /** The option after the present value, so that a value returns only after all others. @template T @param {History} history @param {T[]} options */
  #next(history, options) {
    return options[(options.indexOf(/** @type {T} */ (history.latest?.value)) + 1) % options.length];
  }

  /** @param {Node} node */
  async create(node) {
    await this.succeed(node, this.#policy({ invoke_triggered: 'false' }));
    for (const collection of ['data', 'ruled', 'runs']) await this.site.cli('db', 'collection', 'create', collection);
    await this.site.cli('rules', 'set', 'data', 'readonly');
    await this.site.cli('db', 'insert', 'ruled', '{}');
    await this.site.deploy(Object.fromEntries(Object.entries(FUNCTIONS).map(([name, source]) => [name, { source }])));
    while (this.#users.length < 3) this.#users.push(await this.#signIn(node));
    for (const fact of Object.values(this.facts)) if (fact.change && fact !== this.facts.session) await this.change(fact, node);
  }

  /** Provides what a round uses up: a session to revoke, and the answered first attempt of a call. @param {Node} node */
  async prepare(node) {
    const { session, outcome } = this.facts;
    const guest = await this.#signIn(node);
    // An earlier session that still lives is no longer asked for.
    this.#guests = [...this.#guests.filter(({ uid }) => uid !== session.history.latest?.value).slice(-1), guest];
    session.history.begin(guest.uid);
    session.history.acknowledge();

    const way = this.choose('nested write', WAYS['nested write']);
    this.#order = await retry(async () => {
      const order = { key: `order-${++this.#serial}`, way, attempts: 0 };
      const { status, body } = await send(node, this.#attempt(order)).reply;
      assert.equal(status, 200, JSON.stringify(body));
      return { ...order, run: body.run };
    });
    outcome.history.begin(this.#order?.run);
    outcome.history.acknowledge();
    await retry(async () => assert.equal(await this.writesOfOrder(node), 1));
  }

  /** @param {{key: string, way: string, attempts: number}} order @returns {Request} */
  #attempt(order) {
    const { key, way } = order;
    return { ...this.#call('order', this.#users[0].token, { key, way }), headers: { 'idempotency-key': key, 'x-yunbase-attempt': String(++order.attempts) } };
  }

  /** How often the nested call of the latest order has written. @param {Node} node @returns {Promise<number>} */
  async writesOfOrder(node) {
    const { found } = await this.succeed(node, this.#inEnv('Data/Execute', { find: { collection: 'runs', filter: { key: this.#order?.key } } }));
    return found.documents?.length ?? 0;
  }

  /**
   * Changes a fact through `node`, and repeats that until it is acknowledged.
   * @param {Fact} fact
   * @param {Node} node
   */
  async change({ history, change }, node) {
    assert.ok(change);
    const { value, request, acknowledged } = change();
    history.begin(value);
    let attempts = 0;
    await retry(async () => {
      const isFirst = ++attempts === 1;
      const { status, body } = await send(node, request).reply;
      const isAlreadyGone = !isFirst && value === NONE && [401, 404].includes(status);
      assert.ok(isAlreadyGone || (status === 200 && !body.failure), `${request.route}: ${status} ${JSON.stringify(body)}`);
      // A repetition may find nothing left to change, and then does not wait for its own node.
      history.acknowledge(isFirst && history !== this.facts.sender.history ? node.server : undefined);
      acknowledged?.(body);
    });
  }

  /**
   * Takes a backup, and returns the function that restores it in place. Sessions, callers, senders and outcomes do not go back,
   * but a user who is newer than the backup loses the session.
   * @param {Node} node
   */
  async backUp(node) {
    const { site, facts } = this;
    /** @type {(through: Node, ...words: string[]) => Promise<unknown>} */
    const backup = (through, ...words) => retry(async () => {
      const { status, stderr } = await site.attempt(['backup', ...words, '--env', site.env], { YUNBASE_TARGET: `http://127.0.0.1:${through.http}` });
      assert.equal(status, 0, stderr);
    }, { intervalMs: 500 });
    await backup(node, 'create');
    const saved = new Map([facts.data, facts.rule, facts.function, facts.invoke].map(({ history }) => [history, history.latest.value]));
    const [versions, guest] = [[...this.#versions], this.#guests.at(-1)];
    return async (/** @type {Node} */ through) => {
      assert.notEqual(this.#guests.at(-1), guest);
      saved.set(facts.session.history, NONE);
      for (const [history, value] of saved) history.begin(value);
      await backup(through, 'restore', '--access', 'backup', '--yes');
      for (const history of saved.keys()) history.acknowledge();
      this.#versions = versions;
    };
  }

  /** @returns {Fact} */
  #session() {
    return {
      name: 'session',
      history: new History(0),
      probes: () => this.#guests.flatMap(({ uid, token }) => [
        { name: 'a read', request: this.#read('data', token), needs: uid },
        { name: 'a call', request: this.#call('echo', token), needs: uid },
      ]),
      change: () => {
        const { uid, token } = this.#guests[this.#guests.length - 1];
        /** @type {Record<string, Request>} */
        const requests = {
          'sign out': { route: `/auth/v1/user/signout?client_id=${this.site.env}`, token, body: {} },
          revoke: this.#inEnv('Auth/RevokeSessions', { uid }),
          disable: this.#inEnv('Auth/SetUserDisabled', { uid, disabled: true }),
          delete: this.#inEnv('Auth/DeleteUser', { uid }),
        };
        return { value: NONE, request: requests[this.choose('session', WAYS.session)] };
      },
    };
  }

  /** @returns {Fact} */
  #data() {
    const [collection, filter] = ['data', { _id: 'one' }];
    return {
      name: 'document',
      history: new History(0),
      probes: () => [
        { name: 'a read with a key', request: this.#inEnv('Data/Execute', { find: { collection, filter } }), shows: ({ found }) => found.documents?.[0].value },
        { name: 'a read of a user', request: this.#read(collection, this.#users[0].token), shows: ({ list }) => list[0]?.value },
        { name: 'a function', request: this.#call('read', this.key), shows: ({ value }) => value },
        { name: 'a nested function', request: this.#call(RELAYS[0], this.#users[0].token, { name: 'read' }), shows: ({ value }) => value },
      ],
      held: (gate) => {
        const way = this.choose('held read', WAYS['held read']);
        return { name: `a held call (${way})`, request: this.#callHere('held', this.#users[0].token, { gate, way }), shows: ({ value }) => value };
      },
      change: () => {
        const value = `value ${++this.#serial}`;
        return { value, request: this.#inEnv('Data/Execute', { update: { collection, filter, update: { $set: { value } }, upsert: true } }) };
      },
    };
  }

  /** @returns {Fact} */
  #rule() {
    const history = new History(0);
    return {
      name: 'access rule',
      history,
      probes: () => this.#users.map(({ uid, token }) => ({ name: 'a read', request: this.#read('ruled', token), needs: uid })),
      change: () => {
        const value = this.#next(history, this.#users.map(({ uid }) => uid));
        const access = { mode: 'CUSTOM', rule: { read: `auth.uid == '${value}'` } };
        return { value, request: this.#inEnv('Data/Execute', { setAccess: { collection: 'ruled', access } }) };
      },
    };
  }

  /** @returns {Fact} */
  #function() {
    const [name, history] = ['versioned', new History(FUNCTION_LAG_MS)];
    const shows = (/** @type {any} */ { label }) => label;
    return {
      name: 'function',
      history,
      probes: () => [
        { name: 'a call with a key', request: this.#callHere(name, this.key), shows },
        { name: 'a call of a user', request: this.#callHere(name, this.#users[0].token), shows },
        { name: 'a nested call', request: this.#callHere(RELAYS[0], this.key, { name }), shows },
      ],
      change: () => {
        const others = this.#versions.filter(({ label }) => label !== history.latest?.value);
        const way = this.choose('function', others.length > 0 ? WAYS.function : ['deploy']);
        if (way === 'roll back') return { value: others[0].label, request: this.#inEnv('Functions/Rollback', { name, number: others[0].number }) };
        if (way === 'delete') return { value: NONE, request: this.#inEnv('Functions/Delete', { name }), acknowledged: () => (this.#versions = []) };
        // Numbers are used again after a deletion or a restore, and labels are not.
        const label = `code ${++this.#serial}`;
        return {
          value: label,
          request: this.#deploy(name, `exports.main = async () => ({ label: '${label}' });`),
          acknowledged: ({ functions }) => this.#versions.push({ number: functions[0].version.number, label }),
        };
      },
    };
  }

  /** @returns {Fact} */
  #invoke() {
    const history = new History(0);
    return {
      name: 'invoke rule',
      history,
      probes: () => this.#users.map(({ uid, token }) => ({ name: 'a call', request: this.#callHere('ruled', token), needs: uid })),
      change: () => {
        const value = this.#next(history, this.#users.map(({ uid }) => uid));
        return { value, request: this.#policy({ 'invoke.ruled': `auth.uid == '${value}'` }) };
      },
    };
  }

  /** @returns {Fact} */
  #callers() {
    const history = new History(0);
    return {
      name: 'callers',
      history,
      probes: () => RELAYS.map((relay) => ({ name: 'a nested call', request: this.#callHere(relay, this.#users[0].token, { name: 'listed' }), needs: relay })),
      change: () => {
        const value = this.#next(history, RELAYS);
        return { value, request: this.#policy({ 'callers.listed': value }) };
      },
    };
  }

  /** A function that sends sign-in codes is closed to users. @returns {Fact} */
  #sender() {
    const history = new History(Infinity);
    return {
      name: 'sender of codes',
      history,
      probes: () => [{ name: 'a call', request: this.#callHere('sender', this.#users[0].token), needs: 'open' }],
      change: () => (history.latest?.value === 'closed'
        ? { value: 'open', request: this.#inEnv('CodeSenders/RemoveCodeSender', { channel: 'sms' }) }
        : { value: 'closed', request: this.#inEnv('CodeSenders/SetCodeSender', { sender: { channel: 'sms', provider: 'function', function: 'sender' } }) }),
    };
  }

  /** @returns {Fact} */
  #outcome() {
    return {
      name: 'outcome',
      history: new History(0),
      probes: () => (this.#order ? [{ name: `a later attempt (${this.#order.way})`, request: this.#attempt(this.#order), shows: ({ run }) => run }] : []),
    };
  }
}

module.exports = { App, NONE, WAYS };
