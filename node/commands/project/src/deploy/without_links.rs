//! Adds installed packages to a function without symbolic links, which Windows allows only in Developer Mode.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use serde_json::Value;

use super::dependencies::{copy_folder, remove};
use super::lenient_json;
use super::package_cache::{MODULES, packages};
use crate::paths::canonical;

/// Members of a manifest that name the packages that it may load.
const NEEDS: [&str; 3] = ["dependencies", "optionalDependencies", "peerDependencies"];

/// Replaces each link that npm has made in `work` for a `file:` dependency by a file that holds its path in the function.
pub(super) fn record_links(work: &Path) -> io::Result<()> {
    let (root, modules) = (canonical(work)?, work.join(MODULES));
    for package in packages(&modules)? {
        let link = modules.join(package);
        if link.is_symlink() {
            let target = canonical(&link)?;
            let target = target.strip_prefix(&root).map_err(io::Error::other)?;
            remove(&link)?;
            fs::write(link, target.as_os_str().as_encoded_bytes())?;
        }
    }
    Ok(())
}

/// Copies to the function in `folder` the `installed` packages that it lacks. Its own packages stay. Where an added package
/// needs another version of one of them, that version goes into the added package.
pub(super) fn add(installed: &Path, folder: &Path, lacking: &[String]) -> io::Result<()> {
    let modules = folder.join(MODULES);
    let (added, kept): (Vec<String>, Vec<String>) = packages(installed)?
        .into_iter()
        .partition(|package| lacking.contains(package) || !modules.join(package).exists());
    let differs =
        |package: &String| manifest(&installed.join(package))["version"] != manifest(&modules.join(package))["version"];
    let shadowed: BTreeSet<String> = kept.into_iter().filter(differs).collect();
    let copy = |package: &str, to: &Path| {
        let mut from = installed.join(package);
        if from.is_file() {
            from = folder.join(fs::read_to_string(&from)?);
        }
        // A function can depend on a folder that is already in its `node_modules`.
        if to.starts_with(&from) {
            return Ok(());
        }
        remove(to)?;
        copy_folder(&from, to, None)
    };
    for package in added {
        let place = modules.join(&package);
        copy(&package, &place)?;
        let mut pending = needs(&place);
        while let Some(needed) = pending.pop() {
            let nested = place.join(MODULES).join(&needed);
            if shadowed.contains(&needed) && !nested.exists() {
                copy(&needed, &nested)?;
                pending.extend(needs(&nested));
            }
        }
    }
    Ok(())
}

fn manifest(package: &Path) -> Value {
    let manifest = lenient_json::read(&package.join("package.json"));
    manifest.ok().flatten().unwrap_or_default()
}

/// The names that a package and the packages within it may load.
fn needs(package: &Path) -> Vec<String> {
    let (manifest, modules) = (manifest(package), package.join(MODULES));
    let own = NEEDS.iter().filter_map(|member| manifest[member].as_object());
    let mut names: Vec<String> = own.flat_map(|names| names.keys().cloned()).collect();
    for nested in packages(&modules).unwrap_or_default() {
        names.extend(needs(&modules.join(nested)));
    }
    names
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn package(folder: &Path, version: &str, needed: &[&str]) {
        let needed: serde_json::Map<_, _> = needed.iter().map(|name| ((*name).to_owned(), json!("*"))).collect();
        let manifest = json!({"version": version, "dependencies": needed});
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("package.json"), manifest.to_string()).unwrap();
    }

    #[test]
    fn each_package_finds_its_own_versions() {
        let (work, function) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (installed, own) = (work.path().join(MODULES), function.path().join(MODULES));
        package(&installed.join("@s/new"), "1", &["old", "same"]);
        package(&installed.join("old"), "2", &["older"]);
        package(&installed.join("older"), "2", &["old"]);
        package(&installed.join("same"), "1", &[]);
        for name in ["old", "older", "same"] {
            package(&own.join(name), "1", &[]);
        }
        package(&work.path().join("lib/local"), "0", &[]);
        package(&function.path().join("lib/local"), "7", &[]);
        yunbase_base::files::symlink("../lib/local", installed.join("local")).unwrap();

        record_links(work.path()).unwrap();
        add(&installed, function.path(), &["@s/new".to_owned()]).unwrap();
        for (path, version) in [
            ("@s/new", json!("1")),
            ("old", json!("1")),
            ("local", json!("7")),
            ("@s/new/node_modules/old", json!("2")),
            ("@s/new/node_modules/older", json!("2")),
            ("@s/new/node_modules/same", Value::Null),
        ] {
            assert_eq!(manifest(&own.join(path))["version"], version, "{path}");
        }
        assert!(!own.join("local").is_symlink());
    }
}
