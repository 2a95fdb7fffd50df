'use strict';
// What each RPC does about a stale or a repeated request. conditional.test.js sends the requests of all tables but the last.

const { randomBytes } = require('node:crypto');
const path = require('node:path');
const { scratch } = require('../lib/programs');
const { ENV: env, field, grpc } = require('./client');
const { entries } = require('./entries');
const shop = require('./shop');

const { APPID, PASSWORD, base64, callers, execute, formOf, manage, servers } = shop;

/**
 * @typedef {object} Replacing An RPC that takes `If-Match` and `If-None-Match`.
 * @property {[string, object]} read The RPC that gives the revision, and its request.
 * @property {(n: number) => object} message A request about a thing that exists, which differs for each `n` from 0 to 4.
 */

/** @param {keyof ReturnType<typeof shop.settings>} method @returns {any} */
const setting = (method) => shop.settings()[method];
/** @type {[string, object]} */
const FUNCTION = ['Functions/Describe', { env, name: 'edited' }];
/** @type {[string, object]} */
const OPERATORS = ['Operators/ListOperators', {}];
/** @type {[string, object]} */
const SITE = ['Sites/Describe', { env }];

/** In the order in which they can run. @type {Record<string, Replacing>} */
const REPLACING = {
  'Alerts/SetAlertReceiver': { read: ['Alerts/ListAlertReceivers', {}], message: (n) => ({ name: 'duty', url: `${servers.upstream}/${n}` }) },
  'Backups/SetBackupSchedule': {
    read: ['Backups/GetBackupSchedule', {}],
    message: (n) => ({ schedule: { repository: path.join(scratch, 'backups'), environments: ['gallery'], everyS: 3600 + n, keepS: 3600 }, password: PASSWORD }),
  },
  'Restores/SetDrillInterval': { read: ['Restores/ListDrills', {}], message: (n) => ({ everyS: 86_400 + n }) },
  'Restores/SetTransferSettings': { read: ['Restores/GetTransferSettings', {}], message: (n) => ({ settings: { rateLimit: `${n + 10}mbit` } }) },
  'Forms/SetForm': { read: ['Forms/ListForms', { env }], message: (n) => ({ form: { ...formOf(), title: `Goods ${n}` } }) },
  'Operators/SetOperatorRoles': { read: OPERATORS, message: (n) => ({ name: 'colleague', roles: [{ role: n % 2 ? 'viewer' : 'developer', env: ['other', 'gallery', env][n % 3] }] }) },
  'Operators/SetOperatorPassword': { read: OPERATORS, message: (n) => ({ name: 'colleague', password: `${PASSWORD}${n}` }) },
  'WechatSignIn/SetWechatSignIn': { read: ['WechatSignIn/GetWechatSignIn', {}], message: (n) => ({ app: { env, appid: APPID, page: `pages/p${n}` } }) },
  'Policies/UpdatePolicy': { read: ['Policies/GetPolicy', { env }], message: (n) => ({ env, set: [{ name: 'invoke.open', value: `auth.uid == 'u${n}'` }] }) },
  'Upstreams/SetAiProvider': { read: ['Upstreams/ListAiProviders', { env }], message: (n) => ({ env, provider: { name: 'model', baseUrl: `${servers.upstream}/v${n}` } }) },
  'Upstreams/SetService': { read: ['Upstreams/ListServices', { env }], message: (n) => ({ env, service: { name: 'stock', url: servers.upstream, timeoutS: 10 + n } }) },
  'CodeSenders/SetCodeSender': {
    read: ['CodeSenders/ListCodeSenders', { env }],
    message: (n) => ({ env, sender: { ...setting('CodeSenders/SetCodeSender').sender, template: `${n + 1}` }, secret: 'secret' }),
  },
  'Functions/DeploySource': { read: FUNCTION, message: (n) => ({ env, name: 'edited', files: [{ path: 'index.js', text: `exports.main = () => ${n};` }], force: true }) },
  'Functions/Configure': { read: FUNCTION, message: (n) => ({ env, name: 'edited', variables: { N: `${n}` } }) },
  'Functions/Rollback': { read: FUNCTION, message: (n) => ({ env, name: 'edited', number: n === 4 ? 3 : 1 + (n % 2) }) },
  'Sites/Deploy': { read: SITE, message: (n) => ({ env, upload: randomBytes(16).toString('base64'), files: [{ path: 'index.html' }, { path: `${n}.html` }] }) },
  'Sites/Rollback': { read: SITE, message: (n) => ({ env, number: n === 4 ? 3 : 1 + (n % 2) }) },
  'Wechat/SetPayMerchant': { read: ['Wechat/ListPayMerchants', { env }], message: (n) => ({ ...setting('Wechat/SetPayMerchant'), certificateSerial: `ABCDEF${n}` }) },
  'Wechat/SetOpenApiMethod': { read: ['Wechat/ListOpenApiMethods', { env }], message: (n) => ({ env, method: { name: 'shop.open', path: `/shop/${n}`, encoding: 'json' } }) },
  'MessagePush/SetPushApp': { read: ['MessagePush/ListPushApps', { env }], message: (n) => ({ ...setting('MessagePush/SetPushApp'), token: `token${n}` }) },
  'Auth/SetWechat': { read: ['Auth/ListWechat', { env }], message: (n) => ({ ...setting('Auth/SetWechat'), secret: `secret${n}` }) },
};

