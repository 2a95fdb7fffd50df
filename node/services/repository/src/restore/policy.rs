//! The policy from which a restored environment starts. The plan and the node both take it from here.

use yunbase_base::policy::{Policy, PolicyRecord, Preset};

/// Whether a backup is of an environment that had no policy. Releases before 0.7.0 saved that as `open` without overrides.
pub(super) fn is_no_policy(saved: &PolicyRecord) -> bool {
    saved.preset == Preset::Open && saved.overrides.is_empty()
}

/// A copy is a new environment, so it is `open` only if somebody has asked for that. An environment that returns under its own
/// name keeps its preset, because its app depends on it.
pub fn restored_policy(mut saved: PolicyRecord, is_copy: bool) -> Policy {
    if is_copy && is_no_policy(&saved) {
        saved.preset = Preset::Production;
    }
    saved.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_copy_of_an_environment_without_a_policy_changes_its_preset() {
        let (none, chosen) = (PolicyRecord::default(), Policy::new(Preset::Open).record("shop"));
        for (saved, is_copy, expected) in
            [(&none, true, Preset::Production), (&none, false, Preset::Open), (&chosen, true, Preset::Open)]
        {
            let policy = restored_policy(saved.clone(), is_copy);
            assert_eq!((policy.preset, policy.is_converted()), (expected, saved == &chosen));
        }
    }
}
