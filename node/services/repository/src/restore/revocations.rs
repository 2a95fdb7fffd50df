//! Applies the revocations from after the restored moment that only the repository knows, because the original is lost, purged
//! or rolled back.
//!
//! The end of the backup's timeline stands in for the present. No access that it has added is taken, because the moment may have
//! been chosen to precede a break-in.

use std::collections::HashMap;

use bson::{Bson, Document, RawDocument, rawdoc};
use bytes::Bytes;
use futures::TryStreamExt as _;
use yunbase_base::collections::SESSIONS;
use yunbase_base::state::{self, BANS, REMOVED_USERS};
use yunbase_docdb_core::manage::restore_area;

use super::bans::{Returning, records_of_ban};
use super::losses::Losses;
use super::lost::OPERATOR_LINKS;
use super::notes::{OLD_CREDENTIALS, Settings, USERS, documents_of, text_of};
use super::{Restore, settings_at};
use crate::chain::Chain;
use crate::error::Result;
use crate::format::{Item, Kind};
use crate::inventory::Inventory;
use crate::timeline;

/// A field of a restored user who unlinked the WeChat account after the moment. The node moves the documents, and removes it.
pub const GAVE_UP_OPENID: &str = "gave_up_openid";
pub(super) const IDENTITIES: &str = "_sys.identities";
pub(super) const VERSION: &str = "credential_version";

/// The documents of some collections, by collection and id.
pub(super) type Latest = HashMap<&'static str, HashMap<String, Vec<u8>>>;