/** RPCs that remove with `If-Match`: the row above that replaces the same thing, and the request. @type {Record<string, [string, () => object]>} */
const REMOVING = {
  'Alerts/RemoveAlertReceiver': ['Alerts/SetAlertReceiver', () => ({ name: 'duty' })],
  'Backups/RemoveBackupSchedule': ['Backups/SetBackupSchedule', () => ({})],
  'Forms/RemoveForm': ['Forms/SetForm', () => ({ env, collection: 'goods' })],
  'Operators/RemoveOperator': ['Operators/SetOperatorRoles', () => ({ name: 'colleague' })],
  'Upstreams/RemoveAiProvider': ['Upstreams/SetAiProvider', () => ({ env, name: 'model' })],
  'Upstreams/RemoveService': ['Upstreams/SetService', () => ({ env, name: 'stock' })],
  'CodeSenders/RemoveCodeSender': ['CodeSenders/SetCodeSender', () => ({ env, channel: 'sms' })],
  'Functions/Delete': ['Functions/Configure', () => ({ env, name: 'edited' })],
  'Sites/Delete': ['Sites/Deploy', () => ({ env })],
  'Wechat/RemovePayMerchant': ['Wechat/SetPayMerchant', () => ({ env, mchId: setting('Wechat/SetPayMerchant').mchId })],
  'Wechat/RemoveOpenApiMethod': ['Wechat/SetOpenApiMethod', () => ({ env, name: 'shop.open' })],
  'MessagePush/RemovePushApp': ['MessagePush/SetPushApp', () => ({ env, appid: APPID })],
};

/** Operations that take a collection's revision in `If-Match`. Each request differs for `n` 0 and 1. @type {Record<string, (collection: string, n: number) => object>} */
const OF_COLLECTIONS = {
  'Data/Execute set_access': (collection, n) => ({ setAccess: { collection, access: { mode: n ? 'READONLY' : 'ADMINONLY' } } }),
  'Data/Execute set_validator': (collection, n) => ({ setValidator: { collection, schema: { required: [`f${n}`] }, level: 'WARN' } }),
  'Data/Execute rename_collection': (collection, n) => ({ renameCollection: { collection, to: `${collection}_${n}` } }),
  'Data/Execute drop_collection': (collection) => ({ dropCollection: { collection } }),
};

/** RPCs that take `Idempotency-Key`, with the RPC that lists what they create. */
const UNNAMED = {
  'Cluster/CreateKey': 'Cluster/ListKeys',
  'Auth/CreateTicketKey': 'Auth/ListTicketKeys',
  'PublishableKeys/CreatePublishableKey': 'PublishableKeys/ListPublishableKeys',
};

/** @type {(operation: object) => [string, object]} */
const data = (operation) => ['Data/Execute', { env, ...operation }];
const absent = { absent: true };

/**
 * @typedef {object} Creating An RPC that never replaces what has the name, or not with the condition in its request.
 * @property {[string, object]} read The RPC that shows the thing, and its request.
 * @property {(response: any) => unknown} [stable] The part of its response that does not change by itself.
 * @property {() => Promise<any>} [prepare] Its result is passed to `message`.
 * @property {(n: number, prepared: any) => any} message The request for 0 succeeds, and that for 1 would overwrite its work.
 * @property {(message: any) => Promise<import('./client').Reply>} [send] Sends an RPC that has no JSON form.
 */

/** Twice creates something and deletes it. Returns what identifies each. @type {(once: (n: number) => Promise<string>) => Promise<string[]>} */
const twice = async (once) => [await once(0), await once(1)];

