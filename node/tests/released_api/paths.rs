//! Every public item of release 0.1.0, by the path that it had. Never remove a line: add a re-export instead.

#![allow(unused_imports)]

mod yunbase_paths {
    use yunbase::audit::append_only::check as _;
    use yunbase::audit::limits::{
        DETAIL_BYTES_MAX as _, PAGE_DEFAULT as _, PAGE_MAX as _, REQUEST_ID_BYTES_MAX as _, RETENTION_DAYS as _,
        RETENTION_DAYS_MAX as _, RETENTION_DAYS_MIN as _, SWEEP_INTERVAL as _, SWEEP_TIMEOUT as _,
        TARGET_BYTES_MAX as _, WRITE_TIMEOUT as _, days_ms as _,
    };
    use yunbase::audit::read::AuditQuery as _;
    use yunbase::audit::record::{
        Act as _, AuditRecord as _, CLUSTER_AUDIT as _, ENV_AUDIT as _, Origin as _, bounded as _, collection_of as _,
        index_by_time as _,
    };
    use yunbase::audit::service::AuditService as _;
    use yunbase::audit::sweep::run as _;
    use yunbase::audit::{Audit as _, Entry as _, OK as _};
    use yunbase::auth::admin::Named as _;
    use yunbase::auth::records::{
        AuthSettings as _, GRANTS as _, GrantRecord as _, IDENTITIES as _, IdentityRecord as _, KEYS as _,
        PROVIDERS as _, Profile as _, SESSIONS as _, SETTINGS as _, SETTINGS_ID as _, SessionRecord as _,
        SigningKeyRecord as _, THROTTLE as _, TICKET_KEYS as _, ThrottleRecord as _, TicketKeyRecord as _, USERS as _,
        UserRecord as _, WechatRecord as _, login_type_of as _,
    };
    use yunbase::auth::rest::router as _;
    use yunbase::auth::service::AuthService as _;
    use yunbase::auth::sweep::run as _;
    use yunbase::auth::{
        AccessTokens as _, Auth as _, AuthError as _, AuthLimits as _, AuthResult as _, Credentials as _, KnownAs as _,
        Random as _, Reason as _, Scope as _, SystemRandom as _, is_login_action as _, web_login_action as _,
    };
    use yunbase::call::{
        Call as _, CallFuture as _, Caller as _, EndUser as _, Execute as _, Failure as _, KeyDirectory as _,
        LoginType as _, ReadLevel as _, Retry as _, SecretKey as _, SessionSequence as _, TokenVerifier as _,
        check_collection as _, check_environment as _,
    };
    use yunbase::cli::bench::{BenchCommand as _, Report as _, Usage as _, Workload as _, histogram as _, usage as _};
    use yunbase::cli::cluster::ClusterCommand as _;
    use yunbase::cli::config::{command as _, explain as _, layers as _, with_flags as _};
    use yunbase::cli::db::DbCommand as _;
    use yunbase::cli::deploy::DeployCommand as _;
    use yunbase::cli::dev::{
        Addresses as _, DevCommand as _, DevJson as _, Layout as _, Problem as _, Settings as _, StartArgs as _,
    };
    use yunbase::cli::env::EnvCommand as _;
    use yunbase::cli::environment::{Environment as _, EnvironmentArgs as _};
    use yunbase::cli::exit::Exit as _;
    use yunbase::cli::export::{ExportArgs as _, Exported as _};
    use yunbase::cli::failure::{CliError as _, conclude as _, exit_of as _};
    use yunbase::cli::functions::FunctionCommand as _;
    use yunbase::cli::import::{
        Conflict as _, Conversion as _, FieldType as _, Format as _, ImportArgs as _, Report as _,
    };
    use yunbase::cli::key::KeyCommand as _;
    use yunbase::cli::management::{Management as _, ManagementArgs as _};
    use yunbase::cli::operators::{
        AuditCommand as _, LoginCommand as _, LogoutCommand as _, OperatorCommand as _, WhoAmICommand as _,
    };
    use yunbase::cli::output::{
        ChangeArgs as _, Format as _, OutputArgs as _, Printed as _, line as _, print as _, would as _,
    };
    use yunbase::cli::rules::RulesCommand as _;
    use yunbase::cli::run as _;
    use yunbase::cli::serve::{command as _, run as _};
    use yunbase::cli::status::StatusCommand as _;
    use yunbase::cli::storage::StorageCommand as _;
    use yunbase::cli::target::{Target as _, TargetArgs as _};
    use yunbase::cli::users::{AuthCommand as _, UserCommand as _};
    use yunbase::cluster::changes::{Changes as _, Kept as _};
    use yunbase::cluster::digest::{DIGEST_TIMEOUT as _, DigestError as _, Digests as _, ReplicaState as _};
    use yunbase::cluster::directory::Directory as _;
    use yunbase::cluster::files_left::{FilesLeft as _, files_left as _, room_lacking as _};
    use yunbase::cluster::founding::{
        check_env_name as _, ensure_env as _, ensure_key as _, found as _, node_record as _,
    };
    use yunbase::cluster::inspect::{
        Inspect as _, Statements as _, assemble as _, best_views as _, own_views_of_leaders as _,
    };
    use yunbase::cluster::join::{JoinRefused as _, MembershipService as _, join as _};
    use yunbase::cluster::keys::{TEMPORARY_KEY_LIFE_MAX as _, create as _, delete as _};
    use yunbase::cluster::map::{ClusterMap as _, SharedMap as _};
    use yunbase::cluster::placement::{
        Candidate as _, Members as _, Placement as _, Step as _, next_step as _, place as _, voters_to_be as _,
    };
    use yunbase::cluster::reconcile::run as _;
    use yunbase::cluster::records::{
        CLUSTER_ENV as _, ENVIRONMENTS as _, EnvRecord as _, KEYS as _, KeyRecord as _, NODES as _, NodeRecord as _,
        PublishedKey as _, REMOVED_NODES as _, RemovedNode as _, SETTINGS as _, SETTINGS_ID as _, SettingsRecord as _,
    };
    use yunbase::cluster::refresh::{refresh as _, run as _};
    use yunbase::cluster::removal::{Removal as _, RemovalError as _, check as _, remove as _, run as _};
    use yunbase::cluster::service::{ClusterService as _, REASON as _, REASON_UNSAFE as _};
    use yunbase::cluster::standing::{WasRemoved as _, run as _};
    use yunbase::cluster::store::ClusterStore as _;
    use yunbase::config::{
        Config as _, ConfigError as _, Explained as _, KEYS as _, Key as _, Layers as _, LogFormat as _, Source as _,
    };
    use yunbase::console::router as _;
    use yunbase::data_service::{
        Admitted as _, DataService as _, Leaders as _, OpenSessions as _, SessionFuture as _, admit as _, with_id as _,
    };
    use yunbase::direct_io::is_supported as _;
    use yunbase::disk_space::{Reserve as _, run as _, wait_for_room as _};
    use yunbase::durable_file::{read as _, write as _, write_bytes as _};
    use yunbase::forward::codec::{
        ForwardBody as _, ForwardRequest as _, ForwardResponse as _, ForwardUser as _, decode as _, encode as _,
        failure as _, level as _, level_code as _,
    };
    use yunbase::forward::{
        EndpointFactory as _, ForwardError as _, ForwardPool as _, ForwardServer as _, Leader as _,
    };
    use yunbase::functions::call::{CallFunctions as _, FunctionAnswer as _, FunctionCall as _, Source as _};
    use yunbase::functions::limits::{
        ATTACKS_AFTER as _, BACKGROUND_CALL_TIME as _, CHANGES_AT_ONCE as _, CHANGES_BURST as _,
        CHANGES_OPEN_BYTES as _, CHANGES_OPEN_MAX as _, CHANGES_PER_SECOND as _, CHANGES_READ_BYTES as _,
        CHANGES_READ_MAX as _, CHANGES_READ_PAUSE as _, CHANGES_READS_KEPT as _, CLOCK_ANSWER_LIFE as _,
        CLOCK_ANSWER_TIME as _, CLOCK_POLL as _, CLOCK_STEP_MIN_MS as _, CLOCK_STEPOUT as _, CLOCK_WARNING_MS as _,
        CONCURRENCY_MAX as _, CRON_BYTES_MAX as _, DEPLOYED_MAX as _, DEPTH_MAX as _, DRAIN_TIME as _,
        EVENT_BYTES_MAX as _, FILTER_BYTES_MAX as _, FUNCTIONS_MAX as _, LATE as _, LEASE as _, LOG_BATCH_BYTES as _,
        LOG_BYTES_MAX as _, LOG_CALLS_MAX as _, LOG_LIFE as _, LOG_PAUSE as _, LOOK_PAUSE as _, MEASURED_MAX as _,
        MEMORY_MIB as _, MEMORY_MIB_MAX as _, MEMORY_MIB_MIN as _, PATHS_MAX as _, POSITION_BYTES as _,
        POSITION_IDLE as _, POSITION_PAUSE as _, RETRIES_MAX as _, RETRY_PAUSE_MAX as _, RETRY_PAUSE_MIN as _,
        RUN_LIFE as _, TIMEOUT_S as _, TIMEOUT_S_MAX as _, TIMER_MESSAGE_BYTES_MAX as _, TIMERS_AT_ONCE as _,
        TRIGGERS_MAX as _, VARIABLES_BYTES_MAX as _, VERSIONS_MAX as _,
    };
    use yunbase::functions::record::{
        CHANGES as _, ChangeRecord as _, ChangeTrigger as _, DEAD_LETTERS as _, DeadLetter as _, FUNCTIONS as _,
        FunctionRecord as _, LOGS as _, LogBatch as _, LogRecord as _, Missed as _, PATHS as _, PathRecord as _,
        RUNS as _, RunOutcome as _, RunRecord as _, TIMERS as _, Timer as _, TimerRecord as _, VERSIONS as _,
        VersionConfig as _, VersionRecord as _,
    };
    use yunbase::functions::{
        CallFunctions as _, EngineOptions as _, FunctionAnswer as _, FunctionCall as _, FunctionKeys as _,
        FunctionParts as _, FunctionService as _, NodeFunctions as _, Paths as _, PeerFunctions as _,
        SANDBOX_COMMAND as _, Source as _,
    };
    use yunbase::gateway::ejson::{
        Context as _, Dialect as _, Error as _, Root as _, decode as _, write_document as _, write_json_string as _,
        write_value as _,
    };
    use yunbase::gateway::{
        Clock as _, FunctionDoor as _, GatewayState as _, LargeRequests as _, Limits as _, SystemClock as _,
        router as _,
    };
    use yunbase::group_runtime::{Attempt as _, GroupRuntime as _, RESOURCE_INSUFFICIENT as _, WriteRequest as _};
    use yunbase::identity::{DataDir as _, DirLock as _, Identity as _, LogLost as _, random_id as _};
    use yunbase::insight::{InsightService as _, Recorder as _};
    use yunbase::json_api::JsonApi as _;
    use yunbase::json_api::openapi::document as _;
    use yunbase::leader_hints::LeaderHints as _;
    use yunbase::maintenance::{run as _, watch_log as _};
    use yunbase::metrics::{NodeHealth as _, Wanted as _};
    use yunbase::multiplex::{StreamLimits as _, batches as _, serve as _};
    use yunbase::node::{Node as _, now_ms as _};
    use yunbase::operators::access::{Access as _, Operator as _, by_operator as _};
    use yunbase::operators::door::{Door as _, address_of as _};
    use yunbase::operators::first_run::run as _;
    use yunbase::operators::gate::Gate as _;
    use yunbase::operators::http::router as _;
    use yunbase::operators::limits::OperatorLimits as _;
    use yunbase::operators::manage::{LAST_OWNER as _, check_name as _, check_password as _, shown as _};
    use yunbase::operators::records::{
        OPERATOR_SCANS as _, OPERATOR_SESSIONS as _, OPERATOR_SETUP as _, OPERATORS as _, OperatorRecord as _,
        OperatorSession as _, SETUP_ID as _, ScanAnswer as _, ScanRecord as _, SetupRecord as _,
    };
    use yunbase::operators::roles::{Action as _, Grant as _, Place as _, Role as _, permits as _};
    use yunbase::operators::scans::{Begun as _, Taken as _};
    use yunbase::operators::service::OperatorsService as _;
    use yunbase::operators::sweep::run as _;
    use yunbase::operators::{OperatorLimits as _, Operators as _, SignedIn as _, is_access_token as _};
    use yunbase::peer_proto as _;
    use yunbase::realtime::access::{Access as _, Grant as _, KeysOnly as _, Standing as _};
    use yunbase::realtime::by_rules::ByRules as _;
    use yunbase::realtime::limits::Limits as _;
    use yunbase::realtime::metrics::Counters as _;
    use yunbase::realtime::{PATH as _, Realtime as _, Tickets as _};
    use yunbase::router::{Contact as _, Router as _, RouterHandle as _, TransactionCall as _};
    use yunbase::rules::access::{
        AccessError as _, Action as _, CustomRules as _, Permission as _, Rules as _, is_system as _,
    };
    use yunbase::rules::ast::{
        AuthField as _, Comparison as _, Expr as _, Expression as _, Kind as _, Piece as _, Span as _,
    };
    use yunbase::rules::cache::RuleCache as _;
    use yunbase::rules::condition::{Check as _, Condition as _, Test as _, never as _};
    use yunbase::rules::denials::{Denial as _, Denials as _};
    use yunbase::rules::enforce::{
        Asker as _, Collections as _, Documents as _, InForce as _, enforce as _, subject_of as _,
    };
    use yunbase::rules::fold::{
        Changes as _, Data as _, DocumentKey as _, Fetched as _, Scope as _, Stop as _, Subject as _, fold as _,
    };
    use yunbase::rules::implies::Facts as _;
    use yunbase::rules::limits::{
        CACHED_RULES_MAX as _, DENIAL_REASON_CHARACTERS_MAX as _, DENIALS_MAX as _, EXPLAINED_VALUE_BYTES_MAX as _,
        EXPRESSION_BYTES_MAX as _, EXPRESSION_DEPTH_MAX as _, EXPRESSION_GETS_MAX as _, EXPRESSION_NODES_MAX as _,
        FACT_BYTES_MAX as _, FACTS_MAX as _, IMPLICATION_CASES_MAX as _, JOINED_COLLECTIONS_MAX as _,
        RECOMPILATIONS_MAX as _, REQUEST_GETS_MAX as _, TRIALS_MAX as _, TRIED_DOCUMENT_BYTES_MAX as _,
    };
    use yunbase::rules::owner::{OWNER as _, check_update as _, fill_in as _, owned as _};
    use yunbase::rules::parse::RuleError as _;
    use yunbase::rules::refusal::{DENIED as _, denied as _};
    use yunbase::rules::service::RulesService as _;
    use yunbase::rules::trial::{Part as _, Trial as _, Verdict as _, explain as _, test as _};
    use yunbase::rules::{
        Action as _, Asker as _, Collections as _, Denial as _, Denials as _, Documents as _, InForce as _,
        RuleCache as _, Rules as _, fill_in as _, subject_of as _,
    };
    use yunbase::scan_threads::{ScanError as _, ScanThreads as _};
    use yunbase::seal::Seal as _;
    use yunbase::sessions::{Sequence as _, SessionPool as _};
    use yunbase::spill::SpillFolder as _;
    use yunbase::state_bridge::DatabaseState as _;
    use yunbase::storage::access::StorageAccess as _;
    use yunbase::storage::address::{
        PREFIX as _, SIGNATURE as _, UNTIL as _, escaped as _, plain as _, plain_unescaped as _, readings as _,
        signed as _,
    };
    use yunbase::storage::blobs::audit::{AuditStatus as _, Auditor as _, VerifyReport as _};
    use yunbase::storage::blobs::collect::{Collector as _, Unnamed as _};
    use yunbase::storage::blobs::content::{Built as _, ContentBuilder as _, Parts as _};
    use yunbase::storage::blobs::layout::SharedLayout as _;
    use yunbase::storage::blobs::limits::BlobLimits as _;
    use yunbase::storage::blobs::peers::{ChunkPeers as _, HolderError as _};
    use yunbase::storage::blobs::releases::run as _;
    use yunbase::storage::blobs::repairs::{RepairStatus as _, Repairs as _, run as _};
    use yunbase::storage::blobs::server::ChunkService as _;
    use yunbase::storage::blobs::{
        BlobLimits as _, Blobs as _, PinnedContent as _, SPLIT as _, UploadUnderWay as _, WriteOptions as _,
        Written as _,
    };
    use yunbase::storage::door::FileDoor as _;
    use yunbase::storage::error::{StorageError as _, StorageResult as _};
    use yunbase::storage::file_id::FileId as _;
    use yunbase::storage::files::{
        ATTEMPTS_MAX as _, Condition as _, FileBody as _, Files as _, NewFile as _, Scope as _, busy as _,
    };
    use yunbase::storage::limits::{
        CONTENT_TYPE_BYTES_MAX as _, INLINE_CHUNKS_MAX as _, LIST_CHUNKS_MAX as _, LIST_FILES_MAX as _,
        METADATA_BYTES_MAX as _, PARTS_MAX as _, PATH_BYTES_MAX as _, PROOF_READ_BYTES_MAX as _, PROOF_RUN_BYTES as _,
        PROOF_RUNS_MAX as _, PROOF_TIME_MAX as _, StorageLimits as _,
    };
    use yunbase::storage::links::{Links as _, TicketCondition as _, UploadTicket as _};
    use yunbase::storage::list::{ListQuery as _, Listing as _};
    use yunbase::storage::manifests::{Contents as _, Manifests as _};
    use yunbase::storage::path::FilePath as _;
    use yunbase::storage::possession::{Claim as _, TICKET_BYTES as _, Ticket as _, Tickets as _};
    use yunbase::storage::record::{
        CACHE_CONTROL as _, Content as _, DELETED_FILES as _, DeletedRecord as _, FILES as _, FileRecord as _,
        PARTS as _, PartRecord as _, Piece as _, UPLOADS as _, UploadRecord as _,
    };
    use yunbase::storage::s3::{S3Door as _, router as _, serve as _};
    use yunbase::storage::service::StorageService as _;
    use yunbase::storage::status::StatusBoard as _;
    use yunbase::storage::transfer::{TransferState as _, router as _, user_metadata as _};
    use yunbase::storage::{
        ChunkUpload as _, Condition as _, DeletedPage as _, FileBody as _, FileDetail as _, FileDoor as _, FileId as _,
        FilePath as _, FileRecord as _, Files as _, Held as _, ListQuery as _, Listing as _, NewFile as _, Scope as _,
        StorageAccess as _, StorageError as _, StorageLimits as _, StorageResult as _, Usage as _, parts as _,
    };
    use yunbase::surface::client_address::{ClientAddress as _, TrustedProxies as _};
    use yunbase::surface::cors::{ANY as _, for_apps as _, for_operators as _, is_origin as _};
    use yunbase::surface::health::{Health as _, router as _};
    use yunbase::surface::http::{HttpLimits as _, serve as _, serve_inside as _};
    use yunbase::surface::inside::{Inside as _, PublicHost as _};
    use yunbase::surface::lanes::{Incoming as _, Lanes as _, bulk_channel as _, split as _};
    use yunbase::surface::member_origins::MemberOrigins as _;
    use yunbase::surface::peer::{MemberDoor as _, PeerAddresses as _, PeerCalls as _, resident_bytes as _};
    use yunbase::threads::{doors as _, raft as _};
    use yunbase::tls::{
        Authority as _, JoinToken as _, NewKey as _, NodeCertificates as _, TlsError as _, member_name as _,
        node_of as _, server_name as _,
    };
    use yunbase::transactions::{
        CONFLICT as _, FAIL as _, NOT_EXIST as _, Named as _, Open as _, Registry as _, Step as _, Transact as _,
        WorkingSet as _, Write as _,
    };
}

