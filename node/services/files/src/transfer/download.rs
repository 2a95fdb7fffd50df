//! Downloads: `GET` and `HEAD` of a file, with a signed URL, a lasting link, a view link, a view token or, if the rules allow it, without one.
//!
//! The response starts only after the first piece has been read and verified against its hash, so that corruption and
//! unavailable nodes get their own status codes. A client that stops reading is dropped after a timeout.

use std::time::Duration;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, Response, StatusCode, header};
use bytes::Bytes;
use futures::StreamExt;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use yunbase_base::call::EndUser;

use super::conditions::{Validators, Verdict};
use super::range::{self, Wanted};
use super::selection::{Selected, select};
use super::thumbnails::{Audience, Thumbnail};
use super::{Place, TransferState, answer, permit, text};
use crate::address;
use crate::caching::{allow_all_origins, make_private};
use crate::error::{StorageError, StorageResult};
use crate::files::FileBody;
use crate::issuers::{self, Issuer};
use crate::lasting::{self, LastingLinks, VerifiedLink};
use crate::links::Reach;
use crate::path::FilePath;
use crate::reader::Reader;
use crate::record::FileRecord;
use crate::sharing;

/// Pieces read ahead of the client.
const PIECES_AHEAD: usize = 2;
/// Asks for a file to be saved rather than shown; its value is the name to save it under.
const DOWNLOAD: &str = "download";
/// Carries a view token.
const VIEWER: &str = "viewer";

/// For links without a host for files. Caches may serve the file for this long after it or its rules have changed.
const LINK_CACHE_CONTROL: &str = "public, max-age=600";
/// The same with a host for files. Phones and CDNs get one time, because some CDNs ignore `s-maxage`.
const HOSTED_CACHE_CONTROL: &str = "public, max-age=3600";

/// What a browser may do with a file: show it, in an origin of its own, without scripts.
const SANDBOX: &str = "sandbox";

/// Serves a file.
pub(super) async fn serve(state: &TransferState, place: &Place, parts: &Parts) -> StorageResult<Response<Body>> {
    let permit = permit(&state.downloads, "downloads")?;
    let query = Query::of(parts.uri.query().unwrap_or_default());
    let (scope, service) = (&place.scope, &state.door);
    let first_reading = || FilePath::parse(place.readings.first().map_or("", String::as_str));
    let (user, link);
    let mut reach = Reach::User;
    let is_link = query.link.is_some() || query.view.is_some();
    let (reader, path) = match (&query.viewer, &query.signature, is_link) {
        (Some(token), _, _) => {
            (user, reach) = viewer(state, place, token, query.view.as_deref()).await?;
            (Reader::User(&service.access, &user), first_reading()?)
        }
        (None, Some(signature), _) => {
            let path = signed(state, place, signature, query.until.as_deref()).await?;
            (Reader::SignedUrl, path)
        }
        (None, None, true) => {
            let (verified, path) = linked(state, place, &query).await?;
            link = verified;
            (Reader::LastingLink(&service.access, &link), path)
        }
        (None, None, false) => {
            state.check_env(scope, false).await?;
            (Reader::Anyone(&service.access), first_reading()?)
        }
    };
    let record = reader.open(&service.files, scope, &path).await?;
    if reach == Reach::Common {
        Box::pin(require_common(state, place, &record)).await?;
    }
    if query.viewer.is_some()
        && let Some(redirect) = Box::pin(redirect_to_host(state, place, parts, &record)).await
    {
        return Ok(redirect);
    }
    let asked = match reader.allows_shared_caches() {
        true => (&query, Audience::Strangers),
        false => (&query, Audience::Known),
    };
    let mut response = respond(state, parts, &scope.request_id, asked, &record, permit).await?;
    if !reader.allows_shared_caches() {
        make_private(response.headers_mut());
    } else if state.allows_all_origins {
        allow_all_origins(&mut response);
    }
    let has_own_policy = || record.stored_headers().any(|(name, _)| name == header::CACHE_CONTROL);
    if matches!(reader, Reader::LastingLink(..)) && !response.status().is_client_error() && !has_own_policy() {
        let is_current = query.version == Some(lasting::version_of(&record));
        let policy = match sharing::files_url(service, &scope.env) {
            Some(_) => HOSTED_CACHE_CONTROL,
            None if is_current || query.link.is_none() => LINK_CACHE_CONTROL,
            None => "no-cache",
        };
        let policy = HeaderValue::from_static(policy);
        response.headers_mut().insert(header::CACHE_CONTROL, policy);
    }
    Ok(response)
}

