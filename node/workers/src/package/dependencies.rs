//! What a function needs of others, by its `package.json`.

use std::path::Path;

use serde_json::Value;

use super::handler::manifest_of;
use super::{PackageError, names};

/// Packages that every node has loaded already, with the major version that it has: `yunbase fn setup` gets them.
const PRELOADED: [(&str, &str); 2] = [("wx-server-sdk", "4"), ("@cloudbase/node-sdk", "3")];

/// The processor of this machine, as npm names it.
pub fn local_processor() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "x64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// The dependencies in a `package.json` that a function has to bring, since nodes do not have them.
pub fn needed_dependencies(manifest: &Value) -> Vec<String> {
    let dependencies = manifest.get("dependencies").and_then(Value::as_object);
    let is_preloaded = |name: &str, version: &Value| {
        let had = PRELOADED.iter().find(|(preloaded, _)| *preloaded == name);
        had.is_some_and(|(_, major)| is_of_major(version.as_str().unwrap_or_default(), major))
    };
    dependencies
        .into_iter()
        .flatten()
        .filter(|(name, version)| !is_preloaded(name, version))
        .map(|(name, _)| name.clone())
        .collect()
}

/// Those of them that the unpacked package in `folder` does not bring. It may do without: code that was bundled has them in it.
pub fn missing_dependencies(folder: &Path) -> Result<Vec<String>, PackageError> {
    let modules = folder.join("node_modules");
    let is_missing = |name: &String| {
        let path = names::path(name.as_bytes());
        !path.is_ok_and(|path| modules.join(path).exists())
    };
    let needed = needed_dependencies(&manifest_of(folder)?);
    Ok(needed.into_iter().filter(is_missing).collect())
}

/// Whether a version range such as `^4.0.2`, `~4.0`, `latest` or `*` is content with this major version.
fn is_of_major(range: &str, major: &str) -> bool {
    let range = range.trim().trim_start_matches(['^', '~', '=', 'v', ' ']);
    let first = range.split(['.', ' ']).next().unwrap_or_default();
    first == major || matches!(first, "" | "*" | "x" | "latest")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_nodes_have_loaded_is_not_needed() {
        let needed =
            |version: &str| needed_dependencies(&json!({"dependencies": {"wx-server-sdk": version, "dayjs": "1"}}));
        for had in ["latest", "^4.0.2", "~4.0", "4", "*", ""] {
            assert_eq!(needed(had), ["dayjs"], "{had}");
        }
        for other in ["~2.6.3", "3.0.1", "40.0.0", ">=2"] {
            assert_eq!(needed(other), ["wx-server-sdk", "dayjs"], "{other}");
        }
    }

    #[test]
    fn what_a_package_brings_is_not_missing() {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path();
        assert!(missing_dependencies(at).unwrap().is_empty());
        let manifest = json!({"dependencies": {"dayjs": "1", "@a/b": "1", "../..": "1", "x": "1"}});
        std::fs::write(at.join("package.json"), manifest.to_string()).unwrap();
        std::fs::create_dir_all(at.join("node_modules/@a/b")).unwrap();
        std::fs::create_dir_all(at.join("node_modules/x")).unwrap();
        assert_eq!(missing_dependencies(at).unwrap(), ["dayjs", "../.."]);
    }
}
