//! Compares every message with the bytes of release 0.6.0, and sends it at both levels.
//!
//! The code of 0.6.0 wrote `golden.txt`, from the same values. Never change a line.

use std::time::Duration;

use bson::rawdoc;
use yunbase_base::call::{EndUser, Failure, LoginType, ReadLevel, Retry, SessionSequence};
use yunbase_base::cluster::refresh::MapDocuments;
use yunbase_base::transact::Step;
use yunbase_docdb_core::change_log::{Change, ChangeKind};
use yunbase_docdb_core::history::{self, Author, Person, Search, Selection, Undo};
use yunbase_docdb_core::manage::Management;
use yunbase_docdb_core::memory::MemoryStore;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_docdb_core::{Budget, Database, Entry, Options, Position, WritePlan, automatic};
use yunbase_insight::traces::scans::Hint;

use crate::forward::codec::{
    ForwardBody, ForwardRequest, ForwardResponse, TurnRequest, Version, decode_request, decode_response,
    encode_request, encode_response,
};

const POSITION: Position = Position { log_index: 11, op: 2 };

fn assert_golden(name: &str, bytes: &[u8]) {
    let golden = include_str!("golden.txt").lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(Some(hex.as_str()), golden, "{name}");
}

fn check_request(name: &str, request: &ForwardRequest) {
    let [old, new] = [5, 6].map(|level| encode_request(Version::at_level(level), request).unwrap());
    assert_golden(name, &old);
    assert_eq!(Version::of(&new), Version::Level6);
    for bytes in [old, new] {
        assert_eq!(&decode_request(&bytes).unwrap(), request, "{name}");
    }
}

fn check_response(name: &str, request: &ForwardBody, response: &ForwardResponse) {
    let [old, new] = [5, 6].map(|level| encode_response(Version::at_level(level), response.clone()).unwrap());
    assert_golden(name, &old);
    assert_eq!(Version::of(&new), Version::Level6);
    for bytes in [old, new] {
        assert_eq!(&decode_response(&bytes, request).unwrap(), response, "{name}");
    }
}

fn request(body: ForwardBody) -> ForwardRequest {
    ForwardRequest {
        env: "shop".into(),
        group: 3,
        session: Some(SessionSequence { session: 7, sequence: 9 }),
        remaining_ms: 250,
        request_id: "r1".into(),
        ..for_node(body)
    }
}

fn for_node(body: ForwardBody) -> ForwardRequest {
    ForwardRequest {
        env: String::new(),
        group: 0,
        body,
        conditions: yunbase_docdb_core::fence::Conditions::default(),
        author: None,
        requester: None,
        patience: crate::index_waits::Patience::None,
        session: None,
        remaining_ms: 0,
        request_id: String::new(),
    }
}

fn author() -> Author {
    Author { operation: u64::MAX - 1, origin: "function:\"付\"".into(), on_behalf: "user:u".into() }
}

fn insert() -> Op {
    Op::Insert { collection: "c".into(), documents: vec![rawdoc! { "_id": 1 }] }
}

fn count() -> Op {
    Op::Count { collection: "c".into(), filter: rawdoc! {} }
}

#[test]
fn ordinary_requests() {
    let user = EndUser { uid: "u".into(), openid: "o".into(), login_type: LoginType::Wechat, session: "s".into() };
    for (name, body) in [
        ("open_session", ForwardBody::OpenSession),
        ("read_linearizable", ForwardBody::Read { op: count(), level: ReadLevel::Linearizable }),
        ("read_lease", ForwardBody::Read { op: count(), level: ReadLevel::Lease }),
        ("read_stale", ForwardBody::Read { op: count(), level: ReadLevel::Stale }),
        ("transaction", ForwardBody::Transaction { id: "t".into(), step: Step::Run(count()), user: None }),
        ("user_transaction", ForwardBody::Transaction { id: "t".into(), step: Step::Commit, user: Some(user) }),
        ("watch", ForwardBody::Watch { collection: "c".into(), find: FindOp::default(), now_ms: 5 }),
        ("changes", ForwardBody::Changes { after: POSITION, count_max: 4, bytes_max: 6 }),
    ] {
        check_request(name, &request(body));
    }
}

#[test]
fn ordinary_responses() {
    let failed = |retry| ForwardResponse::Failed(Failure::new("SYS_ERR", "m", retry));
    let change = |kind, collection: &str, after| {
        let (env, collection) = ("shop".to_owned(), collection.to_owned());
        (POSITION, Change { kind, env, collection, now_ms: 5, before: None, after, runs_triggers: true })
    };
    let changes = vec![
        change(ChangeKind::Insert, "c", Some(rawdoc! { "_id": 1 })),
        change(ChangeKind::Define, "c", Some(rawdoc! { "name": "c" })),
        change(ChangeKind::Move, "", None),
    ];
    for (name, response) in [
        ("replied", ForwardResponse::Replied(OpReply::Counted { count: 2 })),
        ("done", ForwardResponse::Replied(OpReply::Done)),
        ("session_opened", ForwardResponse::SessionOpened { session: 7 }),
        ("not_leader", ForwardResponse::NotLeader { leader: Some(2) }),
        ("failed_never", failed(Retry::Never)),
        ("failed_safe", failed(Retry::Safe)),
        ("failed_same_sequence", failed(Retry::SameSequence)),
        ("watched", ForwardResponse::Watched { documents: vec![rawdoc! { "_id": 1 }], position: POSITION }),
        ("changed", ForwardResponse::Changes { changes, next: POSITION, has_more: true }),
        ("too_old", ForwardResponse::TooOld { oldest: POSITION }),
    ] {
        check_response(name, &ForwardBody::Write(insert()), &response);
    }
}

