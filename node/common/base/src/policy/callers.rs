//! The list with which a function declares who may call it. `yunbase-functions` enforces it.
//!
//! It is the policy setting `callers.FUNCTION`, so it is no part of a version, and a rollback cannot change it.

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
