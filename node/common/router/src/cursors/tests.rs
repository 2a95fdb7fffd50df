//! Cursors, `$out`, `$merge` and budgets, through a node that forwards to the leader.

use bson::{Document, doc};
use yunbase_base::call::Caller;
use yunbase_consensus::GroupId;
use yunbase_docdb_core::manage::{LEVEL, Management};
use yunbase_docdb_core::op::{FindOp, IndexField, IndexSpec, Op};
use yunbase_rules::testing::{find, found, insert, raw, remove};

use super::*;
use crate::user::tests::{Pair, as_admin, as_user, call, pair};

async fn filled(count: i32) -> Pair {
    let pair = pair().await;
    let raise = Management::RaiseLevel(LEVEL).into_op();
    call(&pair.near, Caller::System, raise).await.unwrap();
    as_admin(&pair.near, Op::CreateCollection { collection: "c".into() }).await;
    let documents: Vec<_> = (0..count).map(|n| doc! { "_id": n, "n": -n, "k": n % 3 }).collect();
    for documents in documents.chunks(500) {
        as_admin(&pair.near, insert("c", documents)).await;
    }
    pair
}

async fn try_as_admin(pair: &Pair, op: Op) -> Result<OpReply, Failure> {
    let key_id = "AK".into();
    call(&pair.far, Caller::Administrator { key_id }, op).await
}

fn aggregate(pipeline: &[Document]) -> Op {
    Op::Aggregate { collection: "c".into(), pipeline: pipeline.iter().map(raw).collect(), seed: 1 }
}

fn continuation(after: &[u8]) -> Op {
    let find = FindOp { after: after.to_vec(), ..FindOp::default() };
    Op::Find { collection: "c".into(), find }
}

/// The `_id`s of a page, and its token.
async fn page(pair: &Pair, op: Op) -> (Vec<i32>, Vec<u8>) {
    let OpReply::Found { documents, next } = try_as_admin(pair, op).await.unwrap() else {
        panic!("a page was expected");
    };
    (documents.iter().map(|it| it.get_i32("_id").unwrap()).collect(), next)
}

async fn all(pair: &Pair, (mut ids, mut next): (Vec<i32>, Vec<u8>)) -> Vec<i32> {
    while !next.is_empty() {
        let (more, after) = page(pair, continuation(&next)).await;
        ids.extend(more);
        next = after;
    }
    ids
}

#[tokio::test(flavor = "multi_thread")]
async fn cursors_read_one_snapshot_and_repeat_their_last_page() {
    let pair = filled(3500).await;
    let sorted = FindOp {
        filter: raw(&doc! { "$cursor": { "id": "first", "keep": true } }),
        sort: raw(&doc! { "n": 1 }),
        skip: 100,
        ..FindOp::default()
    };
    let (mut ids, token) = page(&pair, Op::Find { collection: "c".into(), find: sorted }).await;
    as_admin(&pair.near, remove("c", doc! {}, true)).await;
    let second = page(&pair, continuation(&token)).await;
    assert_eq!(page(&pair, continuation(&token)).await, second);
    ids.extend(all(&pair, second).await);
    assert_eq!(ids, (0..3400).rev().collect::<Vec<_>>());

    let shared = [doc! { "$match": { "k": 0 } }, doc! { "$cursor": { "snapshot": "first" } }];
    let first = page(&pair, aggregate(&shared)).await;
    assert_eq!(all(&pair, first).await.len(), 1167);
    for closed in [continuation(&token), aggregate(&[doc! { "$cursor": { "snapshot": "other" } }])] {
        let failure = try_as_admin(&pair, closed).await.unwrap_err();
        assert!(failure.message.contains("cursor is closed"), "{failure}");
    }
    let first = page(&pair, aggregate(&[doc! { "$cursor": true }])).await;
    assert_eq!(first, (Vec::new(), Vec::new()));
}

#[tokio::test(flavor = "multi_thread")]
async fn cursors_are_bounded_and_only_for_administrators() {
    let pair = filled(1001).await;
    let open = || find("c", doc! { "$cursor": true });
    assert!(as_user(&pair.far, "me", open()).await.is_err());
    let mut tokens = Vec::new();
    for _ in 0..SNAPSHOTS_MAX {
        tokens.push(page(&pair, open()).await.1);
    }
    let failure = try_as_admin(&pair, open()).await.unwrap_err();
    assert_eq!(failure.code, ErrorCode::ExceedRequestLimit);
    let as_position = as_user(&pair.far, "me", continuation(&tokens[0])).await;
    assert!(found(as_position.unwrap()).is_empty());
    // The end of a token continues the find without the cursor.
    assert_eq!(page(&pair, continuation(&tokens[0][48..])).await.0, [1000]);
    assert_eq!(page(&pair, continuation(&tokens[0])).await.0, [1000]);
    pair.near.router.group(GroupId(1)).unwrap().scan_threads().stop();
}

