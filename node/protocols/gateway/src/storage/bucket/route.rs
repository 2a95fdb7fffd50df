//! Routes the requests under `/v1/storages/bucket` and `/v1/storages/object` by method and path.
//!
//! For a bucket named `info`, `object/{bucket}/{name}` is indistinguishable from `object/info/…`. The SDK sends both;
//! here, as there, the keyword takes precedence.

use percent_encoding::percent_decode_str;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_files::FilePath;

use super::super::rest::PREFIX;
use super::failure_of;
use crate::params::wrong;

/// A file of a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) bucket: String,
    pub(super) path: FilePath,
}

/// A request of the bucket API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Route {
    Buckets,
    Bucket(String),
    /// To make, change or delete a bucket.
    BucketChange,
    List(String),
    Info(Place),
    Remove(String),
    Copy,
    Move,
    Sign(Place),
    SignAll(String),
    /// A token to upload with.
    SignUpload(Place),
    Content(Content),
}

/// A request that carries content, or is answered with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Content {
    Upload(Place),
    /// With a token instead of credentials.
    SignedUpload(Place),
    Download(Place),
    /// Without any credentials.
    PublicDownload(Place),
}

/// Whether a path belongs to the bucket API.
pub(crate) fn is_part(path: &str) -> bool {
    let rest = path.strip_prefix(PREFIX).unwrap_or_default();
    ["bucket", "object"].contains(&rest.split('/').next().unwrap_or_default())
}

impl Route {
    /// What a method and a path mean.
    pub(super) fn parse(method: &str, path: &str) -> Result<Self, Failure> {
        let rest = path.strip_prefix(PREFIX).unwrap_or_default();
        match rest.split_once('/').unwrap_or((rest, "")) {
            ("bucket", "") if method == "GET" => Ok(Self::Buckets),
            ("bucket", id) if method == "GET" => Ok(Self::Bucket(name(id)?)),
            ("bucket", _) if ["POST", "PUT", "DELETE"].contains(&method) => Ok(Self::BucketChange),
            ("object", rest) => Self::parse_object(method, rest),
            _ => Err(wrong_method()),
        }
    }

    fn parse_object(method: &str, rest: &str) -> Result<Self, Failure> {
        let (first, after) = rest.split_once('/').unwrap_or((rest, ""));
        if first == "upload"
            && let Some(signed) = after.strip_prefix("sign/")
        {
            return match method {
                "POST" => Ok(Self::SignUpload(place(signed)?)),
                "PUT" => Ok(Self::Content(Content::SignedUpload(place(signed)?))),
                _ => Err(wrong_method()),
            };
        }
        Ok(match (method, first) {
            ("POST", "list") => Self::List(name(after)?),
            ("POST", "copy") if after.is_empty() => Self::Copy,
            ("POST", "move") if after.is_empty() => Self::Move,
            ("POST", "sign") if !after.contains('/') => Self::SignAll(name(after)?),
            ("POST", "sign") => Self::Sign(place(after)?),
            ("GET", "info") => Self::Info(place(after)?),
            ("GET" | "HEAD", "public") => Self::Content(Content::PublicDownload(place(after)?)),
            ("GET" | "HEAD", _) => Self::Content(Content::Download(place(rest)?)),
            ("POST" | "PUT", _) => Self::Content(Content::Upload(place(rest)?)),
            ("DELETE", _) if after.is_empty() => Self::Remove(name(first)?),
            _ => return Err(wrong_method()),
        })
    }

    /// For the access log.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Buckets => "storage.listBuckets",
            Self::Bucket(_) => "storage.getBucket",
            Self::BucketChange => "storage.changeBucket",
            Self::List(_) => "storage.listObjects",
            Self::Info(_) => "storage.getObjectInfo",
            Self::Remove(_) => "storage.removeObjects",
            Self::Copy => "storage.copyObject",
            Self::Move => "storage.moveObject",
            Self::Sign(_) | Self::SignAll(_) => "storage.signObjects",
            Self::SignUpload(_) => "storage.signUpload",
            Self::Content(Content::Upload(_)) => "storage.uploadObject",
            Self::Content(Content::SignedUpload(_)) => "storage.uploadSignedObject",
            Self::Content(Content::Download(_)) => "storage.downloadObject",
            Self::Content(Content::PublicDownload(_)) => "storage.downloadPublicObject",
        }
    }
}

