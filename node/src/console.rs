//! The console at `/console/`: a page that every node serves and that calls the JSON management API
//! (`yunbase-json-api`).
//!
//! The page routes with the History API, so every path under `/console/` that is neither a file nor part of the manual
//! returns the page. It is allowed to load only its own files and to connect only to cluster members. When it is loaded
//! directly from a member, it receives the member list, so it keeps working if that node fails.
//!
//! The console is not served on environment hosts (`demo.example.com`). The environment's static site and the pages
//! returned by its functions would share its origin there and could steal the session of a console user.

mod assets;
mod manual;

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::routing::get;
use yunbase_base::identity::random_id;
use yunbase_manual::site::Route;
use yunbase_net::head::{PublicUrl, Secure, env_of_host, host};
use yunbase_net::member_origins::MemberOrigins;

use self::assets::{Assets, HASHED};

const PAGE: &str = "index.html";
const HOME: &str = "/console/";
const PROXY_HEADERS: [&str; 3] = ["forwarded", "x-forwarded-for", "x-forwarded-proto"];
/// A picture that is opened by itself is a document, too, and may do nothing.
const FILE_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'";

/// Stands for the page where `node/console` was not built before the binary.
const NOT_BUILT: &str = "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>yunbase</title>\
    <p>This binary was built without its console. Run <code>node/console/run build</code> and build it again.\
    <p lang=\"zh\">此程序构建时未包含控制台。请先运行 <code>node/console/run build</code>，再重新构建。";

/// Whether there is an environment of this name.
type HasEnv = dyn Fn(&str) -> bool + Send + Sync;

struct Console {
    assets: Assets,
    members: MemberOrigins,
}

/// Redirects `/` to the console. It is separate from [`pages`] because a static site takes precedence at this path.
pub(crate) fn home(has_env: Box<HasEnv>) -> Router {
    let routes = Router::new().route("/", get(redirect));
    except_on_hosts_of_envs(routes, has_env)
}

/// The routes under `/console`. The page may call `members`.
pub(crate) fn pages(members: MemberOrigins, has_env: Box<HasEnv>) -> Router {
    with_assets(Assets::built(), members, has_env)
}

fn with_assets(assets: Assets, members: MemberOrigins, has_env: Box<HasEnv>) -> Router {
    let routes = Router::new()
        .route("/console", get(redirect))
        .route(HOME, get(page))
        .route("/console/{*path}", get(file_or_page))
        .with_state(Arc::new(Console { assets, members }));
    except_on_hosts_of_envs(routes, has_env)
}

/// Makes `routes` return 404 on the host names of environments.
fn except_on_hosts_of_envs(routes: Router, has_env: Box<HasEnv>) -> Router {
    let has_env: Arc<HasEnv> = has_env.into();
    routes.route_layer(from_fn_with_state(has_env, refuse_hosts_of_envs))
}

async fn refuse_hosts_of_envs(State(has_env): State<Arc<HasEnv>>, request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    match env_of_host(&parts).filter(|env| has_env(env)) {
        Some(env) => {
            let message = format!(
                "This host name is reserved for the site and the functions of environment `{env}`. Open the console at the address of a node, or at a host name that does not begin with an environment name."
            );
            (StatusCode::NOT_FOUND, message).into_response()
        }
        None => next.run(Request::from_parts(parts, body)).await,
    }
}

async fn redirect() -> Redirect {
    Redirect::temporary(HOME)
}

async fn page(State(console): State<Arc<Console>>, request: Parts) -> Response {
    console.page(&request)
}

async fn file_or_page(State(console): State<Arc<Console>>, Path(path): Path<String>, request: Parts) -> Response {
    if let Some(route) = Route::of(&path) {
        return manual::respond(route, &request).await;
    }
    let headers = &request.headers;
    if path != PAGE
        && let Some(file) = console.assets.answer(&path, headers)
    {
        return guarded(file, FILE_POLICY);
    }
    // A page of another release asks for files that are no more. An environment may have the folder's name, though.
    let accepted = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
    let wants_page = accepted.is_some_and(|accepted| accepted.contains("text/html"));
    if path.starts_with(HASHED) && !wants_page {
        return StatusCode::NOT_FOUND.into_response();
    }
    console.page(&request)
}

