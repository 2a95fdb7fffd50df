'use strict';
// No request is decided by older state than the manual allows, while a cluster grows from one node to three and its nodes are paused,
// cut off and restarted. YUNBASE_SEEDS=FIRST-LAST chooses the runs. A seed determines the steps, but not the timing of the nodes.
//
// For a request that is sent after a change was acknowledged:
//
// 1. No node serves a session that was signed out or revoked, or whose user was disabled or deleted (auth-and-rules.md, "End users").
// 2. No node applies the earlier access rule (auth-and-rules.md, "Rule expressions").
// 3. No node returns the earlier document (architecture.md, "Guarantees to clients"). That includes a function that was already
//    running, and reads after an outside server has answered it.
// 4. The earlier version of a function, or a deleted one, does not run on the node that confirmed the change, and after 2 seconds on
//    no node (security.md; architecture.md, "Overview").
// 5. The earlier invoke rule or list of `callers` applies on no node (security.md). That a function is closed because it sends
//    sign-in codes must only arrive on each node, whose process must not go back.
// 6. A node that has been cut off for 2 seconds accepts no call (security.md).
// 7. A restore is such a change of all that it takes back (restoring.md, "What a restore keeps"), and a move changes nothing.
// 8. If the nested call of an answered first attempt wrote, later attempts get its result and do not run (function-runtime.md,
//    "Numbered attempts").
//
// A denial is a decision too, and needs a permitted state that denies the request. Any other failure violates nothing. Instead, before
// and after each round, every node must decide every kind of request as the latest state demands, however often it has to be asked.

const assert = require('node:assert/strict');
const { createHash } = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');
const { scratch } = require('../lib/programs');
const { until } = require('../lib/wait');
const { Site } = require('../lib/operator');
const { App, WAYS } = require('./freshness/app');
const { send } = require('./freshness/client');
const { Network } = require('./freshness/network');
const { GATE_HOST, Observer } = require('./freshness/observer');
const { FUNCTION_LAG_MS } = require('./freshness/oracle');

const [FIRST, LAST = FIRST] = (process.env.YUNBASE_SEEDS ?? (process.env.YUNBASE_TEST_FULL ? '1-2' : '1')).split('-').map(Number);
const PORT = 23100;
const FOLDER = path.join(scratch, String(PORT));
/** A node that is both stopped and cut off comes back while it is still cut off, with nothing but its old state. */
const FAULTS = {
  'cut off': { isCut: true },
  paused: { signal: 'SIGSTOP' },
  'paused and cut off': { signal: 'SIGSTOP', isCut: true },
  killed: { signal: 'SIGKILL' },
  'killed and cut off': { signal: 'SIGKILL', isCut: true },
};
const ROUNDS = ['change', 'restore', 'restore', 'move', 'move'];

class Run {
  site = new Site(PORT, { groups: 4, functions_allowed_networks: [`${GATE_HOST}/32`] });
  nodes = this.site.nodes;
  network = new Network(this.nodes);
  observer = new Observer(this.nodes);
  app = new App(this.site, (topic, options) => this.choose(topic, options));
  facts = Object.values(this.app.facts);
  /** How often each option of each topic was chosen. */
  chosen = {};
  group = 1;
  #draws = 0;

  constructor(seed, log) {
    Object.assign(this, { seed, log });
    this.site.variables.YUNBASE_BACKUP_REPO = path.join(FOLDER, 'repository');
  }

  pick(choices) {
    return choices[createHash('sha256').update(`${this.seed}/${this.#draws++}`).digest().readUInt32BE() % choices.length];
  }

  shuffled(choices) {
    const rest = [...choices];
    return choices.map(() => rest.splice(this.pick([...rest.keys()]), 1)[0]);
  }

