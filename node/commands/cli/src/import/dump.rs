//! Finds the inputs of an import: one file, the files in a mongodump folder, or a mongodump archive.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use yunbase_transfer::read::{self, Destination, Findings, Finisher, Input, Options, Place, Position, Refusal};

use super::archive::{Blocks, Described, read_prelude};
use super::metadata::{Metadata, stem};
use super::rows::{self, Row, Rows};
use crate::exit::Exit;
use crate::failure::CliError;

/// Databases that every MongoDB has, for itself.
const OWN_DATABASES: [&str; 3] = ["admin", "config", "local"];

/// A collection that documents are imported into.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) name: Arc<str>,
    pub(super) metadata: Metadata,
}

/// A file to import.
#[derive(Debug, Clone)]
pub(super) struct Part {
    pub(super) path: PathBuf,
    /// One, but for an archive.
    pub(super) targets: Vec<Target>,
    /// The database of an archive.
    archive_of: Option<String>,
}

/// What of a dump is wanted.
#[derive(Debug)]
pub(super) struct Selection<'a> {
    pub(super) db: Option<&'a str>,
    /// Empty: all.
    pub(super) collections: &'a [String],
}

/// A part that has been checked and can be read.
pub(super) struct OpenPart {
    pub(super) rows: Rows,
    /// How far the file has been read, if the offsets of the rows do not say so.
    pub(super) position: Option<Position>,
    /// What was detected; `None` for an archive.
    pub(super) findings: Option<Findings>,
    pub(super) resume_key: String,
}

impl Part {
    /// One file for one collection.
    pub(super) fn file(path: &Path, collection: &str, is_bson: bool) -> io::Result<Self> {
        let metadata = if is_bson { Metadata::beside(path)? } else { Metadata::default() };
        Ok(Self {
            path: path.to_owned(),
            targets: vec![Target { name: collection.into(), metadata }],
            archive_of: None,
        })
    }

    pub(super) fn is_stdin(&self) -> bool {
        self.path.as_os_str() == "-"
    }

    pub(super) fn size_bytes(&self) -> Option<u64> {
        let meta = (!self.is_stdin()).then(|| std::fs::metadata(&self.path));
        Some(meta?.ok()?.len())
    }

    /// Checks the part and opens it after `place`. This may read the whole file.
    pub(super) fn open(
        &self,
        mut options: Options,
        place: Place,
        destination: Option<Destination>,
    ) -> Result<OpenPart, Refusal> {
        let input = if self.is_stdin() {
            Input::stream(io::stdin())
        } else if self.path.is_file() {
            Input::file(&self.path)
        } else {
            Input::stream(std::fs::File::open(&self.path)?).named(&self.path.to_string_lossy())
        };
        if let Some(db) = &self.archive_of {
            let (mut reader, position) = input.into_reader()?;
            read_prelude(&mut reader)?;
            let names = self.targets.iter().map(|target| target.name.clone());
            let blocks = Blocks::new(db, names);
            return Ok(OpenPart {
                rows: rows::of_archive(reader, blocks, Finisher::new(&options), place.rows),
                position,
                findings: None,
                resume_key: String::new(),
            });
        }
        let collection = self.targets[0].name.clone();
        options.collection = Some(collection.to_string());
        let plan = read::inspect_for(input, &options, destination)?;
        let rows = plan.rows(place)?;
        Ok(OpenPart {
            position: rows.position(),
            rows: Box::new(rows.map(move |row| Ok(Row::new(row?, collection.clone())))),
            findings: Some(plan.findings().clone()),
            resume_key: plan.resume_key(),
        })
    }
}

/// The files of a dump at `path`, and what of it cannot be imported.
pub(super) fn parts(path: &Path, selection: &Selection<'_>) -> Result<(Vec<Part>, Vec<String>), CliError> {
    let failed = |error: io::Error| CliError::failed(format!("cannot read {}: {error}", path.display()));
    let mut left_out = Vec::new();
    let parts = if path.is_dir() {
        let folder = database_folder(path, selection.db)?;
        files(&folder, selection, &mut left_out).map_err(failed)?
    } else {
        let (mut reader, _) = Input::file(path).into_reader().map_err(failed)?;
        let described = read_prelude(&mut reader).map_err(failed)?;
        vec![archive(path, described, selection, &mut left_out)?]
    };
    for wanted in selection.collections {
        let mut targets = parts.iter().flat_map(|part| &part.targets);
        if !targets.any(|target| *target.name == **wanted) {
            let message = format!("collection {wanted} not found in {}", path.display());
            return Err(CliError::new(Exit::NotFound, message));
        }
    }
    Ok((parts, left_out))
}