impl Console {
    /// The page with a nonce of its own, by which its editors may add styles.
    fn page(&self, request: &Parts) -> Response {
        let (nonce, nodes) = (random_id(), self.members_for(request).join(" "));
        // The URLs of files are at the public origin.
        let origins = match request.extensions.get() {
            Some(PublicUrl(url)) => format!("{nodes} {url}"),
            None => nodes.clone(),
        };
        let page = self.assets.text(PAGE).unwrap_or(NOT_BUILT);
        let page = page.replace("%CSP_NONCE%", &nonce).replace("%NODES%", &nodes);
        let headers = [
            (header::CONTENT_TYPE, "text/html; charset=utf-8"),
            // Without an ETag: the nonce is another one each time.
            (header::CACHE_CONTROL, "no-cache"),
        ];
        guarded((headers, page).into_response(), &policy(&nonce, &origins))
    }

    /// The members, for a browser that has reached one of them directly. Others must not learn private addresses, and
    /// could not use them.
    fn members_for(&self, request: &Parts) -> Vec<String> {
        let is_proxied = PROXY_HEADERS.iter().any(|name| request.headers.contains_key(*name));
        let origin = HeaderValue::try_from(format!("http://{}", host(request)));
        let is_member = origin.is_ok_and(|origin| self.members.contains(&origin));
        match is_member && !is_proxied && request.extensions.get::<Secure>().is_none() {
            true => self.members.list(),
            false => Vec::new(),
        }
    }
}

/// What the page may load and whom it may call. Frames are for PDFs that apps have stored, which only the browser's own viewer
/// shows; whatever else a node answers to a frame is sandboxed, or refuses to be in one.
fn policy(nonce: &str, nodes: &str) -> String {
    format!(
        "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-{nonce}'; font-src 'self'; \
         img-src 'self' data: blob: {nodes}; media-src 'self' blob: {nodes}; connect-src 'self' {nodes}; \
         frame-src 'self' {nodes}; frame-ancestors 'none'; base-uri 'none'; form-action 'none'"
    )
}

