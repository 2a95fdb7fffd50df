'use strict';
// Draws a sequence of steps from a seed. It consults only the model, so a seed always gives the same sequence.
//
// Independent draws rarely produce the five or more related steps that a fault between features needs. Some draws are
// therefore procedures: outlines of what an operator does, with random arguments and random steps in between.

const { createHash } = require('node:crypto');
const { Model, NAMES } = require('./model');
const { KINDS, advance } = require('./steps');

/** @typedef {import('./steps').Step} Step */

const LENGTH = 55;
const PROCEDURE_CHANCE = 0.1;
const INTERRUPTION_CHANCE = 0.15;
const ARGUMENT_DRAWS_MAX = 20;
const WEIGHTED_KINDS = Object.entries(KINDS).flatMap(([kind, { weight }]) => Array(weight).fill(kind));

class Generator {
  model = new Model();
  /** @type {Step[]} */
  steps = [];
  #draws = 0;

  /** @param {number} seed */
  constructor(seed) {
    this.seed = seed;
  }

  random() {
    return createHash('sha256').update(`${this.seed}/${this.#draws++}`).digest().readUInt32BE() / 2 ** 32;
  }

  /** @template T @param {T[]} choices */
  pick(choices) {
    return choices[Math.floor(this.random() * choices.length)];
  }

  /**
   * Appends a step if it finds possible arguments, and returns its id.
   * @param {string} kind
   * @param {Partial<Step>} [given]
   */
  add(kind, given = {}) {
    for (let draw = 0; draw < ARGUMENT_DRAWS_MAX; draw++) {
      const step = /** @type {Step} */ ({ id: this.steps.length + 1, kind });
      const idsIn = (/** @type {{id: number, env: string}[]} */ all) => all.filter(({ env }) => env === step.env).map(({ id }) => id);
      for (const name of KINDS[kind].takes) {
        /** @type {Record<string, unknown[]>} */
        const pools = { ...NAMES, target: NAMES.env, to: NAMES.collection, token: idsIn(this.model.tokens), moment: [undefined, ...idsIn(this.model.moments)] };
        Object.assign(step, { [name]: name in given ? given[name] : this.pick(pools[name]) });
      }
      if (advance(this.model, step)) return this.steps.push(step);
    }
    return undefined;
  }

  /** Appends steps, with random ones in between. @param {string[]} kinds @param {Partial<Step>} given */
  outline(kinds, given) {
    for (const kind of kinds) {
      if (this.random() < INTERRUPTION_CHANCE) this.add(this.pick(WEIGHTED_KINDS));
      this.add(kind, given);
    }
  }

  /** Always in the same order, as a script does it, so that environments get equal internal numbers. @param {string} env */
  setUp(env) {
    this.add('createEnv', { env });
    for (const collection of NAMES.collection) {
      for (const kind of ['createCollection', 'setRules', 'write']) this.add(kind, { env, collection });
    }
    this.add('signInAnonymously', { env });
  }
}

/** @type {((generator: Generator, env: string) => void)[]} */
const PROCEDURES = [
  function reuseName(generator, env) {
    generator.outline(['deleteEnv', 'purgeEnv'], { env });
    // Another environment takes the group that became free.
    generator.add('createEnv', { env: generator.pick(NAMES.env.filter((name) => name !== env)) });
    generator.setUp(env);
  },
  function revokeAndRestore(generator, env) {
    const given = { env, username: generator.pick(NAMES.username) };
    const [grant, revocation] = generator.pick([['createTicketKey', 'deleteTicketKey'], ['createKey', 'deleteKey'], ['addAlias', 'removeAlias']]);
    generator.outline(['createUser', 'signIn', grant], given);
    const moment = generator.add('awaitSchedule', given) ?? generator.add('backUp', given);
    const userRevocation = generator.pick(['revokeSessions', 'disableUser', 'resetPassword', 'deleteUser']);
    generator.outline([revocation, userRevocation, 'restoreInPlace', 'tryCredentials'], { ...given, moment });
  },
  function eraseAndRestore(generator, env) {
    const token = generator.add('signInAnonymously', { env });
    generator.outline(['writeAsUser', 'deployFunction', 'setForm', 'backUp', 'takePayment', 'eraseUser'], { env, token });
    generator.add(generator.pick(['restoreInPlace', 'restoreCopy', 'restoreCollection']), { env });
  },
  function rollBack(generator, env) {
    generator.outline(['setSchedule', 'saveDisk', 'write', 'putFile', 'awaitSchedule', 'rollBackDisk', 'write', 'awaitSchedule'], { env });
    generator.add('restoreCopy', { env, moment: undefined });
  },
  function loseEnvironment(generator, env) {
    generator.outline(['backUpAll', 'restoreCopy', 'backUpAll', 'deleteEnv'], { env });
    generator.outline([generator.pick(['purgeEnv', 'restoreAll']), generator.pick(['undoDelete', 'restoreAll', 'restoreInPlace'])], { env });
  },
];

/** @param {number} seed */
function generate(seed) {
  const generator = new Generator(seed);
  generator.setUp(NAMES.env[0]);
  generator.pick(PROCEDURES)(generator, NAMES.env[0]);
  while (generator.steps.length < LENGTH) {
    const env = generator.pick(Object.keys(generator.model.live));
    if (generator.random() >= PROCEDURE_CHANCE) generator.add(generator.pick(WEIGHTED_KINDS));
    else if (env) generator.pick(PROCEDURES)(generator, env);
    else generator.setUp(generator.pick(NAMES.env));
  }
  for (const env of NAMES.env) generator.add('tryCredentials', { env });
  return generator.steps;
}

module.exports = { generate };
