//! Form uploads (PostObject), as browsers and `wx.uploadFile` send them.
//!
//! The fields before the file are authenticated first, and the file is then streamed to storage. `s3s` is not used because
//! it holds the whole file in memory, even for an unsigned form. As in S3, fields after the file are ignored.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use bytes::Bytes;
use futures::TryStreamExt as _;
use futures::stream::BoxStream;
use s3s::dto::{Metadata, Tagging};
use s3s::xml::{Deserialize as _, Deserializer};
use s3s::{Body, HttpResponse, S3Error, S3Result, s3_error};
use yunbase_files::error::{StorageError, StorageResult};
use yunbase_files::metadata::STORED_HEADERS;
use yunbase_files::record::FileRecord;
use yunbase_files::transfer::escape_xml;
use yunbase_files::transfer::form::Form;

use crate::arrival::Arrival;
use crate::auth::RequestContext;
use crate::checksums::{Checksums, Sum};
use crate::form_policy::{self, Fields, SIGNATURE_FIELDS};
use crate::limits::{FORM_FIELDS_BYTES_MAX, FORM_FIELDS_MAX, FORM_FIELDS_TIME_MAX};
use crate::operations::{self, Target};
use crate::state::S3Service;
use crate::tags;
use crate::upload_body::UploadBody;

type Pieces = BoxStream<'static, StorageResult<Bytes>>;

/// An authenticated form, read up to the start of its file.
pub(super) struct FormUpload {
    context: RequestContext,
    bucket: String,
    fields: Fields,
    body: UploadBody,
}

impl S3Service {
    /// Reads the fields of a form and checks them against its signed policy.
    pub(super) async fn admit_form(
        &self,
        bucket: String,
        boundary: &str,
        body: Body,
        arrival: Arrival,
        request_id: &str,
    ) -> S3Result<FormUpload> {
        let pieces = body.map_err(|error| StorageError::Aborted(error.to_string()));
        let mut form = Form::new(Box::pin(pieces) as Pieces, boundary);
        let fields = tokio::time::timeout(FORM_FIELDS_TIME_MAX, read_fields(&mut form)).await;
        let fields = fields
            .map_err(|_| s3_error!(RequestTimeout, "timed out waiting for the fields of the form; send it again"))??;
        let (context, size) = form_policy::admit(&self.keyring, &bucket, &fields, request_id).await?;
        let headers = headers_of(&fields)?;
        operations::identify(&Method::PUT, Target::Object, &[], &headers)?;
        let checksums = Checksums::default().verifying(&headers)?;
        Ok(FormUpload {
            context: RequestContext { headers: Arc::new(headers), ..context },
            bucket,
            fields,
            body: UploadBody::of_stream(Box::pin(form), size, checksums, arrival),
        })
    }

    /// Stores the file of a form.
    pub(super) async fn store_form(&self, upload: FormUpload) -> S3Result<HttpResponse> {
        let FormUpload { context, bucket, fields, body } = upload;
        let field = |name: &str| fields.get(name).map(String::as_str);
        let redirect = field("success_action_redirect").or(field("redirect"));
        let redirect = redirect.filter(|url| is_web_url(url));
        let user = fields
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix("x-amz-meta-")?.to_owned(), value.clone())));
        let user: Metadata = user.collect();
        let key = field("key").unwrap_or_default();
        let record = self.store(&context, &bucket, key, Some(user), body).await?;
        let status = field("success_action_status");
        Ok(success(&bucket, &record, redirect, status))
    }
}

/// Reads the fields before the file, with their names in lower case and `${filename}` in the key replaced.
async fn read_fields(form: &mut Form<Pieces>) -> S3Result<Fields> {
    let mut fields = BTreeMap::new();
    let mut bytes = 0;
    let file = loop {
        let part = form.next_part().await.map_err(malformed)?;
        let part = part.ok_or_else(|| malformed("it has no field named `file`"))?;
        let name = part.name.to_ascii_lowercase();
        if name == "file" {
            break part;
        }
        let value = form.text().await.map_err(malformed)?;
        bytes += name.len() + value.len();
        if bytes > FORM_FIELDS_BYTES_MAX || fields.len() >= FORM_FIELDS_MAX {
            return Err(s3_error!(
                MaxPostPreDataLengthExceededError,
                "the form has more than {FORM_FIELDS_MAX} fields or {FORM_FIELDS_BYTES_MAX} bytes before the file"
            ));
        }
        if fields.contains_key(&name) {
            return Err(malformed(format!("the field {name:?} is repeated")));
        }
        fields.insert(name, value);
    };
    let key = fields.get_mut("key");
    let key = key.ok_or_else(|| malformed("it has no field named `key` before the file"))?;
    let path = file.file_name.unwrap_or_default();
    let name = path.rsplit(['/', '\\']).next().unwrap_or_default();
    // Once only: each replacement could add as many bytes as the name has.
    *key = key.replacen("${filename}", name, 1);
    Ok(fields)
}

