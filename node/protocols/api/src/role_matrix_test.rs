//! Tests the permissions of each role against an independent table, both through the permission check itself and through
//! the gate with every kind of operation.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{RawDocumentBuf, rawdoc};
use tonic::{Code, Request};
use yunbase_auth::audit::read::AuditQuery;
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::operators::access::{Access, Operator};
use yunbase_auth::operators::gate::Gate;
use yunbase_auth::operators::testing::{grant, node};
use yunbase_base::audit::record::{collection_of, index_by_time};
use yunbase_base::call::{Call, CallFuture, Caller, Execute, Failure, ReadLevel};
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::roles::{Action, Place, Role, permits};
use yunbase_base::scan_threads::ScanThreads;
use yunbase_base::testing::{ENV, Fixture, OTHER_ENV};
use yunbase_base::transact::{Step, Transact, TransactionCall};
use yunbase_docdb_core::op::{FindOp, IndexField, IndexSpec, Op, OpReply, UpdateOp};
use yunbase_functions::testing::Kit;
use yunbase_insight::{InsightPeers, Recorder};
use yunbase_protocol::proto::functions_server::Functions as _;
use yunbase_protocol::proto::insight_server::Insight as _;
use yunbase_protocol::proto::rules_server::Rules as _;
use yunbase_protocol::proto::{
    DeploySourceRequest, EventsRequest, FunctionFiguresRequest, FunctionSourceRequest, SeriesRequest,
    SlowQueriesRequest, SourceFile, TryRulesRequest,
};

use crate::insight::service::InsightService;
use crate::rules::RulesService;

/// Action, owner, developer, viewer: written down once more, so that a slip in the code's table is found.
const EXPECTED: &[(&str, bool, bool, bool)] = &[
    ("cluster.view", true, true, true),
    ("cluster.change", true, false, false),
    ("environment.change", true, false, false),
    ("key.view", true, true, false),
    ("key.change", true, false, false),
    ("operator.view", true, false, false),
    ("operator.change", true, false, false),
    ("cluster.audit", true, false, false),
    ("audit.view", true, true, true),
    ("schema.view", true, true, true),
    ("schema.change", true, true, false),
    ("rules.change", true, true, false),
    ("function.change", true, true, false),
    ("function.read", true, true, false),
    ("data.read", true, true, false),
    ("data.write", true, true, false),
    ("user.view", true, true, false),
    ("user.change", true, true, false),
    ("login.change", true, true, false),
];

fn expected(action: Action, role: Role) -> bool {
    let (_, owner, developer, viewer) = EXPECTED
        .iter()
        .find(|(name, ..)| *name == action.name())
        .unwrap_or_else(|| panic!("{} is not in the table", action.name()));
    match role {
        Role::Owner => *owner,
        Role::Developer => *developer,
        Role::Viewer => *viewer,
    }
}

fn access(role: Role, env: Option<&str>) -> Access {
    Access::Operator(Arc::new(Operator { name: "ann".into(), grants: vec![grant(role, env)], session: "s".into() }))
}

#[test]
fn every_role_may_do_what_the_table_says_where_it_holds() {
    assert_eq!(EXPECTED.len(), Action::ALL.len());
    let mut asked = 0;
    for role in Role::ALL {
        for own in [None, Some(ENV)] {
            for action in Action::ALL {
                let may = expected(action, role);
                for (place, holds) in [
                    (Place::Cluster, own.is_none()),
                    (Place::Environment(ENV), true),
                    (Place::Environment(OTHER_ENV), own.is_none()),
                    (Place::Anywhere, true),
                ] {
                    let grants = [grant(role, own)];
                    let allowed = permits(&grants, action, place);
                    assert_eq!(allowed, may && holds, "{role:?} {own:?} {action:?} {place:?}");
                    assert_eq!(access(role, own).allows(action, place), allowed);
                    asked += 1;
                }
            }
        }
    }
    assert_eq!(asked, 3 * 2 * 19 * 4);
    for action in Action::ALL {
        assert!(!permits(&[], action, Place::Anywhere), "nobody without a role");
    }
}

