//! Tests of watches as callers see them, and of every condition that ends a watch.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bson::doc;
use tonic::Code;
use yunbase_auth::operators::Operators;
use yunbase_auth::operators::testing::{grant, node, origin};
use yunbase_base::call::{KeyDirectory, SecretKey};
use yunbase_base::roles::Role;
use yunbase_base::testing::Fixture as Cluster;
use yunbase_protocol::proto::ReadFeedRequest;
use yunbase_protocol::status::CODE;
use yunbase_realtime::limits::Limits;
use yunbase_realtime::testing::{ENV, Fixture, raw};

use super::*;

/// One key for all environments, until it is revoked.
#[derive(Default)]
struct Keys(AtomicBool);

impl KeyDirectory for Keys {
    fn find(&self, id: &str) -> Option<SecretKey> {
        let is_known = id == "AK" && !self.0.load(Ordering::Relaxed);
        is_known.then(|| SecretKey {
            id: id.into(),
            secret: "s".into(),
            env: None,
            session_token: None,
            expires_at_ms: None,
            is_read_only: false,
        })
    }

    fn has_env(&self, env: &str) -> bool {
        env == ENV
    }
}

/// A node with some data, the operators `root` and `ann`, and a key.
struct Stage {
    data: Arc<Fixture>,
    cluster: Arc<Cluster>,
    operators: Arc<Operators>,
    keys: Arc<Keys>,
    stop: watch::Sender<bool>,
    watches: Watches,
}

impl Stage {
    async fn new() -> Self {
        let (data, cluster, keys) = (Fixture::new(), Cluster::new(), Arc::<Keys>::default());
        let operators = node(&cluster);
        for (name, role) in [("root", Role::Owner), ("ann", Role::Developer)] {
            let grants = vec![grant(role, None)];
            operators.newcomer(&cluster, name, grants).await;
        }
        let (stop, stopping) = watch::channel(false);
        let limits = Limits::default();
        let watches = Watches {
            authenticator: Authenticator::new(keys.clone(), operators.clone()),
            realtime: Realtime::over(&data, keys.clone(), limits, stopping.clone()),
            stopping,
        };
        Self { data, cluster, operators, keys, stop, watches }
    }

    async fn open(&self, token: &str, args: WatchRequest) -> Result<Events, Status> {
        let mut request = Request::new(args);
        let authorization = format!("Bearer {token}").parse().unwrap();
        request.metadata_mut().insert("authorization", authorization);
        self.watches.open(request).await.map(Response::into_inner)
    }

    /// A watch of everything, after its first event.
    async fn opened(&self, token: &str) -> Events {
        let opened = self.open(token, all()).await;
        let mut events = opened.unwrap_or_else(|status| panic!("{status}"));
        assert!(next(&mut events).await.unwrap().first);
        events
    }
}

fn all() -> WatchRequest {
    WatchRequest { env: ENV.into(), collection: "c".into(), ..WatchRequest::default() }
}

async fn next(events: &mut Events) -> Result<WatchEvent, Status> {
    let next = tokio::time::timeout(Duration::from_secs(10), events.next());
    next.await.expect("in time").expect("a reason for the end")
}

/// The reason why a watch ended, given that it sent no further events.
async fn end(mut events: Events) -> (Code, String) {
    let status = next(&mut events).await.expect_err("the end");
    assert!(events.next().await.is_none());
    let code = status.metadata().get(CODE).unwrap();
    (status.code(), code.to_str().unwrap().to_owned())
}

#[tokio::test]
async fn the_result_comes_first_and_in_parts_and_then_what_becomes_of_it() {
    let stage = Stage::new().await;
    let text = "x".repeat(EVENT_BYTES_MAX / 3);
    let documents: Vec<_> = (0..4).map(|id| doc! { "_id": id, "text": &text }).collect();
    stage.data.insert(&documents);
    let args = WatchRequest { sort: raw(&doc! { "_id": -1 }).into_bytes().into(), limit: 4, ..all() };
    let mut events = stage.open("AK.s", args).await.unwrap_or_else(|_| panic!());
    let mut ids = Vec::new();
    for (count, more) in [(2, true), (2, false)] {
        let event = next(&mut events).await.unwrap();
        assert_eq!((event.first, event.changes.len(), event.more), (true, count, more));
        ids.extend(event.changes.into_iter().map(|change| change.id));
    }
    let id = |id: i32| Bytes::from(rawdoc! { "": id }.into_bytes());
    assert_eq!(ids, [id(3), id(2), id(1), id(0)]);

    stage.data.remove(&doc! { "_id": 2 });
    let event = next(&mut events).await.unwrap();
    assert!(!event.first && !event.more);
    let change = &event.changes[0];
    assert_eq!((change.kind(), &change.id), (Kind::Left, &id(2)));
    assert!(change.document.is_empty());
    stage.data.update(&doc! { "_id": 1 }, &doc! { "$unset": { "text": "" } });
    let event = next(&mut events).await.unwrap();
    assert_eq!(event.changes[0].kind(), Kind::Changed);
    assert_eq!(event.changes[0].document, raw(&doc! { "_id": 1 }).as_bytes());
}

