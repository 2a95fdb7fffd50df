//! The public module paths of all releases, re-exported from the crates that contain the code. Items are listed by name, so
//! that a new one is published only on purpose.

#![allow(missing_docs, reason = "each item is documented where it is defined")]
#![allow(deprecated, reason = "released names stay")]

pub use yunbase_base::{call, direct_io, durable_file, identity, scan_threads, spill, threads};
pub use yunbase_net::{multiplex, peer_proto, tls};
pub use yunbase_router::{disk_space, leader_hints, maintenance, sessions, state_bridge};

pub mod audit {
    pub use yunbase_auth::audit::{Audit, OK, read, service, sweep};
    pub use yunbase_base::audit::record::{self, Entry};
    pub use yunbase_base::audit::{append_only, limits};
}

pub mod auth {
    pub use yunbase_auth::{
        AccessTokens, Auth, AuthError, AuthLimits, AuthResult, Credentials, KnownAs, Random, Reason, Scope,
        SystemRandom, admin, audit, grpc, is_login_action, keys, operators, rest, service, sweep, web_login_action,
    };

    pub mod records {
        pub use yunbase_auth::records::{
            AuthSettings, GRANTS, GrantRecord, IDENTITIES, IdentityRecord, KEYS, PROVIDERS, Profile, SETTINGS,
            SETTINGS_ID, SessionRecord, SigningKeyRecord, THROTTLE, TICKET_KEYS, ThrottleRecord, TicketKeyRecord,
            USERS, UserRecord, WechatRecord,
        };
        pub use yunbase_base::call::login_type_of;
        pub use yunbase_base::collections::SESSIONS;
    }
}

pub mod cli {
    pub use crate::command::{config, run, serve};
    pub use yunbase_bench as bench;
    pub use yunbase_cli::{
        backup, cluster, connect, db, dev_layout, dispatch, doctor, ejson, env, environment, exit, export, failure,
        import, index_wait, json_file, key, management, moment, operators, output, policy, rules, status, storage,
        target, users,
    };
    pub use yunbase_project::{deploy, dev, functions};
}

pub mod cluster {
    pub use crate::directory;
    pub use yunbase_base::cluster::{map, placement, records, refresh, store};
    pub use yunbase_cluster::{
        balancer, digest, divergence, encryption, files_left, monitor, placement_service, reconcile, removal, standing,
        upgrade,
    };

    pub mod changes {
        pub use yunbase_base::system_store::{Changes, Kept};
    }

    pub mod inspect {
        pub use yunbase_cluster::inspect::{Inspect, Statements, assemble, best_views, own_views_of_leaders};
    }

    pub mod founding {
        pub use crate::node::membership::node_record;
        pub use yunbase_base::collections::check_env_name;
        pub use yunbase_cluster::founding::{ensure_bootstrap_key, ensure_env, ensure_key, ensure_preset};

        /// Writes the initial records of a cluster that has no master key.
        pub async fn found(
            store: &super::store::ClusterStore,
            identity: &crate::identity::Identity,
            authority: crate::tls::Authority,
            config: &crate::config::Config,
            now_ms: i64,
        ) -> Result<(), crate::call::Failure> {
            let config = config.clone().into();
            crate::node::membership::found(store, identity, authority, &config, now_ms).await
        }
    }

    pub mod join {
        pub use yunbase_cluster::join::{JoinRefused, MembershipService, add_master_key, add_protocol, check_protocol};

        /// Joins a cluster that has no master key.
        pub async fn join(
            config: &crate::config::Config,
            data: &crate::identity::DataDir,
        ) -> anyhow::Result<crate::identity::Identity> {
            crate::node::membership::join(&config.clone().into(), data).await
        }
    }

    pub mod join_tokens {
        pub use yunbase_cluster::join_tokens::JoinTokenService;
    }