pub(super) fn wrong_method() -> Failure {
    let message = "the bucket API has no endpoint with this method and path";
    Failure::new(ErrorCode::MethodNotAllowed, message, Retry::Never)
}

/// A part of a path without its escapes.
fn name(escaped: &str) -> Result<String, Failure> {
    let text = percent_decode_str(escaped).decode_utf8();
    let text = text.map_err(|_| wrong("URL path", "percent-encoded UTF-8"))?;
    if text.is_empty() {
        return Err(wrong("URL path", "a bucket name"));
    }
    Ok(text.into_owned())
}

fn place(escaped: &str) -> Result<Place, Failure> {
    let (bucket, path) = escaped.split_once('/').unwrap_or((escaped, ""));
    let needs = || wrong("URL path", "a file name after the bucket name");
    let path = name(path).map_err(|_| needs())?;
    Ok(Place { bucket: name(bucket)?, path: FilePath::parse(&path).map_err(failure_of)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(method: &str, path: &str) -> Result<Route, String> {
        let route = Route::parse(method, &format!("{PREFIX}{path}"));
        route.map_err(|failure| failure.code.into_owned())
    }

    #[test]
    fn methods_and_paths_mean_calls() {
        let place = |path: &str| Place { bucket: "b".to_owned(), path: FilePath::parse(path).unwrap() };
        let bucket = || "b".to_owned();
        for (method, path, route) in [
            ("GET", "bucket/", Route::Buckets),
            ("GET", "bucket", Route::Buckets),
            ("GET", "bucket/b", Route::Bucket(bucket())),
            ("POST", "bucket/", Route::BucketChange),
            ("PUT", "bucket/b", Route::BucketChange),
            ("DELETE", "bucket/b", Route::BucketChange),
            ("POST", "object/list/b", Route::List(bucket())),
            ("GET", "object/info/b/a/c", Route::Info(place("a/c"))),
            ("DELETE", "object/b", Route::Remove(bucket())),
            ("POST", "object/copy", Route::Copy),
            ("POST", "object/move", Route::Move),
            ("POST", "object/sign/b", Route::SignAll(bucket())),
            ("POST", "object/sign/b/a", Route::Sign(place("a"))),
            ("POST", "object/upload/sign/b/a", Route::SignUpload(place("a"))),
        ] {
            assert_eq!(parse(method, path), Ok(route), "{method} {path}");
        }
        for (method, path, content) in [
            ("PUT", "object/upload/sign/b/a", Content::SignedUpload(place("a"))),
            ("POST", "object/b/a%20%2525", Content::Upload(place("a %25"))),
            ("PUT", "object/b/list/c", Content::Upload(place("list/c"))),
            ("GET", "object/b/a", Content::Download(place("a"))),
            ("HEAD", "object/b/a", Content::Download(place("a"))),
            ("GET", "object/public/b/a", Content::PublicDownload(place("a"))),
        ] {
            let route = Route::Content(content);
            assert_eq!(parse(method, path), Ok(route), "{method} {path}");
        }
    }

    #[test]
    fn what_names_nothing_is_refused() {
        for (method, path, code) in [
            ("PATCH", "bucket/b", "METHOD_NOT_ALLOWED"),
            ("DELETE", "object/b/a", "METHOD_NOT_ALLOWED"),
            ("GET", "object/b", "INVALID_PARAM"),
            ("GET", "object/b/", "INVALID_PARAM"),
            ("GET", "object/b/a%2F..%2Fb", "INVALID_PARAM"),
            ("GET", "object/b/%ff", "INVALID_PARAM"),
            ("POST", "object/list/", "INVALID_PARAM"),
            ("DELETE", "object/", "INVALID_PARAM"),
        ] {
            assert_eq!(parse(method, path), Err(code.to_owned()), "{method} {path}");
        }
    }

    #[test]
    fn the_bucket_api_has_two_families_of_paths() {
        for (path, part) in [
            ("bucket", true),
            ("bucket/", true),
            ("object/b/a", true),
            ("objects/b", false),
            ("delete-objects", false),
            ("", false),
        ] {
            assert_eq!(is_part(&format!("{PREFIX}{path}")), part, "{path}");
        }
    }
}
