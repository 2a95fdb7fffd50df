//! Checks what `yunbase fn setup` installs: Node.js, and the packages that a deploy leaves out because nodes have them.

use std::io;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::{Value, json};
use tokio::process::Command;

use super::{Lack, START_MAX};
use crate::package::needed_dependencies;
use crate::sandbox::NODE_OPTIONS;

const NODE_MAJOR_MIN: u32 = 20;
const NODE_FIX: &str = "run `yunbase fn setup` as the node's user, or set functions_node to a Node.js binary, version 20 or later; then restart the node";
const START_FIX: &str = "install the libraries that Node.js needs, such as libatomic (Debian: apt install libatomic1; RHEL: dnf install libatomic), or run `yunbase fn setup` as the node's user; then restart the node";
pub(super) const SHARED_PACKAGES: [&str; 2] = ["wx-server-sdk", "@cloudbase/node-sdk"];

/// What is wrong with the Node.js at `node`. With an error, no worker can start.
pub(super) async fn check_node(node: &Path) -> Result<Option<Lack>, Lack> {
    let shown = node.display();
    let missing = |why: String, fix: &str| {
        let why = format!("Node.js cannot be started: {shown}: {why}");
        Lack::new("host_no_node", why, fix)
    };
    let output = match run(node, &["--version"]).await {
        Ok(output) => output,
        Err(error) if error.kind() == io::ErrorKind::TimedOut => return Ok(None),
        Err(error) => return Err(missing(error.to_string(), NODE_FIX)),
    };
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        let first = said.lines().next().unwrap_or_default();
        return Err(missing(format!("{first} ({})", output.status), START_FIX));
    }
    let version = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if major_of(&version).is_none_or(|major| major >= NODE_MAJOR_MIN) {
        return Ok(None);
    }
    let why = format!("{shown} is Node.js {version}, but functions need version {NODE_MAJOR_MIN} or later");
    let lack = Lack::new("host_old_node", why, NODE_FIX);
    // A version that accepts the options of a worker may run some functions.
    let arguments = [&NODE_OPTIONS[..], &["--eval", "0"]].concat();
    match run(node, &arguments).await {
        Ok(output) if !output.status.success() => Err(lack),
        _ => Ok(Some(lack)),
    }
}

async fn run(node: &Path, arguments: &[&str]) -> io::Result<Output> {
    let mut command = Command::new(node);
    command.args(arguments).env_remove("NODE_OPTIONS").stdin(Stdio::null()).kill_on_drop(true);
    tokio::time::timeout(START_MAX, command.output()).await?
}

fn major_of(version: &str) -> Option<u32> {
    version.strip_prefix('v')?.split('.').next()?.parse().ok()
}

/// Reports shared packages that `runtime` lacks, or has in another major version than deploys rely on.
pub(super) fn check_packages(runtime: &Path) -> Option<Lack> {
    let is_usable = |name: &str| {
        let manifest = runtime.join("node_modules").join(name).join("package.json");
        let manifest = std::fs::read(manifest).unwrap_or_default();
        serde_json::from_slice::<Value>(&manifest).is_ok_and(|manifest| {
            let wanted = json!({ "dependencies": { name: manifest["version"] } });
            needed_dependencies(&wanted).is_empty()
        })
    };
    let mut lacking = SHARED_PACKAGES.to_vec();
    lacking.retain(|name| !is_usable(name));
    let (names, runtime) = (lacking.join(" or "), runtime.display());
    (!lacking.is_empty()).then(|| {
        Lack::new(
            "host_no_runtime",
            format!("the function runtime in {runtime} is missing or outdated, so functions that use {names} can fail"),
            format!("run `yunbase fn setup --dir {runtime}` as the node's user, and restart the node"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_node_js_that_fails_at_once_is_reported_with_the_libraries_to_install() {
        let lack = check_node(Path::new("/bin/false")).await.unwrap_err();
        assert_eq!((lack.check, lack.fix.as_str()), ("host_no_node", START_FIX));
    }

    #[test]
    fn a_runtime_needs_each_package_in_the_major_version_that_deploys_leave_out() {
        let runtime = tempfile::tempdir().unwrap();
        let install = |name: &str, version: &str| {
            let folder = runtime.path().join("node_modules").join(name);
            std::fs::create_dir_all(&folder).unwrap();
            let manifest = json!({ "version": version }).to_string();
            std::fs::write(folder.join("package.json"), manifest).unwrap();
        };
        let why = || check_packages(runtime.path()).map(|lack| lack.why);
        assert!(why().unwrap().contains("wx-server-sdk or @cloudbase"));
        install("@cloudbase/node-sdk", "3.1.0");
        install("wx-server-sdk", "2.6.3");
        assert!(why().unwrap().contains("use wx-server-sdk can fail"));
        install("wx-server-sdk", "4.0.2");
        assert_eq!(why(), None);
    }
}
