//! Converts between public protocol messages and operations.

use bson::{RawDocumentBuf, rawdoc};
use bytes::Bytes;
use yunbase_base::call::{Failure, ReadLevel, Retry, SessionSequence};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::ids::{DocumentIds, document_id, with_id_first};
use yunbase_docdb_core::op::{FindOp, IndexField, IndexOptions, IndexSpec, Op, OpReply, UpdateOp, ValidationLevel};
use yunbase_protocol::proto;

/// What a request asks for.
pub(super) enum DecodedOp {
    /// An operation on the environment.
    Op(Op),
    /// An exactly-once session.
    OpenSession,
}

/// Reads the operation of a request; names what is missing or malformed.
pub(super) fn decode_op(op: proto::request::Op) -> Result<DecodedOp, Failure> {
    use proto::request::Op as Wire;
    Ok(DecodedOp::Op(match op {
        Wire::OpenSession(_) => return Ok(DecodedOp::OpenSession),
        Wire::CreateCollection(op) => Op::CreateCollection { collection: op.collection },
        Wire::DropCollection(op) => Op::DropCollection { collection: op.collection },
        Wire::ListCollections(_) => Op::ListCollections,
        Wire::Insert(op) => Op::Insert { collection: op.collection, documents: inserted(op.documents)? },
        Wire::Find(op) => Op::Find { collection: op.collection.clone(), find: find(op)? },
        Wire::Count(op) => Op::Count { filter: document("filter", op.filter)?, collection: op.collection },
        Wire::Update(op) => Op::Update { collection: op.collection.clone(), update: update(op)? },
        Wire::Remove(op) => {
            Op::Remove { filter: document("filter", op.filter)?, collection: op.collection, multi: op.multi }
        }
        Wire::CreateIndex(op) => create_index(op)?,
        Wire::SetValidator(op) => Op::SetValidator {
            level: match op.level() {
                proto::ValidationLevel::Off => ValidationLevel::Off,
                proto::ValidationLevel::Warn => ValidationLevel::Warn,
                proto::ValidationLevel::Strict => ValidationLevel::Strict,
            },
            schema: document("schema", op.schema)?,
            collection: op.collection,
        },
        Wire::RenameCollection(op) => Op::RenameCollection { collection: op.collection, to: op.to },
        Wire::DropIndex(op) => Op::DropIndex { collection: op.collection, name: op.name },
        Wire::ListIndexes(op) => Op::ListIndexes { collection: op.collection },
        Wire::Aggregate(op) => Op::Aggregate {
            collection: op.collection,
            pipeline: op.pipeline.into_iter().map(|stage| document("pipeline", stage)).collect::<Result<_, _>>()?,
            seed: rand::random(),
        },
        Wire::SetAccess(op) => Op::SetAccess { access: document("access", op.access)?, collection: op.collection },
        Wire::GetAccess(op) => Op::GetAccess { collection: op.collection },
        Wire::Explain(op) => {
            use proto::explain::Op as Inner;
            let inner = match op.op.ok_or_else(|| missing("explain.op"))? {
                Inner::Find(op) => proto::request::Op::Find(op),
                Inner::Count(op) => proto::request::Op::Count(op),
                Inner::Update(op) => proto::request::Op::Update(op),
                Inner::Remove(op) => proto::request::Op::Remove(op),
                Inner::Aggregate(op) => proto::request::Op::Aggregate(op),
            };
            match decode_op(inner)? {
                DecodedOp::Op(op) => Op::Explain(Box::new(op)),
                DecodedOp::OpenSession => return Err(missing("explain.op")),
            }
        }
    }))
}

/// Refuses a write whose filter or update is absent. In JSON that is also what `null` and an undefined variable become, and the empty
/// document that it would stand for matches everything.
pub(super) fn check_explicit(op: &proto::request::Op) -> Result<(), Failure> {
    use proto::request::Op as Wire;
    match op {
        Wire::Update(proto::Update { filter, .. }) | Wire::Remove(proto::Remove { filter, .. })
            if filter.is_empty() =>
        {
            let message = "`filter` is missing or null; to match all documents, send `{}`";
            Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never))
        }
        Wire::Update(update) if update.update.is_empty() => Err(missing("update")),
        _ => Ok(()),
    }
}

