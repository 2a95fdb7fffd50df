//! Transfers for handlers that have already authenticated and authorized the caller. The bucket API of
//! `@cloudbase/js-sdk` 3 uploads and downloads content at the same endpoint that receives its credentials.
//!
//! Concurrency, slow clients and sizes are limited as for all other transfers.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Response, header};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures::Stream;
use serde_json::Value;
use yunbase_base::system_store::Scope;

use super::arrival::Arrival;
use super::form::Form;
use super::part_head::boundary_of;
use super::upload::{self, Fields, Said, check_length, store, turn_away};
use super::{Place, TransferState, download, permit, text};
use crate::error::{StorageError, StorageResult};
use crate::issuers::IssuedTicket;
use crate::links::UploadTicket;
use crate::path::FilePath;
use crate::record::{CACHE_CONTROL, FileRecord};

/// The name of the part of a form that is the file.
const FILE_PART: &str = "";
/// The query parameter with which the console has the file that an upload replaces kept as a deleted one.
const KEEP_REPLACED: &str = "keep_replaced=true";

impl TransferState {
    /// Takes the content that `ticket` allows: the body, or the part without a name of a form.
    pub async fn receive(
        &self,
        scope: &Scope,
        ticket: UploadTicket,
        parts: &Parts,
        body: Body,
    ) -> StorageResult<FileRecord> {
        self.receive_issued(scope, ticket, None, parts, body).await
    }

    /// Like [`Self::receive`], but stores nothing if the credential `issuer` has ended by the end of the content.
    pub async fn receive_issued(
        &self,
        scope: &Scope,
        ticket: UploadTicket,
        issuer: Option<Value>,
        parts: &Parts,
        body: Body,
    ) -> StorageResult<FileRecord> {
        let granted = IssuedTicket { ticket, issuer };
        let permit = permit(&self.uploads, "uploads")?;
        let mut arrival = Arrival::new(body.into_data_stream(), self.door.files.limits());
        // Boxed, since the future of a put is large.
        let outcome = Box::pin(self.take(scope, granted, parts, &mut arrival)).await;
        if outcome.is_err() {
            turn_away(arrival, permit, &parts.headers);
        }
        outcome
    }

    /// Lets a client send what was refused before its content was looked at, so that it gets to read why.
    pub fn refuse(&self, parts: &Parts, body: Body) {
        // Without a place for it the connection breaks.
        if let Ok(permit) = permit(&self.uploads, "uploads") {
            let arrival = Arrival::new(body.into_data_stream(), self.door.files.limits());
            turn_away(arrival, permit, &parts.headers);
        }
    }

    /// The ticket that `text` is, which must be for `path`.
    pub async fn ticket(&self, scope: &Scope, text: &str, path: &FilePath) -> StorageResult<UploadTicket> {
        Ok(self.ticket_with_issuer(scope, text, path).await?.0)
    }

    /// Like [`Self::ticket`], with the credential for [`Self::receive_issued`].
    pub async fn ticket_with_issuer(
        &self,
        scope: &Scope,
        text: &str,
        path: &FilePath,
    ) -> StorageResult<(UploadTicket, Option<Value>)> {
        let IssuedTicket { ticket, issuer } = upload::open_ticket(self, scope, &[text]).await?;
        if ticket.path != path.as_str() {
            return Err(StorageError::Denied("the `token` of the upload is for another path".to_owned()));
        }
        Ok((ticket, issuer))
    }

    /// Sends a file that the caller may read, as its headers and its query ask for.
    pub async fn send(&self, scope: &Scope, record: &FileRecord, parts: &Parts) -> StorageResult<Response<Body>> {
        download::serve_known(self, parts, &scope.request_id, record).await
    }

    /// Sends a file to somebody unknown, as the plain address of the file would.
    pub async fn send_to_anyone(&self, scope: Scope, path: &FilePath, parts: &Parts) -> StorageResult<Response<Body>> {
        let readings = vec![path.to_string()];
        download::serve(self, &Place { scope, readings }, parts).await
    }

