//! Tests of the bucket API as the SDK uses it, with the files of one node.

use std::cell::Cell;
use std::time::Duration;

use axum::body::Body;
use axum::http::{Request, request};
use bson::doc;
use serde_json::{Value, json};
use yunbase_files::testing::Stage;

use super::super::calls_test::{ENV, ROOT, send, user};

const JSON: &str = "application/json";

fn request(method: &str, token: &str, path: &str) -> request::Builder {
    // The key of the administrator opens several environments.
    let mark = if path.contains('?') { '&' } else { '?' };
    let request = Request::builder()
        .method(method)
        .uri(format!("/v1/storages/{path}{mark}env={ENV}"))
        .header("host", "files.example:7600");
    if token.is_empty() {
        return request;
    }
    request.header("authorization", format!("Bearer {token}"))
}

/// The status and what the answer says; text where it is no JSON.
async fn outcome(stage: &Stage, request: Request<Body>) -> (u16, Value) {
    let (status, body) = send(stage, request).await;
    let text = String::from_utf8(body).unwrap();
    let answer = serde_json::from_str(&text).unwrap_or_else(|_| json!(text));
    (status, answer)
}

async fn call(stage: &Stage, token: &str, method: &str, path: &str, body: Value) -> (u16, Value) {
    let request = request(method, token, path).header("content-type", JSON);
    let text = match body {
        Value::Null => String::new(),
        body => body.to_string(),
    };
    outcome(stage, request.body(Body::from(text)).unwrap()).await
}

async fn upload(stage: &Stage, token: &str, method: &str, path: &str, content: &str) -> (u16, Value) {
    let request = request(method, token, &format!("object/{ENV}/{path}"))
        .header("content-type", "text/plain")
        .header("cache-control", "max-age=3600");
    outcome(stage, request.body(Body::from(content.to_owned())).unwrap()).await
}

async fn read(stage: &Stage, token: &str, path: &str) -> (u16, Value) {
    let request = request("GET", token, &format!("object/{path}"));
    outcome(stage, request.body(Body::empty()).unwrap()).await
}

/// The status and the code of a refusal.
fn refusal((status, answer): (u16, Value)) -> (u16, String) {
    let code = answer["code"].as_str();
    (status, code.unwrap_or_else(|| panic!("{answer}")).to_owned())
}

fn refused(status: u16, code: &str) -> (u16, String) {
    (status, code.to_owned())
}

