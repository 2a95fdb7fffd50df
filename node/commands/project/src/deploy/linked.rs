//! Finds the package folders that a function takes from its project: `file:` dependencies, packages of an npm workspace, and links.
//!
//! A function may be untrusted, so only a folder with a `package.json` that lies strictly inside the project counts. Whatever else leads
//! out of a function is refused when npm would read it or when it is packed.

mod copies;
mod packing;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Component, Path, PathBuf};

use serde_json::Value;
use yunbase_cli::failure::CliError;
use yunbase_cli::project_folder::project_of;
use yunbase_cli::say;
use yunbase_workers::package::Ignored;

pub(super) use self::packing::{complete, without_packages};
use super::lenient_json;
use super::npm_input::path_of;
use super::package_cache::{MODULES, packages};
use super::project::{LocalFunction, Project};
use crate::paths::canonical;

const MANIFEST: &str = "package.json";
/// The members of a manifest that name what is installed with it.
const NEEDS: [&str; 2] = ["dependencies", "optionalDependencies"];
/// What stays out of a linked package, whatever its `.yunbaseignore` says: a development cluster, and secrets.
const NEVER_PACKED: [&str; 5] = [".yunbase", ".env", ".env.*", "private*.key", ".npmrc"];
/// A folder below one of these is not the project's own code.
const FOREIGN: [&str; 3] = [MODULES, ".yunbase", ".git"];
/// Links that form a circle would be followed without end.
const PACKAGES_MAX: usize = 200;

/// The function itself, or a package that it takes from elsewhere.
#[derive(Debug)]
struct Package {
    /// Its path in the deployed function; empty for the function.
    place: String,
    folder: PathBuf,
    /// What stays out of it, beside what its `.yunbaseignore` names.
    ignored: Vec<String>,
    /// The paths in it that stand for other packages, with their folders.
    links: Vec<(String, PathBuf)>,
}

/// The folders from which a function may take packages.
struct Bounds<'a> {
    function: &'a Path,
    /// The function's own folder if it is in no project.
    project: &'a Path,
}

impl Project {
    /// Each function with the folders from which it is packed, its own first. Nothing but manifests and listings is read.
    pub(crate) fn input_folders(&self) -> Vec<(String, Vec<PathBuf>)> {
        let broken = self.broken.iter().map(|function| (function.name.clone(), vec![function.folder.clone()]));
        self.functions.iter().map(|function| (function.name.clone(), inputs(function))).chain(broken).collect()
    }
}

fn inputs(function: &LocalFunction) -> Vec<PathBuf> {
    // A deploy reports what is wrong.
    let linked = find(function).unwrap_or_default().into_iter().skip(1).map(|package| package.folder);
    std::iter::once(function.folder.clone()).chain(linked).collect()
}

/// The folders from which a function is packed, and a text that says how they are put together.
pub(super) fn layout(function: &LocalFunction) -> Result<(Vec<PathBuf>, String), CliError> {
    let packages = find(function)?;
    let text = format!("{packages:?}");
    Ok((packages.into_iter().map(|package| package.folder).collect(), text))
}

/// The function, and then all packages that it takes, directly or through others.
fn find(function: &LocalFunction) -> Result<Vec<Package>, CliError> {
    let bounds = Bounds::of(&function.folder);
    let mut found = vec![bounds.package(String::new(), function.folder.clone(), function.settings.ignored.clone())?];
    let mut next = 0;
    while let Some(owner) = found.get(next) {
        // Dependencies lie side by side, so that two packages that need a third get one instance of it.
        let place_of = |path: &str| match owner.place.is_empty() || dependency_at(path).is_some() {
            true => path.to_owned(),
            false => format!("{}/{path}", owner.place),
        };
        let links: Vec<_> = owner.links.iter().map(|(path, folder)| (place_of(path), folder.clone())).collect();
        for (place, folder) in links {
            match found.iter().find(|other| other.place == place) {
                Some(other) if other.folder == folder => {}
                Some(other) => {
                    let (one, other) = (other.folder.display(), folder.display());
                    return Err(CliError::usage(say!(
                        "{one} and {other} would both be {place}; depend on them under different names",
                        "{one} 和 {other} 都会成为 {place}；请用不同的名称依赖它们"
                    )));
                }
                None if found.len() > PACKAGES_MAX => {
                    let folder = folder.display();
                    return Err(CliError::usage(say!(
                        "it links to more than {PACKAGES_MAX} packages, such as {folder}; remove links that form a circle",
                        "它链接的包超过 {PACKAGES_MAX} 个，例如 {folder}；请删除循环的链接"
                    )));
                }
                None => found.push(bounds.package(place, folder, NEVER_PACKED.map(str::to_owned).into())?),
            }
        }
        next += 1;
    }
    Ok(found)
}

