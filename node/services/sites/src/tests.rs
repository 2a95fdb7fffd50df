//! Tests of deploys, serving and garbage collection on one in-process node.

use std::assert_matches;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, Request};
use axum::routing::{any, post};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use tonic::Code;
use tower::ServiceExt as _;
use yunbase_auth::audit::read::AuditQuery;
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::operators::testing::{grant, node};
use yunbase_base::roles::Role;
use yunbase_base::signed_token::TokenSigner;
use yunbase_base::system_store::Scope;
use yunbase_base::testing::{ENV, OTHER_ENV};
use yunbase_chunkstore::{Chunk, UploadId};
use yunbase_files::record::Piece;
use yunbase_files::testing::Stage;
use yunbase_files::transfer::TransferState;
use yunbase_protocol::proto::sites_server::Sites as _;
use yunbase_protocol::proto::{self, DeploySiteRequest, SiteCacheRule, SiteFile, SiteSettings};
use yunbase_protocol::sites::{FILE_BYTES_MAX, FILES_MAX};

use crate::{SiteServer, SiteService, Sites};

struct Fixture {
    stage: Stage,
    sites: Arc<Sites>,
    routes: Router,
}

fn scope() -> Scope {
    Stage::scope(ENV)
}

impl Fixture {
    async fn new() -> Self {
        let stage = Stage::new().await;
        let map = stage.documents().map();
        let signer = TokenSigner::of_cluster(map.clone());
        let sites = Sites::new(stage.documents(), &stage.door.files, signer, stage.clock());
        let map = Arc::new(map);
        let transfers = TransferState::new(stage.door.clone(), map.clone(), stage.clock());
        let api = Router::new()
            .route("/admin", post(|| async { "api" }))
            .route("/auth/{*path}", any(|| async { "api" }))
            .route("/storage/{*path}", any(|| async { "api" }));
        let routes = SiteServer::new(sites.clone(), transfers, map).around(api);
        Self { stage, sites, routes }
    }

    /// Uploads each file as one chunk, and returns the request that deploys them.
    async fn request(&self, files: &[(&str, &str)]) -> DeploySiteRequest {
        let files: Vec<_> = files.iter().map(|(path, text)| (*path, text.as_bytes())).collect();
        self.binary_request(&files).await
    }

    async fn binary_request(&self, files: &[(&str, &[u8])]) -> DeploySiteRequest {
        let id = UploadId(7);
        let upload = self.stage.door.files.chunk_upload(&scope(), id).unwrap();
        let mut listed = Vec::new();
        for (path, text) in files {
            let mut pieces = Vec::new();
            if !text.is_empty() {
                let chunk = Chunk::new(Bytes::copy_from_slice(text)).unwrap();
                let (hash, bytes) = (chunk.hash(), text.len() as u32);
                Piece { hash, bytes }.encode(&mut pieces);
                pieces.extend(upload.put(vec![chunk]).await.unwrap()[0]);
            }
            listed.push(SiteFile { path: path.to_string(), pieces: pieces.into() });
        }
        DeploySiteRequest {
            env: ENV.to_owned(),
            upload: id.0.to_be_bytes().to_vec().into(),
            files: listed,
            settings: None,
            dry_run: false,
        }
    }

    async fn deploy(&self, files: &[(&str, &str)]) {
        let request = self.request(files).await;
        self.sites.deploy(&scope(), request, "test").await.unwrap();
    }

    async fn send(&self, request: axum::http::request::Builder) -> (u16, HeaderMap, String) {
        let request = request.body(Body::empty()).unwrap();
        let response = self.routes.clone().oneshot(request).await.unwrap();
        let (parts, body) = response.into_parts();
        let body = body.collect().await.unwrap().to_bytes().to_vec();
        let text = String::from_utf8(body).unwrap();
        (parts.status.as_u16(), parts.headers, text)
    }

    async fn text(&self, path: &str) -> (u16, String) {
        let (status, _, text) = self.send(get(path)).await;
        (status, text)
    }
}

fn get(path: &str) -> axum::http::request::Builder {
    Request::get(path).header("host", "demo.example.com")
}

