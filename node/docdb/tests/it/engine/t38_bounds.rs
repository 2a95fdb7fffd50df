//! What one request can make every replica hold in memory has an end, and ends no more than that request.

use bson::{Bson, Document, doc};
use yunbase_docdb::ErrorCode;
use yunbase_docdb::op::{IndexOptions, Op, UpdateOp};

use super::harness::{index_spec, memory, raw, update};

#[test]
fn a_long_text_is_not_copied_for_each_element_beside_it() {
    let db = memory();
    db.create("c");
    db.index("c", &[("tags", false), ("text", false)], false).unwrap();
    let tagged = |bytes: usize| {
        let tags: Vec<Bson> = (0..10_000).map(Bson::Int32).collect();
        doc! { "_id": 1, "tags": tags, "text": "x".repeat(bytes) }
    };
    // Too long for one key, and short enough for one but not for ten thousand.
    for bytes in [5_000_000, 10_000] {
        let refused = db.insert("c", &[tagged(bytes)]).unwrap_err();
        assert_eq!(refused.code, ErrorCode::ExceedSize, "{bytes}");
    }
    db.insert("c", &[tagged(100)]).unwrap();
    assert_eq!(db.count("c", doc! { "tags": 77 }), 1);
}

#[test]
fn arrays_are_padded_by_so_much_in_all() {
    let db = memory();
    db.create("c");
    db.insert("c", &[doc! { "_id": 1, "a": [] }]).unwrap();
    let far: Document = (1..=1000).map(|step| (format!("a.{}", step * 90_000), Bson::Int32(1))).collect();
    let refused = db.update("c", update(doc! { "_id": 1 }, doc! { "$set": far }));
    assert_eq!(refused.unwrap_err().code, ErrorCode::RequestFailed);
    let near = update(doc! { "_id": 1 }, doc! { "$set": { "a.2": 1, "a.4": 1 } });
    assert_eq!(db.update("c", near), Ok((1, 1)));
}

#[test]
fn a_write_to_many_large_documents_takes_several_steps() {
    let db = memory();
    db.create("c");
    let documents: Vec<_> = (0..30).map(|id| doc! { "_id": id, "a": 1, "text": "x".repeat(1_000_000) }).collect();
    db.insert("c", &documents).unwrap();
    for is_indexed in [false, true] {
        if is_indexed {
            db.index("c", &[("a", false)], false).unwrap();
            db.finish_builds();
        }
        let before = db.log_index.load(std::sync::atomic::Ordering::Relaxed);
        let all = UpdateOp { multi: true, ..update(doc! { "a": 1 }, doc! { "$inc": { "n": 1 } }) };
        assert_eq!(db.update("c", all), Ok((30, 30)));
        let steps = db.log_index.load(std::sync::atomic::Ordering::Relaxed) - before;
        assert!(steps >= 6, "{steps} steps");
        let times = 1 + i32::from(is_indexed);
        assert_eq!(db.count("c", doc! { "n": times }), 30);
    }
}

#[test]
fn definitions_of_indexes_are_short() {
    let db = memory();
    db.create("c");
    let long = "x".repeat(2000);
    let refused = db.index("c", &[(&long, false)], false).unwrap_err();
    assert_eq!(refused.code, ErrorCode::InvalidParam);
    let partial = db.write(Op::CreateIndexWith {
        collection: "c".into(),
        index: index_spec(&[("a", false)], false),
        options: IndexOptions { partial: raw(&doc! { "a": "x".repeat(100_000) }), ..IndexOptions::default() },
    });
    assert_eq!(partial.unwrap_err().code, ErrorCode::InvalidParam);
}
