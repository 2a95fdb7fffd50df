//! Completes a function with the dependencies that it declares and does not include. Its directory is never changed: the
//! packages are added to a copy, after `ignore` has been applied to the function's own files.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use tempfile::TempDir;
use yunbase_base::files::symlink;
use yunbase_workers::package::{Ignored, needed_dependencies};

use super::installer::{Installation, Installer};
use super::lenient_json;
use super::npm_input::NpmInput;
use super::package_cache::MODULES;
use super::platform::Natives;
use super::project::LocalFunction;
use super::without_links;
use crate::paths::canonical;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::print_warning;
use yunbase_cli::say;

/// Where installed packages go inside a function's own `node_modules`. They find their dependencies there first, so
/// neither set gets the other's versions.
const ADDED: &str = ".yunbase/node_modules";
/// The pattern that overrides a copy's `.yunbaseignore`.
const IGNORE_NOTHING: &str = "!*";

/// Where a function's files are to be packed from.
pub(super) enum Source {
    /// Its own folder, and the patterns of what stays out.
    Own(PathBuf, Vec<String>),
    /// A copy with exactly the files to pack, deleted with this value.
    Copy(TempDir),
    /// Such a copy without `node_modules`, and the installation that supplies it.
    Shared(TempDir, Arc<Installation>),
}

impl Source {
    pub(super) fn path(&self) -> &Path {
        match self {
            Self::Own(path, _) => path,
            Self::Copy(folder) | Self::Shared(folder, _) => folder.path(),
        }
    }

    pub(super) fn ignored(&self) -> Vec<String> {
        match self {
            Self::Own(_, patterns) => patterns.clone(),
            Self::Copy(_) | Self::Shared(..) => vec![IGNORE_NOTHING.to_owned()],
        }
    }

    pub(super) fn installation(&self) -> Option<&Arc<Installation>> {
        match self {
            Self::Shared(_, installation) => Some(installation),
            Self::Own(..) | Self::Copy(_) => None,
        }
    }
}

/// A function with what it needs.
pub(super) async fn complete(function: &LocalFunction, installer: &mut Installer<'_>) -> Result<Source, CliError> {
    let LocalFunction { name, folder, settings } = function;
    let own = || Source::Own(folder.clone(), settings.ignored.clone());
    if !settings.installs {
        return Ok(own());
    }
    let ignored = Ignored::of_folder(folder, &settings.ignored);
    let ignored = ignored.map_err(|error| CliError::usage(error.to_string()))?;
    let manifest = lenient_json::read(&folder.join("package.json"))?;
    let mut lacking = needed_dependencies(&manifest.unwrap_or_default());
    let included = lacking.extract_if(.., |package| includes(folder, &ignored, package));
    let mut included: Vec<String> = included.collect();
    // Packages that were installed for another platform need their binaries for that of the nodes.
    let natives = Natives::of(&folder.join(MODULES));
    let is_foreign =
        !included.is_empty() && !natives.is_empty() && natives.are_foreign_to(&installer.platform().await?);
    if is_foreign {
        included.clear();
    } else if lacking.is_empty() {
        return Ok(own());
    }
    let completed = async {
        let input = NpmInput::of(folder, &included)?;
        let failed = |error: io::Error| CliError::failed(say!("cannot copy it: {error}", "无法复制：{error}"));
        let installation = installer.installation(name, &input).await?;
        let copy = tempfile::tempdir().map_err(failed)?;
        copy_folder(folder, copy.path(), Some((&ignored, ""))).map_err(failed)?;
        let modules = copy.path().join(MODULES);
        real_folder(&modules).map_err(failed)?;
        let needs_copies = cfg!(windows) && !input.own_packages.is_empty();
        // This succeeds only if the function has no packages of its own.
        if !needs_copies && fs::remove_dir(&modules).is_ok() {
            return Ok(Source::Shared(copy, installation));
        }
        let added = match cfg!(windows) {
            true => without_links::add(&installation.modules(), copy.path(), &lacking),
            false => add(&installation.modules(), &modules, &lacking),
        };
        added.map_err(failed)?;
        Ok::<_, CliError>(Source::Copy(copy))
    };
    let has_modules = folder.join(MODULES).is_dir();
    let completed = completed.await;
    installer.has_failed |= completed.is_err();
    match completed {
        Err(error) if lacking.is_empty() => {
            print_warning(say!(
                "{name}: its node_modules is deployed with native packages for another platform: {error}",
                "{name}：部署的 node_modules 含有其他平台的原生包：{error}"
            ));
            Ok(own())
        }
        // Bundled code does not need every package that it declares. Loading the function will tell.
        Err(error) if has_modules && !ignored.matches(&manifest_path(&lacking[0]), false) => {
            let lacking = lacking.join(", ");
            print_warning(say!(
                "{name}: its node_modules is deployed without {lacking}: {error}",
                "{name}：部署的 node_modules 缺少 {lacking}：{error}"
            ));
            Ok(own())
        }
        completed => completed,
    }
}