/** @type {Record<string, Creating>} */
const CREATING = {
  'Cluster/CreateEnvironment': { read: ['Cluster/ListEnvironments', {}], message: () => ({ name: 'second' }) },
  'Aliases/AddAlias': { read: ['Aliases/ListAliases', { env }], message: () => ({ env, alias: 'former' }) },
  'Auth/CreateUser': { read: ['Auth/ListUsers', { env }], message: (n) => ({ env, username: 'annie', password: `${PASSWORD}${n}` }) },
  'Operators/AddOperator': { read: OPERATORS, message: (n) => ({ name: 'newcomer', password: PASSWORD, roles: [{ role: n ? 'owner' : 'viewer' }] }) },
  'Storage/Put': { read: ['Storage/Stat', { env, path: 'put' }], message: (n) => ({ env, file: { path: 'put', condition: absent }, content: base64(`${n}`) }) },
  'Storage/Copy': { read: ['Storage/Stat', { env, path: 'copy' }], message: (n) => ({ env, from: n ? 'put' : 'id.gif', to: { path: 'copy', condition: absent } }) },
  'FileMoves/MoveFile': { read: ['Storage/Stat', { env, path: 'moved' }], message: (n) => ({ env, from: n ? 'put' : 'copy', to: 'moved' }) },
  'Data/Execute create_collection': { read: data({ listIndexes: { collection: 'notes' } }), message: () => ({ env, createCollection: { collection: 'notes' } }) },
  'Data/Execute insert': { read: data({ find: { collection: 'notes' } }), message: (n) => ({ env, insert: { collection: 'notes', documents: [{ _id: 'a', n }] } }) },
  'Data/Execute rename_collection, to a name in use': {
    read: data({ find: { collection: 'books' } }),
    message: (n) => ({ env, renameCollection: { collection: n ? 'orders' : 'notes', to: 'books' } }),
  },
  'Data/Execute update': {
    read: data({ find: { collection: 'books' } }),
    message: (n) => ({ env, update: { collection: 'books', filter: { _id: 'a', n: 0 }, update: { $set: { n: n + 1 } } } }),
  },
  'Data/Execute create_index': {
    read: data({ listIndexes: { collection: 'books' } }),
    stable: ({ described }) => described.documents.map((/** @type {any} */ index) => index.fields),
    message: (n) => ({ env, createIndex: { collection: 'books', name: 'by_field', fields: [{ path: `f${n}` }] } }),
  },
  'Documents/Execute': {
    read: data({ find: { collection: 'books' } }),
    message: (n) => ({ env, bulkWrite: { items: [{ insert: { collection: 'books', documents: [{ _id: 'b', n }] } }] } }),
  },
  'Forms/SaveFormRow': {
    read: data({ find: { collection: 'goods' } }),
    prepare: async () => (await manage('Forms/SaveFormRow', { env, collection: 'goods', values: { note: 'tea' } })).row,
    message: (n, previous) => ({ env, collection: 'goods', previous, values: { note: `${n}` } }),
  },
  'Functions/Deploy': {
    read: ['Functions/Describe', { env, name: 'based' }],
    prepare: () => manage('Functions/DeploySource', { env, name: 'based', files: [{ path: 'index.js', text: 'exports.main = () => 0;' }] }),
    message: (n) => ({ env, functions: [{ name: 'based', base: 1, config: { timeoutS: 10 + n } }] }),
  },
  'Storage/Commit': {
    read: ['Storage/Stat', { env, path: 'commit' }],
    // An empty file with the condition `absent`. A second commit would give it another version.
    message: () => [field(1, env), field(2, randomBytes(16)), field(3, field(1, 'commit'), field(5, Buffer.from([8, 1])))],
    send: (fields) => grpc(callers['key*'], 'Storage/Commit', ...fields),
  },
  'Storage/Restore': {
    read: ['Storage/Stat', { env, path: 'restored' }],
    prepare: () => twice(async (n) => {
      const { file } = await manage('Storage/Put', { env, file: { path: 'restored' }, content: base64(`${n}`) });
      await manage('Storage/Delete', { env, path: 'restored' });
      return file.version;
    }),
    message: (n, versions) => ({ env, version: versions[n] }),
  },
  'Deletions/RestoreCollection': {
    read: data({ find: { collection: 'restored' } }),
    prepare: () => twice(async (n) => {
      await execute({ createCollection: { collection: `old${n}` } });
      await execute({ insert: { collection: `old${n}`, documents: [{ n }] } });
      await execute({ dropCollection: { collection: `old${n}` } });
      const { collections } = await manage('Deletions/ListDroppedCollections', { env });
      return collections.find((/** @type {any} */ { name }) => name === `old${n}`).id;
    }),
    message: (n, ids) => ({ env, id: ids[n], name: 'restored' }),
  },
};

