//! Counts the documents that name a person in another field than their `_openid`, and refuses an erasure that would overlook them.
//!
//! Such a document may be another user's, or one that the app must keep, so the owner decides about each collection.

use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use bson::{Bson, doc};
use tonic::Status;
use tonic::metadata::MetadataValue;
use yunbase_base::call::{Failure, REASON, REASON_UNSAFE, is_system};
use yunbase_base::ejson::to_relaxed;
use yunbase_base::system_store::SystemStore;
use yunbase_cluster::personal_data::{Erasure, Holding, Mention};
use yunbase_server_proto::UserMentions;

/// The time for all searches, which is below the usual timeout of a proxy. The owner also decides about what is left unread.
const SEARCH_TIME: Duration = Duration::from_secs(20);
/// Documents and fields that are named for each collection.
const EXAMPLES_MAX: usize = 10;

/// The search of one collection.
struct Search<'a> {
    holding: &'a Holding,
    after: Vec<u8>,
    count: u64,
    ids: Vec<Bson>,
    paths: BTreeSet<String>,
}

impl Search<'_> {
    fn add(&mut self, Mention { id, path, .. }: Mention) {
        self.count += 1;
        if self.ids.len() < EXAMPLES_MAX {
            self.ids.push(id);
        }
        if self.paths.len() < EXAMPLES_MAX {
            self.paths.insert(format!("{path:.100}"));
        }
    }

    fn described(self, erasure: &Erasure) -> UserMentions {
        let name = &self.holding.name;
        let action = match (erasure.remove.contains(name), erasure.keep.contains(name)) {
            (true, _) => "remove",
            (_, true) => "keep",
            _ => "",
        };
        UserMentions {
            collection: name.clone(),
            documents: self.count,
            is_counted: self.after.is_empty(),
            fields: self.paths.into_iter().collect(),
            filter: to_relaxed(Bson::Document(doc! { "_id": { "$in": self.ids } })).to_string(),
            is_dropped: self.holding.is_dropped,
            action: action.to_owned(),
        }
    }
}

/// An entry for each of the app's collections that has such documents, or was not searched to its end.
pub(super) async fn count(
    store: &SystemStore,
    erasure: &Erasure,
    holdings: &[Holding],
) -> Result<Vec<UserMentions>, Failure> {
    let begin = |holding| Search { holding, after: Vec::new(), count: 0, ids: Vec::new(), paths: BTreeSet::new() };
    let mut searches: VecDeque<Search<'_>> = holdings.iter().filter(|one| !is_system(&one.name)).map(begin).collect();
    let (deadline, mut found) = (Instant::now() + SEARCH_TIME, Vec::new());
    // The collections take turns, so that a large one does not use up the time of the others.
    while let Some(mut search) = searches.pop_front() {
        let (mentions, next) = erasure.mentions(store, search.holding, std::mem::take(&mut search.after)).await?;
        search.after = next;
        for mention in mentions {
            search.add(mention);
        }
        if !search.after.is_empty() && Instant::now() < deadline {
            searches.push_back(search);
        } else if !search.after.is_empty() || search.count > 0 {
            found.push(search.described(erasure));
        }
    }
    found.sort_by(|a, b| (&a.collection, a.is_dropped).cmp(&(&b.collection, b.is_dropped)));
    Ok(found)
}

/// Refuses an erasure whose request does not say what becomes of all `mentions`.
pub(super) fn require_decisions(mentions: &[UserMentions]) -> Result<(), Status> {
    let undecided = mentions.iter().filter(|one| one.action.is_empty()).map(|one| match one.is_counted {
        true => format!("`{}` ({} in {})", one.collection, one.documents, one.fields.join(", ")),
        false => format!("`{}` (too large to count)", one.collection),
    });
    let undecided: Vec<String> = undecided.collect();
    if undecided.is_empty() {
        return Ok(());
    }
    let mut refusal = Status::failed_precondition(format!(
        "nothing was erased, because other documents name the user: {}; name each collection with `--remove` to delete those documents, or with `--keep`",
        undecided.join(", ")
    ));
    refusal.metadata_mut().insert(REASON, MetadataValue::from_static(REASON_UNSAFE));
    Err(refusal)
}
