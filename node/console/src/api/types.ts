// Written by `npm run api-types` from openapi.json. Do not edit.

export interface AbortTransaction {
  transaction?: string | undefined;
}

export interface ActiveUsers {
  /** Such as `2026-12-30`. */
  day: string;
  active: number;
  /** Those of `active` who were created on that day. */
  created: number;
}

export interface AddAliasRequest {
  env?: string | undefined;
  alias?: string | undefined;
}

export interface AddAliasResponse {
  /** False if the environment already had the alias. */
  added: boolean;
}

export interface AddFirstOperatorRequest {
  setupCode?: string | undefined;
  name?: string | undefined;
  password?: string | undefined;
}

export interface AddOperatorRequest {
  name?: string | undefined;
  password?: string | undefined;
  roles?: RoleInput[] | undefined;
}

export interface AddOperatorResponse {
  operator?: Operator | undefined;
}

export interface AdvisedQueries {
  queries: AdvisedQuery[];
}

export interface AdvisedQuery {
  query?: SlowQuery | undefined;
  /** The indexes that its last slow run lacked. They may have been created since. */
  suggestedIndexes: SuggestedIndex[];
}

/** Runs an aggregation pipeline on a collection. Returns the whole result in one `Found`. */
export interface Aggregate {
  collection?: string | undefined;
  /** One BSON document per stage, such as `{$match: {..}}`; no stages = return the documents unchanged. */
  pipeline?: BsonDocument[] | undefined;
}

export interface AiModel {
  /** The name that apps give; `*` for all others. */
  name: string;
  /** The provider's name for it. Empty = the same. */
  upstream: string;
}

export interface AiModelInput {
  /** The name that apps give; `*` for all others. */
  name?: string | undefined;
  /** The provider's name for it. Empty = the same. */
  upstream?: string | undefined;
}

export interface AiProvider {
  /** The name that apps give to `createModel`. */
  name: string;
  /** The URL before `/chat/completions`. */
  baseUrl: string;
  /** The models that apps may use. Empty = all. */
  models: AiModel[];
  /** Which end users may call it, as an invoke rule. Empty = `auth.loginType != 'ANONYMOUS'`. */
  rule: string;
  /** Most tokens of one answer. 0 = the provider's limit. */
  maxTokens: number;
  /** Seconds that the provider may be silent, 1 to 900. 0 = 120. */
  timeoutS: number;
  /** Set by the cluster. */
  hasKey: boolean;
  /** Set by the cluster. */
  updatedAtMs: number;
  /** The member in which it takes the length of an answer: `auto`, `max_tokens` or `max_completion_tokens`. Absent = unchanged. */
  maxTokensMember?: string | undefined;
  /** A JSON object whose members replace those of every request. Empty = none; absent = unchanged. */
  extraBody?: string | undefined;
}

export interface AiProviderInput {
  /** The name that apps give to `createModel`. */
  name?: string | undefined;
  /** The URL before `/chat/completions`. */
  baseUrl?: string | undefined;
  /** The models that apps may use. Empty = all. */
  models?: AiModelInput[] | undefined;
  /** Which end users may call it, as an invoke rule. Empty = `auth.loginType != 'ANONYMOUS'`. */
  rule?: string | undefined;
  /** Most tokens of one answer. 0 = the provider's limit. */
  maxTokens?: number | undefined;
  /** Seconds that the provider may be silent, 1 to 900. 0 = 120. */
  timeoutS?: number | undefined;
  /** Set by the cluster. */
  hasKey?: boolean | undefined;
  /** Set by the cluster. */
  updatedAtMs?: number | undefined;
  /** The member in which it takes the length of an answer: `auto`, `max_tokens` or `max_completion_tokens`. Absent = unchanged. */
  maxTokensMember?: string | undefined;
  /** A JSON object whose members replace those of every request. Empty = none; absent = unchanged. */
  extraBody?: string | undefined;
}

export interface AiUsage {
  /** In UTC, such as 2026-12-29. */
  day: string;
  /** `PROVIDER/MODEL`, or the openid of a user. */
  subject: string;
  requests: number;
  promptTokens: number;
  completionTokens: number;
}

export interface Alert {
  /**
   * `quorum_lost`, `node_lost`, `node_unfit`, `disk_low`, `disk_failed`, `certificate_missing`, `certificate_expiring`,
   * `certificate_incomplete`, `job_failing`, `backup_old`, `drill_failed`, `notices_undelivered`, `notices_refused`,
   * `lookups_failing` or `function_failing`.
   */
  kind: string;
  /** The node that it concerns, or 0. */
  node: number;
  /** The environment that it concerns, if any. */
  env: string;
  /** The function, job or disk that it concerns, if any. */
  subject: string;
  /** What is wrong, in one line. */
  summary: string;
  /** The figures and the remedy. */
  description: string;
  /** Milliseconds since 1970. */
  beganAtMs: number;
  /** The receivers that have accepted its message. */
  notified: string[];
}

export interface AlertReceiver {
  name: string;
  format: string;
  language: string;
  /** Whether it has a signing secret. */
  signed: boolean;
  /** Alerts whose beginning or end waits to be delivered. */
  pending: number;
  /** The last attempt to deliver alerts, in milliseconds since 1970; 0 if there was none in 7 days. */
  lastAttemptAtMs: number;
  /** Why that attempt failed; empty if it succeeded. */
  lastError: string;
}

/** Results of a node's sandbox self-test, which attempts attacks from inside the sandbox. */
export interface AttacksStatus {
  tried: number;
  stopped: number;
  /** Attacks that were not stopped. Some succeed at isolation levels below `namespaces`. */
  succeeded: SucceededAttack[];
  /** Why the self-test could not run. */
  problem: string;
}

export interface AuditEntry {
  id: string;
  /** Milliseconds since 1970. */
  atMs: number;
  by: string;
  from: string;
  action: string;
  target: string;
  /** `ok`, or the error code. */
  outcome: string;
  requestId: string;
  detail: string;
}

export interface BackgroundJob {
  /** Such as `timers`. The node's log has the reason for each failure under this name. */
  name: string;
  /** `running`, `restarting`, `finished` or `failed`. */
  state: string;
  /** How long it has been in that state. */
  stateAgeS: number;
  /** Whether its failure stops the node. Other jobs are restarted. */
  critical: boolean;
  /** Failures since the node started. */
  failures: number;
  /** Whether it has failed repeatedly and has not recovered. */
  failing: boolean;
  /** Why its latest periodic pass failed, if it did. Only callers who may view the whole cluster receive it. */
  lastError?: string | undefined;
}

/** At most one of `put`, `removed`, `created`, `dropped`, `renamedTo`, `defined`, `replaced` may be set. */
export interface BackupChange {
  position?: ChangePosition | undefined;
  atMs: number;
  collection: string;
  /** A document was inserted or changed. */
  put?: BackupDocument | undefined;
  /** BSON `{"": _id}` of a document that was removed. */
  removed?: string | undefined;
  created?: boolean | undefined;
  dropped?: boolean | undefined;
  renamedTo?: string | undefined;
  /** BSON: the collection's new indexes, rules and schema. */
  defined?: string | undefined;
  /** The collection was restored, with documents that are not in the change log. */
  replaced?: boolean | undefined;
}

export interface BackupDocument {
  /** BSON. */
  document: string;
  /** The content that it references. */
  extents: Extent[];
}

/** A full backup and the changes that were stored after it. */
export interface BackupInfo {
  env: string;
  id: string;
  /** The first and the last restorable moment, in milliseconds since 1970. */
  fromMs: number;
  untilMs: number;
  /** Documents in the full backup, including those of system collections. */
  documents: number;
  /** Changes stored after it. */
  changes: number;
  /** Files that were already damaged in the cluster, and whose content is therefore missing. */
  damagedFiles: number;
}

export interface BackupSchedule {
  /** A folder that all nodes share, or `s3://BUCKET/PREFIX?endpoint=URL&region=REGION`. */
  repository: string;
  /** Empty for all environments, the operators and the keys. */
  environments: string[];
  /** Seconds between full backups; at least 60. */
  everyS: number;
  /** Seconds for which a backup is kept. The newest is always kept. */
  keepS: number;
  /** Whether the changes between full backups are stored too. */
  continuous: boolean;
}

export interface BackupScheduleInput {
  /** A folder that all nodes share, or `s3://BUCKET/PREFIX?endpoint=URL&region=REGION`. */
  repository?: string | undefined;
  /** Empty for all environments, the operators and the keys. */
  environments?: string[] | undefined;
  /** Seconds between full backups; at least 60. */
  everyS?: number | undefined;
  /** Seconds for which a backup is kept. The newest is always kept. */
  keepS?: number | undefined;
  /** Whether the changes between full backups are stored too. */
  continuous?: boolean | undefined;
}

export interface BackupState {
  /** `_cluster` stands for the operators and the keys for all environments. */
  env: string;
  /** The last restorable moment, in milliseconds since 1970; 0 if there is none yet. It is updated every 10 seconds. */
  untilMs: number;
  /** Why the last attempt failed; empty if it succeeded. While the schedule is paused, it says so. */
  error: string;
}

export interface Balance {
  /** Whether the cluster runs the steps by itself. */
  automatic: boolean;
  /** Groups 1 to this number take environments. */
  groupCount: number;
  groups: GroupLoad[];
  /** In order. Empty if the cluster is balanced. */
  steps: BalanceStep[];
  /** Why no step can begin now: "unreachable_node", "leaving_node", "replicas_changing", or empty. */
  waitingFor: string;
}

export interface BalanceStep {
  /** "environment" moves `env` between groups. "replica" and "leader" move that part of `group` between nodes. */
  kind: string;
  env: string;
  group: number;
  from: number;
  to: number;
}

export interface BeginBackupRequest {
  env?: string | undefined;
}

export interface BeginBackupResponse {
  /** Positions are comparable only while this stays the same. */
  origin: string;
  position?: ChangePosition | undefined;
  /** BSON, as `ListCollections` describes them. */
  collections: string[];
}

export interface BeginImportRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** Identifies the input, in 64 hexadecimal digits. `Transfer/ReadFile` returns it as `import_key`. */
  key?: string | undefined;
}

export interface BeginImportResponse {
  /** The seed from which rows without an `_id` get theirs. */
  idSeed: string;
}

export interface BeginMergeRequest {
  env?: string | undefined;
  /** This and `rows` are from `additions` in the findings of `Transfer/ReadFile`. */
  workbook?: string | undefined;
  rows?: string | undefined;
  /** Checks, and records nothing. */
  dryRun?: boolean | undefined;
  collection?: string | undefined;
}

export type BeginMergeResponse = Record<string, never>;

export interface BeginRestoreRequest {
  restore?: RestoreId | undefined;
  createsEnvironment?: boolean | undefined;
}

export interface BeginRestoreResponse {
  /** Steps that an earlier attempt completed. */
  stepsDone: number;
}

export interface BeginScanRequest {
  /** A description of the browser, shown to the operator who confirms; at most 200 characters. */
  browser?: string | undefined;
}

export interface BeginScanResponse {
  /** For the QR code. */
  code: string;
  /** For the browser only. */
  secret: string;
  /** Milliseconds since 1970. */
  untilMs: number;
}

export interface BeginWechatLinkRequest {
  browser?: string | undefined;
  /** The operator's password. */
  password?: string | undefined;
}

export interface BeginWechatScanRequest {
  /** The phone shows it. At most 200 characters. */
  browser?: string | undefined;
}

/** At most one of `insert`, `update`, `remove` may be set. */
export interface BulkItem {
  /** Its sequence number in the request's session. */
  sequence?: number | undefined;
  insert?: Insert | undefined;
  /** Without `return_document`. */
  update?: Update | undefined;
  remove?: Remove | undefined;
}

/**
 * Up to 1,000 writes, each atomic by itself and with its own result. They run in order, but consecutive writes that select different
 * values of the same fields run together. A refused write does not stop the others. After a write fails with a `retry` other than
 * NEVER, the writes that had to wait for it fail with SAFE. Send all those again, with their sequence numbers.
 */
export interface BulkWrite {
  items?: BulkItem[] | undefined;
}

export interface BytesOfKind {
  kind: string;
  bytes: number;
}

export interface CallAsUserRequest {
  env?: string | undefined;
  function?: string | undefined;
  /** JSON; empty = `{}`. */
  event?: string | undefined;
  /** The id, openid, user name or address of the end user. The call is audited. */
  user?: string | undefined;
}

export interface CallAsUserResponse {
  /** Opens the trace. */
  requestId: string;
  /** Empty if the call succeeded. */
  code: string;
  message: string;
  /** JSON. */
  result: string;
}

export interface CancelDelayedCallsResponse {
  /** How many of them existed. */
  cancelled: number;
}

export interface CancelRestoreRequest {
  /** The environment that the restore creates or replaces. */
  env?: string | undefined;
  /** If not empty, only a restore with this plan is cancelled. */
  plan?: string | undefined;
  /** With the plan of a drill, it also tells the cluster that the drill still runs. */
  dryRun?: boolean | undefined;
}

export interface CancelRestoreResponse {
  /** False if there was no such restore. */
  cancelled: boolean;
}

/** Times are in milliseconds since 1970; 0 means none. Only ACME sets `left_out` and the fields after it. */
export interface CertificateStatus {
  /** `acme` for the cluster's certificate, `files` for that of the node that answers, or `none` for plain HTTP. */
  source: string;
  /** The domains and IP addresses in the certificate. */
  names: string[];
  /** The serial number in hexadecimal; empty if there is no certificate. */
  serial: string;
  validFromMs: number;
  expiresAtMs: number;
  /** The names in `acme_domains` that the certificate lacks. */
  leftOut: string[];
  /** When the next order is due; the current time if it is due already. */
  nextAttemptAtMs: number;
  lastAttemptAtMs: number;
  /** Why the last attempt failed or left names out; empty if it did not. */
  lastError: string;
  /** The time until which the authority has asked to wait. */
  retryAfterMs: number;
  /** Whether the attempt that `RenewCertificate` requested has yet to end. */
  renewalRequested: boolean;
}

export interface ChangeHash {
  position?: ChangePosition | undefined;
  /** Empty if the log has no change there. */
  hash: string;
  /** Set if that part of the log was trimmed, or was in another group. */
  isUnknown: boolean;
}

export interface ChangePosition {
  logIndex: number;
  op: number;
}

export interface ChangePositionInput {
  logIndex?: number | undefined;
  op?: number | undefined;
}

export interface ChangeTrigger {
  name: string;
  collection: string;
  /**
   * Any of `insert`, `update`, `delete` and `enter`, which is an insert or update that makes a document match; empty = the
   * first three.
   */
  kinds: string[];
  /** A query in Extended JSON that the document must match: after the change or, for a delete, before it. */
  filter: string;
  /**
   * Number of retries when the function fails; the change then goes to the dead-letter queue. Unset = 5, but none after a run that
   * has had an effect, unless the function is `repeatable`.
   */
  retries?: number | undefined;
}

export interface ChangeTriggerInput {
  name?: string | undefined;
  collection?: string | undefined;
  /**
   * Any of `insert`, `update`, `delete` and `enter`, which is an insert or update that makes a document match; empty = the
   * first three.
   */
  kinds?: string[] | undefined;
  /** A query in Extended JSON that the document must match: after the change or, for a delete, before it. */
  filter?: string | undefined;
  /**
   * Number of retries when the function fails; the change then goes to the dead-letter queue. Unset = 5, but none after a run that
   * has had an effect, unless the function is `repeatable`.
   */
  retries?: number | undefined;
}

export interface CheckRoomRequest {
  env?: string | undefined;
  /** The size of the file that is about to be imported; 0 asks whether an import may continue. */
  importBytes?: number | undefined;
  /** With `import_bytes` 0: how much the import has sent so far. The latest part of that may not be on disk yet. */
  sentBytes?: number | undefined;
}

export type CheckRoomResponse = Record<string, never>;

export interface CheckTriggersRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** Whether the writes can change stored documents, besides adding new ones. */
  updates?: boolean | undefined;
  /** `run`, `skip`, or empty if the caller has not chosen. */
  triggers?: string | undefined;
}

export interface CheckTriggersResponse {
  triggers: TriggerRuns[];
}

/** At most one of `update`, `remove`, `setValidator` may be set. */
export interface CheckWriteRequest {
  env?: string | undefined;
  update?: Update | undefined;
  remove?: Remove | undefined;
  /** Checks only that the stored documents allow it. The response is empty. */
  setValidator?: SetValidator | undefined;
}

export interface CheckWriteResponse {
  matched: number;
  /** Those of the matches that would change or be removed. */
  modified: number;
  /** The triggers that would run. */
  triggers: TriggerRuns[];
}

/** Status of the file content stored on a node. */
export interface ChunksStatus {
  chunks: number;
  /** Total size of the chunks: uncompressed (`plain_bytes`) and as stored (`stored_bytes`). */
  plainBytes: number;
  storedBytes: number;
  freeBytes: number;
  totalBytes: number;
  /** Chunks found corrupt and not yet repaired. */
  damagedChunks: number;
  /** Chunk replicas, on any node, that this node knows to be missing. */
  missingCopies: number;
  /** Chunk replicas that this node has restored since it started. */
  repairedCopies: number;
  /**
   * Scans for missing replicas completed since the node started (`audits`), and files checked by the current scan
   * (`audited_files`).
   */
  audits: number;
  auditedFiles: number;
  /** Chunks with no replica, as of the last scan. */
  lostChunks: number;
  /** Disk problems, one sentence each. */
  problems: string[];
}

export interface ClusterCondition {
  /** `healthy`, `repairing`, `degraded`, `damaged`, `electing` or `unavailable`. */
  state: string;
  faults: NodeFault[];
  /** The nodes whose data disk is below its reserve. */
  fullNodes: number[];
}

export interface ClusterEvent {
  atMs: number;
  /** The node that first observed the event. */
  node: number;
  /** `election`, `node_joined`, `node_left`, `node_unreachable`, `node_back`, `disk_low`, `deploy`, `started`. */
  kind: string;
  /** The group that the event concerns, if any. */
  group?: number | undefined;
  /** The node that the event concerns: the new leader, or the node that joined or left. 0 = none. */
  about: number;
  /** The election term, function name, disk problem or started version, depending on `kind`. */
  detail: string;
  /** The environment of a deploy. */
  env: string;
}

export interface CodeSender {
  /** `email` or `sms`. */
  channel: string;
  /** `smtp` for e-mail; `tencent`, `aliyun` or `aliyun-verify` for SMS; `function` for either. */
  provider: string;
  /**
   * For `smtp`: `smtps://HOST`, `smtp://HOST` (STARTTLS) or `smtp+plain://HOST`, each with an optional port. For SMS: an endpoint
   * other than the provider's own.
   */
  url: string;
  /** The address that e-mail comes from, or the signature of an SMS. */
  from: string;
  /** The user name for `smtp`, or the id of the provider's key. */
  user: string;
  /** The text of an e-mail with `{code}` in it, or the id of the SMS template. */
  template: string;
  /** The subject of an e-mail. */
  subject: string;
  /** The SmsSdkAppId for `tencent`. */
  appId: string;
  /** The variables of the SMS template, in order: `code`, and `min` for the minutes that it lasts. Empty = `code`. */
  variables: string[];
  /** The function that gets `{channel, to, code}`. */
  function: string;
  /** The calling codes that get SMS. Empty = 86. */
  countries: string[];
  /** Most codes per day. 0 = 1,000. */
  dailyLimit: number;
  /** Set by the cluster. */
  hasSecret: boolean;
  /** Set by the cluster. */
  updatedAtMs: number;
  /**
   * What a user's addresses are told when one changes: a text for `smtp` and `function` (empty = a default one), or the id of an SMS
   * template without variables (empty = no notice). `aliyun-verify` cannot send it.
   */
  notice: string;
}

export interface CodeSenderInput {
  /** `email` or `sms`. */
  channel?: string | undefined;
  /** `smtp` for e-mail; `tencent`, `aliyun` or `aliyun-verify` for SMS; `function` for either. */
  provider?: string | undefined;
  /**
   * For `smtp`: `smtps://HOST`, `smtp://HOST` (STARTTLS) or `smtp+plain://HOST`, each with an optional port. For SMS: an endpoint
   * other than the provider's own.
   */
  url?: string | undefined;
  /** The address that e-mail comes from, or the signature of an SMS. */
  from?: string | undefined;
  /** The user name for `smtp`, or the id of the provider's key. */
  user?: string | undefined;
  /** The text of an e-mail with `{code}` in it, or the id of the SMS template. */
  template?: string | undefined;
  /** The subject of an e-mail. */
  subject?: string | undefined;
  /** The SmsSdkAppId for `tencent`. */
  appId?: string | undefined;
  /** The variables of the SMS template, in order: `code`, and `min` for the minutes that it lasts. Empty = `code`. */
  variables?: string[] | undefined;
  /** The function that gets `{channel, to, code}`. */
  function?: string | undefined;
  /** The calling codes that get SMS. Empty = 86. */
  countries?: string[] | undefined;
  /** Most codes per day. 0 = 1,000. */
  dailyLimit?: number | undefined;
  /** Set by the cluster. */
  hasSecret?: boolean | undefined;
  /** Set by the cluster. */
  updatedAtMs?: number | undefined;
  /**
   * What a user's addresses are told when one changes: a text for `smtp` and `function` (empty = a default one), or the id of an SMS
   * template without variables (empty = no notice). `aliyun-verify` cannot send it.
   */
  notice?: string | undefined;
}

export type CodeSenderResponse = Record<string, never>;

export interface CollectionPlan {
  name: string;
  /** `create`, `replace` or `drop`. */
  action: string;
  /** Documents in the cluster now. */
  documentsNow: number;
  /** Documents in the full backup, and the changes that are applied to them. */
  documentsInBackup: number;
  changes: number;
}

export interface CollectionSize {
  env: string;
  name: string;
  /** Before compression and without indexes. */
  bytes: number;
  /** Whether it was dropped and waits for its purge. */
  dropped: boolean;
}

/**
 * With a session, a commit can be sent again to any node, even if the transaction's node has failed. It then returns `Done` if the
 * transaction was committed, and DATABASE_TRANSACTION_CONFLICT if it was not and never will be.
 */
export interface CommitTransaction {
  transaction?: string | undefined;
  /** Its sequence number in the request's session. */
  sequence?: number | undefined;
}

export interface ConfigureFunctionRequest {
  env?: string | undefined;
  name?: string | undefined;
  variables?: Record<string, string> | undefined;
  secrets?: Record<string, string> | undefined;
  /** Names of variables and secrets to remove. */
  removed?: string[] | undefined;
}

export interface ConfigureFunctionResponse {
  function?: FunctionInfo | undefined;
}

export interface ConfirmScanRequest {
  code?: string | undefined;
  /** Refuse the sign-in instead; it can then no longer be confirmed. */
  refuse?: boolean | undefined;
}

export type ConfirmScanResponse = Record<string, never>;

export interface CopyFileRequest {
  env?: string | undefined;
  from?: string | undefined;
  /** Copy only this version; empty = the current version. */
  fromVersion?: string | undefined;
  to?: NewStoredFile | undefined;
  /** Copy the content type, metadata and owner from the source, ignoring those in `to`. */
  keepProperties?: boolean | undefined;
}

export interface CopyFileResponse {
  file?: StoredFile | undefined;
}

export interface Count {
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
}

export interface Counted {
  count: number;
}

export interface CreateCollection {
  collection?: string | undefined;
}

export interface CreateEnvironmentRequest {
  name?: string | undefined;
}

export interface CreateEnvironmentResponse {
  created: boolean;
  group: number;
}

export interface CreateIndex {
  collection?: string | undefined;
  name?: string | undefined;
  fields?: IndexField[] | undefined;
  unique?: boolean | undefined;
  /** Omits documents that have none of the indexed fields. */
  sparse?: boolean | undefined;
  /** A filter; only matching documents are indexed. */
  partial?: BsonDocument | undefined;
  /** Documents are removed this many seconds after the date in the index's single field. */
  expireAfterSeconds?: number | undefined;
}

