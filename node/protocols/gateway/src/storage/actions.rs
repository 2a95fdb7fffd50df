//! `storage.*`: the file actions. Each response has one entry per file.
//!
//! Client versions use the same parameter names with different capitalization, so all spellings are accepted.

use axum::http::request::Parts;
use futures::future::join_all;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use yunbase_auth::operators::gate::Gate;
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::ejson::well_formed;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::Action;
use yunbase_files::links::Viewer;
use yunbase_files::{StorageError, StorageResult, sharing};

use super::{Copying, FILES_MAX, FileCalls, authority, outage};
use crate::GatewayState;
use crate::actions::{self, CallContext};
use crate::envelope::Answer;
use crate::params::{Params, wrong};

const UPLOAD: &str = "storage.getUploadMetadata";
const LINK: &str = "storage.batchGetDownloadUrl";
const DELETE: &str = "storage.batchDeleteFile";
const COPY: &str = "storage.batchCopyFile";
const AUTHORITY: &str = "storage.getFileAuthority";
const VIEW_TOKEN: &str = "storage.getViewToken";

/// How long a view token is valid, in seconds: as long as an access token.
const VIEW_TOKEN_LIFE_S: i64 = 7200;

/// The code of a file with which all went well.
const SUCCESS: &str = "SUCCESS";

/// Whether an action is about files.
pub(crate) fn is_action(name: &str) -> bool {
    name.starts_with("storage.")
}

/// Carries out the action named `name`.
pub(crate) async fn dispatch(
    state: &GatewayState,
    parts: &Parts,
    gate: &Gate,
    name: &str,
    params: &Params<'_>,
    context: &CallContext<'_>,
) -> Result<Answer, Failure> {
    let action = match name {
        LINK | AUTHORITY | VIEW_TOKEN => Action::DataRead,
        UPLOAD | DELETE | COPY => Action::DataWrite,
        _ => return Err(actions::unknown(name)),
    };
    gate.permit(action, &context.env, context.request_id).await?;
    let calls = FileCalls::of(state, parts, &context.env, &context.caller, gate, context.request_id)?;
    let data = match name {
        UPLOAD => upload(&calls, params).await?,
        LINK => links(&calls, params).await?,
        DELETE => deletions(&calls, params).await?,
        COPY => copies(&calls, params).await?,
        VIEW_TOKEN => view_token(&calls, params).await?,
        _ => authority::answer(&calls, params).await?,
    };
    Ok(Answer::of(data.to_string()))
}

/// What an app needs to turn file ids into URLs by itself.
async fn view_token(calls: &FileCalls<'_>, params: &Params<'_>) -> Result<Value, Failure> {
    let Caller::User(user) = calls.caller else {
        let message = "view tokens are for end users; with a key, use getTempFileURL";
        return Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never));
    };
    let env = &calls.scope.env;
    let viewer = Viewer { env: env.clone(), user: (**user).clone(), until_s: calls.now_s + VIEW_TOKEN_LIFE_S };
    let is_public = calls.door.access.is_public(&calls.scope).await?;
    let signs_paths = params.flag("signs")?.unwrap_or(false);
    let (token, token_key) = match is_public {
        true => (String::new(), None),
        false => sharing::view_token(calls.door, &viewer, signs_paths)?.ok_or_else(super::no_files)?,
    };
    let aliases = calls.keys.aliases_of(env);
    let mut grant = json!({ "env": env, "aliases": aliases, "token": token, "expiresIn": VIEW_TOKEN_LIFE_S });
    if let Some(key) = token_key {
        grant["key"] = json!(key);
    }
    let key = sharing::view_key(calls.door, &calls.scope, user, is_public, calls.now_s);
    // The token is enough to show files, for example while a full disk refuses the environment's first key.
    if let Ok(Some(key)) = Box::pin(key).await {
        let url = sharing::files_url(calls.door, env).unwrap_or_default();
        grant["shared"] = json!({ "key": key.words, "url": url, "except": key.private_paths });
    }
    Ok(grant)
}

async fn upload(calls: &FileCalls<'_>, params: &Params<'_>) -> Result<Value, Failure> {
    let path = params.text("path")?.ok_or_else(|| wrong("path", "the destination path of the file"))?;
    let content_type = content_type_of(params.raw("headers"));
    let upload = calls.upload(&path, content_type).await?;
    Ok(json!({
        "url": upload.url,
        // Both, since some platforms let an app send only one of the headers.
        "token": upload.ticket,
        "authorization": upload.ticket,
        "fileId": upload.id,
        // Travels in a header, so it is no name of a file. Nobody looks at it.
        "cosFileId": calls.scope.request_id,
        "download_url": upload.download.0,
    }))
}

/// The media type among headers that a client announces: texts, or lists of them.
pub(super) fn content_type_of(headers: Option<&str>) -> Option<String> {
    let headers: Map<String, Value> = serde_json::from_str(headers?).ok()?;
    let (_, value) = headers.iter().find(|(name, _)| name.eq_ignore_ascii_case("content-type"))?;
    let text = match value {
        Value::Array(several) => several.first()?.as_str()?,
        other => other.as_str()?,
    };
    Some(text.to_owned()).filter(|text| !text.is_empty())
}

/// A file that an address is wanted of: its id, or with more to say.
#[derive(Deserialize)]
#[serde(untagged)]
enum Wanted {
    Id(String),
    File {
        #[serde(alias = "fileID", alias = "fileId", alias = "file_id")]
        fileid: String,
        #[serde(default, alias = "maxAge")]
        max_age: Value,
    },
}

