//! Maps a request path to a function by longest prefix match.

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
        let above = paths_above(path);
        let filter = bson::RawDocumentBuf::try_from(&doc! { "_id": { "$in": above } });
        let find = FindOp {
            filter: filter.map_err(|error| {
                Failure::new(ErrorCode::SysErr, error.to_string(), Retry::Never)
            })?,
            ..FindOp::default()
        };
        let found = self.store.find(scope, PATHS, find, ReadLevel::Linearizable);
        let (documents, _) = found.await?;
        let records: Result<Vec<PathRecord>, Failure> = documents.iter().map(record).collect();
        let longest = records?.into_iter().max_by_key(|record| record.path.len());
        Ok(longest.map(|record| record.function))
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
