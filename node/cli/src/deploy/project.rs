//! Finds the cloud functions of a project. Each subfolder of its functions folder is a function of the same name.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::lenient_json::read;
use super::placeholders::Placeholders;
use super::settings::{Members, Settings};
use super::zipped::{check_name, is_zip, unpack_zip};
use crate::exit::Exit;
use crate::failure::CliError;

const WECHAT_FILE: &str = "project.config.json";
const CLOUDBASE_FILE: &str = "cloudbaserc.json";
/// Settings of one function, beside its code.
const FUNCTION_FILE: &str = "config.json";
/// Where functions are when the project's files do not say it.
const USUAL_FOLDERS: [&str; 2] = ["cloudfunctions", "functions"];
/// A folder with one of these is a function.
const SIGNS: [&str; 5] = [
    "index.js",
    "index.mjs",
    "index.cjs",
    "package.json",
    FUNCTION_FILE,
];

/// A function as a project has it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct LocalFunction {
    pub(super) name: String,
    pub(super) folder: PathBuf,
    pub(super) settings: Settings,
}

/// A function's name and where its files are.
type Place = (String, PathBuf);

/// What a deploy is made from.
#[derive(Debug)]
pub(crate) struct Project {
    /// Its folder.
    pub(super) folder: PathBuf,
    /// The folder that holds the functions.
    pub(super) root: PathBuf,
    pub(super) functions: Vec<LocalFunction>,
    /// What its files ask for and does not come about.
    pub(super) notes: Vec<String>,
}

impl Project {
    /// The functions of a project; `folder` may also be the one that holds the functions.
    pub(crate) fn find(folder: &Path) -> Result<Self, CliError> {
        let folder = existing(folder)?;
        let files = match Files::of(&folder)? {
            Some(files) => files,
            // A functions folder has its settings above it.
            None => {
                let above = folder.parent().map(Files::of).transpose()?.flatten();
                let above = above.filter(|files| files.root == folder);
                above.unwrap_or_else(|| Files::none(&usual_root(&folder)))
            }
        };
        let mut places = Vec::new();
        let failed = |error: std::io::Error| {
            let exit = match error.kind() {
                ErrorKind::NotFound => Exit::NotFound,
                _ => Exit::Failed,
            };
            let message = format!("cannot list {}: {error}", files.root.display());
            CliError::new(exit, message)
        };
        for entry in std::fs::read_dir(&files.root).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            if let Some(name) = name_of(&path)
                && !is_hidden(&name)
                && SIGNS.iter().any(|sign| path.join(sign).is_file())
            {
                places.push((name, path));
            }
        }
        places.sort();
        let project = files.project(places)?;
        if project.functions.is_empty() {
            let message = format!(
                "no functions found in {}; create one with `yunbase fn new hello --dir {0}`",
                project.root.display()
            );
            return Err(CliError::new(Exit::NotFound, message));
        }
        Ok(project)
    }

    /// Functions by their folders or zip files, with the settings of the project that they belong to. `name` is for a single one;
    /// zip files are unpacked into the folder `unpacked`, which must stay until the functions are packed.
    pub(crate) fn of_paths(
        paths: &[PathBuf],
        name: Option<&str>,
        unpacked: &Path,
    ) -> Result<Self, CliError> {
        if name.is_some() && paths.len() > 1 {
            return Err(CliError::usage(
                "--name can only be used with a single function",
            ));
        }
        name.map_or(Ok(()), check_name)?;
        let mut root: Option<PathBuf> = None;
        let mut places: Vec<Place> = Vec::new();
        for path in paths {
            let is_zip = is_zip(path);
            let found = match is_zip {
                true => path.canonicalize().map_err(|error| {
                    CliError::failed(format!("cannot read {}: {error}", path.display()))
                })?,
                false => existing(path)?,
            };
            let above = found.parent().map(Path::to_owned);
            if above.is_none()
                || root
                    .as_ref()
                    .is_some_and(|root| above.as_ref() != Some(root))
            {
                return Err(CliError::usage(
                    "functions deployed together must have the same parent directory",
                ));
            }
            root = above;
            // A folder may be given as `.`, but a zip file has the name that it is given by.
            let own = match is_zip {
                true => path
                    .file_stem()
                    .and_then(|stem| stem.to_str())
                    .map(str::to_owned),
                false => name_of(&found),
            };
            let name = name.map(str::to_owned).or(own).unwrap_or_default();
            if places.iter().any(|(other, _)| *other == name) {
                return Err(CliError::usage(format!("duplicate function name `{name}`")));
            }
            let folder = match is_zip {
                true => {
                    check_name(&name).map_err(|error| {
                        CliError::usage(format!(
                            "{}: {error}; specify a name with --name",
                            path.display()
                        ))
                    })?;
                    let folder = unpacked.join(&name);
                    unpack_zip(&found, &folder)?;
                    folder
                }
                false => found,
            };
            places.push((name, folder));
        }
        let root = root.ok_or_else(|| CliError::usage("specify a function directory"))?;
        for folder in [Some(root.as_path()), root.parent()].into_iter().flatten() {
            if let Some(files) = Files::of(folder)?.filter(|files| files.root == root) {
                return files.project(places);
            }
        }
        Files::none(&root).project(places)
    }

    /// Only functions of these names; all when there are none.
    pub(crate) fn only(mut self, names: &[String]) -> Result<Self, CliError> {
        if let Some(missing) = names.iter().find(|name| !self.has(name)) {
            let message = format!("function `{missing}` not found in {}", self.root.display());
            return Err(CliError::new(Exit::NotFound, message));
        }
        if !names.is_empty() {
            self.functions
                .retain(|function| names.contains(&function.name));
        }
        Ok(self)
    }

    /// Whether it has a function of this name.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.functions.iter().any(|function| function.name == name)
    }

    /// The folder that holds the functions.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }
}

