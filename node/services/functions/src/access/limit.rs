//! Keeps a rollback from opening old code to callers that were listed for newer code.
//!
//! A callback that trusts its event lists only WeChat. Its successor may check `SOURCE` and list users too, and a rollback
//! leaves that list as it is. The entries that the old version never had are therefore withheld until the next deploy.

use serde::{Deserialize, Serialize};
use yunbase_base::policy::callers::{Callers, joined, without_additions};

/// The callers of a function that was rolled back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallersLimit {
    /// The function's list at the rollback, if it had one.
    listed: Option<String>,
    /// What took its place.
    admitted: String,
}

impl CallersLimit {
    /// The limit for a version that was last live with the list `earlier`. `None` if `listed` admits no more than that.
    pub(crate) fn of(listed: Option<Callers<'_>>, earlier: Option<Callers<'_>>) -> Option<Self> {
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
