//! What the workloads of cloud functions share: their code, how it gets into the cluster, and the patience at the end.
//!
//! A function tells what has happened to it by marks: texts in the list `marks` of a document. They are added as to a set, so a
//! function may send one again when an answer was lost, and the list has them in the order in which the database took them, whatever
//! the clocks say.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use yunbase_client::bson::{Bson, Document};
use yunbase_client::proto::{DeployedFunction, FunctionConfig};
use yunbase_client::storage::NewFile;
use yunbase_client::{Collection, filter};

use crate::access::Session;

const MARKS_JS: &str = include_str!("functions/marks.js");
/// Longer than any fault: a function goes on trying to leave its marks, and a mark that was given up would look like a lost run.
const TIMEOUT_S: u32 = 60;
/// Without progress for so long nothing more is expected. The claim of a node that died on a run lasts 10 s, and whoever failed
/// during an outage tries again up to as long after it as it lasted.
const PATIENCE: Duration = Duration::from_secs(40);

/// What a node says of a collection that is there already: preparing may be repeated, since the first deploy may come too soon.
const EXISTS: &str = "DATABASE_COLLECTION_ALREADY_EXIST";

/// A function that consists of `index_js` and `marks.js`.
pub(super) struct Function {
    pub(super) name: &'static str,
    pub(super) index_js: &'static str,
    /// Its triggers.
    pub(super) config: FunctionConfig,
}

/// Makes a collection, unless it is there already.
pub(super) async fn create(session: &Session, collection: &str) -> yunbase_client::Result<()> {
    match session.client.create_collection(collection).await {
        Err(error) if error.code() == EXISTS => Ok(()),
        created => created,
    }
}

/// Deploys functions, also when they are there already.
pub(super) async fn deploy(session: &Session, functions: Vec<Function>) -> yunbase_client::Result<()> {
    let mut deployed = Vec::new();
    for function in functions {
        let path = format!("packages/{}.tar", function.name);
        // Memory takes whatever is written to it; and what is no package is refused by the cluster, which says so.
        let package = package(&[("index.js", function.index_js), ("marks.js", MARKS_JS)]).unwrap_or_default();
        let storage = session.client.storage();
        let stored = storage.put_bytes(NewFile::at(&path), package).await?;
        deployed.push(DeployedFunction {
            name: function.name.to_owned(),
            package_path: path,
            package_version: stored.file.version,
            // The checkers expect every run to end, and accept a second one after a fault.
            config: Some(FunctionConfig { timeout_s: TIMEOUT_S, repeatable: true, ..function.config }),
            force: true,
            ..DeployedFunction::default()
        });
    }
    let functions = session.client.functions();
    functions.deploy(deployed, false).await.map(drop)
}

/// A tar that depends on nothing but its files.
fn package(files: &[(&str, &str)]) -> std::io::Result<Vec<u8>> {
    let mut package = tar::Builder::new(Vec::new());
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        package.append_data(&mut header, name, content.as_bytes())?;
    }
    package.into_inner()
}

/// The words of each mark of a document.
pub(super) type Marks = Vec<Vec<String>>;

/// All documents with marks, by `_id`.
pub(super) async fn marks(collection: &Collection<Document>) -> yunbase_client::Result<Vec<(String, Marks)>> {
    let documents = collection.find(filter::all()).all().await?;
    let marked = |document: &Document| {
        let id = document.get_str("_id").unwrap_or_default().to_owned();
        (id, marks_of(document))
    };
    Ok(documents.iter().map(marked).collect())
}

/// The marks of one document.
pub(super) fn marks_of(document: &Document) -> Marks {
    let marks = document.get_array("marks").map_or(&[][..], Vec::as_slice);
    let words = |mark: &str| mark.split(' ').map(str::to_owned).collect();
    marks.iter().filter_map(Bson::as_str).map(words).collect()
}

/// Waits for what is still to come, as long as less and less is missing.
#[derive(Default)]
pub(super) struct Patience {
    /// The least that was missing, and since when.
    least: Mutex<Option<(usize, Instant)>>,
}

impl Patience {
    /// Whether to look again, now that so much is missing.
    pub(super) fn waits(&self, missing: usize) -> bool {
        let now = Instant::now();
        let mut least = self.least.lock();
        let (fewest, since) = *least.get_or_insert((missing, now));
        if missing < fewest {
            *least = Some((missing, now));
            return missing > 0;
        }
        missing > 0 && since + PATIENCE > now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_files_give_equal_packages() {
        let files = [("index.js", "exports.main = 1"), ("marks.js", "")];
        let first = package(&files).expect("a package");
        assert_eq!(first, package(&files).expect("a package"));
        let mut archive = tar::Archive::new(first.as_slice());
        let entries = archive.entries().expect("entries").map(|entry| {
            let entry = entry.expect("an entry");
            entry.path().expect("a path").display().to_string()
        });
        assert_eq!(entries.collect::<Vec<_>>(), ["index.js", "marks.js"]);
    }

    #[tokio::test(start_paused = true)]
    async fn patience_lasts_while_less_and_less_is_missing() {
        let patience = Patience::default();
        assert!(patience.waits(3));
        tokio::time::advance(PATIENCE - Duration::from_secs(1)).await;
        assert!(patience.waits(2));
        tokio::time::advance(PATIENCE - Duration::from_secs(1)).await;
        assert!(patience.waits(2));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert!(!patience.waits(2));
        assert!(!patience.waits(0));
    }
}