impl<'a> Bounds<'a> {
    fn of(function: &'a Path) -> Self {
        Self { function, project: function.parent().and_then(project_of).unwrap_or(function) }
    }

    /// The package folder to which `path` leads, if the function may take it.
    fn target(&self, path: &Path) -> Option<PathBuf> {
        let folder = canonical(path).ok()?;
        let is_own =
            folder.strip_prefix(self.project).ok()?.iter().all(|name| FOREIGN.iter().all(|other| name != *other));
        (is_own && !self.function.starts_with(&folder) && folder.join(MANIFEST).is_file()).then_some(folder)
    }

    /// The link by which a workspace provides the package `name` to the one in `folder`.
    fn hoisted(&self, folder: &Path, name: &str) -> Option<PathBuf> {
        let above = folder.ancestors().take_while(|above| above.starts_with(self.project));
        above.map(|above| above.join(MODULES).join(name)).find(|place| place.exists())
    }

    fn package(&self, place: String, folder: PathBuf, ignored: Vec<String>) -> Result<Package, CliError> {
        let declared = dependencies(&folder).into_iter().filter_map(|(name, spec)| {
            let path = path_of(&spec).map(|path| folder.join(path)).or_else(|| self.hoisted(&folder, &name))?;
            Some((format!("{MODULES}/{name}"), path))
        });
        let mut candidates: Vec<(String, PathBuf)> = declared.collect();
        let patterns = Ignored::of_folder(&folder, &ignored).map_err(|error| CliError::usage(error.to_string()))?;
        candidates.extend(links_in(&folder, &patterns).into_iter().map(|path| (path.clone(), folder.join(path))));
        let mut links: Vec<(String, PathBuf)> = Vec::new();
        for (path, target) in candidates {
            // What lies in the package is packed with it anyway, but a copy that npm has made of that may be old.
            if let Some(target) = self.target(&target)
                && (!target.starts_with(&folder) || is_copy(&folder.join(&path)))
                && links.iter().all(|(other, _)| *other != path)
            {
                links.push((path, target));
            }
        }
        Ok(Package { place, folder, ignored, links })
    }
}

fn is_copy(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|facts| facts.is_dir())
}

/// The name of the dependency that lies at this path of a package.
fn dependency_at(path: &str) -> Option<&str> {
    path.strip_prefix(MODULES)?.strip_prefix('/')
}

/// The names and version ranges that the package in `folder` declares. A deploy reports an invalid manifest elsewhere.
fn dependencies(folder: &Path) -> Vec<(String, String)> {
    let manifest: Value = lenient_json::read(&folder.join(MANIFEST)).ok().flatten().unwrap_or_default();
    let declared = NEEDS.iter().filter_map(|member| manifest[member].as_object()).flatten();
    // The names become paths.
    let is_plain =
        |name: &str| !name.is_empty() && Path::new(name).components().all(|part| matches!(part, Component::Normal(_)));
    let declared = declared.filter(|(name, _)| is_plain(name));
    declared.filter_map(|(name, spec)| Some((name.clone(), spec.as_str()?.to_owned()))).collect()
}

/// The paths of the links among the files of a package that are packed. Installed packages are not searched.
fn links_in(folder: &Path, ignored: &Ignored) -> Vec<String> {
    let installed = packages(&folder.join(MODULES)).unwrap_or_default();
    let mut links: Vec<String> = installed.iter().map(|name| format!("{MODULES}/{name}")).collect();
    links.retain(|path| folder.join(path).is_symlink() && !ignored.matches(path, false));
    let mut folders = vec![String::new()];
    while let Some(above) = folders.pop() {
        for entry in fs::read_dir(folder.join(&above)).into_iter().flatten().flatten() {
            let path = format!("{above}{}", entry.file_name().to_string_lossy());
            match entry.file_type() {
                Ok(kind) if entry.file_name() == MODULES || ignored.matches(&path, kind.is_dir()) => {}
                Ok(kind) if kind.is_symlink() => links.push(path),
                Ok(kind) if kind.is_dir() => folders.push(format!("{path}/")),
                _ => {}
            }
        }
    }
    links
}
