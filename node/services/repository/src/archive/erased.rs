//! Recognizes the documents of erased users, which a new backup must not keep below a patch.

use std::collections::{BTreeSet, HashSet};

use bson::RawDocument;
use futures::TryStreamExt as _;
use tonic::Code;
use yunbase_base::state::ERASURES;

use crate::cluster::Retrying;
use crate::error::Result;

/// The user ids and openids of all erasures of an environment.
#[derive(Default)]
pub(super) struct Erased {
    names: HashSet<Vec<u8>>,
    lengths: BTreeSet<usize>,
    /// Changes with each erasure.
    pub(super) digest: u64,
}

impl Erased {
    pub(super) async fn read(cluster: &Retrying, env: &str) -> Result<Self> {
        let (mut erased, mut pages) = (Self::default(), cluster.documents(env, ERASURES));
        loop {
            match pages.try_next().await {
                Ok(Some(page)) => page.iter().for_each(|one| erased.add(&one.document)),
                Err(error) if !error.has_code(Code::NotFound) => return Err(error),
                _ => return Ok(erased),
            }
        }
    }

    pub(super) fn add(&mut self, erasure: &[u8]) {
        let subject = RawDocument::from_bytes(erasure).and_then(|one| one.get_document("subject"));
        let Ok(subject) = subject else { return };
        let lists = ["uids", "owners"].map(|field| subject.get_array(field).ok());
        let values = lists.into_iter().flatten().flatten();
        for name in values.filter_map(|value| value.ok()?.as_str()) {
            if !name.is_empty() && self.names.insert(name.as_bytes().to_vec()) {
                self.lengths.insert(name.len());
                self.digest ^= super::pages::short_hash(name.as_bytes());
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Whether one of the names occurs anywhere in `document`, also inside a path or a text.
    pub(super) fn is_named_in(&self, document: &[u8]) -> bool {
        let lengths = self.lengths.iter();
        let mut parts = lengths.flat_map(|length| document.windows(*length));
        parts.any(|part| self.names.contains(part))
    }
}
