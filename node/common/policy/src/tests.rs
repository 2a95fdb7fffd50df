//! Tests of invoke rules and quotas, on an in-memory database.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use bson::rawdoc;
use yunbase_base::admission::Admission as _;
use yunbase_base::call::{Call, CallFuture, Caller, EndUser, Failure, LoginType, ReadLevel};
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::functions::results::{EXPLICIT_BYTES, KeyKind, RUNS};
use yunbase_base::policy::Preset;
use yunbase_base::testing::{ENV, Fixture};
use yunbase_docdb_core::op::{Op, OpReply, UpdateOp};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(5);
const DAY_MS: i64 = 24 * 3600 * 1000;

struct Node {
    enforcer: Arc<Enforcer>,
    database: Arc<Enforced<Fixture>>,
}

impl Node {
    fn on(fixture: &Arc<Fixture>) -> Self {
        let enforcer = Enforcer::new(fixture.map(), fixture.clone(), fixture.clone(), TIMEOUT);
        let database = Enforced::new(enforcer.clone(), fixture.clone());
        Self { enforcer, database }
    }

    async fn run(&self, caller: Caller, op: Op) -> Result<OpReply, Failure> {
        let call = Call {
            caller,
            env: ENV.to_owned(),
            op,
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: Instant::now() + TIMEOUT,
            request_id: "r".to_owned(),
        };
        self.database.execute(call).await
    }

    async fn insert(&self, caller: Caller, id: &str) -> Result<OpReply, Failure> {
        let (collection, documents) = ("notes".to_owned(), vec![rawdoc! { "_id": id }]);
        let op = Op::Insert { collection, documents };
        self.run(caller, op).await
    }

    async fn call(&self, caller: Caller, source: Source, function: &str) -> Result<(), Failure> {
        let call = function_call(caller, source, function);
        self.enforcer.admit_call(&call, function == "nightly").await
    }
}

fn function_call(caller: Caller, source: Source, function: &str) -> FunctionCall {
    FunctionCall {
        env: ENV.to_owned(),
        function: function.to_owned(),
        qualifier: None,
        event: Vec::new().into(),
        source,
        caller,
        depth: 0,
        address: None,
        request_id: "r".to_owned(),
        once: false,
        deadline: Instant::now() + TIMEOUT,
        cause: None,
    }
}

async fn node_with(preset: Preset, overrides: &[(&str, &str)]) -> (Arc<Fixture>, Node) {
    let fixture = Fixture::new();
    fixture.set_policy(preset, overrides);
    let node = Node::on(&fixture);
    let collection = "notes".to_owned();
    let created = node.run(Caller::System, Op::CreateCollection { collection });
    created.await.unwrap();
    (fixture, node)
}

fn user(name: &str) -> Caller {
    Caller::User(Arc::new(EndUser {
        uid: name.to_owned(),
        openid: name.to_owned(),
        login_type: match name {
            "stranger" => LoginType::Anonymous,
            _ => LoginType::Wechat,
        },
        session: "s".to_owned(),
    }))
}

fn administrator() -> Caller {
    Caller::Administrator { key_id: "k".into() }
}

#[track_caller]
fn assert_refused<T>(outcome: Result<T, Failure>, code: &str, setting: &str) {
    let failure = outcome.map(drop).unwrap_err();
    assert_eq!(failure.code, code, "{failure}");
    assert!(failure.message.contains(&format!("`{setting}`")), "{failure}");
}

#[tokio::test]
async fn the_production_preset_closes_functions_to_strangers_and_triggered_ones_to_all_clients() {
    let (fixture, node) = node_with(Preset::Production, &[]).await;
    for (caller, source, function, refused_by) in [
        (user("ann"), Source::Call, "hello", None),
        (user("stranger"), Source::Call, "hello", Some("invoke_default")),
        (Caller::System, Source::Http, "hello", Some("invoke_default")),
        (user("ann"), Source::Call, "nightly", Some("invoke_triggered")),
        (Caller::System, Source::Timer, "nightly", None),
        (administrator(), Source::Call, "nightly", None),
    ] {
        let outcome = node.call(caller, source, function).await;
        match refused_by {
            Some(setting) => assert_refused(outcome, "PERMISSION_DENIED", setting),
            None => outcome.unwrap(),
        }
    }
    let nested = FunctionCall { depth: 1, ..function_call(user("ann"), Source::Call, "nightly") };
    node.enforcer.admit_call(&nested, true).await.unwrap();
    fixture.set_policy(Preset::Production, &[("invoke.hello", "true")]);
    node.call(Caller::System, Source::Http, "hello").await.unwrap();
}