/// Refuses a file that not every user may read.
async fn require_common(state: &TransferState, place: &Place, record: &FileRecord) -> StorageResult<()> {
    let (access, scope) = (&state.door.access, &place.scope);
    let rules = access.rules(scope).await?;
    match access.is_for_everyone(scope, &rules, record).await? {
        true => Ok(()),
        false => Err(StorageError::Denied(sharing::NEEDS_SIGNING_CLIENT.to_owned())),
    }
}

/// Sends the holder of a view token to the environment's host for files, if every user may read `record`. On any failure
/// the node serves the file itself.
async fn redirect_to_host(
    state: &TransferState,
    place: &Place,
    parts: &Parts,
    record: &FileRecord,
) -> Option<Response<Body>> {
    let (service, scope) = (&state.door, &place.scope);
    let origin = sharing::files_url(service, &scope.env)?;
    let query = sharing::hosted_query(service, scope, record).await.ok()??;
    let url = address::hosted(&origin, &scope.env, &record.file_path().ok()?);
    let options = options_of(parts.uri.query().unwrap_or_default());
    let location = HeaderValue::from_bytes(format!("{url}{query}{options}").as_bytes()).ok()?;
    let mut response = status(StatusCode::FOUND);
    let headers = response.headers_mut();
    headers.insert(header::LOCATION, location);
    make_private(headers);
    Some(response)
}

/// The parameters of `query` that neither grant access nor name a version, each with a leading `&`.
fn options_of(query: &str) -> String {
    let is_option = |parameter: &&str| {
        let read = Query { download: None, ..Query::of(parameter) };
        !parameter.is_empty() && read == Query::default()
    };
    let options = query.split(['&', '?']).filter(is_option);
    options.flat_map(|option| ["&", option]).collect()
}

/// Serves a file that the caller may read.
pub(super) async fn serve_known(
    state: &TransferState,
    parts: &Parts,
    request_id: &str,
    record: &FileRecord,
) -> StorageResult<Response<Body>> {
    let permit = permit(&state.downloads, "downloads")?;
    let query = Query::of(parts.uri.query().unwrap_or_default());
    let asked = (&query, Audience::Known);
    let mut response = respond(state, parts, request_id, asked, record, permit).await?;
    make_private(response.headers_mut());
    Ok(response)
}

/// The answer that the reader's headers ask for.
async fn respond(
    state: &TransferState,
    parts: &Parts,
    request_id: &str,
    (query, audience): (&Query, Audience),
    record: &FileRecord,
    permit: OwnedSemaphorePermit,
) -> StorageResult<Response<Body>> {
    let path = record.file_path()?;
    let Selected { validators, verdict, is_original, thumbnail } = select(state, parts, record, audience).await?;
    let mut response = match (verdict, thumbnail) {
        (Verdict::Go, None) => content(state, request_id, parts, record, permit).await?,
        (Verdict::Go, Some(thumbnail)) => send_thumbnail(state, thumbnail, permit),
        (Verdict::NotModified, _) => status(StatusCode::NOT_MODIFIED),
        (Verdict::Failed, _) => return Err(StorageError::ConditionFailed(path.to_string())),
    };
    let status = response.status();
    let headers = response.headers_mut();
    // A file may be replaced at any time. With the etag it costs little to ask.
    let caching = match status.is_client_error() {
        true => "no-store",
        false => "no-cache",
    };
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static(caching));
    if !status.is_client_error() {
        // The others describe the original.
        for (name, value) in record.stored_headers().filter(|(name, _)| is_original || name == header::CACHE_CONTROL) {
            headers.insert(name, value);
        }
    }
    let mut set = |name: HeaderName, value: &str| {
        if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
            headers.insert(name, value);
        }
    };
    set(header::ETAG, &validators.etag);
    set(header::LAST_MODIFIED, &validators.last_modified());
    set(header::ACCEPT_RANGES, if is_original { "bytes" } else { "none" });
    set(header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    // Browsers show no PDF within a sandbox, and let it do nothing without. Of a list of types they take the last.
    if record.content_type != "application/pdf" {
        set(header::CONTENT_SECURITY_POLICY, SANDBOX);
    }
    if let Some(name) = &query.download {
        let name = if name.is_empty() { path.name() } else { name.as_str() };
        set(header::CONTENT_DISPOSITION, &attachment(name));
    }
    Ok(response)
}