#[test]
fn several_roles_add_up_and_keys_open_what_they_are_for() {
    let grants = [grant(Role::Viewer, None), grant(Role::Developer, Some(ENV))];
    let may = |action, env| permits(&grants, action, Place::Environment(env));
    assert!(may(Action::DataWrite, ENV) && !may(Action::DataWrite, OTHER_ENV));
    assert!(may(Action::SchemaView, OTHER_ENV));

    let key = |env: Option<&str>| Access::Key { id: "k".into(), env: env.map(str::to_owned), is_read_only: false };
    for action in Action::ALL {
        for place in [Place::Cluster, Place::Environment(ENV), Place::Anywhere] {
            assert!(key(None).allows(action, place));
            assert!(!Access::User.allows(action, place));
        }
        assert!(key(Some(ENV)).allows(action, Place::Environment(ENV)));
        for place in [Place::Cluster, Place::Environment(OTHER_ENV), Place::Anywhere] {
            assert!(!key(Some(ENV)).allows(action, place), "{action:?} {place:?}");
        }
    }
}

#[test]
fn a_read_only_key_reads_only_where_it_is_valid() {
    let allowed = |env: Option<&str>, place: Place<'_>| {
        let key = Access::Key { id: "k".into(), env: env.map(str::to_owned), is_read_only: true };
        Vec::from_iter(Action::ALL.into_iter().filter(|action| key.allows(*action, place)).map(Action::name))
    };
    let reads = ["cluster.view", "audit.view", "schema.view", "data.read"];
    assert_eq!(allowed(None, Place::Cluster), reads);
    assert_eq!(allowed(Some(ENV), Place::Environment(ENV)), reads);
    for place in [Place::Cluster, Place::Environment(OTHER_ENV), Place::Anywhere] {
        assert!(allowed(Some(ENV), place).is_empty(), "{place:?}");
    }
}

#[test]
fn the_documented_table_is_the_one_in_force() {
    let source = include_str!("../../../common/base/src/roles.rs");
    let rows: Vec<Vec<&str>> = source
        .lines()
        .filter_map(|line| line.strip_prefix("//! | "))
        .filter(|line| !line.starts_with("action |"))
        .map(|line| line.split('|').map(str::trim).collect())
        .collect();
    // A row may stand for seeing and changing at once, and a line of the doc for two actions.
    let count = |column: usize| rows.iter().filter(|row| row.get(column).is_some_and(|cell| *cell == "yes")).count();
    let roles = |role| Action::ALL.iter().filter(|a| a.is_for(role)).count();
    // "see and change operators" is one row for two actions of owners.
    assert_eq!(count(2) + 1, roles(Role::Owner));
    assert_eq!(count(3), roles(Role::Developer));
    assert_eq!(count(4), roles(Role::Viewer));
}

fn every_kind_of_operation() -> Vec<(&'static str, Op)> {
    let collection = || "c".to_owned();
    let find = Op::Find { collection: collection(), find: FindOp::default() };
    vec![
        ("schema.change", Op::CreateCollection { collection: collection() }),
        (
            "schema.change",
            Op::CreateIndex {
                collection: collection(),
                index: IndexSpec {
                    name: "a_1".into(),
                    fields: vec![IndexField { path: "a".into(), descending: false }],
                    unique: false,
                },
            },
        ),
        ("rules.change", Op::SetAccess { collection: collection(), access: rawdoc! { "mode": "READONLY" } }),
        ("data.write", Op::Insert { collection: collection(), documents: vec![rawdoc! { "_id": "x", "a": 1 }] }),
        (
            "data.write",
            Op::Update {
                collection: collection(),
                update: UpdateOp { update: rawdoc! { "$set": { "a": 2 } }, multi: true, ..UpdateOp::default() },
            },
        ),
        ("schema.view", Op::ListCollections),
        ("schema.view", Op::DescribeCollections { collections: vec![collection()] }),
        ("schema.view", Op::ListIndexes { collection: collection() }),
        ("schema.view", Op::GetAccess { collection: collection() }),
        ("schema.view", Op::Count { collection: collection(), filter: RawDocumentBuf::new() }),
        ("data.read", Op::Count { collection: collection(), filter: rawdoc! { "a": { "$gt": 1 } } }),
        ("data.read", find.clone()),
        ("data.read", Op::Explain(Box::new(find))),
        ("data.read", Op::Aggregate { collection: collection(), pipeline: vec![], seed: 1 }),
        ("data.write", Op::Remove { collection: collection(), filter: RawDocumentBuf::new(), multi: true }),
        ("schema.change", Op::DropIndex { collection: collection(), name: "a_1".into() }),
        ("schema.change", Op::DropCollection { collection: collection() }),
    ]
}

/// Transactions of any id, whose operations are carried out at once.
struct AtOnce(Arc<Fixture>);

