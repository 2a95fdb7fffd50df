//! The supported operations, with the query parameters, conditions and `x-amz-*` options of each.
//!
//! `s3s` ignores what it does not know: it takes a PUT or DELETE with an unknown sub-resource for PutObject or
//! DeleteObject. Every request is therefore checked against this list first, and refused by name if it has anything else.

use axum::http::{HeaderMap, Method};
use s3s::{S3Result, s3_error};

use crate::checksums::Algorithm;

/// What the path of a request names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    Service,
    Bucket,
    Object,
}

/// A supported operation.
#[derive(Debug)]
pub(super) struct Operation {
    pub(super) name: &'static str,
    method: &'static str,
    target: Target,
    /// The query parameters and headers that select the operation; a request must have all of them.
    selectors: &'static [&'static str],
    /// Its optional query parameters.
    parameters: &'static [&'static str],
    /// Its conditions and options, in groups. A name that ends with `-` is a prefix.
    headers: &'static [&'static [&'static str]],
}

const COPY_SOURCE: &str = "x-amz-copy-source";
/// Stands for the checksum headers of all supported algorithms.
const CHECKSUM_VALUES: &str = "x-amz-checksum-ALGORITHM";

/// Headers of any operation. They describe the request or the client, and do not change what the operation does.
const COMMON: &[&str] = &[
    "x-amz-api-version",
    "x-amz-content-sha256",
    "x-amz-date",
    "x-amz-decoded-content-length",
    "x-amz-expected-bucket-owner",
    "x-amz-request-payer",
    "x-amz-security-token",
    "x-amz-te",
    "x-amz-user-agent",
];
const ALGORITHM: &[&str] = &["x-amz-checksum-algorithm", "x-amz-sdk-checksum-algorithm"];
const CHECKSUM: &[&str] = &[CHECKSUM_VALUES, "x-amz-trailer"];
const CHECKSUM_TYPE: &[&str] = &["x-amz-checksum-type"];
const ACL: &[&str] = &["x-amz-acl", "x-amz-grant-"];
const NEW_OBJECT: &[&str] = &["x-amz-meta-", "x-amz-storage-class", "x-amz-tagging"];
const WRITE_CONDITIONS: &[&str] = &["if-match", "if-none-match"];
const READ: &[&str] =
    &["if-match", "if-modified-since", "if-none-match", "if-range", "if-unmodified-since", "x-amz-checksum-mode"];
const SOURCE: &[&str] = &[
    "x-amz-copy-source-if-match",
    "x-amz-copy-source-if-modified-since",
    "x-amz-copy-source-if-none-match",
    "x-amz-copy-source-if-unmodified-since",
    "x-amz-source-expected-bucket-owner",
];
/// Accepted because no object is ever locked.
const BYPASS_LOCK: &[&str] = &["x-amz-bypass-governance-retention"];
/// Accepted because no object is ever archived, so none has a restore status.
const RESTORE_STATUS: &[&str] = &["x-amz-optional-object-attributes"];
const READ_PARAMETERS: &[&str] = &[
    "partNumber",
    "response-cache-control",
    "response-content-disposition",
    "response-content-encoding",
    "response-content-language",
    "response-content-type",
    "response-expires",
    "versionId",
];
const VERSION: &[&str] = &["versionId"];

const fn operation(
    name: &'static str,
    method: &'static str,
    target: Target,
    selectors: &'static [&'static str],
    parameters: &'static [&'static str],
    headers: &'static [&'static [&'static str]],
) -> Operation {
    Operation { name, method, target, selectors, parameters, headers }
}

