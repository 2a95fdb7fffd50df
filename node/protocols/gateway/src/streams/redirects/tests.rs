//! Tests of rewriting the redirects of HTTP functions and services.

use axum::http::Request;

use super::*;

const FUNCTION: ServerAddress = ServerAddress::Local(9000);

fn mount(uri: &str, prefix: &str, target: &str) -> Mount {
    let request = Request::get(uri)
        .header("host", "shop.test")
        .header("x-forwarded-proto", "https")
        .header("x-forwarded-prefix", prefix);
    Mount::new(&request.body(()).unwrap().into_parts().0, target)
}

fn located(mount: &Mount, server: &ServerAddress, location: &str) -> String {
    let rewritten = mount.locate(location, server);
    rewritten.map_or_else(|| location.to_owned(), |rewritten| rewritten.location)
}

#[test]
fn a_redirect_to_the_server_gets_the_host_and_the_prefix() {
    let route = mount("/http/shop/app/docs", "/app", "/docs");
    for (location, expected) in [
        ("/docs/", "/app/docs/"),
        ("/apple?to=http://a/b#c", "/app/apple?to=http://a/b#c"),
        ("http://SHOP.test/茶", "https://shop.test/app/茶"),
        ("http://0.0.0.0:9000", "https://shop.test/app/"),
        ("https://localhost:9000/app/a", "https://shop.test/app/a"),
    ] {
        assert_eq!(located(&route, &FUNCTION, location), expected);
    }
    let repeated = mount("/http/shop/api/api/a", "/api", "/api/a");
    assert_eq!(located(&repeated, &FUNCTION, "/api/a/"), "/api/api/a/");
}

#[test]
fn other_redirects_stay() {
    let route = mount("/http/shop/app/docs", "/app", "/docs");
    for location in [
        "/app/login",
        "/http/shop/other",
        "https://shop.test/storage/a.jpg?sign=1",
        "https://pay.test/a",
        "http://shop.test:8080/",
        "http://localhost:5173/signed-in",
        "//shop.test/a",
        "../a",
        "weixin://dl/business",
    ] {
        assert_eq!(located(&route, &FUNCTION, location), location);
    }
}

#[test]
fn repeated_slashes_in_a_request_do_not_become_a_host() {
    let route = mount("/http/shop//other.test", "/", "/other.test");
    assert_eq!(located(&route, &FUNCTION, "/other.test/"), "/other.test/");
}

#[test]
fn a_call_reaches_the_same_function_again() {
    let call = mount("/v1/functions/f/a/b?webfn=true", "", "/a/b");
    for (location, expected) in [
        ("/a/b/?c=1#d", "/v1/functions/f/a/b/?c=1&webfn=true#d"),
        ("c", "/v1/functions/f/a/c?webfn=true"),
        ("?c=2", "/v1/functions/f/a/b?c=2&webfn=true"),
        ("mailto:a@shop.test", "mailto:a@shop.test"),
    ] {
        assert_eq!(located(&call, &FUNCTION, location), expected);
    }
}

#[test]
fn a_service_is_recognized_only_below_its_url() {
    let call = mount("/v1/cloudrun/s", "", "/");
    let service = ServerAddress::Remote("http://s.test/base".parse().unwrap());
    for (location, expected) in [
        ("http://s.test/base/a", "https://shop.test/v1/cloudrun/s/a"),
        ("/base/a", "/v1/cloudrun/s/a"),
        ("http://s.test/other", "http://s.test/other"),
        ("https://s.test/base/", "https://s.test/base/"),
    ] {
        assert_eq!(located(&call, &service, location), expected);
    }
}
