'use strict';
// What a cluster and its backups must contain, and what each caller may read. Plain data, without I/O or time.
// Everything that a step creates is identified by the id of that step.

/** The pools are small, so that names are reused. */
const NAMES = {
  env: ['shop', 'blog', 'copy'],
  alias: ['shop', 'blog', 'copy', 'legacy'],
  collection: ['pay', 'notes'],
  document: ['a', 'b', 'c'],
  file: ['a.txt', 'b.txt'],
  username: ['alice', 'bobby'],
  mode: ['PRIVATE', 'READONLY', 'ADMINWRITE', 'ADMINONLY'],
  group: [1, 2, 3],
};
const REFUSED = 'refused';
const FUNCTION = 'probe';
/** The operator who edits all forms. */
const EDITOR = 'lin';

/**
 * @typedef {{mode: string, documents: Record<string, {value: number, owner?: number}>}} Collection
 * @typedef {{username?: string, password?: number, resets?: number, disabled: boolean}} User An anonymous user has no name.
 *
 * @typedef {object} Environment
 * @property {number} id
 * @property {Record<string, Collection>} collections
 * @property {{name: string, collection: Collection}[]} dropped Newest first.
 * @property {Record<string, number>} files
 * @property {Record<string, User>} users
 * @property {{id: number, user: number}[]} sessions Those that have not ended.
 * @property {number[]} ticketKeys
 * @property {number[]} keys
 * @property {Record<string, number>} aliases The step that added each.
 * @property {boolean} triggers
 * @property {number} [version] The step that deployed the function.
 * @property {Record<string, {title: string, editors: string[]}>} forms By collection.
 * @property {Record<string, true>} payments By order number.
 * @property {Record<string, User>} removed Users as they were when a deletion or a restore removed them.
 * @property {Record<string, number>} erasures The user of each.
 *
 * @typedef {object} Disk What a rollback takes back.
 * @property {Record<string, Environment>} live
 * @property {Record<string, Environment>} deleted
 * @property {Set<string>} purged
 * @property {Record<string, string>} pinned A name that led to a purged environment leads to no other until it is added again.
 * @property {boolean} isScheduled
 * @property {number[]} history The moments that lead to this state.
 */

/** @param {Environment} environment @param {number | string} id @param {number} user */
function erase(environment, id, user) {
  for (const { documents } of [...Object.values(environment.collections), ...environment.dropped.map(({ collection }) => collection)]) {
    for (const name of Object.keys(documents)) if (documents[name].owner === user) delete documents[name];
  }
  delete environment.users[user];
  delete environment.removed[user];
  environment.sessions = environment.sessions.filter((session) => session.user !== user);
  environment.erasures[id] = user;
}

class Model {
  /** @type {Disk} */
  disk = { live: {}, deleted: {}, purged: new Set(), pinned: {}, isScheduled: false, history: [] };
  /** @type {Disk | undefined} */
  image;
  /** The moments that must be restorable, oldest first. @type {{id: number, env: string, content: Environment}[]} */
  moments = [];
  /** The last restorable moment of each name, unless a schedule may have passed it. @type {Record<string, number>} */
  newest = {};
  wasCloned = false;
  /** Whether a rollback has undone a revocation. A restore repeats it only if a backup has seen it, which the model cannot tell. */
  hasLostRevocation = false;
  /** All access tokens that were ever issued. @type {{id: number, env: string, issuer: number, user: number}[]} */
  tokens = [];
  /** All secret keys that were ever issued. @type {{id: number, env: string}[]} */
  keys = [];
  /** All names that an environment ever had. @type {Set<string>} */
  usedNames = new Set();
  /** The erasures that the backups of each name may have. @type {Record<string, Set<string>>} */
  erasuresEver = {};

  get live() {
    return this.disk.live;
  }

  /** @param {string} name @param {number} id @param {Partial<Environment>} [content] */
  create(name, id, content) {
    const empty = { collections: {}, files: {}, users: {}, sessions: [], ticketKeys: [], keys: [], triggers: true, forms: {}, payments: {}, removed: {}, erasures: {} };
    this.live[name] = { ...empty, ...content, id, dropped: [], aliases: {} };
    this.disk.purged.delete(name);
    this.usedNames.add(name);
  }