fn create_index(op: proto::CreateIndex) -> Result<Op, Failure> {
    let mut places = (0..).zip(&op.fields).filter(|(_, field)| field.geo);
    let geo = places.next().map(|(at, _)| at);
    if places.next().is_some() {
        return Err(Failure::new(ErrorCode::InvalidParam, "an index may have at most one GeoJSON field", Retry::Never));
    }
    let index = IndexSpec {
        name: op.name,
        fields: op
            .fields
            .into_iter()
            .map(|field| IndexField { path: field.path, descending: field.descending })
            .collect(),
        unique: op.unique,
    };
    let options = IndexOptions {
        sparse: op.sparse,
        partial: document("partial", op.partial)?,
        expire_after_seconds: op.expire_after_seconds,
        geo,
    };
    let collection = op.collection;
    Ok(if options == IndexOptions::default() {
        Op::CreateIndex { collection, index }
    } else {
        Op::CreateIndexWith { collection, index, options }
    })
}

fn find(op: proto::Find) -> Result<FindOp, Failure> {
    Ok(FindOp {
        filter: document("filter", op.filter)?,
        projection: document("projection", op.projection)?,
        sort: document("sort", op.sort)?,
        skip: op.skip,
        limit: op.limit.filter(|limit| *limit != 0),
        after: op.after.to_vec(),
    })
}

fn update(op: proto::Update) -> Result<UpdateOp, Failure> {
    Ok(UpdateOp {
        filter: document("filter", op.filter)?,
        update: document("update", op.update)?,
        replace: op.replace,
        upsert: op.upsert,
        multi: op.multi,
        return_document: op.return_document,
        sort: document("sort", op.sort)?,
        upsert_id: if op.upsert { document_id(now_ms()) } else { String::new() },
    })
}

/// Reads an operation on documents that is part of a bulk write or a transaction. For `is_single`, see [`check_explicit`].
pub(super) fn decode_part(op: proto::request::Op, is_single: bool) -> Result<Op, Failure> {
    if is_single {
        check_explicit(&op)?;
    }
    match decode_op(op)? {
        DecodedOp::Op(op) => Ok(op),
        DecodedOp::OpenSession => Err(no_operation()),
    }
}

/// The exactly-once name of a write, if the caller has a session.
pub(super) fn session(session: u64, sequence: u64) -> Option<SessionSequence> {
    (session != 0).then_some(SessionSequence { session, sequence })
}

pub(super) fn no_operation() -> Failure {
    Failure::new(ErrorCode::InvalidAction, "the request specifies no operation that this node supports", Retry::Never)
}

fn missing(member: &str) -> Failure {
    Failure::new(ErrorCode::InvalidParam, format!("`{member}` is missing"), Retry::Never)
}

/// A BSON document; absent bytes mean the empty one.
pub(crate) fn document(member: &str, bytes: Bytes) -> Result<RawDocumentBuf, Failure> {
    if bytes.is_empty() {
        return Ok(RawDocumentBuf::new());
    }
    RawDocumentBuf::from_bytes(bytes.into()).map_err(|error| {
        Failure::new(ErrorCode::InvalidParam, format!("`{member}` is not a BSON document: {error}"), Retry::Never)
    })
}

/// The documents of an insert, each with `_id` first. Generated ids ascend in the order of the documents.
fn inserted(documents: Vec<Bytes>) -> Result<Vec<RawDocumentBuf>, Failure> {
    let mut documents: Vec<RawDocumentBuf> =
        documents.into_iter().map(|bytes| document("documents", bytes)).collect::<Result<_, _>>()?;
    let (mut ids, now_unix_ms) = (DocumentIds::default(), now_ms());
    for document in &mut documents {
        *document = with_id_from(std::mem::take(document), || ids.next(now_unix_ms));
    }
    Ok(documents)
}

/// A malformed document does not count: the database refuses it with a precise message.
fn lacks_id(document: &RawDocumentBuf) -> bool {
    matches!(document.get("_id"), Ok(None))
}

/// Makes `_id` the first field of a document, and generates one if it is missing.
pub fn with_id(document: RawDocumentBuf) -> RawDocumentBuf {
    with_id_from(document, || document_id(now_ms()))
}

fn with_id_from(document: RawDocumentBuf, new_id: impl FnOnce() -> String) -> RawDocumentBuf {
    if !lacks_id(&document) {
        return with_id_first(&document).unwrap_or(document);
    }
    let head = rawdoc! { "_id": new_id() };
    let (head, body) = (head.as_bytes(), document.as_bytes());
    let mut bytes = Vec::with_capacity(head.len() + body.len());
    bytes.extend_from_slice(&head[..head.len() - 1]);
    bytes.extend_from_slice(&body[4..]);
    let length = i32::try_from(bytes.len()).unwrap_or(i32::MAX);
    bytes[..4].copy_from_slice(&length.to_le_bytes());
    RawDocumentBuf::from_bytes(bytes).unwrap_or(document)
}