export interface CreateJoinTokenRequest {
  /** From 1 second to 365 days. */
  lifetimeS?: number | undefined;
}

export interface CreateJoinTokenResponse {
  token: string;
  info?: JoinTokenInfo | undefined;
}

export interface CreateKeyRequest {
  /** The environment that the key is authorized for; empty = all. */
  env?: string | undefined;
  /** Lifetime of a temporary key, up to one week; 0 = the key is permanent. */
  temporaryHours?: number | undefined;
  /** The key can only read documents and files. */
  readOnly?: boolean | undefined;
}

export interface CreateKeyResponse {
  secretId: string;
  secretKey: string;
  /** Temporary keys only: the token to send with each request. Returned only in this response. */
  sessionToken: string;
  /** Temporary keys only: expiry time, in milliseconds since 1970. */
  expiresAtMs: number;
  readOnly: boolean;
}

export interface CreatePublishableKeyRequest {
  env?: string | undefined;
}

export interface CreateTicketKeyRequest {
  env?: string | undefined;
}

export interface CreateTicketKeyResponse {
  privateKeyId: string;
  /** PKCS#8 in PEM. */
  privateKey: string;
}

export interface CreateUserRequest {
  env?: string | undefined;
  username?: string | undefined;
  password?: string | undefined;
  name?: string | undefined;
}

export interface CreateUserResponse {
  user?: EndUser | undefined;
}

export interface DamagedBackup {
  env: string;
  id: string;
  problem: string;
}

export interface DeadLetter {
  id: string;
  function: string;
  trigger: string;
  collection: string;
  /** `insert`, `update` or `delete`; `write` if a restore cannot tell the first two apart; `lost` for a gap in the change log. */
  operation: string;
  /** The `_id` of the document, as Extended JSON; empty for a gap. */
  documentId: string;
  /** The event, as JSON. */
  event: string;
  /** Why the last call failed, or why there was none. */
  error: string;
  attempts: number;
  /** When the letter was stored, in milliseconds since 1970. */
  createdAtMs: number;
  /** False for a gap and for the letters of a restore, which lack the documents that the function expects. */
  retryable: boolean;
}

export interface DefineCollectionRequest {
  restore?: RestoreId | undefined;
  collection?: string | undefined;
  /** BSON, as `ListCollections` describes a collection. */
  definition?: string | undefined;
}

export interface DefineCollectionResponse {
  isReady: boolean;
  /** Indexes that could not be built, and why. */
  problems: string[];
}

export interface DelayedCall {
  id: string;
  function: string;
  /** The function that has scheduled it; empty for a secret key. */
  sender: string;
  /** The event, as JSON. */
  event: string;
  /** The user for whom it runs, if any. */
  uid: string;
  /** In milliseconds since 1970. */
  addedAtMs: number;
  dueAtMs: number;
  /** Whether it waits for a release. */
  held: boolean;
  /** Why it is held. */
  reason: string;
}

export interface DelayedCallIds {
  env?: string | undefined;
  /** 1 to 100. */
  ids?: string[] | undefined;
}

export interface DeleteEnvironmentRequest {
  name?: string | undefined;
}

export interface DeleteFileRequest {
  env?: string | undefined;
  path?: string | undefined;
  condition?: FileCondition | undefined;
}

export interface DeleteFileResponse {
  deleted: boolean;
}

export interface DeleteFunctionRequest {
  env?: string | undefined;
  name?: string | undefined;
}

export interface DeleteFunctionResponse {
  existed: boolean;
}

export interface DeleteKeyRequest {
  secretId?: string | undefined;
}

export interface DeleteKeyResponse {
  deleted: boolean;
}

export interface DeletePublishableKeyRequest {
  env?: string | undefined;
  key?: string | undefined;
}

export type DeletePublishableKeyResponse = Record<string, never>;

export interface DeleteSiteRequest {
  env?: string | undefined;
}

export interface DeleteSiteResponse {
  existed: boolean;
}

export interface DeleteTicketKeyRequest {
  env?: string | undefined;
  privateKeyId?: string | undefined;
}

export interface DeleteTicketKeyResponse {
  deleted: boolean;
}

export interface DeleteUserRequest {
  env?: string | undefined;
  uid?: string | undefined;
  username?: string | undefined;
}

export interface DeleteUserResponse {
  uid: string;
}

export interface DeletedEnvironment {
  name: string;
  /** Milliseconds since 1970. */
  deletedAtMs: number;
  expiresAtMs: number;
}

export interface DeletedFile {
  file?: StoredFile | undefined;
  /** Milliseconds since 1970. */
  deletedAtMs: number;
}

export interface Denial {
  /** Milliseconds since 1970. */
  atMs: number;
  requestId: string;
  env: string;
  collection: string;
  /** read, create, update, delete or administration */
  operation: string;
  uid: string;
  reason: string;
}

export interface DeployFunctionsRequest {
  env?: string | undefined;
  functions?: DeployedFunction[] | undefined;
  /** Validate the request without changing anything. */
  dryRun?: boolean | undefined;
}

export interface DeployFunctionsResponse {
  functions: FunctionInfo[];
  /** Nodes where the functions are not ready yet, and other warnings, one sentence each. */
  warnings: string[];
  /** Whether no node can run functions, so that every call would fail. */
  noNodeRuns?: boolean | undefined;
}

export interface DeploySiteRequest {
  env?: string | undefined;
  /** The 16-byte id of the upload that the tickets were issued for. */
  upload?: string | undefined;
  /** All files of the version: at most 20,000, of at most 512 MiB each and 2 GiB in total. */
  files?: SiteFile[] | undefined;
  settings?: SiteSettings | undefined;
  /** Validate the request and compare it with the live version without changing anything. Tickets are not checked. */
  dryRun?: boolean | undefined;
}

export interface DeploySiteResponse {
  /** The site after the request. */
  site?: SiteInfo | undefined;
  /** The live version already has these files and settings, so no version is created. */
  unchanged: boolean;
  /** Numbers of files, compared with the version that was live before. */
  added: number;
  changed: number;
  removed: number;
  /** One sentence each. */
  warnings: string[];
  /** The digest of the requested version, also in a dry run. */
  digest: string;
}

export interface DeploySourceRequest {
  env?: string | undefined;
  name?: string | undefined;
  /**
   * A complete package as a zip file, which replaces all files. If a single top-level folder contains everything, it is used
   * as the root. At most 10 MiB.
   */
  zip?: string | undefined;
  /**
   * Alternatively, changes: files to write, with their text, and paths to remove recursively. For a new function, all of its
   * files. Files installed by npm are kept. Nothing is installed, and the response warns about missing dependencies.
   */
  files?: SourceFileInput[] | undefined;
  removed?: string[] | undefined;
  /** Absent = the live version's settings, or the defaults for a new function. */
  config?: FunctionConfigInput | undefined;
  /**
   * The live version that the caller expects; 0 = the function does not exist yet. A mismatch is a conflict unless `force`
   * is set.
   */
  base?: number | undefined;
  force?: boolean | undefined;
}

export interface DeployedFunction {
  name?: string | undefined;
  /**
   * Path of the package, a tar file stored in the environment. It is deleted after a successful deploy. Empty = keep the
   * current code.
   */
  packagePath?: string | undefined;
  packageVersion?: string | undefined;
  config?: FunctionConfigInput | undefined;
  /** Replace all existing variables if `replaces_variables` is set; otherwise they are added. */
  variables?: Record<string, string> | undefined;
  replacesVariables?: boolean | undefined;
  /**
   * The live version that the caller expects; 0 = the function does not exist yet. A mismatch is a conflict unless `force`
   * is set.
   */
  base?: number | undefined;
  force?: boolean | undefined;
}

export interface DescribeFileRequest {
  env?: string | undefined;
  path?: string | undefined;
}

export interface DescribeFileResponse {
  file?: StoredFile | undefined;
  chunks: number;
  uniqueChunks: number;
  uniqueBytes: number;
  /** On one node, after compression. */
  storedBytes: number;
  /** The lowest replica count of any chunk (`replicas_min`), and the target count (`replicas_wanted`). */
  replicasMin: number;
  replicasWanted: number;
  /** Number of chunks on each node. */
  holders: Record<string, number>;
  /** Files in the environment with the same content, including this one; the content is stored once. 0 = unknown. */
  filesWithSameContent: number;
}

export interface DescribeFunctionRequest {
  env?: string | undefined;
  name?: string | undefined;
}

export interface DescribeFunctionResponse {
  function?: FunctionInfo | undefined;
  /** Newest first. */
  versions: FunctionVersion[];
}

export interface DescribeHistoryRequest {
  env?: string | undefined;
  /** At most 4. */
  positions?: ChangePositionInput[] | undefined;
  /** Asks for `rooms` and `call_bytes`. */
  wantsRoom?: boolean | undefined;
  /**
   * Asks for the `undone_notices` of a restore of this collection to this moment. The call fails if that restore would lose a
   * payment or credit it twice.
   */
  restoredCollection?: string | undefined;
  restoredAtMs?: number | undefined;
}

export interface DescribeHistoryResponse {
  cluster: string;
  /** The cluster's feature level. */
  level: number;
  /** As in `BeginBackupResponse`; empty if the environment does not exist. */
  origin: string;
  /** If it does not exist: `retained` while it can be brought back, `purged` afterwards, and empty if it never existed. */
  deletion: string;
  /** The last change of the environment's group. */
  last?: ChangeHash | undefined;
  /** One for each of `positions`. */
  hashes: ChangeHash[];
  /** The disk space that a restore into the environment can use, on each node that responds. */
  rooms: NodeRoom[];
  /** Whether such a restore has begun and not finished. */
  isBeingRestored: boolean;
  /** Bytes that the nodes have sent in answer to function and database calls. Drills and full backups slow down while it changes. */
  callBytes: number;
  /** The ids of the payment notices that the restore of `restored_collection` would hold. */
  undoneNotices: string[];
  /** Whether the history shows that `restored_collection` has none of the orders that were placed after the moment. */
  keepsOrders: boolean;
}

export interface DescribeScanRequest {
  code?: string | undefined;
}

export interface DescribeScanResponse {
  browser: string;
  /** The address that the sign-in request came from. */
  from: string;
  begunAtMs: number;
  untilMs: number;
}

export interface DescribeSiteRequest {
  env?: string | undefined;
}

export interface DescribeSiteResponse {
  site?: SiteInfo | undefined;
}

export interface Described {
  documents: BsonDocument[];
}

export type DiagnoseRequest = Record<string, never>;

export interface DiagnoseResponse {
  /** Empty if nothing is wrong. */
  findings: Finding[];
}

export interface DigestRequest {
  group?: number | undefined;
}

export interface DigestResponse {
  replicas: ReplicaDigest[];
}

export interface DiscardDeadLettersRequest {
  env?: string | undefined;
  /** 1 to 100. */
  ids?: string[] | undefined;
}

export interface DiscardDeadLettersResponse {
  /** How many of them existed. */
  discarded: number;
}

export interface DiscardPayNoticeRequest {
  env?: string | undefined;
  id?: string | undefined;
}

export interface DiscardPayNoticeResponse {
  /** False if no undelivered notice has that id. */
  found: boolean;
}

export interface DiskUse {
  /** `data_dir` or `chunk_dirs`. */
  name: string;
  totalBytes: number;
  freeBytes: number;
  /** Writes are refused below this much free space. */
  reserveBytes: number;
  /** `ok`, `nearly_full` or `full`. */
  state: string;
  /**
   * What takes the space, largest first: `documents`, `dropped_collections`, `files`, `deleted_files`, `raft_log`,
   * `function_logs`, `function_packages`, `caches`, `node_other` and `other_programs`.
   */
  parts: BytesOfKind[];
  /** Absent until the node has run for a day. */
  growthBytesPerDay?: number | undefined;
  /** Whole days until the reserve is reached. Absent if the growth is unknown or not positive. */
  daysLeft?: number | undefined;
}

/**
 * Returns the different values of a field in ascending order, as one `Found` with `{"": value}` for each. An array contributes
 * its elements.
 */
export interface Distinct {
  collection?: string | undefined;
  /** Field names separated by dots. A number is a name too, not a position in an array. */
  path?: string | undefined;
  filter?: BsonDocument | undefined;
}

/** A BSON document in Extended JSON, such as `{"n": {"$numberInt": "1"}}`. */
export type BsonDocument = Record<string, unknown>;

/** At most one of `bulkWrite`, `distinct`, `step`, `commit`, `abort` may be set. */
export interface DocumentsRequest {
  /** Unique within its stream; echoed in the response. */
  id?: number | undefined;
  /** The environment to act on. */
  env?: string | undefined;
  /** The session of the sequence numbers in `op`, from `OpenSession`. 0 = no deduplication. */
  session?: number | undefined;
  /** How long the caller waits. 0 = the node's default. */
  deadlineMs?: number | undefined;
  /** For `distinct`. Transactions always read linearizably. */
  readLevel?: ReadLevel | undefined;
  /** Used in logs and error reports; generated by the node when empty. */
  requestId?: string | undefined;
  /** Whether the caller can fail over to another node. */
  hasOtherNodes?: boolean | undefined;
  bulkWrite?: BulkWrite | undefined;
  distinct?: Distinct | undefined;
  step?: TransactionStep | undefined;
  commit?: CommitTransaction | undefined;
  abort?: AbortTransaction | undefined;
}

export interface DocumentsResponse {
  id: number;
  /** Set if the request failed as a whole. There are then no results. */
  failure?: Failure | undefined;
  /** One for each item of a bulk write, with its index as `id`; one for any other operation. */
  results: Response[];
  /** The transaction that a step has begun, even if the step has failed. */
  transaction: string;
  /** HTTP address of the environment's leader, if that is another node. Writes and transactions are fastest there. */
  leader: string;
}

export type Done = Record<string, never>;

export interface DrillResult {
  env: string;
  /** When the drill ended, and the moment that it restored, in milliseconds since 1970. */
  endedAtMs: number;
  atMs: number;
  /** Documents compared, including those of system collections. */
  documents: number;
  /** Bytes of files, functions and sites compared. */
  contentBytes: number;
  /** Whether the copy was also compared with the live environment. */
  comparedWithLive: boolean;
  /** Empty if the drill passed. */
  problems: string[];
  /** Stored bytes of content outside the sample, which were only found in the repository's listing. */
  listedBytes: number;
  /** Blocks of content that had not been uploaded yet. */
  pendingBlocks: number;
  /** Set if the drill failed because a node has too little disk space. */
  lackedRoom: boolean;
}

export interface DrillResultInput {
  env?: string | undefined;
  /** When the drill ended, and the moment that it restored, in milliseconds since 1970. */
  endedAtMs?: number | undefined;
  atMs?: number | undefined;
  /** Documents compared, including those of system collections. */
  documents?: number | undefined;
  /** Bytes of files, functions and sites compared. */
  contentBytes?: number | undefined;
  /** Whether the copy was also compared with the live environment. */
  comparedWithLive?: boolean | undefined;
  /** Empty if the drill passed. */
  problems?: string[] | undefined;
  /** Stored bytes of content outside the sample, which were only found in the repository's listing. */
  listedBytes?: number | undefined;
  /** Blocks of content that had not been uploaded yet. */
  pendingBlocks?: number | undefined;
  /** Set if the drill failed because a node has too little disk space. */
  lackedRoom?: boolean | undefined;
}

export interface DropCollection {
  collection?: string | undefined;
}

export interface DropIndex {
  collection?: string | undefined;
  name?: string | undefined;
}

export interface DroppedCollection {
  /** Distinguishes collections that had the same name. */
  id: string;
  name: string;
  documents: number;
  bytes: number;
  /** Milliseconds since 1970. */
  droppedAtMs: number;
  expiresAtMs: number;
}

export interface EndUser {
  uid: string;
  username: string;
  name: string;
  /** How the user was created: ANONYMOUS, USERNAME, CUSTOM or WECHAT. */
  createdFrom: string;
  customId: string;
  openid: string;
  unionid: string;
  disabled: boolean;
  hasPassword: boolean;
  createdAtMs: number;
  updatedAtMs: number;
}

export interface Environment {
  name: string;
  group: number;
}

export interface EnvironmentMove {
  env: string;
  fromGroup: number;
  toGroup: number;
  /** "moving", "done" or "failed". After a failure, the environment is still served by `from_group`. */
  state: string;
  /** Why the last attempt failed. */
  error: string;
  /** Milliseconds since 1970. */
  beganAtMs: number;
  /** How long requests were held at the end of the move; 0 if not known. */
  pausedMs: number;
}

/** Sizes before compression and without indexes, including what waits for its purge. */
export interface EnvironmentSize {
  env: string;
  documentBytes: number;
  fileBytes: number;
}

export interface EraseUserRequest {
  env?: string | undefined;
  /** As in `ExportUserRequest`. */
  user?: string | undefined;
  /** Collections whose documents stay. The user's own get an `_openid` that no user has. */
  keep?: string[] | undefined;
  /** Only counts. */
  dryRun?: boolean | undefined;
  /**
   * Collections whose documents are also removed if they name the user in another field than `_openid`. An erasure is refused
   * until each collection in `mentions` is named here or in `keep`.
   */
  remove?: string[] | undefined;
}

export interface EraseUserResponse {
  /** The id of the account; empty if there is none. */
  uid: string;
  /** The values of `_openid` that are the user's. */
  owners: string[];
  /** The collections that have documents of the user. */
  collections: ErasedCollection[];
  /** The functions whose triggers receive the erasure, to remove the app's other data. */
  functions: string[];
  /** Nodes that did not respond. They keep the user's traces in memory for up to a day. */
  silentNodes: number[];
  /** The other documents that name the user. */
  mentions: UserMentions[];
  /** Whether the account was disabled. Its ban outlasts the erasure, until `Auth/SetUserDisabled` lifts it. */
  wasDisabled: boolean;
}

export interface ErasedCollection {
  collection: string;
  /** Whether this is a dropped collection that can still be brought back. */
  isDropped: boolean;
  documents: number;
  /** `remove`; `detach` for a collection in `keep`; or `retain`. */
  action: string;
  /** Why they are retained. */
  reason: string;
}

export interface ErrorAnswer {
  code: 'canceled' | 'unknown' | 'invalid_argument' | 'deadline_exceeded' | 'not_found' | 'already_exists' | 'permission_denied' | 'resource_exhausted' | 'failed_precondition' | 'aborted' | 'out_of_range' | 'unimplemented' | 'internal' | 'unavailable' | 'data_loss' | 'unauthenticated';
  /** A description of the error and how to fix it. */
  message: string;
  /** The id that identifies the request in the logs. */
  requestId?: string | undefined;
  /** The error code used by the CloudBase clients, such as `DATABASE_COLLECTION_NOT_EXIST`. */
  reason?: string | undefined;
  /** `never`: the same request will fail again. `safe`: the request had no effect and can be retried after a delay. `same-sequence`: the request may have been applied. */
  retry?: 'never' | 'safe' | 'same-sequence' | undefined;
  cause?: ErrorCause | undefined;
}

/** The kind and parameters of a common error, for showing it in another language. The member `cause` describes the parameter `cause`, which is another error message. */
export interface ErrorCause {
  /** A stable name, such as `duplicate_key`. */
  kind: string;
  parameters: Record<string, string>;
  cause?: ErrorCause | undefined;
}

export interface EventsRequest {
  sinceMs?: number | undefined;
  /** 0 = 100; at most 1000. */
  limit?: number | undefined;
}

export interface EventsResponse {
  events: ClusterEvent[];
}

/** At most one of `find`, `count`, `update`, `remove`, `aggregate` may be set. */
export interface Explain {
  find?: Find | undefined;
  count?: Count | undefined;
  update?: Update | undefined;
  remove?: Remove | undefined;
  aggregate?: Aggregate | undefined;
}

export interface ExportUserRequest {
  env?: string | undefined;
  /** Any of the user's ids; or the id of a deleted user; or an `_openid` that no user has. */
  user?: string | undefined;
  /** The `next` of the previous page. */
  after?: string | undefined;
  /** Collections whose documents are also exported if they name the user in another field than `_openid`. */
  include?: string[] | undefined;
}

export interface ExportUserResponse {
  /** The id of the account; empty if there is none. */
  uid: string;
  /** The collection of this page: one of the app, or a system collection such as `_sys.users` or `_sys.files`. */
  collection: string;
  /** In relaxed Extended JSON, without hashes of passwords and tokens. In `_sys.files`, `_id` is the path of a file. */
  documents: string[];
  /** Empty after the last page, which may have no documents. */
  next: string;
  /** On the first page: the documents that name the user but are not exported. */
  mentions: UserMentions[];
}

/** Consecutive chunks of a file or a package. */
export interface Extent {
  /** The hashes and sizes of the chunks, or of one chunk that lists them. */
  pieces: string;
  isList: boolean;
  /** How many blocks `ReadBlock` returns it in. */
  blocks: number;
}

/** Consecutive chunks of a file or a package. */
export interface ExtentInput {
  /** The hashes and sizes of the chunks, or of one chunk that lists them. */
  pieces?: string | undefined;
  isList?: boolean | undefined;
  /** How many blocks `ReadBlock` returns it in. */
  blocks?: number | undefined;
}

/** A typed failure. `code` is the error code that CloudBase clients recognize. */
export interface Failure {
  code: string;
  message: string;
  requestId: string;
  retry: Retry;
  /** HTTP address of a node that can serve the request, if known. */
  hint: string;
  /** The kind of the failure as JSON, if it has one. Kinds are internal, and may change in any release. */
  kind?: string | undefined;
  cause?: ErrorCause | undefined;
}

export interface FeedChange {
  kind: FeedChangeKind;
  /** Where to resume after this change. The text is opaque. */
  position: string;
  /** `{"": _id}`. */
  id?: BsonDocument | undefined;
  /** The whole document as this change left it; absent for `DELETE`. */
  document?: BsonDocument | undefined;
  /** The whole document before this change, if `with_before` is set; absent for `INSERT`. */
  before?: BsonDocument | undefined;
  /** Milliseconds since 1970, by the leader's clock. */
  timeMs: number;
}

export type FeedChangeKind = 'KIND_UNSPECIFIED' | 'INSERT' | 'UPDATE' | 'REPLACE' | 'DELETE';

/** The next changes. An idle feed sends an event without changes every few seconds. */
export interface FeedEvent {
  changes: FeedChange[];
  /** Where to resume once all changes of this event are handled. It also advances while other collections change. */
  position: string;
}

/** At most one of `absent`, `version`, `etag` may be set. */
export interface FileCondition {
  /** No file exists at this path. */
  absent?: boolean | undefined;
  version?: string | undefined;
  /** `*` = any. */
  etag?: string | undefined;
}

export interface FileUsageRequest {
  env?: string | undefined;
}

/** All values are from one point in time. Byte counts are content sizes before deduplication and compression. */
export interface FileUsageResponse {
  files: number;
  bytes: number;
  /** Deleted files that can still be restored. */
  deletedFiles: number;
  deletedBytes: number;
  /** Parts of incomplete multipart uploads. */
  unfinishedParts: number;
  unfinishedBytes: number;
}

export type FinalizeUpgradeRequest = Record<string, never>;

export interface Find {
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
  projection?: BsonDocument | undefined;
  sort?: BsonDocument | undefined;
  skip?: number | undefined;
  limit?: number | undefined;
  /** `Found.next` of the previous page. */
  after?: string | undefined;
}

export interface FindObjectRequest {
  bucket?: string | undefined;
  key?: string | undefined;
}

export interface FindObjectResponse {
  hasBucket: boolean;
  hasObject: boolean;
}

