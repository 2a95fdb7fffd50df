//! Tests of what the endpoint accepts and refuses: operations, options, presigned URLs, CORS and HTTP/2.

use axum::http::Version;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn unsupported_requests_are_refused_by_name_and_change_nothing() {
    let port = Port::new().await;
    port.call("PUT /demo/a", &[], "old").await.ok();
    let date = "Tue, 14 Nov 2023 22:13:20 GMT";
    let cases: [(&str, Headers<'_>, &str); 14] = [
        ("PUT /demo/a?renameObject=", &[("x-amz-rename-source", "b")], "renameObject"),
        ("PUT /demo/a?annotation=&annotationName=n", &[], "annotation"),
        ("DELETE /demo/a?annotation=&annotationName=n", &[], "annotation"),
        ("GET /demo/a?annotation=", &[], "annotation"),
        ("PUT /demo/a?uploadId=u", &[], "uploadId"),
        ("PUT /demo/a?partNumber=1", &[], "partNumber"),
        ("PUT /demo/a?x-id=RenameObject", &[], "RenameObject"),
        ("DELETE /demo/a?acl=", &[], "acl"),
        ("DELETE /demo/a", &[("if-none-match", "*")], "if-none-match"),
        ("PUT /demo/a", &[("if-unmodified-since", date)], "if-unmodified-since"),
        ("PUT /demo/a", &[("content-range", "bytes 1-3/4")], "content-range"),
        ("PUT /demo/a", &[("x-amz-write-offset-bytes", "3")], "write-offset"),
        ("PUT /demo/a", &[("x-amz-checksum-xxhash3", "AA==")], "xxhash3"),
        ("PUT /demo/a?x-amz-server-side-encryption=AES256", &[], "encryption"),
    ];
    for (line, headers, name) in cases {
        let refused = port.call(line, headers, "new").await;
        assert_eq!(refused.refusal(), (501, "NotImplemented"), "{line}");
        assert!(refused.body.contains(name), "{}", refused.body);
        assert_eq!(port.read("a").await.body, "old", "{line}");
    }
    let deletion = port.call("DELETE /demo", &[], "").await;
    assert_eq!(deletion.refusal(), (405, "MethodNotAllowed"));
    assert!(!deletion.body.contains("yunbase env"), "{}", deletion.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checksums_of_an_xml_body_are_verified() {
    let port = Port::new().await;
    port.call("PUT /demo/a", &[], "old").await.ok();
    let xml = "<Delete><Object><Key>a</Key></Object></Delete>";
    for wrong in [("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg=="), ("x-amz-checksum-crc32", "AAAAAA==")] {
        let refused = port.call("POST /demo?delete=", &[wrong], xml).await;
        assert_eq!(refused.refusal(), (400, "BadDigest"));
        assert_eq!(port.read("a").await.body, "old");
    }
    let md5 = STANDARD.encode(md5::Md5::digest(xml));
    let right = [("content-md5", md5.as_str())];
    port.call("POST /demo?delete=", &right, xml).await.ok();
    assert_eq!(port.read("a").await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn options_in_a_presigned_url_count_as_headers() {
    let port = Port::new().await;
    let put = async |query| port.send(presigned("PUT", "/demo/a", query, &[]), "123456789").await;
    put("&x-amz-acl=private&x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-meta-a=b").await.ok();
    assert_eq!(port.read("a").await.header("x-amz-meta-a"), Some("b"));
    assert!(port.is_private("a").await);
    let refused = put("&x-amz-acl=public-read-write").await;
    assert_eq!(refused.refusal(), (400, "AccessControlListNotSupported"));
    let refused = put("&x-amz-checksum-crc32=AAAAAQ%3D%3D").await;
    assert_eq!(refused.refusal(), (400, "BadDigest"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_may_exceed_the_default_limit_of_a_custom_route() {
    let port = Port::new().await;
    let content = "a".repeat((1 << 20) + 1);
    port.call("PUT /demo/a", &[], &content).await.ok();
    assert_eq!(port.read("a").await.body.len(), content.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_bucket_name_is_refused_as_such() {
    let port = Port::new().await;
    assert_eq!(port.call("GET /a%20b/a", &[], "").await.refusal(), (400, "InvalidBucketName"));
}

/// A URL with signature version 2 that expires in `life_s` seconds. The signature covers `options` but not `query`.
fn presigned_v2(method: &str, path: &str, life_s: i64, options: &str, query: &str) -> request::Builder {
    let end = yunbase_base::clock::now_ms() / 1000 + life_s;
    let signature = sign_v2(&format!("{method}\n\n\n{end}\n{options}{path}"));
    let signature: String = form_urlencoded::byte_serialize(signature.as_bytes()).collect();
    let uri = format!("{path}?AWSAccessKeyId={KEY}&Expires={end}&Signature={signature}{query}");
    Request::builder().method(method).uri(uri)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_2_url_does_only_what_was_signed() {
    let port = Port::new().await;
    let put = presigned_v2("PUT", "/demo/a", 600, "x-amz-meta-a:b\n", "&x-amz-meta-a=b");
    port.send(put, "old").await.ok();
    let read = port.send(presigned_v2("GET", "/demo/a", 600, "", ""), "").await;
    assert_eq!((&*read.body, read.header("x-amz-meta-a")), ("old", Some("b")));
    for (method, path, life_s, query, code) in [
        ("PUT", "/demo/b", 600, "&x-amz-copy-source=demo/a", "SignatureDoesNotMatch"),
        ("PUT", "/demo/a", 600, "&acl", "SignatureDoesNotMatch"),
        ("PUT", "/demo/a", 600, "&acl&acl", "InvalidArgument"),
        ("GET", "/demo", 600, "&prefix=a", "InvalidRequest"),
        ("GET", "/demo/a", -1, "", "AccessDenied"),
        ("GET", "/demo/a", 8 * 86_400, "", "AuthorizationQueryParametersError"),
    ] {
        let refused = port.send(presigned_v2(method, path, life_s, "", query), "").await;
        assert_eq!(refused.refusal().1, code, "{method} {path} {query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_of_the_configured_origins_can_use_presigned_urls() {
    let port = Port::new().await;
    for (origin, is_allowed) in [("https://app.example", true), ("https://other.example", false)] {
        let allowed = is_allowed.then_some(origin);
        let preflight =
            Request::options("/demo/a").header("origin", origin).header("access-control-request-method", "PUT");
        let preflight = port.send(preflight, "").await.ok();
        assert_eq!(preflight.header("access-control-allow-origin"), allowed);
        let put = presigned("PUT", "/demo/a", "", &[]).header("origin", origin);
        let put = port.send(put, "x").await.ok();
        assert_eq!(put.header("access-control-allow-origin"), allowed);
        assert_eq!(put.header("access-control-expose-headers"), Some("etag,*"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn signatures_verify_over_http_2() {
    let port = Port::new().await;
    for mut request in [signed("PUT", "/demo/a", "", &[]), presigned("PUT", "/demo/a", "", &[])] {
        request.headers_mut().expect("headers").remove("host");
        let uri = format!("https://{HOST}{}", request.uri_ref().expect("a URL"));
        let request = request.uri(uri).version(Version::HTTP_2);
        assert_eq!(port.send(request, "x").await.refusal(), (200, ""));
    }
}