fn paths(rows: &Value) -> Vec<&str> {
    let rows = rows.as_array().unwrap_or_else(|| panic!("{rows}"));
    rows.iter().map(|row| row["name"].as_str().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn content_goes_in_and_comes_out() {
    let stage = Stage::new().await;
    let (ann, bob) = (user("ann"), user("bob"));
    let stored = upload(&stage, &ann, "POST", "a/%E5%9B%BE%20%25.txt", "hers").await;
    let (id, key) = (format!("cloud://{ENV}.{ENV}/a/图 %.txt"), format!("{ENV}/a/图 %.txt"));
    assert_eq!(stored, (200, json!({ "Id": id, "Key": key })));
    let here = format!("{ENV}/a/%E5%9B%BE%20%25.txt");
    assert_eq!(read(&stage, &bob, &here).await, (200, json!("hers")));
    // Not replaced unless asked to be, and then by who may.
    let again = upload(&stage, &ann, "POST", "a/%E5%9B%BE%20%25.txt", "x").await;
    assert_eq!(refusal(again), refused(409, "OBJECT_ALREADY_EXIST"));
    let his = upload(&stage, &bob, "PUT", "a/%E5%9B%BE%20%25.txt", "his").await;
    assert_eq!(refusal(his), refused(403, "STORAGE_EXCEED_AUTHORITY"));
    let newer = upload(&stage, &ann, "PUT", "a/%E5%9B%BE%20%25.txt", "newer").await;
    assert_eq!(newer.0, 200);
    let upserted = request("POST", ROOT, &format!("object/{here}")).header("x-upsert", "true");
    let upserted = outcome(&stage, upserted.body(Body::from("newest")).unwrap()).await;
    assert_eq!(upserted.0, 200);
    assert_eq!(read(&stage, &bob, &here).await, (200, json!("newest")));
    let part = request("GET", &bob, &format!("object/{here}?download=")).header("range", "bytes=0-2");
    assert_eq!(outcome(&stage, part.body(Body::empty()).unwrap()).await, (206, json!("new")));
    let nobody = read(&stage, "", &here).await;
    assert_eq!(refusal(nobody), refused(401, "MISSING_CREDENTIALS"));
    let none = read(&stage, &ann, &format!("{ENV}/none")).await;
    assert_eq!(refusal(none), refused(404, "OBJECT_NOT_EXIST"));
}

#[tokio::test(flavor = "multi_thread")]
async fn forms_say_more_about_the_file() {
    let stage = Stage::new().await;
    let ann = user("ann");
    let form = |metadata: &str| {
        let field = |name: &str, value: &str| {
            format!("--XX\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        };
        let body = format!(
            "{}{}--XX\r\nContent-Disposition: form-data; name=\"\"; filename=\"blob\"\r\nContent-Type: image/png\r\n\r\npixels\r\n--XX--\r\n",
            field("cacheControl", "60"),
            field("metadata", metadata),
        );
        request("POST", &ann, &format!("object/{ENV}/a"))
            .header("content-type", "multipart/form-data; boundary=XX")
            .body(Body::from(body))
            .unwrap()
    };
    let bad = outcome(&stage, form(r#"{"n":1}"#)).await;
    assert_eq!(refusal(bad), refused(400, "INVALID_PARAM"));
    assert_eq!(outcome(&stage, form(r#"{"n":"1"}"#)).await.0, 200);
    let (status, info) = call(&stage, &ann, "GET", &format!("object/info/{ENV}/a"), json!(null)).await;
    assert_eq!(status, 200);
    for (member, value) in [
        ("id", json!(format!("cloud://{ENV}.{ENV}/a"))),
        ("name", json!("a")),
        ("bucket_id", json!(ENV)),
        ("size", json!(6)),
        ("content_type", json!("image/png")),
        ("cache_control", json!("max-age=60")),
        ("metadata", json!({ "n": "1" })),
    ] {
        assert_eq!(info[member], value, "{member}");
    }
    // A copy has the same metadata, or the metadata that the request specifies.
    let copy = |more: Value| {
        let mut body = json!({ "bucketId": ENV, "sourceKey": "a", "destinationKey": "b" });
        for (name, value) in more.as_object().unwrap() {
            body[name] = value.clone();
        }
        body
    };
    let copied = call(&stage, &ann, "POST", "object/copy", copy(json!({}))).await;
    assert_eq!(copied, (200, json!({ "Key": format!("{ENV}/b") })));
    let again = call(&stage, &ann, "POST", "object/copy", copy(json!({}))).await;
    assert_eq!(refusal(again), refused(409, "OBJECT_ALREADY_EXIST"));
    let other = json!({ "destinationKey": "c", "copyMetadata": false, "metadata": { "m": "2" } });
    let copied = call(&stage, &ann, "POST", "object/copy", copy(other)).await;
    assert_eq!(copied.0, 200);
    for (path, metadata) in [("b", json!({ "n": "1" })), ("c", json!({ "m": "2" }))] {
        let info = call(&stage, &ann, "GET", &format!("object/info/{ENV}/{path}"), json!(null)).await;
        assert_eq!(info.1["metadata"], metadata, "{path}");
        assert_eq!(info.1["cache_control"], "max-age=60", "{path}");
    }
    let moved = call(&stage, &ann, "POST", "object/move", copy(json!({ "destinationKey": "d" }))).await;
    assert_eq!(moved, (200, json!({ "message": "Successfully moved" })));
    let gone = call(&stage, &ann, "GET", &format!("object/info/{ENV}/a"), json!(null)).await;
    assert_eq!(refusal(gone), refused(404, "OBJECT_NOT_EXIST"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_environment_has_one_bucket() {
    let stage = Stage::new().await;
    let ann = user("ann");
    let (status, bucket) = call(&stage, &ann, "GET", &format!("bucket/{ENV}"), json!(null)).await;
    assert_eq!((status, &bucket["id"], &bucket["public"]), (200, &json!(ENV), &json!(true)));
    for (query, count) in [
        ("", 1),
        ("?limit=10&offset=0&sortColumn=name&sortOrder=desc&search=env", 1),
        ("?offset=1", 0),
        ("?search=other", 0),
    ] {
        let (_, buckets) = call(&stage, &ann, "GET", &format!("bucket/{query}"), json!(null)).await;
        assert_eq!(buckets.as_array().unwrap().len(), count, "{query}");
    }
    for (method, path) in [("POST", "bucket/"), ("PUT", "bucket/env-1"), ("DELETE", "bucket/env-1")] {
        let answer = refusal(call(&stage, ROOT, method, path, json!({})).await);
        assert_eq!(answer, refused(501, "INVALID_ACTION"), "{method}");
    }
    let foreign = json!({ "bucketId": ENV, "sourceKey": "a", "destinationKey": "b", "destinationBucket": "photos" });
    for (method, path, body) in [
        ("GET", "bucket/photos", json!(null)),
        ("GET", "object/photos/a", json!(null)),
        ("PUT", "object/photos/a", json!("x")),
        ("GET", "object/info/photos/a", json!(null)),
        ("POST", "object/list/photos", json!({})),
        ("POST", "object/sign/photos/a", json!({ "expiresIn": 5 })),
        ("POST", "object/sign/photos", json!({ "expiresIn": 5, "paths": ["a"] })),
        ("POST", "object/upload/sign/photos/a", json!(null)),
        ("DELETE", "object/photos", json!({ "prefixes": ["a"] })),
        ("POST", "object/copy", foreign.clone()),
        ("POST", "object/move", foreign),
    ] {
        let (status, answer) = call(&stage, ROOT, method, path, body).await;
        // Neither 400 nor 404: those mean to the package that a file is not there.
        assert_eq!((status, &answer["code"]), (422, &json!("STORAGE_BUCKET_NOT_EXIST")), "{method} {path}");
        assert!(answer["message"].as_str().unwrap().contains("`photos`"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn users_list_and_remove_what_is_theirs() {
    let stage = Stage::new().await;
    let (ann, bob) = (user("ann"), user("bob"));
    for path in ["a/1", "a/2", "b"] {
        upload(&stage, &ann, "POST", path, "hers").await;
    }
    upload(&stage, &bob, "POST", "a/3", "his").await;
    let list = |token: String, body: Value| {
        let stage = &stage;
        async move { call(stage, &token, "POST", &format!("object/list/{ENV}"), body).await }
    };
    let (_, all) = list(ROOT.to_owned(), json!({ "prefix": "" })).await;
    assert_eq!(paths(&all["objects"]), ["a/1", "a/2", "a/3", "b"]);
    assert_eq!(all["hasNext"], false);
    let (_, first) = list(ROOT.to_owned(), json!({ "prefix": "a/", "limit": 2 })).await;
    assert_eq!((paths(&first["objects"]), &first["hasNext"]), (vec!["a/1", "a/2"], &json!(true)));
    let next = json!({ "prefix": "a/", "limit": 2, "cursor": first["nextCursor"] });
    let (_, second) = list(ROOT.to_owned(), next).await;
    assert_eq!((paths(&second["objects"]), &second["hasNext"]), (vec!["a/3"], &json!(false)));
    let (_, hers) = list(ann.clone(), json!({ "with_delimiter": true })).await;
    assert_eq!((paths(&hers["folders"]), paths(&hers["objects"])), (vec!["a/"], vec!["b"]));
    let (_, his) = list(bob.clone(), json!({})).await;
    assert_eq!(paths(&his["objects"]), ["a/3"]);
    // With rules of its own each file is asked about.
    let rule = doc! { "mode": "CUSTOM", "rule": { "read": "doc.path != 'a/1'", "write": true } };
    stage.set_rules(ENV, &rule).await;
    let (_, hers) = list(ann.clone(), json!({})).await;
    assert_eq!(paths(&hers["objects"]), ["a/2", "b"]);
    stage.set_rules(ENV, &doc! { "mode": "ADMINONLY" }).await;
    let closed = list(ann.clone(), json!({})).await;
    assert_eq!(refusal(closed), refused(403, "STORAGE_EXCEED_AUTHORITY"));

    stage.set_rules(ENV, &doc! { "mode": "PRIVATE" }).await;
    let remove = |token: String, paths: Value| {
        let stage = &stage;
        let body = json!({ "prefixes": paths });
        async move { call(stage, &token, "DELETE", &format!("object/{ENV}"), body).await }
    };
    let denied = remove(bob.clone(), json!(["a/1", "none"])).await;
    assert_eq!(refusal(denied), refused(403, "STORAGE_EXCEED_AUTHORITY"));
    let (_, some) = remove(bob, json!(["a/1", "a/3", "none"])).await;
    assert_eq!(paths(&some), ["a/3"]);
    assert_eq!(remove(ann.clone(), json!(["none"])).await, (200, json!([])));
    for bad in [json!([]), json!(vec!["a"; 101])] {
        assert_eq!(refusal(remove(ann.clone(), bad).await), refused(400, "INVALID_PARAM"));
    }
    let (_, rest) = list(ROOT.to_owned(), json!({})).await;
    assert_eq!(paths(&rest["objects"]), ["a/1", "a/2", "b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn addresses_and_tokens_end() {
    let stage = Stage::new().await;
    let (ann, bob) = (user("ann"), user("bob"));
    upload(&stage, &ann, "POST", "a", "hers").await;
    stage.set_rules(ENV, &doc! { "mode": "PRIVATE" }).await;
    let open = |url: Value| {
        let url = url.as_str().unwrap().to_owned();
        let target = url.strip_prefix("http://files.example:7600").unwrap();
        let request = Request::get(format!("{target}&download=x&cacheNonce=1"));
        send(&stage, request.body(Body::empty()).unwrap())
    };
    let one = format!("object/sign/{ENV}/a");
    let (_, signed) = call(&stage, &ann, "POST", &one, json!({ "expiresIn": 60 })).await;
    assert_eq!(open(signed["fullSignedURL"].clone()).await, (200, b"hers".to_vec()));
    let denied = call(&stage, &bob, "POST", &one, json!({ "expiresIn": 60 })).await;
    assert_eq!(refusal(denied), refused(403, "STORAGE_EXCEED_AUTHORITY"));
    for life in [json!(0), json!(-1), json!(null), json!(1e9)] {
        let answer = call(&stage, &ann, "POST", &one, json!({ "expiresIn": life })).await;
        assert_eq!(refusal(answer), refused(400, "INVALID_PARAM"), "{life}");
    }
    let several = json!({ "expiresIn": 60, "paths": ["a", "none", "../a"] });
    let (_, rows) = call(&stage, &ann, "POST", &format!("object/sign/{ENV}"), several).await;
    assert_eq!(open(rows[0]["fullSignedURL"].clone()).await.0, 200);
    for row in [&rows[1], &rows[2]] {
        assert!(row["fullSignedURL"].is_null() && row["error"].is_string(), "{row}");
    }

    let (_, token) = call(&stage, &ann, "POST", &format!("object/upload/sign/{ENV}/b"), json!(null)).await;
    let token = token["token"].as_str().unwrap().to_owned();
    let put = |path: &str, token: &str| {
        let request = request("PUT", "", &format!("object/upload/sign/{ENV}/{path}?token={token}"));
        outcome(&stage, request.body(Body::from("by token")).unwrap())
    };
    assert_eq!(refusal(put("c", &token).await), refused(403, "STORAGE_EXCEED_AUTHORITY"));
    assert_eq!(refusal(put("b", "x").await), refused(403, "STORAGE_EXCEED_AUTHORITY"));
    assert_eq!(put("b", &token).await.0, 200);
    // It was for a file that was not there.
    assert_eq!(refusal(put("b", &token).await), refused(409, "OBJECT_ALREADY_EXIST"));
    assert_eq!(read(&stage, &ann, &format!("{ENV}/b")).await, (200, json!("by token")));
    assert_eq!(read(&stage, &bob, &format!("{ENV}/b")).await.0, 403);
    stage.pass(Duration::from_secs(2 * 3600));
    assert_eq!(open(signed["fullSignedURL"].clone()).await.0, 403);
    assert_eq!(refusal(put("b", &token).await), refused(403, "STORAGE_EXCEED_AUTHORITY"));
}

#[tokio::test(flavor = "multi_thread")]
async fn public_addresses_open_what_everyone_may_read() {
    let stage = Stage::new().await;
    upload(&stage, &user("ann"), "POST", "a", "hers").await;
    let public = format!("public/{ENV}/a");
    assert_eq!(read(&stage, "", &public).await, (200, json!("hers")));
    assert_eq!(read(&stage, "", "public/other/a").await.0, 404);
    stage.set_rules(ENV, &doc! { "mode": "PRIVATE" }).await;
    let closed = read(&stage, "", &public).await;
    assert_eq!(refusal(closed), refused(403, "STORAGE_EXCEED_AUTHORITY"));
}

#[tokio::test(flavor = "multi_thread")]
async fn content_needs_a_token_that_is_no_signature() {
    let stage = Stage::new().await;
    let signed = request("PUT", "", &format!("object/{ENV}/a"))
        .header("authorization", "TC3-HMAC-SHA256 Credential=x")
        .body(Body::from("x"))
        .unwrap();
    let answer = outcome(&stage, signed).await;
    assert!(answer.1["message"].as_str().unwrap().contains("accessKey"));
    assert_eq!(refusal(answer), refused(401, "INVALID_CREDENTIALS"));
}

#[tokio::test(flavor = "multi_thread")]
async fn new_metadata_leaves_the_newest_content() {
    let stage = Stage::new().await;
    assert_eq!(upload(&stage, ROOT, "POST", "a", "first").await.0, 200);
    let describing = || {
        let copying = json!({
            "bucketId": ENV, "sourceKey": "a", "destinationKey": "a", "copyMetadata": false, "metadata": { "n": "1" },
        });
        request("POST", ROOT, "object/copy")
            .header("content-type", JSON)
            .header("x-upsert", "true")
            .body(Body::from(copying.to_string()))
            .unwrap()
    };
    for round in 0..8 {
        let content = format!("content {round}");
        let is_stored = Cell::new(false);
        let store = async {
            let stored = upload(&stage, ROOT, "PUT", "a", &content).await;
            assert_eq!(stored.0, 200, "{}", stored.1);
            is_stored.set(true);
        };
        // One copy at least is under way when the content changes.
        let describe = async {
            while !is_stored.get() {
                let copied = outcome(&stage, describing()).await;
                assert_eq!(copied.0, 200, "{}", copied.1);
                tokio::task::yield_now().await;
            }
        };
        tokio::join!(describe, store);
        let here = format!("{ENV}/a");
        assert_eq!(read(&stage, ROOT, &here).await, (200, json!(content)));
    }
    let info = format!("object/info/{ENV}/a");
    assert_eq!(outcome(&stage, describing()).await.0, 200);
    let (_, info) = call(&stage, ROOT, "GET", &info, Value::Null).await;
    assert_eq!(info["metadata"], json!({ "n": "1" }));
}
