//! Tests of the tokenizer, text searches and scores.

use std::assert_matches;

use bson::{Document, doc};

use super::tokens::{Normalized, Tokenizer};
use crate::fixture::{COLLECTION, Fixture, aggregate_op, count_op, find, find_op, raw};
use crate::op::{FindOp, IndexOptions, Op, OpReply, UpdateOp};

fn text_index(db: &Fixture, name: &str) -> crate::Result<()> {
    db.index(name, &doc! { "$text.title": 1, "$text.tags": 1 }, false, IndexOptions::default())
}

fn posts() -> Fixture {
    let db = Fixture::with(&[
        doc! { "_id": 1, "title": "北京全聚德烤鸭店", "tags": ["美食", "Beijing"] },
        doc! { "_id": 2, "title": "北京烤鸭" },
        doc! { "_id": 3, "title": "全新iPhone15手机，北京自提", "tags": "phones" },
        doc! { "_id": 4, "title": "Café au lait, not a phone" },
        doc! { "_id": 5, "title": 7 },
        doc! { "_id": 6, "title": "南京盐水鸭" },
    ]);
    text_index(&db, "text").unwrap();
    db
}

fn search(text: &str) -> Document {
    doc! { "$text": { "$search": text } }
}

fn ids(documents: &[Document]) -> Vec<i32> {
    documents.iter().map(|it| it.get_i32("_id").unwrap()).collect()
}

#[test]
fn tokens_of_version_1_never_change() {
    let text = Normalized::new("全新ｉPhone15手机, Café ŁÓDŹ Straße Привет nǚ 鸭! すし");
    let expected =
        ["全新", "新", "iphone15", "手机", "机", "cafe", "lodz", "straße", "привет", "nu", "鸭", "すし", "し"];
    assert_eq!(text.indexed().collect::<Vec<_>>(), expected);
    let mut hasher = blake3::Hasher::new();
    for c in '\0'..=char::MAX {
        for token in Normalized::new(&format!("a{c}中")).indexed() {
            hasher.update(token.as_bytes()).update(b" ");
        }
    }
    assert_eq!(&hasher.finalize().to_hex()[..16], "73ff1d7c11ec0552");
}

#[test]
fn tokens_of_split_words_never_change() {
    let text = Tokenizer::SplitWords.normalize("小米１４Pro, 330ml é2é ту154 a-1");
    let tokens: Vec<_> = text.indexed().collect();
    assert_eq!(tokens.join(" "), "小米 米 14 pro 330 ml e 2 e ту 154 a 1");
}

/// Products with a text index that was created at a feature level.
fn products(level: u32) -> Fixture {
    let db = Fixture::at_level_zero();
    db.raise_level_to(level);
    db.create(COLLECTION);
    db.insert(&[
        doc! { "_id": 1, "title": "iPhone15手机壳" },
        doc! { "_id": 2, "title": "华为Mate60手机" },
        doc! { "_id": 3, "title": "可乐330ml" },
        doc! { "_id": 4, "title": "小米14Pro" },
        doc! { "_id": 5, "title": "iPhone 14, 15 W" },
        doc! { "_id": 6, "title": "ab12".repeat(20) },
    ]);
    text_index(&db, "text").unwrap();
    db
}

fn found(db: &Fixture, text: &str) -> Vec<i32> {
    let op = find_op(find(&search(text), &doc! {}, 0, None));
    ids(&db.documents(&op).unwrap())
}

#[test]
fn a_change_between_letters_and_digits_ends_a_token() {
    let db = products(2);
    for (text, expected) in [
        ("iphone", vec![1, 5]),
        ("mate", vec![2]),
        ("Mate 60", vec![2]),
        ("\"Mate 60\"", vec![2]),
        ("330", vec![3]),
        ("33", vec![]),
        ("\"小米14\"", vec![4]),
        ("iPhone15", vec![1]),
        ("iPhone14", vec![5]),
        ("iPhone14 iPhone15 330ml 14pro", vec![1, 3, 4, 5]),
        ("iphone -iPhone15", vec![5]),
        (&"ab12".repeat(20), vec![6]),
    ] {
        assert_eq!(found(&db, text), expected, "{text}");
    }
}

#[test]
fn an_index_of_level_1_keeps_whole_words_until_it_is_created_again() {
    let db = products(1);
    db.raise_level();
    db.insert(&[doc! { "_id": 7, "title": "Mate60" }]);
    assert_eq!(found(&db, "mate60"), [2, 7]);
    assert_eq!(found(&db, "iphone"), [5]);
    assert!(found(&db, "mate 330 iPhone14").is_empty());
    let (collection, name) = (COLLECTION.into(), "text".into());
    db.write(Op::DropIndex { collection, name }).unwrap();
    text_index(&db, "text").unwrap();
    assert_eq!(found(&db, "mate"), [2, 7]);
}

