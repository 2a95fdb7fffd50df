//! What this node has learned about versions by running them, kept in a file so that a restart does not repeat the harm.
//!
//! The file is only a hint. If it is missing or damaged, each finding is made again.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use yunbase_base::durable_file;

use super::Timers;
use crate::call::Version;

const KIND: &str = "function-findings";
const FORMAT: u32 = 1;
/// Beyond this many versions, the oldest finding is dropped.
const VERSIONS_MAX: usize = 2048;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Finding {
    /// A new environment can repeat the version ids of a deleted one.
    package: String,
    sequence: u64,
    /// What it has done to a shared worker, as an English clause.
    harm: Option<String>,
    timers: Timers,
}

#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// By version id.
    versions: Mutex<HashMap<String, Finding>>,
    /// Locked while it is written.
    file: Mutex<Option<PathBuf>>,
}

impl Findings {
    /// Reads `file`, and writes later findings to it.
    pub(super) fn open(&self, file: PathBuf) {
        match durable_file::read(&file, KIND, FORMAT) {
            Ok(read) => *self.versions.lock() = read.unwrap_or_default(),
            Err(error) => {
                let (path, kind) = (file.display(), error.kind());
                tracing::warn!(%path, %kind, "cannot read the findings about functions; starting without them");
            }
        }
        *self.file.lock() = Some(file);
    }

    fn read<T: Default>(&self, id: &str, package: &str, part: impl FnOnce(&Finding) -> T) -> T {
        let versions = self.versions.lock();
        let finding = versions.get(id).filter(|found| found.package == package);
        finding.map(part).unwrap_or_default()
    }

    pub(super) fn harm(&self, id: &str, package: &str) -> Option<String> {
        self.read(id, package, |finding| finding.harm.clone())
    }

    pub(super) fn has_late_timer(&self, id: &str, package: &str) -> bool {
        self.read(id, package, |finding| finding.timers.was_late)
    }

    pub(crate) fn timers(&self, version: &Version) -> Timers {
        self.read(&version.id, &version.package, |finding| finding.timers)
    }

    pub(crate) fn note_harm(self: &Arc<Self>, version: &Version, why: &str) {
        if self.harm(&version.id, &version.package).is_none() {
            self.change(version, |finding| finding.harm = Some(why.to_owned()));
        }
    }

    pub(crate) fn note_timers(self: &Arc<Self>, version: &Version, timers: Timers) {
        let known = self.timers(version);
        if known.and(timers) == known {
            return;
        }
        if timers.was_late {
            let function = version.function.as_str();
            tracing::warn!(function, "a timer sent a request during a later call");
        }
        self.change(version, |found| found.timers = found.timers.and(timers));
    }

    fn change(self: &Arc<Self>, version: &Version, change: impl FnOnce(&mut Finding)) {
        let mut versions = self.versions.lock();
        let known = versions.remove(&version.id);
        let known = known.filter(|known| known.package == version.package);
        let sequences = || versions.values().map(|finding| finding.sequence);
        let (oldest, newest) = (sequences().min(), sequences().max());
        if versions.len() >= VERSIONS_MAX {
            versions.retain(|_, finding| Some(finding.sequence) != oldest);
        }
        let mut finding = Finding {
            package: version.package.clone(),
            sequence: newest.map_or(0, |newest| newest + 1),
            ..known.unwrap_or_default()
        };
        change(&mut finding);
        versions.insert(version.id.clone(), finding);
        let findings = self.clone();
        tokio::task::spawn_blocking(move || findings.write());
    }

    fn write(&self) {
        let file = self.file.lock();
        let versions = self.versions.lock().clone();
        if let Some(file) = &*file
            && let Err(error) = durable_file::write(file, KIND, FORMAT, &versions)
        {
            tracing::warn!(%error, "failed to write the findings about functions");
        }
    }
}
