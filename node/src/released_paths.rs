//! The public module paths of release 0.1.0, re-exported from the crates that now contain the code.

#![allow(missing_docs, reason = "each item is documented where it is defined")]

pub use yunbase_base::{
    call, direct_io, durable_file, identity, scan_threads, seal, spill, threads,
};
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
    pub use yunbase_base::functions::call::FunctionDoor;
    pub use yunbase_gateway::*;
    pub use yunbase_net::large::LargeRequests;
    pub use yunbase_net::limits::Limits;
}

pub mod group_runtime {
    pub use yunbase_base::call::RESOURCE_INSUFFICIENT;
    pub use yunbase_router::group_runtime::*;
}

pub mod insight {
    pub use crate::api::insight::service::InsightService;
    pub use yunbase_insight::*;
}

pub mod operators {
    pub use yunbase_auth::grpc as door;
    pub use yunbase_auth::operators::*;
    pub use yunbase_base::roles;

    pub mod manage {
        pub use yunbase_auth::operators::manage::*;
        pub use yunbase_base::roles::LAST_OWNER;
    }
}

pub mod realtime {
    pub use crate::api::realtime::by_rules;
    pub use yunbase_realtime::*;
}

pub mod router {
    pub use yunbase_base::transact::TransactionCall;
    pub use yunbase_router::*;
}

pub mod rules {
    pub use crate::api::rules as service;
    pub use yunbase_rules::*;
}

pub mod storage {
    pub use crate::api::storage as service;
    pub use yunbase_base::system_store::Scope;
    pub use yunbase_files::*;
    pub use yunbase_s3 as s3;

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
