//! The step between the signature and the operation.
//!
//! One `s3s` service verifies the signature and passes every request here. The gate checks it against the supported
//! operations, authorizes it, and verifies an XML body. A second `s3s` service, without authentication, then parses it.
//! In between the gate can change headers and parameters, which the signature would not survive.

use std::sync::Arc;

use axum::http::{Extensions, HeaderMap, HeaderValue, Method, Uri, header};
use percent_encoding::percent_decode_str;
use s3s::route::S3Route;
use s3s::validation::NameValidation as _;
use s3s::{Body, HttpRequest, HttpResponse, S3Request, S3Response, S3Result, s3_error};
use yunbase_base::identity::random_id;

use crate::auth::{Claim, EnvironmentNames, Keyring, RequestContext, RequestId};
use crate::error;
use crate::front::{call, refusal};
use crate::headers::text;
use crate::operations::{self, Operation, Target};
use crate::query::Query;
use crate::uploads::BodyContext;
use crate::xml::XmlBodies;

/// Headers that `s3s` must not see: the signature, and those that it would refuse although they are valid. The operations
/// read them from [`RequestContext::headers`].
const WITHHELD: [&str; 17] = [
    "authorization",
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-unmodified-since",
    "range",
    "x-amz-copy-source-if-match",
    "x-amz-copy-source-if-modified-since",
    "x-amz-copy-source-if-none-match",
    "x-amz-copy-source-if-unmodified-since",
    "x-amz-tagging",
];

pub(super) struct Gate {
    keyring: Keyring,
    xml: XmlBodies,
    operations: s3s::service::S3Service,
}

#[async_trait::async_trait]
impl S3Route for Gate {
    fn is_match(&self, _: &Method, _: &Uri, _: &HeaderMap, _: &mut Extensions) -> bool {
        true
    }

    /// `call` refuses unsigned requests, with the request id in the error.
    async fn check_access(&self, _: &mut S3Request<Body>) -> S3Result<()> {
        Ok(())
    }

    async fn call(&self, request: S3Request<Body>) -> S3Result<S3Response<Body>> {
        let request_id = request.extensions.get::<RequestId>();
        let request_id = request_id.map_or_else(random_id, |id| id.0.clone());
        let outcome = self.pass(request, &request_id).await;
        let response = outcome.unwrap_or_else(|error| refusal(error, &request_id));
        let (parts, body) = response.into_parts();
        let mut response = S3Response::with_status(body, parts.status);
        response.headers = parts.headers;
        Ok(response)
    }
}

impl Gate {
    pub(super) fn new(keyring: Keyring, operations: s3s::service::S3Service) -> Self {
        Self { keyring, xml: XmlBodies::new(), operations }
    }

    async fn pass(&self, request: S3Request<Body>, request_id: &str) -> S3Result<HttpResponse> {
        let Some(credentials) = request.credentials else {
            return Err(s3_error!(
                AccessDenied,
                "the request is not signed; configure the client with an access key id and secret"
            ));
        };
        let (mut headers, mut body) = (request.headers, request.input);
        let query = Query::of(&request.uri)?;
        query.add_options(&mut headers)?;
        check_unique(&headers)?;
        let (is_v2, presigned_life) = (query.is_v2(), query.presigned_life());
        let parameters = query.into_parameters();
        let (target, bucket) = target(&request.uri);
        if bucket.as_deref().is_some_and(|name| !EnvironmentNames.validate_bucket_name(name)) {
            return Err(s3_error!(InvalidBucketName, "the bucket name is not valid; use the name of an environment"));
        }
        let operation = operations::identify(&request.method, target, &parameters, &headers)?;
        if is_v2 && !operation.allows_signature_v2() {
            return Err(s3_error!(
                InvalidRequest,
                "{} requires Signature Version 4 (AWS4-HMAC-SHA256); configure the client to use it",
                operation.name
            ));
        }
        let claim = Claim {
            key_id: credentials.access_key,
            session_token: text(&headers, "x-amz-security-token").map(str::to_owned),
            presigned_life,
            bucket,
            owner: text(&headers, "x-amz-expected-bucket-owner").map(str::to_owned),
            creates_bucket: operation.name == "CreateBucket",
            is_read: operation.is_read(),
            request_id: request_id.to_owned(),
        };
        let context = RequestContext { headers: Arc::new(headers.clone()), ..self.keyring.admit(&claim).await? };
        let body_context = BodyContext {
            trailers: request.trailing_headers,
            arrival: request.extensions.get().cloned().unwrap_or_default(),
        };
        // The parsed document stays in memory until the operation ends, so the slot is held that long.
        let mut _slot = None;
        if operation.has_xml_body() {
            let read = self.xml.read(operation, &headers, body, body_context.clone());
            let (document, slot) = read.await?;
            self.keyring.confirm(&context).map_err(error::to_s3_error)?;
            headers.insert(header::CONTENT_LENGTH, HeaderValue::from(document.len()));
            (body, _slot) = (Body::from(document), Some(slot));
        }
        for name in WITHHELD {
            headers.remove(name);
        }
        let mut inner = HttpRequest::new(body);
        *inner.uri_mut() = uri(request.uri.path(), &parameters)?;
        *inner.method_mut() = request.method;
        *inner.headers_mut() = headers;
        inner.extensions_mut().insert(context);
        inner.extensions_mut().insert(body_context);
        Ok(corrected(operation, call(&self.operations, inner).await?))
    }
}

/// Refuses a repeated header of which only one value would be obeyed.
fn check_unique(headers: &HeaderMap) -> S3Result<()> {
    for name in ["content-md5", "content-type", "x-amz-acl", "x-amz-tagging"] {
        if headers.get_all(name).iter().nth(1).is_some() {
            return Err(s3_error!(InvalidRequest, "the header {name} is repeated; send it once"));
        }
    }
    Ok(())
}

/// What a path names, and its bucket. Like `s3s`, this decodes the path before it splits it.
pub(super) fn target(uri: &Uri) -> (Target, Option<String>) {
    let path = percent_decode_str(uri.path()).decode_utf8_lossy();
    let path = path.strip_prefix('/').unwrap_or(&path);
    match path.split_once('/').unwrap_or((path, "")) {
        ("", "") => (Target::Service, None),
        (bucket, "") => (Target::Bucket, Some(bucket.to_owned())),
        (bucket, _) => (Target::Object, Some(bucket.to_owned())),
    }
}

fn uri(path: &str, parameters: &[(String, String)]) -> S3Result<Uri> {
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(parameters).finish();
    Uri::try_from(format!("{path}?{query}")).map_err(|_| s3_error!(InvalidURI, "the URL is too long or malformed"))
}

/// `s3s` quotes every ETag, but GetObjectAttributes returns it without quotes.
fn corrected(operation: &Operation, response: HttpResponse) -> HttpResponse {
    if operation.name != "GetObjectAttributes" {
        return response;
    }
    response.map(|body| match body.bytes() {
        Some(xml) => {
            let xml = String::from_utf8_lossy(&xml).replace("<ETag>\"", "<ETag>");
            Body::from(xml.replace("\"</ETag>", "</ETag>"))
        }
        None => body,
    })
}
