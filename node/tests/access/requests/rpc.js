'use strict';
// The requests of the RPCs, and of the routes for operators.

const { randomBytes } = require('node:crypto');
const path = require('node:path');
const { scratch } = require('../../lib/programs');
const { ENV: env, NOBODY, field, get, grpc, post, rpc, rpcStream, web } = require('../client');
const { must } = require('../outcome');
const shop = require('../shop');

const { APPID, APP_SECRET, OPENID, PASSWORD, SECRET, SHOWS_SECRET: shows } = shop;
const { base64, callers, execute, manage, newFile, newName, newOperator, newOrder, servers, spareOperator } = shop;

/** @typedef {import('../outcome').Request} Request */
/** @typedef {Partial<Request> & {message?: object | ((prepared: any) => object)}} Rpc */

/** A request that is about nothing that exists. Only a permitted caller may learn that. */
const NOT_FOUND = /"code":"not_found"/;
const ONLY_DEV = /only on a development node/;
const NO_SCHEDULE = /there is no backup schedule/;
/** How the methods about an operator's own account refuse a key. */
const NOT_AN_OPERATOR = /requires a signed-in operator|sign in as the operator/;
const upload = () => randomBytes(16).toString('base64');

/** Prepares a request by another RPC, and passes on the name that it was given. @type {(method: string, message: (name: string) => object) => () => Promise<string>} */
const named = (method, message) => async () => {
  const name = newName();
  await manage(method, message(name));
  return name;
};
/** @type {(method: keyof ReturnType<typeof shop.settings>) => Rpc} */
const setting = (method) => ({ message: () => shop.settings()[method] });
/** @type {(method: keyof ReturnType<typeof shop.settings>) => () => Promise<unknown>} */
const setAgain = (method) => () => manage(method, shop.settings()[method]);

const newCollection = named('Data/Execute', (collection) => ({ env, createCollection: { collection } }));
const newEnvironment = named('Cluster/CreateEnvironment', (name) => ({ name }));
const newUser = async () => (await shop.newWechatUser()).account.sub;
const newViewer = named('Operators/AddOperator', (name) => ({ name, password: PASSWORD, roles: [{ role: 'viewer' }] }));
/** @type {Promise<string> | undefined} */
let colleagueName;
/** An operator who is none of the callers. It is shared, because hashing a password takes long. */
const colleague = () => (colleagueName ??= newViewer());
/** An operator's own name; for any other caller, the owner's. @param {import('../client').Caller} caller */
const ownName = (caller) => caller.account?.operator ?? callers.owner.account.operator;
const newReceiver = named('Alerts/SetAlertReceiver', (name) => ({ name, url: servers.upstream }));
const removeReceiver = (/** @type {string} */ name) => manage('Alerts/RemoveAlertReceiver', { name });
/** @param {string} name */
const source = (name) => ({ env, name, files: [{ path: 'index.js', text: `exports.main = () => '${newName()}';` }], force: true });
const newFunction = named('Functions/DeploySource', source);
const beginScan = () => must(rpc(NOBODY, 'Operators/BeginScan', { browser: 'test' }));
const beginWechatScan = () => must(rpc(NOBODY, 'WechatSignIn/BeginWechatScan', { browser: 'test' }));
const restore = { env: 'gallery', plan: 'ab', run: 1 };

async function confirmedScan() {
  const scan = await beginScan();
  await must(rpc(callers.viewer, 'Operators/ConfirmScan', { code: scan.code }));
  return scan;
}

/** The stand-in appends the scene to its picture of a code. @param {string} image */
const sceneOf = (image) => /yb\.[\w.~-]+$/.exec(Buffer.from(image, 'base64').toString())?.[0];

async function scanned() {
  const { image, number } = await beginWechatScan();
  return { scene: sceneOf(image), number };
}

async function linkedOperator() {
  const [operator, openid] = [await newOperator('viewer'), `o-${newName()}`];
  const { image, number, secret } = await must(rpc(operator, 'WechatSignIn/BeginWechatLink', { browser: 'test', password: PASSWORD }));
  await must(post(NOBODY, '/auth/v1/console/confirm', { scene: sceneOf(image), number, code: openid }));
  await must(rpc(operator, 'WechatSignIn/TakeWechatScan', { secret }));
  return { name: operator.account.operator, openid };
}