  /** @param {string} env @param {string} name */
  drop(env, name) {
    const { collections, dropped } = this.live[env];
    if (collections[name]) dropped.unshift({ name, collection: collections[name] });
    delete collections[name];
  }

  /** The id of a user, or 0. @param {string} env @param {string} username */
  userId(env, username) {
    return Number(Object.entries(this.live[env]?.users ?? {}).find(([, user]) => user.username === username)?.[0] ?? 0);
  }

  /** The user as whom an access token acts, if it is valid. @param {number} id */
  caller(id) {
    const token = this.tokens.find((one) => one.id === id);
    const env = token && this.live[token.env];
    return env?.id === token?.issuer ? env?.sessions.find((session) => session.id === id)?.user : undefined;
  }

  /** The ids of the documents that a user may read. @param {number} user @param {Collection} collection */
  readable(user, { mode, documents }) {
    if (mode === 'ADMINONLY') return REFUSED;
    return Object.keys(documents).filter((id) => mode !== 'PRIVATE' || documents[id].owner === user).sort();
  }

  /** The environments that an alias may lead to, live or deleted, by precedence. @param {string} alias */
  holders(alias) {
    const all = { ...this.live, ...this.disk.deleted };
    const holders = Object.keys(all).filter((env) => all[env].aliases[alias] && (this.disk.pinned[alias] ?? env) === env);
    return holders.sort((a, b) => all[a].aliases[alias] - all[b].aliases[alias]);
  }

  /** The environment that a name leads to, live or deleted. @param {string} name */
  resolve(name) {
    return this.live[name] || this.disk.deleted[name] ? name : this.holders(name)[0];
  }

  /** Records the present as a restorable moment. @param {string} env @param {number} id */
  backUp(env, id) {
    this.moments.push({ id, env, content: structuredClone(this.live[env]) });
    this.newest[env] = id;
    this.disk.history.push(id);
  }

  /** Whether a restore may ask for a timeline. @param {string} env @param {number} [id] */
  isDisputed(env, id = this.newest[env]) {
    return this.wasCloned || !this.disk.history.includes(id);
  }

  /** A copy of what a moment holds. @param {string} env @param {number} [id] */
  contentAt(env, id = this.newest[env]) {
    return structuredClone(this.moments.find((moment) => moment.env === env && moment.id === id)?.content);
  }

  /** A schedule adds moments at times that the model does not know. @param {number} id The current step. */
  advanceSchedule(id) {
    for (const [env, { erasures }] of Object.entries(this.live)) this.erasuresEver[env] = new Set([...this.erasuresEver[env] ?? [], ...Object.keys(erasures)]);
    if (!this.disk.isScheduled) return;
    this.newest = Object.fromEntries(Object.entries(this.newest).filter(([, moment]) => moment === id));
  }

  /** Takes the disk back to its image. */
  rollBack() {
    const image = /** @type {Disk} */ (this.image);
    const [before, after] = [this.disk, image].map(({ live, deleted }) => [...Object.values(live), ...Object.values(deleted)]);
    const credentials = (/** @type {Environment} */ one) => [...one.sessions.map(({ id }) => id), ...one.ticketKeys, ...one.keys];
    const revocations = (/** @type {Environment} */ one) => Object.entries({ ...one.removed, ...one.users })
      .filter(([, { disabled, resets }]) => disabled || resets).map(([uid, { disabled, resets }]) => `${uid}/${disabled}/${resets}`);
    const [valid, known] = [before.flatMap(credentials), after.flatMap(revocations)];
    this.hasLostRevocation ||= after.flatMap(credentials).some((id) => !valid.includes(id)) || before.flatMap(revocations).some((one) => !known.includes(one));
    const forms = (/** @type {Environment[]} */ all) => all.flatMap((one) => Object.entries(one.forms).map((form) => JSON.stringify([one.id, form])));
    this.hasLostRevocation ||= forms(after).some((form) => !forms(before).includes(form));
    Object.assign(this.disk, structuredClone(image));
  }

