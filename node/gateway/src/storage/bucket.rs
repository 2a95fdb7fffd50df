//! The bucket API of `@cloudbase/js-sdk` 3: `app.storage.from(bucket)` and `app.storage.listBuckets()` and its kin.
//!
//! An environment has one bucket, which has its name. It comes and goes with the environment, so nobody makes, changes or
//! deletes one here, and a request that names another is refused rather than answered as if that were empty. Who may do
//! what with which file is decided by [`FileCalls`](super::FileCalls), as for all other doors.
//!
//! | file | owns |
//! |---|---|
//! | `route` | what a method and a path mean |
//! | `calls` | calls that are answered with JSON |
//! | `listing` | lists of files |
//! | `rows` | files and the bucket as the package reads them |
//! | `content` | requests that carry content, or are answered with it |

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
    Err(Failure::new(
        ErrorCode::StorageBucketNotExist,
        message,
        Retry::Never,
    ))
}

/// What went wrong with a file as the failure of the request, with the codes that the clients of the REST know.
fn failure_of(error: StorageError) -> Failure {
    match super::rest::code_of(&error) {
        Some(code) => Failure::new(code, error.to_string(), error.retry()),
        None => error.into(),
    }
}

/// Whether the request lets a file be replaced.
fn may_replace(parts: &Parts) -> bool {
    let said = parts.headers.get(UPSERT);
    said.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"))
}
