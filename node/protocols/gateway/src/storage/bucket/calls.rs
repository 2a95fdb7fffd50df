//! Calls of the bucket API that return JSON.

use axum::extract::Query;
use axum::http::request::Parts;
use futures::future::join_all;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::ejson::well_formed;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::Action;
use yunbase_files::transfer::user_metadata;
use yunbase_files::{FilePath, StorageError, StorageResult, address};

use super::super::actions::life_of;
use super::super::rest::PREFIX;
use super::super::{Copying, FILES_MAX, FileCalls, outage};
use super::listing::{self, Asked};
use super::route::{Place, Route, wrong_method};
use super::{check_bucket, failure_of, may_replace, rows};
use crate::bearer::Identity;
use crate::envelope::Answer;
use crate::handler::Trace;
use crate::params::wrong;
use crate::{GatewayState, operator};

/// Files of one deletion; the package sends no more.
const REMOVED_MAX: usize = 100;
/// Files that one request may ask addresses of; the package sends no more.
const SIGNED_MAX: usize = 500;

/// Carries out a call of somebody who is known.
pub(crate) async fn answer(
    state: &GatewayState,
    parts: &Parts,
    text: &str,
    identity: Identity,
    request_id: &str,
    trace: &mut Trace,
) -> Result<Answer, Failure> {
    let route = Route::parse(parts.method.as_str(), parts.uri.path())?;
    trace.name_action(route.name());
    let action = match route {
        Route::BucketChange => return Err(by_command()),
        Route::Remove(_) | Route::Copy | Route::Move | Route::SignUpload(_) => Action::DataWrite,
        _ => Action::DataRead,
    };
    let gate = operator::gate(state, parts, identity.access);
    gate.permit(action, &identity.env, request_id).await?;
    let calls = &FileCalls::of(state, parts, &identity.env, &identity.caller, &gate, request_id)?;
    let made_at_ms = || state.keys.env_created_at_ms(&identity.env);
    let data = match route {
        Route::Buckets => buckets(calls, parts, made_at_ms()).await?,
        Route::Bucket(bucket) => {
            check_bucket(calls, &bucket)?;
            let row = rows::bucket(calls, made_at_ms()).await;
            row.map_err(failure_of)?
        }
        Route::List(bucket) => {
            check_bucket(calls, &bucket)?;
            listing::list(calls, read::<Asked>(text)?).await?
        }
        Route::Info(place) => {
            check_bucket(calls, &place.bucket)?;
            let record = calls.readable(&place.path).await.map_err(failure_of)?;
            rows::info(calls, &record).map_err(failure_of)?
        }
        Route::Remove(bucket) => {
            check_bucket(calls, &bucket)?;
            remove(calls, &read(text)?).await?
        }
        Route::Copy => copy(calls, read(text)?, may_replace(parts), false).await?,
        Route::Move => copy(calls, read(text)?, may_replace(parts), true).await?,
        Route::Sign(place) => {
            check_bucket(calls, &place.bucket)?;
            let life_s = read::<Life>(text)?.seconds(calls)?;
            let signed = sign(calls, place.path.as_str(), life_s).await.map_err(failure_of)?;
            json!({ "fullSignedURL": signed })
        }
        Route::SignAll(bucket) => {
            check_bucket(calls, &bucket)?;
            sign_all(calls, &read(text)?).await?
        }
        Route::SignUpload(place) => sign_upload(calls, &place, may_replace(parts)).await?,
        // Neither gets here: the one is refused above, the other has a way of its own.
        Route::BucketChange | Route::Content(_) => return Err(wrong_method()),
    };
    Ok(Answer::of(data.to_string()))
}

fn by_command() -> Failure {
    let message = "each environment has exactly one bucket, which is created and deleted with it; use folders, set permissions with `yunbase rules set _sys.files`, or create another environment with `yunbase env create`";
    Failure::new(ErrorCode::InvalidAction, message, Retry::Never)
}

/// The members that a call needs.
fn read<T: DeserializeOwned>(text: &str) -> Result<T, Failure> {
    serde_json::from_str(&well_formed(text))
        .map_err(|error| wrong("body", &format!("the members that this call requires: {error}")))
}

/// Which buckets are asked for. One is in every order.
#[derive(Deserialize)]
struct Page {
    limit: Option<u64>,
    #[serde(default)]
    offset: u64,
    #[serde(default)]
    search: String,
}

async fn buckets(calls: &FileCalls<'_>, parts: &Parts, made_at_ms: Option<i64>) -> Result<Value, Failure> {
    let Query(page) = Query::<Page>::try_from_uri(&parts.uri)
        .map_err(|error| wrong("query string", &format!("valid parameters: {error}")))?;
    let is_asked_for = page.limit != Some(0) && page.offset == 0 && calls.scope.env.contains(&page.search);
    if !is_asked_for {
        return Ok(json!([]));
    }
    let bucket = rows::bucket(calls, made_at_ms).await.map_err(failure_of)?;
    Ok(json!([bucket]))
}

#[derive(Deserialize)]
struct Removal {
    /// Whole paths, whatever they are called.
    prefixes: Vec<String>,
}

