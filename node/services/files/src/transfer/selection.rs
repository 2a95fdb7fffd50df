//! Chooses between a file and its thumbnail, and evaluates the conditions of a download against that choice.

use axum::http::header;
use axum::http::request::Parts;

use super::TransferState;
use super::conditions::{Validators, Verdict};
use super::thumbnails::{self, Audience, Thumbnail};
use crate::error::{StorageError, StorageResult};
use crate::record::FileRecord;

/// What a request gets: the file or a thumbnail of it.
pub(super) struct Selected {
    pub(super) validators: Validators,
    pub(super) verdict: Verdict,
    pub(super) is_original: bool,
    /// Present only if it is to be sent.
    pub(super) thumbnail: Option<Thumbnail>,
}

/// The caller must be allowed to read the file itself, because `ignore-error` falls back to it.
pub(super) async fn select(
    state: &TransferState,
    parts: &Parts,
    record: &FileRecord,
    audience: Audience,
) -> StorageResult<Selected> {
    let mut validators = Validators::of(record);
    let original = |validators: Validators| Selected {
        verdict: validators.judge(&parts.headers),
        validators,
        is_original: true,
        thumbnail: None,
    };
    let Some(recipe) = thumbnails::recipe_of(parts.uri.query().unwrap_or_default())? else {
        return Ok(original(validators));
    };
    let key = thumbnails::key_of(record, &recipe);
    validators.etag = format!("\"{:.32}\"", key.to_hex().as_str());
    let verdict = match validators.judge(&parts.headers) {
        // The file's date does not show which version rendered the caller's copy.
        Verdict::NotModified if !parts.headers.contains_key(header::IF_NONE_MATCH) => Verdict::Go,
        verdict => verdict,
    };
    let mut thumbnail = None;
    if verdict == Verdict::Go {
        let files = &state.door.files;
        match Box::pin(state.thumbnails.get(files, record, (&recipe, key), audience)).await {
            Err(StorageError::Invalid(_)) if recipe.ignores_errors() => {
                return Ok(original(Validators::of(record)));
            }
            made => thumbnail = Some(made?),
        }
    }
    Ok(Selected { validators, verdict, is_original: false, thumbnail })
}
