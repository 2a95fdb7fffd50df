//! Finds the platform that this node reports to deploys, which install npm packages for it.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::sync::Mutex;
use yunbase_base::functions::platform::{LOCAL_SYSTEM, Platform};
use yunbase_workers::host::is_old_node;
use yunbase_workers::package::local_processor;

/// Longest that Node.js may take to print its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);

/// Remembers the last answer. `yunbase fn setup` can install another binary while the node runs.
#[derive(Default)]
pub(super) struct LocalPlatform(Mutex<Option<(PathBuf, Platform)>>);

impl LocalPlatform {
    /// This machine with the Node.js binary `node`.
    pub(super) async fn with(&self, node: PathBuf) -> Platform {
        let mut known = self.0.lock().await;
        if let Some((_, platform)) = known.as_ref().filter(|(asked, _)| *asked == node) {
            return platform.clone();
        }
        // A node with an old Node.js forwards its calls, so packages must not be chosen for that version.
        let version = version_of(&node).await.filter(|version| !is_old_node(version));
        let platform = Platform::new(LOCAL_SYSTEM, local_processor(), version.as_deref());
        *known = Some((node, platform.clone()));
        platform
    }
}

async fn version_of(node: &Path) -> Option<String> {
    let running = tokio::process::Command::new(node).arg("--version").stdin(Stdio::null()).kill_on_drop(true).output();
    let output = tokio::time::timeout(VERSION_TIMEOUT, running).await;
    let printed = String::from_utf8(output.ok()?.ok()?.stdout).ok()?;
    Some(printed.trim().strip_prefix('v')?.to_owned())
}