pub(super) async fn read(chain: &Chain, collections: &[&'static str]) -> Result<Latest> {
    let (base, mut latest) = (chain.base().await?, Latest::new());
    for name in collections {
        let documents = documents_of(chain, &base, name).await?.into_iter();
        latest.insert(name, documents.filter_map(|one| Some((text_of(&one, "_id")?, one))).collect());
    }
    let mut segments = chain.read(chain.links().await?);
    while let Some(events) = segments.try_next().await? {
        for event in events {
            match (latest.get_mut(&*event.collection), event.kind) {
                (Some(documents), Kind::Put(Item { document, .. })) => {
                    documents.extend(text_of(&document, "_id").map(|id| (id, document.into_vec())));
                }
                (Some(documents), Kind::Remove(id)) => {
                    drop(documents.remove(&text_of(&id, "").unwrap_or_default()));
                }
                _ => {}
            }
        }
    }
    Ok(latest)
}

pub(super) fn parsed(bytes: &[u8]) -> Option<Document> {
    RawDocument::from_bytes(bytes).and_then(Document::try_from).ok()
}

pub(super) fn put(document: Vec<u8>) -> Kind {
    Kind::Put(Item { document: document.into(), contents: Vec::new() })
}

/// Gives a user or an operator the password and the disabling of `later`.
pub(super) fn revoke(account: &mut Document, later: &Document) {
    let version = |one: &Document| one.get_i64(VERSION).unwrap_or(0);
    if version(later) > version(account) {
        account.insert(VERSION, version(later));
        match later.get_str("password") {
            Ok(password) => account.insert("password", password),
            Err(_) => account.remove("password"),
        };
    }
    if later.get_bool("disabled").unwrap_or(false) {
        account.insert("disabled", true);
    }
}

/// Whether the record of a user, or of a deleted one, has `openid`.
fn has_openid(later: &Document, openid: &str) -> bool {
    match later.get_array("owners") {
        Ok(owners) => owners.iter().any(|owner| owner.as_str() == Some(openid)),
        Err(_) => later.get_str("openid").is_ok_and(|own| own == openid),
    }
}

/// What to write in place of a restored document, if anything.
fn revoked(latest: &Latest, collection: &str, document: &[u8]) -> Option<Kind> {
    let id = text_of(document, "_id")?;
    let find = |collection: &str, id: &str| latest.get(collection)?.get(id);
    let removal = || Kind::Remove(rawdoc! { "": id.as_str() }.into_bytes().into());
    match collection {
        USERS => {
            let later = parsed(find(USERS, &id).or(find(REMOVED_USERS, &id))?)?;
            let mut user = parsed(document)?;
            revoke(&mut user, &later);
            if find(USERS, &id).is_none() && !later.contains_key("returns_enabled") {
                user.insert("disabled", true);
            }
            if text_of(document, "openid").is_some_and(|openid| !has_openid(&later, &openid)) {
                user.insert(GAVE_UP_OPENID, true);
            }
            Some(put(user.to_vec().ok().filter(|bytes| bytes != document)?))
        }
        IDENTITIES => {
            let uid = text_of(document, "uid")?;
            let later_uid = find(IDENTITIES, &id).and_then(|later| text_of(later, "uid"));
            if find(USERS, &uid).is_some() {
                return (later_uid != Some(uid)).then(removal);
            }
            // A deleted user returns with all identities, except those of a WeChat account that was unlinked before.
            let removed = parsed(find(REMOVED_USERS, &uid)?)?;
            let is_unlinked = match id.split_once(':')?.0 {
                "wechat" => !has_openid(&removed, &text_of(document, "provider_user_id")?),
                // The uid is always one of the owners.
                "wechat_union" => removed.get_array("owners").ok()?.len() == 1,
                _ => false,
            };
            is_unlinked.then(removal)
        }
        // Clients have the later refresh token of a session.
        _ => match find(collection, &id) {
            // An openid that the user has linked since may be another's in the restored data.
            Some(later) if collection == SESSIONS && later != document => {
                let mut session = parsed(later)?;
                session.extend(text_of(document, "openid").map(|openid| ("openid".to_owned(), Bson::String(openid))));
                Some(put(session.to_vec().ok()?))
            }
            Some(later) => (later != document).then(|| put(later.clone())),
            None => Some(removal()),
        },
    }
}

/// The disabled users, by uid.
fn disabled_users(latest: &Latest) -> HashMap<String, Document> {
    let users = latest.get(USERS).into_iter().flatten();
    users
        .filter_map(|(uid, user)| Some((uid.clone(), parsed(user)?)))
        .filter(|(_, user)| user.get_bool("disabled").unwrap_or(false))
        .collect()
}

/// What to write for the disabled users whom the restored moment lacks.
fn bans(
    latest: &Latest,
    users: &HashMap<String, Document>,
    returning: &Returning,
    plan: &str,
) -> Vec<(&'static str, Kind)> {
    let all = latest.get(IDENTITIES).into_iter().flat_map(HashMap::values);
    let identities: Vec<Document> = all
        .filter(|one| text_of(one, "uid").is_some_and(|uid| users.contains_key(&uid)))
        .filter_map(|one| parsed(one))
        .collect();
    users
        .values()
        .flat_map(|user| records_of_ban(user, &identities, returning, plan))
        .filter_map(|(collection, record)| Some((collection, put(record.to_vec().ok()?))))
        .collect()
}

/// Removes the documents of a list that `later` lacks, and the roles that it has taken from an operator.
fn keep_common(list: Option<&mut Bson>, later: Option<&Bson>) {
    let (Some(Bson::Array(list)), later) = (list, later.and_then(Bson::as_array)) else {
        return;
    };
    list.retain_mut(|one| {
        let Bson::Document(one) = one else {
            return true;
        };
        let mut all = later.into_iter().flatten().filter_map(Bson::as_document);
        let Some(later) = all.find(|later| later.get("_id") == one.get("_id")) else {
            return false;
        };
        if let (Ok(grants), Ok(left)) = (one.get_array_mut("grants"), later.get_array("grants")) {
            grants.retain(|grant| left.contains(grant));
            revoke(one, later);
        }
        true
    });
}

/// `settings` without the keys, operators and links that `later` lacks, and with its revoked keys.
fn revoked_settings(settings: &[u8], later: &[u8]) -> Option<Bytes> {
    let (mut settings, later) = (parsed(settings)?, parsed(later)?);
    for list in ["keys", "read_only_keys", "operators"] {
        keep_common(settings.get_mut(list), later.get(list));
    }
    if let (Ok(carried), Ok(later)) = (settings.get_document_mut("documents"), later.get_document("documents")) {
        keep_common(carried.get_mut(OPERATOR_LINKS), later.get(OPERATOR_LINKS));
        carried.extend(later.get("revoked_keys").map(|keys| ("revoked_keys".to_owned(), keys.clone())));
    }
    Some(settings.to_vec().ok()?.into())
}

impl Restore {
    /// The backup that reaches furthest in the timeline.
    pub(super) async fn newest(&self) -> Result<Chain> {
        let own = &self.chain;
        let chains = Inventory::read(&own.repository, &own.env).await?.chains;
        let end = timeline::ends(&chains).into_iter().find(|end| end.shares_timeline(own));
        Ok(end.unwrap_or(own).clone())
    }

    /// Whether the cluster cannot know what the original has revoked. After a purge, a successor may have its name, and a copy
    /// that is replaced knows only its own revocations.
    pub(super) async fn lacks_original(&self) -> Result<bool> {
        if self.lost.is_left || self.notes.iter().any(|note| note.kind == OLD_CREDENTIALS) {
            return Ok(true);
        }
        let origin = Settings::decode(&self.settings).origin;
        if origin.is_empty() || !self.collections.contains_key(USERS) {
            return Ok(false);
        }
        let live = self.cluster.history(&self.chain.env, &[]).await?;
        Ok(live.deletion != "retained" && live.origin != origin)
    }

    pub(super) async fn revoke_in_settings(&mut self) -> Result<()> {
        if self.settings.is_empty() {
            return Ok(());
        }
        match settings_at(&self.newest().await?, i64::MAX, &Losses::new(true)).await {
            Ok(later) => {
                self.settings = revoked_settings(&self.settings, &later).unwrap_or(self.settings.clone());
            }
            Err(error) => drop(error.into_damage()?),
        }
        Ok(())
    }

    /// Corrects the users, identities, bans, sessions and ticket keys in the area. The plan has warned of a damaged later backup.
    pub(super) async fn revoke_in_area(&self) -> Result<()> {
        let newest = self.newest().await?;
        if self.is_end_of(&newest) {
            return Ok(());
        }
        let revocable = state::of_environments().filter(|row| row.restore == state::Restore::Revocable);
        let mut names: Vec<&str> = revocable.map(|row| row.name).chain([USERS, IDENTITIES]).collect();
        let latest = match read(&newest, &[&names[..], &[REMOVED_USERS, BANS]].concat()).await {
            Ok(latest) => latest,
            Err(error) => return error.into_damage().map(drop),
        };
        names.retain(|name| self.collections.contains_key(*name));
        let mut lacking = disabled_users(&latest);
        // Between the numbers of the loading and of the marker.
        let (loader, area) = (self.loader(1 << 61), restore_area(&self.id.env));
        for name in names {
            let mut pages = self.cluster.documents(&area, name);
            while let Some(page) = pages.try_next().await? {
                for user in page.iter().filter(|_| name == USERS) {
                    lacking.remove(&text_of(&user.document, "_id").unwrap_or_default());
                }
                let changes = page.iter().filter_map(|one| Some((name, revoked(&latest, name, &one.document)?)));
                loader.changes(changes.collect()).await?;
            }
        }
        let later_bans = latest.get(BANS).into_iter().flat_map(HashMap::values);
        loader.changes(later_bans.map(|ban| (BANS, put(ban.clone()))).collect()).await?;
        if lacking.is_empty() {
            return Ok(());
        }
        let returning = self.returning(&latest).await?;
        let changes = bans(&latest, &lacking, &returning, &self.id.plan);
        loader.changes(changes).await
    }

    /// The users in the area whom `latest` has deleted.
    async fn returning(&self, latest: &Latest) -> Result<Returning> {
        let has = |name: &str, uid: &str| latest.get(name).is_some_and(|all| all.contains_key(uid));
        let area = restore_area(&self.id.env);
        let (mut deleted, mut returning) = (HashMap::new(), Returning::new());
        for name in [USERS, IDENTITIES] {
            if !self.collections.contains_key(name) {
                break;
            }
            let mut pages = self.cluster.documents(&area, name);
            while let Some(page) = pages.try_next().await? {
                for one in &page {
                    let text = |field| text_of(&one.document, field).unwrap_or_default();
                    let id = text("_id");
                    if name == IDENTITIES {
                        returning.extend(deleted.get(&text("uid")).cloned().map(|user| (id, user)));
                    } else if has(REMOVED_USERS, &id) && !has(USERS, &id) {
                        deleted.extend(parsed(&one.document).map(|user| (id, user)));
                    }
                }
            }
        }
        Ok(returning)
    }

    /// Whether the restore has all that `chain` has.
    pub(super) fn is_end_of(&self, chain: &Chain) -> bool {
        let head = &self.chain.head;
        chain.id == self.chain.id && self.end >= head.whole.min(head.archived)
    }
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use super::*;

    #[test]
    fn later_settings_take_access_away_and_give_none() {
        let operator = |name: &str, version: i64, grants: &[&str]| {
            doc! { "_id": name, "password": format!("p{version}"), VERSION: version, "grants": grants }
        };
        let settings = doc! {
            "keys": [{ "_id": "kept" }, { "_id": "leaked" }],
            "operators": [operator("ann", 0, &["a", "b"]), operator("gone", 0, &["a"])],
            "documents": {},
        };
        let later = doc! {
            "keys": [{ "_id": "kept" }, { "_id": "planted" }],
            "operators": [operator("ann", 1, &["b", "c"]), operator("planted", 0, &["a"])],
            "documents": { "revoked_keys": [{ "_id": "leaked" }] },
        };
        let expected = doc! {
            "keys": [{ "_id": "kept" }],
            "operators": [operator("ann", 1, &["b"])],
            "documents": { "revoked_keys": [{ "_id": "leaked" }] },
        };
        let result = revoked_settings(&settings.to_vec().unwrap(), &later.to_vec().unwrap());
        assert_eq!(parsed(&result.unwrap()), Some(expected));
    }
}
