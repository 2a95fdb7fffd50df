'use strict';
// The table of state as the server's source declares it, and the documents that a running cluster has for each of its rows.

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');

/** @typedef {import('./shop').Shop} Shop */
/** @typedef {{name: string, home: string, isBackedUp: boolean, restore: string, copy: string, emptied?: string, user: string}} Row */
/** @typedef {Record<string, any[]>} State Documents by collection. */

const ROOT = path.join(__dirname, '../../../..');
const ROW = /^ +row\("(.+?)", (\w+)(?:\(".+?"\))?, (\w+).*?, (RollBack|Merge|Keep|Revocable|KeepSecret|Custom), (\w+)(?:\("(.+?)"\))?, (\w+)/;

/** @type {Row[]} */
const TABLE = fs.readFileSync(path.join(ROOT, 'node/common/base/src/state/table.rs'), 'utf8').split('\n').filter((line) => /^ +row\(/.test(line)).map((line) => {
  const [, name, home, backup, restore, copy, argument, user] = line.match(ROW) ?? assert.fail(`cannot parse ${line}`);
  return { name, home, isBackedUp: ['Yes', 'Decrypted'].includes(backup), restore, copy, emptied: copy === 'Without' ? argument : undefined, user };
});
const BACKED_UP = TABLE.filter((row) => row.isBackedUp);

/**
 * Decodes BSON. Dates become numbers, and binary values become text, so that a search finds what they hold.
 * @param {Buffer} bytes
 * @returns {Record<string, any>}
 */
function decode(bytes) {
  /** @type {Record<string, any>} */
  const document = {};
  for (let at = 4; bytes[at] !== 0;) {
    const [type, nameEnd] = [bytes[at], bytes.indexOf(0, at + 1)];
    const rest = bytes.subarray(nameEnd + 1);
    const length = rest.length < 4 ? 0 : rest.readInt32LE();
    /** The size and the value. @type {Record<number, () => [number, unknown]>} */
    const readers = {
      1: () => [8, rest.readDoubleLE()],
      2: () => [4 + length, rest.toString('utf8', 4, 3 + length)],
      3: () => [length, decode(rest)],
      4: () => [length, Object.values(decode(rest))],
      5: () => [5 + length, rest.toString('latin1', 5, 5 + length)],
      8: () => [1, rest[0] === 1],
      9: () => [8, Number(rest.readBigInt64LE())],
      10: () => [0, null],
      16: () => [4, length],
      18: () => [8, Number(rest.readBigInt64LE())],
    };
    const [size, value] = readers[type]?.() ?? assert.fail(`BSON type ${type} is not supported`);
    document[bytes.toString('utf8', at + 1, nameEnd)] = value;
    at = nameEnd + 1 + size;
  }
  return document;
}

/** All documents of a collection, also of a system collection. @param {Shop} shop @param {string} collection @param {string} [env] */
async function read(shop, collection, env = shop.site.env) {
  /** @type {any[]} */
  const found = [];
  let after = '';
  do {
    const { documents = [], next } = await shop.rpc('BackupData/ReadDocuments', { env, collection, after });
    for (const { document } of documents) found.push(decode(Buffer.from(document, 'base64')));
    after = next;
  } while (after);
  return found;
}

/** No command lists these. @param {string} name @returns {(shop: Shop) => Promise<any[]>} */
const carried = (name) => async (shop) => {
  const { settings } = await shop.rpc('BackupData/ReadChanges', { env: '_cluster' });
  return decode(Buffer.from(settings, 'base64')).documents[name] ?? [];
};

/** @type {(rows: any[] | undefined, field: string) => any[]} */
const identified = (rows, field) => (rows ?? []).map((row) => ({ _id: row[field], ...row }));

/** How to read each collection of the cluster that backups have. @type {Record<string, (shop: Shop, env: string) => Promise<any[]>>} */
const READERS = {
  policies: async (shop, env) => (await shop.rpc('Policies/GetPolicy', { env })).settings.map((/** @type {any} */ { name, value }) => ({ _id: name, value })),
  aliases: async (shop, env) => ((await shop.rpc('Aliases/ListAliases', { env })).aliases ?? []).map((/** @type {string} */ _id) => ({ _id })),
  keys: async (shop, env) => identified((await shop.rpc('Cluster/ListKeys')).keys, 'secretId').filter((key) => key.env === env),
  forms: async (shop, env) => identified((await shop.rpc('Forms/ListForms', { env })).forms, 'collection').map((form) => ({ ...form, env: undefined })),
  async operator_wechat_settings(shop, env) {
    const { app } = await shop.rpc('WechatSignIn/GetWechatSignIn');
    return app?.env === env ? [{ _id: 'app', ...app }] : [];
  },
  operators: async (shop) => identified((await shop.rpc('Operators/ListOperators')).operators, 'name'),
  operator_wechat_links: carried('operator_wechat_links'),
  revoked_keys: carried('revoked_keys'),
  audit: (shop) => read(shop, 'audit', '_cluster'),
  alert_receivers: async (shop) => identified((await shop.rpc('Alerts/ListAlertReceivers')).receivers, 'name'),
  async backup_schedule(shop) {
    const { schedule } = await shop.rpc('Backups/GetBackupSchedule');
    return schedule ? [{ _id: 'schedule', ...schedule }] : [];
  },
};

/** Fields that the node or a restore changes for its own bookkeeping. @type {Record<string, string[]>} */
const VOLATILE = {
  '_sys.erasures': ['first_subject'],
  '_sys.function_changes': ['position'],
  '_sys.pay_lookups': ['due_ms', 'failures', 'last_error'],
  '_sys.usage': ['used'],
  alert_receivers: ['pending', 'lastAttemptAtMs', 'lastError'],
};

/** No restore brings these back, because they are named by a position in the change log. */
const OUTCOME_OF_TRIGGER = /^system\/[^/]+\/change:/;

/** The documents of all rows that backups have, sorted by id. @param {Shop} shop @param {string} [env] @returns {Promise<State>} */
async function stateOf(shop, env = shop.site.env) {
  return Object.fromEntries(await Promise.all(BACKED_UP.map(async ({ name, home }) => {
    assert.ok(home === 'Environment' || READERS[name], `READERS lacks ${name}`);
    const documents = await (home === 'Environment' ? read(shop, name, env) : READERS[name](shop, env));
    for (const document of documents) for (const field of VOLATILE[name] ?? []) delete document[field];
    return [name, documents.filter(({ _id }) => !OUTCOME_OF_TRIGGER.test(_id)).sort((a, b) => String(a._id).localeCompare(b._id))];
  })));
}

/** Audit logs also record the restore, and reading them. */
const isLog = (/** @type {string} */ name) => /\baudit$/.test(name);
/** A restore drops the outcomes of triggers, because another change log has the same positions. */
const isLasting = (/** @type {any} */ { _id }) => !/^system\/[^/]+\/change:/.test(String(_id));

/**
 * Compares all rows at once, so that a failure shows each row that differs.
 * @param {State} state
 * @param {(row: Row) => any[] | undefined} expectedOf `undefined` leaves a row out.
 */
function assertRows(state, expectedOf) {
  /** @type {[State, State]} */
  const [actual, expected] = [{}, {}];
  for (const row of BACKED_UP) {
    const documents = expectedOf(row)?.filter(isLasting);
    if (!documents) continue;
    const ids = new Set(documents.map(({ _id }) => _id));
    const found = state[row.name].filter(isLasting).filter(({ _id }) => !isLog(row.name) || ids.has(_id));
    if (JSON.stringify(found) !== JSON.stringify(documents)) [actual[row.name], expected[row.name]] = [found, documents];
  }
  assert.deepEqual(actual, expected);
}

/** A policy with other values. @param {any[]} policy @param {Record<string, string>} values */
const withSettings = (policy, values) => policy.map(({ _id, value }) => ({ _id, value: values[_id] ?? value }));

module.exports = { BACKED_UP, ROOT, TABLE, assertRows, read, stateOf, withSettings };
