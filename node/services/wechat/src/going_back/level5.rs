//! Describes the documents of an undo with the requests that nodes of release 0.6.0 answer. It takes two for each document.

use std::collections::BTreeSet;

use bson::{RawBsonRef, RawDocument, doc};
use yunbase_base::call::ReadLevel;
use yunbase_base::system_store::raw;
use yunbase_docdb_core::history::{
    DocumentChange, DocumentChanges, Plan, Request, ReversedChange, ReversedDocument, Selection, word,
};
use yunbase_docdb_core::op::FindOp;
use yunbase_docdb_core::value::decode_value;

use super::{GoingBack, Result};

/// The changes of one request.
const PAGE: u32 = 1000;

fn is_selected(selection: &Selection, change: &DocumentChange) -> bool {
    match selection {
        Selection::Operations(ids) => ids.contains(&change.author.operation),
        Selection::Period { origin, since_ms, until_ms } => {
            let rest = change.author.origin.strip_prefix(origin.as_str());
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
                && (*since_ms..=*until_ms).contains(&change.at_ms)
        }
    }
}

fn add_words(words: &mut BTreeSet<u64>, document: &RawDocument) {
    let mut open = vec![RawBsonRef::Document(document)];
    while let Some(value) = open.pop() {
        match value {
            RawBsonRef::String(text) => words.extend([word(text)]),
            RawBsonRef::Document(object) => open.extend(object.iter().flatten().map(|(_, value)| value)),
            RawBsonRef::Array(array) => open.extend(array.into_iter().flatten()),
            _ => {}
        }
    }
}

impl GoingBack {
    /// Each change counts as one of the whole document.
    pub(super) async fn listed_reversal(
        &self,
        collection: &str,
        selection: &Selection,
        plan: &Plan,
    ) -> Result<Vec<ReversedDocument>> {
        let mut documents = Vec::new();
        for candidate in &plan.candidates {
            let mut document = ReversedDocument { id: candidate.id.clone(), ..ReversedDocument::default() };
            let (id, _) = decode_value(&candidate.id, false)?;
            let find = FindOp { filter: raw(&doc! { "_id": { "$eq": id } })?, ..FindOp::default() };
            let (found, _) = self.store.find(&self.scope, collection, find, ReadLevel::Linearizable).await?;
            for current in &found {
                add_words(&mut document.words, current);
            }
            let mut next = Some(u64::MAX);
            while let Some(before) = next {
                let read = Request::Document { id: candidate.id.clone(), before, limit: PAGE }.into_op(collection);
                let page: DocumentChanges = self.store.run(&self.scope, read).await?.try_into()?;
                next = page.changes.last().filter(|_| page.has_more).map(|last| last.number);
                for change in page.changes {
                    if is_selected(selection, &change) {
                        add_words(&mut document.words, &change.before);
                        document.changes.push(ReversedChange {
                            number: change.number,
                            operation: change.author.operation,
                            origin: change.author.origin,
                            at_ms: change.at_ms,
                            kind: change.kind,
                            fields: vec![String::new()],
                        });
                    }
                }
            }
            document.changes.reverse();
            documents.push(document);
        }
        Ok(documents)
    }
}