/// Adds what keeps other sites away from the page.
fn guarded(mut answer: Response, policy: &str) -> Response {
    let headers = [
        (header::CONTENT_SECURITY_POLICY, policy),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
        (HeaderName::from_static("permissions-policy"), "camera=(), geolocation=(), microphone=(), payment=(), usb=()"),
    ];
    for (name, value) in headers {
        if let Ok(value) = HeaderValue::from_str(value) {
            answer.headers_mut().insert(name, value);
        }
    }
    answer
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::http::{HeaderMap, Request};
    use bytes::Bytes;
    use http_body_util::BodyExt as _;
    use tower::ServiceExt as _;

    use super::*;

    const SCRIPT: &str = "assets/main-1a2b.js";

    async fn ask(path: &str, headers: &[(&str, &str)]) -> (u16, HeaderMap, Bytes) {
        let code = "let a = 1;".repeat(100);
        let files =
            [(PAGE, r#"<meta nonce="%CSP_NONCE%"><meta content="%NODES%">"#), (SCRIPT, &code), ("icon.svg", "<svg/>")];
        let files = files.map(|(path, text)| (path.to_owned(), Bytes::from(text.to_owned())));
        let members = MemberOrigins::of(&["10.0.0.1:7600", "10.0.0.2:7600"]);
        let mut request = Request::get(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let has_env = |env: &str| env == "demo";
        let router = with_assets(Assets::new(files), members, Box::new(has_env));
        let router = router.merge(home(Box::new(has_env)));
        let answer = router.oneshot(request.body(Body::empty()).unwrap()).await;
        let (parts, body) = answer.unwrap().into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        (parts.status.as_u16(), parts.headers, body)
    }

    #[tokio::test]
    async fn every_place_is_the_page() {
        for path in ["/", "/console"] {
            let (status, headers, _) = ask(path, &[]).await;
            assert_eq!((status, &headers["location"]), (307, &HeaderValue::from_static(HOME)));
        }
        let html = [("accept", "text/html,*/*;q=0.8"), ("host", "10.0.0.1:7600")];
        for path in [
            "/console/",
            "/console/index.html",
            "/console/demo/files/a.png",
            "/console/assets/data",
            "/console/manual/data",
        ] {
            let (status, headers, body) = ask(path, &html).await;
            assert_eq!(
                (status, &headers["content-type"]),
                (200, &HeaderValue::from_static("text/html; charset=utf-8"))
            );
            let body = String::from_utf8(body.to_vec()).unwrap();
            assert!(body.ends_with(r#"<meta content="http://10.0.0.1:7600 http://10.0.0.2:7600">"#), "{body}");
            let nonce = body.split('"').nth(1).unwrap();
            let policy = headers["content-security-policy"].to_str().unwrap();
            assert!(policy.contains(&format!("style-src 'self' 'nonce-{nonce}';")), "{policy}");
            for whom in ["connect-src", "frame-src"] {
                let expected = format!("{whom} 'self' http://10.0.0.1:7600 http://10.0.0.2:7600;");
                assert!(policy.contains(&expected), "{policy}");
            }
            assert_eq!(headers["x-content-type-options"], "nosniff");
        }
    }

    #[tokio::test]
    async fn functions_at_a_host_of_their_own_have_no_console_beside_them() {
        for path in ["/", "/console/", "/console/icon.svg", "/console/manual/en/"] {
            let (status, _, body) = ask(path, &[("host", "demo.example.com:7600")]).await;
            assert_eq!(status, 404, "{path}");
            assert!(String::from_utf8(body.to_vec()).unwrap().contains("`demo`"));
            let (status, _, _) = ask(path, &[("host", "cloud.example.com")]).await;
            assert_ne!(status, 404, "{path}");
        }
    }

    #[tokio::test]
    async fn private_addresses_are_not_shown_through_a_proxy_or_a_public_name() {
        let proxied = [("host", "10.0.0.1:7600"), ("x-forwarded-for", "203.0.113.9")];
        for request in [&proxied[..], &[("host", "api.example.com")]] {
            let response = format!("{:?}", ask(HOME, request).await);
            assert!(response.starts_with("(200") && !response.contains("10.0.0."), "{response}");
        }
    }

    #[tokio::test]
    async fn the_manual_is_served_under_the_policy_of_the_console() {
        let (status, headers, _) = ask("/console/manual/", &[("accept-language", "zh-CN,zh;q=0.9")]).await;
        assert_eq!(status, 307);
        assert_eq!(headers["location"], "/console/manual/zh-CN/");

        let (status, headers, body) = ask("/console/manual/en/search?q=%3Ci%3E+refund", &[]).await;
        assert_eq!(status, 200);
        assert_eq!(headers["content-type"], "text/html; charset=utf-8");
        assert!(headers["content-security-policy"].to_str().unwrap().contains("script-src 'self';"));
        let body = String::from_utf8(body.to_vec()).unwrap();
        assert!(body.contains("<bdi>&lt;i&gt; refund</bdi>"), "{body}");

        let (_, headers, _) = ask("/console/manual/static/manual.css", &[]).await;
        assert_eq!(headers["content-type"], "text/css; charset=utf-8");
        for path in ["/console/manual/en/nothing", "/console/manual/static/nothing.png"] {
            assert_eq!(ask(path, &[]).await.0, 404, "{path}");
        }
    }

    #[tokio::test]
    async fn no_nonce_is_used_twice() {
        let (_, _, first) = ask("/console/", &[]).await;
        let (_, _, second) = ask("/console/", &[]).await;
        assert_ne!(first, second);
    }

    #[tokio::test]
    async fn files_are_kept_by_browsers() {
        let path = format!("/console/{SCRIPT}");
        let (status, headers, plain) = ask(&path, &[]).await;
        assert_eq!((status, plain.len()), (200, 1000));
        assert_eq!(headers["content-type"], "text/javascript; charset=utf-8");
        assert!(headers["cache-control"].to_str().unwrap().contains("immutable"));
        let (_, zipped, small) = ask(&path, &[("accept-encoding", "br, gzip;q=0.8")]).await;
        assert_eq!(zipped["content-encoding"], "gzip");
        let mut read = String::new();
        std::io::Read::read_to_string(&mut flate2::read::GzDecoder::new(&small[..]), &mut read).unwrap();
        assert_eq!(read.as_bytes(), plain);

        let (_, icon, _) = ask("/console/icon.svg", &[("accept-encoding", "gzip")]).await;
        assert_eq!(
            (icon.get("content-encoding"), &icon["content-type"]),
            (None, &HeaderValue::from_static("image/svg+xml"))
        );
        assert_eq!(icon["cache-control"], "no-cache");
        let etag = icon["etag"].to_str().unwrap();
        let (status, _, body) = ask("/console/icon.svg", &[("if-none-match", etag)]).await;
        assert_eq!((status, body.len()), (304, 0));
    }

    #[tokio::test]
    async fn files_of_another_release_are_missing() {
        assert_eq!(ask("/console/assets/main-0000.js", &[("accept", "*/*")]).await.0, 404);
    }

    #[tokio::test]
    async fn a_binary_without_console_says_so() {
        let router = with_assets(Assets::new([]), MemberOrigins::of(&[]), Box::new(|_| false));
        let request = Request::get("/console/demo").body(Body::empty()).unwrap();
        let answer = router.oneshot(request).await.unwrap();
        let body = answer.into_body().collect().await.unwrap().to_bytes();
        assert!(String::from_utf8(body.to_vec()).unwrap().contains("node/console/run build"));
    }
}
