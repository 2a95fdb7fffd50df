//! Watches under rules with `get()` and `now`, with a clock and a change log that the test advances.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bson::{DateTime, Document, doc};
use futures::FutureExt as _;
use serde_json::Value;
use yunbase_base::call::Caller;
use yunbase_docdb_core::op::Op;
use yunbase_rules::Rules;
use yunbase_rules::enforce::watch::{Decision, Watcher};
use yunbase_rules::testing::{insert, remove, update_all, user};

use super::review::Environment;
use super::{Permit, Review, first_expiry};
use crate::evaluation::Evaluation;
use crate::follow::{Follower, Join};
use crate::limits::Limits;
use crate::outbox::{Next, Outbox, Subscriber, Watch};
use crate::query::{Compiled, WatchQuery};
use crate::source::ChangeSource as _;
use crate::testing::{ENV, Fixture, raw};

const IS_ACTIVE: &str = "get(`database.staff.${auth.openid}`).active == true";
const NO_RULES: &str = "";
const REFUSED: &str = "COLLECTION_PERMISSION_DENIED";
const RESUME: &str = "CHECK_EVENT";

thread_local! {
    static NOW_MS: Cell<i64> = const { Cell::new(0) };
}

struct Shop {
    bed: Arc<Fixture>,
    follower: Follower,
    outbox: Arc<Outbox>,
}

impl Shop {
    fn new() -> Self {
        NOW_MS.set(0);
        let bed = Fixture::new();
        let collection = "staff".into();
        bed.run(Op::CreateCollection { collection });
        let ann = doc! { "_id": "ann", "active": true, "until": 100, "shops": ["a"] };
        bed.run(insert("staff", &[ann]));
        let mut follower = Follower::new(bed.clone(), Arc::default());
        follower.clock = || NOW_MS.get();
        let outbox = Outbox::new(Arc::default(), Arc::default(), Arc::default());
        Self { bed, follower, outbox }
    }

    /// Admits Ann and reads her first result, as the hub does.
    fn open(&self, rule: &str, filter: &Document) -> Join {
        let (ann, limits) = (Arc::new(user("ann")), Limits::default());
        let mut query = WatchQuery {
            opened_by: Caller::User(ann.clone()),
            env: ENV.into(),
            collection: "c".into(),
            filter: raw(filter),
            restriction: raw(&doc! {}),
            sort: raw(&doc! {}),
            limit: None,
            now_ms: 0,
        };
        let access = if rule == NO_RULES {
            doc! {}
        } else {
            doc! { "mode": "CUSTOM", "rule": { "read": rule } }
        };
        let watcher = Watcher {
            user: ann.clone(),
            collection: "c".into(),
            rules: Arc::new(Rules::parse(&raw(&access)).unwrap()),
            may_be_default: rule == NO_RULES,
            filter: raw(filter),
            opened_ms: 0,
        };
        let review = Review::new(self.bed.clone(), Arc::default(), 0);
        let decided = Decision::new(watcher, 0, &Environment(&review, &query)).now_or_never();
        let decision = decided.unwrap().unwrap();
        query.restriction = decision.restriction(0).unwrap();
        let (find, late) = (query.find(100, 0), Instant::now() + Duration::from_secs(60));
        let (documents, began) = self.bed.find(&query, find, &limits, late).unwrap();
        let watch = Watch::new("w".into(), "q".into(), 1);
        let mut subscriber = Subscriber::new(watch, self.outbox.clone(), Some(ann));
        let expiry_ms = first_expiry(&decision, &documents, 0);
        subscriber.permit = (!decision.is_constant()).then(|| Permit::new(decision, expiry_ms));
        let compiled = Arc::new(Compiled::new(query).unwrap());
        let evaluation = Evaluation::new(compiled, began, documents, &limits).unwrap();
        Join { evaluation, subscriber }
    }

    fn watch(&mut self, rule: &str, filter: &Document) {
        self.follower.work(vec![self.open(rule, filter)]);
    }

