//! Checks a new or changed strict validator against the stored documents, which it would otherwise make impossible to update.
//!
//! The check is a read before the change, so apply never scans. Restores and imports of archives do not come this way.

use bson::{Bson, Document, RawDocument, doc, rawdoc};
use yunbase_base::call::{Call, Execute, Failure, ReadLevel, malformed};
use yunbase_base::system_store::raw;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};

use super::bulk::invalid;

/// How many ids a refusal names.
const IDS_MAX: u64 = 5;

/// Refuses `schema` as the strict validator of `collection` if stored documents violate it, unless it is in force already.
pub(super) async fn check(
    execute: &dyn Execute,
    call: &Call,
    collection: &str,
    schema: &RawDocument,
) -> Result<(), Failure> {
    let read = |op| execute.execute(Call { op, session: None, read_level: ReadLevel::Linearizable, ..call.clone() });
    let name = || collection.to_owned();
    let described = read(Op::DescribeCollections { collections: vec![name()] }).await?;
    let OpReply::Described { documents: described } = described else { return Ok(()) };
    let wanted = rawdoc! { "level": "strict", "schema": schema.to_owned() };
    if described.iter().all(|one| one.get_document("validator").is_ok_and(|stored| *stored == *wanted)) {
        return Ok(());
    }
    let exact = Document::try_from(schema).map_err(malformed)?;
    let mut widened = Bson::Document(exact.clone());
    widen_number_types(&mut widened);
    let mut accepted = vec![doc! { "$jsonSchema": exact }, doc! { "$jsonSchema": widened }];
    accepted.dedup();
    let filter = raw(&doc! { "$nor": accepted })?;
    let OpReply::Counted { count: count @ 1.. } =
        read(Op::Count { collection: name(), filter: filter.clone() }).await?
    else {
        return Ok(());
    };
    let find = FindOp { filter, projection: rawdoc! { "_id": 1 }, limit: Some(IDS_MAX), ..FindOp::default() };
    let mut ids = Vec::new();
    if let OpReply::Found { documents, .. } = read(Op::Find { collection: name(), find }).await? {
        for (_, id) in documents.iter().flat_map(|document| document.iter().flatten()) {
            ids.push(format!("{:.80}", Bson::try_from(id).map_err(malformed)?.to_string()));
        }
    }
    Err(invalid(format!(
        "the schema is violated by {count} of the documents in collection '{collection}', beginning with {}; correct them, or use the level `warn`",
        ids.join(", ")
    )))
}

/// Lets each `double` and `long` of a schema match whole numbers of any type. The next write converts them, and until then a
/// JavaScript client has no way to.
fn widen_number_types(value: &mut Bson) {
    match value {
        Bson::Array(schemas) => schemas.iter_mut().for_each(widen_number_types),
        Bson::Document(schema) => {
            schema.iter_mut().for_each(|(_, inner)| widen_number_types(inner));
            let mut types = match schema.get("bsonType") {
                Some(Bson::Array(types)) => types.clone(),
                other => Vec::from_iter(other.cloned()),
            };
            let [has_double, has_long] = ["double", "long"].map(|name| types.contains(&name.into()));
            if has_double || has_long {
                types.extend(["int", "long", "double"].map(Bson::from));
                schema.insert("bsonType", types);
            }
            if has_long && !has_double && !schema.contains_key("multipleOf") {
                schema.insert("multipleOf", 1);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use yunbase_base::call::Caller;
    use yunbase_base::testing::{ENV, Fixture};
    use yunbase_docdb_core::op::ValidationLevel;

    use super::*;

    fn call(op: Op) -> Call {
        Call {
            caller: Caller::System,
            env: ENV.to_owned(),
            op,
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: Instant::now() + Duration::from_secs(600),
            request_id: String::new(),
        }
    }

    #[tokio::test]
    async fn only_a_new_strict_schema_must_fit_the_stored_documents() {
        let fixture = Fixture::new();
        let run = async |op| fixture.execute(call(op)).await.unwrap();
        run(Op::CreateCollection { collection: "c".into() }).await;
        let unpriced = (1..=7).map(|id| rawdoc! { "_id": id });
        let documents = unpriced.chain([rawdoc! { "_id": 0, "price": 5 }]).collect();
        run(Op::Insert { collection: "c".into(), documents }).await;
        let checked = async |schema: &RawDocument| {
            check(&*fixture, &call(Op::ListCollections), "c", schema).await.map_err(|failure| failure.message)
        };

        let priced = rawdoc! { "required": ["price"] };
        let refusal = checked(&priced).await.unwrap_err();
        assert!(
            refusal.contains("by 7 of the documents in collection 'c', beginning with 1, 2, 3, 4, 5;"),
            "{refusal}"
        );
        assert_eq!(checked(&rawdoc! { "properties": { "price": { "minimum": 1 } } }).await, Ok(()));
        for (name, is_accepted) in [("double", true), ("long", true), ("string", false)] {
            let typed = rawdoc! { "properties": { "price": { "bsonType": name } } };
            assert_eq!(checked(&typed).await.is_ok(), is_accepted, "{name}");
        }
        run(Op::Insert { collection: "c".into(), documents: vec![rawdoc! { "_id": 8, "price": 9.5 }] }).await;
        let whole = checked(&rawdoc! { "properties": { "price": { "bsonType": "long" } } }).await.unwrap_err();
        assert!(whole.contains("beginning with 8;"), "{whole}");
        for (level, is_accepted) in [(ValidationLevel::Warn, false), (ValidationLevel::Strict, true)] {
            run(Op::SetValidator { collection: "c".into(), schema: priced.clone(), level }).await;
            assert_eq!(checked(&priced).await.is_ok(), is_accepted);
        }
    }
}
