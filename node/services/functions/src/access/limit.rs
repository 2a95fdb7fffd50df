//! Keeps a rollback or a restore from opening old code to callers that were listed for newer code.
//!
//! A callback that trusts its event lists only WeChat. Its successor may check `SOURCE` and list users too, and a rollback
//! leaves that list as it is. The entries that the old version never had are therefore withheld until the next deploy.

use bson::{Bson, Document};
use serde::{Deserialize, Serialize};
use yunbase_base::policy::Policy;
use yunbase_base::policy::callers::{Callers, USERS, USERS_ANY_EVENT, joined, without_additions};

/// The field of a replaced version with the list that it last had; empty if it had none.
pub(crate) const LAST_CALLERS: &str = "last_callers";
/// The field of a function's record with its [`CallersLimit`].
const FIELD: &str = "callers_limit";

/// The `restored` record of a function with the limit that it needs in place of its `present` one; `None` if it has that already.
/// `version` is the present document of the restored version, unless that has been pruned.
pub fn with_callers_limit(
    restored: &Document,
    present: &Document,
    version: Option<&Document>,
    policy: &Policy,
) -> Option<Document> {
    let number = restored.get_i64("version").ok()?;
    let limit = if present.get_i64("version").ok()? == number {
        present.get(FIELD).cloned()
    } else if present.get_i64("next_version").ok()? <= number {
        // The code is newer than any that the present list was written for.
        return None;
    } else {
        let recorded = version.and_then(|version| version.get_str(LAST_CALLERS).ok());
        CallersLimit::of_return(policy, restored.get_str("_id").ok()?, recorded).map(CallersLimit::stored)
    };
    with_limit(restored, limit)
}

/// The same for a function that has been deleted since, with its versions. The policy of the `backup` has its list.
pub fn with_limit_of_backup(restored: &Document, backup: &Policy, policy: &Policy) -> Option<Document> {
    let name = restored.get_str("_id").ok()?;
    // Without a present list, that of the backup returns.
    let listed = policy.callers(name)?;
    let own = restored.get(FIELD).and_then(|limit| bson::deserialize_from_bson::<CallersLimit>(limit.clone()).ok());
    if own.as_ref().is_some_and(|own| own.listed.as_deref() == Some(listed.0)) {
        return None;
    }
    let list = backup.callers(name);
    let earlier = own.and_then(|own| own.apply(list)).or_else(|| list.map(|list| list.0.to_owned()));
    let recorded = earlier.or_else(|| backup.is_converted().then(String::new));
    with_limit(restored, CallersLimit::of_return(policy, name, recorded.as_deref()).map(CallersLimit::stored))
}

fn with_limit(restored: &Document, limit: Option<Bson>) -> Option<Document> {
    (restored.get(FIELD) != limit.as_ref()).then(|| {
        let mut function = restored.clone();
        function.remove(FIELD);
        function.extend(limit.map(|limit| (FIELD.to_owned(), limit)));
        // Nodes cache the limit of each generation.
        function.insert("generation", crate::deploy::new_generation());
        function
    })
}

/// The callers of a function that was rolled back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallersLimit {
    /// The function's list at the rollback, if it had one.
    listed: Option<String>,
    /// What took its place.
    admitted: String,
}

impl CallersLimit {
    fn stored(self) -> Bson {
        let Self { listed, admitted } = self;
        bson::bson!({ "listed": listed, "admitted": admitted })
    }

    /// The limit for a version of `function` that becomes live again. Releases before 0.7.0 have `recorded` no list for it.
    pub(crate) fn of_return(policy: &Policy, function: &str, recorded: Option<&str>) -> Option<Self> {
        let listed = policy.callers(function);
        if let Some(recorded) = recorded {
            return Self::of(listed, (!recorded.is_empty()).then_some(Callers(recorded)));
        }
        // Nothing shows that this version of a callback was ever safe for users.
        let entries = listed.filter(|_| policy.serves_wechat(function))?.entries();
        Self::of(listed, Some(Callers(&joined(entries.filter(|entry| ![USERS, USERS_ANY_EVENT].contains(entry))))))
    }

    /// The limit for a version that was last live with the list `earlier`. `None` if `listed` admits no more than that.
    fn of(listed: Option<Callers<'_>>, earlier: Option<Callers<'_>>) -> Option<Self> {
        let admitted = match listed {
            Some(listed) => without_additions(listed, earlier),
            None => earlier?.0.to_owned(),
        };
        (listed != Some(Callers(&admitted))).then(|| Self { listed: listed.map(|list| list.0.to_owned()), admitted })
    }

    /// The list that applies in place of the present `list`. What the owner has changed since the rollback is meant for this
    /// version, so it takes effect.
    pub(crate) fn apply(&self, list: Option<Callers<'_>>) -> Option<String> {
        let (list, listed) = match (list, self.listed.as_deref()) {
            (None, None) => return Some(self.admitted.clone()),
            (Some(list), Some(listed)) => (list, Callers(listed)),
            (None, Some(_)) | (Some(_), None) => return None,
        };
        let kept = without_additions(list, Some(Callers(&self.admitted)));
        Some(joined(list.entries().filter(|entry| !listed.admits(entry)).chain(Callers(&kept).entries())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_function_returns_with_the_callers_that_it_had_in_the_backup() {
        use yunbase_base::policy::Preset;

        let policy = |list: &str| {
            let mut policy = Policy::new(Preset::Production);
            policy.set("callers.paid", list).unwrap();
            policy
        };
        let (closed, open, function) = (policy("@wechat"), policy("@users,@wechat"), bson::doc! { "_id": "paid" });
        let limited = with_limit_of_backup(&function, &closed, &open).unwrap();
        assert_eq!(limited.get_document(FIELD).unwrap().get_str("admitted").unwrap(), "@wechat");
        // A restore repeats its steps, and a rollback may have preceded the backup.
        assert_eq!(with_limit_of_backup(&limited, &closed, &open), None);
        assert_eq!(with_limit_of_backup(&limited, &open, &open), None);
        assert_eq!(with_limit_of_backup(&function, &open, &open), None);
        assert_eq!(with_limit_of_backup(&function, &open, &closed), None);
    }

    #[test]
    fn only_the_entries_that_were_added_before_the_rollback_are_withheld() {
        for (earlier, at_rollback, now, expected) in [
            (Some("@wechat"), Some("@users,@wechat"), Some("@users,@wechat"), Some("@wechat")),
            (Some("@wechat"), Some("@users,@wechat"), Some("@users,@wechat,pay"), Some("@wechat,pay")),
            (Some("@wechat"), Some("@users,@wechat"), Some("@none"), Some("@none")),
            (Some("@users"), Some("@users:any-event"), Some("@users:any-event"), Some("@users")),
            (Some("paid"), None, None, Some("paid")),
            (Some("paid"), None, Some("@users"), None),
            (Some("@wechat"), Some("@wechat"), Some("@users,@wechat"), None),
            (None, Some("@users"), Some("@users"), None),
        ] {
            let limit = CallersLimit::of(at_rollback.map(Callers), earlier.map(Callers));
            let applied = limit.and_then(|limit| limit.apply(now.map(Callers)));
            assert_eq!(applied.as_deref(), expected, "{earlier:?} {at_rollback:?} {now:?}");
        }
    }
}
