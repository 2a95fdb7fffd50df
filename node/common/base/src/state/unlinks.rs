//! When each user gave up the ids of a WeChat account.
//!
//! An unlink changes only the present data. Histories, dropped collections and deleted files still have those ids, which may now be
//! another user's, so whatever brings such data back consults these records.

use std::collections::BTreeMap;
use std::time::Duration;

use bson::{DateTime, doc};
use serde::{Deserialize, Serialize};
use yunbase_docdb_core::history::Person;

use crate::call::Failure;
use crate::system_store::{Index, Layout, Scope, SystemStore};

/// The collection: [`Unlink`].
pub const UNLINKS: &str = "_sys.unlinks";
const USERS: &str = "_sys.users";
/// Longer than backups are usually kept, because a restore brings back deleted files.
const LIFE: Duration = Duration::from_secs(400 * 86_400);
const PAGE_RECORDS: usize = 500;

/// A user has given up an openid or a unionid.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Unlink {
    /// The id of the record.
    #[serde(rename = "_id")]
    pub id: String,
    /// The openid or unionid.
    pub former: String,
    /// The user.
    pub uid: String,
    /// When the user's documents had left it.
    pub at: DateTime,
    /// Present until the move from an openid has been repeated for calls that were still running: when the sweep repeats it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub due_at_ms: Option<i64>,
    /// Until this time, one request may be repeating the move.
    #[serde(default)]
    pub claimed_until_ms: i64,
    /// Whether the user had it again when [`since`] read the record.
    #[serde(skip)]
    pub is_regained: bool,
}

#[derive(Deserialize)]
struct Holder {
    #[serde(rename = "_id")]
    uid: String,
    openid: Option<String>,
    unionid: Option<String>,
}

impl Unlink {
    /// The record that `uid` gives up `former` now.
    pub fn new(former: &str, uid: &str, now_ms: i64) -> Self {
        Self {
            id: format!("{now_ms}/{uid}/{former}"),
            former: former.to_owned(),
            uid: uid.to_owned(),
            at: DateTime::from_millis(now_ms),
            due_at_ms: None,
            claimed_until_ms: 0,
            is_regained: false,
        }
    }

    /// The indexes of the collection.
    pub fn layout() -> Layout {
        Layout { indexes: vec![Index::expiry("at", LIFE), Index::of("former_1", &["former"])], total: None }
    }
}

/// The unlinks from `since_ms` on, oldest first.
pub async fn since(store: &SystemStore, scope: &Scope, since_ms: i64) -> Result<Vec<Unlink>, Failure> {
    let (mut unlinks, mut after) = (Vec::new(), Vec::new());
    loop {
        let filter = doc! { "at": { "$gte": DateTime::from_millis(since_ms) } };
        let page = store.page::<Unlink>(scope, UNLINKS, filter, &[], after, PAGE_RECORDS).await?;
        if !page.records.is_empty() {
            let uids: Vec<String> = page.records.iter().map(|one| one.uid.clone()).collect();
            let filter = doc! { "_id": { "$in": uids } };
            let users = store.page::<Holder>(scope, USERS, filter, &["profile"], Vec::new(), PAGE_RECORDS).await?;
            for mut unlink in page.records {
                let is_former = |id: &Option<String>| id.as_ref() == Some(&unlink.former);
                let user = users.records.iter().find(|user| user.uid == unlink.uid);
                let is_regained = user.is_some_and(|user| is_former(&user.openid) || is_former(&user.unionid));
                unlink.is_regained = is_regained;
                unlinks.push(unlink);
            }
        }
        if page.next.is_empty() {
            unlinks.sort_by_key(|one| one.at);
            return Ok(unlinks);
        }
        after = page.next;
    }
}

/// For data that was put away at `at_ms`: the uid that replaces each id which its user of that time has given up since.
pub async fn moves_since(store: &SystemStore, scope: &Scope, at_ms: i64) -> Result<BTreeMap<String, String>, Failure> {
    let mut first = BTreeMap::new();
    for unlink in since(store, scope, at_ms).await? {
        first.entry(unlink.former).or_insert((unlink.uid, unlink.is_regained));
    }
    let lost = first.into_iter().filter(|(_, (_, is_regained))| !*is_regained);
    Ok(lost.map(|(former, (uid, _))| (former, uid)).collect())
}

/// `text` with each key of `moves` replaced by its value.
pub fn replaced_text(mut text: String, moves: &BTreeMap<String, String>) -> String {
    for (from, to) in moves {
        let places: Vec<usize> = Person::places_of(from, &text).collect();
        for at in places.into_iter().rev() {
            text.replace_range(at..at + from.len(), to);
        }
    }
    text
}