    async fn take<S>(&self, scope: &Scope, issued: IssuedTicket, parts: &Parts, body: S) -> StorageResult<FileRecord>
    where
        S: Stream<Item = StorageResult<Bytes>> + Send + Unpin,
    {
        let path = FilePath::parse(&issued.ticket.path)?;
        let header = |name: &str| text(&parts.headers, name);
        let content_type = header(header::CONTENT_TYPE.as_str());
        let keeps_replaced = parts.uri.query().is_some_and(|query| query.split('&').any(|pair| pair == KEEP_REPLACED));
        let Some(boundary) = content_type.and_then(boundary_of) else {
            check_length(&parts.headers, issued.ticket.bytes_max)?;
            let said = Said {
                content_type,
                keeps_replaced,
                metadata: metadata_of(
                    header("x-metadata").map(from_base64).transpose()?.as_deref(),
                    header(header::CACHE_CONTROL.as_str()),
                )?,
                ..Said::default()
            };
            return store(self, scope, issued, path, said, body).await;
        };
        let mut form = Form::new(body, &boundary);
        let (fields, part_type) = Fields::before(&mut form, FILE_PART).await?;
        let seconds = fields.get("cachecontrol");
        let cache_control = seconds.map(|seconds| format!("max-age={seconds}"));
        let said = Said {
            content_type: fields.get("contenttype").or(part_type.as_deref()),
            keeps_replaced,
            metadata: metadata_of(fields.get("metadata"), cache_control.as_deref())?,
            ..Said::default()
        };
        store(self, scope, issued, path, said, form).await
    }
}

/// What a client says about a file: an object of texts as JSON, and how long others may keep the content.
fn metadata_of(json: Option<&str>, cache_control: Option<&str>) -> StorageResult<BTreeMap<String, String>> {
    let mut metadata = json.map(user_metadata).transpose()?.unwrap_or_default();
    if let Some(value) = cache_control {
        if HeaderValue::from_bytes(value.as_bytes()).is_err() {
            return Err(StorageError::Invalid("`cacheControl` must be a number of seconds".to_owned()));
        }
        metadata.insert(CACHE_CONTROL.to_owned(), value.to_owned());
    }
    Ok(metadata)
}

/// Metadata as users set it.
pub fn user_metadata(json: &str) -> StorageResult<BTreeMap<String, String>> {
    let needs = "`metadata` must be an object with string values and keys that do not begin with `:`";
    let metadata: BTreeMap<String, String> =
        serde_json::from_str(json).map_err(|error| StorageError::Invalid(format!("{needs}: {error}")))?;
    if metadata.keys().any(|name| name.starts_with(':')) {
        return Err(StorageError::Invalid(needs.to_owned()));
    }
    Ok(metadata)
}

fn from_base64(text: &str) -> StorageResult<String> {
    let bytes = STANDARD.decode(text.trim()).ok();
    let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    text.ok_or_else(|| StorageError::Invalid("`x-metadata` must be Base64-encoded UTF-8 JSON".to_owned()))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn metadata_is_texts_by_name() {
        let of = |json| metadata_of(Some(json), Some("max-age=5"));
        let read = of(r#"{"a":"图"}"#).unwrap();
        assert_eq!(read["a"], "图");
        assert_eq!(read[CACHE_CONTROL], "max-age=5");
        for bad in ["", "[]", r#"{"a":1}"#, r#"{":cache-control":"x"}"#] {
            assert_matches!(of(bad), Err(StorageError::Invalid(_)), "{bad}");
        }
        assert!(metadata_of(None, Some("a\nb")).is_err());
        assert_eq!(metadata_of(None, None), Ok(BTreeMap::new()));
        assert_eq!(from_base64("eyJhIjoiYiJ9"), Ok(r#"{"a":"b"}"#.to_owned()));
        assert!(from_base64("{").is_err());
    }
}