/** The verbs of RPCs that change nothing. */
const VERBS = /\/(List|Get|Describe|Read|Check|Plan|Test|Verify)(?![a-z])/;

/** All other RPCs, by the reason that they have no request here. */
const OTHERS = {
  'changes nothing': `Cluster/Status Cluster/Digest Cluster/RecentDenials Cluster/JoinToken Data/Watch Doctor/Diagnose Functions/Source Functions/Logs
    Insight/Series Insight/SlowQueries Insight/FunctionFigures Insight/Events Operators/FirstRun Operators/WhoAmI PersonalData/ExportUser
    RestoreData/FindObject Rules/Try Storage/Parameters Storage/Stat Storage/Link Storage/Missing Storage/Usage Traces/SearchFunctionLogs
    list_collections find count list_indexes explain get_access`,
  'removes or ends something by an id that is never used again': `Operators/SignOut Operators/RevokeOperatorSessions PersonalData/EraseUser Auth/DeleteUser
    Auth/RevokeSessions Auth/DeleteTicketKey Cluster/DeleteKey Cluster/RemoveNode JoinTokens/RevokeJoinToken PublishableKeys/DeletePublishableKey
    Deletions/PurgeCollection DeadLetters/DiscardDeadLetters DelayedCalls/CancelDelayedCalls Wechat/DiscardPayNotice Payments/DiscardPayOrder
    RestoreData/CancelRestore Forms/RemoveFormRow`,
  'removes what its request selects: by a filter, a file condition or a path': 'Storage/Delete FilePurge/PurgeFiles remove',
  'removes something that holds no data, whatever it is': 'Aliases/RemoveAlias WechatSignIn/UnlinkWechat drop_index',
  'has a test of its own in conditional.test.js': 'Deletions/DeleteEnvironment Deletions/PurgeEnvironment Deletions/RestoreEnvironment',
  'is a step of a sign-in': `Operators/SignIn Operators/Refresh Operators/AddFirstOperator Operators/BeginScan Operators/ConfirmScan Operators/TakeScan
    WechatSignIn/BeginWechatScan WechatSignIn/BeginWechatLink WechatSignIn/TakeWechatScan`,
  'runs or records work, and names nothing that it could replace': `Audit/NoteMovement Auth/RotateSigningKey Bulk/BeginImport Bulk/FinishImport Bulk/BeginMerge
    Bulk/FinishMerge Certificates/RenewCertificate Cluster/TransferLeader DeadLetters/RetryDeadLetter DelayedCalls/RunDelayedCall
    DelayedCalls/ReleaseDelayedCalls Functions/Invoke JoinTokens/CreateJoinToken Payments/AcknowledgePayRefusal Payments/RedeliverPayNotice
    Payments/LookUpPayOrder Placement/MoveEnvironment Restores/RequestDrill RestoreData/RecordDrill Storage/PutChunks TestMerchant/PayTestOrder
    Timers/RunTimer Trials/RunScript Trials/CallAsUser Upgrades/FinalizeUpgrade Wechat/RetryPayNotice open_session`,
  'is part of a backup, a restore or an undo, which have their own checks': `BackupData/BeginBackup BackupData/BeginRestore BackupData/WriteChunks
    BackupData/WriteDocuments BackupData/DefineCollection BackupData/FinishRestore Backups/StartRestore Restores/RunRestore RestoreData/ReconcileRestore
    History/Undo`,
  'is a stream of the operations of Data/Execute or Documents/Execute': 'Data/Call Documents/Call',
  'replaces a collection only with `$out`, which asks for that': 'aggregate',
  'sets one value, whatever it was': `Auth/SetUserDisabled Auth/ResetPassword UserAddresses/SetUserAddress Placement/SetBalancing Placement/SetGroupCount`,
};

/** The RPCs that have no row, and the rows that have no RPC. */
function mismatches() {
  const rpcs = [...entries()].filter((entry) => /^\w+\/\w+/.test(entry));
  const others = Object.values(OTHERS).flatMap((names) => names.split(/\s+/)).map((name) => (name.includes('/') ? name : `Data/Execute ${name}`));
  const rows = [...Object.keys({ ...REPLACING, ...REMOVING, ...OF_COLLECTIONS, ...UNNAMED, ...CREATING }).map((row) => row.split(',')[0]), ...others];
  return [...rpcs.filter((rpc) => !rows.includes(rpc) && !VERBS.test(rpc)), ...rows.filter((row) => !rpcs.includes(row))];
}

module.exports = { CREATING, OF_COLLECTIONS, REMOVING, REPLACING, UNNAMED, mismatches };