mod yunbase_chunkstore_paths {
    use yunbase_chunkstore::background::{Pace as _, compact as _, scrub as _};
    use yunbase_chunkstore::placement::{
        GROUPS as _, HOSTS_MAX as _, Layout as _, StorageHost as _, TooManyHosts as _,
    };
    use yunbase_chunkstore::split::{
        DEFAULT_PARAMETERS as _, InvalidParameters as _, SplitAlgorithm as _, SplitParameters as _, Splitter as _,
        split_bytes as _,
    };
    use yunbase_chunkstore::{
        CHUNK_BYTES_MAX as _, Chunk as _, ChunkHash as _, ChunkInfo as _, CollectError as _, Collected as _,
        CompactionStep as _, CompressionOptions as _, DiskId as _, DiskSpace as _, DiskState as _, DiskStatus as _,
        Edges as _, GetError as _, InitializeError as _, InvalidChunk as _, InvalidHash as _, Listed as _,
        MarkerError as _, OpenError as _, PinError as _, PutError as _, PutOutcome as _, ScrubStep as _,
        SplitParameters as _, Splitter as _, Store as _, StoreOptions as _, StoreStatus as _, SystemEdges as _,
        UploadId as _, initialize_disk as _, split_bytes as _,
    };
}

mod yunbase_client_paths {
    use yunbase_client::auth::{
        AUTHORIZATION_BYTES_MAX as _, Authorization as _, CALL_METHOD as _, Credentials as _, ParseError as _,
        SCHEME as _, Signed as _, nonce as _, sign as _, string_to_sign as _,
    };
    use yunbase_client::filter::{
        Filter as _, all as _, any as _, every as _, exists as _, id as _, is_in as _, not_in as _,
    };
    use yunbase_client::functions::{
        Called as _, ChangeTrigger as _, Deployed as _, DeployedFunction as _, FunctionConfig as _,
        FunctionDetail as _, FunctionInfo as _, FunctionLogEntry as _, FunctionLogLine as _, FunctionVersion as _,
        Functions as _, LogQuery as _, OK as _, Settings as _, TimerTrigger as _,
    };
    use yunbase_client::proto::FILE_DESCRIPTOR_SET as _;
    use yunbase_client::status::{CODE as _, REQUEST_ID as _, RETRY as _, advised as _, failed as _};
    use yunbase_client::storage::proof::{PROOF_BYTES as _, proof_of as _};
    use yunbase_client::storage::{
        Condition as _, DeletedFile as _, DeletedPage as _, Download as _, FileDetail as _, FileLink as _,
        FilePage as _, FileQuery as _, FileUsage as _, Fingerprint as _, NewFile as _, Storage as _, Stored as _,
        StoredFile as _, VerifyReport as _,
    };
    use yunbase_client::testing::DevServer as _;
    use yunbase_client::testing::fake::{
        FAILING_EVENT as _, Fake as _, Fault as _, FileFault as _, FileStore as _, FunctionStore as _, SECRET_ID as _,
        SECRET_KEY as _, Seen as _, Store as _, failure as _,
    };
    use yunbase_client::update::{Update as _, unset as _};
    use yunbase_client::{
        Aggregate as _, Client as _, ClientBuilder as _, Collection as _, DevJson as _, DevNode as _, Error as _,
        ErrorKind as _, Find as _, Functions as _, Index as _, Options as _, Page as _, ReadLevel as _, Result as _,
        Storage as _, Updated as _, bson as _,
    };
}

