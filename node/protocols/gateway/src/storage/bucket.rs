//! The bucket API of `@cloudbase/js-sdk` 3: `app.storage.from(bucket)`, `app.storage.listBuckets()` and related calls.
//!
//! An environment has one bucket, with the same name. The bucket is created and deleted with the environment, so this API
//! cannot create, change or delete buckets. A request for any other bucket is rejected instead of being treated as a
//! request for an empty one. [`FileCalls`](super::FileCalls) checks file permissions, as for all other endpoints.
//!
//! | module | purpose |
//! |---|---|
//! | `route` | routing by method and path |
//! | `calls` | calls that return JSON |
//! | `listing` | file listings |
//! | `rows` | files and the bucket in the format of the SDK |
//! | `content` | requests that upload or download content |

#[cfg(test)]
mod bucket_test;
mod calls;
mod content;
mod listing;
mod route;
mod rows;

use axum::http::request::Parts;

pub(super) use calls::answer;
pub(crate) use content::{admit, is_content};
pub(super) use route::is_part;

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_files::StorageError;

use super::FileCalls;

/// Allows a file that is there to be replaced.
const UPSERT: &str = "x-upsert";

/// Refuses every bucket but that of the environment.
fn check_bucket(calls: &FileCalls<'_>, bucket: &str) -> Result<(), Failure> {
    let env = &calls.scope.env;
    if bucket == env {
        return Ok(());
    }
    let shown: String = bucket.chars().take(64).collect();
    let message = format!(
        "bucket `{shown}` does not exist: each environment has one bucket, so use `from(\"{env}\")` and a folder for each kind of file"
    );
    Err(Failure::new(ErrorCode::StorageBucketNotExist, message, Retry::Never))
}

/// What went wrong with a file as the failure of the request, with the codes that the clients of the REST know.
fn failure_of(error: StorageError) -> Failure {
    match super::rest::code_of(&error) {
        Some(code) => Failure { code: code.into(), ..error.into() },
        None => error.into(),
    }
}

/// Whether the request lets a file be replaced.
fn may_replace(parts: &Parts) -> bool {
    let said = parts.headers.get(UPSERT);
    said.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"))
}