fn existing(folder: &Path) -> Result<PathBuf, CliError> {
    let found = folder.canonicalize().ok().filter(|folder| folder.is_dir());
    found.ok_or_else(|| {
        CliError::new(
            Exit::NotFound,
            format!("directory {} does not exist", folder.display()),
        )
    })
}

fn is_hidden(name: &str) -> bool {
    name.starts_with('.') || name == "node_modules"
}

fn name_of(path: &Path) -> Option<String> {
    Some(path.file_name()?.to_str()?.to_owned())
}

/// Where a project keeps its functions when its files do not say it.
fn usual_root(folder: &Path) -> PathBuf {
    let mut usual = USUAL_FOLDERS.iter().map(|usual| folder.join(usual));
    let found = usual.find_map(|usual| usual.canonicalize().ok());
    found.unwrap_or_else(|| folder.to_owned())
}

/// Where a new function of the project in `folder` belongs.
pub(crate) fn root_for_new(folder: &Path) -> Result<PathBuf, CliError> {
    let root = match Files::of(folder)? {
        Some(files) => files.root,
        None => usual_root(folder),
    };
    let is_named = root != folder;
    let [usual, ..] = USUAL_FOLDERS;
    Ok(if is_named { root } else { folder.join(usual) })
}

/// What the files of a project say.
struct Files {
    folder: PathBuf,
    root: PathBuf,
    /// Members of each function in `cloudbaserc.json`.
    settings: BTreeMap<String, Value>,
}

impl Files {
    /// No files: the functions are in `root`.
    fn none(root: &Path) -> Self {
        Self {
            folder: root.to_owned(),
            root: root.to_owned(),
            settings: BTreeMap::new(),
        }
    }

    /// Reads those of `folder`; `None` when it has none.
    fn of(folder: &Path) -> Result<Option<Self>, CliError> {
        let wechat = read(&folder.join(WECHAT_FILE))?;
        let cloudbase = read(&folder.join(CLOUDBASE_FILE))?;
        if wechat.is_none() && cloudbase.is_none() {
            return Ok(None);
        }
        let mut root = None;
        if let Some(wechat) = &wechat {
            root = Members::of(wechat, WECHAT_FILE)?.text("cloudfunctionRoot")?;
        }
        let mut settings = BTreeMap::new();
        if let Some(cloudbase) = &cloudbase {
            let placeholders = Placeholders::of(folder);
            let members = Members::of(cloudbase, CLOUDBASE_FILE)?;
            if let Some(named) = members.get("functionRoot") {
                let mut named = named.clone();
                placeholders.fill(&mut named)?;
                root = named.as_str().map(str::to_owned);
            }
            for function in members.list("functions")?.unwrap_or_default() {
                let mut function = function.clone();
                placeholders.fill(&mut function)?;
                let name =
                    Members::of(&function, "cloudbaserc.json, `functions`")?.required("name")?;
                settings.insert(name, function);
            }
        }
        let root = match root.filter(|root| !root.is_empty()) {
            // It may not be there yet.
            Some(root) => {
                let root = folder.join(root);
                root.canonicalize().unwrap_or(root)
            }
            None => usual_root(folder),
        };
        Ok(Some(Self {
            folder: folder.to_owned(),
            root,
            settings,
        }))
    }

