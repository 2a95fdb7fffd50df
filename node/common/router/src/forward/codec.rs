//! The messages of a forwarded call, and their versioned wire format. Both ends are nodes of one cluster.
//!
//! Nodes of the previous release read the same bytes during an upgrade, so these types and those inside them may only gain variants.

use std::time::Duration;

use bincode::Options as _;
use bson::RawDocumentBuf;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use yunbase_base::call::{EndUser, Failure, ReadLevel, SessionSequence};
use yunbase_base::cluster::refresh::MapDocuments;
use yunbase_base::transact::Step;
use yunbase_docdb_core::change_log::Change;
use yunbase_docdb_core::fence::Conditions;
use yunbase_docdb_core::history::Author;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_docdb_core::{Position, raw_bson};
use yunbase_insight::traces::scans::Hint;

use crate::index_waits::Patience;
use crate::transactions::Key;

const MAGIC: u8 = 0xf0;
/// The second byte of a message. Clusters below feature level 6 have sent version 1.
const VERSION: u8 = 2;
/// A document of 16 MiB, its update and their frame.
const MESSAGE_BYTES_MAX: u64 = 40 << 20;

/// A call on its way to the leader of its group.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ForwardRequest {
    /// The environment, or the empty string with `group` for calls to a group itself.
    pub env: String,
    /// The group that the sender takes for the environment's.
    pub group: u32,
    /// What to do there.
    pub body: ForwardBody,
    /// What a write or a commit is held to.
    pub conditions: Conditions,
    /// Who makes a write, for the history. It grants nothing.
    pub author: Option<Author>,
    /// A hash of the end user that the request runs for, if any. It grants nothing.
    pub requester: Option<u64>,
    /// Whether its search may stop for an index.
    pub patience: Patience,
    /// Exactly-once name; always present for calls that change something.
    pub session: Option<SessionSequence>,
    /// Time left when the sender sent it.
    pub remaining_ms: u64,
    /// For logs and errors.
    pub request_id: String,
}

/// What is forwarded.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ForwardBody {
    /// A mutating operation.
    Write(Op),
    /// A new exactly-once session in the group.
    OpenSession,
    /// A read that the sender cannot serve, because it holds no replica of the group or wants the leader's lease.
    Read {
        /// A read operation.
        op: Op,
        /// How fresh it must be.
        level: ReadLevel,
    },
    /// A step of a transaction that lives on the node that this is sent to, whatever it leads.
    Transaction {
        /// Its id.
        id: String,
        /// What to do.
        step: Step,
        /// The caller, as authenticated by the sending node; `None` for an administrator.
        user: Option<EndUser>,
    },
    /// The first result of a watch that the sender serves without a replica.
    Watch {
        /// Where.
        collection: String,
        /// What.
        find: FindOp,
        /// The time that the query sees.
        now_ms: i64,
    },
    /// What such a watch follows.
    Changes {
        /// Changes behind here.
        after: Position,
        /// Most changes.
        count_max: u32,
        /// Most bytes; one change may be larger.
        bytes_max: u32,
    },
    /// A request to the queues of the node that this is sent to.
    Turns(TurnRequest),
    /// Asks the leader why the request with the same environment and id is slow.
    ScanHint {
        /// Whether its scan also stops, because its caller has ended.
        stops_scan: bool,
    },
    /// Asks any replica of group 0 for the cluster map.
    Map {
        /// The position of the sender's map.
        after: Position,
    },
}

/// A request to the queues of contended documents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TurnRequest {
    /// Waits for the turn on each contended document.
    Take {
        /// Who waits.
        transaction: Key,
        /// In ascending order.
        documents: Vec<Key>,
        /// The longest wait.
        wait: Duration,
    },
    /// Ends the turns of a transaction.
    Leave {
        /// Who leaves.
        transaction: Key,
        /// The documents that it has written.
        written: Vec<Key>,
        /// Whether it has lost a conflict, which makes them contended.
        is_conflict: bool,
    },
}

/// What came of it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ForwardResponse {
    /// Done.
    Replied(OpReply),
    /// A session was opened.
    SessionOpened {
        /// Its id.
        session: u64,
    },
    /// This node does not lead the group; nothing happened.
    NotLeader {
        /// The leader, where known.
        leader: Option<u64>,
    },
    /// It failed.
    Failed(Failure),
    /// The first result of a watch.
    Watched {
        /// The documents.
        #[serde(with = "raw_bson::vec")]
        documents: Vec<RawDocumentBuf>,
        /// The last change that they reflect.
        position: Position,
    },
    /// Changes in order.
    Changes {
        /// Each with its position.
        changes: Vec<(Position, Change)>,
        /// Resume after this position.
        next: Position,
        /// There are more.
        has_more: bool,
    },
    /// The change log no longer reaches back so far.
    TooOld {
        /// The smallest position that can be resumed after.
        oldest: Position,
    },
    /// The answer of the queues.
    Turns {
        /// Whether the transaction has queued.
        has_queued: bool,
    },
    /// What a slow request scans, if that is known.
    ScanHint(Option<Hint>),
    /// The cluster map.
    Map {
        /// Whether the sender and its map had every change that was acknowledged before the request.
        is_confirmed: bool,
        /// `None` unless it is newer than the map of the node that asked.
        newer: Option<MapDocuments>,
    },
}

impl From<Failure> for ForwardResponse {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

fn options() -> impl bincode::Options {
    bincode::DefaultOptions::new().with_fixint_encoding().reject_trailing_bytes().with_limit(MESSAGE_BYTES_MAX)
}

/// Encodes a message with its envelope.
pub(super) fn encode<T: Serialize>(message: &T) -> Result<Vec<u8>, String> {
    let mut bytes = vec![MAGIC, VERSION];
    options()
        .serialize_into(&mut bytes, message)
        .map_err(|error| format!("failed to encode a forwarded call: {error}"))?;
    Ok(bytes)
}

/// Decodes a message; refuses other versions, damage and trailing bytes.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    match bytes {
        [MAGIC, VERSION, body @ ..] => {
            options().deserialize(body).map_err(|error| format!("failed to decode a forwarded call: {error}"))
        }
        [MAGIC, found, ..] => Err(format!(
            "a node has forwarded a call in version {found}, but the leader reads only version {VERSION}; start every node with the same release"
        )),
        _ => Err("not a forwarded call".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_round_trip_and_garbage_is_refused() {
        let request = ForwardRequest {
            env: "demo".into(),
            group: 3,
            body: ForwardBody::Write(Op::CreateCollection { collection: "todo".into() }),
            conditions: Conditions::default(),
            author: Some(Author::new("key:AK".into(), b"r")),
            requester: Some(5),
            patience: Patience::None,
            session: Some(SessionSequence { session: 7, sequence: 9 }),
            remaining_ms: 100,
            request_id: "r".into(),
        };
        let (bytes, read) = (encode(&request).unwrap(), decode::<ForwardRequest>);
        assert_eq!(read(&bytes).unwrap(), request);
        assert!(read(&[&bytes[..], &[0]].concat()).is_err());
        assert!(read(&bytes[..bytes.len() - 1]).is_err());
        assert!(read(&[&[MAGIC, 1], &bytes[2..]].concat()).is_err());
        assert!(read(&[]).is_err());
    }
}