mod yunbase_consensus_paths {
    use yunbase_consensus::{
        ApplyOptions as _, Ballot as _, Barrier as _, Batch as _, ClusterId as _, Command as _, CompactionOptions as _,
        Determinism as _, DiskRecord as _, DiskRoom as _, EndpointFactory as _, FollowerStatus as _, Group as _,
        GroupId as _, GroupMetrics as _, GroupStatus as _, GrpcNetwork as _, Host as _, HostError as _,
        HostOptions as _, InvalidClusterId as _, LATENCY_BUCKETS_MICROS as _, Lane as _, LeaderHint as _,
        Leadership as _, LogEngine as _, LogError as _, LogOptions as _, LogStats as _, Members as _,
        MembershipChange as _, MembershipError as _, MembershipVersion as _, MemoryDisk as _, MountedDisk as _,
        NodeId as _, Parties as _, Peer as _, PeerEndpoint as _, PeerError as _, PeerHandler as _, PeerNetwork as _,
        PeerRequest as _, PeerResponse as _, PeerService as _, PendingAnswer as _, PendingAnswers as _,
        ProbeOptions as _, ProbeReport as _, ProposalOptions as _, ProposeError as _, Proposed as _, RaftOptions as _,
        RaftRuntime as _, ReadError as _, Role as _, SimFaults as _, SimNetwork as _, SnapshotOptions as _,
        StateMachine as _, TransferOptions as _, UnknownReason as _, applied_index as _, plain_endpoints as _,
        probe as _,
    };
}

