// Written by `npm run api-types` from openapi.json. Do not edit.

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

/** Sends the documents of a collection through a pipeline. Answered with `Found`, in one piece. */
export interface Aggregate {
  collection?: string | undefined;
  /** One BSON document a stage, such as `{$match: {..}}`; none = whole documents. */
  pipeline?: BsonDocument[] | undefined;
}

/** What came of the attacks that a node has tried inside its own sandbox. */
export interface AttacksStatus {
  tried: number;
  stopped: number;
  /** The others. With less isolation than `namespaces` some get through. */
  succeeded: SucceededAttack[];
  /** Why they could not be tried. */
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
  /** `ok`, or the code of the refusal. */
  outcome: string;
  requestId: string;
  detail: string;
}

export interface BeginScanRequest {
  /** What the browser calls itself, for whoever confirms; at most 200 characters. */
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

export interface ChangeTrigger {
  name: string;
  collection: string;
  /** Any of `insert`, `update`, `delete`; empty = all. */
  kinds: string[];
  /** A query in Extended JSON that the document has to match: after the change, or before it where it was deleted. */
  filter: string;
  /** Runs after the first one when the function fails; then the change goes to the dead letters. 0 = 5. */
  retries: number;
}

export interface ChangeTriggerInput {
  name?: string | undefined;
  collection?: string | undefined;
  /** Any of `insert`, `update`, `delete`; empty = all. */
  kinds?: string[] | undefined;
  /** A query in Extended JSON that the document has to match: after the change, or before it where it was deleted. */
  filter?: string | undefined;
  /** Runs after the first one when the function fails; then the change goes to the dead letters. 0 = 5. */
  retries?: number | undefined;
}

/** What a node has of the contents of files. */
export interface ChunksStatus {
  chunks: number;
  /** Of their content, and as they are stored. */
  plainBytes: number;
  storedBytes: number;
  freeBytes: number;
  totalBytes: number;
  /** Found damaged and not repaired yet. */
  damagedChunks: number;
  /** Copies, on any node, that this one knows to be missing. */
  missingCopies: number;
  /** Copies that this node has had made since its start. */
  repairedCopies: number;
  /** Searches for missing copies that have been through since its start, and files that the one under way has looked at. */
  audits: number;
  auditedFiles: number;
  /** Chunks without any copy, as the last search has found. */
  lostChunks: number;
  /** What is wrong with disks, one sentence each. */
  problems: string[];
}

export interface ClusterEvent {
  atMs: number;
  /** The node that noticed it first. */
  node: number;
  /** `election`, `node_joined`, `node_left`, `node_unreachable`, `node_back`, `disk_low`, `deploy`, `started`. */
  kind: string;
  /** Where it concerns one. */
  group?: number | undefined;
  /** The node that it is about: the new leader, or who came or went. 0 = none. */
  about: number;
  /** The term of an election, the name of a function, what is wrong with a disk, the version that was started. */
  detail: string;
  /** Of a deploy. */
  env: string;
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
  /** Refuse it instead: nobody else can confirm it then. */
  refuse?: boolean | undefined;
}

export type ConfirmScanResponse = Record<string, never>;

export interface CopyFileRequest {
  env?: string | undefined;
  from?: string | undefined;
  /** Copy this version only; empty = the one that is there. */
  fromVersion?: string | undefined;
  to?: NewStoredFile | undefined;
  /** Take content type, metadata and owner from the source, whatever `to` says. */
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
  /** Leaves out documents that have none of the fields. */
  sparse?: boolean | undefined;
  /** A filter; only documents that match it are in the index. */
  partial?: BsonDocument | undefined;
  /** Documents are removed when the date at the only field is this long past. */
  expireAfterSeconds?: number | undefined;
}

export interface CreateKeyRequest {
  /** The one environment that the key opens; empty = all. */
  env?: string | undefined;
  /** Life of a temporary key, up to a week; 0 = the key is permanent. */
  temporaryHours?: number | undefined;
}

export interface CreateKeyResponse {
  secretId: string;
  secretKey: string;
  /** Of a temporary key: what must come with each request made with it. Told once, here. */
  sessionToken: string;
  /** Of a temporary key: its end, in milliseconds since 1970. */
  expiresAtMs: number;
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
  /** Check everything, change nothing. */
  dryRun?: boolean | undefined;
}

export interface DeployFunctionsResponse {
  functions: FunctionInfo[];
  /** Nodes that do not have them ready yet, and what else is to be known, one sentence each. */
  warnings: string[];
}

export interface DeploySourceRequest {
  env?: string | undefined;
  name?: string | undefined;
  /** A whole package, as zip: takes the place of all files. A folder at its top that holds everything is looked into. At most 10 MiB. */
  zip?: string | undefined;
  /**
   * Or what changes: files to write, each with its text, and paths to remove, each with everything below it. Of a new function, all
   * files. What npm has installed stays; nothing is installed here, and the answer warns of dependencies that are missing.
   */
  files?: SourceFileInput[] | undefined;
  removed?: string[] | undefined;
  /** Absent = as the live version has it, or the defaults of a new one. */
  config?: FunctionConfigInput | undefined;
  /** The live version that the caller knows; 0 = there is no such function yet. Another one is a conflict, unless `force`. */
  base?: number | undefined;
  force?: boolean | undefined;
}

export interface DeployedFunction {
  name?: string | undefined;
  /** A file of the environment: the package as tar. It is removed when the deploy has succeeded. Empty = the code stays as it is. */
  packagePath?: string | undefined;
  packageVersion?: string | undefined;
  config?: FunctionConfigInput | undefined;
  /** Take the place of all that there are when `replaces_variables`; else they are added. */
  variables?: Record<string, string> | undefined;
  replacesVariables?: boolean | undefined;
  /** The live version that the caller knows; 0 = there is no such function yet. Another one is a conflict, unless `force`. */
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
  /** Copies that the chunk with the fewest of them has, and how many there should be. */
  replicasMin: number;
  replicasWanted: number;
  /** Chunks by node. */
  holders: Record<string, number>;
  /** Files of the environment with the same content, this one among them, of which it is stored once; 0 = not known. */
  filesWithSameContent: number;
}

export interface DescribeFunctionRequest {
  env?: string | undefined;
  name?: string | undefined;
}

export interface DescribeFunctionResponse {
  function?: FunctionInfo | undefined;
  /** The newest first. */
  versions: FunctionVersion[];
}

export interface DescribeScanRequest {
  code?: string | undefined;
}

export interface DescribeScanResponse {
  browser: string;
  /** The address that it came from. */
  from: string;
  begunAtMs: number;
  untilMs: number;
}

export interface Described {
  documents: BsonDocument[];
}

export interface DigestRequest {
  group?: number | undefined;
}

export interface DigestResponse {
  replicas: ReplicaDigest[];
}

/** A BSON document in Extended JSON, such as `{"n": {"$numberInt": "1"}}`. */
export type BsonDocument = Record<string, unknown>;

export type Done = Record<string, never>;

export interface DropCollection {
  collection?: string | undefined;
}

export interface DropIndex {
  collection?: string | undefined;
  name?: string | undefined;
}

export interface EndUser {
  uid: string;
  username: string;
  name: string;
  /** How the user came to be: ANONYMOUS, USERNAME, CUSTOM or WECHAT. */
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

/** A typed failure. `code` is the text the CloudBase clients know. */
export interface Failure {
  code: string;
  message: string;
  requestId: string;
  retry: Retry;
  /** HTTP address of a node that can serve it, when this one knows better. */
  hint: string;
}

/** At most one of `absent`, `version`, `etag` may be set. */
export interface FileCondition {
  /** There is no file of this name. */
  absent?: boolean | undefined;
  version?: string | undefined;
  /** `*` = any. */
  etag?: string | undefined;
}

export interface FileUsageRequest {
  env?: string | undefined;
}

/** All of one moment. Bytes are those of the contents, as if nothing were shared or compressed. */
export interface FileUsageResponse {
  files: number;
  bytes: number;
  /** Of deleted files that can be restored still. */
  deletedFiles: number;
  deletedBytes: number;
  /** Of uploads in parts that have not been completed. */
  unfinishedParts: number;
  unfinishedBytes: number;
}

export interface Find {
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
  projection?: BsonDocument | undefined;
  sort?: BsonDocument | undefined;
  skip?: number | undefined;
  limit?: number | undefined;
  /** `Found.next` of the page before. */
  after?: string | undefined;
}

export type FirstRunRequest = Record<string, never>;

export interface FirstRunResponse {
  waiting: boolean;
}

export interface Found {
  documents: BsonDocument[];
  next: string;
}

/** What a version is, beside its code. */
export interface FunctionConfig {
  /** `module.member`; empty = `index.main`. */
  handler: string;
  /** 0 = 5; at most 900. */
  timeoutS: number;
  /** 0 = 256; at most 3072. */
  memoryMib: number;
  /** Calls at once in one process; 0 = 1. */
  concurrency: number;
  timers: TimerTrigger[];
  changes: ChangeTrigger[];
  /** Paths below `/http/<env>` that call the function over HTTP; each also answers everything below it. */
  httpPaths: string[];
  /** Hosts that it may reach, as `host`, `*.host` or `host:port`; empty = all that the nodes' policy allows. */
  allowedHosts: string[];
}

/** What a version is, beside its code. */
export interface FunctionConfigInput {
  /** `module.member`; empty = `index.main`. */
  handler?: string | undefined;
  /** 0 = 5; at most 900. */
  timeoutS?: number | undefined;
  /** 0 = 256; at most 3072. */
  memoryMib?: number | undefined;
  /** Calls at once in one process; 0 = 1. */
  concurrency?: number | undefined;
  timers?: TimerTriggerInput[] | undefined;
  changes?: ChangeTriggerInput[] | undefined;
  /** Paths below `/http/<env>` that call the function over HTTP; each also answers everything below it. */
  httpPaths?: string[] | undefined;
  /** Hosts that it may reach, as `host`, `*.host` or `host:port`; empty = all that the nodes' policy allows. */
  allowedHosts?: string[] | undefined;
}

export interface FunctionFigures {
  name: string;
  calls: number;
  errors: number;
  coldStarts: number;
  p50Ms: number | null;
  p99Ms: number | null;
  /** Code of the last error, and when it was; empty = none that is remembered. */
  lastError: string;
  lastErrorAtMs: number;
}

export interface FunctionFiguresRequest {
  env?: string | undefined;
  /**
   * Since when, to five minutes within the last hour and to an hour within the last day, which is as far as it goes;
   * 0 = the last hour.
   */
  sinceMs?: number | undefined;
}

export interface FunctionFiguresResponse {
  functions: FunctionFigures[];
}

export interface FunctionInfo {
  name: string;
  /** The live one. */
  version?: FunctionVersion | undefined;
  variables: Record<string, string>;
  /** Names only: nobody can read a secret back. */
  secrets: string[];
  updatedAtMs: number;
}

export interface FunctionLogEntry {
  requestId: string;
  function: string;
  number: number;
  startedAtMs: number;
  tookUs: number;
  /** `ok`, or the code of the error. */
  outcome: string;
  message: string;
  /** `call`, `http`, `timer`, `change`, `invoke`. */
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
  /** Empty = of all functions. */
  name?: string | undefined;
  sinceMs?: number | undefined;
  /** Only calls that ended with an error. */
  failures?: boolean | undefined;
  /** Only calls that printed a line that holds this. */
  text?: string | undefined;
  requestId?: string | undefined;
  /** 0 = 100; at most 1000. */
  limit?: number | undefined;
  follow?: boolean | undefined;
}

export interface FunctionSourceRequest {
  env?: string | undefined;
  name?: string | undefined;
  /** 0 = the live one. */
  number?: number | undefined;
}

export interface FunctionSourceResponse {
  number: number;
  /** In the order of their paths, 5000 at most. */
  files: SourceFile[];
  /** Left out: files below `node_modules`. */
  installedFiles: number;
  installedBytes: number;
  /** Left out since there are too many files. */
  moreFiles: number;
}

export interface FunctionVersion {
  number: number;
  /** Of the package's content: equal for equal code. */
  digest: string;
  bytes: number;
  files: number;
  config?: FunctionConfig | undefined;
  /** Milliseconds since 1970. */
  createdAtMs: number;
  createdBy: string;
}

/** How a node runs functions. */
export interface FunctionsStatus {
  /**
   * What lies between a function and the machine: `none`, `process`, `namespaces` or `full`; empty = nothing has needed a function yet,
   * or there is a problem.
   */
  isolation: string;
  protections: ProtectionStatus[];
  /** Why functions do not run there. */
  problem: string;
  /** Workers without a function, and with one; calls that run, and that wait for a worker. */
  prewarmed: number;
  assigned: number;
  running: number;
  waiting: number;
  /** Absent = the node has not attacked its sandbox yet: it does so once, soon after its first function. */
  attacks?: AttacksStatus | undefined;
}

/** Described by one document, `{version, access}`; `access` is empty when none was set. */
export interface GetAccess {
  collection?: string | undefined;
}

export interface GetFileRequest {
  env?: string | undefined;
  path?: string | undefined;
  from?: number | undefined;
  /** Not with it; absent = to the end. */
  until?: number | undefined;
  /** This version or none; empty = the one that is there. */
  version?: string | undefined;
}

export interface GetFileResponse {
  /** In the first answer only. */
  file?: StoredFile | undefined;
  content: string;
}

export interface GroupStatus {
  id: number;
  /** 0 while there is none. */
  leader: number;
  term: number;
  committed: number;
  replicas: ReplicaStatus[];
  environments: string[];
}

export interface IndexField {
  path?: string | undefined;
  descending?: boolean | undefined;
  /** The field holds GeoJSON; at most one of an index. */
  geo?: boolean | undefined;
}

export interface Insert {
  collection?: string | undefined;
  /** BSON documents; the node makes an `_id` where one is missing. */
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
  /** 0 = the live one. */
  number?: number | undefined;
  /**
   * A finished call of this id is not run again: its result is answered. At most 128 letters, digits, `-`, `_`, `.` and `:`; empty =
   * a new id.
   */
  requestId?: string | undefined;
}

export interface InvokeFunctionResponse {
  result?: unknown | undefined;
  /** The call as the log has it, without the result. */
  entry?: FunctionLogEntry | undefined;
}

export type JoinTokenRequest = Record<string, never>;

export interface JoinTokenResponse {
  token: string;
}

export interface Key {
  secretId: string;
  env: string;
  /** Of a temporary key: its end, in milliseconds since 1970; 0 = the key is permanent. */
  expiresAtMs: number;
}

export interface LinkFileRequest {
  env?: string | undefined;
  path?: string | undefined;
  /** 0 = what the node gives by default. */
  lifeS?: number | undefined;
}

export interface LinkFileResponse {
  /** Path and query; they follow the address of any node. */
  pathAndQuery: string;
  /** Seconds since 1970. */
  untilS: number;
}

export type ListCollections = Record<string, never>;

export interface ListDeletedRequest {
  env?: string | undefined;
  /** Only paths that begin with this. */
  prefix?: string | undefined;
  /** Begin after this: `next` of the page before. */
  after?: string | undefined;
  /** 0 = as many as a page can hold. */
  limit?: number | undefined;
}

export interface ListDeletedResponse {
  files: DeletedFile[];
  /** Empty = this is the last page. */
  next: string;
}

export type ListEnvironmentsRequest = Record<string, never>;

export interface ListEnvironmentsResponse {
  environments: Environment[];
}

export interface ListFilesRequest {
  env?: string | undefined;
  prefix?: string | undefined;
  /** Empty = list everything below the prefix. */
  delimiter?: string | undefined;
  /** Begin after this: `next` of the page before. */
  after?: string | undefined;
  /** 0 = as many as a page can hold. */
  limit?: number | undefined;
}

export interface ListFilesResponse {
  files: StoredFile[];
  prefixes: string[];
  /** Empty = this is the last page. */
  next: string;
}

export interface ListFunctionsRequest {
  env?: string | undefined;
}

export interface ListFunctionsResponse {
  functions: FunctionInfo[];
}

/**
 * Described by one document for each: its definition, `state` (`building`, `ready` or `failed`, with `error`), `progress` of a
 * build from 0 to 1 where it is known, `sizeEstimate` in bytes, and `usedCount`: how many queries it has served on the node
 * that answered, since that started.
 */
export interface ListIndexes {
  collection?: string | undefined;
}

export type ListKeysRequest = Record<string, never>;

export interface ListKeysResponse {
  keys: Key[];
}

/** Empty `name` = the caller itself. */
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

export interface ListSessionsRequest {
  env?: string | undefined;
  uid?: string | undefined;
  username?: string | undefined;
}

export interface ListSessionsResponse {
  uid: string;
  sessions: Session[];
}

export interface ListTicketKeysRequest {
  env?: string | undefined;
}

export interface ListTicketKeysResponse {
  keys: TicketKey[];
}

/** Every request names the user by id (`uid`) or, where it is empty, by `username`. */
export interface ListUsersRequest {
  env?: string | undefined;
  /** Only the user of this name; empty = all. */
  username?: string | undefined;
  /** Continue after this id. */
  after?: string | undefined;
  /** 0 = 100; at most 1000. */
  limit?: number | undefined;
}

export interface ListUsersResponse {
  users: EndUser[];
  /** Whether there are more. */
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
  /** 16 random bytes that name the upload. */
  upload?: string | undefined;
  /** 32 bytes each: the BLAKE3 hash of each chunk. */
  hashes?: string | undefined;
  /**
   * 16 bytes for each hash, which only the content of its chunk tells: the first half of what BLAKE3 derives from it in the
   * mode `derive_key`, under the context `yunbase 2026-12-18 possession of a chunk v1`.
   */
  proofs?: string | undefined;
}

export interface MissingChunksResponse {
  /** One for each hash. */
  missing: boolean[];
  /** 16 bytes for each chunk that is not missing, in their order: the right to commit it, in this upload only. */
  tickets: string;
}

/** A file to be. */
export interface NewStoredFile {
  path?: string | undefined;
  /** Empty = by the ending of the path. */
  contentType?: string | undefined;
  metadata?: Record<string, string> | undefined;
  owner?: string | undefined;
  condition?: FileCondition | undefined;
}

export interface NodeStatus {
  id: number;
  httpAddress: string;
  peerAddress: string;
  zone: string;
  reachable: boolean;
  /** The rest is empty while the node is not reachable. */
  version: string;
  uptimeS: number;
  residentBytes: number;
  groupsLed: number;
  /** It is being removed. */
  leaving: boolean;
  chunks?: ChunksStatus | undefined;
  functions?: FunctionsStatus | undefined;
}

export interface NoteMovementRequest {
  env?: string | undefined;
  collection?: string | undefined;
  movement?: NoteMovementRequestMovement | undefined;
  /** How many there were; nothing while the movement only begins. */
  documents?: number | undefined;
  begins?: boolean | undefined;
}

export type NoteMovementRequestMovement = 'UNKNOWN' | 'IMPORT' | 'EXPORT' | 'DELETE';

export type NoteMovementResponse = Record<string, never>;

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

export interface ProtectionStatus {
  /** Files, network, processes, memory, processor, system calls. */
  name: string;
  /** `enforced`, `degraded` or `absent`. */
  state: string;
  /** How it is degraded, or why it is absent. */
  why: string;
  /** What to do about it. */
  fix: string;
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
  /** The environment; empty = the log of the cluster. */
  env?: string | undefined;
  /** Only from this time on, in milliseconds since 1970; 0 = from the beginning. */
  sinceMs?: number | undefined;
  /** Only before this time; 0 = to the end. */
  untilMs?: number | undefined;
  /** Only what this one did: `operator:<name>`, `key:<public half>`, or either without what is before the colon. */
  by?: string | undefined;
  /** Only this action, or all that begin with it and a dot. */
  action?: string | undefined;
  /** 0 = 100; at most 1000. */
  limit?: number | undefined;
}

export interface ReadAuditResponse {
  entries: AuditEntry[];
}

/**
 * * `LINEARIZABLE`: Sees every write acknowledged before the read began. The default.
 * * `LEASE`: Served by the leader under its lease: trusts clock rates, saves a round trip.
 * * `STALE`: Served at once by whichever node was asked; may lag.
 */
export type ReadLevel = 'LINEARIZABLE' | 'LEASE' | 'STALE';

export interface RecentDenialsRequest {
  /** The one environment to tell of; empty = all. */
  env?: string | undefined;
  /** At most this many; 0 = all that are remembered. */
  countMax?: number | undefined;
}

export interface RecentDenialsResponse {
  denials: Denial[];
}

export interface RefreshRequest {
  refreshToken?: string | undefined;
}

export interface Remove {
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
  multi?: boolean | undefined;
}

export interface RemoveNodeRequest {
  node?: number | undefined;
  /** Only say whether it would be possible. */
  dryRun?: boolean | undefined;
}

export interface RemoveNodeResponse {
  state: RemoveNodeResponseState;
  /** While it is leaving: the groups that still have it. */
  groups: number[];
  /** While it is leaving: the groups whose files are not known to have all their copies on other nodes. */
  groupsWithFiles: number[];
  /** Copies of chunks of these files that could not be made yet, as the last search has found. */
  missingCopies: number;
  /** Uploads that began before it was leaving, and whose files may still need it. */
  olderUploads: number;
  /** What may stand in the way of the files, one sentence each. */
  problems: string[];
}

/** * `POSSIBLE`: Of a dry run. */
export type RemoveNodeResponseState = 'STATE_UNSPECIFIED' | 'POSSIBLE' | 'LEAVING' | 'REMOVED';

export interface RemoveOperatorRequest {
  name?: string | undefined;
}

export type RemoveOperatorResponse = Record<string, never>;

export interface Removed {
  removed: number;
}

export interface RenameCollection {
  collection?: string | undefined;
  to?: string | undefined;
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
  /** Log entries that it has yet to apply. */
  lag: number;
}

/** At most one of `openSession`, `createCollection`, `dropCollection`, `listCollections`, `insert`, `find`, `count`, `update`, `remove`, `createIndex`, `dropIndex`, `listIndexes`, `explain`, `aggregate`, `setAccess`, `getAccess`, `setValidator`, `renameCollection` may be set. */
export interface Request {
  /** Unique on its stream; repeated in the answer. */
  id?: number | undefined;
  /** The environment to act on. */
  env?: string | undefined;
  /**
   * Exactly-once: a request that changes something and is sent again with the same session and sequence
   * takes effect once and gets the first outcome. 0 = no protection: a retry may act twice.
   */
  session?: number | undefined;
  /** Grows by one with each new mutating request of the session; at most `window` of them may be unanswered. */
  sequence?: number | undefined;
  /** How long the caller waits. The node answers by then, if only with UNAVAILABLE. 0 = the node's default. */
  deadlineMs?: number | undefined;
  readLevel?: ReadLevel | undefined;
  /** For logs and error reports; made by the node when empty. */
  requestId?: string | undefined;
  /**
   * The caller can turn to another node: one that is cut off from the majority gives the request back instead of holding
   * it until its deadline.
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
   * HTTP address of the leader of the request's environment, when the request changed something and came to another
   * node: the next one sent there spares a hop. A preference only; every node takes every request.
   */
  leader: string;
}

export interface RestoreFileRequest {
  env?: string | undefined;
  /** Of the deleted file. */
  version?: string | undefined;
}

export interface RestoreFileResponse {
  file?: StoredFile | undefined;
}

/**
 * * `NEVER`: Sending it again gives the same answer.
 * * `SAFE`: Nothing happened; send it again, after a pause.
 * * `SAME_SEQUENCE`: It may have happened: only a retry with the same session and sequence settles it.
 */
export type Retry = 'NEVER' | 'SAFE' | 'SAME_SEQUENCE';

export interface RevokeOperatorSessionsRequest {
  name?: string | undefined;
  /** One sign-in; empty = all. */
  session?: string | undefined;
}

export interface RevokeOperatorSessionsResponse {
  revoked: number;
}

export interface RevokeSessionsRequest {
  env?: string | undefined;
  uid?: string | undefined;
  username?: string | undefined;
  /** One session; empty = all of the user. */
  session?: string | undefined;
}

export interface RevokeSessionsResponse {
  revoked: number;
}

/** A role and where it holds. */
export interface Role {
  /** owner, developer or viewer */
  role: string;
  /** The one environment; empty = all. */
  env: string;
}

/** A role and where it holds. */
export interface RoleInput {
  /** owner, developer or viewer */
  role?: string | undefined;
  /** The one environment; empty = all. */
  env?: string | undefined;
}

export interface RollbackFunctionRequest {
  env?: string | undefined;
  name?: string | undefined;
  /** 0 = the one before the live one. */
  number?: number | undefined;
}

export interface RollbackFunctionResponse {
  function?: FunctionInfo | undefined;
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
  /** How deep it stands in the expression; 0 is the whole. */
  depth: number;
  text: string;
  /** `{"": value}`; empty when there is none, or none that could be shown. */
  value?: BsonDocument | undefined;
  /** Why it has no value. */
  problem: string;
}

export interface Series {
  /**
   * Rates are a second: `requests` of apps and `errors` among them, `reads` and `writes` of documents, `function_calls`,
   * `function_errors`, `function_cold_starts`.
   * Times are milliseconds, right to an eighth: `latency_p50` and `latency_p99` of requests, `function_p50`, `function_p99`.
   * Others are what there was at the worst moment of a step, and only told of all environments: `watches`, `resident_bytes`,
   * `disk_free_bytes` where the database is, `lag` (log entries that the furthest behind of the followers lacks; of a node, of
   * the followers that it leads).
   */
  name: string;
  /** 0 = all nodes together. */
  node: number;
  /** NaN (in JSON null) where nothing is known. */
  values: (number | null)[];
}

export interface SeriesRequest {
  /**
   * Figures of requests and functions of this environment only; empty = of all, which takes a role for the whole cluster.
   * The 16 oldest environments have figures of their own; of others nothing is known but what they add to those of all.
   */
  env?: string | undefined;
  /** 0 = an hour before the end. */
  sinceMs?: number | undefined;
  /** 0 = now. */
  untilMs?: number | undefined;
  /** 0 = 120; at most 720. There may be fewer: nothing is told more finely than it was kept. */
  pointsMax?: number | undefined;
  /** Also a series for each node, beside their sum. */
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
  /** Counted up from 1, so it never comes near 2^53, where numbers of JavaScript end. */
  session: number;
  /** Most unanswered sequences at once. */
  window: number;
}

/** Says what end users may do with a collection; in force with its commit. */
export interface SetAccess {
  collection?: string | undefined;
  /**
   * BSON `{mode: "READONLY" | "PRIVATE" | "ADMINWRITE" | "ADMINONLY"}` or
   * `{mode: "CUSTOM", rule: {read, write, create, update, delete}}`; empty = as if it had never been set (PRIVATE).
   */
  access?: BsonDocument | undefined;
}

export interface SetOperatorPasswordRequest {
  /** Empty = the caller itself. */
  name?: string | undefined;
  password?: string | undefined;
  /** The caller's own present password; only where it changes its own. */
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
  /** Where WeChat is reached; empty = https://api.weixin.qq.com. */
  baseUrl?: string | undefined;
}

export type SetWechatResponse = Record<string, never>;

export interface SignInRequest {
  name?: string | undefined;
  password?: string | undefined;
}

export interface SignInResponse {
  name: string;
  roles: Role[];
  accessToken: string;
  /** End of the access token, in milliseconds since 1970. */
  accessUntilMs: number;
  refreshToken: string;
}

export type SignOutRequest = Record<string, never>;

export type SignOutResponse = Record<string, never>;

export interface SlowQueriesRequest {
  /** Empty = all. */
  env?: string | undefined;
  /** 0 = 20; at most 200. */
  limit?: number | undefined;
}

export interface SlowQueriesResponse {
  queries: SlowQuery[];
}

/** Queries of one form that took 50 ms or more, or looked at a thousand documents and a hundred times as many as they found. */
export interface SlowQuery {
  env: string;
  collection: string;
  /** `find`, `count`, `aggregate`, `update` or `remove`. */
  operation: string;
  /** Its filter or pipeline as JSON, with `"?"` in the place of each value: what was asked for is nobody's business. */
  form: string;
  /** The index that served the last one; empty = the whole collection was read. */
  index: string;
  count: number;
  /** Of updates and removes only what finding the documents took. */
  totalUs: number;
  maxUs: number;
  /** Of the last one. */
  examined: number;
  returned: number;
  lastAtMs: number;
  lastRequestId: string;
  /** The order that was asked for, as JSON such as `{"at":-1}`; empty = none. */
  sort: string;
}

export interface SourceFile {
  path: string;
  bytes: number;
  /**
   * The content; absent when it is no text (UTF-8), or too long to be changed by hand: 256 KiB, and 4 MiB for all texts together. Such
   * a file can be kept, replaced and removed like any other.
   */
  text?: string | undefined;
}

export interface SourceFileInput {
  path?: string | undefined;
  bytes?: number | undefined;
  /**
   * The content; absent when it is no text (UTF-8), or too long to be changed by hand: 256 KiB, and 4 MiB for all texts together. Such
   * a file can be kept, replaced and removed like any other.
   */
  text?: string | undefined;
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
  /** The same in one sentence. */
  sentence: string;
  nodes: NodeStatus[];
  groups: GroupStatus[];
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
  /** Largest content of `Put`. */
  smallFileBytesMax: number;
  /** Pieces that a manifest names itself; more are named in lists. */
  inlinePiecesMax: number;
  /** Pieces that such a list names. */
  listPiecesMax: number;
}

export interface StoredFile {
  path: string;
  bytes: number;
  contentType: string;
  /** Changes with the content. */
  etag: string;
  /** Changes with each put and copy. */
  version: string;
  /** The openid of the user that it belongs to; empty = an administrator stored it. */
  owner: string;
  metadata: Record<string, string>;
  /** Milliseconds since 1970. */
  modifiedAtMs: number;
  /** BLAKE3 of what its manifest says of its chunks: equal for equal content that was cut equally. Empty in listings. */
  contentHash: string;
}

export interface SucceededAttack {
  /** What was tried, as in "read a file of the machine". */
  name: string;
  /** What it got. */
  detail: string;
}

export interface TakeScanRequest {
  secret?: string | undefined;
}

export interface TakeScanResponse {
  state: TakeScanResponseState;
  /** Once, with `SIGNED_IN`. */
  signedIn?: SignInResponse | undefined;
}

/** * `REFUSED`: Or whoever has confirmed it is not signed in any more. */
export type TakeScanResponseState = 'STATE_UNSPECIFIED' | 'WAITING' | 'REFUSED' | 'SIGNED_IN';

export interface TicketKey {
  privateKeyId: string;
  createdAtMs: number;
}

export interface TimerTrigger {
  /** Letters, digits, `-` and `_`, beginning with a letter, at most 60. */
  name: string;
  /** `second minute hour day month weekday year`; 0 and 7 are Sunday. */
  cron: string;
  /** IANA name; empty = Asia/Shanghai, as in CloudBase. */
  timeZone: string;
  /** What becomes of times that passed while nobody could run the function: `skip`, or `once` = one run for all of them (default). */
  missed: string;
  /** Given to the function as `Message`. */
  message: string;
  /** The next times, in milliseconds since 1970; only in answers. */
  nextMs: number[];
}

export interface TimerTriggerInput {
  /** Letters, digits, `-` and `_`, beginning with a letter, at most 60. */
  name?: string | undefined;
  /** `second minute hour day month weekday year`; 0 and 7 are Sunday. */
  cron?: string | undefined;
  /** IANA name; empty = Asia/Shanghai, as in CloudBase. */
  timeZone?: string | undefined;
  /** What becomes of times that passed while nobody could run the function: `skip`, or `once` = one run for all of them (default). */
  missed?: string | undefined;
  /** Given to the function as `Message`. */
  message?: string | undefined;
  /** The next times, in milliseconds since 1970; only in answers. */
  nextMs?: number[] | undefined;
}

export interface TransferLeaderRequest {
  group?: number | undefined;
  node?: number | undefined;
}

export type TransferLeaderResponse = Record<string, never>;

/** Whoever asks; all empty = somebody who has not signed in. */
export interface TrialUser {
  uid?: string | undefined;
  /** Empty = the same as `uid`, as it is for all but those of WeChat. */
  openid?: string | undefined;
  /** ANONYMOUS, USERNAME, EMAIL, PHONE, CUSTOM or WECHAT; empty = USERNAME. */
  loginType?: string | undefined;
}

export interface TryRulesRequest {
  env?: string | undefined;
  /** `_sys.files` stands for all files. */
  collection?: string | undefined;
  /** Rules to try, as in `SetAccess`; empty = those that are in force. */
  access?: BsonDocument | undefined;
  /** `read`, `create`, `update` or `delete`. */
  action?: string | undefined;
  user?: TrialUser | undefined;
  /** The document before: given, or taken from the collection by its id (`{"": _id}`), but for files. Not for `create`. */
  before?: BsonDocument | undefined;
  beforeId?: BsonDocument | undefined;
  /** The document after, for `create` and `update`. */
  after?: BsonDocument | undefined;
  /** `request.data`; empty = the document after. */
  data?: BsonDocument | undefined;
}

export interface TryRulesResponse {
  allowed: boolean;
  /** In one sentence. */
  reason: string;
  parts: RulePart[];
}

export interface Update {
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
  /** Update operators, or the new document when `replace`. */
  update?: BsonDocument | undefined;
  replace?: boolean | undefined;
  upsert?: boolean | undefined;
  multi?: boolean | undefined;
  returnDocument?: boolean | undefined;
  sort?: BsonDocument | undefined;
}

export interface Updated {
  matched: number;
  modified: number;
  upsertedId?: BsonDocument | undefined;
  document?: BsonDocument | undefined;
}

/**
 * * `WARN`: A document that does not satisfy the schema is stored and counted.
 * * `STRICT`: It is refused.
 */
export type ValidationLevel = 'OFF' | 'WARN' | 'STRICT';

export interface VerifyFilesReport {
  /** So far, or in all when this is the last report. */
  isFinal: boolean;
  files: number;
  bytes: number;
  chunks: number;
  missingCopies: number;
  damagedCopies: number;
  /** Chunks without any intact copy. */
  lostChunks: number;
  /** The first of the files that need them. */
  lostFiles: string[];
  /** Chunks that nothing names, kept past the grace period. */
  unnamedChunks: number;
  repairedCopies: number;
  /** Nodes that could not be asked. */
  unreachable: number[];
}

export interface VerifyFilesRequest {
  env?: string | undefined;
  /** Read and hash every copy, instead of asking the holders whether they have it. */
  deep?: boolean | undefined;
}

/**
 * What happened to the result with one commit, or with several that were stored as one; the first is the result as it was
 * found. An event without changes says only that the watch goes on.
 */
export interface WatchEvent {
  /** Of the result as it was found. */
  first: boolean;
  changes: WatchedChange[];
  /** The next event has more of the same: what is large comes in parts. */
  more: boolean;
}

export interface WatchRequest {
  env?: string | undefined;
  collection?: string | undefined;
  filter?: BsonDocument | undefined;
  sort?: BsonDocument | undefined;
  /** 0 = without a limit; the result has at most 5,000 documents all the same. */
  limit?: number | undefined;
}

export interface WatchedChange {
  kind: WatchedChangeKind;
  /** `{"": _id}`. */
  id?: BsonDocument | undefined;
  /** The whole document; not of one that left. */
  document?: BsonDocument | undefined;
}

/**
 * * `ENTERED`: It matches now: it was inserted, or changed so.
 * * `LEFT`: It matches no more, or is gone.
 */
export type WatchedChangeKind = 'KIND_UNSPECIFIED' | 'ENTERED' | 'CHANGED' | 'LEFT';

export interface WechatApp {
  appid: string;
  /** Where WeChat is reached. */
  baseUrl: string;
  /** When its secret was set last. */
  updatedAtMs: number;
}

export type WhoAmIRequest = Record<string, never>;

export interface WhoAmIResponse {
  /** One of the two is set. */
  operator: string;
  secretId: string;
  /** Of an operator. */
  roles: Role[];
  /** Of a key: the one environment that it opens; empty = all. */
  env: string;
  /** Of an operator: its sign-in. */
  session: string;
}

/** Methods with one answer. */
export interface Methods {
  /** The newest entries that match, oldest first. */
  'Audit/ReadAudit': { request: ReadAuditRequest; answer: ReadAuditResponse };
  /**
   * Writes down that documents were moved in bulk, which is many requests for the node. Entries say of themselves that
   * the caller has told so.
   */
  'Audit/NoteMovement': { request: NoteMovementRequest; answer: NoteMovementResponse };
  /** A page of users, in order of their ids. */
  'Auth/ListUsers': { request: ListUsersRequest; answer: ListUsersResponse };
  /** Creates a user with a name and a password. */
  'Auth/CreateUser': { request: CreateUserRequest; answer: CreateUserResponse };
  /** Lets a user sign in or not. Disabling also ends all sessions of the user, on every node, with the commit. */
  'Auth/SetUserDisabled': { request: SetUserDisabledRequest; answer: SetUserDisabledResponse };
  /** Removes a user with all sessions and all ways to sign in. Documents of the user stay. */
  'Auth/DeleteUser': { request: DeleteUserRequest; answer: DeleteUserResponse };
  /** Sets a new password and ends all sessions of the user. */
  'Auth/ResetPassword': { request: ResetPasswordRequest; answer: ResetPasswordResponse };
  /** The sessions of a user that are in force. */
  'Auth/ListSessions': { request: ListSessionsRequest; answer: ListSessionsResponse };
  /** Ends one session of a user, or all. */
  'Auth/RevokeSessions': { request: RevokeSessionsRequest; answer: RevokeSessionsResponse };
  /** Makes a key pair for custom login. The private half is told once, here. */
  'Auth/CreateTicketKey': { request: CreateTicketKeyRequest; answer: CreateTicketKeyResponse };
  'Auth/ListTicketKeys': { request: ListTicketKeysRequest; answer: ListTicketKeysResponse };
  /** Withdraws a ticket key: tickets that were signed with it open nothing any more. */
  'Auth/DeleteTicketKey': { request: DeleteTicketKeyRequest; answer: DeleteTicketKeyResponse };
  /** Sets how Mini Program users of one appid are looked up at WeChat; replaces what was set for it. */
  'Auth/SetWechat': { request: SetWechatRequest; answer: SetWechatResponse };
  /** The Mini Programs whose users can sign in, without their secrets. */
  'Auth/ListWechat': { request: ListWechatRequest; answer: ListWechatResponse };
  /** Withdraws the key that access tokens are signed with: all access tokens lose their force and are fetched anew. */
  'Auth/RotateSigningKey': { request: RotateSigningKeyRequest; answer: RotateSigningKeyResponse };
  /** How the cluster is, as the asked node sees it and as each member it reaches says of itself. */
  'Cluster/Status': { request: StatusRequest; answer: StatusResponse };
  /** The line that lets a new node join. */
  'Cluster/JoinToken': { request: JoinTokenRequest; answer: JoinTokenResponse };
  /** Creates an environment; creating one that exists changes nothing. */
  'Cluster/CreateEnvironment': { request: CreateEnvironmentRequest; answer: CreateEnvironmentResponse };
  'Cluster/ListEnvironments': { request: ListEnvironmentsRequest; answer: ListEnvironmentsResponse };
  /** Creates a secret key. The secret half is told once, here. */
  'Cluster/CreateKey': { request: CreateKeyRequest; answer: CreateKeyResponse };
  'Cluster/ListKeys': { request: ListKeysRequest; answer: ListKeysResponse };
  /** Revokes a key: in force on every node as soon as the commit has reached it. */
  'Cluster/DeleteKey': { request: DeleteKeyRequest; answer: DeleteKeyResponse };
  /** Hands the leadership of a group to another of its voters. */
  'Cluster/TransferLeader': { request: TransferLeaderRequest; answer: TransferLeaderResponse };
  /** Takes a node out of the cluster, or tells how far that has come: it is asked again until it says that it is done. */
  'Cluster/RemoveNode': { request: RemoveNodeRequest; answer: RemoveNodeResponse };
  /** Has every replica of a group hash its state; replicas at the same log index must have the same digest. */
  'Cluster/Digest': { request: DigestRequest; answer: DigestResponse };
  /** The last requests of end users that access rules refused on the asked node, newest first. */
  'Cluster/RecentDenials': { request: RecentDenialsRequest; answer: RecentDenialsResponse };
  /** One request, for callers that make few. */
  'Data/Execute': { request: Request; answer: Response };
  /** Makes versions of several functions live together, or none of them. Answers when every node that can has them ready. */
  'Functions/Deploy': { request: DeployFunctionsRequest; answer: DeployFunctionsResponse };
  'Functions/List': { request: ListFunctionsRequest; answer: ListFunctionsResponse };
  'Functions/Describe': { request: DescribeFunctionRequest; answer: DescribeFunctionResponse };
  /** The files of a version, to be read and changed by people. What npm installed is counted and left out. */
  'Functions/Source': { request: FunctionSourceRequest; answer: FunctionSourceResponse };
  /**
   * Makes a version of files that come with the request, or that change those of the live one; else as `Deploy`. For callers
   * that cannot make a package themselves, as a browser.
   */
  'Functions/DeploySource': { request: DeploySourceRequest; answer: DeployFunctionsResponse };
  /** Makes an earlier version live again. */
  'Functions/Rollback': { request: RollbackFunctionRequest; answer: RollbackFunctionResponse };
  /** Removes a function with its versions, triggers, variables and secrets; its logs stay until their time is over. */
  'Functions/Delete': { request: DeleteFunctionRequest; answer: DeleteFunctionResponse };
  /** Sets variables and secrets without a new version of the code. What is not named stays as it is. */
  'Functions/Configure': { request: ConfigureFunctionRequest; answer: ConfigureFunctionResponse };
  'Functions/Invoke': { request: InvokeFunctionRequest; answer: InvokeFunctionResponse };
  /** Figures of a span of time, at even steps. */
  'Insight/Series': { request: SeriesRequest; answer: SeriesResponse };
  /** Queries that took long, those of one form together, the costliest first. */
  'Insight/SlowQueries': { request: SlowQueriesRequest; answer: SlowQueriesResponse };
  /** Functions that were called, the most often called first. */
  'Insight/FunctionFigures': { request: FunctionFiguresRequest; answer: FunctionFiguresResponse };
  /** Elections, members that came and went, shortages, deploys; the newest first. */
  'Insight/Events': { request: EventsRequest; answer: EventsResponse };
  /** Proves an operator by its password. Counted against guessing by name and by address. */
  'Operators/SignIn': { request: SignInRequest; answer: SignInResponse };
  /** The next pair of tokens for a refresh token, which is used once: one that is used again later ends its sign-in. */
  'Operators/Refresh': { request: RefreshRequest; answer: SignInResponse };
  /** Whether the cluster still waits for its first operator. */
  'Operators/FirstRun': { request: FirstRunRequest; answer: FirstRunResponse };
  /**
   * Makes the first operator, an owner, and signs it in. Takes the set-up code, which one node, the first that found no
   * operator, has written into its log and its data folder (`setup-code`).
   */
  'Operators/AddFirstOperator': { request: AddFirstOperatorRequest; answer: SignInResponse };
  /**
   * Sign-in by a phone that is signed in already. The browser begins it and shows `code` as a QR code; the phone looks at it
   * and confirms; the browser, which alone knows `secret`, takes the sign-in, once. To begin and to take need no authorization.
   */
  'Operators/BeginScan': { request: BeginScanRequest; answer: BeginScanResponse };
  /** Whom a confirmation would let in. */
  'Operators/DescribeScan': { request: DescribeScanRequest; answer: DescribeScanResponse };
  'Operators/ConfirmScan': { request: ConfirmScanRequest; answer: ConfirmScanResponse };
  /** Answers as soon as somebody has confirmed or refused it, or after 20 seconds that nobody has yet: ask again then. */
  'Operators/TakeScan': { request: TakeScanRequest; answer: TakeScanResponse };
  /** Ends the sign-in of the access token that comes with the call. */
  'Operators/SignOut': { request: SignOutRequest; answer: SignOutResponse };
  /** Who the caller is and what it may do. */
  'Operators/WhoAmI': { request: WhoAmIRequest; answer: WhoAmIResponse };
  'Operators/ListOperators': { request: ListOperatorsRequest; answer: ListOperatorsResponse };
  'Operators/AddOperator': { request: AddOperatorRequest; answer: AddOperatorResponse };
  /** Gives an operator other roles in the place of those that it has. The last owner stays one. */
  'Operators/SetOperatorRoles': { request: SetOperatorRolesRequest; answer: SetOperatorRolesResponse };
  /** Sets a password and ends all sign-ins of the operator. Operators set their own by giving the present one. */
  'Operators/SetOperatorPassword': { request: SetOperatorPasswordRequest; answer: SetOperatorPasswordResponse };
  /** Removes an operator and ends all its sign-ins. The last owner stays. */
  'Operators/RemoveOperator': { request: RemoveOperatorRequest; answer: RemoveOperatorResponse };
  'Operators/ListOperatorSessions': { request: ListOperatorSessionsRequest; answer: ListOperatorSessionsResponse };
  /** Ends one sign-in of an operator, or all. */
  'Operators/RevokeOperatorSessions': { request: RevokeOperatorSessionsRequest; answer: RevokeOperatorSessionsResponse };
  /**
   * What rules say of a request, and the value of each part of their expressions. Nothing is written. `get()` in rules reads
   * the documents of the environment.
   */
  'Rules/Try': { request: TryRulesRequest; answer: TryRulesResponse };
  /** How files are cut and named, so that no client has to know it by heart. */
  'Storage/Parameters': { request: StorageParametersRequest; answer: StorageParametersResponse };
  'Storage/Stat': { request: StatFileRequest; answer: StatFileResponse };
  /** A page of files and common prefixes, in the order of the bytes of their paths. */
  'Storage/List': { request: ListFilesRequest; answer: ListFilesResponse };
  'Storage/Delete': { request: DeleteFileRequest; answer: DeleteFileResponse };
  /** A page of deleted files that can be restored still. */
  'Storage/ListDeleted': { request: ListDeletedRequest; answer: ListDeletedResponse };
  /** Brings a deleted file back under its path, unless there is another one by now. */
  'Storage/Restore': { request: RestoreFileRequest; answer: RestoreFileResponse };
  /** Gives the content of a file another name as well; no content moves. */
  'Storage/Copy': { request: CopyFileRequest; answer: CopyFileResponse };
  /** An address that opens one file for a while, to anybody who has it. */
  'Storage/Link': { request: LinkFileRequest; answer: LinkFileResponse };
  /** Stores a small file in one message. */
  'Storage/Put': { request: PutFileRequest; answer: PutFileResponse };
  /**
   * Which chunks of an upload have to be sent. The others are there, and stay for as long as the upload goes on. A chunk that
   * the caller does not prove to have counts as missing, whether it is there or not.
   */
  'Storage/Missing': { request: MissingChunksRequest; answer: MissingChunksResponse };
  'Storage/PutChunks': { request: PutChunksRequest; answer: PutChunksResponse };
  /** How many files there are, and how large they are together. Costs the same however many there are. */
  'Storage/Usage': { request: FileUsageRequest; answer: FileUsageResponse };
  /** Where the content of a file is, and what of it is shared. */
  'Storage/Describe': { request: DescribeFileRequest; answer: DescribeFileResponse };
}

/** Methods that answer with any number of messages. */
export interface StreamMethods {
  /**
   * A query whose result follows the data: what matches, then every change of that, each once and in order. Ends when the
   * caller goes, or with an error. WATCH_INTERRUPTED (retry: safe) says that it has to be opened anew: the caller took nothing
   * for too long, the change log was cut before it had been read, or the node stops.
   */
  'Data/Watch': { request: WatchRequest; answer: WatchEvent };
  /** What calls have printed and come to, oldest first; with `follow` also what comes later, until the caller goes. */
  'Functions/Logs': { request: FunctionLogsRequest; answer: FunctionLogEntry };
  /** The first answer is the file, the others are its content in order. */
  'Storage/Get': { request: GetFileRequest; answer: GetFileResponse };
  /** Checks every file of an environment; reports now and then how far that has come. */
  'Storage/Verify': { request: VerifyFilesRequest; answer: VerifyFilesReport };
}