export interface Finding {
  /** The stable name of the check, such as `anonymous_sign_in`. */
  check: string;
  /** The node that the finding concerns; 0 if none. */
  node: number;
  /** The environment that the finding concerns; empty if none. */
  env: string;
  /** The key, collection, setting or path that the finding concerns; empty if none. */
  subject: string;
  /** What is wrong, in English. */
  problem: string;
  /** What to do about it, in English. */
  fix: string;
}

export interface FinishImportRequest {
  env?: string | undefined;
  collection?: string | undefined;
  key?: string | undefined;
  idSeed?: string | undefined;
}

export type FinishImportResponse = Record<string, never>;

export interface FinishMergeRequest {
  env?: string | undefined;
  workbook?: string | undefined;
  rows?: string | undefined;
}

export type FinishMergeResponse = Record<string, never>;

export interface FinishRestoreRequest {
  restore?: RestoreId | undefined;
  /** The restore is refused unless that many steps were recorded. */
  steps?: number | undefined;
  /** The name of the environment in the backup. */
  source?: string | undefined;
  /** As `ReadChanges` returned them. Empty if only one collection is restored. */
  settings?: string | undefined;
}

export type FinishRestoreResponse = Record<string, never>;

export interface FinishedPayNotice {
  notice?: PayNotice | undefined;
  finishedAtMs: number;
}

export type FirstRunRequest = Record<string, never>;

export interface FirstRunResponse {
  waiting: boolean;
}

export interface Form {
  env: string;
  collection: string;
  /** Empty = the collection's name. */
  title: string;
  /** 1 to 64. */
  fields: FormField[];
  /** The names of the operators who may use it, besides those who may write the environment's data. Hidden from editors. */
  editors: string[];
  canAdd: boolean;
  canRemove: boolean;
}

export interface FormChoiceLabels {
  byChoice: Record<string, string>;
}

export interface FormChoiceLabelsInput {
  byChoice?: Record<string, string> | undefined;
}

export interface FormField {
  /** A top-level field other than `_id` and `_openid`. */
  name: string;
  /** Empty = the name. */
  label: string;
  /** `text`, `long_text`, `number`, `boolean`, `date`, `choice`, `image` or `reference`. */
  kind: string;
  required: boolean;
  /** The texts that a `choice` allows. */
  choices: string[];
  /** What editors see instead of a choice, such as `Listed` for `1`. */
  choiceLabels?: FormChoiceLabels | undefined;
  /** Set in the response of `SetForm` if stored values do not fit the field. */
  mismatch?: FormMismatch | undefined;
  /** What a `reference` names. The field stores the `_id` of a document of that collection. */
  reference?: FormReference | undefined;
}

export interface FormFieldInput {
  /** A top-level field other than `_id` and `_openid`. */
  name?: string | undefined;
  /** Empty = the name. */
  label?: string | undefined;
  /** `text`, `long_text`, `number`, `boolean`, `date`, `choice`, `image` or `reference`. */
  kind?: string | undefined;
  required?: boolean | undefined;
  /** The texts that a `choice` allows. */
  choices?: string[] | undefined;
  /** What editors see instead of a choice, such as `Listed` for `1`. */
  choiceLabels?: FormChoiceLabelsInput | undefined;
  /** Set in the response of `SetForm` if stored values do not fit the field. */
  mismatch?: FormMismatchInput | undefined;
  /** What a `reference` names. The field stores the `_id` of a document of that collection. */
  reference?: FormReferenceInput | undefined;
}

export interface FormImage {
  field: string;
  /** JPEG, PNG, GIF or WebP. A still picture of more than 5 MiB is scaled down. */
  content: string;
  /** Set by the cluster. */
  contentType: string;
}

export interface FormImageInput {
  field?: string | undefined;
  /** JPEG, PNG, GIF or WebP. A still picture of more than 5 MiB is scaled down. */
  content?: string | undefined;
  /** Set by the cluster. */
  contentType?: string | undefined;
}

export interface FormInput {
  env?: string | undefined;
  collection?: string | undefined;
  /** Empty = the collection's name. */
  title?: string | undefined;
  /** 1 to 64. */
  fields?: FormFieldInput[] | undefined;
  /** The names of the operators who may use it, besides those who may write the environment's data. Hidden from editors. */
  editors?: string[] | undefined;
  canAdd?: boolean | undefined;
  canRemove?: boolean | undefined;
}

export interface FormMismatch {
  /** How many of the checked documents have a value that the field cannot hold. */
  count: number;
  checked: number;
  /** The `_id` of one of them. */
  exampleId: string;
}

export interface FormMismatchInput {
  /** How many of the checked documents have a value that the field cannot hold. */
  count?: number | undefined;
  checked?: number | undefined;
  /** The `_id` of one of them. */
  exampleId?: string | undefined;
}

export interface FormReference {
  collection: string;
  /** The top-level field that editors see instead of the `_id`. */
  labelField: string;
}

export interface FormReferenceInput {
  collection?: string | undefined;
  /** The top-level field that editors see instead of the `_id`. */
  labelField?: string | undefined;
}

export type FormResponse = Record<string, never>;

export interface FormRowRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** A document with the row's `_id`. */
  row?: BsonDocument | undefined;
  /** For `ReadFormImage`. */
  field?: string | undefined;
  /** For `ReadFormImage`: the position in a list of pictures, from 0. */
  index?: number | undefined;
  /** For `ReadFormImage`: returns a thumbnail. */
  preview?: boolean | undefined;
}

export interface Found {
  documents: BsonDocument[];
  next: string;
}

/** The settings of a function version. */
export interface FunctionConfig {
  /** `module.member`; empty = `index.main`. */
  handler: string;
  /** 0 = 5; at most 900. */
  timeoutS: number;
  /** 0 = 256; at most 3072. */
  memoryMib: number;
  /** Concurrent calls per process; 0 = 1. */
  concurrency: number;
  timers: TimerTrigger[];
  changes: ChangeTrigger[];
  /** Paths under `/http/<env>` that invoke the function over HTTP; each also matches its subpaths. */
  httpPaths: string[];
  /** Hosts that the function may connect to, as `host`, `*.host` or `host:port`; empty = all that the nodes' policy allows. */
  allowedHosts: string[];
  /** Whether a call may run again after an attempt that has had an effect and was cut off. */
  repeatable: boolean;
}

/** The settings of a function version. */
export interface FunctionConfigInput {
  /** `module.member`; empty = `index.main`. */
  handler?: string | undefined;
  /** 0 = 5; at most 900. */
  timeoutS?: number | undefined;
  /** 0 = 256; at most 3072. */
  memoryMib?: number | undefined;
  /** Concurrent calls per process; 0 = 1. */
  concurrency?: number | undefined;
  timers?: TimerTriggerInput[] | undefined;
  changes?: ChangeTriggerInput[] | undefined;
  /** Paths under `/http/<env>` that invoke the function over HTTP; each also matches its subpaths. */
  httpPaths?: string[] | undefined;
  /** Hosts that the function may connect to, as `host`, `*.host` or `host:port`; empty = all that the nodes' policy allows. */
  allowedHosts?: string[] | undefined;
  /** Whether a call may run again after an attempt that has had an effect and was cut off. */
  repeatable?: boolean | undefined;
}

export interface FunctionFigures {
  name: string;
  calls: number;
  errors: number;
  coldStarts: number;
  p50Ms: number | null;
  p99Ms: number | null;
  /** Code and time of the last error; empty = none recorded. */
  lastError: string;
  lastErrorAtMs: number;
}

export interface FunctionFiguresRequest {
  env?: string | undefined;
  /**
   * Start time, at a resolution of five minutes within the last hour and one hour within the last day. Older data is not
   * kept. 0 = the last hour.
   */
  sinceMs?: number | undefined;
}

export interface FunctionFiguresResponse {
  functions: FunctionFigures[];
}

export interface FunctionInfo {
  name: string;
  /** The live version. */
  version?: FunctionVersion | undefined;
  variables: Record<string, string>;
  /** Names only; secret values cannot be read back. */
  secrets: string[];
  updatedAtMs: number;
}

export interface FunctionLogEntry {
  requestId: string;
  function: string;
  number: number;
  startedAtMs: number;
  tookUs: number;
  /** `ok`, or the error code. */
  outcome: string;
  message: string;
  /** `call`, `http`, `timer`, `change`, `invoke`, `delayed`. */
  source: string;
  cold: boolean;
  memoryKib: number;
  lines: FunctionLogLine[];
  cutBytes: number;
  node: number;
}

export interface FunctionLogLine {
  atMs: number;
  /** `debug`, `info`, `warn` or `error`. */
  level: string;
  text: string;
}

export interface FunctionLogsRequest {
  env?: string | undefined;
  /** Empty = all functions. */
  name?: string | undefined;
  sinceMs?: number | undefined;
  /** Only calls that ended with an error. */
  failures?: boolean | undefined;
  /** Only calls that printed a line containing this text. */
  text?: string | undefined;
  requestId?: string | undefined;
  /** 0 = 100; at most 1000. */
  limit?: number | undefined;
  follow?: boolean | undefined;
}

export interface FunctionSharing {
  name: string;
  /** Whether the live version runs in a shared worker. A node can find a reason against it when it loads or runs the version. */
  shared: boolean;
  /**
   * Why not: `policy` (`shared_workers` is off), `http` (an HTTP function), `setting` (its `sharedWorker` is `false`) or
   * `code` (what it loads or does). Empty if it is shared.
   */
  reason: string;
  /** The reason as an English clause, such as "it loads the native module sharp.node". */
  detail: string;
  /** The role for which `invoke_triggered` applies to it: `code_sender`. Otherwise empty. */
  closedAs: string;
  /** Its policy setting `callers.NAME`, without the entries that a rollback or a restore withholds; empty if it has no list. */
  callers: string;
  /** Whether a payment notice or a pushed message has reached it in the last 90 days, directly or through other functions. */
  getsNotices: boolean;
}

export interface FunctionSourceRequest {
  env?: string | undefined;
  name?: string | undefined;
  /** 0 = the live version. */
  number?: number | undefined;
}

export interface FunctionSourceResponse {
  number: number;
  /** Sorted by path; at most 5000. */
  files: SourceFile[];
  /** Omitted files under `node_modules`. */
  installedFiles: number;
  installedBytes: number;
  /** Files omitted because there are too many. */
  moreFiles: number;
}

export interface FunctionVersion {
  number: number;
  /** Digest of the package content; identical code has the same digest. */
  digest: string;
  bytes: number;
  files: number;
  config?: FunctionConfig | undefined;
  /** Milliseconds since 1970. */
  createdAtMs: number;
  createdBy: string;
}

/** Status of the function runtime on a node. */
export interface FunctionsStatus {
  /**
   * Isolation between functions and the host: `none`, `process`, `namespaces` or `full`; empty = no function has been needed
   * yet, or there is a problem.
   */
  isolation: string;
  protections: ProtectionStatus[];
  /** Why functions cannot run on the node. */
  problem: string;
  /** Counts of prewarmed workers (no function loaded), assigned workers, running calls, and calls waiting for a worker. */
  prewarmed: number;
  assigned: number;
  running: number;
  waiting: number;
  /** Absent = the node has not run its sandbox self-test yet. It runs once, soon after the first function. */
  attacks?: AttacksStatus | undefined;
}

/** Returns one document, `{version, access}`; `access` is empty if it was never set. */
export interface GetAccess {
  collection?: string | undefined;
}

export interface GetAiUsageRequest {
  env?: string | undefined;
  /** 1 to 90, including today. 0 = 30. */
  days?: number | undefined;
}

export interface GetAiUsageResponse {
  /** The newest first; at most 1,000. */
  models: AiUsage[];
  /** The 20 users with the most tokens today. */
  users: AiUsage[];
}

export type GetBackupScheduleRequest = Record<string, never>;

export interface GetBackupScheduleResponse {
  /** Absent if there is none. */
  schedule?: BackupSchedule | undefined;
  states: BackupState[];
  /** Whether the schedule is paused. Absent without a schedule. */
  paused?: boolean | undefined;
}

export type GetBalanceRequest = Record<string, never>;

export type GetCertificateStatusRequest = Record<string, never>;

export interface GetFileRequest {
  env?: string | undefined;
  path?: string | undefined;
  from?: number | undefined;
  /** End offset, exclusive; absent = to the end. */
  until?: number | undefined;
  /** Read only this version; empty = the current version. */
  version?: string | undefined;
}

export interface GetFileResponse {
  /** Set in the first response only. */
  file?: StoredFile | undefined;
  content: string;
}

export interface GetLastVisitsRequest {
  env?: string | undefined;
  /** At most 1,000. */
  uids?: string[] | undefined;
}

export interface GetLastVisitsResponse {
  visits: LastVisit[];
}

export interface GetLastingLinksRequest {
  env?: string | undefined;
  /** At most 1,000. */
  paths?: string[] | undefined;
}

export interface GetLastingLinksResponse {
  /**
   * For each path, a path and query to append to the address of any node. Empty if the file is missing or private, if the
   * rules limit who reads files.
   */
  links: string[];
}

export interface GetPayStatusRequest {
  env?: string | undefined;
}

export interface GetPolicyRequest {
  env?: string | undefined;
}

export interface GetSearchFilterRequest {
  env?: string | undefined;
  search?: string | undefined;
  /** Paths whose text may contain a word. At most 64, together with `exact_paths`. */
  textPaths?: string[] | undefined;
  /** Paths whose whole value must equal a word, as a text or as a number. */
  exactPaths?: string[] | undefined;
}

export type GetSpaceRequest = Record<string, never>;

export interface GetSpaceResponse {
  nodes: NodeSpace[];
}

export interface GetTraceRequest {
  env?: string | undefined;
  requestId?: string | undefined;
}

export type GetTransferSettingsRequest = Record<string, never>;

export interface GetTransferSettingsResponse {
  settings?: TransferSettings | undefined;
  /** Only the environments that have some. */
  pending: PendingFiles[];
  /** The nodes that have the folder of the schedule, if other nodes lack it. Backups stop without these nodes. */
  folderNodes: number[];
}

export type GetUpgradeStatusRequest = Record<string, never>;

export interface GetWorkbookKeyRequest {
  env?: string | undefined;
  /** Random text that the workbook stores. */
  salt?: string | undefined;
}

export interface GetWorkbookKeyResponse {
  /** 32 bytes. */
  key: string;
}

export interface GroupLoad {
  group: number;
  /** The nodes that should hold it, the preferred leader first. */
  nodes: number[];
  environments: number;
  /** Size of its documents. */
  bytes: number;
  /** Database operations, averaged over the last one to two minutes. */
  operationsPerSecond: number | null;
}

export interface GroupStatus {
  id: number;
  /** 0 while there is no leader. */
  leader: number;
  term: number;
  committed: number;
  replicas: ReplicaStatus[];
  environments: string[];
}

export interface HistoryChange {
  operation: string;
  origin: string;
  onBehalf: string;
  atMs: number;
  /** `insert`, `update` or `remove`. */
  kind: string;
  /** The changed fields as they were, or the removed document. An insert has neither. */
  before?: BsonDocument | undefined;
  /** The changed fields as they became. */
  after?: BsonDocument | undefined;
  /** An undo has reverted it, or some of its fields. */
  isUndone: boolean;
  /** In a change above 1 MiB: the fields whose values are cut, or whose last members are omitted. An empty name stands for the document. */
  cutFields: string[];
  /** The large arrays of which `before` has only the removed elements, and `after` only the added ones. */
  partialArrays: string[];
}

/** All changes of one bulk write, import, call of a function or undo in one collection. */
export interface HistoryOperation {
  /** 16 hexadecimal digits. */
  id: string;
  /** `operator:NAME`, `key:ID`, `function:NAME`, `user:UID`, `ttl`, `erasure`, `undo` or `system`. */
  origin: string;
  /** The user of a function's call, or who asked for an undo, in the same form. */
  onBehalf: string;
  firstMs: number;
  lastMs: number;
  inserted: number;
  updated: number;
  removed: number;
  /** The first 64 fields that it updated. */
  fields: string[];
  /** Its earliest changes may be beyond the reach, so it cannot be undone. */
  isPartial: boolean;
}

export interface IndexField {
  path?: string | undefined;
  descending?: boolean | undefined;
  /** The field contains GeoJSON; at most one such field per index. */
  geo?: boolean | undefined;
}

export interface Insert {
  collection?: string | undefined;
  /** BSON documents; the node generates an `_id` where one is missing. */
  documents?: BsonDocument[] | undefined;
}

export interface Inserted {
  /** `{"": _id}` as BSON for each document, in order. */
  ids: BsonDocument[];
}

export interface InvokeFunctionRequest {
  env?: string | undefined;
  name?: string | undefined;
  /** JSON; empty = `{}`. */
  event?: unknown | undefined;
  /** 0 = the live version. */
  number?: number | undefined;
  /**
   * If a call with this id has finished, its result is returned and the function is not run again. At most 128 letters,
   * digits, `-`, `_`, `.` and `:`; empty = generate a new id.
   */
  requestId?: string | undefined;
}

export interface InvokeFunctionResponse {
  result?: unknown | undefined;
  /** The call's log entry, without the result. */
  entry?: FunctionLogEntry | undefined;
}

export interface JoinTokenInfo {
  id: string;
  /** Milliseconds since 1970; 0 for a permanent token that has never been replaced. */
  createdAtMs: number;
  /** Milliseconds since 1970; 0 for the permanent token. */
  expiresAtMs: number;
}

export type JoinTokenRequest = Record<string, never>;

export interface JoinTokenResponse {
  token: string;
}

export interface Key {
  secretId: string;
  env: string;
  /** Expiry time of a temporary key, in milliseconds since 1970; 0 = the key is permanent. */
  expiresAtMs: number;
  readOnly: boolean;
}

export interface LastVisit {
  uid: string;
  atMs: number;
}

export interface LinkFileRequest {
  env?: string | undefined;
  path?: string | undefined;
  /** 0 = the node's default. */
  lifeS?: number | undefined;
}

export interface LinkFileResponse {
  /** Path and query; append them to the address of any node. */
  pathAndQuery: string;
  /** Seconds since 1970. */
  untilS: number;
}

export interface ListActiveUsersRequest {
  env?: string | undefined;
  /** Including today; at most 400. 0 = 30. */
  days?: number | undefined;
}

export interface ListActiveUsersResponse {
  days: ActiveUsers[];
}

export interface ListAiProvidersRequest {
  env?: string | undefined;
}

export interface ListAiProvidersResponse {
  providers: AiProvider[];
}

export type ListAlertReceiversRequest = Record<string, never>;

export interface ListAlertReceiversResponse {
  receivers: AlertReceiver[];
}

export interface ListAlertsRequest {
  /** The language of `summary` and `description`: `en` (the default) or `zh`. */
  language?: string | undefined;
}

export interface ListAlertsResponse {
  alerts: Alert[];
  /** The node that sends the alerts; 0 if the called node does not know of one. */
  sender: number;
}

export interface ListAliasesRequest {
  env?: string | undefined;
}

export interface ListAliasesResponse {
  /** Oldest first. */
  aliases: string[];
}

export type ListBackupsRequest = Record<string, never>;

export interface ListBackupsResponse {
  /** By environment, oldest first. */
  backups: BackupInfo[];
}

export interface ListCodeSendersRequest {
  env?: string | undefined;
}

export interface ListCodeSendersResponse {
  senders: CodeSender[];
}

export type ListCollections = Record<string, never>;

export interface ListDeadLettersRequest {
  env?: string | undefined;
  /** Empty = all functions. */
  function?: string | undefined;
  /** `next` of the previous page. */
  after?: string | undefined;
  /** 0 = 100, which is also the maximum. */
  limit?: number | undefined;
}

export interface ListDeadLettersResponse {
  letters: DeadLetter[];
  /** Empty on the last page. */
  next: string;
  /** The number of letters on all pages. Set only on the first. */
  total: number;
}

export interface ListDelayedCallsRequest {
  env?: string | undefined;
  /** Empty = all functions. */
  function?: string | undefined;
  /** The last `id` of the previous page. */
  after?: string | undefined;
  /** 0 = 100, which is also the maximum. */
  limit?: number | undefined;
  onlyHeld?: boolean | undefined;
}

export interface ListDelayedCallsResponse {
  calls: DelayedCall[];
  /** Whether another page follows. */
  more: boolean;
}

export type ListDeletedEnvironmentsRequest = Record<string, never>;

export interface ListDeletedEnvironmentsResponse {
  environments: DeletedEnvironment[];
}

export interface ListDeletedRequest {
  env?: string | undefined;
  /** Only paths with this prefix. */
  prefix?: string | undefined;
  /** Continue after this cursor: `next` of the previous page. */
  after?: string | undefined;
  /** 0 = the maximum page size. */
  limit?: number | undefined;
}

export interface ListDeletedResponse {
  files: DeletedFile[];
  /** Empty = this is the last page. */
  next: string;
}

export interface ListDocumentChangesRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** `{"_id": ...}` */
  document?: BsonDocument | undefined;
  /** At most 1,000. 0 = 20. */
  limit?: number | undefined;
  /** The `next` of the previous page. */
  after?: string | undefined;
}

export interface ListDocumentChangesResponse {
  changes: HistoryChange[];
  /** Empty on the last page. */
  next: string;
  reachMs: number;
}

export type ListDrillsRequest = Record<string, never>;

export interface ListDrillsResponse {
  /** Seconds between scheduled drills; 0 if there are none. */
  everyS: number;
  drills: DrillResult[];
  /** Environments whose requested drill has not ended. */
  requested: string[];
  /** Only the environments that have scheduled drills. */
  next: NextDrill[];
}

export interface ListDroppedCollectionsRequest {
  env?: string | undefined;
}

export interface ListDroppedCollectionsResponse {
  collections: DroppedCollection[];
}

export type ListEnvironmentsRequest = Record<string, never>;

export interface ListEnvironmentsResponse {
  environments: Environment[];
}

export interface ListFailedRequestsRequest {
  env?: string | undefined;
  /** 0 = 50; at most 500. */
  limit?: number | undefined;
}

export interface ListFailedRequestsResponse {
  /** A caller who may read all environments also gets the requests that failed before their environment was known. */
  spans: Span[];
  /** Nodes that did not respond. Their spans are missing. */
  silentNodes: number[];
}

export interface ListFilesRequest {
  env?: string | undefined;
  prefix?: string | undefined;
  /** Empty = list everything below the prefix. */
  delimiter?: string | undefined;
  /** Continue after this cursor: `next` of the previous page. */
  after?: string | undefined;
  /** 0 = the maximum page size. */
  limit?: number | undefined;
}

export interface ListFilesResponse {
  files: StoredFile[];
  prefixes: string[];
  /** Empty = this is the last page. */
  next: string;
}

export interface ListFinishedPayNoticesResponse {
  notices: FinishedPayNotice[];
  /** Whether another page follows. */
  more: boolean;
}

export interface ListFormRowsRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** Keeps the documents that have each word in a text or a choice, in upper or lower case, or as the value of a number. */
  search?: string | undefined;
  offset?: number | undefined;
  /** At most 100. 0 = 50. */
  limit?: number | undefined;
  /** If not empty, keeps the documents that have the `_id` of one of these. At most 50. */
  only?: BsonDocument[] | undefined;
  /** Also returns `typical`. */
  withTypical?: boolean | undefined;
  /** The name of a `reference` field. Lists the documents that it may name instead, each with only `_id` and its label. */
  targetsOf?: string | undefined;
}

export interface ListFormRowsResponse {
  /** Large documents make a page shorter than its limit. */
  rows: BsonDocument[];
  total: number;
  /** For each field, a stored value of the type that a new row gets. */
  typical?: BsonDocument | undefined;
  /** Set if a word is in too many labels of a `reference`, so that matching rows may be missing. */
  stoppedEarly?: boolean | undefined;
}

export interface ListFormsRequest {
  /** Empty = all environments. */
  env?: string | undefined;
}

export interface ListFormsResponse {
  forms: Form[];
}

export interface ListFunctionsRequest {
  env?: string | undefined;
}

