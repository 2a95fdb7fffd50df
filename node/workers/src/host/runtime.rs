//! Checks what `yunbase fn setup` installs: Node.js, and the packages that a deploy leaves out because nodes have them.

use std::io;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::{Value, json};
use tokio::process::Command;

use super::{Lack, START_MAX};
use crate::package::needed_dependencies;

/// The major version of Node.js that `yunbase fn setup` installs, and the oldest that runs functions.
pub const NODE_MAJOR: u32 = 26;
const START_FIX: &str = "install the libraries that Node.js needs, such as libatomic (Debian: apt install libatomic1; RHEL: dnf install libatomic), or run `yunbase fn setup` as the node's user; then restart the node";
pub(super) const SHARED_PACKAGES: [&str; 2] = ["wx-server-sdk", "@cloudbase/node-sdk"];

/// Says why the Node.js at `node` cannot run workers. `runtime` is the folder of `yunbase fn setup`.
pub(super) async fn check_node(node: &Path, runtime: &Path) -> Result<(), Lack> {
    let (shown, runtime) = (node.display(), runtime.display());
    let install = format!(
        "run `yunbase fn setup --dir {runtime}` as the node's user; if functions_node is set, remove it or set it to Node.js {NODE_MAJOR} or later; then restart the node"
    );
    let missing = |why: String, fix: &str| {
        let why = format!("Node.js cannot be started: {shown}: {why}");
        Lack::new("host_no_node", why, fix)
    };
    let output = match print_version(node).await {
        Ok(output) => output,
        Err(error) if error.kind() == io::ErrorKind::TimedOut => return Ok(()),
        Err(error) => return Err(missing(error.to_string(), &install)),
    };
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        let first = said.lines().next().unwrap_or_default();
        return Err(missing(format!("{first} ({})", output.status), START_FIX));
    }
    let version = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if is_old_node(&version) {
        let why = format!("{shown} is Node.js {version}, but functions need version {NODE_MAJOR} or later");
        return Err(Lack::new("host_old_node", why, install));
    }
    Ok(())
}

async fn print_version(node: &Path) -> io::Result<Output> {
    let mut command = Command::new(node);
    command.arg("--version").env_remove("NODE_OPTIONS").stdin(Stdio::null()).kill_on_drop(true);
    tokio::time::timeout(START_MAX, command.output()).await?
}

/// Whether a version of Node.js, such as `v24.1.0` or `24.1.0`, is too old for functions.
pub fn is_old_node(version: &str) -> bool {
    let major = version.trim_start_matches('v').split('.').next();
    major.and_then(|major| major.parse::<u32>().ok()).is_some_and(|major| major < NODE_MAJOR)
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
        let lack = check_node(Path::new("/bin/false"), Path::new("runtime")).await.unwrap_err();
        assert_eq!((lack.check, lack.fix.as_str()), ("host_no_node", START_FIX));
    }

    #[test]
    fn only_a_version_below_26_is_old() {
        let versions = ["v8.9.4", "24.1.0", "v25.9.0", "v26.0.0", "26.10.0", "v100.0.0", "nightly"];
        assert_eq!(versions.map(is_old_node), [true, true, true, false, false, false, false]);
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