    fn set(&self, collection: &str, fields: &Document) {
        self.bed.run(update_all(collection, doc! {}, doc! { "$set": fields }));
    }

    /// Follows the log at `now_ms`, and summarizes what the client gets.
    fn sent_at(&mut self, now_ms: i64) -> String {
        NOW_MS.set(now_ms);
        while self.follower.work(Vec::new()) {}
        self.follower.sweep();
        let mut words = Vec::new();
        while let Some(Next::Send(text)) = self.outbox.next().now_or_never() {
            assert!(!text.contains("secret"), "{text}");
            let message: Value = serde_json::from_str(&text).unwrap();
            let data = &message["msgData"];
            match data["events"].as_array() {
                Some(events) => words.extend(events.iter().map(|event| event["DataType"].clone())),
                None => words.push(data.get("code").unwrap_or(&message["msgType"]).clone()),
            }
        }
        Vec::from_iter(words.iter().filter_map(Value::as_str)).join(" ")
    }
}

fn rename(collection: &str, to: &str) -> Op {
    let (collection, to) = (collection.into(), to.into());
    Op::RenameCollection { collection, to }
}

#[test]
fn a_dismissed_clerk_gets_no_later_order() {
    let is_not_banned = "get(`database.banned.${auth.openid}`) == null";
    let or_own = format!("{IS_ACTIVE} || doc._openid == auth.openid");
    let collection = "staff".into();
    for (rule, dismissal) in [
        (IS_ACTIVE, remove("staff", doc! {}, true)),
        (IS_ACTIVE, update_all("staff", doc! {}, doc! { "$set": { "active": false } })),
        (IS_ACTIVE, Op::DropCollection { collection }),
        (IS_ACTIVE, rename("staff", "former")),
        (is_not_banned, rename("staff", "banned")),
        (&or_own, remove("staff", doc! {}, true)),
    ] {
        for (has_joined, has_order) in [(true, true), (true, false), (false, true)] {
            let mut shop = Shop::new();
            let mut joins = vec![shop.open(rule, &doc! {})];
            if has_joined {
                shop.follower.work(std::mem::take(&mut joins));
            }
            shop.bed.run(dismissal.clone());
            if has_order {
                shop.bed.insert(&[doc! { "_id": "secret" }]);
            }
            shop.follower.work(joins);
            assert_eq!(shop.sent_at(1), REFUSED, "{rule}, {dismissal:?}");
        }
    }
}

#[test]
fn a_watch_without_rules_gets_nothing_after_the_policy_has_closed_its_collection() {
    for has_order in [false, true] {
        let mut shop = Shop::new();
        shop.watch(NO_RULES, &doc! {});
        shop.bed.insert(&[doc! { "_id": 1, "_openid": user("ann").openid }]);
        assert_eq!(shop.sent_at(1), "add");
        shop.bed.closes.store(true, Ordering::Relaxed);
        if has_order {
            shop.bed.insert(&[doc! { "_id": "secret", "_openid": user("ann").openid }]);
        }
        assert_eq!(shop.sent_at(2), RESUME);
    }
}

#[test]
fn a_watch_ends_at_the_time_that_its_rule_names() {
    for rule in ["get(`database.staff.${auth.openid}`).until > now", "now <= 199", "!(now > 199.5)"] {
        for has_order in [false, true] {
            let mut shop = Shop::new();
            shop.watch(rule, &doc! {});
            shop.set("staff", &doc! { "until": DateTime::from_millis(200) });
            shop.bed.insert(&[doc! { "_id": 1 }]);
            assert_eq!(shop.sent_at(199), "add", "{rule}");
            if has_order {
                shop.bed.insert(&[doc! { "_id": "secret" }]);
            }
            assert_eq!(shop.sent_at(200), REFUSED, "{rule}");
        }
    }
}