export interface ListFunctionsResponse {
  functions: FunctionInfo[];
}

/**
 * Returns one document per index: its definition, `state` (`building`, `ready` or `failed`, with `error`), build
 * `progress` from 0 to 1 if known, `sizeEstimate` in bytes, and `usedCount`, the number of queries that it has served on
 * the responding node since that node started.
 */
export interface ListIndexes {
  collection?: string | undefined;
}

export type ListJobsRequest = Record<string, never>;

export interface ListJobsResponse {
  nodes: NodeJobs[];
}

export type ListJoinTokensRequest = Record<string, never>;

export interface ListJoinTokensResponse {
  tokens: JoinTokenInfo[];
}

export type ListKeysRequest = Record<string, never>;

export interface ListKeysResponse {
  keys: Key[];
}

export interface ListMovesRequest {
  /** Only this environment, if not empty. */
  env?: string | undefined;
}

export interface ListMovesResponse {
  moves: EnvironmentMove[];
}

export interface ListOpenApiMethodsRequest {
  env?: string | undefined;
}

export interface ListOpenApiMethodsResponse {
  methods: OpenApiMethod[];
}

export type ListOpenRestoresRequest = Record<string, never>;

export interface ListOpenRestoresResponse {
  restores: OpenRestoreInfo[];
}

export interface ListOperationsRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** An origin such as `function:pay`, or a kind such as `function`. Empty = all. */
  origin?: string | undefined;
  /** Only operations that updated this field. */
  field?: string | undefined;
  /** Only operations that wrote in this period. 0 = no bound. */
  sinceMs?: number | undefined;
  untilMs?: number | undefined;
  /** Those with the most changes come first, instead of the newest. */
  largest?: boolean | undefined;
  /** At most 1,000. 0 = 20. */
  limit?: number | undefined;
}

export interface ListOperationsResponse {
  operations: HistoryOperation[];
  /** The history has every change from this time on. */
  reachMs: number;
}

/** Empty `name` = the caller. */
export interface ListOperatorSessionsRequest {
  name?: string | undefined;
}

export interface ListOperatorSessionsResponse {
  sessions: OperatorSession[];
}

export type ListOperatorsRequest = Record<string, never>;

export interface ListOperatorsResponse {
  operators: Operator[];
}

export interface ListOutboxResponse {
  messages: OutboxMessage[];
  /** Whether another page follows. */
  more: boolean;
}

export interface ListPayMerchantsRequest {
  env?: string | undefined;
}

export interface ListPayMerchantsResponse {
  merchants: PayMerchant[];
  /** Where WeChat Pay sends notices. Empty if the node has no `public_url`, in which case orders are refused. */
  notifyUrl: string;
}

export interface ListPayNoticesRequest {
  env?: string | undefined;
  /** The last id of the previous page; empty = from the start. */
  after?: string | undefined;
  /** 0 = 100. At most 500. */
  limit?: number | undefined;
}

export interface ListPayNoticesResponse {
  notices: PayNotice[];
  /** Whether another page follows. */
  more: boolean;
}

export interface ListPayOrdersResponse {
  orders: PayOrder[];
  /** Whether another page follows. */
  more: boolean;
}

export interface ListPublishableKeysRequest {
  env?: string | undefined;
}

export interface ListPublishableKeysResponse {
  keys: PublishableKey[];
}

export interface ListPushAppsRequest {
  env?: string | undefined;
}

export interface ListPushAppsResponse {
  apps: PushApp[];
  /** The address to enter at WeChat; empty if `public_url` is not set. */
  url: string;
}

export interface ListRefusalsRequest {
  env?: string | undefined;
}

export interface ListRefusalsResponse {
  /** Those with the same fix are adjacent; at most 20 for each fix. */
  refusals: Refusal[];
  /** At least this many were left out. */
  omitted: number;
  /** Nodes that did not respond. Their refusals are missing. */
  silentNodes: number[];
  /** Only on a development cluster. */
  app?: RunningApp | undefined;
}

export interface ListRefusedPayNoticesResponse {
  notices: RefusedPayNotice[];
  /** Whether another page follows. */
  more: boolean;
}

export type ListRestoresRequest = Record<string, never>;

export interface ListRestoresResponse {
  restores: RestoreJob[];
}

export interface ListServicesRequest {
  env?: string | undefined;
}

export interface ListServicesResponse {
  services: OutsideService[];
}

export interface ListSessionsRequest {
  env?: string | undefined;
  uid?: string | undefined;
  username?: string | undefined;
}

export interface ListSessionsResponse {
  uid: string;
  sessions: Session[];
}

export interface ListSharingRequest {
  env?: string | undefined;
  /** Empty = all functions. */
  name?: string | undefined;
}

export interface ListSharingResponse {
  functions: FunctionSharing[];
}

export type ListStoredBackupsRequest = Record<string, never>;

export interface ListTestOrdersResponse {
  orders: TestOrder[];
  /** Whether another page follows. */
  more: boolean;
}

export interface ListTicketKeysRequest {
  env?: string | undefined;
}

export interface ListTicketKeysResponse {
  keys: TicketKey[];
}

export interface ListUserAddressesRequest {
  env?: string | undefined;
  /** The uid, user name, address, openid, unionid or custom id. */
  user?: string | undefined;
}

export interface ListUserContactsRequest {
  env?: string | undefined;
  /** At most 1,000. */
  uids?: string[] | undefined;
}

export interface ListUserContactsResponse {
  contacts: UserContact[];
}

/** Requests identify the user by `uid` or, if that is empty, by `username`. */
export interface ListUsersRequest {
  env?: string | undefined;
  /** Only the user with this name; empty = all. */
  username?: string | undefined;
  /** Continue after this id. */
  after?: string | undefined;
  /** 0 = 100; at most 1000. */
  limit?: number | undefined;
}

export interface ListUsersResponse {
  users: EndUser[];
  /** Whether more users follow this page. */
  more: boolean;
}

export interface ListWechatRequest {
  env?: string | undefined;
}

export interface ListWechatResponse {
  apps: WechatApp[];
}

export interface MissingChunksRequest {
  env?: string | undefined;
  /** 16 random bytes that identify the upload. */
  upload?: string | undefined;
  /** 32 bytes each: the BLAKE3 hash of each chunk. */
  hashes?: string | undefined;
  /**
   * 16 bytes for each hash, proving possession of the chunk: the first half of the BLAKE3 output for the chunk's content in
   * `derive_key` mode, with the context
   * `yunbase 2026-12-18 possession of a chunk v1`.
   */
  proofs?: string | undefined;
}

export interface MissingChunksResponse {
  /** One for each hash. */
  missing: boolean[];
  /** 16 bytes for each chunk that is not missing, in order: a ticket to commit that chunk, valid only for this upload. */
  tickets: string;
}

export interface MoveEnvironmentRequest {
  env?: string | undefined;
  group?: number | undefined;
  /** Only checks the request. */
  dryRun?: boolean | undefined;
}

export interface MoveFileRequest {
  env?: string | undefined;
  from?: string | undefined;
  /** Move only this version; empty = the current version. */
  fromVersion?: string | undefined;
  to?: string | undefined;
  /** Make a file at `to` a deleted file. Otherwise such a file refuses the move. */
  replaces?: boolean | undefined;
}

export type MoveFileResponse = Record<string, never>;

/** A file to create. */
export interface NewStoredFile {
  path?: string | undefined;
  /** Empty = derived from the file extension. */
  contentType?: string | undefined;
  metadata?: Record<string, string> | undefined;
  owner?: string | undefined;
  condition?: FileCondition | undefined;
}

export interface NextDrill {
  env: string;
  /** Its earliest start, in milliseconds since 1970; the present if it is due or running. */
  atMs: number;
}

export interface NodeFault {
  node: number;
  /** `disk`, `peers`, `clock`, `runtime` or `network`. */
  fault: string;
}

export interface NodeJobs {
  node: number;
  /** Sorted by name. */
  jobs: BackgroundJob[];
}

export interface NodeRoom {
  node: number;
  /** Whether it has a replica of the environment's group. */
  holdsDocuments: boolean;
  /** Of the data disk: the free space, and how much of it a restore must leave. */
  freeBytes: number;
  keptBytes: number;
  /** Whether chunks are on the data disk. */
  sharesDisk: boolean;
  /** The same two figures for chunks. */
  chunkFreeBytes: number;
  chunkKeptBytes: number;
  /** The chunks that it has; the largest value if it has not measured them yet. */
  contentBytes: number;
  /** The part of all chunks that it gets a copy of. */
  contentPercent: number;
}

export interface NodeSpace {
  node: number;
  /** The disk of `data_dir`, followed by the disks of `chunk_dirs` as one entry if they are other disks. */
  disks: DiskUse[];
  /** The ten largest environments on the node that the caller may view, largest first. */
  environments: EnvironmentSize[];
  /** The ten largest collections on the node that the caller may view, largest first. */
  collections: CollectionSize[];
  /**
   * Bytes sent since the node started: `database`, `functions`, `files`, `sites`, `realtime`, `backup`, `nodes`, `console`
   * and `other`. `nodes` counts both directions of the connections that the node accepted from other nodes.
   */
  sent: BytesOfKind[];
  uptimeS: number;
}

export interface NodeStatus {
  id: number;
  httpAddress: string;
  peerAddress: string;
  zone: string;
  reachable: boolean;
  /** The remaining fields are empty while the node is unreachable. */
  version: string;
  uptimeS: number;
  residentBytes: number;
  groupsLed: number;
  /** Whether the node is being removed. */
  leaving: boolean;
  chunks?: ChunksStatus | undefined;
  functions?: FunctionsStatus | undefined;
}

export interface NodeUpgrade {
  id: number;
  /** Empty if the node is unreachable. */
  version: string;
  /** The highest feature level that it supported at its last start. */
  level: number;
  /** Why stopping the node now would make something unavailable; empty if it can be stopped. */
  stopBlockedBy: string;
}

export interface NoteMovementRequest {
  env?: string | undefined;
  collection?: string | undefined;
  movement?: NoteMovementRequestMovement | undefined;
  /** Number of documents; unset when the operation is only beginning. */
  documents?: number | undefined;
  begins?: boolean | undefined;
}

export type NoteMovementRequestMovement = 'UNKNOWN' | 'IMPORT' | 'EXPORT' | 'DELETE';

export type NoteMovementResponse = Record<string, never>;

export interface NotedCollection {
  /** `_sys.files` for files. */
  name: string;
  /** Whether a request failed. Otherwise only lists lacked documents, which may be intended. */
  isFinding: boolean;
  /** At most 20; those that failed come first. */
  requests: NotedRequest[];
  /** The current rules. */
  current?: RulesOutcome | undefined;
  /** Always empty. */
  alternatives: RulesOutcome[];
}

/** Requests that differ only in their values and their users. */
export interface NotedRequest {
  /** `get`, `count`, `aggregate`, `watch`, `add`, `set`, `update` or `remove`; for files `download`, `upload`, `replace` or `delete`. */
  operation: string;
  /** The query as JSON, with `?` for each value. Empty if there is none. */
  form: string;
  /** Whether the callers were not signed in. */
  isVisitor: boolean;
  /** Whether one matched a document of another user. */
  matchesOthers: boolean;
  /** Whether one matched a document that belongs to no user, such as one that a function has added. */
  matchesUnowned: boolean;
  count: number;
  lastAtMs: number;
  /** The message with which custom rules refused one. */
  reason: string;
  /** For that refusal: `add_condition` if it was of a query, `after_update` if it was of the result of an update, or empty. */
  advice: string;
}

export interface OpenApiMethod {
  /** What follows `cloud.openapi.`, such as `subscribeMessage.send`. */
  name: string;
  /** The path at WeChat, such as `/cgi-bin/message/subscribe/send`. */
  path: string;
  /** "json": POST with a JSON body (the default). "get": GET with all arguments in the query. "multipart": POST with a form. */
  encoding: string;
  /** Arguments that go into the query instead of the body, in snake_case. */
  query: string[];
  /** Whether the method is built in. Ignored when a method is set. */
  builtIn: boolean;
}

export interface OpenApiMethodInput {
  /** What follows `cloud.openapi.`, such as `subscribeMessage.send`. */
  name?: string | undefined;
  /** The path at WeChat, such as `/cgi-bin/message/subscribe/send`. */
  path?: string | undefined;
  /** "json": POST with a JSON body (the default). "get": GET with all arguments in the query. "multipart": POST with a form. */
  encoding?: string | undefined;
  /** Arguments that go into the query instead of the body, in snake_case. */
  query?: string[] | undefined;
  /** Whether the method is built in. Ignored when a method is set. */
  builtIn?: boolean | undefined;
}

export interface OpenRestoreInfo {
  env: string;
  beganAtMs: number;
}

export type OpenSession = Record<string, never>;

export interface Operator {
  name: string;
  roles: Role[];
  createdAtMs: number;
  updatedAtMs: number;
}

export interface OperatorSession {
  id: string;
  from: string;
  createdAtMs: number;
  refreshedAtMs: number;
  expiresAtMs: number;
}

export interface OutboxMessage {
  id: string;
  appid: string;
  /** The openid of the recipient. */
  touser: string;
  templateId: string;
  page: string;
  /** The value of each field of the template. */
  data: Record<string, string>;
  sentAtMs: number;
}

export interface OutsideService {
  /** The name that apps give in `X-WX-SERVICE` or `name`. */
  name: string;
  /** An http or https URL, which may have a path. */
  url: string;
  /** Seconds that a request may pass no byte, 1 to 900. 0 = 60. */
  timeoutS: number;
  /** Set by the cluster. */
  updatedAtMs: number;
}

export interface OutsideServiceInput {
  /** The name that apps give in `X-WX-SERVICE` or `name`. */
  name?: string | undefined;
  /** An http or https URL, which may have a path. */
  url?: string | undefined;
  /** Seconds that a request may pass no byte, 1 to 900. 0 = 60. */
  timeoutS?: number | undefined;
  /** Set by the cluster. */
  updatedAtMs?: number | undefined;
}

export interface PayItemRequest {
  env?: string | undefined;
  /** An id from the corresponding list. */
  id?: string | undefined;
}

export interface PayItemResponse {
  /** False if the list has no such id. */
  found: boolean;
}

export interface PayMerchant {
  mchId: string;
  /** Serial number of the merchant's API certificate. */
  certificateSerial: string;
  /** Id of the WeChat Pay public key. */
  publicKeyId: string;
  /** Base URL of the WeChat Pay API; empty = the default. */
  baseUrl: string;
  updatedAtMs: number;
}

export interface PayNotice {
  id: string;
  /** "payment" or "refund". */
  kind: string;
  mchId: string;
  outTradeNo: string;
  /** Empty for a payment. */
  outRefundNo: string;
  /** The amount paid or refunded, in fen. */
  amount: number;
  /** The function that receives the notice. */
  function: string;
  receivedAtMs: number;
  /** Deliveries so far. */
  attempts: number;
  nextAttemptAtMs: number;
  /** Why the last delivery was not accepted. */
  lastError: string;
  /** Whether a restore has gone back to a moment before its order, so that the app may have lost it. */
  laterOrder?: boolean | undefined;
}

export interface PayOrder {
  id: string;
  /** "payment" or "refund". */
  kind: string;
  mchId: string;
  /** The `outTradeNo` of a payment, or the `outRefundNo` of a refund. */
  number: string;
  /** In fen. */
  amount: number;
  placedAtMs: number;
  nextLookupAtMs: number;
  /** Consecutive lookups that have failed. */
  failures: number;
  /** Why the last lookup failed; empty if it succeeded. */
  lastError: string;
}

export interface PayPageRequest {
  env?: string | undefined;
  /** The last id of the previous page; empty = from the start. */
  after?: string | undefined;
  /** 0 = 100. At most 500. */
  limit?: number | undefined;
}

export interface PayStatus {
  /** Whether the policy `triggers` is off, so that nothing is looked up or delivered. */
  paused: boolean;
  /** Notices that their function has not accepted, including the late and the abandoned ones. */
  undeliveredNotices: number;
  /** Notices that are still being delivered five minutes after they arrived. */
  lateNotices: number;
  /** Notices that are delivered again only on request. */
  abandonedNotices: number;
  /** Notices from WeChat Pay that were first refused in the last 24 hours. */
  refusedNotices: number;
  /** Refused requests with no proof that WeChat Pay sent them. Anyone can raise this number, so do not alert on it. */
  unverifiedRequests: number;
  /** Orders whose lookup is more than five minutes overdue. */
  overdueLookups: number;
  /** Orders whose last three lookups have failed. */
  failingLookups: number;
  /** Why WeChat Pay cannot send notices to the node that answered, with the remedy; empty if no reason is known. */
  notifyUrlWarning: string;
  /** Those of the abandoned notices that are held because a restore or an undo has taken back their writes. */
  undoneNotices: number;
  /** Whether the node that answered belongs to `yunbase dev`, and so has the services `TestMerchant` and `Outbox`. */
  development: boolean;
}

export interface PayTestOrderRequest {
  env?: string | undefined;
  outTradeNo?: string | undefined;
}

export interface PayTestOrderResponse {
  order?: TestOrder | undefined;
}

/** Files whose documents are in the repository, and whose content is not yet. */
export interface PendingFiles {
  env: string;
  bytes: number;
}

export interface PlanFunctionRollbackRequest {
  env?: string | undefined;
  name?: string | undefined;
  /** 0 = the version that was live when the live one was deployed. */
  number?: number | undefined;
}

export interface PlanSiteRollbackRequest {
  env?: string | undefined;
  /** 0 = the version that was live when the live one was deployed. */
  number?: number | undefined;
}

export interface Policy {
  preset: string;
  /** All fixed settings, followed by the `callers.FUNCTION` lists and the `invoke.FUNCTION` rules. */
  settings: PolicySetting[];
}

export interface PolicyOverride {
  name?: string | undefined;
  value?: string | undefined;
}

export interface PolicySetting {
  name: string;
  /**
   * `switch` (`true` or `false`), `rule` (an expression of the rule language), `bytes` or `count` (a number, or
   * `unlimited`), `url` (a URL without a path, or `none`), `release` (a value of `compatibility`), or `callers` (entries
   * separated by commas).
   */
  kind: string;
  /** The value in effect. */
  value: string;
  /** The value without an override; empty for a setting of a single function. */
  presetValue: string;
  overridden: boolean;
}

/** Sets one member of `yunbase.json`. */
export interface ProjectEdit {
  /** The names that lead to the member. */
  path: string[];
  json: string;
}

export interface ProtectionStatus {
  /** Files, network, processes, memory, processor, system calls. */
  name: string;
  /** `enforced`, `degraded` or `absent`. */
  state: string;
  /** How it is degraded, or why it is absent. */
  why: string;
  /** How to fix it. */
  fix: string;
}

export interface PublishableKey {
  /** The `accessKey` of js-sdk. It is not a secret. */
  key: string;
  createdAtMs: number;
}

export interface PurgeCollectionRequest {
  env?: string | undefined;
  id?: string | undefined;
}

export type PurgeCollectionResponse = Record<string, never>;

export interface PurgeEnvironmentRequest {
  name?: string | undefined;
}

export type PurgeEnvironmentResponse = Record<string, never>;

export interface PurgeFilesRequest {
  env?: string | undefined;
  /** A file or a folder; empty = all deleted files. */
  path?: string | undefined;
  /** Only count the files. */
  dryRun?: boolean | undefined;
}

export interface PurgeFilesResponse {
  files: number;
  /** Their total size. Content that other files share stays on disk. */
  bytes: number;
  /** Nodes that did not respond. No space is freed early until they do. */
  unreachableNodes: number[];
  /** The space is freed when the continuous backup has caught up, or after 90 seconds on a node that is short of space. */
  waitsForBackup: boolean;
}

export interface PushApp {
  appid: string;
  routes: PushRoute[];
  updatedAtMs: number;
}

export interface PushRoute {
  /** A message's `Event`, else its `MsgType`, such as `wxa_media_check` or `text`; `*` for all others. */
  kind: string;
  function: string;
}

export interface PushRouteInput {
  /** A message's `Event`, else its `MsgType`, such as `wxa_media_check` or `text`; `*` for all others. */
  kind?: string | undefined;
  function?: string | undefined;
}

export interface PutChunksRequest {
  env?: string | undefined;
  upload?: string | undefined;
  chunks?: string[] | undefined;
}

export interface PutChunksResponse {
  /** 16 bytes for each chunk, as in `MissingChunksResponse`. */
  tickets: string;
}

export interface PutFileRequest {
  env?: string | undefined;
  file?: NewStoredFile | undefined;
  content?: string | undefined;
}

export interface PutFileResponse {
  file?: StoredFile | undefined;
}

export interface ReadAuditRequest {
  /** The environment; empty = the cluster's audit log. */
  env?: string | undefined;
  /** Only entries at or after this time, in milliseconds since 1970; 0 = from the beginning. */
  sinceMs?: number | undefined;
  /** Only entries before this time; 0 = to the end. */
  untilMs?: number | undefined;
  /** Only entries by this actor: `operator:<name>` or `key:<secret id>`; the prefix is optional. */
  by?: string | undefined;
  /** Only this action, or actions that begin with it followed by a dot. */
  action?: string | undefined;
  /** 0 = 100; at most 1000. */
  limit?: number | undefined;
}

export interface ReadAuditResponse {
  entries: AuditEntry[];
}

export interface ReadBlockRequest {
  extent?: ExtentInput | undefined;
  block?: number | undefined;
}

export interface ReadBlockResponse {
  chunks: string[];
  /** Set if no node has an intact copy of one of them. */
  isLost: boolean;
}

export interface ReadChangesRequest {
  env?: string | undefined;
  origin?: string | undefined;
  after?: ChangePositionInput | undefined;
}

export interface ReadChangesResponse {
  changes: BackupChange[];
  next?: ChangePosition | undefined;
  hasMore: boolean;
  /** The node's clock before and after the read, in milliseconds since 1970. */
  beganMs: number;
  endedMs: number;
  /** Set if the changes after the position are no longer known. */
  isLost: boolean;
  /** BSON: the policy, aliases, keys and secret key of the environment. It contains secrets. */
  settings: string;
}

export interface ReadDocumentsRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** `next` of the previous page. */
  after?: string | undefined;
}

export interface ReadDocumentsResponse {
  documents: BackupDocument[];
  /** Empty at the end, and if the collection no longer exists. */
  next: string;
}

export interface ReadFeedRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** The position of an earlier change or event. Empty = the present. */
  after?: string | undefined;
  /** Selects the changes whose document matches before or after the change. Empty = all. */
  filter?: BsonDocument | undefined;
  /** Whether changes carry the document as it was before. */
  withBefore?: boolean | undefined;
}

/**
 * * `LINEARIZABLE`: Sees every write acknowledged before the read began. The default.
 * * `LEASE`: Served by the leader under its lease. Relies on bounded clock drift and saves a round trip.
 * * `STALE`: Served immediately by the receiving node; may return stale data.
 */
export type ReadLevel = 'LINEARIZABLE' | 'LEASE' | 'STALE';

export interface RecentDenialsRequest {
  /** Only this environment; empty = all. */
  env?: string | undefined;
  /** Maximum number of entries; 0 = all retained entries. */
  countMax?: number | undefined;
}

export interface RecentDenialsResponse {
  denials: Denial[];
}

export interface ReconcileRestoreRequest {
  restore?: RestoreId | undefined;
  /** As in `FinishRestoreRequest`. */
  source?: string | undefined;
  settings?: string | undefined;
}

export interface ReconcileRestoreResponse {
  isDone: boolean;
}

export interface RecordDrillRequest {
  result?: DrillResultInput | undefined;
  /** Identifies the repository. */
  fingerprint?: string | undefined;
}

export type RecordDrillResponse = Record<string, never>;

export interface RefreshRequest {
  refreshToken?: string | undefined;
}

