//! `yunbase dev --functions`: the functions of a folder and the project file around it, deployed when the cluster is up, and
//! again whenever they change.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures::TryStreamExt as _;
use notify::{EventKind, RecursiveMode, Watcher as _};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::Notify;
use yunbase_client::functions::LogQuery;

use crate::deploy::{How, PROJECT_FILE, Project, roll_out};
use crate::functions::entry_text;
use yunbase_cli::environment::Environment;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::print_error;
use yunbase_cli::{say, sayln};

/// The quiet period before a deployment: editors write a file in several steps, within a few milliseconds. It delays
/// every save, so it is short; a later step is deployed separately.
const CALM: Duration = Duration::from_millis(20);
/// Longest wait for calm: something may write without end.
const CALM_MAX: Duration = Duration::from_secs(2);
/// Pause before logs are asked for again after an error.
const LOG_PAUSE: Duration = Duration::from_secs(1);
/// Names below a function that change without meaning anything for it.
const NOISE: [&str; 3] = [".git", ".cache", ".DS_Store"];

/// Deploys all functions of `folder`.
pub(super) async fn deploy_all(folder: &Path, environment: &Environment) -> Result<(), CliError> {
    let project = Project::find_within(folder, &environment.env)?;
    deploy(project, environment, false, Instant::now()).await
}

/// Deploys all functions of `folder`, then those that change, and prints the logs of all. Continues after errors, until
/// dropped.
pub(super) async fn follow(folder: &Path, environment: &Environment) {
    tokio::join!(deploy_changes(folder, environment), print_logs(environment));
}

/// This cluster is its developer's own: what is in the folder counts. `since` is when that was saved, or asked for.
async fn deploy(
    project: Project,
    environment: &Environment,
    skip_broken: bool,
    since: Instant,
) -> Result<(), CliError> {
    let how = How { dry_run: false, force: true, skip_broken };
    let rows = roll_out(project, environment, how).await?;
    let took = since.elapsed().as_millis();
    for row in rows {
        let member = |name: &str| row.get(name).and_then(Value::as_str);
        let version = row.get("version").and_then(Value::as_u64);
        if let (Some(name), Some("new" | "code" | "settings"), Some(version)) =
            (member("function"), member("change"), version)
        {
            sayln!(
                "{name}: version {version} is live after {took} ms",
                "{name}：版本 {version} 已生效，用时 {took} ms"
            );
        }
    }
    Ok(())
}

async fn deploy_changes(folder: &Path, environment: &Environment) {
    // Watching begins first, so that no change falls between.
    let (root, file) = Project::sources(folder, &environment.env);
    let changes = Arc::new(Changes::default());
    let watcher = watch(&root, file, changes.clone());
    if let Err(error) = &watcher {
        print_error(say!("cannot watch {} for changes: {error}", "无法监视 {} 的改动：{error}", root.display()));
    }
    changes.note(PROJECT_FILE.to_owned());
    loop {
        let (names, since) = changes.settled().await;
        tell(deploy_some(folder, &names, environment, since).await);
    }
}

fn tell(outcome: Result<(), CliError>) {
    if let Err(error) = outcome {
        print_error(error);
    }
}

/// Deploys those of `names` that are functions still; the cluster keeps what was deleted here. The name of the project file
/// stands for the whole project. A function that is being edited does not hold up the others.
async fn deploy_some(
    folder: &Path,
    names: &BTreeSet<String>,
    environment: &Environment,
    since: Instant,
) -> Result<(), CliError> {
    // What is left of a change that has been taken already.
    if names.is_empty() {
        return Ok(());
    }
    let project = Project::find_within(folder, &environment.env)?;
    if names.contains(PROJECT_FILE) {
        return deploy(project, environment, true, since).await;
    }
    let names: Vec<String> = names.iter().filter(|name| project.has(name)).cloned().collect();
    match names.is_empty() {
        true => Ok(()),
        false => deploy(project.only(&names)?, environment, true, since).await,
    }
}

/// Functions that have changed since they were asked for.
#[derive(Default)]
struct Changes {
    names: Mutex<BTreeSet<String>>,
    /// When the first of them changed.
    since: Mutex<Option<Instant>>,
    changed: Notify,
}

