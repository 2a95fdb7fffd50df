//! The indexes that a long search lacks, and the state of their builds.

use std::sync::Arc;

use yunbase_docdb_core::Database;
use yunbase_docdb_core::advice::{Advice, BUILD_COST, Finding};

/// A scan of this many documents takes a fifth of a second or more, so a function could time out before five have been counted.
const LARGE_DOCUMENTS: u64 = 200_000;

/// The advisor's findings about a search.
pub(super) struct Lack {
    pub(super) env: String,
    pub(super) findings: Arc<[Finding]>,
}

impl Lack {
    /// The collection and the name of an index that would serve the search, and is being built. With `or_missing`, its build may
    /// have begun after the search.
    pub(super) fn building(&self, database: &Database, or_missing: bool) -> Option<(Arc<str>, String)> {
        self.findings.iter().find_map(|Finding { collection, advice, .. }| {
            let name = match advice {
                Advice::Building(name) => database.is_building(&self.env, collection, name).then(|| name.clone()),
                Advice::Create(indexes) if or_missing => {
                    indexes.iter().find_map(|fields| database.building_on(&self.env, collection, fields))
                }
                _ => None,
            };
            Some((collection.clone(), name?))
        })
    }
}

/// Those of `findings` whose index is to be built at once, each with enough waste for that.
pub(super) fn urgent(findings: &[Finding]) -> Vec<Finding> {
    let is_urgent = |one: &&Finding| one.documents >= LARGE_DOCUMENTS && matches!(one.advice, Advice::Create(_));
    let charged = |one: &Finding| Finding { wasted: one.documents.saturating_mul(BUILD_COST + 1), ..one.clone() };
    findings.iter().filter(is_urgent).map(charged).collect()
}
