'use strict';
// Checks what the files of release 0.7.0 hold besides the contents of 0.2.0. It extends the checks of 0.6.0.

const assert = require('node:assert/strict');
const { retry } = require('../../lib/wait');
const client = require('../client');
const { COPY_ENV, DELETED_ENV, ENV, FUTURE_ENV } = require('../release-0.2.0/content');
const { cli, execute, rpc } = require('../release-0.2.0/operator');
const { columns } = require('../release-0.3.0/checks');
const { withOutside } = require('../release-0.3.0/outside');
const { recoveryFileIn } = require('../release-0.4.0/recovery');
const previous = require('../release-0.6.0/checks');
const content = require('./content');
const requests = require('./requests');

/** @typedef {import('../release-0.3.0/checks').Checks} Checks */

const { ARTICLE, ARTICLE_VERSIONS, DIGEST, PARCEL, TEAS } = content;
const { call, delayedCalls, find, update } = requests;
const env = FUTURE_ENV;

/** The notes that the functions have written, among the given ones. @type {(...notes: string[]) => Promise<unknown[]>} */
const written = async (...notes) => columns(await find('notes', { note: { $in: notes } }), 'note').flat();

/** @type {(target: string, name: string, text: string) => Promise<void>} */
const awaitLogged = (target, name, text) => retry(async () => assert.ok(JSON.stringify(await cli('fn', 'logs', name, '--env', target)).includes(text), text));

/** The cluster and its backups have these. @type {Checks} */
const added = {
  'the read-only key only reads, and its idempotency key is taken': async ({ readOnlyKey }) => {
    const token = client.apiKey(readOnlyKey);
    assert.deepEqual((await client.execute(token, env, { find: { collection: 'teas' } })).found.documents, [TEAS.stored]);
    await assert.rejects(client.execute(token, env, { insert: { collection: 'teas', documents: [{}] } }), /read-only|only read/);
    await assert.rejects(requests.createReadOnlyKey(), /NAME_EXISTS/);
  },

  'the policy, the functions and the form have their new settings': async () => {
    const { settings } = await rpc('Policies/GetPolicy', { env });
    assert.partialDeepStrictEqual(Object.fromEntries(columns(settings, 'name', 'value')), content.POLICY);
    const { functions } = await rpc('Functions/List', { env });
    const configs = Object.fromEntries(functions.map((/** @type {any} */ { name, version }) => [name, version.config]));
    for (const [name, repeatable] of Object.entries(content.FUNCTIONS)) assert.equal(configs[name].repeatable, repeatable, name);
    const { name, collection, kinds, filter } = content.TRIGGER;
    assert.deepEqual(columns(configs.clerk.changes, 'name', 'collection', 'kinds', 'filter', 'retries'), [[name, collection, kinds, filter, undefined]]);
    const { rows } = await rpc('Forms/ListFormRows', { env, collection: 'tickets', targetsOf: content.REFERENCE_FIELD.name });
    assert.deepEqual(rows, [{ _id: ARTICLE._id, title: ARTICLE_VERSIONS[1].title }]);
  },

  'the rules allow one change of one field, and a collection without rules is closed': async () => {
    assert.deepEqual((await execute({ getAccess: { collection: 'parcels' } }, env)).described.documents[0].access, content.RULES);
    const { access_token: token, sub } = await client.auth(env, 'signin/anonymously');
    const read = () => client.rest(token, `${client.documentsRoute('parcels')}/${PARCEL._id}`);
    const denied = { code: 'DATABASE_PERMISSION_DENIED' };
    await assert.rejects(client.rest(token, client.documentsRoute('teas')), denied);
    await assert.rejects(read(), denied);
    await update('parcels', PARCEL._id, { $set: { roles: { [sub]: 'reader' } } });
    for (const $set of [{ state: 'lost' }, { state: 'shipped', label: 'cup' }]) {
      assert.equal((await requests.updateFromWeb(token, ['parcels', PARCEL._id], { $set })).code, denied.code);
    }
    await requests.updateFromWeb(token, ['parcels', PARCEL._id], { $set: { state: 'shipped' } });
    assert.partialDeepStrictEqual(await read(), { ...PARCEL, state: 'shipped' });
  },

  'the paused copy has both delayed calls': async (expected) => {
    const fields = ['id', 'function', 'sender', 'event', 'addedAtMs', 'dueAtMs'];
    assert.deepEqual(columns(await delayedCalls(COPY_ENV), ...fields), columns(expected.delayedCalls, ...fields));
  },

  'the erased user stays banned, and the unlinked WeChat account gets no next user': () => withOutside(async () => {
    await assert.rejects(requests.signInFromBannedDevice(), { code: 'user_blocked' });
    await assert.rejects(client.auth(env, 'signin/with/provider', await requests.wechatGrant(content.UNLINKED_OPENID)), { code: 'unavailable' });
  }),

  'the base of the workbook keeps a later change, and the finished merge and the unfinished import are known': async ({ importSeed }) => {
    const { rows, skipped } = await cli('db', 'import', 'teas', requests.workbookIn(__dirname), '--conflict', 'merge', '--env', env);
    assert.deepEqual([rows, skipped, await find('teas')], [1, 1, [TEAS.stored]]);
    await assert.rejects(rpc('Bulk/BeginMerge', { env, collection: 'teas', workbook: DIGEST, rows: DIGEST }), { code: 'already_exists' });
    assert.equal((await rpc('Bulk/BeginImport', { env, collection: 'teas', key: DIGEST })).idSeed, importSeed);
  },
};