mod yunbase_console_paths {
    use yunbase_console::files as _;
}

mod yunbase_docdb_paths {
    use yunbase_docdb::change_log::{Change as _, ChangeKind as _, Changes as _, ChangesError as _, Retention as _};
    use yunbase_docdb::command::{
        CommandReply as _, SessionSequence as _, StepCounts as _, decode_reply as _, open_session as _,
    };
    use yunbase_docdb::database::{
        AppliedEffects as _, ContentAt as _, Database as _, Entry as _, Options as _, Stats as _,
    };
    use yunbase_docdb::error::{Error as _, ErrorCode as _, Result as _};
    use yunbase_docdb::expr::{Bindings as _, Computed as _, Expression as _};
    use yunbase_docdb::filter::{Filter as _, FilterContext as _, Interval as _, within_write_budget as _};
    use yunbase_docdb::kv::{
        Cursor as _, Direction as _, Family as _, KeyRange as _, StorageError as _, StorageResult as _, Store as _,
        StoreSize as _, View as _, WriteBatch as _, after_prefix as _,
    };
    use yunbase_docdb::limits::{
        ACCESS_BYTES_MAX as _, AGGREGATE_MEMORY_BYTES_MAX as _, AGGREGATE_NESTING_MAX as _,
        AGGREGATE_SPILL_BYTES_MAX as _, AGGREGATE_STAGES_MAX as _, APPLY_BATCH_BYTES_MAX as _,
        APPLY_REPLY_BYTES_MAX as _, ARRAY_PADDING_ELEMENTS_MAX as _, BUCKETS_MAX as _, CANDIDATES_MAX as _,
        CHANGE_LOG_AGE_MS_MAX as _, CHANGE_LOG_BYTES_MAX as _, CHANGE_SEGMENT_BYTES as _, COLLECTIONS_PER_ENV_MAX as _,
        COMMAND_BYTES_MAX as _, COMMAND_WRITTEN_BYTES_MAX as _, DEADLINE_CHECK_ENTRIES as _, DOCUMENT_BYTES_MAX as _,
        EXPIRE_AFTER_SECONDS_MAX as _, EXPIRY_STEPS_MAX as _, EXPRESSION_BYTES_MAX as _, EXPRESSION_NODES_MAX as _,
        EXPRESSION_STEPS_MAX as _, FACETS_MAX as _, FILTER_NODES_MAX as _, GEO_DOCUMENT_CELLS_MAX as _,
        GEO_NEAR_FIRST_METRES as _, GEO_QUERY_CELLS_MAX as _, GEOMETRY_COLLECTIONS_DEPTH_MAX as _,
        GEOMETRY_POSITIONS_MAX as _, GRAPH_LOOKUP_DEPTH_MAX as _, GRAPH_LOOKUP_DOCUMENTS_MAX as _,
        GROUP_FIELDS_MAX as _, GUARD_FIELDS_MAX as _, ID_BYTES_MAX as _, IN_VALUES_MAX as _,
        INDEX_ENTRIES_PER_DOCUMENT_MAX as _, INDEX_ENTRY_BYTES_PER_DOCUMENT_MAX as _, INDEX_FIELDS_MAX as _,
        INDEX_KEY_BYTES_MAX as _, INDEX_PATH_BYTES_MAX as _, INDEX_STEP_DOCUMENTS_MAX as _,
        INDEXES_PER_COLLECTION_MAX as _, INSERT_DOCUMENTS_MAX as _, NAME_BYTES_MAX as _, NESTING_DEPTH_MAX as _,
        OUTCOME_BYTES_MAX as _, PARTIAL_FILTER_BYTES_MAX as _, PATH_PARTS_MAX as _, PLANNED_IDS_MAX as _,
        PLANNER_PROBE_KEYS_MAX as _, PLANNER_RANGES_MAX as _, PROJECTION_FIELDS_MAX as _,
        READ_DOCUMENTS_EXAMINED_MAX as _, READ_MEMORY_BYTES_MAX as _, READ_RESULT_BYTES_MAX as _,
        READ_RESULT_DOCUMENTS_MAX as _, REGEX_COMPILED_BYTES_MAX as _, REGEX_FRAMES_MAX as _,
        REGEX_PATTERN_BYTES_MAX as _, REGEX_WORK_MAX as _, REGEX_WORK_PER_WHOLE_DOCUMENT as _,
        REGEX_WRITE_WORK_MAX as _, REGEXES_PER_FILTER_MAX as _, REPLANS_MAX as _, SCHEMA_DEPTH_MAX as _,
        SCHEMA_KEYWORDS_MAX as _, SCHEMA_UNIQUE_ITEMS_MAX as _, SESSION_EVICTIONS_PER_OPEN_MAX as _,
        SESSION_IDLE_MS_MAX as _, SESSION_IDLE_WHEN_FULL_MS_MAX as _, SESSION_TOUCH_MS as _, SESSION_WINDOW as _,
        SESSIONS_MAX as _, SORT_FIELDS_MAX as _, SPILL_BUFFER_BYTES as _, SPILL_RUN_BYTES_MIN as _,
        SPILL_RUNS_MAX as _, STEP_BYTES_MAX as _, STEP_DOCUMENTS_MAX as _, STEP_WRITTEN_BYTES_MAX as _,
        TRANSACTION_BYTES_MAX as _, TRANSACTION_CHANGE_BYTES_MAX as _, TRANSACTION_CHANGES_MAX as _,
        TRANSACTION_CHANGES_WALKED_MAX as _, TRANSACTION_CONDITIONS_MAX as _, TRANSACTION_DOCUMENTS_MAX as _,
        TRANSACTION_MATCHES_MAX as _, TRANSACTION_QUERIES_MAX as _, TRANSACTION_QUERY_BYTES_MAX as _,
        UPDATE_CHANGES_MAX as _, VALIDATOR_BYTES_MAX as _,
    };
    use yunbase_docdb::memory::MemoryStore as _;
    use yunbase_docdb::op::{
        FindOp as _, IndexField as _, IndexOptions as _, IndexSpec as _, Op as _, OpReply as _, UpdateOp as _,
        ValidationLevel as _,
    };
    use yunbase_docdb::projection::Projection as _;
    use yunbase_docdb::raw_bson::option::{deserialize as _, serialize as _};
    use yunbase_docdb::raw_bson::vec::{deserialize as _, serialize as _};
    use yunbase_docdb::raw_bson::{deserialize as _, serialize as _};
    use yunbase_docdb::rocks::RocksStore as _;
    use yunbase_docdb::rocks_options::RocksShared as _;
    use yunbase_docdb::sort::{Sort as _, SortField as _};
    use yunbase_docdb::spill::{MemorySpill as _, Spill as _, SpillRun as _};
    use yunbase_docdb::transaction::{
        AccessVersion as _, CheckedTransaction as _, Fingerprint as _, ReadDocument as _, ReadQuery as _,
        RequiredDocument as _, Transaction as _, WrittenDocument as _, fingerprint as _, id_key as _,
    };
    use yunbase_docdb::update::{Update as _, UpdateContext as _, replace as _};
    use yunbase_docdb::value::check::{check_document as _, check_value as _};
    use yunbase_docdb::value::compare::{compare as _, equal as _};
    use yunbase_docdb::value::key::{
        KEY_ENCODING_VERSION as _, decode_value as _, encode_value as _, encoded as _, prefix_successor as _,
        skip_value as _,
    };
    use yunbase_docdb::value::path::{IndexValues as _, Path as _, index_values as _, values_at as _};
    use yunbase_docdb::value::{
        IndexValues as _, Path as _, check_document as _, check_value as _, decode_value as _, encode_value as _,
        equal as _, index_values as _, skip_value as _, values_at as _,
    };
    use yunbase_docdb::write_plan::{Search as _, Step as _, WritePlan as _};
    use yunbase_docdb::{
        Access as _, Budget as _, Checks as _, CommandReply as _, Database as _, Entry as _, Error as _,
        ErrorCode as _, Examined as _, Guard as _, IndexId as _, Joined as _, Options as _, Position as _, Result as _,
        Search as _, SessionSequence as _, Step as _, WritePlan as _,
    };
}

