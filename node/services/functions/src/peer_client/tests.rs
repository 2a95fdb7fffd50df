//! Tests the requests that one node sends to its peers about calls.

use std::assert_matches;
use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde_json::json;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;
use tonic::transport::Endpoint;
use yunbase_base::call::{EndUser, LoginType};
use yunbase_base::cluster::map::ClusterMap;
use yunbase_base::functions::fence::Stamp;

use super::*;

fn call() -> FunctionCall {
    FunctionCall {
        env: "demo".into(),
        function: "f".into(),
        qualifier: Some("3".into()),
        event: Bytes::from_static(b"{}"),
        source: Source::Timer,
        caller: Caller::User(Arc::new(EndUser {
            uid: "u".into(),
            openid: "o".into(),
            login_type: LoginType::Wechat,
            session: "s".into(),
        })),
        depth: 2,
        address: "::1".parse().ok(),
        request_id: "r".into(),
        once: false,
        deadline: Instant::now() + Duration::from_secs(5),
        cause: None,
    }
}

/// What comes of a call that only the node at `address` could run.
async fn outcome(address: SocketAddr) -> Failure {
    let node = json!({
        "_id": 2, "disk_id": "", "peer_address": "", "http_address": "", "zone": "", "joined_at_ms": 0,
    });
    let map = SharedMap::default();
    map.set(ClusterMap {
        nodes: BTreeMap::from([(2, serde_json::from_value(node).unwrap())]),
        ..ClusterMap::default()
    });
    let endpoint = move |_: u64| {
        let endpoint = Endpoint::from_shared(format!("http://{address}"));
        endpoint.map_err(|error| error.to_string())
    };
    let others = PeerClient::new(1, map, Arc::new(endpoint));
    let (call, context) = (call(), Context::default());
    let ran = timeout(Duration::from_secs(20), others.run(&call, &context, "no Node.js"));
    ran.await.expect("no call hangs").unwrap_err()
}

#[tokio::test]
async fn a_node_that_does_not_take_a_connection_has_not_run_the_call() {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = socket.listen(1).unwrap();
    let address = listener.local_addr().unwrap();
    // Simulates a machine that has vanished: later connection attempts get no response.
    let mut waiting = Vec::new();
    while let Ok(taken) = timeout(Duration::from_millis(300), TcpStream::connect(address)).await {
        waiting.push(taken.unwrap());
        assert!(waiting.len() < 100, "the queue has no end");
    }
    let failure = outcome(address).await;
    assert_eq!(failure.retry, Retry::Safe, "{failure}");
    drop(listener);
    let failure = outcome(address).await;
    assert_eq!(failure.retry, Retry::Safe, "{failure}");
}

#[tokio::test]
async fn a_node_that_falls_silent_does_not_hold_a_call() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let silent = tokio::spawn(async move {
        let mut taken = Vec::new();
        while let Ok(connection) = listener.accept().await {
            taken.push(connection);
        }
    });
    let failure = outcome(address).await;
    assert_eq!(failure.retry, Retry::SameSequence, "{failure}");
    silent.abort();
}

#[test]
fn a_nested_call_keeps_its_key_its_sender_and_its_attempt() {
    let caller = Caller::Administrator { key_id: "fn-key".into() };
    let (id, node, number) = ("订单".to_owned(), 1, 2);
    let stamp = Stamp { run: id.clone(), token: 7, unclaimed: None };
    let (call, attempt) = (FunctionCall { caller, ..call() }, Attempt { id, node, number, stamp });
    let context = Context::of(&call, Some(attempt.clone()), Some("pay".into()));
    let (arrived, of) = forwarded(request_of(&call, &context)).unwrap();
    assert_eq!(of.sender, context.sender);
    assert_eq!((arrived.caller, of.attempt.unwrap().id), (call.caller, attempt.id));
}

#[test]
fn calls_and_their_outcomes_survive_the_journey() {
    let call = call();
    let arrived = call_of(wire_of(&call)).expect("understood");
    assert_eq!(arrived.caller, call.caller);
    assert_eq!((arrived.depth, arrived.address), (2, call.address));
    assert_eq!((arrived.source, arrived.qualifier), (Source::Timer, call.qualifier));
    for outcome in [
        Ok(FunctionAnswer { result: Bytes::from_static(b"1"), version: 7 }),
        Err(Failure::new("FULL", "no worker", Retry::Safe)),
        Err(Failure::new("BAD", "threw", Retry::Never)),
    ] {
        let Ran::Answered(arrived) = ran(to_response(Ran::Answered(outcome.clone()))) else {
            panic!("it was answered");
        };
        assert_eq!(arrived, outcome);
    }
    let unable = ran(to_response(Ran::Unable("no Node.js".into())));
    assert_matches!(unable, Ran::Unable(why) if why == "no Node.js");
}

#[test]
fn the_reads_of_a_forwarded_call_return_unchanged() {
    use yunbase_docdb_core::history::Read;

    let reads = Reads::from(Read { ids: vec![i64::MIN], words: vec![i64::MAX], ..Read::all_of("orders") });
    assert_eq!(decode_reads(&encode_reads(Some(&reads))), Some(reads));
    assert_eq!(decode_reads(&encode_reads(Some(&Reads::default()))), Some(Reads::default()));
    assert_eq!(decode_reads(&encode_reads(None)), None);
    assert_eq!(decode_reads("{"), Some(Reads::unobserved()));
}
