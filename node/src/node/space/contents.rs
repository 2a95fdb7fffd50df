//! What the databases of a node hold, by environment and collection, and how that divides the folders' space.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::collections::FILES;
use yunbase_files::record::{DELETED_FILES, PARTS};
use yunbase_functions::record::LOGS;
use yunbase_router::Router;
use yunbase_server_proto::{CollectionSize, EnvironmentSize};

/// How many environments and collections are reported.
const LARGEST: usize = 10;

/// Sizes before compression.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) environments: Vec<EnvironmentSize>,
    pub(super) collections: Vec<CollectionSize>,
    all_documents: u64,
    dropped_collections: u64,
    function_logs: u64,
    all_files: u64,
    deleted_files: u64,
}

impl Contents {
    /// Waits for each database to finish what it is applying.
    pub(super) fn of(router: &Router) -> Self {
        let mut contents = Self::default();
        let mut environments: BTreeMap<String, (u64, u64)> = BTreeMap::new();
        let groups = router.groups();
        for size in groups.iter().flat_map(|group| group.database().collection_sizes()) {
            let name = size.name.as_str();
            let has_files = [FILES, DELETED_FILES, PARTS].contains(&name);
            let file_bytes = if has_files { size.total } else { 0 };
            contents.all_documents += size.bytes;
            contents.all_files += file_bytes;
            if size.is_dropped {
                contents.dropped_collections += size.bytes;
            } else if name == LOGS {
                contents.function_logs += size.bytes;
            }
            if size.is_dropped || name == DELETED_FILES {
                contents.deleted_files += file_bytes;
            }
            if size.env == CLUSTER_ENV || size.bytes == 0 {
                continue;
            }
            let (documents, files) = environments.entry(size.env.clone()).or_default();
            *documents += size.bytes;
            *files += file_bytes;
            contents.collections.push(CollectionSize {
                env: size.env,
                name: size.name,
                bytes: size.bytes,
                dropped: size.is_dropped,
            });
        }
        contents.collections.sort_by_key(|size| Reverse(size.bytes));
        contents.collections.truncate(LARGEST);
        for (env, (document_bytes, file_bytes)) in environments {
            contents.environments.push(EnvironmentSize { env, document_bytes, file_bytes });
        }
        contents.environments.sort_by_key(|size| Reverse(size.document_bytes + size.file_bytes));
        contents.environments.truncate(LARGEST);
        contents
    }

    /// Divides the space of the databases.
    pub(super) fn of_databases(&self, on_disk: u64) -> [(&'static str, u64); 3] {
        let dropped = share(on_disk, self.dropped_collections, self.all_documents);
        let logs = share(on_disk, self.function_logs, self.all_documents);
        [("documents", on_disk - dropped - logs), ("dropped_collections", dropped), ("function_logs", logs)]
    }

    /// Divides the space of the chunks.
    pub(super) fn of_chunks(&self, on_disk: u64) -> [(&'static str, u64); 2] {
        let deleted = share(on_disk, self.deleted_files, self.all_files);
        [("files", on_disk - deleted), ("deleted_files", deleted)]
    }
}

/// The part's proportion of the space on disk, but no more than its own size: the rest is overhead.
fn share(on_disk: u64, part: u64, whole: u64) -> u64 {
    let proportion = u128::from(on_disk) * u128::from(part) / u128::from(whole.max(1));
    part.min(proportion as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compression_is_shared_and_overhead_counts_as_documents() {
        let contents =
            Contents { all_documents: 1000, dropped_collections: 400, function_logs: 100, ..Contents::default() };
        let bytes = |on_disk| contents.of_databases(on_disk).map(|(_, bytes)| bytes);
        assert_eq!(bytes(500), [250, 200, 50]);
        assert_eq!(bytes(5000), [4500, 400, 100]);
        assert_eq!(contents.of_chunks(7), [("files", 7), ("deleted_files", 0)]);
    }
}
