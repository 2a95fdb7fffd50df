'use strict';
// What each RPC does about a stale or a repeated request. conditional.test.js sends the requests of the first three tables.

const path = require('node:path');
const { scratch } = require('../lib/programs');
const { ENV: env } = require('./client');
const { entries } = require('./entries');
const shop = require('./shop');

const { APPID, PASSWORD, base64, formOf, servers } = shop;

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
  'Wechat/SetPayMerchant': { read: ['Wechat/ListPayMerchants', { env }], message: (n) => ({ ...setting('Wechat/SetPayMerchant'), certificateSerial: `ABCDEF${n}` }) },
  'Wechat/SetOpenApiMethod': { read: ['Wechat/ListOpenApiMethods', { env }], message: (n) => ({ env, method: { name: 'shop.open', path: `/shop/${n}`, encoding: 'json' } }) },
  'MessagePush/SetPushApp': { read: ['MessagePush/ListPushApps', { env }], message: (n) => ({ ...setting('MessagePush/SetPushApp'), token: `token${n}` }) },
  'Auth/SetWechat': { read: ['Auth/ListWechat', { env }], message: (n) => ({ ...setting('Auth/SetWechat'), secret: `secret${n}` }) },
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

/** RPCs that never replace what has the name, or not with the condition in their request. @type {Record<string, Replacing>} */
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
  'Data/Execute rename_collection': {
    read: data({ find: { collection: 'books' } }),
    message: (n) => ({ env, renameCollection: { collection: n ? 'orders' : 'notes', to: 'books' } }),
  },
};

/** The verbs of RPCs that change nothing, or that only remove or end something. */
const VERBS = /\/(List|Get|Describe|Read|Check|Plan|Test|Verify|Remove|Delete|Purge|Discard|Revoke|Cancel)(?![a-z])/;

/** All other RPCs, by the reason that they have no request here. */
const OTHERS = {
  'changes nothing': `Cluster/Status Cluster/Digest Cluster/RecentDenials Cluster/JoinToken Data/Watch Doctor/Diagnose Functions/Source Functions/Logs
    Insight/Series Insight/SlowQueries Insight/FunctionFigures Insight/Events Operators/FirstRun Operators/WhoAmI PersonalData/ExportUser
    RestoreData/FindObject Rules/Try Storage/Parameters Storage/Stat Storage/Link Storage/Missing Storage/Usage Traces/SearchFunctionLogs
    list_collections find count list_indexes explain get_access`,
  'only removes or ends something': 'Operators/SignOut PersonalData/EraseUser WechatSignIn/UnlinkWechat drop_collection drop_index remove',
  'is a step of a sign-in': `Operators/SignIn Operators/Refresh Operators/AddFirstOperator Operators/BeginScan Operators/ConfirmScan Operators/TakeScan
    WechatSignIn/BeginWechatScan WechatSignIn/BeginWechatLink WechatSignIn/TakeWechatScan`,
  'runs or records work, and names nothing that it could replace': `Audit/NoteMovement Auth/RotateSigningKey Bulk/BeginImport Bulk/FinishImport Bulk/BeginMerge
    Bulk/FinishMerge Certificates/RenewCertificate Cluster/TransferLeader DeadLetters/RetryDeadLetter DelayedCalls/RunDelayedCall
    DelayedCalls/ReleaseDelayedCalls Functions/Invoke JoinTokens/CreateJoinToken Payments/AcknowledgePayRefusal Payments/RedeliverPayNotice
    Payments/LookUpPayOrder Placement/MoveEnvironment Restores/RequestDrill RestoreData/RecordDrill Storage/PutChunks TestMerchant/PayTestOrder
    Timers/RunTimer Trials/RunScript Trials/CallAsUser Upgrades/FinalizeUpgrade Wechat/RetryPayNotice open_session`,
  'is part of a backup, a restore or an undo, which have their own checks': `BackupData/BeginBackup BackupData/BeginRestore BackupData/WriteChunks
    BackupData/WriteDocuments BackupData/DefineCollection BackupData/FinishRestore Backups/StartRestore Restores/RunRestore RestoreData/ReconcileRestore
    Deletions/RestoreCollection Deletions/RestoreEnvironment Storage/Restore History/Undo`,
  'has its condition in the request: a filter, a base version, a file condition, the previous row or the same definition': `Data/Call Documents/Call
    Documents/Execute Functions/Deploy Storage/Commit Forms/SaveFormRow update aggregate create_index`,
  'sets one value, whatever it was': `Auth/SetUserDisabled Auth/ResetPassword UserAddresses/SetUserAddress Placement/SetBalancing Placement/SetGroupCount`,
  'keeps the version that it replaces': 'Sites/Deploy Sites/Rollback',
  'has no condition in the database': 'set_access set_validator',
};

/** The RPCs that have no row, and the rows that have no RPC. */
function mismatches() {
  const rpcs = [...entries()].filter((entry) => /^\w+\/\w+/.test(entry));
  const others = Object.values(OTHERS).flatMap((names) => names.split(/\s+/)).map((name) => (name.includes('/') ? name : `Data/Execute ${name}`));
  const rows = [...Object.keys({ ...REPLACING, ...UNNAMED, ...CREATING }), ...others];
  return [...rpcs.filter((rpc) => !rows.includes(rpc) && !VERBS.test(rpc)), ...rows.filter((row) => !rpcs.includes(row))];
}

module.exports = { CREATING, REPLACING, UNNAMED, mismatches };
