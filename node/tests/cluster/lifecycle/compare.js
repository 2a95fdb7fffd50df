'use strict';
// Compares the node with the model, over HTTP.

const { isDeepStrictEqual } = require('node:util');
const { FUNCTION, NAMES, REFUSED } = require('./model');
const { claims, refusal } = require('./system');

/** @typedef {import('./model').Model} Model */
/** @typedef {import('./system').System} System */

/**
 * @param {string} check What is compared. Shrinking keeps it the same.
 * @param {string} subject
 * @param {unknown} actual
 * @param {unknown} expected
 */
function expect(check, subject, actual, expected) {
  if (isDeepStrictEqual(actual, expected)) return;
  throw Object.assign(new Error(`${check} of ${subject}: expected ${JSON.stringify(expected)}, got ${JSON.stringify(actual)}`), { check });
}

/** One field of all rows, sorted. @param {any[] | undefined} rows @param {string} field */
const column = (rows, field) => (rows ?? []).map((row) => row[field]).sort();

/** @param {System} system @param {Model} model */
async function compareNames(system, model) {
  const listed = async (/** @type {string} */ method) => column((await system.rpc(method)).environments, 'name');
  expect('environments', 'the cluster', await listed('Cluster/ListEnvironments'), Object.keys(model.live).sort());
  expect('deleted environments', 'the cluster', await listed('Deletions/ListDeletedEnvironments'), Object.keys(model.disk.deleted).sort());
  for (const name of NAMES.alias.filter((alias) => !model.live[alias])) {
    const reached = await system.auth(name, 'signin/anonymously').then((credentials) => claims(credentials).aud, refusal);
    const target = model.resolve(name);
    expect('target', `the name ${name}`, reached, model.live[target] ? target : REFUSED);
  }
}

/** @param {System} system @param {string} env @param {import('./model').Environment} expected */
async function compareData(system, env, { collections, dropped, files }) {
  const { described } = await system.execute(env, { listCollections: {} });
  expect('collections', env, column(described.documents, 'name').filter((name) => !name.startsWith('_sys.')), Object.keys(collections).sort());
  for (const [collection, { mode, documents }] of Object.entries(collections)) {
    const { found } = await system.execute(env, { find: { collection, sort: { _id: 1 }, limit: 0 } });
    const stored = Object.keys(documents).sort().map((_id) => {
      const { value, owner } = documents[_id];
      return { _id, value: String(value), ...(owner && { _openid: system.uids[owner] }) };
    });
    expect('documents', `${env}.${collection}`, found.documents ?? [], stored);
    const [{ access }] = (await system.execute(env, { getAccess: { collection } })).described.documents;
    expect('rules', `${env}.${collection}`, access.mode ?? 'PRIVATE', mode);
  }
  const listed = await system.rpc('Deletions/ListDroppedCollections', { env });
  expect('dropped collections', env, column(listed.collections, 'name'), column(dropped, 'name'));
  for (const file of NAMES.file) {
    expect('content', `${env}/${file}`, await system.request(`/storage/${env}/${file}`).catch(refusal), files[file] ?? REFUSED);
  }
}

/** @param {System} system @param {string} env @param {import('./model').Environment} expected */
async function compareAuthority(system, env, { users, sessions, ticketKeys, aliases, triggers }) {
  expect('aliases', env, (await system.rpc('Aliases/ListAliases', { env })).aliases.sort(), Object.keys(aliases).sort());
  const { keys } = await system.rpc('Auth/ListTicketKeys', { env });
  expect('ticket keys', env, column(keys, 'privateKeyId'), column(ticketKeys.map((id) => system.created[id]), 'privateKeyId'));

  // The checks sign in too, so users and sessions that no step has created are ignored.
  /** @type {{users?: any[]}} */
  const listed = await system.rpc('Auth/ListUsers', { env, limit: 1000 });
  const state = (/** @type {{disabled?: boolean} | undefined} */ user) => (user ? { disabled: Boolean(user.disabled) } : 'absent');
  for (const [id, uid] of Object.entries(system.uids)) {
    expect('state', `user ${id} in ${env}`, state(listed.users?.find((user) => user.uid === uid)), state(users[id]));
    if (!users[id]) continue;
    const open = column((await system.rpc('Auth/ListSessions', { env, uid })).sessions, 'id');
    const known = Object.keys(system.created).filter((step) => open.includes(system.created[step]?.session)).map(Number);
    expect('sessions', `user ${id} in ${env}`, known.sort(), column(sessions.filter(({ user }) => user === Number(id)), 'id'));
  }
  /** @type {{settings: any[]}} */
  const { settings } = await system.rpc('Policies/GetPolicy', { env });
  expect('triggers', env, settings.find(({ name }) => name === 'triggers').value, String(triggers));
}

/** @param {System} system @param {string} env @param {import('./model').Environment} expected */
async function compareFeatures(system, env, { version, forms, payments }) {
  const called = await system.request(`/v1/functions/${FUNCTION}?env=${env}`, {}, `${system.secretId}.${system.secretKey}`).then((result) => result.version, refusal);
  expect('function', env, called, version ?? REFUSED);
  /** @type {{forms?: any[]}} */
  const listed = await system.rpc('Forms/ListForms', { env });
  expect('forms', env, Object.fromEntries((listed.forms ?? []).map(({ collection, title, editors = [] }) => [collection, { title, editors }])), forms);
  // A notice may move from the first list to the second meanwhile.
  const pending = column((await system.rpc('Wechat/ListPayNotices', { env })).notices, 'outTradeNo');
  const finished = column(column((await system.rpc('Payments/ListFinishedPayNotices', { env })).notices, 'notice'), 'outTradeNo');
  expect('payments', env, [...new Set([...pending, ...finished])].sort(), Object.keys(payments).sort());
}

/** Uses every access token and secret key that was ever issued. @param {System} system @param {Model} model */
async function compareAccess(system, model) {
  for (const { id, env } of model.tokens) {
    const user = model.caller(id);
    const uid = await system.request('/auth/v1/user/me', undefined, system.created[id].access_token).then(({ sub }) => sub, refusal);
    expect('user', `token ${id} of ${env}`, uid, user ? system.uids[user] : REFUSED);
    for (const name of NAMES.collection) {
      const collection = model.live[env]?.collections[name];
      if (user && !collection) continue;
      const read = await system.asUser(id, name).then(({ list }) => column(list, '_id'), refusal);
      expect('readable documents', `${env}.${name} with token ${id}`, read, user ? model.readable(user, collection) : REFUSED);
    }
  }
  for (const { id, env } of model.keys) {
    const outcome = await system.rpc('Storage/List', { env }, system.created[id]).then(() => 'accepted', refusal);
    expect('use', `key ${id} of ${env}`, outcome, model.live[env]?.keys.includes(id) ? 'accepted' : REFUSED);
  }
}

/** Throws at the first difference. @param {System} system @param {Model} model */
async function compare(system, model) {
  await compareNames(system, model);
  for (const [env, expected] of Object.entries(model.live)) {
    await compareData(system, env, expected);
    await compareAuthority(system, env, expected);
    await compareFeatures(system, env, expected);
  }
  await compareAccess(system, model);
}

module.exports = { compare, expect };