async function droppedCollection() {
  const collection = await newCollection();
  await execute({ insert: { collection, documents: [{}] } });
  await execute({ dropCollection: { collection } });
  const { collections } = await manage('Deletions/ListDroppedCollections', { env });
  return collections.find((/** @type {any} */ { name }) => name === collection).id;
}

async function removedOrder() {
  const _id = await newOrder();
  await execute({ remove: { collection: 'orders', filter: { _id } } });
  return _id;
}

/** @param {string} _id */
const lastOperationOn = async (_id) => (await manage('History/ListDocumentChanges', { env, collection: 'orders', document: { _id } })).changes[0].operation;

async function deletedEnvironment() {
  const name = await newEnvironment();
  await manage('Deletions/DeleteEnvironment', { name });
  return name;
}

/** @type {(collection: string, images?: object[]) => Promise<object>} */
const newRow = async (collection, images) => (await manage('Forms/SaveFormRow', { env, collection, values: { note: SECRET }, images })).row;

const newTransaction = async () => (await manage('Documents/Execute', { env, step: { insert: { collection: 'ledger', documents: [{}] } } })).transaction;

/** The operations of `Data/Execute`. @type {Record<string, Rpc>} */
const operations = {
  open_session: {},
  create_collection: { message: () => ({ collection: newName() }) },
  drop_collection: { prepare: newCollection, message: (collection) => ({ collection }) },
  rename_collection: { prepare: newCollection, message: (collection) => ({ collection, to: newName() }) },
  list_collections: {},
  insert: { message: { collection: 'ledger', documents: [{}] } },
  find: { message: { collection: 'orders' }, shows },
  count: { message: { collection: 'orders' } },
  'count, with a filter': { message: { collection: 'orders', filter: { note: SECRET } } },
  update: { message: { collection: 'orders', filter: { _id: 'first' }, update: { $inc: { count: 1 } } } },
  remove: { prepare: newOrder, message: (_id) => ({ collection: 'orders', filter: { _id } }) },
  create_index: { prepare: newCollection, message: (collection) => ({ collection, name: 'note', fields: [{ path: 'note' }] }) },
  drop_index: {
    prepare: named('Data/Execute', (name) => ({ env, createIndex: { collection: 'ledger', name, fields: [{ path: name }] } })),
    message: (name) => ({ collection: 'ledger', name }),
  },
  list_indexes: { message: { collection: 'orders' } },
  explain: { message: { find: { collection: 'orders' } } },
  aggregate: { message: { collection: 'orders', pipeline: [{ $match: {} }] }, shows },
  set_access: { message: { collection: 'ledger', access: { mode: 'ADMINONLY' } } },
  get_access: { message: { collection: 'orders' } },
  set_validator: { message: { collection: 'ledger', schema: {}, level: 'OFF' } },
};

