//! The functions that this node has run lately, most used first, in a file from which the next process warms them.
//!
//! The file is only a hint. If it is missing or damaged, first calls are cold.

use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use yunbase_base::durable_file;
use yunbase_workers::Version;

const KIND: &str = "functions-in-use";
const FORMAT: u32 = 1;
/// Functions that are counted, and the most used of them that are listed.
const COUNTED_MAX: usize = 4096;
const LISTED_MAX: usize = 256;
/// A function is in use for this long after a call, which is as long as an idle worker stays.
const IN_USE_FOR: Duration = Duration::from_secs(600);
/// The file is written at most this often, and then only if it lists other functions.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The order in the file is renewed this often, and the counts are halved so that recent calls weigh most.
const RANK_INTERVAL: Duration = Duration::from_secs(300);

/// An entry of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Used {
    pub(crate) env: String,
    pub(crate) function: String,
    /// The digest of the package that ran last.
    pub(crate) package: String,
    calls: u64,
}

/// Counts calls.
#[derive(Clone)]
pub(crate) struct InUse(Arc<Inner>);

struct Inner {
    file: PathBuf,
    /// By `ENV/FUNCTION`, with the time of the last call.
    counted: Mutex<HashMap<String, (Used, Instant)>>,
}

impl InUse {
    /// Begins with the list that an earlier process has left in `file`.
    pub(crate) fn open(file: PathBuf) -> Self {
        let read = durable_file::read::<Vec<Used>>(&file, KIND, FORMAT);
        let listed = read.unwrap_or_else(|error| {
            let (path, kind) = (file.display(), error.kind());
            tracing::warn!(%path, %kind, "cannot read the list of functions in use; their first calls will be cold");
            None
        });
        let now = Instant::now();
        let listed = listed.into_iter().flatten().take(LISTED_MAX);
        let counted = listed.map(|used| (format!("{}/{}", used.env, used.function), (used, now)));
        let counted = Mutex::new(counted.collect());
        Self(Arc::new(Inner { file, counted }))
    }

    /// Counts a call of a version in `env`.
    pub(crate) fn count(&self, env: &str, version: &Version) {
        // The id of a worker's version begins with the key.
        let key = version.id.split('@').next().unwrap_or_default();
        self.add(key, env, &version.function, &version.package);
    }

    fn add(&self, key: &str, env: &str, function: &str, package: &str) {
        let (mut counted, now) = (self.0.counted.lock(), Instant::now());
        if let Some((used, last)) = counted.get_mut(key) {
            (used.calls, *last) = (used.calls.saturating_add(1), now);
            package.clone_into(&mut used.package);
        } else if counted.len() < COUNTED_MAX {
            let used =
                Used { env: env.to_owned(), function: function.to_owned(), package: package.to_owned(), calls: 1 };
            counted.insert(key.to_owned(), (used, now));
        }
    }

    /// The functions in use, most used first.
    pub(crate) fn list(&self) -> Vec<Used> {
        let mut listed: Vec<Used> = {
            let mut counted = self.0.counted.lock();
            counted.retain(|_, (_, last)| last.elapsed() < IN_USE_FOR);
            counted.values().map(|(used, _)| used.clone()).collect()
        };
        listed.sort_by(|a, b| (b.calls, &a.env, &a.function).cmp(&(a.calls, &b.env, &b.function)));
        listed.truncate(LISTED_MAX);
        listed
    }

    /// Keeps the file up to date until the node stops.
    pub(crate) async fn run(self, mut stopping: watch::Receiver<bool>) {
        let (mut written, mut ranked) = (self.list(), Instant::now());
        loop {
            let is_last = tokio::select! {
                () = tokio::time::sleep(CHECK_INTERVAL) => false,
                _ = stopping.wait_for(|stopping| *stopping) => true,
            };
            let (listed, is_due) = (self.list(), ranked.elapsed() >= RANK_INTERVAL);
            if is_due {
                ranked = Instant::now();
                let mut counted = self.0.counted.lock();
                counted.values_mut().for_each(|(used, _)| used.calls /= 2);
            }
            if names(&listed) != names(&written) || ((is_due || is_last) && listed != written) {
                self.write(listed.clone()).await;
                written = listed;
            }
            if is_last {
                return;
            }
        }
    }

    async fn write(&self, listed: Vec<Used>) {
        let file = self.0.file.clone();
        let write = move || durable_file::write(&file, KIND, FORMAT, &listed);
        if let Ok(Err(error)) = tokio::task::spawn_blocking(write).await {
            tracing::warn!(%error, "failed to write the list of functions in use");
        }
    }
}

fn names(listed: &[Used]) -> BTreeSet<(&str, &str)> {
    let names = listed.iter().map(|used| (&*used.env, &*used.function));
    names.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_most_used_functions_are_listed_first_and_a_damaged_file_lists_none() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("in-use");
        let in_use = InUse::open(file.clone());
        for number in (0..=LISTED_MAX).chain([9, 7, 9]) {
            in_use.add(&format!("demo/f{number}"), "demo", &format!("f{number}"), "");
        }
        in_use.write(in_use.list()).await;
        let listed = InUse::open(file.clone()).list();
        assert_eq!(listed.len(), LISTED_MAX);
        assert_eq!([&*listed[0].function, &*listed[1].function], ["f9", "f7"]);
        std::fs::write(&file, "damaged").unwrap();
        assert_eq!(InUse::open(file).list(), []);
    }
}