    pub mod keys {
        pub use yunbase_auth::keys::{create, create_encrypted, delete, was_revoked};
        pub use yunbase_base::cluster::records::TEMPORARY_KEY_LIFE_MAX;
    }

    pub mod moves {
        pub use yunbase_cluster::moves::Mover;
    }

    pub mod node_report {
        pub use yunbase_cluster::node_report::{Issue, NodeReport};
    }

    pub mod service {
        pub use yunbase_base::call::{REASON, REASON_UNSAFE};
        pub use yunbase_cluster::service::ClusterService;
    }
}

pub mod data_service {
    pub use yunbase_api::data_service::{DataService, with_id};
    pub use yunbase_auth::grpc::{Admitted, admit};
    pub use yunbase_router::{Leaders, OpenSessions, SessionFuture};
}

pub mod forward {
    pub use yunbase_net::peers::EndpointFactory;
    pub use yunbase_router::forward::{ForwardError, ForwardPool, ForwardServer, Leader, codec};
}

pub mod functions {
    pub use crate::node::functions::FunctionParts;
    pub use yunbase_base::functions::call::{self, CallFunctions, FunctionAnswer, FunctionCall, Source};
    pub use yunbase_base::functions::keys::FunctionKeys;
    pub use yunbase_base::functions::limits;
    pub use yunbase_base::functions::paths::Paths;
    pub use yunbase_functions::{
        EngineConfig, EngineOptions, FunctionDependencies, FunctionService, NodeFunctions, PeerFunctions,
        SANDBOX_COMMAND, change_log_position,
    };

    pub mod record {
        pub use yunbase_base::collections::VERSIONS;
        pub use yunbase_base::functions::paths::{PATHS, PathRecord};
        pub use yunbase_functions::record::{
            CHANGES, ChangeRecord, ChangeTrigger, DEAD_LETTERS, DeadLetter, FUNCTIONS, FunctionRecord, LOGS, LogBatch,
            LogRecord, Missed, RUNS, RunOutcome, RunRecord, TIMERS, Timer, TimerRecord, VersionConfig, VersionRecord,
        };
    }
}

pub mod gateway {
    pub use yunbase_base::clock::{Clock, SystemClock};
    pub use yunbase_base::ejson;
    pub use yunbase_base::functions::call::FunctionBackend;
    pub use yunbase_gateway::{GatewayState, router};
    pub use yunbase_net::large::LargeRequests;
    pub use yunbase_net::limits::Limits;

    #[deprecated(note = "renamed to `FunctionBackend`")]
    pub type FunctionDoor = FunctionBackend;
}

pub mod group_runtime {
    pub use yunbase_base::call::RESOURCE_INSUFFICIENT;
    pub use yunbase_router::group_runtime::{Attempt, GroupRuntime, WriteRequest};
}

pub mod insight {
    pub use yunbase_api::insight::service::InsightService;
    pub use yunbase_insight::{
        EndedCall, InsightPeers, PeerInsight, Ran, Recorder, called, events, limits, peers, queries, recorder, series,
    };
}

pub mod json_api {
    pub use yunbase_json_api::{JsonApi, openapi};
}

pub mod operators {
    pub use yunbase_auth::operators::qr_login as scans;
    pub use yunbase_auth::operators::{
        OperatorLimits, Operators, SignedIn, access, first_run, gate, http, is_access_token, limits, qr_login, records,
        service, sweep,
    };
    pub use yunbase_base::roles;

    pub mod door {
        pub use yunbase_auth::grpc::{Admitted, Authenticator, address_of, admit};

        #[deprecated(note = "renamed to `Authenticator`")]
        pub type Door = Authenticator;
    }

    pub mod manage {
        pub use yunbase_auth::operators::manage::{check_name, check_password, shown};
        pub use yunbase_base::roles::LAST_OWNER;
    }
}

