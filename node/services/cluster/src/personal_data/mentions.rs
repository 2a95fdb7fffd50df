//! Finds and removes the documents that name a person although their `_openid` is not the person's.
//!
//! No query searches every field, so the documents are read.

use bson::{Bson, RawDocumentBuf, doc};
use yunbase_auth::Contact;
use yunbase_base::call::{Failure, ReadLevel, malformed};
use yunbase_base::system_store::{SystemStore, or_empty, raw};
use yunbase_docdb_core::history::Person;
use yunbase_docdb_core::op::{FindOp, Op};

use super::{BATCH_DOCUMENTS, Erasure, Holding};

/// Documents that one read examines.
const PAGE_DOCUMENTS: u64 = 1000;

/// A document that names the person.
pub struct Mention {
    /// Its `_id`.
    pub id: Bson,
    /// The first field that has one of the person's ids or addresses.
    pub path: String,
    /// All of it.
    pub document: RawDocumentBuf,
}

impl Erasure {
    /// Makes the search find these addresses too.
    pub fn add_addresses(&mut self, addresses: &[Contact]) {
        let spellings = addresses.iter().flat_map(Contact::spellings);
        self.address_hashes.extend(spellings.map(|text| Person::hash_of(&text)));
        self.address_hashes.sort_unstable();
        self.address_hashes.dedup();
    }

    /// Once the person is erased, drops what only the search needs, unless a restore must repeat that.
    pub fn forget_search(&mut self) {
        if self.remove.is_empty() {
            self.address_hashes.clear();
            self.unionids.clear();
        }
    }

    pub(super) fn person(&self) -> Person {
        Person {
            ids: [&self.subject.owners[..], &self.subject.uids[..], &self.unionids[..], &self.address_hashes[..]]
                .concat(),
            owner_fields: vec!["_openid".to_owned()],
        }
    }

    /// The mentions in one page of a collection of the app, and where the next page begins.
    pub async fn mentions(
        &self,
        store: &SystemStore,
        holding: &Holding,
        after: Vec<u8>,
    ) -> Result<(Vec<Mention>, Vec<u8>), Failure> {
        let find = FindOp { limit: Some(PAGE_DOCUMENTS), after, ..FindOp::default() };
        let (documents, next) = store.find(&holding.scope, &holding.stored_name, find, ReadLevel::Linearizable).await?;
        let (person, mut mentions) = (self.person(), Vec::new());
        for document in documents {
            let is_own =
                document.get_str("_openid").is_ok_and(|owner| self.subject.owners.iter().any(|it| it == owner));
            if !is_own
                && let Some(path) = person.named_at(&document)
                && let Some(id) = document.get("_id").map_err(malformed)?
            {
                let id = Bson::try_from(id).map_err(malformed)?;
                mentions.push(Mention { id, path, document });
            }
        }
        Ok((mentions, next))
    }

    pub(super) async fn remove_mentions(&self, store: &SystemStore, holding: &Holding) -> Result<(), Failure> {
        let mut after = Vec::new();
        loop {
            let (mentions, next) = self.mentions(store, holding, after).await?;
            for batch in mentions.chunks(BATCH_DOCUMENTS as usize) {
                let ids: Vec<Bson> = batch.iter().map(|mention| mention.id.clone()).collect();
                let (collection, filter) = (holding.stored_name.clone(), raw(&doc! { "_id": { "$in": ids } })?);
                or_empty(store.run(&holding.scope, Op::Remove { collection, filter, multi: true }).await.map(drop))?;
            }
            if next.is_empty() {
                return Ok(());
            }
            after = next;
        }
    }
}