impl Transact for AtOnce {
    fn begin(&self, _env: &str, _caller: &Caller) -> Result<String, Failure> {
        Ok("t".to_owned())
    }

    fn step(&self, call: TransactionCall) -> CallFuture {
        let Step::Run(op) = call.step else {
            return Box::pin(std::future::ready(Ok(OpReply::Done)));
        };
        self.0.execute(request(&call.env, op))
    }
}

/// The caller that an operator becomes after authentication.
fn administrator_ann() -> Caller {
    Caller::Administrator { key_id: "operator:ann".into() }
}

fn request(env: &str, op: Op) -> Call {
    Call {
        caller: administrator_ann(),
        env: env.to_owned(),
        op,
        session: None,
        read_level: ReadLevel::Linearizable,
        deadline: Instant::now() + Duration::from_secs(5),
        request_id: "r".into(),
    }
}

#[tokio::test]
async fn the_gate_holds_every_operation_to_the_role() {
    for role in Role::ALL {
        for (own, env) in [(None, ENV), (Some(ENV), ENV), (Some(OTHER_ENV), ENV)] {
            if role == Role::Owner && own.is_some() {
                continue;
            }
            let bed = Fixture::new();
            let gate = |access| {
                let transactions = Arc::new(AtOnce(bed.clone()));
                Gate::new(bed.clone(), transactions, Some(node(&bed)), access, None)
            };
            let (under_test, administrator) =
                (gate(access(role, own)), gate(Access::Key { id: "k".into(), env: None, is_read_only: false }));
            let holds = own.is_none_or(|own| own == env);
            for (action, op) in every_kind_of_operation() {
                let action = Action::ALL.into_iter().find(|known| known.name() == action).unwrap();
                let may = holds && expected(action, role);
                let in_transaction = under_test
                    .step(TransactionCall {
                        id: "t".into(),
                        step: Step::Run(Op::Explain(Box::new(Op::Find {
                            collection: "absent".into(),
                            find: FindOp::default(),
                        }))),
                        caller: administrator_ann(),
                        env: env.to_owned(),
                        session: None,
                        deadline: Instant::now() + Duration::from_secs(5),
                        request_id: "r".into(),
                    })
                    .await;
                let denied = |outcome: &Result<_, Failure>| {
                    outcome.as_ref().is_err_and(|failure: &Failure| failure.code == "PERMISSION_DENIED")
                };
                let may_read = holds && expected(Action::DataRead, role);
                assert_eq!(denied(&in_transaction), !may_read);
                let outcome = under_test.execute(request(env, op.clone())).await;
                if may {
                    outcome.unwrap_or_else(|failure| panic!("{role:?} {op:?}: {failure}"));
                } else {
                    assert!(denied(&outcome), "{role:?} {own:?} {op:?}: {outcome:?}");
                    // So that the next operations find what they need.
                    administrator.execute(request(env, op)).await.unwrap();
                }
            }
            let may_write = holds && expected(Action::DataWrite, role);
            assert_eq!(under_test.begin(env, &administrator_ann()).is_ok(), may_write);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn code_is_read_and_changed_by_whom_the_table_lets() {
    let kit = Kit::new().await;
    let operators = node(&kit.documents);
    let service = kit.service(operators.clone());
    // The first one is an owner, who deploys what all others read.
    for role in Role::ALL {
        for own in [None, Some(ENV), Some(OTHER_ENV)] {
            if role == Role::Owner && own.is_some() {
                continue;
            }
            let name = format!("{}-{}", role.as_str(), own.unwrap_or("all"));
            let grants = vec![grant(role, own)];
            operators.newcomer(&kit.documents, &name, grants).await;
            let token = operators.enter(&name).await.access_token;
            let bearer = format!("Bearer {token}");
            let mut save = Request::new(DeploySourceRequest {
                env: ENV.to_owned(),
                name: "pay".to_owned(),
                files: vec![SourceFile {
                    path: "index.js".to_owned(),
                    text: Some(name.clone()),
                    ..SourceFile::default()
                }],
                force: true,
                ..DeploySourceRequest::default()
            });
            let mut read =
                Request::new(FunctionSourceRequest { env: ENV.to_owned(), name: "pay".to_owned(), number: 0 });
            for metadata in [save.metadata_mut(), read.metadata_mut()] {
                metadata.insert("authorization", bearer.parse().unwrap());
            }
            let outcomes = [service.deploy_source(save).await.err(), service.source(read).await.err()];
            let holds = own.is_none_or(|own| own == ENV);
            let expected = [Action::FunctionChange, Action::DataRead].map(|action| {
                let may = holds && expected(action, role);
                (!may).then_some(Code::PermissionDenied)
            });
            let told = outcomes.map(|refusal| refusal.map(|status| status.code()));
            assert_eq!(told, expected, "{name}");
        }
    }
}

#[tokio::test]
async fn what_the_cluster_does_is_told_to_whom_the_table_lets() {
    let bed = Fixture::new();
    let operators = node(&bed);
    let others = InsightPeers::new(1, bed.map(), Arc::new(|_| Err("there is one node".into())));
    let authenticator = Authenticator::new(Arc::new(bed.map()), operators.clone());
    let recorder = Arc::new(Recorder::new(1));
    let service = InsightService::new(recorder, others, bed.map(), authenticator, || 1_700_000_000_000);
    for role in Role::ALL {
        for own in [None, Some(ENV), Some(OTHER_ENV)] {
            if role == Role::Owner && own.is_some() {
                continue;
            }
            let name = format!("{}-{}", role.as_str(), own.unwrap_or("all"));
            let grants = vec![grant(role, own)];
            operators.newcomer(&bed, &name, grants).await;
            let token = operators.enter(&name).await.access_token;
            for (env, holds) in [("", own.is_none()), (ENV, own.is_none_or(|own| own == ENV))] {
                let seen = if env.is_empty() { Action::ClusterView } else { Action::SchemaView };
                let env = || env.to_owned();
                let series = SeriesRequest { env: env(), ..SeriesRequest::default() };
                let queries = SlowQueriesRequest { env: env(), limit: 0 };
                let functions = FunctionFiguresRequest { env: env(), since_ms: 0 };
                let refusals = [
                    service.series(bearing(&token, series)).await.err(),
                    service.slow_queries(bearing(&token, queries)).await.err(),
                    service.function_figures(bearing(&token, functions)).await.err(),
                ];
                let denied =
                    refusals.map(|refusal| refusal.is_some_and(|status| status.code() == Code::PermissionDenied));
                let expected =
                    [seen, Action::DataRead, Action::DataRead].map(|action| !(holds && expected(action, role)));
                assert_eq!(denied, expected, "{name} {}", env());
            }
            let events = service.events(bearing(&token, EventsRequest::default()));
            assert!(events.await.is_ok(), "{name}");
        }
    }
}

/// A request of the operator with this access token.
fn bearing<T>(token: &str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    let bearer = format!("Bearer {token}").parse().unwrap();
    request.metadata_mut().insert("authorization", bearer);
    request
}

#[tokio::test]
async fn the_gate_tells_the_log_of_the_environment_and_of_refusals_that_of_the_cluster() {
    let bed = Fixture::new();
    let operators = node(&bed);
    let gate = |access| {
        let transactions = Arc::new(AtOnce(bed.clone()));
        let address = "192.0.2.8".parse().ok();
        Gate::new(bed.clone(), transactions, Some(operators.clone()), access, address)
    };
    let (developer, viewer) = (gate(access(Role::Developer, None)), gate(access(Role::Viewer, None)));
    for (_, op) in every_kind_of_operation() {
        developer.execute(request(ENV, op)).await.unwrap();
    }
    for _ in 0..2 {
        let again = Op::CreateCollection { collection: "twice".into() };
        let _ = developer.execute(request(ENV, again)).await;
    }
    let drop_absent = || Op::DropCollection { collection: "absent".into() };
    let failed = developer.execute(request(ENV, drop_absent())).await;
    assert!(failed.is_err());
    for _ in 0..3 {
        let refused = viewer.execute(request(ENV, drop_absent())).await;
        assert_eq!(refused.unwrap_err().code, "PERMISSION_DENIED");
    }
    let in_transaction = TransactionCall {
        id: "t".into(),
        step: Step::Run(Op::Remove { collection: "twice".into(), filter: RawDocumentBuf::new(), multi: true }),
        caller: administrator_ann(),
        env: ENV.to_owned(),
        session: None,
        deadline: Instant::now() + Duration::from_secs(5),
        request_id: "r".into(),
    };
    developer.step(in_transaction).await.unwrap();
    let query = AuditQuery::default();
    let log = operators.audit().read(ENV, &query).await.unwrap();
    let told: Vec<String> =
        log.iter().map(|entry| format!("{} {} {}", entry.action, entry.target, entry.outcome)).collect();
    assert_eq!(
        told,
        [
            "collection.create c ok",
            "index.create c/a_1 ok",
            "rules.set c ok",
            "data.update_many c ok",
            "data.remove_many c ok",
            "index.drop c/a_1 ok",
            "collection.drop c ok",
            "collection.create twice ok",
            "collection.drop absent DATABASE_COLLECTION_NOT_EXIST",
            "data.remove_many twice ok",
        ]
    );
    assert_eq!(log[4].detail, "1 documents");
    assert!(log.iter().all(|entry| entry.by == "operator:ann" && entry.from == "192.0.2.8"));
    let of_cluster = operators.audit().read(CLUSTER_ENV, &query).await.unwrap();
    assert_eq!(of_cluster.len(), 1, "the same refusal once in a while");
    assert_eq!((of_cluster[0].action.as_str(), of_cluster[0].target.as_str()), ("operator.refused", "schema.change"));

    // No caller can modify the audit log.
    let attempts = |collection: &str| {
        let collection = || collection.to_owned();
        [
            Op::Update {
                collection: collection(),
                update: UpdateOp {
                    update: rawdoc! { "$set": { "by": "operator:somebody" } },
                    multi: true,
                    ..UpdateOp::default()
                },
            },
            Op::Remove { collection: collection(), filter: RawDocumentBuf::new(), multi: true },
            Op::DropCollection { collection: collection() },
        ]
    };
    let owner = gate(access(Role::Owner, None));
    for (env, collection) in [(ENV, "_sys.audit"), (CLUSTER_ENV, "audit")] {
        for op in attempts(collection) {
            assert!(owner.execute(request(env, op.clone())).await.is_err());
            let system = Call { caller: Caller::System, ..request(env, op) };
            let refused = bed.execute(system).await.unwrap_err();
            assert_eq!(refused.code, "DATABASE_PERMISSION_DENIED");
        }
    }
    let after = operators.audit().read(ENV, &query).await.unwrap();
    assert_eq!(after.len(), log.len() + 1 + 2, "{after:?}");
    assert_eq!(after[..log.len()], log[..]);
}

#[tokio::test]
async fn rules_are_tried_by_whoever_reads_documents_and_sees_users() {
    let bed = Fixture::new();
    let operators = node(&bed);
    let authenticator = Authenticator::new(Arc::new(bed.map()), operators.clone());
    let timeout = Duration::from_secs(5);
    let service = RulesService::new(bed.clone(), authenticator, ScanThreads::new(), timeout);
    for role in Role::ALL {
        for own in [None, Some(ENV), Some(OTHER_ENV)] {
            if role == Role::Owner && own.is_some() {
                continue;
            }
            let name = format!("{}-{}", role.as_str(), own.unwrap_or("all"));
            operators.newcomer(&bed, &name, vec![grant(role, own)]).await;
            let token = operators.enter(&name).await.access_token;
            let mut request = Request::new(TryRulesRequest {
                env: ENV.into(),
                collection: "c".into(),
                access: rawdoc! { "mode": "READONLY" }.into_bytes().into(),
                action: "read".into(),
                before: rawdoc! { "a": 1 }.into_bytes().into(),
                ..TryRulesRequest::default()
            });
            let authorization = format!("Bearer {token}").parse().unwrap();
            request.metadata_mut().insert("authorization", authorization);
            let may = own.is_none_or(|own| own == ENV)
                && expected(Action::DataRead, role)
                && expected(Action::UserView, role);
            let refused = service.r#try(request).await.err();
            let expected = (!may).then_some(Code::PermissionDenied);
            assert_eq!(refused.map(|status| status.code()), expected, "{name}");
        }
    }
}

#[tokio::test]
async fn a_log_that_was_left_without_its_index_gets_it() {
    let bed = Fixture::new();
    let by_system = |op| Call { caller: Caller::System, ..request(ENV, op) };
    let collection = collection_of(ENV).to_owned();
    let create = Op::CreateCollection { collection: collection.clone() };
    bed.execute(by_system(create)).await.unwrap();
    assert_eq!(node(&bed).audit().remove_older(ENV, 30).await, Ok(0));
    let list = by_system(Op::ListIndexes { collection });
    let OpReply::Described { documents } = bed.execute(list).await.unwrap() else {
        panic!("no indexes");
    };
    let names: Vec<&str> = documents.iter().map(|index| index.get_str("name").unwrap()).collect();
    assert_eq!(names, [index_by_time().name]);
}