  /** The environments whose revocations a restore keeps, by rising precedence. @param {string} env @param {string} target */
  presents(env, target) {
    return [this.live[env] ?? this.disk.deleted[env], this.live[target]].filter(Boolean);
  }

  /**
   * Whether the outcome of a restore is known. It is not if only a backup that was made at an unknown time may have an erasure.
   * @param {{env: string, target?: string, moment?: number}} step
   */
  isRestorable({ env, target = env, moment }) {
    const content = this.contentAt(env, moment);
    return content && !this.hasLostRevocation && [...this.erasuresEver[env] ?? []].every((id) => [content, ...this.presents(env, target)].some(({ erasures }) => erasures[id]));
  }

  /**
   * What a moment holds, after the later erasures. The target learns of these.
   * @param {{env: string, target: string, moment?: number}} step
   */
  erasedContent({ env, target, moment }) {
    const content = /** @type {Environment} */ (this.contentAt(env, moment));
    for (const [id, user] of this.presents(env, target).flatMap(({ erasures }) => Object.entries(erasures))) {
      if (content.erasures[id]) continue;
      erase(content, id, user);
      if (this.live[target]) this.live[target].erasures[id] = user;
    }
    return content;
  }

  /**
   * Restores a whole environment. The revocations of the source's namesake and of the target stay in force.
   * @param {{id: number, env: string, target: string, moment?: number}} step
   */
  restore({ id, env, target, moment }) {
    const content = this.erasedContent({ env, target, moment });
    const present = this.live[target];
    const authority = structuredClone(present ?? this.live[env] ?? this.disk.deleted[env] ?? (this.disk.purged.has(env) ? { sessions: [], ticketKeys: [] } : content));
    const { users } = content;
    for (const known of this.presents(env, target)) {
      for (const [uid, user] of Object.entries(users)) {
        const now = known.users[uid] ?? known.removed[uid] ?? user;
        users[uid] = { ...((now.resets ?? 0) >= (user.resets ?? 0) ? now : user), disabled: now.disabled || user.disabled };
      }
    }
    const formsWithoutEditors = Object.fromEntries(Object.entries(content.forms).map(([name, form]) => [name, { ...form, editors: [] }]));
    if (present) {
      for (const [uid, user] of Object.entries(present.users)) if (!users[uid]) present.removed[uid] = user;
      // Another environment gives its records only to one that has none.
      for (const records of /** @type {const} */ (['payments', 'removed', 'erasures'])) {
        if (target === env || Object.keys(present[records]).length === 0) Object.assign(present, { [records]: { ...content[records], ...present[records] } });
      }
      if (target !== env || content.id !== present.id) present.forms = { ...formsWithoutEditors, ...present.forms };
      for (const name of Object.keys(present.collections)) this.drop(target, name);
      const sessions = present.sessions.filter(({ user }) => users[user]?.disabled === false && users[user].resets === present.users[user].resets);
      Object.assign(present, { collections: content.collections, files: content.files, version: content.version, users, sessions });
      present.triggers &&= target === env;
    } else {
      const sessions = content.sessions.filter((session) => authority.sessions.some((live) => live.id === session.id));
      const ticketKeys = content.ticketKeys.filter((key) => authority.ticketKeys.includes(key));
      // Keys and editors return only with an environment that a disk rollback has lost.
      const access = target === env && !this.disk.purged.has(env) ? {} : { keys: [], forms: formsWithoutEditors };
      this.create(target, id, { ...content, users, sessions, ticketKeys, ...access, triggers: false });
    }
    if (present && target === env) return;
    for (const alias of [...Object.keys(content.aliases), env]) {
      if (alias !== target) this.live[target].aliases[alias] ??= id;
    }
  }
}

exports.EDITOR = EDITOR;
exports.FUNCTION = FUNCTION;
exports.Model = Model;
exports.NAMES = NAMES;
exports.REFUSED = REFUSED;
exports.erase = erase;