/** The RPCs whose message has the member `env`. @type {Record<string, Rpc>} */
const ofEnvironment = {
  'Aliases/ListAliases': {},
  'Aliases/AddAlias': { message: () => ({ alias: newName() }) },
  'Aliases/RemoveAlias': { prepare: named('Aliases/AddAlias', (alias) => ({ env, alias })), message: (alias) => ({ alias }) },

  'Audit/ReadAudit': { message: { limit: 1 } },
  'Audit/NoteMovement': { message: { collection: 'orders', movement: 'EXPORT' } },

  'Auth/ListUsers': {},
  'Auth/CreateUser': { message: () => ({ username: newName(), password: PASSWORD }) },
  'Auth/SetUserDisabled': { prepare: newUser, message: (uid) => ({ uid, disabled: true }) },
  'Auth/DeleteUser': { prepare: newUser, message: (uid) => ({ uid }) },
  'Auth/ResetPassword': { prepare: newUser, message: (uid) => ({ uid, password: PASSWORD }) },
  'Auth/ListSessions': { message: () => ({ uid: callers.wechat.account.sub }) },
  'Auth/RevokeSessions': { prepare: newUser, message: (uid) => ({ uid }) },
  'Auth/CreateTicketKey': {},
  'Auth/ListTicketKeys': {},
  'Auth/DeleteTicketKey': { message: { privateKeyId: 'absent' }, fails: NOT_FOUND },
  'Auth/SetWechat': setting('Auth/SetWechat'),
  'Auth/ListWechat': {},
  'Auth/RotateSigningKey': { last: true },

  'BackupData/BeginBackup': {},
  'BackupData/ReadDocuments': { message: { collection: 'orders' } },
  'BackupData/ReadChanges': {
    prepare: () => manage('BackupData/BeginBackup', { env }),
    message: ({ origin, position }) => ({ origin, after: position }),
  },
  'Backups/StartRestore': { message: { dryRun: true }, fails: NO_SCHEDULE },

  'Cluster/CreateKey': {},
  'Cluster/RecentDenials': { prepare: () => web(callers.web, 'database.getDocument', { collectionName: 'ledger' }), shows: /"ledger"/ },

  'CodeSenders/SetCodeSender': setting('CodeSenders/SetCodeSender'),
  'CodeSenders/ListCodeSenders': {},
  'CodeSenders/RemoveCodeSender': { message: { channel: 'sms' }, undo: setAgain('CodeSenders/SetCodeSender') },
  'CodeSenders/TestCodeSender': { message: { to: '13700000000' } },

  'Data/Call': { send: (caller) => grpc(caller, 'Data/Call', field(1, field(2, env), field(15, field(1, 'orders')))), shows, refusal: /PERMISSION_DENIED/ },
  'Data/Watch': { send: (caller) => rpcStream(caller, 'Data/Watch', { env, collection: 'orders' }, true), shows },

  'Documents/Call': {
    send: (caller) => grpc(caller, 'Documents/Call', field(1, field(2, env), field(11, field(1, 'orders'), field(2, 'note')))),
    shows,
    refusal: /PERMISSION_DENIED/,
  },
  'Documents/Execute': { message: { distinct: { collection: 'orders', path: 'note' } }, shows },
  'Documents/Execute, a bulk write': { message: { bulkWrite: { items: [{ insert: { collection: 'ledger', documents: [{}] } }] } } },
  'Documents/Execute, beginning a transaction': { message: { step: { find: { collection: 'orders' } } }, shows },
  'Documents/Execute, a step': {
    prepare: newTransaction,
    message: (transaction) => ({ step: { transaction, remove: { collection: 'ledger', filter: { _id: 'absent' } } } }),
  },
  'Documents/Execute, a commit': { prepare: newTransaction, message: (transaction) => ({ commit: { transaction } }) },
  'Documents/Execute, an abort': { prepare: newTransaction, message: (transaction) => ({ abort: { transaction } }) },

  'DeadLetters/ListDeadLetters': {},
  'DeadLetters/RetryDeadLetter': { message: { id: 'absent' } },
  'DeadLetters/DiscardDeadLetters': { message: { ids: ['absent'] } },
  'DelayedCalls/ListDelayedCalls': {},
  'DelayedCalls/RunDelayedCall': { message: { id: 'absent' }, fails: NOT_FOUND },
  'DelayedCalls/ReleaseDelayedCalls': { message: { ids: ['absent'] } },
  'DelayedCalls/CancelDelayedCalls': { message: { ids: ['absent'] } },
  'Timers/RunTimer': { message: { function: 'nightly' }, shows },

  'Deletions/ListDroppedCollections': {},
  'Deletions/RestoreCollection': { prepare: droppedCollection, message: (id) => ({ id }) },
  'Deletions/PurgeCollection': { prepare: droppedCollection, message: (id) => ({ id }) },

  'Feed/Read': { send: (caller) => rpcStream(caller, 'Feed/Read', { env, collection: 'orders' }, true), shows: /"position"/ },

  'FileLinks/GetLastingLinks': { message: { paths: ['id.gif'] } },
  'Workbooks/GetWorkbookKey': { message: { salt: 'salt' } },
  'FileMoves/MoveFile': { prepare: newFile, message: (from) => ({ from, to: newName() }) },
  'FilePurge/PurgeFiles': { message: { dryRun: true } },

  'Forms/ListForms': { shows: /"goods"/ },
  'Forms/ListForms, a form of others': { shows: /"ledger"/ },
  'Forms/RemoveForm': { message: { collection: 'ledger' }, undo: () => manage('Forms/SetForm', { form: shop.formOf('ledger') }) },
  'Forms/ListFormRows': { message: { collection: 'goods' }, shows },
  'Forms/ListFormRows, a form of others': { message: { collection: 'ledger' }, shows },
  'Forms/SaveFormRow': { message: { collection: 'goods', values: { note: 'tea' } } },
  'Forms/SaveFormRow, a form of others': { message: { collection: 'ledger', values: { note: 'tea' } } },
  'Forms/RemoveFormRow': { prepare: () => newRow('goods'), message: (row) => ({ collection: 'goods', row }) },
  'Forms/RemoveFormRow, a form of others': { prepare: () => newRow('ledger'), message: (row) => ({ collection: 'ledger', row }) },
  'Forms/GetSearchFilter': { message: { search: 'tea', textPaths: ['note'] } },
  'Forms/ReadFormImage': {
    prepare: () => newRow('goods', [{ field: 'photo', content: base64(shop.PICTURE) }]),
    message: (row) => ({ collection: 'goods', row, field: 'photo' }),
  },
  "Forms/ReadFormImage, a user's private file": { message: { collection: 'goods', row: { _id: 'first' }, field: 'photo' } },

  'Functions/Deploy': { message: { functions: [{ name: 'absent', packagePath: 'absent.zip' }], dryRun: true }, fails: /package not found/ },
  'Functions/List': {},
  'Workers/ListSharing': {},
  'Functions/Describe': { message: { name: 'coupon' } },
  'Functions/Source': { message: { name: 'coupon' }, shows },
  'Functions/DeploySource': { message: () => source('draft') },
  'FunctionRollbacks/PlanFunctionRollback': { message: { name: 'coupon', number: 2 } },
  'Functions/Rollback': { message: { name: 'coupon', number: 2 } },
  'Functions/Delete': { prepare: newFunction, message: (name) => ({ name }) },
  'Functions/Configure': { message: { name: 'send_code', variables: { LEVEL: '1' } } },
  'Functions/Invoke': { message: { name: 'coupon' }, shows },
  'Functions/Logs': { send: (caller) => rpcStream(caller, 'Functions/Logs', { env, name: 'coupon', limit: 1 }) },

  'Bulk/CheckWrite': { message: { update: { collection: 'orders', filter: {}, update: { $set: { seen: true } }, multi: true } }, shows: /"matched"/ },
  'Bulk/CheckTriggers': { message: { collection: 'orders', triggers: 'run' } },
  'Bulk/BeginImport': { message: { collection: 'orders', key: 'a'.repeat(64) }, shows: /"idSeed"/ },
  'Bulk/FinishImport': { message: { collection: 'orders', key: 'a'.repeat(64), idSeed: '0'.repeat(32) } },
  'Bulk/BeginMerge': { message: { workbook: 'a'.repeat(64), rows: 'b'.repeat(64), dryRun: true } },
  'Bulk/FinishMerge': { message: { workbook: 'c'.repeat(64), rows: 'b'.repeat(64) } },

  'History/ListOperations': { message: { collection: 'orders' }, shows: /"operations"/ },
  'History/ListDocumentChanges': { prepare: removedOrder, message: (_id) => ({ collection: 'orders', document: { _id } }), shows },
  'History/Undo': { prepare: async () => lastOperationOn(await removedOrder()), message: (operation) => ({ collection: 'orders', operations: [operation], triggers: 'skip' }) },

  'Insight/Series': {},
  'Insight/SlowQueries': {},
  'QueryAdvice/ListAdvisedQueries': {},
  'Insight/FunctionFigures': {},

  'MessagePush/SetPushApp': setting('MessagePush/SetPushApp'),
  'MessagePush/ListPushApps': {},
  'MessagePush/RemovePushApp': { message: { appid: APPID }, undo: setAgain('MessagePush/SetPushApp') },

  'Payments/GetPayStatus': {},
  'Payments/ListRefusedPayNotices': {},
  'Payments/AcknowledgePayRefusal': { message: { id: 'absent' } },
  'Payments/ListFinishedPayNotices': {},
  'Payments/RedeliverPayNotice': { message: { id: 'absent' } },
  'Payments/ListPayOrders': {},
  'Payments/LookUpPayOrder': { message: { id: 'absent' } },
  'Payments/DiscardPayOrder': { message: { id: 'absent' } },
  'TestMerchant/ListTestOrders': { fails: ONLY_DEV },
  'TestMerchant/PayTestOrder': { message: { outTradeNo: 'absent' }, fails: ONLY_DEV },
  'Outbox/ListOutbox': { fails: ONLY_DEV },

  'PersonalData/ExportUser': { message: { user: OPENID } },
  'PersonalData/EraseUser': { prepare: newUser, message: (user) => ({ user }) },

  'Placement/MoveEnvironment': { message: { group: 1, dryRun: true } },
  'Placement/ListMoves': {},

  'Policies/GetPolicy': {},
  'Policies/UpdatePolicy': { message: { preset: 'production' } },

  'PublishableKeys/CreatePublishableKey': {},
  'PublishableKeys/ListPublishableKeys': {},
  'PublishableKeys/DeletePublishableKey': { prepare: () => manage('PublishableKeys/CreatePublishableKey', { env }), message: ({ key }) => ({ key }) },

  'RestoreData/DescribeHistory': {},
  'RestoreData/CancelRestore': { message: { dryRun: true } },
  'Restores/RequestDrill': { fails: NO_SCHEDULE },

  'Rules/Try': { message: { collection: 'orders', access: { mode: 'READONLY' }, action: 'read', before: {} } },

  'Sites/Deploy': { message: () => ({ upload: upload(), files: [{ path: 'index.html' }], dryRun: true }) },
  'Sites/Describe': {},
  'SiteRollbacks/PlanSiteRollback': { message: { number: 1 } },
  'Sites/Rollback': { message: { number: 1 } },
  'Sites/Delete': { last: true },
  'Space/CheckRoom': {},

  'Storage/Parameters': {},
  'Storage/Stat': { message: { path: 'id.gif' } },
  'Storage/List': {},
  'Storage/Delete': { prepare: newFile, message: (name) => ({ path: name }) },
  'Storage/ListDeleted': {},
  'Storage/Restore': {
    async prepare() {
      const name = await newFile();
      const { file } = await manage('Storage/Stat', { env, path: name });
      await manage('Storage/Delete', { env, path: name });
      return file.version;
    },
    message: (version) => ({ version }),
  },
  'Storage/Copy': { message: () => ({ from: 'id.gif', to: { path: newName() } }) },
  'Storage/Link': { message: { path: 'id.gif', lifeS: 60 } },
  'Storage/Put': { message: () => ({ file: { path: newName() }, content: base64('new') }) },
  'Storage/Missing': { message: () => ({ upload: upload(), hashes: randomBytes(32).toString('base64'), proofs: upload() }) },
  'Storage/PutChunks': { message: () => ({ upload: upload(), chunks: [base64('new')] }) },
  'Storage/Commit': { send: (caller) => grpc(caller, 'Storage/Commit', field(1, env), field(2, randomBytes(16)), field(3, field(1, newName()))) },
  'Storage/Get': { send: (caller) => rpcStream(caller, 'Storage/Get', { env, path: 'id.gif' }) },
  'Storage/Usage': {},
  'Storage/Describe': { message: { path: 'id.gif' } },
  'Storage/Verify': { send: (caller) => rpcStream(caller, 'Storage/Verify', { env }) },

  'Traces/GetTrace': { prepare: () => manage('Functions/Invoke', { env, name: 'coupon' }), message: ({ entry }) => ({ requestId: entry.requestId }) },
  'Traces/ListFailedRequests': { message: { limit: 1 } },
  'Traces/ListRefusals': { message: {} },
  'Traces/SearchFunctionLogs': { send: (caller) => rpcStream(caller, 'Traces/SearchFunctionLogs', { env, name: 'coupon', limit: 1 }) },

  'Trials/RunScript': { message: { script: 'db.collection("orders").get()' }, shows },
  'Trials/RunScript, as a user': { message: { script: 'db.collection("orders").get()', user: OPENID }, shows },
  'Trials/CallAsUser': { message: { function: 'coupon', event: '{}', user: OPENID }, shows },

  'Upstreams/SetService': setting('Upstreams/SetService'),
  'Upstreams/ListServices': {},
  'Upstreams/RemoveService': { message: { name: 'stock' }, undo: setAgain('Upstreams/SetService') },
  'Upstreams/SetAiProvider': setting('Upstreams/SetAiProvider'),
  'Upstreams/ListAiProviders': {},
  'Upstreams/RemoveAiProvider': { message: { name: 'model' }, undo: setAgain('Upstreams/SetAiProvider') },
  'Upstreams/GetAiUsage': { message: { days: 1 } },

  'UserAddresses/ListUserAddresses': { message: { user: OPENID } },
  'UserAddresses/ListUserContacts': { message: () => ({ uids: [callers.wechat.account.sub] }) },
  'UserAddresses/SetUserAddress': { prepare: newUser, message: (user) => ({ user, address: `${newName()}@example.com` }) },

  'Visits/GetLastVisits': { message: () => ({ uids: [callers.wechat.account.sub] }) },
  'Visits/ListActiveUsers': { message: { days: 1 } },

  'Wechat/VerifyAppSecret': { message: () => ({ appid: APPID, secret: APP_SECRET, baseUrl: servers.wechat.url }) },
  'Wechat/SetPayMerchant': setting('Wechat/SetPayMerchant'),
  'Wechat/ListPayMerchants': {},
  'Wechat/RemovePayMerchant': { message: () => ({ mchId: servers.wechat.pay.credentials.mchId }), undo: setAgain('Wechat/SetPayMerchant') },
  'Wechat/SetOpenApiMethod': { message: { method: { name: 'shop.open', path: '/shop/open', encoding: 'json' } } },
  'Wechat/ListOpenApiMethods': {},
  'Wechat/RemoveOpenApiMethod': { message: { name: 'shop.open' } },
  'Wechat/ListPayNotices': {},
  'Wechat/RetryPayNotice': { message: { id: 'absent' } },
  'Wechat/DiscardPayNotice': { message: { id: 'absent' } },
};

