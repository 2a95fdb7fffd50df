//! The files of the project, and the changes to them.
//!
//! Changes stay in memory until [`Tree::commit`], so a refusal leaves the project untouched. Paths are relative and
//! `/`-separated, and the top folder is the empty path. Symbolic links are never followed. Functions outside the
//! folder have paths that begin with `..`; they are read, and never written.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Write as _};
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use serde_json::Value;
use yunbase_base::{files, lenient_json};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::language::Text;
use yunbase_cli::text;

use crate::phone_check;

/// Far more than a project has; stops a walk through a home folder.
const ENTRIES_MAX: usize = 500_000;
/// WeChat limits a package to 2 MB, so a larger file is not source code.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// A file that is created or replaced.
#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) path: String,
    pub(crate) before: Option<String>,
    pub(crate) after: String,
}

/// A project folder without `node_modules`, and without hidden files other than variables and workflows.
#[derive(Debug)]
pub(crate) struct Tree {
    folder: PathBuf,
    files: BTreeSet<String>,
    /// The files of the folders that were given to [`Self::include`].
    outside: BTreeSet<String>,
    /// Symbolic links, special files, and names that are not UTF-8.
    pub(crate) skipped: BTreeSet<String>,
    /// In the order in which they are written.
    pub(crate) changes: Vec<Change>,
    positions: BTreeMap<String, usize>,
}

impl Tree {
    pub(crate) fn open(folder: &Path) -> Result<Self, CliError> {
        let (mut files, mut skipped) = (BTreeSet::new(), BTreeSet::new());
        let mut pending = vec![String::new()];
        let mut entries = 0;
        while let Some(parent) = pending.pop() {
            let path = folder.join(&parent);
            let failed = |error: io::Error| {
                let exit = match error.kind() {
                    io::ErrorKind::NotFound => Exit::NotFound,
                    _ => Exit::Failed,
                };
                CliError::new(exit, format!("cannot read {}: {error}", path.display()))
            };
            for entry in fs::read_dir(&path).map_err(failed)? {
                let entry = entry.map_err(failed)?;
                let (name, kind) = (entry.file_name(), entry.file_type().map_err(failed)?);
                let path = child(&parent, &name.to_string_lossy());
                match name.to_str() {
                    Some(name) if is_hidden(&path, kind.is_dir()) || name == "node_modules" => {}
                    Some(_) if kind.is_dir() => pending.push(path),
                    Some(_) if kind.is_file() => drop(files.insert(path)),
                    _ => drop(skipped.insert(path)),
                }
                entries += 1;
                if entries > ENTRIES_MAX {
                    let folder = folder.display();
                    let message =
                        format!("{folder} has more than {ENTRIES_MAX} files; specify the folder of one project");
                    return Err(CliError::new(Exit::Limit, message));
                }
            }
        }
        Ok(Self {
            folder: folder.to_owned(),
            files,
            outside: BTreeSet::new(),
            skipped,
            changes: Vec::new(),
            positions: BTreeMap::new(),
        })
    }

    /// Makes the files of a folder outside the tree readable. [`Self::files`] does not list them.
    pub(crate) fn include(&mut self, folder: &str) -> Result<(), CliError> {
        let path = self.folder.join(folder);
        // `refusals` reports a missing folder.
        if path.is_dir() {
            let files = Self::open(&path)?.files.into_iter();
            self.outside.extend(files.map(|file| child(folder, &file)));
        }
        Ok(())
    }

    pub(crate) fn outside_files(&self) -> impl Iterator<Item = &str> {
        self.outside.iter().map(String::as_str)
    }

    /// The regular files that existed when the tree was opened, except those of the phone check.
    pub(crate) fn files(&self) -> impl Iterator<Item = &str> {
        self.all_files().filter(|path| !phone_check::owns(path))
    }

    pub(crate) fn all_files(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(String::as_str)
    }

