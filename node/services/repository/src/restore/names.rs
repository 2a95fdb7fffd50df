//! Says which aliases a restore adds, and where those lead that several environments have.
//!
//! Of several environments with one alias, the oldest record has precedence, unless `pinned_aliases` names one. Neither
//! dates nor pins are backed up; instead, a backup lists the aliases that led elsewhere. A restore into another cluster
//! pins such an alias to the environment that it led to, unless some environment there has it already. The order of the
//! restores therefore does not matter.

use std::collections::BTreeMap;

use yunbase_server_proto::RestoreNote;

use super::Restore;
use super::notes::{Settings, full_note};

impl Restore {
    /// When the environment of the backup was created; 0 for the cluster's own backup. Restores run in this order, so that an
    /// original has its aliases before its copies do.
    pub fn source_created_at_ms(&self) -> i64 {
        let time = self.chain.head.origin.split('/').nth(2);
        time.and_then(|time| time.parse().ok()).unwrap_or(0)
    }

    /// `present` is `None` for a new environment. `is_own` is whether the backup is from the target's cluster.
    pub(super) fn effects_on_aliases(
        &self,
        restored: &Settings,
        present: Option<&Settings>,
        is_own: bool,
    ) -> Vec<RestoreNote> {
        let (source, target) = (&self.chain.env, &self.plan.target);
        if present.is_some() && source == target && is_own {
            return Vec::new();
        }
        let has_now = |alias: &String| present.is_some_and(|now| now.aliases.contains(alias));
        let added = restored.aliases.iter().chain([source]);
        let added: Vec<&String> = added.filter(|alias| *alias != target && !has_now(alias)).collect();
        let outranked = restored.outranked.iter().flatten();
        let outranked = outranked
            .filter(|(alias, _)| source == target && !is_own && added.contains(alias))
            .map(|(alias, first)| format!("{alias} → {first}"));
        let text = format!(
            "without credentials, these aliases led to another environment, and do not lead here; if that one is not restored, `yunbase env alias add NAME --env {target}` takes them over"
        );
        let outranked = full_note("outranked_aliases", &text, outranked);
        let text = "these aliases are added; one that another environment has still leads there";
        let added = full_note("aliases_added", text, added.into_iter().cloned());
        added.into_iter().chain(outranked).collect()
    }
}

/// Warns of shared aliases in the backups of releases up to 0.5.0, which do not record where they led.
pub(super) fn note_unrecorded_precedence(restores: &mut [Restore]) {
    let mut holders = BTreeMap::<String, Vec<(i64, usize)>>::new();
    for (index, restore) in restores.iter().enumerate() {
        let settings = Settings::decode(&restore.settings);
        if settings.outranked.is_none() && restore.plan.creates_environment {
            for alias in settings.aliases {
                let holder = (restore.source_created_at_ms(), index);
                holders.entry(alias).or_default().push(holder);
            }
        }
    }
    holders.retain(|alias, all| all.len() > 1 && restores.iter().all(|one| one.plan.target != *alias));
    for (index, restore) in restores.iter_mut().enumerate() {
        let is_oldest = |all: &[(i64, usize)]| all.iter().min().is_some_and(|one| one.1 == index);
        let won = holders.iter().filter(|(_, all)| is_oldest(all));
        let text = "the backups do not record where these shared aliases led, so they lead to this environment, which is the oldest";
        let note = full_note("shared_aliases", text, won.map(|(alias, _)| alias.clone()));
        restore.notes.extend(note);
    }
}