#[test]
fn authors_and_requesters() {
    for (name, author, requester) in [
        ("write", None, None),
        ("write_with_requester", None, Some(42)),
        ("write_with_author", Some(author()), None),
        ("write_with_both", Some(author()), Some(42)),
    ] {
        check_request(name, &ForwardRequest { author, requester, ..request(ForwardBody::Write(insert())) });
    }
}

#[test]
fn management() {
    for (name, op) in [
        ("manage", Management::Discard("c".into()).into_op()),
        ("manage_automatic", automatic::Step::Used { names: vec!["i".into()] }.into_op("c")),
        ("manage_history", history::Step::Trim { before_ms: 5 }.into_op("c")),
    ] {
        check_request(name, &request(ForwardBody::Write(op)));
    }
}

#[test]
fn a_step_of_a_transaction_cannot_become_a_management_command() {
    let command = Management::Discard("c".into()).into_op();
    let step = Step::Run(super::operation::wire_op(&command).unwrap().into_owned());
    let sent = request(ForwardBody::Transaction { id: "t".into(), step, user: None });
    assert_eq!(decode_request(&encode_request(Version::Level5, &sent).unwrap()).unwrap(), sent);
}

#[test]
fn histories() {
    let database = Database::open(Box::new(MemoryStore::new()), Options::default()).unwrap();
    let writes = [Management::RaiseLevel(5).into_op(), Op::CreateCollection { collection: "c".into() }, insert()];
    for (log_index, op) in (1_u64..).zip(writes) {
        let mut plan = WritePlan::new("shop", op, None).unwrap().with_author(Some(author()));
        let Ok(yunbase_docdb_core::Step::Propose(payload)) = plan.next(&database, 5, &|| false) else {
            panic!("no command");
        };
        database.apply(&[Entry { log_index, position: 0, payload: &payload }], &log_index.to_le_bytes()).unwrap();
    }
    let person = Person { ids: vec!["u".into()], owner_fields: Vec::new() };
    for (name, asked) in [
        ("history_operations", history::Request::Operations(Search { limit: 3, ..Search::default() })),
        ("history_document", history::Request::Document { id: vec![1, 2].into(), before: 8, limit: 3 }),
        ("history_traces", history::Request::Traces { person, from: Vec::new().into() }),
    ] {
        let op = asked.into_op("c");
        let reply = database.read("shop", &op, &Budget::new(&|| false), 5).unwrap();
        let request = request(ForwardBody::Read { op, level: ReadLevel::Linearizable });
        check_request(name, &request);
        check_response(&format!("{name}_reply"), &request.body, &ForwardResponse::Replied(reply));
    }
}

#[test]
fn plans_of_undos() {
    let undo = Undo {
        operation: 1,
        selection: Selection::Operations(vec![2]),
        fields: Vec::new(),
        filter: rawdoc! {},
        removes_inserted: true,
        resolutions: history::Resolutions::default(),
        triggers: Vec::new(),
    };
    let op = history::Request::Plan { undo, from: Vec::new().into() }.into_op("c");
    let request = request(ForwardBody::Read { op, level: ReadLevel::Linearizable });
    check_request("history_plan", &request);
    let plan = history::Answer::Plan(history::Plan { kept: 4, ..history::Plan::default() });
    let response = ForwardResponse::Replied(OpReply::History(Box::new(plan)));
    for version in [Version::Level5, Version::Level6] {
        let bytes = encode_response(version, response.clone()).unwrap();
        assert_eq!(decode_response(&bytes, &request.body).unwrap(), response);
    }
}

#[test]
fn turns() {
    let take = TurnRequest::Take { transaction: 1, documents: vec![2, 3], wait: Duration::from_millis(1500) };
    let leave = TurnRequest::Leave { transaction: 1, written: vec![2], is_conflict: true };
    for (name, turns, response, has_queued) in
        [("take_turns", take, "done", true), ("leave_turns", leave, "not_queued", false)]
    {
        let request = for_node(ForwardBody::Turns(turns));
        check_request(name, &request);
        check_response(response, &request.body, &ForwardResponse::Turns { has_queued });
    }
}

#[test]
fn hints_of_scans() {
    let hint = Hint { documents: 900, text: "scans".into(), unindexed: None };
    for (name, stops_scan, response, hint) in
        [("scan_hint", false, "hint", Some(hint)), ("stop_scan", true, "no_hint", None)]
    {
        let request = request(ForwardBody::ScanHint { stops_scan });
        check_request(name, &request);
        check_response(response, &request.body, &ForwardResponse::ScanHint(hint));
    }
}

#[test]
fn cluster_maps() {
    let request = for_node(ForwardBody::Map { after: POSITION });
    check_request("map", &request);
    let collections = [("keys".to_owned(), Vec::new()), ("nodes".to_owned(), vec![rawdoc! { "_id": 1 }])];
    let newer = Some(MapDocuments { position: POSITION, collections: collections.into() });
    check_response("newer_map", &request.body, &ForwardResponse::Map { is_confirmed: false, newer });
    check_response("no_newer_map", &request.body, &ForwardResponse::Map { is_confirmed: true, newer: None });
}
