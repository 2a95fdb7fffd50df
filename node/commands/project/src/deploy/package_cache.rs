//! Installed packages, kept between deploys under their platform and the fingerprint of the files that ask for them. What a lock file
//! determines stays valid; what npm chose for version ranges is renewed, so that fixes of the packages arrive.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use super::dependencies::copy_folder;
use super::npm::{NPM_TIMEOUT, Resolved, can_install_for, install};
use super::npm_input::NpmInput;
use yunbase_base::functions::platform::Platform;
use yunbase_cli::failure::CliError;
use yunbase_cli::file_index::cache_folder;
use yunbase_cli::output::{print_note, print_warning};
use yunbase_cli::{say, sayln};

pub(super) const MODULES: &str = "node_modules";
/// How long the versions chosen for ranges are reused: the deploys of a working day get the same ones.
const RANGES_AGE_MAX: Duration = Duration::from_secs(86_400);
/// Older entries are deleted by the next installation, which bounds the cache.
const AGE_MAX: Duration = Duration::from_secs(30 * 86_400);

/// The default location: the user's cache folder.
pub(super) fn cache() -> PathBuf {
    cache_folder().join("node_modules")
}

/// The entry that a lock file determines, and that for version ranges.
fn entries(input: &NpmInput, platform: &Platform, cache: &Path) -> (PathBuf, PathBuf) {
    let locked = cache.join(format!("{}-{platform}", input.fingerprint()));
    let ranges = locked.with_added_extension("ranges");
    (locked, ranges)
}

/// The entry that serves `input` without npm.
pub(super) fn valid_entry(input: &NpmInput, platform: &Platform, cache: &Path) -> Option<PathBuf> {
    let (locked, ranges) = entries(input, platform, cache);
    if input.is_locked && locked.is_dir() {
        return Some(locked);
    }
    is_recent(&ranges).then_some(ranges)
}

fn is_recent(entry: &Path) -> bool {
    age(entry).is_some_and(|age| age < RANGES_AGE_MAX)
}

/// A text that changes when an entry is added, replaced or deleted, and when it expires.
pub(super) fn described(cache: &Path) -> String {
    let paths = fs::read_dir(cache).into_iter().flatten().flatten().map(|entry| entry.path());
    let modified = |path: &Path| path.metadata().and_then(|facts| facts.modified()).ok();
    let mut found: Vec<_> = paths.map(|path| (modified(&path), is_recent(&path), path)).collect();
    found.sort_unstable();
    format!("{found:?}")
}

/// Puts the packages for `input` and `platform` into the new folder `into`, from the cache or with the program `npm`.
pub(super) async fn provide(
    function: &str,
    input: &NpmInput,
    platform: &Platform,
    into: &Path,
    cache: &Path,
    npm: &str,
) -> Result<(), CliError> {
    let failed =
        |error: io::Error| CliError::failed(say!("cannot copy its packages: {error}", "无法复制依赖：{error}"));
    let copy = |from: &Path| copy_folder(from, into, None).map_err(failed);
    if let Some(entry) = valid_entry(input, platform, cache) {
        return copy(&entry);
    }
    let (locked, ranges) = entries(input, platform, cache);
    sayln!("{function}: installing {}", "{function}：正在安装 {}", input.wanted.join(", "));
    if !input.dropped.is_empty() {
        print_note(say!(
            "{function}/.npmrc: ignoring {}; put settings that you trust in your own ~/.npmrc",
            "{function}/.npmrc：已忽略 {}；请把可信的设置写入你自己的 ~/.npmrc",
            input.dropped.join(", ")
        ));
    }
    let work = tempfile::tempdir().map_err(failed)?;
    let kept = match install(function, input, platform, work.path(), npm, NPM_TIMEOUT).await {
        Ok(Resolved::ByLockFile) => locked,
        Ok(Resolved::ByRanges) => ranges,
        Err(error) if ranges.is_dir() => {
            print_warning(say!(
                "{function}: using the packages of an earlier deploy: {error}",
                "{function}：沿用之前部署时的依赖：{error}"
            ));
            return copy(&ranges);
        }
        Err(error) => return Err(error),
    };
    let has_own = |package: &&String| work.path().join(package).join(MODULES).is_dir();
    if let Some(package) = input.own_packages.iter().find(has_own) {
        return Err(CliError::usage(say!(
            "package `{package}` requires different dependency versions than the function; run `npm install` there manually",
            "包 `{package}` 需要的依赖版本与云函数不同；请在该目录手动运行 `npm install`"
        )));
    }
    let installed = work.path().join(MODULES);
    // npm creates none where all packages are optional and none fits.
    fs::create_dir_all(&installed).map_err(failed)?;
    if cfg!(windows) {
        super::without_links::record_links(work.path()).map_err(failed)?;
    }
    if !can_install_for(platform, npm).await {
        print_warning(say!(
            "{function}: this npm cannot install for {}-{}, so native packages will not load; upgrade to npm 11",
            "{function}：当前的 npm 不能为 {}-{} 安装依赖，原生包将无法加载；请升级到 npm 11",
            platform.system,
            platform.processor
        ));
    } else if let Err(error) = keep(&installed, cache, &kept) {
        let kept = kept.display();
        print_warning(say!(
            "cannot cache the installed packages in {kept}: {error}",
            "无法把已安装的依赖缓存到 {kept}：{error}"
        ));
    }
    copy(&installed)
}

/// The names of the packages in a `node_modules`, with their scopes.
pub(super) fn packages(modules: &Path) -> io::Result<Vec<String>> {
    let (mut names, mut scopes) = (Vec::new(), vec![String::new()]);
    while let Some(scope) = scopes.pop() {
        for entry in fs::read_dir(modules.join(&scope))? {
            let name = format!("{scope}{}", entry?.file_name().to_string_lossy());
            if name.starts_with('@') && scope.is_empty() {
                scopes.push(format!("{name}/"));
            } else if !name.starts_with('.') {
                names.push(name);
            }
        }
    }
    Ok(names)
}

fn age(path: &Path) -> Option<Duration> {
    let modified = path.metadata().ok()?.modified().ok()?;
    Some(modified.elapsed().unwrap_or_default())
}

/// Stores an entry whole or not at all, and deletes the expired ones.
fn keep(modules: &Path, cache: &Path, kept: &Path) -> io::Result<()> {
    fs::create_dir_all(cache)?;
    let partial = tempfile::tempdir_in(cache)?;
    copy_folder(modules, partial.path(), None)?;
    // Entries leave by a rename, so that a crash cannot leave half of one under its name.
    let expired = tempfile::tempdir_in(cache)?;
    for entry in fs::read_dir(cache)? {
        let entry = entry?;
        let age_max = if entry.path() == kept { RANGES_AGE_MAX } else { AGE_MAX };
        if age(&entry.path()).is_some_and(|age| age >= age_max) {
            fs::rename(entry.path(), expired.path().join(entry.file_name()))?;
        }
    }
    match fs::rename(partial.path(), kept) {
        // Another deploy was faster.
        Err(_) if kept.is_dir() => Ok(()),
        renamed => renamed,
    }
}