/// What the query of an address says.
#[derive(Debug, Default, PartialEq, Eq)]
struct Query {
    signature: Option<String>,
    until: Option<String>,
    download: Option<String>,
    viewer: Option<String>,
    link: Option<String>,
    view: Option<String>,
    version: Option<String>,
}

impl Query {
    fn of(query: &str) -> Self {
        let mut read = Self::default();
        // Apps append `?t=1` or the vendor's image parameters to a URL that has a query already.
        let parts = query.splitn(2, '?');
        for (name, value) in parts.flat_map(|part| form_urlencoded::parse(part.as_bytes())) {
            let place = match &*name {
                address::SIGNATURE => &mut read.signature,
                address::UNTIL => &mut read.until,
                DOWNLOAD => &mut read.download,
                VIEWER => &mut read.viewer,
                lasting::SIGNATURE => &mut read.link,
                // Apps may append a parameter of this name to a plain URL.
                sharing::VIEW_SIGNATURE if value.len() == sharing::SIGNATURE_DIGITS => &mut read.view,
                lasting::VERSION => &mut read.version,
                _ => continue,
            };
            if place.is_none() {
                *place = Some(value.into_owned());
            }
        }
        read
    }
}

/// The user of a view token, who is still signed in. A token that has a key needs the `signature` of the path.
async fn viewer(
    state: &TransferState,
    place: &Place,
    token: &str,
    signature: Option<&str>,
) -> StorageResult<(EndUser, Reach)> {
    let (env, links) = (&place.scope.env, &state.door.links);
    let path = place.readings.first().map_or("", String::as_str);
    let viewer = signature.and_then(|signature| links.open_keyed_viewer(token, path, signature));
    let viewer = viewer.map(|viewer| (viewer, Reach::User));
    let viewer = viewer.or_else(|| Some((links.open_common_viewer(token)?, Reach::Common)));
    let viewer = viewer.filter(|(viewer, _)| viewer.env == *env && viewer.until_s >= state.now_s());
    let (viewer, reach) = viewer.ok_or_else(|| {
        StorageError::Denied(
            "the view token is invalid, expired or not signed for this file; request a new one".to_owned(),
        )
    })?;
    issuers::check(&state.door, env, Issuer::Viewer(&viewer.user)).await?;
    Ok((viewer.user, reach))
}

/// A lasting link or a view link, and its path.
async fn linked(state: &TransferState, place: &Place, query: &Query) -> StorageResult<(VerifiedLink, FilePath)> {
    let scope = &place.scope;
    state.check_env(scope, false).await?;
    let links = LastingLinks::read(&state.door, scope).await?;
    let link = place.readings.iter().find_map(|reading| {
        let (links, path) = (links.as_ref()?, FilePath::parse(reading).ok()?);
        let link = match &query.link {
            Some(text) => links.verify(&path, text),
            None => {
                let text = query.view.as_deref()?;
                sharing::verify_view(links, &scope.env, &path, text, state.now_s())
            }
        };
        Some((link?, path))
    });
    link.ok_or_else(|| {
        let why = "the link is invalid; call getTempFileURL to get a new one";
        StorageError::Denied(why.to_owned())
    })
}

