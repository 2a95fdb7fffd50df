//! The system documents of a site.
//!
//! One document holds the live version's number and the list of versions, so one commit switches the site. Each version
//! also has a document in [`SITE_VERSIONS`](yunbase_files::manifests::SITE_VERSIONS), which only chunk maintenance reads.

use serde::{Deserialize, Serialize};
use yunbase_files::record::Content;

/// The collection of the [`Site`] document.
pub(crate) const SITES: &str = "_sys.site";
/// The `_id` of an environment's only site.
pub(crate) const SITE_ID: &str = "site";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Site {
    #[serde(rename = "_id")]
    pub(crate) id: String,
    pub(crate) live: i64,
    /// Newest first.
    pub(crate) versions: Vec<Version>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Version {
    pub(crate) number: i64,
    /// BLAKE3 of the encoded index, in hexadecimal.
    pub(crate) digest: String,
    /// The chunks of the encoded index.
    pub(crate) index: Content,
    pub(crate) index_bytes: i64,
    pub(crate) files: i64,
    pub(crate) bytes: i64,
    pub(crate) fallback: Option<String>,
    pub(crate) not_found: Option<String>,
    pub(crate) created_at_ms: i64,
    pub(crate) created_by: String,
    /// The version that was live when this one was deployed. Releases up to 0.5.0 do not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) replaced: Option<i64>,
}

/// Every chunk of a version, including those of its index.
#[derive(Serialize)]
pub(crate) struct References<'a> {
    #[serde(rename = "_id")]
    pub(crate) id: &'a str,
    pub(crate) content: &'a Content,
}

impl Site {
    pub(crate) fn version(&self, number: i64) -> Option<&Version> {
        let mut versions = self.versions.iter();
        versions.find(|version| version.number == number)
    }

    pub(crate) fn live_version(&self) -> Option<&Version> {
        self.version(self.live)
    }
}

/// The `_id` of a version's [`References`]. `yunbase storage verify` reports lost chunks under this name.
pub(crate) fn references_id(number: i64) -> String {
    format!("site version {number}")
}
