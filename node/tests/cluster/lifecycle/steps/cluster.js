'use strict';
// Steps that change environments and their names, and that restart the node.

const assert = require('node:assert/strict');
const { NAMES } = require('../model');
const { CLOCK_ERROR_MS } = require('../system');

/** @type {Record<string, import('../steps').Kind>} */
const KINDS = {
  createEnv: {
    weight: 1,
    takes: ['env'],
    when: (model, { env }) => !model.live[env],
    async run(system, { env }, model) {
      const created = system.rpc('Cluster/CreateEnvironment', { name: env });
      if (model.disk.deleted[env]) return assert.rejects(created, /deleted environment/);
      if (model.resolve(env)) return assert.rejects(created, /is an alias of/);
      await created;
      return system.rpc('Policies/UpdatePolicy', { env, preset: 'open' });
    },
    apply: (model, { id, env }) => model.resolve(env) || model.create(env, id),
  },
  deleteEnv: {
    weight: 2,
    takes: ['env'],
    when: (model, { env }) => model.live[env],
    run: (system, { env }) => system.rpc('Deletions/DeleteEnvironment', { name: env }),
    apply({ disk }, { env }) {
      disk.deleted[env] = disk.live[env];
      delete disk.live[env];
    },
  },
  undoDelete: {
    weight: 8,
    takes: ['env'],
    when: ({ disk }, { env }) => disk.deleted[env],
    run: (system, { env }) => system.rpc('Deletions/RestoreEnvironment', { name: env }),
    apply({ disk }, { env }) {
      disk.live[env] = disk.deleted[env];
      delete disk.deleted[env];
    },
  },
  purgeEnv: {
    weight: 4,
    takes: ['env'],
    when: ({ disk }, { env }) => disk.deleted[env],
    run: (system, { env }) => system.rpc('Deletions/PurgeEnvironment', { name: env }),
    apply(model, { env }) {
      for (const name of NAMES.alias.filter((alias) => model.resolve(alias) === env)) model.disk.pinned[name] = env;
      delete model.disk.deleted[env];
      model.disk.purged.add(env);
    },
  },
  addAlias: {
    weight: 3,
    takes: ['env', 'alias'],
    when: (model, { env, alias }) => model.live[env] && alias !== env,
    run: (system, { env, alias }) => system.rpc('Aliases/AddAlias', { env, alias }),
    apply(model, { id, env, alias }) {
      if (model.disk.pinned[alias] && model.holders(alias).length === 0) model.disk.pinned[alias] = env;
      model.live[env].aliases[alias] ??= id;
    },
  },
  removeAlias: {
    weight: 2,
    takes: ['env', 'alias'],
    when: (model, { env, alias }) => model.live[env]?.aliases[alias],
    run: (system, { env, alias }) => system.rpc('Aliases/RemoveAlias', { env, alias }),
    apply: (model, { env, alias }) => delete model.live[env].aliases[alias],
  },
  toggleTriggers: {
    weight: 2,
    takes: ['env'],
    when: (model, { env }) => model.live[env],
    run: (system, { env }, model) => system.rpc('Policies/UpdatePolicy', { env, set: [{ name: 'triggers', value: String(!model.live[env].triggers) }] }),
    apply: (model, { env }) => (model.live[env].triggers = !model.live[env].triggers),
  },
  move: {
    weight: 3,
    takes: ['env', 'group'],
    when: (model, { env }) => model.live[env],
    run: (system, { env, group }) => system.cli('env', 'move', env, '--group', String(group)),
  },
  crash: {
    weight: 2,
    takes: [],
    when: () => true,
    run: (system) => system.nodes[0].server.kill().then(() => system.restart(system.nodes[0])),
  },
  writeWithWrongClock: {
    weight: 2,
    takes: ['env', 'file'],
    when: (model, { env }) => model.live[env],
    run: (system, { id, env, file }, model) => system.withClockAhead(async () => {
      await system.putFile(env, file, id);
      if (model.disk.isScheduled) await system.archived(env, CLOCK_ERROR_MS);
    }),
    apply: (model, { id, env, file }) => (model.live[env].files[file] = id),
  },
  saveDisk: {
    weight: 1,
    takes: [],
    when: () => true,
    run: (system) => system.copyOffline(system.nodes[0].data, system.image),
    apply: (model) => (model.image = structuredClone(model.disk)),
  },
  rollBackDisk: {
    weight: 2,
    takes: [],
    when: (model) => model.image,
    run: (system) => system.copyOffline(system.image, system.nodes[0].data),
    apply(model, { id }) {
      model.advanceSchedule(id);
      model.rollBack();
    },
  },
};

module.exports = KINDS;
