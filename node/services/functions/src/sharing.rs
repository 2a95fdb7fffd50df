//! Decides which functions may share a worker, and with which others.
//!
//! The policy of the environment allows it, and a function can opt out in its package. The runner then tells the functions apart
//! further by what it knows of their processes, and keeps those alone that cannot be instances.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use moka::sync::Cache;
use tokio::sync::watch;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::lenient_json;
use yunbase_base::policy::names::SHARED_WORKERS;
use yunbase_workers::Runner;
use yunbase_workers::package::settings::{OVERRIDES_FILE, SHARED_WORKER, shared_worker};

use crate::deploy::Live;
use crate::engine::Engine;
use crate::held::Held;
use crate::packages::Packages;
use crate::permissions;
use crate::registry::{Runnable, worker_id};

/// Packages whose setting is remembered.
const PACKAGES_MAX: u64 = 10_000;
/// How long a listing waits for packages that this node does not have.
const FETCHES_MAX: Duration = Duration::from_secs(3);

/// Why a function has its own processes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Alone {
    /// It is an HTTP function.
    Http,
    /// The policy of its environment has `shared_workers` off.
    Policy,
    /// It has opted out.
    Setting,
    /// The runner has found this, an English clause.
    Code(String),
}

impl Alone {
    /// Its name in the API, and an English clause.
    pub fn described(self) -> (&'static str, String) {
        match self {
            Self::Http => ("http", "it is an HTTP function".to_owned()),
            Self::Policy => ("policy", format!("`{SHARED_WORKERS}` is off")),
            Self::Setting => ("setting", format!("its `{SHARED_WORKER}` is false")),
            Self::Code(clause) => ("code", clause),
        }
    }
}

/// Assigns versions to shared workers.
#[derive(Clone)]
pub(crate) struct Sharing(Arc<Inner>);

struct Inner {
    map: SharedMap,
    packages: Packages,
    engine: Engine,
    held: Held,
    /// Whether a package allows it, by digest.
    allowed: Cache<String, bool>,
}

impl Sharing {
    pub(crate) fn new(map: SharedMap, packages: Packages, engine: Engine) -> Self {
        Self(Arc::new(Inner {
            held: Held::new(map.clone(), engine.clone()),
            map,
            packages,
            engine,
            allowed: Cache::new(PACKAGES_MAX),
        }))
    }

    pub(crate) fn held(&self) -> &Held {
        &self.0.held
    }

    /// The group whose workers a version may share. Its package must be ready.
    pub(crate) async fn group(&self, env: &str, runnable: &Runnable) -> Option<String> {
        let version = &runnable.version;
        if version.config.is_server() || !self.is_on(env) || !self.allows(&version.digest).await {
            return None;
        }
        let identity = self.0.map.env_identity(env);
        Some(format!("{identity}/{}", runnable.secrets_digest))
    }

    /// The handle with which to call or load a version. Its package must be ready.
    pub(crate) async fn runner(&self, runner: &Runner, env: &str, runnable: &Runnable) -> Runner {
        runner.sharing(self.group(env, runnable).await.as_deref())
    }

    /// Unlike most switches, it is off without a policy.
    fn is_on(&self, env: &str) -> bool {
        let policy = self.0.map.policy(env);
        policy.is_some_and(|policy| policy.allows(SHARED_WORKERS))
    }

    async fn allows(&self, digest: &str) -> bool {
        if let Some(known) = self.0.allowed.get(digest) {
            return known;
        }
        // A failure is not remembered: the next call may be able to read the files.
        let Some(allows) = read(self.0.packages.folder_of(digest)).await else {
            return false;
        };
        self.0.allowed.insert(digest.to_owned(), allows);
        allows
    }

    /// The names of functions, each with the reason why this node keeps it in its own processes.
    pub(crate) async fn list(&self, env: &str, lives: Vec<Live>) -> Vec<(String, Option<Alone>)> {
        let (deadline, mut listed) = (Instant::now() + FETCHES_MAX, Vec::new());
        for live in lives {
            let alone = self.why_alone(env, &live, deadline).await;
            listed.push((live.function.name, alone));
        }
        listed
    }

    /// The names of the functions whose timers have sent a request during a later call on this node.
    pub(crate) fn with_late_timers(&self, env: &str, lives: Vec<Live>) -> Vec<String> {
        let Some(runner) = self.0.engine.started() else {
            return Vec::new();
        };
        let late = lives.into_iter().filter(|Live { function, version }| {
            let id = worker_id(env, function, version.number);
            runner.has_late_timer(&id, &version.digest)
        });
        late.map(|live| live.function.name).collect()
    }