#[tokio::test(flavor = "multi_thread")]
async fn only_end_users_have_a_budget_of_documents() {
    let pair = filled(50).await;
    let access = raw(&doc! { "mode": "READONLY" });
    as_admin(&pair.near, Op::SetAccess { collection: "c".into(), access }).await;
    pair.near.router.group(GroupId(1)).unwrap().set_user_documents_examined_max(10);
    let scan = || find("c", doc! { "n": -49 });
    let failure = as_user(&pair.far, "me", scan()).await.unwrap_err();
    assert!(failure.message.contains("10 documents examined"), "{failure}");
    assert_eq!(page(&pair, scan()).await.0, [49]);
}

#[tokio::test(flavor = "multi_thread")]
async fn out_replaces_its_target_or_changes_nothing() {
    let pair = filled(2500).await;
    let out = |stage: Document| aggregate(&[stage, doc! { "$out": "t" }]);
    try_as_admin(&pair, out(doc! { "$match": { "_id": { "$gte": 300 } } })).await.unwrap();
    let fields = vec![IndexField { path: "n".into(), descending: false }];
    let index = IndexSpec { name: "n".into(), fields, unique: true };
    as_admin(&pair.near, Op::CreateIndex { collection: "t".into(), index }).await;
    let failure = try_as_admin(&pair, out(doc! { "$set": { "n": 1 } })).await.unwrap_err();
    assert_eq!(failure.code, ErrorCode::DatabaseDuplicateWrite);
    let sizes = async || {
        let OpReply::Described { documents } = as_admin(&pair.near, Op::ListCollections).await else {
            panic!("collections were expected");
        };
        documents.iter().map(|it| it.get_i64("count").unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(sizes().await, [2500, 2200]);
    try_as_admin(&pair, out(doc! { "$limit": 2 })).await.unwrap();
    assert_eq!(sizes().await, [2500, 2]);

    let failure = as_user(&pair.far, "me", out(doc! { "$limit": 1 })).await.unwrap_err();
    assert_eq!(failure.code, ErrorCode::DatabasePermissionDenied);
    for stage in [doc! { "$out": "_sys.users" }, doc! { "$merge": "_sys.$commands" }] {
        let failure = try_as_admin(&pair, aggregate(&[stage])).await.unwrap_err();
        assert_eq!(failure.code, ErrorCode::DatabasePermissionDenied);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn merge_combines_results_with_the_target() {
    let pair = filled(6).await;
    let merge = async |shape: Document, options: Document| {
        try_as_admin(&pair, aggregate(&[doc! { "$project": shape }, doc! { "$merge": options }])).await?;
        Ok::<_, Failure>(found(as_admin(&pair.near, find("t", doc! { "_id": 1 })).await).remove(0))
    };
    let by_k = |field: &str| doc! { "_id": "$k", field: "$n" };
    // Documents 1 and 4 have the key 1, and are applied in this order.
    let merged = merge(by_k("a"), doc! { "into": "t" }).await;
    assert_eq!(merged.unwrap(), doc! { "_id": 1, "a": -4 });
    let merged = merge(by_k("b"), doc! { "into": "t" }).await;
    assert_eq!(merged.unwrap(), doc! { "_id": 1, "a": -4, "b": -4 });
    let sum = vec![doc! { "$set": { "a": { "$add": ["$a", "$$new.a"] } } }];
    let merged = merge(by_k("a"), doc! { "into": "t", "whenMatched": sum }).await;
    assert_eq!(merged.unwrap(), doc! { "_id": 1, "a": -9, "b": -4 });
    let merged = merge(by_k("z"), doc! { "into": "t", "whenMatched": "keepExisting" }).await;
    assert_eq!(merged.unwrap(), doc! { "_id": 1, "a": -9, "b": -4 });
    let options = doc! { "into": "t", "whenMatched": "replace", "whenNotMatched": "discard" };
    assert_eq!(merge(doc! { "n": 1 }, options).await.unwrap(), doc! { "_id": 1, "n": -1 });
    assert_eq!(found(as_admin(&pair.near, find("t", doc! {})).await).len(), 3);
    for (options, problem) in [
        (doc! { "into": "t", "whenMatched": "fail" }, "whenMatched"),
        (doc! { "into": "t", "whenNotMatched": "fail" }, "whenNotMatched"),
        (doc! { "into": "t", "on": "n" }, "unique index"),
        (doc! { "into": "t", "let": {} }, "let"),
    ] {
        let failure = merge(doc! { "n": 1 }, options).await.unwrap_err();
        assert!(failure.message.contains(problem), "{failure}");
    }
}
