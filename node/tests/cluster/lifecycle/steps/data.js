'use strict';
// Steps that change collections, documents, rules and files.

const { expect } = require('../compare');
const { REFUSED } = require('../model');
const { refusal } = require('../system');

/** @typedef {import('../model').Model} Model */
/** @typedef {import('../steps').Step} Step */

/** @param {Model} model @param {Step} step */
const collectionOf = (model, { env, collection }) => model.live[env]?.collections[collection];
/** @param {Model} model @param {Step} step */
const usersMayWrite = (model, step) => ['PRIVATE', 'READONLY'].includes(collectionOf(model, step).mode);
/** @param {Model} model @param {Step} step */
const droppedAt = (model, { env, collection }) => model.live[env]?.dropped.findIndex(({ name }) => name === collection) ?? -1;
/** @param {Model} model @param {Step} step */
const takeDropped = (model, step) => model.live[step.env].dropped.splice(droppedAt(model, step), 1)[0].collection;

/** Identifies the last dropped collection of a name. @param {import('../system').System} system @param {Step} step */
async function dropped(system, { env, collection }) {
  const { collections } = await system.rpc('Deletions/ListDroppedCollections', { env });
  return { env, id: collections.find((/** @type {any} */ { name }) => name === collection).id };
}

/** @type {Record<string, import('../steps').Kind>} */
const KINDS = {
  createCollection: {
    weight: 3,
    takes: ['env', 'collection'],
    when: (model, step) => model.live[step.env] && !collectionOf(model, step),
    run: (system, { env, collection }) => system.execute(env, { createCollection: { collection } }),
    apply: (model, { env, collection }) => (model.live[env].collections[collection] = { mode: 'PRIVATE', documents: {} }),
  },
  renameCollection: {
    weight: 2,
    takes: ['env', 'collection', 'to'],
    when: (model, step) => collectionOf(model, step) && !model.live[step.env].collections[step.to] && !model.live[step.env].forms[step.collection],
    run: (system, { env, collection, to }) => system.execute(env, { renameCollection: { collection, to } }),
    apply(model, { env, collection, to }) {
      const { collections } = model.live[env];
      collections[to] = collections[collection];
      delete collections[collection];
    },
  },
  dropCollection: {
    weight: 3,
    takes: ['env', 'collection'],
    when: (model, step) => collectionOf(model, step) && !model.live[step.env].forms[step.collection],
    run: (system, { env, collection }) => system.execute(env, { dropCollection: { collection } }),
    apply: (model, { env, collection }) => model.drop(env, collection),
  },
  undoDrop: {
    weight: 5,
    takes: ['env', 'collection', 'to'],
    when: (model, step) => droppedAt(model, step) >= 0 && !model.live[step.env].collections[step.to],
    run: async (system, step) => system.rpc('Deletions/RestoreCollection', { ...(await dropped(system, step)), name: step.to }),
    apply: (model, step) => (model.live[step.env].collections[step.to] = takeDropped(model, step)),
  },
  purgeCollection: {
    weight: 2,
    takes: ['env', 'collection'],
    when: (model, step) => droppedAt(model, step) >= 0,
    run: async (system, step) => system.rpc('Deletions/PurgeCollection', await dropped(system, step)),
    apply: takeDropped,
  },
  setRules: {
    weight: 4,
    takes: ['env', 'collection', 'mode'],
    when: collectionOf,
    run: (system, { env, collection, mode }) => system.execute(env, { setAccess: { collection, access: { mode } } }),
    apply: (model, step) => (collectionOf(model, step).mode = step.mode),
  },
  write: {
    weight: 4,
    takes: ['env', 'collection', 'document'],
    when: collectionOf,
    run: (system, { id, env, collection, document }) =>
      system.execute(env, { update: { collection, filter: { _id: document }, update: { $set: { value: String(id) } }, upsert: true } }),
    apply: (model, step) => (collectionOf(model, step).documents[step.document] = { value: step.id }),
  },
  writeAsUser: {
    weight: 4,
    takes: ['env', 'collection', 'token'],
    when: (model, step) => collectionOf(model, step) && model.caller(step.token),
    async run(system, step, model) {
      const { id, token, collection } = step;
      const outcome = await system.asUser(token, collection, { data: [{ _id: `u${id}`, value: String(id) }] }).then(() => 'accepted', refusal);
      expect('write', `token ${token}`, outcome, usersMayWrite(model, step) ? 'accepted' : REFUSED);
    },
    apply(model, step) {
      if (usersMayWrite(model, step)) collectionOf(model, step).documents[`u${step.id}`] = { value: step.id, owner: model.caller(step.token) };
    },
  },
  remove: {
    weight: 2,
    takes: ['env', 'collection', 'document'],
    when: (model, step) => collectionOf(model, step)?.documents[step.document],
    run: (system, { env, collection, document }) => system.execute(env, { remove: { collection, filter: { _id: document } } }),
    apply: (model, step) => delete collectionOf(model, step).documents[step.document],
  },
  putFile: {
    weight: 3,
    takes: ['env', 'file'],
    when: (model, { env }) => model.live[env],
    run: (system, { id, env, file }) => system.putFile(env, file, id),
    apply: (model, { id, env, file }) => (model.live[env].files[file] = id),
  },
  deleteFile: {
    weight: 2,
    takes: ['env', 'file'],
    when: (model, { env, file }) => model.live[env]?.files[file],
    run: (system, { env, file }) => system.rpc('Storage/Delete', { env, path: file }),
    apply: (model, { env, file }) => delete model.live[env].files[file],
  },
};

module.exports = KINDS;
