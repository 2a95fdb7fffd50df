//! One cacheable URL for each file that every user may read: the environment's host for files, and view links.
//!
//! A Mini Program's view turns a file id into a URL without asking the server, so the client signs the path itself, with a
//! [`ViewKey`] that is the same for all users. A view link reveals nothing about the links of other paths. The key outlasts
//! the session that it was given to, so it changes every [`PERIOD_S`], and only those get it who could become users again at
//! will. As with lasting links, the rules are checked at every download.

use bson::doc;
use subtle::ConstantTimeEq as _;
use yunbase_base::call::{EndUser, LoginType};
use yunbase_base::collections::FILES;
use yunbase_base::system_store::Scope;

use crate::error::{StorageError, StorageResult};
use crate::file_service::FileService;
use crate::lasting::{LastingLinks, VerifiedLink};
use crate::links::Viewer;
use crate::metadata::ACL;
use crate::path::FilePath;
use crate::record::FileRecord;

/// The query parameter with the signature of a view link.
pub(crate) const VIEW_SIGNATURE: &str = "view";

/// How long the view links of an environment stay the same.
const PERIOD_S: i64 = 30 * 86_400;
/// How long a view link is accepted after its period.
const GRACE_S: i64 = 86_400;
/// How far ahead the clock of the node that issued a key may be.
const SKEW_S: i64 = 3600;
pub(crate) const SIGNATURE_DIGITS: usize = 32;
/// A user with more private files gets no key.
const PRIVATE_FILES_MAX: usize = 32;

pub(crate) const NEEDS_SIGNING_CLIENT: &str = "this needs a view token that signs each path; replace wx-cloud.js and wx-cloud.wxs in the app, or pass `signs` to storage.getViewToken";

/// A view token and its key, if it has one.
pub type ViewToken = (String, Option<Vec<u32>>);

/// What a client needs to make view links.
#[non_exhaustive]
pub struct ViewKey {
    /// The BLAKE3 key for paths, as little-endian words.
    pub words: Vec<u32>,
    /// The user's private files, which no view link opens.
    pub private_paths: Vec<String>,
}

/// The policy setting `files_url` of `env`, if it is set.
pub fn files_url(service: &FileService, env: &str) -> Option<String> {
    let policy = service.files.inner().map.policy(env)?;
    policy.files_url().map(str::to_owned)
}

/// The query of the lasting link to `record`, if the environment has a host for files and every user may read this file.
pub async fn hosted_query(service: &FileService, scope: &Scope, record: &FileRecord) -> StorageResult<Option<String>> {
    if files_url(service, &scope.env).is_none() {
        return Ok(None);
    }
    let rules = service.access.rules(scope).await?;
    if !service.access.is_for_everyone(scope, &rules, record).await? {
        return Ok(None);
    }
    let links = LastingLinks::read_or_create(service, scope).await?;
    Ok(Some(links.query(record)))
}

/// A view token, and the key that its holder must sign paths with if it has one. `None` until the node knows its cluster.
///
/// Whoever gets a URL has its token. One without a key therefore opens only what a stranger could read by signing in.
pub fn view_token(service: &FileService, viewer: &Viewer, signs_paths: bool) -> StorageResult<Option<ViewToken>> {
    if signs_paths {
        return Ok(service.links.issue_keyed_viewer(viewer).map(|(token, key)| (token, Some(words_of(&key)))));
    }
    if !matches!(viewer.user.login_type, LoginType::Wechat | LoginType::Anonymous) {
        return Err(StorageError::Denied(NEEDS_SIGNING_CLIENT.to_owned()));
    }
    Ok(service.links.issue_common_viewer(viewer).map(|token| (token, None)))
}

fn words_of(key: &[u8; 32]) -> Vec<u32> {
    key.as_chunks::<4>().0.iter().map(|word| u32::from_le_bytes(*word)).collect()
}

/// Whether `text` is the signature that a client makes for `path` with `key`.
pub(crate) fn is_signature_of(key: &[u8; 32], path: &str, text: &str) -> bool {
    let digits = blake3::keyed_hash(key, path.as_bytes()).to_hex();
    bool::from(digits.as_bytes()[..SIGNATURE_DIGITS].ct_eq(text.as_bytes()))
}

/// The key for the views of `user`; `None` if they must use the view token or plain URLs.
pub async fn view_key(
    service: &FileService,
    scope: &Scope,
    user: &EndUser,
    is_public: bool,
    now_s: i64,
) -> StorageResult<Option<ViewKey>> {
    let is_wanted = match is_public {
        // Plain URLs are already the same for all users.
        true => files_url(service, &scope.env).is_some(),
        // A publishable key can be revoked, and other accounts may be hard to get.
        false => user.login_type == LoginType::Wechat,
    };
    if !is_wanted {
        return Ok(None);
    }
    let Some(links) = LastingLinks::open_or_create(service, scope).await? else {
        return Ok(None);
    };
    let mut filter = doc! { "_openid": &user.openid };
    filter.insert(format!("metadata.{ACL}"), doc! { "$exists": true });
    let (store, limit) = (&service.files.inner().store, PRIVATE_FILES_MAX + 1);
    let private = store.page::<FileRecord>(scope, FILES, filter, &["content"], Vec::new(), limit);
    let private = private.await?.records;
    if private.len() > PRIVATE_FILES_MAX {
        return Ok(None);
    }
    Ok(Some(ViewKey {
        words: words_of(&key_at(&links, &scope.env, now_s)),
        private_paths: private.into_iter().map(|record| record.path).collect(),
    }))
}

/// `None` unless `text` is the value of [`VIEW_SIGNATURE`] in a current view link to `path`.
pub(crate) fn verify_view(
    links: &LastingLinks,
    env: &str,
    path: &FilePath,
    text: &str,
    now_s: i64,
) -> Option<VerifiedLink> {
    let is_signed_at = |at_s: i64| is_signature_of(&key_at(links, env, at_s), path.as_str(), text);
    (is_signed_at(now_s + SKEW_S) || is_signed_at(now_s - GRACE_S)).then(VerifiedLink::without_owner)
}

/// Depends on the name of the environment, because a restored copy has the same lasting links and other users.
fn key_at(links: &LastingLinks, env: &str, at_s: i64) -> [u8; 32] {
    let period = at_s.div_euclid(PERIOD_S);
    links.derive("yunbase view link key v1", &format!("{env}/{period}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Stage;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_view_link_opens_one_path_of_one_environment_for_its_period() {
        let stage = Stage::new().await;
        let scope = Stage::scope("demo");
        let links = LastingLinks::read_or_create(&stage.door, &scope).await;
        let links = links.unwrap();
        let (start, end) = (700 * PERIOD_S, 701 * PERIOD_S);
        let hash = blake3::keyed_hash(&key_at(&links, "demo", start), b"a.png").to_hex();
        let opens = |env: &str, path: &str, digits: usize, now_s: i64| {
            let path = FilePath::parse(path).unwrap();
            verify_view(&links, env, &path, &hash[..digits], now_s).is_some()
        };
        for now_s in [start - SKEW_S, start, end - 1, end + GRACE_S - 1] {
            assert!(opens("demo", "a.png", 32, now_s), "{now_s}");
        }
        for now_s in [start - SKEW_S - 1, end + GRACE_S] {
            assert!(!opens("demo", "a.png", 32, now_s), "{now_s}");
        }
        assert!(!opens("demo", "b.png", 32, start));
        assert!(!opens("copy", "a.png", 32, start));
        assert!(!opens("demo", "a.png", 31, start) && !opens("demo", "a.png", 0, start));
    }
}