#[tokio::test]
async fn nothing_reaches_whoever_may_not_read_any_more() {
    let stage = Stage::new().await;
    let ann = stage.operators.enter("ann").await;
    let root = stage.operators.enter("root").await;
    let of_ann = stage.opened(&ann.access_token).await;
    let of_root = stage.opened(&root.access_token).await;
    let of_key = stage.opened("AK.s").await;
    let (origin, viewer) = (origin(), vec![grant(Role::Viewer, None)]);
    let map = stage.cluster.map();
    let changed = stage.operators.set_grants(&origin, &map, "ann", viewer);
    changed.await.unwrap();
    let ended = stage.operators.sign_out(&origin, &root.operator);
    ended.await.unwrap();
    stage.keys.0.store(true, Ordering::Relaxed);
    stage.data.insert(&[doc! { "_id": "secret" }]);
    for (events, class, code) in [
        (of_ann, Code::PermissionDenied, "PERMISSION_DENIED"),
        (of_root, Code::Unauthenticated, "INVALID_ACCESS_TOKEN"),
        (of_key, Code::Unauthenticated, "INVALID_ACCESS_TOKEN"),
    ] {
        assert_eq!(end(events).await, (class, code.to_owned()));
    }
    let refused = stage.open(&ann.access_token, all()).await.err();
    assert_eq!(refused.unwrap().code(), Code::PermissionDenied);
}

#[tokio::test]
async fn a_result_does_not_reach_whoever_lost_the_right_while_it_was_read() {
    let stage = Stage::new().await;
    stage.data.insert(&[doc! { "_id": "secret" }]);
    let events = stage.open("AK.s", all()).await.unwrap();
    // Nothing has been sent yet: this test holds the only thread.
    stage.keys.0.store(true, Ordering::Relaxed);
    let revoked = (Code::Unauthenticated, "INVALID_ACCESS_TOKEN".to_owned());
    assert_eq!(end(events).await, revoked);
}

#[tokio::test]
async fn a_feed_begins_with_its_position_and_ends_with_its_key() {
    let stage = Stage::new().await;
    let mut request = Request::new(ReadFeedRequest { env: ENV.into(), collection: "c".into(), ..Default::default() });
    request.metadata_mut().insert("authorization", "Bearer AK.s".parse().unwrap());
    let mut events = stage.watches.open_feed(request).await.unwrap().into_inner();
    let first = events.next().await.unwrap().unwrap();
    assert!(first.changes.is_empty() && !first.position.is_empty());

    stage.data.insert(&[doc! { "_id": 1 }]);
    stage.data.update(&doc! { "_id": 1 }, &doc! { "$set": { "n": 2 } });
    let mut changes = Vec::new();
    while changes.len() < 2 {
        changes.extend(events.next().await.unwrap().unwrap().changes);
    }
    assert_eq!(changes[1].document, raw(&doc! { "_id": 1, "n": 2 }).as_bytes());
    assert!(changes[1].before.is_empty());

    stage.keys.0.store(true, Ordering::Relaxed);
    stage.data.insert(&[doc! { "_id": "secret" }]);
    let status = loop {
        match events.next().await.unwrap() {
            Ok(event) => assert!(event.changes.is_empty()),
            Err(status) => break status,
        }
    };
    assert_eq!(status.code(), Code::Unauthenticated);
}

#[tokio::test(start_paused = true)]
async fn a_quiet_watch_gives_signs_of_life_until_the_node_stops() {
    let stage = Stage::new().await;
    let mut events = stage.opened("AK.s").await;
    let event = tokio::time::timeout(SILENCE_MAX * 2, events.next()).await;
    let event = event.expect("in time").unwrap().unwrap();
    assert_eq!(event, WatchEvent::default());
    stage.stop.send_replace(true);
    let interrupted = (Code::Unavailable, "WATCH_INTERRUPTED".to_owned());
    assert_eq!(end(events).await, interrupted);
}

#[tokio::test]
async fn what_cannot_be_watched_is_refused_with_its_reason() {
    let stage = Stage::new().await;
    let args = |env: &str, collection: &str, filter: &'static [u8]| WatchRequest {
        env: env.into(),
        collection: collection.into(),
        filter: Bytes::from_static(filter),
        ..WatchRequest::default()
    };
    for (args, code) in [
        (args(ENV, "absent", b""), Code::NotFound),
        (args("elsewhere", "c", b""), Code::NotFound),
        (args(ENV, "_sys.users", b""), Code::PermissionDenied),
        (args(ENV, "c", b"junk!"), Code::InvalidArgument),
    ] {
        let refused = stage.open("AK.s", args).await.err().expect("refused");
        assert_eq!(refused.code(), code, "{refused}");
    }
    let stranger = stage.open("AK.wrong", all()).await.err();
    assert_eq!(stranger.unwrap().code(), Code::Unauthenticated);
}
