//! Several changes to system documents in one commit. They take effect only if all that was read is unchanged.

use bson::{RawDocumentBuf, rawdoc};
use serde::Serialize;
use serde::de::DeserializeOwned;
use yunbase_docdb_core::op::Op;
use yunbase_docdb_core::transaction::{ReadDocument, Transaction, WrittenDocument, fingerprint};

use super::raw;
use crate::audit::record::Entry;
use crate::call::{Failure, Retry};
use crate::error_code::ErrorCode;

/// A record as it was read, and its bytes, for a commit to check that it is still so.
#[derive(Debug, Clone)]
pub struct Kept<T> {
    /// The record.
    pub record: T,
    pub(super) bytes: RawDocumentBuf,
}

impl<T: DeserializeOwned> Kept<T> {
    /// Reads a record.
    pub fn of(document: RawDocumentBuf) -> Result<Self, Failure> {
        Ok(Self { record: super::record(&document)?, bytes: document })
    }
}

/// Changes that belong together.
#[derive(Clone, Default)]
pub struct Changes {
    transaction: Transaction,
}

impl Changes {
    /// The record must still be as it was read.
    pub fn expect<T>(&mut self, collection: &str, kept: &Kept<T>) -> Result<(), Failure> {
        let id = kept.bytes.get("_id").ok().flatten().ok_or_else(no_id)?;
        let id = rawdoc! { "": bson::RawBson::from(id) };
        self.read(collection, id, Some(&kept.bytes));
        Ok(())
    }

    /// The same as [`Self::expect`] for a record whose `_id` the caller knows.
    pub fn expect_id<T>(&mut self, collection: &str, id: &str, kept: &Kept<T>) {
        self.read(collection, rawdoc! { "": id }, Some(&kept.bytes));
    }

    /// There must be no record with this `_id`.
    pub fn expect_none(&mut self, collection: &str, id: &str) {
        self.read(collection, rawdoc! { "": id }, None);
    }

    /// Adds a record, if there is none of this `_id`.
    pub fn add<T: Serialize>(&mut self, collection: &str, id: &str, record: &T) -> Result<(), Failure> {
        self.expect_none(collection, id);
        self.put(collection, id, record)
    }

    /// Likewise, where `_id`s are numbers.
    pub fn add_numbered<T: Serialize>(&mut self, collection: &str, id: i64, record: &T) -> Result<(), Failure> {
        self.read(collection, rawdoc! { "": id }, None);
        self.put_numbered(collection, id, record)
    }

    /// Puts a record in the place of the one with this `_id`.
    pub fn put<T: Serialize>(&mut self, collection: &str, id: &str, record: &T) -> Result<(), Failure> {
        self.write(collection, rawdoc! { "": id }, Some(raw(record)?));
        Ok(())
    }

    /// Puts a record in the place of the one with this `_id`, where `_id`s are numbers.
    pub fn put_numbered<T: Serialize>(&mut self, collection: &str, id: i64, record: &T) -> Result<(), Failure> {
        self.write(collection, rawdoc! { "": id }, Some(raw(record)?));
        Ok(())
    }

    /// Removes the record with this `_id`, where they are numbers.
    pub fn remove_numbered(&mut self, collection: &str, id: i64) {
        self.write(collection, rawdoc! { "": id }, None);
    }

    /// Removes the record with this `_id`.
    pub fn remove(&mut self, collection: &str, id: &str) {
        self.write(collection, rawdoc! { "": id }, None);
    }

    /// Adds an entry of the audit log.
    pub fn tell(&mut self, entry: Entry) {
        self.transaction.reads.push(entry.read);
        self.transaction.writes.push(entry.write);
    }

    fn read(&mut self, collection: &str, id: RawDocumentBuf, bytes: Option<&RawDocumentBuf>) {
        self.transaction.reads.push(ReadDocument {
            collection: collection.to_owned(),
            id,
            fingerprint: bytes.map(|bytes| fingerprint(bytes)),
        });
    }

    fn write(&mut self, collection: &str, id: RawDocumentBuf, document: Option<RawDocumentBuf>) {
        self.transaction.writes.push(WrittenDocument {
            collection: collection.to_owned(),
            id,
            document,
            is_replacement: true,
        });
    }

    pub(crate) fn into_commit(self) -> Op {
        Op::Commit(Box::new(self.transaction))
    }

    /// The collections concerned.
    pub(crate) fn collections(&self) -> Vec<String> {
        let mut collections: Vec<String> = self.transaction.collections().map(str::to_owned).collect();
        collections.sort();
        collections.dedup();
        collections
    }
}

fn no_id() -> Failure {
    Failure::new(ErrorCode::SysErr, "cluster record has no _id", Retry::Never)
}
