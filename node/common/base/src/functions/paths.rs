//! Maps a request path to a function by longest prefix match.
//!
//! A function sees the whole request path, unless its own path ends in `/*`: then it sees the part that `*` stands for.

use bson::doc;
use serde::{Deserialize, Serialize};
use yunbase_docdb_core::op::FindOp;

use crate::call::{Failure, ReadLevel, Retry};
use crate::error_code::ErrorCode;
use crate::system_store::{Scope, SystemStore, record};

/// Paths of live versions: [`PathRecord`], by path.
pub const PATHS: &str = "_sys.function_paths";

/// A path that calls a function over HTTP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PathRecord {
    /// With `/` in front and none at the end.
    #[serde(rename = "_id")]
    pub path: String,
    /// The function.
    pub function: String,
}

/// In a function's settings, this precedes a path that is closed to callers without credentials.
pub const AUTH_PREFIX: &str = "auth:";

/// A path of a function's settings without its [`AUTH_PREFIX`].
pub fn bare(path: &str) -> &str {
    path.strip_prefix(AUTH_PREFIX).unwrap_or(path)
}

/// Parts of a path that are looked at.
const SEGMENTS_MAX: usize = 32;

/// Finds the functions of paths.
#[derive(Clone)]
pub struct Paths {
    store: SystemStore,
}

impl Paths {
    /// Looks paths up in `store`.
    pub fn new(store: SystemStore) -> Self {
        Self { store }
    }

    /// The function that answers `path`.
    pub async fn function_of(&self, scope: &Scope, path: &str) -> Result<Option<String>, Failure> {
        Ok(self.route(scope, path).await?.map(|record| record.function))
    }

    /// The longest path of a function that matches `path`.
    pub async fn route(&self, scope: &Scope, path: &str) -> Result<Option<PathRecord>, Failure> {
        self.route_at(scope, path, ReadLevel::Linearizable).await
    }

    /// The same, as fresh as `level` says.
    pub async fn route_at(&self, scope: &Scope, path: &str, level: ReadLevel) -> Result<Option<PathRecord>, Failure> {
        let above = paths_above(path).into_iter();
        let above: Vec<String> = above.flat_map(|path| [other_form(&path), path]).collect();
        let filter = bson::RawDocumentBuf::try_from(&doc! { "_id": { "$in": above } });
        let find = FindOp {
            filter: filter.map_err(|error| Failure::new(ErrorCode::SysErr, error.to_string(), Retry::Never))?,
            ..FindOp::default()
        };
        let found = self.store.find(scope, PATHS, find, level);
        let (documents, _) = found.await?;
        let records: Result<Vec<PathRecord>, Failure> = documents.iter().map(record).collect();
        let records = records?.into_iter();
        Ok(records.max_by_key(|record| record.path.trim_end_matches(['/', '*']).len()))
    }
}

impl PathRecord {
    /// `event.path` for a request of `path`, which this record matches.
    pub fn event_path(&self, path: &str) -> String {
        let Some(prefix) = self.path.strip_suffix("/*") else {
            return path.to_owned();
        };
        let prefix = prefix.trim_start_matches('/');
        let rest = path.trim_start_matches('/').strip_prefix(prefix);
        let rest = rest.unwrap_or(path);
        format!("/{}", rest.strip_prefix('/').unwrap_or(rest))
    }
}

/// The path that matches the same requests as `path`: with `/*` if it has none, and without otherwise.
pub fn other_form(path: &str) -> String {
    match path.strip_suffix("/*") {
        Some("") => "/".to_owned(),
        Some(prefix) => prefix.to_owned(),
        None => format!("{}/*", path.trim_end_matches('/')),
    }
}

/// The paths that could call a function for a request of `path`, the longest first.
pub fn paths_above(path: &str) -> Vec<String> {
    let path = format!("/{}", path.trim_matches('/'));
    let cuts = path.match_indices('/').skip(1).map(|(at, _)| at);
    let mut above: Vec<String> = cuts.map(|at| path[..at].to_owned()).collect();
    above.insert(0, "/".to_owned());
    if path != "/" {
        above.push(path);
    }
    above.reverse();
    above.truncate(SEGMENTS_MAX);
    above
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_with_a_star_makes_the_event_path_relative() {
        for (own, requested, seen) in [
            ("/api", "/api/users", "/api/users"),
            ("/api/*", "/api/users/", "/users/"),
            ("/api/*", "/api", "/"),
            ("/api/*", "/api/", "/"),
            ("/*", "/users", "/users"),
        ] {
            let record = PathRecord { path: own.to_owned(), function: "f".to_owned() };
            assert_eq!(record.event_path(requested), seen, "{own} {requested}");
            assert_eq!(other_form(&other_form(own)), own);
        }
    }
}