/// The path of a signed URL that has not expired.
async fn signed(state: &TransferState, place: &Place, signature: &str, until: Option<&str>) -> StorageResult<FilePath> {
    let denied = |why: &str| Err(StorageError::Denied(why.to_owned()));
    let scope = &place.scope;
    let Some(until) = until else {
        return denied("the URL signature is incomplete; request a new URL");
    };
    let Ok(until_s) = until.parse::<i64>() else {
        return denied("the URL signature does not match");
    };
    let links = &state.door.links;
    let signed = place.readings.iter().find_map(|reading| {
        let path = FilePath::parse(reading).ok()?;
        links.check_download(&scope.env, &path, until_s, signature).then_some(path)
    });
    let Some(path) = signed else {
        return denied("the URL signature does not match");
    };
    if until_s < state.now_s() {
        return denied("the URL has expired; call getTempFileURL to get a new one");
    }
    state.check_env(scope, true).await?;
    Ok(path)
}

fn send_thumbnail(
    state: &TransferState,
    (media_type, mut bytes): Thumbnail,
    permit: OwnedSemaphorePermit,
) -> Response<Body> {
    /// A larger result is sent in pieces, so that a client that stops reading cannot keep it in memory.
    const PIECE_BYTES: usize = 128 << 10;
    let files = &state.door.files;
    let length = bytes.len();
    let mut response = Response::new(if length <= PIECE_BYTES {
        bytes.into()
    } else {
        let mut next = move || Bytes::copy_from_slice(&bytes.split_to(PIECE_BYTES.min(bytes.len())));
        let first = next();
        let rest = std::iter::repeat_with(next).take_while(|piece| !piece.is_empty());
        send(Box::pin(futures::stream::iter(rest.map(Ok))), first, files.limits().idle_timeout, permit)
    });
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(header::CONTENT_LENGTH, length.into());
    response
}

/// The file or the part of it that is asked for, or only its head.
async fn content(
    state: &TransferState,
    request_id: &str,
    parts: &Parts,
    record: &FileRecord,
    permit: OwnedSemaphorePermit,
) -> StorageResult<Response<Body>> {
    let size = record.bytes();
    let is_head = parts.method == Method::HEAD;
    let asked = text(&parts.headers, header::RANGE.as_str())
        .filter(|_| !is_head && Validators::of(record).range_is_of_this(&parts.headers));
    let (code, range) = match range::parse(asked, size) {
        Wanted::Whole => (StatusCode::OK, 0..size),
        Wanted::Part(range) => (StatusCode::PARTIAL_CONTENT, range),
        Wanted::Nothing => return Ok(out_of_range(size, request_id)),
    };
    let length = range.end - range.start;
    let content_range = format!("bytes {}-{}/{size}", range.start, range.end.saturating_sub(1));
    let media_type = state.charsets.content_type(&state.door.files, record).await;
    let body = if is_head || length == 0 {
        Body::empty()
    } else {
        let mut pieces = state.door.files.open(record, range);
        let first = match pieces.next().await {
            Some(first) => first?,
            None => return Err(StorageError::Damaged("unexpected end of file".to_owned())),
        };
        let idle = state.door.files.limits().idle_timeout;
        send(pieces, first, idle, permit)
    };
    let mut response = Response::new(body);
    *response.status_mut() = code;
    let headers = response.headers_mut();
    let media_type =
        HeaderValue::from_bytes(media_type.as_bytes()).unwrap_or(HeaderValue::from_static("application/octet-stream"));
    headers.insert(header::CONTENT_TYPE, media_type);
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(length));
    if code == StatusCode::PARTIAL_CONTENT
        && let Ok(value) = HeaderValue::from_str(&content_range)
    {
        headers.insert(header::CONTENT_RANGE, value);
    }
    Ok(response)
}

/// Sends the pieces of a file as fast as the client takes them, but not for ever.
fn send(mut pieces: FileBody, first: Bytes, idle_timeout: Duration, permit: OwnedSemaphorePermit) -> Body {
    let (sender, receiver) = mpsc::channel(PIECES_AHEAD);
    // On its own, because nobody asks a body for anything while its client takes nothing. When it ends early, the
    // announced length is not reached, and the connection breaks.
    tokio::spawn(async move {
        let _permit = permit;
        let mut next: Option<StorageResult<Bytes>> = Some(Ok(first));
        while let Some(piece) = next {
            let is_last = piece.is_err();
            let sent = tokio::time::timeout(idle_timeout, sender.send(piece)).await;
            if is_last || !matches!(sent, Ok(Ok(()))) {
                return;
            }
            next = pieces.next().await;
        }
    });
    Body::from_stream(ReceiverStream::new(receiver))
}

