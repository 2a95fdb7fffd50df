//! The list with which a function declares who may call it. `yunbase-functions` enforces it.
//!
//! It is the policy setting `callers.FUNCTION`, so it is no part of a version, and a rollback cannot change it. The entries that
//! are newer than the code are withheld instead; see [`without_additions`].

use std::collections::BTreeSet;

use super::{VALUE_BYTES_MAX, is_function_name};

/// Followed by a function's name, this is the setting for that function's list.
pub const PREFIX: &str = "callers.";
/// Payment notices and pushed messages.
pub const WECHAT: &str = "@wechat";
/// Users, visitors and strangers, with events that do not imitate WeChat's.
pub const USERS: &str = "@users";
/// The same with any event, for a function that checks `SOURCE` or a signature itself.
pub const USERS_ANY_EVENT: &str = "@users:any-event";
/// The stored form of the empty list.
pub const NONE: &str = "@none";

/// A list in its stored form: entries separated by commas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Callers<'a>(pub &'a str);

impl<'a> Callers<'a> {
    /// Its keywords and names of functions.
    pub fn entries(self) -> impl Iterator<Item = &'a str> {
        self.0.split(',').filter(|entry| *entry != NONE)
    }

    /// Whether it has `entry`, or one that includes it.
    pub fn admits(self, entry: &str) -> bool {
        let mut entries = self.entries();
        entries.any(|one| one == entry || (one == USERS_ANY_EVENT && entry == USERS))
    }
}

/// The entries of `list` that code which ran under `earlier` was written for, as a stored list. Without a list, a function
/// expects every caller, but no event that imitates a notice.
pub fn without_additions(list: Callers<'_>, earlier: Option<Callers<'_>>) -> String {
    let admitted = |entry: &str| earlier.is_some_and(|earlier| earlier.admits(entry));
    let was_open = earlier.is_none() || admitted(USERS);
    let kept = list.entries().filter_map(|entry| match entry {
        _ if entry == WECHAT || admitted(entry) => Some(entry),
        USERS_ANY_EVENT => was_open.then_some(USERS),
        _ => was_open.then_some(entry),
    });
    joined(kept)
}

/// The stored form of entries that are known to be valid.
pub fn joined<'a>(entries: impl IntoIterator<Item = &'a str>) -> String {
    let entries = Vec::from_iter(BTreeSet::from_iter(entries));
    if entries.is_empty() { NONE.to_owned() } else { entries.join(",") }
}

/// The name of the setting that has the list of `function`.
pub fn setting(function: &str) -> String {
    format!("{PREFIX}{function}")
}

/// The member of `functions` in `yunbase.json` that gives `function` these callers.
pub fn declaration<'a>(function: &str, entries: impl IntoIterator<Item = &'a str>) -> String {
    let mut entries: BTreeSet<&str> = entries.into_iter().collect();
    if entries.contains(USERS_ANY_EVENT) {
        entries.remove(USERS);
    }
    let entries = Vec::from_iter(entries);
    format!(r#"{function:?}: {{"callers": {entries:?}}}"#)
}

/// The stored form of a list, or a description of the expected form.
pub fn stored<'a>(entries: impl IntoIterator<Item = &'a str>) -> Result<String, String> {
    let entries: BTreeSet<&str> = entries.into_iter().collect();
    let is_valid = |entry: &&str| [WECHAT, USERS, USERS_ANY_EVENT].contains(entry) || is_function_name(entry);
    let entries = Vec::from_iter(entries);
    let text = entries.join(",");
    if entries.is_empty() || text == NONE {
        return Ok(NONE.to_owned());
    }
    if !entries.iter().all(is_valid) || text.len() > VALUE_BYTES_MAX {
        return Err(format!(
            "a list of {WECHAT}, {USERS}, {USERS_ANY_EVENT} and names of functions of at most {VALUE_BYTES_MAX} bytes, or {NONE}"
        ));
    }
    Ok(text)
}