    async fn why_alone(&self, env: &str, live: &Live, deadline: Instant) -> Option<Alone> {
        let Live { function, version } = live;
        if version.config.is_server() {
            return Some(Alone::Http);
        }
        if !self.is_on(env) {
            return Some(Alone::Policy);
        }
        let folder = self.0.packages.folder_of(&version.digest);
        let known = self.0.allowed.get(&version.digest);
        if known.is_none() && !folder.is_dir() && Instant::now() < deadline {
            let (packages, env, version) = (self.0.packages.clone(), env.to_owned(), version.clone());
            let fetching = tokio::spawn(async move { packages.ready(&env, &version).await });
            // The fetch goes on, and a later listing finds the package.
            let _ = tokio::time::timeout_at(deadline.into(), fetching).await;
        }
        // Verifying every package would take too long, so what is read here decides no call.
        let allows = match known {
            Some(_) => known,
            None => read(folder).await,
        };
        if allows == Some(false) {
            return Some(Alone::Setting);
        }
        let id = worker_id(env, function, version.number);
        let runner = self.0.engine.started()?;
        let harm = runner.harm_of(&id, &version.digest);
        harm.or_else(|| runner.why_alone(&id)).map(Alone::Code)
    }

    /// Retires the workers of each environment that is deleted or whose setting changes, until the node stops.
    pub(crate) async fn run(self, mut stopping: watch::Receiver<bool>) {
        let mut changes = self.0.map.watch();
        let mut before = self.environments();
        loop {
            tokio::select! {
                changed = changes.changed() => if changed.is_err() { return },
                _ = stopping.wait_for(|stopping| *stopping) => return,
            }
            let now = self.environments();
            for (env, was_on) in &before {
                match now.get(env) {
                    Some(is_on) if is_on == was_on => {}
                    same => self.retire(env, same.is_none()),
                }
            }
            before = now;
        }
    }

    /// Whether the setting is on, for each environment.
    fn environments(&self) -> HashMap<String, bool> {
        let map = self.0.map.get();
        let names = map.environments.keys();
        names.map(|env| (env.clone(), self.is_on(env))).collect()
    }

    /// Unless `retires_all`, spares the functions that are known to have their own processes in both modes.
    fn retire(&self, env: &str, retires_all: bool) {
        let Some(runner) = self.0.engine.started() else {
            return;
        };
        let prefix = format!("{env}/");
        runner.retire(|version| {
            let may_share = !version.member.is_empty() && self.0.allowed.get(&version.package) != Some(false);
            version.id.starts_with(&prefix) && (retires_all || may_share)
        });
    }
}

/// Equal for equal names and values. It is keyed, so it tells nothing about them outside this process.
pub(crate) fn digest_of(secrets: &BTreeMap<String, String>) -> String {
    static KEY: LazyLock<[u8; 32]> = LazyLock::new(rand::random);
    let mut hasher = blake3::Hasher::new_keyed(&KEY);
    for text in secrets.iter().flat_map(|(name, value)| [name, value]) {
        hasher.update(&(text.len() as u64).to_le_bytes());
        hasher.update(text.as_bytes());
    }
    hasher.finalize().to_hex().to_string()
}

/// Whether an unpacked package allows a shared worker; `None` if it cannot be read. An invalid value does not allow it.
async fn read(package: PathBuf) -> Option<bool> {
    let read = tokio::task::spawn_blocking(move || setting(&package)).await;
    Some(read.ok()?.ok()?.unwrap_or(false))
}

/// The setting of an unpacked package, or what is wrong with it.
pub(crate) fn setting(package: &Path) -> io::Result<Result<bool, String>> {
    for file in [OVERRIDES_FILE, "config.json"] {
        let text = match permissions::read(&package.join(file)) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory) => {
                continue;
            }
            text => text?,
        };
        match shared_worker(&lenient_json::parse(&text).unwrap_or_default()) {
            Ok(None) => {}
            Ok(Some(allows)) => return Ok(Ok(allows)),
            Err(why) => return Ok(Err(format!("{file}: {why}"))),
        }
    }
    Ok(Ok(true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_secrets_have_the_same_digest() {
        let digest = |secrets: &[(&str, &str)]| {
            let owned = |&(name, value): &(&str, &str)| (name.to_owned(), value.to_owned());
            digest_of(&secrets.iter().map(owned).collect())
        };
        let sets: [&[(&str, &str)]; 6] =
            [&[], &[("A", "")], &[("A", "BC")], &[("AB", "C")], &[("B", "BC")], &[("A", "BC"), ("B", "BC")]];
        assert_eq!(std::collections::HashSet::from(sets.map(digest)).len(), sets.len());
        assert_eq!(sets.map(digest), sets.map(digest));
    }

    #[test]
    fn the_setting_of_a_project_wins_over_that_of_the_function() {
        let package = tempfile::tempdir().unwrap();
        let with = |file: &str, text: &str| {
            std::fs::write(package.path().join(file), text).unwrap();
            setting(package.path()).unwrap()
        };
        assert_eq!(with("index.js", ""), Ok(true));
        assert_eq!(with("config.json", "[]"), Ok(true));
        let invalid = with("config.json", r#"{"sharedWorker": 0}"#).unwrap_err();
        assert_eq!(invalid, "config.json: `sharedWorker` must be true or false");
        assert_eq!(with("config.json", r#"{"sharedWorker": false,}"#), Ok(false));
        assert_eq!(with(OVERRIDES_FILE, r#"{"sharedWorker": true}"#), Ok(true));
    }
}