#[test]
fn searches_find_words_and_chinese_text() {
    let db = posts();
    for (text, expected) in [
        ("烤鸭", vec![1, 2]),
        ("鸭", vec![1, 2, 6]),
        ("鸭 鸭店 京", vec![1, 2, 3, 6]),
        ("北京烤鸭", vec![1, 2, 3]),
        ("\"北京烤鸭\"", vec![2]),
        ("“北京” \"烤鸭\"", vec![1, 2]),
        ("北京 -烤鸭", vec![3]),
        ("北京 -\"全聚德\"", vec![2, 3]),
        ("IPHONE15", vec![3]),
        ("\"iphone15 手\"", vec![3]),
        ("phone", vec![4]),
        ("cafe beijing", vec![1, 4]),
        ("\"au lait\"", vec![4]),
        ("\"lait au\"", vec![]),
        ("机北", vec![]),
        ("-北京", vec![]),
        ("", vec![]),
    ] {
        let found = db.documents(&find_op(find(&search(text), &doc! {}, 0, None)));
        assert_eq!(ids(&found.unwrap()), expected, "{text}");
        let count = expected.len() as u64;
        assert_eq!(db.read(&count_op(&search(text))), Ok(OpReply::Counted { count }));
    }
    let plan = db.explain(count_op(&search("烤鸭")));
    assert_eq!(plan.get_str("stage").unwrap(), "text search");
    assert_eq!(plan.get_i64("documentsExamined").unwrap(), 2);
}

#[test]
fn results_are_ranked_by_score() {
    let db = posts();
    let score = doc! { "score": { "$meta": "textScore" } };
    let ranked = FindOp { projection: raw(&score), ..find(&search("北京烤鸭"), &score, 0, None) };
    let found = db.documents(&find_op(ranked)).unwrap();
    assert_eq!(ids(&found), [2, 1, 3]);
    assert_eq!(found[0].keys().collect::<Vec<_>>(), ["_id", "title", "score"]);
    assert!((found[0].get_f64("score").unwrap() - 2.0).abs() < 1e-9);
    let pipeline = [
        doc! { "$match": search("北京烤鸭") },
        doc! { "$match": { "$expr": { "$gt": [{ "$meta": "textScore" }, 1] } } },
        doc! { "$project": { "title": 1 } },
        doc! { "$sort": &score },
    ];
    let found = db.documents(&aggregate_op(&pipeline)).unwrap();
    assert_eq!(found, [doc! { "_id": 2, "title": "北京烤鸭" }, doc! { "_id": 1, "title": "北京全聚德烤鸭店" }]);
    let grouped = [doc! { "$match": search("鸭") }, doc! { "$group": { "_id": 1 } }, doc! { "$sort": &score }];
    for refused in [aggregate_op(&grouped), find_op(find(&doc! {}, &score, 0, None))] {
        assert!(db.read(&refused).unwrap_err().message.contains("text score"));
    }
}

#[test]
fn writes_use_and_maintain_the_index() {
    let db = posts();
    let update = UpdateOp {
        filter: raw(&search("烤鸭")),
        update: raw(&doc! { "$set": { "title": "上海生煎" } }),
        multi: true,
        ..UpdateOp::default()
    };
    let collection = COLLECTION.into();
    let reply = db.write(Op::Update { collection, update });
    assert_matches!(reply, Ok(OpReply::Updated { modified: 2, .. }));
    assert_eq!(db.explain(count_op(&search("烤鸭"))).get_i64("keysExamined").unwrap(), 0);
    assert_eq!(db.read(&count_op(&search("生煎"))), Ok(OpReply::Counted { count: 2 }));
}

#[test]
fn unsupported_uses_are_refused_by_name() {
    let db = posts();
    let old = Fixture::at_level_zero();
    old.create(COLLECTION);
    let long = raw(&doc! { "_id": 9, "title": "a ".repeat(1 << 20) });
    let (collection, documents) = (COLLECTION.into(), vec![long]);
    let error = db.write(Op::Insert { collection, documents }).unwrap_err();
    assert_eq!(error.code, crate::ErrorCode::ExceedSize);
    let mixed = doc! { "$text.a": 1, "b": 1 };
    for (outcome, problem) in [
        (text_index(&db, "second"), "second one"),
        (text_index(&old, "text"), "feature level"),
        (db.index("mixed", &mixed, false, IndexOptions::default()), "only ascending text fields"),
        (old.read(&count_op(&search("a"))).map(drop), "needs a text index"),
        (db.read(&count_op(&doc! { "$or": [search("a")] })).map(drop), "top level"),
        (db.read(&count_op(&doc! { "$text": { "$search": "a", "$caseSensitive": true } })).map(drop), "$caseSensitive"),
        (db.read(&aggregate_op(&[doc! { "$limit": 3 }, doc! { "$match": search("a") }])).map(drop), "first '$match'"),
    ] {
        let error = outcome.unwrap_err();
        assert!(error.message.contains(problem), "{error}");
    }
}