  /** Picks among the options that were chosen least often, so that a short run has them all. */
  choose(topic, options) {
    const counts = (this.chosen[topic] ??= {});
    const least = Math.min(...options.map((option) => counts[option] ?? 0));
    const option = this.pick(options.filter((one) => (counts[one] ?? 0) === least));
    counts[option] = least + 1;
    return option;
  }

  async addNode() {
    const { site, nodes } = this;
    site.settings.peer_advertise = await this.network.listen(PORT + 1 + nodes.length, nodes.length);
    await (nodes.length === 0 ? site.bootstrap({ bootstrap_preset: 'open' }) : site.join());
  }

  /** Warms every node with the state that the next round changes. A later attempt could make a node store a missing outcome. */
  warm() {
    return this.observer.settle(this.facts.filter((fact) => fact !== this.app.facts.outcome));
  }

  /** Ends a round, and prepares the next. */
  async settle() {
    const node = this.pick(this.nodes);
    await this.observer.settle(this.facts);
    assert.ok(await this.app.writesOfOrder(node) <= 1, 'a nested call has written twice');
    await this.app.prepare(node);
    await this.warm();
  }

  /** Changes each fact through one of `healthy`, and asks them and `others` at once. */
  async change(healthy, others = []) {
    for (const fact of this.shuffled(this.facts.filter(({ change }) => change))) {
      await this.observer.during(healthy, [fact], () => this.app.change(fact, this.pick(healthy)));
      this.observer.ask(others, [fact]);
      await this.observer.ask(healthy, [fact]).answers;
    }
  }

  async move(healthy) {
    this.group = 3 - this.group;
    const [node, target] = [this.pick(healthy), { env: this.site.env, group: this.group }];
    await this.observer.during(healthy, this.facts, () => until(async () => {
      await send(node, this.app.rpc('Placement/MoveEnvironment', target)).reply;
      const { moves } = await this.app.succeed(node, this.app.rpc('Placement/ListMoves', {}));
      return moves.every(({ state }) => state !== 'moving') && (await this.status(node)).environments?.includes(target.env);
    }, { timeoutMs: 120_000, intervalMs: 200 }));
  }

  /** Of the environment's group. */
  async status(node) {
    return (await this.app.succeed(node, this.app.rpc('Cluster/Status', {}))).groups[this.group];
  }

  /** The cluster may later return the group to the leader that it prefers. */
  makeLeader(node) {
    const id = this.nodes.indexOf(node) + 1;
    return until(async () => {
      const leader = Number((await this.status(node)).leader);
      if (leader !== id) await send(this.nodes[leader - 1], this.app.rpc('Cluster/TransferLeader', { group: this.group, node: id })).reply;
      return leader === id;
    }, { intervalMs: 200 });
  }

  /** Runs `work` on the other nodes while `victim` has a fault. The victim is asked during the fault, and as soon as it ends. */
  async withFault(name, victim, work) {
    const [{ signal, isCut }, { network, observer, facts }] = [FAULTS[name], this];
    const healthy = this.nodes.filter((node) => node !== victim);
    if (isCut) network.cut(victim);
    if (signal === 'SIGKILL') await victim.server.kill();
    else if (signal) victim.server.child.kill(signal);
    await work(healthy, signal ? [] : [victim]);

    const endedAt = performance.now();
    observer.release(healthy);
    await observer.ask(healthy, facts).answers;
    await until(() => performance.now() >= endedAt + FUNCTION_LAG_MS);
    if (signal === 'SIGKILL') {
      // It cannot become ready while it is cut off, so that is awaited below.
      this.site.restart(victim).catch(() => {});
      await until(() => fetch(`http://127.0.0.1:${victim.http}/healthz`));
    }
    // A paused node finds these requests before it has heard from the others.
    observer.release([victim]);
    const { sent, answers } = observer.ask([victim], facts);
    await sent;
    victim.server.child.kill('SIGCONT');
    const calls = (await answers).filter(({ probe }) => probe.request.route.startsWith('/v1/functions/'));
    if (isCut) {
      await until(() => network.held > 0);
      assert.deepEqual(calls.filter(({ isServed }) => isServed).map(({ probe }) => probe.request.route), [], 'calls were served while cut off');
      network.heal();
      observer.ask([victim], facts);
    }
    await victim.server.ready(`http://127.0.0.1:${victim.http}`);
  }

