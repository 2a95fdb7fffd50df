//! Makes the owner choose between the present rules and access settings and those of the backup, if a restore in place finds that
//! they differ.
//!
//! Neither is always safe. The backup's may give back access that was revoked, and the present ones may publish fields that return.

use std::collections::{BTreeMap, BTreeSet};

use bson::{Document, RawDocument, RawDocumentBuf};
use yunbase_base::policy::{INVOKE_PREFIX, Policy, names};

use super::Restore;
use super::differences::with_other_rules;
use super::notes::{Settings, full_note};
use crate::cluster::CLUSTER;
use crate::error::{Error, Result};

/// The kind of the note which says that the choice has not been made.
const UNDECIDED: &str = "access";
/// With the invoke rules of single functions, these decide who may sign in, call and read.
const ACCESS_SETTINGS: [&str; 12] = [
    names::ANONYMOUS,
    names::PASSWORD,
    names::CUSTOM,
    names::WECHAT,
    names::CODE,
    names::SIGN_UP,
    names::CODE_SIGN_UP,
    names::WITHOUT_RULES,
    names::APPSECRET,
    names::UNSIGNED_URLS,
    names::DEFAULT_RULE,
    names::TRIGGERED_RULE,
];

fn invalid(error: impl std::fmt::Display) -> Error {
    Error::Invalid(format!("the settings of the backup are malformed: {error}"))
}

/// Gives `restored` the access settings of `present`. Returns the names of those that differed.
fn take_access_settings(restored: &mut Policy, present: &Policy) -> Result<Vec<String>> {
    let overridden = present.overrides().keys().chain(restored.overrides().keys());
    let mut names: BTreeSet<String> = overridden.filter(|name| name.starts_with(INVOKE_PREFIX)).cloned().collect();
    names.extend(ACCESS_SETTINGS.map(str::to_owned));
    names.retain(|name| present.value(name) != restored.value(name));
    for name in &names {
        match present.value(name) {
            value if value == restored.default_value(name) => restored.unset(name),
            value => restored.set(name, value),
        }
        .map_err(Error::Invalid)?;
    }
    Ok(names.into_iter().collect())
}

fn decoded(bytes: &[u8]) -> Result<Document> {
    RawDocument::from_bytes(bytes).and_then(Document::try_from).map_err(invalid)
}

impl Restore {
    /// Keeps the present rules and access settings, unless `choice` is `backup`. `present` describes the target's collections.
    pub(super) async fn choose_access(
        &mut self,
        choice: &str,
        present: &BTreeMap<String, RawDocumentBuf>,
    ) -> Result<()> {
        let (source, target) = (&self.chain.env, &self.plan.target);
        if choice == "backup" || source != target || target == CLUSTER || self.plan.creates_environment {
            return Ok(());
        }
        let mut differing = with_other_rules(&self.collections, present, self.only.is_none());
        let mut settings = Vec::new();
        if !self.settings.is_empty() {
            let (now, then) = (self.present_settings().await?, Settings::decode(&self.settings));
            // An empty environment in a new cluster has revoked nothing.
            let is_own = self.cluster.history(target, &[]).await?.cluster == self.chain.cluster();
            if choice.is_empty() && !is_own && now.secret_key != then.secret_key {
                return Ok(());
            }
            let mut policy = then.policy();
            settings = take_access_settings(&mut policy, &now.policy())?;
            if !settings.is_empty() {
                let mut stored = decoded(&self.settings)?;
                stored.insert("policy", bson::serialize_to_bson(&policy.record(target)).map_err(invalid)?);
                self.settings = stored.to_vec().map_err(invalid)?.into();
            }
        }
        self.keep_rules(&differing, present)?;
        differing.extend(settings);
        if choice.is_empty() {
            let text = "add `--access present` to keep the present rules and access settings, or `--access backup` to restore those of the backup; they differ for";
            self.notes.extend(full_note(UNDECIDED, text, differing));
        }
        Ok(())
    }

    fn keep_rules(&mut self, names: &[String], present: &BTreeMap<String, RawDocumentBuf>) -> Result<()> {
        for name in names {
            let mut now = present.get(name).map(|one| decoded(one.as_bytes())).transpose()?.unwrap_or_default();
            // The collection of files may be newer than the backup.
            let tracked = self.collections.entry(name.clone()).or_insert_with(super::Tracked::empty);
            let mut definition = decoded(&tracked.definition)?;
            match now.remove("access") {
                Some(access) => definition.insert("access", access),
                None => definition.remove("access"),
            };
            tracked.definition = definition.to_vec().map_err(invalid)?.into();
        }
        Ok(())
    }

    /// Refuses a restore whose owner still has to choose.
    pub fn check_access(&self) -> Result<()> {
        match self.notes.iter().find(|note| note.kind == UNDECIDED) {
            Some(note) => {
                Err(Error::Unsafe(format!("environment `{}` was not restored: {}", self.plan.target, note.text)))
            }
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::policy::Preset;

    use super::*;

    #[test]
    fn only_the_access_settings_of_the_present_are_taken() {
        let (mut restored, mut present) = (Policy::new(Preset::Open), Policy::new(Preset::Production));
        restored.set("invoke.report", "true").unwrap();
        present.set("invoke.export", "false").unwrap();
        assert!(take_access_settings(&mut restored, &present).unwrap().contains(&names::ANONYMOUS.to_owned()));
        for name in ACCESS_SETTINGS.into_iter().chain(["invoke.report", "invoke.export"]) {
            assert_eq!(restored.value(name), present.value(name), "{name}");
        }
        assert_eq!(restored.limit(names::USER_CALLS), None);
        assert_eq!(take_access_settings(&mut restored, &present).unwrap(), [""; 0]);
    }
}