/// The folder with the files of the one database.
fn database_folder(path: &Path, db: Option<&str>) -> Result<PathBuf, CliError> {
    let entries = |path: &Path| {
        let entries = std::fs::read_dir(path)
            .map_err(|error| CliError::failed(format!("cannot read {}: {error}", path.display())))?;
        let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        paths.sort();
        Ok::<_, CliError>(paths)
    };
    let is_of_a_database = |path: &Path| stem(path).is_some_and(|stem| stem != "oplog") && path.is_file();
    if let Some(db) = db {
        let folder = path.join(db);
        return if folder.is_dir() {
            Ok(folder)
        } else {
            let message = format!("database {db} not found in {}", path.display());
            Err(CliError::new(Exit::NotFound, message))
        };
    }
    let inside = entries(path)?;
    if inside.iter().any(|path| is_of_a_database(path)) {
        return Ok(path.to_owned());
    }
    let mut databases = Vec::new();
    for folder in inside.iter().filter(|path| path.is_dir()) {
        let name = folder.file_name().and_then(|name| name.to_str());
        if let Some(name) = name.filter(|name| !OWN_DATABASES.contains(name))
            && entries(folder)?.iter().any(|path| is_of_a_database(path))
        {
            databases.push(name.to_owned());
        }
    }
    Ok(path.join(only(databases, path)?))
}

/// The one database there is; with several somebody has to choose.
fn only(mut databases: Vec<String>, path: &Path) -> Result<String, CliError> {
    match databases.len() {
        1 => Ok(databases.remove(0)),
        0 => Err(CliError::new(Exit::NotFound, format!("{} contains no collections", path.display()))),
        _ => Err(CliError::usage(format!(
            "{} contains several databases; choose one with --db: {}",
            path.display(),
            databases.join(", ")
        ))),
    }
}

/// The file of documents that a metadata file describes, if the dump lacks it, as it does for a view.
fn missing_documents(metadata: &Path) -> Option<PathBuf> {
    let name = metadata.file_name()?.to_str()?;
    let stem = name.trim_end_matches(".gz").strip_suffix(".metadata.json")?;
    let [plain, gzipped] = ["bson", "bson.gz"].map(|ending| metadata.with_file_name(format!("{stem}.{ending}")));
    (!plain.exists() && !gzipped.exists()).then_some(plain)
}

fn files(folder: &Path, selection: &Selection<'_>, left_out: &mut Vec<String>) -> io::Result<Vec<Part>> {
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        paths.extend(missing_documents(&path));
        paths.extend(path.is_file().then_some(path));
    }
    paths.sort();
    let mut parts = Vec::new();
    for path in paths {
        let Some(stem) = stem(&path).filter(|stem| *stem != "oplog") else {
            continue;
        };
        let metadata = Metadata::beside(&path)?;
        let name =
            metadata.collection.clone().unwrap_or_else(|| percent_decode_str(stem).decode_utf8_lossy().into_owned());
        if !is_wanted(&name, metadata.kind.as_deref(), selection, left_out) {
            continue;
        }
        if !path.exists() {
            left_out.push(format!("{name}: the dump has its metadata but no file of documents"));
            continue;
        }
        parts.push(Part { targets: vec![Target { name: name.into(), metadata }], path, archive_of: None });
    }
    Ok(parts)
}

fn archive(
    path: &Path,
    described: Vec<Described>,
    selection: &Selection<'_>,
    left_out: &mut Vec<String>,
) -> Result<Part, CliError> {
    let db = match selection.db {
        Some(db) => db.to_owned(),
        None => {
            let mut databases: Vec<String> = described.iter().map(|one| one.db.clone()).collect();
            databases.retain(|db| !db.is_empty() && !OWN_DATABASES.contains(&db.as_str()));
            databases.sort();
            databases.dedup();
            only(databases, path)?
        }
    };
    let mut targets = Vec::new();
    for one in described.into_iter().filter(|one| one.db == db) {
        let metadata = Metadata::parse(&one.metadata)
            .map_err(|reason| CliError::failed(format!("the metadata of {} {reason}", one.collection)))?;
        let kind = Some(one.kind.as_str()).filter(|kind| !kind.is_empty());
        let kind = kind.or(metadata.kind.as_deref());
        if is_wanted(&one.collection, kind, selection, left_out) {
            targets.push(Target { name: one.collection.into(), metadata });
        }
    }
    Ok(Part { path: path.to_owned(), targets, archive_of: Some(db) })
}

/// Whether a collection is to be imported; notes one that somebody may miss.
fn is_wanted(name: &str, kind: Option<&str>, selection: &Selection<'_>, left_out: &mut Vec<String>) -> bool {
    let is_chosen = selection.collections.is_empty() || selection.collections.iter().any(|one| one == name);
    if !is_chosen {
        return false;
    }
    match kind {
        Some(kind @ ("view" | "timeseries")) => {
            left_out.push(format!("{name}: a {kind} cannot be imported"));
            false
        }
        _ if name.starts_with("system.") => {
            left_out.push(format!("{name}: MongoDB system collection"));
            false
        }
        _ => true,
    }
}

#[cfg(test)]
mod tests;