mod yunbase_functions_paths {
    use yunbase_functions::call::{
        CallError as _, Completion as _, Ended as _, Invocation as _, Level as _, LogLine as _, Reason as _,
        Version as _,
    };
    use yunbase_functions::egress::{Policy as _, check_host as _, serve as _};
    use yunbase_functions::limits::RunnerLimits as _;
    use yunbase_functions::package::{
        Edits as _, PackageError as _, PackageLimits as _, SourceFile as _, SourceFiles as _, Summary as _,
        UNFINISHED_PREFIX as _, check_function as _, digest_of as _, missing_dependencies as _,
        needed_dependencies as _, pack as _, pack_edited as _, pack_zip as _, read_source as _, unpack as _,
    };
    use yunbase_functions::probes::{ProbeOutcome as _, run as _};
    use yunbase_functions::runner::{Gateway as _, Runner as _, RunnerFacts as _, RunnerOptions as _};
    use yunbase_functions::sandbox::{
        Isolation as _, Launcher as _, Priority as _, Protection as _, ProtectionState as _, Sandbox as _,
        SandboxError as _, SandboxOptions as _, inside as _,
    };
    use yunbase_functions::{
        CallError as _, Completion as _, Ended as _, Gateway as _, Invocation as _, Level as _, LogLine as _,
        Reason as _, Runner as _, RunnerFacts as _, RunnerOptions as _, Version as _,
    };
}