    fn project(mut self, places: Vec<Place>) -> Result<Project, CliError> {
        let mut notes = Vec::new();
        let mut functions = Vec::new();
        for (name, folder) in places {
            let mut settings = Settings::default();
            if let Some(own) = read(&folder.join(FUNCTION_FILE))? {
                settings.add(&own, &format!("{name}/{FUNCTION_FILE}"), &mut notes)?;
            }
            if let Some(given) = self.settings.remove(&name) {
                let place = format!("{CLOUDBASE_FILE}, `{name}`");
                settings.add(&given, &place, &mut notes)?;
            }
            functions.push(LocalFunction {
                name,
                folder,
                settings,
            });
        }
        let lost = self
            .settings
            .keys()
            .filter(|name| !self.root.join(name).is_dir());
        notes.extend(lost.map(|name| {
            format!(
                "{CLOUDBASE_FILE}: `{name}` has no directory in {}",
                self.root.display()
            )
        }));
        Ok(Project {
            folder: self.folder,
            root: self.root,
            functions,
            notes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(folder: &Path, files: &[(&str, &str)]) {
        for (name, text) in files {
            let path = folder.join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
    }

    fn names(project: &Project) -> Vec<&str> {
        project
            .functions
            .iter()
            .map(|function| function.name.as_str())
            .collect()
    }

    #[test]
    fn a_wechat_project_is_taken_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        write(
            folder.path(),
            &[
                (
                    "project.config.json",
                    "\u{feff}{\"cloudfunctionRoot\": \"cloud/\", /* mine */ \"appid\": \"wx1\",}",
                ),
                ("cloud/login/index.js", ""),
                (
                    "cloud/login/config.json",
                    "{\"permissions\": {\"openapi\": []}}",
                ),
                ("cloud/pay/package.json", "{}"),
                ("cloud/node_modules/index.js", ""),
                ("cloud/notes/readme.md", ""),
            ],
        );
        let project = Project::find(folder.path()).unwrap();
        assert_eq!(names(&project), ["login", "pay"]);
        // The functions folder, and single functions, lead to the same project.
        let within = Project::find(&folder.path().join("cloud")).unwrap();
        assert_eq!(
            (names(&within), &within.folder),
            (vec!["login", "pay"], &project.folder)
        );
        let one = Project::of_paths(
            &[folder.path().join("cloud/pay")],
            None,
            Path::new("/absent"),
        );
        let one = one.unwrap();
        assert_eq!((names(&one), &one.folder), (vec!["pay"], &project.folder));
        assert_eq!(names(&project.only(&["pay".into()]).unwrap()), ["pay"]);
    }

    #[test]
    fn cloudbase_settings_reach_their_functions() {
        let folder = tempfile::tempdir().unwrap();
        write(
            folder.path(),
            &[
                (
                    "cloudbaserc.json",
                    r#"{"envId": "{{env.YB_T_ABSENT}}", "functionRoot": "./fns",
                "functions": [{"name": "a", "timeout": 9, "envVariables": {"K": "{{env.YB_T_KEY}}"}}, {"name": "gone"}]}"#,
                ),
                (".env", "YB_T_KEY=v"),
                ("fns/a/index.js", ""),
                ("fns/b/index.js", ""),
            ],
        );
        let project = Project::find(folder.path()).unwrap();
        assert_eq!(names(&project), ["a", "b"]);
        let settings = &project.functions[0].settings;
        assert_eq!(
            (settings.config.timeout_s, settings.variables["K"].as_str()),
            (9, "v")
        );
        assert!(
            project.notes.len() == 1 && project.notes[0].contains("`gone`"),
            "{:?}",
            project.notes
        );
    }

    #[test]
    fn new_functions_go_where_the_project_keeps_them() {
        let folder = tempfile::tempdir().unwrap();
        let root = |folder: &Path| root_for_new(folder).unwrap();
        assert_eq!(root(folder.path()), folder.path().join("cloudfunctions"));
        write(folder.path(), &[("cloudfunctions/a/index.js", "")]);
        assert_eq!(names(&Project::find(folder.path()).unwrap()), ["a"]);
        let text = r#"{"cloudfunctionRoot": "cloud"}"#;
        write(folder.path(), &[("project.config.json", text)]);
        assert_eq!(root(folder.path()), folder.path().join("cloud"));
    }

    #[test]
    fn what_is_not_there_is_said() {
        let folder = tempfile::tempdir().unwrap();
        let exit = |result: Result<Project, CliError>| result.unwrap_err().exit;
        assert_eq!(exit(Project::find(folder.path())), Exit::NotFound);
        assert_eq!(
            exit(Project::find(&folder.path().join("absent"))),
            Exit::NotFound
        );
        write(folder.path(), &[("a/index.js", "")]);
        let project = Project::find(folder.path()).unwrap();
        assert_eq!(exit(project.only(&["b".into()])), Exit::NotFound);
        write(
            folder.path(),
            &[(
                "project.config.json",
                r#"{"cloudfunctionRoot": "missing/"}"#,
            )],
        );
        assert_eq!(exit(Project::find(folder.path())), Exit::NotFound);
    }
}