/** Requests that were refused for the same reason. Anybody can cause one, so never apply its fix automatically. */
export interface Refusal {
  /**
   * As in `Span`, or `correct_function_name`. On a development cluster also `repair_function`, `raise_timeout`, `accept_notice`,
   * `correct_call`, `allow_sign_in`, `add_function_path` and `add_site_path`.
   */
  fix: string;
  /** The collection, function, host, path, setting or call of the client. Empty for missing collections and functions with long names or unusual characters. */
  subject: string;
  /** The start of the error message. Empty for missing collections and functions. */
  reason: string;
  /**
   * What to consider before applying the fix: `anonymous`, `write`, `closed_collection`, `closed_function`, `server_only`,
   * `dropped`, `created_closed`, `after_update` or empty.
   */
  caution: string;
  count: number;
  lastAtMs: number;
  /** One of the requests. Empty if its id has unusual characters. */
  requestId: string;
  /** Only on a development cluster, and only if the fix is in the project file. None opens a collection or files. */
  edits: ProjectEdit[];
}

export interface RefusedPayNotice {
  /**
   * `payment/MCH_ID/NUMBER`, `refund/MCH_ID/NUMBER/STATUS`, or `unreadable/MCH_ID/NOTICE_ID`. The one entry `unverified`
   * stands for all requests with no proof that WeChat Pay sent them.
   */
  id: string;
  /** Why it was first refused; for `unverified`, why the latest request was. */
  reason: string;
  /** When that happened. */
  refusedAtMs: number;
  /** The number of requests for `unverified`, otherwise 1. */
  count: number;
}

export interface ReleaseDelayedCallsResponse {
  /** How many of them were held. */
  released: number;
}

export interface Remove {
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
  multi?: boolean | undefined;
}

export interface RemoveAlertReceiverRequest {
  name?: string | undefined;
  /** Only check the request. */
  dryRun?: boolean | undefined;
}

export type RemoveAlertReceiverResponse = Record<string, never>;

export interface RemoveAliasRequest {
  env?: string | undefined;
  alias?: string | undefined;
}

export type RemoveAliasResponse = Record<string, never>;

export type RemoveBackupScheduleRequest = Record<string, never>;

export interface RemoveBackupScheduleResponse {
  /** False if there was no schedule. */
  removed: boolean;
}

export interface RemoveCodeSenderRequest {
  env?: string | undefined;
  channel?: string | undefined;
}

export interface RemoveFormRequest {
  env?: string | undefined;
  collection?: string | undefined;
}

export interface RemoveNodeRequest {
  node?: number | undefined;
  /** Only check whether the removal is possible. */
  dryRun?: boolean | undefined;
}

export interface RemoveNodeResponse {
  state: RemoveNodeResponseState;
  /** While the node is leaving: the groups that it is still a member of. */
  groups: number[];
  /** While the node is leaving: the groups whose files are not yet known to be fully replicated on other nodes. */
  groupsWithFiles: number[];
  /** Chunk replicas of those files that could not be created yet, as of the last scan. */
  missingCopies: number;
  /** Uploads that began before the removal, and whose files may still depend on the node. */
  olderUploads: number;
  /** Problems that may block moving the files, one sentence each. */
  problems: string[];
}

/** * `POSSIBLE`: Result of a successful dry run. */
export type RemoveNodeResponseState = 'STATE_UNSPECIFIED' | 'POSSIBLE' | 'LEAVING' | 'REMOVED';

export interface RemoveOpenApiMethodRequest {
  env?: string | undefined;
  name?: string | undefined;
}

export interface RemoveOpenApiMethodResponse {
  /** False if no method of that name had been added. */
  removed: boolean;
}

export interface RemoveOperatorRequest {
  name?: string | undefined;
}

export type RemoveOperatorResponse = Record<string, never>;

export interface RemovePayMerchantRequest {
  env?: string | undefined;
  mchId?: string | undefined;
}

export interface RemovePayMerchantResponse {
  /** False if there was no such merchant. */
  removed: boolean;
}

export interface RemovePushAppRequest {
  env?: string | undefined;
  appid?: string | undefined;
}

export interface RemovePushAppResponse {
  removed: boolean;
}

export interface RemoveUpstreamRequest {
  env?: string | undefined;
  name?: string | undefined;
  /** Only checks that it exists. */
  dryRun?: boolean | undefined;
}

export type RemoveUpstreamResponse = Record<string, never>;

export interface Removed {
  removed: number;
}

export interface RenameCollection {
  collection?: string | undefined;
  to?: string | undefined;
}

export interface RenewCertificateRequest {
  /** Order even though the authority has asked to wait. */
  force?: boolean | undefined;
  /** Only check that the request would be accepted. */
  dryRun?: boolean | undefined;
}

export interface ReplicaDigest {
  node: number;
  /** The last log index that the state reflects. */
  applied: number;
  /** BLAKE3 of all replicated content; empty when there is a problem. */
  digest: string;
  /** Why there is no digest. */
  problem: string;
}

export interface ReplicaStatus {
  node: number;
  voter: boolean;
  reachable: boolean;
  applied: number;
  /** Log entries that the replica has not applied yet. */
  lag: number;
}

/** At most one of `openSession`, `createCollection`, `dropCollection`, `listCollections`, `insert`, `find`, `count`, `update`, `remove`, `createIndex`, `dropIndex`, `listIndexes`, `explain`, `aggregate`, `setAccess`, `getAccess`, `setValidator`, `renameCollection` may be set. */
export interface Request {
  /** Unique within its stream; echoed in the response. */
  id?: number | undefined;
  /** The environment to act on. */
  env?: string | undefined;
  /**
   * Exactly-once execution: a mutating request that is resent with the same session and sequence takes effect once and
   * returns the original outcome. 0 = no deduplication: a retry may be applied twice.
   */
  session?: number | undefined;
  /** Increases by one with each new mutating request of the session; at most `window` of them may be outstanding. */
  sequence?: number | undefined;
  /** How long the caller waits. The node responds within this time, with UNAVAILABLE if necessary. 0 = the node's default. */
  deadlineMs?: number | undefined;
  readLevel?: ReadLevel | undefined;
  /** Used in logs and error reports; generated by the node when empty. */
  requestId?: string | undefined;
  /**
   * Whether the caller can fail over to another node. If so, a node that is cut off from the majority rejects the request
   * instead of holding it until its deadline.
   */
  hasOtherNodes?: boolean | undefined;
  openSession?: OpenSession | undefined;
  createCollection?: CreateCollection | undefined;
  dropCollection?: DropCollection | undefined;
  listCollections?: ListCollections | undefined;
  insert?: Insert | undefined;
  find?: Find | undefined;
  count?: Count | undefined;
  update?: Update | undefined;
  remove?: Remove | undefined;
  createIndex?: CreateIndex | undefined;
  dropIndex?: DropIndex | undefined;
  listIndexes?: ListIndexes | undefined;
  explain?: Explain | undefined;
  aggregate?: Aggregate | undefined;
  setAccess?: SetAccess | undefined;
  getAccess?: GetAccess | undefined;
  setValidator?: SetValidator | undefined;
  renameCollection?: RenameCollection | undefined;
}

export interface RequestDrillRequest {
  env?: string | undefined;
}

export type RequestDrillResponse = Record<string, never>;

export interface ResetPasswordRequest {
  env?: string | undefined;
  uid?: string | undefined;
  username?: string | undefined;
  password?: string | undefined;
}

export interface ResetPasswordResponse {
  uid: string;
}

/** At most one of `failure`, `sessionOpened`, `done`, `inserted`, `found`, `counted`, `updated`, `removed`, `described` may be set. */
export interface Response {
  id: number;
  failure?: Failure | undefined;
  sessionOpened?: SessionOpened | undefined;
  done?: Done | undefined;
  inserted?: Inserted | undefined;
  found?: Found | undefined;
  counted?: Counted | undefined;
  updated?: Updated | undefined;
  removed?: Removed | undefined;
  described?: Described | undefined;
  /**
   * HTTP address of the leader for the request's environment, set when a mutating request was received by another node.
   * Sending the next request there saves a hop. This is only a hint; every node accepts every request.
   */
  leader: string;
}

export interface RestoreCollectionRequest {
  env?: string | undefined;
  id?: string | undefined;
  /** The name to give it, which must be unused; empty for the one it had. */
  name?: string | undefined;
}

export type RestoreCollectionResponse = Record<string, never>;

export interface RestoreEnvironmentRequest {
  name?: string | undefined;
}

export type RestoreEnvironmentResponse = Record<string, never>;

export interface RestoreFileRequest {
  env?: string | undefined;
  /** The version of the deleted file. */
  version?: string | undefined;
}

export interface RestoreFileResponse {
  file?: StoredFile | undefined;
}

/** Identifies a restore in progress. */
export interface RestoreId {
  /** The environment to create or replace. */
  env?: string | undefined;
  /** Up to 64 hexadecimal digits that differ for every content. */
  plan?: string | undefined;
  /** Random for each run. Beginning a run makes the writes of all earlier ones fail. */
  run?: number | undefined;
}

export interface RestoreJob {
  /** With the moment that was chosen, so that sending it again resumes the restore. */
  request?: StartRestoreRequest | undefined;
  /** `running`, `done`, `failed` or `interrupted`. */
  state: string;
  stepsDone: number;
  steps: number;
  /** The reason for a failure, or what could not be restored. */
  problems: string[];
  updatedAtMs: number;
}

/** Something to know before confirming a restore. */
export interface RestoreNote {
  /**
   * `damaged_backup`, `other_history`, `other_timeline`, `access`, `old_credentials`, `policy`, `payments`, `rules`,
   * `timers`, `delayed_calls`, `expiry`, `outside_calls`, `unhandled_changes`, `merged`, `replaced_secrets`, `not_backed_up`, `revoked_keys`,
   * `unread_erasures`, `pending_files`, `open_orders`, `later_refunds` and others. A difference in settings has a
   * sort and `_added`, `_removed` or `_changed`, such as `indexes_removed`.
   */
  kind: string;
  text: string;
  /** The backups, timelines, users, settings or collections that it concerns; at most 20 of `count`, or 2,000 settings or payments. */
  subjects: string[];
  count: number;
}

export interface RestorePlan {
  target: string;
  /** Whether `target` does not exist yet. */
  createsEnvironment: boolean;
  /** The moment that is restored, in milliseconds since 1970. */
  atMs: number;
  collections: CollectionPlan[];
}

export interface RestoredDocument {
  collection?: string | undefined;
  /** BSON `{"": _id}`. */
  id?: string | undefined;
  /** BSON; empty to remove the document. */
  document?: string | undefined;
  /** Set if the backup lacks some of its content. */
  isDamaged?: boolean | undefined;
}

/**
 * * `NEVER`: A retry returns the same error.
 * * `SAFE`: The request had no effect; retry after a delay.
 * * `SAME_SEQUENCE`: The request may have taken effect; only a retry with the same session and sequence determines the outcome.
 */
export type Retry = 'NEVER' | 'SAFE' | 'SAME_SEQUENCE';

export interface RetryDeadLetterRequest {
  env?: string | undefined;
  id?: string | undefined;
}

export interface RetryDeadLetterResponse {
  /** False if no letter has this id. */
  found: boolean;
  /** Why the call failed; empty if it succeeded. */
  error: string;
}

export interface RetryPayNoticeRequest {
  env?: string | undefined;
  id?: string | undefined;
}

export interface RetryPayNoticeResponse {
  /** False if no undelivered notice has that id. */
  found: boolean;
}

export interface RevokeJoinTokenRequest {
  id?: string | undefined;
}

export type RevokeJoinTokenResponse = Record<string, never>;

export interface RevokeOperatorSessionsRequest {
  name?: string | undefined;
  /** The session to revoke; empty = all. */
  session?: string | undefined;
}

export interface RevokeOperatorSessionsResponse {
  revoked: number;
}

export interface RevokeSessionsRequest {
  env?: string | undefined;
  uid?: string | undefined;
  username?: string | undefined;
  /** The session to revoke; empty = all of the user's sessions. */
  session?: string | undefined;
}

export interface RevokeSessionsResponse {
  revoked: number;
}

/** A role and its scope. */
export interface Role {
  /** owner, developer or viewer */
  role: string;
  /** The environment that the role applies to; empty = all. */
  env: string;
}

/** A role and its scope. */
export interface RoleInput {
  /** owner, developer or viewer */
  role?: string | undefined;
  /** The environment that the role applies to; empty = all. */
  env?: string | undefined;
}

export interface RollbackDifference {
  /** `code`, `setting`, `timer`, `trigger`, `path`, `file` or `variable`. */
  kind: string;
  /** Empty for `code`. */
  name: string;
  /** The present value; absent if there is none. */
  live?: string | undefined;
  /** The value in the other version; absent if there is none. */
  target?: string | undefined;
}

export interface RollbackFunctionRequest {
  env?: string | undefined;
  name?: string | undefined;
  /** 0 = the version that the live one replaced. */
  number?: number | undefined;
}

export interface RollbackFunctionResponse {
  function?: FunctionInfo | undefined;
}

export interface RollbackPlan {
  /** The number of the live version. */
  live: number;
  /** The number of the version that would replace it. */
  number: number;
  changes: RollbackDifference[];
  /** Changed files of a site that are not listed. At most 100 are. */
  omittedFiles: number;
  /**
   * The variables of a function that had other values when that version was last live. A rollback does not change them.
   * Their values are left empty, because one may have become a secret.
   */
  keptVariables: RollbackDifference[];
  /** The function has variables, and an earlier release did not record those of that version. */
  variablesUnknown: boolean;
}

export interface RollbackSiteRequest {
  env?: string | undefined;
  /** 0 = the version that the live one replaced. */
  number?: number | undefined;
}

export interface RollbackSiteResponse {
  site?: SiteInfo | undefined;
}

export interface RotateSigningKeyRequest {
  env?: string | undefined;
}

export interface RotateSigningKeyResponse {
  kid: string;
}

export interface RulePart {
  /** `document`, `document before`, `document after` or `new document`. */
  subject: string;
  /** Nesting depth in the expression; 0 is the whole expression. */
  depth: number;
  text: string;
  /** `{"": value}`; empty if there is no value, or it cannot be shown. */
  value?: BsonDocument | undefined;
  /** Why it has no value. */
  problem: string;
}

/** What the requests of a collection get under its rules. */
export interface RulesOutcome {
  /** `READONLY`, `PRIVATE`, `ADMINWRITE`, `ADMINONLY` or `CUSTOM`. */
  mode: string;
  /**
   * One for each request: `served`; `filtered`, if some of its matches are hidden; `missed`, if the document that it names by id, or
   * all that it would write, is hidden; `refused`; or `untried`, if custom rules have changed since.
   */
  outcomes: string[];
  /** Never set. */
  edit?: ProjectEdit | undefined;
  /** Always empty. */
  opened: string[];
}

export interface RunDelayedCallRequest {
  env?: string | undefined;
  id?: string | undefined;
}

export interface RunRestoreRequest {
  restore?: StartRestoreRequestInput | undefined;
  /** Uses only the backups of this timeline. A restore that has a choice fails with `failed_precondition`. */
  timeline?: string | undefined;
  /** Uses only the backups of this cluster. */
  cluster?: string | undefined;
  /** Leaves out damaged objects and reports them, instead of failing. */
  skipsDamaged?: boolean | undefined;
  /**
   * Which rules and access settings a restore in place ends with: `present` or `backup`. If they differ and this is empty, a dry
   * run has the note `access`, and the restore fails with `failed_precondition`.
   */
  access?: string | undefined;
}

export interface RunRestoreResponse {
  plan?: RestorePlan | undefined;
  /** The backup that is read. */
  source?: StoredBackup | undefined;
  notes: RestoreNote[];
}

export interface RunScriptRequest {
  env?: string | undefined;
  script?: string | undefined;
  /** The id, openid, user name or address of the end user to run as; empty for an administrator. Running as a user is audited. */
  user?: string | undefined;
  /** Runs a query, but only counts the documents that a change would touch. */
  dryRun?: boolean | undefined;
  /** `run` or `skip`. If it is empty, an administrator's `where(...).update(...)` that would run a change trigger fails with TRIGGERS_UNDECIDED. */
  triggers?: string | undefined;
}

export interface RunScriptResponse {
  /** Opens the trace, if the statement failed. */
  requestId: string;
  /** Empty if the statement succeeded. */
  code: string;
  message: string;
  /** `get`, `count`, `aggregate`, `add`, `update`, `set` or `remove`. Empty if the script cannot be parsed. */
  action: string;
  collection: string;
  /** Whether the action changes documents. */
  isChange: boolean;
  /** The result of `get` or `aggregate`, each in Extended JSON. Without `limit`, `get` returns at most 100. */
  documents: string[];
  /** The documents that match. For a dry run of a change, the most that it would touch; the rules may allow a user fewer. */
  matched: number;
  /** The documents that were added, changed or removed. */
  changed: number;
  /** The ids of new documents, each in Extended JSON. */
  ids: string[];
  /** For a dry run, the triggers about which the change needs a choice. */
  triggers: TriggerRuns[];
}

export interface RunTimerRequest {
  env?: string | undefined;
  function?: string | undefined;
  /** May be empty if the function has one timer. */
  timer?: string | undefined;
}

/** What end users have asked of a development cluster within the last day. */
export interface RunningApp {
  /** The collections whose rules refused a request or hid documents from it. Those with findings come first. */
  collections: NotedCollection[];
  /** The collections that neither a user nor a function has used. */
  untriedCollections: string[];
  /** The functions that have not run. */
  untriedFunctions: string[];
  /** The collections whose custom rules have changed since a request that they decide. */
  changedCollections: string[];
  /** The collections and functions that exactly one user has used. */
  oneUserCollections: string[];
  oneUserFunctions: string[];
  /** Whether there were more requests than the nodes note. */
  isIncomplete: boolean;
}

export interface SaveFormRowRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** The row as `ListFormRows` returned it. Empty adds a document. */
  previous?: BsonDocument | undefined;
  /**
   * The fields to change. `null` removes a field. A value is converted to the type that the field has in this row, or else in
   * most rows. A list of pictures takes the previous items to keep, with `null` for the position of a new picture.
   */
  values?: BsonDocument | undefined;
  /** New pictures, which are stored as files under `forms/`, without their metadata. A list gains them at its end by default. */
  images?: FormImageInput[] | undefined;
}

export interface SaveFormRowResponse {
  row?: BsonDocument | undefined;
}

export interface ScheduledRun {
  /** What the function has returned, as JSON; empty if it failed. */
  result: string;
  /** Both are empty if it succeeded. */
  errorCode: string;
  error: string;
}

export interface SearchFilter {
  filter?: BsonDocument | undefined;
}

export interface SearchFunctionLogsRequest {
  env?: string | undefined;
  /** Empty = all functions. */
  name?: string | undefined;
  /** Only calls that were logged at this time or later. A call is logged shortly after its end. */
  sinceMs?: number | undefined;
  /** Only calls that ended with an error. */
  failures?: boolean | undefined;
  /** Only calls whose output or error contains this text. */
  text?: string | undefined;
  requestId?: string | undefined;
  /** 0 = 100; at most 1000. */
  limit?: number | undefined;
  /** Only calls that were logged before this time. 0 = until now. */
  untilMs?: number | undefined;
}

/** Has one of its two fields. */
export interface SearchFunctionLogsResponse {
  entry?: FunctionLogEntry | undefined;
  /**
   * Only in the last message of a search that has stopped before it found `limit` calls or read the whole period. Repeat the
   * request with this `until_ms` to continue.
   */
  continueUntilMs: number;
}

export interface Series {
  /**
   * Rates, per second: `requests` from apps and `errors` among them, document `reads` and `writes`, `function_calls`,
   * `function_errors`, `function_cold_starts`.
   * Latencies, in milliseconds, accurate to one eighth: `latency_p50` and `latency_p99` of requests, `function_p50`,
   * `function_p99`.
   * Gauges, with the worst value in each step, reported only for all environments together: `watches`, `resident_bytes`,
   * `disk_free_bytes` on the database disk, `lag` (log entries by which the slowest follower is behind; for a node, among
   * the followers that it leads).
   */
  name: string;
  /** 0 = all nodes together. */
  node: number;
  /** NaN (null in JSON) where there is no data. */
  values: (number | null)[];
}

export interface SeriesRequest {
  /**
   * Only request and function metrics of this environment; empty = all environments, which requires a cluster-wide role.
   * Only the 16 oldest environments have their own metrics; the others are included only in the totals.
   */
  env?: string | undefined;
  /** 0 = one hour before `until_ms`. */
  sinceMs?: number | undefined;
  /** 0 = now. */
  untilMs?: number | undefined;
  /** 0 = 120; at most 720. Fewer points are returned if the data is stored at a coarser resolution. */
  pointsMax?: number | undefined;
  /** Also return a series for each node, in addition to the total. */
  byNode?: boolean | undefined;
}

export interface SeriesResponse {
  /** The end of the first step, in milliseconds since 1970. */
  firstMs: number;
  stepMs: number;
  series: Series[];
}

export interface Session {
  id: string;
  loginType: string;
  createdAtMs: number;
  refreshedAtMs: number;
  expiresAtMs: number;
}

export interface SessionOpened {
  /** Assigned sequentially from 1, so it stays far below 2^53, the limit of exact integers in JavaScript. */
  session: number;
  /** Maximum number of outstanding sequences. */
  window: number;
}

/** Sets what end users may do with a collection. Takes effect when it commits. */
export interface SetAccess {
  collection?: string | undefined;
  /**
   * BSON `{mode: "READONLY" | "PRIVATE" | "ADMINWRITE" | "ADMINONLY"}` or
   * `{mode: "CUSTOM", rule: {read, write, create, update, delete}}`; empty = reset to the default (PRIVATE).
   */
  access?: BsonDocument | undefined;
}

export interface SetAiProviderRequest {
  env?: string | undefined;
  provider?: AiProviderInput | undefined;
  /** Empty keeps the stored key, which requires the stored base URL. */
  key?: string | undefined;
  /** Only checks the settings. */
  dryRun?: boolean | undefined;
}

export interface SetAlertReceiverRequest {
  /** Up to 64 letters, digits, `-` and `_`. */
  name?: string | undefined;
  /** The webhook. It is stored encrypted and never returned. */
  url?: string | undefined;
  /** `json` (the default), `wecom`, `dingtalk` or `feishu`. */
  format?: string | undefined;
  /** `en` (the default) or `zh`. */
  language?: string | undefined;
  /** The signing secret of a DingTalk or Feishu bot. It is stored encrypted and never returned. */
  secret?: string | undefined;
  /** Only check the request. */
  dryRun?: boolean | undefined;
}

export interface SetBackupScheduleRequest {
  schedule?: BackupScheduleInput | undefined;
  /** Empty to keep the stored one. The same applies to the S3 key. */
  password?: string | undefined;
  s3AccessKeyId?: string | undefined;
  s3SecretAccessKey?: string | undefined;
}

export type SetBackupScheduleResponse = Record<string, never>;

export interface SetBalancingRequest {
  automatic?: boolean | undefined;
}

export type SetBalancingResponse = Record<string, never>;

export interface SetCodeSenderRequest {
  env?: string | undefined;
  sender?: CodeSenderInput | undefined;
  /** The password or the provider's secret key. Empty keeps the stored one, which requires the stored provider, URL and user. */
  secret?: string | undefined;
  /** Only checks the settings. */
  dryRun?: boolean | undefined;
}

export interface SetDrillIntervalRequest {
  /** At least 60, or 0 for no scheduled drills. */
  everyS?: number | undefined;
}

export type SetDrillIntervalResponse = Record<string, never>;

export interface SetFormRequest {
  form?: FormInput | undefined;
  /** Only checks the form. */
  dryRun?: boolean | undefined;
}

export interface SetGroupCountRequest {
  count?: number | undefined;
  /** Only checks the request. */
  dryRun?: boolean | undefined;
}