/// Deletes files, and answers those that it has deleted: one that is not there, or that the caller may not delete, is not
/// among them. When nothing at all was deleted because the caller may not, this is what the answer says.
async fn remove(calls: &FileCalls<'_>, removal: &Removal) -> Result<Value, Failure> {
    let paths = bounded(&removal.prefixes, "prefixes", REMOVED_MAX)?;
    let mut rows = Vec::with_capacity(paths.len());
    let mut refusal = None;
    for paths in paths.chunks(FILES_MAX) {
        let outcomes = join_all(paths.iter().map(|path| remove_one(calls, path))).await;
        outage(&outcomes)?;
        for outcome in outcomes {
            match outcome {
                Ok(row) => rows.push(row),
                Err(StorageError::NotFound(_)) => {}
                Err(error) => refusal = Some(error),
            }
        }
    }
    match refusal {
        Some(error) if rows.is_empty() => Err(failure_of(error)),
        _ => Ok(Value::Array(rows)),
    }
}

async fn remove_one(calls: &FileCalls<'_>, path: &str) -> StorageResult<Value> {
    let path = FilePath::parse(path)?;
    let found = calls.door.files.stat(&calls.scope, &path).await?;
    let record = found.ok_or_else(|| StorageError::NotFound(path.to_string()))?;
    let may_read = calls.readable(&path).await.is_ok();
    calls.delete_at(&path).await?;
    match may_read {
        true => rows::removed(calls, &record),
        // A caller that can delete but not read gets back only the information that it sent.
        false => Ok(json!({ "id": calls.id_of(&path), "name": record.path })),
    }
}

/// The paths of one request, of which there are not too many.
fn bounded<'a>(paths: &'a [String], name: &str, count_max: usize) -> Result<&'a [String], Failure> {
    if paths.is_empty() || paths.len() > count_max {
        return Err(wrong(name, &format!("1 to {count_max} paths")));
    }
    Ok(paths)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CopyBody {
    bucket_id: String,
    source_key: String,
    destination_key: String,
    destination_bucket: Option<String>,
    copy_metadata: Option<bool>,
    metadata: Option<Value>,
}

/// Copies or moves a file.
async fn copy(calls: &FileCalls<'_>, body: CopyBody, overwrite: bool, remove_source: bool) -> Result<Value, Failure> {
    check_bucket(calls, &body.bucket_id)?;
    if let Some(bucket) = &body.destination_bucket {
        check_bucket(calls, bucket)?;
    }
    let metadata = match (body.copy_metadata, &body.metadata) {
        (Some(false), None) => Some(Default::default()),
        (Some(false), Some(metadata)) => Some(user_metadata(&metadata.to_string()).map_err(failure_of)?),
        _ => None,
    };
    let copying = Copying { source: body.source_key, target: body.destination_key, overwrite, remove_source, metadata };
    calls.copy(&copying).await.map_err(failure_of)?;
    if remove_source {
        return Ok(json!({ "message": "Successfully moved" }));
    }
    let key = format!("{}/{}", calls.scope.env, copying.target);
    Ok(json!({ "Key": key }))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Life {
    #[serde(default)]
    expires_in: Value,
}

impl Life {
    /// The seconds asked for. More than allowed is refused, since the answer has no place to say that there are fewer.
    fn seconds(&self, calls: &FileCalls<'_>) -> Result<u64, Failure> {
        let longest = calls.door.files.limits().download_link_life_max.as_secs();
        match life_of(&self.expires_in) {
            Ok(Some(life_s)) if (1..=longest).contains(&life_s) => Ok(life_s),
            _ => {
                let needs = format!("a number of seconds from 1 to {longest}");
                Err(wrong("expiresIn", &needs))
            }
        }
    }
}

/// An address that opens a file which the caller may read.
async fn sign(calls: &FileCalls<'_>, path: &str, life_s: u64) -> StorageResult<String> {
    let path = FilePath::parse(path)?;
    calls.readable(&path).await?;
    let (_, escaped) = calls.signed(&path, life_s)?;
    Ok(escaped)
}

#[derive(Deserialize)]
struct SignAll {
    #[serde(flatten)]
    life: Life,
    paths: Vec<String>,
}

async fn sign_all(calls: &FileCalls<'_>, body: &SignAll) -> Result<Value, Failure> {
    let life_s = body.life.seconds(calls)?;
    let paths = bounded(&body.paths, "paths", SIGNED_MAX)?;
    let mut rows = Vec::with_capacity(paths.len());
    for paths in paths.chunks(FILES_MAX) {
        let signed = join_all(paths.iter().map(|path| sign(calls, path, life_s))).await;
        outage(&signed)?;
        rows.extend(paths.iter().zip(signed).map(|(path, signed)| match signed {
            Ok(url) => json!({ "path": path, "fullSignedURL": url, "error": null }),
            Err(error) => {
                let error = error.to_string();
                json!({ "path": path, "fullSignedURL": null, "error": error })
            }
        }));
    }
    Ok(Value::Array(rows))
}

/// A token with which anybody may upload one file for a while, as the caller may now.
async fn sign_upload(calls: &FileCalls<'_>, place: &Place, overwrite: bool) -> Result<Value, Failure> {
    check_bucket(calls, &place.bucket)?;
    let ticket = calls.ticket(&place.path, overwrite, None).await;
    let token = calls.sealed(ticket.map_err(failure_of)?).await;
    let token = token.map_err(failure_of)?;
    let (origin, env) = (&calls.origin, &calls.scope.env);
    let path = address::escaped(&place.path);
    let url = format!("{origin}{PREFIX}object/upload/sign/{env}/{path}?token={token}");
    Ok(json!({ "fullURL": url, "token": token }))
}
