'use strict';
// Steps that grant and revoke access.

const { sign } = require('node:crypto');
const { expect } = require('../compare');
const { REFUSED, erase } = require('../model');
const { claims, refusal } = require('../system');

/** @typedef {import('../model').Model} Model */
/** @typedef {import('../steps').Step} Step */

/** @param {number | undefined} id */
const passwordOf = (id) => `password-${id}`;
/** @param {Model} model @param {Step} step */
const isLive = (model, { env }) => model.live[env];
/** @param {Model} model @param {Step} step */
const userOf = (model, { env, username }) => model.live[env]?.users[model.userId(env, username)];
/** @param {any} credentials */
const withSession = (credentials) => ({ ...credentials, session: claims(credentials).sid });

/** @param {Model} model @param {Step} step @param {number} user */
function beginSession(model, { id, env }, user) {
  model.live[env].sessions.push({ id, user });
  model.tokens.push({ id, env, issuer: model.live[env].id, user });
}

/** @param {Model} model @param {Step} step */
function endSessions(model, { env, username }) {
  model.live[env].sessions = model.live[env].sessions.filter(({ user }) => user !== model.userId(env, username));
}

/** @param {string} env @param {{privateKeyId: string, privateKey: string}} key */
function createTicket(env, { privateKeyId, privateKey }) {
  const parts = [{ alg: 'RS256', typ: 'JWT' }, { env, uid: 'custom', exp: Date.now() + 600_000 }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${privateKeyId}/@@/${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`;
}

/** @type {Record<string, import('../steps').Kind>} */
const KINDS = {
  createUser: {
    weight: 3,
    takes: ['env', 'username'],
    when: (model, step) => isLive(model, step) && !userOf(model, step),
    async run(system, { id, env, username }) {
      system.uids[id] = (await system.rpc('Auth/CreateUser', { env, username, password: passwordOf(id) })).user.uid;
    },
    apply: (model, { id, env, username }) => (model.live[env].users[id] = { username, password: id, disabled: false }),
  },
  signIn: {
    weight: 4,
    takes: ['env', 'username'],
    when: (model, step) => userOf(model, step)?.disabled === false,
    run: (system, step, model) =>
      system.auth(step.env, 'signin', { username: step.username, password: passwordOf(userOf(model, step).password) }).then(withSession),
    apply: (model, step) => beginSession(model, step, model.userId(step.env, step.username)),
  },
  signInAnonymously: {
    weight: 2,
    takes: ['env'],
    when: isLive,
    async run(system, { id, env }) {
      const credentials = await system.auth(env, 'signin/anonymously');
      system.uids[id] = credentials.sub;
      return withSession(credentials);
    },
    apply(model, step) {
      model.live[step.env].users[step.id] = { disabled: false };
      beginSession(model, step, step.id);
    },
  },
  revokeSessions: {
    weight: 2,
    takes: ['env', 'username'],
    when: userOf,
    run: (system, { env, username }) => system.rpc('Auth/RevokeSessions', { env, username }),
    apply: endSessions,
  },
  disableUser: {
    weight: 2,
    takes: ['env', 'username'],
    when: userOf,
    run: (system, { env, username }) => system.rpc('Auth/SetUserDisabled', { env, username, disabled: true }),
    apply(model, step) {
      endSessions(model, step);
      userOf(model, step).disabled = true;
    },
  },
  enableUser: {
    weight: 3,
    takes: ['env', 'username'],
    when: (model, step) => userOf(model, step)?.disabled,
    run: (system, { env, username }) => system.rpc('Auth/SetUserDisabled', { env, username, disabled: false }),
    apply: (model, step) => (userOf(model, step).disabled = false),
  },
  resetPassword: {
    weight: 2,
    takes: ['env', 'username'],
    when: userOf,
    run: (system, { id, env, username }) => system.rpc('Auth/ResetPassword', { env, username, password: passwordOf(id) }),
    apply(model, step) {
      endSessions(model, step);
      const user = userOf(model, step);
      Object.assign(user, { password: step.id, resets: (user.resets ?? 0) + 1 });
    },
  },
  deleteUser: {
    weight: 1,
    takes: ['env', 'username'],
    when: userOf,
    run: (system, { env, username }) => system.rpc('Auth/DeleteUser', { env, username }),
    apply(model, step) {
      endSessions(model, step);
      const [{ users, removed }, user] = [model.live[step.env], model.userId(step.env, step.username)];
      removed[user] = { ...users[user], disabled: true };
      delete users[user];
    },
  },
  eraseUser: {
    weight: 2,
    takes: ['env', 'token'],
    when: (model, { token }) => model.caller(token),
    run: (system, { env, token }) => system.rpc('PersonalData/EraseUser', { env, user: system.created[token].sub }),
    apply: (model, { id, env, token }) => erase(model.live[env], id, Number(model.caller(token))),
  },
  createTicketKey: {
    weight: 1,
    takes: ['env'],
    when: (model, { env }) => model.live[env]?.ticketKeys.length < 2,
    run: (system, { env }) => system.rpc('Auth/CreateTicketKey', { env }),
    apply: (model, { id, env }) => model.live[env].ticketKeys.push(id),
  },
  deleteTicketKey: {
    weight: 2,
    takes: ['env'],
    when: (model, { env }) => model.live[env]?.ticketKeys.length,
    run: (system, { env }, model) => system.rpc('Auth/DeleteTicketKey', { env, privateKeyId: system.created[model.live[env].ticketKeys[0]].privateKeyId }),
    apply: (model, { env }) => model.live[env].ticketKeys.shift(),
  },
  createKey: {
    weight: 2,
    takes: ['env'],
    when: isLive,
    run: (system, { env }) => system.rpc('Cluster/CreateKey', { env }),
    apply(model, { id, env }) {
      model.live[env].keys.push(id);
      model.keys.push({ id, env });
    },
  },
  deleteKey: {
    weight: 2,
    takes: ['env'],
    when: (model, { env }) => model.live[env]?.keys.length,
    run: (system, { env }, model) => system.rpc('Cluster/DeleteKey', { secretId: system.created[model.live[env].keys[0]].secretId }),
    apply: (model, { env }) => model.live[env].keys.shift(),
  },
  // These checks are slow or write to the node, so they do not follow every step.
  tryCredentials: {
    weight: 2,
    takes: ['env'],
    when: isLive,
    async run(system, { env }, model) {
      const { users, sessions, ticketKeys } = model.live[env];
      /** @type {(route: string, body: object) => Promise<string>} */
      const attempt = (route, body) => system.auth(env, route, body).then(() => 'accepted', refusal);
      for (const { username, password, disabled } of Object.values(users).filter((user) => user.username)) {
        expect('sign-in', `${username} in ${env}`, await attempt('signin', { username, password: passwordOf(password) }), disabled ? REFUSED : 'accepted');
      }
      for (const [id, key] of Object.entries(system.created).filter(([, created]) => created?.privateKey)) {
        const outcome = await attempt('signin/custom', { ticket: createTicket(env, key) });
        expect('ticket', `key ${id} in ${env}`, outcome, ticketKeys.includes(Number(id)) ? 'accepted' : REFUSED);
      }
      for (const { id } of model.tokens.filter((token) => !sessions.some((session) => session.id === token.id))) {
        const outcome = await attempt('token', { grant_type: 'refresh_token', refresh_token: system.created[id].refresh_token });
        expect('renewal', `token ${id} in ${env}`, outcome, REFUSED);
      }
    },
  },
};

module.exports = KINDS;