export interface SetGroupCountResponse {
  /** Groups that did not exist before. */
  created: number;
}

export interface SetOpenApiMethodRequest {
  env?: string | undefined;
  method?: OpenApiMethodInput | undefined;
}

export type SetOpenApiMethodResponse = Record<string, never>;

export interface SetOperatorPasswordRequest {
  /** Empty = the caller. */
  name?: string | undefined;
  password?: string | undefined;
  /** The caller's current password; required only to change the caller's own password. */
  presentPassword?: string | undefined;
}

export type SetOperatorPasswordResponse = Record<string, never>;

export interface SetOperatorRolesRequest {
  name?: string | undefined;
  roles?: RoleInput[] | undefined;
}

export interface SetOperatorRolesResponse {
  operator?: Operator | undefined;
}

export interface SetPayMerchantRequest {
  env?: string | undefined;
  /** The merchant id, which functions pass as `subMchId`. */
  mchId?: string | undefined;
  /** The merchant's RSA private key in PEM (apiclient_key.pem). */
  privateKey?: string | undefined;
  /** Serial number of the merchant's API certificate, in hexadecimal. */
  certificateSerial?: string | undefined;
  /** The APIv3 key, 32 characters. */
  apiV3Key?: string | undefined;
  /** The WeChat Pay public key in PEM (pub_key.pem). */
  publicKey?: string | undefined;
  /** Its id, such as PUB_KEY_ID_0112345678. */
  publicKeyId?: string | undefined;
  /** Base URL of the WeChat Pay API. Empty = the Mini Program's base URL if one is set, else https://api.mch.weixin.qq.com. */
  baseUrl?: string | undefined;
}

export type SetPayMerchantResponse = Record<string, never>;

export interface SetPushAppRequest {
  env?: string | undefined;
  appid?: string | undefined;
  /** Empty keeps the stored one. */
  token?: string | undefined;
  /** The EncodingAESKey of 43 characters. Empty keeps the stored one. */
  aesKey?: string | undefined;
  /** 1 to 64. A message without a route is acknowledged and dropped. */
  routes?: PushRouteInput[] | undefined;
}

export type SetPushAppResponse = Record<string, never>;

export interface SetServiceRequest {
  env?: string | undefined;
  service?: OutsideServiceInput | undefined;
  /** Only checks the settings. */
  dryRun?: boolean | undefined;
}

export interface SetTransferSettingsRequest {
  settings?: TransferSettingsInput | undefined;
}

export type SetTransferSettingsResponse = Record<string, never>;

export interface SetUserAddressRequest {
  env?: string | undefined;
  /** The uid, user name, address, openid, unionid or custom id. */
  user?: string | undefined;
  /** An e-mail address or a phone number. */
  address?: string | undefined;
  /** Takes the address away instead. */
  remove?: boolean | undefined;
  /** Unlinks a WeChat account even if documents or files keep its openid or unionid. Its next user gets them. */
  leaveData?: boolean | undefined;
}

export interface SetUserDisabledRequest {
  env?: string | undefined;
  uid?: string | undefined;
  username?: string | undefined;
  disabled?: boolean | undefined;
}

export interface SetUserDisabledResponse {
  user?: EndUser | undefined;
}

export interface SetValidator {
  collection?: string | undefined;
  /** A JSON schema (draft 4, `bsonType`); empty = none. */
  schema?: BsonDocument | undefined;
  level?: ValidationLevel | undefined;
}

export interface SetWechatRequest {
  env?: string | undefined;
  appid?: string | undefined;
  /** The app's secret; empty removes the appid. */
  secret?: string | undefined;
  /** Base URL of the WeChat API; empty = https://api.weixin.qq.com. */
  baseUrl?: string | undefined;
}

export type SetWechatResponse = Record<string, never>;

export interface SetWechatSignInRequest {
  /** Absent turns the feature off. Links are kept, and count again with the same Mini Program. */
  app?: WechatSignInAppInput | undefined;
  /** Only checks the settings. */
  dryRun?: boolean | undefined;
}

export interface SignInRequest {
  name?: string | undefined;
  password?: string | undefined;
}

export interface SignInResponse {
  name: string;
  roles: Role[];
  accessToken: string;
  /** Expiry time of the access token, in milliseconds since 1970. */
  accessUntilMs: number;
  refreshToken: string;
}

export type SignOutRequest = Record<string, never>;

export type SignOutResponse = Record<string, never>;

export interface SiteCacheRule {
  /** The files that the rule applies to, in `.gitignore` syntax. */
  pattern?: string | undefined;
  /** The value of their `Cache-Control` header. */
  cacheControl?: string | undefined;
}

export interface SiteFile {
  /** Relative to the site's root, separated by `/`. No segment may begin with a dot, except a leading `.well-known`. */
  path?: string | undefined;
  /** The file's chunks in order, as in `CommitFileRequest`: 52 bytes each. */
  pieces?: string | undefined;
}

export interface SiteInfo {
  /**
   * Where the site is served, such as `https://prod.example.com/`. Derived from `public_url`, or else from the host that
   * this request was sent to. Empty if that is an IP address other than a loopback address.
   */
  url: string;
  /** Number of the live version; 0 = the environment has no site. */
  live: number;
  /** Newest first. */
  versions: SiteVersion[];
}

export interface SiteSettings {
  /** The file to serve with status 200 for pages that do not exist, for single-page apps; empty = none. */
  fallback?: string | undefined;
  /** The file to serve with status 404; empty = `404.html` if the site has it. */
  notFound?: string | undefined;
  /** The first matching rule applies. Without one, names with a content hash are immutable and other files are revalidated. */
  cacheRules?: SiteCacheRule[] | undefined;
}

export interface SiteVersion {
  number: number;
  /** Identical files and settings have the same digest. */
  digest: string;
  files: number;
  bytes: number;
  /** The page served for unknown paths with status 200; empty = none. */
  fallback: string;
  /** The page served for unknown paths with status 404; empty = none. */
  notFound: string;
  /** Milliseconds since 1970. */
  createdAtMs: number;
  createdBy: string;
}

export interface SlowQueriesRequest {
  /** Empty = all. */
  env?: string | undefined;
  /** 0 = 20; at most 200. */
  limit?: number | undefined;
}

export interface SlowQueriesResponse {
  queries: SlowQuery[];
}

/**
 * Queries of one shape that took at least 50 ms, or examined at least 1,000 documents and 100 times as many as they
 * returned.
 */
export interface SlowQuery {
  env: string;
  collection: string;
  /** `find`, `count`, `aggregate`, `update` or `remove`. */
  operation: string;
  /** The filter or pipeline as JSON, with each value replaced by `"?"` for privacy. */
  form: string;
  /** The index used by the most recent query; empty = a full collection scan. */
  index: string;
  count: number;
  /** For updates and removes, includes only the time to find the documents. */
  totalUs: number;
  maxUs: number;
  /** For the most recent query. */
  examined: number;
  returned: number;
  lastAtMs: number;
  lastRequestId: string;
  /** The requested sort order, as JSON such as `{"at":-1}`; empty = none. */
  sort: string;
}

export interface SourceFile {
  path: string;
  bytes: number;
  /**
   * The content; absent if it is not UTF-8 text or is too large to edit (limits: 256 KiB per file, 4 MiB for all files).
   * Such a file can still be kept, replaced or removed.
   */
  text?: string | undefined;
}

export interface SourceFileInput {
  path?: string | undefined;
  bytes?: number | undefined;
  /**
   * The content; absent if it is not UTF-8 text or is too large to edit (limits: 256 KiB per file, 4 MiB for all files).
   * Such a file can still be kept, replaced or removed.
   */
  text?: string | undefined;
}

/** One request, or one call of a function. */
export interface Span {
  /** The id that the client received. */
  requestId: string;
  /** Only for a call of a function: the request id of its entry in the function log. */
  callId: string;
  /** The `call_id` of the function call that made this request, if any. */
  parentId: string;
  node: number;
  startedAtMs: number;
  tookUs: number;
  /** `function` for a call of a function; otherwise a name such as `database.getDocument` or `wx.openApi`. */
  action: string;
  /** The function, collection, file path or WeChat method, if the request names one. */
  target: string;
  /** `user`, `visitor`, `key`, `operator`, `function` or `system`. Empty if the request failed before its caller was known. */
  callerKind: string;
  /** The user's id, the key's id or the operator's name. */
  caller: string;
  /** Only for a user. */
  openid: string;
  /** Only for a user, as in `auth.loginType`. */
  loginType: string;
  /** Only for a call of a function: `call`, `http`, `timer`, `change`, `invoke` or `delayed`. */
  source: string;
  /** Empty if the request succeeded. */
  code: string;
  message: string;
  /** The first 4 KiB of a function's event and result, if the environment keeps them. */
  event: string;
  result: string;
  /** If access rules refused the request: the current rules of the collection, as JSON. Only `GetTrace` returns it. */
  rules: string;
  /**
   * If a fix is known: `create_collection`, `change_rules`, `change_file_rules`, `change_invoke_rule`, `add_index`,
   * `deploy_function`, `name_environment`, `raise_quota`, `change_request`, `allow_host`, `allow_network`, `change_mail_port`,
   * `declare_caller`, `declare_openid_optional`, `keep_closed` or `keep_blocked`.
   */
  fix: string;
  /** The collection, function or host that the fix applies to. For a join, it can differ from `target`. */
  subject: string;
  /** For some failures: their kind and its parameters, as JSON. Unlike `fix`, it may change in any release. */
  kind: string;
}

export interface StartRestoreRequest {
  /** The environment in the repository. */
  env: string;
  /** The environment to create or replace; empty for `env`. */
  target: string;
  /** Milliseconds since 1970; 0 for the last restorable moment. */
  atMs: number;
  /** Restores only this collection, into an environment that exists. */
  collection: string;
  dryRun: boolean;
}

export interface StartRestoreRequestInput {
  /** The environment in the repository. */
  env?: string | undefined;
  /** The environment to create or replace; empty for `env`. */
  target?: string | undefined;
  /** Milliseconds since 1970; 0 for the last restorable moment. */
  atMs?: number | undefined;
  /** Restores only this collection, into an environment that exists. */
  collection?: string | undefined;
  dryRun?: boolean | undefined;
}

export interface StatFileRequest {
  env?: string | undefined;
  path?: string | undefined;
}

export interface StatFileResponse {
  /** Absent when there is no such file. */
  file?: StoredFile | undefined;
}

export type StatusRequest = Record<string, never>;

export interface StatusResponse {
  clusterId: string;
  /** Whether every group has a leader and a quorum of reachable voters. */
  healthy: boolean;
  /** A one-sentence summary of the cluster's health. Programs read `condition`. */
  sentence: string;
  nodes: NodeStatus[];
  groups: GroupStatus[];
  condition?: ClusterCondition | undefined;
}

export interface StorageParametersRequest {
  env?: string | undefined;
}

export interface StorageParametersResponse {
  /** `fastcdc-2020`. */
  algorithm: string;
  chunkBytesMin: number;
  chunkBytesAverage: number;
  chunkBytesMax: number;
  normalizationLevel: number;
  /** Maximum content size for `Put`. */
  smallFileBytesMax: number;
  /** Maximum number of pieces listed inline in a manifest; more are stored in piece lists. */
  inlinePiecesMax: number;
  /** Maximum number of pieces in one piece list. */
  listPiecesMax: number;
}

export interface StoredBackup {
  info?: BackupInfo | undefined;
  /** The id of the cluster that it was taken from. */
  cluster: string;
  /** Backups of one timeline belong to one history of one environment. */
  timeline: string;
  /** `command` or `schedule`; empty if release 0.2.0 took it. */
  takenBy: string;
}

export interface StoredBackups {
  /** By environment, oldest first. */
  backups: StoredBackup[];
  damaged: DamagedBackup[];
}

export interface StoredFile {
  path: string;
  bytes: number;
  contentType: string;
  /** Changes with the content. */
  etag: string;
  /** Changes with each put and copy. */
  version: string;
  /** The openid of the user who owns the file; empty = stored by an administrator. */
  owner: string;
  metadata: Record<string, string>;
  /** Milliseconds since 1970. */
  modifiedAtMs: number;
  /** BLAKE3 of the chunk list in the file's manifest: equal for identical content with identical chunking. Empty in listings. */
  contentHash: string;
}

export interface SucceededAttack {
  /** The attempted action, such as reading a file on the host. */
  name: string;
  /** What the attack obtained. */
  detail: string;
}

export interface SuggestedIndex {
  /** For `$lookup`, the joined collection. */
  collection: string;
  /** JSON such as `{"openid":1,"createdAt":-1}`. */
  keys: string;
}

export interface TakeScanRequest {
  secret?: string | undefined;
}

export interface TakeScanResponse {
  state: TakeScanResponseState;
  /** Returned once, with `SIGNED_IN`. */
  signedIn?: SignInResponse | undefined;
}

/** * `REFUSED`: The sign-in was refused, or the operator who confirmed it is no longer signed in. */
export type TakeScanResponseState = 'STATE_UNSPECIFIED' | 'WAITING' | 'REFUSED' | 'SIGNED_IN';

export interface TakeWechatScanRequest {
  secret?: string | undefined;
}

export interface TakeWechatScanResponse {
  /** `waiting`, `signed_in`, `linked`, or a refusal: `wrong_number`, `not_linked`, `linked_to_another` or `revoked`. */
  state: string;
  /** Returned once, with `signed_in`. */
  signedIn?: SignInResponse | undefined;
}

export interface TestAlertReceiverRequest {
  name?: string | undefined;
}

export interface TestAlertReceiverResponse {
  /** Why the message was not delivered; empty if it was. */
  error: string;
}

export interface TestCodeSenderRequest {
  env?: string | undefined;
  /** An e-mail address or a phone number. */
  to?: string | undefined;
}

export interface TestOrder {
  /** The position in the list. */
  id: string;
  outTradeNo: string;
  description: string;
  /** In fen. */
  amount: number;
  /** The sum of its refunds, in fen. */
  refunded: number;
  /** `NOTPAY`, `SUCCESS`, `REFUND` or `CLOSED`. */
  state: string;
  /** The payer. */
  openid: string;
  /** Empty until the order is paid. */
  transactionId: string;
  placedAtMs: number;
  /** The member `package` of the `payment` that `unifiedOrder` returned. */
  package: string;
}

export interface TicketKey {
  privateKeyId: string;
  createdAtMs: number;
}

export interface TimerTrigger {
  /** At most 60 letters, digits, `-` and `_`, beginning with a letter. */
  name: string;
  /** `second minute hour day month weekday year`; 0 and 7 are Sunday. */
  cron: string;
  /** IANA name; empty = Asia/Shanghai, as in CloudBase. */
  timeZone: string;
  /** How to handle runs missed while no node could run the function: `skip`, or `once` = one run for all of them (default). */
  missed: string;
  /** Passed to the function as `Message`. */
  message: string;
  /** The next scheduled times, in milliseconds since 1970; set only in responses. */
  nextMs: number[];
}

export interface TimerTriggerInput {
  /** At most 60 letters, digits, `-` and `_`, beginning with a letter. */
  name?: string | undefined;
  /** `second minute hour day month weekday year`; 0 and 7 are Sunday. */
  cron?: string | undefined;
  /** IANA name; empty = Asia/Shanghai, as in CloudBase. */
  timeZone?: string | undefined;
  /** How to handle runs missed while no node could run the function: `skip`, or `once` = one run for all of them (default). */
  missed?: string | undefined;
  /** Passed to the function as `Message`. */
  message?: string | undefined;
  /** The next scheduled times, in milliseconds since 1970; set only in responses. */
  nextMs?: number[] | undefined;
}

export interface Trace {
  /** In the order in which they began; at most 500. Empty if the nodes no longer have them. */
  spans: Span[];
  /** The output of the function calls. It outlives the spans. */
  calls: FunctionLogEntry[];
  /** The number of spans that were left out. Failed spans and function calls are left out last. */
  omitted: number;
  /** Whether the environment keeps events and results. */
  keepsPayloads: boolean;
  /** Nodes that did not respond. Their spans are missing. */
  silentNodes: number[];
}

/**
 * An operation in a transaction. Steps are not deduplicated: if one gets no response, or fails with a `retry` other than NEVER, abort
 * the transaction and run it again. Also run it again after DATABASE_TRANSACTION_CONFLICT or DATABASE_TRANSACTION_NOT_EXIST.
 *
 * At most one of `find`, `insert`, `update`, `remove` may be set.
 */
export interface TransactionStep {
  /** Empty = begin a transaction with this step. The response names it. */
  transaction?: string | undefined;
  /** Returns all matches in one `Found`, or fails. Without `after`. */
  find?: Find | undefined;
  insert?: Insert | undefined;
  update?: Update | undefined;
  remove?: Remove | undefined;
}

export interface TransferLeaderRequest {
  group?: number | undefined;
  node?: number | undefined;
}

export type TransferLeaderResponse = Record<string, never>;

export interface TransferSettings {
  /** `auto`, which takes a part of a slow line, `off`, or a rate of at least `100kbit`, such as `1.5mbit`. */
  rateLimit: string;
  /**
   * The time of day of full backups with its zone, such as `03:00+08:00`; empty for any time. It applies if they are at
   * least a day apart. Drills that are at least a day apart follow it too.
   */
  fullAt: string;
}

export interface TransferSettingsInput {
  /** `auto`, which takes a part of a slow line, `off`, or a rate of at least `100kbit`, such as `1.5mbit`. */
  rateLimit?: string | undefined;
  /**
   * The time of day of full backups with its zone, such as `03:00+08:00`; empty for any time. It applies if they are at
   * least a day apart. Drills that are at least a day apart follow it too.
   */
  fullAt?: string | undefined;
}

/** The user making the request; all fields empty = a user who is not signed in. */
export interface TrialUser {
  uid?: string | undefined;
  /** Empty = the same as `uid`, as for all users except WeChat users. */
  openid?: string | undefined;
  /** ANONYMOUS, USERNAME, EMAIL, PHONE, CUSTOM or WECHAT; empty = USERNAME. */
  loginType?: string | undefined;
}

export interface TriggerRuns {
  function: string;
  name: string;
  /** How often it would run. 0 in the response of `CheckTriggers`, which does not know the documents. */
  runs: number;
}

export interface TryRulesRequest {
  env?: string | undefined;
  /** `_sys.files` stands for all files. */
  collection?: string | undefined;
  /** Rules to test, as in `SetAccess`; empty = the current rules. */
  access?: BsonDocument | undefined;
  /** `read`, `create`, `update` or `delete`. */
  action?: string | undefined;
  user?: TrialUser | undefined;
  /**
   * The document before the operation: given here or, except for files, read from the collection by its id (`{"": _id}`).
   * Not used for `create`.
   */
  before?: BsonDocument | undefined;
  beforeId?: BsonDocument | undefined;
  /** The document after the operation, for `create` and `update`. */
  after?: BsonDocument | undefined;
  /** `request.data`; empty = the same as `after`. */
  data?: BsonDocument | undefined;
}

export interface TryRulesResponse {
  allowed: boolean;
  /** A one-sentence explanation. */
  reason: string;
  parts: RulePart[];
}

export interface UndoConflict {
  /** `{"_id": ...}` */
  document?: BsonDocument | undefined;
  /** `changed`, `removed` or `recreated` by another write; `duplicate` in a unique index; `refused` by the schema or a limit; `too_many` changes; a `negative` counter, or one that an operator or a key may have `corrected`; `erased` values; a field `enclosed` in an object that was written whole; the id of an `unlinked` WeChat account. */
  reason: string;
  /** The first field in conflict, if known. */
  field: string;
  /** Its values, if they are known and short: `before` the change, as `written` by it, and `current`. A missing field has no member. */
  values?: BsonDocument | undefined;
}

export interface UndoRequest {
  env?: string | undefined;
  collection?: string | undefined;
  /** At most 100 ids. Give these, or `origin` and `since_ms`. */
  operations?: string[] | undefined;
  origin?: string | undefined;
  sinceMs?: number | undefined;
  /** 0 = now. To undo exactly what was previewed, pass the preview's `until_ms`. */
  untilMs?: number | undefined;
  /** Only these fields of updates. */
  fields?: string[] | undefined;
  /** Only documents that match now, or did when they were removed. */
  filter?: BsonDocument | undefined;
  /** Also removes the documents that the changes inserted. */
  removeInserted?: boolean | undefined;
  /** These numbers keep what functions and users have added or subtracted since. */
  counters?: string[] | undefined;
  /** Puts back fields that other writes have changed since, instead of reporting conflicts. */
  overwrite?: boolean | undefined;
  /** `run` or `skip`: whether change triggers see the undo. Required if the collection has one, except in a dry run. */
  triggers?: string | undefined;
  dryRun?: boolean | undefined;
  /** The `next` of the previous response. */
  after?: string | undefined;
}

/** Counts are documents, in this part only. */
export interface UndoResponse {
  /** Their fields get their earlier values. */
  reverted: number;
  /** They were removed, and are added again. */
  restored: number;
  /** They were inserted, and are removed. */
  removed: number;
  /** They already are as the undo would leave them, or were undone before. */
  unchanged: number;
  /** They were inserted, and stay. */
  kept: number;
  /** They stay as they are. A dry run does not find `duplicate` and `refused`. */
  conflicts: UndoConflict[];
  /** Each change trigger of the collection. */
  triggers: UndoTrigger[];
  /** In the first part: other collections that the selected operations changed, which need an undo of their own. */
  otherCollections: string[];
  /** The id of the undo itself. */
  operation: string;
  /** Empty after the last part. */
  next: string;
  reachMs: number;
  /** The end of the selected period. */
  untilMs: number;
  /** The ids of the payment notices that it holds. Several parts may name the same one. */
  heldNotices: string[];
}

export interface UndoTrigger {
  function: string;
  name: string;
  /** How often it runs, unless triggers are skipped. */
  runs: number;
}

export interface UnlinkWechatRequest {
  /** Empty = the caller. */
  name?: string | undefined;
}

export interface Update {
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
  /** Update operators, or the replacement document if `replace` is set. */
  update?: BsonDocument | undefined;
  replace?: boolean | undefined;
  upsert?: boolean | undefined;
  multi?: boolean | undefined;
  returnDocument?: boolean | undefined;
  sort?: BsonDocument | undefined;
}

export interface UpdatePolicyRequest {
  env?: string | undefined;
  /** `open` or `production`; empty keeps the current preset. Overrides outlast a change of preset. */
  preset?: string | undefined;
  /** Settings that override the preset. */
  set?: PolicyOverride[] | undefined;
  /** Names of settings that return to the value of the preset. */
  unset?: string[] | undefined;
  /** Checks the request and returns its result without storing it. */
  dryRun?: boolean | undefined;
}

export interface Updated {
  matched: number;
  modified: number;
  upsertedId?: BsonDocument | undefined;
  document?: BsonDocument | undefined;
}

export interface UpgradeStatus {
  /** The active feature level. */
  level: number;
  /** The highest level that all nodes support. If it is above `level`, the upgrade can be finalized. */
  availableLevel: number;
  nodes: NodeUpgrade[];
}

export interface UserAddress {
  address: string;
  /** It was replaced, and signs nobody in. */
  isFormer: boolean;
  /** When it was added or, if it is a former one, replaced. */
  changedAtMs: number;
}

export interface UserAddressList {
  uid: string;
  /** The present ones first, then the former ones, oldest first. */
  addresses: UserAddress[];
}

export interface UserContact {
  uid: string;
  email: string;
  phone: string;
}

/** The documents of one collection that have the user's openid or uid in any field, and whose `_openid` is not the user's. */
export interface UserMentions {
  collection: string;
  documents: number;
  /** False if the collection was too large to search to its end; `documents` is then the number found so far. */
  isCounted: boolean;
  /** Up to 10 of the fields that have the id. */
  fields: string[];
  /** The query that finds the first 10 documents, as JSON. */
  filter: string;
  /** Whether this is a dropped collection that can still be brought back. */
  isDropped: boolean;
  /** In an erasure: `remove` or `keep`, or empty if the request does not decide. */
  action: string;
}