fn manifest_path(package: &str) -> String {
    format!("{MODULES}/{package}/package.json")
}

/// Whether a package is among the files of the function in `folder` that get packed.
fn includes(folder: &Path, ignored: &Ignored, package: &str) -> bool {
    let place = canonical(folder.join(MODULES).join(package));
    let has_files = |place: &Path| fs::read_dir(place).is_ok_and(|mut files| files.next().is_some());
    let is_inside = |place: &Path| canonical(folder).is_ok_and(|root| place.starts_with(root));
    place.is_ok_and(|place| is_inside(&place) && has_files(&place)) && !ignored.matches(&manifest_path(package), false)
}

/// Copies `installed` into `modules`. The function's packages there stay, and links lead to the others.
fn add(installed: &Path, modules: &Path, lacking: &[String]) -> io::Result<()> {
    let added = modules.join(ADDED);
    remove(added.parent().unwrap_or(&added))?;
    copy_folder(installed, &added, None)?;
    let mut scopes = vec![String::new()];
    while let Some(scope) = scopes.pop() {
        real_folder(&modules.join(&scope))?;
        for entry in fs::read_dir(added.join(&scope))? {
            let entry = entry?;
            let package = format!("{scope}{}", entry.file_name().to_string_lossy());
            let place = modules.join(&package);
            if package.starts_with('@') && scope.is_empty() {
                scopes.push(format!("{package}/"));
            } else if lacking.contains(&package) || !(package.starts_with('.') || place.exists()) {
                let up = if scope.is_empty() { "" } else { "../" };
                // A `file:` dependency is already a link, relative to the top of `node_modules`.
                let target = fs::read_link(entry.path());
                remove(&place)?;
                symlink(target.unwrap_or_else(|_| format!("{up}{ADDED}/{package}").into()), place)?;
            }
        }
    }
    Ok(())
}

/// Makes `path` a directory and not a link, through which writes could leave the copy.
pub(super) fn real_folder(path: &Path) -> io::Result<()> {
    // Without a trailing slash, which would follow the link.
    let path: PathBuf = path.components().collect();
    if !path.symlink_metadata().is_ok_and(|facts| facts.is_dir()) {
        remove(&path)?;
    }
    fs::create_dir_all(path)
}

pub(super) fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        // This does not follow a link. Windows removes a link to a directory only like a directory.
        Ok(facts) if facts.is_dir() || (cfg!(windows) && path.is_dir()) => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

