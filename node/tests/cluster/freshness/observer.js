'use strict';
// Sends the probes of facts to nodes, and judges every answer.

const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { retry } = require('../../lib/wait');
const { NONE } = require('./app');
const { send } = require('./client');

/** @typedef {import('../../lib/cluster').Node} Node */
/** @typedef {import('./app').Fact} Fact */
/** @typedef {import('./app').Probe} Probe */

/** The statuses of a request that was decided against the caller. */
const DENIALS = [401, 403, 404];
/** A function that passes on such a decision has only its message. */
const NESTED_DENIAL = /does not accept calls from|does not exist; deploy it/;
/** The only address that functions may reach. */
const GATE_HOST = '127.0.0.2';

/** Whether a probe is served under a value. @param {unknown} value @param {Probe} probe */
const admits = (value, probe) => (probe.shows ? value !== NONE : value === probe.needs);

class Observer {
  /** @type {string[]} */
  violations = [];
  counts = { served: 0, denied: 0, undecided: 0, servedAfterHold: 0 };
  /** @type {Promise<unknown>[]} */
  #pending = [];
  /** What releases the held call of each node. @type {Map<Node, () => unknown>} */
  #held = new Map();

  /** @param {Node[]} nodes The cluster's own list, which may grow. */
  constructor(nodes) {
    this.nodes = nodes;
  }

  /** @param {Node} node @param {Fact} fact @param {Probe} probe */
  #describe(node, fact, probe) {
    return `${fact.name}, ${probe.name} on node ${this.nodes.indexOf(node) + 1}`;
  }

  /**
   * Judges a request that counts as sent now.
   * @param {Node} node @param {Fact} fact @param {Probe} probe @param {Promise<import('./client').Reply>} reply
   */
  #judge(node, fact, probe, reply) {
    const permitted = fact.history.permitted(node.server);
    const answer = reply.then(({ status, body }) => {
      const isServed = status === 200 && !body.failure;
      const isDenied = DENIALS.includes(status) || NESTED_DENIAL.test(body.message);
      const value = isServed ? (probe.shows ? probe.shows(body) : probe.needs) : undefined;
      this.counts[isServed ? 'served' : isDenied ? 'denied' : 'undecided']++;
      if (isServed ? !permitted().includes(value) : isDenied && permitted().every((one) => admits(one, probe))) {
        const decision = isServed ? `served under "${value}"` : `denied with ${status} ${JSON.stringify(body)}`;
        this.violations.push(`${this.#describe(node, fact, probe)}: ${decision}, but the state is one of ${JSON.stringify(permitted())}`);
      }
      return { status, body, isServed, isDenied, value, probe };
    });
    this.#pending.push(answer);
    return answer;
  }

  /** @param {Node} node @param {Fact} fact @param {Probe} probe */
  #probe(node, fact, probe) {
    const { sent, reply } = send(node, probe.request);
    return { sent, answer: this.#judge(node, fact, probe, reply) };
  }

  /** Starts a call on each node, and holds it at a server of its own. It then reads, and must see all changes before its release. @param {Fact} fact */
  async hold(fact) {
    assert.ok(fact.held);
    for (const node of this.nodes) {
      const gate = http.createServer().unref();
      await once(gate.listen(0, GATE_HOST), 'listening');
      const probe = fact.held(`http://${GATE_HOST}:${/** @type {import('node:net').AddressInfo} */ (gate.address()).port}`);
      const { reply } = send(node, probe.request);
      const [, response] = await Promise.race([once(gate, 'request'), reply.then(() => [])]);
      gate.close();
      this.#held.set(node, async () => {
        const answer = this.#judge(node, fact, probe, reply);
        response?.setHeader('connection', 'close').end();
        if ((await answer).isServed) this.counts.servedAfterHold++;
      });
    }
  }

  /** @param {Node[]} nodes */
  release(nodes) {
    for (const node of nodes) {
      this.#held.get(node)?.();
      this.#held.delete(node);
    }
  }

  /** Sends each probe once to each node. @param {Node[]} nodes @param {Fact[]} facts */
  ask(nodes, facts) {
    const all = nodes.flatMap((node) => facts.flatMap((fact) => fact.probes().map((probe) => this.#probe(node, fact, probe))));
    return { sent: Promise.all(all.map(({ sent }) => sent)), answers: Promise.all(all.map(({ answer }) => answer)) };
  }

  /**
   * Keeps asking each node for as long as `work` runs, so that requests race with it.
   * @template T @param {Node[]} nodes @param {Fact[]} facts @param {() => Promise<T>} work
   */
  async during(nodes, facts, work) {
    let isOver = false;
    const loops = nodes.map(async (node) => {
      while (!isOver) for (const fact of facts) await this.ask([node], [fact]).answers;
    });
    this.#pending.push(...loops);
    return work().finally(() => (isOver = true));
  }

  /** Waits for all answers, and fails if any was a violation. */
  async check() {
    while (this.#pending.length > 0) await Promise.all(this.#pending.splice(0));
    assert.deepEqual(this.violations, []);
  }

  /**
   * Waits until every node has decided every probe as the latest values demand: served it, or denied it.
   * That warms whatever a node caches, and from then on its process may not go back.
   * @param {Fact[]} facts
   */
  async settle(facts) {
    await this.check();
    await Promise.all(this.nodes.map(async (node) => {
      for (const fact of facts) {
        const { latest } = fact.history;
        await Promise.all(fact.probes().map((probe) => retry(async () => {
          const { status, body, isDenied, value } = await this.#probe(node, fact, probe).answer;
          const isRight = admits(latest.value, probe) ? value === latest.value : isDenied;
          assert.ok(isRight || this.violations.length > 0, `${this.#describe(node, fact, probe)} does not follow "${latest.value}": ${status} ${JSON.stringify(body)}`);
        }, { intervalMs: 100 })));
        latest.knownTo.add(node.server);
      }
    }));
    await this.check();
  }
}

module.exports = { GATE_HOST, Observer };