#[tokio::test]
async fn only_a_development_cluster_names_its_collections_beside_a_missing_one() {
    let (_, node) = node_with(Preset::Open, &[]).await;
    let insert = || Op::Insert { collection: "nots".to_owned(), documents: vec![rawdoc! { "_id": "a" }] };
    let message = node.run(administrator(), insert()).await.unwrap_err().message;
    assert!(message.ends_with("create it first"), "{message}");
    node.enforcer.map.advice().enable();
    let message = node.run(administrator(), insert()).await.unwrap_err().message;
    assert!(message.ends_with("or use an existing one: notes"), "{message}");
}

#[tokio::test]
async fn an_invoke_rule_can_read_documents_but_has_no_document_of_its_own() {
    let rule = "get(`database.notes.${auth.openid}`)._id == auth.openid";
    let (_, node) = node_with(Preset::Open, &[("invoke.report", rule)]).await;
    node.insert(Caller::System, "ann").await.unwrap();
    node.call(user("ann"), Source::Call, "report").await.unwrap();
    let other = node.call(user("bob"), Source::Call, "report").await;
    assert_refused(other, "PERMISSION_DENIED", "invoke.report");
    assert!(invoke::compile("false").is_ok());
    let of_the_vendor = "auth.loginType != 'WECHAT_OPEN'";
    assert!(invoke::check_new(of_the_vendor).unwrap_err().ends_with("use 'WECHAT'"));
    assert!(invoke::compile(of_the_vendor).is_ok(), "a stored rule still applies");
    for wrong in ["doc.a == 1", "request.data.a == 1", "auth.uid = 1"] {
        assert!(invoke::compile(wrong).is_err(), "{wrong}");
    }
}

#[tokio::test]
async fn results_count_for_their_user_and_a_few_cost_no_write() {
    let setting = "user.bytes_per_day";
    let (fixture, node) = node_with(Preset::Open, &[(setting, "5MiB")]).await;
    let [ann, bob, eve] = ["ann", "bob", "eve"].map(|name| function_call(user(name), Source::Call, "list"));
    let enforcer = &node.enforcer;
    for _ in 0..6 {
        assert!(enforcer.admit_result(&eve, KeyKind::Explicit, 12_000).await);
    }
    assert_eq!(enforcer.tallies.save().await, None);
    assert!(fixture.documents(ENV, usage::USAGE).is_empty());

    let (mut explicit, mut numbered) = (0, 0);
    for _ in 0..500 {
        if enforcer.admit_key(&ann).await.is_ok() {
            assert!(enforcer.admit_result(&ann, KeyKind::Explicit, 500_000).await);
            explicit += 1;
        }
        numbered += u32::from(enforcer.admit_result(&bob, KeyKind::Numbered, 12_000).await);
    }
    assert_eq!((explicit, numbered), (11, (5 << 20) / 12_000));
    assert_eq!(enforcer.tallies.save().await, None);
    assert_eq!(fixture.documents(ENV, usage::USAGE).len(), 1);
    let mut upload = enforcer.admit_upload(ENV, Some("bob")).await.unwrap();
    upload(5 << 20).unwrap();
    let other = Node::on(&fixture).enforcer;
    assert_refused(other.admit_key(&ann).await, "EXCEED_REQUEST_LIMIT", setting);
    other.admit_key(&eve).await.unwrap();
    fixture.pass(DAY_MS);
    other.admit_key(&ann).await.unwrap();
}