/**
 * * `WARN`: A document that does not satisfy the schema is stored and counted.
 * * `STRICT`: A document that does not satisfy the schema is rejected.
 */
export type ValidationLevel = 'OFF' | 'WARN' | 'STRICT';

export interface VerifyAppSecretRequest {
  env?: string | undefined;
  appid?: string | undefined;
  /** Empty = the stored secret, with the stored base URL. */
  secret?: string | undefined;
  /** Base URL of the WeChat API for `secret`; empty = https://api.weixin.qq.com. */
  baseUrl?: string | undefined;
}

export interface VerifyAppSecretResponse {
  /**
   * "valid": WeChat issued a token. "invalid": WeChat rejected the appid or the secret. "blocked": WeChat refuses this
   * server for another reason, such as its IP allowlist. "unknown": WeChat was not reached, or is busy.
   */
  verdict: string;
  /** One sentence for the operator, with the remedy. */
  message: string;
  /** WeChat's error code; 0 if it gave none. */
  errcode: number;
}

export interface VerifyFilesReport {
  /** Whether this is the last report. Counts are running totals until then. */
  isFinal: boolean;
  files: number;
  bytes: number;
  chunks: number;
  missingCopies: number;
  damagedCopies: number;
  /** Chunks with no intact replica. */
  lostChunks: number;
  /** The first files found that contain lost chunks. */
  lostFiles: string[];
  /** Unreferenced chunks kept past the grace period. */
  unnamedChunks: number;
  repairedCopies: number;
  /** Nodes that could not be reached. */
  unreachable: number[];
}

export interface VerifyFilesRequest {
  env?: string | undefined;
  /** Read and hash every replica, instead of only checking that each node has it. */
  deep?: boolean | undefined;
}

/**
 * Changes to the result from one commit, or from several commits stored as one. The first event carries the initial
 * result. An event without changes is a keep-alive.
 */
export interface WatchEvent {
  /** Whether this event carries the initial result. */
  first: boolean;
  changes: WatchedChange[];
  /** Whether the next event continues this one. Large events are sent in parts. */
  more: boolean;
}

export interface WatchRequest {
  env?: string | undefined;
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
  sort?: BsonDocument | undefined;
  /** 0 = no explicit limit; the result is still limited to 5,000 documents. */
  limit?: number | undefined;
}

export interface WatchedChange {
  kind: WatchedChangeKind;
  /** `{"": _id}`. */
  id?: BsonDocument | undefined;
  /** The whole document; absent for `LEFT`. */
  document?: BsonDocument | undefined;
}

/**
 * * `ENTERED`: The document now matches: it was inserted, or updated to match.
 * * `LEFT`: The document no longer matches, or was deleted.
 */
export type WatchedChangeKind = 'KIND_UNSPECIFIED' | 'ENTERED' | 'CHANGED' | 'LEFT';

export interface WechatApp {
  appid: string;
  /** Base URL of the WeChat API. */
  baseUrl: string;
  /** When the secret was last set. */
  updatedAtMs: number;
}

export interface WechatLink {
  operator: string;
  openid: string;
  linkedAtMs: number;
}

export interface WechatScan {
  /** The Mini Program code. */
  image: string;
  contentType: string;
  /** Four digits to show beside it, which the operator types on the phone. */
  number: string;
  /** For `TakeWechatScan`; never shown. */
  secret: string;
  untilMs: number;
}

export interface WechatSignInApp {
  /** The environment that has the AppSecret. */
  env: string;
  appid: string;
  /** The page that a code opens, such as `pages/index/index`. Empty = the home page. */
  page: string;
  /** `release`, `trial` or `develop`. Empty = `release`. */
  version: string;
}

export interface WechatSignInAppInput {
  /** The environment that has the AppSecret. */
  env?: string | undefined;
  appid?: string | undefined;
  /** The page that a code opens, such as `pages/index/index`. Empty = the home page. */
  page?: string | undefined;
  /** `release`, `trial` or `develop`. Empty = `release`. */
  version?: string | undefined;
}

export interface WechatSignInOffer {
  enabled: boolean;
}

export type WechatSignInRequest = Record<string, never>;

export type WechatSignInResponse = Record<string, never>;

export interface WechatSignInState {
  /** Absent while the feature is off. */
  app?: WechatSignInApp | undefined;
  /** Why scans fail at present, if they do. */
  problem: string;
  links: WechatLink[];
}

export type WhoAmIRequest = Record<string, never>;

export interface WhoAmIResponse {
  /** Exactly one of `operator` and `secret_id` is set. */
  operator: string;
  secretId: string;
  /** For an operator: their roles. */
  roles: Role[];
  /** For a key: the environment that it is authorized for; empty = all. */
  env: string;
  /** For an operator: the current session. */
  session: string;
  /** Whether the key can only read. */
  readOnly: boolean;
}

export interface WriteChunksRequest {
  chunks?: string[] | undefined;
}

export type WriteChunksResponse = Record<string, never>;

export interface WriteDocumentsRequest {
  restore?: RestoreId | undefined;
  documents?: RestoredDocument[] | undefined;
  /** If not 0, recorded in the same commit. */
  stepsDone?: number | undefined;
  /** Unique in the run. A repeated request takes effect once. */
  sequence?: number | undefined;
}

export type WriteDocumentsResponse = Record<string, never>;