const fn bucket_setting(name: &'static str, selectors: &'static [&'static str]) -> Operation {
    operation(name, "GET", Target::Bucket, selectors, &[], &[])
}

/// A request is the first operation whose selectors it has.
#[rustfmt::skip]
static OPERATIONS: &[Operation] = {
    use Target::{Bucket, Object, Service};
    &[
        operation("ListBuckets", "GET", Service, &[], &["bucket-region", "continuation-token", "max-buckets", "prefix"], &[]),

        operation("HeadBucket", "HEAD", Bucket, &[], &[], &[]),
        bucket_setting("GetBucketAcl", &["acl"]),
        bucket_setting("GetBucketCors", &["cors"]),
        bucket_setting("GetBucketEncryption", &["encryption"]),
        bucket_setting("GetBucketLifecycleConfiguration", &["lifecycle"]),
        bucket_setting("GetBucketLocation", &["location"]),
        bucket_setting("GetBucketOwnershipControls", &["ownershipControls"]),
        bucket_setting("GetBucketPolicy", &["policy"]),
        bucket_setting("GetBucketReplication", &["replication"]),
        bucket_setting("GetBucketTagging", &["tagging"]),
        bucket_setting("GetBucketVersioning", &["versioning"]),
        bucket_setting("GetBucketWebsite", &["website"]),
        bucket_setting("GetObjectLockConfiguration", &["object-lock"]),
        bucket_setting("GetPublicAccessBlock", &["publicAccessBlock"]),
        operation("ListMultipartUploads", "GET", Bucket, &["uploads"],
            &["delimiter", "encoding-type", "key-marker", "max-uploads", "prefix", "upload-id-marker"], &[]),
        operation("ListObjectVersions", "GET", Bucket, &["versions"],
            &["delimiter", "encoding-type", "key-marker", "max-keys", "prefix", "version-id-marker"], &[RESTORE_STATUS]),
        operation("ListObjectsV2", "GET", Bucket, &["list-type"],
            &["continuation-token", "delimiter", "encoding-type", "fetch-owner", "max-keys", "prefix", "start-after"], &[RESTORE_STATUS]),
        operation("ListObjects", "GET", Bucket, &[], &["delimiter", "encoding-type", "marker", "max-keys", "prefix"], &[RESTORE_STATUS]),
        operation("DeleteObjects", "POST", Bucket, &["delete"], &[], &[ALGORITHM, CHECKSUM, BYPASS_LOCK]),
        operation("PutBucketAcl", "PUT", Bucket, &["acl"], &[], &[ACL, ALGORITHM, CHECKSUM]),
        // These two change nothing, whatever their options are.
        operation("CreateBucket", "PUT", Bucket, &[], &[], &[&["x-amz-"]]),
        operation("DeleteBucket", "DELETE", Bucket, &[], &[], &[]),

        operation("HeadObject", "HEAD", Object, &[], READ_PARAMETERS, &[READ]),
        operation("GetObjectAttributes", "GET", Object, &["attributes"], VERSION,
            &[&["x-amz-max-parts", "x-amz-object-attributes", "x-amz-part-number-marker"]]),
        operation("GetObjectAcl", "GET", Object, &["acl"], VERSION, &[]),
        operation("GetObjectTagging", "GET", Object, &["tagging"], VERSION, &[]),
        operation("ListParts", "GET", Object, &["uploadId"], &["encoding-type", "max-parts", "part-number-marker"], &[]),
        operation("GetObject", "GET", Object, &[], READ_PARAMETERS, &[READ]),
        operation("CreateMultipartUpload", "POST", Object, &["uploads"], &[], &[NEW_OBJECT, ACL, ALGORITHM, CHECKSUM_TYPE]),
        operation("CompleteMultipartUpload", "POST", Object, &["uploadId"], &[],
            &[WRITE_CONDITIONS, ALGORITHM, CHECKSUM_TYPE, &[CHECKSUM_VALUES, "x-amz-mp-object-size"]]),
        operation("PutObjectAcl", "PUT", Object, &["acl"], VERSION, &[ACL, ALGORITHM, CHECKSUM]),
        operation("PutObjectTagging", "PUT", Object, &["tagging"], VERSION, &[ALGORITHM, CHECKSUM]),
        operation("UploadPartCopy", "PUT", Object, &["partNumber", "uploadId", COPY_SOURCE], &[], &[SOURCE, &["x-amz-copy-source-range"]]),
        operation("UploadPart", "PUT", Object, &["partNumber", "uploadId"], &[], &[ALGORITHM, CHECKSUM, CHECKSUM_TYPE]),
        operation("CopyObject", "PUT", Object, &[COPY_SOURCE], &[],
            &[NEW_OBJECT, ACL, WRITE_CONDITIONS, ALGORITHM, SOURCE, &["x-amz-metadata-directive", "x-amz-tagging-directive"]]),
        operation("PutObject", "PUT", Object, &[], &[], &[NEW_OBJECT, ACL, WRITE_CONDITIONS, ALGORITHM, CHECKSUM]),
        operation("DeleteObjectTagging", "DELETE", Object, &["tagging"], VERSION, &[]),
        operation("AbortMultipartUpload", "DELETE", Object, &["uploadId"], &[], &[]),
        operation("DeleteObject", "DELETE", Object, &[], VERSION,
            &[BYPASS_LOCK, &["if-match", "x-amz-if-match-last-modified-time", "x-amz-if-match-size"]]),
    ]
};

/// The operation of a request, if everything in the request is supported.
pub(super) fn identify(
    method: &Method,
    target: Target,
    query: &[(String, String)],
    headers: &HeaderMap,
) -> S3Result<&'static Operation> {
    let has = |selector: &&str| match *selector {
        COPY_SOURCE => headers.contains_key(COPY_SOURCE),
        selector => query.iter().any(|(name, _)| name == selector),
    };
    let found = OPERATIONS.iter().find(|operation| {
        operation.method == method.as_str() && operation.target == target && operation.selectors.iter().all(has)
    });
    let Some(operation) = found else {
        let names: Vec<&str> = query.iter().map(|(name, _)| name.as_str()).collect();
        return Err(s3_error!(
            NotImplemented,
            "{method} with the query parameters {names:?} is not a supported operation on this path; paths have the form /bucket/key"
        ));
    };
    for (name, value) in query {
        operation.check_parameter(name, value)?;
    }
    for name in headers.keys() {
        operation.check_header(name.as_str())?;
    }
    Ok(operation)
}

