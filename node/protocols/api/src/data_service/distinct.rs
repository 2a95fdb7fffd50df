//! The distinct values of a field, computed by an aggregation.

use bson::{RawDocumentBuf, cstr, doc};
use yunbase_base::call::{Failure, malformed};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_protocol::proto;

use super::bulk::invalid;
use super::wire;

/// Each name adds stages with the path up to it, so their size grows with the square of the length.
const PATH_BYTES_MAX: usize = 1024;

/// The aggregation whose only document lists the values. One document holds more of them than a result has documents.
pub(super) fn aggregation(distinct: proto::Distinct) -> Result<Op, Failure> {
    let proto::Distinct { collection, path, filter } = distinct;
    if path.len() > PATH_BYTES_MAX || path.split('.').any(|name| name.is_empty() || name.starts_with('$')) {
        return Err(invalid(format!("`{path:.80}` is not the path of a field; use names separated by dots")));
    }
    let mut stages = Vec::new();
    for (end, _) in path.match_indices('.') {
        let parent = &path[..end];
        stages.push(doc! { "$unwind": format!("${parent}") });
        // A path does not lead through an array directly inside an array.
        stages.push(doc! { "$match": { parent: { "$not": { "$type": "array" } } } });
    }
    let (path, field) = (path.as_str(), format!("${path}"));
    stages.extend([
        // This keeps a null, and turns an empty array into a missing field.
        doc! { "$unwind": { "path": &field, "preserveNullAndEmptyArrays": true } },
        doc! { "$match": { path: { "$exists": true } } },
        doc! { "$group": { "_id": &field } },
        doc! { "$sort": { "_id": 1 } },
        doc! { "$group": { "_id": null, "values": { "$push": "$_id" } } },
    ]);
    let mut matching = RawDocumentBuf::new();
    matching.append(cstr!("$match"), wire::document("filter", filter)?);
    let mut pipeline = vec![matching];
    for stage in &stages {
        pipeline.push(RawDocumentBuf::try_from(stage).map_err(malformed)?);
    }
    Ok(Op::Aggregate { collection, pipeline, seed: 0 })
}

/// Turns the result of that aggregation into `{"": value}` for each value.
pub(super) fn values(reply: OpReply) -> Result<OpReply, Failure> {
    let OpReply::Found { documents: lists, next } = reply else {
        return Ok(reply);
    };
    let mut documents = Vec::new();
    for list in &lists {
        for value in list.get_array("values").map_err(malformed)? {
            let mut wrapped = RawDocumentBuf::new();
            wrapped.append(cstr!(""), value.map_err(malformed)?);
            documents.push(wrapped);
        }
    }
    Ok(OpReply::Found { documents, next })
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use bson::{Bson, Document, bson};
    use yunbase_base::call::{Call, Caller, Execute as _, ReadLevel};
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;

    async fn run(fixture: &Fixture, op: Op) -> OpReply {
        let call = Call {
            caller: Caller::System,
            env: ENV.to_owned(),
            op,
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: Instant::now() + Duration::from_secs(60),
            request_id: String::new(),
        };
        fixture.execute(call).await.unwrap()
    }

    fn request(path: &str, filter: &Document) -> proto::Distinct {
        proto::Distinct { collection: "c".into(), path: path.into(), filter: filter.to_vec().unwrap().into() }
    }

    #[tokio::test]
    async fn arrays_contribute_their_elements_and_missing_fields_nothing() {
        let fixture = Fixture::new();
        run(&fixture, Op::CreateCollection { collection: "c".into() }).await;
        let documents = [
            doc! { "_id": 1, "tag": "b", "item": { "size": 2 } },
            doc! { "_id": 2, "tag": ["a", "b", ["c"]], "item": [{ "size": [1, 2.0] }, { "size": null }, {}] },
            doc! { "_id": 3, "tag": [], "item": [[{ "size": 9 }]] },
            doc! { "_id": 4, "item": 5 },
        ];
        let documents = documents.iter().map(|document| RawDocumentBuf::try_from(document).unwrap()).collect();
        run(&fixture, Op::Insert { collection: "c".into(), documents }).await;
        for (path, filter, expected) in [
            ("tag", doc! {}, bson!(["a", "b", ["c"]])),
            ("tag", doc! { "_id": 1 }, bson!(["b"])),
            ("item.size", doc! {}, bson!([null, 1, 2])),
            ("absent", doc! {}, bson!([])),
        ] {
            let reply = run(&fixture, aggregation(request(path, &filter)).unwrap()).await;
            let OpReply::Found { documents, .. } = values(reply).unwrap() else { panic!("no documents") };
            let found = documents.iter().map(|wrapped| Bson::try_from(wrapped.get("").unwrap().unwrap()).unwrap());
            assert_eq!(Bson::Array(found.collect()), expected, "{path}");
        }
    }

    #[test]
    fn a_malformed_path_is_refused() {
        for path in ["", "a..b", "a.", "$a", "a.$b", "a\0b"] {
            assert_eq!(aggregation(request(path, &doc! {})).unwrap_err().code, "INVALID_PARAM", "{path}");
        }
    }
}
