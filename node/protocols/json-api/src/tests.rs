//! Tests of JSON calls to a gRPC service: both protocols, all field types, limits and rejected requests.

use std::assert_matches;
use std::pin::Pin;

use axum::http::{HeaderMap, StatusCode};
use futures::Stream;
use http_body_util::BodyExt as _;
use serde_json::Value;
use tonic::{Code, Streaming};
use tower::ServiceExt as _;
use yunbase_protocol::proto::data_server::{Data, DataServer};
use yunbase_protocol::proto::{self, request, response};
use yunbase_protocol::status::failed;

use super::*;

/// Echoes the request, or returns the error that its environment names.
struct Mirror;

type Messages<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

impl Data for Mirror {
    type CallStream = Messages<proto::ResponseFrame>;
    type WatchStream = Messages<proto::WatchEvent>;

    async fn call(
        &self,
        _: tonic::Request<Streaming<proto::RequestFrame>>,
    ) -> Result<tonic::Response<Self::CallStream>, Status> {
        Ok(tonic::Response::new(Box::pin(stream::empty())))
    }

    async fn execute(
        &self,
        request: tonic::Request<proto::Request>,
    ) -> Result<tonic::Response<proto::Response>, Status> {
        if request.metadata().get("authorization").is_none() {
            return Err(Status::unauthenticated("who?"));
        }
        let request = request.into_inner();
        let result = match request.op {
            Some(request::Op::Insert(insert)) => response::Result::Inserted(proto::Inserted { ids: insert.documents }),
            Some(request::Op::ListCollections(_)) => {
                response::Result::Failure(proto::Failure { message: request.env, ..proto::Failure::default() })
            }
            _ => {
                let code = Code::NotFound;
                return Err(failed(code, &request.env, "no", proto::Retry::Safe, "r1"));
            }
        };
        Ok(tonic::Response::new(proto::Response { id: request.id, result: Some(result), leader: String::new() }))
    }

    async fn watch(
        &self,
        request: tonic::Request<proto::WatchRequest>,
    ) -> Result<tonic::Response<Self::WatchStream>, Status> {
        let request = request.into_inner();
        if request.limit == 0 {
            return Err(Status::permission_denied("not you"));
        }
        let event = |number| proto::WatchEvent { first: number == 0, ..proto::WatchEvent::default() };
        let events = stream::iter((0..request.limit).map(event).map(Ok));
        let end = match request.env.as_str() {
            "" => None,
            env => Some(Err(Status::unavailable(env.to_owned()))),
        };
        Ok(tonic::Response::new(Box::pin(events.chain(stream::iter(end)))))
    }
}

async fn send(path: &str, content_type: &str, body: Vec<u8>) -> (StatusCode, HeaderMap, Bytes) {
    let services = tonic::service::Routes::new(DataServer::new(Mirror)).into_axum_router();
    let router = JsonApi::new().unwrap().in_front_of(services);
    let request = http::Request::post(format!("/yunbase.v1.Data/{path}"))
        .header("content-type", content_type)
        .header("authorization", "Bearer x")
        .body(Body::from(body))
        .unwrap();
    let (parts, body) = router.oneshot(request).await.unwrap().into_parts();
    let body = body.collect().await.unwrap().to_bytes();
    (parts.status, parts.headers, body)
}

async fn call(method: &str, body: &str) -> (u16, Value) {
    let (status, _, answer) = send(method, "application/json; charset=utf-8", body.into()).await;
    (status.as_u16(), serde_json::from_slice(&answer).unwrap())
}

/// The flags and contents of the envelopes that a stream answers with.
async fn events(body: &str) -> Vec<(u8, Value)> {
    let body = envelope::enclosed(0, body.as_bytes()).to_vec();
    let (status, headers, answer) = send("Watch", "application/connect+json", body).await;
    assert_eq!(status, StatusCode::OK);
    assert_eq!(headers["content-type"], "application/connect+json");
    let mut answer = BytesMut::from(&answer[..]);
    let mut events = Vec::new();
    while let Some((flags, json)) = envelope::take(&mut answer, 1000).unwrap() {
        events.push((flags, serde_json::from_slice(&json).unwrap()));
    }
    events
}

#[tokio::test]
async fn calls_are_answered_in_json() {
    let request = r#"{"id": 9007199254740991, "env": null, "insert": {"documents": [{"_id": 1, "at": {"$date": 5}}]}}"#;
    let expected = json!({
        "id": 9_007_199_254_740_991_u64,
        "inserted": { "ids": [{ "_id": { "$numberInt": "1" }, "at": { "$date": { "$numberLong": "5" } } }] },
        "leader": "",
    });
    assert_eq!(call("Execute", request).await, (200, expected));
}

