//! Pipeline updates. The expected values are those of MongoDB 8.3.

#![allow(clippy::unwrap_used, clippy::needless_pass_by_value)]

use bson::{Bson, DateTime, Document, RawDocumentBuf, bson, doc};

use super::{Effect, Update, UpdateContext};
use crate::error::{ErrorCode, Result};

fn raw(document: &Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

fn run(before: Document, update: Document) -> Result<Effect> {
    Update::parse(&raw(&update), &UpdateContext { now_ms: 5 })?.effect(&raw(&before), false)
}

fn run_stages(stages: Bson) -> Result<Effect> {
    run(doc! { "_id": 1, "a": 1, "b": 2 }, doc! { "$pipeline": stages })
}

#[test]
fn stages_compute_the_document_and_keep_its_id() {
    for (stages, expected) in [
        (
            bson!([{ "$set": { "c": { "$add": ["$a", "$b"] } } }, { "$addFields": { "a": "$c" } }, { "$unset": "b" }]),
            doc! { "_id": 1, "a": 3, "c": 3 },
        ),
        (bson!([{ "$project": { "_id": 0, "a": 1 } }]), doc! { "_id": 1, "a": 1 }),
        (bson!([{ "$replaceWith": { "x": 1, "_id": 1 } }]), doc! { "_id": 1, "x": 1 }),
        (
            bson!([{ "$replaceRoot": { "newRoot": { "at": "$$NOW" } } }]),
            doc! { "_id": 1, "at": DateTime::from_millis(5) },
        ),
    ] {
        assert_eq!(run_stages(stages).unwrap(), Some(raw(&expected)).into());
    }
    for (stages, modified) in
        [(bson!([]), false), (bson!([{ "$set": { "a": 1 } }]), false), (bson!([{ "$unset": "_id" }]), true)]
    {
        let after = None;
        assert_eq!(run_stages(stages).unwrap(), Effect { after, modified });
    }
}

#[test]
fn invalid_pipelines_are_refused() {
    for (stages, text) in [
        (bson!([{ "$set": { "_id": 2 } }]), "immutable"),
        (bson!([{ "$replaceWith": "$a" }]), "needs an object"),
        (bson!([{ "$match": {} }]), "'$match' is not allowed"),
        (bson!([{ "$lookup": {} }]), "'$lookup' is not allowed"),
        (bson!([{}]), "one member"),
        (bson!({ "$set": { "a": 1 } }), "array of objects"),
        // MongoDB stores such a field.
        (bson!([{ "$replaceWith": { "$literal": { "$x": 1 } } }]), "'$x'"),
    ] {
        let error = run_stages(stages).unwrap_err();
        assert!(error.message.contains(text), "{error}");
    }
    for update in [doc! { "$pipeline": [], "$set": {} }, doc! { "$pipeline": [], "$arrayFilters": [{ "i": 1 }] }] {
        assert_eq!(run(doc! {}, update).unwrap_err().code, ErrorCode::InvalidParam);
    }
    let mut twice = raw(&doc! { "$pipeline": [] });
    twice.append(bson::cstr!("$pipeline"), bson::RawArrayBuf::new());
    assert!(Update::parse(&twice, &UpdateContext::default()).is_err());
}

#[test]
fn work_and_memory_are_bounded() {
    let costly = doc! { "$size": { "$map": { "input": { "$range": [0, 10_000] }, "in": "$$this" } } };
    let stages = |count| vec![doc! { "$set": { "n": &costly } }; count];
    assert!(run_stages(stages(2).into()).is_ok());
    let refused = run_stages(stages(100).into()).unwrap_err();
    assert_eq!(refused.code, ErrorCode::ExceedBudget);

    let before = doc! { "a": vec![0; 100_000], "text": "x".repeat(1 << 20) };
    let refused = run(before, doc! { "$pipeline": [{ "$set": { "a.b": "$text" } }] });
    assert_eq!(refused.unwrap_err().code, ErrorCode::ExceedSize);

    let nesting = vec![doc! { "$replaceWith": { "a": "$$ROOT" } }; 150];
    let refused = run_stages(nesting.into()).unwrap_err();
    assert!(refused.message.contains("levels"), "{refused}");
}

#[test]
fn a_pipeline_touches_every_path() {
    let update = raw(&doc! { "$pipeline": [{ "$set": { "a": 1 } }] });
    let update = Update::parse(&update, &UpdateContext::default()).unwrap();
    assert!(update.touches("_openid") && !update.is_empty());
}