#[tokio::test]
async fn an_environment_at_its_limit_of_results_refuses_only_the_keys_of_clients() {
    let setting = "env.result_bytes";
    let (fixture, node) = node_with(Preset::Open, &[(setting, "1000")]).await;
    let [client, timer] = [administrator(), Caller::System].map(|caller| function_call(caller, Source::Call, "list"));
    let store = SystemStore::new(fixture.clone(), TIMEOUT, Arc::new(|_| Layout::default()));
    let record = bson::doc! { "_id": "a", EXPLICIT_BYTES: 1000_i64 };
    store.insert(&invoke::scope_of(&client), RUNS, &record).await.unwrap();
    // The first measurement adds the total that the collection lacks.
    let enforcer = &node.enforcer;
    enforcer.admit_key(&client).await.unwrap();
    fixture.finish_builds();
    fixture.pass(tallies::MEASUREMENT_MS);
    assert_refused(enforcer.admit_key(&client).await, "EXCEED_REQUEST_LIMIT", setting);
    enforcer.admit_key(&timer).await.unwrap();

    fixture.set_policy(Preset::Open, &[(setting, "0")]);
    enforcer.admit_key(&client).await.unwrap();
    assert!(!enforcer.admit_result(&client, KeyKind::Explicit, 1000).await);
    assert!(enforcer.admit_result(&timer, KeyKind::Explicit, 1000).await);
}

#[tokio::test]
async fn a_daily_quota_counts_what_was_stored_on_all_nodes_and_resets() {
    let setting = "user.documents_per_day";
    let (fixture, node) = node_with(Preset::Open, &[(setting, "2")]).await;
    node.insert(user("ann"), "1").await.unwrap();
    let duplicate = node.insert(user("ann"), "1").await.unwrap_err();
    assert_eq!(duplicate.code, "DATABASE_DUPLICATE_WRITE");
    node.enforcer.tallies.save().await;

    let other = Node::on(&fixture);
    other.insert(user("ann"), "2").await.unwrap();
    let third = other.insert(user("ann"), "3").await;
    assert_refused(third, "EXCEED_REQUEST_LIMIT", setting);
    other.insert(user("bob"), "4").await.unwrap();
    other.insert(administrator(), "5").await.unwrap();
    assert_eq!(fixture.documents(ENV, "notes").len(), 4);

    fixture.pass(2 * DAY_MS);
    other.insert(user("ann"), "3").await.unwrap();
    node.insert(user("ann"), "6").await.unwrap();
    node.enforcer.tallies.save().await;
    assert_eq!(fixture.documents(ENV, usage::USAGE).len(), 1);
}

/// Counts writes, and lets other tasks run after each request.
struct Interleaved {
    fixture: Arc<Fixture>,
    writes: AtomicUsize,
}

impl Execute for Interleaved {
    fn execute(&self, call: Call) -> CallFuture {
        self.writes.fetch_add(usize::from(!call.op.is_read()), Ordering::Relaxed);
        let outcome = self.fixture.execute(call);
        Box::pin(async move {
            tokio::task::yield_now().await;
            outcome.await
        })
    }
}

#[tokio::test]
async fn the_usage_of_many_users_is_saved_in_few_writes_and_exactly() {
    const BATCHES: usize = 3;
    let (setting, users) = ("user.calls_per_day", BATCHES * tallies::TALLIES_PER_COMMIT);
    let (fixture, _) = node_with(Preset::Open, &[(setting, "4")]).await;
    let database = Arc::new(Interleaved { fixture: fixture.clone(), writes: AtomicUsize::new(0) });
    let nodes = [(); 3].map(|()| Enforcer::new(fixture.map(), database.clone(), fixture.clone(), TIMEOUT));
    let calls: Vec<_> = (0..users).map(|n| function_call(user(&n.to_string()), Source::Call, "list")).collect();
    let used = || -> Vec<i64> {
        fixture.documents(ENV, usage::USAGE).iter().map(|total| total.get_i64("used").unwrap()).collect()
    };

    for node in &nodes {
        for call in &calls {
            node.admit_call(call, false).await.unwrap();
        }
    }
    let saves = nodes.iter().map(|node| node.tallies.save());
    assert_eq!(futures::future::join_all(saves).await, [None, None, None]);
    assert_eq!(used(), vec![3; users]);

    let node = Enforcer::new(fixture.map(), database.clone(), fixture.clone(), TIMEOUT);
    for call in &calls {
        node.admit_call(call, false).await.unwrap();
    }
    database.writes.store(0, Ordering::Relaxed);
    assert_eq!(node.tallies.save().await, None);
    // The other write removes the totals of earlier days.
    assert_eq!(database.writes.load(Ordering::Relaxed), BATCHES + 1);
    assert_eq!(used(), vec![4; users]);
    assert_refused(node.admit_call(&calls[0], false).await, "EXCEED_REQUEST_LIMIT", setting);
}

