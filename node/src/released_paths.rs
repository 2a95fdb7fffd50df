//! The public module paths of release 0.1.0, re-exported from the crates that now contain the code.

#![allow(missing_docs, reason = "each item is documented where it is defined")]

pub use yunbase_api::json_api;
pub use yunbase_base::{call, direct_io, durable_file, identity, scan_threads, spill, threads};
pub use yunbase_net::{multiplex, peer_proto, tls};
pub use yunbase_router::{disk_space, leader_hints, maintenance, sessions, state_bridge};

pub mod audit {
    pub use yunbase_auth::audit::*;
    pub use yunbase_base::audit::record::{self, Entry};
    pub use yunbase_base::audit::{append_only, limits};
}

pub mod auth {
    pub use yunbase_auth::*;

    pub mod records {
        pub use yunbase_auth::records::*;
        pub use yunbase_base::call::login_type_of;
        pub use yunbase_base::collections::SESSIONS;
    }
}

pub mod cli {
    pub use crate::command::{config, run, serve};
    pub use yunbase_bench as bench;
    pub use yunbase_cli::*;
    pub use yunbase_project::{deploy, dev, functions};
}

pub mod cluster {
    pub use crate::directory;
    pub use yunbase_api::cluster::*;
    pub use yunbase_base::cluster::{map, placement, records, refresh, store};

    pub mod changes {
        pub use yunbase_base::system_store::{Changes, Kept};
    }

    pub mod founding {
        pub use crate::node::membership::node_record;
        pub use yunbase_api::cluster::founding::*;
        pub use yunbase_base::collections::check_env_name;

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
        pub use yunbase_api::cluster::join::*;

        /// Joins a cluster that has no master key.
        pub async fn join(
            config: &crate::config::Config,
            data: &crate::identity::DataDir,
        ) -> anyhow::Result<crate::identity::Identity> {
            crate::node::membership::join(&config.clone().into(), data).await
        }
    }

    pub mod keys {
        pub use yunbase_auth::keys::*;
        pub use yunbase_base::cluster::records::TEMPORARY_KEY_LIFE_MAX;
    }

    pub mod service {
        pub use yunbase_api::cluster::service::*;
        pub use yunbase_base::call::{REASON, REASON_UNSAFE};
    }
}

pub mod data_service {
    pub use yunbase_api::data_service::*;
    pub use yunbase_auth::grpc::{Admitted, admit};
    pub use yunbase_router::{Leaders, OpenSessions, SessionFuture};
}

pub mod forward {
    pub use yunbase_net::peers::EndpointFactory;
    pub use yunbase_router::forward::*;
}

pub mod functions {
    pub use crate::node::functions::FunctionParts;
    pub use yunbase_base::functions::call::{
        self, CallFunctions, FunctionAnswer, FunctionCall, Source,
    };
    pub use yunbase_base::functions::keys::FunctionKeys;
    pub use yunbase_base::functions::limits;
    pub use yunbase_base::functions::paths::Paths;
    pub use yunbase_faas::*;

    pub mod record {
        pub use yunbase_base::collections::VERSIONS;
        pub use yunbase_base::functions::paths::{PATHS, PathRecord};
        pub use yunbase_faas::record::*;
    }
}

pub mod gateway {
    pub use yunbase_base::clock::{Clock, SystemClock};
    pub use yunbase_base::ejson;
    pub use yunbase_base::functions::call::FunctionBackend;
    pub use yunbase_gateway::*;
    pub use yunbase_net::large::LargeRequests;
    pub use yunbase_net::limits::Limits;

    #[deprecated(note = "renamed to `FunctionBackend`")]
    pub type FunctionDoor = FunctionBackend;
}

pub mod group_runtime {
    pub use yunbase_base::call::RESOURCE_INSUFFICIENT;
    pub use yunbase_router::group_runtime::*;
}

pub mod insight {
    pub use yunbase_api::insight::service::InsightService;
    pub use yunbase_insight::*;
}

pub mod operators {
    pub use yunbase_auth::operators::qr_login as scans;
    pub use yunbase_auth::operators::*;
    pub use yunbase_base::roles;

    pub mod door {
        pub use yunbase_auth::grpc::*;

        #[deprecated(note = "renamed to `Authenticator`")]
        pub type Door = Authenticator;
    }

    pub mod manage {
        pub use yunbase_auth::operators::manage::*;
        pub use yunbase_base::roles::LAST_OWNER;
    }
}

pub mod realtime {
    pub use yunbase_api::realtime::by_rules;
    pub use yunbase_realtime::*;
}

pub mod router {
    pub use yunbase_base::transact::TransactionCall;
    pub use yunbase_router::*;
}

pub mod rules {
    pub use yunbase_api::rules as service;
    pub use yunbase_rules::*;

    #[deprecated(note = "renamed to `Principal`")]
    pub type Asker<'a> = Principal<'a>;

    pub mod enforce {
        pub use yunbase_rules::enforce::*;

        #[deprecated(note = "renamed to `Principal`")]
        pub type Asker<'a> = Principal<'a>;
    }
}

pub mod seal {
    pub use yunbase_base::signed_token::*;

    #[deprecated(note = "renamed to `TokenSigner`")]
    pub type Seal = TokenSigner;
}

pub mod storage {
    pub use yunbase_api::storage as service;
    pub use yunbase_base::system_store::Scope;
    pub use yunbase_files::*;

    #[deprecated(note = "renamed to `FileService`")]
    pub type FileDoor = FileService;

    pub mod door {
        pub use yunbase_files::file_service::*;

        #[deprecated(note = "renamed to `FileService`")]
        pub type FileDoor = FileService;
    }

    pub mod s3 {
        pub use yunbase_s3::*;

        #[deprecated(note = "renamed to `S3Service`")]
        pub type S3Door = S3Service;
    }

    pub mod blobs {
        pub use yunbase_files::blobs::replica_check as audit;
        pub use yunbase_files::blobs::*;
    }

    pub mod files {
        pub use yunbase_base::system_store::Scope;
        pub use yunbase_files::files::*;
    }

    pub mod record {
        pub use yunbase_base::collections::FILES;
        pub use yunbase_files::record::*;
    }
}

pub mod transactions {
    pub use yunbase_base::transact::{Step, Transact};
    pub use yunbase_router::transactions::*;
}

pub mod surface {
    pub use yunbase_net::{client_address, cors, health, http, inside, lanes, member_origins};

    pub mod peer {
        pub use yunbase_api::peer::*;
        pub use yunbase_net::peers::{PeerAddresses, PeerAuth};

        #[deprecated(note = "renamed to `PeerAuth`")]
        pub type MemberDoor = PeerAuth;
    }
}
