//! Requests with an XML body. `s3s` buffers such a body completely, so only a limited number are admitted at a time. A
//! request gets its slot after its signature is verified and before its body is read, so unauthenticated clients cannot
//! occupy slots.

use std::sync::Arc;

use axum::http::{HeaderMap, Method, Uri, header};
use s3s::access::{S3Access, S3AccessContext};
use s3s::{S3Result, s3_error};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::auth::{Asked, Keyring};
use crate::limits::{XML_BODY_BYTES_MAX, XML_REQUESTS_MAX, XML_WAIT_MAX};

/// Settings of an object that come as XML.
const OBJECT_SETTINGS: [&str; 4] = ["acl", "legal-hold", "retention", "tagging"];

/// Lets in what the keyring lets in, and XML only while there is room for it.
pub(super) struct Admission {
    keyring: Keyring,
    room: Arc<Semaphore>,
}

impl Admission {
    pub(super) fn new(keyring: Keyring) -> Self {
        Self {
            keyring,
            room: Arc::new(Semaphore::new(XML_REQUESTS_MAX)),
        }
    }
}

#[async_trait::async_trait]
impl S3Access for Admission {
    async fn check(&self, cx: &mut S3AccessContext<'_>) -> S3Result<()> {
        self.keyring.check(cx).await?;
        // To begin an upload is a POST like those with XML, but has none.
        let is_empty = cx.s3_op().name() == "CreateMultipartUpload";
        if is_empty || !is_xml(cx.method(), cx.uri()) {
            return Ok(());
        }
        let asked = Asked::of(cx.extensions_mut())?;
        let place = asked.tell(place(&self.room).await)?.output;
        // What the XML says is in memory until the operation has ended, and so are the extensions of its request.
        cx.extensions_mut().insert(Arc::new(place));
        Ok(())
    }
}

/// Waits for a place in `room`, but not for long.
async fn place(room: &Arc<Semaphore>) -> S3Result<OwnedSemaphorePermit> {
    let place = tokio::time::timeout(XML_WAIT_MAX, room.clone().acquire_owned()).await;
    // It is never closed.
    place.ok().and_then(Result::ok).ok_or_else(|| {
        s3_error!(
            SlowDown,
            "too many concurrent requests with an XML body on this node; retry later"
        )
    })
}

/// Whether the body of a request is read into memory as a whole.
pub(super) fn is_xml(method: &Method, uri: &Uri) -> bool {
    if method == Method::POST {
        return true;
    }
    if method != Method::PUT {
        return false;
    }
    let path = uri.path().trim_start_matches('/');
    let has_key = path.split_once('/').is_some_and(|(_, key)| !key.is_empty());
    let query = uri.query().unwrap_or_default();
    let is_setting =
        form_urlencoded::parse(query.as_bytes()).any(|(name, _)| OBJECT_SETTINGS.contains(&&*name));
    !has_key || is_setting
}

/// Whether a body says itself that it is larger than XML may be.
pub(super) fn is_too_large(headers: &HeaderMap) -> bool {
    let length = headers.get(header::CONTENT_LENGTH);
    let length = length.and_then(|length| length.to_str().ok()?.parse::<u64>().ok());
    length.is_some_and(|length| length > XML_BODY_BYTES_MAX as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_that_are_xml_are_known_beforehand() {
        let of = |method: Method, uri: &str| is_xml(&method, &uri.parse().expect("an address"));
        assert!(of(Method::POST, "/demo?delete"));
        assert!(of(Method::POST, "/demo/a?uploadId=u"));
        for uri in [
            "/demo",
            "/demo/",
            "/demo?cors",
            "/demo/a?tagging",
            "/demo/a?ac%6c",
        ] {
            assert!(of(Method::PUT, uri), "{uri}");
        }
        for uri in [
            "/demo/a",
            "/demo/a/",
            "/demo/a?partNumber=1&uploadId=u",
            "/demo/acl",
        ] {
            assert!(!of(Method::PUT, uri), "{uri}");
        }
        assert!(!of(Method::GET, "/demo?acl"));
        assert!(!of(Method::DELETE, "/demo/a"));
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_waits_for_a_place_for_ever() {
        let room = Arc::new(Semaphore::new(1));
        let first = place(&room).await.expect("a place");
        let late = place(&room).await.expect_err("there is none");
        assert_eq!(late.code().as_str(), "SlowDown");
        drop(first);
        assert!(place(&room).await.is_ok());
    }
}