/// Copies a folder. A function's own files come with `filter`: its patterns, and the path of `from` in the function.
/// Packages have none, and are hard links where the file system allows it: nobody writes to them.
pub(super) fn copy_folder(from: &Path, to: &Path, filter: Option<(&Ignored, &str)>) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        let kind = entry.file_type()?;
        let above = filter.map_or("", |(_, above)| above);
        let path = format!("{above}{}", entry.file_name().to_string_lossy());
        if filter.is_some_and(|(ignored, _)| ignored.matches(&path, kind.is_dir())) {
            continue;
        }
        if kind.is_dir() {
            let path = format!("{path}/");
            copy_folder(&source, &target, filter.map(|(ignored, _)| (ignored, &*path)))?;
        } else if kind.is_symlink() && cfg!(windows) {
            return Err(io::Error::other(say!(
                "{path} is a link; delete node_modules, or create it with `npm install --install-links`",
                "{path} 是链接；请删除 node_modules，或用 `npm install --install-links` 重新安装"
            )));
        } else if kind.is_symlink() {
            symlink(fs::read_link(&source)?, &target)?;
        } else if !kind.is_file() {
            return Err(io::Error::other(say!(
                "{path} is not a file, folder or symbolic link",
                "{path} 不是文件、目录或符号链接"
            )));
        } else if filter.is_some() || fs::hard_link(&source, &target).is_err() {
            fs::copy(&source, &target)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::{Value, json};

    use yunbase_base::functions::platform::Platform;
    use yunbase_workers::package::local_processor;

    use super::super::installer::Target;
    use super::super::npm::{install, stand_in as npm};
    use super::super::package::Package;
    use super::super::settings::Settings;
    use super::*;

    fn function(folder: &Path, manifest: &Value) -> LocalFunction {
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("package.json"), manifest.to_string()).unwrap();
        fs::write(folder.join("index.js"), "1").unwrap();
        LocalFunction { name: "f".into(), folder: folder.to_owned(), settings: Settings::default() }
    }

    /// Completes a function as a new deploy to nodes like this machine does.
    async fn complete(function: &LocalFunction, cache: &Path, npm: &str) -> Result<Source, CliError> {
        super::complete(function, &mut installer(cache, npm, local_processor())).await
    }

    fn installer<'a>(cache: &Path, npm: &'a str, processor: &str) -> Installer<'a> {
        Installer::new(cache.to_owned(), npm, Target::Known(Platform::new("linux", processor, None)))
    }

    /// The place of a file that npm has installed.
    fn installed(source: &Source, file: &str) -> PathBuf {
        source.installation().unwrap().modules().join(file)
    }

    #[tokio::test]
    async fn each_processor_has_its_own_installation() {
        let folder = tempfile::tempdir().unwrap();
        let function = function(&folder.path().join("f"), &json!({"dependencies": {"a": "1"}}));
        let script = r#"mkdir node_modules; echo "$@" > node_modules/flags"#;
        let (cache, working) = (folder.path().join("cache"), npm(folder.path(), script));
        // The second round can only use the cache.
        for npm in [working.as_str(), "/absent/npm"] {
            for processor in ["arm64", "x64"] {
                let mut installer = installer(&cache, npm, processor);
                let source = super::complete(&function, &mut installer).await.unwrap();
                let flags = fs::read_to_string(installed(&source, "flags")).unwrap();
                let expected = format!("--os=linux --libc=glibc --cpu={processor} ");
                assert!(flags.contains(&expected), "{flags}");
            }
        }
    }

    #[tokio::test]
    async fn each_system_and_version_of_node_has_its_own_installation() {
        let folder = tempfile::tempdir().unwrap();
        let manifest = json!({"dependencies": {"a": "1"}});
        let function = function(&folder.path().join("f"), &manifest);
        let script = r#"mkdir node_modules; echo "$YUNBASE_NODE_VERSION $*" > node_modules/flags"#;
        let (cache, npm) = (folder.path().join("cache"), npm(folder.path(), script));
        for (system, version) in [("linux", "24.1.0"), ("linux", "24.1.9"), ("win32", "24.1.9")] {
            let target = Target::Known(Platform::new(system, "x64", Some(version)));
            let mut installer = Installer::new(cache.clone(), &npm, target);
            let source = super::complete(&function, &mut installer).await.unwrap();
            let flags = fs::read_to_string(installed(&source, "flags")).unwrap();
            assert!(flags.starts_with(version), "{flags}");
            assert!(flags.contains(&format!("--os={system} ")), "{flags}");
        }
    }

    #[tokio::test]
    async fn packages_installed_on_another_platform_get_the_binaries_of_the_nodes() {
        let folder = tempfile::tempdir().unwrap();
        let manifest = json!({"dependencies": {"a": "1"}});
        let function = function(&folder.path().join("f"), &manifest);
        let own = |name: &str, manifest: Value| {
            let package = function.folder.join(MODULES).join(name);
            fs::create_dir_all(&package).unwrap();
            fs::write(package.join("package.json"), manifest.to_string()).unwrap();
        };
        own("a", json!({}));
        own("@a/win32-x64", json!({"os": ["win32"]}));
        let script = "mkdir -p node_modules/a node_modules/@a/linux";
        let (cache, npm) = (folder.path().join("cache"), npm(folder.path(), script));
        let source = complete(&function, &cache, &npm).await.unwrap();
        assert!(source.path().join("node_modules/@a/linux").is_dir());
        assert!(source.path().join("node_modules/a/package.json").is_file());

        own("@a/linux", json!({"os": ["linux"]}));
        let source = complete(&function, &cache, &npm).await.unwrap();
        assert_eq!(source.path(), function.folder);
    }

    #[tokio::test]
    async fn what_an_old_npm_installs_for_another_processor_is_not_cached() {
        let folder = tempfile::tempdir().unwrap();
        let function = function(&folder.path().join("f"), &json!({"dependencies": {"a": "1"}}));
        let (cache, old) = (folder.path().join("cache"), npm(folder.path(), "echo undefined"));
        let mut installer = installer(&cache, &old, "s390x");
        super::complete(&function, &mut installer).await.unwrap();
        assert!(!cache.exists());
    }

    #[tokio::test]
    async fn an_installation_is_packed_once_and_the_digest_is_that_of_one_folder() {
        let folder = tempfile::tempdir().unwrap();
        let manifest = json!({"dependencies": {"a": "1"}});
        let script = "mkdir -p node_modules/a && echo 2 > node_modules/a/index.js";
        let (cache, npm) = (folder.path().join("cache"), npm(folder.path(), script));
        let mut installer = installer(&cache, &npm, local_processor());
        for name in ["first", "second"] {
            let function = function(&folder.path().join(name), &manifest);
            fs::write(function.folder.join("index.js"), name).unwrap();
            let source = super::complete(&function, &mut installer).await.unwrap();
            let installation = source.installation().unwrap().clone();
            assert_eq!(installation.archive.get().is_some(), name == "second");
            let package = Package::of(source, None).await.unwrap();

            copy_folder(installation.folder(), &function.folder, None).unwrap();
            let whole = Package::of(Source::Own(function.folder, Vec::new()), None).await;
            assert_eq!(package.summary, whole.unwrap().summary);
        }
    }

    #[tokio::test]
    async fn the_registry_of_a_lock_file_is_the_second_choice() {
        let folder = tempfile::tempdir().unwrap();
        let manifest = json!({"dependencies": {"a": "1"}});
        let function = function(&folder.path().join("f"), &manifest);
        let package = json!({"version": "1.0.0", "resolved": "https://private.example/a/-/a-1.0.0.tgz", "integrity": "sha512-AA=="});
        let lock = json!({"packages": {"node_modules/a": package}}).to_string();
        fs::write(function.folder.join("package-lock.json"), lock).unwrap();
        let script = "grep -q private.example package-lock.json && mkdir -p node_modules/a";
        let (cache, npm) = (folder.path().join("cache"), npm(folder.path(), script));
        let source = complete(&function, &cache, &npm).await.unwrap();
        assert!(installed(&source, "a").is_dir());
    }

    #[tokio::test]
    async fn a_shrinkwrap_file_is_passed_as_the_lock_file() {
        let folder = tempfile::tempdir().unwrap();
        let function = function(&folder.path().join("f"), &json!({"dependencies": {"a": "1"}}));
        for (file, version) in [("package-lock.json", "1.1.0"), ("npm-shrinkwrap.json", "1.0.0")] {
            let lock = json!({"packages": {"node_modules/a": {"version": version}}});
            fs::write(function.folder.join(file), lock.to_string()).unwrap();
        }
        let script =
            "grep -qF 1.0.0 package-lock.json && [ $npm_config_allow_remote = root ] && mkdir -p node_modules/a";
        let (cache, npm) = (folder.path().join("cache"), npm(folder.path(), script));
        let source = complete(&function, &cache, &npm).await.unwrap();
        assert!(installed(&source, "a").is_dir());
    }

    #[tokio::test]
    async fn packages_are_installed_in_a_copy_once_for_equal_files() {
        let folder = tempfile::tempdir().unwrap();
        let cache = folder.path().join("cache");
        let function = function(&folder.path().join("f"), &json!({"dependencies": {"dayjs": "1"}}));
        let working = npm(folder.path(), "mkdir -p node_modules/dayjs && echo \"$1\" > node_modules/dayjs/index.js");
        let source = complete(&function, &cache, &working).await.unwrap();
        let installed = |source: &Source| fs::read_to_string(installed(source, "dayjs/index.js")).unwrap();
        assert_eq!(installed(&source), "install\n");
        assert!(source.path().join("index.js").is_file() && !function.folder.join(MODULES).exists());
        let again = complete(&function, &cache, "/absent/npm").await.unwrap();
        assert_eq!(installed(&again), "install\n");
        fs::write(function.folder.join("package-lock.json"), "{}").unwrap();
        let locked = complete(&function, &cache, &working).await.unwrap();
        assert_eq!(installed(&locked), "ci\n");
    }

    #[tokio::test]
    async fn errors_of_npm_are_shown_as_they_are() {
        let folder = tempfile::tempdir().unwrap();
        let function = function(&folder.path().join("f"), &json!({"dependencies": {"dayjs": "1"}}));
        let failing = npm(folder.path(), "echo 'npm error 404 dayjs' >&2; exit 1");
        let cache = folder.path().join("cache");
        let error = complete(&function, &cache, &failing).await.map(|_| ()).unwrap_err();
        assert!(error.message.contains("npm error 404 dayjs"), "{error}");
        let error = complete(&function, &cache, "/absent/npm").await.map(|_| ()).unwrap_err();
        assert!(error.message.contains("install Node.js"), "{error}");
    }

    #[tokio::test]
    async fn npm_sees_neither_the_code_nor_the_environment_and_runs_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let function = function(
            &folder.path().join("f"),
            &json!({"dependencies": {"dayjs": "1"}, "scripts": {"preinstall": "evil"}}),
        );
        fs::write(function.folder.join(".npmrc"), "script-shell=/evil\nregistry=https://r.example/").unwrap();
        let telling = npm(
            folder.path(),
            "mkdir node_modules; (ls -A; cat package.json .npmrc; env; echo \"$@\") > node_modules/told",
        );
        let cache = folder.path().join("cache");
        let source = complete(&function, &cache, &telling).await.unwrap();
        let told = fs::read_to_string(installed(&source, "told")).unwrap();
        for there in ["--ignore-scripts", "--git=/bin/false", "https://r.example/", "PATH="] {
            assert!(told.contains(there), "{there}: {told}");
        }
        // Cargo sets variables for tests.
        let begins = |begin: &str| told.lines().any(|line| line.starts_with(begin));
        assert!(!begins("index.js") && !begins("CARGO") && !told.contains("evil"), "{told}");
    }

    #[tokio::test]
    async fn npm_has_not_forever() {
        let folder = tempfile::tempdir().unwrap();
        let slow = npm(folder.path(), "exec sleep 60");
        let short = Duration::from_millis(50);
        let mut input = NpmInput::default();
        input.is_locked = true;
        let platform = Platform::new("linux", "x64", None);
        let ended = install("pay", &input, &platform, folder.path(), &slow, short).await;
        let message = ended.unwrap_err().message;
        assert!(message.contains("`npm ci` timed out after"), "{message}");
    }
}