fn malformed(reason: impl std::fmt::Display) -> S3Error {
    s3_error!(MalformedPOSTRequest, "the form is malformed: {reason}")
}

/// The headers of the PutObject request that is equivalent to a form.
fn headers_of(fields: &Fields) -> S3Result<HeaderMap> {
    let mut headers = HeaderMap::new();
    for (name, value) in fields {
        let is_stored = STORED_HEADERS.iter().any(|(header, _)| header == name.as_str());
        let (header, value) = match name.as_str() {
            "acl" => ("x-amz-acl", value.clone()),
            "tagging" => ("x-amz-tagging", tags_of(value)?),
            "x-amz-copy-source" => {
                return Err(s3_error!(NotImplemented, "a form cannot copy; use CopyObject"));
            }
            name if SIGNATURE_FIELDS.contains(&name) => continue,
            name @ ("content-md5" | "content-type") => (name, value.clone()),
            name if is_stored || name.starts_with("x-amz-") || name.starts_with("if-") => (name, value.clone()),
            // The policy covers every other field, and none is an option of the upload.
            _ => continue,
        };
        let parsed = (HeaderName::try_from(header), HeaderValue::from_bytes(value.as_bytes()));
        let (Ok(header), Ok(value)) = parsed else {
            return Err(malformed(format!("{name:?} is not valid as a header")));
        };
        if headers.insert(header, value).is_some() {
            return Err(malformed(format!("{name:?} repeats another field")));
        }
    }
    Ok(headers)
}

fn tags_of(xml: &str) -> S3Result<String> {
    let tagging = Tagging::deserialize(&mut Deserializer::new(xml.as_bytes()))
        .map_err(|_| s3_error!(MalformedXML, "the field `tagging` is not a Tagging document"))?;
    Ok(tags::encode(tagging)?.unwrap_or_default())
}

/// As in S3, a redirect that is not a URL is ignored.
fn is_web_url(url: &str) -> bool {
    (url.starts_with("https://") || url.starts_with("http://")) && HeaderValue::from_bytes(url.as_bytes()).is_ok()
}

fn success(bucket: &str, record: &FileRecord, redirect: Option<&str>, status: Option<&str>) -> HttpResponse {
    let etag = format!("\"{}\"", record.etag);
    let mut response = HttpResponse::new(Body::empty());
    let mut headers = Sum::of(record).map(|sum| sum.headers()).unwrap_or_default();
    let mut set = |name: HeaderName, value: &str| {
        if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
            headers.insert(name, value);
        }
    };
    set(header::ETAG, &etag);
    let code = match (redirect, status) {
        (Some(url), _) => {
            let query = form_urlencoded::Serializer::new(String::new())
                .extend_pairs([("bucket", bucket), ("key", &record.path), ("etag", &etag)])
                .finish();
            let (url, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
            let separator = if url.contains('?') { '&' } else { '?' };
            set(header::LOCATION, &format!("{url}{separator}{query}{fragment}"));
            StatusCode::SEE_OTHER
        }
        (None, Some("200")) => StatusCode::OK,
        (None, Some("201")) => {
            set(header::CONTENT_TYPE, "application/xml");
            *response.body_mut() = Body::from(created(bucket, &record.path, &etag));
            StatusCode::CREATED
        }
        (None, _) => StatusCode::NO_CONTENT,
    };
    *response.status_mut() = code;
    *response.headers_mut() = headers;
    response
}

fn created(bucket: &str, key: &str, etag: &str) -> String {
    let location = format!("/{bucket}/{}", crate::listing::KeyEncoding::Encoded.encode(key));
    let mut xml = "<?xml version=\"1.0\" encoding=\"UTF-8\"?><PostResponse>".to_owned();
    for (name, value) in [("Location", location.as_str()), ("Bucket", bucket), ("Key", key), ("ETag", etag)] {
        xml.extend(["<", name, ">"]);
        escape_xml(&mut xml, value);
        xml.extend(["</", name, ">"]);
    }
    xml + "</PostResponse>"
}
