'use strict';
// Steps that back up, prune and restore. A step that makes moments returns their times by environment.

const { expect } = require('../compare');
const { timelinesAt } = require('../system');

/** @typedef {import('../model').Model} Model */
/** @typedef {import('../steps').Step} Step */
/** @typedef {import('../system').System} System */

/** @param {any[]} backups */
const timesOf = (backups) => Object.fromEntries(backups.map(({ environment, from }) => [environment, from]));
/** @param {Model} model @param {Step} step */
const hasBackup = (model, step) => model.moments.some(({ env }) => env === step.env);
/** Whether the last moment of a name is from its live environment. @param {Model} model @param {string} env */
const isCurrent = (model, env) => model.contentAt(env)?.id === model.live[env].id && !model.isDisputed(env);

/** @param {System} system @param {Step} step @param {Model} model */
async function restore(system, { env, target = env, moment, collection }, model) {
  const made = system.created[moment ?? model.newest[env]];
  const words = ['restore', '--env', env, '--access', 'backup', '--yes'];
  if (target !== env) words.push('--as', target);
  if (moment) words.push('--at', made[env]);
  if (collection) words.push('--collection', collection);
  await system.backup(...words).catch(async (error) => {
    if (error.exit !== 6 || !model.isDisputed(env, moment)) throw error;
    await system.backup(...words, '--timeline', made.timeline ?? timelinesAt(await system.backup('list', '--env', env), made[env])[0]);
  });
}

/** @type {Record<string, import('../steps').Kind>} */
const KINDS = {
  backUp: {
    weight: 3,
    takes: ['env'],
    when: (model, { env }) => model.live[env],
    run: (system, { env }) => system.backup('create', '--env', env).then(timesOf),
    apply: (model, { id, env }) => model.backUp(env, id),
  },
  backUpAll: {
    weight: 1,
    takes: [],
    when: () => true,
    run: (system) => system.backup('create', '--all').then(timesOf),
    apply: (model, { id }) => Object.keys(model.live).forEach((env) => model.backUp(env, id)),
  },
  setSchedule: {
    weight: 1,
    takes: [],
    when: ({ disk }) => !disk.isScheduled,
    run: (system) => system.backup('schedule', 'set', '--all'),
    apply: ({ disk }) => (disk.isScheduled = true),
  },
  removeSchedule: {
    weight: 2,
    takes: [],
    when: ({ disk }) => disk.isScheduled,
    run: (system) => system.rpc('Backups/RemoveBackupSchedule'),
    apply(model) {
      model.disk.isScheduled = false;
      model.newest = {};
    },
  },
  awaitSchedule: {
    weight: 5,
    takes: ['env'],
    when: (model, { env }) => model.disk.isScheduled && model.live[env],
    run: async (system, { env }) => ({ [env]: await system.archived(env) }),
    apply: (model, { id, env }) => model.backUp(env, id),
  },
  restoreInPlace: {
    weight: 4,
    takes: ['env', 'moment'],
    when: (model, step) => model.isRestorable(step) && !model.disk.deleted[step.env],
    run: restore,
    apply: (model, step) => model.restore({ ...step, target: step.env }),
  },
  restoreCopy: {
    weight: 4,
    takes: ['env', 'moment', 'target'],
    when: (model, step) => model.isRestorable(step) && step.target !== step.env && !model.disk.deleted[step.target],
    run: restore,
    apply: (model, step) => model.restore(step),
  },
  restoreCollection: {
    weight: 3,
    takes: ['env', 'moment', 'collection', 'target'],
    // With payments, the restore is refused unless the collection's history reaches the moment.
    when: (model, step) => model.live[step.target] && Object.keys(model.live[step.target].payments).length === 0
      && model.isRestorable(step) && model.contentAt(step.env, step.moment)?.collections[step.collection],
    run: restore,
    apply(model, { env, moment, collection, target }) {
      model.drop(target, collection);
      Object.assign(model.live[target].collections, { [collection]: model.erasedContent({ env, target, moment }).collections[collection] });
    },
  },
  restoreAll: {
    weight: 3,
    takes: [],
    // The result is known if each name is deleted, or purged, or has a known last moment.
    when: (model) => Object.keys(model.live).length > 0 && [...model.usedNames].every((env) =>
      (model.live[env] ? isCurrent(model, env) && model.isRestorable({ env }) : model.disk.deleted[env] || model.disk.purged.has(env))),
    run: (system) => system.backup('restore', '--all', '--access', 'backup', '--yes'),
    apply: (model, { id }) => Object.keys(model.live).forEach((env) => model.restore({ id, env, target: env })),
  },
  pruneNothing: {
    weight: 1,
    takes: ['env'],
    when: hasBackup,
    async run(system, { env }) {
      const [pruned] = await system.backup('prune', '--env', env, '--keep', '7d');
      expect('deleted backups', env, pruned.deleted_backups, 0);
      await system.backup('verify', '--env', env);
    },
  },
  prune: {
    weight: 2,
    takes: ['env'],
    when: hasBackup,
    async run(system, { env }) {
      const reach = async () => Math.max(...(await system.backup('list', '--env', env)).map(({ until }) => Date.parse(until)).filter((end) => end <= Date.now()));
      const before = await reach();
      await system.backup('prune', '--env', env, '--keep', '1s');
      expect('last restorable moment', env, Math.min(await reach(), before), before);
      await system.backup('verify', '--env', env);
    },
    apply(model, { env }) {
      const last = model.moments.findLast((moment) => moment.env === env);
      const isNewest = !model.disk.isScheduled && last?.id === model.newest[env];
      model.moments = model.moments.filter((moment) => moment.env !== env || (moment === last && isNewest));
    },
  },
  drill: {
    weight: 3,
    takes: ['env'],
    when: (model, { env }) => model.live[env] && isCurrent(model, env),
    run: (system, { env }) => system.backup('drill', '--env', env),
  },
};

module.exports = KINDS;