/** @type {Record<string, Rpc>} */
const ofCluster = {
  'Alerts/SetAlertReceiver': { message: () => ({ name: 'staff', url: servers.upstream }), undo: () => removeReceiver('staff') },
  'Alerts/ListAlertReceivers': {},
  'Alerts/RemoveAlertReceiver': { prepare: newReceiver, message: (name) => ({ name }) },
  'Alerts/TestAlertReceiver': { prepare: newReceiver, message: (name) => ({ name }), undo: removeReceiver },
  'Alerts/ListAlerts': {},

  'Audit/ReadAudit, of the cluster': { message: { limit: 1 } },

  'BackupData/ReadBlock': {
    prepare: () => manage('BackupData/ReadDocuments', { env: 'gallery', collection: '_sys.files' }),
    message: ({ documents: [{ extents: [extent] }] }) => ({ extent }),
  },
  'BackupData/BeginRestore': { message: { restore }, undo: () => manage('RestoreData/CancelRestore', { env: restore.env, plan: restore.plan }) },
  'BackupData/WriteChunks': { message: { chunks: [base64('new')] } },
  'BackupData/WriteDocuments': { message: { restore }, fails: /restore/ },
  'BackupData/DefineCollection': { message: { restore, collection: 'orders' }, fails: /restore/ },
  'BackupData/FinishRestore': { message: { restore }, fails: /restore/ },

  'Backups/GetBackupSchedule': {},
  'Backups/SetBackupSchedule': {
    message: { schedule: { repository: path.join(scratch, 'backups'), environments: ['gallery'], everyS: 3600, keepS: 3600 }, password: PASSWORD },
    undo: () => manage('Backups/RemoveBackupSchedule'),
  },
  'Backups/RemoveBackupSchedule': {},
  'Backups/ListBackups': { fails: NO_SCHEDULE },
  'Backups/ListRestores': {},

  'Certificates/GetCertificateStatus': {},
  'Certificates/RenewCertificate': { message: { dryRun: true }, fails: /acme_domains/ },

  'Cluster/Status': { shows: /"prod"/ },
  'Cluster/JoinToken': {},
  'Cluster/CreateEnvironment': { message: () => ({ name: newName() }) },
  'Cluster/ListEnvironments': { shows: /"prod"/ },
  'Cluster/ListKeys': { shows: /"prod"/ },
  'Cluster/DeleteKey': { prepare: () => shop.newKey(env), message: ({ account }) => ({ secretId: account.secretId }) },
  'Cluster/TransferLeader': { message: { group: 1, node: 1 } },
  'Cluster/RemoveNode': { message: { node: 9, dryRun: true }, fails: NOT_FOUND },
  'Cluster/Digest': { message: { group: 0 } },

  'Deletions/DeleteEnvironment': { prepare: newEnvironment, message: (name) => ({ name }) },
  'Deletions/ListDeletedEnvironments': {},
  'Deletions/RestoreEnvironment': { prepare: deletedEnvironment, message: (name) => ({ name }) },
  'Deletions/PurgeEnvironment': { prepare: deletedEnvironment, message: (name) => ({ name }) },

  'Doctor/Diagnose': {},
  'Forms/SetForm': { message: () => ({ form: shop.formOf() }) },
  'Insight/Series, of the cluster': {},
  'Insight/SlowQueries, of the cluster': {},
  'QueryAdvice/ListAdvisedQueries, of the cluster': {},
  'Insight/Events': {},
  'Jobs/ListJobs': {},
  'Space/GetSpace': {},

  'JoinTokens/CreateJoinToken': { message: { lifetimeS: 60 } },
  'JoinTokens/ListJoinTokens': {},
  'JoinTokens/RevokeJoinToken': { prepare: () => manage('JoinTokens/CreateJoinToken', { lifetimeS: 60 }), message: ({ info }) => ({ id: info.id }) },

  'Operators/SignIn': { prepare: colleague, message: (name) => ({ name, password: PASSWORD }) },
  'Operators/SignIn, a wrong password': { prepare: colleague, message: (name) => ({ name, password: 'wrong-password' }), control: 'Operators/SignIn' },
  'Operators/Refresh': { prepare: () => newOperator('viewer'), message: ({ account }) => ({ refreshToken: account.refresh_token }) },
  "Operators/Refresh, a user's token": { message: () => ({ refreshToken: callers.web.account.refresh_token }), control: 'Operators/Refresh' },
  'Operators/FirstRun': {},
  'Operators/AddFirstOperator': { message: { setupCode: 'wrong', name: 'first', password: PASSWORD }, fails: /already/ },
  'Operators/BeginScan': { message: { browser: 'test' } },
  'Operators/DescribeScan': { prepare: beginScan, message: ({ code }) => ({ code }), refusal: NOT_AN_OPERATOR },
  'Operators/ConfirmScan': { prepare: beginScan, message: ({ code }) => ({ code }), refusal: NOT_AN_OPERATOR },
  'Operators/TakeScan': { prepare: confirmedScan, message: ({ secret }) => ({ secret }) },
  'Operators/SignOut': { send: async (caller) => rpc(await spareOperator(caller), 'Operators/SignOut'), refusal: NOT_AN_OPERATOR },
  'Operators/WhoAmI': {},
  'Operators/ListOperators': {},
  'Operators/AddOperator': { message: () => ({ name: newName(), password: PASSWORD, roles: [{ role: 'owner' }] }) },
  'Operators/SetOperatorRoles': { prepare: colleague, message: (name) => ({ name, roles: [{ role: 'viewer' }] }) },
  'Operators/SetOperatorRoles, their own': { send: (caller) => rpc(caller, 'Operators/SetOperatorRoles', { name: ownName(caller), roles: [{ role: 'owner' }] }) },
  'Operators/SetOperatorPassword': { prepare: colleague, message: (name) => ({ name, password: PASSWORD, presentPassword: PASSWORD }) },
  'Operators/RemoveOperator': { prepare: newViewer, message: (name) => ({ name }) },
  'Operators/ListOperatorSessions': { prepare: colleague, message: (name) => ({ name }) },
  'Operators/ListOperatorSessions, their own': { send: (caller) => rpc(caller, 'Operators/ListOperatorSessions', { name: ownName(caller) }) },
  'Operators/RevokeOperatorSessions': { prepare: colleague, message: (name) => ({ name }) },

  'Placement/GetBalance': {},
  'Placement/SetBalancing': { message: { automatic: false } },
  'Placement/SetGroupCount': { message: { count: 1, dryRun: true } },

  'RestoreData/FindObject': { message: { bucket: env, key: 'id.gif' } },
  'RestoreData/ReconcileRestore': { message: { restore }, fails: /restore/ },
  'RestoreData/RecordDrill': { message: { result: { env: 'gallery' } } },

  'Restores/ListStoredBackups': { fails: NO_SCHEDULE },
  'Restores/RunRestore': { message: { restore: { env, dryRun: true } }, fails: NO_SCHEDULE },
  'Restores/ListOpenRestores': {},
  'Restores/ListDrills': {},
  'Restores/SetDrillInterval': { message: { everyS: 0 }, fails: NO_SCHEDULE },
  'Restores/GetTransferSettings': {},
  'Restores/SetTransferSettings': { message: { settings: {} }, fails: NO_SCHEDULE },

  'Upgrades/GetUpgradeStatus': {},
  'Upgrades/FinalizeUpgrade': {},

  'WechatSignIn/GetWechatSignInOffer': {},
  'WechatSignIn/GetWechatSignIn': {},
  'WechatSignIn/SetWechatSignIn': setting('WechatSignIn/SetWechatSignIn'),
  'WechatSignIn/BeginWechatScan': { message: { browser: 'test' } },
  'WechatSignIn/BeginWechatLink': { message: { browser: 'test', password: PASSWORD }, refusal: NOT_AN_OPERATOR },
  'WechatSignIn/TakeWechatScan': { prepare: beginWechatScan, message: ({ secret }) => ({ secret }) },
  'WechatSignIn/UnlinkWechat': { prepare: linkedOperator, message: ({ name }) => ({ name }) },
};