/** Backups lack the logs and the history. The checks that run functions are here too, so that they run once. @type {Checks} */
const folder = {
  'the feed resumes, and has the whole images of the large document': async ({ feedPosition }) => {
    const { changes } = await requests.readFeed({ collection: 'articles', after: feedPosition }, ARTICLE_VERSIONS.length - 1);
    assert.deepEqual(changes.map(({ before }) => before), ARTICLE_VERSIONS.slice(0, -1));
    assert.deepEqual(changes.map(({ document }) => document), ARTICLE_VERSIONS.slice(1));
  },

  'the history has the large array in part, and its changes are undone': async () => {
    const { changes } = await rpc('History/ListDocumentChanges', { env, collection: 'articles', document: { _id: ARTICLE._id } });
    const updates = changes.filter((/** @type {any} */ { kind }) => kind === 'update');
    assert.deepEqual(updates.map((/** @type {any} */ { before, after, partialArrays }) => [before, after, partialArrays]), [
      [{ lines: [ARTICLE.lines[7]] }, { lines: [] }, ['lines']],
      [{ lines: [] }, { lines: ['appended'] }, ['lines']],
      [{ title: ARTICLE.title }, { title: ARTICLE_VERSIONS[1].title }, []],
    ]);
    await rpc('History/Undo', { env, collection: 'articles', operations: columns(updates, 'operation').flat() });
    assert.deepEqual(await find('articles'), [ARTICLE]);
  },

  'the new commands in the Raft log are applied once': async ({ revision }) => {
    assert.deepEqual(await written('fenced'), ['fenced']);
    assert.deepEqual(await find('tickets', { state: 'paid' }), [{ _id: 'paid', state: 'paid', marks: ['repeated'] }, { _id: 'skipped', state: 'paid' }]);
    await assert.rejects(execute({ insert: { collection: 'tickets', documents: [{}] } }, env), /state/);
    assert.equal(await requests.revisionOf('tickets'), revision);
  },

  'a call that was cut off after an effect runs again only if its function is repeatable': async () => {
    await assert.rejects(call('clerk', { note: 'cut-off-clerk' }, 2), { code: 'OUTCOME_UNKNOWN' });
    await call('repeater', { note: 'cut-off-repeater' }, 2);
    assert.deepEqual(await written('cut-off-clerk', 'cut-off-repeater'), ['cut-off-clerk', 'cut-off-repeater', 'cut-off-repeater']);
  },

  'the overdue delayed call runs, and the held one stays': async ({ delayedCalls: [held] }) => {
    await retry(async () => assert.deepEqual(columns(await delayedCalls(ENV), 'id', 'held'), [[held.id, true]]));
    await awaitLogged(ENV, 'reminder', content.DELAYED_NOTE);
  },

  'the trigger runs only for the document that comes to match': async () => {
    for (const _id of ['paid', 'unpaid']) await update('tickets', _id, { $set: { state: 'paid', isSeen: true } });
    await retry(async () => assert.deepEqual(await written('paid', 'skipped', 'unpaid'), ['unpaid']));
  },
};

/** DELETED_ENV has these when it has come back. @type {Checks} */
const undeleted = {
  'the moved trigger gives its backlog to the former function, and a new change to the present one': async () => {
    await rpc('Policies/UpdatePolicy', { env: DELETED_ENV, set: [{ name: 'triggers', value: 'true' }] });
    await awaitLogged(DELETED_ENV, 'listener', content.BACKLOG_ID);
    // The former function gets all changes until the trigger has started.
    await execute({ insert: { collection: content.BACKLOG_TRIGGER.collection, documents: [{ _id: 'after-the-move' }] } }, DELETED_ENV);
    await awaitLogged(DELETED_ENV, 'successor', 'after-the-move');
  },
};

module.exports = {
  ...previous,
  backedUp: { ...previous.backedUp, ...added },
  cluster: { ...previous.cluster, ...added, ...folder },
  level: 6,
  recoveryFile: recoveryFileIn(__dirname),
  undeleted,
};