pub mod realtime {
    pub use yunbase_api::realtime::by_rules;
    pub use yunbase_realtime::{
        PATH, Realtime, ResultChange, ResultStream, StreamQuery, Tickets, Turn, access, interrupted, limits, metrics,
        query, source,
    };
}

pub mod router {
    pub use yunbase_base::transact::TransactionCall;
    pub use yunbase_router::{
        Contact, FailFast, Leaders, OpenSessions, Router, RouterHandle, SessionFuture, disk_space, forward,
        group_runtime, leader_hints, maintenance, sessions, state_bridge, transactions,
    };
}

pub mod rules {
    pub use yunbase_api::rules as service;
    pub use yunbase_rules::{
        Action, Collections, Denial, Denials, Documents, InForce, Principal, RuleCache, Rules, access, ast, cache,
        condition, denials, fill_in, fold, implies, limits, owner, parse, refusal, subject_of, trial,
    };

    #[deprecated(note = "renamed to `Principal`")]
    pub type Asker<'a> = Principal<'a>;

    pub mod enforce {
        pub use yunbase_rules::enforce::{Collections, Documents, InForce, Principal, enforce, subject_of};

        #[deprecated(note = "renamed to `Principal`")]
        pub type Asker<'a> = Principal<'a>;
    }
}

pub mod seal {
    pub use yunbase_base::signed_token::{Kind, TokenSigner};

    #[deprecated(note = "renamed to `TokenSigner`")]
    pub type Seal = TokenSigner;
}

pub mod storage {
    pub use yunbase_api::storage as service;
    pub use yunbase_base::system_store::Scope;
    pub use yunbase_files::{
        ChunkUpload, Condition, DeletedPage, FileBody, FileDetail, FileId, FilePath, FileRecord, FileService, Files,
        Held, ListQuery, Listing, NewFile, StorageAccess, StorageError, StorageLimits, StorageResult, Usage, access,
        address, backup, error, file_id, file_service, limits, links, list, manifests, metadata, parts, path,
        possession, status, transfer,
    };

    #[deprecated(note = "renamed to `FileService`")]
    pub type FileDoor = FileService;

    pub mod door {
        pub use yunbase_files::file_service::FileService;

        #[deprecated(note = "renamed to `FileService`")]
        pub type FileDoor = FileService;
    }

    pub mod s3 {
        pub use yunbase_s3::{S3Service, router, router_with_cors, serve};

        #[deprecated(note = "renamed to `S3Service`")]
        pub type S3Door = S3Service;
    }

    pub mod blobs {
        pub use yunbase_files::blobs::replica_check as audit;
        pub use yunbase_files::blobs::{
            BlobLimits, Blobs, PinnedContent, SPLIT, UploadUnderWay, WriteOptions, Written, collect, content, layout,
            limits, peers, releases, repairs, replica_check, server,
        };
    }

    pub mod files {
        pub use yunbase_base::system_store::Scope;
        pub use yunbase_files::files::{ATTEMPTS_MAX, Condition, FileBody, Files, NewFile, busy};
    }

    pub mod record {
        pub use yunbase_base::collections::FILES;
        pub use yunbase_files::record::{
            CACHE_CONTROL, Content, DELETED_FILES, DeletedRecord, FileRecord, PARTS, PartRecord, Piece, UPLOADS,
            UploadRecord,
        };
    }
}

pub mod transactions {
    pub use yunbase_base::transact::{Step, Transact};
    pub use yunbase_router::transactions::{CONFLICT, FAIL, NOT_EXIST, Named, Open, Registry, WorkingSet, Write};
}

pub mod surface {
    pub use yunbase_net::{client_address, cors, health, http, inside, lanes, member_origins};

    pub mod peer {
        pub use yunbase_cluster::peer::{PeerCalls, resident_bytes};
        pub use yunbase_net::peers::{PeerAddresses, PeerAuth};

        #[deprecated(note = "renamed to `PeerAuth`")]
        pub type MemberDoor = PeerAuth;
    }
}