    pub(crate) fn has(&self, path: &str) -> bool {
        self.files.contains(path) || self.outside.contains(path)
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// The path as the user would type it.
    pub(crate) fn display(&self, path: &str) -> String {
        self.folder.join(path).display().to_string()
    }

    /// The text of a file on disk, or the reason why it cannot be used.
    pub(crate) fn read(&self, path: &str) -> Result<String, Text> {
        let path = self.folder.join(path);
        let unreadable = |error: io::Error| text!("cannot be read: {error}", "无法读取：{error}");
        let bytes = fs::metadata(&path).map_err(unreadable)?.len();
        if bytes > FILE_BYTES_MAX {
            return Err(text!(
                "has {bytes} bytes; the limit is {FILE_BYTES_MAX}",
                "有 {bytes} 字节，上限为 {FILE_BYTES_MAX}"
            ));
        }
        let content = fs::read(&path).map_err(unreadable)?;
        // A UTF-8 file keeps its byte order mark when it is rewritten.
        String::from_utf8(content).or_else(|error| yunbase_base::text::decode(error.as_bytes())).map_err(|_| {
            text!("is not UTF-8; convert it and run the command again", "不是 UTF-8 编码；请转换后重新运行本命令")
        })
    }

    /// The text of a file without what is not UTF-8; empty if it cannot be read.
    pub(crate) fn read_lossy(&self, path: &str) -> String {
        let path = self.folder.join(path);
        match fs::metadata(&path) {
            Ok(file) if file.len() <= FILE_BYTES_MAX => yunbase_base::text::read_file_lossy(&path).unwrap_or_default(),
            _ => String::new(),
        }
    }

    /// The text of a file that the migration cannot skip, or `None` if there is no such file.
    pub(crate) fn require(&self, path: &str) -> Result<Option<String>, CliError> {
        if self.has(path) {
            let failed = |reason| CliError::failed(format!("{} {reason}", self.display(path)));
            return self.read(path).map(Some).map_err(failed);
        }
        if fs::symlink_metadata(self.folder.join(path)).is_ok() {
            let message = format!(
                "{} is a symbolic link or not a regular file; replace it with a regular file",
                self.display(path)
            );
            return Err(CliError::new(Exit::Unsafe, message));
        }
        Ok(None)
    }

    /// Like [`Self::require`], but with the staged change.
    pub(crate) fn current(&self, path: &str) -> Result<Option<String>, CliError> {
        match self.staged(path) {
            Some(text) => Ok(Some(text.to_owned())),
            None => self.require(path),
        }
    }

    /// The content of a JSON file with its staged change, or null if there is no such file.
    pub(crate) fn json(&self, path: &str) -> Result<Value, CliError> {
        let Some(text) = self.current(path)? else {
            return Ok(Value::Null);
        };
        lenient_json::parse(&text)
            .map_err(|error| CliError::failed(format!("{} is not valid JSON: {error}", self.display(path))))
    }

    /// The text that a file will have, if it changes.
    pub(crate) fn staged(&self, path: &str) -> Option<&str> {
        Some(&self.changes[*self.positions.get(path)?].after)
    }

    /// Plans to give a file this text.
    pub(crate) fn stage(&mut self, path: &str, after: String) -> Result<(), CliError> {
        if let Some(&position) = self.positions.get(path) {
            self.changes[position].after = after;
            return Ok(());
        }
        let before = self.require(path)?;
        if let Some(link) = self.skipped.iter().find(|link| is_within(path, link)) {
            let link = self.display(link);
            let message = format!("{link} is a symbolic link; replace it with a folder");
            return Err(CliError::new(Exit::Unsafe, message));
        }
        if before.as_ref() != Some(&after) {
            let path = path.to_owned();
            self.positions.insert(path.clone(), self.changes.len());
            self.changes.push(Change { path, before, after });
        }
        Ok(())
    }

    /// Writes the changes. Each file is replaced atomically, and another run completes an interrupted one.
    pub(crate) fn commit(&self) -> Result<(), CliError> {
        let failed = |path: &str, error| CliError::failed(format!("cannot write {}: {error}", self.display(path)));
        let mut folders = BTreeSet::new();
        for change in &self.changes {
            let folder = parent(&change.path);
            self.replace(folder, change).map_err(|error| failed(&change.path, error))?;
            folders.insert(folder);
        }
        folders.into_iter().try_for_each(|folder| {
            let synced = files::sync_folder(&self.folder.join(folder));
            synced.map_err(|error| failed(folder, error))
        })
    }

    fn replace(&self, folder: &str, change: &Change) -> io::Result<()> {
        let path = self.folder.join(&change.path);
        fs::create_dir_all(self.folder.join(folder))?;
        let builder = &mut tempfile::Builder::new();
        #[cfg(unix)]
        builder.permissions(fs::Permissions::from_mode(0o666));
        let mut file = builder.tempfile_in(self.folder.join(folder))?;
        file.write_all(change.after.as_bytes())?;
        if change.before.is_some() {
            let old = fs::symlink_metadata(&path)?;
            // Only root may give a file away; anyone else becomes its owner, as with any editor.
            #[cfg(unix)]
            let _ = fchown(file.as_file(), Some(old.uid()), Some(old.gid()));
            file.as_file().set_permissions(old.permissions())?;
        }
        file.as_file().sync_all()?;
        file.persist(path)?;
        Ok(())
    }
}

fn is_hidden(path: &str, is_folder: bool) -> bool {
    const WORKFLOWS: [&str; 4] = [".github", ".gitea", ".circleci", ".workflow"];
    let name = file_name(path);
    if !path.split('/').any(|part| part.starts_with('.')) {
        return false;
    }
    match is_folder {
        true => name.starts_with('.') && !WORKFLOWS.contains(&name),
        false => !(name == ".env" || name.starts_with(".env.") || ["yml", "yaml", "sh"].contains(&extension(path))),
    }
}

/// The path of `to` as seen from the folder `from`.
pub(crate) fn relative(from: &str, to: &str) -> String {
    let (from, to) = (from.split_terminator('/'), to.split_terminator('/'));
    let shared = from.clone().zip(to.clone()).take_while(|(a, b)| a == b).count();
    let parts: Vec<&str> = from.skip(shared).map(|_| "..").chain(to.skip(shared)).collect();
    if parts.is_empty() { ".".to_owned() } else { parts.join("/") }
}

pub(crate) fn child(folder: &str, name: &str) -> String {
    match folder {
        "" => name.to_owned(),
        _ => format!("{folder}/{name}"),
    }
}

pub(crate) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

pub(crate) fn extension(path: &str) -> &str {
    file_name(path).rsplit_once('.').map_or("", |(_, end)| end)
}

pub(crate) fn is_within(path: &str, folder: &str) -> bool {
    Path::new(path).starts_with(folder)
}

pub(crate) fn is_outside(path: &str) -> bool {
    is_within(path, "..")
}

/// Resolves `relative` from `folder`; `None` if that leaves the tree, or the folder above it in which `folder` lies.
pub(crate) fn resolve(folder: &str, relative: &str) -> Option<String> {
    let mut parts = Vec::from_iter(folder.split('/').take_while(|part| *part == ".."));
    let inner = folder.split('/').skip(parts.len());
    for part in inner.chain(relative.split(['/', '\\'])) {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop().filter(|last| *last != "..")?),
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// How `file` refers to `name` in `root`, which is one of the folders above it.
pub(crate) fn reference(file: &str, root: &str, name: &str) -> String {
    let depth = |path: &str| Path::new(path).components().count();
    match depth(parent(file)) - depth(root) {
        0 => format!("./{name}"),
        levels => "../".repeat(levels) + name,
    }
}