#[test]
fn a_watch_goes_on_while_a_changing_restriction_allows_its_result() {
    for (filter, end) in [(doc! { "shop": "a" }, REFUSED), (doc! { "_id": 1 }, RESUME)] {
        let mut shop = Shop::new();
        shop.watch("doc.shop in get('database.staff.ann').shops", &filter);
        shop.set("staff", &doc! { "shops": ["a", "b"] });
        shop.bed.insert(&[doc! { "_id": 1, "shop": "a" }]);
        assert_eq!(shop.sent_at(1), "add");
        shop.set("staff", &doc! { "shops": ["b"] });
        assert_eq!(shop.sent_at(2), end);
    }
}

#[test]
fn a_watch_resumes_only_when_one_of_its_documents_has_expired() {
    for filter in [doc! { "_id": 1 }, doc! { "valid.until": { "$gt": 5 } }] {
        for is_changed in [false, true] {
            let mut shop = Shop::new();
            shop.bed.insert(&[doc! { "_id": 1, "valid": { "until": 50 } }]);
            shop.watch("doc.valid.until > now && now != 30", &filter);
            shop.set("c", &doc! { "valid.until": 80 });
            assert_eq!(shop.sent_at(40), "update");
            assert_eq!(shop.sent_at(79), "");
            if is_changed {
                shop.set("c", &doc! { "note": "secret" });
            }
            assert_eq!(shop.sent_at(80), RESUME);
        }
    }
}

#[test]
fn the_removal_of_a_document_that_names_an_input_is_delivered() {
    let mut shop = Shop::new();
    shop.bed.insert(&[doc! { "_id": 1, "clerk": "ann" }]);
    shop.watch("get(`database.staff.${doc.clerk}`).until > now", &doc! { "_id": 1 });
    shop.bed.remove(&doc! {});
    shop.set("staff", &doc! { "until": 200 });
    assert_eq!(shop.sent_at(150), "remove");
    assert_eq!(shop.sent_at(200), REFUSED);
}

#[test]
fn a_document_that_becomes_unreadable_leaves_without_its_new_content() {
    let mut shop = Shop::new();
    shop.bed.insert(&[doc! { "_id": 1, "clerk": "ann", "open": true }]);
    let (rule, filter) = ("doc.clerk == auth.openid", doc! { "clerk": "ann", "open": true });
    shop.watch(rule, &filter);
    shop.set("c", &doc! { "open": false });
    shop.set("c", &doc! { "open": true });
    shop.set("c", &doc! { "clerk": "bob", "note": "secret" });
    assert_eq!(shop.sent_at(1), "update update remove");
    assert!(shop.open(rule, &filter).subscriber.permit.is_none());
}

#[test]
fn a_watch_that_cannot_be_confirmed_gets_nothing_and_resumes() {
    let mut shop = Shop::new();
    shop.watch(IS_ACTIVE, &doc! {});
    shop.bed.fails_finds.store(true, Ordering::Relaxed);
    shop.set("staff", &doc! { "active": false });
    shop.bed.insert(&[doc! { "_id": "secret" }]);
    assert_eq!(shop.sent_at(1), RESUME);
}

#[test]
fn watches_share_one_read_and_need_none_until_an_input_changes() {
    let mut shop = Shop::new();
    for _ in 0..3 {
        shop.watch(IS_ACTIVE, &doc! {});
    }
    shop.bed.finds.store(0, Ordering::Relaxed);
    shop.set("staff", &doc! { "seen": 1 });
    shop.bed.run(insert("staff", &[doc! { "_id": "bob" }]));
    shop.bed.insert(&[doc! { "_id": 1 }]);
    assert_eq!(shop.sent_at(1_000_000), "add add add");
    assert_eq!(shop.bed.finds.load(Ordering::Relaxed), 0);
    shop.set("staff", &doc! { "active": false });
    assert_eq!(shop.sent_at(1_000_001), [REFUSED; 3].join(" "));
    assert_eq!(shop.bed.finds.load(Ordering::Relaxed), 1);
}