impl Changes {
    fn note(&self, name: String) {
        self.since.lock().get_or_insert_with(Instant::now);
        self.names.lock().insert(name);
        self.changed.notify_one();
    }

    /// Waits for a change, then for a quiet period. Returns the changed names and the time of the first change.
    async fn settled(&self) -> (BTreeSet<String>, Instant) {
        self.changed.notified().await;
        let calm = async { while tokio::time::timeout(CALM, self.changed.notified()).await.is_ok() {} };
        let _ = tokio::time::timeout(CALM_MAX, calm).await;
        let since = self.since.lock().take().unwrap_or_else(Instant::now);
        (std::mem::take(&mut *self.names.lock()), since)
    }
}

/// Notes each function in which something changes, and changes of the project `file`, for as long as the watcher lives.
fn watch(root: &Path, file: Option<PathBuf>, changes: Arc<Changes>) -> notify::Result<notify::RecommendedWatcher> {
    let folder = root.to_owned();
    // Editors replace a file when they save it, so its folder is watched.
    let above = file.as_deref().and_then(Path::parent).map(Path::to_owned);
    let mut watcher = notify::recommended_watcher(move |event: notify::Result<notify::Event>| {
        // Packing reads files, which is an event too.
        let event = event.ok().filter(|event| !matches!(event.kind, EventKind::Access(_)));
        let paths = event.into_iter().flat_map(|event| event.paths);
        paths
            .filter_map(|path| match Some(&path) == file.as_ref() {
                true => Some(PROJECT_FILE.to_owned()),
                false => function_of(&folder, &path),
            })
            .for_each(|name| changes.note(name));
    })?;
    if let Some(above) = above.filter(|above| above != root) {
        watcher.watch(&above, RecursiveMode::NonRecursive)?;
        if !root.exists() {
            return Ok(watcher);
        }
    }
    watcher.watch(root, RecursiveMode::Recursive)?;
    Ok(watcher)
}

/// The function that a changed path belongs to.
fn function_of(root: &Path, path: &Path) -> Option<String> {
    let mut names = path.strip_prefix(root).ok()?.iter().map(|name| name.to_str());
    let function = names.next()??.to_owned();
    let is_noise = function.starts_with('.') || names.any(|name| name.is_some_and(|name| NOISE.contains(&name)));
    (!is_noise).then_some(function)
}

async fn print_logs(environment: &Environment) {
    let mut since_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64);
    loop {
        let query = LogQuery { since_ms, ..LogQuery::default().following() };
        if let Ok(client) = environment.builder().connect_lazily() {
            let mut entries = std::pin::pin!(client.functions().logs(query));
            while let Ok(Some(entry)) = entries.try_next().await {
                since_ms = since_ms.max(entry.started_at_ms.saturating_add(1));
                eprintln!("{}", entry_text(&entry));
            }
        }
        // A node that is stopped or killed on purpose is no reason for a message.
        tokio::time::sleep(LOG_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_belong_to_the_function_in_whose_folder_they_are() {
        let of = |path: &str| function_of(Path::new("/p/fns"), Path::new(path));
        assert_eq!(of("/p/fns/pay/lib/a.js").as_deref(), Some("pay"));
        assert_eq!(of("/p/fns/pay").as_deref(), Some("pay"));
        for noise in [
            "/p/fns",
            "/p/other/a.js",
            "/p/fns/.yunbase/dev.json",
            "/p/fns/pay/.git/index",
            "/p/fns/pay/node_modules/.cache/x",
        ] {
            assert_eq!(of(noise), None, "{noise}");
        }
    }

    #[tokio::test]
    async fn what_changes_together_is_deployed_together() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        for name in ["a", "b"] {
            std::fs::create_dir(root.join(name)).unwrap();
        }
        let changes = Arc::new(Changes::default());
        let _watcher = watch(&root, None, changes.clone()).unwrap();
        std::fs::write(root.join("a/index.js"), "1").unwrap();
        std::fs::write(root.join("b/index.js"), "1").unwrap();
        while changes.names.lock().len() < 2 {
            tokio::time::sleep(CALM).await;
        }
        let (names, since) = changes.settled().await;
        assert!(since.elapsed() >= CALM);
        assert_eq!(names, BTreeSet::from(["a".to_owned(), "b".to_owned()]));
    }
}