  /** Changes all facts, does so after a move, or restores them. Without `fault`, all nodes stay healthy. */
  async round(kind, fault, victim, leads) {
    this.log(fault ? `${kind} while node ${this.nodes.indexOf(victim) + 1}${leads ? ', asked to lead,' : ''} is ${fault}` : kind);
    let restore;
    if (kind === 'restore') {
      restore = await this.app.backUp(this.pick(this.nodes));
      await this.change(this.nodes);
      await this.settle();
    }
    if (leads) {
      await this.makeLeader(victim);
      await this.warm();
    }
    const work = async (healthy, others) => {
      if (kind === 'move') await this.move(healthy);
      if (!restore) return this.change(healthy, others);
      await this.observer.during(healthy, this.facts, () => restore(this.pick(healthy)));
      this.observer.ask(others, this.facts);
    };
    await this.observer.hold(this.app.facts.data);
    await (fault ? this.withFault(fault, victim, work) : work(this.nodes, []));
    this.observer.release(this.nodes);
    await this.settle();
  }

  /** Adds a node. Meanwhile the first one keeps changing a document, and all that have joined are asked for it. */
  async grow() {
    const { app, nodes, observer } = this;
    this.log(`node ${nodes.length + 1} joins`);
    let hasGrown = false;
    const growth = this.addNode().then(() => nodes.length === 3 && this.site.grow(0)).finally(() => (hasGrown = true));
    const changes = async () => {
      while (!hasGrown) {
        await app.change(app.facts.data, nodes[0]);
        await observer.ask(nodes, [app.facts.data]).answers;
      }
    };
    await Promise.all([growth, changes()]);
    await this.settle();
  }

  async run() {
    const { app, nodes } = this;
    await this.addNode();
    await app.create(nodes[0]);
    await app.prepare(nodes[0]);
    await this.settle();
    for (const kind of this.shuffled(['restore', 'move'])) await this.round(kind);

    // A sole member reads without a round, but not before it has replayed its log.
    this.log('change, and restart the only node');
    await this.change(nodes);
    await this.observer.check();
    await nodes[0].server.kill();
    await this.observer.during(nodes, this.facts, () => this.site.restart(nodes[0]));
    await this.settle();

    // The first node remains the only voter, which the second must not take for its own state.
    await this.grow();
    await this.round('change', 'paused and cut off', nodes[1], false);
    // Now the first node, whose process was once a sole member, can be outvoted.
    await this.grow();
    await this.round('change', this.choose('fault', ['cut off', 'paused and cut off']), nodes[0], true);

    for (const kind of this.shuffled(ROUNDS)) await this.round(kind, this.choose('fault', Object.keys(FAULTS)), this.pick(nodes), this.pick([true, false]));
    await this.observer.settle(this.facts);
  }

  async remove() {
    await Promise.all(this.nodes.map(({ server }) => server.kill()));
    this.network.close();
    fs.rmSync(FOLDER, { recursive: true, force: true });
  }
}

for (let seed = FIRST; seed <= LAST; seed++) {
  test(`seed ${seed}`, async (t) => {
    const run = new Run(seed, (step) => t.diagnostic(step));
    t.after(() => run.remove());
    await run.run();
    t.diagnostic(JSON.stringify(run.observer.counts));
    assert.ok(run.observer.counts.servedAfterHold > 0, 'no held call was served');
    for (const [topic, options] of Object.entries({ ...WAYS, fault: Object.keys(FAULTS) })) {
      assert.deepEqual(Object.keys(run.chosen[topic]).sort(), options.toSorted(), `the choices of ${topic}`);
    }
  });
}
