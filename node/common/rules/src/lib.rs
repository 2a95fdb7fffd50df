//! Access rules: what an end user may read and write in a collection.
//!
//! A rule is evaluated with what is known about the caller. What remains is a condition on documents, which travels with
//! the operation to the database and is checked against the state that the operation reads or changes
//! ([`yunbase_docdb_core::Guard`]). Guarded queries therefore use indexes, and new rules apply on every node from their
//! commit.
//!
//! This crate must never perform I/O, and never allows an operation, rule or query that it does not understand.
//!
//! # Guarantees
//! * A refusal contains no document data. A user cannot distinguish a hidden document from a missing one, unless the
//!   user names it by `_id` under `CUSTOM` rules.
//! * Documents that a rule reads with `get()` are read linearizably before the operation, not atomically with it. Inside
//!   a transaction they count as read by the transaction.
//!
//! | modules | purpose |
//! |---|---|
//! | `access` | a collection's access document: modes and rules |
//! | `token`, `parse`, `ast`, `pattern`, `login_types` | the rule language |
//! | `fold`, `fields`, `condition`, `implies` | evaluation to a filter; whether a query stays within a rule |
//! | `enforce`, `pipeline`, `owner` | turning a user's operation into a guarded one; `_openid` |
//! | `trial`, `denials`, `cache` | testing a rule on given documents; recent refusals; compiled rules |

pub mod access;
pub mod ast;
pub mod cache;
pub mod condition;
pub mod denials;
pub mod enforce;
mod fields;
pub mod fold;
pub mod implies;
pub mod limits;
mod login_types;
pub mod owner;
pub mod parse;
pub mod pattern;
mod pipeline;
pub mod refusal;
mod token;
pub mod trial;

#[cfg(test)]
mod attempts_test;
#[cfg(test)]
mod data_test;
#[cfg(test)]
mod get_test;
#[cfg(test)]
mod places_test;
#[cfg(test)]
mod table_test;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod vendor_test;

pub use access::{Action, Rules};
pub use cache::RuleCache;
pub use denials::{Denial, Denials};
pub use enforce::{Collections, Documents, InForce, Principal, enforce, subject_of};
pub use owner::fill_in;