/** @type {Record<string, Request>} */
const requests = {
  '/yunbase.v1.Transfer/ReadFile': { send: (caller) => post(caller, `/yunbase.v1.Transfer/ReadFile?env=${env}&name=a.json`, '{"a":1}') },
  '/yunbase.v1.Transfer/WriteFile': { send: (caller) => post(caller, `/yunbase.v1.Transfer/WriteFile?env=${env}&options=${encodeURIComponent('{"format":"csv"}')}`, '{"a":1}\n') },
  '/operators/v1/sign-in': { prepare: colleague, send: (caller, name) => post(caller, '/operators/v1/sign-in', { name, password: PASSWORD }) },
  "/operators/v1/sign-in, a user's password": {
    send: (caller) => post(caller, '/operators/v1/sign-in', { name: callers.web.account.username, password: PASSWORD }),
    control: '/operators/v1/sign-in',
  },
  '/operators/v1/refresh': {
    prepare: () => newOperator('viewer'),
    send: (caller, { account }) => post(caller, '/operators/v1/refresh', { refresh_token: account.refresh_token }),
  },
  '/operators/v1/sign-out': { send: async (caller) => post(await spareOperator(caller), '/operators/v1/sign-out') },
  '/operators/v1/whoami': { send: (caller) => get(caller, '/operators/v1/whoami') },
  '/auth/v1/console/describe': { prepare: scanned, send: (caller, { scene }) => post(caller, '/auth/v1/console/describe', { scene }) },
  '/auth/v1/console/confirm': {
    prepare: async () => ({ code: (await linkedOperator()).openid, ...await scanned() }),
    send: (caller, answer) => post(caller, '/auth/v1/console/confirm', answer),
    shows: /"confirmed":true/,
  },
  '/auth/v1/console/confirm, an account without a link': {
    prepare: scanned,
    send: (caller, scan) => post(caller, '/auth/v1/console/confirm', { ...scan, code: OPENID }),
    refusal: /"not_linked"/,
    control: '/auth/v1/console/confirm',
  },
};

/** @type {(name: string, row: Rpc, method: string, wrap: (message: object) => object) => void} */
function add(name, { message = {}, ...request }, method, wrap) {
  requests[name] = { send: (caller, prepared) => rpc(caller, method, wrap(typeof message === 'function' ? message(prepared) : message)), ...request };
}

for (const [name, row] of Object.entries(operations)) {
  const member = name.split(',')[0].replace(/_(.)/g, (_, letter) => letter.toUpperCase());
  add(`Data/Execute ${name}`, row, 'Data/Execute', (message) => ({ env, [member]: message }));
}
for (const [name, row] of Object.entries(ofEnvironment)) add(name, row, name.split(',')[0], (message) => ({ env, ...message }));
for (const [name, row] of Object.entries(ofCluster)) add(name, row, name.split(',')[0], (message) => message);

module.exports = requests;