impl Wanted {
    fn id(&self) -> &str {
        match self {
            Self::Id(id) | Self::File { fileid: id, .. } => id,
        }
    }

    /// The life asked for, in seconds.
    fn life_s(&self) -> StorageResult<Option<u64>> {
        match self {
            Self::Id(_) => Ok(None),
            Self::File { max_age, .. } => life_of(max_age),
        }
    }
}

/// A number of seconds, also as text; nothing is as good as zero.
pub(super) fn life_of(value: &Value) -> StorageResult<Option<u64>> {
    let number = match value {
        Value::Null => return Ok(None),
        Value::Number(number) => number.as_f64(),
        Value::String(text) if text.is_empty() => return Ok(None),
        Value::String(text) => text.trim().parse().ok(),
        _ => None,
    };
    match number {
        Some(number) if number.is_finite() && number >= 0.0 => Ok(Some(number.ceil() as u64)),
        _ => Err(StorageError::Invalid("`max_age` must be a non-negative number of seconds".to_owned())),
    }
}

async fn links(calls: &FileCalls<'_>, params: &Params<'_>) -> Result<Value, Failure> {
    let wanted: Vec<Wanted> = list(params, &["file_list", "fileList"])?;
    let lives: Vec<StorageResult<Option<u64>>> = wanted.iter().map(Wanted::life_s).collect();
    let unsaid = |life: &StorageResult<Option<u64>>| matches!(life, Ok(None | Some(0)));
    let default = &match lives.iter().any(unsaid) {
        true => calls.default_life().await?,
        false => super::DefaultLife::Usual,
    };
    let opened =
        join_all(wanted.iter().zip(lives).map(|(one, life)| async move { calls.link(one.id(), life?, default).await }))
            .await;
    outage(&opened)?;
    let rows = wanted.iter().zip(&opened).map(|(one, outcome)| {
        let id = one.id();
        match outcome {
            Ok(link) => json!({
                "fileid": id, "fileID": id, "code": SUCCESS,
                "tempFileURL": link.url, "download_url": link.url, "maxAge": link.life_s,
            }),
            Err(error) => failed(json!({ "fileid": id, "fileID": id, "tempFileURL": "", "download_url": "" }), error),
        }
    });
    let mut answer = json!({ "download_list": rows.collect::<Vec<_>>() });
    // The Mini Program client uses no other host than its own, unless it is this one.
    if let Some(url) = sharing::files_url(calls.door, &calls.scope.env) {
        answer["filesUrl"] = Value::from(url);
    }
    Ok(answer)
}

async fn deletions(calls: &FileCalls<'_>, params: &Params<'_>) -> Result<Value, Failure> {
    let names = ["fileid_list", "fileIdList", "fileIDList", "file_list", "fileList"];
    let ids: Vec<Wanted> = list(params, &names)?;
    let outcomes = join_all(ids.iter().map(|one| calls.delete(one.id()))).await;
    let rows = ids.iter().zip(&outcomes).map(|(one, outcome)| {
        let row = json!({ "fileID": one.id() });
        match outcome {
            Ok(()) => succeeded(row),
            Err(error) => failed(row, error),
        }
    });
    Ok(json!({ "delete_list": rows.collect::<Vec<_>>() }))
}

/// A copy as clients ask for it.
#[derive(Deserialize)]
pub(super) struct CopyMember {
    #[serde(alias = "srcPath")]
    src_path: String,
    #[serde(alias = "dstPath")]
    dst_path: String,
    #[serde(default)]
    overwrite: Option<bool>,
    #[serde(default, alias = "removeOriginal")]
    remove_original: Option<bool>,
}

impl From<CopyMember> for Copying {
    fn from(member: CopyMember) -> Self {
        Self {
            source: member.src_path,
            target: member.dst_path,
            // As the clients document it.
            overwrite: member.overwrite.unwrap_or(true),
            remove_source: member.remove_original.unwrap_or(false),
            metadata: None,
        }
    }
}

async fn copies(calls: &FileCalls<'_>, params: &Params<'_>) -> Result<Value, Failure> {
    let members: Vec<CopyMember> = list(params, &["file_list", "fileList"])?;
    let mut rows = Vec::with_capacity(members.len());
    // In their order: one may copy what another has made.
    for member in members {
        let copying = Copying::from(member);
        rows.push(match calls.copy(&copying).await {
            Ok(id) => succeeded(json!({ "fileId": id, "fileID": id })),
            Err(error) => failed(json!({ "fileId": "", "fileID": "" }), &error),
        });
    }
    Ok(json!({ "copy_list": rows }))
}

/// The list of files in the first of `names` that is there.
pub(super) fn list<T: DeserializeOwned>(params: &Params<'_>, names: &[&str]) -> Result<Vec<T>, Failure> {
    let found = names.iter().find_map(|name| params.raw(name).map(|raw| (*name, raw)));
    let needs = format!("a list of 1 to {FILES_MAX} files");
    let Some((name, raw)) = found else {
        return Err(wrong(names.first().copied().unwrap_or_default(), &needs));
    };
    let listed: Vec<T> =
        serde_json::from_str(&well_formed(raw)).map_err(|error| wrong(name, &format!("{needs}: {error}")))?;
    if listed.is_empty() || listed.len() > FILES_MAX {
        return Err(wrong(name, &needs));
    }
    Ok(listed)
}

pub(super) fn succeeded(mut row: Value) -> Value {
    row["code"] = Value::from(SUCCESS);
    row
}

pub(super) fn failed(mut row: Value, error: &StorageError) -> Value {
    row["code"] = Value::from(error.code());
    row["message"] = Value::from(error.to_string());
    row
}