fn rule(pattern: &str, cache_control: &str) -> SiteCacheRule {
    SiteCacheRule { pattern: pattern.to_owned(), cache_control: cache_control.to_owned() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_is_served_only_on_its_host_and_beside_the_api() {
    let fixture = Fixture::new().await;
    let files = [
        ("index.html", "home"),
        ("admin/index.html", "admin"),
        ("auth/callback", "callback"),
        ("storage/a", "shadowed"),
        ("empty.txt", ""),
    ];
    let request = fixture.request(&files).await;
    let deployed = fixture.sites.deploy(&scope(), request, "test").await;
    let warnings = deployed.unwrap().warnings;
    assert_matches!(&warnings[..], [only] if only.contains("`storage/a`"), "{warnings:?}");
    for (path, status, text) in [
        ("/", 200, "home"),
        ("/empty.txt", 200, ""),
        ("/admin/", 200, "admin"),
        ("/auth/callback", 200, "callback"),
        ("/auth/v1/user/me", 200, "api"),
        ("/storage/a", 200, "api"),
        ("/absent", 404, "Not found\n"),
    ] {
        assert_eq!(fixture.text(path).await, (status, text.into()), "{path}");
    }
    let (status, headers, _) = fixture.send(get("/admin?a=报告")).await;
    assert_eq!(status, 301);
    assert_eq!(headers["location"].as_bytes(), "/admin/?a=报告".as_bytes());
    assert_eq!(headers["cache-control"], "no-cache");
    assert_eq!(fixture.send(get("/admin").method("POST")).await.2, "api");
    for host in ["other.example.com", "cloud.example.com", "10.0.0.1", "demo"] {
        let request = Request::get("/index.html").header("host", host);
        assert_eq!(fixture.send(request).await.0, 404, "{host}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_carry_caching_headers_and_honor_conditions() {
    let fixture = Fixture::new().await;
    let files = [
        ("index.html", "0123456789"),
        ("404.html", "gone"),
        ("app.3f2a1b9c.js", "script"),
        ("img/a.png", "a"),
        ("img/b.jpg", "b"),
    ];
    let mut request = fixture.request(&files).await;
    request.settings = Some(SiteSettings {
        cache_rules: vec![rule("*.png", "no-store"), rule("/img/", "max-age=60")],
        ..SiteSettings::default()
    });
    fixture.sites.deploy(&scope(), request, "t").await.unwrap();
    for (path, expected) in [
        ("/", "no-cache"),
        ("/app.3f2a1b9c.js", "public, max-age=31536000, immutable"),
        ("/img/a.png", "no-store"),
        ("/img/b.jpg", "max-age=60"),
        ("/old.3f2a1b9c.js", "no-cache"),
    ] {
        let (_, headers, _) = fixture.send(get(path)).await;
        assert_eq!(headers["cache-control"], expected, "{path}");
    }
    let (_, headers, _) = fixture.send(get("/?download")).await;
    for absent in ["content-security-policy", "content-disposition"] {
        assert_eq!(headers.get(absent), None, "{absent}");
    }
    let etag = headers["etag"].to_str().unwrap();
    let future = "Fri, 01 Jan 2100 00:00:00 GMT";
    for (path, name, value, expected) in [
        ("/", "if-none-match", etag, (304, "")),
        ("/", "if-match", "\"other\"", (412, "")),
        ("/", "if-modified-since", future, (200, "0123456789")),
        ("/", "range", "bytes=2-4", (206, "234")),
        ("/absent", "range", "bytes=0-1", (404, "gone")),
        ("/absent", "if-none-match", "*", (404, "gone")),
    ] {
        let (status, _, text) = fixture.send(get(path).header(name, value)).await;
        assert_eq!((status, text.as_str()), expected, "{path} {name}");
    }
    let beyond = get("/app.3f2a1b9c.js").header("range", "bytes=99-");
    let (status, headers, _) = fixture.send(beyond).await;
    assert_eq!(status, 416);
    assert_eq!(headers["cache-control"], "no-store");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_chunks_of_dropped_versions_are_collected() {
    let fixture = Fixture::new().await;
    for number in 1..=11 {
        let page = format!("page {number}");
        let files = [("index.html", page.as_str()), ("shared.css", "shared")];
        fixture.deploy(&files).await;
    }
    // The page and the index of version 1.
    assert_eq!(fixture.stage.collect_garbage().await, 2);
    let (sites, scope) = (&fixture.sites, scope());
    assert!(sites.rollback(&scope, Some(1)).await.is_err());
    for number in (2..=10).rev() {
        assert_eq!(sites.rollback(&scope, None).await.unwrap().live, number);
        assert_eq!(fixture.text("/").await, (200, format!("page {number}")));
        assert_eq!(fixture.text("/shared.css").await.1, "shared");
    }
    let oldest = sites.rollback(&scope, None).await.unwrap_err();
    assert!(oldest.to_string().contains("before version 2"), "{oldest}");

    // Repair and node removal find chunks by the same scan as this report.
    let files = &fixture.stage.door.files;
    let report = files.verify(&scope, true, |_| {}).await.unwrap();
    assert_eq!((report.chunks, report.lost_chunks), (21, 0));

    assert_eq!(sites.delete(&scope).await, Ok(true));
    assert_eq!(fixture.text("/").await.0, 404);
    fixture.stage.pass(Duration::from_secs(1));
    assert_eq!(fixture.stage.collect_garbage().await, 21);
    assert_eq!(sites.delete(&scope).await, Ok(false));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_ends_its_upload_unless_it_has_no_content() {
    let fixture = Fixture::new().await;
    let request = DeploySiteRequest { dry_run: true, ..fixture.request(&[("index.html", "page")]).await };
    let paths = vec![SiteFile { path: "index.html".to_owned(), pieces: Bytes::new() }];
    for (request, is_open) in [(DeploySiteRequest { files: paths, ..request.clone() }, true), (request, false)] {
        fixture.sites.deploy(&scope(), request, "test").await.unwrap();
        assert_eq!(fixture.stage.has_open_upload().await, is_open);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_deploys_each_get_a_version() {
    let fixture = Fixture::new().await;
    let mut deploys = Vec::new();
    for page in ["a", "b", "c"] {
        let request = fixture.request(&[("index.html", page)]).await;
        let sites = fixture.sites.clone();
        deploys.push(async move {
            let deployed = sites.deploy(&scope(), request, "test").await;
            (deployed.unwrap().site.unwrap().live, page)
        });
    }
    let outcomes = futures::future::join_all(deploys.into_iter().map(tokio::spawn)).await;
    for outcome in outcomes {
        let (number, page) = outcome.unwrap();
        let to = Some(number as u64);
        fixture.sites.rollback(&scope(), to).await.unwrap();
        assert_eq!(fixture.text("/").await.1, page);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_deploy_leaves_the_live_version() {
    let fixture = Fixture::new().await;
    fixture.deploy(&[("index.html", "live")]).await;
    let good = fixture.request(&[("index.html", "next")]).await;
    let with = |change: &dyn Fn(&mut DeploySiteRequest)| {
        let mut request = good.clone();
        change(&mut request);
        request
    };
    let path = |path: &str| with(&|request| request.files[0].path = path.to_owned());
    let overwritten = |at: usize, bytes: &[u8]| {
        let mut pieces = good.files[0].pieces.to_vec();
        pieces[at..at + bytes.len()].copy_from_slice(bytes);
        with(&|request| request.files[0].pieces = pieces.clone().into())
    };
    let settings = |fallback: &str, cache_rules| DeploySiteRequest {
        settings: Some(SiteSettings { fallback: fallback.to_owned(), cache_rules, ..SiteSettings::default() }),
        ..good.clone()
    };
    let copies = |count| with(&|request| request.files = vec![good.files[0].clone(); count]);
    let too_large = (FILE_BYTES_MAX as u32 + 1).to_le_bytes();
    for (request, expected) in [
        (path("../a"), "segment `.` or `..`"),
        (path("a/.env"), "may begin with a dot"),
        (path("a/.well-known/b"), "may begin with a dot"),
        (path("a/"), "must not end in `/`"),
        (copies(0), "at least one file"),
        (copies(2), "listed twice"),
        (copies(FILES_MAX + 1), "20001 files; the limit is 20000"),
        (overwritten(36, &[0; 16]), "neither found nor sent"),
        (overwritten(32, &[9]), "is 4 bytes, but the request declares 9"),
        (overwritten(32, &too_large), "the limit is 536870912"),
        (settings("app.html", vec![]), "fallback page `app.html`"),
        (settings("", vec![rule("*", "a\r\nb: c")]), "Cache-Control"),
        (settings("", vec![rule("{a", "no-store")]), "invalid cache rule"),
    ] {
        let error = fixture.sites.deploy(&scope(), request, "test").await;
        let error = error.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    // Tickets are valid only in the environment that they were issued for.
    let other = Stage::scope(OTHER_ENV);
    let error = fixture.sites.deploy(&other, good, "test").await;
    assert!(error.unwrap_err().to_string().contains("neither found"));
    assert_eq!(fixture.text("/").await, (200, "live".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_need_a_developer_and_are_audited() {
    fn signed<T>(token: &str, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        let bearer = format!("Bearer {token}").parse().unwrap();
        request.metadata_mut().insert("authorization", bearer);
        request
    }
    let fixture = Fixture::new().await;
    let documents = yunbase_base::testing::Fixture::new();
    let operators = node(&documents);
    let mut tokens = Vec::new();
    for (name, grant) in [
        ("root", grant(Role::Owner, None)),
        ("dev", grant(Role::Developer, Some(ENV))),
        ("viewer", grant(Role::Viewer, Some(ENV))),
        ("stranger", grant(Role::Developer, Some(OTHER_ENV))),
    ] {
        operators.newcomer(&documents, name, vec![grant]).await;
        tokens.push(operators.enter(name).await.access_token);
    }
    let [_, dev, viewer, stranger] = &tokens[..] else { unreachable!() };
    let authenticator = Authenticator::new(Arc::new(documents.map()), operators.clone());
    let service = SiteService::new(fixture.sites.clone(), authenticator);
    let env = || ENV.to_owned();
    let deploy = fixture.request(&[("index.html", "a")]).await;
    let rollback = |number| proto::RollbackSiteRequest { env: env(), number };
    let delete = || proto::DeleteSiteRequest { env: env() };
    let describe = || proto::DescribeSiteRequest { env: env() };

    service.deploy(signed(dev, deploy.clone())).await.unwrap();
    for (token, expected) in [
        (viewer.as_str(), Code::PermissionDenied),
        (stranger.as_str(), Code::PermissionDenied),
        ("nobody", Code::Unauthenticated),
    ] {
        let refusals = [
            service.deploy(signed(token, deploy.clone())).await.err(),
            service.rollback(signed(token, rollback(1))).await.err(),
            service.delete(signed(token, delete())).await.err(),
        ];
        let codes = refusals.map(|refusal| refusal.map(|status| status.code()));
        assert_eq!(codes, [Some(expected); 3]);
    }
    let refused = service.describe(signed(stranger, describe())).await;
    assert_eq!(refused.unwrap_err().code(), Code::PermissionDenied);
    let described = service.describe(signed(viewer, describe())).await;
    let site = described.unwrap().into_inner().site.unwrap();
    assert_eq!(site.versions[0].created_by, "operator:dev");
    let missing = service.rollback(signed(dev, rollback(5))).await;
    assert_eq!(missing.unwrap_err().code(), Code::NotFound);
    service.delete(signed(dev, delete())).await.unwrap();

    let query = AuditQuery { limit: 100, ..AuditQuery::default() };
    let log = operators.audit().read(ENV, &query).await.unwrap();
    let by_dev = log.iter().filter(|entry| entry.by == "operator:dev");
    let mut entries: Vec<_> = by_dev.map(|entry| (&*entry.action, &*entry.outcome, &*entry.detail)).collect();
    entries.sort_unstable();
    let expected =
        [("site.delete", "ok", ""), ("site.deploy", "ok", "version 1"), ("site.rollback", "DOCUMENT_NOT_FOUND", "")];
    assert_eq!(entries, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_was_edited_is_never_immutable_again() {
    let fixture = Fixture::new().await;
    let (edited, hashed) = ("data/list.3f2a1b9c.json", "main.3f2a1b9c.js");
    let immutable = "public, max-age=31536000, immutable";
    for (round, (text, expected)) in [("1", immutable), ("2", "no-cache"), ("2", "no-cache")].into_iter().enumerate() {
        let page = round.to_string();
        let files = [("index.html", &*page), (edited, text), (hashed, "same")];
        fixture.deploy(&files).await;
        for (path, expected) in [(edited, expected), (hashed, immutable)] {
            let (_, headers, _) = fixture.send(get(&format!("/{path}"))).await;
            assert_eq!(headers["cache-control"], expected, "{path} in {round}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deploy_names_each_option_that_it_drops() {
    let fixture = Fixture::new().await;
    let files = [("index.html", "a"), ("200.html", "b"), ("gone.html", "c")];
    let mut request = fixture.request(&files).await;
    request.settings = Some(SiteSettings {
        fallback: "200.html".to_owned(),
        not_found: "gone.html".to_owned(),
        cache_rules: vec![rule("200.html", "no-store")],
    });
    let deploy = async |request| {
        let deployed = fixture.sites.deploy(&scope(), request, "test").await;
        deployed.unwrap().warnings
    };
    assert_eq!(deploy(request).await, [""; 0]);
    let warnings = deploy(fixture.request(&files).await).await;
    let options = ["--fallback 200.html", "--not-found gone.html", "--cache-control"];
    assert_eq!(warnings.len(), options.len(), "{warnings:?}");
    for (warning, option) in warnings.iter().zip(options) {
        assert!(warning.contains(option), "{warning}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn text_in_another_encoding_is_not_declared_as_utf8() {
    let fixture = Fixture::new().await;
    let cases = [
        ("index.html", "退货".as_bytes(), "text/html; charset=utf-8"),
        ("gbk.html", b"\xcd\xcb\xbb\xf5", "text/html"),
        ("a.css.gz", b"\x1f\x8b\xff", "text/css; charset=utf-8"),
    ];
    let files = cases.map(|(path, content, _)| (path, content));
    let request = fixture.binary_request(&files).await;
    fixture.sites.deploy(&scope(), request, "test").await.unwrap();
    for (path, _, expected) in cases {
        let (_, headers, _) = fixture.send(get(&format!("/{path}")).method("HEAD")).await;
        assert_eq!(headers["content-type"], expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn compressed_assets_have_their_inner_type_and_archives_do_not() {
    let fixture = Fixture::new().await;
    let cases = [
        ("g.framework.js.gz", "text/javascript; charset=utf-8", Some("gzip")),
        ("g.wasm.br", "application/wasm", Some("br")),
        ("a.tar.gz", "application/gzip", None),
    ];
    let mut files = cases.map(|(path, ..)| (path, "bytes")).to_vec();
    files.push(("index.html", "home"));
    fixture.deploy(&files).await;
    for (path, media_type, encoding) in cases {
        let (_, headers, _) = fixture.send(get(&format!("/{path}"))).await;
        assert_eq!(headers["content-type"], media_type);
        let sent = headers.get("content-encoding");
        assert_eq!(sent.map(|value| value.to_str().unwrap()), encoding);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_returns_to_the_version_that_was_live_before_the_deploy() {
    let (fixture, scope) = (Fixture::new().await, scope());
    fixture.deploy(&[("index.html", "good")]).await;
    // More deploys than versions are kept.
    for round in 0..11 {
        fixture.deploy(&[("index.html", &format!("bad {round}"))]).await;
        let site = fixture.sites.rollback(&scope, None).await.unwrap();
        assert_eq!((site.live, site.versions.len()), (1, (round + 2).min(10)));
    }
    assert_eq!(fixture.text("/").await, (200, "good".to_owned()));
    assert!(fixture.sites.rollback(&scope, None).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_rollback_names_settings_and_files() {
    let (fixture, scope) = (Fixture::new().await, scope());
    fixture.deploy(&[("a.txt", "old"), ("index.html", "1"), ("same.txt", "s")]).await;
    let names: Vec<String> = (0..100).map(|number| format!("new/{number:02}")).collect();
    let mut files = vec![("index.html", "2"), ("same.txt", "s")];
    files.extend(names.iter().map(|name| (name.as_str(), "")));
    let mut request = fixture.request(&files).await;
    request.settings = Some(SiteSettings { fallback: "index.html".to_owned(), ..SiteSettings::default() });
    fixture.sites.deploy(&scope, request, "test").await.unwrap();

    let plan = fixture.sites.plan_rollback(&scope, None).await.unwrap();
    assert_eq!((plan.live, plan.number, plan.changes.len(), plan.omitted_files), (2, 1, 101, 2));
    let first = plan.changes[..4].iter();
    let first: Vec<_> = first.map(|one| (&*one.name, one.live.is_some(), one.target.is_some())).collect();
    let expected =
        [("fallback", true, false), ("a.txt", false, true), ("index.html", true, true), ("new/00", true, false)];
    assert_eq!(first, expected);
}
