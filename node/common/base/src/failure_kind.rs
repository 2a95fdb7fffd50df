//! What code decides by where the code of a [`Failure`](crate::call::Failure) says too little. Nothing may decide by its message.
//!
//! Add a kind only for an error on which something branches, and set it where the error is made. A kind can be absent, as when a
//! stored outcome is replayed, so the branch for no kind must be a safe one.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use yunbase_docdb_core::ErrorKind;

/// A kind travels in a header beside its message, and is kept in each failed span.
const JSON_BYTES_MAX: usize = 2 << 10;

/// The kind of a failure, with its parameters.
///
/// Forwarded calls carry it as bincode, so append variants, and use no serde attribute that bincode lacks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// An error of the database or its access rules.
    Database(ErrorKind),
    /// A query has run into a limit, and the message has the command that creates its index.
    IndexAdvised {
        /// The collection that lacks the index.
        collection: String,
    },
    /// The storage rules refuse access to a file. Private files and expired links have the same code.
    FileRules,
    /// A switch or a quota of the environment's policy refuses the request.
    Policy {
        /// Its name.
        setting: String,
    },
    /// An invoke rule refuses a call.
    InvokeRule {
        /// The function that was called.
        function: String,
        /// The message without the way to allow the call.
        problem: String,
    },
    /// A function's list of callers lacks an entry.
    CallerUnlisted {
        /// The function that has the list.
        function: String,
        /// The entry that would admit the call.
        entry: String,
        /// Whether the call could pass for one of WeChat's, so that nothing should advise admitting it.
        may_be_forged: bool,
    },
    /// The call is for a function that is built into the vendor's service. No deploy adds it.
    BuiltInFunction,
    /// A function may not connect to a destination.
    Blocked(Blocked),
    /// The gateway has refused the request before any handler saw it.
    Overloaded,
    /// No node can run functions.
    NoNodeRuns,
    /// A deploy is refused because of these functions. The list may be incomplete.
    FunctionsRefused(Vec<RefusedFunction>),
    /// The request names no environment, or one that does not exist.
    EnvironmentUnknown,
    /// The request has no credentials.
    CredentialsMissing,
    /// The session of a token has ended.
    SessionEnded,
    /// The change would leave the cluster without an owner.
    LastOwner,
    /// WeChat does not accept the server's IP address.
    WechatAllowlist,
    /// The Mini Program's AppSecret is missing, wrong or frozen.
    WechatSecret,
    /// WeChat does not accept the login code, as when it belongs to another AppID.
    WechatLoginCode,
    /// WeChat cannot be reached.
    WechatUnreachable,
    /// An undo or a restore would take back only a part of what a payment has led to.
    SplitsPayments,
    /// No node has a chunk that an upload was told is stored.
    ChunkVanished,
    /// A search has stopped without an effect, so that its sender can wait for an index that is being built.
    IndexPending {
        /// The collection that it would scan.
        collection: String,
        /// The name of the index.
        index: String,
    },
}

/// Why a function may not connect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Blocked {
    /// The host is not among its allowed hosts.
    HostUnlisted,
    /// The port is that for mail between servers.
    MailPort,
    /// The address is in a private network, which an operator may open.
    PrivateNetwork,
    /// The address is this machine's, the cluster's, a metadata service's or otherwise special.
    SpecialAddress {
        /// The message without the way to allow the connection.
        problem: String,
    },
}

/// A function that cannot be deployed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedFunction {
    /// Its name.
    pub name: String,
    /// Why it does not load, if that is the reason and a remedy is known.
    pub fault: Option<LoadFault>,
}

/// Why a function does not load. Workers report these in `load.js`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LoadFault {
    /// It imports this package, which it does not have.
    PackageMissing(String),
    /// It imports a file by a relative path, which it does not have.
    FileMissing,
    /// Its module does not export the handler of this name.
    HandlerMissing(String),
    /// It needs a package of the runtime, which the node lacks.
    RuntimeMissing,
}

impl FailureKind {
    /// The form for spans and gRPC metadata. It is empty, which reads as no kind, if the parameters are too long.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).ok().filter(|json| json.len() <= JSON_BYTES_MAX).unwrap_or_default()
    }

    /// The name without the parameters, such as `invoke_rule`, for the clients of end users.
    pub fn name(&self) -> String {
        match serde_json::to_value(self) {
            Ok(Value::String(name)) => name,
            Ok(Value::Object(variant)) => variant.keys().next().cloned().unwrap_or_default(),
            _ => String::new(),
        }
    }

    /// Reads [`Self::to_json`]. `None` also for a kind of a later release.
    pub fn from_json(json: impl AsRef<[u8]>) -> Option<Self> {
        serde_json::from_slice(json.as_ref()).ok()
    }
}

impl From<ErrorKind> for FailureKind {
    fn from(kind: ErrorKind) -> Self {
        Self::Database(kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_survives_both_of_its_encodings() {
        let refused = RefusedFunction { name: "pay".into(), fault: Some(LoadFault::PackageMissing("axios".into())) };
        for kind in [
            FailureKind::LastOwner,
            ErrorKind::DuplicateKey { index: "电话".into() }.into(),
            FailureKind::FunctionsRefused(vec![refused]),
        ] {
            assert_eq!(FailureKind::from_json(kind.to_json()), Some(kind.clone()));
            assert_eq!(bincode::deserialize::<FailureKind>(&bincode::serialize(&kind).unwrap()).unwrap(), kind);
        }
    }

    #[test]
    fn the_chaos_harness_finds_its_kinds() {
        assert_eq!(FailureKind::ChunkVanished.to_json(), r#""chunk_vanished""#);
        assert_eq!(FailureKind::from(ErrorKind::IndexCorrupt).to_json(), r#"{"database":"index_corrupt"}"#);
    }

    #[test]
    fn the_name_has_no_parameters() {
        assert_eq!(FailureKind::SessionEnded.name(), "session_ended");
        assert_eq!(FailureKind::Policy { setting: "sign_up".into() }.name(), "policy");
    }

    #[test]
    fn an_unknown_or_oversized_kind_reads_as_none() {
        let long = FailureKind::Policy { setting: "a".repeat(JSON_BYTES_MAX) };
        assert_eq!(FailureKind::from_json(long.to_json()), None);
        assert_eq!(FailureKind::from_json(r#"{"of_a_later_release":{}}"#), None);
    }
}
