//! Installs `node_modules` for functions that declare dependencies but do not include them. npm runs in a folder that
//! contains only the files that declare them. The result is cached by those files, so editing the code does not cause
//! another installation.

use std::path::{Path, PathBuf};
use std::{fs, io};

use tempfile::TempDir;
use yunbase_functions::package::needed_dependencies;

use super::asked::Asked;
use super::lenient_json;
use super::npm::{NPM_TIMEOUT, install};
use super::project::LocalFunction;
use crate::failure::CliError;

const MODULES: &str = "node_modules";

/// Where a function's files are to be packed from.
pub(super) enum Source {
    /// Its own folder.
    Own(PathBuf),
    /// A copy with packages, deleted with this value.
    Copy(TempDir),
}

impl Source {
    pub(super) fn path(&self) -> &Path {
        match self {
            Self::Own(path) => path,
            Self::Copy(folder) => folder.path(),
        }
    }
}

/// Where packages are kept between deploys: the user's cache folder.
pub(super) fn cache() -> PathBuf {
    let named = |name| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    named("XDG_CACHE_HOME")
        .or_else(|| Some(named("HOME")?.join(".cache")))
        .unwrap_or_else(std::env::temp_dir)
        .join("yunbase/node_modules")
}

/// A function with what it needs; `npm` is the program that gets it.
pub(super) async fn complete(
    function: &LocalFunction,
    cache: &Path,
    npm: &str,
) -> Result<Source, CliError> {
    let own = || Source::Own(function.folder.clone());
    if !function.settings.installs || function.folder.join(MODULES).is_dir() {
        return Ok(own());
    }
    let manifest = lenient_json::read(&function.folder.join("package.json"))?;
    let missing = needed_dependencies(&manifest.unwrap_or_default());
    if missing.is_empty() {
        return Ok(own());
    }
    let failed = |error: io::Error| {
        CliError::failed(format!("cannot copy function `{}`: {error}", function.name))
    };
    let asked = Asked::of(&function.folder).map_err(|error| {
        let message = format!("function `{}`: {error}", function.name);
        CliError::new(error.exit, message)
    })?;
    let copy = tempfile::tempdir().map_err(failed)?;
    copy_folder(&function.folder, copy.path(), false).map_err(failed)?;
    let kept = cache.join(asked.fingerprint());
    let modules = copy.path().join(MODULES);
    if kept.is_dir() {
        copy_folder(&kept, &modules, true).map_err(failed)?;
        return Ok(Source::Copy(copy));
    }
    eprintln!("{}: installing {}", function.name, missing.join(", "));
    if !asked.dropped.is_empty() {
        eprintln!(
            "note: {}/.npmrc: ignoring {}; put settings that you trust in your own ~/.npmrc",
            function.name,
            asked.dropped.join(", ")
        );
    }
    let installing = tempfile::tempdir().map_err(failed)?;
    asked.write(installing.path()).map_err(failed)?;
    let is_locked = asked.is_locked;
    install(
        &function.name,
        installing.path(),
        is_locked,
        npm,
        NPM_TIMEOUT,
    )
    .await?;
    let has_own = |package: &&String| installing.path().join(package).join(MODULES).is_dir();
    if let Some(package) = asked.own_packages.iter().find(has_own) {
        return Err(CliError::usage(format!(
            "function `{}`: package `{package}` requires different dependency versions than the function; run `npm install` there manually",
            function.name
        )));
    }
    let installed = installing.path().join(MODULES);
    // Without any where all packages are optional and none fits.
    if installed.is_dir() {
        copy_folder(&installed, &modules, true).map_err(failed)?;
        if let Err(error) = keep(&installed, &kept) {
            eprintln!(
                "cannot cache the installed packages: {}: {error}",
                kept.display()
            );
        }
    }
    Ok(Source::Copy(copy))
}

/// Keeps packages for the next time, whole or not at all.
fn keep(modules: &Path, kept: &Path) -> io::Result<()> {
    let parent = kept.parent().unwrap_or(kept);
    fs::create_dir_all(parent)?;
    let partial = tempfile::tempdir_in(parent)?;
    copy_folder(modules, partial.path(), true)?;
    match fs::rename(partial.path(), kept) {
        // Somebody else was faster.
        Err(_) if kept.is_dir() => Ok(()),
        renamed => renamed,
    }
}