#[tokio::test]
async fn an_update_of_many_documents_is_charged_for_each() {
    let setting = "user.bytes_per_day";
    let (_, node) = node_with(Preset::Open, &[(setting, "1KiB")]).await;
    for id in ["1", "2", "3"] {
        node.insert(administrator(), id).await.unwrap();
    }
    let op = Op::Update {
        collection: "notes".to_owned(),
        update: UpdateOp {
            update: rawdoc! { "$set": { "text": "x".repeat(400) } },
            multi: true,
            ..UpdateOp::default()
        },
    };
    node.run(user("ann"), op).await.unwrap();
    let next = node.insert(user("ann"), "4").await;
    assert_refused(next, "EXCEED_REQUEST_LIMIT", setting);
}

#[tokio::test]
async fn a_full_environment_takes_writes_again_after_a_deletion() {
    // Each document has 16 bytes.
    for (setting, limit) in [("env.documents", "2"), ("env.stored_bytes", "40")] {
        let (fixture, node) = node_with(Preset::Open, &[(setting, limit)]).await;
        node.insert(user("ann"), "1").await.unwrap();
        node.insert(administrator(), "2").await.unwrap();
        for _ in 0..2 {
            let third = node.insert(administrator(), "3").await;
            assert_refused(third, "EXCEED_REQUEST_LIMIT", setting);
            fixture.pass(tallies::MEASUREMENT_MS);
        }
        let remove = Op::Remove { collection: "notes".to_owned(), filter: rawdoc! { "_id": "1" }, multi: false };
        node.run(administrator(), remove).await.unwrap();
        node.insert(administrator(), "3").await.unwrap();
    }
}

#[tokio::test]
async fn requests_and_calls_are_limited_for_users_and_for_the_environment() {
    for (setting, code, period_ms) in [
        ("user.requests_per_minute", "EXCEED_RATELIMIT", 60_000),
        ("env.requests_per_minute", "EXCEED_RATELIMIT", 60_000),
        ("user.calls_per_day", "EXCEED_REQUEST_LIMIT", DAY_MS),
        ("env.calls_per_day", "EXCEED_REQUEST_LIMIT", DAY_MS),
    ] {
        let (fixture, node) = node_with(Preset::Open, &[(setting, "1")]).await;
        let call = async |name| node.call(user(name), Source::Call, "hello").await;
        call("ann").await.unwrap();
        assert_refused(call("ann").await, code, setting);
        assert_eq!(call("bob").await.is_ok(), setting.starts_with("user."));
        let write = node.insert(user("ann"), "1").await;
        assert_eq!(write.is_ok(), setting.contains("calls"));
        node.call(Caller::System, Source::Timer, "hello").await.unwrap();
        fixture.pass(period_ms);
        call("ann").await.unwrap();
    }
}

#[tokio::test]
async fn uploads_are_limited_while_they_arrive_and_unfinished_ones_count() {
    let limits = [("user.file_bytes", "100"), ("user.bytes_per_day", "150"), ("env.file_bytes", "1000")];
    let (_, node) = node_with(Preset::Open, &limits).await;
    let begin = async |owner| node.enforcer.admit_upload(ENV, owner).await.unwrap();
    let mut first = begin(Some("ann")).await;
    first(100).unwrap();
    assert_refused(first(1), "EXCEED_REQUEST_SIZE_LIMIT", "user.file_bytes");
    let mut second = begin(Some("ann")).await;
    assert_refused(second(51), "EXCEED_REQUEST_LIMIT", "user.bytes_per_day");
    let mut by_key = begin(None).await;
    by_key(1000).unwrap();
    assert_refused(by_key(1), "EXCEED_REQUEST_SIZE_LIMIT", "env.file_bytes");
}
