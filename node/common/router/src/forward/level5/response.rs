//! Responses as 0.6.0 sends them. Some can be read only together with their request.

use bson::{RawArrayBuf, RawDocument, RawDocumentBuf, rawdoc};
use serde::{Deserialize, Serialize};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::refresh::MapDocuments;
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::change_log::StoredChange;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::{Position, raw_bson};
use yunbase_insight::traces::scans::Hint;

use super::failure::{WireFailure, unindexed_in};
use super::operation::{plain_answer, wire_answer};
use crate::forward::codec::{ForwardBody, ForwardResponse, Version, decode, encode};

/// The message of the failure which says that a transaction has not queued.
const NOT_QUEUED: &str =
    "the transaction does not exist: it has ended, or was idle for too long; start a new transaction";

#[derive(Serialize, Deserialize)]
enum Response {
    Replied(OpReply),
    SessionOpened {
        session: u64,
    },
    NotLeader {
        leader: Option<u64>,
    },
    Failed(WireFailure),
    Watched {
        #[serde(with = "raw_bson::vec")]
        documents: Vec<RawDocumentBuf>,
        position: Position,
    },
    Changes {
        changes: Vec<(Position, StoredChange)>,
        next: Position,
        has_more: bool,
    },
    TooOld {
        oldest: Position,
    },
}

pub(in crate::forward) fn encode_response(response: ForwardResponse) -> Result<Vec<u8>, String> {
    let wire = match response {
        ForwardResponse::Replied(OpReply::History(answer)) => Response::Replied(wire_answer(&answer)?),
        ForwardResponse::Replied(reply) => Response::Replied(reply),
        ForwardResponse::SessionOpened { session } => Response::SessionOpened { session },
        ForwardResponse::NotLeader { leader } => Response::NotLeader { leader },
        ForwardResponse::Failed(failure) => Response::Failed(failure.into()),
        ForwardResponse::Watched { documents, position } => Response::Watched { documents, position },
        ForwardResponse::Changes { changes, next, has_more } => {
            let changes = changes.into_iter().map(|(position, change)| (position, change.into()));
            Response::Changes { changes: changes.collect(), next, has_more }
        }
        ForwardResponse::TooOld { oldest } => Response::TooOld { oldest },
        ForwardResponse::Turns { has_queued: true } => Response::Replied(OpReply::Done),
        ForwardResponse::Turns { has_queued: false } => {
            Response::Failed(Failure::new(ErrorCode::DatabaseTransactionNotExist, NOT_QUEUED, Retry::Never).into())
        }
        ForwardResponse::ScanHint(hint) => {
            let hint = hint.map(|hint| rawdoc! { "documents": hint.documents.cast_signed(), "text": &*hint.text });
            Response::Replied(OpReply::Described { documents: hint.into_iter().collect() })
        }
        ForwardResponse::Map { is_confirmed, newer } => wire_map(is_confirmed, newer.unwrap_or_default()),
    };
    encode(Version::Level5, &wire)
}

pub(in crate::forward) fn decode_response(bytes: &[u8], request: &ForwardBody) -> Result<ForwardResponse, String> {
    Ok(match (decode::<Response>(Version::Level5, bytes)?, request) {
        (Response::Replied(_), ForwardBody::Turns(_)) => ForwardResponse::Turns { has_queued: true },
        (Response::Failed(_), ForwardBody::Turns(_)) => ForwardResponse::Turns { has_queued: false },
        (Response::Replied(OpReply::Described { documents }), ForwardBody::ScanHint { .. }) => {
            ForwardResponse::ScanHint(documents.first().and_then(|hint| plain_hint(hint)))
        }
        (Response::Watched { documents, position }, ForwardBody::Map { .. }) => {
            plain_map(&documents, position).ok_or("failed to decode a forwarded cluster map")?
        }
        (
            Response::Replied(OpReply::Described { documents }),
            ForwardBody::Read { op: Op::History { request, .. }, .. },
        ) => ForwardResponse::Replied(plain_answer(request, &documents)?),
        (Response::Replied(reply), _) => ForwardResponse::Replied(reply),
        (Response::SessionOpened { session }, _) => ForwardResponse::SessionOpened { session },
        (Response::NotLeader { leader }, _) => ForwardResponse::NotLeader { leader },
        (Response::Failed(failure), _) => ForwardResponse::Failed(failure.into()),
        (Response::Watched { documents, position }, _) => ForwardResponse::Watched { documents, position },
        (Response::Changes { changes, next, has_more }, _) => {
            // 0.6.0 does not send whether triggers see a change. They read only the replica of their own node.
            let changes = changes.into_iter().map(|(position, change)| (position, change.into_change(true)));
            ForwardResponse::Changes { changes: changes.collect(), next, has_more }
        }
        (Response::TooOld { oldest }, _) => ForwardResponse::TooOld { oldest },
    })
}

fn plain_hint(hint: &RawDocument) -> Option<Hint> {
    let (documents, text) = (hint.get_i64("documents").ok()?.unsigned_abs(), hint.get_str("text").ok()?);
    Some(Hint { documents, text: text.into(), unindexed: unindexed_in(text) })
}

/// The map is sent as the first result of a watch: a header, and one document for each collection.
fn wire_map(is_confirmed: bool, map: MapDocuments) -> Response {
    let mut documents = vec![rawdoc! { "confirmed": is_confirmed }];
    for (name, records) in map.collections {
        documents.push(rawdoc! { "name": name, "records": RawArrayBuf::from_iter(records) });
    }
    Response::Watched { documents, position: map.position }
}

fn plain_map(documents: &[RawDocumentBuf], position: Position) -> Option<ForwardResponse> {
    let (header, collections) = documents.split_first()?;
    let mut map = MapDocuments { position, ..MapDocuments::default() };
    for collection in collections {
        let mut records: Vec<RawDocumentBuf> = Vec::new();
        for record in collection.get_array("records").ok()? {
            records.push(record.ok()?.as_document()?.to_owned());
        }
        map.collections.insert(collection.get_str("name").ok()?.to_owned(), records);
    }
    let newer = (!collections.is_empty()).then_some(map);
    Some(ForwardResponse::Map { is_confirmed: header.get_bool("confirmed").ok()?, newer })
}
