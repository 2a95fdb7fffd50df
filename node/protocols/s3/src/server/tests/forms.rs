//! Tests of form uploads.

use super::*;

const FUTURE: &str = "2999-01-01T00:00:00Z";
const CONDITIONS: &str = r#"{"bucket":"demo"},["starts-with","$key","up/"],["content-length-range",2,9]"#;
const KEY_FIELD: (&str, &str) = ("key", "up/${filename}");

fn policy(expiration: &str, conditions: &str) -> String {
    STANDARD.encode(format!(r#"{{"expiration":"{expiration}","conditions":[{conditions}]}}"#))
}

async fn post(port: &Port, fields: Headers<'_>, file: &str) -> Reply {
    let head = "--edge\r\nContent-Disposition: form-data; name=";
    let mut body = String::new();
    for (name, value) in fields {
        body += &format!("{head}\"{name}\"\r\n\r\n{value}\r\n");
    }
    body += &format!("{head}\"file\"; filename=\"dir/a.txt\"\r\n\r\n{file}\r\n--edge--\r\n");
    let request = Request::post("/demo").header("content-type", "multipart/form-data; boundary=edge");
    port.send(request, &body).await
}

async fn post_v4(port: &Port, policy: &str, fields: Headers<'_>, file: &str) -> Reply {
    let time = now();
    let (credential, signature) = (format!("{KEY}/{}", key_scope(&time)), sign(policy, &time));
    let signing = [
        ("Policy", policy),
        ("X-Amz-Algorithm", "AWS4-HMAC-SHA256"),
        ("X-Amz-Credential", &credential),
        ("X-Amz-Date", &time),
        ("X-Amz-Signature", &signature),
    ];
    post(port, &[fields, &signing].concat(), file).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_form_stores_its_file() {
    let port = Port::new().await;
    let more = r#"{"acl":"private"},{"x-amz-meta-by":"ann"},{"success_action_status":"201"}"#;
    let fields = [KEY_FIELD, ("acl", "private"), ("x-amz-meta-by", "ann"), ("success_action_status", "201")];
    let wide = policy(FUTURE, &format!("{CONDITIONS},{more}"));
    let created = post_v4(&port, &wide, &fields, "first").await;
    assert_eq!((created.status, created.elements("Key")), (201, vec!["up/a.txt"]));
    let read = port.read("up/a.txt").await;
    assert_eq!((&*read.body, read.header("x-amz-meta-by")), ("first", Some("ann")));
    assert!(port.is_private("up/a.txt").await);

    let policy = policy(FUTURE, CONDITIONS);
    let signature = sign_v2(&policy);
    let v2 = [KEY_FIELD, ("AWSAccessKeyId", KEY), ("policy", &policy), ("signature", &signature)];
    assert_eq!(post(&port, &v2, "second").await.refusal(), (204, ""));
    assert_eq!(port.read("up/a.txt").await.body, "second");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_outside_its_policy_stores_nothing() {
    let port = Port::new().await;
    let good = policy(FUTURE, CONDITIONS);
    let expired = policy("2020-01-01T00:00:00Z", CONDITIONS);
    let any_bucket = policy(FUTURE, r#"["starts-with","$key",""]"#);
    let crc32 = ("x-amz-checksum-crc32", "AAAAAA==");
    let cases: [(&str, Headers<'_>, &str, &str); 9] = [
        (&good, &[("key", "other")], "abc", "AccessDenied"),
        (&good, &[KEY_FIELD, ("acl", "public-read")], "abc", "AccessDenied"),
        (&good, &[KEY_FIELD, ("key", "up/b")], "abc", "MalformedPOSTRequest"),
        (&good, &[], "abc", "MalformedPOSTRequest"),
        (&good, &[KEY_FIELD], "a", "EntityTooSmall"),
        (&good, &[KEY_FIELD], "0123456789", "EntityTooLarge"),
        (&good, &[KEY_FIELD, crc32], "abc", "BadDigest"),
        (&expired, &[KEY_FIELD], "abc", "AccessDenied"),
        (&any_bucket, &[KEY_FIELD], "abc", "AccessDenied"),
    ];
    for (policy, fields, file, code) in cases {
        let refused = post_v4(&port, policy, fields, file).await;
        assert_eq!(refused.refusal().1, code, "{fields:?} {file}");
    }
    let unsigned = post(&port, &[KEY_FIELD], "abc").await;
    assert_eq!(unsigned.refusal(), (403, "AccessDenied"));
    let signature = sign_v2(&expired);
    let mismatched = [KEY_FIELD, ("AWSAccessKeyId", KEY), ("policy", &good), ("signature", &signature)];
    let refused = post(&port, &mismatched, "abc").await;
    assert_eq!(refused.refusal(), (403, "SignatureDoesNotMatch"));
    assert!(port.call("GET /demo", &[], "").await.ok().elements("Key").is_empty());
}