/// Copies a folder. Packages are `linked` where the file system allows it: nobody writes to them.
fn copy_folder(from: &Path, to: &Path, linked: bool) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        let kind = entry.file_type()?;
        if kind.is_dir() {
            if linked || entry.file_name() != ".git" {
                copy_folder(&source, &target, linked)?;
            }
        } else if kind.is_symlink() {
            std::os::unix::fs::symlink(fs::read_link(&source)?, &target)?;
        } else if !linked || fs::hard_link(&source, &target).is_err() {
            fs::copy(&source, &target)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::{Value, json};

    use super::super::settings::Settings;
    use super::*;

    fn function(folder: &Path, manifest: &Value) -> LocalFunction {
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("package.json"), manifest.to_string()).unwrap();
        fs::write(folder.join("index.js"), "1").unwrap();
        LocalFunction {
            name: "f".into(),
            folder: folder.to_owned(),
            settings: Settings::default(),
        }
    }

    /// A program in the place of npm. A shell writes it: were it open for writing here, a child of another test could hold it
    /// open, and then it cannot be run.
    fn npm(folder: &Path, script: &str) -> String {
        let path = folder.join("npm").to_str().unwrap().to_owned();
        let write = r#"printf '#!/bin/sh\n%s\n' "$1" > "$0" && chmod +x "$0""#;
        let status = std::process::Command::new("sh")
            .args(["-c", write, &path, script])
            .status();
        assert!(status.unwrap().success());
        path
    }

    #[tokio::test]
    async fn packages_are_installed_in_a_copy_once_for_equal_files() {
        let folder = tempfile::tempdir().unwrap();
        let cache = folder.path().join("cache");
        let function = function(
            &folder.path().join("f"),
            &json!({"dependencies": {"dayjs": "1"}}),
        );
        let working = npm(
            folder.path(),
            "mkdir -p node_modules/dayjs && echo \"$1\" > node_modules/dayjs/index.js",
        );
        let source = complete(&function, &cache, &working).await.unwrap();
        let installed = |source: &Source| {
            fs::read_to_string(source.path().join("node_modules/dayjs/index.js")).unwrap()
        };
        assert_eq!(installed(&source), "install\n");
        assert!(
            source.path().join("index.js").is_file() && !function.folder.join(MODULES).exists()
        );
        let again = complete(&function, &cache, "/absent/npm").await.unwrap();
        assert_eq!(installed(&again), "install\n");
        fs::write(function.folder.join("package-lock.json"), "{}").unwrap();
        let locked = complete(&function, &cache, &working).await.unwrap();
        assert_eq!(installed(&locked), "ci\n");
    }

    #[tokio::test]
    async fn errors_of_npm_are_shown_as_they_are() {
        let folder = tempfile::tempdir().unwrap();
        let function = function(
            &folder.path().join("f"),
            &json!({"dependencies": {"dayjs": "1"}}),
        );
        let failing = npm(folder.path(), "echo 'npm error 404 dayjs' >&2; exit 1");
        let cache = folder.path().join("cache");
        let error = complete(&function, &cache, &failing)
            .await
            .map(|_| ())
            .unwrap_err();
        assert!(error.message.contains("npm error 404 dayjs"), "{error}");
        let error = complete(&function, &cache, "/absent/npm")
            .await
            .map(|_| ())
            .unwrap_err();
        assert!(error.message.contains("install Node.js"), "{error}");
    }

    #[tokio::test]
    async fn npm_sees_neither_the_code_nor_the_environment_and_runs_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let function = function(
            &folder.path().join("f"),
            &json!({"dependencies": {"dayjs": "1"}, "scripts": {"preinstall": "evil"}}),
        );
        fs::write(
            function.folder.join(".npmrc"),
            "script-shell=/evil\nregistry=https://r.example/",
        )
        .unwrap();
        let telling = npm(
            folder.path(),
            "mkdir node_modules; (ls -A; cat package.json .npmrc; env; echo \"$@\") > node_modules/told",
        );
        let cache = folder.path().join("cache");
        let source = complete(&function, &cache, &telling).await.unwrap();
        let told = fs::read_to_string(source.path().join("node_modules/told")).unwrap();
        for there in [
            "--ignore-scripts",
            "--git=/bin/false",
            "https://r.example/",
            "PATH=",
        ] {
            assert!(told.contains(there), "{there}: {told}");
        }
        // Cargo sets variables for tests.
        let begins = |begin: &str| told.lines().any(|line| line.starts_with(begin));
        assert!(
            !begins("index.js") && !begins("CARGO") && !told.contains("evil"),
            "{told}"
        );
    }

    #[tokio::test]
    async fn npm_has_not_forever() {
        let folder = tempfile::tempdir().unwrap();
        let slow = npm(folder.path(), "exec sleep 60");
        let short = Duration::from_millis(50);
        let ended = install("pay", folder.path(), true, &slow, short).await;
        let message = ended.unwrap_err().message;
        assert!(
            message.contains("`npm ci` for function `pay` timed out after"),
            "{message}"
        );
    }
}