impl Operation {
    /// Whether it changes nothing.
    pub(super) fn is_read(&self) -> bool {
        matches!(self.method, "GET" | "HEAD")
    }

    /// Whether its body is an XML document.
    pub(super) fn has_xml_body(&self) -> bool {
        matches!(
            self.name,
            "CompleteMultipartUpload"
                | "CreateBucket"
                | "DeleteObjects"
                | "PutBucketAcl"
                | "PutObjectAcl"
                | "PutObjectTagging"
        )
    }

    /// Whether a version 2 signature covers all its query parameters.
    pub(super) fn allows_signature_v2(&self) -> bool {
        self.target == Target::Object && !matches!(self.name, "GetObjectAttributes" | "ListParts")
    }

    fn check_parameter(&self, name: &str, value: &str) -> S3Result<()> {
        let is_supported = match name {
            // The name of the operation that the SDK intends.
            "x-id" => value == self.name,
            "list-type" => value == "2" && self.selectors.contains(&name),
            // S3 reserves the other names with this prefix for the client's own use.
            _ if name.starts_with("x-") => true,
            _ => self.selectors.contains(&name) || self.parameters.contains(&name),
        };
        if is_supported {
            return Ok(());
        }
        let shown = match name {
            "x-id" | "list-type" => format!("{name}={value}"),
            _ => name.to_owned(),
        };
        Err(s3_error!(
            NotImplemented,
            "the sub-resource or query parameter {shown:?} is not supported with {}; nothing was changed",
            self.method
        ))
    }

    fn check_header(&self, name: &str) -> S3Result<()> {
        let is_option = name.starts_with("x-amz-") || name.starts_with("if-") || name == "content-range";
        let matches = |listed: &&str| match *listed {
            CHECKSUM_VALUES => Algorithm::of_header(name).is_some(),
            prefix if prefix.ends_with('-') => name.starts_with(prefix),
            listed => listed == name,
        };
        let mut groups = self.headers.iter().chain([&COMMON, &self.selectors]);
        if !is_option || groups.any(|group| group.iter().any(matches)) {
            return Ok(());
        }
        Err(s3_error!(NotImplemented, "{} does not support {name}; omit it", self.name))
    }
}