#[tokio::test]
async fn failures_keep_what_the_service_said() {
    let expected = json!({
        "code": "not_found", "message": "no", "requestId": "r1", "reason": "INVALID_ENV", "retry": "safe",
    });
    let answer = call("Execute", r#"{"env": "INVALID_ENV"}"#).await;
    assert_eq!(answer, (404, expected));
}

#[tokio::test]
async fn common_errors_have_a_cause_in_responses_and_in_statuses() {
    let env = "environment `shop` does not exist";
    let expected = json!({ "kind": "environment_missing", "parameters": { "env": "shop" } });
    let request = json!({ "env": env, "listCollections": {} });
    let (_, answer) = call("Execute", &request.to_string()).await;
    assert_eq!(answer["failure"]["cause"], expected);
    let events = events(&json!({ "env": env, "limit": 1 }).to_string()).await;
    assert_eq!(events[1].1["error"]["cause"], expected);
}

#[tokio::test]
async fn bad_requests_are_refused_by_name() {
    let deep = format!(r#"{{"find": {{"filter": {}"#, "[".repeat(5000));
    for (method, body, status, reason) in [
        ("Execute", "", 400, "EOF"),
        ("Execute", "[]", 400, "expected an object"),
        ("Execute", "{} {}", 400, "trailing"),
        ("Execute", r#"{"fnid": {}}"#, 400, "no field `fnid`"),
        ("Execute", r#"{"find": {}, "count": {}}"#, 400, "mutually exclusive"),
        ("Execute", r#"{"find": {"skip": -1}}"#, 400, "`find.skip`: expected a number"),
        ("Execute", r#"{"insert": {"documents": [{}, []]}}"#, 400, "`insert.documents.1`: expected an object"),
        ("Execute", r#"{"readLevel": "FRESH"}"#, 400, "`LINEARIZABLE`, `LEASE`, `STALE`"),
        ("Execute", &deep, 400, "levels deep"),
        ("Watch", "{}", 400, "application/connect+json"),
        ("Call", "{}", 501, "over gRPC"),
        ("Nonsense", "{}", 501, "does not exist"),
    ] {
        let (answered, error) = call(method, body).await;
        let message = error["message"].as_str().unwrap();
        assert!(message.contains(reason), "{method} {body:.60}: {message}");
        assert_eq!(answered, status, "{method} {body:.60}");
    }
    let (status, _, _) = send("Execute", "text/plain", b"{}".to_vec()).await;
    assert_eq!(status, StatusCode::UNSUPPORTED_MEDIA_TYPE);
}

#[tokio::test]
async fn requests_are_bounded() {
    let values = format!(r#"{{"insert": {{"documents": [{}{{}}]}}}}"#, "{},".repeat(100_000));
    let (status, error) = call("Execute", &values).await;
    assert_eq!(status, 400);
    assert!(error["message"].as_str().unwrap().contains("more than 100000"), "{error}");
    let (status, error) = call("Execute", &" ".repeat(REQUEST_BYTES_MAX + 1)).await;
    assert_eq!((status, &error["reason"]), (429, &json!("EXCEED_REQUEST_SIZE_LIMIT")));
}

#[tokio::test]
async fn large_requests_leave_room_for_small_ones() {
    let api = JsonApi::new().unwrap();
    let all = u32::try_from(REQUESTS_BYTES_MAX).unwrap();
    let _large = api.memory.clone().try_acquire_many_owned(all).unwrap();
    assert!(api.read(Body::from("{}")).await.is_ok());
    let one_more = vec![b' '; 1 << 20];
    assert!(api.read(Body::from(one_more)).await.is_err());
}

#[tokio::test]
async fn streams_tell_how_they_ended() {
    let whole = events(r#"{"limit": 2}"#).await;
    assert_eq!(whole.len(), 3);
    assert_eq!((whole[0].0, &whole[0].1["first"]), (0, &json!(true)));
    assert_eq!((whole[1].0, &whole[1].1["first"]), (0, &json!(false)));
    assert_eq!(whole[2], (envelope::END, json!({})));

    let broken = json!({ "error": { "code": "unavailable", "message": "gone" } });
    let cut_off = events(r#"{"limit": 1, "env": "gone"}"#).await;
    assert_eq!(cut_off.last(), Some(&(envelope::END, broken)));
    for refused in ["{}", r#"{"limits": 1}"#] {
        let events = events(refused).await;
        assert_eq!(events.len(), 1);
        assert!(events[0].0 == envelope::END && events[0].1["error"]["code"].is_string(), "{events:?}");
    }
}

#[tokio::test]
async fn grpc_passes_through() {
    let request =
        proto::Request { op: Some(request::Op::Insert(proto::Insert::default())), ..proto::Request::default() };
    let body = envelope::enclosed(0, &request.encode_to_vec()).to_vec();
    let (_, headers, answer) = send("Execute", "application/grpc", body).await;
    assert_eq!(headers["content-type"], "application/grpc");
    let mut answer = BytesMut::from(&answer[..]);
    let (_, message) = envelope::take(&mut answer, 1000).unwrap().unwrap();
    let answer = proto::Response::decode(message).unwrap();
    assert_matches!(answer.result, Some(response::Result::Inserted(_)));
}

/// A message of the protocol, read from JSON and written again.
fn again(message: &str, json: &str) -> String {
    let api = JsonApi::new().unwrap();
    let name = format!("yunbase.v1.{message}");
    let descriptor = api.pool.get_message_by_name(&name).unwrap();
    let documents = ejson::Context { now_unix_ms: 0, depth_max: 100, bytes_max: 1000 };
    let read = Reader::new(&api.forms, documents).message(&descriptor, json);
    Writer::write(&api.forms, &read.unwrap(), 10_000).unwrap()
}

#[test]
fn a_member_whose_default_erases_a_setting_must_be_sent() {
    let api = JsonApi::new().unwrap();
    let read = |message: &str, json: &Value| {
        let descriptor = api.pool.get_message_by_name(&format!("yunbase.v1.{message}")).unwrap();
        let documents = ejson::Context { now_unix_ms: 0, depth_max: 100, bytes_max: 1000 };
        Reader::new(&api.forms, documents).message(&descriptor, &json.to_string()).map_err(|error| error.to_string())
    };
    for (message, erasing) in [
        ("SetAccess", json!({ "access": {} })),
        ("SetBalancingRequest", json!({ "automatic": false })),
        ("SetDrillIntervalRequest", json!({ "everyS": 0 })),
        ("SetOperatorRolesRequest", json!({ "roles": [] })),
        ("SetTransferSettingsRequest", json!({ "settings": {} })),
        ("SetUserDisabledRequest", json!({ "disabled": false })),
        ("SetValidator", json!({ "schema": {}, "level": "OFF" })),
        ("SetWechatRequest", json!({ "secret": "" })),
    ] {
        read(message, &erasing).unwrap();
        for name in erasing.as_object().unwrap().keys() {
            let (mut null, mut absent) = (erasing.clone(), erasing.clone());
            null[name] = Value::Null;
            absent.as_object_mut().unwrap().remove(name);
            for json in [null, absent] {
                let refusal = read(message, &json).unwrap_err();
                assert!(refusal.contains(&format!("`{name}` is missing")), "{refusal}");
            }
        }
    }
}

#[test]
fn an_array_as_update_is_a_pipeline() {
    assert_eq!(
        again("Update", r#"{"update": [{"$unset": "a"}]}"#),
        again("Update", r#"{"update": {"$pipeline": [{"$unset": "a"}]}}"#)
    );
}

#[test]
fn every_kind_of_field_has_its_form() {
    for (message, json, expected) in [
        // Texts, numbers, lists, and what is empty.
        ("IndexField", r#"{"path": "a\"\u00e9"}"#, "{\"path\":\"a\\\"\u{e9}\",\"descending\":false,\"geo\":false}"),
        (
            "CreateIndex",
            r#"{"name": "n", "expireAfterSeconds": "0"}"#,
            r#"{"collection":"","name":"n","fields":[],"unique":false,"sparse":false,"expireAfterSeconds":0}"#,
        ),
        // Maps in the order of their keys; bytes.
        (
            "ConfigureFunctionRequest",
            r#"{"variables": {"b": "2", "a": "1"}, "removed": ["c"]}"#,
            r#"{"env":"","name":"","variables":{"a":"1","b":"2"},"secrets":{},"removed":["c"]}"#,
        ),
        ("PutChunksResponse", r#"{"tickets": "AQID"}"#, r#"{"tickets":"AQID"}"#),
        // JSON inside of bytes stays as it is.
        ("InvokeFunctionResponse", r#"{"result": {"a": [1.50, null]}}"#, r#"{"result":{"a": [1.50, null]}}"#),
        ("InvokeFunctionResponse", r#"{"result": null}"#, "{}"),
        // Enumerations by name and number.
        ("WatchedChange", r#"{"kind": "LEFT", "id": {"": "x"}}"#, r#"{"kind":"LEFT","id":{"":"x"}}"#),
        ("WatchedChange", r#"{"kind": 99}"#, r#"{"kind":99}"#),
        (
            "DescribeFileResponse",
            r#"{"holders": {"10": 1, "9": 2}, "chunks": 3}"#,
            r#"{"chunks":3,"uniqueChunks":0,"uniqueBytes":0,"storedBytes":0,"replicasMin":0,"replicasWanted":0,"holders":{"9":2,"10":1},"filesWithSameContent":0}"#,
        ),
    ] {
        assert_eq!(again(message, json), expected, "{message} {json}");
    }
}

#[test]
fn what_is_no_number_is_null() {
    let series = proto::Series { values: vec![1.5, f64::NAN], ..proto::Series::default() };
    let api = JsonApi::new().unwrap();
    let descriptor = api.pool.get_message_by_name("yunbase.v1.Series").unwrap();
    let json = api.answer(descriptor, series.encode_to_vec().into());
    assert_eq!(json.unwrap(), r#"{"name":"","node":0,"values":[1.5,null]}"#);
}