/** Methods with one answer. */
export interface Methods {
  /** Adds a receiver, or changes it. An empty format or language keeps the stored one, and so does an empty secret if the format stays. */
  'Alerts/SetAlertReceiver': { request: SetAlertReceiverRequest; answer: AlertReceiver };
  /** The receivers, without their URLs and secrets. */
  'Alerts/ListAlertReceivers': { request: ListAlertReceiversRequest; answer: ListAlertReceiversResponse };
  /** Removes a receiver. */
  'Alerts/RemoveAlertReceiver': { request: RemoveAlertReceiverRequest; answer: RemoveAlertReceiverResponse };
  /** Sends one test message from the node that is called. */
  'Alerts/TestAlertReceiver': { request: TestAlertReceiverRequest; answer: TestAlertReceiverResponse };
  /** The alerts that are firing. */
  'Alerts/ListAlerts': { request: ListAlertsRequest; answer: ListAlertsResponse };
  /** Lists the aliases of an environment. */
  'Aliases/ListAliases': { request: ListAliasesRequest; answer: ListAliasesResponse };
  /** Adds an alias. Adding one that the environment already has changes nothing. Several environments may have the same alias. */
  'Aliases/AddAlias': { request: AddAliasRequest; answer: AddAliasResponse };
  /** Removes an alias. */
  'Aliases/RemoveAlias': { request: RemoveAliasRequest; answer: RemoveAliasResponse };
  /** Returns the newest matching entries, oldest first. */
  'Audit/ReadAudit': { request: ReadAuditRequest; answer: ReadAuditResponse };
  /**
   * Records a bulk operation on documents, which the node otherwise sees as many separate requests. The entry is marked as
   * reported by the caller.
   */
  'Audit/NoteMovement': { request: NoteMovementRequest; answer: NoteMovementResponse };
  /** Returns a page of users, ordered by id. */
  'Auth/ListUsers': { request: ListUsersRequest; answer: ListUsersResponse };
  /** Creates a user with a name and a password. */
  'Auth/CreateUser': { request: CreateUserRequest; answer: CreateUserResponse };
  /** Disables or enables sign-in for a user. Disabling also revokes all of the user's sessions on every node when it commits. */
  'Auth/SetUserDisabled': { request: SetUserDisabledRequest; answer: SetUserDisabledResponse };
  /** Deletes a user with all sessions and sign-in methods. The user's documents are kept. */
  'Auth/DeleteUser': { request: DeleteUserRequest; answer: DeleteUserResponse };
  /** Sets a new password and revokes all of the user's sessions. */
  'Auth/ResetPassword': { request: ResetPasswordRequest; answer: ResetPasswordResponse };
  /** Lists a user's active sessions. */
  'Auth/ListSessions': { request: ListSessionsRequest; answer: ListSessionsResponse };
  /** Revokes one or all of a user's sessions. */
  'Auth/RevokeSessions': { request: RevokeSessionsRequest; answer: RevokeSessionsResponse };
  /** Creates a key pair for custom login. The private key is returned only in this response. */
  'Auth/CreateTicketKey': { request: CreateTicketKeyRequest; answer: CreateTicketKeyResponse };
  'Auth/ListTicketKeys': { request: ListTicketKeysRequest; answer: ListTicketKeysResponse };
  /** Revokes a ticket key. Tickets signed with it are no longer accepted. */
  'Auth/DeleteTicketKey': { request: DeleteTicketKeyRequest; answer: DeleteTicketKeyResponse };
  /** Configures how Mini Program users of one appid are looked up at WeChat. Replaces any previous settings for that appid. */
  'Auth/SetWechat': { request: SetWechatRequest; answer: SetWechatResponse };
  /** Lists the Mini Programs whose users can sign in. Secrets are not returned. */
  'Auth/ListWechat': { request: ListWechatRequest; answer: ListWechatResponse };
  /** Replaces the key that signs access tokens. All existing access tokens become invalid, and clients must fetch new ones. */
  'Auth/RotateSigningKey': { request: RotateSigningKeyRequest; answer: RotateSigningKeyResponse };
  /** Returns the collections of an environment, and the position of the change log that they reflect. */
  'BackupData/BeginBackup': { request: BeginBackupRequest; answer: BeginBackupResponse };
  /** Reads a page of a collection, in `_id` order. System collections are included. */
  'BackupData/ReadDocuments': { request: ReadDocumentsRequest; answer: ReadDocumentsResponse };
  /** Reads the changes of an environment after a position. */
  'BackupData/ReadChanges': { request: ReadChangesRequest; answer: ReadChangesResponse };
  /** Reads the chunks of one block of an extent. */
  'BackupData/ReadBlock': { request: ReadBlockRequest; answer: ReadBlockResponse };
  /** Opens the hidden area that a restore is written to, or finds it again. */
  'BackupData/BeginRestore': { request: BeginRestoreRequest; answer: BeginRestoreResponse };
  /** Stores chunks. */
  'BackupData/WriteChunks': { request: WriteChunksRequest; answer: WriteChunksResponse };
  /** Writes documents to the hidden area, and records progress. */
  'BackupData/WriteDocuments': { request: WriteDocumentsRequest; answer: WriteDocumentsResponse };
  /** Gives a collection of the hidden area its indexes, rules and schema. Call it until `is_ready` is set. */
  'BackupData/DefineCollection': { request: DefineCollectionRequest; answer: DefineCollectionResponse };
  /** Replaces the environment, or one collection, with the content of the hidden area, in one step. */
  'BackupData/FinishRestore': { request: FinishRestoreRequest; answer: FinishRestoreResponse };
  /** Returns the schedule, without its secrets, and the state of each environment that it covers. */
  'Backups/GetBackupSchedule': { request: GetBackupScheduleRequest; answer: GetBackupScheduleResponse };
  /** Sets the schedule, after opening its repository or creating it. */
  'Backups/SetBackupSchedule': { request: SetBackupScheduleRequest; answer: SetBackupScheduleResponse };
  /** Stops taking backups. The repository is left as it is. */
  'Backups/RemoveBackupSchedule': { request: RemoveBackupScheduleRequest; answer: RemoveBackupScheduleResponse };
  /** Lists the backups in the schedule's repository. */
  'Backups/ListBackups': { request: ListBackupsRequest; answer: ListBackupsResponse };
  /**
   * Checks a restore from the schedule's repository, and starts it unless `dry_run` is set. Starting an interrupted restore
   * again, with the same `at_ms`, resumes it.
   */
  'Backups/StartRestore': { request: StartRestoreRequestInput; answer: RestorePlan };
  /** Lists the latest restore that `StartRestore` began for each environment. */
  'Backups/ListRestores': { request: ListRestoresRequest; answer: ListRestoresResponse };
  /** Tries an update or a removal on each of its matches, and writes nothing. It fails as the write would. */
  'Bulk/CheckWrite': { request: CheckWriteRequest; answer: CheckWriteResponse };
  /**
   * Lists the change triggers that a series of writes, such as an import, could run. If there are any, it fails with
   * TRIGGERS_UNDECIDED unless `triggers` is set. Send the same value with each write, in the header `yunbase-triggers`.
   */
  'Bulk/CheckTriggers': { request: CheckTriggersRequest; answer: CheckTriggersResponse };
  /** Records an import, or continues an unfinished one with the same collection and key. The record lasts 30 days after the last call. */
  'Bulk/BeginImport': { request: BeginImportRequest; answer: BeginImportResponse };
  /** Deletes that record, so that the same input can be added again on purpose. */
  'Bulk/FinishImport': { request: FinishImportRequest; answer: FinishImportResponse };
  /**
   * Call it before you add the new rows of an exported workbook. It fails with OBJECT_ALREADY_EXIST if a merge of that export has
   * begun before, unless that is unfinished and has the same rows, and the collection's history shows no removal since.
   */
  'Bulk/BeginMerge': { request: BeginMergeRequest; answer: BeginMergeResponse };
  /** Records that the merge with these rows has finished, so that no later merge adds one of them again. */
  'Bulk/FinishMerge': { request: FinishMergeRequest; answer: FinishMergeResponse };
  /** Describes the certificate and its renewal. Requires `cluster.view` for the whole cluster. */
  'Certificates/GetCertificateStatus': { request: GetCertificateStatusRequest; answer: CertificateStatus };
  /**
   * Requests an ACME order and returns at once; `renewal_requested` stays true until the attempt has ended. Requires
   * `cluster.change`. Fails with FAILED_PRECONDITION without ACME, and with RESOURCE_EXHAUSTED before `retry_after_ms`.
   */
  'Certificates/RenewCertificate': { request: RenewCertificateRequest; answer: CertificateStatus };
  /** Returns the cluster status as seen by the receiving node, with the status reported by each reachable member. */
  'Cluster/Status': { request: StatusRequest; answer: StatusResponse };
  /** Returns the token that a new node uses to join the cluster. */
  'Cluster/JoinToken': { request: JoinTokenRequest; answer: JoinTokenResponse };
  /** Creates an environment. Has no effect if it already exists. */
  'Cluster/CreateEnvironment': { request: CreateEnvironmentRequest; answer: CreateEnvironmentResponse };
  'Cluster/ListEnvironments': { request: ListEnvironmentsRequest; answer: ListEnvironmentsResponse };
  /** Creates a secret key. The secret is returned only in this response. */
  'Cluster/CreateKey': { request: CreateKeyRequest; answer: CreateKeyResponse };
  'Cluster/ListKeys': { request: ListKeysRequest; answer: ListKeysResponse };
  /** Revokes a key. Takes effect on each node as soon as the commit reaches it. */
  'Cluster/DeleteKey': { request: DeleteKeyRequest; answer: DeleteKeyResponse };
  /** Transfers the leadership of a group to another voter. */
  'Cluster/TransferLeader': { request: TransferLeaderRequest; answer: TransferLeaderResponse };
  /** Removes a node from the cluster, or reports the progress of its removal. Repeat the call until it reports completion. */
  'Cluster/RemoveNode': { request: RemoveNodeRequest; answer: RemoveNodeResponse };
  /** Computes a hash of the state on every replica of a group. Replicas at the same log index must have the same digest. */
  'Cluster/Digest': { request: DigestRequest; answer: DigestResponse };
  /** Lists recent end-user requests that access rules denied on the receiving node, newest first. */
  'Cluster/RecentDenials': { request: RecentDenialsRequest; answer: RecentDenialsResponse };
  /** Sets the sender of a channel. It needs the owner role or a key of the whole cluster, because the nodes connect to its address. */
  'CodeSenders/SetCodeSender': { request: SetCodeSenderRequest; answer: CodeSender };
  /** Returns the senders, without their secrets. */
  'CodeSenders/ListCodeSenders': { request: ListCodeSendersRequest; answer: ListCodeSendersResponse };
  /** Removes the sender of a channel. */
  'CodeSenders/RemoveCodeSender': { request: RemoveCodeSenderRequest; answer: CodeSenderResponse };
  /** Sends a code that signs nobody in, and reports the provider's own error. */
  'CodeSenders/TestCodeSender': { request: TestCodeSenderRequest; answer: CodeSenderResponse };
  /**
   * Sends a single request. For callers that make few requests. An update or a removal needs a `filter`, which is `{}` for all
   * documents. An update with `multi` that would run a change trigger needs the header `yunbase-triggers: run` or `skip`.
   */
  'Data/Execute': { request: Request; answer: Response };
  /** Lists dead letters, oldest first. Needs `function.read`. */
  'DeadLetters/ListDeadLetters': { request: ListDeadLettersRequest; answer: ListDeadLettersResponse };
  /**
   * Calls the live version of the function with the stored event, and waits for it. The letter is removed if the call
   * succeeds. Concurrent requests, and the repetition of an interrupted one, share one call. Needs `data.write`.
   */
  'DeadLetters/RetryDeadLetter': { request: RetryDeadLetterRequest; answer: RetryDeadLetterResponse };
  /** Removes dead letters without calling their functions. Needs `data.write`. */
  'DeadLetters/DiscardDeadLetters': { request: DiscardDeadLettersRequest; answer: DiscardDeadLettersResponse };
  /** Lists the calls that have not run, earliest first. Needs `function.read`. */
  'DelayedCalls/ListDelayedCalls': { request: ListDelayedCallsRequest; answer: ListDelayedCallsResponse };
  /** Runs a call now, also if it is held or triggers are paused, and waits for it. Needs `data.write`. */
  'DelayedCalls/RunDelayedCall': { request: RunDelayedCallRequest; answer: ScheduledRun };
  /** Lets held calls run when they are due. Needs `data.write`. */
  'DelayedCalls/ReleaseDelayedCalls': { request: DelayedCallIds; answer: ReleaseDelayedCallsResponse };
  /** Removes calls. One that has started is not stopped. Needs `data.write`. */
  'DelayedCalls/CancelDelayedCalls': { request: DelayedCallIds; answer: CancelDelayedCallsResponse };
  /** Lists the dropped collections of an environment, newest first. */
  'Deletions/ListDroppedCollections': { request: ListDroppedCollectionsRequest; answer: ListDroppedCollectionsResponse };
  /** Restores a dropped collection with its documents, indexes, rules and schema. */
  'Deletions/RestoreCollection': { request: RestoreCollectionRequest; answer: RestoreCollectionResponse };
  /** Deletes a dropped collection permanently, which frees its space. */
  'Deletions/PurgeCollection': { request: PurgeCollectionRequest; answer: PurgeCollectionResponse };
  /** Deletes an environment. It stops serving at once, and its name stays reserved until it is purged. */
  'Deletions/DeleteEnvironment': { request: DeleteEnvironmentRequest; answer: DeletedEnvironment };
  /** Lists the deleted environments that can be restored. */
  'Deletions/ListDeletedEnvironments': { request: ListDeletedEnvironmentsRequest; answer: ListDeletedEnvironmentsResponse };
  /** Restores a deleted environment. */
  'Deletions/RestoreEnvironment': { request: RestoreEnvironmentRequest; answer: RestoreEnvironmentResponse };
  /** Deletes the data, keys, aliases and policy of a deleted environment permanently. */
  'Deletions/PurgeEnvironment': { request: PurgeEnvironmentRequest; answer: PurgeEnvironmentResponse };
  /** Lists what is unsafe or misconfigured, in the cluster and in the environments that the caller may see. */
  'Doctor/Diagnose': { request: DiagnoseRequest; answer: DiagnoseResponse };
  /** Sends a single request. As in `Data/Execute`, an update or a removal needs a `filter`. */
  'Documents/Execute': { request: DocumentsRequest; answer: DocumentsResponse };
  /** Returns the links that `getTempFileURL` gives when the rules let every user read files. */
  'FileLinks/GetLastingLinks': { request: GetLastingLinksRequest; answer: GetLastingLinksResponse };
  /** Gives a file another path in one step. The old path is not listed as deleted. */
  'FileMoves/MoveFile': { request: MoveFileRequest; answer: MoveFileResponse };
  /**
   * Removes deleted files, which can then no longer be restored. Every node then frees the space of all content that
   * nothing references, also if no file matched. That usually takes less than a minute after the response.
   */
  'FilePurge/PurgeFiles': { request: PurgeFilesRequest; answer: PurgeFilesResponse };
  /** Creates or replaces the form of a collection. Needs the permission to set rules. */
  'Forms/SetForm': { request: SetFormRequest; answer: Form };
  /** Returns the forms that the caller may use. */
  'Forms/ListForms': { request: ListFormsRequest; answer: ListFormsResponse };
  /** Removes a form. The documents stay. */
  'Forms/RemoveForm': { request: RemoveFormRequest; answer: FormResponse };
  /** Returns a page of documents by descending `_id`, each with only `_id` and the form's fields. */
  'Forms/ListFormRows': { request: ListFormRowsRequest; answer: ListFormRowsResponse };
  /** Adds or changes a document. Fails with `ABORTED` if a field that it changes no longer has its previous value. */
  'Forms/SaveFormRow': { request: SaveFormRowRequest; answer: SaveFormRowResponse };
  /** Removes a document. */
  'Forms/RemoveFormRow': { request: FormRowRequest; answer: FormResponse };
  /** Returns the picture that a field of a document refers to. */
  'Forms/ReadFormImage': { request: FormRowRequest; answer: FormImage };
  /** Returns the filter with which a form would search the given fields, for use in `Data`. Needs the permission to read data. */
  'Forms/GetSearchFilter': { request: GetSearchFilterRequest; answer: SearchFilter };
  /**
   * Compares the live version with the one that `Functions.Rollback` would make live. Needs `schema.view`, and `function.read`
   * to compare variables.
   */
  'FunctionRollbacks/PlanFunctionRollback': { request: PlanFunctionRollbackRequest; answer: RollbackPlan };
  /** Atomically makes new versions of several functions live. Returns when they are ready on every node that can run them. */
  'Functions/Deploy': { request: DeployFunctionsRequest; answer: DeployFunctionsResponse };
  'Functions/List': { request: ListFunctionsRequest; answer: ListFunctionsResponse };
  'Functions/Describe': { request: DescribeFunctionRequest; answer: DescribeFunctionResponse };
  /** Returns the source files of a version for viewing and editing. Files installed by npm are counted but omitted. */
  'Functions/Source': { request: FunctionSourceRequest; answer: FunctionSourceResponse };
  /**
   * Like `Deploy`, but creates the version from files in the request, or from changes to the live version's files. For
   * callers that cannot build a package, such as a browser.
   */
  'Functions/DeploySource': { request: DeploySourceRequest; answer: DeployFunctionsResponse };
  /** Makes an earlier version live again. */
  'Functions/Rollback': { request: RollbackFunctionRequest; answer: RollbackFunctionResponse };
  /** Deletes a function with its versions, triggers, variables and secrets. Its logs are kept until they expire. */
  'Functions/Delete': { request: DeleteFunctionRequest; answer: DeleteFunctionResponse };
  /** Sets variables and secrets without creating a new code version. Those not listed are unchanged. */
  'Functions/Configure': { request: ConfigureFunctionRequest; answer: ConfigureFunctionResponse };
  'Functions/Invoke': { request: InvokeFunctionRequest; answer: InvokeFunctionResponse };
  /** Lists the operations that changed a collection. */
  'History/ListOperations': { request: ListOperationsRequest; answer: ListOperationsResponse };
  /** Lists the changes of one document, newest first. */
  'History/ListDocumentChanges': { request: ListDocumentChangesRequest; answer: ListDocumentChangesResponse };
  /**
   * Previews or reverts a part of the selected changes. Repeat the request with `next` until that is empty, and add up the counts.
   * A change is reverted at most once, so a failed request can be repeated.
   */
  'History/Undo': { request: UndoRequest; answer: UndoResponse };
  /** Returns metrics for a time range, at regular intervals. */
  'Insight/Series': { request: SeriesRequest; answer: SeriesResponse };
  /** Returns slow queries, grouped by query shape, most expensive first. */
  'Insight/SlowQueries': { request: SlowQueriesRequest; answer: SlowQueriesResponse };
  /** Returns metrics for each function that was called, most frequently called first. */
  'Insight/FunctionFigures': { request: FunctionFiguresRequest; answer: FunctionFiguresResponse };
  /** Returns elections, membership changes, resource shortages and deploys, newest first. */
  'Insight/Events': { request: EventsRequest; answer: EventsResponse };
  /** The jobs of every node that responds and reports them. Needs `cluster.view`. */
  'Jobs/ListJobs': { request: ListJobsRequest; answer: ListJobsResponse };
  /** Creates a join token that expires. The token is returned only once. */
  'JoinTokens/CreateJoinToken': { request: CreateJoinTokenRequest; answer: CreateJoinTokenResponse };
  /** Lists the valid join tokens, without their secrets. */
  'JoinTokens/ListJoinTokens': { request: ListJoinTokensRequest; answer: ListJoinTokensResponse };
  /** Revokes a join token. Revoking `permanent` replaces the token that `Cluster.JoinToken` returns. Members are not affected. */
  'JoinTokens/RevokeJoinToken': { request: RevokeJoinTokenRequest; answer: RevokeJoinTokenResponse };
  /** Saves the settings of a Mini Program, replacing its earlier ones. */
  'MessagePush/SetPushApp': { request: SetPushAppRequest; answer: SetPushAppResponse };
  /** Returns the settings of all Mini Programs, without their secrets. */
  'MessagePush/ListPushApps': { request: ListPushAppsRequest; answer: ListPushAppsResponse };
  /** Stops accepting the messages of a Mini Program. Stored messages are still delivered. */
  'MessagePush/RemovePushApp': { request: RemovePushAppRequest; answer: RemovePushAppResponse };
  /** Authenticates an operator by password. Attempts are rate-limited by name and by address. */
  'Operators/SignIn': { request: SignInRequest; answer: SignInResponse };
  /** Exchanges a refresh token for a new token pair. A refresh token is single-use; reusing it later revokes its session. */
  'Operators/Refresh': { request: RefreshRequest; answer: SignInResponse };
  /** Returns whether the cluster is still waiting for its first operator. */
  'Operators/FirstRun': { request: FirstRunRequest; answer: FirstRunResponse };
  /**
   * Creates the first operator, as an owner, and signs them in. Requires the setup code, which the first node that found no
   * operator wrote to its log and its data directory (`setup-code`).
   */
  'Operators/AddFirstOperator': { request: AddFirstOperatorRequest; answer: SignInResponse };
  /**
   * Starts a QR code sign-in, confirmed from a phone that is already signed in. The browser shows `code` as a QR code, and
   * the phone scans and confirms it. The browser, which alone knows `secret`, then claims the session once. `BeginScan` and
   * `TakeScan` require no authorization.
   */
  'Operators/BeginScan': { request: BeginScanRequest; answer: BeginScanResponse };
  /** Describes the browser that a confirmation would sign in. */
  'Operators/DescribeScan': { request: DescribeScanRequest; answer: DescribeScanResponse };
  'Operators/ConfirmScan': { request: ConfirmScanRequest; answer: ConfirmScanResponse };
  /**
   * Returns as soon as the sign-in is confirmed or refused. If it is still pending after 20 seconds, returns `WAITING`; call
   * again.
   */
  'Operators/TakeScan': { request: TakeScanRequest; answer: TakeScanResponse };
  /** Revokes the session of the access token used for the call. */
  'Operators/SignOut': { request: SignOutRequest; answer: SignOutResponse };
  /** Returns the caller's identity and permissions. */
  'Operators/WhoAmI': { request: WhoAmIRequest; answer: WhoAmIResponse };
  'Operators/ListOperators': { request: ListOperatorsRequest; answer: ListOperatorsResponse };
  'Operators/AddOperator': { request: AddOperatorRequest; answer: AddOperatorResponse };
  /** Replaces an operator's roles. The last owner cannot lose the owner role. */
  'Operators/SetOperatorRoles': { request: SetOperatorRolesRequest; answer: SetOperatorRolesResponse };
  /**
   * Sets a password and revokes all of the operator's sessions. Operators who change their own password must supply the
   * current one.
   */
  'Operators/SetOperatorPassword': { request: SetOperatorPasswordRequest; answer: SetOperatorPasswordResponse };
  /** Removes an operator and revokes all of their sessions. The last owner cannot be removed. */
  'Operators/RemoveOperator': { request: RemoveOperatorRequest; answer: RemoveOperatorResponse };
  'Operators/ListOperatorSessions': { request: ListOperatorSessionsRequest; answer: ListOperatorSessionsResponse };
  /** Revokes one or all of an operator's sessions. */
  'Operators/RevokeOperatorSessions': { request: RevokeOperatorSessionsRequest; answer: RevokeOperatorSessionsResponse };
  /** Returns a page of the messages of the last seven days, the newest first. */
  'Outbox/ListOutbox': { request: PayPageRequest; answer: ListOutboxResponse };
  /** Counts the notices and orders that may need attention. */
  'Payments/GetPayStatus': { request: GetPayStatusRequest; answer: PayStatus };
  /** Returns a page of the notices that the cluster has refused, ordered by id. */
  'Payments/ListRefusedPayNotices': { request: PayPageRequest; answer: ListRefusedPayNoticesResponse };
  /** Removes a refused notice from that list, which ends its alert. */
  'Payments/AcknowledgePayRefusal': { request: PayItemRequest; answer: PayItemResponse };
  /** Returns a page of the notices that were accepted by their function or discarded in the last seven days, ordered by id. */
  'Payments/ListFinishedPayNotices': { request: PayPageRequest; answer: ListFinishedPayNoticesResponse };
  /** Delivers a finished notice again, for example after a restore has undone its effect. The id `undone` selects all such notices. */
  'Payments/RedeliverPayNotice': { request: PayItemRequest; answer: PayItemResponse };
  /** Returns a page of the orders and refunds whose outcome is not known yet, ordered by id. */
  'Payments/ListPayOrders': { request: PayPageRequest; answer: ListPayOrdersResponse };
  /** Schedules the next lookup of an order at WeChat Pay for now. */
  'Payments/LookUpPayOrder': { request: PayItemRequest; answer: PayItemResponse };
  /** Stops looking up an order. Its notice is still accepted. */
  'Payments/DiscardPayOrder': { request: PayItemRequest; answer: PayItemResponse };
  /** Returns a page of the user's documents. Needs the right to see users. */
  'PersonalData/ExportUser': { request: ExportUserRequest; answer: ExportUserResponse };
  /**
   * Removes the user's account, documents and files, also from later restores. Needs the right to change users. If it fails,
   * repeat it.
   */
  'PersonalData/EraseUser': { request: EraseUserRequest; answer: EraseUserResponse };
  /** Returns the load of each group, and the steps that would balance the cluster. */
  'Placement/GetBalance': { request: GetBalanceRequest; answer: Balance };
  /** Starts or stops automatic balancing. Steps that have begun are completed. */
  'Placement/SetBalancing': { request: SetBalancingRequest; answer: SetBalancingResponse };
  /** Sets the number of data groups that take environments. Missing groups are created; balancing empties surplus ones. */
  'Placement/SetGroupCount': { request: SetGroupCountRequest; answer: SetGroupCountResponse };
  /** Starts to move an environment to another group while it keeps serving. Repeating the request is harmless. */
  'Placement/MoveEnvironment': { request: MoveEnvironmentRequest; answer: EnvironmentMove };
  /** Lists the last move of each environment, newest first, up to 100. */
  'Placement/ListMoves': { request: ListMovesRequest; answer: ListMovesResponse };
  /** Returns the policy of an environment. */
  'Policies/GetPolicy': { request: GetPolicyRequest; answer: Policy };
  /** Changes the policy atomically, and returns the result. An invalid setting changes nothing. */
  'Policies/UpdatePolicy': { request: UpdatePolicyRequest; answer: Policy };
  /** Creates a key that gives only what the rules give a visitor who is not signed in. */
  'PublishableKeys/CreatePublishableKey': { request: CreatePublishableKeyRequest; answer: PublishableKey };
  /** Returns all publishable keys of an environment. */
  'PublishableKeys/ListPublishableKeys': { request: ListPublishableKeysRequest; answer: ListPublishableKeysResponse };
  /** Revokes a key on all nodes at once. */
  'PublishableKeys/DeletePublishableKey': { request: DeletePublishableKeyRequest; answer: DeletePublishableKeyResponse };
  /** Returns the queries of `Insight/SlowQueries`, each with the indexes that would serve it. Needs `data.read`. */
  'QueryAdvice/ListAdvisedQueries': { request: SlowQueriesRequest; answer: AdvisedQueries };
  /** Returns hashes of changes, which show whether a backup is part of this cluster's history. */
  'RestoreData/DescribeHistory': { request: DescribeHistoryRequest; answer: DescribeHistoryResponse };
  /** Reports whether this cluster's own S3 port stores an object. */
  'RestoreData/FindObject': { request: FindObjectRequest; answer: FindObjectResponse };
  /** Applies the present passwords and revocations to the restored users. Call it until `is_done` is set. */
  'RestoreData/ReconcileRestore': { request: ReconcileRestoreRequest; answer: ReconcileRestoreResponse };
  /** Ends an unfinished restore and deletes what it has written. The environment does not change. */
  'RestoreData/CancelRestore': { request: CancelRestoreRequest; answer: CancelRestoreResponse };
  /** Stores the result of a drill, unless the schedule uses another repository. */
  'RestoreData/RecordDrill': { request: RecordDrillRequest; answer: RecordDrillResponse };
  /** Lists the backups with their timelines, and the backups that cannot be read. */
  'Restores/ListStoredBackups': { request: ListStoredBackupsRequest; answer: StoredBackups };
  /** The same as `Backups.StartRestore`, with options and notes. */
  'Restores/RunRestore': { request: RunRestoreRequest; answer: RunRestoreResponse };
  /** Lists the restores that have begun and not finished, including those of the command line. */
  'Restores/ListOpenRestores': { request: ListOpenRestoresRequest; answer: ListOpenRestoresResponse };
  /** Returns the interval of scheduled drills, and the last drill of each environment. */
  'Restores/ListDrills': { request: ListDrillsRequest; answer: ListDrillsResponse };
  /** Sets how often the cluster drills each environment that the schedule covers. */
  'Restores/SetDrillInterval': { request: SetDrillIntervalRequest; answer: SetDrillIntervalResponse };
  /** Makes a drill due now. `ListDrills` shows its result. */
  'Restores/RequestDrill': { request: RequestDrillRequest; answer: RequestDrillResponse };
  /** Returns how fast and when the schedule uploads, and the files that wait for their upload. */
  'Restores/GetTransferSettings': { request: GetTransferSettingsRequest; answer: GetTransferSettingsResponse };
  /** Sets how fast and when the schedule uploads. It applies to running uploads too. */
  'Restores/SetTransferSettings': { request: SetTransferSettingsRequest; answer: SetTransferSettingsResponse };
  /**
   * Evaluates the rules for a request, and returns the decision and the value of each subexpression. Nothing is written.
   * `get()` in rules reads the environment's documents.
   */
  'Rules/Try': { request: TryRulesRequest; answer: TryRulesResponse };
  /** Compares the live version with the one that `Sites.Rollback` would make live. Needs `schema.view`. */
  'SiteRollbacks/PlanSiteRollback': { request: PlanSiteRollbackRequest; answer: RollbackPlan };
  /** Atomically makes a new version live on all nodes, and drops the oldest version if more than 10 exist. */
  'Sites/Deploy': { request: DeploySiteRequest; answer: DeploySiteResponse };
  /** Returns the site's URL and versions. Also succeeds if the environment has no site. */
  'Sites/Describe': { request: DescribeSiteRequest; answer: DescribeSiteResponse };
  /** Atomically makes another kept version live. */
  'Sites/Rollback': { request: RollbackSiteRequest; answer: RollbackSiteResponse };
  /** Deletes the site with all its versions. */
  'Sites/Delete': { request: DeleteSiteRequest; answer: DeleteSiteResponse };
  /** The disks and the traffic of every node that responds and reports them. Needs `cluster.view`. */
  'Space/GetSpace': { request: GetSpaceRequest; answer: GetSpaceResponse };
  /** Fails with `RESOURCE_INSUFFICIENT` if a node that stores the environment has no room for an import. Needs `data.write`. */
  'Space/CheckRoom': { request: CheckRoomRequest; answer: CheckRoomResponse };
  /** Returns the parameters for chunking and naming file content, so that clients need not hard-code them. */
  'Storage/Parameters': { request: StorageParametersRequest; answer: StorageParametersResponse };
  'Storage/Stat': { request: StatFileRequest; answer: StatFileResponse };
  /** Returns a page of files and common prefixes, in byte order of their paths. */
  'Storage/List': { request: ListFilesRequest; answer: ListFilesResponse };
  'Storage/Delete': { request: DeleteFileRequest; answer: DeleteFileResponse };
  /** Returns a page of deleted files that can still be restored. */
  'Storage/ListDeleted': { request: ListDeletedRequest; answer: ListDeletedResponse };
  /** Restores a deleted file to its path, unless another file now has that path. */
  'Storage/Restore': { request: RestoreFileRequest; answer: RestoreFileResponse };
  /** Copies a file to another path. The content is shared, not transferred. */
  'Storage/Copy': { request: CopyFileRequest; answer: CopyFileResponse };
  /** Returns a temporary URL that gives anyone who has it access to one file. */
  'Storage/Link': { request: LinkFileRequest; answer: LinkFileResponse };
  /** Stores a small file in one message. */
  'Storage/Put': { request: PutFileRequest; answer: PutFileResponse };
  /**
   * Returns which chunks of an upload must be sent. The others are already stored, and are retained for the duration of the
   * upload. A chunk without a valid proof of possession is reported as missing, even if it is stored.
   */
  'Storage/Missing': { request: MissingChunksRequest; answer: MissingChunksResponse };
  'Storage/PutChunks': { request: PutChunksRequest; answer: PutChunksResponse };
  /** Returns the number and total size of files. The cost does not depend on the number of files. */
  'Storage/Usage': { request: FileUsageRequest; answer: FileUsageResponse };
  /** Returns where a file's content is stored and how much of it is shared. */
  'Storage/Describe': { request: DescribeFileRequest; answer: DescribeFileResponse };
  /** Returns a page of the orders, the newest first. */
  'TestMerchant/ListTestOrders': { request: PayPageRequest; answer: ListTestOrdersResponse };
  /** Pays an order as its payer would, and sends its notice. An order that is paid already stays as it is. */
  'TestMerchant/PayTestOrder': { request: PayTestOrderRequest; answer: PayTestOrderResponse };
  /** Calls a function now with the event of its timer, and waits for it. The schedule is unchanged. Needs `data.write`. */
  'Timers/RunTimer': { request: RunTimerRequest; answer: ScheduledRun };
  /** Returns the request with an id, the function call that made it, and everything that its functions called. */
  'Traces/GetTrace': { request: GetTraceRequest; answer: Trace };
  /** Returns the latest failed requests and function calls, newest first. */
  'Traces/ListFailedRequests': { request: ListFailedRequestsRequest; answer: ListFailedRequestsResponse };
  /**
   * Returns what the nodes have refused within the last day, grouped, without what has been fixed since. A development
   * cluster also returns what else did not work, and the edits of `yunbase.json` that would fix it.
   */
  'Traces/ListRefusals': { request: ListRefusalsRequest; answer: ListRefusalsResponse };
  /** Runs one statement such as `db.collection("orders").where({paid: false}).get()`. The text is parsed and never executed. */
  'Trials/RunScript': { request: RunScriptRequest; answer: RunScriptResponse };
  /** Calls a function as the user's own app would, subject to the invoke rule. */
  'Trials/CallAsUser': { request: CallAsUserRequest; answer: CallAsUserResponse };
  /** Returns the feature level of the cluster, what each node supports, and whether each can be stopped. */
  'Upgrades/GetUpgradeStatus': { request: GetUpgradeStatusRequest; answer: UpgradeStatus };
  /** Raises the feature level to the highest that all nodes support. No node can return to an earlier release afterwards. */
  'Upgrades/FinalizeUpgrade': { request: FinalizeUpgradeRequest; answer: UpgradeStatus };
  /** Adds a service, or replaces its settings. */
  'Upstreams/SetService': { request: SetServiceRequest; answer: OutsideService };
  /** Returns all services. */
  'Upstreams/ListServices': { request: ListServicesRequest; answer: ListServicesResponse };
  /** Removes a service. Open requests finish. */
  'Upstreams/RemoveService': { request: RemoveUpstreamRequest; answer: RemoveUpstreamResponse };
  /** Adds an AI provider, or replaces its settings. */
  'Upstreams/SetAiProvider': { request: SetAiProviderRequest; answer: AiProvider };
  /** Returns all AI providers, without their keys. */
  'Upstreams/ListAiProviders': { request: ListAiProvidersRequest; answer: ListAiProvidersResponse };
  /** Removes an AI provider and its key. Open requests finish. */
  'Upstreams/RemoveAiProvider': { request: RemoveUpstreamRequest; answer: RemoveUpstreamResponse };
  /** Returns the tokens used, by day and model, and by the heaviest users of today. */
  'Upstreams/GetAiUsage': { request: GetAiUsageRequest; answer: GetAiUsageResponse };
  /** Returns the addresses of a user, and those that were replaced in the last 30 days. */
  'UserAddresses/ListUserAddresses': { request: ListUserAddressesRequest; answer: UserAddressList };
  /** Returns the present e-mail address and phone number of each given user who has either. */
  'UserAddresses/ListUserContacts': { request: ListUserContactsRequest; answer: ListUserContactsResponse };
  /** Gives a user an address without a code, in place of the one of its kind, or removes it. Ends all sessions of the user. */
  'UserAddresses/SetUserAddress': { request: SetUserAddressRequest; answer: UserAddressList };
  /** Returns the last visit of each given user who has one. */
  'Visits/GetLastVisits': { request: GetLastVisitsRequest; answer: GetLastVisitsResponse };
  /** Returns the number of users on each of the last days, oldest first. Days are those of China Standard Time (UTC+8). */
  'Visits/ListActiveUsers': { request: ListActiveUsersRequest; answer: ListActiveUsersResponse };
  /** Asks WeChat whether it accepts an AppSecret. Stores nothing, and answers within about three seconds. */
  'Wechat/VerifyAppSecret': { request: VerifyAppSecretRequest; answer: VerifyAppSecretResponse };
  /** Stores the WeChat Pay API v3 credentials of a merchant, encrypted. Replaces any previous ones of that merchant. */
  'Wechat/SetPayMerchant': { request: SetPayMerchantRequest; answer: SetPayMerchantResponse };
  /** Lists the merchants. Secrets are not returned. */
  'Wechat/ListPayMerchants': { request: ListPayMerchantsRequest; answer: ListPayMerchantsResponse };
  /** Removes a merchant. Notices about its open orders are then refused. */
  'Wechat/RemovePayMerchant': { request: RemovePayMerchantRequest; answer: RemovePayMerchantResponse };
  /** Adds a method to `cloud.openapi`, or replaces the method of that name. */
  'Wechat/SetOpenApiMethod': { request: SetOpenApiMethodRequest; answer: SetOpenApiMethodResponse };
  /** Lists the built-in and the added methods, ordered by name. */
  'Wechat/ListOpenApiMethods': { request: ListOpenApiMethodsRequest; answer: ListOpenApiMethodsResponse };
  /** Removes an added method. A built-in method that it replaced applies again. */
  'Wechat/RemoveOpenApiMethod': { request: RemoveOpenApiMethodRequest; answer: RemoveOpenApiMethodResponse };
  /** Returns a page of the payment and refund notices that their function has not accepted yet, ordered by id. */
  'Wechat/ListPayNotices': { request: ListPayNoticesRequest; answer: ListPayNoticesResponse };
  /** Schedules the next delivery of a notice for now. */
  'Wechat/RetryPayNotice': { request: RetryPayNoticeRequest; answer: RetryPayNoticeResponse };
  /** Stops delivering a notice. */
  'Wechat/DiscardPayNotice': { request: DiscardPayNoticeRequest; answer: DiscardPayNoticeResponse };
  /** Tells a sign-in page whether to offer the scan. */
  'WechatSignIn/GetWechatSignInOffer': { request: WechatSignInRequest; answer: WechatSignInOffer };
  /** Returns the Mini Program, and the caller's own link. Owners get all links. */
  'WechatSignIn/GetWechatSignIn': { request: WechatSignInRequest; answer: WechatSignInState };
  /** Chooses the Mini Program, after WeChat has drawn a test code for it. Needs the owner role. */
  'WechatSignIn/SetWechatSignIn': { request: SetWechatSignInRequest; answer: WechatSignInResponse };
  /** Starts a scan that signs this browser in. */
  'WechatSignIn/BeginWechatScan': { request: BeginWechatScanRequest; answer: WechatScan };
  /** Starts a scan that links a WeChat account to the calling operator, in place of any other. */
  'WechatSignIn/BeginWechatLink': { request: BeginWechatLinkRequest; answer: WechatScan };
  /** Returns the state of a scan at once. Call it about once a second. It fails with `NOT_FOUND` after the scan has expired. */
  'WechatSignIn/TakeWechatScan': { request: TakeWechatScanRequest; answer: TakeWechatScanResponse };
  /** Removes a link. Only owners may remove those of other operators. */
  'WechatSignIn/UnlinkWechat': { request: UnlinkWechatRequest; answer: WechatSignInResponse };
  /** Returns the key of one workbook. It is derived from a key of the environment that never leaves the cluster. */
  'Workbooks/GetWorkbookKey': { request: GetWorkbookKeyRequest; answer: GetWorkbookKeyResponse };
  /** Whether each function runs in a shared worker on the node that responds. Needs `schema.view`. */
  'Workers/ListSharing': { request: ListSharingRequest; answer: ListSharingResponse };
}

/** Methods that answer with any number of messages. */
export interface StreamMethods {
  /**
   * A live query: returns the matching documents, then every change to that result, exactly once and in order. Ends when the
   * caller disconnects, or with an error. WATCH_INTERRUPTED (retry: safe) means that the watch must be reopened: the caller
   * stopped reading for too long, the change log was truncated before it was read, or the node is shutting down.
   */
  'Data/Watch': { request: WatchRequest; answer: WatchEvent };
  /**
   * Returns each committed change of a collection's documents, once and in order. The first event comes at once and has no
   * changes. After a broken connection or an error that is safe to retry, call again on any node with the last position.
   * POSITION_TOO_OLD means that the changes after the position are not retained. POSITION_INVALIDATED means that the position
   * precedes a restore, a drop or a rename, or is from another collection, environment or cluster. After either, open a feed
   * without a position and read the collection again.
   */
  'Feed/Read': { request: ReadFeedRequest; answer: FeedEvent };
  /**
   * Returns the output and outcome of calls, oldest first. With `follow`, also streams new entries until the caller
   * disconnects.
   */
  'Functions/Logs': { request: FunctionLogsRequest; answer: FunctionLogEntry };
  /** The first response carries the file's metadata; the following ones carry its content in order. */
  'Storage/Get': { request: GetFileRequest; answer: GetFileResponse };
  /** Verifies every file of an environment, with periodic progress reports. */
  'Storage/Verify': { request: VerifyFilesRequest; answer: VerifyFilesReport };
  /**
   * Returns the latest function calls of a period that match, the oldest first. Unlike `Functions/Logs`, it reports when it has
   * stopped early.
   */
  'Traces/SearchFunctionLogs': { request: SearchFunctionLogsRequest; answer: SearchFunctionLogsResponse };
}