/// The read level of a request.
pub(super) fn read_level(level: proto::ReadLevel) -> ReadLevel {
    match level {
        proto::ReadLevel::Linearizable => ReadLevel::Linearizable,
        proto::ReadLevel::Lease => ReadLevel::Lease,
        proto::ReadLevel::Stale => ReadLevel::Stale,
    }
}

/// Encodes a reply.
pub(super) fn replied(reply: OpReply) -> proto::response::Result {
    use proto::response::Result as Wire;
    match reply {
        // No client can ask for a history here.
        OpReply::Done | OpReply::History(_) => Wire::Done(proto::Done {}),
        OpReply::Inserted { ids } => Wire::Inserted(proto::Inserted { ids: ids.into_iter().map(bytes).collect() }),
        OpReply::Found { documents, next } => {
            Wire::Found(proto::Found { documents: documents.into_iter().map(bytes).collect(), next: next.into() })
        }
        OpReply::Counted { count } => Wire::Counted(proto::Counted { count }),
        OpReply::Updated { matched, modified, upserted_id, document } => Wire::Updated(proto::Updated {
            matched,
            modified,
            upserted_id: upserted_id.map(bytes),
            document: document.map(bytes),
        }),
        OpReply::Removed { removed } => Wire::Removed(proto::Removed { removed }),
        OpReply::Described { documents } => {
            Wire::Described(proto::Described { documents: documents.into_iter().map(bytes).collect() })
        }
        OpReply::Positioned { reply, .. } => replied(*reply),
    }
}

/// Encodes a failure as the result of a request.
pub(super) fn failed(failure: Failure, request_id: String) -> proto::response::Result {
    proto::response::Result::Failure(encode_failure(failure, request_id))
}

pub(super) fn encode_failure(failure: Failure, request_id: String) -> proto::Failure {
    let retry = match failure.retry {
        Retry::Never => proto::Retry::Never,
        Retry::Safe => proto::Retry::Safe,
        Retry::SameSequence => proto::Retry::SameSequence,
    };
    let kind = failure.kind().map(FailureKind::to_json);
    proto::Failure {
        code: failure.code.into_owned(),
        message: failure.message,
        request_id,
        retry: retry.into(),
        hint: String::new(),
        kind,
    }
}

fn bytes(document: RawDocumentBuf) -> Bytes {
    document.into_bytes().into()
}

/// Approximate wire size of a response, for bounding a frame.
pub(super) fn size_of(response: &proto::Response) -> usize {
    match &response.result {
        Some(proto::response::Result::Found(found)) => found.documents.iter().map(Bytes::len).sum(),
        Some(proto::response::Result::Updated(updated)) => updated.document.as_ref().map_or(0, Bytes::len),
        Some(proto::response::Result::Described(described)) => described.documents.iter().map(Bytes::len).sum(),
        _ => 64,
    }
}

#[cfg(test)]
mod tests {
    use bson::RawBsonRef;

    use super::*;

    #[test]
    fn an_id_is_made_only_where_there_is_none() {
        let given = with_id(rawdoc! { "_id": 5, "a": 1 });
        assert_eq!(given, rawdoc! { "_id": 5, "a": 1 });
        let made = with_id(rawdoc! { "a": 1 });
        let Ok(Some(RawBsonRef::String(id))) = made.get("_id") else { panic!("an id of text") };
        assert_eq!(id.len(), 32);
        assert_eq!(made.iter().count(), 2);
    }

    #[test]
    fn inserted_documents_begin_with_ids_that_follow_time_and_order() {
        let before = document_id(now_ms() - 1);
        let mut sent = vec![bytes(rawdoc! { "a": 1 }); 20];
        sent.insert(7, bytes(rawdoc! { "a": 1, "_id": 5 }));
        let mut documents = inserted(sent).unwrap();
        assert_eq!(documents.remove(7), rawdoc! { "_id": 5, "a": 1 });
        let ids = documents.iter().map(|one| one.get_str("_id").unwrap());
        let ids: Vec<&str> = std::iter::once(before.as_str()).chain(ids).collect();
        assert!(ids.is_sorted_by(|left, right| left < right), "{ids:?}");
    }

    #[test]
    fn a_limit_of_zero_is_no_limit() {
        for (limit, expected) in [(Some(0), None), (None, None), (Some(1), Some(1))] {
            let op = proto::Find { limit, ..proto::Find::default() };
            assert_eq!(find(op).unwrap().limit, expected);
        }
    }

    #[test]
    fn what_is_not_bson_is_refused_by_name() {
        let wire =
            proto::request::Op::Count(proto::Count { collection: "c".into(), filter: Bytes::from_static(b"junk!") });
        let Err(failure) = decode_op(wire) else { panic!("refused") };
        assert!(failure.message.contains("filter"), "{failure}");
    }
}