/// The answer where a file has none of the bytes that are asked for.
fn out_of_range(size: u64, request_id: &str) -> Response<Body> {
    let message = format!("the range is not satisfiable: the file has {size} bytes");
    let code = StatusCode::RANGE_NOT_SATISFIABLE;
    let mut response = answer::xml(code, "InvalidRange", &message, request_id);
    if let Ok(value) = HeaderValue::from_str(&format!("bytes */{size}")) {
        response.headers_mut().insert(header::CONTENT_RANGE, value);
    }
    response
}

fn status(code: StatusCode) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = code;
    response
}

/// `Content-Disposition` that saves a file under `name`.
fn attachment(name: &str) -> String {
    let name = utf8_percent_encode(name, NON_ALPHANUMERIC);
    format!("attachment; filename*=UTF-8''{name}")
}

#[cfg(test)]
mod tests {
    use futures::stream;
    use http_body_util::BodyExt;

    use super::*;

    #[test]
    fn queries_of_addresses_are_read() {
        assert_eq!(Query::of(""), Query::default());
        let query = Query::of("x=1&sign=ab&t=5&sign=cd&download=a%20b.png");
        assert_eq!(query.signature.as_deref(), Some("ab"));
        assert_eq!(query.until.as_deref(), Some("5"));
        assert_eq!(query.download.as_deref(), Some("a b.png"));
        assert_eq!(Query::of("sign=ab&t=5?t=1"), Query::of("sign=ab&t=5"));
        assert_eq!(Query::of("link=ab&v=c?imageMogr2/thumbnail/200x"), Query::of("link=ab&v=c"));
        assert_eq!(Query::of("download").download.as_deref(), Some(""));
    }

    #[test]
    fn a_redirect_keeps_all_options_and_no_credentials() {
        for (query, kept) in [
            ("viewer=t", ""),
            ("viewer=t?imageView2/1/w/9", "&imageView2/1/w/9"),
            ("download=a%20b&%76iewer=t&sign=s&v=1&x", "&download=a%20b&x"),
        ] {
            assert_eq!(options_of(query), kept);
        }
    }

    #[test]
    fn names_to_save_under_are_escaped() {
        assert_eq!(attachment("图\"\r\n.png"), "attachment; filename*=UTF-8''%E5%9B%BE%22%0D%0A%2Epng");
    }

    fn permits() -> (std::sync::Arc<tokio::sync::Semaphore>, OwnedSemaphorePermit) {
        let places = std::sync::Arc::new(tokio::sync::Semaphore::new(1));
        let permit = places.clone().try_acquire_owned().unwrap();
        (places, permit)
    }

    fn pieces(count: usize) -> FileBody {
        Box::pin(stream::iter((0..count).map(|_| Ok(Bytes::from("ab")))))
    }

    #[tokio::test]
    async fn all_pieces_are_sent_and_the_place_is_given_back() {
        let (places, permit) = permits();
        let body = send(pieces(9), Bytes::from("ab"), Duration::from_secs(5), permit);
        let sent = body.collect().await.unwrap().to_bytes();
        assert_eq!(sent.len(), 20);
        let _free = places.acquire().await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_that_takes_nothing_is_let_go() {
        let (places, permit) = permits();
        let body = send(pieces(9), Bytes::from("ab"), Duration::from_millis(20), permit);
        let _free = places.acquire().await.unwrap();
        // What was read ahead, and no more.
        assert_eq!(body.collect().await.unwrap().to_bytes().len(), 4);
    }

    #[tokio::test]
    async fn what_fails_on_the_way_breaks_the_body() {
        let (_places, permit) = permits();
        let lost: FileBody = Box::pin(stream::iter([Err(StorageError::Damaged("x".to_owned()))]));
        let body = send(lost, Bytes::from("ab"), Duration::from_secs(5), permit);
        assert!(body.collect().await.is_err());
    }
}
